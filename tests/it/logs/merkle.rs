//! Proofs of transparency logs, verified with ring: every proof of a small tree (RFC 6962, section 2.1) is
//! valid, and no altered proof is.
//!
//! `tests/peers/logs/log_proofs.rs` has the public test vectors.

use quorate_bed::{Hash, Tree, leaf_hash};
use sigstore_merkle::{verify_consistency_proof, verify_inclusion_proof};
use sigstore_types::Sha256Hash;

/// This covers every shape of a tree up to a depth of five.
const MAX_TREE_SIZE: u64 = 33;
/// A hash that is in no tree here.
const FOREIGN_HASH: Hash = [7; 32];

#[test]
fn inclusion_proofs_are_valid_only_for_their_leaf() {
    quorate::init().unwrap();
    let (mut tree, mut leaves) = (Tree::default(), Vec::new());
    for size in 1..=MAX_TREE_SIZE {
        let before = tree.root();
        leaves.push(leaf_hash(&size.to_be_bytes()));
        tree.add(leaves[leaves.len() - 1]);
        let root = tree.root();
        let is_valid = |leaf: &Hash, index: u64, proof: &[Hash], root: &Hash| {
            verify_inclusion_proof(&hash(leaf), index, size, &hashes(proof), &hash(root)).is_ok()
        };
        for (index, leaf) in (0..).zip(&leaves) {
            let at = format!("leaf {index} of {size}");
            let proof = tree.inclusion_proof(index);
            assert!(is_valid(leaf, index, &proof, &root), "{at}");
            assert!(!is_valid(&FOREIGN_HASH, index, &proof, &root), "{at}: another leaf");
            assert!(!is_valid(leaf, index, &proof, &before), "{at}: the root before it grew");
            for other in (0..=size).filter(|other| *other != index) {
                assert!(!is_valid(leaf, other, &proof, &root), "{at}: as if it were leaf {other}");
            }
            for (change, proof) in altered_proofs(&proof) {
                assert!(!is_valid(leaf, index, &proof, &root), "{at}: {change}");
            }
        }
    }
}

#[test]
fn consistency_proofs_are_valid_only_for_their_trees() {
    quorate::init().unwrap();
    let (mut tree, mut roots) = (Tree::default(), vec![Tree::default().root()]);
    for new in 1..=MAX_TREE_SIZE {
        tree.add(leaf_hash(&new.to_be_bytes()));
        roots.push(tree.root());
        let root = tree.root();
        for (old, from) in (0..).zip(&roots).skip(1) {
            let at = format!("from {old} to {new}");
            let proof = tree.consistency_proof(old);
            let is_valid = |proof: &[Hash], from: &Hash, to: &Hash| {
                verify_consistency_proof(old, new, &hashes(proof), &hash(from), &hash(to)).is_ok()
            };
            assert!(is_valid(&proof, from, &root), "{at}");
            assert!(!is_valid(&proof, &FOREIGN_HASH, &root), "{at}: another old root");
            assert!(!is_valid(&proof, from, &FOREIGN_HASH), "{at}: another new root");
            if old < new {
                assert!(!is_valid(&proof, &root, from), "{at}: the roots swapped");
                let shrunk = verify_consistency_proof(new, old, &hashes(&proof), &hash(&root), &hash(from));
                assert!(shrunk.is_err(), "{at}: backwards");
            }
            for (change, proof) in altered_proofs(&proof) {
                assert!(!is_valid(&proof, from, &root), "{at}: {change}");
            }
        }
    }
}

/// Every way to change one thing in a proof, with a description.
fn altered_proofs(proof: &[Hash]) -> Vec<(String, Vec<Hash>)> {
    let mut all = Vec::new();
    let mut add = |change: String, edit: &dyn Fn(&mut Vec<Hash>)| {
        let mut proof = proof.to_vec();
        edit(&mut proof);
        all.push((change, proof));
    };
    for place in 0..=proof.len() {
        add(format!("one more hash at {place}"), &|proof| proof.insert(place, FOREIGN_HASH));
    }
    for place in 0..proof.len() {
        add(format!("no hash {place}"), &|proof| {
            proof.remove(place);
        });
        add(format!("a bit of hash {place}"), &|proof| proof[place][31] ^= 1);
    }
    for place in 1..proof.len() {
        add(format!("hash {place} before the one before it"), &|proof| proof.swap(place - 1, place));
    }
    all
}

fn hash(hash: &Hash) -> Sha256Hash {
    Sha256Hash::new(*hash)
}

fn hashes(proof: &[Hash]) -> Vec<Sha256Hash> {
    proof.iter().map(hash).collect()
}
