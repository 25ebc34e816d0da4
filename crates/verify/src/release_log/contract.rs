//! The Ethereum contract that counts votes and stores releases (`examples/contract/Releases.sol`): its
//! creation, calls to it, and proofs of its state.

use alloy_primitives::{Address, B256, Bytes, U256, keccak256};
use alloy_rlp::Decodable as _;
use alloy_trie::nodes::TrieNode;
use alloy_trie::proof::verify_proof;
use alloy_trie::{KECCAK_EMPTY, Nibbles, TrieAccount};
use data_encoding::HEXLOWER_PERMISSIVE;
use quorate_types::oci::Digest;
use serde::Deserialize;
use serde_json::Value;

use crate::attestation::PublicKey;
use crate::policy::ContractRule;

/// The compiled contract.
const COMPILED_CONTRACT: &str = include_str!("Releases.json");
/// Stores a release.
const RELEASE_FUNCTION: &str = "release(bytes,bytes)";
/// Returns the operator of a key.
const OPERATORS_FUNCTION: &str = "operators(bytes32)";
/// The factory for contracts with deterministic addresses:
/// <https://github.com/Arachnid/deterministic-deployment-proxy>.
const CREATE2_FACTORY: [u8; 20] = [
    0x4e, 0x59, 0xb4, 0x48, 0x47, 0xb3, 0x79, 0x57, 0x85, 0x88, 0x92, 0x0c, 0xa7, 0x8f, 0xbf, 0x26, 0xc0,
    0xb4, 0x95, 0x6c,
];
/// The storage slot of the contract's variable `released`.
const RELEASED_SLOT: u64 = 1;
/// The length of a word of the Ethereum virtual machine.
const WORD_BYTES: usize = 32;
/// The path of a 32-byte key has 64 nibbles, so a proof has at most 64 nodes.
const MAX_PROOF_NODES: usize = 64;

/// A block, as returned by an RPC endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EthereumBlock {
    /// The number of the block.
    pub number: u64,
    /// The hash of the block.
    pub hash: B256,
    /// The state root after the block.
    pub state: B256,
    /// The block's timestamp, in seconds since 1970.
    pub time: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawBlock {
    number: String,
    hash: String,
    state_root: String,
    timestamp: String,
}

/// The response to `eth_getProof` (EIP-1186).
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an account proof object")]
struct RawAccountProof {
    balance: String,
    nonce: String,
    code_hash: String,
    storage_hash: String,
    account_proof: Vec<String>,
    storage_proof: Vec<RawStorageProof>,
}

#[derive(Deserialize)]
#[serde(expecting = "a storage proof object")]
struct RawStorageProof {
    value: String,
    proof: Vec<String>,
}

impl EthereumBlock {
    /// Parses the response of an RPC endpoint.
    pub fn parse(response: &Value) -> Option<Self> {
        let raw = RawBlock::deserialize(response).ok()?;
        Some(Self {
            number: parse_rpc_quantity(&raw.number)?.try_into().ok()?,
            hash: parse_hash(&raw.hash)?,
            state: parse_hash(&raw.state_root)?,
            time: parse_rpc_quantity(&raw.timestamp)?.try_into().ok()?,
        })
    }
}

/// The storage slot in which the contract has the time of a release.
pub fn release_storage_slot(release_root: &Digest) -> B256 {
    keccak256(
        [release_root.as_bytes().as_slice(), &U256::from(RELEASED_SLOT).to_be_bytes::<WORD_BYTES>()].concat(),
    )
}

/// The proven state of a contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProvenContractState {
    /// The contract has stored at least one of the releases.
    Stored,
    /// The contract has stored none of the releases.
    Nothing,
    /// There is no contract at the address.
    Absent,
    /// There is another contract at the address. Its code has this hash.
    Other(B256),
}

