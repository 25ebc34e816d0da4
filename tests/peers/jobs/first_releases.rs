//! Projects from `quorate init` through the files that it generated: two releases, a hotfix and a withdrawal.
//!
//! act and gitlab-ci-local run the jobs, with stand-ins for docker and cargo. Nix and BuildKit are real. [`super::forge`] has such
//! a project on a real Gitea.

use std::fs;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::issuer::github_job;
use quorate_bed::{Auth, Issuer, RegistryOptions};
use quorate_support::peers::process::path_with_programs;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{
    AMD64, ARM64, GITHUB_ISSUER, ProgramOutput, TestEnv, clean_command, install_program, quorate_program,
};
use serde_json::json;

use super::actions::{Checkout, files_below, pinned_actions, run_workflow_parser};
use super::gitlab::GitLab;
use super::untidy_project::{GITLAB_JOBS, add_dockerfile, add_earlier_job};

/// The old workflow of a project, which pushes `latest`.
const OLD_WORKFLOW: &str = "on: push\njobs:\n  docker:\n    runs-on: ubuntu-latest\n    steps:\n      \
    - uses: docker/build-push-action@v6\n        with:\n          platforms: linux/amd64,linux/arm64\n          \
    tags: registry.example/acme/app:latest\n          push: true\n";

/// The `.gitlab-ci.yml` of a project without jobs of its own.
pub(super) const INCLUDE: &str = "include: .gitlab/release-images.yml\n";

/// The scripts of [`GITLAB_JOBS`] that run for a git tag. No job with the key runs a default script.
const SCRIPTS_OF_A_RELEASE: &str = "default before lint
top-level after lint
default before unit
default before quorate:build: [x86_64-linux]
extended before quorate:image: [x86_64-linux]
own before quorate:wait
own before quorate:promote
";

