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
use super::manual::{OTHER_BUILDERS_PAGE, read_printed_block, replace_printed};

/// The build of the project. It fails if it gets a secret.
const BUILD_SCRIPT: &str = "if env | grep -E '^(LOGIN|VOTES_LOGIN|BUILDER_KEY|SIGSTORE_ID_TOKEN|GITEA_TOKEN)='; then exit 1; fi\n\
                            cp image.tar \"$RESULT\"\n";

/// The conclusions of the jobs `plan`, `build` and `sign`.
type Conclusions = [&'static str; 3];
const IDLE: Conclusions = ["success", "skipped", "skipped"];
const VOTED: Conclusions = ["success", "success", "success"];
const REFUSED: Conclusions = ["success", "success", "failure"];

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
    let mut trials: Vec<Trial> =
        [("", false), ("a_flake_", true)].into_iter().flat_map(for_project).collect();
    trials.push(peers.trial(
        "ci_builder::a_cross_flake_with_two_images",
        [Act, SshKeygen, Nix],
        |[act, _, nix]| {
            vote_for_cross_flake(act, nix);
        },
    ));
    trials.push(peers.trial(
        "ci_builder::an_older_project_with_a_private_base_image",
        [Act, SshKeygen],
        |[act, _]| {
            vote_for_older_project(act);
        },
    ));
    trials
}

/// The example for a forge. With `nix`, its form for a flake.
fn read_example(forge: &str, nix: Option<&Path>) -> String {
    let form = if nix.is_some() { "-flake" } else { "" };
    fs::read_to_string(format!("{}/examples/rebuilder/{forge}{form}.yml", env!("CARGO_MANIFEST_DIR")))
        .unwrap()
}

/// One run of the builder's workflow on GitHub or Gitea.
struct Round {
    /// The name and conclusion of each job. act does not list the jobs that it skips.
    jobs: Vec<[String; 2]>,
    log: String,
}

impl Round {
    fn run_with_act(checkout: &Checkout<'_>, workflow: &Path) -> Self {
        let log = checkout.run_for(&["schedule"], workflow.to_str().unwrap()).log;
        // Each run has its own artifacts.
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();

        let read_job = |line: &str| {
            let (name, text) = line.strip_prefix("[second builder/")?.split_once(']')?;
            let ends = [("Job succeeded", "success"), ("Job failed", "failure")];
            let (_, conclusion) = ends.into_iter().find(|(end, _)| text.ends_with(end))?;
            Some([name.to_owned(), conclusion.to_owned()])
        };
        Self { jobs: log.lines().filter_map(read_job).collect(), log }
    }

    fn run_on_gitea(gitea: &Gitea) -> Self {
        let (jobs, log) = gitea.start_workflow("home/rebuild", "rebuild.yml", &json!({})).wait_for_end();
        Self { jobs, log }
    }

    /// Whether the jobs have these conclusions, in each row of a matrix.
    fn has(&self, conclusions: Conclusions) -> bool {
        ["plan", "build", "sign"].into_iter().zip(conclusions).all(|(job, wanted)| {
            let mut rows = self.jobs.iter().filter(|[name, _]| name.starts_with(job)).peekable();
            (rows.peek().is_some() || wanted == "skipped") && rows.all(|[_, conclusion]| conclusion == wanted)
        })
    }

    #[track_caller]
    fn ends(self, conclusions: Conclusions) -> Self {
        assert!(self.has(conclusions), "{:?} is not {conclusions:?}\n{}", self.jobs, self.log);
        self
    }

    #[track_caller]
    fn logs(self, text: &str) {
        assert!(self.log.contains(text), "{text:?} is not in\n{}", self.log);
    }
}

