//! `quorate init`.

use std::fmt::Display;
use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::option_files::read_public_key;
use super::session::CommandSession;
use super::value_parsers::{PlatformArg, SeparatedList, flatten_lists, parse_image_name};
use crate::attestation::PublicKey;
use crate::ci::pieces::{ci_file_copies, fetch_released_archives, find_installation_origin};
use crate::credentials::Secret;
use crate::error::Error;
use crate::files::new_files::create_all_or_none;
use crate::http::service::ServiceClient;
use crate::oci::{NixSystem, Platform, Reference, Repository};
use crate::ops::init::{
    self, CiBuilderKey, ForgeApi, PrivateSigstore, ProjectCheckout, detect_project_home, find_checkout,
    plan_project_files, require_files_absent,
};
use crate::project::{
    BUILDKIT_VERSION, BuildMethod, DerivedSetting, ExistingCiJobs, FlakeImage, FlakePackage, Forge,
    ForgeRepository, GeneratedFile, LatestTagState, OptionalProjectSettings, POLICY_PATH, ProjectError,
    ProjectSettings, RequiredSettings, SIGNING_CONFIG_PATH, SubmodulesAndLfsFiles, TRUSTED_ROOT_PATH,
    WorkflowSource,
};
use crate::report::init::{self as report, DerivedSettingRow, ForgeChanges, InitAdvice};
use crate::terminal::{Printer, is_interactive};
use crate::text::to_printable_line;

/// The most questions of a run. If more values are missing, it lists the options instead.
const MAX_QUESTIONS: usize = 3;
/// Seconds to wait for the registry.
const REGISTRY_TIMEOUT_SECONDS: u64 = 10;
/// Seconds to wait for the API of the forge.
const FORGE_TIMEOUT_SECONDS: u64 = 60;

/// Create the policy and the CI workflow of a project
///
/// Afterwards, each git tag such as `v1.4.2` is released by the CI jobs of the project. `init` derives the settings from
/// the flake or Dockerfile, the git tags, the workflows that push images today, and the current `latest`. It shows each
/// setting with its source. On a terminal, it asks for values that it cannot find. Existing files are not overwritten.
///
/// For a Dockerfile, `init` also writes the script `build-image`, which the CI jobs and `quorate rebuild` run.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate init
  quorate init --dry-run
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
    /// Flake package of the image [default: the only image of the flake]
    #[arg(long, value_name = "NAME", env = "QUORATE_PACKAGE")]
    package: Option<FlakePackage>,
    /// Without a flake: command that builds the image as `$RESULT` [default: builds the Dockerfile]
    #[arg(long, value_name = "COMMAND", value_parser = parse_one_line_command, env = "QUORATE_INIT_BUILD")]
    build: Option<String>,
    /// Repository and commit of the CI workflows of quorate [default: where this program was installed from; if that is
    /// unknown, the project gets copies]
    #[arg(long, value_name = "HOST/OWNER/quorate@COMMIT", env = "QUORATE_PIECES")]
    pieces: Option<WorkflowSource>,
    /// Public key of the CI jobs [default: none on github.com and gitlab.com, or else a new key]
    #[arg(long, value_name = "FILE", env = "QUORATE_INIT_PUBLIC_KEY")]
    public_key: Option<PathBuf>,
    /// On Forgejo and Gitea: variable with `user:password` of an owner, to store the secrets and protect the git tags
    ///
    /// The login is not stored. The jobs get a new token that can only write packages. Existing secrets do not change.
    #[arg(long, value_name = "VAR", env = "QUORATE_FORGE_LOGIN_ENV")]
    forge_login_env: Option<String>,
    /// On GitLab: container image of the jobs, with bash, git, quorate, and nix or what `--build` runs
    #[arg(long, value_name = "IMAGE", value_parser = parse_image_name::<Reference>, env = "QUORATE_JOB_IMAGE")]
    job_image: Option<Reference>,
    /// Do not look for the tag `latest` in the registry
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_INIT_OFFLINE")]
    offline: bool,
    /// Show the files, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
}

