//! What earlier runs have built, and which findings they have sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{DirBuilder, File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::Digest;
use quorate_verify::attestation::BuildContent;
use serde::{Deserialize, Serialize};

use crate::unwritable_path_error;

const STATE_VERSION: u32 = 1;
const STATE_FILE_NAME: &str = "state.json";
const MAX_PAUSE: Duration = Duration::from_hours(24);

/// The content of `state.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RebuildState {
    version: u32,
    /// The number of votes that this machine has signed for identical images.
    pub identical: u64,
    /// Builds by the ID of their job.
    pub builds: BTreeMap<String, BuildRecord>,
    /// When tags appeared. A tag without an annotation only has the time of its commit.
    pub new_tags: BTreeMap<String, Timestamp>,
    /// The findings for which a notification was sent.
    pub notified: BTreeSet<String>,
}

impl RebuildState {
    /// Lets the next run repeat each failed build.
    pub fn end_pauses(&mut self) {
        for failure in self.builds.values_mut().filter_map(|record| record.failure.as_mut()) {
            failure.retry_at = Timestamp::UNIX_EPOCH;
        }
    }

    /// Whether a notification was sent for each of these findings.
    ///
    /// Before version 0.12, the name of a difference lacked its manifest. Such an entry gets the manifest that differs now.
    pub fn match_notified(&mut self, findings: &BTreeSet<String>) -> bool {
        for finding in findings {
            if finding.split_once(" sha256:").is_some_and(|(former, _)| self.notified.remove(former)) {
                self.notified.insert(finding.clone());
            }
        }
        findings.is_subset(&self.notified)
    }
}

/// The builds of one job.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuildRecord {
    /// When a run last had this job.
    pub used: Timestamp,
    /// The fingerprint of the build settings.
    pub settings: Option<Digest>,
    results: Vec<(Digest, NarHash)>,
    pub failure: Option<BuildFailure>,
    /// The first difference to each manifest that was compared.
    pub differences: BTreeMap<Digest, String>,
}

/// The last of some failed builds.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BuildFailure {
    count: u32,
    pub retry_at: Timestamp,
    pub detail: String,
    pub hint: Option<String>,
}

impl BuildRecord {
    /// The result of the first or second build.
    pub fn result(&self, number: usize) -> Option<BuildContent> {
        let (config_digest, nar_hash) = *self.results.get(number.checked_sub(1)?)?;
        Some(BuildContent { nar_hash, config_digest })
    }

    pub fn add_result(&mut self, result: BuildContent) {
        self.results.push((result.config_digest, result.nar_hash));
    }

    /// Notes a failure. The build is tried again in the next round, and each further pause is twice as long.
    pub fn add_failure(&mut self, error: &Error, now: Timestamp, round: Duration) {
        let count = self.failure.as_ref().map_or(1, |last| last.count.saturating_add(1));
        let rounds = if count == 1 { 0 } else { 2_u32.saturating_pow(count.saturating_sub(1)) };
        let pause = round.saturating_mul(rounds).min(MAX_PAUSE);

        self.failure = Some(BuildFailure {
            count,
            retry_at: now.saturating_add(pause).unwrap_or(now),
            detail: error.to_string_with_causes(),
            hint: error.hint_text().map(str::to_owned),
        });
    }
}

/// A state folder that no other process uses.
pub struct StateFolder {
    path: PathBuf,
    pub state: RebuildState,
    _lock: File,
}

impl StateFolder {
    /// Creates and locks the folder. Only its owner can enter a new one: the stored results get signed.
    pub fn open(path: &Path) -> Result<Self, Error> {
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(unwritable_path_error(path))?;
        let path = path.canonicalize().map_err(unwritable_path_error(path))?;

        // The folder may have a file of this name that belongs to the user.
        let lock = File::options().create(true).append(true).open(path.join("lock"));
        let lock = lock.map_err(unwritable_path_error(&path))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => {
                Error::undecided(format!("another `quorate rebuild` uses `{}`", path.display()))
                    .hint("wait for it to end, or use another `--state DIR`. If it is a service, add an option such as `--retry` to the service, and restart it")
            }
            TryLockError::Error(error) => unwritable_path_error(&path)(error),
        })?;

        let file = path.join(STATE_FILE_NAME);
        let state = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Ok(RebuildState { version: STATE_VERSION, ..RebuildState::default() })
            }
            Err(error) => Err(error.to_string()),
            Ok(bytes) => parse_state(&bytes),
        };
        let state = state.map_err(|why| {
            Error::invalid_request(format!("cannot read `{}`", file.display()))
                .caused_by(why)
                .hint("remove the file: votes stay in the registry, and unfinished builds are repeated")
        })?;
        Ok(Self { path, state, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn save(&self) -> Result<(), Error> {
        let file = self.path.join(STATE_FILE_NAME);
        let bytes = serde_json::to_vec_pretty(&self.state).map_err(Into::into);
        bytes.and_then(|bytes| files::write_file(&file, &bytes)).map_err(unwritable_path_error(&file))
    }
}

fn parse_state(bytes: &[u8]) -> Result<RebuildState, String> {
    let state: RebuildState = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if state.version == STATE_VERSION {
        Ok(state)
    } else {
        Err(format!("version {} needs a newer quorate", state.version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_build_is_retried_after_growing_pauses() {
        let mut record = BuildRecord::default();
        let minutes = [(); 40].map(|()| {
            record.add_failure(&Error::undecided("failed"), Timestamp::UNIX_EPOCH, Duration::from_mins(10));
            record.failure.as_ref().unwrap().retry_at.as_second() / 60
        });
        assert_eq!(minutes[..10], [0, 20, 40, 80, 160, 320, 640, 1_280, 1_440, 1_440]);
        assert_eq!(minutes[39], 1_440);
    }

    #[test]
    fn only_the_known_version_is_read() {
        let file = |version| {
            format!(r#"{{"version":{version},"identical":7,"builds":{{}},"newTags":{{}},"notified":[]}}"#)
        };
        assert_eq!(parse_state(file(1).as_bytes()).unwrap().identical, 7);
        assert_eq!(parse_state(file(2).as_bytes()).unwrap_err(), "version 2 needs a newer quorate");
    }
}
