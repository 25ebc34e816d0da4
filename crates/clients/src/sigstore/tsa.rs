//! RFC 3161: a timestamp authority witnesses when a signature existed.

use quorate_types::error::Error;
use quorate_types::oci::Digest;
use url::Url;

use crate::http::service::{RequestBody, ServiceClient, unexpected_response_error};

/// A `TimeStampReq` (RFC 3161, section 2.4.1) up to the hash: version 1, SHA-256, 32 bytes.
const REQUEST_DER_PREFIX: [u8; 24] = [
    0x30, 0x39, 0x02, 0x01, 0x01, 0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03,
    0x04, 0x02, 0x01, 0x05, 0x00, 0x04, 0x20,
];
/// The end of a `TimeStampReq`: `certReq TRUE`. The request has no nonce, because any timestamp over the
/// signature proves when the signature existed.
const CERT_REQ_DER: [u8; 3] = [0x01, 0x01, 0xff];

/// A `TimeStampResp` over `signature`, in DER.
///
/// The token is verified later, with the bundle.
///
/// # Errors
/// When the authority is unreachable or refuses the request.
pub async fn fetch_timestamp(service: &ServiceClient, url: &Url, signature: &[u8]) -> Result<Vec<u8>, Error> {
    let bytes = [&REQUEST_DER_PREFIX[..], &Digest::of(signature).as_bytes()[..], &CERT_REQ_DER[..]].concat();
    let body = RequestBody {
        content_type: "application/timestamp-query",
        accept: "application/timestamp-reply",
        bytes,
    };

    let response = service.post(url, &body).await?;
    if !matches!(response.status, 200 | 201) {
        return Err(unexpected_response_error(url, response.status, &response.bytes));
    }

    Ok(response.bytes)
}
