//! `--record` needs the approval of `verify`. cosign and Kyverno count no votes, and accept a record under any tag.

use quorate_report::verdict::describe_refusal;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_verify::policy::requested_quorum::find_higher_quorum_of_verify;
use quorate_verify::policy::{Approval, ImageEvidence, ImageUnderCheck, ReleaseExpectations, decide};

use super::run::PromotionRun;
use super::warnings::{EXPIRED_VOTES, RENEWAL_ADVICE};

impl PromotionRun<'_> {
    /// With `--record`: fails if the votes are too old for `verify`, or if a release only has the quorum of a lower environment,
    /// which `--environment` does not name.
    pub(super) fn check_quorum_of_record(
        &self,
        approval: &Approval,
        candidate: &ImageUnderCheck,
        evidence: &ImageEvidence,
    ) -> Result<(), Error> {
        if self.request.record_signer.is_none() {
            return Ok(());
        }

        let policy = self.context.policy;
        let commit = Some(approval.commit().clone());
        let expected = ReleaseExpectations { commit, ..ReleaseExpectations::default() };
        let verdict = decide(policy, candidate, evidence, clock::now(), &expected);
        if verdict.approval().is_some() {
            return Ok(());
        }

        let problem = format!("{} gets no record, because `verify` refuses it", approval.digest());
        if verdict.has_expired_quorum() {
            return Err(Error::invalid_request(problem).caused_by(EXPIRED_VOTES).hint(format!(
                "cosign and Kyverno would accept the record for ever. {RENEWAL_ADVICE}, or leave out `--record`"
            )));
        }

        let needed = find_higher_quorum_of_verify(policy, approval.repository(), &[])
            .filter(|needed| approval.quorum() < needed.quorum && self.expected.environment.is_none());
        let Some(needed) = needed else { return Ok(()) };
        Err(Error::invalid_request(problem).caused_by(describe_refusal(&verdict)).hint(format!(
            "cosign and Kyverno would accept the record under any tag. Leave out `--record`, or wait for the votes with \
             `--environment {} --wait 1h`. To sign for the lower quorum, add `--environment {}`, and use another key or \
             workflow than for releases",
            needed.environment.as_deref().unwrap_or("NAME"),
            approval.environment().unwrap_or("NAME")
        )))
    }
}