/// A change that a maintainer makes before the jobs run.
enum Change {
    /// Tags a new commit of the default branch.
    Release,
    /// Tags a fix on top of this version.
    Hotfix(&'static str),
    /// Withdraws this version in the policy, and starts the jobs by hand for an existing release.
    Withdrawal(&'static str),
}

/// The event that starts the jobs.
#[derive(Clone, Copy)]
enum Trigger<'a> {
    GitTag(&'a str),
    /// A maintainer starts the jobs, with this version as the input.
    Manual(&'a str),
}

/// The change, the version whose jobs run, and the versions that `latest`, `1` and `1.0` name afterwards.
const STEPS: [(Change, &str, [&str; 3]); 4] = [
    (Change::Release, "1.0.0", ["1.0.0", "1.0.0", "1.0.0"]),
    (Change::Release, "1.1.0", ["1.1.0", "1.1.0", "1.0.0"]),
    (Change::Hotfix("1.0.0"), "1.0.1", ["1.1.0", "1.1.0", "1.0.1"]),
    (Change::Withdrawal("1.1.0"), "1.0.1", ["1.0.1", "1.0.1", "1.0.1"]),
];

/// The options of `init` for [`Project::with_streamed_image`].
const STREAMED_IMAGE: [&str; 4] = ["--platform", "amd64", "--package", "./deploy#streamed"];

/// The options of `init` for [`Project::with_package_for_each_architecture`].
const CROSS_PACKAGES: [&str; 4] = [
    "--platform",
    "amd64,arm64",
    "--package",
    "amd64=packages.x86_64-linux.image-amd64,arm64=packages.x86_64-linux.image-arm64",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let name = |name: &str| format!("first_releases::{name}");
    vec![
        peers.trial(
            &name("a_dockerfile_on_github_with_a_latest"),
            [Peer::Act, Peer::Buildkit, Peer::Bwrap],
            release_dockerfile,
        ),
        peers.trial(&name("a_flake_on_github"), [Peer::Act, Peer::Nix], |[act, nix]| release_flake(act, nix)),
        peers.trial(&name("a_streamed_image_on_github"), [Peer::Act, Peer::Nix], |[act, nix]| {
            let project = Project::new(act, "https://github.com/acme/app", "robot", basic_login("robot"));
            project.with_streamed_image(nix).release_on_github(&STREAMED_IMAGE);
        }),
        peers.trial(&name("a_streamed_image_on_forgejo"), [Peer::Act, Peer::Nix], |[act, nix]| {
            release_on_forgejo(&mut forgejo_project(act).with_streamed_image(nix), &STREAMED_IMAGE);
        }),
        peers.trial(
            &name("a_streamed_image_on_gitlab"),
            [Peer::Node, Peer::ForgeModules, Peer::Nix],
            |[node, modules, nix]| {
                release_flake_on_gitlab(
                    &gitlab_project(node).with_streamed_image(nix),
                    [node, modules],
                    &STREAMED_IMAGE,
                );
            },
        ),
        peers.trial(
            &name("a_gitlab_without_a_registry"),
            [Peer::Node, Peer::ForgeModules, Peer::Buildkit, Peer::Bwrap],
            release_on_gitlab,
        ),
        peers.trial(
            &name("forgejo_with_an_external_registry"),
            [Peer::Act, Peer::Buildkit, Peer::Bwrap],
            |[act, buildkit, _]| {
                let mut project = forgejo_project(act).with_dockerfile(buildkit);
                release_on_forgejo(&mut project, &["--platform", "amd64"]);
                project.confirm_with_second_builder(buildkit, "1.0.0", "amd64");
            },
        ),
        peers.trial(
            &name("cross_packages_on_github"),
            [Peer::Act, Peer::Nix],
            release_cross_packages_on_github,
        ),
        peers.trial(
            &name("cross_packages_on_gitlab"),
            [Peer::Node, Peer::ForgeModules, Peer::Nix],
            |[node, modules, nix]| {
                let project = gitlab_project(node).with_package_for_each_architecture(nix);
                release_flake_on_gitlab(&project, [node, modules], &CROSS_PACKAGES);
            },
        ),
        peers.trial(
            &name("gitlab_signs_on_the_untagged_runner"),
            [Peer::Node, Peer::ForgeModules],
            move_signing_job,
        ),
        peers.trial(&name("docker_hub"), [Peer::Act, Peer::Buildkit], release_on_docker_hub),
        peers.trial(
            &name("github_parses_the_generated_files"),
            [Peer::Node, Peer::WorkflowParser],
            |[node, modules]| {
                parse_generated_workflows(node, modules);
            },
        ),
    ]
}

/// A project that does not use quorate yet.
pub(super) struct Project<'a> {
    pub(super) checkout: Checkout<'a>,
    /// The registry user. The password is `secret`.
    user: &'static str,
}

impl<'a> Project<'a> {
    pub(super) fn new(act: &'a Path, origin: &str, user: &'static str, auth: Auth) -> Self {
        let checkout = Checkout::new(act, RegistryOptions { auth, ..RegistryOptions::default() });
        checkout.git(&["rm", "-q", "-r", ".github", ".forgejo", "quorate.toml", "*.key.pub"]);
        checkout.git(&["remote", "set-url", "origin", origin]);
        Self { checkout, user }
    }

    /// The jobs find BuildKit through the stand-in for docker.
    fn with_dockerfile(mut self, buildkit: &Path) -> Self {
        add_dockerfile(&self.checkout.path("repository"));
        self.checkout.environment.push(("BUILDKIT_PROGRAMS", buildkit.display().to_string()));
        self
    }

    /// A flake in a subfolder, whose result is a script that prints the image.
    fn with_streamed_image(mut self, nix: &Path) -> Self {
        let flake = r#"{ outputs = _: { packages.x86_64-linux.streamed = derivation {
            name = "stream-app"; system = "x86_64-linux"; builder = "/bin/sh";
            args = [ "-c" "printf '#!/bin/sh\nexec cat ${../builds/x86_64-linux}' >$out; /bin/chmod +x $out; exit" ]; }; }; }"#;
        self.checkout.build_with_real_nix(nix);
        fs::create_dir(self.checkout.path("repository/deploy")).unwrap();
        self.checkout.env.write("repository/deploy/flake.nix", flake);
        self
    }

    /// A flake in which an amd64 machine builds the images of both architectures.
    fn with_package_for_each_architecture(mut self, nix: &Path) -> Self {
        let flake = r#"{ outputs = _: { packages.x86_64-linux = builtins.mapAttrs (name: image: derivation {
            inherit name; system = "x86_64-linux"; builder = "/bin/sh"; args = [ "-c" "/bin/cp ${image} $out; exit" ];
            }) { image-amd64 = ./builds/x86_64-linux; image-arm64 = ./builds/aarch64-linux; }; }; }"#;
        self.checkout.build_with_real_nix(nix);
        self.checkout.env.write("repository/flake.nix", flake);
        self
    }

    /// Runs `init` for the Sigstore of the test bed, and returns the next steps.
    pub(super) fn init(&self, program: &Path, options: &[&str]) -> String {
        let Checkout { env, .. } = &self.checkout;
        let mut init = clean_command(program);
        init.args(["init", "--image", &env.repository()]).args(options);
        init.env("HOME", env.folder());
        init.env("QUORATE_TRUSTED_ROOT", "trusted_root.json")
            .env("QUORATE_SIGNING_CONFIG", "signing_config.json");
        ProgramOutput::from_command(init.current_dir(env.path("repository"))).exits(0).stderr
    }

    /// Runs a command as the maintainer, for the image with this tag.
    pub(super) fn quorate(&self, words: &[&str], tag: &str) -> ProgramOutput {
        let Checkout { env, .. } = &self.checkout;
        let environment = [
            ("LOGIN", &*format!("{}:secret", self.user)),
            ("QUORATE_POLICY", "repository/quorate.toml"),
            ("QUORATE_TRUSTED_ROOT", "repository/trusted_root.json"),
        ];
        env.quorate_with(&[words, &[&env.reference(tag), "--creds-env", "LOGIN"]].concat(), &environment)
    }

    fn digest(&self, tag: &str) -> String {
        self.quorate(&["resolve"], tag).exits(0).stdout
    }

    fn commit(&self, message: &str) {
        self.checkout.git(&["add", "-A"]);
        self.checkout.git(&["commit", "-q", "-m", message]);
    }

    /// Commits and tags a version with content of its own.
    pub(super) fn tag(&self, version: &str) {
        for (architecture, system) in [AMD64, ARM64] {
            let image = quorate_support::build_image(architecture, version).docker_archive();
            self.checkout.env.write(&format!("repository/builds/{system}"), image);
        }
        self.commit(version);
        self.checkout.git(&["tag", &format!("v{version}")]);
    }

    /// Goes through [`STEPS`]. `run` runs the jobs of the commit that is checked out, and returns their log.
    fn run_releases(&mut self, run: impl Fn(&mut Checkout, Trigger<'_>) -> String) {
        self.commit("use quorate");
        for (change, version, named) in STEPS {
            match change {
                Change::Release => self.tag(version),
                Change::Hotfix(base) => {
                    self.checkout.git(&["checkout", "-q", "-b", "hotfix", &format!("v{base}")]);
                    self.tag(version);
                }
                Change::Withdrawal(withdrawn) => {
                    self.quorate(&["policy", "withdraw"], withdrawn).exits(0);
                    self.commit("withdraw");
                }
            }
            let git_tag = format!("v{version}");
            let trigger = if let Change::Withdrawal(_) = change {
                Trigger::Manual(version)
            } else {
                self.checkout.git(&["checkout", "-q", &git_tag]);
                Trigger::GitTag(&git_tag)
            };
            let log = run(&mut self.checkout, trigger);
            self.checkout.git(&["checkout", "-q", "main"]);
            // Artifacts belong to one run.
            fs::remove_dir_all(self.checkout.path("artifacts")).unwrap();
            fs::create_dir(self.checkout.path("artifacts")).unwrap();
            for (tag, named) in ["latest", "1", "1.0"].into_iter().zip(named) {
                assert_eq!(self.digest(tag), self.digest(named), "{tag} after {version}\n{log}");
            }
            self.quorate(&["verify"], "latest").exits(0);
            if let Change::Withdrawal(withdrawn) = change {
                assert!(self.quorate(&["verify"], withdrawn).exits(1).stdout.contains("withdrawn"));
                assert!(log.contains("refuses them: `1.1`, `1.1.0`"), "{log}");
            }
        }
        let [first, second, fix] = ["1.0.0", "1.1.0", "1.0.1"].map(|version| self.digest(version));
        assert!(first != second && second != fix && fix != first);
    }

    /// Adds a job of the project to the generated workflow below `folder`.
    fn test_before_build(&self, folder: &str, build_job: &str) {
        let workflow = self.checkout.path(&format!("repository/{folder}/workflows/release-images.yml"));
        let upload = pinned_actions().into_iter().find(|pin| pin.starts_with("actions/upload-artifact@"));
        add_earlier_job(&workflow, build_job, &upload.unwrap());
    }

    /// Adds a second builder, which must get the same images for `version` as the jobs did.
    fn confirm_with_second_builder(&self, buildkit: &Path, version: &str, platforms: &str) {
        let Checkout { env, .. } = &self.checkout;
        let add_builder = "cd repository; quorate policy add-builder basement --operator Home \
                           --public-key ../basement.key.pub";
        ProgramOutput::from_command(&mut env.example_command(add_builder)).exits(0);
        self.commit("add a second builder");
        let refusal = self.quorate(&["promote", "--quorum", "2"], version).exits(1).stdout;
        assert!(refusal.contains("1 (2 needed)"), "{refusal}");

        let origin = self.checkout.git(&["remote", "get-url", "origin"]);
        let mut rebuild = env.example_command(&format!(
            "cd repository; quorate rebuild --policy quorate.toml --key ../basement.key --creds-env LOGIN \
             --trusted-root trusted_root.json --source \"$PWD\" --source-uri git+{origin} --ref v{version} \
             --on-branch main,hotfix --platform {platforms} --network --min-free 0 --build 'sh ./build-image'"
        ));
        let (daemon, client) = (buildkit.join("buildkitd"), buildkit.join("buildctl"));
        rebuild
            .env("PATH", path_with_programs(&env.path("programs"), &[quorate_program(), &daemon, &client]));
        ProgramOutput::from_command(rebuild.env("LOGIN", format!("{}:secret", self.user))).exits(0);

        self.quorate(&["promote", "--quorum", "2"], version).exits(0);
        self.quorate(&["verify", "--quorum", "2"], "latest").exits(0);
    }

    /// Runs `init` and the releases on GitHub, where the jobs sign without a key. Returns the next steps of `init`.
    fn release_on_github(&mut self, options: &[&str]) -> String {
        let issuer = Issuer::start(GITHUB_ISSUER);
        let _fulcio = self.checkout.trust_issuer(&issuer);
        let next = self.init(quorate_program(), options);
        self.test_before_build(".github", "images");
        assert!(next.contains("add these secrets: REGISTRY_USERNAME, REGISTRY_PASSWORD\n"), "{next}");
        self.checkout.secrets =
            vec![("REGISTRY_USERNAME", self.user.into()), ("REGISTRY_PASSWORD", "secret".into())];
        // The jobs pass the program on and hash it, which is much faster with a script.
        self.checkout.left =
            Some(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/script").into());
        self.checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);
        self.run_releases(|checkout, trigger| {
            let git_tag = match trigger {
                Trigger::GitTag(git_tag) => git_tag,
                Trigger::Manual(version) => {
                    let file = checkout.path("repository/.github/workflows/release-images.yml");
                    let event = ["workflow_dispatch", "--input", &format!("release={version}")];
                    return checkout.run_for(&event, file.to_str().unwrap()).exits(0).log;
                }
            };
            let (git_ref, commit) = (format!("refs/tags/{git_tag}"), checkout.git(&["rev-parse", "HEAD"]));
            let mut job = github_job("acme/app", "release-images.yml", &git_ref, &commit);
            job["job_workflow_ref"] =
                format!("acme/app/.github/workflows/quorate-images.yml@{git_ref}").into();
            issuer.set_job_claims(job);
            run_workflow(checkout, ".github")
        });
        next
    }
}

