//! A fork, a mirror, a folder that the release has chosen and an unpacked archive approve nothing (invariant 9).

use quorate_support::git_server::GitServer;
use quorate_support::{ProgramOutput, SOURCE};
use snapbox::str;

use super::remote_project::RemoteProject;
use super::steps::list_writes;

const VERIFY: &str = "quorate verify APP:git-10 --fetch-policy";
const PREVIEW: &str = "quorate promote APP:git-10 --dry-run";
/// The commands that approve or write a release. Each reads its policy before it checks its other arguments.
const GATES: [&str; 8] = [
    "quorate promote APP:git-10",
    "quorate promote APP:git-10 --fetch-policy --policy quorate.toml",
    "quorate publish APP --to APP-public",
    "quorate anchor submit APP:git-10 --key $HOME/github.key",
    "quorate pack APP:git-10 --out $HOME/pack",
    VERIFY,
    "quorate audit $HOME/pod.yaml --fetch-policy",
    "quorate verify APP:git-10 --fetch-policy --policy-digest $(quorate policy check | sed -n '1s/policy //p')",
];

/// `copy.git` is a mirror of the forge from before the withdrawal of 1.0.0, and `fork.git` is such a copy without a remote.
fn start_with_outdated_copies() -> RemoteProject {
    let (project, release) = RemoteProject::start_with_laptop();
    let copies = "git clone -q --mirror forge copy.git; git clone -q --bare forge fork.git; git -C fork.git remote remove origin";
    project.run_in(".", copies).exits(0);
    project.env.withdraw(&release);
    project.push_policy();
    project
}

/// The policy lists the project in `sources`, and git reaches `forge` under its SSH address.
fn list_forge_in_sources(project: &RemoteProject) {
    let tool = format!("{}-tool", project.env.repository());
    let rule = format!("[[image]]\nrepository = '{tool}'\nplatforms = ['linux/amd64']\nquorum = 2\n");
    project.env.append_to_policy(&format!("{rule}sources = ['{SOURCE}']\n"));
    project.push_policy();

    let lines = "git config --global url.$PWD/forge.insteadOf git@github.com:acme/app.git";
    project.run_in(".", lines).exits(0);
}

/// Returns the refusal of `verify`.
#[track_caller]
fn assert_gates_stop(project: &RemoteProject, folder: &str, problem: &str) -> ProgramOutput {
    project.env.bed.registry.clear_requests();
    for command in GATES {
        project.run_in(folder, command).exits(2).fails_with(problem);
    }
    assert_eq!(list_writes(&project.env), Vec::<String>::new());

    for command in ["quorate status APP", "quorate policy check --fetch-policy"] {
        let run = project.run_in(folder, command).exits(0);
        assert!(!run.stderr.contains("warning"), "{}", run.stderr);
    }
    project.run_in(folder, VERIFY)
}

/// Runs the commands of the last hint.
fn follow_hint(project: &RemoteProject, folder: &str, refusal: &ProgramOutput) -> ProgramOutput {
    let (_, hint) = refusal.stderr.rsplit_once("hint: ").unwrap();
    project.run_in(folder, hint.split_once('\n').unwrap().1)
}

/// Each set-up ends in a folder in which `promote` and `verify` approve 1.0.0 by the policy of `origin`.
#[track_caller]
fn assert_ordinary(project: &RemoteProject, set_ups: &[&str]) {
    for set_up in set_ups {
        let run = project.run_in(".", &format!("rm -rf clone other; {set_up}\n{PREVIEW}; {VERIFY}")).exits(0);
        assert!(
            run.stderr.contains("of `origin/trunk`") && !run.stderr.contains("warning"),
            "{set_up}: {}",
            run.stderr
        );
    }
}

