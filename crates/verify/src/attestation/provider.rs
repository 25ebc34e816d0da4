//! Cryptography of the `sigstore-*` crates, provided by `ring`.

use std::sync::OnceLock;

use ring::digest::{self, Context};
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use sigstore_crypto::{CryptoProvider, Error, HashContext, Result, SigningScheme};
use sigstore_types::HashAlgorithm;

/// The provider that `quorate::init` installs.
pub static RING: RingProvider = RingProvider;

/// Makes [`RING`] the provider of this process. Further calls do nothing.
///
/// # Errors
/// If the process has installed another provider.
pub fn install_ring_provider() -> std::result::Result<(), quorate_types::error::Error> {
    static IS_INSTALLED: OnceLock<bool> = OnceLock::new();

    if *IS_INSTALLED.get_or_init(|| sigstore_crypto::install_default_provider(&RING).is_ok()) {
        Ok(())
    } else {
        Err(quorate_types::error::Error::undecided(
            "another cryptographic provider is installed in this process",
        ))
    }
}

/// Hashes and verifies signatures with `ring`. It cannot sign: `quorate` calls `ring` directly for that.
#[derive(Debug)]
pub struct RingProvider;

struct RingHashContext(Context);

impl HashContext for RingHashContext {
    fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    fn finalize(self: Box<Self>) -> Vec<u8> {
        self.0.finish().as_ref().to_vec()
    }
}

fn verification_algorithm(scheme: SigningScheme) -> Result<&'static dyn VerificationAlgorithm> {
    Ok(match scheme {
        SigningScheme::EcdsaP256Sha256 => &signature::ECDSA_P256_SHA256_ASN1,
        SigningScheme::EcdsaP256Sha384 => &signature::ECDSA_P256_SHA384_ASN1,
        SigningScheme::EcdsaP384Sha256 => &signature::ECDSA_P384_SHA256_ASN1,
        SigningScheme::EcdsaP384Sha384 => &signature::ECDSA_P384_SHA384_ASN1,
        SigningScheme::Ed25519 => &signature::ED25519,
        SigningScheme::RsaPkcs1Sha256 => &signature::RSA_PKCS1_2048_8192_SHA256,
        SigningScheme::RsaPkcs1Sha384 => &signature::RSA_PKCS1_2048_8192_SHA384,
        SigningScheme::RsaPkcs1Sha512 => &signature::RSA_PKCS1_2048_8192_SHA512,
        SigningScheme::RsaPssSha256 => &signature::RSA_PSS_2048_8192_SHA256,
        SigningScheme::RsaPssSha384 => &signature::RSA_PSS_2048_8192_SHA384,
        SigningScheme::RsaPssSha512 => &signature::RSA_PSS_2048_8192_SHA512,
        other => {
            return Err(Error::UnsupportedAlgorithm(format!("{} is not supported", other.name())));
        }
    })
}

impl CryptoProvider for RingProvider {
    fn hash(&self, algorithm: HashAlgorithm) -> Result<Box<dyn HashContext>> {
        let algorithm = match algorithm {
            HashAlgorithm::Sha2256 => &digest::SHA256,
            HashAlgorithm::Sha2384 => &digest::SHA384,
            HashAlgorithm::Sha2512 => &digest::SHA512,
            // A defence: a later `sigstore-types` may have more algorithms.
            other => return Err(Error::UnsupportedAlgorithm(format!("{other} is not supported"))),
        };
        Ok(Box::new(RingHashContext(Context::new(algorithm))))
    }

    fn verify_raw(&self, scheme: SigningScheme, key: &[u8], data: &[u8], signature: &[u8]) -> Result<()> {
        UnparsedPublicKey::new(verification_algorithm(scheme)?, key)
            .verify(data, signature)
            .map_err(|_| Error::SignatureInvalid { scheme })
    }

    /// `ring` cannot verify a signature over a digest. No bundle that `quorate` accepts needs it.
    fn verify_prehashed(&self, scheme: SigningScheme, _: &[u8], _: &[u8], _: &[u8]) -> Result<()> {
        Err(Error::UnsupportedAlgorithm(format!("{} over a digest is not supported", scheme.name())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scheme_that_ring_lacks_is_unsupported_and_not_invalid() {
        let verify = |scheme| RING.verify_raw(scheme, b"key", b"data", b"signature");
        assert!(matches!(verify(SigningScheme::MlDsa65), Err(Error::UnsupportedAlgorithm(_))));
        assert!(matches!(verify(SigningScheme::EcdsaP256Sha256), Err(Error::SignatureInvalid { .. })));

        let over_digest =
            RING.verify_prehashed(SigningScheme::EcdsaP256Sha256, b"key", &[0; 32], b"signature");
        assert!(matches!(over_digest, Err(Error::UnsupportedAlgorithm(_))));
    }
}
