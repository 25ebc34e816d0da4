//! `audit`, the webhook and nodes.

pub(crate) mod audit;
pub(crate) mod node;
pub(crate) mod webhook;
pub(crate) mod webhook_outages;