/// Runs the generated workflow below `folder`, and returns its log.
pub(super) fn run_workflow(checkout: &Checkout, folder: &str) -> String {
    let file = checkout.path(&format!("repository/{folder}/workflows/release-images.yml"));
    checkout.run(file.to_str().unwrap()).exits(0).log
}

fn basic_login(user: &str) -> Auth {
    Auth::Basic { user: user.into(), password: "secret".into() }
}

/// `init` needs no option but the registry: the two platforms come from the old workflow.
fn release_dockerfile([act, buildkit, _]: [&Path; 3]) {
    let mut project =
        Project::new(act, "https://github.com/acme/app", "robot", Auth::None).with_dockerfile(buildkit);
    let env = &project.checkout.env;
    fs::create_dir_all(env.path("repository/.github/workflows")).unwrap();
    env.write("repository/.github/workflows/docker.yml", OLD_WORKFLOW);
    env.push("latest", "amd64", "from before");
    let moves = format!("`latest` then moves from {}:", env.tag_digest("latest").unwrap());
    let next = project.release_on_github(&[]);
    for text in ["Such tags are at .github/workflows/docker.yml:9, ", &moves] {
        assert!(next.contains(text), "{text}: {next}");
    }
    project.confirm_with_second_builder(buildkit, "1.0.1", "amd64,arm64");
}

