//! Without an option, the policy of the default branch decides. A release never brings its own policy (invariant 9).

use quorate_support::{NAR_HASH, Release, commit_at};
use snapbox::str;

use super::remote_project::RemoteProject;
use super::steps::list_writes;

const GIT_TAG: &str = "refs/tags/v1.0.0";
const USES_TRUNK: &str = "using the policy `quorate.toml` of `origin/trunk`, commit TRUNK";
const USES_FOLDER: &str = "note: using the policy `quorate.toml`\n";
const PROMOTE: &str = "quorate promote APP:git-10";
const PREVIEW: &str = "quorate promote APP:git-10 --dry-run";
/// The commands that write releases. Each reads its policy before it checks its other arguments.
const WRITERS: [&str; 4] = [
    PROMOTE,
    "quorate promote APP:git-10 --fetch-policy",
    "quorate publish APP --to APP-public",
    "quorate anchor submit APP:git-10 --key ../github.key",
];

/// The vote of `garnix`. Only the policy and the options choose its level of transparency.
fn format_attest(release: &Release) -> String {
    format!(
        "unset QUORATE_REKOR_URL QUORATE_TSA_URL; quorate attest APP:git-10 --key ../garnix.key --builder garnix --no-infer \
         --platform amd64 --config-digest {} --nar-hash {NAR_HASH} --commit {} --sequence 10 --ref {GIT_TAG}",
        release.images[0].config_digest,
        commit_at("10")
    )
}

#[track_caller]
fn assert_writers_stop(project: &RemoteProject, folder: &str, problem: &str) {
    project.env.bed.registry.clear_requests();
    for command in WRITERS {
        project.run_in(folder, command).exits(2).fails_with(problem);
    }
    assert_eq!(list_writes(&project.env), Vec::<String>::new());
    assert!(project.run_in(folder, "quorate status").exits(0).stderr.contains("warning: "));
    project.run_in(folder, "quorate pack APP:git-10 --out ../pack").exits(0).notes(problem);
}

#[test]
fn the_policy_of_a_git_tag_lowers_no_quorum_and_undoes_no_withdrawal() {
    let project = RemoteProject::start();
    let release = project.env.candidate_with_one_vote(GIT_TAG, "10");
    let commands = [PROMOTE, "quorate pack APP:git-10 --out ../pack"];

    for command in commands {
        project.run(command).exits(1).notes(USES_TRUNK).notes("1 vote is missing");
    }
    project.env.vote(&release, "garnix", GIT_TAG, "10");
    project.run(PREVIEW).exits(0);

    project.env.withdraw(&release);
    project.push_policy();
    for command in commands {
        project.run(command).exits(1).notes("withdrawn");
    }
    assert_eq!(project.env.tag_digest("latest"), None);
}

#[test]
fn only_commands_that_decide_need_the_remote() {
    let (project, release) = RemoteProject::start_with_laptop();
    let attest = format!("{} --transparency none", format_attest(&release));
    for command in ["quorate status", "quorate anchor status", "quorate publish APP --to APP-public", &attest]
    {
        project.run(command).notes(USES_TRUNK);
    }

    project.run_in(".", "mv forge away").exits(0);
    for command in ["policy check", "assemble APP:git-11 APP:git-10", "inspect APP:git-10"] {
        project.run(&format!("quorate {command}")).exits(0);
    }
    project.run("quorate monitor --state ../state").notes(USES_FOLDER);
    for options in ["--policy quorate.toml", "--policy-ref origin/trunk"] {
        project.run_in("laptop", &format!("{PREVIEW} {options}")).exits(0);
    }
}

