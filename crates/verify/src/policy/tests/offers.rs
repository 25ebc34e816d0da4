//! The tags that `publish` offers, and its decisions about them.

use std::collections::BTreeSet;

use quorate_types::oci::{Digest, Tag};

use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::forge_tags::ForgeTags;
use crate::policy::plan::offers::{ListedNames, Offers, TagRoute, VersionOffer, is_channel, list_versions};
use crate::policy::plan::publisher::{OfferStep, Publisher, could_be_rolled_back, is_before_quorum};
use crate::policy::plan::release_tags::{ImageVersions, ReleaseTag, ReleaseTags, TagChange};
use crate::policy::tests::samples::{SampleImage, sample_policy};
use crate::policy::tests::vectors::sample_commit;
use crate::policy::{Policy, ReleaseExpectations, Verdict, VerdictPurpose};

const RULES: &str = r#"environments = { staging = 1, production = 2 }
    tag = [
        { name = "{version}", rule = "immutable" },
        { name = "{major}.{minor}", rule = "newest" },
        { name = "latest", rule = "newest" },
        { name = "stable", rule = "newest", refs = ["v*"] },
        { name = "edge", rule = "forward", refs = ["main"] },
        { name = "nightly-*", rule = "immutable", refs = ["main"] },
        { name = "staging", rule = "forward", environment = "staging" },
    ]"#;

fn tag(name: &str) -> Tag {
    name.parse().unwrap()
}

fn version(text: &str) -> ReleaseVersion {
    ReleaseVersion::parse(text).unwrap()
}

fn parse_tags(names: &str) -> BTreeSet<Tag> {
    names.split_whitespace().map(tag).collect()
}

fn join<'a>(tags: impl IntoIterator<Item = &'a Tag>) -> String {
    tags.into_iter().map(Tag::as_str).collect::<Vec<_>>().join(" ")
}

/// Each git tag follows the digit of its commit: `a:v1.5.0`.
fn parse_git_tags(text: &str) -> ForgeTags {
    let to_line = |entry: &str| {
        let (digit, name) = entry.split_once(':').unwrap();
        format!("{}\trefs/tags/{name}\n", sample_commit(digit.parse().unwrap()))
    };
    text.split_whitespace().map(to_line).collect::<String>().parse().unwrap()
}

fn list_offers(rules: &str, git: &str, build: &str, public: &str, limit: usize) -> Offers {
    let policy = sample_policy(rules, "");
    let rules = [&policy.image_rules()[0]];
    let git = parse_git_tags(git).list_versions(&rules);
    Offers::list(
        &rules,
        &ListedNames { git: &git, build: &parse_tags(build), public: &parse_tags(public) },
        limit,
    )
}

fn join_versions(offers: &Offers) -> String {
    join(offers.versions.iter().map(|offer| &offer.tag))
}

