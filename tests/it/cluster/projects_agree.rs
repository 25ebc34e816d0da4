//! Whatever its neighbours are, the images of a project get the verdict of `verify` with its policy (invariant 53).

#![cfg(unix)]

use std::collections::BTreeSet;
use std::fmt::Write as _;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_support::Release;

use super::project_env::{ENFORCE, LOG_TABLE, ProjectEnv, ROOT_FILE, by_digest};

const REPOSITORIES: [&str; 3] = ["app", "search", "tools"];
const CLUSTERS: usize = 12;

/// The policy of a project. All policies have rules for the repositories of their neighbours too.
#[derive(Debug, Clone)]
struct PolicyChoice {
    /// Whose keys its builders have.
    owner: &'static str,
    /// One rule for `acme/*`, or else a rule for each repository.
    is_wide: bool,
    /// Whether each rule lists the other repositories in `names`.
    has_names: bool,
    /// Which file of the only log it requires. The files have the same key, and other witnesses.
    log: Option<usize>,
}

#[derive(Debug, Clone)]
struct ClusterChoice {
    policies: [PolicyChoice; 3],
    /// The project of each repository.
    owners: [Option<usize>; 3],
    /// The projects, in the order of the cluster file.
    order: Vec<usize>,
}

fn choose_cluster() -> impl Strategy<Value = ClusterChoice> {
    let owner = prop::sample::select(&["shop", "shop", "search"][..]);
    let policy = (owner, any::<bool>(), any::<bool>(), prop::option::of(0..2_usize))
        .prop_map(|(owner, is_wide, has_names, log)| PolicyChoice { owner, is_wide, has_names, log });
    let owners = prop::array::uniform3(prop::option::weighted(0.9, 0..3_usize));

    (prop::array::uniform3(policy), owners, Just(vec![0, 1, 2]).prop_shuffle())
        .prop_map(|(policies, owners, order)| ClusterChoice { policies, owners, order })
        .prop_filter("a cluster has a project", |cluster| cluster.owners.iter().any(Option::is_some))
}

fn write_policy(projects: &ProjectEnv, name: &str, choice: &PolicyChoice, logs: &[String; 2]) {
    let mut policy = projects.env.read_policy();
    if !choice.is_wide {
        for own in REPOSITORIES {
            let repository = projects.repository(own);
            writeln!(
                policy,
                "[[image]]\nrepository = {repository:?}\nplatforms = [\"linux/amd64\"]\nquorum = 2"
            )
            .unwrap();
            if choice.has_names {
                let others = REPOSITORIES.into_iter().filter(|other| *other != own);
                writeln!(
                    policy,
                    "names = {:?}",
                    others.map(|other| projects.repository(other)).collect::<Vec<_>>()
                )
                .unwrap();
            }
        }
    }

    projects.write_project(name, choice.owner, &(policy + choice.log.map_or("", |_| LOG_TABLE)));
    projects.env.write(&format!("projects/{name}/releases.tlog"), &logs[choice.log.unwrap_or_default()]);
}

fn write_cluster(projects: &ProjectEnv, cluster: &ClusterChoice, logs: &[String; 2]) {
    let mut file = ENFORCE.to_owned();
    for &number in &cluster.order {
        let assigned =
            REPOSITORIES.into_iter().zip(cluster.owners).filter(|(_, owner)| *owner == Some(number));
        let repositories: Vec<_> = assigned.map(|(repository, _)| repository).collect();
        if !repositories.is_empty() {
            let name = format!("p{number}");
            write_policy(projects, &name, &cluster.policies[number], logs);
            writeln!(file, "{}{ROOT_FILE}", projects.project_table(&name, &repositories)).unwrap();
        }
    }
    projects.env.write("cluster.toml", file);
}

fn ask_verify(projects: &ProjectEnv, release: &Release, project: Option<usize>) -> &'static str {
    let Some(number) = project else { return "uncovered" };
    let policy = format!("--policy=projects/p{number}/quorate.toml");
    let run = projects.env.quorate(&["verify", &by_digest(release), &policy]);
    match run.code {
        0 => "met",
        1 => "refused",
        _ => panic!("{}", run.stderr),
    }
}

#[test]
fn each_verdict_equals_that_of_verify_with_the_policy_of_the_project() {
    let projects = ProjectEnv::start();
    // Only the last release is in the log, so its neighbours read that log first.
    let releases = [(2, "shop"), (1, "search"), (0, "search"), (0, "shop")]
        .map(|(repository, owner)| (repository, projects.release(REPOSITORIES[repository], owner, owner)));
    let logs = projects.create_log(&releases[3].1);
    let images = releases.each_ref().map(|(_, release)| by_digest(release));

    // In the first cluster, a neighbour accepts the log, whose witness the owner of `app` does not trust.
    let with_log = |log| PolicyChoice { owner: "shop", is_wide: true, has_names: false, log: Some(log) };
    let first = ClusterChoice {
        policies: [1, 0, 0].map(with_log),
        owners: [0, 1, 2].map(Some),
        order: vec![0, 1, 2],
    };
    let mut runner = TestRunner::deterministic();
    let generated = (0..CLUSTERS).map(|_| choose_cluster().new_tree(&mut runner).unwrap().current());

    let mut seen = BTreeSet::new();
    for cluster in [first].into_iter().chain(generated) {
        write_cluster(&projects, &cluster, &logs);
        let expected = releases
            .each_ref()
            .map(|(repository, release)| ask_verify(&projects, release, cluster.owners[*repository]));
        seen.extend(expected);

        // The replica and the node have the kept votes of all earlier clusters.
        let replica = projects.start_replica();
        assert_eq!(images.each_ref().map(|image| replica.answer(image)), expected, "{cluster:#?}");
        let of_node = releases.each_ref().map(|(_, release)| projects.pull(release).json()["answer"].clone());
        assert_eq!(of_node, expected, "{cluster:#?}");
        let of_audit =
            projects.audit_answers(&images.each_ref().map(String::as_str), "--cluster cluster.toml");
        assert_eq!(of_audit, expected, "{cluster:#?}");
    }
    assert_eq!(Vec::from_iter(seen), ["met", "refused", "uncovered"]);
}
