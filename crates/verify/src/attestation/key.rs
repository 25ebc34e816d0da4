//! Public keys of builders.

use std::fmt;

use quorate_types::oci::Digest;
use ring::signature::{ECDSA_P256_SHA256_ASN1, ED25519, UnparsedPublicKey};
use sigstore_crypto::KeyAlgorithm;
use sigstore_types::DerPublicKey;

use super::pem;

/// The DER before the uncompressed point in a P-256 `SubjectPublicKeyInfo` (RFC 5480).
const P256_PREFIX: [u8; 26] = [
    0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a, 0x86,
    0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00,
];
/// The DER before the point in an Ed25519 `SubjectPublicKeyInfo` (RFC 8410).
const ED25519_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];
/// The length of an uncompressed P-256 point (SEC 1, section 2.3.3).
const P256_POINT_LEN: usize = 65;
/// The length of an encoded Ed25519 point (RFC 8032, section 5.1.2).
const ED25519_POINT_LEN: usize = 32;

/// The public key of a builder: ECDSA P-256 or Ed25519. Each key has only one accepted encoding, so equal
/// keys are equal values, whatever file they were read from.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey(CurvePoint);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum CurvePoint {
    P256([u8; P256_POINT_LEN]),
    Ed25519([u8; ED25519_POINT_LEN]),
}

/// Why a file is not a builder's public key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PublicKeyError {
    /// The text has no PEM block.
    #[error("not PEM: a public key file begins with `-----BEGIN PUBLIC KEY-----`")]
    NotPem,
    /// The text has more than one PEM block, and other tools could read a different one.
    #[error("more than one PEM block: a file must have exactly one public key")]
    Several,
    /// The text is a private key.
    #[error("this is a private key: print its public key with `quorate key public`")]
    Private,
    /// The key has another type or encoding.
    #[error("not an Ed25519 public key, nor an ECDSA P-256 one with an uncompressed point")]
    Unsupported,
    /// The P-256 point is not on the curve. The file is probably damaged.
    #[error("an invalid ECDSA P-256 public key: its point is not on the curve")]
    OffCurve,
    /// Anyone can forge signatures for this Ed25519 point, or it is not in its canonical encoding.
    #[error("an insecure Ed25519 public key: its point has small order, or a non-canonical encoding")]
    Weak,
}

impl PublicKey {
    /// Reads a key that a user supplies: a PEM `PUBLIC KEY` block, base64 of it, or only its body. Secret
    /// stores and cloud consoles make such forms.
    pub fn from_text(text: &str) -> Result<Self, PublicKeyError> {
        Self::from_pem(&pem::normalize_pem_block(text, "PUBLIC KEY"))
    }

    /// Reads a PEM `PUBLIC KEY` block (RFC 7468). Text around the block is ignored.
    pub fn from_pem(text: &str) -> Result<Self, PublicKeyError> {
        if text.contains("PRIVATE KEY-----") {
            return Err(PublicKeyError::Private);
        }
        if !text.contains("-----BEGIN PUBLIC KEY-----") {
            return Err(PublicKeyError::NotPem);
        }
        if text.matches("-----BEGIN ").count() > 1 {
            return Err(PublicKeyError::Several);
        }

        let der = DerPublicKey::from_pem(text).map_err(|_| PublicKeyError::NotPem)?;
        if let Some(point) = der.as_bytes().strip_prefix(&P256_PREFIX[..]) {
            return Self::from_p256_point(point);
        }
        Self::from_ed25519(der.as_bytes().strip_prefix(&ED25519_PREFIX[..]).unwrap_or_default())
    }

    /// Reads a P-256 key from an uncompressed point: `0x04`, X, Y.
    pub fn from_p256_point(point: &[u8]) -> Result<Self, PublicKeyError> {
        let Ok(whole @ [4, ..]) = <[u8; P256_POINT_LEN]>::try_from(point) else {
            return Err(PublicKeyError::Unsupported);
        };
        // `ring` only checks the point when it verifies a signature, and then blames the signature.
        p256::PublicKey::from_sec1_bytes(&whole).map_err(|_| PublicKeyError::OffCurve)?;
        Ok(Self(CurvePoint::P256(whole)))
    }

