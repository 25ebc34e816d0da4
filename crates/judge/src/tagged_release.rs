//! Reads the release under a tag. The question decides what is read:
//!
//! | question | an unreadable repository in `names` | version tags | release logs | result |
//! |---|---|---|---|---|
//! | Would `verify` approve the tag? | can fail | not read | read | [`JudgedImage`] |
//! | The same, for a note in a report | can fail | not read | not read | [`Verdict`] |
//! | May the tag leave this release? | ignored, except with `--to` | read | if the plan asks | [`ReleasePosition`] |
//! | May the tag move to this release? | can fail | read | read | [`JudgedRival`] |

use quorate_clients::registry::RawManifest;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::checked_release::CheckedRelease;
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::plan::newest_release::RivalImage;
use quorate_verify::policy::{Approval, Policy, ReleaseExpectations, Verdict, VerdictOutcome, decide};

use super::context::{JudgedImage, JudgingContext};
use super::image_parts::GatheredImage;
use super::log_check::{RegistryLogSource, check_release_logs};
use super::version_tags::VersionTagReader;

/// Judges images as the release of one tag.
#[derive(Clone, Copy)]
pub struct TagReader<'a> {
    pub context: &'a JudgingContext<'a>,
    pub repository: &'a Repository,
    pub tag: &'a Tag,
}

/// The votes on an image that a tag is to leave. A dissent may be missing, so they give no `Approval`.
pub struct PositionVotes(GatheredImage);

/// The place of a release in the order of its tag. Its verdict is private, because it rests on [`PositionVotes`].
pub struct ReleasePosition {
    verdict: Verdict,
    /// Whether the tag has the place of a disputed release, while a check approves it as another release of the same image.
    pub passes_as_other_release: bool,
    /// Whether an `[[image]]` rule without this tag approves the release, as after the tag was given to another variant.
    pub belongs_to_other_rule: bool,
}

/// The votes on an image that a tag may move to.
pub struct RivalVotes(GatheredImage);

/// A release that the logs of the policy confirm, with its votes.
pub struct CheckedRival {
    pub checked: CheckedRelease,
    pub gathered: GatheredImage,
}

pub type JudgedRival = RivalImage<CheckedRival>;

impl TagReader<'_> {
    /// The result of `verify`.
    pub async fn check(self, image: RawManifest) -> Result<JudgedImage, Error> {
        let judged = self.judge_as_check(image).await?;
        let source = RegistryLogSource::new(self.context);
        let check = check_release_logs(&source, self.context.policy, Some(self.tag), judged.verdict);
        Ok(JudgedImage { verdict: Box::pin(check).await?.verdict, ..judged })
    }

    async fn judge_as_check(self, image: RawManifest) -> Result<JudgedImage, Error> {
        let expected = ReleaseExpectations { tag: Some(self.tag.clone()), ..ReleaseExpectations::default() };
        Box::pin(self.context.fetch_and_judge(self.repository.into(), image, &expected)).await
    }

    pub async fn fetch_position_votes(
        self,
        image: RawManifest,
        version_tags: VersionTagReader<'_>,
    ) -> Result<PositionVotes, Error> {
        let Self { context, repository, tag } = self;
        let expected = &ReleaseExpectations::for_tagged_release(tag);

        // After a move, a tag must be able to leave a release whose former registry is closed.
        let mut gathered = if version_tags.source == repository {
            Box::pin(context.fetch_readable_votes(repository, image, expected)).await?
        } else {
            Box::pin(context.fetch_votes(repository, image, expected)).await?.gathered
        };
        version_tags.read(&gathered).await?.add_to(&mut gathered.candidate);
        Ok(PositionVotes(gathered))
    }

    pub async fn fetch_rival_votes(self, image: RawManifest) -> Result<RivalVotes, Error> {
        self.context.fetch_votes_for_tag(self.repository, self.tag, image).await.map(RivalVotes)
    }

    /// The best release of a rival image, as it is after the `promoted` release has got its version tags.
    pub async fn judge_rival(
        self,
        RivalVotes(mut gathered): RivalVotes,
        version_tags: VersionTagReader<'_>,
        promoted: &Approval,
    ) -> Result<JudgedRival, Error> {
        let Self { context, tag, .. } = self;
        version_tags.read(&gathered).await?.add_to(&mut gathered.candidate);
        gathered.candidate.assume_promoted(promoted);
        let verdict = context.decide(&gathered, &ReleaseExpectations::for_tagged_release(tag));
        let digest = verdict.digest;
        let is_withdrawn = verdict.is_withdrawn();

        // Anyone can push a tag, but a release is in the logs that the policy lists.
        let check =
            check_release_logs(&RegistryLogSource::new(context), context.policy, None, verdict).await?;
        Ok(match (check.to_checked_release(context.policy), check.verdict.outcome) {
            (Some(checked), VerdictOutcome::Met(approval)) => {
                RivalImage::Release(Box::new(approval), CheckedRival { checked, gathered })
            }
            _ if is_withdrawn => RivalImage::Withdrawn(digest),
            _ => RivalImage::Unapproved(digest),
        })
    }
}

impl PositionVotes {
    /// The release that `tag` points to, before it moves to the `promoted` release.
    pub fn locate(
        &mut self,
        policy: &Policy,
        tag: &Tag,
        promoted: &Approval,
    ) -> (CurrentTagTarget, ReleasePosition) {
        let GatheredImage { candidate, evidence, .. } = &mut self.0;
        candidate.assume_promoted(promoted);
        let (target, verdict) =
            CurrentTagTarget::judge_tagged_image(policy, candidate, evidence, clock::now(), tag);

        let expected = &ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
        let passes_as_other_release = matches!(target, CurrentTagTarget::Former { .. })
            && decide(policy, candidate, evidence, clock::now(), expected).approval().is_some();

        let belongs_to_other_rule = matches!(target, CurrentTagTarget::Former { .. })
            && decide(policy, candidate, evidence, clock::now(), &ReleaseExpectations::default())
                .approval()
                .is_some_and(|approval| approval.rule_for_tag(tag).is_none());
        (target, ReleasePosition { verdict, passes_as_other_release, belongs_to_other_rule })
    }
}

impl ReleasePosition {
    /// Whether the votes approve the release, and a release log or a contract refuses it.
    pub async fn is_refused_by_logs(&mut self, source: &RegistryLogSource<'_>) -> Result<bool, Error> {
        if self.verdict.approval().is_none() {
            return Ok(false);
        }

        self.verdict =
            check_release_logs(source, source.context.policy, None, self.verdict.clone()).await?.verdict;
        Ok(self.verdict.approval().is_none())
    }

    /// The verdict, for the report, if it does not approve the image. So no `Approval` leaves this type.
    pub fn to_refusing_verdict(&self) -> Option<&Verdict> {
        self.verdict.approval().is_none().then_some(&self.verdict)
    }
}
