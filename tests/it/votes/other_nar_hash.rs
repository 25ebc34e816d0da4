//! A vote for the same image with another narHash is signed, with a warning that it can block the release.

use quorate_bed::RegistryOptions;
use quorate_support::{AMD64, OTHER_COMMIT, OTHER_NAR_HASH, ProgramOutput, Release, TestEnv};

const WARNING: &str = "this vote can block the release";

fn start_with_release(options: RegistryOptions) -> (TestEnv, Release) {
    let env = TestEnv::new(options);
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    (env, release)
}

fn vote_with_other_nar_hash(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    env.attest(release, "basement", AMD64.1, &[&["--nar-hash", OTHER_NAR_HASH], more].concat()).exits(0)
}

#[track_caller]
fn assert_no_warning(run: &ProgramOutput) {
    assert!(!run.stderr.contains(WARNING), "{}", run.stderr);
}

#[test]
fn another_nar_hash_is_signed_with_a_warning() {
    for referrers in [true, false] {
        let (env, release) = start_with_release(RegistryOptions { referrers, ..Default::default() });
        vote_with_other_nar_hash(&env, &release, &["--quiet"]).notes(WARNING);
        env.quorate(&["verify", &release.reference]).exits(1);
    }

    let (env, release) = start_with_release(RegistryOptions::default());
    vote_with_other_nar_hash(&env, &release, &[]).shows(snapbox::str![[r#"
--- stdout
✓ attested server1.example/acme/app
  linux/amd64  sha256:aaaaaaaaaaaa…
  builder basement, commit 5f1c2d9e8b7a of 0000-00-00 00:00 UTC
  signed 0000-00-00T00:00:00Z, log entry 4
--- stderr
warning: other votes state this image with another narHash on linux/amd64, so this vote can block the release. Usually, one builder has named an unpacked or repacked archive, or has used `--build-metadata` or `--digests`. In that case, waive the mistaken vote and attest again, or add `agree = "image"` to `[[image]]` (if the policy is already changed, push and fetch it)
--- exit code 0

"#]]);

    // A repeated job signs nothing, and has no policy that ignores the narHash.
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    vote_with_other_nar_hash(&env, &release, &[]).notes(WARNING);
}

#[test]
fn a_vote_that_blocks_nothing_gets_no_warning() {
    for (rules, more) in [("agree = \"image\"", &[][..]), ("", &["--commit", OTHER_COMMIT])] {
        let (env, release) = start_with_release(RegistryOptions::default());
        env.add_rules(rules);
        assert_no_warning(&vote_with_other_nar_hash(&env, &release, more));
        env.quorate(&["verify", &release.reference]).exits(0);
    }

    let (env, release) = start_with_release(RegistryOptions::default());
    assert_no_warning(&env.attest(&release, "basement", AMD64.1, &[]).exits(0));
}

#[test]
fn a_waived_vote_causes_no_warning() {
    let (env, release) = start_with_release(RegistryOptions::default());
    let statement = &vote_with_other_nar_hash(&env, &release, &["-o", "json"]).json()["statement"];
    env.append_to_policy(&format!(
        "[[waive]]\nstatement = {statement}\nreason = \"an unpacked archive\"\nuntil = 2099-01-01T00:00:00Z\n"
    ));

    assert_no_warning(&env.attest(&release, "basement", AMD64.1, &[]).exits(0));
    env.quorate(&["verify", &release.reference]).exits(0);
}
