//! What one CI job builds and pushes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_diagnosis::shell::ShellWord;
use quorate_types::oci::reference::add_default_registry;
use quorate_types::oci::{NixSystem, Platform, Repository, Tag};

use super::description::find_description;
use super::file_line::FileLine;
use super::folder::{WorkingFolder, normalize_relative_path};
use super::old_build::{DockerfileBuild, ExistingBuild};
use super::step::OldStep;
use super::trigger::JobTrigger;
use super::variables::{
    JobVariables, SAMPLE_COMMIT, SAMPLE_DATE, SAMPLE_VERSION, UNKNOWN_TEXT, is_plain_constant,
};
use super::yaml::{YamlNode, contains_any_ignoring_case};

/// The tag in the outputs of docker/metadata-action, before the line of its step. The lines of its rules are listed instead of
/// the lines that use them.
pub(super) const METADATA_ACTION_TAG: &str = "from-metadata";
/// Further pushes, builds and platforms of a job are ignored.
pub(super) const MAX_FINDINGS: usize = 200;
/// Parts of the variables that have the absolute path of the checkout. Their value is `.`, for the paths of a build.
const CHECKOUT_VARIABLES: [&str; 3] = ["GITHUB_WORKSPACE", "github.workspace", "CI_PROJECT_DIR"];

/// The images that a job builds and pushes.
#[derive(Debug, Clone, Default)]
pub(crate) struct CiImageJob {
    /// The file whose events start the job. The job can be in a workflow that this file calls.
    pub(crate) workflow: String,
    pub(crate) trigger: JobTrigger,
    /// The jobs and workflows that must succeed first, and that neither build nor push images.
    pub(crate) awaited_jobs: Vec<(FileLine, String)>,
    pub(crate) pushes: Vec<ImagePush>,
    pub(crate) builds: Vec<(FileLine, ExistingBuild)>,
    /// The builds that may run in another folder than the top of the checkout.
    pub(crate) builds_in_folders: Vec<FileLine>,
    /// The platforms of the builds. `None` is a value that cannot be read.
    pub(crate) platforms: Vec<(FileLine, Option<Platform>)>,
    /// A step that runs a script or another tool, which probably pushes images.
    pub(crate) probable_push: Option<FileLine>,
    /// Whether the job runs its builds itself. Otherwise they are the builds of the jobs that it needs.
    pub(crate) runs_builds: bool,
    pub(crate) index_creation: Option<FileLine>,
    /// A line that suggests a build for ARM, although none was found.
    pub(crate) arm_mention: Option<FileLine>,
    pub(crate) steps: Vec<OldStep>,
    /// The description in a label or an annotation.
    pub(crate) description: Option<String>,
}

impl CiImageJob {
    pub(crate) fn trigger_line(&self) -> FileLine {
        FileLine { path: self.workflow.clone(), number: self.trigger.line }
    }

    pub(crate) fn runs_for_git_tags(&self) -> bool {
        self.trigger.git_tags.is_some()
    }

    /// The script that probably pushes, if no readable line does. It may ignore the tags of docker/metadata-action.
    pub(crate) fn find_pushing_script(&self) -> Option<&FileLine> {
        self.probable_push.as_ref().filter(|_| self.pushes.iter().all(|push| push.precedes_build))
    }

    /// Whether a push is that of the usual merge job, which computes its names from the output of docker/metadata-action.
    pub(crate) fn has_computed_names(&self, push: &ImagePush) -> bool {
        self.index_creation.is_some() && push.repository.is_none() && push.tag == PushedTagKind::Unknown
    }
}

/// A line that names an image to push.
#[derive(Debug, Clone)]
pub(crate) struct ImagePush {
    pub(crate) line: FileLine,
    pub(crate) repository: Option<Repository>,
    pub(crate) tag: PushedTagKind,
    /// Whether the line names the tags of a later build, as docker/metadata-action does.
    pub(crate) precedes_build: bool,
    /// The line of the docker/metadata-action that names this tag, or whose output this line pushes.
    pub(crate) metadata_line: Option<usize>,
    /// The build of the image, if that build pushes it, or has given it this name.
    pub(crate) build_line: Option<FileLine>,
}

