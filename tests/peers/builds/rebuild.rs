//! `rebuild` with Nix, buildah and bubblewrap.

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
    let mut trials = vec![
        peers.trial("rebuild::a_flake_is_built_and_not_taken_from_a_cache", [Peer::Nix, Peer::Bwrap], |_| {
            rebuild_flake();
        }),
        peers.trial("rebuild::an_unstable_flake_signs_nothing", [Peer::Nix, Peer::Bwrap], |_| {
            unstable_flake();
        }),
        peers.trial("rebuild::a_dissent_repeats_each_own_derivation", [Peer::Nix, Peer::Bwrap], |_| {
            repeated_steps();
        }),
        peers.trial(
            "rebuild::an_unstable_step_signs_nothing_and_is_retried",
            [Peer::Nix, Peer::Bwrap],
            |_| unstable_step(),
        ),
        peers.trial(
            "rebuild::a_flake_that_cannot_be_repeated_signs_nothing",
            [Peer::Nix, Peer::Bwrap],
            |_| imported_step(),
        ),
        peers.trial("rebuild::a_flake_cannot_fetch_the_key", [Peer::Nix, Peer::Bwrap], |_| fetched_key()),
        peers.trial("rebuild::a_streamed_image_is_printed_in_the_sandbox", [Peer::Nix, Peer::Bwrap], |_| {
            rebuild_streamed_image();
        }),
    ];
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
    project.edit_policy("amd64\"]\noptional = [\"linux/arm64", architecture().0);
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
    project.rebuild_command(&[&["--system", architecture().1], more].concat())
}

fn rebuild_dockerfile(account: TestAccount) {
    let (project, program) = (new_project(), minimal_elf(architecture().0));
    project.edit_policy("targets", "agree = \"image\"\ntargets");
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
            "quorate rebuild --key basement.key --ref 'main,v*' --system $1 --build \"$0\" 3<basement.key";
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
    let variables = [("QUORATE_KEY", "basement.key"), ("QUORATE_SYSTEM", architecture().1)];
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

/// Commits a flake whose package runs `script` with the path of the image in `$image`. The first builder builds it.
fn build_flake(project: &UpstreamProject, script: &str) {
    let key = project.env.path("basement.key");
    let flake = r#"{
      outputs = _: let
        run = name: image: script: derivation {
          inherit name image;
          system = "SYSTEM";
          builder = "/bin/bash";
          PATH = "/usr/bin:/bin";
          args = [ "-euc" "test ! -e KEY; ${script}; exit" ];
        };
      in { packages.SYSTEM.app = run "app" (run "step" ./image.tar "cp $image $out") ''SCRIPT''; };
    }"#;
    let flake = flake
        .replace("SYSTEM", architecture().1)
        .replace("SCRIPT", script)
        .replace("KEY", key.to_str().unwrap());
    project.env.write("origin/flake.nix", flake);
    project.commit_and_tag("v1.0.0");
    nix_shell(project, "nix build ./origin#app --out-link first");
}

/// Runs a command with a Nix store of its own. There is no nixpkgs, so the sandbox has the programs of this machine.
fn with_nix(project: &UpstreamProject, mut command: Command) -> ProgramOutput {
    for (name, mut value) in super::nix::nix_variables(&project.env.path("nix")) {
        if name == "NIX_CONFIG" {
            let machine = project.env.path("machine");
            value += "sandbox = true\nsandbox-paths = /bin /usr /lib /lib64? ";
            value = format!("{value}/machine={}?\n", machine.display());
        }
        command.env(name, value);
    }
    ProgramOutput::from_command(command.env("QUORATE_REBUILD_CACHE", "none"))
}

fn nix_shell(project: &UpstreamProject, script: &str) {
    with_nix(project, project.rebuilder_command("sh".as_ref(), &["-euc", script])).exits(0);
}

fn rebuild_flake() {
    let project = new_project();
    build_flake(&project, "cp $image $out");
    let commit = publish_and_vote(&project, "first");
    // The store of the second builder has a step of the build from the project's cache.
    nix_shell(
        &project,
        "step=$(echo $PWD/nix/store/*-step); nix-store --generate-binary-cache-key project cache.key cache.pub; \
         nix copy --to \"file://$PWD/cache?secret-key=$PWD/cache.key\" $step; rm first; nix-store --gc; \
         nix copy --no-check-sigs --from file://$PWD/cache $step",
    );
    let refused = with_nix(&project, rebuild_command(&project, &[])).exits(3);
    assert!(first_build_detail(&refused).contains("-step' is untrusted"), "{}", refused.stdout);
    let allowed =
        ["--build-only", "builds", "--system", architecture().1, "--cache-key", &project.read("cache.pub")];
    let built =
        project.without_key_files(|| with_nix(&project, project.rebuild_command_without_key(&allowed)));
    assert_eq!(list_build_statuses(&built.exits(0)), ["v1.0.0 built"]);

    nix_shell(&project, "rm -rf builds; nix-store --gc");
    with_nix(&project, rebuild_command(&project, &["--retry"])).exits(0);
    project.env.quorate(&["promote", &project.candidate(&commit), "--tag", "1.0.0,latest"]).exits(0);
}

fn unstable_flake() {
    let project = new_project();
    build_flake(&project, "cat $image >$out; date +%N >time; tar -rf $out time");
    publish_and_vote(&project, "first");
    nix_shell(&project, "rm first; nix-store --gc");
    let run = with_nix(&project, rebuild_command(&project, &["--record-dissent"])).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 unstable"]);
}

