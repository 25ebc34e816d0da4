//! The promise about `promote --untag`.

use super::CheckResult;
use crate::histories::model::{Model, TagKind};
use crate::histories::process::Outcome;
use crate::histories::steps::RepositoryRole;

pub fn check_nothing_is_lost(before: &Model, after: &Model, outcome: &Outcome) -> CheckResult {
    let [old, new] = [before, after].map(|model| model.repository(RepositoryRole::Origin));
    let is_probe = |tag: &str| tag.strip_suffix(".probe").is_some();

    for (tag, digest) in old.tags.iter().filter(|(tag, _)| !tag.starts_with("sha256-")) {
        if new.tags.contains_key(tag) {
            continue;
        }
        require!(tag.starts_with("git-"), UntagLosesNothing, "`{tag}` was removed");
        let manifest = new.find(digest);
        require!(manifest.is_some(), UntagLosesNothing, "the manifest of `{tag}` was deleted");

        let is_index = manifest.is_some_and(|manifest| manifest.children().next().is_some());
        let has_lasting_name = new
            .tags
            .iter()
            .any(|(other, named)| named == digest && after.classify(other) == TagKind::Immutable);
        require!(
            !is_index || has_lasting_name,
            UntagLosesNothing,
            "`{tag}` was the last lasting name of its release"
        );
    }

    let new_probe = new.tags.keys().find(|tag| is_probe(tag) && !old.tags.contains_key(*tag));
    require!(new_probe.is_none() || outcome.fault.is_some(), UntagLosesNothing, "the tag of the probe stays");
    Ok(())
}
