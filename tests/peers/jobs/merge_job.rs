//! The guide "Replace `imagetools create`": act runs its jobs as printed, with real BuildKit, buildx, registry and Rekor.
//!
//! Only placeholders and addresses are replaced. The actions of GitHub and Docker are stand-ins.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::{RegistryOptions, client};
use quorate_support::ProgramOutput;
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::project::ARCHITECTURES;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::services::SigstoreServices;
use quorate_support::peers::{Peer, Peers};

use super::actions::{Checkout, WorkflowResult, pinned_actions};
use super::manual::{assert_output_is_shown, read_printed_block};
use crate::registries::trial::build_with_nix2container;

pub(super) const PAGE: &str = "merge-job.md";
const STUBS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/actions/stubs");
const DOCKER_ACTIONS: [(&str, &str); 3] = [
    ("docker/login-action@v3", "nothing"),
    ("docker/setup-buildx-action@v3", "nothing"),
    ("docker/build-push-action@v6", "build-push-action"),
];
const MERGE_JOB_START: &str = "  merge:\n";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [
        Peer::Act,
        Peer::DockerRegistry,
        Peer::Buildkit,
        Peer::Buildx,
        Peer::Nix2container,
        Peer::RekorServer,
        Peer::TimestampServer,
        Peer::Cosign,
        Peer::Bwrap,
    ];
    let test = |[act, registry, buildkit, buildx, nix2container, rekor, tsa, cosign, _]: [&Path; 9]| {
        let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Open);
        let services = SigstoreServices::start(rekor, tsa, cosign);
        let mut project = MergeProject::new(act, &registry, &services);
        let _daemon = project.start_docker(buildkit, buildx);
        follow_guide(&mut project, buildkit, nix2container);
    };
    vec![peers.trial("merge_job::two_releases_follow_one_of_imagetools", needs, test)]
}

fn follow_guide(project: &mut MergeProject<'_>, buildkit: &Path, nix2container: &Path) {
    let before = read_printed_block(PAGE, "imagetools create");
    project.assert_shown("pushing sha256:", &project.release(&before, "v1.4.1").exits(0).log);
    let unvoted = project.tag_digest("latest");
    assert_eq!(project.tag_digest("1.4.1"), unvoted);

    let printed = project.run_script(&read_printed_block(PAGE, "quorate policy new")).exits(0);
    assert_eq!(printed.stdout.lines().last(), Some(unvoted.as_str()));
    let key = fs::read_to_string(project.checkout.path("github.key")).unwrap();
    project.checkout.secrets = vec![("BUILDER_KEY", key)];

    let (build_jobs, _) = before.split_once(MERGE_JOB_START).unwrap();
    let merge_job = read_printed_block(PAGE, "quorate assemble").replace("sha256:DIGEST_OF_LATEST", &unvoted);
    let after = format!("{build_jobs}{merge_job}");
    let log = project.release(&after, "v1.4.2").exits(0).log;
    for output in ["tagged git-v1.4.2", "✓ attested", "✓ 1.4.2"] {
        project.assert_shown(output, &log);
    }
    let first = project.tag_digest("1.4.2");
    assert_eq!(project.tag_digest("latest"), first);

    project.release(&after, "v1.4.3").exits(0);
    let second = project.tag_digest("1.4.3");
    assert_eq!(
        ["latest", "1.4", "1.4.2"].map(|tag| project.tag_digest(tag)),
        [&second, &second, &first].map(String::clone)
    );
    let verify = read_printed_block(PAGE, "quorate verify");
    let verified = project.run_script(&verify).exits(0);
    project.assert_shown("✓ approved", &verified.stdout);
    project.run_script(&verify.replace("latest", "1.4.2")).exits(0);
    project.run_script(&verify.replace("latest", "1.4.1")).exits(1);

    project.release(&with_steps_for_nix(&after, project, nix2container), "v1.4.4").exits(0);
    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.4.4"));
    project.run_script(&verify).exits(0);

    let prepared = prepare_for_second_builder(project, &after);
    project.release(&prepared, "v1.5.0").exits(0);
    let _builder = start_second_builder(project, buildkit);

    project.release(&require_second_vote(project, &prepared), "v1.5.1").exits(0);
    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.5.1"));
    for (tag, code) in [("latest", 0), ("1.5.0", 0), ("1.4.3", 1)] {
        project.run_script(&verify.replace("latest", tag)).exits(code);
    }
}

