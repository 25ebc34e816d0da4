//! The services that run CI jobs, and their differences.

use std::str::FromStr;

use crate::{ForgeRepository, WorkflowSource};

/// The registries of github.com and gitlab.com.
pub(super) const GITHUB_REGISTRY: &str = "ghcr.io";
pub(super) const GITLAB_REGISTRY: &str = "registry.gitlab.com";

/// The systems for which Nix builds on the runners of GitHub.
pub(super) const GITHUB_SYSTEMS: [&str; 3] = ["x86_64-linux", "aarch64-linux", "i686-linux"];

/// The label of the runner whose jobs have the secrets, on Forgejo and Gitea.
pub const SIGNING_RUNNER_LABEL: &str = "quorate";

/// The service that runs the CI jobs of a project.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forge {
    /// github.com.
    GitHub,
    /// gitlab.com, or a self-hosted GitLab.
    GitLab,
    /// Codeberg, or a self-hosted Forgejo.
    Forgejo,
    /// A self-hosted Gitea.
    Gitea,
}

/// The name of a forge is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a supported forge; use github, gitlab, forgejo or gitea")]
pub struct UnknownForgeError(String);

impl Forge {
    /// The forge of a well-known host.
    pub fn from_known_host(repository: &ForgeRepository) -> Option<Self> {
        match repository.host() {
            "github.com" => Some(Self::GitHub),
            "gitlab.com" => Some(Self::GitLab),
            "codeberg.org" => Some(Self::Forgejo),
            _ => None,
        }
    }

    /// The path of the release workflow, from the top of the checkout.
    pub fn release_workflow_path(self) -> &'static str {
        match self {
            Self::GitHub => ".github/workflows/release-images.yml",
            Self::GitLab => ".gitlab/release-images.yml",
            Self::Forgejo => ".forgejo/workflows/release-images.yml",
            Self::Gitea => ".gitea/workflows/release-images.yml",
        }
    }

    /// Whether the public Sigstore instance accepts the identity tokens of the forge's jobs.
    pub fn supports_keyless_signing(self, repository: &ForgeRepository) -> bool {
        self == Self::GitHub || self == Self::GitLab && repository.host() == "gitlab.com"
    }

    /// The project's repository in the forge's own registry, if it can be derived.
    pub fn default_image_repository(self, repository: &ForgeRepository) -> Option<String> {
        let host = match self {
            Self::GitHub => GITHUB_REGISTRY,
            Self::GitLab if repository.host() == "gitlab.com" => GITLAB_REGISTRY,
            Self::GitLab => return None,
            Self::Forgejo | Self::Gitea => repository.host(),
        };
        Some(format!("{host}/{}", repository.path().to_ascii_lowercase()))
    }

    /// Whether jobs of the project can use the workflows and actions at `workflow_source`.
    pub fn can_use_workflows(self, repository: &ForgeRepository, workflow_source: &WorkflowSource) -> bool {
        matches!(self, Self::Forgejo | Self::Gitea)
            || workflow_source.repository().host() == repository.host()
    }

    /// The name of the forge, which is also the name of its builder in the policy.
    pub fn builder_name(self) -> &'static str {
        match self {
            Self::GitHub => "github",
            Self::GitLab => "gitlab",
            Self::Forgejo => "forgejo",
            Self::Gitea => "gitea",
        }
    }
}

impl FromStr for Forge {
    type Err = UnknownForgeError;

    fn from_str(text: &str) -> Result<Self, UnknownForgeError> {
        [Self::GitHub, Self::GitLab, Self::Forgejo, Self::Gitea]
            .into_iter()
            .find(|forge| forge.builder_name() == text)
            .ok_or_else(|| UnknownForgeError(text.chars().take(100).collect()))
    }
}
