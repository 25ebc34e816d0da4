//! Commands whose packages can change without a commit.
//!
//! The version of a package does not fix its dependencies, and distributions remove old versions. So most fixes are a
//! snapshot, a lock file or a base image.

use std::collections::BTreeSet;

use crate::drift::{BuildStage, DriftContext, DriftWarning};
use crate::fix::{FixAction, SuggestedFix, is_safe_word};

/// Tools that have no dependencies, so that a version is enough.
const SELF_CONTAINED_TOOLS: [&str; 7] = ["corepack", "npm", "pip", "pnpm", "setuptools", "uv", "yarn"];
const UPGRADE_VERBS: [&str; 4] = ["upgrade", "dist-upgrade", "full-upgrade", "distro-sync"];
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
const MAX_NAMED_PACKAGES: usize = 20;

/// A call of a package manager.
struct InstallCommand<'a> {
    program: &'a str,
    verb: &'a str,
    /// The operands after the verb.
    packages: Vec<&'a str>,
    /// All words after the program.
    words: &'a [&'a str],
}

pub(super) fn check_installer(
    words: &[&str],
    stage: &BuildStage,
    context: &DriftContext<'_>,
) -> Option<DriftWarning> {
    // The program can follow a wrapper, such as `sudo` or `python -m`.
    let mut commands = (0..words.len().min(20)).filter_map(|start| InstallCommand::parse(&words[start..]));
    let (detail, fix) = commands.find_map(|command| command.find_drift(stage, context))?;
    Some(DriftWarning::new("unpinned-packages", &detail, fix))
}

