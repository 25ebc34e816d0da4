//! How a release log is stored, signed and proven. Each refusal has a twin that is accepted.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use quorate_types::oci::{Descriptor, Digest, Manifest, media_type};

use super::{judge, log_of, record, sign};
use crate::policy::tests::samples::{SampleLog, sample_time};
use crate::release_log::log::{
    MAX_RECORDS, ReleaseLog, ReleaseLogError, TAG_GRACE_PERIOD, verify_release_proof,
};
use crate::release_log::{ReleaseRecord, RepositoryNameHashes};
use crate::tlog::{InclusionProof, merkle};

const COMMIT: &str = "1 main main";

/// A log of these images, with a checkpoint that `signer` has signed.
fn sign_log(signer: &SampleLog, images: &[&str]) -> ReleaseLog {
    let policy = signer.policy("");
    sign(signer, log_of(images.iter().map(|image| record(&policy, image, COMMIT))))
}

fn list_layers(log: &ReleaseLog) -> Vec<Descriptor> {
    log.to_manifest().unwrap().0.layers.clone()
}

/// Reads layers as the log of the owner. Returns the number of releases.
fn parse_layers(artifact_type: &str, layers: Vec<Descriptor>) -> Result<usize, ReleaseLogError> {
    let manifest = Manifest::new_standalone_artifact(artifact_type, layers).unwrap();
    let policy = SampleLog::new("owner").policy("");
    ReleaseLog::parse(&manifest, &BTreeMap::new(), &policy.release_logs()[0].log)
        .map(|log| log.releases().len())
}

#[test]
fn a_log_needs_its_type_and_the_signature_of_its_key() {
    let [own, forged] =
        ["owner", "stranger"].map(|key| list_layers(&sign_log(&SampleLog::new(key), &["a", "b"])));

    assert_eq!(parse_layers(media_type::LOG, own.clone()), Ok(2));
    assert_eq!(parse_layers(media_type::BUNDLE, own), Err(ReleaseLogError::OtherType));
    assert_eq!(parse_layers(media_type::LOG, forged), Err(ReleaseLogError::Unsigned));
}

#[test]
fn a_log_has_only_records_and_checkpoints() {
    let mut layers = list_layers(&sign_log(&SampleLog::new("owner"), &["a"]));
    assert_eq!(parse_layers(media_type::LOG, layers.clone()), Ok(1));

    layers.push(Descriptor { media_type: media_type::BUNDLE.to_owned(), ..layers[0].clone() });
    let unknown = ReleaseLogError::Malformed("a layer has an unknown media type");
    assert_eq!(parse_layers(media_type::LOG, layers), Err(unknown));
}

#[test]
fn the_records_must_be_those_of_each_checkpoint() {
    let layers = |images: &[&str]| {
        <[Descriptor; 2]>::try_from(list_layers(&sign_log(&SampleLog::new("owner"), images))).unwrap()
    };
    let [checkpoint, records] = layers(&["a", "b"]);
    let [earlier, _] = layers(&["a"]);
    let [of_another_history, _] = layers(&["c"]);
    let [_, replaced] = layers(&["a", "c"]);
    let parse =
        |layers: &[&Descriptor]| parse_layers(media_type::LOG, layers.iter().copied().cloned().collect());

    assert_eq!(parse(&[&checkpoint, &earlier, &records]), Ok(2));
    assert_eq!(parse(&[&checkpoint, &replaced]), Err(ReleaseLogError::Root));
    assert_eq!(parse(&[&checkpoint]), Err(ReleaseLogError::Root));
    assert_eq!(parse(&[&checkpoint, &of_another_history, &records]), Err(ReleaseLogError::Root));
}

#[test]
fn a_log_has_limits() {
    let count_layers = |count: usize, size: u64| {
        let layer = Descriptor { size, ..Descriptor::from_content(media_type::LOG_ENTRIES, b"") };
        let manifest = Manifest::new_standalone_artifact(media_type::LOG, vec![layer; count]).unwrap();
        ReleaseLog::layers_to_fetch(&manifest).map(|layers| layers.len())
    };
    assert_eq!(count_layers(80, 4 << 20), Ok(80));
    assert_eq!(count_layers(81, 1), Err(ReleaseLogError::TooLarge));
    assert_eq!(count_layers(1, (4 << 20) + 1), Err(ReleaseLogError::TooLarge));

    let mut log = sign_log(&SampleLog::new("owner"), &["a"]);
    let record = log.releases()[0].clone();
    for _ in 1..MAX_RECORDS {
        log.append(record.clone());
    }
    assert!(log.to_manifest().is_ok());
    log.append(record);
    assert_eq!(log.to_manifest().err(), Some(ReleaseLogError::TooLarge));
}

