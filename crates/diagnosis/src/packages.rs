//! Packages that two layers have in different versions, and the files that belong to them.

use std::collections::{BTreeMap, HashMap};

use crate::content::FileFacts;
use crate::fix::{FixAction, SuggestedFix, is_safe_word, pick_later_version};
use crate::groups::CauseFinding;
use crate::listing::{LayerListing, ListedEntry, list_folders_above};
use crate::package_records::{
    DPKG_LISTS, DPKG_STATUS, PackageRecord, PathOfPackage, RecordedPackage, find_node_package, hash_path,
    parent_of,
};
use crate::table::DifferenceCause;

/// A file or folder whose name has the version of a package.
#[derive(Debug)]
struct VersionedName<'a> {
    /// The folder, the package and the end of the name.
    identity: [&'a str; 3],
    version: &'a str,
    /// What stands between a name and a version when the package is pinned.
    separator: &'static str,
}

impl<'a> VersionedName<'a> {
    fn parse(path: &'a str) -> Option<Self> {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let by_ending =
            [(".dist-info", "=="), (".egg-info", "=="), (".jar", ":"), (".gemspec", ":"), (".gem", ":")];
        let by_folder = [("/gems", ":"), ("/.pnpm", "@")];
        let (ending, separator) =
            by_ending.into_iter().find(|(ending, _)| name.ends_with(ending)).or_else(|| {
                by_folder
                    .into_iter()
                    .find(|(end, _)| folder.ends_with(end))
                    .map(|(_, separator)| ("", separator))
            })?;

        let name = name.strip_suffix(ending)?;
        let at = name
            .as_bytes()
            .windows(2)
            .position(|pair| b"-@".contains(&pair[0]) && pair[1].is_ascii_digit())?;
        Some(Self { identity: [folder, &name[..at], ending], version: &name[at + 1..], separator })
    }
}

/// A package with another version in each layer.
#[derive(Debug)]
struct VersionChange {
    name: String,
    versions: [String; 2],
    separator: &'static str,
}

/// The index of a path's change, and the start of the checksum that its package records.
type RecordedPath = (usize, Option<[u8; 8]>);

/// The packages with different versions, and their files.
#[derive(Debug, Default)]
pub(super) struct ChangedPackages {
    changes: Vec<VersionChange>,
    /// Files and folders that belong to a change, with everything below them.
    trees: HashMap<String, usize>,
    /// The paths in the records of each side.
    recorded: [HashMap<u64, RecordedPath>; 2],
}

impl ChangedPackages {
    pub(super) fn find(listings: [&LayerListing; 2]) -> Self {
        let mut changed = Self::default();
        changed.compare_records(listings);
        changed.compare_names(listings);
        changed
    }

    /// Finds the versions that differ in a record with the same path.
    fn compare_records(&mut self, listings: [&LayerListing; 2]) {
        for (path, entry) in listings[0].entries() {
            let Some((ours, theirs)) = record_of(entry).zip(listings[1].get(path).and_then(record_of)) else {
                continue;
            };

            let mut theirs: BTreeMap<&str, &RecordedPackage> =
                theirs.packages.iter().map(|package| (package.name.as_str(), package)).collect();
            for ours in &ours.packages {
                let Some(theirs) =
                    theirs.remove(ours.name.as_str()).filter(|theirs| theirs.version != ours.version)
                else {
                    continue;
                };

                let node_package = path.strip_suffix("/package.json");
                let separator = if node_package.is_some() { "@" } else { "=" };
                let change = self.add_change(&ours.name, [&ours.version, &theirs.version], separator);
                self.trees.insert(node_package.unwrap_or(path).to_owned(), change);
                self.add_paths(0, &ours.paths, change);
                self.add_paths(1, &theirs.paths, change);

                if let Some((project, _)) = path.split_once("node_modules/") {
                    self.trees.insert(format!("{project}node_modules/.package-lock.json"), change);
                    self.trees.insert(format!("{project}package-lock.json"), change);
                } else if path == DPKG_STATUS {
                    self.add_dpkg_files(listings, &ours.name, change);
                }
            }
        }
    }

    /// Adds the files of a Debian package: `NAME.*` and `NAME:ARCHITECTURE.*` in dpkg's folder, and those that they list.
    fn add_dpkg_files(&mut self, listings: [&LayerListing; 2], name: &str, change: usize) {
        for (side, separator) in [(0, '.'), (0, ':'), (1, '.'), (1, ':')] {
            let prefix = format!("{DPKG_LISTS}{name}{separator}");
            for (path, entry) in listings[side].entries_with_prefix(&prefix) {
                if separator == ':' || !path[prefix.len()..].contains('.') {
                    self.trees.insert(path.to_owned(), change);
                    self.add_paths_of_package(side, entry, change);
                }
            }
        }
    }

