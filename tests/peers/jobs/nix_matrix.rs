//! The guide "Release a nix2container matrix", from an existing `latest` to two votes and its first month. act runs its workflow as printed.
//!
//! Only placeholders, addresses, times and the system of each runner are replaced.

use std::os::unix::fs::symlink;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::ProgramOutput;
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};

use super::actions::WorkflowResult;
use super::first_month::FirstMonth;
use super::forge_project::assert_contains;
use super::manual::{OTHER_JOBS_PAGE, assert_output_is_shown, read_printed_block, replace_printed};
use super::merge_project::{BUILDER_SERVICE, GENERATE_KEY, MergeProject};
use super::raised_quorum::assert_nothing_needs_attention;

pub(super) const PAGE: &str = "guides/nix2container.md";
const LOGIN_STEP: &str = "      - uses: docker/login-action";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    use Peer::{
        Act, Buildx, Bwrap, DockerRegistry, Nix, Nix2container, Nix2containerData, Skopeo, SshKeygen,
    };
    let needs =
        [Act, DockerRegistry, Buildx, Nix, Nix2container, Nix2containerData, Skopeo, Bwrap, SshKeygen];
    let with_project = |name: &str, test: fn(&mut MergeProject<'_>, &str)| {
        peers.trial(&format!("nix_matrix::{name}"), needs, move |programs| {
            let mut project = create_project(programs);
            let workflow = set_up_both_builders(&mut project);
            test(&mut project, &workflow);
        })
    };

    vec![
        with_project("copy_to_gets_two_votes", release_with_copy_to),
        with_project("push_gets_a_late_vote", release_with_push),
        with_project("an_unchecked_source_or_an_altered_image_gets_one_vote", refuse_other_releases),
        peers.trial("nix_matrix::the_job_that_votes_runs_no_nix", [], |[]| check_merge_job()),
    ]
}

fn release_with_copy_to(project: &mut MergeProject<'_>, workflow: &str) {
    project.run_script(&read_block("rebuild --check")).exits(0);
    let rebuild = format!("cd ../app\nexec {}", replace_printed(BUILDER_SERVICE, "10m", "5s"));
    let (server, ()) = ServerProcess::start(
        &mut project.builder_shell(&rebuild),
        &project.checkout.path("app/log"),
        |log| log.contains("nothing to build").then_some(()),
    );

    let run = release(project, &replace_printed(workflow, "--wait 1h", "--wait 5m"), "v1.4.2");
    drop(server);
    assert_eq!(run.code, 0, "{}{}", run.log, project.read("app/log"));

    assert_output_is_shown(&project.fill_in_registry(&read_block("✓ promoted")), &run.log);
    assert_released(project, "git-v1.4.2");

    FirstMonth {
        project,
        page: PAGE,
        workflow: workflow.to_owned(),
        wait: "--wait 1h",
        create_git_tag: read_block("git push"),
        builder_folder: "../app",
        files_of_backport: &[],
    }
    .live();
}

fn release_with_push(project: &mut MergeProject<'_>, workflow: &str) {
    let start = workflow.find(LOGIN_STEP).unwrap();
    let end = workflow.find("      - uses: actions/upload-artifact").unwrap();
    let workflow = without_wait(workflow)
        .replace(&workflow[start..end], &read_printed_block(OTHER_JOBS_PAGE, "quorate push"));

    release(project, &workflow, "v1.4.2").exits(1).logs("1 (2 needed)");
    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.4.1"));
    let of_readme = read_printed_block("../README.md", "quorate rebuild");
    let of_readme = replace_printed(&of_readme, "--every 10m", "--ref refs/tags/v1.4.2 --output json");
    let round = project.run_as_builder(&format!("cd ../app\n{of_readme}")).exits(0);
    assert_eq!(list_build_statuses(&round), ["v1.4.2 voted"; 2]);

    project.run_workflow_for("refs/tags/v1.4.2").exits(0);
    assert_released(project, "git-v1.4.2");
}

fn refuse_other_releases(project: &mut MergeProject<'_>, workflow: &str) {
    let workflow = without_wait(workflow);
    project.release(&workflow, "v1.4.2").exits(1).logs("1 (2 needed)");
    assert_no_second_vote(project, "v1.4.2", "source-unsigned", "not a signed tag");

    let altered =
        workflow.replacen(LOGIN_STEP, &format!("      - run: echo other >version\n{LOGIN_STEP}"), 1);
    release(project, &altered, "v1.4.3").exits(1).logs("1 (2 needed)");
    assert_no_second_vote(project, "v1.4.3", "differs", "layer 1 of 1");

    // The job takes the quorum from the default branch.
    project.checkout.git(&["switch", "--quiet", "--detach"]);
    project.edit_policy("quorum = 2", "quorum = 1");
    release(project, &workflow, "v1.4.4").exits(1).logs("1 (2 needed)");
    assert_no_second_vote(project, "v1.4.4", "source-off-branch", "main");

    assert_eq!(project.tag_digest("latest"), project.tag_digest("1.4.1"));
}

fn check_merge_job() {
    let workflow = read_block("jobs:");
    let (_, merge_job) = workflow.split_once("\n  merge:\n").unwrap();
    assert!(merge_job.contains("id-token") && !merge_job.contains("nix"), "{merge_job}");
}

