//! `quorate init`.

use std::fmt::Display;
use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;

use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, NETWORK};
use super::option_files::public_key;
use super::session::Session;
use super::typed::{AnyPlatform, List, members, named};
use crate::ci::pieces::{copies, installed_from, released_archives};
use crate::error::Error;
use crate::files::new_files::write;
use crate::oci::{Reference, Repository, System};
use crate::ops::init::{self, Checkout, PrivateSigstore, checkout, free, home, plan};
use crate::project::{
    BuildTool, Extras, Forge, Home, Latest, OldWorkflow, POLICY, Package, Pieces, Project, SIGNING_CONFIG,
    TRUSTED_ROOT,
};
use crate::report::init as report;
use crate::terminal::{Printer, is_attended};

/// The most questions of a run. If more values are missing, it lists the options instead.
const MAX_QUESTIONS: usize = 3;
/// Seconds to wait for the registry.
const REGISTRY_TIMEOUT_SECONDS: u64 = 10;
/// How to make the image of `--job-image`.
const JOB_IMAGE: &str = "
a Dockerfile for the job image (for a flake: `FROM nixos/nix`, without `RUN`):
  FROM quay.io/buildah/stable
  RUN dnf install -y git-core
  COPY quorate /opt/bin/
  ENV PATH=/opt/bin:$PATH";

/// Create the policy and the CI workflow of a project
///
/// Afterwards, each git tag such as `v1.4.2` is released by the CI jobs of the project. Existing git tags decide
/// how new ones are written. `init` looks for a flake or a
/// Dockerfile, for workflows that push images today, and for the current `latest`. On a terminal, it asks for values that
/// it cannot find. Existing files are not overwritten.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate init
  quorate init --dry-run
  quorate init --build 'sh ./build' --platform amd64")]
pub(super) struct Arguments {
    /// CI system [default: by the host of the repository, or by the CI files]
    #[arg(long, value_name = "github|gitlab|forgejo|gitea", env = "QUORATE_FORGE")]
    forge: Option<Forge>,
    /// Source repository, such as `https://github.com/acme/app` [default: remote `origin`]
    #[arg(long, value_name = "URI", env = "QUORATE_SOURCE_URI")]
    source_uri: Option<Home>,
    /// Repository of the image [default: registry of the project]
    #[arg(long, value_name = "REPOSITORY", value_parser = named::<Repository>, env = "QUORATE_IMAGE")]
    image: Option<Repository>,
    /// Platforms of each release [default: as the old workflow, or linux/amd64,linux/arm64]
    #[arg(long, value_name = "PLATFORM", env = "QUORATE_INIT_PLATFORM")]
    platform: Vec<List<AnyPlatform>>,
    /// Flake package of the image [default: `…-image` in flake.nix]
    #[arg(long, value_name = "NAME", env = "QUORATE_PACKAGE")]
    package: Option<Package>,
    /// Without a flake: command that builds the image as `$RESULT` [default: builds the Dockerfile]
    #[arg(long, value_name = "COMMAND", value_parser = one_line, env = "QUORATE_INIT_BUILD")]
    build: Option<String>,
    /// Repository and commit of the CI workflows of quorate [default: where this program was installed from; if that is
    /// unknown, the project gets copies]
    #[arg(long, value_name = "HOST/OWNER/quorate@COMMIT", env = "QUORATE_PIECES")]
    pieces: Option<Pieces>,
    /// Public key of the CI jobs. Jobs on github.com and gitlab.com can sign without a key
    #[arg(long, value_name = "FILE", env = "QUORATE_INIT_PUBLIC_KEY")]
    public_key: Option<PathBuf>,
    /// On GitLab: container image of the jobs, with bash, git, quorate, and nix or what `--build` runs
    #[arg(long, value_name = "IMAGE", value_parser = named::<Reference>, env = "QUORATE_JOB_IMAGE")]
    job_image: Option<Reference>,
    /// Do not look for the tag `latest` in the registry
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_INIT_OFFLINE")]
    offline: bool,
    /// Show the files, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
}