/// Verifies a response to `eth_getProof` for the [`release_storage_slot`] of each release in `release_roots`, as of `block`.
///
/// # Errors
/// Why the proof is rejected.
pub fn verify_state_proof(
    contract: &ContractRule,
    block: &EthereumBlock,
    release_roots: &[Digest],
    response: &Value,
) -> Result<ProvenContractState, String> {
    let raw =
        RawAccountProof::deserialize(response).map_err(|error| format!("the proof is malformed: {error}"))?;
    let account = TrieAccount {
        nonce: parse_rpc_quantity(&raw.nonce)
            .and_then(|nonce| nonce.try_into().ok())
            .ok_or_else(malformed_proof)?,
        balance: parse_rpc_quantity(&raw.balance).ok_or_else(malformed_proof)?,
        storage_root: parse_hash(&raw.storage_hash).ok_or_else(malformed_proof)?,
        code_hash: parse_hash(&raw.code_hash).ok_or_else(malformed_proof)?,
    };

    let account_key = keccak256(contract.address);
    // Some endpoints return a hash of zeros for an absent account.
    let has_no_code = account.code_hash.is_zero() || account.code_hash == KECCAK_EMPTY;
    if has_no_code && verify_trie_proof(block.state, account_key, None, &raw.account_proof).is_ok() {
        return Ok(ProvenContractState::Absent);
    }
    verify_trie_proof(block.state, account_key, Some(alloy_rlp::encode(account)), &raw.account_proof)?;

    if has_no_code {
        return Ok(ProvenContractState::Absent);
    }
    if Some(account.code_hash) != runtime_code_hash(contract.quorum) {
        return Ok(ProvenContractState::Other(account.code_hash));
    }

    if raw.storage_proof.len() != release_roots.len() {
        return Err(malformed_proof());
    }
    let mut result = ProvenContractState::Nothing;
    for (root, storage) in release_roots.iter().zip(&raw.storage_proof) {
        let stored_at = parse_rpc_quantity(&storage.value).ok_or_else(malformed_proof)?;
        // The trie has no entry for a slot that is zero, so the proof must show its absence.
        let value = (!stored_at.is_zero()).then(|| alloy_rlp::encode(stored_at));
        verify_trie_proof(
            account.storage_root,
            keccak256(release_storage_slot(root)),
            value,
            &storage.proof,
        )?;
        if !stored_at.is_zero() {
            result = ProvenContractState::Stored;
        }
    }

    Ok(result)
}

/// Verifies that the trie with `root` has `value` at `key`. If `value` is `None`, the key must be absent.
fn verify_trie_proof(root: B256, key: B256, value: Option<Vec<u8>>, nodes: &[String]) -> Result<(), String> {
    let nodes = nodes.iter().take(MAX_PROOF_NODES).map(|node| parse_hex_bytes(node).map(Bytes::from));
    let nodes: Vec<Bytes> = nodes.collect::<Option<_>>().ok_or_else(malformed_proof)?;

    // `verify_proof` panics if the path is longer.
    if nodes.iter().map(|node| max_path_length(node)).sum::<usize>() > MAX_PROOF_NODES {
        return Err(malformed_proof());
    }

    // The library's error contains the whole proof.
    verify_proof(root, Nibbles::unpack(key), value, &nodes)
        .map_err(|_| "the proof does not match the block's state".to_owned())
}

fn malformed_proof() -> String {
    "the proof is malformed".to_owned()
}

/// The largest number of nibbles that a path can have in a node and the nodes embedded in it.
fn max_path_length(node: &[u8]) -> usize {
    let embedded = |node: &[u8]| if node.len() <= WORD_BYTES { max_path_length(node) } else { 0 };
    match TrieNode::decode(&mut &node[..]) {
        Ok(TrieNode::Branch(branch)) => 1 + branch.stack.iter().map(|node| embedded(node)).max().unwrap_or(0),
        Ok(TrieNode::Extension(extension)) => extension.key.len() + embedded(&extension.child),
        Ok(TrieNode::Leaf(leaf)) => leaf.key.len(),
        Ok(TrieNode::EmptyRoot) | Err(_) => 0,
    }
}

/// The call that stores a release. `first_leaf` is the release's first leaf. `parts` has the hash of each other
/// leaf with its votes: one for each operator of the quorum, sorted by [`hash_operator_name`].
pub fn encode_release_call(first_leaf: &[u8], parts: &[(Digest, Vec<Vec<u8>>)]) -> Vec<u8> {
    let parts: Vec<u8> = parts
        .iter()
        .flat_map(|(part, votes)| part.as_bytes().iter().copied().chain(votes.iter().flatten().copied()))
        .collect();
    let head = encode_bytes(first_leaf);
    let parts = encode_bytes(&parts);

    [
        &function_selector(RELEASE_FUNCTION)[..],
        &to_evm_word(2 * WORD_BYTES),
        &to_evm_word(2 * WORD_BYTES + head.len()),
        &head,
        &parts,
    ]
    .concat()
}

