//! The reasons why a clean-up by the lists in `keep` could change a verdict, although all reads succeeded.

use std::collections::BTreeSet;

use quorate_report::status::{ReleaseRow, ReleaseState, RepositoryStatus, RowTag};
use quorate_types::error::Error;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::{ImageRule, TagKind};

use super::ReadRepository;
use super::run::{StatusRun, read_concurrently};

impl StatusRun<'_> {
    pub(super) async fn find_keep_gaps(&self, repositories: &mut [ReadRepository<'_>]) {
        for read in repositories.iter_mut().filter(|read| read.status.has_all_images()) {
            let gaps = [self.find_untagged_releases(&read.status), self.find_votes_without_index(read).await];
            read.status.keep_gaps.extend(gaps.into_iter().flatten());
            self.add_tags_without_manifest(&mut read.status).await;
        }

        let complete = repositories.iter().filter(|read| read.status.is_complete());
        let complete: BTreeSet<Repository> = complete.map(|read| read.status.repository.clone()).collect();
        for ReadRepository { status, .. } in repositories {
            for reader in self.list_readers_of_votes(&status.repository) {
                if !matches!(reader, RepositoryPattern::Exact(reader) if complete.contains(reader)) {
                    status.keep_gaps.push(format!(
                        "the releases of `{reader}` need the votes and dissents in this repository, and this report has no \
                         complete list of them"
                    ));
                }
            }
        }
    }

    /// A registry that has lost its storage, or lags behind, also lists tags without returning them. Their images are in no list.
    async fn add_tags_without_manifest(&self, status: &mut RepositoryStatus) {
        let own = status.repository.clone();
        for repository in self.find_vote_repositories(&own).into_iter().chain([&own]) {
            let tags = match self.context.registry.list_tags_without_manifest(repository).await {
                Ok(tags) => tags,
                Err(error) => {
                    status.add_keep_gap(&format!("`{repository}`"), &error.into());
                    continue;
                }
            };
            let Some((first, others)) = tags.split_first() else { continue };

            status.keep_gaps.push(format!(
                "the registry lists `{repository}:{first}`{}, but returns no manifest: try again, or delete the tag if you \
                 have deleted its image",
                count_others(others.len())
            ));
        }
    }

    /// The other repositories whose verdicts read the votes in `repository`.
    fn list_readers_of_votes(&self, repository: &Repository) -> BTreeSet<&RepositoryPattern> {
        let is_read_by_all = self.context.votes_from.contains(repository);
        let rules = self.contexts().flat_map(|context| context.policy.image_rules());
        let readers = rules.filter(|rule| is_read_by_all || rule.accepted_names().contains(repository));
        let is_itself = |pattern: &RepositoryPattern| matches!(pattern, RepositoryPattern::Exact(own) if own == repository);
        readers.map(ImageRule::pattern).filter(|pattern| !is_itself(pattern)).collect()
    }

    /// A registry does not list untagged manifests. If the release under `latest` has no lasting tag, the earlier releases
    /// have none either, and can still be running.
    fn find_untagged_releases(&self, status: &RepositoryStatus) -> Option<String> {
        let rules = self.context.policy.rules_for_repository(&status.repository);
        let follows_branch = |tag: &Tag| {
            let mut tag_rules = rules.iter().flat_map(|rule| rule.tag_rules());
            tag_rules.any(|rule| rule.matches(tag) && !rule.build_filter.accepts_git_tags())
        };

        // Each build may reuse a candidate tag such as `next`.
        let do_candidate_tags_last = status.rows.iter().any(|row| row.state == ReleaseState::Superseded);
        let has_lasting_tag = |row: &ReleaseRow, mutable: &Tag| {
            row.tags.iter().any(|RowTag { name, kind, .. }| match kind {
                Some(kind) => *kind == TagKind::Immutable && !follows_branch(mutable),
                None => do_candidate_tags_last || name.as_str().contains(|c: char| c.is_ascii_digit()),
            })
        };

        let tag = status.rows.iter().filter(|row| row.state != ReleaseState::Other).find_map(|row| {
            row.release_tags()
                .find(|tag| tag.kind != Some(TagKind::Immutable) && !has_lasting_tag(row, &tag.name))
        })?;
        Some(format!(
            "the earlier releases under `{}` may have no tag, so they cannot be listed: give each release a version or a \
             candidate tag that stays",
            tag.name
        ))
    }

    /// On a registry without the referrers API, the tags of votes show images whose index has no tag.
    async fn find_votes_without_index(
        &self,
        ReadRepository { status, tags }: &ReadRepository<'_>,
    ) -> Option<String> {
        let kept: BTreeSet<&Tag> = status.rows.iter().flat_map(|row| &row.keep.tags).collect();
        let unkept = tags.listed.iter().filter(|tag| !kept.contains(tag));
        let subjects: BTreeSet<Digest> = unkept.filter_map(parse_subject_of_own_tag).collect();

        let find = async |subject: &Digest, _| {
            let image = tags.repository.at_digest(*subject);
            Ok::<_, Error>(self.context.registry.fetch_manifest_head(&image).await?.is_some())
        };
        let found = read_concurrently(&subjects, find).await;
        let mut present = found.iter().filter(|(_, exists)| !matches!(exists, Ok(false)));
        let (first, _) = present.next()?;

        let others = count_others(present.count());
        Some(format!(
            "no tagged index contains {first}{others}, which builders have voted for: tag the index if it is a release, or \
             delete the image"
        ))
    }
}

fn count_others(count: usize) -> String {
    if count == 0 { String::new() } else { format!(" and {count} more") }
}

/// The image in a tag that `quorate` attaches, `sha256-<hex>.q-…`.
fn parse_subject_of_own_tag(tag: &Tag) -> Option<Digest> {
    let (hex, _) = tag.as_str().strip_prefix("sha256-")?.split_once(".q-")?;
    Digest::from_hex(hex).ok()
}
