//! DSSE envelopes (secure-systems-lab/dsse, `protocol.md` and `envelope.md`).

use sigstore_types::{DsseEnvelope, DsseSignature, KeyId, PayloadBytes, SignatureBytes};

use super::statement::PAYLOAD_TYPE;

/// The Pre-Authentication Encoding of an in-toto payload: the bytes that its signature covers.
pub fn pre_auth_encoding(payload: &[u8]) -> Vec<u8> {
    sigstore_types::pae(PAYLOAD_TYPE, payload)
}

/// An envelope with one signature. It has no key ID, which would be an unauthenticated hint.
pub fn build_envelope(payload: Vec<u8>, signature: Vec<u8>) -> DsseEnvelope {
    DsseEnvelope::new(
        PAYLOAD_TYPE,
        PayloadBytes::new(payload),
        DsseSignature::new(SignatureBytes::new(signature), KeyId::default()),
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn lengths_are_counted_in_bytes() {
        assert_eq!(
            super::pre_auth_encoding("ä".as_bytes()),
            "DSSEv1 28 application/vnd.in-toto+json 2 ä".as_bytes()
        );
    }
}
