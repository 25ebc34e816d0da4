//! The error and the remedies for an offer that `promote` refuses.

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::PromoteReport;
use quorate_report::publish::{OfferRefusal, OfferResult};
use quorate_report::status::Remedy;
use quorate_report::vote_command::VoteCommandSettings;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_types::reason::Reason;
use quorate_verify::policy::{Verdict, VerdictOutcome};

use super::PublishRun;

impl PublishRun<'_> {
    pub(super) fn describe_refusal(&self, offered: &Tag, mut report: PromoteReport) -> OfferResult {
        let request = self.request;
        let user_options = request.user_options.clone();
        report.vote_commands = VoteCommandSettings { user_options, ..report.vote_commands };

        let error = if has_only_votes_for_other_commits(&report.verdict) {
            other_commit_error(offered)
        } else {
            report.to_refusal_error(request.policy).with_user_options(&request.user_options)
        };
        let remedy = report.verdict.approval().is_none().then(|| self.advise_giving_up(offered, &report));
        OfferResult::Refused(Box::new(OfferRefusal { promotion: report, error, remedy }))
    }

    /// A withdrawal lists the images under the tag. If a public release has them too, it would end that release.
    fn advise_giving_up(&self, offered: &Tag, report: &PromoteReport) -> Remedy {
        let request = self.request;
        let digest = report.verdict.digest;
        let is_published = self.tags.public.list_images().any(|(_, image)| image == digest)
            || self.offers.iter().any(|offer| offer.is_published() && offer.digest() == Some(digest));

        let (detail, command) = if is_published {
            (
                format!(
                    "`{offered}` points to the image of another release, so do not withdraw it. Correct this tag in the build \
                     repository, or delete its git tag. This command shows the votes"
                ),
                PrintedCommand::new("inspect", request.build.at_digest(digest)),
            )
        } else {
            (
                format!("to give `{offered}` up, withdraw it. This command prints the lines for the policy"),
                PrintedCommand::new("policy withdraw", request.build.at_digest(digest)),
            )
        };
        Remedy { detail, command: request.user_options.format(command) }
    }
}

fn has_only_votes_for_other_commits(verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|platform| &platform.cells);
    matches!(verdict.outcome, VerdictOutcome::Short)
        && verdict.platforms.iter().all(|platform| platform.have == 0)
        && cells.any(|cell| cell.reason == Some(Reason::CommitUnexpected))
}

/// `promote` would report missing votes, because it does not know that its commit is from a git tag.
fn other_commit_error(offered: &Tag) -> Error {
    let message =
        format!("its git tag points to another commit than the votes state ({})", Reason::CommitUnexpected);
    Error::refusal(message).hint(format!(
        "if the git tag was moved by mistake, move it back. Otherwise, get the votes for its commit, and point `{offered}` \
         in the build repository to that image"
    ))
}