/// A project with a first builder, and the repository of a second builder.
struct SecondBuilder<'a> {
    project: UpstreamProject,
    checkout: Checkout<'a>,
    votes: String,
    is_flake: bool,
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
            project.env.edit_policy("]\noptional = [", ", ");
            env.write("origin/flake.nix", format_flake("."));
            symlink(quorate_program(), checkout.path("repository/quorate-arm64")).unwrap();
            install_nix(&mut checkout, nix)
        } else {
            env.write("origin/build-image", BUILD_SCRIPT);
            Vec::new()
        };
        // The manual adds `basement`, so the project's third builder gets another name.
        env.write("office.key.pub", project.read("basement.key.pub"));
        env.write("quorate.toml", project.read("quorate.toml").replace("basement", "office"));
        run_script("rm basement.key basement.key.pub; quorate key generate basement.key");
        run_script("ssh-keygen -q -t ed25519 -N '' -f maintainer");

        let manual = [
            include_str!("../../../docs/guides/ci-builder.md"),
            include_str!("../../../examples/rebuilder/README.md"),
        ]
        .concat()
        .replace("\\\n", "");
        run_script(
            manual
                .lines()
                .find(|line| line.starts_with("quorate policy") && line.contains(identity))
                .unwrap(),
        );
        // The two builders have different instances of Sigstore.
        project.env.edit_policy("\"GitHub\"", "\"GitHub\"\ntrust = \"project\"");
        env.write(
            "quorate.toml",
            project.read("quorate.toml") + "[trust.project]\ntrusted_root = \"root.json\"\n",
        );

        checkout.git(&["rm", "-qr", ".github", ".forgejo", "builds"]);
        for file in ["quorate.toml", "root.json", "github.key.pub", "garnix.key.pub", "office.key.pub"] {
            env.write(&format!("origin/{file}"), project.read(file));
        }
        checkout.env.write("repository/allowed_signers", project.read("maintainer.pub"));
        symlink(quorate_program(), checkout.path("repository/quorate")).unwrap();
        Self {
            project,
            checkout,
            votes: format!("{votes_host}/home/votes"),
            is_flake: nix.is_some(),
            nix_variables,
        }
    }

    /// Publishes a version with the first votes and an unsigned git tag. Returns its commit.
    fn release_unsigned(&self, git_tag: &str) -> String {
        let images = if self.is_flake {
            vec![(AMD64.0, "origin/x86_64-linux"), (ARM64.0, "origin/aarch64-linux")]
        } else {
            vec![(AMD64.0, "origin/image.tar")]
        };
        for (architecture, file) in &images {
            self.project.env.write(file, build_image(architecture, git_tag).docker_archive());
        }

        let commit = self.project.commit_and_tag(git_tag);
        let files: Vec<&str> = images.into_iter().map(|(_, file)| file).collect();
        self.project.publish(&commit, &files);
        for file in files {
            self.project.vote(&commit, &format!("refs/tags/{git_tag}"), file, &[]);
        }
        commit
    }

    /// Publishes a version with the first votes and a signed git tag. Returns its commit.
    fn release(&self, git_tag: &str) -> String {
        let commit = self.release_unsigned(git_tag);
        self.project.git(&[
            "-c",
            "gpg.format=ssh",
            "tag",
            "-f",
            "-m",
            "release",
            "-u",
            "../maintainer",
            git_tag,
        ]);
        commit
    }

    /// Signs a git tag again, some days after the commits of the test.
    fn sign_git_tag_later(&self, git_tag: &str) {
        let script = format!(
            "cd origin; GIT_COMMITTER_DATE='1764000000 +0000' \
             git -c user.name=a -c user.email=a@r.example -c gpg.format=ssh tag -f -m release -u ../maintainer {git_tag}"
        );
        ProgramOutput::from_command(&mut self.project.env.example_command(&script)).exits(0);
    }

    /// Writes the jobs to `path`, with the addresses of the test.
    fn write_jobs(&self, path: &str, example: &str, example_host: &str) -> PathBuf {
        let variables = [
            "QUORATE_TRUSTED_ROOT: trusted_root.json",
            "QUORATE_SIGNING_CONFIG: signing_config.json",
            &format!("QUORATE_REBUILD_SOURCE: {}", self.project.env.path("origin").display()),
            &format!("IMAGE: {}", self.project.env.repository()),
            &format!("QUORATE_SOURCE_URI: {SOURCE}"),
            "QUORATE_SINCE: any",
            "QUORATE_MIN_FREE: '0'",
        ];
        let target = self.is_flake.then(|| "QUORATE_TARGET: app".to_owned());
        let of_nix = self.nix_variables.iter().map(|(name, value)| format!("{name}: {value}")).chain(target);
        let variables: Vec<String> = of_nix.chain(variables.map(str::to_owned)).collect();
        let jobs = example.replace(example_host, self.votes.trim_end_matches("/home/votes"));

        let of_project = &jobs[jobs.find("IMAGE: ").unwrap()..jobs.find("\n  QUORATE_BUILDER").unwrap()];

        let file = self.checkout.path("repository").join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, replace_printed(&jobs, of_project, &variables.join("\n  "))).unwrap();
        file
    }

    fn commit(&self) -> String {
        self.checkout.git(&["add", "--all"]);
        self.checkout.git(&["commit", "--quiet", "--message", "Rebuild"]);
        self.checkout.git(&["rev-parse", "HEAD"])
    }

    /// Verifies the candidate of a commit, which has no quorum without the votes in the builder's repository.
    #[track_caller]
    fn verify(&self, commit: &str) -> ProgramOutput {
        assert!(!self.project.is_approved(commit));

        let root = self.checkout.path("repository/trusted_root.json");
        self.project.env.quorate(&[
            "verify",
            &self.project.candidate(commit),
            "--votes-from",
            &self.votes,
            "--trusted-root",
            root.to_str().unwrap(),
        ])
    }

    /// Runs the workflow with work, without work, with a refused release, and with both a refused release and work.
    fn play_rounds(&self, run: impl Fn() -> Round) {
        let first = self.release("v1.0.0");
        run().ends(VOTED);
        self.verify(&first).exits(0);

        run().ends(IDLE);

        let unsigned = self.release_unsigned("v1.1.0");
        run().ends(REFUSED).logs("source-unsigned");

        let next = self.release("v1.2.0");
        run().ends(REFUSED).logs("source-unsigned");
        self.verify(&next).exits(0);
        self.verify(&unsigned).exits(1);
    }
}

