//! Inputs that are equal in two builds today, and will differ in a later build.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::Digest;

use crate::content::{FileFacts, SHADOW_PATH};
use crate::difference::cut_long_value;
use crate::dockerfile::{DockerfileInstruction, parse_instructions};
use crate::entries::choose_shadow_fix;
use crate::fix::{FixAction, SuggestedFix, is_safe_word};
use crate::listing::LayerListing;
use crate::table::EPOCH_ARGUMENT;

const SECONDS_PER_DAY: u64 = 86_400;
const MAX_WARNINGS: usize = 100;
/// The longest name of an image after its arguments were replaced.
const MAX_IMAGE_BYTES: usize = 1_000;
/// Options of package managers whose value is the next word.
const OPTIONS_WITH_VALUE: [&str; 22] = [
    "-o",
    "-t",
    "-c",
    "-r",
    "-e",
    "-i",
    "-f",
    "-X",
    "--virtual",
    "--repository",
    "--target",
    "--prefix",
    "--root",
    "--index-url",
    "--extra-index-url",
    "--find-links",
    "--requirement",
    "--constraint",
    "--python",
    "--registry",
    "--features",
    "--only-binary",
];

/// A command that installs packages by name.
struct PackageInstaller {
    programs: &'static [&'static str],
    verbs: &'static [&'static str],
    /// What stands between the name of a package and its version.
    separator: &'static str,
    /// Options that fix the versions in another way.
    pinning_options: &'static [&'static str],
}

const INSTALLERS: &[PackageInstaller] = &[
    PackageInstaller {
        programs: &["apt-get", "apt"],
        verbs: &["install"],
        separator: "=",
        pinning_options: &["--snapshot"],
    },
    PackageInstaller { programs: &["apk"], verbs: &["add"], separator: "=", pinning_options: &[] },
    PackageInstaller {
        programs: &["dnf", "microdnf", "yum"],
        verbs: &["install"],
        separator: "-",
        pinning_options: &[],
    },
    PackageInstaller {
        programs: &["pip", "pip3", "pipx"],
        verbs: &["install"],
        separator: "==",
        pinning_options: &["--require-hashes", "-c", "--constraint", "--no-index"],
    },
    PackageInstaller {
        programs: &["npm", "pnpm", "yarn"],
        verbs: &["install", "i", "add"],
        separator: "@",
        pinning_options: &[],
    },
    PackageInstaller { programs: &["go"], verbs: &["install", "get"], separator: "@", pinning_options: &[] },
    PackageInstaller {
        programs: &["cargo"],
        verbs: &["install"],
        separator: "@",
        pinning_options: &["--version", "--path", "--rev"],
    },
    PackageInstaller {
        programs: &["gem"],
        verbs: &["install"],
        separator: ":",
        pinning_options: &["-v", "--version"],
    },
    PackageInstaller { programs: &["composer"], verbs: &["require"], separator: ":", pinning_options: &[] },
];

/// An input that will change without a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriftWarning {
    /// One of [`Self::CODES`].
    pub code: &'static str,
    /// The line of the Dockerfile, from 1. `None` for a warning about the image.
    pub line_number: Option<usize>,
    /// What will change.
    pub detail: String,
    /// The line that fixes the input.
    pub fix: SuggestedFix,
    /// The image whose digest the fix lacks, with its registry and tag.
    pub unpinned_image: Option<String>,
}

impl DriftWarning {
    /// The kinds of warnings.
    pub const CODES: [&str; 5] =
        ["unpinned-base", "unpinned-packages", "unpinned-go", "unpinned-download", "late-shadow-day"];

    /// Puts the current digest of [`Self::unpinned_image`] into the fix.
    pub fn insert_digest(&mut self, digest: Digest) {
        self.fix.line = self.fix.line.replace("sha256:DIGEST", &digest.to_string());
        self.unpinned_image = None;
    }

