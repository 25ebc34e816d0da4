//! The secrets of the release jobs.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CiSecret {
    /// The private key of the jobs.
    BuilderKey,
    DockerAuthConfig,
    RegistryPassword,
    /// The token for the registry, on Forgejo and Gitea.
    RegistryToken,
    RegistryUsername,
}

impl CiSecret {
    pub const fn name(self) -> &'static str {
        match self {
            Self::BuilderKey => "BUILDER_KEY",
            Self::DockerAuthConfig => "DOCKER_AUTH_CONFIG",
            Self::RegistryPassword => "REGISTRY_PASSWORD",
            Self::RegistryToken => "REGISTRY_TOKEN",
            Self::RegistryUsername => "REGISTRY_USERNAME",
        }
    }
}

impl fmt::Display for CiSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
