//! `quorate anchor`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
#[cfg(feature = "anchor-evm")]
use quorate_clients::ethereum;
use quorate_clients::registry::{Access, Registry};
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_report::anchor as report;
use quorate_report::key::KeyReport;
use quorate_report::printed_command::PrintedCommand;
#[cfg(feature = "anchor-evm")]
use quorate_report::transaction::{CallJson, TransactionReport};
use quorate_report::verdict::to_refusal_error;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Reference;
use quorate_verify::attestation::LogKey;
use quorate_verify::policy::{Policy, ReleaseLogRule};
use sigstore_crypto::KeyAlgorithm;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, NETWORK_OPTIONS, VOTE_OPTIONS};
use super::option_files::format_path;
use super::policy_args::PolicySourceArgs;
use super::policy_loader::PolicyNeed;
use super::session::CommandSession;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, require_secure_url};
use super::timeouts;
use super::value_parsers::{SeparatedList, flatten_lists, parse_image_name, parse_key_sources};
use crate::ops::anchor::{
    ReleaseLogKeys, fetch_inclusion_proofs, fetch_release_log_status, renew_release_logs,
    submit_to_release_logs,
};

/// Manage release logs, which independent witnesses sign
///
/// If a policy has an `[[anchor]]`, each release must be in such a log before it runs, and tags must name the newest release
/// of the log. `quorate promote --release-log-key KEY` adds releases.
#[derive(Args)]
pub(super) struct AnchorArgs {
    #[command(subcommand)]
    action: AnchorSubcommand,
}

#[derive(Subcommand)]
enum AnchorSubcommand {
    /// Create the key of a release log, and print its public line
    ///
    /// Add the line to the log file in the policy, and give it to the operators of the witnesses. If FILE exists, only the
    /// line is printed.
    #[command(
        after_help = "Example:\n  quorate anchor key ghcr.io/acme/app ../releases.key >> releases.tlog"
    )]
    Key {
        /// Name of the log: its repository. With several logs in a repository, add `#NAME`
        log: String,
        /// File for the private key
        file: PathBuf,
        /// Environment variable with the passphrase of an existing, encrypted key
        #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
        key_passphrase_env: String,
    },
    /// Add releases that already have their tags
    #[command(after_help = "Example:\n  quorate anchor submit ghcr.io/acme/app:1.4.2 --key ../releases.key")]
    Submit {
        /// Images, the oldest first. A version tag selects the version to log
        #[arg(value_name = "IMAGE", value_parser = parse_image_name::<Reference>, required = true)]
        images: Vec<Reference>,
        #[command(flatten)]
        signer: LogKeyArgs,
        #[command(flatten)]
        rules: PolicySourceArgs,
    },
    /// Have witnesses sign the logs again, if there was no release for a long time
    #[command(after_help = "Example:\n  quorate anchor renew --key ../releases.key")]
    Renew {
        #[command(flatten)]
        signer: LogKeyArgs,
        #[command(flatten)]
        rules: PolicySourceArgs,
    },
    /// Show the logs with their witnesses and releases
    #[command(after_help = "Example:\n  quorate anchor status")]
    Status {
        #[command(flatten)]
        rules: PolicySourceArgs,
    },
    /// Print the proof that an image is in the logs (C2SP tlog-proof)
    #[command(after_help = "Example:\n  quorate anchor proof ghcr.io/acme/app:1.4.2 > app.tlog-proof")]
    Proof {
        /// Image, by tag or digest
        #[arg(value_parser = parse_image_name::<Reference>)]
        image: Reference,
        #[command(flatten)]
        rules: PolicySourceArgs,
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
        #[arg(value_parser = parse_image_name::<Reference>)]
        image: Reference,
        #[command(flatten)]
        rules: PolicySourceArgs,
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
        rules: PolicySourceArgs,
    },
}

/// The keys of the release logs.
#[derive(Args)]
struct LogKeyArgs {
    /// Private key of the release log (Ed25519). May be repeated
    #[arg(
        long = "key",
        value_name = "FILE|env:NAME",
        required = true,
        value_parser = parse_key_sources,
        env = "QUORATE_RELEASE_LOG_KEY"
    )]
    keys: Vec<SeparatedList<KeySource>>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
    key_passphrase_env: String,
}

