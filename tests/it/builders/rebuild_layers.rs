//! `rebuild` after a first vote for an image with the honest configuration, and a forged layer.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::image::{self, Image};
use quorate_bed::{Fault, FaultAction, Registry, RegistryOptions, client};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, SOURCE, build_image};
use quorate_types::oci::Digest;
use serde_json::Value;

use super::fake_nix::{IMAGE, new_project, publish_candidate};
use crate::votes::other_tool::attach_statement;

const DISSENT: &[&str] = &["--record-dissent"];

/// The first builder's statement about the candidate of a commit. The registry does not get that vote.
fn sign_statement(project: &UpstreamProject, commit: &str) -> Value {
    project.vote(commit, "refs/tags/v1.0.0", IMAGE, &["--no-attach", "--vote-out", "first.vote"]);
    let bundle: Value = serde_json::from_str(&project.read("first.vote")).unwrap();
    let payload = STANDARD.decode(bundle["dsseEnvelope"]["payload"].as_str().unwrap()).unwrap();
    serde_json::from_slice(&payload).unwrap()
}

fn attach_first_vote(project: &UpstreamProject, image: &Image, statement: &Value) {
    let predicate = (statement["predicateType"].as_str().unwrap(), &statement["predicate"]);
    attach_statement(&project.env, image, "github", predicate, true);
}

/// A project whose quorum is 1.
struct ForgedRelease {
    project: UpstreamProject,
    commit: String,
    /// The first builder's statement about the honest image.
    statement: Value,
}

impl ForgedRelease {
    fn new() -> Self {
        quorate::init().unwrap();
        let project = new_project();
        project.env.edit_policy("quorum = 2", "quorum = 1\nsingle = true");
        project.install_script("notify", "cat >>notifications; echo >>notifications");
        let commit = publish_candidate(&project, "v1.0.0", "one");
        let statement = sign_statement(&project, &commit);
        Self { project, commit, statement }
    }

    /// Publishes `blob` as the gzip layer of the candidate, with the first vote.
    fn publish(&self, blob: Vec<u8>) -> Image {
        self.publish_as(blob, "application/vnd.oci.image.layer.v1.tar+gzip")
    }

    fn publish_as(&self, blob: Vec<u8>, media_type: &'static str) -> Image {
        let env = &self.project.env;
        let image = build_image("amd64", "one").with_layer(blob, media_type);
        image.push(&env.host(), "acme/app", &format!("git-{}", self.commit)).unwrap();

        attach_first_vote(&self.project, &image, &self.statement);
        assert!(self.is_approved());
        image
    }

    fn rebuild(&self, more: &[&str]) -> ProgramOutput {
        self.project.rebuild(&[&["--notify-program", "bin/notify"], more].concat())
    }

    fn is_approved(&self) -> bool {
        self.project.is_approved(&self.commit)
    }

    fn count_notifications(&self) -> usize {
        self.project.read("notifications").lines().count()
    }
}

fn gzip_layer(message: &str) -> Vec<u8> {
    build_image("amd64", message).gzip(6).layer
}

#[test]
fn other_content_in_a_layer_is_notified_and_gets_a_dissent() {
    // The second hook also gives the build another narHash.
    for hook in ["", "chmod +x \"$RESULT\""] {
        let release = ForgedRelease::new();
        release.project.env.write("hook", hook);
        release.publish(gzip_layer("forged"));
        assert_eq!(list_build_statuses(&release.rebuild(&[]).exits(1)), ["v1.0.0 differs"]);
        assert!(release.is_approved());

        for _ in 0..2 {
            assert_eq!(list_build_statuses(&release.rebuild(DISSENT).exits(0)), ["v1.0.0 dissented"]);
        }
        assert!(!release.is_approved());
        assert_eq!(release.count_notifications(), 1);
    }
}

#[test]
fn each_refused_packing_is_notified_and_gets_no_dissent() {
    let release = ForgedRelease::new();
    let with_tail = [gzip_layer("one"), vec![0; 20]].concat();
    for (count, blob) in [(1, build_image("amd64", "forged").layer), (2, with_tail)] {
        release.publish(blob);
        let run = release.rebuild(DISSENT).exits(1).notes("quorate explain layer-malformed");
        assert_eq!(list_build_statuses(&run), ["v1.0.0 differs"]);
        assert_eq!(release.count_notifications(), count);
        assert!(release.is_approved());
    }
}

#[test]
fn a_layer_of_the_plain_type_only_gets_a_dissent_for_other_content() {
    let plain = "application/vnd.oci.image.layer.v1.tar";
    let release = ForgedRelease::new();

    release.publish_as(gzip_layer("one"), plain);
    let run = release.rebuild(DISSENT).exits(1).notes("quorate explain layer-malformed");
    assert_eq!(list_build_statuses(&run), ["v1.0.0 differs"]);
    assert!(release.is_approved());

    release.publish_as(build_image("amd64", "forged").layer, plain);
    assert_eq!(list_build_statuses(&release.rebuild(DISSENT).exits(0)), ["v1.0.0 dissented"]);
    assert!(!release.is_approved());
}

