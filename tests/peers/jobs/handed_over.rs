//! The artifact of a build leads the job that signs to no other file (invariant 10).

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const REFUSAL: &str = "leads to a file outside its artifact";

/// Commands of a build whose result leads outside. `pack` writes the artifact.
const HOSTILE_BUILDS: [&str; 11] = [
    "ln -s ~/outside/secret result; pack",
    "ln -s ../outside/secret result; pack",
    "touch result; ln -s ~/outside/secret image; pack",
    "touch image; ln -s ~/outside/secret result; pack",
    "touch result; ln -s ~/outside/later image; pack",
    "ln -s ~/outside nix; ln -s nix/secret result; pack",
    "mkdir result; ln -s ~/outside result/.blobs; pack",
    "mkdir result more; ln -s ../more result/blobs; ln -s ~/outside more/sha256; pack",
    "mkdir result; ln -s . result/loop; pack",
    "mkfifo result; pack",
    "touch result; pack; mv $KEPT/app.tar ~/outside; ln -s ~/outside/app.tar $KEPT",
];
/// tar refuses these: hard links to another file, and entries that would replace it.
const HOSTILE_ARCHIVES: [&str; 4] = [
    "touch a; ln a result; pack -P --transform=\"s,^a$,$HOME/outside/secret,RS\"",
    "ln -s ~/outside a; touch b; ln b result; pack --transform='s,^b$,a/secret,RS'",
    "touch a result; pack -P --transform='s,^a$,../outside/secret,'",
    "ln -s ~/outside a; touch b result; pack --transform='s,^b$,a/secret,'",
];
const HONEST_BUILDS: [&str; 4] = [
    "touch result; pack",
    "touch result image; pack",
    "mkdir -p result/blobs/sha256 result/ingest; touch result/index.json; pack",
    "mkdir -p nix/store; touch nix/store/json; ln -s nix/store/json result; ln -s ~/outside nix/store/link; pack",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("handed_over::on_github_and_forgejo", [Peer::Bash], |[bash]| take_with_action(bash)),
        peers.trial("handed_over::push_images_limits_a_taken_build", [Peer::Bash], |[bash]| {
            find_store_root(bash);
        }),
        peers.trial("handed_over::on_gitlab", [Peer::Bash], |[bash]| take_with_component(bash)),
        peers.trial("handed_over::gitlab_starts_no_default_service_beside_the_key", [], |[]| {
            inherit_no_services();
        }),
    ]
}

fn take_with_action(bash: &Path) {
    check_artifacts(
        bash,
        r#"export FOLDER=$KEPT PLACE=taken NAME=app
        BUILT=$(bash "$ACTIONS/build/sums.sh" | cut -d= -f2) bash "$ACTIONS/take-build/take.sh"
        echo push; echo attest"#,
    );
}

fn find_store_root(bash: &Path) {
    let action = fs::read_to_string(format!("{ROOT}/.github/actions/push-images/action.yml")).unwrap();
    let (_, step) = action.split_once("run: >-\n").unwrap();
    let script = format!("quorate() {{ printf %s \"$QUORATE_STORE_ROOT\"; }}; {}", step.replace('\n', " "));

    for (result, root) in [("/temp/quorate-build/image", "/temp/quorate-build"), ("result", "")] {
        let mut shell = clean_command(bash);
        shell.args(["-ec", &script]).envs([("TAKEN", "/temp/quorate-build"), ("RESULT", result)]);
        assert_eq!(ProgramOutput::from_command(&mut shell).exits(0).stdout, root);
    }
}

fn take_with_component(bash: &Path) {
    let component = read_component();
    let step = component.split("    - |\n").find(|step| step.contains("quorate push \"")).unwrap();
    let (step, _) = step.split_once("\n  artifacts:").unwrap();
    let job =
        format!("builds=$KEPT download=download; quorate() {{ touch quorate-digest; echo $1; }}\n{step}");
    check_artifacts(bash, &job);

    for folder in ["$KEPT", "~/kept"] {
        let build =
            format!("touch result; pack; mv {folder} ~/outside/moved; ln -s ~/outside/moved {folder}");
        assert_eq!(hand_over(bash, &build, &job).exits(1).notes(REFUSAL).stdout, "");
    }
}

fn inherit_no_services() {
    let component = read_component();
    let lists: Vec<&str> = component.lines().filter_map(|line| line.strip_prefix("    default: ")).collect();
    assert_eq!(lists, ["[hooks, id_tokens, interruptible, retry, tags, timeout]"]);
    assert_eq!(component.matches("\n  inherit: ").count(), component.matches("\n  environment: ").count());
}

fn read_component() -> String {
    fs::read_to_string(format!("{ROOT}/templates/quorate/template.yml")).unwrap()
}

/// `job` prints the commands of `quorate` that it reaches.
fn check_artifacts(bash: &Path, job: &str) {
    for build in HONEST_BUILDS {
        assert_eq!(hand_over(bash, build, job).exits(0).stdout, "push\nattest\n", "{build}");
    }
    for (builds, code, message) in [(&HOSTILE_BUILDS[..], 1, REFUSAL), (&HOSTILE_ARCHIVES[..], 2, "tar: ")] {
        for build in builds {
            let run = hand_over(bash, build, job);
            assert_eq!(run.stdout, "", "{build}");
            run.exits(code).notes(message);
        }
    }
}

fn hand_over(bash: &Path, build: &str, job: &str) -> ProgramOutput {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    let run = |script: &str| {
        let mut shell = clean_command(bash);
        shell.args(["-eo", "pipefail", "-c", script]).current_dir(home).env("HOME", home).env("TMPDIR", home);
        shell.env("KEPT", home.join("kept/system")).env("ACTIONS", format!("{ROOT}/.github/actions"));
        ProgramOutput::from_command(&mut shell)
    };

    run(&format!(
        "mkdir -p outside build $KEPT; printf marker >outside/secret; cd build
        pack() {{ tar --create --file=$KEPT/app.tar \"$@\" *; }}; {build}"
    ))
    .exits(0);
    let signed = run(job);
    assert_eq!(fs::read(home.join("outside/secret")).unwrap(), b"marker", "{build}");
    signed
}
