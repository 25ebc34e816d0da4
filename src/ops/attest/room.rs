//! Keeps the votes of an image within the limits of their readers, so that a new vote never ends an earlier release.

use quorate_clients::registry::{CollectedBundles, RawManifest, Registry};
use quorate_types::error::Error;
use quorate_types::limits::{MAX_ATTESTATIONS, MAX_BYTES_IN_MEMORY};
use quorate_types::oci::{ImageIndex, Repository};
use quorate_types::reason::Reason;
use quorate_verify::attestation::StatementClaim;
use quorate_verify::policy::Policy;

use super::prepared_vote::PreparedVote;

/// The part of a reader's memory that is left for the index, its manifests, and the new votes.
const RESERVED_BYTES: u64 = 1 << 20;
/// The manifest around a vote, and its entry in the list of referrers.
const BYTES_AROUND_VOTE: usize = 1_500;

const OWN_IMAGE_ADVICE: &str =
    "give each commit its own image, with the commit in the label `org.opencontainers.image.revision`";

/// The number of platforms whose votes a reader holds at a time.
pub(super) fn count_platforms(
    image: &RawManifest,
    repository: &Repository,
    policy: Option<&Policy>,
) -> usize {
    if let Ok(index) = ImageIndex::parse(image.bytes.clone()) {
        return index.manifests.len();
    }
    let rules = policy.into_iter().flat_map(|policy| policy.rules_for_repository(repository));
    rules.map(|rule| rule.platforms().count()).max().unwrap_or(1)
}

impl PreparedVote {
    /// Frees the places of deleted votes if necessary, and refuses a vote that still does not fit. A dissent is always
    /// attached: the image must not be approved without it.
    ///
    /// Returns a warning if half of the room is used, so that a project can change its build before a release is stopped.
    pub(super) async fn make_room(
        &self,
        registry: &Registry,
        repository: &Repository,
        platforms: usize,
    ) -> Result<Option<String>, Error> {
        let CollectedBundles { bundles, skipped, by_api, .. } = &self.attached_votes;
        let image = self.subject.digest;
        if self.statement.claim != StatementClaim::Build {
            return Ok(None);
        }

        let mut attached = bundles.len() + skipped.len();
        if attached >= MAX_ATTESTATIONS && !by_api {
            let deleted = skipped
                .iter()
                .filter(|entry| entry.reason == Reason::BundleWithheld)
                .map(|entry| entry.digest)
                .collect();
            attached =
                attached.saturating_sub(registry.unlist_deleted_votes(repository, image, &deleted).await?);
        }

        let bytes: usize =
            bundles.iter().map(|bundle| bundle.len().div_ceil(3) * 4 + BYTES_AROUND_VOTE).sum();
        let used_bytes = bytes.saturating_mul(platforms) as u64;
        let usable_bytes = MAX_BYTES_IN_MEMORY - RESERVED_BYTES;
        let find_limit = |factor: u8| {
            if attached * usize::from(factor) >= MAX_ATTESTATIONS {
                return Some(format!("{MAX_ATTESTATIONS} attestations"));
            }
            (used_bytes.saturating_mul(factor.into()) > usable_bytes)
                .then(|| format!("{} MiB for all platforms together", usable_bytes >> 20))
        };

        if let Some(limit) = find_limit(1) {
            return Err(Error::undecided(format!(
                "the vote is not attached: {image} has {attached} attestations"
            ))
            .caused_by(format!(
                "`attest` stops at {limit}, so that the releases of this image stay verifiable"
            ))
            .hint(format!("delete votes of this image that no release needs. Or {OWN_IMAGE_ADVICE}")));
        }

        Ok(find_limit(2).map(|limit| {
            format!(
                "the image for {} has {attached} attestations, and `attest` adds no vote after {limit}: {OWN_IMAGE_ADVICE}",
                self.statement.build.system.platform()
            )
        }))
    }
}
