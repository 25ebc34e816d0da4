// Each public item of this release, by each of its paths. This file compiles only if all items still exist with
// compatible signatures.

#![allow(unused_imports, unused_variables, non_snake_case, clippy::all, clippy::pedantic, reason = "nothing here is run")]

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ffi::OsString;
use std::fmt::{Debug, Display};
use std::fs::File;
use std::hash::Hash;
use std::io;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use quorate::{attestation, edge, error, nix, oci, ops, policy, reason, report};
use semver::VersionReq;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

const _: () = {
    use attestation::Attestation as This;
    fn _call_statement<'it, S>(this: &'it This<S>) -> &'it S { This::statement(this) }
    fn _call_signer<'it, S>(this: &'it This<S>) -> &'it attestation::Signer { This::signer(this) }
    fn _call_earliest<S>(this: &This<S>) -> Option<Timestamp> { This::earliest(this) }
    fn _call_latest<S>(this: &This<S>) -> Option<Timestamp> { This::latest(this) }
    fn _call_payload<S>(this: &This<S>) -> oci::Digest { This::payload(this) }
    fn _call_bundle<S>(this: &This<S>) -> oci::Digest { This::bundle(this) }
};
const _: () = {
    use attestation::Build as This;
    fn _commit(this: This) -> attestation::Commit { this.commit }
    fn _system(this: This) -> oci::System { this.system }
    fn _content(this: This) -> attestation::Content { this.content }
    fn _builder(this: This) -> String { this.builder }
    fn _sequence(this: This) -> u64 { this.sequence }
    fn _source_uri(this: This) -> Option<String> { this.source_uri }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _target(this: This) -> Option<String> { this.target }
    fn _remarks(this: This) -> attestation::Remarks { this.remarks }
    fn _call_to_predicate(this: &This) -> Result<Value, String> { This::to_predicate(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Bundle as This;
    fn _call_parse(bytes: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(bytes) }
    fn _call_keyed(envelope: sigstore_types::dsse::DsseEnvelope, key: &attestation::PublicKey, entries: Vec<sigstore_types::bundle::TransparencyLogEntry>, timestamps: Vec<Vec<u8>>) -> sigstore_types::bundle::Bundle { This::keyed(envelope, key, entries, timestamps) }
    fn _call_certified(envelope: sigstore_types::dsse::DsseEnvelope, certificate: Vec<u8>, entries: Vec<sigstore_types::bundle::TransparencyLogEntry>, timestamps: Vec<Vec<u8>>) -> sigstore_types::bundle::Bundle { This::certified(envelope, certificate, entries, timestamps) }
    fn _call_statement<'it>(this: &'it This) -> &'it attestation::Statement { This::statement(this) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_payload(this: &This) -> oci::Digest { This::payload(this) }
    fn _call_log_index(this: &This) -> Option<u64> { This::log_index(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use attestation::CertificateClaim as This;
    const _: &[This] = &[This::BuildSignerUri, This::BuildSignerDigest, This::RunnerEnvironment, This::SourceRepositoryUri, This::SourceRepositoryDigest, This::SourceRepositoryRef, This::SourceRepositoryIdentifier, This::SourceRepositoryOwnerUri, This::SourceRepositoryOwnerIdentifier, This::BuildConfigUri, This::BuildConfigDigest, This::BuildTrigger, This::RunInvocationUri, This::SourceRepositoryVisibilityAtSigning, This::DeploymentEnvironment, This::TokenSubject];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Claim as This;
    const _: &[This] = &[This::Build];
    fn _Dissent_disputes(this: This) -> Option<oci::Digest> { if let This::Dissent { disputes, .. } = this { Some(disputes) } else { None } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Commit as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Deserialize<'static> + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: () = {
    use attestation::Content as This;
    fn _nar_hash(this: This) -> nix::NarHash { this.nar_hash }
    fn _config_digest(this: This) -> oci::Digest { this.config_digest }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Identity as This;
    fn _issuer(this: This) -> String { this.issuer }
    fn _san(this: This) -> attestation::San { this.san }
    fn _claims(this: This) -> BTreeMap<attestation::CertificateClaim, String> { this.claims }
    fn _call_claim<'it>(this: &'it This, claim: attestation::CertificateClaim) -> Option<&'it str> { This::claim(this, claim) }
    fn _call_from_der(certificate: &[u8]) -> Result<This, (reason::Reason, String)> { This::from_der(certificate) }
    fn _is() where This: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Matcher as This;
    fn _issuer(this: This) -> String { this.issuer }
    fn _san(this: This) -> attestation::signer::SanPattern { this.san }
    fn _claims(this: This) -> BTreeMap<attestation::CertificateClaim, String> { this.claims }
    fn _call_named(identity: &attestation::Identity) -> This { This::named(identity) }
    fn _call_likeness(this: &This, identity: &attestation::Identity) -> attestation::signer::Likeness { This::likeness(this, identity) }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::MaySign as This;
    const _: fn(attestation::PublicKey) -> This = This::Key;
    const _: fn(attestation::Matcher) -> This = This::Certificate;
    fn _call_is(this: &This, signer: &attestation::Signer) -> bool { This::is(this, signer) }
    fn _call_meets(this: &This, other: &This) -> bool { This::meets(this, other) }
    fn _is() where This: Clone + Debug + Eq + From<&'static attestation::Signer> + From<attestation::PublicKey> + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Provenance as This;
    fn _predicate_type(this: This) -> &'static str { this.predicate_type }
    fn _name(this: This) -> oci::Repository { this.name }
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _commit(this: This) -> attestation::Commit { this.commit }
    fn _source_uri(this: This) -> Option<String> { this.source_uri }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _nar_hash(this: This) -> Option<nix::NarHash> { this.nar_hash }
    fn _builder(this: This) -> String { this.builder }
    const _: &'static [&'static str] = This::TYPES;
    fn _call_names_source(predicate_type: &str) -> bool { This::names_source(predicate_type) }
    fn _call_parse(payload: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(payload) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::PublicKey as This;
    fn _call_from_pem(text: &str) -> Result<This, attestation::key::PublicKeyError> { This::from_pem(text) }
    fn _call_from_point(point: &[u8]) -> Result<This, attestation::key::PublicKeyError> { This::from_point(point) }
    fn _call_from_ed25519(point: &[u8]) -> Result<This, attestation::key::PublicKeyError> { This::from_ed25519(point) }
    fn _call_algorithm(this: &This) -> sigstore_crypto::signing::KeyAlgorithm { This::algorithm(this) }
    fn _call_to_der(this: &This) -> Vec<u8> { This::to_der(this) }
    fn _call_to_pem(this: &This) -> String { This::to_pem(this) }
    fn _call_fingerprint(this: &This) -> oci::Digest { This::fingerprint(this) }
    fn _call_verifies(this: &This, message: &[u8], signature: &[u8]) -> bool { This::verifies(this, message, signature) }
    fn _is() where This: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Rejection as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _signer(this: This) -> Option<attestation::Signer> { this.signer }
    fn _manifest(this: This) -> Option<oci::Digest> { this.manifest }
    fn _call_of_bytes(bytes: &[u8], why: (reason::Reason, String)) -> This { This::of_bytes(bytes, why) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Remarks as This;
    fn _built_at(this: This) -> Option<Timestamp> { this.built_at }
    fn _flake_lock_hash(this: This) -> Option<String> { this.flake_lock_hash }
    fn _closure_manifest(this: This) -> Option<String> { this.closure_manifest }
    fn _substituters(this: This) -> Option<Vec<String>> { this.substituters }
    fn _invocation(this: This) -> Option<String> { this.invocation }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::San as This;
    const _: fn(String) -> This = This::Email;
    const _: fn(String) -> This = This::Uri;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Sealed as This;
    fn _call_parse(bytes: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(bytes) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_payload<'it>(this: &'it This) -> &'it [u8] { This::payload(this) }
    fn _call_log_index(this: &This) -> Option<u64> { This::log_index(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use attestation::Signer as This;
    const _: fn(attestation::PublicKey) -> This = This::Key;
    const _: fn(Box<attestation::Identity>) -> This = This::Certificate;
    fn _is() where This: Clone + Debug + Display + Eq + From<attestation::PublicKey> + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use attestation::Statement as This;
    fn _name(this: This) -> oci::Repository { this.name }
    fn _subject(this: This) -> oci::Digest { this.subject }
    fn _claim(this: This) -> attestation::Claim { this.claim }
    fn _build(this: This) -> attestation::Build { this.build }
    fn _call_manifest(this: &This) -> oci::Digest { This::manifest(this) }
    fn _call_predicate_type(this: &This) -> &'static str { This::predicate_type(this) }
    fn _call_parse(payload: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(payload) }
    fn _call_to_payload(this: &This) -> Result<Vec<u8>, serde_json::Error> { This::to_payload(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Summary as This;
    fn _name(this: This) -> oci::Repository { this.name }
    fn _index(this: This) -> oci::Digest { this.index }
    fn _verifier(this: This) -> attestation::Verifier { this.verifier }
    fn _time(this: This) -> Timestamp { this.time }
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _quorum(this: This) -> u32 { this.quorum }
    fn _inputs(this: This) -> BTreeSet<attestation::summary::Input> { this.inputs }
    fn _call_says_what(this: &This, other: &This) -> bool { This::says_what(this, other) }
    fn _call_parse(payload: &[u8]) -> Result<This, (reason::Reason, String)> { This::parse(payload) }
    fn _call_to_payload(this: &This) -> Result<Vec<u8>, serde_json::Error> { This::to_payload(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Transparency as This;
    const _: &[This] = &[This::Timestamp, This::None];
    fn _Rekor_logs(this: This) -> Option<NonZeroUsize> { if let This::Rekor { logs, .. } = this { Some(logs) } else { None } }
    fn _Rekor_witnesses(this: This) -> Option<attestation::Witnesses> { if let This::Rekor { witnesses, .. } = this { Some(witnesses) } else { None } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Trust as This;
    fn _call_from_json(bytes: &[u8]) -> Result<This, attestation::trust::TrustError> { This::from_json(bytes) }
    fn _call_new(bytes: &[u8], transparency: attestation::Transparency) -> Result<This, attestation::trust::TrustError> { This::new(bytes, transparency) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use attestation::Trusts as This;
    const _: &'static str = This::DEFAULT;
    fn _call_only(trust: attestation::Trust) -> This { This::only(trust) }
    fn _call_get<'it>(this: &'it This, name: &str) -> Option<&'it attestation::Trust> { This::get(this, name) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use attestation::Verifier as This;
    fn _is() where This: Clone + Debug + Default + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Witness as This;
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Witnesses as This;
    fn _call_new(wanted: NonZeroUsize, known: Vec<attestation::Witness>) -> Result<This, attestation::witness::WitnessError> { This::new(wanted, known) }
    fn _call_wanted(this: &This) -> usize { This::wanted(this) }
    fn _call_known<'it>(this: &'it This) -> &'it [attestation::Witness] { This::known(this) }
    fn _call_may_part(this: &This) -> bool { This::may_part(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::bundle::Bundle) -> attestation::Bundle = |it| it;
const _: &usize = &attestation::bundle::MAX_BYTES;
const _: fn(attestation::bundle::Sealed) -> attestation::Sealed = |it| it;
const _: () = { fn _call_pae(payload: &[u8]) -> Vec<u8> { quorate::attestation::envelope::pae(payload) } };
const _: () = { fn _call_seal(payload: Vec<u8>, signature: Vec<u8>) -> sigstore_types::dsse::DsseEnvelope { quorate::attestation::envelope::seal(payload, signature) } };
const _: fn(attestation::identity::CertificateClaim) -> attestation::CertificateClaim = |it| it;
const _: fn(attestation::identity::Identity) -> attestation::Identity = |it| it;
const _: fn(attestation::identity::San) -> attestation::San = |it| it;
const _: fn(attestation::key::PublicKey) -> attestation::PublicKey = |it| it;
const _: () = {
    use attestation::key::PublicKeyError as This;
    const _: &[This] = &[This::NotPem, This::Several, This::Private, This::Unsupported, This::OffCurve, This::Weak];
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: &&'static str = &attestation::predicate::BUILD_V1;
const _: fn(attestation::predicate::Build) -> attestation::Build = |it| it;
const _: fn(attestation::predicate::Commit) -> attestation::Commit = |it| it;
const _: () = {
    use attestation::predicate::CommitError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(attestation::predicate::Content) -> attestation::Content = |it| it;
const _: &&'static str = &attestation::predicate::DISSENT_V1;
const _: fn(attestation::predicate::Remarks) -> attestation::Remarks = |it| it;
const _: &&'static str = &attestation::provenance::GITHUB_WORKFLOW;
const _: fn(attestation::provenance::Provenance) -> attestation::Provenance = |it| it;
const _: &&'static str = &attestation::provenance::SLSA_V1;
const _: &attestation::provider::Ring = &attestation::provider::RING;
const _: () = {
    use attestation::provider::Ring as This;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use attestation::signer::Likeness as This;
    const _: &[This] = &[This::Whole, This::None];
    const _: fn(attestation::CertificateClaim) -> This = This::But;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::signer::Matcher) -> attestation::Matcher = |it| it;
const _: fn(attestation::signer::MaySign) -> attestation::MaySign = |it| it;
const _: () = {
    use attestation::signer::SanPattern as This;
    const _: fn(policy::Glob) -> This = This::Email;
    const _: fn(policy::Glob) -> This = This::Uri;
    fn _call_new(pattern: &str) -> Option<This> { This::new(pattern) }
    fn _call_glob<'it>(this: &'it This) -> &'it policy::Glob { This::glob(this) }
    fn _call_is_uri(this: &This) -> bool { This::is_uri(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::signer::Signer) -> attestation::Signer = |it| it;
const _: fn(attestation::statement::Claim) -> attestation::Claim = |it| it;
const _: &&'static str = &attestation::statement::PAYLOAD_TYPE;
const _: fn(attestation::statement::Statement) -> attestation::Statement = |it| it;
const _: &&'static str = &attestation::statement::TYPE;
const _: () = {
    use attestation::summary::Input as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _builder(this: This) -> String { this.builder }
    fn _statement(this: This) -> oci::Digest { this.statement }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: &&'static str = &attestation::summary::SUMMARY_V1;
const _: fn(attestation::summary::Summary) -> attestation::Summary = |it| it;
const _: fn(attestation::summary::Verifier) -> attestation::Verifier = |it| it;
const _: () = {
    use attestation::summary::VerifierError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(attestation::trust::Transparency) -> attestation::Transparency = |it| it;
const _: fn(attestation::trust::Trust) -> attestation::Trust = |it| it;
const _: () = {
    use attestation::trust::TrustError as This;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(sigstore_verify::error::Error) -> This = This::Refused;
    const _: fn(&'static str) -> This = This::Empty;
    const _: fn(String) -> This = This::Witness;
    fn _is() where This: Debug + Display + Error + From<sigstore_verify::error::Error> + Send + Sync {}
};
const _: fn(attestation::trust::Trusts) -> attestation::Trusts = |it| it;
use attestation::verify::Attestation as _;
const _: () = {
    use attestation::verify::Proven as This;
    fn _call_signer<'it>(this: &'it This) -> &'it attestation::Signer { This::signer(this) }
    fn _call_times<'it>(this: &'it This) -> &'it [Timestamp] { This::times(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(attestation::verify::Rejection) -> attestation::Rejection = |it| it;
const _: () = { fn _call_prove<'a>(sealed: &attestation::Sealed, may_sign: impl IntoIterator<Item = (&'a attestation::MaySign, &'a attestation::Trust)>) -> Result<attestation::verify::Proven, Box<attestation::Rejection>> { quorate::attestation::verify::prove(sealed, may_sign) } };
const _: () = { fn _call_verify<'a>(bundle: &attestation::Bundle, may_sign: impl IntoIterator<Item = (&'a attestation::MaySign, &'a attestation::Trust)>) -> Result<attestation::Attestation, Box<attestation::Rejection>> { quorate::attestation::verify::verify(bundle, may_sign) } };
const _: () = { fn _call_verify_provenance<'a>(sealed: &attestation::Sealed, may_sign: impl IntoIterator<Item = (&'a attestation::MaySign, &'a attestation::Trust)>) -> Result<attestation::Attestation<attestation::Provenance>, Box<attestation::Rejection>> { quorate::attestation::verify::verify_provenance(sealed, may_sign) } };
const _: fn(attestation::witness::Witness) -> attestation::Witness = |it| it;
const _: () = {
    use attestation::witness::WitnessError as This;
    const _: &[This] = &[This::Malformed, This::TooMany];
    const _: fn(u8) -> This = This::Kind;
    const _: fn(String) -> This = This::Id;
    const _: fn(String, attestation::key::PublicKeyError) -> This = This::Key;
    const _: fn(String) -> This = This::Twice;
    fn _TooFew_wanted(this: This) -> Option<usize> { if let This::TooFew { wanted, .. } = this { Some(wanted) } else { None } }
    fn _TooFew_known(this: This) -> Option<usize> { if let This::TooFew { known, .. } = this { Some(known) } else { None } }
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(attestation::witness::Witnesses) -> attestation::Witnesses = |it| it;
const _: () = { fn _call_main(arguments: impl IntoIterator<Item = OsString>) -> ExitCode { quorate::cli::main(arguments) } };
const _: () = {
    use edge::built::Built as This;
    const _: fn(PathBuf) -> This = This::Path;
    const _: fn(oci::place::LayoutReference) -> This = This::Layout;
    async fn _call_config_digest(this: &This, registry: &edge::registry::Registry, system: oci::System) -> Result<Option<oci::Digest>, error::Error> { This::config_digest(this, registry, system).await }
    fn _call_unknown(this: &This) -> error::Error { This::unknown(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::ci::Ci as This;
    fn _call_detect(setting: edge::ci::Setting) -> Option<This> { This::detect(setting) }
    fn _call_tell(this: &This, outputs: &[(&str, String)], summary: &str) -> Result<(), error::Error> { This::tell(this, outputs, summary) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::ci::Setting as This;
    const _: &[This] = &[This::Auto, This::None];
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_now() -> Timestamp { quorate::edge::clock::now() } };
const _: () = { async fn _call_config(registry: &edge::registry::Registry, repository: &oci::Repository, digest: oci::Digest) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::contents::config(registry, repository, digest).await } };
const _: () = { async fn _call_files(registry: &edge::registry::Registry, repository: &oci::Repository, layer: oci::Digest) -> Result<Option<oci::difference::Files>, error::Error> { quorate::edge::contents::files(registry, repository, layer).await } };
const _: () = {
    use edge::files::Bundles as This;
    fn _bundles(this: This) -> Vec<Arc<[u8]>> { this.bundles }
    fn _skipped(this: This) -> Vec<attestation::Rejection> { this.skipped }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = { fn _call_bundles(paths: &[PathBuf]) -> Result<edge::files::Bundles, error::Error> { quorate::edge::files::bundles(paths) } };
const _: () = { fn _call_pack(path: &Path) -> Result<oci::pack::Parts, error::Error> { quorate::edge::files::pack(path) } };
const _: () = { fn _call_policy(path: &Path) -> Result<policy::Policy, error::Error> { quorate::edge::files::policy(path) } };
const _: () = { fn _call_read(path: &Path) -> io::Result<Vec<u8>> { quorate::edge::files::read(path) } };
const _: () = { fn _call_write(path: &Path, bytes: &[u8]) -> io::Result<()> { quorate::edge::files::write(path, bytes) } };
const _: () = { fn _call_write_new(path: &Path, bytes: &[u8], secret: bool) -> io::Result<()> { quorate::edge::files::write_new(path, bytes, secret) } };
const _: () = {
    use edge::fulcio::Certified as This;
    fn _pair(this: This) -> edge::signer::KeyPair { this.pair }
    fn _certificate(this: This) -> Vec<u8> { this.certificate }
    fn _identity(this: This) -> attestation::Identity { this.identity }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::fulcio::Keyless as This;
    fn _call_new(fulcio: Url, tokens: edge::oidc::Tokens) -> This { This::new(fulcio, tokens) }
    async fn _call_certified(this: &This, service: &edge::service::Service, spent: Option<&Arc<edge::fulcio::Certified>>) -> Result<Arc<edge::fulcio::Certified>, error::Error> { This::certified(this, service, spent).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::git::Checkout as This;
    fn _head(this: This) -> attestation::Commit { this.head }
    fn _changed(this: This) -> bool { this.changed }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _origin(this: This) -> Option<String> { this.origin }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_checkout() -> Result<Option<edge::git::Checkout>, String> { quorate::edge::git::checkout().await } };
const _: () = { async fn _call_committed(commit: &attestation::Commit) -> Result<Option<u64>, String> { quorate::edge::git::committed(commit).await } };
const _: () = { fn _call_descriptors(path: &Path, repository: &oci::Repository) -> Result<Vec<oci::handover::Source>, error::Error> { quorate::edge::handover::descriptors(path, repository) } };
const _: () = { fn _call_digests(folder: &Path, repository: &oci::Repository) -> Result<Vec<oci::handover::Source>, error::Error> { quorate::edge::handover::digests(folder, repository) } };
const _: () = { fn _call_docker_metadata(repository: &oci::Repository) -> Result<oci::handover::DockerMetadata, error::Error> { quorate::edge::handover::docker_metadata(repository) } };
const _: () = { fn _call_plan(path: &Path, repository: &oci::Repository, tag: Option<&oci::Tag>) -> Result<oci::handover::Plan, error::Error> { quorate::edge::handover::plan(path, repository, tag) } };
const _: () = { fn _call_absent(named: &impl Display) -> error::Error { quorate::edge::images::absent(named) } };
const _: () = { async fn _call_blob(registry: &edge::registry::Registry, store: &oci::Store, named: &oci::Descriptor, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::images::blob(registry, store, named, limit).await } };
const _: () = { async fn _call_bring(registry: &edge::registry::Registry, images: &[(oci::Store, &oci::Manifest)], to: &oci::Store) -> Result<(), error::Error> { quorate::edge::images::bring(registry, images, to).await } };
const _: () = { async fn _call_content(registry: &edge::registry::Registry, store: &oci::Store, digest: oci::Digest, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::images::content(registry, store, digest, limit).await } };
const _: () = { async fn _call_find(registry: &edge::registry::Registry, place: &oci::Place) -> Result<edge::registry::RawManifest, error::Error> { quorate::edge::images::find(registry, place).await } };
const _: () = { async fn _call_manifest(registry: &edge::registry::Registry, store: &oci::Store, digest: oci::Digest) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::images::manifest(registry, store, digest).await } };
const _: () = {
    use edge::interrupt::Interrupt as This;
    fn _call_listen(this: &Arc<This>, printer: edge::output::Printer) -> io::Result<()> { This::listen(this, printer) }
    async fn _call_run<T>(this: &This, work: impl Future<Output = Result<T, error::Error>>) -> Result<T, error::Error> { This::run(this, work).await }
    fn _call_hold(this: &This) { This::hold(this) }
    fn _call_came(this: &This) -> bool { This::came(this) }
    async fn _call_within<T>(this: &This, grace: Duration, work: impl Future<Output = T>) -> Option<T> { This::within(this, grace, work).await }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use edge::journal::About as This;
    fn _repository(this: This<'static>) -> &'static oci::Repository { this.repository }
    fn _digest(this: This<'static>) -> oci::Digest { this.digest }
    fn _policy(this: This<'static>) -> oci::Digest { this.policy }
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: fn(edge::journal::Earlier) -> BTreeMap<oci::Tag, Option<oci::Digest>> = |it| it;
const _: () = {
    use edge::journal::Journal as This;
    fn _call_open(path: &Path, about: edge::journal::About<'_>) -> Result<(This, edge::journal::Earlier), error::Error> { This::open(path, about) }
    fn _call_note(this: &mut This, step: &str, what: Value) -> Result<(), error::Error> { This::note(this, step, what) }
    fn _call_writing<'a>(this: &mut This, tags: impl Iterator<Item = (&'a oci::Tag, Option<oci::Digest>)>) -> Result<(), error::Error> { This::writing(this, tags) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use edge::layers::Depth as This;
    const _: &[This] = &[This::Bind, This::Read];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(edge::layers::Machines) -> BTreeMap<oci::layer::Machine, String> = |it| it;
const _: () = {
    use edge::layers::Unbound as This;
    fn _reason(this: This) -> &'static str { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_bind(registry: &edge::registry::Registry, store: &oci::Store, manifest: &oci::Manifest, config: &oci::Config, depth: edge::layers::Depth) -> Result<Result<edge::layers::Machines, edge::layers::Unbound>, error::Error> { quorate::edge::layers::bind(registry, store, manifest, config, depth).await } };
const _: () = {
    use edge::layout::Layout as This;
    fn _call_open(root: &Path) -> Result<This, error::Error> { This::open(root) }
    fn _call_create(root: &Path) -> Result<This, error::Error> { This::create(root) }
    fn _call_find(this: &This, entry: &oci::place::Entry) -> Result<Option<oci::Descriptor>, error::Error> { This::find(this, entry) }
    fn _call_manifest(this: &This, digest: oci::Digest) -> Result<Option<edge::registry::RawManifest>, error::Error> { This::manifest(this, digest) }
    fn _call_content(this: &This, digest: oci::Digest, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { This::content(this, digest, limit) }
    fn _call_reader(this: &This, digest: oci::Digest) -> Result<Option<File>, error::Error> { This::reader(this, digest) }
    fn _call_write_blob(this: &This, bytes: &[u8]) -> Result<oci::Digest, error::Error> { This::write_blob(this, bytes) }
    fn _call_has(this: &This, named: &oci::Descriptor) -> bool { This::has(this, named) }
    fn _call_adopt(this: &This, content: File, digest: oci::Digest) -> io::Result<()> { This::adopt(this, content, digest) }
    fn _call_list(this: &This, image: &oci::Descriptor, name: Option<&oci::Tag>) -> Result<(), error::Error> { This::list(this, image, name) }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::log::By as This;
    const _: fn(&'static attestation::PublicKey) -> This<'static> = This::Key;
    const _: fn(&'static [u8]) -> This<'static> = This::Certificate;
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use edge::log::Log as This;
    fn _url(this: This) -> Url { this.url }
    fn _version(this: This) -> edge::log::Version { this.version }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::log::Version as This;
    const _: &[This] = &[This::V1, This::V2];
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = { async fn _call_hashedrekord(service: &edge::service::Service, base: &Url, by: edge::log::By<'_>, message: &[u8], signature: &[u8]) -> Result<Option<sigstore_types::bundle::TransparencyLogEntry>, error::Error> { quorate::edge::log::hashedrekord(service, base, by, message, signature).await } };
const _: () = { async fn _call_submit(service: &edge::service::Service, log: &edge::log::Log, by: edge::log::By<'_>, envelope: &sigstore_types::dsse::DsseEnvelope) -> Result<Option<sigstore_types::bundle::TransparencyLogEntry>, error::Error> { quorate::edge::log::submit(service, log, by, envelope).await } };
const _: () = {
    use edge::oidc::Token as This;
    fn _call_issuer<'it>(this: &'it This) -> &'it str { This::issuer(this) }
    fn _call_challenge<'it>(this: &'it This) -> &'it str { This::challenge(this) }
    fn _call_is(this: &This, identity: &attestation::Identity) -> bool { This::is(this, identity) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::oidc::Tokens as This;
    const _: &[This] = &[This::Job];
    const _: fn(edge::signer::KeySource) -> This = This::Given;
    async fn _call_get(this: &This, service: &edge::service::Service) -> Result<edge::oidc::Token, error::Error> { This::get(this, service).await }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::origin::Given as This;
    fn _commit(this: This) -> Option<attestation::Commit> { this.commit }
    fn _sequence(this: This) -> Option<u64> { this.sequence }
    fn _source_uri(this: This) -> Option<String> { this.source_uri }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::origin::Origin as This;
    fn _commit(this: This) -> attestation::Commit { this.commit }
    fn _sequence(this: This) -> u64 { this.sequence }
    fn _source_uri(this: This) -> Option<String> { this.source_uri }
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_complete(given: edge::origin::Given, infer: bool) -> Result<edge::origin::Origin, error::Error> { quorate::edge::origin::complete(given, infer).await } };
const _: () = {
    use edge::outgoing::How as This;
    fn _store_root(this: This) -> PathBuf { this.store_root }
    fn _gzip(this: This) -> bool { this.gzip }
    fn _run(this: This) -> bool { this.run }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::outgoing::Outgoing as This;
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::Config { this.config }
    async fn _call_of(registry: &edge::registry::Registry, source: &edge::built::Built, how: &edge::outgoing::How) -> Result<This, error::Error> { This::of(registry, source, how).await }
    async fn _call_send_blobs(this: &This, registry: &edge::registry::Registry, to: &oci::Repository, held: &[oci::Repository]) -> Result<(), error::Error> { This::send_blobs(this, registry, to, held).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::output::Color as This;
    const _: &[This] = &[This::Auto, This::Always, This::Never];
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::output::Printer as This;
    fn _call_new(color: edge::output::Color, quiet: bool, ci: bool) -> This { This::new(color, quiet, ci) }
    fn _call_trace(this: &This) { This::trace(this) }
    fn _call_colors(this: &This) -> bool { This::colors(this) }
    fn _call_data(this: &This, text: &str) -> io::Result<()> { This::data(this, text) }
    fn _call_bytes(this: &This, bytes: &[u8]) -> io::Result<()> { This::bytes(this, bytes) }
    fn _call_talk(this: &This, text: &str) { This::talk(this, text) }
    fn _call_error(this: &This, error: &error::Error) { This::error(this, error) }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use edge::registry::Access as This;
    const _: &[This] = &[This::Pull, This::Push, This::Delete];
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use edge::registry::Asked as This;
    fn _method(this: This) -> Box<str> { this.method }
    fn _url(this: This) -> Box<str> { this.url }
    fn _host(this: This) -> Box<str> { this.host }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Attached as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _place(this: This) -> edge::registry::Place { this.place }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Collected as This;
    fn _bundles(this: This) -> Vec<Vec<u8>> { this.bundles }
    fn _skipped(this: This) -> Vec<edge::registry::Skipped> { this.skipped }
    fn _others(this: This) -> Vec<oci::Descriptor> { this.others }
    fn _by_api(this: This) -> bool { this.by_api }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Credentials as This;
    fn _call_none() -> This { This::none() }
    fn _call_from_environment() -> This { This::from_environment() }
    fn _call_with_file(this: This, path: impl Into<PathBuf>) -> This { This::with_file(this, path) }
    fn _call_with_source(this: This, source: edge::registry::Source) -> This { This::with_source(this, source) }
    fn _call_with_fallback(this: This, host: &str, user: &str, password: edge::registry::Secret) -> This { This::with_fallback(this, host, user, password) }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use edge::registry::Error as This;
    const _: fn(String) -> This = This::Setup;
    fn _Unreachable_asked(this: This) -> Option<edge::registry::Asked> { if let This::Unreachable { asked, .. } = this { Some(asked) } else { None } }
    fn _Unreachable_attempts(this: This) -> Option<u32> { if let This::Unreachable { attempts, .. } = this { Some(attempts) } else { None } }
    fn _Unreachable_tls(this: This) -> Option<()> { if let This::Unreachable { tls, .. } = this { Some(()) } else { None } }
    fn _Unreachable_source(this: This) -> Option<Box<dyn Error + Send + Sync>> { if let This::Unreachable { source, .. } = this { Some(source) } else { None } }
    fn _Timeout_asked(this: This) -> Option<edge::registry::Asked> { if let This::Timeout { asked, .. } = this { Some(asked) } else { None } }
    fn _Timeout_whole_run(this: This) -> Option<bool> { if let This::Timeout { whole_run, .. } = this { Some(whole_run) } else { None } }
    fn _Denied_asked(this: This) -> Option<edge::registry::Asked> { if let This::Denied { asked, .. } = this { Some(asked) } else { None } }
    fn _Denied_reply(this: This) -> Option<edge::registry::Reply> { if let This::Denied { reply, .. } = this { Some(reply) } else { None } }
    fn _Denied_lookup(this: This) -> Option<Option<String>> { if let This::Denied { lookup, .. } = this { Some(lookup) } else { None } }
    fn _Throttled_asked(this: This) -> Option<edge::registry::Asked> { if let This::Throttled { asked, .. } = this { Some(asked) } else { None } }
    fn _Throttled_reply(this: This) -> Option<edge::registry::Reply> { if let This::Throttled { reply, .. } = this { Some(reply) } else { None } }
    fn _Throttled_attempts(this: This) -> Option<u32> { if let This::Throttled { attempts, .. } = this { Some(attempts) } else { None } }
    fn _Throttled_retry_after(this: This) -> Option<Option<Duration>> { if let This::Throttled { retry_after, .. } = this { Some(retry_after) } else { None } }
    fn _Server_asked(this: This) -> Option<edge::registry::Asked> { if let This::Server { asked, .. } = this { Some(asked) } else { None } }
    fn _Server_reply(this: This) -> Option<edge::registry::Reply> { if let This::Server { reply, .. } = this { Some(reply) } else { None } }
    fn _Server_attempts(this: This) -> Option<u32> { if let This::Server { attempts, .. } = this { Some(attempts) } else { None } }
    fn _Refused_asked(this: This) -> Option<edge::registry::Asked> { if let This::Refused { asked, .. } = this { Some(asked) } else { None } }
    fn _Refused_reply(this: This) -> Option<edge::registry::Reply> { if let This::Refused { reply, .. } = this { Some(reply) } else { None } }
    fn _Malformed_asked(this: This) -> Option<edge::registry::Asked> { if let This::Malformed { asked, .. } = this { Some(asked) } else { None } }
    fn _Malformed_why(this: This) -> Option<String> { if let This::Malformed { why, .. } = this { Some(why) } else { None } }
    fn _DigestMismatch_asked(this: This) -> Option<edge::registry::Asked> { if let This::DigestMismatch { asked, .. } = this { Some(asked) } else { None } }
    fn _DigestMismatch_expected(this: This) -> Option<oci::Digest> { if let This::DigestMismatch { expected, .. } = this { Some(expected) } else { None } }
    fn _DigestMismatch_found(this: This) -> Option<oci::Digest> { if let This::DigestMismatch { found, .. } = this { Some(found) } else { None } }
    fn _SizeMismatch_asked(this: This) -> Option<edge::registry::Asked> { if let This::SizeMismatch { asked, .. } = this { Some(asked) } else { None } }
    fn _SizeMismatch_expected(this: This) -> Option<u64> { if let This::SizeMismatch { expected, .. } = this { Some(expected) } else { None } }
    fn _SizeMismatch_found(this: This) -> Option<u64> { if let This::SizeMismatch { found, .. } = this { Some(found) } else { None } }
    fn _TooLarge_what(this: This) -> Option<String> { if let This::TooLarge { what, .. } = this { Some(what) } else { None } }
    fn _TooLarge_limit(this: This) -> Option<u64> { if let This::TooLarge { limit, .. } = this { Some(limit) } else { None } }
    fn _TooMany_what(this: This) -> Option<String> { if let This::TooMany { what, .. } = this { Some(what) } else { None } }
    fn _TooMany_limit(this: This) -> Option<usize> { if let This::TooMany { limit, .. } = this { Some(limit) } else { None } }
    fn _Redirect_asked(this: This) -> Option<edge::registry::Asked> { if let This::Redirect { asked, .. } = this { Some(asked) } else { None } }
    fn _Redirect_to(this: This) -> Option<String> { if let This::Redirect { to, .. } = this { Some(to) } else { None } }
    fn _Redirect_why(this: This) -> Option<&'static str> { if let This::Redirect { why, .. } = this { Some(why) } else { None } }
    fn _Credentials_host(this: This) -> Option<String> { if let This::Credentials { host, .. } = this { Some(host) } else { None } }
    fn _Credentials_why(this: This) -> Option<String> { if let This::Credentials { why, .. } = this { Some(why) } else { None } }
    fn _Credentials_realm(this: This) -> Option<Option<String>> { if let This::Credentials { realm, .. } = this { Some(realm) } else { None } }
    fn _call_reason(this: &This) -> &'static str { This::reason(this) }
    fn _call_hint(this: &This) -> String { This::hint(this) }
    fn _is() where This: Debug + Display + Error + Send + Sync {}
};
const _: fn(edge::registry::Held) -> Mutex<BTreeMap<oci::Digest, Arc<edge::registry::RawManifest>>> = |it| it;
const _: () = {
    use edge::registry::Options as This;
    fn _plain_http(this: This) -> Vec<String> { this.plain_http }
    fn _tls(this: This) -> Vec<String> { this.tls }
    fn _token_realms(this: This) -> Vec<String> { this.token_realms }
    fn _credentials(this: This) -> edge::registry::Credentials { this.credentials }
    fn _deadline(this: This) -> Duration { this.deadline }
    fn _request_timeout(this: This) -> Duration { this.request_timeout }
    fn _ca_file(this: This) -> Option<PathBuf> { this.ca_file }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use edge::registry::Place as This;
    const _: &[This] = &[This::Referrers];
    const _: fn(oci::Tag) -> This = This::Tag;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::RawManifest as This;
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _media_type(this: This) -> String { this.media_type }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Referrers as This;
    const _: &[This] = &[This::Unsupported];
    const _: fn(Vec<oci::Descriptor>) -> This = This::Listed;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Registry as This;
    async fn _call_blob(this: &This, repository: &oci::Repository, digest: oci::Digest, size: Option<u64>, limit: u64) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::blob(this, repository, digest, size, limit).await }
    async fn _call_attach(this: &This, by_api: bool, repository: &oci::Repository, subject: &oci::Descriptor, slot: &oci::Slot, bundle: &[u8], annotations: BTreeMap<String, String>) -> Result<edge::registry::Attached, edge::registry::Error> { This::attach(this, by_api, repository, subject, slot, bundle, annotations).await }
    async fn _call_collect(this: &This, repository: &oci::Repository, subject: oci::Digest, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::collect(this, repository, subject, slots, predicate_types).await }
    async fn _call_listed_slots(this: &This, repository: &oci::Repository) -> Result<Vec<oci::Slot>, edge::registry::Error> { This::listed_slots(this, repository).await }
    async fn _call_manifest(this: &This, reference: &oci::Reference) -> Result<Option<edge::registry::RawManifest>, edge::registry::Error> { This::manifest(this, reference).await }
    async fn _call_manifest_now(this: &This, reference: &oci::Reference) -> Result<Option<edge::registry::RawManifest>, edge::registry::Error> { This::manifest_now(this, reference).await }
    async fn _call_manifest_once(this: &This, reference: &oci::Reference, held: &edge::registry::Held) -> Result<Option<Arc<edge::registry::RawManifest>>, edge::registry::Error> { This::manifest_once(this, reference, held).await }
    async fn _call_digest_now(this: &This, reference: &oci::Reference) -> Result<Option<oci::Digest>, edge::registry::Error> { This::digest_now(this, reference).await }
    async fn _call_has(this: &This, reference: &oci::Reference) -> Result<bool, edge::registry::Error> { This::has(this, reference).await }
    async fn _call_push_manifest(this: &This, repository: &oci::Repository, media_type: &str, bytes: &[u8]) -> Result<oci::Digest, edge::registry::Error> { This::push_manifest(this, repository, media_type, bytes).await }
    async fn _call_pack(this: &This, repository: &oci::Repository, image: oci::Digest) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::pack(this, repository, image).await }
    async fn _call_attach_pack(this: &This, repository: &oci::Repository, image: oci::Digest, pack: &oci::Manifest) -> Result<oci::Tag, edge::registry::Error> { This::attach_pack(this, repository, image, pack).await }
    async fn _call_referrers(this: &This, repository: &oci::Repository, digest: oci::Digest) -> Result<edge::registry::Referrers, edge::registry::Error> { This::referrers(this, repository, digest).await }
    async fn _call_tags(this: &This, repository: &oci::Repository) -> Result<Option<BTreeSet<oci::Tag>>, edge::registry::Error> { This::tags(this, repository).await }
    async fn _call_push_blob(this: &This, repository: &oci::Repository, bytes: Vec<u8>) -> Result<oci::Digest, edge::registry::Error> { This::push_blob(this, repository, bytes).await }
    async fn _call_mount_blob(this: &This, into: &oci::Repository, from: &oci::Repository, digest: oci::Digest) -> Result<bool, edge::registry::Error> { This::mount_blob(this, into, from, digest).await }
    fn _call_new(options: edge::registry::Options) -> Result<This, edge::registry::Error> { This::new(options) }
    fn _call_with_deadline(this: &This, deadline: Duration) -> This { This::with_deadline(this, deadline) }
    fn _call_share(this: &This, parts: usize) -> This { This::share(this, parts) }
    fn _call_is_used_up(this: &This) -> bool { This::is_used_up(this) }
    fn _call_announce(this: &This, repository: &oci::Repository, access: edge::registry::Access) -> Result<(), edge::registry::Error> { This::announce(this, repository, access) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::registry::Reply as This;
    fn _status(this: This) -> u16 { this.status }
    fn _text(this: This) -> String { this.text }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Secret as This;
    fn _call_new(secret: impl Into<String>) -> This { This::new(secret) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Skipped as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::registry::Source as This;
    fn _call_login(host: &str, user: &str, password: edge::registry::Secret) -> This { This::login(host, user, password) }
    fn _call_variable(text: &str) -> Result<This, String> { This::variable(text) }
    fn _is() where This: Clone + Debug + FromStr + Send + Sync {}
};
const _: () = {
    use edge::registry::Untagged as This;
    const _: &[This] = &[This::Done, This::Absent];
    const _: fn(oci::Digest) -> This = This::Elsewhere;
    const _: fn(edge::registry::Reply) -> This = This::Cannot;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::service::Answer as This;
    fn _status(this: This) -> u16 { this.status }
    fn _location(this: This) -> Option<String> { this.location }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::service::Body as This;
    fn _content_type(this: This) -> &'static str { this.content_type }
    fn _accept(this: This) -> &'static str { this.accept }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::service::Service as This;
    fn _call_new(registry: &edge::registry::Registry) -> This { This::new(registry) }
    async fn _call_post(this: &This, url: &Url, body: &edge::service::Body) -> Result<edge::service::Answer, error::Error> { This::post(this, url, body).await }
    async fn _call_fetch(this: &This, url: &Url, limit: usize) -> Result<edge::service::Answer, error::Error> { This::fetch(this, url, limit).await }
    async fn _call_get(this: &This, url: &Url, bearer: Option<&edge::registry::Secret>) -> Result<edge::service::Answer, error::Error> { This::get(this, url, bearer).await }
    fn _is() where This: Clone + Send + Sync {}
};
const _: () = {
    use edge::service::Trouble as This;
    const _: &[This] = &[This::Unreachable, This::Timeout, This::Server, This::Refused, This::Malformed, This::TooLarge];
    fn _call_of(status: u16) -> This { This::of(status) }
    fn _call_with(this: This, message: impl Display) -> error::Error { This::with(this, message) }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = { fn _call_below(base: &Url, path: &str) -> Result<Url, error::Error> { quorate::edge::service::below(base, path) } };
const _: () = { fn _call_refused(url: &Url, status: u16, body: &[u8]) -> error::Error { quorate::edge::service::refused(url, status, body) } };
const _: () = {
    use edge::signer::KeyPair as This;
    fn _call_generate() -> Result<(This, String), error::Error> { This::generate() }
    fn _call_load(source: &edge::signer::KeySource, passphrase: &str) -> Result<This, error::Error> { This::load(source, passphrase) }
    fn _call_public<'it>(this: &'it This) -> &'it attestation::PublicKey { This::public(this) }
    fn _call_sign(this: &This, message: &[u8]) -> Result<Vec<u8>, error::Error> { This::sign(this, message) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::signer::KeySource as This;
    const _: fn(PathBuf) -> This = This::File;
    const _: fn(String) -> This = This::Environment;
    fn _call_is_token(this: &This) -> bool { This::is_token(this) }
    fn _call_is_key(this: &This) -> bool { This::is_key(this) }
    fn _is() where This: Clone + Debug + Display + Eq + From<OsString> + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::signing_config::Services as This;
    fn _fulcio(this: This) -> Option<Url> { this.fulcio }
    fn _logs(this: This) -> Vec<edge::log::Log> { this.logs }
    fn _tsas(this: This) -> Vec<Url> { this.tsas }
    fn _call_of(instance: edge::trust::Instance, now: Timestamp) -> Result<This, error::Error> { This::of(instance, now) }
    fn _call_from_json(text: &str, now: Timestamp) -> Result<This, error::Error> { This::from_json(text, now) }
    fn _call_timed(this: This) -> Result<This, error::Error> { This::timed(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::tags::CandidateTag as This;
    fn _call_new(tag: oci::Tag, rule: Option<&policy::ImageRule>) -> Result<This, error::Error> { This::new(tag, rule) }
    fn _call_tag<'it>(this: &'it This) -> &'it oci::Tag { This::tag(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::tags::Restore as This;
    fn _call_new(repository: &oci::Repository, tag: &oci::Tag, before: Arc<edge::registry::RawManifest>, ours: oci::Digest) -> This { This::new(repository, tag, before, ours) }
    fn _call_tag<'it>(this: &'it This) -> &'it oci::Tag { This::tag(this) }
    async fn _call_put_back(this: &This, registry: &edge::registry::Registry) -> Result<edge::tags::Restored, error::Error> { This::put_back(this, registry).await }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::tags::Restored as This;
    const _: &[This] = &[This::Back];
    const _: fn(Option<oci::Digest>) -> This = This::Elsewhere;
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_is_of_evidence(tag: &oci::Tag) -> bool { quorate::edge::tags::is_of_evidence(tag) } };
const _: () = { async fn _call_remove_candidate(registry: &edge::registry::Registry, repository: &oci::Repository, tag: &edge::tags::CandidateTag, digest: oci::Digest) -> Result<edge::registry::Untagged, error::Error> { quorate::edge::tags::remove_candidate(registry, repository, tag, digest).await } };
const _: () = { async fn _call_write_approved(registry: &edge::registry::Registry, approval: &policy::Approval, tag: &oci::Tag, before: Option<oci::Digest>, image: &policy::Candidate, interrupt: &edge::interrupt::Interrupt) -> Result<(), error::Error> { quorate::edge::tags::write_approved(registry, approval, tag, before, image, interrupt).await } };
const _: () = { async fn _call_write_candidates(registry: &edge::registry::Registry, repository: &oci::Repository, tags: &[edge::tags::CandidateTag], media_type: &str, bytes: &[u8]) -> Vec<Result<(), error::Error>> { quorate::edge::tags::write_candidates(registry, repository, tags, media_type, bytes).await } };
const _: () = { fn _call_nar_hash(path: &Path) -> io::Result<nix::NarHash> { quorate::edge::tree::nar_hash(path) } };
const _: () = { fn _call_store_path(path: &Path) -> io::Result<PathBuf> { quorate::edge::tree::store_path(path) } };
const _: () = {
    use edge::trust::Instance as This;
    const _: &[This] = &[This::PublicGood, This::Staging];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::trust::Roots as This;
    fn _call_new(registry: &edge::registry::Registry, offline: bool) -> This { This::new(registry, offline) }
    async fn _call_load(this: &This, source: &edge::trust::TrustSource, transparency: attestation::Transparency, note: impl Fn(&str)) -> Result<attestation::Trust, error::Error> { This::load(this, source, transparency, note).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::trust::TrustSource as This;
    const _: fn(edge::trust::Instance) -> This = This::Instance;
    const _: fn(PathBuf) -> This = This::File;
    const _: fn(Vec<u8>) -> This = This::Json;
    fn _Tuf_url(this: This) -> Option<Url> { if let This::Tuf { url, .. } = this { Some(url) } else { None } }
    fn _Tuf_root(this: This) -> Option<Vec<u8>> { if let This::Tuf { root, .. } = this { Some(root) } else { None } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_stamp(service: &edge::service::Service, url: &Url, signature: &[u8]) -> Result<Vec<u8>, error::Error> { quorate::edge::tsa::stamp(service, url, signature).await } };
const _: () = {
    use error::Error as This;
    fn _call_new(kind: error::Kind, message: impl Into<String>) -> This { This::new(kind, message) }
    fn _call_no(message: impl Into<String>) -> This { This::no(message) }
    fn _call_request(message: impl Into<String>) -> This { This::request(message) }
    fn _call_undecided(message: impl Into<String>) -> This { This::undecided(message) }
    fn _call_interrupted(message: impl Into<String>) -> This { This::interrupted(message) }
    fn _call_because(this: This, source: impl Into<Box<dyn Error + Send + Sync>>) -> This { This::because(this, source) }
    fn _call_hint(this: This, hint: impl Into<String>) -> This { This::hint(this, hint) }
    fn _call_kind(this: &This) -> error::Kind { This::kind(this) }
    fn _call_next<'it>(this: &'it This) -> Option<&'it str> { This::next(this) }
    fn _call_causes(this: &This) -> Vec<String> { This::causes(this) }
    fn _is() where This: Debug + Display + Error + From<edge::registry::Error> + Send + Sync {}
};
const _: () = {
    use error::Kind as This;
    const _: &[This] = &[This::No, This::Request, This::Undecided, This::Interrupted];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_init() -> Result<(), error::Error> { quorate::init() } };
const _: () = {
    use nix::NarHash as This;
    fn _call_from_bytes(hash: [u8; 32]) -> This { This::from_bytes(hash) }
    fn _call_to_base32(this: &This) -> String { This::to_base32(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: () = {
    use nix::archive::ArchiveError as This;
    const _: fn(oci::tar::TarError) -> This = This::Tar;
    fn _TooMuch_what(this: This) -> Option<&'static str> { if let This::TooMuch { what, .. } = this { Some(what) } else { None } }
    fn _TooMuch_limit(this: This) -> Option<usize> { if let This::TooMuch { limit, .. } = this { Some(limit) } else { None } }
    const _: fn(String) -> This = This::Twice;
    const _: fn(String) -> This = This::Absent;
    const _: fn(oci::json::JsonError) -> This = This::Json;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(usize) -> This = This::Images;
    const _: fn(oci::manifest::ManifestError) -> This = This::Config;
    fn _Layers_layers(this: This) -> Option<usize> { if let This::Layers { layers, .. } = this { Some(layers) } else { None } }
    fn _Layers_diff_ids(this: This) -> Option<usize> { if let This::Layers { diff_ids, .. } = this { Some(diff_ids) } else { None } }
    fn _Layer_path(this: This) -> Option<String> { if let This::Layer { path, .. } = this { Some(path) } else { None } }
    fn _Layer_found(this: This) -> Option<oci::Digest> { if let This::Layer { found, .. } = this { Some(found) } else { None } }
    fn _Layer_wanted(this: This) -> Option<oci::Digest> { if let This::Layer { wanted, .. } = this { Some(wanted) } else { None } }
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::json::JsonError> + From<oci::manifest::ManifestError> + From<oci::tar::TarError> + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::archive::ArchiveReader as This;
    fn _call_take(this: &mut This, bytes: &[u8]) -> Result<(), nix::archive::ArchiveError> { This::take(this, bytes) }
    fn _call_finish(this: This) -> Result<nix::archive::Archived, nix::archive::ArchiveError> { This::finish(this) }
    fn _is() where This: Default + Send + Sync {}
};
const _: () = {
    use nix::archive::Archived as This;
    fn _config(this: This) -> oci::Config { this.config }
    fn _config_bytes(this: This) -> Vec<u8> { this.config_bytes }
    fn _layers(this: This) -> Vec<nix::archive::ArchivedLayer> { this.layers }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::archive::ArchivedLayer as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _offset(this: This) -> u64 { this.offset }
    fn _size(this: This) -> u64 { this.size }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_decode(text: &str) -> Option<Vec<u8>> { quorate::nix::base32::decode(text) } };
const _: () = { fn _call_encode(bytes: &[u8]) -> String { quorate::nix::base32::encode(bytes) } };
const _: fn(nix::hash::NarHash) -> nix::NarHash = |it| it;
const _: () = {
    use nix::hash::NarHashError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::header::Kind as This;
    const _: &[This] = &[This::Directory];
    const _: fn(u64) -> This = This::File;
    const _: fn(Vec<u8>) -> This = This::Symlink;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::header::Rights as This;
    fn _mode(this: This) -> u32 { this.mode }
    fn _uid(this: This) -> u32 { this.uid }
    fn _gid(this: This) -> u32 { this.gid }
    fn _uname(this: This) -> String { this.uname }
    fn _gname(this: This) -> String { this.gname }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_header(path: &[u8], kind: &nix::header::Kind, rights: &nix::header::Rights) -> Vec<u8> { quorate::nix::header::header(path, kind, rights) } };
const _: () = {
    use nix::image::Image as This;
    fn _config(this: This) -> oci::Config { this.config }
    fn _config_bytes(this: This) -> Vec<u8> { this.config_bytes }
    fn _layers(this: This) -> Vec<nix::image::Layer> { this.layers }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use nix::image::ImageError as This;
    const _: &[This] = &[This::Empty];
    const _: fn(oci::json::JsonError) -> This = This::Json;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(u64) -> This = This::Version;
    const _: fn(oci::Digest) -> This = This::Layer;
    const _: fn(oci::Digest, oci::Digest) -> This = This::DiffId;
    const _: fn(nix::layer::LayerError) -> This = This::Paths;
    const _: fn(oci::manifest::ManifestError) -> This = This::Config;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<nix::layer::LayerError> + From<oci::json::JsonError> + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::image::Layer as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _size(this: This) -> Option<u64> { this.size }
    fn _media_type(this: This) -> String { this.media_type }
    fn _content(this: This) -> nix::image::LayerContent { this.content }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use nix::image::LayerContent as This;
    const _: fn(String) -> This = This::File;
    const _: fn(Vec<nix::layer::StorePath>) -> This = This::Paths;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { fn _call_config(bytes: &[u8]) -> Result<oci::Config, nix::image::ImageError> { quorate::nix::image::config(bytes) } };
const _: () = { fn _call_image(bytes: &[u8]) -> Result<nix::image::Image, nix::image::ImageError> { quorate::nix::image::image(bytes) } };
const _: () = {
    use nix::layer::Entries as This;
    fn _call_add(this: &mut This, from: &nix::layer::StorePath, source: &[u8], kind: nix::header::Kind, mode: u32) -> Result<(), nix::layer::LayerError> { This::add(this, from, source, kind, mode) }
    fn _call_write<E>(this: &This, write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>) -> Result<(), E> { This::write(this, write) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use nix::layer::LayerError as This;
    const _: &[This] = &[This::TooMany];
    fn _Options_path(this: This) -> Option<String> { if let This::Options { path, .. } = this { Some(path) } else { None } }
    fn _Options_why(this: This) -> Option<String> { if let This::Options { why, .. } = this { Some(why) } else { None } }
    const _: fn(String) -> This = This::Twice;
    const _: fn(String) -> This = This::Path;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::layer::StorePath as This;
    fn _path(this: This) -> String { this.path }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use nix::nar::NarHasher as This;
    fn _call_file(this: &mut This, executable: bool, length: u64) { This::file(this, executable, length) }
    fn _call_content(this: &mut This, bytes: &[u8]) { This::content(this, bytes) }
    fn _call_end_file(this: &mut This, length: u64) { This::end_file(this, length) }
    fn _call_symlink(this: &mut This, target: &[u8]) { This::symlink(this, target) }
    fn _call_directory(this: &mut This) { This::directory(this) }
    fn _call_entry(this: &mut This, name: &[u8]) { This::entry(this, name) }
    fn _call_end_entry(this: &mut This) { This::end_entry(this) }
    fn _call_end(this: &mut This) { This::end(this) }
    fn _call_finish(this: This) -> nix::NarHash { This::finish(this) }
    fn _is() where This: Default + Send + Sync {}
};
const _: () = {
    use oci::Annotations as This;
    fn _call_add(this: &mut This, text: &str) -> Result<(), oci::annotations::AnnotationError> { This::add(this, text) }
    fn _call_add_to_index(this: &mut This, key: &str, value: String) -> Result<(), oci::annotations::AnnotationError> { This::add_to_index(this, key, value) }
    fn _call_fill(this: &mut This, other: This) { This::fill(this, other) }
    fn _call_index<'it>(this: &'it This) -> &'it BTreeMap<String, String> { This::index(this) }
    fn _call_descriptor(this: &This, platform: &oci::Platform) -> BTreeMap<String, String> { This::descriptor(this, platform) }
    fn _call_platforms<'it>(this: &'it This) -> impl Iterator<Item = &'it oci::Platform> { This::platforms(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Config as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _platform(this: This) -> oci::Platform { this.platform }
    fn _has_variant(this: This) -> bool { this.has_variant }
    fn _diff_ids(this: This) -> Vec<oci::Digest> { this.diff_ids }
    fn _labels(this: This) -> BTreeMap<String, String> { this.labels }
    const _: u64 = This::MAX_BYTES;
    fn _call_parse(bytes: &[u8]) -> Result<This, oci::manifest::ManifestError> { This::parse(bytes) }
    fn _call_fits(this: &This, platform: &oci::Platform) -> bool { This::fits(this, platform) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Descriptor as This;
    fn _media_type(this: This) -> String { this.media_type }
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _size(this: This) -> u64 { this.size }
    fn _platform(this: This) -> Option<oci::Platform> { this.platform }
    fn _artifact_type(this: This) -> Option<String> { this.artifact_type }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _data(this: This) -> Option<Vec<u8>> { this.data }
    fn _has_urls(this: This) -> bool { this.has_urls }
    fn _call_of(media_type: &str, bytes: &[u8]) -> This { This::of(media_type, bytes) }
    fn _call_names(this: &This, bytes: &[u8]) -> bool { This::names(this, bytes) }
    fn _call_bare(this: &This) -> This { This::bare(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Digest as This;
    fn _call_of(bytes: &[u8]) -> This { This::of(bytes) }
    fn _call_from_bytes(hash: [u8; 32]) -> This { This::from_bytes(hash) }
    fn _call_from_hex(hex: &str) -> Result<This, oci::digest::DigestError> { This::from_hex(hex) }
    fn _call_hex(this: &This) -> String { This::hex(this) }
    fn _call_as_bytes<'it>(this: &'it This) -> &'it [u8; 32] { This::as_bytes(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: () = {
    use oci::ImageIndex as This;
    fn _media_type(this: This) -> String { this.media_type }
    fn _manifests(this: This) -> Vec<oci::Descriptor> { this.manifests }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _call_child<'it>(this: &'it This, platform: &oci::Platform) -> Result<&'it oci::Descriptor, oci::index::IndexError> { This::child(this, platform) }
    fn _call_parse(bytes: Vec<u8>) -> Result<This, oci::index::IndexError> { This::parse(bytes) }
    fn _call_assemble(children: Vec<oci::Descriptor>, annotations: BTreeMap<String, String>) -> Result<This, oci::index::IndexError> { This::assemble(children, annotations) }
    fn _call_bytes<'it>(this: &'it This) -> &'it [u8] { This::bytes(this) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_descriptor(this: &This) -> oci::Descriptor { This::descriptor(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Manifest as This;
    fn _media_type(this: This) -> String { this.media_type }
    fn _artifact_type(this: This) -> Option<String> { this.artifact_type }
    fn _config(this: This) -> oci::Descriptor { this.config }
    fn _layers(this: This) -> Vec<oci::Descriptor> { this.layers }
    fn _subject(this: This) -> Option<oci::Descriptor> { this.subject }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _call_parse(bytes: Vec<u8>) -> Result<This, oci::manifest::ManifestError> { This::parse(bytes) }
    fn _call_image(config: oci::Descriptor, layers: Vec<oci::Descriptor>) -> Result<This, oci::manifest::ManifestError> { This::image(config, layers) }
    fn _call_artifact(artifact_type: &str, layer: oci::Descriptor, subject: &oci::Descriptor, annotations: BTreeMap<String, String>) -> Result<This, oci::manifest::ManifestError> { This::artifact(artifact_type, layer, subject, annotations) }
    fn _call_artifact_of(artifact_type: &str, layers: Vec<oci::Descriptor>, subject: &oci::Descriptor, annotations: BTreeMap<String, String>) -> Result<This, oci::manifest::ManifestError> { This::artifact_of(artifact_type, layers, subject, annotations) }
    fn _call_bytes<'it>(this: &'it This) -> &'it [u8] { This::bytes(this) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_descriptor(this: &This) -> oci::Descriptor { This::descriptor(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Place as This;
    const _: fn(oci::Reference) -> This = This::Registry;
    const _: fn(oci::place::LayoutReference) -> This = This::Layout;
    fn _call_store(this: &This) -> oci::Store { This::store(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Platform as This;
    fn _call_new(os: &str, architecture: &str, variant: Option<&str>) -> Result<This, oci::platform::PlatformError> { This::new(os, architecture, variant) }
    fn _call_os<'it>(this: &'it This) -> &'it str { This::os(this) }
    fn _call_architecture<'it>(this: &'it This) -> &'it str { This::architecture(this) }
    fn _call_variant<'it>(this: &'it This) -> Option<&'it str> { This::variant(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Reference as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _target(this: This) -> oci::Target { this.target }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Repository as This;
    fn _call_host<'it>(this: &'it This) -> &'it str { This::host(this) }
    fn _call_path<'it>(this: &'it This) -> &'it str { This::path(this) }
    fn _call_at_tag(this: &This, tag: oci::Tag) -> oci::Reference { This::at_tag(this, tag) }
    fn _call_at_digest(this: &This, digest: oci::Digest) -> oci::Reference { This::at_digest(this, digest) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Slot as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Store as This;
    const _: fn(oci::Repository) -> This = This::Repository;
    const _: fn(PathBuf) -> This = This::Layout;
    fn _is() where This: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::System as This;
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _call_platform(this: &This) -> oci::Platform { This::platform(this) }
    fn _call_suffix(this: &This) -> &'static str { This::suffix(this) }
    fn _call_machine(this: This) -> oci::layer::Machine { This::machine(this) }
    fn _call_for_platform(platform: &oci::Platform) -> Option<This> { This::for_platform(platform) }
    fn _call_named_in(attribute: &str) -> bool { This::named_in(attribute) }
    fn _call_from_suffix(suffix: &str) -> Result<This, oci::platform::PlatformError> { This::from_suffix(suffix) }
    fn _call_from_tag_suffix(tag: &str) -> Option<This> { This::from_tag_suffix(tag) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + FromStr + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Tag as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::Target as This;
    const _: fn(oci::Tag) -> This = This::Tag;
    const _: fn(oci::Digest) -> This = This::Digest;
    fn _is() where This: Clone + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::annotations::AnnotationError as This;
    const _: &[This] = &[This::Form, This::IndexPlatform];
    const _: fn(String) -> This = This::Level;
    const _: fn(String) -> This = This::OutOfReach;
    const _: fn(oci::platform::PlatformError) -> This = This::Platform;
    const _: fn(String) -> This = This::Twice;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::platform::PlatformError> + PartialEq + Send + Sync {}
};
const _: fn(oci::annotations::Annotations) -> oci::Annotations = |it| it;
const _: fn(oci::descriptor::Descriptor) -> oci::Descriptor = |it| it;
const _: () = {
    use oci::descriptor::DescriptorError as This;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(oci::platform::PlatformError) -> This = This::Platform;
    const _: fn(oci::Digest) -> This = This::Data;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::platform::PlatformError> + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::difference::Cause as This;
    const _: &[This] = &[This::Unknown, This::Files, This::Permissions, This::Fields, This::StorePath, This::Timestamps, This::Order, This::Headers, This::Compression];
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::difference::Contents as This;
    fn _call_take(this: &mut This, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::take(this, bytes) }
    fn _call_finish(this: This) -> Result<oci::difference::Files, oci::tar::TarError> { This::finish(this) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use oci::difference::Difference as This;
    fn _cause(this: This) -> oci::difference::Cause { this.cause }
    fn _at(this: This) -> String { this.at }
    fn _ours(this: This) -> String { this.ours }
    fn _theirs(this: This) -> String { this.theirs }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::difference::Files as This;
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = { fn _call_archives(ours: &oci::difference::Files, theirs: &oci::difference::Files) -> oci::difference::Difference { quorate::oci::difference::archives(ours, theirs) } };
const _: () = { fn _call_fields(what: &str, ours: &Value, theirs: &Value) -> Vec<oci::difference::Difference> { quorate::oci::difference::fields(what, ours, theirs) } };
const _: fn(oci::digest::Digest) -> oci::Digest = |it| it;
const _: () = {
    use oci::digest::DigestError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::DockerMetadata as This;
    fn _tags(this: This) -> Vec<oci::Tag> { this.tags }
    fn _annotations(this: This) -> oci::Annotations { this.annotations }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _call_parse(bytes: &[u8], repository: &oci::Repository) -> Result<This, oci::handover::HandoverError> { This::parse(bytes, repository) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::EnvFile as This;
    fn _image_name(this: This) -> String { this.image_name }
    fn _call_is_for(this: &This, repository: &oci::Repository) -> bool { This::is_for(this, repository) }
    fn _call_source(this: &This, repository: &oci::Repository) -> Result<oci::handover::Source, oci::handover::HandoverError> { This::source(this, repository) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::HandoverError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::Plan as This;
    fn _sources(this: This) -> Vec<oci::handover::Source> { this.sources }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _call_parse(bytes: &[u8], repository: &oci::Repository, tag: Option<&oci::Tag>) -> Result<This, oci::handover::HandoverError> { This::parse(bytes, repository, tag) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::Source as This;
    fn _place(this: This) -> oci::Place { this.place }
    fn _stated(this: This) -> oci::handover::Stated { this.stated }
    fn _is() where This: Clone + Debug + Eq + From<oci::Place> + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::Stated as This;
    fn _platform(this: This) -> Option<oci::Platform> { this.platform }
    fn _media_type(this: This) -> Option<String> { this.media_type }
    fn _size(this: This) -> Option<u64> { this.size }
    fn _annotations(this: This) -> BTreeMap<String, String> { this.annotations }
    fn _is() where This: Clone + Debug + Default + Eq + From<&'static oci::Descriptor> + PartialEq + Send + Sync {}
};
const _: () = { fn _call_descriptor(bytes: &[u8], repository: &oci::Repository) -> Result<oci::handover::Source, oci::handover::HandoverError> { quorate::oci::handover::descriptor(bytes, repository) } };
const _: () = { fn _call_digest_name(name: &str, size: u64, repository: &oci::Repository) -> Result<oci::handover::Source, oci::handover::HandoverError> { quorate::oci::handover::digest_name(name, size, repository) } };
const _: () = { fn _call_env(bytes: &[u8]) -> Result<oci::handover::EnvFile, oci::handover::HandoverError> { quorate::oci::handover::env(bytes) } };
const _: fn(oci::index::ImageIndex) -> oci::ImageIndex = |it| it;
const _: () = {
    use oci::index::IndexError as This;
    const _: &[This] = &[This::Empty];
    const _: fn(oci::json::JsonError) -> This = This::Json;
    const _: fn(String) -> This = This::Malformed;
    const _: fn(u64) -> This = This::SchemaVersion;
    const _: fn(String) -> This = This::MediaType;
    const _: fn(oci::descriptor::DescriptorError) -> This = This::Descriptor;
    const _: fn(oci::Platform) -> This = This::DuplicatePlatform;
    const _: fn(oci::Digest) -> This = This::DuplicateDigest;
    const _: fn(oci::Digest) -> This = This::NoPlatform;
    const _: fn(oci::Platform) -> This = This::Absent;
    const _: fn(oci::Platform) -> This = This::Ambiguous;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::descriptor::DescriptorError> + From<oci::json::JsonError> + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::json::JsonError as This;
    const _: fn(String) -> This = This::Syntax;
    fn _LookAlike_found(this: This) -> Option<String> { if let This::LookAlike { found, .. } = this { Some(found) } else { None } }
    fn _LookAlike_known(this: This) -> Option<&'static str> { if let This::LookAlike { known, .. } = this { Some(known) } else { None } }
    fn _LookAlike_path(this: This) -> Option<String> { if let This::LookAlike { path, .. } = this { Some(path) } else { None } }
    fn _Unknown_found(this: This) -> Option<String> { if let This::Unknown { found, .. } = this { Some(found) } else { None } }
    fn _Unknown_path(this: This) -> Option<String> { if let This::Unknown { path, .. } = this { Some(path) } else { None } }
    fn _List_path(this: This) -> Option<String> { if let This::List { path, .. } = this { Some(path) } else { None } }
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::json::Shape as This;
    const _: &[This] = &[This::Any];
    const _: fn(&'static oci::json::Shape) -> This = This::List;
    const _: fn(&'static [(&'static str, oci::json::Shape)]) -> This = This::Closed;
    const _: fn(&'static [(&'static str, oci::json::Shape)]) -> This = This::Open;
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = { fn _call_check(value: &Value, shape: &oci::json::Shape) -> Result<(), oci::json::JsonError> { quorate::oci::json::check(value, shape) } };
const _: () = { fn _call_parse(bytes: &[u8], shape: &oci::json::Shape) -> Result<Value, oci::json::JsonError> { quorate::oci::json::parse(bytes, shape) } };
const _: () = {
    use oci::layer::Machine as This;
    fn _number(this: This) -> u16 { this.number }
    fn _wide(this: This) -> bool { this.wide }
    fn _little(this: This) -> bool { this.little }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::layer::Programs as This;
    fn _call_take(this: &mut This, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::take(this, bytes) }
    fn _call_finish(this: This) -> Result<BTreeMap<oci::layer::Machine, String>, oci::tar::TarError> { This::finish(this) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: fn(oci::manifest::Config) -> oci::Config = |it| it;
const _: fn(oci::manifest::Manifest) -> oci::Manifest = |it| it;
const _: () = {
    use oci::manifest::ManifestError as This;
    const _: fn(oci::json::JsonError) -> This = This::Json;
    fn _Malformed_what(this: This) -> Option<&'static str> { if let This::Malformed { what, .. } = this { Some(what) } else { None } }
    fn _Malformed_why(this: This) -> Option<String> { if let This::Malformed { why, .. } = this { Some(why) } else { None } }
    const _: fn(u64) -> This = This::SchemaVersion;
    const _: fn(String) -> This = This::MediaType;
    const _: fn(oci::descriptor::DescriptorError) -> This = This::Descriptor;
    const _: fn(oci::platform::PlatformError) -> This = This::Platform;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::descriptor::DescriptorError> + From<oci::json::JsonError> + From<oci::platform::PlatformError> + PartialEq + Send + Sync {}
};
const _: &&'static str = &oci::media_type::BUNDLE;
const _: &&'static str = &oci::media_type::CONFIG;
const _: &&'static str = &oci::media_type::DOCKER_CONFIG;
const _: &&'static str = &oci::media_type::DOCKER_INDEX;
const _: &&'static str = &oci::media_type::DOCKER_MANIFEST;
const _: &&'static str = &oci::media_type::EMPTY;
const _: &&'static str = &oci::media_type::INDEX;
const _: &&'static str = &oci::media_type::LAYER;
const _: &&'static str = &oci::media_type::LAYER_GZIP;
const _: &&'static str = &oci::media_type::LAYER_ZSTD;
const _: &&'static str = &oci::media_type::MANIFEST;
const _: &&'static str = &oci::media_type::PACK;
const _: () = { fn _call_is_config(media_type: &str) -> bool { quorate::oci::media_type::is_config(media_type) } };
const _: () = { fn _call_is_index(media_type: &str) -> bool { quorate::oci::media_type::is_index(media_type) } };
const _: () = { fn _call_is_manifest(media_type: &str) -> bool { quorate::oci::media_type::is_manifest(media_type) } };
const _: &usize = &oci::pack::MAX_BYTES;
const _: () = {
    use oci::pack::PackError as This;
    const _: &[This] = &[This::OtherType, This::NoImage];
    const _: fn(oci::manifest::ManifestError) -> This = This::Malformed;
    const _: fn(usize) -> This = This::TooLarge;
    const _: fn(usize) -> This = This::TooMany;
    const _: fn(oci::Digest) -> This = This::NotInlined;
    const _: fn(oci::Digest) -> This = This::OtherImage;
    fn _call_reason(this: &This) -> &'static str { This::reason(this) }
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::pack::Part as This;
    fn _media_type(this: This) -> String { this.media_type }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::pack::Parts as This;
    fn _root(this: This) -> oci::pack::Part { this.root }
    fn _children(this: This) -> BTreeMap<oci::Digest, oci::pack::Part> { this.children }
    fn _bundles(this: This) -> BTreeMap<oci::Digest, Arc<[u8]>> { this.bundles }
    fn _call_of(media_type: &str, bytes: Vec<u8>) -> This { This::of(media_type, bytes) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_add_child(this: &mut This, part: oci::pack::Part) { This::add_child(this, part) }
    fn _call_add_bundle(this: &mut This, bytes: impl Into<Arc<[u8]>>) { This::add_bundle(this, bytes) }
    fn _call_child<'it>(this: &'it This, digest: oci::Digest) -> Option<&'it [u8]> { This::child(this, digest) }
    fn _call_pack(this: &This) -> Result<oci::Manifest, oci::pack::PackError> { This::pack(this) }
    fn _call_unpack(bytes: Vec<u8>) -> Result<This, oci::pack::PackError> { This::unpack(bytes) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::place::Entry as This;
    const _: &[This] = &[This::Only];
    const _: fn(oci::Tag) -> This = This::Named;
    const _: fn(oci::Digest) -> This = This::Digest;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: &&'static str = &oci::place::LAYOUT_SCHEME;
const _: () = {
    use oci::place::LayoutReference as This;
    fn _path(this: This) -> PathBuf { this.path }
    fn _entry(this: This) -> oci::place::Entry { this.entry }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: fn(oci::place::Place) -> oci::Place = |it| it;
const _: fn(oci::place::Store) -> oci::Store = |it| it;
const _: fn(oci::platform::Platform) -> oci::Platform = |it| it;
const _: () = {
    use oci::platform::PlatformError as This;
    const _: fn(String) -> This = This::System;
    const _: fn(String) -> This = This::Suffix;
    const _: fn(String) -> This = This::Platform;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(oci::platform::System) -> oci::System = |it| it;
const _: fn(oci::reference::Reference) -> oci::Reference = |it| it;
const _: () = {
    use oci::reference::ReferenceError as This;
    const _: fn(String) -> This = This::NoHost;
    const _: fn(String) -> This = This::Host;
    const _: fn(String) -> This = This::Path;
    const _: fn(String) -> This = This::NoTarget;
    const _: fn(String) -> This = This::Tag;
    const _: fn(oci::digest::DigestError) -> This = This::Digest;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::digest::DigestError> + PartialEq + Send + Sync {}
};
const _: fn(oci::reference::Repository) -> oci::Repository = |it| it;
const _: fn(oci::reference::Tag) -> oci::Tag = |it| it;
const _: fn(oci::reference::Target) -> oci::Target = |it| it;
const _: () = {
    use oci::release::Expected as This;
    fn _platforms(this: This) -> Option<oci::release::Platforms> { this.platforms }
    fn _commit(this: This) -> Option<String> { this.commit }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use oci::release::Fault as This;
    const _: &[This] = &[This::NotAnImage, This::Malformed, This::Nested, This::SuffixMismatch, This::PlatformMismatch, This::DescriptorMismatch, This::PlatformUnknown, This::DuplicatePlatform, This::DuplicateDigest, This::PlatformMissing, This::PlatformExtra, This::RevisionMissing, This::RevisionMismatch, This::RevisionsDiffer, This::Content, This::Programs, This::AnnotationPlatform];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::release::Flattened as This;
    fn _images(this: This) -> Vec<oci::Descriptor> { this.images }
    fn _attestations(this: This) -> Vec<oci::Descriptor> { this.attestations }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::release::Image as This;
    fn _place(this: This) -> oci::Place { this.place }
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::Config { this.config }
    fn _call_new(place: &oci::Place, stated: &[&oci::handover::Stated], manifest: oci::Manifest, config: Option<&[u8]>) -> Result<This, oci::release::Refusal> { This::new(place, stated, manifest, config) }
    fn _call_runs(this: &This, programs: &BTreeMap<oci::layer::Machine, String>) -> Result<(), oci::release::Refusal> { This::runs(this, programs) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use oci::release::Platforms as This;
    fn _required(this: This) -> BTreeSet<oci::Platform> { this.required }
    fn _optional(this: This) -> BTreeSet<oci::Platform> { this.optional }
    fn _by(this: This) -> &'static str { this.by }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use oci::release::Refusal as This;
    fn _fault(this: This) -> oci::release::Fault { this.fault }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_absent(place: &oci::Place, part: oci::Digest) -> oci::release::Refusal { quorate::oci::release::absent(place, part) } };
const _: () = { fn _call_as_stated(place: &oci::Place, stated: &oci::handover::Stated, media_type: &str, size: usize) -> Result<(), oci::release::Refusal> { quorate::oci::release::as_stated(place, stated, media_type, size) } };
const _: () = { fn _call_assemble(images: &[oci::release::Image], expected: &oci::release::Expected, annotations: &oci::Annotations) -> Result<(oci::ImageIndex, Vec<oci::Place>), oci::release::Refusal> { quorate::oci::release::assemble(images, expected, annotations) } };
const _: () = { fn _call_flatten(place: &oci::Place, bytes: Vec<u8>) -> Result<oci::release::Flattened, oci::release::Refusal> { quorate::oci::release::flatten(place, bytes) } };
const _: () = { fn _call_manifest(place: &oci::Place, bytes: Vec<u8>) -> Result<oci::Manifest, oci::release::Refusal> { quorate::oci::release::manifest(place, bytes) } };
const _: fn(oci::slot::Slot) -> oci::Slot = |it| it;
const _: () = {
    use oci::slot::SlotError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::Attributes as This;
    fn _mode(this: This) -> u64 { this.mode }
    fn _owner(this: This) -> (u64, u64) { this.owner }
    fn _mtime(this: This) -> String { this.mtime }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::Entry as This;
    fn _path(this: This) -> String { this.path }
    fn _kind(this: This) -> oci::tar::Kind { this.kind }
    fn _size(this: This) -> u64 { this.size }
    fn _offset(this: This) -> u64 { this.offset }
    fn _attributes(this: This) -> oci::tar::Attributes { this.attributes }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::Kind as This;
    const _: &[This] = &[This::Other];
    fn _File_executable(this: This) -> Option<bool> { if let This::File { executable, .. } = this { Some(executable) } else { None } }
    const _: fn(String) -> This = This::Symlink;
    const _: fn(String) -> This = This::Link;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::Reader as This;
    fn _call_new<V: oci::tar::Visit>(visitor: V) -> This<V> { This::new(visitor) }
    fn _call_visitor<'it, V: oci::tar::Visit>(this: &'it This<V>) -> &'it V { This::visitor(this) }
    fn _call_take<V: oci::tar::Visit>(this: &mut This<V>, bytes: &[u8]) -> Result<(), oci::tar::TarError> { This::take(this, bytes) }
    fn _call_finish<V: oci::tar::Visit>(this: This<V>) -> Result<V, oci::tar::TarError> { This::finish(this) }
};
const _: () = {
    use oci::tar::TarError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    struct _Mine;
    impl oci::tar::Visit for _Mine {
        fn entry(&mut self, entry: oci::tar::Entry) { unreachable!() }
        fn content(&mut self, bytes: &[u8]) { unreachable!() }
        fn end(&mut self) { unreachable!() }
    }
};
const _: () = {
    use ops::assemble::Request as This;
    fn _store(this: This) -> oci::Store { this.store }
    fn _tags(this: This) -> Vec<edge::tags::CandidateTag> { this.tags }
    fn _sources(this: This) -> Vec<oci::handover::Source> { this.sources }
    fn _expected(this: This) -> oci::release::Expected { this.expected }
    fn _annotations(this: This) -> oci::Annotations { this.annotations }
    fn _check_content(this: This) -> bool { this.check_content }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, request: ops::assemble::Request) -> Result<report::assemble::Report, error::Error> { quorate::ops::assemble::run(registry, request).await } };
const _: () = {
    use ops::attest::Request as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _builds(this: This) -> Vec<attestation::Build> { this.builds }
    fn _store(this: This) -> oci::Repository { this.store }
    fn _slot(this: This) -> oci::Slot { this.slot }
    fn _record_dissent(this: This) -> bool { this.record_dissent }
    fn _again(this: This) -> bool { this.again }
    fn _attach(this: This) -> bool { this.attach }
    fn _bundle_out(this: This) -> Option<PathBuf> { this.bundle_out }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use ops::attest::Signed as This;
    fn _image(this: This<'static>) -> oci::Reference { this.image }
    fn _bundle(this: This<'static>) -> Vec<u8> { this.bundle }
    fn _again(this: This<'static>) -> bool { this.again }
    fn _store(this: This<'static>) -> oci::Repository { this.store }
    fn _may_sign(this: This<'static>) -> Vec<(&'static attestation::MaySign, &'static attestation::Trust)> { this.may_sign }
    fn _policy(this: This<'static>) -> Option<&'static policy::Policy> { this.policy }
    fn _slot(this: This<'static>) -> Option<oci::Slot> { this.slot }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = { async fn _call_attach_signed(registry: &edge::registry::Registry, request: &ops::attest::Signed<'_>, warn: impl Fn(&str)) -> Result<report::attest::Report, error::Error> { quorate::ops::attest::attach_signed(registry, request, warn).await } };
const _: () = { async fn _call_run(registry: &edge::registry::Registry, signing: &ops::sign::Signing<'_>, request: &ops::attest::Request, warn: impl Fn(&str)) -> Result<Vec<report::attest::Report>, error::Error> { quorate::ops::attest::run(registry, signing, request, warn).await } };
const _: () = { fn _call_slot_of(builder: &str) -> Result<oci::Slot, error::Error> { quorate::ops::attest::slot_of(builder) } };
const _: () = {
    use ops::inspect::Request as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _policy(this: This) -> Option<policy::Policy> { this.policy }
    fn _trusts(this: This) -> Option<attestation::Trusts> { this.trusts }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, request: &ops::inspect::Request) -> Result<report::inspect::Inspected, error::Error> { quorate::ops::inspect::run(registry, request).await } };
const _: () = {
    use ops::pack::Request as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _raised(this: This) -> Option<policy::Bar> { this.raised }
    fn _commit(this: This) -> Option<attestation::Commit> { this.commit }
    fn _attach(this: This) -> bool { this.attach }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, request: &ops::pack::Request, keep: impl FnOnce(&[u8]) -> Result<(), error::Error>) -> Result<report::pack::Report, error::Error> { quorate::ops::pack::run(registry, policy, trusts, request, keep).await } };
const _: () = {
    use ops::promote::Request as This;
    fn _image(this: This<'static>) -> oci::Reference { this.image }
    fn _evidence_from(this: This<'static>) -> Vec<oci::Repository> { this.evidence_from }
    fn _to(this: This<'static>) -> Option<oci::Repository> { this.to }
    fn _tags(this: This<'static>) -> Vec<oci::Tag> { this.tags }
    fn _raised(this: This<'static>) -> Option<policy::Bar> { this.raised }
    fn _commit(this: This<'static>) -> Option<attestation::Commit> { this.commit }
    fn _old(this: This<'static>) -> BTreeMap<oci::Tag, policy::moves::Old> { this.old }
    fn _allow(this: This<'static>) -> policy::moves::Allowances { this.allow }
    fn _wait(this: This<'static>) -> Option<Duration> { this.wait }
    fn _look(this: This<'static>) -> Duration { this.look }
    fn _copying(this: This<'static>) -> Duration { this.copying }
    fn _recording(this: This<'static>) -> Option<ops::record::Recording<'static>> { this.recording }
    fn _journal(this: This<'static>) -> Option<PathBuf> { this.journal }
    fn _untag(this: This<'static>) -> Vec<edge::tags::CandidateTag> { this.untag }
    fn _dry_run(this: This<'static>) -> bool { this.dry_run }
    fn _interrupt(this: This<'static>) -> &'static edge::interrupt::Interrupt { this.interrupt }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, request: &ops::promote::Request<'_>, tell: &(dyn Fn(&str) + Sync)) -> Result<report::promote::Report, error::Error> { quorate::ops::promote::run(registry, policy, trusts, request, tell).await } };
const _: () = {
    use ops::push::Request as This;
    fn _source(this: This) -> edge::built::Built { this.source }
    fn _targets(this: This) -> Vec<(oci::Repository, Vec<oci::Tag>)> { this.targets }
    fn _suffix(this: This) -> Option<ops::push::Suffix> { this.suffix }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _how(this: This) -> edge::outgoing::How { this.how }
    fn _policy(this: This) -> Option<policy::Policy> { this.policy }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use ops::push::Suffix as This;
    const _: &[This] = &[This::Architecture, This::System];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, request: &ops::push::Request) -> Result<report::push::Report, error::Error> { quorate::ops::push::run(registry, request).await } };
const _: () = {
    use ops::record::Recording as This;
    fn _signing(this: This<'static>) -> ops::sign::Signing<'static> { this.signing }
    fn _verifier(this: This<'static>) -> attestation::Verifier { this.verifier }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = { fn _call_gate(policy: &policy::Policy, signer: &attestation::MaySign) -> Result<(), error::Error> { quorate::ops::record::gate(policy, signer) } };
const _: () = {
    use ops::sign::Hand as This;
    const _: fn(edge::signer::KeyPair) -> This = This::Key;
    const _: fn(edge::fulcio::Keyless) -> This = This::Keyless;
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use ops::sign::Signing as This;
    fn _hand(this: This<'static>) -> ops::sign::Hand { this.hand }
    fn _services(this: This<'static>) -> &'static edge::signing_config::Services { this.services }
    fn _service(this: This<'static>) -> &'static edge::service::Service { this.service }
    fn _trust(this: This<'static>) -> &'static attestation::Trust { this.trust }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = {
    use ops::verify::Request as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _source(this: This) -> ops::verify::Source { this.source }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _bundles(this: This) -> edge::files::Bundles { this.bundles }
    fn _platforms(this: This) -> BTreeSet<oci::Platform> { this.platforms }
    fn _raised(this: This) -> Option<policy::Bar> { this.raised }
    fn _commit(this: This) -> Option<attestation::Commit> { this.commit }
    fn _explain(this: This) -> bool { this.explain }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use ops::verify::Source as This;
    const _: &[This] = &[This::Registry, This::AttachedPack];
    const _: fn(oci::pack::Parts) -> This = This::Pack;
    const _: fn(PathBuf) -> This = This::Layout;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, request: &ops::verify::Request) -> Result<report::verdict::Verified, error::Error> { quorate::ops::verify::run(registry, policy, trusts, request).await } };
const _: () = {
    use policy::Approval as This;
    fn _call_repository<'it>(this: &'it This) -> &'it oci::Repository { This::repository(this) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_policy(this: &This) -> oci::Digest { This::policy(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::Commit { This::commit(this) }
    fn _call_sequence(this: &This) -> u64 { This::sequence(this) }
    fn _call_is_ordered(this: &This) -> bool { This::is_ordered(this) }
    fn _call_environment<'it>(this: &'it This) -> Option<&'it str> { This::environment(this) }
    fn _call_summary(this: &This, verifier: &attestation::Verifier, time: Timestamp) -> attestation::Summary { This::summary(this, verifier, time) }
    fn _call_permits(this: &This, tag: &oci::Tag) -> Option<policy::TagKind> { This::permits(this, tag) }
    fn _call_is_not_fed<'it>(this: &'it This, tag: &oci::Tag) -> Option<&'it policy::Feed> { This::is_not_fed(this, tag) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Bar as This;
    fn _quorum(this: This) -> NonZeroU32 { this.quorum }
    fn _environment(this: This) -> Option<String> { this.environment }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::Builder as This;
    fn _name(this: This) -> String { this.name }
    fn _operator(this: This) -> String { this.operator }
    fn _credentials(this: This) -> Vec<policy::builder::Credential> { this.credentials }
    fn _trust(this: This) -> String { this.trust }
    fn _slots(this: This) -> Vec<oci::Slot> { this.slots }
    fn _call_goes_by(this: &This, id: &str) -> bool { This::goes_by(this, id) }
    fn _call_credential<'it>(this: &'it This, signer: &attestation::Signer) -> Option<&'it policy::builder::Credential> { This::credential(this, signer) }
    fn _call_builds(this: &This, system: oci::System) -> bool { This::builds(this, system) }
    fn _call_domain<'it>(this: &'it This, domain: policy::Domain) -> Option<&'it str> { This::domain(this, domain) }
    fn _call_has_voice(this: &This) -> bool { This::has_voice(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Candidate as This;
    fn _call_read(repository: oci::Repository, stated_type: &str, bytes: Vec<u8>) -> This { This::read(repository, stated_type, bytes) }
    fn _call_repository<'it>(this: &'it This) -> &'it oci::Repository { This::repository(this) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_media_type<'it>(this: &'it This) -> &'it str { This::media_type(this) }
    fn _call_bytes<'it>(this: &'it This) -> &'it [u8] { This::bytes(this) }
    fn _call_is_single(this: &This) -> bool { This::is_single(this) }
    fn _call_manifests<'it>(this: &'it This) -> &'it [oci::Descriptor] { This::manifests(this) }
    fn _call_children<'it>(this: &'it This) -> impl Iterator<Item = &'it oci::Manifest> { This::children(this) }
    fn _call_add_manifest(this: &mut This, of: &oci::Descriptor, bytes: Option<Vec<u8>>) -> Option<oci::Descriptor> { This::add_manifest(this, of, bytes) }
    fn _call_add_config(this: &mut This, of: &oci::Descriptor, bytes: Option<&[u8]>) { This::add_config(this, of, bytes) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Cell as This;
    fn _builder(this: This) -> String { this.builder }
    fn _operator(this: This) -> String { this.operator }
    fn _status(this: This) -> policy::Status { this.status }
    fn _reason(this: This) -> Option<reason::Reason> { this.reason }
    fn _detail(this: This) -> Option<String> { this.detail }
    fn _content(this: This) -> Option<attestation::Content> { this.content }
    fn _statements(this: This) -> BTreeMap<oci::Digest, Option<attestation::Content>> { this.statements }
    fn _able(this: This) -> bool { this.able }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Domain as This;
    const _: &[This] = &[This::Operator, This::Organisation, This::Jurisdiction, This::Infrastructure, This::Issuer];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::Domains as This;
    fn _call_iter(this: &This) -> impl Iterator<Item = policy::Domain> { This::iter(this) }
    fn _call_besides(this: &This) -> Option<String> { This::besides(this) }
    fn _is() where This: Clone + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Evidence as This;
    fn _attestations(this: This) -> Vec<attestation::Attestation> { this.attestations }
    fn _provenances(this: This) -> Vec<attestation::Attestation<attestation::Provenance>> { this.provenances }
    fn _rejections(this: This) -> Vec<attestation::Rejection> { this.rejections }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use policy::Expected as This;
    fn _commit(this: This) -> Option<attestation::Commit> { this.commit }
    fn _quorum(this: This) -> Option<NonZeroU32> { this.quorum }
    fn _environment(this: This) -> Option<String> { this.environment }
    fn _purpose(this: This) -> policy::Purpose { this.purpose }
    fn _platforms(this: This) -> BTreeSet<oci::Platform> { this.platforms }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use policy::Feed as This;
    fn _refs(this: This) -> Vec<policy::Glob> { this.refs }
    fn _versions(this: This) -> Option<VersionReq> { this.versions }
    fn _call_is_open(this: &This) -> bool { This::is_open(this) }
    fn _call_takes(this: &This, git_ref: Option<&str>) -> bool { This::takes(this, git_ref) }
    fn _is() where This: Clone + Debug + Default + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Glob as This;
    fn _call_new(pattern: &str) -> This { This::new(pattern) }
    fn _call_matches(this: &This, text: &str) -> bool { This::matches(this, text) }
    fn _call_is_exact(this: &This) -> bool { This::is_exact(this) }
    fn _call_covers(this: &This, other: &This) -> bool { This::covers(this, other) }
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _call_meets(this: &This, other: &This) -> bool { This::meets(this, other) }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::ImageRule as This;
    fn _required(this: This) -> BTreeMap<oci::Platform, oci::System> { this.required }
    fn _optional(this: This) -> BTreeMap<oci::Platform, oci::System> { this.optional }
    fn _since(this: This) -> BTreeMap<oci::Platform, u64> { this.since }
    fn _single(this: This) -> bool { this.single }
    fn _run(this: This) -> policy::Bar { this.run }
    fn _environments(this: This) -> BTreeMap<String, NonZeroU32> { this.environments }
    fn _distinct_by(this: This) -> policy::Domains { this.distinct_by }
    fn _hear_all(this: This) -> bool { this.hear_all }
    fn _voices(this: This) -> usize { this.voices }
    fn _sources(this: This) -> BTreeSet<String> { this.sources }
    fn _targets(this: This) -> BTreeSet<String> { this.targets }
    fn _refs(this: This) -> BTreeSet<String> { this.refs }
    fn _required_fields(this: This) -> BTreeSet<policy::file::Field> { this.required_fields }
    fn _max_age(this: This) -> Option<SignedDuration> { this.max_age }
    fn _verify_max_age(this: This) -> Option<SignedDuration> { this.verify_max_age }
    fn _epoch(this: This) -> Option<Timestamp> { this.epoch }
    fn _min_sequence(this: This) -> u64 { this.min_sequence }
    fn _types(this: This) -> BTreeSet<&'static str> { this.types }
    fn _call_repository(this: &This) -> String { This::repository(this) }
    fn _call_speaks_of(this: &This, name: &oci::Repository, repository: &oci::Repository) -> bool { This::speaks_of(this, name, repository) }
    fn _call_platforms<'it>(this: &'it This) -> impl Iterator<Item = (&'it oci::Platform, oci::System)> { This::platforms(this) }
    fn _call_tag(this: &This, tag: &oci::Tag) -> Option<policy::TagKind> { This::tag(this, tag) }
    fn _call_bar<'it>(this: &'it This, purpose: &policy::Purpose) -> &'it policy::Bar { This::bar(this, purpose) }
    fn _call_tag_rules<'it>(this: &'it This) -> &'it [policy::TagRule] { This::tag_rules(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Outcome as This;
    const _: &[This] = &[This::Refused, This::Equivocation, This::Dissent, This::Short];
    const _: fn(policy::Approval) -> This = This::Met;
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::PlatformRow as This;
    fn _platform(this: This) -> oci::Platform { this.platform }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _digest(this: This) -> Option<oci::Digest> { this.digest }
    fn _have(this: This) -> usize { this.have }
    fn _need(this: This) -> usize { this.need }
    fn _cells(this: This) -> Vec<policy::Cell> { this.cells }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Policy as This;
    fn _call_parse(text: &str, read: impl FnMut(&str) -> Result<Vec<u8>, String>) -> Result<This, policy::PolicyError> { This::parse(text, read) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_builders<'it>(this: &'it This) -> &'it [policy::Builder] { This::builders(this) }
    fn _call_images<'it>(this: &'it This) -> &'it [policy::ImageRule] { This::images(this) }
    fn _call_image<'it>(this: &'it This, repository: &oci::Repository) -> Option<&'it policy::ImageRule> { This::image(this, repository) }
    fn _call_builder<'it>(this: &'it This, signer: &attestation::Signer) -> Option<&'it policy::Builder> { This::builder(this, signer) }
    fn _call_may_sign<'a>(this: &'a This, trusts: &'a attestation::Trusts) -> impl Iterator<Item = (&'a attestation::MaySign, &'a attestation::Trust)> { This::may_sign(this, trusts) }
    fn _call_slots(this: &This) -> Vec<oci::Slot> { This::slots(this) }
    fn _call_trusts<'it>(this: &'it This) -> &'it BTreeMap<String, policy::TrustRule> { This::trusts(this) }
    fn _call_waiver<'it>(this: &'it This, statement: oci::Digest, now: Timestamp) -> Option<&'it policy::Waiver> { This::waiver(this, statement, now) }
    fn _call_waivers<'it>(this: &'it This) -> &'it [policy::Waiver] { This::waivers(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::PolicyError as This;
    const _: fn(toml::de::Error) -> This = This::Toml;
    fn _Rule_line(this: This) -> Option<Option<usize>> { if let This::Rule { line, .. } = this { Some(line) } else { None } }
    fn _Rule_place(this: This) -> Option<String> { if let This::Rule { place, .. } = this { Some(place) } else { None } }
    fn _Rule_why(this: This) -> Option<String> { if let This::Rule { why, .. } = this { Some(why) } else { None } }
    fn _is() where This: Debug + Display + Error + From<toml::de::Error> + Send + Sync {}
};
const _: () = {
    use policy::Purpose as This;
    const _: &[This] = &[This::Verify];
    const _: fn(Vec<oci::Tag>) -> This = This::Promote;
    const _: fn(oci::Tag) -> This = This::Leave;
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Refusal as This;
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Status as This;
    const _: &[This] = &[This::Counted, This::Missing, This::Rejected, This::Waived, This::Dissent, This::Equivocation];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::TagKind as This;
    const _: &[This] = &[This::Immutable, This::Forward];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::TagRule as This;
    fn _tags(this: This) -> policy::tag::Pattern { this.tags }
    fn _kind(this: This) -> policy::TagKind { this.kind }
    fn _bar(this: This) -> policy::Bar { this.bar }
    fn _feed(this: This) -> policy::Feed { this.feed }
    fn _call_matches(this: &This, tag: &oci::Tag) -> bool { This::matches(this, tag) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::TrustRule as This;
    fn _source(this: This) -> policy::TrustSource { this.source }
    fn _transparency(this: This) -> attestation::Transparency { this.transparency }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::TrustSource as This;
    const _: &[This] = &[This::Given, This::PublicGood, This::Staging];
    const _: fn(Vec<u8>) -> This = This::Json;
    fn _Tuf_url(this: This) -> Option<String> { if let This::Tuf { url, .. } = this { Some(url) } else { None } }
    fn _Tuf_root(this: This) -> Option<Vec<u8>> { if let This::Tuf { root, .. } = this { Some(root) } else { None } }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Verdict as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _outcome(this: This) -> policy::Outcome { this.outcome }
    fn _refusals(this: This) -> Vec<policy::Refusal> { this.refusals }
    fn _group(this: This) -> Option<policy::vote::Group> { this.group }
    fn _environment(this: This) -> Option<String> { this.environment }
    fn _distinct_by(this: This) -> policy::Domains { this.distinct_by }
    fn _platforms(this: This) -> Vec<policy::PlatformRow> { this.platforms }
    fn _waived(this: This) -> Vec<policy::verdict::Waived> { this.waived }
    fn _ignored(this: This) -> Vec<policy::verdict::Ignored> { this.ignored }
    fn _call_approval<'it>(this: &'it This) -> Option<&'it policy::Approval> { This::approval(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use policy::Waiver as This;
    fn _statement(this: This) -> oci::Digest { this.statement }
    fn _reason(this: This) -> String { this.reason }
    fn _until(this: This) -> Timestamp { this.until }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::WeakSpot as This;
    fn _code(this: This) -> &'static str { this.code }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::builder::Builder) -> policy::Builder = |it| it;
const _: () = {
    use policy::builder::Claims as This;
    const _: &[This] = &[This::Source, This::Workflow];
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::builder::Credential as This;
    fn _may_sign(this: This) -> attestation::MaySign { this.may_sign }
    fn _claims(this: This) -> policy::builder::Claims { this.claims }
    fn _window(this: This) -> policy::builder::Window { this.window }
    fn _revoked(this: This) -> policy::builder::Revocation { this.revoked }
    fn _call_is_timed(this: &This) -> bool { This::is_timed(this) }
    fn _call_issuer<'it>(this: &'it This) -> Option<&'it str> { This::issuer(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::builder::Domain) -> policy::Domain = |it| it;
const _: fn(policy::builder::Domains) -> policy::Domains = |it| it;
const _: () = {
    use policy::builder::Revocation as This;
    const _: &[This] = &[This::Compromised, This::Never];
    const _: fn(Timestamp) -> This = This::From;
    fn _call_covers(this: This, time: Timestamp) -> bool { This::covers(this, time) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::builder::Window as This;
    fn _from(this: This) -> Option<Timestamp> { this.from }
    fn _until(this: This) -> Option<Timestamp> { this.until }
    fn _call_holds(this: &This, earliest: Timestamp, latest: Timestamp) -> bool { This::holds(this, earliest, latest) }
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::candidate::Candidate) -> policy::Candidate = |it| it;
const _: fn(policy::candidate::Refusal) -> policy::Refusal = |it| it;
const _: () = { fn _call_decide(policy: &policy::Policy, candidate: &policy::Candidate, evidence: &policy::Evidence, now: Timestamp, expected: &policy::Expected) -> policy::Verdict { quorate::policy::decide(policy, candidate, evidence, now, expected) } };
const _: fn(policy::decide::Evidence) -> policy::Evidence = |it| it;
const _: fn(policy::decide::Expected) -> policy::Expected = |it| it;
const _: fn(policy::decide::Purpose) -> policy::Purpose = |it| it;
use policy::decide::decide as _;
const _: () = {
    use policy::file::Field as This;
    const _: &[This] = &[This::SourceUri, This::Ref, This::Target, This::BuiltAt, This::FlakeLockHash, This::ClosureManifest, This::Substituters, This::Invocation];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::file::ImageRule) -> policy::ImageRule = |it| it;
const _: fn(policy::file::Policy) -> policy::Policy = |it| it;
const _: fn(policy::file::PolicyError) -> policy::PolicyError = |it| it;
const _: fn(policy::file::TrustRule) -> policy::TrustRule = |it| it;
const _: fn(policy::file::TrustSource) -> policy::TrustSource = |it| it;
const _: fn(policy::file::Waiver) -> policy::Waiver = |it| it;
const _: () = {
    use policy::moves::Allowances as This;
    fn _rollback(this: This) -> bool { this.rollback }
    fn _adopt(this: This) -> Option<oci::Digest> { this.adopt }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use policy::moves::Before as This;
    const _: &[This] = &[This::Absent, This::Same];
    fn _Release_digest(this: This) -> Option<oci::Digest> { if let This::Release { digest, .. } = this { Some(digest) } else { None } }
    fn _Release_sequence(this: This) -> Option<u64> { if let This::Release { sequence, .. } = this { Some(sequence) } else { None } }
    fn _Release_commit(this: This) -> Option<attestation::Commit> { if let This::Release { commit, .. } = this { Some(commit) } else { None } }
    fn _Other_digest(this: This) -> Option<oci::Digest> { if let This::Other { digest, .. } = this { Some(digest) } else { None } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::moves::Move as This;
    const _: &[This] = &[This::Create, This::Replace, This::Rollback, This::Adopt, This::Keep];
    fn _call_allowed(this: This) -> Option<&'static str> { This::allowed(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::moves::Old as This;
    const _: &[This] = &[This::Any, This::Absent];
    const _: fn(oci::Digest) -> This = This::Is;
    fn _is() where This: Clone + Copy + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_plan(approval: &policy::Approval, tag: &oci::Tag, kind: policy::TagKind, before: &policy::moves::Before, expected: policy::moves::Old, allow: &policy::moves::Allowances) -> Result<policy::moves::Move, (reason::Reason, String)> { quorate::policy::moves::plan(approval, tag, kind, before, expected, allow) } };
const _: fn(policy::tag::Bar) -> policy::Bar = |it| it;
const _: fn(policy::tag::Feed) -> policy::Feed = |it| it;
const _: fn(policy::tag::Glob) -> policy::Glob = |it| it;
const _: () = {
    use policy::tag::Pattern as This;
    const _: &[This] = &[This::Version];
    const _: fn(policy::Glob) -> This = This::Glob;
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: fn(policy::tag::TagKind) -> policy::TagKind = |it| it;
const _: fn(policy::tag::TagRule) -> policy::TagRule = |it| it;
const _: fn(policy::verdict::Approval) -> policy::Approval = |it| it;
const _: fn(policy::verdict::Cell) -> policy::Cell = |it| it;
const _: () = {
    use policy::verdict::Ignored as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _manifest(this: This) -> Option<oci::Digest> { this.manifest }
    fn _reason(this: This) -> reason::Reason { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::verdict::Outcome) -> policy::Outcome = |it| it;
const _: fn(policy::verdict::PlatformRow) -> policy::PlatformRow = |it| it;
const _: fn(policy::verdict::Status) -> policy::Status = |it| it;
const _: fn(policy::verdict::Verdict) -> policy::Verdict = |it| it;
const _: () = {
    use policy::verdict::Waived as This;
    fn _statement(this: This) -> oci::Digest { this.statement }
    fn _builder(this: This) -> String { this.builder }
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _detail(this: This) -> String { this.detail }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::vote::Group as This;
    fn _sequence(this: This) -> u64 { this.sequence }
    fn _commit(this: This) -> attestation::Commit { this.commit }
    fn _name(this: This) -> oci::Repository { this.name }
    fn _source(this: This) -> Option<String> { this.source }
    fn _target(this: This) -> Option<String> { this.target }
    fn _call_is_of(this: &This, statement: &attestation::Statement) -> bool { This::is_of(this, statement) }
    fn _is() where This: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(policy::weak::WeakSpot) -> policy::WeakSpot = |it| it;
use policy::weak::weak_spots as _;
const _: () = { fn _call_weak_spots(policy: &policy::Policy, rule: &policy::ImageRule) -> Vec<policy::WeakSpot> { quorate::policy::weak_spots(policy, rule) } };
const _: () = {
    use reason::Reason as This;
    const _: &[This] = &[This::BundleTooLarge, This::BundleManifest, This::BundleMalformed, This::BundleVersion, This::BundleContent, This::PayloadType, This::StatementMalformed, This::StatementType, This::SubjectAmbiguous, This::PredicateType, This::PredicateMalformed, This::SignerUnknown, This::SignerKind, This::SignerAmbiguous, This::CertificateMalformed, This::CertificateIdentity, This::CertificateClaims, This::CertificateUntrusted, This::CertificateTime, This::CertificateSct, This::LogMissing, This::LogTooFew, This::LogTooMany, This::LogUnknown, This::LogProof, This::LogEntry, This::LogUnwitnessed, This::LogTime, This::TimestampTooMany, This::TimestampInvalid, This::NoVerifiedTime, This::TimeInFuture, This::SignatureInvalid, This::NotAnIndex, This::IndexMalformed, This::IndexNested, This::PlatformMissing, This::PlatformExtra, This::PlatformTwice, This::ChildAbsent, This::ChildMalformed, This::ChildPlatform, This::NoRule, This::BuilderClaim, This::SystemNotAllowed, This::KeyOutsideWindow, This::KeyRevoked, This::KeyCompromised, This::CertificateSource, This::Waived, This::NameMismatch, This::SystemMismatch, This::SourceMissing, This::SourceNotAllowed, This::TargetMissing, This::TargetNotAllowed, This::RefNotAllowed, This::FieldMissing, This::TooOld, This::BeforeEpoch, This::SequenceTooLow, This::CommitUnexpected, This::SequenceAhead, This::OtherGroup, This::NothingDisputed, This::UnboundAlone, This::UnboundAmbiguous, This::OtherManifest, This::ContentDiffers, This::BuilderSilent, This::SignedDissent, This::Equivocation, This::TagImmutable, This::TagBackwards, This::TagUnordered, This::TagUnverified, This::TagFeed, This::TagUnexpected, This::TagRaced, This::JournalOther, This::JournalMalformed];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: () = {
    use report::assemble::Assembled as This;
    fn _store(this: This) -> oci::Store { this.store }
    fn _tags(this: This) -> Vec<oci::Tag> { this.tags }
    fn _index(this: This) -> oci::ImageIndex { this.index }
    fn _sources(this: This) -> Vec<oci::Place> { this.sources }
    fn _left_out(this: This) -> Vec<oci::Digest> { this.left_out }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _call_image(this: &This) -> String { This::image(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::assemble::MEDIA_TYPE;
const _: () = {
    use report::assemble::Report as This;
    const _: fn(report::assemble::Assembled) -> This = This::Assembled;
    const _: fn(oci::release::Refusal) -> This = This::Refused;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(report: &report::assemble::Report) -> Value { quorate::report::assemble::json(report) } };
const _: () = { fn _call_markdown(report: &report::assemble::Report) -> String { quorate::report::assemble::markdown(report) } };
const _: () = { fn _call_metadata(done: &report::assemble::Assembled) -> Value { quorate::report::assemble::metadata(done) } };
const _: () = { fn _call_text(report: &report::assemble::Report) -> String { quorate::report::assemble::text(report) } };
const _: () = {
    use report::attest::Attached as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _place(this: This) -> String { this.place }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::attest::Attested as This;
    fn _statement(this: This) -> attestation::Statement { this.statement }
    fn _signer(this: This) -> attestation::Signer { this.signer }
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _log_index(this: This) -> Option<u64> { this.log_index }
    fn _time(this: This) -> Option<Timestamp> { this.time }
    fn _attached(this: This) -> Option<report::attest::Attached> { this.attached }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::attest::Difference as This;
    fn _reason(this: This) -> &'static str { this.reason }
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _detail(this: This) -> String { this.detail }
    fn _hint(this: This) -> &'static str { this.hint }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::attest::MEDIA_TYPE;
const _: () = {
    use report::attest::Report as This;
    const _: fn(report::attest::Attested) -> This = This::Attested;
    const _: fn(report::attest::Attested) -> This = This::Already;
    const _: fn(report::attest::Difference) -> This = This::Differs;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(reports: &[report::attest::Report]) -> Value { quorate::report::attest::json(reports) } };
const _: () = { fn _call_text(reports: &[report::attest::Report]) -> String { quorate::report::attest::text(reports) } };
const _: () = { fn _call_promote(report: &report::promote::Report) -> String { quorate::report::html::promote(report) } };
const _: () = { fn _call_undecided(error: &error::Error) -> String { quorate::report::html::undecided(error) } };
const _: () = { fn _call_verify(all: &[report::verdict::Asked]) -> String { quorate::report::html::verify(all) } };
const _: () = {
    use report::inspect::Image as This;
    fn _config(this: This) -> oci::Digest { this.config }
    fn _platform(this: This) -> String { this.platform }
    fn _revision(this: This) -> Option<String> { this.revision }
    fn _layers(this: This) -> usize { this.layers }
    fn _size(this: This) -> u64 { this.size }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::inspect::Inspected as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _root(this: This) -> report::inspect::Node { this.root }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::inspect::MEDIA_TYPE;
const _: () = {
    use report::inspect::Node as This;
    fn _descriptor(this: This) -> oci::Descriptor { this.descriptor }
    fn _image(this: This) -> Option<report::inspect::Image> { this.image }
    fn _problem(this: This) -> Option<String> { this.problem }
    fn _children(this: This) -> Vec<report::inspect::Node> { this.children }
    fn _evidence(this: This) -> Vec<report::inspect::Seen> { this.evidence }
    fn _others(this: This) -> Vec<oci::Descriptor> { this.others }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::inspect::Seen as This;
    fn _bundle(this: This) -> oci::Digest { this.bundle }
    fn _statement(this: This) -> Option<attestation::Statement> { this.statement }
    fn _standing(this: This) -> report::inspect::Standing { this.standing }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::inspect::Standing as This;
    const _: &[This] = &[This::Unverified];
    fn _Proven_builder(this: This) -> Option<String> { if let This::Proven { builder, .. } = this { Some(builder) } else { None } }
    fn _Proven_time(this: This) -> Option<Option<Timestamp>> { if let This::Proven { time, .. } = this { Some(time) } else { None } }
    fn _Rejected_reason(this: This) -> Option<reason::Reason> { if let This::Rejected { reason, .. } = this { Some(reason) } else { None } }
    fn _Rejected_detail(this: This) -> Option<String> { if let This::Rejected { detail, .. } = this { Some(detail) } else { None } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(found: &report::inspect::Inspected) -> Value { quorate::report::inspect::json(found) } };
const _: () = { fn _call_text(found: &report::inspect::Inspected) -> String { quorate::report::inspect::text(found) } };
const _: () = { fn _call_error(error: &error::Error) -> String { quorate::report::markdown::error(error) } };
const _: () = { fn _call_escape(text: &str) -> String { quorate::report::markdown::escape(text) } };
const _: &&'static str = &report::pack::MEDIA_TYPE;
const _: () = {
    use report::pack::Packed as This;
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _size(this: This) -> usize { this.size }
    fn _bundles(this: This) -> usize { this.bundles }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::pack::Report as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _packed(this: This) -> Option<report::pack::Packed> { this.packed }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(report: &report::pack::Report) -> Value { quorate::report::pack::json(report) } };
const _: () = { fn _call_text(report: &report::pack::Report, style: report::style::Style) -> String { quorate::report::pack::text(report, style) } };
const _: &&'static str = &report::policy::MEDIA_TYPE;
const _: () = { fn _call_json(policy: &policy::Policy, rules: &[&policy::ImageRule]) -> Value { quorate::report::policy::json(policy, rules) } };
const _: () = { fn _call_text(policy: &policy::Policy, rules: &[&policy::ImageRule]) -> String { quorate::report::policy::text(policy, rules) } };
const _: () = {
    use report::promote::Action as This;
    const _: &[This] = &[This::Created, This::Moved, This::Unchanged, This::Refused, This::Skipped, This::Restored, This::Elsewhere, This::Unknown];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::Copied as This;
    fn _from(this: This) -> oci::Repository { this.from }
    fn _images(this: This) -> usize { this.images }
    fn _attestations(this: This) -> usize { this.attestations }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: &&'static str = &report::promote::MEDIA_TYPE;
const _: () = {
    use report::promote::Outcome as This;
    const _: &[This] = &[This::Moved, This::Unchanged, This::Refused, This::Undecided];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_is_yes(this: This) -> bool { This::is_yes(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::Record as This;
    const _: &[This] = &[This::Planned];
    fn _Already_bundle(this: This) -> Option<oci::Digest> { if let This::Already { bundle, .. } = this { Some(bundle) } else { None } }
    fn _Already_time(this: This) -> Option<Option<Timestamp>> { if let This::Already { time, .. } = this { Some(time) } else { None } }
    fn _Attached_bundle(this: This) -> Option<oci::Digest> { if let This::Attached { bundle, .. } = this { Some(bundle) } else { None } }
    fn _Attached_time(this: This) -> Option<Option<Timestamp>> { if let This::Attached { time, .. } = this { Some(time) } else { None } }
    fn _Attached_log_index(this: This) -> Option<Option<u64>> { if let This::Attached { log_index, .. } = this { Some(log_index) } else { None } }
    fn _Attached_attached(this: This) -> Option<report::attest::Attached> { if let This::Attached { attached, .. } = this { Some(attached) } else { None } }
    fn _call_to_json(this: &This) -> Value { This::to_json(this) }
    fn _call_notes<'it>(this: &'it This) -> &'it [String] { This::notes(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::promote::Removal as This;
    const _: &[This] = &[This::Done, This::Planned, This::Absent];
    const _: fn(String) -> This = This::Kept;
    fn _call_as_str(this: &This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::promote::Report as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _tags(this: This) -> Vec<report::promote::TagReport> { this.tags }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _copied(this: This) -> Option<report::promote::Copied> { this.copied }
    fn _record(this: This) -> Option<report::promote::Record> { this.record }
    fn _untagged(this: This) -> Vec<report::promote::UntagReport> { this.untagged }
    fn _unfinished(this: This) -> Option<error::Error> { this.unfinished }
    fn _call_new(verdict: policy::Verdict, dry_run: bool) -> This { This::new(verdict, dry_run) }
    fn _call_outcome(this: &This) -> report::promote::Outcome { This::outcome(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::promote::TagReport as This;
    fn _tag(this: This) -> oci::Tag { this.tag }
    fn _before(this: This) -> Option<oci::Digest> { this.before }
    fn _after(this: This) -> Option<oci::Digest> { this.after }
    fn _action(this: This) -> report::promote::Action { this.action }
    fn _allowed(this: This) -> Option<&'static str> { this.allowed }
    fn _refusal(this: This) -> Option<(reason::Reason, String)> { this.refusal }
    fn _call_to_json(this: &This) -> Value { This::to_json(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::promote::UntagReport as This;
    fn _tag(this: This) -> oci::Tag { this.tag }
    fn _removal(this: This) -> report::promote::Removal { this.removal }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(report: &report::promote::Report) -> Value { quorate::report::promote::json(report) } };
const _: () = { fn _call_markdown(report: &report::promote::Report) -> String { quorate::report::promote::markdown(report) } };
const _: () = { fn _call_text(report: &report::promote::Report, style: report::style::Style) -> String { quorate::report::promote::text(report, style) } };
const _: &&'static str = &report::push::MEDIA_TYPE;
const _: () = {
    use report::push::Pushed as This;
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::Config { this.config }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _targets(this: This) -> Vec<report::push::Target> { this.targets }
    fn _dry_run(this: This) -> bool { this.dry_run }
    fn _call_descriptor(this: &This) -> oci::Descriptor { This::descriptor(this) }
    fn _call_image(this: &This) -> String { This::image(this) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use report::push::Report as This;
    const _: fn(oci::release::Refusal) -> This = This::Refused;
    const _: fn(Box<report::push::Pushed>) -> This = This::Pushed;
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use report::push::Target as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _tags(this: This) -> Vec<oci::Tag> { this.tags }
    fn _sent(this: This) -> Result<(), error::Error> { this.sent }
    fn _is() where This: Send + Sync {}
};
const _: () = { fn _call_descriptor(pushed: &report::push::Pushed) -> Value { quorate::report::push::descriptor(pushed) } };
const _: () = { fn _call_json(report: &report::push::Report) -> Value { quorate::report::push::json(report) } };
const _: () = { fn _call_markdown(report: &report::push::Report) -> String { quorate::report::push::markdown(report) } };
const _: () = { fn _call_text(report: &report::push::Report) -> String { quorate::report::push::text(report) } };
const _: () = {
    use report::split::Split as This;
    fn _platform(this: This) -> oci::Platform { this.platform }
    fn _builders(this: This) -> Vec<String> { this.builders }
    fn _ours(this: This) -> oci::Digest { this.ours }
    fn _theirs(this: This) -> oci::Digest { this.theirs }
    fn _differences(this: This) -> Vec<oci::difference::Difference> { this.differences }
    fn _call_cause(this: &This) -> oci::difference::Cause { This::cause(this) }
    fn _call_who(this: &This) -> String { This::who(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { fn _call_json(splits: &[report::split::Split]) -> Value { quorate::report::split::json(splits) } };
const _: () = { fn _call_text(splits: &[report::split::Split]) -> String { quorate::report::split::text(splits) } };
const _: () = {
    use report::style::Style as This;
    fn _color(this: This) -> bool { this.color }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = { fn _call_undecided(media_type: &str, error: &error::Error) -> Value { quorate::report::undecided(media_type, error) } };
const _: fn(report::verdict::Asked) -> (oci::Reference, Result<report::verdict::Verified, error::Error>) = |it| it;
const _: &&'static str = &report::verdict::LIST_MEDIA_TYPE;
const _: &&'static str = &report::verdict::MEDIA_TYPE;
const _: () = {
    use report::verdict::Note as This;
    const _: &[This] = &[This::PackAlone, This::FilesAlone, This::SomePlatforms, This::Single];
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_text(this: This) -> &'static str { This::text(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::verdict::Verified as This;
    fn _verdict(this: This) -> policy::Verdict { this.verdict }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _notes(this: This) -> Vec<report::verdict::Note> { this.notes }
    fn _split(this: This) -> Option<Vec<report::split::Split>> { this.split }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_gravest(all: &[report::verdict::Asked]) -> Option<&report::verdict::Asked> { quorate::report::verdict::gravest(all) } };
const _: () = { fn _call_json(verified: &report::verdict::Verified) -> Value { quorate::report::verdict::json(verified) } };
const _: () = { fn _call_lacking(verdict: &policy::Verdict) -> String { quorate::report::verdict::lacking(verdict) } };
const _: () = { fn _call_list(all: &[report::verdict::Asked], style: report::style::Style) -> String { quorate::report::verdict::list(all, style) } };
const _: () = { fn _call_list_json(all: &[report::verdict::Asked]) -> Value { quorate::report::verdict::list_json(all) } };
const _: () = { fn _call_markdown(verdict: &policy::Verdict) -> String { quorate::report::verdict::markdown(verdict) } };
const _: () = { fn _call_next(verdict: &policy::Verdict) -> Option<(&'static str, &'static str)> { quorate::report::verdict::next(verdict) } };
const _: () = { fn _call_text(verdict: &policy::Verdict, style: report::style::Style) -> String { quorate::report::verdict::text(verdict, style) } };
const _: () = { fn _call_verified(verified: &report::verdict::Verified, style: report::style::Style) -> String { quorate::report::verdict::verified(verified, style) } };
const _: () = { fn _call_why(verdict: &policy::Verdict) -> Option<String> { quorate::report::verdict::why(verdict) } };
