//! A dissent that can be read counts, and a failed read is never an empty result.

use std::time::Duration;

use quorate_bed::waiting::repeat_after_stall;
use quorate_bed::{Auth, CannedResponse, Fault, FaultAction, Registry, RegistryOptions, client};
use quorate_support::{AMD64, OTHER_NAR_HASH, ProgramOutput, Release, TestEnv};

/// One answer is well within the limit of five seconds, but three in a row are not.
const SLOW_ANSWER: Duration = Duration::from_secs(2);
/// A `--timeout` that ends before a silent registry counts as down.
const SHORT_TIMEOUT: Duration = Duration::from_secs(4);

/// A release with a quorum, which `promote --to` has copied from the registry of the test environment to a mirror.
struct MirroredRelease {
    env: TestEnv,
    release: Release,
    mirror: Registry,
}

impl MirroredRelease {
    fn new() -> Self {
        let (env, mirror) =
            (TestEnv::start().with_any_version(), Registry::start(RegistryOptions::default()));
        let release = env.approved_candidate("git-1", "1");
        let mirrored = Self { env, release, mirror };
        let Self { env, release, .. } = &mirrored;
        let origin = format!("repository = \"{}\"", env.repository());
        let rule = format!("repository = \"{}\"\nnames = [\"{}\"]", mirrored.repository(), env.repository());
        env.write("mirror.toml", env.policy_text(2).replacen(&origin, &rule, 1));
        mirrored
            .run(&["promote", &release.reference, "--to", &mirrored.repository(), "--tag", "1.0.0"])
            .exits(0);
        env.install_node_settings();
        std::fs::copy(env.path("mirror.toml"), env.path("etc/quorate.toml")).unwrap();
        env.write("etc/cluster.toml", "version = 1\nnode = \"enforce\"\n");
        mirrored
    }

    fn repository(&self) -> String {
        format!("{}/mirror/app", self.mirror.host())
    }

    fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.env.quorate_with(arguments, &[("QUORATE_POLICY", "mirror.toml")])
    }

    fn verify_within(&self, timeout: &str) -> ProgramOutput {
        self.run(&["verify", &format!("{}:1.0.0", self.repository()), "--timeout", timeout, "-o", "json"])
    }

    /// Runs each command that judges the image in the mirror. Returns their exit codes, and whether each printed `text`.
    fn judge(&self, text: &str) -> [(i32, bool); 4] {
        let image = format!("{}@{}", self.repository(), self.release.digest);
        [
            &["verify", &image][..],
            &["pack", &image, "--out", "app.pack.json"],
            &["promote", &image, "--tag", "1.0.0"],
            &["node", "verify", &image, "--settings", "etc", "--keep", "var", "--log", "no-log"],
        ]
        .map(|command| {
            let run = self.run(command);
            (run.code, run.stdout.contains(text) || run.stderr.contains(text))
        })
    }
}

fn dissent(env: &TestEnv, release: &Release) -> ProgramOutput {
    env.attest(
        release,
        "basement",
        AMD64.1,
        &["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"],
    )
    .exits(0)
}

#[test]
fn a_later_dissent_at_the_origin_counts_in_a_mirror() {
    let mirrored = MirroredRelease::new();
    assert_eq!(mirrored.judge("may have a dissent"), [(0, false); 4]);
    dissent(&mirrored.env, &mirrored.release);
    assert_eq!(mirrored.judge("a builder dissents"), [(1, true); 4]);
    // The node has kept the dissent. The other commands cannot know it.
    mirrored.env.bed.registry.add_fault(Fault::status(503));
    assert_eq!(mirrored.judge("may have a dissent"), [(0, true), (0, true), (3, false), (1, false)]);
}

