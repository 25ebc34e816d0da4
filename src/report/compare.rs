//! The result of `compare`.

use serde_json::Value;

use super::causes::{CauseJson, list_causes};
use super::json::{document, json_types};
use super::render::Render;
use super::split::{Split, describe_differences};
use super::style::{Style, wrap};
use crate::oci::difference::DifferenceCauseCode;

/// Whether both images run the same files with the same configuration. Compression may differ.
pub fn is_same(split: &Split) -> bool {
    let may_change_files = |cause| matches!(cause, DifferenceCauseCode::Unknown | DifferenceCauseCode::Files);
    split.ours == split.theirs && !split.differences.iter().any(|found| may_change_files(found.cause))
}

/// The differences of each platform as text.
pub fn text(compared: &[Split]) -> String {
    let mut text = String::new();
    for split in compared {
        let platform = &split.platform;
        let (sign, line) = match (is_same(split), split.differences.is_empty()) {
            (true, true) => ("=", "the images are the same".to_owned()),
            (true, false) => ("=", "the images are the same, only packed differently".to_owned()),
            (false, _) => ("≠", format!("{}: {}", split.cause().code(), split.cause().text())),
        };
        wrap(&mut text, &format!("{sign} {platform}  "), 2, &line);
        text.push_str(&describe_differences(split, ["one  ", "other"]));
    }
    text.trim_end().to_owned()
}

json_types! {
    pub(super) struct CompareJson<'a> {
        /// Whether the images run the same files on every platform that was compared.
        same: bool,
        platforms: Vec<ComparedJson<'a>>,
    }
    struct ComparedJson<'a> {
        platform: String,
        same: bool,
        /// The most severe difference. For equal images, it is about their compression.
        cause: Option<&'static str> as Codes(crate::reason::DifferenceCauseCode::TOPICS),
        config_digest: PairJson,
        /// The fields that differ, and the most severe difference of each layer.
        differences: Vec<ChangeJson<'a>>,
        causes: Vec<CauseJson> as AddedLater,
    }
    struct PairJson { one: String as Digest, other: String as Digest }
    struct ChangeJson<'a> {
        cause: &'static str as Codes(crate::reason::DifferenceCauseCode::TOPICS),
        at: &'a str,
        one: &'a str,
        other: &'a str,
    }
}

/// The JSON document of `compare`.
pub fn json(compared: &[Split]) -> Value {
    let platforms = compared.iter().map(|split| {
        let differences = split.differences.iter().map(|found| ChangeJson {
            cause: found.cause.code(),
            at: &found.at,
            one: &found.ours,
            other: &found.theirs,
        });
        ComparedJson {
            platform: split.platform.to_string(),
            same: is_same(split),
            cause: (!split.differences.is_empty()).then(|| split.cause().code()),
            config_digest: PairJson { one: split.ours.to_string(), other: split.theirs.to_string() },
            differences: differences.collect(),
            causes: list_causes(&split.causes),
        }
    });
    let body = CompareJson { same: compared.iter().all(is_same), platforms: platforms.collect() };
    document("application/vnd.quorate.compare.v1+json", body)
}

/// The result of `compare`, for each platform.
pub(crate) struct CompareReport(pub(crate) Vec<Split>);

impl Render for CompareReport {
    fn text(&self, _: Style) -> String {
        text(&self.0)
    }

    fn json(&self) -> Value {
        json(&self.0)
    }
}