fn release_flake(act: &Path, nix: &Path) {
    let mut project = Project::new(act, "https://github.com/acme/app", "robot", basic_login("robot"));
    project.checkout.build_with_real_nix(nix);
    project.release_on_github(&["--platform", "amd64"]);
}

/// The registry issues tokens, and the secret user name is a part of the image name.
fn release_on_docker_hub([act, buildkit]: [&Path; 2]) {
    let (user, password, lifetime) = ("acme".into(), "secret".into(), Duration::from_secs(300));
    let auth = Auth::Bearer { user, password, lifetime, anonymous_pull: true };
    let mut project =
        Project::new(act, "https://github.com/acme/app", "acme", auth).with_dockerfile(buildkit);
    project.checkout.docker_hub = project.checkout.env.host();
    project.release_on_github(&["--platform", "amd64"]);
}

/// The registry is not the registry of the forge, and does not know the user who pushed the git tag.
fn forgejo_project(act: &Path) -> Project<'_> {
    Project::new(act, "https://codeberg.org/acme/app", "robot", basic_login("robot"))
}

fn release_on_forgejo(project: &mut Project<'_>, options: &[&str]) {
    let next = project.init(quorate_program(), &[options, &["--public-key", "../github.key.pub"]].concat());
    project.test_before_build(".forgejo", "build-amd64");
    let key = fs::read_to_string(project.checkout.path("github.key")).unwrap();
    project.checkout.secrets = vec![
        ("BUILDER_KEY", key),
        ("REGISTRY_USERNAME", "robot".into()),
        ("REGISTRY_TOKEN", "secret".into()),
    ];
    assert!(project.checkout.secrets.iter().all(|(name, _)| next.contains(name)), "{next}");
    let runner = [
        ("FORGEJO_ACTIONS", "true"),
        ("GITHUB_SERVER_URL", "https://codeberg.org"),
        ("GITHUB_REPOSITORY", "acme/app"),
    ];
    project.checkout.environment.extend(runner.map(|(name, value)| (name, value.to_owned())));
    project.tag("1.0.0");
    run_workflow(&project.checkout, ".forgejo");
    project.quorate(&["verify"], "latest").exits(0);
}

