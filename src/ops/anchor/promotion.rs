//! The step of a promotion that writes or checks the release logs, before any tag moves.

use quorate_judge::context::JudgingContext;
#[cfg(feature = "anchor-evm")]
use quorate_judge::log_check::check_contracts;
use quorate_judge::log_check::{
    RegistryLogSource, ReleaseLogSource as _, check_release_logs, collect_repository_names,
};
use quorate_report::anchor::{LoggedReleaseReport, ReleaseLogAction};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Repository, Tag};
#[cfg(feature = "anchor-evm")]
use quorate_types::{error::ErrorKind, reason::Reason};
use quorate_verify::checked_release::{CheckedRelease, ReleaseLogCheck};
use quorate_verify::policy::{Policy, ReleaseLogRule, Verdict};
use quorate_verify::release_log::ReleaseLog;
use quorate_verify::release_log::check::ReleaseLogQuery;
use quorate_verify::release_log::protection::TagProtection;

use super::log_writer::{add_release, to_log_manifest};
use super::{ReleaseLogKeys, attach_verified_proofs, report_planned_entry, report_without_proof};

/// A promoted release, and the tags that its entries are to protect.
pub(crate) struct ReleaseLogRequest<'a> {
    pub(crate) verdict: &'a Verdict,
    /// The verdicts on further commits of the image that get an entry.
    pub(crate) other_commits: &'a [Verdict],
    pub(crate) subject: &'a Descriptor,
    pub(crate) moving_tags: Vec<MovingTag<'a>>,
    pub(crate) keys: Option<&'a ReleaseLogKeys>,
    /// Whether the promotion has copied the release from another repository.
    pub(crate) is_copy: bool,
    pub(crate) dry_run: bool,
}

/// A mutable tag, and the verdict on the release that gets it.
#[derive(Clone, Copy)]
pub(crate) struct MovingTag<'a> {
    pub(crate) tag: &'a Tag,
    pub(crate) verdict: &'a Verdict,
}

/// The state of the release logs when the tags move.
#[derive(Default)]
pub(crate) struct LoggedPromotion<'a> {
    pub(crate) entries: Vec<LoggedReleaseReport>,
    pub(crate) unprotected_tags: Vec<UnprotectedTag<'a>>,
    pub(crate) warnings: Vec<String>,
}

/// A tag whose rollback one log may not reveal.
pub(crate) struct UnprotectedTag<'a> {
    pub(crate) moving: MovingTag<'a>,
    pub(crate) log: String,
    pub(crate) gap: ProtectionGap,
}

/// Why a log gets no entry for a tag.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ProtectionGap {
    NoKey,
    /// Only an attached proof shows that the log has the release.
    UnreadLog,
    NoFittingRef,
}

