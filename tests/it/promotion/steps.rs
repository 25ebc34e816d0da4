//! Steps that the tests of `promote` share.

use quorate_support::{ProgramOutput, Release, TestEnv};

/// Promotes a release, with a report in JSON. The registry then has only the requests of this run.
pub(super) fn promote(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    env.bed.registry.clear_requests();
    env.quorate(&[&["promote", &release.reference, "-o", "json"], more].concat())
}

/// The method and the path of each write.
pub(super) fn list_writes(env: &TestEnv) -> Vec<String> {
    env.bed.registry.writes().into_iter().map(|write| format!("{} {}", write.method, write.path)).collect()
}
