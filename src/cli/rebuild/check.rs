//! `quorate rebuild --check`.

use std::path::Path;
use std::time::Duration;

use quorate_rebuild::committed_files::{has_uncommitted_changes, read_committed_file};
use quorate_rebuild::mirror::GitMirror;
use quorate_rebuild::state::StateFolder;
use quorate_system::clock;
use quorate_system::messages::PrintableLines;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};

use super::RebuildArgs;
use super::logins::LoginCheck;
use crate::cli::command::CommandOutput;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::ops::rebuild::check::{BUILD_SCRIPT, CheckoutCheck};

impl RebuildArgs {
    /// Builds the checkout in the current folder twice, below the folder `state`.
    pub(super) async fn check_checkout(
        &self,
        state: &Path,
        session: &CommandSession,
    ) -> Result<CommandOutput, Error> {
        let checkout = std::env::current_dir()
            .map_err(|error| Error::invalid_request("cannot read the current folder").caused_by(error))?;
        let (mirror, head) =
            GitMirror::of_checkout(&checkout, session.timeout_or(timeouts::SOURCE_FETCH_SECONDS)).await?;
        if !self.machine.has_fixed_recipe() && read_committed_file(BUILD_SCRIPT).await?.is_none() {
            return Err(Error::invalid_request(format!("the commit has no script `{BUILD_SCRIPT}`")).hint(
                "commit the script that `quorate init` writes, or add `--build COMMAND`, or `--package NAME` for a flake",
            ));
        }
        let system = self.scope.select_checked_system()?;

        if has_uncommitted_changes().await {
            session
                .warn("only the commit HEAD is built, and this checkout has changes that are not committed");
        }

        // Each checkout has a folder and a lock of its own, so a running second builder does not block the check.
        let path_hash = Digest::of(checkout.as_os_str().as_encoded_bytes()).to_hex();
        let folder = StateFolder::open(&state.join("checks").join(format!("{path_hash:.12}")))?;

        let options = self.machine.or_command(&format!("sh ./{BUILD_SCRIPT}"));
        let registry = &session.registry_client(timeouts::TRANSFER_SECONDS)?;
        let images = self.list_images_of_checkout();
        let logins = LoginCheck {
            images: images.iter().collect(),
            vote_stores: self.votes_to.iter().collect(),
            may_be_offline: true,
            registry,
            session,
        };
        let machine = options
            .to_sandboxed_machine(self.collect_secrets(session, state), folder.path(), &logins)
            .await?;

        let check = CheckoutCheck {
            machine: &machine,
            mirror: &mirror,
            head: &head,
            system,
            builds: folder.path(),
            registry,
            timeout: session.timeout_or(timeouts::TRANSFER_SECONDS),
            started_at: clock::now(),
            messages: &PrintableLines(session),
        };
        // The first signal ends the build.
        let report = session.interrupt.run_with_grace_period(Duration::ZERO, Box::pin(check.run())).await;
        let report = report.unwrap_or_else(|| Err(Error::interrupted("interrupted")))?;

        if report.is_same {
            return Ok(CommandOutput::success(report));
        }
        let error = Error::refusal("two builds of this commit differ").hint(report.describe_next_step());
        Ok(CommandOutput::new(report, Some(error)))
    }

    /// The repositories in the project's policy, if it has a readable one.
    fn list_images_of_checkout(&self) -> Vec<Repository> {
        let path = self.rules.policy.as_deref().unwrap_or(Path::new("quorate.toml"));
        let Ok(policy) = quorate_system::files::read_policy(path) else { return Vec::new() };
        policy.image_rules().iter().filter_map(|rule| rule.repository().parse().ok()).collect()
    }
}
