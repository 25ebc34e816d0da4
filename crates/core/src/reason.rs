//! Reason codes: why a vote was rejected, or a release or a tag was refused.
//!
//! The codes are stable: scripts may rely on them. `quorate explain CODE` prints the cause and the fix of each.

mod explanation;
mod table;

#[doc(hidden)]
pub use explanation::{CodeExplanation, CodeTopic};
#[doc(hidden)]
pub use table::{
    AttachmentCode, FindingCode, NodeCode, PackCode, PushCode, RebuildCode, RegistryCode, ServiceCode,
    WeakSpotCode,
};
pub use table::{BuildMismatchCode, DifferenceCauseCode, ImageFaultCode, Reason, VerdictNoteCode};

pub use crate::compat::renamed::reason::root::*;

/// All topics: those of the table, and the causes of differences.
#[doc(hidden)]
pub fn all_topics() -> impl Iterator<Item = &'static CodeTopic> {
    table::list_topics().chain([&crate::diagnosis::DifferenceCause::TOPIC])
}

impl Reason {
    /// Whether only this tag stays, while the other tags of the release move.
    pub fn only_skips_tag(self) -> bool {
        matches!(self, Self::TagNotNewest | Self::TagPrerelease)
    }
}

impl serde::Serialize for Reason {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.code())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn codes_are_unique_in_their_topic_and_among_reasons() {
        for topic in all_topics() {
            let codes: BTreeSet<&str> = topic.codes.iter().map(|one| one.code).collect();
            assert_eq!(codes.len(), topic.codes.len(), "{}", topic.title);
        }
        let codes: BTreeSet<&str> = Reason::ALL.iter().map(|reason| reason.code()).collect();
        assert_eq!(codes.len(), Reason::ALL.len());
    }
}
