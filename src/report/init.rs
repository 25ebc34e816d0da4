//! `init`: what is written, and what is next.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::json::{document, json_types};
use super::render::Render;
use super::style::Style;
use crate::attestation::summary::SUMMARY_V1;
use crate::oci::System;
use crate::project::{BuildTool, Forge, Latest, NewFile, OldWorkflow, POLICY, Project, TRUSTED_ROOT};
use crate::text::in_line;

/// The media type of `init`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.init.v1+json";
/// The most lines of an old workflow that are listed.
const MAX_LINES: usize = 10;

/// The files, a line each, as they are named from the current folder.
pub fn text(top: &Path, files: &[NewFile]) -> String {
    let files = files.iter().map(|file| top.join(file.path).display().to_string());
    files.collect::<Vec<_>>().join("\n")
}

json_types! {
    pub(super) struct InitJson<'a> {
        /// Whether the files were written, or only shown.
        outcome: &'static str as Words(&["written", "planned"]),
        files: Vec<FileJson<'a>>,
    }
    struct FileJson<'a> {
        /// The path of the file, from the current folder.
        file: String,
        /// The content of the file.
        text: &'a str,
    }
}

/// The JSON document of `init`: the files with their content.
pub fn json(top: &Path, files: &[NewFile], written: bool) -> Value {
    let files = files
        .iter()
        .map(|file| FileJson { file: top.join(file.path).display().to_string(), text: &file.text });
    let outcome = if written { "written" } else { "planned" };
    document(MEDIA_TYPE, InitJson { outcome, files: files.collect() })
}

/// What is in the files, for a person.
pub fn shown(files: &[NewFile]) -> String {
    let mut text = String::new();
    for file in files {
        let _ = writeln!(text, "{}:", file.path);
        for line in file.text.lines() {
            let _ = writeln!(text, "{}", format!("    {line}").trim_end());
        }
        text.push('\n');
    }
    text.trim_end().to_owned()
}

/// The next steps of a project that released no images before.
pub fn next(project: &Project) -> String {
    next_steps(project, &[], Latest::Absent)
}

/// The next steps, numbered.
pub(crate) fn next_steps(project: &Project, old: &[OldWorkflow], latest: Latest) -> String {
    let (url, image) = (project.home().url(), project.image());
    let (workflow, forge) = (project.forge().workflow(), project.forge());
    let mut steps = Vec::new();
    if project.has_own_pieces() && forge == Forge::GitHub {
        steps.push(
            "make `quorate` available to the jobs: no public repository with its source is known. Use \
             runners that have `quorate`; or push the source to github.com, remove the new files, and run `quorate init \
             --pieces github.com/OWNER/quorate@COMMIT`"
                .to_owned(),
        );
    }
    if forge == Forge::GitLab {
        steps.push(format!(
            "add `include: {workflow}` to .gitlab-ci.yml, or `- {workflow}` to an existing list. If the file has \
             `stages`, they must include `build` and `deploy`"
        ));
    }
    let secrets = project.secrets();
    if !secrets.is_empty() {
        steps.push(format!("add these secrets to the CI jobs: {}", secrets.join(", ")));
    }
    steps.extend(runners(project));
    steps.extend(old.first().map(|old| compare_with_old_build(project, old)));
    steps.extend(old.iter().find_map(|old| keep_old_build(project, old)));
    if image.host() == "ghcr.io" && old.is_empty() && matches!(latest, Latest::Names(_)) {
        steps.push(format!(
            "let this repository write the package {image}: in the settings of the package, below \"Manage Actions \
             access\", add the repository with the role Write"
        ));
    }
    let lines = lines_to_remove(old);
    if !lines.is_empty() {
        steps.push(format!(
            "remove the lines that move tags of releases; only the new jobs may move these tags:{lines}"
        ));
    }
    let [adopt, dry_run] = match forge {
        Forge::GitHub => {
            ["`adopt: DIGEST` below `release:`, `with:`", "`dry-run: true` below `release:`, `with:`"]
        }
        Forge::GitLab => ["`adopt: DIGEST` below `inputs:`", "`dry-run: true` below `inputs:`"],
        Forge::Forgejo | Forge::Gitea => [
            "`QUORATE_ADOPT: DIGEST` below `release:`, `env:`",
            "`--dry-run` to the command `quorate promote`",
        ],
    };
    if latest == Latest::Unknown {
        steps.push(format!(
            "if {image}:latest exists already, add {adopt} in {workflow}, so that the first release can replace it. This \
             prints the digest: `quorate resolve {image}:latest`"
        ));
    }
    steps.push("commit the files to the default branch: releases use the policy of this branch".to_owned());
    let (rule, page) = match forge {
        Forge::GitHub => ("a tag ruleset", "settings/rules"),
        Forge::GitLab => ("protected tags", "-/settings/repository"),
        Forge::Forgejo | Forge::Gitea => ("protected tags", "settings/tags"),
    };
    steps.push(format!(
        "protect the tags `{}` with {rule}: with a quorum of one, everyone who can push such a tag can release\n     {url}/{page}",
        project.tags().tag("*")
    ));
    let tag = project.tags().next_tag();
    let mut release = format!("release: `git tag {tag} && git push origin {tag}`");
    if let Latest::Names(digest) = latest {
        let _ = write!(release, "\n     `latest` then moves from {digest} to the release");
        if !lines.is_empty() {
            let _ = write!(
                release,
                ". If the old jobs move it before, put the new digest into {workflow}: `quorate resolve {image}:latest`"
            );
        }
    }
    if latest != Latest::Absent || !lines.is_empty() {
        let _ = write!(
            release,
            "\n     To try it in addition to the old jobs, add {dry_run} in {workflow}: then no tag moves, and the job reports what \
             it would do"
        );
    }
    steps.push(release);
    steps.push(second_builder(project));
    let mut text = "Next steps:".to_owned();
    for (number, step) in steps.iter().enumerate() {
        let _ = write!(text, "\n  {}. {step}", number + 1);
    }
    if let Latest::Names(digest) = latest {
        let _ = write!(
            text,
            "\nTo go back later, restore the old workflow, remove {workflow}, and move `latest` back:\n     docker buildx \
             imagetools create --tag {image}:latest {image}@{digest}"
        );
    }
    text
}

