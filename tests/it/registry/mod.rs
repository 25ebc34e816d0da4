//! The client for registries: logins, faults, quirks and costs.

pub(crate) mod absence;
pub(crate) mod credentials;
pub(crate) mod faults;
mod harbor;
mod head_requests;
mod many_small_votes;
pub(crate) mod memory;
pub(crate) mod other_client;
pub(crate) mod patience;
mod project;
mod proxies;
mod quay;
pub(crate) mod quirks;
pub(crate) mod redirects;
pub(crate) mod round_trips;
mod strict_registries;
#[path = "../../../crates/clients/tests/registry/support.rs"]
pub(crate) mod support;
pub(crate) mod tags;
pub(crate) mod tls;
