//! Generates and loads private keys, and signs with them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use pkcs8::der::Encode as _;
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::pkcs5::EncryptionScheme;
use pkcs8::pkcs5::pbes2::Kdf;
use pkcs8::spki::AlgorithmIdentifierRef;
use pkcs8::{EncryptedPrivateKeyInfoRef, ObjectIdentifier, PrivateKeyInfoRef};
use quorate_types::error::Error;
use quorate_verify::attestation::{PublicKey, pem};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};

pub use super::key_source::KeySource;
use super::key_source::read_secret_variable;

/// The PEM labels of PKCS#8, encrypted PKCS#8 and SEC 1 keys.
const PKCS8_LABEL: &str = "PRIVATE KEY";
const ENCRYPTED_PKCS8_LABEL: &str = "ENCRYPTED PRIVATE KEY";
const SEC1_LABEL: &str = "EC PRIVATE KEY";
/// Keys on elliptic curves (RFC 5480), and the curve P-256.
const EC_PUBLIC_KEY_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
const P256_CURVE_OID: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.3.1.7");
/// Limits on the work and memory for decrypting a key.
const MAX_PBKDF2_ITERATIONS: u32 = 10_000_000;
const MAX_SCRYPT_BYTES: u64 = 256 << 20;
const MAX_SCRYPT_LANES: u16 = 16;

/// A key pair: ECDSA P-256, or Ed25519.
pub struct KeyPair {
    pair: RingKeyPair,
    public: PublicKey,
}

enum RingKeyPair {
    P256(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl KeyPair {
    /// Generates a P-256 key, which every log accepts. Also returns the key as PKCS#8 PEM.
    pub fn generate() -> Result<(Self, String), Error> {
        let failed = || Error::undecided("cannot make a key: the system's random source failed");
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, &SystemRandom::new())
            .map_err(|_| failed())?;
        let signer = Self::from_pkcs8(pkcs8.as_ref()).ok_or_else(failed)?;
        Ok((signer, pem::encode_pem_block(PKCS8_LABEL, pkcs8.as_ref())))
    }

    /// Generates an Ed25519 key, for example for a log. Also returns the key as PKCS#8 PEM.
    pub fn generate_ed25519() -> Result<(Self, String), Error> {
        let failed = || Error::undecided("cannot make a key: the system's random source failed");
        let pkcs8 = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).map_err(|_| failed())?;
        let signer = Self::from_pkcs8(pkcs8.as_ref()).ok_or_else(failed)?;
        Ok((signer, pem::encode_pem_block(PKCS8_LABEL, pkcs8.as_ref())))
    }

    /// Loads a PEM key: PKCS#8, encrypted PKCS#8 (PBES2) or SEC 1. Accepts the encodings of secret stores,
    /// such as base64. `passphrase_variable` is the name of the environment variable with the passphrase.
    ///
    /// # Errors
    /// When the key is missing, unsupported or cannot be decrypted. Errors never contain a part of it.
    pub fn load(source: &KeySource, passphrase_variable: &str) -> Result<Self, Error> {
        Self::load_with_hint(source, passphrase_variable, None)
    }

    /// Like [`Self::load`]. `key_hint` replaces the hints about the key itself, which are written for builders.
    pub fn load_with_hint(
        source: &KeySource,
        passphrase_variable: &str,
        key_hint: Option<&str>,
    ) -> Result<Self, Error> {
        let with_hint = |error: Error| match key_hint {
            Some(hint) => error.hint(hint),
            None => error,
        };

        let text = Self::read_pem_text(source).map_err(with_hint)?;
        let passphrase = Self::read_passphrase(&text, source, passphrase_variable)?;
        Self::from_pem_text(&text, source, &passphrase).map_err(with_hint)
    }