/// Sets up a builder whose repository has this example for GitHub. `play` also gets the path of the workflow.
fn with_builder_on_github(
    act: &Path,
    nix: Option<&Path>,
    example: &str,
    play: impl FnOnce(&mut SecondBuilder<'_>, &Path),
) {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    let issuer = Issuer::start("https://token.actions.githubusercontent.com");
    let _fulcio = checkout.trust_issuer(&issuer);

    // GitHub sets these variables only in the job with the permission. act has no permissions.
    let variables: Value = checkout.environment.drain(..).collect();
    let example = example.replace("id-token: write }", &format!("id-token: write }}\n    env: {variables}"));

    // Under act, all jobs have one home folder.
    let example = example.replace("fail-fast: false", "fail-fast: false\n      max-parallel: 1");

    let example = if nix.is_some() { pass_sums_in_files(&example) } else { example };

    let host = checkout.env.host();
    let mut builder = SecondBuilder::new(checkout, "github.com", &host, nix);
    builder.checkout.docker_hub = builder.project.env.host();
    let file = builder.write_jobs(".github/workflows/rebuild.yml", &example, "ghcr.io");
    issuer.set_job_claims(github_job("home/rebuild", "rebuild.yml", "refs/heads/main", &builder.commit()));
    play(&mut builder, &file);
}

/// GitHub merges the outputs of all rows of a matrix, and act only keeps those of the first row.
fn pass_sums_in_files(example: &str) -> String {
    let check = "      - run: |\n          if [ \"$(sha256sum";
    let read_sums =
        format!("      - id: sums\n        run: cat \"$SEEN\"/*.sum >>\"$GITHUB_OUTPUT\"\n{check}");
    let changes = [
        ("\"sum=", "\"${{ matrix.arch }}="),
        (".tar)\" >>\"$GITHUB_OUTPUT\"", ".tar)\" >\"$SEEN/${{ matrix.arch }}.sum\""),
        (check, &read_sums),
        ("needs.build.outputs", "steps.sums.outputs"),
    ];
    changes.iter().fold(example.to_owned(), |text, (old, new)| replace_printed(&text, old, new))
}

fn vote_on_github(act: &Path, nix: Option<&Path>) {
    with_builder_on_github(act, nix, &read_example("github", nix), |builder, file| {
        builder.play_rounds(|| Round::run_with_act(&builder.checkout, file));
    });
}

/// CI builds both platforms on amd64. The flake also has a package with the name of the target, which gives another image.
fn vote_for_cross_flake(act: &Path, nix: &Path) {
    let packages = "'amd64=.#packages.x86_64-linux.image,arm64=.#packages.x86_64-linux.image-arm64'";
    let example = read_example("github", Some(nix));
    let example = replace_printed(&example, "PACKAGE: image", &format!("PACKAGE: {packages}"));
    let example = replace_printed(&example, "ubuntu-24.04-arm", "ubuntu-24.04");

    with_builder_on_github(act, Some(nix), &example, |builder, file| {
        let SecondBuilder { project, checkout, .. } = &*builder;
        let cross = "x86_64-linux // (with copy ./aarch64-linux; { image-arm64 = image; app = image; });";
        project.env.write("origin/flake.nix", replace_printed(&format_flake("."), "x86_64-linux;", cross));
        let commit = builder.release("v1.0.0");

        let second_image =
            "[[image]]\nrepository = \"r.example/acme/web\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n";
        project.env.write("origin/quorate.toml", project.read("quorate.toml") + second_image);
        project.git(&["commit", "--quiet", "--all", "--message", "Add an image"]);
        Round::run_with_act(checkout, file).ends(VOTED);
        builder.verify(&commit).exits(0);
    });
}

/// The project has an unsigned release from before its first signed git tag, and its build needs a login.
fn vote_for_older_project(act: &Path) {
    const BUILD_STEP: &str = "      - run: ./quorate rebuild \"$IMAGE\" --build-only";
    const PULL_CONFIG: &str = r#"{"auths":{"base.example":{"auth":"cmVhZGVyOnNlY3JldA=="}}}"#;

    with_builder_on_github(act, None, &read_example("github", None), |builder, file| {
        let edit = |old: &str, new: &str| {
            fs::write(file, replace_printed(&fs::read_to_string(file).unwrap(), old, new)).unwrap();
        };
        let old = builder.release_unsigned("v0.9.0");
        let script = format!("grep -q base.example \"$DOCKER_CONFIG/config.json\" || exit\n{BUILD_SCRIPT}");
        builder.project.env.write("origin/build-image", script);
        let commit = builder.release("v1.0.0");
        builder.sign_git_tag_later("v1.0.0");
        Round::run_with_act(&builder.checkout, file)
            .ends(["success", "failure", "failure"])
            .logs("source-unsigned");

        edit("QUORATE_SINCE: any", "QUORATE_SINCE: '2025-11-22T00:00:00Z'");
        edit(BUILD_STEP, &(read_printed_block(OTHER_BUILDERS_PAGE, "PULL_CONFIG") + BUILD_STEP));
        builder.checkout.secrets.push(("PULL_CONFIG", PULL_CONFIG.to_owned()));
        Round::run_with_act(&builder.checkout, file).ends(VOTED);
        builder.verify(&commit).exits(0);
        builder.verify(&old).exits(1);
    });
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
    // This script would fail in a job with the login.
    let example = example + "default:\n  before_script: ['test -z \"${VOTES_LOGIN-}\"']\n";
    builder.write_jobs(".gitlab-ci.yml", &example, "registry.gitlab.com");
    let token = issuer.token(&gitlab_job("home/rebuild", "main", &builder.commit()));

    let mut gitlab = GitLab::new(&builder.checkout, [node, modules]);
    gitlab.set("CI_PIPELINE_SOURCE", "schedule");
    gitlab.set_for("quorate", "VOTES_LOGIN", "ci:secret");
    gitlab.set_for("quorate", "SIGSTORE_ID_TOKEN", &token);
    let commit = builder.release("v1.0.0");
    let run = || gitlab.create_pipeline(&builder.checkout).run(&[]).assert_passed();
    assert_eq!(run().matches("building v1.0.0").count(), if nix.is_some() { 2 } else { 1 });
    builder.verify(&commit).exits(0);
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
    builder.play_rounds(|| Round::run_on_gitea(&gitea));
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

/// Starts the builder's workflow, and asserts that it votes or is idle.
pub(super) fn run_round_on_gitea(gitea: &Gitea) {
    let round = Round::run_on_gitea(gitea);
    if !round.has(IDLE) {
        round.ends(VOTED);
    }
}
