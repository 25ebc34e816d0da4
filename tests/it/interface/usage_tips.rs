//! The tips for a mistaken command or option.

use quorate_support::TestEnv;

#[test]
fn a_task_that_is_no_command_names_its_command() {
    let env = TestEnv::start();
    for (task, command) in [
        ("vote", "quorate attest IMAGE"),
        ("sign", "quorate attest IMAGE"),
        ("rollback", "quorate promote VERSION --allow-rollback"),
        ("withdraw", "quorate policy withdraw VERSION"),
    ] {
        env.quorate(&[task]).exits(2).notes(command);
        env.quorate(&["-q", task, "registry.example/app:1"]).exits(2).notes(command);
    }
    env.quorate(&["verfy"]).exits(2).notes("'verify'");

    let in_group = env.quorate(&["key", "create"]).exits(2).stderr;
    assert!(!in_group.contains("assemble"), "{in_group}");
    assert!(env.quorate(&["key", "--help"]).exits(0).stdout.contains("quorate policy revoke"));
}

#[test]
fn an_unknown_option_is_not_offered_as_a_value() {
    let env = TestEnv::start();
    let image = env.reference("git-1");
    for (arguments, tip) in [
        (["assemble", "-t", &image], Some("name the index first")),
        (["promote", &image, "--force"], Some("`--allow-rollback`")),
        (["promote", &image, "--dry-rnu"], Some("'--dry-run'")),
        (["promote", &image, "-x"], None),
        (["promote", &image, "latest"], Some("`--tag TAG`")),
        (["attest", &image, "result-arm64"], Some("repeat an option")),
        (["resolve", &image, "latest"], None),
    ] {
        let error = env.quorate(&arguments).exits(2).stderr;
        assert_eq!(error.matches("tip:").count(), usize::from(tip.is_some()), "{error}");
        assert!(tip.is_none_or(|tip| error.contains(tip)) && !error.contains("as a value"), "{error}");
    }
}
