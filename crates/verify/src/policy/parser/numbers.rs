//! Deserializers for the numbers of a policy. Serde's own errors name Rust types, such as `u32`.
//!
//! These functions only replace the message. The type of the field determines which values are accepted.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

pub(super) fn unsigned<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    T::deserialize(value).map_err(|_| D::Error::custom("expected a whole number, 0 or more"))
}

pub(super) fn positive<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    T::deserialize(value).map_err(|_| D::Error::custom("expected a whole number above 0"))
}

pub(super) fn quorums<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<T, D::Error> {
    T::deserialize(value).map_err(|_| {
        D::Error::custom("expected a table of quorums above 0, such as `{ staging = 1, production = 2 }`")
    })
}
