//! `quorate init`.

mod part;
mod part_arg;
mod pieces_arg;
mod prompt;
mod review;

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::credentials::Secret;
use quorate_clients::http::service::ServiceClient;
use quorate_init::{
    BUILD_SCRIPT, FlakeOutputs, Forge, ForgeRepository, GitTagPattern, ImageTagPrefix, ImageVariant,
    POLICY_PATH, ProjectSettings, ReleaseBranch,
};
use quorate_report::init as report;
use quorate_report::init::{ForgeChanges, InitCommand};
use quorate_types::error::Error;
use quorate_types::nix::Installables;
use quorate_types::oci::{Reference, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use self::part_arg::InitPart;
use self::pieces_arg::{COPIES, PiecesArg};
use self::prompt::{TerminalPrompt, asks_optional_questions, parse_one_line_command};
use self::review::{Proposal, SettingsReview, connect_unless_offline};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::option_files::{format_path, read_public_key};
use super::session::CommandSession;
use super::value_parsers::{
    PATH_SEPARATORS, PlatformArg, SeparatedList, flatten_lists, list_parser, parse_image_name, parse_path,
    transparency_parser,
};
use crate::ops::init::{
    DetectedProject, ForgeApi, InitPlan, InitRequest, InitScope, PrivateSigstore, ProgramOrigin,
    detect_project_home, find_checkout, require_files_absent,
};

/// Seconds to wait for the API of the forge.
const FORGE_TIMEOUT_SECONDS: u64 = 60;

/// Create the policy and the CI workflow of a project
///
/// Afterwards, each git tag such as `v1.4.2` is released by the CI jobs of the project. `init` derives the settings from
/// the flake or Dockerfile, the git tags, the workflows that push images today, and the current `latest`. It shows each
/// setting with its source. On a terminal, it asks for values that it cannot find. If a setting is a guess and `CI` is not
/// set, it lets you change the settings before it writes a file. Only `--only actions` overwrites files.
///
/// For a Dockerfile, `init` also writes the script `build-image`, which the CI jobs and `quorate rebuild` run. To add
/// another image to the policy, run `init` again with `--image` or `--variant`, and with `--build` or `--package`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate init
  quorate init --dry-run
  quorate init --build Dockerfile.cuda --variant cuda
  quorate init --build 'sh ./build' --platform amd64")]
pub(super) struct InitArgs {
    /// CI system [default: by the host of the repository, or by the CI files]
    #[arg(long, value_name = "github|gitlab|forgejo|gitea", env = "QUORATE_FORGE")]
    forge: Option<Forge>,
    /// Source repository, such as `https://github.com/acme/app` [default: remote `origin`]
    #[arg(long, value_name = "URI", env = "QUORATE_SOURCE_URI")]
    source_uri: Option<ForgeRepository>,
    /// Repository of the image [default: as the old workflow, or the forge's registry]
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_IMAGE")]
    image: Option<Repository>,
    /// Platforms of each release [default: as the old workflow, or amd64,arm64]
    #[arg(long, value_name = "PLATFORM", env = "QUORATE_INIT_PLATFORM")]
    platform: Vec<SeparatedList<PlatformArg>>,
    /// Flake package of the image, or its installable [default: the only image of the flake]
    ///
    /// For example `app-image`, `./deploy?submodules=1#image`, or `amd64=.#images.app,arm64=.#images.app-aarch64`. In an
    /// attribute, `SYSTEM` stands for the Nix system of the platform. May be repeated, with `PLATFORM=` before each value.
    #[arg(long, value_name = "NAME", env = "QUORATE_PACKAGE")]
    package: Vec<Installables>,
    /// Without a flake: a Dockerfile, or a command that builds the image as `$RESULT`
    ///
    /// `Dockerfile#STAGE` builds one stage.
    #[arg(long, value_name = "COMMAND", value_parser = parse_one_line_command, env = "QUORATE_INIT_BUILD")]
    build: Option<String>,
    /// Add a variant to the image's repository, with tags such as `1.4.2-NAME`
    #[arg(long, value_name = "NAME", allow_hyphen_values = true, env = "QUORATE_INIT_VARIANT")]
    variant: Option<ImageVariant>,
    /// Release each commit of this branch as `latest`
    ///
    /// If no git tag has a version, the default is the branch that the old workflow releases.
    #[arg(long, value_name = "NAME", env = "QUORATE_INIT_BRANCH")]
    branch: Option<ReleaseBranch>,
    /// Git tags that start a release, such as `v*` [default: as the old workflow]
    ///
    /// For example `[0-9]*`, `web-v{version}` or `v*.*.*,!v*-rc*`; on GitLab, also `/^v[0-9.]+$/`. All patterns must have the
    /// same text before the version. With this option, only `--branch` also releases a branch.
    #[arg(long, value_name = "PATTERN", env = "QUORATE_INIT_GIT_TAGS")]
    git_tags: Option<GitTagPattern>,
    /// Image tag of a version, such as `v{version}` [default: as the old workflow]
    #[arg(long, value_name = "FORM", env = "QUORATE_INIT_IMAGE_TAGS")]
    image_tags: Option<ImageTagPrefix>,
    /// Public repository of the CI workflows of quorate
    ///
    /// Write `HOST/OWNER/quorate`, optionally with `@COMMIT`. Without a commit, `init` pins the git tag `ci-vVERSION` of its
    /// own version. With the value `copies`, the project gets copies without a question.
    ///
    /// By default, `init` takes the repository that this program was installed from. If that is unknown, the project gets
    /// copies.
    #[arg(long, value_name = "REPOSITORY", env = "QUORATE_PIECES")]
    pieces: Option<PiecesArg>,
    /// Public key of the CI jobs [default: none on github.com and gitlab.com, or else a new key]
    ///
    /// With `--only policy`: the key of a builder, which gets the name of the file. Repeat it for each builder.
    #[arg(long, value_name = "FILE", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_INIT_PUBLIC_KEY")]
    public_key: Vec<SeparatedList<PathBuf>>,
    /// With `--only policy`: let the workflow sign without a key
    ///
    /// The workflow that pushes today becomes the builder `github`. It is for public repositories on github.com.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_INIT_KEYLESS")]
    keyless: bool,
    /// On Forgejo and Gitea: variable with `user:password` of an owner
    ///
    /// With it, `init` stores the secrets and protects the git tags. It stores no key if a build could push a workflow.
    /// The login is not stored. The jobs get a new token that can only write packages. Existing secrets do not change.
    #[arg(long, value_name = "VAR", env = "QUORATE_FORGE_LOGIN_ENV")]
    forge_login_env: Option<String>,
    /// On GitLab: container image of the jobs, with bash, git, jq, quorate, and nix or what `--build` runs
    ///
    /// The job that signs also needs curl or wget, and unzip or nix.
    #[arg(long, value_name = "IMAGE", value_parser = parse_image_name::<Reference>, env = "QUORATE_JOB_IMAGE")]
    job_image: Option<Reference>,
    /// What confirms a vote [default: rekor]
    ///
    /// The jobs of a private repository stop until you choose a level.
    /// With `timestamp` and `none`, the jobs sign with a key, and no log gets their votes.
    #[arg(long, value_name = "LEVEL", value_parser = transparency_parser(), env = "QUORATE_TRANSPARENCY")]
    transparency: Option<TransparencyLevel>,
    /// Write only this part
    ///
    /// `policy` is for a project that keeps its jobs. It requires the vote of each builder; an existing policy stays.
    /// `build-image` is the script for a Dockerfile, with the settings of your build job; an existing script stays.
    /// `actions` replaces the copies of the actions and workflows of quorate with those of this version. Your keys and your
    /// jobs never change.
    #[arg(long, value_name = "PART", env = "QUORATE_INIT_ONLY")]
    only: Option<InitPart>,
    /// Do not look for the tag `latest` in the registry
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_INIT_OFFLINE")]
    offline: bool,
    /// Only show the files, and the later steps
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
}

impl CliCommand for InitArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "init",
        &[
            "image",
            "platform",
            "package",
            "build",
            "variant",
            "branch",
            "git_tags",
            "image_tags",
            "only",
            "pieces",
            "transparency",
            "forge_login_env",
            "dry_run",
        ],
    )
    .hide_options(&[NETWORK_OPTIONS])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        if self.keyless && self.only != Some(InitPart::Policy) {
            return Err(Error::invalid_request("`--keyless` needs `--only policy`")
                .hint("leave it out: on github.com and gitlab.com, the jobs of `init` sign without a key"));
        }

        match self.only {
            Some(InitPart::Policy) => self.write_policy(session).await,
            Some(InitPart::BuildImage) => self.write_script(session).await,
            Some(InitPart::Actions) => self.write_copies().await,
            None => self.write_project(session).await,
        }
    }
}