/// Adds `build-image`, and the source in the policy. Returns the changed workflow.
fn prepare_for_second_builder(project: &MergeProject<'_>, workflow: &str) -> String {
    let forge = r#"mkdir -p "$HOME" && git config --global "url.$PWD.insteadOf" https://github.com/acme/app"#;
    project.run_script(forge).exits(0);
    project.run_script(&read_printed_block(PAGE, "quorate init")).exits(0);

    let policy = fs::read_to_string(project.checkout.path("repository/quorate.toml")).unwrap();
    let sources = read_printed_block(PAGE, "sources = ");
    project
        .checkout
        .env
        .write("repository/quorate.toml", policy.replace("quorum = ", &format!("{sources}quorum = ")));

    // The runners of both platforms are this machine.
    let steps =
        read_printed_block(PAGE, "sh ./build-image").replace("RESULT=", "SYSTEM=${{ matrix.arch }} RESULT=");
    let assemble = read_printed_block(PAGE, "git-$GITHUB_SHA");
    let (former_assemble, _) = assemble.split_once(" --tag").unwrap();
    replace_build_steps(workflow, &steps).replace(former_assemble, assemble.trim_end())
}

/// Starts `rebuild` in the folder `second`, and waits for the end of its first round.
fn start_second_builder(project: &MergeProject<'_>, buildkit: &Path) -> ServerProcess {
    let add_builder = read_printed_block("rebuilder.md", "quorate policy add-builder");
    project
        .run_script(&format!("mkdir ../second\ncp quorate.toml ../second\ncd ../second\n{add_builder}"))
        .exits(0);

    let rebuild =
        read_printed_block("rebuilder.md", "--every 10m").replace("10m", "2s --platform amd64,arm64");
    let script = format!("cd ../second\nPATH='{}':$PATH\nexec {rebuild}", buildkit.display());
    let first_round = |log: &str| log.contains(" new vote").then(|| log.to_owned());
    let (builder, log) =
        ServerProcess::start(&mut project.shell(&script), &project.checkout.path("second/log"), first_round);
    project.assert_shown("identical, voted", &log);
    builder
}

/// Gives the project the policy of the second builder, with a quorum of two. Returns the changed workflow.
fn require_second_vote(project: &MergeProject<'_>, workflow: &str) -> String {
    let policy = fs::read_to_string(project.checkout.path("second/quorate.toml")).unwrap();
    project.checkout.env.write("repository/quorate.toml", policy.replace("quorum = 1", "quorum = 2"));

    let (earlier_steps, _) = workflow.split_once("      - run: quorate promote").unwrap();
    format!("{earlier_steps}{}", read_printed_block(PAGE, "--wait"))
}

/// The workflow with the build steps for nix2container. The stand-in for `nix build` copies an image that was built here.
fn with_steps_for_nix(workflow: &str, project: &MergeProject<'_>, nix2container: &Path) -> String {
    let builds = project.checkout.path("builds");
    for (architecture, _) in ARCHITECTURES {
        build_with_nix2container(nix2container, &builds, architecture);
    }
    let build = format!("cp {}/result-${{{{ matrix.arch }}}} result", builds.display());
    let steps = read_printed_block(PAGE, "nix build").replace("nix build .#image", &build);
    replace_build_steps(workflow, &steps)
}

fn replace_build_steps(workflow: &str, steps: &str) -> String {
    let start = workflow.find("      - uses: docker/setup-buildx-action").unwrap();
    let end = workflow.find("      - uses: actions/upload-artifact").unwrap();
    format!("{}{steps}{}", &workflow[..start], &workflow[end..])
}

/// A project whose `ghcr.io` and Sigstore are real servers on this machine.
struct MergeProject<'a> {
    checkout: Checkout<'a>,
    registry: &'a RealRegistry,
}

