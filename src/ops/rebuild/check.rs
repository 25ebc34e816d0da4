//! `rebuild --check`: builds the user's checkout twice, compares the images, and finds the inputs that will drift.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::{SignedDuration, Timestamp};
use quorate_clients::registry::{Access, Registry};
use quorate_diagnosis::shell::split_commands;
use quorate_diagnosis::{
    BuildSources, DriftContext, PathSelection, check_shadow_day, find_drifting_inputs, find_own_layers,
};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_rebuild::build_order::{BuildAttempt, BuildOrder};
use quorate_rebuild::committed_files::{list_tracked_files, read_committed_file};
use quorate_rebuild::disk_space::RemovableFiles;
use quorate_rebuild::machine::{BuildMachine, BuildRecipe};
use quorate_rebuild::mirror::{GitMirror, GitRef};
use quorate_rebuild::nix::LocationEffect;
use quorate_rebuild::output::BuildFolder;
use quorate_rebuild::sandbox::BuildConditions;
use quorate_report::rebuild_check::{CheckReport, FileWarning};
use quorate_storage::build_output::BuildOutput;
use quorate_system::messages::Messages;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, NixSystem, Reference};

use crate::ops::compare::open_built_image;
use crate::ops::difference::{ComparedImage, ImageComparison};

/// The script that `init` writes.
pub(crate) const BUILD_SCRIPT: &str = "build-image";
/// The folder of the two builds. Each check replaces those of the last one.
const CHECK_BUILD_ID: &str = "last";
/// The second build starts at least this long after the first. Times in zip files have steps of two seconds.
const BUILD_INTERVAL: Duration = Duration::from_secs(2);
/// After this time, a warning is printed without the digest of its base image.
const DIGEST_LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
const DOCKERFILE_NAMES: [&str; 4] = ["Dockerfile*", "Containerfile*", "*.Dockerfile", "*.dockerfile"];
/// The other files that can have a fix.
const BUILD_FILE_NAMES: [&str; 4] = ["pom.xml", "build.gradle*", "Makefile", "*.dockerignore"];
const LOCK_FILE_NAMES: [&str; 4] = ["Cargo.lock", "package-lock.json", "pnpm-lock.yaml", "yarn.lock"];
/// The most files of each kind that are read.
const MAX_READ_FILES: usize = 20;

/// One run of `rebuild --check`.
pub(crate) struct CheckoutCheck<'a> {
    pub(crate) machine: &'a BuildMachine,
    /// The repository of the checkout, and its commit.
    pub(crate) mirror: &'a GitMirror,
    pub(crate) head: &'a GitRef,
    pub(crate) system: NixSystem,
    /// The folder for both builds. It keeps images that differ.
    pub(crate) builds: &'a Path,
    pub(crate) registry: &'a Registry,
    /// The time limit for the requests of one step.
    pub(crate) timeout: Duration,
    pub(crate) started_at: Timestamp,
    pub(crate) messages: &'a dyn Messages,
}

