//! The authorities and logs of a Sigstore trusted root, and the proofs that signatures need.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroUsize;

use jiff::Timestamp;
use sigstore_crypto::VerificationKey;
use sigstore_trust_root::{TimeRange, TrustedRoot};
use sigstore_types::{Checkpoint, LogId};
use sigstore_verify::Verifier;
use url::Url;

use super::authorities::CertificateAuthorities;
use super::operators::{self, LogOperators};
pub use super::trusted_root::TrustError;
use super::trusted_root::UsableTrustedRoot;
use super::{PublicKey, Witness, WitnessQuorum};

/// A trusted root, ready for verification.
pub struct SigstoreTrust {
    pub(super) transparency: TransparencyRequirement,
    /// How many distinct log operators must have an entry.
    pub(super) operators: LogOperators,
    pub(super) logs: Vec<TrustedLog>,
    /// Whether certificates need a timestamp of a certificate transparency log (SCT).
    pub(super) requires_sct: bool,
    /// A verifier without logs, for signatures that need no log entry.
    pub(super) verifier_without_logs: Verifier,
    pub(super) authorities: CertificateAuthorities,
    has_ct_log: bool,
    /// Whether entries of a Rekor v1 are ignored.
    pub(super) requires_rekor_v2: bool,
    ignored_entries: Vec<String>,
    /// The trusted root, and the TUF repository that it came from. A policy can name either.
    root_json: Vec<u8>,
    tuf_url: Option<Url>,
}

/// The proofs that a signature needs in addition to its key or certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransparencyRequirement {
    /// Log entries with inclusion proofs, and a verified time.
    Rekor {
        /// The required number of logs with distinct keys.
        logs: NonZeroUsize,
        /// The witnesses that must have cosigned the checkpoint of every entry.
        witnesses: WitnessQuorum,
    },
    /// A verified timestamp. Log entries are ignored.
    Timestamp,
    /// No proof. Log entries and timestamps are ignored, and there is no verified time.
    None,
}

impl Default for TransparencyRequirement {
    fn default() -> Self {
        Self::Rekor { logs: NonZeroUsize::MIN, witnesses: WitnessQuorum::default() }
    }
}

/// The trusts of a policy, by the names that its builders refer to.
#[derive(Debug, Default)]
pub struct NamedTrusts(BTreeMap<String, SigstoreTrust>);

/// A trusted log. Its verifier has only this log's key, so another log cannot prove its entries.
pub(super) struct TrustedLog {
    pub(super) id: LogId,
    /// Logs with the same key count as one log, even with different IDs.
    pub(super) key: VerificationKey,
    /// The base URL.
    pub(super) url: String,
    /// The base URL without the scheme, which most logs use as their checkpoint origin.
    name: String,
    /// The operator, if the policy or the trusted root names one.
    pub(super) operator: Option<String>,
    pub(super) valid_for: Option<TimeRange>,
    pub(super) verifier: Verifier,
    /// Whether `verifier` knows the origin of this log, which it needs to check the proofs of a Rekor v2.
    pub(super) verifier_knows_origin: bool,
}

impl NamedTrusts {
    /// The name of the trust for builders that name no other.
    pub const DEFAULT: &'static str = "default";

    /// A set with only the default trust.
    pub fn from_default_trust(trust: SigstoreTrust) -> Self {
        Self(BTreeMap::from([(Self::DEFAULT.to_owned(), trust)]))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &SigstoreTrust> {
        self.0.values()
    }

    /// The trust of that name.
    pub fn get(&self, name: &str) -> Option<&SigstoreTrust> {
        self.0.get(name)
    }
}

impl FromIterator<(String, SigstoreTrust)> for NamedTrusts {
    fn from_iter<T: IntoIterator<Item = (String, SigstoreTrust)>>(named: T) -> Self {
        Self(named.into_iter().collect())
    }
}

impl SigstoreTrust {
    /// Parses a trusted root (`trustedroot` v0.1 or v0.2 JSON, sigstore/protobuf-specs). Signatures need one
    /// log entry.
    pub fn from_json(bytes: &[u8]) -> Result<Self, TrustError> {
        Self::new(bytes, TransparencyRequirement::default())
    }

    /// Parses a trusted root. Signatures need the proofs in `transparency`.
    pub fn new(bytes: &[u8], transparency: TransparencyRequirement) -> Result<Self, TrustError> {
        Self::with_operators(bytes, transparency, &LogOperators::default())
    }

