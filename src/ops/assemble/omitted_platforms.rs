//! Names the platforms in `optional` and `since` that an index lacks. Only the votes state the sequence of a release, so
//! `assemble` cannot require them.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::{ImageIndex, Platform};
use quorate_verify::policy::ImageRule;

/// One sentence for each omitted platform.
#[derive(Default)]
pub(crate) struct OmittedPlatforms {
    /// For the platforms that `promote` may require.
    pub(crate) warnings: Vec<String>,
    pub(crate) notes: Vec<String>,
}

impl OmittedPlatforms {
    pub(crate) fn describe(index: &ImageIndex, rules: &[&ImageRule], commit_time: Option<Timestamp>) -> Self {
        let mut platforms: BTreeSet<&Platform> = rules.iter().flat_map(|rule| rule.optional.keys()).collect();
        platforms.retain(|platform| {
            index.manifests.iter().all(|image| image.platform.as_ref() != Some(*platform))
        });
        let sequence = commit_time.and_then(|time| u64::try_from(time.as_second()).ok());

        let mut omitted = Self::default();
        for platform in platforms {
            let Some(since) = rules.iter().filter_map(|rule| rule.since.get(platform)).min() else {
                omitted.notes.push(format!("the index lacks the optional platform {platform}"));
                continue;
            };

            let text =
                format!("the index lacks {platform}, which the policy requires from the sequence {since} on");
            if sequence.is_some_and(|sequence| sequence < *since) {
                omitted.notes.push(text);
            } else {
                omitted.warnings.push(format!(
                    "{text}. If this release is not older, `promote` refuses it: push that image, and assemble again. While you \
                     maintain older versions without it, move it from `since` to `optional`"
                ));
            }
        }
        omitted
    }
}
