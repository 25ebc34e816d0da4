//! The promises of `status`: its rows agree with `verify` and `promote`, its next command works, and its lists are complete.

use std::collections::BTreeSet;

use serde_json::Value;

use super::check::{Question, check_verification};
use super::{CheckResult, check_exit_code};
use crate::histories::model::{Model, TagKind};
use crate::histories::process::Outcome;
use crate::histories::steps::RepositoryRole;

/// One repository in the JSON document.
pub struct RepositoryReport<'a> {
    pub place: RepositoryRole,
    pub entry: &'a Value,
}

impl RepositoryReport<'_> {
    pub fn list_rows(&self) -> impl Iterator<Item = &Value> {
        self.entry["releases"].as_array().unwrap().iter()
    }

    /// The `digests` or `tags` in all lists of `keep`.
    pub fn list_kept(&self, field: &str) -> BTreeSet<&str> {
        self.list_rows().flat_map(|row| list_strings(&row["keep"][field])).collect()
    }
}

fn list_strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array().unwrap().iter().map(|text| text.as_str().unwrap())
}

pub fn check_only_reads(before: &Model, after: &Model, outcome: &Outcome) -> CheckResult {
    require!(before.store == after.store, StatusAgrees, "`status` changed the registry");
    // A release log can have a newer release whose votes are gone.
    check_exit_code(outcome, if before.policy.setup.has_release_log { &[0, 3] } else { &[0] }, "the status")
}

/// Each release tag is in a row, and is marked if `verify` must refuse it. Only candidates are waiting.
pub fn check_tags(model: &Model, report: &RepositoryReport<'_>) -> CheckResult {
    for (tag, digest) in model.list_release_tags(report.place) {
        let row = report.list_rows().find(|row| list_strings(&row["tags"]).any(|own| own == tag));
        require!(row.is_some_and(|row| row["digest"] == *digest), StatusAgrees, "`{tag}` has no row");
        let Some(row) = row.filter(|row| row["state"] != "unreadable") else { continue };

        // A release in staging is still a candidate for production.
        require!(
            row["state"] != "waiting" || tag == "staging",
            StatusAgrees,
            "the image of `{tag}` is waiting"
        );

        let is_marked = list_strings(&row["unapprovedTags"]).any(|marked| marked == tag);
        let as_verify = Outcome {
            code: Some(is_marked.into()),
            stdout: String::new(),
            stderr: String::new(),
            fault: None,
            tag_writes: Vec::new(),
        };
        check_verification(
            model,
            &Question { place: report.place, digest, tag: Some(tag), pinned_tag: None },
            &as_verify,
        )?;
    }
    Ok(())
}

/// Compares a row with the dry run of its promotion.
pub fn check_plan(row: &Value, dry_run: &Outcome) -> CheckResult {
    let list_actions = |plan: &Value| -> Vec<String> {
        let tags = plan["tags"].as_array().into_iter().flatten();
        tags.map(|tag| format!("{} {}", tag["tag"], tag["action"])).collect()
    };
    let report: Value = serde_json::from_str(&dry_run.stdout).unwrap();
    let (shown, planned) = (list_actions(&row["promotion"]), list_actions(&report));
    require!(
        shown == planned,
        StatusAgrees,
        "the row of {} has {shown:?}, and `promote` plans {planned:?}",
        row["tags"]
    );

    let would_write = report["outcome"] == "moved";
    require!(
        (row["state"] == "ready") == would_write,
        StatusAgrees,
        "{} is {}, and the outcome of `promote` is {}",
        row["tags"],
        row["state"],
        report["outcome"]
    );
    Ok(())
}

pub fn check_advance(command: &str, outcome: &Outcome) -> CheckResult {
    require!(
        outcome.is_success() && !outcome.tag_writes.is_empty(),
        NextCommandAdvances,
        "`{command}` has the exit code {:?}, and wrote {} tags",
        outcome.code,
        outcome.tag_writes.len()
    );
    Ok(())
}

/// Each image that has a tag in any repository, or an entry in the release log, keeps its parts and its statements.
pub fn check_clean_up(before: &Model, after: &Model) -> CheckResult {
    require!(
        before.release_log.len() == after.release_log.len(),
        CleanUpLosesNothing,
        "the release log is gone"
    );

    for place in RepositoryRole::ALL {
        let tags = before.repository(place).tags.iter().filter(|(tag, _)| !tag.starts_with("sha256-"));
        let mut images = BTreeSet::new();
        for (tag, digest) in tags {
            require!(
                after.repository(place).tags.get(tag) == Some(digest),
                CleanUpLosesNothing,
                "`{tag}` is gone"
            );
            images.extend(
                (before.classify(tag) != TagKind::Unruled || tag.starts_with("git-")).then_some(digest),
            );
        }
        images
            .extend(before.release_log.iter().filter(|entry| entry.place == place).map(|entry| &entry.image));

        for digest in images {
            for judged_in in RepositoryRole::ALL {
                let describe = |model: &Model| {
                    let image = model.find_image(judged_in, digest)?;
                    Some(format!("{image} with {} statements", BTreeSet::from_iter(&image.statements).len()))
                };
                let (old, new) = (describe(before), describe(after));
                require!(old == new, CleanUpLosesNothing, "in {judged_in:?}, {old:?} became {new:?}");
            }
        }
    }
    Ok(())
}
