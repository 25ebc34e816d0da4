//! The result of `explain`: the meaning, cause and fix of reason codes.

use std::fmt::Write as _;

use quorate_diagnosis::{DifferenceCause, DriftWarning};
use quorate_types::reason::{CodeExplanation, CodeTopic, list_topics};
use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::{TextStyle, push_wrapped_line};

/// Words that text or another JSON document has for a code.
const SYNONYMS: [(&str, &str); 7] = [
    ("approved", "met"),
    ("votes-are-missing", "short"),
    ("dissents", "dissent"),
    ("disputed", "dissent"),
    ("conflicting", "equivocation"),
    ("conflicting-votes", "equivocation"),
    ("uncovered", "no-rule"),
];

/// The explanations of one code, or the list of all codes.
pub struct ExplainReport {
    /// Each explanation with the title of its topic.
    codes: Vec<(&'static str, &'static CodeExplanation)>,
    lists_all_codes: bool,
}

impl ExplainReport {
    pub fn list_all() -> Self {
        let codes =
            all_topics().flat_map(|topic| topic.codes.iter().map(|explanation| (topic.title, explanation)));
        Self { codes: codes.collect(), lists_all_codes: true }
    }

    /// The explanations of a code, or of a word for it. Some codes have a meaning for each of several commands.
    pub fn find(word: &str) -> Option<Self> {
        let word = word.trim().replace(' ', "-");
        let code =
            SYNONYMS.iter().find(|(synonym, _)| *synonym == word).map_or(word.as_str(), |(_, code)| code);

        let mut codes = Self::list_all().codes;
        codes.retain(|(_, one)| one.code == code);
        (!codes.is_empty()).then_some(Self { codes, lists_all_codes: false })
    }

    fn describe_in_full(&self) -> String {
        let texts = self.codes.iter().map(|(topic, CodeExplanation { code, meaning, cause, fix, .. })| {
            let mut text = String::new();
            let topic = if self.codes.len() > 1 { format!(" ({topic})") } else { String::new() };
            push_wrapped_line(&mut text, "", 2, &format!("{code}{topic}: {meaning}"));
            if let Some(cause) = cause {
                push_wrapped_line(&mut text, "  cause: ", 9, cause);
            }
            push_wrapped_line(&mut text, "  fix:   ", 9, fix);
            text
        });
        texts.collect::<Vec<_>>().join("\n")
    }

    fn list_by_topic(&self) -> String {
        let width = self.codes.iter().map(|(_, one)| one.code.len()).max().unwrap_or(0) + 4;
        let mut text = String::new();
        let mut last_topic = "";
        for &(topic, CodeExplanation { code, meaning, .. }) in &self.codes {
            if topic != last_topic {
                if !last_topic.is_empty() {
                    text.push('\n');
                }
                let _ = writeln!(text, "{topic}");
                last_topic = topic;
            }
            push_wrapped_line(&mut text, &format!("  {code:<0$}", width - 2), width, meaning);
        }

        text
    }
}

json_types! {
    pub(crate) struct ExplainJson { codes: Vec<ExplanationJson> }
    struct ExplanationJson {
        code: &'static str as Reason,
        /// The command or the topic to which this meaning belongs. Some codes have several.
        topic: &'static str,
        meaning: &'static str,
        cause: Option<&'static str>,
        fix: &'static str,
    }
}

impl RenderReport for ExplainReport {
    fn render_text(&self, _: TextStyle) -> String {
        if self.lists_all_codes { self.list_by_topic() } else { self.describe_in_full() }
    }

    fn render_json(&self) -> Value {
        let codes = self.codes.iter().map(|&(topic, &CodeExplanation { code, meaning, cause, fix, .. })| {
            ExplanationJson { code, topic, meaning, cause, fix }
        });
        to_json_document("application/vnd.quorate.explain.v1+json", ExplainJson { codes: codes.collect() })
    }
}

/// All topics: those of the table of reason codes, the causes of differences, and the warnings of `rebuild --check`.
pub fn all_topics() -> impl Iterator<Item = &'static CodeTopic> {
    list_topics().chain([&DifferenceCause::TOPIC, &DriftWarning::TOPIC])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::style::DEFAULT_COLUMNS;

    #[test]
    fn codes_are_unique_in_their_topic() {
        for topic in all_topics() {
            let codes: std::collections::BTreeSet<&str> =
                topic.codes.iter().map(|explanation| explanation.code).collect();
            assert_eq!(codes.len(), topic.codes.len(), "{}", topic.title);
        }
    }

    #[test]
    fn every_warning_of_the_check_has_an_explanation() {
        for code in DriftWarning::CODES {
            assert!(ExplainReport::find(code).is_some(), "{code}");
        }
    }

    #[test]
    fn every_explanation_fits_a_terminal_and_names_no_page() {
        for (_, one) in ExplainReport::list_all().codes {
            let text = ExplainReport::find(one.code).unwrap().describe_in_full();
            assert!(!text.contains("](") && !text.contains(".md"), "{text}");
            assert!(text.lines().all(|line| line.chars().count() <= DEFAULT_COLUMNS), "{text}");
        }
    }
}
