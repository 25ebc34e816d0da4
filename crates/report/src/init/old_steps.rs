//! The steps of the old jobs, and the options of their build, that `init` did not take over.

use std::collections::BTreeSet;

use quorate_init::{BuildMethod, ExistingReleaseJobs, OldStep};

use super::paragraph::AdviceParagraph;

/// One list for each file, without the options in `kept_options`.
pub(super) fn list_other_steps(
    jobs: &ExistingReleaseJobs<'_>,
    build: &BuildMethod,
    kept_options: &[&str],
) -> Vec<AdviceParagraph> {
    let steps = jobs.list_steps();
    let files = steps.chunk_by(|one, other| one.line.path == other.line.path);
    let mut paragraphs: Vec<_> =
        files.filter_map(|steps| describe_file(steps, build, kept_options)).collect();

    let hint = match build {
        BuildMethod::Flake(_) if steps.iter().any(|step| step.uses_nix_cache) => Some(
            "for a Nix cache that no other builder uses, set the input `cachix-name` or `attic-endpoint`",
        ),
        _ if find_secret_variable(jobs, build).is_some() => Some(
            "the secret PULL_SECRET becomes the build secret `pull`. Use that name in the Dockerfile and in a build job \
             that you keep. `rebuild` reads it from the variable PULL_SECRET",
        ),
        _ => None,
    };
    paragraphs.extend(hint.map(AdviceParagraph::new));
    paragraphs
}

/// The variable for `--pass-env`, if the old jobs give their Dockerfile a secret.
pub(super) fn find_secret_variable(
    jobs: &ExistingReleaseJobs<'_>,
    build: &BuildMethod,
) -> Option<&'static str> {
    let steps = jobs.list_steps();
    let mut options = steps.iter().flat_map(|step| step.list_other_options(build));
    let has_secret = options.any(|(_, name)| name.contains("secret") || name.ends_with("ssh"));
    (has_secret && matches!(build, BuildMethod::Dockerfile(_))).then_some("PULL_SECRET")
}

fn describe_file(steps: &[&OldStep], build: &BuildMethod, kept_options: &[&str]) -> Option<AdviceParagraph> {
    let others = steps.iter().filter(|step| !step.is_replaced_by(build));
    let describe = |step: &&OldStep| {
        let part = if step.has_further_build(build) { " (only its other images)" } else { "" };
        format!("line {}: {}{part}", step.line.number, step.title)
    };
    let mut lines: Vec<String> = others.map(describe).collect();
    let options = steps.iter().flat_map(|step| step.list_other_options(build));
    let options: BTreeSet<_> =
        options.filter(|(_, name)| !kept_options.contains(&name.trim_start_matches('-'))).collect();

    let subject = match (lines.is_empty(), options.is_empty()) {
        (true, true) => return None,
        (false, true) => "other steps",
        (true, false) => "other options of the build",
        (false, false) => "other steps, and other options of the build,",
    };
    lines.extend(options.iter().map(|(number, name)| format!("line {number}: the option `{name}`")));
    Some(AdviceParagraph::new(format!("{subject} in {}:", steps.first()?.line.path)).with_lines(lines))
}
