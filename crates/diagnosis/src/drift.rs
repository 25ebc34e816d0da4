//! Inputs that are equal in two builds today, and will differ in a later build.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::reference::add_default_registry;

use crate::build_stage::{BuildStage, ImageInstruction};
use crate::content::{FileFacts, SHADOW_PATH};
use crate::dockerfile::{DockerfileInstruction, parse_instructions};
use crate::drift_warning::{DriftContext, DriftWarning, LATE_SHADOW_DAY};
use crate::entries::REMOVE_SHADOW_DAYS;
use crate::fix::{FixAction, SuggestedFix, is_safe_word};
use crate::installers::check_installer;
use crate::listing::LayerListing;
use crate::shell::COMMAND_PREFIX_WORDS;

const SECONDS_PER_DAY: u64 = 86_400;
const MAX_WARNINGS: usize = 100;
/// The longest name of an image after its arguments were replaced.
const MAX_IMAGE_BYTES: usize = 1_000;
const SNAPSHOT_SIGNS: [&str; 4] =
    ["snapshot.debian.org", "snapshot.ubuntu.com", "repro-sources-list", "APT::Snapshot"];
/// Parts of the names of base images that are made from Ubuntu.
const UBUNTU_SIGNS: [&str; 5] = ["ubuntu", "focal", "jammy", "noble", "temurin"];
/// Commands that check a download, or that select a commit.
const VERIFYING_COMMANDS: [&str; 6] =
    ["sha256sum", "sha512sum", "shasum", "--verify", "checkout", "--revision"];

/// Finds the inputs of a Dockerfile that have no fixed version. Stages that the image does not use are skipped.
pub fn find_drifting_inputs(dockerfile: &str, context: &DriftContext<'_>) -> Vec<DriftWarning> {
    let mut scan = DockerfileScan {
        context,
        arguments: BTreeMap::new(),
        stage_numbers: BTreeMap::new(),
        stages: Vec::new(),
    };

    for instruction in parse_instructions(dockerfile) {
        let found = scan.check_instruction(&instruction);
        let Some(stage) = scan.stages.last_mut() else { continue };

        let found = found.into_iter().take(MAX_WARNINGS - stage.warnings.len());
        stage.warnings.extend(
            found.map(|warning| DriftWarning { line_number: Some(instruction.line_number), ..warning }),
        );
    }

    scan.into_warnings_of_image()
}

/// Warns if the layers of a build have written a later day than that of `time` to `/etc/shadow`.
pub fn check_shadow_day(layers: &LayerListing, time: u64) -> Option<DriftWarning> {
    let FileFacts::ShadowDay(day) = layers.get(SHADOW_PATH)?.facts.as_deref()? else { return None };
    let detail = "a step adds a user, and writes the day of the build to /etc/shadow. Usually, it is the step \
        that installs the packages";
    (u64::from(*day) > time / SECONDS_PER_DAY).then(|| warn_about_shadow_day(detail))
}

fn warn_about_shadow_day(detail: &str) -> DriftWarning {
    let (action, line) = REMOVE_SHADOW_DAYS;
    DriftWarning::new(LATE_SHADOW_DAY, detail, SuggestedFix::new(action, line))
}

struct DockerfileScan<'a> {
    context: &'a DriftContext<'a>,
    /// The arguments before the first stage, with their defaults.
    arguments: BTreeMap<String, String>,
    stage_numbers: BTreeMap<String, usize>,
    stages: Vec<BuildStage>,
}

