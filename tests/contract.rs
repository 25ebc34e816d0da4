//! Releases that need the approval of a contract, on a local anvil chain. The tests are ignored unless
//! `QUORATE_CONTRACT_TOOLS` is a `node_modules` folder with anvil and solc.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitCode, Stdio};
use std::{env, fs, thread};

use alloy_primitives::{B256, keccak256};
use data_encoding::HEXLOWER;
use libtest_mimic::{Arguments, Failed, Trial};
use quorate_bed::client;
use quorate_support::peers::process::free_address;
use quorate_support::waiting::{poll_until, wait_for_message, wait_until};
use quorate_support::{AMD64, Release, TestEnv, clean_command};
use quorate_types::oci::Digest;
use quorate_verify::release_log::contract;
use quorate_verify::release_log::contract::ProvenContractState;
use serde_json::{Value, json};

fn main() -> ExitCode {
    let tools = env::var_os("QUORATE_CONTRACT_TOOLS").map(PathBuf::from);
    let trial = |name: &str, run: fn(&Path)| {
        let found = tools.clone();
        let is_there = found.is_some();
        let run = move || {
            run(&found.unwrap());
            Ok::<_, Failed>(())
        };
        Trial::test(name, run).with_ignored_flag(!is_there)
    };
    let trials = vec![
        trial("the_committed_bytecode_matches_the_source", check_compiled_contract),
        trial("a_release_is_only_approved_after_the_contract_has_accepted_it", require_counted_release),
        trial("the_contract_only_counts_valid_votes_of_distinct_operators", count_random_votes),
        trial("altered_storage_proofs_are_rejected", refuse_altered_proofs),
        trial("endpoints_must_agree_on_a_recent_block", require_agreeing_endpoints),
        trial("an_endpoint_that_proves_only_the_latest_block_is_named", latest_only),
        trial("deployment_fails_on_a_chain_without_p256", without_p256),
    ];
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// A chain that runs until this is dropped.
struct Chain {
    process: Child,
    host: String,
}

impl Chain {
    fn start(tools: &Path, more: &[&str]) -> Self {
        let port = free_address().port();
        let program = format!("@foundry-rs/anvil-linux-{}/bin/anvil", architecture());
        let mut command = clean_command(tools.join(program));
        command.args(["--host", "127.0.0.1", "--port", &port.to_string(), "--silent"]).args(more);
        let process = command.stdin(Stdio::null()).spawn().unwrap();
        let chain = Self { process, host: format!("127.0.0.1:{port}") };
        wait_until("anvil starts", || client::get(&chain.host, "/", None).is_ok());
        chain
    }

    fn call_rpc(&self, method: &str, parameters: &Value) -> Result<Value, String> {
        let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": parameters }).to_string();
        let headers = [("Content-Type", "application/json")];
        let answer = client::send(&self.host, "POST", "/", &headers, body.as_bytes()).unwrap();
        let mut answer: Value = serde_json::from_slice(&answer.body).unwrap();
        match answer.get("error") {
            Some(error) => Err(error.to_string()),
            None => Ok(answer["result"].take()),
        }
    }

    /// Sends a transaction from a prefunded account, and returns its receipt.
    fn send_transaction(&self, to: Option<&str>, data: &str) -> Result<Value, String> {
        let accounts = self.call_rpc("eth_accounts", &json!([])).unwrap();
        let mut transaction = json!({ "from": accounts[0], "data": data });
        if let Some(to) = to {
            transaction["to"] = to.into();
        }
        let hash = self.call_rpc("eth_sendTransaction", &json!([transaction]))?;
        let mut receipt = Value::Null;
        while receipt.is_null() {
            receipt = self.call_rpc("eth_getTransactionReceipt", &json!([hash]))?;
        }
        if receipt["status"] == "0x1" { Ok(receipt) } else { Err(receipt.to_string()) }
    }

    /// Deploys a contract, and returns its address.
    fn deploy(&self, data: &str) -> Result<String, String> {
        Ok(self.send_transaction(None, data)?["contractAddress"].as_str().unwrap().to_owned())
    }

    /// Deploys the contract that `quorate anchor contract` prints, and returns its address.
    fn deploy_from_policy(&self, env: &TestEnv) -> Result<String, String> {
        let made = env.quorate(&["anchor", "contract", "--of", "2", "-o", "json"]).exits(0).json();
        let call = &made["calls"][0];
        self.send_transaction(call["to"].as_str(), call["data"].as_str().unwrap())?;
        Ok(made["address"].as_str().unwrap().to_owned())
    }

    /// Mines 16 blocks. With [`SHORT_EPOCH_OPTIONS`], all earlier blocks are then `safe`.
    fn mine_until_safe(&self) {
        self.call_rpc("anvil_mine", &json!(["0x10"])).unwrap();
    }
}

impl Drop for Chain {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn architecture() -> &'static str {
    if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" }
}

/// A block is `safe` after eight further blocks.
const SHORT_EPOCH_OPTIONS: [&str; 2] = ["--slots-in-an-epoch", "8"];

/// A test environment whose policy requires a new contract, which it reads from the endpoints `rpc`. Also returns the
/// address of the contract.
fn start_env(chain: &Chain, rpc: &[String], more: &str) -> (TestEnv, String) {
    let env = TestEnv::start();
    let address = chain.deploy_from_policy(&env).unwrap();
    chain.mine_until_safe();
    let anchor = format!(
        "\n[[anchor]]\nkind = \"contract\"\naddress = \"{address}\"\nchain = 31337\nquorum = 2\n\
         rpc = {rpc:?}\nmax_age = \"1h\"\n{more}"
    );
    env.write("quorate.toml", env.policy_text(2) + &anchor);
    (env, address)
}

fn refusal_reason(env: &TestEnv, image: &str) -> Value {
    let found = env.quorate(&["verify", image, "-o", "json"]).exits(1).json();
    found["refusals"][0]["reason"].clone()
}

/// The call data of the transaction that submits a release.
fn call_data(env: &TestEnv, release: &Release) -> String {
    let printed = env.quorate(&["anchor", "transaction", &release.reference]).exits(0).stdout;
    printed.split_whitespace().nth(1).unwrap().to_owned()
}

fn require_counted_release(tools: &Path) {
    let chain = Chain::start(tools, &SHORT_EPOCH_OPTIONS);
    let (env, address) = start_env(&chain, &[format!("http://{}", chain.host)], "");
    let (release, other) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&release, &["github", "garnix"]);
    env.attest_all(&other, &["github", "garnix"]);
    assert_eq!(refusal_reason(&env, &release.reference), "anchor-missing");
    env.quorate(&["promote", &release.reference]).exits(2).fails_with("has not counted");
    // A job waits with a dry run before it sends the transaction, so the dry run succeeds.
    let dry_run =
        || env.quorate(&["promote", &release.reference, "--dry-run", "--wait", "10m", "-q"]).exits(0).stderr;
    assert_eq!(
        dry_run(),
        format!(
            "warning: without `--dry-run`, this promotion would stop: the contract {address} has not counted the votes of \
             this release (anchor-missing); send the transaction that `quorate anchor transaction` prints\n"
        )
    );
    let data = call_data(&env, &release);
    chain.send_transaction(Some(&address), &data).unwrap();
    // A transaction does not count before its block is safe. Here, a reorganisation removes it.
    assert_eq!(refusal_reason(&env, &release.reference), "anchor-missing");
    chain.call_rpc("anvil_reorg", &json!([2, []])).unwrap();
    chain.mine_until_safe();
    assert_eq!(refusal_reason(&env, &release.reference), "anchor-missing");
    chain.send_transaction(Some(&address), &data).unwrap();
    chain.mine_until_safe();
    env.quorate(&["verify", &release.reference]).exits(0);
    assert_eq!(dry_run(), "");
    env.quorate(&["promote", &release.reference]).exits(0);
    assert_eq!(
        refusal_reason(&env, &other.reference),
        "anchor-missing",
        "the transaction only counts for its own release"
    );
    // A repeated transaction changes nothing.
    chain.send_transaction(Some(&address), &data).unwrap();
    env.quorate(&["verify", &env.reference("latest")]).exits(0);

    // `promote --wait` judges the release again after the wait, because a builder may have dissented meanwhile.
    let late = env.assemble_candidate("git-3", "3");
    env.attest_all(&late, &["github", "garnix"]);
    let mut waiting = env.command(&["promote", &late.reference, "--wait", "10m"]);
    let mut waiting = waiting.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for_message(&mut waiting, "waiting: ");
    let data = call_data(&env, &late);
    let differs = "sha256-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    env.attest(&late, "basement", AMD64.1, &["--nar-hash", differs, "--record-dissent"]).exits(0);
    chain.send_transaction(Some(&address), &data).unwrap();
    chain.mine_until_safe();
    quorate_support::ProgramOutput::wait_for(waiting).exits(1);

    // Votes for a later commit with the same image do not affect the release in the contract.
    for builder in ["github", "garnix"] {
        let more = ["--commit", quorate_support::OTHER_COMMIT, "--sequence", "1763800000"];
        env.attest_platforms(&release, builder, &more).exits(0);
    }
    env.quorate(&["verify", &release.reference]).exits(0);
}

