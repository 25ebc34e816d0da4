//! The rules that find the causes of one entry that differs.
//!
//! Suppose that both layers have `app/main.pyc`, with different modification times and different bytes.
//!
//! 1. [`EntryPair::find_severity`] finds that the entries differ, and most severely in their content.
//! 2. [`EntryRules::find_causes`] explains the headers: `FileTimes`.
//! 3. It then tries the rules for the content. If the files only differ in the time that Python stores, it adds `PycTimes`.
//!
//! If no rule explains the content, the whole entry is unexplained, and the cause of its headers is dropped too.

use std::collections::HashSet;

use jiff::Timestamp;
use quorate_types::oci::Digest;

use crate::content::{FileFacts, JAVA_ARCHIVES, extension_of};
use crate::difference::DifferenceCauseCode;
use crate::fix::FixAction;
use crate::groups::CauseFinding;
use crate::history::copies_files;
use crate::listing::{EntryType, Fingerprint, LayerListing, ListedEntry, is_whiteout, list_folders_above};
use crate::packages::ChangedPackages;
use crate::path_rules::{ProgramFolders, find_path_rule};
use crate::table::{DifferenceCause, FixLine, UV_FIXES};
use crate::timeless::TimedFormat;

/// The bits that a umask usually clears.
const GROUP_AND_OTHER_BITS: u64 = 0o077;
const WRITE_BIT_OF_OTHERS: u64 = 0o002;
const SET_ID_BITS: u64 = 0o6000;
/// In these folders, an empty folder is no submodule, and no umask explains that all users can write.
const SYSTEM_FOLDERS: [&str; 13] = [
    "bin",
    "dev",
    "etc",
    "lib",
    "lib64",
    "run",
    "sbin",
    "usr/bin",
    "usr/lib",
    "usr/local/bin",
    "usr/local/sbin",
    "usr/sbin",
    "var/spool",
];
/// The permissions of these files protect the accounts. No umask changes them.
const ACCOUNT_FILES: [&str; 5] = ["etc/group", "etc/gshadow", "etc/passwd", "etc/shadow", "etc/sudoers"];
/// What a build tool mounts during a `RUN` step. Some tools leave an empty entry behind.
const MOUNT_POINTS: [&str; 9] =
    ["dev", "etc", "etc/hostname", "etc/hosts", "etc/resolv.conf", "proc", "run", "run/.containerenv", "sys"];
/// The `adduser` of Alpine does not read `SOURCE_DATE_EPOCH`.
pub(super) const REMOVE_SHADOW_DAYS: FixLine =
    (FixAction::AppendToStep, r"&& sed -i -E 's/^([^:]*:[^:]*:)[1-9][0-9]*/\1/' /etc/shadow*");

/// The index of our image in each pair, such as [`EntryPair::sides`].
pub(super) const OURS: usize = 0;
/// The index of the image that ours is compared with.
pub(super) const THEIRS: usize = 1;

/// No rule explains a difference, so it may be a real change.
#[derive(Debug)]
pub(super) struct Unexplained;

/// An entry of one or both layers.
#[derive(Debug, Clone, Copy)]
pub(super) struct EntryPair<'a> {
    pub(super) path: &'a str,
    /// The entry of [`OURS`] and [`THEIRS`]. `None` if that layer lacks the path.
    pub(super) sides: [Option<&'a ListedEntry>; 2],
}

impl<'a> EntryPair<'a> {
    fn both(&self) -> Option<(&'a ListedEntry, &'a ListedEntry)> {
        self.sides[OURS].zip(self.sides[THEIRS])
    }

