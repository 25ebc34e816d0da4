//! The notifications of `rebuild`.

use quorate_clients::http::service::ServiceClient;
use quorate_rebuild::is_disk_full;
use quorate_rebuild::state::{RebuildState, StateFolder};
use quorate_report::RenderReport as _;
use quorate_report::rebuild::{MISSING_SPACE_FINDING, RebuildReport, RebuildRow};
use quorate_system::clock;
use quorate_types::error::Error;

use super::RebuildArgs;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;

impl RebuildArgs {
    /// Sends one notification for each new finding. After an error, the next run sends it again.
    pub(super) async fn notify_of_new_findings(
        &self,
        report: &RebuildReport,
        folder: &mut StateFolder,
        session: &CommandSession,
    ) -> Result<(), Error> {
        if !self.sends_notifications() {
            return Ok(());
        }

        // The signing half starts no build, which would show that a shortage has ended.
        if self.sign_only.is_some() && !report.finding_ids().contains(MISSING_SPACE_FINDING) {
            folder.state.notified.remove(MISSING_SPACE_FINDING);
        }
        self.send_if_new(report, &mut folder.state, session).await?;
        folder.save()
    }

    /// If a full disk has ended a run without a report, sends a report with that error. Only a service remembers that.
    pub(super) async fn notify_if_disk_is_full(
        &self,
        error: &Error,
        state: &mut RebuildState,
        session: &CommandSession,
    ) {
        if !self.sends_notifications() || !is_disk_full(error) {
            return;
        }

        let notify = async {
            self.service.check_notification_url(session)?;
            let images = self.scope.list_images(self.read_policy_file(session)?.as_ref())?;
            let rows =
                images.iter().map(|(image, _)| RebuildRow::new(image, None, None).with_missing_space(error));
            let report = RebuildReport::new(rows.collect(), state.identical, clock::now());
            self.send_if_new(&report, state, session).await
        };
        if let Err(error) = Box::pin(notify).await {
            session.printer.print_error(&error);
        }
    }

    fn sends_notifications(&self) -> bool {
        !self.dry_run && self.service.has_notification_target()
    }

    async fn send_if_new(
        &self,
        report: &RebuildReport,
        state: &mut RebuildState,
        session: &CommandSession,
    ) -> Result<(), Error> {
        let findings = report.finding_ids();
        if state.match_notified(&findings) {
            return Ok(());
        }

        let service = ServiceClient::with_client(&session.http_client(timeouts::TRANSFER_SECONDS)?);
        self.service.send_notification(&service, &report.render_json()).await?;
        state.notified.extend(findings);
        Ok(())
    }
}
