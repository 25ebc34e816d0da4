//! The store and the caches of Nix that belong to `rebuild`. Between two runs, the whole folder can be removed.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::AllowedCaches;
use super::command::store_directory;
use crate::removal::discard_folder;
use crate::unwritable_path_error;

/// The record of all caches from which the folder may have paths. Without it, nothing in the folder is used.
const CACHES_FILE: &str = "checked-caches.json";
/// The name of that record until version 0.16.0, when an evaluation could write to the store. Such a version writes it again
/// after a downgrade.
const UNCHECKED_CACHES_FILE: &str = "allowed-caches.json";
/// Its name before version 0.13.0, when a flake could write to the whole folder.
const FORMER_CACHES_FILE: &str = "caches.json";
/// The record of the outputs that `rebuild` has built in the store of the machine, with their narHashes.
pub(super) const OUTPUTS_FILE: &str = "outputs.json";
/// The file that exists from the start of a build until its store is checked.
pub(super) const UNCHECKED_FILE: &str = "unchecked";
const STORE_FOLDER: &str = "root";
const CACHE_FOLDER: &str = "cache";
const DATA_FOLDER: &str = "data";
const TEMPORARY_FOLDER: &str = "tmp";
const EVALUATION_FOLDER: &str = "evaluation";
const HANDOVER_FOLDER: &str = "handover";
const OLD_STORE_FOLDER: &str = "old";
const REMOVED_STORE_FOLDER: &str = "removed";

/// The folder `quorate-nix` in the state folder, or in the scratch folder of a second build.
#[derive(Debug, Clone)]
pub(super) struct NixFolder(PathBuf);

impl NixFolder {
    pub(super) fn below(parent: &Path) -> Self {
        Self(parent.join("quorate-nix"))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// The folder that contains `/nix/store` and the database of the store.
    pub(super) fn store_root(&self) -> PathBuf {
        self.0.join(STORE_FOLDER)
    }

    /// The folder in which Nix remembers fetched inputs, and the answers of binary caches.
    pub(super) fn cache_folder(&self) -> PathBuf {
        self.0.join(CACHE_FOLDER)
    }

    /// The folder with the paths of the store, and the folder with its database.
    ///
    /// Nix can write to these two, but not to their parents. Otherwise it could replace the first by a link, which `rebuild`
    /// would follow.
    pub(super) fn list_store_folders(&self) -> [PathBuf; 2] {
        let store = store_directory();
        [store.strip_prefix("/").unwrap_or(&store), Path::new("nix/var/nix")]
            .map(|path| self.store_root().join(path))
    }

    pub(super) fn has_database(&self) -> bool {
        self.store_root().join("nix/var/nix/db/db.sqlite").exists()
    }

    /// The store and the caches of one evaluation, which are removed after its build.
    pub(super) fn of_evaluation(&self) -> Self {
        Self(self.0.join(EVALUATION_FOLDER))
    }

    /// The files in which an evaluation passes its paths on.
    pub(super) fn handover_folder(&self) -> PathBuf {
        self.0.join(HANDOVER_FOLDER)
    }

    /// The store of version 0.16.0, which only supplies signed paths and paths with a content hash.
    pub(super) fn of_old_store(&self) -> Self {
        Self(self.0.join(OLD_STORE_FOLDER))
    }

    /// The folder in which Nix looks for the settings of flakes that a user has accepted. It is never created.
    pub(super) fn data_folder(&self) -> PathBuf {
        self.0.join(DATA_FOLDER)
    }

    /// The folder for the files that Nix only needs during one build.
    pub(super) fn temporary_folder(&self) -> PathBuf {
        self.0.join(TEMPORARY_FOLDER)
    }

    /// Prepares the folder for builds with these caches.
    ///
    /// The folder is emptied if it was used with a cache that is no longer allowed: Nix does not record which outputs
    /// were built from the paths of that cache.
    pub(super) fn restrict_to(&self, caches: &AllowedCaches, messages: &dyn Messages) -> Result<(), Error> {
        // Version 0.4.0 called the folder `nix`, as Nix and many projects call theirs. It is only ours if it has our record.
        let former = Self(self.0.with_file_name("nix"));
        if former.read_record::<AllowedCaches>(FORMER_CACHES_FILE).is_some() {
            former.remove_store_and_records(messages)?;
        }

        let has_file = |name| !files::is_absent(&self.0.join(name));
        let is_from_earlier_version = has_file(FORMER_CACHES_FILE) || has_file(UNCHECKED_CACHES_FILE);
        let earlier: Option<AllowedCaches> =
            self.read_record(CACHES_FILE).filter(|_| !is_from_earlier_version);

        if has_file(UNCHECKED_CACHES_FILE) && !has_file(FORMER_CACHES_FILE) && self.has_database() {
            self.keep_as_old_store(messages)?;
        } else if !earlier.as_ref().is_some_and(|earlier| caches.includes(earlier)) {
            self.remove(messages)?;
        }
        if earlier.as_ref() == Some(caches) { Ok(()) } else { self.write_record(CACHES_FILE, caches) }
    }

    fn keep_as_old_store(&self, messages: &dyn Messages) -> Result<(), Error> {
        self.remove_entries(&[CACHES_FILE, OLD_STORE_FOLDER], messages)?;
        let old = self.of_old_store();
        fs::create_dir(old.path())
            .and_then(|()| fs::rename(self.store_root(), old.store_root()))
            .map_err(unwritable_path_error(old.path()))?;
        self.remove_store_and_records(messages)?;
        self.remove_entries(&[UNCHECKED_CACHES_FILE], messages)
    }

    /// Removes what `rebuild` has put into the folder.
    ///
    /// The record of the caches is removed first, so that no run uses what an interrupted removal has left.
    pub(super) fn remove(&self, messages: &dyn Messages) -> Result<(), Error> {
        self.remove_entries(&[CACHES_FILE, UNCHECKED_CACHES_FILE], messages)?;
        self.remove_entries(&[DATA_FOLDER, TEMPORARY_FOLDER, EVALUATION_FOLDER, OLD_STORE_FOLDER], messages)?;
        self.remove_store_and_records(messages)
    }

    /// Removes the entries that all versions have. Other programs may have added files to the folder `nix`.
    fn remove_store_and_records(&self, messages: &dyn Messages) -> Result<(), Error> {
        let names = [
            OUTPUTS_FILE,
            UNCHECKED_FILE,
            STORE_FOLDER,
            CACHE_FOLDER,
            REMOVED_STORE_FOLDER,
            FORMER_CACHES_FILE,
        ];
        self.remove_entries(&names, messages)
    }

    fn remove_entries(&self, names: &[&str], messages: &dyn Messages) -> Result<(), Error> {
        names.iter().try_for_each(|name| discard_folder(&self.0.join(name), messages))
    }

    /// The store is renamed first, so that an interrupt leaves no part of it in use.
    pub(super) fn remove_store(&self, messages: &dyn Messages) -> Result<(), Error> {
        let removed = self.0.join(REMOVED_STORE_FOLDER);
        discard_folder(&removed, messages)?;
        if files::is_absent(&self.store_root()) {
            return Ok(());
        }

        fs::rename(self.store_root(), &removed).map_err(unwritable_path_error(&removed))?;
        discard_folder(&removed, messages)
    }

    /// `None` if the record is missing or cannot be read. The builds that it stands for are then repeated.
    pub(super) fn read_record<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.0.join(name)).ok()?).ok()
    }

    pub(super) fn write_record(&self, name: &str, record: &impl Serialize) -> Result<(), Error> {
        let file = self.0.join(name);
        fs::create_dir_all(&self.0)
            .and_then(|()| files::write_file(&file, &serde_json::to_vec(record)?))
            .map_err(unwritable_path_error(&file))
    }
}

