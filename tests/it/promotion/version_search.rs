//! A version is enough to name a release to `promote` and `policy withdraw`.

use quorate_support::{COMMIT, Release, TestEnv};

/// A candidate that is named after its commit, with the votes of these builders for 1.5.2.
fn add_commit_candidate(env: &TestEnv, builders: &[&str]) -> Release {
    let release = env.assemble_candidate(&format!("git-{COMMIT}"), "by commit");
    for builder in builders {
        env.attest_platforms(&release, builder, &["--ref", "refs/tags/v1.5.2"]).exits(0);
    }
    release
}

#[test]
fn each_form_of_a_version_finds_each_kind_of_candidate() {
    let env = TestEnv::start();
    for (name, version, time) in
        [("1.4.0", "1.4.0", "10"), ("v1.4.1", "1.4.1", "20"), (&env.reference("1.4.2"), "1.4.2", "30")]
    {
        let release = env.assemble_candidate(&format!("git-v{version}"), version);
        env.approve(&release, &format!("refs/tags/v{version}"), time);
        env.quorate(&["promote", name]).exits(0).notes("using its candidate");
        assert_eq!(env.tag_digest(version), Some(release.digest));
        assert!(!env.quorate(&["promote", name]).exits(0).stderr.contains("candidate"));
    }

    let release = add_commit_candidate(&env, &["github", "garnix"]);
    env.quorate(&["verify", &env.reference("1.5.2")]).exits(2).fails_with("there is no image");
    env.quorate(&["promote", "1.5.2"]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}

#[test]
fn the_search_needs_a_vote_and_one_candidate() {
    let env = TestEnv::start();
    let by_tag = env.assemble_candidate("git-v1.5.2", "by tag");
    env.quorate(&["promote", "1.5.2"]).exits(2).fails_with("there is no image");

    env.vote(&by_tag, "github", "refs/tags/v1.5.2", "10");
    env.quorate(&["promote", "1.5.2"]).exits(1).notes("1 vote is missing");

    let by_commit = add_commit_candidate(&env, &["garnix"]);
    for command in [&["promote", "1.5.2"][..], &["policy", "withdraw", "1.5.2"]] {
        env.quorate(command).exits(2).notes(&by_tag.reference).notes(&by_commit.reference);
    }
}

#[test]
fn with_several_images_the_error_lists_the_full_forms() {
    let env = TestEnv::start();
    env.append_to_policy("[[image]]\nrepository = 'r.test/other'\nplatforms = ['linux/amd64']\nquorum = 2\n");
    for command in [&["promote", "1.5.2"][..], &["policy", "withdraw", "1.5.2"]] {
        env.quorate(command).exits(2).notes(&env.reference("1.5.2")).notes("r.test/other:1.5.2");
    }
}
