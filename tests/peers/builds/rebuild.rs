//! Runs `rebuild` with a build command, buildah and bubblewrap. The submodules have the tests with Nix.

mod disk_space;
mod flake;
mod isolation;
mod lasting_store;
mod machines;
mod sources;
mod store;

use std::fs;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::image::minimal_elf;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{MAIN_REF, ProgramOutput, build_image};

use super::accounts::TestAccount;
use super::reproducible::{Checkout, architecture, file_from_page};

const V1: &str = "refs/tags/v1.0.0";
pub(crate) const COPY: &str = "cp image.tar \"$RESULT\"";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = flake::trials(peers);
    trials.extend(store::trials(peers));
    trials.extend(lasting_store::trials(peers));
    trials.extend(machines::trials(peers));
    trials.extend(isolation::trials(peers));
    trials.extend(sources::trials(peers));
    trials.extend(disk_space::trials(peers));
    for account in TestAccount::ALL {
        let trial = |name, test: fn(TestAccount)| {
            account.trial(peers, name, [Peer::Bwrap], move |account, _| test(account))
        };
        let with_buildah = [Peer::Bwrap, Peer::Buildah];
        trials.extend([
            account.trial(peers, "rebuild::a_dockerfile_gets_its_second_vote", with_buildah, |account, _| {
                rebuild_dockerfile(account);
            }),
            trial("rebuild::a_command_reads_no_secret", check_isolation),
            trial("rebuild::a_command_builds_each_ref", each_ref),
            trial("rebuild::a_full_disk_is_no_difference", full_disk),
        ]);
    }
    trials
}

/// A project for the platform of this machine, whose repository contains `image.tar`.
pub(crate) fn new_project() -> UpstreamProject {
    let project = UpstreamProject::new();
    project.env.edit_policy("amd64\"]\noptional = [\"linux/arm64", architecture().0);
    project.env.write("origin/image.tar", build_image(architecture().0, "one").docker_archive());
    project
}

pub(crate) fn publish_and_vote(project: &UpstreamProject, result: &str) -> String {
    let commit = project.commit_and_tag("v1.0.0");
    project.publish(&commit, &[result]);
    project.vote(&commit, V1, result, &[]);
    commit
}

pub(crate) fn rebuild_command(project: &UpstreamProject, more: &[&str]) -> Command {
    project.rebuild_command(&[&["--platform", architecture().1], more].concat())
}

fn rebuild_dockerfile(account: TestAccount) {
    let (project, program) = (new_project(), minimal_elf(architecture().0));
    project.env.edit_policy("targets", "agree = \"image\"\ntargets");
    project.env.write("origin/app", &program);
    for name in ["Dockerfile", "build"] {
        project.env.write(&format!("origin/{name}"), file_from_page(name));
    }
    let commit = publish_and_vote(
        &project,
        &Checkout::new(&project.env, "one", &[("app", &program)]).run_script("build"),
    );
    account.run(&project, &mut rebuild_command(&project, &["--build", "sh ./build"])).exits(0);
    project.env.quorate(&["promote", &project.candidate(&commit), "--tag", "1.0.0,latest"]).exits(0);
}

