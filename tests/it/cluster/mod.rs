//! `audit`, the webhook and nodes.

mod api_gateway;
pub(crate) mod audit;
pub(crate) mod image_ids;
mod mirrors;
pub(crate) mod node;
pub(crate) mod policy_check;
mod upgrade_check;
pub(crate) mod webhook;
mod webhook_alert;
pub(crate) mod webhook_outages;
