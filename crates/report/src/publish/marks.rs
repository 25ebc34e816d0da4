//! The results of `status` that `publish` needs: the tags that its text marks with `✗`, and the checks behind them.

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;
use quorate_verify::policy::alarms::CheckedTag;

use crate::status::RepositoryStatus;

/// A tag that needs a person.
pub struct TagMark {
    pub tag: Tag,
    /// Whether a released version lacks the tag. Otherwise `verify` refuses it.
    pub is_behind: bool,
    pub reason: Option<Reason>,
    pub detail: String,
}

impl RepositoryStatus {
    pub fn list_marks(&self) -> Vec<TagMark> {
        let mut marks = Vec::new();
        for row in &self.rows {
            for tag in row.tags.iter().filter(|tag| tag.is_alarm()) {
                let Some(refusal) = &tag.refusal else { continue };
                let detail = format!("`{}` points to an unapproved image: {}", tag.name, refusal.detail);
                marks.push(TagMark {
                    tag: tag.name.clone(),
                    is_behind: false,
                    reason: refusal.reason,
                    detail,
                });
            }
        }

        // Each release between the tag and the newest one lacks it.
        for row in &self.rows {
            let release =
                row.version.as_ref().map_or_else(|| "a newer release".to_owned(), ToString::to_string);
            for tag in row.list_tags_behind() {
                if marks.iter().all(|mark| mark.tag != tag) {
                    let detail = format!("{release} is released, but lacks `{tag}`");
                    marks.push(TagMark { tag, is_behind: true, reason: None, detail });
                }
            }
        }
        marks
    }

    /// The checks of the release tags that were read.
    pub fn list_checked_tags(&self) -> impl Iterator<Item = &CheckedTag> {
        self.rows.iter().flat_map(|row| &row.tags).filter_map(|tag| tag.check.as_ref())
    }
}
