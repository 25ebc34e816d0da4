//! Signs the result of a build, with the code of `attest`.

use quorate_clients::registry::is_denied;
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::mirror::GitMirror;
use quorate_report::attest::{AttestOutcome, SignedVoteReport};
use quorate_report::rebuild::{RebuildRow, RebuildStatus};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::Digest;
use quorate_types::reason::{BuildMismatchCode, Reason};
use quorate_verify::attestation::{BuildContent, BuildPredicate, BuildRemarks};
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::decision::vote::{predict_signer_rejection, predict_vote_rejection};
use quorate_verify::policy::own_vote::OwnVoteRejection;

use super::RebuildRun;
use crate::ops::attest::{VoteOptions, VoteRequest, needs_contract_signature};

/// A registry can cause these by withholding a blob, so they are no finding. A blob without its digest is an error.
const FAILED_DOWNLOADS: [&str; 2] =
    [BuildMismatchCode::ConfigAbsent.code(), BuildMismatchCode::LayerAbsent.code()];
/// These prove that the layers have other content than the build. A refused packing does not.
const OTHER_CONTENT: [&str; 2] =
    [BuildMismatchCode::LayerDiffers.code(), BuildMismatchCode::LayersDiffer.code()];

const OTHER_NAR_HASH_HINT: &str = "let all builders vote for the same output. If the verifiers have `agree = \"image\"`, or a waiver \
    for that vote, review the policy and name your copy with `--policy FILE`";