fn check_isolation(account: TestAccount) {
    let project = new_project();
    let env = &project.env;
    let commit = publish_and_vote(&project, "origin/image.tar");
    env.write("config.json", "{}");
    project.install_script("tool", "true");
    let run = |command: &str, more: &[&str]| {
        let mut rebuild = rebuild_command(
            &project,
            &[&["--build", &format!("{command} || exit 9; {COPY}")], more].concat(),
        );
        account.run(&project, rebuild.env("SETTING", "private").env("KEY", project.read("basement.key")))
    };
    let (home, tools) = (env.folder().display(), env.path("bin").display().to_string());
    let connect = format!("bash -c ': </dev/tcp/{}'", env.host().replace(':', "/"));
    let variable = "cat /proc/*/environ 2>/dev/null | grep -aq SETTING=private";
    let files = ["basement.key", "config.json", "state"].map(|name| format!("test -e {home}/{name}"));
    let writes = ["test -w /usr", "test -w /proc/sys/kernel/core_pattern"];
    for command in files.iter().map(String::as_str).chain(writes).chain([&*connect, variable, "tool"]) {
        let refused = run(command, &[]).exits(3);
        assert!(first_build_detail(&refused).contains("exit status: 9"), "{command}: {}", refused.stdout);
        assert_eq!(refused.stderr.contains("`--network`"), command == connect, "{}", refused.stderr);
        assert_eq!(refused.stderr.contains("`--mount "), command == "tool", "{}", refused.stderr);
    }
    let without_script = run("sh ./build-image", &[]).exits(3).notes("`--since TIME`");
    assert!(without_script.stderr.contains("copy the script to its branch"), "{}", without_script.stderr);
    assert!(!without_script.stderr.contains("--mount"), "{}", without_script.stderr);
    run("true", &["--mount", "."]).exits(2).fails_with("a build could read");
    run("true", &["--pass-env", "KEY"]).exits(2).fails_with("--pass-env KEY");
    let link = run(&format!("ln -s {home}/origin/image.tar \"$RESULT\" && exit"), &[]).exits(3);
    assert!(first_build_detail(&link).contains("leaves the folder"), "{}", link.stdout);

    // Root of the sandbox can mount, but cannot make a mounted folder writable.
    let remount = format!("mount -o remount,bind,rw {tools} || umount {tools} || touch {tools}/new");
    assert!(first_build_detail(&run(&remount, &["--mount", &tools]).exits(3)).contains("exit status: 9"));

    env.write("pull.json", r#"{"auths":{"base.example":{"username":"home","password":"read-token"}}}"#);
    let allowed = ["--network", "--mount", &tools, "--pass-env", "SETTING", "--pull-login", "pull.json"];
    let login =
        "grep -q read-token \"$DOCKER_CONFIG/config.json\" && grep -q read-token \"$REGISTRY_AUTH_FILE\"";
    let settings = "test \"$(umask) $SOURCE_DATE_EPOCH $(git describe)\" = '0022 1763700000 v1.0.0'";
    run(&[&connect, variable, "tool", login, settings].join(" && "), &allowed).exits(0);
    assert!(project.is_approved(&commit));
    project.install_script("bwrap", "echo 'No permissions to create a new namespace' >&2; exit 1");
    run("true", &[]).exits(2).fails_with("`--build-only DIR`");
}

/// The image depends on the ref. The sandbox also gets no open file of `rebuild`.
fn each_ref(account: TestAccount) {
    let project = new_project();
    project.env.write("origin/tagged.tar", build_image(architecture().0, "tagged").docker_archive());
    let commit = project.commit_and_tag("v1.0.0");
    project.publish(&commit, &["origin/image.tar"]);
    let run = || {
        let script =
            format!("test ! -e /dev/fd/3; if git describe; then cp tagged.tar \"$RESULT\"; else {COPY}; fi");
        let line =
            "quorate rebuild --key basement.key --ref 'main,v*' --platform $1 --build \"$0\" 3<basement.key";
        account.run(
            &project,
            &mut project.rebuilder_command("sh".as_ref(), &["-c", line, &script, architecture().1]),
        )
    };
    project.vote(&commit, MAIN_REF, "origin/image.tar", &[]);
    assert_eq!(list_build_statuses(&run().exits(0)), ["main voted", "v1.0.0 waiting"]);
    project.vote(&commit, V1, "origin/image.tar", &[]);
    assert_eq!(list_build_statuses(&run().exits(1)), ["main already", "v1.0.0 differs"]);
}

/// The state folder is a file system of 16 MiB.
fn full_disk(account: TestAccount) {
    let project = new_project();
    let commit = publish_and_vote(&project, "origin/image.tar");
    let state = project.env.path("state");
    fs::create_dir(&state).unwrap();
    let both =
        "quorate rebuild --build 'head -c 32M /dev/zero >\"$RESULT\"'; quorate rebuild --build \"$0\" >&2";
    let variables = [("QUORATE_KEY", "basement.key"), ("QUORATE_BUILD_PLATFORM", architecture().1)];
    let run = if account == TestAccount::Current {
        let mut small = project
            .rebuilder_command("bwrap".as_ref(), &["--dev-bind", "/", "/", "--size", "16777216", "--tmpfs"]);
        ProgramOutput::from_command(small.arg(state).args(["sh", "-c", both, COPY]).envs(variables))
    } else {
        // `newuidmap` does not work below bubblewrap.
        let mut shell = project.rebuilder_command("sh".as_ref(), &["-c", both, COPY]);
        account.run_with(&project, shell.envs(variables), &[], "mount -t tmpfs -o size=16m small state")
    };
    let run = run.exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 failed"]);
    assert!(first_build_detail(&run).contains("only 0 MB are free"), "{}", run.stdout);
    assert!(project.is_approved(&commit));
}
