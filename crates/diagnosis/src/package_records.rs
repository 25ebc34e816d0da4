//! Reads the files in which package managers record the installed packages.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;

pub(super) const DPKG_STATUS: &str = "var/lib/dpkg/status";
pub(super) const DPKG_LISTS: &str = "var/lib/dpkg/info/";
const APK_DATABASES: [&str; 2] = ["lib/apk/db/installed", "usr/lib/apk/db/installed"];
/// The most packages, and the most paths, that are read from one file.
const MAX_PACKAGES: usize = 10_000;
const MAX_OWNED_PATHS: usize = 100_000;
const MAX_NAME_BYTES: usize = 255;

/// A format in which a package manager records what it has installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordFormat {
    DpkgStatus,
    DpkgList,
    ApkDatabase,
    PackageJson,
    PythonRecord,
}

/// The content of a record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PackageRecord {
    pub(crate) packages: Vec<RecordedPackage>,
}

/// A package in a record. Some formats only have its name and version, or only its paths.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(super) struct RecordedPackage {
    pub(crate) name: String,
    pub(crate) version: String,
    #[serde(skip)]
    pub(crate) paths: Vec<PathOfPackage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PathOfPackage {
    pub(crate) path_hash: u64,
    /// The first bytes of the SHA-256 of the content, if the record has it.
    pub(crate) content: Option<[u8; 8]>,
}

impl PathOfPackage {
    fn new(path: &str) -> Self {
        Self { path_hash: hash_path(path), content: None }
    }
}

/// Identifies a path. With a merged `/usr`, records and layers disagree about `usr/`.
pub(super) fn hash_path(path: &str) -> u64 {
    let path = path.trim_start_matches('/');
    let mut hasher = DefaultHasher::new();
    path.strip_prefix("usr/").unwrap_or(path).hash(&mut hasher);
    hasher.finish()
}

impl RecordFormat {
    pub(super) fn of_path(path: &str) -> Option<Self> {
        if path == DPKG_STATUS {
            Some(Self::DpkgStatus)
        } else if path.starts_with(DPKG_LISTS) && path.rsplit('.').next() == Some("list") {
            Some(Self::DpkgList)
        } else if APK_DATABASES.contains(&path) {
            Some(Self::ApkDatabase)
        } else if path.ends_with(".dist-info/RECORD") {
            Some(Self::PythonRecord)
        } else {
            let folder = path.strip_suffix("/package.json")?;
            (find_node_package(path) == Some(folder)).then_some(Self::PackageJson)
        }
    }

    pub(super) fn parse(self, path: &str, content: &[u8]) -> PackageRecord {
        let text = String::from_utf8_lossy(content);
        let with_paths = |paths| vec![RecordedPackage { paths, ..RecordedPackage::default() }];
        let mut packages = match self {
            Self::DpkgStatus => parse_paragraphs(&text, "Package: ", "Version: "),
            Self::ApkDatabase => parse_paragraphs(&text, "P:", "V:"),
            Self::DpkgList => {
                with_paths(text.lines().take(MAX_OWNED_PATHS).map(PathOfPackage::new).collect())
            }
            Self::PythonRecord => with_paths(parse_python_record(parent_of(parent_of(path)), &text)),
            Self::PackageJson => serde_json::from_str::<RecordedPackage>(&text).into_iter().collect(),
        };

        packages.retain(|package| package.name.len().max(package.version.len()) <= MAX_NAME_BYTES);
        packages.shrink_to_fit();
        PackageRecord { packages }
    }
}

impl PackageRecord {
    pub(super) fn heap_bytes(&self) -> usize {
        let bytes_of = |package: &RecordedPackage| {
            160 + package.name.len()
                + package.version.len()
                + package.paths.capacity() * size_of::<PathOfPackage>()
        };
        self.packages.iter().map(bytes_of).sum()
    }
}

/// Reads the database of dpkg or apk. In apk's, `F:` names a folder, and `R:` a file in it.
fn parse_paragraphs(text: &str, name_key: &str, version_key: &str) -> Vec<RecordedPackage> {
    let mut room = MAX_OWNED_PATHS;
    let parse_package = |paragraph: &str| {
        let find_value =
            |key: &str| paragraph.lines().find_map(|line| line.strip_prefix(key)).map(str::to_owned);
        let name = find_value(name_key)?;
        let version = find_value(version_key)?;
        let mut folder = "";

        let paths = paragraph.lines().filter_map(|line| match line.split_at_checked(2)? {
            ("F:", name) if name.len() <= MAX_NAME_BYTES => {
                folder = name;
                Some(PathOfPackage::new(folder))
            }
            ("R:", name) => Some(PathOfPackage::new(&format!("{folder}/{name}"))),
            _ => None,
        });
        let paths: Vec<PathOfPackage> = paths.take(room).collect();
        room -= paths.len();

        Some(RecordedPackage { name, version, paths })
    };

    text.split("\n\n").filter_map(parse_package).take(MAX_PACKAGES).collect()
}

/// Reads the lines `PATH,sha256=BASE64,SIZE` of a package in the folder `site`.
fn parse_python_record(site: &str, text: &str) -> Vec<PathOfPackage> {
    let mut paths = Vec::new();
    for line in text.lines().take(MAX_OWNED_PATHS / 2) {
        let mut fields = line.rsplitn(3, ',').skip(1);
        let (Some(hash), Some(mut file)) = (fields.next(), fields.next()) else { continue };

        let mut folder = site;
        while let Some(rest) = file.strip_prefix("../") {
            folder = parent_of(folder);
            file = rest;
        }

        // Outside of its folder, a package only has commands and documents.
        if folder == site || file.starts_with("bin/") || file.starts_with("share/") {
            let path = format!("{folder}/{file}");
            let hash = hash.strip_prefix("sha256=").and_then(|hash| URL_SAFE_NO_PAD.decode(hash).ok());
            let content = hash.and_then(|hash| hash.first_chunk().copied());
            paths.push(PathOfPackage { content, ..PathOfPackage::new(&path) });
            paths.push(PathOfPackage::new(parent_of(&path)));
        }
    }

    paths
}

pub(super) fn parent_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The folder of the innermost npm package that contains a path.
pub(super) fn find_node_package(path: &str) -> Option<&str> {
    const FOLDER: &str = "node_modules/";
    let start = path.rfind(FOLDER)? + FOLDER.len();
    let names = if path[start..].starts_with('@') { 2 } else { 1 };
    let end = path[start..].match_indices('/').nth(names - 1).map_or(path.len(), |(at, _)| start + at);
    Some(&path[..end])
}
