//! Requests to the witnesses of a log: a witness checks that the log only grew, and cosigns its checkpoint
//! (C2SP `tlog-witness`).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::error::Error;
use quorate_verify::release_log::ReleaseLog;
use quorate_verify::tlog::SignedCheckpoint;
use quorate_verify::tlog::policy::PolicyWitness;
use url::Url;

use crate::http::service::{RequestBody, ServiceClient, join_url, unexpected_response_error};

/// How often the size that a witness last saw is corrected.
const MAX_ATTEMPTS: usize = 3;

/// The answer of a witness.
pub enum WitnessResponse {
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
pub async fn request_cosignature(
    service: &ServiceClient,
    witness: &PolicyWitness,
    log: &ReleaseLog,
    note: &SignedCheckpoint,
) -> Result<WitnessResponse, Error> {
    let name = &witness.witness;
    let url = witness.url.as_deref().unwrap_or_default();
    let url: Url = url
        .parse()
        .map_err(|error| Error::invalid_request(format!("the witness `{name}` has no valid URL: {error}")))?;
    let url = join_url(&url, "add-checkpoint")?;

    let mut old_size = log.size_cosigned_by(&witness.witness);
    for _ in 0..MAX_ATTEMPTS {
        let bytes = encode_request(log, old_size, note);
        let body = RequestBody { content_type: "text/plain; charset=utf-8", accept: "*/*", bytes };

        let response = service.post(&url, &body).await?;
        let text = String::from_utf8_lossy(&response.bytes);
        match response.status {
            200 => {
                if note.with_cosignature(name, &text).is_some() {
                    return Ok(WitnessResponse::Cosigned(text.into_owned()));
                }
                return Err(Error::undecided(format!("the witness `{name}` returned no valid cosignature"))
                    .hint("the file of the log may contain an old key of the witness"));
            }
            409 => match text.trim().parse() {
                // The answer is the size that the witness last saw.
                Ok(seen) if seen != old_size && seen <= note.tree_size() => old_size = seen,
                Ok(seen) => return Ok(WitnessResponse::Elsewhere(Some(seen))),
                Err(_) => return Ok(WitnessResponse::Elsewhere(None)),
            },
            // The witness rejects the consistency proof.
            422 => return Ok(WitnessResponse::Elsewhere(None)),
            404 => {
                return Err(unexpected_response_error(&url, 404, &response.bytes).hint(format!(
                    "the operator of the witness must add the log first: {}",
                    note.checkpoint().origin()
                )));
            }
            status => return Err(unexpected_response_error(&url, status, &response.bytes)),
        }
    }

    Ok(WitnessResponse::Elsewhere(None))
}

/// Encodes an `add-checkpoint` request: the old size, the consistency proof from that size, and the checkpoint.
fn encode_request(log: &ReleaseLog, old_size: u64, note: &SignedCheckpoint) -> Vec<u8> {
    let proof: String = usize::try_from(old_size)
        .map_or_default(|old| log.consistency_proof(old))
        .iter()
        .map(|hash| STANDARD.encode(hash.as_bytes()) + "\n")
        .collect();

    format!("old {old_size}\n{proof}\n{}", note.text()).into_bytes()
}
