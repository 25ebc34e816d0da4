//! Commands whose packages can change without a commit.
//!
//! The version of a package does not fix its dependencies, and distributions remove old versions. So most fixes are a
//! snapshot, a lock file or a base image.

use std::collections::BTreeSet;

use crate::build_stage::BuildStage;
use crate::drift_warning::{DriftContext, DriftWarning};
use crate::fix::{FixAction, MAX_LINE_BYTES, SuggestedFix, is_plain_argument, is_safe_word};

/// Tools that have no dependencies, so that a version is enough.
const SELF_CONTAINED_TOOLS: [&str; 8] = ["bun", "corepack", "npm", "pip", "pnpm", "setuptools", "uv", "yarn"];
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
    /// The whole command, with its variables and wrappers.
    command: &'a [&'a str],
    /// The position of the verb in the whole command.
    verb_at: usize,
}

/// `first` is the position of the first word after the variables and keywords of the shell.
pub(super) fn check_installer(
    command: &[&str],
    first: usize,
    stage: &BuildStage,
    context: &DriftContext<'_>,
) -> Option<DriftWarning> {
    // The program can follow a wrapper, such as `sudo` or `python -m`.
    let mut commands =
        (first..command.len()).take(20).filter_map(|start| InstallCommand::parse(command, start));
    let (detail, fix) = commands.find_map(|command| command.find_drift(stage, context))?;
    Some(DriftWarning::new("unpinned-packages", &detail, fix))
}

