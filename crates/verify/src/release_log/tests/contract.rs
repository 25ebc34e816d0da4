//! Calls to the contract, and proofs of its state. `tests/contract.rs` runs the contract on a chain.

use std::collections::BTreeMap;

use alloy_primitives::{B256, KECCAK256_EMPTY, U256, hex, keccak256};
use alloy_trie::nodes::{BranchNode, ExtensionNode, LeafNode, RlpNode};
use alloy_trie::proof::ProofRetainer;
use alloy_trie::{HashBuilder, Nibbles, TrieAccount, TrieMask};
use quorate_types::oci::Digest;
use serde_json::{Value, json};

use super::vote::generate_key;
use crate::policy::tests::samples::sample_policy;
use crate::policy::tests::vectors::sample_key;
use crate::release_log::contract::{
    EthereumBlock, ProvenContractState, encode_creation_code, encode_operator_call, encode_release_call,
    plan_contract_creation, verify_state_proof,
};

/// The address of the contract in the policy.
const ADDRESS: [u8; 20] = [7; 20];
const MISMATCH: &str = "the proof does not match the block's state";
const MALFORMED: &str = "the proof is malformed";

fn compiled(field: &str) -> Value {
    serde_json::from_str::<Value>(include_str!("../Releases.json")).unwrap()[field].take()
}

fn compiled_code(field: &str) -> Vec<u8> {
    hex::decode(compiled(field).as_str().unwrap()).unwrap()
}

fn word(number: u8) -> Vec<u8> {
    B256::with_last_byte(number).to_vec()
}

/// The hash of the code that a chain has after the contract was created with this quorum.
fn code_hash(quorum: u8) -> B256 {
    let mut code = compiled_code("runtime");
    for offset in serde_json::from_value::<Vec<usize>>(compiled("quorum")).unwrap() {
        code[offset + 31] = quorum;
    }
    keccak256(code)
}

/// The root of a trie with these entries and some others, and its proof for `key`.
fn prove(mut entries: BTreeMap<B256, Vec<u8>>, key: B256) -> (B256, Value) {
    entries.extend((0..4).map(|other| (keccak256([other]), vec![1])));
    let mut trie = HashBuilder::default().with_proof_retainer(ProofRetainer::new(vec![Nibbles::unpack(key)]));
    for (key, value) in entries {
        trie.add_leaf(Nibbles::unpack(key), &value);
    }
    let root = trie.root();
    let nodes = trie.take_proof_nodes().into_nodes_sorted();
    (root, nodes.iter().map(|(_, node)| node.to_string()).collect())
}

/// The state root of a chain, and its response to `eth_getProof` for `releases`. The chain has an account with
/// `code_hash` at `address`, which has stored the release `stored`.
fn get_proof(address: [u8; 20], code_hash: B256, releases: &[&str]) -> (B256, Value) {
    let key = |release: &str| {
        keccak256(keccak256([Digest::of(release.as_bytes()).as_bytes(), &word(1)[..]].concat()))
    };
    let storage = BTreeMap::from([(key("stored"), alloy_rlp::encode(0x1234_u64))]);
    let slots = releases.iter().map(|release| {
        let value = if *release == "stored" { "0x1234" } else { "0x0" };
        json!({ "value": value, "proof": prove(storage.clone(), key(release)).1 })
    });

    let storage_root = prove(storage.clone(), B256::ZERO).0;
    let account = TrieAccount { nonce: 1, balance: U256::ZERO, storage_root, code_hash };
    let (state, nodes) = prove([(keccak256(address), alloy_rlp::encode(account))].into(), keccak256(ADDRESS));
    let response = json!({
        "nonce": "0x1", "balance": "0x0", "storageHash": storage_root.to_string(), "codeHash": code_hash.to_string(),
        "accountProof": nodes, "storageProof": slots.collect::<Value>(),
    });
    (state, response)
}

/// Verifies a response under a policy whose contract has a quorum of 2.
fn verify((state, response): &(B256, Value), releases: &[&str]) -> Result<ProvenContractState, String> {
    let contract =
        format!("kind = 'contract'\naddress = '{}'\nchain = 1\nquorum = 2", hex::encode_prefixed(ADDRESS));
    let policy = sample_policy(
        &format!("quorum = 2\n[[anchor]]\n{contract}\nrpc = ['http://127.0.0.1:9']\nmax_age = '1h'"),
        "",
    );
    let contract = policy.contracts_for(&"ghcr.io/acme/app".parse().unwrap())[0];

    let block = EthereumBlock { number: 1, hash: B256::ZERO, state: *state, time: 0 };
    let roots: Vec<Digest> = releases.iter().map(|release| Digest::of(release.as_bytes())).collect();
    verify_state_proof(contract, &block, &roots, response)
}

