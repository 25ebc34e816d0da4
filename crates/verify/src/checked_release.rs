//! The result of the complete check: the votes approve an image, and the release logs and contracts of the policy have it.
//!
//! A verdict only covers the votes. The program admits an image, or writes a release tag, only with a [`CheckedRelease`].

use quorate_types::oci::{Digest, Repository};

use crate::policy::{ContractRule, Policy, Verdict};
use crate::release_log::log::ReleaseLogEntry;

/// The result of the release log check.
pub struct ReleaseLogCheck {
    /// The verdict, refused if a log or a contract requires that.
    pub verdict: Verdict,
    /// The entry of the release in each log.
    pub entries: Vec<ReleaseLogEntry>,
    /// The contracts that have counted the votes, by [`format_contract_address`].
    pub counted_contracts: Vec<String>,
    /// Logs and contracts that could not be reached, if the policy approves images in that case.
    pub unreachable_logs: Vec<String>,
}

/// An image that has passed every check of the policy. Only [`ReleaseLogCheck::to_checked_release`] creates it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckedRelease {
    repository: Repository,
    digest: Digest,
}

impl ReleaseLogCheck {
    /// The result before any log or contract was read.
    pub fn new(verdict: Verdict) -> Self {
        Self { verdict, entries: Vec::new(), counted_contracts: Vec::new(), unreachable_logs: Vec::new() }
    }

    /// The release, if the verdict approves it, and this check has a result for each log and contract of the policy.
    pub fn to_checked_release(&self, policy: &Policy) -> Option<CheckedRelease> {
        let approval =
            self.verdict.approval().filter(|approval| approval.policy_digest() == policy.digest())?;
        let repository = approval.repository();
        let is_unreachable = |name: &str| self.unreachable_logs.iter().any(|unreachable| unreachable == name);

        let has_all_logs = policy.release_logs_for(repository).iter().all(|log| {
            let name = log.key().name();
            self.entries.iter().any(|entry| entry.log == name) || log.may_be_missed && is_unreachable(name)
        });
        let has_all_contracts = policy.contracts_for(repository).iter().all(|contract| {
            let address = format_contract_address(contract);
            self.counted_contracts.contains(&address) || contract.may_be_missed && is_unreachable(&address)
        });

        (has_all_logs && has_all_contracts)
            .then(|| CheckedRelease { repository: repository.clone(), digest: approval.digest() })
    }
}

impl CheckedRelease {
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    pub fn digest(&self) -> Digest {
        self.digest
    }
}

/// The address of a contract, as reports show it.
pub fn format_contract_address(contract: &ContractRule) -> String {
    format!("0x{}", data_encoding::HEXLOWER.encode(&contract.address))
}
