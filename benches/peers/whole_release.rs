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
use crate::workload::{Figures, ReferrersApi, Workload};

const TAGS: [&str; 3] = ["1.0.0", "1.0", "latest"];
const BUILD_OPTIONS: [&str; 4] = ["--commit", COMMIT, "--sequence", "1"];
const DIGESTS: &str = "--digests=../digests";
const FIRST_KEY: &str = "--key=../github.key";
const MERGE_JOB_RULES: &str = "agree = 'image'\ntag = [{ name = '{version}', rule = 'immutable' }, \
    { name = '{major}.{minor}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]";

/// The steps of a release. The commands of a step run at the same time.
pub(crate) type ReleaseSteps = Vec<Vec<Command>>;

/// Where the commands of a merge job find their policy.
#[derive(Clone, Copy)]
pub(crate) enum PolicyPlace {
    File,
    Remote,
}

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
    api: ReferrersApi,
    prepare: impl Fn(&PushedImages) -> ReleaseSteps,
) -> Figures {
    let measure_run = |_| {
        let pushed = PushedImages::push_to(workload.start_another(api));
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

    /// The merge job of the first builder with `quorate release`, and then the check.
    pub(crate) fn prepare_release(&self, policy: PolicyPlace) -> ReleaseSteps {
        self.prepare_merge_job(policy, &[&["release", &self.candidate, DIGESTS, FIRST_KEY]])
    }

    pub(crate) fn prepare_three_commands(&self) -> ReleaseSteps {
        let candidate = &self.candidate;
        let commands: [&[&str]; 3] = [
            &["assemble", candidate, DIGESTS],
            &["attest", candidate, DIGESTS, FIRST_KEY],
            &["promote", candidate],
        ];
        self.prepare_merge_job(PolicyPlace::File, &commands)
    }

    /// The second builder has voted before the job begins, and the check runs on another machine.
    fn prepare_merge_job(&self, policy: PolicyPlace, job: &[&[&str]]) -> ReleaseSteps {
        let project = &self.workload.project;
        let text = fs::read_to_string(project.path("quorate.toml")).unwrap();
        let rules = text.lines().map(|line| if line.starts_with("tag = ") { MERGE_JOB_RULES } else { line });
        fs::write(project.path("quorate.toml"), rules.collect::<Vec<_>>().join("\n")).unwrap();
        let checkout = self.check_out_policy();
        run_git(&checkout, &["tag", "v1.0.0"]);

        let prepare = |arguments: &[&str], machine: &str| {
            let mut command = project.command(arguments);
            command.current_dir(&checkout).env("NO_PROXY", "127.0.0.1");
            command.env("XDG_CACHE_HOME", project.path(&format!("cache-{machine}")));
            command.env("QUORATE_REF", "refs/tags/v1.0.0");
            if matches!(policy, PolicyPlace::Remote) {
                command.env_remove("QUORATE_POLICY").env("QUORATE_FETCH_POLICY", "true");
            }
            command
        };

        fs::create_dir(project.path("digests")).unwrap();
        for (image, (architecture, _)) in self.images.iter().zip(ARCHITECTURES) {
            fs::write(project.path(&format!("digests/{architecture}")), image.split_once('@').unwrap().1)
                .unwrap();
            let digest = format!("{DIGESTS}/{architecture}");
            self.workload
                .time_command(&prepare(&["attest", image, &digest, "--key=../garnix.key"], "builder"));
        }

        let verify = prepare(&["verify", &format!("{}:{}", project.repository(), TAGS[0])], "deploy");
        job.iter()
            .map(|arguments| prepare(arguments, "job"))
            .chain([verify])
            .map(|command| vec![command])
            .collect()
    }

    /// The steps of [`Self::prepare_three_commands`] with the other tools.
    pub(crate) fn prepare_merge_job_of_peers(&self, oras: &Path, cosign: &Path) -> ReleaseSteps {
        let [assemble, first_votes, second_votes, tags, verify] = self.list_peer_commands(oras, cosign);
        for vote in &second_votes {
            self.workload.time_command(vote);
        }
        vec![assemble, first_votes, tags, verify]
    }

    /// The index and the votes only need the pushed images, so they are written at the same time. Then the tags are written
    /// while the votes are verified.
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
        let mut steps = vec![build, vec![promote, verify]];

        // Each command may run on another machine.
        for (number, command) in steps.iter_mut().flatten().enumerate() {
            command.env("XDG_CACHE_HOME", project.path(&format!("cache-{number}")));
        }
        steps
    }

    /// The steps of [`Self::list_quorate_commands`] with the other tools.
    pub(crate) fn prepare_peers(&self, oras: &Path, cosign: &Path) -> ReleaseSteps {
        let [assemble, first_votes, second_votes, tags, verify] = self.list_peer_commands(oras, cosign);
        let build = [assemble, first_votes, second_votes].into_iter().flatten();
        vec![build.collect(), tags.into_iter().chain(verify).collect()]
    }

    /// The commands for the index, the votes of each builder, the tags and the check. oras is the fastest other tool in the
    /// tables for an index and for tags. Only cosign signs and verifies.
    fn list_peer_commands(&self, oras: &Path, cosign: &Path) -> [Vec<Command>; 5] {
        let oras = self.workload.client(Peer::Oras, oras);
        let sources: Vec<_> = self.workload.sources(self.images.len()).collect();
        let sources: Vec<_> = sources.iter().map(|(platform, source)| (*platform, &**source)).collect();
        self.write_signing_config(cosign);

        let [first_votes, second_votes] = BUILDERS.map(|builder| self.prepare_cosign_votes(cosign, builder));
        [
            oras.assemble_commands(&self.candidate, &sources),
            first_votes,
            second_votes,
            oras.tag_commands(&self.candidate, &TAGS),
            self.workload.cosign_verify_commands(cosign, &self.images),
        ]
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