impl DockerfileScan<'_> {
    fn into_warnings_of_image(self) -> Vec<DriftWarning> {
        let target =
            self.context.target.and_then(|name| self.find_stage(name)).or(self.stages.len().checked_sub(1));
        let image_stages: BTreeSet<usize> =
            std::iter::successors(target, |stage| self.stages[*stage].parent).collect();

        let mut used = BTreeSet::from_iter(target);
        let mut uses_all = false;
        let mut warnings = Vec::new();
        for (number, stage) in self.stages.into_iter().enumerate().rev() {
            if !uses_all && !used.contains(&number) {
                continue;
            }
            used.extend(stage.sources.into_iter().chain(stage.parent));
            uses_all |= stage.may_use_any_stage;
            // If the image copies `/etc/shadow` from another stage, the check of the image finds the day.
            warnings.extend(
                stage
                    .warnings
                    .into_iter()
                    .filter(|warning| warning.code != LATE_SHADOW_DAY || image_stages.contains(&number)),
            );
        }

        warnings.sort_by_key(|warning| warning.line_number);
        warnings.truncate(MAX_WARNINGS);
        warnings
    }

    /// An earlier stage, by its name or number.
    fn find_stage(&self, name: &str) -> Option<usize> {
        let number = self.stage_numbers.get(&name.to_lowercase()).copied().or(name.parse().ok());
        number.filter(|number| *number < self.stages.len())
    }

    fn check_instruction(&mut self, instruction: &DockerfileInstruction) -> Vec<DriftWarning> {
        let DockerfileInstruction { keyword, arguments, .. } = instruction;
        let words: Vec<&str> = arguments.split_whitespace().collect();
        let mut warnings = self.check_sources(instruction, &words);

        match (keyword.as_str(), self.stages.last_mut()) {
            ("FROM", _) => warnings.extend(self.check_from(instruction, &words)),
            ("ARG", None) => {
                let defaults = words.iter().filter_map(|word| word.split_once('='));
                self.arguments.extend(
                    defaults.map(|(name, value)| (name.to_owned(), value.trim_matches('"').to_owned())),
                );
            }
            ("ARG" | "ENV", Some(stage)) => {
                stage.has_epoch |= arguments.contains("SOURCE_DATE_EPOCH");
                stage.has_fixed_go |= arguments.contains("GOTOOLCHAIN=go");
                stage.note_snapshot(instruction);
            }
            ("COPY", Some(stage)) => stage.note_snapshot(instruction),
            ("ADD", _) if !arguments.contains("--checksum") && words.iter().any(|word| is_url(word)) => {
                warnings.push(warn_about_download("ADD"));
            }
            ("RUN", Some(stage)) => warnings.extend(stage.check_run(instruction, self.context)),
            _ => {}
        }

        warnings
    }

    /// Checks the stages and images in `COPY --from=…` and `RUN --mount=from=…`.
    fn check_sources(&mut self, instruction: &DockerfileInstruction, words: &[&str]) -> Vec<DriftWarning> {
        let options = words.iter().map_while(|word| word.strip_prefix("--"));
        let fields = options.flat_map(|option| option.trim_start_matches("mount=").split(','));

        let mut warnings = Vec::new();
        for name in fields.filter_map(|field| field.strip_prefix("from=")) {
            let source = self.find_stage(name);
            if let Some(stage) = self.stages.last_mut() {
                stage.sources.extend(source);
                stage.may_use_any_stage |= name.contains('$');
            }

            if let Some(image) = self.find_unpinned_image(name).filter(|image| image.contains([':', '/'])) {
                warnings.push(warn_about_image(&image, &ImageInstruction::new(instruction, name)));
            }
        }

        warnings
    }

    fn check_from(&mut self, instruction: &DockerfileInstruction, words: &[&str]) -> Option<DriftWarning> {
        let at = words.iter().position(|word| !word.starts_with("--"))?;
        let unpinned = self.find_unpinned_image(words[at]);
        let name = self.replace_arguments(words[at]).unwrap_or_default();
        let parent = self.find_stage(&name);
        let inherited = parent.map(|parent| &self.stages[parent]);

        let stage = BuildStage {
            from: ImageInstruction::new(instruction, words[at]),
            has_snapshot: inherited.is_some_and(|parent| parent.has_snapshot),
            is_ubuntu: inherited.map_or_else(
                || UBUNTU_SIGNS.iter().any(|sign| name.contains(sign)),
                |parent| parent.is_ubuntu,
            ),
            // The official image of Go has one version, and a later stage inherits it.
            has_fixed_go: unpinned.is_none() || has_full_go_version(&name),
            may_use_any_stage: words[at].contains('$') && !name.contains([':', '/']),
            parent,
            ..BuildStage::default()
        };
        if let Some(stage_name) = words.get(at + 2) {
            self.stage_numbers.insert(stage_name.to_lowercase(), self.stages.len());
        }

        let warning = unpinned.map(|image| warn_about_image(&image, &stage.from));
        self.stages.push(stage);
        warning
    }

    fn find_unpinned_image(&self, written: &str) -> Option<String> {
        let name = self.replace_arguments(written)?;
        let is_fixed = name == "scratch" || name.contains('@') || self.find_stage(&name).is_some();
        (!is_fixed && is_safe_word(&name)).then_some(name)
    }

    /// Replaces `$NAME`, `${NAME}` and `${NAME:-DEFAULT}`. `None` if a value is not known.
    fn replace_arguments(&self, written: &str) -> Option<String> {
        let mut parts = written.split('$');
        let mut name = parts.next()?.to_owned();
        for part in parts {
            let (variable, rest) = match part.strip_prefix('{') {
                Some(braced) => braced.split_once('}')?,
                None => part.split_at(
                    part.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(part.len()),
                ),
            };
            let (variable, default) =
                variable.split_once(":-").map_or((variable, None), |(name, value)| (name, Some(value)));

            name.push_str(self.arguments.get(variable).map(String::as_str).or(default)?);
            name.push_str(rest);
            if name.len() > MAX_IMAGE_BYTES {
                return None;
            }
        }

        Some(name)
    }
}

impl BuildStage {
    fn note_snapshot(&mut self, step: &DockerfileInstruction) {
        self.has_snapshot |= SNAPSHOT_SIGNS.iter().any(|sign| step.mentions(sign));
    }

