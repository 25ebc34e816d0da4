//! Release logs that witnesses sign: `promote --anchor` writes them, and `verify` checks them.

#[cfg(unix)]
use std::fmt::Write as _;
use std::process::Stdio;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_bed::{Fault, FaultAction, Witness, client, image};
use quorate_support::waiting::with_rising_timeout;
use quorate_support::{AMD64, ARM64, Release, Run, TestEnv};
use serde_json::Value;

/// A test environment whose releases must be in a log that two of three witnesses have signed.
struct Harbour {
    env: TestEnv,
    witnesses: [Witness; 3],
    name: String,
}

impl Harbour {
    fn open() -> Self {
        let env = TestEnv::open();
        let name = env.repository();
        let witnesses = ["one", "two", "three"].map(|name| Witness::start(&format!("{name}.test")));
        let harbour = Self { env, witnesses, name };
        // Witnesses sign with an earlier time, so that tags are checked against new releases at once.
        harbour.set_witness_clocks(Some(3_600));
        harbour.create_log("releases.key", &harbour.name);
        harbour.anchor("max_age = \"7d\"\n");
        harbour
    }

    /// Creates a log, and registers it with the witnesses.
    fn create_log(&self, key: &str, name: &str) {
        let line = self.env.quorate(&["anchor", "key", name, key]).exits(0).stdout;
        let log = line.strip_prefix("log ").unwrap().trim();
        let mut file = line.clone();
        for (number, witness) in (1..).zip(&self.witnesses) {
            witness.know(log);
            writeln!(file, "witness w{number} {} {}", witness.key(), witness.url()).unwrap();
        }
        self.env.write("releases.tlog", file + "group two 2 w1 w2 w3\nquorum two\n");
    }

    /// Writes a policy that requires the log.
    fn anchor(&self, more: &str) {
        let anchor = format!("\n[[anchor]]\nlog = \"releases.tlog\"\n{more}");
        self.env.write("quorate.toml", self.env.policy(2) + &anchor);
    }

    /// A release of this version that two builders approve.
    fn release(&self, version: &str, sequence: &str) -> Release {
        let release = self.env.release(&format!("git-{sequence}"), version);
        let commit = format!("{sequence:0>40}");
        let git_ref = format!("refs/tags/v{version}");
        for builder in ["github", "garnix"] {
            for (_, system) in [AMD64, ARM64] {
                let more = ["--sequence", sequence, "--commit", &commit, "--ref", &git_ref];
                self.env.attest(&release, builder, system, &more).exits(0);
            }
        }
        release
    }

    fn promote(&self, release: &Release, more: &[&str]) -> Run {
        let promote = ["promote", &release.reference, "--anchor", "releases.key"];
        self.env.quorate(&[&promote, more].concat())
    }

    fn verify(&self, tag: &str) -> Value {
        self.env.quorate(&["verify", &self.env.at(tag), "-o", "json"]).json()
    }

    /// Asserts that a tag is refused, and returns the reason code.
    fn refused(&self, tag: &str) -> String {
        let found = self.verify(tag);
        assert_eq!(found["verdict"], "refused", "{found:#}");
        found["refusals"][0]["reason"].as_str().unwrap().to_owned()
    }

    /// Sets the clocks of the witnesses to so many seconds ago, or to the right time.
    fn set_witness_clocks(&self, ago: Option<u64>) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        self.witnesses.iter().for_each(|witness| witness.set_time(ago.map(|ago| now - ago)));
    }

    /// The tag of the log, or of the content that is to be signed next.
    fn log_tag(&self, what: &str) -> String {
        format!("{}.q-{what}", image::digest(self.name.as_bytes()).replace(':', "-"))
    }

    /// Makes a tag name another manifest, without the tested program.
    fn move_tag(&self, tag: &str, to: &str) {
        let (host, path) = (self.env.host(), "acme/app");
        let manifest = client::manifest(&host, path, to).unwrap();
        let kind = manifest.header("content-type").unwrap().to_owned();
        client::put_manifest(&host, path, tag, &kind, &manifest.body).unwrap();
    }
}

