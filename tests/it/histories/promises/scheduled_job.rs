//! The promises of the scheduled job: it follows git, undoes no rollback, and hides no unfinished release.

use std::collections::BTreeMap;

use serde_json::Value;

use super::CheckResult;
use super::promote::Request;
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::model::Model;
use crate::histories::process::Outcome;
use crate::histories::steps::{Promotion, RepositoryRole};

pub type GitTags = BTreeMap<Version, Commit>;

/// A promotion in the plan of `status`.
pub struct JobPromotion {
    pub digest: String,
    pub commit: String,
    pub version: String,
    pub tags: Vec<String>,
    /// Whether the tags leave a withdrawn release.
    pub is_return: bool,
}

impl JobPromotion {
    /// The returns come first, and then the oldest version.
    pub fn list(rows: &[Value]) -> Vec<Self> {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let to_promotion = |(field, row): (&str, &Value)| Self {
            digest: text(&row["digest"]),
            commit: text(&row["commit"]),
            version: text(&row["version"]),
            tags: row["job"][field].as_array().unwrap().iter().map(text).collect(),
            is_return: field == "returnedTags",
        };
        let tasks = ["returnedTags", "tags"]
            .into_iter()
            .flat_map(|field| rows.iter().rev().map(move |row| (field, row)));
        tasks.filter(|(field, row)| !row["job"][field][0].is_null()).map(to_promotion).collect()
    }
}

fn has_git_tag(git_tags: &GitTags, version: &str, commit: &str) -> bool {
    Version::parse(version).and_then(|version| git_tags.get(&version)).is_some_and(|own| own.hash() == commit)
}

/// Each version whose tag `promote` would create, and whose git tag exists, has a task.
pub fn check_late_versions(all_rows: &[Value], tasks: &[Value], git_tags: &GitTags) -> CheckResult {
    for row in all_rows.iter().filter(|row| row["promotion"]["createsVersionTag"] == true) {
        let Some((version, commit)) = row["version"].as_str().zip(row["commit"].as_str()) else { continue };
        let mut planned = row["promotion"]["tags"].as_array().unwrap().iter();
        let is_late = planned.any(|tag| tag["tag"] == version && tag["action"] == "created");
        let mut tags = row["tags"].as_array().unwrap().iter().filter_map(Value::as_str);
        let has_candidate_tag =
            tags.any(|tag| tag.strip_prefix("git-").is_some_and(|short| commit.starts_with(short)));
        if !is_late || !has_candidate_tag || !has_git_tag(git_tags, version, commit) {
            continue;
        }

        // A line tag can show that the version was released, and that a later version has taken a tag from it.
        let is_handled = |task: &Value| {
            task["job"]["action"] == "fail"
                || task["job"]["action"] == "promote" && task["version"] == version
                || task["version"] == version && task["commit"] == commit && has_line_tag(task, version)
        };
        require!(tasks.iter().any(is_handled), JobHidesNothing, "the job has no task for {version}");
    }
    Ok(())
}

/// Each final version in git that its own job would release now has a task, whichever further versions the votes state.
pub fn check_versions_in_git(model: &Model, tasks: &[Value], git_tags: &GitTags) -> CheckResult {
    let tags = &model.repository(RepositoryRole::Origin).tags;
    for (&version, &commit) in git_tags.iter().filter(|(version, _)| version.is_final) {
        let promotion = Promotion { git_ref: Some(GitRef::Tag(version)), ..Promotion::of_commit(commit) };
        let request = Request::new(&promotion, commit, model);
        let Some(release) = request.find_release(model) else { continue };

        let name = version.to_string();
        let was_released = tags.contains_key(&name)
            || version.lines().iter().any(|line| tags.get(line) == Some(&release.digest));
        let is_late =
            !was_released && release.list_versions().any(|own| own == version) && request.must_succeed(model);
        let is_handled = |task: &Value| {
            // The job promotes all versions of a commit together, so another one can block it.
            let is_stopped = task["job"]["action"] == "fail" || task["job"]["cause"] == "replaced";
            is_stopped && task["commit"] == commit.hash()
                || task["job"]["tags"].as_array().unwrap().iter().any(|tag| *tag == name)
        };
        require!(
            !is_late || tasks.iter().any(is_handled),
            JobHidesNothing,
            "the job does not release {version}"
        );
    }
    Ok(())
}

