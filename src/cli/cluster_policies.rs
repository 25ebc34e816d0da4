//! The policies of the commands that have `--cluster`: the policy of `--policy`, or the projects of the cluster file.

use std::path::Path;

use clap::Args;
use quorate_admission::policies::{
    ClusterFile, ClusterPolicies, PolicySettings, ProjectReader, hash_policies,
};
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::TrustedRootLocation;
use quorate_cluster::ClusterSettings;
use quorate_system::policy_source::CommitFiles;
use quorate_types::error::Error;
use quorate_verify::policy::ImageRule;

use super::policy_args::{PolicyFileArgs, PolicySourceArgs};
use super::policy_loader::{PolicyNeed, PolicyRequest, SelectedSource};
use super::session::CommandSession;
use super::value_parsers::{ValueOrAny, flatten_lists};

const ADD_HOST_HINT: &str = "write `HOST=` before the value of `--creds-env` or `--creds`";

/// A cluster file with projects.
pub(super) struct ProjectsFile<'a> {
    pub(super) file: &'a ClusterFile,
    pub(super) cluster: ClusterSettings,
}

/// Which options for a single policy a command has, from its arguments or their variables.
pub(super) struct SinglePolicyOptions {
    pub(super) has_root: bool,
    pub(super) has_vote_repositories: bool,
}

impl<'a> ProjectsFile<'a> {
    /// `None` if there is no cluster file with projects. With projects, an option for a single policy is refused, because a
    /// private authority or a vote repository would count for all of them (invariant 53).
    pub(super) fn find(
        file: Option<&'a ClusterFile>,
        options: &SinglePolicyOptions,
        session: &CommandSession,
    ) -> Result<Option<Self>, Error> {
        let Some(file) = file else { return Ok(None) };
        let Some(cluster) = file.parse_projects()? else { return Ok(None) };

        // QUORATE_POLICY may be for other commands.
        let has_policy = !session.typed.list_values(&["--policy"]).is_empty();
        for (is_given, option, hint) in [
            (
                has_policy,
                "`--policy`",
                "remove it: each policy is `projects/NAME/quorate.toml`, beside the cluster file",
            ),
            (
                options.has_vote_repositories,
                "`--votes-from`",
                "remove it and QUORATE_VOTES_FROM, and set `votes_from` in the `[[project]]` that needs it",
            ),
            (
                options.has_root,
                "an option for the trusted root",
                "remove `--trust`, `--trusted-root`, `--tuf-url`, `--tuf-root` and their variables. Set `trusted_root`, or \
                 `tuf` and `tuf_root`, in each `[[project]]` that needs them",
            ),
        ] {
            if is_given {
                return Err(Error::invalid_request(format!(
                    "{option} does not work with the projects of the cluster file"
                ))
                .hint(hint));
            }
        }
        session.typed.leave_policy_to_projects();
        Ok(Some(Self { file, cluster }))
    }

    /// Reads all projects from the disk. `default_root` is for the projects whose table names no trusted root.
    pub(super) fn read_from_disk(
        &self,
        default_root: Option<TrustedRootLocation>,
        session: &CommandSession,
    ) -> Result<ClusterPolicies, Error> {
        let reader =
            ProjectReader { cluster: &self.cluster, default_root, plain_http: &session.plain_http_hosts() };
        Ok(reader.read_all(|path| self.file.read_beside(path))?.0)
    }

    /// Reads all projects from a commit. No file on the disk replaces one that the commit lacks (invariant 9).
    pub(super) async fn read_from_commit(
        &self,
        request: &PolicyRequest<'_>,
        selected: &SelectedSource,
        commit: CommitFiles<'_>,
        session: &CommandSession,
    ) -> Result<ClusterPolicies, Error> {
        let reader = ProjectReader {
            cluster: &self.cluster,
            default_root: None,
            plain_http: &session.plain_http_hosts(),
        };
        let policies = Box::pin(reader.read_committed(self.file, commit)).await?;

        let projects = self.cluster.projects().as_slice().iter();
        let paths: Vec<_> = projects.map(|project| self.file.locate(&project.policy_path())).collect();
        let read: Vec<_> = policies.values().map(|settings| &settings.policy).collect();
        request.check_commit(selected, &read, &paths, session).await?;
        selected
            .announce(&format!("the policies in `{}`", self.file.locate("projects").display()), session)
            .await?;
        Ok(policies)
    }
}

