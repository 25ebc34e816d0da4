//! The life of a project on a real Gitea with its real runner and BuildKit, from `quorate init` to a withdrawal.
//!
//! The tests follow the steps that `init` prints. They only add the variables for their own Sigstore, and stand-ins for
//! the third-party actions.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::image;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{PASSWORD, USER};
use quorate_support::peers::services::cosign_command;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command, describe_cell};
use serde_json::{Value, json};

use super::forge_project::VotesIn::{OwnRepository, ProjectRepository};
use super::forge_project::{
    ForgeProject, ORGANISATION, REPOSITORY, RUNNER_LABELS, SECOND_ACCOUNT, SECOND_BUILDER, WORKFLOW,
    assert_contains,
};
use super::gitea::{Gitea, WorkflowRun, use_stand_ins};
use super::late_votes::LATE_VOTES_HINT;
use super::manual::{read_printed_block, replace_printed};
use super::new_platform::{list_platforms, require_arm64};
use super::untidy_project::{add_dockerfile, add_earlier_job};

const DOCKERFILE: &str = "FROM scratch\nCOPY message model.bin theme/*.css /\n";
/// A line of the build script with which each build gives another image.
const ADD_TIME: &str = "date +%s%N >>message\n";
/// Three schedules: the schedule of `init`, a date that no test reaches, and each minute.
const SCHEDULE: &str = "cron: '17 */3 * * *'";
const NO_SCHEDULE: &str = "cron: '0 0 29 2 *'";
const EACH_MINUTE: &str = "cron: '* * * * *'";
const BOT_WORKFLOW: &str = "on: workflow_dispatch\njobs:\n  tag:\n    runs-on: linux-amd64\n    steps:\n      - run: npx semantic-release\n";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Buildkit, Bwrap, Cosign, ForgeModules, GitLfs, GiteaRunner, Node, Skopeo};
    let needs = [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit, Cosign, Skopeo, GitLfs];
    vec![
        peers.trial("forge::each_release_of_a_project_stays_pullable", needs, release_on_gitea),
        peers.trial("forge::a_late_vote_still_releases", needs, release_after_late_votes),
        peers.trial("forge::each_kind_of_run_copies_its_release", needs, copy_each_release),
        peers.trial("forge::a_variant_is_released_next_to_its_image", needs, release_variant),
        peers.trial("forge::the_steps_after_the_first_release_work", needs, follow_later_steps),
    ]
}

fn release_on_gitea([gitea, modules, runner, node, bwrap, buildkit, cosign, skopeo, _]: [&Path; 9]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    project.write("Dockerfile", DOCKERFILE);
    project.add_submodule_and_lfs_file();
    project.follow_steps_of_init();

    // The first build is not reproducible. When its jobs run again, the candidate tags move to other images.
    project.edit("build-image", "set -eu\n", &format!("set -eu\n{ADD_TIME}"));
    let first = project.push_version("0.9.0");
    project.finish_release(&first, "0.9.0", ProjectRepository);
    first.rerun_all_jobs();
    assert_contains(&first.wait_for_job("release", "failure"), "tag-immutable");
    project.pull_releases(skopeo);

    project.edit("build-image", ADD_TIME, "");
    let reproducible = project.push_version("1.0.0");
    project.finish_release(&reproducible, "1.0.0", ProjectRepository);
    run_successfully(&mut project.find_printed_command("rebuild --check"));
    for (file, text) in [("site.css", "style"), ("model.bin", "weights")] {
        assert_eq!(project.read_released_file(skopeo, "1.0.0", file), text);
    }
    project.add_second_builder();
    project.run_second_builder("1.0.0", OwnRepository);

    project.require_two_votes_and_a_record();
    let agreed = project.push_version("1.1.0");
    project.cast_second_vote(&agreed, "1.1.0", OwnRepository);
    project.finish_release(&agreed, "1.1.0", OwnRepository);
    run_successfully(&mut project.find_printed_command("--votes-from"));
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.0", "1.0.0")]);
    project.verify_record(cosign);

    project.let_second_builder_push();
    project.start_hotfix_branch();
    // The jobs of the hotfix must count the votes of 1.1.0, too.
    project.git(&["checkout", "--quiet", "main", "--", WORKFLOW]);
    // A backport needs no copies of the actions.
    project.git(&["rm", "--quiet", "-r", ".forgejo/quorate"]);
    let hotfix = project.push_version("1.0.1");
    project.git(&["checkout", "--quiet", "main"]);
    project.cast_second_vote(&hotfix, "1.0.1", ProjectRepository);
    project.finish_release(&hotfix, "1.0.1", ProjectRepository);
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.0", "1.0.1")]);

    project.withdraw("1.1.0");
    gitea
        .start_workflow(REPOSITORY, "release-images.yml", &json!({ "release": "1.0.1" }))
        .wait_for_job("release", "success");
    project.assert_tags([("latest", "1.0.1"), ("1", "1.0.1"), ("1.0", "1.0.1")]);
    assert_contains(&project.verify("1.1.0", OwnRepository).exits(1).stdout, "withdrawn");

    project.protect_release_of_older_program("1.0.1");
    project.remove_candidates();
    project.pull_releases(skopeo);
    let verdict = project.verify("latest", ProjectRepository).exits(0).json();
    for platform in ["linux/amd64", "linux/arm64"] {
        assert_eq!(
            ["gitea", SECOND_BUILDER].map(|builder| describe_cell(&verdict, platform, builder)),
            ["counted"; 2]
        );
    }
}