    fn read_pem_text(source: &KeySource) -> Result<String, Error> {
        if source.is_inline_key() {
            // The value is a secret, so the error does not show it.
            return Err(Error::invalid_request("`--key` contains a private key")
                .hint("give the name of the key file, or `env:NAME` without a `$`"));
        }
        if let Some(scheme) = source.key_store_prefix() {
            let hint = match scheme {
                "k8s://" | "gitlab://" | "github://" => {
                    "give the job that secret in a variable: `--key env:NAME`"
                }
                _ => "use a signing program for a key in a KMS or an HSM: `--key program:PATH`",
            };
            // The rest can contain a PIN.
            return Err(Error::invalid_request(format!("the key `{scheme}…` is not a file")).hint(hint));
        }

        let text = source.read_secret().map_err(|error| {
            let hint = if matches!(source, KeySource::Environment(_)) {
                "put the private key into that variable. On GitLab, a job only gets a protected variable if \
                 its git tag or branch is protected too"
            } else {
                "`--key` takes a key file, or `env:NAME` for a variable"
            };
            Error::invalid_request(format!("cannot read the key `{source}`")).caused_by(error).hint(hint)
        })?;
        Ok(pem::normalize_pem_block(&text, PKCS8_LABEL).into_owned())
    }

    /// The passphrase for a key in PEM. It is empty if the key is not encrypted.
    fn read_passphrase(text: &str, source: &KeySource, variable: &str) -> Result<String, Error> {
        if decode_pem_block(text, ENCRYPTED_PKCS8_LABEL).is_none() {
            return Ok(String::new());
        }

        read_secret_variable(variable).map_err(|why| {
            Error::invalid_request(format!("the key `{source}` is encrypted, and {why}"))
                .hint("put the passphrase into that variable, or name another: `--key-passphrase-env NAME`")
        })
    }

    /// Parses a private key in PEM, and decrypts it if necessary. `source` names the key in errors.
    fn from_pem_text(text: &str, source: &KeySource, passphrase: &str) -> Result<Self, Error> {
        let refused = |why: &str| {
            Error::invalid_request(format!("the key `{source}` cannot be used: {why}"))
                .hint("`quorate key generate` creates a key; `openssl pkcs8 -topk8` converts other formats")
        };
        let broken_base64 = |_| refused("its base64 is broken");
        let unsupported_key = || {
            refused("it is neither an ECDSA P-256 key with its public key inside, nor Ed25519").hint(
                "create a key with `quorate key generate`. Keys of Java's `keytool`, and keys with explicit curve parameters, \
                 are not supported",
            )
        };

        if let Some(encrypted) = decode_pem_block(text, ENCRYPTED_PKCS8_LABEL) {
            let pkcs8 = decrypt_pkcs8(&encrypted.map_err(broken_base64)?, passphrase).map_err(refused)?;
            return Self::from_pkcs8(&pkcs8).ok_or_else(unsupported_key);
        }

        if let Some(plain) = decode_pem_block(text, PKCS8_LABEL) {
            return Self::from_pkcs8(&plain.map_err(broken_base64)?).ok_or_else(unsupported_key);
        }

        if let Some(sec1) = decode_pem_block(text, SEC1_LABEL) {
            let pkcs8 = sec1.ok().and_then(|sec1| sec1_to_pkcs8(&sec1));
            return pkcs8.and_then(|pkcs8| Self::from_pkcs8(&pkcs8)).ok_or_else(|| {
                refused("it is SEC 1, but not an unencrypted ECDSA P-256 key with its public key inside")
            });
        }

        Err(match text {
            text if text.trim().is_empty() => refused("it is empty, and has no `PRIVATE KEY` block"),
            text if text.contains("ENCRYPTED SIGSTORE PRIVATE KEY") => {
                refused("it is encrypted in cosign's own format").hint(
                    "a builder needs a key of its own, which no signature policy trusts: \
                     `quorate key generate` makes one",
                )
            }
            text if text.contains("BEGIN PUBLIC KEY-----") => refused("it is a public key").hint(
                "sign with the private key: for `NAME.key.pub`, that is `NAME.key`. Only the policy has the \
                 public key",
            ),
            text if text.contains("BEGIN RSA PRIVATE KEY-----") => refused("it is an RSA key"),
            text if text.contains("BEGIN OPENSSH PRIVATE KEY-----") => refused("it is an OpenSSH key"),
            _ => refused("it has no `PRIVATE KEY` block"),
        })
    }