/// The kind of a tag that a job pushes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PushedTagKind {
    Latest,
    /// The `latest` that docker/metadata-action adds to a version.
    ImplicitLatest,
    /// The first one, two or three `numbers` of a version, after the `prefix`.
    Version {
        prefix: String,
        numbers: usize,
    },
    /// A tag that only a run of the job would show.
    Unknown,
    /// Another tag that users may follow, such as `stable` or a branch.
    Named(String),
    /// A tag of one platform that users may follow, such as `latest-amd64`.
    OfPlatform(String),
    /// The tag of a commit or of a candidate.
    Other,
    /// The image is pushed by digest.
    Absent,
}

impl PushedTagKind {
    pub(super) fn classify(tag: &str) -> Self {
        let shorter = SAMPLE_VERSION.match_indices('.').map(|(at, _)| &SAMPLE_VERSION[..at]);
        let mut forms = shorter.chain([SAMPLE_VERSION]).zip(1..);
        match forms.find_map(|(version, numbers)| Some((tag.strip_suffix(version)?, numbers))) {
            Some((prefix, numbers)) if tag.parse::<Tag>().is_ok() => {
                Self::Version { prefix: prefix.to_owned(), numbers }
            }
            _ if tag == "latest" => Self::Latest,
            _ if tag.contains(UNKNOWN_TEXT)
                && tag.replace(UNKNOWN_TEXT, "").trim_matches(['v', '.']).is_empty() =>
            {
                Self::Unknown
            }
            _ if !is_followed_tag(tag) => Self::Other,
            _ if !tag.split('-').any(|part| NixSystem::from_any_name(part).is_ok()) => {
                Self::Named(to_tag_pattern(tag))
            }
            _ if tag.starts_with("git-") => Self::Other,
            _ => Self::OfPlatform(to_tag_pattern(tag)),
        }
    }

    pub(crate) fn as_named(&self) -> Option<&str> {
        if let Self::Named(tag) = self { Some(tag) } else { None }
    }
}

/// A tag with the placeholders of a policy instead of [`SAMPLE_VERSION`] and its numbers.
fn to_tag_pattern(tag: &str) -> String {
    let numbers = SAMPLE_VERSION.split('.').zip(["{major}", "{minor}"]);
    numbers.fold(tag.replace(SAMPLE_VERSION, "{version}"), |tag, (number, name)| tag.replace(number, name))
}

fn is_followed_tag(tag: &str) -> bool {
    let is_generated = tag.starts_with(METADATA_ACTION_TAG)
        || tag.contains(SAMPLE_COMMIT)
        || tag.split('-').any(|part| part == SAMPLE_DATE);
    !is_generated && tag.parse::<Tag>().is_ok()
}

/// The options of a Dockerfile build, as an action or a command has them.
#[derive(Default)]
pub(super) struct DockerfileOptions {
    pub(super) context: Option<String>,
    pub(super) file: Option<String>,
    pub(super) target: Option<String>,
    pub(super) build_arguments: Vec<String>,
    pub(super) labels: Vec<String>,
}

/// Reads the steps of one job. `actions.rs` and `commands.rs` have the steps that it knows.
pub(super) struct CiJobReader<'a> {
    pub(super) path: &'a str,
    pub(super) variables: JobVariables,
    pub(super) folder: WorkingFolder,
    /// The labels of the runner.
    pub(super) runner_labels: Vec<ShellWord>,
    /// Whether the job has a login of a registry.
    pub(super) has_login: bool,
    /// Whether a build of the job has a list of platforms.
    pub(super) lists_platforms: bool,
    /// A step that would push images if the job has a login.
    pub(super) publishing_step: Option<usize>,
    /// The tags of docker/metadata-action. They only count if a job of the workflow pushes.
    pub(super) planned_pushes: Vec<ImagePush>,
    /// The names that builds have given their images, each with the line of its build.
    built_images: BTreeMap<String, FileLine>,
    /// The repositories in these names, also in those whose tag is unknown, each with the lines of its builds.
    built_repositories: BTreeMap<String, BTreeSet<FileLine>>,
    /// The step that is being read.
    pub(super) step: OldStep,
    pub(super) job: CiImageJob,
}

