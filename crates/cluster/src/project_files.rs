//! The files of a project: its policy in `projects/NAME/`, and the trusted root that its table names.
//!
//! All paths are relative to the folder of the cluster file, which can be on a disk, in a commit or in a `ConfigMap`.

use std::collections::BTreeMap;

use quorate_verify::policy::{Policy, PolicyError, TrustedRootSource};

use crate::install::config_map_key;
use crate::project::Project;

/// The limit for the files of one project together.
const MAX_PROJECT_BYTES: usize = 256 << 10;
/// The limit for the files of all projects together, which is the size limit of a `ConfigMap`.
pub const MAX_BYTES_OF_ALL_PROJECTS: usize = 1 << 20;
/// The most files of one project.
const MAX_PROJECT_FILES: usize = 256;
/// The limit of Kubernetes for a key in a `ConfigMap`.
const MAX_KEY_BYTES: usize = 253;

/// The trusted root for each trust of a project's policy that names none.
#[derive(Debug)]
pub(crate) enum ProjectRoot {
    /// A root that needs no file.
    BuiltIn(TrustedRootSource),
    File(String),
    Tuf {
        url: String,
        initial_root: String,
    },
}

pub(crate) struct RawProjectRoot {
    pub(crate) trusted_root: Option<String>,
    pub(crate) tuf: Option<String>,
    pub(crate) tuf_root: Option<String>,
}

impl RawProjectRoot {
    pub(crate) fn parse(self) -> Result<ProjectRoot, String> {
        let parse_path = |field: &str, path: &str| {
            join_within("", path).ok_or_else(|| {
                format!("`{field}` must be a short path from the folder of the cluster file, without `..`")
            })
        };

        Ok(match (self.trusted_root, self.tuf.as_deref(), self.tuf_root) {
            (None, None, None) => ProjectRoot::BuiltIn(TrustedRootSource::Given),
            (None, Some("public-good"), None) => ProjectRoot::BuiltIn(TrustedRootSource::PublicGood),
            (None, Some("staging"), None) => ProjectRoot::BuiltIn(TrustedRootSource::Staging),
            (Some(path), None, None) => ProjectRoot::File(parse_path("trusted_root", &path)?),
            (None, Some(url), Some(path)) if url.starts_with("https://") || url.starts_with("http://") => {
                ProjectRoot::Tuf { url: url.to_owned(), initial_root: parse_path("tuf_root", &path)? }
            }
            _ => {
                return Err("set only one of `trusted_root`, `tuf = \"public-good\"`, `tuf = \"staging\"`, and `tuf` with \
                            an address and `tuf_root`"
                    .to_owned());
            }
        })
    }
}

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
            ProjectRoot::File(path) => TrustedRootSource::Json(read_own(path)?),
            ProjectRoot::Tuf { url, initial_root } => {
                TrustedRootSource::Tuf { url: url.clone(), root: read_own(initial_root)? }
            }
        };
        let path = self.policy_path();
        let text = String::from_utf8(read_own(&path)?)
            .map_err(|_| unreadable(&path, "it is not UTF-8".to_owned()))?;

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

/// The path of the file `name` in `folder`, which is empty or ends with a slash. `None` if it could be elsewhere, or fits
/// into no `ConfigMap`. The volume of a `ConfigMap` has its own entries that begin with two dots.
fn join_within(folder: &str, name: &str) -> Option<String> {
    let parts: Vec<&str> = name.split('/').filter(|part| *part != ".").collect();
    let is_plain =
        |part: &&str| !part.is_empty() && !part.starts_with("..") && !part.contains(char::is_control);

    let path = format!("{folder}{}", parts.join("/"));
    (!parts.is_empty() && parts.iter().all(is_plain) && config_map_key(&path).len() <= MAX_KEY_BYTES)
        .then_some(path)
}
