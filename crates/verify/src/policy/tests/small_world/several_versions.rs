//! A small world with one commit: each of three versions has no vote, the vote of one builder, or its quorum.

use std::collections::BTreeSet;

use quorate_types::oci::Tag;

use super::{VERSION_RULES, list_tag_checks, parse_tag, promote_to};
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::tests::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::{Policy, ReleaseExpectations, Verdict};

const VERSIONS: [&str; 3] = ["1.4.3-rc.1", "1.4.3", "1.43.0"];

fn build_image(versions: &[(&str, usize)]) -> SampleImage {
    let lines =
        versions.iter().map(|(version, votes)| format!("a{} -", format!(" v{version}").repeat(*votes)));
    SampleImage::new("app", &lines.collect::<Vec<_>>())
}

/// Each way in which a promotion can mean one version.
fn list_requests(version: &str) -> Vec<(ReleaseExpectations, CommitHints)> {
    let from = |tag: &str| CommitHints { source_tag: Some(parse_tag(tag)), ..CommitHints::default() };
    let hints = [
        from(version),
        from(&format!("git-v{version}")),
        from(&format!("git-aaaaaaa-v{version}")),
        CommitHints { git_ref: Some(format!("refs/tags/v{version}")), ..CommitHints::default() },
        CommitHints {
            only_versions: Vec::from_iter(ReleaseVersion::parse(version)),
            ..CommitHints::default()
        },
    ];

    let mut requests = Vec::from(hints.map(|hints| (promote_to(&[]), hints)));
    requests.push((promote_to(&[version, "latest"]), CommitHints::default()));
    requests.push((promote_to(&[version]), from("git-v1.43.0")));
    requests
}

fn summarize(verdict: &Verdict) -> String {
    let approval = verdict.approval().map(|approval| {
        let order = approval.release_order_for(&parse_tag("latest"));
        (approval.release_tags(), order, approval.git_ref(), approval.refs_by_version())
    });
    format!("{:?}", (&verdict.version, &verdict.git_ref, verdict.platforms[0].have, approval))
}

fn check_promotions(policy: &Policy, world: &[(&str, usize)], named: (&str, usize)) {
    let images = [build_image(world), build_image(&[named])];
    let others = world.iter().filter(|other| **other != named && other.1 > 0);
    let others: BTreeSet<_> =
        others.map(|(version, votes)| ((*version).to_owned(), *votes == 2, true)).collect();

    for (request, hints) in list_requests(named.0) {
        let [verdict, without_others] = images
            .each_ref()
            .map(|image| decide_promotion(&image.to_decision_input(policy, &request), &hints));
        assert_eq!(verdict.approval().is_some(), named.1 == 2, "{hints:?} in {world:?}");
        assert_eq!(summarize(&verdict), summarize(&without_others), "{hints:?} in {world:?}");
        assert_eq!(verdict.commit_versions.len(), others.len() + 1, "{hints:?} in {world:?}");

        if let Some(approval) = verdict.approval() {
            let noted = approval.other_versions().iter();
            let noted =
                noted.map(|other| (other.version.to_string(), other.is_approved, other.shares_commit));
            assert_eq!(noted.collect::<BTreeSet<_>>(), others, "{hints:?} in {world:?}");
        }
    }
}

/// The release under `latest`, if only this version has its tag.
fn locate_latest(policy: &Policy, world: &[(&str, usize)], tagged: Tag) -> CurrentTagTarget {
    let SampleImage { mut candidate, evidence } = build_image(world);
    candidate.set_version_tags([(tagged, [candidate.digest()].into())].into());
    CurrentTagTarget::judge_tagged_image(policy, &candidate, &evidence, sample_time(), &parse_tag("latest")).0
}

#[test]
fn the_votes_for_other_versions_of_a_commit_do_not_change_a_named_version() {
    for rules in ["", VERSION_RULES] {
        let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
        for number in 0..27 {
            let world: Vec<_> = VERSIONS.into_iter().zip([number % 3, number / 3 % 3, number / 9]).collect();
            for &named in world.iter().filter(|(_, votes)| *votes > 0) {
                check_promotions(&policy, &world, named);
            }

            for &released in world.iter().filter(|(_, votes)| *votes == 2) {
                // `latest` accepts no pre-release, so it can only have come here with a final version.
                let highest = world.iter().copied().rfind(|(_, votes)| *votes == 2);
                let ranking = highest.filter(|_| released.0.contains("-rc")).unwrap_or(released);
                assert_eq!(
                    locate_latest(&policy, &world, parse_tag(released.0)),
                    locate_latest(&policy, &[ranking], parse_tag(ranking.0)),
                    "{released:?} in {world:?}"
                );
            }
        }
    }
}

/// Here, each builder has its own git refs. The first builder always states 1.4.3.
#[test]
fn without_tag_rules_a_version_tag_needs_a_second_vote_for_its_version() {
    let refs = ["-", "main", "v1.4.3-rc.1", "v1.4.3", "v1.43.0"];
    let policy = sample_policy("quorum = 2", "");

    for others in refs.into_iter().flat_map(|second| refs.map(|third| [second, third])) {
        let image = SampleImage::new("app", &[format!("a v1.4.3 {}", others.join(" "))]);
        let has_quorum = others.contains(&"v1.4.3");
        for check in list_tag_checks("1.4.3") {
            assert_eq!(image.verdict(&policy, &check).approval().is_some(), has_quorum, "{others:?}");
        }
    }
}
