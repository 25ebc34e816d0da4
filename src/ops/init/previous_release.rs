//! Whether `--adopt previous` serves the first release of a project.

use quorate_clients::registry::{Access, Registry};
use quorate_init::ProjectSettings;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::version_tags::fetch_tag_digests;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::newest_release::MAX_RIVAL_TAGS;
use quorate_verify::policy::plan::previous_release::PreviousReleaseSearch;
use quorate_verify::policy::plan::release_tags::VersionTagName;

/// Whether the image under `latest` is the release before the next git tag, and has no votes. `None` if a read fails: the
/// digest serves then, too.
pub(super) async fn is_previous_release(
    registry: &Registry,
    project: &ProjectSettings,
    latest: Digest,
) -> Option<bool> {
    let [policy, _] = project.generate_files();
    let policy = Policy::parse(&policy.text, |file| Err(format!("`{file}` is not expected"))).ok()?;
    let repository = project.image();
    let rules = policy.rules_for_repository(repository);
    let next_ref = format!("refs/tags/{}", project.git_tags().next_tag());
    let search = PreviousReleaseSearch {
        rules: &rules,
        moving_tag: &project.latest_tag().parse().ok()?,
        new_version: &rules.first()?.parse_version_of_ref(&next_ref)?,
        own_tags: Vec::new(),
    };

    registry.announce_access(repository, Access::Pull).ok()?;
    let listed = registry.list_tags(repository).await.ok()??;
    let previous = search.list_version_tags(&listed);
    // `promote` takes an image with a higher version tag for a newer release.
    let is_higher = |tag: &&Tag| {
        VersionTagName::parse(&rules, tag).is_some_and(|name| name.version > *search.new_version)
    };
    let higher: Vec<Tag> = listed.iter().filter(is_higher).take(MAX_RIVAL_TAGS).cloned().collect();

    let tags = [previous.as_slice(), higher.as_slice()].concat();
    let digests = fetch_tag_digests(registry, repository, &tags).await.ok()?;
    let is_on_latest = |tag: &Tag| digests.get(tag) == Some(&latest);
    if !previous.iter().any(is_on_latest) || higher.iter().any(is_on_latest) {
        return Some(false);
    }

    let image = registry.fetch_manifest(&repository.at_digest(latest)).await.ok()??;
    // No signature is verified.
    let trusts = NamedTrusts::default();
    let context = JudgingContext::new(registry, &policy, &trusts, &[], VotePurpose::Check);
    context.is_without_votes(repository, &image).await.ok()
}
