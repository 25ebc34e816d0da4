//! The further versions of a commit whose final version is released. Votes outlast a mistyped git tag, and a version tag
//! cannot be taken back. So such a version keeps its row and its plan, but gets no command.

use std::collections::BTreeMap;

use quorate_report::status::{ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::model::tag_role::has_whole_version;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::release_tags::TagChange;

use super::run::StatusRun;
use crate::ops::promote::{PromoteArguments, preview_promotion};

/// A version tag that `verify` approves.
struct ReleasedVersion {
    version: ReleaseVersion,
    tag: Tag,
    index: Option<Digest>,
}

impl StatusRun<'_> {
    pub(super) async fn withhold_commands_for_further_versions(&self, status: &mut RepositoryStatus) {
        let rules = self.context.policy.rules_for_repository(&status.repository);
        let by_commit = list_released_versions(&status.rows, &rules);

        for row in &mut status.rows {
            let Some(released) = row.commit.as_ref().and_then(|commit| by_commit.get(commit)) else {
                continue;
            };
            let finals = released.iter().filter(|one| !one.version.is_prerelease());
            let Some(highest) = finals.map(|one| &one.version).max() else { continue };

            let is_further = |version: &ReleaseVersion| released.iter().all(|one| one.version != *version);
            if list_advised_versions(row).into_iter().any(is_further) {
                row.commit_released_as = Some(highest.clone());
                let own = released.iter().filter(|one| one.index == row.digest);
                let own_tag = own.max_by_key(|one| &one.version).map(|one| &one.tag);
                Box::pin(self.limit_commands(&status.repository, row, own_tag)).await;
            }
        }
    }

    /// Replaces the commands of a row with those for its released version, which can still have to restore `latest`.
    async fn limit_commands(&self, repository: &Repository, row: &mut ReleaseRow, version_tag: Option<&Tag>) {
        let Some(promotion) = &mut row.promotion else { return };

        let mut limited = None;
        if let Some(tag) = version_tag {
            let image = repository.at_tag(tag.clone());
            let arguments = PromoteArguments { commit: row.commit.clone(), ..PromoteArguments::new(image) };
            if let Ok(report) = preview_promotion(&self.context.with_own_memory(), &arguments).await {
                limited = self.describe_promotion(arguments, report).await.and_then(Result::ok);
            }
        }

        (promotion.command, promotion.completing_command, promotion.rollback_command) = limited
            .map_or_default(|limited| {
                (limited.command, limited.completing_command, limited.rollback_command)
            });
    }
}

fn list_released_versions(
    rows: &[ReleaseRow],
    rules: &[&ImageRule],
) -> BTreeMap<CommitHash, Vec<ReleasedVersion>> {
    let mut by_commit: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in rows {
        for tag in row.tags.iter().filter(|tag| tag.is_approved_release_tag()) {
            if let (Some(commit), Some(version)) = (&row.commit, &tag.version)
                && has_whole_version(&tag.name, version, rules)
            {
                let released =
                    ReleasedVersion { version: version.clone(), tag: tag.name.clone(), index: row.digest };
                by_commit.entry(commit.clone()).or_default().push(released);
            }
        }
    }
    by_commit
}

/// The versions that a command for the row would wait for, or write a tag for.
fn list_advised_versions(row: &ReleaseRow) -> Vec<&ReleaseVersion> {
    let awaited = row.version.iter().filter(|_| row.state == ReleaseState::Waiting);
    let planned = row.promotion.iter().flat_map(|promotion| &promotion.release_tags.0);
    let written = planned.filter(|tag| tag.change != TagChange::Keep).filter_map(|tag| tag.version.as_ref());
    awaited.chain(written).collect()
}
