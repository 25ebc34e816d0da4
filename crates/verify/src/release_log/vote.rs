//! Builders' signatures that a smart contract can verify: ECDSA P-256 over a DSSE message of fixed length.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::oci::Digest;
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

use crate::attestation::PublicKey;

const PAYLOAD_TYPE: &str = "application/vnd.quorate.vote.v1";
/// The length of the coordinates of a key, and of the numbers `r` and `s` of a signature.
const NUMBER_BYTES: usize = 32;

/// The message that a builder signs: the DSSE Pre-Authentication Encoding of a part's hash.
pub fn contract_vote_message(leaf_hash: &Digest) -> Vec<u8> {
    let head = format!("DSSEv1 {} {PAYLOAD_TYPE} {} ", PAYLOAD_TYPE.len(), leaf_hash.as_bytes().len());
    [head.as_bytes(), leaf_hash.as_bytes()].concat()
}

/// Converts a signature from ASN.1 DER to the form in a statement: `r` and `s` in base64. `None` if it is
/// malformed.
pub fn encode_contract_signature(der: &[u8]) -> Option<String> {
    // SEQUENCE { INTEGER, INTEGER }, each of at most 33 bytes.
    let rest = der.strip_prefix(&[0x30])?.split_first()?.1;
    let (r, rest) = parse_der_integer(rest)?;
    let (s, rest) = parse_der_integer(rest)?;
    rest.is_empty().then(|| STANDARD.encode([r, s].concat()))
}

fn parse_der_integer(der: &[u8]) -> Option<([u8; NUMBER_BYTES], &[u8])> {
    let (length, rest) = der.strip_prefix(&[0x02])?.split_first()?;
    let (digits, rest) = rest.split_at_checked((*length).into())?;
    let digits = digits.strip_prefix(&[0]).unwrap_or(digits);

    let mut number = [0; NUMBER_BYTES];
    number.get_mut(NUMBER_BYTES.checked_sub(digits.len())?..)?.copy_from_slice(digits);
    Some((number, rest))
}

/// The vote of `key` for a part, as the contract accepts it: x, y, r and s. `None` if the signature is
/// invalid.
pub fn verify_contract_vote(encoded_signature: &str, key: &PublicKey, leaf_hash: &Digest) -> Option<Vec<u8>> {
    let signature = STANDARD.decode(encoded_signature).ok()?;
    let key = key.p256_coordinates()?;

    let point = [&[4], key].concat();
    let result = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
        .verify(&contract_vote_message(leaf_hash), &signature);
    result.ok().map(|()| [key, &signature].concat())
}