#[test]
fn a_failed_download_is_no_finding() {
    let release = ForgedRelease::new();
    let image = release.publish(gzip_layer("one"));
    let registry = &release.project.env.bed.registry;
    let replace = |length| Fault::new(FaultAction::Replace(vec![0; length]));

    // Without the record of a push, `rebuild` does not wait for the layer.
    std::fs::remove_dir_all(release.project.env.path(".local/state/quorate/new-images")).unwrap();
    registry.clear_requests();
    let length = image.layer.len();
    for fault in [Fault::status(404), Fault::new(FaultAction::Truncate), replace(length), replace(length + 1)]
    {
        registry.add_fault(fault.path(&image.layer_digest));
        assert_eq!(list_build_statuses(&release.rebuild(DISSENT).exits(3)), ["v1.0.0 failed"]);
        registry.clear_faults();
    }
    assert!(release.project.list_stored_manifests().is_empty());

    assert_eq!(list_build_statuses(&release.rebuild(DISSENT).exits(0)), ["v1.0.0 voted"]);
    assert_eq!(release.count_notifications(), 0);
}

#[test]
fn a_registry_that_refuses_the_dissent_does_not_prevent_the_notification() {
    let release = ForgedRelease::new();
    release.publish(gzip_layer("forged"));
    release.project.env.bed.registry.add_fault(Fault::status(403).method("PUT"));

    let run = release.rebuild(DISSENT).exits(1);
    assert!(first_build_detail(&run).contains("(layer-differs); the dissent failed: "), "{}", run.stdout);
    assert_eq!(release.count_notifications(), 1);
}

#[test]
fn a_notification_of_an_earlier_version_only_covers_one_image() {
    let release = ForgedRelease::new();
    let first = release.publish(gzip_layer("forged"));
    release.rebuild(&[]).exits(1);
    let state = release.project.read("state/state.json");
    release
        .project
        .env
        .write("state/state.json", state.replace(&format!("differs {}", first.manifest_digest), "differs"));

    release.rebuild(&[]).exits(1);
    assert_eq!(release.count_notifications(), 1);
    release.publish(gzip_layer("forged again"));
    release.rebuild(&[]).exits(1);
    assert_eq!(release.count_notifications(), 2);
}

#[test]
fn a_layer_that_cannot_be_read_does_not_hide_a_forged_one() {
    quorate::init().unwrap();
    let project = new_project();
    let env = &project.env;
    env.edit_policy("quorum = 2", "quorum = 2\nsingle = true");
    env.write(IMAGE, image::layered_archive(&["one", "two"].map(|text| build_image("amd64", text).layer)).0);
    let commit = project.commit_and_tag("v1.0.0");
    let tag = format!("git-{commit}");
    env.quorate(&["push", IMAGE, &env.reference(&tag)]).exits(0);
    let statement = sign_statement(&project, &commit);
    let manifest = client::get_manifest(&env.host(), "acme/app", &tag).unwrap().body;
    let mut manifest: Value = serde_json::from_slice(&manifest).unwrap();

    // The layers change places, and the registry withholds the first.
    manifest["layers"].as_array_mut().unwrap().reverse();
    let bytes = serde_json::to_vec(&manifest).unwrap();
    assert_eq!(client::put_manifest(&env.host(), "acme/app", &tag, image::MANIFEST, &bytes).unwrap(), 201);
    let manifest_digest = Digest::of(&bytes).to_string();
    attach_first_vote(
        &project,
        &Image { manifest: bytes, manifest_digest, ..build_image("amd64", "") },
        &statement,
    );
    let [withheld, forged] = [0, 1].map(|index| manifest["layers"][index]["digest"].as_str().unwrap());
    env.bed.registry.add_fault(Fault::status(403).path(withheld));

    let detail = first_build_detail(&project.rebuild(&[]).exits(1));
    assert!(detail.contains(forged) && detail.ends_with("(layer-differs)"), "{detail}");
}

#[test]
fn a_fetched_policy_leads_the_search_for_the_cause_to_no_other_host() {
    let release = ForgedRelease::new();
    let ForgedRelease { project, .. } = &release;
    release.publish(gzip_layer("forged"));

    let (image, foreign) = (project.env.repository(), Registry::start(RegistryOptions::default()));
    let names = format!("names = [\"{image}\", \"{}/internal/service\"]\nquorum", foreign.host());
    project.push_policy(&project.env.read_policy().replacen("quorum", &names, 1));

    let mut follow = project.rebuild_command(&[&image, "--source", SOURCE, "--package", "app"]);
    let run = ProgramOutput::from_command(follow.env_remove("QUORATE_POLICY")).exits(1);
    assert!(run.stdout.contains("layer-differs"), "{}", run.stdout);
    assert!(foreign.requests().is_empty());
}
