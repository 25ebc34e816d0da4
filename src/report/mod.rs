//! Results as text, JSON, Markdown and HTML: one file for each command.
//!
//! Each report implements `Render`. A verdict becomes one `document`, which `text`, `markdown` and `html` render.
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
pub mod style;
pub(crate) mod text;
#[cfg_attr(not(feature = "anchor-evm"), allow(dead_code, reason = "the schema is generated in every build"))]
pub(crate) mod transaction;
pub mod verdict;
pub(crate) mod verify;
pub mod webhook;

use serde_json::Value;

#[cfg(test)]
pub(crate) use self::json::schemas::generate_schemas;
use self::json::{NoAnswer, NoFields, NoPromotion, NoVerdict, UndecidedJson, document};
pub(crate) use self::render::Render;
#[cfg(feature = "cli")]
pub(crate) use self::render::{ServiceEnded, to_pretty_json};
use crate::error::Error;
use crate::oci::Tag;

/// The media type of a run without a result, for commands whose own document cannot hold an error.
pub(crate) const ERROR_MEDIA_TYPE: &str = "application/vnd.quorate.error.v1+json";

/// The report of a run without a result.
pub(crate) struct Failure {
    pub(crate) media_type: &'static str,
    pub(crate) error: Error,
}

impl Render for Failure {
    fn json(&self) -> Value {
        undecided(self.media_type, &self.error)
    }

    fn html(&self) -> Option<String> {
        Some(html::undecided(&self.error))
    }
}

/// The JSON document of a run without a result. Fields such as `verdict` are null.
pub fn undecided(media_type: &str, error: &Error) -> Value {
    match media_type {
        verdict::MEDIA_TYPE | verdict::LIST_MEDIA_TYPE | pack::MEDIA_TYPE => {
            document(media_type, UndecidedJson::new(error, NoVerdict { verdict: () }))
        }
        promote::MEDIA_TYPE => {
            let more = NoPromotion { verdict: (), outcome: "undecided", tags: [] };
            document(media_type, UndecidedJson::new(error, more))
        }
        audit::MEDIA_TYPE => document(media_type, UndecidedJson::new(error, NoAnswer { answer: () })),
        _ => document(media_type, UndecidedJson::new(error, NoFields {})),
    }
}

/// The note on a version tag that a command other than `promote` created.
fn unapproved(tag: &Tag) -> String {
    format!(
        "`{tag}` is a new version tag without a vote; use `quorate promote` to tag approved releases only"
    )
}
