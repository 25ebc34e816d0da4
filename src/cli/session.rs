//! The options of every command, and the session that a command runs in.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use quorate_clients::credentials::{CredentialSource, Credentials};
use quorate_clients::http::{HttpClient, HttpOptions, REQUEST_TIMEOUT};
use quorate_clients::registry::{Access, Registry};
use quorate_report::printed_command::PrintedCommand;
use quorate_report::style::TextStyle;
use quorate_system::ci;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::{MessageLevel, Messages};
use quorate_system::sync::lock;
use quorate_terminal::{ColorChoice, Printer};
use quorate_types::error::Error;
use quorate_types::oci::Repository;

use super::typed_command::TypedCommand;
use super::value_parsers::{PATH_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_duration};

/// Options of every command.
#[derive(Args)]
#[command(next_help_heading = "Options of every command")]
pub(super) struct GlobalArgs {
    /// Format of the result on stdout
    #[arg(short, long, global = true, value_enum, default_value_t, env = "QUORATE_OUTPUT")]
    pub(super) output: OutputFormat,
    /// Print no progress and no notes
    #[arg(short, long, global = true, value_parser = BoolishValueParser::new(), env = "QUORATE_QUIET")]
    pub(super) quiet: bool,
    /// Print each registry request and each started program
    #[arg(short, long, global = true, value_parser = BoolishValueParser::new(), env = "QUORATE_VERBOSE")]
    pub(super) verbose: bool,
    /// When to use colours
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN", env = "QUORATE_COLOR")]
    pub(super) color: ColorChoice,
    /// Use plain http for this registry host. This is the default for loopback hosts
    #[arg(long, global = true, value_name = "HOST", env = "QUORATE_PLAIN_HTTP")]
    pub(super) plain_http: Vec<SeparatedList<String>>,
    /// Use TLS for this registry host, even if it is a loopback host or in --plain-http
    #[arg(long, global = true, value_name = "HOST", env = "QUORATE_TLS")]
    pub(super) tls: Vec<SeparatedList<String>>,
    /// Trust the certificate authorities in this file (PEM), in addition to those of the system
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_CA_FILE")]
    pub(super) ca_file: Option<PathBuf>,
    /// Trust this host as a token service. By default, it must be on the site of the registry
    #[arg(long, global = true, value_name = "HOST", env = "QUORATE_TOKEN_REALM")]
    pub(super) token_realm: Vec<SeparatedList<String>>,
    /// Read the registry login from this environment variable
    ///
    /// The value is `user:password`, or `:TOKEN` for an identity token. With several registries, HOST is required.
    // A password that is given by mistake must not split at its spaces, because errors name each member.
    #[arg(long, global = true, value_name = "[HOST=]VAR", value_parser = list_parser(PATH_SEPARATORS, str::parse::<String>), env = "QUORATE_CREDS_ENV")]
    pub(super) creds_env: Vec<SeparatedList<String>>,
    /// Get the registry login from gcloud or 1Password
    ///
    /// Use `gcp` for gcloud, and `op://VAULT/ITEM` or `op://USER,op://PASSWORD` for 1Password. By default, quorate uses
    /// the logins of `docker login` and `podman login`, and `GITHUB_TOKEN` for ghcr.io.
    #[arg(long, global = true, value_name = "[HOST=]MODE", env = "QUORATE_CREDS")]
    pub(super) creds: Vec<CredentialSource>,
    /// Whether to write step outputs, a summary and annotations for the CI job
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN", env = "QUORATE_CI")]
    pub(super) ci: ci::CiOutputMode,
    /// Time limit, such as `90s` or `10m`
    #[arg(long, global = true, value_name = "DURATION", env = "QUORATE_TIMEOUT", value_parser = parse_duration)]
    pub(super) timeout: Option<Duration>,
}

/// The format of the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub(super) enum OutputFormat {
    /// Text for people
    #[default]
    Text,
    /// One JSON document with a versioned `mediaType`
    Json,
}

/// Everything that a command gets in addition to its own arguments.
pub(super) struct CommandSession {
    pub(super) options: GlobalArgs,
    pub(super) printer: Printer,
    pub(super) interrupt: Arc<Interrupt>,
    pub(super) typed: TypedCommand,
    /// The repository that the request is about, for commands in hints.
    pub(super) repository: Option<Repository>,
    /// The warnings that will follow the report. With `None`, each warning is printed at once.
    pub(super) held_warnings: Mutex<Option<Vec<String>>>,
    /// An error if the former variable of an option has a value.
    pub(super) variable_check: Result<(), Error>,
    /// Builds the definition of all commands. A command cannot import it, because it is a part of that definition.
    pub(super) build_command: fn() -> clap::Command,
    /// Builds the definition of all commands as `--help` describes it.
    pub(super) build_documented_command: fn() -> clap::Command,
}

