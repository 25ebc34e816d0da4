//! The origin of a build: commit, release order, source repository and git ref.
//!
//! Missing values come from the CI job and the checkout. Each is only used if it is at the commit that was
//! built. Otherwise a job that rebuilds a foreign commit would record its own repository.

use std::fmt;

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{CommitHash, remove_url_logins, to_source_uri};

use crate::git::{self, GitCheckout};
use crate::messages::Messages;

/// The parts of a build's origin that the user gave.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GivenBuildOrigin {
    /// The commit that was built.
    pub commit: Option<CommitHash>,
    /// The release order.
    pub sequence: Option<u64>,
    /// The repository that was built.
    pub source_uri: Option<String>,
    /// The git ref that was built.
    pub git_ref: Option<String>,
}

/// The origin of a build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuildOrigin {
    /// The commit that was built.
    pub commit: CommitHash,
    /// The release order.
    pub sequence: u64,
    /// The repository that was built.
    pub source_uri: Option<String>,
    /// The git ref that was built.
    pub git_ref: Option<String>,
}

/// The cause of the error about a changed checkout: the paths of its changed files, below its top folder.
#[derive(Debug)]
pub struct ChangedFiles(pub Vec<String>);

impl fmt::Display for ChangedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MAX_LISTED: usize = 5;

        let listed: Vec<String> =
            self.0.iter().take(MAX_LISTED).map(|file| format!("`{}`", to_printable_line(file))).collect();
        let more = if self.0.len() > MAX_LISTED { " and more" } else { "" };
        write!(f, "changed files: {}{more}", listed.join(", "))
    }
}

impl std::error::Error for ChangedFiles {}

/// The origin of a build, as the variables of a CI job describe it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct CiJob {
    system: &'static str,
    commit: Option<CommitHash>,
    source_uri: Option<String>,
    git_ref: Option<String>,
}

/// Completes the origin from the CI job and the current checkout. Without `infer`, only the given values are
/// used.
///
/// # Errors
/// - The commit or the release order is neither given nor found.
/// - The commit is not given, and the job and the checkout have different commits, or the checkout has
///   changes.
pub async fn derive_build_origin(
    given: GivenBuildOrigin,
    infer: bool,
    messages: &impl Messages,
) -> Result<BuildOrigin, Error> {
    let is_complete = given.commit.is_some()
        && given.sequence.is_some()
        && given.source_uri.is_some()
        && given.git_ref.as_ref().is_some_and(|git_ref| git_ref.starts_with("refs/"));
    let needs_lookup = infer && !is_complete;

    let job = if needs_lookup { detect_ci_job(read_variable) } else { None };
    let checkout = if needs_lookup { git::find_current_checkout().await } else { Ok(None) };

    let commit = if let Some(commit) = given.commit {
        commit
    } else {
        let checkout = checkout.as_ref().map_err(|why| {
            Error::undecided("git cannot read the current checkout")
                .caused_by(why.clone())
                .hint("give the commit that was built: `--commit`")
        })?;
        if given.sequence.is_none()
            && checkout.is_none()
            && job.as_ref().is_none_or(|job| job.commit.is_none())
        {
            return Err(Error::invalid_request("`--sequence` and `--commit` must be given").hint(
"run `quorate` in the checkout that was built, or in its CI job. Otherwise add `--ref` with the git tag of a \
                 release, and the output of this command:\n\
                 git show --no-patch --format='--commit %H --sequence %ct' HEAD"));
        }

        derive_built_commit(job.as_ref(), checkout.as_ref()).await?
    };

    let sequence = match given.sequence {
        Some(sequence) => sequence,
        None => derive_sequence(&commit, needs_lookup).await?,
    };

    // A job or a checkout of another commit says nothing about this build.
    let job = job.filter(|job| job.commit.as_ref() == Some(&commit));
    let checkout = match checkout {
        Ok(checkout) => checkout.filter(|checkout| checkout.head == commit),
        Err(why) => {
            messages.note(&format!("nothing was taken from the checkout: {why}"));
            None
        }
    };
    if checkout.as_ref().is_some_and(|checkout| checkout.changed) {
        messages.warn("the checkout has changes that are not in the commit: were they built?");
    }

    let job_uri = job.as_ref().and_then(|job| job.source_uri.clone());
    let remote_uri = checkout.as_ref().and_then(|c| c.origin.as_deref()).and_then(to_source_uri);
    let source_uri = given.source_uri.or(job_uri).or(remote_uri);

    let checkout_ref = checkout.and_then(|checkout| checkout.git_ref);
    let job_ref = job.as_ref().and_then(|job| job.git_ref.clone());
    // A branch can be named like a version. The job or the checkout knows which kind a short name has.
    let built_ref = job_ref.as_ref().or(checkout_ref.as_ref());
    let built_name = built_ref
        .and_then(|full| full.strip_prefix("refs/heads/").or_else(|| full.strip_prefix("refs/tags/")));
    let needs_full_ref = given.git_ref.is_none() || given.git_ref.as_deref() == built_name;
    let git_ref = if needs_full_ref { job_ref.or(checkout_ref) } else { given.git_ref };

    Ok(BuildOrigin { commit, sequence, source_uri, git_ref })
}

