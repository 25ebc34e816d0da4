//! Layers of nix2container: the tar archive that it creates from store paths (`nix/tar.go` and `nix/graph.go`
//! there), byte for byte. This module has the order and the headers of the entries. The caller reads the
//! files.

use std::collections::BTreeMap;
use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};
use serde::Deserialize;

use super::header::{FilePermissions, LayerEntryKind, encode_tar_header};

/// The maximum number of entries in a layer.
const MAX_ENTRIES: usize = 1_000_000;
/// The maximum memory of a compiled regular expression.
const MAX_REGEX_BYTES: usize = 1 << 20;
/// The maximum length of a path on Linux.
const MAX_PATH_BYTES: usize = 4096;
/// The suffix that Nix adds to names that only differ in case, on file systems that ignore case.
const CASE_HACK_SUFFIX: &[u8] = b"~nix~case~hack~";
/// The room for the name of a user or group in a ustar header.
const MAX_OWNER_NAME_BYTES: usize = 32;
/// The highest mode, user or group in a ustar header.
const MAX_HEADER_NUMBER: u32 = 0o777_7777;

/// Why store paths cannot become a layer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NixLayerError {
    /// The options of a store path are invalid or unknown.
    #[error("invalid options for `{path}`: {problem}")]
    Options {
        /// The store path.
        path: String,
        /// The problem.
        problem: String,
    },
    /// Two different files have the same path in the layer.
    #[error("two different files have the path `{0}`")]
    Twice(String),
    /// A rewritten path has an empty part, `.` or `..`, or is too long.
    #[error("`{0}` is not a valid path in a layer")]
    Path(String),
    /// The layer has too many entries.
    #[error("the layer has more than {MAX_ENTRIES} entries")]
    TooMany,
}

/// A store path of a layer, with the options for its files.
///
/// Its regular expressions are valid, but only compiled while they are used. Each can need megabytes, and an image JSON can
/// have thousands.
#[derive(Debug, Clone)]
pub struct StorePath {
    /// The path, such as `/nix/store/…`.
    pub path: String,
    rewrite: RawPathRewrite,
    permissions: Arc<[PermissionRule]>,
}

#[derive(Debug, PartialEq, Eq)]
struct PermissionRule {
    raw: RawPermissionRule,
    mode: Option<u32>,
}

/// A store path in the image JSON. Unknown options are refused, because they would result in another layer.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with the `path` of a store path")]
pub(super) struct RawStorePath {
    path: String,
    options: Option<RawPathOptions>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "an object with `rewrite` or `perms`")]
struct RawPathOptions {
    rewrite: RawPathRewrite,
    perms: Vec<RawPermissionRule>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default, expecting = "an object with `regex` and `repl`")]
struct RawPathRewrite {
    regex: String,
    repl: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `regex` and permissions")]
struct RawPermissionRule {
    regex: String,
    #[serde(default)]
    mode: String,
    #[serde(default)]
    uid: u32,
    #[serde(default)]
    gid: u32,
    #[serde(default)]
    uname: String,
    #[serde(default)]
    gname: String,
}

impl TryFrom<RawStorePath> for StorePath {
    type Error = NixLayerError;

