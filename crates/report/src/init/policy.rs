//! The text of `init --only policy`, for a project that keeps its jobs.

use quorate_init::first_policy::FirstPolicy;
use quorate_init::{ExistingReleaseJobs, POLICY_PATH};

use super::paragraph::{AdviceParagraph, render_next_steps};
use super::{DerivedSettingRow, InitRun};

/// The advice for a new policy, whose builders are named after their key files.
pub const OPERATORS_NOTE: &str =
    "each key counts as an independent operator; give builders of one organisation the same `operator`";

pub fn render_policy_advice(
    run: &InitRun<'_>,
    settings: &[DerivedSettingRow],
    policy: &FirstPolicy<'_>,
    jobs: &ExistingReleaseJobs<'_>,
    columns: usize,
) -> String {
    let text = run.render_settings("settings of the policy", settings, true, columns);

    let names: Vec<&str> = policy.builders.iter().map(|(name, _)| name.as_str()).collect();
    let quorum = match names.as_slice() {
        [only] => format!("check the builder: each release needs the vote of `{only}`"),
        _ => format!("check the builders `{}`, which must all vote: {OPERATORS_NOTE}", names.join("`, `")),
    };

    let mut other_tags = Vec::from_iter(jobs.list_other_tags());
    other_tags.retain(|tag| *tag != policy.releases.latest_tag);
    let other_tags = (!other_tags.is_empty()).then(|| {
        AdviceParagraph::new(format!(
            "your jobs also push `{}`. If such a tag follows your releases, give it a tag rule, or `promote` never moves it",
            other_tags.join("`, `")
        ))
    });

    let last_steps = [
        AdviceParagraph::new(
            "on your forge, protect the default branch, and the git refs that this command lists:",
        )
        .with_lines(["quorate policy check".to_owned()]),
        AdviceParagraph::new(format!("commit {POLICY_PATH} to the default branch")),
    ];
    let steps: Vec<_> =
        [AdviceParagraph::new(quorum)].into_iter().chain(other_tags).chain(last_steps).collect();
    text + render_next_steps(&steps, columns).trim_end()
}