/// A warning if the checkout shows that a vote with this origin is unlikely to count together with other votes.
pub async fn describe_origin_mistake(origin: &BuildOrigin) -> Option<String> {
    if let Some(commit) = git::find_commit_of_tag_object(&origin.commit).await {
        return Some(format!(
            "`--commit` is the ID of an annotated git tag, not of a commit. So nothing was taken from the checkout, and the \
             vote does not count together with votes for the commit; use `--commit {commit}`"
        ));
    }

    if origin.source_uri.is_some() || git::find_head_commit().await? != origin.commit {
        return None;
    }
    let remote = to_printable_line(&remove_url_logins(&git::find_origin_url().await.ok()??));
    Some(format!(
        "the vote has no source, because the remote `origin` ({remote}) does not show the repository's web address; add \
         `--source-uri git+https://HOST/OWNER/NAME`"
    ))
}

/// The full git ref of the CI job that this process is.
pub fn find_job_ref() -> Option<String> {
    detect_ci_job(read_variable)?.git_ref
}

/// The name of the CI system whose job this process is, such as "GitLab CI".
pub fn find_ci_system() -> Option<&'static str> {
    detect_ci_job(read_variable).map(|job| job.system)
}

/// The git tag for which a CI job runs.
pub struct JobGitTag {
    /// Without `refs/tags/`.
    pub name: String,
    pub commit: CommitHash,
}

pub async fn find_git_tag_of_job() -> Option<JobGitTag> {
    let (commit, git_ref) = find_commit_and_ref_of_job().await?;
    Some(JobGitTag { name: git_ref?.strip_prefix("refs/tags/")?.to_owned(), commit })
}

/// `None` outside a CI job.
pub async fn find_commit_and_ref_of_job() -> Option<(CommitHash, Option<String>)> {
    let job = detect_ci_job(read_variable)?;
    // A forge may give the ID of an annotated git tag.
    let id = job.commit?;
    Some((git::find_commit_of_tag_object(&id).await.unwrap_or(id), job.git_ref))
}

fn read_variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

async fn derive_sequence(commit: &CommitHash, may_use_git: bool) -> Result<u64, Error> {
    let time = if may_use_git { git::find_committer_time(commit).await } else { Ok(None) };
    let time = time.map_err(|why| {
        Error::undecided(format!("git cannot read the time of the commit {commit}"))
            .caused_by(why)
            .hint("give the release order: `--sequence`")
    })?;

    time.ok_or_else(|| {
        let usual_value = "the usual value is the output of `git show --no-patch --format=%ct COMMIT`";
        if !may_use_git {
            return Error::invalid_request("`--sequence` must be given").hint(usual_value);
        }

        Error::invalid_request(format!(
            "the commit {commit} is not checked out here, so `--sequence` must be given"
        ))
        .hint(format!(
            "check out this commit first, in a CI job with a checkout step. For `--sequence`, {usual_value}"
        ))
    })
}

/// The commit that was built. The job and the checkout must agree, and the checkout must not have changes.
async fn derive_built_commit(
    job: Option<&CiJob>,
    checkout: Option<&GitCheckout>,
) -> Result<CommitHash, Error> {
    let job_commit = job.and_then(|job| job.commit.as_ref().map(|commit| (commit, job.system)));
    match (job_commit, checkout) {
        (Some((commit, system)), Some(checkout)) if *commit != checkout.head => Err(Error::invalid_request(
            format!("the {system} job is for {commit}, but {} is checked out", checkout.head),
        )
        .hint("name the commit that was built with `--commit`")),
        (_, Some(checkout)) if checkout.changed => {
            let error =
                Error::invalid_request(format!("the checkout has changes that are not in {}", checkout.head));
            Err(error.caused_by(ChangedFiles(git::list_changed_files().await)).hint(
                "undo them, and build again. If you commit them, the new commit needs a candidate of its own. If the build \
                 was not made from them, give `--commit`",
            ))
        }
        (Some((commit, _)), _) => Ok(commit.clone()),
        (None, Some(checkout)) => Ok(checkout.head.clone()),
        (None, None) => Err(Error::invalid_request("`--commit` must be given")
            .hint("or run `quorate` in the checkout that was built, or in its CI job")),
    }
}