impl InitArgs {
    async fn write_project(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let detected = self.detect_project().await?;
        let columns = session.printer.message_columns().unwrap_or(usize::MAX);
        let old_jobs = detected.old_jobs.select_release_jobs(self.image.as_ref());
        if let Some(note) = report::render_kept_build_note(&detected.old_jobs, &old_jobs, columns)
            && !detected.checkout.top.join(POLICY_PATH).exists()
        {
            session.printer.print_message(&note);
        }

        let (forge, mut request) = self.start_request(&detected, session).await?;
        let origin = self.choose_pieces(&mut request, forge, &detected.home, session).await?;
        let review = SettingsReview { session, detected: &detected, forge, is_offline: self.offline };
        let Proposal { request, settings, is_reviewed, .. } = review.settle(request).await?;

        let registry = connect_unless_offline(session, self.offline)?;
        let plan = InitPlan::new(&request, forge, detected, settings, &origin, registry.as_ref()).await?;
        if plan.project.build_lacks_result() {
            session.warn(
                "`--build` does not mention `$RESULT`, and the job fails if the image is not there. For a Dockerfile, remove \
                 the new files and name it in `--build`: `init` then writes a build script",
            );
        }
        if plan.project.build_runs_nix() {
            session.warn(
                "`--build` runs Nix, but the jobs install none for a command, and `rebuild` cannot run it. Put the image into a \
                 flake, remove the new files, and use `--package` instead",
            );
        }

        let forge_changes = if self.dry_run {
            let preview = report::render_file_previews(&plan.own_files);
            session.printer.print_message(&format!("{preview}\n\nnothing was written\n"));
            ForgeChanges::default()
        } else {
            plan.apply(self.log_in_to_forge(&plan.project, session).await?).await?
        };
        for failure in &forge_changes.failures {
            session.warn(failure);
        }

        let advice = plan.render_advice(&forge_changes, self.dry_run, is_reviewed, columns);
        let report = plan.to_report(!self.dry_run, session.printer.shows_both_streams());
        Ok(CommandOutput::success(report).with_notes([advice]))
    }