fn release_cross_packages_on_github([act, nix]: [&Path; 2]) {
    let mut project = Project::new(act, "https://github.com/acme/app", "robot", Auth::None)
        .with_package_for_each_architecture(nix);
    project.init(quorate_program(), &[&CROSS_PACKAGES[..], &["--public-key", "../github.key.pub"]].concat());
    project.checkout.secrets = vec![("BUILDER_KEY", project.checkout.secrets[0].1.clone())];
    project.checkout.left =
        Some(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs/script").into());
    project.checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);
    project.tag("1.0.0");

    run_workflow(&project.checkout, ".github");
    project.quorate(&["verify"], "latest").exits(0);
}

fn gitlab_project(node: &Path) -> Project<'_> {
    Project::new(node, "https://gitlab.example/acme/app", "ci", Auth::None)
}

fn release_flake_on_gitlab(project: &Project<'_>, [node, modules]: [&Path; 2], packages: &[&str]) {
    project.checkout.env.write("repository/.gitlab-ci.yml", INCLUDE);
    let options = ["--public-key", "../github.key.pub", "--job-image", "a.example/ci:1", "--offline"];
    project.init(quorate_program(), &[packages, &options].concat());
    project.tag("1.0.0");

    let mut gitlab = GitLab::new(&project.checkout, [node, modules]);
    gitlab.set("CI_COMMIT_TAG", "v1.0.0");
    gitlab.create_pipeline(&project.checkout).run(&[]).assert_passed();
    project.quorate(&["verify"], "latest").exits(0);
}

