//! The error documents of registries, and their codes (distribution-spec, "Error Codes").

use oci_client::errors::{OciEnvelope, OciError, OciErrorCode};
use serde_json::Value;

/// The most errors of one document that a message shows.
const MAX_SHOWN_ERRORS: usize = 3;
/// The most codes that are taken from one message.
const MAX_KEPT_CODES: usize = 32;

/// The codes in a body. Empty if the body is no error document.
pub(super) fn parse_error_codes(body: &[u8]) -> Vec<OciErrorCode> {
    let errors = serde_json::from_slice::<OciEnvelope>(body).map(|document| document.errors);
    errors.unwrap_or_default().into_iter().map(|error| error.code).collect()
}

/// The errors of a document in one line. `None` if the body is no error document.
pub(super) fn describe_error_document(body: &[u8]) -> Option<String> {
    let document: OciEnvelope = serde_json::from_slice(body).ok()?;
    let errors: Vec<String> = document.errors.iter().take(MAX_SHOWN_ERRORS).map(describe_error).collect();
    Some(errors.join("; "))
}

/// The codes in the message of a server. A proxy quotes them in its own message, which need not be JSON.
pub(super) fn find_error_codes(message: &str) -> impl Iterator<Item = OciErrorCode> {
    let words = message.split(|character: char| !character.is_ascii_uppercase() && character != '_');
    words
        .filter(|word| word.len() > 1)
        .filter_map(|word| serde_json::from_value(word.into()).ok())
        .take(MAX_KEPT_CODES)
}

/// Whether a code means that the registry does not know a repository, a manifest, a blob or an upload.
pub(in crate::registry) fn means_unknown_object(code: &OciErrorCode) -> bool {
    use OciErrorCode::{
        BlobUnknown, BlobUploadUnknown, ManifestBlobUnknown, ManifestUnknown, NameUnknown, Other,
    };

    match code {
        BlobUnknown | BlobUploadUnknown | ManifestBlobUnknown | ManifestUnknown | NameUnknown => true,
        // The specification does not forbid further codes. Quay calls a deleted tag expired.
        Other(code) => code.ends_with("_UNKNOWN") || code == "TAG_EXPIRED",
        _ => false,
    }
}

/// The code, the message and the detail in one text. A detail that the message contains is left out.
fn describe_error(error: &OciError) -> String {
    // `detail` can be a text, an object with a message, or any other JSON.
    let detail = match error.detail.get("message").unwrap_or(&error.detail) {
        Value::String(text) => text.trim().to_owned(),
        Value::Null => String::new(),
        Value::Array(items) if items.is_empty() => String::new(),
        Value::Object(fields) if fields.is_empty() => String::new(),
        // zot puts a long, general description of the code before the reason.
        Value::Object(fields) if fields.len() > 1 => {
            let mut specific = fields.clone();
            specific.remove("description");
            Value::Object(specific).to_string()
        }
        other => other.to_string(),
    };
    let detail = if error.message.contains(&detail) { "" } else { &detail };

    let code = serde_json::to_value(&error.code).unwrap_or_default();
    let parts = [code.as_str().unwrap_or_default(), &error.message, detail];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_of_a_document_keeps_its_codes() {
        let body = br#"{"errors":[
            {"code":"MANIFEST_BLOB_UNKNOWN","message":"blob unknown","detail":"sha256:00"},
            {"code":"ARTIFACT_LOCKED","detail":{}}]}"#;
        let expected = [OciErrorCode::ManifestBlobUnknown, OciErrorCode::Other("ARTIFACT_LOCKED".to_owned())];

        let description = describe_error_document(body).unwrap();
        assert_eq!(description, "MANIFEST_BLOB_UNKNOWN: blob unknown: sha256:00; ARTIFACT_LOCKED");
        assert_eq!(parse_error_codes(body), expected);
        assert_eq!(find_error_codes(&description).collect::<Vec<_>>(), expected);
        assert_eq!(expected.each_ref().map(means_unknown_object), [true, false]);
    }

    #[test]
    fn a_body_without_a_code_is_no_error_document() {
        for body in ["404 page not found", r#"{"message":"NAME_UNKNOWN"}"#, r#"{"errors":[{"status":404}]}"#]
        {
            assert_eq!(describe_error_document(body.as_bytes()), None, "{body}");
            assert_eq!(parse_error_codes(body.as_bytes()), [], "{body}");
        }
    }
}
