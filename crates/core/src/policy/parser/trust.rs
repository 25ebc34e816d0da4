//! Parses `[trust.NAME]`.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use serde::Deserialize;

use super::error::{PolicyError, rule, text};
use crate::attestation::{Operators, Transparency, Witness, Witnesses};
use crate::policy::model::{TrustRule, TrustSource};

/// The maximum number of logs that a signature must be in.
const MAX_LOGS: usize = 8;
/// The maximum length of the name of a log or an operator.
const MAX_NAME_BYTES: usize = 200;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileTrust {
    trusted_root: Option<String>,
    tuf: Option<String>,
    tuf_root: Option<String>,
    #[serde(default)]
    transparency: FileTransparency,
    logs: Option<NonZeroUsize>,
    operators: Option<NonZeroUsize>,
    log_operators: Option<BTreeMap<String, String>>,
    witnesses: Option<NonZeroUsize>,
    witness_keys: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum FileTransparency {
    #[default]
    Rekor,
    #[serde(rename = "rekor-v2")]
    RekorV2,
    Timestamp,
    None,
}

impl FileTrust {
    /// `read_file` returns the content of a file that the policy names.
    pub(super) fn read(
        self,
        place: &str,
        mut read: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<TrustRule, PolicyError> {
        let mut file = |path: &str| read(path).map_err(|why| rule(place, why));
        let source = match (self.trusted_root, self.tuf.as_deref(), self.tuf_root) {
            (None, None, None) => TrustSource::Given,
            (Some(path), None, None) => TrustSource::Json(file(&path)?),
            (None, Some("public-good"), None) => TrustSource::PublicGood,
            (None, Some("staging"), None) => TrustSource::Staging,
            (None, Some(url), Some(path)) if url.starts_with("https://") || url.starts_with("http://") => {
                TrustSource::Tuf { url: url.to_owned(), root: file(&path)? }
            }
            _ => {
                return Err(rule(
                    place,
                    "set only one of `trusted_root`, `tuf = \"public-good\"`, `tuf = \"staging\"`, and `tuf` with an \
                     address and `tuf_root`",
                ));
            }
        };
        let keys = self.witness_keys.as_deref();
        let has_witnesses = self.witnesses.is_some() || keys.is_some();
        let has_operators = self.operators.is_some() || self.log_operators.is_some();
        let rekor_field = self
            .logs
            .map(|_| "logs")
            .or(has_operators.then_some("operators"))
            .or(has_witnesses.then_some("witnesses"));
        let only_v2 = matches!(self.transparency, FileTransparency::RekorV2);
        let transparency = match (self.transparency, rekor_field) {
            (FileTransparency::Rekor | FileTransparency::RekorV2, _) => {
                // That many operators have at least as many logs.
                let logs = self.logs.max(self.operators).unwrap_or(NonZeroUsize::MIN);
                if logs.get() > MAX_LOGS {
                    return Err(rule(place, format!("logs: a bundle has at most {MAX_LOGS} log entries")));
                }
                let witnesses = witnesses(self.witnesses, keys).map_err(|why| rule(place, why))?;
                Transparency::Rekor { logs, witnesses }
            }
            (_, Some(field)) => {
                return Err(rule(
                    place,
                    format!("{field}: only allowed with `transparency = \"rekor\"` or `\"rekor-v2\"`"),
                ));
            }
            (FileTransparency::Timestamp, None) => Transparency::Timestamp,
            (FileTransparency::None, None) => Transparency::None,
        };
        let operators = operators(place, self.operators, self.log_operators)?;
        Ok(TrustRule { source, transparency, operators, only_v2 })
    }
}

fn operators(
    place: &str,
    wanted: Option<NonZeroUsize>,
    named: Option<BTreeMap<String, String>>,
) -> Result<Operators, PolicyError> {
    let wanted = match (wanted, &named) {
        (None, None) => return Ok(Operators::default()),
        // A policy that names operators expects that they count.
        (None, Some(_)) => {
            return Err(rule(
                place,
                "`log_operators` has no effect without `operators`, the number of operators that is required",
            ));
        }
        (Some(wanted), _) => wanted.get(),
    };
    if wanted > MAX_LOGS {
        return Err(rule(place, format!("operators: a bundle has at most {MAX_LOGS} log entries")));
    }
    let named = named.unwrap_or_default();
    for (log, operator) in &named {
        text(place, "log_operators", log, MAX_NAME_BYTES)?;
        text(place, "log_operators", operator, MAX_NAME_BYTES)?;
    }
    Ok(Operators::new(wanted, named))
}

fn witnesses(wanted: Option<NonZeroUsize>, keys: Option<&[String]>) -> Result<Witnesses, String> {
    match (wanted, keys) {
        (None, None) => Ok(Witnesses::default()),
        (None, _) | (_, None) => Err("`witnesses` and `witness_keys` must be set together".to_owned()),
        (Some(wanted), Some(keys)) => {
            let known = keys.iter().map(|key| key.parse::<Witness>());
            let known = known.collect::<Result<_, _>>().map_err(|error| format!("witness_keys: {error}"))?;
            Witnesses::new(wanted, known).map_err(|error| format!("witnesses: {error}"))
        }
    }
}
