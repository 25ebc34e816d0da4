//! Reads the CI files, the Nix files and the Dockerfiles of a checkout.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_diagnosis::dockerfile::parse_instructions;
use quorate_init::{
    DockerfileBuild, ExistingCiJobs, FlakeImage, Forge, ForgeRepository, GitTagFormat, ReleaseBranch,
    find_flake_images,
};
use quorate_system::files;
use quorate_types::encoding::decode_text;
use quorate_types::limits::MAX_SEARCHED_BYTES;

/// Larger files, and further files and folders, are not searched.
const MAX_FILE_BYTES: usize = 256 << 10;
const MAX_FILES: usize = 200;
const MAX_FOLDERS: usize = 2000;
/// The folders with CI files, and how many levels of subfolders are searched in each.
const CI_FOLDERS: [(&str, usize); 4] =
    [(".github/workflows", 0), (".forgejo/workflows", 0), (".gitea/workflows", 0), (".gitlab", 2)];
const GITLAB_PIPELINE: &str = ".gitlab-ci.yml";
/// How many levels of folders are searched for Nix files and Dockerfiles.
const MAX_FOLDER_DEPTH: usize = 3;
/// Folders with the code of other projects.
const FOREIGN_FOLDERS: [&str; 5] = ["node_modules", "vendor", "target", "templates", "examples"];

/// The forge of a checkout, if its CI files show that.
pub(crate) fn detect_forge(top: &Path) -> Option<Forge> {
    [(GITLAB_PIPELINE, Forge::GitLab), (".forgejo", Forge::Forgejo), (".gitea", Forge::Gitea)]
        .into_iter()
        .find_map(|(file, forge)| top.join(file).exists().then_some(forge))
}

/// The folder with the workflows that the forge runs today, if the folder of the new workflow would hide it. Gitea and Forgejo
/// only read the first of their folders that exists.
pub(super) fn find_hidden_workflows(top: &Path, new_workflow: &str) -> Option<(&'static str, &'static str)> {
    const FOLDERS: [&str; 3] = [".forgejo/workflows", ".gitea/workflows", ".github/workflows"];

    let mut folders = FOLDERS.into_iter().skip_while(|folder| !new_workflow.starts_with(folder));
    let new = folders.next().filter(|new| !top.join(new).exists())?;
    Some((folders.find(|folder| top.join(folder).is_dir())?, new))
}

/// The CI jobs of a checkout that push images, except for the jobs of quorate.
pub(crate) fn find_old_jobs(
    top: &Path,
    home: &ForgeRepository,
    tags: &GitTagFormat,
    default_branch: Option<&ReleaseBranch>,
) -> ExistingCiJobs {
    let listed = CI_FOLDERS
        .iter()
        .flat_map(|(folder, levels)| list_files(top, folder, *levels, has_extension(&["yml", "yaml"])));
    let gitlab = top.join(GITLAB_PIPELINE).symlink_metadata().ok().map(|_| GITLAB_PIPELINE.to_owned());
    let FileTexts { mut texts, unreadable } = read_text_files(top, gitlab.into_iter().chain(listed));

    texts.retain(|path, text| {
        let is_generated = path.contains("/release-images") && text.contains("quorate");
        !is_generated && !path.contains("/quorate")
    });

    let mut jobs = ExistingCiJobs::from_ci_files(texts, home, tags, default_branch);
    jobs.unreadable_files.extend(unreadable);
    jobs
}

/// The image packages of the checkout's flake.
pub(crate) fn find_image_packages(top: &Path) -> Vec<FlakeImage> {
    if !top.join("flake.nix").is_file() {
        return Vec::new();
    }

    let paths = list_files(top, "", MAX_FOLDER_DEPTH, has_extension(&["nix"]));
    find_flake_images(&read_text_files(top, paths).texts)
}

/// The Dockerfiles of the checkout.
pub(crate) fn find_dockerfiles(top: &Path) -> Vec<DockerfileBuild> {
    let paths = list_files(top, "", MAX_FOLDER_DEPTH, is_named_like_dockerfile);
    paths.iter().take(MAX_FILES).filter_map(|path| open_dockerfile(top, path)).collect()
}

pub(crate) fn is_named_like_dockerfile(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    let mut words = name.split(['.', '-', '_', '#']);
    !path.contains(' ')
        && !matches!(words.clone().next_back(), Some("dockerignore" | "sh"))
        && words.any(|word| matches!(word, "dockerfile" | "containerfile"))
}

