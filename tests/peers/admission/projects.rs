//! A running installation moves from one policy to two projects, with the commands of the manual.

use quorate_support::ProgramOutput;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

use super::complete_cluster::{Cluster, REPLICAS, REPOSITORY, Release, read_blocks};

const SEARCH: &str = "registry.test/supplier/search";
/// Together, they approve an image of `shop`. The policy of `search` only has the third builder.
const SHOP_BUILDERS: [&str; 2] = ["github", "garnix"];
const SEARCH_BUILDER: &str = "basement";

pub(crate) fn move_to_projects(cluster: &Cluster) {
    // So `attest` has a rule for both repositories, and the policy of `shop` has one for the images of `search`.
    let policy = cluster.env.read_policy();
    let (rule, _) = policy.split_once("[[builder]]").unwrap();
    let search_rule = rule.replace(REPOSITORY, SEARCH).replace("quorum = 2", "quorum = 1");
    cluster.env.write_policy(format!("{policy}{}", search_rule.replace("version = 1", "")));
    let shop = cluster.release("1", &SHOP_BUILDERS);
    let search = cluster.release_in(SEARCH, "2", &[SEARCH_BUILDER]);
    let forged = cluster.release_in(SEARCH, "3", &SHOP_BUILDERS);

    cluster.run_script("cluster-node up 1");
    let install = cluster.prepare_helm_installation();
    let modes = read_blocks("Refuse images", "toml").remove(0);
    cluster.env.write("cluster.toml", &modes);
    cluster.run_script(&format!("kubectl create namespace shop\n{install}"));
    cluster.wait_for_refusals();
    cluster.assert_runs("web", &shop);
    poll_until("the probe without a warning", || !probe_approved_image(cluster, &shop).contains("Warning"));
    cluster.wait_for_answer(&forged.reference, "met");

    let builder = format!(
        "[[builder]]\nname = \"{SEARCH_BUILDER}\"\noperator = \"Supplier\"\nkey = \"basement.key.pub\"\n"
    );
    cluster.run_script("mkdir -p projects/{shop,search}; cp quorate.toml *.pub projects/shop; cp basement.key.pub projects/search");
    cluster.env.write("projects/search/quorate.toml", search_rule + &builder);
    let tables = read_blocks("Add a second project", "toml").remove(0);
    let with_roots = tables.replace("repositories =", "trusted_root = \"root.json\"\nrepositories =");
    cluster.env.write("cluster.toml", format!("{modes}\n{with_roots}"));

    let upgrade = prepare_upgrade(cluster, &install);
    assert_no_pod_is_denied(cluster, &shop, || {
        cluster.run_script(&upgrade);
        poll_until("the end of the old replicas", || cluster.list(REPLICAS).len() == 2);
    });

    cluster.wait_for_answer(&forged.reference, "refused");
    cluster
        .apply_workload("Deployment", "shop", "forged", &forged)
        .exits(1)
        .notes("projects/search/quorate.toml");
    cluster.deploy("shop", "search", &search);
    cluster.wait_for_rollout("shop", "search");

    assert_stuck_rollout_keeps_no_withdrawal_out(cluster, &upgrade, &search);
    assert_node_checks_projects(cluster, &tables, &forged);
    assert_probe_shows_wrong_login(cluster, &shop);
}

/// One upgrade adds a project and a withdrawal. No new replica starts, so the running ones must read the new files.
fn assert_stuck_rollout_keeps_no_withdrawal_out(cluster: &Cluster, upgrade: &str, search: &Release) {
    let third = "[[project]]\nname = 'third'\nrepositories = ['open.test/third']\ntrusted_root = 'root.json'";
    cluster.run_script(&format!(
        r#"{{ cat cluster.toml; echo "{third}"; }} >three.toml; echo 'version = 1' >third.toml
        quorate policy withdraw {} --reason CVE-1 --dry-run | cat projects/search/quorate.toml - >withdrawn.toml"#,
        search.reference
    ));
    let stuck = upgrade.replace(" --wait", "").replace("=cluster.toml", "=three.toml");
    let stuck = stuck.replace("=projects/search/quorate.toml", "=withdrawn.toml");
    cluster.run_script(&format!(
        r"{stuck} --set-file 'files.projects/third/quorate\.toml=third.toml' --set upgradeCheck=skip,nodeSelector.pool=none"
    ));

    let refuses = format!("kubectl run probe --image={} --namespace=shop --dry-run=server", search.reference);
    poll_until("the withdrawal", || {
        ProgramOutput::from_command(&mut cluster.script(&refuses)).stderr.contains("CVE-1")
    });
    cluster.run_script(&format!("{upgrade} --no-hooks"));
}