/// Runs `test` with a publisher whose public repository has 2.0.0 as the image `newer`.
fn with_publisher(git: &str, build: &str, test: impl FnOnce(&Publisher<'_>, &Policy)) {
    let policy = sample_policy(RULES, "");
    let rules = [&policy.image_rules()[0]];
    let publisher = Publisher {
        rules: &rules,
        git_tags: &parse_git_tags(git),
        built_versions: list_versions(&rules, &parse_tags(build)),
        public_images: ImageVersions::from_tags(&rules, [(&tag("2.0.0"), Digest::of(b"newer"))]),
    };
    test(&publisher, &policy);
}

fn judge(policy: &Policy, votes: &str, offered: &str) -> Verdict {
    let expected = ReleaseExpectations {
        purpose: VerdictPurpose::Promote(vec![tag(offered)]),
        ..ReleaseExpectations::default()
    };
    SampleImage::new("app", &[votes]).verdict(policy, &expected)
}

fn offer(name: &str) -> VersionOffer {
    VersionOffer { tag: tag(name), version: version(name), commits: ['a', 'b'].map(sample_commit).into() }
}

fn describe(step: OfferStep) -> String {
    match step {
        OfferStep::Plan(tags) => join(&BTreeSet::from_iter(tags)),
        other => format!("{other:?}"),
    }
}

#[test]
fn the_rule_of_a_tag_gives_its_route() {
    let only_latest = "quorum = 2\ntag = [{ name = 'latest', rule = 'newest' }]";
    let with_globs = "quorum = 2\ntag = [{ name = 'release-*', rule = 'immutable' }]";
    for (rules, name, route) in [
        (RULES, "1.4.2", Some(TagRoute::Version(version("1.4.2")))),
        (RULES, "1.4", Some(TagRoute::WithVersions)),
        (RULES, "stable", Some(TagRoute::WithVersions)),
        (RULES, "latest", Some(TagRoute::WithVersionsOrAlone)),
        (RULES, "edge", Some(TagRoute::Alone)),
        (RULES, "nightly-2026.3.1", Some(TagRoute::Alone)),
        (RULES, "staging", Some(TagRoute::Alone)),
        (RULES, "1.4.2-amd64", None),
        (RULES, "git-5f1c2d9", None),
        ("quorum = 2", "91bcabc", None),
        (only_latest, "latest", Some(TagRoute::Alone)),
        (with_globs, "release-1.4.2", Some(TagRoute::Version(version("1.4.2")))),
        (with_globs, "release-spring", Some(TagRoute::Alone)),
    ] {
        assert_eq!(
            TagRoute::find(&[&sample_policy(rules, "").image_rules()[0]], &tag(name)),
            route,
            "{name}"
        );
    }
}

#[test]
fn only_a_moving_tag_without_a_version_is_a_channel() {
    let policy = sample_policy(RULES, "");
    let tags = parse_tags("1.4 1.4.2 edge git-1 latest nightly-1 stable");
    assert_eq!(
        join(tags.iter().filter(|tag| is_channel(&[&policy.image_rules()[0]], tag))),
        "edge latest stable"
    );
}

#[test]
fn a_version_is_offered_if_only_the_build_repository_has_its_tag() {
    let git = "1:v1.0.0 2:v1.9.0 3:v1.10.0 4:v2.0.0";
    let offers =
        list_offers(RULES, git, "1.0.0 1.9.0 1.10.0 1.10 1.50.0 v3.0.0 v4.0.0 git-1", "1.0.0 v4.0.0", 20);
    assert_eq!(join_versions(&offers), "1.10.0 1.9.0");
    assert_eq!(offers.versions[0].commits, [sample_commit('3')]);
    assert_eq!(offers.without_git_tag, [(tag("1.50.0"), version("1.50.0"))]);
    assert_eq!(join(&offers.without_rule), "v3.0.0");
}

#[test]
fn a_line_is_only_offered_while_it_is_a_version_of_its_own() {
    for (rules, git, build, public, expected) in [
        (RULES, "1:v1.6", "1.6", "", "1.6"),
        (RULES, "1:v1.6", "1.6 1.6.1-rc.1", "", "1.6"),
        (RULES, "1:v1.6", "1.6", "1.6", ""),
        (RULES, "", "1.6", "", ""),
        (RULES, "1:v1.6 2:v1.6.1", "1.6 1.6.1", "", "1.6.1"),
        ("quorum = 2", "1:v1.6 2:v1.6.1", "1.6 1.6.1", "", "1.6.1 1.6"),
        ("quorum = 2", "2:v1.6 2:v1.6.1", "1.6 1.6.1", "", "1.6.1"),
    ] {
        let offers = list_offers(rules, git, build, public, 20);
        assert_eq!(join_versions(&offers), expected, "{git}");
        assert!(offers.without_git_tag.iter().all(|(name, _)| *name != tag("1.6")), "{git}");
    }
}

#[test]
fn the_limit_keeps_the_highest_versions_with_all_their_tags() {
    let list = |limit| {
        list_offers("quorum = 2", "1:v1.0.0 2:v1.1.0 3:v1.2.0", "1.0.0 1.1.0 v1.1.0 1.2.0", "", limit)
    };
    assert_eq!((join_versions(&list(2)).as_str(), list(2).deferred), ("1.2.0 1.1.0 v1.1.0", 1));
    assert_eq!((list(3).versions.len(), list(3).deferred), (4, 0));

    let offers =
        list_offers(RULES, "", "edge latest stable nightly-1 nightly-2 nightly-3", "edge nightly-3", 1);
    assert_eq!((join(&offers.lone_tags).as_str(), offers.deferred), ("edge latest nightly-2", 1));
}

#[test]
fn each_variant_is_offered_and_counts_with_its_version() {
    let rules = "quorum = 2\ntargets = ['plain', 'cuda']\n\
                 tag = [{ name = '{version}', rule = 'immutable', targets = ['plain'] }, \
                 { name = '{version}-cuda', rule = 'immutable', targets = ['cuda'] }]";
    let (git, build) = ("1:v1.0.0 2:v1.1.0", "1.0.0 1.0.0-cuda 1.1.0 1.1.0-cuda");

    let offers = list_offers(rules, git, build, "1.1.0", 20);
    assert_eq!(join_versions(&offers), "1.1.0-cuda 1.0.0 1.0.0-cuda");
    assert_eq!(offers.versions[0].commits, [sample_commit('2')]);

    let limited = list_offers(rules, git, build, "", 1);
    assert_eq!((join_versions(&limited).as_str(), limited.deferred), ("1.1.0 1.1.0-cuda", 1));
}

#[test]
fn a_version_needs_the_git_tag_of_its_votes() {
    let all = "1.5 1.5.0 latest stable";
    for (git, votes, expected) in [
        ("a:v1.5.0", "a v1.5.0 v1.5.0", all),
        ("a:v1.5.0", "a v1.5.0", "Refuse"),
        ("a:v1.5.0+x b:v1.5.0", "a v1.5.0 v1.5.0", "Skip(GitTagMissing)"),
        ("a:v1.5.0+x", "a v1.5.0 v1.5.0 v1.5.0+x", "Skip(GitTagMissing)"),
        ("a:v1.5.0", "a v1.5.0 v1.5.0 v1.5.0+x", all),
        ("a:v1.5.0+x", "a v1.5.0 v1.5.0+x", "Skip(GitTagMissing)"),
        ("a:v1.5.0+x a:v1.5.0", "a v1.5.0 v1.5.0+x", all),
    ] {
        with_publisher(git, "", |publisher, policy| {
            let verdict = judge(policy, votes, "1.5.0");
            assert_eq!(
                describe(publisher.judge_version(&offer("1.5.0"), &verdict)),
                expected,
                "{git}: {votes}"
            );
            let untagged =
                verdict.approval().map(|approval| publisher.git_tags.list_untagged_versions(approval));
            assert_eq!(
                untagged == Some(vec![version("1.5.0")]),
                expected.starts_with("Skip"),
                "{git}: {votes}"
            );
        });
    }

    with_publisher("a:v1.5.0+x b:v1.5.0 c:v1.6.0-rc.1", "", |publisher, policy| {
        let verdict = judge(policy, "a v1.5.0 v1.5.0", "1.5.0");
        assert_eq!(publisher.select_commit(&offer("1.5.0"), &verdict), Some(&sample_commit('b')));

        let preview = judge(policy, "c v1.6.0-rc.1 v1.6.0-rc.1", "1.6.0-rc.1");
        assert_eq!(describe(publisher.judge_version(&offer("1.6.0-rc.1"), &preview)), "1.6.0-rc.1");
    });
}

#[test]
fn a_lone_tag_only_needs_git_if_it_follows_versions() {
    for (name, votes, expected) in [
        ("latest", "a main main", "latest"),
        ("latest", "a main", "Refuse"),
        ("latest", "a v1.5.0 v1.5.0", "LeaveToVersion"),
        ("latest", "b v1.6.0 v1.6.0", "Skip(VersionTagMissing)"),
        ("edge", "b main main v1.6.0", "edge"),
        ("staging", "a v1.5.0", "staging"),
        ("staging", "b v1.6.0", "Skip(GitTagMissing)"),
    ] {
        with_publisher("a:v1.5.0", "1.5.0", |publisher, policy| {
            let step = publisher.judge_lone_tag(&tag(name), &judge(policy, votes, name));
            assert_eq!(describe(step), expected, "{name}: {votes}");
        });
    }
}

#[test]
fn no_write_undoes_a_rollback() {
    use TagChange::{Adopt, Advance, Create, Keep};

    with_publisher("", "", |publisher, policy| {
        let verdict = judge(policy, "a v1.5.0 v1.5.0", "1.5.0");
        let approval = verdict.approval().unwrap();
        let to_plan = |changes: [TagChange; 4]| {
            let names = ["1.5.0", "1.5", "latest", "staging"].into_iter().zip(changes);
            ReleaseTags(names.map(|(name, change)| ReleaseTag::new(approval, tag(name), change)).collect())
        };
        let (older, newer) = (Digest::of(b"older"), Digest::of(b"newer"));

        for (changes, writes, completing) in [
            ([Create, Create, Advance, Keep], "1.5.0 1.5 latest", ""),
            ([Create, Keep, Advance, Keep], "1.5.0", "1.5 latest"),
            ([Create, Create, Adopt(older), Keep], "1.5.0 1.5 latest", ""),
            ([Create, Create, Adopt(newer), Keep], "1.5.0 1.5", ""),
        ] {
            let plan = to_plan(changes);
            assert_eq!(join(&publisher.list_writes(&offer("1.5.0"), &plan)), writes);
            let of_job = Vec::from_iter(parse_tags("1.5.0 1.5 latest staging"));
            assert_eq!(join(&publisher.list_completing_tags(&of_job, &plan)), completing);
        }
        assert_eq!(
            join(&publisher.list_completing_tags(&[tag("1.5")], &to_plan([Keep, Create, Create, Create]))),
            "1.5"
        );

        let can_leave_out = |name, image| publisher.can_leave_out(&offer("1.5.0"), &tag(name), image);
        assert_eq!(
            [can_leave_out("latest", newer), can_leave_out("latest", older), can_leave_out("1.5.0", newer)],
            [true, false, false]
        );

        let is_doubtful =
            |name, change| could_be_rolled_back(approval, &ReleaseTag::new(approval, tag(name), change));
        assert_eq!(
            [is_doubtful("staging", Advance), is_doubtful("staging", Create), is_doubtful("edge", Advance)],
            [true, false, false]
        );
    });
}

#[test]
fn a_refusal_is_only_from_before_the_quorum_if_a_higher_version_is_approved() {
    let is_before = |approved: &[&str], unread: &[&str]| {
        let [approved, unread] =
            [approved, unread].map(|texts| texts.iter().copied().map(version).collect::<Vec<_>>());
        is_before_quorum(&version("1.0.0"), &approved, &unread)
    };
    assert!(is_before(&["1.0.1", "2.0.0"], &["1.5.0"]));
    assert!(!is_before(&[], &["1.5.0"]));
    assert!(!is_before(&["1.0.0", "2.0.0"], &[]));
    assert!(!is_before(&["2.0.0"], &["0.9.0"]));
}

#[test]
fn only_git_tags_with_a_version_must_agree() {
    let policy = sample_policy(RULES, "");
    let own = parse_git_tags("a:v1.0.0 b:other");
    let find = |other: &str| {
        own.find_difference(&parse_git_tags(other), &[&policy.image_rules()[0]]).map(str::to_owned)
    };

    assert_eq!(find("a:v1.0.0 c:other c:further"), None);
    assert_eq!(find("b:v1.0.0").as_deref(), Some("refs/tags/v1.0.0"));
    assert_eq!(find("a:v1.0.0 b:v2.0.0").as_deref(), Some("refs/tags/v2.0.0"));
    assert_eq!(
        parse_git_tags("a:v1.0.0 a:v1.0 b:v1.0.0+x c:v2.0")
            .list_versions(&[&policy.image_rules()[0]])
            .count_versions(),
        2
    );
}
