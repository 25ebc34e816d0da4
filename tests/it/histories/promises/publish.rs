//! The promises of `publish`.

use super::scheduled_job::GitTags;
use super::{CheckResult, check_exit_code};
use crate::histories::git::Version;
use crate::histories::model::{Fit, Model};
use crate::histories::process::{Outcome, TagWrite};
use crate::histories::steps::RepositoryRole;

pub fn check_exit(before: &Model, outcome: &Outcome) -> CheckResult {
    // A release log can have a newer release whose votes are gone.
    let expected: &[i32] = if before.policy.setup.has_release_log { &[0, 1, 3] } else { &[0, 1] };
    check_exit_code(outcome, expected, "the publisher")
}

/// Checks a write, by the model just before it. `earlier` has the earlier writes of the same run.
pub fn check_write(model: &Model, write: &TagWrite, earlier: &[TagWrite], git_tags: &GitTags) -> CheckResult {
    let TagWrite { place, tag, digest, .. } = write;
    require!(
        *place == RepositoryRole::Mirror,
        PublishWritesApprovedTags,
        "`{tag}` was written in the origin"
    );

    let has_replaced_image =
        |earlier: &TagWrite| earlier.store_before.repository(place.path()).tags.get(tag) == Some(digest);
    let is_restored = earlier.iter().rfind(|earlier| earlier.tag == *tag).is_some_and(has_replaced_image);
    if is_restored && model.classify(tag).is_mutable() {
        return Ok(());
    }

    let image = model.find_image(*place, digest).expect("the registry has the image of a tag");
    require!(
        image.is_intact() && image.is_logged && image.fit_tag(tag) >= Fit::Unspecified,
        PublishWritesApprovedTags,
        "`{tag}` was written for {image}"
    );

    let Some(version) = Version::parse(tag) else { return Ok(()) };
    let is_offered = write.store_before.repository(RepositoryRole::Origin.path()).tags.contains_key(tag);
    require!(is_offered, PublishFollowsGit, "`{tag}` was written, but the origin lacks it");
    let is_at_git_tag = image.commits.iter().any(|approved| {
        git_tags.get(&version) == Some(&approved.commit) && approved.list_versions().any(|own| own == version)
    });
    require!(is_at_git_tag, PublishFollowsGit, "`{tag}` was written for {image}, without its git tag");
    Ok(())
}

/// Checks the text of `status --all` for the public repository, after a successful run with `--all`.
pub fn check_marks(status: &Outcome) -> CheckResult {
    let mark = status.stdout.lines().find(|line| line.contains('✗'));
    require!(status.is_success(), PublishHidesNothing, "the run succeeded, but the status is incomplete");
    require!(mark.is_none(), PublishHidesNothing, "the run succeeded, but `status` has {mark:?}");
    Ok(())
}
