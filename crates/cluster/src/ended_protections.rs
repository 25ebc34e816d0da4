//! The withdrawals, revocations, minimal sequences, quorums and modes that end if a cluster gets other settings, as after a rollback.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::Repository;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_verify::policy::model::builder::{BuilderCredential, Revocation};
use quorate_verify::policy::{ImageRule, Policy};

use crate::by_project::ByProject;
use crate::file::{ClusterSettings, EnforcementMode, ImageCoverage, find_image_coverage};

/// A policy, and the cluster's settings for it.
pub type PolicyInCluster<'a> = (&'a Policy, Option<&'a ClusterSettings>);

/// A sentence for each protection of the `installed` policies that the `new` settings lack.
///
/// A rule or key that is deleted ends nothing, because it approves no image.
pub fn list_ended_protections(
    installed: &ByProject<PolicyInCluster<'_>>,
    new: &ByProject<PolicyInCluster<'_>>,
    now: Timestamp,
) -> BTreeSet<String> {
    let mut ended = list_ended_modes(installed.others().1, new.others().1);
    for repository in list_examples(installed.values().chain(new.values())) {
        let (old_policy, old_cluster) = *installed.select(&repository);
        let (new_policy, new_cluster) = *new.select(&repository);
        if !matches!(
            find_image_coverage(old_policy, old_cluster, &repository, None, now),
            ImageCoverage::Judged
        ) {
            continue;
        }
        let new_policy = match find_image_coverage(new_policy, new_cluster, &repository, None, now) {
            ImageCoverage::Judged => Some(new_policy),
            ImageCoverage::Exempt(_) => None,
            ImageCoverage::Uncovered => continue,
        };

        // A digest is withdrawn for all rules of its policy. But a policy that is divided keeps only its own withdrawals.
        let [old_project, new_project] =
            [old_cluster, new_cluster].map(|cluster| cluster.and_then(ClusterSettings::project_name));
        let has_all_digests = new_policy.is_some() && old_project == new_project;

        let change = PolicyChange { old: old_policy, new: new_policy, repository: &repository };
        let sentences = change.list_withdrawals(has_all_digests).into_iter();
        let sentences = sentences
            .chain(change.list_sequences())
            .chain(change.list_quorums())
            .chain(change.list_revocations());
        let prefix = old_project.map_or_default(|name| format!("project `{name}`: "));
        ended.extend(sentences.map(|sentence| format!("{prefix}{sentence}")));
    }
    ended
}

/// A sentence for each namespace that would leave `enforce`.
fn list_ended_modes(installed: Option<&ClusterSettings>, new: Option<&ClusterSettings>) -> BTreeSet<String> {
    let is_enforced = |settings: Option<&ClusterSettings>, name| {
        settings.is_some_and(|settings| settings.find_mode(name) == EnforcementMode::Enforce)
    };
    let names = installed.into_iter().chain(new).flat_map(ClusterSettings::list_namespaces);
    let ended = names.filter(|name| is_enforced(installed, *name) && !is_enforced(new, *name));

    let describe = |name: Option<&str>| {
        let subject = name
            .map_or("each namespace without a table".to_owned(), |name| format!("the namespace `{name}`"));
        format!("{subject} would leave the mode `enforce`")
    };
    ended.map(describe).collect()
}

/// Whether `new` counts votes that the revocation or the `from` of `old` rejects.
///
/// After a theft, a keyless builder replaces its `revoked` by a later `from`. That `from` then is the revocation.
fn counts_rejected_votes(old: &BuilderCredential, new: &BuilderCredential) -> bool {
    if new.window.from < old.window.from {
        return new.revoked != Revocation::Compromised;
    }

    let revoked_from = match old.revoked {
        Revocation::From(time) => Some(time),
        Revocation::Compromised | Revocation::Never => None,
    };
    // A stricter revocation sorts first.
    old.revoked < new.revoked && new.window.from <= old.window.from.max(revoked_from)
}

/// A repository for each pattern. All repositories with the same most specific pattern are treated alike.
fn list_examples<'a>(settings: impl Iterator<Item = &'a PolicyInCluster<'a>>) -> BTreeSet<Repository> {
    let mut patterns = BTreeSet::new();
    for (policy, cluster) in settings {
        patterns.extend(policy.image_rules().iter().map(ImageRule::pattern));
        match cluster.map(|cluster| (cluster.project(), cluster.exemptions())) {
            Some((Some(project), _)) => patterns.extend(project.repositories()),
            Some((None, exemptions)) => {
                patterns.extend(exemptions.iter().map(|exemption| &exemption.pattern));
            }
            None => {}
        }
    }

    let to_example = |pattern: &RepositoryPattern| match pattern {
        RepositoryPattern::Exact(repository) => Some(repository.clone()),
        RepositoryPattern::Below(path) => format!("{path}any/unlisted").parse().ok(),
    };
    patterns.into_iter().filter_map(to_example).collect()
}