    fn present(&self) -> impl Iterator<Item = &'a ListedEntry> {
        self.sides.into_iter().flatten()
    }

    /// The side that lacks the entry, and the entry of the other side.
    pub(super) fn find_missing_side(&self) -> Option<(usize, &'a ListedEntry)> {
        match self.sides {
            [None, Some(entry)] => Some((OURS, entry)),
            [Some(entry), None] => Some((THEIRS, entry)),
            _ => None,
        }
    }

    pub(super) fn is_program(&self) -> bool {
        self.present().any(|entry| entry.is_program)
    }

    fn has_same_content(&self) -> bool {
        self.both().is_some_and(|(ours, theirs)| {
            // If a listing lacks the target of a hard link, the target is compared under its own path.
            let is_unresolved = ours.kind == EntryType::HardLink || theirs.kind == EntryType::HardLink;
            let is_hard_link = |entry: &ListedEntry| entry.kind != EntryType::Symlink;
            let is_same_link =
                ours.link_target() == theirs.link_target() && is_hard_link(ours) && is_hard_link(theirs);
            (ours.kind, ours.content) == (theirs.kind, theirs.content) || is_unresolved && is_same_link
        })
    }

    /// The most severe kind of difference. `None` if the entries are equal.
    pub(super) fn find_severity(&self) -> Option<DifferenceCauseCode> {
        let Some((ours, theirs)) = self.both() else { return Some(DifferenceCauseCode::Files) };
        if !self.has_same_content() {
            return Some(DifferenceCauseCode::Files);
        }

        if (ours.mode, ours.owner, ours.attributes) != (theirs.mode, theirs.owner, theirs.attributes) {
            Some(DifferenceCauseCode::Permissions)
        } else if ours.mtime != theirs.mtime {
            Some(DifferenceCauseCode::Timestamps)
        } else {
            (ours.format != theirs.format).then_some(DifferenceCauseCode::Headers)
        }
    }

    /// The value of each side for a kind of difference.
    pub(super) fn describe(&self, kind: DifferenceCauseCode) -> [String; 2] {
        let has_other_attributes =
            self.both().is_some_and(|(ours, theirs)| ours.attributes != theirs.attributes);
        self.sides.map(|entry| match entry {
            Some(entry) => describe_side(entry, kind, has_other_attributes),
            None => "no such file".to_owned(),
        })
    }
}

/// Describes the properties of one entry that matter for a difference of this `kind`.
fn describe_side(entry: &ListedEntry, kind: DifferenceCauseCode, has_other_attributes: bool) -> String {
    match (kind, entry.kind) {
        (DifferenceCauseCode::Permissions, _) => {
            let mode = entry.mode;
            let (user, group) = entry.owner;
            let has_attributes = has_other_attributes && entry.has_attributes();
            let more = if has_attributes {
                format!(", further attributes {}", to_short_hex(entry.attributes))
            } else {
                String::new()
            };
            format!("mode {mode:o}, owner {user}:{group}{more}")
        }
        (DifferenceCauseCode::Timestamps, _) => {
            let (seconds, nanoseconds) = entry.mtime;
            let time = i32::try_from(nanoseconds).ok().and_then(|part| Timestamp::new(seconds, part).ok());
            time.map_or_else(|| format!("mtime {seconds}"), |time| format!("mtime {time}"))
        }
        (DifferenceCauseCode::Headers, _) => format!("header format {}", to_short_hex(entry.format)),
        (_, EntryType::File) => format!("{} bytes, {}", entry.size, entry.content),
        (_, EntryType::Symlink) => format!("a link to {}", entry.link_target().unwrap_or_default()),
        (_, EntryType::HardLink) => format!("the file {}", entry.link_target().unwrap_or_default()),
        (_, EntryType::Folder) => "a folder".to_owned(),
        (_, EntryType::Special) => "a device or pipe".to_owned(),
    }
}

/// Enough digits to tell two fingerprints apart.
fn to_short_hex(fingerprint: Fingerprint) -> String {
    let number = fingerprint[..6].iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
    format!("{number:012x}")
}

/// A cause of an entry, with the value of each side.
pub(super) type EntryCause = (CauseFinding, [String; 2]);

/// What two entries must share to be one entry in two folders, as in a cache with random names.
#[derive(Debug, PartialEq, Eq, Hash)]
struct MovedEntry<'a> {
    name: &'a str,
    content: Digest,
    attributes: Fingerprint,
    /// The target of a hard link, with the mode and the owner that it gets.
    link: Option<(&'a str, u64, (u64, u64))>,
}

impl<'a> MovedEntry<'a> {
    fn new(path: &'a str, entry: &'a ListedEntry) -> Self {
        Self {
            name: file_name_of(path),
            content: entry.content,
            attributes: entry.attributes,
            link: entry.link_target().map(|target| (target, entry.mode, entry.owner)),
        }
    }
}

