//! Jobs that fetch the policy on a real Gitea, whose git repository is private.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::{Release, TestEnv, run_git};
use serde_json::json;

use super::actions::copy_folder;
use super::forge_project::{self, ForgeProject, RUNNER_LABELS, VotesIn, assert_contains};
use super::gitea::{Gitea, WorkflowRun, use_stand_ins};
use super::moved_pin::read_released_workflow;

const REPOSITORY: &str = "shop/app";
const WORKFLOW: &str = "release.yml";
/// The machine would store each login that git uses. The last step must find none.
const ACTION_STEPS: &str = r#"      - run: git config credential.helper "store --file=$RUNNER_TEMP/logins"
      - uses: ./.gitea/actions/promote
        with: { image: "IMAGE", expect-commit: any, trusted-root: root.json, wait: 2m }
      - uses: ./.gitea/actions/verify
        with: { image: "IMAGE", trusted-root: root.json }
      - uses: ./.gitea/actions/page
        with: { image: "IMAGE", trusted-root: root.json, page: .gitea/empty.html, release: "" }
      - run: test ! -s "$RUNNER_TEMP/logins" && ! GIT_TERMINAL_PROMPT=0 git ls-remote origin
"#;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Buildkit, Bwrap, ForgeModules, GiteaRunner, Node};
    let needs = [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit];
    vec![
        peers.trial("private_repository::a_waiting_job_follows_the_policy", needs, follow_policy),
        peers.trial("private_repository::the_actions_need_no_login_in_the_checkout", needs, lend_token),
        peers.trial("private_repository::new_and_released_jobs_of_init_work", needs, run_jobs_of_init),
    ]
}

/// The folder of `env` is the checkout of the maintainer.
struct PrivateProject<'a> {
    gitea: &'a Gitea,
    env: TestEnv,
}

impl<'a> PrivateProject<'a> {
    fn create(gitea: &'a Gitea) -> Self {
        gitea.call("POST", "orgs", &json!({ "username": "shop" }));
        let created = gitea.call("POST", "orgs/shop/repos", &json!({ "name": "app", "private": true }));

        let env = TestEnv::start().with_one_platform();
        run_git(env.folder(), &["init", "--quiet", "--initial-branch=main"]);
        run_git(env.folder(), &["remote", "add", "origin", created["clone_url"].as_str().unwrap()]);
        fs::create_dir_all(env.path(".gitea/workflows")).unwrap();
        Self { gitea, env }
    }

    fn push_changes(&self) {
        run_git(self.env.folder(), &["add", ".gitea", "quorate.toml", "root.json", "*.pub"]);
        run_git(self.env.folder(), &["commit", "--quiet", "--message=Change"]);
        self.gitea.push(self.env.folder(), "main");
    }

    /// Pushes a git tag whose job promotes a candidate with one vote. `inputs` are those of its checkout.
    fn start_job(&self, git_tag: &str, sequence: &str, inputs: &str) -> (Release, WorkflowRun<'a>) {
        let promote =
            "      - run: quorate promote IMAGE --fetch-policy --trusted-root root.json --wait 2m\n";
        self.start_steps(git_tag, sequence, inputs, promote)
    }

    /// Like [`Self::start_job`], with other steps after the checkout. In them, `IMAGE` stands for the candidate.
    fn start_steps(
        &self,
        git_tag: &str,
        sequence: &str,
        inputs: &str,
        steps: &str,
    ) -> (Release, WorkflowRun<'a>) {
        let release = self.env.candidate_with_one_vote(&format!("refs/tags/{git_tag}"), sequence);
        let workflow = format!(
            "on: {{ push: {{ tags: [v*] }} }}\njobs:\n  release:\n    runs-on: quorate\n    steps:\n      \
             - uses: actions/checkout@v7\n        with: {{ {inputs} }}\n{}",
            steps.replace("IMAGE", &release.reference)
        );
        let file = format!(".gitea/workflows/{WORKFLOW}");
        self.env.write(&file, workflow);
        use_stand_ins(&self.env.path(&file));
        self.push_changes();

        self.env.bed.registry.clear_requests();
        run_git(self.env.folder(), &["tag", git_tag]);
        self.gitea.push(self.env.folder(), git_tag);
        (release, self.gitea.find_run_of(REPOSITORY, WORKFLOW, git_tag))
    }

