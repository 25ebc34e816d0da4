//! Signed checkpoints and cosignatures (C2SP `signed-note`).

use ed25519_dalek::pkcs8::EncodePublicKey;
use ed25519_dalek::{Signer as _, SigningKey};
use p256::ecdsa::DerSignature;
use p256::elliptic_curve::Generate;

use super::merkle::Hash;
use crate::{base64, sha256};

/// The type of a log's Ed25519 key (C2SP `signed-note`).
const LOG_KEY_TYPE: u8 = 1;
/// The type of a witness's Ed25519 key (C2SP `tlog-cosignature`).
const WITNESS_KEY_TYPE: u8 = 4;

/// The name and private key of a log or a witness.
pub(crate) struct NoteSigner {
    origin: String,
    key: SigningKey,
    /// If set, signs checkpoints instead of `key`.
    ecdsa: Option<p256::ecdsa::SigningKey>,
}

impl NoteSigner {
    pub(crate) fn generate(origin: String) -> NoteSigner {
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).expect("the system has randomness");
        NoteSigner { origin, key: SigningKey::from_bytes(&seed), ecdsa: None }
    }

    pub(crate) fn generate_ecdsa(origin: String) -> NoteSigner {
        NoteSigner { ecdsa: Some(p256::ecdsa::SigningKey::generate()), ..NoteSigner::generate(origin) }
    }

    pub(crate) fn origin(&self) -> &str {
        &self.origin
    }

    /// The log's full key ID, as in a trusted root. Notes contain only its first four bytes.
    pub(crate) fn key_id(&self) -> Hash {
        if self.ecdsa.is_some() {
            return sha256(&self.public_key());
        }
        let key = self.key.verifying_key();
        sha256(&[self.origin.as_bytes(), b"\n", &[LOG_KEY_TYPE], &key.as_bytes()[..]].concat())
    }

    /// The public key as a DER `SubjectPublicKeyInfo`.
    pub(crate) fn public_key(&self) -> Vec<u8> {
        if let Some(key) = &self.ecdsa {
            return key.verifying_key().to_public_key_der().expect("a P-256 key has a DER form").into_vec();
        }
        self.key.verifying_key().to_public_key_der().expect("an Ed25519 key has a DER form").into_vec()
    }

    /// Signs a checkpoint for a tree with this size and root.
    pub(crate) fn sign(&self, size: u64, root: &Hash) -> String {
        self.sign_with(size, root, "")
    }

    /// Signs a checkpoint with additional lines.
    pub(crate) fn sign_with(&self, size: u64, root: &Hash, more: &str) -> String {
        let body = format!("{}\n{size}\n{}\n{more}", self.origin, base64(root));
        let signature = match &self.ecdsa {
            Some(key) => {
                let signature: DerSignature = key.sign(body.as_bytes());
                signature.as_bytes().to_vec()
            }
            None => self.key.sign(body.as_bytes()).to_bytes().to_vec(),
        };
        let signature = base64([&self.key_id()[..4], &signature].concat());
        format!("{body}\n\u{2014} {} {signature}\n", self.origin)
    }

    /// The verifier key of a log, `NAME+ID+KEY` (C2SP `signed-note`).
    pub(crate) fn log_key(&self) -> String {
        let id = self.key_id();
        let id = u32::from_be_bytes([id[0], id[1], id[2], id[3]]);
        let key = [&[LOG_KEY_TYPE], &self.key.verifying_key().as_bytes()[..]].concat();
        format!("{}+{id:08x}+{}", self.origin, base64(key))
    }

    /// The verifier key of a witness, `NAME+ID+KEY` (C2SP `signed-note`).
    pub(crate) fn witness_key(&self) -> String {
        let id = u32::from_be_bytes(self.witness_id());
        let key = [&[WITNESS_KEY_TYPE], &self.key.verifying_key().as_bytes()[..]].concat();
        format!("{}+{id:08x}+{}", self.origin, base64(key))
    }

    /// Adds a cosignature to a checkpoint (C2SP `tlog-cosignature`). `time` is in seconds since 1970.
    pub(crate) fn cosign(&self, checkpoint: &str, time: u64) -> String {
        let (body, _) = checkpoint.split_once("\n\n").expect("it is a signed note");
        let message = format!("cosignature/v1\ntime {time}\n{body}\n");
        let signature = self.key.sign(message.as_bytes()).to_bytes();
        let line = base64([&self.witness_id()[..], &time.to_be_bytes(), &signature].concat());
        format!("{checkpoint}\u{2014} {} {line}\n", self.origin)
    }

    fn witness_id(&self) -> [u8; 4] {
        let key = self.key.verifying_key();
        let hash =
            sha256(&[self.origin.as_bytes(), b"\n", &[WITNESS_KEY_TYPE], &key.as_bytes()[..]].concat());
        [hash[0], hash[1], hash[2], hash[3]]
    }
}
