//! The options with which `status` plans the scheduled job.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use clap::{Args, Parser};
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::forge_tags::ForgeTags;

use super::option_files::{format_path, read_option_file};
use super::value_parsers::{NO_REQUIREMENT, SeparatedList, ValueOrAny, flatten_lists};
use crate::ops::status::JobOptions;

#[derive(Args)]
pub(super) struct ScheduledJobArgs {
    /// Show what `promote --ready` would do with the candidates whose tags are PREFIX and a commit
    ///
    /// The usual prefix is `git-`, and `any` takes all candidates. Only the releases that the job needs are read. The
    /// options of its promotions come from the variables of `promote`: `QUORATE_PROMOTE_TAG`, `QUORATE_ADOPT`,
    /// `QUORATE_QUORUM` and `QUORATE_ENVIRONMENT`.
    #[arg(long, value_name = "PREFIX", env = "QUORATE_SCHEDULED_JOB", conflicts_with = "new_policy")]
    scheduled_job: Option<String>,
    /// With `--scheduled-job`: output of `git ls-remote --tags`. A version is skipped unless its git tag points to its commit
    #[arg(long, value_name = "FILE", env = "QUORATE_FORGE_TAGS")]
    forge_tags: Option<PathBuf>,
}

/// The options of `promote` that change its plan. They are only read for the scheduled job, so that they cannot fail
/// another run of `status` in the same environment.
#[derive(Parser)]
struct PromoteVariables {
    #[arg(long, env = "QUORATE_PROMOTE_TAG")]
    tag: Vec<SeparatedList<Tag>>,
    #[arg(long, env = "QUORATE_ADOPT")]
    adopt: Vec<SeparatedList<AdoptedImage>>,
    #[arg(long, default_value = NO_REQUIREMENT, env = "QUORATE_QUORUM")]
    quorum: ValueOrAny<NonZeroU32>,
    #[arg(long, env = "QUORATE_ENVIRONMENT")]
    environment: Option<String>,
}

impl ScheduledJobArgs {
    pub(super) fn read_job_options(&self) -> Result<Option<JobOptions>, Error> {
        let Some(prefix) = &self.scheduled_job else { return Ok(None) };
        let variables = PromoteVariables::try_parse_from(["promote"]).map_err(|error| {
            let message = error.to_string();
            let cause = message.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned();
            Error::invalid_request("a variable of `promote` is invalid").caused_by(cause).hint(
                "correct or unset QUORATE_PROMOTE_TAG, QUORATE_ADOPT, QUORATE_QUORUM or QUORATE_ENVIRONMENT",
            )
        })?;

        Ok(Some(JobOptions {
            prefix: (prefix != NO_REQUIREMENT).then(|| prefix.clone()),
            forge_tags: self.forge_tags.as_deref().map(read_forge_tags).transpose()?,
            leaves_withdrawn_releases: true,
            tags: flatten_lists(&variables.tag),
            adopt: flatten_lists(&variables.adopt),
            quorum: variables.quorum.0,
            environment: variables.environment,
        }))
    }
}

fn read_forge_tags(path: &Path) -> Result<ForgeTags, Error> {
    decode_text(&read_option_file(path)?).into_lossy().parse::<ForgeTags>().map_err(|error| {
        Error::invalid_request(format!("`{}` is not a list of git tags", format_path(path)))
            .caused_by(error)
            .hint("write the output of `git ls-remote --tags origin` to this file")
    })
}