#[test]
fn a_release_is_in_the_log_before_its_tags_move() {
    let harbour = Harbour::open();
    let release = harbour.release("1.4.0", "10");
    // Without the key, no tag moves.
    harbour.env.quorate(&["promote", &release.reference]).exits(2).says("anchor-missing");
    assert_eq!(harbour.env.named("latest"), None);
    assert_eq!(harbour.refused("git-10"), "anchor-missing");

    let planned = harbour.promote(&release, &["--dry-run", "-o", "json"]).exits(0).json();
    assert_eq!(planned["anchored"][0]["action"], "planned");
    assert_eq!(harbour.witnesses[0].seen(&harbour.name), 0);

    let promoted = harbour.promote(&release, &["-o", "json"]).exits(0).json();
    assert_eq!(promoted["anchored"][0]["action"], "added");
    assert_eq!(promoted["anchored"][0]["log"], harbour.name.as_str());
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 1));
    for tag in ["latest", "1.4.0", "git-10"] {
        let found = harbour.verify(tag);
        assert_eq!(
            (&found["verdict"], &found["anchors"][0]["index"]),
            (&"met".into(), &0.into()),
            "{found:#}"
        );
    }
    // A repeated promotion writes nothing.
    harbour.env.bed.registry.clear_log();
    let again = harbour.promote(&release, &["-o", "json"]).exits(0).json();
    assert_eq!(
        (&again["outcome"], &again["anchored"][0]["action"]),
        (&"unchanged".into(), &"already".into())
    );
    assert!(harbour.env.bed.registry.writes().is_empty());
}

#[test]
fn a_tag_that_names_an_older_release_is_refused() {
    let harbour = Harbour::open();
    let (old, new) = (harbour.release("1.4.0", "10"), harbour.release("1.5.0", "20"));
    harbour.promote(&old, &[]).exits(0);
    harbour.promote(&new, &[]).exits(0);
    // A later patch of the older line outdates no tag.
    let patch = harbour.release("1.4.1", "30");
    harbour.promote(&patch, &[]).exits(0);
    assert_eq!(harbour.env.named("latest").as_deref(), Some(new.digest.as_str()));
    for tag in ["latest", "1.4.0", "1.4.1", "1.5.0"] {
        assert_eq!(harbour.verify(tag)["verdict"], "met", "{tag}");
    }

    // The registry returns an old `latest` with all its votes.
    harbour.move_tag("latest", "1.4.0");
    assert_eq!(harbour.refused("latest"), "tag-outdated");
    // A digest or a version tag is never outdated.
    let by_digest = format!("{}@{}", harbour.env.repository(), old.digest);
    harbour.env.quorate(&["verify", &by_digest, &harbour.env.at("1.4.0")]).exits(0);

    // A tag need not name a withdrawn release.
    let policy = std::fs::read_to_string(harbour.env.path("quorate.toml")).unwrap();
    let config = &new.images[0].config_digest;
    let withdrawn = format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n\n[[builder]]");
    harbour.env.write("quorate.toml", policy.replacen("[[builder]]", &withdrawn, 1));
    assert_eq!(harbour.refused("latest"), "tag-outdated", "1.4.1 is the newest valid release");
    harbour.move_tag("latest", "1.4.1");
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn tags_may_follow_the_log_after_a_while() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.set_witness_clocks(None);
    let newest = harbour.release("1.1.0", "20");
    harbour.env.quorate(&["anchor", "submit", &newest.reference, "--key", "releases.key"]).exits(0);
    assert_eq!(harbour.verify("latest")["verdict"], "met");
    // A registry cannot extend this time by removing a checkpoint.
    let log = harbour.log_tag("log");
    let manifest = client::manifest(&harbour.env.host(), "acme/app", &log).unwrap();
    let mut changed: Value = serde_json::from_slice(&manifest.body).unwrap();
    let heads = changed["layers"].as_array_mut().unwrap();
    assert_eq!(heads.len(), 3, "two checkpoints, and the releases");
    heads.remove(1);
    let (kind, bytes) = (manifest.header("content-type").unwrap(), changed.to_string());
    client::put_manifest(&harbour.env.host(), "acme/app", &log, kind, bytes.as_bytes()).unwrap();
    assert_eq!(harbour.refused("latest"), "tag-outdated");
}