impl<Ref: Args> PolicySourceArgs<Ref> {
    /// Like [`ProjectsFile::find`], for these options.
    pub(super) fn find_projects<'a>(
        &self,
        file: Option<&'a ClusterFile>,
        session: &CommandSession,
    ) -> Result<Option<ProjectsFile<'a>>, Error> {
        let options = SinglePolicyOptions {
            has_root: self.trust.names_root(),
            has_vote_repositories: !flatten_lists(&self.votes_from).is_empty(),
        };
        ProjectsFile::find(file, &options, session)
    }

    /// Compares `--policy-digest` with the digest of all projects.
    pub(super) fn check_pinned_projects(&self, policies: ClusterPolicies) -> Result<ClusterPolicies, Error> {
        let digest = hash_policies(&policies).combined;
        match self.policy_digest {
            ValueOrAny(Some(pinned)) if pinned != digest => Err(Error::invalid_request(format!(
                "the policies of the projects have the digest {digest}, not the pinned {pinned}"
            ))
            .hint("a project, its policy or one of its key files has changed; check the change before you use the new digest")),
            _ => Ok(policies),
        }
    }
}

impl PolicyFileArgs {
    /// The policies of the webhook. The warnings about projects are left to the caller.
    pub(super) fn read_webhook_policies(
        &self,
        file: Option<&ClusterFile>,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<ClusterPolicies, Error> {
        if let Some(projects) = self.find_projects(file, session)? {
            refuse_login_without_host(registry)?;
            return self.check_pinned_projects(projects.read_from_disk(None, session)?);
        }

        let policy = self.to_request(PolicyNeed::Webhook).load_file(session)?;
        let settings = PolicySettings {
            cluster: file.map(|file| file.parse_for(&policy)).transpose()?,
            trust_sources: self.trust.list_trust_sources(&policy, session)?,
            votes_from: self.announce_vote_repositories(registry)?,
            policy,
        };
        bind_login_to_only_registry(&settings, registry)?;
        Ok(settings.into())
    }
}

/// Refuses a login without a host if the webhook would read several registries, because it would deny the Pods that need
/// this login. Otherwise, the only registry is counted, so that no later policy gets the login (invariant 26).
fn bind_login_to_only_registry(settings: &PolicySettings, registry: &Registry) -> Result<(), Error> {
    let PolicySettings { policy, cluster, votes_from, .. } = settings;
    let names = policy.image_rules().iter().flat_map(ImageRule::accepted_names);
    let logs = policy.release_logs().iter().map(|log| &log.reference().repository);

    // A refused reload must leave the count of the running webhook as it is.
    let trial = registry.for_new_run().with_mirrors(cluster.as_ref());
    trial.announce_registries(policy, votes_from.iter().chain(names).chain(logs));
    if trial.withholds_login_without_host() {
        return Err(Error::invalid_request(
            "a login without a host does not work with the several registries of these settings",
        )
        .hint(ADD_HOST_HINT));
    }

    registry.announce_registries(policy, []);
    Ok(())
}

/// Counts the registries of a cluster with one policy. Returns a warning if a login without a host then goes to none of them.
pub(super) fn announce_cluster_registries(settings: &PolicySettings, registry: &Registry) -> Option<String> {
    registry
        .with_mirrors(settings.cluster.as_ref())
        .announce_registries(&settings.policy, &settings.votes_from);
    registry.withholds_login_without_host().then(|| {
        format!("the login without a host is not used, because the settings have several registries: {ADD_HOST_HINT}")
    })
}

pub(super) fn read_cluster_file(path: Option<&Path>) -> Result<Option<ClusterFile>, Error> {
    path.map(ClusterFile::read).transpose()
}

pub(super) fn print_project_warnings(policies: &ClusterPolicies, session: &CommandSession) {
    for warning in policies.values().flat_map(PolicySettings::list_project_warnings) {
        session.warn(&warning);
    }
}

/// Such a login goes to the first registry that is read, which the policy of a project can choose (invariant 26).
pub(super) fn refuse_login_without_host(registry: &Registry) -> Result<(), Error> {
    if registry.has_login_without_host() {
        return Err(Error::invalid_request(
            "a login without a host does not work with the projects of the cluster file",
        )
        .hint(ADD_HOST_HINT));
    }
    Ok(())
}
