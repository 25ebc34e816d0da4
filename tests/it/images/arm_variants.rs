//! Images for `arm` that state no variant, as Nix writes them, and that are handed over by digest.

use std::fs;

use quorate_bed::image::Image;
use quorate_support::{COMMIT, ProgramOutput, TestEnv};

const GUESS: &str = "states no variant of `arm`, so it counts as linux/arm/v7";
const BOTH_VARIANTS: &str = "['linux/arm/v6', 'linux/arm/v7']";

fn start_env(platforms: &str) -> TestEnv {
    let env = TestEnv::start().with_quorum(1).with_rules("agree = 'image'");
    env.edit_policy(r#"["linux/amd64", "linux/arm64"]"#, platforms);
    fs::create_dir(env.path("digests")).unwrap();
    env
}

fn push(env: &TestEnv, suffix: &str, stated_variant: Option<&str>) {
    let image = Image::build("linux", "arm", stated_variant, &[("name", suffix.as_bytes(), 0o644)]);
    image.push(&env.host(), "acme/app", &format!("git-1-{suffix}")).unwrap();
    env.write(&format!("digests/{suffix}"), &image.manifest_digest);
}

fn assemble(env: &TestEnv, more: &[&str]) -> ProgramOutput {
    env.quorate(&[&["assemble", &env.reference("git-1"), "--digests=digests"], more].concat())
}

fn attest(env: &TestEnv, digests: &str, more: &[&str]) -> ProgramOutput {
    let vote = ["--builder=github", "--key=github.key", "--commit", COMMIT, "--sequence=1"];
    env.quorate(&[&["attest", &env.reference("git-1"), "--digests", digests], &vote[..], more].concat())
}

#[track_caller]
fn assert_no_guess(run: ProgramOutput) {
    let messages = run.exits(0).stderr;
    assert!(!messages.contains("variant"), "{messages}");
}

#[test]
fn the_only_variant_of_the_policy_is_taken() {
    for platforms in ["['linux/arm/v6']", "['linux/arm/v7']"] {
        let env = start_env(platforms);
        push(&env, "arm", None);
        assert_no_guess(assemble(&env, &[]));
        assert_no_guess(attest(&env, "digests", &[]));
        env.quorate(&["verify", &env.reference("git-1")]).exits(0);
    }
}

#[test]
fn the_default_variant_gets_a_warning_unless_the_option_chooses_one() {
    let env = start_env("['linux/arm/v7']\noptional = ['linux/arm/v6']");
    push(&env, "arm", None);
    assemble(&env, &["--quiet"]).exits(0).notes(GUESS);
    attest(&env, "digests", &["--quiet"]).exits(0).notes(GUESS);
    env.quorate(&["verify", &env.reference("git-1")]).exits(0);

    assert_no_guess(assemble(&env, &["--platform=arm/v6"]));
    attest(&env, "digests", &[]).exits(1).notes("only the index has linux/arm/v6").notes(GUESS);
    assert_no_guess(attest(&env, "digests", &["--platform=arm/v6"]));
}

#[test]
fn the_refusals_for_both_variants_name_steps_that_work() {
    let env = start_env(BOTH_VARIANTS);
    push(&env, "armv6", None);
    assemble(&env, &[]).exits(1).notes("(platform-missing)").notes(GUESS);
    push(&env, "armv7", None);
    assemble(&env, &[]).exits(1).notes("(duplicate-platform)").notes(GUESS).notes("assemble from tags");
    assert_no_guess(env.quorate(&["assemble", &env.reference("git-1")]));

    attest(&env, "digests", &[]).exits(2).notes("`--digests FILE --platform PLATFORM`");
    for suffix in ["armv6", "armv7"] {
        assert_no_guess(attest(&env, &format!("digests/{suffix}"), &["--platform", suffix]));
    }
    env.quorate(&["verify", &env.reference("git-1")]).exits(0);
}

#[test]
fn a_stated_variant_is_neither_changed_nor_given_to_another_image() {
    let env = start_env(BOTH_VARIANTS);
    push(&env, "armv6", Some("v6"));
    assemble(&env, &["--platform=arm/v7"]).exits(1).notes("(platform-missing)");

    push(&env, "armv7", None);
    assemble(&env, &[]).exits(0).notes(GUESS);
    for platform in ["arm/v6", "arm/v7"] {
        assert_no_guess(attest(&env, "digests", &["--platform", platform]));
    }
    env.quorate(&["verify", &env.reference("git-1")]).exits(0);
}
