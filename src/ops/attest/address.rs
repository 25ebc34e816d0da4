//! Lets a new vote join the votes of its release, if these name a former repository or source.

use std::collections::BTreeSet;

use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{NamedTrusts, Signer, Statement, StatementClaim};
use quorate_verify::policy::decision::address::{NewVote, ReleaseAddress};
use quorate_verify::policy::decision::vote::VoteGroup;
use quorate_verify::policy::{ImageEvidence, Policy};

use super::existing_votes::{ExistingVotes, has_several_addresses};
use super::prepared_vote::PreparedVote;
use super::request::VoteRequest;
use super::uncounted_votes::SOURCE_URI_ADVICE;

/// Gives all `votes` the address under which they count together with the existing votes. If there is none, it warns.
///
/// `load_trusts` is only called after a move, so the usual vote needs no further request.
pub(super) async fn join_existing_votes(
    request: &VoteRequest,
    votes: &mut [PreparedVote],
    existing: &ExistingVotes,
    policy: Option<&Policy>,
    signer: &Signer,
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
    messages: &impl Messages,
) {
    let Some(statement) = votes.first().map(|vote| vote.statement.clone()) else { return };
    let own_address = ReleaseAddress::of(&statement);

    if let Some(error) = &existing.failure {
        messages.warn(&describe_unread_votes(error));
    }
    let stated = list_stated_addresses(&existing.list_statements(), &statement);

    let mut address = own_address.clone();
    let new_vote = policy.map(|policy| NewVote { policy, statement: &statement, signer });
    if let Some(new_vote) = new_vote {
        let mut evidence = ImageEvidence::default();
        if stated.iter().any(|stated| *stated != own_address)
            || has_several_addresses(new_vote.policy, request)
        {
            match load_trusts(new_vote.policy).await {
                Ok(trusts) => evidence = existing.verify(new_vote.policy, &trusts),
                Err(error) => messages.warn(&describe_unread_votes(&error)),
            }
        }
        address = new_vote.choose_address(&evidence, clock::now());
    }

    // A dissent counts under every name that the policy accepts.
    if statement.claim == StatementClaim::Build
        && !stated.contains(&address)
        && let Some(theirs) = stated.iter().find(|theirs| !new_vote.is_some_and(|vote| vote.can_name(theirs)))
    {
        messages.warn(&to_printable_line(&advise_on_other_address(&address, theirs, new_vote, signer)));
    }

    if address != own_address {
        for vote in votes {
            vote.statement.name = address.repository.clone();
            vote.statement.build.source_uri.clone_from(&address.source);
        }
    }
}

/// The addresses in the votes for the release of `own`. They are not verified, so they only lead to a check or a warning.
fn list_stated_addresses(statements: &[Statement], own: &Statement) -> BTreeSet<ReleaseAddress> {
    let group = VoteGroup::from_statement(own);
    let is_vote_for_release =
        |statement: &&Statement| statement.claim == StatementClaim::Build && group.is_same_release(statement);
    statements.iter().filter(is_vote_for_release).map(ReleaseAddress::of).collect()
}

fn describe_unread_votes(error: &Error) -> String {
    format!(
        "the votes of other builders cannot be checked: {}. If they name another repository or source, run the command again",
        error.to_string_with_causes()
    )
}

/// The warning for a vote that cannot take the address of the other votes.
fn advise_on_other_address(
    own: &ReleaseAddress,
    theirs: &ReleaseAddress,
    new_vote: Option<NewVote<'_>>,
    signer: &Signer,
) -> String {
    let quote =
        |source: &Option<String>| source.as_ref().map_or("none".to_owned(), |source| format!("`{source}`"));
    let (difference, field) = if own.repository == theirs.repository {
        (format!("the source {}, not {}", quote(&theirs.source), quote(&own.source)), "sources")
    } else {
        (format!("the repository `{}`, not `{}`", theirs.repository, own.repository), "names")
    };

    let may_be_alias = own.source != theirs.source && matches!(signer, Signer::Key(_));
    let alias = if may_be_alias { format!("{SOURCE_URI_ADVICE}. ") } else { String::new() };
    let advice = match new_vote {
        _ if own.source.is_some() != theirs.source.is_some() => {
            "Give all builders the same `--source-uri`".to_owned()
        }
        Some(vote) if own.source != theirs.source && vote.is_source_in_certificate() => {
            "A job can only sign its own source, so the other builders must vote again".to_owned()
        }
        Some(_) => {
            let change = remind_of_changed_policy(&format!("list both in `{field}` of the policy"));
            format!(
                "{alias}If the project has moved, {change}, and run the command again. Otherwise, the other builders must vote again"
            )
        }
        None => format!(
            "{alias}If the project has moved, add `--policy FILE` with a policy that lists both in `{field}`"
        ),
    };
    format!(
        "other votes for this commit name {difference}, so they do not count together with this vote. {advice}"
    )
}