/// The facts that `init` found in the checkout and in the environment.
struct DetectedProject {
    checkout: ProjectCheckout,
    home: ForgeRepository,
    old_jobs: ExistingCiJobs,
    flake_images: Vec<FlakeImage>,
    linked_sources: SubmodulesAndLfsFiles,
    sigstore: PrivateSigstore,
}

/// The settings that `init` derives, unless the user gives them.
struct InitSettings {
    image: DerivedSetting<Repository>,
    systems: DerivedSetting<Vec<NixSystem>>,
    build: DerivedSetting<BuildMethod>,
    image_tag_prefix: DerivedSetting<String>,
    latest: LatestTagState,
}

/// An option that must be given, and its explanation.
type MissingOption = (&'static str, String);

impl CliCommand for InitArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("init", &["image", "platform", "package", "build", "forge_login_env", "dry_run"])
            .hide_options(&[NETWORK_OPTIONS])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let detected = self.detect_project(session).await?;
        let top = &detected.checkout.top;
        let (forge, answers) = self.ask_for_missing(&detected, session).await?;
        let settings = self.derive_settings(forge, &detected, &answers, session).await?;
        let (public_key, new_key) = self.choose_ci_builder_key(forge, &detected, &answers)?;
        let origin = if self.pieces.is_some() { None } else { find_installation_origin().await };
        let extras = OptionalProjectSettings {
            key: public_key,
            job_image: answers.job_image,
            ..OptionalProjectSettings::default()
        };
        let project = self.build_project(forge, &detected, &settings, extras, origin.clone())?;
        if project.build_lacks_result() {
            session.warn(
                "`--build` does not mention `$RESULT`, and the job fails if the image is not there. For a Dockerfile, leave \
                 out `--build`: `init` then writes a build script",
            );
        }
        let mut files = plan_project_files(&project)?.to_vec();
        if let BuildMethod::Dockerfile(build) = &settings.build.value {
            files.push(build.render_script());
        }
        let preview = report::render_file_previews(&files);
        files.extend(init::drop_existing_files(top, self.collect_copies(&project, &detected, origin).await));

        let mut forge_changes = ForgeChanges::default();
        if self.dry_run {
            session.printer.print_message(&format!("{preview}\n\nnothing was written\n"));
        } else {
            let api = self.log_in_to_forge(&project, session).await?;
            new_key.iter().try_for_each(CiBuilderKey::save)?;
            create_all_or_none(top, &files)?;
            if let Some(api) = api {
                forge_changes =
                    api.configure_repository(&project, new_key.as_ref().map(|key| &key.private)).await;
                forge_changes.failures.iter().for_each(|failure| session.warn(failure));
            }
        }
        let advice = InitAdvice {
            project: &project,
            settings: &settings.to_setting_rows(&project),
            old_jobs: &detected.old_jobs,
            linked_sources: &detected.linked_sources,
            has_new_script: matches!(settings.build.value, BuildMethod::Dockerfile(_)),
            latest: settings.latest,
            key_file: new_key.as_ref().map(|key| key.file.as_path()),
            forge_changes: &forge_changes,
        };
        let advice = advice.render(session.printer.message_columns().unwrap_or(usize::MAX));
        let report = report::InitReport { checkout_root: top.clone(), files, is_written: !self.dry_run };
        Ok(CommandOutput::success(report).with_notes([advice]))
    }
}

impl InitArgs {
    async fn detect_project(&self, session: &CommandSession) -> Result<DetectedProject, Error> {
        let checkout = find_checkout().await?;
        let home = match &self.source_uri {
            Some(given) => given.clone(),
            None => detect_project_home().await?,
        };
        let sigstore = PrivateSigstore::from_variables(read_nonempty_env_var)?.unwrap_or_default();
        let private_variables =
            ["QUORATE_TUF_URL", "QUORATE_SIGNING_CONFIG", "QUORATE_REKOR_URL", "QUORATE_FULCIO_URL"];
        if let Some(name) = private_variables
            .iter()
            .find(|name| sigstore.files.is_empty() && read_nonempty_env_var(name).is_some())
        {
            session.warn(&format!(
                "{name} is set, but the jobs will use the public Sigstore. For a private Sigstore, run `init` with \
                 QUORATE_TRUSTED_ROOT and QUORATE_SIGNING_CONFIG"
            ));
        }
        let old_jobs = init::find_old_jobs(&checkout.top, &home, &checkout.tags);
        let flake_images = init::find_image_packages(&checkout.top);
        let linked_sources =
            SubmodulesAndLfsFiles::find(&home, |path| init::read_checkout_file(&checkout.top, path).ok());
        Ok(DetectedProject { checkout, home, old_jobs, flake_images, linked_sources, sigstore })
    }

