//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use std::collections::BTreeSet;

use quorate_cluster::ImageUse;
use quorate_diagnosis::difference::DifferenceCauseCode;
use quorate_types::error::Error;
use quorate_types::oci::Tag;

use crate::assemble::AssembledIndex;
use crate::audit::{AuditResult, AuditedImage};
use crate::monitor::{LogScanReport, MonitorReport};
use crate::promote::{PromoteReport, PromotionOutcome};
use crate::push::PushedImage;
use crate::split::PlatformDifferences;

#[doc(hidden)]
impl AssembledIndex {
    /// The released name of [`Self::digest_reference`].
    pub fn image(&self) -> String {
        self.digest_reference()
    }
}

#[doc(hidden)]
impl AuditResult {
    /// The released name of [`Self::most_severe`].
    pub fn gravest(&self) -> Option<&AuditedImage> {
        self.most_severe()
    }

    /// The released name of [`Self::image_uses`].
    pub fn uses(&self) -> impl Iterator<Item = (&ImageUse, &AuditedImage)> {
        self.image_uses()
    }

    /// The released name of [`Self::describe_totals`].
    pub fn sum(&self) -> String {
        self.describe_totals()
    }
}

#[doc(hidden)]
impl LogScanReport {
    /// The released name of [`Self::from_read_error`].
    pub fn unread(name: &str, error: &Error) -> Self {
        Self::from_read_error(name, error)
    }
}

#[doc(hidden)]
impl MonitorReport {
    /// The released name of [`Self::finding_ids`].
    pub fn names(&self) -> BTreeSet<String> {
        self.finding_ids()
    }

    /// The released name of [`Self::count_findings`].
    pub fn found(&self) -> usize {
        self.count_findings()
    }

    /// The released name of [`Self::count_unread`].
    pub fn unread(&self) -> usize {
        self.count_unread()
    }

    /// The released name of [`Self::logs_without_state`].
    pub fn begun(&self) -> impl Iterator<Item = &LogScanReport> {
        self.logs_without_state()
    }

    /// The released name of [`Self::describe_totals`].
    pub fn sum(&self) -> String {
        self.describe_totals()
    }
}

#[doc(hidden)]
impl PromotionOutcome {
    /// The released name of [`Self::is_success`].
    pub fn is_yes(self) -> bool {
        self.is_success()
    }
}

#[doc(hidden)]
impl PromoteReport {
    /// The released name of [`Self::tags_on_release`].
    pub fn naming(&self) -> Vec<&str> {
        self.tags_on_release()
    }

    /// The released name of [`Self::is_frozen_release_line`].
    pub fn is_line(&self, tag: &Tag) -> bool {
        self.is_frozen_release_line(tag)
    }
}

#[doc(hidden)]
impl PushedImage {
    /// The released name of [`Self::digest_reference`].
    pub fn image(&self) -> String {
        self.digest_reference()
    }
}

#[doc(hidden)]
impl PlatformDifferences {
    /// The released name of [`Self::most_severe_cause`].
    pub fn cause(&self) -> DifferenceCauseCode {
        self.most_severe_cause()
    }

    /// The released name of [`Self::format_builders`].
    pub fn who(&self) -> String {
        self.format_builders()
    }
}

#[doc(hidden)]
impl AssembledIndex {
    /// Notes on problems that did not stop the command.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.list_warnings().into_iter()
    }
}

#[doc(hidden)]
impl PromoteReport {
    /// Advice on the tags, attachments and release logs of an approved release. Empty without an approval.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = self.list_notes();
        notes.extend(self.list_release_warnings());
        notes
    }
}
