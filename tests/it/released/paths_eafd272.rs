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

const _: () = {
    use anchor::Held as This;
    fn _log(this: This) -> String { this.log }
    fn _index(this: This) -> u64 { this.index }
    fn _size(this: This) -> u64 { this.size }
    fn _seen(this: This) -> Timestamp { this.seen }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use anchor::Log as This;
    fn _call_elsewhere(manifest: &oci::Manifest) -> Result<Vec<&oci::Descriptor>, anchor::LogError> { This::elsewhere(manifest) }
    fn _call_parse(manifest: &oci::Manifest, blobs: &BTreeMap<oci::Digest, Vec<u8>>, policy: &tlog::LogPolicy) -> Result<This, anchor::LogError> { This::parse(manifest, blobs, policy) }
    fn _call_to_manifest(this: &This) -> Result<(oci::Manifest, Vec<Vec<u8>>), anchor::LogError> { This::to_manifest(this) }
    fn _call_releases<'it>(this: &'it This) -> &'it [anchor::Release] { This::releases(this) }
    fn _call_settled<'it>(this: &'it This, anchor: &policy::Anchor, now: Timestamp) -> &'it [anchor::Release] { This::settled(this, anchor, now) }
    fn _call_last<'it>(this: &'it This) -> Option<&'it tlog::Note> { This::last(this) }
    fn _call_add(this: &mut This, release: anchor::Release) { This::add(this, release) }
    fn _call_body(this: &This, key: &attestation::LogKey) -> String { This::body(this, key) }
    fn _call_seal(this: &mut This, note: tlog::Note, anchor: &policy::Anchor, now: Timestamp) { This::seal(this, note, anchor, now) }
    fn _call_known_to(this: &This, witness: &attestation::Witness) -> u64 { This::known_to(this, witness) }
    fn _call_begins_with(this: &This, other: &This) -> bool { This::begins_with(this, other) }
    fn _call_growth(this: &This, size: usize) -> Vec<oci::Digest> { This::growth(this, size) }
    fn _call_find(this: &This, image: oci::Digest, names: &anchor::Names, anchor: &policy::Anchor) -> Result<Option<anchor::Held>, String> { This::find(this, image, names, anchor) }
    fn _call_place(this: &This, image: oci::Digest, names: &anchor::Names) -> Option<usize> { This::place(this, image, names) }
    fn _call_contradiction(this: &This, release: &anchor::Release, agree: policy::Agreement) -> Option<usize> { This::contradiction(this, release, agree) }
    fn _call_proof(this: &This, index: u64) -> Option<tlog::Proof> { This::proof(this, index) }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use anchor::LogError as This;
    const _: &[This] = &[This::OtherType, This::Unsigned, This::Root, This::TooLarge];
    const _: fn(&'static str) -> This = This::Malformed;
    const _: fn(oci::manifest::ManifestError) -> This = This::Manifest;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: () = {
    use anchor::Names as This;
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use anchor::Release as This;
    fn _call_of(verdict: &policy::Verdict) -> Option<This> { This::of(verdict) }
    fn _call_parse(record: &[u8]) -> Result<This, anchor::release::RecordError> { This::parse(record) }
    fn _call_record(this: &This) -> Vec<u8> { This::record(this) }
    fn _call_root(this: &This) -> oci::Digest { This::root(this) }
    fn _call_contradicts(this: &This, other: &This, agree: policy::Agreement) -> bool { This::contradicts(this, other, agree) }
    fn _call_is_of(this: &This, names: &anchor::Names) -> bool { This::is_of(this, names) }
    fn _call_is_at(this: &This, repository: &oci::Repository) -> bool { This::is_at(this, repository) }
    fn _call_has(this: &This, image: oci::Digest) -> bool { This::has(this, image) }
    fn _call_quorum(this: &This) -> u16 { This::quorum(this) }
    fn _call_sequence(this: &This) -> u64 { This::sequence(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::Commit { This::commit(this) }
    fn _call_target<'it>(this: &'it This) -> Option<&'it str> { This::target(this) }
    fn _call_index(this: &This) -> oci::Digest { This::index(this) }
    fn _call_git_ref<'it>(this: &'it This) -> Option<&'it str> { This::git_ref(this) }
    fn _call_images<'it>(this: &'it This) -> &'it BTreeMap<String, anchor::release::Image> { This::images(this) }
    fn _call_parts(this: &This) -> (Vec<u8>, Vec<oci::Digest>) { This::parts(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: &SignedDuration = &anchor::log::GRACE;
const _: fn(anchor::log::Held) -> anchor::Held = |it| it;
const _: fn(anchor::log::Log) -> anchor::Log = |it| it;
const _: fn(anchor::log::LogError) -> anchor::LogError = |it| it;
const _: &usize = &anchor::log::MAX_RECORDS;
const _: () = { fn _call_proven(proof: &tlog::Proof, image: oci::Digest, names: &anchor::Names, anchor: &policy::Anchor) -> Result<anchor::Held, String> { quorate::anchor::log::proven(proof, image, names, anchor) } };
const _: () = { fn _call_seen(note: &tlog::Note, anchor: &policy::Anchor) -> Result<Timestamp, String> { quorate::anchor::log::seen(note, anchor) } };
const _: () = {
    use anchor::release::Image as This;
    fn _manifest(this: This) -> oci::Digest { this.manifest }
    fn _config(this: This) -> oci::Digest { this.config }
    fn _nar_hash(this: This) -> nix::NarHash { this.nar_hash }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(anchor::release::Names) -> anchor::Names = |it| it;
const _: () = {
    use anchor::release::RecordError as This;
    fn _is() where This: Clone + Copy + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(anchor::release::Release) -> anchor::Release = |it| it;
const _: () = { fn _call_part_of(statement: &attestation::Statement) -> Option<oci::Digest> { quorate::anchor::release::part_of(statement) } };
const _: () = { fn _call_message(part: &oci::Digest) -> Vec<u8> { quorate::anchor::vote::message(part) } };
const _: () = { fn _call_read(written: &str, key: &attestation::PublicKey, part: &oci::Digest) -> Option<Vec<u8>> { quorate::anchor::vote::read(written, key, part) } };
const _: () = { fn _call_written(der: &[u8]) -> Option<String> { quorate::anchor::vote::written(der) } };
const _: () = {
    use attestation::Attestation as This;
    fn _call_message<S>(this: &This<S>) -> oci::Digest { This::message(this) }
};
const _: () = {
    use attestation::Head as This;
    fn _origin(this: This) -> String { this.origin }
    fn _size(this: This) -> u64 { this.size }
    fn _root(this: This) -> oci::Digest { this.root }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::LogKey as This;
    fn _call_new(name: &str, key: &attestation::PublicKey) -> Option<This> { This::new(name, key) }
    fn _call_line(this: &This) -> String { This::line(this) }
    fn _call_name<'it>(this: &'it This) -> &'it str { This::name(this) }
    fn _call_body(this: &This, size: usize, root: &oci::Digest) -> String { This::body(this, size, root) }
    fn _call_note(this: &This, body: &str, signature: &[u8]) -> String { This::note(this, body, signature) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::MaySign as This;
    fn _is() where This: Clone + Debug + Display + Eq + From<&'static attestation::Signer> + From<attestation::PublicKey> + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::Observed as This;
    fn _call_id(this: &This<'_>) -> String { This::id(this) }
    fn _call_name<'it>(this: &'it This<'_>) -> &'it str { This::name(this) }
    fn _call_url<'it>(this: &'it This<'_>) -> &'it str { This::url(this) }
    fn _call_is_v2(this: &This<'_>) -> bool { This::is_v2(this) }
    fn _call_until(this: &This<'_>) -> Option<Timestamp> { This::until(this) }
    fn _call_since(this: &This<'_>) -> Option<Timestamp> { This::since(this) }
    fn _call_head(this: &This<'_>, note: &str) -> Result<attestation::Head, String> { This::head(this, note) }
    fn _is() where This<'static>: Send + Sync {}
};
const _: () = {
    use attestation::Operators as This;
    fn _call_new(wanted: usize, named: BTreeMap<String, String>) -> This { This::new(wanted, named) }
    fn _call_wanted(this: &This) -> usize { This::wanted(this) }
    fn _call_named<'it>(this: &'it This) -> &'it BTreeMap<String, String> { This::named(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use attestation::PublicKey as This;
    fn _call_from_text(text: &str) -> Result<This, attestation::key::PublicKeyError> { This::from_text(text) }
};
const _: () = {
    use attestation::Remarks as This;
    fn _vote(this: This) -> Option<String> { this.vote }
};
const _: () = {
    use attestation::Trust as This;
    fn _call_with_operators(bytes: &[u8], transparency: attestation::Transparency, operators: &attestation::Operators) -> Result<This, attestation::trust::TrustError> { This::with_operators(bytes, transparency, operators) }
};
const _: () = {
    use attestation::Trusts as This;
    fn _call_logs<'it>(this: &'it This) -> (Vec<attestation::Observed<'_>>, BTreeSet<&'it str>) { This::logs(this) }
    fn _call_issued(this: &This, certificate: &[u8]) -> Option<Timestamp> { This::issued(this, certificate) }
};
const _: () = {
    use attestation::Witness as This;
    fn _call_seen(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> Option<Timestamp> { This::seen(this, checkpoint) }
};
const _: fn(attestation::observed::Head) -> attestation::Head = |it| it;
use attestation::observed::Observed as _;
const _: () = { fn _call_tree_of(origin: &str) -> &str { quorate::attestation::observed::tree_of(origin) } };
const _: fn(attestation::operators::Operators) -> attestation::Operators = |it| it;
use attestation::source::source_uri as _;
const _: () = { fn _call_source_uri(url: &str) -> Option<String> { quorate::attestation::source_uri(url) } };
const _: () = {
    use attestation::trust::TrustError as This;
    fn _Operators_wanted(this: This) -> Option<usize> { if let This::Operators { wanted, .. } = this { Some(wanted) } else { None } }
    fn _Operators_known(this: This) -> Option<usize> { if let This::Operators { known, .. } = this { Some(known) } else { None } }
};
const _: fn(attestation::witness::LogKey) -> attestation::LogKey = |it| it;
const _: () = {
    use attestation::witness::WitnessError as This;
    const _: fn(u8) -> This = This::LogKind;
};
const _: () = {
    use cluster::Answer as This;
    const _: &[This] = &[This::Uncovered];
    const _: fn(oci::Digest) -> This = This::Met;
    const _: fn(Option<oci::Digest>) -> This = This::Exempt;
    const _: fn(error::Kind) -> This = This::Undecided;
    const _: fn(oci::Digest) -> This = This::Refused;
    const _: [&'static str; 5] = This::ALL;
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_is_yes(this: This) -> bool { This::is_yes(this) }
    fn _call_next(this: This, image: &str) -> Option<String> { This::next(this, image) }
    fn _call_gravity(this: This) -> u8 { This::gravity(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Cluster as This;
    fn _call_parse(file: &str, policy: &policy::Policy) -> Result<This, policy::PolicyError> { This::parse(file, policy) }
    fn _call_node_mode(file: &str) -> Result<cluster::Mode, policy::PolicyError> { This::node_mode(file) }
    fn _call_digest(this: &This) -> oci::Digest { This::digest(this) }
    fn _call_mode(this: &This, namespace: &str) -> cluster::Mode { This::mode(this, namespace) }
    fn _call_on_nodes(this: &This) -> cluster::Mode { This::on_nodes(this) }
    fn _call_stale(this: &This) -> SignedDuration { This::stale(this) }
    fn _call_refuses(this: &This) -> bool { This::refuses(this) }
    fn _call_exemptions<'it>(this: &'it This) -> &'it [cluster::Exemption] { This::exemptions(this) }
    fn _call_weak_spots(this: &This, policy: &policy::Policy, now: Timestamp) -> Vec<policy::WeakSpot> { This::weak_spots(this, policy, now) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use cluster::DocumentError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Exemption as This;
    fn _reason(this: This) -> String { this.reason }
    fn _until(this: This) -> Option<Timestamp> { this.until }
    fn _digest(this: This) -> Option<oci::Digest> { this.digest }
    fn _call_repository(this: &This) -> String { This::repository(this) }
    fn _call_is_break_glass(this: &This) -> bool { This::is_break_glass(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use cluster::Mode as This;
    const _: &[This] = &[This::Enforce, This::Warn, This::Audit];
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::ObjectError as This;
    const _: &[This] = &[This::TooMany];
    const _: fn(cluster::DocumentError) -> This = This::Document;
    const _: fn(usize) -> This = This::NoKind;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<cluster::DocumentError> + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Objects as This;
    fn _count(this: This) -> usize { this.count }
    fn _workloads(this: This) -> Vec<cluster::Workload> { this.workloads }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Pulled as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
    fn _call_parse(name: &str, digest: oci::Digest) -> Result<This, cluster::name::NameError> { This::parse(name, digest) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Role as This;
    const _: &[This] = &[This::Container, This::Init, This::Ephemeral, This::Volume];
    const _: [This; 4] = This::ALL;
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use cluster::Running as This;
    const _: fn(oci::Digest) -> This = This::Image;
    const _: fn(oci::Digest) -> This = This::Config;
    const _: fn(String) -> This = This::Other;
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use cluster::Standing as This;
    const _: &[This<'static>] = &[This::Judged, This::Uncovered];
    const _: fn(&'static cluster::Exemption) -> This<'static> = This::Exempt;
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use cluster::Use as This;
    fn _role(this: This) -> cluster::Role { this.role }
    fn _name(this: This) -> String { this.name }
    fn _number(this: This) -> usize { this.number }
    fn _written(this: This) -> String { this.written }
    fn _image(this: This) -> Result<oci::Reference, cluster::name::NameError> { this.image }
    fn _at(this: This) -> Option<Range<usize>> { this.at }
    fn _running(this: This) -> Option<cluster::Running> { this.running }
    fn _call_pointer(this: &This) -> String { This::pointer(this) }
    fn _call_names_tag(this: &This) -> bool { This::names_tag(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::Workload as This;
    fn _kind(this: This) -> String { this.kind }
    fn _namespace(this: This) -> Option<String> { this.namespace }
    fn _name(this: This) -> String { this.name }
    fn _maker(this: This) -> Option<(String, String)> { this.maker }
    fn _starts_nodes(this: This) -> bool { this.starts_nodes }
    fn _uses(this: This) -> Vec<cluster::Use> { this.uses }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::answer::Answer) -> cluster::Answer = |it| it;
const _: () = {
    use cluster::containerd::Containerd as This;
    fn _folder(this: This) -> String { this.folder }
    fn _patience(this: This) -> SignedDuration { this.patience }
    fn _sandbox(this: This) -> Option<String> { this.sandbox }
    fn _problems(this: This) -> Vec<policy::WeakSpot> { this.problems }
    fn _call_parse(dump: &str) -> Result<This, toml::de::Error> { This::parse(dump) }
    fn _call_refuse_sandbox(this: &mut This, is_covered: impl Fn(&oci::Repository) -> bool) { This::refuse_sandbox(this, is_covered) }
    fn _call_look(this: &mut This, entries: Vec<cluster::containerd::Entry>, needed: SignedDuration) { This::look(this, entries, needed) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::containerd::Entry as This;
    fn _name(this: This) -> String { this.name }
    fn _is_program(this: This) -> bool { this.is_program }
    fn _is_ours(this: This) -> bool { this.is_ours }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(cluster::file::Cluster) -> cluster::Cluster = |it| it;
const _: fn(cluster::file::Exemption) -> cluster::Exemption = |it| it;
const _: fn(cluster::file::Mode) -> cluster::Mode = |it| it;
const _: &SignedDuration = &cluster::file::STALE;
use cluster::file::Standing as _;
use cluster::file::standing as _;
const _: &&'static str = &cluster::install::CERTIFICATE;
const _: () = {
    use cluster::install::Install as This;
    fn _image(this: This) -> oci::Reference { this.image }
    fn _namespace(this: This) -> String { this.namespace }
    fn _files(this: This) -> BTreeMap<String, Vec<u8>> { this.files }
    fn _arguments(this: This) -> Vec<String> { this.arguments }
    fn _authority(this: This) -> Option<String> { this.authority }
    fn _left_out(this: This) -> Vec<String> { this.left_out }
    fn _fails_closed(this: This) -> bool { this.fails_closed }
    fn _monitor(this: This) -> Option<Vec<String>> { this.monitor }
    const _: &'static str = This::FOLDER;
    const _: &'static str = This::HEARD;
    const _: &'static str = This::STATE;
    const _: &'static str = This::TWINS;
    fn _call_objects(this: &This) -> Vec<Value> { This::objects(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &cluster::install::NAME;
const _: () = {
    use cluster::kept::About as This;
    fn _repository(this: This) -> oci::Repository { this.repository }
    fn _digest(this: This) -> oci::Digest { this.digest }
    fn _answered(this: This) -> Timestamp { this.answered }
    fn _tags(this: This) -> BTreeMap<oci::Tag, Timestamp> { this.tags }
    fn _call_image(this: &This) -> oci::Reference { This::image(this) }
    fn _call_parse(line: &[u8]) -> Result<This, cluster::kept::KeptError> { This::parse(line) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::kept::Kept as This;
    fn _about(this: This) -> cluster::kept::About { this.about }
    fn _parts(this: This) -> oci::pack::Parts { this.parts }
    fn _call_parse(bytes: &[u8]) -> Result<This, cluster::kept::KeptError> { This::parse(bytes) }
    fn _call_several(bytes: &[u8]) -> impl Iterator<Item = This> { This::several(bytes) }
    fn _call_to_bytes(this: &This) -> Result<Vec<u8>, oci::pack::PackError> { This::to_bytes(this) }
    fn _call_join(this: &mut This, other: This) { This::join(this, other) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::kept::KeptError as This;
    const _: &[This] = &[This::Head];
    const _: fn(oci::pack::PackError) -> This = This::Pack;
    fn _is() where This: Debug + Display + Error + From<oci::pack::PackError> + Send + Sync {}
};
const _: &usize = &cluster::kept::MAX_HEAD;
const _: &usize = &cluster::kept::MAX_LENGTH;
const _: () = {
    use cluster::name::NameError as This;
    const _: &[This] = &[This::Missing];
    const _: fn(String) -> This = This::Template;
    const _: fn(oci::reference::ReferenceError) -> This = This::Reference;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::reference::ReferenceError> + PartialEq + Send + Sync {}
};
const _: fn(cluster::name::Pulled) -> cluster::Pulled = |it| it;
const _: () = { fn _call_written_out(image: &str) -> Result<oci::Reference, cluster::name::NameError> { quorate::cluster::name::written_out(image) } };
const _: fn(cluster::object::ObjectError) -> cluster::ObjectError = |it| it;
const _: fn(cluster::object::Objects) -> cluster::Objects = |it| it;
const _: fn(cluster::object::Role) -> cluster::Role = |it| it;
const _: fn(cluster::object::Running) -> cluster::Running = |it| it;
const _: fn(cluster::object::Use) -> cluster::Use = |it| it;
const _: fn(cluster::object::Workload) -> cluster::Workload = |it| it;
const _: () = { fn _call_objects(text: &str) -> Result<cluster::Objects, cluster::ObjectError> { quorate::cluster::object::objects(text) } };
const _: () = { fn _call_objects_in_place(text: &str) -> Result<cluster::Objects, cluster::ObjectError> { quorate::cluster::object::objects_in_place(text) } };
const _: () = {
    use cluster::pin::PinError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::pin::Pins as This;
    fn _call_add(this: &mut This, one: &cluster::Use, digest: oci::Digest) { This::add(this, one, digest) }
    fn _call_len(this: &This) -> usize { This::len(this) }
    fn _call_is_empty(this: &This) -> bool { This::is_empty(this) }
    fn _call_write(this: &This, text: &str) -> Result<String, cluster::pin::PinError> { This::write(this, text) }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use cluster::provider::Asked as This;
    fn _images(this: This) -> cluster::Workload { this.images }
    fn _call_parse(body: &[u8]) -> Result<This, cluster::provider::AskedError> { This::parse(body) }
    fn _call_json(this: &This, answers: &[cluster::review::Answered<'_>]) -> Value { This::json(this, answers) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use cluster::provider::AskedError as This;
    const _: &[This] = &[This::Kind, This::TooMany];
    const _: fn(serde_json::Error) -> This = This::Malformed;
    fn _is() where This: Debug + Display + Error + From<serde_json::Error> + Send + Sync {}
};
const _: () = {
    use cluster::review::Answered as This;
    fn _one(this: This<'static>) -> &'static cluster::Use { this.one }
    fn _answer(this: This<'static>) -> cluster::Answer { this.answer }
    fn _why(this: This<'static>) -> String { this.why }
    fn _late(this: This<'static>) -> bool { this.late }
    fn _is() where This<'static>: Debug + Send + Sync {}
};
const _: () = {
    use cluster::review::Response as This;
    fn _refused(this: This) -> Option<String> { this.refused }
    fn _warnings(this: This) -> Vec<String> { this.warnings }
    fn _annotations(this: This) -> Vec<(&'static str, String)> { this.annotations }
    fn _patches(this: This) -> Vec<(String, String)> { this.patches }
    fn _call_pass(why: &str) -> This { This::pass(why) }
    fn _call_validate(mode: cluster::Mode, kind: &str, policy: oci::Digest, all: &[cluster::review::Answered<'_>]) -> This { This::validate(mode, kind, policy, all) }
    fn _call_mutate(all: &[cluster::review::Answered<'_>]) -> This { This::mutate(all) }
    fn _call_json(this: &This, uid: &str) -> Value { This::json(this, uid) }
    fn _is() where This: Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use cluster::review::Review as This;
    fn _uid(this: This) -> String { this.uid }
    fn _namespace(this: This) -> String { this.namespace }
    fn _subject(this: This) -> cluster::review::Subject { this.subject }
    fn _call_parse(bytes: &[u8]) -> Result<This, cluster::review::ReviewError> { This::parse(bytes) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use cluster::review::ReviewError as This;
    const _: &[This] = &[This::Empty];
    const _: fn(serde_json::Error) -> This = This::Malformed;
    const _: fn(String) -> This = This::Version;
    fn _is() where This: Debug + Display + Error + From<serde_json::Error> + Send + Sync {}
};
const _: () = {
    use cluster::review::Subject as This;
    const _: fn(&'static str) -> This = This::Nothing;
    const _: fn(cluster::Workload) -> This = This::Images;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_standing<'a>(policy: &policy::Policy, cluster: Option<&'a cluster::Cluster>, repository: &oci::Repository, digest: Option<oci::Digest>, now: Timestamp) -> cluster::Standing<'a> { quorate::cluster::standing(policy, cluster, repository, digest, now) } };
const _: () = { fn _call_documents(all: &[Value]) -> String { quorate::cluster::yaml::documents(all) } };
const _: () = {
    use edge::authority::Folder as This;
    fn _call_new(folder: &Path) -> This { This::new(folder) }
    fn _call_file(this: &This, name: &str) -> PathBuf { This::file(this, name) }
    fn _call_issue(this: &This, name: &str) -> Result<edge::authority::Written, error::Error> { This::issue(this, name) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::authority::Written as This;
    fn _new_authority(this: This) -> bool { this.new_authority }
    fn _until(this: This) -> Timestamp { this.until }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_end_of(certificate: &[u8]) -> Option<Timestamp> { quorate::edge::authority::end_of(certificate) } };
const _: () = {
    use edge::ci::Ci as This;
    fn _call_ready(this: &This) -> Result<(), error::Error> { This::ready(this) }
};
const _: () = { fn _call_is_job() -> bool { quorate::edge::ci::is_job() } };
const _: () = {
    use edge::credentials::Credentials as This;
    fn _call_none() -> This { This::none() }
    fn _call_from_environment() -> This { This::from_environment() }
    fn _call_with_file(this: This, path: impl Into<PathBuf>) -> This { This::with_file(this, path) }
    fn _call_with_source(this: This, source: edge::credentials::Source) -> This { This::with_source(this, source) }
    fn _call_with_fallback(this: This, host: &str, user: &str, password: edge::credentials::Secret) -> This { This::with_fallback(this, host, user, password) }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use edge::credentials::Secret as This;
    fn _call_new(secret: impl Into<String>) -> This { This::new(secret) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::credentials::Source as This;
    fn _call_login(host: &str, user: &str, password: edge::credentials::Secret) -> This { This::login(host, user, password) }
    fn _call_variable(text: &str) -> Result<This, String> { This::variable(text) }
    fn _is() where This: Clone + Debug + FromStr + Send + Sync {}
};
const _: () = { fn _call_cache(name: &str) -> Option<PathBuf> { quorate::edge::files::cache(name) } };
const _: () = { fn _call_cluster(path: &Path, policy: &policy::Policy) -> Result<cluster::Cluster, error::Error> { quorate::edge::files::cluster(path, policy) } };
const _: () = { fn _call_node_mode(path: &Path) -> Result<cluster::Mode, error::Error> { quorate::edge::files::node_mode(path) } };
const _: () = { fn _call_policy_and(path: &Path, seen: impl FnMut(&str, &[u8])) -> Result<policy::Policy, error::Error> { quorate::edge::files::policy_and(path, seen) } };
const _: () = { fn _call_policy_here() -> Option<PathBuf> { quorate::edge::files::policy_here() } };
const _: () = { fn _call_policy_with(path: &Path, more: &str) -> Result<policy::Policy, error::Error> { quorate::edge::files::policy_with(path, more) } };
const _: () = { fn _call_stdin() -> io::Result<Vec<u8>> { quorate::edge::files::stdin() } };
const _: () = { fn _call_free(top: &Path, path: &Path) -> Result<(), error::Error> { quorate::edge::fresh::free(top, path) } };
const _: () = { fn _call_write(top: &Path, new: &[project::NewFile]) -> Result<(), error::Error> { quorate::edge::fresh::write(top, new) } };
const _: () = { async fn _call_origin() -> Result<Option<String>, String> { quorate::edge::git::origin().await } };
const _: () = { async fn _call_top() -> Result<Option<PathBuf>, String> { quorate::edge::git::top().await } };
const _: () = {
    use edge::image::built::Built as This;
    const _: fn(PathBuf) -> This = This::Path;
    const _: fn(oci::place::LayoutReference) -> This = This::Layout;
    const _: fn(oci::place::ArchiveReference) -> This = This::Archive;
    fn _call_path<'it>(this: &'it This) -> &'it Path { This::path(this) }
    async fn _call_config_digest(this: &This, registry: &edge::registry::Registry, system: oci::System) -> Result<Option<oci::Digest>, error::Error> { This::config_digest(this, registry, system).await }
    async fn _call_config(this: &This, registry: &edge::registry::Registry, system: Option<oci::System>) -> Result<Option<oci::Config>, error::Error> { This::config(this, registry, system).await }
    fn _call_unknown(this: &This) -> error::Error { This::unknown(this) }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_config(registry: &edge::registry::Registry, store: impl Into<oci::Store>, digest: oci::Digest) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::image::contents::config(registry, store, digest).await } };
const _: () = { async fn _call_files(registry: &edge::registry::Registry, store: impl Into<oci::Store>, layer: oci::Digest) -> Result<Option<oci::difference::Files>, error::Error> { quorate::edge::image::contents::files(registry, store, layer).await } };
const _: () = { async fn _call_files_left(outgoing: Arc<edge::image::outgoing::Outgoing>, at: usize) -> Result<oci::difference::Files, error::Error> { quorate::edge::image::contents::files_left(outgoing, at).await } };
const _: () = { async fn _call_config_digest(registry: &edge::registry::Registry, path: &Path, system: oci::System, released: &[oci::Repository]) -> Result<oci::Digest, error::Error> { quorate::edge::image::elsewhere::config_digest(registry, path, system, released).await } };
const _: () = { fn _call_absent(named: &impl Display) -> error::Error { quorate::edge::image::images::absent(named) } };
const _: () = { async fn _call_blob(registry: &edge::registry::Registry, store: &oci::Store, named: &oci::Descriptor, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::image::images::blob(registry, store, named, limit).await } };
const _: () = { async fn _call_bring(registry: &edge::registry::Registry, images: &[(oci::Store, &oci::Manifest)], to: &oci::Store) -> Result<(), error::Error> { quorate::edge::image::images::bring(registry, images, to).await } };
const _: () = { async fn _call_content(registry: &edge::registry::Registry, store: &oci::Store, digest: oci::Digest, limit: u64) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::image::images::content(registry, store, digest, limit).await } };
const _: () = { async fn _call_find(registry: &edge::registry::Registry, place: &oci::Place) -> Result<edge::registry::RawManifest, error::Error> { quorate::edge::image::images::find(registry, place).await } };
const _: () = { async fn _call_look(registry: &edge::registry::Registry, place: &oci::Place) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::image::images::look(registry, place).await } };
const _: () = { async fn _call_manifest(registry: &edge::registry::Registry, store: &oci::Store, digest: oci::Digest) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::image::images::manifest(registry, store, digest).await } };
const _: () = {
    use edge::image::layers::Depth as This;
    const _: &[This] = &[This::Bind, This::Read];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(edge::image::layers::Machines) -> BTreeMap<oci::layer::Machine, String> = |it| it;
const _: () = {
    use edge::image::layers::Unbound as This;
    fn _reason(this: This) -> &'static str { this.reason }
    fn _detail(this: This) -> String { this.detail }
    fn _hint(this: This) -> &'static str { this.hint }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_bind(registry: &edge::registry::Registry, store: &oci::Store, manifest: &oci::Manifest, config: &oci::Config, depth: edge::image::layers::Depth) -> Result<Result<edge::image::layers::Machines, edge::image::layers::Unbound>, error::Error> { quorate::edge::image::layers::bind(registry, store, manifest, config, depth).await } };
const _: () = {
    use edge::image::layout::Layout as This;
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
    use edge::image::outgoing::How as This;
    fn _store_root(this: This) -> PathBuf { this.store_root }
    fn _gzip(this: This) -> bool { this.gzip }
    fn _run(this: This) -> bool { this.run }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::image::outgoing::Outgoing as This;
    fn _manifest(this: This) -> oci::Manifest { this.manifest }
    fn _config(this: This) -> oci::Config { this.config }
    fn _made(this: This) -> bool { this.made }
    async fn _call_of(registry: &edge::registry::Registry, source: &edge::image::built::Built, how: &edge::image::outgoing::How) -> Result<This, error::Error> { This::of(registry, source, how).await }
    async fn _call_compressed(this: This, towards: Option<(&edge::registry::Registry, &oci::Repository)>) -> Result<This, error::Error> { This::compressed(this, towards).await }
    fn _call_write_layer(this: &This, at: usize, to: &mut impl Write) -> Result<(), error::Error> { This::write_layer(this, at, to) }
    fn _call_config_bytes(this: &This) -> Result<Vec<u8>, error::Error> { This::config_bytes(this) }
    async fn _call_send_blobs(this: &This, registry: &edge::registry::Registry, to: &oci::Repository, held: &[oci::Repository]) -> Result<(), error::Error> { This::send_blobs(this, registry, to, held).await }
    fn _is() where This: Send + Sync {}
};
const _: () = { fn _call_nar_hash(path: &Path) -> io::Result<nix::NarHash> { quorate::edge::image::tree::nar_hash(path) } };
const _: () = { fn _call_store_path(path: &Path) -> io::Result<PathBuf> { quorate::edge::image::tree::store_path(path) } };
const _: () = {
    use edge::interrupt::Interrupt as This;
    fn _call_listen_until(this: &Arc<This>, printer: edge::output::Printer, limit: Option<Duration>) -> io::Result<()> { This::listen_until(this, printer, limit) }
    async fn _call_coming(this: &This) { This::coming(this).await }
};
const _: () = {
    use edge::kept::Folder as This;
    fn _call_open(path: &Path) -> Result<This, error::Error> { This::open(path) }
    fn _call_get(this: &This, image: &oci::Reference) -> Option<cluster::kept::Kept> { This::get(this, image) }
    fn _call_named(this: &This, tag: &oci::Reference) -> Option<(oci::Digest, Timestamp)> { This::named(this, tag) }
    fn _call_put(this: &This, new: cluster::kept::Kept, needless: &BTreeSet<oci::Digest>) -> Result<(), error::Error> { This::put(this, new, needless) }
    fn _call_all(this: &This, most: usize) -> Vec<u8> { This::all(this, most) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use edge::manifests::Manifest as This;
    fn _path(this: This) -> PathBuf { this.path }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _named(this: This) -> bool { this.named }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_read(paths: &[PathBuf]) -> Result<Vec<edge::manifests::Manifest>, error::Error> { quorate::edge::manifests::read(paths) } };
const _: () = { async fn _call_post(service: &edge::sigstore::service::Service, url: &Url, document: &Value) -> Result<(), error::Error> { quorate::edge::notify::post(service, url, document).await } };
const _: () = { async fn _call_run(program: &Path, document: &Value) -> Result<(), error::Error> { quorate::edge::notify::run(program, document).await } };
const _: () = {
    use edge::output::Printer as This;
    async fn _call_progress(this: This) { This::progress(this).await }
    fn _call_ask(this: &This, question: &str) -> io::Result<Option<String>> { This::ask(this, question) }
};
const _: () = { fn _call_is_attended() -> bool { quorate::edge::output::is_attended() } };
const _: () = {
    use edge::registry::Error as This;
    fn _call_is_of_content(this: &This) -> bool { This::is_of_content(this) }
    fn _call_may_pass(this: &This) -> bool { This::may_pass(this) }
};
const _: () = {
    use edge::registry::Options as This;
    fn _credentials(this: This) -> edge::credentials::Credentials { this.credentials }
};
const _: () = {
    use edge::registry::Registry as This;
    async fn _call_proofs(this: &This, repository: &oci::Repository, image: oci::Digest) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::proofs(this, repository, image).await }
    async fn _call_attach_proofs(this: &This, repository: &oci::Repository, image: oci::Digest, proofs: &oci::Manifest) -> Result<oci::Tag, edge::registry::Error> { This::attach_proofs(this, repository, image, proofs).await }
    async fn _call_kept(this: &This, reference: &oci::Reference) -> Result<Option<Vec<u8>>, edge::registry::Error> { This::kept(this, reference).await }
    async fn _call_keep_as(this: &This, repository: &oci::Repository, tag: &oci::Tag, manifest: &oci::Manifest, parts: Vec<Vec<u8>>) -> Result<(), edge::registry::Error> { This::keep_as(this, repository, tag, manifest, parts).await }
    async fn _call_collect_listed(this: &This, repository: &oci::Repository, subject: oci::Digest, listed: edge::registry::Referrers, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::collect_listed(this, repository, subject, listed, slots, predicate_types).await }
    async fn _call_unlisted(this: &This, repository: &oci::Repository, subject: oci::Digest, slots: &[oci::Slot], predicate_types: &[&str]) -> Result<edge::registry::Collected, edge::registry::Error> { This::unlisted(this, repository, subject, slots, predicate_types).await }
    fn _call_renewed(this: &This) -> This { This::renewed(this) }
};
const _: fn(edge::server::Answers) -> Arc<dyn Fn(edge::server::Asked) -> BoxFuture<'static, edge::server::Reply> + Send + Sync> = |it| it;
const _: () = {
    use edge::server::Asked as This;
    fn _method(this: This) -> Method { this.method }
    fn _path(this: This) -> String { this.path }
    fn _query(this: This) -> String { this.query }
    fn _body(this: This) -> Bytes { this.body }
    fn _by_twin(this: This) -> bool { this.by_twin }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use edge::server::Identity as This;
    fn _call_new(certificate: &[u8], key: &[u8]) -> Result<This, error::Error> { This::new(certificate, key) }
    fn _call_replace(this: &This, certificate: &[u8], key: &[u8]) -> Result<(), error::Error> { This::replace(this, certificate, key) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use edge::server::Reply as This;
    fn _status(this: This) -> StatusCode { this.status }
    fn _media_type(this: This) -> &'static str { this.media_type }
    fn _body(this: This) -> Vec<u8> { this.body }
    fn _call_text(status: StatusCode, text: impl Into<String>) -> This { This::text(status, text) }
    fn _call_json(document: &Value) -> This { This::json(document) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use edge::server::Server as This;
    async fn _call_listen(address: SocketAddr, identity: Option<Arc<edge::server::Identity>>) -> Result<This, error::Error> { This::listen(address, identity).await }
    fn _call_address(this: &This) -> io::Result<SocketAddr> { This::address(this) }
    async fn _call_serve(this: This, answers: edge::server::Answers, end: impl Future<Output = ()>, grace: Duration) { This::serve(this, answers, end, grace).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::fulcio::Certified as This;
    fn _pair(this: This) -> edge::sigstore::signer::KeyPair { this.pair }
    fn _certificate(this: This) -> Vec<u8> { this.certificate }
    fn _identity(this: This) -> attestation::Identity { this.identity }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::fulcio::Keyless as This;
    fn _call_new(fulcio: Url, tokens: edge::sigstore::oidc::Tokens) -> This { This::new(fulcio, tokens) }
    fn _call_with_audience(this: This, audience: &str) -> This { This::with_audience(this, audience) }
    async fn _call_certified(this: &This, service: &edge::sigstore::service::Service, spent: Option<&Arc<edge::sigstore::fulcio::Certified>>) -> Result<Arc<edge::sigstore::fulcio::Certified>, error::Error> { This::certified(this, service, spent).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::log::By as This;
    const _: fn(&'static attestation::PublicKey) -> This<'static> = This::Key;
    const _: fn(&'static [u8]) -> This<'static> = This::Certificate;
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use edge::sigstore::log::Log as This;
    fn _url(this: This) -> Url { this.url }
    fn _version(this: This) -> edge::sigstore::log::Version { this.version }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::sigstore::log::Version as This;
    const _: &[This] = &[This::V1, This::V2];
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = { async fn _call_hashedrekord(service: &edge::sigstore::service::Service, base: &Url, by: edge::sigstore::log::By<'_>, message: &[u8], signature: &[u8]) -> Result<Option<sigstore_types::bundle::TransparencyLogEntry>, error::Error> { quorate::edge::sigstore::log::hashedrekord(service, base, by, message, signature).await } };
const _: () = { async fn _call_submit(service: &edge::sigstore::service::Service, log: &edge::sigstore::log::Log, by: edge::sigstore::log::By<'_>, envelope: &sigstore_types::dsse::DsseEnvelope) -> Result<Option<sigstore_types::bundle::TransparencyLogEntry>, error::Error> { quorate::edge::sigstore::log::submit(service, log, by, envelope).await } };
const _: &&'static str = &edge::sigstore::oidc::AUDIENCE;
const _: () = {
    use edge::sigstore::oidc::Token as This;
    fn _call_issuer<'it>(this: &'it This) -> &'it str { This::issuer(this) }
    fn _call_challenge<'it>(this: &'it This) -> &'it str { This::challenge(this) }
    fn _call_is(this: &This, identity: &attestation::Identity) -> bool { This::is(this, identity) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::oidc::Tokens as This;
    const _: &[This] = &[This::Job];
    const _: fn(edge::sigstore::signer::KeySource) -> This = This::Given;
    async fn _call_get(this: &This, service: &edge::sigstore::service::Service) -> Result<edge::sigstore::oidc::Token, error::Error> { This::get(this, service).await }
    async fn _call_get_for(this: &This, service: &edge::sigstore::service::Service, audience: &str) -> Result<edge::sigstore::oidc::Token, error::Error> { This::get_for(this, service, audience).await }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::sigstore::program::Program as This;
    async fn _call_new(path: &Path) -> Result<This, error::Error> { This::new(path).await }
    fn _call_public<'it>(this: &'it This) -> &'it attestation::PublicKey { This::public(this) }
    async fn _call_sign(this: &This, message: &[u8]) -> Result<Vec<u8>, error::Error> { This::sign(this, message).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::reader::Part as This;
    fn _first(this: This) -> u64 { this.first }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = {
    use edge::sigstore::reader::Reader as This;
    fn _call_of(service: &edge::sigstore::service::Service, address: &Url, is_v2: bool) -> Result<This, error::Error> { This::of(service, address, is_v2) }
    fn _call_at(service: &edge::sigstore::service::Service, base: &Url, is_v2: bool) -> This { This::at(service, base, is_v2) }
    async fn _call_trees(this: &This) -> Result<Vec<edge::sigstore::reader::Shown>, error::Error> { This::trees(this).await }
    async fn _call_edge(this: &This, shown: &edge::sigstore::reader::Shown, size: u64) -> Result<tlog::merkle::Frontier, error::Error> { This::edge(this, shown, size).await }
    fn _call_parts(this: &This, from: u64, to: u64) -> Box<dyn Iterator<Item = edge::sigstore::reader::Part> + Send> { This::parts(this, from, to) }
    async fn _call_entries(this: &This, shown: &edge::sigstore::reader::Shown, part: edge::sigstore::reader::Part) -> Result<Vec<Vec<u8>>, error::Error> { This::entries(this, shown, part).await }
    fn _is() where This: Clone + Send + Sync {}
};
const _: () = {
    use edge::sigstore::reader::Shown as This;
    fn _checkpoint(this: This) -> String { this.checkpoint }
    fn _before(this: This) -> u64 { this.before }
    fn _grows(this: This) -> bool { this.grows }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use edge::sigstore::service::Answer as This;
    fn _status(this: This) -> u16 { this.status }
    fn _location(this: This) -> Option<String> { this.location }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::service::Body as This;
    fn _content_type(this: This) -> &'static str { this.content_type }
    fn _accept(this: This) -> &'static str { this.accept }
    fn _bytes(this: This) -> Vec<u8> { this.bytes }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::service::Service as This;
    fn _call_new(registry: &edge::registry::Registry) -> This { This::new(registry) }
    async fn _call_post(this: &This, url: &Url, body: &edge::sigstore::service::Body) -> Result<edge::sigstore::service::Answer, error::Error> { This::post(this, url, body).await }
    async fn _call_post_unnamed(this: &This, url: &Url, body: &edge::sigstore::service::Body) -> Result<edge::sigstore::service::Answer, error::Error> { This::post_unnamed(this, url, body).await }
    fn _call_time_left(this: &This) -> Duration { This::time_left(this) }
    async fn _call_fetch(this: &This, url: &Url, limit: usize) -> Result<edge::sigstore::service::Answer, error::Error> { This::fetch(this, url, limit).await }
    async fn _call_get(this: &This, url: &Url, bearer: Option<&edge::credentials::Secret>) -> Result<edge::sigstore::service::Answer, error::Error> { This::get(this, url, bearer).await }
    fn _is() where This: Clone + Send + Sync {}
};
const _: () = {
    use edge::sigstore::service::Trouble as This;
    const _: &[This] = &[This::Unreachable, This::Timeout, This::Server, This::Refused, This::Malformed, This::TooLarge];
    fn _call_of(status: u16) -> This { This::of(status) }
    fn _call_with(this: This, message: impl Display) -> error::Error { This::with(this, message) }
    fn _is() where This: Clone + Copy + Debug + Send + Sync {}
};
const _: () = { fn _call_below(base: &Url, path: &str) -> Result<Url, error::Error> { quorate::edge::sigstore::service::below(base, path) } };
const _: () = { fn _call_refused(url: &Url, status: u16, body: &[u8]) -> error::Error { quorate::edge::sigstore::service::refused(url, status, body) } };
const _: () = {
    use edge::sigstore::signer::KeyPair as This;
    fn _call_generate() -> Result<(This, String), error::Error> { This::generate() }
    fn _call_generate_ed25519() -> Result<(This, String), error::Error> { This::generate_ed25519() }
    fn _call_load(source: &edge::sigstore::signer::KeySource, passphrase: &str) -> Result<This, error::Error> { This::load(source, passphrase) }
    fn _call_public<'it>(this: &'it This) -> &'it attestation::PublicKey { This::public(this) }
    fn _call_sign(this: &This, message: &[u8]) -> Result<Vec<u8>, error::Error> { This::sign(this, message) }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::signer::KeySource as This;
    const _: fn(PathBuf) -> This = This::File;
    const _: fn(String) -> This = This::Environment;
    const _: fn(PathBuf) -> This = This::Program;
    fn _call_is_token(this: &This) -> bool { This::is_token(this) }
    fn _call_is_key(this: &This) -> bool { This::is_key(this) }
    fn _call_is_empty(this: &This) -> bool { This::is_empty(this) }
    fn _is() where This: Clone + Debug + Display + Eq + From<OsString> + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::sigstore::signing_config::Services as This;
    fn _fulcio(this: This) -> Option<Url> { this.fulcio }
    fn _logs(this: This) -> Vec<edge::sigstore::log::Log> { this.logs }
    fn _tsas(this: This) -> Vec<Url> { this.tsas }
    fn _call_of(instance: edge::sigstore::trust::Instance, now: Timestamp) -> Result<This, error::Error> { This::of(instance, now) }
    fn _call_from_json(text: &str, now: Timestamp) -> Result<This, error::Error> { This::from_json(text, now) }
    fn _call_timed(this: This) -> Result<This, error::Error> { This::timed(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::sigstore::trust::Instance as This;
    const _: &[This] = &[This::PublicGood, This::Staging];
    fn _call_of_fulcio(url: &Url) -> bool { This::of_fulcio(url) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use edge::sigstore::trust::Roots as This;
    fn _call_new(registry: &edge::registry::Registry, offline: bool) -> This { This::new(registry, offline) }
    fn _call_kept(this: This, folder: &Path, lasts: Duration) -> This { This::kept(this, folder, lasts) }
    async fn _call_load(this: &This, source: &edge::sigstore::trust::TrustSource, transparency: attestation::Transparency, note: impl Fn(&str)) -> Result<attestation::Trust, error::Error> { This::load(this, source, transparency, note).await }
    async fn _call_load_with(this: &This, source: &edge::sigstore::trust::TrustSource, transparency: attestation::Transparency, operators: &attestation::Operators, note: impl Fn(&str)) -> Result<attestation::Trust, error::Error> { This::load_with(this, source, transparency, operators, note).await }
    async fn _call_load_to_sign(this: &This, source: &edge::sigstore::trust::TrustSource, note: impl Fn(&str)) -> Result<(attestation::Trust, Option<Vec<u8>>), error::Error> { This::load_to_sign(this, source, note).await }
    fn _is() where This: Send + Sync {}
};
const _: () = {
    use edge::sigstore::trust::TrustSource as This;
    const _: fn(edge::sigstore::trust::Instance) -> This = This::Instance;
    const _: fn(PathBuf) -> This = This::File;
    const _: fn(Vec<u8>) -> This = This::Json;
    fn _Tuf_url(this: This) -> Option<Url> { if let This::Tuf { url, .. } = this { Some(url) } else { None } }
    fn _Tuf_root(this: This) -> Option<Vec<u8>> { if let This::Tuf { root, .. } = this { Some(root) } else { None } }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_stamp(service: &edge::sigstore::service::Service, url: &Url, signature: &[u8]) -> Result<Vec<u8>, error::Error> { quorate::edge::sigstore::tsa::stamp(service, url, signature).await } };
const _: () = { fn _call_warn(socket: &Path, text: &str) { quorate::edge::syslog::warn(socket, text) } };
const _: () = {
    use edge::tags::CandidateTag as This;
    fn _call_new<'a>(tag: oci::Tag, rules: impl IntoIterator<Item = &'a policy::ImageRule>) -> Result<This, error::Error> { This::new(tag, rules) }
};
const _: () = { async fn _call_ask(name: &str, path: &str, __arg2: (&[u8], &[u8]), most: usize, patience: Duration) -> Result<Vec<Vec<u8>>, error::Error> { quorate::edge::twins::ask(name, path, __arg2, most, patience).await } };
const _: () = { fn _call_in_folder(folder: &Path) -> Result<Vec<cluster::containerd::Entry>, error::Error> { quorate::edge::verifiers::in_folder(folder) } };
const _: () = {
    use edge::witness::Answered as This;
    const _: fn(String) -> This = This::Cosigned;
    const _: fn(Option<u64>) -> This = This::Elsewhere;
    fn _is() where This: Send + Sync {}
};
const _: () = { async fn _call_ask(service: &edge::sigstore::service::Service, known: &tlog::policy::Known, log: &anchor::Log, note: &tlog::Note) -> Result<edge::witness::Answered, error::Error> { quorate::edge::witness::ask(service, known, log, note).await } };
const _: () = {
    use error::Error as This;
    fn _call_repeated(this: &This) -> This { This::repeated(this) }
};
const _: () = {
    use monitor::Open as This;
    fn _log(this: This) -> String { this.log }
    fn _index(this: This) -> u64 { this.index }
    fn _builder(this: This) -> String { this.builder }
    fn _signer(this: This) -> String { this.signer }
    fn _signed(this: This) -> monitor::Signed { this.signed }
    fn _since(this: This) -> Timestamp { this.since }
    fn _looked(this: This) -> Option<Timestamp> { this.looked }
    fn _image(this: This) -> Option<oci::Reference> { this.image }
    fn _call_standing(this: &This, now: Timestamp, patience: SignedDuration) -> monitor::state::Standing { This::standing(this, now, patience) }
    fn _is() where This: Clone + Debug + Deserialize<'static> + Eq + PartialEq + Send + Serialize + Sync {}
};
const _: () = {
    use monitor::Record as This;
    fn _call_add(this: &mut This, text: &str) -> Result<(), String> { This::add(this, text) }
    fn _call_has(this: &This, signed: monitor::Signed) -> bool { This::has(this, signed) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use monitor::Signed as This;
    const _: fn(oci::Digest) -> This = This::Message;
    const _: fn(oci::Digest) -> This = This::Statement;
    fn _is() where This: Clone + Copy + Debug + Deserialize<'static> + Eq + Ord + PartialEq + PartialOrd + Send + Serialize + Sync {}
};
const _: () = {
    use monitor::State as This;
    fn _time(this: This) -> Timestamp { this.time }
    fn _trees(this: This) -> Vec<monitor::Tree> { this.trees }
    fn _open(this: This) -> Vec<monitor::Open> { this.open }
    fn _left_out(this: This) -> u64 { this.left_out }
    fn _told(this: This) -> BTreeSet<String> { this.told }
    fn _call_parse(bytes: &[u8]) -> Result<This, String> { This::parse(bytes) }
    fn _call_to_bytes(this: &This) -> Vec<u8> { This::to_bytes(this) }
    fn _call_tree<'it>(this: &'it This, log: &str, origin: &str) -> Option<&'it monitor::Tree> { This::tree(this, log, origin) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use monitor::Tree as This;
    fn _log(this: This) -> String { this.log }
    fn _origin(this: This) -> String { this.origin }
    fn _frontier(this: This) -> tlog::merkle::Frontier { this.frontier }
    fn _checkpoint(this: This) -> String { this.checkpoint }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use monitor::Watch as This;
    fn _call_new(policy: &policy::Policy) -> This { This::new(policy) }
    fn _call_find(this: &This, entry: &[u8]) -> Option<monitor::watch::Found> { This::find(this, entry) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use monitor::entry::By as This;
    const _: fn(Vec<u8>) -> This = This::Key;
    const _: fn(Vec<u8>) -> This = This::Certificate;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::entry::Signed) -> monitor::Signed = |it| it;
const _: () = { fn _call_read(entry: &[u8]) -> Option<(monitor::Signed, Vec<monitor::entry::By>)> { quorate::monitor::entry::read(entry) } };
const _: () = { fn _call_checkpoints(text: &str) -> Result<Vec<String>, String> { quorate::monitor::gossip::checkpoints(text) } };
const _: &[&'static str; 2] = &monitor::record::FIELDS;
const _: fn(monitor::record::Record) -> monitor::Record = |it| it;
const _: &usize = &monitor::state::MAX_OPEN;
const _: fn(monitor::state::Open) -> monitor::Open = |it| it;
const _: () = {
    use monitor::state::Standing as This;
    const _: &[This] = &[This::Waiting, This::Unread, This::Alone, This::Unknown];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: fn(monitor::state::State) -> monitor::State = |it| it;
const _: fn(monitor::state::Tree) -> monitor::Tree = |it| it;
const _: () = {
    use monitor::watch::Found as This;
    fn _who(this: This) -> monitor::watch::Who { this.who }
    fn _signed(this: This) -> monitor::Signed { this.signed }
    fn _certificate(this: This) -> Option<Vec<u8>> { this.certificate }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(monitor::watch::Watch) -> monitor::Watch = |it| it;
const _: () = {
    use monitor::watch::Who as This;
    fn _builder(this: This) -> String { this.builder }
    fn _signer(this: This) -> String { this.signer }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::NarHash as This;
    fn _call_as_bytes<'it>(this: &'it This) -> &'it [u8; 32] { This::as_bytes(this) }
};
const _: () = {
    use nix::archive::ArchiveError as This;
    fn _Packed_path(this: This) -> Option<String> { if let This::Packed { path, .. } = this { Some(path) } else { None } }
    fn _Packed_one(this: This) -> Option<&'static str> { if let This::Packed { one, .. } = this { Some(one) } else { None } }
    fn _Packed_why(this: This) -> Option<String> { if let This::Packed { why, .. } = this { Some(why) } else { None } }
    const _: fn(oci::index::IndexError) -> This = This::Index;
    const _: fn(oci::choice::ChoiceError) -> This = This::Choice;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::choice::ChoiceError> + From<oci::index::IndexError> + From<oci::json::JsonError> + From<oci::manifest::ManifestError> + From<oci::tar::TarError> + PartialEq + Send + Sync {}
};
const _: () = {
    use nix::archive::ArchiveReader as This;
    fn _call_pass(this: &mut This, most: u64) -> u64 { This::pass(this, most) }
    fn _call_find(this: This, wanted: &nix::archive::Wanted) -> Result<nix::archive::Archived, nix::archive::ArchiveError> { This::find(this, wanted) }
};
const _: () = {
    use nix::archive::Archived as This;
    fn _manifest(this: This) -> Option<oci::Manifest> { this.manifest }
};
const _: () = {
    use nix::archive::ArchivedLayer as This;
    fn _media_type(this: This) -> &'static str { this.media_type }
    fn _crc(this: This) -> Option<u32> { this.crc }
};
const _: () = {
    use nix::archive::Wanted as This;
    fn _kind(this: This) -> Option<oci::place::Archive> { this.kind }
    fn _entry(this: This) -> oci::place::Entry { this.entry }
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::Config as This;
    fn _call_system(this: &This) -> Option<oci::System> { This::system(this) }
};
const _: () = {
    use oci::ImageIndex as This;
    fn _call_to_docker(this: &This) -> Result<This, oci::index::IndexError> { This::to_docker(this) }
};
const _: () = {
    use oci::Manifest as This;
    fn _call_alone(artifact_type: &str, layers: Vec<oci::Descriptor>) -> Result<This, oci::manifest::ManifestError> { This::alone(artifact_type, layers) }
    fn _call_is_image(this: &This) -> bool { This::is_image(this) }
};
const _: () = {
    use oci::Platform as This;
    fn _call_called(text: &str) -> Result<This, oci::platform::PlatformError> { This::called(text) }
};
const _: () = {
    use oci::Store as This;
    fn _is() where This: Clone + Debug + Display + Eq + From<&'static oci::Repository> + From<&'static oci::Store> + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use oci::System as This;
    fn _call_called(text: &str) -> Result<This, oci::platform::PlatformError> { This::called(text) }
};
const _: () = {
    use oci::choice::ChoiceError as This;
    const _: &[This] = &[This::None];
    const _: fn(String) -> This = This::Unreadable;
    const _: fn(oci::index::IndexError) -> This = This::Index;
    const _: fn(oci::manifest::ManifestError) -> This = This::Manifest;
    const _: fn(oci::Digest) -> This = This::Differs;
    const _: fn(oci::Digest) -> This = This::Absent;
    const _: fn(usize) -> This = This::Several;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<oci::index::IndexError> + From<oci::manifest::ManifestError> + PartialEq + Send + Sync {}
};
const _: &&'static str = &oci::choice::REF_NAME;
use oci::choice::Read as _;
const _: () = { fn _call_image(listed: &[oci::Descriptor], system: Option<oci::System>, read: oci::choice::Read<'_>) -> Result<oci::Manifest, oci::choice::ChoiceError> { quorate::oci::choice::image(listed, system, read) } };
const _: () = {
    use oci::handover::Pushed as This;
    const _: fn(oci::Digest) -> This = This::Config;
    const _: fn(oci::Digest, Vec<oci::Repository>) -> This = This::Manifest;
    fn _call_parse(bytes: Vec<u8>) -> Result<This, oci::handover::HandoverError> { This::parse(bytes) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::handover::Stated as This;
    fn _by(this: This) -> Option<String> { this.by }
};
const _: () = { fn _call_descriptors(bytes: &[u8], repository: &oci::Repository) -> Result<Vec<oci::handover::Source>, oci::handover::HandoverError> { quorate::oci::handover::descriptors(bytes, repository) } };
const _: () = {
    use oci::index::IndexError as This;
    const _: fn(String) -> This = This::Annotated;
};
const _: () = {
    use oci::manifest::ManifestError as This;
    const _: fn(&'static str) -> This = This::Unstated;
};
const _: &&'static str = &oci::media_type::LOG;
const _: &&'static str = &oci::media_type::LOG_CHECKPOINT;
const _: &&'static str = &oci::media_type::LOG_ENTRIES;
const _: &&'static str = &oci::media_type::LOG_PROOF;
const _: &&'static str = &oci::media_type::LOG_RECORD;
const _: () = {
    use oci::media_type::Unclear as This;
    const _: &[This] = &[This::Neither, This::Both];
    const _: fn(String) -> This = This::Malformed;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = { fn _call_is_layer(media_type: &str) -> bool { quorate::oci::media_type::is_layer(media_type) } };
const _: () = { fn _call_of_document(bytes: &[u8]) -> Result<String, oci::media_type::Unclear> { quorate::oci::media_type::of_document(bytes) } };
const _: () = {
    use oci::place::Archive as This;
    const _: &[This] = &[This::Docker, This::Layout];
    fn _call_scheme(this: This) -> &'static str { This::scheme(this) }
    fn _call_named_in(text: &str) -> Option<This> { This::named_in(text) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::place::ArchiveReference as This;
    fn _kind(this: This) -> oci::place::Archive { this.kind }
    fn _path(this: This) -> PathBuf { this.path }
    fn _entry(this: This) -> oci::place::Entry { this.entry }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::place::Entry as This;
    const _: fn(String) -> This = This::Called;
    fn _call_means(this: &This, listed: &oci::Descriptor) -> bool { This::means(this, listed) }
    fn _call_tag(this: &This) -> Option<oci::Tag> { This::tag(this) }
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use oci::tar::Reader as This;
    fn _call_visitor_mut<'it, V: oci::tar::Visit>(this: &'it mut This<V>) -> &'it mut V { This::visitor_mut(this) }
    fn _call_pass<V: oci::tar::Visit>(this: &mut This<V>, most: u64) -> u64 { This::pass(this, most) }
};
const _: () = {
    use ops::admit::Guard as This;
    fn _call_new(rules: ops::admit::Rules, registry: edge::registry::Registry, folder: edge::kept::Folder) -> Arc<This> { This::new(rules, registry, folder) }
    fn _call_rules(this: &This) -> Arc<ops::admit::Rules> { This::rules(this) }
    fn _call_heard(this: &This) -> Vec<u8> { This::heard(this) }
    fn _call_take(this: &This, heard: &[u8]) -> usize { This::take(this, heard) }
    fn _call_trouble(this: &This) -> Option<error::Error> { This::trouble(this) }
    fn _call_replace(this: &This, rules: ops::admit::Rules) { This::replace(this, rules) }
    fn _call_renew(this: &This) { This::renew(this) }
    async fn _call_answers<'a>(this: &Arc<This>, workload: &'a cluster::Workload, namespace: &str, time: Duration) -> (Arc<ops::admit::Rules>, Vec<cluster::review::Answered<'a>>) { This::answers(this, workload, namespace, time).await }
    async fn _call_pulled(this: &Arc<This>, pulled: &cluster::Pulled, time: Duration) -> ((cluster::Answer, String), bool) { This::pulled(this, pulled, time).await }
    fn _is() where This: Send + Sync {}
};
const _: &usize = &ops::admit::MAX_SHARED;
const _: () = {
    use ops::admit::Rules as This;
    fn _policy(this: This) -> policy::Policy { this.policy }
    fn _cluster(this: This) -> Option<cluster::Cluster> { this.cluster }
    fn _trusts(this: This) -> attestation::Trusts { this.trusts }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use ops::anchor::Anchoring as This;
    fn _keys(this: This) -> Vec<edge::sigstore::signer::KeyPair> { this.keys }
    fn _call_signs(this: &This, anchors: &[&policy::Anchor]) -> bool { This::signs(this, anchors) }
    fn _is() where This: Send + Sync {}
};
const _: () = { async fn _call_proofs(registry: &edge::registry::Registry, policy: &policy::Policy, image: &oci::Reference) -> Result<report::anchor::Report, error::Error> { quorate::ops::anchor::proofs(registry, policy, image).await } };
const _: () = { async fn _call_renew(registry: &edge::registry::Registry, policy: &policy::Policy, anchoring: &ops::anchor::Anchoring) -> Result<report::anchor::Report, error::Error> { quorate::ops::anchor::renew(registry, policy, anchoring).await } };
const _: () = { async fn _call_status(registry: &edge::registry::Registry, policy: &policy::Policy) -> Result<report::anchor::Report, error::Error> { quorate::ops::anchor::status(registry, policy).await } };
const _: () = { async fn _call_submit(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, __arg3: (&oci::Reference, &[oci::Repository]), anchoring: &ops::anchor::Anchoring) -> Result<(policy::Verdict, report::anchor::Report), error::Error> { quorate::ops::anchor::submit(registry, policy, trusts, __arg3, anchoring).await } };
const _: () = {
    use ops::assemble::IndexType as This;
    const _: &[This] = &[This::Oci, This::Docker];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use ops::assemble::Request as This;
    fn _index_type(this: This) -> Option<ops::assemble::IndexType> { this.index_type }
};
const _: () = {
    use ops::attest::Request as This;
    fn _agree(this: This) -> policy::Agreement { this.agree }
    fn _votes(this: This) -> bool { this.votes }
};
const _: () = {
    use ops::audit::Rules as This;
    fn _policy(this: This<'static>) -> &'static policy::Policy { this.policy }
    fn _cluster(this: This<'static>) -> Option<&'static cluster::Cluster> { this.cluster }
    fn _trusts(this: This<'static>) -> &'static attestation::Trusts { this.trusts }
    fn _is() where This<'static>: Clone + Copy + Debug + Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, rules: ops::audit::Rules<'_>, workloads: Vec<cluster::Workload>, request: impl Fn(&oci::Reference) -> Result<ops::verify::Request, error::Error>) -> report::audit::Audit { quorate::ops::audit::run(registry, rules, workloads, request).await } };
const _: () = {
    use ops::compare::Source as This;
    const _: fn(oci::Place) -> This = This::Place;
    const _: fn(edge::image::built::Built) -> This = This::Built;
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { async fn _call_compare(registry: &edge::registry::Registry, one: &ops::compare::Source, other: &ops::compare::Source) -> Result<Vec<report::split::Split>, error::Error> { quorate::ops::compare::compare(registry, one, other).await } };
const _: () = {
    use ops::init::Checkout as This;
    fn _top(this: This) -> PathBuf { this.top }
    fn _package(this: This) -> Option<project::Package> { this.package }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { async fn _call_checkout() -> Result<ops::init::Checkout, error::Error> { quorate::ops::init::checkout().await } };
const _: () = { fn _call_free(top: &Path, paths: &[&str]) -> Result<(), error::Error> { quorate::ops::init::free(top, paths) } };
const _: () = { async fn _call_home() -> Result<project::Home, error::Error> { quorate::ops::init::home().await } };
const _: () = { fn _call_plan(project: &project::Project) -> Result<[project::NewFile; 2], error::Error> { quorate::ops::init::plan(project) } };
const _: () = {
    use ops::monitor::Request as This;
    fn _state(this: This) -> Option<monitor::State> { this.state }
    fn _from(this: This) -> Option<u64> { this.from }
    fn _addresses(this: This) -> BTreeMap<String, Url> { this.addresses }
    fn _checkpoints(this: This) -> Vec<String> { this.checkpoints }
    fn _record(this: This) -> monitor::Record { this.record }
    fn _places(this: This) -> Vec<oci::Repository> { this.places }
    fn _patience(this: This) -> SignedDuration { this.patience }
    fn _settle(this: This) -> Duration { this.settle }
    fn _first(this: This) -> bool { this.first }
    fn _is() where This: Send + Sync {}
};
const _: () = { async fn _call_run(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, also: &[oci::Repository], request: &ops::monitor::Request) -> (monitor::State, report::monitor::Round) { quorate::ops::monitor::run(registry, policy, trusts, also, request).await } };
const _: () = {
    use ops::promote::Request as This;
    fn _anchoring(this: This<'static>) -> Option<ops::anchor::Anchoring> { this.anchoring }
};
const _: () = {
    use ops::push::Request as This;
    fn _source(this: This) -> edge::image::built::Built { this.source }
    fn _how(this: This) -> edge::image::outgoing::How { this.how }
    fn _usual(this: This) -> bool { this.usual }
};
const _: () = {
    use ops::sign::Hand as This;
    const _: fn(edge::sigstore::signer::KeyPair) -> This = This::Key;
    const _: fn(edge::sigstore::program::Program) -> This = This::Program;
    const _: fn(edge::sigstore::fulcio::Keyless) -> This = This::Keyless;
    fn _call_key<'it>(this: &'it This) -> Option<&'it attestation::PublicKey> { This::key(this) }
};
const _: () = {
    use ops::sign::Signing as This;
    fn _services(this: This<'static>) -> &'static edge::sigstore::signing_config::Services { this.services }
    fn _service(this: This<'static>) -> &'static edge::sigstore::service::Service { this.service }
};
const _: () = { async fn _call_several(registry: &edge::registry::Registry, policy: &policy::Policy, trusts: &attestation::Trusts, requests: Vec<Result<ops::verify::Request, error::Error>>, patience: Duration) -> Vec<Result<report::verdict::Verified, error::Error>> { quorate::ops::verify::several(registry, policy, trusts, requests, patience).await } };
const _: () = { async fn _call_run(registry: &edge::registry::Registry, image: &oci::Reference) -> Result<(oci::Digest, Vec<(Option<oci::Platform>, oci::Digest)>), error::Error> { quorate::ops::withdraw::run(registry, image).await } };
const _: () = {
    use policy::Agreement as This;
    const _: &[This] = &[This::Build, This::Image];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _call_part(this: This, content: attestation::Content) -> (oci::Digest, Option<nix::NarHash>) { This::part(this, content) }
    fn _is() where This: Clone + Copy + Debug + Default + Deserialize<'static> + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Anchor as This;
    fn _log(this: This) -> tlog::LogPolicy { this.log }
    fn _max_age(this: This) -> SignedDuration { this.max_age }
    fn _may_be_missed(this: This) -> bool { this.may_be_missed }
    fn _images(this: This) -> () { let _ = this.images; }
    fn _call_key<'it>(this: &'it This) -> &'it attestation::LogKey { This::key(this) }
    fn _call_place<'it>(this: &'it This) -> &'it oci::Reference { This::place(this) }
    fn _call_next<'it>(this: &'it This) -> &'it oci::Reference { This::next(this) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::Approval as This;
    fn _call_bars<'it>(this: &'it This) -> BTreeSet<&'it policy::Bar> { This::bars(this) }
    fn _call_quorum(this: &This) -> NonZeroU32 { This::quorum(this) }
    fn _call_git_ref<'it>(this: &'it This) -> Option<&'it str> { This::git_ref(this) }
    fn _call_version<'it>(this: &'it This) -> Option<&'it policy::version::Version> { This::version(this) }
    fn _call_newness(this: &This, tag: &oci::Tag) -> Option<policy::verdict::Newness> { This::newness(this, tag) }
    fn _call_tags(this: &This) -> Vec<oci::Tag> { This::tags(this) }
    fn _call_newer(this: &This, tag: &oci::Tag, listed: &BTreeSet<oci::Tag>) -> Vec<oci::Tag> { This::newer(this, tag, listed) }
    fn _call_is_line(this: &This, tag: &oci::Tag) -> bool { This::is_line(this, tag) }
    fn _call_missing_line(this: &This) -> Option<String> { This::missing_line(this) }
};
const _: () = {
    use policy::Builder as This;
    fn _call_keys<'it>(this: &'it This) -> impl Iterator<Item = &'it attestation::PublicKey> { This::keys(this) }
};
const _: () = {
    use policy::Candidate as This;
    fn _call_configs(this: &This) -> BTreeMap<oci::Digest, oci::Digest> { This::configs(this) }
};
const _: () = {
    use policy::Cell as This;
    fn _call_may_yet_count(this: &This) -> bool { This::may_yet_count(this) }
};
const _: () = {
    use policy::Contract as This;
    fn _address(this: This) -> [u8; 20] { this.address }
    fn _chain(this: This) -> u64 { this.chain }
    fn _quorum(this: This) -> usize { this.quorum }
    fn _rpc(this: This) -> Vec<Url> { this.rpc }
    fn _agree(this: This) -> usize { this.agree }
    fn _max_age(this: This) -> SignedDuration { this.max_age }
    fn _may_be_missed(this: This) -> bool { this.may_be_missed }
    fn _images(this: This) -> () { let _ = this.images; }
    fn _is() where This: Clone + Debug + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use policy::Expected as This;
    fn _tag(this: This) -> Option<oci::Tag> { this.tag }
};
const _: () = {
    use policy::Feed as This;
    fn _targets(this: This) -> BTreeSet<String> { this.targets }
    fn _git_tags(this: This) -> policy::version::GitTags { this.git_tags }
    fn _prereleases(this: This) -> bool { this.prereleases }
};
const _: () = {
    use policy::ImageRule as This;
    fn _agree(this: This) -> policy::Agreement { this.agree }
    fn _git_tags(this: This) -> policy::version::GitTags { this.git_tags }
    fn _withdrawn(this: This) -> Vec<policy::file::Withdrawn> { this.withdrawn }
    fn _call_names<'it>(this: &'it This) -> &'it BTreeSet<oci::Repository> { This::names(this) }
    fn _call_newness(this: &This, tag: &oci::Tag, (target, git_ref): (Option<&str>, Option<&str>), sequence: u64, quorum: u32) -> Option<policy::verdict::Newness> { This::newness(this, tag, (target, git_ref), sequence, quorum) }
    fn _call_versions_of(this: &This, tag: &oci::Tag, git_ref: Option<&str>) -> Option<(policy::version::Version, Option<policy::version::Version>)> { This::versions_of(this, tag, git_ref) }
};
const _: () = {
    use policy::Policy as This;
    fn _call_agreement(this: &This, repository: &oci::Repository) -> policy::Agreement { This::agreement(this, repository) }
    fn _call_rules<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::ImageRule> { This::rules(this, repository) }
    fn _call_rules_for<'it>(this: &'it This, repository: &oci::Repository, tags: &[oci::Tag]) -> Vec<&'it policy::ImageRule> { This::rules_for(this, repository, tags) }
    fn _call_anchors_of<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::Anchor> { This::anchors_of(this, repository) }
    fn _call_contracts_of<'it>(this: &'it This, repository: &oci::Repository) -> Vec<&'it policy::Contract> { This::contracts_of(this, repository) }
    fn _call_is_anchored(this: &This, repository: &oci::Repository) -> bool { This::is_anchored(this, repository) }
    fn _call_anchors<'it>(this: &'it This) -> &'it [policy::Anchor] { This::anchors(this) }
};
const _: () = {
    use policy::TagKind as This;
    const _: &[This] = &[This::Immutable, This::Forward, This::Newest];
};
const _: () = {
    use policy::TrustRule as This;
    fn _operators(this: This) -> attestation::Operators { this.operators }
};
const _: () = {
    use policy::Verdict as This;
    fn _call_refused(this: This, refusal: policy::Refusal) -> This { This::refused(this, refusal) }
    fn _call_is_within_reach(this: &This) -> bool { This::is_within_reach(this) }
};
const _: () = {
    use policy::consent::Said as This;
    const _: fn(attestation::Statement) -> This = This::Build;
    const _: fn(attestation::Provenance) -> This = This::Other;
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = { fn _call_is_shared(policy: &policy::Policy, repository: &oci::Repository, (builder, said): (&str, &policy::consent::Said), evidence: &policy::Evidence, now: Timestamp) -> bool { quorate::policy::consent::is_shared(policy, repository, (builder, said), evidence, now) } };
const _: fn(policy::file::Agreement) -> policy::Agreement = |it| it;
const _: fn(policy::file::Anchor) -> policy::Anchor = |it| it;
const _: fn(policy::file::Contract) -> policy::Contract = |it| it;
const _: () = {
    use policy::file::Withdrawn as This;
    fn _configs(this: This) -> BTreeSet<oci::Digest> { this.configs }
    fn _commit(this: This) -> Option<attestation::Commit> { this.commit }
    fn _reason(this: This) -> String { this.reason }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::moves::Before as This;
    fn _Release_version(this: This) -> Option<Option<policy::version::Version>> { if let This::Release { version, .. } = this { Some(version) } else { None } }
    fn _Withdrawn_digest(this: This) -> Option<oci::Digest> { if let This::Withdrawn { digest, .. } = this { Some(digest) } else { None } }
    fn _call_of(verdict: &policy::Verdict, tag: &oci::Tag) -> This { This::of(verdict, tag) }
};
const _: fn(policy::question::Evidence) -> policy::Evidence = |it| it;
const _: fn(policy::question::Expected) -> policy::Expected = |it| it;
const _: fn(policy::question::Purpose) -> policy::Purpose = |it| it;
const _: () = {
    use policy::tag::Pattern as This;
    const _: fn(policy::version::Template) -> This = This::Named;
};
const _: fn(policy::verdict::Newness) -> (Option<policy::version::Version>, u64) = |it| it;
const _: () = {
    use policy::version::GitTags as This;
    fn _call_version(this: &This, git_ref: &str) -> Option<policy::version::Version> { This::version(this, git_ref) }
    fn _is() where This: Clone + Debug + Default + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::version::Template as This;
    fn _is() where This: Clone + Debug + Display + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use policy::version::Version as This;
    fn _call_parse(text: &str) -> Option<This> { This::parse(text) }
    fn _call_is_prerelease(this: &This) -> bool { This::is_prerelease(this) }
    fn _call_covers(this: &This, other: &This) -> bool { This::covers(this, other) }
    fn _is() where This: Clone + Debug + Display + Eq + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = { fn _call_foreseen(policy: &policy::Policy, repository: &oci::Repository, build: &attestation::Build, key: Option<&attestation::PublicKey>) -> Option<(reason::Reason, String)> { quorate::policy::vote::foreseen(policy, repository, build, key) } };
const _: () = {
    use project::Extras as This;
    fn _key(this: This) -> Option<attestation::PublicKey> { this.key }
    fn _job_image(this: This) -> Option<oci::Reference> { this.job_image }
    fn _build(this: This) -> Option<String> { this.build }
    fn _is() where This: Clone + Debug + Default + Send + Sync {}
};
const _: () = {
    use project::Forge as This;
    const _: &[This] = &[This::GitHub, This::GitLab, This::Forgejo, This::Gitea];
    fn _call_of(home: &project::Home) -> Option<This> { This::of(home) }
    fn _call_workflow(this: This) -> &'static str { This::workflow(this) }
    fn _call_signs_without_a_key(this: This, home: &project::Home) -> bool { This::signs_without_a_key(this, home) }
    fn _call_image(this: This, home: &project::Home) -> Option<String> { This::image(this, home) }
    fn _is() where This: Clone + Copy + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::ForgeError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::Home as This;
    fn _call_url<'it>(this: &'it This) -> &'it str { This::url(this) }
    fn _call_source(this: &This) -> String { This::source(this) }
    fn _call_host<'it>(this: &'it This) -> &'it str { This::host(this) }
    fn _call_path<'it>(this: &'it This) -> &'it str { This::path(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::HomeError as This;
    const _: fn(String) -> This = This::Url;
    const _: fn(String) -> This = This::Name;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::NewFile as This;
    fn _path(this: This) -> &'static str { this.path }
    fn _text(this: This) -> String { this.text }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: &&'static str = &project::POLICY;
const _: () = {
    use project::Package as This;
    fn _call_as_str<'it>(this: &'it This) -> &'it str { This::as_str(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::PackageError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use project::Pieces as This;
    fn _call_home<'it>(this: &'it This) -> &'it project::Home { This::home(this) }
    fn _call_commit<'it>(this: &'it This) -> &'it attestation::Commit { This::commit(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use project::PiecesError as This;
    const _: fn(String) -> This = This::NoCommit;
    const _: fn(attestation::predicate::CommitError) -> This = This::Commit;
    const _: fn(project::HomeError) -> This = This::Home;
    fn _is() where This: Clone + Debug + Display + Eq + Error + From<attestation::predicate::CommitError> + From<project::HomeError> + PartialEq + Send + Sync {}
};
const _: () = {
    use project::Project as This;
    fn _call_new(forge: project::Forge, home: project::Home, image: oci::Repository, systems: Vec<oci::System>, package: project::Package, pieces: project::Pieces, extras: project::Extras) -> Result<This, project::ProjectError> { This::new(forge, home, image, systems, package, pieces, extras) }
    fn _call_forge(this: &This) -> project::Forge { This::forge(this) }
    fn _call_home<'it>(this: &'it This) -> &'it project::Home { This::home(this) }
    fn _call_secrets(this: &This) -> Vec<&'static str> { This::secrets(this) }
    fn _call_files(this: &This) -> [project::NewFile; 2] { This::files(this) }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: () = {
    use project::ProjectError as This;
    const _: &[This] = &[This::NoJobImage];
    const _: fn(String) -> This = This::OwnGitHub;
    fn _Elsewhere_home(this: This) -> Option<String> { if let This::Elsewhere { home, .. } = this { Some(home) } else { None } }
    fn _Elsewhere_pieces(this: This) -> Option<String> { if let This::Elsewhere { pieces, .. } = this { Some(pieces) } else { None } }
    const _: fn(String) -> This = This::Runner;
    const _: fn(String) -> This = This::NoKey;
    const _: fn(String) -> This = This::Namespace;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = { fn _call_image_package(flake: &str) -> Option<project::Package> { quorate::project::image_package(flake) } };
const _: () = {
    use reason::Mismatch as This;
    const _: &[This] = &[This::NotAnImage, This::ConfigDiffers, This::ConfigAbsent, This::ConfigMalformed, This::PlatformDiffers, This::LayersDiffer, This::LayerDiffers, This::LayerAbsent, This::LayerMalformed, This::LayerType, This::LayerTable, This::LayerUrls, This::Equivocation];
    const _: &'static [This] = This::ALL;
    fn _call_code(this: This) -> &'static str { This::code(this) }
    fn _call_hint(this: This) -> &'static str { This::hint(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + Hash + Ord + PartialEq + PartialOrd + Send + Sync {}
};
const _: () = {
    use reason::Reason as This;
    const _: &[This] = &[This::BundleTooLarge, This::BundleWithheld, This::BundleManifest, This::BundleMalformed, This::BundleVersion, This::BundleContent, This::PayloadType, This::StatementMalformed, This::StatementType, This::SubjectAmbiguous, This::PredicateType, This::PredicateMalformed, This::SignerUnknown, This::SignerKind, This::SignerAmbiguous, This::CertificateMalformed, This::CertificateIdentity, This::CertificateClaims, This::CertificateUntrusted, This::CertificateTime, This::CertificateSct, This::LogMissing, This::LogTooFew, This::LogTooMany, This::LogUnknown, This::LogProof, This::LogEntry, This::LogUnwitnessed, This::LogTime, This::TimestampTooMany, This::TimestampInvalid, This::NoVerifiedTime, This::TimeInFuture, This::SignatureInvalid, This::NotAnIndex, This::IndexMalformed, This::IndexNested, This::PlatformMissing, This::PlatformExtra, This::PlatformTwice, This::ChildAbsent, This::ChildMalformed, This::ChildPlatform, This::Withdrawn, This::NoRule, This::BuilderClaim, This::SystemNotAllowed, This::KeyOutsideWindow, This::KeyRevoked, This::KeyCompromised, This::CertificateSource, This::Waived, This::NameMismatch, This::SystemMismatch, This::SourceMissing, This::SourceNotAllowed, This::TargetMissing, This::TargetNotAllowed, This::RefNotAllowed, This::FieldMissing, This::TooOld, This::BeforeEpoch, This::SequenceTooLow, This::CommitUnexpected, This::SequenceAhead, This::OtherGroup, This::NothingDisputed, This::UnboundAlone, This::UnboundAmbiguous, This::OtherManifest, This::ContentDiffers, This::BuilderSilent, This::SignedDissent, This::Equivocation, This::AnchorMissing, This::AnchorInvalid, This::AnchorContradiction, This::AnchorStale, This::TagOutdated, This::TagImmutable, This::TagBackwards, This::TagUnordered, This::TagUnverified, This::TagFeed, This::TagUnexpected, This::TagNotNewest, This::TagPrerelease, This::TagVersion, This::TagRaced, This::JournalOther, This::JournalMalformed];
    fn _call_is_no_failure(this: This) -> bool { This::is_no_failure(this) }
};
const _: () = {
    use report::anchor::Action as This;
    const _: &[This] = &[This::Added, This::Already, This::Renewed, This::Planned];
    fn _call_as_str(this: This) -> &'static str { This::as_str(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::anchor::Anchored as This;
    fn _held(this: This) -> anchor::Held { this.held }
    fn _action(this: This) -> report::anchor::Action { this.action }
    fn _proof(this: This) -> Option<String> { this.proof }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Clone + Debug + Send + Sync {}
};
const _: &&'static str = &report::anchor::MEDIA_TYPE;
const _: () = {
    use report::anchor::Report as This;
    fn _logs(this: This) -> Vec<report::anchor::Shown> { this.logs }
    fn _anchored(this: This) -> Vec<report::anchor::Anchored> { this.anchored }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _is() where This: Debug + Default + Send + Sync {}
};
const _: () = {
    use report::anchor::Shown as This;
    fn _log(this: This) -> String { this.log }
    fn _place(this: This) -> oci::Reference { this.place }
    fn _seen(this: This) -> Option<Timestamp> { this.seen }
    fn _is_stale(this: This) -> bool { this.is_stale }
    fn _witnesses(this: This) -> Vec<(String, Option<Timestamp>)> { this.witnesses }
    fn _settled(this: This) -> usize { this.settled }
    fn _releases(this: This) -> Vec<(anchor::Release, Option<oci::Repository>)> { this.releases }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_json(report: &report::anchor::Report) -> Value { quorate::report::anchor::json(report) } };
const _: () = { fn _call_text(report: &report::anchor::Report) -> String { quorate::report::anchor::text(report) } };
const _: () = {
    use report::attest::Attested as This;
    fn _payload(this: This) -> oci::Digest { this.payload }
    fn _message(this: This) -> oci::Digest { this.message }
};
const _: () = {
    use report::audit::Audit as This;
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _cluster(this: This) -> Option<oci::Digest> { this.cluster }
    fn _workloads(this: This) -> Vec<(cluster::Workload, Vec<usize>)> { this.workloads }
    fn _images(this: This) -> Vec<report::audit::Image> { this.images }
    fn _judged(this: This) -> BTreeMap<oci::Reference, Result<report::verdict::Verified, error::Error>> { this.judged }
    fn _call_gravest<'it>(this: &'it This) -> Option<&'it report::audit::Image> { This::gravest(this) }
    fn _call_uses<'it>(this: &'it This) -> impl Iterator<Item = (&'it cluster::Use, &'it report::audit::Image)> { This::uses(this) }
    fn _call_sum(this: &This) -> String { This::sum(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::audit::Image as This;
    fn _image(this: This) -> String { this.image }
    fn _running(this: This) -> Option<cluster::Running> { this.running }
    fn _answer(this: This) -> cluster::Answer { this.answer }
    fn _why(this: This) -> String { this.why }
    fn _notes(this: This) -> Vec<String> { this.notes }
    fn _by(this: This) -> Option<oci::Reference> { this.by }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::audit::MEDIA_TYPE;
const _: () = { fn _call_exemptions(repositories: &BTreeMap<String, BTreeSet<String>>, whole: bool) -> (String, Value) { quorate::report::audit::exemptions(repositories, whole) } };
const _: () = { fn _call_json(audit: &report::audit::Audit) -> Value { quorate::report::audit::json(audit) } };
const _: () = { fn _call_page(audit: &report::audit::Audit) -> String { quorate::report::audit::page(audit) } };
const _: () = { fn _call_summary(audit: &report::audit::Audit) -> String { quorate::report::audit::summary(audit) } };
const _: () = { fn _call_text(audit: &report::audit::Audit, style: report::style::Style) -> String { quorate::report::audit::text(audit, style) } };
const _: () = { fn _call_is_same(split: &report::split::Split) -> bool { quorate::report::compare::is_same(split) } };
const _: () = { fn _call_json(compared: &[report::split::Split]) -> Value { quorate::report::compare::json(compared) } };
const _: () = { fn _call_text(compared: &[report::split::Split]) -> String { quorate::report::compare::text(compared) } };
const _: &&'static str = &report::init::MEDIA_TYPE;
const _: () = { fn _call_json(top: &Path, files: &[project::NewFile], written: bool) -> Value { quorate::report::init::json(top, files, written) } };
const _: () = { fn _call_next(project: &project::Project) -> String { quorate::report::init::next(project) } };
const _: () = { fn _call_shown(files: &[project::NewFile]) -> String { quorate::report::init::shown(files) } };
const _: () = { fn _call_text(top: &Path, files: &[project::NewFile]) -> String { quorate::report::init::text(top, files) } };
const _: () = {
    use report::monitor::Broken as This;
    const _: &[This] = &[This::Shrunk, This::Split];
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use report::monitor::Log as This;
    fn _log(this: This) -> String { this.log }
    fn _origin(this: This) -> Option<String> { this.origin }
    fn _from(this: This) -> u64 { this.from }
    fn _to(this: This) -> u64 { this.to }
    fn _checkpoint(this: This) -> String { this.checkpoint }
    fn _progress(this: This) -> report::monitor::Progress { this.progress }
    fn _call_unread(name: &str, error: &error::Error) -> This { This::unread(name, error) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: &&'static str = &report::monitor::MEDIA_TYPE;
const _: &&'static str = &report::monitor::METRICS;
const _: () = {
    use report::monitor::Progress as This;
    const _: &[This] = &[This::Read, This::Begun];
    const _: fn(Box<error::Error>) -> This = This::Unread;
    const _: fn(report::monitor::Broken, String) -> This = This::Broken;
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::monitor::Round as This;
    fn _time(this: This) -> Timestamp { this.time }
    fn _policy(this: This) -> oci::Digest { this.policy }
    fn _logs(this: This) -> Vec<report::monitor::Log> { this.logs }
    fn _open(this: This) -> Vec<(monitor::state::Standing, monitor::Open)> { this.open }
    fn _operators(this: This) -> BTreeMap<String, String> { this.operators }
    fn _left_out(this: This) -> u64 { this.left_out }
    fn _first(this: This) -> bool { this.first }
    fn _accounted(this: This) -> usize { this.accounted }
    fn _trouble(this: This) -> Vec<error::Error> { this.trouble }
    fn _call_names(this: &This) -> BTreeSet<String> { This::names(this) }
    fn _call_found(this: &This) -> usize { This::found(this) }
    fn _call_unread(this: &This) -> usize { This::unread(this) }
    fn _call_begun<'it>(this: &'it This) -> impl Iterator<Item = &'it report::monitor::Log> { This::begun(this) }
    fn _call_outcome(this: &This) -> &'static str { This::outcome(this) }
    fn _call_sum(this: &This) -> String { This::sum(this) }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = { fn _call_ended() -> Value { quorate::report::monitor::ended() } };
const _: () = { fn _call_json(round: &report::monitor::Round) -> Value { quorate::report::monitor::json(round) } };
const _: () = { fn _call_metrics(round: &report::monitor::Round) -> String { quorate::report::monitor::metrics(round) } };
const _: () = { fn _call_summary(round: &report::monitor::Round) -> String { quorate::report::monitor::summary(round) } };
const _: () = { fn _call_text(round: &report::monitor::Round, style: report::style::Style) -> String { quorate::report::monitor::text(round, style) } };
const _: () = { fn _call_answered(image: &str, answer: cluster::Answer, why: &str, is_late: bool, mode: cluster::Mode) -> (String, Value) { quorate::report::node::answered(image, answer, why, is_late, mode) } };
const _: () = { fn _call_checked(containerd: &cluster::containerd::Containerd, policy: &policy::Policy, cluster: Option<&cluster::Cluster>) -> (String, Value) { quorate::report::node::checked(containerd, policy, cluster) } };
const _: () = { fn _call_is_allowed(answer: cluster::Answer, mode: cluster::Mode) -> bool { quorate::report::node::is_allowed(answer, mode) } };
const _: () = { fn _call_builder(name: &str, operator: &str, known_by: &[(&str, String)]) -> (String, Value) { quorate::report::policy::builder(name, operator, known_by) } };
const _: () = { fn _call_cluster(cluster: &cluster::Cluster, spots: &[policy::WeakSpot]) -> (String, Value) { quorate::report::policy::cluster(cluster, spots) } };
const _: () = { fn _call_withdrawal(repository: &oci::Repository, digest: oci::Digest, configs: &[(Option<oci::Platform>, oci::Digest)], reason: &str) -> (String, Value) { quorate::report::policy::withdrawal(repository, digest, configs, reason) } };
const _: &&'static str = &report::promote::LINES;
const _: () = {
    use report::promote::Report as This;
    fn _anchored(this: This) -> Vec<report::anchor::Anchored> { this.anchored }
    fn _call_naming<'it>(this: &'it This) -> Vec<&'it str> { This::naming(this) }
    fn _call_is_line(this: &This, tag: &oci::Tag) -> bool { This::is_line(this, tag) }
    fn _call_notes(this: &This) -> Vec<String> { This::notes(this) }
};
const _: () = {
    use report::verdict::Note as This;
    const _: &[This] = &[This::PackAlone, This::FilesAlone, This::SomePlatforms, This::Single, This::LogMissed];
};
const _: () = {
    use report::verdict::Verified as This;
    fn _anchors(this: This) -> Vec<anchor::Held> { this.anchors }
    fn _holds(this: This) -> BTreeMap<oci::Digest, oci::Digest> { this.holds }
};
const _: () = { fn _call_in_brief(verdict: &policy::Verdict) -> String { quorate::report::verdict::in_brief(verdict) } };
const _: () = { fn _call_certificate(folder: &str, namespace: &str, until: &Timestamp, new_authority: bool) -> (String, Value) { quorate::report::webhook::certificate(folder, namespace, until, new_authority) } };
const _: () = { fn _call_ended() -> Value { quorate::report::webhook::ended() } };
const _: () = { fn _call_manifests(objects: &[Value]) -> Value { quorate::report::webhook::manifests(objects) } };
const _: () = { fn _call_trouble(error: &error::Error) -> String { quorate::report::webhook::trouble(error) } };
const _: () = {
    use tlog::LogPolicy as This;
    fn _call_logs<'it>(this: &'it This) -> &'it [attestation::LogKey] { This::logs(this) }
    fn _call_asks_witnesses(this: &This) -> bool { This::asks_witnesses(this) }
    fn _call_witnesses<'it>(this: &'it This) -> &'it [tlog::policy::Known] { This::witnesses(this) }
    fn _call_signed(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> bool { This::signed(this, checkpoint) }
    fn _call_seen(this: &This, checkpoint: &sigstore_types::checkpoint::Checkpoint) -> Result<Option<Timestamp>, String> { This::seen(this, checkpoint) }
    fn _call_least(this: &This) -> Option<u32> { This::least(this) }
    fn _call_may_part(this: &This) -> bool { This::may_part(this) }
    fn _is() where This: Clone + Debug + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: () = {
    use tlog::Note as This;
    fn _call_parse(text: &str) -> Option<This> { This::parse(text) }
    fn _call_text<'it>(this: &'it This) -> &'it str { This::text(this) }
    fn _call_checkpoint<'it>(this: &'it This) -> &'it sigstore_types::checkpoint::Checkpoint { This::checkpoint(this) }
    fn _call_size(this: &This) -> u64 { This::size(this) }
    fn _call_says_what(this: &This, other: &This) -> bool { This::says_what(this, other) }
    fn _call_cosigned(this: &This, witness: &attestation::Witness, answer: &str) -> Option<This> { This::cosigned(this, witness, answer) }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = {
    use tlog::Proof as This;
    fn _call_new(index: u64, hashes: Vec<oci::Digest>, note: tlog::Note) -> This { This::new(index, hashes, note) }
    fn _call_with(this: This, entry: Vec<u8>) -> This { This::with(this, entry) }
    fn _call_entry<'it>(this: &'it This) -> &'it [u8] { This::entry(this) }
    fn _call_note<'it>(this: &'it This) -> &'it tlog::Note { This::note(this) }
    fn _call_checkpoint<'it>(this: &'it This) -> &'it sigstore_types::checkpoint::Checkpoint { This::checkpoint(this) }
    fn _call_index(this: &This) -> u64 { This::index(this) }
    fn _call_holds(this: &This, entry: &[u8]) -> bool { This::holds(this, entry) }
    fn _is() where This: Clone + Debug + Display + FromStr + Send + Sync {}
};
const _: () = {
    use tlog::merkle::Frontier as This;
    fn _call_new(size: u64, nodes: Vec<oci::Digest>) -> Option<This> { This::new(size, nodes) }
    fn _call_size(this: &This) -> u64 { This::size(this) }
    fn _call_nodes<'it>(this: &'it This) -> &'it [oci::Digest] { This::nodes(this) }
    fn _call_push(this: &mut This, leaf: oci::Digest) { This::push(this, leaf) }
    fn _call_root(this: &This) -> oci::Digest { This::root(this) }
    fn _is() where This: Clone + Debug + Default + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_all(leaves: &[oci::Digest]) -> oci::Digest { quorate::tlog::merkle::all(leaves) } };
const _: () = { fn _call_before(index: u64, size: u64, proof: &[oci::Digest]) -> Option<tlog::merkle::Frontier> { quorate::tlog::merkle::before(index, size, proof) } };
const _: () = { fn _call_growth(leaves: &[oci::Digest], size: usize) -> Vec<oci::Digest> { quorate::tlog::merkle::growth(leaves, size) } };
const _: () = { fn _call_inclusion(leaves: &[oci::Digest], index: usize) -> Vec<oci::Digest> { quorate::tlog::merkle::inclusion(leaves, index) } };
const _: () = { fn _call_leaf(entry: &[u8]) -> oci::Digest { quorate::tlog::merkle::leaf(entry) } };
const _: () = { fn _call_root(leaf: oci::Digest, index: u64, size: u64, proof: &[oci::Digest]) -> Option<oci::Digest> { quorate::tlog::merkle::root(leaf, index, size, proof) } };
const _: fn(tlog::note::Note) -> tlog::Note = |it| it;
const _: () = {
    use tlog::policy::Known as This;
    fn _witness(this: This) -> attestation::Witness { this.witness }
    fn _url(this: This) -> Option<String> { this.url }
    fn _is() where This: Clone + Debug + Eq + PartialEq + Send + Sync {}
};
const _: fn(tlog::policy::LogPolicy) -> tlog::LogPolicy = |it| it;
const _: () = {
    use tlog::policy::LogPolicyError as This;
    fn _line(this: This) -> usize { this.line }
    fn _why(this: This) -> String { this.why }
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: fn(tlog::proof::Proof) -> tlog::Proof = |it| it;
const _: () = {
    use tlog::proof::ProofError as This;
    fn _is() where This: Clone + Debug + Display + Eq + Error + PartialEq + Send + Sync {}
};
const _: () = {
    use tlog::tiles::Tile as This;
    fn _call_path(this: &This) -> String { This::path(this) }
    fn _call_whole(this: &This) -> This { This::whole(this) }
    fn _call_is_whole(this: &This) -> bool { This::is_whole(this) }
    fn _call_first(this: &This) -> u64 { This::first(this) }
    fn _call_width(this: &This) -> u64 { This::width(this) }
    fn _is() where This: Clone + Copy + Debug + Eq + PartialEq + Send + Sync {}
};
const _: () = { fn _call_edge(size: u64) -> Vec<tlog::tiles::Tile> { quorate::tlog::tiles::edge(size) } };
const _: () = { fn _call_entries(from: u64, to: u64) -> impl Iterator<Item = tlog::tiles::Tile> { quorate::tlog::tiles::entries(from, to) } };
const _: () = { fn _call_frontier(size: u64, tiles: &[Vec<u8>]) -> Option<tlog::merkle::Frontier> { quorate::tlog::tiles::frontier(size, tiles) } };
const _: () = { fn _call_split(bytes: &[u8], width: u64) -> Option<Vec<&[u8]>> { quorate::tlog::tiles::split(bytes, width) } };
const _: &&'static str = &webhook::HEARD;
const _: fn(webhook::Log) -> Box<dyn Fn(&Value) + Send + Sync> = |it| it;
const _: () = {
    use webhook::Webhook as This;
    fn _metrics(this: This) -> webhook::metrics::Metrics { this.metrics }
    fn _call_new(guard: Arc<ops::admit::Guard>, log: webhook::Log) -> Arc<This> { This::new(guard, log) }
    fn _call_retire(this: &This) { This::retire(this) }
    fn _call_troubled_by(this: &This, problem: Option<String>) { This::troubled_by(this, problem) }
    async fn _call_admission(this: Arc<This>, asked: edge::server::Asked) -> edge::server::Reply { This::admission(this, asked).await }
    fn _call_status(this: &This, asked: &edge::server::Asked) -> edge::server::Reply { This::status(this, asked) }
    fn _is() where This: Send + Sync {}
};
const _: &&'static str = &webhook::metrics::MEDIA_TYPE;
const _: () = {
    use webhook::metrics::Metrics as This;
    fn _call_count(this: &This, path: &'static str, kind: &str, answer: &str, took: Duration) { This::count(this, path, kind, answer, took) }
    fn _call_certificate_ends(this: &This, at: i64) { This::certificate_ends(this, at) }
    fn _call_rules_are_current(this: &This, is_so: bool) { This::rules_are_current(this, is_so) }
    fn _call_text(this: &This) -> String { This::text(this) }
    fn _is() where This: Default + Send + Sync {}
};
