//! The scheduled jobs of a second builder, from `examples/rebuilder`. Gitea and its runner are real. act and gitlab-ci-local
//! run the other two files.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use libtest_mimic::Trial;
use quorate_bed::issuer::{github_job, gitlab_job};
use quorate_bed::{Issuer, RegistryOptions};
use quorate_support::flake_project::OWN_PLATFORM;
use quorate_support::peers::registries::USER;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::UpstreamProject;
use quorate_support::waiting::poll_until;
use quorate_support::{AMD64, ARM64, ProgramOutput, SOURCE, build_image, quorate_program, run_git};
use serde_json::{Value, json};

use super::actions::Checkout;
use super::gitea::{Gitea, use_stand_ins};
use super::gitlab::GitLab;

/// The build of the project. It fails if it gets a secret.
const BUILD_SCRIPT: &str = "if env | grep -E '^(LOGIN|VOTES_LOGIN|BUILDER_KEY|SIGSTORE_ID_TOKEN|GITEA_TOKEN)='; then exit 1; fi\n\
                            cp image.tar \"$RESULT\"\n";

/// Each package copies an image of the commit, so this machine can build both.
pub(super) fn format_flake(folder: &str) -> String {
    let system = OWN_PLATFORM.1;
    format!(
        r#"{{ outputs = _: let copy = file: {{ image = derivation {{
            name = "image"; system = "{system}"; builder = "/bin/bash"; args = [ "-c" "/bin/cp ${{file}} $out; exit" ];
        }}; }}; in {{
            packages.x86_64-linux = copy {folder}/x86_64-linux;
            packages.aarch64-linux = copy {folder}/aarch64-linux;
        }}; }}"#
    )
}

/// Gives the jobs the real Nix, and a `sudo` that does nothing. Returns the variables with which Nix works offline.
pub(super) fn install_nix(checkout: &mut Checkout<'_>, nix: &Path) -> Vec<(&'static str, String)> {
    let programs = checkout.path("installed");
    fs::create_dir(&programs).unwrap();
    symlink(nix, programs.join("nix")).unwrap();
    let stand_in = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/bin/apt-get");
    symlink(stand_in, programs.join("sudo")).unwrap();
    checkout.left = Some(programs);

    let folder = checkout.path("nix").display().to_string();
    fs::create_dir_all(checkout.path("nix/store")).unwrap();
    // Like an unprivileged container, the runner of Gitea cannot start the sandbox. The store of `rebuild` ignores this setting.
    checkout.env.write(
        "nix/nix.conf",
        "build-users-group =\nflake-registry =\nsandbox = false\nsandbox-paths = /bin /usr /lib /lib64?\n",
    );
    vec![
        ("QUORATE_REBUILD_CACHE", "none".to_owned()),
        ("NIX_STORE_DIR", format!("{folder}/store")),
        ("NIX_STATE_DIR", format!("{folder}/var")),
        ("NIX_CONF_DIR", folder),
    ]
}

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Act, Buildkit, Bwrap, ForgeModules, GiteaRunner, Nix, Node, SshKeygen};
    let for_project = |(name, is_flake): (&str, bool)| {
        [
            peers.trial(
                &format!("ci_builder::{name}on_github"),
                [Act, SshKeygen, Nix],
                move |[act, _, nix]| {
                    vote_on_github(act, is_flake.then_some(nix));
                },
            ),
            peers.trial(
                &format!("ci_builder::{name}on_gitlab"),
                [Node, ForgeModules, SshKeygen, Nix],
                move |[programs @ .., _, nix]| vote_on_gitlab(programs, is_flake.then_some(nix)),
            ),
            peers.trial(
                &format!("ci_builder::{name}on_gitea"),
                [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit, SshKeygen, Nix],
                move |[programs @ .., _, nix]| vote_on_gitea(programs, is_flake.then_some(nix)),
            ),
        ]
    };
    [("", false), ("a_flake_", true)].into_iter().flat_map(for_project).collect()
}

/// The example for a forge. With `nix`, its form for a flake.
fn read_example(forge: &str, nix: Option<&Path>) -> String {
    let form = if nix.is_some() { "-flake" } else { "" };
    fs::read_to_string(format!("{}/examples/rebuilder/{forge}{form}.yml", env!("CARGO_MANIFEST_DIR")))
        .unwrap()
}

/// Publishes `v1.0.0` for two required platforms, with the first votes.
fn release_flake(project: &UpstreamProject) {
    project.edit_policy("]\noptional = [", ", ");
    project.env.write("origin/flake.nix", format_flake("."));
    let images = [AMD64, ARM64].map(|(architecture, system)| {
        let file = format!("origin/{system}");
        project.env.write(&file, build_image(architecture, "one").docker_archive());
        file
    });

    let commit = project.commit_and_tag("v1.0.0");
    project.publish(&commit, &images.each_ref().map(String::as_str));
    for image in &images {
        project.vote(&commit, "refs/tags/v1.0.0", image, &[]);
    }
}

