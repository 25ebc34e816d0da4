//! Commands that write wait for a busy or late registry. Commands that read do not.

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{TestEnv, build_image};

fn secondary_rate_limit() -> Fault {
    let response =
        CannedResponse::status(403).body("text/plain", "You have exceeded a secondary rate limit.");
    Fault::new(FaultAction::Status(response))
}

fn start_with_image() -> TestEnv {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    env
}

#[test]
fn a_writer_outlasts_a_rate_limit_that_ends_a_reader() {
    let env = start_with_image();
    let image = env.reference("git-1");

    env.bed.registry.add_fault(secondary_rate_limit().method("PUT").path("/manifests/git-1").times(4));
    let pushed = env.quorate(&["push", "image.tar", &image]).exits(0);
    assert_eq!(pushed.stderr.matches("(registry-throttled)").count(), 1, "{}", pushed.stderr);

    env.bed.registry.add_fault(secondary_rate_limit().method("GET").times(4));
    let resolved = env.quorate(&["resolve", &image]).exits(3);
    assert!(resolved.stderr.contains("registry-throttled"), "{}", resolved.stderr);
}

#[test]
fn the_end_of_the_time_limit_names_the_last_answer() {
    let env = start_with_image();
    env.bed.registry.add_fault(secondary_rate_limit().path("/manifests/git-1").times(1));
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path("/manifests/git-1"));

    let run = env.quorate(&["promote", &env.reference("git-1"), "--timeout", "8s"]).exits(3);
    assert!(run.stderr.contains("secondary rate limit"), "{}", run.stderr);
}

#[test]
fn only_an_image_that_was_just_pushed_is_waited_for() {
    let env = start_with_image();
    let assemble = |source: &str| {
        env.quorate(&[
            "assemble",
            &env.reference("git-1"),
            &env.reference(source),
            "--platform",
            "linux/amd64",
        ])
    };
    env.quorate(&["push", "image.tar", &env.reference("git-1-amd64")]).exits(0);

    env.bed.registry.add_fault(Fault::manifest_unknown().path("/manifests/git-1-amd64").times(3));
    let late = assemble("git-1-amd64").exits(0);
    assert!(late.stderr.contains("does not return it yet"), "{}", late.stderr);

    env.bed.registry.clear_requests();
    assemble("mistyped-amd64").exits(2);
    let reads =
        env.bed.registry.requests().into_iter().filter(|request| request.path.ends_with("/mistyped-amd64"));
    assert_eq!(reads.count(), 1);
}

#[test]
fn a_vote_is_attached_if_the_registry_refuses_an_upload_in_one_request() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);

    env.bed.registry.add_fault(Fault::status(405).method("POST").times(1));
    env.attest_all(&release, &["garnix"]);
    env.quorate(&["verify", &release.reference]).exits(0);
}

/// More refusals than the four attempts that each error gets.
const LATE_ATTEMPTS: usize = 5;

fn unknown(status: u16, code: &str) -> Fault {
    Fault::new(FaultAction::Status(CannedResponse::registry_error(status, code)))
}

#[test]
fn a_write_waits_for_the_parts_that_the_registry_has_confirmed() {
    let env = start_with_image();
    let [image, index] = ["git-1-amd64", "git-1"].map(|tag| env.reference(tag));
    let push = ["push", "image.tar", &image];
    let assemble = ["assemble", &index, &image, "--platform", "linux/amd64"];

    for (command, code, tag) in
        [(&push[..], "BLOB_UNKNOWN", "git-1-amd64"), (&assemble, "MANIFEST_BLOB_UNKNOWN", "git-1")]
    {
        let path = format!("/manifests/{tag}");
        env.bed.registry.add_fault(unknown(400, code).method("PUT").path(&path).times(LATE_ATTEMPTS));
        env.quorate(command).exits(0).notes("does not know them yet");
        assert!(env.tag_digest(tag).is_some());
    }
}

#[test]
fn a_write_does_not_wait_for_a_part_that_was_never_confirmed() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    // `promote` stores each image by its digest, and reads none of their layers.
    let image = format!("/manifests/{}", release.images[0].manifest_digest);
    env.bed.registry.add_fault(unknown(400, "MANIFEST_BLOB_UNKNOWN").method("PUT").path(&image));

    let run = env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(3);
    assert!(!run.stderr.contains("trying again"), "{}", run.stderr);
}

#[test]
fn a_command_waits_for_the_blobs_of_an_image_that_was_just_pushed() {
    let env = start_with_image();
    let [image, index] = ["git-1-amd64", "git-1"].map(|tag| env.reference(tag));
    env.bed
        .registry
        .add_fault(unknown(404, "BLOB_UPLOAD_UNKNOWN").method("PUT").path("/blobs/uploads/").times(1));
    env.quorate(&["push", "image.tar", &image]).exits(0);

    env.bed
        .registry
        .add_fault(unknown(404, "BLOB_UNKNOWN").method("GET").path("/blobs/").times(LATE_ATTEMPTS));
    env.quorate(&["assemble", &index, &image, "--platform", "linux/amd64"])
        .exits(0)
        .notes("does not return it yet");
}
