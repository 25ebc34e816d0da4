//! Failed requests while a release log is written.

use std::process::Stdio;

use quorate_bed::waiting::wait_until;
use quorate_bed::{Fault, Gate};
use quorate_support::ProgramOutput;

use super::release_log_env::ReleaseLogEnv;

const RENEW: [&str; 4] = ["anchor", "renew", "--key", "releases.key"];

fn start_with_release() -> ReleaseLogEnv {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.env.bed.registry.clear_requests();
    log_env
}

/// Runs `other_job` while a request of a command waits at the gate.
fn run_around(
    log_env: &ReleaseLogEnv,
    arguments: &[&str],
    gate: &Gate,
    other_job: impl FnOnce(),
) -> ProgramOutput {
    let child = log_env.env.command(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_until("the command retries", || gate.is_reached());
    other_job();
    gate.open();
    ProgramOutput::wait_for(child)
}

#[test]
fn the_log_is_not_stored_after_a_failed_read() {
    let log_env = start_with_release();
    let registry = &log_env.env.bed.registry;

    registry.add_fault(Fault::status(503).method("GET").path(&log_env.log_tag("log")).skip(1));
    log_env.env.quorate(&RENEW).exits(3).fails_with("registry-server-error");
    assert!(registry.writes().is_empty());

    registry.clear_faults();
    log_env.env.quorate(&RENEW).exits(0);
}

#[test]
fn a_renewal_that_repeats_an_upload_keeps_a_new_release() {
    let log_env = start_with_release();
    let release = log_env.env.approved_version("2.0.0", "20");
    let gate = Gate::default();
    for fault in [Fault::status(429), gate.fault()] {
        log_env
            .env
            .bed
            .registry
            .add_fault(fault.method("HEAD").path(&quorate_bed::image::digest(b"{}")).times(1));
    }

    run_around(&log_env, &RENEW, &gate, || drop(log_env.promote(&release, &[]).exits(0))).exits(0);

    assert_eq!(log_env.verify("latest")["verdict"], "met");
    log_env.env.move_tag_by_hand("latest", "1.0.0");
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated");
}

/// Witnesses have signed the release of the other job, and only the pending content has it.
#[test]
fn a_retry_keeps_the_release_of_an_interrupted_job() {
    let log_env = start_with_release();
    let registry = &log_env.env.bed.registry;
    let interrupted = log_env.env.approved_version("2.0.0", "20");
    let retried = log_env.env.approved_version("3.0.0", "30");
    let pending = log_env.log_tag("next");
    let gate = Gate::default();
    registry.add_fault(Fault::status(429).method("PUT").path(&pending).times(1));
    registry.add_fault(gate.fault().method("GET").path(&pending).skip(1).times(1));
    registry.add_fault(Fault::status(403).method("PUT").path(&log_env.log_tag("log")).times(1));

    let promote = ["promote", &retried.reference, "--release-log-key", "releases.key", "--timeout", "10m"];
    run_around(&log_env, &promote, &gate, || drop(log_env.promote(&interrupted, &[]).exits(3))).exits(0);

    assert_eq!(log_env.witnesses[0].cosigned_size(&log_env.name), 3);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}
