//! The user and group IDs of a build. Base images, `apt-get`, `USER` and `chown` need more than one.
//!
//! Root of a build is the user that runs `rebuild`, or `nobody` for root. Its other IDs are subordinate IDs (subuid(5)).

use std::fs;
use std::ops::Range;

use rustix::process::{getegid, geteuid};
use tokio::process::Command;

use crate::programs::{command_with_umask, find_program, run_for_text};

const ENTER_NAMESPACE: &str = include_str!("user_namespace.sh");
/// The user and group of builds that root starts. Root could change kernel settings in `/proc`, even without capabilities.
pub(crate) const NOBODY: u32 = 65_534;
/// The number of IDs that Linux distributions use.
const USUAL_ID_COUNT: u32 = 65_536;
/// The first subordinate ID that `useradd` assigns.
const FIRST_SUBORDINATE_ID: u32 = 100_000;
/// The IDs of root's builds if `/etc/subuid` has none. Neither `useradd` nor systemd assigns them.
const DEFAULT_IDS_OF_ROOT: Range<u32> = 0x7000_0000..0x7000_0000 + USUAL_ID_COUNT;
const ID_FILES: [&str; 2] = ["/etc/subuid", "/etc/subgid"];

/// The IDs that builds get on this machine.
#[derive(Debug, Clone)]
pub enum IdMapping {
    Subordinate(SubordinateIds),
    /// Only root. The user has no subordinate IDs, and `fix` adds them.
    Unassigned {
        fix: String,
    },
    /// Only root. The user has subordinate IDs that do not work before `fix`.
    Unusable {
        fix: String,
    },
}

/// The ranges of subordinate users and groups, in ascending order.
#[derive(Debug, Clone)]
pub struct SubordinateIds {
    users: Vec<Range<u32>>,
    groups: Vec<Range<u32>>,
}

impl IdMapping {
    /// Finds the subordinate IDs of this user, and tries them.
    pub async fn detect() -> Self {
        let id = geteuid().as_raw().to_string();
        let name = run_for_text(command_with_umask("id").arg("-un"))
            .await
            .map_or_else(|_| id.clone(), |name| name.trim().to_owned());
        let files = ID_FILES.map(|path| fs::read_to_string(path).unwrap_or_default());
        let [users, groups] = files.each_ref().map(|file| find_build_ranges(file, [&name, &id]));

        let install = describe_missing_programs();
        if users.is_empty() || groups.is_empty() {
            let line = format!("{name}:{}:{USUAL_ID_COUNT}", find_first_free_id(&files));
            let install = install.map_or_default(|install| format!(", and {install}"));
            return Self::Unassigned {
                fix: format!("add the line `{line}` to /etc/subuid and /etc/subgid{install}"),
            };
        }
        if let Some(fix) = install {
            return Self::Unusable { fix };
        }

        let ids = SubordinateIds { users, groups };
        match run_for_text(ids.command_as_owner("sh").args(ids.enter_build()).arg("true")).await {
            Ok(_) => Self::Subordinate(ids),
            Err(_) if !is_root() && has_no_new_privileges() => Self::Unusable {
                fix: "allow `newuidmap`: remove `NoNewPrivileges=` and `DynamicUser=` from the systemd unit"
                    .to_owned(),
            },
            Err(error) => Self::Unusable {
                fix: format!(
                    "correct the ranges of `{name}` in /etc/subuid and /etc/subgid ({})",
                    error.to_string_with_causes()
                ),
            },
        }
    }

    /// The step that gives builds subordinate IDs, if they have none.
    pub(crate) fn fix(&self) -> Option<&str> {
        match self {
            Self::Subordinate(_) => None,
            Self::Unassigned { fix } | Self::Unusable { fix } => Some(fix),
        }
    }
}

impl SubordinateIds {
    /// The hint for a build that has used a higher ID than it has.
    pub(crate) fn describe_limit(&self) -> String {
        let [last_user, last_group] = [&self.users, &self.groups]
            .map(|ranges| ranges.iter().map(ExactSizeIterator::len).sum::<usize>());
        format!(
            "the build only has the user IDs 0 to {last_user}, and the group IDs 0 to {last_group}: use a lower ID, or give \
             the user that runs `rebuild` a larger range in /etc/subuid and /etc/subgid"
        )
    }

    /// A program that may use and remove the files of a build, whichever of its IDs owns them.
    pub(crate) fn command_as_owner(&self, program: &str) -> Command {
        if is_root() {
            return command_with_umask(program);
        }

        let maps =
            [format_id_map(geteuid().as_raw(), &self.users), format_id_map(getegid().as_raw(), &self.groups)];
        let mut owner = command_with_umask("sh");
        owner.args(["-c", ENTER_NAMESPACE, "sh", "newidmap", "keep"]).args(maps).arg(program);
        owner
    }

    /// The arguments with which the `sh` of [`Self::command_as_owner`] runs a program as root of the build. This second
    /// user namespace has no capabilities in the first.
    pub(crate) fn enter_build(&self) -> Vec<String> {
        let ranges = [&self.users, &self.groups];
        let (identity, maps) = if is_root() {
            ("switch", ranges.map(|ranges| format_id_map(NOBODY, ranges)))
        } else {
            ("keep", ranges.map(|ranges| format_id_map(0, &to_namespace_ranges(ranges))))
        };
        ["-c", ENTER_NAMESPACE, "sh", "direct", identity].map(str::to_owned).into_iter().chain(maps).collect()
    }
}

