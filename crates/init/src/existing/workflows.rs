//! Finds the jobs that push images in the workflows of GitHub, Forgejo and Gitea, and in the pipelines of GitLab.

use std::collections::{BTreeMap, BTreeSet};

use quorate_diagnosis::shell::ShellWord;

use super::file_line::FileLine;
use super::folder::WorkingFolder;
use super::job::{CiImageJob, CiJobReader, ImagePush, PushedTagKind};
use super::trigger::JobTrigger;
use super::variables::{JobVariables, SAMPLE_COMMIT, SAMPLE_DATE, SAMPLE_VERSION, UNKNOWN_TEXT};
use super::yaml::YamlNode;
use crate::{Forge, ForgeRepository, GitTagFormat, ReleaseBranch};

/// Further jobs of a file, and deeper calls of workflows or `extends`, are not searched.
const MAX_JOBS: usize = 100;
const MAX_CALL_DEPTH: usize = 3;
/// Words that suggest a build for ARM in addition to the platforms that were found.
const ARM_WORDS: [&str; 3] = ["arm64", "aarch64", "/arm"];
/// The stages of a GitLab pipeline that lists none.
const DEFAULT_STAGES: [&str; 3] = ["build", "test", "deploy"];
/// The least that a job of a workflow takes from the search budget.
const MIN_JOB_COST_BYTES: usize = 10_000;
/// Longer titles of steps and keys of a matrix are cut.
const MAX_NAME_CHARS: usize = 100;
/// Parts of the values with which a step can log in to a registry.
const LOGIN_VALUES: [&str; 5] =
    ["secrets.github_token", "github.token", "secrets.docker", "secrets.registry", "secrets.ghcr"];
const MAX_RUNNER_LABELS: usize = 10;
const MAX_MANUAL_INPUTS: usize = 25;
const MAX_EXTENDED_JOBS: usize = 4;
/// Environment variables have no prefix such as `matrix.`.
const NO_PREFIX: &str = "";
/// The scripts of GitLab are not steps with an `id`.
const NO_STEP_ID: &str = "";

/// The CI files of a project.
pub(super) struct WorkflowReader<'a> {
    pub(super) documents: &'a BTreeMap<&'a str, YamlNode>,
    pub(super) home: &'a ForgeRepository,
    /// The form of all git tags in the checkout.
    pub(super) tags: &'a GitTagFormat,
    /// Stands for the branch of a job that several branches can start.
    pub(super) default_branch: Option<&'a ReleaseBranch>,
    /// Has no values. The variables of each job are cloned from it, so all jobs share its search budget.
    pub(super) root_variables: JobVariables,
}

/// A job of a workflow, before it is known whether it belongs to a release.
struct WorkflowJob {
    /// Its own name, and those of the jobs that call its workflow.
    names: Vec<String>,
    needs: Vec<(FileLine, String)>,
    planned_pushes: Vec<ImagePush>,
    job: CiImageJob,
}

/// The place of a job in a pipeline of GitLab.
struct StagedJob {
    name: YamlNode,
    position: Option<usize>,
    has_artifacts: bool,
    has_needs: bool,
}