    /// Reads an Ed25519 key from its 32 bytes.
    ///
    /// Refuses points of small order, for which anyone can forge signatures, and non-canonical encodings.
    /// `ring` accepts both.
    pub fn from_ed25519(point: &[u8]) -> Result<Self, PublicKeyError> {
        let point = <[u8; ED25519_POINT_LEN]>::try_from(point).map_err(|_| PublicKeyError::Unsupported)?;
        if is_weak_ed25519(point) { Err(PublicKeyError::Weak) } else { Ok(Self(CurvePoint::Ed25519(point))) }
    }

    /// The algorithm that this key signs with.
    pub fn algorithm(&self) -> KeyAlgorithm {
        match self.0 {
            CurvePoint::P256(_) => KeyAlgorithm::EcdsaP256,
            CurvePoint::Ed25519(_) => KeyAlgorithm::Ed25519,
        }
    }

    /// The coordinates X and Y of a P-256 key, 32 bytes each.
    pub fn p256_coordinates(&self) -> Option<&[u8]> {
        match &self.0 {
            CurvePoint::P256([_, coordinates @ ..]) => Some(coordinates),
            CurvePoint::Ed25519(_) => None,
        }
    }

    /// The 32 bytes of an Ed25519 key.
    pub(crate) fn ed25519_bytes(&self) -> Option<&[u8]> {
        match &self.0 {
            CurvePoint::P256(_) => None,
            CurvePoint::Ed25519(point) => Some(point),
        }
    }

    /// The DER `SubjectPublicKeyInfo`.
    pub fn to_der(&self) -> Vec<u8> {
        match &self.0 {
            CurvePoint::P256(point) => [&P256_PREFIX[..], point].concat(),
            CurvePoint::Ed25519(point) => [&ED25519_PREFIX[..], point].concat(),
        }
    }

    /// The PEM block (RFC 7468), with the line ends of Unix.
    pub fn to_pem(&self) -> String {
        DerPublicKey::new(self.to_der()).to_pem().replace("\r\n", "\n").trim_end().to_owned() + "\n"
    }

    /// The SHA-256 of the DER encoding. Output identifies keys by it.
    pub fn fingerprint(&self) -> Digest {
        Digest::of(&self.to_der())
    }

    /// Whether `signature` is this key's valid signature of `message`. P-256 signatures are ASN.1 DER over
    /// the SHA-256 of the message, Ed25519 signatures the 64 bytes of RFC 8032.
    pub fn is_valid_signature(&self, message: &[u8], signature: &[u8]) -> bool {
        match &self.0 {
            CurvePoint::P256(point) => {
                UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point).verify(message, signature).is_ok()
            }
            CurvePoint::Ed25519(point) => {
                !begins_with_weak_ed25519_point(signature)
                    && UnparsedPublicKey::new(&ED25519, point).verify(message, signature).is_ok()
            }
        }
    }
}

/// Whether an Ed25519 key, or the point R of an Ed25519 signature, has small order or a non-canonical encoding.
fn begins_with_weak_ed25519_point(key_or_signature: &[u8]) -> bool {
    key_or_signature.first_chunk().is_some_and(|point| is_weak_ed25519(*point))
}

/// Whether an Ed25519 point has small order (its order divides 8), or a non-canonical encoding (a number of
/// 2^255 - 19 or more). The top bit, the sign of the other coordinate, is irrelevant to both.
fn is_weak_ed25519(mut point: [u8; ED25519_POINT_LEN]) -> bool {
    point[ED25519_POINT_LEN - 1] &= 0x7f;
    // Big-endian, so that arrays compare like numbers.
    point.reverse();
    point >= FIELD_MINUS_ONE || SMALL_ORDER_POINTS.contains(&point)
}

