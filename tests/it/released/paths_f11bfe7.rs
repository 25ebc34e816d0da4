// Each public item of this release, by each of its paths. This file compiles only if all items still exist with
// compatible signatures.

#![allow(mismatched_lifetime_syntaxes, unused_imports, unused_variables, non_snake_case, clippy::all, clippy::pedantic, reason = "nothing here is run")]

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ffi::OsString;
use std::fmt::{Debug, Display};
use std::fs::File;
use std::hash::Hash;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::num::{NonZeroU32, NonZeroUsize};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::{Method, StatusCode};
use jiff::{SignedDuration, Timestamp};
use quorate::{anchor, attestation, cli, cluster, edge, error, monitor, nix, oci, ops, policy, project, reason, report};
use quorate::{tlog, webhook};
use semver::VersionReq;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

const _: fn(anchor::Held) -> anchor::ReleaseLogEntry = |it| it;
const _: fn(anchor::Log) -> anchor::ReleaseLog = |it| it;
const _: fn(anchor::LogError) -> anchor::ReleaseLogError = |it| it;
const _: fn(anchor::Names) -> anchor::RepositoryNameHashes = |it| it;
const _: fn(anchor::Release) -> anchor::ReleaseRecord = |it| it;
const _: () = {
    use anchor::ReleaseLog as This;
    fn _call_layers_to_fetch(manifest: &oci::Manifest) -> Result<Vec<&oci::Descriptor>, anchor::ReleaseLogError> { This::layers_to_fetch(manifest) }
    fn _call_parse(manifest: &oci::Manifest, blobs: &BTreeMap<oci::Digest, Vec<u8>>, policy: &tlog::LogPolicy) -> Result<This, anchor::ReleaseLogError> { This::parse(manifest, blobs, policy) }
    fn _call_to_manifest(this: &This) -> Result<(oci::Manifest, Vec<Vec<u8>>), anchor::ReleaseLogError> { This::to_manifest(this) }
    fn _call_releases<'it>(this: &'it This) -> &'it [anchor::ReleaseRecord] { This::releases(this) }
    fn _call_releases_past_grace_period<'it>(this: &'it This, log_rule: &policy::ReleaseLogRule, now: Timestamp) -> &'it [anchor::ReleaseRecord] { This::releases_past_grace_period(this, log_rule, now) }
    fn _call_latest_checkpoint<'it>(this: &'it This) -> Option<&'it tlog::SignedCheckpoint> { This::latest_checkpoint(this) }
    fn _call_append(this: &mut This, release: anchor::ReleaseRecord) { This::append(this, release) }
    fn _call_checkpoint_body(this: &This, key: &attestation::LogKey) -> String { This::checkpoint_body(this, key) }
    fn _call_add_checkpoint(this: &mut This, note: tlog::SignedCheckpoint, log_rule: &policy::ReleaseLogRule, now: Timestamp) { This::add_checkpoint(this, note, log_rule, now) }
    fn _call_size_cosigned_by(this: &This, witness: &attestation::Witness) -> u64 { This::size_cosigned_by(this, witness) }
    fn _call_begins_with(this: &This, other: &This) -> bool { This::begins_with(this, other) }
    fn _call_consistency_proof(this: &This, old_size: usize) -> Vec<oci::Digest> { This::consistency_proof(this, old_size) }
    fn _call_find_entry(this: &This, image: oci::Digest, names: &anchor::RepositoryNameHashes, log_rule: &policy::ReleaseLogRule) -> Result<Option<anchor::ReleaseLogEntry>, String> { This::find_entry(this, image, names, log_rule) }
    fn _call_find_index(this: &This, image: oci::Digest, names: &anchor::RepositoryNameHashes) -> Option<usize> { This::find_index(this, image, names) }
    fn _call_find_contradiction(this: &This, release: &anchor::ReleaseRecord, agreement: policy::AgreementLevel) -> Option<usize> { This::find_contradiction(this, release, agreement) }
    fn _call_inclusion_proof(this: &This, index: u64) -> Option<tlog::InclusionProof> { This::inclusion_proof(this, index) }
    fn _call_elsewhere(manifest: &oci::Manifest) -> Result<Vec<&oci::Descriptor>, anchor::ReleaseLogError> { This::elsewhere(manifest) }
    fn _call_settled<'it>(this: &'it This, log_rule: &policy::ReleaseLogRule, now: Timestamp) -> &'it [anchor::ReleaseRecord] { This::settled(this, log_rule, now) }
    fn _call_last<'it>(this: &'it This) -> Option<&'it tlog::SignedCheckpoint> { This::last(this) }
    fn _call_add(this: &mut This, release: anchor::ReleaseRecord) { This::add(this, release) }
    fn _call_body(this: &This, key: &attestation::LogKey) -> String { This::body(this, key) }
    fn _call_seal(this: &mut This, note: tlog::SignedCheckpoint, log_rule: &policy::ReleaseLogRule, now: Timestamp) { This::seal(this, note, log_rule, now) }
    fn _call_known_to(this: &This, witness: &attestation::Witness) -> u64 { This::known_to(this, witness) }
    fn _call_growth(this: &This, old_size: usize) -> Vec<oci::Digest> { This::growth(this, old_size) }
    fn _call_find(this: &This, image: oci::Digest, names: &anchor::RepositoryNameHashes, log_rule: &policy::ReleaseLogRule) -> Result<Option<anchor::ReleaseLogEntry>, String> { This::find(this, image, names, log_rule) }
    fn _call_place(this: &This, image: oci::Digest, names: &anchor::RepositoryNameHashes) -> Option<usize> { This::place(this, image, names) }
    fn _call_contradiction(this: &This, release: &anchor::ReleaseRecord, agreement: policy::AgreementLevel) -> Option<usize> { This::contradiction(this, release, agreement) }
    fn _call_proof(this: &This, index: u64) -> Option<tlog::InclusionProof> { This::proof(this, index) }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use anchor::ReleaseLogEntry as This;
    fn _log(this: This) -> String { this.log }
    fn _index(this: This) -> u64 { this.index }
    fn _size(this: This) -> u64 { this.size }
    fn _seen(this: This) -> Timestamp { this.seen }
    fn _literal(this: This) -> This { This { log: this.log, index: this.index, size: this.size, seen: this.seen } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use anchor::ReleaseLogError as This;
    const _: &[This] = &[This::OtherType, This::Unsigned, This::Root, This::TooLarge];
    const _: fn(&'static str) -> This = This::Malformed;
    const _: fn(oci::manifest::ManifestError) -> This = This::Manifest;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: () = {
    use anchor::ReleaseRecord as This;
    fn _call_from_verdict(verdict: &policy::Verdict) -> Option<This> { This::from_verdict(verdict) }
    fn _call_parse(record: &[u8]) -> Result<This, anchor::release::ReleaseRecordError> { This::parse(record) }
    fn _call_to_bytes(this: &This) -> Vec<u8> { This::to_bytes(this) }
    fn _call_merkle_root(this: &This) -> oci::Digest { This::merkle_root(this) }
    fn _call_contradicts(this: &This, other: &This, agreement: policy::AgreementLevel) -> bool { This::contradicts(this, other, agreement) }
    fn _call_has_name_in(this: &This, names: &anchor::RepositoryNameHashes) -> bool { This::has_name_in(this, names) }
    fn _call_is_tagged_in(this: &This, repository: &oci::Repository) -> bool { This::is_tagged_in(this, repository) }
    fn _call_contains_image(this: &This, image: oci::Digest) -> bool { This::contains_image(this, image) }
    fn _call_quorum(this: &This) -> u16 { This::quorum(this) }
    fn _call_sequence(this: &This) -> u64 { This::sequence(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::CommitHash { This::commit(this) }
    fn _call_target<'it>(this: &'it This) -> Option<&'it str> { This::target(this) }
    fn _call_index_digest(this: &This) -> oci::Digest { This::index_digest(this) }
    fn _call_git_ref<'it>(this: &'it This) -> Option<&'it str> { This::git_ref(this) }
    fn _call_images<'it>(this: &'it This) -> &'it BTreeMap<String, anchor::release::RecordedImage> { This::images(this) }
    fn _call_first_leaf_and_image_hashes(this: &This) -> (Vec<u8>, Vec<oci::Digest>) { This::first_leaf_and_image_hashes(this) }
    fn _call_of(verdict: &policy::Verdict) -> Option<This> { This::of(verdict) }
    fn _call_record(this: &This) -> Vec<u8> { This::record(this) }
    fn _call_root(this: &This) -> oci::Digest { This::root(this) }
    fn _call_is_of(this: &This, names: &anchor::RepositoryNameHashes) -> bool { This::is_of(this, names) }
    fn _call_is_at(this: &This, repository: &oci::Repository) -> bool { This::is_at(this, repository) }
    fn _call_has(this: &This, image: oci::Digest) -> bool { This::has(this, image) }
    fn _call_index(this: &This) -> oci::Digest { This::index(this) }
    fn _call_parts(this: &This) -> (Vec<u8>, Vec<oci::Digest>) { This::parts(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use anchor::RepositoryNameHashes as This;
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
use anchor::log::GRACE as _;
const _: fn(anchor::log::Held) -> anchor::ReleaseLogEntry = |it| it;
const _: fn(anchor::log::Log) -> anchor::ReleaseLog = |it| it;
const _: fn(anchor::log::LogError) -> anchor::ReleaseLogError = |it| it;
const _: fn(anchor::log::ReleaseLog) -> anchor::ReleaseLog = |it| it;
const _: fn(anchor::log::ReleaseLogEntry) -> anchor::ReleaseLogEntry = |it| it;
const _: fn(anchor::log::ReleaseLogError) -> anchor::ReleaseLogError = |it| it;
const _: &SignedDuration = &anchor::log::TAG_GRACE_PERIOD;
use anchor::log::proven as _;
use anchor::log::seen as _;
const _: () = { fn _call_verify_checkpoint_time(note: &tlog::SignedCheckpoint, log_rule: &policy::ReleaseLogRule) -> Result<Timestamp, String> { quorate::anchor::log::verify_checkpoint_time(note, log_rule) } };
const _: () = { fn _call_verify_release_proof(proof: &tlog::InclusionProof, image: oci::Digest, names: &anchor::RepositoryNameHashes, log_rule: &policy::ReleaseLogRule) -> Result<anchor::ReleaseLogEntry, String> { quorate::anchor::log::verify_release_proof(proof, image, names, log_rule) } };
const _: fn(anchor::release::Image) -> anchor::release::RecordedImage = |it| it;
const _: fn(anchor::release::Names) -> anchor::RepositoryNameHashes = |it| it;
const _: fn(anchor::release::RecordError) -> anchor::release::ReleaseRecordError = |it| it;
const _: () = {
    use anchor::release::RecordedImage as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _config(this: This) -> oci::Digest { this.config }
    fn _nar_hash(this: This) -> nix::NarHash { this.nar_hash }
    fn _literal(this: This) -> This { This { manifest: this.manifest, config: this.config, nar_hash: this.nar_hash } }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(anchor::release::Release) -> anchor::ReleaseRecord = |it| it;
const _: fn(anchor::release::ReleaseRecord) -> anchor::ReleaseRecord = |it| it;
const _: () = {
    use anchor::release::ReleaseRecordError as This;
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(anchor::release::RepositoryNameHashes) -> anchor::RepositoryNameHashes = |it| it;
const _: () = { fn _call_hash_image_leaf(statement: &attestation::Statement) -> Option<oci::Digest> { quorate::anchor::release::hash_image_leaf(statement) } };
use anchor::release::part_of as _;
const _: () = { fn _call_contract_vote_message(leaf_hash: &oci::Digest) -> Vec<u8> { quorate::anchor::vote::contract_vote_message(leaf_hash) } };
const _: () = { fn _call_encode_contract_signature(der: &[u8]) -> Option<String> { quorate::anchor::vote::encode_contract_signature(der) } };
use anchor::vote::message as _;
use anchor::vote::read as _;
const _: () = { fn _call_verify_contract_vote(encoded_signature: &str, key: &attestation::PublicKey, leaf_hash: &oci::Digest) -> Option<Vec<u8>> { quorate::anchor::vote::verify_contract_vote(encoded_signature, key, leaf_hash) } };
use anchor::vote::written as _;
const _: () = {
    use attestation::AcceptedSigner as This;
    const _: fn(attestation::PublicKey) -> This = This::Key;
    const _: fn(attestation::CertificateMatcher) -> This = This::Certificate;
    fn _call_accepts(this: &This, signer: &attestation::Signer) -> bool { This::accepts(this, signer) }
    fn _call_overlaps(this: &This, other: &This) -> bool { This::overlaps(this, other) }
    fn _call_is(this: &This, signer: &attestation::Signer) -> bool { This::is(this, signer) }
    fn _call_meets(this: &This, other: &This) -> bool { This::meets(this, other) }
    fn _is() where This: Clone + Debug + Display + Eq + From<&'static attestation::Signer> + From<attestation::PublicKey> + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Attestation as This;
    fn _call_earliest_time<S>(this: &This<S>) -> Option<Timestamp> { This::earliest_time(this) }
    fn _call_latest_time<S>(this: &This<S>) -> Option<Timestamp> { This::latest_time(this) }
    fn _call_payload_digest<S>(this: &This<S>) -> oci::Digest { This::payload_digest(this) }
    fn _call_message_digest<S>(this: &This<S>) -> oci::Digest { This::message_digest(this) }
    fn _call_bundle_digest<S>(this: &This<S>) -> oci::Digest { This::bundle_digest(this) }
};
const _: fn(attestation::Build) -> attestation::BuildPredicate = |it| it;
const _: () = {
    use attestation::BuildContent as This;
    fn _nar_hash(this: This) -> nix::NarHash { this.nar_hash }
    fn _config_digest(this: This) -> oci::Digest { this.config_digest }
    fn _literal(this: This) -> This { This { nar_hash: this.nar_hash, config_digest: this.config_digest } }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::BuildPredicate as This;
    fn _commit(this: This) -> attestation::CommitHash { this.commit }
    fn _system(this: This) -> oci::NixSystem { this.system }
    fn _content(this: This) -> attestation::BuildContent { this.content }
    fn _builder(this: This) -> String { this.builder }
    fn _sequence(this: This) -> u64 { this.sequence }
    fn _source_uri(this: This) -> Option<String> { this.source_uri }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _target(this: This) -> Option<String> { this.target }
    fn _remarks(this: This) -> attestation::BuildRemarks { this.remarks }
    fn _literal(this: This) -> This { This { commit: this.commit, system: this.system, content: this.content, builder: this.builder, sequence: this.sequence, source_uri: this.source_uri, git_ref: this.git_ref, target: this.target, remarks: this.remarks } }
    fn _call_to_predicate(this: &This) -> Result<Value, String> { This::to_predicate(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::BuildRemarks as This;
    fn _built_at(this: This) -> Option<Timestamp> { this.built_at }
    fn _flake_lock_hash(this: This) -> Option<String> { this.flake_lock_hash }
    fn _closure_manifest(this: This) -> Option<String> { this.closure_manifest }
    fn _substituters(this: This) -> Option<Vec<String>> { this.substituters }
    fn _invocation(this: This) -> Option<String> { this.invocation }
    fn _vote(this: This) -> Option<String> { this.vote }
    fn _literal(this: This) -> This { This { built_at: this.built_at, flake_lock_hash: this.flake_lock_hash, closure_manifest: this.closure_manifest, substituters: this.substituters, invocation: this.invocation, vote: this.vote } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Bundle as This;
    fn _call_from_key_signature(envelope: sigstore_types::dsse::DsseEnvelope, key: &attestation::PublicKey, entries: Vec<sigstore_types::bundle::TransparencyLogEntry>, timestamps: Vec<Vec<u8>>) -> sigstore_types::bundle::Bundle { This::from_key_signature(envelope, key, entries, timestamps) }
    fn _call_from_certificate_signature(envelope: sigstore_types::dsse::DsseEnvelope, certificate: Vec<u8>, entries: Vec<sigstore_types::bundle::TransparencyLogEntry>, timestamps: Vec<Vec<u8>>) -> sigstore_types::bundle::Bundle { This::from_certificate_signature(envelope, certificate, entries, timestamps) }
    fn _call_payload_digest(this: &This) -> oci::Digest { This::payload_digest(this) }
};
const _: () = {
    use attestation::BundleRejection as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _signer(this: This) -> Option<attestation::Signer> { this.signer }
    fn _manifest(this: This) -> Option<oci::Digest> { this.manifest }
    fn _literal(this: This) -> This { This { bundle: this.bundle, reason: this.reason, detail: this.detail, signer: this.signer, manifest: this.manifest } }
    fn _call_from_unreadable_bytes(bytes: &[u8], why: (reason::Reason, String)) -> This { This::from_unreadable_bytes(bytes, why) }
    fn _call_of_bytes(bytes: &[u8], why: (reason::Reason, String)) -> This { This::of_bytes(bytes, why) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::CertificateIdentity as This;
    fn _issuer(this: This) -> String { this.issuer }
    fn _san(this: This) -> attestation::SubjectAlternativeName { this.san }
    fn _claims(this: This) -> BTreeMap<attestation::CertificateClaim, String> { this.claims }
    fn _literal(this: This) -> This { This { issuer: this.issuer, san: this.san, claims: this.claims } }
    fn _call_claim<'it>(this: &'it This, claim: attestation::CertificateClaim) -> Option<&'it str> { This::claim(this, claim) }
    fn _call_from_der(certificate: &[u8]) -> Result<This, (reason::Reason, String)> { This::from_der(certificate) }
    fn _is() where This: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::CertificateMatcher as This;
    fn _issuer(this: This) -> String { this.issuer }
    fn _san(this: This) -> attestation::signer::SanPattern { this.san }
    fn _claims(this: This) -> BTreeMap<attestation::CertificateClaim, String> { this.claims }
    fn _literal(this: This) -> This { This { issuer: this.issuer, san: this.san, claims: this.claims } }
    fn _call_from_issuer_and_name(identity: &attestation::CertificateIdentity) -> This { This::from_issuer_and_name(identity) }
    fn _call_match_identity(this: &This, identity: &attestation::CertificateIdentity) -> attestation::signer::CertificateMatch { This::match_identity(this, identity) }
    fn _call_named(identity: &attestation::CertificateIdentity) -> This { This::named(identity) }
    fn _call_likeness(this: &This, identity: &attestation::CertificateIdentity) -> attestation::signer::CertificateMatch { This::likeness(this, identity) }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::Claim) -> attestation::StatementClaim = |it| it;
const _: fn(attestation::Commit) -> attestation::CommitHash = |it| it;
const _: () = {
    use attestation::CommitHash as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Deserialize<'static> + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: fn(attestation::Content) -> attestation::BuildContent = |it| it;
const _: fn(attestation::Head) -> attestation::TreeHead = |it| it;
const _: fn(attestation::Identity) -> attestation::CertificateIdentity = |it| it;
const _: () = {
    use attestation::LogKey as This;
    fn _call_to_verifier_key(this: &This) -> String { This::to_verifier_key(this) }
    fn _call_checkpoint_body(this: &This, size: usize, root: &oci::Digest) -> String { This::checkpoint_body(this, size, root) }
    fn _call_format_signed_note(this: &This, body: &str, signature: &[u8]) -> String { This::format_signed_note(this, body, signature) }
};
const _: () = {
    use attestation::LogOperators as This;
    fn _call_new(wanted: usize, named: BTreeMap<String, String>) -> This { This::new(wanted, named) }
    fn _call_required_count(this: &This) -> usize { This::required_count(this) }
    fn _call_operator_by_log<'it>(this: &'it This) -> &'it BTreeMap<String, String> { This::operator_by_log(this) }
    fn _call_wanted(this: &This) -> usize { This::wanted(this) }
    fn _call_named<'it>(this: &'it This) -> &'it BTreeMap<String, String> { This::named(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::Matcher) -> attestation::CertificateMatcher = |it| it;
const _: fn(attestation::MaySign) -> attestation::AcceptedSigner = |it| it;
const _: () = {
    use attestation::MonitoredLog as This;
    fn _call_id(this: &This<'_>) -> String { This::id(this) }
    fn _call_name<'it>(this: &'it This<'_>) -> &'it str { This::name(this) }
    fn _call_url<'it>(this: &'it This<'_>) -> &'it str { This::url(this) }
    fn _call_is_v2(this: &This<'_>) -> bool { This::is_v2(this) }
    fn _call_valid_until(this: &This<'_>) -> Option<Timestamp> { This::valid_until(this) }
    fn _call_valid_from(this: &This<'_>) -> Option<Timestamp> { This::valid_from(this) }
    fn _call_verify_checkpoint(this: &This<'_>, note: &str) -> Result<attestation::TreeHead, String> { This::verify_checkpoint(this, note) }
    fn _call_until(this: &This<'_>) -> Option<Timestamp> { This::until(this) }
    fn _call_since(this: &This<'_>) -> Option<Timestamp> { This::since(this) }
    fn _call_head(this: &This<'_>, note: &str) -> Result<attestation::TreeHead, String> { This::head(this, note) }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = {
    use attestation::NamedTrusts as This;
    fn _call_monitored_logs<'it>(this: &'it This) -> (Vec<attestation::MonitoredLog<'_>>, BTreeSet<&'it str>) { This::monitored_logs(this) }
    fn _call_verify_certificate_start(this: &This, certificate: &[u8]) -> Option<Timestamp> { This::verify_certificate_start(this, certificate) }
    const _: &'static str = This::DEFAULT;
    fn _call_from_default_trust(trust: attestation::SigstoreTrust) -> This { This::from_default_trust(trust) }
    fn _call_get<'it>(this: &'it This, name: &str) -> Option<&'it attestation::SigstoreTrust> { This::get(this, name) }
    fn _call_logs<'it>(this: &'it This) -> (Vec<attestation::MonitoredLog<'_>>, BTreeSet<&'it str>) { This::logs(this) }
    fn _call_issued(this: &This, certificate: &[u8]) -> Option<Timestamp> { This::issued(this, certificate) }
    fn _call_only(trust: attestation::SigstoreTrust) -> This { This::only(trust) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
use attestation::Observed as _;
const _: fn(attestation::Operators) -> attestation::LogOperators = |it| it;
const _: () = {
    use attestation::Provenance as This;
    fn _commit(this: This) -> attestation::CommitHash { this.commit }
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
    fn _call_type_has_source(predicate_type: &str) -> bool { This::type_has_source(predicate_type) }
};
const _: () = {
    use attestation::PublicKey as This;
    fn _call_from_p256_point(point: &[u8]) -> Result<This, attestation::key::PublicKeyError> { This::from_p256_point(point) }
    fn _call_is_valid_signature(this: &This, message: &[u8], signature: &[u8]) -> bool { This::is_valid_signature(this, message, signature) }
};
const _: () = {
    use attestation::RawBundle as This;
    fn _call_parse(bytes: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(bytes) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_payload<'it>(this: &'it This) -> &'it [u8] { This::payload(this) }
    fn _call_log_index(this: &This) -> Option<u64> { This::log_index(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: fn(attestation::Rejection) -> attestation::BundleRejection = |it| it;
const _: fn(attestation::Remarks) -> attestation::BuildRemarks = |it| it;
const _: fn(attestation::San) -> attestation::SubjectAlternativeName = |it| it;
const _: fn(attestation::Sealed) -> attestation::RawBundle = |it| it;
const _: () = {
    use attestation::Signer as This;
    const _: fn(Box<attestation::CertificateIdentity>) -> This = This::Certificate;
};
const _: () = {
    use attestation::SigstoreTrust as This;
    fn _call_from_json(bytes: &[u8]) -> Result<This, attestation::trust::TrustError> { This::from_json(bytes) }
    fn _call_new(bytes: &[u8], transparency: attestation::TransparencyRequirement) -> Result<This, attestation::trust::TrustError> { This::new(bytes, transparency) }
    fn _call_with_operators(bytes: &[u8], transparency: attestation::TransparencyRequirement, operators: &attestation::LogOperators) -> Result<This, attestation::trust::TrustError> { This::with_operators(bytes, transparency, operators) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use attestation::Statement as This;
    fn _claim(this: This) -> attestation::StatementClaim { this.claim }
    fn _build(this: This) -> attestation::BuildPredicate { this.build }
    fn _call_manifest_digest(this: &This) -> oci::Digest { This::manifest_digest(this) }
};
const _: () = {
    use attestation::StatementClaim as This;
    const _: &[This] = &[This::Build];
    fn _Dissent_disputes(this: This) -> Option<oci::Digest> { if let This::Dissent { disputes, .. } = this { Some(disputes) } else { None } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::SubjectAlternativeName as This;
    const _: fn(String) -> This = This::Email;
    const _: fn(String) -> This = This::Uri;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(attestation::Summary) -> attestation::VerificationSummary = |it| it;
const _: fn(attestation::Transparency) -> attestation::TransparencyRequirement = |it| it;
const _: () = {
    use attestation::TransparencyRequirement as This;
    const _: &[This] = &[This::Timestamp, This::None];
    fn _Rekor_logs(this: This) -> Option<NonZeroUsize> { if let This::Rekor { logs, .. } = this { Some(logs) } else { None } }
    fn _Rekor_witnesses(this: This) -> Option<attestation::WitnessQuorum> { if let This::Rekor { witnesses, .. } = this { Some(witnesses) } else { None } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::TreeHead as This;
    fn _origin(this: This) -> String { this.origin }
    fn _size(this: This) -> u64 { this.size }
    fn _root(this: This) -> oci::Digest { this.root }
    fn _literal(this: This) -> This { This { origin: this.origin, size: this.size, root: this.root } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::Trust) -> attestation::SigstoreTrust = |it| it;
const _: fn(attestation::Trusts) -> attestation::NamedTrusts = |it| it;
const _: () = {
    use attestation::VerificationSummary as This;
    fn _name(this: This) -> oci::Repository { this.name }
    fn _index(this: This) -> oci::Digest { this.index }
    fn _verifier(this: This) -> attestation::VerifierId { this.verifier }
    fn _time(this: This) -> Timestamp { this.time }
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _quorum(this: This) -> u32 { this.quorum }
    fn _inputs(this: This) -> BTreeSet<attestation::summary::InputAttestation> { this.inputs }
    fn _literal(this: This) -> This { This { name: this.name, index: this.index, verifier: this.verifier, time: this.time, policy: this.policy, quorum: this.quorum, inputs: this.inputs } }
    fn _call_equals_ignoring_time(this: &This, other: &This) -> bool { This::equals_ignoring_time(this, other) }
    fn _call_parse(payload: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(payload) }
    fn _call_to_payload(this: &This) -> Result<Vec<u8>, serde_json::Error> { This::to_payload(this) }
    fn _call_says_what(this: &This, other: &This) -> bool { This::says_what(this, other) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::Verifier) -> attestation::VerifierId = |it| it;
const _: () = {
    use attestation::VerifierId as This;
    fn _is() where This: Clone + Debug + Default + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Witness as This;
    fn _call_cosigned_at(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> Option<Timestamp> { This::cosigned_at(this, checkpoint) }
};
const _: () = {
    use attestation::WitnessQuorum as This;
    fn _call_new(required_count: NonZeroUsize, trusted: Vec<attestation::Witness>) -> Result<This, attestation::witness::WitnessError> { This::new(required_count, trusted) }
    fn _call_required_count(this: &This) -> usize { This::required_count(this) }
    fn _call_trusted<'it>(this: &'it This) -> &'it [attestation::Witness] { This::trusted(this) }
    fn _call_allows_split_view(this: &This) -> bool { This::allows_split_view(this) }
    fn _call_wanted(this: &This) -> usize { This::wanted(this) }
    fn _call_known<'it>(this: &'it This) -> &'it [attestation::Witness] { This::known(this) }
    fn _call_may_part(this: &This) -> bool { This::may_part(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::Witnesses) -> attestation::WitnessQuorum = |it| it;
const _: fn(attestation::bundle::RawBundle) -> attestation::RawBundle = |it| it;
const _: fn(attestation::bundle::Sealed) -> attestation::RawBundle = |it| it;
const _: () = { fn _call_build_envelope(payload: Vec<u8>, signature: Vec<u8>) -> sigstore_types::dsse::DsseEnvelope { quorate::attestation::envelope::build_envelope(payload, signature) } };
use attestation::envelope::pae as _;
const _: () = { fn _call_pre_auth_encoding(payload: &[u8]) -> Vec<u8> { quorate::attestation::envelope::pre_auth_encoding(payload) } };
use attestation::envelope::seal as _;
const _: fn(attestation::identity::CertificateIdentity) -> attestation::CertificateIdentity = |it| it;
const _: fn(attestation::identity::Identity) -> attestation::CertificateIdentity = |it| it;
const _: fn(attestation::identity::San) -> attestation::SubjectAlternativeName = |it| it;
const _: fn(attestation::identity::SubjectAlternativeName) -> attestation::SubjectAlternativeName = |it| it;
const _: fn(attestation::observed::Head) -> attestation::TreeHead = |it| it;
use attestation::observed::MonitoredLog as _;
const _: fn(attestation::observed::TreeHead) -> attestation::TreeHead = |it| it;
const _: () = { fn _call_stable_tree_name(origin: &str) -> &str { quorate::attestation::observed::stable_tree_name(origin) } };
use attestation::observed::tree_of as _;
const _: fn(attestation::operators::LogOperators) -> attestation::LogOperators = |it| it;
const _: fn(attestation::operators::Operators) -> attestation::LogOperators = |it| it;
const _: fn(attestation::predicate::Build) -> attestation::BuildPredicate = |it| it;
const _: fn(attestation::predicate::BuildContent) -> attestation::BuildContent = |it| it;
const _: fn(attestation::predicate::BuildPredicate) -> attestation::BuildPredicate = |it| it;
const _: fn(attestation::predicate::BuildRemarks) -> attestation::BuildRemarks = |it| it;
const _: fn(attestation::predicate::Commit) -> attestation::CommitHash = |it| it;
const _: fn(attestation::predicate::CommitError) -> attestation::predicate::CommitHashError = |it| it;
const _: fn(attestation::predicate::CommitHash) -> attestation::CommitHash = |it| it;
const _: () = {
    use attestation::predicate::CommitHashError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(attestation::predicate::Content) -> attestation::BuildContent = |it| it;
const _: fn(attestation::predicate::Remarks) -> attestation::BuildRemarks = |it| it;
const _: &attestation::provider::RingProvider = &attestation::provider::RING;
const _: fn(attestation::provider::Ring) -> attestation::provider::RingProvider = |it| it;
const _: () = {
    use attestation::provider::RingProvider as This;
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(attestation::signer::AcceptedSigner) -> attestation::AcceptedSigner = |it| it;
const _: () = {
    use attestation::signer::CertificateMatch as This;
    const _: &[This] = &[This::Whole, This::None];
    const _: fn(attestation::CertificateClaim) -> This = This::But;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::signer::CertificateMatcher) -> attestation::CertificateMatcher = |it| it;
const _: fn(attestation::signer::Likeness) -> attestation::signer::CertificateMatch = |it| it;
const _: fn(attestation::signer::Matcher) -> attestation::CertificateMatcher = |it| it;
const _: fn(attestation::signer::MaySign) -> attestation::AcceptedSigner = |it| it;
use attestation::source::to_source_uri as _;
use attestation::source_uri as _;
const _: fn(attestation::statement::Claim) -> attestation::StatementClaim = |it| it;
const _: fn(attestation::statement::StatementClaim) -> attestation::StatementClaim = |it| it;
const _: fn(attestation::summary::Input) -> attestation::summary::InputAttestation = |it| it;
const _: () = {
    use attestation::summary::InputAttestation as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _builder(this: This) -> String { this.builder }
    fn _statement(this: This) -> oci::Digest { this.statement }
    fn _literal(this: This) -> This { This { manifest: this.manifest, builder: this.builder, statement: this.statement } }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(attestation::summary::Summary) -> attestation::VerificationSummary = |it| it;
const _: fn(attestation::summary::VerificationSummary) -> attestation::VerificationSummary = |it| it;
const _: fn(attestation::summary::Verifier) -> attestation::VerifierId = |it| it;
const _: fn(attestation::summary::VerifierError) -> attestation::summary::VerifierIdError = |it| it;
const _: fn(attestation::summary::VerifierId) -> attestation::VerifierId = |it| it;
const _: () = {
    use attestation::summary::VerifierIdError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = { fn _call_to_source_uri(url: &str) -> Option<String> { quorate::attestation::to_source_uri(url) } };
const _: fn(attestation::trust::NamedTrusts) -> attestation::NamedTrusts = |it| it;
const _: fn(attestation::trust::SigstoreTrust) -> attestation::SigstoreTrust = |it| it;
const _: fn(attestation::trust::Transparency) -> attestation::TransparencyRequirement = |it| it;
const _: fn(attestation::trust::TransparencyRequirement) -> attestation::TransparencyRequirement = |it| it;
const _: fn(attestation::trust::Trust) -> attestation::SigstoreTrust = |it| it;
const _: fn(attestation::trust::Trusts) -> attestation::NamedTrusts = |it| it;
const _: fn(attestation::verify::BundleRejection) -> attestation::BundleRejection = |it| it;
const _: fn(attestation::verify::Proven) -> attestation::verify::VerifiedSignature = |it| it;
const _: fn(attestation::verify::Rejection) -> attestation::BundleRejection = |it| it;
const _: () = {
    use attestation::verify::VerifiedSignature as This;
    fn _call_signer<'it>(this: &'it This) -> &'it attestation::Signer { This::signer(this) }
    fn _call_times<'it>(this: &'it This) -> &'it [Timestamp] { This::times(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
use attestation::verify::prove as _;
use attestation::verify::verify as _;
const _: () = { fn _call_verify_attestation<'a>(bundle: &attestation::Bundle, accepted_signers: impl IntoIterator<Item = (&'a attestation::AcceptedSigner, &'a attestation::SigstoreTrust)>) -> Result<attestation::Attestation, Box<attestation::BundleRejection>> { quorate::attestation::verify::verify_attestation(bundle, accepted_signers) } };
const _: () = { fn _call_verify_provenance<'a>(raw_bundle: &attestation::RawBundle, accepted_signers: impl IntoIterator<Item = (&'a attestation::AcceptedSigner, &'a attestation::SigstoreTrust)>) -> Result<attestation::Attestation<attestation::Provenance>, Box<attestation::BundleRejection>> { quorate::attestation::verify::verify_provenance(raw_bundle, accepted_signers) } };
const _: () = { fn _call_verify_signature<'a>(raw_bundle: &attestation::RawBundle, accepted_signers: impl IntoIterator<Item = (&'a attestation::AcceptedSigner, &'a attestation::SigstoreTrust)>) -> Result<attestation::verify::VerifiedSignature, Box<attestation::BundleRejection>> { quorate::attestation::verify::verify_signature(raw_bundle, accepted_signers) } };
const _: fn(attestation::witness::WitnessQuorum) -> attestation::WitnessQuorum = |it| it;
const _: fn(attestation::witness::Witnesses) -> attestation::WitnessQuorum = |it| it;
const _: () = {
    use cluster::AdmissionDecision as This;
    const _: &[This] = &[This::Uncovered];
    const _: fn(oci::Digest) -> This = This::Met;
    const _: fn(Option<oci::Digest>) -> This = This::Exempt;
    const _: fn(error::ErrorKind) -> This = This::Undecided;
    const _: fn(oci::Digest) -> This = This::Refused;
    const _: [&'static str; 5] = This::ALL;
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_is_allowed(this: This) -> bool { This::is_allowed(this) }
    fn _call_hint_text(this: This, image: &str) -> Option<String> { This::hint_text(this, image) }
    fn _call_severity(this: This) -> u8 { This::severity(this) }
    fn _call_is_yes(this: This) -> bool { This::is_yes(this) }
    fn _call_next(this: This, image: &str) -> Option<String> { This::next(this, image) }
    fn _call_gravity(this: This) -> u8 { This::gravity(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::Answer) -> cluster::AdmissionDecision = |it| it;
const _: fn(cluster::Cluster) -> cluster::ClusterSettings = |it| it;
const _: () = {
    use cluster::ClusterSettings as This;
    fn _call_parse(file: &str, policy: &policy::Policy) -> Result<This, policy::PolicyError> { This::parse(file, policy) }
    fn _call_parse_node_mode(file: &str) -> Result<cluster::EnforcementMode, policy::PolicyError> { This::parse_node_mode(file) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_namespace_mode(this: &This, namespace: &str) -> cluster::EnforcementMode { This::namespace_mode(this, namespace) }
    fn _call_mode_on_nodes(this: &This) -> cluster::EnforcementMode { This::mode_on_nodes(this) }
    fn _call_stale_period(this: &This) -> SignedDuration { This::stale_period(this) }
    fn _call_enforces_any_namespace(this: &This) -> bool { This::enforces_any_namespace(this) }
    fn _call_exemptions<'it>(this: &'it This) -> &'it [cluster::Exemption] { This::exemptions(this) }
    fn _call_weak_spots(this: &This, policy: &policy::Policy, now: Timestamp) -> Vec<policy::WeakSpot> { This::weak_spots(this, policy, now) }
    fn _call_node_mode(file: &str) -> Result<cluster::EnforcementMode, policy::PolicyError> { This::node_mode(file) }
    fn _call_mode(this: &This, namespace: &str) -> cluster::EnforcementMode { This::mode(this, namespace) }
    fn _call_on_nodes(this: &This) -> cluster::EnforcementMode { This::on_nodes(this) }
    fn _call_stale(this: &This) -> SignedDuration { This::stale(this) }
    fn _call_refuses(this: &This) -> bool { This::refuses(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use cluster::EnforcementMode as This;
    const _: &[This] = &[This::Enforce, This::Warn, This::Audit];
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Exemption as This;
    fn _call_repository_pattern(this: &This) -> String { This::repository_pattern(this) }
};
const _: () = {
    use cluster::ImageCoverage as This;
    const _: &[This<'static>] = &[This::Judged, This::Uncovered];
    const _: fn(&'static cluster::Exemption) -> This<'static> = This::Exempt;
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use cluster::ImagePull as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _literal(this: This) -> This { This { image: this.image, tag: this.tag } }
    fn _call_parse(name: &str, digest: oci::Digest) -> Result<This, cluster::name::ImageNameError> { This::parse(name, digest) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::ImageRole as This;
    const _: &[This] = &[This::Container, This::Init, This::Ephemeral, This::Volume];
    const _: [This; 4] = This::ALL;
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use cluster::ImageUse as This;
    fn _role(this: This) -> cluster::ImageRole { this.role }
    fn _name(this: This) -> String { this.name }
    fn _number(this: This) -> usize { this.number }
    fn _written(this: This) -> String { this.written }
    fn _image(this: This) -> Result<oci::Reference, cluster::name::ImageNameError> { this.image }
    fn _at(this: This) -> Option<Range<usize>> { this.at }
    fn _running(this: This) -> Option<cluster::RunningImageId> { this.running }
    fn _call_json_pointer(this: &This) -> String { This::json_pointer(this) }
    fn _call_is_named_by_tag(this: &This) -> bool { This::is_named_by_tag(this) }
    fn _call_pointer(this: &This) -> String { This::pointer(this) }
    fn _call_names_tag(this: &This) -> bool { This::names_tag(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::KubernetesObjectError as This;
    const _: &[This] = &[This::TooMany];
    const _: fn(cluster::DocumentError) -> This = This::Document;
    const _: fn(usize) -> This = This::NoKind;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<cluster::DocumentError> + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::KubernetesObjects as This;
    fn _count(this: This) -> usize { this.count }
    fn _workloads(this: This) -> Vec<cluster::Workload> { this.workloads }
    fn _unchecked(this: This) -> BTreeMap<String, usize> { this.unchecked }
    fn _literal(this: This) -> This { This { count: this.count, workloads: this.workloads, unchecked: this.unchecked } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::Mode) -> cluster::EnforcementMode = |it| it;
const _: fn(cluster::ObjectError) -> cluster::KubernetesObjectError = |it| it;
const _: fn(cluster::Objects) -> cluster::KubernetesObjects = |it| it;
const _: fn(cluster::Pulled) -> cluster::ImagePull = |it| it;
const _: fn(cluster::Role) -> cluster::ImageRole = |it| it;
const _: fn(cluster::Running) -> cluster::RunningImageId = |it| it;
const _: () = {
    use cluster::RunningImageId as This;
    const _: fn(oci::Digest) -> This = This::Image;
    const _: fn(oci::Digest) -> This = This::Config;
    const _: fn(String) -> This = This::Other;
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
use cluster::Standing as _;
const _: fn(cluster::Use) -> cluster::ImageUse = |it| it;
const _: () = {
    use cluster::Workload as This;
    fn _uses(this: This) -> Vec<cluster::ImageUse> { this.uses }
};
const _: fn(cluster::answer::AdmissionDecision) -> cluster::AdmissionDecision = |it| it;
const _: fn(cluster::answer::Answer) -> cluster::AdmissionDecision = |it| it;
const _: fn(cluster::containerd::Containerd) -> cluster::containerd::ContainerdConfig = |it| it;
const _: () = {
    use cluster::containerd::ContainerdConfig as This;
    fn _folder(this: This) -> String { this.folder }
    fn _patience(this: This) -> SignedDuration { this.patience }
    fn _sandbox(this: This) -> Option<String> { this.sandbox }
    fn _problems(this: This) -> Vec<policy::WeakSpot> { this.problems }
    fn _call_parse(dump: &str) -> Result<This, toml::de::Error> { This::parse(dump) }
    fn _call_check_sandbox_image(this: &mut This, is_covered: impl Fn(&oci::Repository) -> bool) { This::check_sandbox_image(this, is_covered) }
    fn _call_check_verifier_folder(this: &mut This, entries: Vec<cluster::containerd::ImageVerifierFile>, needed_timeout: SignedDuration) { This::check_verifier_folder(this, entries, needed_timeout) }
    fn _call_refuse_sandbox(this: &mut This, is_covered: impl Fn(&oci::Repository) -> bool) { This::refuse_sandbox(this, is_covered) }
    fn _call_look(this: &mut This, entries: Vec<cluster::containerd::ImageVerifierFile>, needed_timeout: SignedDuration) { This::look(this, entries, needed_timeout) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::containerd::Entry) -> cluster::containerd::ImageVerifierFile = |it| it;
const _: () = {
    use cluster::containerd::ImageVerifierFile as This;
    fn _name(this: This) -> String { this.name }
    fn _is_program(this: This) -> bool { this.is_program }
    fn _is_ours(this: This) -> bool { this.is_ours }
    fn _literal(this: This) -> This { This { name: this.name, is_program: this.is_program, is_ours: this.is_ours } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::file::Cluster) -> cluster::ClusterSettings = |it| it;
const _: fn(cluster::file::ClusterSettings) -> cluster::ClusterSettings = |it| it;
const _: &SignedDuration = &cluster::file::DEFAULT_STALE_PERIOD;
const _: fn(cluster::file::EnforcementMode) -> cluster::EnforcementMode = |it| it;
use cluster::file::ImageCoverage as _;
const _: fn(cluster::file::Mode) -> cluster::EnforcementMode = |it| it;
use cluster::file::STALE as _;
use cluster::file::find_image_coverage as _;
const _: () = { fn _call_find_image_coverage<'a>(policy: &policy::Policy, cluster: Option<&'a cluster::ClusterSettings>, repository: &oci::Repository, digest: Option<oci::Digest>, now: Timestamp) -> cluster::ImageCoverage<'a> { quorate::cluster::find_image_coverage(policy, cluster, repository, digest, now) } };
use cluster::install::CERTIFICATE as _;
const _: &&'static str = &cluster::install::CERTIFICATE_SECRET_NAME;
use cluster::install::NAME as _;
const _: &&'static str = &cluster::install::WEBHOOK_NAME;
const _: fn(cluster::kept::About) -> cluster::kept::KeptVotesHeader = |it| it;
const _: fn(cluster::kept::Kept) -> cluster::kept::KeptVotes = |it| it;
const _: fn(cluster::kept::KeptError) -> cluster::kept::KeptVotesError = |it| it;
const _: () = {
    use cluster::kept::KeptVotes as This;
    fn _about(this: This) -> cluster::kept::KeptVotesHeader { this.about }
    fn _parts(this: This) -> oci::pack::ImageParts { this.parts }
    fn _literal(this: This) -> This { This { about: this.about, parts: this.parts } }
    fn _call_parse(bytes: &[u8]) -> Result<This, cluster::kept::KeptVotesError> { This::parse(bytes) }
    fn _call_parse_concatenated(bytes: &[u8]) -> impl Iterator<Item = This> { This::parse_concatenated(bytes) }
    fn _call_to_bytes(this: &This) -> Result<Vec<u8>, oci::pack::PackError> { This::to_bytes(this) }
    fn _call_merge(this: &mut This, other: This) { This::merge(this, other) }
    fn _call_several(bytes: &[u8]) -> impl Iterator<Item = This> { This::several(bytes) }
    fn _call_join(this: &mut This, other: This) { This::join(this, other) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::kept::KeptVotesError as This;
    const _: &[This] = &[This::Head];
    const _: fn(oci::pack::PackError) -> This = This::Pack;
    fn _is() where This: Debug + Display + Error + From<oci::pack::PackError> + Send + Sync {}
};
const _: () = {
    use cluster::kept::KeptVotesHeader as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _answered(this: This) -> Timestamp { this.answered }
    fn _tags(this: This) -> BTreeMap<oci::Tag, Timestamp> { this.tags }
    fn _literal(this: This) -> This { This { repository: this.repository, digest: this.digest, answered: this.answered, tags: this.tags } }
    fn _call_image(this: &This) -> oci::Reference { This::image(this) }
    fn _call_parse(line: &[u8]) -> Result<This, cluster::kept::KeptVotesError> { This::parse(line) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: &usize = &cluster::kept::MAX_ENTRY_BYTES;
use cluster::kept::MAX_HEAD as _;
const _: &usize = &cluster::kept::MAX_HEADER_BYTES;
use cluster::kept::MAX_LENGTH as _;
const _: () = {
    use cluster::name::ImageNameError as This;
    const _: &[This] = &[This::Missing];
    const _: fn(String) -> This = This::Template;
    const _: fn(String) -> This = This::Address;
    const _: fn(oci::reference::ReferenceError) -> This = This::Reference;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::reference::ReferenceError> + PartialEq + Send + Sync {}
};
const _: fn(cluster::name::ImagePull) -> cluster::ImagePull = |it| it;
const _: fn(cluster::name::NameError) -> cluster::name::ImageNameError = |it| it;
const _: fn(cluster::name::Pulled) -> cluster::ImagePull = |it| it;
const _: () = { fn _call_expand_image_name(image: &str) -> Result<oci::Reference, cluster::name::ImageNameError> { quorate::cluster::name::expand_image_name(image) } };
use cluster::name::written_out as _;
const _: fn(cluster::object::ImageRole) -> cluster::ImageRole = |it| it;
const _: fn(cluster::object::ImageUse) -> cluster::ImageUse = |it| it;
const _: fn(cluster::object::KubernetesObjectError) -> cluster::KubernetesObjectError = |it| it;
const _: fn(cluster::object::KubernetesObjects) -> cluster::KubernetesObjects = |it| it;
const _: fn(cluster::object::ObjectError) -> cluster::KubernetesObjectError = |it| it;
const _: fn(cluster::object::Objects) -> cluster::KubernetesObjects = |it| it;
const _: fn(cluster::object::Role) -> cluster::ImageRole = |it| it;
const _: fn(cluster::object::Running) -> cluster::RunningImageId = |it| it;
const _: fn(cluster::object::RunningImageId) -> cluster::RunningImageId = |it| it;
const _: fn(cluster::object::Use) -> cluster::ImageUse = |it| it;
use cluster::object::objects as _;
use cluster::object::objects_in_place as _;
const _: () = { fn _call_parse_objects(text: &str) -> Result<cluster::KubernetesObjects, cluster::KubernetesObjectError> { quorate::cluster::object::parse_objects(text) } };
const _: () = { fn _call_parse_objects_with_spans(text: &str) -> Result<cluster::KubernetesObjects, cluster::KubernetesObjectError> { quorate::cluster::object::parse_objects_with_spans(text) } };
const _: () = {
    use cluster::pin::ImagePins as This;
    fn _call_add(this: &mut This, image_use: &cluster::ImageUse, digest: oci::Digest) { This::add(this, image_use, digest) }
    fn _call_len(this: &This) -> usize { This::len(this) }
    fn _call_is_empty(this: &This) -> bool { This::is_empty(this) }
    fn _call_apply_to(this: &This, text: &str) -> Result<String, cluster::pin::PinError> { This::apply_to(this, text) }
    fn _call_write(this: &This, text: &str) -> Result<String, cluster::pin::PinError> { This::write(this, text) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: fn(cluster::pin::Pins) -> cluster::pin::ImagePins = |it| it;
const _: fn(cluster::provider::Asked) -> cluster::provider::ProviderRequest = |it| it;
const _: fn(cluster::provider::AskedError) -> cluster::provider::ProviderRequestError = |it| it;
const _: () = {
    use cluster::provider::ProviderRequest as This;
    fn _images(this: This) -> cluster::Workload { this.images }
    fn _call_parse(body: &[u8]) -> Result<This, cluster::provider::ProviderRequestError> { This::parse(body) }
    fn _call_to_response_json(this: &This, decisions: &[cluster::review::DecidedImage<'_>]) -> Value { This::to_response_json(this, decisions) }
    fn _call_json(this: &This, decisions: &[cluster::review::DecidedImage<'_>]) -> Value { This::json(this, decisions) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use cluster::provider::ProviderRequestError as This;
    const _: &[This] = &[This::Kind, This::TooMany];
    const _: fn(serde_json::Error) -> This = This::Malformed;
    fn _is() where This: Debug + Display + Error + From<serde_json::Error> + Send + Sync {}
};
const _: () = {
    use cluster::review::AdmissionResponse as This;
    fn _refused(this: This) -> Option<String> { this.refused }
    fn _warnings(this: This) -> Vec<String> { this.warnings }
    fn _annotations(this: This) -> Vec<(&'static str, String)> { this.annotations }
    fn _patches(this: This) -> Vec<(String, String)> { this.patches }
    fn _literal(this: This) -> This { This { refused: this.refused, warnings: this.warnings, annotations: this.annotations, patches: this.patches } }
    fn _call_admit_with_reason(reason: &str) -> This { This::admit_with_reason(reason) }
    fn _call_for_mutation(decisions: &[cluster::review::DecidedImage<'_>]) -> This { This::for_mutation(decisions) }
    fn _call_to_review_json(this: &This, uid: &str) -> Value { This::to_review_json(this, uid) }
    fn _call_pass(reason: &str) -> This { This::pass(reason) }
    fn _call_mutate(decisions: &[cluster::review::DecidedImage<'_>]) -> This { This::mutate(decisions) }
    fn _call_json(this: &This, uid: &str) -> Value { This::json(this, uid) }
    fn _call_validate(mode: cluster::EnforcementMode, kind: &str, policy: oci::Digest, all: &[cluster::review::DecidedImage<'_>]) -> This { This::validate(mode, kind, policy, all) }
    fn _is() where This: Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::review::AdmissionReviewError as This;
    const _: &[This] = &[This::Empty];
    const _: fn(serde_json::Error) -> This = This::Malformed;
    const _: fn(String) -> This = This::Version;
    fn _is() where This: Debug + Display + Error + From<serde_json::Error> + Send + Sync {}
};
const _: () = {
    use cluster::review::AdmissionSubject as This;
    const _: fn(&'static str) -> This = This::Nothing;
    const _: fn(cluster::Workload) -> This = This::Images;
    fn _is() where This: Debug + Send + Sync {}
};
use cluster::review::Answered as _;
const _: () = {
    use cluster::review::DecidedImage as This;
    fn _one(this: This<'static>) -> &'static cluster::ImageUse { this.one }
    fn _answer(this: This<'static>) -> cluster::AdmissionDecision { this.answer }
    fn _why(this: This<'static>) -> String { this.why }
    fn _late(this: This<'static>) -> bool { this.late }
    fn _literal(this: This<'static>) -> This<'static> { This { one: this.one, answer: this.answer, why: this.why, late: this.late } }
    fn _is() where This<'static>: Debug + Send + Sync {}
};
const _: fn(cluster::review::Response) -> cluster::review::AdmissionResponse = |it| it;
const _: () = {
    use cluster::review::Review as This;
    fn _subject(this: This) -> cluster::review::AdmissionSubject { this.subject }
    fn _call_parse(bytes: &[u8]) -> Result<This, cluster::review::AdmissionReviewError> { This::parse(bytes) }
};
const _: fn(cluster::review::ReviewError) -> cluster::review::AdmissionReviewError = |it| it;
const _: fn(cluster::review::Subject) -> cluster::review::AdmissionSubject = |it| it;
use cluster::standing as _;
use cluster::yaml::documents as _;
const _: () = { fn _call_to_yaml_documents(values: &[Value]) -> String { quorate::cluster::yaml::to_yaml_documents(values) } };
const _: () = {
    use error::Error as This;
    fn _call_new(kind: error::ErrorKind, message: impl Into<String>) -> This { This::new(kind, message) }
    fn _call_refusal(message: impl Into<String>) -> This { This::refusal(message) }
    fn _call_invalid_request(message: impl Into<String>) -> This { This::invalid_request(message) }
    fn _call_caused_by(this: This, source: impl Into<Box<dyn Error + Send + Sync>>) -> This { This::caused_by(this, source) }
    fn _call_duplicate(this: &This) -> This { This::duplicate(this) }
    fn _call_kind(this: &This) -> error::ErrorKind { This::kind(this) }
    fn _call_hint_text<'it>(this: &'it This) -> Option<&'it str> { This::hint_text(this) }
    fn _is() where This: Clone + Debug + Display + Error + Send + Sync {}
};
const _: () = {
    use error::ErrorKind as This;
    const _: &[This] = &[This::No, This::Request, This::Undecided, This::Interrupted];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(error::Kind) -> error::ErrorKind = |it| it;
const _: () = {
    use monitor::BuilderWatchList as This;
    fn _call_find(this: &This, entry: &[u8]) -> Option<monitor::watch::BuilderSignature> { This::find(this, entry) }
    fn _call_new(policy: &policy::Policy) -> This { This::new(policy) }
    fn _call_find_builder_signature(this: &This, entry: &[u8]) -> Option<monitor::watch::BuilderSignature> { This::find_builder_signature(this, entry) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use monitor::MonitorState as This;
    fn _time(this: This) -> Timestamp { this.time }
    fn _trees(this: This) -> Vec<monitor::TreeProgress> { this.trees }
    fn _open(this: This) -> Vec<monitor::OpenSignature> { this.open }
    fn _left_out(this: This) -> u64 { this.left_out }
    fn _told(this: This) -> BTreeSet<String> { this.told }
    fn _call_tree<'it>(this: &'it This, log: &str, origin: &str) -> Option<&'it monitor::TreeProgress> { This::tree(this, log, origin) }
    fn _call_parse(bytes: &[u8]) -> Result<This, String> { This::parse(bytes) }
    fn _call_to_bytes(this: &This) -> Vec<u8> { This::to_bytes(this) }
    fn _call_find_tree<'it>(this: &'it This, log: &str, origin: &str) -> Option<&'it monitor::TreeProgress> { This::find_tree(this, log, origin) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::Open) -> monitor::OpenSignature = |it| it;
const _: () = {
    use monitor::OpenSignature as This;
    fn _log(this: This) -> String { this.log }
    fn _index(this: This) -> u64 { this.index }
    fn _builder(this: This) -> String { this.builder }
    fn _signer(this: This) -> String { this.signer }
    fn _signed(this: This) -> monitor::SignedDigest { this.signed }
    fn _since(this: This) -> Timestamp { this.since }
    fn _looked(this: This) -> Option<Timestamp> { this.looked }
    fn _image(this: This) -> Option<oci::Reference> { this.image }
    fn _literal(this: This) -> This { This { log: this.log, index: this.index, builder: this.builder, signer: this.signer, signed: this.signed, since: this.since, looked: this.looked, image: this.image } }
    fn _call_standing(this: &This, now: Timestamp, time_to_agree: SignedDuration) -> monitor::state::OpenSignatureStatus { This::standing(this, now, time_to_agree) }
    fn _call_status(this: &This, now: Timestamp, time_to_agree: SignedDuration) -> monitor::state::OpenSignatureStatus { This::status(this, now, time_to_agree) }
    fn _is() where This: Clone + Debug + Deserialize<'static> + Eq + PartialEq + Send + Serialize + Sync {}
};
const _: fn(monitor::Record) -> monitor::SignatureRecord = |it| it;
const _: () = {
    use monitor::SignatureRecord as This;
    fn _call_add(this: &mut This, text: &str) -> Result<(), String> { This::add(this, text) }
    fn _call_has(this: &This, signed: monitor::SignedDigest) -> bool { This::has(this, signed) }
    fn _call_add_file_text(this: &mut This, text: &str) -> Result<(), String> { This::add_file_text(this, text) }
    fn _call_contains(this: &This, signed: monitor::SignedDigest) -> bool { This::contains(this, signed) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::Signed) -> monitor::SignedDigest = |it| it;
const _: () = {
    use monitor::SignedDigest as This;
    const _: fn(oci::Digest) -> This = This::Message;
    const _: fn(oci::Digest) -> This = This::Statement;
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: fn(monitor::State) -> monitor::MonitorState = |it| it;
const _: fn(monitor::Tree) -> monitor::TreeProgress = |it| it;
const _: () = {
    use monitor::TreeProgress as This;
    fn _log(this: This) -> String { this.log }
    fn _origin(this: This) -> String { this.origin }
    fn _frontier(this: This) -> tlog::merkle::MerkleFrontier { this.frontier }
    fn _checkpoint(this: This) -> String { this.checkpoint }
    fn _literal(this: This) -> This { This { log: this.log, origin: this.origin, frontier: this.frontier, checkpoint: this.checkpoint } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::Watch) -> monitor::BuilderWatchList = |it| it;
const _: fn(monitor::entry::By) -> monitor::entry::LogEntrySigner = |it| it;
const _: () = {
    use monitor::entry::LogEntrySigner as This;
    const _: fn(Vec<u8>) -> This = This::Key;
    const _: fn(Vec<u8>) -> This = This::Certificate;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::entry::Signed) -> monitor::SignedDigest = |it| it;
const _: fn(monitor::entry::SignedDigest) -> monitor::SignedDigest = |it| it;
const _: () = { fn _call_parse_log_entry(entry: &[u8]) -> Option<(monitor::SignedDigest, Vec<monitor::entry::LogEntrySigner>)> { quorate::monitor::entry::parse_log_entry(entry) } };
use monitor::entry::read as _;
use monitor::gossip::checkpoints as _;
const _: () = { fn _call_extract_checkpoints(text: &str) -> Result<Vec<String>, String> { quorate::monitor::gossip::extract_checkpoints(text) } };
const _: fn(monitor::record::Record) -> monitor::SignatureRecord = |it| it;
const _: fn(monitor::record::SignatureRecord) -> monitor::SignatureRecord = |it| it;
use monitor::state::MAX_OPEN as _;
const _: &usize = &monitor::state::MAX_OPEN_SIGNATURES;
const _: fn(monitor::state::MonitorState) -> monitor::MonitorState = |it| it;
const _: fn(monitor::state::Open) -> monitor::OpenSignature = |it| it;
const _: fn(monitor::state::OpenSignature) -> monitor::OpenSignature = |it| it;
const _: () = {
    use monitor::state::OpenSignatureStatus as This;
    const _: &[This] = &[This::Waiting, This::Unread, This::Alone, This::Unknown];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(monitor::state::Standing) -> monitor::state::OpenSignatureStatus = |it| it;
const _: fn(monitor::state::State) -> monitor::MonitorState = |it| it;
const _: fn(monitor::state::Tree) -> monitor::TreeProgress = |it| it;
const _: fn(monitor::state::TreeProgress) -> monitor::TreeProgress = |it| it;
const _: () = {
    use monitor::watch::BuilderSignature as This;
    fn _who(this: This) -> monitor::watch::WatchedSigner { this.who }
    fn _signed(this: This) -> monitor::SignedDigest { this.signed }
    fn _certificate(this: This) -> Option<Vec<u8>> { this.certificate }
    fn _literal(this: This) -> This { This { who: this.who, signed: this.signed, certificate: this.certificate } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::watch::BuilderWatchList) -> monitor::BuilderWatchList = |it| it;
const _: fn(monitor::watch::Found) -> monitor::watch::BuilderSignature = |it| it;
const _: fn(monitor::watch::Watch) -> monitor::BuilderWatchList = |it| it;
const _: () = {
    use monitor::watch::WatchedSigner as This;
    fn _builder(this: This) -> String { this.builder }
    fn _signer(this: This) -> String { this.signer }
    fn _literal(this: This) -> This { This { builder: this.builder, signer: this.signer } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::watch::Who) -> monitor::watch::WatchedSigner = |it| it;
const _: () = {
    use nix::archive::ArchiveError as This;
    const _: fn(oci::choice::ImageSelectionError) -> This = This::Choice;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::choice::ImageSelectionError> + From<oci::index::IndexError> + From<oci::json::JsonError> + From<oci::manifest::ManifestError> + From<oci::tar::TarError> + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::archive::ArchiveReader as This;
    fn _call_pass(this: &mut This, max_bytes: u64) -> u64 { This::pass(this, max_bytes) }
    fn _call_find(this: This, selection: &nix::archive::ArchiveSelection) -> Result<nix::archive::ArchivedImage, nix::archive::ArchiveError> { This::find(this, selection) }
    fn _call_feed(this: &mut This, bytes: &[u8]) -> Result<(), nix::archive::ArchiveError> { This::feed(this, bytes) }
    fn _call_skip_layer_bytes(this: &mut This, max_bytes: u64) -> u64 { This::skip_layer_bytes(this, max_bytes) }
    fn _call_finish(this: This) -> Result<nix::archive::ArchivedImage, nix::archive::ArchiveError> { This::finish(this) }
    fn _call_finish_with_selection(this: This, selection: &nix::archive::ArchiveSelection) -> Result<nix::archive::ArchivedImage, nix::archive::ArchiveError> { This::finish_with_selection(this, selection) }
};
const _: () = {
    use nix::archive::ArchiveSelection as This;
    fn _kind(this: This) -> Option<oci::place::ArchiveFormat> { this.kind }
    fn _entry(this: This) -> oci::place::ImageSelector { this.entry }
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
    fn _literal(this: This) -> This { This { kind: this.kind, entry: this.entry, system: this.system } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(nix::archive::Archived) -> nix::archive::ArchivedImage = |it| it;
const _: () = {
    use nix::archive::ArchivedImage as This;
    fn _config(this: This) -> oci::ImageConfig { this.config }
    fn _config_bytes(this: This) -> Vec<u8> { this.config_bytes }
    fn _layers(this: This) -> Vec<nix::archive::ArchivedLayer> { this.layers }
    fn _manifest(this: This) -> Option<oci::Manifest> { this.manifest }
    fn _literal(this: This) -> This { This { config: this.config, config_bytes: this.config_bytes, layers: this.layers, manifest: this.manifest } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(nix::archive::Wanted) -> nix::archive::ArchiveSelection = |it| it;
use nix::base32::decode as _;
const _: () = { fn _call_decode_nix_base32(text: &str) -> Option<Vec<u8>> { quorate::nix::base32::decode_nix_base32(text) } };
use nix::base32::encode as _;
const _: () = { fn _call_encode_nix_base32(bytes: &[u8]) -> String { quorate::nix::base32::encode_nix_base32(bytes) } };
const _: () = {
    use nix::header::FilePermissions as This;
    fn _mode(this: This) -> u32 { this.mode }
    fn _uid(this: This) -> u32 { this.uid }
    fn _gid(this: This) -> u32 { this.gid }
    fn _uname(this: This) -> String { this.uname }
    fn _gname(this: This) -> String { this.gname }
    fn _literal(this: This) -> This { This { mode: this.mode, uid: this.uid, gid: this.gid, uname: this.uname, gname: this.gname } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(nix::header::Kind) -> nix::header::LayerEntryKind = |it| it;
const _: () = {
    use nix::header::LayerEntryKind as This;
    const _: &[This] = &[This::Directory];
    const _: fn(u64) -> This = This::File;
    const _: fn(Vec<u8>) -> This = This::Symlink;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(nix::header::Rights) -> nix::header::FilePermissions = |it| it;
const _: () = { fn _call_encode_tar_header(path: &[u8], kind: &nix::header::LayerEntryKind, permissions: &nix::header::FilePermissions) -> Vec<u8> { quorate::nix::header::encode_tar_header(path, kind, permissions) } };
use nix::header::header as _;
const _: fn(nix::image::Image) -> nix::image::NixImage = |it| it;
const _: fn(nix::image::ImageError) -> nix::image::NixImageError = |it| it;
const _: fn(nix::image::Layer) -> nix::image::NixLayer = |it| it;
const _: fn(nix::image::LayerContent) -> nix::image::NixLayerSource = |it| it;
const _: () = {
    use nix::image::NixImage as This;
    fn _config(this: This) -> oci::ImageConfig { this.config }
    fn _config_bytes(this: This) -> Vec<u8> { this.config_bytes }
    fn _layers(this: This) -> Vec<nix::image::NixLayer> { this.layers }
    fn _literal(this: This) -> This { This { config: this.config, config_bytes: this.config_bytes, layers: this.layers } }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use nix::image::NixImageError as This;
    const _: &[This] = &[This::Empty];
    const _: fn(oci::json::JsonError) -> This = This::Json;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(u64) -> This = This::Version;
    const _: fn(oci::Digest) -> This = This::Layer;
    const _: fn(oci::Digest, oci::Digest) -> This = This::DiffId;
    const _: fn(nix::layer::NixLayerError) -> This = This::Paths;
    const _: fn(oci::manifest::ManifestError) -> This = This::Config;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<nix::layer::NixLayerError> + From<oci::json::JsonError> + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::image::NixLayer as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _size(this: This) -> Option<u64> { this.size }
    fn _media_type(this: This) -> String { this.media_type }
    fn _content(this: This) -> nix::image::NixLayerSource { this.content }
    fn _literal(this: This) -> This { This { digest: this.digest, size: this.size, media_type: this.media_type, content: this.content } }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use nix::image::NixLayerSource as This;
    const _: fn(String) -> This = This::File;
    const _: fn(Vec<nix::layer::StorePath>) -> This = This::Paths;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
use nix::image::config as _;
const _: () = { fn _call_derive_image_config(bytes: &[u8]) -> Result<oci::ImageConfig, nix::image::NixImageError> { quorate::nix::image::derive_image_config(bytes) } };
use nix::image::image as _;
const _: () = { fn _call_parse_nix_image(bytes: &[u8]) -> Result<nix::image::NixImage, nix::image::NixImageError> { quorate::nix::image::parse_nix_image(bytes) } };
const _: fn(nix::layer::Entries) -> nix::layer::LayerEntries = |it| it;
const _: () = {
    use nix::layer::LayerEntries as This;
    fn _call_write<E>(this: &This, write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>) -> Result<(), E> { This::write(this, write) }
    fn _call_add(this: &mut This, store_path: &nix::layer::StorePath, source: &[u8], kind: nix::header::LayerEntryKind, mode: u32) -> Result<(), nix::layer::NixLayerError> { This::add(this, store_path, source, kind, mode) }
    fn _call_write_each<E>(this: &This, write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>) -> Result<(), E> { This::write_each(this, write) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: fn(nix::layer::LayerError) -> nix::layer::NixLayerError = |it| it;
const _: () = {
    use nix::layer::NixLayerError as This;
    const _: &[This] = &[This::TooMany];
    fn _Options_path(this: This) -> Option<String> { if let This::Options { path, .. } = this { Some(path) } else { None } }
    fn _Options_why(this: This) -> Option<String> { if let This::Options { why, .. } = this { Some(why) } else { None } }
    const _: fn(String) -> This = This::Twice;
    const _: fn(String) -> This = This::Path;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::nar::NarHasher as This;
    fn _call_begin_file(this: &mut This, executable: bool, length: u64) { This::begin_file(this, executable, length) }
    fn _call_add_content(this: &mut This, bytes: &[u8]) { This::add_content(this, bytes) }
    fn _call_add_symlink(this: &mut This, target: &[u8]) { This::add_symlink(this, target) }
    fn _call_begin_directory(this: &mut This) { This::begin_directory(this) }
    fn _call_begin_entry(this: &mut This, name: &[u8]) { This::begin_entry(this, name) }
    fn _call_end_directory(this: &mut This) { This::end_directory(this) }
};
const _: () = {
    use oci::Annotations as This;
    fn _call_add_missing(this: &mut This, other: This) { This::add_missing(this, other) }
    fn _call_for_descriptor(this: &This, platform: &oci::Platform) -> BTreeMap<String, String> { This::for_descriptor(this, platform) }
};
const _: fn(oci::Config) -> oci::ImageConfig = |it| it;
const _: () = {
    use oci::Descriptor as This;
    fn _call_from_content(media_type: &str, bytes: &[u8]) -> This { This::from_content(media_type, bytes) }
    fn _call_matches_content(this: &This, bytes: &[u8]) -> bool { This::matches_content(this, bytes) }
    fn _call_to_subject(this: &This) -> This { This::to_subject(this) }
};
const _: () = {
    use oci::Digest as This;
    fn _call_to_hex(this: &This) -> String { This::to_hex(this) }
};
const _: () = {
    use oci::ImageConfig as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _platform(this: This) -> oci::Platform { this.platform }
    fn _has_variant(this: This) -> bool { this.has_variant }
    fn _diff_ids(this: This) -> Vec<oci::Digest> { this.diff_ids }
    fn _labels(this: This) -> BTreeMap<String, String> { this.labels }
    fn _literal(this: This) -> This { This { digest: this.digest, platform: this.platform, has_variant: this.has_variant, diff_ids: this.diff_ids, labels: this.labels } }
    fn _call_fits(this: &This, platform: &oci::Platform) -> bool { This::fits(this, platform) }
    fn _call_system(this: &This) -> Option<oci::NixSystem> { This::system(this) }
    const _: u64 = This::MAX_BYTES;
    fn _call_parse(bytes: &[u8]) -> Result<This, oci::manifest::ManifestError> { This::parse(bytes) }
    fn _call_matches_platform(this: &This, platform: &oci::Platform) -> bool { This::matches_platform(this, platform) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::ImageIndex as This;
    fn _call_child_for_platform<'it>(this: &'it This, platform: &oci::Platform) -> Result<&'it oci::Descriptor, oci::index::IndexError> { This::child_for_platform(this, platform) }
    fn _call_to_docker_manifest_list(this: &This) -> Result<This, oci::index::IndexError> { This::to_docker_manifest_list(this) }
};
const _: () = {
    use oci::ImageLocation as This;
    const _: fn(oci::Reference) -> This = This::Registry;
    const _: fn(oci::place::LayoutReference) -> This = This::Layout;
    fn _call_store(this: &This) -> oci::ImageStore { This::store(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::ImageStore as This;
    const _: fn(oci::Repository) -> This = This::Repository;
    const _: fn(PathBuf) -> This = This::Layout;
    fn _is() where This: Clone + Debug + Display + Eq + From<&'static oci::ImageStore> + From<&'static oci::Repository> + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Manifest as This;
    fn _call_new_image(config: oci::Descriptor, layers: Vec<oci::Descriptor>) -> Result<This, oci::manifest::ManifestError> { This::new_image(config, layers) }
    fn _call_new_referrer(artifact_type: &str, layer: oci::Descriptor, subject: &oci::Descriptor, annotations: BTreeMap<String, String>) -> Result<This, oci::manifest::ManifestError> { This::new_referrer(artifact_type, layer, subject, annotations) }
    fn _call_new_referrer_with_layers(artifact_type: &str, layers: Vec<oci::Descriptor>, subject: &oci::Descriptor, annotations: BTreeMap<String, String>) -> Result<This, oci::manifest::ManifestError> { This::new_referrer_with_layers(artifact_type, layers, subject, annotations) }
    fn _call_new_standalone_artifact(artifact_type: &str, layers: Vec<oci::Descriptor>) -> Result<This, oci::manifest::ManifestError> { This::new_standalone_artifact(artifact_type, layers) }
};
const _: () = {
    use oci::NixSystem as This;
    fn _call_called(text: &str) -> Result<This, oci::platform::PlatformError> { This::called(text) }
    fn _call_suffix(this: &This) -> &'static str { This::suffix(this) }
    fn _call_machine(this: This) -> oci::layer::ElfMachine { This::machine(this) }
    fn _call_named_in(attribute: &str) -> bool { This::named_in(attribute) }
    fn _call_from_any_name(text: &str) -> Result<This, oci::platform::PlatformError> { This::from_any_name(text) }
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _call_platform(this: &This) -> oci::Platform { This::platform(this) }
    fn _call_tag_suffix(this: &This) -> &'static str { This::tag_suffix(this) }
    fn _call_elf_machine(this: This) -> oci::layer::ElfMachine { This::elf_machine(this) }
    fn _call_for_platform(platform: &oci::Platform) -> Option<This> { This::for_platform(platform) }
    fn _call_is_named_in_attribute(attribute: &str) -> bool { This::is_named_in_attribute(attribute) }
    fn _call_from_suffix(suffix: &str) -> Result<This, oci::platform::PlatformError> { This::from_suffix(suffix) }
    fn _call_from_tag_suffix(tag: &str) -> Option<This> { This::from_tag_suffix(tag) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + FromStr + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(oci::Place) -> oci::ImageLocation = |it| it;
const _: () = {
    use oci::Platform as This;
    fn _call_from_any_name(text: &str) -> Result<This, oci::platform::PlatformError> { This::from_any_name(text) }
};
const _: () = {
    use oci::Reference as This;
    fn _target(this: This) -> oci::TagOrDigest { this.target }
};
const _: fn(oci::Store) -> oci::ImageStore = |it| it;
const _: fn(oci::System) -> oci::NixSystem = |it| it;
const _: () = {
    use oci::TagOrDigest as This;
    const _: fn(oci::Tag) -> This = This::Tag;
    const _: fn(oci::Digest) -> This = This::Digest;
    fn _is() where This: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(oci::Target) -> oci::TagOrDigest = |it| it;
const _: fn(oci::choice::ChoiceError) -> oci::choice::ImageSelectionError = |it| it;
const _: () = {
    use oci::choice::ImageSelectionError as This;
    const _: &[This] = &[This::None];
    const _: fn(String) -> This = This::Unreadable;
    const _: fn(oci::index::IndexError) -> This = This::Index;
    const _: fn(oci::manifest::ManifestError) -> This = This::Manifest;
    const _: fn(oci::Digest) -> This = This::Differs;
    const _: fn(oci::Digest) -> This = This::Absent;
    const _: fn(usize) -> This = This::Several;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::index::IndexError> + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
use oci::choice::ReadDocument as _;
use oci::choice::image as _;
const _: () = { fn _call_select_image(listed: &[oci::Descriptor], system: Option<oci::NixSystem>, read_document: oci::choice::ReadDocument<'_>) -> Result<oci::Manifest, oci::choice::ImageSelectionError> { quorate::oci::choice::select_image(listed, system, read_document) } };
const _: () = {
    use oci::difference::BuildDifference as This;
    fn _cause(this: This) -> reason::DifferenceCauseCode { this.cause }
    fn _at(this: This) -> String { this.at }
    fn _ours(this: This) -> String { this.ours }
    fn _theirs(this: This) -> String { this.theirs }
    fn _literal(this: This) -> This { This { cause: this.cause, at: this.at, ours: this.ours, theirs: this.theirs } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::difference::Cause) -> reason::DifferenceCauseCode = |it| it;
const _: fn(oci::difference::Difference) -> oci::difference::BuildDifference = |it| it;
const _: fn(oci::difference::DifferenceCauseCode) -> reason::DifferenceCauseCode = |it| it;
const _: () = { fn _call_archives(ours: &oci::difference::Files, theirs: &oci::difference::Files) -> oci::difference::BuildDifference { quorate::oci::difference::archives(ours, theirs) } };
const _: () = { fn _call_diff_json_fields(document_name: &str, ours: &Value, theirs: &Value) -> Vec<oci::difference::BuildDifference> { quorate::oci::difference::diff_json_fields(document_name, ours, theirs) } };
use oci::difference::fields as _;
const _: () = {
    use oci::handover::AssemblyPlan as This;
    fn _sources(this: This) -> Vec<oci::handover::ImageSource> { this.sources }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _literal(this: This) -> This { This { sources: this.sources, annotations: this.annotations } }
    fn _call_parse(bytes: &[u8], repository: &oci::Repository, tag: Option<&oci::Tag>) -> Result<This, oci::handover::HandoverFileError> { This::parse(bytes, repository, tag) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::DockerMetadata as This;
    fn _call_parse(bytes: &[u8], repository: &oci::Repository) -> Result<This, oci::handover::HandoverFileError> { This::parse(bytes, repository) }
};
const _: fn(oci::handover::EnvFile) -> oci::handover::ImageEnvFile = |it| it;
const _: fn(oci::handover::HandoverError) -> oci::handover::HandoverFileError = |it| it;
const _: () = {
    use oci::handover::HandoverFileError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::ImageEnvFile as This;
    fn _image_name(this: This) -> String { this.image_name }
    fn _call_source(this: &This, repository: &oci::Repository) -> Result<oci::handover::ImageSource, oci::handover::HandoverFileError> { This::source(this, repository) }
    fn _call_is_for(this: &This, repository: &oci::Repository) -> bool { This::is_for(this, repository) }
    fn _call_to_image_source(this: &This, repository: &oci::Repository) -> Result<oci::handover::ImageSource, oci::handover::HandoverFileError> { This::to_image_source(this, repository) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::ImageSource as This;
    fn _place(this: This) -> oci::ImageLocation { this.place }
    fn _stated(this: This) -> oci::handover::StatedImageProperties { this.stated }
    fn _literal(this: This) -> This { This { place: this.place, stated: this.stated } }
    fn _is() where This: Clone + Debug + Eq + From<oci::ImageLocation> + PartialEq + Send + Sync {}
};
const _: fn(oci::handover::Plan) -> oci::handover::AssemblyPlan = |it| it;
const _: fn(oci::handover::Pushed) -> oci::handover::PushedImageId = |it| it;
const _: () = {
    use oci::handover::PushedImageId as This;
    const _: fn(oci::Digest) -> This = This::Config;
    const _: fn(oci::Digest, Vec<oci::Repository>) -> This = This::Manifest;
    fn _call_parse(bytes: Vec<u8>) -> Result<This, oci::handover::HandoverFileError> { This::parse(bytes) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::handover::Source) -> oci::handover::ImageSource = |it| it;
const _: fn(oci::handover::Stated) -> oci::handover::StatedImageProperties = |it| it;
const _: () = {
    use oci::handover::StatedImageProperties as This;
    fn _platform(this: This) -> Option<oci::Platform> { this.platform }
    fn _media_type(this: This) -> Option<String> { this.media_type }
    fn _size(this: This) -> Option<u64> { this.size }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _by(this: This) -> Option<String> { this.by }
    fn _literal(this: This) -> This { This { platform: this.platform, media_type: this.media_type, size: this.size, annotations: this.annotations, by: this.by } }
    fn _is() where This: Clone + Debug + Default + Eq + From<&'static oci::Descriptor> + PartialEq + Send + Sync {}
};
use oci::handover::descriptor as _;
use oci::handover::descriptors as _;
use oci::handover::digest_name as _;
use oci::handover::env as _;
const _: () = { fn _call_parse_digest_file_name(name: &str, size: u64, repository: &oci::Repository) -> Result<oci::handover::ImageSource, oci::handover::HandoverFileError> { quorate::oci::handover::parse_digest_file_name(name, size, repository) } };
const _: () = { fn _call_parse_env_file(bytes: &[u8]) -> Result<oci::handover::ImageEnvFile, oci::handover::HandoverFileError> { quorate::oci::handover::parse_env_file(bytes) } };
const _: () = { fn _call_parse_image_source(bytes: &[u8], repository: &oci::Repository) -> Result<oci::handover::ImageSource, oci::handover::HandoverFileError> { quorate::oci::handover::parse_image_source(bytes, repository) } };
const _: () = { fn _call_parse_image_sources(bytes: &[u8], repository: &oci::Repository) -> Result<Vec<oci::handover::ImageSource>, oci::handover::HandoverFileError> { quorate::oci::handover::parse_image_sources(bytes, repository) } };
const _: () = {
    use oci::json::JsonShape as This;
    const _: &[This] = &[This::Any];
    const _: fn(&'static oci::json::JsonShape) -> This = This::List;
    const _: fn(&'static [(&'static str, oci::json::JsonShape)]) -> This = This::Closed;
    const _: fn(&'static [(&'static str, oci::json::JsonShape)]) -> This = This::Open;
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: fn(oci::json::Shape) -> oci::json::JsonShape = |it| it;
use oci::json::check as _;
const _: () = { fn _call_check_shape(value: &Value, shape: &oci::json::JsonShape) -> Result<(), oci::json::JsonError> { quorate::oci::json::check_shape(value, shape) } };
use oci::json::parse as _;
const _: () = { fn _call_parse_strict(bytes: &[u8], shape: &oci::json::JsonShape) -> Result<Value, oci::json::JsonError> { quorate::oci::json::parse_strict(bytes, shape) } };
const _: () = {
    use oci::layer::ElfMachine as This;
    fn _number(this: This) -> u16 { this.number }
    fn _wide(this: This) -> bool { this.wide }
    fn _little(this: This) -> bool { this.little }
    fn _literal(this: This) -> This { This { number: this.number, wide: this.wide, little: this.little } }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::layer::ElfMachineScanner as This;
    fn _call_take(this: &mut This, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::take(this, bytes) }
    fn _call_feed(this: &mut This, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::feed(this, bytes) }
    fn _call_finish(this: This) -> Result<BTreeMap<oci::layer::ElfMachine, String>, oci::tar::TarError> { This::finish(this) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: fn(oci::layer::Machine) -> oci::layer::ElfMachine = |it| it;
const _: fn(oci::layer::Programs) -> oci::layer::ElfMachineScanner = |it| it;
const _: fn(oci::manifest::Config) -> oci::ImageConfig = |it| it;
const _: fn(oci::manifest::ImageConfig) -> oci::ImageConfig = |it| it;
const _: () = {
    use oci::media_type::MediaTypeError as This;
    const _: &[This] = &[This::Neither, This::Both];
    const _: fn(String) -> This = This::Malformed;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(oci::media_type::Unclear) -> oci::media_type::MediaTypeError = |it| it;
const _: () = { fn _call_detect_media_type(bytes: &[u8]) -> Result<String, oci::media_type::MediaTypeError> { quorate::oci::media_type::detect_media_type(bytes) } };
use oci::media_type::of_document as _;
const _: () = {
    use oci::pack::ImagePart as This;
    fn _media_type(this: This) -> String { this.media_type }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _literal(this: This) -> This { This { media_type: this.media_type, bytes: this.bytes } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::pack::ImageParts as This;
    fn _root(this: This) -> oci::pack::ImagePart { this.root }
    fn _children(this: This) -> BTreeMap<oci::Digest, oci::pack::ImagePart> { this.children }
    fn _bundles(this: This) -> BTreeMap<oci::Digest, Arc<[u8]>> { this.bundles }
    fn _literal(this: This) -> This { This { root: this.root, children: this.children, bundles: this.bundles } }
    fn _call_of(media_type: &str, bytes: Vec<u8>) -> This { This::of(media_type, bytes) }
    fn _call_child<'it>(this: &'it This, digest: oci::Digest) -> Option<&'it [u8]> { This::child(this, digest) }
    fn _call_pack(this: &This) -> Result<oci::Manifest, oci::pack::PackError> { This::pack(this) }
    fn _call_unpack(bytes: Vec<u8>) -> Result<This, oci::pack::PackError> { This::unpack(bytes) }
    fn _call_from_root(media_type: &str, bytes: Vec<u8>) -> This { This::from_root(media_type, bytes) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_add_child(this: &mut This, part: oci::pack::ImagePart) { This::add_child(this, part) }
    fn _call_add_bundle(this: &mut This, bytes: impl Into<Arc<[u8]>>) { This::add_bundle(this, bytes) }
    fn _call_child_bytes<'it>(this: &'it This, digest: oci::Digest) -> Option<&'it [u8]> { This::child_bytes(this, digest) }
    fn _call_to_offline_bundle(this: &This) -> Result<oci::Manifest, oci::pack::PackError> { This::to_offline_bundle(this) }
    fn _call_from_offline_bundle(bytes: Vec<u8>) -> Result<This, oci::pack::PackError> { This::from_offline_bundle(bytes) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::pack::Part) -> oci::pack::ImagePart = |it| it;
const _: fn(oci::pack::Parts) -> oci::pack::ImageParts = |it| it;
const _: fn(oci::place::Archive) -> oci::place::ArchiveFormat = |it| it;
const _: () = {
    use oci::place::ArchiveFormat as This;
    const _: &[This] = &[This::Docker, This::Layout];
    fn _call_named_in(text: &str) -> Option<This> { This::named_in(text) }
    fn _call_scheme(this: This) -> &'static str { This::scheme(this) }
    fn _call_from_scheme_prefix(text: &str) -> Option<This> { This::from_scheme_prefix(text) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::place::ArchiveReference as This;
    fn _kind(this: This) -> oci::place::ArchiveFormat { this.kind }
    fn _entry(this: This) -> oci::place::ImageSelector { this.entry }
};
const _: fn(oci::place::Entry) -> oci::place::ImageSelector = |it| it;
const _: fn(oci::place::ImageLocation) -> oci::ImageLocation = |it| it;
const _: () = {
    use oci::place::ImageSelector as This;
    const _: &[This] = &[This::Only];
    const _: fn(oci::Tag) -> This = This::Named;
    const _: fn(oci::Digest) -> This = This::Digest;
    const _: fn(String) -> This = This::Called;
    fn _call_means(this: &This, listed: &oci::Descriptor) -> bool { This::means(this, listed) }
    fn _call_selects(this: &This, listed: &oci::Descriptor) -> bool { This::selects(this, listed) }
    fn _call_tag(this: &This) -> Option<oci::Tag> { This::tag(this) }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::place::ImageStore) -> oci::ImageStore = |it| it;
const _: () = {
    use oci::place::LayoutReference as This;
    fn _entry(this: This) -> oci::place::ImageSelector { this.entry }
};
const _: fn(oci::place::Place) -> oci::ImageLocation = |it| it;
const _: fn(oci::place::Store) -> oci::ImageStore = |it| it;
const _: fn(oci::platform::NixSystem) -> oci::NixSystem = |it| it;
const _: fn(oci::platform::System) -> oci::NixSystem = |it| it;
const _: fn(oci::reference::TagOrDigest) -> oci::TagOrDigest = |it| it;
const _: fn(oci::reference::Target) -> oci::TagOrDigest = |it| it;
const _: () = {
    use oci::release::AssemblyRefusal as This;
    fn _fault(this: This) -> reason::ImageFaultCode { this.fault }
    fn _detail(this: This) -> String { this.detail }
    fn _literal(this: This) -> This { This { fault: this.fault, detail: this.detail } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::release::Expected) -> oci::release::ReleaseRequirements = |it| it;
const _: fn(oci::release::Fault) -> reason::ImageFaultCode = |it| it;
const _: fn(oci::release::Flattened) -> oci::release::FlattenedIndex = |it| it;
const _: () = {
    use oci::release::FlattenedIndex as This;
    fn _images(this: This) -> Vec<oci::Descriptor> { this.images }
    fn _attestations(this: This) -> Vec<oci::Descriptor> { this.attestations }
    fn _literal(this: This) -> This { This { images: this.images, attestations: this.attestations } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(oci::release::Image) -> oci::release::SourceImage = |it| it;
const _: fn(oci::release::ImageFaultCode) -> reason::ImageFaultCode = |it| it;
const _: fn(oci::release::Platforms) -> oci::release::RequiredPlatforms = |it| it;
const _: fn(oci::release::Refusal) -> oci::release::AssemblyRefusal = |it| it;
const _: () = {
    use oci::release::ReleaseRequirements as This;
    fn _platforms(this: This) -> Option<oci::release::RequiredPlatforms> { this.platforms }
    fn _commit(this: This) -> Option<String> { this.commit }
    fn _literal(this: This) -> This { This { platforms: this.platforms, commit: this.commit } }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use oci::release::RequiredPlatforms as This;
    fn _required(this: This) -> BTreeSet<oci::Platform> { this.required }
    fn _optional(this: This) -> BTreeSet<oci::Platform> { this.optional }
    fn _by(this: This) -> &'static str { this.by }
    fn _literal(this: This) -> This { This { required: this.required, optional: this.optional, by: this.by } }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use oci::release::SourceImage as This;
    fn _place(this: This) -> oci::ImageLocation { this.place }
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::ImageConfig { this.config }
    fn _call_runs(this: &This, programs: &BTreeMap<oci::layer::ElfMachine, String>) -> Result<(), oci::release::AssemblyRefusal> { This::runs(this, programs) }
    fn _call_new(location: &oci::ImageLocation, stated: &[&oci::handover::StatedImageProperties], manifest: oci::Manifest, config: Option<&[u8]>) -> Result<This, oci::release::AssemblyRefusal> { This::new(location, stated, manifest, config) }
    fn _call_check_has_native_program(this: &This, programs: &BTreeMap<oci::layer::ElfMachine, String>) -> Result<(), oci::release::AssemblyRefusal> { This::check_has_native_program(this, programs) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
use oci::release::absent as _;
use oci::release::as_stated as _;
use oci::release::assemble as _;
const _: () = { fn _call_assemble_release_index(images: &[oci::release::SourceImage], expected: &oci::release::ReleaseRequirements, annotations: &oci::Annotations) -> Result<(oci::ImageIndex, Vec<oci::ImageLocation>), oci::release::AssemblyRefusal> { quorate::oci::release::assemble_release_index(images, expected, annotations) } };
const _: () = { fn _call_check_stated_type_and_size(location: &oci::ImageLocation, stated: &oci::handover::StatedImageProperties, media_type: &str, size: usize) -> Result<(), oci::release::AssemblyRefusal> { quorate::oci::release::check_stated_type_and_size(location, stated, media_type, size) } };
use oci::release::flatten as _;
const _: () = { fn _call_flatten_index(location: &oci::ImageLocation, bytes: Vec<u8>) -> Result<oci::release::FlattenedIndex, oci::release::AssemblyRefusal> { quorate::oci::release::flatten_index(location, bytes) } };
use oci::release::manifest as _;
const _: () = { fn _call_missing_part_refusal(location: &oci::ImageLocation, part: oci::Digest) -> oci::release::AssemblyRefusal { quorate::oci::release::missing_part_refusal(location, part) } };
const _: () = { fn _call_parse_image_manifest(location: &oci::ImageLocation, bytes: Vec<u8>) -> Result<oci::Manifest, oci::release::AssemblyRefusal> { quorate::oci::release::parse_image_manifest(location, bytes) } };
const _: fn(oci::tar::Attributes) -> oci::tar::TarAttributes = |it| it;
const _: fn(oci::tar::Entry) -> oci::tar::TarEntry = |it| it;
const _: fn(oci::tar::Kind) -> oci::tar::TarEntryKind = |it| it;
use oci::tar::Reader as _;
const _: () = {
    use oci::tar::TarAttributes as This;
    fn _mode(this: This) -> u64 { this.mode }
    fn _owner(this: This) -> (u64, u64) { this.owner }
    fn _mtime(this: This) -> String { this.mtime }
    fn _literal(this: This) -> This { This { mode: this.mode, owner: this.owner, mtime: this.mtime } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::TarEntry as This;
    fn _path(this: This) -> String { this.path }
    fn _kind(this: This) -> oci::tar::TarEntryKind { this.kind }
    fn _size(this: This) -> u64 { this.size }
    fn _offset(this: This) -> u64 { this.offset }
    fn _attributes(this: This) -> oci::tar::TarAttributes { this.attributes }
    fn _literal(this: This) -> This { This { path: this.path, kind: this.kind, size: this.size, offset: this.offset, attributes: this.attributes } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::TarEntryKind as This;
    const _: &[This] = &[This::Other];
    fn _File_executable(this: This) -> Option<bool> { if let This::File { executable, .. } = this { Some(executable) } else { None } }
    const _: fn(String) -> This = This::Symlink;
    const _: fn(String) -> This = This::Link;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::TarReader as This;
    fn _call_take<V: oci::tar::Visit>(this: &mut This<V>, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::take(this, bytes) }
    fn _call_pass<V: oci::tar::Visit>(this: &mut This<V>, max_bytes: u64) -> u64 { This::pass(this, max_bytes) }
    fn _call_new<V: oci::tar::Visit>(visitor: V) -> This<V> { This::new(visitor) }
    fn _call_visitor<'it, V: oci::tar::Visit>(this: &'it This<V>) -> &'it V { This::visitor(this) }
    fn _call_visitor_mut<'it, V: oci::tar::Visit>(this: &'it mut This<V>) -> &'it mut V { This::visitor_mut(this) }
    fn _call_feed<V: oci::tar::Visit>(this: &mut This<V>, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::feed(this, bytes) }
    fn _call_skip_content<V: oci::tar::Visit>(this: &mut This<V>, max_bytes: u64) -> u64 { This::skip_content(this, max_bytes) }
    fn _call_finish<V: oci::tar::Visit>(this: This<V>) -> Result<V, oci::tar::TarError> { This::finish(this) }
};
const _: () = {
    struct _Mine;
    impl oci::tar::Visit for _Mine {
        fn entry(&mut self, entry: oci::tar::TarEntry) { unreachable!() }
        fn content(&mut self, bytes: &[u8]) { unreachable!() }
        fn end(&mut self) { unreachable!() }
    }
};
const _: fn(policy::Agreement) -> policy::AgreementLevel = |it| it;
const _: () = {
    use policy::AgreementLevel as This;
    const _: &[This] = &[This::Build, This::Image];
    fn _call_part(this: This, content: attestation::BuildContent) -> (oci::Digest, Option<nix::NarHash>) { This::part(this, content) }
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_compared_part(this: This, content: attestation::BuildContent) -> (oci::Digest, Option<nix::NarHash>) { This::compared_part(this, content) }
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::Anchor) -> policy::ReleaseLogRule = |it| it;
const _: () = {
    use policy::Approval as This;
    fn _call_bars<'it>(this: &'it This) -> BTreeSet<&'it policy::RequiredQuorum> { This::bars(this) }
    fn _call_summary(this: &This, verifier: &attestation::VerifierId, time: Timestamp) -> attestation::VerificationSummary { This::summary(this, verifier, time) }
    fn _call_newness(this: &This, tag: &oci::Tag) -> Option<policy::tag::ReleaseOrder> { This::newness(this, tag) }
    fn _call_is_not_fed<'it>(this: &'it This, tag: &oci::Tag) -> Option<&'it policy::BuildFilter> { This::is_not_fed(this, tag) }
    fn _call_policy_digest(this: &This) -> oci::Digest { This::policy_digest(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::CommitHash { This::commit(this) }
    fn _call_is_sequence_confirmed(this: &This) -> bool { This::is_sequence_confirmed(this) }
    fn _call_version<'it>(this: &'it This) -> Option<&'it policy::version::ReleaseVersion> { This::version(this) }
    fn _call_tag_quorums<'it>(this: &'it This) -> BTreeSet<&'it policy::RequiredQuorum> { This::tag_quorums(this) }
    fn _call_to_verification_summary(this: &This, verifier: &attestation::VerifierId, time: Timestamp) -> attestation::VerificationSummary { This::to_verification_summary(this, verifier, time) }
    fn _call_release_order_for(this: &This, tag: &oci::Tag) -> Option<policy::tag::ReleaseOrder> { This::release_order_for(this, tag) }
    fn _call_permitted_tag_kind(this: &This, tag: &oci::Tag) -> Option<policy::TagKind> { This::permitted_tag_kind(this, tag) }
    fn _call_find_excluding_filter<'it>(this: &'it This, tag: &oci::Tag) -> Option<&'it policy::BuildFilter> { This::find_excluding_filter(this, tag) }
    fn _call_release_tags(this: &This) -> Vec<oci::Tag> { This::release_tags(this) }
    fn _call_tags_with_higher_version(this: &This, tag: &oci::Tag, listed: &BTreeSet<oci::Tag>) -> Vec<oci::Tag> { This::tags_with_higher_version(this, tag, listed) }
    fn _call_is_frozen_line_tag(this: &This, tag: &oci::Tag) -> bool { This::is_frozen_line_tag(this, tag) }
    fn _call_suggest_git_tags_setting(this: &This) -> Option<String> { This::suggest_git_tags_setting(this) }
};
const _: fn(policy::Bar) -> policy::RequiredQuorum = |it| it;
const _: () = {
    use policy::BuildFilter as This;
    fn _targets(this: This) -> BTreeSet<String> { this.targets }
    fn _refs(this: This) -> Vec<policy::Glob> { this.refs }
    fn _versions(this: This) -> Option<VersionReq> { this.versions }
    fn _git_tags(this: This) -> policy::version::GitTagTemplate { this.git_tags }
    fn _prereleases(this: This) -> bool { this.prereleases }
    fn _literal(this: This) -> This { This { targets: this.targets, refs: this.refs, versions: this.versions, git_tags: this.git_tags, prereleases: this.prereleases } }
    fn _call_is_open(this: &This) -> bool { This::is_open(this) }
    fn _call_takes(this: &This, git_ref: Option<&str>) -> bool { This::takes(this, git_ref) }
    fn _call_accepts_any_ref(this: &This) -> bool { This::accepts_any_ref(this) }
    fn _call_accepts_ref(this: &This, git_ref: Option<&str>) -> bool { This::accepts_ref(this, git_ref) }
    fn _is() where This: Clone + Debug + Default + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Builder as This;
    fn _credentials(this: This) -> Vec<policy::builder::BuilderCredential> { this.credentials }
    fn _call_credential<'it>(this: &'it This, signer: &attestation::Signer) -> Option<&'it policy::builder::BuilderCredential> { This::credential(this, signer) }
    fn _call_builds(this: &This, system: oci::NixSystem) -> bool { This::builds(this, system) }
    fn _call_domain<'it>(this: &'it This, domain: policy::IndependenceDomain) -> Option<&'it str> { This::domain(this, domain) }
    fn _call_has_name_or_id(this: &This, id: &str) -> bool { This::has_name_or_id(this, id) }
    fn _call_find_credential<'it>(this: &'it This, signer: &attestation::Signer) -> Option<&'it policy::builder::BuilderCredential> { This::find_credential(this, signer) }
    fn _call_unrevoked_keys<'it>(this: &'it This) -> impl Iterator<Item = &'it attestation::PublicKey> { This::unrevoked_keys(this) }
    fn _call_can_vote_for(this: &This, system: oci::NixSystem) -> bool { This::can_vote_for(this, system) }
    fn _call_domain_value<'it>(this: &'it This, domain: policy::IndependenceDomain) -> Option<&'it str> { This::domain_value(this, domain) }
    fn _call_has_uncompromised_credential(this: &This) -> bool { This::has_uncompromised_credential(this) }
};
const _: () = {
    use policy::BuilderCell as This;
    fn _builder(this: This) -> String { this.builder }
    fn _operator(this: This) -> String { this.operator }
    fn _status(this: This) -> policy::VoteStatus { this.status }
    fn _reason(this: This) -> Option<reason::Reason> { this.reason }
    fn _detail(this: This) -> Option<String> { this.detail }
    fn _content(this: This) -> Option<attestation::BuildContent> { this.content }
    fn _statements(this: This) -> BTreeMap<oci::Digest, Option<attestation::BuildContent>> { this.statements }
    fn _able(this: This) -> bool { this.able }
    fn _call_may_yet_count(this: &This) -> bool { This::may_yet_count(this) }
    fn _call_can_still_count(this: &This) -> bool { This::can_still_count(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Candidate as This;
    fn _call_from_manifest_bytes(repository: oci::Repository, stated_type: &str, bytes: Vec<u8>) -> This { This::from_manifest_bytes(repository, stated_type, bytes) }
    fn _call_manifest_descriptors<'it>(this: &'it This) -> &'it [oci::Descriptor] { This::manifest_descriptors(this) }
    fn _call_parsed_manifests<'it>(this: &'it This) -> impl Iterator<Item = &'it oci::Manifest> { This::parsed_manifests(this) }
    fn _call_config_digests(this: &This) -> BTreeMap<oci::Digest, oci::Digest> { This::config_digests(this) }
    fn _call_add_manifest(this: &mut This, child: &oci::Descriptor, bytes: Option<Vec<u8>>) -> Option<oci::Descriptor> { This::add_manifest(this, child, bytes) }
    fn _call_add_config(this: &mut This, descriptor: &oci::Descriptor, bytes: Option<&[u8]>) { This::add_config(this, descriptor, bytes) }
};
const _: fn(policy::Cell) -> policy::BuilderCell = |it| it;
const _: fn(policy::Contract) -> policy::ContractRule = |it| it;
const _: () = {
    use policy::ContractRule as This;
    fn _address(this: This) -> [u8; 20] { this.address }
    fn _chain(this: This) -> u64 { this.chain }
    fn _quorum(this: This) -> usize { this.quorum }
    fn _rpc(this: This) -> Vec<Url> { this.rpc }
    fn _agree(this: This) -> usize { this.agree }
    fn _max_age(this: This) -> SignedDuration { this.max_age }
    fn _may_be_missed(this: This) -> bool { this.may_be_missed }
    fn _images(this: This) -> () { let _ = this.images; }
    fn _literal(this: This) -> This { This { address: this.address, chain: this.chain, quorum: this.quorum, rpc: this.rpc, agree: this.agree, max_age: this.max_age, may_be_missed: this.may_be_missed, images: this.images } }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::Domain) -> policy::IndependenceDomain = |it| it;
const _: fn(policy::Domains) -> policy::IndependenceDomains = |it| it;
const _: fn(policy::Evidence) -> policy::ImageEvidence = |it| it;
const _: fn(policy::Expected) -> policy::ReleaseExpectations = |it| it;
const _: fn(policy::Feed) -> policy::BuildFilter = |it| it;
const _: () = {
    use policy::Glob as This;
    fn _call_is_superset_of(this: &This, other: &This) -> bool { This::is_superset_of(this, other) }
    fn _call_overlaps(this: &This, other: &This) -> bool { This::overlaps(this, other) }
};
const _: () = {
    use policy::ImageEvidence as This;
    fn _attestations(this: This) -> Vec<attestation::Attestation> { this.attestations }
    fn _provenances(this: This) -> Vec<attestation::Attestation<attestation::Provenance>> { this.provenances }
    fn _rejections(this: This) -> Vec<attestation::BundleRejection> { this.rejections }
    fn _literal(this: This) -> This { This { attestations: this.attestations, provenances: this.provenances, rejections: this.rejections } }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use policy::ImageRule as This;
    fn _required(this: This) -> BTreeMap<oci::Platform, oci::NixSystem> { this.required }
    fn _optional(this: This) -> BTreeMap<oci::Platform, oci::NixSystem> { this.optional }
    fn _run(this: This) -> policy::RequiredQuorum { this.run }
    fn _distinct_by(this: This) -> policy::IndependenceDomains { this.distinct_by }
    fn _agree(this: This) -> policy::AgreementLevel { this.agree }
    fn _git_tags(this: This) -> policy::version::GitTagTemplate { this.git_tags }
    fn _call_newness(this: &This, tag: &oci::Tag, (target, git_ref): (Option<&str>, Option<&str>), sequence: u64, quorum: u32) -> Option<policy::tag::ReleaseOrder> { This::newness(this, tag, (target, git_ref), sequence, quorum) }
    fn _call_versions_of(this: &This, tag: &oci::Tag, git_ref: Option<&str>) -> Option<(policy::version::ReleaseVersion, Option<policy::version::ReleaseVersion>)> { This::versions_of(this, tag, git_ref) }
    fn _call_bar<'it>(this: &'it This, purpose: &policy::VerdictPurpose) -> &'it policy::RequiredQuorum { This::bar(this, purpose) }
    fn _call_accepted_names<'it>(this: &'it This) -> &'it BTreeSet<oci::Repository> { This::accepted_names(this) }
    fn _call_accepts_statement_name(this: &This, name: &oci::Repository, repository: &oci::Repository) -> bool { This::accepts_statement_name(this, name, repository) }
    fn _call_platforms<'it>(this: &'it This) -> impl Iterator<Item = (&'it oci::Platform, oci::NixSystem)> { This::platforms(this) }
    fn _call_find_tag_kind(this: &This, tag: &oci::Tag) -> Option<policy::TagKind> { This::find_tag_kind(this, tag) }
    fn _call_release_order_for(this: &This, tag: &oci::Tag, (target, git_ref): (Option<&str>, Option<&str>), sequence: u64, quorum: u32) -> Option<policy::tag::ReleaseOrder> { This::release_order_for(this, tag, (target, git_ref), sequence, quorum) }
    fn _call_tag_and_ref_versions(this: &This, tag: &oci::Tag, git_ref: Option<&str>) -> Option<(policy::version::ReleaseVersion, Option<policy::version::ReleaseVersion>)> { This::tag_and_ref_versions(this, tag, git_ref) }
    fn _call_required_quorum<'it>(this: &'it This, purpose: &policy::VerdictPurpose) -> &'it policy::RequiredQuorum { This::required_quorum(this, purpose) }
};
const _: () = {
    use policy::IndependenceDomain as This;
    const _: &[This] = &[This::Operator, This::Organisation, This::Jurisdiction, This::Infrastructure, This::Issuer];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::IndependenceDomains as This;
    fn _call_besides(this: &This) -> Option<String> { This::besides(this) }
    fn _call_iter(this: &This) -> impl Iterator<Item = policy::IndependenceDomain> { This::iter(this) }
    fn _call_describe_extra_domains(this: &This) -> Option<String> { This::describe_extra_domains(this) }
    fn _is() where This: Clone + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::Outcome) -> policy::VerdictOutcome = |it| it;
const _: () = {
    use policy::PlatformRow as This;
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
    fn _cells(this: This) -> Vec<policy::BuilderCell> { this.cells }
};
const _: () = {
    use policy::Policy as This;
    fn _call_may_sign<'a>(this: &'a This, trusts: &'a attestation::NamedTrusts) -> impl Iterator<Item = (&'a attestation::AcceptedSigner, &'a attestation::SigstoreTrust)> { This::may_sign(this, trusts) }
    fn _call_anchors_of<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ReleaseLogRule> { This::anchors_of(this, repository) }
    fn _call_contracts_of<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ContractRule> { This::contracts_of(this, repository) }
    fn _call_anchors<'it>(this: &'it This) -> &'it [policy::ReleaseLogRule] { This::anchors(this) }
    fn _call_image_rules<'it>(this: &'it This) -> &'it [policy::ImageRule] { This::image_rules(this) }
    fn _call_find_image_rule<'it>(this: &'it This, repository: &oci::Repository) -> Option<&'it policy::ImageRule> { This::find_image_rule(this, repository) }
    fn _call_agreement(this: &This, repository: &oci::Repository) -> policy::AgreementLevel { This::agreement(this, repository) }
    fn _call_rules_for_repository<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ImageRule> { This::rules_for_repository(this, repository) }
    fn _call_rules_for_tags<'it>(this: &'it This, repository: &oci::Repository, tags: &[oci::Tag]) -> Vec<&'it policy::ImageRule> { This::rules_for_tags(this, repository, tags) }
    fn _call_find_builder<'it>(this: &'it This, signer: &attestation::Signer) -> Option<&'it policy::Builder> { This::find_builder(this, signer) }
    fn _call_accepted_signers<'a>(this: &'a This, trusts: &'a attestation::NamedTrusts) -> impl Iterator<Item = (&'a attestation::AcceptedSigner, &'a attestation::SigstoreTrust)> { This::accepted_signers(this, trusts) }
    fn _call_find_waiver<'it>(this: &'it This, statement: oci::Digest, now: Timestamp) -> Option<&'it policy::Waiver> { This::find_waiver(this, statement, now) }
    fn _call_release_logs_for<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ReleaseLogRule> { This::release_logs_for(this, repository) }
    fn _call_contracts_for<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ContractRule> { This::contracts_for(this, repository) }
    fn _call_requires_log_or_contract(this: &This, repository: &oci::Repository) -> bool { This::requires_log_or_contract(this, repository) }
    fn _call_release_logs<'it>(this: &'it This) -> &'it [policy::ReleaseLogRule] { This::release_logs(this) }
    fn _call_parse(text: &str, read_file: impl FnMut(&str) -> Result<Vec<u8>, String>) -> Result<This, policy::PolicyError> { This::parse(text, read_file) }
};
const _: fn(policy::Purpose) -> policy::VerdictPurpose = |it| it;
const _: () = {
    use policy::ReleaseExpectations as This;
    fn _commit(this: This) -> Option<attestation::CommitHash> { this.commit }
    fn _quorum(this: This) -> Option<NonZeroU32> { this.quorum }
    fn _environment(this: This) -> Option<String> { this.environment }
    fn _purpose(this: This) -> policy::VerdictPurpose { this.purpose }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _platforms(this: This) -> BTreeSet<oci::Platform> { this.platforms }
    fn _literal(this: This) -> This { This { commit: this.commit, quorum: this.quorum, environment: this.environment, purpose: this.purpose, tag: this.tag, platforms: this.platforms } }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use policy::ReleaseLogRule as This;
    fn _log(this: This) -> tlog::LogPolicy { this.log }
    fn _max_age(this: This) -> SignedDuration { this.max_age }
    fn _may_be_missed(this: This) -> bool { this.may_be_missed }
    fn _images(this: This) -> () { let _ = this.images; }
    fn _call_place<'it>(this: &'it This) -> &'it oci::Reference { This::place(this) }
    fn _call_next<'it>(this: &'it This) -> &'it oci::Reference { This::next(this) }
    fn _call_key<'it>(this: &'it This) -> &'it attestation::LogKey { This::key(this) }
    fn _call_reference<'it>(this: &'it This) -> &'it oci::Reference { This::reference(this) }
    fn _call_pending_reference<'it>(this: &'it This) -> &'it oci::Reference { This::pending_reference(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::RequiredQuorum as This;
    fn _quorum(this: This) -> NonZeroU32 { this.quorum }
    fn _environment(this: This) -> Option<String> { this.environment }
    fn _literal(this: This) -> This { This { quorum: this.quorum, environment: this.environment } }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::Status) -> policy::VoteStatus = |it| it;
const _: () = {
    use policy::TagRule as This;
    fn _tags(this: This) -> policy::tag::TagPattern { this.tags }
    fn _bar(this: This) -> policy::RequiredQuorum { this.bar }
    fn _feed(this: This) -> policy::BuildFilter { this.feed }
};
const _: () = {
    use policy::TrustRule as This;
    fn _source(this: This) -> policy::TrustedRootSource { this.source }
    fn _transparency(this: This) -> attestation::TransparencyRequirement { this.transparency }
    fn _operators(this: This) -> attestation::LogOperators { this.operators }
};
const _: fn(policy::TrustSource) -> policy::TrustedRootSource = |it| it;
const _: () = {
    use policy::TrustedRootSource as This;
    const _: &[This] = &[This::Given, This::PublicGood, This::Staging];
    const _: fn(Vec<u8>) -> This = This::Json;
    fn _Tuf_url(this: This) -> Option<String> { if let This::Tuf { url, .. } = this { Some(url) } else { None } }
    fn _Tuf_root(this: This) -> Option<Vec<u8>> { if let This::Tuf { root, .. } = this { Some(root) } else { None } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Verdict as This;
    fn _outcome(this: This) -> policy::VerdictOutcome { this.outcome }
    fn _group(this: This) -> Option<policy::vote::VoteGroup> { this.group }
    fn _distinct_by(this: This) -> policy::IndependenceDomains { this.distinct_by }
    fn _waived(this: This) -> Vec<policy::verdict::WaivedStatement> { this.waived }
    fn _ignored(this: This) -> Vec<policy::verdict::IgnoredStatement> { this.ignored }
    fn _call_with_refusal(this: This, refusal: policy::Refusal) -> This { This::with_refusal(this, refusal) }
    fn _call_can_still_reach_quorum(this: &This) -> bool { This::can_still_reach_quorum(this) }
};
const _: () = {
    use policy::VerdictOutcome as This;
    const _: &[This] = &[This::Refused, This::Equivocation, This::Dissent, This::Short];
    const _: fn(policy::Approval) -> This = This::Met;
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::VerdictPurpose as This;
    const _: &[This] = &[This::Verify];
    const _: fn(Vec<oci::Tag>) -> This = This::Promote;
    const _: fn(oci::Tag) -> This = This::Leave;
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::VoteStatus as This;
    const _: &[This] = &[This::Counted, This::Missing, This::Rejected, This::Waived, This::Dissent, This::Equivocation];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::builder::BuilderCredential as This;
    fn _may_sign(this: This) -> attestation::AcceptedSigner { this.may_sign }
    fn _claims(this: This) -> policy::builder::CommitClaimSource { this.claims }
    fn _window(this: This) -> policy::builder::ValidityPeriod { this.window }
    fn _revoked(this: This) -> policy::builder::Revocation { this.revoked }
    fn _literal(this: This) -> This { This { may_sign: this.may_sign, claims: this.claims, window: this.window, revoked: this.revoked } }
    fn _call_is_timed(this: &This) -> bool { This::is_timed(this) }
    fn _call_needs_verified_time(this: &This) -> bool { This::needs_verified_time(this) }
    fn _call_issuer<'it>(this: &'it This) -> Option<&'it str> { This::issuer(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::builder::Claims) -> policy::builder::CommitClaimSource = |it| it;
const _: () = {
    use policy::builder::CommitClaimSource as This;
    const _: &[This] = &[This::Source, This::Workflow];
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::builder::Credential) -> policy::builder::BuilderCredential = |it| it;
const _: fn(policy::builder::Domain) -> policy::IndependenceDomain = |it| it;
const _: fn(policy::builder::Domains) -> policy::IndependenceDomains = |it| it;
const _: fn(policy::builder::IndependenceDomain) -> policy::IndependenceDomain = |it| it;
const _: fn(policy::builder::IndependenceDomains) -> policy::IndependenceDomains = |it| it;
const _: () = {
    use policy::builder::Revocation as This;
    fn _call_is_revoked_at(this: This, time: Timestamp) -> bool { This::is_revoked_at(this, time) }
};
const _: () = {
    use policy::builder::ValidityPeriod as This;
    fn _from(this: This) -> Option<Timestamp> { this.from }
    fn _until(this: This) -> Option<Timestamp> { this.until }
    fn _literal(this: This) -> This { This { from: this.from, until: this.until } }
    fn _call_holds(this: &This, earliest: Timestamp, latest: Timestamp) -> bool { This::holds(this, earliest, latest) }
    fn _call_contains_range(this: &This, earliest: Timestamp, latest: Timestamp) -> bool { This::contains_range(this, earliest, latest) }
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::builder::Window) -> policy::builder::ValidityPeriod = |it| it;
const _: () = {
    use policy::consent::AnyStatement as This;
    const _: fn(attestation::Statement) -> This = This::Build;
    const _: fn(attestation::Provenance) -> This = This::Other;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: fn(policy::consent::Said) -> policy::consent::AnyStatement = |it| it;
const _: () = { fn _call_is_confirmed_by_other_operator(policy: &policy::Policy, repository: &oci::Repository, (builder, statement): (&str, &policy::consent::AnyStatement), evidence: &policy::ImageEvidence, now: Timestamp) -> bool { quorate::policy::consent::is_confirmed_by_other_operator(policy, repository, (builder, statement), evidence, now) } };
use policy::consent::is_shared as _;
const _: () = { fn _call_decide(policy: &policy::Policy, candidate: &policy::Candidate, evidence: &policy::ImageEvidence, now: Timestamp, expected: &policy::ReleaseExpectations) -> policy::Verdict { quorate::policy::decide(policy, candidate, evidence, now, expected) } };
const _: fn(policy::decide::Evidence) -> policy::ImageEvidence = |it| it;
const _: fn(policy::decide::Expected) -> policy::ReleaseExpectations = |it| it;
const _: fn(policy::decide::Purpose) -> policy::VerdictPurpose = |it| it;
const _: fn(policy::file::Agreement) -> policy::AgreementLevel = |it| it;
const _: fn(policy::file::Anchor) -> policy::ReleaseLogRule = |it| it;
const _: fn(policy::file::Contract) -> policy::ContractRule = |it| it;
const _: fn(policy::file::TrustSource) -> policy::TrustedRootSource = |it| it;
const _: () = {
    use policy::file::Withdrawn as This;
    fn _commit(this: This) -> Option<attestation::CommitHash> { this.commit }
};
const _: () = { fn _call_find_weak_spots(policy: &policy::Policy, rule: &policy::ImageRule) -> Vec<policy::WeakSpot> { quorate::policy::find_weak_spots(policy, rule) } };
const _: fn(policy::moves::Allowances) -> policy::moves::MoveAllowances = |it| it;
const _: fn(policy::moves::Before) -> policy::moves::CurrentTagTarget = |it| it;
const _: () = {
    use policy::moves::CurrentTagTarget as This;
    const _: &[This] = &[This::Absent, This::Same];
    fn _Release_digest(this: This) -> Option<oci::Digest> { if let This::Release { digest, .. } = this { Some(digest) } else { None } }
    fn _Release_sequence(this: This) -> Option<u64> { if let This::Release { sequence, .. } = this { Some(sequence) } else { None } }
    fn _Release_commit(this: This) -> Option<attestation::CommitHash> { if let This::Release { commit, .. } = this { Some(commit) } else { None } }
    fn _Release_version(this: This) -> Option<Option<policy::version::ReleaseVersion>> { if let This::Release { version, .. } = this { Some(version) } else { None } }
    fn _Withdrawn_digest(this: This) -> Option<oci::Digest> { if let This::Withdrawn { digest, .. } = this { Some(digest) } else { None } }
    fn _Misplaced_digest(this: This) -> Option<oci::Digest> { if let This::Misplaced { digest, .. } = this { Some(digest) } else { None } }
    fn _Deleted_digest(this: This) -> Option<oci::Digest> { if let This::Deleted { digest, .. } = this { Some(digest) } else { None } }
    fn _Other_digest(this: This) -> Option<oci::Digest> { if let This::Other { digest, .. } = this { Some(digest) } else { None } }
    fn _call_of(verdict: &policy::Verdict, tag: &oci::Tag) -> This { This::of(verdict, tag) }
    fn _call_from_verdict(verdict: &policy::Verdict, tag: &oci::Tag) -> This { This::from_verdict(verdict, tag) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::moves::ExpectedTagTarget as This;
    const _: &[This] = &[This::Any, This::Absent];
    const _: fn(oci::Digest) -> This = This::Is;
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::moves::Move) -> policy::moves::TagMove = |it| it;
const _: () = {
    use policy::moves::MoveAllowances as This;
    fn _rollback(this: This) -> bool { this.rollback }
    fn _adopt(this: This) -> Option<oci::Digest> { this.adopt }
    fn _literal(this: This) -> This { This { rollback: this.rollback, adopt: this.adopt } }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: fn(policy::moves::Old) -> policy::moves::ExpectedTagTarget = |it| it;
const _: () = {
    use policy::moves::TagMove as This;
    const _: &[This] = &[This::Create, This::Replace, This::Rollback, This::Adopt, This::Keep];
    fn _call_allowed(this: This) -> Option<&'static str> { This::allowed(this) }
    fn _call_required_allowance(this: This) -> Option<&'static str> { This::required_allowance(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
use policy::moves::plan as _;
const _: () = { fn _call_plan_tag_move(approval: &policy::Approval, tag: &oci::Tag, kind: policy::TagKind, current: &policy::moves::CurrentTagTarget, expected: policy::moves::ExpectedTagTarget, allowances: &policy::moves::MoveAllowances) -> Result<policy::moves::TagMove, (reason::Reason, String)> { quorate::policy::moves::plan_tag_move(approval, tag, kind, current, expected, allowances) } };
const _: fn(policy::question::Evidence) -> policy::ImageEvidence = |it| it;
const _: fn(policy::question::Expected) -> policy::ReleaseExpectations = |it| it;
const _: fn(policy::question::ImageEvidence) -> policy::ImageEvidence = |it| it;
const _: fn(policy::question::Purpose) -> policy::VerdictPurpose = |it| it;
const _: fn(policy::question::ReleaseExpectations) -> policy::ReleaseExpectations = |it| it;
const _: fn(policy::question::VerdictPurpose) -> policy::VerdictPurpose = |it| it;
const _: fn(policy::tag::Bar) -> policy::RequiredQuorum = |it| it;
const _: fn(policy::tag::BuildFilter) -> policy::BuildFilter = |it| it;
const _: fn(policy::tag::Feed) -> policy::BuildFilter = |it| it;
const _: fn(policy::tag::Pattern) -> policy::tag::TagPattern = |it| it;
const _: fn(policy::tag::ReleaseOrder) -> (Option<policy::version::ReleaseVersion>, u64) = |it| it;
const _: fn(policy::tag::RequiredQuorum) -> policy::RequiredQuorum = |it| it;
const _: () = {
    use policy::tag::TagPattern as This;
    const _: &[This] = &[This::Version];
    const _: fn(policy::Glob) -> This = This::Glob;
    const _: fn(policy::version::TagTemplate) -> This = This::Named;
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::verdict::BuilderCell) -> policy::BuilderCell = |it| it;
const _: fn(policy::verdict::Cell) -> policy::BuilderCell = |it| it;
const _: fn(policy::verdict::Ignored) -> policy::verdict::IgnoredStatement = |it| it;
const _: () = {
    use policy::verdict::IgnoredStatement as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _manifest(this: This) -> Option<oci::Digest> { this.manifest }
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::verdict::Newness) -> (Option<policy::version::ReleaseVersion>, u64) = |it| it;
const _: fn(policy::verdict::Outcome) -> policy::VerdictOutcome = |it| it;
const _: fn(policy::verdict::Status) -> policy::VoteStatus = |it| it;
const _: fn(policy::verdict::VerdictOutcome) -> policy::VerdictOutcome = |it| it;
const _: fn(policy::verdict::VoteStatus) -> policy::VoteStatus = |it| it;
const _: fn(policy::verdict::Waived) -> policy::verdict::WaivedStatement = |it| it;
const _: () = {
    use policy::verdict::WaivedStatement as This;
    fn _statement(this: This) -> oci::Digest { this.statement }
    fn _builder(this: This) -> String { this.builder }
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::version::GitTagTemplate as This;
    fn _call_version(this: &This, git_ref: &str) -> Option<policy::version::ReleaseVersion> { This::version(this, git_ref) }
    fn _call_parse_version(this: &This, git_ref: &str) -> Option<policy::version::ReleaseVersion> { This::parse_version(this, git_ref) }
    fn _is() where This: Clone + Debug + Default + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::version::GitTags) -> policy::version::GitTagTemplate = |it| it;
const _: () = {
    use policy::version::ReleaseVersion as This;
    fn _call_covers(this: &This, other: &This) -> bool { This::covers(this, other) }
    fn _call_parse(text: &str) -> Option<This> { This::parse(text) }
    fn _call_is_prerelease(this: &This) -> bool { This::is_prerelease(this) }
    fn _call_equals_or_is_line_of(this: &This, other: &This) -> bool { This::equals_or_is_line_of(this, other) }
    fn _is() where This: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::version::TagTemplate as This;
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::version::Template) -> policy::version::TagTemplate = |it| it;
const _: fn(policy::version::Version) -> policy::version::ReleaseVersion = |it| it;
const _: fn(policy::vote::Group) -> policy::vote::VoteGroup = |it| it;
const _: () = {
    use policy::vote::VoteGroup as This;
    fn _sequence(this: This) -> u64 { this.sequence }
    fn _commit(this: This) -> attestation::CommitHash { this.commit }
    fn _name(this: This) -> oci::Repository { this.name }
    fn _source(this: This) -> Option<String> { this.source }
    fn _target(this: This) -> Option<String> { this.target }
    fn _literal(this: This) -> This { This { sequence: this.sequence, commit: this.commit, name: this.name, source: this.source, target: this.target } }
    fn _call_is_of(this: &This, statement: &attestation::Statement) -> bool { This::is_of(this, statement) }
    fn _call_contains_statement(this: &This, statement: &attestation::Statement) -> bool { This::contains_statement(this, statement) }
    fn _is() where This: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
use policy::vote::foreseen as _;
const _: () = { fn _call_predict_vote_rejection(policy: &policy::Policy, repository: &oci::Repository, build: &attestation::BuildPredicate, key: Option<&attestation::PublicKey>) -> Option<(reason::Reason, String)> { quorate::policy::vote::predict_vote_rejection(policy, repository, build, key) } };
use policy::weak::find_weak_spots as _;
use policy::weak_spots as _;
const _: fn(project::Extras) -> project::OptionalProjectSettings = |it| it;
const _: () = {
    use project::FlakePackage as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::FlakePackageError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::Forge as This;
    fn _call_of(repository: &project::ForgeRepository) -> Option<This> { This::of(repository) }
    fn _call_signs_without_a_key(this: This, repository: &project::ForgeRepository) -> bool { This::signs_without_a_key(this, repository) }
    fn _call_image(this: This, repository: &project::ForgeRepository) -> Option<String> { This::image(this, repository) }
    fn _call_from_known_host(repository: &project::ForgeRepository) -> Option<This> { This::from_known_host(repository) }
    fn _call_release_workflow_path(this: This) -> &'static str { This::release_workflow_path(this) }
    fn _call_supports_keyless_signing(this: This, repository: &project::ForgeRepository) -> bool { This::supports_keyless_signing(this, repository) }
    fn _call_default_image_repository(this: This, repository: &project::ForgeRepository) -> Option<String> { This::default_image_repository(this, repository) }
};
const _: fn(project::ForgeError) -> project::UnknownForgeError = |it| it;
const _: () = {
    use project::ForgeRepository as This;
    fn _call_source(this: &This) -> String { This::source(this) }
    fn _call_url<'it>(this: &'it This) -> &'it str { This::url(this) }
    fn _call_source_uri(this: &This) -> String { This::source_uri(this) }
    fn _call_host<'it>(this: &'it This) -> &'it str { This::host(this) }
    fn _call_path<'it>(this: &'it This) -> &'it str { This::path(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::ForgeRepositoryError as This;
    const _: fn(String) -> This = This::Url;
    const _: fn(String) -> This = This::Name;
    const _: fn(String) -> This = This::SshPort;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::GeneratedFile as This;
    fn _path(this: This) -> &'static str { this.path }
    fn _text(this: This) -> String { this.text }
    fn _literal(this: This) -> This { This { path: this.path, text: this.text } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(project::Home) -> project::ForgeRepository = |it| it;
const _: fn(project::HomeError) -> project::ForgeRepositoryError = |it| it;
const _: fn(project::NewFile) -> project::GeneratedFile = |it| it;
const _: () = {
    use project::OptionalProjectSettings as This;
    fn _key(this: This) -> Option<attestation::PublicKey> { this.key }
    fn _job_image(this: This) -> Option<oci::Reference> { this.job_image }
    fn _build(this: This) -> Option<String> { this.build }
    fn _adopt(this: This) -> Option<oci::Digest> { this.adopt }
    fn _trusted_root(this: This) -> bool { this.trusted_root }
    fn _signing_config(this: This) -> bool { this.signing_config }
    fn _literal(this: This) -> This { This { key: this.key, job_image: this.job_image, build: this.build, adopt: this.adopt, trusted_root: this.trusted_root, signing_config: this.signing_config } }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
use project::POLICY as _;
const _: &&'static str = &project::POLICY_PATH;
const _: fn(project::Package) -> project::FlakePackage = |it| it;
const _: fn(project::PackageError) -> project::FlakePackageError = |it| it;
const _: fn(project::Pieces) -> project::WorkflowSource = |it| it;
const _: fn(project::PiecesError) -> project::WorkflowSourceError = |it| it;
const _: fn(project::Project) -> project::ProjectSettings = |it| it;
const _: () = {
    use project::ProjectSettings as This;
    fn _call_home<'it>(this: &'it This) -> &'it project::ForgeRepository { This::home(this) }
    fn _call_secrets(this: &This) -> Vec<&'static str> { This::secrets(this) }
    fn _call_files(this: &This) -> [project::GeneratedFile; 2] { This::files(this) }
    fn _call_new(forge: project::Forge, repository: project::ForgeRepository, image: oci::Repository, systems: Vec<oci::NixSystem>, package: project::FlakePackage, workflow_source: project::WorkflowSource, extras: project::OptionalProjectSettings) -> Result<This, project::ProjectError> { This::new(forge, repository, image, systems, package, workflow_source, extras) }
    fn _call_forge(this: &This) -> project::Forge { This::forge(this) }
    fn _call_repository<'it>(this: &'it This) -> &'it project::ForgeRepository { This::repository(this) }
    fn _call_required_secrets(this: &This) -> Vec<&'static str> { This::required_secrets(this) }
    fn _call_generate_files(this: &This) -> [project::GeneratedFile; 2] { This::generate_files(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use project::UnknownForgeError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::WorkflowSource as This;
    fn _call_home<'it>(this: &'it This) -> &'it project::ForgeRepository { This::home(this) }
    fn _call_repository<'it>(this: &'it This) -> &'it project::ForgeRepository { This::repository(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::CommitHash { This::commit(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::WorkflowSourceError as This;
    const _: fn(String) -> This = This::NoCommit;
    const _: fn(attestation::predicate::CommitHashError) -> This = This::Commit;
    const _: fn(project::ForgeRepositoryError) -> This = This::Home;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<attestation::predicate::CommitHashError> + From<project::ForgeRepositoryError> + PartialEq + Send + Sync {}
};
const _: () = { fn _call_find_image_package(flake: &str) -> Option<project::FlakePackage> { quorate::project::find_image_package(flake) } };
use project::image_package as _;
const _: () = {
    use reason::BuildMismatchCode as This;
    const _: &[This] = &[This::NotAnImage, This::ConfigDiffers, This::ConfigAbsent, This::ConfigMalformed, This::PlatformDiffers, This::LayersDiffer, This::LayerDiffers, This::LayerAbsent, This::LayerMalformed, This::LayerType, This::LayerTable, This::LayerUrls, This::Equivocation];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use reason::DifferenceCauseCode as This;
    const _: &[This] = &[This::Unknown, This::Files, This::Permissions, This::Fields, This::StorePath, This::Timestamps, This::Order, This::Headers, This::Compression];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use reason::ImageFaultCode as This;
    const _: &[This] = &[This::NotAnImage, This::Malformed, This::Nested, This::SuffixMismatch, This::PlatformMismatch, This::DescriptorMismatch, This::PlatformUnknown, This::DuplicatePlatform, This::DuplicateDigest, This::PlatformMissing, This::PlatformExtra, This::RevisionMissing, This::RevisionMismatch, This::RevisionsDiffer, This::Content, This::Programs, This::AnnotationPlatform];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(reason::Mismatch) -> reason::BuildMismatchCode = |it| it;
const _: () = {
    use reason::Reason as This;
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _call_only_skips_tag(this: This) -> bool { This::only_skips_tag(this) }
};
const _: () = {
    use reason::VerdictNoteCode as This;
    const _: &[This] = &[This::PackAlone, This::FilesAlone, This::SomePlatforms, This::Single, This::LogMissed, This::OriginUnread];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use tlog::InclusionProof as This;
    fn _call_with(this: This, entry: Vec<u8>) -> This { This::with(this, entry) }
    fn _call_note<'it>(this: &'it This) -> &'it tlog::SignedCheckpoint { This::note(this) }
    fn _call_holds(this: &This, entry: &[u8]) -> bool { This::holds(this, entry) }
    fn _call_new(index: u64, hashes: Vec<oci::Digest>, note: tlog::SignedCheckpoint) -> This { This::new(index, hashes, note) }
    fn _call_with_entry(this: This, entry: Vec<u8>) -> This { This::with_entry(this, entry) }
    fn _call_entry<'it>(this: &'it This) -> &'it [u8] { This::entry(this) }
    fn _call_signed_checkpoint<'it>(this: &'it This) -> &'it tlog::SignedCheckpoint { This::signed_checkpoint(this) }
    fn _call_checkpoint<'it>(this: &'it This) -> &'it sigstore_types::checkpoint::Checkpoint { This::checkpoint(this) }
    fn _call_index(this: &This) -> u64 { This::index(this) }
    fn _call_proves_inclusion_of(this: &This, entry: &[u8]) -> bool { This::proves_inclusion_of(this, entry) }
    fn _is() where This: Clone + Debug + Display + FromStr + Send + Sync {}
};
const _: () = {
    use tlog::LogPolicy as This;
    fn _call_requires_witnesses(this: &This) -> bool { This::requires_witnesses(this) }
    fn _call_witnesses<'it>(this: &'it This) -> &'it [tlog::policy::PolicyWitness] { This::witnesses(this) }
    fn _call_is_signed_by_trusted_log(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> bool { This::is_signed_by_trusted_log(this, checkpoint) }
    fn _call_verify_cosignature_time(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> Result<Option<Timestamp>, String> { This::verify_cosignature_time(this, checkpoint) }
    fn _call_smallest_quorum_size(this: &This) -> Option<u32> { This::smallest_quorum_size(this) }
    fn _call_allows_split_view(this: &This) -> bool { This::allows_split_view(this) }
};
const _: fn(tlog::Note) -> tlog::SignedCheckpoint = |it| it;
const _: fn(tlog::Proof) -> tlog::InclusionProof = |it| it;
const _: () = {
    use tlog::SignedCheckpoint as This;
    fn _call_size(this: &This) -> u64 { This::size(this) }
    fn _call_says_what(this: &This, other: &This) -> bool { This::says_what(this, other) }
    fn _call_cosigned(this: &This, witness: &attestation::Witness, response: &str) -> Option<This> { This::cosigned(this, witness, response) }
    fn _call_parse(text: &str) -> Option<This> { This::parse(text) }
    fn _call_text<'it>(this: &'it This) -> &'it str { This::text(this) }
    fn _call_checkpoint<'it>(this: &'it This) -> &'it sigstore_types::checkpoint::Checkpoint { This::checkpoint(this) }
    fn _call_tree_size(this: &This) -> u64 { This::tree_size(this) }
    fn _call_has_same_body(this: &This, other: &This) -> bool { This::has_same_body(this, other) }
    fn _call_with_cosignature(this: &This, witness: &attestation::Witness, response: &str) -> Option<This> { This::with_cosignature(this, witness, response) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(tlog::merkle::Frontier) -> tlog::merkle::MerkleFrontier = |it| it;
const _: () = {
    use tlog::merkle::MerkleFrontier as This;
    fn _call_new(size: u64, nodes: Vec<oci::Digest>) -> Option<This> { This::new(size, nodes) }
    fn _call_size(this: &This) -> u64 { This::size(this) }
    fn _call_nodes<'it>(this: &'it This) -> &'it [oci::Digest] { This::nodes(this) }
    fn _call_push(this: &mut This, leaf: oci::Digest) { This::push(this, leaf) }
    fn _call_root(this: &This) -> oci::Digest { This::root(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
use tlog::merkle::all as _;
use tlog::merkle::before as _;
const _: () = { fn _call_consistency_proof(leaves: &[oci::Digest], old_size: usize) -> Vec<oci::Digest> { quorate::tlog::merkle::consistency_proof(leaves, old_size) } };
const _: () = { fn _call_frontier_before(index: u64, size: u64, proof: &[oci::Digest]) -> Option<tlog::merkle::MerkleFrontier> { quorate::tlog::merkle::frontier_before(index, size, proof) } };
use tlog::merkle::growth as _;
const _: () = { fn _call_hash_leaf(entry: &[u8]) -> oci::Digest { quorate::tlog::merkle::hash_leaf(entry) } };
use tlog::merkle::inclusion as _;
const _: () = { fn _call_inclusion_proof(leaves: &[oci::Digest], index: usize) -> Vec<oci::Digest> { quorate::tlog::merkle::inclusion_proof(leaves, index) } };
use tlog::merkle::leaf as _;
use tlog::merkle::root as _;
const _: () = { fn _call_root_from_inclusion_proof(leaf: oci::Digest, index: u64, size: u64, proof: &[oci::Digest]) -> Option<oci::Digest> { quorate::tlog::merkle::root_from_inclusion_proof(leaf, index, size, proof) } };
const _: () = { fn _call_tree_hash(leaves: &[oci::Digest]) -> oci::Digest { quorate::tlog::merkle::tree_hash(leaves) } };
const _: fn(tlog::note::Note) -> tlog::SignedCheckpoint = |it| it;
const _: fn(tlog::note::SignedCheckpoint) -> tlog::SignedCheckpoint = |it| it;
const _: fn(tlog::policy::Known) -> tlog::policy::PolicyWitness = |it| it;
const _: () = {
    use tlog::policy::PolicyWitness as This;
    fn _witness(this: This) -> attestation::Witness { this.witness }
    fn _url(this: This) -> Option<String> { this.url }
    fn _literal(this: This) -> This { This { witness: this.witness, url: this.url } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(tlog::proof::InclusionProof) -> tlog::InclusionProof = |it| it;
const _: () = {
    use tlog::proof::InclusionProofError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(tlog::proof::Proof) -> tlog::InclusionProof = |it| it;
const _: fn(tlog::proof::ProofError) -> tlog::proof::InclusionProofError = |it| it;
const _: () = {
    use tlog::tiles::Tile as This;
    fn _call_to_full_tile(this: &This) -> This { This::to_full_tile(this) }
    fn _call_is_full(this: &This) -> bool { This::is_full(this) }
    fn _call_first_entry_index(this: &This) -> u64 { This::first_entry_index(this) }
};
use tlog::tiles::edge as _;
use tlog::tiles::entries as _;
use tlog::tiles::frontier as _;
const _: () = { fn _call_frontier_from_tiles(size: u64, tiles: &[Vec<u8>]) -> Option<tlog::merkle::MerkleFrontier> { quorate::tlog::tiles::frontier_from_tiles(size, tiles) } };
const _: () = { fn _call_list_entry_tiles(from: u64, to: u64) -> impl Iterator<Item = tlog::tiles::Tile> { quorate::tlog::tiles::list_entry_tiles(from, to) } };
const _: () = { fn _call_list_frontier_tiles(size: u64) -> Vec<tlog::tiles::Tile> { quorate::tlog::tiles::list_frontier_tiles(size) } };
use tlog::tiles::split as _;
const _: () = { fn _call_split_tile_entries(bytes: &[u8], width: u64) -> Option<Vec<&[u8]>> { quorate::tlog::tiles::split_tile_entries(bytes, width) } };
use report::verdict::Note as _;
use report::verdict::VerdictNoteCode as _;
const _: () = { fn _call_run_with_version(arguments: impl IntoIterator<Item = OsString>, version: &'static str) -> ExitCode { quorate::cli::run_with_version(arguments, version) } };
const _: () = {
    use edge::authority::Folder as This;
    fn _call_file_path(this: &This, name: &str) -> PathBuf { This::file_path(this, name) }
    fn _call_issue_certificate(this: &This, server_name: &str) -> Result<edge::authority::Written, error::Error> { This::issue_certificate(this, server_name) }
    fn _call_issue(this: &This, server_name: &str) -> Result<edge::authority::Written, error::Error> { This::issue(this, server_name) }
};
const _: () = {
    use edge::built::Built as This;
    async fn _call_config(this: &This, registry: &edge::registry::Registry, system: Option<oci::NixSystem>) -> Result<Option<oci::ImageConfig>, error::Error> { This::config(this, registry, system).await }
    async fn _call_config_digest(this: &This, registry: &edge::registry::Registry, system: oci::NixSystem) -> Result<Option<oci::Digest>, error::Error> { This::config_digest(this, registry, system).await }
    async fn _call_read_config(this: &This, registry: &edge::registry::Registry, system: Option<oci::NixSystem>) -> Result<Option<oci::ImageConfig>, error::Error> { This::read_config(this, registry, system).await }
    fn _call_unknown_format_error(this: &This) -> error::Error { This::unknown_format_error(this) }
};
const _: () = {
    use edge::ci::Ci as This;
    fn _call_check_writable(this: &This) -> Result<(), error::Error> { This::check_writable(this) }
    fn _call_write_outputs_and_summary(this: &This, outputs: &[(&str, String)], summary: &str) -> Result<(), error::Error> { This::write_outputs_and_summary(this, outputs, summary) }
};
const _: () = { async fn _call_config(registry: &edge::registry::Registry, store: impl Into<oci::ImageStore>, digest: oci::Digest) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::contents::config(registry, store, digest).await } };
const _: () = { async fn _call_files(registry: &edge::registry::Registry, store: impl Into<oci::ImageStore>, layer: oci::Digest) -> Result<Option<oci::difference::Files>, error::Error> { quorate::edge::contents::files(registry, store, layer).await } };
const _: () = {
    use edge::credentials::Source as This;
    fn _call_from_login(host: &str, user: &str, password: edge::credentials::Secret) -> This { This::from_login(host, user, password) }
    fn _call_from_variable(text: &str) -> Result<This, String> { This::from_variable(text) }
};
const _: () = {
    use edge::files::Bundles as This;
    fn _skipped(this: This) -> Vec<attestation::BundleRejection> { this.skipped }
};
const _: () = { fn _call_cluster(path: &Path, policy: &policy::Policy) -> Result<cluster::ClusterSettings, error::Error> { quorate::edge::files::cluster(path, policy) } };
const _: () = { fn _call_node_mode(path: &Path) -> Result<cluster::EnforcementMode, error::Error> { quorate::edge::files::node_mode(path) } };
const _: () = { fn _call_pack(path: &Path) -> Result<oci::pack::ImageParts, error::Error> { quorate::edge::files::pack(path) } };
const _: () = { fn _call_policy_and(path: &Path, on_file: impl FnMut(&str, &[u8])) -> Result<policy::Policy, error::Error> { quorate::edge::files::policy_and(path, on_file) } };
const _: () = { fn _call_policy_with(path: &Path, appendix: &str) -> Result<policy::Policy, error::Error> { quorate::edge::files::policy_with(path, appendix) } };
const _: () = { fn _call_write_new(path: &Path, bytes: &[u8], is_secret: bool) -> io::Result<()> { quorate::edge::files::write_new(path, bytes, is_secret) } };
const _: () = { fn _call_free(checkout_root: &Path, path: &Path) -> Result<(), error::Error> { quorate::edge::fresh::free(checkout_root, path) } };
const _: () = { fn _call_write(checkout_root: &Path, new_files: &[project::GeneratedFile]) -> Result<(), error::Error> { quorate::edge::fresh::write(checkout_root, new_files) } };
const _: () = {
    use edge::fulcio::Certified as This;
    fn _identity(this: This) -> attestation::CertificateIdentity { this.identity }
};
const _: () = {
    use edge::fulcio::Keyless as This;
    fn _call_new(fulcio_url: Url, token_source: edge::oidc::Tokens) -> This { This::new(fulcio_url, token_source) }
    async fn _call_obtain_certified_key(this: &This, service: &edge::service::Service, spent: Option<&Arc<edge::fulcio::Certified>>) -> Result<Arc<edge::fulcio::Certified>, error::Error> { This::obtain_certified_key(this, service, spent).await }
};
const _: () = {
    use edge::git::Checkout as This;
    fn _head(this: This) -> attestation::CommitHash { this.head }
};
const _: () = { async fn _call_committed(commit: &attestation::CommitHash) -> Result<Option<u64>, String> { quorate::edge::git::committed(commit).await } };
const _: () = { fn _call_descriptors(path: &Path, repository: &oci::Repository) -> Result<Vec<oci::handover::ImageSource>, error::Error> { quorate::edge::handover::descriptors(path, repository) } };
const _: () = { fn _call_digests(folder: &Path, repository: &oci::Repository) -> Result<Vec<oci::handover::ImageSource>, error::Error> { quorate::edge::handover::digests(folder, repository) } };
const _: () = { fn _call_plan(path: &Path, repository: &oci::Repository, tag: Option<&oci::Tag>) -> Result<oci::handover::AssemblyPlan, error::Error> { quorate::edge::handover::plan(path, repository, tag) } };
use edge::image::elsewhere::config_digest as _;
const _: fn(edge::image::layers::Machines) -> BTreeMap<oci::layer::ElfMachine, String> = |it| it;
const _: () = { async fn _call_config_digest(registry: &edge::registry::Registry, path: &Path, system: oci::NixSystem, released: &[oci::Repository]) -> Result<oci::Digest, error::Error> { quorate::edge::image::pushed_config::config_digest(registry, path, system, released).await } };
const _: () = { fn _call_absent(reference: &impl Display) -> error::Error { quorate::edge::images::absent(reference) } };
const _: () = { async fn _call_blob(registry: &edge::registry::Registry, store: &oci::ImageStore, descriptor: &oci::Descriptor, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::images::blob(registry, store, descriptor, limit).await } };
const _: () = { async fn _call_bring(registry: &edge::registry::Registry, images: &[(oci::ImageStore, &oci::Manifest)], destination: &oci::ImageStore) -> Result<(), error::Error> { quorate::edge::images::bring(registry, images, destination).await } };
const _: () = { async fn _call_content(registry: &edge::registry::Registry, store: &oci::ImageStore, digest: oci::Digest, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::images::content(registry, store, digest, limit).await } };
const _: () = { async fn _call_find(registry: &edge::registry::Registry, location: &oci::ImageLocation) -> Result<edge::registry::RawManifest, error::Error> { quorate::edge::images::find(registry, location).await } };
const _: () = { async fn _call_look(registry: &edge::registry::Registry, location: &oci::ImageLocation) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::images::look(registry, location).await } };
const _: () = { async fn _call_manifest(registry: &edge::registry::Registry, store: &oci::ImageStore, digest: oci::Digest) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::images::manifest(registry, store, digest).await } };
const _: () = {
    use edge::interrupt::Interrupt as This;
    async fn _call_run_until_interrupted<T>(this: &This, work: impl Future<Output = Result<T, error::Error>>) -> Result<T, error::Error> { This::run_until_interrupted(this, work).await }
    fn _call_is_interrupted(this: &This) -> bool { This::is_interrupted(this) }
    async fn _call_wait(this: &This) { This::wait(this).await }
    async fn _call_run_with_grace_period<T>(this: &This, grace: Duration, work: impl Future<Output = T>) -> Option<T> { This::run_with_grace_period(this, grace, work).await }
    fn _call_listen_with_time_limit(this: &Arc<This>, printer: edge::output::Printer, limit: Option<Duration>) -> io::Result<()> { This::listen_with_time_limit(this, printer, limit) }
};
const _: () = {
    use edge::journal::Journal as This;
    fn _call_note(this: &mut This, step: &str, fields: Value) -> Result<(), error::Error> { This::note(this, step, fields) }
    fn _call_open(path: &Path, subject: edge::journal::About<'_>) -> Result<(This, edge::journal::Earlier), error::Error> { This::open(path, subject) }
    fn _call_append_step(this: &mut This, step: &str, fields: Value) -> Result<(), error::Error> { This::append_step(this, step, fields) }
    fn _call_record_tags_before_write<'a>(this: &mut This, tags: impl Iterator<Item = (&'a oci::Tag, Option<oci::Digest>)>) -> Result<(), error::Error> { This::record_tags_before_write(this, tags) }
};
const _: () = {
    use edge::kept::Folder as This;
    fn _call_get(this: &This, image: &oci::Reference) -> Option<cluster::kept::KeptVotes> { This::get(this, image) }
    fn _call_find_tag_digest(this: &This, tag: &oci::Reference) -> Option<(oci::Digest, Timestamp)> { This::find_tag_digest(this, tag) }
    fn _call_put(this: &This, new: cluster::kept::KeptVotes, needless: &BTreeSet<oci::Digest>) -> Result<(), error::Error> { This::put(this, new, needless) }
};
const _: fn(edge::layers::Machines) -> BTreeMap<oci::layer::ElfMachine, String> = |it| it;
const _: () = { async fn _call_bind(registry: &edge::registry::Registry, store: &oci::ImageStore, manifest: &oci::Manifest, config: &oci::ImageConfig, depth: edge::layers::Depth) -> Result<Result<edge::layers::Machines, edge::layers::Unbound>, error::Error> { quorate::edge::layers::bind(registry, store, manifest, config, depth).await } };
const _: () = {
    use edge::layout::Layout as This;
    fn _call_find(this: &This, entry: &oci::place::ImageSelector) -> Result<Option<oci::Descriptor>, error::Error> { This::find(this, entry) }
    fn _call_has(this: &This, descriptor: &oci::Descriptor) -> bool { This::has(this, descriptor) }
    fn _call_find_image(this: &This, entry: &oci::place::ImageSelector) -> Result<Option<oci::Descriptor>, error::Error> { This::find_image(this, entry) }
    fn _call_read_manifest(this: &This, digest: oci::Digest) -> Result<Option<edge::registry::RawManifest>, error::Error> { This::read_manifest(this, digest) }
    fn _call_read_blob(this: &This, digest: oci::Digest, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { This::read_blob(this, digest, limit) }
    fn _call_open_blob(this: &This, digest: oci::Digest) -> Result<Option<File>, error::Error> { This::open_blob(this, digest) }
    fn _call_has_blob(this: &This, descriptor: &oci::Descriptor) -> bool { This::has_blob(this, descriptor) }
    fn _call_copy_file_to_blob(this: &This, content: File, digest: oci::Digest) -> io::Result<()> { This::copy_file_to_blob(this, content, digest) }
    fn _call_add_to_index(this: &This, image: &oci::Descriptor, name: Option<&oci::Tag>) -> Result<(), error::Error> { This::add_to_index(this, image, name) }
};
const _: () = {
    use edge::oidc::Token as This;
    fn _call_is(this: &This, identity: &attestation::CertificateIdentity) -> bool { This::is(this, identity) }
    fn _call_matches_identity(this: &This, identity: &attestation::CertificateIdentity) -> bool { This::matches_identity(this, identity) }
};
const _: () = {
    use edge::oidc::Tokens as This;
    async fn _call_obtain_token(this: &This, service: &edge::service::Service, audience: &str) -> Result<edge::oidc::Token, error::Error> { This::obtain_token(this, service, audience).await }
};
const _: () = {
    use edge::origin::Given as This;
    fn _commit(this: This) -> Option<attestation::CommitHash> { this.commit }
};
const _: () = {
    use edge::origin::Origin as This;
    fn _commit(this: This) -> attestation::CommitHash { this.commit }
};
const _: () = {
    use edge::outgoing::How as This;
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
};
const _: () = {
    use edge::outgoing::Outgoing as This;
    fn _config(this: This) -> oci::ImageConfig { this.config }
    async fn _call_of(registry: &edge::registry::Registry, source: &edge::built::Built, options: &edge::outgoing::How) -> Result<This, error::Error> { This::of(registry, source, options).await }
    async fn _call_compressed(this: This, early_upload: Option<(&edge::registry::Registry, &oci::Repository)>) -> Result<This, error::Error> { This::compressed(this, early_upload).await }
    async fn _call_compress_with_gzip(this: This, early_upload: Option<(&edge::registry::Registry, &oci::Repository)>) -> Result<This, error::Error> { This::compress_with_gzip(this, early_upload).await }
    async fn _call_match_first_release_blobs(this: This, registry: &edge::registry::Registry, repository: &oci::Repository) -> Result<This, error::Error> { This::match_first_release_blobs(this, registry, repository).await }
    async fn _call_from_build_output(registry: &edge::registry::Registry, source: &edge::built::Built, options: &edge::outgoing::How) -> Result<This, error::Error> { This::from_build_output(registry, source, options).await }
    fn _call_write_layer(this: &This, layer_index: usize, output: &mut impl Write) -> Result<(), error::Error> { This::write_layer(this, layer_index, output) }
    async fn _call_send_blobs(this: &This, registry: &edge::registry::Registry, to: &oci::Repository, mount_sources: &[oci::Repository]) -> Result<(), error::Error> { This::send_blobs(this, registry, to, mount_sources).await }
    fn _is() where This: Clone + Send + Sync {}
};
const _: () = {
    use edge::output::Printer as This;
    fn _call_enable_tracing(this: &This) { This::enable_tracing(this) }
    fn _call_uses_color(this: &This) -> bool { This::uses_color(this) }
    fn _call_print_result(this: &This, text: &str) -> io::Result<()> { This::print_result(this, text) }
    fn _call_print_bytes(this: &This, bytes: &[u8]) -> io::Result<()> { This::print_bytes(this, bytes) }
    async fn _call_show_progress(this: This) { This::show_progress(this).await }
    fn _call_print_message(this: &This, text: &str) { This::print_message(this, text) }
    fn _call_prompt(this: &This, question: &str) -> io::Result<Option<String>> { This::prompt(this, question) }
    fn _call_print_error(this: &This, error: &error::Error) { This::print_error(this, error) }
};
const _: fn(edge::registry::Credentials) -> edge::credentials::Credentials = |it| it;
const _: () = {
    use edge::registry::Error as This;
    fn _call_is_bad_content(this: &This) -> bool { This::is_bad_content(this) }
    fn _call_is_outage(this: &This) -> bool { This::is_outage(this) }
};
const _: () = {
    use edge::registry::Registry as This;
    async fn _call_attach(this: &This, has_referrers_api: bool, repository: &oci::Repository, subject: &oci::Descriptor, slot: &oci::Slot, bundle: &[u8], annotations: BTreeMap<String, String>) -> Result<edge::registry::Attached, edge::registry::Error> { This::attach(this, has_referrers_api, repository, subject, slot, bundle, annotations).await }
    async fn _call_fetch_blob(this: &This, repository: &oci::Repository, digest: oci::Digest, size: Option<u64>, limit: u64) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::fetch_blob(this, repository, digest, size, limit).await }
    async fn _call_attach_bundle(this: &This, has_referrers_api: bool, repository: &oci::Repository, subject: &oci::Descriptor, slot: &oci::Slot, bundle: &[u8], annotations: BTreeMap<String, String>) -> Result<edge::registry::Attached, edge::registry::Error> { This::attach_bundle(this, has_referrers_api, repository, subject, slot, bundle, annotations).await }
    async fn _call_collect_bundles(this: &This, repository: &oci::Repository, subject: oci::Digest, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::collect_bundles(this, repository, subject, slots, predicate_types).await }
    async fn _call_collect_listed_bundles(this: &This, repository: &oci::Repository, subject: oci::Digest, listed: edge::registry::Referrers, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::collect_listed_bundles(this, repository, subject, listed, slots, predicate_types).await }
    async fn _call_collect_unlisted_bundles(this: &This, repository: &oci::Repository, subject: oci::Digest, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::collect_unlisted_bundles(this, repository, subject, slots, predicate_types).await }
    async fn _call_fetch_manifest(this: &This, reference: &oci::Reference) -> Result<Option<edge::registry::RawManifest>, edge::registry::Error> { This::fetch_manifest(this, reference).await }
    async fn _call_fetch_current_manifest(this: &This, reference: &oci::Reference) -> Result<Option<edge::registry::RawManifest>, edge::registry::Error> { This::fetch_current_manifest(this, reference).await }
    async fn _call_fetch_shared_manifest(this: &This, reference: &oci::Reference, held: &edge::registry::Held) -> Result<Option<Arc<edge::registry::RawManifest>>, edge::registry::Error> { This::fetch_shared_manifest(this, reference, held).await }
    async fn _call_fetch_current_digest(this: &This, reference: &oci::Reference) -> Result<Option<oci::Digest>, edge::registry::Error> { This::fetch_current_digest(this, reference).await }
    async fn _call_has_manifest(this: &This, reference: &oci::Reference) -> Result<bool, edge::registry::Error> { This::has_manifest(this, reference).await }
    async fn _call_fetch_referrers(this: &This, repository: &oci::Repository, digest: oci::Digest) -> Result<edge::registry::Referrers, edge::registry::Error> { This::fetch_referrers(this, repository, digest).await }
    async fn _call_fetch_pack(this: &This, repository: &oci::Repository, image: oci::Digest) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::fetch_pack(this, repository, image).await }
    async fn _call_fetch_proofs(this: &This, repository: &oci::Repository, image: oci::Digest) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::fetch_proofs(this, repository, image).await }
    async fn _call_fetch_tagged_artifact(this: &This, reference: &oci::Reference) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::fetch_tagged_artifact(this, reference).await }
    async fn _call_push_tagged_artifact(this: &This, repository: &oci::Repository, tag: &oci::Tag, manifest: &oci::Manifest, parts: Vec<Vec<u8>>) -> Result<(), edge::registry::Error> { This::push_tagged_artifact(this, repository, tag, manifest, parts).await }
    async fn _call_list_tags(this: &This, repository: &oci::Repository) -> Result<Option<BTreeSet<oci::Tag>>, edge::registry::Error> { This::list_tags(this, repository).await }
    async fn _call_list_slots(this: &This, repository: &oci::Repository) -> Result<Vec<oci::Slot>, edge::registry::Error> { This::list_slots(this, repository).await }
    fn _call_for_new_run(this: &This) -> This { This::for_new_run(this) }
    fn _call_with_memory_share(this: &This, parts: usize) -> This { This::with_memory_share(this, parts) }
    fn _call_is_over_memory_limit(this: &This) -> bool { This::is_over_memory_limit(this) }
    fn _call_announce_access(this: &This, repository: &oci::Repository, access: edge::registry::Access) -> Result<(), edge::registry::Error> { This::announce_access(this, repository, access) }
};
const _: fn(edge::registry::Secret) -> edge::credentials::Secret = |it| it;
const _: fn(edge::registry::Source) -> edge::credentials::Source = |it| it;
const _: () = {
    use edge::server::Identity as This;
    fn _call_replace_certificate(this: &This, certificate: &[u8], key: &[u8]) -> Result<(), error::Error> { This::replace_certificate(this, certificate, key) }
};
const _: () = {
    use edge::server::Server as This;
    fn _call_local_address(this: &This) -> io::Result<SocketAddr> { This::local_address(this) }
    async fn _call_serve(this: This, handler: edge::server::Answers, end: impl Future<Output = ()>, grace: Duration) { This::serve(this, handler, end, grace).await }
};
const _: () = {
    use edge::service::Service as This;
    async fn _call_post_to_secret_url(this: &This, url: &Url, body: &edge::service::Body) -> Result<edge::service::Answer, error::Error> { This::post_to_secret_url(this, url, body).await }
    async fn _call_get_json(this: &This, url: &Url, bearer: Option<&edge::credentials::Secret>) -> Result<edge::service::Answer, error::Error> { This::get_json(this, url, bearer).await }
};
const _: () = {
    use edge::service::Trouble as This;
    fn _call_from_status(status: u16) -> This { This::from_status(status) }
    fn _call_to_error(this: This, message: impl Display) -> error::Error { This::to_error(this, message) }
};
const _: () = {
    use edge::signer::KeyPair as This;
    fn _call_load(source: &edge::signer::KeySource, passphrase_variable: &str) -> Result<This, error::Error> { This::load(source, passphrase_variable) }
};
const _: () = {
    use edge::signer::KeySource as This;
    fn _call_is_inline_token(this: &This) -> bool { This::is_inline_token(this) }
    fn _call_is_inline_key(this: &This) -> bool { This::is_inline_key(this) }
};
const _: () = {
    use edge::signing_config::Services as This;
    fn _call_from_instance(instance: edge::trust::Instance, now: Timestamp) -> Result<This, error::Error> { This::from_instance(instance, now) }
    fn _call_require_log_and_time(this: This) -> Result<This, error::Error> { This::require_log_and_time(this) }
};
const _: () = {
    use edge::sigstore::reader::Reader as This;
    async fn _call_edge(this: &This, tree_head: &edge::sigstore::reader::Shown, size: u64) -> Result<tlog::merkle::MerkleFrontier, error::Error> { This::edge(this, tree_head, size).await }
    async fn _call_entries(this: &This, tree_head: &edge::sigstore::reader::Shown, batch: edge::sigstore::reader::Part) -> Result<Vec<Vec<u8>>, error::Error> { This::entries(this, tree_head, batch).await }
    fn _call_from_log_url(service: &edge::service::Service, address: &Url, is_v2: bool) -> Result<This, error::Error> { This::from_log_url(service, address, is_v2) }
    fn _call_from_api_url(service: &edge::service::Service, base: &Url, is_v2: bool) -> This { This::from_api_url(service, base, is_v2) }
    async fn _call_fetch_tree_heads(this: &This) -> Result<Vec<edge::sigstore::reader::Shown>, error::Error> { This::fetch_tree_heads(this).await }
    async fn _call_fetch_frontier(this: &This, tree_head: &edge::sigstore::reader::Shown, size: u64) -> Result<tlog::merkle::MerkleFrontier, error::Error> { This::fetch_frontier(this, tree_head, size).await }
    fn _call_batches(this: &This, from: u64, to: u64) -> Box<dyn Iterator<Item = edge::sigstore::reader::Part> + Send> { This::batches(this, from, to) }
    async fn _call_fetch_entries(this: &This, tree_head: &edge::sigstore::reader::Shown, batch: edge::sigstore::reader::Part) -> Result<Vec<Vec<u8>>, error::Error> { This::fetch_entries(this, tree_head, batch).await }
};
const _: () = {
    use edge::tags::Restore as This;
    fn _call_new(repository: &oci::Repository, tag: &oci::Tag, previous: Arc<edge::registry::RawManifest>, written: oci::Digest) -> This { This::new(repository, tag, previous, written) }
    async fn _call_roll_back(this: &This, registry: &edge::registry::Registry) -> Result<edge::tags::Restored, error::Error> { This::roll_back(this, registry).await }
};
const _: () = {
    use edge::trust::Instance as This;
    fn _call_is_built_in_fulcio(url: &Url) -> bool { This::is_built_in_fulcio(url) }
};
const _: () = {
    use edge::trust::Roots as This;
    fn _call_kept(this: This, folder: &Path, lifetime: Duration) -> This { This::kept(this, folder, lifetime) }
    async fn _call_load_with(this: &This, source: &edge::trust::TrustSource, transparency: attestation::TransparencyRequirement, operators: &attestation::LogOperators, note: impl Fn(&str)) -> Result<attestation::SigstoreTrust, error::Error> { This::load_with(this, source, transparency, operators, note).await }
    async fn _call_load_to_sign(this: &This, source: &edge::trust::TrustSource, note: impl Fn(&str)) -> Result<(attestation::SigstoreTrust, Option<Vec<u8>>), error::Error> { This::load_to_sign(this, source, note).await }
    fn _call_with_cache(this: This, folder: &Path, lifetime: Duration) -> This { This::with_cache(this, folder, lifetime) }
    async fn _call_load(this: &This, source: &edge::trust::TrustSource, transparency: attestation::TransparencyRequirement, note: impl Fn(&str)) -> Result<attestation::SigstoreTrust, error::Error> { This::load(this, source, transparency, note).await }
    async fn _call_load_with_operators(this: &This, source: &edge::trust::TrustSource, transparency: attestation::TransparencyRequirement, operators: &attestation::LogOperators, note: impl Fn(&str)) -> Result<attestation::SigstoreTrust, error::Error> { This::load_with_operators(this, source, transparency, operators, note).await }
    async fn _call_load_with_signing_config(this: &This, source: &edge::trust::TrustSource, note: impl Fn(&str)) -> Result<(attestation::SigstoreTrust, Option<Vec<u8>>), error::Error> { This::load_with_signing_config(this, source, note).await }
};
const _: () = { fn _call_in_folder(folder: &Path) -> Result<Vec<cluster::containerd::ImageVerifierFile>, error::Error> { quorate::edge::verifiers::in_folder(folder) } };
const _: () = { async fn _call_ask(service: &edge::service::Service, witness: &tlog::policy::PolicyWitness, log: &anchor::ReleaseLog, note: &tlog::SignedCheckpoint) -> Result<edge::witness::Answered, error::Error> { quorate::edge::witness::ask(service, witness, log, note).await } };
const _: () = {
    use ops::admit::Guard as This;
    fn _call_take_storage_error(this: &This) -> Option<error::Error> { This::take_storage_error(this) }
    fn _call_replace_rules(this: &This, rules: ops::admit::Rules) { This::replace_rules(this, rules) }
    fn _call_reset_registry_state(this: &This) { This::reset_registry_state(this) }
    async fn _call_decide_workload<'a>(this: &Arc<This>, workload: &'a cluster::Workload, namespace: &str, time_limit: Duration) -> (Arc<ops::admit::Rules>, Vec<cluster::review::DecidedImage<'a>>) { This::decide_workload(this, workload, namespace, time_limit).await }
    async fn _call_pulled(this: &Arc<This>, pulled: &cluster::ImagePull, time: Duration) -> ((cluster::AdmissionDecision, String), bool) { This::pulled(this, pulled, time).await }
    async fn _call_answers<'a>(this: &Arc<This>, workload: &'a cluster::Workload, namespace: &str, time_limit: Duration) -> (Arc<ops::admit::Rules>, Vec<cluster::review::DecidedImage<'a>>) { This::answers(this, workload, namespace, time_limit).await }
};
const _: () = {
    use ops::admit::Rules as This;
    fn _cluster(this: This) -> Option<cluster::ClusterSettings> { this.cluster }
    fn _trusts(this: This) -> attestation::NamedTrusts { this.trusts }
    fn _literal(this: This) -> This { This { policy: this.policy, cluster: this.cluster, trusts: this.trusts, evidence_from: this.evidence_from } }
};
const _: fn(ops::anchor::Anchoring) -> ops::anchor::ReleaseLogKeys = |it| it;
const _: () = {
    use ops::anchor::ReleaseLogKeys as This;
    fn _keys(this: This) -> Vec<edge::signer::KeyPair> { this.keys }
    fn _literal(this: This) -> This { This { keys: this.keys } }
    fn _call_signs(this: &This, anchors: &[&policy::ReleaseLogRule]) -> bool { This::signs(this, anchors) }
    fn _call_has_key_for_any(this: &This, anchors: &[&policy::ReleaseLogRule]) -> bool { This::has_key_for_any(this, anchors) }
    fn _is() where This: Send + Sync {}
};
const _: () = { async fn _call_fetch_inclusion_proofs(registry: &edge::registry::Registry, policy: &policy::Policy, image: &oci::Reference) -> Result<report::anchor::AnchorReport, error::Error> { quorate::ops::anchor::fetch_inclusion_proofs(registry, policy, image).await } };
const _: () = { async fn _call_fetch_release_log_status(registry: &edge::registry::Registry, policy: &policy::Policy) -> Result<report::anchor::AnchorReport, error::Error> { quorate::ops::anchor::fetch_release_log_status(registry, policy).await } };
use ops::anchor::proofs as _;
use ops::anchor::renew as _;
const _: () = { async fn _call_renew_release_logs(registry: &edge::registry::Registry, policy: &policy::Policy, log_keys: &ops::anchor::ReleaseLogKeys) -> Result<report::anchor::AnchorReport, error::Error> { quorate::ops::anchor::renew_release_logs(registry, policy, log_keys).await } };
use ops::anchor::status as _;
use ops::anchor::submit as _;
const _: () = { async fn _call_submit_to_release_logs(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, __arg3: (&oci::Reference, &[oci::Repository]), log_keys: &ops::anchor::ReleaseLogKeys) -> Result<(policy::Verdict, report::anchor::AnchorReport), error::Error> { quorate::ops::anchor::submit_to_release_logs(registry, policy, trusts, __arg3, log_keys).await } };
const _: () = {
    use ops::assemble::AssembleRequest as This;
    fn _store(this: This) -> oci::ImageStore { this.store }
    fn _tags(this: This) -> Vec<edge::tags::CandidateTag> { this.tags }
    fn _sources(this: This) -> Vec<oci::handover::ImageSource> { this.sources }
    fn _expected(this: This) -> oci::release::ReleaseRequirements { this.expected }
    fn _annotations(this: This) -> oci::Annotations { this.annotations }
    fn _index_type(this: This) -> Option<ops::assemble::IndexType> { this.index_type }
    fn _check_content(this: This) -> bool { this.check_content }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _literal(this: This) -> This { This { store: this.store, tags: this.tags, sources: this.sources, expected: this.expected, annotations: this.annotations, index_type: this.index_type, check_content: this.check_content, dry_run: this.dry_run } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(ops::assemble::Request) -> ops::assemble::AssembleRequest = |it| it;
const _: () = { async fn _call_assemble_index(registry: &edge::registry::Registry, request: ops::assemble::AssembleRequest) -> Result<report::assemble::AssembleOutcome, error::Error> { quorate::ops::assemble::assemble_index(registry, request).await } };
use ops::assemble::run as _;
const _: () = {
    use ops::attest::AttachBundleRequest as This;
    fn _image(this: This<'static>) -> oci::Reference { this.image }
    fn _bundle(this: This<'static>) -> Vec<u8> { this.bundle }
    fn _again(this: This<'static>) -> bool { this.again }
    fn _store(this: This<'static>) -> oci::Repository { this.store }
    fn _may_sign(this: This<'static>) -> Vec<(&'static attestation::AcceptedSigner, &'static attestation::SigstoreTrust)> { this.may_sign }
    fn _policy(this: This<'static>) -> Option<&'static policy::Policy> { this.policy }
    fn _slot(this: This<'static>) -> Option<oci::Slot> { this.slot }
    fn _literal(this: This<'static>) -> This<'static> { This { image: this.image, bundle: this.bundle, again: this.again, store: this.store, may_sign: this.may_sign, policy: this.policy, slot: this.slot } }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = {
    use ops::attest::AttestRequest as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _builds(this: This) -> Vec<attestation::BuildPredicate> { this.builds }
    fn _store(this: This) -> oci::Repository { this.store }
    fn _slot(this: This) -> oci::Slot { this.slot }
    fn _agree(this: This) -> policy::AgreementLevel { this.agree }
    fn _record_dissent(this: This) -> bool { this.record_dissent }
    fn _votes(this: This) -> bool { this.votes }
    fn _again(this: This) -> bool { this.again }
    fn _attach(this: This) -> bool { this.attach }
    fn _bundle_out(this: This) -> Option<PathBuf> { this.bundle_out }
    fn _reuse_from(this: This) -> Option<Vec<oci::Tag>> { this.reuse_from }
    fn _literal(this: This) -> This { This { image: this.image, builds: this.builds, store: this.store, slot: this.slot, agree: this.agree, record_dissent: this.record_dissent, votes: this.votes, again: this.again, attach: this.attach, bundle_out: this.bundle_out, reuse_from: this.reuse_from } }
    fn _is() where This: Send + Sync {}
};
const _: fn(ops::attest::Request) -> ops::attest::AttestRequest = |it| it;
use ops::attest::Signed as _;
use ops::attest::attach_signed as _;
const _: () = { async fn _call_attach_signed_bundle(registry: &edge::registry::Registry, request: &ops::attest::AttachBundleRequest<'_>, warn: impl Fn(&str)) -> Result<report::attest::AttestOutcome, error::Error> { quorate::ops::attest::attach_signed_bundle(registry, request, warn).await } };
const _: () = { async fn _call_attest_builds(registry: &edge::registry::Registry, signing: &ops::sign::SigningSetup<'_>, request: &ops::attest::AttestRequest, warn: impl Fn(&str)) -> Result<Vec<report::attest::AttestOutcome>, error::Error> { quorate::ops::attest::attest_builds(registry, signing, request, warn).await } };
use ops::attest::run as _;
const _: () = { fn _call_slot_for_builder(builder: &str) -> Result<oci::Slot, error::Error> { quorate::ops::attest::slot_for_builder(builder) } };
use ops::attest::slot_of as _;
const _: () = {
    use ops::audit::AuditRules as This;
    fn _policy(this: This<'static>) -> &'static policy::Policy { this.policy }
    fn _cluster(this: This<'static>) -> Option<&'static cluster::ClusterSettings> { this.cluster }
    fn _trusts(this: This<'static>) -> &'static attestation::NamedTrusts { this.trusts }
    fn _literal(this: This<'static>) -> This<'static> { This { policy: this.policy, cluster: this.cluster, trusts: this.trusts } }
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
use ops::audit::Rules as _;
const _: () = { async fn _call_audit_workloads(registry: &edge::registry::Registry, rules: ops::audit::AuditRules<'_>, workloads: Vec<cluster::Workload>, build_request: impl Fn(&oci::Reference) -> Result<ops::verify::VerifyRequest, error::Error>) -> report::audit::AuditResult { quorate::ops::audit::audit_workloads(registry, rules, workloads, build_request).await } };
use ops::audit::run as _;
const _: () = {
    use ops::compare::CompareSource as This;
    const _: fn(oci::ImageLocation) -> This = This::Place;
    const _: fn(edge::built::Built) -> This = This::Built;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(ops::compare::Source) -> ops::compare::CompareSource = |it| it;
use ops::compare::compare as _;
const _: () = { async fn _call_compare_images(registry: &edge::registry::Registry, one: &ops::compare::CompareSource, other: &ops::compare::CompareSource) -> Result<Vec<report::split::PlatformDifferences>, error::Error> { quorate::ops::compare::compare_images(registry, one, other).await } };
const _: fn(ops::init::Checkout) -> ops::init::ProjectCheckout = |it| it;
const _: () = {
    use ops::init::ProjectCheckout as This;
    fn _top(this: This) -> PathBuf { this.top }
    fn _package(this: This) -> Option<project::FlakePackage> { this.package }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
use ops::init::checkout as _;
const _: () = { async fn _call_detect_project_home() -> Result<project::ForgeRepository, error::Error> { quorate::ops::init::detect_project_home().await } };
const _: () = { async fn _call_find_checkout() -> Result<ops::init::ProjectCheckout, error::Error> { quorate::ops::init::find_checkout().await } };
use ops::init::free as _;
use ops::init::home as _;
use ops::init::plan as _;
const _: () = { fn _call_plan_project_files(project: &project::ProjectSettings) -> Result<[project::GeneratedFile; 2], error::Error> { quorate::ops::init::plan_project_files(project) } };
const _: () = { fn _call_require_files_absent(top: &Path, paths: &[&str]) -> Result<(), error::Error> { quorate::ops::init::require_files_absent(top, paths) } };
const _: () = {
    use ops::inspect::InspectRequest as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _policy(this: This) -> Option<policy::Policy> { this.policy }
    fn _trusts(this: This) -> Option<attestation::NamedTrusts> { this.trusts }
    fn _literal(this: This) -> This { This { image: this.image, policy: this.policy, trusts: this.trusts } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(ops::inspect::Request) -> ops::inspect::InspectRequest = |it| it;
const _: () = { async fn _call_inspect_image(registry: &edge::registry::Registry, request: &ops::inspect::InspectRequest) -> Result<report::inspect::InspectReport, error::Error> { quorate::ops::inspect::inspect_image(registry, request).await } };
use ops::inspect::run as _;
const _: () = {
    use ops::monitor::MonitorRequest as This;
    fn _state(this: This) -> Option<monitor::MonitorState> { this.state }
    fn _from(this: This) -> Option<u64> { this.from }
    fn _addresses(this: This) -> BTreeMap<String, Url> { this.addresses }
    fn _checkpoints(this: This) -> Vec<String> { this.checkpoints }
    fn _record(this: This) -> monitor::SignatureRecord { this.record }
    fn _places(this: This) -> Vec<oci::Repository> { this.places }
    fn _patience(this: This) -> SignedDuration { this.patience }
    fn _settle(this: This) -> Duration { this.settle }
    fn _first(this: This) -> bool { this.first }
    fn _progress(this: This) -> Option<PathBuf> { this.progress }
    fn _literal(this: This) -> This { This { state: this.state, from: this.from, addresses: this.addresses, checkpoints: this.checkpoints, record: this.record, places: this.places, patience: this.patience, settle: this.settle, first: this.first, progress: this.progress } }
    fn _is() where This: Send + Sync {}
};
const _: fn(ops::monitor::Request) -> ops::monitor::MonitorRequest = |it| it;
const _: () = { async fn _call_monitor_logs(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, evidence_from: &[oci::Repository], request: &ops::monitor::MonitorRequest) -> (monitor::MonitorState, report::monitor::MonitorReport) { quorate::ops::monitor::monitor_logs(registry, policy, trusts, evidence_from, request).await } };
use ops::monitor::run as _;
const _: () = {
    use ops::pack::PackRequest as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _raised(this: This) -> Option<policy::RequiredQuorum> { this.raised }
    fn _commit(this: This) -> Option<attestation::CommitHash> { this.commit }
    fn _attach(this: This) -> bool { this.attach }
    fn _literal(this: This) -> This { This { image: this.image, evidence_from: this.evidence_from, raised: this.raised, commit: this.commit, attach: this.attach } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(ops::pack::Request) -> ops::pack::PackRequest = |it| it;
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, request: &ops::pack::PackRequest, keep: impl FnOnce(&[u8]) -> Result<(), error::Error>) -> Result<report::pack::PackReport, error::Error> { quorate::ops::pack::run(registry, policy, trusts, request, keep).await } };
const _: () = {
    use ops::promote::Request as This;
    fn _raised(this: This<'static>) -> Option<policy::RequiredQuorum> { this.raised }
    fn _commit(this: This<'static>) -> Option<attestation::CommitHash> { this.commit }
    fn _old(this: This<'static>) -> BTreeMap<oci::Tag, policy::moves::ExpectedTagTarget> { this.old }
    fn _allow(this: This<'static>) -> policy::moves::MoveAllowances { this.allow }
    fn _recording(this: This<'static>) -> Option<ops::record::PromotionRecordSigner<'static>> { this.recording }
    fn _anchoring(this: This<'static>) -> Option<ops::anchor::ReleaseLogKeys> { this.anchoring }
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, request: &ops::promote::Request<'_>, tell: &(dyn Fn(&str) + Sync)) -> Result<report::promote::PromoteReport, error::Error> { quorate::ops::promote::run(registry, policy, trusts, request, tell).await } };
const _: () = {
    use ops::push::PlatformTagSuffix as This;
    const _: &[This] = &[This::Architecture, This::System];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use ops::push::PushRequest as This;
    fn _source(this: This) -> edge::built::Built { this.source }
    fn _targets(this: This) -> Vec<(oci::Repository, Vec<oci::Tag>)> { this.targets }
    fn _suffix(this: This) -> Option<ops::push::PlatformTagSuffix> { this.suffix }
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
    fn _how(this: This) -> edge::outgoing::How { this.how }
    fn _usual(this: This) -> bool { this.usual }
    fn _zstd(this: This) -> bool { this.zstd }
    fn _reuse(this: This) -> bool { this.reuse }
    fn _policy(this: This) -> Option<policy::Policy> { this.policy }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _literal(this: This) -> This { This { source: this.source, targets: this.targets, suffix: this.suffix, system: this.system, how: this.how, usual: this.usual, zstd: this.zstd, reuse: this.reuse, policy: this.policy, dry_run: this.dry_run } }
    fn _is() where This: Send + Sync {}
};
const _: fn(ops::push::Request) -> ops::push::PushRequest = |it| it;
const _: fn(ops::push::Suffix) -> ops::push::PlatformTagSuffix = |it| it;
const _: () = { async fn _call_push_image(registry: &edge::registry::Registry, request: &ops::push::PushRequest) -> Result<report::push::PushOutcome, error::Error> { quorate::ops::push::push_image(registry, request).await } };
use ops::push::run as _;
const _: () = {
    use ops::record::PromotionRecordSigner as This;
    fn _signing(this: This<'static>) -> ops::sign::SigningSetup<'static> { this.signing }
    fn _verifier(this: This<'static>) -> attestation::VerifierId { this.verifier }
    fn _literal(this: This<'static>) -> This<'static> { This { signing: this.signing, verifier: this.verifier } }
    fn _is() where This<'static>: Send + Sync {}
};
use ops::record::Recording as _;
const _: () = { fn _call_check_signer_is_not_builder(policy: &policy::Policy, signer: &attestation::AcceptedSigner) -> Result<(), error::Error> { quorate::ops::record::check_signer_is_not_builder(policy, signer) } };
use ops::record::gate as _;
const _: fn(ops::sign::Hand) -> ops::sign::SigningMethod = |it| it;
use ops::sign::Signing as _;
const _: () = {
    use ops::sign::SigningMethod as This;
    const _: fn(edge::signer::KeyPair) -> This = This::Key;
    const _: fn(edge::sigstore::program::Program) -> This = This::Program;
    const _: fn(edge::fulcio::Keyless) -> This = This::Keyless;
    fn _call_key<'it>(this: &'it This) -> Option<&'it attestation::PublicKey> { This::key(this) }
    fn _call_public_key<'it>(this: &'it This) -> Option<&'it attestation::PublicKey> { This::public_key(this) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use ops::sign::SigningSetup as This;
    fn _hand(this: This<'static>) -> ops::sign::SigningMethod { this.hand }
    fn _services(this: This<'static>) -> &'static edge::signing_config::Services { this.services }
    fn _service(this: This<'static>) -> &'static edge::service::Service { this.service }
    fn _trust(this: This<'static>) -> &'static attestation::SigstoreTrust { this.trust }
    fn _literal(this: This<'static>) -> This<'static> { This { hand: this.hand, services: this.services, service: this.service, trust: this.trust } }
    fn _is() where This<'static>: Send + Sync {}
};
const _: fn(ops::verify::Request) -> ops::verify::VerifyRequest = |it| it;
const _: fn(ops::verify::Source) -> ops::verify::VerifySource = |it| it;
const _: () = {
    use ops::verify::VerifyRequest as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _source(this: This) -> ops::verify::VerifySource { this.source }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _bundles(this: This) -> edge::files::Bundles { this.bundles }
    fn _platforms(this: This) -> BTreeSet<oci::Platform> { this.platforms }
    fn _raised(this: This) -> Option<policy::RequiredQuorum> { this.raised }
    fn _commit(this: This) -> Option<attestation::CommitHash> { this.commit }
    fn _explain(this: This) -> bool { this.explain }
    fn _literal(this: This) -> This { This { image: this.image, source: this.source, evidence_from: this.evidence_from, bundles: this.bundles, platforms: this.platforms, raised: this.raised, commit: this.commit, explain: this.explain } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use ops::verify::VerifySource as This;
    const _: &[This] = &[This::Registry, This::AttachedPack];
    const _: fn(oci::pack::ImageParts) -> This = This::Pack;
    const _: fn(PathBuf) -> This = This::Layout;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, request: &ops::verify::VerifyRequest) -> Result<report::verdict::VerifiedImage, error::Error> { quorate::ops::verify::run(registry, policy, trusts, request).await } };
use ops::verify::several as _;
const _: () = { async fn _call_verify_images(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::NamedTrusts, requests: Vec<Result<ops::verify::VerifyRequest, error::Error>>, image_timeout: Duration) -> Vec<Result<report::verdict::VerifiedImage, error::Error>> { quorate::ops::verify::verify_images(registry, policy, trusts, requests, image_timeout).await } };
const _: () = { async fn _call_fetch_config_digests(registry: &edge::registry::Registry, image: &oci::Reference) -> Result<(oci::Digest, Vec<(Option<oci::Platform>, oci::Digest)>), error::Error> { quorate::ops::withdraw::fetch_config_digests(registry, image).await } };
use ops::withdraw::run as _;
const _: fn(report::anchor::Action) -> report::anchor::ReleaseLogAction = |it| it;
const _: () = {
    use report::anchor::AnchorReport as This;
    fn _logs(this: This) -> Vec<report::anchor::ReleaseLogStatus> { this.logs }
    fn _anchored(this: This) -> Vec<report::anchor::LoggedReleaseReport> { this.anchored }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: fn(report::anchor::Anchored) -> report::anchor::LoggedReleaseReport = |it| it;
const _: () = {
    use report::anchor::LoggedReleaseReport as This;
    fn _held(this: This) -> anchor::ReleaseLogEntry { this.held }
    fn _action(this: This) -> report::anchor::ReleaseLogAction { this.action }
    fn _proof(this: This) -> Option<String> { this.proof }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use report::anchor::ReleaseLogAction as This;
    const _: &[This] = &[This::Added, This::Already, This::Renewed, This::Planned];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::anchor::ReleaseLogStatus as This;
    fn _log(this: This) -> String { this.log }
    fn _place(this: This) -> oci::Reference { this.place }
    fn _seen(this: This) -> Option<Timestamp> { this.seen }
    fn _is_stale(this: This) -> bool { this.is_stale }
    fn _witnesses(this: This) -> Vec<(String, Option<Timestamp>)> { this.witnesses }
    fn _settled(this: This) -> usize { this.settled }
    fn _releases(this: This) -> Vec<(anchor::ReleaseRecord, Option<oci::Repository>)> { this.releases }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::anchor::Report) -> report::anchor::AnchorReport = |it| it;
const _: fn(report::anchor::Shown) -> report::anchor::ReleaseLogStatus = |it| it;
use report::anchor::json as _;
const _: () = { fn _call_render_anchor_json(report: &report::anchor::AnchorReport) -> Value { quorate::report::anchor::render_anchor_json(report) } };
const _: () = { fn _call_render_anchor_text(report: &report::anchor::AnchorReport) -> String { quorate::report::anchor::render_anchor_text(report) } };
use report::anchor::text as _;
const _: () = {
    use report::assemble::AssembleOutcome as This;
    const _: fn(report::assemble::AssembledIndex) -> This = This::Assembled;
    const _: fn(oci::release::AssemblyRefusal) -> This = This::Refused;
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::assemble::Assembled) -> report::assemble::AssembledIndex = |it| it;
const _: () = {
    use report::assemble::AssembledIndex as This;
    fn _store(this: This) -> oci::ImageStore { this.store }
    fn _tags(this: This) -> Vec<oci::Tag> { this.tags }
    fn _index(this: This) -> oci::ImageIndex { this.index }
    fn _sources(this: This) -> Vec<oci::ImageLocation> { this.sources }
    fn _left_out(this: This) -> Vec<oci::Digest> { this.left_out }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _call_image(this: &This) -> String { This::image(this) }
    fn _call_digest_reference(this: &This) -> String { This::digest_reference(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::assemble::Report) -> report::assemble::AssembleOutcome = |it| it;
use report::assemble::json as _;
use report::assemble::markdown as _;
use report::assemble::metadata as _;
const _: () = { fn _call_render_assemble_json(report: &report::assemble::AssembleOutcome) -> Value { quorate::report::assemble::render_assemble_json(report) } };
const _: () = { fn _call_render_assemble_markdown(report: &report::assemble::AssembleOutcome) -> String { quorate::report::assemble::render_assemble_markdown(report) } };
const _: () = { fn _call_render_assemble_text(report: &report::assemble::AssembleOutcome) -> String { quorate::report::assemble::render_assemble_text(report) } };
const _: () = { fn _call_render_buildx_metadata(assembled: &report::assemble::AssembledIndex) -> Value { quorate::report::assemble::render_buildx_metadata(assembled) } };
use report::assemble::text as _;
const _: fn(report::attest::Attached) -> report::attest::AttachedBundleReport = |it| it;
const _: () = {
    use report::attest::AttachedBundleReport as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _place(this: This) -> String { this.place }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Debug + Send + Serialize + Sync {}
};
const _: () = {
    use report::attest::AttestOutcome as This;
    const _: fn(report::attest::SignedVoteReport) -> This = This::Attested;
    const _: fn(report::attest::SignedVoteReport) -> This = This::Already;
    const _: fn(report::attest::BuildMismatch) -> This = This::Differs;
    const _: fn(report::attest::UnfinishedVote) -> This = This::Unfinished;
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::attest::Attested) -> report::attest::SignedVoteReport = |it| it;
const _: () = {
    use report::attest::BuildMismatch as This;
    fn _reason(this: This) -> &'static str { this.reason }
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _detail(this: This) -> String { this.detail }
    fn _hint(this: This) -> &'static str { this.hint }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::attest::Difference) -> report::attest::BuildMismatch = |it| it;
const _: fn(report::attest::Report) -> report::attest::AttestOutcome = |it| it;
const _: () = {
    use report::attest::SignedVoteReport as This;
    fn _statement(this: This) -> attestation::Statement { this.statement }
    fn _signer(this: This) -> attestation::Signer { this.signer }
    fn _payload(this: This) -> oci::Digest { this.payload }
    fn _message(this: This) -> oci::Digest { this.message }
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _log_index(this: This) -> Option<u64> { this.log_index }
    fn _time(this: This) -> Option<Timestamp> { this.time }
    fn _attached(this: This) -> Option<report::attest::AttachedBundleReport> { this.attached }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::attest::Unfinished) -> report::attest::UnfinishedVote = |it| it;
const _: () = {
    use report::attest::UnfinishedVote as This;
    fn _payload(this: This) -> oci::Digest { this.payload }
    fn _message(this: This) -> oci::Digest { this.message }
    fn _error(this: This) -> error::Error { this.error }
    fn _is() where This: Debug + Send + Sync {}
};
use report::attest::json as _;
const _: () = { fn _call_render_attest_json(reports: &[report::attest::AttestOutcome]) -> Value { quorate::report::attest::render_attest_json(reports) } };
const _: () = { fn _call_render_attest_text(reports: &[report::attest::AttestOutcome]) -> String { quorate::report::attest::render_attest_text(reports) } };
use report::attest::text as _;
const _: fn(report::audit::Audit) -> report::audit::AuditResult = |it| it;
const _: () = {
    use report::audit::AuditResult as This;
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _cluster(this: This) -> Option<oci::Digest> { this.cluster }
    fn _workloads(this: This) -> Vec<(cluster::Workload, Vec<usize>)> { this.workloads }
    fn _images(this: This) -> Vec<report::audit::AuditedImage> { this.images }
    fn _judged(this: This) -> BTreeMap<oci::Reference, Result<report::verdict::VerifiedImage, error::Error>> { this.judged }
    fn _unchecked(this: This) -> BTreeMap<String, usize> { this.unchecked }
    fn _call_uses<'it>(this: &'it This) -> impl Iterator<Item = (&'it cluster::ImageUse, &'it report::audit::AuditedImage)> { This::uses(this) }
    fn _call_sum(this: &This) -> String { This::sum(this) }
    fn _call_most_severe<'it>(this: &'it This) -> Option<&'it report::audit::AuditedImage> { This::most_severe(this) }
    fn _call_image_uses<'it>(this: &'it This) -> impl Iterator<Item = (&'it cluster::ImageUse, &'it report::audit::AuditedImage)> { This::image_uses(this) }
    fn _call_describe_totals(this: &This) -> String { This::describe_totals(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::audit::AuditedImage as This;
    fn _image(this: This) -> String { this.image }
    fn _running(this: This) -> Option<cluster::RunningImageId> { this.running }
    fn _answer(this: This) -> cluster::AdmissionDecision { this.answer }
    fn _why(this: This) -> String { this.why }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _by(this: This) -> Option<oci::Reference> { this.by }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::audit::Image) -> report::audit::AuditedImage = |it| it;
use report::audit::json as _;
use report::audit::page as _;
const _: () = { fn _call_render_audit_html(audit: &report::audit::AuditResult) -> String { quorate::report::audit::render_audit_html(audit) } };
const _: () = { fn _call_render_audit_json(audit: &report::audit::AuditResult) -> Value { quorate::report::audit::render_audit_json(audit) } };
const _: () = { fn _call_render_audit_markdown(audit: &report::audit::AuditResult) -> String { quorate::report::audit::render_audit_markdown(audit) } };
const _: () = { fn _call_render_audit_text(audit: &report::audit::AuditResult, style: report::style::TextStyle) -> String { quorate::report::audit::render_audit_text(audit, style) } };
use report::audit::summary as _;
use report::audit::text as _;
const _: () = { fn _call_has_same_content(split: &report::split::PlatformDifferences) -> bool { quorate::report::compare::has_same_content(split) } };
use report::compare::is_same as _;
use report::compare::json as _;
const _: () = { fn _call_render_compare_json(compared: &[report::split::PlatformDifferences]) -> Value { quorate::report::compare::render_compare_json(compared) } };
const _: () = { fn _call_render_compare_text(compared: &[report::split::PlatformDifferences]) -> String { quorate::report::compare::render_compare_text(compared) } };
use report::compare::text as _;
const _: () = { fn _call_promote(report: &report::promote::PromoteReport) -> String { quorate::report::html::promote(report) } };
const _: () = { fn _call_render_undecided_html(error: &error::Error) -> String { quorate::report::html::render_undecided_html(error) } };
const _: () = { fn _call_render_verify_html(results: &[report::verdict::ImageVerifyResult]) -> String { quorate::report::html::render_verify_html(results) } };
use report::html::undecided as _;
use report::html::verify as _;
use report::init::json as _;
const _: () = { fn _call_next(project: &project::ProjectSettings) -> String { quorate::report::init::next(project) } };
const _: () = { fn _call_render_file_previews(files: &[project::GeneratedFile]) -> String { quorate::report::init::render_file_previews(files) } };
const _: () = { fn _call_render_init_json(top: &Path, files: &[project::GeneratedFile], is_written: bool) -> Value { quorate::report::init::render_init_json(top, files, is_written) } };
const _: () = { fn _call_render_init_text(top: &Path, files: &[project::GeneratedFile]) -> String { quorate::report::init::render_init_text(top, files) } };
use report::init::shown as _;
use report::init::text as _;
const _: () = {
    use report::inspect::BundleVerification as This;
    const _: &[This] = &[This::Unverified];
    fn _Proven_builder(this: This) -> Option<String> { if let This::Proven { builder, .. } = this { Some(builder) } else { None } }
    fn _Proven_time(this: This) -> Option<Option<Timestamp>> { if let This::Proven { time, .. } = this { Some(time) } else { None } }
    fn _Rejected_reason(this: This) -> Option<reason::Reason> { if let This::Rejected { reason, .. } = this { Some(reason) } else { None } }
    fn _Rejected_detail(this: This) -> Option<String> { if let This::Rejected { detail, .. } = this { Some(detail) } else { None } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::inspect::Image) -> report::inspect::ImageSummary = |it| it;
const _: () = {
    use report::inspect::ImageSummary as This;
    fn _config(this: This) -> oci::Digest { this.config }
    fn _platform(this: This) -> String { this.platform }
    fn _revision(this: This) -> Option<String> { this.revision }
    fn _layers(this: This) -> usize { this.layers }
    fn _size(this: This) -> u64 { this.size }
    fn _is() where This: Debug + Send + Serialize + Sync {}
};
const _: () = {
    use report::inspect::InspectReport as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _root(this: This) -> report::inspect::ManifestNode { this.root }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::inspect::Inspected) -> report::inspect::InspectReport = |it| it;
const _: () = {
    use report::inspect::InspectedBundle as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _statement(this: This) -> Option<attestation::Statement> { this.statement }
    fn _standing(this: This) -> report::inspect::BundleVerification { this.standing }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::inspect::ManifestNode as This;
    fn _descriptor(this: This) -> oci::Descriptor { this.descriptor }
    fn _image(this: This) -> Option<report::inspect::ImageSummary> { this.image }
    fn _problem(this: This) -> Option<String> { this.problem }
    fn _children(this: This) -> Vec<report::inspect::ManifestNode> { this.children }
    fn _evidence(this: This) -> Vec<report::inspect::InspectedBundle> { this.evidence }
    fn _others(this: This) -> Vec<oci::Descriptor> { this.others }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::inspect::Node) -> report::inspect::ManifestNode = |it| it;
const _: fn(report::inspect::Seen) -> report::inspect::InspectedBundle = |it| it;
const _: fn(report::inspect::Standing) -> report::inspect::BundleVerification = |it| it;
use report::inspect::json as _;
const _: () = { fn _call_render_inspect_json(report: &report::inspect::InspectReport) -> Value { quorate::report::inspect::render_inspect_json(report) } };
const _: () = { fn _call_render_inspect_text(report: &report::inspect::InspectReport) -> String { quorate::report::inspect::render_inspect_text(report) } };
use report::inspect::text as _;
use report::markdown::error as _;
use report::markdown::escape as _;
const _: () = { fn _call_escape_markdown(text: &str) -> String { quorate::report::markdown::escape_markdown(text) } };
const _: () = { fn _call_render_error_markdown(error: &error::Error) -> String { quorate::report::markdown::render_error_markdown(error) } };
const _: fn(report::monitor::Broken) -> report::monitor::LogInconsistency = |it| it;
const _: fn(report::monitor::Log) -> report::monitor::LogScanReport = |it| it;
const _: () = {
    use report::monitor::LogInconsistency as This;
    const _: &[This] = &[This::Shrunk, This::Split];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::monitor::LogScanOutcome as This;
    const _: &[This] = &[This::Read, This::Searched, This::Begun];
    const _: fn(Box<error::Error>) -> This = This::Unread;
    const _: fn(report::monitor::LogInconsistency, String) -> This = This::Broken;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::monitor::LogScanReport as This;
    fn _log(this: This) -> String { this.log }
    fn _origin(this: This) -> Option<String> { this.origin }
    fn _from(this: This) -> u64 { this.from }
    fn _to(this: This) -> u64 { this.to }
    fn _checkpoint(this: This) -> String { this.checkpoint }
    fn _progress(this: This) -> report::monitor::LogScanOutcome { this.progress }
    fn _call_unread(name: &str, error: &error::Error) -> This { This::unread(name, error) }
    fn _call_from_read_error(name: &str, error: &error::Error) -> This { This::from_read_error(name, error) }
    fn _is() where This: Debug + Send + Sync {}
};
use report::monitor::METRICS as _;
const _: &&'static str = &report::monitor::METRICS_MEDIA_TYPE;
const _: () = {
    use report::monitor::MonitorReport as This;
    fn _time(this: This) -> Timestamp { this.time }
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _logs(this: This) -> Vec<report::monitor::LogScanReport> { this.logs }
    fn _open(this: This) -> Vec<(monitor::state::OpenSignatureStatus, monitor::OpenSignature)> { this.open }
    fn _operators(this: This) -> BTreeMap<String, String> { this.operators }
    fn _left_out(this: This) -> u64 { this.left_out }
    fn _first(this: This) -> bool { this.first }
    fn _accounted(this: This) -> usize { this.accounted }
    fn _trouble(this: This) -> Vec<error::Error> { this.trouble }
    fn _call_names(this: &This) -> BTreeSet<String> { This::names(this) }
    fn _call_found(this: &This) -> usize { This::found(this) }
    fn _call_unread(this: &This) -> usize { This::unread(this) }
    fn _call_begun<'it>(this: &'it This) -> impl Iterator<Item = &'it report::monitor::LogScanReport> { This::begun(this) }
    fn _call_sum(this: &This) -> String { This::sum(this) }
    fn _call_finding_ids(this: &This) -> BTreeSet<String> { This::finding_ids(this) }
    fn _call_count_findings(this: &This) -> usize { This::count_findings(this) }
    fn _call_count_unread(this: &This) -> usize { This::count_unread(this) }
    fn _call_logs_without_state<'it>(this: &'it This) -> impl Iterator<Item = &'it report::monitor::LogScanReport> { This::logs_without_state(this) }
    fn _call_outcome(this: &This) -> &'static str { This::outcome(this) }
    fn _call_describe_totals(this: &This) -> String { This::describe_totals(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::monitor::Progress) -> report::monitor::LogScanOutcome = |it| it;
const _: fn(report::monitor::Round) -> report::monitor::MonitorReport = |it| it;
use report::monitor::ended as _;
use report::monitor::json as _;
use report::monitor::metrics as _;
const _: () = { fn _call_render_monitor_ended_json() -> Value { quorate::report::monitor::render_monitor_ended_json() } };
const _: () = { fn _call_render_monitor_json(report: &report::monitor::MonitorReport) -> Value { quorate::report::monitor::render_monitor_json(report) } };
const _: () = { fn _call_render_monitor_markdown(report: &report::monitor::MonitorReport) -> String { quorate::report::monitor::render_monitor_markdown(report) } };
const _: () = { fn _call_render_monitor_metrics(report: &report::monitor::MonitorReport) -> String { quorate::report::monitor::render_monitor_metrics(report) } };
const _: () = { fn _call_render_monitor_text(report: &report::monitor::MonitorReport, style: report::style::TextStyle) -> String { quorate::report::monitor::render_monitor_text(report, style) } };
use report::monitor::summary as _;
use report::monitor::text as _;
const _: () = { fn _call_answered(image: &str, answer: cluster::AdmissionDecision, why: &str, is_late: bool, mode: cluster::EnforcementMode) -> (String, Value) { quorate::report::node::answered(image, answer, why, is_late, mode) } };
const _: () = { fn _call_checked(containerd: &cluster::containerd::ContainerdConfig, policy: &policy::Policy, cluster: Option<&cluster::ClusterSettings>) -> (String, Value) { quorate::report::node::checked(containerd, policy, cluster) } };
use report::node::is_allowed as _;
const _: () = { fn _call_is_pull_allowed(answer: cluster::AdmissionDecision, mode: cluster::EnforcementMode) -> bool { quorate::report::node::is_pull_allowed(answer, mode) } };
const _: () = {
    use report::pack::OfflineBundleSummary as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _size(this: This) -> usize { this.size }
    fn _bundles(this: This) -> usize { this.bundles }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::pack::PackReport as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _packed(this: This) -> Option<report::pack::OfflineBundleSummary> { this.packed }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(report::pack::Packed) -> report::pack::OfflineBundleSummary = |it| it;
const _: fn(report::pack::Report) -> report::pack::PackReport = |it| it;
use report::pack::json as _;
const _: () = { fn _call_render_pack_json(report: &report::pack::PackReport) -> Value { quorate::report::pack::render_pack_json(report) } };
const _: () = { fn _call_render_pack_text(report: &report::pack::PackReport, style: report::style::TextStyle) -> String { quorate::report::pack::render_pack_text(report, style) } };
use report::pack::text as _;
const _: () = { fn _call_cluster(cluster: &cluster::ClusterSettings, spots: &[policy::WeakSpot]) -> (String, Value) { quorate::report::policy::cluster(cluster, spots) } };
const _: () = { fn _call_render_policy_text(policy: &policy::Policy, rules: &[&policy::ImageRule]) -> String { quorate::report::policy::render_policy_text(policy, rules) } };
use report::policy::text as _;
const _: fn(report::promote::Action) -> report::promote::TagAction = |it| it;
const _: fn(report::promote::Copied) -> report::promote::CopySummary = |it| it;
const _: () = {
    use report::promote::CopySummary as This;
    fn _from(this: This) -> oci::Repository { this.from }
    fn _images(this: This) -> usize { this.images }
    fn _attestations(this: This) -> usize { this.attestations }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
use report::promote::LINES as _;
const _: fn(report::promote::Outcome) -> report::promote::PromotionOutcome = |it| it;
const _: () = {
    use report::promote::PromoteReport as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _tags(this: This) -> Vec<report::promote::TagReport> { this.tags }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _copied(this: This) -> Option<report::promote::CopySummary> { this.copied }
    fn _record(this: This) -> Option<report::promote::PromotionRecordOutcome> { this.record }
    fn _anchored(this: This) -> Vec<report::anchor::LoggedReleaseReport> { this.anchored }
    fn _untagged(this: This) -> Vec<report::promote::UntagReport> { this.untagged }
    fn _unfinished(this: This) -> Option<error::Error> { this.unfinished }
    fn _call_naming<'it>(this: &'it This) -> Vec<&'it str> { This::naming(this) }
    fn _call_is_line(this: &This, tag: &oci::Tag) -> bool { This::is_line(this, tag) }
    fn _call_notes(this: &This) -> Vec<String> { This::notes(this) }
    fn _call_new(verdict: policy::Verdict, dry_run: bool) -> This { This::new(verdict, dry_run) }
    fn _call_outcome(this: &This) -> report::promote::PromotionOutcome { This::outcome(this) }
    fn _call_tags_on_release<'it>(this: &'it This) -> Vec<&'it str> { This::tags_on_release(this) }
    fn _call_is_frozen_release_line(this: &This, tag: &oci::Tag) -> bool { This::is_frozen_release_line(this, tag) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::promote::PromotionOutcome as This;
    const _: &[This] = &[This::Moved, This::Unchanged, This::Refused, This::Undecided];
    fn _call_is_yes(this: This) -> bool { This::is_yes(this) }
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_is_success(this: This) -> bool { This::is_success(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::PromotionRecordOutcome as This;
    const _: &[This] = &[This::Planned];
    fn _Already_bundle(this: This) -> Option<oci::Digest> { if let This::Already { bundle, .. } = this { Some(bundle) } else { None } }
    fn _Already_time(this: This) -> Option<Option<Timestamp>> { if let This::Already { time, .. } = this { Some(time) } else { None } }
    fn _Attached_bundle(this: This) -> Option<oci::Digest> { if let This::Attached { bundle, .. } = this { Some(bundle) } else { None } }
    fn _Attached_time(this: This) -> Option<Option<Timestamp>> { if let This::Attached { time, .. } = this { Some(time) } else { None } }
    fn _Attached_log_index(this: This) -> Option<Option<u64>> { if let This::Attached { log_index, .. } = this { Some(log_index) } else { None } }
    fn _Attached_attached(this: This) -> Option<report::attest::AttachedBundleReport> { if let This::Attached { attached, .. } = this { Some(attached) } else { None } }
    fn _call_to_json(this: &This) -> Value { This::to_json(this) }
    fn _call_notes<'it>(this: &'it This) -> &'it [String] { This::notes(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::promote::RELEASE_LINE_RULES_HINT;
const _: fn(report::promote::Record) -> report::promote::PromotionRecordOutcome = |it| it;
const _: fn(report::promote::Removal) -> report::promote::TagRemoval = |it| it;
const _: fn(report::promote::Report) -> report::promote::PromoteReport = |it| it;
const _: () = {
    use report::promote::TagAction as This;
    const _: &[This] = &[This::Created, This::Moved, This::Unchanged, This::Refused, This::Skipped, This::Restored, This::Elsewhere, This::Unknown];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::TagRemoval as This;
    const _: &[This] = &[This::Done, This::Planned, This::Absent];
    const _: fn(String) -> This = This::Kept;
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::TagReport as This;
    fn _action(this: This) -> report::promote::TagAction { this.action }
};
const _: () = {
    use report::promote::UntagReport as This;
    fn _removal(this: This) -> report::promote::TagRemoval { this.removal }
};
use report::promote::json as _;
use report::promote::markdown as _;
use report::promote::render_promote_html as _;
const _: () = { fn _call_render_promote_json(report: &report::promote::PromoteReport) -> Value { quorate::report::promote::render_promote_json(report) } };
const _: () = { fn _call_render_promote_markdown(report: &report::promote::PromoteReport) -> String { quorate::report::promote::render_promote_markdown(report) } };
const _: () = { fn _call_render_promote_text(report: &report::promote::PromoteReport, style: report::style::TextStyle) -> String { quorate::report::promote::render_promote_text(report, style) } };
use report::promote::text as _;
const _: () = {
    use report::push::PushOutcome as This;
    const _: fn(oci::release::AssemblyRefusal) -> This = This::Refused;
    const _: fn(Box<report::push::PushedImage>) -> This = This::Pushed;
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use report::push::PushTargetReport as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _tags(this: This) -> Vec<oci::Tag> { this.tags }
    fn _sent(this: This) -> Result<(), error::Error> { this.sent }
    fn _is() where This: Send + Sync {}
};
const _: fn(report::push::Pushed) -> report::push::PushedImage = |it| it;
const _: () = {
    use report::push::PushedImage as This;
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::ImageConfig { this.config }
    fn _system(this: This) -> Option<oci::NixSystem> { this.system }
    fn _targets(this: This) -> Vec<report::push::PushTargetReport> { this.targets }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _call_image(this: &This) -> String { This::image(this) }
    fn _call_descriptor(this: &This) -> oci::Descriptor { This::descriptor(this) }
    fn _call_digest_reference(this: &This) -> String { This::digest_reference(this) }
    fn _is() where This: Send + Sync {}
};
const _: fn(report::push::Report) -> report::push::PushOutcome = |it| it;
const _: fn(report::push::Target) -> report::push::PushTargetReport = |it| it;
use report::push::descriptor as _;
use report::push::json as _;
use report::push::markdown as _;
const _: () = { fn _call_render_descriptor_json(pushed: &report::push::PushedImage) -> Value { quorate::report::push::render_descriptor_json(pushed) } };
const _: () = { fn _call_render_push_json(report: &report::push::PushOutcome) -> Value { quorate::report::push::render_push_json(report) } };
const _: () = { fn _call_render_push_markdown(report: &report::push::PushOutcome) -> String { quorate::report::push::render_push_markdown(report) } };
const _: () = { fn _call_render_push_text(report: &report::push::PushOutcome) -> String { quorate::report::push::render_push_text(report) } };
use report::push::text as _;
const _: () = { fn _call_render_undecided_json(media_type: &str, error: &error::Error) -> Value { quorate::report::render_undecided_json(media_type, error) } };
const _: () = {
    use report::split::PlatformDifferences as This;
    fn _platform(this: This) -> oci::Platform { this.platform }
    fn _builders(this: This) -> Vec<String> { this.builders }
    fn _ours(this: This) -> oci::Digest { this.ours }
    fn _theirs(this: This) -> oci::Digest { this.theirs }
    fn _differences(this: This) -> Vec<oci::difference::BuildDifference> { this.differences }
    fn _call_cause(this: &This) -> reason::DifferenceCauseCode { This::cause(this) }
    fn _call_who(this: &This) -> String { This::who(this) }
    fn _call_most_severe_cause(this: &This) -> reason::DifferenceCauseCode { This::most_severe_cause(this) }
    fn _call_format_builders(this: &This) -> String { This::format_builders(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: fn(report::split::Split) -> report::split::PlatformDifferences = |it| it;
const _: () = { fn _call_json(splits: &[report::split::PlatformDifferences]) -> Value { quorate::report::split::json(splits) } };
const _: () = { fn _call_render_splits_text(splits: &[report::split::PlatformDifferences]) -> String { quorate::report::split::render_splits_text(splits) } };
use report::split::text as _;
const _: fn(report::style::Style) -> report::style::TextStyle = |it| it;
const _: () = {
    use report::style::TextStyle as This;
    fn _color(this: This) -> bool { this.color }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
use report::undecided as _;
const _: fn(report::verdict::Asked) -> (oci::Reference, Result<report::verdict::VerifiedImage, error::Error>) = |it| it;
const _: fn(report::verdict::ImageVerifyResult) -> (oci::Reference, Result<report::verdict::VerifiedImage, error::Error>) = |it| it;
const _: fn(report::verdict::Verified) -> report::verdict::VerifiedImage = |it| it;
const _: () = {
    use report::verdict::VerifiedImage as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _notes(this: This) -> Vec<reason::VerdictNoteCode> { this.notes }
    fn _split(this: This) -> Option<Vec<report::split::PlatformDifferences>> { this.split }
    fn _anchors(this: This) -> Vec<anchor::ReleaseLogEntry> { this.anchors }
    fn _holds(this: This) -> BTreeMap<oci::Digest, oci::Digest> { this.holds }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_describe_missing_votes(verdict: &policy::Verdict) -> String { quorate::report::verdict::describe_missing_votes(verdict) } };
const _: () = { fn _call_describe_refusal(verdict: &policy::Verdict) -> String { quorate::report::verdict::describe_refusal(verdict) } };
const _: () = { fn _call_describe_refusal_cause(verdict: &policy::Verdict) -> Option<String> { quorate::report::verdict::describe_refusal_cause(verdict) } };
const _: () = { fn _call_find_most_severe_result(results: &[report::verdict::ImageVerifyResult]) -> Option<&report::verdict::ImageVerifyResult> { quorate::report::verdict::find_most_severe_result(results) } };
use report::verdict::gravest as _;
use report::verdict::in_brief as _;
const _: () = { fn _call_json(verified: &report::verdict::VerifiedImage) -> Value { quorate::report::verdict::json(verified) } };
use report::verdict::lacking as _;
const _: () = { fn _call_list(results: &[report::verdict::ImageVerifyResult], style: report::style::TextStyle) -> String { quorate::report::verdict::list(results, style) } };
const _: () = { fn _call_list_json(results: &[report::verdict::ImageVerifyResult]) -> Value { quorate::report::verdict::list_json(results) } };
use report::verdict::most_severe as _;
use report::verdict::next as _;
const _: () = { fn _call_refusal_reason_and_hint(verdict: &policy::Verdict) -> Option<(&'static str, &'static str)> { quorate::report::verdict::refusal_reason_and_hint(verdict) } };
const _: () = { fn _call_text(verdict: &policy::Verdict, style: report::style::TextStyle) -> String { quorate::report::verdict::text(verdict, style) } };
const _: () = { fn _call_verified(verified: &report::verdict::VerifiedImage, style: report::style::TextStyle) -> String { quorate::report::verdict::verified(verified, style) } };
use report::verdict::why as _;
const _: () = { fn _call_describe_reload_failure(error: &error::Error) -> String { quorate::report::webhook::describe_reload_failure(error) } };
use report::webhook::ended as _;
use report::webhook::manifests as _;
const _: () = { fn _call_render_kubernetes_list_json(objects: &[Value]) -> Value { quorate::report::webhook::render_kubernetes_list_json(objects) } };
const _: () = { fn _call_render_webhook_ended_json() -> Value { quorate::report::webhook::render_webhook_ended_json() } };
use report::webhook::trouble as _;
const _: () = {
    use webhook::Webhook as This;
    fn _call_mark_not_ready(this: &This) { This::mark_not_ready(this) }
    fn _call_set_settings_problem(this: &This, problem: Option<String>) { This::set_settings_problem(this, problem) }
    async fn _call_handle_admission_request(this: Arc<This>, request: edge::server::Asked) -> edge::server::Reply { This::handle_admission_request(this, request).await }
    fn _call_handle_status_request(this: &This, request: &edge::server::Asked) -> edge::server::Reply { This::handle_status_request(this, request) }
};
const _: fn(webhook::admit::Guard) -> ops::admit::Guard = |it| it;
use webhook::admit::MAX_SHARED as _;
const _: fn(webhook::admit::Rules) -> ops::admit::Rules = |it| it;
const _: () = {
    use webhook::metrics::Metrics as This;
    fn _call_count_review(this: &This, path: &'static str, kind: &str, answer: &str, duration: Duration) { This::count_review(this, path, kind, answer, duration) }
    fn _call_set_certificate_expiry(this: &This, unix_time: i64) { This::set_certificate_expiry(this, unix_time) }
    fn _call_set_rules_current(this: &This, are_current: bool) { This::set_rules_current(this, are_current) }
    fn _call_to_openmetrics_text(this: &This) -> String { This::to_openmetrics_text(this) }
    fn _call_count(this: &This, path: &'static str, kind: &str, answer: &str, duration: Duration) { This::count(this, path, kind, answer, duration) }
    fn _call_certificate_ends(this: &This, unix_time: i64) { This::certificate_ends(this, unix_time) }
};
