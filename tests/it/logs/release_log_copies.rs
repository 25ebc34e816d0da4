//! A copy of a logged release passes without the registry of the log.

use quorate_bed::Fault;
use quorate_support::Release;

use super::release_log_env::ReleaseLogEnv;

/// Releases and packs 1.0.0. The policy is then for the returned repository.
fn start_with_policy_for_copy() -> (ReleaseLogEnv, Release, String) {
    let log_env = ReleaseLogEnv::start();
    let env = &log_env.env;
    let release = env.approved_version("1.0.0", "10");
    log_env.promote(&release, &[]).exits(0);
    env.quorate(&["pack", &release.reference, "--out", "pack.json"]).exits(0);

    let (origin, copy) = (env.repository(), format!("{}/acme/copy", env.host()));
    env.edit_policy(
        &format!("repository = \"{origin}\""),
        &format!("repository = '{copy}'\nnames = ['{origin}']"),
    );
    (log_env, release, copy)
}

fn block_log(log_env: &ReleaseLogEnv) {
    log_env.env.bed.registry.clear_faults();
    log_env.env.bed.registry.add_fault(Fault::status(403).path(&log_env.log_tag("log")));
}

#[test]
fn a_copy_without_the_key_gets_the_proof_once() {
    let (log_env, release, copy) = start_with_policy_for_copy();
    let env = &log_env.env;
    for (mode, writes) in [(&["--dry-run"][..], false), (&[], true), (&[], false)] {
        env.bed.registry.clear_requests();
        let output = env.promote(&release, &[&["--to", copy.as_str()], mode].concat()).exits(0);
        assert!(!output.stderr.contains("warning"), "{}", output.stderr);
        assert_eq!(env.bed.registry.writes().iter().any(|write| write.path.contains(".q-proof")), writes);
    }

    block_log(&log_env);
    env.quorate(&["verify", &format!("{copy}:1.0.0")]).exits(0);
    env.quorate(&["verify", &format!("{copy}:latest")]).exits(3).fails_with("could not be read");
}

#[test]
fn a_restored_bundle_gets_its_proof_if_the_policy_verifies_it() {
    let (log_env, release, copy) = start_with_policy_for_copy();
    let env = &log_env.env;
    env.bed.registry.add_fault(Fault::status(403).path(".q-proof"));
    env.promote(&release, &["--to", &copy]).exits(0).notes("its proof could not be attached");
    block_log(&log_env);

    let image = format!("{copy}:1.0.0");
    let restore = || env.quorate(&["attest", &image, "--votes", "pack.json"]).exits(0);
    let trusted_log = std::fs::read(env.path("releases.tlog")).unwrap();
    log_env.create_log("other.key", &log_env.name);
    restore();
    env.write("releases.tlog", trusted_log);
    env.quorate(&["verify", &image]).exits(3).fails_with("could not be read");

    restore();
    env.quorate(&["verify", &image]).exits(0);
}
