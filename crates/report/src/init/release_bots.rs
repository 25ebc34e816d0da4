//! The step of `init` for projects whose git tags come from a job. Such a git tag starts no release.

use quorate_init::Forge;

use super::advice::{AdviceParagraph, InitAdvice};

const RELEASE_PLEASE: &str = "release-please";
const SEMANTIC_RELEASE: &str = "semantic-release";

impl InitAdvice<'_> {
    /// On GitHub, many tools and scripts create git tags, so each project gets this step. On other forges, only a project
    /// with a known bot does.
    pub(super) fn describe_release_bot(&self) -> Option<AdviceParagraph> {
        let forge = self.project.forge();
        let find = |bot| Some((bot, self.old_jobs.find_line(&[bot])?));
        let found = [RELEASE_PLEASE, SEMANTIC_RELEASE].into_iter().find_map(find);
        if !self.project.releases_git_tags() || found.is_none() && forge != Forge::GitHub {
            return None;
        }

        let workflow = self.project.workflow_path().rsplit('/').next().unwrap_or_default();
        let (needs, start) = match forge {
            Forge::GitHub => (
                "`actions: write`, `GH_TOKEN: ${{ github.token }}`",
                format!("gh workflow run {workflow} --repo \"$GITHUB_REPOSITORY\" --ref \"$TAG\""),
            ),
            Forge::GitLab => (
                "the right to create the git tags",
                "curl -fsS -F \"token=$CI_JOB_TOKEN\" -F \"ref=$TAG\" \"$CI_API_V4_URL/projects/$CI_PROJECT_ID/trigger/pipeline\""
                    .to_owned(),
            ),
            Forge::Forgejo | Forge::Gitea => (
                "a TOKEN that may write the repository",
                format!(
                    "curl -fsS -H \"Authorization: token $TOKEN\" -H 'Content-Type: application/json' -d \"{{\\\"ref\\\": \\\"refs/tags/$TAG\\\"}}\" \
                     \"$GITHUB_SERVER_URL/api/v1/repos/$GITHUB_REPOSITORY/actions/workflows/{workflow}/dispatches\""
                ),
            ),
        };

        let (text, command) = match found {
            Some((RELEASE_PLEASE, line)) => (
                format!(
                    "a git tag of {RELEASE_PLEASE} ({line}) may start no release. Give its job {needs}, and this last step, with its output `tag_name` as TAG:"
                ),
                format!("[ -z \"$TAG\" ] || {start}"),
            ),
            Some((bot, line)) => (
                format!(
                    "a git tag of {bot} ({line}) may start no release. Give its job {needs}, and this last step:"
                ),
                format!("for TAG in $(git tag --points-at HEAD); do {start}; done"),
            ),
            None => (
                format!(
                    "if {RELEASE_PLEASE}, {SEMANTIC_RELEASE} or another job creates the git tags with GITHUB_TOKEN, they start no release. Give that job {needs}, and:"
                ),
                start,
            ),
        };
        Some(AdviceParagraph::new(text).with_lines([command]))
    }
}
