//! Helm sends the Deployments of a chart together, and the webhook cannot read all their images in time.

use std::path::Path;

use quorate_support::TestEnv;
use quorate_support::peers::api_server::{ApiServer, DENIED_MESSAGE};
use quorate_support::peers::large_chart::{CHART_IMAGES, LargeChart};

/// The goal of a replica in `benches/README.md`.
const MAX_MEMORY_MIB: u64 = 200;

pub(super) fn install_large_chart(helm: &Path, cluster: &ApiServer) {
    let env = TestEnv::start().with_one_platform();
    let chart = LargeChart::create(&env);
    let webhook = cluster.install_webhook(&env);

    let installation = chart.install(&env, helm, cluster);
    let printed = installation.helm.exits(0).stderr;
    assert_eq!(installation.created_deployments, CHART_IMAGES);
    assert!(installation.warnings > 0 && printed.contains("each Pod will be checked"), "{printed}");

    // The cluster has no controllers, so the test creates the Pods.
    let run_pod = |name: &str, image: &str| {
        cluster.kubectl_output(&["run", name, "--namespace=shop", "--image", image])
    };
    let release = &chart.releases[CHART_IMAGES - 1];
    assert_eq!(run_pod("approved", &release.reference), "pod/approved created\n");
    assert_eq!(cluster.pod_images("approved"), format!("{}@{}", release.reference, release.digest));

    let denial = run_pod("unapproved", &env.assemble_commit("99").reference);
    assert!(denial.starts_with(DENIED_MESSAGE), "{denial}");

    let memory = webhook.peak_memory_mib();
    assert!(memory <= MAX_MEMORY_MIB, "{memory} MiB");
}
