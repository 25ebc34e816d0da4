//! The options of commands that can run as a service: `monitor` and `rebuild`.

use std::error::Error as _;
use std::ffi::OsStr;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::builder::TypedValueParser;
use clap::{Arg, Args, Command};
use futures_util::FutureExt as _;
use hyper::{Method, StatusCode};
use quorate_admission::server::{HttpServer, RequestHandler, ServerResponse};
use quorate_clients::http::SecretUrl;
use quorate_clients::http::plain_http::require_secure_secret_url;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::notify;
use quorate_report::ServiceEndedReport;
use quorate_report::monitor::METRICS_MEDIA_TYPE;
use quorate_report::style::TextStyle;
use quorate_system::sync::lock;
use quorate_types::error::{Error, ErrorKind};
use serde_json::Value;
use url::Url;

use super::command::CommandOutput;
use super::session::{CommandSession, OutputFormat};
use super::value_parsers::parse_duration;

#[derive(Args)]
pub(super) struct ServiceArgs {
    /// Keep running, with this interval, such as `5m`
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, env = "QUORATE_EVERY")]
    pub(super) every: Option<Duration>,
    /// Send new findings to this URL (POST, JSON)
    #[arg(long, value_name = "URL", value_parser = SecretUrlParser, env = "QUORATE_NOTIFY_URL")]
    notify_url: Option<SecretUrl>,
    /// Run this program for new findings, with the JSON on standard input
    #[arg(long, value_name = "PROGRAM", env = "QUORATE_NOTIFY_PROGRAM")]
    notify_program: Option<PathBuf>,
    /// Address for the last result at `/`, `/healthz` and `/metrics`, without TLS
    #[arg(long, value_name = "ADDRESS", requires = "every", env = "QUORATE_STATUS")]
    status: Option<SocketAddr>,
    /// Write metrics to this file (`*.prom`), for the node exporter of Prometheus
    #[arg(long, value_name = "FILE", env = "QUORATE_METRICS")]
    metrics: Option<PathBuf>,
}

/// Reads a URL. Unlike the usual error of clap, its error does not repeat the value.
#[derive(Clone)]
struct SecretUrlParser;

impl TypedValueParser for SecretUrlParser {
    type Value = SecretUrl;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<SecretUrl, clap::Error> {
        let cause = match value.to_str().map(Url::parse) {
            Some(Ok(url)) if url.has_host() => return Ok(url.into()),
            Some(Ok(_)) => "it has no host".to_owned(),
            Some(Err(error)) => error.to_string(),
            None => "it is not UTF-8".to_owned(),
        };

        let option = arg.map_or_default(ToString::to_string);
        let message = format!(
            "invalid value for '{option}': {cause}; use a whole URL, such as `https://chat.example/hook`\n"
        );
        Err(clap::Error::raw(clap::error::ErrorKind::ValueValidation, message).with_cmd(command))
    }
}

/// The result of one run of a command.
pub(super) struct RunResult {
    pub(super) output: CommandOutput,
    pub(super) metrics: String,
    /// The text that a service prints. Without it, the service prints the report after an error, and otherwise its last line.
    pub(super) changes: Option<String>,
}

/// The content of the status pages. It is empty before the end of the first run.
#[derive(Default)]
struct StatusPages {
    text: String,
    metrics: String,
}