    /// Like [`Self::new`], with requirements on the operators of the logs.
    pub fn with_operators(
        bytes: &[u8],
        transparency: TransparencyRequirement,
        operators: &LogOperators,
    ) -> Result<Self, TrustError> {
        let UsableTrustedRoot { root, log_operators: root_operators, has_ct_log, ignored_entries } =
            UsableTrustedRoot::parse(bytes)?;
        let verifier_for = |logs: &[_]| {
            let mut subset = root.clone();
            subset.tlogs = logs.to_vec();
            Verifier::new(&subset)
        };

        let mut logs = Vec::new();
        for (at, log) in root.tlogs.iter().enumerate() {
            let key = VerificationKey::from_spki(&log.public_key.raw_bytes)
                .map_err(|error| TrustError::Malformed(format!("a log's key: {error}")))?;
            let name = operators::log_name_from_url(&log.base_url);
            let root_operator = root_operators.get(at).and_then(Option::as_deref);

            logs.push(TrustedLog {
                id: log.log_id.clone(),
                key,
                operator: operators.find_operator(name, &log.log_id.key_id.to_string(), root_operator),
                url: log.base_url.clone(),
                // A log without a URL is named after its ID.
                name: if name.is_empty() { log.log_id.key_id.to_string() } else { name.to_owned() },
                valid_for: log.public_key.valid_for,
                verifier: verifier_for(std::slice::from_ref(log))?,
                verifier_knows_origin: is_only_a_host(&log.base_url),
            });
        }

        clear_operators_with_shared_keys(&mut logs);
        check_requirement_can_be_met(&transparency, operators, &root, &logs)?;

        // A private instance without Rekor may also lack a certificate transparency log.
        let requires_sct = matches!(transparency, TransparencyRequirement::Rekor { .. }) || has_ct_log;
        Ok(Self {
            transparency,
            logs,
            requires_sct,
            verifier_without_logs: verifier_for(&[])?,
            authorities: CertificateAuthorities::from_trusted_root(&root),
            has_ct_log,
            requires_rekor_v2: false,
            ignored_entries,
            operators: operators.clone(),
            root_json: bytes.to_vec(),
            tuf_url: None,
        })
    }

    /// This trust for signing: certificates must be logged only if the trusted root names a certificate transparency
    /// log. Policies with `transparency = "timestamp"` do not need such a log.
    #[must_use]
    pub fn for_signing(self) -> Self {
        Self { requires_sct: self.has_ct_log, ..self }
    }

    /// This trust, which ignores entries of a Rekor v1.
    #[must_use]
    pub fn require_rekor_v2(self) -> Self {
        Self { requires_rekor_v2: true, ..self }
    }

    /// This trust, whose trusted root came from the TUF repository at `url`.
    #[must_use]
    pub fn with_tuf_url(self, url: Option<&str>) -> Self {
        Self { tuf_url: url.and_then(|url| url.parse().ok()), ..self }
    }

    /// This trust, in which only `quorate` checks the proofs of a Rekor v2, as for a log with a port in its URL.
    #[cfg(test)]
    pub(super) fn without_proof_checks_of_library(mut self) -> Self {
        for log in &mut self.logs {
            log.verifier_knows_origin = false;
        }
        self
    }

    pub(crate) fn has_root(&self, json: &[u8]) -> bool {
        self.root_json == json
    }

    pub(crate) fn has_tuf_url(&self, url: &str) -> bool {
        let without_slash = |url: &Url| url.as_str().trim_end_matches('/').to_owned();
        let own = self.tuf_url.as_ref().map(without_slash);
        own.is_some() && own == url.parse().ok().as_ref().map(without_slash)
    }

    /// Whether the trusted root has a log below `domain`, as each root of a public instance has.
    pub(crate) fn has_log_below(&self, domain: &str) -> bool {
        self.logs.iter().any(|log| log.host().strip_suffix(domain).is_some_and(|name| name.ends_with('.')))
    }

    /// Whether signatures need at least these proofs.
    pub(crate) fn requires_at_least(
        &self,
        required: &TransparencyRequirement,
        operators: &LogOperators,
        only_v2: bool,
    ) -> bool {
        let TransparencyRequirement::Rekor { logs, witnesses } = required else {
            return *required == TransparencyRequirement::None
                || self.transparency != TransparencyRequirement::None;
        };
        let TransparencyRequirement::Rekor { logs: own_logs, witnesses: own_witnesses } = &self.transparency
        else {
            return false;
        };

        // A further witness or another operator for a log would make the requirement easier to meet.
        let has_witnesses = witnesses.required_count() == 0
            || own_witnesses.required_count() >= witnesses.required_count()
                && own_witnesses.trusted().iter().all(|witness| witnesses.trusted().contains(witness));
        let has_operators = operators.required_count() == 0
            || self.operators.required_count() >= operators.required_count()
                && self.operators.operator_by_log() == operators.operator_by_log();

        own_logs >= logs && has_witnesses && has_operators && (self.requires_rekor_v2 || !only_v2)
    }

    /// Whether certificates must be in a certificate transparency log.
    pub fn requires_sct(&self) -> bool {
        self.requires_sct
    }

    /// The logs with this ID. Several logs may have one key.
    pub(super) fn logs_with_id(&self, id: &LogId) -> impl Iterator<Item = &TrustedLog> {
        self.logs.iter().filter(move |log| log.id == *id)
    }

