//! The workflows and actions of quorate: where jobs can take them from, and copies for projects that have no such place.

use std::path::{Path, PathBuf};

use quorate_init::{Forge, ForgeRepository, GeneratedFile, WorkflowSource};
use quorate_system::files;
use quorate_system::git;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use serde::Deserialize;

/// The git tag whose jobs download this version of the program. The jobs of the release's own commit compile it.
const PUBLISHED_TAG: &str = concat!("ci-v", env!("CARGO_PKG_VERSION"));

/// A file of this repository, by its path from the top.
macro_rules! text_of {
    ($path:literal) => {
        include_str!(concat!("../../../", $path))
    };
}

/// The files that jobs on GitHub need: the path in a project, and the text.
const GITHUB_FILES: [(&str, &str); 21] = [
    (".github/workflows/quorate-images.yml", text_of!(".github/workflows/images.yml")),
    (".github/workflows/quorate-release.yml", text_of!(".github/workflows/release.yml")),
    (".github/quorate/assemble/action.yml", text_of!(".github/actions/assemble/action.yml")),
    (".github/quorate/attest/action.yml", text_of!(".github/actions/attest/action.yml")),
    (".github/quorate/build/action.yml", text_of!(".github/actions/build/action.yml")),
    (".github/quorate/build/build.sh", text_of!(".github/actions/build/build.sh")),
    (".github/quorate/build/sums.sh", text_of!(".github/actions/build/sums.sh")),
    (".github/quorate/find-images/action.yml", text_of!(".github/actions/find-images/action.yml")),
    (".github/quorate/find-images/find.nix", text_of!(".github/actions/find-images/find.nix")),
    (
        ".github/quorate/prepare-image-artifact/action.yml",
        text_of!(".github/actions/prepare-image-artifact/action.yml"),
    ),
    (".github/quorate/page/action.yml", text_of!(".github/actions/page/action.yml")),
    (".github/quorate/page/attach.sh", text_of!(".github/actions/page/attach.sh")),
    (".github/quorate/promote/action.yml", text_of!(".github/actions/promote/action.yml")),
    (".github/quorate/push-images/action.yml", text_of!(".github/actions/push-images/action.yml")),
    (".github/quorate/setup/action.yml", text_of!(".github/actions/setup/action.yml")),
    (".github/quorate/setup/git-login.sh", text_of!(".github/actions/setup/git-login.sh")),
    (".github/quorate/setup/setup.sh", text_of!(".github/actions/setup/setup.sh")),
    (".github/quorate/setup/version.sh", text_of!(".github/actions/setup/version.sh")),
    (".github/quorate/take-build/action.yml", text_of!(".github/actions/take-build/action.yml")),
    (".github/quorate/take-build/take.sh", text_of!(".github/actions/take-build/take.sh")),
    (".github/quorate/verify/action.yml", text_of!(".github/actions/verify/action.yml")),
];
/// The same for GitLab.
const GITLAB_FILES: [(&str, &str); 1] = [(".gitlab/quorate.yml", text_of!("templates/quorate/template.yml"))];
/// The same for Forgejo and Gitea.
const FORGEJO_FILES: [(&str, &str); 9] = [
    (".forgejo/quorate/build/action.yml", text_of!(".forgejo/actions/build/action.yml")),
    (".forgejo/quorate/build/build.sh", text_of!(".github/actions/build/build.sh")),
    (".forgejo/quorate/build/sums.sh", text_of!(".github/actions/build/sums.sh")),
    (".forgejo/quorate/image/action.yml", text_of!(".forgejo/actions/image/action.yml")),
    (".forgejo/quorate/page/action.yml", text_of!(".github/actions/page/action.yml")),
    (".forgejo/quorate/page/attach.sh", text_of!(".github/actions/page/attach.sh")),
    (".forgejo/quorate/setup/git-login.sh", text_of!(".github/actions/setup/git-login.sh")),
    (".forgejo/quorate/setup/version.sh", text_of!(".github/actions/setup/version.sh")),
    (".forgejo/quorate/take-build/take.sh", text_of!(".github/actions/take-build/take.sh")),
];

