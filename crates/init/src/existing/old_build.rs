//! The builds of existing CI jobs.

/// How a CI job builds an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExistingBuild {
    /// docker, buildah or kaniko.
    Dockerfile(DockerfileBuild),
    /// Nix, with an output of the flake. It may be another package than an image.
    Flake(String),
    /// ko, with the Go package that it builds, such as `./cmd/app`.
    Ko(String),
    /// jib, a plugin of Maven and Gradle.
    Jib,
    /// A build that `init` cannot repeat, with a description.
    Other(&'static str),
}

/// The build of a Dockerfile. Except for `variable_arguments`, no field has a character that a shell interprets.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DockerfileBuild {
    pub(crate) context: String,
    pub(crate) file: String,
    pub(crate) target: Option<String>,
    /// Build arguments as `NAME=VALUE`.
    pub(crate) arguments: Vec<String>,
    /// The names of build arguments that differ between runs.
    pub(crate) variable_arguments: Vec<String>,
}
