//! Promotions with faults: every request fails in every way, alone and in pairs, and the
//! process is killed at every request.
//!
//! Afterwards each tag names its old release or the new one, the report shows which, and a repeated
//! command completes the promotion.

use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_bed::image::INDEX;
use quorate_bed::{Bed, CannedResponse, Fault, FaultAction, Registry, RegistryOptions, RekorV2, Tsa, client};
use serde_json::Value;

use crate::TestEnv;
use crate::waiting::wait_until;

const OTHER_INDEX: &str =
    r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
const CONCURRENT_REGISTRIES: usize = 6;
/// The timeout of a run with faults, in seconds.
const TIMEOUT_WITH_FAULTS: &str = "2s";
/// The timeout of a run without faults, in seconds.
const TIMEOUT: &str = "60s";
const FAULT_PAIRS: usize = 60;

/// Faults that can happen to a request.
fn all_fault_actions() -> Vec<FaultAction> {
    let of = |code: u16| FaultAction::Status(CannedResponse::status(code));
    let other = format!("sha256:{}", "0".repeat(64));
    vec![
        of(500),
        of(429),
        of(403),
        FaultAction::Status(CannedResponse::proxy_not_found()),
        FaultAction::Status(CannedResponse::registry_error(404, "MANIFEST_UNKNOWN")),
        FaultAction::Hang,
        FaultAction::Reset,
        FaultAction::Truncate,
        FaultAction::Replace(OTHER_INDEX.into()),
        // The write succeeds, but the answer reports an error or another digest.
        FaultAction::AfterWriteStatus(CannedResponse::status(500)),
        FaultAction::AfterWriteStatus(CannedResponse::status(201).header("Docker-Content-Digest", &other)),
    ]
}

/// The rules for tags that a promotion moves.
const TAG_RULES: &str = "\
[[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n\n\
[[image.tag]]\nname = \"x*\"\nrule = \"immutable\"\n\n\
[[image.tag]]\nname = \"forward-*\"\nrule = \"forward\"\n\n\
[[image.tag]]\nname = \"newest-*\"\nrule = \"newest\"\n\n\
[[image.tag]]\nname = \"latest\"\nrule = \"newest\"\n";

/// A test environment with this registry, and with rules for several lines of versions.
fn start_env(registry: Registry) -> TestEnv {
    TestEnv::with_bed(Bed { registry, log: RekorV2::start(), tsa: Tsa::start() }).with_rules(TAG_RULES)
}

/// A registry, an old release that a tag names, and a new one to be promoted.
struct PromotionFixture {
    env: TestEnv,
    has_referrers_api: bool,
    old: String,
    old_bytes: Vec<u8>,
    new: crate::Release,
}

impl PromotionFixture {
    fn start(registry: Registry, referrers: bool) -> Self {
        let env = start_env(registry);
        let (old, new) = (env.approved_version("1.4.0", "1"), env.approved_version("1.5.0", "2"));
        // An older version for the list of tags.
        env.quorate(&["promote", &old.reference, "--tag", "1.4.0"]).exits(0);
        let old_bytes = client::get_manifest(&env.host(), "acme/app", &old.digest).unwrap().body;
        Self { has_referrers_api: referrers, old: old.digest, old_bytes, new, env }
    }

    /// New tags for each case: an immutable tag, which is absent, a forward-only tag and a tag for the newest
    /// release. One of the last two is absent, the other names the old release.
    fn prepare_tags(&self, case: usize) -> [String; 3] {
        let moving = if case.is_multiple_of(2) { ["forward", "newest"] } else { ["newest", "forward"] };
        let [fresh, old] = moving.map(|kind| format!("{kind}-{case}"));
        let tags = [format!("x{case}"), fresh, old];
        client::put_manifest(&self.env.host(), "acme/app", &tags[2], INDEX, &self.old_bytes).unwrap();
        self.env.bed.registry.clear_requests();
        tags
    }