    fn new(code: &'static str, detail: &str, fix: SuggestedFix) -> Self {
        Self { code, line_number: None, detail: cut_long_value(detail), fix, unpinned_image: None }
    }
}

/// Finds the inputs of a Dockerfile that have no fixed version. `files` has files of the project, such as
/// `requirements.txt` and `package-lock.json`, by their names.
pub fn find_drifting_inputs(dockerfile: &str, files: &BTreeMap<String, String>) -> Vec<DriftWarning> {
    let has_snapshot = ["snapshot.debian.org", "snapshot.ubuntu.com", "repro-sources-list"];
    let has_snapshot = has_snapshot.iter().any(|sign| dockerfile.contains(sign));
    let mut scan = DockerfileScan {
        files,
        has_snapshot,
        arguments: BTreeMap::new(),
        stages: BTreeSet::new(),
        stage: None,
    };
    let mut warnings = Vec::new();
    for instruction in parse_instructions(dockerfile) {
        let found = scan.check_instruction(&instruction).into_iter();
        warnings.extend(
            found.map(|warning| DriftWarning { line_number: Some(instruction.line_number), ..warning }),
        );
        if warnings.len() >= MAX_WARNINGS {
            break;
        }
    }
    warnings.truncate(MAX_WARNINGS);
    warnings
}

/// Warns if the layers of a build have written a later day than that of the commit to `/etc/shadow`.
pub fn check_shadow_day(layers: &LayerListing, committer_time: u64) -> Option<DriftWarning> {
    let FileFacts::ShadowDay(day) = layers.get(SHADOW_PATH)?.facts.as_deref()? else { return None };
    let (action, line) = EPOCH_ARGUMENT;
    let detail = "the step that adds a user has written the day of the build to /etc/shadow";
    (u64::from(*day) > committer_time / SECONDS_PER_DAY)
        .then(|| DriftWarning::new("late-shadow-day", detail, SuggestedFix::new(action, line)))
}

/// What the earlier instructions of a stage have set.
#[derive(Debug, Default)]
struct BuildStage {
    has_epoch: bool,
    has_fixed_go: bool,
}

struct DockerfileScan<'a> {
    files: &'a BTreeMap<String, String>,
    has_snapshot: bool,
    /// The arguments before the first stage, with their defaults.
    arguments: BTreeMap<String, String>,
    /// The names of the earlier stages.
    stages: BTreeSet<String>,
    stage: Option<BuildStage>,
}

