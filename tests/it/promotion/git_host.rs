//! `publish` with a git host that fails. The registry of the test answers the requests of git.

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{COMMIT, ProgramOutput, TestEnv, run_git};

const LISTING_PATH: &str = "/info/refs";

fn answer(content_type: &str, body: &str) -> Fault {
    Fault::new(FaultAction::Status(CannedResponse::status(200).body(content_type, body))).path(LISTING_PATH)
}

fn publish(env: &TestEnv, source: &str, options: &[&str]) -> ProgramOutput {
    let (build, public) = (env.repository(), format!("{}/acme/public", env.host()));
    let names = format!("repository = \"{public}\"\nnames = [\"{build}\"]");
    env.write_policy(env.policy_text(2).replace(&format!("repository = \"{build}\""), &names));
    env.quorate(&[&["publish", &build, "--to", &public, "--source", source], options].concat())
}

fn publish_from_host(env: &TestEnv, options: &[&str]) -> ProgramOutput {
    publish(env, &format!("http://{}/acme/app.git", env.host()), options)
}

fn count_attempts(env: &TestEnv) -> usize {
    env.bed.registry.requests().iter().filter(|request| request.path.contains(LISTING_PATH)).count()
}

#[test]
fn a_refusal_and_a_web_page_are_followed_by_another_attempt() {
    let env = TestEnv::start();
    env.bed.registry.add_fault(Fault::status(429).path(LISTING_PATH).times(1));
    env.bed.registry.add_fault(answer("text/html", "<p>Please wait</p>").times(1));
    env.bed.registry.add_fault(answer("text/plain", &format!("{COMMIT}\trefs/tags/v1.0.0\n")));

    let output = publish_from_host(&env, &[]).exits(0);
    assert!(output.stdout.contains("versions: 1 in git"), "{}", output.stdout);
    assert_eq!(count_attempts(&env), 3);
}

#[test]
fn a_web_page_is_no_empty_repository() {
    let env = TestEnv::start();
    env.bed.registry.add_fault(answer("text/html", "<p>Please log in</p>"));

    publish_from_host(&env, &[]).exits(3).notes("no branch and no git tag");
    assert_eq!(count_attempts(&env), 4);
}

#[test]
fn a_project_needs_no_git_tag_but_an_empty_repository_gets_a_warning() {
    let env = TestEnv::start();
    env.bed.registry.add_fault(answer("text/plain", &format!("{COMMIT}\trefs/heads/v1.0.0\n")));
    let output = publish_from_host(&env, &[]).exits(0);
    assert!(output.stdout.contains("versions: 0 in git"), "{}", output.stdout);
    assert!(!output.stderr.contains("no git tag"), "{}", output.stderr);

    run_git(env.folder(), &["init", "--quiet", "empty"]);
    publish(&env, "empty", &["--quiet"]).exits(0).notes("has no branch and no git tag");
}

#[test]
fn a_refused_login_keeps_its_cause_and_is_not_repeated() {
    let env = TestEnv::start();
    let ssh = "echo >>attempts; echo 'Warning: Permanently added' >&2; echo 'me:s3cret@host: Permission denied (publickey).' >&2";
    env.write("ssh", format!("{ssh}; exit 255"));
    run_git(env.folder(), &["init", "--quiet"]);
    run_git(env.folder(), &["config", "core.sshCommand", "sh ./ssh"]);
    run_git(env.folder(), &["config", "ssh.variant", "ssh"]);

    let output = publish(&env, "ssh://me:s3cret@git.example/acme/app", &[]).exits(3).notes("(publickey)");
    assert!(!output.stderr.contains("s3cret"), "{}", output.stderr);
    assert_eq!(std::fs::read_to_string(env.path("attempts")).unwrap(), "\n");
}

#[test]
fn no_attempt_begins_after_the_time_limit() {
    let env = TestEnv::start();
    env.bed.registry.add_fault(Fault::status(503).path(LISTING_PATH));

    publish_from_host(&env, &["--timeout", "1s"]).exits(3).notes("cannot read the git tags");
    assert!(count_attempts(&env) <= 1);
}