fn has_line_tag(row: &Value, version: &str) -> bool {
    let lines = Version::parse(version).unwrap().lines();
    row["tags"].as_array().unwrap().iter().any(|tag| lines.iter().any(|line| tag == line))
}

pub fn check_writes(
    before: &Model,
    task: &JobPromotion,
    outcome: &Outcome,
    git_tags: &GitTags,
) -> CheckResult {
    let tags = &before.repository(RepositoryRole::Origin).tags;
    let JobPromotion { digest, commit, version, .. } = task;

    for write in &outcome.tag_writes {
        let tag = &write.tag;
        // After a failure, `promote` restores the tags.
        if tags.get(tag) == Some(&write.digest) {
            continue;
        }

        require!(
            write.digest == *digest,
            JobUndoesNoRollback,
            "`{tag}` moved to another image than {version}"
        );
        // The commit of a released version can get a second git tag. That is a new release for its own lines.
        let mut created = task.tags.iter().filter(|tag| !tags.contains_key(*tag));
        let is_line_of_new_version =
            created.any(|created| Version::parse(created).is_some_and(|new| new.is_in_line(tag)));
        // The promises of each tag write check that a tag only goes back from a withdrawn release.
        let is_return = task.is_return && tags.get(version) == Some(digest);
        require!(
            !tags.contains_key(tag)
                || tags.get(version) != Some(digest)
                || is_line_of_new_version
                || is_return,
            JobUndoesNoRollback,
            "`{tag}` moved to {version}, which was released before"
        );
        require!(
            Version::parse(tag).is_none() || has_git_tag(git_tags, tag, commit),
            JobFollowsGit,
            "`{tag}` was written for a commit without this git tag"
        );
    }
    require!(
        git_tags.values().any(|tagged| tagged.hash() == *commit),
        JobFollowsGit,
        "the commit of {version} has no git tag"
    );
    Ok(())
}

/// If a promotion ends after its version tag, and `latest` is left on a lower version, the next run has a task.
pub fn check_interruption(model: &Model, interrupted: &JobPromotion, tasks: &[Value]) -> CheckResult {
    let tags = &model.repository(RepositoryRole::Origin).tags;
    let JobPromotion { digest, version, .. } = interrupted;
    let latest = tags.get("latest");

    let follows_versions = !model.policy.setup.tag_rules.follows_branch("latest");
    let is_on_higher_version = tags
        .iter()
        .any(|(tag, image)| Some(image) == latest && Version::parse(tag) > Version::parse(version));
    let is_unfinished = interrupted.tags.iter().any(|tag| tag == "latest")
        && tags.get(version) == Some(digest)
        && latest != Some(digest);

    let has_task =
        tasks.iter().any(|task| task["job"]["action"] == "fail") || !JobPromotion::list(tasks).is_empty();
    require!(
        has_task || !is_unfinished || !follows_versions || is_on_higher_version,
        JobHidesNothing,
        "{version} lacks `latest`, and the next run succeeds without work"
    );
    Ok(())
}

/// `release` and `promote --ready` leave the same tags as the commands of their steps.
pub fn check_same_as_steps(command: &str, of_steps: &Model, of_command: &Model) -> CheckResult {
    let [expected, found] =
        [of_steps, of_command].map(|model| &model.repository(RepositoryRole::Origin).tags);
    let other = expected.keys().chain(found.keys()).find(|tag| expected.get(*tag) != found.get(*tag));
    require!(other.is_none(), CommandEqualsItsSteps, "after `{command}`, {other:?} differs");
    Ok(())
}