    fn check_run(&mut self, step: &DockerfileInstruction, context: &DriftContext<'_>) -> Vec<DriftWarning> {
        let edits_shadow = step.mentions("/etc/shadow");
        let verifies_downloads = VERIFYING_COMMANDS.iter().any(|command| step.mentions(command));
        self.has_fixed_go |= step.mentions("GOTOOLCHAIN=go");
        self.note_snapshot(step);

        let mut warnings = Vec::new();
        for command in step.list_commands() {
            let command: Vec<&str> = command.iter().map(String::as_str).collect();
            let is_prefix = |word: &&&str| word.contains('=') || COMMAND_PREFIX_WORDS.contains(word);
            let first = command.iter().take_while(is_prefix).count();

            let words = &command[first..];
            let program_warning = match *words {
                ["echo" | "printf", ..] => continue,
                ["go", "build" | "install", ..] => self.warn_once_about_go(),
                ["mvn" | "./mvnw", ..] => check_maven_date(words, context),
                // `useradd` reads `SOURCE_DATE_EPOCH`. The `adduser` of Alpine does not.
                ["useradd", ..] if self.has_epoch => None,
                ["useradd" | "adduser", ..] if !edits_shadow => {
                    Some(warn_about_shadow_day("a new user gets the day of the build in /etc/shadow"))
                }
                [program, ..] if is_download(words) && !verifies_downloads => {
                    Some(warn_about_download(program))
                }
                _ => None,
            };

            for warning in check_installer(&command, first, self, context).into_iter().chain(program_warning)
            {
                if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
                    warnings.push(warning);
                }
            }
        }

        warnings
    }

    fn warn_once_about_go(&mut self) -> Option<DriftWarning> {
        if std::mem::replace(&mut self.has_fixed_go, true) {
            return None;
        }

        let fix = SuggestedFix::new(FixAction::AddBeforeStep, "ENV GOTOOLCHAIN=goVERSION");
        Some(DriftWarning::new("unpinned-go", "Go has no fixed version in this stage", fix))
    }
}

/// If the format of the date has no time of day, two builds in a row are equal.
fn check_maven_date(command: &[&str], context: &DriftContext<'_>) -> Option<DriftWarning> {
    const PROPERTY: &str = "${maven.build.timestamp}";

    let writes_archive = command.iter().any(|word| ["package", "verify", "install"].contains(word));
    (writes_archive && context.files.get("pom.xml")?.contains(PROPERTY)).then(|| {
        let detail = format!("pom.xml has `{PROPERTY}`, which is the date of the build");
        let fix = SuggestedFix::new(FixAction::ReplaceInPom, "${project.build.outputTimestamp}");
        DriftWarning::new("build-date", &detail, fix)
    })
}

fn is_download(command: &[&str]) -> bool {
    let has_url = command.iter().any(|word| is_url(word));
    match command {
        ["curl" | "wget", ..] | ["git", "clone", ..] => {
            has_url || command.iter().any(|word| word.starts_with('$'))
        }
        ["git", ..] => has_url && !command.contains(&"config"),
        _ => false,
    }
}

fn is_url(word: &str) -> bool {
    word.starts_with("https://") || word.starts_with("http://")
}

fn warn_about_download(program: &str) -> DriftWarning {
    let (advice, action, line) = match program {
        "ADD" => ("", FixAction::BeginCommandWith, "ADD --checksum=sha256:DIGEST"),
        "git" => ("", FixAction::AddAfterCommand, "&& git -C PATH checkout COMMIT"),
        _ => (
            "; save the file, and check it",
            FixAction::AddAfterCommand,
            "&& echo 'DIGEST  PATH' | sha256sum -c",
        ),
    };

    let detail = format!("`{program}` downloads without a checksum{advice}");
    DriftWarning::new("unpinned-download", &detail, SuggestedFix::new(action, line))
}

fn warn_about_image(image: &str, instruction: &ImageInstruction) -> DriftWarning {
    let detail = format!("{image} has no digest");
    let warning = DriftWarning::new("unpinned-base", &detail, instruction.replace_image(image));
    DriftWarning { unpinned_image: Some(complete_image_name(image)), ..warning }
}

/// The name of an image with the defaults of a Dockerfile: Docker Hub, and `latest`.
fn complete_image_name(image: &str) -> String {
    let has_tag = image.rsplit('/').next().is_some_and(|name| name.contains(':'));
    format!("{}{}", add_default_registry(image), if has_tag { "" } else { ":latest" })
}

/// Whether an image is `golang` with a tag such as `1.25.5-bookworm`.
fn has_full_go_version(image: &str) -> bool {
    image
        .rsplit_once("golang:")
        .is_some_and(|(_, tag)| tag.split('-').next().unwrap_or(tag).matches('.').count() == 2)
}
