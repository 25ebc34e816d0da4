//! `quorate anchor`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use sigstore_crypto::KeyAlgorithm;

use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, NETWORK, VOTES};
use super::option_files::shown;
use super::rules::Rules;
use super::session::Session;
use super::signing::{PASSPHRASE, secure};
use super::timeouts;
use super::typed::{List, members, named, parse_keys};
use crate::attestation::LogKey;
use crate::error::Error;
#[cfg(feature = "anchor-evm")]
use crate::ethereum;
use crate::files;
use crate::oci::Reference;
use crate::ops::anchor::{Anchoring, proofs, renew, status, submit};
use crate::policy::{Policy, ReleaseLogRule};
use crate::registry::{Access, Registry};
use crate::report::anchor as report;
use crate::report::key::KeyReport;
#[cfg(feature = "anchor-evm")]
use crate::report::transaction::{CallJson, TransactionReport};
use crate::report::verdict::refusal;
use crate::sigstore::signer::{KeyPair, KeySource};

/// Manage release logs, which independent witnesses sign
///
/// If a policy has an `[[anchor]]`, each release must be in such a log before it runs, and tags must name the newest release
/// of the log. `quorate promote --anchor KEY` adds releases.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create the key of a release log, and print its public line
    ///
    /// Add the line to the log file in the policy, and give it to the operators of the witnesses. If FILE exists, only the
    /// line is printed.
    #[command(after_help = "Example:\n  quorate anchor key ghcr.io/acme/app releases.key >> releases.tlog")]
    Key {
        /// Name of the log: its repository. With several logs in a repository, add `#NAME`
        log: String,
        /// File for the private key
        file: PathBuf,
        /// Environment variable with the passphrase of an existing, encrypted key
        #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = PASSPHRASE)]
        key_passphrase_env: String,
    },
    /// Add releases that already have their tags
    #[command(after_help = "Example:\n  quorate anchor submit ghcr.io/acme/app:1.4.2 --key releases.key")]
    Submit {
        /// Images, by tag or digest, the oldest first
        #[arg(value_name = "IMAGE", value_parser = named::<Reference>, required = true)]
        images: Vec<Reference>,
        #[command(flatten)]
        signer: Signer,
        #[command(flatten)]
        rules: Rules,
    },
    /// Have witnesses sign the logs again, if there was no release for a long time
    #[command(after_help = "Example:\n  quorate anchor renew --key releases.key")]
    Renew {
        #[command(flatten)]
        signer: Signer,
        #[command(flatten)]
        rules: Rules,
    },
    /// Show the logs with their witnesses and releases
    #[command(after_help = "Example:\n  quorate anchor status")]
    Status {
        #[command(flatten)]
        rules: Rules,
    },
    /// Print the proof that an image is in the logs (C2SP tlog-proof)
    #[command(after_help = "Example:\n  quorate anchor proof ghcr.io/acme/app:1.4.2 > app.tlog-proof")]
    Proof {
        /// Image, by tag or digest
        #[arg(value_parser = named::<Reference>)]
        image: Reference,
        #[command(flatten)]
        rules: Rules,
    },
    /// Print the transaction that counts the votes of a release in a contract (not audited)
    ///
    /// Any account can send the transaction. A record of the release is attached to the image, so that `verify` finds the
    /// contract.
    #[cfg(feature = "anchor-evm")]
    #[command(after_help = "\
Example:
  quorate anchor transaction ghcr.io/acme/app:git-0123abc
  cast send 0xCONTRACT 0xDATA --rpc-url URL --private-key KEY")]
    Transaction {
        /// Image, by tag or digest
        #[arg(value_parser = named::<Reference>)]
        image: Reference,
        #[command(flatten)]
        rules: Rules,
    },
    /// Print the transaction that creates a contract for the votes of the policy's builders (not audited)
    ///
    /// The address of the contract depends on the builders and on the quorum.
    #[cfg(feature = "anchor-evm")]
    #[command(after_help = "\
Example:
  cast send $(quorate anchor contract --of 2) --rpc-url URL --private-key KEY")]
    Contract {
        /// Number of operators that must vote for each platform
        #[arg(long = "of", value_name = "N")]
        quorum: usize,
        #[command(flatten)]
        rules: Rules,
    },
}

