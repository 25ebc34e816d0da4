//! A rollback must not wait for the review of its withdrawal. So it works with a changed policy in the checkout, if that policy
//! approves its target too.

use quorate_clients::registry::Registry;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_report::verdict::describe_refusal;
use quorate_types::error::Error;

use super::steps::PromoteSettings;
use crate::cli::policy_loader::LoadedPolicy;
use crate::cli::session::CommandSession;
use crate::ops::promote::{PromoteArguments, PromoteRequest, preview_promotion};

impl PromoteSettings<'_> {
    pub(super) async fn check_unmerged_policies(
        &self,
        loaded: &LoadedPolicy,
        request: &PromoteRequest<'_>,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<(), Error> {
        let arguments = PromoteArguments {
            to: request.to.clone(),
            commit: request.commit.clone(),
            git_ref: request.git_ref.clone(),
            tags: request.tags.clone(),
            raised_quorum: request.raised_quorum.clone(),
            ..PromoteArguments::new(request.image.clone())
        };

        for (change, policy) in self.policy.read_unmerged_policies(loaded).await? {
            let trusts = self.trust.load_policy_trusts(&policy, &loaded.source, registry, session).await?;
            let context = JudgingContext::new(
                registry,
                &policy,
                &trusts,
                &request.votes_from,
                VotePurpose::LastingResult,
            );
            let verdict = Box::pin(preview_promotion(&context, &arguments)).await?.verdict;
            if verdict.approval().is_none() {
                return Err(Error::invalid_request(format!(
                    "{change}, and with them, the policy refuses `{}`",
                    request.image
                ))
                .caused_by(describe_refusal(&verdict))
                .hint("roll back to a release that both policies approve, or undo these changes"));
            }
            session.print_note(&format!(
                "{change}. They approve this release too, and apply after you have merged them"
            ));
        }
        Ok(())
    }
}
