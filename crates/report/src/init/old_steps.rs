//! The steps of the old jobs, and the options of their build, that `init` did not take over.

use std::collections::BTreeSet;

use quorate_init::{BuildMethod, ExistingReleaseJobs, FileLine, OldStep};
use quorate_types::text::to_printable_line;

use super::paragraph::AdviceParagraph;

/// The note that precedes all other output, if a job only joins the images of other jobs.
pub fn describe_merge_job(line: &FileLine) -> String {
    to_printable_line(&format!(
        "you can keep your build jobs, and change only the merge job at {line}. The page \"merge-job\" of the manual \
         shows how. `init` writes new build jobs instead"
    ))
}

/// One list for each file. It has `line 6`, because `FILE:6` is the form of the lines that the user must remove.
pub(super) fn list_other_steps(jobs: &ExistingReleaseJobs<'_>, build: &BuildMethod) -> Vec<AdviceParagraph> {
    let steps = jobs.list_steps();
    let files = steps.chunk_by(|one, other| one.line.path == other.line.path);
    let mut paragraphs: Vec<_> = files.filter_map(|steps| describe_file(steps, build)).collect();

    let mut options = steps.iter().flat_map(|step| step.list_other_options(build));
    let hint = match build {
        BuildMethod::Flake(_) if steps.iter().any(|step| step.uses_nix_cache) => Some(
            "for a Nix cache that no other builder uses, set the input `cachix-name` or `attic-endpoint`",
        ),
        BuildMethod::Dockerfile(_)
            if options.any(|(_, name)| name.contains("secret") || name.ends_with("ssh")) =>
        {
            Some("the secret PULL_SECRET becomes the build secret `pull`")
        }
        _ => None,
    };
    paragraphs.extend(hint.map(AdviceParagraph::new));
    paragraphs
}

fn describe_file(steps: &[&OldStep], build: &BuildMethod) -> Option<AdviceParagraph> {
    let others = steps.iter().filter(|step| !step.is_replaced_by(build));
    let mut lines: Vec<String> =
        others.map(|step| format!("line {}: {}", step.line.number, step.title)).collect();
    let options: BTreeSet<_> = steps.iter().flat_map(|step| step.list_other_options(build)).collect();

    let subject = match (lines.is_empty(), options.is_empty()) {
        (true, true) => return None,
        (false, true) => "other steps",
        (true, false) => "other options of the build",
        (false, false) => "other steps, and other options of the build,",
    };
    lines.extend(options.iter().map(|(number, name)| format!("line {number}: the option `{name}`")));
    Some(AdviceParagraph::new(format!("{subject} in {}:", steps.first()?.line.path)).with_lines(lines))
}
