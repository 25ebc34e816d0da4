//! `audit`, the webhook and nodes.

mod api_gateway;
mod audit;
mod hostile_projects;
mod image_ids;
mod large_charts;
mod list_server;
pub(crate) mod listed_pods;
mod logins;
mod mirrors;
mod node;
mod policy_check;
mod project_env;
mod project_outages;
mod projects;
mod projects_agree;
mod tenants;
mod upgrade_check;
mod webhook;
mod webhook_alert;
mod webhook_outages;