#[test]
fn a_fork_approves_nothing_that_its_project_has_withdrawn() {
    let project = start_with_outdated_copies();
    project
        .run_in("laptop", "git remote set-url origin ../fork.git; git remote add upstream ../forge")
        .exits(0);

    let refusal =
        assert_gates_stop(&project, "laptop", "this clone has a remote `upstream`").shows(str![[r#"
--- stderr
error: this clone has a remote `upstream`, so `origin/trunk` may have the outdated policy of a fork

hint: if `origin` has the project's current policy, add `--fetch-policy --policy-ref origin/HEAD`
hint: name the project's remote:
quorate verify server1.example/acme/app:git-10 --fetch-policy --policy-ref upstream/HEAD
--- exit code 2

"#]]);
    follow_hint(&project, "laptop", &refusal).exits(1).notes("withdrawn");

    for choice in
        ["--fetch-policy --policy-ref origin/HEAD", "--policy quorate.toml", "--policy-ref origin/trunk"]
    {
        let run = project.run_in("laptop", &format!("{PREVIEW} {choice}")).exits(0);
        assert!(!run.stderr.contains("upstream"), "{}", run.stderr);
    }
}

#[test]
fn the_sources_of_the_policy_tell_the_project_from_a_fork() {
    let (project, _) = RemoteProject::start_with_laptop();
    list_forge_in_sources(&project);
    let fork = "git clone -q --bare forge fork.git; git -C fork.git remote remove origin; git clone -q fork.git own
        cd own; git remote add upstream https://vendor.example/base; git remote add acme git@github.com:acme/app.git";
    project.run_in(".", fork).exits(0);

    let refusal = assert_gates_stop(
        &project,
        "own",
        "the policy's `sources` lists the remote `acme`, and not `origin`",
    );
    follow_hint(&project, "own", &refusal).exits(0).notes("of `acme/trunk`");

    assert_ordinary(
        &project,
        &[
            "git clone -q git@github.com:acme/app.git clone; cd clone; git remote add upstream https://vendor.example/base",
            "git clone -q forge clone; cd clone; git remote add colleague git@github.com:colleague/app.git",
            // A repository that only holds the policy of this project.
            "git clone -q fork.git clone; cd clone",
        ],
    );
}

#[test]
fn a_mirror_on_the_runner_undoes_no_withdrawal() {
    let project = start_with_outdated_copies();
    project
        .run_in(".", "git clone -q copy.git second; git clone -q copy.git runner; ln -s copy.git 'a b'")
        .exits(0);

    let refusal = assert_gates_stop(&project, "runner", "copy.git`, which has a remote of its own");
    follow_hint(&project, "runner", &refusal).exits(1).notes("withdrawn");
    // The project is a remote by now.
    let refusal = project.run_in("runner", VERIFY).exits(2).notes("--policy-ref project/HEAD");
    assert!(!refusal.stderr.contains("git remote add"), "{}", refusal.stderr);

    for address in ["../copy", "'~/copy.git/'", "file://$HOME/a%20b", "$HOME/second", "$HOME/second/.git"] {
        let lines = format!("git remote remove project; git remote set-url origin {address}; {VERIFY}");
        let refusal = project.run_in("runner", &lines).exits(2).fails_with("the outdated policy of a mirror");
        follow_hint(&project, "runner", &refusal).exits(1).notes("withdrawn");
    }
}

#[test]
fn no_hint_leads_to_a_mirror_that_replaces_the_address_of_the_project() {
    let project = start_with_outdated_copies();
    let server = GitServer::start(project.env.folder());
    let address = server.url("forge");
    let lines = format!(
        "git -C ../copy.git remote set-url origin {address}; git remote set-url origin {address}
        git config url.$HOME/nowhere/.insteadOf http://; git config url.$HOME/copy.git.insteadOf {address}"
    );
    project.run_in("laptop", &lines).exits(0);

    let refusal =
        assert_gates_stop(&project, "laptop", "the outdated policy of a mirror").notes("`insteadOf`");
    assert!(!refusal.stderr.contains("\nquorate "), "{}", refusal.stderr);

    let lines = format!(
        "git config --remove-section url.$HOME/copy.git; git config --remove-section url.$HOME/nowhere/; {VERIFY}"
    );
    project.run_in("laptop", &lines).exits(1).notes("withdrawn");
}

#[test]
fn the_login_of_a_mirror_is_not_printed() {
    let project = start_with_outdated_copies();
    let lines = format!(
        "git -C ../copy.git remote set-url origin https://ci:s3cret@forge.example/app; git remote set-url origin ../copy.git; {VERIFY}"
    );
    project.run_in("laptop", &lines).exits(2).notes("\ngit remote add project https://forge.example/app\n");
}

#[test]
fn a_folder_without_a_remote_and_borrowed_objects_are_no_mirror() {
    let (project, _) = RemoteProject::start_with_laptop();
    project.run_in(".", "git clone -q --mirror forge copy.git").exits(0);
    let server = GitServer::start(project.env.folder());

    assert_ordinary(
        &project,
        &[
            "git clone -q forge clone; cd clone; git clone -q --bare . ../other; git remote set-url origin ../other",
            "git clone -q --bare forge other; rm other/config; git clone -q other clone; cd clone",
            "git clone -q --reference copy.git file://$PWD/forge clone; cd clone",
            "git clone -q --bare forge other; git -C other remote remove origin; git clone -q other clone; cd clone",
            &format!(
                "git clone -q copy.git clone; cd clone; git config url.{}.insteadOf $(git remote get-url origin)",
                server.url("forge")
            ),
        ],
    );
}

/// The default branch has the policy in `deploy`, and the weak policy of `v1` in `example`. 1.0.0 has one vote of two.
fn start_with_policy_in_subfolder() -> RemoteProject {
    let project = RemoteProject::start();
    project.env.candidate_with_one_vote("refs/tags/v1.0.0", "10");
    let lines = "git config --global protocol.file.allow always
        git clone -q forge weak; cd weak; git reset -q --hard v1; git remote remove origin; cd ../forge
        mkdir deploy example; cp *.pub root.json deploy; cp *.pub root.json example; cp ../weak.toml example/quorate.toml
        git mv quorate.toml deploy; git add .; git commit -qm subfolders";
    project.run_in(".", lines).exits(0);
    project
}

/// Checks out a git tag in `release` that has replaced `deploy` with these lines.
fn replace_subfolder(project: &RemoteProject, lines: &str) {
    let lines = format!(
        "cd forge; git switch -q --detach; git rm -qr deploy; {lines}; git add .; git commit -qm release; git tag v2
        git symbolic-ref HEAD refs/heads/trunk; git clone -q --recurse-submodules --branch v2 file://$PWD ../release"
    );
    project.run_in(".", &lines).exits(0);
}

#[test]
fn a_release_does_not_choose_its_policy_through_a_submodule_or_a_link() {
    const FROM_TOP: &str = "--fetch-policy --policy deploy/quorate.toml";

    for (replacement, problem) in [
        ("git submodule -q add $HOME/weak deploy", "this folder is in a submodule"),
        ("ln -s example deploy", "a tracked link makes `deploy` lead to this folder"),
    ] {
        let project = start_with_policy_in_subfolder();
        replace_subfolder(&project, replacement);

        let refusal = assert_gates_stop(&project, "release/deploy", problem)
            .notes("/release`. For a policy")
            .notes(FROM_TOP);
        project
            .run_in("release", &format!("quorate verify APP:git-10 {FROM_TOP}"))
            .exits(1)
            .notes("1 vote is missing");
        follow_hint(&project, "release/deploy", &refusal).exits(0);
    }
}

#[test]
fn a_link_to_a_folder_above_counts_too() {
    let project = start_with_policy_in_subfolder();
    replace_subfolder(&project, "mkdir -p example/app; echo >example/app/README; ln -s example deploy");
    project
        .run_in("release/deploy/app", PREVIEW)
        .exits(2)
        .fails_with("a tracked link makes `deploy/app` lead");
}

#[test]
fn ordinary_subfolders_and_inner_checkouts_have_their_policy() {
    let (project, _) = RemoteProject::start_with_laptop();
    let layout =
        "mkdir deploy docs; cp *.pub root.json quorate.toml deploy; ln -s .. docs/top; ln -s docs manual
        ln -s ../deploy/quorate.toml docs/policy; git add .; git commit -qm subfolders";
    project.run_in("forge", layout).exits(0);

    assert_ordinary(
        &project,
        &[
            "git clone -q forge clone; cd clone/deploy",
            "git clone -q forge clone; ln -s deploy clone/untracked; cd clone/untracked",
            "git clone -q forge other; git clone -q forge other/inner; cd other/inner",
            "git clone -q forge other; git -C other worktree add -q --detach tree; cd other/tree/deploy",
            "git clone -q forge clone; cd clone; git -c protocol.file.allow=always submodule -q add $HOME/forge library",
        ],
    );
}

#[test]
fn without_a_remote_the_folder_decides_except_in_a_job() {
    let (project, _) = RemoteProject::start_with_laptop();
    for folder in [".", "forge"] {
        for (variable, job) in [("GITLAB_CI=true", "GitLab CI"), ("CI=woodpecker", "CI")] {
            for command in GATES.iter().filter(|command| !command.contains("--fetch-policy")) {
                let run = project.run_in(folder, &format!("{variable} {command}"));
                run.exits(2).fails_with(&format!("this {job} job has no git checkout with a remote"));
            }
        }

        project.run_in(folder, PREVIEW).exits(0).notes("note: using the policy `quorate.toml`\n");
        for neighbour in [
            format!("CI=false {PREVIEW}"),
            format!("CI=true {PREVIEW} --policy quorate.toml"),
            "CI=true quorate status".to_owned(),
        ] {
            project.run_in(folder, &neighbour).exits(0);
        }
    }

    project.run_in(".", "BUILDKITE=true quorate promote APP:git-10").shows(str![[r#"
--- stderr
error: this Buildkite job has no git checkout with a remote, so `quorate.toml` may be the outdated policy of a release

hint: install git in the job, and clone the project. The policy then comes from its default branch
hint: if this file is the current policy, name it:
quorate promote server1.example/acme/app:git-10 --policy quorate.toml
--- exit code 2

"#]]);
    project.run(&format!("CI=true {PREVIEW}")).exits(0).notes("of `origin/trunk`");
}
