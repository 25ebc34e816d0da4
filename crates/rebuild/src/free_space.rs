//! Measures the free space of a file system.

use std::path::Path;

/// The free space of the file system that has a folder. `None` if it is not known.
pub(crate) fn count_free_bytes(folder: &Path) -> Option<u64> {
    rustix::fs::statvfs(folder).ok().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}
