//! The scheduled jobs of a second builder, from `examples/rebuilder`. Gitea and its runner are real. act and gitlab-ci-local
//! run the other two files.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use libtest_mimic::Trial;
use quorate_bed::issuer::{github_job, gitlab_job};
use quorate_bed::{Issuer, RegistryOptions};
use quorate_support::peers::registries::USER;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::UpstreamProject;
use quorate_support::waiting::poll_until;
use quorate_support::{ProgramOutput, SOURCE, build_image, quorate_program, run_git};
use serde_json::{Value, json};

use super::actions::Checkout;
use super::gitea::{Gitea, use_stand_ins};
use super::gitlab::GitLab;

/// The build of the project. It fails if it gets a secret.
const BUILD_SCRIPT: &str = "if env | grep -E '^(LOGIN|VOTES_LOGIN|BUILDER_KEY|SIGSTORE_ID_TOKEN|GITEA_TOKEN)='; then exit 1; fi\n\
                            cp image.tar \"$RESULT\"\n";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Act, Buildkit, Bwrap, ForgeModules, GiteaRunner, Node, SshKeygen};
    vec![
        peers.trial("ci_builder::on_github", [Act, SshKeygen], vote_on_github),
        peers.trial("ci_builder::on_gitlab", [Node, ForgeModules, SshKeygen], vote_on_gitlab),
        peers.trial(
            "ci_builder::on_gitea",
            [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit, SshKeygen],
            vote_on_gitea,
        ),
    ]
}

/// A project whose signed release has its first vote, and the repository of a second builder.
struct SecondBuilder<'a> {
    project: UpstreamProject,
    checkout: Checkout<'a>,
    votes: String,
}

impl<'a> SecondBuilder<'a> {
    /// `identity` selects the line `policy add-builder` of the manual.
    fn new(checkout: Checkout<'a>, identity: &str, votes_host: &str) -> Self {
        let project = UpstreamProject::new();
        let env = &project.env;
        let run_script =
            |script: &str| ProgramOutput::from_command(&mut env.example_command(script)).exits(0);

        env.write("origin/build-image", BUILD_SCRIPT);
        project.release_image(&build_image("amd64", "one").docker_archive());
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
        Self { project, checkout, votes: format!("{votes_host}/home/votes") }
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

fn vote_on_github([act, _]: [&Path; 2]) {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    let issuer = Issuer::start("https://token.actions.githubusercontent.com");
    let _fulcio = checkout.trust_issuer(&issuer);

    // GitHub sets these variables only in the job with the permission. act has no permissions.
    let variables: Value = checkout.environment.drain(..).collect();
    let example = include_str!("../../../examples/rebuilder/github.yml")
        .replace("id-token: write }", &format!("id-token: write }}\n    env: {variables}"));

    let host = checkout.env.host();
    let mut builder = SecondBuilder::new(checkout, "github.com", &host);
    builder.checkout.docker_hub = builder.project.env.host();
    let file = builder.write_jobs(".github/workflows/rebuild.yml", &example, "ghcr.io");
    issuer.set_job_claims(github_job("home/rebuild", "rebuild.yml", "refs/heads/main", &builder.commit()));

    builder.checkout.run_for(&["schedule"], file.to_str().unwrap()).exits(0);
    builder.assert_has_quorum();
}

fn vote_on_gitlab([node, modules, _]: [&Path; 3]) {
    let mut checkout = Checkout::new(node, RegistryOptions::default());
    let issuer = Issuer::start("https://gitlab.com");
    let _fulcio = checkout.trust_issuer(&issuer);
    checkout.environment.clear();

    let host = checkout.env.host();
    let builder = SecondBuilder::new(checkout, "gitlab.com", &host);
    // A real build could upload these artifacts with its job token. Each of them would make the next job fail.
    let example = include_str!("../../../examples/rebuilder/gitlab-ci.yml");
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
    assert!(run().contains("building v1.0.0"));
    builder.assert_has_quorum();
    assert!(!run().contains("building v1.0.0"));
}

fn vote_on_gitea([gitea, modules, runner, node, bwrap, buildkit, _]: [&Path; 7]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &["linux-amd64", "quorate"]);
    let builder =
        SecondBuilder::new(Checkout::new(node, RegistryOptions::default()), "--public-key", gitea.host());

    // The test starts the run itself, and a scheduled run would compete with it.
    let example = include_str!("../../../examples/rebuilder/gitea.yml").replace("7 * * * *", "7 0 29 2 *");
    use_stand_ins(&builder.write_jobs(".gitea/workflows/rebuild.yml", &example, "git.example"));
    builder.commit();

    let folder = builder.checkout.path("repository");
    gitea.call("POST", "orgs", &json!({ "username": "home" }));
    run_git(&folder, &["remote", "set-url", "origin", &gitea.create_repository("home", "rebuild")]);
    gitea.push(&folder, "main");
    let login = format!("{USER}:{}", gitea.create_token(USER, "write:package"));
    for (name, value) in [("VOTES_LOGIN", login), ("BUILDER_KEY", builder.project.read("basement.key"))] {
        gitea.call("PUT", &format!("repos/home/rebuild/actions/secrets/{name}"), &json!({ "data": value }));
    }

    // Gitea handles a push in the background, and cannot start a workflow before that.
    poll_until("the first push", || gitea.call("GET", "repos/home/rebuild", &Value::Null)["empty"] == false);
    let run = gitea.start_workflow("home/rebuild", "rebuild.yml", &json!({}));
    for job in ["plan", "build", "sign"] {
        run.wait_for_job(job, "success");
    }
    builder.assert_has_quorum();
}