/// gitlab-ci-local has no runners, so this compares the tags of the jobs after it has merged the files.
fn move_signing_job([node, modules]: [&Path; 2]) {
    let project = gitlab_project(node);
    project.checkout.env.write("repository/.gitlab-ci.yml", INCLUDE);
    let options =
        ["--build=make", "--public-key=../github.key.pub", "--job-image=a.example/ci:1", "--offline"];
    project.init(quorate_program(), &options);
    project.commit("use quorate");

    let gitlab = GitLab::new(&project.checkout, [node, modules]);
    let pipeline = gitlab.create_pipeline(&project.checkout);
    let merged = pipeline.write_jobs(INCLUDE).run(&["--preview"]).assert_passed();
    let (mut job, mut tagged) = ("", Vec::new());
    for line in merged.lines() {
        if !line.is_empty() && !line.starts_with(' ') {
            job = line;
        } else if line == "  tags:" {
            tagged.push(job);
        }
    }
    assert_eq!(tagged, ["quorate:build:"]);
}

/// The job image has no `quorate`, so each pipeline compiles it from the repository that `init` was installed from.
fn release_on_gitlab([node, modules, buildkit, _]: [&Path; 4]) {
    let mut project = Project::new(node, "https://gitlab.example/acme/app", "ci", basic_login("ci"))
        .with_dockerfile(buildkit);
    let installed = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let program = installed.path().join("bin/quorate");
    install_program(&program);
    let name = format!("quorate 0.1.0 (git+https://git.example/acme/quorate#{})", quorate_support::COMMIT);
    fs::write(installed.path().join(".crates2.json"), json!({"installs": {name: {}}}).to_string()).unwrap();
    project.checkout.env.write("repository/.gitlab-ci.yml", GITLAB_JOBS);
    let options =
        ["--platform", "amd64", "--public-key", "../github.key.pub", "--job-image", "a.example/ci:1"];
    let next = project.init(&program, &[&options[..], &["--offline"]].concat());
    assert!(next.contains("BUILDER_KEY") && next.contains("DOCKER_AUTH_CONFIG"), "{next}");
    project.checkout.installed = false;
    project.checkout.left = Some(buildkit.to_owned());
    project.checkout.environment.push(("QUORATE_BINARY", quorate_program().display().to_string()));

    let logins = json!({"auths": {project.checkout.env.host(): {"auth": STANDARD.encode("ci:secret")}}});
    project.run_releases(|checkout, trigger| {
        let mut gitlab = GitLab::new(checkout, [node, modules]);
        gitlab.set_for("quorate", "DOCKER_AUTH_CONFIG", &logins.to_string());
        let (variable, value, jobs) = match trigger {
            Trigger::GitTag(git_tag) => ("CI_COMMIT_TAG", git_tag, &[][..]),
            Trigger::Manual(version) => ("RELEASE", version, &["quorate:move-latest"][..]),
        };
        gitlab.set(variable, value);
        gitlab.set("SCRIPT_LOG", checkout.path("scripts").to_str().unwrap());
        let log = gitlab.create_pipeline(checkout).run(jobs).assert_passed();
        assert!(!log.lines().any(|line| line.starts_with("unit") && line.contains("no artifacts")), "{log}");
        assert_eq!(log.matches("cargo in ").count(), 1, "{log}");
        let mut notes = log.lines().filter(|line| line.contains("note: using the policy")).peekable();
        assert!(
            notes.peek().is_some() && notes.all(|note| note.contains("of `origin/main`")),
            "each command fetches the policy: {log}"
        );
        log
    });

    let scripts = fs::read_to_string(project.checkout.path("scripts")).unwrap();
    assert_eq!(scripts, SCRIPTS_OF_A_RELEASE.repeat(3) + "own before quorate:move-latest\n");
    project.confirm_with_second_builder(buildkit, "1.0.1", "amd64");
}

