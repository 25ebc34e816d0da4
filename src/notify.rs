//! Notifications: a POST request with JSON, or a program that reads JSON.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use url::Url;

use crate::error::Error;
use crate::http::service::{Body, Service, refused};

/// A program that takes longer is killed.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends a JSON document in a POST request.
///
/// # Errors
/// When the server cannot be reached or returns an error.
pub async fn post(service: &Service, url: &Url, document: &Value) -> Result<(), Error> {
    let bytes = document.to_string().into_bytes();
    let body = Body { content_type: "application/json", accept: "*/*", bytes };
    let answer = service.post(url, &body).await?;
    if (200..300).contains(&answer.status) {
        return Ok(());
    }
    // The path is not shown: it may contain the secret of a webhook URL.
    let mut shown = url.clone();
    shown.set_path("");
    Err(refused(&shown, answer.status, &answer.bytes))
}

/// Runs a program with a JSON document on stdin. Its stdout is discarded.
///
/// # Errors
/// When the program cannot be run, fails, or takes more than a minute.
pub async fn run(program: &Path, document: &Value) -> Result<(), Error> {
    let failed = |why: String| Error::undecided(format!("`{}` {why}", program.display()));
    let mut command = Command::new(program);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| failed("cannot be run".to_owned()).because(error))?;
    let input = child.stdin.take();
    let run = async {
        if let Some(mut input) = input {
            // A program may exit without reading all its input.
            let _ = input.write_all(document.to_string().as_bytes()).await;
        }
        child.wait().await
    };
    match tokio::time::timeout(PROGRAM_TIMEOUT, run).await {
        Ok(Ok(status)) if status.success() => Ok(()),
        Ok(Ok(status)) => Err(failed(format!("failed: {status}"))),
        Ok(Err(error)) => Err(failed("cannot be waited for".to_owned()).because(error)),
        Err(_) => Err(failed("took longer than a minute".to_owned())),
    }
}
