//! The client for registries: logins, faults, quirks and costs.

mod absence;
mod credentials;
mod faults;
mod harbor;
mod head_requests;
mod large_images;
mod many_small_votes;
mod memory;
mod memory_limit;
mod other_client;
mod patience;
mod pauses;
mod project;
mod proxies;
pub(crate) mod proxy_server;
mod quay;
mod quirks;
mod redirects;
mod retries;
mod round_trips;
mod strict_registries;
#[path = "../../../crates/clients/tests/registry/support.rs"]
mod support;
mod tags;
mod tls;
mod tokens;
