//! The readers of versions, and of the names that contain them.

use std::sync::OnceLock;

use quorate_init::ImageVariant;
use quorate_types::oci::Tag;
use quorate_verify::policy::Policy;
use quorate_verify::policy::model::names::{NameGuess, list_versions_in_candidate_tag};
use quorate_verify::policy::model::version::{GitTagTemplate, ReleaseVersion};
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use quorate_verify::policy::plan::scheduled_job::split_candidate_tag;
use quorate_verify::policy::plan::tag_names::{TagName, TagNames};

use crate::{THREE_BUILDERS, derive_key};

/// A version, a git ref or an image tag.
///
/// Each version in it survives printing and parsing again, and precedes its final release if it is a pre-release.
pub fn version(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let _ = ImageVariant::in_suffixed_tag(text);
    let _ = text.parse::<ForgeTags>();

    let mut versions = Vec::from_iter(ReleaseVersion::parse(text));
    versions.extend(GitTagTemplate::default().parse_version(text));
    if let Some((start, version)) = ReleaseVersion::find_in_name(text) {
        assert!(text[start..].starts_with(&version.to_string()), "{version} is not at {start}");
        versions.push(version);
    }
    if let Ok(tag) = text.parse::<Tag>() {
        check_name_for_publish(&tag);
        let guessed = NameGuess::new(&tag, &[]).version;
        assert!(guessed.iter().all(|version| text.contains(&version.to_string())), "{tag}");
        assert!(ReleaseVersion::from_tag(&tag).is_none_or(|exact| guessed == Some(exact)), "{tag}");
        versions.extend(guessed);
        versions.extend(list_versions_in_candidate_tag(&tag));
        if let Some((prefix, commit)) = split_candidate_tag(&tag) {
            assert!(tag.as_str().starts_with(&format!("{prefix}{commit}")), "{tag}");
        }
    }

    for version in &versions {
        assert_eq!(ReleaseVersion::parse(&version.to_string()).as_ref(), Some(version));
        let release = version.to_final_release();
        assert!(!release.is_prerelease(), "{release}");
        assert_eq!(*version < release, version.is_prerelease(), "{version} and {release}");
    }
    !versions.is_empty()
}

/// Under a rule with `*`, `publish` only takes a name for a version that the name contains, and never overlooks a version.
fn check_name_for_publish(tag: &Tag) {
    static POLICY: OnceLock<Policy> = OnceLock::new();
    let policy = POLICY.get_or_init(|| {
        let text = format!("{THREE_BUILDERS}\n[[image.tag]]\nname = \"*\"\nrule = \"immutable\"");
        Policy::parse(&text, derive_key).unwrap()
    });
    let git_tags = format!("{:040} refs/tags/v1.4.2", 1).parse().unwrap();

    match TagNames::new(&[&policy.image_rules()[0]], &git_tags).read(tag) {
        Some(TagName::Version(offer)) => assert!(tag.as_str().contains(&offer.version.to_string()), "{tag}"),
        Some(TagName::GitTag(_) | TagName::Commit | TagName::Free) => {
            assert!(!tag.as_str().contains("9.9.9"), "{tag}");
        }
        Some(TagName::Unknown(_)) | None => {}
    }
}
