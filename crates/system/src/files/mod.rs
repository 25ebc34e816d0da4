//! Files that the user names: policies, cluster files, bundles, offline bundles and outputs.

pub mod build_outputs;
pub mod journal;
pub mod manifests;
mod unwritable;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::ErrorKind::{NotFound, PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_cluster::{ClusterSettings, EnforcementMode};
use quorate_types::encoding::{decode_text, require_utf8};
use quorate_types::error::Error;
use quorate_types::limits::{MAX_VOTE_FILES, MAX_VOTE_FILES_BYTES};
use quorate_types::oci::pack::ImageParts;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{BundleRejection, bundle};
use quorate_verify::policy::{Policy, PolicyError};
use tempfile::NamedTempFile;
pub use unwritable::{blame_folder, is_folder_fault, parent_folder};

/// Larger files are refused: 4 MiB.
pub(crate) const MAX_FILE_BYTES: u64 = 4 << 20;
pub(crate) const FILE_TOO_LARGE: &str = "the file is larger than 4 MiB";

/// Reads a file.
///
/// # Errors
/// When it cannot be read, or is larger than 4 MiB.
pub fn read_file(path: &Path) -> std::io::Result<Vec<u8>> {
    read_within_limit(File::open(path)?)
}

/// Reads a text file that people save.
///
/// # Errors
/// When it cannot be read, is larger than 4 MiB, or its text is damaged.
pub fn read_text(path: &Path) -> std::io::Result<String> {
    let text = decode_text(&read_file(path)?).into_intact();
    text.map_err(|error| std::io::Error::new(std::io::ErrorKind::InvalidData, error))
}

/// Reads stdin.
///
/// # Errors
/// When stdin cannot be read, or is larger than 4 MiB.
pub fn read_stdin() -> std::io::Result<Vec<u8>> {
    read_within_limit(std::io::stdin().lock())
}

fn read_within_limit(reader: impl std::io::Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(std::io::Error::new(std::io::ErrorKind::FileTooLarge, FILE_TOO_LARGE));
    }
    Ok(bytes)
}

/// The home folder of the user, with logins and certificates. systemd services such as containerd often run without `HOME`.
pub fn home_folder() -> Option<PathBuf> {
    std::env::home_dir().filter(|home| !home.as_os_str().is_empty())
}

/// The cache folder `name` of `quorate` (XDG base directory specification); `None` without a home folder.
pub fn cache_folder(name: &str) -> Option<PathBuf> {
    xdg_folder("XDG_CACHE_HOME", ".cache", name)
}

/// The state folder `name` of `quorate` (XDG base directory specification); `None` without a home folder.
pub fn state_folder(name: &str) -> Option<PathBuf> {
    xdg_folder("XDG_STATE_HOME", ".local/state", name)
}

fn xdg_folder(variable: &str, default_in_home: &str, name: &str) -> Option<PathBuf> {
    let absolute = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = absolute(variable).or_else(|| Some(absolute("HOME")?.join(default_in_home)))?;
    Some(base.join("quorate").join(name))
}

/// `quorate.toml` in the current folder, if it exists. `verify` does not use it, because the author of a
/// checkout controls it.
pub fn find_default_policy() -> Option<PathBuf> {
    Some(PathBuf::from("quorate.toml")).filter(|here| !is_absent(here))
}

/// Whether a file does not exist. A broken link, and any path behind one, counts as an existing file that
/// cannot be read.
pub fn is_absent(path: &Path) -> bool {
    let is_missing = path.symlink_metadata().is_err_and(|error| error.kind() == NotFound);
    let folder = path.parent().filter(|folder| *folder != Path::new(""));
    is_missing && folder.is_none_or(|folder| folder.is_dir() || is_absent(folder))
}

/// A policy with the bytes that its digest covers.
pub struct PolicyWithFiles {
    pub policy: Policy,
    pub text: String,
    /// The content of each file, by its name in the policy.
    pub named_files: BTreeMap<String, Vec<u8>>,
}

