//! The life of a project on a real Gitea with its real runner, from `quorate init` to a withdrawal.
//!
//! The test does what the printed steps of `init` name. In addition, it provides the build script, the options for its own
//! Sigstore, and stand-ins for the third-party actions.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Log, Tsa, image, trusted_root};
use quorate_support::peers::project::succeed;
use quorate_support::peers::registries::{PASSWORD, USER};
use quorate_support::peers::services::cosign_in;
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::{Run, cell, git};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::actions::files;
use crate::gitea::{Gitea, WorkflowRun, use_stand_ins};

const ORGANISATION: &str = "shop";
/// The git repository, and the repository of the image.
const REPOSITORY: &str = "shop/app";
const WORKFLOW: &str = ".gitea/workflows/release-images.yml";
const BUILD: &str = "sh ./build";
const RUNNER_LABELS: [&str; 3] = ["linux-amd64", "linux-arm64", "quorate"];
/// The name of the second builder, of its account and of its home folder.
const SECOND_BUILDER: &str = "friend";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Bwrap, Cosign, ForgeModules, GiteaRunner, Node, Skopeo};
    let needs = [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Cosign, Skopeo];
    vec![peers.trial("forge::each_release_of_a_project_stays_pullable", needs, release_on_gitea)]
}

fn release_on_gitea([gitea, modules, runner, node, bwrap, cosign, skopeo]: [&Path; 7]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea);
    project.follow_steps_of_init();

    // The first build is not reproducible. When its jobs run again, the candidate tags move to other images.
    project.write("unreproducible", "");
    let first = project.push_version("0.9.0");
    project.finish_release(&first, "0.9.0");
    first.rerun_all_jobs();
    assert_contains(&first.wait_for_job("release", "failure"), "tag-immutable");
    project.pull_releases(skopeo);

    fs::remove_file(project.checkout().join("unreproducible")).unwrap();
    let reproducible = project.push_version("1.0.0");
    project.finish_release(&reproducible, "1.0.0");
    project.add_second_builder();
    project.rebuild("1.0.0");

    project.require_two_votes_and_a_record();
    let agreed = project.push_version("1.1.0");
    project.cast_second_vote(&agreed, "1.1.0");
    project.finish_release(&agreed, "1.1.0");
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.0", "1.0.0")]);
    project.verify_record(cosign);

    project.git(&["checkout", "--quiet", "-b", "hotfix", "v1.0.0"]);
    let hotfix = project.push_version("1.0.1");
    project.git(&["checkout", "--quiet", "main"]);
    project.cast_second_vote(&hotfix, "1.0.1");
    project.finish_release(&hotfix, "1.0.1");
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.0", "1.0.1")]);

    project.withdraw("1.1.0");
    gitea
        .start_workflow(REPOSITORY, "release-images.yml", &json!({ "release": "1.0.1" }))
        .wait_for_job("release", "success");
    project.assert_tags([("latest", "1.0.1"), ("1", "1.0.1"), ("1.0", "1.0.1")]);
    assert_contains(&project.verify("1.1.0").exits(1).stdout, "withdrawn");

    project.protect_release_of_older_program("1.0.1");
    project.remove_candidates();
    project.pull_releases(skopeo);
    let verdict = project.verify("latest").exits(0).json();
    for platform in ["linux/amd64", "linux/arm64"] {
        assert_eq!(
            ["gitea", SECOND_BUILDER].map(|builder| cell(&verdict, platform, builder)),
            ["counted"; 2]
        );
    }
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

/// A project on the forge, and the checkout of its maintainer.
struct ForgeProject<'a> {
    gitea: &'a Gitea,
    /// The home folder of the maintainer.
    home: TempDir,
    log: Log,
    tsa: Tsa,
    /// The digest of each version, right after its release.
    releases: BTreeMap<&'static str, String>,
}