/// The facts that `init` found in the checkout and in the environment.
struct Detected {
    checkout: Checkout,
    home: Home,
    old: Vec<OldWorkflow>,
    sigstore: PrivateSigstore,
}

/// An option that must be given, and its explanation.
type Missing = (&'static str, &'static str);

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("init", &["image", "package", "dry_run"]).without(&[NETWORK])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        let checkout = checkout().await?;
        let home = match &self.source_uri {
            Some(given) => given.clone(),
            None => home().await?,
        };
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let sigstore = PrivateSigstore::find(variable)?.unwrap_or_default();
        let private =
            ["QUORATE_TUF_URL", "QUORATE_SIGNING_CONFIG", "QUORATE_REKOR_URL", "QUORATE_FULCIO_URL"];
        if let Some(name) = private.iter().find(|name| sigstore.files.is_empty() && variable(name).is_some())
        {
            session.warn(&format!(
                "{name} is set, but the jobs will use the public Sigstore. For a private Sigstore, run `init` with \
                 QUORATE_TRUSTED_ROOT and QUORATE_SIGNING_CONFIG"
            ));
        }
        let old = init::old_workflows(&checkout.top);
        let found = Detected { checkout, home, old, sigstore };
        let top = &found.checkout.top;
        let prompt = Prompt(is_attended().then_some(session.printer));

        let forge = self.forge.or_else(|| Forge::of(&found.home)).or_else(|| init::forge(top));
        let (forge, questions) = match forge {
            Some(forge) => (forge, MAX_QUESTIONS),
            None => (prompt.forge(&self.missing(None, &found)).await?, MAX_QUESTIONS - 1),
        };
        let mut notes = Vec::new();
        // Existing files are an error before the first question.
        match free(top, &[POLICY, forge.workflow()]) {
            Err(taken) if self.dry_run => {
                notes.push(format!("{taken}; without `--dry-run` this is an error"));
            }
            free => free?,
        }
        let answers = prompt.answer_all(&self.missing(Some(forge), &found), questions).await?;
        let origin = if self.pieces.is_some() { None } else { installed_from().await };
        let (project, latest) = self.project(answers, forge, &found, origin.clone(), session).await?;
        if project.build_lacks_result() {
            session.warn(&format!(
                "`--build` does not mention `$RESULT`, and the job fails if the image is not there. For a \
                 Dockerfile, use: {}",
                forge.dockerfile_build()
            ));
        }
        let mut files = plan(&project)?.to_vec();
        let shown = report::shown(&files);
        files.extend(init::without_existing(top, found.sigstore.files.clone()));
        if project.has_own_pieces() {
            let archives = match origin.filter(|_| !self.offline) {
                Some(origin) => released_archives(&origin).await,
                None => None,
            };
            files.extend(init::without_existing(top, copies(forge, archives.as_deref())));
        }
        if self.dry_run {
            session.printer.talk(&shown);
            notes.push("nothing was written".to_owned());
        } else {
            write(top, &files)?;
        }
        notes.push(report::readme(&project, found.sigstore.has(TRUSTED_ROOT)));
        notes.push(report::next_steps(&project, &found.old, latest));
        let report = report::InitReport { top: top.clone(), files, is_written: !self.dry_run };
        Ok(Finished::success(report).with_notes(notes))
    }
}

