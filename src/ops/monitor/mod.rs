//! `monitor`: reads transparency logs, and reports signatures of builders that no release or record accounts
//! for.

mod log_scan;
mod log_search;
mod request;
mod signatures;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use jiff::SignedDuration;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_report::monitor::{LogScanOutcome, LogScanReport, MonitorReport};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::{AcceptedSigner, NamedTrusts};
use quorate_verify::monitor::state::MAX_OPEN_SIGNATURES;
use quorate_verify::monitor::{BuilderWatchList, MonitorState, OpenSignature};
use quorate_verify::policy::Policy;
use quorate_verify::policy::model::builder::Revocation;

use self::log_scan::TransparencyLogScan;
pub(crate) use self::request::MonitorRequest;
use self::signatures::{self as audit_signatures, SearchFailures};
use quorate_judge::context::{JudgingContext, VotePurpose};

/// The time between searches for a signature that was not found. Each search reads all images.
const SEARCH_AGAIN_AFTER: SignedDuration = SignedDuration::from_hours(1);
/// A log that does not respond is an error until this time after the end of its key. Later, it counts as switched off.
const LOG_SWITCHED_OFF_AFTER: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Reads the new entries of every log, and accounts for the signatures of builders.
pub(crate) async fn monitor_logs(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    votes_from: &[Repository],
    request: &MonitorRequest,
) -> (MonitorState, MonitorReport) {
    registry.announce_registries(policy, votes_from.iter().chain(&request.places));
    let context = &JudgingContext::new(registry, policy, trusts, votes_from, VotePurpose::Check);
    let (monitored_logs, unsupported_logs) = context.trusts.monitored_logs();
    let service = ServiceClient::with_client(registry.http());
    let watch = Arc::new(BuilderWatchList::new(context.policy));

    let previous_state = request.state.clone().unwrap_or_default();
    let mut state = previous_state.clone();
    let start = clock::now();
    let last_run = request.state.as_ref().map_or(start, |state| state.time);
    // The logs get three quarters of the time. The rest is for reading images.
    let read_until = Instant::now() + registry.time_left() / 4 * 3;
    let recently = last_run.max(start - LOG_SWITCHED_OFF_AFTER);

    let mut logs: Vec<LogScanReport> = unsupported_logs
        .into_iter()
        .filter(|name| context.trusts.is_log_valid_between(name, recently, start))
        .map(|name| {
            LogScanReport::from_read_error(name, &Error::undecided("the type of its key is not supported"))
        })
        .collect();

    let mut skipped_as_v1 = Vec::new();
    for log in &monitored_logs {
        let is_key_expired = log.valid_until().is_some_and(|until| until < start);
        // Entries after the key's expiry do not count, and earlier entries were already read.
        if log.valid_until().is_some_and(|until| until < last_run) {
            continue;
        }

        let shares_key =
            monitored_logs.iter().any(|other| other.id() == log.id() && other.name() != log.name());
        let scan = TransparencyLogScan {
            log,
            watch: &watch,
            context,
            request,
            last_run,
            read_until,
            is_key_expired,
            shares_key,
        };
        match scan.scan_all_trees(&service, &mut state).await {
            Ok(Some(read)) => logs.extend(read),
            Ok(None) => skipped_as_v1.push(log.name()),
            // The key of a new log is published before the log starts (rekor-tiles, `SHARDING.md`).
            Err(_) if log.valid_from().is_some_and(|since| since > start) => {}
            // The log was switched off.
            Err(_)
                if log
                    .valid_until()
                    .is_some_and(|until| start.duration_since(until) > LOG_SWITCHED_OFF_AFTER) => {}
            Err(error) => logs.push(LogScanReport::from_read_error(log.name(), &error)),
        }
    }

    if logs.is_empty() {
        let error = Error::undecided("the policy accepts only a Rekor v2, and no log responds as one")
            .hint("check the address of the log, or set it with `--log-url NAME=URL`");
        logs.extend(skipped_as_v1.into_iter().map(|name| LogScanReport::from_read_error(name, &error)));
    }

    let (accounted, SearchFailures { mut errors, denials }) =
        account_for_signatures(context, request, &mut state.open).await;
    let now = clock::now();

    // The time only advances if every log was read completely and is consistent.
    let is_complete = |log: &LogScanReport| {
        matches!(log.progress, LogScanOutcome::Read | LogScanOutcome::Searched | LogScanOutcome::Begun)
    };
    if request.state.is_none() || logs.iter().all(is_complete) {
        state.time = start;
    }

    let mut new_signatures = Vec::new();
    if state.open.len() > MAX_OPEN_SIGNATURES {
        // Restore the earlier position, so that the next run reads the dropped signatures again.
        let known: BTreeSet<_> =
            previous_state.open.iter().map(|open| (open.log.clone(), open.index)).collect();
        let is_known = |open: &OpenSignature| known.contains(&(open.log.clone(), open.index));
        (state.open, new_signatures) = state.open.into_iter().partition(is_known);
        new_signatures.truncate(MAX_OPEN_SIGNATURES);
        state.trees.clone_from(&previous_state.trees);
        state.searched.clone_from(&previous_state.searched);
        state.time = last_run;
        errors.push(
            Error::undecided(format!("more than {MAX_OPEN_SIGNATURES} signatures are not accounted for")).hint(
                "the next run reads the new entries again; `--signature-list` accounts for many signatures at once",
            ),
        );
    }

    let report = MonitorReport {
        time: now,
        policy: context.policy.digest(),
        logs,
        open: state
            .open
            .iter()
            .chain(&new_signatures)
            .map(|open| (open.status(now, request.patience), open.clone()))
            .collect(),
        operators: context.policy.builders().iter().map(|b| (b.name.clone(), b.operator.clone())).collect(),
        left_out: state.left_out,
        first: request.first,
        accounted,
        denied_repositories: denials.keys().cloned().collect(),
        trouble: errors.into_iter().chain(denials.into_values()).collect(),
    };
    (state, report)
}