    /// The ID of the Rekor v2 log that the checkpoint names. Does not verify the log's signature.
    pub fn find_log_id(&self, checkpoint: &Checkpoint) -> Option<LogId> {
        let is_checkpoint_of = |log: &&TrustedLog| {
            let id = log.id.key_id.as_bytes();
            log.is_possible_origin(checkpoint.origin(), true)
                && checkpoint.signatures().iter().any(|line| id.starts_with(line.key_id.as_bytes()))
        };
        self.logs.iter().find(is_checkpoint_of).map(|log| log.id.clone())
    }

    /// The entries of the trusted root that cannot be read and are ignored, each with the reason.
    pub fn ignored_entries(&self) -> &[String] {
        &self.ignored_entries
    }
}

impl TrustedLog {
    /// Whether the log's key was valid at `time`.
    pub(super) fn is_valid_at(&self, time: Timestamp) -> bool {
        self.valid_for.is_none_or(|window| window.contains(time))
    }

    /// Whether `origin` is a possible checkpoint origin of this log. Only the signature proves that the
    /// checkpoint belongs to the log.
    ///
    /// The checkpoints of a Rekor v2 begin with the log's name or host. If the trusted root has no URL for the log, any
    /// name is accepted. The checkpoints of a Rekor v1 begin with the name of its machine, in Kubernetes the Pod, and
    /// the ID of one of its trees. Each rotation changes this ID, so only its form is checked.
    pub(super) fn is_possible_origin(&self, origin: &str, is_v2: bool) -> bool {
        if is_v2 {
            return self.url.is_empty() || origin == self.name || origin == self.host();
        }

        origin.rsplit_once(" - ").is_some_and(|(name, tree)| {
            !name.is_empty() && !tree.is_empty() && tree.bytes().all(|b| b.is_ascii_digit())
        })
    }

    /// The name of the log without port and path.
    fn host(&self) -> &str {
        let host = self.name.split('/').next().unwrap_or_default();
        match host.rsplit_once(':') {
            Some((host, port)) if !port.contains(']') => host,
            _ => host,
        }
    }

    /// The URL of the log without the scheme, or its ID if it has no URL.
    pub(super) fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Debug for SigstoreTrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trust").field("logs", &self.logs.len()).finish_non_exhaustive()
    }
}

/// Whether the URL of a log has nothing but a scheme and a host, as each public log has. `sigstore-verify` takes the
/// normalised host for the origin, so a host in upper case or in brackets does not count.
fn is_only_a_host(url: &str) -> bool {
    let name = operators::log_name_from_url(url);
    let has_that_host = |url: Url| matches!(url.scheme(), "http" | "https") && url.host_str() == Some(name);

    !name.starts_with('[') && Url::parse(url).is_ok_and(has_that_host)
}

/// Removes the operator of each log whose key another operator also uses.
///
/// Two operators with one key can each sign for the log of the other operator, so neither counts.
fn clear_operators_with_shared_keys(logs: &mut [TrustedLog]) {
    let has_shared_key = |log: &TrustedLog| {
        let mut others = logs.iter().filter(|other| other.key.as_bytes() == log.key.as_bytes());
        others.any(|other| other.operator.is_some() && other.operator != log.operator)
    };
    let shared: Vec<bool> = logs.iter().map(|log| log.operator.is_some() && has_shared_key(log)).collect();

    for (log, _) in logs.iter_mut().zip(shared).filter(|(_, is_shared)| *is_shared) {
        log.operator = None;
    }
}

/// Checks that a trusted root has the required logs, operators or timestamp authority, and that no witness is a log.
fn check_requirement_can_be_met(
    transparency: &TransparencyRequirement,
    operators: &LogOperators,
    root: &TrustedRoot,
    logs: &[TrustedLog],
) -> Result<(), TrustError> {
    let keys: BTreeSet<_> = logs.iter().map(|log| log.key.as_bytes()).collect();
    let operator_count =
        operators::count_distinct_operators(logs.iter().map(|log| log.operator.as_deref())).min(keys.len());

    match transparency {
        TransparencyRequirement::Rekor { .. }
            if !logs.is_empty() && operator_count < operators.required_count() =>
        {
            return Err(TrustError::Operators { wanted: operators.required_count(), known: operator_count });
        }
        TransparencyRequirement::Rekor { logs: wanted, .. } if keys.len() < wanted.get() => {
            return Err(TrustError::Empty(if logs.is_empty() {
                "transparency log"
            } else {
                "further transparency log, but the policy requires more logs"
            }));
        }
        TransparencyRequirement::Rekor { witnesses, .. } => {
            let has_log_key = |witness: &&Witness| {
                let key = witness.key().as_ed25519().map(PublicKey::to_der);
                key.is_some_and(|key| keys.iter().any(|log| key.ends_with(log)))
            };
            if let Some(log) = witnesses.trusted().iter().find(has_log_key) {
                return Err(TrustError::Witness(log.to_string()));
            }
        }
        TransparencyRequirement::Timestamp if root.timestamp_authorities.is_empty() => {
            return Err(TrustError::Empty("timestamp authority"));
        }
        _ => {}
    }

    Ok(())
}
