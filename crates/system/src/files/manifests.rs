//! Kubernetes manifests from files, folders and standard input.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;
use quorate_types::printed_command::{PrintedCommand, quote_for_shell};
use quorate_types::text::to_printable_line;

/// The most bytes of all manifests together: 256 MiB, enough for the Pods of several thousand nodes.
const MAX_TOTAL_BYTES: u64 = 256 << 20;
/// A folder with more manifests is refused.
const MAX_FILES: usize = 10_000;

/// A file that may contain Kubernetes objects.
#[derive(Debug)]
pub struct KubernetesManifestFile {
    /// The path of the file; `-` is standard input.
    pub path: PathBuf,
    /// The content of the file.
    pub bytes: Vec<u8>,
    /// Whether the user named the file itself, and not its folder.
    pub named: bool,
}

/// Reads files and folders. In folders, it reads the files that `kubectl apply --recursive` reads.
///
/// Their names end in `.yaml`, `.yml` or `.json`, and may begin with a dot.
///
/// # Errors
/// When a file cannot be read, a folder has no manifest or belongs to kustomize or helm, or the files are too
/// large.
pub fn read_kubernetes_manifests(paths: &[PathBuf]) -> Result<Vec<KubernetesManifestFile>, Error> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            let found = find_manifest_files(path)?;
            if found.is_empty() {
                return Err(Error::invalid_request(format!(
                    "`{}` has no manifest",
                    format_manifest_path(path)
                ))
                .hint("manifests are files whose names end in `.yaml`, `.yml` or `.json`"));
            }
            files.extend(found.into_iter().map(|path| (path, false)));
        } else {
            files.push((path.clone(), true));
        }
    }

    let mut bytes_left = MAX_TOTAL_BYTES;
    let mut manifests = Vec::with_capacity(files.len());
    for (path, named) in files {
        let bytes = read_file_or_stdin(&path, bytes_left).map_err(|error| unreadable_error(&path, error))?;
        bytes_left = bytes_left.checked_sub(bytes.len() as u64).ok_or_else(|| {
            Error::invalid_request(format!("the manifests are larger than {} MiB", MAX_TOTAL_BYTES >> 20))
                .hint("audit one namespace at a time: `kubectl get pods --namespace NAME -o json`")
        })?;
        manifests.push(KubernetesManifestFile { path, bytes, named });
    }
    Ok(manifests)
}

/// Reads at most `max_bytes` bytes, and one more if the file is larger.
fn read_file_or_stdin(path: &Path, max_bytes: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let input: &mut dyn Read =
        if path == Path::new("-") { &mut std::io::stdin().lock() } else { &mut File::open(path)? };
    input.take(max_bytes + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The manifests in a folder and in the folders below it, sorted.
fn find_manifest_files(root: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut files = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        let entries = std::fs::read_dir(&folder).map_err(|error| unreadable_error(&folder, error))?;
        for entry in entries {
            let path = entry.map_err(|error| unreadable_error(&folder, error))?.path();
            let name = path.file_name().map_or_default(|name| name.to_string_lossy().into_owned());

            refuse_generator_file(&folder, &name)?;
            if path.is_dir() {
                // `kubectl` does not follow links to folders either.
                if !path.is_symlink() {
                    folders.push(path);
                }
            } else if [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end)) {
                files.push(path);
            }
        }

        if files.len() > MAX_FILES {
            let shown = format_manifest_path(root);
            return Err(Error::invalid_request(format!("`{shown}` has more than {MAX_FILES} manifests"))
                .hint("name only the folders that are applied"));
        }
    }

    files.sort();
    Ok(files)
}

/// Fails if the file `name` makes `folder` a kustomization or a Helm chart.
fn refuse_generator_file(folder: &Path, name: &str) -> Result<(), Error> {
    let generator = match name {
        "kustomization.yaml" | "kustomization.yml" | "Kustomization" => "kustomize build",
        "Chart.yaml" => "helm template",
        _ => return Ok(()),
    };

    let shown = format_manifest_path(folder);
    let pipe = format!("{generator} {} | ", quote_for_shell(&shown));
    Err(Error::invalid_request(format!(
        "`{shown}` has a `{name}`: `{generator}` creates the objects that reach the cluster"
    ))
    .hint_with_command(&pipe, PrintedCommand::new("audit", "-")))
}

/// The name of a file or folder for a message. It can come from a pull request, so it must not imitate a line of the output.
pub fn format_manifest_path(path: &Path) -> String {
    to_printable_line(&path.to_string_lossy())
}

fn unreadable_error(path: &Path, error: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot read `{}`", format_manifest_path(path))).caused_by(error)
}