impl CheckoutCheck<'_> {
    pub(crate) async fn run(&self) -> Result<CheckReport, Error> {
        self.machine.check(self.messages).await?;
        self.machine.prepare(self.messages)?;
        let folders = [1, 2].map(|number| BuildFolder::new(self.builds, CHECK_BUILD_ID, number));
        self.machine.remove_folder(&self.builds.join(CHECK_BUILD_ID), self.messages).await?;
        let (sources, warnings) = self.read_sources().await?;

        let interval = tokio::time::sleep(BUILD_INTERVAL);
        self.build(&folders[0], BuildAttempt::First, BuildConditions::Usual).await?;
        interval.await;
        let effect = self.build(&folders[1], BuildAttempt::Second, BuildConditions::Varied).await?;

        let registry = self.registry.with_deadline(self.timeout);
        let open = async |folder: &BuildFolder| {
            open_built_image(&registry, &BuildOutput::Path(folder.image_path()), self.system).await
        };
        let first = open(&folders[0]).await?;
        let second = open(&folders[1]).await?;
        let is_same = first.config.digest == second.config.digest;
        if !is_same && let Some(effect) = effect {
            return Err(effect.to_error(ErrorKind::Request, "the two builds cannot be compared"));
        }

        self.messages.progress("comparing the images");
        let ImageComparison { mut causes, is_built_by_nix, .. } =
            first.compare_with(&registry, &second, 1).await?;
        sources.skip_applied_fixes(&mut causes);

        let warnings = self.find_drift(&registry, &first, warnings).await?;
        if is_same {
            self.machine.remove_folder(&self.builds.join(CHECK_BUILD_ID), self.messages).await?;
        }

        let images = folders.iter().map(BuildFolder::image_path).filter(|image| image.exists()).collect();
        let commit = self.head.commit.clone();
        let platform = self.system.platform();
        Ok(CheckReport { commit, platform, is_built_by_nix, is_same, causes, warnings, images })
    }

    async fn build(
        &self,
        folder: &BuildFolder,
        attempt: BuildAttempt,
        conditions: BuildConditions,
    ) -> Result<Option<LocationEffect>, Error> {
        self.free_space().await;
        self.machine.require_space_to_start(self.builds)?;
        let number = if attempt == BuildAttempt::First { 1 } else { 2 };
        self.messages.progress(&format!("build {number} of 2; its log is {}", folder.log_path().display()));

        let GitRef { name: git_ref, commit, committer_time, .. } = self.head;
        // With an earlier day as the epoch, the image shows each step that writes the current day instead.
        let committer_time = self.yesterday().as_second().unsigned_abs().min(*committer_time);
        let Self { mirror, system, .. } = *self;
        let order =
            BuildOrder { mirror, git_ref, commit, committer_time, system, job: None, attempt, conditions };

        let built = self.machine.build(&order, folder, self.messages).await;
        self.free_space().await;
        let effect = built.inspect_err(|_| {
            folder.last_log_lines().iter().for_each(|line| self.messages.progress(&format!("| {line}")));
        })?;
        folder.read_result(&self.registry.with_deadline(self.timeout), system, &[]).await?;
        Ok(effect)
    }

    /// Only the Nix store can shrink, because a check keeps no earlier builds.
    async fn free_space(&self) {
        self.machine.free_space(&RemovableFiles::default(), self.messages).await;
    }

    fn yesterday(&self) -> Timestamp {
        self.started_at.saturating_sub(SignedDuration::from_hours(24)).unwrap_or_default()
    }

    /// The files of the build, and the warnings about the Dockerfiles among them.
    async fn read_sources(&self) -> Result<(BuildSources, Vec<FileWarning>), Error> {
        let BuildRecipe::Command(command) = &self.machine.recipe else { return Ok(Default::default()) };
        let script = append_build_script(command).await?;
        let words = split_words(&script);
        let target =
            words.windows(2).find(|pair| matches!(&*pair[0], "target" | "--target")).map(|pair| &*pair[1]);
        let mut files = read_dependency_files().await?;
        let build_requirements =
            files.remove("pyproject.toml").and_then(|text| list_build_requirements(&text));
        let build_requirements = build_requirements.unwrap_or_default();
        let context = DriftContext { files, build_requirements, target, snapshot_day: self.yesterday() };

        let mut dockerfiles = Vec::new();
        let mut warnings = Vec::new();
        for path in find_dockerfiles(&words).await? {
            let dockerfile = read_committed_file(&path).await?.unwrap_or_default();
            let found = find_drifting_inputs(&dockerfile, &context).into_iter();
            warnings.extend(found.map(|warning| FileWarning { file: Some(path.clone()), warning }));
            dockerfiles.push(dockerfile);
        }

        let other_files =
            read_optional_files(&BUILD_FILE_NAMES).await?.into_iter().map(|(_, text)| text).collect();
        Ok((BuildSources { dockerfiles, script, other_files }, warnings))
    }

    /// Completes the `warnings` about the Dockerfiles, and adds those about the image of the first build.
    async fn find_drift(
        &self,
        registry: &Registry,
        image: &ComparedImage,
        mut warnings: Vec<FileWarning>,
    ) -> Result<Vec<FileWarning>, Error> {
        if !matches!(self.machine.recipe, BuildRecipe::Command(_)) {
            return Ok(warnings);
        }

        let layers =
            image.list_layers(registry, find_own_layers(image.as_built()), PathSelection::of_shadow_file());
        let late_day = layers
            .await?
            .and_then(|layers| check_shadow_day(&layers, self.yesterday().as_second().unsigned_abs()));
        if let Some(warning) = late_day
            && warnings.iter().all(|known| known.warning.code != warning.code)
        {
            warnings.push(FileWarning { file: None, warning });
        }

        // With `--network`, the build has just contacted the same registries.
        if self.machine.sandbox.as_ref().is_some_and(|sandbox| sandbox.network) {
            join_all(warnings.iter_mut().map(|warning| add_current_digest(registry, warning))).await;
        }
        Ok(warnings)
    }
}

