//! The steps that make candidates and release them.

use super::{BOTH_ARCHITECTURES, COMMIT, OTHER_COMMIT, Release, TestEnv};
use crate::ProgramOutput;

impl TestEnv {
    /// Pushes images for both architectures, and assembles them under a tag. `message` is a file in each image.
    pub fn assemble_candidate(&self, tag: &str, message: &str) -> Release {
        self.push_and_assemble(self.reference(tag), tag, BOTH_ARCHITECTURES, message)
    }

    /// Pushes images for both architectures, and assembles them without a tag, for policies with rules for
    /// all tags.
    pub fn assemble_untagged(&self, name: &str) -> Release {
        let release = self.push_and_assemble(self.repository(), name, BOTH_ARCHITECTURES, name);
        Release { reference: format!("{}@{}", self.repository(), release.digest), ..release }
    }

    /// A candidate for both architectures under this tag. The votes of `github` and `garnix` state no git ref. Their
    /// commit is [`COMMIT`] for the sequence 1, and otherwise [`OTHER_COMMIT`].
    pub fn approved_candidate(&self, tag: &str, sequence: &str) -> Release {
        let release = self.assemble_candidate(tag, tag);
        let commit = if sequence == "1" { COMMIT } else { OTHER_COMMIT };
        for builder in ["github", "garnix"] {
            self.attest_platforms(&release, builder, &["--sequence", sequence, "--commit", commit]).exits(0);
        }
        release
    }

    /// The candidate `git-SEQUENCE`, with the vote of `github` for this git ref.
    #[track_caller]
    pub fn candidate_with_one_vote(&self, git_ref: &str, sequence: &str) -> Release {
        let release = self.assemble_commit(sequence);
        self.vote(&release, "github", git_ref, sequence);
        release
    }

    /// The candidate `git-SEQUENCE`, with the votes of `github` and `garnix` for this git ref.
    #[track_caller]
    pub fn approved_ref(&self, git_ref: &str, sequence: &str) -> Release {
        let release = self.assemble_commit(sequence);
        self.approve(&release, git_ref, sequence);
        release
    }

    /// [`Self::approved_ref`] for the git tag of a version such as `1.4.2`.
    #[track_caller]
    pub fn approved_version(&self, version: &str, sequence: &str) -> Release {
        self.approved_ref(&format!("refs/tags/v{version}"), sequence)
    }

    /// Promotes a new [`Self::approved_version`].
    #[track_caller]
    pub fn release_version(&self, version: &str, sequence: &str) -> Release {
        let release = self.approved_version(version, sequence);
        self.promote(&release, &[]).exits(0);
        release
    }

    /// Promotes a new [`Self::candidate_with_one_vote`]. The quorum must be 1.
    #[track_caller]
    pub fn release_with_one_vote(&self, git_ref: &str, sequence: &str) -> Release {
        let release = self.candidate_with_one_vote(git_ref, sequence);
        self.promote(&release, &[]).exits(0);
        release
    }

    /// Runs `promote` with a report in JSON. `more` are additional options.
    pub fn promote(&self, release: &Release, more: &[&str]) -> ProgramOutput {
        self.quorate(&[&["promote", &release.reference, "-o", "json"], more].concat())
    }

    /// The candidate `git-SEQUENCE` for the project's platforms. Each sequence has its own images.
    pub fn assemble_commit(&self, sequence: &str) -> Release {
        let tag = format!("git-{sequence}");
        self.push_and_assemble(self.reference(&tag), &tag, self.architectures, &tag)
    }

    /// The images get the tags `NAME-ARCHITECTURE`, and their index goes to `reference`.
    fn push_and_assemble(
        &self,
        reference: String,
        name: &str,
        architectures: &[&str],
        message: &str,
    ) -> Release {
        let mut assemble = self.command(&["assemble", &reference]);
        let mut images = Vec::new();
        for architecture in architectures {
            let tag = format!("{name}-{architecture}");
            images.push(self.push(&tag, architecture, message));
            assemble.arg(self.reference(&tag));
        }
        let report = ProgramOutput::from_command(assemble.args(["-o", "json"])).exits(0).json();
        Release { reference, digest: report["image"]["digest"].as_str().unwrap().to_owned(), images }
    }
}
