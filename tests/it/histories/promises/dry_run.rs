//! The promises of `promote --dry-run` (invariant 16).

use serde_json::Value;

use super::CheckResult;
use crate::histories::model::Model;
use crate::histories::process::Outcome;

pub fn check_dry_run_is_dry(before: &Model, after: &Model) -> CheckResult {
    require!(before.store == after.store, DryRunPredicts, "the dry run changed the registry");
    Ok(())
}

/// Compares the JSON of a dry run with an undisturbed real run from the same state.
pub fn check_prediction(dry_run: &Outcome, real: &Outcome) -> CheckResult {
    require!(
        dry_run.code == real.code,
        DryRunPredicts,
        "exit code {:?} in the dry run, and {:?} in the real one",
        dry_run.code,
        real.code
    );

    let report: Value = serde_json::from_str(&dry_run.stdout).unwrap();
    let mut planned = Vec::new();
    for tag in report["tags"].as_array().unwrap() {
        let is_written = tag["afterRealRun"] != tag["before"];
        if is_written {
            planned.push((tag["tag"].as_str().unwrap(), tag["afterRealRun"].as_str().unwrap_or("nothing")));
        }

        let gets_release = is_written && tag["afterRealRun"] == report["image"]["digest"];
        let has_write_action = tag["action"] == "created" || tag["action"] == "moved";
        require!(
            gets_release == has_write_action || !real.is_success(),
            DryRunPredicts,
            "wrong action in {tag}"
        );
    }

    let mut written: Vec<_> =
        real.tag_writes.iter().map(|write| (write.tag.as_str(), write.digest.as_str())).collect();
    planned.sort_unstable();
    written.sort_unstable();
    require!(
        planned == written,
        DryRunPredicts,
        "the dry run planned {planned:?}, and the real one wrote {written:?}"
    );
    Ok(())
}
