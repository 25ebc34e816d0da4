//! The promises of `verify`, `audit` and `pack`, and of nodes and the webhook.

use std::collections::BTreeSet;

use super::{CheckResult, check_exit_code};
use crate::histories::faults::Fault;
use crate::histories::git::GitRef;
use crate::histories::model::{
    Completeness, Fit, Image, LogEntry, Model, Policy, Position, StoredVote, TagKind, TagRules, Vote,
};
use crate::histories::process::Outcome;
use crate::histories::steps::RepositoryRole;

/// An image that a command is asked about.
pub struct Question<'a> {
    pub place: RepositoryRole,
    pub digest: &'a str,
    /// The tag in the request, if the request names the image by its tag.
    pub tag: Option<&'a str>,
    /// The tag in `IMAGE:TAG@DIGEST`.
    pub pinned_tag: Option<&'a str>,
}

/// What a node or the webhook knows about an image from earlier requests.
#[derive(Default)]
pub struct KeptVotes {
    /// The votes that it must have read.
    certain: BTreeSet<Vote>,
    /// The votes that it may have read.
    possible: BTreeSet<Vote>,
    /// The policy of the last request, if that request was undisturbed and admitted.
    admitted_under: Option<Policy>,
}

#[derive(Clone, Copy, PartialEq)]
enum Answer {
    Approved,
    Refused,
    Unspecified,
}

pub fn check_missing_image(outcome: &Outcome) -> CheckResult {
    check_exit_code(outcome, &[1, 2], "a missing image")
}

/// Checks `verify` of an image that the lower quorum did not approve.
pub fn check_still_refused(image: &str, outcome: &Outcome) -> CheckResult {
    require!(!outcome.is_success(), HigherQuorumApprovesNothing, "the higher quorum approves {image}");
    Ok(())
}

/// Checks a command that keeps no votes.
pub fn check_verification(model: &Model, question: &Question<'_>, outcome: &Outcome) -> CheckResult {
    let answer = question.expect_answer(model, &KeptVotes::default(), outcome.fault);
    let subject = question.describe(model);
    require!(answer != Answer::Refused || !outcome.is_success(), NoWrongApproval, "{subject} was approved");
    require!(
        answer != Answer::Approved || !question.must_ignore(model, outcome.fault) || outcome.is_success(),
        RightExitCode,
        "{subject} depends on its mirror"
    );
    // A release log can have a newer release whose votes are gone.
    let may_be_undecided = model.policy.setup.has_release_log
        && question.tag.is_some_and(|tag| model.classify(tag).is_mutable());
    let expected: &[i32] = match answer {
        Answer::Approved if question.is_disputed_without_mirror(model, outcome.fault) => &[0, 1],
        Answer::Approved => &[0],
        _ if may_be_undecided => &[0, 1, 3],
        Answer::Refused | Answer::Unspecified => &[0, 1],
    };
    check_exit_code(outcome, expected, &subject)
}

/// Checks a node or the webhook. `fault` is the fault that had an effect.
pub fn check_admission(
    model: &Model,
    question: &Question<'_>,
    kept: &KeptVotes,
    fault: Option<Fault>,
    is_admitted: bool,
) -> CheckResult {
    let answer = question.expect_answer(model, kept, fault);
    let subject = question.describe(model);
    if is_admitted {
        require!(
            answer != Answer::Refused,
            NoWrongApproval,
            "{subject} was admitted, with the fault {fault:?}"
        );
    } else {
        let is_disturbed = fault.is_some() && !question.must_ignore(model, fault);
        require!(answer != Answer::Approved || is_disturbed, KeptVotesCount, "{subject} was refused");
        let was_admitted =
            kept.admitted_under.as_ref() == Some(&model.policy) && question.pinned_tag.is_none();
        require!(
            !was_admitted || !fault.is_some_and(Fault::is_total_outage),
            KeptVotesCount,
            "{subject} was refused during {fault:?}"
        );
    }
    Ok(())
}

impl KeptVotes {
    /// Adds the knowledge from one request.
    pub fn learn(&mut self, model: &Model, question: &Question<'_>, fault: Option<Fault>, is_admitted: bool) {
        if fault.is_some_and(Fault::is_total_outage) {
            return;
        }
        self.possible.extend(question.select_votes(model, |_| true));
        if fault.is_none() && question.find_image(model).completeness == Completeness::All {
            self.certain.extend(question.select_votes(model, |_| true));
        }
        self.admitted_under = (fault.is_none() && is_admitted).then(|| model.policy.clone());
    }
}