impl<'a> InstallCommand<'a> {
    /// Reads the command as if the program were at `start`.
    fn parse(command: &'a [&'a str], start: usize) -> Option<Self> {
        let words = &command[start..];
        let program = words.first()?.rsplit('/').next()?;
        let has_value = |option: &str| {
            OPTIONS_WITH_VALUE.contains(&option) && (option != "-f" || program.starts_with("pip"))
        };
        let mut operands = (start + 1..)
            .zip(words.windows(2))
            .take_while(|(_, pair)| !pair[1].trim_start_matches(['1', '2']).starts_with(['>', '<']))
            .filter(|(_, pair)| {
                !has_value(pair[0]) && !pair[1].starts_with(['-', '+']) && pair[1] != "global"
            })
            .map(|(at, pair)| (at, pair[1]));

        let (verb_at, verb) = operands.next()?;
        let packages = operands.map(|(_, package)| package).collect();
        Some(Self { program, verb, packages, words: &words[1..], command, verb_at })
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
                Some(self.use_own_base_image(stage))
            }
            ("pip" | "pip3" | "pipx", "install" | "wheel") if !self.is_locked_for_pip(context) => {
                self.pin_tools().or_else(|| Some(self.lock_for_pip()))
            }
            ("pip" | "pip3", "install" | "wheel") if self.downloads_build_backend() => {
                pin_build_backend("pip", context)
            }
            (python, "build") if python.starts_with("python") && self.builds_in_new_environment() => {
                pin_build_backend("`python -m build`", context)
            }
            ("npm" | "pnpm" | "yarn", "install" | "i" | "add" | "update" | "upgrade")
                if !self.is_locked_for_node(context) =>
            {
                self.pin_tools().or_else(|| Some(self.lock_for_node()))
            }
            ("gem", "install") if self.installs_pinned_bundler() => None,
            ("gem", "install" | "update") if !self.has_option(&["--local", "--ignore-dependencies"]) => {
                Some(self.use_lock_file("Gemfile.lock", "bundle install"))
            }
            ("composer", "require" | "update") => {
                Some(self.use_lock_file("composer.lock", "composer install"))
            }
            ("cargo", "build" | "zigbuild") if !self.is_locked_for_cargo(context) => {
                let fix = self.replace_verb(&format!("{verb} --locked"));
                Some((self.advise_lock_file("and copy Cargo.lock"), fix))
            }
            ("cargo", "install") if !self.has_option(&["--locked", "--frozen"]) => {
                // Unlike `build --locked`, `install --locked` succeeds without a lock file.
                let detail = if self.has_option(&["--path"]) && !self.is_locked_for_cargo(context) {
                    self.advise_lock_file("and copy Cargo.lock")
                } else {
                    "cargo ignores the lock file of the program".to_owned()
                };
                Some((detail, self.replace_verb("install --locked")))
            }
            ("cargo" | "go", "install" | "get") if !self.has_option(&["--version", "--path", "--rev"]) => {
                self.pin_versions()
            }
            _ => None,
        }
    }

    /// The text between the name and the version of a package.
    fn version_separator(&self) -> &'static str {
        if self.program.starts_with("pip") { "==" } else { "@" }
    }

    fn has_exact_version(&self, package: &str) -> bool {
        // For npm, `10` and `10.1.x` are ranges.
        let patch = package.split('.').nth(2).unwrap_or_default();
        let is_range = matches!(self.program, "npm" | "pnpm" | "yarn")
            && !package.contains('$')
            && !patch.starts_with(|c: char| c.is_ascii_digit());
        is_pinned(package, self.version_separator()) && !is_range
    }

    fn has_only_tools(&self) -> bool {
        let is_tool = |name: &str| SELF_CONTAINED_TOOLS.contains(&name);
        self.packages.iter().all(|package| strip_version(package).is_some_and(is_tool))
    }

    fn has_only_pinned_tools(&self) -> bool {
        self.has_only_tools() && self.packages.iter().all(|package| self.has_exact_version(package))
    }

    /// bundler has no dependencies, so a version is enough.
    fn installs_pinned_bundler(&self) -> bool {
        let version = match self.packages[..] {
            ["bundler"] => {
                self.words.iter().find_map(|word| word.strip_prefix("--version=").or(word.strip_prefix("-v")))
            }
            ["bundler", version] | [version, "bundler"] if self.has_option(&["-v", "--version"]) => {
                Some(version)
            }
            [package] => package.strip_prefix("bundler:"),
            _ => None,
        };
        version.is_some_and(|version| version.starts_with(|c: char| c.is_ascii_digit() || c == '$'))
    }

    /// A package manager needs only a version, and does not belong in the lock file of the project.
    fn pin_tools(&self) -> Option<(String, SuggestedFix)> {
        if self.has_only_tools() { self.pin_versions() } else { None }
    }

    /// Whether pip builds a folder in an environment of its own, to which `-c` does not apply.
    fn downloads_build_backend(&self) -> bool {
        let is_folder = |package: &&str| package.starts_with(['.', '/']) && !is_pinned(package, "==");
        (self.packages.iter().any(is_folder) || self.has_option(&["-e", "--editable"]))
            && !self.has_option(&["--no-build-isolation", "--build-constraint", "--no-index"])
    }

    /// Whether Python runs its module `build`, which installs the backend into a new environment by default.
    fn builds_in_new_environment(&self) -> bool {
        let is_no_isolation = |word: &&str| {
            *word == "--no-isolation"
                || word.strip_prefix('-').is_some_and(|flags| {
                    flags.contains('n') && flags.chars().all(|flag| "nsvwx".contains(flag))
                })
        };
        self.has_option(&["-m"]) && !self.words.iter().any(is_no_isolation)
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
            self.has_option(&["--no-deps"]) || are_compiled && self.has_only_pinned_tools();

        has_all_dependencies && named.all(|name| is_pinned(name, "=="))
    }

    fn is_locked_for_node(&self, context: &DriftContext<'_>) -> bool {
        if !self.packages.is_empty() {
            return self.has_only_pinned_tools();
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

    fn is_locked_for_cargo(&self, context: &DriftContext<'_>) -> bool {
        context.files.contains_key("Cargo.lock") || self.has_option(&["--locked", "--frozen"])
    }

    fn lock_for_pip(&self) -> (String, SuggestedFix) {
        const COMPILED: &str = "the output of `pip-compile --generate-hashes`";
        if self.program == "pipx" {
            return self.use_lock_file(COMPILED, "pip install --require-hashes -r requirements.txt");
        }

        // Hashes only work if a file has all packages. Constraints also work with other operands, such as `.`.
        if self.packages.is_empty() && !self.has_option(&["-e", "--editable"]) {
            let fix = self.replace_verb(&format!("{} --require-hashes", self.verb));
            return (self.advise_lock_file(COMPILED), fix);
        }
        let fix = self.replace_verb(&format!("{} -c constraints.txt", self.verb));
        let mut detail = self.advise_lock_file("and copy a constraints.txt with the version of each package");
        if self.downloads_build_backend() {
            detail.push_str(", and use exact versions in `[build-system] requires` of pyproject.toml");
        }
        (detail, fix)
    }

    fn lock_for_node(&self) -> (String, SuggestedFix) {
        let (lock_file, verb) = match self.program {
            "npm" => ("package-lock.json", "ci"),
            _ => ("the lock file", "install --frozen-lockfile"),
        };

        let installs_project = self.packages.is_empty()
            && matches!(self.verb, "install" | "i")
            && !self.has_option(&["-g", "--global", "global", "--no-frozen-lockfile", "--no-package-lock"]);
        if installs_project {
            return (self.advise_lock_file(lock_file), self.replace_verb(verb));
        }
        self.use_lock_file(lock_file, &format!("{} {verb}", self.program))
    }

    /// The user's command with other words instead of its verb.
    ///
    /// The words have lost their quotes. So if a word may need them, the fix only has the beginning of the command.
    fn replace_verb(&self, replacement: &str) -> SuggestedFix {
        let (before, after) = (&self.command[..self.verb_at], &self.command[self.verb_at + 1..]);
        let line = [before, &[replacement], after].concat().join(" ");

        if line.len() <= MAX_LINE_BYTES && self.command.iter().all(|word| is_plain_argument(word)) {
            SuggestedFix::new(FixAction::ChangeCommand, line)
        } else {
            // rustup only reads a toolchain, such as `+nightly`, directly after the program.
            let toolchain =
                self.words.first().copied().filter(|word| word.starts_with('+') && is_safe_word(word));
            let start: Vec<&str> = [self.program].into_iter().chain(toolchain).chain([replacement]).collect();
            SuggestedFix::new(FixAction::BeginCommandWith, start.join(" "))
        }
    }

    /// Advice for a command that no option can lock.
    fn use_lock_file(&self, lock_file: &str, command: &str) -> (String, SuggestedFix) {
        (self.advise_lock_file(lock_file), SuggestedFix::new(FixAction::UseLockFile, command))
    }

    fn advise_lock_file(&self, lock_file: &str) -> String {
        format!("{} installs the newest dependencies; commit {lock_file}", self.program)
    }

    fn use_own_base_image(&self, stage: &BuildStage) -> (String, SuggestedFix) {
        let despite_version = match self.packages.first().and_then(|package| strip_version(package)) {
            Some(name) if self.program.starts_with('a') => format!(", also with {name}=VERSION"),
            _ => String::new(),
        };

        // Alpine has no snapshots, and a base image needs a second pipeline for all platforms.
        let advice = match self.program {
            "apk" => {
                "; it is cheapest to accept that, run the second builder promptly, and release again if a package has changed"
            }
            _ => "",
        };

        let detail = format!("{} installs the newest packages{despite_version}{advice}", self.program);
        (detail, SuggestedFix::new(FixAction::UseOwnBaseImage, stage.from.replace_image("IMAGE").line))
    }

    /// For Go and `cargo --locked`, a version also fixes the dependencies.
    fn pin_versions(&self) -> Option<(String, SuggestedFix)> {
        let unpinned = self
            .packages
            .iter()
            .filter(|package| package.starts_with(char::is_alphabetic) && !self.has_exact_version(package));
        let names: Vec<&str> = unpinned.copied().filter_map(strip_version).take(MAX_NAMED_PACKAGES).collect();
        if names.is_empty() {
            return None;
        }

        let separator = self.version_separator();
        let pins: Vec<String> = names.iter().map(|name| format!("{name}{separator}VERSION")).collect();
        let detail = format!("{} installs the newest version of {}", self.program, names.join(", "));
        Some((detail, SuggestedFix::new(FixAction::PinVersion, pins.join(" "))))
    }
}

/// The backend writes its version into the installed file `WHEEL`.
fn pin_build_backend(tool: &str, context: &DriftContext<'_>) -> Option<(String, SuggestedFix)> {
    let requirements = context.build_requirements.iter().filter_map(|text| text.split(';').next());
    let unpinned = requirements.filter(|text| !is_pinned(text, "==")).filter_map(strip_version);
    let pins: Vec<String> =
        unpinned.take(MAX_NAMED_PACKAGES).map(|name| format!("{name}==VERSION")).collect();

    let detail = format!(
        "{tool} builds the project with the newest packages that `[build-system] requires` in pyproject.toml allows"
    );
    (!pins.is_empty()).then(|| (detail, SuggestedFix::new(FixAction::PinVersion, pins.join(" "))))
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