impl ServiceArgs {
    /// Runs a command once, or with `--every` until a signal. `final_document` is the last JSON document of a service.
    ///
    /// A service that has a wrong setting from its start ends with that error, because it would look healthy and do nothing.
    pub(super) async fn run_once_or_repeat(
        &self,
        session: &CommandSession,
        mut run_once: impl AsyncFnMut() -> Result<RunResult, Error>,
        final_document: impl FnOnce() -> Value,
    ) -> Result<CommandOutput, Error> {
        self.check_notification_url(session)?;
        let Some(every) = self.every else {
            return Ok(run_once().await?.output);
        };

        let status_pages = Arc::new(Mutex::new(StatusPages::default()));
        if let Some(address) = self.status {
            let server = HttpServer::listen(address, None).await?;
            if let Ok(address) = server.local_address() {
                session.printer.print_message(&format!("status: listening on {address}"));
            }
            // The server runs until the process ends.
            tokio::spawn(server.serve(
                status_page_handler(status_pages.clone()),
                std::future::pending(),
                Duration::ZERO,
            ));
        }

        session.interrupt.hold();
        let mut is_first_run = true;
        loop {
            match run_once().await {
                Ok(RunResult { output, metrics, changes }) => {
                    *lock(&status_pages) =
                        StatusPages { text: output.report.render_text(TextStyle { color: false }), metrics };
                    print_run_result(&output, changes, session)?;
                    if let Some(error) = &output.error {
                        session.printer.print_error(error);
                    }
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => {
                    if is_first_run && let Some(wrong_setting) = to_wrong_setting(&error) {
                        return Err(wrong_setting);
                    }
                    lock(&status_pages).text = format!("error: {error}");
                    session.printer.print_error(&error);
                }
            }
            is_first_run = false;

            tokio::select! {
                () = session.interrupt.wait() => return Ok(CommandOutput::success(ServiceEndedReport(final_document()))),
                () = tokio::time::sleep(every) => {}
            }
        }
    }

    pub(super) fn check_notification_url(&self, session: &CommandSession) -> Result<(), Error> {
        if let Some(url) = &self.notify_url {
            require_secure_secret_url(url, &session.plain_http_hosts())?;
        }
        Ok(())
    }

    pub(super) fn has_notification_target(&self) -> bool {
        self.notify_url.is_some() || self.notify_program.is_some()
    }

    pub(super) async fn send_notification(
        &self,
        service: &ServiceClient,
        document: &Value,
    ) -> Result<(), Error> {
        if let Some(url) = &self.notify_url {
            notify::post_notification(service, url, document).await?;
        }
        if let Some(program) = &self.notify_program {
            notify::run_notification_program(program, document).await?;
        }
        Ok(())
    }

    pub(super) fn write_metrics(&self, metrics: &str) -> Result<(), Error> {
        self.metrics.as_ref().map_or(Ok(()), |path| {
            super::option_files::write_option_file("--metrics", path, metrics.as_bytes())
        })
    }
}

/// The error of a run without a report as an invalid request, if it stays until a person changes a setting.
fn to_wrong_setting(error: &Error) -> Option<Error> {
    if error.is_awaitable() {
        return None;
    }
    if error.kind() == ErrorKind::Request {
        return Some(error.clone());
    }

    // A single run exits with 3 if it cannot open the file of its trusted root.
    let cause = error.source()?.downcast_ref::<io::Error>()?;
    matches!(cause.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied)
        .then(|| Error::invalid_request(error.to_string()).caused_by(cause.to_string()))
}

fn status_page_handler(pages: Arc<Mutex<StatusPages>>) -> RequestHandler {
    Arc::new(move |request| {
        let reply = match (&request.method, request.path.as_str()) {
            (&Method::GET, "/") => ServerResponse::text(StatusCode::OK, &lock(&pages).text),
            (&Method::GET, "/healthz") => ServerResponse::text(StatusCode::OK, "ok"),
            (&Method::GET, "/metrics") => ServerResponse {
                status: StatusCode::OK,
                media_type: METRICS_MEDIA_TYPE,
                body: lock(&pages).metrics.clone().into_bytes(),
            },
            _ => ServerResponse::text(StatusCode::NOT_FOUND, "use `/`, `/healthz` or `/metrics`"),
        };
        async move { reply }.boxed()
    })
}

/// Prints the result of one of several runs: a line of JSON, or the findings.
fn print_run_result(
    output: &CommandOutput,
    changes: Option<String>,
    session: &CommandSession,
) -> Result<(), Error> {
    let text = match session.options.output {
        OutputFormat::Json => output.report.render_json().to_string(),
        OutputFormat::Text if output.error.is_none() => {
            let last_line = || output.report.render_text(session.style()).lines().last().map(str::to_owned);
            session.printer.print_message(&changes.or_else(last_line).unwrap_or_default());
            return Ok(());
        }
        OutputFormat::Text => changes.unwrap_or_else(|| output.report.render_text(session.style())),
    };

    session
        .printer
        .print_result(&text)
        .map_err(|error| Error::undecided("cannot print the findings").caused_by(error))
}
