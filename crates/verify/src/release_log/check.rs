//! The rules of release logs: a release must be in the log, and a tag must name the newest release in it.
//!
//! These rules can turn an approval into a refusal, but never a refusal into an approval.

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::reason::Reason;

use super::log::{ReleaseLog, ReleaseLogEntry, verify_checkpoint_time, verify_release_proof};
use super::{ReleaseRecord, RepositoryNameHashes};
use crate::policy::model::tag::ReleaseOrder;
use crate::policy::model::{ImageDigests, ReleaseIdentity};
use crate::policy::plan::compared_release::ComparedRelease;
use crate::policy::{Approval, ImageRule, Policy, Refusal, ReleaseLogRule, TagKind, Verdict, VerdictOutcome};
use crate::tlog::InclusionProof;

/// The most newer releases of a log that are judged for one tag.
pub const MAX_NEWER_RELEASES_JUDGED: usize = 32;

/// An approved image that is looked up in one release log.
pub struct ReleaseLogQuery<'a> {
    policy: &'a Policy,
    log_rule: &'a ReleaseLogRule,
    pub(super) verdict: &'a Verdict,
    repository_names: RepositoryNameHashes,
}

/// A tag that only the whole log can confirm. A proof does not show which release a tag should name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagToConfirm<'a> {
    /// The tag moves, so it must name the newest release.
    Mutable(&'a Tag),
    /// The tag is named after a version that the votes do not state.
    OtherVersion(&'a Tag),
}

/// An entry of a log that may be newer than the image that a tag names.
#[derive(Debug)]
pub struct NewerLogEntry<'a> {
    pub release: &'a ReleaseRecord,
    /// The position of the release, as the log states it.
    release_order: ReleaseOrder,
}

/// Whether a tag would move to a newer release.
enum TagWouldMove {
    Yes,
    No,
    /// The votes no longer approve the release as the log recorded it.
    Unknown,
}

/// Whether `unreachable = "pass"` accepts an image after this failure to read a release log or a contract. Only an outage
/// does: any other failure may hide a release.
pub fn can_pass_without_log(passes_if_unreachable: bool, failure: &Error) -> bool {
    passes_if_unreachable && failure.is_outage()
}

impl<'a> ReleaseLogQuery<'a> {
    pub fn new(policy: &'a Policy, log_rule: &'a ReleaseLogRule, verdict: &'a Verdict) -> Self {
        Self { policy, log_rule, verdict, repository_names: collect_repository_names(policy, verdict) }
    }

