//! The predicate `https://quorate.dev/predicates/build/v1`, documented in `docs/reference/predicates.md`.

use std::fmt;
use std::str::FromStr;

use quorate_types::nix::NarHash;
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, NixSystem};
use quorate_types::text::is_hidden_char;
use serde::{Deserialize, Deserializer, Serialize};

use super::remove_url_logins;
use super::url_login::warn_about_query;

/// The predicate type of a build statement.
pub const BUILD_V1: &str = "https://quorate.dev/predicates/build/v1";
/// The predicate type of a dissent statement.
pub const DISSENT_V1: &str = "https://quorate.dev/predicates/dissent/v1";

const BUILDER_SHAPE: JsonShape = JsonShape::Closed(&[("id", JsonShape::Any)]);

/// The keys of a build predicate.
pub(super) const BUILD_SHAPE: JsonShape = JsonShape::Closed(&[
    ("commit", JsonShape::Any),
    ("system", JsonShape::Any),
    ("narHash", JsonShape::Any),
    ("builder", BUILDER_SHAPE),
    ("configDigest", JsonShape::Any),
    ("sequence", JsonShape::Any),
    ("sourceUri", JsonShape::Any),
    ("ref", JsonShape::Any),
    ("target", JsonShape::Any),
    ("flakeLockHash", JsonShape::Any),
    ("closureManifest", JsonShape::Any),
    ("substituters", JsonShape::Any),
    ("builtAt", JsonShape::Any),
    ("invocation", JsonShape::Any),
    ("extensions", JsonShape::Any),
]);

/// A git commit: 40 (SHA-1) or 64 (SHA-256) lower-case hex digits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommitHash(String);

/// The result of a build: the two hashes on which builders can agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BuildContent {
    /// The narHash of the built image's store path.
    pub nar_hash: NarHash,
    /// The digest of the OCI image config, which the builder computed from its own build.
    pub config_digest: Digest,
}

/// A valid build predicate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuildPredicate {
    /// The commit that was built.
    pub commit: CommitHash,
    /// The Nix system it was built for.
    pub system: NixSystem,
    /// The hashes of the build result.
    pub content: BuildContent,
    /// The builder's name in the policy, according to the statement.
    pub builder: String,
    /// The position in the order of releases. A newer release has a higher number.
    pub sequence: u64,
    /// The repository that was built.
    pub source_uri: Option<String>,
    /// The git ref that was built.
    pub git_ref: Option<String>,
    /// The flake attribute that was built.
    pub target: Option<String>,
    /// Optional fields that do not affect the decision.
    pub remarks: BuildRemarks,
}

/// Optional fields of a build predicate. A policy can require that they exist, but their values never affect
/// a decision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BuildRemarks {
    /// When the build ended, according to the builder. Never used as a trusted time.
    pub built_at: Option<jiff::Timestamp>,
    /// The digest of `flake.lock`.
    pub flake_lock_hash: Option<String>,
    /// The digest of a list of the store paths in the image's closure.
    pub closure_manifest: Option<String>,
    /// The binary caches that the build could use.
    pub substituters: Option<Vec<String>>,
    /// The builder's run, such as the URL of the CI job.
    pub invocation: Option<String>,
    /// A signature for smart contracts that count votes, in base64.
    pub vote: Option<String>,
}

/// The name of the extension that contains [`BuildRemarks::vote`].
const VOTE_EXTENSION: &str = "quorate.dev/vote";

impl BuildPredicate {
    /// The predicate for a new statement: no URL has a login, and no URL of a cache has a query. Statements that are already
    /// signed stay as they are.
    #[must_use]
    pub fn without_logins(&self) -> Self {
        let mut build = self.clone();
        let BuildRemarks { substituters, invocation, .. } = &mut build.remarks;
        let urls = [&mut build.source_uri, &mut build.git_ref, invocation].into_iter().flatten();
        for url in urls.chain(substituters.iter_mut().flatten()) {
            *url = remove_url_logins(url);
        }
        // The query of a cache has settings of Nix, and can have a token.
        for url in substituters.iter_mut().flatten() {
            url.truncate(url.find('?').unwrap_or(url.len()));
        }
        build
    }

    /// A warning for each field in which a URL has a query.
    pub fn list_query_warnings(&self) -> Vec<String> {
        let fields = [
            ("the URL of the source", &self.source_uri),
            ("the URL of `--invocation`", &self.remarks.invocation),
        ];
        fields.into_iter().filter_map(|(field, url)| warn_about_query(field, url.as_ref()?)).collect()
    }

    /// The predicate as JSON.
    ///
    /// # Errors
    /// When a text is empty, longer than 1024 bytes, or has control characters.
    pub fn to_predicate(&self) -> Result<serde_json::Value, String> {
        let BuildRemarks { flake_lock_hash, closure_manifest, substituters, invocation, .. } = &self.remarks;
        let texts = [
            ("flakeLockHash", flake_lock_hash),
            ("closureManifest", closure_manifest),
            ("invocation", invocation),
        ];
        check_all_printable(&texts)?;
        substituters.iter().flatten().try_for_each(|text| check_printable("substituters", text))?;

        let value = serde_json::to_value(RawBuildPredicate::from(self)).map_err(|error| error.to_string())?;
        let raw = RawBuildPredicate::deserialize(&value).map_err(|error| error.to_string())?;
        Self::try_from(raw)?;
        Ok(value)
    }
}

