//! A whole release: assemble, the votes of two builders, three tags, and the check.

use std::cell::OnceCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_support::git_server::GitServer;
use quorate_support::peers::Peer;
use quorate_support::peers::project::{self, ARCHITECTURES, BuiltImage, COMMIT, run_successfully};
use quorate_support::peers::services::cosign_command;
use quorate_support::run_git;

use crate::BUILDERS;
use crate::workload::{Figures, Workload};

const TAGS: [&str; 3] = ["1.0.0", "1.0", "latest"];
const BUILD_OPTIONS: [&str; 4] = ["--commit", COMMIT, "--sequence", "1"];

/// The commands of a release. The index and the votes only need the pushed images, so they are written at the same time.
/// Then the tags are written while the votes are verified.
type ReleaseSteps = [Vec<Command>; 2];

/// A new registry, to which the build jobs have pushed the image of each platform.
pub(crate) struct PushedImages {
    workload: Workload,
    /// The images, by digest.
    images: Vec<String>,
    candidate: String,
    /// The host of the project's repository, if the policy is fetched.
    forge: OnceCell<GitServer>,
}

/// Measures the commands of a release. What `prepare` runs itself is not measured.
pub(crate) fn measure_whole_release(
    workload: &Workload,
    prepare: impl Fn(&PushedImages) -> ReleaseSteps,
) -> Figures {
    let measure_run = |_| {
        let pushed = PushedImages::push_to(workload.start_another());
        let figures = pushed.workload.measure_steps(&prepare(&pushed));
        for tag in TAGS {
            assert!(pushed.workload.has_written(tag), "the release lacks the tag {tag}");
        }
        figures
    };
    Figures::summarize((0..workload.run_count()).map(measure_run).collect())
}

impl PushedImages {
    /// The result of each build is an OCI layout with the name of its architecture.
    fn push_to(workload: Workload) -> Self {
        let repository = workload.project.repository();
        let images = ARCHITECTURES.map(|(architecture, _)| {
            let build = BuiltImage::new(&workload.project.path(""), architecture, "hello");
            build.write_layout(&workload.project.path(architecture));
            workload.push(&build.image, architecture);
            format!("{repository}@{}", build.image.manifest_digest)
        });
        Self {
            workload,
            images: images.into(),
            candidate: format!("{repository}:git-1"),
            forge: OnceCell::new(),
        }
    }

    /// Each command reads the policy from a file.
    pub(crate) fn prepare_quorate(&self) -> ReleaseSteps {
        self.list_quorate_commands(&BUILD_OPTIONS, &[])
    }

    /// Each command runs in a checkout, with the policy of the default branch.
    pub(crate) fn prepare_quorate_in_checkout(&self) -> ReleaseSteps {
        let checkout = self.check_out_policy();
        let mut steps = self.list_quorate_commands(&[], &["--fetch-policy"]);
        for command in steps.iter_mut().flatten() {
            command.current_dir(&checkout).env_remove("QUORATE_POLICY").env("NO_PROXY", "127.0.0.1");
        }
        steps
    }

    /// Publishes the policy and its keys on a git host that is as far away as the registry. Returns a checkout.
    fn check_out_policy(&self) -> PathBuf {
        let project = &self.workload.project;
        let origin = project.path("forge/app");
        fs::create_dir_all(&origin).unwrap();
        let keys = project::BUILDERS.map(|(builder, _)| format!("{builder}.key.pub"));
        for file in keys.iter().map(String::as_str).chain(["quorate.toml"]) {
            fs::copy(project.path(file), origin.join(file)).unwrap();
        }
        run_git(&origin, &["init", "--initial-branch=main"]);
        run_git(&origin, &["add", "."]);
        run_git(&origin, &["commit", "--message=Add the policy"]);

        let start = || GitServer::start_distant(&project.path("forge"), self.workload.latency());
        run_git(&project.path(""), &["clone", &self.forge.get_or_init(start).url("app"), "checkout"]);
        project.path("checkout")
    }

