//! All commands agree on which tags belong to releases.

use quorate_support::{ProgramOutput, TestEnv, build_image};

const VERSIONS: &str =
    r#"tag = [{ name = "{version}", rule = "immutable" }, { name = "stable", rule = "newest" }]"#;

/// Runs `assemble` for images of the repository, without naming a policy.
fn assemble_beside_policy(env: &TestEnv, target: &str, sources: &[&str]) -> ProgramOutput {
    let mut command = env.command(&["assemble", target]);
    command.args(sources.iter().map(|tag| env.reference(tag))).env_remove("QUORATE_POLICY");
    ProgramOutput::from_command(&mut command)
}

#[test]
fn a_version_without_a_rule_is_created_once() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(VERSIONS);
    let assemble = ["assemble", &env.reference("v2.0.7")];
    env.push("v2.0.7-amd64", "amd64", "first");
    env.quorate(&assemble).exits(0).notes("warning: `v2.0.7` is now public without a quorum");
    let created = env.tag_digest("v2.0.7");

    env.push("v2.0.7-amd64", "amd64", "second");
    env.write("second.tar", build_image("amd64", "second").docker_archive());
    env.quorate(&assemble).exits(1).fails_with("is not moved");
    env.quorate(&["push", "second.tar", &env.reference("v2.0.7")]).exits(1).notes("is not moved");
    assert_eq!(env.tag_digest("v2.0.7"), created);

    let release = env.candidate_with_one_vote("refs/tags/v2.0.7", "10");
    env.promote(&release, &["--untag", "v2.0.7"]).exits(2).fails_with("cannot remove the tag `v2.0.7`");
}

#[test]
fn checks_compare_a_version_without_a_rule() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(VERSIONS);
    let release = env.candidate_with_one_vote("refs/tags/v2.0.6", "10");
    env.promote(&release, &[]).exits(0);

    for tag in ["v2.0.6", "v2.0.7-next", "v2.1"] {
        env.move_tag_by_hand(tag, &release.digest);
        env.quorate(&["verify", &env.reference(tag)]).exits(0);
    }
    env.quorate(&["status"]).exits(0);

    env.move_tag_by_hand("v2.0.7", &release.digest);
    for image in [env.reference("v2.0.7"), format!("{}@{}", env.reference("v2.0.7"), release.digest)] {
        let verdict = env.quorate(&["verify", &image, "-o", "json"]).exits(1).json();
        assert_eq!(verdict["refusals"][0]["reason"], "tag-version", "{image}");
    }
    let status = env.quorate(&["status"]);
    assert!(status.stdout.contains("tag-version"), "{}", status.stdout);
}

#[test]
fn a_version_with_the_suffix_of_a_platform_is_a_candidate_tag() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(VERSIONS);
    let push = |message: &str| {
        env.write("image.tar", build_image("amd64", message).docker_archive());
        env.quorate(&["push", "image.tar", &env.reference("1.4.2"), "--suffix", "arch"])
    };
    assert!(!push("first").exits(0).stderr.contains("warning"));
    let first = env.tag_digest("1.4.2-amd64");
    push("second").exits(0);
    assert_ne!(env.tag_digest("1.4.2-amd64"), first);

    let release = env.candidate_with_one_vote("refs/tags/v1.4.2", "10");
    env.promote(&release, &["--untag", "1.4.2-amd64"]).exits(0);
    assert_eq!(env.tag_digest("1.4.2"), Some(release.digest));

    env.edit_policy("quorum = 1", "quorum = 1\nsingle = true");
    push("third").exits(2).fails_with("the policy governs it");
}

#[test]
fn the_policy_of_the_folder_only_applies_to_release_tags() {
    let env = TestEnv::start();
    env.edit_policy("quorum = 2", &format!("quorum = 2\n{VERSIONS}"));
    env.push("one-amd64", "amd64", "hello");
    env.push("one-arm64", "arm64", "hello");
    let assemble = |tag: &str, sources: &[&str]| assemble_beside_policy(&env, &env.reference(tag), sources);

    for preview in ["pr-12", "1.4.2-amd64", "git-5f1c2d9", "git-1234567", "git-v1.4.2-amd64"] {
        assert_eq!(assemble(preview, &["one-amd64"]).exits(0).stderr, "");
    }
    for version in ["v1.4.2", "git-v1.4.2", "git-1.5.0-rc.1", "git-v1.4.2-alpine"] {
        assemble(version, &["one-amd64"]).exits(1).notes("platform-missing");
    }
    assemble("git-v1.4.2", &["one-amd64", "one-arm64"]).exits(0);
    for release in ["1.4.2", "stable"] {
        let refused = assemble(release, &["one-amd64", "one-arm64"]).exits(2);
        refused.notes("the policy governs it").notes("using the policy `quorate.toml`");
        assert_eq!(env.tag_digest(release), None);
    }
    env.quorate(&["assemble", &env.reference("pr-12"), &env.reference("one-amd64")])
        .exits(1)
        .notes("platform-missing");

    env.edit_policy("version = 1", "version = 1\nfield_of_a_later_version = true");
    assemble("pr-13", &["one-amd64"]).exits(0).notes("warning: the policy `quorate.toml` is refused");
    assemble_beside_policy(&env, &format!("{}/acme/other:stable", env.host()), &["one-amd64"]).exits(0);
    assemble("stable", &["one-amd64", "one-arm64"])
        .exits(2)
        .fails_with("the policy `quorate.toml` is refused");
    assert_eq!(env.tag_digest("stable"), None);
}

#[test]
fn push_writes_no_release_tag_of_the_policy_in_its_folder() {
    let env = TestEnv::start().with_rules(VERSIONS);
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    let push = |target: &str, options: &[&str]| {
        let mut command = env.command(&["push", "image.tar", target]);
        ProgramOutput::from_command(command.args(options).env_remove("QUORATE_POLICY"))
    };
    let push_other_tags = || {
        push(&env.reference("pr-12"), &[]).exits(0);
        push(&env.reference("stable"), &["--suffix", "arch"]).exits(0);
        push(&format!("{}/acme/other:stable", env.host()), &[]).exits(0)
    };

    assert_eq!(push_other_tags().stderr, "");
    push(&env.reference("1.4.2"), &["--suffix", "arch"]).exits(0);
    for tag in ["stable", "1.4.2"] {
        let refused = push(&env.reference("pr-13"), &["--tag", tag]).exits(2);
        refused.notes("the policy governs it").notes("using the policy `quorate.toml`");
    }

    env.edit_policy("version = 1", "version = 1\nfield_of_a_later_version = true");
    push_other_tags().notes("warning: the policy `quorate.toml` is refused");
    for tag in ["stable", "1.4.2"] {
        push(&env.reference(tag), &[]).exits(2).fails_with("the policy `quorate.toml` is refused");
    }
    assert_eq!(["stable", "1.4.2", "pr-13"].map(|tag| env.tag_digest(tag)), [None, None, None]);

    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    push(&env.reference("stable"), &[]).exits(0);
    push(&env.reference("1.4.2"), &[]).exits(0).notes("warning: `1.4.2` is now public without a quorum");
}