    /// Finds names such as `bottle-0.13.4.dist-info` that each side has with another version.
    fn compare_names(&mut self, listings: [&LayerListing; 2]) {
        let [ours, theirs] = [0, 1].map(|side| {
            let only_here = listings[side].entries().map(|(path, _)| path);
            let only_here = only_here.filter(|path| listings[1 - side].get(path).is_none());
            // Some layers have no entries for folders.
            let named = only_here.flat_map(|path| [path, parent_of(path)]);
            let named =
                named.filter_map(|path| VersionedName::parse(path).map(|name| (name.identity, (path, name))));
            named.collect::<BTreeMap<_, _>>()
        });

        for (identity @ [folder, package, ending], (our_path, ours)) in &ours {
            let Some((their_path, theirs)) =
                theirs.get(identity).filter(|(_, theirs)| theirs.version != ours.version)
            else {
                continue;
            };

            let change = self.add_change(package, [ours.version, theirs.version], ours.separator);
            let mut has_record = false;
            for (side, path) in [our_path, their_path].into_iter().enumerate() {
                self.trees.insert((*path).to_owned(), change);
                if let Some(record) = listings[side].get(&format!("{path}/RECORD")) {
                    has_record |= self.add_paths_of_package(side, record, change);
                }
            }

            if ending.ends_with("-info") && !has_record {
                let module = format!("{folder}/{}", package.to_lowercase());
                self.trees.insert(format!("{module}.py"), change);
                self.trees.insert(module, change);
            }
        }
    }

    fn add_change(&mut self, name: &str, versions: [&str; 2], separator: &'static str) -> usize {
        self.changes.push(VersionChange {
            name: name.to_owned(),
            versions: versions.map(str::to_owned),
            separator,
        });
        self.changes.len() - 1
    }

    /// Adds the paths in a record, and returns whether it has any.
    fn add_paths_of_package(&mut self, side: usize, entry: &ListedEntry, change: usize) -> bool {
        let package = record_of(entry).and_then(|record| record.packages.first());
        let paths = package.map_or(&[][..], |package| &package.paths);
        self.add_paths(side, paths, change);
        !paths.is_empty()
    }

    fn add_paths(&mut self, side: usize, paths: &[PathOfPackage], change: usize) {
        self.recorded[side].extend(paths.iter().map(|path| (path.path_hash, (change, path.content))));
    }

    /// The cause of an entry that belongs to a changed package, and the version on each side.
    pub(super) fn find_cause(
        &self,
        path: &str,
        entries: [Option<&ListedEntry>; 2],
    ) -> Option<(CauseFinding, [String; 2])> {
        if self.changes.is_empty() {
            return None;
        }

        // A nested npm package has a version of its own.
        let least_length =
            if path.contains("/.pnpm/") { 0 } else { find_node_package(path).map_or(0, str::len) };
        let mut trees =
            [path].into_iter().chain(list_folders_above(path)).filter(|tree| tree.len() >= least_length);
        let mut change = trees.find_map(|tree| self.trees.get(tree).copied());
        let is_in_tree = change.is_some();

        for (recorded, entry) in self.recorded.iter().zip(entries) {
            let Some(entry) = entry else { continue };
            match recorded.get(&hash_path(path)) {
                // The file was changed after its installation.
                Some((_, Some(content))) if !entry.content.as_bytes().starts_with(content) => return None,
                Some((owner, _)) => change = Some(*owner),
                None if is_in_tree => {}
                None => return None,
            }
        }

        let VersionChange { name, versions, separator } = self.changes.get(change?)?;
        let version = pick_later_version(&versions[0], &versions[1]);
        let version = if is_safe_word(version) { version } else { "VERSION" };
        let name_to_pin = if is_safe_word(name) { name.as_str() } else { "NAME" };
        let fix = SuggestedFix::new(FixAction::PinVersion, format!("{name_to_pin}{separator}{version}"));
        let finding = CauseFinding::with_fixes(DifferenceCause::PackageVersions, vec![fix]);
        Some((finding, versions.each_ref().map(|version| format!("{name} {version}"))))
    }
}

fn record_of(entry: &ListedEntry) -> Option<&PackageRecord> {
    match entry.facts.as_deref()? {
        FileFacts::Packages(record) => Some(record),
        _ => None,
    }
}