/// Reads a policy. Its key files are relative to the folder of the policy.
pub fn read_policy(path: &Path) -> Result<Policy, Error> {
    Ok(read_policy_with_files(path)?.policy)
}

/// Reads a policy as if its file had this `text`.
pub fn parse_edited_policy(path: &Path, text: &str) -> Result<Policy, Error> {
    Ok(load_policy(path, Some(text))?.policy)
}

pub fn read_policy_with_files(path: &Path) -> Result<PolicyWithFiles, Error> {
    load_policy(path, None)
}

/// Reads a file that a policy or a cluster file in `folder` names.
///
/// In a volume of Kubernetes, which has the link `..data`, a file that is newer than its Pod only has the name of its key.
pub fn read_settings_file(folder: &Path, name: &str) -> std::io::Result<Vec<u8>> {
    match read_file(&folder.join(name)) {
        Err(error) if error.kind() == NotFound && folder.join("..data").exists() => {
            read_file(&folder.join(quorate_cluster::install::config_map_key(name)))
        }
        result => result,
    }
}

fn load_policy(path: &Path, edited: Option<&str>) -> Result<PolicyWithFiles, Error> {
    let shown_path = path.display();
    let bytes = edited.map_or_else(|| read_file(path), |text| Ok(text.into())).map_err(|error| {
        Error::invalid_request(format!("cannot read the policy `{shown_path}`"))
            .caused_by(error)
            .hint("check the path in `--policy FILE` or QUORATE_POLICY. If this checkout is older than the policy, update it, or add \
             `--fetch-policy` if the command has that option")
    })?;
    let text = decode_policy(&bytes, &format!("`{shown_path}`"))?;

    let folder = path.parent().unwrap_or(Path::new(""));
    let mut lacks_file = false;
    let mut named_files = BTreeMap::new();
    let read_named_file = |name: &str| {
        let bytes = read_settings_file(folder, name).map_err(|error| {
            lacks_file |= error.kind() == NotFound;
            error.to_string()
        })?;
        named_files.insert(name.to_owned(), bytes.clone());
        Ok(bytes)
    };

    let parsed = Policy::parse(&text, read_named_file);
    let policy = parsed.map_err(|mut error| {
        // The lines of an edited text are not those of the user's file.
        if let PolicyError::Rule { line, .. } = &mut error {
            *line = line.filter(|_| edited.is_none());
        }
        let check = PrintedCommand::new("policy check", &shown_path);
        let remedy = if lacks_file {
            "a copy of a policy also needs the files that it lists, such as public keys. Get them from the project, and put \
             them next to the policy. Or correct the policy"
        } else {
            "correct the policy"
        };
        Error::invalid_request(format!("the policy `{shown_path}` is refused"))
            .caused_by(error)
            .hint(format!("{remedy}, then check it with `{check}`"))
    })?;
    Ok(PolicyWithFiles { policy, text, named_files })
}

/// The text of a policy. `name` is for messages, such as "`quorate.toml`".
pub(crate) fn decode_policy(bytes: &[u8], name: &str) -> Result<String, Error> {
    if let Some((content, hint)) = recognize_wrong_download(bytes) {
        return Err(Error::invalid_request(format!("{name} is not a policy, but {content}")).hint(hint));
    }
    require_utf8(bytes)
        .map_err(|error| Error::invalid_request(format!("the policy {name} is not UTF-8")).caused_by(error))
}