impl<'a> ForgeProject<'a> {
    /// Creates a project that has a build script, and does not use `quorate` yet.
    fn create(gitea: &'a Gitea) -> Self {
        let (home, log, tsa) = (tempfile::tempdir().unwrap(), Log::start(), Tsa::start());
        fs::write(home.path().join("root.json"), trusted_root(&[&log], &[&tsa]).to_string()).unwrap();
        gitea.call("POST", "orgs", &json!({ "username": ORGANISATION }));
        let origin = gitea.create_repository(ORGANISATION, "app");
        git(home.path(), &["init", "--quiet", "--initial-branch=main", "app"]);
        let project = Self { gitea, home, log, tsa, releases: BTreeMap::new() };
        project.git(&["remote", "add", "origin", &origin]);
        project.write("build", include_str!("forge/build"));
        project
    }

    fn checkout(&self) -> PathBuf {
        self.home.path().join("app")
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.checkout().join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.checkout().join(file), text).unwrap();
    }

    #[track_caller]
    fn edit(&self, file: &str, old: &str, new: &str) {
        assert_contains(&self.read(file), old);
        self.write(file, &self.read(file).replacen(old, new, 1));
    }

    fn git(&self, arguments: &[&str]) -> String {
        git(&self.checkout(), arguments)
    }

    /// Commits all changes at the current time, and pushes the branch.
    fn push_changes(&self, message: &str) {
        self.git(&["add", "--all"]);
        let identity = ["-c", "user.name=a", "-c", "user.email=a@r.example"];
        succeed(self.command("git").args(identity).args(["commit", "--quiet", "--message", message]));
        self.gitea.push(&self.checkout(), "HEAD");
    }

    fn add_secret(&self, name: &str, value: &str) {
        let path = format!("repos/{REPOSITORY}/actions/secrets/{name}");
        self.gitea.call("PUT", &path, &json!({ "data": value }));
    }

    fn image(&self, tag: &str) -> String {
        format!("{}/{REPOSITORY}:{tag}", self.gitea.host())
    }

    /// A program in the checkout, without the variables of the test.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.checkout()).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", self.home.path());
        command
    }

    fn quorate(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(env!("CARGO_BIN_EXE_quorate"));
        command.args(arguments);
        command
    }

    fn run(&self, arguments: &[&str]) -> Run {
        Run::of(&mut self.quorate(arguments))
    }

    fn verify(&self, tag: &str) -> Run {
        let options = ["--policy=quorate.toml", "--trusted-root=trusted_root.json", "--output=json"];
        Run::of(self.quorate(&["verify", &self.image(tag)]).args(options))
    }

    fn resolve(&self, tag: &str) -> String {
        self.run(&["resolve", &self.image(tag)]).exits(0).stdout.trim().to_owned()
    }

    /// Runs `init` with this login of the forge.
    fn run_init(&self, login: &str) -> Run {
        let mut init = self.quorate(&["init", "--forge=gitea", "--forge-login-env=LOGIN", "--build", BUILD]);
        init.env("LOGIN", login).env("QUORATE_TRUSTED_ROOT", "../root.json");
        Run::of(init.env("QUORATE_REKOR_URL", self.log.url()).env("QUORATE_TSA_URL", self.tsa.url()))
    }

    /// `init` creates the key and the token, stores both, and protects the git tags. Three steps are left.
    fn follow_steps_of_init(&self) {
        self.run_init(&format!("{USER}:wrong")).exits(2).says("refused the login");
        assert!(!self.checkout().join("quorate.toml").exists());
        let advice = self.run_init(&format!("{USER}:{PASSWORD}")).exits(0).stderr;
        let steps = ["  1. provide a runner", "  2. commit the files", "  3. release:"];
        for text in steps
            .into_iter()
            .chain(RUNNER_LABELS)
            .chain(["--trusted-root trusted_root.json --signing-config"])
        {
            assert_contains(&advice, text);
        }
        let rules = self.gitea.call("GET", &format!("repos/{REPOSITORY}/tag_protections"), &Value::Null);
        assert_eq!(
            (&rules[0]["name_pattern"], &rules[0]["whitelist_usernames"]),
            (&json!("v*"), &json!([USER]))
        );

        // A second run changes no secret.
        for file in ["quorate.toml", WORKFLOW] {
            fs::remove_file(self.checkout().join(file)).unwrap();
        }
        self.run_init(&format!("{USER}:{PASSWORD}"))
            .exits(0)
            .notes("BUILDER_KEY was not stored: the secret exists already");

        let generated = files(&self.checkout());
        for file in generated.iter().filter(|file| file.extension().is_some_and(|end| end == "yml")) {
            use_stand_ins(file);
        }
        self.push_changes("Release with quorate");
    }

    /// Commits a change, pushes its git tag, and returns the run that it starts.
    fn push_version(&self, version: &str) -> WorkflowRun<'a> {
        let git_tag = format!("v{version}");
        self.write("message", version);
        self.push_changes(version);
        self.git(&["tag", &git_tag]);
        self.gitea.push(&self.checkout(), &git_tag);
        self.gitea.find_run(REPOSITORY, &git_tag)
    }

    fn finish_release(&mut self, run: &WorkflowRun, version: &'static str) {
        run.wait_for_job("release", "success");
        self.verify(version).exits(0);
        self.releases.insert(version, self.resolve(version));
    }

    /// Gives the second builder an account that can push votes, and adds its key to the policy.
    fn add_second_builder(&self) {
        let account = json!({
            "username": SECOND_BUILDER, "password": PASSWORD, "email": "friend@r.example", "must_change_password": false,
        });
        self.gitea.call("POST", "admin/users", &account);
        let team = json!({ "name": "builders", "units_map": { "repo.packages": "write" } });
        let team = self.gitea.call("POST", &format!("orgs/{ORGANISATION}/teams"), &team);
        self.gitea.call("PUT", &format!("teams/{}/members/{SECOND_BUILDER}", team["id"]), &Value::Null);
        let login = format!("{SECOND_BUILDER}:{}", self.gitea.create_token(SECOND_BUILDER, "write:package"));
        let logins = json!({ "auths": { self.gitea.host(): { "auth": STANDARD.encode(login) } } });
        let docker = self.home.path().join(SECOND_BUILDER).join(".docker");
        fs::create_dir_all(&docker).unwrap();
        fs::write(docker.join("config.json"), logins.to_string()).unwrap();

        self.run(&["key", "generate", "../friend.key"]).exits(0);
        let options = ["--operator=Friend", "--public-key=../friend.key.pub"];
        let builder = Run::of(self.quorate(&["policy", "add-builder", SECOND_BUILDER]).args(options));
        self.write("quorate.toml", &(self.read("quorate.toml") + &builder.exits(0).stdout));
        self.push_changes("Add a second builder");
    }

    /// Runs one round of the second builder, for one version.
    fn rebuild(&self, version: &str) {
        let mut rebuild = self.quorate(&["rebuild", "--policy=quorate.toml", "--key=../friend.key"]);
        rebuild.args(["--system=x86_64-linux,aarch64-linux", "--build", BUILD]);
        rebuild.args(["--trusted-root=trusted_root.json", "--signing-config=signing_config.json"]);
        rebuild.arg(format!("--ref=refs/tags/v{version}"));
        Run::of(rebuild.env("HOME", self.home.path().join(SECOND_BUILDER))).exits(0);
    }

    fn require_two_votes_and_a_record(&self) {
        self.edit("quorate.toml", "quorum = 1", "quorum = 2");
        self.run(&["key", "generate", "../record.key"]).exits(0);
        self.write("record.key.pub", &self.read("../record.key.pub"));
        self.add_secret("RECORD_KEY", &self.read("../record.key"));
        self.edit(WORKFLOW, "--wait 2h", "--wait 2h --record --key env:RECORD_KEY");
        self.edit(WORKFLOW, "      LOGIN:", "      RECORD_KEY: ${{ secrets.RECORD_KEY }}\n      LOGIN:");
        self.push_changes("Require two builders");
    }

    /// Checks that the first vote releases nothing, and lets the second builder vote while the release job waits.
    fn cast_second_vote(&self, run: &WorkflowRun, version: &str) {
        run.wait_for_job("image-amd64", "success");
        run.wait_for_job("image-arm64", "success");
        let commit = self.git(&["rev-parse", &format!("v{version}")]);
        let candidate = format!("git-{commit}");
        poll_until("the candidate", || self.list_tags().contains(&candidate));
        assert_eq!(self.verify(&candidate).exits(1).json()["verdict"], "short");
        assert!(!self.list_tags().contains(&version.to_owned()));
        self.rebuild(version);
    }

    fn verify_record(&self, cosign: &Path) {
        let mut command = cosign_in(cosign, self.home.path());
        command.args(["verify-attestation", "--type=https://slsa.dev/verification_summary/v1"]);
        command.args(["--key=record.key.pub", "--trusted-root=trusted_root.json", &self.image("latest")]);
        succeed(command.current_dir(self.checkout()));
    }

    fn withdraw(&self, version: &str) {
        let lines =
            self.run(&["policy", "withdraw", &self.image(version), "--reason=a fault"]).exits(0).stdout;
        self.write("quorate.toml", &(self.read("quorate.toml") + &lines));
        self.push_changes("Withdraw a release");
    }

    /// The tags and digests that the forge lists for the image.
    fn list_tags(&self) -> Vec<String> {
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

    /// Older versions of `quorate` stored no image by its digest. One more promotion does that, although no tag moves.
    fn protect_release_of_older_program(&self, version: &str) {
        for platform in self.verify(version).exits(0).json()["platforms"].as_array().unwrap() {
            let copy =
                format!("packages/{ORGANISATION}/container/app/{}", platform["digest"].as_str().unwrap());
            self.gitea.call("DELETE", &copy, &Value::Null);
        }
        let mut promote = self.quorate(&["promote", &self.image(version), "--output=json"]);
        promote.args(["--policy=quorate.toml", "--trusted-root=trusted_root.json"]);
        let report = Run::of(promote.env("HOME", self.home.path().join(SECOND_BUILDER))).exits(0).json();
        assert_eq!(report["outcome"], "unchanged");
    }

    /// Adds a clean-up rule for the tags `git-*`, and has Gitea apply it.
    fn remove_candidates(&self) {
        let has_candidates = || self.list_tags().iter().any(|tag| tag.starts_with("git-"));
        assert!(has_candidates());
        let rule = "enabled=on&type=container&keep_count=0&remove_days=0&remove_pattern=git-.*&action=save";
        self.gitea.submit_form(&format!("org/{ORGANISATION}/settings/packages/rules/add"), rule);
        self.gitea.call("POST", "admin/cron/cleanup_packages", &Value::Null);
        assert!(!has_candidates(), "{:?}", self.list_tags());
    }

    /// Asserts that each tag names the release of a version.
    #[track_caller]
    fn assert_tags(&self, expected: [(&str, &str); 3]) {
        for (tag, version) in expected {
            assert_eq!(self.resolve(tag), self.releases[version], "{tag} must name {version}");
        }
    }

    /// Pulls all platforms of each release, and compares the index with the released one.
    fn pull_releases(&self, skopeo: &Path) {
        for (version, digest) in &self.releases {
            let folder = tempfile::tempdir().unwrap();
            let mut copy = Command::new(skopeo);
            copy.args(["copy", "--all", "--insecure-policy", "--src-tls-verify=false", "--src-no-creds"]);
            copy.arg(format!("docker://{}", self.image(version)));
            succeed(copy.arg(format!("dir:{}", folder.path().display())));
            let index = fs::read(folder.path().join("manifest.json")).unwrap();
            assert_eq!(&image::digest(&index), digest);
            assert_contains(&String::from_utf8(index).unwrap(), "org.opencontainers.image.created");
        }
    }
}