impl CliCommand for AnchorArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("anchor key", &["log", "file"]).hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("anchor submit", &["images", "keys", "policy"]).with_policy(PolicyNeed::Publish),
        HelpPage::new("anchor renew", &["keys", "policy"])
            .with_policy(PolicyNeed::Report)
            .hide_options(&[VOTE_OPTIONS]),
        HelpPage::new("anchor status", &["policy"])
            .with_policy(PolicyNeed::Report)
            .hide_options(&[VOTE_OPTIONS]),
        HelpPage::new("anchor proof", &["image", "policy"])
            .with_policy(PolicyNeed::Report)
            .hide_options(&[VOTE_OPTIONS]),
        #[cfg(feature = "anchor-evm")]
        HelpPage::new("anchor transaction", &["image", "policy"]).with_policy(PolicyNeed::Report),
        #[cfg(feature = "anchor-evm")]
        HelpPage::new("anchor contract", &["quorum", "policy"])
            .with_policy(PolicyNeed::Report)
            .hide_options(&[NETWORK_OPTIONS, VOTE_OPTIONS]),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        match &self.action {
            AnchorSubcommand::Key { log, file, key_passphrase_env } => {
                if !file.exists() {
                    let to_command =
                        |outside| PrintedCommand::new("anchor key", log).with_arguments([outside]);
                    super::key::refuse_if_git_would_add(file, to_command).await?;
                }
                ensure_log_key(log, file, key_passphrase_env)
            }
            AnchorSubcommand::Submit { images, signer, rules } => {
                submit_images(images, signer, rules, session).await
            }
            AnchorSubcommand::Renew { signer, rules } => {
                let policy = rules.to_request(PolicyNeed::Report).load(session).await?.files.policy;
                let registry = open_log_registry(session, &policy, Access::Push)?;
                registry.announce_registries(&policy, []);

                let keys = load_log_keys(&flatten_lists(&signer.keys), &signer.key_passphrase_env)?;
                let log_rules: Vec<&ReleaseLogRule> = policy.release_logs().iter().collect();
                let log_keys = check_log_keys(keys, &log_rules, session)?;

                let renewed = renew_release_logs(&registry, &policy, &log_keys).await?;
                let notes = renewed.notes.clone();
                Ok(CommandOutput::success(renewed).with_notes(notes))
            }
            AnchorSubcommand::Status { rules } => {
                let policy = rules.to_request(PolicyNeed::Report).load(session).await?.files.policy;
                let registry = open_log_registry(session, &policy, Access::Pull)?;
                registry.announce_registries(&policy, []);
                Ok(CommandOutput::success(fetch_release_log_status(&registry, &policy).await?))
            }
            AnchorSubcommand::Proof { image, rules } => {
                let policy = rules.to_request(PolicyNeed::Report).load(session).await?.files.policy;
                let registry = open_log_registry(session, &policy, Access::Pull)?;
                registry.announce_access(&image.repository, Access::Pull)?;
                Ok(CommandOutput::success(report::InclusionProofReport(
                    fetch_inclusion_proofs(&registry, &policy, image).await?,
                )))
            }
            #[cfg(feature = "anchor-evm")]
            AnchorSubcommand::Transaction { image, rules } => {
                build_vote_transactions(image, rules, session).await
            }
            #[cfg(feature = "anchor-evm")]
            AnchorSubcommand::Contract { quorum, rules } => build_contract_creation(
                *quorum,
                &rules.to_request(PolicyNeed::Report).load(session).await?.files.policy,
            ),
        }
    }
}

