//! How a project builds its image.

use super::setting::SettingOption;
use crate::FlakeOutputs;
use crate::existing::DockerfileBuild;

/// How the new jobs build the image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BuildMethod {
    Flake(FlakeOutputs),
    /// A command that leaves the image at `$RESULT`.
    Command(String),
    /// A Dockerfile, for which `init` writes the build script.
    Dockerfile(DockerfileBuild),
}

impl BuildMethod {
    pub fn flake_outputs(&self) -> Option<&FlakeOutputs> {
        if let Self::Flake(outputs) = self { Some(outputs) } else { None }
    }

    /// The option of `init` that selects this build, and its value.
    pub fn to_option(&self) -> (SettingOption, String) {
        match self {
            Self::Flake(outputs) => (SettingOption::Package, outputs.to_option_value()),
            Self::Command(command) => (SettingOption::Build, command.clone()),
            Self::Dockerfile(build) => (SettingOption::Build, build.to_option_value()),
        }
    }

    /// The command of the build, or `None` for a flake. `script` is the path of a new build script.
    pub fn command(&self, script: &str) -> Option<String> {
        match self {
            Self::Flake(_) => None,
            Self::Command(command) => Some(command.clone()),
            Self::Dockerfile(_) => Some(format!("sh ./{script}")),
        }
    }
}