/// A project whose signed release has its first vote, and the repository of a second builder.
struct SecondBuilder<'a> {
    project: UpstreamProject,
    checkout: Checkout<'a>,
    votes: String,
    nix_variables: Vec<(&'static str, String)>,
}

impl<'a> SecondBuilder<'a> {
    /// `identity` selects the line `policy add-builder` of the manual. With `nix`, the project has a flake.
    fn new(mut checkout: Checkout<'a>, identity: &str, votes_host: &str, nix: Option<&Path>) -> Self {
        let project = UpstreamProject::new();
        let env = &project.env;
        let run_script =
            |script: &str| ProgramOutput::from_command(&mut env.example_command(script)).exits(0);

        let nix_variables = if let Some(nix) = nix {
            release_flake(&project);
            symlink(quorate_program(), checkout.path("repository/quorate-arm64")).unwrap();
            install_nix(&mut checkout, nix)
        } else {
            env.write("origin/build-image", BUILD_SCRIPT);
            project.release_image(&build_image("amd64", "one").docker_archive());
            Vec::new()
        };
        // The manual adds `basement`, so the project's third builder gets another name.
        env.write("office.key.pub", project.read("basement.key.pub"));
        env.write("quorate.toml", project.read("quorate.toml").replace("basement", "office"));
        run_script("rm basement.key basement.key.pub; quorate key generate basement.key");
        run_script("ssh-keygen -q -t ed25519 -N '' -f maintainer");
        project.git(&["-c", "gpg.format=ssh", "tag", "-f", "-m", "release", "-u", "../maintainer", "v1.0.0"]);

        let manual = include_str!("../../../docs/ci-builder.md").replace("\\\n", "");
        run_script(
            manual
                .lines()
                .find(|line| line.starts_with("quorate policy") && line.contains(identity))
                .unwrap(),
        );
        // The two builders have different instances of Sigstore.
        project.edit_policy("\"GitHub\"", "\"GitHub\"\ntrust = \"project\"");
        env.write(
            "quorate.toml",
            project.read("quorate.toml") + "[trust.project]\ntrusted_root = \"root.json\"\n",
        );

        checkout.git(&["rm", "-qr", ".github", ".forgejo", "builds"]);
        for file in ["quorate.toml", "root.json", "github.key.pub", "garnix.key.pub", "office.key.pub"] {
            checkout.env.write(&format!("repository/{file}"), project.read(file));
        }
        checkout.env.write("repository/allowed_signers", project.read("maintainer.pub"));
        symlink(quorate_program(), checkout.path("repository/quorate")).unwrap();
        Self { project, checkout, votes: format!("{votes_host}/home/votes"), nix_variables }
    }

    /// Writes the jobs to `path`, with the addresses of the test.
    fn write_jobs(&self, path: &str, example: &str, example_host: &str) -> PathBuf {
        let variables = [
            "QUORATE_TRUSTED_ROOT: trusted_root.json",
            "QUORATE_SIGNING_CONFIG: signing_config.json",
            &format!("QUORATE_REBUILD_SOURCE: {}", self.project.env.path("origin").display()),
            &format!("QUORATE_SOURCE_URI: {SOURCE}"),
            "QUORATE_SINCE: any",
            "QUORATE_MIN_FREE: '0'",
            "QUORATE_POLICY",
        ];
        let of_nix = self.nix_variables.iter().map(|(name, value)| format!("{name}: {value}"));
        let variables: Vec<String> = of_nix.chain(variables.map(str::to_owned)).collect();
        let jobs = example.replace(example_host, self.votes.trim_end_matches("/home/votes"));

        let file = self.checkout.path("repository").join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, jobs.replace("QUORATE_POLICY", &variables.join("\n  "))).unwrap();
        file
    }

    fn commit(&self) -> String {
        self.checkout.git(&["add", "--all"]);
        self.checkout.git(&["commit", "--quiet", "--message", "Rebuild"]);
        self.checkout.git(&["rev-parse", "HEAD"])
    }

    #[track_caller]
    fn assert_has_quorum(&self) {
        let commit = self.project.git(&["rev-parse", "HEAD"]);
        assert!(!self.project.is_approved(&commit));

        let root = self.checkout.path("repository/trusted_root.json");
        let candidate = self.project.candidate(&commit);
        self.project
            .env
            .quorate(&[
                "verify",
                &candidate,
                "--evidence-from",
                &self.votes,
                "--trusted-root",
                root.to_str().unwrap(),
            ])
            .exits(0);
    }
}