impl<'a> CiJobReader<'a> {
    pub(super) fn new(path: &'a str, variables: JobVariables, trigger: JobTrigger) -> Self {
        let job = CiImageJob { trigger, ..CiImageJob::default() };
        Self {
            path,
            variables,
            folder: WorkingFolder::default(),
            runner_labels: Vec::new(),
            has_login: false,
            lists_platforms: false,
            publishing_step: None,
            planned_pushes: Vec::new(),
            built_images: BTreeMap::new(),
            built_repositories: BTreeMap::new(),
            step: OldStep::default(),
            job,
        }
    }

    pub(super) fn file_line(&self, number: usize) -> FileLine {
        FileLine { path: self.path.to_owned(), number }
    }

    /// Follows `cd` or `working-directory`.
    pub(super) fn enter_folder(&mut self, written: &str) {
        let is_from_top = CHECKOUT_VARIABLES.iter().any(|name| written.contains(name));
        let folder = match &self.variables.expand(written)[..] {
            [path] if !is_plain_constant(path) || path.starts_with(['/', '~', '-', '+']) => None,
            [path] if is_from_top => Some(normalize_relative_path(path)),
            [path] => Some(self.folder.resolve(path)),
            _ => None,
        };
        self.folder.change_to(folder);
    }

    /// Records the step that was just read. On GitLab, `node` is one script of the job.
    pub(super) fn finish_step(&mut self, node: &YamlNode) {
        let step = std::mem::take(&mut self.step).finish(self.file_line(node.line), node);
        if self.job.steps.len() < MAX_FINDINGS {
            self.job.steps.push(step);
        }

        if self.job.description.is_none() {
            let mut lines = node.scalars().into_iter().flat_map(YamlNode::lines);
            self.job.description = lines.find_map(|(_, text)| find_description(text));
        }
    }

    pub(super) fn finish(mut self) -> CiImageJob {
        if self.has_login && self.job.probable_push.is_none() {
            self.job.probable_push = self.publishing_step.map(|line| self.file_line(line));
        }
        if !self.job.runs_builds {
            self.job.steps.iter_mut().for_each(|step| step.checkout = None);
        }
        self.job
    }

