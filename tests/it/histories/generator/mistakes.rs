//! A git tag that is pushed by mistake, deleted, and replaced on the same commit.

use super::{Generator, order_builders};
use crate::histories::git::{GitRef, Version};
use crate::histories::steps::{Action, Build, PushMethod};

/// Most mistakes have a higher version than their correction, so they would keep `latest` from later releases.
const MISTAKEN_LINES: [&str; 4] = ["1.43", "1.43", "14.3", "1.0"];

impl Generator {
    /// Runs the jobs of a mistaken git tag for the commit of `build`, up to the first or the second vote.
    pub(super) fn push_mistaken_git_tag(&mut self, build: Build, method: PushMethod) {
        let version = format!("{}.{}", self.random.pick(&MISTAKEN_LINES), self.corrected.len());
        let mistake = Build { git_ref: GitRef::Tag(Version::parse(&version).unwrap()), ..build };
        self.corrected.push(build);

        self.add(mistake, Action::Push(method));
        let tool = self.choose_tool();
        self.add(mistake, Action::Assemble(tool));
        for builder in order_builders(build).into_iter().take(self.random.pick(&[1, 2])) {
            self.vote(mistake, builder, mistake);
        }
        self.add(mistake, Action::DeleteGitTag);
    }
}