/// Releases a flake with the derivations `compile`, `layer` and `app`. The result of `compile` is the file `image.tar` of
/// the folder `machine`, as if it depended on the hardware. Each derivation adds its name to `machine/steps`.
fn release_with_steps(project: &UpstreamProject, last_input: &str) -> String {
    let flake = r#"{
      outputs = _: let
        run = name: input: derivation {
          inherit name input;
          system = "SYSTEM";
          builder = "/bin/bash";
          PATH = "/usr/bin:/bin";
          args = [ "-euc" "echo $name >>/machine/steps; cp $input $out; if [ -e /machine/next.tar ]; then mv /machine/{next,image}.tar; fi" ];
        };
        layer = run "layer" (run "compile" "/machine/image.tar");
      in { packages.SYSTEM.app = run "app" (INPUT); };
    }"#;
    project
        .env
        .write("origin/flake.nix", flake.replace("SYSTEM", architecture().1).replace("INPUT", last_input));
    project.edit_policy("targets", "agree = \"image\"\ntargets");
    fs::create_dir(project.env.path("machine")).unwrap();
    project.env.write("machine/image.tar", build_image(architecture().0, "other").docker_archive());
    publish_and_vote(project, "origin/image.tar")
}

/// The derivations that ran since the last call.
fn take_steps(project: &UpstreamProject) -> String {
    let steps = project.read("machine/steps");
    project.env.write("machine/steps", "");
    steps.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn repeated_steps() {
    let project = new_project();
    release_with_steps(&project, "layer");
    // An earlier run has left all outputs in the store.
    nix_shell(&project, "nix build ./origin#app --no-link");
    assert_eq!(take_steps(&project), "compile layer app");
    let run = with_nix(&project, rebuild_command(&project, &["--record-dissent"])).exits(0);
    assert_eq!(
        (list_build_statuses(&run), take_steps(&project)),
        (vec!["v1.0.0 dissented".into()], "compile layer app".into())
    );
}

/// The first run of `compile` is faulty, and all later runs are right.
fn unstable_step() {
    let project = new_project();
    let commit = release_with_steps(&project, "layer");
    fs::copy(project.env.path("origin/image.tar"), project.env.path("machine/next.tar")).unwrap();
    project.env.bed.registry.clear_requests();
    let half = ["--build-only", "builds", "--state", "other", "--system", architecture().1];
    project.without_key_files(|| with_nix(&project, project.rebuild_command_without_key(&half))).exits(0);
    assert_eq!(take_steps(&project), "compile layer app compile");
    // The folder `builds` keeps the faulty image in the store, so `--retry` only replaces the earlier steps.
    for options in [&["--sign-only", "builds"][..], &[], &["--retry"]] {
        let run = with_nix(&project, rebuild_command(&project, &[options, &["--record-dissent"]].concat()))
            .exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 unstable"], "{options:?}");
        let place = if options == ["--retry"] { "message" } else { "-compile.drv" };
        assert!(first_build_detail(&run).ends_with(place), "{}", run.stdout);
    }
    assert!(project.env.bed.registry.writes().is_empty());

    fs::remove_dir_all(project.env.path("builds")).unwrap();
    take_steps(&project);
    let run = with_nix(&project, rebuild_command(&project, &["--retry"])).exits(0);
    assert_eq!(
        (list_build_statuses(&run), take_steps(&project)),
        (vec!["v1.0.0 voted".into()], "compile layer app".into())
    );
    assert!(project.is_approved(&commit));
}

/// The evaluation reads the output of `layer`, which is no input of `app`.
fn imported_step() {
    let project = new_project();
    release_with_steps(&project, r#"if builtins.pathExists "${layer}" then "/machine/image.tar" else """#);
    project.env.bed.registry.clear_requests();
    let run = with_nix(&project, rebuild_command(&project, &["--record-dissent"])).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 differs"]);
    assert!(first_build_detail(&run).contains("no dissent is signed"), "{}", run.stdout);
    assert!(project.env.bed.registry.writes().is_empty());
}

fn fetched_key() {
    let project = new_project();
    let flake = r#"{
      outputs = _: { packages.SYSTEM.app = builtins.fetchurl { url = "file://KEY"; sha256 = "HASH"; }; };
    }"#;
    let flake = flake
        .replace("SYSTEM", architecture().1)
        .replace("HASH", &"0".repeat(52))
        .replace("KEY", project.env.path("basement.key").to_str().unwrap());
    project.env.write("origin/flake.nix", flake);
    publish_and_vote(&project, "origin/image.tar");
    with_nix(&project, rebuild_command(&project, &[])).exits(3);
    nix_shell(&project, "test -d nix/store; if grep -rq 'PRIVATE KEY' nix/store; then exit 1; fi");
}

fn rebuild_streamed_image() {
    let project = new_project();
    build_flake(&project, r"printf '#!/bin/sh\ntest ! -e KEY && cat %s\n' $image >$out; chmod +x $out");
    let commit = project.commit_and_tag("v1.0.0");
    project.publish(&commit, &["origin/image.tar"]);
    project.vote(&commit, V1, "first", &["--built-image", "origin/image.tar"]);
    with_nix(&project, rebuild_command(&project, &["--mount", "nix/store"])).exits(0);
    assert!(project.is_approved(&commit));
}