    /// Records a list of images that the job pushes, such as `$IMAGE:latest`. A registry on the runner is for tests.
    pub(super) fn add_pushes(&mut self, line: usize, images: &str) {
        for image in self.variables.expand_list(images) {
            let image = image.strip_prefix("docker://").unwrap_or(&image);
            let name = image.split('@').next().unwrap_or(image);
            let (repository, tag) = match name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
                Some((repository, tag)) => (repository, PushedTagKind::classify(tag)),
                None if name != image => (name, PushedTagKind::Absent),
                None if name.ends_with(UNKNOWN_TEXT) => (name, PushedTagKind::Unknown),
                None => (name, PushedTagKind::Latest),
            };

            if !repository.starts_with("localhost") && self.job.pushes.len() < MAX_FINDINGS {
                let repository = parse_docker_repository(repository);
                self.job.pushes.push(ImagePush {
                    line: self.file_line(line),
                    repository,
                    tag,
                    precedes_build: false,
                    metadata_line: name
                        .rsplit_once(METADATA_ACTION_TAG)
                        .and_then(|(_, line)| line.parse().ok()),
                    build_line: self.find_build_of(image).cloned(),
                });
            }
        }
    }

    /// The build that has given its image this name, or else the only build that has named this repository.
    fn find_build_of(&self, image: &str) -> Option<&FileLine> {
        let in_repository = || {
            let lines = self.built_repositories.get(remove_tag(image))?;
            lines.first().filter(|_| lines.len() == 1)
        };
        self.built_images.get(&add_default_tag(image)).or_else(in_repository)
    }

    /// Records the names that the last build gives its image.
    pub(super) fn name_last_build(&mut self, names: &[ShellWord]) {
        let Some((line, _)) = self.job.builds.last().cloned() else { return };
        for names in names {
            self.name_built_image(&names.text, &line);
        }
    }

    /// Follows `docker tag`.
    pub(super) fn add_image_name(&mut self, source: &str, name: &str) {
        let sources = self.variables.expand(source);
        let line = sources.iter().find_map(|source| self.built_images.get(&add_default_tag(source)));
        if let Some(line) = line.cloned() {
            self.name_built_image(name, &line);
        }
    }

    /// Two names that are partly unknown may differ, so they identify no build.
    fn name_built_image(&mut self, names: &str, build_line: &FileLine) {
        for name in self.variables.expand_list(names) {
            let repository = remove_tag(&name);
            if !repository.contains(UNKNOWN_TEXT) && self.built_repositories.len() < MAX_FINDINGS {
                self.built_repositories.entry(repository.to_owned()).or_default().insert(build_line.clone());
            }
            if !name.contains(UNKNOWN_TEXT) && self.built_images.len() < MAX_FINDINGS {
                self.built_images.insert(add_default_tag(&name), build_line.clone());
            }
        }
    }

    /// Reads a command or an action. If it builds and pushes, it pushes its own build.
    pub(super) fn read_with_own_pushes(&mut self, read: impl FnOnce(&mut Self)) {
        let (build_count, push_count) = (self.job.builds.len(), self.job.pushes.len());
        read(self);

        if let Some((line, _)) = self.job.builds.get(build_count) {
            for push in self.job.pushes.iter_mut().skip(push_count) {
                push.build_line = Some(line.clone());
            }
        }
    }

    /// Records a build for a list of platforms. Without a list, the build is for the platform of the runner.
    pub(super) fn add_build(&mut self, line: usize, build: ExistingBuild, platforms: &[ShellWord]) {
        if self.job.builds.len() >= MAX_FINDINGS {
            return;
        }

        self.job.runs_builds = true;
        self.lists_platforms |= !platforms.is_empty();
        self.step.builds.push(build.clone());
        self.job.builds.push((self.file_line(line), build));
        if !self.folder.is_certainly_top() {
            self.job.builds_in_folders.push(self.file_line(line));
        }
        self.add_platforms(platforms);

        if platforms.is_empty() {
            let labels = self.runner_labels.iter().flat_map(|label| self.variables.expand_list(&label.text));
            let platforms = find_runner_platforms(&labels.take(MAX_FINDINGS).collect::<Vec<_>>());
            let line = self.file_line(self.runner_labels.first().map_or(line, |label| label.line));
            self.job.platforms.extend(platforms.into_iter().map(|platform| (line.clone(), platform)));
        }
    }

    pub(super) fn add_platforms(&mut self, lists: &[ShellWord]) {
        for list in lists {
            let names = self.variables.expand_list(&list.text);
            for name in names.iter().take(MAX_FINDINGS.saturating_sub(self.job.platforms.len())) {
                self.job.platforms.push((self.file_line(list.line), Platform::from_any_name(name).ok()));
            }
        }
    }

    /// Records a build by a tool whose own files name the platforms.
    pub(super) fn add_opaque_build(&mut self, line: usize, build: ExistingBuild) {
        self.add_build(line, build, &[ShellWord { line, text: UNKNOWN_TEXT.to_owned() }]);
    }

    pub(super) fn record_index_creation(&mut self, line: usize) {
        let line = self.file_line(line);
        self.job.index_creation.get_or_insert(line);
    }

    /// Records a step that runs code which is not searched. `description` has its name and its words.
    pub(super) fn add_opaque_step(&mut self, line: usize, description: &str) {
        if contains_any_ignoring_case(description, &["push", "publish", "release"]) {
            self.publishing_step.get_or_insert(line);
            if contains_any_ignoring_case(description, &["image", "docker", "container", "ghcr"]) {
                let line = self.file_line(line);
                self.job.probable_push.get_or_insert(line);
            }
        }
    }

    /// Records the builds of a step with a Dockerfile. A matrix can give it several files, contexts or stages.
    pub(super) fn add_dockerfile_builds(
        &mut self,
        line: usize,
        options: &DockerfileOptions,
        platforms: &[ShellWord],
    ) {
        // `None` if a value cannot be read. An option that is not given has one empty value.
        let read_values = |text: &Option<String>| {
            let values = self.variables.expand(text.as_deref().unwrap_or_default());
            values.iter().all(|value| value.is_empty() || is_plain_constant(value)).then_some(values)
        };
        let values = [&options.context, &options.file, &options.target].map(read_values);

        // If two options vary, it is not known which of their values belong together.
        let varying = values.iter().flatten().filter(|values| values.len() > 1).count();
        let is_folder_known = is_plain_constant(self.folder.path());
        let ([Some(contexts), Some(files), Some(targets)], 0 | 1, true) = (values, varying, is_folder_known)
        else {
            for argument in &options.build_arguments {
                let name = argument.split('=').next().unwrap_or_default();
                self.step.add_option(line, &format!("--build-arg {name}"), "");
            }
            return self.add_build(
                line,
                ExistingBuild::Other("a Dockerfile that depends on variables"),
                platforms,
            );
        };

        let mut arguments = DockerfileBuild::default();
        arguments.add_old_options("build-arg", &options.build_arguments, &self.variables);
        arguments.add_old_options("label", &options.labels, &self.variables);

        for context in &contexts {
            for file in &files {
                for target in &targets {
                    let file = if file.is_empty() { format!("{context}/Dockerfile") } else { file.clone() };
                    let [context, file] = [context, &file].map(|path| self.folder.resolve(path));
                    let target = Some(target.clone()).filter(|target| !target.is_empty());
                    let build = DockerfileBuild { context, file, target, ..arguments.clone() };
                    self.add_build(line, ExistingBuild::Dockerfile(build), platforms);
                }
            }
        }
    }
}

