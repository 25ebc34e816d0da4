//! The settings of a project, from which its policy and its jobs are generated.

use quorate_types::nix::Installable;
use quorate_types::oci::{NixSystem, Reference, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;
use quorate_verify::policy::plan::adoption::AdoptedImage;

use crate::forge::GITHUB_SYSTEMS;
use crate::tag_rules::{ReleaseRules, keep_valid_prefix};
use crate::{
    FlakeOutputs, FlakePackage, Forge, ForgeRepository, GitTagFormat, ImageVariant, ReleaseBranch,
    WorkflowSource,
};

/// The settings of a new project, which starts with a quorum of one.
#[derive(Debug, Clone)]
pub struct ProjectSettings {
    pub(crate) forge: Forge,
    pub(crate) repository: ForgeRepository,
    pub(crate) image: Repository,
    pub(crate) systems: Vec<NixSystem>,
    pub(crate) package: FlakePackage,
    /// The source of the workflows and actions. If `None`, the project gets copies.
    pub(crate) workflow_source: Option<WorkflowSource>,
    /// The source of quorate that jobs with copies can compile.
    pub(crate) program_source: Option<WorkflowSource>,
    pub(crate) key: Option<PublicKey>,
    pub(crate) job_image: Option<Reference>,
    pub(crate) build: Option<String>,
    pub(crate) has_trusted_root: bool,
    pub(crate) has_signing_config: bool,
    pub(crate) git_tags: GitTagFormat,
    pub(crate) branch: Option<ReleaseBranch>,
    pub(crate) flake_outputs: Option<FlakeOutputs>,
    pub(crate) workflow_path: String,
    /// The text before the version in the tags of the image.
    pub(crate) image_tag_prefix: String,
    /// `None` if the owner has not chosen a level.
    pub(crate) transparency: Option<TransparencyLevel>,
    pub(crate) variant: Option<ImageVariant>,
    /// The tag that follows the newest release.
    pub(crate) latest_tag: String,
    /// The description of the index.
    pub(crate) description: Option<String>,
    pub(crate) existing_workflows: ExistingWorkflows,
    adopted_image: Option<AdoptedImage>,
}

/// The release workflow that a project has already. The jobs of a further image behave like it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ExistingWorkflows {
    /// It succeeds while a version waits for votes, and leaves that version to its schedule.
    AllowsPending,
    Scheduled,
    /// The project is new, or has not turned on its schedule.
    #[default]
    Unscheduled,
}

/// The settings that decide whether a forge has jobs for a project.
#[derive(Debug, Clone)]
pub struct BasicSettings {
    /// The service that runs the CI jobs.
    pub forge: Forge,
    /// The source repository.
    pub home: ForgeRepository,
    /// The repository of the image.
    pub image: Repository,
    /// The systems of each release.
    pub systems: Vec<NixSystem>,
    /// The flake package, or the target of a build command.
    pub package: FlakePackage,
    /// The outputs of the flake. Without them, the jobs build `package`, or run the build command.
    pub flake_outputs: Option<FlakeOutputs>,
    /// The source of the workflows and actions. If `None`, the project gets copies.
    pub workflow_source: Option<WorkflowSource>,
    /// The public key of the jobs, if they do not use keyless signing.
    pub key: Option<PublicKey>,
    /// The container image that the jobs of GitLab run in.
    pub job_image: Option<Reference>,
    /// The build command, for a project without a flake.
    pub build: Option<String>,
}

/// Why no workflow can be generated for a project.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProjectError {
    /// GitHub Enterprise Server cannot find the actions in the repository of a reusable workflow.
    #[error("the workflows of quorate run only on github.com, not on `{0}`")]
    OwnGitHub(String),
    /// GitHub and GitLab cannot use workflows or components from another host.
    #[error("jobs on `{home}` can only use workflows from `{home}`, not from `{pieces}`")]
    Elsewhere {
        /// The forge of the project.
        home: String,
        /// The host of the workflows and actions.
        pieces: String,
    },
    /// GitHub has no hosted runner for this platform.
    #[error("GitHub has no runner for {0}")]
    Runner(String),
    /// The public Sigstore instance does not accept the identity tokens of this forge.
    #[error("a job on `{0}` can only sign with a key")]
    NoKey(String),
    /// The container image for the GitLab jobs is missing.
    #[error("the jobs of GitLab need a container image to run in")]
    NoJobImage,
    /// The logins of this registry expire too soon to be stored as CI secrets.
    #[error("logins of `{0}` end after 12 hours, so they cannot be secrets of CI jobs")]
    ShortLogin(String),
}

