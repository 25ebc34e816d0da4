//! The errors and the remedies for the offers that `promote` refuses, or that only a person can decide. Their reader may only
//! keep a copy of the project, so none of them needs a builder's key, or write access to the build repository.

use std::collections::BTreeSet;

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::PromoteReport;
use quorate_report::publish::{OfferRefusal, OfferReport, OfferResult, PublicCheck, TagMark};
use quorate_report::status::{Remedy, RepositoryStatus};
use quorate_report::verdict::VOTES_ELSEWHERE_ADVICE;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_types::reason::Reason;
use quorate_verify::policy::decision::withdrawn_images::{ReleaseImages, SafeWithdrawal};
use quorate_verify::policy::{Verdict, VerdictOutcome, VoteStatus};

use super::{PendingMove, PublishRun};
use crate::ops::promote::{BlockedTags, PromotionAdvisor};

const MISSING_VOTES_HINT: &str =
    "only the project's builders can add votes, and a run after their vote publishes the release";

impl PublishRun<'_> {
    pub(super) fn describe_refusal(&self, offered: &Tag, report: PromoteReport) -> OfferResult {
        let request = self.request;
        let verdict = &report.verdict;
        let error = if has_only_votes_for_other_commits(verdict) {
            other_commit_error(offered)
        } else if only_lacks_votes(verdict) {
            report
                .to_refusal_error(request.policy)
                .hint(format!("{MISSING_VOTES_HINT}. {VOTES_ELSEWHERE_ADVICE}"))
        } else {
            report.to_refusal_error(request.policy).with_user_options(&request.user_options)
        };
        OfferResult::Refused(Box::new(OfferRefusal { promotion: report, error, remedy: None }))
    }

    /// If a plan has failed at a blocked image, this replaces its hint. That `promote` command would lack the options of the
    /// run, and ignore the ceilings.
    pub(super) fn advise_past_blocked_tags(&self, error: Error) -> Error {
        let Some(blocked) = error.find_cause::<BlockedTags>() else { return error };
        // `--adopt` would move a single tag back from a higher version.
        if blocked.tags.is_empty() || blocked.tags.iter().any(|tag| tag.higher_version_tag.is_some()) {
            let hint = blocked.source.hint_text().unwrap_or_default().to_owned();
            return error.hint(hint);
        }

        let images = blocked.tags.iter().filter_map(|tag| tag.target.other_digest());
        let images: BTreeSet<_> = images.chain(self.request.adopt.iter().copied()).collect();
        let images = images.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let step = (self.request.format_adopting_command)(&images).map_or_else(
            || format!("add this option for one run:\n--adopt {images}"),
            |command| format!("run this command once:\n{command}"),
        );
        error.hint(format!("if this release is to replace the blocked release, {step}"))
    }

    /// Gives each unapproved offer the way to end its failure. That depends on the images of all approved releases.
    pub(super) fn advise_giving_up(&mut self, check: Option<&PublicCheck>, deferred: usize) {
        let kept = self.list_kept_images(check);
        let knows_all_images = deferred == 0
            && !self.offers.iter().any(OfferReport::is_undecided)
            && check.is_some_and(|check| check.error.is_none() && check.status.left_out.releases == 0);

        let mut offers = std::mem::take(&mut self.offers);
        for offer in offers.iter_mut().filter(|offer| offer.is_unapproved()) {
            let OfferResult::Refused(refusal) = &mut offer.result else { continue };
            let Verdict { digest, images, .. } = &refusal.promotion.verdict;
            let image = self.request.build.at_digest(*digest);
            let lead = format!("to give `{}` up, withdraw it", offer.tag);
            let withdraw = |how| Remedy::withdrawal(&lead, how, &image, &self.request.user_options);

            refusal.remedy = Some(match images.find_safe_withdrawal(&kept) {
                Some(how) if knows_all_images => withdraw(how),
                // An unread release may share the image of a platform.
                Some(_) => withdraw(SafeWithdrawal::Index(*digest)),
                None => Remedy::new(
                    self.describe_shared_index(&offer.tag),
                    self.request.user_options.format(PrintedCommand::new("inspect", &image)),
                ),
            });
        }
        self.offers = offers;
    }

    /// The images that no withdrawal may list: the approved releases, and the index of each tag that this run has not refused.
    fn list_kept_images(&self, check: Option<&PublicCheck>) -> Vec<ReleaseImages> {
        let rows = check.into_iter().flat_map(|check| &check.status.rows);
        let public = rows.filter(|row| row.has_approved_tag()).filter_map(|row| row.images.clone());
        let verdicts = self.offers.iter().filter_map(OfferReport::promotion).map(|report| &report.verdict);
        let offered =
            verdicts.filter(|verdict| verdict.approval().is_some()).map(|verdict| verdict.images.clone());

        let judged = self.offers.iter().filter(|offer| !offer.is_undecided());
        let judged: BTreeSet<_> = judged.map(|offer| &offer.tag).collect();
        let other_versions = self.tags.build.versions.keys().filter(|tag| !judged.contains(tag));
        let indexes = (other_versions.filter_map(|tag| self.tags.build.find_digest(tag)))
            .chain(self.tags.public.list_images().map(|(_, image)| image))
            .chain(self.other_releases.iter().copied());
        public.chain(offered).chain(indexes.map(|index| ReleaseImages::from_manifests(index, []))).collect()
    }

    fn describe_shared_index(&self, offered: &Tag) -> String {
        let exclusion = self.publisher.suggest_excluding_rule(offered).map(|rule| {
            format!(" Until then, this entry at the top of the policy's tag rules leaves the version out: `{rule}`.")
        });
        format!(
            "`{offered}` points to the image of another release, so do not withdraw it. The project must correct this tag, \
             or delete its git tag.{} This command shows the votes",
            exclusion.unwrap_or_default()
        )
    }

    /// Marks the single tags that are behind the build repository. `status` only finds the tags that a policy derives.
    pub(super) fn mark_pending_moves(&self, marks: &mut Vec<TagMark>, status: &mut RepositoryStatus) {
        let request = self.request;
        let advisor = PromotionAdvisor {
            policy: request.policy,
            repository: request.public,
            user_options: &request.user_options,
            ceilings: &self.ceilings,
        };

        for PendingMove { tag, arguments, plan } in &self.pending_moves {
            let Some(version) = &plan.verdict.version else { continue };
            if marks.iter().any(|mark| mark.tag == *tag) {
                continue;
            }

            let detail = format!("{version} is released, but lacks `{tag}`");
            marks.push(TagMark { tag: tag.clone(), is_behind: true, reason: None, detail });
            status.remedies.extend(advisor.advise(arguments, plan).map(|command| {
                Remedy::new(
                    format!("if the project has moved `{tag}` after {version} was published, follow it"),
                    command.to_string(),
                )
            }));

            let others = status
                .rows
                .iter()
                .filter(|row| row.has_approved_tag() && row.version.as_ref() != Some(version));
            let withdrawal = (plan.verdict.images)
                .find_safe_withdrawal(others.filter_map(|row| row.images.as_ref()))
                // An unread release may share the image of a platform.
                .map(|how| {
                    if status.left_out.releases == 0 {
                        how
                    } else {
                        SafeWithdrawal::Index(plan.verdict.digest)
                    }
                });
            let lead = format!("if you have rolled back `{tag}`, withdraw {version}");
            status.remedies.extend(
                withdrawal.map(|how| Remedy::withdrawal(&lead, how, &arguments.image, &request.user_options)),
            );
        }
    }
}

/// Whether further votes would help, no vote is rejected, and no change of the policy is advised.
fn only_lacks_votes(verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|platform| &platform.cells);
    verdict.vote_outlook().is_some_and(|outlook| outlook.obstacle.is_none())
        && verdict.repairs.is_empty()
        && cells.all(|cell| cell.status != VoteStatus::Rejected)
}

fn has_only_votes_for_other_commits(verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|platform| &platform.cells);
    matches!(verdict.outcome, VerdictOutcome::Short)
        && verdict.platforms.iter().all(|platform| platform.have == 0)
        && cells.any(|cell| cell.reason == Some(Reason::CommitUnexpected))
}

/// `promote` would report missing votes, because it does not know that its commit is from a git tag.
fn other_commit_error(offered: &Tag) -> Error {
    let message =
        format!("its git tag points to another commit than the votes state ({})", Reason::CommitUnexpected);
    Error::refusal(message).hint(format!(
        "if the git tag was moved by mistake, the project must move it back. Otherwise, it must get the votes for that \
         commit, and point `{offered}` in the build repository to their image"
    ))
}