    /// A promotion with this timeout.
    fn promote_arguments<'a>(&'a self, tags: &'a str, timeout: &'a str) -> [&'a str; 8] {
        ["promote", &self.new.reference, "--tag", tags, "-o", "json", "--timeout", timeout]
    }

    /// The number of requests of a promotion without faults.
    fn count_requests(&self) -> usize {
        let tags = self.prepare_tags(0);
        self.env.quorate(&self.promote_arguments(&tags.join(","), TIMEOUT)).exits(0);
        let requests = self.env.bed.registry.requests().len();
        self.assert_new(&tags);
        requests
    }

    #[track_caller]
    fn assert_new(&self, tags: &[String]) {
        for tag in tags {
            assert_eq!(self.env.tag_digest(tag).as_deref(), Some(self.new.digest.as_str()), "{tag}");
        }
    }

    /// Asserts that each tag names its old release or the new one, and returns the digests.
    #[track_caller]
    fn assert_old_or_new(&self, tags: &[String; 3], what: &str) -> [Option<String>; 3] {
        let olds = [None, None, Some(&self.old)];
        let mut at = 0;
        [(); 3].map(|()| {
            let now = self.env.tag_digest(&tags[at]);
            let whole = now.as_ref() == olds[at] || now.as_ref() == Some(&self.new.digest);
            assert!(whole, "{what}: `{}` names {now:?}", tags[at]);
            at += 1;
            now
        })
    }

    /// Promotes while these requests fail, then again without faults.
    fn promote_with_faults(&self, case: usize, faults: &[(usize, FaultAction)]) {
        let what = format!("case {case}: {faults:?}");
        let tags = self.prepare_tags(case);
        for (position, action) in faults {
            self.env.bed.registry.add_fault(Fault::new(action.clone()).skip(*position).times(1));
        }
        let run = self.env.quorate(&self.promote_arguments(&tags.join(","), TIMEOUT_WITH_FAULTS));
        self.env.bed.registry.clear_faults();
        let writes = self.env.bed.registry.writes().len();
        let now = self.assert_old_or_new(&tags, &what);
        assert!((0..=3).contains(&run.code), "{what}: exit code {}\n{}", run.code, run.stderr);
        let after_waits = run.stderr.lines().find(|line| !line.starts_with("note: ")).unwrap_or_default();
        assert!(run.code == 0 || after_waits.starts_with("error: "), "{what}: {}", run.stderr);

        assert!(run.code == 0 || run.code == 3 || writes == 0, "{what}: a refusal wrote");
        let report = run.json();
        // If a registry answers 404 for an existing manifest, no client can detect that.
        let lies = |action: &FaultAction| matches!(action, FaultAction::Status(a) if a.code == 404);
        if !faults.iter().any(|(_, action)| lies(action)) {
            assert_reported(&report, &now, &what);
        }
        if run.code == 0 {
            self.assert_new(&tags);
            return;
        }
        let again = self.env.quorate(&self.promote_arguments(&tags.join(","), TIMEOUT));
        assert_eq!(again.code, 0, "{what}: again: {}{}", again.stdout, again.stderr);
        self.assert_new(&tags);
    }

    /// Kills the process when its request at `position` has arrived, then runs it again.
    fn kill_and_repeat(&self, case: usize, position: usize) {
        let what = format!("killed at {position}");
        let tags = self.prepare_tags(case);
        self.env.bed.registry.add_fault(Fault::new(FaultAction::Hang).skip(position).times(1));
        let joined = tags.join(",");
        let mut command = self.env.command(&self.promote_arguments(&joined, TIMEOUT));
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        wait_until(&what, || {
            self.env.bed.registry.requests().len() > position || child.try_wait().unwrap().is_some()
        });
        // Equal concurrent requests are merged, so a run may send fewer than the counted requests.
        let ended = self.env.bed.registry.requests().len() <= position;
        child.kill().unwrap();
        assert_eq!(child.wait().unwrap().success(), ended, "{what}");
        self.env.bed.registry.clear_faults();
        self.assert_old_or_new(&tags, &what);
        let again = self.env.quorate(&self.promote_arguments(&joined, TIMEOUT));
        assert_eq!(again.code, 0, "{what}: again: {}{}", again.stdout, again.stderr);
        self.assert_new(&tags);
    }
}

/// Asserts that the report has the digest of each tag, or that the digest is unknown.
fn assert_reported(report: &Value, now: &[Option<String>; 3], what: &str) {
    let Some(tags) = report["tags"].as_array() else {
        assert!(report["verdict"].is_null(), "{what}: {report}");
        return;
    };
    for (tag, now) in tags.iter().zip(now) {
        let action = tag["action"].as_str().unwrap();
        if !matches!(action, "unknown" | "elsewhere") {
            assert_eq!(tag["after"].as_str(), now.as_deref(), "{what}: {report}");
        }
    }
}