/// The start of a command line with which root becomes `nobody`. bubblewrap does not confine root, which can change the settings
/// of the kernel.
pub(crate) fn list_words_to_leave_root() -> [String; 5] {
    [
        "setpriv".into(),
        format!("--reuid={NOBODY}"),
        format!("--regid={NOBODY}"),
        "--clear-groups".into(),
        "--inh-caps=-all".into(),
    ]
}

pub(crate) fn is_root() -> bool {
    geteuid().is_root()
}

/// The owners and ranges in the text of `/etc/subuid`. Lines of another form are skipped, as `newuidmap` does.
fn parse_subordinate_ranges(file: &str) -> impl Iterator<Item = (&str, Range<u32>)> {
    file.lines().filter_map(|line| {
        let [owner, first, count] = line.trim().split(':').collect::<Vec<_>>().try_into().ok()?;
        let first: u32 = first.parse().ok()?;
        Some((owner, first..first.checked_add(count.parse().ok()?)?))
    })
}

/// The ranges of a user, by name or number. The kernel refuses ranges that overlap.
fn find_own_ranges(file: &str, names: [&str; 2]) -> Vec<Range<u32>> {
    let own =
        parse_subordinate_ranges(file).filter(|(owner, range)| names.contains(owner) && range.start > 0);
    let mut ranges: Vec<Range<u32>> = own.map(|(_, range)| range).filter(|range| !range.is_empty()).collect();
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| next.start < kept.end);
    ranges
}

/// The ranges for the builds of this user. Root gets a default range if it has no usable one.
fn find_build_ranges(file: &str, names: [&str; 2]) -> Vec<Range<u32>> {
    let mut ranges = find_own_ranges(file, names);
    if is_root() {
        ranges.retain(|range| !range.contains(&NOBODY));
        if ranges.is_empty() {
            ranges.push(DEFAULT_IDS_OF_ROOT);
        }
    }
    ranges
}

fn find_first_free_id(files: &[String]) -> u32 {
    let ends = files.iter().flat_map(|file| parse_subordinate_ranges(file)).map(|(_, range)| range.end);
    ends.fold(FIRST_SUBORDINATE_ID, u32::max)
}

/// The IDs that the ranges have in a namespace: one after the other, from 1.
fn to_namespace_ranges(ranges: &[Range<u32>]) -> Vec<Range<u32>> {
    let mut end = 1_u32;
    let inside = ranges.iter().map(|range| {
        let start = end;
        end = start.saturating_add(range.end - range.start);
        start..end
    });
    inside.collect()
}

/// The text of `/proc/PID/uid_map` for a namespace whose root is `root` outside.
fn format_id_map(root: u32, ranges: &[Range<u32>]) -> String {
    let lines = to_namespace_ranges(ranges).into_iter().zip(ranges);
    let lines =
        lines.map(|(inside, outside)| format!("{} {} {}", inside.start, outside.start, outside.len()));
    [format!("0 {root} 1")].into_iter().chain(lines).collect::<Vec<_>>().join("\n")
}

fn describe_missing_programs() -> Option<String> {
    let mut programs: Vec<(&str, &str)> = Vec::new();
    if !is_root() {
        programs.extend([("newuidmap", "uidmap"), ("newgidmap", "uidmap")]);
    }
    programs.extend([("nsenter", "util-linux"), ("mount", "mount")]);

    let (program, package) = programs.into_iter().find(|(program, _)| find_program(program).is_none())?;
    Some(format!("install `{program}` (`apt-get install {package}`)"))
}

/// Whether set-user-ID programs have no effect for this process.
fn has_no_new_privileges() -> bool {
    fs::read_to_string("/proc/self/status").is_ok_and(|status| status.contains("NoNewPrivs:\t1"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "# comment\nother:100000:65536\nhome:300000:64536\n1000:300000:10\n1000:200000:1000\n\
        home:0:10\nhome:5:0\nhome:4294967295:2\nhome:x:1\nhome:1:2:3\n";

    #[test]
    fn all_ranges_of_a_user_follow_root() {
        let ranges = find_own_ranges(FILE, ["home", "1000"]);
        assert_eq!(format_id_map(1000, &ranges), "0 1000 1\n1 200000 1000\n1001 300000 64536");
        assert_eq!(format_id_map(0, &to_namespace_ranges(&ranges)), "0 0 1\n1 1 1000\n1001 1001 64536");
        assert!(find_own_ranges(FILE, ["guest", "1001"]).is_empty());
    }

    #[test]
    fn the_limit_counts_all_ranges() {
        let ids = SubordinateIds {
            users: find_own_ranges(FILE, ["home", "1000"]),
            groups: find_own_ranges(FILE, ["home", "1001"]),
        };
        assert!(ids.describe_limit().contains("user IDs 0 to 65536, and the group IDs 0 to 64536"));
    }

    #[test]
    fn the_proposed_range_is_free_in_both_files() {
        assert_eq!(find_first_free_id(&[String::new(), String::new()]), 100_000);
        assert_eq!(find_first_free_id(&["a:100000:65536".to_owned(), FILE.to_owned()]), 364_536);
    }
}
