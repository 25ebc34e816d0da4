//! Generates the release workflows, which docs/github-actions.md and docs/other-ci.md describe.

use super::{Extras, Forge, POLICY, Project, SIGNING_CONFIG, TRUSTED_ROOT};
use crate::oci::System;

/// GitHub's checkout action, which Forgejo and Gitea also use.
const CHECKOUT: &str = "actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0";

/// The registries of github.com and gitlab.com.
pub(super) const GHCR: &str = "ghcr.io";
pub(super) const GITLAB: &str = "registry.gitlab.com";

/// The workflow of quorate that builds and signs on GitHub, and its copy in a project.
pub(super) const IMAGES: &str = ".github/workflows/images.yml";
pub(super) const OWN_IMAGES: &str = ".github/workflows/quorate-images.yml";

/// The default systems of `images.yml`.
const DEFAULT_SYSTEMS: [&str; 2] = ["x86_64-linux", "aarch64-linux"];

pub(super) fn text(project: &Project) -> String {
    match project.forge {
        Forge::GitHub => github(project),
        Forge::GitLab => gitlab(project),
        Forge::Forgejo | Forge::Gitea => forgejo(project),
    }
}

/// The secrets that the jobs need, with descriptions. The registries of GitHub and GitLab accept the job's
/// own login.
pub(super) fn secrets(project: &Project) -> Vec<&'static str> {
    let key = project.extras.key.as_ref().map(|_| match project.forge {
        Forge::GitLab => "BUILDER_KEY (the private key; its environment scope must be `quorate`)",
        _ => "BUILDER_KEY (the private key)",
    });
    let login: &[&str] = match project.forge {
        Forge::GitHub if project.image.host() != GHCR => &["REGISTRY_USERNAME", "REGISTRY_PASSWORD"],
        Forge::GitLab if project.home.host() == "gitlab.com" && project.image.host() != GITLAB => &[
            "DOCKER_AUTH_CONFIG (a login that may write the image; its environment scope must be `quorate`)",
        ],
        // The host of a self-hosted GitLab's own registry is unknown.
        Forge::GitLab if project.home.host() != "gitlab.com" => &[
            "DOCKER_AUTH_CONFIG (only for a registry outside GitLab; its environment scope must be `quorate`)",
        ],
        Forge::GitHub | Forge::GitLab => &[],
        Forge::Forgejo | Forge::Gitea if has_external_registry(project) => {
            &["REGISTRY_USERNAME", "REGISTRY_TOKEN (a password of this user that may push the image)"]
        }
        Forge::Forgejo | Forge::Gitea => &["REGISTRY_TOKEN (may write packages)"],
    };
    key.into_iter().chain(login.iter().copied()).collect()
}

/// Whether the image is outside the registry of a Forgejo or Gitea, so that the users of the forge cannot log in.
fn has_external_registry(project: &Project) -> bool {
    project.image.host() != project.home.host()
}

/// The runner of GitHub that builds for a system.
pub(super) fn hosted(system: System) -> Option<&'static str> {
    match system.as_str() {
        "x86_64-linux" => Some("ubuntu-24.04"),
        "aarch64-linux" => Some("ubuntu-24.04-arm"),
        _ => None,
    }
}

