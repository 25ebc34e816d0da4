//! The result of `compare`.

use quorate_diagnosis::difference::DifferenceCauseCode;
use quorate_types::oci::Digest;
use serde_json::Value;

use crate::causes::{CauseJson, list_causes};
use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::split::{PlatformDifferences, describe_differences};
use crate::style::{TextStyle, push_wrapped_line};

/// Whether both images run the same files with the same configuration. Compression may differ.
pub fn has_same_content(split: &PlatformDifferences) -> bool {
    let may_change_files = |cause| matches!(cause, DifferenceCauseCode::Unknown | DifferenceCauseCode::Files);
    split.ours == split.theirs && !split.differences.iter().any(|found| may_change_files(found.cause))
}

/// The differences of each platform as text.
pub fn render_compare_text(compared: &[PlatformDifferences]) -> String {
    let texts: String = compared.iter().map(describe_comparison).collect();
    texts.trim_end().to_owned()
}

/// The differences of one platform.
fn describe_comparison(split: &PlatformDifferences) -> String {
    let mut text = String::new();
    let platform = &split.platform;
    let (sign, line) = match (has_same_content(split), split.differences.is_empty()) {
        (true, true) => ("=", "the images are the same".to_owned()),
        (true, false) => ("=", "the images are the same, only packed differently".to_owned()),
        (false, _) => {
            ("≠", format!("{}: {}", split.most_severe_cause().code(), split.most_severe_cause().text()))
        }
    };
    push_wrapped_line(&mut text, &format!("{sign} {platform}  "), 2, &line);
    text.push_str(&describe_differences(split, ["one  ", "other"]));
    text
}

json_types! {
    pub(crate) struct CompareJson<'a> {
        /// Whether the images run the same files on every platform that was compared.
        same: bool,
        platforms: Vec<ComparedJson<'a>>,
    }
    pub(crate) struct ComparedJson<'a> {
        platform: String,
        same: bool,
        /// The most severe difference. For equal images, it is about their compression.
        cause: Option<&'static str> as Codes(quorate_types::reason::DifferenceCauseCode::TOPICS),
        config_digest: PairJson,
        /// The fields that differ, and the most severe difference of each layer.
        differences: Vec<ChangeJson<'a>>,
        causes: Vec<CauseJson> as AddedLater,
    }
    struct PairJson {
        #[serde(rename = "one")]
        ours: Digest,
        #[serde(rename = "other")]
        theirs: Digest,
    }
    struct ChangeJson<'a> {
        cause: &'static str as Codes(quorate_types::reason::DifferenceCauseCode::TOPICS),
        at: &'a str,
        #[serde(rename = "one")]
        ours: &'a str,
        #[serde(rename = "other")]
        theirs: &'a str,
    }
}

/// The JSON document of `compare`.
pub fn render_compare_json(compared: &[PlatformDifferences]) -> Value {
    let platforms = compared.iter().map(to_compared_json);
    let body = CompareJson { same: compared.iter().all(has_same_content), platforms: platforms.collect() };
    to_json_document("application/vnd.quorate.compare.v1+json", body)
}

pub(crate) fn to_compared_json(split: &PlatformDifferences) -> ComparedJson<'_> {
    let differences = split.differences.iter().map(|found| ChangeJson {
        cause: found.cause.code(),
        at: &found.at,
        ours: &found.ours,
        theirs: &found.theirs,
    });

    ComparedJson {
        platform: split.platform.to_string(),
        same: has_same_content(split),
        cause: (!split.differences.is_empty()).then(|| split.most_severe_cause().code()),
        config_digest: PairJson { ours: split.ours, theirs: split.theirs },
        differences: differences.collect(),
        causes: list_causes(&split.causes),
    }
}

/// The result of `compare`, for each platform.
pub struct CompareReport(pub Vec<PlatformDifferences>);

impl RenderReport for CompareReport {
    fn render_text(&self, _: TextStyle) -> String {
        render_compare_text(&self.0)
    }

    fn render_json(&self) -> Value {
        render_compare_json(&self.0)
    }
}