#[test]
fn a_proof_counts_only_for_its_release_and_its_checkpoint() {
    let owner = SampleLog::new("owner");
    let policy = owner.policy("");
    let log = sign_log(&owner, &["a", "b"]);
    let [a, b, c] = ["a", "b", "c"].map(|image| judge(&policy, image, COMMIT));
    let verify = |proof: &InclusionProof, image: Digest, name: &str| {
        let names: RepositoryNameHashes = [&name.parse().unwrap()].into_iter().collect();
        verify_release_proof(proof, image, &names, &policy.release_logs()[0]).map(|entry| entry.index)
    };
    let (own_name, proof) = ("ghcr.io/acme/app", log.inclusion_proof(1).unwrap());
    assert_eq!(verify(&proof, b.digest, own_name), Ok(1));

    let another_release = Err("the proof is for another release".to_owned());
    assert_eq!(verify(&proof, a.digest, own_name), another_release);
    assert_eq!(verify(&proof, b.digest, "ghcr.io/acme/other"), another_release);

    let unlogged = proof.with_entry(ReleaseRecord::from_verdict(&c).unwrap().to_bytes());
    assert_eq!(
        verify(&unlogged, c.digest, own_name),
        Err("the proof does not match its checkpoint".to_owned())
    );

    let forged = sign_log(&SampleLog::new("stranger"), &["c"]).inclusion_proof(0).unwrap();
    assert!(verify(&forged, c.digest, own_name).is_err());
}

#[test]
fn only_full_layers_are_fetched_and_only_the_last_of_them_is_uploaded() {
    let owner = SampleLog::new("owner");
    let policy = owner.policy("");
    let release = record(&policy, "a", COMMIT);
    // One registry gets the log at each of these sizes. The checkpoint is one of the uploads.
    let mut registry = BTreeMap::new();
    for (size, uploads, fetches) in [(256, 2, 1), (513, 3, 2)] {
        let (manifest, blobs) = sign(&owner, log_of(vec![release.clone(); size])).to_manifest().unwrap();
        assert_eq!((blobs.len(), ReleaseLog::layers_to_fetch(&manifest).unwrap().len()), (uploads, fetches));
        registry.extend(blobs.into_iter().map(|blob| (Digest::of(&blob), blob)));
        assert!(manifest.layers.iter().all(|layer| registry.contains_key(&layer.digest)));

        let log = ReleaseLog::parse(&manifest, &registry, &policy.release_logs()[0].log).unwrap();
        assert_eq!(log.releases().len(), size);
    }
}

#[test]
fn tags_have_a_grace_period_to_follow_a_new_release() {
    let owner = SampleLog::new("owner");
    let policy = owner.policy("");
    let mut log = sign_log(&owner, &["a"]);
    log.append(record(&policy, "b", COMMIT));
    let log = sign(&owner, log);
    let count_at = |now| log.releases_past_grace_period(&policy.release_logs()[0], now).len();

    let end = sample_time() + TAG_GRACE_PERIOD;
    assert_eq!((count_at(end - SignedDuration::from_secs(1)), count_at(end)), (1, 2));
}

#[test]
fn a_log_keeps_up_to_16_recent_checkpoints_of_different_sizes() {
    let owner = SampleLog::new("owner");
    let policy = owner.policy("");
    let (mut log, release) = (ReleaseLog::default(), record(&policy, "a", COMMIT));
    let mut count_after = |new_releases: usize, now| {
        (0..new_releases).for_each(|_| log.append(release.clone()));
        log.add_checkpoint(owner.sign(&log), &policy.release_logs()[0], now);
        list_layers(&log).iter().filter(|layer| layer.media_type == media_type::LOG_CHECKPOINT).count()
    };

    assert_eq!(count_after(1, sample_time()), 1);
    assert_eq!(count_after(0, sample_time()), 1, "a renewal replaces the checkpoint");
    for size in 2..=17 {
        assert_eq!(count_after(1, sample_time()), size.min(16));
    }
    assert_eq!(count_after(1, sample_time() + TAG_GRACE_PERIOD), 1);
}

#[test]
fn a_witness_gets_the_proof_that_the_log_has_grown_since_its_cosignature() {
    let owner = SampleLog::new("owner");
    let policy = owner.policy("");
    let witness = &policy.release_logs()[0].log.witnesses()[0].witness;
    let (seen, added) = (sign_log(&owner, &["a", "b"]), record(&policy, "c", COMMIT));
    let mut grown = seen.clone();
    grown.append(added.clone());

    assert_eq!(grown.size_cosigned_by(witness), 2);
    assert_eq!(grown.consistency_proof(2), [merkle::hash_leaf(&added.to_bytes())]);
    assert!(grown.inclusion_proof(2).is_none(), "no checkpoint has this release yet");

    assert!(grown.begins_with(&seen));
    assert!(!seen.begins_with(&grown) && !grown.begins_with(&sign_log(&owner, &["a", "c"])));
}