/// A storage proof is verified against the state root of the block, so each altered byte is detected.
fn refuse_altered_proofs(tools: &Path) {
    let chain = Chain::start(tools, &[]);
    let (env, address) = start_env(&chain, &[format!("http://{}", chain.host)], "");
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &["github", "garnix"]);
    let receipt = chain.send_transaction(Some(&address), &call_data(&env, &release)).unwrap();
    let root = receipt["logs"][0]["topics"][1].as_str().unwrap().trim_start_matches("0x").to_owned();
    let root = Digest::from_hex(&root).unwrap();
    let policy = quorate_verify::policy::Policy::parse(
        &fs::read_to_string(env.path("quorate.toml")).unwrap(),
        |path| fs::read(env.path(path)).map_err(|error| error.to_string()),
    );
    let policy = policy.unwrap();
    let repository = env.repository().parse().unwrap();
    let pinned = policy.contracts_for(&repository)[0];
    let block = chain.call_rpc("eth_getBlockByNumber", &json!(["latest", false])).unwrap();
    let proof = |root: &Digest| {
        let slot = contract::release_storage_slot(root).to_string();
        chain.call_rpc("eth_getProof", &json!([address, [slot], block["number"]])).unwrap()
    };
    let at = contract::EthereumBlock::parse(&block).unwrap();
    let (there, other) = (proof(&root), Digest::of(b"another"));
    assert_eq!(contract::verify_state_proof(pinned, &at, &[root], &there), Ok(ProvenContractState::Stored));
    assert_eq!(
        contract::verify_state_proof(pinned, &at, &[other], &proof(&other)),
        Ok(ProvenContractState::Nothing)
    );
    // The proof for one release is invalid for another release, and for a list of both.
    assert!(contract::verify_state_proof(pinned, &at, &[other], &there).is_err());
    assert!(contract::verify_state_proof(pinned, &at, &[root, other], &there).is_err());
    // Endpoints that also forge the state root can return a trie path that is longer than any key.
    let far = |child: &[u8]| {
        let key = [&[0][..], &[7; 20]].concat();
        let child = B256::from_slice(child);
        let mut node = Vec::new();
        alloy_rlp::encode_list::<&dyn alloy_rlp::Encodable, dyn alloy_rlp::Encodable>(
            &[&&key[..], &child],
            &mut node,
        );
        node
    };
    let last = far(&[1; 32]);
    let first = far(keccak256(&last).as_slice());
    let mut forged = there.clone();
    forged["accountProof"] = json!([to_prefixed_hex(&first), to_prefixed_hex(&last)]);
    let lied = contract::EthereumBlock { state: keccak256(&first), ..at.clone() };
    assert!(contract::verify_state_proof(pinned, &lied, &[root], &forged).is_err());
    let text = there.to_string();
    let mut tried = 0;
    for at_byte in (0..text.len()).filter(|at| text.as_bytes()[*at].is_ascii_hexdigit()).step_by(7) {
        let mut changed = text.clone().into_bytes();
        changed[at_byte] = if changed[at_byte] == b'0' { b'1' } else { b'0' };
        let Ok(changed) = serde_json::from_slice::<Value>(&changed) else { continue };
        // The verifier ignores the address and the storage key that the response repeats.
        let [was, is] = [&there, &changed].map(|proof| [&proof["address"], &proof["storageProof"][0]["key"]]);
        if was == is {
            assert!(contract::verify_state_proof(pinned, &at, &[root], &changed).is_err(), "{at_byte}");
            tried += 1;
        }
    }
    assert!(tried > 200, "{tried}");
}

