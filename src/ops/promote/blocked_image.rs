//! An image that the registry refuses to serve, as Harbor does after its scanner has found a vulnerability.
//!
//! The position of such a release is not known. So a tag only leaves it if `--adopt` has its digest.

use std::collections::{BTreeMap, BTreeSet};

use quorate_clients::registry::RegistryError;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::policy::plan::{CurrentTag, TagPlan, TagStep};
use quorate_verify::policy::{Approval, TagKind};

use super::run::PromotionRun;
use crate::ops::withdraw::find_version_tags_of_images;

/// The statuses with which registries block an image: Harbor has 412, and scanning proxies have 403.
const BLOCKING_STATUSES: [u16; 3] = [403, 412, 451];

/// The lasting refusal of a registry to serve an image.
pub(super) struct RegistryBlock(Error);

/// The cause of a plan that fails at a blocked image. The hint of that failure amends a `promote` command, so `status` and
/// `publish` give their own advice.
#[derive(Debug, thiserror::Error)]
#[error("{source}")]
pub(crate) struct BlockedTags {
    /// The refusal of the registry.
    pub(crate) source: Error,
    /// The tags that cannot leave their image. A tag is missing if the registry does not even show its digest.
    pub(crate) tags: Vec<CurrentTag>,
}

impl PromotionRun<'_> {
    /// Reads the image under a tag. It only counts as blocked if the registry serves the tag, and then refuses the image
    /// again: a failed login, or a proxy that is down, can have the same status.
    pub(super) async fn read_unless_blocked<T, F: Future<Output = Result<T, Error>>>(
        &self,
        tag: &Tag,
        read: impl Fn() -> F,
    ) -> Result<Result<T, RegistryBlock>, Error> {
        let repository = self.request.destination();
        match Box::pin(read()).await {
            Err(error) if is_blocking_response(&error, repository) => {}
            first => return first.map(Ok),
        }

        self.step_context().registry.fetch_current_digest(&repository.at_tag(tag.clone())).await?;
        match Box::pin(read()).await {
            Err(error) if is_blocking_response(&error, repository) => Ok(Err(RegistryBlock(error))),
            second => second.map(Ok),
        }
    }

    /// Fails if a tag would have to leave one of the blocked images, and the request does not adopt it.
    pub(super) async fn refuse_blocked_images(
        &self,
        approval: &Approval,
        current: &[CurrentTag],
        plan: &TagPlan,
        listed: Option<&BTreeSet<Tag>>,
        blocks: BTreeMap<Digest, RegistryBlock>,
    ) -> Result<(), Error> {
        let is_unverified = |step: &TagStep| matches!(step, TagStep::Refuse(refusal) if refusal.reason == Reason::TagUnverified);
        let stuck: Vec<_> = (current.iter().zip(&plan.steps))
            .filter(|(_, step)| is_unverified(step))
            .filter_map(|(tag, _)| Some((tag, blocks.get_key_value(&tag.target.other_digest()?)?)))
            .collect();
        let Some((first, (digest, RegistryBlock(cause)))) = stuck.first() else { return Ok(()) };

        // `--adopt` would move a tag back from a higher version.
        let (newer, older): (Vec<_>, Vec<_>) =
            stuck.iter().partition(|(tag, _)| tag.higher_version_tag.is_some());
        let adopted = older.iter().map(|(_, (digest, _))| **digest);
        let mut requested = self.request.tags.clone();
        let advice = if newer.is_empty() {
            "if this release is to replace the blocked release".to_owned()
        } else {
            requested = current.iter().map(|current| current.tag.clone()).collect();
            requested.retain(|tag| newer.iter().all(|(kept, _)| kept.tag != *tag));
            "the blocked release has a higher version. To leave its tags where they are".to_owned()
        };

        let release = match &first.higher_version_tag {
            Some(higher) => higher.to_string(),
            None => self.name_blocked_release(approval, **digest, current, listed).await,
        };
        let error = Error::undecided(format!(
            "no tag moved: `{}` names {release}, which the registry blocks",
            first.tag
        ))
        .caused_by(BlockedTags {
            source: cause.clone(),
            tags: stuck.iter().map(|&(tag, _)| tag.clone()).collect(),
        });
        if !newer.is_empty() && requested.is_empty() {
            return Err(
                error.hint("the blocked release has a higher version: promote a fix with a version above it")
            );
        }
        let command = self.amend_request(&requested, &adopted.collect());
        Err(error.hint(format!("{advice}, run this command with your other options:\n{command}")))
    }

    /// Adds the tag and the next step to an error, if the registry blocks the manifest that the tag names.
    pub(super) fn explain_blocked_tag(&self, error: Error, tag: &Tag, tags: &[(Tag, TagKind)]) -> Error {
        // A denied read of a tag is usually a missing login.
        let is_denied = matches!(error.find_cause(), Some(RegistryError::Denied { .. }));
        if is_denied || !is_blocking_response(&error, self.request.destination()) {
            return error;
        }

        let immutable = tags.iter().filter(|(other, kind)| other != tag && *kind == TagKind::Immutable);
        let immutable: Vec<Tag> = immutable.map(|(other, _)| other.clone()).collect();
        let mut hint = format!("remove the tag `{tag}` in the registry, and run the same command again");
        if !immutable.is_empty() {
            hint = format!(
                "{hint}. To release only the version:\n{}",
                self.amend_request(&immutable, &BTreeSet::new())
            );
        }
        Error::undecided(format!("no tag moved: the registry blocks the image that `{tag}` names"))
            .caused_by(BlockedTags { source: error, tags: Vec::new() })
            .hint(hint)
    }

    /// The version tag of a blocked image, or else its digest.
    async fn name_blocked_release(
        &self,
        approval: &Approval,
        digest: Digest,
        current: &[CurrentTag],
        listed: Option<&BTreeSet<Tag>>,
    ) -> String {
        let Some(listed) = listed else { return digest.to_string() };

        let mut versions = listed.clone();
        versions.retain(|tag| current.iter().all(|own| own.tag != *tag));
        let found = find_version_tags_of_images(
            &self.context.registry,
            approval.repository(),
            &versions,
            &[digest].into(),
        )
        .await;
        let most_exact = found.iter().max_by_key(|tag| tag.as_str().len());
        most_exact.map_or_else(|| digest.to_string(), ToString::to_string)
    }
}

/// Whether the registry refused a manifest or blob of this repository, with a status that blocks images.
fn is_blocking_response(error: &Error, repository: &Repository) -> bool {
    let Some(
        RegistryError::Denied { request_line, reply, .. } | RegistryError::Refused { request_line, reply },
    ) = error.find_cause()
    else {
        return false;
    };

    let is_content = ["manifests", "blobs"]
        .iter()
        .any(|kind| request_line.url.contains(&format!("/v2/{}/{kind}/", repository.path())));
    BLOCKING_STATUSES.contains(&reply.status) && *request_line.host == *repository.host() && is_content
}