impl ProjectSettings {
    /// Checks that the forge has jobs for these settings. All other settings get their defaults.
    ///
    /// # Errors
    /// See [`ProjectError`].
    pub fn new(basics: BasicSettings) -> Result<Self, ProjectError> {
        let BasicSettings {
            forge,
            home,
            image,
            systems,
            package,
            flake_outputs,
            workflow_source,
            key,
            job_image,
            build,
        } = basics;

        if forge == Forge::GitHub {
            if home.host() != "github.com" {
                return Err(ProjectError::OwnGitHub(home.host().to_owned()));
            }
            // BuildKit emulates other systems.
            let lacks_runner = |system: &&NixSystem| {
                let host = flake_outputs.as_ref().map_or(**system, |outputs| outputs.find_host(**system));
                build.is_none() && !GITHUB_SYSTEMS.contains(&host.as_str())
            };
            if let Some(system) = systems.iter().find(lacks_runner) {
                return Err(ProjectError::Runner(system.platform().to_string()));
            }
        }

        if let Some(pieces) =
            workflow_source.as_ref().filter(|pieces| !forge.can_use_workflows(&home, pieces))
        {
            let home = home.host().to_owned();
            let pieces = pieces.repository().host().to_owned();
            return Err(ProjectError::Elsewhere { home, pieces });
        }

        // GitLab takes the login from a file, which can name a helper.
        let is_ecr = image.host().contains(".dkr.ecr.") || image.host() == "public.ecr.aws";
        if is_ecr && forge != Forge::GitLab {
            return Err(ProjectError::ShortLogin(image.host().to_owned()));
        }

        if key.is_none() && !forge.supports_keyless_signing(&home) {
            return Err(ProjectError::NoKey(home.host().to_owned()));
        }
        if job_image.is_none() && forge == Forge::GitLab {
            return Err(ProjectError::NoJobImage);
        }

        Ok(Self {
            forge,
            repository: home,
            image,
            systems,
            package,
            workflow_source,
            program_source: None,
            key,
            job_image,
            build,
            has_trusted_root: false,
            has_signing_config: false,
            git_tags: GitTagFormat::default(),
            branch: None,
            flake_outputs,
            workflow_path: forge.release_workflow_path().to_owned(),
            image_tag_prefix: String::new(),
            transparency: None,
            variant: None,
            latest_tag: "latest".to_owned(),
            description: None,
            existing_workflows: ExistingWorkflows::default(),
            adopted_image: None,
        })
    }

    /// Sets the form of the git tags that start a release.
    pub fn with_git_tags(self, git_tags: GitTagFormat) -> Self {
        Self { git_tags, ..self }
    }

    pub fn with_branch(self, branch: Option<ReleaseBranch>) -> Self {
        Self { branch, ..self }
    }

    /// The branch that `latest` follows, instead of the git tags.
    pub fn branch(&self) -> Option<&ReleaseBranch> {
        self.branch.as_ref()
    }

    pub fn releases_git_tags(&self) -> bool {
        self.git_tags.is_released_with(self.branch())
    }

    /// The types of GitHub's event `release`, if it starts the jobs instead of the push of a git tag.
    pub fn release_event_types(&self) -> Option<&[&'static str]> {
        self.git_tags.release_event_types().filter(|_| self.releases_git_tags())
    }

