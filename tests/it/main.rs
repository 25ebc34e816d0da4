//! The integration tests of the program and its library, with one file for each topic.
//!
//! Tests that change the state of their process are separate programs in `tests/`.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

#[cfg(unix)]
#[path = "../shop/hook.rs"]
mod hook;
#[path = "../plane/mod.rs"]
mod plane;
#[path = "../range/mod.rs"]
mod range;
#[path = "../shop/mod.rs"]
mod shop;
#[path = "../shop/upstream.rs"]
mod upstream;

mod anchor;
mod anchored;
mod assemble;
mod attachments;
mod attest;
mod audit;
mod bad_input;
mod certificates;
mod ci;
mod cmd;
mod compare;
mod credentials;
mod docs;
mod elsewhere;
mod evidence;
mod examples;
mod fence;
mod fire;
mod fuzz;
mod histories;
mod html_report;
mod init;
mod inspect;
mod interrupt;
mod journal;
mod keyless;
mod latest;
mod layers;
mod manual;
mod memory;
mod merkle;
mod monitor;
mod nar;
mod node;
mod packs;
mod page;
mod peer_client;
mod policies;
mod policy;
mod promote;
mod promote_to;
mod push;
mod rebuild;
mod record;
mod registries;
mod registry_faults;
mod registry_plane;
mod registry_tags;
mod release;
mod released;
mod reuse;
mod round_trips;
mod same_image;
mod schemas;
mod signed_vectors;
mod split;
mod stores;
mod tags;
mod tls;
mod trust;
mod unread_votes;
mod upgrading;
mod verify;
mod vote_tags;
mod wait;
mod webhook;
mod wycheproof;

/// A file that is not declared above is not compiled, so its tests do not run.
#[test]
fn every_file_is_declared() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it");
    for entry in std::fs::read_dir(folder).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let module = name.trim_end_matches(".rs");
        let named = include_str!("main.rs").lines().any(|line| line == format!("mod {module};"));
        assert!(module == "main" || named, "{name} is not declared in main.rs");
    }
}
