//! Merkle trees, computed with the recursive definitions of RFC 6962, section 2.1.

use crate::sha256;

/// The hash of a leaf or an inner node.
pub type Hash = [u8; 32];

/// A Merkle tree. It keeps the hashes of all leaves.
#[derive(Clone, Default)]
pub struct Tree(Vec<Hash>);

/// The leaf hash of an entry.
pub fn leaf_hash(entry: &[u8]) -> Hash {
    sha256(&[&[0], entry].concat())
}

fn node_hash(left: &Hash, right: &Hash) -> Hash {
    sha256(&[&[1], &left[..], right].concat())
}

impl Tree {
    /// Adds a leaf and returns its index.
    pub fn add(&mut self, leaf: Hash) -> u64 {
        self.0.push(leaf);
        self.size() - 1
    }

    /// The number of leaves.
    pub fn size(&self) -> u64 {
        self.0.len() as u64
    }

    /// The index of a leaf, if the tree has it.
    pub fn find(&self, leaf: &Hash) -> Option<u64> {
        self.0.iter().position(|l| l == leaf).map(|i| i as u64)
    }

    /// Removes all leaves after the first `size`.
    pub fn truncate(&mut self, size: u64) {
        self.0.truncate(size as usize);
    }

    /// The root over a range of leaves.
    pub fn root_of(&self, leaves: std::ops::Range<usize>) -> Option<Hash> {
        self.0.get(leaves).map(tree_hash)
    }

    /// The root of the whole tree.
    pub fn root(&self) -> Hash {
        tree_hash(&self.0)
    }

    /// The inclusion proof for the leaf at `index`, lowest hash first.
    pub fn inclusion_proof(&self, index: u64) -> Vec<Hash> {
        let mut proof = Vec::new();
        append_audit_path(&self.0, index as usize, &mut proof);
        proof
    }

    /// The consistency proof between the tree of the first `size` leaves and this tree. `size` is at least 1.
    pub fn consistency_proof(&self, size: u64) -> Vec<Hash> {
        let mut proof = Vec::new();
        subproof(&self.0, size as usize, true, &mut proof);
        proof
    }
}

fn tree_hash(leaves: &[Hash]) -> Hash {
    match leaves {
        [] => sha256(b""),
        [leaf] => *leaf,
        _ => {
            let (left, right) = leaves.split_at(split_point(leaves.len()));
            node_hash(&tree_hash(left), &tree_hash(right))
        }
    }
}

fn append_audit_path(leaves: &[Hash], index: usize, proof: &mut Vec<Hash>) {
    if leaves.len() < 2 {
        return;
    }
    let split = split_point(leaves.len());
    let (left, right) = leaves.split_at(split);
    if index < split {
        append_audit_path(left, index, proof);
        proof.push(tree_hash(right));
    } else {
        append_audit_path(right, index - split, proof);
        proof.push(tree_hash(left));
    }
}

/// `SUBPROOF` of RFC 6962. If `is_root_known`, the verifier has the root of the first `size` leaves.
fn subproof(leaves: &[Hash], size: usize, is_root_known: bool, proof: &mut Vec<Hash>) {
    if size == leaves.len() {
        if !is_root_known {
            proof.push(tree_hash(leaves));
        }
        return;
    }
    let split = split_point(leaves.len());
    let (left, right) = leaves.split_at(split);
    if size <= split {
        subproof(left, size, is_root_known, proof);
        proof.push(tree_hash(right));
    } else {
        subproof(right, size - split, false, proof);
        proof.push(tree_hash(left));
    }
}

/// Verifies a consistency proof between an old and a new tree, each with size and root (RFC 9162, section
/// 2.1.4.2).
pub fn is_consistent((old, from): (u64, &Hash), (new, to): (u64, &Hash), proof: &[Hash]) -> bool {
    if old == 0 || old == new {
        return proof.is_empty() && (old == 0 || from == to);
    }
    if old > new {
        return false;
    }
    // If the old tree is complete, its root is the first hash.
    let own = old.is_power_of_two().then_some(from);
    let mut hashes = own.into_iter().chain(proof);
    let Some(first) = hashes.next() else { return false };
    let (mut node, mut last) = (old - 1, new - 1);
    while node & 1 == 1 {
        (node, last) = (node >> 1, last >> 1);
    }
    let (mut before, mut after) = (*first, *first);
    for hash in hashes {
        if last == 0 {
            return false;
        }
        if node & 1 == 1 || node == last {
            (before, after) = (node_hash(hash, &before), node_hash(hash, &after));
            while node & 1 == 0 && node != 0 {
                (node, last) = (node >> 1, last >> 1);
            }
        } else {
            after = node_hash(&after, hash);
        }
        (node, last) = (node >> 1, last >> 1);
    }
    last == 0 && before == *from && after == *to
}

