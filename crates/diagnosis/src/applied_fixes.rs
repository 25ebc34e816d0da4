//! The fixes that a build already has. A report gives the next fix instead, or states that they did not help.

use crate::dockerfile::{DockerfileInstruction, parse_instructions};
use crate::fix::{FixAction, SuggestedFix};
use crate::groups::CauseGroup;
use crate::history::copies_files;
use crate::shell::join_lines;
use crate::table::{EPOCH_VARIABLE, find_next_fix};

/// The files of a project that can have a fix. The history of an image only shows the steps of its last stage.
#[derive(Debug, Default)]
pub struct BuildSources {
    pub dockerfiles: Vec<String>,
    /// The build command, and its script.
    pub script: String,
    /// Files such as `pom.xml`, `Makefile` and `.dockerignore`.
    pub other_files: Vec<String>,
}

impl BuildSources {
    /// Moves each fix that these files already have to the applied fixes of its group.
    pub fn skip_applied_fixes(&self, groups: &mut [CauseGroup]) {
        let script = join_lines(&self.script);
        // A Makefile writes the `$` of the shell twice.
        let other_files = join_lines(&self.other_files.join("\n")).replace("$$", "$");
        let dockerfiles: Vec<_> = self.dockerfiles.iter().map(|text| parse_instructions(text)).collect();

        for group in groups {
            let copy = group.step.as_deref().filter(|step| copies_files(step));
            let stage = copy.and_then(|copy| dockerfiles.iter().find_map(|all| read_source_stage(all, copy)));
            let stage = stage.unwrap_or_default();
            let step = group.step.clone().unwrap_or_default();
            KnownLines { step: &step, stage: &stage, script: &script, other_files: &other_files }
                .skip_in(group);
        }
    }
}

/// What is known of the build of one layer. Each text has single spaces between its words.
#[derive(Debug, Default)]
pub(super) struct KnownLines<'a> {
    /// The `RUN` step that wrote the layer.
    pub(super) step: &'a str,
    /// The variables of that step, or the stage from which the layer was copied.
    pub(super) stage: &'a str,
    pub(super) script: &'a str,
    pub(super) other_files: &'a str,
}

impl KnownLines<'_> {
    pub(super) fn skip_in(&self, group: &mut CauseGroup) {
        for mut fix in std::mem::take(&mut group.fixes) {
            let open_fix = loop {
                if !self.has_fix(&fix) {
                    break Some(fix);
                }
                let next = self.find_better_place(&fix).or_else(|| find_next_fix(group.cause, &fix));
                group.applied_fixes.push(fix);
                let Some(next) = next else { break None };
                fix = next;
            };
            group.fixes.extend(open_fix);
        }
    }

    fn has_fix(&self, fix: &SuggestedFix) -> bool {
        use FixAction::{
            AddBeforeStep, AddBuildOption, AddBuildahOption, AddBuildkitOption, AddJibOption,
            AddToBuildStage, AddToDockerignore, AddToGradle, AddToGradleKotlin, AddToPom, AppendToStep,
            BeginBuildahWith, BeginCommandWith, BuildWith, PinSnapshotter, PinVersion, RaiseFileTimes,
            RemoveBeforeCopy, RunBeforeBuild, StartBuildkitWith, UpdateMavenPlugins,
        };

        let places: &[&str] = match fix.action {
            AddBeforeStep | AddToBuildStage | AppendToStep | RemoveBeforeCopy | PinVersion => {
                &[self.step, self.stage]
            }
            // `gzip -n` in a Makefile does not help a step that runs gzip itself.
            BeginCommandWith if self.runs_program_of(fix) => &[self.step, self.stage],
            BeginCommandWith => &[self.step, self.stage, self.script, self.other_files],
            UpdateMavenPlugins => return has_maven_plugin(self.other_files, &fix.line),
            PinSnapshotter if contains_words(self.script, "snapshotter=native") => return true,
            AddToGradle | AddToGradleKotlin => return has_gradle_settings(self.other_files, &fix.line),
            AddToPom | AddToDockerignore => &[self.other_files],
            AddBuildOption | AddBuildkitOption | AddBuildahOption | StartBuildkitWith | RunBeforeBuild
            | BuildWith | RaiseFileTimes | PinSnapshotter | BeginBuildahWith | AddJibOption => &[self.script],
            _ => &[],
        };
        places.iter().any(|text| contains_words(text, find_essential_part(fix)))
    }

    fn runs_program_of(&self, fix: &SuggestedFix) -> bool {
        let program = fix.line.split(' ').next().unwrap_or_default();
        [self.step, self.stage].iter().any(|text| contains_words(text, program))
    }

    /// A removal does not help if a later command writes the files.
    fn find_better_place(&self, fix: &SuggestedFix) -> Option<SuggestedFix> {
        let (commands, better_action) = match fix.action {
            FixAction::AppendToStep => (self.step, FixAction::MoveToEndOfStep),
            FixAction::RemoveBeforeCopy => (self.stage, FixAction::MoveToEndOfStage),
            _ => return None,
        };

        let (_, later) = commands.rsplit_once(find_essential_part(fix))?;
        let has_later_work = later
            .split(['&', ';'])
            .skip(1)
            .any(|command| command.split_whitespace().next().is_some_and(|program| program != "rm"));
        has_later_work.then(|| SuggestedFix::new(better_action, &fix.line))
    }
}