/// 2^255 - 20, big-endian: the largest number in the field, and the point of order 2.
const FIELD_MINUS_ONE: [u8; ED25519_POINT_LEN] = {
    let mut bytes = [0xff; ED25519_POINT_LEN];
    bytes[0] = 0x7f;
    bytes[ED25519_POINT_LEN - 1] = 0xec;
    bytes
};
/// The other points of small order, big-endian: of order 4, of order 1, and the two of order 8.
const SMALL_ORDER_POINTS: [[u8; ED25519_POINT_LEN]; 4] = [
    [0; ED25519_POINT_LEN],
    {
        let mut one = [0; ED25519_POINT_LEN];
        one[ED25519_POINT_LEN - 1] = 1;
        one
    },
    [
        0x7a, 0x03, 0xac, 0x92, 0x77, 0xfd, 0xc7, 0x4e, 0xc6, 0xcc, 0x39, 0x2c, 0xfa, 0x53, 0x20, 0x2a, 0x0f,
        0x67, 0x10, 0x0d, 0x76, 0x0b, 0x3c, 0xba, 0x4f, 0xd8, 0x4d, 0x3d, 0x70, 0x6a, 0x17, 0xc7,
    ],
    [
        0x05, 0xfc, 0x53, 0x6d, 0x88, 0x02, 0x38, 0xb1, 0x39, 0x33, 0xc6, 0xd3, 0x05, 0xac, 0xdf, 0xd5, 0xf0,
        0x98, 0xef, 0xf2, 0x89, 0xf4, 0xc3, 0x45, 0xb0, 0x27, 0xb2, 0xc2, 0x8f, 0x95, 0xe8, 0x26,
    ],
];

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key {}", self.fingerprint())
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;

    use super::*;

    // The generator of P-256 (SEC 2, section 2.4.2).
    const P256_PEM: &str = "-----BEGIN PUBLIC KEY-----\nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEaxfR8uEsQkf4vOblY6RA8ncDfYEt\n6zOg9KE5RdiYwpZP40Li/hp/m47n60p8D54WK84zV2sxXs7LtkBoN79R9Q==\n-----END PUBLIC KEY-----\n";

    #[test]
    fn line_ends_do_not_change_a_key() {
        let key = PublicKey::from_pem(P256_PEM).unwrap();
        assert_eq!(PublicKey::from_pem(&P256_PEM.replace('\n', "\r\n")).unwrap(), key);
        assert_eq!(PublicKey::from_pem(&key.to_pem()).unwrap(), key);
    }

    #[test]
    fn keys_are_read_in_the_forms_of_consoles_and_secret_stores() {
        let key = PublicKey::from_pem(P256_PEM).unwrap();
        let base64 = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
        let body: String = P256_PEM.lines().filter(|line| !line.starts_with('-')).collect();
        for form in [
            P256_PEM.to_owned(),
            P256_PEM.replace('\n', "\\n"),
            P256_PEM.replace('\n', " "),
            base64(P256_PEM),
            body,
        ] {
            assert_eq!(PublicKey::from_text(&form), Ok(key.clone()), "{form}");
        }
        for (form, why) in [
            (base64(&P256_PEM.replace("PUBLIC", "PRIVATE")), PublicKeyError::Private),
            (base64(&format!("{P256_PEM}{ED25519_PEM}")), PublicKeyError::Several),
            (base64(&P256_PEM.replace("9Q==", "9A==")), PublicKeyError::OffCurve),
            (base64("hello"), PublicKeyError::NotPem),
        ] {
            assert_eq!(PublicKey::from_text(&form), Err(why), "{form}");
        }
        // `from_pem` reads keys in log entries, and is strict.
        assert_eq!(PublicKey::from_pem(&base64(P256_PEM)), Err(PublicKeyError::NotPem));
    }

    #[test]
    fn other_files_are_refused_with_a_specific_error() {
        assert!(PublicKey::from_pem(&format!("of garnix\n{P256_PEM}")).is_ok());
        assert_eq!(PublicKey::from_pem(&format!("{P256_PEM}\n{ED25519_PEM}")), Err(PublicKeyError::Several));
        assert_eq!(PublicKey::from_pem(""), Err(PublicKeyError::NotPem));
        assert_eq!(PublicKey::from_pem(&P256_PEM.replace("PUBLIC", "PRIVATE")), Err(PublicKeyError::Private));
        assert_eq!(PublicKey::from_pem(&P256_PEM.replace("MFkw", "MFkx")), Err(PublicKeyError::Unsupported));
        assert_eq!(PublicKey::from_pem(&P256_PEM.replace("QgAE", "QgAC")), Err(PublicKeyError::Unsupported));
        assert_eq!(PublicKey::from_p256_point(&[4; 64]), Err(PublicKeyError::Unsupported));
    }

    #[test]
    fn a_p256_point_must_be_on_the_curve() {
        let generator = PublicKey::from_pem(P256_PEM).unwrap().to_der()[P256_PREFIX.len()..].to_vec();
        assert!(PublicKey::from_p256_point(&generator).is_ok());
        for at in 1..P256_POINT_LEN {
            let mut damaged = generator.clone();
            damaged[at] ^= 1;
            assert_eq!(PublicKey::from_p256_point(&damaged), Err(PublicKeyError::OffCurve), "byte {at}");
        }
        assert_eq!(PublicKey::from_pem(&P256_PEM.replace("9Q==", "9A==")), Err(PublicKeyError::OffCurve));
        // Points with a small coordinate, and their non-canonical encodings, which add the field's prime to it.
        let y_of_0 = "66485c780e2f83d72433bd5d84a06bb6541c2af31dae871728bf856a174f93f4";
        let y_of_5 = "459243b9aa581806fe913bce99817ade11ca503c64d9a3c533415c083248fbcc";
        let x_of_1 = "09e78d4ef60d05f750f6636209092bc43cbdd6b47e11a9de20a9feb2a50bb96c";
        let off_curve = || Err(PublicKeyError::OffCurve);
        for (x, y, expected) in [
            ("0", y_of_0, Ok(())),
            ("ffffffff00000001000000000000000000000000ffffffffffffffffffffffff", y_of_0, off_curve()),
            ("5", y_of_5, Ok(())),
            ("ffffffff00000001000000000000000000000001000000000000000000000004", y_of_5, off_curve()),
            (x_of_1, "1", Ok(())),
            (x_of_1, "ffffffff00000001000000000000000000000001000000000000000000000000", off_curve()),
        ] {
            let point = data_encoding::HEXLOWER.decode(format!("04{x:0>64}{y:0>64}").as_bytes()).unwrap();
            assert_eq!(PublicKey::from_p256_point(&point).map(drop), expected, "{x} {y}");
        }
        for ends in [[0; 32], [0xff; 32]] {
            let point = [&[4], &ends[..], &ends].concat();
            assert_eq!(PublicKey::from_p256_point(&point), Err(PublicKeyError::OffCurve));
        }
    }

    /// The key of RFC 8410, section 10.1.
    const ED25519_PEM: &str = "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=\n-----END PUBLIC KEY-----\n";

    #[test]
    fn ed25519_keys_are_read() {
        let key = PublicKey::from_pem(ED25519_PEM).unwrap();
        assert_eq!(key.algorithm(), KeyAlgorithm::Ed25519);
        assert_eq!(key.to_pem(), ED25519_PEM);
        assert_eq!(PublicKey::from_ed25519(&key.to_der()[12..]), Ok(key));
        for (was, is) in [("MCow", "MCox"), ("K2Vw", "K2Vx"), ("AyEA", "AyEB")] {
            let other = PublicKey::from_pem(&ED25519_PEM.replace(was, is));
            assert_eq!(other, Err(PublicKeyError::Unsupported), "{is}");
        }
        assert_eq!(PublicKey::from_ed25519(&[9; 31]), Err(PublicKeyError::Unsupported));
        assert_eq!(PublicKey::from_ed25519(&[9; 33]), Err(PublicKeyError::Unsupported));
    }

    /// All points of small order with both signs, and all numbers outside the field.
    #[test]
    fn insecure_ed25519_points_are_refused() {
        let mut weak: Vec<[u8; 32]> = SMALL_ORDER_POINTS.to_vec();
        weak.push(FIELD_MINUS_ONE);
        let field_prime_plus = |more: u8| {
            let mut bytes = FIELD_MINUS_ONE;
            bytes[31] += 1 + more;
            bytes
        };
        weak.extend((0..19).map(field_prime_plus));
        for mut point in weak {
            point.reverse();
            for sign in [0, 0x80] {
                point[31] |= sign;
                assert_eq!(PublicKey::from_ed25519(&point), Err(PublicKeyError::Weak), "{point:02x?}");
            }
        }
        let mut last = FIELD_MINUS_ONE;
        last[31] -= 1;
        last.reverse();
        assert!(PublicKey::from_ed25519(&last).is_ok());
    }

    /// R is the base point (RFC 8032, section 5.1), and S is 1. This signature is valid for every message
    /// whose hash is a multiple of the point's order, which is at most 8.
    #[test]
    fn signatures_can_be_forged_for_points_of_small_order() {
        let mut signature = [0; 64];
        signature[..32].fill(0x66);
        (signature[0], signature[32]) = (0x58, 1);
        for mut point in SMALL_ORDER_POINTS.into_iter().chain([FIELD_MINUS_ONE]) {
            point.reverse();
            let weak = PublicKey(CurvePoint::Ed25519(point));
            assert!((0..200_u8).any(|n| weak.is_valid_signature(&[n], &signature)), "{point:02x?}");
        }
        let sound = PublicKey::from_pem(ED25519_PEM).unwrap();
        assert!(!(0..200_u8).any(|n| sound.is_valid_signature(&[n], &signature)));
    }
}