    fn from_pkcs8(pkcs8: &[u8]) -> Option<Self> {
        let p256 = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, pkcs8, &SystemRandom::new());
        if let Ok(pair) = p256 {
            let public = PublicKey::from_p256_point(pair.public_key().as_ref()).ok()?;
            return Some(Self { pair: RingKeyPair::P256(pair), public });
        }

        // OpenSSL omits the public key, which can be derived.
        let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(pkcs8).ok()?;
        let public = PublicKey::from_ed25519(pair.public_key().as_ref()).ok()?;
        Some(Self { pair: RingKeyPair::Ed25519(pair), public })
    }

    /// The public key.
    pub fn public(&self) -> &PublicKey {
        &self.public
    }

    /// Signs `message`, in the format that [`PublicKey::is_valid_signature`] expects.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        match &self.pair {
            RingKeyPair::P256(pair) => pair
                .sign(&SystemRandom::new(), message)
                .map(|signature| signature.as_ref().to_vec())
                .map_err(|_| Error::undecided("cannot sign: the system's random source failed")),
            RingKeyPair::Ed25519(pair) => Ok(pair.sign(message).as_ref().to_vec()),
        }
    }
}

/// Decodes the PEM block with the label `label`. `None` if it is missing.
fn decode_pem_block(text: &str, label: &str) -> Option<Result<Vec<u8>, base64::DecodeError>> {
    let (_, block) = text.split_once(&format!("-----BEGIN {label}-----"))?;
    let (base64, _) = block.split_once(&format!("-----END {label}-----"))?;
    let base64: String = base64.split_ascii_whitespace().collect();
    Some(STANDARD.decode(base64))
}

/// Wraps a SEC 1 key (RFC 5915) as a PKCS#8 P-256 key. A key on another curve fails when it is parsed.
fn sec1_to_pkcs8(sec1: &[u8]) -> Option<Vec<u8>> {
    let algorithm =
        AlgorithmIdentifierRef { oid: EC_PUBLIC_KEY_OID, parameters: Some(AnyRef::from(&P256_CURVE_OID)) };
    PrivateKeyInfoRef::new(algorithm, OctetStringRef::new(sec1).ok()?).to_der().ok()
}

/// Decrypts an encrypted key (PKCS#8, RFC 5958; PBES2, RFC 8018).
fn decrypt_pkcs8(der: &[u8], passphrase: &str) -> Result<Vec<u8>, &'static str> {
    let encrypted = EncryptedPrivateKeyInfoRef::try_from(der)
        .map_err(|_| "its encryption is not supported; use PBES2")?;
    let EncryptionScheme::Pbes2(scheme) = &encrypted.encryption_algorithm else {
        return Err("its encryption is not supported; use PBES2");
    };

    let is_within_limits = match &scheme.kdf {
        Kdf::Pbkdf2(work) => work.iteration_count <= MAX_PBKDF2_ITERATIONS,
        Kdf::Scrypt(work) => {
            work.cost_parameter.saturating_mul(128 * u64::from(work.block_size)) <= MAX_SCRYPT_BYTES
                && work.parallelization <= MAX_SCRYPT_LANES
        }
        _ => false,
    };
    if !is_within_limits {
        return Err("decrypting it would take too much time or memory");
    }

    // Files and secret stores add a newline, which is rarely part of the passphrase.
    let trimmed = passphrase.trim_end_matches(['\r', '\n']);
    let mut decrypted = encrypted.decrypt(trimmed);
    if decrypted.is_err() && trimmed != passphrase {
        decrypted = encrypted.decrypt(passphrase);
    }
    Ok(decrypted.map_err(|_| "the passphrase does not decrypt it")?.as_bytes().to_vec())
}
