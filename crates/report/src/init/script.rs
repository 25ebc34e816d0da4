//! The text of `init --only build-image`, for a project that keeps its build job.

use quorate_init::{BUILD_SCRIPT_COMMAND, ExistingReleaseJobs, FileLine, SubmodulesAndLfsFiles};

use super::old_steps::{find_secret_variable, list_other_steps};
use super::paragraph::{AdviceParagraph, cite_page, render_next_steps, write_sections};
use super::{DerivedSettingRow, InitRun};
use crate::printed_command::PrintedCommand;

/// The inputs and options that stay in the build job, and do not change the image that the builders compare.
const JOB_OPTIONS: [&str; 10] = [
    "sbom",
    "provenance",
    "attest",
    "attests",
    "annotation",
    "annotations",
    "cache-from",
    "cache-to",
    "push",
    "if",
];

pub fn render_script_advice(
    run: &InitRun<'_>,
    settings: &[DerivedSettingRow],
    jobs: &ExistingReleaseJobs<'_>,
    linked_sources: &SubmodulesAndLfsFiles,
    unpinned_frontend: Option<&FileLine>,
    columns: usize,
) -> String {
    let mut text = run.render_settings("settings of the script", settings, false, columns);

    let lacking = list_other_steps(jobs, run.build, &JOB_OPTIONS);
    write_sections(&mut text, &[("Not in the script", lacking)], columns);

    let check = PrintedCommand::without_arguments("rebuild")
        .with_switch("--check")
        .with_switch("--network")
        .with_options("--pass-env", find_secret_variable(jobs, run.build));
    let other_steps = [
        AdviceParagraph::new("commit the script, and build twice:")
            .with_lines([check.to_string()]),
        AdviceParagraph::new(format!(
            "in your build job, build with docker/build-push-action, and give it the output of this command. See \
             {}:",
            cite_page("docs/guides/merge-job.md")
        ))
        .with_lines([format!("{BUILD_SCRIPT_COMMAND} --settings")]),
        AdviceParagraph::new(format!(
            "add the second builder, and then make a release: see {}",
            cite_page("docs/guides/rebuilder.md")
        )),
    ];
    let frontend = unpinned_frontend.map(|line| {
        AdviceParagraph::new(format!(
            "delete the `# syntax` line at {line}, or append `@` and the digest that `quorate resolve` prints for its image. \
             Otherwise, the build job fails"
        ))
    });
    let edits = frontend.into_iter().chain(describe_checkout_edits(jobs, linked_sources));
    let steps: Vec<_> = edits.chain(other_steps).collect();
    text + render_next_steps(&steps, columns).trim_end()
}

/// The check cannot find these causes, because both of its builds have the checkout of a second builder.
fn describe_checkout_edits(
    jobs: &ExistingReleaseJobs<'_>,
    sources: &SubmodulesAndLfsFiles,
) -> Option<AdviceParagraph> {
    let mut lines = Vec::new();
    for step in jobs.list_steps() {
        let edits = step.checkout.iter().flat_map(|checkout| checkout.list_edits(sources));
        lines.extend(edits.map(|(number, edit)| format!("{}:{number}: {edit}", step.line.path)));
    }

    let text = "change the checkout of your build job. A second builder has all files, submodules and LFS files of the \
                commit, but no history and no other git tags:";
    (!lines.is_empty()).then(|| AdviceParagraph::new(text).with_lines(lines))
}
