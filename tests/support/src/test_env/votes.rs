//! The steps that run `attest`.

use quorate_bed::image;

use super::{AMD64, ARM64, COMMIT, NAR_HASH, OTHER_NAR_HASH, Release, TestEnv};
use crate::ProgramOutput;

impl TestEnv {
    /// Votes for all platforms as a build of the commit [`commit_at`] this sequence. An empty `git_ref` is not stated.
    #[track_caller]
    pub fn vote(&self, release: &Release, builder: &str, git_ref: &str, sequence: &str) {
        let commit = commit_at(sequence);
        self.attest_platforms(release, builder, &list_build_options(&commit, git_ref, sequence)).exits(0);
    }

    /// Signs that the build of [`Self::vote`] has given this builder another image for amd64.
    #[track_caller]
    pub fn dissent(&self, release: &Release, builder: &str, git_ref: &str, sequence: &str) {
        let commit = commit_at(sequence);
        let mut options = list_build_options(&commit, git_ref, sequence);
        options.extend(["--record-dissent", "--nar-hash", OTHER_NAR_HASH]);
        self.attest_as(&release.reference, builder, AMD64.1, &image::digest(b"other"), &options).exits(0);
    }

    /// [`Self::vote`] as `github` and as `garnix`.
    #[track_caller]
    pub fn approve(&self, release: &Release, git_ref: &str, sequence: &str) {
        for builder in ["github", "garnix"] {
            self.vote(release, builder, git_ref, sequence);
        }
    }

    /// Runs `attest` as one builder for one platform. `more` are additional options.
    pub fn attest(&self, release: &Release, builder: &str, system: &str, more: &[&str]) -> ProgramOutput {
        let image = &release.images[usize::from(system == ARM64.1)];
        self.attest_as(&release.reference, builder, system, &image.config_digest, more)
    }

    pub fn attest_as(
        &self,
        image: &str,
        builder: &str,
        system: &str,
        config: &str,
        more: &[&str],
    ) -> ProgramOutput {
        let mut build = vec!["--platform", system, "--config-digest", config];
        if !more.contains(&"--nar-hash") {
            build.extend(["--nar-hash", NAR_HASH]);
        }
        self.run_attest(image, builder, &[&build, more].concat())
    }

    /// Runs `attest` as one builder for all platforms. `more` are additional options.
    pub fn attest_platforms(&self, release: &Release, builder: &str, more: &[&str]) -> ProgramOutput {
        let mut builds = Vec::new();
        for ((_, system), image) in [AMD64, ARM64].into_iter().zip(&release.images) {
            builds.push(format!("--config-digest={system}={}", image.config_digest));
            builds.push(format!("--nar-hash={system}={NAR_HASH}"));
        }
        let builds: Vec<&str> = builds.iter().map(String::as_str).collect();
        self.run_attest(&release.reference, builder, &[&builds, more].concat())
    }

    /// Attests all platforms as each of the builders.
    pub fn attest_all(&self, release: &Release, builders: &[&str]) {
        for builder in builders {
            self.attest_platforms(release, builder, &[]).exits(0);
        }
    }

    fn run_attest(&self, image: &str, builder: &str, more: &[&str]) -> ProgramOutput {
        let key = format!("{builder}.key");
        let mut arguments = vec!["attest", image, "--builder", builder, "--key", &key];
        for (name, value) in [("--commit", COMMIT), ("--sequence", "1763700000")] {
            if !more.contains(&name) {
                arguments.extend([name, value]);
            }
        }
        arguments.extend(more);
        self.quorate(&arguments)
    }
}

fn list_build_options<'a>(commit: &'a str, git_ref: &'a str, sequence: &'a str) -> Vec<&'a str> {
    let mut options = vec!["--sequence", sequence, "--commit", commit];
    if !git_ref.is_empty() {
        options.extend(["--ref", git_ref]);
    }
    options
}

/// The commit that [`TestEnv::vote`] states for a sequence. Each sequence has its own commit.
pub fn commit_at(sequence: &str) -> String {
    image::digest(sequence.as_bytes())["sha256:".len()..][..COMMIT.len()].to_owned()
}
