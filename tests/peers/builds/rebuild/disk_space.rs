//! One bad build only fails itself, whatever it leaves on the disk.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};

/// Each line of `counts` has the large files of the builds of three commits, and of the Nix store.
const FILL_AND_BUILD: &str = r#"rebuild() { quorate rebuild --key basement.key --min-free 1 --ref "$1" >&2; }
count() {
    for commit; do find state/builds/$commit-* -size +15M | wc -l; done | xargs printf '%s '
    find state/quorate-nix -size +15M | wc -l
}
# Leaves 5 MB less than `--min-free`, even without the bytes of its argument.
fill() { head -c $(($(df -B1 --output=avail state | tail -n 1) - 995000000 + $1)) /dev/zero >>state/ballast; }

for tag in v1.0.0 v1.1.0 v1.2.0; do rebuild $tag || :; done; count "$@" >counts
fill 0; rebuild v2.0.0; count "$@" >>counts
fill 0; rebuild v2.1.0; count "$@" >>counts
fill "$(du -sB1 state/quorate-nix | cut -f1)"; rebuild v2.2.0; count "$@" >>counts"#;

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, fn()); 3] = [
        ("failed_builds_go_before_the_store_and_the_oldest_difference", order_of_removal),
        ("a_stopped_or_failed_flake_leaves_only_its_log", files_of_nix),
        ("a_folder_that_cannot_be_removed_is_a_warning", unremovable_folder),
    ];
    let trial = |(name, test): (&str, fn())| {
        peers.trial(&format!("rebuild_space::{name}"), [Peer::Nix, Peer::Bwrap], move |_| test())
    };
    tests.map(trial).into()
}

/// Runs a command in bubblewrap, with more mounts.
fn run_with_mounts(project: &FlakeProject, arguments: &[&str]) -> ProgramOutput {
    let arguments = [&["--dev-bind", "/", "/"], arguments].concat();
    let bwrap = project.upstream.rebuilder_command("bwrap".as_ref(), &arguments);
    ProgramOutput::from_command(&mut project.with_nix(bwrap))
}

/// Two releases differ, and the result of the third is no image. Each result has 20 MB.
fn order_of_removal() {
    let project = FlakeProject::new();
    let release = |tag: &str, packages: &str| {
        project.write_flake(&packages.replace("TAG", tag));
        project.release(tag)[..12].to_owned()
    };
    let differing = r#"app = image "head -c 20MB /dev/zero >TAG; cp /machine/code .";"#;
    let broken = r#"app = step "app" "cp ${image ":"} $out; grep -q first /machine/code || { rm -f $out; head -c 20MB /dev/zero >$out; }";"#;

    project.upstream.env.write("machine/code", "first");
    let commits = [release("v1.0.0", differing), release("v1.1.0", differing), release("v1.2.0", broken)];
    for tag in ["v2.0.0", "v2.1.0", "v2.2.0"] {
        release(tag, r#"app = image "touch TAG";"#);
    }
    project.upstream.env.write("machine/code", "second");

    let state = project.upstream.env.path("state");
    fs::create_dir(&state).unwrap();
    let small =
        ["--size", "1300000000", "--tmpfs", state.to_str().unwrap(), "sh", "-euc", FILL_AND_BUILD, "sh"];
    run_with_mounts(&project, &[&small[..], &commits.each_ref().map(String::as_str)].concat()).exits(0);
    assert_eq!(project.upstream.read("counts"), "2 2 1 3\n2 2 0 3\n2 2 0 2\n0 2 0 0\n");
}

fn files_of_nix() {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "touch left-behind; echo noisy; sh /machine/script";"#);
    project.upstream.env.write("machine/script", "");
    project.release("v1.0.0");
    project.run_shell("mkdir tmp");
    let list_files = "find tmp state -name left-behind -o -name '*.drv.bz2' -o -name '*.log' | sed 's,.*/,,'";

    project.upstream.env.write("machine/script", "exit 7");
    let mut rebuild = project.rebuild_command(&["--retry"]);
    rebuild.env("TMPDIR", project.upstream.env.path("tmp"));
    assert!(ProgramOutput::from_command(&mut rebuild).exits(3).stdout.contains("noisy"));
    assert_eq!(project.run_shell(list_files).stdout, "build.log\n");

    // The step ends `rebuild` through a pipe, so no time limit must fit.
    project.upstream.env.write("machine/script", "echo >/machine/started; sleep 3600");
    project.run_shell(
        "mkfifo machine/started; TMPDIR=$PWD/tmp quorate rebuild --key basement.key --retry &
         read line <machine/started; kill $!; wait $! || test $? = 130; test -z \"$(ls tmp)\"",
    );
    project.upstream.env.write("machine/script", "");
    project.rebuild(&[]).exits(0);
    assert_eq!(project.run_shell(list_files).stdout, "");
}

/// No user can remove a mount point.
fn unremovable_folder() {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "sh /machine/script";"#);
    project.upstream.env.write("machine/script", "");
    project.release("v1.0.0");
    project.upstream.env.write("machine/script", "exit 7");
    assert!(first_build_detail(&project.rebuild(&[]).exits(3)).contains("the build failed"));

    project.upstream.env.write("machine/script", "");
    let busy = project.run_shell("cd state/builds/*/1; mkdir busy; realpath busy").stdout;
    let run = run_with_mounts(
        &project,
        &["--tmpfs", busy.trim(), "quorate", "rebuild", "--key", "basement.key", "--retry"],
    );
    let run = run.exits(0).notes("warning: cannot remove `");
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted"]);
}