/// The rules, with what they know about all entries of two listings.
#[derive(Debug)]
pub(super) struct EntryRules<'a> {
    listings: [&'a LayerListing; 2],
    packages: ChangedPackages,
    /// The entries other than plain data that only one side has, below the paths of the table.
    moved_entries: [HashSet<MovedEntry<'a>>; 2],
    program_folders: ProgramFolders,
    /// Whether each side has one owner for all entries, and the owners differ.
    has_builder_owners: bool,
    has_other_tools: bool,
}

impl<'a> EntryRules<'a> {
    pub(super) fn new(listings: [&'a LayerListing; 2], has_other_tools: bool) -> Self {
        let moved_entries = [(OURS, THEIRS), (THEIRS, OURS)].map(|(side, other_side)| {
            let only_here = listings[side].entries().filter(|(path, entry)| {
                !is_plain_data(path, entry)
                    && listings[other_side].get(path).is_none()
                    && find_path_rule(path).is_some()
            });
            only_here.map(|(path, entry)| MovedEntry::new(path, entry)).collect()
        });

        let installed = listings[OURS]
            .entries()
            .filter(|(path, entry)| entry.is_program && listings[THEIRS].get(path).is_some());
        let program_folders = ProgramFolders::of_programs(installed.map(|(path, _)| path));

        let [ours, theirs] = listings.map(find_common_owner);
        let has_builder_owners = ours.zip(theirs).is_some_and(|(ours, theirs)| ours != theirs);

        let packages = ChangedPackages::find(listings);
        Self { listings, packages, moved_entries, program_folders, has_builder_owners, has_other_tools }
    }

    /// The causes of all differences between two entries.
    pub(super) fn find_causes(
        &self,
        pair: EntryPair<'_>,
        step: Option<&str>,
    ) -> Result<Vec<EntryCause>, Unexplained> {
        let mut causes = self.find_header_causes(pair)?;
        if pair.has_same_content() {
            return Ok(causes);
        }

        let of_content = |finding: CauseFinding| (finding, pair.describe(DifferenceCauseCode::Files));
        if let Some(finding) = self.match_path(pair, step) {
            // The fix removes the file, so its headers do not matter.
            return Ok(vec![of_content(finding)]);
        }

        let cause = find_time_cause(pair, step)
            .or_else(|| find_lfs_cause(pair))
            .map(of_content)
            .or_else(|| find_go_cause(pair))
            .or_else(|| self.packages.find_cause(pair.path, pair.sides))
            .or_else(|| self.find_uv_record_cause(pair).map(of_content))
            .or_else(|| self.find_leftover_cause(pair, step).map(of_content))
            .ok_or(Unexplained)?;
        causes.push(cause);
        Ok(causes)
    }

    fn find_header_causes(&self, pair: EntryPair<'_>) -> Result<Vec<EntryCause>, Unexplained> {
        let Some((ours, theirs)) = pair.both() else { return Ok(Vec::new()) };

        let grants_no_more_than_owner = |mode: u64| {
            let owner_rights = mode >> 6;
            let group_and_other_rights = (mode >> 3 | mode) & 0o7;
            group_and_other_rights & !owner_rights == 0
        };
        let changed_bits = ours.mode ^ theirs.mode;
        // A hard link also sets the mode of its target.
        let paths = || pair.present().filter_map(ListedEntry::link_target).chain([pair.path]);
        let opens_system_path = changed_bits & WRITE_BIT_OF_OTHERS != 0 && paths().any(is_system_path);
        let is_umask = !opens_system_path
            && changed_bits & !GROUP_AND_OTHER_BITS == 0
            && (ours.mode | theirs.mode) & SET_ID_BITS == 0
            && grants_no_more_than_owner(ours.mode)
            && grants_no_more_than_owner(theirs.mode)
            && !paths().any(|path| ACCOUNT_FILES.contains(&path));

        let is_owned_by_builder = self.has_builder_owners && ours.mode & SET_ID_BITS == 0;
        let has_other_mode = ours.mode != theirs.mode;
        let has_other_owner = ours.owner != theirs.owner;

        if ours.attributes != theirs.attributes
            || has_other_mode && !is_umask
            || has_other_owner && !is_owned_by_builder
        {
            return Err(Unexplained);
        }

        let mut causes = Vec::new();
        let mut add = |cause, kind| causes.push((CauseFinding::from_cause(cause), pair.describe(kind)));
        if has_other_mode {
            add(DifferenceCause::UmaskModes, DifferenceCauseCode::Permissions);
        }
        if has_other_owner {
            add(DifferenceCause::FileOwners, DifferenceCauseCode::Permissions);
        }
        if ours.mtime != theirs.mtime {
            add(DifferenceCause::FileTimes, DifferenceCauseCode::Timestamps);
        }
        if ours.has_overlay_mark != theirs.has_overlay_mark {
            add(DifferenceCause::StorageDriver, DifferenceCauseCode::Headers);
        } else if ours.format != theirs.format && !has_other_owner {
            add(DifferenceCause::TarHeaders, DifferenceCauseCode::Headers);
        }

        Ok(causes)
    }

    /// The cause by the paths of the table. It never applies to a symbolic link, a device, a changed program, or an entry that
    /// changes another file in only one image.
    fn match_path(&self, pair: EntryPair<'_>, step: Option<&str>) -> Option<CauseFinding> {
        let is_harmless = if let Some((side, entry)) = pair.find_missing_side() {
            // Git never runs its sample hooks.
            let is_sample =
                entry.is_script && pair.path.contains(".git/hooks/") && extension_of(pair.path) == "sample";
            let has_moved = || self.moved_entries[side].contains(&MovedEntry::new(pair.path, entry));

            is_plain_data(pair.path, entry)
                || is_sample && is_self_contained(pair.path, entry)
                || !is_whiteout(pair.path) && has_moved()
        } else {
            let [ours, theirs] = pair.sides.map(|entry| entry?.link_target());
            !pair.is_program() && ours == theirs
        };
        if !is_harmless || !pair.present().all(is_plain_file_or_folder) {
            return None;
        }

        let rule = find_path_rule(pair.path)?;
        Some(if rule.cause == DifferenceCause::GitFolder && !runs_command(step) {
            CauseFinding::with_lines(rule.cause, &[(FixAction::AddToDockerignore, "**/.git")])
        } else {
            let removal = self.program_folders.choose_removal(pair.path, pair.both().is_some());
            CauseFinding { removal, ..CauseFinding::with_lines(rule.cause, rule.lines) }
        })
    }

    /// The `RECORD` of a Python package has the digest of `uv_cache.json`, so both files differ together.
    fn find_uv_record_cause(&self, pair: EntryPair<'_>) -> Option<CauseFinding> {
        let package = pair.path.strip_suffix(".dist-info/RECORD")?;
        if pair.both().is_none() || pair.is_program() || !pair.present().all(is_plain_file_or_folder) {
            return None;
        }

        let cache_path = format!("{package}.dist-info/uv_cache.json");
        let ours = self.listings[OURS].get(&cache_path)?;
        let theirs = self.listings[THEIRS].get(&cache_path)?;
        if ours.content == theirs.content {
            return None;
        }

        Some(CauseFinding::with_lines(DifferenceCause::InstallRecords, UV_FIXES))
    }

    /// The cause of a data file or folder that only one side has.
    fn find_leftover_cause(&self, pair: EntryPair<'_>, step: Option<&str>) -> Option<CauseFinding> {
        let (_, entry) = pair
            .find_missing_side()
            .filter(|(_, entry)| is_plain_file_or_folder(entry) && is_plain_data(pair.path, entry))?;

        if self.has_other_tools && entry.size == 0 && MOUNT_POINTS.contains(&pair.path) {
            return Some(CauseFinding::from_cause(DifferenceCause::BuildTool));
        }

        self.find_empty_folder(pair, step)
            .map(|_| CauseFinding::from_cause(DifferenceCause::MissingSubmodule))
    }

    /// The folder above an entry that is empty on the side that lacks the entry, as a submodule would be.
    pub(super) fn find_empty_folder<'p>(&self, pair: EntryPair<'p>, step: Option<&str>) -> Option<&'p str> {
        if runs_command(step) {
            return None;
        }
        let (side, _) = pair.find_missing_side()?;

        let listing = self.listings[side];
        let has_no_entries = |folder: &&str| {
            // A listing may only have a range of the sorted paths. In ASCII, `0` follows `/`, so each path in `lib/` sorts
            // between `lib` and `lib0`. If the listing covers both, it has all entries of the folder.
            let path_after_folder = format!("{folder}0");
            listing.covers(folder)
                && listing.covers(&path_after_folder)
                && listing.entries_with_prefix(&format!("{folder}/")).next().is_none()
        };
        let folder = list_folders_above(pair.path).take_while(has_no_entries).last()?;

        let mut lists = list_folders_above(folder).map(|project| format!("{project}/.gitmodules"));
        let has_submodules =
            listing.get(".gitmodules").is_some() || lists.any(|path| listing.get(&path).is_some());

        // Some tools leave out empty folders.
        let is_submodule =
            has_submodules && listing.get(folder).is_none_or(|entry| entry.kind == EntryType::Folder);
        (is_submodule && !is_system_path(folder)).then_some(folder)
    }
}