/// Each variant of the workflow, and the copies of the workflows and actions that it calls.
fn parse_generated_workflows(node: &Path, modules: &Path) {
    let env = TestEnv::start();
    let pieces = format!("github.com/OWNER/quorate@{}", quorate_support::COMMIT);
    let key = ["--public-key", "../github.key.pub"];
    let variants = [
        ("github.com", vec!["--package", "app-image", "--pieces", &pieces]),
        ("github.com", vec!["--build", "sh ./build 'a'", "--platform", "arm64"]),
        ("github.com", [&key[..], &["--package", "app-image", "--image", "acme.azurecr.io/app"]].concat()),
        ("github.com", vec!["--package", "amd64=./a?submodules=1#images.app,arm64=./a#images.app-aarch64"]),
        ("github.com", vec!["--build", "make", "--variant", "cuda", "--branch", "main"]),
        ("codeberg.org", [&key[..], &["--package", "app-image"]].concat()),
        (
            "git.example",
            [&key[..], &["--forge", "gitea", "--build", "make", "--image", "quay.io/a/b"]].concat(),
        ),
    ];
    let mut generated = Vec::new();
    for (number, (host, options)) in variants.iter().enumerate() {
        let folder = env.path(&format!("project-{number}"));
        fs::create_dir(&folder).unwrap();
        quorate_support::run_git(&folder, &["init", "-q"]);
        let mut init = clean_command(quorate_program());
        init.args(["init", "--offline", "--source-uri", &format!("https://{host}/acme/app")]).args(options);
        init.env("HOME", env.folder());
        ProgramOutput::from_command(init.current_dir(&folder)).exits(0);
        generated.extend(
            files_below(&folder).into_iter().filter(|file| file.extension().is_some_and(|end| end == "yml")),
        );
    }
    assert_eq!(generated.iter().filter(|file| file.ends_with("release-images.yml")).count(), variants.len());
    let (ok, text) = run_workflow_parser(node, modules, generated);
    assert!(ok, "{text}");
}