/// What a server has sent instead of a policy, and the next step. No policy begins like these files.
fn recognize_wrong_download(bytes: &[u8]) -> Option<(&'static str, &'static str)> {
    const USE_RAW_FILE: &str = "download the raw file, with `curl -fsSL`. On a forge, the button \"Raw\" has its address. \
        A private project also needs a login";
    const USE_LFS: &str =
        "in a checkout, run `git lfs pull`. On a forge, use the button that downloads the file";

    let text = decode_text(bytes).into_lossy();
    let start = text.as_bytes().trim_ascii_start();
    match start {
        [b'<', b'!' | b'?' | b'h' | b'H', ..] => Some(("a web page", USE_RAW_FILE)),
        [b'{', ..] => Some(("JSON, such as the response of an API", USE_RAW_FILE)),
        [b'4' | b'5', b'0'..=b'9', b'0'..=b'9', b':' | b' ', ..] => {
            Some(("the error of a server", USE_RAW_FILE))
        }
        _ if start.starts_with(b"version https://git-lfs.") => Some(("a pointer of git-lfs", USE_LFS)),
        _ => None,
    }
}

/// Reads the file of a cluster that uses `policy`.
pub fn read_cluster_config(path: &Path, policy: &Policy) -> Result<ClusterSettings, Error> {
    read_cluster_file_with(path, |text| ClusterSettings::parse(text, policy))
}

/// Reads the mode for nodes from the file of a cluster.
pub fn read_node_mode(path: &Path) -> Result<EnforcementMode, Error> {
    read_cluster_file_with(path, ClusterSettings::parse_node_mode)
}

fn read_cluster_file_with<T>(
    path: &Path,
    parse: impl Fn(&str) -> Result<T, PolicyError>,
) -> Result<T, Error> {
    parse(&read_cluster_text(path)?).map_err(|error| to_cluster_file_error(path, error))
}

/// The text of a cluster's file.
pub fn read_cluster_text(path: &Path) -> Result<String, Error> {
    let shown_path = path.display();
    let bytes = read_file(path).map_err(|error| {
        Error::invalid_request(format!("cannot read the cluster's file `{shown_path}`")).caused_by(error)
    })?;
    require_utf8(&bytes).map_err(|error| {
        Error::invalid_request(format!("the cluster's file `{shown_path}` is not UTF-8")).caused_by(error)
    })
}

/// The error for a cluster's file that does not parse.
pub fn to_cluster_file_error(path: &Path, cause: PolicyError) -> Error {
    Error::invalid_request(format!("the cluster's file `{}` is refused", path.display())).caused_by(cause).hint(
        "the file has `version = 1`, `mode`, `node` and `stale`, then `[[namespace]]` with `name` and `mode`, \
         `[[exempt]]` with `repository`, `reason`, `until` and `digest`, `[[mirror]]` with `registry` and `location`, \
         and `[[project]]` with `name` and `repositories`",
    )
}

/// Bundles that were read from files.
#[derive(Debug, Clone, Default)]
pub struct BundleFiles {
    /// The content of the bundles. Nothing in it is verified.
    pub bundles: Vec<Arc<[u8]>>,
    /// Files that are larger than a bundle may be.
    pub skipped: Vec<BundleRejection>,
}

/// Reads bundles from files, and from all `.json` files of folders.
///
/// # Errors
/// When a file cannot be read, a folder has no bundle, or there are more than 200 bundles or 16 MiB.
pub fn read_bundle_files(paths: &[PathBuf]) -> Result<BundleFiles, Error> {
    let too_many = |what: &str| {
        Error::invalid_request(format!("`--votes` names more than {what}"))
            .hint("name only the bundles of this image")
    };

    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            files.extend(list_bundle_files(path)?);
        } else {
            files.push(path.clone());
        }
        if files.len() > MAX_VOTE_FILES {
            return Err(too_many(&format!("{MAX_VOTE_FILES} bundles")));
        }
    }

    let mut found = BundleFiles::default();
    let mut bytes_read = 0;
    for file in files {
        let bytes = read_file(&file).map_err(|error| unreadable_error(&file, error))?;
        if bytes.len() > bundle::MAX_BYTES {
            let why = format!("`{}` has {} bytes", file.display(), bytes.len());
            found.skipped.push(BundleRejection::from_unreadable_bytes(&bytes, (Reason::BundleTooLarge, why)));
            continue;
        }

        bytes_read += bytes.len();
        if bytes_read > MAX_VOTE_FILES_BYTES {
            return Err(too_many(&format!("{} MiB of bundles", MAX_VOTE_FILES_BYTES >> 20)));
        }
        found.bundles.push(bytes.into());
    }

    Ok(found)
}

