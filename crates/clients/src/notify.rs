//! Notifications: a POST request with JSON, or a program that reads JSON.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use quorate_system::process::{ProgramRun, new_command};
use quorate_types::error::Error;
use serde_json::Value;

use crate::http::SecretUrl;
use crate::http::service::{RequestBody, ServiceClient};

/// A program that takes longer is killed.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends a JSON document in a POST request.
///
/// # Errors
/// When the server cannot be reached or returns an error.
pub async fn post_notification(
    service: &ServiceClient,
    url: &SecretUrl,
    document: &Value,
) -> Result<(), Error> {
    let bytes = document.to_string().into_bytes();
    let body = RequestBody { content_type: "application/json", accept: "*/*", bytes };
    service.deliver(url, &body).await
}

/// Runs a program with a JSON document on stdin. Its stdout is discarded.
///
/// # Errors
/// When the program cannot be run, fails, or takes more than a minute.
pub async fn run_notification_program(program: &Path, document: &Value) -> Result<(), Error> {
    let failed = |why: String| Error::undecided(format!("`{}` {why}", program.display()));

    let mut command = new_command(program);
    let input = document.to_string();
    let run = ProgramRun::new(command.stdout(Stdio::null()), PROGRAM_TIMEOUT).with_input(input.as_bytes());
    let status = run.wait_for_exit().await.map_err(|error| failed(error.to_string()))?;
    if status.success() { Ok(()) } else { Err(failed(format!("failed: {status}"))) }
}
