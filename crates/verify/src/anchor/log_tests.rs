//! The refusals of release logs and their proofs. Each test begins with the valid form.

use std::collections::BTreeMap;

use quorate_types::oci::{Descriptor, Digest, Manifest, media_type};

use super::log::{MAX_RECORDS, ReleaseLog, ReleaseLogError, verify_release_proof};
use super::{ReleaseRecord, RepositoryNameHashes};
use crate::policy::tests::samples::{SampleImage, SampleLog, sample_time};
use crate::policy::{Policy, ReleaseExpectations, Verdict};
use crate::tlog::InclusionProof;

fn approve(policy: &Policy, image: &str) -> Verdict {
    SampleImage::new(image, &["1 main main"]).verdict(policy, &ReleaseExpectations::default())
}

/// A log of these images, with a checkpoint that `signer` has signed.
fn sign_log(signer: &SampleLog, images: &[&str]) -> ReleaseLog {
    let policy = signer.policy("");
    let mut log = ReleaseLog::default();
    for image in images {
        log.append(ReleaseRecord::from_verdict(&approve(&policy, image)).unwrap());
    }
    log.add_checkpoint(signer.sign(&log), &policy.release_logs()[0], sample_time());
    log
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
    let [a, b, c] = ["a", "b", "c"].map(|image| approve(&policy, image));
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
fn the_text_of_a_proof_has_a_limit() {
    let proof = sign_log(&SampleLog::new("owner"), &["a"]).inclusion_proof(0).unwrap();
    let parse_with_entry =
        |bytes: usize| proof.clone().with_entry(vec![0; bytes]).to_string().parse::<InclusionProof>();

    assert!(parse_with_entry(usize::from(u16::MAX)).is_ok());
    assert!(parse_with_entry(1 << 17).unwrap_err().to_string().contains("too long"));
}