fn add_default_tag(image: &str) -> String {
    let has_tag = image.rsplit('/').next().is_some_and(|name| name.contains(':'));
    if has_tag { image.to_owned() } else { format!("{image}:latest") }
}

fn remove_tag(image: &str) -> &str {
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |(repository, _)| repository)
}

/// Parses a repository as docker does: `acme/app` is on Docker Hub.
pub(super) fn parse_docker_repository(name: &str) -> Option<Repository> {
    let name = name.to_ascii_lowercase();
    if name.contains('/') { add_default_registry(&name).parse().ok() } else { None }
}

/// The platforms of the runners with these labels. `None` if no label shows the platform.
fn find_runner_platforms(labels: &[String]) -> Vec<Option<Platform>> {
    let mut platforms: Vec<Option<Platform>> =
        labels.iter().filter_map(|label| find_platform_in_label(label)).map(Some).collect();
    if platforms.is_empty() || labels.iter().any(|label| label.contains(UNKNOWN_TEXT)) {
        platforms.push(None);
    }
    platforms
}

fn find_platform_in_label(label: &str) -> Option<Platform> {
    let label = label.to_ascii_lowercase();
    let is_arm = contains_any_ignoring_case(&label, &["arm64", "aarch64"])
        || label.split('-').any(|part| part == "arm");
    let is_amd =
        contains_any_ignoring_case(&label, &["amd64", "x86_64", "x64"]) || label.starts_with("ubuntu-");
    if !is_arm && !is_amd {
        return None;
    }

    let name = if is_arm { "arm64" } else { "amd64" };
    NixSystem::from_any_name(name).ok().map(|system| system.platform())
}
