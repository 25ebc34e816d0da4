//! The interface of a report.

use serde_json::Value;

use crate::style::TextStyle;

/// The outputs of a step of a CI job, by name.
pub type StepOutputs = Vec<(&'static str, String)>;

/// The report of a command. Each method renders one format.
pub trait RenderReport {
    /// The result for people. A report without text prints nothing.
    fn render_text(&self, _style: TextStyle) -> String {
        String::new()
    }

    /// A result that is printed unchanged instead of the text, such as a manifest or a script.
    fn raw_output(&self) -> Option<Vec<u8>> {
        None
    }

    /// The document for `--output json`.
    fn render_json(&self) -> Value;

    /// The JSON document as it is printed.
    fn render_json_text(&self) -> String {
        to_pretty_json(&self.render_json())
    }

    /// The summary of a CI job.
    fn render_markdown(&self) -> Option<String> {
        None
    }

    /// The page for `--report`.
    fn render_html(&self) -> Option<String> {
        None
    }

    /// The step outputs of a CI job, except for `json`.
    fn step_outputs(&self) -> StepOutputs {
        Vec::new()
    }

    /// The changes that the user must know about, even if the report cannot be printed.
    fn describe_changes(&self) -> Option<String> {
        None
    }
}

/// The last report of a service, which is only a JSON document.
pub struct ServiceEndedReport(pub Value);

impl RenderReport for ServiceEndedReport {
    fn render_json(&self) -> Value {
        self.0.clone()
    }

    /// One line, like the documents before it.
    fn render_json_text(&self) -> String {
        self.0.to_string()
    }
}

/// JSON with line ends. `##[` is escaped, because CI runners take it for a command.
pub fn to_pretty_json(value: &Value) -> String {
    let text = serde_json::to_string_pretty(value).unwrap_or_else(|_| value.to_string());
    text.replace("##[", "#\\u0023[")
}
