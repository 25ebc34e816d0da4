//! A vote for the same image with another narHash blocks the release, so it needs `--record-dissent`.

use quorate_bed::RegistryOptions;
use quorate_support::{AMD64, OTHER_COMMIT, OTHER_NAR_HASH, ProgramOutput, Release, TestEnv};

fn start_with_release(options: RegistryOptions) -> (TestEnv, Release) {
    let env = TestEnv::new(options);
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    (env, release)
}

fn vote_with_other_nar_hash(env: &TestEnv, release: &Release, more: &[&str]) -> ProgramOutput {
    env.attest(release, "basement", AMD64.1, &[&["--nar-hash", OTHER_NAR_HASH], more].concat())
}

#[test]
fn another_nar_hash_is_only_signed_as_a_dissent() {
    for referrers in [true, false] {
        let (env, release) = start_with_release(RegistryOptions { referrers, ..Default::default() });
        let logged = env.bed.log.size();
        let refused = vote_with_other_nar_hash(&env, &release, &["-o", "json"]).exits(1);
        assert_eq!(refused.notes("`--record-dissent`").json()["reason"], "nar-hash-differs");
        assert_eq!(env.bed.log.size(), logged);
        env.quorate(&["verify", &release.reference]).exits(0);

        vote_with_other_nar_hash(&env, &release, &["--record-dissent"])
            .exits(0)
            .notes("It blocks the release");
        env.quorate(&["verify", &release.reference]).exits(1);

        // A repeated job signs nothing, so the dispute does not stop it.
        vote_with_other_nar_hash(&env, &release, &["--record-dissent"]).exits(0);
        env.attest(&release, "github", AMD64.1, &[]).exits(0);
        assert_eq!(env.bed.log.size(), logged + 1);
    }
}

#[test]
fn a_vote_that_blocks_nothing_is_signed_and_is_no_dissent() {
    for (rules, more) in [("agree = \"image\"", &[][..]), ("", &["--commit", OTHER_COMMIT])] {
        let (env, release) = start_with_release(RegistryOptions::default());
        env.add_rules(rules);
        vote_with_other_nar_hash(&env, &release, &[more, &["--record-dissent"]].concat())
            .exits(2)
            .fails_with("nothing to dissent from");
        vote_with_other_nar_hash(&env, &release, more).exits(0);
        env.quorate(&["verify", &release.reference]).exits(0);
    }
}

#[test]
fn a_waived_vote_stops_no_other_builder() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let statement = &vote_with_other_nar_hash(&env, &release, &["-o", "json"]).exits(0).json()["statement"];
    env.attest(&release, "github", AMD64.1, &[]).exits(1).fails_with("nar-hash-differs");

    env.append_to_policy(&format!(
        "[[waive]]\nstatement = {statement}\nreason = \"an unpacked archive\"\nuntil = 2099-01-01T00:00:00Z\n"
    ));
    env.attest_all(&release, &["github", "garnix"]);
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn the_vote_of_a_stranger_stops_no_builder() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    env.attest(&release, "stranger", AMD64.1, &["--nar-hash", OTHER_NAR_HASH]).exits(0);

    env.attest_all(&release, &["github", "garnix"]);
    env.quorate(&["verify", &release.reference]).exits(0);
}
