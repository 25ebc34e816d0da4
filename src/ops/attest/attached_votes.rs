//! Reads what is attached to an image before a builder adds its vote.

use futures_util::future::try_join3;
use quorate_clients::registry::{CollectedBundles, Referrers, Registry};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, Slot, media_type};

use crate::ops::image_parts::VOTE_PREDICATE_TYPES;
use crate::ops::sign::find_legacy_signatures;

/// The votes on an image, including the unlisted votes in `slot`, and the warnings for the builder of its first bundle.
pub(super) async fn fetch_attached_votes(
    registry: &Registry,
    repository: &Repository,
    image: Digest,
    slot: &Slot,
) -> Result<(CollectedBundles, Vec<String>), Error> {
    let slots = std::slice::from_ref(slot);
    let referrers = registry.fetch_referrers(repository, image).await?;
    let lists_bundle = matches!(&referrers, Referrers::Listed(listed) if listed.iter().any(is_bundle));

    let (mut votes, unlisted, mut warnings) = try_join3(
        registry.collect_listed_bundles(repository, image, referrers, slots, &VOTE_PREDICATE_TYPES),
        registry.collect_unlisted_bundles(repository, image, slots, &VOTE_PREDICATE_TYPES),
        async {
            if lists_bundle {
                Ok(Vec::new())
            } else {
                find_legacy_signatures(registry, repository, image).await
            }
        },
    )
    .await?;

    for bundle in unlisted.bundles {
        if !votes.bundles.contains(&bundle) {
            votes.bundles.push(bundle);
        }
    }

    if !votes.bundles.is_empty() || votes.others.iter().any(is_bundle) {
        warnings.clear();
    }
    Ok((votes, warnings))
}

fn is_bundle(referrer: &Descriptor) -> bool {
    referrer.artifact_type.as_deref() == Some(media_type::BUNDLE)
}