/// Returns the command of "Projects with Helm". `install` is the command for one policy.
fn prepare_upgrade(cluster: &Cluster, install: &str) -> String {
    let read = |path: &str| std::fs::read_to_string(cluster.env.path(path)).unwrap();
    let keys = ["shop/github", "shop/garnix", "shop/basement", "search/basement"];
    let paths = keys.map(|key| format!("projects/{key}.key.pub")).into_iter().chain(["root.json".to_owned()]);
    let files: Value = paths.map(|path| (path.clone(), read(&path))).collect();
    cluster.env.write("test.json", json!({ "files": files, "caFile": read(&cluster.authority) }).to_string());

    let chart = install.split(' ').find(|word| word.contains("templates/helm")).unwrap();
    let upgrade = read_blocks("Helm", "sh").remove(0);
    upgrade.trim_end().replace("templates/helm", chart) + " --values test.json"
}

/// Asks for one Pod after the other, until `change` has ended.
fn assert_no_pod_is_denied(cluster: &Cluster, release: &Release, change: impl FnOnce() + Send) {
    let probe = format!("kubectl run probe --image={} --namespace=shop --dry-run=server", release.reference);
    let mut admitted = 0;
    std::thread::scope(|scope| {
        let change = scope.spawn(change);
        while !change.is_finished() {
            ProgramOutput::from_command(&mut cluster.script(&probe)).exits(0);
            admitted += 1;
        }
    });
    eprintln!("measured: the move to projects: {admitted} of {admitted} Pods are admitted");
}

/// The webhook does not see the Pods of `kube-system`. The node's own trusted root serves both projects.
fn assert_node_checks_projects(cluster: &Cluster, tables: &str, forged: &Release) {
    cluster.check_images_on_node();
    let settings = std::fs::read_to_string(cluster.env.path("cluster.toml")).unwrap();
    cluster.env.write("cluster.toml", format!("{settings}\n{tables}"));

    let page = include_str!("../../../docs/guides/nodes.md");
    let commands = page.split("```sh\n").find(|block| block.starts_with("cp -R projects")).unwrap();
    cluster.env.write("node.sh", commands.split("```").next().unwrap());
    let report = cluster
        .run_script("cluster-node run 1 env -i PATH=\"/usr/local/bin:$PATH\" bash -euo pipefail node.sh");
    assert!(report.contains("project search sha256:"), "{report}");

    cluster.deploy("kube-system", "forged", forged);
    poll_until("the refusal of the node", || {
        let events = cluster.kubectl("get events --namespace=kube-system --field-selector=reason=Failed");
        events.contains("image verifier") && events.contains("projects/search/quorate.toml")
    });
    cluster.deploy("kube-system", "approved", &cluster.release_in(SEARCH, "4", &[SEARCH_BUILDER]));
    cluster.wait_for_rollout("kube-system", "approved");
}

/// Runs the second command of "Test it".
fn probe_approved_image(cluster: &Cluster, release: &Release) -> String {
    let example = read_blocks("Warn about images", "text").remove(1);
    let command = example.lines().next().unwrap().strip_prefix("$ ").unwrap();
    cluster.run_script(&command.replace(&format!("{REPOSITORY}:1.4.2"), &release.reference))
}

fn assert_probe_shows_wrong_login(cluster: &Cluster, release: &Release) {
    let blocks = read_blocks("Warn about images", "sh").into_iter();
    let log_in: String = blocks.filter(|block| block.contains("config.json")).collect();
    cluster.run_script(&format!(
        "TOKEN=wrong\n{log_in}\nkubectl rollout restart deployment/quorate --namespace=quorate"
    ));
    cluster.wait_for_rollout("quorate", "quorate");
    poll_until("the warning of the probe", || probe_approved_image(cluster, release).contains("Warning"));
}
