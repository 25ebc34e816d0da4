//! Deserializers for fields that people write. Serde's own errors name Rust types, such as `u32`.
//!
//! These functions only choose the message. The type of the field determines which values are accepted.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::num::NonZeroU32;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// Reads a number that may be 0.
///
/// # Errors
/// If the value does not fit `T`.
pub fn parse_unsigned<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    T::deserialize(value).map_err(|_| D::Error::custom("expected a whole number, 0 or more, without quotes"))
}

/// Reads a count or the version of a format.
///
/// # Errors
/// If the value does not fit `T`.
pub fn parse_positive<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    T::deserialize(value)
        .map_err(|_| D::Error::custom("expected a small whole number above 0, without quotes"))
}

/// Reads a table such as `{ staging = 1, production = 2 }`.
///
/// # Errors
/// If a value is not a number above 0.
pub fn parse_quorums<'de, D: Deserializer<'de>>(
    value: D,
) -> Result<Option<BTreeMap<String, NonZeroU32>>, D::Error> {
    #[derive(Deserialize)]
    struct Quorum(#[serde(deserialize_with = "parse_positive")] NonZeroU32);

    let quorums = BTreeMap::<String, Quorum>::deserialize(value)?;
    Ok(Some(quorums.into_iter().map(|(name, quorum)| (name, quorum.0)).collect()))
}

/// Reads a table of TOML that can be repeated.
///
/// # Errors
/// If it has only one pair of brackets, or does not fit `T`.
pub fn parse_tables<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Vec<T>, D::Error> {
    value.deserialize_seq(TablesVisitor(PhantomData))
}

/// Like [`parse_tables`], for a field whose absence differs from an empty list.
///
/// # Errors
/// As [`parse_tables`].
pub fn parse_optional_tables<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    value: D,
) -> Result<Option<Vec<T>>, D::Error> {
    parse_tables(value).map(Some)
}

struct TablesVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for TablesVisitor<T> {
    type Value = Vec<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .write_str("a list of tables. Each has two brackets: `[[image]]`, `[[builder]]`, `[[image.tag]]`")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, tables: A) -> Result<Vec<T>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(tables))
    }
}
