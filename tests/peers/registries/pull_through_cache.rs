//! `verify` and the webhook read through distribution in proxy mode. The origin is the embedded registry, which can fail on demand.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::{Fault, RegistryOptions};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::{Peer, Peers};
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, Release, TestEnv};
use tempfile::TempDir;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = Vec::new();
    for peer in [Peer::DockerRegistry, Peer::Distribution] {
        let name = |test: &str| format!("pull_through_cache::{test}_{}", peer.name());
        trials.extend([
            peers.trial(&name("verify_reads_through"), [peer], |[program]| verify_through_cache(program)),
            peers.trial(&name("the_webhook_reads_through"), [peer], |[program]| admit_through_cache(program)),
        ]);
    }
    trials
}

/// A cache that starts empty.
struct PullThroughCache {
    registry: RealRegistry,
    _storage: TempDir,
}

impl PullThroughCache {
    fn start(program: &Path, origin: &TestEnv) -> Self {
        let storage = tempfile::tempdir().unwrap();
        let registry = RealRegistry::start_distribution_as_cache(program, storage.path(), &origin.host());
        Self { registry, _storage: storage }
    }

    /// Starts a replica with this cache as its mirror, and its kept votes in `folder`.
    fn start_webhook(&self, env: &TestEnv, folder: &str) -> WebhookReplica {
        let mirror = format!("registry = '{}'\nlocation = '{}'", env.host(), self.registry.host());
        env.write("cluster.toml", format!("version = 1\nmode = 'enforce'\n[[mirror]]\n{mirror}"));
        WebhookReplica::start(env, "hook", &mut WebhookReplica::command(env, folder, "hook"))
    }
}

/// Like GHCR, the origin has no referrers API. So its votes have tags, and pass through the cache.
fn start_origin() -> TestEnv {
    TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() })
}

/// Attests another result for the commit of the release with the sequence 1.
fn dissent(env: &TestEnv, release: &Release) {
    env.attest(
        release,
        "basement",
        AMD64.1,
        &["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"],
    )
    .exits(0);
}

fn verify_through_cache(program: &Path) {
    let env = start_origin();
    let cache = PullThroughCache::start(program, &env);
    let cached = format!("{}/acme/app", cache.registry.host());
    let rule = format!("{cached}\"\nnames = [\"{}\"]", env.repository());
    env.write("cache.toml", env.policy_text(2).replace(&format!("{}\"", env.repository()), &rule));
    let verify =
        |tag: &str| env.quorate(&["verify", &format!("{cached}:{tag}"), "--policy=cache.toml", "-o", "json"]);

    let first = env.assemble_candidate("git-1", "1");
    for (builder, code) in [("github", 1), ("garnix", 0)] {
        env.attest_platforms(&first, builder, &["--sequence", "1"]).exits(0);
        verify("git-1").exits(code);
    }

    let second = env.approved_candidate("git-2", "2");
    for release in [&first, &second] {
        env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
        assert_eq!(verify("latest").exits(0).json()["image"]["digest"], release.digest.as_str());
    }
    dissent(&env, &first);
    assert_eq!(verify("git-1").exits(1).json()["verdict"], "dissent");

    // The origin fails. Only its blobs stay readable, because the cache stores them in the background.
    env.bed.registry.add_fault(Fault::status(503).path("/manifests/"));
    assert_eq!(verify("latest").exits(0).json()["notes"][0]["code"], "origin-unread");
    assert_eq!(verify("git-1").exits(1).json()["verdict"], "dissent");
}

fn admit_through_cache(program: &Path) {
    let env = start_origin();
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let [disputed, approved, new] =
        ["1", "2", "3"].map(|number| env.approved_candidate(&format!("git-{number}"), number));
    dissent(&env, &disputed);
    let assert_verdicts = |webhook: &WebhookReplica| {
        assert_eq!(webhook.pin(&approved.reference).as_ref(), Some(&approved.digest));
        assert_eq!(webhook.answer(&disputed.reference), "refused");
    };

    let cache = PullThroughCache::start(program, &env);
    assert_verdicts(&cache.start_webhook(&env, "kept"));

    // The origin fails. The votes in the cache are enough for a replica that has kept none.
    env.bed.registry.add_fault(Fault::status(503).path("/manifests/"));
    assert_verdicts(&cache.start_webhook(&env, "nothing-kept"));

    // A cache that has lost its storage returns 404 for known tags, so the kept votes and digests decide.
    let empty_cache = PullThroughCache::start(program, &env);
    let webhook = empty_cache.start_webhook(&env, "kept");
    assert_verdicts(&webhook);
    let refusal = webhook.validate(&new.reference)["status"]["message"].to_string();
    assert!(
        refusal.contains(&format!("`{}` or its mirror `{}/", env.repository(), empty_cache.registry.host())),
        "{refusal}"
    );

    // The origin returns, and the cache stops.
    env.bed.registry.clear_faults();
    drop(empty_cache);
    assert_eq!(webhook.pin(&new.reference).as_ref(), Some(&new.digest));
    assert_verdicts(&webhook);
}
