//! A log that is added to a project with releases, or whose tag is absent.

use quorate_bed::{Fault, RegistryOptions};
use quorate_support::waiting::with_rising_timeout;
use quorate_support::{ProgramOutput, Release};

use super::release_log_env::ReleaseLogEnv;

/// Releases 1.4.0 to 1.4.2 without a log, and then requires one.
fn start_with_unlogged_releases() -> (ReleaseLogEnv, Release) {
    let log_env = ReleaseLogEnv::start();
    let env = &log_env.env;
    env.write_policy(env.policy_text(2));
    env.release_version("1.4.0", "10");
    env.release_version("1.4.1", "20");
    let newest = env.release_version("1.4.2", "30");
    log_env.require_log("max_age = \"7d\"\n");
    (log_env, newest)
}

fn submit(log_env: &ReleaseLogEnv, tag: &str, more: &[&str]) -> ProgramOutput {
    let image = log_env.env.reference(tag);
    log_env.env.quorate(&[&["anchor", "submit", &image, "--key", "releases.key"], more].concat())
}

/// Deletes the tag of the log, or of its copy.
fn delete_tag(log_env: &ReleaseLogEnv, what: &str) {
    let path = format!("/v2/acme/app/manifests/{}", log_env.log_tag(what));
    assert_eq!(
        quorate_bed::client::send(&log_env.env.host(), "DELETE", &path, &[], &[]).unwrap().status,
        202
    );
}

#[test]
fn status_advises_submitting_the_releases_that_the_log_lacks_and_no_move_back() {
    let (log_env, newest) = start_with_unlogged_releases();
    let env = &log_env.env;
    submit(&log_env, "1.4.0", &[]).exits(0);

    let status = env.quorate(&["status", "-o", "json"]).json();
    assert!(!status.to_string().contains("quorate promote"), "{status:#}");
    let remedies = status["repositories"][0]["remedies"].as_array().unwrap();
    let commands: Vec<_> = remedies.iter().map(|remedy| remedy["command"].as_str().unwrap()).collect();
    let [first, second] = ["1.4.1", "1.4.2"].map(|tag| env.reference(tag));
    assert_eq!(commands, [format!("quorate anchor submit {first} {second} --key KEY_FILE")]);
    let text = env.quorate(&["status"]).stdout;
    assert!(status["next"].is_null() && text.trim_end().ends_with("--key KEY_FILE"), "{text}");

    let refused = log_env.env.quorate(&["promote", &env.reference("1.4.0"), "--dry-run"]).exits(1);
    assert!(
        refused.stderr.contains("quorate anchor submit") && !refused.stderr.contains("--adopt"),
        "{}",
        refused.stderr
    );

    let command = commands[0].replace("KEY_FILE", "releases.key");
    env.quorate(&command.split(' ').skip(1).collect::<Vec<_>>()).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(newest.digest));
    assert_eq!(log_env.verify("latest")["verdict"], "met");
    assert_eq!(
        env.quorate(&["status", "-o", "json"]).json()["repositories"][0]["remedies"],
        serde_json::json!([])
    );
}

#[test]
fn a_writer_continues_from_the_copy_of_an_absent_log_and_a_check_does_not() {
    let (log_env, _) = start_with_unlogged_releases();
    submit(&log_env, "1.4.1", &[]).exits(0);

    let path_contains = format!("/manifests/{}", log_env.log_tag("log"));
    for method in ["GET", "HEAD"] {
        let late = Fault { path_contains: path_contains.clone(), ..Fault::manifest_unknown() };
        log_env.env.bed.registry.add_fault(late.method(method));
    }
    submit(&log_env, "1.4.2", &[]).exits(0).notes("continues from its copy");
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 2));
    assert_eq!(log_env.refusal_reason("latest"), "anchor-missing");

    log_env.env.bed.registry.clear_faults();
    assert_eq!(log_env.verify("latest")["anchors"][0]["index"], 1);
}

#[test]
fn the_release_of_a_failed_first_entry_is_named_when_it_enters_the_log() {
    for (failed, is_named) in [("1.4.2", true), ("1.4.1", false)] {
        let (log_env, _) = start_with_unlogged_releases();
        for witness in &log_env.witnesses {
            witness.add_fault(Fault::status(404));
        }
        submit(&log_env, failed, &[]).exits(3);
        for witness in &log_env.witnesses {
            witness.clear_faults();
        }

        let run = submit(&log_env, "1.4.1", &[]).exits(0).notes("continues from its copy");
        let digest = log_env.env.tag_digest(failed).unwrap();
        let note = format!("now has {digest} from another run; if that run has ended, promote or withdraw");
        assert_eq!(run.stderr.contains(&note), is_named, "{}", run.stderr);
    }
}

#[test]
fn a_renewal_restores_a_deleted_log() {
    let (log_env, _) = start_with_unlogged_releases();
    submit(&log_env, "1.4.2", &[]).exits(0);
    delete_tag(&log_env, "log");
    assert_eq!(log_env.refusal_reason("latest"), "anchor-missing");
    log_env.env.quorate(&["anchor", "status"]).exits(1).fails_with("`quorate anchor renew` restores it");

    log_env.env.quorate(&["anchor", "renew", "--key", "releases.key"]).exits(0);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn a_copy_that_another_key_has_signed_is_no_history() {
    let (log_env, _) = start_with_unlogged_releases();
    let env = &log_env.env;
    submit(&log_env, "1.4.1", &[]).exits(0);

    let second = format!("{}#2", log_env.name);
    std::fs::remove_file(env.path("releases.key")).unwrap();
    log_env.create_log("releases.key", &second);
    let foreign_copy = log_env.log_tag("next");
    let log_env = ReleaseLogEnv { name: second, ..log_env };
    log_env.env.move_tag_by_hand(&log_env.log_tag("next"), &foreign_copy);

    submit(&log_env, "1.4.2", &[]).exits(0);
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 1));
}

#[test]
fn without_the_log_and_its_copy_the_witnesses_refuse_a_second_history() {
    let (log_env, _) = start_with_unlogged_releases();
    submit(&log_env, "1.4.0", &[]).exits(0);
    submit(&log_env, "1.4.1", &[]).exits(0);
    delete_tag(&log_env, "log");
    delete_tag(&log_env, "next");

    with_rising_timeout(|seconds| {
        submit(&log_env, "1.4.2", &["--timeout", &format!("{seconds}s")])
            .exits(3)
            .stderr
            .contains("another history")
    });
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 2));
}

#[test]
fn a_login_without_a_host_does_not_go_to_the_log_of_an_image_in_another_registry() {
    let auth = quorate_bed::Auth::Basic { user: "user".to_owned(), password: "secret".to_owned() };
    let log_registry = quorate_bed::Registry::start(RegistryOptions { auth, ..RegistryOptions::default() });
    let log_env = ReleaseLogEnv::start();
    log_env.create_log("other.key", &format!("{}/acme/log", log_registry.host()));
    let run = |command: &[&str], source: &str| {
        log_env.env.quorate_with(&[command, &["--creds-env", source]].concat(), &[("LOGIN", "user:secret")]);
        log_registry.requests().iter().any(|request| request.authorization)
    };

    let renew = ["anchor", "renew", "--key", "other.key"];
    assert!(!run(&["anchor", "status"], "LOGIN") && !run(&renew, "LOGIN"));
    assert!(run(&["anchor", "status"], &format!("{}=LOGIN", log_registry.host())));
}