/// From where the jobs of a new project can get quorate.
#[derive(Default)]
pub(crate) struct ProgramOrigin {
    /// The repository whose workflows the jobs can use.
    pub(super) workflows: Option<WorkflowSource>,
    /// The repository that jobs with copies can compile.
    pub(super) source: Option<WorkflowSource>,
    /// The archives that jobs with copies download.
    pub(super) archives: Option<String>,
}

impl ProgramOrigin {
    /// Finds the repository that this program was installed from.
    pub(crate) async fn find(uses_workflows: impl FnOnce(&WorkflowSource) -> bool, is_offline: bool) -> Self {
        let Some(origin) = find_installation_origin().await else { return Self::default() };
        if uses_workflows(&origin) {
            return Self { workflows: Some(origin), ..Self::default() };
        }

        let archives = if is_offline { None } else { fetch_released_archives(&origin).await };
        Self { workflows: None, source: Some(origin), archives }
    }

    /// Whether the jobs would fail on hosted runners. Only the jobs for GitHub use such runners.
    pub(crate) fn fails_on_hosted_runners(&self, forge: Forge) -> bool {
        forge == Forge::GitHub
            && self.workflows.is_none()
            && self.archives.as_deref().is_none_or(str::is_empty)
    }
}

/// Copies for a project whose jobs cannot use the files in the repository of quorate. The jobs download the program from
/// `archives`.
pub(crate) fn ci_file_copies(forge: Forge, archives: Option<&str>) -> Vec<GeneratedFile> {
    let (files, folder) = match forge {
        Forge::GitHub => (&GITHUB_FILES[..], ".github/quorate/"),
        Forge::GitLab => (&GITLAB_FILES[..], ""),
        Forge::Forgejo | Forge::Gitea => (&FORGEJO_FILES[..], ".forgejo/quorate/"),
    };

    let archives = format!("released_archives='{}'", archives.unwrap_or_default());
    let copy = |&(path, text): &(&str, &str)| {
        let text = text
            .replace(".github/actions/", folder)
            .replace("released_archives=''", &archives)
            // A project does not have the source of quorate.
            .replace("SOURCE: ${{ github.action_path }}/../../..", "SOURCE: \"\"");
        GeneratedFile { path: path.to_owned(), text }
    };
    files.iter().map(copy).collect()
}

/// The released archives that a commit of quorate lists, each as `SHA256=URL`. A program cannot contain its own digest, so
/// they are read from the repository.
pub(crate) async fn fetch_released_archives(origin: &WorkflowSource) -> Option<String> {
    let file = ".github/actions/setup/setup.sh";
    let line = git::grep_remote_file(origin.repository().url(), origin.commit(), file, "^released_archives=")
        .await?;
    let archives = line.strip_prefix("released_archives='")?.strip_suffix('\'')?;

    // The text becomes a part of shell scripts.
    let is_plain = archives.chars().all(|c| c.is_ascii_alphanumeric() || " =:/._-".contains(c));
    is_plain.then(|| archives.to_owned())
}

/// The workflows that `repository` has published for this version of the program.
pub(crate) async fn pin_published_workflows(
    repository: &ForgeRepository,
    messages: &impl Messages,
) -> Result<WorkflowSource, Error> {
    let url = repository.url();
    let commit = git::fetch_remote_tag_commit(url, PUBLISHED_TAG).await.map_err(|why| {
        Error::undecided(format!("cannot read the git tags of {url}"))
            .caused_by(why)
            .hint("check the address of `--pieces`. The repository must be public")
    })?;
    let commit = commit.ok_or_else(|| {
        Error::invalid_request(format!("{url} has no git tag `{PUBLISHED_TAG}`")).hint(format!(
            "its workflow `publish` pushes that git tag at its end, so wait for it. If that repository lacks this version, \
             push the git tag `v{}` first",
            env!("CARGO_PKG_VERSION")
        ))
    })?;

    messages.note(&format!("the jobs pin {commit}, the commit of `{PUBLISHED_TAG}` in {url}"));
    format!("{url}@{commit}")
        .parse()
        .map_err(|why| Error::invalid_request("`--pieces` cannot be used").caused_by(why))
}