    /// The forge, and the values that cannot be derived.
    async fn ask_for_missing(
        &self,
        detected: &DetectedProject,
        session: &CommandSession,
    ) -> Result<(Forge, PromptAnswers), Error> {
        let (top, prompt) =
            (&detected.checkout.top, TerminalPrompt(is_interactive().then_some(session.printer)));
        let forge =
            self.forge.or_else(|| Forge::from_known_host(&detected.home)).or_else(|| init::detect_forge(top));
        let (forge, questions) = match forge {
            Some(forge) => (forge, MAX_QUESTIONS),
            None => (prompt.ask_for_forge(&self.list_missing(None, detected)).await?, MAX_QUESTIONS - 1),
        };
        // Existing files are an error before the first question.
        match require_files_absent(top, &[POLICY_PATH, forge.release_workflow_path()]) {
            Err(taken) if self.dry_run => {
                session.print_note(&format!("{taken}; without `--dry-run` this is an error"));
            }
            free => free?,
        }
        let answers = prompt.ask_for_all(&self.list_missing(Some(forge), detected), questions).await?;
        Ok((forge, PromptAnswers { job_image: self.job_image.clone().or(answers.job_image), ..answers }))
    }

    /// Options that must be given. Without a forge, these are the options that every unknown forge needs.
    fn list_missing(&self, forge: Option<Forge>, detected: &DetectedProject) -> Vec<MissingOption> {
        let mut missing = Vec::new();
        let mut add_if = |is_needed: bool, option, about: &str| {
            if is_needed {
                missing.push((option, about.to_owned()));
            }
        };
        add_if(
            forge.is_none(),
            "--forge",
            "the CI system: github, gitlab, forgejo or gitea (gitlab needs `--image` and `--job-image`, too)",
        );
        let forge = forge.unwrap_or(Forge::Gitea);
        let derived = || detected.old_jobs.derive_image(forge, &detected.home).map(|image| image.value);
        let image = self.image.clone().or_else(derived);
        add_if(image.is_none(), "--image", "the repository of the image, such as `registry.example/app`");
        add_if(
            self.public_key.is_none()
                && detected.needs_key(forge)
                && CiBuilderKey::default_path(&detected.home).is_none(),
            "--public-key",
            "the public key of the CI jobs, a file; `quorate key generate ../builder.key` creates ../builder.key.pub",
        );
        add_if(
            self.job_image.is_none() && forge == Forge::GitLab,
            "--job-image",
            "the container image of the jobs, with bash, git, quorate, and nix or BuildKit",
        );
        if let Err(finding) = self.choose_build(image.as_ref(), detected, None) {
            let finding =
                finding.map(|finding| format!(" ({})", to_printable_line(&finding))).unwrap_or_default();
            let about = "the command that builds the image as `$RESULT`; or `--package`, the flake package of the image";
            add_if(true, "--build", &format!("{about}{finding}"));
        }
        missing
    }

