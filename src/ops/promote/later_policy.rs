//! Stops a promotion under an outdated policy, if the later policy objects to its plan (invariant 9).

use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::plan::later_policy::LaterPolicyCheck;
use quorate_verify::policy::{DecisionInput, Policy, Refusal};

use super::tag_write::TagWrite;
use super::{ApprovedImage, PromotionRun};

/// The policy of the default branch, if the policy of a promotion lacks some of its changes. It approves nothing.
pub(crate) struct LaterPolicy {
    pub(crate) policy: Policy,
    /// The name of the default branch.
    pub(crate) branch: String,
    /// How to repeat the request with this policy.
    pub(crate) hint: String,
}

impl PromotionRun<'_> {
    /// Fails if a tag would move to a release that the later policy withdraws, or that needs a vote that the later policy
    /// revokes.
    pub(super) fn check_with_later_policy(&self, writes: &[TagWrite]) -> Result<(), Error> {
        let Some(later) = self.request.later_policy else { return Ok(()) };

        for write in writes.iter().filter(|write| write.is_due()) {
            let ApprovedImage { approval, candidate, evidence } = &**write.target();
            let policy = self.context.policy;
            let input =
                DecisionInput { policy, candidate, evidence, now: clock::now(), expected: &self.expected };
            let tag = write.tag();
            let check = LaterPolicyCheck { later: &later.policy, input, approval, tag };

            let release =
                approval.version_for(tag).map_or_else(|| approval.digest().to_string(), ToString::to_string);
            if let Some(refusal) = check.find_withdrawal() {
                return Err(
                    later.to_error(&format!("withdraws {release}, to which `{tag}` would move"), &refusal)
                );
            }
            if let Some(refusal) = check.find_needed_revoked_votes() {
                return Err(later.to_error(&format!("revokes a vote that {release} needs"), &refusal));
            }
        }
        Ok(())
    }
}

impl LaterPolicy {
    fn to_error(&self, objection: &str, Refusal { reason, detail }: &Refusal) -> Error {
        Error::invalid_request(format!("the policy is outdated: `{}` {objection} ({reason})", self.branch))
            .caused_by(to_printable_line(detail))
            .hint(&self.hint)
    }
}