/// The list that cargo keeps of the programs that it installed.
#[derive(Deserialize)]
struct CargoInstallList {
    installs: std::collections::BTreeMap<String, serde_json::Value>,
}

/// The public repository and the commit that this program was installed from, if they are known.
pub(crate) async fn find_installation_origin() -> Option<WorkflowSource> {
    // Published programs are built by `.ci/dist`, and depend only on the commit.
    let address = env!("CARGO_PKG_REPOSITORY");
    if let Some(revision) = option_env!("QUORATE_REVISION").filter(|_| address.starts_with("https://")) {
        let pinned = git::fetch_remote_tag_commit(address, PUBLISHED_TAG).await.ok().flatten();
        return format!("{address}@{}", pinned.as_ref().map_or(revision, |commit| commit.as_str()))
            .parse()
            .ok();
    }

    let program = std::env::current_exe().ok()?;
    let list = files::read_file(&program.parent()?.parent()?.join(".crates2.json")).ok()?;
    match find_install_source(&list)? {
        CargoInstallSource::Repository(pieces) => Some(pieces),
        CargoInstallSource::Folder(folder) => {
            let (url, commit) = git::find_pushed_head(&folder).await?;
            format!("{}@{commit}", url.parse::<ForgeRepository>().ok()?.url()).parse().ok()
        }
    }
}

/// From where cargo installed a program.
#[derive(Debug, PartialEq, Eq)]
enum CargoInstallSource {
    Repository(WorkflowSource),
    Folder(PathBuf),
}

/// Finds quorate in the list of cargo. Its keys are like `quorate 0.1.0 (git+https://github.com/OWNER/quorate#COMMIT)`.
fn find_install_source(list: &[u8]) -> Option<CargoInstallSource> {
    let CargoInstallList { installs } = serde_json::from_slice(list).ok()?;
    let package_id = installs.keys().find_map(|name| name.strip_prefix("quorate "))?;
    let (_, source) = package_id.strip_suffix(')')?.split_once(" (")?;

    if let Some(folder) = source.strip_prefix("path+file://") {
        return Some(CargoInstallSource::Folder(Path::new(folder).to_owned()));
    }
    let (url, commit) = source.strip_prefix("git+")?.split_once('#')?;
    let url = url.split('?').next()?;
    format!("{url}@{commit}").parse().ok().map(CargoInstallSource::Repository)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_knows_where_a_program_comes_from() {
        const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
        let found = |name: &str| {
            let list =
                serde_json::json!({"installs": {"just 1.0.0 (registry+x)": {}, name: {"bins": ["quorate"]}}});
            find_install_source(list.to_string().as_bytes())
        };
        let pieces: WorkflowSource = format!("github.com/OWNER/quorate@{COMMIT}").parse().unwrap();
        for url in [
            "https://github.com/OWNER/quorate",
            "https://user:secret@github.com/OWNER/quorate?branch=main",
            "ssh://git@github.com/OWNER/quorate.git?rev=5f1c2d9",
        ] {
            let name = format!("quorate 0.1.0 (git+{url}#{COMMIT})");
            assert_eq!(found(&name), Some(CargoInstallSource::Repository(pieces.clone())), "{url}");
        }
        let folder = found("quorate 0.1.0 (path+file:///home/me/quorate)");
        assert_eq!(folder, Some(CargoInstallSource::Folder("/home/me/quorate".into())));
        for name in [
            "quorate 0.1.0 (registry+https://github.com/rust-lang/crates.io-index)",
            &format!("quorate 0.1.0 (git+file:///srv/quorate#{COMMIT})"),
            "quorate-core 0.1.0 (path+file:///home/me/quorate)",
        ] {
            assert_eq!(found(name), None, "{name}");
        }
    }
}
