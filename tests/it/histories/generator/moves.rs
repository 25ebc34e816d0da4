//! The events that change the names of a project, or the proof that its votes need.

use super::{Generator, order_builders};
use crate::histories::steps::{Action, Build, PolicyEdit, Promotion, RegistryEdit, RepositoryRole};

impl Generator {
    /// Copies the earlier builds as the manual describes, or only their candidates. Then the project moves.
    pub(super) fn move_registry(&mut self, build: Build) {
        if self.setup.has_release_log {
            return self.rename_source(build);
        }

        self.dissent_sometimes(build);
        for earlier in self.builds.clone() {
            if self.random.has_chance(60) {
                let copy = Promotion { target: RepositoryRole::Mirror, ..Promotion::of_candidate(earlier) };
                self.add(earlier, Action::Promote(copy));
            }
            self.edit_registry(earlier, RegistryEdit::CopyToMirror(earlier.commit.candidate_tag()));
        }

        self.add(build, Action::MoveRegistry);
        self.setup.has_second_name = true;
        self.add_later_statement(build);
    }

    pub(super) fn rename_source(&mut self, build: Build) {
        self.dissent_sometimes(build);
        self.add(build, Action::EditPolicy(PolicyEdit::RenameSource));
        self.add_later_statement(build);
    }

    /// Builders that sign without a log vote again, if the policy begins to require one.
    pub(super) fn change_transparency(&mut self, build: Build) {
        self.dissent_sometimes(build);
        self.setup.needs_transparency ^= true;
        self.add(build, Action::EditPolicy(PolicyEdit::RequireLog(self.setup.needs_transparency)));

        if self.setup.needs_transparency && self.random.has_chance(70) {
            for builder in order_builders(build).into_iter().take(self.setup.quorum) {
                self.vote(build, builder, build);
            }
        }
        self.follow_up(build);
    }

    fn dissent_sometimes(&mut self, build: Build) {
        if self.random.has_chance(35) {
            self.add_dissent(build);
        }
    }

    /// Adds a statement about an earlier build: a dissent, or a vote that replaces another or meets a higher quorum.
    fn add_later_statement(&mut self, build: Build) {
        let [first, second, last] = order_builders(build);
        match self.random.draw_below(3) {
            0 => self.add_dissent(build),
            1 => {
                self.add(build, Action::EditPolicy(PolicyEdit::Revoke(first)));
                self.vote(build, last, build);
            }
            _ => {
                self.add(build, Action::EditPolicy(PolicyEdit::RaiseQuorum));
                self.vote(build, second, build);
            }
        }
        self.follow_up(build);
    }
}