impl WorkflowReader<'_> {
    /// The jobs that push images when the events of a file start it.
    pub(super) fn find_pushing_jobs(&self, path: &str, document: &YamlNode) -> Vec<CiImageJob> {
        let is_gitlab_pipeline = !path.contains("/workflows/");
        if is_gitlab_pipeline {
            return select_pushing_jobs(self.read_gitlab_pipeline(path, document));
        }

        let on = document.get("on");
        let mut events: Vec<&str> = on.entries().iter().map(|(event, _)| event.text()).collect();
        events.extend(on.items().iter().map(YamlNode::text).filter(|event| !event.is_empty()));

        let is_called =
            || self.documents.values().any(|other| other.get("jobs").mentions_any(&[&format!("./{path}")]));
        let is_for_pull_requests =
            |event: &&str| event.starts_with("pull_request") || *event == "merge_group";
        if events.iter().all(|event| is_for_pull_requests(event) || *event == "workflow_call" && is_called())
        {
            return Vec::new();
        }

        let trigger = JobTrigger::of_workflow(&on, &events);
        let mut variables = self.predefined_variables(&trigger);
        set_input_defaults(&mut variables, &on.get("workflow_dispatch"));
        if events.len() > 1 {
            let inputs = on.get("workflow_dispatch").get("inputs");
            let names = inputs.entries().into_iter().take(MAX_MANUAL_INPUTS);
            variables.manual_inputs = names.map(|(name, _)| format!("inputs.{}", name.text())).collect();
        }
        set_input_defaults(&mut variables, &on.get("workflow_call"));

        let mut jobs = select_pushing_jobs(self.read_workflow(path, document, variables, &trigger, 0));
        let earlier_workflows = list_names(path, &on.get("workflow_run").get("workflows"));
        for job in &mut jobs {
            job.awaited_jobs.extend(earlier_workflows.iter().cloned());
        }
        jobs
    }

    /// The variables that the forges set.
    fn predefined_variables(&self, trigger: &JobTrigger) -> JobVariables {
        let tags = trigger.git_tags.as_ref().map(|trigger| self.tags.for_trigger(trigger));
        let git_tag = tags.as_ref().unwrap_or(self.tags).format_tag(SAMPLE_VERSION);
        let path = self.home.path();
        let (owner, name) = path.rsplit_once('/').unwrap_or(("", path));
        let branch =
            &trigger.branch.as_ref().or(self.default_branch).map_or("main".to_owned(), ToString::to_string);
        let (kind, ref_name) = if tags.is_some() { ("tags", &git_tag) } else { ("heads", branch) };
        let git_ref = format!("refs/{kind}/{ref_name}");
        let gitlab_image = Forge::GitLab
            .default_image_repository(self.home)
            .unwrap_or_else(|| format!("{UNKNOWN_TEXT}/app"));

        let mut variables = self.root_variables.clone();
        for (names, value) in [
            ("github.repository gitea.repository forge.repository GITHUB_REPOSITORY CI_PROJECT_PATH", path),
            (
                "github.repository_owner gitea.repository_owner GITHUB_REPOSITORY_OWNER CI_PROJECT_NAMESPACE",
                owner,
            ),
            ("github.event.repository.name CI_PROJECT_NAME", name),
            ("github.ref gitea.ref forge.ref GITHUB_REF", &git_ref),
            ("github.ref_name gitea.ref_name forge.ref_name GITHUB_REF_NAME CI_COMMIT_REF_NAME", ref_name),
            ("github.event.release.tag_name CI_COMMIT_TAG", &git_tag),
            ("github.sha gitea.sha forge.sha GITHUB_SHA CI_COMMIT_SHA CI_COMMIT_SHORT_SHA", SAMPLE_COMMIT),
            ("github.run_id github.run_number GITHUB_RUN_ID GITHUB_RUN_NUMBER CI_PIPELINE_ID", SAMPLE_COMMIT),
            ("github.head_ref CI_COMMIT_BRANCH CI_COMMIT_REF_SLUG CI_DEFAULT_BRANCH", branch),
            ("github.workspace GITHUB_WORKSPACE CI_PROJECT_DIR PWD", "."),
            ("CI_REGISTRY_IMAGE", &gitlab_image),
            ("github.event.repository.html_url CI_PROJECT_URL", self.home.url()),
            ("github.event.head_commit.timestamp CI_COMMIT_TIMESTAMP CI_JOB_STARTED_AT", SAMPLE_DATE),
        ] {
            for name in names.split(' ') {
                variables.set(name, vec![value.to_owned()]);
            }
        }

        variables
    }

    /// Reads the jobs of a workflow, and of the project's workflows that it calls.
    fn read_workflow(
        &self,
        path: &str,
        document: &YamlNode,
        mut variables: JobVariables,
        trigger: &JobTrigger,
        depth: usize,
    ) -> Vec<WorkflowJob> {
        set_variables(&mut variables, NO_PREFIX, &document.get("env"));

        let mut found = Vec::new();
        for (name, job) in document.get("jobs").entries().into_iter().take(MAX_JOBS) {
            if is_only_for_pull_requests(job) {
                continue;
            }

            let is_within_budget =
                variables.spend_search_budget(job.expanded_bytes().max(MIN_JOB_COST_BYTES));
            if !is_within_budget {
                continue;
            }

            let trigger = trigger.with_condition(job.get("if").text());
            let mut reader = CiJobReader::new(path, variables.clone(), trigger.clone());
            set_matrix_variables(&mut reader.variables, "matrix.", &job.get("strategy").get("matrix"));
            set_variables(&mut reader.variables, NO_PREFIX, &job.get("env"));

            let uses = job.get("uses");
            if let Some((called_path, called)) =
                self.documents.get_key_value(uses.text().trim_start_matches("./"))
            {
                set_input_defaults(&mut reader.variables, &called.get("on").get("workflow_call"));
                set_variables(&mut reader.variables, "inputs.", &job.get("with"));
                if depth < MAX_CALL_DEPTH {
                    let needs = list_names(path, &job.get("needs"));
                    for mut inner in
                        self.read_workflow(called_path, called, reader.variables, &trigger, depth + 1)
                    {
                        inner.names.push(name.text().to_owned());
                        inner.needs.extend(needs.iter().cloned());
                        found.push(inner);
                    }
                }
                continue;
            }

            read_steps(&mut reader, name.text(), job, document);
            for (output, value) in job.get("outputs").entries() {
                let output = format!("needs.{}.outputs.{}", name.text(), output.text());
                variables.set(&output, reader.variables.expand(value.text()));
            }
            found.push(finish_job(reader, name, job));
        }

        found
    }

    fn read_gitlab_pipeline(&self, path: &str, document: &YamlNode) -> Vec<WorkflowJob> {
        let mut found = Vec::new();
        let mut stages = Vec::new();
        let inherited = [document.clone(), document.get("default")];
        let jobs = document.entries().into_iter().filter(|(name, _)| !name.text().starts_with('.'));
        for (name, job) in jobs.take(MAX_JOBS) {
            let definitions = collect_extended_jobs(document, job, 0);
            // The last definition wins: a job overrides those that it extends.
            let get = |key: &str| {
                definitions
                    .iter()
                    .map(|definition| definition.get(key))
                    .rfind(YamlNode::exists)
                    .unwrap_or_default()
            };

            let only = get("only");
            let rules = get("rules");
            let is_for_merge_requests =
                only.exists() && only.items().iter().all(|item| item.text() == "merge_requests");
            if is_for_merge_requests {
                continue;
            }

            let get_inherited = |key: &str| {
                let scripts = inherited.iter().map(|scope| scope.get(key)).chain([get(key)]);
                scripts.filter(|_| get("script").exists()).rfind(YamlNode::exists).unwrap_or_default()
            };
            let all_scripts = [get_inherited("before_script"), get("script"), get_inherited("after_script")];

            let job_bytes: usize = definitions.iter().chain(&all_scripts).map(YamlNode::expanded_bytes).sum();
            let is_within_budget = self.root_variables.spend_search_budget(job_bytes);
            if !is_within_budget {
                continue;
            }

            let trigger = JobTrigger::of_gitlab_job(name, &only, &rules);
            let mut reader = CiJobReader::new(path, self.predefined_variables(&trigger), trigger);
            for definition in std::iter::once(document).chain(&definitions) {
                set_variables(&mut reader.variables, NO_PREFIX, &definition.get("variables"));
            }
            for combination in get("parallel").get("matrix").items() {
                set_matrix_variables(&mut reader.variables, NO_PREFIX, combination);
            }

            reader.runner_labels = collect_runner_labels(&get("tags"));
            if reader.runner_labels.is_empty() && self.home.host() == "gitlab.com" {
                reader
                    .runner_labels
                    .push(ShellWord { line: name.line, text: "saas-linux-small-amd64".to_owned() });
            }

            for scripts in all_scripts {
                for script in scripts.scalars() {
                    reader.read_script(script.text(), script.line, NO_STEP_ID, name.text());
                    reader.finish_step(script);
                }
            }
            found.push(finish_job(reader, name, job));
            stages.push(StagedJob {
                name: name.clone(),
                position: find_stage_position(document, &get("stage")),
                has_artifacts: get("artifacts").get("paths").exists(),
                has_needs: get("needs").exists(),
            });
        }

        // Without `needs`, a job gets the artifacts of all earlier stages.
        for (job, own) in found.iter_mut().zip(&stages).filter(|(_, own)| !own.has_needs) {
            let earlier = stages.iter().filter(|other| other.has_artifacts && other.position < own.position);
            job.needs.extend(earlier.flat_map(|other| list_names(path, &other.name)));
        }
        found
    }
}