impl Arguments {
    /// Options that must be given. Without a forge, these are the options that every unknown forge needs.
    fn missing(&self, forge: Option<Forge>, found: &Detected) -> Vec<Missing> {
        let mut missing = Vec::new();
        let mut need = |is_needed: bool, option, about| {
            if is_needed {
                missing.push((option, about));
            }
        };
        need(
            forge.is_none(),
            "--forge",
            "the CI system: github, gitlab, forgejo or gitea (gitlab needs `--image` and `--job-image`, too)",
        );
        let derived = forge.is_none_or(|forge| forge.image(&found.home).is_some());
        need(
            self.image.is_none() && !derived,
            "--image",
            "the repository of the image, such as `registry.example/app`",
        );
        let signs = forge.is_some_and(|forge| forge.signs_without_a_key(&found.home));
        let signs = signs && (found.sigstore.files.is_empty() || found.sigstore.has_authority);
        need(
            self.public_key.is_none() && !signs,
            "--public-key",
            "the public key of the CI jobs, a file; `quorate key generate ../builder.key` creates ../builder.key.pub",
        );
        need(
            self.job_image.is_none() && forge == Some(Forge::GitLab),
            "--job-image",
            "the container image of the jobs, with bash, git, quorate, and nix or buildah",
        );
        need(
            self.package.is_none() && self.build.is_none() && !found.has_build(),
            "--build",
            if found.old.iter().any(|old| old.tool == Some(BuildTool::Jib)) {
                "the command that builds the image as `$RESULT`, such as `mvn package jib:buildTar && cp \
                 target/jib-image.tar \"$RESULT\"`"
            } else {
                "the command that builds the image as `$RESULT`; or `--package`, the flake package of the image"
            },
        );
        missing
    }

    async fn project(
        &self,
        answers: Answers,
        forge: Forge,
        found: &Detected,
        origin: Option<Pieces>,
        session: &Session,
    ) -> Result<(Project, Latest), Error> {
        let Detected { checkout, home, old, sigstore } = found;
        let derived = || forge.image(home).and_then(|image| image.parse().ok());
        let image = self.image.clone().or(answers.image).or_else(derived);
        let image = image.ok_or_else(|| Error::request("`--image` is missing"))?;
        let from_flake = self.package.clone().or_else(|| checkout.package.clone());
        let build = self.build.clone().or(answers.build).or_else(|| {
            let dockerfile =
                init::has_dockerfile(&checkout.top).then(|| init::dockerfile_build(&checkout.top, forge));
            dockerfile.or_else(|| init::ko_build(old)).filter(|_| from_flake.is_none())
        });
        // The result of a build command has the name of its image.
        let called = || image.path().rsplit('/').next().and_then(|name| name.parse().ok());
        let package = self.package.clone().or_else(|| if build.is_some() { called() } else { from_flake });
        let package = package.ok_or_else(|| {
            Error::request("`--package` is missing")
                .hint("the option sets a name for the build, such as `app`")
        })?;
        let key = self.public_key.clone().or(answers.public_key);
        let latest = if self.offline {
            Latest::Unknown
        } else {
            init::latest(&session.registry(REGISTRY_TIMEOUT_SECONDS)?, &image).await
        };
        let extras = Extras {
            key: key.as_deref().map(public_key).transpose()?,
            job_image: self.job_image.clone().or(answers.job_image),
            build,
            adopt: if let Latest::Names(digest) = latest { Some(digest) } else { None },
            trusted_root: sigstore.has(TRUSTED_ROOT),
            signing_config: sigstore.has(SIGNING_CONFIG),
        };
        let (pieces, source) = match origin {
            Some(origin) if !forge.reaches(home, &origin) => (None, Some(origin)),
            origin => (self.pieces.clone().or(origin), None),
        };
        let systems = self.systems(old)?;
        let project = Project::with_pieces(forge, home.clone(), image, systems, package, pieces, extras);
        let project = project.map_err(|why| {
            Error::request("`init` has no CI workflow for this project")
                .because(why)
                .hint("choose other options, or write your own CI jobs with `quorate push`, `attest`, `assemble` and `promote`")
        })?;
        Ok((project.with_tags(checkout.tags.clone()).with_source(source), latest))
    }

    /// The systems of each release.
    fn systems(&self, old: &[OldWorkflow]) -> Result<Vec<System>, Error> {
        let systems = members(&self.platform).into_iter().map(|AnyPlatform(platform)| {
            System::for_platform(&platform)
                .ok_or_else(|| Error::request(format!("no Nix system builds for {platform}")))
        });
        let systems = systems.collect::<Result<Vec<_>, _>>()?;
        if !systems.is_empty() {
            return Ok(systems);
        }
        let old = old.iter().map(|workflow| &workflow.systems).find(|systems| !systems.is_empty());
        Ok(old.cloned().unwrap_or_else(|| {
            ["x86_64-linux", "aarch64-linux"].iter().filter_map(|system| system.parse().ok()).collect()
        }))
    }
}