impl<'a> InstallCommand<'a> {
    fn parse(words: &'a [&'a str]) -> Option<Self> {
        let program = words.first()?.rsplit('/').next()?;
        let has_value = |option: &str| {
            OPTIONS_WITH_VALUE.contains(&option) && (option != "-f" || program.starts_with("pip"))
        };
        let mut operands = words
            .windows(2)
            .take_while(|pair| !pair[1].trim_start_matches(['1', '2']).starts_with(['>', '<']))
            .filter(|pair| !has_value(pair[0]) && !pair[1].starts_with('-') && pair[1] != "global")
            .map(|pair| pair[1]);

        Some(Self { program, verb: operands.next()?, packages: operands.collect(), words: &words[1..] })
    }

    fn has_option(&self, names: &[&str]) -> bool {
        self.words.iter().any(|word| names.contains(&word.split('=').next().unwrap_or_default()))
    }

    /// What can change, and the fix.
    fn find_drift(&self, stage: &BuildStage, context: &DriftContext<'_>) -> Option<(String, SuggestedFix)> {
        let verb = if UPGRADE_VERBS.contains(&self.verb) { "upgrade" } else { self.verb };
        match (self.program, verb) {
            ("apt-get" | "apt", _) if stage.has_snapshot || self.has_option(&["--snapshot"]) => None,
            ("apt-get" | "apt", "install" | "upgrade" | "build-dep") if !stage.is_ubuntu => {
                Some(use_debian_snapshot(context))
            }
            ("apk", _) if self.has_option(&["--no-network"]) => None,
            ("apt-get" | "apt" | "apk", "install" | "add" | "upgrade" | "build-dep")
            | ("dnf" | "microdnf" | "yum" | "zypper", "install" | "update" | "upgrade") => {
                Some(self.use_own_base_image())
            }
            ("pip" | "pip3" | "pipx", "install" | "wheel") if !self.is_locked_for_pip(context) => {
                Some(self.use_lock_file(
                    "the output of `pip-compile --generate-hashes`",
                    "pip install --require-hashes -r requirements.txt",
                ))
            }
            ("npm" | "pnpm" | "yarn", "install" | "i" | "add" | "update" | "upgrade")
                if !self.is_locked_for_node(context) =>
            {
                Some(match self.program {
                    "npm" => self.use_lock_file("package-lock.json", "npm ci"),
                    program => {
                        self.use_lock_file("the lock file", &format!("{program} install --frozen-lockfile"))
                    }
                })
            }
            ("gem", "install" | "update") if !self.has_option(&["--local", "--ignore-dependencies"]) => {
                Some(self.use_lock_file("Gemfile.lock", "bundle install"))
            }
            ("composer", "require" | "update") => {
                Some(self.use_lock_file("composer.lock", "composer install"))
            }
            ("cargo", "install") if !self.has_option(&["--locked", "--frozen"]) => {
                let fix = SuggestedFix::new(FixAction::ChangeCommand, "cargo install --locked");
                Some(("cargo ignores the lock file of the program".to_owned(), fix))
            }
            ("cargo" | "go", "install" | "get") if !self.has_option(&["--version", "--path", "--rev"]) => {
                self.pin_versions()
            }
            _ => None,
        }
    }

    fn has_only_pinned_tools(&self, separator: &str) -> bool {
        self.packages.iter().all(|package| {
            is_pinned(package, separator)
                && strip_version(package).is_some_and(|name| SELF_CONTAINED_TOOLS.contains(&name))
        })
    }

    fn is_locked_for_pip(&self, context: &DriftContext<'_>) -> bool {
        if self.has_option(&["--require-hashes", "-c", "--constraint", "--no-index"]) {
            return true;
        }

        // A file that is not committed is usually exported from a lock file.
        let paths = self.words.windows(2).filter(|pair| matches!(pair[0], "-r" | "--requirement"));
        let names: BTreeSet<&str> = paths.filter_map(|pair| pair[1].rsplit('/').next()).collect();
        let files: Vec<&String> = names.into_iter().filter_map(|name| context.files.get(name)).collect();

        let requirements =
            files.iter().flat_map(|file| file.lines()).filter_map(|line| line.split([';', '#']).next());
        let mut named = requirements
            .chain(self.packages.iter().copied())
            .filter(|name| name.starts_with(char::is_alphabetic));
        let are_compiled = files.iter().all(|file| file.contains("--hash=") || file.contains("# via"));
        let has_all_dependencies =
            self.has_option(&["--no-deps"]) || are_compiled && self.has_only_pinned_tools("==");

        has_all_dependencies && named.all(|name| is_pinned(name, "=="))
    }

    fn is_locked_for_node(&self, context: &DriftContext<'_>) -> bool {
        if !self.packages.is_empty() {
            // For npm, `10` and `10.1.x` are ranges.
            let is_exact = |package: &&str| {
                let patch = package.split('.').nth(2).unwrap_or_default();
                package.contains('$') || patch.starts_with(|c: char| c.is_ascii_digit())
            };
            return self.has_only_pinned_tools("@") && self.packages.iter().all(is_exact);
        }

        let lock_file = match self.program {
            "pnpm" => "pnpm-lock.yaml",
            "yarn" => "yarn.lock",
            _ => "package-lock.json",
        };
        let is_locked =
            context.files.contains_key(lock_file) || self.has_option(&["--frozen-lockfile", "--immutable"]);
        is_locked && !self.verb.starts_with("up")
    }

    fn use_lock_file(&self, lock_file: &str, command: &str) -> (String, SuggestedFix) {
        let detail = format!("{} installs the newest dependencies; commit {lock_file}", self.program);
        (detail, SuggestedFix::new(FixAction::ChangeCommand, command))
    }

    fn use_own_base_image(&self) -> (String, SuggestedFix) {
        let despite_version = match self.packages.first().and_then(|package| strip_version(package)) {
            Some(name) if self.program.starts_with('a') => format!(", also with {name}=VERSION"),
            _ => String::new(),
        };

        let detail = format!(
            "{} installs the newest packages{despite_version}; move this step to a base image that you push once",
            self.program
        );
        (detail, SuggestedFix::new(FixAction::ReplaceFrom, "FROM IMAGE@sha256:DIGEST"))
    }

    /// For Go and `cargo --locked`, a version also fixes the dependencies.
    fn pin_versions(&self) -> Option<(String, SuggestedFix)> {
        let unpinned = self
            .packages
            .iter()
            .filter(|package| package.starts_with(char::is_alphabetic) && !is_pinned(package, "@"));
        let names: Vec<&str> = unpinned.copied().filter_map(strip_version).take(MAX_NAMED_PACKAGES).collect();
        if names.is_empty() {
            return None;
        }

        let pins: Vec<String> = names.iter().map(|name| format!("{name}@VERSION")).collect();
        let detail = format!("{} installs the newest version of {}", self.program, names.join(", "));
        Some((detail, SuggestedFix::new(FixAction::PinVersion, pins.join(" "))))
    }
}

/// The step fails if the image has no source of Debian, instead of changing nothing.
fn use_debian_snapshot(context: &DriftContext<'_>) -> (String, SuggestedFix) {
    let time = context.snapshot_day.strftime("%Y%m%dT000000Z");
    let step = [
        &format!(
            r"RUN sed -i -E 's,https?://[a-z]+\.debian\.org/(debian[a-z-]*),http://snapshot.debian.org/archive/\1/{time},' $(grep -rlE '^[^#]*//[a-z]+\.debian\.org/debian' /etc/apt)"
        ),
        "echo 'Acquire::Check-Valid-Until false;' >/etc/apt/apt.conf.d/snapshot",
    ];

    let detail =
        "apt installs the newest packages; use a snapshot of Debian, and change its date to get updates";
    (detail.to_owned(), SuggestedFix::new(FixAction::AddBeforeStep, step.join(" && ")))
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
