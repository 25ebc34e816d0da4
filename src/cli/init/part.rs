//! `quorate init --only`.

use std::path::PathBuf;

use quorate_init::first_policy::FirstPolicy;
use quorate_init::{BUILD_SCRIPT, ExistingReleaseJobs, Forge, ForgeRepository, GeneratedFile, POLICY_PATH};
use quorate_report::init::{
    InitReport, InitRun, render_file_previews, render_policy_advice, render_script_advice,
};
use quorate_system::git;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use super::InitArgs;
use super::review::{Proposal, SettingsReview};
use crate::cli::command::CommandOutput;
use crate::cli::first_policy::{read_builders, render_valid_policy};
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::flatten_lists;
use crate::ops::init::new_files::create_all_or_none;
use crate::ops::init::{
    DetectedProject, FreshCopies, InitRequest, InitScope, PrivateSigstore, detect_forge, find_checkout,
    list_forges_with_copies, require_files_absent,
};

impl InitArgs {
    pub(super) async fn write_policy(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let checkout = find_checkout().await?;
        if !self.dry_run {
            require_files_absent(&checkout.top, &[POLICY_PATH])?;
        }
        let builders = read_builders(&flatten_lists(&self.public_key))?;
        if builders.is_empty() && !self.keyless {
            return Err(Error::invalid_request("`--only policy` needs the public key of each builder").hint(
                "create a key with `quorate key generate ../github.key`, and add `--public-key ../github.key.pub`. A public \
                 repository on GitHub can use `--keyless` instead",
            ));
        }

        let detected =
            DetectedProject::find(checkout, self.find_home().await?, PrivateSigstore::default()).await;
        // An unknown forge is read like Gitea, whose workflows have the form of GitHub's.
        let forge = self.forge.or_else(|| detected.forge()).unwrap_or(Forge::Gitea);
        let command = self.to_command().with_values("--only", ["policy"]);
        let request = InitRequest { scope: InitScope::Policy, command, ..self.to_request()? };
        let review = SettingsReview { session, detected: &detected, forge, is_offline: self.offline };
        let Proposal { request, settings, rows, is_reviewed } = review.settle(request).await?;

        let jobs = detected
            .old_jobs
            .select_release_jobs(Some(&settings.image.value))
            .with_variant(request.variant.as_ref());
        let keyless_workflow =
            self.keyless.then(|| self.find_keyless_workflow(&detected.home, &jobs)).transpose()?;
        let policy = FirstPolicy {
            repository: &settings.image.value,
            platforms: settings.list_platforms(),
            quorum: builders.len() + usize::from(self.keyless),
            source: Some(&detected.home),
            releases: settings.to_release_rules(&request),
            builders,
            keyless_workflow,
            transparency: self.transparency.unwrap_or_default(),
        };
        let files = vec![GeneratedFile { path: POLICY_PATH.to_owned(), text: render_valid_policy(&policy)? }];
        if self.dry_run {
            session.printer.print_message(&render_file_previews(&files));
        } else {
            create_all_or_none(&detected.checkout.top, &files)?;
        }

        let run = InitRun {
            command: &request.command,
            build: &settings.build.value,
            checkout_root: &detected.checkout.top,
            written_files: &[],
            has_reviewed_settings: is_reviewed,
        };
        let columns = session.printer.message_columns().unwrap_or(usize::MAX);
        let advice = render_policy_advice(&run, &rows, &policy, (forge, &detected.old_jobs, &jobs), columns);
        Ok(self.report_part(detected.checkout.top.clone(), files, advice).await)
    }