/// A build command, and in the next lines its script.
async fn append_build_script(command: &str) -> Result<String, Error> {
    let script = match split_words(command).iter().find(|word| word.starts_with(BUILD_SCRIPT)) {
        Some(path) => read_committed_file(path).await?,
        None => None,
    };
    Ok(format!("{command}\n{}", script.unwrap_or_default()))
}

/// `NAME=VALUE` gives two words.
fn split_words(script: &str) -> Vec<String> {
    let words = split_commands(script, 1).concat();
    words
        .iter()
        .flat_map(|word| word.text.splitn(2, '='))
        .map(|word| word.trim_start_matches("./").to_owned())
        .collect()
}

/// The Dockerfiles among the `words` of a build. If there is none, all Dockerfiles.
async fn find_dockerfiles(words: &[String]) -> Result<Vec<String>, Error> {
    let mut paths = list_tracked_files(&DOCKERFILE_NAMES).await?;
    paths.retain(|path| !path.ends_with(".dockerignore"));
    if paths.iter().any(|path| words.contains(path)) {
        paths.retain(|path| words.contains(path));
    }
    paths.truncate(MAX_READ_FILES);
    Ok(paths)
}

/// The files that fix the versions of packages, by their names. The content of a lock file is not needed.
async fn read_dependency_files() -> Result<BTreeMap<String, String>, Error> {
    let name_of = |path: &str| path.rsplit('/').next().unwrap_or(path).to_owned();
    let lock_files = list_tracked_files(&LOCK_FILE_NAMES).await?;
    let mut files: BTreeMap<_, _> = lock_files.iter().map(|path| (name_of(path), String::new())).collect();

    let mut requirements = list_tracked_files(&["*requirements*.txt", "requirements/*.txt"]).await?;
    // Of several files with one name, the one with the shortest path counts.
    requirements.sort_by_key(String::len);
    for path in requirements.iter().take(MAX_READ_FILES) {
        let content = read_committed_file(path).await?.unwrap_or_default();
        files.entry(name_of(path)).or_insert(content);
    }

    for pattern in ["pom.xml", "pyproject.toml"] {
        let topmost = read_optional_files(&[pattern]).await?.into_iter().next();
        files.extend(topmost.map(|(path, content)| (name_of(&path), content)));
    }
    Ok(files)
}

/// The paths and contents of files, the shortest path first. They only refine the advice, and the build may not use
/// them, so a file that cannot be read does not fail the check.
async fn read_optional_files(patterns: &[&str]) -> Result<Vec<(String, String)>, Error> {
    let mut paths = list_tracked_files(patterns).await?;
    paths.sort_by_key(String::len);

    let mut files = Vec::new();
    for path in paths.into_iter().take(MAX_READ_FILES) {
        if let Ok(Some(content)) = read_committed_file(&path).await {
            files.push((path, content));
        }
    }
    Ok(files)
}

fn list_build_requirements(pyproject: &str) -> Option<Vec<String>> {
    let document: toml::Table = toml::from_str(pyproject).ok()?;
    document.get("build-system")?.get("requires")?.clone().try_into().ok()
}

/// Completes the fix for a base image. After an error, the report names the command that prints the digest.
async fn add_current_digest(registry: &Registry, FileWarning { warning, .. }: &mut FileWarning) {
    let Some(image) = warning.unpinned_image.as_ref().and_then(|name| name.parse::<Reference>().ok()) else {
        return;
    };

    let lookup = async {
        registry.announce_access(&image.repository, Access::Pull)?;
        fetch_required_manifest(registry, &image).await
    };
    if let Ok(Ok(manifest)) = tokio::time::timeout(DIGEST_LOOKUP_TIMEOUT, lookup).await {
        warning.insert_digest(Digest::of(&manifest.bytes));
    }
}
