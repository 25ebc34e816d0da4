//! What a CI job makes of a promotion: whether it fails, and which image its later steps get.

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_report::promote::PromoteReport;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Digest;

use crate::cli::command::CommandOutput;

const PENDING_NOTE: &str = "pending: votes are missing. A scheduled `quorate promote --ready` releases this version when they arrive";
const ROLLBACK_HINT: &str = "to move back to this release, add `--allow-rollback`. In the jobs of `init`, set the input `roll-back`, \
    or on GitLab the variable ROLL_BACK=true";

#[derive(Args)]
pub(super) struct JobResultArgs {
    /// Exit with 0 if a version only lacks the votes of other builders
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ALLOW_PENDING")]
    allow_pending: bool,
    /// Exit with 1 if a tag such as `latest` ends on another release
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_EXPECT_ALL_TAGS")]
    pub(super) expect_all_tags: bool,
    /// Write the digest of the promoted image to this file, or else empty it
    #[arg(long, value_name = "FILE", env = "QUORATE_PROMOTE_DIGEST_FILE")]
    digest_file: Option<PathBuf>,
}

impl JobResultArgs {
    /// Precedes the promotion, so that no failure leaves the digest of an earlier run.
    pub(super) fn empty_digest_file(&self) -> Result<(), Error> {
        self.write_digest_file(None).map_err(|error| Error::invalid_request("no tag moved").wrap(error))
    }

    pub(super) fn write_digest_file(&self, digest: Option<Digest>) -> Result<(), Error> {
        let Some(path) = &self.digest_file else { return Ok(()) };
        let text = digest.map_or_default(|digest| digest.to_string());
        files::write_file(path, text.as_bytes()).map_err(|error| {
            Error::undecided(format!("`{}` of `--digest-file` cannot be written", path.display()))
                .caused_by(error)
        })
    }

    /// The output of one promotion, with the exit code that these options ask for.
    pub(super) fn conclude(&self, mut output: CommandOutput<PromoteReport>) -> CommandOutput {
        let report = &output.report;
        if self.allow_pending && report.is_pending() {
            output.error = None;
            return output.with_notes([PENDING_NOTE.to_owned()]).into_final();
        }

        if output.error.is_none() {
            let written = self.write_digest_file((!report.dry_run).then_some(report.verdict.digest));
            output.error = written.and_then(|()| self.check_tags(report)).err();
        }
        output.into_final()
    }

    fn check_tags(&self, report: &PromoteReport) -> Result<(), Error> {
        let others = report.tags.iter().filter(|tag| !tag.points_to_release());
        let others: Vec<_> = others.map(|other| format!("`{}`", other.tag)).collect();
        if others.is_empty() || !self.expect_all_tags {
            return Ok(());
        }
        let problem = format!("the promotion has finished, but another release has {}", others.join(", "));
        Err(Error::refusal(problem).hint(ROLLBACK_HINT))
    }
}