/// The largest power of two smaller than `size`.
fn split_point(size: usize) -> usize {
    size.next_power_of_two() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to_hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The test vectors of the reference implementation of Certificate Transparency.
    #[test]
    fn roots_match_the_reference_implementation() {
        assert_eq!(
            to_hex(&Tree::default().root()),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
        let leaves: [(&[u8], &str); 8] = [
            (b"", "6e340b9cffb37a989ca544e6bb780a2c78901d3fb33738768511a30617afa01d"),
            (b"\x00", "fac54203e7cc696cf0dfcb42c92a1d9dbaf70ad9e621f4bd8d98662f00e3c125"),
            (b"\x10", "aeb6bcfe274b70a14fb067a5e5578264db0fa9b51af5e0ba159158f329e06e77"),
            (b"\x20\x21", "d37ee418976dd95753c1c73862b9398fa2a2cf9b4ff0fdfe8b30cd95209614b7"),
            (b"\x30\x31", "4e3bbb1f7b478dcfe71fb631631519a3bca12c9aefca1612bfce4c13a86264d4"),
            (b"\x40\x41\x42\x43", "76e67dadbcdf1e10e1b74ddc608abd2f98dfb16fbce75277b5232a127f2087ef"),
            (
                b"\x50\x51\x52\x53\x54\x55\x56\x57",
                "ddb89be403809e325750d3d263cd78929c2942b7942a34b77e122c9594a74c8c",
            ),
            (
                b"\x60\x61\x62\x63\x64\x65\x66\x67\x68\x69\x6a\x6b\x6c\x6d\x6e\x6f",
                "5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328",
            ),
        ];
        let mut tree = Tree::default();
        for (leaf, root) in leaves {
            tree.add(leaf_hash(leaf));
            assert_eq!(to_hex(&tree.root()), root, "size {}", tree.size());
        }
    }

    /// Verifies an inclusion proof with the iterative algorithm of RFC 9162, section 2.1.3.2, which is
    /// independent of the recursion that makes the proofs.
    fn is_included(index: u64, size: u64, leaf: Hash, proof: &[Hash], root: Hash) -> bool {
        if index >= size {
            return false;
        }
        let (mut node, mut last, mut hash) = (index, size - 1, leaf);
        for sibling in proof {
            if last == 0 {
                return false;
            }
            let mut input = vec![1];
            if node & 1 == 1 || node == last {
                input.extend(sibling);
                input.extend(hash);
                while node & 1 == 0 && node != 0 {
                    node >>= 1;
                    last >>= 1;
                }
            } else {
                input.extend(hash);
                input.extend(sibling);
            }
            hash = sha256(&input);
            node >>= 1;
            last >>= 1;
        }
        last == 0 && hash == root
    }

    #[test]
    fn only_correct_consistency_proofs_verify() {
        let (mut tree, mut roots) = (Tree::default(), vec![Tree::default().root()]);
        for new in 1..=40_u64 {
            tree.add(leaf_hash(&new.to_be_bytes()));
            roots.push(tree.root());
            for (old, from) in (0..).zip(&roots).skip(1) {
                let proof = tree.consistency_proof(old);
                let to = &roots[roots.len() - 1];
                assert!(is_consistent((old, from), (new, to), &proof), "{old} to {new}");
                assert!(
                    !is_consistent((old, &[7; 32]), (new, to), &proof),
                    "{old} to {new}, another old root"
                );
                if old < new {
                    assert!(
                        !is_consistent((old, from), (new, from), &proof),
                        "{old} to {new}, another new root"
                    );
                    assert!(!is_consistent((old, from), (new, to), &[]), "{old} to {new}, no proof");
                }
            }
        }
    }

    #[test]
    fn only_correct_inclusion_proofs_verify() {
        let mut tree = Tree::default();
        let mut leaves = Vec::new();
        for size in 1..=70_u64 {
            let leaf = leaf_hash(&size.to_be_bytes());
            leaves.push(leaf);
            tree.add(leaf);
            let root = tree.root();
            for (index, leaf) in (0..).zip(&leaves) {
                let proof = tree.inclusion_proof(index);
                assert!(is_included(index, size, *leaf, &proof, root), "{index} of {size}");
                assert!(
                    !is_included(index, size, leaf_hash(b"other"), &proof, root),
                    "{index} of {size}, another leaf"
                );
                if size > 1 {
                    assert!(
                        !is_included((index + 1) % size, size, *leaf, &proof, root),
                        "{index} of {size}, another index"
                    );
                }
                assert_eq!(tree.find(leaf), Some(index));
            }
        }
    }
}
