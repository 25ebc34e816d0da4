//! The step of `init` for projects whose git tags come from a job. Such a git tag starts no release.

use quorate_init::{ExistingCiJobs, Forge};

use super::paragraph::AdviceParagraph;

const RELEASE_PLEASE: &str = "release-please";
const SEMANTIC_RELEASE: &str = "semantic-release";

/// The step for each project that releases git tags, because no search finds every bot. `workflow` is the file that a bot must start.
pub(super) fn describe_release_bot(
    forge: Forge,
    workflow: &str,
    old_jobs: &ExistingCiJobs,
) -> AdviceParagraph {
    let find = |bot| Some((bot, old_jobs.find_tool(bot)?));
    let found = [RELEASE_PLEASE, SEMANTIC_RELEASE].into_iter().find_map(find);
    let bot = found.as_ref().map(|(bot, _)| *bot);

    let workflow = workflow.rsplit('/').next().unwrap_or_default();
    let (needs, start) = match forge {
        Forge::GitHub => (
            "`actions: write`, `GH_TOKEN: ${{ github.token }}`",
            format!("gh workflow run {workflow} --repo \"$GITHUB_REPOSITORY\" --ref \"$TAG\""),
        ),
        Forge::GitLab => (
            "the right to create the git tags",
            "curl -fsS -F \"token=$CI_JOB_TOKEN\" -F \"ref=$TAG\" \
                 \"$CI_API_V4_URL/projects/$CI_PROJECT_ID/trigger/pipeline\""
                .to_owned(),
        ),
        Forge::Forgejo | Forge::Gitea => (
            "a TOKEN that may write the repository",
            format!(
                "curl -fsS -H \"Authorization: token $TOKEN\" -H 'Content-Type: application/json' -d \
                     \"{{\\\"ref\\\": \\\"refs/tags/$TAG\\\"}}\" \
                     \"$GITHUB_SERVER_URL/api/v1/repos/$GITHUB_REPOSITORY/actions/workflows/{workflow}/\
                     dispatches\""
            ),
        ),
    };

    let (detail, command) = match bot {
        Some(RELEASE_PLEASE) => {
            (", with its output `tag_name` as TAG", format!("[ -z \"$TAG\" ] || {start}"))
        }
        Some(_) => ("", format!("for TAG in $(git tag --points-at HEAD); do {start}; done")),
        None => (", with the git tag as TAG", start),
    };
    let creator = found.map_or_else(|| "a release bot".to_owned(), |(bot, line)| format!("{bot} ({line})"));
    let text = format!(
        "if {creator} creates git tags with the job's own token or with `[skip ci]`, they start no release. Only then, give \
             its job {needs}, and this last step{detail}:"
    );
    AdviceParagraph::new(text).with_lines([command])
}
