//! The step of `init` for projects whose git tags come from a job. Such a git tag starts no release.

use quorate_init::Forge;

use super::advice::InitAdvice;
use super::paragraph::AdviceParagraph;

const RELEASE_PLEASE: &str = "release-please";
const SEMANTIC_RELEASE: &str = "semantic-release";

impl InitAdvice<'_> {
    /// The step for a project with a known bot, or with another line that creates git tags.
    pub(super) fn describe_release_bot(&self) -> Option<AdviceParagraph> {
        let forge = self.project.forge();
        let find = |bot| Some((Some(bot), self.old_jobs.find_tool(bot)?));
        let (bot, line) = [RELEASE_PLEASE, SEMANTIC_RELEASE]
            .into_iter()
            .find_map(find)
            .or_else(|| Some((None, self.old_jobs.find_tag_creation()?)))
            .filter(|_| self.project.releases_git_tags())?;

        let workflow = self.project.workflow_path().rsplit('/').next().unwrap_or_default();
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
        let creator = bot.map_or_else(|| line.to_string(), |bot| format!("{bot} ({line})"));
        let text = format!(
            "if {creator} creates git tags with the job's own token or with `[skip ci]`, they start no release. Only then, give \
             its job {needs}, and this last step{detail}:"
        );
        Some(AdviceParagraph::new(text).with_lines([command]))
    }
}
