//! Helm installs a chart with many new images in a namespace with the mode `enforce`.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_bed::{Fault, FaultAction};
use serde_json::json;

use crate::peers::api_server::{ADMIN_TOKEN, ApiServer};
use crate::webhook_client::pod_with_image;
use crate::{ProgramOutput, Release, TestEnv};

pub const CHART_IMAGES: usize = 40;
/// The time that the registry needs for each answer.
pub const REGISTRY_DELAY: Duration = Duration::from_millis(400);

/// A chart with one Deployment for each of its approved releases.
pub struct LargeChart {
    pub releases: Vec<Release>,
}

/// The result of one `helm install`.
pub struct ChartInstallation {
    pub helm: ProgramOutput,
    pub duration: Duration,
    pub created_deployments: usize,
    /// The Deployments that were admitted before their image was read.
    pub warnings: usize,
}

impl LargeChart {
    /// Makes the releases, and writes the folder `chart`.
    pub fn create(env: &TestEnv) -> Self {
        let approve = |number: usize| env.approved_version(&format!("1.{number}.0"), &number.to_string());
        let releases: Vec<_> = (1..=CHART_IMAGES).map(approve).collect();

        fs::create_dir_all(env.path("chart/templates")).unwrap();
        env.write("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
        for (number, release) in releases.iter().enumerate() {
            let name = format!("app{number}");
            let labels = json!({ "app": name });
            let template = json!({ "metadata": { "labels": labels }, "spec": pod_with_image(&release.reference)["spec"] });
            let deployment = json!({
                "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
                "spec": { "selector": { "matchLabels": labels }, "template": template },
            });
            env.write(&format!("chart/templates/{name}.yaml"), format!("{deployment:#}"));
        }
        Self { releases }
    }

    /// Installs the chart in the namespace `shop` of [`ApiServer::install_webhook`].
    pub fn install(&self, env: &TestEnv, helm: &Path, cluster: &ApiServer) -> ChartInstallation {
        let mut command = env.script_command(helm, &["install", "shop", "./chart", "--namespace=shop"]);
        command.arg(format!("--kube-apiserver=https://{}", cluster.address));
        command.arg(format!("--kube-token={ADMIN_TOKEN}"));
        command.arg("--kube-ca-file").arg(cluster.folder.path().join("certificates/apiserver.crt"));

        env.bed.registry.add_fault(Fault::new(FaultAction::Delay(REGISTRY_DELAY)));
        let start = Instant::now();
        let helm = ProgramOutput::from_command(&mut command);
        let duration = start.elapsed();
        env.bed.registry.clear_faults();

        let has_warning = |release: &&Release| {
            helm.stderr.contains(&format!("{}: its votes were not read in time", release.reference))
        };
        let warnings = self.releases.iter().filter(has_warning).count();
        let deployments = cluster.kubectl(&["get", "deployments", "--namespace=shop", "--output=name"]);
        ChartInstallation { created_deployments: deployments.lines().count(), helm, duration, warnings }
    }
}
