//! Layers of nix2container: the tar archive that it creates from store paths (`nix/tar.go` and `nix/graph.go`
//! there), byte for byte. This module has the order and the headers of the entries. The caller reads the
//! files.

use std::collections::BTreeMap;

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
    #[error("invalid options for `{path}`: {why}")]
    Options {
        /// The store path.
        path: String,
        /// The problem.
        why: String,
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
#[derive(Debug, Clone)]
pub struct StorePath {
    /// The path, such as `/nix/store/…`.
    pub path: String,
    rewrite: Option<(Regex, String)>,
    permissions: Vec<PermissionRule>,
}

#[derive(Debug, Clone)]
struct PermissionRule {
    regex: Regex,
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
        let options_error = |why: String| NixLayerError::Options { path: raw.path.clone(), why };
        if !raw.path.starts_with('/') {
            return Err(options_error("it is not absolute".to_owned()));
        }

        let rewrite = match rewrite.regex.as_str() {
            "" => None,
            regex => Some((compile_regex(regex).map_err(options_error)?, rewrite.repl)),
        };

        let permissions = perms
            .into_iter()
            .map(parse_permission_rule)
            .collect::<Result<Vec<_>, _>>()
            .map_err(options_error)?;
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

    Ok(PermissionRule { regex: compile_regex(&raw.regex)?, mode, raw })
}

fn compile_regex(regex: &str) -> Result<Regex, String> {
    RegexBuilder::new(regex)
        .unicode(false)
        .size_limit(MAX_REGEX_BYTES)
        .build()
        .map_err(|error| format!("`{regex}` is not a valid regular expression: {error}"))
}

impl StorePath {
    /// The path of a file in the layer. Empty if the file is left out.
    fn target_path(&self, source: &[u8]) -> Vec<u8> {
        match &self.rewrite {
            Some((regex, to)) => regex.replace_all(source, to.as_bytes()).into_owned(),
            None => source.to_vec(),
        }
    }

    fn permissions_for(&self, source: &[u8], kind: &LayerEntryKind, mode: u32) -> FilePermissions {
        let root = || "root".to_owned();
        let mode = if matches!(kind, LayerEntryKind::Symlink(_)) { 0o777 } else { mode };
        let mut permissions = FilePermissions { mode, uid: 0, gid: 0, uname: root(), gname: root() };

        for rule in self.permissions.iter().filter(|rule| rule.regex.is_match(source)) {
            permissions.uid = rule.raw.uid;
            permissions.gid = rule.raw.gid;
            if !rule.raw.uname.is_empty() {
                permissions.uname.clone_from(&rule.raw.uname);
            }
            if !rule.raw.gname.is_empty() {
                permissions.gname.clone_from(&rule.raw.gname);
            }
            permissions.mode = rule.mode.unwrap_or(permissions.mode);
        }

        permissions
    }
}

/// The entries of a layer. They can be added in any order, and are written sorted.
#[derive(Debug, Default)]
pub struct LayerEntries {
    root: LayerTreeNode,
    count: usize,
}

#[derive(Debug, Default)]
struct LayerTreeNode {
    /// The file at this path. `None` for a directory that was not added itself.
    file: Option<SourceFile>,
    children: BTreeMap<Vec<u8>, LayerTreeNode>,
}

/// A file that was added.
#[derive(Debug)]
struct SourceFile {
    /// The path that the caller reads the content from.
    source_path: Vec<u8>,
    kind: LayerEntryKind,
    mode: u32,
    permissions: FilePermissions,
    permission_rules: Vec<RawPermissionRule>,
}

impl SourceFile {
    fn conflicts_with(&self, kind: &LayerEntryKind, mode: u32, rules: &[RawPermissionRule]) -> bool {
        let is_same_kind = match (&self.kind, kind) {
            (LayerEntryKind::Symlink(_), LayerEntryKind::Symlink(_)) => true,
            (one, another) => one == another,
        };
        !is_same_kind || self.mode != mode || self.permission_rules != rules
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
        let target = store_path.target_path(source);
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

        let permission_rules: Vec<_> = store_path.permissions.iter().map(|rule| rule.raw.clone()).collect();
        if node.file.as_ref().is_some_and(|other| other.conflicts_with(&kind, mode, &permission_rules)) {
            return Err(NixLayerError::Twice(target_text()));
        }

        let permissions = store_path.permissions_for(source, &kind, mode);
        node.file =
            Some(SourceFile { source_path: source.to_vec(), kind, mode, permissions, permission_rules });
        Ok(())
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
        write_children(&self.root, &[], write)
    }
}

fn write_children<E>(
    node: &LayerTreeNode,
    base: &[u8],
    write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>,
) -> Result<(), E> {
    for (name, child) in &node.children {
        let path = match (base, name.as_slice()) {
            (_, b"") => b"/".to_vec(),
            (b"" | b"/", name) => [base, name].concat(),
            (base, name) => [base, b"/", name].concat(),
        };

        if let Some(SourceFile { source_path, kind, permissions, .. }) = &child.file {
            let content = match kind {
                LayerEntryKind::File(size) => Some((source_path.as_slice(), *size)),
                _ => None,
            };
            write(&encode_tar_header(&path, kind, permissions), content)?;
        } else {
            let root = "root".to_owned();
            let permissions =
                FilePermissions { mode: 0o755, uid: 0, gid: 0, uname: root.clone(), gname: root };
            write(&encode_tar_header(&path, &LayerEntryKind::Directory, &permissions), None)?;
        }

        write_children(child, &path, write)?;
    }

    Ok(())
}
