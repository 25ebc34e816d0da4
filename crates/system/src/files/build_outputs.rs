//! Reads the files that build jobs create for `assemble` and `attest`, see [`quorate_image::handover`].

use std::fmt::Display;
use std::fs::{self, DirEntry};
use std::path::{Path, PathBuf};

use quorate_image::handover::{
    AssemblyPlan, DockerMetadata, HandoverFileError, ImageSource, StatedImageProperties, parse_digest_file,
    parse_env_file, parse_image_sources as in_json,
};
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};

use crate::files;

/// A folder with more files is refused.
const MAX_FILES: usize = 1000;

const DOCKER_METADATA_VARIABLE: &str = "DOCKER_METADATA_OUTPUT_JSON";

/// The images of a folder with a file for each digest, or the image of one such file.
///
/// # Errors
/// When the folder is empty or contains anything else.
pub fn read_digest_folder(folder: &Path, repository: &Repository) -> Result<Vec<ImageSource>, Error> {
    if folder.is_file() {
        return Ok(vec![read_digest_file(folder, repository)?]);
    }

    let read_entry = |entry: &DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_file() => read_digest_file(&entry.path(), repository),
        Ok(_) => Err(digest_file_error(&entry.path(), "it is not a file")),
        Err(error) => Err(digest_file_error(&entry.path(), error)),
    };
    list_sorted_entries(folder)?.iter().map(read_entry).collect()
}

fn read_digest_file(path: &Path, repository: &Repository) -> Result<ImageSource, Error> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let content = files::read_text(path).map_err(|error| digest_file_error(path, error))?;

    let source =
        parse_digest_file(&name, &content, repository).map_err(|error| digest_file_error(path, error))?;
    Ok(with_stating_file(path, source))
}

fn digest_file_error(path: &Path, why: impl Display) -> Error {
    Error::invalid_request(format!("`{}` does not name an image", path.display()))
        .caused_by(why.to_string())
        .hint(
            "each file must be empty and named by the 64 hex digits of a digest, or contain a digest, as \
             `quorate push --digest-file` writes it; `merge-multiple: true` makes actions/download-artifact \
             put all files into one folder",
        )
}

/// The images in a JSON or `.env` file, or in all such files of a folder. `.env` files for other images are
/// ignored.
///
/// # Errors
/// When no file has an image of `repository`, or a file is malformed or of another type.
pub fn read_descriptor_files(path: &Path, repository: &Repository) -> Result<Vec<ImageSource>, Error> {
    let paths: Vec<PathBuf> = if path.is_dir() {
        list_sorted_entries(path)?.iter().map(DirEntry::path).collect()
    } else {
        vec![path.to_owned()]
    };

    let mut sources = Vec::new();
    for path in &paths {
        let bytes = read_build_output(path)?;
        let extension = path.extension().map(|extension| extension.to_string_lossy().to_ascii_lowercase());
        match extension.as_deref() {
            Some("json") => {
                let named = in_json(&bytes, repository).map_err(|error| unusable_file_error(path, error))?;
                sources.extend(named.into_iter().map(|source| with_stating_file(path, source)));
            }
            Some("env") => {
                let file = parse_env_file(&bytes).map_err(|error| unusable_file_error(path, error))?;
                if file.is_for(repository) {
                    let source =
                        file.to_image_source(repository).map_err(|error| unusable_file_error(path, error))?;
                    sources.push(with_stating_file(path, source));
                }
            }
            _ => {
                return Err(Error::invalid_request(format!(
                    "`{}` is neither `.json` nor `.env`",
                    path.display()
                ))
                .hint("give a descriptor file, or a folder that contains only such files"));
            }
        }
    }

    if sources.is_empty() {
        return Err(Error::invalid_request(format!(
            "`{}` contains no image of `{repository}`",
            path.display()
        ))
        .hint("IMAGE_NAME of an `.env` file must be the last part of the repository's name"));
    }
    Ok(sources)
}

/// Reads the plan of an index in `repository` with `tag`.
///
/// # Errors
/// When the plan cannot be read, is malformed, or is for another repository.
pub fn read_index_plan(
    path: &Path,
    repository: &Repository,
    tag: Option<&Tag>,
) -> Result<AssemblyPlan, Error> {
    let plan = AssemblyPlan::parse(&read_build_output(path)?, repository, tag)
        .map_err(|error| unusable_file_error(path, error))?;
    Ok(AssemblyPlan {
        sources: plan.sources.into_iter().map(|source| with_stating_file(path, source)).collect(),
        ..plan
    })
}

fn with_stating_file(path: &Path, source: ImageSource) -> ImageSource {
    let by = Some(path.display().to_string());
    ImageSource { stated: StatedImageProperties { by, ..source.stated }, ..source }
}

/// The output of `docker/metadata-action` in the environment.
///
/// # Errors
/// When the variable is missing or malformed, or has nothing for `repository`.
pub fn read_docker_metadata(repository: &Repository) -> Result<DockerMetadata, Error> {
    let hint =
        "docker/metadata-action sets it for later steps of its job; pass its output `json` to other jobs";
    let text = std::env::var(DOCKER_METADATA_VARIABLE).map_err(|error| {
        Error::invalid_request(format!("cannot read {DOCKER_METADATA_VARIABLE}")).caused_by(error).hint(hint)
    })?;

    DockerMetadata::parse(text.as_bytes(), repository).map_err(|error| {
        Error::invalid_request(format!("{DOCKER_METADATA_VARIABLE} cannot be used"))
            .caused_by(error)
            .hint(hint)
    })
}

fn read_build_output(path: &Path) -> Result<Vec<u8>, Error> {
    files::read_text(path)
        .map(String::into_bytes)
        .map_err(|error| read_error(format!("cannot read `{}`", path.display()), error))
}

/// If no artifact matches its pattern, actions/download-artifact succeeds and creates no folder.
fn read_error(message: String, cause: std::io::Error) -> Error {
    let is_missing = cause.kind() == std::io::ErrorKind::NotFound;
    let error = Error::invalid_request(message).caused_by(cause);
    if is_missing {
        error.hint(format!(
            "check the path. In a CI job, also check that the download matches the names of the artifacts. {EXPIRED_HINT}"
        ))
    } else {
        error
    }
}

fn unusable_file_error(path: &Path, error: HandoverFileError) -> Error {
    Error::invalid_request(format!("`{}` cannot be used", path.display()))
        .caused_by(error)
        .hint("`quorate assemble --help` describes these files")
}

/// New build jobs can push other images, which a version tag does not accept.
const EXPIRED_HINT: &str = "If the artifacts have expired, and the candidate exists, run `quorate promote` for it yourself. \
    Without a candidate, run all jobs again";

/// The entries of a folder, sorted by name. An empty folder is an error.
fn list_sorted_entries(folder: &Path) -> Result<Vec<DirEntry>, Error> {
    let shown = folder.display();
    let mut entries = fs::read_dir(folder)
        .and_then(|entries| entries.take(MAX_FILES + 1).collect::<Result<Vec<_>, _>>())
        .map_err(|error| read_error(format!("cannot read the folder `{shown}`"), error))?;

    if entries.is_empty() {
        return Err(Error::invalid_request(format!("the folder `{shown}` is empty")).hint(format!(
            "check that the build jobs pushed their images (`push: true`) and stored their files there. {EXPIRED_HINT}"
        )));
    }
    if entries.len() > MAX_FILES {
        return Err(Error::invalid_request(format!("the folder `{shown}` has more than {MAX_FILES} files"))
            .hint("give a folder that contains only the files of one release"));
    }

    entries.sort_by_key(DirEntry::file_name);
    Ok(entries)
}
