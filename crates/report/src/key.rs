//! The results of `key` and `anchor key`.

use quorate_types::oci::Digest;
use quorate_verify::attestation::PublicKey;
use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    pub(crate) struct KeyJson<'a> {
        private_key: Option<&'a str>,
        public_key: String,
        fingerprint: Digest,
        /// With `anchor key`: the verifier key of the log, `NAME+ID+KEY` (C2SP signed-note).
        #[serde(skip_serializing_if = "Option::is_none")]
        log_key: Option<&'a str>,
    }
}

/// A key of a builder or of a release log.
pub enum KeyReport {
    /// A new key pair, with the names of its files.
    Generated { key: PublicKey, private_file: String, public_file: String },
    /// The public key of an existing private key.
    Public(PublicKey),
    /// The key of a release log, with its line for a policy of logs.
    Log { key: PublicKey, private_file: String, line: String },
}

impl RenderReport for KeyReport {
    fn render_text(&self, _: TextStyle) -> String {
        match self {
            Self::Generated { private_file, public_file, .. } => format!("{private_file}\n{public_file}\n"),
            Self::Public(key) => key.to_pem(),
            Self::Log { line, .. } => format!("log {line}\n"),
        }
    }

    fn render_json(&self) -> Value {
        let (key, private_key, log_key) = match self {
            Self::Generated { key, private_file, .. } => (key, Some(private_file.as_str()), None),
            Self::Public(key) => (key, None, None),
            Self::Log { key, private_file, line } => (key, Some(private_file.as_str()), Some(line.as_str())),
        };

        let public_key = key.to_pem();
        let fingerprint = key.fingerprint();
        to_json_document(
            "application/vnd.quorate.key.v1+json",
            KeyJson { private_key, public_key, fingerprint, log_key },
        )
    }
}