/// The `.json` files of a folder. It stops early if there are too many.
fn list_bundle_files(path: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(path).map_err(|error| unreadable_error(path, error))? {
        let file = entry.map_err(|error| unreadable_error(path, error))?.path();
        if file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
            files.push(file);
        }
        if files.len() > MAX_VOTE_FILES {
            break;
        }
    }

    if files.is_empty() {
        return Err(Error::invalid_request(format!("`{}` has no bundle", path.display()))
            .hint("bundles are files whose names end in `.json`"));
    }

    files.sort();
    Ok(files)
}

fn unreadable_error(path: &Path, error: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot read `{}`", path.display())).caused_by(error)
}

/// Reads an offline bundle.
///
/// # Errors
/// When the file cannot be read, or is not a valid offline bundle.
pub fn read_pack(path: &Path) -> Result<ImageParts, Error> {
    let shown_path = path.display();
    let bytes = read_file(path).map_err(|error| {
        Error::invalid_request(format!("cannot read the offline bundle `{shown_path}`")).caused_by(error)
    })?;

    ImageParts::from_offline_bundle(bytes).map_err(|error| {
        let reason = error.reason();
        Error::invalid_request(format!("`{shown_path}` is not a valid offline bundle ({reason})"))
            .caused_by(error)
            .hint("create one with `quorate pack`")
    })
}

/// Creates a file. With `is_secret`, only its owner can read it.
///
/// # Errors
/// When the file exists already, or cannot be written.
pub fn write_new_file(path: &Path, bytes: &[u8], is_secret: bool) -> std::io::Result<()> {
    let mode = if is_secret { 0o600 } else { 0o644 };
    let mut file = File::options().write(true).create_new(true).mode(mode).open(path)?;
    file.write_all(bytes).and_then(|()| file.sync_all()).inspect_err(|_| {
        // A full disk leaves an incomplete file, which would stop the next run.
        let _ = std::fs::remove_file(path);
    })
}

/// Writes a file, or replaces it atomically. A replaced file keeps its owner, its mode, and links to it.
///
/// Pipes, devices and standard streams are written directly. So are files that cannot be replaced.
///
/// # Errors
/// When the file cannot be written.
pub fn write_file(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let Some(replaceable) = find_replaceable_path(path) else { return std::fs::write(path, bytes) };
    match replace_atomically(&replaceable, |file| file.write_all(bytes)) {
        // The folder may belong to another user, or only this file may be mounted into a container.
        Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy) => {
            std::fs::write(path, bytes)
        }
        done => done,
    }
}

/// The path to replace, with all links resolved; `None` if the path must be written directly.
fn find_replaceable_path(path: &Path) -> Option<PathBuf> {
    if path.starts_with("/dev") || path.starts_with("/proc") {
        return None;
    }

    match std::fs::canonicalize(path) {
        Ok(file) => file.is_file().then_some(file),
        // A link to a file that does not exist yet.
        Err(_) if path.is_symlink() => None,
        Err(_) => Some(path.to_owned()),
    }
}

/// Whether stdout is redirected to this file.
pub fn is_stdout(path: &Path) -> bool {
    let stdout = std::os::fd::AsFd::as_fd(&std::io::stdout())
        .try_clone_to_owned()
        .and_then(|fd| File::from(fd).metadata());
    stdout
        .ok()
        .zip(path.metadata().ok())
        .is_some_and(|(one, other)| (one.dev(), one.ino()) == (other.dev(), other.ino()))
}

