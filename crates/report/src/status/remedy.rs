//! A problem together with the command that fixes it.

use quorate_types::oci::Reference;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_verify::policy::alarms::RemedyRank;
use quorate_verify::policy::decision::withdrawn_images::SafeWithdrawal;

use crate::printed_command::{PrintedCommand, UserOptions};

/// A command that is only right under a condition that `status` cannot check.
#[derive(Clone)]
pub struct Remedy {
    pub detail: String,
    pub command: String,
    pub rank: RemedyRank,
}

impl Remedy {
    pub fn new(detail: String, command: String) -> Self {
        Self { detail, command, rank: RemedyRank::Usual }
    }

    /// The remedies for people: the one that most readers need comes last. In JSON, the steps that lose nothing come first.
    pub fn sort_for_reading(remedies: &[Self]) -> Vec<&Self> {
        let mut sorted: Vec<_> =
            remedies.iter().filter(|remedy| remedy.rank != RemedyRank::Needless).collect();
        sorted.sort_by_key(|remedy| remedy.rank);
        sorted
    }

    /// The command for a withdrawal. `lead` states when to withdraw `image`.
    pub fn withdrawal(
        lead: &str,
        withdrawal: SafeWithdrawal,
        image: &Reference,
        options: &UserOptions,
    ) -> Self {
        let (effect, command) = match withdrawal {
            SafeWithdrawal::Images => {
                ("edits the policy", options.format(PrintedCommand::new("policy withdraw", image)))
            }
            SafeWithdrawal::Index(index) => (
                "prints the lines for the policy. They only list the index, so that other releases with its images stay approved",
                format!(r#"printf '\n[[image.withdrawn]]\nconfigs = ["{index}"]\nreason = "withdrawn"\n'"#),
            ),
        };
        Self::new(remind_of_changed_policy(&format!("{lead}. This command {effect}")), command)
    }
}