/// The second builder only votes after each release job has ended.
fn release_after_late_votes([gitea, modules, runner, node, bwrap, buildkit, ..]: [&Path; 9]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    add_dockerfile(&project.checkout());
    fs::create_dir_all(project.checkout().join(".gitea/workflows")).unwrap();
    project.write(".gitea/workflows/bot.yml", BOT_WORKFLOW);
    project.adopt_quorate(&["--platform=amd64"]);
    add_earlier_job(&project.checkout().join(WORKFLOW), "build-amd64", "actions/upload-artifact@v3");
    use_stand_ins(&project.checkout().join(WORKFLOW));
    project.edit(WORKFLOW, "'2h'", "'1s'");
    project.edit(WORKFLOW, SCHEDULE, NO_SCHEDULE);
    let deploy =
        read_printed_block("guides/promote.md", "needs: release").replace("./deploy", "echo deploys");
    let deploy = replace_printed(&deploy, "ubuntu-24.04", "quorate");
    project.write(WORKFLOW, &(project.read(WORKFLOW) + deploy.strip_prefix("jobs:\n").unwrap()));

    let first = project.release_as_bot("1.0.0");
    project.finish_release(&first, "1.0.0", ProjectRepository);
    project.add_second_builder();
    project.let_second_builder_push();
    project.run_second_builder("1.0.0", ProjectRepository);
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");
    project.edit(WORKFLOW, "# schedule:", "schedule:");

    let candidate = project.push_pending_version("1.1.0");
    project.start_late_job().wait_for_job("release", "success");
    assert!(!project.list_tags().contains(&"1.1.0".to_owned()));
    project.run_second_builder(&candidate, ProjectRepository);
    let scheduled = project.wait_for_schedule();
    project.finish_release(&scheduled, "1.1.0", ProjectRepository);
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.1", "1.1.0")]);
    assert_contains(
        &scheduled.wait_for_job("deploy", "success"),
        &format!("/app@{}", project.resolve("latest")),
    );

    let enter_release = |inputs: Value| gitea.start_workflow(REPOSITORY, "release-images.yml", &inputs);
    let log = enter_release(json!({ "release": "1.0.0" })).wait_for_job("release", "failure");
    assert_contains(&log, "error: the promotion has finished, but another release has `1`, `latest`");
    project.assert_tags([("latest", "1.1.0"), ("1", "1.1.0"), ("1.0", "1.0.0")]);
    enter_release(json!({ "release": "1.0.0", "roll-back": "true" })).wait_for_job("release", "success");
    project.assert_tags([("latest", "1.0.0"), ("1", "1.0.0"), ("1.1", "1.1.0")]);

    // After the rollback, a fix for the older version gets its vote late, and the next version gets a dissent.
    let fix = project.push_pending_version("1.0.1");
    project.run_second_builder(&fix, ProjectRepository);
    let disputed = project.push_pending_version("1.2.0");
    project.record_dissent(&disputed, "1.2.0");

    let log = project.start_late_job().wait_for_job("release", "failure");
    assert_contains(&log, "a builder dissents about 1.2.0");
    assert!(!project.list_tags().contains(&"1.2.0".to_owned()));
    project.releases.insert("1.0.1", project.resolve(&fix));
    project.assert_tags([("latest", "1.0.1"), ("1", "1.0.1"), ("1.1", "1.1.0")]);

    // The rollback lasts without a withdrawal of 1.1.0.
    project.withdraw(&disputed);
    project.start_late_job().wait_for_job("release", "success");
    project.assert_tags([("latest", "1.0.1"), ("1", "1.0.1"), ("1.0", "1.0.1")]);

    // A merged withdrawal needs no further step.
    project.withdraw("1.0.1");
    project.start_late_job().wait_for_job("release", "success");
    project.assert_tags([("latest", "1.0.0"), ("1", "1.0.0"), ("1.0", "1.0.0")]);
}

