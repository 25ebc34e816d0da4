//! The state of a blockchain, as several endpoints report it (Ethereum JSON-RPC).

use std::time::Duration;

use data_encoding::HEXLOWER;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::policy::ContractRule;
use quorate_verify::release_log::contract::{
    EthereumBlock, ProvenContractState, encode_operator_call, release_storage_slot, verify_state_proof,
};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use crate::http::SecretUrl;
use crate::http::service::{RequestBody, ServiceClient, ServiceFailureKind};

/// The newest block that the chain is not expected to revert.
const SAFE_BLOCK_TAG: &str = "safe";
/// The most time for a request to an endpoint.
const MAX_REQUEST_TIME: Duration = Duration::from_secs(10);
/// A request to an endpoint may use this fraction of the time that is left for the run.
const TIME_LEFT_DIVISOR: u32 = 4;
/// Once enough endpoints have answered, the others have this much time.
const WAIT_FOR_SLOW_ENDPOINTS: Duration = Duration::from_millis(500);
/// Longer error messages of an endpoint are cut off.
const MAX_MESSAGE_CHARS: usize = 300;

/// The newest safe block on which enough endpoints agree.
pub struct AgreedBlock<'a> {
    contract: &'a ContractRule,
    service: &'a ServiceClient,
    block: EthereumBlock,
    endpoints: Vec<SecretUrl>,
}

impl<'a> AgreedBlock<'a> {
    /// Finds the newest block on which enough endpoints agree. With `stop_at_quorum`, it does not wait for all
    /// endpoints.
    ///
    /// # Errors
    /// When too few endpoints agree on a block.
    pub async fn fetch_newest(
        service: &'a ServiceClient,
        contract: &'a ContractRule,
        stop_at_quorum: bool,
    ) -> Result<Self, Error> {
        let (block, endpoints) = fetch_agreed_block(service, contract, stop_at_quorum).await?;
        Ok(Self { contract, service, block, endpoints })
    }

    /// Checks that the block is not older than `max_age` in the policy.
    ///
    /// # Errors
    /// When the block is too old.
    pub fn check_age(&self) -> Result<(), Error> {
        let age = clock::now().as_second().saturating_sub_unsigned(self.block.time);
        let max_age = self.contract.max_age;
        if age <= max_age.as_secs() {
            return Ok(());
        }

        Err(Error::undecided(format!(
            "the last block that enough endpoints know is {age} s old, and the policy allows {max_age:#}"
        ))
        .hint_policy_change(
            "the chain has stopped, or the endpoints lag behind: try other endpoints (`rpc` in the policy)",
        ))
    }

    /// The number of the block.
    pub fn number(&self) -> u64 {
        self.block.number
    }

    /// The proven state of the contract for these releases.
    ///
    /// # Errors
    /// When no endpoint returns a valid proof.
    pub async fn fetch_proven_state(&self, roots: &[Digest]) -> Result<ProvenContractState, Error> {
        let address = to_prefixed_hex(&self.contract.address);
        let slots: Vec<String> = roots.iter().map(|root| release_storage_slot(root).to_string()).collect();
        let parameters = json!([address, slots, format!("{:#x}", self.block.number)]);

        let mut failures = Vec::new();
        for endpoint in &self.endpoints {
            let answer = call_json_rpc(self.service, endpoint, "eth_getProof", &parameters).await;
            let verify = |answer| {
                verify_state_proof(self.contract, &self.block, roots, &answer)
                    .map_err(|why| Error::undecided(format!("{endpoint}: {why}")))
            };
            match answer.and_then(verify) {
                Ok(proven) => return Ok(proven),
                Err(error) => failures.push(error),
            }
        }

        Err(combine_failures(format!("no endpoint proves the state of the contract {address}"), &failures)
            .hint_policy_change(
                "endpoints must support `eth_getProof` for `safe` blocks, which reth does only with \
                 `--rpc.eth-proof-window 1000`: try others (`rpc` in the policy)",
            ))
    }
}