/// A project that has released 1.4.1 without votes.
fn create_project(
    [act, registry, buildx, nix, nix2container, data, skopeo, ..]: [&Path; 9],
) -> MergeProject<'_> {
    let mut project = MergeProject::new([act, registry, buildx]);
    project.add_flake(nix, nix2container);
    project.checkout.environment.push(("QUORATE_MIN_FREE", "0".to_owned()));

    // The gate keeps the program that writes the blobs next to its data.
    let blob_writer = data.with_file_name("nix2container-data");
    let copy_to = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/nix/copy-to"));
    for program in [copy_to, &blob_writer, skopeo] {
        symlink(program, project.checkout.path("programs").join(program.file_name().unwrap())).unwrap();
    }

    project.checkout.git(&["rm", "--quiet", "*.key.pub"]);
    let workflow = read_block("jobs:");
    let (build_jobs, _) = workflow.split_once("  merge:\n").unwrap();
    project.commit(build_jobs, "v1.4.1");
    let release = "git tag v1.4.1
        image=ghcr.io/acme/app
        nix run --system x86_64-linux .#image.copyTo -- docker://$image:git-v1.4.1-amd64
        nix run --system aarch64-linux .#image.copyTo -- docker://$image:git-v1.4.1-arm64
        docker buildx imagetools create --tag $image:1.4.1 --tag $image:1.4 --tag $image:latest $image:git-v1.4.1-amd64 $image:git-v1.4.1-arm64";
    project.run_script(release).exits(0);
    project
}

/// Creates the key and the policy, and the folder `app` of the second builder. Returns the workflow.
fn set_up_both_builders(project: &mut MergeProject<'_>) -> String {
    project.run_script(&format!("mkdir ../app; cd ../app\n{GENERATE_KEY}")).exits(0);

    let settings = project.run_script(&read_block("--only policy")).exits(0).stderr;
    assert_output_is_shown(&project.fill_in_registry(&read_block("settings of the policy")), &settings);
    project.pin_owner(PAGE);
    assert_contains(&project.read("repository/quorate.toml"), &read_block("identities = "));
    project.commit(&read_block("jobs:"), "unreleased");
    project.create_signing_key("app");
    project.write_builder_script("app", &read_block("--print-installer"));
    let first_round = format!("cd ../app\n{}", replace_printed(BUILDER_SERVICE, " --every 10m", ""));
    assert_contains(&project.run_as_builder(&first_round).exits(0).stdout, "nothing to build");

    project.run_script("quorate policy check --strict").exits(0);
    read_block("jobs:")
}

/// Commits a change, signs its git tag, and runs the workflow.
fn release(project: &mut MergeProject<'_>, workflow: &str, git_tag: &str) -> WorkflowResult {
    project.commit(workflow, git_tag);
    project.run_script(&replace_printed(&read_block("git push"), "v1.4.2", git_tag)).exits(0);
    project.run_workflow_for(&format!("refs/tags/{git_tag}"))
}

fn without_wait(workflow: &str) -> String {
    replace_printed(workflow, "--wait 1h", "--wait 1s")
}

fn rebuild_once(project: &MergeProject<'_>, git_tag: &str) -> ProgramOutput {
    let options = format!("--ref refs/tags/{git_tag} --output json");
    project
        .run_as_builder(&format!("cd ../app\n{}", replace_printed(BUILDER_SERVICE, "--every 10m", &options)))
}

fn verify(project: &MergeProject<'_>, tag: &str) -> ProgramOutput {
    project.verify_in_clone(PAGE, tag)
}

/// Asserts that `candidate` is released as 1.4.2, with the images of both suffixed tags.
fn assert_released(project: &MergeProject<'_>, candidate: &str) {
    for tag in ["1.4.2", "1.4", "latest"] {
        assert_eq!(project.tag_digest(tag), project.tag_digest(candidate), "{tag}");
    }
    let index = project.run_script("docker buildx imagetools inspect --raw ghcr.io/acme/app:latest").exits(0);
    let commit = project.checkout.git(&["rev-parse", "HEAD"]);
    for architecture in ["amd64", "arm64"] {
        assert_contains(&index.stdout, &project.tag_digest(&format!("git-{commit}-{architecture}")));
    }

    let approved = verify(project, "latest").exits(0).stdout;
    assert_output_is_shown(&project.fill_in_registry(&read_block("✓ approved")), &approved);
    verify(project, "1.4.1").exits(1);
    assert_nothing_needs_attention(|script| project.shell(script), &["1.4.2"]);
}

#[track_caller]
fn assert_no_second_vote(project: &MergeProject<'_>, git_tag: &str, status: &str, cause: &str) {
    let round = rebuild_once(project, git_tag);
    assert_eq!(list_build_statuses(&round), vec![format!("{git_tag} {status}"); 2], "{}", round.stdout);
    assert_contains(&first_build_detail(&round), cause);
    let in_job =
        project.run_script(&format!("quorate promote ghcr.io/acme/app:git-{git_tag} --policy-ref main"));
    assert_contains(&in_job.exits(1).stdout, &format!("basement reports `{status}`"));
    assert_contains(&verify(project, &format!("git-{git_tag}")).exits(1).stdout, "1 (2 needed)");
}

/// The first code block of the guide that contains `text`.
fn read_block(text: &str) -> String {
    read_printed_block(PAGE, text)
}