impl Detected {
    /// Whether the checkout describes how to build the image.
    fn has_build(&self) -> bool {
        self.checkout.package.is_some()
            || init::has_dockerfile(&self.checkout.top)
            || init::ko_build(&self.old).is_some()
    }
}

/// A command for one line of a workflow.
fn one_line(text: &str) -> Result<String, &'static str> {
    let is_one = !text.trim().is_empty() && !text.contains(char::is_control);
    if is_one { Ok(text.to_owned()) } else { Err("use one line; put longer commands into a script") }
}

/// The answers of the user, by option.
#[derive(Default)]
struct Answers {
    image: Option<Repository>,
    public_key: Option<PathBuf>,
    job_image: Option<Reference>,
    build: Option<String>,
}

/// The user, if the run has a terminal.
struct Prompt(Option<Printer>);

impl Prompt {
    /// Asks for the forge, if the other missing values can be asked for as well.
    async fn forge(&self, missing: &[Missing]) -> Result<Forge, Error> {
        match missing {
            [(option, about), ..] if self.0.is_some() && missing.len() <= MAX_QUESTIONS => {
                self.ask(option, about, str::parse).await
            }
            _ => Err(missing_options(missing)),
        }
    }

    /// Asks for the missing values. Without a terminal, or if there are too many, the error lists all of them.
    async fn answer_all(&self, missing: &[Missing], questions: usize) -> Result<Answers, Error> {
        let mut answers = Answers::default();
        if missing.is_empty() {
            return Ok(answers);
        }
        if self.0.is_none() || missing.len() > questions {
            return Err(missing_options(missing));
        }
        for (option, about) in missing {
            match *option {
                "--image" => answers.image = Some(self.ask(option, about, named::<Repository>).await?),
                "--job-image" => answers.job_image = Some(self.ask(option, about, named::<Reference>).await?),
                "--build" => answers.build = Some(self.ask(option, about, one_line).await?),
                _ => {
                    let file = |text: &str| {
                        let file = PathBuf::from(text);
                        public_key(&file).map(|_| file).map_err(|error| error.to_string())
                    };
                    answers.public_key = Some(self.ask(option, about, file).await?);
                }
            }
        }
        Ok(answers)
    }

    /// Asks until the answer is valid.
    async fn ask<T, E: Display>(
        &self,
        option: &str,
        about: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, Error> {
        let mut question = format!("{about}:");
        while let Some(answer) = self.answer(question).await? {
            match parse(&answer) {
                Ok(value) => return Ok(value),
                Err(why) => question = format!("{why}\n{about}:"),
            }
        }
        Err(Error::request(format!("`{option}` is missing")).hint(format!("the option sets {about}")))
    }

    /// The answer to a question, or `None` at the end of the input. The run can be interrupted while it waits.
    async fn answer(&self, question: String) -> Result<Option<String>, Error> {
        let Some(printer) = self.0 else { return Ok(None) };
        let answer = tokio::task::spawn_blocking(move || printer.ask(&question)).await;
        answer
            .map_err(std::io::Error::from)
            .flatten()
            .map_err(|error| Error::undecided("cannot read the answer").because(error))
    }
}

/// The error for options that must be given.
fn missing_options(missing: &[Missing]) -> Error {
    let options: Vec<String> = missing.iter().map(|(option, _)| format!("`{option}`")).collect();
    let lines: Vec<String> = missing.iter().map(|(option, about)| format!("\n  {option}: {about}")).collect();
    let verb = if missing.len() == 1 { "is" } else { "are" };
    let job_image = if missing.iter().any(|(option, _)| *option == "--job-image") { JOB_IMAGE } else { "" };
    Error::request(format!("{} {verb} missing", options.join(", ")))
        .hint(format!("add these options:{}{job_image}", lines.concat()))
}