    pub(crate) fn to_release_rules(&self) -> ReleaseRules<'_> {
        ReleaseRules {
            git_tags: &self.git_tags,
            branch: self.branch(),
            image_tag_prefix: &self.image_tag_prefix,
            variant: self.variant(),
            latest_tag: &self.latest_tag,
        }
    }

    /// The refs that are released, as a phrase.
    pub fn describe_release_refs(&self) -> String {
        let mut refs = Vec::new();
        if let Some(branch) = &self.branch {
            refs.push(format!("the branch `{branch}`"));
        }
        if self.releases_git_tags() {
            refs.push(format!("the tags `{}`", self.git_tags.format_tag("*")));
        }
        refs.join(" and ")
    }

    pub fn with_workflow_path(self, workflow_path: String) -> Self {
        Self { workflow_path, ..self }
    }

    pub fn workflow_path(&self) -> &str {
        &self.workflow_path
    }

    pub fn flake_outputs(&self) -> Option<&FlakeOutputs> {
        self.flake_outputs.as_ref()
    }

    /// Whether the builders need more than the target of the votes to find the image in the flake.
    pub fn has_own_installables(&self) -> bool {
        self.flake_outputs().is_some_and(|outputs| outputs.as_package().as_ref() != Some(&self.package))
    }

    /// The argument of `nix build` for a system, unless it follows from the target.
    pub(crate) fn find_own_installable(&self, system: NixSystem) -> Option<Installable> {
        self.flake_outputs().filter(|_| self.has_own_installables())?.for_system(system)
    }

    /// Whether the images are built on machines of different systems.
    pub fn has_several_hosts(&self) -> bool {
        self.systems.windows(2).any(|pair| self.host_system(pair[0]) != self.host_system(pair[1]))
    }

    /// The system of the machine that builds for `system`.
    pub(crate) fn host_system(&self, system: NixSystem) -> &'static str {
        self.flake_outputs().map_or(system, |outputs| outputs.find_host(system)).as_str()
    }

    pub fn with_transparency(self, transparency: Option<TransparencyLevel>) -> Self {
        Self { transparency, ..self }
    }

    pub fn transparency(&self) -> Option<TransparencyLevel> {
        self.transparency
    }

    /// Whether the votes go into the public log, although the owner has not chosen it.
    pub fn uses_public_log_by_default(&self) -> bool {
        self.transparency.is_none() && !self.has_signing_config
    }

    /// Sets the text before the version in the tags of the image. It is ignored if it is not the start of a tag.
    pub fn with_image_tag_prefix(self, prefix: &str) -> Self {
        Self { image_tag_prefix: keep_valid_prefix(prefix).to_owned(), ..self }
    }

    /// The tag of the image for a version.
    pub fn image_tag(&self, version: &str) -> String {
        format!("{}{version}{}", self.image_tag_prefix, self.variant_suffix())
    }

    /// `latest_tag` is `latest`, or one of the variant's [own names](ImageVariant::list_latest_tags) for it.
    pub fn with_variant(self, variant: Option<ImageVariant>, latest_tag: String) -> Self {
        Self { variant, latest_tag, ..self }
    }

    pub fn variant(&self) -> Option<&ImageVariant> {
        self.variant.as_ref()
    }

    pub(crate) fn variant_suffix(&self) -> String {
        self.variant.as_ref().map_or_default(|variant| format!("-{}", variant.as_str()))
    }

    /// The tag that follows the newest release.
    pub fn latest_tag(&self) -> &str {
        &self.latest_tag
    }

    /// The text before the commit in the tags of candidates. The variants of a commit must not replace each other.
    pub fn commit_prefix(&self) -> String {
        format!("git{}-", self.variant_suffix())
    }

    pub fn with_description(self, description: Option<String>) -> Self {
        Self { description, ..self }
    }

    pub fn with_existing_workflows(self, existing_workflows: ExistingWorkflows) -> Self {
        Self { existing_workflows, ..self }
    }

    pub fn with_adopted_image(self, adopted_image: Option<AdoptedImage>) -> Self {
        Self { adopted_image, ..self }
    }

    /// The value of `--adopt` in the jobs, if `latest` is from before the project used quorate.
    pub fn adopted_image(&self) -> Option<AdoptedImage> {
        self.adopted_image
    }

    /// Whether the workflow has the steps for versions whose last vote is late. The builds of a branch have no version.
    pub fn has_scheduled_job(&self) -> bool {
        self.releases_git_tags()
    }

    /// Whether the workflow has these steps, but no schedule starts them. With one builder, no vote can be late.
    pub fn lacks_schedule(&self) -> bool {
        self.has_scheduled_job() && self.existing_workflows == ExistingWorkflows::Unscheduled
    }

    /// Whether the project had a release workflow before, for another image.
    pub fn is_further_image(&self) -> bool {
        self.workflow_path != self.forge.release_workflow_path()
    }

    /// The label of the runner that builds for a system, on GitLab, Forgejo and Gitea.
    pub fn runner_label(&self, system: NixSystem) -> String {
        if self.forge == Forge::GitLab || self.build_command().is_none() {
            format!("nix-{}", self.host_system(system))
        } else {
            format!("linux-{}", system.tag_suffix())
        }
    }

    pub fn with_trusted_root(self, has_trusted_root: bool) -> Self {
        Self { has_trusted_root, ..self }
    }

    pub fn with_signing_config(self, has_signing_config: bool) -> Self {
        Self { has_signing_config, ..self }
    }

    /// Whether the jobs use the file [`TRUSTED_ROOT_PATH`](crate::TRUSTED_ROOT_PATH).
    pub fn has_trusted_root(&self) -> bool {
        self.has_trusted_root
    }

    /// Whether the jobs use the file [`SIGNING_CONFIG_PATH`](crate::SIGNING_CONFIG_PATH).
    pub fn has_signing_config(&self) -> bool {
        self.has_signing_config
    }

    /// Sets the source that GitLab jobs compile if they can neither find nor download `quorate`.
    pub fn with_program_source(self, program_source: Option<WorkflowSource>) -> Self {
        Self { program_source, ..self }
    }

    /// The value of `uses` for a GitHub action of quorate.
    pub fn action_reference(&self, name: &str) -> String {
        match &self.workflow_source {
            Some(pieces) => {
                format!("{}/.github/actions/{name}@{}", pieces.repository().path(), pieces.commit())
            }
            None => format!("./.github/quorate/{name}"),
        }
    }

    /// The target of the votes.
    pub fn vote_target(&self) -> &str {
        self.package.as_str()
    }

    /// Whether the jobs sign with a key.
    pub fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// The form of the git tags that start a release.
    pub fn git_tags(&self) -> &GitTagFormat {
        &self.git_tags
    }

    /// The service that runs the CI jobs.
    pub fn forge(&self) -> Forge {
        self.forge
    }

    /// Whether the build command runs a container tool, but does not write the image to `$RESULT`. Scripts are not
    /// inspected.
    pub fn build_lacks_result(&self) -> bool {
        self.build.as_deref().is_some_and(|build| {
            let runs_tool =
                build.split_whitespace().any(|word| ["docker", "podman", "buildah"].contains(&word));
            runs_tool && !build.to_ascii_lowercase().contains("result")
        })
    }

    /// Whether the build command runs Nix. Scripts are not inspected.
    pub fn build_runs_nix(&self) -> bool {
        let mut words = self.build_command().unwrap_or_default().split([' ', '(', ';', '&', '`']);
        words.any(|word| ["nix", "nix-build", "nix-shell"].contains(&word))
    }

    /// The source repository.
    pub fn repository(&self) -> &ForgeRepository {
        &self.repository
    }

    /// The repository of the image.
    pub fn image(&self) -> &Repository {
        &self.image
    }

    /// The systems of each release.
    pub fn systems(&self) -> &[NixSystem] {
        &self.systems
    }

    /// The build command, or `None` for a flake.
    pub fn build_command(&self) -> Option<&str> {
        self.build.as_deref()
    }

    /// Whether the project has copies of the workflows and actions.
    pub fn has_workflow_copies(&self) -> bool {
        self.workflow_source.is_none()
    }
}