/// `None` for the stage `.pre`, which precedes all others.
fn find_stage_position(pipeline: &YamlNode, stage: &YamlNode) -> Option<usize> {
    let name = if stage.exists() { stage.text() } else { "test" };
    let stages = pipeline.get("stages");
    if stages.exists() {
        stages.items().iter().take(MAX_JOBS).position(|listed| listed.text() == name)
    } else {
        DEFAULT_STAGES.iter().position(|listed| *listed == name)
    }
}

fn read_steps(reader: &mut CiJobReader<'_>, name: &str, job: &YamlNode, workflow: &YamlNode) {
    reader.runner_labels = collect_runner_labels(&job.get("runs-on"));
    reader.has_login = job.get("permissions").get("packages").text() == "write";
    if job.get("uses").exists() {
        reader.read_action(job);
        reader.finish_step(job);
    }

    let job_condition = job.get("if");
    for step in job.get("steps").items().iter().filter(|step| !is_only_for_pull_requests(step)) {
        set_variables(&mut reader.variables, NO_PREFIX, &step.get("env"));
        let script = step.get("run");
        let title = step.get("name");
        if script.exists() {
            let title = if title.exists() { title.text() } else { name };
            let mut title: String = title.chars().take(MAX_NAME_CHARS).collect();
            // A script that gets a login can push, although its name only mentions a build.
            if step.get("env").mentions_any(&LOGIN_VALUES) {
                title.push_str(" push");
            }

            let scopes = [step.clone(), job.get("defaults").get("run"), workflow.get("defaults").get("run")];
            if let Some(folder) =
                scopes.iter().map(|scope| scope.get("working-directory")).find(YamlNode::exists)
            {
                reader.step.add_option(folder.line, "working-directory", folder.text());
                reader.enter_folder(folder.text());
            }

            reader.read_script(script.text(), script.line, step.get("id").text(), &title);
            reader.folder = WorkingFolder::default();
        } else {
            reader.read_with_own_pushes(|reader| reader.read_action(step));
        }

        for condition in [&job_condition, &step.get("if")].into_iter().filter(|condition| condition.exists())
        {
            reader.step.add_option(condition.line, "if", condition.text());
        }
        reader.step.add_unused_variables(step);
        reader.finish_step(step);
    }
}

