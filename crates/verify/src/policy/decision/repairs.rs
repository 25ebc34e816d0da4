//! The lines of a policy that keep an earlier release approved. They are advice, and never change a verdict.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Platform, Tag};
use quorate_types::reason::Reason;
use serde_json::Value;

use super::image_under_check::{PlatformImage, is_buildkit_attestation};
use super::verdict::PolicyRepair;
use super::vote::VoteGroup;
use crate::policy::model::ImageRule;
use crate::policy::model::names::fits_version_tag;
use crate::policy::model::tag::TagPattern;
use crate::policy::model::tag_role::{TagRole, find_tag_role};
use crate::policy::model::version::{GitTagTemplate, ReleaseVersion};
use crate::policy::question::CommitHints;
use crate::policy::{DecisionInput, Policy, Verdict, VerdictOutcome, Waiver};

/// An image, and the verdict of one rule on it.
pub(super) struct RepairFinder<'a> {
    pub input: &'a DecisionInput<'a>,
    pub rule: &'a ImageRule,
    pub images: &'a BTreeMap<Platform, PlatformImage>,
    pub verdict: &'a Verdict,
    pub hints: &'a CommitHints,
}

impl Verdict {
    /// The change of the policy that lets a version tag point to this release, if its votes state no version at all.
    pub fn repair_version_tag(&self, policy: &Policy, tag: &Tag) -> Option<PolicyRepair> {
        if self.group.is_none() || !self.commit_versions.is_empty() {
            return None;
        }
        self.read_prefixed_git_tag(tag).or_else(|| stop_comparing_versions(self, policy, tag))
    }

    fn read_prefixed_git_tag(&self, tag: &Tag) -> Option<PolicyRepair> {
        let git_ref = self.git_ref.as_deref()?;
        let (_, version) = ReleaseVersion::find_in_name(git_ref.strip_prefix("refs/tags/")?)?;
        if fits_version_tag(tag, &[]) || !fits_version_tag(tag, &[version]) {
            return None;
        }

        Some(PolicyRepair {
            advice: "The policy reads no version from the git tag of the votes. If that git tag is for this image, set this \
                     line in `[[image]]`"
                .to_owned(),
            lines: vec![GitTagTemplate::suggest_setting(git_ref)?],
        })
    }
}

/// The tag rule with `*` for a project that never votes for git tags. `None` if the policy has its own rule for the tag.
fn stop_comparing_versions(verdict: &Verdict, policy: &Policy, tag: &Tag) -> Option<PolicyRepair> {
    const CONDITION: &str =
        "If your builders never vote for git tags, and a version tag may point to any approved image";

    let pattern = match tag.as_str().matches('.').count() {
        _ if tag.as_str().starts_with('v') => "v*".to_owned(),
        // A single `*` would also take the tags of candidates.
        0 => format!("{:.1}*", tag.as_str()),
        1 => "*.*".to_owned(),
        _ => "*.*.*".to_owned(),
    };
    let new_rule = format!("{{ name = \"{pattern}\", rule = \"immutable\" }}");

    let rules = policy.rules_for_repository(&verdict.repository);
    let (step, line) = match rules.iter().find_map(|rule| rule.find_tag_rule(tag)) {
        Some(rule) if rule.tags == TagPattern::Version && !fits_version_tag(tag, &[]) => (
            "set this line in `[[image]]`",
            format!("tag = [{new_rule}, {{ name = \"latest\", rule = \"newest\" }}]"),
        ),
        None if find_tag_role(tag, &rules) == TagRole::Version => ("add this tag rule", new_rule),
        _ => return None,
    };
    Some(PolicyRepair { advice: format!("{CONDITION}, {step}"), lines: vec![line] })
}

