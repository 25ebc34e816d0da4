//! The tests of release logs and contracts, and their sample logs.

mod check;
#[cfg(feature = "anchor-evm")]
mod contract;
mod log;
mod protection;
mod release;
mod vote;

use super::{ReleaseLog, ReleaseRecord};
use crate::attestation::{Attestation, Statement};
use crate::policy::tests::samples::{SampleImage, SampleLog, sample_time};
use crate::policy::{Policy, ReleaseExpectations, Verdict};

/// The verdict on an image of one commit, which is written as for [`SampleImage::new`].
fn judge(policy: &Policy, image: &str, commit: &str) -> Verdict {
    SampleImage::new(image, &[commit]).verdict(policy, &ReleaseExpectations::default())
}

fn record(policy: &Policy, image: &str, commit: &str) -> ReleaseRecord {
    ReleaseRecord::from_verdict(&judge(policy, image, commit)).unwrap()
}

/// A log of these releases, without a checkpoint.
fn log_of(releases: impl IntoIterator<Item = ReleaseRecord>) -> ReleaseLog {
    let mut log = ReleaseLog::default();
    for release in releases {
        log.append(release);
    }
    log
}

/// Adds a checkpoint that `signer` has signed at [`sample_time`].
fn sign(signer: &SampleLog, mut log: ReleaseLog) -> ReleaseLog {
    log.add_checkpoint(signer.sign(&log), &signer.policy("").release_logs()[0], sample_time());
    log
}

/// The image, with the same change in each statement.
fn edit_votes(mut image: SampleImage, edit: impl Fn(&mut Statement)) -> SampleImage {
    for vote in &mut image.evidence.attestations {
        let mut statement = vote.statement().clone();
        edit(&mut statement);
        *vote = Attestation::unsigned(
            statement,
            vote.signer().clone(),
            vec![sample_time()],
            vote.bundle_digest(),
        );
    }
    image
}
