//! The files of a project: its policy in `projects/NAME/`, and the trusted root that its table names.
//!
//! All paths are relative to the folder of the cluster file, which can be on a disk, in a commit or in a `ConfigMap`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::encoding::{decode_text, require_utf8};
use quorate_verify::policy::{Policy, PolicyDocument, PolicyError, TrustedRootSource};

use crate::project::Project;
use crate::project_root::{ProjectRoot, join_within};

/// The limit for the files of one project together.
const MAX_PROJECT_BYTES: usize = 256 << 10;
/// The limit for the files of all projects together, which is the size limit of a `ConfigMap`.
pub const MAX_BYTES_OF_ALL_PROJECTS: usize = 1 << 20;
/// The most files of one project.
const MAX_PROJECT_FILES: usize = 256;

/// The parsed files of a project.
#[derive(Debug)]
pub struct ProjectFiles {
    pub policy: Policy,
    /// The trusted root of the project's table.
    pub root: TrustedRootSource,
    /// The content of each file, by its path.
    pub contents: BTreeMap<String, Vec<u8>>,
}

/// Why the files of a project are refused.
#[derive(Debug, thiserror::Error)]
pub enum ProjectFileError {
    #[error("cannot read `{path}`: {why}")]
    Unreadable { path: String, why: String },
    #[error("the policy `{path}` is refused")]
    Policy { path: String, source: PolicyError },
}

impl Project {
    /// The path of the policy.
    pub fn policy_path(&self) -> String {
        format!("{}quorate.toml", self.folder())
    }

    fn folder(&self) -> String {
        format!("projects/{}/", self.name())
    }

    /// The options with which `verify` gets the project's trusted root, each with its value, and whether that is a path.
    pub fn list_root_options(&self) -> Vec<(&'static str, &str, bool)> {
        match &self.root {
            ProjectRoot::BuiltIn(TrustedRootSource::Staging) => vec![("--trust", "staging", false)],
            ProjectRoot::BuiltIn(_) => Vec::new(),
            ProjectRoot::File(path) => vec![("--trusted-root", path, true)],
            ProjectRoot::Tuf { url, initial_root } => {
                vec![("--tuf-url", url, false), ("--tuf-root", initial_root, true)]
            }
        }
    }

    /// The path of `trusted_root`.
    pub fn trusted_root_path(&self) -> Option<&str> {
        match &self.root {
            ProjectRoot::File(path) => Some(path),
            ProjectRoot::BuiltIn(_) | ProjectRoot::Tuf { .. } => None,
        }
    }

    /// The paths other than the policy's that [`Self::read_files`] can ask for, if the policy has this content.
    pub fn list_further_paths(&self, policy: &[u8]) -> Vec<String> {
        let root = match &self.root {
            ProjectRoot::BuiltIn(_) => None,
            ProjectRoot::File(path) | ProjectRoot::Tuf { initial_root: path, .. } => Some(path.clone()),
        };

        let text = require_utf8(policy).unwrap_or_default();
        let document = PolicyDocument::parse(&text).ok();
        let folder = self.folder();
        let named = document.iter().flat_map(PolicyDocument::list_named_files);
        let paths = root.into_iter().chain(named.filter_map(|name| join_within(&folder, name)));

        let mut seen = BTreeSet::new();
        paths.filter(|path| seen.insert(path.clone())).take(MAX_PROJECT_FILES).collect()
    }

    /// Reads the policy and the trusted root. `read_file` never gets a path outside the project's folder from the policy.
    pub fn read_files(
        &self,
        mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<ProjectFiles, ProjectFileError> {
        let mut contents = BTreeMap::<String, Vec<u8>>::new();
        let mut read = |path: &str| {
            if let Some(known) = contents.get(path) {
                return Ok(known.clone());
            }
            if contents.len() >= MAX_PROJECT_FILES {
                return Err(format!("a project can have at most {MAX_PROJECT_FILES} files"));
            }

            let bytes = read_file(path)?;
            if contents.values().map(Vec::len).sum::<usize>() + bytes.len() > MAX_PROJECT_BYTES {
                return Err(format!(
                    "the files of one project can have at most {} KiB",
                    MAX_PROJECT_BYTES >> 10
                ));
            }
            contents.insert(path.to_owned(), bytes.clone());
            Ok(bytes)
        };
        let unreadable = |path: &str, why| ProjectFileError::Unreadable { path: path.to_owned(), why };
        let mut read_own = |path: &str| read(path).map_err(|why| unreadable(path, why));

        let root = match &self.root {
            ProjectRoot::BuiltIn(source) => source.clone(),
            ProjectRoot::File(path) => {
                let json = decode_text(&read_own(path)?).into_intact();
                TrustedRootSource::Json(json.map_err(|why| unreadable(path, why.to_string()))?.into_bytes())
            }
            ProjectRoot::Tuf { url, initial_root } => {
                TrustedRootSource::Tuf { url: url.clone(), root: read_own(initial_root)? }
            }
        };
        let path = self.policy_path();
        let text = require_utf8(&read_own(&path)?).map_err(|why| unreadable(&path, why.to_string()))?;

        let folder = self.folder();
        let policy = Policy::parse(&text, |name| {
            read(&join_within(&folder, name).ok_or_else(|| {
                format!("a project's policy can only name files in `{folder}`, by a short path without `..`")
            })?)
        });
        let policy = policy.map_err(|source| ProjectFileError::Policy { path, source })?;
        Ok(ProjectFiles { policy, root, contents })
    }
}