fn finish_job(mut reader: CiJobReader<'_>, name: &YamlNode, job: &YamlNode) -> WorkflowJob {
    let mut platforms = reader.job.platforms.iter().filter_map(|(_, platform)| platform.as_ref());
    let builds_for_arm = platforms.any(|platform| platform.architecture().starts_with("arm"));
    // Many jobs set up an emulator although their build lists only one platform.
    let suggests_arm = |scalar: &&YamlNode| {
        scalar.mentions_any(&ARM_WORDS) || !reader.lists_platforms && scalar.mentions_any(&["qemu"])
    };
    if !builds_for_arm && let Some(scalar) = job.scalars().into_iter().find(suggests_arm) {
        reader.job.arm_mention = Some(reader.file_line(scalar.line));
    }

    let needs = list_names(reader.path, &job.get("needs"));
    let planned_pushes = std::mem::take(&mut reader.planned_pushes);
    WorkflowJob { names: vec![name.text().to_owned()], needs, planned_pushes, job: reader.finish() }
}

/// The jobs or workflows in a list such as `needs`, each with its line. GitLab also has `{ job: NAME }`.
fn list_names(path: &str, list: &YamlNode) -> Vec<(FileLine, String)> {
    let to_entry = |item: &YamlNode| {
        let name = format!("{}{}", item.text(), item.get("job").text());
        let line = FileLine { path: path.to_owned(), number: item.line };
        (!name.is_empty()).then(|| (line, name.chars().take(MAX_NAME_CHARS).collect()))
    };
    list.items().iter().take(MAX_JOBS).filter_map(to_entry).collect()
}

