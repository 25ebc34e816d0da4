//! A project on a real Gitea, with a maintainer and a second builder who run the commands that `init` prints.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{RekorV2, Tsa, trusted_root};
use quorate_support::peers::process::{ServerProcess, path_with_programs};
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{PASSWORD, USER};
use quorate_support::waiting::poll_until;
use quorate_support::{ProgramOutput, clean_command, describe_cell, quorate_program, run_git};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::actions::files_below;
use super::gitea::{Gitea, WorkflowRun, use_stand_ins};
use super::manual::replace_printed;

pub(crate) const ORGANISATION: &str = "shop";
/// The git repository, and the repository of the image.
pub(crate) const REPOSITORY: &str = "shop/app";
pub(crate) const WORKFLOW: &str = ".gitea/workflows/release-images.yml";
pub(crate) const RUNNER_LABELS: [&str; 3] = ["linux-amd64", "linux-arm64", "quorate"];
/// The account of the second builder, and its home folder.
pub(crate) const SECOND_ACCOUNT: &str = "friend";
/// The name of the second builder in the steps of `init`.
pub(crate) const SECOND_BUILDER: &str = "basement";
/// The placeholder of `init` for the repository of the second builder.
const VOTES_PLACEHOLDER: &str = "REGISTRY/OWNER/votes";

/// The repository in which the second builder stores its votes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum VotesIn {
    ProjectRepository,
    OwnRepository,
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

/// A project on the forge, and the checkout of its maintainer.
pub(crate) struct ForgeProject<'a> {
    pub(crate) gitea: &'a Gitea,
    /// The home folder of the maintainer.
    pub(crate) home: TempDir,
    /// `PATH`, with `quorate` and BuildKit.
    programs: OsString,
    log: RekorV2,
    tsa: Tsa,
    /// The next steps that `init` printed.
    pub(crate) advice: String,
    /// The digest of each version, right after its release.
    pub(crate) releases: BTreeMap<&'static str, String>,
}

impl<'a> ForgeProject<'a> {
    /// Creates an empty project. `buildkit` is the folder with the programs of BuildKit.
    pub(crate) fn create(gitea: &'a Gitea, buildkit: &Path) -> Self {
        let (home, log, tsa) = (tempfile::tempdir().unwrap(), RekorV2::start(), Tsa::start());
        fs::write(home.path().join("root.json"), trusted_root(&[&log], &[&tsa]).to_string()).unwrap();
        gitea.call("POST", "orgs", &json!({ "username": ORGANISATION }));
        let origin = gitea.create_repository(ORGANISATION, "app");
        run_git(home.path(), &["init", "--quiet", "--initial-branch=main", "app"]);
        let (daemon, client) = (buildkit.join("buildkitd"), buildkit.join("buildctl"));
        let programs = path_with_programs(&home.path().join("bin"), &[quorate_program(), &daemon, &client]);
        let project =
            Self { gitea, home, programs, log, tsa, advice: String::new(), releases: BTreeMap::new() };
        project.git(&["remote", "add", "origin", &origin]);
        project.protect_all_refs();
        project
    }

    /// Adds the rules of the guide. The pinned Gitea is older than 1.26, so `init` stores no key without them.
    pub(crate) fn protect_all_refs(&self) {
        let branches = json!({
            "rule_name": "**",
            "enable_push": true, "enable_push_whitelist": true, "push_whitelist_usernames": [USER],
            "enable_merge_whitelist": true, "merge_whitelist_usernames": [USER],
        });
        let git_tags = json!({ "name_pattern": "**", "whitelist_usernames": [USER] });
        for (kind, rule) in [("branch_protections", branches), ("tag_protections", git_tags)] {
            self.gitea.call("POST", &format!("repos/{REPOSITORY}/{kind}"), &rule);
        }
    }

