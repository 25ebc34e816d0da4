//! The state of a blockchain, as several endpoints report it (Ethereum JSON-RPC).

use std::time::Duration;

use data_encoding::HEXLOWER;
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};
use url::Url;

use crate::anchor::contract::{
    EthereumBlock, ProvenContractState, encode_operator_call, release_storage_slot, verify_state_proof,
};
use crate::clock;
use crate::error::Error;
use crate::http::service::{RequestBody, ServiceClient, ServiceFailureKind};
use crate::oci::Digest;
use crate::policy::ContractRule;

/// The newest block that the chain is not expected to revert.
const SAFE: &str = "safe";
/// The most time for a request to an endpoint.
const MAX_REQUEST_TIME: Duration = Duration::from_secs(10);
/// A request to an endpoint may use this fraction of the time that is left for the run.
const TIME_SHARES: u32 = 4;
/// Once enough endpoints have answered, the others have this much time.
const WAIT_FOR_OTHERS: Duration = Duration::from_millis(500);
/// Longer error messages of an endpoint are cut off.
const MAX_MESSAGE_CHARS: usize = 300;

/// A recent block on which enough endpoints agree.
pub struct Settled<'a> {
    contract: &'a ContractRule,
    service: &'a ServiceClient,
    block: EthereumBlock,
    endpoints: Vec<&'a Url>,
}

impl<'a> Settled<'a> {
    /// Finds the newest block on which enough endpoints agree. With `enough`, it does not wait for all
    /// endpoints.
    ///
    /// # Errors
    /// When too few endpoints agree on a block.
    pub async fn now(
        service: &'a ServiceClient,
        contract: &'a ContractRule,
        enough: bool,
    ) -> Result<Self, Error> {
        let (block, endpoints) = agreed(service, contract, enough).await?;
        Ok(Self { contract, service, block, endpoints })
    }

