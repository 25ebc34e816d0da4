//! Generates the release workflows, which docs/reference/actions.md and docs/guides/other-ci.md describe.

use quorate_types::oci::NixSystem;
use quorate_verify::policy::TransparencyLevel;

use crate::existing::DESCRIPTION_KEY;
use crate::forge::{GITHUB_REGISTRY, GITLAB_REGISTRY};
use crate::template::{TemplateValues, quote_yaml};
use crate::{CiSecret, ExistingWorkflows, Forge, ProjectSettings};

const GITHUB_TEMPLATE: &str = include_str!("templates/github.yml");
const GITLAB_TEMPLATE: &str = include_str!("templates/gitlab.yml");
const FORGEJO_TEMPLATE: &str = include_str!("templates/forgejo.yml");

/// The workflow of quorate that builds and signs on GitHub, and its copy in a project.
pub(super) const IMAGES_WORKFLOW_PATH: &str = ".github/workflows/images.yml";
pub(super) const COPIED_IMAGES_WORKFLOW_PATH: &str = ".github/workflows/quorate-images.yml";

/// The default systems of `images.yml`.
pub(super) const DEFAULT_SYSTEMS: [&str; 2] = ["x86_64-linux", "aarch64-linux"];

pub(super) fn generate_release_workflow(project: &ProjectSettings) -> String {
    match project.forge {
        Forge::GitHub => generate_github_workflow(project),
        Forge::GitLab => generate_gitlab_pipeline(project),
        Forge::Forgejo | Forge::Gitea => generate_forgejo_workflow(project),
    }
}

/// The secrets that the jobs need, with descriptions. The registries of GitHub and GitLab accept the job's
/// own login.
pub fn list_required_secrets(project: &ProjectSettings) -> Vec<(CiSecret, &'static str)> {
    let key = project.key.as_ref().map(|_| match project.forge {
        Forge::GitLab => "BUILDER_KEY (the private key after `base64 -w0`; masked, protected, with the environment scope `quorate`)",
        _ => "BUILDER_KEY (the private key)",
    });
    let key = key.map(|description| (CiSecret::BuilderKey, description));

    let login: &[(CiSecret, &str)] = match project.forge {
        Forge::GitHub if project.image.host() != GITHUB_REGISTRY => &[
            (CiSecret::RegistryUsername, "REGISTRY_USERNAME"),
            (CiSecret::RegistryPassword, "REGISTRY_PASSWORD"),
        ],
        Forge::GitLab
            if project.repository.host() == "gitlab.com" && project.image.host() != GITLAB_REGISTRY =>
        {
            &[(
                CiSecret::DockerAuthConfig,
                "DOCKER_AUTH_CONFIG (a login that may write the image; protected, with the environment scope `quorate`)",
            )]
        }
        // The host of a self-hosted GitLab's own registry is unknown.
        Forge::GitLab if project.repository.host() != "gitlab.com" => &[(
            CiSecret::DockerAuthConfig,
            "DOCKER_AUTH_CONFIG (only for a registry outside GitLab; protected, with the environment scope `quorate`)",
        )],
        Forge::GitHub | Forge::GitLab => &[],
        Forge::Forgejo | Forge::Gitea if has_external_registry(project) => &[
            (CiSecret::RegistryUsername, "REGISTRY_USERNAME"),
            (CiSecret::RegistryToken, "REGISTRY_TOKEN (a password of this user that may push the image)"),
        ],
        Forge::Forgejo | Forge::Gitea => &[(CiSecret::RegistryToken, "REGISTRY_TOKEN (may write packages)")],
    };

    key.into_iter().chain(login.iter().copied()).collect()
}

/// Whether the image is outside the registry of a Forgejo or Gitea, so that the users of the forge cannot log in.
fn has_external_registry(project: &ProjectSettings) -> bool {
    project.image.host() != project.repository.host()
}