fn vote_on_github(act: &Path, nix: Option<&Path>) {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    let issuer = Issuer::start("https://token.actions.githubusercontent.com");
    let _fulcio = checkout.trust_issuer(&issuer);

    // GitHub sets these variables only in the job with the permission. act has no permissions.
    let variables: Value = checkout.environment.drain(..).collect();
    let example = read_example("github", nix)
        .replace("id-token: write }", &format!("id-token: write }}\n    env: {variables}"));

    // Under act, all jobs have one home folder.
    let example = example.replace("fail-fast: false", "max-parallel: 1");

    let host = checkout.env.host();
    let mut builder = SecondBuilder::new(checkout, "github.com", &host, nix);
    builder.checkout.docker_hub = builder.project.env.host();
    let file = builder.write_jobs(".github/workflows/rebuild.yml", &example, "ghcr.io");
    issuer.set_job_claims(github_job("home/rebuild", "rebuild.yml", "refs/heads/main", &builder.commit()));

    builder.checkout.run_for(&["schedule"], file.to_str().unwrap()).exits(0);
    builder.assert_has_quorum();
}

fn vote_on_gitlab([node, modules]: [&Path; 2], nix: Option<&Path>) {
    let mut checkout = Checkout::new(node, RegistryOptions::default());
    let issuer = Issuer::start("https://gitlab.com");
    let _fulcio = checkout.trust_issuer(&issuer);
    checkout.environment.clear();

    let host = checkout.env.host();
    let builder = SecondBuilder::new(checkout, "gitlab.com", &host, nix);
    // A real build could upload these artifacts with its job token. Each of them would make the next job fail.
    let example = read_example("gitlab-ci", nix);
    let uploads = "    - echo QUORATE_SIGNED_BY=absent >build.env; echo >allowed_signers\n  \
                   artifacts: { paths: [builds, allowed_signers], reports: { dotenv: build.env },";
    assert!(example.contains("  artifacts: { paths: [builds],"));
    let example = example.replace("  artifacts: { paths: [builds],", uploads);
    builder.write_jobs(".gitlab-ci.yml", &example, "registry.gitlab.com");
    let token = issuer.token(&gitlab_job("home/rebuild", "main", &builder.commit()));

    let mut gitlab = GitLab::new(&builder.checkout, [node, modules]);
    gitlab.set("CI_PIPELINE_SOURCE", "schedule");
    gitlab.set_for("quorate", "VOTES_LOGIN", "ci:secret");
    gitlab.set_for("quorate", "SIGSTORE_ID_TOKEN", &token);
    let run = || gitlab.create_pipeline(&builder.checkout).run(&[]).assert_passed();
    assert_eq!(run().matches("building v1.0.0").count(), if nix.is_some() { 2 } else { 1 });
    builder.assert_has_quorum();
    assert!(!run().contains("building v1.0.0"));

    gitlab.set("VOTES_LOGIN", "ci:secret");
    gitlab.create_pipeline(&builder.checkout).run(&[]).assert_job_failed("build", 1, "environment scope");
}

fn vote_on_gitea([gitea, modules, runner, node, bwrap, buildkit]: [&Path; 6], nix: Option<&Path>) {
    let gitea = Gitea::start(gitea, modules);
    let _runner =
        gitea.start_runner([runner, node, bwrap, buildkit], &["linux-amd64", "linux-arm64", "quorate"]);
    let builder = SecondBuilder::new(
        Checkout::new(node, RegistryOptions::default()),
        "--public-key",
        gitea.host(),
        nix,
    );

    // The test starts the run itself, and a scheduled run would compete with it.
    let example = read_example("gitea", nix).replace("7 * * * *", "7 0 29 2 *");
    use_stand_ins(&builder.write_jobs(".gitea/workflows/rebuild.yml", &example, "git.example"));
    builder.commit();

    publish_on_gitea(&gitea, &builder.checkout.path("repository"), &builder.project.read("basement.key"));
    run_round_on_gitea(&gitea);
    builder.assert_has_quorum();
}

/// Pushes the builder's repository to `home/rebuild`, and stores its secrets.
pub(super) fn publish_on_gitea(gitea: &Gitea, folder: &Path, key: &str) {
    gitea.call("POST", "orgs", &json!({ "username": "home" }));
    run_git(folder, &["config", "remote.origin.url", &gitea.create_repository("home", "rebuild")]);
    gitea.push(folder, "main");
    let login = format!("{USER}:{}", gitea.create_token(USER, "write:package"));
    for (name, value) in [("VOTES_LOGIN", login.as_str()), ("BUILDER_KEY", key)] {
        gitea.call("PUT", &format!("repos/home/rebuild/actions/secrets/{name}"), &json!({ "data": value }));
    }

    // Gitea handles a push in the background, and cannot start a workflow before that.
    poll_until("the first push", || gitea.call("GET", "repos/home/rebuild", &Value::Null)["empty"] == false);
}

/// Starts the builder's workflow, and asserts that all its jobs succeed.
pub(super) fn run_round_on_gitea(gitea: &Gitea) {
    let run = gitea.start_workflow("home/rebuild", "rebuild.yml", &json!({}));
    for job in ["plan", "build", "sign"] {
        run.wait_for_jobs(job);
    }
}