#[test]
fn a_mirror_with_a_quorum_approves_only_if_its_origin_is_down() {
    let mirrored = MirroredRelease::new();
    let origin = &mirrored.env.bed.registry;
    origin.add_fault(Fault::new(FaultAction::Reset));
    assert_eq!(mirrored.judge("may have a dissent"), [(0, true), (0, true), (3, false), (0, true)]);
    let report = mirrored.run(&["verify", &format!("{}:1.0.0", mirrored.repository()), "-o", "json"]).json();
    assert_eq!(report["notes"][0]["code"], "origin-unread");
    origin.clear_faults();
    origin.add_fault(Fault::status(403));
    let [verify, pack, promote, (node, _)] =
        mirrored.judge("which the policy lists in `names`, cannot be read");
    assert_eq!([verify, pack, promote], [(3, true); 3]);
    // The votes that the node has kept bridge a refused login.
    assert_eq!(node, 0);
}

#[test]
fn only_a_rollback_moves_a_tag_while_the_origin_is_down() {
    let mirrored = MirroredRelease::new();
    let MirroredRelease { env, mirror, .. } = &mirrored;
    // This repository of `names` is down too, and sorts before the origin.
    let policy = std::fs::read_to_string(env.path("mirror.toml")).unwrap();
    env.write("mirror.toml", policy.replace("names = [", &format!("names = [\"{}/acme/a\", ", env.host())));
    let image = format!("{}:1.0.0", mirrored.repository());
    let promote = |more: &[&str]| mirrored.run(&[&["promote", &image, "--tag=latest"], more].concat());

    env.bed.registry.add_fault(Fault::status(503).path("/acme/a/"));
    promote(&["--dry-run"]).exits(0);

    env.bed.registry.add_fault(Fault::status(503));
    mirror.clear_requests();
    promote(&[]).exits(3).fails_with(&format!("the votes in `{}`", env.repository()));
    assert!(mirror.writes().is_empty());
    promote(&["--allow-rollback"]).exits(0);
}

#[test]
fn a_quiet_pack_warns_about_an_unread_origin() {
    let mirrored = MirroredRelease::new();
    let image = format!("{}:1.0.0", mirrored.repository());
    let pack = || mirrored.run(&["pack", &image, "--out", "app.pack.json", "--quiet"]).exits(0).stderr;
    assert_eq!(pack(), "");

    mirrored.env.bed.registry.add_fault(Fault::new(FaultAction::Reset));
    let stderr = pack();
    assert!(stderr.starts_with("warning: ") && stderr.contains("may have a dissent"), "{stderr}");
}

fn is_origin_unread(verified: &ProgramOutput) -> bool {
    verified.json()["notes"][0]["code"] == "origin-unread"
}

fn reports_dissent(run: &ProgramOutput) -> bool {
    run.stderr.starts_with("error: ") && run.stderr.contains("a builder dissents")
}

fn check_output(run: &ProgramOutput, code: i32, is_right: bool) -> Result<(), String> {
    if run.code == code && is_right {
        return Ok(());
    }
    Err(format!("exit code {}\n{}{}", run.code, run.stdout, run.stderr))
}

#[test]
fn an_origin_that_answers_slowly_hides_no_dissent() {
    let mirrored = MirroredRelease::new();
    let origin = &mirrored.env.bed.registry;
    origin.add_fault(Fault::new(FaultAction::Delay(SLOW_ANSWER)));
    repeat_after_stall(origin, SLOW_ANSWER, || {
        let run = mirrored.verify_within("5m");
        check_output(&run, 0, !is_origin_unread(&run))
    });

    origin.clear_faults();
    dissent(&mirrored.env, &mirrored.release);
    origin.add_fault(Fault::new(FaultAction::Delay(SLOW_ANSWER)));
    repeat_after_stall(origin, SLOW_ANSWER, || {
        let run = mirrored.run(&["verify", &format!("{}:1.0.0", mirrored.repository())]);
        check_output(&run, 1, reports_dissent(&run))
    });
}

