//! A tag names a release whose images the registry refuses to serve.

use quorate_bed::Fault;
use quorate_bed::waiting::with_rising_timeout;
use quorate_support::{Release, TestEnv};

use super::steps::follow_hint;

const LINE_RULES: &str = r#"tag = [
    { name = "{version}", rule = "immutable" },
    { name = "{major}.{minor}", rule = "newest" },
    { name = "{major}", rule = "newest" },
    { name = "latest", rule = "newest" },
]"#;

fn refuse_image(env: &TestEnv, release: &Release, status: u16) {
    let image = env.tag_digest(&format!("{}-amd64", release.reference.rsplit(':').next().unwrap())).unwrap();
    env.bed.registry.add_fault(Fault::status(status).path(&format!("manifests/{image}")));
}

#[test]
fn the_printed_command_lets_a_fix_replace_a_blocked_release() {
    for status in [412, 403] {
        let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(LINE_RULES);
        let blocked = env.release_with_one_vote("refs/tags/v1.0.0", "10");
        refuse_image(&env, &blocked, status);

        // A pre-release needs none of the blocked tags.
        env.release_with_one_vote("refs/tags/v1.0.1-rc.1", "15");

        let fix = env.candidate_with_one_vote("refs/tags/v1.0.1", "20");
        let failed = env.promote(&fix, &[]).exits(3).notes("`1` names 1.0.0, which the registry blocks");
        assert_eq!(env.tag_digest("1.0.1"), None);

        follow_hint(&env, &failed).exits(0);
        for tag in ["1.0.1", "1.0", "1", "latest"] {
            assert_eq!(env.tag_digest(tag).as_ref(), Some(&fix.digest), "{tag}");
        }
    }
}

#[test]
fn the_printed_command_moves_no_tag_back_from_a_blocked_release() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(LINE_RULES);
    let [older, newer] = [("1.0.0", "10"), ("1.1.0", "20")]
        .map(|(version, sequence)| env.release_with_one_vote(&format!("refs/tags/v{version}"), sequence));
    refuse_image(&env, &older, 412);
    refuse_image(&env, &newer, 412);

    let fix = env.candidate_with_one_vote("refs/tags/v1.0.1", "30");
    follow_hint(&env, &env.promote(&fix, &[]).exits(3)).exits(0);
    for (tag, release) in [("1.0.1", &fix), ("1.0", &fix), ("1", &newer), ("latest", &newer)] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&release.digest), "{tag}");
    }
}

#[test]
fn a_blocked_index_names_its_tag() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    env.release_with_one_vote("refs/tags/v1.0.0", "10");
    env.bed.registry.add_fault(Fault::status(412).path("manifests/latest"));

    let fix = env.candidate_with_one_vote("refs/tags/v1.0.1", "20");
    follow_hint(&env, &env.promote(&fix, &[]).exits(3).notes("the image that `latest` names")).exits(0);
    assert_eq!(env.tag_digest("1.0.1"), Some(fix.digest));
}

#[test]
fn an_outage_moves_nothing_even_with_adopt() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let newer = env.release_with_one_vote("refs/tags/v2.0.0", "10");
    let older = env.candidate_with_one_vote("refs/tags/v1.0.1", "20");
    let options = ["--tag", "latest", "--adopt", &newer.digest];

    let image = env.tag_digest("git-10-amd64").unwrap();
    env.bed.registry.add_fault(Fault::status(412).path(&format!("manifests/{image}")).times(1));
    env.promote(&older, &options).exits(1).notes("tag-not-newest");

    refuse_image(&env, &newer, 503);
    with_rising_timeout(|seconds| {
        let failed =
            env.promote(&older, &[&options[..], &["--timeout", &format!("{seconds}s")]].concat()).exits(3);
        assert_eq!(env.tag_digest("latest").as_ref(), Some(&newer.digest));
        failed.stderr.contains("(registry-server-error)")
    });
}