/// Encodes the ABI type `bytes`: the length, and the content padded to whole words.
fn encode_bytes(bytes: &[u8]) -> Vec<u8> {
    let length = to_evm_word(bytes.len());
    let padding = vec![0; bytes.len().next_multiple_of(WORD_BYTES) - bytes.len()];
    [&length, bytes, &padding].concat()
}

/// The call that returns the operator of a key. `key` has the coordinates x and y.
pub fn encode_operator_call(key: &[u8]) -> Vec<u8> {
    [&function_selector(OPERATORS_FUNCTION)[..], Digest::of(key).as_bytes()].concat()
}

fn function_selector(function: &str) -> [u8; 4] {
    let [a, b, c, d, ..] = keccak256(function).0;
    [a, b, c, d]
}

/// The transaction that creates a contract.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContractCreation {
    /// The address of the new contract. It is derived from the contract's code, keys and quorum, so no other
    /// contract can have it.
    pub address: [u8; 20],
    /// The address of the factory contract, to which the transaction is sent.
    pub maker: [u8; 20],
    /// The data of the transaction.
    pub data: Vec<u8>,
}

/// The transaction that creates a contract with the code from [`encode_creation_code`].
pub fn plan_contract_creation(creation_code: &[u8]) -> ContractCreation {
    let salt = B256::ZERO;
    let address = Address::from(CREATE2_FACTORY).create2(salt, keccak256(creation_code)).into_array();
    ContractCreation { address, maker: CREATE2_FACTORY, data: [salt.as_slice(), creation_code].concat() }
}

/// The contract's creation code with its arguments. `keys` has the name of each key's operator. `None` if a
/// key is not P-256.
pub fn encode_creation_code(quorum: usize, keys: &[(&str, &PublicKey)]) -> Option<Vec<u8>> {
    let compiled: Value = serde_json::from_str(COMPILED_CONTRACT).ok()?;
    let mut sorted = keys
        .iter()
        .map(|(name, key)| Some((hash_operator_name(name), key.p256_coordinates()?)))
        .collect::<Option<Vec<_>>>()?;
    sorted.sort_unstable();

    let mut data = parse_hex_bytes(compiled.get("creation")?.as_str()?)?;
    data.extend([to_evm_word(quorum), to_evm_word(2 * WORD_BYTES), to_evm_word(sorted.len())].concat());
    data.extend(sorted.into_iter().flat_map(|(operator, key)| [key, operator.as_bytes()].concat()));
    Some(data)
}

/// The Keccak-256 of the contract's runtime code, which contains the quorum.
fn runtime_code_hash(quorum: usize) -> Option<B256> {
    #[derive(Deserialize)]
    struct CompiledContract {
        runtime: String,
        quorum: Vec<usize>,
    }

    let compiled: CompiledContract = serde_json::from_str(COMPILED_CONTRACT).ok()?;
    let mut code = parse_hex_bytes(&compiled.runtime)?;
    for offset in compiled.quorum {
        code.get_mut(offset..offset.checked_add(WORD_BYTES)?)?.copy_from_slice(&to_evm_word(quorum));
    }

    Some(keccak256(code))
}

/// The hash by which the contract identifies an operator.
pub fn hash_operator_name(name: &str) -> Digest {
    Digest::of(name.as_bytes())
}

fn to_evm_word(value: usize) -> [u8; WORD_BYTES] {
    U256::from(value).to_be_bytes()
}

fn parse_hex_bytes(text: &str) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(text.strip_prefix("0x").unwrap_or(text).as_bytes()).ok()
}

fn parse_hash(text: &str) -> Option<B256> {
    B256::try_from(parse_hex_bytes(text)?.as_slice()).ok()
}

/// Parses a JSON-RPC quantity: hex digits without leading zeros.
fn parse_rpc_quantity(text: &str) -> Option<U256> {
    U256::from_str_radix(text.strip_prefix("0x")?, 16).ok()
}
