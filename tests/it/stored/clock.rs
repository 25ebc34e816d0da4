//! The clock of a contributor can be earlier than the stored votes. The program then rejects them with `time-in-future`.

use std::fs;
use std::path::{Path, PathBuf};

use jiff::{SignedDuration, Timestamp};
use quorate_support::print_notice;
use quorate_support::source_tree::list_files_below;
use quorate_types::oci::{annotation, media_type};
use serde_json::Value;

/// The program tolerates some skew, and the clock goes on during a test. So only votes beyond this time are surely rejected.
const UNCERTAIN_TIME: SignedDuration = SignedDuration::from_mins(10);

/// The folders of releases, by the times of their votes.
#[derive(Default)]
pub(crate) struct ReleasesByClock {
    pub(crate) past: Vec<PathBuf>,
    pub(crate) future: Vec<PathBuf>,
}

/// Divides releases by the clock. If the clock is about to reach the votes of a release, this waits for them.
///
/// If there are future releases, one line tells what the test checks for them: `reduced_check`.
pub(crate) fn divide_by_clock(
    releases: impl Iterator<Item = PathBuf>,
    reduced_check: &str,
) -> ReleasesByClock {
    let mut divided = ReleasesByClock::default();
    for release in releases {
        let (first, last) = find_signing_period(&release);
        if first > Timestamp::now() + UNCERTAIN_TIME {
            divided.future.push(release);
        } else {
            std::thread::sleep(Timestamp::now().duration_until(last).try_into().unwrap_or_default());
            divided.past.push(release);
        }
    }

    if let count @ 1.. = divided.future.len() {
        print_notice(&format!(
            "the clock is earlier than the votes of {count} stored release(s), so there it only checks that {reduced_check}"
        ));
    }
    divided
}

/// The times of the first and the last vote in the stored registries. The manifest of a vote repeats its verified time.
fn find_signing_period(release: &Path) -> (Timestamp, Timestamp) {
    let blobs = list_files_below(&release.join("acme"));
    let documents =
        blobs.iter().filter_map(|blob| serde_json::from_slice::<Value>(&fs::read(blob).unwrap()).ok());
    let times: Vec<Timestamp> = documents
        .filter(|manifest| manifest["artifactType"] == media_type::BUNDLE)
        .filter_map(|manifest| Some(manifest["annotations"][annotation::CREATED].as_str()?.parse().unwrap()))
        .collect();
    (*times.iter().min().unwrap(), *times.iter().max().unwrap())
}