/// Keeps the jobs that push. Other jobs only test, unless they build or name the images for a job that pushes.
fn select_pushing_jobs(jobs: Vec<WorkflowJob>) -> Vec<CiImageJob> {
    let (mut pushing, others): (Vec<WorkflowJob>, Vec<WorkflowJob>) =
        jobs.into_iter().partition(|found| !found.job.pushes.is_empty() || found.job.probable_push.is_some());
    let has_builds = pushing.iter().any(|found| !found.job.builds.is_empty());

    // The new jobs replace those that push, and those that only build or name the images for them.
    let is_replaced = |other: &&WorkflowJob| {
        !other.planned_pushes.is_empty() || !has_builds && !other.job.builds.is_empty()
    };
    let replaced = pushing.iter().chain(others.iter().filter(is_replaced));
    let replaced: BTreeSet<String> = replaced.flat_map(|found| found.names.clone()).collect();

    for WorkflowJob { needs, planned_pushes, job, .. } in &mut pushing {
        // A job that pushes only by digest uses docker/metadata-action for labels.
        let uses_tags =
            job.probable_push.is_some() || job.pushes.iter().any(|push| push.tag != PushedTagKind::Absent);
        job.awaited_jobs = needs.iter().filter(|(_, name)| !replaced.contains(name)).cloned().collect();
        for needed in others.iter().filter(|other| needs.iter().any(|(_, name)| other.names.contains(name))) {
            if is_replaced(&needed) {
                job.steps.extend(needed.job.steps.iter().cloned());
                job.awaited_jobs
                    .extend(needed.needs.iter().filter(|(_, name)| !replaced.contains(name)).cloned());
            }
            planned_pushes.extend(needed.planned_pushes.iter().cloned());
            if !has_builds {
                job.builds.extend(needed.job.builds.iter().cloned());
                job.builds_in_folders.extend(needed.job.builds_in_folders.iter().cloned());
                job.platforms.extend(needed.job.platforms.iter().cloned());
            }
        }

        if uses_tags {
            job.pushes.append(planned_pushes);
        }
    }

    pushing.into_iter().take(MAX_JOBS).map(|found| found.job).collect()
}

/// Whether a job or a step only runs for pull requests.
fn is_only_for_pull_requests(node: &YamlNode) -> bool {
    let condition = node.get("if").text().replace(' ', "");
    condition.contains("event_name=='pull_request") && !condition.contains("||") && !condition.contains("!(")
}

fn collect_runner_labels(labels: &YamlNode) -> Vec<ShellWord> {
    let labels = labels.scalars().into_iter().take(MAX_RUNNER_LABELS);
    labels.map(|label| ShellWord { line: label.line, text: label.text().to_owned() }).collect()
}

/// A job of GitLab, after the jobs that it extends.
fn collect_extended_jobs(document: &YamlNode, job: &YamlNode, depth: usize) -> Vec<YamlNode> {
    let extends = job.get("extends");
    let parents = extends.items().iter().take(if depth < MAX_CALL_DEPTH { MAX_EXTENDED_JOBS } else { 0 });
    let parents =
        parents.flat_map(|parent| collect_extended_jobs(document, &document.get(parent.text()), depth + 1));
    parents.chain([job.clone()]).collect()
}

fn set_variables(variables: &mut JobVariables, prefix: &str, entries: &YamlNode) {
    for (name, value) in entries.entries() {
        // GitLab also has `NAME: { value: …, description: … }`.
        let text = format!("{}{}", value.text(), value.get("value").text());
        variables.set(&format!("{prefix}{}", name.text()), variables.expand(&text));
    }
}

fn set_input_defaults(variables: &mut JobVariables, event: &YamlNode) {
    for (name, input) in event.get("inputs").entries() {
        let default = input.get("default");
        if !default.text().is_empty() {
            variables.set(&format!("inputs.{}", name.text()), variables.expand(default.text()));
        }
    }
}

/// Gives each variable of a matrix all its values.
fn set_matrix_variables(variables: &mut JobVariables, prefix: &str, matrix: &YamlNode) {
    for (key, values) in matrix.entries().into_iter().filter(|(key, _)| key.text() != "exclude") {
        let name = format!("{prefix}{}", key.text().chars().take(MAX_NAME_CHARS).collect::<String>());
        for value in values.items() {
            if key.text() == "include" {
                set_matrix_variables(variables, prefix, value);
            } else if value.entries().is_empty() {
                // An expression gives a list in JSON.
                let is_list = value.mentions_any(&["fromjson"]);
                let text = value.text();
                variables.add_values(
                    &name,
                    if is_list { variables.expand_list(text) } else { variables.expand(text) },
                );
            } else {
                set_matrix_variables(variables, &format!("{name}."), value);
            }
        }
    }
}