/// The policies that judge a repository before and after an upgrade.
struct PolicyChange<'a> {
    old: &'a Policy,
    /// `None` if the repository becomes exempt.
    new: Option<&'a Policy>,
    repository: &'a Repository,
}

impl PolicyChange<'_> {
    fn new_rules(&self) -> Vec<&ImageRule> {
        self.new.map_or_default(|policy| policy.rules_for_repository(self.repository))
    }

    /// With `has_all_digests`, the digests that the rules for other repositories withdraw must stay too.
    fn list_withdrawals(&self, has_all_digests: bool) -> Vec<String> {
        let all_new_rules = self.new.into_iter().flat_map(Policy::image_rules);
        let digests: BTreeSet<_> = all_new_rules
            .flat_map(|rule| &rule.withdrawn)
            .flat_map(|withdrawal| &withdrawal.configs)
            .collect();
        let new_withdrawals = self.new_rules().into_iter().flat_map(|rule| &rule.withdrawn);
        let commits: BTreeSet<_> =
            new_withdrawals.filter_map(|withdrawal| withdrawal.commit.as_ref()).collect();
        let own_pattern = self.old.find_image_rule(self.repository).map(ImageRule::pattern);

        let mut sentences = Vec::new();
        for rule in self.old.image_rules() {
            let is_own = Some(rule.pattern()) == own_pattern;
            for withdrawal in &rule.withdrawn {
                let digest = withdrawal.configs.iter().find(|digest| !digests.contains(digest));
                let digest = digest.filter(|_| is_own || has_all_digests).map(ToString::to_string);
                let commit = withdrawal.commit.as_ref().filter(|commit| is_own && !commits.contains(commit));

                if let Some(release) = digest.or_else(|| commit.map(|commit| format!("commit {commit}"))) {
                    let (pattern, reason) = (rule.pattern(), &withdrawal.reason);
                    sentences
                        .push(format!("the withdrawal of {release} in `{pattern}` would end ({reason})"));
                }
            }
        }
        sentences
    }

    fn list_sequences(&self) -> Vec<String> {
        self.list_lowered("`min_sequence`", |rule| rule.min_sequence, Some(0))
    }

    /// An exemption is the stated way to run an image without a quorum.
    fn list_quorums(&self) -> Vec<String> {
        self.list_lowered("the quorum", |rule| rule.quorum_to_run.quorum.get().into(), None)
    }

    /// A sentence for each rule whose `limit` would fall. `if_exempt` is the limit of a repository that becomes exempt.
    fn list_lowered(&self, name: &str, limit: fn(&ImageRule) -> u64, if_exempt: Option<u64>) -> Vec<String> {
        let new_rules = self.new_rules();
        let describe_lowering = |old: &ImageRule| {
            let shares_target = |new: &&&ImageRule| {
                old.targets.is_empty() || new.targets.is_empty() || !old.targets.is_disjoint(&new.targets)
            };
            let lowest = match self.new {
                Some(_) => new_rules.iter().filter(shares_target).map(|new| limit(new)).min()?,
                None => if_exempt?,
            };
            (lowest < limit(old))
                .then(|| format!("{name} of `{}` would fall from {} to {lowest}", old.pattern(), limit(old)))
        };
        self.old.rules_for_repository(self.repository).into_iter().filter_map(describe_lowering).collect()
    }

    fn list_revocations(&self) -> Vec<String> {
        let new_credentials =
            || self.new.into_iter().flat_map(Policy::builders).flat_map(|builder| &builder.credentials);

        let weakened = self.old.builders().iter().filter(|builder| {
            builder.credentials.iter().any(|old| {
                let ends =
                    |new: &BuilderCredential| new.may_sign == old.may_sign && counts_rejected_votes(old, new);
                new_credentials().all(|new| new != old) && new_credentials().any(ends)
            })
        });
        weakened
            .map(|builder| {
                format!(
                    "a revocation of the builder `{}` would end, so that its revoked votes count again",
                    builder.name
                )
            })
            .collect()
    }
}