    /// Checks that the block is not older than `max_age` in the policy.
    ///
    /// # Errors
    /// When the block is too old.
    pub fn young(&self) -> Result<(), Error> {
        let (age, most) =
            (clock::now().as_second().saturating_sub_unsigned(self.block.time), self.contract.max_age);
        if age <= most.as_secs() {
            return Ok(());
        }
        Err(Error::undecided(format!(
            "the last block that enough endpoints know is {age} s old, and the policy allows {most:#}"
        ))
        .hint(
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
    pub async fn proven(&self, roots: &[Digest]) -> Result<ProvenContractState, Error> {
        let address = shown(&self.contract.address);
        let slots: Vec<String> = roots.iter().map(|root| release_storage_slot(root).to_string()).collect();
        let asked = json!([address, slots, format!("{:#x}", self.block.number)]);
        let mut why = Vec::new();
        for endpoint in &self.endpoints {
            let answer = ask(self.service, endpoint, "eth_getProof", &asked).await;
            let verify = |answer| {
                verify_state_proof(self.contract, &self.block, roots, &answer)
                    .map_err(|why| Error::undecided(format!("{}: {why}", host(endpoint))))
            };
            match answer.and_then(verify) {
                Ok(proven) => return Ok(proven),
                Err(error) => why.push(error),
            }
        }
        Err(combine_failures(format!("no endpoint proves the state of the contract {address}"), &why).hint(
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
pub async fn operators(
    service: &ServiceClient,
    contract: &ContractRule,
    keys: &[Vec<u8>],
) -> Result<Vec<(Vec<u8>, Digest)>, Error> {
    let address = shown(&contract.address);
    let mut why = Vec::new();
    for url in &contract.rpc {
        let asked = keys.iter().map(async |key| {
            let call = json!([{ "to": address, "data": shown(&encode_operator_call(key)) }, "latest"]);
            let answer = ask(service, url, "eth_call", &call).await?;
            let operator = answer.as_str().and_then(|text| Digest::from_hex(text.strip_prefix("0x")?).ok());
            operator.map(|operator| (key.clone(), operator)).ok_or_else(|| {
                Error::undecided(format!("`{}` finds no such contract at {address}", host(url)))
            })
        });
        match join_all(asked).await.into_iter().collect::<Result<Vec<_>, Error>>() {
            Ok(known) => {
                return Ok(known
                    .into_iter()
                    .filter(|(_, operator)| operator.as_bytes() != &[0; 32])
                    .collect());
            }
            Err(error) => why.push(error.to_string()),
        }
    }
    Err(Error::undecided(format!("no endpoint returns the operators of the contract {address}"))
        .caused_by(why.join("; "))
        .hint("`quorate anchor contract` prints how to deploy the contract, and its address"))
}

/// The newest block that enough endpoints know, and the endpoints that agree on it.
async fn agreed<'a>(
    service: &ServiceClient,
    contract: &'a ContractRule,
    enough: bool,
) -> Result<(EthereumBlock, Vec<&'a Url>), Error> {
    let heads = contract.rpc.iter().map(async |url| {
        let chain = ask(service, url, "eth_chainId", &json!([])).await?;
        let chain = chain.as_str().and_then(|text| u64::from_str_radix(text.strip_prefix("0x")?, 16).ok());
        if chain != Some(contract.chain) {
            return Err(Error::undecided(format!("`{}` is not on the chain {}", host(url), contract.chain)));
        }
        block(service, url, SAFE).await.map(|block| (url, block))
    });
    let wanted = if enough { contract.agree } else { contract.rpc.len() };
    let (mut known, mut why) = answers_in_time(service, heads, wanted).await;
    let too_few = |count: usize, why: &[Error]| {
        let (agree, all) = (contract.agree, contract.rpc.len());
        let error =
            combine_failures(format!("{count} of {all} endpoints agree on the chain, and {agree} must"), why);
        error.hint("run the same command again, or name other endpoints in the policy (`rpc`)")
    };
    known.sort_by_key(|(_, block)| std::cmp::Reverse(block.number));
    // An endpoint that lags behind does not delay the others.
    let Some((_, last)) = known.get(contract.agree - 1) else { return Err(too_few(known.len(), &why)) };
    let at = last.number;
    let agreeing = known.iter().map(async |(url, head)| {
        let block =
            if head.number == at { head.clone() } else { block(service, url, &format!("{at:#x}")).await? };
        Ok((*url, block))
    });
    let (mut agreeing, failures) = answers_in_time(service, agreeing, known.len()).await;
    why.extend(failures);
    let count = |of: &EthereumBlock| agreeing.iter().filter(|(_, block)| block == of).count();
    let most = agreeing.iter().map(|(_, block)| (count(block), block)).max_by_key(|(count, _)| *count);
    match most.map(|(count, block)| (count, block.clone())) {
        Some((count, block)) if count >= contract.agree && block.number == at => {
            agreeing.retain(|(_, other)| *other == block);
            Ok((block, agreeing.into_iter().map(|(url, _)| url).collect()))
        }
        most => {
            let count = most.as_ref().map_or(0, |(count, _)| *count);
            if count < agreeing.len() || most.is_some_and(|(_, block)| block.number != at) {
                why.push(Error::undecided("the endpoints return different blocks"));
            }
            Err(too_few(count, &why))
        }
    }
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
async fn answers_in_time<T>(
    service: &ServiceClient,
    asked: impl Iterator<Item = impl Future<Output = Result<T, Error>>>,
    enough: usize,
) -> (Vec<T>, Vec<Error>) {
    let mut asked: FuturesUnordered<_> = asked.collect();
    let (mut known, mut why) = (Vec::new(), Vec::new());
    let mut end = Instant::now() + request_timeout(service);
    while let Ok(Some(answer)) = timeout_at(end, asked.next()).await {
        match answer {
            Ok(answer) => known.push(answer),
            Err(error) => why.push(error),
        }
        if known.len() == enough {
            end = end.min(Instant::now() + WAIT_FOR_OTHERS);
        }
    }
    if !asked.is_empty() {
        why.push(Error::outage(format!("{} did not answer in time", asked.len())));
    }
    (known, why)
}

/// The timeout of a request to an endpoint.
fn request_timeout(service: &ServiceClient) -> Duration {
    MAX_REQUEST_TIME.min(service.time_left() / TIME_SHARES)
}

async fn block(service: &ServiceClient, url: &Url, which: &str) -> Result<EthereumBlock, Error> {
    let answer = ask(service, url, "eth_getBlockByNumber", &json!([which, false])).await?;
    EthereumBlock::parse(&answer)
        .ok_or_else(|| ServiceFailureKind::Malformed.to_error(format!("`{}` returned no block", host(url))))
}

async fn ask(service: &ServiceClient, url: &Url, method: &str, parameters: &Value) -> Result<Value, Error> {
    let body = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": parameters });
    let body = RequestBody {
        content_type: "application/json",
        accept: "application/json",
        bytes: body.to_string().into(),
    };
    let late = || ServiceFailureKind::Timeout.to_error(format!("no answer from `{}` in time", host(url)));
    let answer = tokio::time::timeout(request_timeout(service), service.post_to_secret_url(url, &body));
    let answer = answer.await.map_err(|_| late())??;
    let mut read: Value = serde_json::from_slice(&answer.bytes).unwrap_or_default();
    let result = read.get_mut("result").map(Value::take).filter(|result| !result.is_null());
    result.ok_or_else(|| {
        let message = read.pointer("/error/message").and_then(Value::as_str).unwrap_or_default();
        let message: String = message.chars().filter(|c| !c.is_control()).take(MAX_MESSAGE_CHARS).collect();
        let why = format!("`{}` did not answer {method}", host(url));
        if message.is_empty() {
            ServiceFailureKind::from_status(answer.status).to_error(why)
        } else {
            Error::undecided(format!("{why}: {message}"))
        }
    })
}

/// Only the host is shown, because the path of a URL may contain an API key.
fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default()
}

/// Hex digits with the prefix `0x`.
pub fn shown(bytes: &[u8]) -> String {
    format!("0x{}", HEXLOWER.encode(bytes))
}