/// The identifiers of the operators to which the contract assigns these keys. Keys that the contract does not
/// know are left out.
///
/// # Errors
/// When no endpoint answers.
pub async fn fetch_key_operators(
    service: &ServiceClient,
    contract: &ContractRule,
    keys: &[Vec<u8>],
) -> Result<Vec<(Vec<u8>, Digest)>, Error> {
    /// The answer of the contract for a key that it does not know.
    const NO_OPERATOR: [u8; 32] = [0; 32];

    let address = to_prefixed_hex(&contract.address);
    let mut failures = Vec::new();
    for url in &list_endpoints(contract) {
        let requests = keys.iter().map(async |key| {
            let call =
                json!([{ "to": address, "data": to_prefixed_hex(&encode_operator_call(key)) }, "latest"]);
            let answer = call_json_rpc(service, url, "eth_call", &call).await?;
            let operator = answer.as_str().and_then(|text| Digest::from_hex(text.strip_prefix("0x")?).ok());
            operator
                .map(|operator| (key.clone(), operator))
                .ok_or_else(|| Error::undecided(format!("`{url}` finds no such contract at {address}")))
        });

        match join_all(requests).await.into_iter().collect::<Result<Vec<_>, Error>>() {
            Ok(known) => {
                return Ok(known
                    .into_iter()
                    .filter(|(_, operator)| operator.as_bytes() != &NO_OPERATOR)
                    .collect());
            }
            Err(error) => failures.push(error.to_string()),
        }
    }

    Err(Error::undecided(format!("no endpoint returns the operators of the contract {address}"))
        .caused_by(failures.join("; "))
        .hint("`quorate anchor contract` prints how to deploy the contract, and its address"))
}

/// The newest block that enough endpoints know, and the endpoints that agree on it.
async fn fetch_agreed_block(
    service: &ServiceClient,
    contract: &ContractRule,
    stop_at_quorum: bool,
) -> Result<(EthereumBlock, Vec<SecretUrl>), Error> {
    let endpoints = list_endpoints(contract);
    let heads = endpoints.iter().map(async |url| {
        check_chain_id(service, url, contract).await?;
        fetch_block(service, url, SAFE_BLOCK_TAG).await.map(|block| (url, block))
    });
    let needed_answers = if stop_at_quorum { contract.agree } else { contract.rpc.len() };
    let (mut latest_blocks, mut failures) = collect_answers_in_time(service, heads, needed_answers).await;

    let too_few = |count: usize, causes: &[Error]| {
        let agree = contract.agree;
        let all = contract.rpc.len();
        let error = combine_failures(
            format!("{count} of {all} endpoints agree on the chain, and {agree} must"),
            causes,
        );
        error.hint_policy_change("run the same command again, or name other endpoints in the policy (`rpc`)")
    };

    latest_blocks.sort_by_key(|(_, block)| std::cmp::Reverse(block.number));
    // An endpoint that lags behind does not delay the others.
    let Some((_, newest_common)) = latest_blocks.get(contract.agree - 1) else {
        return Err(too_few(latest_blocks.len(), &failures));
    };
    let block_number = newest_common.number;

    let requests = latest_blocks.iter().map(async |(url, head)| {
        let block = if head.number == block_number {
            head.clone()
        } else {
            fetch_block(service, url, &format!("{block_number:#x}")).await?
        };
        Ok((*url, block))
    });
    let (mut answers, block_failures) = collect_answers_in_time(service, requests, latest_blocks.len()).await;
    failures.extend(block_failures);

    let count = |of: &EthereumBlock| answers.iter().filter(|(_, block)| block == of).count();
    let majority = answers.iter().map(|(_, block)| (count(block), block)).max_by_key(|(count, _)| *count);
    match majority.map(|(count, block)| (count, block.clone())) {
        Some((count, block)) if count >= contract.agree && block.number == block_number => {
            answers.retain(|(_, other)| *other == block);
            Ok((block, answers.into_iter().map(|(url, _)| url.clone()).collect()))
        }
        majority => {
            let count = majority.as_ref().map_or(0, |(count, _)| *count);
            if count < answers.len() || majority.is_some_and(|(_, block)| block.number != block_number) {
                failures.push(Error::undecided("the endpoints return different blocks"));
            }
            Err(too_few(count, &failures))
        }
    }
}