fn copy_each_release([gitea, modules, runner, node, bwrap, buildkit, ..]: [&Path; 9]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    project.write("Dockerfile", "FROM scratch\nCOPY message /\n");
    project.adopt_quorate(&["--platform=amd64"]);
    project.edit(WORKFLOW, "'2h'", "'1s'");

    let [original, copy] = [REPOSITORY, "shop/copy"].map(|path| format!("{}/{path}", gitea.host()));
    let policy = project.read("quorate.toml");
    let rule = &policy[policy.find("[[image]]").unwrap()..policy.find("[[builder]]").unwrap()];
    let rule = replace_printed(
        rule,
        &format!("= \"{original}\""),
        &format!("= \"{copy}\"\nnames = [\"{original}\"]"),
    );
    project.write("quorate.toml", &(policy + &rule));
    let [before, after] = ["QUORATE_TO=", "QUORATE_PROMOTE_REF:"].map(|text| {
        replace_printed(&read_printed_block("reference/promotion.md", text), "docker.io/acme/app", &copy)
    });
    let promote = "      - id: promote\n";
    project
        .write(WORKFLOW, &(replace_printed(&project.read(WORKFLOW), promote, &(before + promote)) + &after));
    let assert_latest_of_copy = |project: &ForgeProject<'_>, version: &str| {
        let copied = project.run(&["resolve", &format!("{copy}:latest")]).exits(0).stdout;
        assert_eq!(copied.trim(), project.resolve(version), "{version}");
    };

    project.push_version("1.0.0").wait_for_job("release", "success");
    assert_latest_of_copy(&project, "1.0.0");

    project.add_second_builder();
    project.let_second_builder_push();
    project.run_second_builder("1.0.0", ProjectRepository);
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");
    let candidate = project.push_pending_version("1.1.0");
    project.run_second_builder(&candidate, ProjectRepository);
    project.start_late_job().wait_for_job("release", "success");
    assert_latest_of_copy(&project, "1.1.0");

    let rollback = json!({ "release": "1.0.0", "roll-back": "true" });
    gitea.start_workflow(REPOSITORY, "release-images.yml", &rollback).wait_for_job("release", "success");
    assert_latest_of_copy(&project, "1.0.0");
}

/// Both images of one git tag get the vote of a second builder that runs the printed commands.
fn release_variant([gitea, modules, runner, node, bwrap, buildkit, _, skopeo, _]: [&Path; 9]) {
    const VARIANT_WORKFLOW: &str = "release-images-app-cuda.yml";

    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    project.write(
        "Dockerfile",
        "FROM scratch\nLABEL org.opencontainers.image.description=\"A shop\"\nCOPY message /\n",
    );
    project.write("Dockerfile.cuda", "FROM scratch\nCOPY message /cuda\n");
    project.adopt_quorate(&["--platform=amd64", "--build=Dockerfile"]);
    project.add_second_builder();
    project.let_second_builder_push();
    let main_advice = project.advice.replace(" --every ", " --target app --every ");
    project.adopt_quorate(&["--platform=amd64", "--build=Dockerfile.cuda", "--variant=cuda"]);
    assert_contains(&project.advice, "add `--target app` to its command");

    let main = project.push_version("1.0.0");
    project.finish_release(&main, "1.0.0", ProjectRepository);
    project.finish_release(
        &gitea.find_run_of(REPOSITORY, VARIANT_WORKFLOW, "v1.0.0"),
        "1.0.0-cuda",
        ProjectRepository,
    );
    project.assert_tags([("latest", "1.0.0"), ("latest-cuda", "1.0.0-cuda"), ("1-cuda", "1.0.0-cuda")]);
    assert_eq!(project.read_released_file(skopeo, "latest", "message"), "1.0.0");
    assert_eq!(project.read_released_file(skopeo, "latest-cuda", "cuda"), "1.0.0");
    let mut inspect = clean_command(skopeo);
    inspect.args([
        "inspect",
        "--raw",
        "--tls-verify=false",
        "--no-creds",
        &format!("docker://{}", project.image("latest")),
    ]);
    assert_contains(&String::from_utf8(run_successfully(&mut inspect)).unwrap(), "A shop");

    project.run_second_builder("latest-cuda", ProjectRepository);
    project.advice = main_advice;
    project.run_second_builder("latest", ProjectRepository);
}

