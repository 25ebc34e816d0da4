//! Combines the exemptions of a cluster with the verdict of the policy. The webhook, nodes and `audit` all decide here.

use jiff::Timestamp;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::checked_release::CheckedRelease;
use quorate_verify::policy::Policy;

use crate::answer::AdmissionDecision;
use crate::file::{ClusterSettings, Exemption, ImageCoverage, find_image_coverage};

/// The rules of a cluster for the images of one repository.
#[derive(Clone, Copy)]
pub struct RepositoryAdmission<'a> {
    pub policy: &'a Policy,
    pub cluster: Option<&'a ClusterSettings>,
    pub repository: &'a Repository,
    pub now: Timestamp,
}

impl RepositoryAdmission<'_> {
    /// The decision and its reason, if they do not depend on votes. `digest` is `None` if only a tag is known.
    pub fn decide_without_votes(&self, digest: Option<Digest>) -> Option<(AdmissionDecision, String)> {
        match find_image_coverage(self.policy, self.cluster, self.repository, digest, self.now) {
            ImageCoverage::Judged => None,
            ImageCoverage::Exempt(exemption) => {
                Some((AdmissionDecision::Exempt(exemption.digest), exemption.reason.clone()))
            }
            ImageCoverage::Uncovered => {
                let reason = self.describe_missing_rule();
                Some((AdmissionDecision::Uncovered, self.mention_expired_exemption(&reason, digest)))
            }
        }
    }

    /// The decision about a judged image, and its reason. `release` is `None` if the policy refuses the image, and
    /// `description` is the reason if the policy decides.
    pub fn decide_judged_image(
        &self,
        digest: Digest,
        release: Option<&CheckedRelease>,
        description: String,
    ) -> (AdmissionDecision, String) {
        if let Some(release) = release {
            return (AdmissionDecision::Met(release.digest()), description);
        }

        // The digest behind a tag is known only now, and may have an exemption.
        self.decide_without_votes(Some(digest)).unwrap_or_else(|| {
            let reason = match self.cluster.and_then(ClusterSettings::project) {
                Some(project) => format!("{description}; judged by `{}`", project.policy_path()),
                None => description,
            };
            (AdmissionDecision::Refused(digest), self.mention_expired_exemption(&reason, Some(digest)))
        })
    }

    fn describe_missing_rule(&self) -> String {
        let policy = match self.cluster.map(|cluster| (cluster.project(), cluster.projects().is_empty())) {
            Some((Some(project), _)) => format!("the policy `{}`", project.policy_path()),
            Some((None, false)) => "a project".to_owned(),
            _ => "the policy".to_owned(),
        };
        format!("neither {policy} nor an exemption of the cluster matches it")
    }

    /// The reason why an image without an exemption may not run, with the end of its former exemption.
    fn mention_expired_exemption(&self, reason: &str, digest: Option<Digest>) -> String {
        match find_image_coverage(self.policy, self.cluster, self.repository, digest, Timestamp::MIN) {
            ImageCoverage::Exempt(Exemption { until: Some(until), .. }) => {
                format!("{reason}; its exemption expired at {until}")
            }
            _ => reason.to_owned(),
        }
    }
}