#[test]
fn withheld_votes_do_not_make_an_old_release_the_newest() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    let newest = harbour.release("1.1.0", "20");
    harbour.promote(&newest, &[]).exits(0);
    harbour.move_tag("latest", "1.0.0");
    for image in &newest.images {
        let path = format!("/referrers/{}", image.manifest_digest);
        let nothing =
            r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
        harbour.env.bed.registry.fault(Fault::new(FaultAction::Replace(nothing.into())).path(&path));
    }
    let latest = harbour.env.at("latest");
    harbour.env.quorate(&["verify", &latest]).exits(3).says("return it with all its votes");
    // After a withdrawal, the votes on the release do not matter.
    let policy = std::fs::read_to_string(harbour.env.path("quorate.toml")).unwrap();
    let config = &newest.images[0].config_digest;
    let withdrawn = format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n\n[[builder]]");
    harbour.env.write("quorate.toml", policy.replacen("[[builder]]", &withdrawn, 1));
    harbour.env.quorate(&["verify", &latest]).exits(0);
}

#[test]
fn a_version_tag_must_name_its_release() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.promote(&harbour.release("1.1.0", "20"), &[]).exits(0);
    harbour.move_tag("1.1.0", "1.0.0");
    assert_eq!(harbour.refused("1.1.0"), "tag-version");
    assert_eq!(harbour.verify("1.0.0")["verdict"], "met");
    // Without the log, a version tag is approved only if the votes state its version.
    let log = format!("/manifests/{}", harbour.log_tag("log"));
    harbour.env.bed.registry.fault(Fault::status(503).path(&log));
    assert_eq!(harbour.verify("1.0.0")["verdict"], "met");
    assert_eq!(harbour.refused("1.1.0"), "tag-version");
    // A rule with `*` compares no versions, so only the log can.
    let policy = std::fs::read_to_string(harbour.env.path("quorate.toml")).unwrap();
    let rule = "[[image.tag]]\nname = \"1.*\"\nrule = \"immutable\"\n[[builder]]";
    harbour.env.write("quorate.toml", policy.replacen("[[builder]]", rule, 1));
    harbour.env.quorate(&["verify", &harbour.env.at("1.1.0")]).exits(3).says("could not be read");
    harbour.env.bed.registry.clear_faults();
    assert_eq!(harbour.refused("1.1.0"), "tag-version");
}

#[test]
fn each_version_of_one_image_gets_an_entry() {
    let harbour = Harbour::open();
    let release = harbour.release("1.0.0", "10");
    let next = ["--commit", quorate_support::OTHER_COMMIT, "--sequence", "20", "--ref", "refs/tags/v1.0.1"];
    for builder in ["github", "garnix"] {
        for (_, system) in [quorate_support::AMD64, quorate_support::ARM64] {
            harbour.env.attest(&release, builder, system, &next).exits(0);
        }
    }
    for action in ["added", "already"] {
        let report = harbour.promote(&release, &["-o", "json"]).exits(0).json();
        let actions: Vec<_> =
            report["anchored"].as_array().unwrap().iter().map(|entry| &entry["action"]).collect();
        assert_eq!(actions, [action; 2], "{report}");
    }
    for tag in ["1.0.0", "1.0.1", "latest"] {
        assert_eq!(harbour.verify(tag)["verdict"], "met");
    }
}

#[test]
fn one_platform_is_as_new_as_its_release() {
    let harbour = Harbour::open();
    let old = harbour.release("1.0.0", "10");
    harbour.promote(&old, &[]).exits(0);
    harbour.promote(&harbour.release("1.1.0", "20"), &[]).exits(0);
    // Older releases are not read.
    harbour.env.bed.registry.fault(Fault::status(404).path(&format!("/manifests/{}", old.digest)));
    let latest = harbour.env.at("latest");
    harbour.env.quorate(&["verify", &latest]).exits(0);
    harbour.env.quorate(&["verify", &latest, "--platform", "linux/amd64"]).exits(0);
}

#[test]
fn a_version_that_was_never_promoted_blocks_no_tag() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.release("2.0.0", "30");
    harbour.move_tag("2.0.0", "git-30");
    let release = harbour.release("1.1.0", "20");
    harbour.promote(&release, &[]).exits(0);
    assert_eq!(harbour.env.named("latest"), Some(release.digest));
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn entries_that_only_witnesses_have_seen_are_written_again() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.move_tag("before", &harbour.log_tag("log"));
    let release = harbour.release("1.1.0", "20");
    harbour.promote(&release, &["--tag", "1.1.0"]).exits(0);
    // The state after a run was killed and another run overwrote its stored content.
    for what in ["log", "next"] {
        harbour.move_tag(&harbour.log_tag(what), "before");
    }
    harbour.promote(&release, &[]).exits(0);
    assert_eq!(harbour.verify("latest")["anchors"][0]["index"], 1);
}