/// Returns the owner of all entries, if the listing has at least two entries and only one owner.
fn find_common_owner(listing: &LayerListing) -> Option<(u64, u64)> {
    let mut owners = listing.entries().map(|(_, entry)| entry.owner);
    let first = owners.next()?;
    let second = owners.next()?;
    (first == second && owners.all(|owner| owner == first)).then_some(first)
}

fn is_plain_file_or_folder(entry: &ListedEntry) -> bool {
    match entry.kind {
        EntryType::Folder => true,
        EntryType::File => entry.mode & SET_ID_BITS == 0,
        EntryType::Symlink | EntryType::HardLink | EntryType::Special => false,
    }
}

/// Whether an entry changes no other file, and has no attributes whose effect is unknown.
fn is_self_contained(path: &str, entry: &ListedEntry) -> bool {
    entry.link_target().is_none() && !entry.has_attributes() && !is_whiteout(path)
}

fn is_plain_data(path: &str, entry: &ListedEntry) -> bool {
    !entry.is_program && is_self_contained(path, entry)
}

fn is_system_path(path: &str) -> bool {
    let is_system_folder = |folder: &str| SYSTEM_FOLDERS.contains(&folder) || file_name_of(folder) == ".ssh";
    ["root", "usr", "usr/local", "var"].contains(&path)
        || [path].into_iter().chain(list_folders_above(path)).any(is_system_folder)
}

