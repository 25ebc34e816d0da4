//! One build that this builder has to vote on.

use std::fmt::Display;
use std::str::FromStr;

use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, Repository};
use quorate_verify::attestation::{BuildContent, CommitHash};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A build, and the result that it should have. `--work` passes a list of jobs from the signing half to the building half.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RebuildJob {
    #[serde(serialize_with = "serialize_as_text", deserialize_with = "deserialize_from_text")]
    pub repository: Repository,
    pub source_uri: Option<String>,
    pub git_ref: String,
    pub commit: CommitHash,
    pub committer_time: u64,
    #[serde(serialize_with = "serialize_as_text", deserialize_with = "deserialize_from_text")]
    pub system: NixSystem,
    pub target: Option<String>,
    pub manifest: Digest,
    pub config_digest: Digest,
    /// The narHashes of the other builders. Empty if the narHash need not be equal.
    pub nar_hashes: Vec<NarHash>,
    /// Whether a different result contradicts another builder's verified statement about this ref.
    #[serde(skip)]
    pub may_dissent: bool,
    /// Whether this builder has a vote for the image that has expired, or that lacks a proof.
    #[serde(skip)]
    pub renews_vote: bool,
}

/// The git refs for which the result of a build is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResultRefScope {
    /// Only the ref that was built. A command can read the ref, for example with `git describe`.
    OneRef,
    /// All refs of the commit. A flake cannot read the ref.
    AllRefs,
}

impl RebuildJob {
    /// The name of the job's folder and of its stored results. A result is never compared with another image.
    pub fn folder_name(&self, scope: ResultRefScope) -> String {
        let repository = self.repository.to_string();
        let git_ref = (scope == ResultRefScope::OneRef).then_some(&self.git_ref);
        let rest = serde_json::json!([
            repository,
            self.source_uri,
            self.commit,
            self.target,
            self.manifest,
            git_ref
        ]);

        format!(
            "{:.12}-{}-{:.32}",
            self.commit.as_str(),
            self.system.tag_suffix(),
            Digest::of(rest.to_string().as_bytes()).to_hex()
        )
    }

    /// Whether a result is the result of the other builders.
    pub fn is_expected_result(&self, result: BuildContent) -> bool {
        result.config_digest == self.config_digest
            && (self.nar_hashes.is_empty() || self.nar_hashes.contains(&result.nar_hash))
    }
}

/// The first digits of the commit, if a name has the form of [`RebuildJob::folder_name`].
pub(crate) fn find_commit_in_folder_name(name: &str) -> Option<&str> {
    let has_digits = |text: &str, count| {
        text.len() == count && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    let (commit, rest) = name.split_once('-')?;
    let (suffix, hash) = rest.rsplit_once('-')?;

    let is_system = NixSystem::from_suffix(suffix).is_ok_and(|system| system.tag_suffix() == suffix);
    (has_digits(commit, 12) && is_system && has_digits(hash, 32)).then_some(commit)
}

fn serialize_as_text<S: Serializer>(value: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

fn deserialize_from_text<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(
    deserializer: D,
) -> Result<T, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_shortened_or_extended_name_is_the_name_of_a_job() {
        let name = format!("0123456789ab-arm64-{}", "c".repeat(32));
        assert_eq!(find_commit_in_folder_name(&name), Some("0123456789ab"));

        for at in 0..name.len() {
            let (start, end) = name.split_at(at);
            for other in
                [format!("{start}{}", &end[1..]), format!("{start}0{end}"), format!("{start}é{}", &end[1..])]
            {
                assert_eq!(find_commit_in_folder_name(&other), None, "{other}");
            }
        }
        assert_eq!(find_commit_in_folder_name(&format!("{name}.unremovable-1")), None);
    }
}