#[test]
fn checks_have_no_default_and_print_the_safe_command() {
    let (project, _) = RemoteProject::start_with_laptop();
    project.run("quorate verify APP:git-10").shows(str![[r#"
--- stderr
error: `--fetch-policy` or `--policy FILE` must be given

hint: for the image of another project, get its `quorate.toml`, and name it with `--policy FILE` or QUORATE_POLICY
hint: if `origin` is the repository of the image's project, use the policy of its default branch:
quorate verify server1.example/acme/app:git-10 --fetch-policy
--- exit code 2

"#]]);
    project.run("quorate audit ../none.yaml").exits(2);

    let stop = project.run("mkdir below; cd below; quorate verify APP:git-10").exits(2).stderr;
    let verified = project
        .run_in("job/below", &format!("QUORATE_TRUSTED_ROOT=../root.json {}", stop.lines().last().unwrap()));
    verified.exits(0).notes("`../quorate.toml` of `origin/trunk`");
    project.run_in("job/below", "quorate status").exits(2).notes("after `cd ../`");

    let disputed = project.env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    project.env.dissent(&disputed, "garnix", "refs/tags/v1.1.0", "20");
    let refused = project.run("quorate promote APP:git-20").exits(1).stderr;
    let verify = refused.lines().find(|line| line.starts_with("quorate verify")).unwrap();
    assert!(verify.ends_with(" --fetch-policy"), "{verify}");
    project.run(verify).exits(1).notes("a builder dissents");
}

#[test]
fn the_folder_never_replaces_a_failed_fetch() {
    let (project, release) = RemoteProject::start_with_laptop();
    let attest = format_attest(&release);
    project.run_in(".", "mkdir bin; ln -s $(command -v quorate) bin").exits(0);

    for (fault, code, cause) in [
        (
            "git config core.sshCommand 'echo Permission denied >&2; false'; git remote set-url origin forge.example:app",
            3,
            "Permission denied",
        ),
        ("git remote rename origin forge", 2, "the remote `origin`, which this checkout lacks"),
        ("echo '[' >>.git/config", 3, "cannot read the checkout"),
        ("PATH=$HOME/bin", 2, "`git` is not installed"),
    ] {
        let run = |command: &str| {
            project.run_in(".", "rm -rf broken; cp -R laptop broken").exits(0);
            project.run_in("broken", &format!("{fault}\n{command}"))
        };
        for command in [PROMOTE, "quorate status", &attest] {
            run(command).exits(code).notes(cause).notes("a file with only `--policy`");
        }
        run(&format!("{attest} --transparency none"))
            .exits(0)
            .notes("warning: the vote is not checked with a policy");
        run(&format!("{PREVIEW} --policy quorate.toml")).exits(0);
    }
    assert_eq!(project.env.tag_digest("latest"), None);
}

#[test]
fn a_policy_that_only_the_folder_has_must_be_pushed_or_named() {
    let (project, release) = RemoteProject::start_with_laptop();
    let attest = format!("{} --transparency none", format_attest(&release));
    project.run_in("forge", "git rm -q quorate.toml; git commit -qm none").exits(0);

    project.run_in("laptop", PROMOTE).shows(str![[r#"
--- stderr
error: the default branch `origin/trunk` (commit TRUNK) has no file `quorate.toml`

hint: commit the policy of this folder, and push it to that branch
hint: to use the file in this folder instead, name it:
quorate promote server1.example/acme/app:git-10 --policy quorate.toml
--- exit code 2

"#]]);
    project.run_in("laptop", &attest).exits(2).fails_with("has no file `quorate.toml`");
    project.run_in("laptop", &format!("{PREVIEW} --policy quorate.toml")).exits(0);

    project
        .run_in("laptop", "git pull -q; quorate status")
        .exits(2)
        .fails_with("there is no policy in `origin/trunk`");
    project.run_in("laptop", &attest).exits(0);
}

#[test]
fn a_withdrawal_that_is_not_pushed_stops_each_write() {
    let (project, _) = RemoteProject::start_with_laptop();
    let run = |lines: &str| project.run_in("laptop", lines).exits(0);

    run("quorate policy withdraw APP:git-10 >>quorate.toml");
    assert_writers_stop(&project, "laptop", "`quorate.toml` has changes that are not committed");
    project.run_in("laptop", PROMOTE).shows(str![[r#"
--- stderr
error: `quorate.toml` has changes that are not committed

hint: they only apply once `origin/trunk` has them, so commit and push them, or undo them
hint: to choose the policy yourself, name the file with only `--policy`, or the branch with `--fetch-policy --policy-ref origin/HEAD`
--- exit code 2

"#]]);
    project.run_in("laptop", &format!("{PREVIEW} --policy quorate.toml")).exits(1).notes("withdrawn");
    run(&format!("{PREVIEW} --fetch-policy --policy-ref origin/HEAD"))
        .notes("warning: `quorate.toml` has changes");
    assert!(
        !project
            .run_in("laptop", "quorate status --new-policy quorate.toml")
            .stderr
            .contains("not committed")
    );

    run("git switch -q -c withdraw; git commit -qam withdrawal");
    assert_writers_stop(&project, "laptop", "`withdraw` has changes to the policy that `origin/trunk` lacks");

    // The clone lacks the next commit of the remote, and has left the branch.
    project.push_policy();
    run("git branch -q -f trunk withdraw; git checkout -q v1");
    assert_writers_stop(&project, "laptop", "`trunk` has changes to the policy that `origin/trunk` lacks");

    // A forge merges the change as another commit.
    run("git show trunk:quorate.toml >../quorate.toml");
    project.push_policy();
    project.run_in("laptop", PROMOTE).exits(1).notes("withdrawn");
}

#[test]
fn a_changed_key_file_and_a_branch_in_a_shallow_clone_count_too() {
    let (project, _) = RemoteProject::start_with_laptop();
    project.run_in("laptop", "cp github.key.pub garnix.key.pub").exits(0);
    assert_writers_stop(&project, "laptop", "`garnix.key.pub` has changes that are not committed");

    project.run("git switch -q -c fix; git commit -q --allow-empty -m fix").exits(0);
    project.run(PREVIEW).exits(0);
    project.run("echo '# withdrawn' >>quorate.toml; git commit -qam withdrawal").exits(0);
    assert_writers_stop(&project, "job", "`fix` has changes to the policy");
}

#[test]
fn ordinary_checkouts_promote_without_a_warning() {
    let (project, _) = RemoteProject::start_with_laptop();
    let branches = "git branch old v1; git switch -q --orphan bare; git commit -q --allow-empty -m old; git switch -q trunk; git -C ../laptop fetch -q";
    project.run_in("forge", &format!("{branches}; git config uploadpack.allowFilter true")).exits(0);
    project.env.append_to_policy("# later\n");
    project.push_policy();

    for checkout in [
        "cp -R laptop clone; cd clone",
        "cp -R laptop clone; cd clone; echo new >README; git add .; git commit -qm other; echo more >>README",
        "cp -R laptop clone; cd clone; git switch -q old; git commit -q --allow-empty -m backport",
        "cp -R laptop clone; cd clone; git switch -q -c change; echo >>quorate.toml; git commit -qam new; git switch -q trunk",
        "cp -R laptop clone; cd clone; git switch -q --detach; echo >>quorate.toml; git commit -qam new",
        "cp -R laptop clone; cd clone; cp ../quorate.toml .",
        "cp -R laptop clone; cd clone; git worktree add -q ../tree old; cd ../tree",
        "git clone -q -c core.autocrlf=true -b old forge clone; cd clone",
        "git clone -q -b bare forge clone; cd clone",
        "git clone -q --depth 1 -b bare file://$PWD/forge clone; cd clone",
        "git clone -q --depth 1 -b old file://$PWD/forge clone; cd clone",
        "git clone -q --filter=tree:0 -b old file://$PWD/forge clone; cd clone",
        "git init -q clone; cd clone; git remote add origin ../forge",
    ] {
        let run = project
            .run_in(".", &format!("rm -rf clone tree; {checkout}\n{PREVIEW}"))
            .exits(0)
            .notes(USES_TRUNK);
        assert!(!run.stderr.contains("warning"), "{checkout}: {}", run.stderr);
    }
}

#[test]
fn no_option_names_the_policy_of_the_checked_out_git_tag() {
    const PROBLEM: &str = "belongs to the checked-out git tag `v1`";
    let (project, _) = RemoteProject::start_with_laptop();
    project.run_in("laptop", "git checkout -q v1").exits(0);
    project.run("ln -s quorate.toml alias; cp quorate.toml copy; git clone -q ../forge inner").exits(0);

    for command in ["verify APP:git-10", "promote APP:git-10", "pack APP:git-10 --out ../pack"] {
        for folder in ["job", "laptop"] {
            project
                .run_in(folder, &format!("quorate {command} --policy quorate.toml"))
                .exits(2)
                .fails_with(PROBLEM);
        }
        project.run(&format!("QUORATE_POLICY=$PWD/alias quorate {command}")).exits(2).fails_with(PROBLEM);
    }
    let stop = project.run("quorate verify APP:git-10 --policy quorate.toml").shows(str![[r#"
--- stderr
error: `quorate.toml` belongs to the checked-out git tag `v1`, and a release must not bring its own policy

hint: a job without a git login can name a commit of the default branch with `--policy-ref`, or pin the policy with `--policy-digest`
hint: use the policy of the default branch, with `--fetch-policy`:
quorate verify server1.example/acme/app:git-10 --fetch-policy
--- exit code 2

"#]]);
    let verify = "QUORATE_TRUSTED_ROOT=$HOME/root.json quorate verify APP:git-10";
    project.run(stop.stderr.lines().last().unwrap()).exits(0).notes(USES_TRUNK);

    for neighbour in [
        "--policy ../quorate.toml",
        "--policy copy",
        "--policy inner/quorate.toml",
        "--policy quorate.toml --policy-digest $(quorate policy check | sed -n '1s/policy //p')",
    ] {
        project.run(&format!("{verify} {neighbour}")).exits(0);
    }
    project.run("quorate status --policy quorate.toml").exits(0);
    project.run_in("laptop", &format!("{verify} --policy-ref origin/trunk")).exits(0);

    // Neither a checkout without a remote, nor a job without the ref of its git tag, gets around the rule.
    project.run_in("forge", &format!("git checkout -q v1; {PROMOTE}")).exits(2).fails_with(PROBLEM);
    let in_job = "git tag -d v1; export GITLAB_CI=true CI_COMMIT_TAG=v1 CI_COMMIT_SHA=$(git rev-parse HEAD)";
    project.run(&format!("{in_job}; {verify} --policy quorate.toml")).exits(2).notes(PROBLEM);
    project.run(&format!("{verify} --policy quorate.toml")).exits(0);
}

#[test]
fn a_git_tag_brings_no_policy_through_another_checkout() {
    const PROBLEM: &str = "belongs to the checked-out git tag `v1`";
    const IN_JOB: &str = "export GITLAB_CI=true CI_COMMIT_TAG=v1 CI_COMMIT_SHA=$(git -C job rev-parse HEAD)";
    let (project, _) = RemoteProject::start_with_laptop();
    let verify = |policy: &str| {
        format!("QUORATE_TRUSTED_ROOT=$HOME/root.json quorate verify APP:git-10 --policy {policy}")
    };
    let above = |policy: &str| project.run(&format!("cd ..; {IN_JOB}; {}", verify(policy)));

    above("job/quorate.toml").exits(2).notes(PROBLEM).notes("/job`, with `--fetch-policy`");
    let advised = format!("cd ..; {IN_JOB}; cd job; {} --fetch-policy", verify("quorate.toml"));
    project.run(&advised).exits(0);
    project.run("cp quorate.toml copy").exits(0);
    above("job/copy").exits(0);
    above("laptop/quorate.toml").exits(0);
    project.run_in("laptop", "git checkout -q --detach").exits(0);
    above("laptop/quorate.toml").exits(0);

    project.run("git clone -q ../forge inner; ln -s inner/quorate.toml link").exits(0);
    project.run(&verify("link")).exits(0);
    project.run(&format!("git add link; {}", verify("link"))).exits(2).notes(PROBLEM);
}

#[test]
fn the_job_of_a_git_tag_stops_if_git_cannot_read_its_checkout() {
    const DOUBT: &str = "may be the outdated policy of a git tag";
    const JOB: &str = "export GITLAB_CI=true CI_COMMIT_TAG=v1 CI_COMMIT_SHA=$(git rev-parse HEAD)";
    let (project, _) = RemoteProject::start_with_laptop();
    let verify = |start: &str, options: &str| {
        project.run(&format!("{start} quorate verify APP:git-10 --trusted-root $HOME/root.json {options}"))
    };
    project.run("mkdir ../bin; ln -s $(command -v quorate) ../bin; echo damaged >../index").exits(0);

    for fault in ["PATH=$PWD/../bin", "GIT_INDEX_FILE=$PWD/../index"] {
        let in_job = format!("{JOB}; pin=$(quorate policy check | sed -n '1s/policy //p'); {fault}");
        verify(&in_job, "--policy quorate.toml").exits(3).notes(DOUBT);

        verify(&in_job, "--policy quorate.toml --policy-digest $pin").exits(0);
        verify(&in_job, "--policy ../quorate.toml").exits(0);
        verify(fault, "--policy quorate.toml").exits(0).notes(DOUBT);
    }
}

#[test]
fn a_git_tag_at_the_default_branch_has_the_current_policy() {
    const VERIFY: &str = "quorate verify APP:git-10 --policy quorate.toml";
    let (project, _) = RemoteProject::start_with_laptop();
    let run = |lines: &str| project.run_in("laptop", &format!("{lines}\n{VERIFY}"));

    run("git tag v2").exits(0);
    run("git checkout -q v2").exits(0);
    run("git branch -q -f trunk v1").exits(0);

    // Without `origin/HEAD`, any branch could be the default branch.
    run("git remote set-head origin -d; git update-ref refs/remotes/origin/main v2").exits(0);
    run("git update-ref refs/remotes/origin/develop v1").exits(2);
    run("git update-ref -d refs/remotes/origin/develop").exits(0);
    run("git update-ref refs/remotes/origin/main v1; git update-ref refs/remotes/origin/master v2").exits(2);

    project.push_policy();
    run("git fetch -q --prune; git remote set-head origin trunk")
        .exits(2)
        .notes("belongs to the checked-out git tag `v2`");
}

#[test]
fn the_job_of_a_git_tag_only_releases_its_own_commit() {
    let (project, release) = RemoteProject::start_with_laptop();
    project.env.move_tag_by_hand("git-v1.0.0", &release.digest);
    let run = |git_ref: &str, sequence: &str, arguments: &str| {
        let job = format!("GITHUB_ACTIONS=true GITHUB_REF={git_ref} GITHUB_SHA={}", commit_at(sequence));
        project.run(&format!("{job} quorate promote {arguments}"))
    };

    // The git tag has moved from the commit with the votes.
    let refused = run(GIT_TAG, "11", "APP:git-v1.0.0").exits(1).notes("as by a release bot");
    assert!(refused.stdout.contains("commit-unexpected"), "{}", refused.stdout);
    assert_eq!(project.env.tag_digest("1.0.0"), None);

    for (git_ref, arguments) in [
        (GIT_TAG, "APP:git-v1.0.0 --expect-commit any".to_owned()),
        (GIT_TAG, format!("APP:git-v1.0.0 --expect-commit {}", commit_at("10"))),
        ("refs/tags/v1.1.0", "APP:git-v1.0.0".to_owned()),
        ("refs/heads/trunk", "APP:git-v1.0.0".to_owned()),
    ] {
        run(git_ref, "11", &format!("{arguments} --dry-run")).exits(0);
    }
    run(GIT_TAG, "10", "APP:git-v1.0.0").exits(0);
    assert_eq!(project.env.tag_digest("1.0.0"), Some(release.digest));
}
