//! Verifies that a trusted authority issued a certificate in a log entry, for which there is no bundle.

use jiff::Timestamp;
use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime};
use sigstore_trust_root::TrustedRoot;
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, KeyUsage, anchor_from_trusted_cert};

/// `id-kp-codeSigning` (RFC 5280, section 4.2.1.12).
const CODE_SIGNING_OID: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 3];

/// The certificate authorities of a trusted root.
pub(super) struct CertificateAuthorities(Vec<TrustAnchor<'static>>);

impl CertificateAuthorities {
    /// Reads the authorities. `root` must have been validated.
    pub(super) fn from_trusted_root(root: &TrustedRoot) -> Self {
        let mut anchors = Vec::new();
        for authority in &root.certificate_authorities {
            for certificate in &authority.cert_chain.certificates {
                let der = CertificateDer::from(certificate.raw_bytes.as_bytes());
                if let Ok(anchor) = anchor_from_trusted_cert(&der) {
                    anchors.push(anchor.to_owned());
                }
            }
        }
        Self(anchors)
    }

    /// Whether a trusted authority issued `certificate`, which is valid since `not_before`.
    ///
    /// The period of the authority is ignored: it chooses `not_before`, and a vote is checked at the time of its signature.
    pub(super) fn has_issued(&self, certificate: &[u8], not_before: Timestamp) -> bool {
        let der = CertificateDer::from(certificate);
        let Ok(certificate) = EndEntityCert::try_from(&der) else { return false };

        let time = UnixTime::since_unix_epoch(not_before.as_duration().unsigned_abs());
        let usage = KeyUsage::required(CODE_SIGNING_OID);
        certificate.verify_for_usage(ALL_VERIFICATION_ALGS, &self.0, &[], time, usage, None, None).is_ok()
    }
}
