//! Stops a dissent that would block nothing. Otherwise its builder would rely on it, and the image would be released.

use quorate_clients::registry::Registry;
use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, TagOrDigest};
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{CommitHash, NamedTrusts, Signer, Statement};
use quorate_verify::policy::Policy;
use quorate_verify::policy::decision::new_dissent::{NewDissent, VotedBuild};
use quorate_verify::policy::decision::vote::{VoteGroup, predict_dissent_rejection};

use super::existing_votes::ExistingVotes;
use super::prepared_vote::PreparedVote;
use super::request::VoteRequest;

/// Why a dissent would block nothing. The command line derives the working command from it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DissentMistake {
    #[error("the policy would ignore it ({0}): {1}")]
    Rejected(Reason, String),
    #[error("it states the commit {own}, but the votes for the image state {voted}")]
    OtherCommit { own: CommitHash, voted: CommitHash, by_digest: Reference },
    #[error("it states the sequence {own}, but the votes for its commit state {voted}")]
    OtherSequence { own: u64, voted: u64 },
    #[error("it states the target {own:?}, but the votes for its commit do not")]
    OtherTarget { own: String },
}

/// The dissents of a request, before they are signed. They differ only in their platforms.
pub(super) struct DissentCheck<'a> {
    pub(super) request: &'a VoteRequest,
    /// The image of the request, by digest.
    pub(super) by_digest: Reference,
    pub(super) dissents: &'a [PreparedVote],
    pub(super) existing: &'a ExistingVotes,
    pub(super) policy: Option<&'a Policy>,
    pub(super) signer: &'a Signer,
}

impl DissentCheck<'_> {
    /// If further votes could give the dissents an effect, there is only a warning.
    pub(super) async fn run(
        &self,
        load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
        messages: &impl Messages,
    ) -> Result<(), Error> {
        let Some(PreparedVote { statement, repository, .. }) = self.dissents.first() else { return Ok(()) };
        let refuse = |mistake| {
            Error::invalid_request("nothing was signed: this dissent would block nothing").caused_by(mistake)
        };

        if let Some(policy) = self.policy
            && let Some((reason, detail)) =
                predict_dissent_rejection(policy, repository, statement, self.signer, clock::now())
        {
            return Err(refuse(DissentMistake::Rejected(reason, detail)));
        }

        if self.policy.is_some_and(|policy| policy.rules_for_repository(repository).is_empty()) {
            messages.warn(&format!(
                "the policy has no `[[image]]` for `{repository}`, so this dissent may block nothing; check the name of the \
                 image, and `--policy`"
            ));
        }

        // The dissent may state a former name, but the rules are those of the repository that has the image.
        let statement = &Statement { name: repository.clone(), ..statement.clone() };
        let voted = find_voted_build(self.request, statement, self.existing, self.policy, load_trusts).await;
        let Some(voted) = voted else { return Ok(()) };
        let mistake = self.describe_mistake(statement, &voted.group);

        if voted.is_meant && self.existing.is_complete_for(self.dissents) {
            return Err(refuse(mistake));
        }
        messages.warn(&to_printable_line(&format!(
            "this dissent blocks none of the votes that were found: {mistake}"
        )));
        Ok(())
    }

    fn describe_mistake(&self, statement: &Statement, voted: &VoteGroup) -> DissentMistake {
        let own = &statement.build;
        if own.commit != voted.commit {
            let [own, voted] = [own.commit.clone(), voted.commit.clone()];
            DissentMistake::OtherCommit { own, voted, by_digest: self.by_digest.clone() }
        } else if own.sequence == voted.sequence {
            DissentMistake::OtherTarget { own: own.target.clone().unwrap_or_default() }
        } else {
            DissentMistake::OtherSequence { own: own.sequence, voted: voted.sequence }
        }
    }
}

/// The commit that a quorum states for the pushed image, if the builds differ from it because they are of another commit.
/// `dissents` are the statements that `--record-dissent` would sign.
pub(super) async fn find_other_commit(
    registry: &Registry,
    request: &VoteRequest,
    dissents: &[PreparedVote],
    policy: Option<&Policy>,
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
) -> Option<CommitHash> {
    let statement = &dissents.first()?.statement;
    let existing = ExistingVotes::fetch(registry, request, dissents, policy).await;
    let voted = find_voted_build(request, statement, &existing, policy, load_trusts).await?;

    let is_certain = voted.is_meant && existing.is_complete_for(dissents);
    Some(voted.group.commit).filter(|commit| is_certain && *commit != statement.build.commit)
}

/// The trusts are only loaded if the statements show another build, so the usual dissent needs no further request.
async fn find_voted_build(
    request: &VoteRequest,
    statement: &Statement,
    existing: &ExistingVotes,
    policy: Option<&Policy>,
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
) -> Option<VotedBuild> {
    let tag = match &request.image.target {
        TagOrDigest::Tag(tag) => Some(tag),
        TagOrDigest::Digest(_) => None,
    };
    let dissent = NewDissent { statement, tag };

    let stated = dissent.compare_with_statements(&existing.list_statements())?;
    let Some(policy) = policy else { return Some(stated) };
    match load_trusts(policy).await {
        Ok(trusts) => dissent.compare_with_votes(policy, &existing.verify(policy, &trusts), clock::now()),
        Err(_) => Some(VotedBuild { is_meant: false, ..stated }),
    }
}
