//! The released functions of `report` that today's reports replace.

pub(crate) mod audit {
    use std::collections::{BTreeMap, BTreeSet};

    use serde_json::Value;

    use crate::report::RenderReport as _;
    use crate::report::audit::{AuditResult, AuditedImage, ExemptionsReport};
    use crate::report::style::TextStyle;

    impl AuditResult {
        /// The released name of [`AuditResult::most_severe`].
        #[doc(hidden)]
        pub fn gravest(&self) -> Option<&AuditedImage> {
            self.most_severe()
        }
    }

    /// The exemptions for a cluster file, as text and as JSON: the repositories, each with the namespaces that use it. With
    /// `whole`, the text is a new file.
    pub fn exemptions(repositories: &BTreeMap<String, BTreeSet<String>>, whole: bool) -> (String, Value) {
        let report = ExemptionsReport { repositories: repositories.clone(), is_new_file: whole };
        (report.render_text(TextStyle { color: false }), report.render_json())
    }
}

pub(crate) mod html {
    pub use crate::report::promote::render_promote_html as promote;
}

pub(crate) mod init {
    use quorate_init::{ExistingCiJobs, LatestTagState, ProjectSettings, SubmodulesAndLfsFiles};

    use crate::report::init::{ForgeChanges, InitAdvice};

    /// The next steps of a project that released no images before.
    pub fn next(project: &ProjectSettings) -> String {
        let advice = InitAdvice {
            project,
            run: None,
            other_builds: &[],
            settings: &[],
            old_jobs: &ExistingCiJobs::default(),
            linked_sources: &SubmodulesAndLfsFiles::default(),
            has_new_script: false,
            latest: LatestTagState::Absent,
            key_file: None,
            further_steps: &[],
            ignored_files: &[],
            forge_changes: &ForgeChanges::default(),
        };
        advice.render_steps(usize::MAX).trim_end().to_owned()
    }
}

pub(crate) mod node {
    use quorate_cluster::containerd::ContainerdConfig;
    use quorate_cluster::{AdmissionDecision, ClusterSettings, EnforcementMode};
    use quorate_verify::policy::Policy;
    use serde_json::Value;

    use crate::report::RenderReport as _;
    use crate::report::node::{NodeCheckReport, NodeVerifyReport};
    use crate::report::style::TextStyle;

    /// The answer as JSON and as one line, which Kubernetes shows in the events of the Pod. With `is_late`, the registry did
    /// not answer, and cached votes decided.
    pub fn answered(
        image: &str,
        answer: AdmissionDecision,
        why: &str,
        is_late: bool,
        mode: EnforcementMode,
    ) -> (String, Value) {
        let report = NodeVerifyReport::new(image, answer, why, is_late, mode);
        (report.line.clone(), report.render_json())
    }

    /// The configuration of containerd, and whether this node refuses images.
    pub fn checked(
        containerd: &ContainerdConfig,
        policy: &Policy,
        cluster: Option<&ClusterSettings>,
    ) -> (String, Value) {
        let report = NodeCheckReport::new(containerd, policy, cluster);
        (report.render_text(TextStyle { color: false }), report.render_json())
    }
}

pub(crate) mod policy {
    use quorate_cluster::ClusterSettings;
    use quorate_types::oci::{Digest, Platform, Repository};
    use quorate_verify::policy::{ImageRule, Policy, WeakSpot};
    use serde_json::Value;

    use crate::report::RenderReport as _;
    use crate::report::policy::{
        AddBuilderReport, WithdrawReport, render_cluster_text, render_policy_check_json, to_cluster_json,
    };
    use crate::report::style::TextStyle;

    /// The JSON document.
    pub fn json(policy: &Policy, rules: &[&ImageRule]) -> Value {
        render_policy_check_json(policy, rules, None)
    }

    /// The exemptions of a cluster file and their weak spots, as text and as JSON.
    pub fn cluster(cluster: &ClusterSettings, spots: &[WeakSpot]) -> (String, Value) {
        (
            render_cluster_text(cluster, spots),
            serde_json::to_value(to_cluster_json(cluster, spots)).unwrap_or_default(),
        )
    }

    /// The lines for the policy that withdraw a release, as text and as JSON.
    pub fn withdrawal(
        repository: &Repository,
        digest: Digest,
        configs: &[(Option<Platform>, Digest)],
        reason: &str,
    ) -> (String, Value) {
        let (repository, configs, reason) = (repository.clone(), configs.to_vec(), reason.to_owned());
        let report = WithdrawReport { repository, digest, version: None, configs, reason };
        (report.render_text(TextStyle { color: false }), report.render_json())
    }

    /// The lines for the policy that add a builder, as text and as JSON.
    pub fn builder(name: &str, operator: &str, known_by: &[(&str, String)]) -> (String, Value) {
        let report = AddBuilderReport::new(name, operator, known_by);
        (report.to_toml(), report.render_json())
    }
}

pub(crate) mod verdict {
    pub use crate::report::markdown::render_verdict_markdown as markdown;
    pub use crate::report::text::{
        render_verdict_text as text, render_verified_text as verified, render_verify_list_text as list,
    };
    pub use crate::report::verdict::find_most_severe_result as gravest;
    pub use crate::report::verify::{render_verify_json as json, render_verify_list_json as list_json};
}

pub(crate) mod webhook {
    use jiff::Timestamp;
    use serde_json::Value;

    use crate::report::RenderReport as _;
    use crate::report::style::TextStyle;
    use crate::report::webhook::CertificateReport;

    /// A new certificate, and the command that stores it in the cluster.
    pub fn certificate(
        folder: &str,
        namespace: &str,
        until: &Timestamp,
        new_authority: bool,
    ) -> (String, Value) {
        let report = CertificateReport {
            folder: folder.to_owned(),
            namespace: namespace.to_owned(),
            valid_until: *until,
            is_new_authority: new_authority,
        };
        (report.render_text(TextStyle { color: false }), report.render_json())
    }
}

pub(crate) mod split {
    use serde_json::Value;

    use crate::report::split::{PlatformDifferences, to_split_json};

    /// The differences as JSON.
    pub fn json(splits: &[PlatformDifferences]) -> Value {
        serde_json::to_value(splits.iter().map(to_split_json).collect::<Vec<_>>()).unwrap_or_default()
    }
}