    /// The build from the options, the user's answer or the checkout. The error describes what was found instead.
    fn choose_build(
        &self,
        image: Option<&Repository>,
        detected: &DetectedProject,
        answer: Option<&str>,
    ) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
        let answered_image =
            detected.flake_images.iter().find(|image| Some(image.package.as_str()) == answer);
        let package = self.package.as_ref().or(answered_image.map(|image| &image.package));
        match (self.build.as_deref().or(answer.filter(|_| answered_image.is_none())), package) {
            (Some(command), _) => {
                Ok(DerivedSetting::from_option(BuildMethod::Command(command.to_owned()), "--build"))
            }
            (None, Some(package)) => {
                Ok(DerivedSetting::from_option(BuildMethod::Flake(package.clone()), "--package"))
            }
            (None, None) => {
                let read_file = |path: &str| init::read_checkout_file(&detected.checkout.top, path).ok();
                detected.old_jobs.select_release_jobs(image).derive_build(&detected.flake_images, read_file)
            }
        }
    }

    async fn derive_settings(
        &self,
        forge: Forge,
        detected: &DetectedProject,
        answers: &PromptAnswers,
        session: &CommandSession,
    ) -> Result<InitSettings, Error> {
        let given = self.image.clone().or_else(|| answers.image.clone());
        let image = given.map(|image| DerivedSetting::from_option(image, "--image"));
        let image = image.or_else(|| detected.old_jobs.derive_image(forge, &detected.home));
        let image = image.ok_or_else(|| Error::invalid_request("`--image` is missing"))?;
        let build = self.choose_build(Some(&image.value), detected, answers.build.as_deref());
        let build = build.map_err(|finding| {
            Error::invalid_request("`--build` or `--package` is missing").hint(finding.unwrap_or_default())
        })?;
        let (latest, published) = if self.offline {
            (LatestTagState::Unknown, Vec::new())
        } else {
            init::fetch_latest_tag(&session.registry_client(REGISTRY_TIMEOUT_SECONDS)?, &image.value).await
        };
        let jobs = detected.old_jobs.select_release_jobs(Some(&image.value));
        let systems = if self.platform.is_empty() {
            jobs.derive_systems(&published)
        } else {
            DerivedSetting::from_option(self.parse_systems()?, "--platform")
        };
        let image_tag_prefix = jobs.derive_tag_prefix();
        Ok(InitSettings { image, systems, build, image_tag_prefix, latest })
    }

    fn parse_systems(&self) -> Result<Vec<NixSystem>, Error> {
        let find_system = |PlatformArg(platform)| {
            NixSystem::for_platform(&platform).ok_or_else(|| {
                Error::invalid_request(format!("`--platform`: quorate does not support {platform}"))
            })
        };
        flatten_lists(&self.platform).into_iter().map(find_system).collect()
    }

    /// The public key of the jobs, if they need one, and its private key if `init` creates it.
    fn choose_ci_builder_key(
        &self,
        forge: Forge,
        detected: &DetectedProject,
        answers: &PromptAnswers,
    ) -> Result<(Option<PublicKey>, Option<CiBuilderKey>), Error> {
        if let Some(file) = self.public_key.as_ref().or(answers.public_key.as_ref()) {
            return Ok((Some(read_public_key(file)?), None));
        }
        let file = CiBuilderKey::default_path(&detected.home).filter(|_| detected.needs_key(forge));
        let key = file.map(CiBuilderKey::load_or_generate).transpose()?;
        Ok((key.as_ref().map(|key| key.public.clone()), key))
    }

    /// `origin` is the repository that this program was installed from.
    fn build_project(
        &self,
        forge: Forge,
        DetectedProject { checkout, home, sigstore, .. }: &DetectedProject,
        settings: &InitSettings,
        extras: OptionalProjectSettings,
        origin: Option<WorkflowSource>,
    ) -> Result<ProjectSettings, Error> {
        let (image, systems) = (settings.image.value.clone(), settings.systems.value.clone());
        let package = match &settings.build.value {
            BuildMethod::Flake(package) => package.clone(),
            _ => self.package.clone().unwrap_or_else(|| FlakePackage::from_image_name(&image)),
        };
        let extras = OptionalProjectSettings {
            build: settings.build.value.command().map(str::to_owned),
            adopt: if let LatestTagState::PointsTo(digest) = settings.latest { Some(digest) } else { None },
            trusted_root: sigstore.has_file(TRUSTED_ROOT_PATH),
            signing_config: sigstore.has_file(SIGNING_CONFIG_PATH),
            ..extras
        };
        let (pieces, source) = match origin {
            Some(origin) if !forge.can_use_workflows(home, &origin) => (None, Some(origin)),
            origin => (self.pieces.clone().or(origin), None),
        };
        let required = RequiredSettings { forge, home: home.clone(), image, systems, package };
        let project = ProjectSettings::from_required_settings(required, pieces, extras)
            .map_err(|why| settings.explain_refusal(why))?;
        let project = project.with_git_tags(checkout.tags.clone()).with_program_source(source);
        Ok(project.with_image_tag_prefix(&settings.image_tag_prefix.value))
    }

    /// The files of a private Sigstore, and the workflows and actions that the jobs cannot take from elsewhere.
    async fn collect_copies(
        &self,
        project: &ProjectSettings,
        detected: &DetectedProject,
        origin: Option<WorkflowSource>,
    ) -> Vec<GeneratedFile> {
        let mut files = detected.sigstore.files.clone();
        if project.has_workflow_copies() {
            let archives = match origin.filter(|_| !self.offline) {
                Some(origin) => fetch_released_archives(&origin).await,
                None => None,
            };
            files.extend(ci_file_copies(project.forge(), archives.as_deref()));
        }
        files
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

impl DetectedProject {
    /// Whether the jobs cannot sign with their identity.
    fn needs_key(&self, forge: Forge) -> bool {
        !forge.supports_keyless_signing(&self.home)
            || !self.sigstore.files.is_empty() && !self.sigstore.has_authority
    }
}

impl InitSettings {
    fn to_setting_rows(&self, project: &ProjectSettings) -> [DerivedSettingRow; 5] {
        let (build, build_option) = match &self.build.value {
            BuildMethod::Flake(package) => (format!("nix build .#{}", package.as_str()), "`--package`"),
            build => (build.command().unwrap_or_default().to_owned(), "`--build`"),
        };
        let tags = project.git_tags();
        let tags_source = tags.highest_tag().map(|tag| format!("from the git tag `{tag}`"));
        let tags_source = tags_source.unwrap_or_else(|| "the default: no git tag has a version".to_owned());
        let image_tags =
            ["1.4.2", "1.4", "1"].map(|version| project.image_tag(version)).join(", ") + ", latest";
        [
            ("image", self.image.with_value(self.image.value.to_string()), "`--image`"),
            ("platforms", self.systems.with_value(self.join_platforms()), "`--platform`"),
            ("build", self.build.with_value(build), build_option),
            (
                "git tags",
                DerivedSetting::new(tags.format_tag("1.4.2"), tags_source),
                "create a git tag of the other form",
            ),
            ("image tags", self.image_tag_prefix.with_value(image_tags), "`[[image.tag]]` in quorate.toml"),
        ]
        .map(|(name, derived, changed_by)| DerivedSettingRow { name, derived, changed_by })
    }

    fn join_platforms(&self) -> String {
        let platforms: Vec<Platform> = self.systems.value.iter().map(NixSystem::platform).collect();
        platforms.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }

    /// The error for settings that no workflow supports. It names the source and the option of the setting.
    fn explain_refusal(&self, why: ProjectError) -> Error {
        let choice = match why {
            ProjectError::Runner(_) => format!(
                "the platforms are {} ({}). Leave out the others with `--platform amd64,arm64`",
                self.join_platforms(),
                self.systems.source
            ),
            ProjectError::ShortLogin(_) => {
                format!(
                    "the image is {} ({}). Choose another registry with `--image`",
                    self.image.value, self.image.source
                )
            }
            _ => "choose other options".to_owned(),
        };
        Error::invalid_request("`init` has no CI workflow for this project").caused_by(why).hint(format!(
            "{}, or write your own CI jobs with `quorate push`, `attest`, `assemble` and `promote`",
            to_printable_line(&choice)
        ))
    }
}

fn read_nonempty_env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// A command for one line of a workflow.
fn parse_one_line_command(text: &str) -> Result<String, &'static str> {
    let is_one_line = !text.trim().is_empty() && !text.contains(char::is_control);
    if is_one_line { Ok(text.to_owned()) } else { Err("use one line; put longer commands into a script") }
}

