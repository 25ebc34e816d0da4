//! Removes the hooks and settings of a git mirror.
//!
//! Git runs them beside the key. Before version 0.13.0, a flake could write them, and a mirror does not show which version
//! has used it last.

use std::fs;
use std::path::Path;

use quorate_system::files;
use quorate_types::error::Error;

use crate::removal::force_remove_folder;
use crate::unwritable_path_error;

/// The files and folders of a bare repository that only contain its refs and objects.
const DATA_ENTRIES: [&str; 6] = ["HEAD", "objects", "packed-refs", "refs", "reftable", "shallow"];
const CONFIG_FILE: &str = "config";
/// The only settings that are kept, because the refs and objects depend on them.
const FORMAT_SETTINGS: [&str; 2] = ["objectformat = sha256", "refstorage = reftable"];

/// Keeps the refs, because a run compares them with the fetched refs to find new git tags.
pub(crate) fn reset_mirror_settings(mirror: &Path) -> Result<(), Error> {
    if !mirror.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        return force_remove_folder(mirror);
    }

    for entry in fs::read_dir(mirror).map_err(unwritable_path_error(mirror))? {
        let entry = entry.map_err(unwritable_path_error(mirror))?;
        let is_known = DATA_ENTRIES.iter().chain([&CONFIG_FILE]).any(|name| entry.file_name() == *name);
        if !is_known || !entry.file_type().is_ok_and(|kind| kind.is_dir() || kind.is_file()) {
            force_remove_folder(&entry.path())?;
        }
    }
    // Git would also read the settings of the repositories that this file names.
    force_remove_folder(&mirror.join("objects/info/alternates"))?;

    let path = mirror.join(CONFIG_FILE);
    let earlier = files::read_file(&path).unwrap_or_default();
    let config = format_config(&String::from_utf8_lossy(&earlier));
    if earlier == config.as_bytes() {
        return Ok(());
    }
    files::write_file(&path, config.as_bytes()).map_err(unwritable_path_error(&path))
}

fn format_config(earlier: &str) -> String {
    let is_set = |setting: &&str| earlier.lines().any(|line| line.trim().eq_ignore_ascii_case(setting));
    let formats: Vec<&str> = FORMAT_SETTINGS.into_iter().filter(is_set).collect();
    if formats.is_empty() {
        return "[core]\n\trepositoryformatversion = 0\n\tbare = true\n".to_owned();
    }
    format!(
        "[core]\n\trepositoryformatversion = 1\n\tbare = true\n[extensions]\n\t{}\n",
        formats.join("\n\t")
    )
}