impl Question<'_> {
    /// Whether the fault only hides the mirror from an origin whose own votes approve the image.
    fn must_ignore(&self, model: &Model, fault: Option<Fault>) -> bool {
        // After a move, the origin is only a mirror for the votes that name the former repository.
        let own_votes = self.select_votes(model, |stored| {
            stored.place == self.place && model.is_named_by(self.place, &stored.vote)
        });
        self.place == RepositoryRole::Origin
            && fault.is_some_and(Fault::only_affects_mirror)
            && self.judge(model, own_votes.iter()) == Answer::Approved
    }

    /// Whether the fault hides the quorum of one commit, and leaves the dissent about another. That dissent is a refusal.
    fn is_disputed_without_mirror(&self, model: &Model, fault: Option<Fault>) -> bool {
        let readable = self.select_votes(model, |stored| stored.place == self.place);
        let image = model.judge_image(self.place, self.digest, readable.iter()).unwrap();
        fault.is_some_and(Fault::only_affects_mirror)
            && !image.is_approved()
            && image.votes.iter().any(|vote| vote.is_dissent)
    }

    /// The answer, if it is the same for all sets of votes that the command may use.
    fn expect_answer(&self, model: &Model, kept: &KeptVotes, fault: Option<Fault>) -> Answer {
        if !kept.possible.is_empty() && self.find_image(model).completeness != Completeness::All {
            return Answer::Unspecified;
        }
        let stored = self.select_votes(model, |_| true);
        let is_approved_with =
            |kept: &BTreeSet<Vote>| self.judge(model, stored.union(kept)) == Answer::Approved;
        if is_approved_with(&kept.certain) && is_approved_with(&kept.possible) {
            return Answer::Approved;
        }
        let mut readable = vec![stored];
        let is_outage = fault.is_some_and(Fault::is_outage);
        let is_an_origin =
            model.list_votes(self.place).any(|stored| model.is_named_by(self.place, &stored.vote));
        if is_outage || fault.is_some() && is_an_origin {
            // An origin does not need its mirror. During an outage, a mirror with a quorum does not need its origin.
            readable.push(self.select_votes(model, |stored| stored.place == self.place));
        }
        if matches!(fault, Some(Fault::Failure { .. })) {
            // A cluster does not need access to the registry.
            readable.push(BTreeSet::new());
        }
        let may_be_approved = readable.iter().any(|read| {
            let known = || read.union(&kept.certain);
            let supporting = kept.possible.iter().filter(|vote| !vote.is_dissent);
            self.judge(model, known()) != Answer::Refused
                || self.judge(model, known().chain(supporting)) != Answer::Refused
        });
        if may_be_approved { Answer::Unspecified } else { Answer::Refused }
    }

    fn judge<'a>(&self, model: &Model, votes: impl Iterator<Item = &'a Vote>) -> Answer {
        let image = model.judge_image(self.place, self.digest, votes).unwrap();
        if !image.is_approved() || !image.is_logged {
            return Answer::Refused;
        }

        // In a pinned tag, only a version or line is compared.
        let pinned_version = self.pinned_tag.filter(|tag| !["latest", "edge", "staging"].contains(tag));
        match pinned_version.map(|tag| image.fit_checked_tag(tag)) {
            Some(Fit::Refused) => return Answer::Refused,
            Some(Fit::Unspecified) => return Answer::Unspecified,
            _ => {}
        }

        match self.tag.map(|tag| (tag, image.fit_checked_tag(tag))) {
            Some((_, Fit::Refused | Fit::Prerelease)) => Answer::Refused,
            _ if image.is_contradicted => Answer::Unspecified,
            Some((_, Fit::Unspecified)) => Answer::Unspecified,
            Some((tag, Fit::Accepted(position))) => self.judge_by_release_log(model, &image, tag, position),
            None => Answer::Approved,
        }
    }

    /// A mutable tag must name the newest release in the log that is not withdrawn. A dissent does not free it.
    fn judge_by_release_log(&self, model: &Model, image: &Image, tag: &str, position: Position) -> Answer {
        let kind = model.classify(tag);
        let others = || model.release_log.iter().filter(|entry| entry.image != image.digest);
        if !kind.is_mutable() {
            return Answer::Approved;
        }
        // A release that was only promoted to staging does not outdate the tags of production.
        let setup = model.policy.setup;
        let logged_quorum = if setup.tag_rules == TagRules::Environments { setup.quorum } else { 1 };
        let quorum_of_tag = if tag == "staging" { 1 } else { logged_quorum };
        let is_newer = |entry: &&LogEntry| {
            let version = entry.git_ref.version().filter(|_| kind == TagKind::Newest);
            entry.quorum >= quorum_of_tag
                && entry.commit >= model.policy.first_commit
                && Position { version, commit: entry.commit } > position
        };
        let replaces = |entry: &LogEntry| {
            let is_for_tag = match entry.git_ref {
                GitRef::Main => kind == TagKind::Forward,
                GitRef::Tag(version) => version.is_final && (tag == "latest" || version.is_in_line(tag)),
            };
            let release = model.find_image(self.place, &entry.image).filter(Image::is_valid_release);
            is_for_tag
                && entry.place == self.place
                && release.is_some_and(|release| release.fit_tag(tag) > Fit::Accepted(position))
        };
        let is_only_disputed = |entry: &LogEntry| {
            let is_disputed = |release: Image| {
                release.is_intact()
                    && release.staged_commits.is_empty()
                    && !release.commits_with_quorum.is_empty()
            };
            entry.place == self.place
                && entry.quorum >= logged_quorum
                && model.policy.setup.tag_rules.accepts_ref(tag, entry.git_ref)
                && model.policy.withdrawals.iter().all(|withdrawal| withdrawal.commit != Some(entry.commit))
                && model.find_image(self.place, &entry.image).is_some_and(is_disputed)
        };
        if others().filter(is_newer).any(|entry| replaces(entry) || is_only_disputed(entry)) {
            Answer::Refused
        } else if others().any(|entry| is_newer(&entry)) {
            Answer::Unspecified
        } else {
            Answer::Approved
        }
    }

    fn select_votes(&self, model: &Model, is_selected: impl Fn(&StoredVote) -> bool) -> BTreeSet<Vote> {
        model
            .list_votes(self.place)
            .filter(|stored| is_selected(stored))
            .map(|stored| stored.vote.clone())
            .collect()
    }

    fn find_image(&self, model: &Model) -> Image {
        model.find_image(self.place, self.digest).unwrap()
    }

    fn describe(&self, model: &Model) -> String {
        format!(
            "{} as {}:{}",
            self.find_image(model),
            self.place.path(),
            self.tag.or(self.pinned_tag).unwrap_or("DIGEST")
        )
    }
}
