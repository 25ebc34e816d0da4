//! Whether `--adopt previous` serves the first release of a project.

use quorate_clients::registry::{Access, Registry};
use quorate_init::ProjectSettings;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::version_tags::fetch_tag_digests;
use quorate_types::oci::Digest;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::previous_release::PreviousReleaseSearch;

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
    let tags = search.list_version_tags(&registry.list_tags(repository).await.ok()??);
    let digests = fetch_tag_digests(registry, repository, &tags).await.ok()?;
    if !digests.values().any(|digest| *digest == latest) {
        return Some(false);
    }

    let image = registry.fetch_manifest(&repository.at_digest(latest)).await.ok()??;
    // No signature is verified.
    let trusts = NamedTrusts::default();
    let context = JudgingContext::new(registry, &policy, &trusts, &[], VotePurpose::Check);
    context.is_without_votes(repository, &image).await.ok()
}
