//! Warnings about a policy that are no weak spots, so that `policy check --strict` still accepts it.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use jiff::Timestamp;
use quorate_types::oci::NixSystem;

use super::decision::distinct_builders::count_distinct_builders;
use super::model::builder::Builder;
use super::model::git_refs::explain_former_branch;
use super::model::{ImageRule, Policy};

/// The warnings of each command that loads the policy.
pub fn list_load_warnings(policy: &Policy) -> BTreeSet<String> {
    let mut warnings = BTreeSet::new();
    for rule in policy.image_rules() {
        let patterns = rule.list_ref_patterns().into_iter();
        let former_branches = patterns.filter_map(|name| explain_former_branch(name, &rule.git_tags));
        warnings.extend(former_branches.map(|warning| format!("in `refs` of the policy, {warning}")));
        warnings.extend(warn_of_quorum_without_revoked_keys(policy, rule));
    }

    warnings.extend(policy.unused_trusts.iter().map(|name| {
        format!(
            "`[trust.{name}]` has no effect on votes, because no builder uses it. To apply it, add `trust = {name:?}` to a \
             `[[builder]]`"
        )
    }));
    warnings
}

fn find_highest_quorum(rule: &ImageRule) -> NonZeroU32 {
    rule.environments.values().copied().fold(rule.quorum_to_run.quorum, Ord::max)
}

/// A warning if only the compromised builders could complete the quorum. Earlier versions refuse such a policy.
fn warn_of_quorum_without_revoked_keys(policy: &Policy, rule: &ImageRule) -> Option<String> {
    let quorum = find_highest_quorum(rule);
    let is_short = |system| {
        let builders = policy.builders().iter().filter(|builder| builder.has_uncompromised_credential());
        count_distinct_builders(builders.filter(|builder| builder.can_vote_for(system)), &rule.distinct_by)
            < quorum.get() as usize
    };

    rule.platforms().any(|(_, system)| is_short(system)).then(|| {
        format!(
            "without the compromised keys, `{}` cannot reach its quorum of {quorum} until a builder has a new key. A webhook \
             before version 0.13.0 refuses this policy, and keeps counting the stolen key, so upgrade it",
            rule.repository()
        )
    })
}

/// A warning for each builder whose vote `hear_all` requires, although it can sign no further vote.
pub fn warn_of_builders_that_stay_silent(policy: &Policy, rule: &ImageRule, now: Timestamp) -> Vec<String> {
    let is_required = |builder: &&Builder| {
        rule.hear_all
            && builder.has_uncompromised_credential()
            && rule.platforms().any(|(_, system)| builder.can_vote_for(system))
    };
    let silent =
        policy.builders().iter().filter(is_required).filter(|builder| !builder.can_sign_at_or_after(now));
    silent
        .map(|builder| {
            format!(
                "`{}` has `hear_all`, but `{}` has no key that can still sign, so no new release can pass. Give that builder a \
                 new key, or delete it from the policy",
                rule.repository(),
                builder.name
            )
        })
        .collect()
}

/// A warning if a rule accepts attestations of other types, but none of them can count.
pub fn warn_of_types_with_targets(rule: &ImageRule) -> Option<String> {
    (!rule.types.is_empty() && !rule.allows_target(None)).then(|| {
        format!(
            "`{}` has `targets`, so no attestation of its `types` counts, because these state no target",
            rule.repository()
        )
    })
}

/// A warning if the rule rejects each vote that is signed now.
pub fn warn_of_future_epoch(rule: &ImageRule, now: Timestamp) -> Option<String> {
    let epoch = rule.epoch.filter(|epoch| *epoch > now)?;
    Some(format!(
        "the `epoch` of `{}` is in the future, so no vote from before {epoch} counts",
        rule.repository()
    ))
}

/// A warning for each tag rule whose range of versions excludes the pre-releases that the rule is meant to accept.
pub fn warn_of_excluded_prereleases(rule: &ImageRule) -> impl Iterator<Item = String> {
    rule.tag_rules().iter().filter(|tag| tag.build_filter.prereleases && tag.build_filter.versions.is_some()).map(|tag| {
        format!(
            "the tag `{}` of `{}` has `prereleases = true`, but `versions` excludes pre-releases, unless the range names one of \
             the same version. To follow all pre-releases, replace `versions` with a pattern such as \
             `refs = [\"refs/tags/v1.*\"]`",
            tag.tags,
            rule.repository()
        )
    })
}

/// How many distinct operators can sign a vote at `now`, on the required platform that has the fewest.
///
/// [`ImageRule::active_operators`] also counts retired builders, because their earlier votes still approve releases.
pub fn count_active_operators(policy: &Policy, rule: &ImageRule, now: Timestamp) -> usize {
    let counts = rule.required.values().map(|system| count_for_system(policy, rule, *system, now));
    counts.min().unwrap_or_default()
}

fn count_for_system(policy: &Policy, rule: &ImageRule, system: NixSystem, now: Timestamp) -> usize {
    let builders = policy.builders().iter();
    let active = builders.filter(|builder| builder.can_vote_for(system) && builder.can_sign_at(now));
    count_distinct_builders(active, &rule.distinct_by)
}

/// A warning if a new release cannot get the highest quorum of the rule, because too many builders are retired.
pub fn warn_of_unreachable_quorum(policy: &Policy, rule: &ImageRule, now: Timestamp) -> Option<String> {
    let quorum = find_highest_quorum(rule);
    let counts =
        rule.platforms().map(|(platform, system)| (count_for_system(policy, rule, system, now), platform));
    let (active, platform) = counts.min()?;

    let operators = if active == 1 { "operator" } else { "operators" };
    (active < quorum.get() as usize).then(|| {
        format!(
            "`{}` has a quorum of {quorum}, but only {active} {operators} can still vote on {platform}. The keys of the \
             others are revoked, or not valid now. Before the next release, add a builder or a key",
            rule.repository()
        )
    })
}
