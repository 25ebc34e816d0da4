//! Requests to the witnesses of a log: a witness checks that the log only grew, and cosigns its checkpoint
//! (C2SP `tlog-witness`).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use url::Url;

use crate::anchor::ReleaseLog;
use crate::error::Error;
use crate::http::service::{RequestBody, ServiceClient, join_url, unexpected_response_error};
use crate::tlog::SignedCheckpoint;
use crate::tlog::policy::PolicyWitness;

/// How often the size that a witness last saw is corrected.
const MAX_ATTEMPTS: usize = 3;

/// The answer of a witness.
pub enum Answered {
    /// The witness signed; the signature is verified.
    Cosigned(String),
    /// The witness saw another history of the log. The number is the size of that log, if the witness
    /// returned it.
    Elsewhere(Option<u64>),
}

/// Asks a witness to cosign `note`, the last checkpoint of `log`.
///
/// # Errors
/// When the witness cannot be reached, refuses, or returns anything else.
pub async fn ask(
    service: &ServiceClient,
    known: &PolicyWitness,
    log: &ReleaseLog,
    note: &SignedCheckpoint,
) -> Result<Answered, Error> {
    let name = &known.witness;
    let url = known.url.as_deref().unwrap_or_default();
    let url: Url = url
        .parse()
        .map_err(|error| Error::invalid_request(format!("the witness `{name}` has no valid URL: {error}")))?;
    let url = join_url(&url, "add-checkpoint")?;
    let mut old = log.size_cosigned_by(&known.witness);
    for _ in 0..MAX_ATTEMPTS {
        let proof: String = usize::try_from(old)
            .map(|old| log.consistency_proof(old))
            .unwrap_or_default()
            .iter()
            .map(|hash| STANDARD.encode(hash.as_bytes()) + "\n")
            .collect();
        let bytes = format!("old {old}\n{proof}\n{}", note.text()).into_bytes();
        let body = RequestBody { content_type: "text/plain; charset=utf-8", accept: "*/*", bytes };
        let answer = service.post(&url, &body).await?;
        let text = String::from_utf8_lossy(&answer.bytes);
        match answer.status {
            200 => {
                if note.with_cosignature(name, &text).is_some() {
                    return Ok(Answered::Cosigned(text.into_owned()));
                }
                return Err(Error::undecided(format!("the witness `{name}` returned no valid cosignature"))
                    .hint("the file of the log may contain an old key of the witness"));
            }
            409 => match text.trim().parse() {
                // The answer is the size that the witness last saw.
                Ok(seen) if seen != old && seen <= note.tree_size() => old = seen,
                Ok(seen) => return Ok(Answered::Elsewhere(Some(seen))),
                Err(_) => return Ok(Answered::Elsewhere(None)),
            },
            422 => return Ok(Answered::Elsewhere(None)),
            404 => {
                return Err(unexpected_response_error(&url, 404, &answer.bytes).hint(format!(
                    "the operator of the witness must add the log first: {}",
                    note.checkpoint().origin()
                )));
            }
            status => return Err(unexpected_response_error(&url, status, &answer.bytes)),
        }
    }
    Ok(Answered::Elsewhere(None))
}