/// The answers of the user, by option.
#[derive(Default)]
struct PromptAnswers {
    image: Option<Repository>,
    public_key: Option<PathBuf>,
    job_image: Option<Reference>,
    build: Option<String>,
}

/// The user, if the run has a terminal.
struct TerminalPrompt(Option<Printer>);

impl TerminalPrompt {
    /// Asks for the forge, if the other missing values can be asked for as well.
    async fn ask_for_forge(&self, missing: &[MissingOption]) -> Result<Forge, Error> {
        match missing {
            [(option, about), ..] if self.0.is_some() && missing.len() <= MAX_QUESTIONS => {
                self.ask_until_valid(option, about, str::parse).await
            }
            _ => Err(missing_options_error(missing)),
        }
    }

    /// Asks for the missing values. Without a terminal, or if there are too many, the error lists all of them.
    async fn ask_for_all(
        &self,
        missing: &[MissingOption],
        max_questions: usize,
    ) -> Result<PromptAnswers, Error> {
        let mut answers = PromptAnswers::default();
        if missing.is_empty() {
            return Ok(answers);
        }
        if self.0.is_none() || missing.len() > max_questions {
            return Err(missing_options_error(missing));
        }
        for (option, about) in missing {
            match *option {
                "--image" => {
                    answers.image =
                        Some(self.ask_until_valid(option, about, parse_image_name::<Repository>).await?);
                }
                "--job-image" => {
                    answers.job_image =
                        Some(self.ask_until_valid(option, about, parse_image_name::<Reference>).await?);
                }
                "--build" => {
                    answers.build = Some(self.ask_until_valid(option, about, parse_one_line_command).await?);
                }
                _ => {
                    let parse_key_file = |text: &str| {
                        let file = PathBuf::from(text);
                        read_public_key(&file).map(|_| file).map_err(|error| error.to_string())
                    };
                    answers.public_key = Some(self.ask_until_valid(option, about, parse_key_file).await?);
                }
            }
        }
        Ok(answers)
    }

