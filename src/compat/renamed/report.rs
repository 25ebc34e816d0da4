//! The released names of renamed items of `report`.

use std::collections::BTreeSet;

use quorate_cluster::ImageUse;
use quorate_diagnosis::difference::DifferenceCauseCode;
use quorate_types::error::Error;
use quorate_types::oci::Tag;

use crate::report::assemble::AssembledIndex;
use crate::report::audit::{AuditResult, AuditedImage};
use crate::report::monitor::{LogScanReport, MonitorReport};
use crate::report::promote::{PromoteReport, PromotionOutcome};
use crate::report::push::PushedImage;
use crate::report::split::PlatformDifferences;

pub(crate) mod anchor {
    pub use crate::report::anchor::{
        AnchorReport as Report, LoggedReleaseReport as Anchored, ReleaseLogAction as Action,
        ReleaseLogStatus as Shown, render_anchor_json as json, render_anchor_text as text,
    };
}

pub(crate) mod assemble {
    pub use crate::report::assemble::{
        AssembleOutcome as Report, AssembledIndex as Assembled, render_assemble_json as json,
        render_assemble_markdown as markdown, render_assemble_text as text,
        render_buildx_metadata as metadata,
    };
}

pub(crate) mod attest {
    pub use crate::report::attest::{
        AttachedBundleReport as Attached, AttestOutcome as Report, BuildMismatch as Difference,
        SignedVoteReport as Attested, UnfinishedVote as Unfinished, render_attest_json as json,
        render_attest_text as text,
    };
}

pub(crate) mod audit {
    pub use crate::report::audit::{
        AuditResult as Audit, AuditedImage as Image, render_audit_html as page, render_audit_json as json,
        render_audit_markdown as summary, render_audit_text as text,
    };
}

pub(crate) mod compare {
    pub use crate::report::compare::{
        has_same_content as is_same, render_compare_json as json, render_compare_text as text,
    };
}

pub(crate) mod html {
    pub use crate::report::html::{render_undecided_html as undecided, render_verify_html as verify};
}

pub(crate) mod init {
    pub use crate::report::init::{
        render_file_previews as shown, render_init_json as json, render_init_text as text,
    };
}

pub(crate) mod inspect {
    pub use crate::report::inspect::{
        BundleVerification as Standing, ImageSummary as Image, InspectReport as Inspected,
        InspectedBundle as Seen, ManifestNode as Node, render_inspect_json as json,
        render_inspect_text as text,
    };
}

pub(crate) mod markdown {
    pub use crate::report::markdown::{escape_markdown as escape, render_error_markdown as error};
}

pub(crate) mod root {
    pub use crate::report::render_undecided_json as undecided;
}

pub(crate) mod monitor {
    pub use crate::report::monitor::{
        LogInconsistency as Broken, LogScanOutcome as Progress, LogScanReport as Log,
        METRICS_MEDIA_TYPE as METRICS, MonitorReport as Round, render_monitor_ended_json as ended,
        render_monitor_json as json, render_monitor_markdown as summary, render_monitor_metrics as metrics,
        render_monitor_text as text,
    };
}

pub(crate) mod node {
    pub use crate::report::node::is_pull_allowed as is_allowed;
}

pub(crate) mod pack {
    pub use crate::report::pack::{
        OfflineBundleSummary as Packed, PackReport as Report, render_pack_json as json,
        render_pack_text as text,
    };
}

pub(crate) mod policy {
    pub use crate::report::policy::render_policy_text as text;
}

pub(crate) mod promote {
    pub use crate::report::promote::{
        CopySummary as Copied, PromoteReport as Report, PromotionOutcome as Outcome,
        PromotionRecordOutcome as Record, RELEASE_LINE_RULES_HINT as LINES, TagAction as Action,
        TagRemoval as Removal, render_promote_json as json, render_promote_markdown as markdown,
        render_promote_text as text,
    };
}

pub(crate) mod push {
    pub use crate::report::push::{
        PushOutcome as Report, PushTargetReport as Target, PushedImage as Pushed,
        render_descriptor_json as descriptor, render_push_json as json, render_push_markdown as markdown,
        render_push_text as text,
    };
}

pub(crate) mod split {
    pub use crate::report::split::{PlatformDifferences as Split, render_splits_text as text};
}

pub(crate) mod style {
    pub use crate::report::style::TextStyle as Style;
}

pub(crate) mod verdict {
    pub use crate::report::verdict::{
        ImageVerifyResult as Asked, VerdictNoteCode as Note, VerifiedImage as Verified,
        describe_missing_votes as lacking, describe_refusal as in_brief, describe_refusal_cause as why,
        find_most_severe_result as most_severe, refusal_reason_and_hint as next,
    };
}

pub(crate) mod webhook {
    pub use crate::report::webhook::{
        describe_reload_failure as trouble, render_kubernetes_list_json as manifests,
        render_webhook_ended_json as ended,
    };
}

#[doc(hidden)]
impl AssembledIndex {
    /// The released name of [`Self::digest_reference`].
    pub fn image(&self) -> String {
        self.digest_reference()
    }
}

#[doc(hidden)]
impl AuditResult {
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
