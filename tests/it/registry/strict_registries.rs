//! Releases on registries that require further actions, refuse valid requests, or lose entries.

use quorate_bed::{CannedResponse, Fault, FaultAction, RegistryOptions, RegistryProduct};
use quorate_support::AMD64;
use quorate_types::oci::media_type;
use serde_json::json;

use super::project::{BUILD, PRODUCTION, Project, RECORD};
use super::support::{
    error_reason, logged_in_client, push_subject, repository, response_statuses, tag_reference,
};

fn start_with_scope_map() -> Project {
    Project::start(RegistryOptions { tag_list_action: "metadata_read", ..Default::default() })
}

#[test]
fn the_main_job_works_if_lists_need_their_own_action() {
    start_with_scope_map().run_main_job();
}

#[tokio::test]
async fn renewed_tokens_keep_metadata_read_until_it_is_denied() {
    let project = start_with_scope_map();
    let bed = project.registry();
    push_subject(bed);
    let (client, repository, image) = (logged_in_client(bed), repository(bed), tag_reference(bed, "v1"));

    for _ in 0..2 {
        client.fetch_manifest(&image).await.unwrap().unwrap();
        client.list_tags(&repository).await.unwrap().unwrap();
        bed.expire_tokens();
    }
    assert_eq!(response_statuses(bed, "GET", "/tags/list"), [401, 200, 200]);

    bed.add_fault(Fault::status(401).path("metadata_read"));
    assert_eq!(error_reason(client.list_tags(&repository).await), "registry-denied");
    client.fetch_manifest(&image).await.unwrap().unwrap();
}

#[test]
fn votes_and_records_are_written_without_data_after_a_refusal() {
    for (status, referrers) in [(405, true), (400, false)] {
        let project = Project::start(RegistryOptions {
            inline_data_refusal: Some(status),
            referrers,
            ..Default::default()
        });
        let release = project.approve("1.0.0");
        project.promote(&release, &RECORD).exits(0);

        project.registry().clear_requests();
        project
            .with_build_options(|options| project.env.attest_platforms(&release, "github", options))
            .exits(0);
        project.promote(&release, &RECORD).exits(0);
        assert_eq!(project.registry().writes().len(), 0);
    }
}

#[test]
fn votes_and_records_are_copied_without_data_after_a_refusal() {
    let mut project = Project::start(RegistryOptions::default());
    let release = project.approve("1.0.0");
    project.promote(&release, &RECORD).exits(0);

    for referrers in [true, false] {
        let strict = quorate_bed::Registry::start(RegistryOptions {
            inline_data_refusal: Some(405),
            referrers,
            ..Default::default()
        });
        let earlier = std::mem::replace(&mut project.production, format!("{}/{PRODUCTION}", strict.host()));
        let policy = std::fs::read_to_string(project.env.path("production.toml")).unwrap();
        project.env.write("production.toml", policy.replace(&earlier, &project.production));

        for action in ["copied", "present"] {
            strict.clear_requests();
            let record =
                project.copy(&release, &["-o", "json"]).exits(0).json()["copied"]["attachments"][0].take();
            assert_eq!(record["action"], action, "{record}");
            let stored = quorate_bed::client::get_manifest(
                &strict.host(),
                PRODUCTION,
                record["digest"].as_str().unwrap(),
            );
            assert_eq!(stored.unwrap().status, 200);
        }
        assert_eq!(strict.writes().len(), 0);
        project.verify_copy("1.0.0").exits(0);
    }
}

#[test]
fn only_a_refusal_that_data_can_explain_leads_to_a_second_write() {
    let project = Project::start(RegistryOptions::default());
    let release = project.env.assemble_candidate("git-1", "hello");
    let registry = project.registry();

    for (status, code, writes) in
        [(400, "MANIFEST_INVALID", 2), (400, "TAG_INVALID", 1), (415, "UNSUPPORTED", 1)]
    {
        registry.clear_faults();
        registry.clear_requests();
        let refusal = FaultAction::Status(CannedResponse::registry_error(status, code));
        registry.add_fault(Fault::new(refusal).method("PUT").path("/manifests/"));

        project.env.attest(&release, "github", AMD64.1, &[]).exits(3).notes(code);
        assert_eq!(response_statuses(registry, "PUT", "/manifests/"), vec![status; writes]);
    }
}

#[test]
fn a_repeated_promotion_lists_its_record_again() {
    let project = Project::start(RegistryOptions { referrers: false, ..Default::default() });
    let release = project.approve("1.0.0");
    project.promote(&release, &RECORD).exits(0);
    let tag = release.digest.replace(':', "-");
    let with_record = project.tag_digest(BUILD, &tag).unwrap();

    let empty = json!({"schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": []});
    assert_eq!(
        project.send("PUT", &format!("{BUILD}/manifests/{tag}"), empty.to_string().as_bytes()).status,
        201
    );
    project.registry().clear_requests();
    project.promote(&release, &[&RECORD[..], &["--dry-run"]].concat()).exits(0);
    assert_eq!(project.registry().writes().len(), 0);

    project.promote(&release, &RECORD).exits(0);
    assert_eq!(project.tag_digest(BUILD, &tag), Some(with_record));
}

#[test]
fn a_failed_check_for_existing_content_leads_to_its_upload() {
    let project = Project::start(RegistryOptions { mount: false, ..Default::default() });
    let release = project.approve("1.0.0");
    for kind in ["blobs", "manifests"] {
        let path = format!("{PRODUCTION}/{kind}/sha256:");
        project.registry().add_fault(Fault::status(500).method("HEAD").path(&path));
    }

    project.copy(&release, &[]).exits(0);
    assert_eq!(project.tag_digest(PRODUCTION, "1.0.0"), Some(release.digest));
}

#[test]
fn an_immutable_latest_has_its_hint_and_ends_a_wait() {
    for product in [RegistryProduct::Harbor, RegistryProduct::Quay] {
        let project = Project::start(RegistryOptions { product, immutable_tags: true, ..Default::default() });
        let first = project.approve("1.0.0");
        project.promote(&first, &["--untag", "git-v1.0.0"]).exits(0);
        project.promote(&first, &[]).exits(0);

        let refused = project.promote(&project.approve("1.1.0"), &["--wait", "1m"]);
        refused.exits(3).fails_with("the registry does not allow tags to be overwritten");
    }
}