    /// How the log must confirm the tag of a request. `None` if the votes confirm it.
    pub fn tag_to_confirm<'t>(&self, tag: &'t Tag) -> Option<TagToConfirm<'t>> {
        let rules = self.image_rules_for_tag(tag);
        if rules.iter().find_map(|rule| rule.find_checked_tag_kind(tag))? != TagKind::Immutable {
            return Some(TagToConfirm::Mutable(tag));
        }

        let (tag_version, _) = rules.iter().find_map(|rule| rule.tag_and_ref_versions(tag, None))?;
        let mut voted_versions = self.verdict.approval().into_iter().flat_map(Approval::approved_versions);
        if voted_versions.any(|stated| tag_version.equals_or_is_line_of(stated)) {
            return None;
        }

        Some(TagToConfirm::OtherVersion(tag))
    }

    /// The entry of the image, as one of these proofs shows it.
    pub fn find_in_proofs(&self, proofs: &[InclusionProof]) -> Option<ReleaseLogEntry> {
        proofs.iter().find_map(|proof| {
            verify_release_proof(proof, self.verdict.digest, &self.repository_names, self.log_rule).ok()
        })
    }

    /// The entry of the image in the log.
    ///
    /// # Errors
    /// If the checkpoint of the log is not trusted.
    pub fn find_in_log(&self, log: &ReleaseLog) -> Result<Option<ReleaseLogEntry>, Refusal> {
        log.find_entry(self.verdict.digest, &self.repository_names, self.log_rule)
            .map_err(|why| self.refusal_for_invalid_log(&why))
    }

    /// The refusal of an image that neither the log nor a proof has.
    pub fn refusal_for_missing_entry(&self, log: &ReleaseLog) -> Refusal {
        let key = self.log_rule.key();
        let detail = match log.releases().len() {
            1 => format!("the log `{key}` has one release, but not this one"),
            count => format!("the log `{key}` has {count} releases, but not this one"),
        };
        Refusal { reason: Reason::AnchorMissing, detail }
    }

    /// Refuses the image if the log has another result of the same build.
    pub fn check_contradictions(&self, log: &ReleaseLog, entry: &ReleaseLogEntry) -> Result<(), Refusal> {
        let agreement = self.policy.agreement(&self.verdict.repository);
        let recorded = usize::try_from(entry.index).ok().and_then(|index| log.releases().get(index));
        let approved_record = ReleaseRecord::from_verdict(self.verdict);
        let Some(contradicting_index) = recorded
            .into_iter()
            .chain(&approved_record)
            .find_map(|own| log.find_contradiction(own, agreement))
        else {
            return Ok(());
        };

        let detail = format!(
            "the log `{}` has two results of one build: this release is entry {}, the other is entry {contradicting_index}",
            self.log_rule.key(),
            entry.index
        );
        Err(Refusal { reason: Reason::AnchorContradiction, detail })
    }

    /// Whether the log has no release in the repository of the image. Such a repository counts as a mirror, and has the
    /// releases of its source.
    pub fn is_mirror(&self, log: &ReleaseLog) -> bool {
        !log.releases().iter().any(|release| {
            release.has_name_in(&self.repository_names) && release.is_tagged_in(&self.verdict.repository)
        })
    }

    /// Refuses a tag if witnesses last saw the log too long ago to tell which release the tag should name.
    pub fn check_checkpoint_age(&self, log: &ReleaseLog, tag: &Tag, now: Timestamp) -> Result<(), Refusal> {
        let checkpoint =
            log.latest_checkpoint().ok_or_else(|| self.refusal_for_invalid_log("it has no checkpoint"))?;
        let witnessed_at = verify_checkpoint_time(checkpoint, self.log_rule)
            .map_err(|why| self.refusal_for_invalid_log(&why))?;

        let key = self.log_rule.key();
        let max_age = self.log_rule.max_age;
        if now.duration_since(witnessed_at) <= max_age {
            return Ok(());
        }

        let detail = format!(
            "witnesses last saw the log `{key}` at {witnessed_at}, more than {max_age:#} ago: it cannot tell whether `{tag}` \
             should name another release"
        );
        Err(Refusal { reason: Reason::AnchorStale, detail })
    }

    /// Refuses an immutable tag if the log has another release of the version that the tag is named after.
    pub fn check_version_tag(&self, log: &ReleaseLog, tag: &Tag) -> Result<(), Refusal> {
        let rules = self.image_rules_for_tag(tag);
        let has_tag_version = |release: &&ReleaseRecord| {
            let versions = rules.iter().find_map(|rule| rule.tag_and_ref_versions(tag, release.git_ref()));
            versions.is_some_and(|(named, stated)| {
                stated.is_some_and(|stated| named.equals_or_is_line_of(&stated))
            })
        };
        let releases = log.releases().iter().filter(|release| release.has_name_in(&self.repository_names));
        let releases: Vec<&ReleaseRecord> = releases.filter(has_tag_version).collect();

        if releases.iter().any(|release| release.contains_image(self.verdict.digest)) {
            return Ok(());
        }
        let Some(other) = releases.first() else { return Ok(()) };

        let detail = format!(
            "`{tag}` should name {}, according to the log `{}`",
            other.index_digest(),
            self.log_rule.key()
        );
        Err(Refusal { reason: Reason::TagVersion, detail })
    }

    /// The releases in the log that `tag` takes, that are not withdrawn, and that are newer than the image of `verdict`.
    /// The newest comes first.
    ///
    /// The position of the image comes from its votes, because the writer of the log may be dishonest.
    pub fn find_newer_entries<'l>(
        &self,
        log: &'l ReleaseLog,
        tag: &Tag,
        verdict: &Verdict,
        now: Timestamp,
    ) -> Vec<NewerLogEntry<'l>> {
        let rules = self.image_rules_for_tag(tag);
        // A newer release has a greater order, and `None` is less than any order.
        let current_order = [self.verdict, verdict]
            .into_iter()
            .filter_map(Verdict::approval)
            .flat_map(|approval| {
                [ComparedRelease::new(approval).release_order_for(tag), approval.release_order_under(tag)]
            })
            .max()
            .flatten();

        let mut by_image: BTreeMap<Digest, NewerLogEntry<'l>> = BTreeMap::new();
        for release in
            self.select_own_releases(log, log.releases_past_grace_period(self.log_rule, now), &rules)
        {
            if release.contains_image(self.verdict.digest) {
                continue;
            }

            let order = find_logged_order(&rules, release, tag);
            let order_to_beat = by_image
                .get(&release.index_digest())
                .map(|entry| &entry.release_order)
                .or(current_order.as_ref());
            if let Some(order) = order.filter(|order| Some(order) > order_to_beat) {
                by_image.insert(release.index_digest(), NewerLogEntry { release, release_order: order });
            }
        }

        let mut entries: Vec<_> = by_image.into_values().collect();
        entries.sort_by(|one, other| other.release_order.cmp(&one.release_order));
        entries
    }

    /// Refuses `tag` if it should have moved to the release of a newer entry.
    ///
    /// `current` and `newer` are the verdicts on both images for this tag. `newer` is `None` if the registry does not have
    /// the image.
    ///
    /// # Errors
    /// If the votes no longer approve the newer release as the log recorded it.
    pub fn refuse_if_outdated(
        &self,
        tag: &Tag,
        entry: &NewerLogEntry<'_>,
        current: &Verdict,
        newer: Option<&Verdict>,
    ) -> Result<Option<Refusal>, Error> {
        let key = self.log_rule.key();
        let release = entry.release;
        let git_ref = release.git_ref().map_or_default(|git_ref| format!(" ({git_ref})"));
        let name = format!("{}{git_ref}", release.index_digest());

        match newer.map_or(TagWouldMove::Unknown, |newer| would_tag_move(tag, entry, current, newer)) {
            TagWouldMove::No => Ok(None),
            TagWouldMove::Yes => {
                let detail = format!("`{tag}` should name {name}, according to the log `{key}`");
                Ok(Some(Refusal { reason: Reason::TagOutdated, detail }))
            }
            TagWouldMove::Unknown => {
                let configs: Vec<String> =
                    release.images().values().map(|image| format!("\"{}\"", image.config)).collect();
                let problem = match newer.map(|newer| &newer.outcome) {
                    Some(VerdictOutcome::Dissent | VerdictOutcome::Equivocation) => "a builder disputes it",
                    Some(VerdictOutcome::Refused) => "the policy refuses the image that the registry returns",
                    _ => "the registry does not return it with all its votes",
                };
                Err(Error::undecided(format!(
                    "`{tag}` may be out of date: the log `{key}` has a newer release, {name}, and {problem}"
                ))
                .hint_policy_lines(
                    "if that release is no longer valid, withdraw it in the policy",
                    &format!("[[image.withdrawn]]\nconfigs = [{}]\nreason = \"…\"", configs.join(", ")),
                ))
            }
        }
    }

    /// The error if the log has more newer entries than are judged, and none of the judged entries refuses the tag.
    pub fn too_many_newer_error(&self, tag: &Tag, count: usize) -> Error {
        Error::undecided(format!(
            "the log `{}` has {count} releases that are newer than the image that `{tag}` names, and the \
             policy approves none of the first {MAX_NEWER_RELEASES_JUDGED}",
            self.log_rule.key()
        ))
        .hint_with_command(
            &format!(
                "{}:\n",
                remind_of_changed_policy(
                    "withdraw the newer releases that are no longer valid. This command lists them"
                )
            ),
            PrintedCommand::new("status", &self.verdict.repository).with_switch("--all"),
        )
    }

    /// Those of the `releases` in a log that the tags of this repository must follow. Withdrawn releases do not count, and
    /// neither do releases in other repositories, such as staging.
    pub(super) fn select_own_releases<'l>(
        &self,
        log: &ReleaseLog,
        releases: &'l [ReleaseRecord],
        rules: &[&ImageRule],
    ) -> Vec<&'l ReleaseRecord> {
        let is_mirror = self.is_mirror(log);
        let is_in_repository = |release: &ReleaseRecord| {
            release.has_name_in(&self.repository_names)
                && (is_mirror || release.is_tagged_in(&self.verdict.repository))
        };
        releases
            .iter()
            .filter(|release| is_in_repository(release) && !self.is_withdrawn(release, rules))
            .collect()
    }

    fn is_withdrawn(&self, release: &ReleaseRecord, rules: &[&ImageRule]) -> bool {
        let images = release.images().iter().map(|(platform, image)| ImageDigests {
            platform: platform.clone(),
            manifest: image.manifest,
            config: image.config,
        });
        let release = ReleaseIdentity {
            index: release.index_digest(),
            images: images.collect(),
            commits: vec![release.commit()],
        };

        !self.policy.explain_withdrawal(rules, &release).is_empty()
    }

    pub(super) fn image_rules_for_tag(&self, tag: &Tag) -> Vec<&'a ImageRule> {
        self.policy.rules_for_tags(&self.verdict.repository, std::slice::from_ref(tag))
    }

    fn refusal_for_invalid_log(&self, why: &str) -> Refusal {
        Refusal { reason: Reason::AnchorInvalid, detail: format!("the log `{}`: {why}", self.log_rule.key()) }
    }
}