fn to_prefixed_hex(bytes: &[u8]) -> String {
    format!("0x{}", HEXLOWER.encode(bytes))
}

/// A pseudo-random generator with a fixed seed.
struct SeededRandom(u64);

impl SeededRandom {
    fn below(&mut self, n: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % n
    }
}

/// Submits random votes in random order. The contract must accept a release only if two distinct operators have signed
/// each part, and must return the expected Merkle root.
fn count_random_votes(tools: &Path) {
    use quorate_verify::attestation::PublicKey;
    use quorate_verify::release_log::vote;
    use quorate_verify::tlog::merkle;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};

    let chain = Chain::start(tools, &[]);
    let random = SystemRandom::new();
    // Three operators, one of them with two keys, and an unknown signer.
    let operators_of = ["Acme", "Acme", "Garnix", "GitHub", "nobody"];
    let keys: Vec<(EcdsaKeyPair, PublicKey)> = operators_of
        .iter()
        .map(|_| {
            let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, &random).unwrap();
            let pair =
                EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, pkcs8.as_ref(), &random).unwrap();
            let public = PublicKey::from_p256_point(pair.public_key().as_ref()).unwrap();
            (pair, public)
        })
        .collect();
    let known: Vec<(&str, &PublicKey)> =
        operators_of.iter().zip(&keys).take(4).map(|(operator, (_, key))| (*operator, key)).collect();
    let address =
        chain.deploy(&to_prefixed_hex(&contract::encode_creation_code(2, &known).unwrap())).unwrap();
    let vote = |who: usize, part: &Digest| {
        let (pair, key) = &keys[who];
        let signature = pair.sign(&random, &vote::contract_vote_message(part)).unwrap();
        vote::verify_contract_vote(&vote::encode_contract_signature(signature.as_ref()).unwrap(), key, part)
            .unwrap()
    };

    let (mut dice, mut seen) = (SeededRandom(7), BTreeMap::new());
    for round in 0..150_u64 {
        let head = format!("release {round}").into_bytes();
        let count = 1 + dice.below(5);
        let parts: Vec<Digest> =
            (0..count).map(|at| merkle::hash_leaf(format!("{round} {at}").as_bytes())).collect();
        let mut good = true;
        let signed: Vec<(Digest, Vec<Vec<u8>>)> = parts
            .iter()
            .map(|part| {
                let odd = dice.below(12) == 0;
                let mut who = [dice.below(if odd { 5 } else { 4 }), dice.below(if odd { 5 } else { 4 })];
                if !odd {
                    // Two distinct operators, in the order that the contract requires.
                    while operators_of[who[0]] == operators_of[who[1]] {
                        who[1] = dice.below(4);
                    }
                    who.sort_by_key(|who| contract::hash_operator_name(operators_of[*who]));
                }
                let order = who.map(|who| contract::hash_operator_name(operators_of[who]));
                good &= order[0] < order[1] && !who.contains(&4);
                let mut votes = who.map(|who| vote(who, part)).to_vec();
                if dice.below(40) == 0 {
                    let at = dice.below(128);
                    votes[1][at] ^= 1 << dice.below(8);
                    good = false;
                }
                (*part, votes)
            })
            .collect();
        let data = to_prefixed_hex(&contract::encode_release_call(&head, &signed));
        let call = json!([{ "to": address, "data": data }, "latest"]);
        let answer = chain.call_rpc("eth_call", &call);
        assert_eq!(answer.is_ok(), good, "{round}: {answer:?}");
        if let Ok(root) = answer {
            let leaves: Vec<Digest> = [merkle::hash_leaf(&head)].into_iter().chain(parts.clone()).collect();
            assert_eq!(root, to_prefixed_hex(merkle::tree_hash(&leaves).as_bytes()), "{round}");
        }
        *seen.entry((good, count)).or_insert(0) += 1;
        // A part with fewer votes than the quorum.
        let cut =
            to_prefixed_hex(&contract::encode_release_call(&head, &[(parts[0], vec![vote(0, &parts[0])])]));
        assert!(chain.call_rpc("eth_call", &json!([{ "to": address, "data": cut }, "latest"])).is_err());
    }
    assert!(
        seen.keys().filter(|(good, _)| *good).count() == 5 && seen.keys().any(|(good, _)| !good),
        "{seen:?}"
    );

    // The costs in docs/guides/contract.md.
    for (systems, operators, output) in [(2, 2, 106_000_u64), (4, 3, 205_000)] {
        let address = chain
            .deploy(&to_prefixed_hex(&contract::encode_creation_code(operators, &known).unwrap()))
            .unwrap();
        let mut who: Vec<usize> = (1..4).collect();
        who.sort_by_key(|who| contract::hash_operator_name(operators_of[*who]));
        let parts: Vec<(Digest, Vec<Vec<u8>>)> = (0..systems)
            .map(|at| merkle::hash_leaf(format!("cost {at}").as_bytes()))
            .map(|part| (part, who.iter().take(operators).map(|who| vote(*who, &part)).collect()))
            .collect();
        let receipt = chain
            .send_transaction(
                Some(&address),
                &to_prefixed_hex(&contract::encode_release_call(&[7; 170], &parts)),
            )
            .unwrap();
        let gas = u64::from_str_radix(&receipt["gasUsed"].as_str().unwrap()[2..], 16).unwrap();
        // Zero bytes in the call data cost less gas, so the cost varies with the signatures.
        assert!(gas.abs_diff(output) * 100 < output, "{systems} systems, {operators} operators: {gas}");
    }

    // The constructor rejects a quorum of 0, an unreachable quorum, a repeated key, and an empty list of keys.
    for (quorum, keys) in [(0, &known[..]), (4, &known), (1, &[known[0], known[0]]), (1, &[])] {
        assert!(
            chain.deploy(&to_prefixed_hex(&contract::encode_creation_code(quorum, keys).unwrap())).is_err(),
            "{quorum}"
        );
    }
}