/// Removes the signatures that are accounted for from `signatures`. Returns their number, and the failures of the
/// search.
async fn account_for_signatures(
    context: &JudgingContext<'_>,
    request: &MonitorRequest,
    signatures: &mut Vec<OpenSignature>,
) -> (usize, SearchFailures) {
    let open_count = signatures.len();
    signatures
        .retain(|open| !request.record.contains(open.signed) && !is_signer_revoked(context.policy, open));

    let now = clock::now();
    let is_due = |open: &OpenSignature| {
        open.last_search.is_none_or(|last_search| now.duration_since(last_search) >= SEARCH_AGAIN_AFTER)
    };
    let mut failures =
        audit_signatures::remove_corroborated_signatures(context, &request.places, signatures, &is_due).await;

    let is_newly_missing = |open: &OpenSignature| {
        open.image.is_none() && open.last_search.is_some_and(|last_search| last_search >= now)
    };
    if failures.errors.is_empty() && signatures.iter().any(is_newly_missing) {
        tokio::time::sleep(request.settle).await;
        failures = audit_signatures::remove_corroborated_signatures(
            context,
            &request.places,
            signatures,
            &is_newly_missing,
        )
        .await;

        let missing = signatures.iter_mut().filter(|open| is_newly_missing(open));
        if !failures.errors.is_empty() {
            // A signature only counts as missing after two complete searches.
            missing.for_each(|open| open.last_search = None);
        } else if !failures.denials.is_empty() {
            // The next run must search again: it may have a login, and the state does not store the denials.
            missing.for_each(|open| open.last_search = Some(now - SEARCH_AGAIN_AFTER));
        }
    }

    (open_count - signatures.len(), failures)
}

/// Whether a revocation prevents the signature from counting. The signing time of a key is unknown here, so a
/// key must be revoked as `compromised`.
fn is_signer_revoked(policy: &Policy, open: &OpenSignature) -> bool {
    let builders = policy.builders().iter().filter(|builder| builder.name == open.builder);
    let mut credentials = builders.flat_map(|builder| &builder.credentials);
    credentials.any(|credential| {
        let is_revoked = match credential.may_sign {
            AcceptedSigner::Key(_) => credential.revoked == Revocation::Compromised,
            AcceptedSigner::Certificate(_) => credential.revoked.is_revoked_at(open.since),
        };
        is_revoked && credential.may_sign.to_string() == open.signer
    })
}