impl Messages for CommandSession {
    fn send_message(&self, level: MessageLevel, text: &str) {
        match level {
            MessageLevel::Warning => Self::warn(self, text),
            MessageLevel::Progress | MessageLevel::Note => self.printer.send_message(level, text),
        }
    }
}

impl CommandSession {
    /// Prints a note now. Notes on the result belong to [`CommandOutput`](super::command::CommandOutput).
    pub(super) fn print_note(&self, text: &str) {
        self.printer.print_note(text);
    }

    pub(super) fn warn(&self, text: &str) {
        match lock(&self.held_warnings).as_mut() {
            Some(held) => held.push(text.to_owned()),
            None => self.printer.print_warning(text),
        }
    }

    /// Later warnings are printed at once.
    pub(super) fn take_held_warnings(&self) -> Vec<String> {
        lock(&self.held_warnings).take().unwrap_or_default()
    }

    /// A command for a hint, with the user's options for the connection and the policy.
    pub(super) fn format_command(&self, command: PrintedCommand) -> String {
        self.typed.to_user_options().format(command)
    }

    /// The hosts of `--plain-http`.
    pub(super) fn plain_http_hosts(&self) -> Vec<String> {
        flatten_lists(&self.options.plain_http)
    }

    /// The style of text on stdout.
    pub(super) fn style(&self) -> TextStyle {
        TextStyle { color: self.printer.uses_color() }
    }

    /// The value of `--timeout`, or else `default_seconds`.
    pub(super) fn timeout_or(&self, default_seconds: u64) -> Duration {
        self.options.timeout.unwrap_or(Duration::from_secs(default_seconds))
    }

    /// The HTTP client, for a step that needs no registry. `default_timeout` is the time limit without `--timeout`.
    pub(super) fn http_client(&self, default_timeout: u64) -> Result<HttpClient, Error> {
        self.http_client_with(default_timeout, self.options.ca_file.clone())
    }

    fn http_client_with(&self, default_timeout: u64, ca_file: Option<PathBuf>) -> Result<HttpClient, Error> {
        Ok(HttpClient::new(HttpOptions {
            plain_http: self.plain_http_hosts(),
            tls: flatten_lists(&self.options.tls),
            ca_file,
            time_limit: self.timeout_or(default_timeout),
            request_timeout: REQUEST_TIMEOUT,
        })?)
    }

    /// The registry client. `default_timeout` is the time limit without `--timeout`.
    pub(super) fn registry_client(&self, default_timeout: u64) -> Result<Registry, Error> {
        self.registry_client_with(
            default_timeout,
            Credentials::from_environment(),
            self.options.ca_file.clone(),
        )
    }

    /// The registry client of a command that writes. It waits for a busy or late registry.
    pub(super) fn patient_registry_client(&self, default_timeout: u64) -> Result<Registry, Error> {
        Ok(self.registry_client(default_timeout)?.with_patience())
    }

    /// The registry client for a command that only writes with some options.
    pub(super) fn registry_client_for(
        &self,
        access: Access,
        default_timeout: u64,
    ) -> Result<Registry, Error> {
        match access {
            Access::Pull => self.registry_client(default_timeout),
            Access::Push | Access::Delete => self.patient_registry_client(default_timeout),
        }
    }

    /// The registry client with these logins, unless options name others, and with these certificates.
    pub(super) fn registry_client_with(
        &self,
        default_timeout: u64,
        mut credentials: Credentials,
        ca_file: Option<PathBuf>,
    ) -> Result<Registry, Error> {
        for variable in &flatten_lists(&self.options.creds_env) {
            let source = CredentialSource::from_variable(variable).map_err(|why| {
                let why = if is_login(variable) {
                    "the value is a login, not the name of a variable"
                } else {
                    &why
                };
                Error::invalid_request(format!("`--creds-env`: {why}"))
                    .hint("export the variable with `user:password`, or `:TOKEN` for an identity token")
            })?;
            credentials = credentials.with_source(source);
        }
        for source in &self.options.creds {
            credentials = credentials.with_source(source.clone());
        }

        let http = self.http_client_with(default_timeout, ca_file)?;
        let registry = Registry::with_client(http, credentials, flatten_lists(&self.options.token_realm));
        Ok(registry.with_notes(self.printer))
    }
}

/// Whether a value of `--creds-env` is `user:password`, which no error may repeat. Only the port of a host has a colon too.
fn is_login(value: &str) -> bool {
    let has_port = |address: &str| {
        let host = address.split_once('/').map_or(address, |(host, _)| host);
        host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok())
    };
    let variable = value
        .split_once('=')
        .filter(|(address, _)| has_port(address))
        .map_or(value, |(_, variable)| variable);
    variable.contains(':')
}
