//! Reason codes: why a vote was rejected, or a release or a tag was refused.
//!
//! The codes are stable: scripts may rely on them. `quorate explain CODE` prints the cause and the fix of each.

mod explanation;
mod table;

pub use explanation::{CodeExplanation, CodeTopic};
pub use table::{
    AttachmentCode, BuildMismatchCode, DifferenceCauseCode, ErrorCode, FindingCode, ImageFaultCode, NodeCode,
    PackCode, PushCode, Reason, RebuildCode, RegistryCode, ServiceCode, VerdictNoteCode, VerdictWord,
    WeakSpotCode, list_topics,
};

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
    fn reasons_have_unique_codes() {
        let codes: BTreeSet<&str> = Reason::ALL.iter().map(|reason| reason.code()).collect();
        assert_eq!(codes.len(), Reason::ALL.len());
    }
}
