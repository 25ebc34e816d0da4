//! One image for several commits, and version tags that must name the version of their image.

use quorate_support::{AMD64, OTHER_COMMIT, OTHER_NAR_HASH, TestEnv};

use super::steps::tag_result;

const LINES: &str = r#"tag = [
    { name = "{version}", rule = "immutable" },
    { name = "{major}.{minor}", rule = "newest" },
    { name = "latest", rule = "newest" },
]"#;

#[test]
fn a_later_commit_does_not_hide_the_version_that_latest_names() {
    for rules in ["", LINES] {
        let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(rules);
        let release = env.candidate_with_one_vote("refs/tags/v1.5.0", "10");
        env.promote(&release, &[]).exits(0);
        env.vote(&release, "github", "refs/heads/main", "20");
        let fix = env.candidate_with_one_vote("refs/tags/v1.4.3", "30");
        let report = env.promote(&fix, &[]).exits(0).json();
        assert_eq!(tag_result(&report, "latest")["reason"], "tag-not-newest", "{rules}");
        assert_eq!(
            (env.tag_digest("latest"), env.tag_digest("1.4.3")),
            (Some(release.digest), Some(fix.digest))
        );
    }
}

#[test]
fn each_version_has_its_own_promotion_and_each_line_its_fixes() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(LINES);
    let same = env.candidate_with_one_vote("refs/tags/v1.4.2", "10");
    env.vote(&same, "github", "refs/tags/v1.5.0", "20");
    env.vote(&same, "github", "refs/heads/main", "30");
    let run = env.promote(&same, &[]).exits(0);
    assert_eq!(run.json()["version"], "1.5.0");
    assert_eq!(env.tag_digest("1.4.2"), None);

    let (_, command) = run.stderr.split_once("quorate promote").unwrap();
    let arguments: Vec<&str> = ["promote"].into_iter().chain(command.split_whitespace()).collect();
    env.quorate(&arguments).exits(0);
    assert_eq!(env.tag_digest("1.4.2"), None);
    env.quorate(arguments.strip_suffix(&["--dry-run"]).unwrap()).exits(0);
    for tag in ["1.4.2", "1.4", "1.5.0", "1.5", "latest"] {
        assert_eq!(env.tag_digest(tag).as_ref(), Some(&same.digest), "{tag}");
        env.quorate(&["verify", &env.reference(tag)]).exits(0);
    }
    let fix = env.candidate_with_one_vote("refs/tags/v1.4.3", "40");
    env.promote(&fix, &[]).exits(0);
    assert_eq!(
        (env.tag_digest("1.4"), env.tag_digest("latest")),
        (Some(fix.digest.clone()), Some(same.digest))
    );

    // A tag that names a release of another line is corrected.
    let next = env.candidate_with_one_vote("refs/tags/v1.6.0", "50");
    env.move_tag_by_hand("1.4", &next.digest);
    env.quorate(&["verify", &env.reference("1.4")]).exits(1).fails_with("tag-version");
    env.promote(&fix, &[]).exits(0);
    assert_eq!(env.tag_digest("1.4"), Some(fix.digest));
}

#[test]
fn the_version_before_a_digest_names_the_release_to_pack_or_promote() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let release = env.candidate_with_one_vote("refs/tags/v1.0.0", "10");
    env.vote(&release, "github", "refs/heads/main", "20");
    for (tag, code) in [("1.0.0", 0), ("1.1.0", 1)] {
        let pinned = &format!("{}@{}", env.reference(tag), release.digest);
        for command in [["pack", pinned, "--out=app.pack.json"], ["promote", pinned, "--dry-run"]] {
            let run = env.quorate(&command).exits(code);
            assert_eq!(run.stdout.contains("tag-version"), code == 1, "{command:?}: {}", run.stdout);
        }
    }
}

#[test]
fn a_disputed_version_gets_no_tag_and_each_report_lists_the_dissent() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let release = env.candidate_with_one_vote("refs/heads/main", "10");
    let disputed = ["--commit", OTHER_COMMIT, "--sequence", "20", "--ref", "refs/tags/v1.0.1"];
    env.attest(&release, "github", AMD64.1, &disputed).exits(0);
    env.attest(
        &release,
        "garnix",
        AMD64.1,
        &[&disputed[..], &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]].concat(),
    )
    .exits(0);

    let report = env.promote(&release, &["--tag", "1.0.1,latest"]).exits(1).json();
    assert_eq!([&report["verdict"], &report["version"]], ["dissent", "1.0.1"]);
    assert_eq!(env.tag_digest("1.0.1"), None);

    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    let dissent = &report["otherDissents"][0];
    assert_eq!(
        [&dissent["builder"], &dissent["version"], &dissent["reason"]],
        ["garnix", "1.0.1", "content-differs"]
    );
}

#[test]
fn short_and_calendar_versions_derive_and_restrict_tags() {
    for (git_tag, fitting, other) in
        [("v1.4", "1.4,1.4.0,1", "1.4.1"), ("v2026.03.16", "2026.03.16", "2026.04.01")]
    {
        let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules("refs = [\"refs/tags/v*\"]");
        // `attest` expands the short ref.
        let release = env.candidate_with_one_vote(git_tag, "10");

        env.promote(&release, &[]).exits(0);
        assert_eq!(env.tag_digest(&git_tag[1..]).as_ref(), Some(&release.digest));
        env.promote(&release, &["--tag", fitting]).exits(0);
        env.promote(&release, &["--tag", other]).exits(1).fails_with("tag-version");
    }
}
