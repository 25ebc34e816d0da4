//! Response bodies of limited size.

use reqwest::Response;

/// Why a body was not read to its end.
#[derive(Debug)]
pub enum BodyError {
    /// The body has more bytes than the limit.
    TooLarge,
    /// The connection broke, or the request timed out.
    Broken(reqwest::Error),
}

/// Reads a body of at most `limit` bytes, whatever its `Content-Length` is.
pub async fn read_body(response: &mut Response, limit: usize) -> Result<Vec<u8>, BodyError> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(BodyError::Broken)? {
        if body.len() + chunk.len() > limit {
            return Err(BodyError::TooLarge);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}
