//! The signatures of builders, in the form that `examples/contract/Releases.sol` verifies.

use data_encoding::BASE64;
use quorate_types::oci::Digest;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};

use crate::attestation::PublicKey;
use crate::release_log::vote::{encode_contract_signature, verify_contract_vote};

pub(super) fn generate_key() -> (EcdsaKeyPair, PublicKey) {
    let (algorithm, random) = (&ECDSA_P256_SHA256_ASN1_SIGNING, SystemRandom::new());
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap();
    let key = PublicKey::from_p256_point(pair.public_key().as_ref()).unwrap();
    (pair, key)
}

#[test]
fn a_vote_counts_only_for_its_key_and_its_part() {
    let ((pair, key), part) = (generate_key(), Digest::of(b"part"));
    let message = [&b"DSSEv1 31 application/vnd.quorate.vote.v1 32 "[..], part.as_bytes()].concat();
    let signature = pair.sign(&SystemRandom::new(), &message).unwrap();
    let signature = encode_contract_signature(signature.as_ref()).unwrap();

    let vote = [&pair.public_key().as_ref()[1..], &BASE64.decode(signature.as_bytes()).unwrap()].concat();
    assert_eq!(verify_contract_vote(&signature, &key, &part), Some(vote));
    assert_eq!(verify_contract_vote(&signature, &key, &Digest::of(b"another part")), None);
    assert_eq!(verify_contract_vote(&signature, &generate_key().1, &part), None);
}

#[test]
fn a_signature_is_two_numbers_of_32_bytes() {
    let encode = |numbers: &[&[u8]]| {
        let tagged = |tag: u8, content: &[u8]| [&[tag, content.len().try_into().unwrap()], content].concat();
        let integers: Vec<u8> = numbers.iter().flat_map(|number| tagged(0x02, number)).collect();
        encode_contract_signature(&tagged(0x30, &integers))
    };
    // DER leaves out leading zeros, but adds one before a high bit.
    let (short, high) = (&[1; 31][..], &[&[0][..], &[0xff; 32]].concat()[..]);

    assert_eq!(encode(&[short, high]), Some(BASE64.encode(&[&[0], short, &high[1..]].concat())));
    for malformed in [&[short][..], &[short, high, short], &[short, &[1; 33]]] {
        assert_eq!(encode(malformed), None);
    }
}
