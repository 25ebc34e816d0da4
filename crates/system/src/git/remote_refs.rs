//! Questions about another repository, such as for its git tags. Git uses the logins and settings of the user.

use std::time::Duration;

use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use tokio::process::Command;

use super::checkout::{parse_commit, read_git_line};
use super::failure::GitFailure;
use super::remote::GitRemote;
use super::run::{new_git_command, object_format_variable, read_offline};

/// The time limit of a question that only improves a result.
const SIDE_QUESTION_TIMEOUT: Duration = Duration::from_secs(20);

/// The answer of a git repository.
pub struct GitListing {
    pub tags: ForgeTags,
    /// Whether the repository has neither a branch nor a git tag.
    pub is_empty: bool,
}

/// Lists the git tags, within `time_limit`. A list that is cut off is a failure, because its missing git tags would look deleted.
pub async fn fetch_git_tags(url: &str, time_limit: Duration) -> Result<GitListing, GitFailure> {
    let remote = GitRemote::with_settings_of(new_git_command(&[]), time_limit).await;
    list_remote_tags(&remote, url, |arguments| Ok(new_git_command(&[arguments, &[url]].concat()))).await
}

/// `new_request` completes the arguments of git with the remote, whose address is `url`.
pub(crate) async fn list_remote_tags(
    remote: &GitRemote,
    url: &str,
    new_request: impl Fn(&[&str]) -> Result<Command, GitFailure>,
) -> Result<GitListing, GitFailure> {
    let attempt = || async {
        // The branches tell a project without git tags from an answer without any ref.
        let listing = remote.list_refs(&mut new_request(&["ls-remote", "--heads", "--tags", "--"])?).await?;
        check_is_not_web_page(&listing, url).map(|()| listing)
    };
    let listing = remote.retry_outages(attempt).await?;

    let tag_lines: Vec<&str> = listing.lines().filter(|line| !line.contains("\trefs/heads/")).collect();
    let tags = tag_lines.join("\n").parse::<ForgeTags>();
    let tags =
        tags.map_err(|error| GitFailure::other(format!("`git` printed no list of git tags: {error}")))?;
    Ok(GitListing { tags, is_empty: listing.is_empty() })
}

/// Over HTTP, git also takes a web page without line breaks for an empty repository.
pub(crate) fn check_is_not_web_page(listing: &str, url: &str) -> Result<(), GitFailure> {
    if listing.is_empty() && (url.starts_with("https://") || url.starts_with("http://")) {
        return Err(GitFailure::other(
            "the answer has no branch and no git tag: it may be a web page, such as the login page of a proxy",
        ));
    }
    Ok(())
}

/// The commit of a tag in another repository. `None` if that repository has no such tag.
pub async fn fetch_remote_tag_commit(url: &str, tag: &str) -> Result<Option<CommitHash>, GitFailure> {
    let [object, commit] = fetch_tag_ids(url, &format!("refs/tags/{tag}")).await?;
    commit.or(object).as_deref().map(parse_commit).transpose()
}

/// Whether the full or short `hash` is the ID of an annotated tag of `commit`. A shallow checkout may lack that object, so
/// `git_ref` is also looked up at the remote `origin`.
pub async fn is_tag_object_of(hash: &str, commit: &CommitHash, git_ref: Option<&str>) -> bool {
    if let Ok(found) = read_git_line(&["rev-parse", "--verify", &format!("{hash}^{{commit}}")]).await {
        return found == commit.as_str();
    }

    let Some(tag) = git_ref.filter(|name| name.starts_with("refs/tags/")) else { return false };
    let Ok([Some(object), Some(tagged)]) = fetch_tag_ids("origin", tag).await else { return false };
    object.starts_with(hash) && tagged == commit.as_str()
}

/// The ID to which a git tag points, and its commit if it is annotated.
async fn fetch_tag_ids(url: &str, git_ref: &str) -> Result<[Option<String>; 2], GitFailure> {
    let peeled = format!("{git_ref}^{{}}");
    let mut list = new_git_command(&["ls-remote", "--", url, git_ref, &peeled]);
    let listing = connect_for_side_question().await.list_refs(&mut list).await?;

    // A pattern also matches the end of a longer name, such as that of a branch.
    Ok([git_ref, &peeled].map(|wanted| {
        let mut refs = listing.lines().filter_map(|line| line.split_once('\t'));
        refs.find(|(_, name)| *name == wanted).map(|(id, _)| id.to_owned())
    }))
}

/// The only line that matches `pattern` in a file of another repository.
pub async fn grep_remote_file(url: &str, commit: &CommitHash, file: &str, pattern: &str) -> Option<String> {
    let folder = tempfile::tempdir().ok()?;
    let repository = format!("--git-dir={}", folder.path().to_str()?);
    let mut init = new_git_command(&[&repository, "init", "--quiet", "--bare"]);
    read_offline(init.envs([object_format_variable(commit.as_str())])).await.ok()?;

    let mut fetch =
        new_git_command(&[&repository, "fetch", "--quiet", "--depth=1", "--", url, commit.as_str()]);
    connect_for_side_question().await.fetch(&mut fetch).await.ok()?;

    let plain = ["-h", "--no-line-number", "--no-column", "--no-color"];
    let grep = [&[&repository, "grep"][..], &plain, &["-e", pattern, commit.as_str(), "--", file]].concat();
    read_git_line(&grep).await.ok()
}

async fn connect_for_side_question() -> GitRemote {
    GitRemote::with_settings_of(new_git_command(&[]), SIDE_QUESTION_TIMEOUT).await.without_prompt()
}
