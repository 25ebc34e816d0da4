//! Releases on the imitation of Harbor.

use quorate_bed::{HarborProject, RegistryOptions, RegistryProduct, client, image};
use quorate_support::{ProgramOutput, Release};
use quorate_types::oci::media_type;
use serde_json::json;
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

/// Publishes 1.0.0 and 1.1.0. The scanner then finds a vulnerability in 1.1.0, which has `latest`.
fn start_with_blocked_latest() -> (Project, Release) {
    let project = start_harbor("production", HarborProject::default());
    project.promote(&project.approve("1.0.0"), &[]).exits(0);
    let blocked = project.approve("1.1.0");
    project.promote(&blocked, &[]).exits(0);
    project.publish(&[]).exits(0);

    let vulnerable = vec![blocked.images[0].manifest_digest.clone()];
    let settings = HarborProject { vulnerable, reads_per_scan: 1, ..Default::default() };
    project.registry().set_harbor_project("production", settings);
    (project, blocked)
}

/// Releases two versions before the project begins to scan. Returns the older one.
fn start_before_rollback(reads_per_scan: usize) -> (Project, Release) {
    let project = start_harbor("acme", HarborProject::default());
    let older = project.approve("1.0.0");
    project.promote(&older, &[]).exits(0);
    project.promote(&project.approve("1.1.0"), &[]).exits(0);

    project.registry().set_harbor_project("acme", HarborProject { reads_per_scan, ..Default::default() });
    (project, older)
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

hint: the registry blocks this image. Keep candidates in a project that blocks no images, and copy releases from there. For a release:
- if a scan is running, wait for its end; `promote --wait` does that
- if a signature is missing, run `promote --record` in the project of the candidates, and copy the release again
- if it has a vulnerability, allow that in the registry, or withdraw the release by its address in the build repository, and delete the blocked image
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
fn the_last_command_publishes_a_fix_while_latest_is_blocked() {
    let (project, blocked) = start_with_blocked_latest();
    let fix = project.approve("1.1.1");
    project.promote(&fix, &[]).exits(0);

    let failed = project.publish(&["--wait", "80s"]).shows(str![[r#"
--- stdout
✗ `latest` is not published: no tag moved: `latest` names 1.1.0, which the
  registry blocks: the registry request failed (registry-refused): GET
  http://server1.example/v2/production/app/manifests/sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa:
  the registry refused the request: 412 (PROJECTPOLICYVIOLATION: current image
  with 1 vulnerability cannot be pulled)
  if this release is to replace the blocked release, run this command once:
  quorate publish server1.example/acme/app --to server1.example/production/app '--policy=production.toml' '--source=/project/source' --wait 80s --adopt sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

✗ `1.1.1` is not published: no tag moved: `latest` names 1.1.0, which the
  registry blocks: the registry request failed (registry-refused): GET
  http://server1.example/v2/production/app/manifests/sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa:
  the registry refused the request: 412 (PROJECTPOLICYVIOLATION: current image
  with 1 vulnerability cannot be pulled)
  if this release is to replace the blocked release, run this command once:
  quorate publish server1.example/acme/app --to server1.example/production/app '--policy=production.toml' '--source=/project/source' --wait 80s --adopt sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

versions: 3 in git, 3 in server1.example/acme/app
server1.example/production/app: 3 tags compared, 1 release judged
--- stderr
offered `latest`: not finished
offered `1.1.1`: not finished
error: `latest` is not published, and the tags of `server1.example/production/app` are not fully checked
  caused by: no tag moved: `latest` names 1.1.0, which the registry blocks
  caused by: the registry request failed (registry-refused)
  caused by: GET http://server1.example/v2/production/app/manifests/sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: the registry refused the request: 412 (PROJECTPOLICYVIOLATION: current image with 1 vulnerability cannot be pulled)

hint: if this release is to replace the blocked release, run this command once:
quorate publish server1.example/acme/app --to server1.example/production/app '--policy=production.toml' '--source=/project/source' --wait 80s --adopt sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
--- exit code 3

"#]]);
    assert_eq!(project.tag_digest(PRODUCTION, "latest"), Some(blocked.digest));
    assert_blocked(project.env.quorate(&["status", "--policy", "production.toml"]));

    // The check of the public tags fails until the blocked release is allowed or deleted.
    let command = failed.stderr.lines().last().unwrap().replace('\'', "");
    assert_blocked(project.env.quorate(&command.split(' ').skip(1).collect::<Vec<_>>()));
    for tag in ["1.1.1", "latest"] {
        assert_eq!(project.tag_digest(PRODUCTION, tag).as_ref(), Some(&fix.digest));
        project.verify_copy(tag).exits(0);
    }
}

#[test]
fn a_backport_is_published_without_the_blocked_latest() {
    let (project, blocked) = start_with_blocked_latest();
    for (version, options) in [("1.0.1", &[][..]), ("1.0.2", &["--adopt", &blocked.digest])] {
        let backport = project.approve(version);
        project.promote(&backport, &[]).exits(0);

        assert_blocked(project.publish(&[options, &["--wait", "80s"]].concat()));
        assert_eq!(project.tag_digest(PRODUCTION, version), Some(backport.digest));
        assert_eq!(project.tag_digest(PRODUCTION, "latest").as_ref(), Some(&blocked.digest));
    }
}

#[test]
fn a_rollback_only_waits_for_its_own_scan_with_wait() {
    for (options, code) in [(&[][..], 3), (&["--wait", "80s"], 0)] {
        let (project, older) = start_before_rollback(1);
        project.promote(&older, &[options, &["--tag", "latest", "--allow-rollback"]].concat()).exits(0);
        project.env.quorate(&["verify", &project.env.reference("latest")]).exits(code);
    }
}

#[test]
fn a_lasting_block_after_the_write_is_only_a_warning() {
    let (project, older) = start_before_rollback(usize::MAX);
    let options = ["--tag", "latest", "--allow-rollback", "--wait", "1s", "--quiet"];
    project.promote(&older, &options).exits(0).shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.0.0, commit 42477bd2d9f0, sequence 1
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ latest  1.1.0 → 1.0.0 (`--allow-rollback`)
--- stderr
warning: the tags are written, but the registry still blocks their image: GET http://server1.example/v2/acme/app/manifests/sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb: the registry refused the request: 412 (PROJECTPOLICYVIOLATION: current image with "Pending" status of vulnerability scanning cannot be pulled)
--- exit code 0

"#]]);
    assert_eq!(project.tag_digest(BUILD, "latest"), Some(older.digest));
}

#[test]
fn a_tag_that_moves_to_a_newer_release_waits_for_the_scan_of_that_release() {
    let project = start_harbor("acme", HarborProject::default());
    let [older, newer] = ["1.0.0", "1.1.0"].map(|version| {
        let release = project.approve(version);
        project.promote(&release, &["--tag", version]).exits(0);
        release
    });
    project.registry().set_harbor_project("acme", HarborProject { reads_per_scan: 1, ..Default::default() });

    project.promote(&older, &["--wait", "80s"]).exits(0);
    assert_eq!(project.tag_digest(BUILD, "latest"), Some(newer.digest));
    project.env.quorate(&["verify", &project.env.reference("latest")]).exits(0);
}

#[test]
fn the_list_to_keep_has_a_blocked_sbom_but_needs_each_attached_index() {
    let project = start_harbor("acme", HarborProject::default());
    let release = project.approve("1.0.0");
    project.promote(&release, &RECORD).exits(0);
    project
        .registry()
        .set_harbor_project("acme", HarborProject { requires_signature: true, ..Default::default() });

    let built = &release.images[0];
    let attach = |kind: &str, mut document: serde_json::Value| {
        document["schemaVersion"] = json!(2);
        document["mediaType"] = json!(kind);
        document["artifactType"] = json!("application/spdx+json");
        document["subject"] = json!({"mediaType": media_type::MANIFEST, "digest": built.manifest_digest, "size": built.manifest.len()});

        let body = document.to_string().into_bytes();
        let digest = image::digest(&body);
        let authorization = project.registry().authorization().unwrap();
        let headers = [("Authorization", &*authorization), ("Content-Type", kind)];
        let path = format!("/v2/{BUILD}/manifests/{digest}");
        assert_eq!(client::send(&project.env.host(), "PUT", &path, &headers, &body).unwrap().status, 201);
        digest
    };
    let status = || project.env.quorate(&["status", "--all", "-o", "json"]);

    let blob =
        json!({"mediaType": "application/json", "digest": built.config_digest, "size": built.config.len()});
    let sbom = attach(media_type::MANIFEST, json!({"config": blob, "layers": [blob]}));
    let report = status().exits(0).json();
    let kept = report["repositories"][0]["releases"][0]["keep"]["digests"].as_array().unwrap();
    assert!(report["complete"] == true && kept.contains(&json!(sbom)), "{report:#}");

    attach(media_type::INDEX, json!({"manifests": []}));
    assert_eq!(status().exits(3).json()["complete"], false);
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
    use quorate_support::{AMD64, OTHER_NAR_HASH};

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

    let dissent = |build: &[&str]| {
        env.attest(
            &releases[1],
            "basement",
            AMD64.1,
            &[build, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]].concat(),
        )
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