    /// The file of the job that will vote. Its certificate names that file.
    fn find_keyless_workflow<'j>(
        &self,
        home: &ForgeRepository,
        jobs: &'j ExistingReleaseJobs<'_>,
    ) -> Result<&'j str, Error> {
        const KEY_HINT: &str =
            "use a key instead: `quorate key generate ../ci.key`, and `--public-key ../ci.key.pub`";
        if Forge::from_known_host(home) != Some(Forge::GitHub) {
            return Err(
                Error::invalid_request("`--keyless` is for repositories on github.com").hint(KEY_HINT)
            );
        }
        if self.transparency.is_some_and(|level| !level.has_log()) {
            return Err(Error::invalid_request(
                "`--keyless` publishes the repository's name, so it needs a log",
            )
            .hint(KEY_HINT));
        }

        let mut files = jobs.list_releasing_files();
        files.retain(|file| file.starts_with(".github/workflows/"));
        let problem = match Vec::from_iter(files)[..] {
            [only] => return Ok(only),
            [] => "no workflow pushes the image".to_owned(),
            ref several => format!("several workflows push the image: `{}`", several.join("`, `")),
        };
        Err(Error::invalid_request(to_printable_line(&format!(
            "`--keyless` needs the workflow that will vote, but {problem}"
        )))
        .hint(format!(
            "let exactly one workflow in this checkout push the image, and run `init` again. Or {KEY_HINT}"
        )))
    }

    pub(super) async fn write_script(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let checkout = find_checkout().await?;
        if !self.dry_run {
            require_files_absent(&checkout.top, &[BUILD_SCRIPT])?;
        }

        let detected =
            DetectedProject::find(checkout, self.find_home().await?, PrivateSigstore::default()).await;
        // The script is the same on all forges.
        let forge = self.forge.or_else(|| detected.forge()).unwrap_or(Forge::Gitea);
        let mut request = self.to_request()?;
        request.limit_to_script(&detected)?;

        request.command = request.command.with_values("--only", [BUILD_SCRIPT]);
        let review = SettingsReview { session, detected: &detected, forge, is_offline: true };
        let Proposal { request, settings, rows, is_reviewed } = review.settle(request).await?;

        let jobs = detected.old_jobs.select_release_jobs(Some(&settings.image.value));
        let columns = session.printer.message_columns().unwrap_or(usize::MAX);
        let run = InitRun {
            command: &request.command,
            build: &settings.build.value,
            checkout_root: &detected.checkout.top,
            written_files: &[],
            has_reviewed_settings: is_reviewed,
        };
        let frontend = settings.find_unpinned_frontend(&detected.checkout.top);
        let advice =
            render_script_advice(&run, &rows, &jobs, &detected.linked_sources, frontend.as_ref(), columns);

        let files = vec![settings.render_script()?];
        if self.dry_run {
            session.printer.print_message(&render_file_previews(&files));
        } else {
            create_all_or_none(&detected.checkout.top, &files)?;
        }
        Ok(self.report_part(detected.checkout.top, files, advice).await)
    }

    pub(super) async fn write_copies(&self) -> Result<CommandOutput, Error> {
        let top = find_checkout().await?.top;
        let mut forges = self.forge.map_or_else(|| list_forges_with_copies(&top), |forge| vec![forge]);
        if forges.is_empty() {
            let forge = Forge::from_known_host(&self.find_home().await?).or_else(|| detect_forge(&top));
            forges.push(forge.ok_or_else(|| {
                Error::invalid_request("`--forge` is missing").hint("use github, gitlab, forgejo or gitea")
            })?);
        }

        let copies = FreshCopies::plan(&top, &forges, self.offline).await?;
        if !self.dry_run {
            copies.write(&top)?;
        }

        let advice = if copies.replaced.is_empty() {
            "the project had no copies. If its jobs name a commit of quorate, change that commit instead, \
             and delete these new files"
                .to_owned()
        } else {
            format!(
                "the copies are for quorate {}. Give the jobs this version of the program, and commit the \
                 copies to the default branch",
                env!("CARGO_PKG_VERSION")
            )
        };
        let mut files = [copies.replaced, copies.added].concat();
        files.sort_by(|one, other| one.path.cmp(&other.path));
        Ok(self.report_part(top, files, advice).await)
    }

    async fn report_part(&self, top: PathBuf, files: Vec<GeneratedFile>, advice: String) -> CommandOutput {
        let mut notes = vec![advice];
        let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
        let ignored = git::list_ignored_paths(&top, &paths).await;
        if self.dry_run {
            notes.push("nothing was written".to_owned());
        } else if !ignored.is_empty() {
            notes.push(format!("git ignores some files, so run:\n  git add -f :/{}", ignored.join(" :/")));
        }

        CommandOutput::success(InitReport {
            checkout_root: top,
            files,
            is_written: !self.dry_run,
            has_shown_paths: false,
        })
        .with_notes(notes)
    }
}
