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
    fn _literal(this: This) -> This { This { log: this.log, index: this.index, size: this.size, seen: this.seen } }
};
const _: () = {
    use anchor::release::Image as This;
    fn _literal(this: This) -> This { This { manifest: this.manifest, config: this.config, nar_hash: this.nar_hash } }
};
const _: () = {
    use attestation::Build as This;
    fn _literal(this: This) -> This { This { commit: this.commit, system: this.system, content: this.content, builder: this.builder, sequence: this.sequence, source_uri: this.source_uri, git_ref: this.git_ref, target: this.target, remarks: this.remarks } }
};
const _: () = {
    use attestation::Content as This;
    fn _literal(this: This) -> This { This { nar_hash: this.nar_hash, config_digest: this.config_digest } }
};
const _: () = {
    use attestation::Head as This;
    fn _literal(this: This) -> This { This { origin: this.origin, size: this.size, root: this.root } }
};
const _: () = {
    use attestation::Identity as This;
    fn _literal(this: This) -> This { This { issuer: this.issuer, san: this.san, claims: this.claims } }
};
const _: () = {
    use attestation::Matcher as This;
    fn _literal(this: This) -> This { This { issuer: this.issuer, san: this.san, claims: this.claims } }
};
const _: () = {
    use attestation::Provenance as This;
    fn _literal(this: This) -> This { This { predicate_type: this.predicate_type, name: this.name, manifest: this.manifest, commit: this.commit, source_uri: this.source_uri, git_ref: this.git_ref, system: this.system, nar_hash: this.nar_hash, builder: this.builder } }
};
const _: () = {
    use attestation::Rejection as This;
    fn _literal(this: This) -> This { This { bundle: this.bundle, reason: this.reason, detail: this.detail, signer: this.signer, manifest: this.manifest } }
};
const _: () = {
    use attestation::Remarks as This;
    fn _literal(this: This) -> This { This { built_at: this.built_at, flake_lock_hash: this.flake_lock_hash, closure_manifest: this.closure_manifest, substituters: this.substituters, invocation: this.invocation, vote: this.vote } }
};
const _: () = {
    use attestation::Statement as This;
    fn _literal(this: This) -> This { This { name: this.name, subject: this.subject, claim: this.claim, build: this.build } }
};
const _: () = {
    use attestation::Summary as This;
    fn _literal(this: This) -> This { This { name: this.name, index: this.index, verifier: this.verifier, time: this.time, policy: this.policy, quorum: this.quorum, inputs: this.inputs } }
};
const _: () = {
    use attestation::summary::Input as This;
    fn _literal(this: This) -> This { This { manifest: this.manifest, builder: this.builder, statement: this.statement } }
};
const _: () = {
    use cluster::Objects as This;
    fn _unchecked(this: This) -> BTreeMap<String, usize> { this.unchecked }
    fn _literal(this: This) -> This { This { count: this.count, workloads: this.workloads, unchecked: this.unchecked } }
};
const _: () = {
    use cluster::Pulled as This;
    fn _literal(this: This) -> This { This { image: this.image, tag: this.tag } }
};
const _: () = {
    use cluster::Workload as This;
    fn _literal(this: This) -> This { This { kind: this.kind, namespace: this.namespace, name: this.name, maker: this.maker, starts_nodes: this.starts_nodes, uses: this.uses } }
};
const _: () = {
    use cluster::containerd::Entry as This;
    fn _literal(this: This) -> This { This { name: this.name, is_program: this.is_program, is_ours: this.is_ours } }
};
const _: () = {
    use cluster::install::Install as This;
    fn _port(this: This) -> u16 { this.port }
    fn _literal(this: This) -> This { This { image: this.image, namespace: this.namespace, files: this.files, arguments: this.arguments, authority: this.authority, left_out: this.left_out, fails_closed: this.fails_closed, monitor: this.monitor, port: this.port } }
};
const _: () = {
    use cluster::kept::About as This;
    fn _literal(this: This) -> This { This { repository: this.repository, digest: this.digest, answered: this.answered, tags: this.tags } }
};
const _: () = {
    use cluster::kept::Kept as This;
    fn _literal(this: This) -> This { This { about: this.about, parts: this.parts } }
};
const _: () = {
    use cluster::name::NameError as This;
    const _: fn(String) -> This = This::Address;
};
const _: () = {
    use cluster::review::Answered as This;
    fn _literal(this: This<'static>) -> This<'static> { This { one: this.one, answer: this.answer, why: this.why, late: this.late } }
};
const _: () = {
    use cluster::review::Response as This;
    fn _literal(this: This) -> This { This { refused: this.refused, warnings: this.warnings, annotations: this.annotations, patches: this.patches } }
};
const _: () = {
    use cluster::review::Review as This;
    fn _literal(this: This) -> This { This { uid: this.uid, namespace: this.namespace, subject: this.subject } }
};
const _: () = {
    use error::Error as This;
    fn _is() where This: Debug + Display + Error + Send + Sync {}
};
const _: () = {
    use monitor::Open as This;
    fn _literal(this: This) -> This { This { log: this.log, index: this.index, builder: this.builder, signer: this.signer, signed: this.signed, since: this.since, looked: this.looked, image: this.image } }
};
const _: () = {
    use monitor::Tree as This;
    fn _literal(this: This) -> This { This { log: this.log, origin: this.origin, frontier: this.frontier, checkpoint: this.checkpoint } }
};
const _: () = {
    use monitor::watch::Found as This;
    fn _literal(this: This) -> This { This { who: this.who, signed: this.signed, certificate: this.certificate } }
};
const _: () = {
    use monitor::watch::Who as This;
    fn _literal(this: This) -> This { This { builder: this.builder, signer: this.signer } }
};
const _: () = {
    use nix::archive::Archived as This;
    fn _literal(this: This) -> This { This { config: this.config, config_bytes: this.config_bytes, layers: this.layers, manifest: this.manifest } }
};
const _: () = {
    use nix::archive::ArchivedLayer as This;
    fn _literal(this: This) -> This { This { digest: this.digest, offset: this.offset, size: this.size, media_type: this.media_type, crc: this.crc } }
};
const _: () = {
    use nix::archive::Wanted as This;
    fn _literal(this: This) -> This { This { kind: this.kind, entry: this.entry, system: this.system } }
};
const _: () = {
    use nix::header::Rights as This;
    fn _literal(this: This) -> This { This { mode: this.mode, uid: this.uid, gid: this.gid, uname: this.uname, gname: this.gname } }
};
const _: () = {
    use nix::image::Image as This;
    fn _literal(this: This) -> This { This { config: this.config, config_bytes: this.config_bytes, layers: this.layers } }
};
const _: () = {
    use nix::image::Layer as This;
    fn _literal(this: This) -> This { This { digest: this.digest, size: this.size, media_type: this.media_type, content: this.content } }
};
const _: () = {
    use oci::Config as This;
    fn _literal(this: This) -> This { This { digest: this.digest, platform: this.platform, has_variant: this.has_variant, diff_ids: this.diff_ids, labels: this.labels } }
};
const _: () = {
    use oci::Descriptor as This;
    fn _literal(this: This) -> This { This { media_type: this.media_type, digest: this.digest, size: this.size, platform: this.platform, artifact_type: this.artifact_type, annotations: this.annotations, data: this.data, has_urls: this.has_urls } }
};
const _: () = {
    use oci::Reference as This;
    fn _literal(this: This) -> This { This { repository: this.repository, target: this.target } }
};
const _: () = {
    use oci::difference::Difference as This;
    fn _literal(this: This) -> This { This { cause: this.cause, at: this.at, ours: this.ours, theirs: this.theirs } }
};
const _: () = {
    use oci::handover::DockerMetadata as This;
    fn _literal(this: This) -> This { This { tags: this.tags, annotations: this.annotations, notes: this.notes } }
};
const _: () = {
    use oci::handover::Plan as This;
    fn _literal(this: This) -> This { This { sources: this.sources, annotations: this.annotations } }
};
const _: () = {
    use oci::handover::Source as This;
    fn _literal(this: This) -> This { This { place: this.place, stated: this.stated } }
};
const _: () = {
    use oci::handover::Stated as This;
    fn _literal(this: This) -> This { This { platform: this.platform, media_type: this.media_type, size: this.size, annotations: this.annotations, by: this.by } }
};
const _: () = {
    use oci::layer::Machine as This;
    fn _literal(this: This) -> This { This { number: this.number, wide: this.wide, little: this.little } }
};
const _: () = {
    use oci::pack::Part as This;
    fn _literal(this: This) -> This { This { media_type: this.media_type, bytes: this.bytes } }
};
const _: () = {
    use oci::pack::Parts as This;
    fn _literal(this: This) -> This { This { root: this.root, children: this.children, bundles: this.bundles } }
};
const _: () = {
    use oci::place::ArchiveReference as This;
    fn _literal(this: This) -> This { This { kind: this.kind, path: this.path, entry: this.entry } }
};
const _: () = {
    use oci::place::LayoutReference as This;
    fn _literal(this: This) -> This { This { path: this.path, entry: this.entry } }
};
const _: () = {
    use oci::release::Expected as This;
    fn _literal(this: This) -> This { This { platforms: this.platforms, commit: this.commit } }
};
const _: () = {
    use oci::release::Flattened as This;
    fn _literal(this: This) -> This { This { images: this.images, attestations: this.attestations } }
};
const _: () = {
    use oci::release::Platforms as This;
    fn _literal(this: This) -> This { This { required: this.required, optional: this.optional, by: this.by } }
};
const _: () = {
    use oci::release::Refusal as This;
    fn _literal(this: This) -> This { This { fault: this.fault, detail: this.detail } }
};
const _: () = {
    use oci::tar::Attributes as This;
    fn _literal(this: This) -> This { This { mode: this.mode, owner: this.owner, mtime: this.mtime } }
};
const _: () = {
    use oci::tar::Entry as This;
    fn _literal(this: This) -> This { This { path: this.path, kind: this.kind, size: this.size, offset: this.offset, attributes: this.attributes } }
};
const _: () = {
    use policy::Bar as This;
    fn _literal(this: This) -> This { This { quorum: this.quorum, environment: this.environment } }
};
const _: () = {
    use policy::Contract as This;
    fn _literal(this: This) -> This { This { address: this.address, chain: this.chain, quorum: this.quorum, rpc: this.rpc, agree: this.agree, max_age: this.max_age, may_be_missed: this.may_be_missed, images: this.images } }
};
const _: () = {
    use policy::Evidence as This;
    fn _literal(this: This) -> This { This { attestations: this.attestations, provenances: this.provenances, rejections: this.rejections } }
};
const _: () = {
    use policy::Expected as This;
    fn _literal(this: This) -> This { This { commit: this.commit, quorum: this.quorum, environment: this.environment, purpose: this.purpose, tag: this.tag, platforms: this.platforms } }
};
const _: () = {
    use policy::Feed as This;
    fn _literal(this: This) -> This { This { targets: this.targets, refs: this.refs, versions: this.versions, git_tags: this.git_tags, prereleases: this.prereleases } }
};
const _: () = {
    use policy::Refusal as This;
    fn _literal(this: This) -> This { This { reason: this.reason, detail: this.detail } }
};
const _: () = {
    use policy::TrustRule as This;
    fn _only_v2(this: This) -> bool { this.only_v2 }
    fn _literal(this: This) -> This { This { source: this.source, transparency: this.transparency, operators: this.operators, only_v2: this.only_v2 } }
};
const _: () = {
    use policy::Verdict as This;
    fn _git_ref(this: This) -> Option<String> { this.git_ref }
};
const _: () = {
    use policy::Waiver as This;
    fn _literal(this: This) -> This { This { statement: this.statement, reason: this.reason, until: this.until } }
};
const _: () = {
    use policy::WeakSpot as This;
    fn _literal(this: This) -> This { This { code: this.code, detail: this.detail } }
};
const _: () = {
    use policy::builder::Credential as This;
    fn _literal(this: This) -> This { This { may_sign: this.may_sign, claims: this.claims, window: this.window, revoked: this.revoked } }
};
const _: () = {
    use policy::builder::Window as This;
    fn _literal(this: This) -> This { This { from: this.from, until: this.until } }
};
const _: () = {
    use policy::file::Withdrawn as This;
    fn _literal(this: This) -> This { This { configs: this.configs, commit: this.commit, reason: this.reason } }
};
const _: () = {
    use policy::moves::Allowances as This;
    fn _literal(this: This) -> This { This { rollback: this.rollback, adopt: this.adopt } }
};
const _: () = {
    use policy::moves::Before as This;
    fn _Deleted_digest(this: This) -> Option<oci::Digest> { if let This::Deleted { digest, .. } = this { Some(digest) } else { None } }
};
const _: () = {
    use policy::vote::Group as This;
    fn _literal(this: This) -> This { This { sequence: this.sequence, commit: this.commit, name: this.name, source: this.source, target: this.target } }
};
const _: () = {
    use project::Extras as This;
    fn _adopt(this: This) -> Option<oci::Digest> { this.adopt }
    fn _trusted_root(this: This) -> bool { this.trusted_root }
    fn _signing_config(this: This) -> bool { this.signing_config }
    fn _literal(this: This) -> This { This { key: this.key, job_image: this.job_image, build: this.build, adopt: this.adopt, trusted_root: this.trusted_root, signing_config: this.signing_config } }
};
const _: () = {
    use project::HomeError as This;
    const _: fn(String) -> This = This::SshPort;
};
const _: () = {
    use project::NewFile as This;
    fn _literal(this: This) -> This { This { path: this.path, text: this.text } }
};
const _: () = {
    use project::ProjectError as This;
    const _: fn(String) -> This = This::ShortLogin;
};
const _: () = {
    use reason::Reason as This;
    const _: &[This] = &[This::BundleTooLarge, This::BundleWithheld, This::BundleManifest, This::BundleMalformed, This::BundleVersion, This::BundleContent, This::PayloadType, This::StatementMalformed, This::StatementType, This::SubjectAmbiguous, This::PredicateType, This::PredicateMalformed, This::SignerUnknown, This::SignerKind, This::SignerAmbiguous, This::CertificateMalformed, This::CertificateIdentity, This::CertificateClaims, This::CertificateUntrusted, This::CertificateTime, This::CertificateSct, This::LogMissing, This::LogTooFew, This::LogTooMany, This::LogUnknown, This::LogProof, This::LogEntry, This::LogUnwitnessed, This::LogTime, This::TimestampTooMany, This::TimestampInvalid, This::NoVerifiedTime, This::TimeInFuture, This::SignatureInvalid, This::NotAnIndex, This::IndexMalformed, This::IndexNested, This::PlatformMissing, This::PlatformExtra, This::PlatformTwice, This::ChildAbsent, This::ChildMalformed, This::ChildPlatform, This::Withdrawn, This::NoRule, This::BuilderClaim, This::SystemNotAllowed, This::KeyOutsideWindow, This::KeyRevoked, This::KeyCompromised, This::CertificateSource, This::Waived, This::NameMismatch, This::SystemMismatch, This::SourceMissing, This::SourceNotAllowed, This::TargetMissing, This::TargetNotAllowed, This::RefNotAllowed, This::VersionMissing, This::FieldMissing, This::TooOld, This::BeforeEpoch, This::SequenceTooLow, This::CommitUnexpected, This::SequenceAhead, This::OtherGroup, This::NothingDisputed, This::UnboundAlone, This::UnboundAmbiguous, This::OtherManifest, This::ContentDiffers, This::BuilderSilent, This::SignedDissent, This::Equivocation, This::AnchorMissing, This::AnchorInvalid, This::AnchorContradiction, This::AnchorStale, This::TagOutdated, This::TagImmutable, This::TagBackwards, This::TagUnordered, This::TagUnverified, This::TagFeed, This::TagUnexpected, This::TagNotNewest, This::TagUnsettled, This::TagPrerelease, This::TagVersion, This::TagRaced, This::JournalOther, This::JournalMalformed];
};
const _: () = {
    use tlog::Note as This;
    fn _call_cosigned(this: &This, witness: &attestation::Witness, response: &str) -> Option<This> { This::cosigned(this, witness, response) }
};
const _: () = {
    use tlog::policy::Known as This;
    fn _literal(this: This) -> This { This { witness: this.witness, url: this.url } }
};
const _: () = {
    use tlog::policy::LogPolicyError as This;
    fn _literal(this: This) -> This { This { line: this.line, why: this.why } }
};
const _: () = {
    use edge::built::Built as This;
    const _: fn(oci::place::ArchiveReference) -> This = This::Archive;
    fn _call_path<'it>(this: &'it This) -> &'it Path { This::path(this) }
    async fn _call_config(this: &This, registry: &edge::registry::Registry, system: Option<oci::System>) -> Result<Option<oci::Config>, error::Error> { This::config(this, registry, system).await }
    fn _is() where This: Clone + Debug + Display + Eq + FromStr + PartialEq + Send + Sync {}
};
const _: fn(edge::ci::git::Checkout) -> edge::git::Checkout = |it| it;
use edge::ci::git::checkout as _;
use edge::ci::git::committed as _;
use edge::ci::git::origin as _;
use edge::ci::git::top as _;
const _: fn(edge::ci::origin::Given) -> edge::origin::Given = |it| it;
const _: fn(edge::ci::origin::Origin) -> edge::origin::Origin = |it| it;
use edge::ci::origin::complete as _;
const _: () = { async fn _call_config(registry: &edge::registry::Registry, store: impl Into<oci::Store>, digest: oci::Digest) -> Result<Option<Vec<u8>>, error::Error> { quorate::edge::contents::config(registry, store, digest).await } };
const _: () = { async fn _call_files(registry: &edge::registry::Registry, store: impl Into<oci::Store>, layer: oci::Digest) -> Result<Option<oci::difference::Files>, error::Error> { quorate::edge::contents::files(registry, store, layer).await } };
const _: () = { async fn _call_files_left(outgoing: Arc<edge::outgoing::Outgoing>, at: usize) -> Result<oci::difference::Files, error::Error> { quorate::edge::contents::files_left(outgoing, at).await } };
const _: () = {
    use edge::files::Bundles as This;
    fn _literal(this: This) -> This { This { bundles: this.bundles, skipped: this.skipped } }
};
use edge::files::build_outputs::descriptors as _;
use edge::files::build_outputs::digests as _;
use edge::files::build_outputs::docker_metadata as _;
use edge::files::build_outputs::plan as _;
use edge::files::journal::About as _;
const _: fn(edge::files::journal::Earlier) -> BTreeMap<oci::Tag, Option<oci::Digest>> = |it| it;
const _: fn(edge::files::journal::Journal) -> edge::journal::Journal = |it| it;
const _: fn(edge::files::manifests::Manifest) -> edge::manifests::Manifest = |it| it;
use edge::files::manifests::read as _;
use edge::files::new_files::free as _;
use edge::files::new_files::write as _;
const _: () = {
    use edge::fulcio::Keyless as This;
    fn _call_with_audience(this: This, audience: &str) -> This { This::with_audience(this, audience) }
};
const _: () = {
    use edge::git::Checkout as This;
    fn _literal(this: This) -> This { This { head: this.head, changed: this.changed, git_ref: this.git_ref, origin: this.origin } }
};
const _: fn(edge::image::built::Built) -> edge::built::Built = |it| it;
use edge::image::contents::config as _;
use edge::image::contents::files as _;
use edge::image::contents::files_left as _;
use edge::image::images::absent as _;
use edge::image::images::blob as _;
use edge::image::images::bring as _;
use edge::image::images::content as _;
use edge::image::images::find as _;
use edge::image::images::look as _;
use edge::image::images::manifest as _;
const _: fn(edge::image::layers::Depth) -> edge::layers::Depth = |it| it;
const _: fn(edge::image::layers::Unbound) -> edge::layers::Unbound = |it| it;
use edge::image::layers::bind as _;
const _: fn(edge::image::layout::Layout) -> edge::layout::Layout = |it| it;
const _: fn(edge::image::outgoing::How) -> edge::outgoing::How = |it| it;
const _: fn(edge::image::outgoing::Outgoing) -> edge::outgoing::Outgoing = |it| it;
const _: () = { async fn _call_config_digest(registry: &edge::registry::Registry, path: &Path, system: oci::System, released: &[oci::Repository]) -> Result<oci::Digest, error::Error> { quorate::edge::image::pushed_config::config_digest(registry, path, system, released).await } };
use edge::image::tree::nar_hash as _;
use edge::image::tree::store_path as _;
const _: () = { async fn _call_look(registry: &edge::registry::Registry, place: &oci::Place) -> Result<Option<edge::registry::RawManifest>, error::Error> { quorate::edge::images::look(registry, place).await } };
const _: () = {
    use edge::journal::About as This;
    fn _literal(this: This<'static>) -> This<'static> { This { repository: this.repository, digest: this.digest, policy: this.policy } }
};
const _: () = {
    use edge::layers::Unbound as This;
    fn _hint(this: This) -> &'static str { this.hint }
    fn _literal(this: This) -> This { This { reason: this.reason, detail: this.detail, hint: this.hint } }
};
const _: () = {
    use edge::log::Log as This;
    fn _literal(this: This) -> This { This { url: this.url, version: this.version } }
};
const _: () = {
    use edge::manifests::Manifest as This;
    fn _literal(this: This) -> This { This { path: this.path, bytes: this.bytes, named: this.named } }
};
const _: () = { async fn _call_post(service: &edge::service::Service, url: &Url, document: &Value) -> Result<(), error::Error> { quorate::edge::notify::post(service, url, document).await } };
const _: &&'static str = &edge::oidc::AUDIENCE;
const _: () = {
    use edge::oidc::Tokens as This;
    async fn _call_get_for(this: &This, service: &edge::service::Service, audience: &str) -> Result<edge::oidc::Token, error::Error> { This::get_for(this, service, audience).await }
};
const _: () = {
    use edge::origin::Given as This;
    fn _literal(this: This) -> This { This { commit: this.commit, sequence: this.sequence, source_uri: this.source_uri, git_ref: this.git_ref } }
};
const _: () = {
    use edge::origin::Origin as This;
    fn _literal(this: This) -> This { This { commit: this.commit, sequence: this.sequence, source_uri: this.source_uri, git_ref: this.git_ref, notes: this.notes } }
};
const _: () = {
    use edge::outgoing::How as This;
    fn _system(this: This) -> Option<oci::System> { this.system }
    fn _literal(this: This) -> This { This { store_root: this.store_root, gzip: this.gzip, run: this.run, system: this.system } }
};
const _: () = {
    use edge::outgoing::Outgoing as This;
    fn _made(this: This) -> bool { this.made }
    async fn _call_compressed(this: This, towards: Option<(&edge::registry::Registry, &oci::Repository)>) -> Result<This, error::Error> { This::compressed(this, towards).await }
    async fn _call_as_first_compressed(this: This, registry: &edge::registry::Registry, repository: &oci::Repository) -> Result<This, error::Error> { This::as_first_compressed(this, registry, repository).await }
    fn _call_write_layer(this: &This, at: usize, to: &mut impl Write) -> Result<(), error::Error> { This::write_layer(this, at, to) }
    fn _call_config_bytes(this: &This) -> Result<Vec<u8>, error::Error> { This::config_bytes(this) }
};
const _: fn(edge::output::interrupt::Interrupt) -> edge::interrupt::Interrupt = |it| it;
const _: () = {
    use edge::registry::Asked as This;
    fn _literal(this: This) -> This { This { method: this.method, url: this.url, host: this.host } }
};
const _: () = {
    use edge::registry::Attached as This;
    fn _literal(this: This) -> This { This { manifest: this.manifest, place: this.place, notes: this.notes } }
};
const _: () = {
    use edge::registry::Collected as This;
    fn _literal(this: This) -> This { This { bundles: this.bundles, skipped: this.skipped, others: this.others, by_api: this.by_api } }
};
const _: () = {
    use edge::registry::Options as This;
    fn _literal(this: This) -> This { This { plain_http: this.plain_http, tls: this.tls, token_realms: this.token_realms, credentials: this.credentials, deadline: this.deadline, request_timeout: this.request_timeout, ca_file: this.ca_file } }
};
const _: () = {
    use edge::registry::RawManifest as This;
    fn _literal(this: This) -> This { This { bytes: this.bytes, digest: this.digest, media_type: this.media_type } }
};
const _: () = {
    use edge::registry::Reply as This;
    fn _literal(this: This) -> This { This { status: this.status, text: this.text } }
};
const _: () = {
    use edge::registry::Skipped as This;
    fn _literal(this: This) -> This { This { digest: this.digest, reason: this.reason, detail: this.detail } }
};
const _: fn(edge::registry::tag_writer::CandidateTag) -> edge::tags::CandidateTag = |it| it;
const _: fn(edge::registry::tag_writer::Restore) -> edge::tags::Restore = |it| it;
const _: fn(edge::registry::tag_writer::Restored) -> edge::tags::Restored = |it| it;
use edge::registry::tag_writer::is_of_evidence as _;
use edge::registry::tag_writer::remove_candidate as _;
use edge::registry::tag_writer::write_approved as _;
use edge::registry::tag_writer::write_candidates as _;
const _: () = { async fn _call_ask(name: &str, path: &str, __arg2: (&[u8], &[u8]), max_bytes: usize, timeout: Duration) -> Result<Vec<Vec<u8>>, error::Error> { quorate::edge::replicas::ask(name, path, __arg2, max_bytes, timeout).await } };
const _: () = {
    use edge::server::Asked as This;
    fn _literal(this: This) -> This { This { method: this.method, path: this.path, query: this.query, body: this.body, by_twin: this.by_twin } }
};
const _: () = {
    use edge::server::Reply as This;
    fn _literal(this: This) -> This { This { status: this.status, media_type: this.media_type, body: this.body } }
};
const _: () = {
    use edge::service::Body as This;
    fn _literal(this: This) -> This { This { content_type: this.content_type, accept: this.accept, bytes: this.bytes } }
};
const _: () = {
    use edge::service::Service as This;
    async fn _call_post_unnamed(this: &This, url: &Url, body: &edge::service::Body) -> Result<edge::service::Answer, error::Error> { This::post_unnamed(this, url, body).await }
    fn _call_time_left(this: &This) -> Duration { This::time_left(this) }
    async fn _call_get(this: &This, url: &Url, bearer: Option<&edge::credentials::Secret>) -> Result<edge::service::Answer, error::Error> { This::get(this, url, bearer).await }
};
const _: () = {
    use edge::signer::KeyPair as This;
    fn _call_generate_ed25519() -> Result<(This, String), error::Error> { This::generate_ed25519() }
};
const _: () = {
    use edge::signer::KeySource as This;
    const _: fn(PathBuf) -> This = This::Program;
    fn _call_is_empty(this: &This) -> bool { This::is_empty(this) }
};
const _: () = {
    use edge::signing_config::Services as This;
    fn _literal(this: This) -> This { This { fulcio: this.fulcio, logs: this.logs, tsas: this.tsas } }
};
const _: fn(edge::sigstore::fulcio::Certified) -> edge::fulcio::Certified = |it| it;
const _: fn(edge::sigstore::fulcio::Keyless) -> edge::fulcio::Keyless = |it| it;
use edge::sigstore::log::By as _;
const _: fn(edge::sigstore::log::Log) -> edge::log::Log = |it| it;
const _: fn(edge::sigstore::log::Version) -> edge::log::Version = |it| it;
use edge::sigstore::log::hashedrekord as _;
use edge::sigstore::log::submit as _;
use edge::sigstore::oidc::AUDIENCE as _;
const _: fn(edge::sigstore::oidc::Token) -> edge::oidc::Token = |it| it;
const _: fn(edge::sigstore::oidc::Tokens) -> edge::oidc::Tokens = |it| it;
const _: () = {
    use edge::sigstore::reader::Reader as This;
    fn _call_of(service: &edge::service::Service, address: &Url, is_v2: bool) -> Result<This, error::Error> { This::of(service, address, is_v2) }
    fn _call_at(service: &edge::service::Service, base: &Url, is_v2: bool) -> This { This::at(service, base, is_v2) }
};
const _: () = {
    use edge::sigstore::reader::Shown as This;
    fn _literal(this: This) -> This { This { checkpoint: this.checkpoint, before: this.before, grows: this.grows } }
};
const _: fn(edge::sigstore::service::Answer) -> edge::service::Answer = |it| it;
const _: fn(edge::sigstore::service::Body) -> edge::service::Body = |it| it;
const _: fn(edge::sigstore::service::Service) -> edge::service::Service = |it| it;
const _: fn(edge::sigstore::service::Trouble) -> edge::service::Trouble = |it| it;
use edge::sigstore::service::below as _;
use edge::sigstore::service::refused as _;
const _: fn(edge::sigstore::signer::KeyPair) -> edge::signer::KeyPair = |it| it;
const _: fn(edge::sigstore::signer::KeySource) -> edge::signer::KeySource = |it| it;
const _: fn(edge::sigstore::signing_config::Services) -> edge::signing_config::Services = |it| it;
const _: fn(edge::sigstore::trust::Instance) -> edge::trust::Instance = |it| it;
const _: fn(edge::sigstore::trust::Roots) -> edge::trust::Roots = |it| it;
const _: fn(edge::sigstore::trust::TrustSource) -> edge::trust::TrustSource = |it| it;
use edge::sigstore::tsa::stamp as _;
const _: fn(edge::sigstore::witness::Answered) -> edge::witness::Answered = |it| it;
use edge::sigstore::witness::ask as _;
const _: () = {
    use edge::trust::Instance as This;
    fn _call_of_fulcio(url: &Url) -> bool { This::of_fulcio(url) }
};
const _: () = {
    use edge::trust::Roots as This;
    fn _call_kept(this: This, folder: &Path, lasts: Duration) -> This { This::kept(this, folder, lasts) }
    async fn _call_load_with(this: &This, source: &edge::trust::TrustSource, transparency: attestation::Transparency, operators: &attestation::Operators, note: impl Fn(&str)) -> Result<attestation::Trust, error::Error> { This::load_with(this, source, transparency, operators, note).await }
    async fn _call_load_to_sign(this: &This, source: &edge::trust::TrustSource, note: impl Fn(&str)) -> Result<(attestation::Trust, Option<Vec<u8>>), error::Error> { This::load_to_sign(this, source, note).await }
};
use edge::twins::ask as _;
const _: () = { async fn _call_ask(service: &edge::service::Service, known: &tlog::policy::Known, log: &anchor::Log, note: &tlog::Note) -> Result<edge::witness::Answered, error::Error> { quorate::edge::witness::ask(service, known, log, note).await } };
const _: () = {
    use ops::anchor::Anchoring as This;
    fn _keys(this: This) -> Vec<edge::signer::KeyPair> { this.keys }
    fn _literal(this: This) -> This { This { keys: this.keys } }
};
const _: () = {
    use ops::assemble::Request as This;
    fn _literal(this: This) -> This { This { store: this.store, tags: this.tags, sources: this.sources, expected: this.expected, annotations: this.annotations, index_type: this.index_type, check_content: this.check_content, dry_run: this.dry_run } }
};
const _: () = {
    use ops::attest::Request as This;
    fn _reuse_from(this: This) -> Option<Vec<oci::Tag>> { this.reuse_from }
    fn _literal(this: This) -> This { This { image: this.image, builds: this.builds, store: this.store, slot: this.slot, agree: this.agree, record_dissent: this.record_dissent, votes: this.votes, again: this.again, attach: this.attach, bundle_out: this.bundle_out, reuse_from: this.reuse_from } }
};
const _: () = {
    use ops::attest::Signed as This;
    fn _literal(this: This<'static>) -> This<'static> { This { image: this.image, bundle: this.bundle, again: this.again, store: this.store, may_sign: this.may_sign, policy: this.policy, slot: this.slot } }
};
const _: () = {
    use ops::audit::Rules as This;
    fn _literal(this: This<'static>) -> This<'static> { This { policy: this.policy, cluster: this.cluster, trusts: this.trusts } }
};
const _: () = {
    use ops::compare::Source as This;
    const _: fn(edge::built::Built) -> This = This::Built;
};
const _: () = {
    use ops::inspect::Request as This;
    fn _literal(this: This) -> This { This { image: this.image, policy: this.policy, trusts: this.trusts } }
};
const _: () = {
    use ops::monitor::Request as This;
    fn _progress(this: This) -> Option<PathBuf> { this.progress }
    fn _literal(this: This) -> This { This { state: this.state, from: this.from, addresses: this.addresses, checkpoints: this.checkpoints, record: this.record, places: this.places, patience: this.patience, settle: this.settle, first: this.first, progress: this.progress } }
};
const _: () = {
    use ops::pack::Request as This;
    fn _literal(this: This) -> This { This { image: this.image, evidence_from: this.evidence_from, raised: this.raised, commit: this.commit, attach: this.attach } }
};
const _: () = {
    use ops::promote::Request as This;
    fn _adopt(this: This<'static>) -> Vec<oci::Digest> { this.adopt }
    fn _literal(this: This<'static>) -> This<'static> { This { image: this.image, evidence_from: this.evidence_from, to: this.to, tags: this.tags, raised: this.raised, commit: this.commit, old: this.old, allow: this.allow, adopt: this.adopt, wait: this.wait, look: this.look, copying: this.copying, recording: this.recording, anchoring: this.anchoring, journal: this.journal, untag: this.untag, dry_run: this.dry_run, interrupt: this.interrupt } }
};
const _: () = {
    use ops::push::Request as This;
    fn _zstd(this: This) -> bool { this.zstd }
    fn _reuse(this: This) -> bool { this.reuse }
    fn _literal(this: This) -> This { This { source: this.source, targets: this.targets, suffix: this.suffix, system: this.system, how: this.how, usual: this.usual, zstd: this.zstd, reuse: this.reuse, policy: this.policy, dry_run: this.dry_run } }
};
const _: () = {
    use ops::record::Recording as This;
    fn _literal(this: This<'static>) -> This<'static> { This { signing: this.signing, verifier: this.verifier } }
};
const _: () = {
    use ops::sign::Signing as This;
    fn _literal(this: This<'static>) -> This<'static> { This { hand: this.hand, services: this.services, service: this.service, trust: this.trust } }
};
const _: () = {
    use ops::verify::Request as This;
    fn _literal(this: This) -> This { This { image: this.image, source: this.source, evidence_from: this.evidence_from, bundles: this.bundles, platforms: this.platforms, raised: this.raised, commit: this.commit, explain: this.explain } }
};
const _: () = {
    use report::attest::Attached as This;
    fn _is() where This: Debug + Send + Serialize + Sync {}
};
const _: () = {
    use report::attest::Report as This;
    const _: fn(report::attest::Unfinished) -> This = This::Unfinished;
};
const _: () = {
    use report::attest::Unfinished as This;
    fn _payload(this: This) -> oci::Digest { this.payload }
    fn _message(this: This) -> oci::Digest { this.message }
    fn _error(this: This) -> error::Error { this.error }
    fn _is() where This: Debug + Send + Sync {}
};
const _: () = {
    use report::audit::Audit as This;
    fn _unchecked(this: This) -> BTreeMap<String, usize> { this.unchecked }
    fn _call_most_severe<'it>(this: &'it This) -> Option<&'it report::audit::Image> { This::most_severe(this) }
};
const _: () = {
    use report::inspect::Image as This;
    fn _is() where This: Debug + Send + Serialize + Sync {}
};
const _: () = {
    use report::monitor::Progress as This;
    const _: &[This] = &[This::Read, This::Searched, This::Begun];
};
const _: () = { fn _call_most_severe(all: &[report::verdict::Asked]) -> Option<&report::verdict::Asked> { quorate::report::verdict::most_severe(all) } };
const _: () = {
    use webhook::Webhook as This;
    fn _call_new(guard: Arc<webhook::admit::Guard>, log: webhook::Log) -> Arc<This> { This::new(guard, log) }
    async fn _call_admission(this: Arc<This>, request: edge::server::Asked) -> edge::server::Reply { This::admission(this, request).await }
    fn _call_status(this: &This, request: &edge::server::Asked) -> edge::server::Reply { This::status(this, request) }
};
const _: () = {
    use webhook::admit::Guard as This;
    fn _call_new(rules: webhook::admit::Rules, registry: edge::registry::Registry, folder: edge::kept::Folder) -> Arc<This> { This::new(rules, registry, folder) }
    fn _call_rules(this: &This) -> Arc<webhook::admit::Rules> { This::rules(this) }
    fn _call_heard(this: &This) -> Vec<u8> { This::heard(this) }
    fn _call_take(this: &This, heard: &[u8]) -> usize { This::take(this, heard) }
    fn _call_trouble(this: &This) -> Option<error::Error> { This::trouble(this) }
    fn _call_replace(this: &This, rules: webhook::admit::Rules) { This::replace(this, rules) }
    fn _call_renew(this: &This) { This::renew(this) }
    async fn _call_answers<'a>(this: &Arc<This>, workload: &'a cluster::Workload, namespace: &str, time: Duration) -> (Arc<webhook::admit::Rules>, Vec<cluster::review::Answered<'a>>) { This::answers(this, workload, namespace, time).await }
    async fn _call_pulled(this: &Arc<This>, pulled: &cluster::Pulled, time: Duration) -> ((cluster::Answer, String), bool) { This::pulled(this, pulled, time).await }
    fn _is() where This: Send + Sync {}
};
const _: &usize = &webhook::admit::MAX_SHARED;
const _: () = {
    use webhook::admit::Rules as This;
    fn _policy(this: This) -> policy::Policy { this.policy }
    fn _cluster(this: This) -> Option<cluster::Cluster> { this.cluster }
    fn _trusts(this: This) -> attestation::Trusts { this.trusts }
    fn _evidence_from(this: This) -> Vec<oci::Repository> { this.evidence_from }
    fn _literal(this: This) -> This { This { policy: this.policy, cluster: this.cluster, trusts: this.trusts, evidence_from: this.evidence_from } }
    fn _is() where This: Debug + Send + Sync {}
};
const _: fn(webhook::certificate::Folder) -> edge::authority::Folder = |it| it;
const _: fn(webhook::certificate::Written) -> edge::authority::Written = |it| it;
use webhook::certificate::end_of as _;
use webhook::containerd::in_folder as _;
const _: () = {
    use webhook::metrics::Metrics as This;
    fn _call_rules_are_current(this: &This, are_current: bool) { This::rules_are_current(this, are_current) }
};
use webhook::replicas::ask as _;
use webhook::syslog::warn as _;
const _: fn(webhook::vote_store::Folder) -> edge::kept::Folder = |it| it;
