//! A copy of the TUF cache, from which a new Pod gets its trusted roots while Sigstore is down.
//!
//! The copy is only a cache: the TUF client verifies its signatures and its expiry again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Component, Path};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_clients::sigstore::trust::LAST_FETCH_FILE;
use quorate_system::files;
use serde::{Deserialize, Serialize};

/// An archive has at most this many repositories. Those with the oldest fetch are dropped.
const MAX_REPOSITORIES: usize = 16;
/// The limit for the JSON of an archive. Its entry in the Kubernetes API is then below 1 MiB, whatever the files contain.
const MAX_BYTES: usize = 960 << 10;
/// The cache of a repository has files at most this many folders deep.
const MAX_DEPTH: usize = 2;

/// The cached TUF repositories, by the name of their folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TufCacheArchive {
    repositories: BTreeMap<String, CachedTufRepository>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct CachedTufRepository {
    /// The Unix time of the last successful fetch.
    fetched: i64,
    /// The contents in base64, by relative path.
    files: BTreeMap<String, String>,
}

impl TufCacheArchive {
    /// Reads the named repositories from a cache. A repository that cannot be read is left out.
    pub(super) fn read_from_cache(cache: &Path, names: impl Iterator<Item = String>) -> Self {
        let repositories =
            names.filter_map(|name| CachedTufRepository::read(&cache.join(&name)).map(|found| (name, found)));
        Self { repositories: repositories.collect() }
    }

    /// Writes the repositories into a cache, except those that the cache has from a later fetch.
    pub(super) fn restore_to_cache(&self, cache: &Path) -> io::Result<()> {
        for (name, repository) in &self.repositories {
            let folder = cache.join(require_relative_path(name)?);
            if read_fetch_time(&folder).is_some_and(|own| own > repository.fetched) {
                continue;
            }

            for (path, content) in &repository.files {
                let path = folder.join(require_relative_path(path)?);
                fs::create_dir_all(path.parent().unwrap_or(&folder))?;
                fs::write(path, STANDARD.decode(content).map_err(io::Error::other)?)?;
            }

            let fetched = Timestamp::from_second(repository.fetched).map_err(io::Error::other)?;
            let fetched = fetched.try_into().map_err(io::Error::other)?;
            File::create(folder.join(LAST_FETCH_FILE))?.set_modified(fetched)?;
        }
        Ok(())
    }

    /// This archive, with the repositories that `other` has from a later fetch.
    pub(super) fn merged_with(&self, other: &Self) -> Self {
        let mut repositories = self.repositories.clone();
        for (name, repository) in &other.repositories {
            if repositories.get(name).is_none_or(|own| own.fetched < repository.fetched) {
                repositories.insert(name.clone(), repository.clone());
            }
        }

        // A repository that exceeds its share only gets the space that the others leave (invariant 53).
        let mut ranked: Vec<_> =
            repositories.into_iter().map(|entry| (count_json_bytes(&entry), entry)).collect();
        ranked.sort_by_key(|(bytes, (_, repository))| {
            (*bytes > MAX_BYTES / MAX_REPOSITORIES, std::cmp::Reverse(repository.fetched))
        });

        let mut free_bytes = MAX_BYTES;
        let fitting = ranked.into_iter().filter_map(|(bytes, entry)| {
            free_bytes = free_bytes.checked_sub(bytes)?;
            Some(entry)
        });
        Self { repositories: fitting.take(MAX_REPOSITORIES).collect() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.repositories.is_empty()
    }
}

impl CachedTufRepository {
    fn read(folder: &Path) -> Option<Self> {
        let mut repository = Self { fetched: read_fetch_time(folder)?, files: BTreeMap::new() };
        repository.add_files(folder, "", MAX_DEPTH).ok()?;
        Some(repository)
    }

    fn add_files(&mut self, folder: &Path, prefix: &str, depth: usize) -> io::Result<()> {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            let path = format!("{prefix}{}", entry.file_name().display());
            if kind.is_file() {
                self.files.insert(path, STANDARD.encode(files::read_file(&entry.path())?));
            } else if kind.is_dir() && depth > 0 {
                self.add_files(&entry.path(), &format!("{path}/"), depth - 1)?;
            }
        }
        Ok(())
    }
}

fn count_json_bytes(entry: &(String, CachedTufRepository)) -> usize {
    serde_json::to_vec(entry).map_or(usize::MAX, |json| json.len())
}

fn read_fetch_time(repository: &Path) -> Option<i64> {
    let modified = fs::metadata(repository.join(LAST_FETCH_FILE)).ok()?.modified().ok()?;
    Some(Timestamp::try_from(modified).ok()?.as_second())
}

/// Refuses a path that could lead out of its folder.
fn require_relative_path(path: &str) -> io::Result<&str> {
    let is_inside = Path::new(path).components().all(|part| matches!(part, Component::Normal(_)));
    if is_inside { Ok(path) } else { Err(io::Error::other(format!("{path:?} is not a relative path"))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_archive(path: &str, fetched_at: i64) -> TufCacheArchive {
        let files = [
            (path.to_owned(), STANDARD.encode(fetched_at.to_string())),
            (LAST_FETCH_FILE.to_owned(), String::new()),
        ];
        TufCacheArchive {
            repositories: [(
                "tuf".to_owned(),
                CachedTufRepository { fetched: fetched_at, files: files.into() },
            )]
            .into(),
        }
    }

    #[test]
    fn the_later_fetch_wins() {
        let (old, new) =
            (sample_archive("targets/root.json", 1_000), sample_archive("targets/root.json", 2_000));
        assert_eq!((&old.merged_with(&new), &new.merged_with(&old)), (&new, &new));
        let cache = tempfile::tempdir().unwrap();
        for (restored, expected) in [(&old, &old), (&new, &new), (&old, &new)] {
            restored.restore_to_cache(cache.path()).unwrap();
            assert_eq!(
                &TufCacheArchive::read_from_cache(cache.path(), ["tuf".to_owned()].into_iter()),
                expected
            );
        }
    }

    #[test]
    fn a_large_repository_displaces_no_other() {
        let list_copied = |sizes: &[usize]| {
            let repositories = sizes.iter().zip(0..).map(|(kib, fetched)| {
                let files = [("root.json".to_owned(), "A".repeat(kib << 10))].into();
                (format!("{fetched:02}"), CachedTufRepository { fetched, files })
            });
            let own = TufCacheArchive { repositories: repositories.collect() };
            TufCacheArchive::default()
                .merged_with(&own)
                .repositories
                .into_values()
                .map(|one| one.fetched)
                .collect::<Vec<_>>()
        };

        assert_eq!(list_copied(&[40, 2_000]), [0]);
        assert_eq!(list_copied(&[40, 950]), [0]);
        assert_eq!(list_copied(&[40, 500]), [0, 1]);
        assert_eq!(list_copied(&[&[59; 16][..], &[61]].concat()), Vec::from_iter(0..16));
    }

    #[test]
    fn no_file_is_written_outside_the_cache() {
        let folder = tempfile::tempdir().unwrap();
        let outside = folder.path().join("outside");
        for path in ["../../outside", outside.to_str().unwrap()] {
            assert!(sample_archive(path, 1).restore_to_cache(&folder.path().join("cache")).is_err());
        }
        assert!(!outside.exists());
    }
}
