//! Releases on the imitation of Quay.

use quorate_bed::{CannedResponse, Fault, FaultAction, Gate, RegistryOptions, RegistryProduct};
use quorate_clients::registry::Referrers;
use quorate_support::waiting::poll_until;
use quorate_types::oci::Digest;
use serde_json::json;
use snapbox::str;

use super::project::{BUILD, Project};
use super::support::{logged_in_client, push_subject, repository};

fn quay_options() -> RegistryOptions {
    RegistryOptions { product: RegistryProduct::Quay, ..Default::default() }
}

fn answer_list(tags: &[String]) -> Fault {
    let page = CannedResponse::status(200).body("application/json", json!({ "tags": tags }).to_string());
    Fault::new(FaultAction::Status(page))
}

#[test]
fn the_main_job_works() {
    Project::start(quay_options()).run_main_job();
}

#[test]
fn the_main_job_works_without_the_referrers_api() {
    Project::start(RegistryOptions { referrers: false, ..quay_options() }).run_main_job();
}

#[test]
fn a_long_list_is_current_and_complete() {
    let project = Project::start(quay_options());
    let release = project.approve("1.0.0");
    let list_as_other_clients = || project.send("GET", "acme/app/tags/list?n=1000", b"").body;
    let cached = list_as_other_clients();

    let index = project.send("GET", "acme/app/manifests/git-v1.0.0", b"").body;
    let early_tags: Vec<_> = (100..210).map(|number| format!("0-build{number}")).collect();
    for tag in &early_tags {
        project.send("PUT", &format!("acme/app/manifests/{tag}"), &index);
    }
    project.promote(&release, &[]).exits(0);
    assert_eq!(list_as_other_clients(), cached);
    project.assert_status_keeps("1.0.0");

    // A full page need not have a link.
    for size in 51..100 {
        project
            .registry()
            .add_fault(answer_list(&early_tags[..size]).path(&format!("tags/list?n={size}")).times(1));
    }
    project.assert_status_keeps("1.0.0");
}

#[test]
fn a_simultaneous_fix_leaves_latest_on_the_newer_release() {
    let project = Project::start(quay_options());
    let [newer, fix] = ["1.5.0", "1.4.3"].map(|version| project.approve(version));
    let gate = Gate::default();
    project.registry().add_fault(gate.fault().method("PUT").path("/manifests/latest").times(1));

    std::thread::scope(|scope| {
        scope.spawn(|| project.promote(&fix, &[]).exits(0));
        poll_until("the write of the fix", || gate.is_reached());
        project.promote(&newer, &[]).exits(0);
        gate.open();
    });
    assert_eq!(project.tag_digest(BUILD, "latest"), Some(newer.digest));
}

#[test]
fn promote_warns_if_the_list_lacks_its_version() {
    let project = Project::start(quay_options());
    let release = project.approve("1.0.0");
    project.registry().add_fault(answer_list(&[]).path("tags/list"));
    project.promote(&release, &[]).shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.0.0, commit 42477bd2d9f0, sequence 1
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1.0.0   new
✓ latest  new
--- stderr
warning: the registry does not list `1.0.0` yet, so `status` and `publish` may miss it for some minutes. If a newer release was promoted at the same time, run this command again after that time
--- exit code 0

"#]]);
}

#[test]
fn a_candidate_tag_is_removed_without_a_token_for_deletions() {
    let project = Project::start(quay_options());
    let release = project.approve("1.0.0");
    project.promote(&release, &["--untag", "git-v1.0.0"]).exits(0);

    let list: serde_json::Value =
        serde_json::from_slice(&project.send("GET", "acme/app/tags/list?n=10", b"").body).unwrap();
    assert_eq!(list["tags"], json!(["1.0.0", "git-v1.0.0-amd64", "git-v1.0.0-arm64", "latest"]));
    project.env.quorate(&["verify", &project.env.reference("1.0.0")]).exits(0);

    // The tag is absent, even if a cached list still has it.
    project.registry().add_fault(answer_list(&["git-v1.0.0".to_owned()]).path("tags/list"));
    project.env.quorate(&["verify", &release.reference]).exits(2);
}

#[tokio::test]
async fn an_absent_image_does_not_hide_the_referrers_of_others() {
    let project = Project::start(quay_options());
    let bed = project.registry();
    let (present, client, repository) = (push_subject(bed), logged_in_client(bed), repository(bed));

    assert_eq!(
        client.fetch_referrers(&repository, Digest::of(b"absent")).await.unwrap(),
        Referrers::Unsupported
    );
    assert_eq!(
        client.fetch_referrers(&repository, present.digest).await.unwrap(),
        Referrers::Listed(Vec::new())
    );
}