/// A string is not a full git commit hash.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a commit hash: it must have 40 or 64 lower-case hex digits")]
pub struct CommitHashError(String);

impl CommitHash {
    /// The hex digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for CommitHash {
    type Err = CommitHashError;

    fn from_str(s: &str) -> Result<Self, CommitHashError> {
        let is_lower_hex = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
        if matches!(s.len(), 40 | 64) && s.bytes().all(is_lower_hex) {
            Ok(Self(s.to_owned()))
        } else {
            Err(CommitHashError(s.chars().take(100).collect()))
        }
    }
}

impl fmt::Display for CommitHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

quorate_types::json_text!(CommitHash as "Commit" { "pattern": "^([0-9a-f]{40}|[0-9a-f]{64})$" });

impl<'de> Deserialize<'de> for CommitHash {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// The JSON form of a build predicate.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a build predicate object")]
pub(super) struct RawBuildPredicate {
    commit: CommitHash,
    system: String,
    nar_hash: NarHash,
    builder: RawBuilderId,
    config_digest: Digest,
    sequence: u64,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    source_uri: Option<String>,
    #[serde(
        default,
        deserialize_with = "deserialize_non_null",
        rename = "ref",
        skip_serializing_if = "Option::is_none"
    )]
    git_ref: Option<String>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    built_at: Option<jiff::Timestamp>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    flake_lock_hash: Option<String>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    closure_manifest: Option<String>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    substituters: Option<Vec<String>>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    invocation: Option<String>,
    #[serde(default, deserialize_with = "deserialize_non_null", skip_serializing_if = "Option::is_none")]
    extensions: Option<serde_json::Map<String, serde_json::Value>>,
}

/// Deserializes an optional field that exists. It must not be `null`, which only some parsers treat as
/// absent.
fn deserialize_non_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

#[derive(Serialize, Deserialize)]
#[serde(expecting = "a builder object")]
struct RawBuilderId {
    id: String,
}

fn check_printable(field: &str, text: &str) -> Result<(), String> {
    if text.is_empty() || text.len() > 1024 || text.chars().any(is_hidden_char) {
        return Err(format!("`{field}` is empty, too long, or has control characters"));
    }
    Ok(())
}

fn check_all_printable(texts: &[(&str, &Option<String>)]) -> Result<(), String> {
    texts
        .iter()
        .try_for_each(|(name, text)| text.as_deref().map_or(Ok(()), |text| check_printable(name, text)))
}

impl TryFrom<RawBuildPredicate> for BuildPredicate {
    type Error = String;

    fn try_from(raw: RawBuildPredicate) -> Result<Self, String> {
        check_printable("builder.id", &raw.builder.id)?;
        let texts = [("sourceUri", &raw.source_uri), ("ref", &raw.git_ref), ("target", &raw.target)];
        check_all_printable(&texts)?;

        // Extensions are not validated, so a malformed vote is ignored.
        let vote = raw
            .extensions
            .as_ref()
            .and_then(|extensions| Some(extensions.get(VOTE_EXTENSION)?.as_str()?.to_owned()));

        Ok(Self {
            commit: raw.commit,
            system: raw
                .system
                .parse()
                .map_err(|error: quorate_types::oci::platform::PlatformError| error.to_string())?,
            content: BuildContent { nar_hash: raw.nar_hash, config_digest: raw.config_digest },
            builder: raw.builder.id,
            sequence: raw.sequence,
            source_uri: raw.source_uri,
            git_ref: raw.git_ref,
            target: raw.target,
            remarks: BuildRemarks {
                built_at: raw.built_at,
                flake_lock_hash: raw.flake_lock_hash,
                closure_manifest: raw.closure_manifest,
                substituters: raw.substituters,
                invocation: raw.invocation,
                vote,
            },
        })
    }
}

impl From<&BuildPredicate> for RawBuildPredicate {
    fn from(build: &BuildPredicate) -> Self {
        let remarks = build.remarks.clone();
        Self {
            commit: build.commit.clone(),
            system: build.system.to_string(),
            nar_hash: build.content.nar_hash,
            builder: RawBuilderId { id: build.builder.clone() },
            config_digest: build.content.config_digest,
            sequence: build.sequence,
            source_uri: build.source_uri.clone(),
            git_ref: build.git_ref.clone(),
            target: build.target.clone(),
            built_at: remarks.built_at,
            flake_lock_hash: remarks.flake_lock_hash,
            closure_manifest: remarks.closure_manifest,
            substituters: remarks.substituters,
            invocation: remarks.invocation,
            extensions: remarks
                .vote
                .map(|vote| [(VOTE_EXTENSION.to_owned(), vote.into())].into_iter().collect()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_commits_are_refused() {
        let commit = "0123456789abcdef0123456789abcdef01234567";
        assert!(commit.parse::<CommitHash>().is_ok());
        for bad in ["", "HEAD", &commit[1..], &commit.to_uppercase(), &format!("{commit}\n")] {
            assert!(bad.parse::<CommitHash>().is_err(), "{bad}");
        }
    }
}
