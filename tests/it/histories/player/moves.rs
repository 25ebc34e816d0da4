//! A project moves to another repository.
//!
//! The two repositories exchange their roles. So all later steps work in the new origin, and the former one is a mirror
//! that has the earlier votes.

use std::mem;

use super::Player;
use crate::histories::steps::RepositoryRole;

impl Player<'_> {
    pub(super) fn move_registry(&mut self) {
        // A release log belongs to one repository.
        if self.policy.setup.has_release_log {
            return;
        }

        self.log(&format!("the project moves to {}", self.project.repository(RepositoryRole::Mirror)));
        self.project.addresses = self.project.addresses.exchanged();
        self.policy.setup.has_second_name = true;
        self.project.write_policy(&self.policy);

        let [origin, mirror] = RepositoryRole::ALL.map(RepositoryRole::path);
        let former_origin = mem::take(self.store.repository_mut(origin));
        *self.store.repository_mut(origin) = mem::replace(self.store.repository_mut(mirror), former_origin);

        let releases = mem::take(&mut self.releases).into_iter();
        self.releases = releases.map(|(place, digest)| (place.other(), digest)).collect();
        let kept_votes = mem::take(&mut self.kept_votes).into_iter();
        self.kept_votes = kept_votes
            .map(|((checker, place, digest), kept)| ((checker, place.other(), digest), kept))
            .collect();
    }
}