/// The step that provides runners. GitHub has hosted runners.
fn runners(project: &Project) -> Option<String> {
    let labels: Vec<String> =
        project.systems().iter().map(|system| format!("`nix-{}`", system.as_str())).collect();
    let labels = labels.join(", ");
    match project.forge() {
        Forge::GitHub => None,
        Forge::GitLab => {
            Some(format!("provide a runner for each of these tags, or the jobs never start: {labels}"))
        }
        Forge::Forgejo | Forge::Gitea => Some(format!(
            "provide a runner for each of these labels, or the jobs never start: {labels}. It needs git, node, quorate and {}",
            if project.build().is_some() { "the programs of the build" } else { "nix" }
        )),
    }
}

/// The step that checks the image name and the build, which `init` does not take from the old workflow.
fn compare_with_old_build(project: &Project, old: &OldWorkflow) -> String {
    format!(
        "compare with {}: the new jobs push {}, and build with `{}`. For another repository or other build arguments, \
         remove the new files, and run `quorate init` with `--image` or `--build`",
        in_line(&old.path),
        project.image(),
        in_line(project.build().unwrap_or("nix build"))
    )
}

/// The step that signs in the old workflow, instead of replacing its build.
fn keep_old_build(project: &Project, old: &OldWorkflow) -> Option<String> {
    let tool = old.tool.as_ref().filter(|_| project.forge() == Forge::GitHub)?;
    let (name, output) = match tool {
        BuildTool::BuildPushAction => (
            "docker/build-push-action (with `id: build` and `provenance: false`)",
            "build-metadata: ${{ steps.build.outputs.metadata }}",
        ),
        BuildTool::Ko(_) => ("ko (with `--oci-layout-path result`)", "result: result"),
        BuildTool::Jib => ("jib", "build-metadata: target/jib-image.id"),
    };
    let (path, workflow) = (in_line(&old.path), project.forge().workflow());
    let image = format!("{}:git-${{{{ github.sha }}}}-amd64", project.image());
    let signer = if project.has_key() {
        "Give `attest` the input `key: env:BUILDER_KEY` and this secret".to_owned()
    } else {
        let san = format!("{}/{path}@{}", project.home().url(), project.tags().refs());
        format!("Give the job `id-token: write`, and set `san = \"{san}\"` in {POLICY}")
    };
    let risk = if *tool == BuildTool::Jib {
        "\n     Maven and Gradle run the code of the commit, which can then sign as this builder"
    } else {
        ""
    };
    Some(format!(
        "optional: to keep the build of {path}, add two steps after {name}, in one job for each platform. The build must \
         push the tag in `image`:
       - uses: {setup}
       - uses: {attest}
         with:
           image: {image}
           builder: github
           target: {target}
           system: x86_64-linux
           {output}
     {signer}
     Move the job `release` there, with your job in `needs:`, and `arch: {arch}` instead of `quorate:`
     Run that workflow for git tags, and remove {workflow}{risk}",
        setup = project.action("setup"),
        attest = project.action("attest"),
        target = project.target(),
        arch = project.systems().iter().map(System::suffix).collect::<Vec<_>>().join(","),
    ))
}

