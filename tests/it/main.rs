//! The integration tests of the program and its library, with one file for each topic.
//!
//! Tests that change the state of their process are separate programs in `tests/`.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

mod assemble;
mod assemble_sources;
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
mod evidence;
mod example_policies;
mod examples;
mod explain_split;
mod fence;
mod fuzz;
mod histories;
mod html_report;
mod init;
mod inspect;
mod interrupt;
mod journal;
mod keyless;
mod latest;
mod layer_reuse;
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
mod policy_rules;
mod promote;
mod promote_faults;
mod promote_to;
mod push;
mod rebuild;
mod record;
mod registry_client;
mod registry_faults;
mod registry_quirks;
mod registry_support;
mod registry_tags;
mod release;
mod release_log;
mod release_log_proofs;
mod released;
mod round_trips;
mod same_image;
mod schemas;
mod signed_vectors;
mod tags;
mod tls;
mod trust;
mod unread_votes;
mod upgrading;
mod verify;
mod vote_repositories;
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