impl<'a> MergeProject<'a> {
    fn new(act: &'a Path, registry: &'a RealRegistry, services: &SigstoreServices) -> Self {
        let mut checkout = Checkout::new(act, RegistryOptions::default());
        let variables = services.environment().map(|(name, value)| (name, value.into_string().unwrap()));
        checkout.environment.extend(variables);

        // The guide creates the policy and the key, and the project has none of the other files of `init`.
        checkout.git(&["rm", "--quiet", "-r", "quorate.toml", "trusted_root.json", "signing_config.json"]);
        checkout.git(&["rm", "--quiet", "-r", ".github/workflows", ".forgejo"]);
        fs::create_dir(checkout.path("repository/.github/workflows")).unwrap();
        for file in ["github.key", "github.key.pub"] {
            fs::remove_file(checkout.path(file)).unwrap();
        }
        checkout.env.write("repository/Dockerfile", "FROM scratch\nCOPY version /version\n");
        Self { checkout, registry }
    }

    /// Starts BuildKit, and gives the jobs `buildctl`, and a `docker` that only has the plugin buildx.
    fn start_docker(&mut self, buildkit: &Path, buildx: &Path) -> ServerProcess {
        let folder = self.checkout.path("docker");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("docker"), format!("#!/bin/sh\nshift\nexec '{}' \"$@\"\n", buildx.display()))
            .unwrap();
        fs::set_permissions(folder.join("docker"), fs::Permissions::from_mode(0o755)).unwrap();

        symlink(buildkit.join("buildctl"), folder.join("buildctl")).unwrap();

        let address = format!("unix://{}/socket", folder.display());
        let mut daemon = Command::new("unshare");
        daemon.args(["--map-root-user", "--mount"]).arg(buildkit.join("buildkitd"));
        daemon.args(["--addr", &address, "--containerd-worker=false", "--oci-worker-snapshotter=native"]);
        daemon.arg("--root").arg(folder.join("state")).arg("--otel-socket-path").arg(folder.join("traces"));
        let is_ready = |log: &str| log.contains("running server").then_some(());
        let (daemon, ()) = ServerProcess::start(&mut daemon, &folder.join("log"), is_ready);

        self.checkout.environment.push(("BUILDKIT_HOST", address));
        self.checkout.left = Some(folder);
        daemon
    }

    /// Commits a change, and runs the workflow for its git tag.
    fn release(&self, workflow: &str, git_tag: &str) -> WorkflowResult {
        let mut workflow = workflow.replace("ghcr.io", self.registry.host());
        workflow = workflow.replace("OWNER/quorate/", "./").replace("@COMMIT", "");
        for (action, version) in [("checkout", "v7"), ("upload-artifact", "v7"), ("download-artifact", "v8")]
        {
            let name = format!("actions/{action}@");
            let pin = pinned_actions().into_iter().find(|pin| pin.starts_with(&name)).unwrap();
            workflow = workflow.replace(&format!("{name}{version}"), &pin);
        }

        let checkout = &self.checkout;
        checkout.env.write("repository/.github/workflows/docker.yml", workflow);
        checkout.env.write("repository/version", git_tag);
        checkout.git(&["add", "--all"]);
        checkout.git(&["commit", "--quiet", "--message", git_tag]);
        checkout.git(&["tag", git_tag]);

        // Each run has its own artifacts.
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();

        let stubs =
            DOCKER_ACTIONS.map(|(action, stub)| format!("--local-repository={action}={STUBS}/{stub}"));
        let event: Vec<&str> = ["push"].into_iter().chain(stubs.iter().map(String::as_str)).collect();
        checkout.run_for(&event, checkout.path("repository/.github/workflows/docker.yml").to_str().unwrap())
    }

    /// Runs commands in the checkout of the maintainer.
    fn run_script(&self, script: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.shell(script))
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-ec", &script.replace("ghcr.io", self.registry.host())]);
        shell.current_dir(self.checkout.path("repository")).env_clear();
        shell.env("HOME", self.checkout.path("home")).env("PATH", self.checkout.search_path());
        shell.envs(self.checkout.environment.iter().cloned());
        shell
    }

    fn tag_digest(&self, tag: &str) -> String {
        let manifest = client::get_manifest(self.registry.host(), "acme/app", tag).unwrap();
        assert_eq!(manifest.status, 200, "{tag}");
        quorate_bed::image::digest(&manifest.body)
    }

    /// Asserts that `printed` has the output of the guide that contains `text`.
    #[track_caller]
    fn assert_shown(&self, text: &str, printed: &str) {
        let shown = read_printed_block(PAGE, text).replace("ghcr.io", self.registry.host());
        assert_output_is_shown(&shown, printed);
    }
}
