//! Parses `[[anchor]]`.

use quorate_types::encoding::decode_text;
use quorate_types::fields;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Digest, Reference, Repository};
use serde::Deserialize;

use super::contract::RawContractFields;
use super::error::{PolicyError, table_error};
use crate::attestation::LogKey;
use crate::policy::model::time_values::PolicyDuration;
use crate::policy::model::{ContractRule, ReleaseLogRule, RepositoryScope};
use crate::tlog::LogPolicy;

/// Separates the repository in a log's name from a suffix. The suffix allows several logs in one repository.
const NAME_SEPARATOR: char = '#';

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an `[[anchor]]` table")]
pub(super) struct RawAnchor {
    #[serde(default)]
    kind: RawAnchorKind,
    log: Option<String>,
    max_age: PolicyDuration,
    #[serde(default)]
    unreachable: UnreachableAction,
    images: Option<Vec<String>>,
    address: Option<String>,
    #[serde(default, deserialize_with = "fields::parse_unsigned")]
    chain: Option<u64>,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    quorum: Option<usize>,
    rpc: Option<Vec<String>>,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    agree: Option<usize>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum RawAnchorKind {
    #[default]
    Witness,
    Contract,
}

/// The result of reading an `[[anchor]]` table.
pub(super) enum ParsedAnchor {
    Log(ReleaseLogRule),
    Contract(ContractRule),
}

#[derive(Default, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum UnreachableAction {
    #[default]
    Refuse,
    Pass,
}

impl RawAnchor {
    pub(super) fn log_file(&self) -> Option<&str> {
        self.log.as_deref()
    }

    /// The name to show in messages.
    pub(super) fn name(&self) -> &str {
        self.log.as_ref().or(self.address.as_ref()).map_or("", String::as_str)
    }

    /// `read_file` returns the content of a file that the policy names.
    pub(super) fn parse(
        self,
        table: &str,
        read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<ParsedAnchor, PolicyError> {
        let Self { kind, log, max_age, unreachable, images, address, chain, quorum, rpc, agree } = self;
        let fields = RawContractFields { address, chain, quorum, rpc, agree };

        let images = images.unwrap_or_default().into_iter().map(|text| {
            RepositoryPattern::parse(&text)
                .map_err(|problem| table_error(table, format!("images: {text:?}: {problem}")))
        });
        let images = RepositoryScope(images.collect::<Result<_, _>>()?);
        let max_age = max_age.0;
        let passes_if_unreachable = unreachable == UnreachableAction::Pass;

        match (kind, log, fields.first_set_field()) {
            (RawAnchorKind::Contract, None, _) => {
                fields.parse(table, max_age, passes_if_unreachable, images).map(ParsedAnchor::Contract)
            }
            (RawAnchorKind::Contract, Some(_), _) => {
                Err(table_error(table, "log: not allowed with `kind = \"contract\"`"))
            }
            (RawAnchorKind::Witness, _, Some(field)) => {
                Err(table_error(table, format!("{field}: only allowed with `kind = \"contract\"`")))
            }
            (RawAnchorKind::Witness, None, None) => Err(table_error(
                table,
                "`log` is missing: it names the file with the log's key and witnesses",
            )),
            (RawAnchorKind::Witness, Some(file), None) => {
                let (log, key, [reference, pending_reference]) = read_log_policy(table, &file, read_file)?;
                Ok(ParsedAnchor::Log(ReleaseLogRule {
                    log,
                    max_age,
                    may_be_missed: passes_if_unreachable,
                    images,
                    key,
                    reference,
                    pending_reference,
                }))
            }
        }
    }
}

/// Reads the file of a log. Returns the log, its key, and the tags that store it.
fn read_log_policy(
    table: &str,
    file: &str,
    mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<(LogPolicy, LogKey, [Reference; 2]), PolicyError> {
    let to_error = |problem: String| table_error(table, problem);
    let bytes = read_file(file).map_err(to_error)?;
    let text =
        decode_text(&bytes).into_intact().map_err(|why| to_error(format!("`{file}` is not text: {why}")))?;
    let log: LogPolicy = text.parse().map_err(|error| to_error(format!("`{file}`: {error}")))?;

    let [key] = log.logs() else {
        return Err(to_error(format!("`{file}` has several logs, but each `[[anchor]]` is for one log")));
    };
    if !log.requires_witnesses() {
        let problem =
            "`quorum none` is not allowed: without witnesses, the log can show each client another history";
        return Err(to_error(format!("`{file}`: {problem}")));
    }

    let name = key.name();
    let repository: Repository =
        name.split(NAME_SEPARATOR).next().unwrap_or_default().parse().map_err(|error| {
            to_error(format!(
                "the name of a log must begin with its repository, but `{name}` does not: {error}"
            ))
        })?;

    let storage_reference = |suffix| {
        let tag = format!("sha256-{}.q-{suffix}", Digest::of(name.as_bytes()).to_hex());
        Ok::<_, PolicyError>(repository.at_tag(tag.parse().map_err(|error| to_error(format!("{error}")))?))
    };
    let references = [storage_reference("log")?, storage_reference("next")?];
    let key = key.clone();
    Ok((log, key, references))
}
