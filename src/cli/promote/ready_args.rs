//! The options of `promote --ready`.

use std::str::FromStr;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_types::oci::{Digest, Tag};

use crate::cli::value_parsers::SeparatedList;

#[derive(Args)]
pub(super) struct ReadyArgs {
    /// Promote each version that has its votes and lacks its tags
    ///
    /// For a scheduled job. A version is skipped unless the git remote has its git tag at the voted commit, and no rollback is
    /// undone. A tag that names a withdrawn release returns to the newest released version that fits. With `--to`, each
    /// promoted release is also copied.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_READY")]
    pub(super) ready: bool,
    /// With `--ready`: text before the commit in the tags of candidates, or `any`
    ///
    /// Each variant of an image has its own. Candidates such as `git-v1.4.2` belong to the default.
    #[arg(long, value_name = "PREFIX", default_value = "git-", env = "QUORATE_COMMIT_PREFIX")]
    pub(super) commit_prefix: String,
    /// With `--ready`: write nothing but these tags, as in the step output `due` of a dry run
    #[arg(long, value_name = "TAG=DIGEST", env = "QUORATE_PROMOTE_ONLY")]
    pub(super) only: Vec<SeparatedList<ReviewedWrite>>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReviewedWrite(pub(super) Tag, pub(super) Digest);

impl FromStr for ReviewedWrite {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = text
            .split_once('=')
            .and_then(|(tag, digest)| Some(Self(tag.parse().ok()?, digest.parse().ok()?)));
        parsed.ok_or("write TAG=DIGEST, as in the step output `due` of `promote --ready --dry-run`")
    }
}
