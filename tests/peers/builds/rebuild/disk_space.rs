//! One bad build only fails itself, whatever it leaves on the disk.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};
use serde_json::Value;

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
    let tests: [(&str, fn()); 6] = [
        ("signed_results_yield_to_the_next_release", signed_results),
        ("a_disk_without_a_free_byte_is_freed", freed_full_disk),
        ("a_disk_without_a_free_byte_is_notified", notified_full_disk),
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

/// Runs a script while the folder `disk` is a file system with 50 MB more than `--min-free`. `fill` takes its last byte.
fn run_on_small_disk(project: &FlakeProject, script: &str) -> ProgramOutput {
    let disk = project.upstream.env.path("disk");
    fs::create_dir(&disk).unwrap();
    let script = format!("export QUORATE_MIN_FREE=1; fill() {{ ! cat /dev/zero >>disk/ballast; }}\n{script}");
    run_with_mounts(
        project,
        &["--size", "1050000000", "--tmpfs", disk.to_str().unwrap(), "sh", "-euc", &script],
    )
}

/// The disk has room for one result. As in the manual, each building run has a new state folder.
fn signed_results() {
    let project = FlakeProject::new();
    let commits = ["v1.0.0", "v1.1.0", "v1.2.0"].map(|tag| {
        project.write_flake(&format!(r#"app = image "head -c 30MB /dev/zero >{tag}";"#));
        project.release(tag)
    });

    let script = "for tags in v1.0.0 v1.0.0,v1.1.0 'v*'; do
        export QUORATE_REBUILD_REF=$tags; mkdir keys; mv *.key keys
        quorate rebuild --build-only disk --state \"$(mktemp -d -p .)\" >&2
        mv keys/* .; rmdir keys
        quorate rebuild --sign-only disk --key basement.key >&2
    done; ls disk";
    let kept = run_on_small_disk(&project, script).exits(0).stdout;
    assert!(commits.iter().all(|commit| project.upstream.is_approved(commit)));
    assert!(kept.lines().count() == 1 && kept.starts_with(&commits[2][..12]), "{kept}");
}

/// The Nix store of `rebuild` has grown until the disk is full.
fn freed_full_disk() {
    let project = FlakeProject::new();
    let commits = ["v1.0.0", "v1.1.0"].map(|tag| {
        project.write_flake(&format!(r#"app = image "touch {tag}";"#));
        project.release(tag)
    });

    let script = "rebuild() { quorate rebuild --key basement.key --state disk/state \"$@\"; }
        rebuild --ref v1.0.0; git -C origin branch next
        fill; mv disk/ballast disk/state/quorate-nix/cache; rebuild";
    run_on_small_disk(&project, script).exits(0);
    assert!(commits.iter().all(|commit| project.upstream.is_approved(commit)));
}

/// Each run fails at another write: the state, the keys of `--signed-by`, a new mirror, and the list of `--work`.
fn notified_full_disk() {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >program";"#);
    let commit = project.release("v1.0.0");
    project.upstream.install_script("notify", "cat >>notifications; echo >>notifications");
    project.upstream.env.write("allowed_signers", "");

    let script =
        "rebuild() { quorate rebuild --key basement.key --notify-program bin/notify \"$@\" >&2 || echo $?; }
        rebuild --state disk/state --dry-run; fill
        rebuild --state disk/state
        rebuild --state disk/state --sign-only builds
        rebuild --state disk/state --signed-by allowed_signers
        rebuild --state disk/new
        rebuild --sign-only builds --work disk/work.json
        rm disk/ballast; rebuild --state disk/state";
    let run = run_on_small_disk(&project, script).exits(0);
    assert_eq!(run.stdout, "3\n".repeat(5), "{}", run.stderr);

    let notifications = project.upstream.read("notifications");
    let outcomes: Vec<Value> = serde_json::Deserializer::from_str(&notifications)
        .into_iter::<Value>()
        .map(|report| report.unwrap()["outcome"].clone())
        .collect();
    assert_eq!(outcomes, ["failed"; 5], "{}", run.stderr);
    assert!(project.upstream.is_approved(&commit));
}