#[test]
fn the_challenge_and_the_token_of_a_login_are_requests_of_their_own() {
    let auth = Auth::Bearer {
        user: "user".to_owned(),
        password: "password".to_owned(),
        lifetime: Duration::from_secs(300),
        anonymous_pull: true,
    };
    let other = Registry::start(RegistryOptions { auth, ..RegistryOptions::default() });
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let names = format!("quorum = 2\nnames = [\"{}\", \"{}/acme/app\"]", env.repository(), other.host());
    env.write_policy(env.policy_text(2).replacen("quorum = 2", &names, 1));

    for (fault, is_unread) in [
        (Fault::new(FaultAction::Delay(SLOW_ANSWER)), false),
        (Fault::new(FaultAction::Hang).path("/token"), true),
    ] {
        other.clear_faults();
        other.add_fault(fault);
        repeat_after_stall(&other, SLOW_ANSWER, || {
            let run = env.quorate(&["verify", &release.reference, "-o", "json"]);
            let has_asked_for_token = other.requests().iter().any(|request| request.path == "/token");
            check_output(&run, 0, has_asked_for_token && is_origin_unread(&run) == is_unread)
        });
    }
}

#[test]
fn one_request_with_its_retries_gets_five_seconds() {
    let mirrored = MirroredRelease::new();
    let origin = &mirrored.env.bed.registry;
    dissent(&mirrored.env, &mirrored.release);

    let pause = |seconds| FaultAction::Status(CannedResponse::status(429).header("Retry-After", seconds));
    let late_answer = FaultAction::Delay(Duration::from_secs(20));
    let list = format!("/referrers/{}", mirrored.release.images[0].manifest_digest);
    for (action, code) in [(pause("0"), 1), (pause("6"), 0), (late_answer, 0)] {
        origin.clear_faults();
        origin.add_fault(Fault::new(action).path(&list).times(1));
        assert_eq!(is_origin_unread(&mirrored.verify_within("5m").exits(code)), code == 0);
    }
}

#[test]
fn a_timeout_before_the_origin_counts_as_down_approves_nothing() {
    let mirrored = MirroredRelease::new();
    let origin = &mirrored.env.bed.registry;
    origin.add_fault(Fault::new(FaultAction::Hang));
    repeat_after_stall(origin, SHORT_TIMEOUT, || {
        let run = mirrored.verify_within(&format!("{}s", SHORT_TIMEOUT.as_secs()));
        check_output(&run, 3, !origin.requests().is_empty() && run.stdout.contains("a longer `--timeout`"))
    });
    assert!(is_origin_unread(&mirrored.verify_within("5m").exits(0)));
}

#[test]
fn a_refusal_stands_if_the_timeout_ends_in_another_repository() {
    let MirroredRelease { env, release, mirror } = MirroredRelease::new();
    dissent(&env, &release);
    let names = format!("quorum = 2\nnames = [\"{}\", \"{}/mirror/app\"]", env.repository(), mirror.host());
    env.write_policy(env.policy_text(2).replacen("quorum = 2", &names, 1));

    mirror.add_fault(Fault::new(FaultAction::Hang));
    repeat_after_stall(&mirror, SHORT_TIMEOUT, || {
        let run = env.quorate(&[
            "verify",
            &release.reference,
            "--timeout",
            &format!("{}s", SHORT_TIMEOUT.as_secs()),
        ]);
        check_output(&run, 1, !mirror.requests().is_empty() && reports_dissent(&run))
    });
}

#[test]
fn the_origin_only_needs_the_repositories_of_evidence_from() {
    let MirroredRelease { env, release, mirror } = MirroredRelease::new();
    let names = format!("quorum = 2\nnames = [\"{}\", \"{}/mirror/app\"]", env.repository(), mirror.host());
    env.write_policy(env.policy_text(2).replacen("quorum = 2", &names, 1));
    env.quorate(&["verify", &release.reference]).exits(0);

    let other = format!("{}/mirror/app", mirror.host());
    for status in [503, 403] {
        mirror.clear_faults();
        mirror.add_fault(Fault::status(status));
        let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
        assert_eq!(report["notes"][0]["code"], "origin-unread");
        env.quorate(&["promote", &release.reference]).exits(0).notes("`--votes-from`");
    }
    env.quorate(&["verify", &release.reference, "--votes-from", &other]).exits(3);
    env.quorate(&["verify", &release.reference, "--quorum", "3"])
        .exits(3)
        .fails_with("which the policy lists in `names`");

    // A known dissent is a refusal, whatever the other repository has.
    dissent(&env, &release);
    env.quorate(&["verify", &release.reference]).exits(1).fails_with("a builder dissents");
}

