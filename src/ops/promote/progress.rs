//! The state of a promotion that outlasts its attempts, and also a change of its policy.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_clients::registry::RawManifest;
use quorate_report::promote::PromoteReport;
use quorate_system::files::journal::Journal;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use serde_json::json;

use super::copy::CopyTotals;
use super::wait::PromotionWait;

pub(crate) struct PromotionProgress<'a> {
    pub(super) wait: PromotionWait<'a>,
    /// The image of the request. Its tag is resolved once.
    pub(super) image: Option<RawManifest>,
    pub(super) journal: Journal,
    /// The last report of an attempt, with the work of the attempts before it.
    pub(super) earlier: Option<PromoteReport>,
    pub(super) copy_totals: Arc<Mutex<CopyTotals>>,
}

impl<'a> PromotionProgress<'a> {
    /// The time of `--wait` begins now.
    pub(crate) fn new(
        wait: Option<Duration>,
        interrupt: &'a Interrupt,
        messages: &'a (dyn Messages + Sync),
    ) -> Self {
        Self {
            wait: PromotionWait::new(wait, interrupt, messages),
            image: None,
            journal: Journal::default(),
            earlier: None,
            copy_totals: Arc::default(),
        }
    }

    /// Pauses if the error can pass by itself. Returns whether another attempt follows.
    pub(crate) async fn pause_after_error(&mut self, error: &Error) -> bool {
        self.wait.pause_after_error(error).await
    }

    /// Ends the promotion without a decision. An earlier attempt may have written tags, and only its report shows them.
    pub(crate) fn end_with_error(&mut self, error: Error) -> Result<PromoteReport, Error> {
        match self.earlier.take().filter(|report| report.unfinished.is_some() || report.has_written()) {
            Some(report) => Ok(self.end_with_report(PromoteReport { unfinished: Some(error), ..report })),
            None => Err(error),
        }
    }

    pub(super) fn end_with_report(&mut self, mut report: PromoteReport) -> PromoteReport {
        if let Err(error) = self.journal.append_step("end", json!({ "outcome": report.outcome().as_str() })) {
            report.unfinished.get_or_insert(error);
        }
        report
    }
}