#[cfg(test)]
mod tests {
    use quorate_system::messages::NoMessages;

    use super::*;

    #[test]
    fn the_store_is_kept_only_while_all_its_caches_are_allowed() {
        let state = tempfile::tempdir().unwrap();
        let folder = NixFolder::below(state.path());
        let is_kept_with = |urls: &[&str], keys: &[&str]| {
            let to_strings = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
            fs::create_dir_all(folder.store_root()).unwrap();
            folder
                .restrict_to(&AllowedCaches::new(&to_strings(urls), to_strings(keys)), &NoMessages)
                .unwrap();
            folder.store_root().exists()
        };

        assert!(!is_kept_with(&["a"], &["a:1"]), "a store without a record");
        assert!(is_kept_with(&["a"], &["a:1"]));
        assert!(is_kept_with(&["b", "a"], &["b:1", "a:1"]));
        assert!(!is_kept_with(&["a"], &["b:1", "a:1"]));
        assert!(!is_kept_with(&["a"], &["a:1"]));
        fs::write(folder.path().join(CACHES_FILE), "{").unwrap();
        assert!(!is_kept_with(&["a"], &["a:1"]));

        fs::copy(folder.path().join(CACHES_FILE), folder.path().join(FORMER_CACHES_FILE)).unwrap();
        assert!(!is_kept_with(&["a"], &["a:1"]), "a store that an earlier version has used");
        assert!(is_kept_with(&["a"], &["a:1"]));
    }

    #[test]
    fn only_the_files_of_rebuild_are_removed_from_a_folder_named_nix() {
        let state = tempfile::tempdir().unwrap();
        let former = NixFolder(state.path().join("nix"));
        let others = ["profiles", DATA_FOLDER, TEMPORARY_FOLDER].map(|name| former.path().join(name));
        let record = former.path().join(FORMER_CACHES_FILE);
        let prepare = || {
            let caches = AllowedCaches::new(&[], Vec::new());
            NixFolder::below(state.path()).restrict_to(&caches, &NoMessages).unwrap();
        };
        for folder in others.iter().chain([&former.store_root()]) {
            fs::create_dir_all(folder).unwrap();
        }

        for foreign in ["", "{}", r#"{"urls":[]}"#] {
            fs::write(&record, foreign).unwrap();
            prepare();
            assert!(former.store_root().exists());
            assert_eq!(fs::read_to_string(&record).unwrap(), foreign);
        }

        fs::write(&record, r#"{"urls":[],"keys":[]}"#).unwrap();
        prepare();
        assert!(!former.store_root().exists() && !record.exists());
        assert!(others.iter().all(|folder| folder.exists()));
    }
}
