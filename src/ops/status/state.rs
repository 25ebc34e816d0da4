//! The row of one release: a word for its verdict and its plan.

use jiff::{SignedDuration, Timestamp};
use quorate_report::promote::TagAction;
use quorate_report::status::{EndingWaiver, Promotion, RefusalSummary, ReleaseRow, ReleaseState, RowTag};
use quorate_report::verdict::describe_needed_votes;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use quorate_verify::policy::alarms::CheckedTag;
use quorate_verify::policy::{Policy, TagKind, Verdict, VerdictOutcome};

use super::judge::{FoundRelease, ImageReleases};
use super::tags::ListedTag;

/// The end of a waiver is named this long before.
const WAIVER_NOTICE: SignedDuration = SignedDuration::from_hours(14 * 24);

impl ImageReleases {
    pub(super) fn into_rows(self, policy: &Policy) -> impl Iterator<Item = ReleaseRow> {
        let Self { releases, platform_images, commit_time, has_votes, is_artifact, is_withdrawn_by_digest } =
            self;
        releases.into_iter().map(move |release| {
            let row = to_row(release, policy);
            let platform_images = platform_images.clone();
            ReleaseRow {
                sequence: row.sequence.or(commit_time),
                platform_images,
                has_votes,
                is_artifact,
                is_withdrawn_by_digest,
                ..row
            }
        })
    }
}

pub(super) fn to_unreadable_row(digest: Option<Digest>, tags: &[ListedTag], error: Error) -> ReleaseRow {
    let tags = tags.iter().map(|tag| RowTag::new(tag.name.clone(), tag.kind, None)).collect();
    ReleaseRow { digest, state: ReleaseState::Unreadable, error: Some(error), tags, ..ReleaseRow::default() }
}

fn to_row(
    FoundRelease { verdict, mut tags, change, ended_disputes, promotion }: FoundRelease,
    policy: &Policy,
) -> ReleaseRow {
    let (promotion, plan_error) = match promotion.transpose() {
        Ok(promotion) => (promotion, None),
        Err(error) => (None, Some(error)),
    };
    for tag in &mut tags {
        tag.is_for_lower_environment =
            verdict.environment.is_some() && is_kept_without_quorum(tag, promotion.as_ref());
    }

    let mut state = find_state(&verdict, &tags, promotion.as_ref());
    let error = plan_error.filter(|_| state == ReleaseState::Superseded);
    if error.is_some() {
        state = ReleaseState::Unreadable;
    }
    let refusal = match (state, &promotion) {
        (ReleaseState::Ready | ReleaseState::RolledBack, _) => None,
        (ReleaseState::Refused, Some(promotion)) if promotion.is_refused => {
            Some(promotion.summarize_refusal())
        }
        _ => RefusalSummary::of(&verdict),
    };

    ReleaseRow {
        digest: Some(verdict.digest),
        state,
        commit: verdict.group.as_ref().map(|group| group.commit.clone()),
        sequence: verdict.group.as_ref().map(|group| group.sequence),
        outlook: verdict.vote_outlook().cloned(),
        has_dissent: verdict.has_any_dispute(),
        ending_waiver: find_ending_waiver(&verdict, policy),
        needed_votes: describe_needed_votes(&verdict),
        images: Some(verdict.images),
        git_ref: verdict.git_ref,
        version: verdict.version,
        environment: verdict.environment,
        votes: verdict.platforms,
        refusal,
        error,
        tags,
        promotion,
        change,
        ended_disputes,
        ..ReleaseRow::default()
    }
}

/// Whether `promote` gives a tag to the release, although `verify` requires more votes, as for `staging`.
fn is_kept_without_quorum(tag: &RowTag, promotion: Option<&Promotion>) -> bool {
    let mut planned = promotion.into_iter().flat_map(|promotion| &promotion.tags);
    tag.refusal.as_ref().is_some_and(|refusal| refusal.lacks_votes)
        && !tag.check.as_ref().is_some_and(CheckedTag::has_expired_quorum)
        && planned.any(|planned| planned.name == tag.name && planned.action == TagAction::Unchanged)
}

fn find_state(verdict: &Verdict, tags: &[RowTag], promotion: Option<&Promotion>) -> ReleaseState {
    let wants_to_write = promotion.is_some_and(Promotion::wants_to_write);
    let refused = promotion.filter(|promotion| promotion.is_refused);
    if wants_to_write && refused.is_none() {
        return ReleaseState::Ready;
    }

    match verdict.outcome {
        VerdictOutcome::Met(_) => {}
        VerdictOutcome::Short if tags.iter().any(RowTag::is_alarm) => return ReleaseState::Unapproved,
        VerdictOutcome::Short => return ReleaseState::Waiting,
        VerdictOutcome::Dissent | VerdictOutcome::Equivocation => return ReleaseState::Disputed,
        VerdictOutcome::Refused if verdict.is_withdrawal_disputed => return ReleaseState::Disputed,
        VerdictOutcome::Refused if verdict.is_withdrawn() => return ReleaseState::Withdrawn,
        VerdictOutcome::Refused => return ReleaseState::Refused,
    }

    if promotion.is_some_and(|promotion| !promotion.list_rolled_back_tags().is_empty()) {
        return ReleaseState::RolledBack;
    }

    let is_finished = |tag: &RowTag| tag.kind == Some(TagKind::Immutable) || !wants_to_write;
    if tags.iter().any(|tag| tag.is_approved_release_tag() && is_finished(tag)) {
        return ReleaseState::Released;
    }
    match refused {
        Some(refused)
            if wants_to_write || refused.summarize_refusal().reason != Some(Reason::TagBackwards) =>
        {
            ReleaseState::Refused
        }
        _ => ReleaseState::Superseded,
    }
}

/// Whether a waiver is valid now, and ends soon enough to be named.
pub(crate) fn ends_soon(until: Timestamp, now: Timestamp) -> bool {
    now < until && until.duration_since(now) <= WAIVER_NOTICE
}

/// The first waiver for a statement about the image that ends soon.
fn find_ending_waiver(verdict: &Verdict, policy: &Policy) -> Option<EndingWaiver> {
    let now = clock::now();
    let waivers = verdict
        .waived
        .iter()
        .filter_map(|waived| Some((policy.find_waiver(waived.statement, now)?.until, waived)));
    let (until, waived) = waivers.min()?;
    ends_soon(until, now).then(|| EndingWaiver { builder: waived.builder.clone(), until })
}
