//! Finds what a signer has stated before, so that it neither repeats nor contradicts a vote.

use quorate_clients::registry::CollectedBundles;
use quorate_report::attest::{BuildMismatch, SignedVoteReport};
use quorate_system::clock;
use quorate_types::oci::Digest;
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::bundle::Bundle;
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{
    AcceptedSigner, BuildContent, BuildRemarks, SigstoreTrust, Statement, StatementClaim,
};
use quorate_verify::policy::AgreementLevel;

use super::prepared_vote::to_signed_vote_report;
use super::uncounted_votes::VoteJudge;

/// The earlier statement of this signer about a manifest.
pub(super) enum EarlierVote {
    Absent,
    /// The newest equal statement that counts, or else the newest equal statement.
    Same(Box<SignedVoteReport>),
    /// Another result of the same build.
    Contradicts(Digest, BuildContent),
}

/// How the earlier statements of a signer are recognized and compared.
#[derive(Clone, Copy)]
pub(super) struct OwnVoteRules<'a> {
    pub(super) signers: &'a [(&'a AcceptedSigner, &'a SigstoreTrust)],
    pub(super) agreement: AgreementLevel,
    /// A statement that its policy waives does not conflict with a new one.
    pub(super) judge: VoteJudge<'a>,
}

pub(super) fn find_earlier_vote(
    attached_votes: &CollectedBundles,
    OwnVoteRules { signers, agreement, judge }: OwnVoteRules<'_>,
    statement: &Statement,
) -> EarlierVote {
    // Parts of the result that builders need not agree on are ignored.
    let new_content = statement.build.content;
    let comparable = |statement: &Statement| {
        let mut statement = statement.clone();
        if agreement.compared_part(statement.build.content) == agreement.compared_part(new_content) {
            statement.build.content = new_content;
        }
        strip_run_details(&statement)
    };

    let mut equal_votes = Vec::new();
    let mut earlier_vote = EarlierVote::Absent;
    for bytes in &attached_votes.bundles {
        let Ok(bundle) = Bundle::parse(bytes) else { continue };
        let Ok(attestation) = verify_attestation(&bundle, signers.iter().copied()) else { continue };
        let earlier_statement = attestation.statement();

        if comparable(earlier_statement) == comparable(statement) {
            equal_votes.push(to_signed_vote_report(&attestation, bytes, bundle.log_index(), None));
            continue;
        }
        // A conflict blocks the release, and that is the purpose of a dissent.
        let is_dissent = matches!(statement.claim, StatementClaim::Dissent { .. });
        let waiver =
            judge.policy.and_then(|policy| policy.find_waiver(attestation.payload_digest(), clock::now()));
        if is_dissent || waiver.is_some() {
            continue;
        }

        let build_identity = |signed: &Statement| {
            let mut build = signed.build.clone();
            build.remarks = BuildRemarks::default();
            build.content = new_content;
            // Two results conflict under any repository name and source.
            build.source_uri = None;
            if earlier_statement.disputes_every_target() {
                build.target = None;
            }
            build
        };
        if agreement.compared_part(earlier_statement.build.content) != agreement.compared_part(new_content)
            && build_identity(earlier_statement) == build_identity(statement)
        {
            earlier_vote =
                EarlierVote::Contradicts(attestation.bundle_digest(), earlier_statement.build.content);
        }
    }

    // A registry lists votes in any order.
    let best = equal_votes
        .into_iter()
        .max_by_key(|vote| (judge.find_rejection(vote).is_none(), vote.time, vote.bundle));
    best.map_or(earlier_vote, |vote| EarlierVote::Same(Box::new(vote)))
}

pub(super) fn conflicting_vote_mismatch(
    statement: &Statement,
    manifest: Digest,
    bundle: Digest,
    earlier_content: BuildContent,
) -> BuildMismatch {
    let new_content = statement.build.content;
    BuildMismatch {
        reason: BuildMismatchCode::Equivocation.code(),
        manifest,
        detail: format!(
            "this signer has signed another result of this build (bundle {bundle})\n  \
             then: narHash {}, configuration {}\n  now:  narHash {}, configuration {}",
            earlier_content.nar_hash,
            earlier_content.config_digest,
            new_content.nar_hash,
            new_content.config_digest
        ),
        hint: BuildMismatchCode::Equivocation.hint(),
        system: statement.build.system,
        built_image: None,
        comparison: None,
        other_commit: None,
    }
}

/// A statement without its build time, run ID and contract vote, which differ in each run. The flags tell whether the
/// statement has them: a policy may require them.
pub(super) fn strip_run_details(statement: &Statement) -> (Statement, [bool; 3]) {
    let mut statement = statement.clone();
    let remarks = &mut statement.build.remarks;
    let present = [
        remarks.built_at.take().is_some(),
        remarks.invocation.take().is_some(),
        remarks.vote.take().is_some(),
    ];
    (statement, present)
}
