//! `quorate key`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_clients::sigstore::program::SigningProgram;
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_report::key::KeyReport;
use quorate_report::printed_command::PrintedCommand;
use quorate_system::files;
use quorate_system::git;
use quorate_types::error::Error;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{CI_JOB_OPTIONS, HelpPage, NETWORK_OPTIONS};
use super::new_policy_hint::move_out_of_checkout;
use super::option_files::format_path;
use super::session::CommandSession;
use super::signing::DEFAULT_PASSPHRASE_VARIABLE;

/// Create a builder's key, or print its public key
///
/// To revoke a stolen key, use `quorate policy revoke`.
#[derive(Args)]
pub(super) struct KeyArgs {
    #[command(subcommand)]
    action: KeySubcommand,
}

#[derive(Subcommand)]
enum KeySubcommand {
    /// Create a key pair (ECDSA P-256)
    ///
    /// Writes the private key to FILE, and the public key to FILE.pub. The private key is not encrypted; `openssl pkcs8
    /// -topk8` encrypts it. Existing files are not overwritten. FILE must be outside of a checkout, or ignored by git.
    #[command(after_help = "Example:\n  quorate key generate ../garnix.key")]
    Generate {
        /// File for the private key
        file: PathBuf,
    },
    /// Print the public key of a private key
    #[command(after_help = "Example:\n  quorate key public ../garnix.key > keys/garnix.pub")]
    Public {
        /// Private key: a file, `env:NAME` for an environment variable, or `program:PATH` for a signing program
        #[arg(value_name = "FILE|env:NAME|program:PATH")]
        key: KeySource,
        /// Environment variable with the passphrase of an encrypted key
        #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
        key_passphrase_env: String,
    },
}

impl CliCommand for KeyArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("key generate", &["file"]).hide_options(&[NETWORK_OPTIONS, CI_JOB_OPTIONS]),
        HelpPage::new("key public", &["key"]).hide_options(&[NETWORK_OPTIONS, CI_JOB_OPTIONS]),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, _session: &CommandSession) -> Result<CommandOutput, Error> {
        match &self.action {
            KeySubcommand::Generate { file } => {
                refuse_if_git_would_add(file, |outside| PrintedCommand::new("key generate", outside)).await?;
                generate_key_files(file)
            }
            KeySubcommand::Public { key, key_passphrase_env } => {
                let public = match key {
                    KeySource::Program(path) => SigningProgram::new(path).await?.public().clone(),
                    key => KeyPair::load(key, key_passphrase_env)?.public().clone(),
                };
                Ok(CommandOutput::success(KeyReport::Public(public)))
            }
        }
    }
}

/// Fails if the next `git add .` would stage a new private key. `to_command` creates the key in another file.
pub(super) async fn refuse_if_git_would_add(
    private_key: &Path,
    to_command: impl FnOnce(String) -> PrintedCommand,
) -> Result<(), Error> {
    if !git::would_add_file(private_key).await {
        return Ok(());
    }

    let error = Error::invalid_request(format!(
        "`git add` would put the private key `{}` into your next commit",
        format_path(private_key)
    ));
    let outside = move_out_of_checkout(private_key);
    Err(if git::would_add_file(&outside).await {
        error.hint(
            "nothing was written; choose a file outside of the checkout, or add this file to `.gitignore`",
        )
    } else {
        let command = to_command(format_path(&outside));
        error.hint(format!("nothing was written; create the key outside of the checkout:\n{command}"))
    })
}

fn generate_key_files(file: &Path) -> Result<CommandOutput, Error> {
    let mut public = file.as_os_str().to_owned();
    public.push(".pub");
    let public = PathBuf::from(public);
    if public.exists() {
        return Err(Error::invalid_request(format!("`{}` exists already", format_path(&public)))
            .hint("nothing was written; use another file name"));
    }

    let (key_pair, pem) = KeyPair::generate()?;
    let write = |path: &Path, bytes: &[u8], is_secret: bool| {
        files::write_new_file(path, bytes, is_secret).map_err(|error| {
            Error::invalid_request(format!("cannot write `{}`", format_path(path))).caused_by(error)
        })
    };
    write(file, pem.as_bytes(), true)?;
    write(&public, key_pair.public().to_pem().as_bytes(), false)?;

    Ok(CommandOutput::success(KeyReport::Generated {
        key: key_pair.public().clone(),
        private_file: format_path(file),
        public_file: format_path(&public),
    }))
}
