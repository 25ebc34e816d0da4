//! The promises of the `promote` commands that other commands print.

use std::collections::BTreeSet;

use serde_json::Value;

use super::CheckResult;
use super::promote::Request;
use super::scheduled_job::GitTags;
use super::status::check_advance;
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::model::{Fit, Image, Model, TagKind};
use crate::histories::process::Outcome;

/// A printed `promote` command.
pub struct Advice {
    pub command: String,
    pub plan: ShownPlan,
    /// Whether a fault may have hidden something from the command that printed it.
    is_disturbed: bool,
    /// Whether the command is for after the votes that a candidate lacks, so that it has no plan yet.
    awaits_votes: bool,
}

/// The plan in the report that has a printed command.
#[derive(Clone, Copy, PartialEq)]
pub enum ShownPlan {
    None,
    /// A refused promotion has found the newer release that a tag is behind.
    TagBehind,
    /// A promotion of an older release has moved nothing, and prints its rollback.
    Rollback,
    Status,
    /// Only this plan knows the git tags.
    ScheduledJob,
}

impl Advice {
    /// The commands for an image on this host, in text and in JSON.
    pub fn list(outcome: &Outcome, host: &str) -> Vec<Self> {
        let report: Value = serde_json::from_str(&outcome.stdout).unwrap_or_default();
        let plan = match &report["repositories"][0] {
            // `publish` prints the remedies of `status`.
            Value::Null if report["check"].is_object() => ShownPlan::Status,
            Value::Null if outcome.stderr.contains("(tag-behind)") => ShownPlan::TagBehind,
            Value::Null if outcome.stderr.contains("To roll back to this one") => ShownPlan::Rollback,
            Value::Null => ShownPlan::None,
            repository if repository["releases"][0]["job"].is_object() => ShownPlan::ScheduledJob,
            _ => ShownPlan::Status,
        };

        let text = format!("{}\n{}", outcome.stdout, outcome.stderr).replace("\\\n", "");
        let start = format!("quorate promote {host}");
        let commands: BTreeSet<&str> = text
            .match_indices(&start)
            .filter_map(|(at, _)| text[at..].split(['\n', '`', '"', '\\']).next())
            .collect();
        let is_disturbed = outcome.fault.is_some();
        let repositories = || report["repositories"].as_array().into_iter().flatten();
        let to_advice = |command: &str| Self {
            command: command.to_owned(),
            plan: if plan == ShownPlan::Rollback && !command.contains("--allow-rollback") {
                ShownPlan::None
            } else {
                plan
            },
            is_disturbed,
            awaits_votes: repositories().any(|repository| is_for_waiting_candidate(command, repository)),
        };
        commands.into_iter().map(to_advice).collect()
    }
}

fn is_for_waiting_candidate(command: &str, repository: &Value) -> bool {
    let image = command.split(' ').nth(2).unwrap();
    let Some(image) = repository["repository"].as_str().and_then(|name| image.strip_prefix(name)) else {
        return false;
    };
    let rows = || repository["releases"].as_array().into_iter().flatten();
    let names_image = |row: &Value| {
        let tags = row["tags"].as_array().into_iter().flatten();
        let mut names = tags.chain([&row["digest"]]).filter_map(Value::as_str);
        names.any(|name| image.strip_prefix([':', '@']) == Some(name))
    };
    rows().all(|row| row["promotion"]["command"] != command)
        && rows().any(|row| row["state"] == "waiting" && names_image(row))
}

pub fn check_advice(
    before: &Model,
    advice: &Advice,
    request: &Request<'_>,
    outcome: &Outcome,
) -> CheckResult {
    let Advice { command, plan, is_disturbed, awaits_votes } = advice;
    require!(
        command.contains("--release-log-key") == before.policy.setup.has_release_log,
        OnlyPlansAdvise,
        "`{command}` does not fit the release logs of the policy"
    );
    // It repeats a typed command, and the promises of each promotion apply to its writes.
    if *plan == ShownPlan::Rollback {
        return Ok(());
    }
    require!(
        *plan != ShownPlan::None || outcome.tag_writes.is_empty(),
        OnlyPlansAdvise,
        "`{command}` writes tags, and its report has no plan"
    );
    require!(!command.contains("--wait") || *plan == ShownPlan::None, OnlyPlansAdvise, "`{command}` waits");
    if *plan == ShownPlan::None || *is_disturbed || *awaits_votes || command.contains("--dry-run") {
        return Ok(());
    }

    let promoted = before.repository(request.promotion.target).find(&request.promotion.source);
    for write in
        outcome.tag_writes.iter().filter(|write| promoted.is_none_or(|own| own.digest != write.digest))
    {
        let holder = before.find_image(write.place, &write.tag).filter(|holder| holder.is_logged);
        require!(
            !holder.is_some_and(|holder| matches!(holder.fit_as_holder(&write.tag), Fit::Accepted(_))),
            OnlyPlansAdvise,
            "`{command}` moved `{}` from an approved release to a third one",
            write.tag
        );
    }
    if *plan == ShownPlan::Status {
        check_no_further_version(before, command, outcome)?;
    }
    if *plan == ShownPlan::TagBehind {
        // A parallel job may have moved the tag since.
        require!(
            outcome.is_success(),
            NextCommandAdvances,
            "`{command}` has the exit code {:?}",
            outcome.code
        );
        return Ok(());
    }
    check_advance(command, outcome)
}

fn check_no_further_version(before: &Model, command: &str, outcome: &Outcome) -> CheckResult {
    for write in &outcome.tag_writes {
        let Some(version) = Version::parse(&write.tag) else { continue };
        let list_commits = |reference: &str, version: Version| -> BTreeSet<Commit> {
            let image = before.find_image(write.place, reference).filter(Image::is_valid_release);
            let commits = image.into_iter().flat_map(|image| image.commits);
            commits
                .filter(|one| one.list_versions().any(|own| own == version))
                .map(|one| one.commit)
                .collect()
        };

        let tagged = before.repository(write.place).tags.keys().filter_map(|tag| Version::parse(tag));
        let finals = tagged.filter(|other| other.is_final && *other != version);
        let released: BTreeSet<_> =
            finals.flat_map(|other| list_commits(&other.to_string(), other)).collect();
        require!(
            list_commits(&write.digest, version).is_disjoint(&released),
            NoMistakeIsAdvised,
            "`{command}` released {version}, although its commit was released"
        );
    }
    Ok(())
}

/// A command in the plan of the scheduled job only gives its image the tags of versions that git has at its commit.
pub fn check_follows_git(
    before: &Model,
    request: &Request<'_>,
    outcome: &Outcome,
    git_tags: &GitTags,
) -> CheckResult {
    let rules = before.policy.setup.tag_rules;
    let promoted = before.repository(request.promotion.target).find(&request.promotion.source);
    for write in
        outcome.tag_writes.iter().filter(|write| promoted.is_some_and(|own| own.digest == write.digest))
    {
        let tag = &write.tag;
        let takes = |version: Version| match rules.classify(tag) {
            TagKind::Immutable => *tag == version.to_string(),
            _ => rules.follows_branch(tag) || rules.accepts_ref(tag, GitRef::Tag(version)),
        };
        require!(
            git_tags.iter().any(|(version, commit)| *commit == request.commit && takes(*version)),
            JobFollowsGit,
            "a printed command wrote `{tag}` for a version without its git tag"
        );
    }
    Ok(())
}
