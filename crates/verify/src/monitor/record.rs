//! An operator's record of its own signatures: the digests that `attest` prints.

use std::collections::BTreeSet;

use quorate_types::oci::Digest;
use serde_json::{Deserializer, Value};

use super::SignedDigest;

/// The fields of `attest -o json` with the digests that appear in log entries.
pub const FIELDS: [&str; 2] = ["message", "statement"];

/// The digests of legitimate signatures, including signatures that were never attached.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SignatureRecord(BTreeSet<Digest>);

impl SignatureRecord {
    /// Adds a file: documents of `attest`, one after another, or lines that begin with a digest.
    ///
    /// # Errors
    /// When the text has neither format.
    pub fn add_file_text(&mut self, text: &str) -> Result<(), String> {
        if text.trim_start().starts_with('{') {
            return self.add_attest_output(text);
        }

        for (number, line) in (1..).zip(text.lines()) {
            let first = line.split_whitespace().next().filter(|word| !word.starts_with('#'));
            let Some(word) = first.map(str::to_ascii_lowercase) else { continue };
            let digest = word.parse::<Digest>().or_else(|_| Digest::from_hex(&word));
            self.0.insert(digest.map_err(|error| format!("line {number}: {error}"))?);
        }

        Ok(())
    }

    /// Adds the digests in one or more JSON documents from `attest -o json`.
    fn add_attest_output(&mut self, text: &str) -> Result<(), String> {
        for document in Deserializer::from_str(text).into_iter::<Value>() {
            let document = document.map_err(|error| format!("it is not JSON: {error}"))?;
            let builds = document["builds"].as_array();
            for build in builds.map_or(std::slice::from_ref(&document), Vec::as_slice) {
                let fields = FIELDS.iter().filter_map(|field| build.get(*field));
                let digests = fields.clone().filter_map(|field| field.as_str()?.parse::<Digest>().ok());
                self.0.extend(digests);

                // An `attest` that failed early, or whose build differs, signed nothing.
                let signed_nothing = build.get("error").is_some() || build["outcome"] == "differs";
                if fields.count() == 0 && !signed_nothing {
                    return Err("it is not the output of `attest -o json`: it has no `message`".to_owned());
                }
            }
        }

        Ok(())
    }

    /// Whether the record contains the digest.
    pub fn contains(&self, signed: SignedDigest) -> bool {
        let (SignedDigest::Message(digest) | SignedDigest::Statement(digest)) = signed;
        self.0.contains(&digest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_documents_or_lines() {
        let [one, two, three] = [b"1", b"2", b"3"].map(|name| Digest::of(name));
        let mut record = SignatureRecord::default();
        record
            .add_file_text(&format!("# ours\n\n{one}\n{}  second\r\n", two.to_hex().to_uppercase()))
            .unwrap();
        assert!(record.contains(SignedDigest::Message(one)) && record.contains(SignedDigest::Statement(two)));
        assert!(!record.contains(SignedDigest::Message(three)));
        let documents = format!(
            "{{\"message\":\"{one}\",\"outcome\":\"attested\"}}\n{{\"builds\":[{{\"statement\":\"{three}\"}},{{\"message\":null}}]}}"
        );
        let mut record = SignatureRecord::default();
        record.add_file_text(&documents).unwrap();
        assert!(
            record.contains(SignedDigest::Message(one)) && record.contains(SignedDigest::Statement(three))
        );
        assert!(!record.contains(SignedDigest::Message(two)));
        // A job also appends the output of a failed `attest`.
        let failed = r#"{"mediaType":"a","error":{"message":"it is down"}}"#;
        let differs = r#"{"outcome":"differs","reason":"result-differs"}"#;
        let mut record = SignatureRecord::default();
        record
            .add_file_text(&format!(
                "{failed}\n{differs}\n{{\"builds\":[{differs},{{\"message\":\"{one}\"}}]}}\n{failed}"
            ))
            .unwrap();
        assert!(record.contains(SignedDigest::Message(one)) && !record.contains(SignedDigest::Message(two)));
        for bad in ["hello", "sha256:00", "{\"message\":", "{}", "{\"signed\":{\"message\":\"\"}}"] {
            assert!(record.add_file_text(bad).is_err(), "{bad}");
        }
    }
}
