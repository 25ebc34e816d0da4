//! Fails each request of a command in turn, while a second job writes the tags of that command.

use std::cell::Cell;
use std::time::Duration;

use quorate_bed::image::{self, INDEX};
use quorate_bed::{CannedResponse, Fault, FaultAction, Gate, RecordedRequest, Registry, client};

use crate::waiting::{wait_until, with_rising_latency};
use crate::{ProgramOutput, TestEnv};

/// The size of [`FailedRequests::NearTheWrites`].
const REQUESTS_NEAR_THE_WRITES: usize = 6;

/// The requests that fail, each in a run of its own.
#[derive(Clone, Copy)]
pub enum FailedRequests {
    /// The last requests up to the write of the last tag.
    NearTheWrites,
    All,
}

/// A command that writes or deletes tags, and a second job that wants the same tags.
pub struct PausedJob<'a> {
    /// The project in whose folder the command runs.
    pub env: &'a TestEnv,
    /// It must be able to delete tags.
    pub registry: &'a Registry,
    /// The path of the repository.
    pub path: &'a str,
    /// Each tag, and the index to which it points before the command.
    pub tags: &'a [(&'a str, Option<&'a [u8]>)],
    /// The index that the second job writes to one of the tags.
    pub other_index: &'a [u8],
    pub run: &'a (dyn Fn() -> ProgramOutput + Sync),
}

impl PausedJob<'_> {
    /// Asserts that the command outlasts a failure, and never undoes what the second job has written during it.
    pub fn assert_keeps_other_writes(&self, failed: FailedRequests) {
        // The first run also uploads content that later runs find.
        let earlier = self.run_undisturbed();
        let requests = self.run_undisturbed();
        let last_write = self.find_last_write(&requests);
        let result = self.read_tags();
        let positions = match failed {
            FailedRequests::NearTheWrites => {
                (last_write + 1).saturating_sub(REQUESTS_NEAR_THE_WRITES)..last_write + 1
            }
            FailedRequests::All => 0..requests.len(),
        };

        let select = |position| select_request(&requests[..=position], &earlier);

        for position in [positions.start, last_write] {
            self.run_with_failure(select(position), || {}).exits(0);
            assert_eq!(self.read_tags(), result, "request {position}");
        }

        for (number, (tag, _)) in self.tags.iter().enumerate() {
            let disturbed_runs = Cell::new(0);
            for position in positions.clone() {
                with_rising_latency(|quiet_time| {
                    let before = disturbed_runs.get();
                    let output = self.run_with_failure(select(position), || {
                        self.wait_for_other_requests(quiet_time);
                        self.set_tag(tag, Some(self.other_index));
                        disturbed_runs.set(before + 1);
                    });

                    let is_kept = self.read_tags()[number] == Some(image::digest(self.other_index));
                    if is_kept || disturbed_runs.get() == before {
                        return Vec::new();
                    }
                    vec![format!("request {position}: `{tag}` was lost:\n{}{}", output.stdout, output.stderr)]
                });
            }
            // Equal concurrent requests are merged, so a run may lack a request.
            assert!(disturbed_runs.get() > positions.len() / 2, "{disturbed_runs:?} of {positions:?}");
        }
    }

    fn run_undisturbed(&self) -> Vec<RecordedRequest> {
        self.reset();
        (self.run)().exits(0);
        self.registry.requests()
    }

    fn find_last_write(&self, requests: &[RecordedRequest]) -> usize {
        let last_write = requests.iter().rposition(|request| {
            let has_tag =
                self.tags.iter().any(|(tag, _)| request.path.ends_with(&format!("/manifests/{tag}")));
            request.is_write()
                && (has_tag || request.query.as_ref().is_some_and(|query| query.starts_with("tag=")))
        });
        last_write.expect("the command writes a tag")
    }

    /// Runs `second_job` before the request that `rule` selects gets a rate limit.
    fn run_with_failure(&self, rule: Fault, second_job: impl FnOnce()) -> ProgramOutput {
        self.reset();
        let gate = Gate::default();
        let rate_limit = FaultAction::HeldStatus(gate.clone(), CannedResponse::status(429));
        self.registry.add_fault(Fault { action: rate_limit, ..rule });

        std::thread::scope(|scope| {
            let run = scope.spawn(self.run);
            wait_until("the request fails", || gate.is_reached() || run.is_finished());
            self.registry.clear_faults();
            if gate.is_reached() {
                second_job();
            }
            gate.open();
            run.join().unwrap()
        })
    }

    /// Other requests go on beside the held one. No client can protect a tag that changes between their read and write.
    fn wait_for_other_requests(&self, quiet_time: Duration) {
        wait_until("the other requests have ended", || {
            let count = self.registry.requests().len();
            std::thread::sleep(quiet_time);
            self.registry.requests().len() == count
        });
    }

    fn reset(&self) {
        // With the cache of an earlier run, the command would skip requests.
        let _ = std::fs::remove_dir_all(self.env.path(".cache"));
        // With the record of an earlier write, it would wait a minute for a tag that is deleted below.
        let _ = std::fs::remove_dir_all(self.env.path(".local/state/quorate/new-images"));
        self.tags.iter().for_each(|(tag, index)| self.set_tag(tag, *index));
        self.registry.clear_requests();
    }

    fn set_tag(&self, tag: &str, index: Option<&[u8]>) {
        let host = self.registry.host();
        if let Some(index) = index {
            assert_eq!(client::put_manifest(&host, self.path, tag, INDEX, index).unwrap(), 201);
        } else {
            let path = format!("/v2/{}/manifests/{tag}", self.path);
            assert!([202, 404].contains(&client::send(&host, "DELETE", &path, &[], &[]).unwrap().status));
        }
    }

    fn read_tags(&self) -> Vec<Option<String>> {
        let read = |tag| client::get_manifest(&self.registry.host(), self.path, tag).unwrap();
        let responses = self.tags.iter().map(|(tag, _)| read(tag));
        responses.map(|response| (response.status == 200).then(|| image::digest(&response.body))).collect()
    }
}

/// A rule for the last of the `requests` of a run. Its position alone would not do, because concurrent requests arrive in any order.
fn select_request(requests: &[RecordedRequest], of_other_run: &[RecordedRequest]) -> Fault {
    let (RecordedRequest { method, path, .. }, before) = requests.split_last().unwrap();
    // Uploads and probes have random names.
    let is_random = of_other_run.iter().all(|other| other.path != *path);
    let path = if is_random { path.rsplit_once('/').unwrap().0 } else { path };

    let similar = before.iter().filter(|other| other.method == *method && other.path.contains(path));
    Fault::status(429).method(method).path(path).skip(similar.count()).times(1)
}