/// The CI job to which the variables belong; `None` if they belong to two CI systems.
fn detect_ci_job(variable: impl Fn(&str) -> Option<String>) -> Option<CiJob> {
    let is_true = |name: &str| variable(name).is_some_and(|value| value == "true");
    let full_ref = |prefix: &str, name: &str| variable(name).map(|value| format!("{prefix}{value}"));

    let system =
        match (is_true("GITHUB_ACTIONS"), is_true("GITLAB_CI"), is_true("BUILDKITE"), is_true("CIRCLECI")) {
            (true, false, false, false) if variable("FORGEJO_ACTIONS").is_some() => "Forgejo Actions",
            (true, false, false, false) if variable("GITEA_ACTIONS").is_some() => "Gitea Actions",
            (true, false, false, false) => "GitHub Actions",
            (false, true, false, false) => "GitLab CI",
            (false, false, true, false) => "Buildkite",
            (false, false, false, true) => "CircleCI",
            _ => return None,
        };

    let (commit_variable, repository, git_ref) = match system {
        "GitLab CI" => (
            "CI_COMMIT_SHA",
            variable("CI_PROJECT_URL"),
            full_ref("refs/tags/", "CI_COMMIT_TAG")
                .or_else(|| variable("CI_MERGE_REQUEST_REF_PATH"))
                .or_else(|| full_ref("refs/heads/", "CI_COMMIT_BRANCH")),
        ),
        "Buildkite" => (
            "BUILDKITE_COMMIT",
            variable("BUILDKITE_REPO"),
            // The branch of a pull request may belong to a fork.
            full_ref("refs/tags/", "BUILDKITE_TAG").or_else(|| {
                full_ref("refs/heads/", "BUILDKITE_BRANCH")
                    .filter(|_| variable("BUILDKITE_PULL_REQUEST").is_none_or(|number| number == "false"))
            }),
        ),
        "CircleCI" => (
            "CIRCLE_SHA1",
            variable("CIRCLE_REPOSITORY_URL"),
            full_ref("refs/tags/", "CIRCLE_TAG").or_else(|| {
                full_ref("refs/heads/", "CIRCLE_BRANCH").filter(|_| variable("CIRCLE_PULL_REQUEST").is_none())
            }),
        ),
        // Forgejo and Gitea set GitHub's variables too.
        _ => (
            "GITHUB_SHA",
            variable("GITHUB_SERVER_URL")
                .zip(variable("GITHUB_REPOSITORY"))
                .map(|(server, name)| format!("{server}/{name}")),
            variable("GITHUB_REF"),
        ),
    };

    Some(CiJob {
        system,
        commit: variable(commit_variable).and_then(|commit| commit.parse().ok()),
        source_uri: repository.as_deref().and_then(to_source_uri),
        git_ref: git_ref.filter(|name| name.starts_with("refs/")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";

    fn detect_job_from(variables: &[(&str, &str)]) -> Option<CiJob> {
        detect_ci_job(|name| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned()))
    }

    #[test]
    fn each_ci_system_names_commit_source_and_ref() {
        let github = [
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_SHA", COMMIT),
            ("GITHUB_SERVER_URL", "https://github.com"),
            ("GITHUB_REPOSITORY", "acme/app"),
            ("GITHUB_REF", "refs/heads/main"),
        ];
        let gitlab = [
            ("GITLAB_CI", "true"),
            ("CI_COMMIT_SHA", COMMIT),
            ("CI_PROJECT_URL", "https://github.com/acme/app"),
            ("CI_COMMIT_BRANCH", "main"),
        ];
        let buildkite = [
            ("BUILDKITE", "true"),
            ("BUILDKITE_COMMIT", COMMIT),
            ("BUILDKITE_REPO", "git@github.com:acme/app.git"),
            ("BUILDKITE_BRANCH", "main"),
            ("BUILDKITE_PULL_REQUEST", "false"),
        ];
        let circle = [
            ("CIRCLECI", "true"),
            ("CIRCLE_SHA1", COMMIT),
            ("CIRCLE_REPOSITORY_URL", "git@github.com:acme/app.git"),
            ("CIRCLE_BRANCH", "main"),
        ];
        let forgejo = [&github[..], &[("FORGEJO_ACTIONS", "true")]].concat();
        for (variables, system) in [
            (&github[..], "GitHub Actions"),
            (&gitlab, "GitLab CI"),
            (&buildkite, "Buildkite"),
            (&circle, "CircleCI"),
            (&forgejo, "Forgejo Actions"),
        ] {
            let expected = CiJob {
                system,
                commit: Some(COMMIT.parse().unwrap()),
                source_uri: Some("git+https://github.com/acme/app".to_owned()),
                git_ref: Some("refs/heads/main".to_owned()),
            };
            assert_eq!(detect_job_from(variables), Some(expected));
        }
        assert_eq!(detect_job_from(&[&github[..], &circle].concat()), None, "two jobs at once");
        assert_eq!(detect_job_from(&[("GITHUB_SHA", COMMIT)]), None, "no job");
        let fork = [&buildkite[..4], &[("BUILDKITE_PULL_REQUEST", "7")]].concat();
        assert_eq!(detect_job_from(&fork).unwrap().git_ref, None, "a pull request");
        let head = [("BUILDKITE", "true"), ("BUILDKITE_COMMIT", "HEAD")];
        assert_eq!(detect_job_from(&head).unwrap().commit, None, "not a commit");
        let tag = [&gitlab[..], &[("CI_COMMIT_TAG", "v1")]].concat();
        assert_eq!(detect_job_from(&tag).unwrap().git_ref.as_deref(), Some("refs/tags/v1"));
    }
}
