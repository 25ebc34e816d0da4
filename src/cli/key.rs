//! `quorate key`.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, JOB, NETWORK};
use super::option_files::shown;
use super::session::Session;
use super::signing::PASSPHRASE;
use crate::error::Error;
use crate::files;
use crate::report::key::KeyReport;
use crate::sigstore::program::Program;
use crate::sigstore::signer::{KeyPair, KeySource};

/// Create a builder's key, or print its public key
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create a key pair (ECDSA P-256)
    ///
    /// Writes the private key to FILE, and the public key to FILE.pub. The private key is not encrypted; `openssl pkcs8
    /// -topk8` encrypts it. Existing files are not overwritten.
    #[command(after_help = "Example:\n  quorate key generate garnix.key")]
    Generate {
        /// File for the private key
        file: PathBuf,
    },
    /// Print the public key of a private key
    #[command(after_help = "Example:\n  quorate key public garnix.key > keys/garnix.pub")]
    Public {
        /// Private key: a file, `env:NAME` for an environment variable, or `program:PATH` for a signing program
        #[arg(value_name = "FILE|env:NAME|program:PATH")]
        key: KeySource,
        /// Environment variable with the passphrase of an encrypted key
        #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = PASSPHRASE)]
        key_passphrase_env: String,
    },
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[
        HelpPage::new("key generate", &["file"]).without(&[NETWORK, JOB]),
        HelpPage::new("key public", &["key"]).without(&[NETWORK, JOB]),
    ];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, _: &Session) -> Result<Finished, Error> {
        match &self.action {
            Action::Generate { file } => {
                let mut public = file.clone().into_os_string();
                public.push(".pub");
                let public = PathBuf::from(public);
                if public.exists() {
                    return Err(Error::invalid_request(format!("`{}` exists already", shown(&public)))
                        .hint("nothing was written; use another file name"));
                }
                let (signer, pem) = KeyPair::generate()?;
                let write = |path: &Path, bytes: &[u8], secret: bool| {
                    files::write_new(path, bytes, secret).map_err(|error| {
                        Error::invalid_request(format!("cannot write `{}`", shown(path))).caused_by(error)
                    })
                };
                write(file, pem.as_bytes(), true)?;
                write(&public, signer.public().to_pem().as_bytes(), false)?;
                Ok(Finished::success(KeyReport::Generated {
                    key: signer.public().clone(),
                    private_file: shown(file),
                    public_file: shown(&public),
                }))
            }
            Action::Public { key, key_passphrase_env } => {
                let public = match key {
                    KeySource::Program(path) => Program::new(path).await?.public().clone(),
                    key => KeyPair::load(key, key_passphrase_env)?.public().clone(),
                };
                Ok(Finished::success(KeyReport::Public(public)))
            }
        }
    }
}