/// An entry of the input `systems` of `images.yml`.
fn format_github_system(project: &ProjectSettings, system: NixSystem) -> String {
    let runner =
        if project.host_system(system) == "aarch64-linux" { "ubuntu-24.04-arm" } else { "ubuntu-24.04" };
    let package = project
        .find_own_installable(system)
        .map(|found| format!(r#", "outputs": "{found}", "package": "{}""#, found.name()));
    format!(r#"{{"system": "{system}", "runs-on": "{runner}"{}}}"#, package.unwrap_or_default())
}

/// The expression that tells whether a run builds its ref. Other runs promote existing candidates. `inputs` is the name
/// under which the forge has the inputs of a dispatch.
fn format_build_condition(project: &ProjectSettings, inputs: &str) -> String {
    let is_git_tag = "startsWith(github.ref, 'refs/tags/')";
    let is_released_ref = match &project.branch {
        None => is_git_tag.to_owned(),
        Some(branch) => {
            format!(
                "github.event_name != 'schedule' && ({is_git_tag} || github.ref == '{}')",
                branch.git_ref()
            )
        }
    };
    format!("github.event_name == 'push' || !{inputs}.release && {is_released_ref}")
}

/// The values that all templates use.
fn collect_common_values(project: &ProjectSettings) -> TemplateValues {
    // Only `v*` needs no quotes.
    let quote = |pattern: String| if pattern == "v*" { pattern } else { quote_yaml(&pattern) };
    let patterns: Vec<String> = project.git_tags.workflow_patterns().into_iter().map(quote).collect();
    let trigger = patterns.join("\n      - ");
    let has_variables =
        project.has_trusted_root || project.has_signing_config || project.transparency.is_some();
    let commit_prefix = project.commit_prefix();

    let has_steps = project.has_scheduled_job();
    let allows_pending = has_steps && project.existing_workflows == ExistingWorkflows::AllowsPending;

    TemplateValues::default()
        .with_quoted("description", project.description.as_deref())
        .with_condition("has_late_votes", has_steps)
        .with_condition("has_schedule", has_steps && !project.lacks_schedule())
        .with_condition("lacks_schedule", project.lacks_schedule())
        .with_condition("allows_pending", allows_pending)
        .with_condition("has_no_versions", !has_steps)
        .with_plain("latest_tag", &project.latest_tag)
        .with_plain("commit_prefix", &commit_prefix)
        .with_quoted("variant_prefix", project.variant.is_some().then_some(commit_prefix.as_str()))
        .with_plain("release_refs", &project.describe_release_refs())
        .with_condition(
            "has_git_tags",
            project.releases_git_tags() && project.release_event_types().is_none(),
        )
        .with_quoted("branch", project.branch.as_ref().map(ToString::to_string).as_deref())
        .with_plain("trigger", &trigger)
        .with_plain(
            "example_tag",
            &if project.branch.is_some() {
                format!("{commit_prefix}COMMIT")
            } else {
                project.image_tag("1.4.1")
            },
        )
        .with_quoted("package", project.package.as_str())
        .with_quoted("build", project.build_command())
        .with_condition("is_flake", project.build_command().is_none())
        .with_quoted("builder", project.forge.builder_name())
        .with_quoted("adopt", project.adopted_image().map(|image| image.to_string()).as_deref())
        .with_condition("has_key", project.has_key())
        .with_condition("has_trusted_root", project.has_trusted_root)
        .with_condition("has_signing_config", project.has_signing_config)
        .with_quoted("transparency", project.transparency.map(TransparencyLevel::as_str))
        .with_condition("has_variables", has_variables)
}

fn generate_github_workflow(project: &ProjectSettings) -> String {
    let path = project.image.path();
    let (namespace, name) = path.rsplit_once('/').unwrap_or(("", path));
    let registry = Some(project.image.host()).filter(|host| *host != GITHUB_REGISTRY);

    let has_default_systems =
        project.systems.iter().map(NixSystem::as_str).eq(DEFAULT_SYSTEMS) && !project.has_own_installables();
    let runners = project.systems.iter().map(|system| format_github_system(project, *system));
    let runners = format!("[{}]", runners.collect::<Vec<_>>().join(", "));

    let [images_workflow, release_workflow] = match &project.workflow_source {
        Some(workflow_source) => [IMAGES_WORKFLOW_PATH, ".github/workflows/release.yml"].map(|file| {
            format!("{}/{file}@{}", workflow_source.repository().path(), workflow_source.commit())
        }),
        None => [COPIED_IMAGES_WORKFLOW_PATH, ".github/workflows/quorate-release.yml"]
            .map(|file| format!("./{file}")),
    };

    // docker/metadata-action takes the description from there too.
    let description = project.description.is_none().then_some("${{ github.event.repository.description }}");

    let values = match project.release_event_types() {
        Some(types) => collect_common_values(project).with_plain("release_types", &types.join(", ")),
        None => collect_common_values(project),
    };
    let has_release_event = project.release_event_types().is_some();

    values
        .with_plain("event", if has_release_event { "A release of" } else { "A push to" })
        .with_condition("has_push", !has_release_event || project.branch.is_some())
        .with_plain("is_build", &format_build_condition(project, "inputs"))
        .with_quoted("description", description)
        .with_condition("has_pinned_signer", project.workflow_source.is_some() && !project.has_key())
        .with_plain("images_workflow", &images_workflow)
        .with_plain("release_workflow", &release_workflow)
        .with_quoted("name", name)
        .with_quoted("namespace", namespace)
        .with_quoted("registry", registry)
        .with_quoted("runners", (!has_default_systems).then_some(runners.as_str()))
        .fill_template(GITHUB_TEMPLATE, &[])
}

fn generate_gitlab_pipeline(project: &ProjectSettings) -> String {
    let systems: Vec<&str> = project.systems.iter().map(NixSystem::as_str).collect();
    let source = project.program_source.as_ref().map(|source| {
        format!("{}/{}@{}", source.repository().host(), source.repository().path(), source.commit())
    });
    let (include_kind, component) = match &project.workflow_source {
        Some(workflow_source) => (
            "component",
            format!(
                "$CI_SERVER_FQDN/{}/quorate@{}",
                workflow_source.repository().path(),
                workflow_source.commit()
            ),
        ),
        None => ("local", ".gitlab/quorate.yml".to_owned()),
    };

    let mut conditions = Vec::new();
    if let Some(branch) = &project.branch {
        conditions.push(format!("$CI_COMMIT_BRANCH == \"{branch}\""));
    }
    if project.releases_git_tags() {
        let old =
            project.git_tags.old_expression().map(|expression| format!("$CI_COMMIT_TAG =~ {expression}"));
        conditions.push(old.unwrap_or_else(|| format_tag_condition(&project.git_tags.refs_pattern())));
    }
    let is_release = conditions.join(" || ");

    // The jobs of a further image are a child pipeline, whose own source is always `parent_pipeline`.
    let event = if project.is_further_image() { "QUORATE_JOB_PARENT_SOURCE" } else { "CI_PIPELINE_SOURCE" };
    let is_schedule = format!("${event} == \"schedule\"");
    conditions.extend(project.has_scheduled_job().then(|| is_schedule.clone()));

    let to_matrix_entry = |system: &NixSystem| {
        let installable = project.find_own_installable(*system)?.to_string();
        let values = TemplateValues::default()
            .with_plain("system", system.as_str())
            .with_plain("host", project.host_system(*system))
            .with_quoted("output", installable.as_str());
        Some(values)
    };
    let packages: Vec<_> = project.systems.iter().filter_map(to_matrix_entry).collect();

    collect_common_values(project)
        .with_quoted("is_release", is_release.as_str())
        .with_plain("is_schedule", &is_schedule)
        .with_quoted("promote_if", conditions.join(" || ").as_str())
        .with_condition("has_packages", !packages.is_empty())
        .with_plain("include_kind", include_kind)
        .with_plain("component", &component)
        .with_plain("systems", &systems.join(", "))
        .with_quoted("job_image", project.job_image.as_ref().map(ToString::to_string).as_deref())
        .with_quoted("source", source.as_deref())
        .with_quoted("repository", project.image.to_string().as_str())
        .fill_template(GITLAB_TEMPLATE, &packages)
}

/// A rule of GitLab that matches the same git tags as a pattern in `refs`.
fn format_tag_condition(refs_pattern: &str) -> String {
    let mut expression = String::new();
    for character in refs_pattern.trim_start_matches("refs/tags/").chars() {
        match character {
            '*' => expression.push_str(".*"),
            '.' | '/' | '+' | '(' | ')' | '{' | '}' | '|' | '$' => expression.extend(['\\', character]),
            _ => expression.push(character),
        }
    }
    format!("$CI_COMMIT_TAG =~ /^{expression}$/")
}

/// The workflow for Forgejo and Gitea. Each system has two jobs: one runs the code of the commit, and the other has the
/// secrets.
fn generate_forgejo_workflow(project: &ProjectSettings) -> String {
    let locate_action = |name: &str| match &project.workflow_source {
        Some(workflow_source) => format!(
            "{}/.forgejo/actions/{name}@{}",
            workflow_source.repository().url(),
            workflow_source.commit()
        ),
        None => format!("./.git/default-branch/.forgejo/quorate/{name}"),
    };
    let suffixes: Vec<&str> = project.systems.iter().map(NixSystem::tag_suffix).collect();
    let image_jobs: Vec<String> = suffixes.iter().map(|suffix| format!("image-{suffix}")).collect();
    let flake_output = project.build_command().is_none().then(|| format!(".#{}", project.package.as_str()));
    let build_programs = if flake_output.is_some() { "nix" } else { "the programs that `build` runs" };
    let user = if has_external_registry(project) { "secrets.REGISTRY_USERNAME" } else { "github.actor" };

    let annotation = project.description.as_ref().map(|text| format!("{DESCRIPTION_KEY}={text}"));

    let values = collect_common_values(project)
        .with_plain("is_build", &format_build_condition(project, "github.event.inputs"))
        .with_quoted("annotation", annotation.as_deref())
        .with_condition("has_copies", project.workflow_source.is_none())
        .with_plain("build_programs", build_programs)
        .with_plain("build_action", &locate_action("build"))
        .with_plain("image_action", &locate_action("image"))
        .with_quoted("flake_output", flake_output.as_deref())
        .with_quoted("registry", project.image.host())
        .with_quoted("name", project.image.path())
        .with_plain("repository", &project.image.to_string())
        .with_plain("registry_user", user)
        .with_plain("target", project.package.as_str())
        .with_plain("image_jobs", &image_jobs.join(", "))
        .with_plain("suffixes", &suffixes.join(","));

    let add_system = |system: &NixSystem| {
        let output = project.find_own_installable(*system).map(|found| found.to_string());
        let values = values
            .clone()
            .with_quoted("flake_output", output.as_deref())
            .with_plain("runner", &project.runner_label(*system));
        values.with_plain("system", system.as_str()).with_plain("suffix", system.tag_suffix())
    };
    values.fill_template(FORGEJO_TEMPLATE, &project.systems.iter().map(add_system).collect::<Vec<_>>())
}
