//! Follows a page as its reader does: writes its files, runs its commands, and compares their outputs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_bed::image::{self, Image};
use quorate_bed::issuer::github_job;
use quorate_bed::{Bed, Fulcio, Issuer, RegistryOptions, keyless_root};
use quorate_support::{ProgramOutput, clean_command, quorate_program, run_git};
use quorate_verify::policy::Glob;

use super::pages::{FIRST_RELEASE, blocks, complete_policy, list_blocks, read};

/// The commit that the pages show.
pub(super) const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
const FIRST_COMMIT_TIME: u64 = 1_763_700_000;
const PLATFORMS: [(&str, &str); 2] = [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")];

/// A folder with its own registry and signing services.
pub(super) struct Reader {
    pub(super) bed: Bed,
    issuer: Issuer,
    _fulcio: Fulcio,
    pub(super) folder: PathBuf,
    /// The parent of `folder`, in which the pages keep private keys.
    _outside: tempfile::TempDir,
    pub(super) environment: BTreeMap<String, String>,
    /// Texts of the pages, each with the value that it stands for.
    placeholders: Vec<(String, String)>,
    next_commit_time: u64,
    /// The stdout and stderr of the last command.
    pub(super) last_output: String,
}

impl Reader {
    /// An empty registry, and a folder with the policy of the trial.
    pub(super) fn start() -> Self {
        let bed = Bed::start(RegistryOptions::default());
        let issuer = Issuer::start("https://token.actions.githubusercontent.com");
        let fulcio = Fulcio::start(&[&issuer]);
        let root = keyless_root(&[&bed.log], &[], &[&bed.tsa], &[&fulcio]);
        let outside = tempfile::tempdir().unwrap();
        let folder = outside.path().join("app");
        fs::create_dir(&folder).unwrap();

        // These services stand in for the public Sigstore. The pages must name all other settings.
        let variables = [
            ("QUORATE_TRUSTED_ROOT", "trusted_root.json".to_owned()),
            ("QUORATE_REKOR_URL", bed.log.url()),
            ("QUORATE_TSA_URL", bed.tsa.url()),
            ("HOME", outside.path().display().to_string()),
            ("PATH", std::env::var("PATH").unwrap()),
        ];
        let placeholders = [
            ("ghcr.io/acme/", format!("{}/acme/", bed.registry.host())),
            ("${IMAGE}", format!("{}/acme/app", bed.registry.host())),
            ("registry.example/acme/", format!("{}/moved/", bed.registry.host())),
            ("https://rekor.example", bed.log.url()),
            ("https://tsa.example/api/v1/timestamp", bed.tsa.url()),
            ("https://fulcio.example", fulcio.url()),
        ];
        let reader = Self {
            bed,
            issuer,
            _fulcio: fulcio,
            folder,
            _outside: outside,
            environment: variables.map(|(name, value)| (name.to_owned(), value)).into(),
            placeholders: placeholders.map(|(text, value)| (text.to_owned(), value)).into(),
            next_commit_time: FIRST_COMMIT_TIME,
            last_output: String::new(),
        };

        reader.write("trusted_root.json", &root.to_string());
        reader.write("quorate.toml", &blocks(&read(FIRST_RELEASE), "toml")[0]);
        reader.write("../.gitconfig", "[user]\nname = a\nemail = a@r.example");
        reader.build("rebuild", "hullo");
        reader
    }

    /// The state after the trial of the first release, whose folder is no checkout.
    pub(super) fn after_trial() -> Self {
        let mut reader = Self::start();
        reader.push_results("git-5f1c2d9", "hello");
        reader.save_digests("digests", "git-5f1c2d9");

        // The quickstart prints these variables for the trial.
        let services = reader.environment.clone();
        reader.export(&[
            ("QUORATE_COMMIT", COMMIT),
            ("QUORATE_SEQUENCE", &FIRST_COMMIT_TIME.to_string()),
            ("QUORATE_REF", "refs/tags/v1.4.2"),
            ("QUORATE_SOURCE_URI", "git+https://github.com/acme/app"),
        ]);
        assert_eq!(reader.follow(&read(FIRST_RELEASE)), 7);
        // Some pages call the candidate after its commit.
        reader.prepare("quorate assemble ghcr.io/acme/app:git-5f1c2d9");
        reader.environment = services;

        reader.prepare("cp *.key ..");
        reader
    }

    /// Creates the empty git repository that git uses in place of `https://github.com/acme/app`.
    pub(super) fn create_forge(&self) {
        self.prepare(
            r#"git config --global init.defaultBranch main
            git config --global "url.$HOME/forge.git.insteadOf" https://github.com/acme/app
            git init --bare "$HOME/forge.git""#,
        );
    }

    /// A checkout of `main` without a release. Its policy is from `policy new`, and requires two of three builders.
    pub(super) fn in_checkout() -> Self {
        let reader = Self::start();
        reader.create_forge();
        reader.prepare(
            "for builder in github garnix basement; do quorate key generate ../$builder.key; done
            cp ../*.pub .
            quorate policy new ghcr.io/acme/app --platform amd64,arm64 --quorum 2 \\
                --public-key github.key.pub,garnix.key.pub,basement.key.pub > quorate.toml
            git init --initial-branch main
            git remote add origin https://github.com/acme/app
            git add quorate.toml *.pub",
        );
        reader
    }

    /// A checkout of `main`, after `github` and `garnix` have released these versions.
    pub(super) fn after_releases(versions: &[&str]) -> Self {
        let mut reader = Self::in_checkout();
        for version in versions {
            reader.add_candidate(version, &["github", "garnix"]);
            reader.prepare(&format!("quorate promote ghcr.io/acme/app:git-v{version}"));
        }
        reader
    }

    /// Pushes a new commit of `main` with the git tag of a version, and returns that commit.
    pub(super) fn tag_commit(&mut self, version: &str) -> String {
        self.prepare(&format!(
            "GIT_COMMITTER_DATE='{} +0000' git commit --all --allow-empty --message {version}
            git tag v{version}
            git push --set-upstream --tags origin main",
            self.next_commit_time
        ));
        self.next_commit_time += 60;
        run_git(&self.folder, &["rev-parse", "HEAD"])
    }

    /// Runs the jobs of a new git tag, up to the votes of these builders. Returns its commit.
    pub(super) fn add_candidate(&mut self, version: &str, builders: &[&str]) -> String {
        let commit = self.tag_commit(version);
        self.push_results(&format!("git-v{version}"), version);
        self.prepare(&format!("quorate assemble ghcr.io/acme/app:git-v{version}"));
        for builder in builders {
            self.vote(version, builder);
        }
        commit
    }

    /// Votes for the last candidate.
    pub(super) fn vote(&self, version: &str, builder: &str) {
        self.prepare(&format!(
            "quorate attest ghcr.io/acme/app:git-v{version} --key ../{builder}.key --commit $(git rev-parse HEAD) \\
                --target app --result result-x86_64-linux --result result-aarch64-linux"
        ));
    }

    pub(super) fn push_unvoted_latest(&self) {
        self.build("old", "from before")[0].push(&self.bed.registry.host(), "acme/app", "latest").unwrap();
    }

    pub(super) fn push_results(&self, candidate: &str, message: &str) {
        for (image, (architecture, _)) in self.build("result", message).iter().zip(PLATFORMS) {
            image
                .push(&self.bed.registry.host(), "acme/app", &format!("{candidate}-{architecture}"))
                .unwrap();
        }
    }

    /// Does the last step of each build job: writes the digest of its pushed image into a folder.
    pub(super) fn save_digests(&self, folder: &str, candidate: &str) {
        for (architecture, _) in PLATFORMS {
            self.prepare(&format!(
                "mkdir -p {folder}\nquorate resolve ghcr.io/acme/app:{candidate}-{architecture} >{folder}/{architecture}"
            ));
        }
    }

    /// Writes the output of `nix build` for each platform, and returns the images.
    pub(super) fn build(&self, name: &str, message: &str) -> [Image; 2] {
        PLATFORMS.map(|(architecture, system)| {
            let program = image::minimal_elf(architecture);
            let files = [("bin/app", &program[..], 0o755), ("message", message.as_bytes(), 0o644)];
            let image = Image::build("linux", architecture, None, &files);
            fs::write(self.folder.join(format!("{name}-{system}")), image.docker_archive()).unwrap();
            image
        })
    }

    /// Sets the variables of a job of GitHub in `acme/app`, and writes its identity token to `job.token`.
    pub(super) fn enter_github_job(&mut self, commit: &str, git_ref: &str) {
        self.export(&[
            ("CI", "true"),
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_SHA", commit),
            ("GITHUB_REF", git_ref),
            ("GITHUB_REPOSITORY", "acme/app"),
            ("GITHUB_SERVER_URL", "https://github.com"),
        ]);
        self.write("job.token", &self.issuer.token(&github_job("acme/app", "build.yml", git_ref, commit)));
    }

    pub(super) fn export(&mut self, variables: &[(&str, &str)]) {
        self.environment.extend(variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
    }

    /// From now on, this text of a page stands for the reader's own value.
    pub(super) fn add_placeholder(&mut self, text: &str, value: &str) {
        self.placeholders.push((text.to_owned(), value.to_owned()));
    }

    pub(super) fn fill_placeholders(&self, page: &str) -> String {
        self.placeholders.iter().fold(page.to_owned(), |page, (text, value)| page.replace(text, value))
    }

    /// Gives the waiver in a text the statement that the last command has printed.
    pub(super) fn copy_printed_waiver(&self, text: &str) -> String {
        let [shown, printed] = [text, self.last_output.as_str()]
            .map(|waiver| waiver.lines().find(|line| line.contains("statement = ")).unwrap());
        text.replace(shown, printed)
    }

    /// The step "merge the change", in a project without reviews.
    pub(super) fn merge_policy(&self) {
        self.prepare("git commit --quiet --message policy quorate.toml\ngit push --quiet");
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(name)).unwrap()
    }

    pub(super) fn write(&self, name: &str, content: &str) {
        fs::write(self.folder.join(name), self.fill_placeholders(content) + "\n").unwrap();
    }

    /// Runs shell lines that lead to the situation of a page, and returns their stdout.
    #[track_caller]
    pub(super) fn prepare(&self, lines: &str) -> String {
        self.run_in_shell(lines).exits(0).stdout
    }

    pub(super) fn run_in_shell(&self, lines: &str) -> ProgramOutput {
        let script = format!("quorate() {{ \"$0\" \"$@\"; }}\n{}", self.fill_placeholders(lines));
        let mut shell = clean_command("sh");
        shell.args(["-ec", &script]).arg(quorate_program());
        ProgramOutput::from_command(shell.envs(&self.environment).current_dir(&self.folder))
    }

    /// Writes the named files of a text and runs its `console` blocks, in their order. Returns the number of commands.
    pub(super) fn follow(&mut self, text: &str) -> usize {
        let mut commands = 0;
        for (language, block) in list_blocks(text) {
            if language == "console" {
                for step in format!("\n{block}").replace(" \\\n", " ").split("\n$ ").skip(1) {
                    self.run_step(step);
                    commands += 1;
                }
            } else if let Some((name, content)) = split_named_file(language, &block) {
                let content = self.fill_placeholders(content);
                let is_policy = name == "quorate.toml";
                self.write(
                    name,
                    &if is_policy { complete_policy(&self.read(name), &content) } else { content },
                );
            }
        }
        commands
    }

    /// Runs the first line. Below it is its output, in which `…` matches any text, and its exit code if that is not 0.
    pub(super) fn run_step(&mut self, step: &str) {
        let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
        let (shown, code) = shown.split_once("# exit code ").unwrap_or((shown, "0"));

        let output = self.run_in_shell(command);
        self.last_output = output.stdout + &output.stderr;
        let placeholders = self.placeholders.iter();
        let for_page =
            placeholders.fold(self.last_output.clone(), |output, (text, value)| output.replace(value, text));
        print!("$ {command}\n{for_page}");

        assert_eq!(output.code.to_string(), code, "the exit code of `{command}`");
        // A last line `…` also matches the end of the output.
        let pattern = self.fill_placeholders(shown.trim()).replace('…', "*");
        let fits = |output: &str| Glob::new(&pattern).matches(output);
        let is_shown = pattern.is_empty() || fits(self.last_output.trim()) || fits(&self.last_output);
        assert!(is_shown, "`{command}` prints the output above, but its page shows:\n{shown}");
    }
}

/// The name and the content of a block whose first line is a comment such as `# cluster.toml`.
fn split_named_file<'a>(language: &str, block: &'a str) -> Option<(&'a str, &'a str)> {
    let (name, content) = block.strip_prefix("# ")?.split_once('\n')?;
    (Path::new(name).extension()? == language).then_some((name, content))
}
