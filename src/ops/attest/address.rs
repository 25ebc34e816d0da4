//! Lets a new vote join the votes of its release, if these name a former repository or source.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use quorate_clients::registry::{CollectedBundles, Registry, RegistryError};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{Bundle, NamedTrusts, Signer, Statement, StatementClaim};
use quorate_verify::policy::decision::address::{NewVote, ReleaseAddress};
use quorate_verify::policy::decision::vote::VoteGroup;
use quorate_verify::policy::{ImageEvidence, ImageRule, Policy};

use super::{AttestRequest, PreparedVote};
use crate::ops::context::ORIGIN_TIMEOUT;
use crate::ops::image_parts::{accepted_predicate_types, verify_any_bundle};

/// Gives all `votes` the address under which they count together with the existing votes. If there is none, it warns.
///
/// `load_trusts` is only called after a move, so the usual vote needs no further request.
pub(super) async fn join_existing_votes(
    registry: &Registry,
    request: &AttestRequest,
    votes: &mut [PreparedVote],
    (policy, signer): (Option<&Policy>, &Signer),
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
    warn: impl Fn(&str),
) {
    let Some(statement) = votes.first().map(|vote| vote.statement.clone()) else { return };
    let own_address = ReleaseAddress::of(&statement);

    let mut bundles: Vec<Vec<u8>> =
        votes.iter().flat_map(|vote| vote.attached_votes.bundles.clone()).collect();
    if let Some(policy) = policy {
        let mut failure = None;
        for read in fetch_votes_of_other_builders(registry, request, votes, policy).await {
            match read {
                Ok(found) => bundles.extend(found.bundles),
                Err(error) => failure = Some(error),
            }
        }
        if let Some(error) = failure {
            warn(&describe_unread_votes(&error.into()));
        }
    }
    let stated = list_stated_addresses(&bundles, &statement);

    let mut address = own_address.clone();
    let new_vote = policy.map(|policy| NewVote { policy, statement: &statement, signer });
    if let Some(new_vote) = new_vote {
        let mut evidence = ImageEvidence::default();
        if stated.iter().any(|stated| *stated != own_address)
            || has_several_addresses(new_vote.policy, request)
        {
            match load_trusts(new_vote.policy).await {
                Ok(trusts) => evidence = verify_bundles(&bundles, new_vote.policy, &trusts),
                Err(error) => warn(&describe_unread_votes(&error)),
            }
        }
        address = new_vote.choose_address(&evidence, clock::now());
    }

    // A dissent counts under every name that the policy accepts.
    if statement.claim == StatementClaim::Build
        && !stated.contains(&address)
        && let Some(theirs) = stated.iter().find(|theirs| !new_vote.is_some_and(|vote| vote.can_name(theirs)))
    {
        warn(&to_printable_line(&advise_on_other_address(&address, theirs, new_vote)));
    }

    if address != own_address {
        for vote in votes {
            vote.statement.name = address.repository.clone();
            vote.statement.build.source_uri.clone_from(&address.source);
        }
    }
}

/// Whether the policy shows that the project has moved, or has copies.
fn has_several_addresses(policy: &Policy, request: &AttestRequest) -> bool {
    let repository = &request.image.repository;
    let has_several = |rule: &&ImageRule| {
        rule.sources.len() > 1 || rule.accepted_names().iter().any(|name| name != repository)
    };
    policy.rules_for_repository(repository).iter().any(has_several)
}

/// The votes of all builders, from each repository that a check reads. A repository that cannot be read is an error
/// in the list, so that the others still count.
async fn fetch_votes_of_other_builders(
    registry: &Registry,
    request: &AttestRequest,
    votes: &[PreparedVote],
    policy: &Policy,
) -> Vec<Result<CollectedBundles, RegistryError>> {
    let own = &request.image.repository;
    let may_have_moved = has_several_addresses(policy, request);
    // The caller has already read the votes in `request.store`.
    if request.store == *own && !may_have_moved {
        return Vec::new();
    }

    let names = policy.rules_for_repository(own).into_iter().flat_map(ImageRule::accepted_names);
    let repositories: BTreeSet<_> = names.chain([own]).collect();
    let (slots, types) = (&policy.slots(), &accepted_predicate_types(policy, own));
    let impatient = &registry.with_deadline(registry.time_left().min(ORIGIN_TIMEOUT));

    let reads = repositories.into_iter().flat_map(|repository| {
        let registry = if repository == own { registry } else { impatient };
        votes.iter().map(move |vote| async move {
            let image = vote.subject.digest;
            let mut found = registry.collect_bundles(repository, image, slots, types).await?;
            if may_have_moved {
                found.bundles.extend(
                    registry.collect_unlisted_bundles(repository, image, slots, types).await?.bundles,
                );
            }
            Ok(found)
        })
    });
    join_all(reads.collect::<Vec<_>>()).await
}

/// The addresses in the votes for the release of `own`. They are not verified, so they only lead to a check or a warning.
fn list_stated_addresses(bundles: &[Vec<u8>], own: &Statement) -> BTreeSet<ReleaseAddress> {
    let group = VoteGroup::from_statement(own);
    let mut addresses = BTreeSet::new();
    for bundle in bundles.iter().filter_map(|bytes| Bundle::parse(bytes).ok()) {
        let statement = bundle.statement();
        if statement.claim == StatementClaim::Build && group.is_same_release(statement) {
            addresses.insert(ReleaseAddress::of(statement));
        }
    }
    addresses
}

fn verify_bundles(bundles: &[Vec<u8>], policy: &Policy, trusts: &NamedTrusts) -> ImageEvidence {
    let mut evidence = ImageEvidence::default();
    for attestation in bundles.iter().filter_map(|bytes| verify_any_bundle(bytes, policy, trusts).ok()) {
        attestation.add_to(&mut evidence);
    }
    evidence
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
) -> String {
    let quote =
        |source: &Option<String>| source.as_ref().map_or("none".to_owned(), |source| format!("`{source}`"));
    let (difference, field) = if own.repository == theirs.repository {
        (format!("the source {}, not {}", quote(&theirs.source), quote(&own.source)), "sources")
    } else {
        (format!("the repository `{}`, not `{}`", theirs.repository, own.repository), "names")
    };

    let advice = match new_vote {
        _ if own.source.is_some() != theirs.source.is_some() => {
            "Give all builders the same `--source-uri`".to_owned()
        }
        Some(vote) if own.source != theirs.source && vote.is_source_in_certificate() => {
            "A job can only sign its own source, so the other builders must vote again".to_owned()
        }
        Some(_) => format!(
            "If the project has moved, list both in `{field}` of the policy, and run the command again. If not, the other \
             builders must vote again"
        ),
        None => format!(
            "If the project has moved, add `--policy FILE` with a policy that lists both in `{field}`"
        ),
    };
    format!(
        "other votes for this commit name {difference}, so they do not count together with this vote. {advice}"
    )
}