/// The position that an entry gives its release under `tag`. `None` if the entry does not count for the tag.
pub(super) fn find_logged_order(
    rules: &[&ImageRule],
    release: &ReleaseRecord,
    tag: &Tag,
) -> Option<ReleaseOrder> {
    let build = (release.target(), release.git_ref());
    rules
        .iter()
        .find_map(|rule| rule.release_order_for(tag, build, release.sequence(), release.quorum().into()))
}

/// Whether `tag` would move from the current release to the release of a newer entry, and not back.
fn would_tag_move(
    tag: &Tag,
    entry: &NewerLogEntry<'_>,
    current: &Verdict,
    newer_verdict: &Verdict,
) -> TagWouldMove {
    // One builder can sign a dissent or a false vote, and a registry can withhold votes. So only a withdrawal frees the
    // tag, and `find_newer_entries` has left out the withdrawn releases.
    let Some(newer) = newer_verdict.approval().map(ComparedRelease::new) else {
        return TagWouldMove::Unknown;
    };

    if let Some(kind) = newer.permitted_tag_kind(tag) {
        // If the current release may not have the tag at all, any release that may have it replaces it.
        let current_approval =
            current.approval().filter(|current_approval| current_approval.permitted_tag_kind(tag).is_some());
        let is_replaced = current_approval.is_none_or(|approval| {
            newer.can_replace(current, tag, kind)
                && !ComparedRelease::new(approval).can_replace(newer_verdict, tag, kind)
        });
        if is_replaced {
            return TagWouldMove::Yes;
        }
    }

    let votes_show_less_than_log = newer.release_order_for(tag).as_ref() < Some(&entry.release_order);
    if votes_show_less_than_log { TagWouldMove::Unknown } else { TagWouldMove::No }
}

/// The names that votes use for the repository of an image.
pub fn collect_repository_names(policy: &Policy, verdict: &Verdict) -> RepositoryNameHashes {
    let rules = policy.rules_for_repository(&verdict.repository);
    let known = rules.iter().flat_map(|rule| rule.accepted_names()).chain([&verdict.repository]);
    known.chain(verdict.group.as_ref().map(|group| &group.name)).collect()
}

/// Why a release log or a contract could not be used.
pub enum ReleaseLogProblem {
    /// It could not be read.
    Unavailable(Error),
    /// It is missing or invalid, or its rules refuse the release.
    Refused(Refusal),
}

impl From<Error> for ReleaseLogProblem {
    fn from(error: Error) -> Self {
        Self::Unavailable(error)
    }
}

impl From<Refusal> for ReleaseLogProblem {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}