/// The step that raises the quorum.
fn second_builder(project: &Project) -> String {
    let build = if project.build().is_some() {
        " --build COMMAND\n     COMMAND must build the same image as the CI jobs, in a sandbox without a Docker daemon"
    } else {
        ""
    };
    let systems: Vec<&str> = project.systems().iter().map(System::as_str).collect();
    format!(
        "add a second builder of another operator, set `quorum = 2`, and let the release job wait for its vote \
         (`wait: 2h`):\n     quorate policy add-builder NAME --operator NAME --public-key FILE >> quorate.toml\n     \
         Its owner runs: quorate rebuild --policy quorate.toml --key FILE --system {} --every 10m{build}",
        systems.join(",")
    )
}

/// Lines for the README of the project, and the settings that they need. `has_root`: the project has its own Sigstore.
pub(crate) fn readme(project: &Project, has_root: bool) -> String {
    let (url, image, workflow) = (project.home().url(), project.image(), project.forge().workflow());
    let (place, page, record) = match project.forge() {
        Forge::GitHub => {
            ("releases", "the input `page: FILE` and the secret `release-token`", "the secret `record-key`")
        }
        Forge::GitLab => ("-/artifacts", "the input `page: FILE`", "the input `record-key: env:NAME`"),
        Forge::Forgejo | Forge::Gitea => (
            "releases",
            "a last step with the action `page` of quorate",
            "`--record --key env:NAME` for `quorate promote`",
        ),
    };
    let root = if has_root { format!(" --trusted-root {TRUSTED_ROOT}") } else { String::new() };
    let version = env!("CARGO_PKG_VERSION");
    format!(
        "\
Lines for your README:
    ## Check this image
    - In a browser: [download the HTML page of a release]({url}/{place}) and open it.
    - With quorate, in a clone of this repository: `quorate verify {image}:latest --policy {POLICY}{root}`
    - With cosign, which trusts our release job instead of counting votes: `cosign verify-attestation --type \
{SUMMARY_V1} --key record.key.pub{root} {image}:latest`
  Two of them need a setting for the release job in {workflow}:
    browser: commit `quorate-v{version}-page.html` from the releases of quorate; add {page}
    cosign: run `quorate key generate ../record.key`, commit a copy of `record.key.pub`; add {record}"
    )
}

/// Lines of old workflows that move the tags of releases.
fn lines_to_remove(old: &[OldWorkflow]) -> String {
    let mut text = String::new();
    for workflow in old {
        for (number, line) in workflow.lines.iter().take(MAX_LINES) {
            let _ = write!(text, "\n     {}:{number}: {}", in_line(&workflow.path), in_line(line));
        }
        if let Some(more) = workflow.lines.len().checked_sub(MAX_LINES).filter(|more| *more > 0) {
            let _ = write!(text, "\n     {}: {more} more", in_line(&workflow.path));
        }
        if let Some(number) = workflow.adds_latest {
            let _ = write!(
                text,
                "\n     {}:{number}: docker/metadata-action adds `latest` by itself; give it the input `flavor: latest=false`",
                in_line(&workflow.path)
            );
        }
    }
    text
}

/// The result of `init`.
pub(crate) struct InitReport {
    /// The top folder of the checkout.
    pub(crate) top: PathBuf,
    pub(crate) files: Vec<NewFile>,
    pub(crate) is_written: bool,
}

impl Render for InitReport {
    fn text(&self, _: Style) -> String {
        text(&self.top, &self.files)
    }

    fn json(&self) -> Value {
        json(&self.top, &self.files, self.is_written)
    }
}
