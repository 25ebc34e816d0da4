//! The jobs of `init` for GitHub and GitLab, with a second builder that votes after they have ended. The project also has a
//! variant with `allow-pending`, a description and a second registry. [`super::forge`] has late votes on a real Gitea.

use std::fs;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::{Auth, RegistryOptions};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, ProgramOutput, TestEnv, build_image, clean_command, quorate_program, run_git};
use serde_json::Value;

use super::actions::Checkout;
use super::forge_project::assert_contains;
use super::gitlab::GitLab;
use super::manual::{BRANCHES_PAGE, read_printed_block};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
pub(super) const LATE_VOTES_HINT: &str = "releases this version. Without a schedule, run this job again";
/// The builds of the image and of its variant.
const BUILDS: [&str; 2] = ["cp builds/app \"$RESULT\"", "cp builds/app-cuda \"$RESULT\""];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("late_votes::on_github", [Peer::Act], |[act]| release_on_github(act)),
        peers.trial("late_votes::on_gitlab", [Peer::Node, Peer::ForgeModules], release_on_gitlab),
        peers
            .trial("late_votes::the_steps_for_release_bots_start_the_workflow", [], |[]| run_steps_of_bots()),
    ]
}

/// The event that starts the jobs.
#[derive(Clone, Copy)]
enum Trigger<'a> {
    /// A release bot starts the jobs for this git tag.
    Bot(&'a str),
    Schedule,
    /// A maintainer enters this release.
    Manual {
        release: &'a str,
        roll_back: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Image {
    Main,
    Cuda,
}

/// The result of the jobs of one image.
struct JobRun {
    has_passed: bool,
    log: String,
}

impl JobRun {
    #[track_caller]
    fn assert_passed(self) -> String {
        assert!(self.has_passed, "{}", self.log);
        self.log
    }
}

struct Project<'a> {
    checkout: Checkout<'a>,
    /// The second registry.
    mirror: TestEnv,
    origin: &'static str,
}

impl<'a> Project<'a> {
    /// Runs `init` for the image and its variant, and requires a second builder for both.
    fn create(program: &'a Path, origin: &'static str, mirror_auth: Auth) -> Self {
        let checkout = Checkout::new(program, RegistryOptions::default());
        checkout.git(&["rm", "-q", "-r", ".github", ".forgejo", "quorate.toml", "*.key.pub"]);
        checkout.git(&["remote", "set-url", "origin", origin]);
        let mirror = TestEnv::new(RegistryOptions { auth: mirror_auth, ..RegistryOptions::default() });
        let project = Self { checkout, mirror, origin };

        let repository = project.checkout.env.repository();
        let init =
            ["init", "--offline", "--platform=amd64", "--job-image=a.example/ci:1", "--image", &repository];
        project
            .run(&[&init[..], &["--public-key=../github.key.pub", "--build", BUILDS[0]]].concat())
            .exits(0);
        let builder = ["policy", "add-builder", "home", "--operator=Home", "--public-key=../garnix.key.pub"];
        let policy = project.read("quorate.toml").replace("quorum = 1", "quorum = 2");
        let main_rule =
            policy[policy.find("[[image]]").unwrap()..policy.find("[[builder]]").unwrap()].to_owned();
        project.write("quorate.toml", &policy);
        project.run(&builder).exits(0);
        project.run(&[&init[..], &["--variant=cuda", "--build", BUILDS[1]]].concat()).exits(0);

        let names = format!("{}\"\nnames = [\"{repository}\"]", project.mirror.repository());
        let copy_rule = main_rule.replace(&format!("{repository}\""), &names);
        project.write("quorate.toml", &(project.read("quorate.toml") + &copy_rule));
        project
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.checkout.path("repository").join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        self.checkout.env.write(&format!("repository/{file}"), text);
    }

    #[track_caller]
    fn edit(&self, file: &str, old: &str, new: &str) {
        assert_contains(&self.read(file), old);
        self.write(file, &self.read(file).replacen(old, new, 1));
    }

    fn run(&self, words: &[&str]) -> ProgramOutput {
        ProgramOutput::from_command(self.command(quorate_program()).args(words))
    }

    /// A command in the checkout, with the Sigstore of the test bed.
    fn command(&self, program: &Path) -> Command {
        let mut command = clean_command(program);
        command.current_dir(self.checkout.path("repository"));
        command.env("HOME", self.checkout.env.folder());
        command
            .env("QUORATE_TRUSTED_ROOT", "trusted_root.json")
            .env("QUORATE_SIGNING_CONFIG", "signing_config.json");
        // Only the jobs can reach `origin`.
        command.env("QUORATE_POLICY", "quorate.toml").env("LOGIN", "mirror:copy-secret");
        command
    }

    /// Commits and tags a version with images of its own.
    fn tag(&self, version: &str) {
        for target in ["app", "app-cuda"] {
            let image = build_image(AMD64.0, &format!("{target} {version}")).docker_archive();
            self.checkout.env.write(&format!("repository/builds/{target}"), image);
        }
        self.checkout.git(&["add", "-A"]);
        self.checkout.git(&["commit", "-q", "-m", version]);
        self.checkout.git(&["tag", &format!("v{version}")]);
    }

    /// The second builder attests the checked-out version with the file `result`. The image of another target gives a
    /// dissent.
    fn attest(&self, image: Image, result: &str) -> ProgramOutput {
        let (prefix, target) = if image == Image::Main { ("git-", "app") } else { ("git-cuda-", "app-cuda") };
        let candidate =
            self.checkout.env.reference(&format!("{prefix}{}", self.checkout.git(&["rev-parse", "HEAD"])));
        let git_ref = format!("refs/tags/{}", self.checkout.git(&["describe", "--tags"]));
        let source = ["--source-uri", self.origin, "--ref", &git_ref, "--target", target];
        let mut words =
            [&["attest", &candidate, "--key=../garnix.key", "--result", result][..], &source].concat();
        words.extend((!result.ends_with(target)).then_some("--record-dissent"));
        self.run(&words)
    }

    /// Adds votes for a further version of the checked-out commit.
    fn vote_for_deleted_git_tag(&self, version: &str, builders: &[&str]) {
        let candidate =
            self.checkout.env.reference(&format!("git-{}", self.checkout.git(&["rev-parse", "HEAD"])));
        let git_ref = format!("--ref=refs/tags/v{version}");
        let stated = ["--result=builds/app", "--source-uri", self.origin, &git_ref, "--target=app"];
        for builder in builders {
            self.run(&[&["attest", &candidate, &format!("--key=../{builder}.key")][..], &stated].concat())
                .exits(0);
        }
    }

    fn resolve_in_mirror(&self, tag: &str) -> Option<String> {
        let run = self.run(&["resolve", &self.mirror.reference(tag), "--creds-env=LOGIN"]);
        (run.code == 0).then(|| run.stdout.trim().to_owned())
    }

    fn run_releases(&self, run: impl Fn(Image, Trigger<'_>) -> JobRun) {
        let env = &self.checkout.env;
        let start_pending = |image, version: &str| {
            let JobRun { has_passed, log } = run(image, Trigger::Bot(&format!("v{version}")));
            assert_eq!(has_passed, image == Image::Cuda, "{log}");
            assert_contains(&log, if has_passed { "pending: votes are missing" } else { LATE_VOTES_HINT });
            assert!(
                !log.contains("deploys sha256:") && !log.contains(&format!("deploys {}", env.host())),
                "{log}"
            );
        };

        // One scheduled run releases two versions, but not the variant, whose own job may need other reviewers.
        for version in ["1.0.0", "1.1.0"] {
            self.tag(version);
            start_pending(Image::Main, version);
            self.attest(Image::Main, "builds/app").exits(0);
        }
        self.vote_for_deleted_git_tag("11.0.0", &["github", "garnix"]);
        self.vote_for_deleted_git_tag("12.0.0", &["github"]);
        start_pending(Image::Cuda, "1.1.0");
        self.attest(Image::Cuda, "builds/app-cuda").exits(0);
        assert_eq!(env.tag_digest("latest"), None);

        // This version gets its votes, although its git tag is deleted.
        self.tag("9.0.0");
        start_pending(Image::Main, "9.0.0");
        self.attest(Image::Main, "builds/app").exits(0);
        self.checkout.git(&["tag", "--delete", "v9.0.0"]);

        let log = run(Image::Main, Trigger::Schedule).assert_passed();
        assert_contains(&log, "9.0.0 is skipped");
        let [first, second] = ["1.0.0", "1.1.0"].map(|version| env.tag_digest(version).expect(&log));
        assert_eq!([env.tag_digest("latest"), env.tag_digest("latest-cuda")], [Some(second.clone()), None]);
        assert_eq!(["1.0.0", "latest"].map(|tag| self.resolve_in_mirror(tag)), [Some(first), Some(second)]);
        let index = quorate_bed::client::get_manifest(&env.host(), "acme/app", "latest").unwrap().body;
        let index: Value = serde_json::from_slice(&index).unwrap();
        assert_eq!(index["annotations"]["org.opencontainers.image.description"], "A shop; $HOME");

        run(Image::Cuda, Trigger::Schedule).assert_passed();
        self.run(&["verify", &env.reference("1.1.0-cuda"), "--policy=quorate.toml"]).exits(0);

        // The job of a git tag neither waits for the other versions of its commit, nor releases them.
        self.checkout.git(&["reset", "--quiet", "--hard", "v1.1.0"]);
        run(Image::Main, Trigger::Bot("v1.1.0")).assert_passed();
        assert_eq!([env.tag_digest("11.0.0"), self.resolve_in_mirror("11.0.0")], [None, None]);

        self.roll_back_by_workflow(&run);

        // After the rollback, a fix for the older version gets its vote late, and the next version gets a dissent.
        for (version, result) in [("1.0.1", "builds/app"), ("1.2.0", "builds/app-cuda")] {
            self.tag(version);
            start_pending(Image::Main, version);
            self.attest(Image::Main, result);
        }
        let disputed = run(Image::Main, Trigger::Bot("v1.2.0"));
        assert!(!disputed.has_passed, "{}", disputed.log);
        assert_contains(&disputed.log, "a builder dissents");

        let scheduled = run(Image::Main, Trigger::Schedule);
        assert!(!scheduled.has_passed, "{}", scheduled.log);
        assert_contains(&scheduled.log, "a builder dissents about 1.2.0");
        let fix = env.tag_digest("1.0.1").expect(&scheduled.log);
        assert_eq!(
            ["latest", "1.0", "1.2.0"].map(|tag| env.tag_digest(tag)),
            [Some(fix.clone()), Some(fix), None]
        );
    }

    /// `latest` is on 1.1.0, also in the mirror.
    fn roll_back_by_workflow(&self, run: impl Fn(Image, Trigger<'_>) -> JobRun) {
        let env = &self.checkout.env;
        let assert_latest = |version: &str| {
            let expected = Some(env.tag_digest(version).unwrap());
            assert_eq!(
                [env.tag_digest("latest"), self.resolve_in_mirror("latest")],
                [expected.clone(), expected]
            );
        };

        let plain = run(Image::Main, Trigger::Manual { release: "1.0.0", roll_back: false });
        assert!(!plain.has_passed, "{}", plain.log);
        assert_contains(&plain.log, "the promotion has finished, but");
        assert_latest("1.1.0");

        run(Image::Main, Trigger::Manual { release: "1.0.0", roll_back: true }).assert_passed();
        assert_latest("1.0.0");
    }
}

fn release_on_github(act: &Path) {
    const WORKFLOWS: [&str; 2] =
        [".github/workflows/release-images.yml", ".github/workflows/release-images-app-cuda.yml"];

    let auth = Auth::Basic { user: "mirror".into(), password: "copy-secret".into() };
    let mut project = Project::create(act, "https://github.com/acme/app", auth);
    let key = fs::read_to_string(project.checkout.path("github.key")).unwrap();
    let secrets = [("REGISTRY_USERNAME", "robot"), ("REGISTRY_PASSWORD", "secret"), ("BUILDER_KEY", &key)];
    project.checkout.secrets = secrets.map(|(name, value)| (name, value.to_owned())).into();
    // The jobs pass the program on and hash it, which is much faster with a script.
    project.checkout.left = Some(Path::new(ROOT).join("tests/peers/actions/stubs/script"));
    project.checkout.adapt_for_act(&["quorate-images.yml", "quorate-release.yml"]);

    for workflow in WORKFLOWS {
        project.edit(workflow, "wait: 2h", "wait: 1s");
        project.edit(workflow, "# schedule:", "schedule:");
    }
    project.edit(WORKFLOWS[1], "      wait:", "      allow-pending: true\n      wait:");
    let later_job =
        read_printed_block("guides/promote.md", "needs: release").replace("./deploy", "echo deploys");
    let later_job = later_job.strip_prefix("jobs:\n").unwrap();
    project.write(WORKFLOWS[1], &(project.read(WORKFLOWS[1]) + later_job));
    project.edit(WORKFLOWS[0], "${{ github.event.repository.description }}", "A shop; $HOME");
    project.edit(
        WORKFLOWS[0],
        "      wait:",
        &format!("      copy-to: {}\n      wait:", project.mirror.repository()),
    );
    let copy_login = "      COPY_USERNAME: mirror\n      COPY_PASSWORD: copy-secret\n";
    project.write(WORKFLOWS[0], &(project.read(WORKFLOWS[0]) + copy_login));
    assert_only_one_job_moves_tags(&project.read(".github/workflows/quorate-release.yml"));

    let run_jobs = |image: Image, trigger: Trigger<'_>| {
        let Project { checkout, .. } = &project;
        let (event, git_ref) = match trigger {
            Trigger::Bot(git_tag) => ("workflow_dispatch", format!("refs/tags/{git_tag}")),
            Trigger::Schedule => ("schedule", "refs/heads/main".to_owned()),
            Trigger::Manual { .. } => ("workflow_dispatch", "refs/heads/main".to_owned()),
        };
        let mut options = vec![event.to_owned(), format!("--env=GITHUB_REF={git_ref}")];
        if let Trigger::Manual { release, roll_back } = trigger {
            options.extend([format!("--input=release={release}"), format!("--input=roll-back={roll_back}")]);
        }
        let file = checkout.path("repository").join(WORKFLOWS[image as usize]);
        let run =
            checkout.run_for(&options.iter().map(String::as_str).collect::<Vec<_>>(), file.to_str().unwrap());

        // Artifacts belong to one run.
        fs::remove_dir_all(checkout.path("artifacts")).unwrap();
        fs::create_dir(checkout.path("artifacts")).unwrap();
        let is_pending = run.log.contains("pending: votes are missing");
        assert!(
            !is_pending || !run.log.contains("/promote app"),
            "the promote job started for a pending release:\n{}",
            run.log
        );
        JobRun { has_passed: run.code == 0, log: run.log }
    };
    project.run_releases(run_jobs);
    deploy_only_newest_release(&project, run_jobs);
}

/// The variant has the printed job `deploy`.
fn deploy_only_newest_release(project: &Project<'_>, run: impl Fn(Image, Trigger<'_>) -> JobRun) {
    let env = &project.checkout.env;
    let release_late = |versions: &[&str]| {
        for version in versions {
            project.tag(version);
            run(Image::Cuda, Trigger::Bot(&format!("v{version}"))).assert_passed();
            project.attest(Image::Cuda, "builds/app-cuda").exits(0);
        }
        run(Image::Cuda, Trigger::Schedule).assert_passed()
    };

    let log = release_late(&["2.0.0", "1.1.1"]);
    let newest = env.tag_digest("latest-cuda").expect(&log);
    assert!(env.tag_digest("1.1.1-cuda").is_some(), "{log}");
    assert_contains(&log, &format!("deploys {}@{newest}", env.repository()));

    let log = release_late(&["2.1.0-rc.1"]);
    assert!(env.tag_digest("2.1.0-rc.1-cuda").is_some(), "{log}");
    assert!(!log.contains(&format!("deploys {}", env.host())), "{log}");
}

/// act has no reviewers, so this checks the text of the workflow. On GitHub, reviewers approve the job with the
/// `environment`.
fn assert_only_one_job_moves_tags(workflow: &str) {
    let (earlier_jobs, last_job) = workflow.split_once("\n  promote:\n").unwrap();
    assert_contains(last_job, "    environment: ${{ inputs.environment }}\n");
    assert_eq!(last_job.matches("runs-on:").count(), 1);
    assert_eq!(earlier_jobs.matches("/promote\n").count(), earlier_jobs.matches("dry-run: true\n").count());
}

fn release_on_gitlab([node, modules]: [&Path; 2]) {
    const FILES: [&str; 2] = [".gitlab/release-images.yml", ".gitlab/release-images-app-cuda.yml"];
    /// A job of the project, with the rules that `init` prints. It takes the artifacts of one job, because gitlab-ci-local
    /// copies those of several jobs at the same time, so that any of their files `quorate-index` can stay.
    const LATER_JOB: &str = r#"
deploy:
  stage: .post
  dependencies: ["quorate:promote"]
  rules:
    - { if: $CI_PIPELINE_SOURCE == "schedule" || $QUORATE_JOB_PARENT_SOURCE == "schedule", when: never }
    - { when: on_success }
  script:
    - digest="$(cat quorate-index)"; echo deploys "${digest:-nothing}"
"#;

    let project = Project::create(node, "https://gitlab.com/acme/app", Auth::None);
    for file in FILES {
        project.edit(file, "      builder:", "      wait: 1s\n      builder:");
    }
    project.edit(FILES[1], "      wait:", "      allow-pending: true\n      wait:");
    let inputs = format!(
        "      description: A shop; $HOME\n      copy-to: {}\n      wait:",
        project.mirror.repository()
    );
    project.edit(FILES[0], "      wait:", &inputs);

    project.run_releases(|image, trigger| {
        let mut gitlab = GitLab::new(&project.checkout, [node, modules]);
        gitlab.set("CI_PROJECT_URL", project.origin);
        let source = match trigger {
            Trigger::Bot(git_tag) => {
                gitlab.set("CI_COMMIT_TAG", git_tag);
                "pipeline"
            }
            Trigger::Schedule => "schedule",
            Trigger::Manual { release, roll_back } => {
                gitlab.set("RELEASE", release);
                gitlab.set("ROLL_BACK", &roll_back.to_string());
                let pipeline = gitlab.create_pipeline(&project.checkout);
                let run =
                    pipeline.write_jobs(&format!("include: {}\n", FILES[0])).run(&["quorate:move-latest"]);
                // A manual job must not block the pipeline, so its failure is only a warning there.
                let has_passed = run.has_passed && !run.log.contains("WARN  quorate:move-latest");
                return JobRun { has_passed, log: run.log };
            }
        };
        // The variables of a child pipeline, as the printed trigger job passes them on.
        gitlab.set("CI_PIPELINE_SOURCE", if image == Image::Main { source } else { "parent_pipeline" });
        if image == Image::Cuda {
            gitlab.set("QUORATE_JOB_PARENT_SOURCE", source);
        }

        let run = gitlab
            .create_pipeline(&project.checkout)
            .write_jobs(&format!("include: {}\n{LATER_JOB}", FILES[image as usize]))
            .run(&[]);
        assert_eq!(run.log.contains("quorate:build"), source != "schedule", "{}", run.log);
        assert_eq!(
            run.log.contains("deploys nothing"),
            source != "schedule" && run.has_passed && image == Image::Cuda,
            "{}",
            run.log
        );
        JobRun { has_passed: run.has_passed, log: run.log }
    });
}

/// A function stands in for `gh`. [`release_on_github`] runs the dispatch that it would request.
fn run_steps_of_bots() {
    let folder = tempfile::tempdir().unwrap();
    run_git(folder.path(), &["init", "--quiet"]);
    run_git(folder.path(), &["commit", "--quiet", "--allow-empty", "--message", "Release"]);
    run_git(folder.path(), &["tag", "v1.4.2"]);

    for bot in ["release-please", "semantic-release"] {
        let steps = read_printed_block(BRANCHES_PAGE, bot);
        let (_, script) = steps.rsplit_once("run: ").unwrap();
        let mut step = clean_command("bash");
        step.args(["-ec", &format!("gh() {{ echo \"$@\"; }}; {script}")]).current_dir(folder.path());
        step.env("GITHUB_REPOSITORY", "acme/app").envs(steps.contains("TAG: ").then_some(("TAG", "v1.4.2")));
        let request = ProgramOutput::from_command(&mut step).exits(0).stdout;
        assert_eq!(request, "workflow run release-images.yml --repo acme/app --ref v1.4.2\n", "{bot}");
    }
}