/// Makes sure that a release is in the logs of the policy. Adds it if keys are given, and otherwise checks that it is there.
/// Also returns the permission to move tags. A dry run that only plans its entries gets none.
///
/// # Errors
/// If a log could not be written, or lacks the release. The error is awaitable if a contract has not counted it yet.
pub(crate) async fn ensure_release_logged<'a>(
    context: &JudgingContext<'_>,
    request: &ReleaseLogRequest<'a>,
) -> Result<(LoggedPromotion<'a>, Option<CheckedRelease>), Error> {
    let ReleaseLogRequest { verdict, other_commits, subject, dry_run, .. } = *request;
    let policy = context.policy;
    let log_rules = policy.release_logs_for(&verdict.repository);
    let mut check = ReleaseLogCheck::new(verdict.clone());

    // Contracts are checked first: the log gets a release only when its tags can move.
    let mut logged = LoggedPromotion::default();
    #[cfg(feature = "anchor-evm")]
    if !policy.contracts_for(&verdict.repository).is_empty() {
        match (require_counted_by_contracts(context, verdict).await, dry_run) {
            (Ok(_), true) => {}
            // Jobs wait for the votes with a dry run, and only then send the transaction.
            (Err(error), true) => logged.warnings.push(describe_planned_stop(&error)),
            (counted, false) => check.counted_contracts = counted?,
        }
    }

    match request.keys {
        _ if log_rules.is_empty() => {}
        None => Box::pin(logged.check_without_keys(context, request)).await?,
        Some(keys) if dry_run => {
            for log_rule in log_rules {
                let (entry, log) =
                    Box::pin(keys.plan_log_entry(context, log_rule, verdict, other_commits)).await?;
                logged.entries.push(entry);
                logged.protect_tags(context, request, log_rule, log).await?;
            }
            return Ok((logged, None));
        }
        Some(keys) => {
            let mut logs = Vec::new();
            for verdict in other_commits.iter().chain([verdict]) {
                let (entries, written) =
                    keys.add_to_all_logs(&context.registry, policy, verdict, subject).await?;
                logged.entries.extend(entries);
                logs = written;
            }
            for (log_rule, log) in log_rules.into_iter().zip(logs) {
                logged.protect_tags(context, request, log_rule, log).await?;
            }
        }
    }

    check.entries = logged.entries.iter().map(|report| report.entry.clone()).collect();
    Ok((logged, check.to_checked_release(policy)))
}

impl<'a> LoggedPromotion<'a> {
    /// Requires the release in each log, and gives a copy the proofs of that.
    async fn check_without_keys(
        &mut self,
        context: &JudgingContext<'_>,
        request: &ReleaseLogRequest<'a>,
    ) -> Result<(), Error> {
        let verdict = request.verdict;
        let source = RegistryLogSource::new(context);
        self.entries = require_log_entries(&source, verdict).await?;

        let names = collect_repository_names(context.policy, verdict);
        let mut proofs = Vec::new();
        for log_rule in context.policy.release_logs_for(&verdict.repository) {
            let Ok(log) = source.fetch_log(log_rule, false).await else {
                for moving in &request.moving_tags {
                    self.record_gap(*moving, log_rule, ProtectionGap::UnreadLog);
                }
                continue;
            };
            proofs.extend(
                log.find_index(verdict.digest, &names).and_then(|index| log.inclusion_proof(index as u64)),
            );
            self.protect_tags(context, request, log_rule, ReleaseLog::clone(&log)).await?;
        }

        if request.is_copy
            && let Err(error) = attach_verified_proofs(context, verdict, request.subject, &proofs).await
        {
            // A registry that never takes such an artifact must not stop the release.
            if error.is_awaitable() {
                return Err(error);
            }
            self.warnings.push(format!(
                "`verify` of the copy needs the registry of the release log, because its proof could not be attached: {}",
                error.to_string_with_causes()
            ));
        }
        Ok(())
    }

    /// Adds the entries that `log` lacks for the moving tags, if the request has its key.
    async fn protect_tags(
        &mut self,
        context: &JudgingContext<'_>,
        request: &ReleaseLogRequest<'a>,
        log_rule: &ReleaseLogRule,
        mut log: ReleaseLog,
    ) -> Result<(), Error> {
        let keys = request.keys.filter(|keys| keys.find_key(log_rule).is_some());
        let agreement = context.policy.agreement(&request.verdict.repository);

        for &moving in &request.moving_tags {
            let protection = ReleaseLogQuery::new(context.policy, log_rule, moving.verdict)
                .find_tag_protection(&log, moving.tag);
            match (protection, keys) {
                (None | Some(TagProtection::Logged), _) => {}
                (Some(TagProtection::NoFittingRef), _) => {
                    self.record_gap(moving, log_rule, ProtectionGap::NoFittingRef);
                }
                (Some(TagProtection::NeedsEntry(_)), None) => {
                    self.record_gap(moving, log_rule, ProtectionGap::NoKey);
                }
                (Some(TagProtection::NeedsEntry(release)), Some(_)) if request.dry_run => {
                    add_release(&mut log, &release, log_rule, agreement)?;
                    to_log_manifest(&log, log_rule)?;
                    self.entries.push(report_planned_entry(log_rule));
                }
                (Some(TagProtection::NeedsEntry(release)), Some(keys)) => {
                    let (entry, written) =
                        keys.add_entry(&context.registry, log_rule, &release, agreement).await?;
                    self.entries.push(entry);
                    log = written;
                }
            }
        }
        Ok(())
    }