impl RebuildRun<'_> {
    /// A run without work would not show that the policy has revoked this builder's key.
    pub(super) fn warn_of_revoked_key(&self) {
        if let Some(key) = &self.voter.key
            && let Some((reason, _)) =
                predict_signer_rejection(self.context.policy, &key.clone().into(), clock::now())
            && is_revocation(reason)
        {
            self.messages
                .warn(&format!("the policy has revoked this builder's key ({reason}): use a new `--key`"));
        }
    }

    /// The statement for a job. The caller adds the result.
    pub(super) async fn prepare_statement(
        &self,
        job: &RebuildJob,
        mirror: &GitMirror,
    ) -> Result<BuildPredicate, Error> {
        let flake_folder = self.machine.as_ref().map(|machine| machine.find_flake_folder(job));
        let flake_lock = mirror.flake_lock_digest(&job.commit, &flake_folder.unwrap_or_default()).await;
        let build = BuildPredicate {
            commit: job.commit.clone(),
            system: job.system,
            // A placeholder until the build has a result.
            content: BuildContent { nar_hash: NarHash::from_bytes([0; 32]), config_digest: Digest::of(b"") },
            builder: self.voter.name.clone(),
            sequence: self.voter.sequence.unwrap_or(job.committer_time),
            source_uri: job.source_uri.clone(),
            git_ref: Some(job.git_ref.clone()),
            target: job.target.clone(),
            remarks: BuildRemarks {
                built_at: Some(clock::now()),
                flake_lock_hash: flake_lock.map(|digest| digest.to_string()),
                ..self.voter.remarks.clone()
            },
        };
        build
            .to_predicate()
            .map_err(|why| Error::invalid_request(format!("the vote would be invalid: {why}")))?;
        Ok(build)
    }

    /// Why the policy would not count the vote. Then nothing is built.
    pub(super) fn predict_rejection(
        &self,
        job: &RebuildJob,
        build: &BuildPredicate,
    ) -> Option<(Reason, String)> {
        let (policy, key) = (self.context.policy, self.voter.key.as_ref());
        predict_vote_rejection(policy, &job.repository, build, key)
            .or_else(|| predict_signer_rejection(policy, &key?.clone().into(), clock::now()))
    }

    /// Votes for a build with the expected result, if the published layers are those of its configuration.
    pub(super) async fn sign_vote(
        &self,
        job: &RebuildJob,
        build: BuildPredicate,
        row: RebuildRow,
    ) -> Result<RebuildRow, Error> {
        if !Box::pin(self.fits_other_votes(job, &build.content)).await? {
            let detail = "the image is identical, but another vote states another narHash, so this vote could block the release";
            return Ok(row
                .with_status(RebuildStatus::Differs, detail)
                .with_hint(OTHER_NAR_HASH_HINT.to_owned()));
        }

        let record_dissent = false;
        Ok(match self.attest_if_signing(job, build.clone(), record_dissent).await? {
            None => row.with_status(RebuildStatus::Built, "identical, not signed yet"),
            Some(AttestOutcome::Attested(vote)) => {
                self.report_if_uncounted(&vote, row.with_status(RebuildStatus::Voted, "identical, voted"))
            }
            Some(AttestOutcome::Already(vote)) => {
                self.report_if_uncounted(&vote, row.with_status(RebuildStatus::Already, "voted before"))
            }
            Some(AttestOutcome::Differs(difference)) => {
                let detail = format!("{} ({})", difference.detail, difference.reason);
                let row = row.with_status(RebuildStatus::Differs, detail).with_hint(format!(
                    "this builder does not vote for the published image: tell the project. `quorate explain {}` has more",
                    difference.reason
                ));
                if OTHER_CONTENT.contains(&difference.reason) {
                    Box::pin(self.dissent_if_requested(job, build, row)).await
                } else {
                    row
                }
            }
            Some(AttestOutcome::Unfinished(unfinished)) => return Err(unfinished.error),
        })
    }

    /// Only a missing proof fails the run, because the owner of this machine can fix it. A vote for a withdrawn image, for
    /// example, can be intended.
    fn report_if_uncounted(&self, vote: &SignedVoteReport, row: RebuildRow) -> RebuildRow {
        let Some(OwnVoteRejection { reason, detail, lacks_proof }) = &vote.rejection else { return row };
        if *lacks_proof {
            return row.with_missing_proof(*reason, detail);
        }

        let platform = vote.statement.build.system.platform();
        self.messages
            .warn(&format!("the policy will not count this vote on {platform} ({reason}): {detail}"));
        let status = row.status;
        let detail = format!("{}; the vote does not count ({reason})", row.detail);
        row.with_status(status, detail)
    }

    /// With `--record-dissent`, signs a result that differs, which blocks the release. If that fails, the row stays a
    /// finding, so that a registry cannot prevent the notification.
    pub(super) async fn dissent_if_requested(
        &self,
        job: &RebuildJob,
        build: BuildPredicate,
        row: RebuildRow,
    ) -> RebuildRow {
        if !self.voter.record_dissent {
            return row;
        }

        let detail = row.detail.clone();
        let obstacle = if job.renews_vote {
            // Two results of one builder are conflicting votes, which would block an approved release.
            Some("this builder has voted for the image before")
        } else {
            (!job.may_dissent).then_some("no statement names this ref")
        };
        if let Some(obstacle) = obstacle {
            return row.with_status(
                RebuildStatus::Differs,
                format!("{detail}; no dissent is signed, because {obstacle}"),
            );
        }

        match self.sign_different_result(job, build).await {
            Ok(Some(AttestOutcome::Attested(_) | AttestOutcome::Already(_))) => {
                row.with_status(RebuildStatus::Dissented, format!("{detail}; the dissent is signed"))
            }
            Ok(_) => row,
            Err(error) => {
                let detail = format!("{detail}; the dissent failed: {}", error.to_string_with_causes());
                row.with_error(&error).with_status(RebuildStatus::Differs, detail)
            }
        }
    }

    /// If only the narHash differs, a vote with this narHash is the dissent. A signed dissent needs other content.
    async fn sign_different_result(
        &self,
        job: &RebuildJob,
        build: BuildPredicate,
    ) -> Result<Option<AttestOutcome>, Error> {
        let attest = |record_dissent| self.attest_if_signing(job, build.clone(), record_dissent);
        // The caller has found other layers if the result is the expected one.
        if build.content.config_digest != job.config_digest || job.is_expected_result(build.content) {
            return attest(true).await;
        }

        match attest(false).await? {
            Some(AttestOutcome::Differs(difference)) if OTHER_CONTENT.contains(&difference.reason) => {
                attest(true).await
            }
            outcome => Ok(outcome),
        }
    }

    /// `None` if this run does not sign.
    async fn attest_if_signing(
        &self,
        job: &RebuildJob,
        build: BuildPredicate,
        record_dissent: bool,
    ) -> Result<Option<AttestOutcome>, Error> {
        if self.dry_run {
            return Ok(None);
        }
        let Some(sign) = self.sign else { return Ok(None) };

        let policy = Some(self.context.policy);
        let options = VoteOptions {
            record_dissent,
            sign_again: job.renews_vote,
            attach: true,
            vote_file: None,
            use_layer_cache: true,
        };
        let request = VoteRequest {
            image: job.repository.at_digest(job.manifest),
            builds: vec![build],
            vote_repository: self.vote_repository(&job.repository).clone(),
            slot: self.voter.slot.clone(),
            agreement: self.agreement(&job.repository, job.target.as_deref()),
            sign_for_contracts: needs_contract_signature(policy, &job.repository, self.voter.key.as_ref()),
            keeps_address: self.is_policy_fetched,
            options,
        };

        match sign(request).await.map_err(|error| self.offer_own_repository(error))?.pop() {
            Some(AttestOutcome::Unfinished(unfinished)) => Err(self.offer_own_repository(unfinished.error)),
            Some(AttestOutcome::Differs(difference)) if FAILED_DOWNLOADS.contains(&difference.reason) => {
                Err(Error::undecided(difference.detail).hint(difference.hint))
            }
            report => Ok(report),
        }
    }

    /// Extends the hint of an error with which the project's registry refuses a vote.
    pub(super) fn offer_own_repository(&self, error: Error) -> Error {
        if self.voter.votes_to.is_some() || !is_denied(&error) {
            return error;
        }

        error.add_hint("without write access to the project's registry, store the votes in a repository of your own with \
             `--votes-to REPOSITORY`")
    }
}

pub(crate) fn uncounted_vote_error(reason: Reason, detail: &str) -> Error {
    Error::invalid_request(format!("the policy would not count the vote ({reason}): {detail}"))
        .hint(format!("`quorate explain {reason}` has the fix"))
}
