//! Finds the votes for the same image as a counted vote, but with another narHash. Such a vote is a dissent.

use quorate_report::attest::BuildMismatch;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::{NamedTrusts, Signer};
use quorate_verify::policy::Policy;
use quorate_verify::policy::decision::address::NewVote;
use quorate_verify::policy::decision::other_nar_hash::differs_only_in_nar_hash;

use super::existing_votes::ExistingVotes;
use super::prepared_vote::PreparedVote;

/// The trusts are only loaded if a statement has another narHash, so the usual vote needs no further request.
pub(super) async fn list_other_nar_hashes(
    votes: &[PreparedVote],
    existing: &ExistingVotes,
    policy: &Policy,
    signer: &Signer,
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
) -> Result<Vec<BuildMismatch>, Error> {
    let stated = existing.list_statements();
    if !votes.iter().any(|vote| stated.iter().any(|other| differs_only_in_nar_hash(&vote.statement, other))) {
        return Ok(Vec::new());
    }

    let evidence = existing.verify(policy, &load_trusts(policy).await?);
    let find_mismatch = |PreparedVote { statement, subject, .. }: &PreparedVote| {
        let (builder, theirs) =
            NewVote { policy, statement, signer }.find_other_nar_hash(&evidence, clock::now())?;
        Some(BuildMismatch {
            reason: BuildMismatchCode::NarHashDiffers.code(),
            manifest: subject.digest,
            detail: format!(
                "this build has the narHash {}, and the vote of {} has {theirs}",
                statement.build.content.nar_hash, builder.name
            ),
            hint: BuildMismatchCode::NarHashDiffers.hint(),
            system: statement.build.system,
            built_image: None,
            comparison: None,
            other_commit: None,
        })
    };
    Ok(votes.iter().filter_map(find_mismatch).collect())
}
