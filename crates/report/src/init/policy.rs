//! The text of `init --only policy`, for a project that keeps its jobs.

use quorate_init::first_policy::FirstPolicy;
use quorate_init::{ExistingCiJobs, ExistingReleaseJobs, Forge, POLICY_PATH};

use super::old_release::describe_platform_tags;
use super::paragraph::{AdviceParagraph, render_next_steps};
use super::release_bots::describe_release_bot;
use super::{DerivedSettingRow, InitRun};

/// The advice for a new policy, whose builders are named after their key files.
pub const OPERATORS_NOTE: &str =
    "each key counts as an independent operator; give builders of one organisation the same `operator`";

pub fn render_policy_advice(
    run: &InitRun<'_>,
    settings: &[DerivedSettingRow],
    policy: &FirstPolicy<'_>,
    (forge, all_jobs, jobs): (Forge, &ExistingCiJobs, &ExistingReleaseJobs<'_>),
    columns: usize,
) -> String {
    let text = run.render_settings("settings of the policy", settings, true, columns);

    let names = policy.list_builder_names();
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

    let owner = policy.keyless_workflow.and(policy.source).and_then(|source| source.path().split('/').next());
    let pin = owner.map(|owner| {
        AdviceParagraph::new(format!(
            "another account could take over the name `{owner}`, so add its ID to each identity, as the comment in {POLICY_PATH} \
             shows. This command prints the ID:"
        ))
        .with_lines([format!("gh api users/{owner} --jq .id")])
    });
    let workflow = jobs.list_releasing_files().first().copied().unwrap_or("WORKFLOW");
    let has_git_tags = policy.releases.list_refs().iter().any(|refs| refs.starts_with("refs/tags/"));
    let bot = has_git_tags.then(|| describe_release_bot(forge, workflow, all_jobs));

    let last_steps = [
        AdviceParagraph::new(
            "on your forge, protect the default branch, and the git refs that this command lists:",
        )
        .with_lines(["quorate policy check".to_owned()]),
        AdviceParagraph::new(format!("commit {POLICY_PATH} to the default branch")),
    ];
    let steps: Vec<_> =
        [Some(AdviceParagraph::new(quorum)), pin, other_tags, describe_platform_tags(jobs), bot]
            .into_iter()
            .flatten()
            .chain(last_steps)
            .collect();
    text + render_next_steps(&steps, columns).trim_end()
}