impl RepairFinder<'_> {
    pub(super) fn list_repairs(&self) -> Vec<PolicyRepair> {
        let repairs = match self.verdict.outcome {
            VerdictOutcome::Met(_) => return Vec::new(),
            VerdictOutcome::Dissent | VerdictOutcome::Equivocation => return self.renew_waivers(),
            VerdictOutcome::Refused => {
                vec![self.postpone_new_platforms(), self.keep_dropped_platforms(), self.keep_version_tag()]
            }
            VerdictOutcome::Short => {
                vec![self.keep_former_sources(), self.keep_former_names(), self.keep_former_signer()]
            }
        };
        repairs.into_iter().flatten().collect()
    }

    fn keep_version_tag(&self) -> Option<PolicyRepair> {
        self.sequence_with_quorum(Reason::TagVersion)?;
        let tag = self.input.expected.checked_tag().or(self.hints.source_tag.as_ref())?;
        self.verdict.repair_version_tag(self.input.policy, tag)
    }

    fn postpone_new_platforms(&self) -> Option<PolicyRepair> {
        let sequence = self.sequence_with_quorum(Reason::PlatformMissing)?;
        let (present, absent): (Vec<_>, Vec<_>) =
            self.rule.required.keys().partition(|platform| self.images.contains_key(platform));

        let mut since = self.rule.since.clone();
        since.extend(absent.into_iter().map(|platform| (platform.clone(), 0)));
        for (platform, first_sequence) in &mut since {
            if !self.images.contains_key(platform) {
                *first_sequence = sequence.saturating_add(1).max(*first_sequence);
            }
        }
        if present.is_empty() || since == self.rule.since {
            return None;
        }

        let entries: Vec<_> =
            since.iter().map(|(platform, sequence)| format!("\"{platform}\" = {sequence}")).collect();
        // Each fix of an older version has a new commit, and would need a later `since` again.
        let is_postponed_again =
            self.rule.since.iter().any(|(platform, first)| since.get(platform) != Some(first));
        let for_fixes = if is_postponed_again {
            "While you maintain older versions without the platform, move it from `since` to `optional`. "
        } else {
            ""
        };
        Some(PolicyRepair {
            advice: format!(
                "{for_fixes}If the platform was added after this release, set these lines in `[[image]]`"
            ),
            lines: vec![format_list("platforms", present), format!("since = {{ {} }}", entries.join(", "))],
        })
    }

    fn keep_dropped_platforms(&self) -> Option<PolicyRepair> {
        self.sequence_with_quorum(Reason::PlatformExtra)?;
        if self.images.keys().any(is_buildkit_attestation) {
            return None;
        }
        let ImageRule { required, optional, since, .. } = self.rule;

        let mut platforms: BTreeSet<_> = optional.keys().chain(self.images.keys()).collect();
        platforms.retain(|platform| !required.contains_key(platform) && !since.contains_key(platform));
        Some(PolicyRepair {
            advice: "If the platform was dropped after this release, set this line in `[[image]]`".to_owned(),
            lines: vec![format_list("optional", platforms)],
        })
    }

    fn keep_former_sources(&self) -> Option<PolicyRepair> {
        let stated = self.find_shared_values(Reason::SourceNotAllowed, |group| group.source);
        if stated.is_subset(&self.rule.sources) {
            return None;
        }

        Some(PolicyRepair {
            advice: "If the git repository was renamed, set this line in `[[image]]`".to_owned(),
            lines: vec![format_list("sources", self.rule.sources.union(&stated))],
        })
    }

    fn keep_former_names(&self) -> Option<PolicyRepair> {
        let repository = &self.verdict.repository;
        let mut names = self.find_shared_values(Reason::NameMismatch, |group| Some(group.name));
        if names.iter().all(|name| self.rule.accepts_statement_name(name, repository)) {
            return None;
        }

        names.extend(self.rule.accepted_names().iter().cloned());
        if self.rule.accepts_statement_name(repository, repository) {
            names.insert(repository.clone());
        }

        Some(PolicyRepair {
            advice: "If the image was copied or moved, set this line in `[[image]]`".to_owned(),
            lines: vec![format_list("names", names)],
        })
    }

    /// It has no lines: the signer may be a key or a certificate, and the time of its replacement is not known.
    fn keep_former_signer(&self) -> Option<PolicyRepair> {
        self.has_rejection(Reason::SignerUnknown).then(|| PolicyRepair {
            advice: "If the project has added a builder, a key or an identity, use its newer policy. If a key or identity \
                     was replaced, and not stolen, keep the old one in the builder's `keys` or `identities`"
                .to_owned(),
            lines: Vec::new(),
        })
    }

    fn renew_waivers(&self) -> Vec<PolicyRepair> {
        let cells = self.verdict.platforms.iter().flat_map(|row| &row.cells);
        let statements: BTreeSet<_> = cells.flat_map(|cell| cell.statements.keys()).collect();

        // A statement with a valid waiver is in no cell.
        let expired =
            self.input.policy.waivers().iter().filter(|waiver| statements.contains(&waiver.statement));
        expired
            .map(|Waiver { statement, until, .. }| PolicyRepair {
                advice: format!(
                    "The waiver for {statement} expired at {until}. To renew it, give it a later `until`"
                ),
                lines: Vec::new(),
            })
            .collect()
    }

    /// The sequence of the release, if it is refused for this reason, although each of its images has the quorum.
    fn sequence_with_quorum(&self, reason: Reason) -> Option<u64> {
        let Verdict { refusals, platforms, group, .. } = self.verdict;
        let has_quorum = platforms.iter().all(|row| row.digest.is_none() || row.have >= row.need);
        let is_refused = refusals.iter().any(|refusal| refusal.reason == reason);
        (has_quorum && is_refused).then_some(group.as_ref()?.sequence)
    }

    fn has_rejection(&self, reason: Reason) -> bool {
        let mut cells = self.verdict.platforms.iter().flat_map(|row| &row.cells);
        cells.any(|cell| cell.reason == Some(reason))
            || self.verdict.ignored.iter().any(|ignored| ignored.reason == reason)
    }

    /// If votes are rejected for this reason: the values that a quorum of operators states. One builder must not be able
    /// to suggest its fork.
    fn find_shared_values<T: Ord>(
        &self,
        reason: Reason,
        value_of: fn(VoteGroup) -> Option<T>,
    ) -> BTreeSet<T> {
        if !self.has_rejection(reason) {
            return BTreeSet::new();
        }

        let mut operators: BTreeMap<T, BTreeSet<&str>> = BTreeMap::new();
        for attestation in &self.input.evidence.attestations {
            let statement = attestation.statement();
            if self.images.values().any(|image| image.digest == statement.subject)
                && let Some(builder) = self.input.policy.find_builder(attestation.signer())
                && let Some(value) = value_of(VoteGroup::from_statement(statement))
            {
                operators.entry(value).or_default().insert(&builder.operator);
            }
        }

        operators.retain(|_, operators| self.verdict.platforms.iter().all(|row| operators.len() >= row.need));
        operators.into_keys().collect()
    }
}

/// A field with a list of strings. A TOML string is written like a JSON string.
fn format_list(field: &str, values: impl IntoIterator<Item = impl ToString>) -> String {
    let quoted: Vec<_> = values.into_iter().map(|value| Value::from(value.to_string()).to_string()).collect();
    format!("{field} = [{}]", quoted.join(", "))
}