    /// Deletes the rules of [`Self::protect_all_refs`].
    pub(crate) fn unprotect_all_refs(&self) {
        let tag_rules = self.gitea.call("GET", &format!("repos/{REPOSITORY}/tag_protections"), &Value::Null);
        let of_all = tag_rules.as_array().unwrap().iter().find(|rule| rule["name_pattern"] == "**").unwrap();
        for rule in ["branch_protections/**".to_owned(), format!("tag_protections/{}", of_all["id"])] {
            self.gitea.call("DELETE", &format!("repos/{REPOSITORY}/{rule}"), &Value::Null);
        }
    }

    pub(crate) fn checkout(&self) -> PathBuf {
        self.home.path().join("app")
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.checkout().join(file)).unwrap()
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::write(self.checkout().join(file), text).unwrap();
    }

    #[track_caller]
    pub(crate) fn edit(&self, file: &str, old: &str, new: &str) {
        assert_contains(&self.read(file), old);
        self.write(file, &self.read(file).replacen(old, new, 1));
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.checkout(), arguments)
    }

    /// Commits all changes at the current time, and pushes the branch.
    pub(crate) fn push_changes(&self, message: &str) {
        self.git(&["add", "--all"]);
        let identity = ["-c", "user.name=a", "-c", "user.email=a@r.example"];
        run_successfully(self.command("git").args(identity).args([
            "commit",
            "--quiet",
            "--message",
            message,
        ]));
        self.gitea.push(&self.checkout(), "HEAD");
    }

    /// Adds the submodule `theme` with the file `site.css`, and the LFS file `model.bin`.
    pub(crate) fn add_submodule_and_lfs_file(&self) {
        let (theme, origin) =
            (self.checkout().join("theme"), self.gitea.create_repository(ORGANISATION, "theme"));
        self.git(&["init", "--quiet", "--initial-branch=main", "theme"]);
        self.write("theme/site.css", "style");
        run_git(&theme, &["add", "."]);
        run_git(&theme, &["commit", "--quiet", "--message", "Add a style"]);
        run_git(&theme, &["remote", "add", "origin", &origin]);
        self.gitea.push(&theme, "main");
        self.git(&["submodule", "--quiet", "add", "../theme.git", "theme"]);
        self.git(&["lfs", "install", "--local"]);
        self.git(&["lfs", "track", "*.bin"]);
        self.write("model.bin", "weights");
    }

    pub(crate) fn add_secret(&self, name: &str, value: &str) {
        let path = format!("repos/{REPOSITORY}/actions/secrets/{name}");
        self.gitea.call("PUT", &path, &json!({ "data": value }));
    }

    pub(crate) fn image(&self, tag: &str) -> String {
        format!("{}/{REPOSITORY}:{tag}", self.gitea.host())
    }

    /// A program in the checkout, without the variables of the test.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = clean_command(program);
        command.current_dir(self.checkout());
        command.env("PATH", &self.programs).env("HOME", self.home.path());
        command
    }

    pub(crate) fn quorate(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(quorate_program());
        command.args(arguments);
        command
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.quorate(arguments))
    }

    /// The first command in the steps of `init` that contains this text, with the placeholder filled in.
    pub(crate) fn find_printed_command(&self, text: &str) -> Command {
        self.to_command(self.find_printed_line(text))
    }

    fn find_printed_line(&self, text: &str) -> &str {
        let mut lines = self.advice.lines().map(str::trim);
        lines.find(|line| line.starts_with("quorate ") && line.contains(text)).expect(&self.advice)
    }

    fn to_command(&self, line: &str) -> Command {
        let mut shell = self.command("sh");
        shell.arg("-c").arg(format!("exec {}", line.replace(VOTES_PLACEHOLDER, &self.votes_repository())));
        shell
    }

    fn votes_repository(&self) -> String {
        format!("{}/{SECOND_ACCOUNT}/votes", self.gitea.host())
    }

    pub(crate) fn verify(&self, tag: &str, votes: VotesIn) -> ProgramOutput {
        let mut verify = self.quorate(&["verify", &self.image(tag), "--output=json"]);
        verify.args(["--policy=quorate.toml", "--trusted-root=trusted_root.json"]);
        verify.args(
            (votes == VotesIn::OwnRepository).then(|| format!("--votes-from={}", self.votes_repository())),
        );
        ProgramOutput::from_command(&mut verify)
    }

    pub(crate) fn resolve(&self, tag: &str) -> String {
        self.run(&["resolve", &self.image(tag)]).exits(0).stdout.trim().to_owned()
    }

    /// Runs `init` with this login of the forge, and with the test's own Sigstore.
    pub(crate) fn run_init(&self, login: &str, options: &[&str]) -> ProgramOutput {
        let mut init = self.quorate(&["init", "--forge=gitea", "--forge-login-env=LOGIN"]);
        init.args(options).env("LOGIN", login).env("QUORATE_TRUSTED_ROOT", "../root.json");
        ProgramOutput::from_command(
            init.env("QUORATE_REKOR_URL", self.log.url()).env("QUORATE_TSA_URL", self.tsa.url()),
        )
    }

    /// Runs `init`, points the third-party actions at their stand-ins, and commits the files.
    pub(crate) fn adopt_quorate(&mut self, options: &[&str]) {
        let login = format!("{USER}:{PASSWORD}");
        let later_steps = self.run_init(&login, &[options, &["--dry-run"]].concat()).exits(0).stderr;
        self.advice = self.run_init(&login, options).exits(0).stderr + &later_steps;

        let generated = files_below(&self.checkout());
        for file in generated.iter().filter(|file| file.extension().is_some_and(|end| end == "yml")) {
            use_stand_ins(file);
        }
        self.push_changes("Release with quorate");
    }

    /// Commits a change, pushes its git tag, and returns the run that it starts.
    pub(crate) fn push_version(&self, version: &str) -> WorkflowRun<'a> {
        let git_tag = format!("v{version}");
        self.write("message", version);
        self.push_changes(version);
        self.git(&["tag", &git_tag]);
        self.gitea.push(&self.checkout(), &git_tag);
        self.gitea.find_run(REPOSITORY, &git_tag)
    }

    pub(crate) fn finish_release(&mut self, run: &WorkflowRun, version: &'static str, votes: VotesIn) {
        run.wait_for_job("release", "success");
        self.verify(version, votes).exits(0);
        self.releases.insert(version, self.resolve(version));
    }

    /// A command as the second builder runs it: in its own clone, and with its own home folder.
    fn as_second_builder(&self, mut command: Command) -> Command {
        let home = self.home.path().join(SECOND_ACCOUNT);
        command.current_dir(home.join("app")).env("HOME", home);
        command
    }

    /// Adds a second builder whose account has no rights in the project. The release job also reads its repository.
    pub(crate) fn add_second_builder(&self) {
        self.gitea.create_account(SECOND_ACCOUNT);
        let login = format!("{SECOND_ACCOUNT}:{}", self.gitea.create_token(SECOND_ACCOUNT, "write:package"));
        let logins = json!({ "auths": { self.gitea.host(): { "auth": STANDARD.encode(login) } } });
        let home = self.home.path().join(SECOND_ACCOUNT);
        fs::create_dir_all(home.join(".docker")).unwrap();
        fs::write(home.join(".docker/config.json"), logins.to_string()).unwrap();
        run_git(&home, &["clone", "--quiet", &self.git(&["remote", "get-url", "origin"])]);

        run_successfully(&mut self.as_second_builder(self.find_printed_command("key generate")));
        fs::copy(home.join("basement.key.pub"), self.checkout().join("../basement.key.pub")).unwrap();
        run_successfully(&mut self.find_printed_command("policy add-builder"));
        let setting = format!("QUORATE_VOTES_FROM: {VOTES_PLACEHOLDER}");
        assert_contains(&self.advice, &format!("`{setting}` below `release:`, `env:`"));
        let setting = setting.replace(VOTES_PLACEHOLDER, &self.votes_repository());
        self.edit(WORKFLOW, "      CANDIDATE:", &format!("      {setting}\n      CANDIDATE:"));
        self.push_changes("Add a second builder");
    }

    /// Runs the printed command of the second builder, until its votes for an image tag count on all platforms.
    pub(crate) fn run_second_builder(&self, tag: &str, votes: VotesIn) {
        run_git(&self.home.path().join(SECOND_ACCOUNT).join("app"), &["pull", "--quiet"]);
        let text = if votes == VotesIn::OwnRepository { "--votes-to" } else { " --every " };
        let log = self.home.path().join("rebuild.log");
        let mut rebuild = self.as_second_builder(self.find_printed_command(text));
        let _running = ServerProcess::start(&mut rebuild, &log, |_| Some(()));
        poll_until("the votes of the second builder", || {
            let (report, verdict) = (fs::read_to_string(&log).unwrap(), self.verify(tag, votes).json());
            let is_counted = |platform: &Value| {
                describe_cell(&verdict, platform["platform"].as_str().unwrap(), SECOND_BUILDER) == "counted"
            };
            let has_voted = verdict["platforms"].as_array().unwrap().iter().all(is_counted);
            // The report of a round begins with the name of the image.
            let has_ended = report.lines().any(|line| line.ends_with(REPOSITORY) && !line.contains(' '));
            assert!(has_voted || !has_ended, "{report}\n{verdict:#}");
            has_voted
        });
    }

    /// Runs the printed command of the second builder without `--every`. Asserts its success, and returns its report.
    pub(crate) fn run_one_round_of_second_builder(&self) -> String {
        run_git(&self.home.path().join(SECOND_ACCOUNT).join("app"), &["pull", "--quiet"]);
        let line = replace_printed(self.find_printed_line(" --every "), " --every 10m", "");
        ProgramOutput::from_command(&mut self.as_second_builder(self.to_command(&line))).exits(0).stdout
    }

    /// Checks that the first vote releases nothing, and lets the second builder vote while the release job waits.
    pub(crate) fn cast_second_vote(&self, run: &WorkflowRun, version: &str, votes: VotesIn) {
        run.wait_for_jobs("image-");
        let candidate = format!("git-{}", self.git(&["rev-parse", &format!("v{version}")]));
        poll_until("the candidate", || self.list_tags().contains(&candidate));
        assert_eq!(self.verify(&candidate, votes).exits(1).json()["verdict"], "short");
        assert!(!self.list_tags().contains(&version.to_owned()));
        self.run_second_builder(&candidate, votes);
    }

    /// The tags and digests that the forge lists for the image.
    pub(crate) fn list_tags(&self) -> Vec<String> {
        let mut tags = Vec::new();
        for page in 1.. {
            let path = format!("packages/{ORGANISATION}?type=container&page={page}");
            let listed = self.gitea.call("GET", &path, &Value::Null);
            let listed = listed.as_array().unwrap();
            if listed.is_empty() {
                break;
            }
            tags.extend(listed.iter().map(|package| package["version"].as_str().unwrap().to_owned()));
        }
        tags
    }

    /// Pulls a release for this machine, and returns a file of its last layer.
    pub(crate) fn read_released_file(&self, skopeo: &Path, tag: &str, file: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let mut copy = clean_command(skopeo);
        copy.args(["copy", "--insecure-policy", "--src-tls-verify=false", "--src-no-creds"]);
        run_successfully(
            copy.arg(format!("docker://{}", self.image(tag))).arg(format!("dir:{}", folder.path().display())),
        );
        let manifest: Value =
            serde_json::from_slice(&fs::read(folder.path().join("manifest.json")).unwrap()).unwrap();
        let digest = manifest["layers"].as_array().unwrap().last().unwrap()["digest"].as_str().unwrap();
        let layer = folder.path().join(digest.trim_start_matches("sha256:"));
        String::from_utf8(run_successfully(clean_command("tar").arg("-xOf").arg(layer).arg(file))).unwrap()
    }
}
