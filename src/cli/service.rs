//! The options of commands that can run as a service: `monitor` and `rebuild`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::Args;
use futures_util::FutureExt as _;
use hyper::{Method, StatusCode};
use serde_json::Value;
use url::Url;

use super::command::Finished;
use super::session::{OutputFormat, Session};
use super::signing::secure;
use super::typed::time;
use crate::admission::server::{HttpServer, RequestHandler, ServerResponse};
use crate::error::{Error, ErrorKind};
use crate::http::service::ServiceClient;
use crate::notify;
use crate::report::ServiceEnded;
use crate::report::monitor::METRICS;
use crate::report::style::Style;
use crate::sync::lock;

#[derive(Args)]
pub(super) struct ServiceArguments {
    /// Keep running, and check again after this time, such as `5m`
    #[arg(long, value_name = "TIME", value_parser = time, env = "QUORATE_EVERY")]
    pub(super) every: Option<Duration>,
    /// Send new findings to this URL (POST, JSON)
    #[arg(long, value_name = "URL", value_parser = super::signing::address, env = "QUORATE_NOTIFY_URL")]
    notify_url: Option<Url>,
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

/// The content of the status pages. It is empty before the end of the first run.
#[derive(Default)]
struct LastRun {
    text: String,
    metrics: String,
}

impl ServiceArguments {
    /// Runs a command once, or with `--every` until a signal. `once` also returns the metrics, and `ended` is the last
    /// JSON document of a service.
    pub(super) async fn run(
        &self,
        session: &Session,
        mut once: impl AsyncFnMut() -> Result<(Finished, String), Error>,
        ended: impl FnOnce() -> Value,
    ) -> Result<Finished, Error> {
        self.notify_url.iter().try_for_each(|url| secure(url, &session.plain_http_hosts()))?;
        let Some(every) = self.every else { return Ok(once().await?.0) };
        let last = Arc::new(Mutex::new(LastRun::default()));
        if let Some(address) = self.status {
            let server = HttpServer::listen(address, None).await?;
            if let Ok(address) = server.local_address() {
                session.printer.talk(&format!("status: listening on {address}"));
            }
            // The server runs until the process ends.
            tokio::spawn(server.serve(status(last.clone()), std::future::pending(), Duration::ZERO));
        }
        session.interrupt.hold();
        loop {
            match once().await {
                Ok((finished, metrics)) => {
                    *lock(&last) = LastRun { text: finished.report.text(Style { color: false }), metrics };
                    print(&finished, session)?;
                    if let Some(error) = &finished.error {
                        session.printer.error(error);
                    }
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => {
                    lock(&last).text = format!("error: {error}");
                    session.printer.error(&error);
                }
            }
            tokio::select! {
                () = session.interrupt.coming() => return Ok(Finished::success(ServiceEnded(ended()))),
                () = tokio::time::sleep(every) => {}
            }
        }
    }

    pub(super) fn notifies(&self) -> bool {
        self.notify_url.is_some() || self.notify_program.is_some()
    }

    pub(super) async fn notify(&self, service: &ServiceClient, document: &Value) -> Result<(), Error> {
        if let Some(url) = &self.notify_url {
            notify::post(service, url, document).await?;
        }
        if let Some(program) = &self.notify_program {
            notify::run(program, document).await?;
        }
        Ok(())
    }

    pub(super) fn write_metrics(&self, metrics: &str) -> Result<(), Error> {
        self.metrics.as_ref().map_or(Ok(()), |path| super::option_files::write(path, metrics.as_bytes()))
    }
}

fn status(last: Arc<Mutex<LastRun>>) -> RequestHandler {
    Arc::new(move |request| {
        let reply = match (&request.method, request.path.as_str()) {
            (&Method::GET, "/") => ServerResponse::text(StatusCode::OK, &lock(&last).text),
            (&Method::GET, "/healthz") => ServerResponse::text(StatusCode::OK, "ok"),
            (&Method::GET, "/metrics") => ServerResponse {
                status: StatusCode::OK,
                media_type: METRICS,
                body: lock(&last).metrics.clone().into_bytes(),
            },
            _ => ServerResponse::text(StatusCode::NOT_FOUND, "use `/`, `/healthz` or `/metrics`"),
        };
        async move { reply }.boxed()
    })
}

/// Prints the result of one of several runs: a line of JSON, or the findings.
fn print(finished: &Finished, session: &Session) -> Result<(), Error> {
    let text = match session.options.output {
        OutputFormat::Json => finished.report.json().to_string(),
        OutputFormat::Text if finished.error.is_none() => {
            session.printer.talk(finished.report.text(session.style()).lines().last().unwrap_or_default());
            return Ok(());
        }
        OutputFormat::Text => finished.report.text(session.style()),
    };
    session
        .printer
        .data(&text)
        .map_err(|error| Error::undecided("cannot print the findings").caused_by(error))
}
