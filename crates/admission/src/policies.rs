//! The policies of a cluster with their settings: one policy, or one for each project.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::join_all;
use quorate_clients::http::plain_http::require_secure_url;
use quorate_clients::sigstore::policy_trusts::{load_policy_trusts, locate_trusted_roots};
use quorate_clients::sigstore::trust::{
    BuiltInInstance, TrustedRootLoader, TrustedRootLocation, TrustedRootSetting, check_initial_tuf_root,
    check_local_trusted_roots,
};
use quorate_cluster::by_project::PolicyDigests;
use quorate_cluster::project::Project;
use quorate_cluster::project_files::{MAX_BYTES_OF_ALL_PROJECTS, ProjectFiles};
use quorate_cluster::{ByProject, ClusterSettings};
use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_system::policy_source::{CommitFiles, read_project_file};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::advice::list_load_warnings;
use quorate_verify::policy::{Policy, TrustedRootSource};
use url::Url;

/// All policies of a cluster.
pub type ClusterPolicies = ByProject<PolicySettings>;

/// A policy, and the other settings by which a cluster judges its images.
#[derive(Clone)]
pub struct PolicySettings {
    pub policy: Policy,
    /// The cluster file, which also tells the project of the policy.
    pub cluster: Option<ClusterSettings>,
    /// The source of each trust, in the order of the policy.
    pub trust_sources: Vec<TrustedRootLocation>,
    pub votes_from: Vec<Repository>,
}

impl PolicySettings {
    /// The settings for the repositories outside all projects. Their policy has no rule, so only exemptions count.
    pub fn outside_projects(cluster: &ClusterSettings) -> Result<Self, Error> {
        let policy = Policy::parse("version = 1", |_| Err(String::new()))
            .map_err(|error| Error::undecided("a policy without rules is refused").caused_by(error))?;
        Ok(Self { policy, cluster: Some(cluster.clone()), trust_sources: Vec::new(), votes_from: Vec::new() })
    }

    pub fn project(&self) -> Option<&Project> {
        self.cluster.as_ref()?.project()
    }

    pub fn project_name(&self) -> Option<&str> {
        self.project().map(Project::name)
    }

    /// The warnings about the policy of a project.
    pub fn list_project_warnings(&self) -> Vec<String> {
        let (Some(cluster), Some(name)) = (&self.cluster, self.project_name()) else { return Vec::new() };
        let warnings =
            cluster.list_project_warnings(&self.policy).into_iter().chain(list_load_warnings(&self.policy));
        warnings.map(|warning| to_printable_line(&format!("project `{name}`: {warning}"))).collect()
    }

    /// The TUF repositories of the policy's trusts, each with the setting that has selected it.
    pub fn list_tuf_sources(&self) -> impl Iterator<Item = (&TrustedRootLocation, TrustedRootSetting)> {
        let trusts = self.trust_sources.iter().zip(self.policy.trusts().values());
        trusts.filter(|(source, _)| source.tuf_url().is_some()).map(|(source, rule)| {
            // Like a policy, the table of a project has `tuf` and `trusted_root`, and no option applies to it.
            let setting = match self.project() {
                Some(_) => TrustedRootSetting::Policy,
                None => TrustedRootSetting::for_rule(rule),
            };
            (source, setting)
        })
    }

    /// These settings, with the trusted roots that `find_json` returns instead of their TUF repositories.
    pub(crate) fn with_fetched_roots(
        &self,
        find_json: impl Fn(&TrustedRootLocation) -> Result<Vec<u8>, Error>,
    ) -> Result<Self, Error> {
        let sources = self.trust_sources.iter().map(|source| match source.tuf_url() {
            Some(_) => find_json(source).map(TrustedRootLocation::Json),
            None => Ok(source.clone()),
        });
        Ok(Self { trust_sources: sources.collect::<Result<_, _>>()?, ..self.clone() })
    }

    pub async fn load_trusts(
        &self,
        loader: &TrustedRootLoader,
        messages: &impl Messages,
    ) -> Result<NamedTrusts, Error> {
        Ok(load_policy_trusts(loader, &self.policy, &self.trust_sources, messages).await?.0)
    }

    /// Adds the name of the project to the failure of a trusted root.
    pub fn to_root_error(&self, cause: Error) -> Error {
        let Some(name) = self.project_name() else { return cause };
        wrap_error(format!("cannot load a trusted root of the project `{name}`"), cause)
    }
}