/// Quotes `text` as a YAML string.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// The files of a private Sigstore, for the inputs or variables of these names.
fn sigstore<'a>(project: &Project, names: [&'a str; 2]) -> [(&'a str, Option<String>); 2] {
    let Extras { trusted_root, signing_config, .. } = project.extras;
    let [root, config] = names;
    [
        (root, trusted_root.then(|| TRUSTED_ROOT.to_owned())),
        (config, signing_config.then(|| SIGNING_CONFIG.to_owned())),
    ]
}

/// The files of a private Sigstore as variables of all jobs, below a key such as `env`.
fn sigstore_variables(project: &Project, heading: &str) -> String {
    let variables = inputs(2, &sigstore(project, ["QUORATE_TRUSTED_ROOT", "QUORATE_SIGNING_CONFIG"]));
    if variables.is_empty() { variables } else { format!("{heading}:\n{variables}") }
}

/// The pattern of the git tags that start the jobs. Only `v*` needs no quotes.
fn trigger(project: &Project) -> String {
    let pattern = project.tags.pattern();
    if pattern == "v*" { pattern } else { quoted(&pattern) }
}

/// One YAML line for each input that has a value.
fn inputs(indent: usize, given: &[(&str, Option<String>)]) -> String {
    let given = given.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
    let lines = given.map(|(name, value)| format!("{:indent$}{name}: {}\n", "", quoted(value)));
    lines.collect::<Vec<_>>().concat()
}

fn github(project: &Project) -> String {
    let path = project.image.path();
    let (namespace, name) = path.rsplit_once('/').unwrap_or(("", path));
    let some = |text: &str| Some(text.to_owned());
    let registry = some(project.image.host()).filter(|host| host != GHCR);
    let systems: Vec<&str> = project.systems.iter().map(System::as_str).collect();
    let runners = project.systems.iter().filter_map(|system| {
        Some(format!(r#"{{"system": "{}", "runs-on": "{}"}}"#, system.as_str(), hosted(*system)?))
    });
    let runners = format!("[{}]", runners.collect::<Vec<_>>().join(", "));
    let [trusted_root, signing_config] = sigstore(project, ["trusted-root", "signing-config"]);
    let images = [
        ("package-name", some(project.package.as_str())),
        ("build", project.extras.build.clone()),
        ("image-name", some(name)),
        ("namespace", some(namespace)),
        ("registry", registry.clone()),
        ("systems", Some(runners).filter(|_| systems != DEFAULT_SYSTEMS)),
        ("builder", some(project.forge.builder())),
        ("key", project.extras.key.as_ref().map(|_| "env:BUILDER_KEY".to_owned())),
        trusted_root.clone(),
        signing_config.clone(),
    ];
    let release = [
        ("image-name", some(name)),
        ("namespace", some(namespace)),
        ("registry", registry.clone()),
        ("policy", some(POLICY)),
        trusted_root,
        signing_config,
        ("adopt", adopt(project)),
        ("quorate", some("${{ needs.images.outputs.quorate }}")),
    ];
    let secret = |name: &str, of: &str| format!("      {name}: ${{{{ secrets.{of} }}}}\n");
    let key = project.extras.key.as_ref().map(|_| secret("builder-key", "BUILDER_KEY")).unwrap_or_default();
    let login =
        registry.map(|_| ["REGISTRY_USERNAME", "REGISTRY_PASSWORD"].map(|name| secret(name, name)).concat());
    let login = login.unwrap_or_default();
    let secrets = |of: String| if of.is_empty() { of } else { format!("    secrets:\n{of}") };
    let [images_workflow, release_workflow] = match &project.pieces {
        Some(pieces) => [IMAGES, ".github/workflows/release.yml"]
            .map(|file| format!("{}/{file}@{}", pieces.home().path(), pieces.commit())),
        None => [OWN_IMAGES, ".github/workflows/quorate-release.yml"].map(|file| format!("./{file}")),
    };
    format!(
        "\
# A git tag `{tags}` is built, signed, and released if {POLICY} approves it.
name: release images
on:
  push:
    tags:
      - {trigger}
permissions: {{}}
jobs:
  images:
    uses: {images_workflow}
    permissions: {{ contents: read, packages: write, id-token: write }}
    with:
{images}{image_secrets}  release:
    needs: images
    uses: {release_workflow}
    permissions: {{ contents: read, packages: write }}
    with:
{release}{release_secrets}",
        tags = project.tags.pattern(),
        trigger = trigger(project),
        images = inputs(6, &images),
        image_secrets = secrets(key + &login),
        release = inputs(6, &release),
        release_secrets = secrets(login.clone()),
    )
}

/// The digest of the existing `latest`, which the first release may replace although it has no votes.
fn adopt(project: &Project) -> Option<String> {
    project.extras.adopt.map(|digest| digest.to_string())
}

fn gitlab(project: &Project) -> String {
    let systems: Vec<&str> = project.systems.iter().map(System::as_str).collect();
    let source = project
        .source
        .as_ref()
        .map(|source| format!("{}/{}@{}", source.home().host(), source.home().path(), source.commit()));
    let given = [
        ("job-image", project.extras.job_image.as_ref().map(ToString::to_string)),
        ("compile-from", source),
        ("package-name", Some(project.package.as_str().to_owned())),
        ("build", project.extras.build.clone()),
        ("builder", Some(project.forge.builder().to_owned())),
        ("key", project.extras.key.as_ref().map(|_| "env:BUILDER_KEY".to_owned())),
        ("repository", Some(project.image.to_string())),
        ("policy", Some(POLICY.to_owned())),
        ("adopt", adopt(project)),
        ("promote-if", Some("$CI_COMMIT_TAG".to_owned())),
    ];
    format!(
        "\
# Each commit is built and signed; a git tag `{tags}` is released if {POLICY} approves it.
include:
  - {component}
    inputs:
      systems: [{systems}]
{inputs}{variables}",
        component = match &project.pieces {
            Some(pieces) => {
                format!("component: $CI_SERVER_FQDN/{}/quorate@{}", pieces.home().path(), pieces.commit())
            }
            None => "local: .gitlab/quorate.yml".to_owned(),
        },
        variables = sigstore_variables(project, "variables"),
        tags = project.tags.pattern(),
        systems = systems.join(", "),
        inputs = inputs(6, &given),
    )
}

/// Two jobs for each system: one runs the code of the commit, and the other has the secrets.
fn forgejo_image_jobs(project: &Project) -> String {
    let action = |name: &str| match &project.pieces {
        Some(pieces) => {
            format!("{}/.forgejo/actions/{name}@{}", pieces.home().url(), pieces.commit())
        }
        None => format!("./.forgejo/quorate/{name}"),
    };
    let (build_action, image_action) = (action("build"), action("image"));
    let some = |text: &str| Some(text.to_owned());
    let build = [
        ("flake-output", project.extras.build.is_none().then(|| format!(".#{}", project.package.as_str()))),
        ("build", project.extras.build.clone()),
    ];
    let image = [
        ("registry", some(project.image.host())),
        ("image-name", some(project.image.path())),
        ("policy", some(POLICY)),
        ("builder", some(project.forge.builder())),
    ];
    let user = forgejo_registry_user(project);
    let jobs = project.systems.iter().map(|system| {
        format!(
            "  build-{suffix}:
    runs-on: nix-{system}
    outputs:
      built: ${{{{ steps.build.outputs.built }}}}
    steps:
      - uses: {CHECKOUT}
        with:
          persist-credentials: false
      - id: build
        uses: {build_action}
        with:
{build}          system: {system}
          keep: build-{suffix}
  image-{suffix}:
    needs: build-{suffix}
    runs-on: nix-{system}
    steps:
      - uses: {CHECKOUT}
        with:
          persist-credentials: false
      - uses: {image_action}
        with:
{image}          system: {system}
          keep: build-{suffix}
          built: ${{{{ needs.build-{suffix}.outputs.built }}}}
          image-tag: git-${{{{ github.sha }}}}
          suffix: arch
          registry-username: ${{{{ {user} }}}}
          registry-password: ${{{{ secrets.REGISTRY_TOKEN }}}}
        env:
          BUILDER_KEY: ${{{{ secrets.BUILDER_KEY }}}}
          QUORATE_TARGET: {target}
",
            target = project.package.as_str(),
            suffix = system.suffix(),
            system = system.as_str(),
            build = inputs(10, &build),
            image = inputs(10, &image),
        )
    });
    jobs.collect()
}

/// The expression for the user name at the registry.
fn forgejo_registry_user(project: &Project) -> &'static str {
    if has_external_registry(project) { "secrets.REGISTRY_USERNAME" } else { "github.actor" }
}

/// The workflow for Forgejo and Gitea.
fn forgejo(project: &Project) -> String {
    let user = forgejo_registry_user(project);
    let suffixes: Vec<&str> = project.systems.iter().map(System::suffix).collect();
    format!(
        "\
# A git tag `{tags}` is built, signed, and released if {POLICY} of the default branch approves it. The runners need
# {builds}, node and quorate. If they keep their machines between jobs, let the jobs `image` and `release` run on others
# than the jobs `build`: a build can leave a program that reads the key.
name: release images
on:
  push:
    tags:
      - {trigger}
{variables}jobs:
{jobs}  release:
    needs: [{images}]
    runs-on: nix-{first}
    env:
      CANDIDATE: '{image}:git-${{{{ github.sha }}}}'
      COMMIT: ${{{{ github.sha }}}}
      QUORATE_POLICY: {POLICY}
      QUORATE_CREDS_ENV: LOGIN
      LOGIN: ${{{{ {user} }}}}:${{{{ secrets.REGISTRY_TOKEN }}}}
{adopt}    steps:
      # Only the time is read from this commit, as the creation time of the index.
      - uses: {CHECKOUT}
        with:
          persist-credentials: false
      - run: git show --no-patch --format=QUORATE_COMMIT_TIME=%ct HEAD >>\"$GITHUB_ENV\"
      # A release is never judged by its own policy.
      - uses: {CHECKOUT}
        with:
          ref: ${{{{ github.event.repository.default_branch }}}}
          persist-credentials: false
      - run: quorate assemble \"$CANDIDATE\" --from-tags \"$CANDIDATE\" --arch {suffixes}
      - run: quorate promote \"$CANDIDATE\" --expect-commit \"$COMMIT\" --wait 30m
",
        variables = sigstore_variables(project, "env"),
        adopt = inputs(6, &[("QUORATE_ADOPT", adopt(project))]),
        tags = project.tags.pattern(),
        trigger = trigger(project),
        jobs = forgejo_image_jobs(project),
        images = suffixes.iter().map(|suffix| format!("image-{suffix}")).collect::<Vec<_>>().join(", "),
        first = project.systems.first().map_or(DEFAULT_SYSTEMS[0], System::as_str),
        image = project.image,
        suffixes = suffixes.join(","),
        builds = if project.extras.build.is_some() { "the programs that `build` runs" } else { "nix" },
    )
}