/// Writes a temporary file next to `path`, then renames it to `path`.
pub fn replace_atomically(
    path: &Path,
    write_content: impl FnOnce(&mut File) -> std::io::Result<()>,
) -> std::io::Result<()> {
    let mut temporary = create_temporary_file_in(parent_folder(path))?;
    if let Ok(existing) = std::fs::metadata(path) {
        std::os::unix::fs::fchown(temporary.as_file(), Some(existing.uid()), Some(existing.gid()))?;
        temporary.as_file().set_permissions(existing.permissions())?;
    }

    write_content(temporary.as_file_mut())?;
    temporary.as_file().sync_all()?;
    temporary.persist(path)?;
    Ok(())
}

/// A temporary file with the permissions that the umask allows. It is deleted unless it is renamed.
fn create_temporary_file_in(folder: &Path) -> std::io::Result<NamedTempFile> {
    let mut builder = tempfile::Builder::new();
    builder.permissions(std::fs::Permissions::from_mode(0o666));
    builder.prefix(".part-").tempfile_in(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_link_is_not_absent() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::os::unix::fs::symlink("nowhere", at("link")).unwrap();
        std::fs::create_dir(at("there")).unwrap();
        std::os::unix::fs::symlink("there", at("other")).unwrap();
        for name in ["link", "link/a.toml", "link/more/a.toml", "there"] {
            assert!(!is_absent(&at(name)), "{name}");
        }
        for name in ["a.toml", "there/a.toml", "other/a.toml", "missing/more/a.toml"] {
            assert!(is_absent(&at(name)), "{name}");
        }
        assert!(is_absent(Path::new("a-file-that-is-not-here")));
    }

    #[test]
    fn a_file_is_replaced_and_no_temporary_file_is_left() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let listed = || std::fs::read_dir(folder.path()).unwrap().count();
        std::fs::write(at("report.html"), "before").unwrap();
        std::os::unix::fs::symlink(at("report.html"), at("link")).unwrap();
        // A process that has the file open still reads the old content.
        let mut open = File::open(at("report.html")).unwrap();
        write_file(&at("link"), b"after").unwrap();
        let mut seen = String::new();
        open.read_to_string(&mut seen).unwrap();
        assert_eq!(
            (seen.as_str(), std::fs::read(at("report.html")).unwrap().as_slice()),
            ("before", &b"after"[..])
        );
        assert!(at("link").is_symlink());
        write_file(&at("new"), b"new").unwrap();
        assert_eq!(listed(), 3);
        // The mode is that of any new file.
        std::fs::write(at("plain"), "").unwrap();
        let mode = |name: &str| std::fs::metadata(at(name)).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode("new"), mode("plain"));
        std::fs::remove_file(at("plain")).unwrap();
        std::fs::set_permissions(at("new"), std::fs::Permissions::from_mode(0o600)).unwrap();
        write_file(&at("new"), b"new").unwrap();
        assert_eq!(mode("new"), 0o600);
        // A file is created behind a broken link.
        std::os::unix::fs::symlink(at("later"), at("early")).unwrap();
        write_file(&at("early"), b"late").unwrap();
        assert!(at("early").is_symlink());
        assert_eq!(std::fs::read(at("later")).unwrap(), b"late");
        std::fs::remove_file(at("early")).unwrap();
        std::fs::remove_file(at("later")).unwrap();

        let failed = replace_atomically(&at("new"), |_| Err(std::io::Error::other("no space")));
        assert_eq!(failed.unwrap_err().to_string(), "no space");
        assert_eq!((std::fs::read(at("new")).unwrap().as_slice(), listed()), (&b"new"[..], 3));
        assert!(write_file(&at("absent/new"), b"").is_err());
        write_file(Path::new("/dev/null"), b"gone").unwrap();
        assert!(!std::fs::metadata("/dev/null").unwrap().is_file());
    }
}
