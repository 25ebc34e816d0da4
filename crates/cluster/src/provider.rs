//! Requests of Gatekeeper (`externaldata.gatekeeper.sh`) and their responses. For each image, the response has the name
//! with the approved digest, or the reason why the image must not run. A constraint compares the names.

use quorate_types::error::ErrorKind;
use quorate_types::limits::MAX_OBJECT_IMAGES;
use quorate_types::text::{to_printable_line, truncate_explanation};
use serde::de::DeserializeSeed as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use crate::json_shape::JsonShape;
use crate::review::{DecidedImage, ImageDecision};
use crate::{AdmissionDecision, ImageUse, Workload};

/// The kinds of a request and a response.
const REQUEST_AND_RESPONSE_KINDS: (&str, &str) = ("ProviderRequest", "ProviderResponse");
const API_GROUP_PREFIX: &str = "externaldata.gatekeeper.sh/";

/// A `ProviderRequest` of Gatekeeper.
#[derive(Debug)]
pub struct ProviderRequest {
    api_version: String,
    /// The requested images, as one workload.
    pub images: Workload,
}

/// Why a `ProviderRequest` is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ProviderRequestError {
    /// The body is not JSON, or lacks a required field.
    #[error("this is not a ProviderRequest: {0}")]
    Malformed(#[from] serde_json::Error),
    /// The kind or the API group is wrong.
    #[error("this is not a ProviderRequest of externaldata.gatekeeper.sh")]
    Kind,
    /// The request has too many images.
    #[error("the request has more than {MAX_OBJECT_IMAGES} images")]
    TooMany,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an object with `apiVersion`, `kind` and `request`")]
struct RawProviderRequest {
    api_version: String,
    kind: String,
    request: RawProviderKeys,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `keys`")]
struct RawProviderKeys {
    #[serde(deserialize_with = "read_first_keys")]
    keys: Vec<String>,
}

/// Reads one key more than the limit, and skips the others.
fn read_first_keys<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let keys = JsonShape::List(&JsonShape::Scalar, MAX_OBJECT_IMAGES + 1).deserialize(deserializer)?;
    Vec::deserialize(keys).map_err(serde::de::Error::custom)
}

impl ProviderRequest {
    /// Parses a `ProviderRequest`.
    ///
    /// # Errors
    /// See [`ProviderRequestError`].
    pub fn parse(body: &[u8]) -> Result<Self, ProviderRequestError> {
        let RawProviderRequest { api_version, kind, request } = serde_json::from_slice(body)?;
        if kind != REQUEST_AND_RESPONSE_KINDS.0 || !api_version.starts_with(API_GROUP_PREFIX) {
            return Err(ProviderRequestError::Kind);
        }
        if request.keys.len() > MAX_OBJECT_IMAGES {
            return Err(ProviderRequestError::TooMany);
        }

        let uses = request.keys.into_iter().map(ImageUse::from_image_name).collect();
        let images = Workload { uses, ..Workload::default() };
        Ok(Self { api_version, images })
    }

    /// The `ProviderResponse`, with the API version of the request.
    ///
    /// Gatekeeper caches each item for three minutes, but no `systemError`. So an image that is not decided yet has no
    /// item.
    pub fn to_response_json(&self, decisions: &[DecidedImage<'_>]) -> Value {
        let is_undecided = |decided: &&DecidedImage<'_>| {
            matches!(decided.decision.answer, AdmissionDecision::Undecided(ErrorKind::Undecided))
        };
        let undecided = decisions
            .iter()
            .filter(is_undecided)
            .map(|decided| format!("{}: {}", decided.image_use.written, describe_error(decided)));
        let undecided: Vec<String> = undecided.collect();

        let response = if undecided.is_empty() {
            json!({ "idempotent": true, "items": decisions.iter().map(to_item).collect::<Vec<_>>() })
        } else {
            json!({ "idempotent": true, "systemError": truncate_explanation(to_printable_line(&undecided.join("; "))) })
        };
        json!({ "apiVersion": self.api_version, "kind": REQUEST_AND_RESPONSE_KINDS.1, "response": response })
    }
}

/// The item of a `ProviderResponse` for one image.
fn to_item(decided: &DecidedImage<'_>) -> Value {
    let key = &decided.image_use.written;
    match decided.decision.answer {
        AdmissionDecision::Met(digest) | AdmissionDecision::Exempt(Some(digest))
            if decided.image_use.is_named_by_tag() =>
        {
            json!({ "key": key, "value": format!("{key}@{digest}") })
        }
        AdmissionDecision::Met(_) | AdmissionDecision::Exempt(_) => {
            json!({ "key": key, "value": key })
        }
        _ => json!({ "key": key, "error": describe_error(decided) }),
    }
}

/// Why an image may not run, with the next step.
fn describe_error(DecidedImage { image_use, decision }: &DecidedImage<'_>) -> String {
    let ImageDecision { answer, reason, .. } = decision;
    let next = answer.hint_text(&image_use.written).map_or_default(|next| format!("; next: {next}"));
    truncate_explanation(to_printable_line(&format!("{reason}{next}")))
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::Digest;

    use super::*;

    fn request_json(keys: &[&str]) -> String {
        let version = format!("{API_GROUP_PREFIX}v1beta1");
        json!({ "apiVersion": version, "kind": REQUEST_AND_RESPONSE_KINDS.0, "request": { "keys": keys } })
            .to_string()
    }

    #[test]
    fn each_image_gets_a_name_or_a_reason() {
        let digest = Digest::of(b"");
        let whole = format!("app@{digest}");
        let parsed =
            ProviderRequest::parse(request_json(&["app:1", &whole, "nginx", "old:1"]).as_bytes()).unwrap();
        let answers = [
            AdmissionDecision::Met(digest),
            AdmissionDecision::Met(digest),
            AdmissionDecision::Exempt(None),
            AdmissionDecision::Refused(digest),
        ];
        let answered = parsed.images.uses.iter().zip(answers);
        let answered: Vec<_> =
            answered.map(|(image_use, answer)| DecidedImage::new(image_use, answer, "because\nof")).collect();
        let response = parsed.to_response_json(&answered);
        assert_eq!(
            (&response["kind"], &response["response"]["idempotent"]),
            (&REQUEST_AND_RESPONSE_KINDS.1.into(), &true.into())
        );
        let expected = json!([
            { "key": "app:1", "value": format!("app:1@{digest}") },
            { "key": whole, "value": whole },
            { "key": "nginx", "value": "nginx" },
            { "key": "old:1", "error": "because of; next: in the project's checkout, `quorate verify docker.io/library/old:1 --fetch-policy` shows the votes. If that approves the image, the cluster's policy is outdated" },
        ]);
        assert_eq!(response["response"]["items"], expected);
    }

    #[test]
    fn an_undecided_image_is_a_system_error() {
        let digest = Digest::of(b"");
        let parsed = ProviderRequest::parse(request_json(&["app:1", "app:2"]).as_bytes()).unwrap();
        let response = |kind| {
            let answers = [AdmissionDecision::Met(digest), AdmissionDecision::Undecided(kind)];
            let answered = parsed.images.uses.iter().zip(answers);
            let answered: Vec<_> = answered
                .map(|(image_use, answer)| DecidedImage::new(image_use, answer, "not read"))
                .collect();
            parsed.to_response_json(&answered)["response"].clone()
        };
        let undecided = response(ErrorKind::Undecided);
        assert!(
            undecided["systemError"].as_str().unwrap().starts_with("app:2: not read; next: try again"),
            "{undecided}"
        );
        assert_eq!(undecided.get("items"), None);
        // The error for a wrong name may be cached.
        assert_eq!(response(ErrorKind::Request)["items"][1]["key"], "app:2");
    }

    #[test]
    fn invalid_requests_are_errors() {
        let error_for = |text: &str| ProviderRequest::parse(text.as_bytes()).unwrap_err().to_string();
        assert!(error_for("{").starts_with("this is not a ProviderRequest"));
        assert!(error_for(&request_json(&[]).replace("ProviderRequest", "Pod")).contains("externaldata"));
        assert!(error_for(&request_json(&vec!["a"; 1_001])).contains("1000 images"));
        assert!(ProviderRequest::parse(request_json(&vec!["a"; 1_000]).as_bytes()).is_ok());
    }
}