#[test]
fn a_dissent_that_is_not_listed_yet_stops_a_promotion() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let path = format!("/v2/acme/app/referrers/{}", release.images[0].manifest_digest);
    let cached_list = client::get(&env.host(), &path, None).unwrap().body;
    env.bed.registry.add_fault(Fault::new(FaultAction::Replace(cached_list.clone())).path(&path));
    env.quorate(&["promote", &release.reference, "--dry-run"]).exits(0);
    dissent(&env, &release);
    env.bed.registry.add_fault(Fault::status(403).path(".q-basement.0"));
    env.quorate(&["promote", &release.reference]).exits(3).fails_with("registry-denied");
    env.bed.registry.clear_faults();
    env.bed.registry.add_fault(Fault::new(FaultAction::Replace(cached_list)).path(&path));
    env.quorate(&["promote", &release.reference]).exits(1).fails_with("a builder dissents");
    env.quorate(&["pack", &release.reference, "--out", "app.pack.json"])
        .exits(1)
        .fails_with("a builder dissents");
    assert_eq!(env.tag_digest("latest"), None);
}

/// With some logins, Artifactory denies each tag that does not exist.
#[test]
fn a_denied_tag_does_not_hide_the_dissent_under_the_tag_before_it() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let path = format!("/v2/acme/app/referrers/{}", release.images[0].manifest_digest);
    let cached_list = client::get(&env.host(), &path, None).unwrap().body;
    env.bed.registry.add_fault(Fault::new(FaultAction::Replace(cached_list)).path(&path));
    env.bed.registry.add_fault(Fault::status(403).path(".q-github.0"));
    env.quorate(&["verify", &release.reference]).exits(0);

    dissent(&env, &release);
    env.bed.registry.add_fault(Fault::status(403).path(".q-basement.1"));
    env.quorate(&["verify", &release.reference]).exits(1).fails_with("a builder dissents");
}

#[test]
fn latest_leaves_a_copied_release_after_the_former_registry_has_closed() {
    let mirrored = MirroredRelease::new();
    let MirroredRelease { env, release, .. } = &mirrored;
    let moved = mirrored.repository();
    let policy = std::fs::read_to_string(env.path("mirror.toml")).unwrap();
    env.write("mirror.toml", policy.replacen("names = [", &format!("names = [\"{moved}\", "), 1));
    mirrored.run(&["promote", &format!("{moved}:1.0.0"), "--tag", "latest"]).exits(0);
    env.bed.registry.add_fault(Fault::status(403));

    let reference = format!("{moved}:git-2");
    let [amd64, arm64] = [0, 1].map(|at| format!("{moved}@{}", release.images[at].manifest_digest));
    mirrored.run(&["assemble", &reference, &amd64, &arm64, "--commit-time", "2"]).exits(0);
    let next = Release { reference, digest: String::new(), images: release.images.clone() };
    for builder in ["github", "garnix"] {
        for (_, system) in [AMD64, quorate_support::ARM64] {
            env.attest(
                &next,
                builder,
                system,
                &["--commit", quorate_support::OTHER_COMMIT, "--sequence", "2"],
            )
            .exits(0);
        }
    }

    let report = mirrored.run(&["promote", &next.reference, "--tag", "latest", "-o", "json"]).exits(0).json();
    assert_eq!(report["tags"][0]["action"], "moved");
    mirrored.run(&["verify", &format!("{moved}:latest")]).exits(0);
}

#[test]
fn the_hint_for_a_closed_former_registry_leads_to_an_approval() {
    let mirrored = MirroredRelease::new();
    let MirroredRelease { env, release, .. } = &mirrored;
    let reference = format!("{}:1.0.0", mirrored.repository());
    env.bed.registry.add_fault(Fault::status(403));
    mirrored.run(&["verify", &reference]).exits(3).fails_with("remove it from `names`");

    env.write_policy(env.policy_text(2).replace(&env.repository(), &mirrored.repository()));
    let copy = Release { reference, digest: release.digest.clone(), images: release.images.clone() };
    env.attest_all(&copy, &["github", "garnix"]);

    env.quorate(&["verify", &copy.reference]).exits(0);
}