    fn record_gap(&mut self, moving: MovingTag<'a>, log_rule: &ReleaseLogRule, gap: ProtectionGap) {
        self.unprotected_tags.push(UnprotectedTag { moving, log: log_rule.key().name().to_owned(), gap });
    }
}

/// The addresses of the contracts, which must all have counted the votes.
#[cfg(feature = "anchor-evm")]
async fn require_counted_by_contracts(
    context: &JudgingContext<'_>,
    verdict: &Verdict,
) -> Result<Vec<String>, Error> {
    let source = RegistryLogSource::new(context);
    let counted = match check_contracts(&source, context.policy, verdict.clone()).await {
        Ok(counted) => counted,
        Err(error) if error.kind() == ErrorKind::Undecided => return Err(error.into_awaitable()),
        Err(error) => return Err(error),
    };

    if let Some(log) = counted.unreachable_logs.first() {
        return Err(log_unavailable_error(log));
    }
    if let Some(refusal) = counted.verdict.refusals.first() {
        let why = format!("{} ({})", refusal.detail, refusal.reason);
        let error =
            Error::invalid_request(why).hint("send the transaction that `quorate anchor transaction` prints");
        return Err(if refusal.reason == Reason::AnchorMissing { error.into_awaitable() } else { error });
    }
    Ok(counted.counted_contracts)
}

/// The warning of a dry run for an error that would stop the real run.
#[cfg(feature = "anchor-evm")]
fn describe_planned_stop(error: &Error) -> String {
    let cause = error.to_string_with_hints();
    quorate_types::text::to_printable_line(&format!(
        "without `--dry-run`, this promotion would stop: {cause}"
    ))
}

/// The entries of a release that every log of the policy must have already.
async fn require_log_entries(
    source: &RegistryLogSource<'_>,
    verdict: &Verdict,
) -> Result<Vec<LoggedReleaseReport>, Error> {
    let checked = check_release_logs(source, source.context.policy, None, verdict.clone()).await?;
    if let Some(log) = checked.unreachable_logs.first() {
        return Err(log_unavailable_error(log));
    }
    if let Some(refusal) = checked.verdict.refusals.first() {
        let mut hint =
            "the policy requires this before tags move: add it with `--release-log-key KEY`, the key of the log".to_owned();
        if is_build_repository_of_log(source.context.policy, &verdict.repository) {
            hint.push_str(". If a publisher has that key, list only your public repositories in `images` of `[[anchor]]` instead");
        }
        return Err(Error::invalid_request(format!("{} ({})", refusal.detail, refusal.reason)).hint(hint));
    }

    Ok(checked
        .entries
        .into_iter()
        .map(|entry| report_without_proof(entry, ReleaseLogAction::Already))
        .collect())
}

/// Whether a log of `repository` is stored in another repository, which takes its releases from there.
fn is_build_repository_of_log(policy: &Policy, repository: &Repository) -> bool {
    let stores = policy.release_logs_for(repository).into_iter().map(|log| &log.reference().repository);
    let mut rules =
        stores.filter(|store| *store != repository).flat_map(|store| policy.rules_for_repository(store));
    rules.any(|rule| rule.accepted_names().contains(repository))
}

fn log_unavailable_error(log: &str) -> Error {
    let why = format!("`{log}` cannot be reached, and the policy requires this release there");
    Error::outage(why).hint("run the same command again when it is available")
}