    fn list_quorate_commands(&self, vote_options: &[&str], verify_options: &[&str]) -> ReleaseSteps {
        let project = &self.workload.project;
        let mut build = vec![project.command(&["assemble", &self.candidate])];
        for builder in BUILDERS {
            for (image, (architecture, _)) in self.images.iter().zip(ARCHITECTURES) {
                let mut vote = project.command(&["attest", image, "--builder", builder]);
                vote.arg("--key").arg(project.path(&format!("{builder}.key")));
                vote.arg("--result").arg(project.path(architecture)).args(vote_options);
                build.push(vote);
            }
        }

        let promote = project.command(&["promote", &self.candidate, "--tag", &TAGS.join(",")]);
        let verify = project.command(&[&["verify", &self.candidate], verify_options].concat());
        let mut steps = [build, vec![promote, verify]];

        // Each command may run on another machine.
        for (number, command) in steps.iter_mut().flatten().enumerate() {
            command.env("XDG_CACHE_HOME", project.path(&format!("cache-{number}")));
        }
        steps
    }

    /// oras is the fastest other tool in the tables for an index and for tags. Only cosign signs and verifies.
    pub(crate) fn prepare_peers(&self, oras: &Path, cosign: &Path) -> ReleaseSteps {
        let oras = self.workload.client(Peer::Oras, oras);
        let sources: Vec<_> = self.workload.sources(self.images.len()).collect();
        let sources: Vec<_> = sources.iter().map(|(platform, source)| (*platform, &**source)).collect();
        self.write_signing_config(cosign);

        let mut build = oras.assemble_commands(&self.candidate, &sources);
        build.extend(BUILDERS.into_iter().flat_map(|builder| self.prepare_cosign_votes(cosign, builder)));

        let mut release = oras.tag_commands(&self.candidate, &TAGS);
        release.extend(self.workload.cosign_verify_commands(cosign, &self.images));
        [build, release]
    }

    /// cosign gets the log and the timestamp authority that `quorate` uses.
    fn write_signing_config(&self, cosign: &Path) {
        const SERVICE: &str = "start-time=2020-01-01T00:00:00Z,operator=test";
        let project = &self.workload.project;
        let mut config = cosign_command(cosign, &project.path(""));
        config.args(["signing-config", "create", "--rekor-config=ANY", "--tsa-config=ANY"]);
        config.arg(format!("--rekor=url={},api-version=2,{SERVICE}", project.log.url()));
        config.arg(format!("--tsa=url={},api-version=1,{SERVICE}", project.tsa.url()));
        run_successfully(config.arg("--out=signing_config.json"));
    }

    fn prepare_cosign_votes(&self, cosign: &Path, builder: &str) -> Vec<Command> {
        let project = &self.workload.project;
        let key = format!("cosign-{builder}");
        let mut generate = cosign_command(cosign, &project.path(""));
        run_successfully(generate.args(["generate-key-pair", "--output-key-prefix", &key]));
        fs::rename(project.path(&format!("{key}.pub")), project.path(&format!("{builder}.key.pub"))).unwrap();

        let prepare_vote = |(image, (architecture, system)): (&String, (&str, &str))| {
            let file = format!("{builder}-{architecture}.json");
            let build = ["predicate", "--builder", builder, "--platform", system, "--result", architecture];
            fs::write(project.path(&file), project.run(0, &[&build[..], &BUILD_OPTIONS].concat())).unwrap();

            let mut vote = self.workload.cosign_vote_command(cosign, "attest");
            vote.args(["--yes", "--signing-config=signing_config.json", "--predicate", &file]);
            vote.args(["--key", &format!("{key}.key"), image]);
            vote
        };
        self.images.iter().zip(ARCHITECTURES).map(prepare_vote).collect()
    }
}