#[test]
fn a_witness_that_always_refuses_is_ignored() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.witnesses[0].fault(Fault::status(422));
    let release = harbour.release("1.1.0", "20");
    harbour.promote(&release, &[]).exits(0);
    assert_eq!(harbour.witnesses[1].seen(&harbour.name), 2);
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn any_two_of_three_witnesses_are_enough() {
    let harbour = Harbour::open();
    for (down, version) in ["1.0.0", "1.1.0", "1.2.0"].into_iter().enumerate() {
        let release = harbour.release(version, &format!("{}", 10 + down));
        let fault = Fault::status(500);
        harbour.witnesses[down].fault(fault);
        harbour.promote(&release, &[]).exits(0);
        harbour.witnesses[down].clear_faults();
        assert_eq!(harbour.verify("latest")["verdict"], "met");
    }
    // Each witness gets the entries that it missed.
    let release = harbour.release("1.3.0", "20");
    harbour.promote(&release, &[]).exits(0);
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 4));

    // One of three witnesses is too few. No tag moves, and the next run continues.
    let release = harbour.release("1.4.0", "30");
    for witness in &harbour.witnesses[1..] {
        witness.fault(Fault::status(500));
    }
    harbour.promote(&release, &[]).exits(3).says("too few witnesses");
    assert_ne!(harbour.env.named("latest").as_deref(), Some(release.digest.as_str()));
    assert_eq!(
        harbour.verify("latest")["verdict"],
        "met",
        "a release that too few witnesses signed outdates no tag"
    );
    assert_eq!(harbour.refused("git-30"), "anchor-missing");
    harbour.witnesses.iter().for_each(Witness::clear_faults);
    let next = harbour.release("1.5.0", "40");
    harbour.promote(&next, &[]).exits(0);
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 5));
    harbour.promote(&release, &[]).exits(0);
    assert_eq!(harbour.env.named("latest").as_deref(), Some(next.digest.as_str()));
}

#[test]
fn concurrent_promotions_all_succeed() {
    let harbour = Harbour::open();
    let releases: Vec<Release> =
        (1..=4).map(|number| harbour.release(&format!("1.{number}.0"), &number.to_string())).collect();
    let runs: Vec<_> = releases
        .iter()
        .map(|release| {
            let mut command =
                harbour.env.command(&["promote", &release.reference, "--anchor", "releases.key"]);
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
        })
        .collect();
    let ended: Vec<i32> = runs.into_iter().map(|run| Run::finished(run).code).collect();
    for (code, release) in ended.into_iter().zip(&releases) {
        // Runs that move one tag at the same moment may fail. Repeated, they succeed.
        assert!([0, 3].contains(&code), "{code}");
        harbour.promote(release, &[]).exits(0);
    }
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 4));
    for (number, release) in (1..).zip(&releases) {
        let tag = format!("1.{number}.0");
        assert_eq!(harbour.env.named(&tag).as_deref(), Some(release.digest.as_str()));
        assert_eq!(harbour.verify(&tag)["verdict"], "met");
    }
    assert_eq!(harbour.env.named("latest").as_deref(), Some(releases[3].digest.as_str()));
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn an_old_log_and_a_wrong_log_are_refused() {
    let harbour = Harbour::open();
    let [log, next] = ["log", "next"].map(|what| harbour.log_tag(what));
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.move_tag("old-log", &log);
    harbour.promote(&harbour.release("1.1.0", "20"), &[]).exits(0);
    harbour.move_tag("new-log", &next);

    // The registry returns an old log. A promotion must not create a second history.
    harbour.move_tag(&log, "old-log");
    harbour.move_tag(&next, "old-log");
    assert_eq!(harbour.verify("1.1.0")["verdict"], "met", "the attached proof is valid");
    let third = harbour.release("1.2.0", "30");
    with_rising_timeout(|seconds| {
        let run = harbour.promote(&third, &["--timeout", &seconds.to_string()]).exits(3);
        run.stderr.contains("another history with 2 releases")
    });
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 2));
    assert_eq!(harbour.refused("git-30"), "anchor-missing");
    // The stored content restores the log, as after an interrupted run.
    harbour.move_tag(&next, "new-log");
    harbour.promote(&third, &[]).exits(0);
    assert!(harbour.witnesses.iter().all(|witness| witness.seen(&harbour.name) == 3));

    // The tag of the log names something else, or nothing.
    harbour.move_tag(&log, "1.0.0");
    assert_eq!(harbour.refused("latest"), "anchor-invalid");
    harbour
        .env
        .bed
        .registry
        .fault(Fault { path_contains: format!("/manifests/{log}"), ..Fault::status(404) });
    assert_eq!(harbour.refused("latest"), "anchor-missing");
}