/// A limited token, a backport whose second vote is in another repository, a withdrawn candidate, and a new platform.
fn follow_later_steps([gitea, modules, runner, node, bwrap, buildkit, ..]: [&Path; 9]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    project.write("Dockerfile", "FROM scratch\nCOPY message /\n");
    project.adopt_quorate(&["--platform=amd64"]);
    project.edit(WORKFLOW, "'2h'", "'1s'");
    project.replace_token_of_init();
    let first = project.push_version("1.0.0");
    project.finish_release(&first, "1.0.0", ProjectRepository);

    project.add_second_builder();
    project.run_second_builder("1.0.0", OwnRepository);
    project.edit("quorate.toml", "quorum = 1", "quorum = 2");
    project.push_changes("Require two builders");

    // The jobs of a backport only count the second vote if its branch names the repository too.
    project.start_hotfix_branch();
    let [blind, fixed] = [("1.0.1", false), ("1.0.2", true)].map(|(version, names_repository)| {
        project.git(&["checkout", "--quiet", "hotfix"]);
        if names_repository {
            project.git(&["checkout", "--quiet", "main", "--", WORKFLOW]);
        }
        let candidate = project.push_pending_version(version);
        project.git(&["checkout", "--quiet", "main"]);
        project.run_second_builder(&candidate, OwnRepository);
        let run = gitea.find_run(REPOSITORY, &format!("v{version}"));
        run.rerun_all_jobs();
        (run, candidate)
    });
    assert_contains(&blind.0.wait_for_job("release", "failure"), "votes are missing");
    project.finish_release(&fixed.0, "1.0.2", OwnRepository);

    project.verify(&blind.1, OwnRepository).exits(0);
    project.withdraw(&blind.1);
    assert_contains(&project.verify(&blind.1, OwnRepository).exits(1).stdout, "withdrawn");

    project.add_arm64();
    let grown = project.push_version("1.1.0");
    project.cast_second_vote(&grown, "1.1.0", OwnRepository);
    project.finish_release(&grown, "1.1.0", OwnRepository);
    for (tag, platforms) in [("1.0.2", &["linux/amd64"][..]), ("latest", &["linux/amd64", "linux/arm64"])] {
        assert_eq!(list_platforms(&project.verify(tag, OwnRepository).exits(0).json()), platforms, "{tag}");
    }
}

impl<'a> ForgeProject<'a> {
    /// Gives the jobs the token of an account that can only write the packages of the organisation, and deletes the first token.
    fn replace_token_of_init(&self) {
        const ACCOUNT: &str = "packages";

        self.gitea.create_account(ACCOUNT);
        self.let_account_push(ACCOUNT);
        self.add_secret("REGISTRY_TOKEN", &self.gitea.create_token(ACCOUNT, "write:package"));
        self.gitea.delete_token(USER, &format!("quorate {REPOSITORY} "));
    }

    /// Follows "Add a platform" for the policy, the jobs and the second builder.
    fn add_arm64(&self) {
        let time = self.git(&["log", "-1", "--format=%ct"]);
        self.write("quorate.toml", &require_arm64(&self.read("quorate.toml"), &time));

        let workflow = self.read(WORKFLOW);
        let [start, end] = ["\n  build-amd64:\n", "\n  release:\n"].map(|job| workflow.rfind(job).unwrap());
        let copies = workflow[start..end].replace("amd64", "arm64").replace("x86_64", "aarch64");
        self.write(WORKFLOW, &[&workflow[..end], &copies, &workflow[end..]].concat());
        self.edit(WORKFLOW, "needs: [image-amd64]", "needs: [image-amd64, image-arm64]");
        self.edit(WORKFLOW, "--suffix amd64", "--suffix amd64,arm64");
        // The second builder now votes while the job waits.
        self.edit(WORKFLOW, "'1s'", "'2h'");
    }

