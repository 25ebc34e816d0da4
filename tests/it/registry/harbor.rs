//! Releases on the imitation of Harbor.

use quorate_bed::{HarborProject, RegistryOptions, RegistryProduct};
use quorate_support::ProgramOutput;
use snapbox::str;

use super::project::{BUILD, PRODUCTION, Project, RECORD};
use super::support::response_statuses;

fn start_harbor(name: &str, settings: HarborProject) -> Project {
    let project = Project::start(RegistryOptions { product: RegistryProduct::Harbor, ..Default::default() });
    project.registry().set_harbor_project(name, settings);
    project
}

/// Each scan outlasts the first attempt of a promotion, and the check for present manifests in the second.
fn start_with_scanner() -> Project {
    start_harbor("production", HarborProject { reads_per_scan: 3, ..Default::default() })
}

#[track_caller]
fn assert_blocked(run: ProgramOutput) {
    run.exits(3).notes("the registry blocks this image");
}

#[test]
fn the_main_job_works() {
    start_harbor("acme", HarborProject::default()).run_main_job();
}

#[test]
fn an_empty_digest_header_is_absent() {
    let project = start_harbor("acme", HarborProject { is_cold_cache: true, ..Default::default() });
    let release = project.approve("1.0.0");

    let response = project.send("GET", "acme/app/manifests/git-v1.0.0", b"");
    assert_eq!(response.header("docker-content-digest"), Some(""));
    project.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn the_hint_for_content_trust_works_after_a_failed_copy() {
    let project =
        start_harbor("production", HarborProject { requires_signature: true, ..Default::default() });
    let release = project.approve("1.0.0");
    project.copy(&release, &RECORD).fits_screen().shows(str![[r#"
--- stderr
error: the registry request failed (registry-refused)
  caused by: GET http://server1.example/v2/production/app/manifests/sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: the registry refused the request: 412 (PROJECTPOLICYVIOLATION: The image is not signed by cosign.)

hint: the registry blocks this image. Before you run the command again:
- if a scan is running, wait for its end; `promote --wait` does that
- if a signature is missing, run `promote --record` in a project without that rule, and copy the release from there
- if it has a vulnerability, allow that in the registry, or withdraw the release and delete its image
--- exit code 3

"#]]);

    project.promote(&release, &RECORD).exits(0);
    project.copy(&release, &[]).exits(0);
    project.verify_copy("1.0.0").exits(0);

    let next = project.approve("1.1.0");
    project.promote(&next, &[]).exits(0);
    assert_blocked(project.publish(&["--wait", "1s"]));
    project.promote(&next, &RECORD).exits(0);
    project.publish(&[]).exits(0);
    assert_eq!(project.tag_digest(PRODUCTION, "latest"), Some(next.digest));
}

#[test]
fn a_copy_waits_for_its_scan_and_uploads_each_manifest_once() {
    let project = start_with_scanner();
    let release = project.approve("1.0.0");
    project.copy(&release, &["--wait", "80s"]).shows(str![[r#"
--- stdout
✓ promoted  server1.example/production/app
  version 1.0.0, commit 42477bd2d9f0, sequence 1
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

copied 2 images and 4 attestations from server1.example/acme/app
✓ 1.0.0   new
✓ latest  new
--- stderr
waiting: the registry blocks an image: 412 (PROJECTPOLICYVIOLATION: current image with "Pending" status of vulnerability scanning cannot be pulled) (up to 1m 20s)
--- exit code 0

"#]]);

    for digest in release.images.iter().map(|image| &image.manifest_digest).chain([&release.digest]) {
        let path = format!("{PRODUCTION}/manifests/{digest}");
        assert_eq!(response_statuses(project.registry(), "PUT", &path), [201]);
    }
    project.verify_copy("latest").exits(0);

    assert_blocked(project.copy(&project.approve("1.1.0"), &[]));
    assert_eq!(project.tag_digest(PRODUCTION, "latest"), Some(release.digest));
}

#[test]
fn one_run_publishes_two_releases_through_a_scanner() {
    let project = start_harbor("production", HarborProject { reads_per_scan: 2, ..Default::default() });
    for version in ["1.0.0", "1.1.0"] {
        project.promote(&project.approve(version), &[]).exits(0);
    }

    project.publish(&["--all", "--wait", "80s"]).exits(0);
    for tag in ["1.0.0", "1.1.0", "latest"] {
        assert_eq!(project.tag_digest(PRODUCTION, tag), project.tag_digest(BUILD, tag));
    }
}

#[test]
fn a_vulnerable_old_release_has_the_hint_until_it_is_allowed() {
    let project = start_harbor("acme", HarborProject::default());
    let old = project.approve("1.0.0");
    project.promote(&old, &[]).exits(0);
    project.promote(&project.approve("1.0.1"), &[]).exits(0);

    let vulnerable = vec![old.images[0].manifest_digest.clone()];
    project.registry().set_harbor_project("acme", HarborProject { vulnerable, ..Default::default() });
    assert_blocked(project.env.quorate(&["status"]));

    project.registry().set_harbor_project("acme", HarborProject::default());
    project.assert_status_keeps("1.0.0");
}

#[test]
fn a_blocked_origin_is_no_outage() {
    let project = start_harbor("acme", HarborProject::default());
    project.copy(&project.approve("1.0.0"), &[]).exits(0);

    for (status, code) in [(503, 0), (412, 3)] {
        project.registry().clear_faults();
        project.registry().add_fault(quorate_bed::Fault::status(status).path("/v2/acme/app/"));
        project.verify_copy("1.0.0").exits(code);
    }
}

#[cfg(unix)]
#[test]
fn a_block_hides_no_dissent_from_the_webhook() {
    use quorate_support::webhook_replica::WebhookReplica;
    use quorate_support::{AMD64, NAR_HASH};

    let project = start_harbor("acme", HarborProject::default());
    let env = &project.env;
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let releases = ["1.0.0", "1.1.0"].map(|version| project.approve(version));
    let ask_after_restart = || {
        let replica = WebhookReplica::start(env, "hook", &mut WebhookReplica::command(env, "only", "hook"));
        releases
            .each_ref()
            .map(|release| replica.answer(&format!("{}@{}", release.reference, release.digest)))
    };
    assert_eq!(ask_after_restart(), ["met", "met"]);

    let other_result = NAR_HASH.replace("pQpa", "aaaa");
    let dissent = |build: &[&str]| {
        env.attest(&releases[1], "basement", AMD64.1, &[build, &["--nar-hash", &other_result]].concat())
    };
    project.with_build_options(dissent).exits(0);
    let vulnerable = releases.iter().map(|release| release.images[0].manifest_digest.clone()).collect();
    project.registry().set_harbor_project("acme", HarborProject { vulnerable, ..Default::default() });
    assert_eq!(ask_after_restart(), ["met", "refused"]);

    project.registry().add_fault(quorate_bed::Fault::status(412).path("/referrers/"));
    assert_eq!(ask_after_restart(), ["undecided", "undecided"]);
}

#[test]
fn a_push_to_a_wrong_project_shows_the_reason() {
    let project = start_harbor("closed", HarborProject { is_closed: true, ..Default::default() });
    project.env.write(
        "image.tar",
        quorate_bed::image::layered_archive(&[quorate_bed::image::numbers_layer(1, 1)]).0,
    );
    let push = |name: &str| {
        project.env.quorate(&[
            "push",
            "image.tar",
            &format!("{}/{name}:git-1", project.env.host()),
            "--compress=none",
        ])
    };

    push("nope/app").shows(str![[r#"
--- stdout
✗ server1.example/nope/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: the registry request failed (registry-denied)
  linux/amd64, configuration
  sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
--- stderr
error: the image could not be pushed to 1 of 1 repositories
  caused by: the registry request failed (registry-denied): POST http://server1.example/v2/nope/app/blobs/uploads/: the registry denied access: 401 (UNAUTHORIZED: project nope not found); sent with the login for `server1.example` of /project/config.json

hint: check that the repository exists, and that this login may use it; for another login: docker login server1.example
--- exit code 3

"#]]);
    push("app").exits(3).fails_with("invalid repository name");
    push("closed/app").exits(3).fails_with("registry-denied");
    push(BUILD).exits(0);
}