    /// The job only reaches the registry after it has read the policy.
    fn wait_until_job_waits(&self) {
        poll_until("the second attempt of the job", || {
            let requests = self.env.bed.registry.requests();
            requests.iter().filter(|request| request.path.ends_with(".q-garnix.0")).count() >= 2
        });
    }
}

fn follow_policy([gitea, modules, runner @ ..]: [&Path; 6]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner(runner, &RUNNER_LABELS);
    let project = PrivateProject::create(&gitea);
    let env = &project.env;

    let (_, run) = project.start_job("v0.9.0", "9", "persist-credentials: false");
    let log = run.wait_for_job("release", "failure");
    assert_contains(&log, "cannot fetch the policy");
    assert_contains(&log, "git needs a login");

    let (first, run) = project.start_job("v1.0.0", "10", "");
    project.wait_until_job_waits();
    env.vote(&first, "garnix", "refs/tags/v1.0.0", "10");
    assert_contains(&run.wait_for_job("release", "success"), "of `origin/main`, commit");
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&first.digest));

    let (second, run) = project.start_job("v1.1.0", "20", "");
    project.wait_until_job_waits();
    env.withdraw(&second);
    project.push_changes();
    env.vote(&second, "garnix", "refs/tags/v1.1.0", "20");
    assert_contains(&run.wait_for_job("release", "failure"), "(withdrawn)");
    assert_eq!([env.tag_digest("latest"), env.tag_digest("1.1.0")], [Some(first.digest), None]);
}

fn lend_token([gitea, modules, runner @ ..]: [&Path; 6]) {
    const NO_LOGIN: &str = "persist-credentials: false";

    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner(runner, &RUNNER_LABELS);
    let project = PrivateProject::create(&gitea);
    let env = &project.env;
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    copy_folder(&root.join(".github/actions"), &env.path(".gitea/actions"));
    fs::copy(root.join("crates/page/page.html"), env.path(".gitea/empty.html")).unwrap();

    let (first, run) = project.start_steps("v1.0.0", "10", NO_LOGIN, ACTION_STEPS);
    project.wait_until_job_waits();
    env.vote(&first, "garnix", "refs/tags/v1.0.0", "10");
    let log = run.wait_for_job("release", "success");
    assert_eq!(log.matches("of `origin/main`, commit").count(), 3, "{log}");
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&first.digest));

    let (second, run) = project.start_steps("v1.1.0", "20", NO_LOGIN, ACTION_STEPS);
    project.wait_until_job_waits();
    env.withdraw(&second);
    project.push_changes();
    env.vote(&second, "garnix", "refs/tags/v1.1.0", "20");
    assert_contains(&run.wait_for_job("release", "failure"), "(withdrawn)");
    assert_eq!([env.tag_digest("latest"), env.tag_digest("1.1.0")], [Some(first.digest), None]);
}

fn run_jobs_of_init([gitea, modules, runner, node, bwrap, buildkit]: [&Path; 6]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = ForgeProject::create(&gitea, buildkit);
    project.write("Dockerfile", "FROM scratch\nCOPY message /\n");
    project.adopt_quorate(&["--platform=amd64"]);
    gitea.call("PATCH", &format!("repos/{REPOSITORY}"), &json!({ "private": true }));
    let look_for_late_votes = || {
        gitea.start_workflow(REPOSITORY, "release-images.yml", &json!({})).wait_for_job("release", "success")
    };

    let run = project.push_version("1.0.0");
    project.finish_release(&run, "1.0.0", VotesIn::ProjectRepository);
    // The job that signs has no login in its checkout.
    assert_contains(&run.wait_for_job("image-amd64", "success"), "of `origin/main`, commit");
    assert_contains(&run.wait_for_job("release", "success"), "of `origin/main`, commit");
    look_for_late_votes();

    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/workflows/late-votes");
    copy_folder(&released, &project.checkout().join(".forgejo/quorate/late-votes"));
    project.write(forge_project::WORKFLOW, &read_released_workflow("gitea", gitea.host()));
    use_stand_ins(&project.checkout().join(forge_project::WORKFLOW));
    let run = project.push_version("1.0.1");
    project.finish_release(&run, "1.0.1", VotesIn::ProjectRepository);
    look_for_late_votes();
}
