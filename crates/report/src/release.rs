//! The report of `release`: the reports of its steps, as far as they have run.

use quorate_types::error::Error;
use serde_json::Value;

use crate::assemble::AssembleReport;
use crate::attest::AttestOutcome;
use crate::json::{ErrorJson, json_types, to_json_document};
use crate::promote::PromoteReport;
use crate::style::TextStyle;
use crate::{RenderReport, StepOutputs};

pub const MEDIA_TYPE: &str = "application/vnd.quorate.release.v1+json";

#[derive(Default)]
pub struct ReleaseReport {
    pub index: Option<AssembleReport>,
    pub votes: Option<Vec<AttestOutcome>>,
    pub promotion: Option<PromoteReport>,
    /// The failure of the last step that has begun.
    pub error: Option<Error>,
}

json_types! {
    pub(crate) struct ReleaseJson {
        /// The document of each step. It is null if the step has not run, or has no result.
        assemble: Option<Value> as Document("assemble") and OrNull,
        attest: Option<Value> as Document("attest") and OrNull,
        promote: Option<Value> as Document("promote") and OrNull,
        /// The failure of the last step that has begun.
        error: Option<ErrorJson>,
    }
}

impl RenderReport for ReleaseReport {
    fn render_text(&self, style: TextStyle) -> String {
        let Self { index, votes, promotion, .. } = self;
        let texts = [
            index.as_ref().map(|step| step.render_text(style)),
            votes.as_ref().map(|step| step.render_text(style)),
            promotion.as_ref().map(|step| step.render_text(style)),
        ];
        texts.iter().flatten().map(|text| text.trim_end()).collect::<Vec<_>>().join("\n\n")
    }

    fn render_json(&self) -> Value {
        let body = ReleaseJson {
            assemble: self.index.as_ref().map(RenderReport::render_json),
            attest: self.votes.as_ref().map(RenderReport::render_json),
            promote: self.promotion.as_ref().map(RenderReport::render_json),
            error: self.error.as_ref().map(Into::into),
        };
        to_json_document(MEDIA_TYPE, body)
    }

    fn render_markdown(&self) -> Option<String> {
        self.promotion.as_ref()?.render_markdown()
    }

    /// A later step must not take the index for a release, so only the promotion has outputs.
    fn step_outputs(&self) -> StepOutputs {
        self.promotion.as_ref().map_or_default(RenderReport::step_outputs)
    }

    fn describe_changes(&self) -> Option<String> {
        self.promotion.as_ref()?.describe_changes()
    }
}