/// Whether a build script has each setting in the braces of the `advised` line, in any order.
fn has_gradle_settings(script: &str, advised: &str) -> bool {
    let settings = advised.split(['{', '}']).nth(1).unwrap_or(advised);
    settings.split(';').all(|setting| contains_words(script, setting.trim()))
}

/// Whether a `pom.xml` has the plugin of the `advised` element, in that version or a later one.
fn has_maven_plugin(pom: &str, advised: &str) -> bool {
    let Some((name, version)) = parse_maven_plugin(advised) else { return false };
    let mut plugins = pom.split("<plugin>").skip(1).filter_map(parse_maven_plugin);
    plugins.any(|(own_name, own_version)| own_name == name && own_version >= version)
}

/// The name of a plugin, and the numbers of its version.
fn parse_maven_plugin(text: &str) -> Option<(&str, Vec<u32>)> {
    let (plugin, _) = text.split_once("</plugin>")?;
    let find_value = |start| Some(plugin.split_once(start)?.1.split_once('<')?.0.trim());
    let numbers = find_value("<version>")?.split(['.', '-']).map_while(|number| number.parse().ok());
    Some((find_value("<artifactId>")?, numbers.collect()))
}

/// The part of a line that a project has in any case, however the user has applied the fix.
fn find_essential_part(fix: &SuggestedFix) -> &str {
    let line = fix.line.as_str();
    match fix.action {
        // The value is free.
        FixAction::AddToPom => line.split_inclusive('>').next().unwrap_or(line),
        FixAction::RaiseFileTimes => "touch -h",
        _ if line == EPOCH_VARIABLE.1 => line.split(" --").next().unwrap_or(line),
        FixAction::BeginBuildahWith => line.rsplit(" build ").next().unwrap_or(line),
        _ => ["ARG ", "ENV ", "&& "].iter().find_map(|start| line.strip_prefix(start)).unwrap_or(line),
    }
}

/// Whether a text has these words, and not only as a part of a longer name or path, or as the use of a variable.
fn contains_words(text: &str, words: &str) -> bool {
    let is_in_name = |c: char| c.is_alphanumeric() || "_-./*".contains(c);
    text.match_indices(words).any(|(at, _)| {
        let continues_before = text[..at].ends_with(|c| is_in_name(c) || "${".contains(c));
        let continues_after = text[at + words.len()..].starts_with(is_in_name) && !words.ends_with('>');
        !continues_before && !continues_after
    })
}

/// The instructions that made the files of a step `COPY --from`: its stage and the parents, up to the last `RUN`.
fn read_source_stage(instructions: &[DockerfileInstruction], step: &str) -> Option<String> {
    let stages = instructions.chunk_by(|_, next| next.keyword != "FROM");
    let stages: Vec<_> = stages.filter(|stage| stage[0].keyword == "FROM").collect();
    let find_stage = |name: &str, end: usize| {
        let has_name = |stage: &&[DockerfileInstruction]| {
            list_operands(&stage[0].arguments).get(2).is_some_and(|own| own.eq_ignore_ascii_case(name))
        };
        stages[..end].iter().position(has_name).or(name.parse().ok().filter(|number| *number < end))
    };

    let copy = instructions.iter().rfind(|instruction| is_written_form_of(instruction, step))?;
    let source = copy.arguments.split_whitespace().find_map(|word| word.strip_prefix("--from="))?;
    let mut chain: Vec<usize> = std::iter::successors(find_stage(source, stages.len()), |number| {
        find_stage(list_operands(&stages[*number][0].arguments).first()?, *number)
    })
    .collect();
    chain.reverse();

    let used: Vec<_> = chain.into_iter().flat_map(|number| stages[number]).collect();
    let last_run = used.iter().rposition(|instruction| instruction.keyword == "RUN")?;
    let texts =
        used[..=last_run].iter().flat_map(|used| [&used.arguments].into_iter().chain(&used.here_documents));
    Some(join_lines(&texts.map(String::as_str).collect::<Vec<_>>().join("\n;\n")))
}

/// Whether the history can have this instruction as `step`. It has no `--from`, and the values of the variables.
fn is_written_form_of(instruction: &DockerfileInstruction, step: &str) -> bool {
    let Some((keyword, arguments)) = step.split_once(' ') else { return false };
    let [written, recorded] = [instruction.arguments.as_str(), arguments].map(list_operands);

    instruction.keyword == keyword
        && written.len() == recorded.len()
        && written
            .iter()
            .zip(recorded)
            .all(|(written, recorded)| *written == recorded || written.contains('$'))
}

fn list_operands(arguments: &str) -> Vec<&str> {
    arguments.split_whitespace().filter(|word| !word.starts_with("--")).collect()
}