    fn try_from(raw: RawStorePath) -> Result<Self, NixLayerError> {
        let RawPathOptions { rewrite, perms } = raw.options.unwrap_or_default();
        let options_error = |problem: String| NixLayerError::Options { path: raw.path.clone(), problem };
        if !raw.path.starts_with('/') {
            return Err(options_error("it is not absolute".to_owned()));
        }

        if !rewrite.regex.is_empty() {
            compile_regex(&rewrite.regex).map_err(options_error)?;
        }

        let permissions =
            perms.into_iter().map(parse_permission_rule).collect::<Result<_, _>>().map_err(options_error)?;
        Ok(Self { rewrite, permissions, path: raw.path })
    }
}

fn parse_permission_rule(raw: RawPermissionRule) -> Result<PermissionRule, String> {
    let mode = match raw.mode.as_str() {
        "" => None,
        digits => {
            Some(u32::from_str_radix(digits, 8).map_err(|_| format!("`{digits}` is not an octal mode"))?)
        }
    };

    let fits_header = |number: u32| number <= MAX_HEADER_NUMBER;
    if !fits_header(raw.uid) || !fits_header(raw.gid) || !mode.is_none_or(fits_header) {
        return Err(format!("a mode, user or group is too large: the limit is {MAX_HEADER_NUMBER}"));
    }

    let is_valid_name = |name: &str| name.is_ascii() && name.len() <= MAX_OWNER_NAME_BYTES;
    if !is_valid_name(&raw.uname) || !is_valid_name(&raw.gname) {
        return Err("the name of a user or group is too long, or not ASCII".to_owned());
    }

    compile_regex(&raw.regex)?;
    Ok(PermissionRule { raw, mode })
}

fn compile_regex(regex: &str) -> Result<Regex, String> {
    RegexBuilder::new(regex)
        .unicode(false)
        .size_limit(MAX_REGEX_BYTES)
        .build()
        .map_err(|error| format!("`{regex}` is not a valid regular expression: {error}"))
}

impl PermissionRule {
    fn apply_to(&self, permissions: &mut FilePermissions) {
        permissions.uid = self.raw.uid;
        permissions.gid = self.raw.gid;
        if !self.raw.uname.is_empty() {
            permissions.uname.clone_from(&self.raw.uname);
        }
        if !self.raw.gname.is_empty() {
            permissions.gname.clone_from(&self.raw.gname);
        }
        permissions.mode = self.mode.unwrap_or(permissions.mode);
    }
}

fn root_permissions(mode: u32) -> FilePermissions {
    FilePermissions { mode, uid: 0, gid: 0, uname: "root".to_owned(), gname: "root".to_owned() }
}

/// The entries of a layer. They can be added in any order, and are written sorted.
#[derive(Debug, Default)]
pub struct LayerEntries {
    root: LayerTreeNode,
    count: usize,
    files: Vec<SourceFile>,
    /// The files of a store path usually follow each other, so they share one compiled expression.
    last_rewrite: Option<Regex>,
}

#[derive(Debug, Default)]
struct LayerTreeNode {
    /// The position of its file in `files`. `None` for a directory that was not added itself.
    file: Option<usize>,
    children: BTreeMap<Vec<u8>, LayerTreeNode>,
}

/// A file that was added.
#[derive(Debug)]
struct SourceFile {
    /// The path that the caller reads the content from.
    source_path: Vec<u8>,
    kind: LayerEntryKind,
    mode: u32,
    permission_rules: Arc<[PermissionRule]>,
}

impl SourceFile {
    fn default_permissions(&self) -> FilePermissions {
        root_permissions(if matches!(self.kind, LayerEntryKind::Symlink(_)) { 0o777 } else { self.mode })
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        let is_same_kind = match (&self.kind, &other.kind) {
            (LayerEntryKind::Symlink(_), LayerEntryKind::Symlink(_)) => true,
            (one, another) => one == another,
        };
        !is_same_kind || self.mode != other.mode || self.permission_rules != other.permission_rules
    }
}

impl LayerEntries {
    /// Adds the file at `source`, with its permission bits.
    ///
    /// # Errors
    /// If another file has the same path in the layer, or the path is invalid.
    pub fn add(
        &mut self,
        store_path: &StorePath,
        source: &[u8],
        kind: LayerEntryKind,
        mode: u32,
    ) -> Result<(), NixLayerError> {
        let target = self.rewrite_path(store_path, source)?;
        if target.is_empty() {
            return Ok(());
        }
        if target.len() > MAX_PATH_BYTES {
            return Err(NixLayerError::Path(format!("a path of {} bytes", target.len())));
        }

        let target_text = || String::from_utf8_lossy(&target).into_owned();
        let mut node = &mut self.root;
        for (number, part) in target.split(|byte| *byte == b'/').enumerate() {
            if (part.is_empty() && number > 0) || part == b"." || part == b".." {
                return Err(NixLayerError::Path(target_text()));
            }

            let suffix_at =
                part.windows(CASE_HACK_SUFFIX.len()).rposition(|window| window == CASE_HACK_SUFFIX);
            let part = part.get(..suffix_at.unwrap_or(part.len())).unwrap_or(part);
            node = node.children.entry(part.to_vec()).or_insert_with(|| {
                self.count += 1;
                LayerTreeNode::default()
            });
        }
        if self.count > MAX_ENTRIES {
            return Err(NixLayerError::TooMany);
        }

        let permission_rules = store_path.permissions.clone();
        let file = SourceFile { source_path: source.to_vec(), kind, mode, permission_rules };
        match node.file.and_then(|position| self.files.get_mut(position)) {
            Some(other) if other.conflicts_with(&file) => return Err(NixLayerError::Twice(target_text())),
            Some(other) => *other = file,
            None => {
                node.file = Some(self.files.len());
                self.files.push(file);
            }
        }
        Ok(())
    }