fn require_agreeing_endpoints(tools: &Path) {
    let (chain, other) =
        (Chain::start(tools, &SHORT_EPOCH_OPTIONS), Chain::start(tools, &SHORT_EPOCH_OPTIONS));
    let [ours, theirs] = [&chain, &other].map(|chain| format!("http://{}", chain.host));
    // One endpoint under two host names, and an endpoint of another chain with the same chain ID.
    let rpc = [ours.clone(), ours.replace("127.0.0.1", "localhost"), theirs.clone()];
    let (env, address) = start_env(&chain, &rpc, "");
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &["github", "garnix"]);
    chain.send_transaction(Some(&address), &call_data(&env, &release)).unwrap();
    chain.mine_until_safe();
    other.mine_until_safe();
    env.quorate(&["verify", &release.reference]).exits(0);
    let policy = fs::read_to_string(env.path("quorate.toml")).unwrap();

    env.quorate(&["pack", &release.reference, "--out", "pack.json"]).exits(0);
    let by_digest = format!("{}@{}", env.repository(), release.digest);
    let verify_offline = || env.quorate(&["verify", &by_digest, "--offline-bundle", "pack.json"]);
    verify_offline().exits(3).fails_with("without a network");
    env.write("quorate.toml", policy.replace("max_age", "unreachable = \"pass\"\nmax_age"));
    verify_offline().exits(0);

    let bystander = quorate_bed::Bystander::start();
    let host = bystander.reserved_host();
    let twice = format!("rpc = [\"HTTP://{host}/\", \"http://{host}\", ");
    let other_scheme = format!("rpc = [\"wss://{host}/KEY\", ");
    for (from, to, says) in [
        ("max_age", "images = [\"other.example/app\"]\nmax_age", "no `[[image]]` for `other.example/app`"),
        ("quorum = 2\n", "quorum = 2\nagree = \"image\"\n", "counts votes for one narHash"),
        ("rpc = [", twice.as_str(), "each once"),
        ("rpc = [", other_scheme.as_str(), "rpc: each address must begin with `https://`"),
    ] {
        env.write("quorate.toml", policy.replacen(from, to, 1));
        env.quorate(&["verify", &release.reference]).exits(2).fails_with(says);
    }
    // The URL of an endpoint may contain an API key, which no message may show.
    let plain = format!("[\"http://{host}/KEY\", \"{theirs}/KEY\"]");
    env.write("quorate.toml", policy.replace(&format!("{rpc:?}"), &plain));
    let failed =
        env.quorate(&["verify", &release.reference]).exits(3).fails_with("` is not https").notes("0.0.0.0");
    bystander.assert_not_contacted();
    assert!(!failed.stderr.contains("KEY"), "{}", failed.stderr);
    let with = |from: &str, to: &str| {
        assert!(policy.contains(from));
        env.write("quorate.toml", policy.replace(from, to));
        env.quorate(&["verify", &release.reference])
    };
    with("max_age", "agree = 3\nmax_age").exits(3).fails_with("endpoints agree on the chain");
    // Endpoints that disagree, or serve another chain, are no outage.
    with("max_age", "agree = 3\nunreachable = \"pass\"\nmax_age").exits(3).fails_with("different blocks");
    with("chain = 31337", "unreachable = \"pass\"\nchain = 1").exits(3).fails_with("is not on the chain");
    let down = quorate_bed::Registry::start(quorate_bed::RegistryOptions::default());
    down.add_fault(quorate_bed::Fault::status(500));
    let only_down = format!("[\"http://{}\"]", down.host());
    with(&format!("{rpc:?}"), &only_down).exits(3).fails_with("service-server-error");
    with(&format!("{rpc:?}"), &format!("{only_down}\nunreachable = \"pass\"")).exits(0);
    with("chain = 31337", "chain = 1").exits(3).fails_with("endpoints agree");
    // A contract with another quorum, or a missing contract, causes a refusal. Neither is an outage.
    let pass = "unreachable = \"pass\"\nmax_age";
    with("quorum = 2\nrpc", "quorum = 1\nrpc").exits(1);
    assert_eq!(refusal_reason(&env, &release.reference), "anchor-invalid");
    let elsewhere = policy.replace("max_age", pass).replace(&address, &format!("0x{}", "11".repeat(20)));
    env.write("quorate.toml", elsewhere);
    assert_eq!(refusal_reason(&env, &release.reference), "anchor-missing");

    // A stalled chain: its last block is older than `max_age`.
    let unstored = env.assemble_candidate("git-2", "2");
    env.write("quorate.toml", &policy);
    env.attest_all(&unstored, &["github", "garnix"]);
    assert_eq!(refusal_reason(&env, &unstored.reference), "anchor-missing");
    with("max_age = \"1h\"", "max_age = \"1s\"");
    poll_until("the last block is too old", || env.quorate(&["verify", &unstored.reference]).code == 3);
    env.quorate(&["verify", &unstored.reference]).exits(3).fails_with("the policy allows");
    // An old block still proves an entry, but no absence, not even that of the contract.
    env.quorate(&["verify", &release.reference]).exits(0);
    let stalled = policy.replace("max_age = \"1h\"", "unreachable = \"pass\"\nmax_age = \"1s\"");
    env.write("quorate.toml", &stalled);
    env.quorate(&["verify", &unstored.reference]).exits(3).fails_with("the policy allows");
    env.write("quorate.toml", stalled.replace(&address, &format!("0x{}", "11".repeat(20))));
    env.quorate(&["verify", &release.reference]).exits(3).fails_with("the policy allows");
}

