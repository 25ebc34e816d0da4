//! Results as text, JSON, Markdown and HTML: one file for each command.
//!
//! Each report implements `RenderReport`. A verdict becomes one `document`, which `text`, `markdown` and `html` render.
//! JSON is derived from types (`json`). `page` has the data and the content of the release page.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

pub mod anchor;
pub mod assemble;
pub mod attachments;
pub mod attest;
pub mod audit;
pub mod builder_report;
mod causes;
mod check_advice;
pub mod compare;
pub mod completions;
mod document;
pub mod explain;
pub mod html;
pub mod init;
pub mod inspect;
pub mod installer;
mod json;
pub mod key;
pub mod man;
pub mod markdown;
mod missing_votes;
pub mod monitor;
pub mod nar_hash;
pub mod node;
pub mod pack;
pub mod page;
pub mod policy;
pub mod predicate;
pub mod promote;
pub mod publish;
pub mod push;
pub mod ready;
pub mod rebuild;
pub mod rebuild_check;
mod rebuild_status;
mod refusal_advice;
pub mod release;
mod render;
pub mod resolve;
pub mod split;
pub mod status;
pub mod style;
pub mod text;
pub mod transaction;
pub mod verdict;
pub mod verify;
pub mod waivers;
pub mod webhook;

use quorate_types::error::Error;
use quorate_types::oci::Tag;
pub use quorate_types::printed_command;
use serde_json::Value;

use self::json::{
    NoExtraFields, NullAnswerJson, NullVerdictJson, UndecidedJson, UndecidedPromotionJson, to_json_document,
};
pub use self::render::{RenderReport, ServiceEndedReport, StepOutputs, to_pretty_json};

/// The media type of a run without a result, for commands whose own document cannot hold an error.
pub const ERROR_MEDIA_TYPE: &str = "application/vnd.quorate.error.v1+json";

/// The report of a run without a result.
pub struct UndecidedReport {
    pub media_type: &'static str,
    pub error: Error,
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

const VERSION_TAG_ADVICE: &str = "This command never moves a version tag, not even a line such as `1.4`. To release with \
    votes, write a candidate tag such as `git-<commit>`, and `quorate promote` it";

/// The warning about a version tag that a command other than `promote` created.
pub fn describe_unapproved_version_tag(tag: &Tag) -> String {
    format!("`{tag}` is now public without a quorum. {VERSION_TAG_ADVICE}")
}

/// Like [`describe_unapproved_version_tag`], for a dry run.
pub fn describe_planned_version_tag(tag: &Tag) -> String {
    format!("`{tag}` would be public without a quorum. {VERSION_TAG_ADVICE}")
}
