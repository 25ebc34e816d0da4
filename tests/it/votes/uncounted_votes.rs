//! `attest` warns if neither its new vote nor an equal earlier vote counts, and only advises steps that the policy accepts.

use std::time::{Duration, SystemTime};

use quorate_support::{AMD64, ProgramOutput, TestEnv, run_git};

#[track_caller]
fn assert_counts(run: &ProgramOutput, headline: &str) {
    assert!(run.stdout.starts_with(headline), "{}", run.stdout);
    assert_eq!(run.stderr, "");
}

#[test]
fn an_expired_vote_gets_a_warning_until_it_is_renewed() {
    for limit in ["max_age = '1h'", "verify_max_age = '1h'"] {
        let env = TestEnv::start().with_rules(limit);
        let release = env.assemble_candidate("git-1", "hello");
        let vote = |more: &[&str]| env.attest(&release, "github", AMD64.1, more).exits(0);
        let vote_two_hours_ago = || {
            env.bed.tsa.set_time(Some(SystemTime::now() - Duration::from_secs(7200)));
            let run = vote(&["--again"]);
            env.bed.tsa.set_time(None);
            run
        };

        vote_two_hours_ago().notes("(too-old)");
        let repeated = vote(&[]).notes("(too-old)").notes("`--again` signs a new vote").stdout;
        assert!(repeated.starts_with("! already signed"), "{repeated}");

        let renewed = vote(&["--again", "-o", "json"]).json();
        assert_counts(&vote_two_hours_ago(), "✓ attested");
        assert_counts(&vote(&[]), "= already attested");
        assert_eq!(vote(&["-o", "json"]).json()["bundle"], renewed["bundle"]);
    }
}

#[test]
fn a_vote_without_a_log_only_gets_a_warning_if_no_equal_vote_is_logged() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |more: &[&str]| env.attest(&release, "github", AMD64.1, more).exits(0);

    assert_eq!(
        vote(&["--transparency", "none"]).stderr,
        "warning: the policy will not count this vote on linux/amd64 (log-missing): the bundle has no log entry. \
         Attest again with `--transparency rekor`\n"
    );
    assert_counts(&vote(&["--transparency", "rekor"]), "✓ attested");
    assert_counts(&vote(&["--transparency", "none"]), "= already attested");
    assert_counts(&vote(&["--transparency", "none", "--again"]), "✓ attested");
}

#[test]
fn no_further_vote_is_advised_for_a_withdrawn_image_or_before_the_epoch() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let withdrawn =
        format!("withdrawn = [{{ configs = ['{}'], reason = 'bad' }}]\n", release.images[0].config_digest);

    for (rule, cause) in
        [(withdrawn.as_str(), "(withdrawn)"), ("epoch = 2200-01-01T00:00:00Z\n", "an `epoch` in the future")]
    {
        env.set_rules(rule);
        let run = env.attest(&release, "github", AMD64.1, &[]).exits(0).notes(cause);
        assert!(run.stdout.starts_with('!') && !run.stderr.contains("again"), "{}{}", run.stdout, run.stderr);
    }
}

#[test]
fn a_git_tag_is_only_advised_if_the_policy_allows_it_and_with_a_new_build() {
    let env = TestEnv::start();
    let git = |command: &str| run_git(env.folder(), &command.split(' ').collect::<Vec<_>>());
    for command in ["init -q -b main", "commit -q --allow-empty -m first", "tag v1.0.0", "tag v2.0.0"] {
        git(command);
    }
    let commit = git("rev-parse HEAD");
    let release = env.assemble_candidate("git-1", "hello");
    let find_advice = |refs: &str| {
        env.set_rules(&format!("refs = [{refs}]\n"));
        let run = env.attest(&release, "github", AMD64.1, &["--commit", commit.trim()]).exits(0);
        run.stderr.lines().filter(|line| line.contains("--ref")).collect::<String>()
    };

    assert_eq!(find_advice("'main'"), "");
    assert_eq!(
        find_advice("'refs/tags/v1*'"),
        "warning: the vote names refs/heads/main, and no version; for a release, run `git checkout refs/tags/v1.0.0`, build \
         again, and attest that build with `--ref refs/tags/v1.0.0`"
    );

    git("checkout -q refs/tags/v1.0.0");
    assert_eq!(find_advice("'main'"), "");
    assert_eq!(
        find_advice("'refs/tags/v1*'"),
        "warning: the vote names no version; state the git tag that you have built with `--ref`: refs/tags/v1.0.0"
    );
}