#[test]
fn a_release_is_only_stored_in_the_contract_of_the_policy() {
    use ProvenContractState::{Absent, Nothing, Other, Stored};
    for (address, code_hash, releases, expected) in [
        (ADDRESS, code_hash(2), &["stored"][..], Stored),
        (ADDRESS, code_hash(2), &["stored", "new"], Stored),
        (ADDRESS, code_hash(2), &["new"], Nothing),
        (ADDRESS, code_hash(1), &["stored"], Other(code_hash(1))),
        (ADDRESS, KECCAK256_EMPTY, &["stored"], Absent),
        // Endpoints return one of two hashes for an address without an account.
        ([8; 20], KECCAK256_EMPTY, &["stored"], Absent),
        ([8; 20], B256::ZERO, &["stored"], Absent),
    ] {
        assert_eq!(verify(&get_proof(address, code_hash, releases), releases), Ok(expected), "{releases:?}");
    }
}

#[test]
fn an_endpoint_can_neither_invent_nor_hide_a_release() {
    for (release, field, lie, expected) in [
        ("new", "/storageProof/0/value", json!("0x1234"), MISMATCH),
        ("stored", "/storageProof/0/value", json!("0x0"), MISMATCH),
        ("stored", "/codeHash", json!(KECCAK256_EMPTY.to_string()), MISMATCH),
        ("stored", "/storageProof", json!([]), MALFORMED),
        ("stored", "/accountProof/0", json!("no hex"), MALFORMED),
    ] {
        let mut proof = get_proof(ADDRESS, code_hash(2), &[release]);
        *proof.1.pointer_mut(field).unwrap() = lie;
        assert_eq!(verify(&proof, &[release]), Err(expected.to_owned()), "{release} {field}");
    }
}

/// `alloy-trie` panics on such a path. Endpoints that also lie about the block can send one.
#[test]
fn a_path_of_more_than_64_nibbles_is_malformed() {
    let path = Nibbles::unpack(keccak256(ADDRESS));
    for (leaf_nibbles, expected) in [(4, MISMATCH), (5, MALFORMED), (6, MALFORMED)] {
        // One node with 59 nibbles, which embeds a branch and a leaf.
        let leaf = alloy_rlp::encode(LeafNode::new(path.slice(..leaf_nibbles), vec![1]));
        let mask = TrieMask::from_nibble(path.get(59).unwrap());
        let branch = alloy_rlp::encode(BranchNode::new(vec![RlpNode::from_rlp(&leaf)], mask));
        let node = alloy_rlp::encode(ExtensionNode::new(path.slice(..59), RlpNode::from_rlp(&branch)));

        let (_, mut response) = get_proof(ADDRESS, code_hash(2), &[]);
        response["accountProof"] = json!([hex::encode_prefixed(&node)]);
        assert_eq!(verify(&(keccak256(node), response), &[]), Err(expected.to_owned()), "{leaf_nibbles}");
    }
}

#[test]
fn a_block_has_its_numbers_in_hex() {
    let (hash, state) = (B256::repeat_byte(1), B256::repeat_byte(2));
    let parse = |number: &str| {
        let (hash, state) = (hash.to_string(), state.to_string());
        EthereumBlock::parse(
            &json!({ "number": number, "hash": hash, "stateRoot": state, "timestamp": "0xff" }),
        )
    };
    assert_eq!(parse("0x10"), Some(EthereumBlock { number: 16, hash, state, time: 255 }));
    assert_eq!(parse("16"), None);
}

/// The arguments of a call. The compiled contract must have its function.
fn arguments_of(call: &[u8]) -> &[u8] {
    const PUSH4: u8 = 0x63;
    let (selector, arguments) = call.split_at(4);
    assert!(memchr::memmem::find(&compiled_code("runtime"), &[&[PUSH4], selector].concat()).is_some());
    arguments
}

#[test]
fn calls_follow_the_abi_of_the_contract() {
    let part = Digest::of(b"part");
    let call = encode_release_call(&[1; 33], &[(part, vec![vec![2; 32], vec![3; 32]])]);
    let offsets = [word(64), word(160)].concat();
    let head = [word(33), vec![1; 33], vec![0; 31]].concat();
    let parts = [word(96), part.as_bytes().to_vec(), vec![2; 32], vec![3; 32]].concat();
    assert_eq!(arguments_of(&call), [offsets, head, parts].concat());

    assert_eq!(arguments_of(&encode_operator_call(&[4; 64])), Digest::of(&[4; 64]).as_bytes());
}

#[test]
fn a_contract_is_created_with_its_quorum_and_its_keys_in_the_order_of_operators() {
    let (one, two) = (generate_key().1, generate_key().1);
    let mut keys = [("one", &one), ("two", &two)];
    keys.sort_by_key(|(operator, _)| Digest::of(operator.as_bytes()));
    let mut code = [compiled_code("creation"), word(1), word(64), word(2)].concat();
    for (operator, key) in keys {
        code.extend([key.p256_coordinates().unwrap(), Digest::of(operator.as_bytes()).as_bytes()].concat());
    }

    assert_eq!(encode_creation_code(1, &[keys[1], keys[0]]).as_ref(), Some(&code));
    assert_eq!(encode_creation_code(1, &[("Ed25519", &sample_key("one"))]), None);

    // The address of `CREATE2` (EIP-1014).
    let creation = plan_contract_creation(&code);
    let hash = keccak256([&[0xff][..], &creation.maker, &word(0), keccak256(&code).as_slice()].concat());
    assert_eq!((&creation.address[..], creation.data), (&hash[12..], [word(0), code].concat()));
}