/// The build that a value such as `web/Dockerfile` or `Dockerfile#STAGE` names.
pub(super) fn open_given_dockerfile(top: &Path, value: &str) -> Result<DockerfileBuild, String> {
    let name = value.trim_start_matches("./");
    let (path, build) = match name.split_once('#') {
        Some((path, stage)) => (path, open_dockerfile(top, path).and_then(|build| build.with_target(stage))),
        None => (name, open_dockerfile(top, name)),
    };

    build.ok_or_else(|| match read_checkout_file(top, path) {
        Err(why) if top.join(path).is_file() => format!("`init` cannot read {path}: {why}"),
        _ => format!("{value} is not a Dockerfile below the top of the checkout"),
    })
}

/// The build of a Dockerfile. Its context is its folder, unless it copies a file that only the top of the checkout has.
fn open_dockerfile(top: &Path, path: &str) -> Option<DockerfileBuild> {
    let instructions = parse_instructions(&read_checkout_file(top, path).ok()?);
    let folder = path.rsplit_once('/').map_or(".", |(folder, _)| folder);

    let copies = instructions
        .iter()
        .filter(|step| matches!(&*step.keyword, "COPY" | "ADD") && !step.arguments.contains("--from"));
    let mut sources = copies
        .flat_map(|step| step.arguments.split_whitespace().rev().skip(1))
        .map(|source| source.trim_matches(['[', '"', ',']).trim_start_matches('/').replace('*', ""));
    let is_alone = std::fs::read_dir(top.join(folder)).is_ok_and(|entries| entries.count() == 1);
    let needs_top = is_alone
        || sources.any(|source| top.join(&source).exists() && !top.join(folder).join(&source).exists());

    DockerfileBuild::new(path, if needs_top { "." } else { folder })
}

fn has_extension(extensions: &[&str]) -> impl Fn(&str) -> bool {
    |name| name.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension))
}

/// The text of a file in the checkout.
///
/// # Errors
/// The reason why the file cannot be searched.
pub(crate) fn read_checkout_file(top: &Path, path: &str) -> Result<String, String> {
    let file = top.join(path);
    if !file.is_file() {
        return Err("it is not a regular file".to_owned());
    }

    let bytes = files::read_file(&file).map_err(|error| error.to_string())?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(format!("it is larger than {} KiB", MAX_FILE_BYTES >> 10));
    }
    Ok(decode_text(&bytes).into_lossy())
}

/// Files of the checkout, by their paths.
#[derive(Default)]
struct FileTexts {
    texts: BTreeMap<String, String>,
    /// The files that were not read, each with the reason.
    unreadable: Vec<(String, String)>,
}

fn read_text_files(top: &Path, paths: impl IntoIterator<Item = String>) -> FileTexts {
    let mut files = FileTexts::default();
    let mut bytes = 0;
    for (number, path) in paths.into_iter().enumerate() {
        if number == MAX_FILES || bytes >= MAX_SEARCHED_BYTES {
            let why = format!(
                "`init` only reads the first {MAX_FILES} files, and {} MiB",
                MAX_SEARCHED_BYTES >> 20
            );
            files.unreadable.push((format!("{path} or a later file"), why));
            break;
        }

        match read_checkout_file(top, &path) {
            Ok(text) => {
                bytes += text.len();
                files.texts.insert(path, text);
            }
            Err(why) => files.unreadable.push((path, why)),
        }
    }
    files
}

/// The paths of the files whose names are wanted, upper levels first. Links to folders are not followed.
pub(super) fn list_files(
    top: &Path,
    folder: &str,
    levels: usize,
    is_wanted: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];

    for _ in 0..=levels {
        for folder in std::mem::take(&mut folders).into_iter().take(MAX_FOLDERS) {
            let mut entries: Vec<_> =
                std::fs::read_dir(top.join(".").join(&folder)).into_iter().flatten().flatten().collect();
            entries.sort_by_key(std::fs::DirEntry::file_name);

            for entry in entries {
                let name = entry.file_name().to_string_lossy().into_owned();
                let path = if folder.is_empty() { name.clone() } else { format!("{folder}/{name}") };
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    let is_own = !name.starts_with('.') && !FOREIGN_FOLDERS.contains(&name.as_str());
                    if is_own {
                        folders.push(path);
                    }
                } else if is_wanted(&name) {
                    found.push(path);
                }
            }
        }
    }

    found
}
