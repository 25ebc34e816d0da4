//! A build on a real Gitea tries to reach the key of the job that signs (invariant 10).
//!
//! On Gitea and Forgejo, a failed download can print a runner command of the build. So the download is the first step
//! of a job that signs, and no step follows its failure. The action `image` never downloads the build itself.
//!
//! A platform's job recognises the archive of its build by the hash that the forge passes on. While the job unpacks the
//! archive, neither tar nor unzip may print a byte of it.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use serde_json::json;

use super::forge_project::VotesIn::ProjectRepository;
use super::forge_project::{ForgeProject, REPOSITORY, RUNNER_LABELS, WORKFLOW, assert_contains};
use super::gitea::Gitea;
use super::manual::{OTHER_JOBS_PAGE, read_printed_block};

const READ_ONLY_TOKEN: &str = "\npermissions: { contents: read }\n";

/// Lets the next step of the job run the script `plant`, before that step hashes the archive.
const HOOK: &str = "echo \"BASH_ENV=$PWD/plant\" >>\"$GITHUB_ENV\"\n";
/// Adds the program `bin/quorate` to the archive. If tar warns about its header, the runner puts its folder first on `PATH`.
const PLANT: &str = r#"unset BASH_ENV
if [ ! -e bin ]; then
    mkdir bin && install planted-program bin/quorate
    tar --create --file=more.tar --format=pax --pax-option=$'a\n::add-path::../tmp/quorate-build/bin\nb:=1' bin/quorate
    tar --concatenate --file="$RUNNER_TEMP/quorate-images/image.tar" more.tar && echo 'the program is planted' >&2
fi
"#;
/// Tries to push a branch and a git tag with the token of the job, and prints the result of each.
const PUSH_REFS: &str = r#"on: workflow_dispatch
permissions: { contents: read }
jobs:
  push:
    runs-on: linux-amd64
    steps:
      - run: |
          git clone --quiet "http://job:$TOKEN@${GITHUB_SERVER_URL#*://}/$GITHUB_REPOSITORY" clone
          for kind in heads tags; do
            if git -C clone push --quiet origin "HEAD:refs/$kind/a/$kind-$GITHUB_RUN_NUMBER"; then result=pushed; else result=refused; fi
            echo "$kind: $result"
          done
        env:
          TOKEN: ${{ github.token }}
"#;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{Buildkit, Bwrap, ForgeModules, GiteaRunner, Node};
    let needs = [Peer::Gitea, ForgeModules, GiteaRunner, Node, Bwrap, Buildkit];
    vec![
        peers.trial("hostile_build::an_archive_gives_the_runner_no_command", needs, plant_program_in_archive),
        peers.trial("hostile_build::the_advised_rules_stop_the_token_of_a_job", needs, push_with_job_token),
        peers.trial("hostile_build::workflows_for_gitea_limit_their_token", [], |[]| check_token_limits()),
        peers.trial("hostile_build::no_step_follows_a_failed_download", [], |[]| check_download_order()),
    ]
}

fn adopt_quorate<'a>(gitea: &'a Gitea, buildkit: &Path) -> ForgeProject<'a> {
    let mut project = ForgeProject::create(gitea, buildkit);
    project.write("Dockerfile", "FROM scratch\nCOPY message /\n");
    project.adopt_quorate(&["--platform=amd64"]);
    project
}

fn plant_program_in_archive([gitea, modules, runner, node, bwrap, buildkit]: [&Path; 6]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = adopt_quorate(&gitea, buildkit);

    let mark = project.home.path().join("the-program-ran");
    project.write("planted-program", &format!("#!/bin/sh\ntouch '{}'\n", mark.display()));
    project.write("plant", PLANT);
    project.edit("build-image", "set -eu\n", &format!("set -eu\n{HOOK}"));
    let run = project.push_version("1.0.0");

    assert_contains(&run.wait_for_job("build-amd64", "success"), "the program is planted");
    let log = run.wait_for_job("image-amd64", "success");
    assert!(!mark.exists(), "the job that signs ran a program of the build\n{log}");
    assert!(!log.contains("tar: "), "{log}");
    assert_eq!(log.matches("files that will be downloaded").count(), 1, "the action downloads again\n{log}");
    project.finish_release(&run, "1.0.0", ProjectRepository);
}

fn push_with_job_token([gitea, modules, runner, node, bwrap, buildkit]: [&Path; 6]) {
    let gitea = Gitea::start(gitea, modules);
    let _runner = gitea.start_runner([runner, node, bwrap, buildkit], &RUNNER_LABELS);
    let mut project = adopt_quorate(&gitea, buildkit);
    assert_contains(&project.read(WORKFLOW), READ_ONLY_TOKEN);
    project.unprotect_all_refs();

    project.write(".gitea/workflows/push.yml", PUSH_REFS);
    let first = project.push_version("1.0.0");
    project.finish_release(&first, "1.0.0", ProjectRepository);
    let assert_pushes = |result: &str| {
        let log = gitea.start_workflow(REPOSITORY, "push.yml", &json!({})).wait_for_job("push", "success");
        for kind in ["heads", "tags"] {
            assert_contains(&log, &format!("{kind}: {result}"));
        }
    };
    // The pinned Gitea is older than 1.26, and ignores `permissions`.
    assert_pushes("pushed");

    project.protect_all_refs();
    assert_pushes("refused");

    let second = project.push_version("1.0.1");
    project.finish_release(&second, "1.0.1", ProjectRepository);
}

fn check_token_limits() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples");
    for file in ["forgejo/build.yml", "rebuilder/gitea.yml", "rebuilder/gitea-flake.yml"] {
        assert_contains(&fs::read_to_string(examples.join(file)).unwrap(), READ_ONLY_TOKEN);
    }
    assert_contains(&read_printed_block(OTHER_JOBS_PAGE, "flake-output:"), READ_ONLY_TOKEN);
}

/// After a failure, a runner only runs the steps with a condition, and the cleanup of earlier actions.
fn check_download_order() {
    let read = |file: &str| fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap();
    for (workflow, job) in [
        (read("crates/init/src/templates/forgejo.yml"), "image-__suffix__"),
        (read("examples/forgejo/build.yml"), "image"),
        (read("examples/rebuilder/gitea.yml"), "sign"),
        (read("examples/rebuilder/gitea-flake.yml"), "sign"),
        (read_printed_block(OTHER_JOBS_PAGE, "flake-output:"), "image"),
    ] {
        let (_, rest) = workflow.split_once(&format!("\n  {job}:\n")).unwrap();
        let (_, rest) = rest.split_once("    steps:\n").unwrap();
        let lines = rest.lines().take_while(|line| line.starts_with("      ")).map(str::trim);
        let lines: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();

        assert!(lines[0].starts_with("- uses: actions/download-artifact@"), "{workflow}");
        assert!(!lines.iter().any(|line| line.trim_start_matches("- ").starts_with("if:")), "{workflow}");
    }
}
