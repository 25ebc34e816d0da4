//! The results of `policy`: here of `policy check`, and in a file for each other subcommand.

pub(crate) mod add_builder;
pub(crate) mod edit;
pub(crate) mod json;
pub(crate) mod new;
mod render;
pub(crate) mod withdraw;

use jiff::Timestamp;
use quorate_cluster::ClusterSettings;
use quorate_types::oci::Repository;
use quorate_verify::policy::{ImageRule, Policy, WeakSpot, find_weak_spots};
use serde_json::Value;

pub use self::add_builder::AddBuilderReport;
pub use self::edit::PolicyEditReport;
pub use self::json::{ClusterJson, MEDIA_TYPE, render_policy_check_json, to_cluster_json};
pub use self::new::NewPolicyReport;
pub use self::render::{render_cluster_text, render_policy_text};
pub use self::withdraw::WithdrawReport;
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy check`.
pub struct PolicyCheckReport {
    pub policy: Policy,
    /// The only repository whose rules are shown.
    pub image: Option<Repository>,
    /// The cluster file, with its weak spots.
    pub cluster: Option<(ClusterSettings, Vec<WeakSpot>)>,
    /// The time at which the keys of the builders must be valid.
    pub now: Timestamp,
}

impl PolicyCheckReport {
    /// The image rules that are shown.
    pub fn shown_rules(&self) -> Vec<&ImageRule> {
        match &self.image {
            None => self.policy.image_rules().iter().collect(),
            Some(image) => self.policy.rules_for_repository(image),
        }
    }

    pub fn count_weak_spots(&self) -> usize {
        let of_rules: usize =
            self.shown_rules().iter().map(|rule| find_weak_spots(&self.policy, rule).len()).sum();
        of_rules + self.cluster.as_ref().map_or(0, |(_, spots)| spots.len())
    }
}

impl RenderReport for PolicyCheckReport {
    fn render_text(&self, _: TextStyle) -> String {
        let cluster = self.cluster.as_ref().map(|(cluster, spots)| render_cluster_text(cluster, spots));
        render_policy_text(&self.policy, &self.shown_rules(), self.now) + &cluster.unwrap_or_default()
    }

    fn render_json(&self) -> Value {
        let cluster = self.cluster.as_ref().map(|(cluster, spots)| (cluster, spots.as_slice()));
        render_policy_check_json(&self.policy, &self.shown_rules(), cluster, self.now)
    }
}
