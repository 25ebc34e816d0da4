//! The released paths of `report`, and its functions that today's reports replace.

pub use quorate_report::{render_undecided_json, render_undecided_json as undecided};

pub mod anchor {
    pub use quorate_report::anchor::{
        AnchorReport, AnchorReport as Report, LoggedReleaseReport, LoggedReleaseReport as Anchored,
        MEDIA_TYPE, ReleaseLogAction, ReleaseLogAction as Action, ReleaseLogStatus,
        ReleaseLogStatus as Shown, render_anchor_json, render_anchor_json as json, render_anchor_text,
        render_anchor_text as text,
    };
}

pub mod assemble {
    pub use quorate_report::assemble::{
        AssembleOutcome, AssembleOutcome as Report, AssembledIndex, AssembledIndex as Assembled, MEDIA_TYPE,
        render_assemble_json, render_assemble_json as json, render_assemble_markdown,
        render_assemble_markdown as markdown, render_assemble_text, render_assemble_text as text,
        render_buildx_metadata, render_buildx_metadata as metadata,
    };
}

pub mod attest {
    pub use quorate_report::attest::{
        AttachedBundleReport, AttachedBundleReport as Attached, AttestOutcome, AttestOutcome as Report,
        BuildMismatch, BuildMismatch as Difference, MEDIA_TYPE, SignedVoteReport,
        SignedVoteReport as Attested, UnfinishedVote, UnfinishedVote as Unfinished, render_attest_json,
        render_attest_json as json, render_attest_text, render_attest_text as text,
    };
}

pub mod audit {
    use std::collections::{BTreeMap, BTreeSet};

    use quorate_report::RenderReport as _;
    use quorate_report::audit::ExemptionsReport;
    pub use quorate_report::audit::{
        AuditResult, AuditResult as Audit, AuditedImage, AuditedImage as Image, MEDIA_TYPE,
        render_audit_html, render_audit_html as page, render_audit_json, render_audit_json as json,
        render_audit_markdown, render_audit_markdown as summary, render_audit_text,
        render_audit_text as text,
    };
    use quorate_report::style::TextStyle;
    use serde_json::Value;

    /// The exemptions for a cluster file, as text and as JSON: the repositories, each with the namespaces that use it. With
    /// `whole`, the text is a new file.
    pub fn exemptions(repositories: &BTreeMap<String, BTreeSet<String>>, whole: bool) -> (String, Value) {
        let report = ExemptionsReport { repositories: repositories.clone(), is_new_file: whole };
        (report.render_text(TextStyle { color: false }), report.render_json())
    }
}

pub mod compare {
    pub use quorate_report::compare::{
        has_same_content, has_same_content as is_same, render_compare_json, render_compare_json as json,
        render_compare_text, render_compare_text as text,
    };
}

pub mod html {
    pub use quorate_report::html::{
        render_undecided_html, render_undecided_html as undecided, render_verify_html,
        render_verify_html as verify,
    };
    pub use quorate_report::promote::render_promote_html as promote;
}

pub mod init {
    use std::path::Path;

    use quorate_init::{
        ExistingCiJobs, GeneratedFile, LatestTagState, ProjectSettings, SubmodulesAndLfsFiles,
    };
    use quorate_report::init::{ForgeChanges, InitAdvice};
    pub use quorate_report::init::{
        MEDIA_TYPE, render_file_previews, render_file_previews as shown, render_init_json,
        render_init_json as json,
    };

    pub use self::render_init_text as text;

    /// The files, a line each, as they are named from the current folder.
    pub fn render_init_text(top: &Path, files: &[GeneratedFile]) -> String {
        let files = files.iter().map(|file| top.join(file.path).display().to_string());
        files.collect::<Vec<_>>().join("\n")
    }

