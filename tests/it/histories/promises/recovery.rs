//! The promises that compare two runs, or two moments of a history.

use std::collections::BTreeSet;

use super::CheckResult;
use crate::histories::model::{Completeness, Model};
use crate::histories::process::Outcome;
use crate::histories::steps::RepositoryRole;

/// A promotion, and the model after it.
pub struct Attempt {
    pub outcome: Outcome,
    pub after: Model,
}

/// Compares a disturbed promotion and its repeat with an undisturbed promotion from the same state.
pub fn check_recovery(
    place: RepositoryRole,
    disturbed: &Attempt,
    repeat: &Attempt,
    undisturbed: &Attempt,
) -> CheckResult {
    let describe_tags = |attempt: &Attempt| -> BTreeSet<String> {
        let tags = attempt.after.list_release_tags(place);
        tags.map(|(tag, _)| format!("{tag} -> {}", attempt.after.find_image(place, tag).unwrap())).collect()
    };
    let check_tags = |name: &str, attempt: &Attempt| {
        let (found, expected) = (describe_tags(attempt), describe_tags(undisturbed));
        let (wrong, missing) = (&found - &expected, &expected - &found);
        require!(
            found == expected,
            RepeatRecovers,
            "{name} left {wrong:?} instead of {missing:?}, after {:?}",
            disturbed.outcome.fault
        );
        Ok(())
    };
    if !disturbed.outcome.has_given_up() {
        let Outcome { code, fault, .. } = &disturbed.outcome;
        let expected = undisturbed.outcome.code;
        require!(
            *code == expected,
            RepeatRecovers,
            "exit code {code:?} instead of {expected:?}, after {fault:?}"
        );
        check_tags("the disturbed run", disturbed)?;
    }
    check_tags("the repeat", repeat)
}

/// Checks a repeat of a successful command. `new_log_entries` counts its entries in the transparency log.
pub fn check_repeat(before: &Model, after: &Model, new_log_entries: u64) -> CheckResult {
    require!(before.store == after.store, RepeatChangesNothing, "the repeat changed the registry");
    require!(new_log_entries == 0, RepeatChangesNothing, "the repeat added an entry to the log");
    Ok(())
}

/// Checks that a promoted index still has its images.
pub fn check_release_lasts(model: &Model, place: RepositoryRole, digest: &str) -> CheckResult {
    let Some(image) = model.find_image(place, digest) else { return Ok(()) };
    require!(image.completeness == Completeness::All, ReleasesLast, "the release {image} has lost images");
    Ok(())
}