async fn check_chain_id(
    service: &ServiceClient,
    url: &SecretUrl,
    contract: &ContractRule,
) -> Result<(), Error> {
    let chain = call_json_rpc(service, url, "eth_chainId", &json!([])).await?;
    let chain = chain.as_str().and_then(|text| u64::from_str_radix(text.strip_prefix("0x")?, 16).ok());

    if chain != Some(contract.chain) {
        return Err(Error::undecided(format!("`{url}` is not on the chain {}", contract.chain)));
    }
    Ok(())
}

/// An error with the failures of the endpoints as its cause. It is an outage only if each of these failures is.
fn combine_failures(message: String, failures: &[Error]) -> Error {
    let is_outage = !failures.is_empty() && failures.iter().all(Error::is_outage);
    let error = if is_outage { Error::outage(message) } else { Error::undecided(message) };
    let causes: Vec<String> = failures.iter().map(ToString::to_string).collect();
    if causes.is_empty() { error } else { error.caused_by(causes.join("; ")) }
}

/// The answers that arrive in time, and the reasons for missing ones. After `enough` answers, it only waits a
/// little longer.
async fn collect_answers_in_time<T>(
    service: &ServiceClient,
    requests: impl Iterator<Item = impl Future<Output = Result<T, Error>>>,
    enough: usize,
) -> (Vec<T>, Vec<Error>) {
    let mut pending: FuturesUnordered<_> = requests.collect();
    let mut answers = Vec::new();
    let mut failures = Vec::new();

    let mut deadline = Instant::now() + request_timeout(service);
    while let Ok(Some(answer)) = timeout_at(deadline, pending.next()).await {
        match answer {
            Ok(answer) => answers.push(answer),
            Err(error) => failures.push(error),
        }
        if answers.len() == enough {
            deadline = deadline.min(Instant::now() + WAIT_FOR_SLOW_ENDPOINTS);
        }
    }

    if !pending.is_empty() {
        failures.push(Error::outage(format!("{} did not answer in time", pending.len())));
    }
    (answers, failures)
}

/// The timeout of a request to an endpoint.
fn request_timeout(service: &ServiceClient) -> Duration {
    MAX_REQUEST_TIME.min(service.time_left() / TIME_LEFT_DIVISOR)
}

async fn fetch_block(
    service: &ServiceClient,
    url: &SecretUrl,
    tag_or_number: &str,
) -> Result<EthereumBlock, Error> {
    let answer = call_json_rpc(service, url, "eth_getBlockByNumber", &json!([tag_or_number, false])).await?;
    EthereumBlock::parse(&answer)
        .ok_or_else(|| ServiceFailureKind::Malformed.to_error(format!("`{url}` returned no block")))
}

async fn call_json_rpc(
    service: &ServiceClient,
    url: &SecretUrl,
    method: &str,
    parameters: &Value,
) -> Result<Value, Error> {
    let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": parameters });
    let body = RequestBody {
        content_type: "application/json",
        accept: "application/json",
        bytes: body.to_string().into(),
    };

    let timeout_error = || ServiceFailureKind::Timeout.to_error(format!("no answer from `{url}` in time"));
    let answer = tokio::time::timeout(request_timeout(service), service.post_over_https(url, &body));
    let answer = answer.await.map_err(|_| timeout_error())??;

    let mut document: Value = serde_json::from_slice(&answer.bytes).unwrap_or_default();
    let result = document.get_mut("result").map(Value::take).filter(|result| !result.is_null());
    result.ok_or_else(|| {
        let message = document.pointer("/error/message").and_then(Value::as_str).unwrap_or_default();
        let message: String = message.chars().filter(|c| !c.is_control()).take(MAX_MESSAGE_CHARS).collect();
        let why = format!("`{url}` did not answer {method}");
        if message.is_empty() {
            ServiceFailureKind::from_status(answer.status).to_error(why)
        } else {
            Error::undecided(format!("{why}: {}", url.hide_in(&message)))
        }
    })
}

/// The address of an endpoint may contain an API key.
fn list_endpoints(contract: &ContractRule) -> Vec<SecretUrl> {
    contract.rpc.iter().cloned().map(SecretUrl::from).collect()
}

/// Hex digits with the prefix `0x`.
pub fn to_prefixed_hex(bytes: &[u8]) -> String {
    format!("0x{}", HEXLOWER.encode(bytes))
}