    async fn find_home(&self) -> Result<ForgeRepository, Error> {
        match &self.source_uri {
            Some(given) => Ok(given.clone()),
            None => detect_project_home().await,
        }
    }

    async fn detect_project(&self) -> Result<DetectedProject, Error> {
        let checkout = find_checkout().await?;
        let home = self.find_home().await?;

        let sigstore =
            PrivateSigstore::from_variables(read_nonempty_env_var, self.transparency.unwrap_or_default())?
                .unwrap_or_default();
        if sigstore.files.is_empty()
            && !matches!(self.transparency, Some(level) if level.has_log() || level == TransparencyLevel::None)
        {
            PrivateSigstore::refuse_services_without_root(read_nonempty_env_var)?;
        }

        Ok(DetectedProject::find(checkout, home, sigstore).await)
    }

    fn merge_packages(&self) -> Result<Option<FlakeOutputs>, Error> {
        if self.package.is_empty() {
            return Ok(None);
        }

        let merged = Installables::merge(&self.package).map_err(Into::into);
        let outputs = merged.and_then(|merged| FlakeOutputs::new(&merged));
        outputs.map(Some).map_err(|why| Error::invalid_request("`--package` cannot be used").caused_by(why))
    }

    /// This run as a command, for the steps that start `init` again.
    fn to_command(&self) -> InitCommand {
        let platforms =
            flatten_lists(&self.platform).into_iter().map(|PlatformArg(platform)| platform.to_string());
        InitCommand::new(self.offline)
            .with_values("--forge", self.forge.map(Forge::builder_name))
            .with_values("--source-uri", self.source_uri.as_ref().map(ForgeRepository::url))
            .with_values("--image", &self.image)
            .with_values("--platform", platforms)
            .with_values("--package", &self.package)
            .with_values("--build", &self.build)
            .with_values("--variant", self.variant.as_ref().map(ImageVariant::as_str))
            .with_values("--branch", &self.branch)
            .with_values("--git-tags", self.git_tags.as_ref().map(GitTagPattern::as_str))
            .with_values(
                "--image-tags",
                self.image_tags.as_ref().map(|prefix| format!("{}{{version}}", prefix.as_str())),
            )
            .with_values("--pieces", &self.pieces)
            .with_values("--public-key", flatten_lists(&self.public_key).iter().map(|file| format_path(file)))
            .with_values("--job-image", &self.job_image)
            .with_values("--transparency", self.transparency.map(TransparencyLevel::as_str))
    }

    fn to_request(&self) -> Result<InitRequest, Error> {
        Ok(InitRequest {
            image: self.image.clone(),
            platforms: flatten_lists(&self.platform)
                .into_iter()
                .map(|PlatformArg(platform)| platform)
                .collect(),
            package: self.merge_packages()?,
            build: self.build.clone(),
            variant: self.variant.clone(),
            command: self.to_command(),
            workflow_source: None,
            public_key: None,
            job_image: self.job_image.clone(),
            transparency: self.transparency,
            branch: self.branch.clone(),
            git_tags: self.git_tags.clone(),
            image_tag_prefix: self.image_tags.clone(),
            earlier: None,
            scope: InitScope::Project,
        })
    }

