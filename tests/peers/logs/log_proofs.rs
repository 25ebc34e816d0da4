//! Checks the Merkle proofs of `sigstore-merkle` against the public vectors of transparency-dev/merkle (RFC 6962,
//! section 2.1).

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;
use sigstore_merkle::{verify_consistency_proof, verify_inclusion_proof};
use sigstore_types::Sha256Hash;

/// The only case in which the crate differs from the vectors. Each tree extends the empty tree, so the crate needs no
/// proof.
const FROM_EMPTY: &str = "size1 is zero and does not equal size2";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("log_proofs_match_the_test_vectors", [Peer::MerkleVectors], |[vectors]| {
        quorate::init().unwrap();
        let inclusion = count_valid_and_invalid(&vectors.join("inclusion"), |case| {
            let leaf = parse_hash(&case["leafHash"])?;
            let (index, size) = (case["leafIdx"].as_u64()?, case["treeSize"].as_u64()?);
            verify_inclusion_proof(&leaf, index, size, &parse_proof(case)?, &parse_hash(&case["root"])?).ok()
        });
        let consistency = count_valid_and_invalid(&vectors.join("consistency"), |case| {
            let (old, new) = (case["size1"].as_u64()?, case["size2"].as_u64()?);
            let (from, to) = (parse_hash(&case["root1"])?, parse_hash(&case["root2"])?);
            verify_consistency_proof(old, new, &parse_proof(case)?, &from, &to).ok()
        });
        assert_eq!((inclusion, consistency), ([6, 92], [8, 89]), "the numbers of valid and invalid cases");
    })]
}

/// Asserts the result of each case, and returns the numbers of valid and invalid cases.
fn count_valid_and_invalid(folder: &Path, holds: impl Fn(&Value) -> Option<()>) -> [usize; 2] {
    let mut count = [0, 0];
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let case: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            let refused = case["wantErr"].as_bool().unwrap() && case["desc"] != FROM_EMPTY;
            count[usize::from(refused)] += 1;
            assert_eq!(holds(&case).is_none(), refused, "{}: {}", path.display(), case["desc"]);
        }
    }
    count
}

fn parse_proof(case: &Value) -> Option<Vec<Sha256Hash>> {
    case["proof"].as_array().map_or(Some(Vec::new()), |proof| proof.iter().map(parse_hash).collect())
}

/// Parses a hash. The vectors also have placeholders such as `don't care 1`, which get distinct hashes.
fn parse_hash(value: &Value) -> Option<Sha256Hash> {
    let text = value.as_str()?;
    let any = |bytes: Vec<u8>| bytes.starts_with(b"don't care").then(|| sigstore_crypto::sha256(&bytes));
    Sha256Hash::from_base64(text).ok().or_else(|| STANDARD.decode(text).ok().and_then(any))
}
