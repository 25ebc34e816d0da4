//! The result of `policy withdraw`.

use std::fmt::Write as _;

use quorate_types::oci::{Digest, Platform, Repository, Tag};
use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::json::{ImageJson, json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy withdraw`: the lines for the policy that withdraw a release.
pub struct WithdrawReport {
    pub repository: Repository,
    pub digest: Digest,
    /// The tag that named the release, if it is a version.
    pub version: Option<Tag>,
    /// The configuration digest of each image.
    pub configs: Vec<(Option<Platform>, Digest)>,
    pub reason: String,
}

impl RenderReport for WithdrawReport {
    fn render_text(&self, _: TextStyle) -> String {
        let Self { repository, digest, version, configs, reason } = self;
        let mut text = version.as_ref().map_or_default(|tag| format!("# {tag}\n"));
        let _ = writeln!(text, "# {repository}@{digest}\n[[image.withdrawn]]\nconfigs = [");
        for (platform, config) in configs {
            let comment = platform.as_ref().map_or_default(|platform| format!("  # {platform}"));
            let _ = writeln!(text, "  \"{config}\",{comment}");
        }

        // A TOML string is written like a JSON string.
        let _ = write!(text, "]\nreason = {}", Value::from(to_printable_line(reason)));
        text
    }

    fn render_json(&self) -> Value {
        let configs = self.configs.iter().map(|(_, config)| *config).collect();
        let body = WithdrawJson {
            image: ImageJson::new(&self.repository, self.digest),
            configs,
            reason: &self.reason,
        };
        to_json_document("application/vnd.quorate.withdraw.v1+json", body)
    }
}

json_types! {
    pub(crate) struct WithdrawJson<'a> { image: ImageJson, configs: Vec<Digest>, reason: &'a str }
}
