//! Released functions that call today's function with fewer arguments, or return a part of its result.

use std::sync::Arc;

use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::tag_writer::{CandidateTag, TagRemover, write_candidate_tags};
use quorate_clients::registry::{Registry, UntagResult};
use quorate_clients::sigstore::log::{
    EntryVerifier, LogSubmission, RekorLog, submit_envelope, submit_hashedrekord,
};
use quorate_core::oci::difference::Files;
use quorate_diagnosis::PathSelection;
use quorate_image::ImageStore;
use quorate_storage::contents::{list_built_layer, list_stored_layer};
use quorate_storage::layers::{LayerCheck, LayerCheckDepth, LayerMismatch, ProgramsByMachine, check_layers};
use quorate_storage::outgoing_image::OutgoingImage;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, ImageConfig, Manifest, Repository};
use sigstore_types::{DsseEnvelope, TransparencyLogEntry};
use url::Url;

/// Compares all layers of `manifest` with the `diff_ids` of `config`. The inner error is the first mismatch.
///
/// # Errors
/// When a layer cannot be read.
pub async fn bind(
    registry: &Registry,
    store: &ImageStore,
    manifest: &Manifest,
    config: &ImageConfig,
    depth: LayerCheckDepth,
) -> Result<Result<ProgramsByMachine, LayerMismatch>, Error> {
    check_layers(registry, store, manifest, config, depth).await.map(LayerCheck::into_result)
}

/// Logs an envelope, and returns the entry with its inclusion proof.
///
/// Returns `None` if a Rekor v2 already has the entry, for example after a lost response. A new signature
/// then creates a new entry.
///
/// The entry is verified later, with the complete bundle.
///
/// # Errors
/// When the log is unreachable, refuses the entry, or returns an invalid response.
pub async fn submit(
    service: &ServiceClient,
    log: &RekorLog,
    by: EntryVerifier<'_>,
    envelope: &DsseEnvelope,
) -> Result<Option<TransparencyLogEntry>, Error> {
    submit_envelope(service, log, by, envelope).await.map(into_new_entry)
}

/// Logs a signature over `message` in a Rekor v2, as [`submit`] does.
///
/// # Errors
/// See [`submit`].
pub async fn hashedrekord(
    service: &ServiceClient,
    base: &Url,
    by: EntryVerifier<'_>,
    message: &[u8],
    signature: &[u8],
) -> Result<Option<TransparencyLogEntry>, Error> {
    submit_hashedrekord(service, base, by, message, signature).await.map(into_new_entry)
}

fn into_new_entry(logged: LogSubmission) -> Option<TransparencyLogEntry> {
    match logged {
        LogSubmission::Entry(entry) => Some(*entry),
        LogSubmission::AlreadyLogged(_) => None,
    }
}

/// Removes a candidate tag if it names `digest`. The manifest stays.
pub async fn remove_candidate_tag(
    registry: &Registry,
    repository: &Repository,
    tag: &CandidateTag,
    digest: Digest,
) -> Result<UntagResult, Error> {
    TagRemover::new(registry, repository).remove_candidate_tag(tag, digest).await
}

/// Adds candidate tags to a new image or index. The results are in the order of the tags.
///
/// All tags are written in one request if the registry supports that. Registries with immutable tags also
/// refuse to write the same image again; a tag that already names the image counts as written.
pub async fn write_candidates(
    registry: &Registry,
    repository: &Repository,
    tags: &[CandidateTag],
    media_type: &str,
    bytes: &[u8],
) -> Vec<Result<(), Error>> {
    write_candidate_tags(registry, repository, tags, media_type, bytes).await.results
}

/// The files in a layer. Its first bytes determine the compression. `None` if the store does not have the
/// layer.
///
/// # Errors
/// When the layer cannot be read, or is not an archive.
pub async fn files(
    registry: &Registry,
    store: impl Into<ImageStore>,
    layer: Digest,
) -> Result<Option<Files>, Error> {
    let listing = list_stored_layer(registry, &store.into(), layer, 0, PathSelection::default()).await?;
    Ok(listing.map(Files::from))
}

/// The files in a layer of a build result. The first layer has the number 0.
///
/// # Errors
/// When the layer cannot be read, or is not an archive.
pub async fn files_left(outgoing: Arc<OutgoingImage>, at: usize) -> Result<Files, Error> {
    list_built_layer(outgoing, at, PathSelection::default()).await.map(Files::from)
}
