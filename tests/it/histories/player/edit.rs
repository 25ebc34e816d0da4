//! Changes of the policy and of the registry, without `quorate`.

use super::Player;
use crate::histories::model::{Completeness, Model, Withdrawal, is_mark_tag};
use crate::histories::steps::{Build, PolicyEdit, RENAMED_SOURCE, RegistryEdit, RepositoryRole};

impl Player<'_> {
    pub(super) fn edit_policy(&mut self, build: Build, edit: PolicyEdit) {
        self.log(&format!("policy: {edit:?} (image {}, commit c{})", build.content, build.commit.0));
        match edit {
            PolicyEdit::WaiveDissents => {
                let votes = self.read_model().votes.into_iter().map(|stored| stored.vote);
                let dissents = votes.filter(|vote| vote.is_dissent && vote.commit == build.commit);
                self.policy.waived.extend(dissents.map(|dissent| dissent.statement));
            }
            PolicyEdit::WithdrawImage | PolicyEdit::WithdrawCommit => {
                let images = self
                    .policy
                    .setup
                    .platforms
                    .iter()
                    .map(|platform| self.project.fixtures.image(build.content, *platform));
                self.policy.withdraw(Withdrawal {
                    configs: images.map(|image| image.config_digest.clone()).collect(),
                    commit: (edit == PolicyEdit::WithdrawCommit).then_some(build.commit),
                });
            }
            PolicyEdit::WithdrawEarlierCommits => self.policy.first_commit = build.commit,
            PolicyEdit::RaiseQuorum => self.raise_quorum(),
            PolicyEdit::RenameSource => self.policy.source = RENAMED_SOURCE,
            PolicyEdit::RequireLog(is_required) => self.policy.setup.needs_transparency = is_required,
            // A policy with fewer builders than its quorum is invalid.
            PolicyEdit::Revoke(_) | PolicyEdit::ListBuilder(_, false) if !self.policy.revoked.is_empty() => {}
            PolicyEdit::Revoke(builder) => drop(self.policy.revoked.insert(builder)),
            PolicyEdit::ListBuilder(builder, false) => {
                self.policy.revoked.insert(builder);
                self.policy.unlisted = Some(builder);
            }
            PolicyEdit::ListBuilder(builder, true) => {
                if self.policy.unlisted.take_if(|unlisted| *unlisted == builder).is_some() {
                    self.policy.revoked.remove(builder);
                }
            }
        }
        self.project.write_policy(&self.policy);
    }

    pub(super) fn edit_registry(&mut self, build: Build, edit: &RegistryEdit) {
        let candidate = build.commit.candidate_tag();
        self.log(&format!("by hand: {edit:?} ({candidate})"));
        let before = self.read_model();
        let old = before.repository(RepositoryRole::Origin);
        let index = old.find(&candidate);
        let platforms: Vec<&str> = index.iter().flat_map(|index| index.children()).collect();
        let origin = self.store.repository_mut(RepositoryRole::Origin.path());
        match edit {
            RegistryEdit::MoveTag(tag) => {
                if let Some(index) = index {
                    origin.put_manifest(tag, index.clone());
                }
            }
            RegistryEdit::DeleteTag(tag) => origin.delete_tag(tag),
            RegistryEdit::DeleteCandidateTags => {
                old.tags
                    .keys()
                    .filter(|tag| tag.starts_with(&candidate))
                    .for_each(|tag| origin.delete_tag(tag));
            }
            RegistryEdit::DeleteMarks => {
                old.tags.keys().filter(|tag| is_mark_tag(tag)).for_each(|tag| origin.delete_tag(tag));
            }
            RegistryEdit::DeleteImages => {
                for digest in platforms {
                    origin.delete_manifest(digest);
                }
                let after = self.read_model();
                self.forget_incomplete_releases(&after);
            }
            RegistryEdit::DeleteIndex => {
                if let Some(digest) = old.tags.get(&candidate) {
                    origin.delete_manifest(digest);
                }
                let after = self.read_model();
                self.forget_incomplete_releases(&after);
            }
            RegistryEdit::DeleteVotes(builder) => {
                for stored in before.list_votes(RepositoryRole::Origin) {
                    if stored.vote.builder == *builder && platforms.contains(&stored.vote.subject.as_str()) {
                        origin.delete_manifest(&stored.manifest);
                        // This tag has the list of referrers, on registries without the API.
                        origin.delete_tag(&stored.vote.subject.replace(':', "-"));
                    }
                }
            }
            RegistryEdit::CopyToMirror(tag) => {
                self.store.repository_mut(RepositoryRole::Mirror.path()).copy_tag(old, tag);
            }
            RegistryEdit::ListAllReferrers => origin.unlisted.clear(),
        }
    }

    pub(super) fn forget_incomplete_releases(&mut self, model: &Model) {
        self.releases.retain(|(place, digest)| {
            model.find_image(*place, digest).is_some_and(|image| image.completeness == Completeness::All)
        });
    }
}