#[test]
fn a_log_without_recent_witness_signatures_is_stale() {
    let harbour = Harbour::open();
    harbour.set_witness_clocks(Some(8 * 86_400));
    let release = harbour.release("1.0.0", "10");
    harbour.promote(&release, &[]).exits(0);
    assert_eq!(harbour.refused("latest"), "anchor-stale");
    assert_eq!(harbour.verify("1.0.0")["verdict"], "met", "a version is never too old");
    let status = harbour.env.quorate(&["anchor", "status", "-o", "json"]).exits(0).json();
    assert_eq!((&status["logs"][0]["stale"], &status["logs"][0]["settled"]), (&true.into(), &1.into()));

    harbour.set_witness_clocks(None);
    let renewed =
        harbour.env.quorate(&["anchor", "renew", "--key", "releases.key", "-o", "json"]).exits(0).json();
    assert_eq!(renewed["logs"][0]["stale"], false);
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn the_policy_decides_if_the_log_cannot_be_reached() {
    let harbour = Harbour::open();
    let release = harbour.release("1.0.0", "10");
    harbour.promote(&release, &[]).exits(0);
    let by_digest = format!("{}@{}", harbour.env.repository(), release.digest);
    let verify = |image: &str| harbour.env.quorate(&["verify", image, "-o", "json"]);
    let log = format!("/manifests/{}", harbour.log_tag("log"));
    harbour.env.bed.registry.fault(Fault::status(500).path(&log));
    // A digest is verified by the proof that is attached to the image.
    assert_eq!(verify(&by_digest).exits(0).json()["anchors"][0]["size"], 1);
    verify(&harbour.env.at("latest")).exits(3);
    harbour.anchor("max_age = \"7d\"\nunreachable = \"pass\"\n");
    let found = verify(&harbour.env.at("latest")).exits(0).json();
    assert_eq!(found["notes"][0]["code"], "log-missed");
    // A log that is there and cannot be read is not unreachable: anyone with push access can replace it.
    harbour.env.bed.registry.clear_faults();
    harbour.env.bed.registry.fault(Fault::new(FaultAction::Replace(vec![b' '; 5 << 20])).path(&log));
    verify(&harbour.env.at("latest")).exits(3).says("registry-too-large");

    // An offline bundle contains the proof, too.
    harbour.env.bed.registry.clear_faults();
    harbour.env.quorate(&["pack", &by_digest, "--out", "pack.json"]).exits(0);
    let offline = ["verify", &by_digest, "--pack", "pack.json", "-o", "json"];
    let environment = [("HTTPS_PROXY", "http://127.0.0.1:9"), ("HTTP_PROXY", "http://127.0.0.1:9")];
    let found = harbour.env.quorate_with(&offline, &environment).exits(0).json();
    assert_eq!(found["anchors"][0]["index"], 0);
    let record = || crate::page::record(&harbour.env, &by_digest, "pack.json", "quorate.toml");
    record();

    // Without the proof, the policy decides again.
    let mut parts = crate::page::parts(&harbour.env, "pack.json");
    parts.children.retain(|_, part| part.media_type != quorate::oci::media_type::LOG_PROOF);
    harbour.env.write("pack.json", parts.to_offline_bundle().unwrap().bytes());
    assert_eq!(harbour.env.quorate(&offline).exits(0).json()["notes"][1]["code"], "log-missed");
    record();
    harbour.anchor("max_age = \"7d\"\n");
    harbour.env.quorate(&offline).exits(3).says("no proof shows");
    record();
}

#[test]
fn a_wrong_key_writes_nothing() {
    let harbour = Harbour::open();
    let release = harbour.release("1.0.0", "10");
    let promote = |key: &str| harbour.env.quorate(&["promote", &release.reference, "--anchor", key]);
    promote("github.key").exits(2).says("is not an Ed25519 key");
    harbour.env.quorate(&["anchor", "key", &harbour.name, "other.key"]).exits(0);
    promote("other.key").exits(2).says("the key does not belong to the log");
    // The witnesses do not know the new log yet.
    harbour.env.write("quorate.toml", harbour.env.policy(2));
    promote("releases.key").exits(2).says("the policy has no release log");
    assert_eq!(harbour.env.named("latest"), None);
    // The same key gives the same line again.
    let [one, two] = [(); 2].map(|()| harbour.env.quorate(&["anchor", "key", &harbour.name, "releases.key"]));
    assert_eq!(one.exits(0).stdout, two.exits(0).stdout);
    harbour.env.quorate(&["anchor", "key", "acme", "unused.key"]).exits(2).says("not a valid name of a log");
    assert!(!harbour.env.path("unused.key").exists());
}

#[test]
fn a_second_result_of_one_build_is_not_logged() {
    let harbour = Harbour::open();
    let first = harbour.release("1.0.0", "10");
    harbour.promote(&first, &[]).exits(0);
    // New builders agree on another result of the same build.
    let other = harbour.env.release("git-other", "another content");
    let policy = std::fs::read_to_string(harbour.env.path("quorate.toml")).unwrap();
    for builder in ["late", "later"] {
        harbour.env.quorate(&["key", "generate", &format!("{builder}.key")]).exits(0);
        for (_, system) in [AMD64, ARM64] {
            let commit = format!("{:0>40}", 10);
            let more = ["--sequence", "10", "--commit", &commit, "--ref", "refs/tags/v1.0.0"];
            harbour.env.attest(&other, builder, system, &more).exits(0);
        }
    }
    let policy = policy.replace("github", "late").replace("garnix", "later");
    harbour.env.write("quorate.toml", policy);
    let promoted = harbour.promote(&other, &["--tag", "latest", "--adopt", &first.digest]);
    promoted.exits(1).says("anchor-contradiction");
    assert_eq!(harbour.env.named("latest").as_deref(), Some(first.digest.as_str()));
}

#[cfg(unix)]
#[test]
fn the_webhook_checks_the_log_and_works_while_it_is_down() {
    use quorate_support::webhook_client::{WebhookClient, pod};

    let harbour = Harbour::open();
    let cluster = "version = 1\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";
    harbour.env.write("cluster.toml", cluster);
    let (old, new) = (harbour.release("1.0.0", "10"), harbour.release("1.1.0", "20"));
    harbour.promote(&old, &[]).exits(0);
    harbour.promote(&new, &[]).exits(0);
    let stranger = harbour.release("1.2.0", "30");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let by_digest = |release: &Release| format!("{}@{}", harbour.env.repository(), release.digest);
    let asked =
        |hook: &WebhookClient, path: &str, image: &str| runtime.block_on(hook.ask(path, "shop", &pod(image)));

    let hook = WebhookClient::start(&harbour.env);
    let latest = harbour.env.at("latest");
    assert!(asked(&hook, "/mutate", &latest)["patch"].is_string());
    assert_eq!(asked(&hook, "/validate", &by_digest(&old))["allowed"], true, "a digest is never too old");
    let refused = asked(&hook, "/validate", &by_digest(&stranger));
    assert!(refused["status"]["message"].to_string().contains("anchor-missing"), "{refused}");
    // `latest` names an old release when the tag is read again.
    harbour.move_tag("latest", "1.0.0");
    runtime.block_on(hook.ask_until("/mutate", "shop", &pod(&latest), |moved| moved["patch"].is_null()));
    let refused = asked(&hook, "/validate", &latest);
    assert!(refused["status"]["message"].to_string().contains("tag-outdated"), "{refused}");

    // A webhook that starts while the registry is down uses the stored votes and proofs.
    drop(hook);
    harbour.env.bed.registry.fault(Fault::status(503));
    let hook = WebhookClient::start(&harbour.env);
    assert_eq!(asked(&hook, "/validate", &by_digest(&old))["allowed"], true);
    assert_eq!(asked(&hook, "/validate", &by_digest(&stranger))["allowed"], false);
}

#[cfg(unix)]
#[test]
fn the_webhook_keeps_a_proof_from_the_log_if_none_is_attached() {
    use quorate_support::webhook_client::{WebhookClient, pod};

    let harbour = Harbour::open();
    harbour.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    let release = harbour.release("1.0.0", "10");
    harbour.promote(&release, &[]).exits(0);
    let pod = pod(&format!("{}@{}", harbour.env.repository(), release.digest));
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    for fault in [Fault::status(404).path(".q-proof"), Fault::status(503)] {
        harbour.env.bed.registry.fault(fault);
        let hook = WebhookClient::with(&harbour.env, &["--keep", "kept"]);
        let response = runtime.block_on(hook.ask("/validate", "shop", &pod));
        assert_eq!(response["allowed"], true, "{response}");
    }
}

#[test]
fn a_hanging_witness_does_not_block_a_promotion() {
    let harbour = Harbour::open();
    harbour.promote(&harbour.release("1.0.0", "10"), &[]).exits(0);
    harbour.witnesses[2].fault(Fault::new(FaultAction::Hang));
    let release = harbour.release("1.1.0", "20");
    let promoted = harbour.promote(&release, &[]).exits(0);
    assert!(promoted.stderr.contains("the witness `three.test` did not sign"), "{}", promoted.stderr);
    assert_eq!(harbour.verify("latest")["verdict"], "met");
}

#[test]
fn a_release_in_another_repository_outdates_no_tag() {
    let harbour = Harbour::open();
    let (old, new) = (harbour.release("1.0.0", "10"), harbour.release("1.1.0", "20"));
    harbour.promote(&old, &[]).exits(0);
    harbour.promote(&new, &[]).exits(0);
    let production = harbour.name.replace("acme/app", "acme/production");
    let policy = std::fs::read_to_string(harbour.env.path("quorate.toml")).unwrap();
    let names = format!("repository = \"{production}\"\nnames = [\"{}\"]\n", harbour.name);
    let policy = policy.replace(&format!("repository = \"{}\"\n", harbour.name), &names);
    harbour.env.write("production.toml", policy);
    let verify = |tag: &str| {
        let image = format!("{production}:{tag}");
        harbour.env.quorate(&["verify", &image, "--policy", "production.toml"])
    };
    let to = ["--to", &production, "--policy", "production.toml"];
    // From here on, witnesses sign with the right time.
    harbour.set_witness_clocks(None);
    harbour.promote(&old, &to).exits(0);
    verify("latest").exits(0);
    harbour.promote(&new, &to).exits(0);
    verify("latest").exits(0);
}

#[test]
fn a_rollback_warns_that_the_tag_will_be_refused() {
    let harbour = Harbour::open();
    let (old, new) = (harbour.release("1.0.0", "10"), harbour.release("1.1.0", "20"));
    harbour.promote(&old, &[]).exits(0);
    harbour.promote(&new, &["--tag", "1.1.0"]).exits(0);
    let told = harbour.promote(&new, &["--tag", "1.1.0"]).exits(0).stderr;
    assert!(told.contains("the policy also gives this release `latest`"), "{told}");
    harbour.promote(&new, &[]).exits(0);
    let back = harbour.promote(&old, &["--tag", "latest", "--allow-rollback"]).exits(0).stderr;
    assert!(back.contains("`quorate policy withdraw") && back.contains(&new.digest), "{back}");
    assert_eq!(harbour.refused("latest"), "tag-outdated");
}

#[test]
fn nothing_is_written_if_a_key_is_missing() {
    let harbour = Harbour::open();
    let release = harbour.release("1.0.0", "10");
    let other = format!("{}#2", harbour.name);
    let file = std::fs::read_to_string(harbour.env.path("releases.tlog")).unwrap();
    harbour.create_log("second.key", &other);
    std::fs::rename(harbour.env.path("releases.tlog"), harbour.env.path("second.tlog")).unwrap();
    harbour.env.write("releases.tlog", file);
    let both = "max_age = \"7d\"\n\n[[anchor]]\nlog = \"second.tlog\"\nmax_age = \"7d\"\n";
    harbour.anchor(both);
    harbour.promote(&release, &[]).exits(2).says("its key is not among the 1 given");
    assert_eq!(harbour.witnesses[0].seen(&harbour.name), 0);
    harbour.promote(&release, &["--anchor", "second.key"]).exits(0);
    assert_eq!(harbour.verify("latest")["anchors"].as_array().unwrap().len(), 2);
    let renewed = harbour.env.quorate(&["anchor", "renew", "--key", "second.key"]).exits(0);
    assert!(renewed.stderr.contains("was not renewed"), "{}", renewed.stderr);
    // A log for images that the policy does not have.
    harbour.anchor("max_age = \"7d\"\nimages = [\"ghcr.io/acme/ap\"]\n");
    harbour
        .env
        .quorate(&["verify", &release.reference])
        .exits(2)
        .says("no `[[image]]` for `ghcr.io/acme/ap`");
}
