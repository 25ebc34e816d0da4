//! Results as text, JSON, Markdown and HTML: one file for each command.
//!
//! Each report implements `RenderReport`. A verdict becomes one `document`, which `text`, `markdown` and `html` render.
//! JSON is derived from types (`json`).

pub mod anchor;
pub mod assemble;
pub(crate) mod attachments;
pub mod attest;
pub mod audit;
mod causes;
pub mod compare;
pub(crate) mod completions;
mod document;
pub(crate) mod explain;
pub mod html;
pub mod init;
pub mod inspect;
mod json;
pub(crate) mod key;
pub(crate) mod man;
pub mod markdown;
pub mod monitor;
pub(crate) mod nar_hash;
pub mod node;
pub mod pack;
pub(crate) mod page;
pub mod policy;
pub(crate) mod predicate;
pub mod promote;
pub mod push;
pub(crate) mod rebuild;
pub(crate) mod rebuild_check;
mod render;
pub(crate) mod resolve;
pub mod split;
pub(crate) mod status;
pub mod style;
pub(crate) mod text;
#[cfg_attr(not(feature = "anchor-evm"), allow(dead_code, reason = "the schema is generated in every build"))]
pub(crate) mod transaction;
pub mod verdict;
pub(crate) mod verify;
pub mod webhook;

use quorate_types::error::Error;
use quorate_types::oci::Tag;
use serde_json::Value;

#[cfg(test)]
pub(crate) use self::json::schemas::generate_schemas;
use self::json::{
    NoExtraFields, NullAnswerJson, NullVerdictJson, UndecidedJson, UndecidedPromotionJson, to_json_document,
};
pub(crate) use self::render::RenderReport;
#[cfg(feature = "cli")]
pub(crate) use self::render::{ServiceEndedReport, to_pretty_json};
#[doc(hidden)]
pub use crate::compat::renamed::report::root::*;

/// The media type of a run without a result, for commands whose own document cannot hold an error.
pub(crate) const ERROR_MEDIA_TYPE: &str = "application/vnd.quorate.error.v1+json";

/// The report of a run without a result.
pub(crate) struct UndecidedReport {
    pub(crate) media_type: &'static str,
    pub(crate) error: Error,
}

impl RenderReport for UndecidedReport {
    fn render_json(&self) -> Value {
        render_undecided_json(self.media_type, &self.error)
    }

    fn render_html(&self) -> Option<String> {
        Some(html::render_undecided_html(&self.error))
    }
}

/// The JSON document of a run without a result. Fields such as `verdict` are null.
pub fn render_undecided_json(media_type: &str, error: &Error) -> Value {
    match media_type {
        verdict::MEDIA_TYPE | verdict::LIST_MEDIA_TYPE | pack::MEDIA_TYPE => {
            to_json_document(media_type, UndecidedJson::new(error, NullVerdictJson { verdict: () }))
        }
        promote::MEDIA_TYPE => {
            let more = UndecidedPromotionJson { verdict: (), outcome: "undecided", tags: [] };
            to_json_document(media_type, UndecidedJson::new(error, more))
        }
        audit::MEDIA_TYPE => {
            to_json_document(media_type, UndecidedJson::new(error, NullAnswerJson { answer: () }))
        }
        _ => to_json_document(media_type, UndecidedJson::new(error, NoExtraFields {})),
    }
}

/// The note on a version tag that a command other than `promote` created.
fn describe_unapproved_version_tag(tag: &Tag) -> String {
    format!(
        "`{tag}` is a new version tag without a vote; use `quorate promote` to tag approved releases only"
    )
}
