//! The integration tests of the program and its library, with one file for each topic.
//!
//! Tests that change the state of their process are separate programs in `tests/`.

#![allow(clippy::needless_raw_string_hashes, reason = "snapbox writes its inline snapshots with hashes")]
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

mod architecture;
mod builders;
mod checks;
mod cluster;
mod histories;
mod images;
mod imports;
mod interface;
mod logs;
mod module_tree;
mod promotion;
mod registry;
mod released;
mod runtime;
mod source_code;
mod stored;
mod votes;