/// The keys of the release logs.
#[derive(Args)]
struct Signer {
    /// Private key of the release log (Ed25519). May be repeated
    #[arg(
        long = "key",
        value_name = "FILE|env:NAME",
        required = true,
        value_parser = parse_keys,
        env = "QUORATE_ANCHOR",
        hide_env_values = true
    )]
    keys: Vec<List<KeySource>>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = PASSPHRASE)]
    key_passphrase_env: String,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[
        HelpPage::new("anchor key", &["log", "file"]).without(&[NETWORK]),
        HelpPage::new("anchor submit", &["images", "keys", "policy"]),
        HelpPage::new("anchor renew", &["keys", "policy"]).without(&[VOTES]),
        HelpPage::new("anchor status", &["policy"]).without(&[VOTES]),
        HelpPage::new("anchor proof", &["image", "policy"]).without(&[VOTES]),
        #[cfg(feature = "anchor-evm")]
        HelpPage::new("anchor transaction", &["image", "policy"]),
        #[cfg(feature = "anchor-evm")]
        HelpPage::new("anchor contract", &["quorum", "policy"]).without(&[NETWORK, VOTES]),
    ];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults }
    }

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        match &self.action {
            Action::Key { log, file, key_passphrase_env } => key(log, file, key_passphrase_env),
            Action::Submit { images, signer, rules } => {
                let policy = rules.policy_at_hand(session)?;
                let registry = begun(session, &policy, Access::Push)?;
                for image in images {
                    registry.announce_access(&image.repository, Access::Push)?;
                }
                let evidence_from = rules.evidence_from(&registry)?;
                let trusts = rules.trust.load_for(&policy, &registry, session).await?;
                let mut all = report::Report::default();
                for image in images {
                    let keys = log_keys(&members(&signer.keys), &signer.key_passphrase_env)?;
                    let anchoring = anchoring(keys, &policy.release_logs_for(&image.repository), session)?;
                    // Each image has its own time limit.
                    let registry = registry.with_deadline(session.timeout_or(timeouts::ANCHOR));
                    let asked = (image, &evidence_from[..]);
                    let (verdict, done) = submit(&registry, &policy, &trusts, asked, &anchoring).await?;
                    if let Some(error) = refusal(&verdict) {
                        return Err(error);
                    }
                    all.notes.extend(done.anchored.iter().flat_map(|anchored| anchored.notes.clone()));
                    all.anchored.extend(done.anchored);
                }
                let notes = all.notes.clone();
                Ok(Finished::success(all).with_notes(notes))
            }
            Action::Renew { signer, rules } => {
                let policy = rules.policy_at_hand(session)?;
                let registry = begun(session, &policy, Access::Push)?;
                let keys = log_keys(&members(&signer.keys), &signer.key_passphrase_env)?;
                let all: Vec<&ReleaseLogRule> = policy.release_logs().iter().collect();
                let anchoring = anchoring(keys, &all, session)?;
                let done = renew(&registry, &policy, &anchoring).await?;
                let notes = done.notes.clone();
                Ok(Finished::success(done).with_notes(notes))
            }
            Action::Status { rules } => {
                let policy = rules.policy_at_hand(session)?;
                let registry = begun(session, &policy, Access::Pull)?;
                Ok(Finished::success(status(&registry, &policy).await?))
            }
            Action::Proof { image, rules } => {
                let policy = rules.policy_at_hand(session)?;
                let registry = begun(session, &policy, Access::Pull)?;
                Ok(Finished::success(report::ProofReport(proofs(&registry, &policy, image).await?)))
            }
            #[cfg(feature = "anchor-evm")]
            Action::Transaction { image, rules } => transaction(image, rules, session).await,
            #[cfg(feature = "anchor-evm")]
            Action::Contract { quorum, rules } => contract(*quorum, &rules.policy_at_hand(session)?),
        }
    }
}

#[cfg(feature = "anchor-evm")]
async fn transaction(image: &Reference, rules: &Rules, session: &Session) -> Result<Finished, Error> {
    let policy = rules.policy_at_hand(session)?;
    if policy.contracts_for(&image.repository).is_empty() {
        return Err(Error::invalid_request("the policy has no contract for this image")
            .hint("add an `[[anchor]]` with `kind = \"contract\"` to the policy"));
    }
    let registry = session.registry(timeouts::ANCHOR)?;
    registry.announce_access(&image.repository, Access::Push)?;
    let evidence_from = rules.evidence_from(&registry)?;
    let trusts = rules.trust.load_for(&policy, &registry, session).await?;
    let asked = (image, &evidence_from[..]);
    let (verdict, calls) = crate::ops::contract_votes::calls(&registry, &policy, &trusts, asked).await?;
    let calls: Vec<CallJson> = calls
        .iter()
        .map(|call| CallJson {
            to: ethereum::shown(&call.to),
            chain: Some(call.chain),
            data: ethereum::shown(&call.data),
        })
        .collect();
    Ok(Finished::new(TransactionReport { calls, address: None }, refusal(&verdict)))
}