    fn read_key_of_jobs(&self) -> Result<Option<PublicKey>, Error> {
        match flatten_lists(&self.public_key).as_slice() {
            [] => Ok(None),
            [file] => read_public_key(file).map(Some),
            _ => Err(Error::invalid_request("`--public-key` names several keys, but the new jobs are one builder").hint(
                "name only the key of the jobs, and add further builders with `quorate policy add-builder`. If you keep your \
                 own jobs, add `--only policy`",
            )),
        }
    }

    /// The forge and the options, for a new project or a further image.
    async fn start_request(
        &self,
        detected: &DetectedProject,
        session: &CommandSession,
    ) -> Result<(Forge, InitRequest), Error> {
        let mut request = InitRequest { public_key: self.read_key_of_jobs()?, ..self.to_request()? };
        let mut prompt = TerminalPrompt::new(session.printer);
        let forge = match self.forge.or_else(|| detected.forge()) {
            Some(forge) => forge,
            None => prompt.ask_for_forge(&mut request, detected).await?,
        };

        if let Some(variant) = request.continue_earlier_setup(forge, detected)?.filter(|_| !self.dry_run) {
            prompt.ask_for_values(&mut request, &[variant]).await?;
            request.continue_earlier_setup(forge, detected)?;
        }

        // Existing files are an error before the other questions.
        let new_files = match &request.earlier {
            Some(earlier) => vec![earlier.new_workflow_path.as_str()],
            None => vec![POLICY_PATH, forge.release_workflow_path()],
        };
        match require_files_absent(&detected.checkout.top, &new_files) {
            Err(taken) if self.dry_run => {
                session.print_note(&format!("{taken}; without `--dry-run` this is an error"));
            }
            Err(taken) if detected.checkout.top.join(POLICY_PATH).is_file() => {
                return Err(taken.hint(format!(
                    "nothing was written; `--dry-run` shows the new content. To add an image, use `--image` or `--variant`, with its `--package` or `--build`. For a \
                     single part, use `--only build-image` or `--only actions`. To start \
                     again, first remove the files that `init` wrote: `{POLICY_PATH}`, `{}`, and for a Dockerfile `{BUILD_SCRIPT}`",
                    forge.release_workflow_path()
                )));
            }
            result => result?,
        }

        Ok((forge, request))
    }

    /// Finds out from where the jobs get quorate. If they would fail without `--pieces`, the user can still give it.
    async fn choose_pieces(
        &self,
        request: &mut InitRequest,
        forge: Forge,
        home: &ForgeRepository,
        session: &CommandSession,
    ) -> Result<ProgramOrigin, Error> {
        if let Some(pieces) = self.pieces.clone()
            && let Some(source) = pieces.pin(self.offline, session).await?
        {
            request.workflow_source = Some(source);
        }
        if request.workflow_source.is_some() || request.earlier.is_some() {
            return Ok(ProgramOrigin::default());
        }

        let is_open = self.pieces.is_none();
        let origin =
            ProgramOrigin::find(|origin| is_open && forge.can_use_workflows(home, origin), self.offline)
                .await;
        if !is_open || !origin.fails_on_hosted_runners(forge) {
            return Ok(origin);
        }

        if asks_optional_questions() {
            request.workflow_source =
                TerminalPrompt::new(session.printer).ask_for_pieces(forge, home, self.offline).await?;
            let pieces = request.workflow_source.clone().map_or(PiecesArg::Copies, PiecesArg::Pinned);
            request.command.set("--pieces", &pieces.to_string());
        } else {
            request.command = request.command.clone().with_values("--pieces", [COPIES]);
        }
        Ok(origin)
    }

    /// The API of the forge, if `--forge-login-env` is given.
    async fn log_in_to_forge(
        &self,
        project: &ProjectSettings,
        session: &CommandSession,
    ) -> Result<Option<ForgeApi>, Error> {
        let Some(variable) = &self.forge_login_env else { return Ok(None) };
        if !matches!(project.forge(), Forge::Forgejo | Forge::Gitea) {
            return Err(Error::invalid_request("`--forge-login-env` only works with Forgejo and Gitea")
                .hint("leave out the option, and follow the printed steps"));
        }

        // The value may be the login itself, so the error does not show it.
        let login = read_nonempty_env_var(variable).map(Secret::new).ok_or_else(|| {
            Error::invalid_request("the variable of `--forge-login-env` is not set")
                .hint("export a variable with `user:password`, and give the option its name")
        })?;

        let service = ServiceClient::with_client(session.registry_client(FORGE_TIMEOUT_SECONDS)?.http());
        ForgeApi::log_in(service, project.repository(), &login).await.map(Some)
    }
}

fn read_nonempty_env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
