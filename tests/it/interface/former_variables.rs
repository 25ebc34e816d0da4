//! A variable that no option reads any more is refused, because ignoring it could hide a dissent.

use quorate_support::{AMD64, OTHER_NAR_HASH, TestEnv};

use super::texts::{read, split_into_words};

/// A former variable, today's variable, and a command that has the option.
const RENAMED: [(&str, &str, &str); 14] = [
    ("QUORATE_ANCHOR", "QUORATE_RELEASE_LOG_KEY", "anchor renew"),
    ("QUORATE_ANCHOR", "QUORATE_RELEASE_LOG_KEY", "promote IMAGE"),
    ("QUORATE_ARCH", "QUORATE_ASSEMBLE_SUFFIX", "assemble IMAGE"),
    ("QUORATE_ATTACH_TO", "QUORATE_VOTES_TO", "attest IMAGE"),
    ("QUORATE_ATTEST_BUNDLE", "QUORATE_ATTEST_VOTES", "attest IMAGE"),
    ("QUORATE_BUNDLE", "QUORATE_VOTES", "verify IMAGE"),
    ("QUORATE_BUNDLE_OUT", "QUORATE_VOTE_OUT", "attest IMAGE"),
    ("QUORATE_EVIDENCE", "QUORATE_VOTES_IN", "verify IMAGE"),
    ("QUORATE_EVIDENCE_FROM", "QUORATE_VOTES_FROM", "verify IMAGE"),
    ("QUORATE_EXPLAIN_SPLIT", "QUORATE_EXPLAIN_DISSENT", "verify IMAGE"),
    ("QUORATE_MONITOR_RECORD", "QUORATE_SIGNATURE_LIST", "monitor --state state.json"),
    ("QUORATE_PACK", "QUORATE_OFFLINE_BUNDLE", "verify IMAGE"),
    ("QUORATE_PLATFORMS", "QUORATE_ASSEMBLE_PLATFORM", "assemble IMAGE"),
    ("QUORATE_SYSTEM", "QUORATE_BUILD_PLATFORM", "attest IMAGE"),
];

#[test]
fn each_former_variable_is_refused_with_its_new_name() {
    let env = TestEnv::start();
    let changelog = read("CHANGELOG.md");

    for (former, today, command) in RENAMED {
        let line = command.replace("IMAGE", &env.reference("git-1"));
        let run = env.quorate_with(&line.split(' ').collect::<Vec<_>>(), &[(former, "s3cret")]);
        let run = run.exits(2).fails_with(&format!("the variable {former} is now called {today}"));
        assert!(!run.stderr.contains("s3cret"), "{}", run.stderr);

        let has_both =
            |line| [former, today].iter().all(|name| split_into_words(line).any(|word| word == *name));
        assert!(changelog.lines().any(has_both), "the changelog lacks {former}");
    }
}

#[test]
fn a_former_variable_hides_no_dissent() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let votes = format!("{}-votes", env.repository());
    let dissent = ["--sequence", "1", "--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--votes-to", &votes];
    env.attest(&release, "basement", AMD64.1, &dissent).exits(0);

    for command in [&["verify"][..], &["promote", "--tag", "latest", "--dry-run"]] {
        let run = |variables: &[(&str, &str)]| {
            env.quorate_with(&[command, &[&release.reference]].concat(), variables)
        };
        let (today, former) = ("QUORATE_VOTES_FROM", "QUORATE_EVIDENCE_FROM");

        run(&[(former, "")]).exits(0);
        run(&[(former, ""), (today, &votes)]).exits(1);
        run(&[(former, &votes)]).exits(2).fails_with(today);
        run(&[(former, &votes), (today, &votes)]).exits(2).fails_with(today);
    }
}

#[test]
fn a_command_without_the_option_ignores_its_former_variable() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "1");
    for builder in ["github", "garnix"] {
        env.attest(&release, builder, "amd64", &[]).exits(0);
    }

    // The platform of a build must not limit the check of `verify`.
    let verify = |variable| env.quorate_with(&["verify", &release.reference], &[(variable, "amd64")]).code;
    assert_eq!(["QUORATE_PLATFORM", "QUORATE_BUILD_PLATFORM", "QUORATE_SYSTEM"].map(verify), [0, 1, 1]);
    env.quorate_with(&["attest", "--help"], &[("QUORATE_SYSTEM", "amd64")]).exits(0);
}