fn runs_command(step: Option<&str>) -> bool {
    step.is_some_and(|step| step.starts_with("RUN "))
}

fn file_name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn find_time_cause(pair: EntryPair<'_>, step: Option<&str>) -> Option<CauseFinding> {
    let (ours, theirs) = pair.both()?;
    let (format, _) = ours.timeless?;
    if ours.kind != theirs.kind || ours.timeless != theirs.timeless {
        return None;
    }

    Some(match format {
        TimedFormat::Pyc => CauseFinding::from_cause(DifferenceCause::PycTimes),
        TimedFormat::Zip if JAVA_ARCHIVES.contains(&extension_of(pair.path)) => {
            let mut finding = CauseFinding::from_cause(DifferenceCause::JarTimes);
            if step.is_some_and(copies_files) {
                finding.fixes.retain(|fix| fix.action != FixAction::BeginCommandWith);
            }
            finding
        }
        TimedFormat::Zip => CauseFinding::from_cause(DifferenceCause::ZipTimes),
        TimedFormat::Gzip => CauseFinding::from_cause(DifferenceCause::GzipTimes),
        TimedFormat::Ar => CauseFinding::from_cause(DifferenceCause::ArTimes),
        TimedFormat::Text if pair.is_program() => return None,
        TimedFormat::Text => CauseFinding::from_cause(DifferenceCause::TextTimes),
        TimedFormat::Shadow => CauseFinding::with_lines(DifferenceCause::ShadowDay, &[REMOVE_SHADOW_DAYS]),
    })
}

fn find_lfs_cause(pair: EntryPair<'_>) -> Option<CauseFinding> {
    let (ours, theirs) = pair.both()?;
    let points_to = |pointer: &ListedEntry, file: &ListedEntry| {
        file.kind == EntryType::File
            && pointer.facts.as_deref() == Some(&FileFacts::LfsPointer(file.content, file.size))
    };
    (points_to(ours, theirs) || points_to(theirs, ours))
        .then(|| CauseFinding::from_cause(DifferenceCause::LfsPointer))
}

fn find_go_cause(pair: EntryPair<'_>) -> Option<EntryCause> {
    match pair.sides.map(|entry| entry?.facts.as_deref()) {
        [Some(FileFacts::GoProgram(ours)), Some(FileFacts::GoProgram(theirs))] => ours.find_cause(theirs),
        _ => None,
    }
}