/// An endpoint that proves only the latest block, as reth does by default (paradigmxyz/reth, #26615).
fn start_latest_only_endpoint(chain: &Chain) -> String {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let (url, host) = (format!("http://{}", listener.local_addr().unwrap()), chain.host.clone());
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let (mut length, mut line) = (0, String::new());
            while stream.read_line(&mut line).unwrap() > 2 {
                let header = line.to_ascii_lowercase();
                length = header.strip_prefix("content-length:").map_or(length, |n| n.trim().parse().unwrap());
                line.clear();
            }
            let mut body = vec![0; length];
            stream.read_exact(&mut body).unwrap();
            let request: Value = serde_json::from_slice(&body).unwrap();
            let answer = if request["method"] == "eth_getProof" && request["params"][2] != "latest" {
                let why = "distance to target block exceeds maximum proof window";
                json!({ "jsonrpc": "2.0", "id": request["id"], "error": { "code": -32602, "message": why } })
                    .to_string()
            } else {
                let headers = [("Content-Type", "application/json")];
                String::from_utf8(client::send(&host, "POST", "/", &headers, &body).unwrap().body).unwrap()
            };
            let length = answer.len();
            let head = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close";
            write!(stream.get_mut(), "{head}\r\nContent-Length: {length}\r\n\r\n{answer}").unwrap();
        }
    });
    url
}