    /// The path of a file in the layer. Empty if the file is left out.
    fn rewrite_path(&mut self, store_path: &StorePath, source: &[u8]) -> Result<Vec<u8>, NixLayerError> {
        let RawPathRewrite { regex, repl } = &store_path.rewrite;
        if regex.is_empty() {
            return Ok(source.to_vec());
        }

        let compiled = match self.last_rewrite.take() {
            Some(last) if last.as_str() == regex => last,
            _ => compile_regex(regex)
                .map_err(|problem| NixLayerError::Options { path: store_path.path.clone(), problem })?,
        };
        Ok(self.last_rewrite.insert(compiled).replace_all(source, repl.as_bytes()).into_owned())
    }

    /// The files with their permissions. Each rule is applied to all files of its store path before the next is compiled.
    fn apply_permission_rules(&self) -> Vec<(&SourceFile, FilePermissions)> {
        let mut files: Vec<_> = self.files.iter().map(|file| (file, file.default_permissions())).collect();

        let mut by_store_path = BTreeMap::new();
        for (file, permissions) in &mut files {
            let rules = &*file.permission_rules;
            let (_, own_files) = by_store_path.entry(rules.as_ptr()).or_insert((rules, Vec::new()));
            own_files.push((&file.source_path, permissions));
        }

        for (rules, mut own_files) in by_store_path.into_values() {
            for rule in rules {
                // `parse_permission_rule` has refused each expression that does not compile.
                let Ok(regex) = compile_regex(&rule.raw.regex) else { continue };
                for (_, permissions) in own_files.iter_mut().filter(|(path, _)| regex.is_match(path)) {
                    rule.apply_to(permissions);
                }
            }
        }
        files
    }

    /// Calls `write` for each entry in order, with its header, and with the source and size of its content if
    /// it is a file.
    ///
    /// # Errors
    /// The errors of `write`.
    pub fn write_each<E>(
        &self,
        write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>,
    ) -> Result<(), E> {
        write_children(&self.root, &[], &self.apply_permission_rules(), write)
    }
}

fn write_children<E>(
    node: &LayerTreeNode,
    base: &[u8],
    files: &[(&SourceFile, FilePermissions)],
    write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>,
) -> Result<(), E> {
    for (name, child) in &node.children {
        let path = match (base, name.as_slice()) {
            (_, b"") => b"/".to_vec(),
            (b"" | b"/", name) => [base, name].concat(),
            (base, name) => [base, b"/", name].concat(),
        };

        if let Some((SourceFile { source_path, kind, .. }, permissions)) =
            child.file.and_then(|position| files.get(position))
        {
            let content = match kind {
                LayerEntryKind::File(size) => Some((source_path.as_slice(), *size)),
                _ => None,
            };
            write(&encode_tar_header(&path, kind, permissions), content)?;
        } else {
            write(&encode_tar_header(&path, &LayerEntryKind::Directory, &root_permissions(0o755)), None)?;
        }

        write_children(child, &path, files, write)?;
    }

    Ok(())
}
