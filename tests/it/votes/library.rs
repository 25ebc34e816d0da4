//! `quorate::Verifier` agrees with `quorate verify`.

use quorate::Verifier;
use quorate::error::{Error, ErrorKind};
use quorate_bed::Fault;
use quorate_support::{AMD64, OTHER_NAR_HASH, Release, TestEnv};
use quorate_system::files;
use quorate_verify::attestation::{Bundle, NamedTrusts, SigstoreTrust};

use crate::runtime::block_on;

/// The release 1.0.1, with the votes of two builders.
fn released_version() -> (TestEnv, Release) {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for builder in ["github", "garnix"] {
        env.attest_platforms(&release, builder, &["--ref", "refs/tags/v1.0.1"]).exits(0);
    }
    env.quorate(&["promote", &release.reference]).exits(0);
    (env, release)
}

fn dissent(env: &TestEnv, release: &Release, more: &[&str]) {
    env.attest(
        release,
        "basement",
        AMD64.1,
        &[&["--record-dissent", "--nar-hash", OTHER_NAR_HASH], more].concat(),
    )
    .exits(0);
}

fn to_exit_code<T>(result: &Result<T, Error>) -> i32 {
    match result.as_ref().map_err(Error::kind) {
        Ok(_) => 0,
        Err(ErrorKind::No) => 1,
        Err(ErrorKind::Request) => 2,
        Err(_) => 3,
    }
}

async fn load_verifier(env: &TestEnv) -> Result<Verifier, Error> {
    Verifier::load_with_trusted_root(env.path("quorate.toml"), env.path("root.json")).await
}

#[track_caller]
fn assert_both_exit_with(env: &TestEnv, image: &str, exit_code: i32) {
    env.quorate(&["verify", image]).exits(exit_code);
    let result = block_on(async { load_verifier(env).await?.verify(image).await });
    assert_eq!(to_exit_code(&result), exit_code, "{result:?}");
}

/// The default trust, without the requirements of the policy.
fn load_only_default_trust(env: &TestEnv) -> NamedTrusts {
    quorate::init().unwrap();
    NamedTrusts::from_default_trust(
        SigstoreTrust::from_json(&std::fs::read(env.path("root.json")).unwrap()).unwrap(),
    )
}

#[test]
fn an_approved_image_is_returned_by_its_digest() {
    let (env, release) = released_version();
    assert_both_exit_with(&env, &env.reference("1.0.1"), 0);

    // A service verifies in tasks of its own.
    let name = format!("docker://{}/Acme/app:1.0.1", env.host());
    let approved = block_on(async {
        let verifier = load_verifier(&env).await.unwrap();
        tokio::spawn(async move { verifier.verify(&name).await }).await.unwrap()
    });
    assert_eq!(approved.unwrap().to_string(), format!("{}@{}", env.repository(), release.digest));
}

#[test]
fn a_dissent_refuses_under_any_trust() {
    let (env, release) = released_version();
    dissent(&env, &release, &[]);
    assert_both_exit_with(&env, &env.reference("1.0.1"), 1);

    env.edit_policy("\"Acme\"", "\"Acme\"\ntrust = \"lab\"");
    env.add_rules("[trust.lab]\ntrusted_root = \"root.json\"");
    assert_both_exit_with(&env, &env.reference("1.0.1"), 1);
}

#[test]
fn the_tag_before_a_digest_is_checked() {
    let (env, release) = released_version();
    assert_both_exit_with(&env, &format!("{}@{}", env.reference("1.0.1"), release.digest), 0);
    assert_both_exit_with(&env, &format!("{}@{}", env.reference("9.9.9"), release.digest), 1);
}

#[test]
fn the_trusted_root_of_the_policy_applies() {
    let (env, _) = released_version();
    env.write("named.json", std::fs::read(env.path("root.json")).unwrap());
    env.add_rules("[trust.default]\ntrusted_root = \"named.json\"");
    assert_both_exit_with(&env, &env.reference("1.0.1"), 0);

    env.write("named.json", TestEnv::start().bed.trusted_root().to_string());
    assert_both_exit_with(&env, &env.reference("1.0.1"), 1);
}

#[test]
fn the_number_of_logs_in_the_policy_applies() {
    let (env, _) = released_version();
    env.add_rules("[trust.default]\nlogs = 2");
    assert_both_exit_with(&env, &env.reference("1.0.1"), 3);
}

#[test]
fn a_weaker_trust_verifies_no_single_bundle() {
    let (env, release) = released_version();
    env.attest(&release, "basement", AMD64.1, &["--vote-out", "vote.json", "--no-attach"]).exits(0);
    let bundle = Bundle::parse(&std::fs::read(env.path("vote.json")).unwrap()).unwrap();
    let trusts = load_only_default_trust(&env);
    let is_verified = || {
        let policy = files::read_policy(&env.path("quorate.toml")).unwrap();
        quorate_verify::attestation::verify::verify_attestation(&bundle, policy.accepted_signers(&trusts))
            .is_ok()
    };

    assert!(is_verified());
    env.add_rules("[trust.default]\nlogs = 2");
    assert!(!is_verified());
}

#[test]
fn a_further_repository_of_votes_is_read() {
    let (env, release) = released_version();
    let votes = format!("{}/basement/votes", env.host());
    dissent(&env, &release, &["--votes-to", &votes]);
    assert_both_exit_with(&env, &release.reference, 0);

    let result = block_on(async {
        load_verifier(&env).await?.with_votes_from(&votes)?.verify(&release.reference).await
    });
    assert_eq!(to_exit_code(&result), 1);
}

#[test]
fn a_bad_name_and_a_failed_read_are_no_refusals() {
    let (env, release) = released_version();
    assert_both_exit_with(&env, "not an image", 2);
    env.bed.registry.add_fault(Fault::status(403));
    assert_both_exit_with(&env, &release.reference, 3);
}
