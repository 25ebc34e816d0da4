//! The trusted root that the table of a project names, and the paths that a project may use.

use quorate_verify::policy::TrustedRootSource;

use crate::install::config_map_key;

/// The limit of Kubernetes for a key in a `ConfigMap`.
const MAX_KEY_BYTES: usize = 253;

/// The trusted root for each trust of a project's policy that names none.
#[derive(Debug, PartialEq, Eq)]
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

/// The path of the file `name` in `folder`, which is empty or ends with a slash. `None` if it could be elsewhere, or fits
/// into no `ConfigMap`. The volume of a `ConfigMap` has its own entries that begin with two dots.
pub(crate) fn join_within(folder: &str, name: &str) -> Option<String> {
    let parts: Vec<&str> = name.split('/').filter(|part| *part != ".").collect();
    let is_plain =
        |part: &&str| !part.is_empty() && !part.starts_with("..") && !part.contains(char::is_control);

    let path = format!("{folder}{}", parts.join("/"));
    (!parts.is_empty() && parts.iter().all(is_plain) && config_map_key(&path).len() <= MAX_KEY_BYTES)
        .then_some(path)
}
