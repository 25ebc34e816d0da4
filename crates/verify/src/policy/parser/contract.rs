//! Parses `[[anchor]]` with `kind = "contract"`.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use url::Url;

use super::error::{PolicyError, table_error};
use crate::policy::model::{ContractRule, RepositoryScope};

/// The maximum number of RPC addresses.
const MAX_RPC_ADDRESSES: usize = 16;

/// The fields that only a contract has.
#[derive(Default)]
pub(super) struct RawContractFields {
    pub address: Option<String>,
    pub chain: Option<u64>,
    pub quorum: Option<usize>,
    pub rpc: Option<Vec<String>>,
    pub agree: Option<usize>,
}

impl RawContractFields {
    /// The name of a field that is set, if any.
    pub(super) fn first_set_field(&self) -> Option<&'static str> {
        let Self { address, chain, quorum, rpc, agree } = self;
        let fields = [
            ("address", address.is_some()),
            ("chain", chain.is_some()),
            ("quorum", quorum.is_some()),
            ("rpc", rpc.is_some()),
            ("agree", agree.is_some()),
        ];
        fields.into_iter().find_map(|(name, is_there)| is_there.then_some(name))
    }

    pub(super) fn parse(
        self,
        table: &str,
        max_age: SignedDuration,
        passes_if_unreachable: bool,
        images: RepositoryScope,
    ) -> Result<ContractRule, PolicyError> {
        if !cfg!(feature = "anchor-evm") {
            let problem =
                "this build of quorate does not support contracts; build it with `--features anchor-evm`";
            return Err(table_error(table, problem));
        }

        let missing_field_error = |name: &str| table_error(table, format!("a contract needs `{name}`"));
        let rpc = self.rpc.filter(|rpc| !rpc.is_empty()).ok_or_else(|| missing_field_error("rpc"))?;
        let rpc = parse_rpc_addresses(table, &rpc)?;

        let majority = rpc.len() / 2 + 1;
        let agree = self.agree.unwrap_or(majority);
        if agree == 0 || agree > rpc.len() {
            return Err(table_error(
                table,
                format!(
                    "agree: it is {agree}, but must be between 1 and the number of addresses in `rpc`, {}",
                    rpc.len()
                ),
            ));
        }

        let quorum = self.quorum.filter(|quorum| *quorum > 0).ok_or_else(|| missing_field_error("quorum"))?;
        let address = self.address.ok_or_else(|| missing_field_error("address"))?;
        let address = parse_contract_address(table, &address)?;
        let chain = self.chain.ok_or_else(|| missing_field_error("chain"))?;

        Ok(ContractRule {
            address,
            chain,
            quorum,
            rpc,
            agree,
            max_age,
            may_be_missed: passes_if_unreachable,
            images,
        })
    }
}

fn parse_rpc_addresses(table: &str, addresses: &[String]) -> Result<Vec<Url>, PolicyError> {
    let mut rpc = Vec::new();
    for text in addresses {
        let url = Url::parse(text.trim()).ok().filter(|url| matches!(url.scheme(), "https" | "http"));
        // The URL may contain an API key, so the message does not show it.
        rpc.push(url.ok_or_else(|| table_error(table, "rpc: each address must begin with `https://`"))?);
    }

    let distinct: BTreeSet<&str> = rpc.iter().map(|url| url.as_str().trim_end_matches('/')).collect();
    if distinct.len() < rpc.len() || rpc.len() > MAX_RPC_ADDRESSES {
        return Err(table_error(
            table,
            format!("rpc: list at most {MAX_RPC_ADDRESSES} addresses, each once"),
        ));
    }

    Ok(rpc)
}

fn parse_contract_address(table: &str, text: &str) -> Result<[u8; 20], PolicyError> {
    let hex = text.strip_prefix("0x").unwrap_or(text).to_ascii_lowercase();
    let decoded = data_encoding::HEXLOWER.decode(hex.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
    decoded.ok_or_else(|| table_error(table, format!("address: {text:?} is not `0x` and 40 hex digits")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of three endpoints must agree, or the error.
    fn parse_agree(agree: Option<usize>) -> Result<usize, String> {
        let fields = RawContractFields {
            address: Some("07".repeat(20)),
            chain: Some(1),
            quorum: Some(2),
            rpc: Some(["a", "b", "c"].map(|host| format!("https://{host}.example")).into()),
            agree,
        };
        let rule = fields.parse("anchor", SignedDuration::from_hours(1), false, RepositoryScope(Vec::new()));
        rule.map(|rule| rule.agree).map_err(|error| error.to_string())
    }

    #[test]
    fn only_a_build_with_the_feature_accepts_a_contract() {
        let result = parse_agree(None);
        if cfg!(feature = "anchor-evm") {
            assert_eq!(result, Ok(2));
        } else {
            assert!(result.unwrap_err().contains("--features anchor-evm"));
        }
    }

    #[test]
    #[cfg(feature = "anchor-evm")]
    fn between_one_and_all_endpoints_must_agree() {
        for agree in [1, 3] {
            assert_eq!(parse_agree(Some(agree)), Ok(agree));
        }
        for agree in [0, 4] {
            assert!(parse_agree(Some(agree)).unwrap_err().contains("must be between 1 and"));
        }
    }
}