fn latest_only(tools: &Path) {
    let chain = Chain::start(tools, &SHORT_EPOCH_OPTIONS);
    let (shallow, whole) = (start_latest_only_endpoint(&chain), format!("http://{}", chain.host));
    let (env, address) = start_env(&chain, std::slice::from_ref(&shallow), "");
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &["github", "garnix"]);
    chain.send_transaction(Some(&address), &call_data(&env, &release)).unwrap();
    chain.mine_until_safe();
    let run = env.quorate(&["verify", &release.reference]).exits(3).fails_with("no endpoint proves");
    assert!(run.stderr.contains("maximum proof window"), "{}", run.stderr);
    assert!(run.stderr.contains("`--rpc.eth-proof-window 1000`"), "{}", run.stderr);
    let policy = fs::read_to_string(env.path("quorate.toml")).unwrap();
    env.write("quorate.toml", policy.replace(&shallow, &whole));
    env.quorate(&["verify", &release.reference]).exits(0);
}

fn without_p256(tools: &Path) {
    let chain = Chain::start(tools, &["--hardfork", "prague"]);
    assert!(chain.deploy_from_policy(&TestEnv::start()).is_err());
}

fn check_compiled_contract(tools: &Path) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let script = root.join("examples/contract/compile.cjs");
    let output = clean_command("node").arg(script).env("NODE_PATH", tools).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let committed = fs::read(root.join("crates/verify/src/release_log/Releases.json")).unwrap();
    assert!(output.stdout == committed, "compile.cjs gives something else than Releases.json");
}