    /// Asks until the answer is valid.
    async fn ask_until_valid<T, E: Display>(
        &self,
        option: &str,
        about: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, Error> {
        let mut question = format!("{about}:");
        while let Some(answer) = self.read_answer(question).await? {
            match parse(&answer) {
                Ok(value) => return Ok(value),
                Err(why) => question = format!("{why}\n{about}:"),
            }
        }
        Err(Error::invalid_request(format!("`{option}` is missing")).hint(format!("the option sets {about}")))
    }

    /// The answer to a question, or `None` at the end of the input. The run can be interrupted while it waits.
    async fn read_answer(&self, question: String) -> Result<Option<String>, Error> {
        let Some(printer) = self.0 else { return Ok(None) };
        let answer = tokio::task::spawn_blocking(move || printer.prompt(&question)).await;
        answer
            .map_err(std::io::Error::from)
            .flatten()
            .map_err(|error| Error::undecided("cannot read the answer").caused_by(error))
    }
}

/// How to make the image of `--job-image`.
fn describe_job_image() -> String {
    format!(
        "
a Dockerfile for the job image (for a flake: `FROM nixos/nix`, without `RUN`):
  FROM moby/buildkit:{BUILDKIT_VERSION}
  RUN apk add --no-cache bash coreutils git git-lfs grep tar
  COPY quorate /opt/bin/
  ENV PATH=/opt/bin:$PATH
  ENTRYPOINT []"
    )
}

/// The error for options that must be given.
fn missing_options_error(missing: &[MissingOption]) -> Error {
    let options: Vec<String> = missing.iter().map(|(option, _)| format!("`{option}`")).collect();
    let lines: Vec<String> = missing.iter().map(|(option, about)| format!("\n  {option}: {about}")).collect();
    let verb = if missing.len() == 1 { "is" } else { "are" };
    let needs_job_image = missing.iter().any(|(option, _)| *option == "--job-image");
    let job_image = if needs_job_image { describe_job_image() } else { String::new() };
    Error::invalid_request(format!("{} {verb} missing", options.join(", ")))
        .hint(format!("add these options:{}{job_image}", lines.concat()))
}