impl DockerfileScan<'_> {
    fn check_instruction(
        &mut self,
        DockerfileInstruction { keyword, arguments, .. }: &DockerfileInstruction,
    ) -> Vec<DriftWarning> {
        let words: Vec<&str> = arguments.split_whitespace().collect();
        match (keyword.as_str(), &mut self.stage) {
            ("FROM", _) => return self.check_from(&words).into_iter().collect(),
            ("ARG", None) => {
                let defaults = words.iter().filter_map(|word| word.split_once('='));
                self.arguments.extend(
                    defaults.map(|(name, value)| (name.to_owned(), value.trim_matches('"').to_owned())),
                );
            }
            ("ARG" | "ENV", Some(stage)) => {
                stage.has_epoch |= arguments.contains("SOURCE_DATE_EPOCH");
                stage.has_fixed_go |= arguments.contains("GOTOOLCHAIN=go");
            }
            ("COPY", _) => {
                let image = words.iter().find_map(|word| word.strip_prefix("--from="));
                let image = image
                    .filter(|name| name.contains([':', '/']))
                    .and_then(|name| self.find_unpinned_image(name));
                let pin =
                    |image: String| warn_about_image(&image, format!("COPY --from={image}@sha256:DIGEST"));
                return image.map(pin).into_iter().collect();
            }
            ("ADD", _) if !arguments.contains("--checksum") => {
                let is_download =
                    words.iter().any(|word| word.starts_with("https://") || word.starts_with("http://"));
                let fix = SuggestedFix::new(FixAction::ChangeCommand, "ADD --checksum=sha256:DIGEST");
                let warning =
                    DriftWarning::new("unpinned-download", "`ADD` downloads a file without a checksum", fix);
                return is_download.then_some(warning).into_iter().collect();
            }
            ("RUN", _) => return self.check_run(arguments),
            _ => {}
        }
        Vec::new()
    }

    fn check_from(&mut self, words: &[&str]) -> Option<DriftWarning> {
        let at = words.iter().position(|word| !word.starts_with("--"))?;
        let (unpinned, name) = (self.find_unpinned_image(words[at]), self.replace_arguments(words[at]));
        // The official image of Go has one version, and a later stage inherits it.
        let has_fixed_go = unpinned.is_none() || name.is_some_and(|name| has_full_go_version(&name));
        self.stage = Some(BuildStage { has_epoch: false, has_fixed_go });
        self.stages.extend(words.get(at + 2).map(|name| name.to_lowercase()));
        let image = unpinned?;
        let pinned = format!("{image}@sha256:DIGEST");
        let line = [&["FROM"], &words[..at], &[pinned.as_str()], &words[at + 1..]].concat().join(" ");
        Some(warn_about_image(&image, cut_long_value(&line)))
    }

    fn find_unpinned_image(&self, written: &str) -> Option<String> {
        let name = self.replace_arguments(written)?;
        let is_fixed = name == "scratch" || name.contains('@') || self.stages.contains(&name.to_lowercase());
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

    fn check_run(&mut self, script: &str) -> Vec<DriftWarning> {
        let mut warnings = Vec::new();
        for command in script.split(['\n', ';', '&', '|']) {
            let words = command.split_whitespace().map(|word| word.trim_matches(['"', '\'', '[', ']', ',']));
            let words: Vec<&str> = words.collect();
            let found = INSTALLERS.iter().find_map(|installer| self.check_installer(installer, &words));
            for warning in found.into_iter().chain(self.check_stage_settings(script, &words)) {
                if warnings.len() < MAX_WARNINGS && !warnings.contains(&warning) {
                    warnings.push(warning);
                }
            }
        }
        warnings
    }

    /// Warns once about Go without a version, and once about a new user without a fixed day.
    fn check_stage_settings(&mut self, script: &str, words: &[&str]) -> Option<DriftWarning> {
        let stage = self.stage.as_mut()?;
        let compiles_go = words.windows(2).any(|pair| matches!(pair, ["go", "build" | "install"]));
        if compiles_go
            && !std::mem::replace(&mut stage.has_fixed_go, true)
            && !script.contains("GOTOOLCHAIN=go")
        {
            let fix = SuggestedFix::new(FixAction::AddBeforeStep, "ENV GOTOOLCHAIN=goVERSION");
            return Some(DriftWarning::new("unpinned-go", "Go has no fixed version in this stage", fix));
        }
        let adds_user = words
            .iter()
            .find(|word| !word.contains('='))
            .is_some_and(|word| matches!(*word, "useradd" | "adduser"));
        let (action, line) = adds_user.then(|| choose_shadow_fix(&words.join(" ")))?;
        let is_fixed = stage.has_epoch && (action, line) == EPOCH_ARGUMENT || script.contains("/etc/shadow");
        let detail = "a new user gets the day of the build in /etc/shadow";
        (!is_fixed).then(|| DriftWarning::new("late-shadow-day", detail, SuggestedFix::new(action, line)))
    }

    fn check_installer(&self, installer: &PackageInstaller, words: &[&str]) -> Option<DriftWarning> {
        let name_of = |word: &&'_ str| word.rsplit('/').next().unwrap_or_default().to_owned();
        let start = words.iter().position(|word| installer.programs.contains(&name_of(word).as_str()))?;
        let program = name_of(&words[start]);
        let verb = start + words[start..].iter().position(|word| installer.verbs.contains(word))?;
        let has_option =
            |word: &&str| installer.pinning_options.contains(&word.split('=').next().unwrap_or_default());
        if words.iter().any(has_option) || self.has_snapshot && program.starts_with("apt") {
            return None;
        }
        let mut packages = Vec::new();
        for pair in words[verb..].windows(2) {
            match *pair {
                ["-r" | "--requirement", file] => packages.extend(self.read_requirements(file)),
                [option, _]
                    if OPTIONS_WITH_VALUE.contains(&option)
                        && (option != "-f" || program.starts_with("pip")) => {}
                [_, word] if word.starts_with(|c: char| c.is_ascii_alphabetic() || c == '@') => {
                    packages.push(word);
                }
                _ => {}
            }
        }
        if packages.is_empty() && program == "npm" && !self.files.contains_key("package-lock.json") {
            let fix = SuggestedFix::new(FixAction::ChangeCommand, "npm ci");
            return Some(DriftWarning::new(
                "unpinned-packages",
                "npm has no package-lock.json; commit one",
                fix,
            ));
        }
        let separator = installer.separator;
        let unpinned = packages.into_iter().filter(|package| !is_pinned(package, separator));
        let names: Vec<&str> = unpinned.filter_map(strip_version).take(20).collect();
        let pins: Vec<String> = names.iter().map(|name| format!("{name}{separator}VERSION")).collect();
        let detail = format!("{program} installs the newest version of {}", names.join(", "));
        (!names.is_empty()).then(|| {
            DriftWarning::new(
                "unpinned-packages",
                &detail,
                SuggestedFix::new(FixAction::PinVersion, pins.join(" ")),
            )
        })
    }

    /// The requirements in a file of pip.
    fn read_requirements(&self, path: &str) -> impl Iterator<Item = &str> {
        let content = path.rsplit('/').next().and_then(|name| self.files.get(name));
        let lines = content.into_iter().flat_map(|content| content.lines());
        let requirements = lines.filter_map(|line| line.split([';', '#']).next()).map(str::trim);
        requirements.filter(|line| line.starts_with(|c: char| c.is_ascii_alphabetic())).take(1_000)
    }
}

