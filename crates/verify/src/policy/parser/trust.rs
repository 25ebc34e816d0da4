//! Parses `[trust.NAME]`.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use quorate_types::encoding::decode_text;
use quorate_types::fields;
use serde::Deserialize;

use super::error::{PolicyError, check_text, table_error};
use crate::attestation::{LogOperators, TransparencyRequirement, Witness, WitnessQuorum};
use crate::policy::model::{TransparencyLevel, TrustRule, TrustedRootSource};

/// The maximum number of logs that a signature must be in.
const MAX_LOGS: usize = 8;
/// The maximum length of the name of a log or an operator.
const MAX_NAME_BYTES: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a `[trust.NAME]` table")]
pub(super) struct RawTrust {
    trusted_root: Option<String>,
    tuf: Option<String>,
    tuf_root: Option<String>,
    #[serde(default)]
    transparency: TransparencyLevel,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    logs: Option<NonZeroUsize>,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    operators: Option<NonZeroUsize>,
    log_operators: Option<BTreeMap<String, String>>,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    witnesses: Option<NonZeroUsize>,
    witness_keys: Option<Vec<String>>,
}

impl RawTrust {
    pub(super) fn root_file(&self) -> Option<&str> {
        self.trusted_root.as_deref().or(self.tuf_root.as_deref())
    }

    /// `read_file` returns the content of a file that the policy names.
    pub(super) fn parse(
        self,
        table: &str,
        mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<TrustRule, PolicyError> {
        let mut load = |path: &str| read_file(path).map_err(|problem| table_error(table, problem));
        let source = match (self.trusted_root, self.tuf.as_deref(), self.tuf_root) {
            (None, None, None) => TrustedRootSource::Given,
            (Some(path), None, None) => {
                let json = decode_text(&load(&path)?).into_intact();
                let json = json.map_err(|why| table_error(table, format!("`{path}` is not text: {why}")))?;
                TrustedRootSource::Json(json.into_bytes())
            }
            (None, Some("public-good"), None) => TrustedRootSource::PublicGood,
            (None, Some("staging"), None) => TrustedRootSource::Staging,
            (None, Some(url), Some(path)) if url.starts_with("https://") || url.starts_with("http://") => {
                TrustedRootSource::Tuf { url: url.to_owned(), root: load(&path)? }
            }
            _ => {
                return Err(table_error(
                    table,
                    "set only one of `trusted_root`, `tuf = \"public-good\"`, `tuf = \"staging\"`, and `tuf` with an \
                     address and `tuf_root`",
                ));
            }
        };

        let keys = self.witness_keys.as_deref();
        let rekor_field = if self.logs.is_some() {
            Some("logs")
        } else if self.operators.is_some() || self.log_operators.is_some() {
            Some("operators")
        } else if self.witnesses.is_some() || keys.is_some() {
            Some("witnesses")
        } else {
            None
        };

        let only_v2 = matches!(self.transparency, TransparencyLevel::RekorV2);
        let transparency = match (self.transparency, rekor_field) {
            (TransparencyLevel::Rekor | TransparencyLevel::RekorV2, _) => {
                // Each operator needs a log of its own, so the larger number counts. The default is one log.
                let logs = self.logs.max(self.operators).unwrap_or(NonZeroUsize::MIN);
                if logs.get() > MAX_LOGS {
                    let field = if self.logs == Some(logs) { "logs" } else { "operators" };
                    return Err(table_error(
                        table,
                        format!("{field}: a bundle has at most {MAX_LOGS} log entries"),
                    ));
                }
                let witnesses = parse_witness_quorum(self.witnesses, keys)
                    .map_err(|problem| table_error(table, problem))?;
                TransparencyRequirement::Rekor { logs, witnesses }
            }
            (_, Some(field)) => {
                return Err(table_error(
                    table,
                    format!("{field}: only allowed with `transparency = \"rekor\"` or `\"rekor-v2\"`"),
                ));
            }
            (TransparencyLevel::Timestamp, None) => TransparencyRequirement::Timestamp,
            (TransparencyLevel::None, None) => TransparencyRequirement::None,
        };

        let operators = parse_log_operators(table, self.operators, self.log_operators)?;
        Ok(TrustRule { source, transparency, operators, only_v2 })
    }
}

fn parse_log_operators(
    table: &str,
    required_count: Option<NonZeroUsize>,
    operator_by_log: Option<BTreeMap<String, String>>,
) -> Result<LogOperators, PolicyError> {
    let required_count = match (required_count, &operator_by_log) {
        (None, None) => return Ok(LogOperators::default()),
        // A policy that names operators expects that they count.
        (None, Some(_)) => {
            return Err(table_error(
                table,
                "`log_operators` has no effect without `operators`, the number of operators that is required",
            ));
        }
        (Some(wanted), _) => wanted.get(),
    };

    let operator_by_log = operator_by_log.unwrap_or_default();
    for (log, operator) in &operator_by_log {
        check_text(table, "log_operators", log, MAX_NAME_BYTES)?;
        check_text(table, "log_operators", operator, MAX_NAME_BYTES)?;
    }

    Ok(LogOperators::new(required_count, operator_by_log))
}

fn parse_witness_quorum(
    required_count: Option<NonZeroUsize>,
    keys: Option<&[String]>,
) -> Result<WitnessQuorum, String> {
    match (required_count, keys) {
        (None, None) => Ok(WitnessQuorum::default()),
        (None, _) | (_, None) => Err("`witnesses` and `witness_keys` must be set together".to_owned()),
        (Some(required_count), Some(keys)) => {
            let known = keys.iter().map(|key| key.parse::<Witness>());
            let known = known.collect::<Result<_, _>>().map_err(|error| format!("witness_keys: {error}"))?;
            WitnessQuorum::new(required_count, known).map_err(|error| format!("witnesses: {error}"))
        }
    }
}
