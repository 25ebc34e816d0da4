//! The report of `promote --ready`: the promotions that were due, and the releases that need attention.

use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::names::is_latest_tag;
use quorate_verify::policy::model::version::ReleaseVersion;
use serde_json::Value;

use crate::json::{ErrorJson, json_types, to_json_document, to_strings};
use crate::promote::PromoteReport;
use crate::style::TextStyle;
use crate::{RenderReport, StepOutputs};

pub const MEDIA_TYPE: &str = "application/vnd.quorate.promote-ready.v1+json";

pub struct ReadyReport {
    pub repository: Repository,
    pub dry_run: bool,
    /// In the order of the run.
    pub due: Vec<DuePromotion>,
    /// The releases that the run leaves alone.
    pub warnings: Vec<String>,
    /// The dissents, refusals and failed reads of the plan.
    pub failures: Vec<Error>,
}

pub struct DuePromotion {
    pub digest: Digest,
    pub commit: CommitHash,
    pub version: ReleaseVersion,
    pub tags: Vec<Tag>,
    pub promotion: Option<PromoteReport>,
    pub copy: Option<PromoteReport>,
    /// The failure of the promotion, or of the copy.
    pub error: Option<Error>,
}

json_types! {
    pub(crate) struct ReadyJson<'a> {
        repository: String,
        dry_run: bool,
        /// In the order of the run.
        due: Vec<DuePromotionJson<'a>>,
        /// The releases that the run leaves alone.
        warnings: &'a [String],
        /// The dissents, refusals and failed reads of the plan. Each fails the run.
        failures: Vec<ErrorJson>,
    }
    struct DuePromotionJson<'a> {
        version: String,
        commit: &'a CommitHash,
        digest: Digest,
        tags: Vec<String>,
        /// It is null in a dry run, and if the promotion has no verdict.
        promote: Option<Value> as Document("promote") and OrNull,
        /// With `--to`: the promotion in that repository.
        copy: Option<Value> as Document("promote") and OrNull,
        error: Option<ErrorJson>,
    }
}

impl DuePromotion {
    pub fn new(digest: Digest, commit: CommitHash, version: ReleaseVersion, tags: Vec<Tag>) -> Self {
        Self { digest, commit, version, tags, promotion: None, copy: None, error: None }
    }

    fn list_reports(&self) -> impl Iterator<Item = &PromoteReport> {
        self.promotion.iter().chain(&self.copy)
    }

    fn describe_plan(&self) -> String {
        format!(
            "{} (commit {:.7}) gets {}",
            self.version,
            self.commit.as_str(),
            to_strings(&self.tags).join(", ")
        )
    }
}

impl ReadyReport {
    pub fn list_errors(&self) -> impl Iterator<Item = &Error> {
        self.due.iter().filter_map(|due| due.error.as_ref()).chain(&self.failures)
    }

    /// The release that a later job deploys: the last one for `latest`, or else the last one.
    pub fn find_main_promotion(&self) -> Option<&PromoteReport> {
        let is_for_latest = |due: &&DuePromotion| due.tags.iter().any(is_latest_tag);
        let has_latest = self.due.iter().any(|due| is_for_latest(&due));
        let promotions = self.due.iter().filter(|due| !has_latest || is_for_latest(due));
        promotions.filter_map(|due| due.promotion.as_ref()).rfind(|promotion| promotion.is_released())
    }

    fn list_reports(&self) -> impl Iterator<Item = &PromoteReport> {
        self.due.iter().flat_map(DuePromotion::list_reports)
    }
}

impl RenderReport for ReadyReport {
    fn render_text(&self, style: TextStyle) -> String {
        if self.due.is_empty() && self.failures.iter().any(|error| error.kind() != ErrorKind::No) {
            return format!("it is not known whether a promotion is due in {}", self.repository);
        }
        if self.due.is_empty() {
            return format!("no promotion is due in {}", self.repository);
        }
        if self.dry_run {
            let lines = self.due.iter().map(|due| format!("\n  {}", due.describe_plan()));
            return format!(
                "due in {}, and not written in this dry run:{}",
                self.repository,
                lines.collect::<String>()
            );
        }

        let texts: Vec<_> =
            self.list_reports().map(|report| report.render_text(style).trim_end().to_owned()).collect();
        texts.join("\n\n")
    }

    fn render_json(&self) -> Value {
        let due = self.due.iter().map(|due| DuePromotionJson {
            version: due.version.to_string(),
            commit: &due.commit,
            digest: due.digest,
            tags: to_strings(&due.tags),
            promote: due.promotion.as_ref().map(RenderReport::render_json),
            copy: due.copy.as_ref().map(RenderReport::render_json),
            error: due.error.as_ref().map(Into::into),
        });
        let body = ReadyJson {
            repository: self.repository.to_string(),
            dry_run: self.dry_run,
            due: due.collect(),
            warnings: &self.warnings,
            failures: self.failures.iter().map(Into::into).collect(),
        };
        to_json_document(MEDIA_TYPE, body)
    }

    /// In a dry run, reviewers read the plan here.
    fn render_markdown(&self) -> Option<String> {
        let parts: Vec<_> = if self.dry_run {
            self.due
                .iter()
                .map(|due| format!("- Due: `{}`, for `{}`", due.describe_plan(), due.digest))
                .collect()
        } else {
            self.list_reports().filter_map(RenderReport::render_markdown).collect()
        };
        (!parts.is_empty()).then(|| parts.join("\n\n"))
    }

    fn step_outputs(&self) -> StepOutputs {
        if !self.dry_run {
            return self.find_main_promotion().map_or_default(RenderReport::step_outputs);
        }

        let writes =
            self.due.iter().flat_map(|due| due.tags.iter().map(|tag| format!("{tag}={}", due.digest)));
        let mut versions: Vec<_> = self.due.iter().map(|due| due.version.to_string()).collect();
        versions.dedup();
        vec![("due", writes.collect::<Vec<_>>().join(",")), ("versions", versions.join(", "))]
    }

    fn describe_changes(&self) -> Option<String> {
        let changes: Vec<_> = self.list_reports().filter_map(RenderReport::describe_changes).collect();
        (!changes.is_empty()).then(|| changes.join(", and "))
    }
}
