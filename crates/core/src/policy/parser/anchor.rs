//! Parses `[[anchor]]`.

use serde::Deserialize;

use super::contract::Fields;
use super::error::{PolicyError, rule};
use crate::attestation::LogKey;
use crate::oci::pattern::RepositoryPattern;
use crate::oci::{Digest, Reference, Repository};
use crate::policy::model::{Anchor, Contract, Scope};
use crate::policy::moment::Age;
use crate::tlog::LogPolicy;

/// Separates the repository in a log's name from a suffix. The suffix allows several logs in one repository.
const NAME_SEPARATOR: char = '#';

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileAnchor {
    #[serde(default)]
    kind: Kind,
    log: Option<String>,
    max_age: Age,
    #[serde(default)]
    unreachable: Unreachable,
    images: Option<Vec<String>>,
    address: Option<String>,
    chain: Option<u64>,
    quorum: Option<usize>,
    rpc: Option<Vec<String>>,
    agree: Option<usize>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    #[default]
    Witness,
    Contract,
}

/// The result of reading an `[[anchor]]` table.
pub(super) enum ReadAnchor {
    Log(Anchor),
    Contract(Contract),
}

#[derive(Default, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Unreachable {
    #[default]
    Refuse,
    Pass,
}

impl FileAnchor {
    /// The name to show in messages.
    pub(super) fn name(&self) -> &str {
        self.log.as_ref().or(self.address.as_ref()).map_or("", String::as_str)
    }

    /// `read_file` returns the content of a file that the policy names.
    pub(super) fn read(
        self,
        place: &str,
        read: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<ReadAnchor, PolicyError> {
        let Self { kind, log, max_age, unreachable, images, address, chain, quorum, rpc, agree } = self;
        let fields = Fields { address, chain, quorum, rpc, agree };
        let images = images.unwrap_or_default().into_iter().map(|text| {
            RepositoryPattern::parse(&text).map_err(|why| rule(place, format!("images: {text:?}: {why}")))
        });
        let images = Scope(images.collect::<Result<_, _>>()?);
        let (max_age, may_be_missed) = (max_age.0, unreachable == Unreachable::Pass);
        match (kind, log, fields.any()) {
            (Kind::Contract, None, _) => {
                fields.read(place, max_age, may_be_missed, images).map(ReadAnchor::Contract)
            }
            (Kind::Contract, Some(_), _) => Err(rule(place, "log: not allowed with `kind = \"contract\"`")),
            (Kind::Witness, _, Some(field)) => {
                Err(rule(place, format!("{field}: only allowed with `kind = \"contract\"`")))
            }
            (Kind::Witness, None, None) => {
                Err(rule(place, "`log` is missing: it names the file with the log's key and witnesses"))
            }
            (Kind::Witness, Some(file), None) => {
                let (log, key, [place, next]) = read_log(place, &file, read)?;
                Ok(ReadAnchor::Log(Anchor { log, max_age, may_be_missed, images, key, place, next }))
            }
        }
    }
}

/// Reads the file of a log. Returns the log, its key, and the tags that store it.
fn read_log(
    place: &str,
    file: &str,
    mut read: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<(LogPolicy, LogKey, [Reference; 2]), PolicyError> {
    let refused = |why: String| rule(place, why);
    let bytes = read(file).map_err(refused)?;
    let text = String::from_utf8(bytes).map_err(|_| refused(format!("`{file}` is not text")))?;
    let log: LogPolicy = text.parse().map_err(|error| refused(format!("`{file}`: {error}")))?;
    let [key] = log.logs() else {
        return Err(refused(format!("`{file}` has several logs, but each `[[anchor]]` is for one log")));
    };
    if !log.asks_witnesses() {
        let why =
            "`quorum none` is not allowed: without witnesses, the log can show each client another history";
        return Err(refused(format!("`{file}`: {why}")));
    }
    let name = key.name();
    let repository: Repository =
        name.split(NAME_SEPARATOR).next().unwrap_or_default().parse().map_err(|error| {
            refused(format!(
                "the name of a log must begin with its repository, but `{name}` does not: {error}"
            ))
        })?;
    let stored_at = |what| {
        let tag = format!("sha256-{}.q-{what}", Digest::of(name.as_bytes()).hex());
        Ok::<_, PolicyError>(repository.at_tag(tag.parse().map_err(|error| refused(format!("{error}")))?))
    };
    let (key, places) = (key.clone(), [stored_at("log")?, stored_at("next")?]);
    Ok((log, key, places))
}