pub fn hash_policies(policies: &ClusterPolicies) -> PolicyDigests {
    policies.hash_policies(|settings| settings.policy.digest())
}

fn wrap_error(message: String, cause: Error) -> Error {
    Error::new(cause.kind(), message).wrap(cause)
}

/// The trusted roots from TUF repositories. Each repository is read once, and its failure only concerns its policies.
pub struct FetchedRoots(Vec<(TrustedRootLocation, Result<Vec<u8>, Error>)>);

impl FetchedRoots {
    pub async fn fetch<'a>(
        policies: impl Iterator<Item = &'a PolicySettings>,
        loader: &TrustedRootLoader,
        messages: &impl Messages,
    ) -> Self {
        let mut sources = Vec::new();
        for (source, setting) in policies.flat_map(PolicySettings::list_tuf_sources) {
            if !sources.iter().any(|(known, _)| *known == source) {
                sources.push((source, setting));
            }
        }

        let fetches = sources.into_iter().map(async |(source, setting)| {
            (source.clone(), loader.load_json(source, setting, messages).await)
        });
        Self(join_all(fetches).await)
    }

    /// The trusts of one of the policies of [`Self::fetch`]. This sends no request.
    pub async fn load_trusts(
        &self,
        settings: &PolicySettings,
        loader: &TrustedRootLoader,
        messages: &impl Messages,
    ) -> Result<NamedTrusts, Error> {
        let find_json = |source: &TrustedRootLocation| match self.0.iter().find(|(known, _)| known == source)
        {
            Some((_, json)) => json.clone(),
            None => Err(Error::undecided("its TUF repository was not read")),
        };
        let load = async { settings.with_fetched_roots(find_json)?.load_trusts(loader, messages).await };
        load.await.map_err(|error| settings.to_root_error(error))
    }
}

/// Reads the projects of a cluster file.
pub struct ProjectReader<'a> {
    pub cluster: &'a ClusterSettings,
    /// The trusted root of each project whose table names none. Only a node has one.
    pub default_root: Option<TrustedRootLocation>,
    pub plain_http: &'a [String],
}