    /// Creates the branch `hotfix` at 1.0.0. The owner of the second builder adds it to the check of the source.
    fn start_hotfix_branch(&mut self) {
        self.git(&["checkout", "--quiet", "-b", "hotfix", "v1.0.0"]);
        self.advice = replace_printed(&self.advice, " --source ", " --on-branch main,hotfix --source ");
    }

    /// Pushes a git tag that starts no workflow, and runs the line that `init` printed for the bot.
    fn release_as_bot(&self, version: &str) -> WorkflowRun<'a> {
        let git_tag = format!("v{version}");
        self.write("message", version);
        self.push_changes("Release [skip ci]");
        let identity = ["-c", "user.name=bot", "-c", "user.email=bot@r.example"];
        run_successfully(self.command("git").args(identity).args(["tag", "--message", version, &git_tag]));
        self.gitea.push(&self.checkout(), &git_tag);

        let line = self.advice.lines().find(|line| line.contains("/dispatches")).expect(&self.advice);
        let mut step = self.command("sh");
        step.args(["-ec", line]).env("TOKEN", self.gitea.create_token(USER, "write:repository"));
        step.env("GITHUB_SERVER_URL", format!("http://{}", self.gitea.host()))
            .env("GITHUB_REPOSITORY", REPOSITORY);
        self.gitea.find_new_run(REPOSITORY, "workflow_dispatch", || drop(run_successfully(&mut step)))
    }

    /// Pushes a version whose jobs fail for a missing vote. Returns the tag of its candidate.
    fn push_pending_version(&self, version: &str) -> String {
        assert_contains(&self.push_version(version).wait_for_job("release", "failure"), LATE_VOTES_HINT);
        assert!(!self.list_tags().contains(&version.to_owned()));
        format!("git-{}", self.git(&["rev-parse", "HEAD"]))
    }

    /// Starts the workflow by hand and without an input, which does the same as the schedule.
    fn start_late_job(&self) -> WorkflowRun<'a> {
        self.gitea.start_workflow(REPOSITORY, "release-images.yml", &json!({}))
    }

    /// Lets Gitea start the workflow at the next minute, and waits for the end of this run.
    fn wait_for_schedule(&self) -> WorkflowRun<'a> {
        let run = self.gitea.find_new_run(REPOSITORY, "schedule", || {
            self.edit(WORKFLOW, NO_SCHEDULE, EACH_MINUTE);
            self.push_changes("Look for late votes each minute");
        });
        run.wait_for_job("release", "success");
        self.edit(WORKFLOW, EACH_MINUTE, NO_SCHEDULE);
        self.push_changes("End the schedule");
        run
    }

    /// The second builder signs that it got another image from the checked-out commit.
    fn record_dissent(&self, candidate: &str, version: &str) {
        let other = self.home.path().join("other.tar");
        fs::write(&other, quorate_support::build_image("amd64", "other").docker_archive()).unwrap();
        let key = self.home.path().join(SECOND_ACCOUNT).join("basement.key");
        let attest = [
            "attest",
            &self.image(candidate),
            &format!("--result={}", other.display()),
            &format!("--key={}", key.display()),
            &format!("--ref=refs/tags/v{version}"),
            "--target=app",
            "--signing-config=signing_config.json",
            "--record-dissent",
        ];
        let attested = self.run_with_login(&attest);
        assert_eq!(
            self.verify(candidate, ProjectRepository).json()["verdict"],
            "dissent",
            "{}",
            attested.stderr
        );
    }

    /// Runs a command in the maintainer's checkout, with a login that can push.
    fn run_with_login(&self, arguments: &[&str]) -> ProgramOutput {
        let mut command = self.quorate(arguments);
        command.args(["--policy=quorate.toml", "--trusted-root=trusted_root.json"]);
        ProgramOutput::from_command(command.env("HOME", self.home.path().join(SECOND_ACCOUNT)))
    }

    /// `init` creates the key and the token, stores both, and protects the git tags.
    fn follow_steps_of_init(&mut self) {
        self.run_init(&format!("{USER}:wrong"), &[]).exits(2).fails_with("refused the login");
        self.unprotect_all_refs();
        self.run_init(&format!("{USER}:{PASSWORD}"), &[])
            .exits(2)
            .fails_with("no rule protects all branches");
        assert_eq!(
            self.gitea.call("GET", &format!("repos/{REPOSITORY}/actions/secrets"), &Value::Null),
            json!([])
        );
        assert!(!self.checkout().join("quorate.toml").exists());

        self.protect_all_refs();
        let advice = self.run_init(&format!("{USER}:{PASSWORD}"), &[]).exits(0).stderr;
        let steps = [
            "every branch can read the secrets",
            "2. provide a runner",
            "3. the jobs fetch",
            "4. if a release bot",
            "5. commit the files",
            "6. build twice",
            "7. release:",
        ];
        for text in steps.into_iter().chain(RUNNER_LABELS) {
            assert_contains(&advice, text);
        }
        let rules = self.gitea.call("GET", &format!("repos/{REPOSITORY}/tag_protections"), &Value::Null);
        assert_eq!(
            (&rules[1]["name_pattern"], &rules[1]["whitelist_usernames"]),
            (&json!("v*"), &json!([USER]))
        );

        // A second run changes no secret.
        for file in ["quorate.toml", WORKFLOW] {
            fs::remove_file(self.checkout().join(file)).unwrap();
        }
        self.adopt_quorate(&[]);
        assert_contains(&self.advice, "BUILDER_KEY was not stored: the secret exists already");
    }

    /// Gives the account of the second builder write access to the packages of the organisation.
    pub(crate) fn let_second_builder_push(&self) {
        self.let_account_push(SECOND_ACCOUNT);
    }

    fn let_account_push(&self, account: &str) {
        let team = json!({ "name": account, "units_map": { "repo.packages": "write" } });
        let team = self.gitea.call("POST", &format!("orgs/{ORGANISATION}/teams"), &team);
        self.gitea.call("PUT", &format!("teams/{}/members/{account}", team["id"]), &Value::Null);
    }

    fn require_two_votes_and_a_record(&self) {
        self.edit("quorate.toml", "quorum = 1", "quorum = 2");
        self.run(&["key", "generate", "../record.key"]).exits(0);
        self.write("record.key.pub", &self.read("../record.key.pub"));
        self.add_secret("RECORD_KEY", &self.read("../record.key"));
        self.edit(WORKFLOW, "promote \"$IMAGE\"", "promote \"$IMAGE\" --record --key env:RECORD_KEY");
        self.edit(WORKFLOW, "      LOGIN:", "      RECORD_KEY: ${{ secrets.RECORD_KEY }}\n      LOGIN:");
        self.push_changes("Require two builders");
    }

    fn verify_record(&self, cosign: &Path) {
        let mut command = cosign_command(cosign, self.home.path());
        command.args(["verify-attestation", "--type=https://slsa.dev/verification_summary/v1"]);
        command.args(["--key=record.key.pub", "--trusted-root=trusted_root.json", &self.image("latest")]);
        run_successfully(command.current_dir(self.checkout()));
    }

    fn withdraw(&self, version: &str) {
        let options = ["--reason=a fault", "--trusted-root=trusted_root.json"];
        self.run(&[&["policy", "withdraw", &self.image(version)][..], &options].concat()).exits(0);
        self.push_changes("Withdraw a release");
    }

    /// Older versions of `quorate` stored no image by its digest. One more promotion does that, although no tag moves.
    fn protect_release_of_older_program(&self, version: &str) {
        for platform in
            self.verify(version, ProjectRepository).exits(0).json()["platforms"].as_array().unwrap()
        {
            let copy =
                format!("packages/{ORGANISATION}/container/app/{}", platform["digest"].as_str().unwrap());
            self.gitea.call("DELETE", &copy, &Value::Null);
        }
        let report = self.run_with_login(&["promote", &self.image(version), "--output=json"]).exits(0).json();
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
            let mut copy = clean_command(skopeo);
            copy.args(["copy", "--all", "--insecure-policy", "--src-tls-verify=false", "--src-no-creds"]);
            copy.arg(format!("docker://{}", self.image(version)));
            run_successfully(copy.arg(format!("dir:{}", folder.path().display())));
            let index = fs::read(folder.path().join("manifest.json")).unwrap();
            assert_eq!(&image::digest(&index), digest);
            assert_contains(&String::from_utf8(index).unwrap(), "org.opencontainers.image.created");
        }
    }
}