    /// The next steps of a project that released no images before.
    pub fn next(project: &ProjectSettings) -> String {
        let advice = InitAdvice {
            project,
            run: None,
            files: &[],
            other_builds: &[],
            settings: &[],
            old_jobs: &ExistingCiJobs::default(),
            default_branch: None,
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

pub mod inspect {
    pub use quorate_report::inspect::{
        BundleVerification, BundleVerification as Standing, ImageSummary, ImageSummary as Image,
        InspectReport, InspectReport as Inspected, InspectedBundle, InspectedBundle as Seen, MEDIA_TYPE,
        ManifestNode, ManifestNode as Node, render_inspect_json, render_inspect_json as json,
        render_inspect_text, render_inspect_text as text,
    };
}

pub mod markdown {
    pub use quorate_report::markdown::{
        escape_markdown, escape_markdown as escape, render_error_markdown, render_error_markdown as error,
        render_verdict_markdown,
    };
}

pub mod monitor {
    pub use quorate_report::monitor::{
        LogInconsistency, LogInconsistency as Broken, LogScanOutcome, LogScanOutcome as Progress,
        LogScanReport, LogScanReport as Log, MEDIA_TYPE, METRICS_MEDIA_TYPE, METRICS_MEDIA_TYPE as METRICS,
        MonitorReport, MonitorReport as Round, render_monitor_ended_json, render_monitor_ended_json as ended,
        render_monitor_json, render_monitor_json as json, render_monitor_markdown,
        render_monitor_markdown as summary, render_monitor_metrics, render_monitor_metrics as metrics,
        render_monitor_text, render_monitor_text as text,
    };
}

pub mod node {
    use quorate_cluster::containerd::ContainerdConfig;
    use quorate_cluster::{AdmissionDecision, ClusterSettings, EnforcementMode};
    use quorate_report::RenderReport as _;
    use quorate_report::node::{NodeCheckReport, NodeVerifyReport};
    pub use quorate_report::node::{is_pull_allowed, is_pull_allowed as is_allowed};
    use quorate_report::style::TextStyle;
    use quorate_verify::policy::Policy;
    use serde_json::Value;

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

pub mod pack {
    pub use quorate_report::pack::{
        MEDIA_TYPE, OfflineBundleSummary, OfflineBundleSummary as Packed, PackReport, PackReport as Report,
        render_pack_json, render_pack_json as json, render_pack_text, render_pack_text as text,
    };
}

pub mod policy {
    use jiff::Timestamp;
    use quorate_cluster::ClusterSettings;
    use quorate_report::RenderReport as _;
    pub use quorate_report::policy::MEDIA_TYPE;
    use quorate_report::policy::{
        AddBuilderReport, WithdrawReport, render_cluster_text, render_policy_check_json, to_cluster_json,
    };
    use quorate_report::style::TextStyle;
    use quorate_types::oci::{Digest, Platform, Repository};
    use quorate_verify::policy::{ImageRule, Policy, WeakSpot};
    use serde_json::Value;

    pub use self::render_policy_text as text;

    /// The policy as text: the rule of each image with its weak spots, then the builders.
    pub fn render_policy_text(policy: &Policy, rules: &[&ImageRule]) -> String {
        quorate_report::policy::render_policy_text(policy, rules, Timestamp::now())
    }

    /// The JSON document.
    pub fn json(policy: &Policy, rules: &[&ImageRule]) -> Value {
        render_policy_check_json(policy, rules, None, Timestamp::now())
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

pub mod promote {
    pub use quorate_report::promote::{
        CopySummary, CopySummary as Copied, MEDIA_TYPE, PromoteReport, PromoteReport as Report,
        PromotionOutcome, PromotionOutcome as Outcome, PromotionRecordOutcome,
        PromotionRecordOutcome as Record, RELEASE_LINE_RULES_HINT, RELEASE_LINE_RULES_HINT as LINES,
        TagAction, TagAction as Action, TagRemoval, TagRemoval as Removal, TagReport, UntagReport,
        render_promote_html, render_promote_json, render_promote_json as json, render_promote_markdown,
        render_promote_markdown as markdown, render_promote_text, render_promote_text as text,
    };
}

pub mod push {
    pub use quorate_report::push::{
        MEDIA_TYPE, PushOutcome, PushOutcome as Report, PushTargetReport, PushTargetReport as Target,
        PushedImage, PushedImage as Pushed, render_descriptor_json, render_descriptor_json as descriptor,
        render_push_json, render_push_json as json, render_push_markdown, render_push_markdown as markdown,
        render_push_text, render_push_text as text,
    };
}

pub mod split {
    use quorate_report::split::to_split_json;
    pub use quorate_report::split::{
        PlatformDifferences, PlatformDifferences as Split, render_splits_text, render_splits_text as text,
    };
    use serde_json::Value;

    /// The differences as JSON.
    pub fn json(splits: &[PlatformDifferences]) -> Value {
        serde_json::to_value(splits.iter().map(to_split_json).collect::<Vec<_>>()).unwrap_or_default()
    }
}

pub mod style {
    pub use quorate_report::style::{TextStyle, TextStyle as Style};
}

pub mod verdict {
    pub use quorate_report::markdown::render_verdict_markdown as markdown;
    pub use quorate_report::text::{
        render_verdict_text as text, render_verified_text as verified, render_verify_list_text as list,
    };
    pub use quorate_report::verdict::{
        ImageVerifyResult, ImageVerifyResult as Asked, LIST_MEDIA_TYPE, MEDIA_TYPE, VerdictNoteCode,
        VerdictNoteCode as Note, VerifiedImage, VerifiedImage as Verified, describe_missing_votes,
        describe_missing_votes as lacking, describe_refusal, describe_refusal as in_brief,
        describe_refusal_cause, describe_refusal_cause as why, find_most_severe_result,
        find_most_severe_result as most_severe, find_most_severe_result as gravest, refusal_reason_and_hint,
        refusal_reason_and_hint as next,
    };
    pub use quorate_report::verify::{render_verify_json as json, render_verify_list_json as list_json};
}

pub mod webhook {
    use jiff::Timestamp;
    use quorate_report::RenderReport as _;
    use quorate_report::style::TextStyle;
    use quorate_report::webhook::CertificateReport;
    pub use quorate_report::webhook::{
        describe_reload_failure, describe_reload_failure as trouble, render_kubernetes_list_json,
        render_kubernetes_list_json as manifests, render_webhook_ended_json,
        render_webhook_ended_json as ended,
    };
    use serde_json::Value;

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