/// Adds the images to their release logs, in this order. It stops at the first image that fails.
async fn submit_images(
    images: &[Reference],
    signer: &LogKeyArgs,
    rules: &PolicySourceArgs,
    session: &CommandSession,
) -> Result<CommandOutput, Error> {
    let loaded = rules.to_request(PolicyNeed::Publish).load(session).await?;
    let policy = loaded.policy();
    let registry = open_log_registry(session, policy, Access::Push)?;
    for image in images {
        registry.announce_access(&image.repository, Access::Push)?;
    }

    let votes_from = rules.announce_vote_repositories(&registry)?;
    let trusts = rules.trust.load_policy_trusts(policy, &loaded.source, &registry, session).await?;

    let submit_image = async |image: &Reference| {
        let keys = load_log_keys(&flatten_lists(&signer.keys), &signer.key_passphrase_env)?;
        let keys = check_log_keys(keys, &policy.release_logs_for(&image.repository), session)?;
        // Each image has its own time limit.
        let registry = registry.with_deadline(session.timeout_or(timeouts::RELEASE_LOG_SECONDS));
        let (verdict, submitted) =
            submit_to_release_logs(&registry, policy, &trusts, (image, &votes_from), &keys).await?;
        to_refusal_error(&verdict).map_or(Ok(submitted.logged_releases), Err)
    };

    let mut combined = report::AnchorReport::default();
    for (position, image) in images.iter().enumerate() {
        let logged = submit_image(image).await.inspect_err(|_| {
            // The error replaces the report, but the earlier images stay in their logs.
            combined.notes.iter().for_each(|note| session.print_note(note));
            for earlier in &images[..position] {
                session.print_note(&format!("`{earlier}` was submitted"));
            }
            if images.len() > 1 {
                for unsubmitted in &images[position..] {
                    session.print_note(&format!("`{unsubmitted}` is left to submit"));
                }
            }
        })?;
        combined.notes.extend(logged.iter().flat_map(|release| release.notes.clone()));
        combined.logged_releases.extend(logged);
    }

    let notes = combined.notes.clone();
    Ok(CommandOutput::success(combined).with_notes(notes))
}

#[cfg(feature = "anchor-evm")]
async fn build_vote_transactions(
    image: &Reference,
    rules: &PolicySourceArgs,
    session: &CommandSession,
) -> Result<CommandOutput, Error> {
    let loaded = rules.to_request(PolicyNeed::Report).load(session).await?;
    let policy = loaded.policy();
    if policy.contracts_for(&image.repository).is_empty() {
        return Err(Error::invalid_request("the policy has no contract for this image")
            .hint_policy_change("add an `[[anchor]]` with `kind = \"contract\"` to the policy"));
    }

    let registry = session.patient_registry_client(timeouts::RELEASE_LOG_SECONDS)?;
    registry.announce_access(&image.repository, Access::Push)?;
    let votes_from = rules.announce_vote_repositories(&registry)?;
    let trusts = rules.trust.load_policy_trusts(policy, &loaded.source, &registry, session).await?;

    let image_and_vote_sources = (image, &votes_from[..]);
    let (verdict, calls) =
        crate::ops::contract_votes::build_contract_calls(&registry, policy, &trusts, image_and_vote_sources)
            .await?;

    let calls: Vec<CallJson> = calls
        .iter()
        .map(|call| CallJson {
            to: ethereum::to_prefixed_hex(&call.to),
            chain: Some(call.chain),
            data: ethereum::to_prefixed_hex(&call.data),
        })
        .collect();
    Ok(CommandOutput::new(TransactionReport { calls, address: None }, to_refusal_error(&verdict)))
}

#[cfg(feature = "anchor-evm")]
fn build_contract_creation(quorum: usize, policy: &Policy) -> Result<CommandOutput, Error> {
    let (creation, builders_without_key) =
        crate::ops::contract_votes::plan_contract_creation(policy, quorum)?;
    let call = CallJson {
        to: ethereum::to_prefixed_hex(&creation.maker),
        chain: None,
        data: ethereum::to_prefixed_hex(&creation.data),
    };

    let address = ethereum::to_prefixed_hex(&creation.address);
    let mut notes = vec![format!("the contract will be at {address}, on any chain")];
    notes.extend(
        builders_without_key.iter().map(|name| format!("`{name}` has no P-256 key, so it cannot vote there")),
    );

    Ok(CommandOutput::success(TransactionReport { calls: vec![call], address: Some(address) })
        .with_notes(notes))
}

/// The registry client for the release logs of a policy.
fn open_log_registry(session: &CommandSession, policy: &Policy, access: Access) -> Result<Registry, Error> {
    if policy.release_logs().is_empty() {
        return Err(Error::invalid_request("the policy has no release log").hint_policy_change(ADD_LOG_HINT));
    }

    let registry = session.registry_client_for(access, timeouts::RELEASE_LOG_SECONDS)?;
    for log_rule in policy.release_logs() {
        registry.announce_access(&log_rule.reference().repository, access)?;
    }
    Ok(registry)
}