#[cfg(feature = "anchor-evm")]
fn contract(quorum: usize, policy: &Policy) -> Result<Finished, Error> {
    let (made, without) = crate::ops::contract_votes::creation(policy, quorum)?;
    let call = CallJson { to: ethereum::shown(&made.maker), chain: None, data: ethereum::shown(&made.data) };
    let address = ethereum::shown(&made.address);
    let mut notes = vec![format!("the contract will be at {address}, on any chain")];
    notes.extend(without.iter().map(|name| format!("`{name}` has no P-256 key, so it cannot vote there")));
    Ok(Finished::success(TransactionReport { calls: vec![call], address: Some(address) }).with_notes(notes))
}

/// The registry client for the release logs of a policy.
fn begun(session: &Session, policy: &Policy, access: Access) -> Result<Registry, Error> {
    if policy.release_logs().is_empty() {
        return Err(Error::invalid_request("the policy has no release log").hint(ADD_LOG));
    }
    let registry = session.registry(timeouts::ANCHOR)?;
    for anchor in policy.release_logs() {
        registry.announce_access(&anchor.reference().repository, access)?;
    }
    Ok(registry)
}

/// The hint for a policy without a release log.
const ADD_LOG: &str =
    "create a key with `quorate anchor key`, and add an `[[anchor]]` with its log file to the policy";

/// The keys of release logs. They must be Ed25519 keys.
pub(super) fn log_keys(sources: &[KeySource], passphrase: &str) -> Result<Vec<KeyPair>, Error> {
    let read = |source: &KeySource| {
        if source.is_empty() {
            return Err(Error::invalid_request("the key of the release log is empty").hint(
                "a CI job gets an empty value if a secret is not available to its branch, fork or environment",
            ));
        }
        let made = "use a file or `env:NAME`; `quorate anchor key LOG FILE` creates a key";
        let pair = KeyPair::load(source, passphrase).map_err(|error| {
            let encrypted = error.to_string().contains("encrypted, and");
            if encrypted { error } else { error.hint(made) }
        })?;
        if pair.public().algorithm() == KeyAlgorithm::Ed25519 {
            return Ok(pair);
        }
        Err(Error::invalid_request(format!(
            "the key `{source}` is not an Ed25519 key, which a release log needs"
        ))
        .hint("`quorate anchor key LOG FILE` creates one"))
    };
    sources.iter().map(read).collect()
}

/// The keys for these logs. Invalid URLs of witnesses are refused before the first request.
pub(super) fn anchoring(
    keys: Vec<KeyPair>,
    anchors: &[&ReleaseLogRule],
    session: &Session,
) -> Result<Anchoring, Error> {
    let anchoring = Anchoring { keys };
    if anchors.is_empty() {
        return Err(Error::invalid_request("the policy has no release log for this image").hint(ADD_LOG));
    }
    if !anchoring.signs(anchors) {
        let logs: Vec<String> = anchors.iter().map(|anchor| format!("`{}`", anchor.key())).collect();
        return Err(Error::invalid_request(format!(
            "the key does not belong to the log {}",
            logs.join(", ")
        ))
        .hint("use the key of this log; `quorate anchor key LOG FILE` prints the public line of a key"));
    }
    for known in anchors.iter().flat_map(|anchor| anchor.log.witnesses()) {
        let Some(url) = &known.url else { continue };
        let url = super::signing::address(url).map_err(|why| {
            Error::invalid_request(format!("the URL of the witness `{}` is invalid: {why}", known.witness))
        })?;
        secure(&url, &session.plain_http_hosts())?;
    }
    if anchors.iter().any(|anchor| anchor.log.witnesses().iter().all(|known| known.url.is_none())) {
        return Err(Error::invalid_request("the log file has no URL of a witness")
            .hint("add the URL after the key: `witness NAME KEY https://…`"));
    }
    Ok(anchoring)
}

fn key(log: &str, file: &Path, passphrase: &str) -> Result<Finished, Error> {
    let (pair, new_pem) = if file.exists() {
        (log_keys(&[KeySource::File(file.to_owned())], passphrase)?.remove(0), None)
    } else {
        let (pair, pem) = KeyPair::generate_ed25519()?;
        (pair, Some(pem))
    };
    let name = log.split('#').next().unwrap_or_default();
    let named = name.parse::<crate::oci::Repository>().ok().and_then(|_| LogKey::new(log, pair.public()));
    let line = named.map(|key| key.to_verifier_key()).ok_or_else(|| {
        Error::invalid_request(format!("`{log}` is not a valid name of a log"))
            .hint("use the repository of the log, such as `ghcr.io/acme/app`")
    })?;
    if let Some(pem) = new_pem {
        files::write_new(file, pem.as_bytes(), true).map_err(|error| {
            Error::invalid_request(format!("cannot write `{}`", shown(file))).caused_by(error)
        })?;
    }
    Ok(Finished::success(KeyReport::Log { key: pair.public().clone(), private_file: shown(file), line }))
}
