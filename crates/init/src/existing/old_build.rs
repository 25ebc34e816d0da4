//! The builds of existing CI jobs.

use std::collections::BTreeMap;

use quorate_types::nix::Installable;

use super::variables::is_plain_constant;
use crate::FlakeOutputs;

/// How a CI job builds an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExistingBuild {
    /// docker, buildah or kaniko.
    Dockerfile(DockerfileBuild),
    /// Nix, with an output of the flake at the top. It may be another package than an image.
    Flake(String),
    /// Nix, with an output of a flake in a subfolder, or with submodules.
    OtherFlake(FlakeOutputs),
    /// Nix, with an attribute of several parts that is not `packages.SYSTEM.NAME`, as it is written.
    FlakeAttribute(Installable),
    /// ko, with the Go package that it builds, such as `./cmd/app`.
    Ko(String),
    /// jib, a plugin of Maven and Gradle.
    Jib,
    /// A build that `init` cannot repeat, with a description.
    Other(&'static str),
}

/// The build of a Dockerfile. Its paths and its target have no character that a shell interprets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DockerfileBuild {
    pub(crate) context: String,
    pub(crate) file: String,
    pub(crate) target: Option<String>,
    /// The values of options such as `build-arg:NAME` and `label:NAME`, as shell code for double quotes.
    pub(crate) options: BTreeMap<String, String>,
    /// The names of build arguments and labels whose old values are not known.
    pub(crate) unread_names: Vec<String>,
}

impl DockerfileBuild {
    /// A build without options. `None` if a path is not safe in a script.
    pub fn new(file: &str, context: &str) -> Option<Self> {
        let is_safe = is_plain_constant(file) && is_plain_constant(context);
        is_safe.then(|| Self { file: file.to_owned(), context: context.to_owned(), ..Self::default() })
    }

    /// The build of one stage. `None` if its name is not safe in a script.
    pub fn with_target(self, target: &str) -> Option<Self> {
        is_plain_constant(target).then(|| Self { target: Some(target.to_owned()), ..self })
    }

    /// The file, or `FILE#STAGE`.
    pub fn to_option_value(&self) -> String {
        self.target.as_ref().map_or_else(|| self.file.clone(), |target| format!("{}#{target}", self.file))
    }

    pub fn file(&self) -> &str {
        &self.file
    }

    /// The build arguments in which `other` may differ, and which this build does not name as unread itself.
    pub(crate) fn list_differing_arguments<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        let options = self.options.keys().chain(other.options.keys());
        let differing = options.filter(|name| self.options.get(*name) != other.options.get(*name));
        let unread = other.unread_names.iter().filter(|name| !self.unread_names.contains(name));
        differing.filter_map(|name| name.strip_prefix("build-arg:")).chain(unread.map(String::as_str))
    }
}