/// The hint for a policy without a release log.
const ADD_LOG_HINT: &str =
    "create a key with `quorate anchor key`, and add an `[[anchor]]` with its log file to the policy";

/// The keys of release logs. They must be Ed25519 keys.
pub(super) fn load_log_keys(sources: &[KeySource], passphrase_variable: &str) -> Result<Vec<KeyPair>, Error> {
    sources.iter().map(|source| load_log_key(source, passphrase_variable)).collect()
}

fn load_log_key(source: &KeySource, passphrase_variable: &str) -> Result<KeyPair, Error> {
    if source.is_empty() {
        return Err(Error::invalid_request("the key of the release log is empty").hint(
            "a CI job gets an empty value if a secret is not available to its branch, fork or environment",
        ));
    }

    let hint = "use a file or `env:NAME`; `quorate anchor key LOG FILE` creates a key";
    let pair = KeyPair::load_with_hint(source, passphrase_variable, Some(hint))?;

    if pair.public().algorithm() == KeyAlgorithm::Ed25519 {
        return Ok(pair);
    }
    Err(Error::invalid_request(format!(
        "the key `{source}` is not an Ed25519 key, which a release log needs"
    ))
    .hint("`quorate anchor key LOG FILE` creates one"))
}

/// The keys for these logs. Invalid URLs of witnesses are refused before the first request.
pub(super) fn check_log_keys(
    keys: Vec<KeyPair>,
    log_rules: &[&ReleaseLogRule],
    session: &CommandSession,
) -> Result<ReleaseLogKeys, Error> {
    let log_keys = ReleaseLogKeys { keys };
    if log_rules.is_empty() {
        return Err(Error::invalid_request("the policy has no release log for this image")
            .hint_policy_change(ADD_LOG_HINT));
    }
    if !log_keys.has_key_for_any(log_rules) {
        let logs: Vec<String> = log_rules.iter().map(|log_rule| format!("`{}`", log_rule.key())).collect();
        return Err(Error::invalid_request(format!(
            "the key does not belong to the log {}",
            logs.join(", ")
        ))
        .hint("use the key of this log; `quorate anchor key LOG FILE` prints the public line of a key"));
    }

    for configured in log_rules.iter().flat_map(|log_rule| log_rule.log.witnesses()) {
        let Some(url) = &configured.url else { continue };
        let url = super::signing::parse_service_url(url).map_err(|why| {
            Error::invalid_request(format!(
                "the URL of the witness `{}` is invalid: {why}",
                configured.witness
            ))
        })?;
        require_secure_url(&url, &session.plain_http_hosts())?;
    }

    if log_rules.iter().any(|log_rule| log_rule.log.witnesses().iter().all(|known| known.url.is_none())) {
        return Err(Error::invalid_request("the log file has no URL of a witness")
            .hint("add the URL after the key: `witness NAME KEY https://…`"));
    }

    Ok(log_keys)
}

fn ensure_log_key(log_name: &str, file: &Path, passphrase_variable: &str) -> Result<CommandOutput, Error> {
    let (pair, new_pem) = if file.exists() {
        (load_log_keys(&[KeySource::File(file.to_owned())], passphrase_variable)?.remove(0), None)
    } else {
        let (pair, pem) = KeyPair::generate_ed25519()?;
        (pair, Some(pem))
    };

    let repository = log_name.split('#').next().unwrap_or_default();
    let is_repository = repository.parse::<quorate_types::oci::Repository>().is_ok();
    let log_key = if is_repository { LogKey::new(log_name, pair.public()) } else { None };
    let line = log_key.map(|key| key.to_verifier_key()).ok_or_else(|| {
        Error::invalid_request(format!("`{log_name}` is not a valid name of a log"))
            .hint("use the repository of the log, such as `ghcr.io/acme/app`")
    })?;

    if let Some(pem) = new_pem {
        let is_secret = true;
        files::write_new_file(file, pem.as_bytes(), is_secret).map_err(|error| {
            Error::invalid_request(format!("cannot write `{}`", format_path(file))).caused_by(error)
        })?;
    }

    Ok(CommandOutput::success(KeyReport::Log {
        key: pair.public().clone(),
        private_file: format_path(file),
        line,
    }))
}
