//! Images in Docker's obsolete schema 1, which the oldest tags of a repository can still have.
//!
//! Such an image has no configuration, so it cannot get votes. It is only read far enough to verify its digest. See
//! <https://github.com/distribution/distribution/blob/v2.8.3/docs/spec/manifest-v2-1.md>.

use data_encoding::BASE64URL_NOPAD;
use serde::Deserialize;

const MEDIA_TYPES: [&str; 2] = [
    "application/vnd.docker.distribution.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.v1+prettyjws",
];

#[derive(Deserialize)]
struct SignedManifest {
    signatures: Vec<Signature>,
}

#[derive(Deserialize)]
struct Signature {
    protected: String,
}

/// The content without signatures is the first `format_length` bytes of the document, followed by `format_tail`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProtectedHeader {
    format_length: usize,
    format_tail: String,
}

/// Whether this is the media type of schema 1, with or without signatures.
pub fn is_schema_1(media_type: &str) -> bool {
    MEDIA_TYPES.contains(&media_type)
}

/// The bytes that the digest of a signed manifest covers. A registry can sign it again for each request. `None` if the
/// document has no readable signature.
pub fn remove_signatures(document: &[u8]) -> Option<Vec<u8>> {
    let decode = |text: &str| BASE64URL_NOPAD.decode(text.trim_end_matches('=').as_bytes()).ok();

    let manifest: SignedManifest = serde_json::from_slice(document).ok()?;
    let header: ProtectedHeader =
        serde_json::from_slice(&decode(&manifest.signatures.first()?.protected)?).ok()?;
    Some([document.get(..header.format_length)?, &decode(&header.format_tail)?].concat())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    const START: &str = "{\n   \"schemaVersion\": 1";

    fn sign(length: usize, tail: &str) -> Vec<u8> {
        let header = json!({"formatLength": length, "formatTail": tail}).to_string();
        let signatures = json!([{"protected": BASE64URL_NOPAD.encode(header.as_bytes())}]);
        format!("{START},\n   \"signatures\": {signatures}\n}}").into_bytes()
    }

    #[test]
    fn the_signatures_are_cut_out() {
        assert_eq!(remove_signatures(&sign(START.len(), "Cn0")), Some(format!("{START}\n}}").into_bytes()));
        for document in [sign(usize::MAX, "Cn0"), sign(START.len(), "!"), b"{\"signatures\":[]}".to_vec()] {
            assert_eq!(remove_signatures(&document), None);
        }
    }

    proptest! {
        #[test]
        fn the_content_is_never_longer_than_twice_the_document(length in 0..400_usize, tail in "[A-Za-z0-9=!]{0,12}") {
            let document = sign(length, &tail);
            prop_assert!(remove_signatures(&document).is_none_or(|content| content.len() <= 2 * document.len()));
        }
    }
}