fn warn_about_image(image: &str, line: String) -> DriftWarning {
    let warning = DriftWarning::new(
        "unpinned-base",
        &format!("{image} has no digest"),
        SuggestedFix::new(FixAction::ReplaceFrom, line),
    );
    DriftWarning { unpinned_image: Some(complete_image_name(image)), ..warning }
}

/// The name of an image with the defaults of a Dockerfile: Docker Hub, and `latest`.
fn complete_image_name(image: &str) -> String {
    let registry = match image.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => "",
        Some(_) => "docker.io/",
        None => "docker.io/library/",
    };
    let has_tag = image.rsplit('/').next().is_some_and(|name| name.contains(':'));
    format!("{registry}{image}{}", if has_tag { "" } else { ":latest" })
}

/// Whether an image is `golang` with a tag such as `1.25.5-bookworm`.
fn has_full_go_version(image: &str) -> bool {
    image
        .rsplit_once("golang:")
        .is_some_and(|(_, tag)| tag.split('-').next().unwrap_or(tag).matches('.').count() == 2)
}

/// Whether a package has a version, or is a local file.
fn is_pinned(package: &str, separator: &str) -> bool {
    let is_version = |text: &str| {
        text.trim_start().trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit() || c == '$')
            && !text.contains('*')
    };
    let has_version =
        package.match_indices(separator).any(|(at, _)| is_version(&package[at + separator.len()..]));
    has_version
        || [".deb", ".rpm", ".apk", ".whl", ".tgz", ".gz", ".gem"]
            .iter()
            .any(|ending| package.ends_with(ending))
}

/// The name in a text such as `flask>=3` or `@acme/tool@latest`.
fn strip_version(package: &str) -> Option<&str> {
    let end = package.char_indices().skip(1).find(|(_, c)| "@<>=~![ :".contains(*c));
    Some(&package[..end.map_or(package.len(), |(at, _)| at)]).filter(|name| is_safe_word(name))
}
