//! The promises of `publish`.

use serde_json::Value;

use super::scheduled_job::GitTags;
use super::{CheckResult, check_exit_code};
use crate::histories::git::{GitRef, Version};
use crate::histories::model::{ApprovedCommit, Fit, Image, Model, PATTERN_TAGS, TagKind};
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
    require!(!model.is_marked(*place, digest, tag), MarksHold, "`{tag}` returned to the marked {digest}");

    let image = model.find_image(*place, digest).expect("the registry has the image of a tag");
    require!(
        image.is_intact() && image.is_logged && image.fit_tag(tag) >= Fit::Unspecified,
        PublishWritesApprovedTags,
        "`{tag}` was written for {image}"
    );

    require!(!image.commits.is_empty(), PublishWritesApprovedTags, "`{tag}` was written with one vote");

    let ceiling = list_ceilings(model, tag).into_iter().max();
    let lowest = list_voted_versions(&image, tag).min();
    require!(
        ceiling.is_none() || lowest <= ceiling,
        PublishKeepsCeilings,
        "`{tag}` was written for {image}, but has {ceiling:?} in the origin"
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

pub fn check_rollbacks(before: &Model, after: &Model) -> CheckResult {
    for (tag, digest) in after.list_release_tags(RepositoryRole::Mirror) {
        let has_moved =
            before.repository(RepositoryRole::Mirror).tags.get(tag).is_some_and(|old| old != digest);
        let Some(image) = before.find_image(RepositoryRole::Mirror, digest) else { continue };

        // A further version of the image, or a build of a branch, is a new release.
        let is_public = |git_ref: GitRef| list_tagged_versions(&image).any(|own| git_ref == GitRef::Tag(own));
        let was_published = image.votes.iter().all(|vote| is_public(vote.git_ref));
        require!(
            !(has_moved && was_published && before.classify(tag) == TagKind::Newest),
            PublishKeepsRollbacks,
            "`{tag}` was moved to {image}, which was public before"
        );
    }
    Ok(())
}

pub fn check_pattern_tags(before: &Model, after: &Model, outcome: &Outcome) -> CheckResult {
    let agree = |model: &Model, place| {
        let [one, other] = PATTERN_TAGS.map(|tag| model.repository(place).tags.get(tag));
        one == other
    };
    let have_agreed = RepositoryRole::ALL.into_iter().all(|place| agree(before, place));
    require!(
        outcome.fault.is_some() || !have_agreed || agree(after, RepositoryRole::Mirror),
        PublishMovesTagsTogether,
        "only one of {PATTERN_TAGS:?} was moved"
    );
    Ok(())
}

/// Checks the text of `status --all` for the public repository, after a successful run with `--all`.
pub fn check_marks(model: &Model, status: &Outcome) -> CheckResult {
    // `status` does not know the origin, so it misses a tag that the origin holds back.
    let is_held = |line: &&str| {
        let lacked = line.split('`').skip(1).step_by(2);
        let mut existing =
            lacked.filter(|tag| model.repository(RepositoryRole::Mirror).tags.contains_key(*tag));
        line.contains("✗ lacks")
            && existing.all(|tag| has_reached_ceiling(model, tag) || waits_for_quorum(model, tag))
    };
    let mark = status.stdout.lines().find(|line| line.contains('✗') && !is_held(line));
    require!(status.is_success(), PublishHidesNothing, "the run succeeded, but the status is incomplete");
    require!(mark.is_none(), PublishHidesNothing, "the run succeeded, but `status` has {mark:?}");
    Ok(())
}

/// Checks the report of a successful run with `--all`.
pub fn check_nothing_is_lost(after: &Model, outcome: &Outcome) -> CheckResult {
    let report: Value = serde_json::from_str(&outcome.stdout).unwrap();
    let lists = [
        &report["offers"],
        &report["withoutRule"],
        &report["check"]["differingVersions"],
        &report["check"]["differingTags"],
    ];
    let entries = lists.into_iter().filter_map(Value::as_array).flatten();
    let named: Vec<_> = entries.map(|entry| entry.get("tag").unwrap_or(entry).as_str().unwrap()).collect();

    for (tag, digest) in after.list_release_tags(RepositoryRole::Origin) {
        let image = after.find_image(RepositoryRole::Origin, tag).filter(Image::is_intact);
        require!(
            !image.is_some_and(|image| matches!(image.fit_tag(tag), Fit::Accepted(_)))
                || after.repository(RepositoryRole::Mirror).tags.get(tag) == Some(digest)
                || named.contains(&tag.as_str()),
            PublishLosesNothing,
            "the run succeeded, but `{tag}` is neither published nor named"
        );
    }
    Ok(())
}

/// The version of a moving tag in the origin: by the votes, and by the version tags of its image. Either may be the ceiling.
fn list_ceilings(model: &Model, tag: &str) -> Vec<Version> {
    let follows_versions =
        model.classify(tag).is_mutable() && !model.policy.setup.tag_rules.follows_branch(tag);
    let Some(image) = model.find_image(RepositoryRole::Origin, tag).filter(|_| follows_versions) else {
        return Vec::new();
    };

    let by_votes = list_voted_versions(&image, tag).max().filter(|_| image.is_intact());
    by_votes.into_iter().chain(list_tagged_versions(&image)).collect()
}

fn list_tagged_versions(image: &Image) -> impl Iterator<Item = Version> {
    let names = image.tags.iter().map(|name| name.trim_start_matches('v').trim_end_matches("-alpine"));
    names.filter_map(Version::parse)
}

/// The approved versions of an image that a tag accepts.
fn list_voted_versions(image: &Image, tag: &str) -> impl Iterator<Item = Version> {
    let versions = image.commits_for(tag).iter().flat_map(ApprovedCommit::list_versions);
    versions.filter(move |version| image.tag_rules.accepts_ref(tag, GitRef::Tag(*version)))
}

/// Whether a tag is `staging`, and its image in the origin lacks the quorum of production.
fn waits_for_quorum(model: &Model, tag: &str) -> bool {
    let image = model.find_image(RepositoryRole::Origin, tag);
    tag == "staging" && image.is_some_and(|image| image.commits.is_empty())
}

/// Whether a tag has a ceiling, and the mirror has no newer release up to it.
fn has_reached_ceiling(model: &Model, tag: &str) -> bool {
    let Some(ceiling) = list_ceilings(model, tag).into_iter().min() else { return false };
    let [built, public] = RepositoryRole::ALL.map(|place| model.repository(place).tags.get(tag));

    let holder = model.find_image(RepositoryRole::Mirror, tag);
    let current = holder.and_then(|image| list_voted_versions(&image, tag).max());
    let is_due = |version: Version| {
        let release =
            model.find_image(RepositoryRole::Mirror, &version.to_string()).filter(Image::is_valid_release);
        current < Some(version)
            && version <= ceiling
            && release.is_some_and(|image| list_voted_versions(&image, tag).any(|own| own == version))
    };
    built == public
        || !model
            .repository(RepositoryRole::Mirror)
            .tags
            .keys()
            .filter_map(|name| Version::parse(name))
            .any(is_due)
}
