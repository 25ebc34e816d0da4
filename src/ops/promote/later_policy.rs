//! Stops a promotion under an outdated policy, if the later policy objects to its plan (invariant 9).

use std::collections::BTreeMap;

use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::plan::later_policy::LaterPolicyCheck;
use quorate_verify::policy::{DecisionInput, Policy, Refusal};

use super::tag_state::TagWrite;
use super::{ApprovedImage, PromotionRun};

/// The policy of the default branch, if the policy of a promotion lacks some of its changes. It approves nothing.
pub(crate) struct LaterPolicy {
    /// The policy by the name of its branch. If the local and the remote branch have diverged, each can object.
    pub(crate) by_branch: BTreeMap<String, Policy>,
    /// How to repeat the request with this policy.
    pub(crate) hint: String,
}

impl PromotionRun<'_> {
    /// Fails if a tag would move to a release that the later policy withdraws, or that needs a vote that the later policy
    /// revokes.
    pub(super) fn check_with_later_policy(&self, writes: &[TagWrite]) -> Result<(), Error> {
        let Some(later) = self.request.later_policy else { return Ok(()) };

        for write in writes.iter().filter(|write| write.is_due()) {
            for (branch, policy) in &later.by_branch {
                if let Some((objection, Refusal { reason, detail })) = self.find_objection(policy, write) {
                    let problem = format!("the policy is outdated: `{branch}` {objection} ({reason})");
                    return Err(Error::invalid_request(problem)
                        .caused_by(to_printable_line(&detail))
                        .hint(&later.hint));
                }
            }
        }
        Ok(())
    }

    fn find_objection(&self, later: &Policy, write: &TagWrite) -> Option<(String, Refusal)> {
        let ApprovedImage { approval, candidate, evidence } = &**write.target();
        let policy = self.context.policy;
        let input =
            DecisionInput { policy, candidate, evidence, now: clock::now(), expected: &self.expected };
        let tag = write.tag();
        let check = LaterPolicyCheck { later, input, approval, tag };

        let release =
            approval.version_for(tag).map_or_else(|| approval.digest().to_string(), ToString::to_string);
        if let Some(refusal) = check.find_withdrawal() {
            return Some((format!("withdraws {release}, to which `{tag}` would move"), refusal));
        }
        Some((format!("revokes a vote that {release} needs"), check.find_needed_revoked_votes()?))
    }
}
