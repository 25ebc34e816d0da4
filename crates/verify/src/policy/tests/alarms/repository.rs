//! Judges the tags of a sample repository, as `status` does.

use std::collections::BTreeMap;

use quorate_types::oci::Tag;

use crate::policy::alarms::{CheckedRepository, CheckedTag, find_excuses};
use crate::policy::model::tag_role::find_tag_role;
use crate::policy::tests::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::tests::vectors::SamplePlatformImage;
use crate::policy::{Policy, ReleaseExpectations, Verdict};

pub(super) const LINES: &str = "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
                     { name = '{major}', rule = 'newest' }, { name = 'latest*', rule = 'newest' }]";

/// The result of `status` for one tag.
pub(super) struct TagResult {
    pub verdict: Verdict,
    pub check: CheckedTag,
    pub is_excused: bool,
}

/// Judges each tag. Every image without statements is taken for the image of another job, which excuses the most.
pub(super) fn judge_tags(
    policy: &Policy,
    images: &[(&str, &SampleImage)],
    unread: &[&str],
) -> BTreeMap<String, TagResult> {
    let rules: Vec<_> = policy.image_rules().iter().collect();
    let mut checks = Vec::new();
    for (name, image) in images {
        let tag: Tag = name.parse().unwrap();
        let Some(kind) = find_tag_role(&tag, &rules).kind_in_checks() else { continue };
        let verdict = image.verdict(
            policy,
            &ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() },
        );
        let check = CheckedTag::classify(
            policy,
            &image.candidate,
            &image.evidence,
            sample_time(),
            &tag,
            kind,
            &verdict,
        );
        checks.push((tag, check, verdict));
    }

    let unread: Vec<Tag> = unread.iter().map(|name| name.parse().unwrap()).collect();
    let unvoted = images.iter().filter(|(_, image)| image.evidence.attestations.is_empty());
    let excuses = find_excuses(&CheckedRepository {
        rules: &rules,
        tags: checks.iter().map(|(_, check, _)| check).collect(),
        candidate_versions: Vec::new(),
        unvoted_images: unvoted.map(|(_, image)| image.candidate.digest()).collect(),
        unread_tags: unread.iter().collect(),
        has_unreadable_release: false,
    });
    let to_result = |(tag, check, verdict): (Tag, _, _)| {
        (tag.to_string(), TagResult { verdict, check, is_excused: excuses.by_tag.contains_key(&tag) })
    };
    checks.into_iter().map(to_result).collect()
}

/// The lines of a policy that withdraw the images with these names.
pub(super) fn withdraw<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let to_entry = |name| {
        let config = SamplePlatformImage::new(name, 1, "linux/amd64").config_digest();
        format!("{{ configs = ['{config}'], reason = 'bad' }},")
    };
    format!("withdrawn = [{}]", names.into_iter().map(to_entry).collect::<String>())
}

/// Each image is written as `NAME: TAG… = COMMIT, COMMIT`, with the commits of [`SampleImage::new`].
pub(super) fn judge_images(
    lines: &str,
    images: &[&str],
    unread: &[&str],
    change: fn(SampleImage) -> SampleImage,
) -> BTreeMap<String, TagResult> {
    let parse = |text: &&str| {
        let (name, rest) = text.split_once(": ").unwrap();
        let (tags, commits) = rest.split_once(" = ").unwrap_or((rest, ""));
        let commits: Vec<_> = commits.split(", ").filter(|commit| !commit.is_empty()).collect();
        (tags.to_owned(), change(SampleImage::new(name, &commits)))
    };
    let images: Vec<_> = images.iter().map(parse).collect();
    let tagged: Vec<_> =
        images.iter().flat_map(|(tags, image)| tags.split(' ').map(move |tag| (tag, image))).collect();
    judge_tags(&sample_policy(lines, ""), &tagged, unread)
}