impl ProjectReader<'_> {
    /// Reads all projects, and also returns their files. `read_file` gets paths from the folder of the cluster file.
    pub fn read_all(
        &self,
        mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<(ClusterPolicies, BTreeMap<String, Vec<u8>>), Error> {
        let mut all_files = BTreeMap::new();
        let policies = ByProject::try_new(
            self.cluster,
            PolicySettings::outside_projects(self.cluster)?,
            |project| {
                let (settings, contents) = self.read_project(project, &mut read_file)?;
                all_files.extend(contents);
                if all_files.values().map(Vec::len).sum::<usize>() > MAX_BYTES_OF_ALL_PROJECTS {
                    let limit = MAX_BYTES_OF_ALL_PROJECTS >> 20;
                    return Err(Error::invalid_request(format!("the files of all projects have more than {limit} MiB"))
                    .hint("remove a project, or let projects with the same trusted root share one file in `trusted_root`"));
                }
                Ok(settings)
            },
        )?;
        Ok((policies, all_files))
    }

    /// Reads all projects from the files that `commit` has beside the cluster file.
    pub async fn read_committed(
        &self,
        file: &ClusterFile,
        commit: CommitFiles<'_>,
    ) -> Result<ClusterPolicies, Error> {
        let mut known: BTreeMap<String, Result<Vec<u8>, String>> = BTreeMap::new();
        let mut known_bytes = 0;
        for project in self.cluster.projects().as_slice() {
            let policy = read_project_file(commit, &file.locate(&project.policy_path())).await?;
            let further_paths = project.list_further_paths(policy.as_deref().unwrap_or_default());
            known_bytes += policy.as_ref().map_or(0, Vec::len);
            known.insert(project.policy_path(), policy);

            for path in further_paths {
                if !known.contains_key(&path) && known_bytes <= MAX_BYTES_OF_ALL_PROJECTS {
                    let content = read_project_file(commit, &file.locate(&path)).await?;
                    known_bytes += content.as_ref().map_or(0, Vec::len);
                    known.insert(path, content);
                }
            }
            if known_bytes > MAX_BYTES_OF_ALL_PROJECTS {
                break;
            }
        }

        let too_large = || {
            Err(format!("the files of all projects have more than {} MiB", MAX_BYTES_OF_ALL_PROJECTS >> 20))
        };
        Ok(self.read_all(|path| known.get(path).cloned().unwrap_or_else(too_large))?.0)
    }

    /// Reads one project, and also returns its files.
    pub fn read_project(
        &self,
        project: &Arc<Project>,
        read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<(PolicySettings, BTreeMap<String, Vec<u8>>), Error> {
        let problem = || format!("cannot load the project `{}`", project.name());
        let ProjectFiles { policy, root, contents } = project.read_files(read_file).map_err(|error| {
            Error::invalid_request(problem()).caused_by(error).hint(format!(
                "copy the project's policy to `{}` beside the cluster file, with the files that it names, and check it with \
                 `quorate policy check`",
                project.policy_path()
            ))
        })?;

        let trust_sources = locate_trusted_roots(&policy, || self.locate_root(&root), self.plain_http)
            .map_err(|error| wrap_error(problem(), error))?;
        let cluster = Some(self.cluster.for_project(project));
        Ok((
            PolicySettings { policy, cluster, trust_sources, votes_from: project.votes_from().to_vec() },
            contents,
        ))
    }

    fn locate_root(&self, root: &TrustedRootSource) -> Result<Option<TrustedRootLocation>, Error> {
        Ok(Some(match root {
            TrustedRootSource::Given => return Ok(self.default_root.clone()),
            TrustedRootSource::PublicGood => TrustedRootLocation::Instance(BuiltInInstance::PublicGood),
            TrustedRootSource::Staging => TrustedRootLocation::Instance(BuiltInInstance::Staging),
            TrustedRootSource::Json(json) => TrustedRootLocation::Json(json.clone()),
            TrustedRootSource::Tuf { url, root } => {
                let url: Url = url.parse().map_err(|error| {
                    Error::invalid_request("`tuf` in its table is not a URL").caused_by(error)
                })?;
                require_secure_url(&url, self.plain_http)?;
                TrustedRootLocation::Tuf { url, root: root.clone() }
            }
        }))
    }
}

/// The text of a cluster file. It is read once, because it may be a pipe, and may change.
pub struct ClusterFile {
    pub path: PathBuf,
    pub(crate) text: String,
    /// The folder that has `projects/`.
    folder: PathBuf,
}

impl ClusterFile {
    pub fn read(path: &Path) -> Result<Self, Error> {
        let text = files::read_cluster_text(path)?;
        Ok(Self { path: path.to_owned(), text, folder: path.parent().unwrap_or(path).to_owned() })
    }

    /// Looks for the files of projects in the current folder, instead of beside the cluster file.
    pub fn use_current_folder(&mut self) {
        self.folder = PathBuf::new();
    }

    /// The settings, if the file has projects.
    pub fn parse_projects(&self) -> Result<Option<ClusterSettings>, Error> {
        ClusterSettings::parse_with_projects(&self.text)
            .map_err(|error| files::to_cluster_file_error(&self.path, error))
    }

    /// The settings for a cluster with one policy.
    pub fn parse_for(&self, policy: &Policy) -> Result<ClusterSettings, Error> {
        ClusterSettings::parse(&self.text, policy)
            .map_err(|error| files::to_cluster_file_error(&self.path, error))
    }

    /// The place of a file of a project.
    pub fn locate(&self, path: &str) -> PathBuf {
        self.folder.join(path)
    }

    /// Reads a file of a project from the disk.
    pub fn read_beside(&self, path: &str) -> Result<Vec<u8>, String> {
        files::read_settings_file(&self.folder, path).map_err(|error| error.to_string())
    }
}

/// Checks the trusted roots that need no request. `given_root` is the file of `--trusted-root`, or of a node.
pub fn check_local_roots(
    policies: &ClusterPolicies,
    file: Option<&ClusterFile>,
    given_root: Option<&Path>,
) -> Result<(), Error> {
    let check = |settings: &PolicySettings| {
        let Some((project, file)) = settings.project().zip(file) else {
            return check_local_trusted_roots(&settings.policy, given_root);
        };

        let own_root = project.trusted_root_path().map(|path| file.locate(path));
        check_local_trusted_roots(&settings.policy, own_root.as_deref().or(given_root))?;
        settings.trust_sources.iter().try_for_each(|source| match source {
            TrustedRootLocation::Tuf { url, root } => check_initial_tuf_root(url.as_str(), root),
            _ => Ok(()),
        })
    };
    policies.values().try_for_each(|settings| check(settings).map_err(|error| settings.to_root_error(error)))
}