/// The embedded registry, with the referrers API and without it.
pub fn start_embedded_registry(number: usize) -> (Registry, bool) {
    let referrers = number.is_multiple_of(2);
    (Registry::start(RegistryOptions { referrers, ..Default::default() }), referrers)
}

/// Runs the cases on several registries at the same time. `start_registry` starts each registry, and returns
/// whether it has the referrers API.
fn on_all_registries(
    start_registry: &(dyn Fn(usize) -> (Registry, bool) + Sync),
    cases: impl Fn(&PromotionFixture, &mut dyn FnMut() -> usize, usize) + Sync,
) {
    let next = [AtomicUsize::new(0), AtomicUsize::new(0)];
    std::thread::scope(|scope| {
        for number in 0..CONCURRENT_REGISTRIES {
            let (next, cases) = (&next, &cases);
            scope.spawn(move || {
                let (registry, referrers) = start_registry(number);
                let setup = PromotionFixture::start(registry, referrers);
                let requests = setup.count_requests();
                // Registries of the same kind share their cases.
                let next = &next[usize::from(referrers)];
                cases(&setup, &mut || next.fetch_add(1, Ordering::Relaxed), requests);
            });
        }
    });
}

pub fn every_request_fails_in_every_way(start_registry: &(dyn Fn(usize) -> (Registry, bool) + Sync)) {
    let actions = all_fault_actions();
    on_all_registries(start_registry, |setup, next, requests| {
        let mut cases = Vec::new();
        for position in 0..requests {
            // Without the referrers API there are many more requests, all of them reads. So
            // each gets a third of the faults.
            let every = if setup.has_referrers_api { 1 } else { 3 };
            let due = |(at, _): &(usize, _)| (at + position) % every == 0;
            let due = actions.iter().enumerate().filter(due);
            cases.extend(due.map(|(_, action)| (position, action.clone())));
        }
        while let Some(case) = Some(next()).filter(|case| *case < cases.len()) {
            setup.promote_with_faults(case + 1, &cases[case..=case]);
        }
    });
}

pub fn requests_fail_in_pairs(start_registry: &(dyn Fn(usize) -> (Registry, bool) + Sync)) {
    let actions = all_fault_actions();
    on_all_registries(start_registry, |setup, next, requests| {
        while let Some(case) = Some(next()).filter(|case| *case < FAULT_PAIRS / 2) {
            // The pairs are the same in every run.
            let mut seed = case as u64 + 1;
            let mut any = |below: usize| {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                usize::try_from(seed >> 33).unwrap() % below
            };
            let pair = [any(requests), any(requests)].map(|at| (at, actions[any(actions.len())].clone()));
            setup.promote_with_faults(case + 1, &pair);
        }
    });
}

/// Promotes three releases at the same moment.
pub fn promotions_at_the_same_moment_end_on_the_newest(
    start_registry: &(dyn Fn(usize) -> (Registry, bool) + Sync),
) {
    for round in 0..4 {
        let env = start_env(start_registry(round).0);
        let releases = [("1.5.0", "20"), ("1.4.3", "30"), ("1.4.2", "10")]
            .map(|(version, at)| env.approved_version(version, at));
        let promote = |release: &crate::Release| env.quorate(&["promote", &release.reference]);
        let runs = std::thread::scope(|scope| {
            let running = releases.each_ref().map(|release| scope.spawn(move || promote(release)));
            running.map(|run| run.join().unwrap())
        });
        // A run that another run disturbs reports that. It is repeated when no run can disturb it again. The newest
        // release comes first: until it has `latest`, an older one cannot tell its version tag from a rollback (invariant 17).
        for (_, release) in runs.iter().zip(&releases).filter(|(run, _)| run.code != 0) {
            promote(release).exits(0);
        }
        let names = |tag: &str| env.tag_digest(tag).unwrap_or_default();
        assert_eq!(names("latest"), releases[0].digest, "round {round}");
        for (tag, release) in ["1.5.0", "1.4.3", "1.4.2"].into_iter().zip(&releases) {
            assert_eq!(names(tag), release.digest, "round {round}: {tag}");
        }
    }
}

pub fn the_process_is_killed_at_every_request(start_registry: &(dyn Fn(usize) -> (Registry, bool) + Sync)) {
    on_all_registries(start_registry, |setup, next, requests| {
        while let Some(position) = Some(next()).filter(|position| *position < requests) {
            setup.kill_and_repeat(position + 1, position);
        }
    });
}
