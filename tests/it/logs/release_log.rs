//! Release logs that witnesses sign: `promote --release-log-key` writes them, and `verify` checks them.

#[cfg(unix)]
use std::fmt::Write as _;

use std::process::Stdio;

use quorate_bed::{Bystander, Fault, FaultAction, Witness, client};
use quorate_support::waiting::with_rising_timeout;
use quorate_support::{AMD64, ARM64, ProgramOutput, Release, TestEnv, commit_at};
use serde_json::Value;

use super::release_log_env::ReleaseLogEnv;
use crate::checks::page_cases::{read_pack, record_case};

#[test]
fn a_release_is_in_the_log_before_its_tags_move() {
    let log_env = ReleaseLogEnv::start();
    let release = log_env.env.approved_version("1.4.0", "10");
    // Without the key, no tag moves.
    log_env.env.quorate(&["promote", &release.reference]).exits(2).fails_with("anchor-missing");
    assert_eq!(log_env.env.tag_digest("latest"), None);
    assert_eq!(log_env.refusal_reason("git-10"), "anchor-missing");

    let planned = log_env.promote(&release, &["--dry-run", "-o", "json"]).exits(0).json();
    assert_eq!(planned["anchored"][0]["action"], "planned");
    assert_eq!(log_env.witnesses[0].cosigned_size(&log_env.name), 0);

    let promoted = log_env.promote(&release, &["-o", "json"]).exits(0).json();
    assert_eq!(promoted["anchored"][0]["action"], "added");
    assert_eq!(promoted["anchored"][0]["log"], log_env.name.as_str());
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 1));
    for tag in ["latest", "1.4.0", "git-10"] {
        let found = log_env.verify(tag);
        assert_eq!(
            (&found["verdict"], &found["anchors"][0]["index"]),
            (&"met".into(), &0.into()),
            "{found:#}"
        );
    }
    // A repeated promotion writes nothing.
    log_env.env.bed.registry.clear_requests();
    let again = log_env.promote(&release, &["-o", "json"]).exits(0).json();
    assert_eq!(
        (&again["outcome"], &again["anchored"][0]["action"]),
        (&"unchanged".into(), &"already".into())
    );
    assert!(log_env.env.bed.registry.writes().is_empty());
}

#[test]
fn a_dry_run_reads_the_log_once_and_fails_if_it_cannot() {
    let log_env = ReleaseLogEnv::start();
    let registry = &log_env.env.bed.registry;
    let (logged, new) =
        (log_env.env.approved_version("1.4.0", "10"), log_env.env.approved_version("1.5.0", "20"));
    log_env.promote(&logged, &[]).exits(0);
    let log = format!("/manifests/{}", log_env.log_tag("log"));

    for (release, action) in [(&logged, "already"), (&new, "planned")] {
        registry.clear_requests();
        let report = log_env.promote(release, &["--dry-run", "-o", "json"]).exits(0).json();
        assert_eq!(report["anchored"][0]["action"], action);
        assert_eq!(registry.requests().iter().filter(|request| request.path.ends_with(&log)).count(), 1);
    }

    registry.add_fault(Fault::status(403).path(&log));
    for mode in [&["--dry-run"][..], &[]] {
        log_env.promote(&new, mode).exits(3).fails_with("which the policy requires, could not be read");
    }
    assert_eq!(log_env.env.tag_digest("latest"), Some(logged.digest));
}

#[test]
fn the_origin_supplies_the_log_and_the_proofs_if_its_mirror_does_not() {
    let log_env = ReleaseLogEnv::start();
    let (env, mirror) = (&log_env.env, TestEnv::start());
    let (logged, unlogged) =
        (log_env.env.approved_version("1.4.0", "10"), log_env.env.approved_version("1.5.0", "20"));
    log_env.promote(&logged, &[]).exits(0);

    let table = format!("registry = '{}'\nlocation = '{}/cache'", env.host(), mirror.host());
    env.write("cluster.toml", format!("version = 1\n[[mirror]]\n{table}\n"));
    let audit = |image: &str| {
        env.write(
            "pod.yaml",
            format!("kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{{image: '{image}'}}]}}"),
        );
        env.quorate(&["audit", "pod.yaml", "--cluster", "cluster.toml", "-o", "json"])
    };

    // A mirror that fails may have the proof that the origin lacks.
    for (fault, code_without_entry) in [(Fault::manifest_unknown(), 1), (Fault::status(503), 3)] {
        env.bed.registry.clear_faults();
        mirror.bed.registry.clear_faults();
        mirror.bed.registry.add_fault(fault);
        audit(&env.reference("latest")).exits(0);
        let without_entry = audit(&unlogged.reference).exits(code_without_entry);
        assert_eq!(without_entry.stdout.contains("anchor-missing"), code_without_entry == 1);

        // A digest needs no log if its proof is attached.
        env.bed
            .registry
            .add_fault(Fault::status(403).path(&format!("/manifests/{}", log_env.log_tag("log"))));
        audit(&format!("{}@{}", env.repository(), logged.digest)).exits(0);
        audit(&env.reference("latest")).exits(3);
    }
}

#[test]
fn a_mistyped_version_stays_out_of_the_log_and_a_waiver_ends_it() {
    let log_env = ReleaseLogEnv::start();
    let env = &log_env.env;
    let (fix, later) =
        (log_env.env.approved_version("1.4.3", "10"), log_env.env.approved_version("1.5.0", "20"));
    let mistake = ["--sequence", "10", "--commit", &commit_at("10"), "--ref", "refs/tags/v1.43.0"];
    for builder in ["github", "garnix"] {
        env.attest_platforms(&fix, builder, &mistake).exits(0);
    }
    for (tag, release) in [("1.4.3", &fix), ("1.5.0", &later), ("latest", &later)] {
        log_env.env.move_tag_by_hand(tag, &release.digest);
    }

    // `max_age` only limits promotions.
    env.edit_policy("quorum = 2", "quorum = 2\nmax_age = \"1s\"");
    for version in ["1.4.3", "1.5.0"] {
        env.quorate(&["anchor", "submit", &env.reference(version), "--key", "releases.key"]).exits(0);
    }
    assert_eq!(log_env.verify("latest")["verdict"], "met");

    let tree = env.quorate(&["inspect", &env.reference("1.4.3")]).exits(0).stdout;
    let mut waivers = String::new();
    for vote in tree.split(", v1.43.0,").skip(1) {
        let digest = vote.split_whitespace().find(|word| word.starts_with("sha256:")).unwrap();
        writeln!(waivers, "[[waive]]\nstatement = '{digest}'\nreason = 'typo'\nuntil = 2100-01-01T00:00:00Z")
            .unwrap();
    }
    assert_eq!(log_env.verify("1.4.3")["version"], "1.43.0");
    env.edit_policy("[[anchor]]", &format!("{waivers}[[anchor]]"));
    assert_eq!(log_env.verify("1.4.3")["version"], "1.4.3");

    log_env.env.move_tag_by_hand("latest", &fix.digest);
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated");
}

#[test]
fn a_tag_that_names_an_older_release_is_refused() {
    let log_env = ReleaseLogEnv::start();
    let (old, new) =
        (log_env.env.approved_version("1.4.0", "10"), log_env.env.approved_version("1.5.0", "20"));
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&new, &[]).exits(0);
    // A later patch of the older line outdates no tag.
    let patch = log_env.env.approved_version("1.4.1", "30");
    log_env.promote(&patch, &[]).exits(0);
    assert_eq!(log_env.env.tag_digest("latest").as_deref(), Some(new.digest.as_str()));
    for tag in ["latest", "1.4.0", "1.4.1", "1.5.0"] {
        assert_eq!(log_env.verify(tag)["verdict"], "met", "{tag}");
    }

    // The registry returns an old `latest` with all its votes.
    log_env.env.move_tag_by_hand("latest", "1.4.0");
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated");
    // A digest or a version tag is never outdated.
    let by_digest = format!("{}@{}", log_env.env.repository(), old.digest);
    log_env.env.quorate(&["verify", &by_digest, &log_env.env.reference("1.4.0")]).exits(0);

    // A tag need not name a withdrawn release.
    let config = &new.images[0].config_digest;
    let withdrawn = format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n");
    log_env.env.add_rules(&withdrawn);
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated", "1.4.1 is the newest valid release");
    log_env.env.move_tag_by_hand("latest", "1.4.1");
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn a_rollback_is_noticed_for_each_form_of_version() {
    let log_env = ReleaseLogEnv::start();
    for (version, sequence) in [("1.4.2", "10"), ("1.4.2.1", "20"), ("1.4.1", "30"), ("2.1rc1", "40")] {
        log_env.promote(&log_env.env.approved_version(version, sequence), &[]).exits(0);
    }
    assert_eq!(log_env.verify("latest")["verdict"], "met");

    for (version, reason) in
        [("1.4.2", "tag-outdated"), ("1.4.1", "tag-outdated"), ("2.1rc1", "tag-prerelease")]
    {
        log_env.env.move_tag_by_hand("latest", version);
        assert_eq!(log_env.refusal_reason("latest"), reason, "{version}");
    }
}

#[test]
fn a_submission_that_stops_names_the_images_that_are_left() {
    let log_env = ReleaseLogEnv::start();
    let first = log_env.env.approved_version("1.0.0", "10").reference;
    let without_votes = log_env.env.assemble_candidate("git-20", "1.1.0").reference;
    let last = log_env.env.approved_version("1.2.0", "30").reference;
    let submit = ["anchor", "submit", &first, &without_votes, &last, "--key", "releases.key"];
    let stderr = log_env.env.quorate(&submit).exits(1).stderr;
    for note in [
        format!("`{first}` was submitted"),
        format!("`{without_votes}` is left to submit"),
        format!("`{last}` is left to submit"),
    ] {
        assert!(stderr.contains(&note), "{stderr}");
    }
    assert_eq!(log_env.verify("git-10")["verdict"], "met");
    assert_eq!(log_env.refusal_reason("git-30"), "anchor-missing");
}

#[test]
fn tags_may_follow_the_log_after_a_while() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.set_witness_clocks(None);
    let newest = log_env.env.approved_version("1.1.0", "20");
    log_env.env.quorate(&["anchor", "submit", &newest.reference, "--key", "releases.key"]).exits(0);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
    // A registry cannot extend this time by removing a checkpoint.
    let log = log_env.log_tag("log");
    let manifest = client::get_manifest(&log_env.env.host(), "acme/app", &log).unwrap();
    let mut changed: Value = serde_json::from_slice(&manifest.body).unwrap();
    let heads = changed["layers"].as_array_mut().unwrap();
    assert_eq!(heads.len(), 3, "two checkpoints, and the releases");
    heads.remove(1);
    let (kind, bytes) = (manifest.header("content-type").unwrap(), changed.to_string());
    client::put_manifest(&log_env.env.host(), "acme/app", &log, kind, bytes.as_bytes()).unwrap();
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated");
}

#[test]
fn withheld_votes_do_not_make_an_old_release_the_newest() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    let newest = log_env.env.approved_version("1.1.0", "20");
    log_env.promote(&newest, &[]).exits(0);
    log_env.env.move_tag_by_hand("latest", "1.0.0");
    for image in &newest.images {
        let path = format!("/referrers/{}", image.manifest_digest);
        let nothing =
            r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
        log_env.env.bed.registry.add_fault(Fault::new(FaultAction::Replace(nothing.into())).path(&path));
    }
    let latest = log_env.env.reference("latest");
    log_env.env.quorate(&["verify", &latest]).exits(3).fails_with("return it with all its votes");
    // After a withdrawal, the votes on the release do not matter.
    let config = &newest.images[0].config_digest;
    let withdrawn = format!("[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"bad\"\n");
    log_env.env.add_rules(&withdrawn);
    log_env.env.quorate(&["verify", &latest]).exits(0);
}

#[test]
fn only_a_withdrawal_lets_a_tag_stay_behind_a_disputed_release() {
    let log_env = ReleaseLogEnv::start();
    let env = &log_env.env;
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    let newest = log_env.env.approved_version("2.0.0", "20");
    log_env.promote(&newest, &[]).exits(0);

    log_env.env.move_tag_by_hand("latest", "1.0.0");
    env.dissent(&newest, "github", "", "20");
    let refused =
        env.quorate(&["verify", &env.reference("latest")]).exits(3).fails_with("a builder disputes it");

    let withdrawal = &refused.stderr[refused.stderr.find("[[image.withdrawn]]").unwrap()..];
    env.add_rules(withdrawal);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
}

#[test]
fn a_version_tag_must_name_its_release() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.promote(&log_env.env.approved_version("1.1.0", "20"), &[]).exits(0);
    log_env.env.move_tag_by_hand("1.1.0", "1.0.0");
    assert_eq!(log_env.refusal_reason("1.1.0"), "tag-version");
    assert_eq!(log_env.verify("1.0.0")["verdict"], "met");
    // Without the log, a version tag is approved only if the votes state its version.
    let log = format!("/manifests/{}", log_env.log_tag("log"));
    log_env.env.bed.registry.add_fault(Fault::status(503).path(&log));
    assert_eq!(log_env.verify("1.0.0")["verdict"], "met");
    assert_eq!(log_env.refusal_reason("1.1.0"), "tag-version");
    // A rule with `*` compares no versions, so only the log can.
    let rule = "[[image.tag]]\nname = \"1.*\"\nrule = \"immutable\"";
    log_env.env.add_rules(rule);
    log_env
        .env
        .quorate(&["verify", &log_env.env.reference("1.1.0")])
        .exits(3)
        .fails_with("could not be read");
    log_env.env.bed.registry.clear_faults();
    assert_eq!(log_env.refusal_reason("1.1.0"), "tag-version");
}

#[test]
fn each_version_of_one_image_gets_an_entry() {
    let log_env = ReleaseLogEnv::start();
    let release = log_env.env.approved_version("1.0.0", "10");
    let next = ["--commit", quorate_support::OTHER_COMMIT, "--sequence", "20", "--ref", "refs/tags/v1.0.1"];
    for builder in ["github", "garnix"] {
        for (_, system) in [quorate_support::AMD64, quorate_support::ARM64] {
            log_env.env.attest(&release, builder, system, &next).exits(0);
        }
    }
    for action in ["added", "already"] {
        let report =
            log_env.promote(&release, &["--tag", "1.0.0,1.0.1,latest", "-o", "json"]).exits(0).json();
        let actions: Vec<_> =
            report["anchored"].as_array().unwrap().iter().map(|entry| &entry["action"]).collect();
        assert_eq!(actions, [action; 2], "{report}");
    }
    for tag in ["1.0.0", "1.0.1", "latest"] {
        assert_eq!(log_env.verify(tag)["verdict"], "met");
    }
}

#[test]
fn one_platform_is_as_new_as_its_release() {
    let log_env = ReleaseLogEnv::start();
    let old = log_env.env.approved_version("1.0.0", "10");
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&log_env.env.approved_version("1.1.0", "20"), &[]).exits(0);
    // Older releases are not read.
    log_env.env.bed.registry.add_fault(Fault::status(404).path(&format!("/manifests/{}", old.digest)));
    let latest = log_env.env.reference("latest");
    log_env.env.quorate(&["verify", &latest]).exits(0);
    log_env.env.quorate(&["verify", &latest, "--platform", "linux/amd64"]).exits(0);
}

#[test]
fn a_version_that_was_never_promoted_blocks_no_tag() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.env.approved_version("2.0.0", "30");
    log_env.env.move_tag_by_hand("2.0.0", "git-30");
    let release = log_env.env.approved_version("1.1.0", "20");
    log_env.promote(&release, &[]).exits(0);
    assert_eq!(log_env.env.tag_digest("latest"), Some(release.digest));
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn entries_that_only_witnesses_have_seen_are_written_again() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.env.move_tag_by_hand("before", &log_env.log_tag("log"));
    let release = log_env.env.approved_version("1.1.0", "20");
    log_env.promote(&release, &["--tag", "1.1.0"]).exits(0);
    // The state after a run was killed and another run overwrote its stored content.
    for what in ["log", "next"] {
        log_env.env.move_tag_by_hand(&log_env.log_tag(what), "before");
    }
    log_env.promote(&release, &[]).exits(0);
    assert_eq!(log_env.verify("latest")["anchors"][0]["index"], 1);
}

#[test]
fn a_witness_that_always_refuses_is_ignored() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.witnesses[0].add_fault(Fault::status(422));
    let release = log_env.env.approved_version("1.1.0", "20");
    log_env.promote(&release, &[]).exits(0);
    assert_eq!(log_env.witnesses[1].cosigned_size(&log_env.name), 2);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn any_two_of_three_witnesses_are_enough() {
    let log_env = ReleaseLogEnv::start();
    for (down, version) in ["1.0.0", "1.1.0", "1.2.0"].into_iter().enumerate() {
        let release = log_env.env.approved_version(version, &format!("{}", 10 + down));
        let fault = Fault::status(500);
        log_env.witnesses[down].add_fault(fault);
        log_env.promote(&release, &[]).exits(0);
        log_env.witnesses[down].clear_faults();
        assert_eq!(log_env.verify("latest")["verdict"], "met");
    }
    // Each witness gets the entries that it missed.
    let release = log_env.env.approved_version("1.3.0", "20");
    log_env.promote(&release, &[]).exits(0);
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 4));

    // One of three witnesses is too few. No tag moves, and the next run continues.
    let release = log_env.env.approved_version("1.4.0", "30");
    for witness in &log_env.witnesses[1..] {
        witness.add_fault(Fault::status(500));
    }
    log_env.promote(&release, &[]).exits(3).fails_with("too few witnesses");
    assert_ne!(log_env.env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
    assert_eq!(
        log_env.verify("latest")["verdict"],
        "met",
        "a release that too few witnesses signed outdates no tag"
    );
    assert_eq!(log_env.refusal_reason("git-30"), "anchor-missing");
    log_env.witnesses.iter().for_each(Witness::clear_faults);
    let next = log_env.env.approved_version("1.5.0", "40");
    log_env.promote(&next, &[]).exits(0);
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 5));
    log_env.promote(&release, &[]).exits(0);
    assert_eq!(log_env.env.tag_digest("latest").as_deref(), Some(next.digest.as_str()));
}

#[test]
fn concurrent_promotions_all_succeed() {
    let log_env = ReleaseLogEnv::start();
    let releases: Vec<Release> = (1..=4)
        .map(|number| log_env.env.approved_version(&format!("1.{number}.0"), &number.to_string()))
        .collect();
    let runs: Vec<_> = releases
        .iter()
        .map(|release| {
            let mut command =
                log_env.env.command(&["promote", &release.reference, "--release-log-key", "releases.key"]);
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
        })
        .collect();
    let ended: Vec<i32> = runs.into_iter().map(|run| ProgramOutput::wait_for(run).code).collect();
    for (code, release) in ended.into_iter().zip(&releases) {
        // Runs that move one tag at the same moment may fail. Repeated, they succeed.
        assert!([0, 3].contains(&code), "{code}");
        log_env.promote(release, &[]).exits(0);
    }
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 4));
    for (number, release) in (1..).zip(&releases) {
        let tag = format!("1.{number}.0");
        assert_eq!(log_env.env.tag_digest(&tag).as_deref(), Some(release.digest.as_str()));
        assert_eq!(log_env.verify(&tag)["verdict"], "met");
    }
    assert_eq!(log_env.env.tag_digest("latest").as_deref(), Some(releases[3].digest.as_str()));
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn an_old_log_and_a_wrong_log_are_refused() {
    let log_env = ReleaseLogEnv::start();
    let [log, next] = ["log", "next"].map(|what| log_env.log_tag(what));
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.env.move_tag_by_hand("old-log", &log);
    log_env.promote(&log_env.env.approved_version("1.1.0", "20"), &[]).exits(0);
    log_env.env.move_tag_by_hand("new-log", &next);

    // The registry returns an old log. A promotion must not create a second history.
    log_env.env.move_tag_by_hand(&log, "old-log");
    log_env.env.move_tag_by_hand(&next, "old-log");
    assert_eq!(log_env.verify("1.1.0")["verdict"], "met", "the attached proof is valid");
    let third = log_env.env.approved_version("1.2.0", "30");
    with_rising_timeout(|seconds| {
        let run = log_env.promote(&third, &["--timeout", &format!("{seconds}s")]).exits(3);
        run.stderr.contains("another history with 2 releases")
    });
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 2));
    assert_eq!(log_env.refusal_reason("git-30"), "anchor-missing");
    // The stored content restores the log, as after an interrupted run.
    log_env.env.move_tag_by_hand(&next, "new-log");
    log_env.promote(&third, &[]).exits(0);
    assert!(log_env.witnesses.iter().all(|witness| witness.cosigned_size(&log_env.name) == 3));

    // The tag of the log names something else, or nothing.
    log_env.env.move_tag_by_hand(&log, "1.0.0");
    assert_eq!(log_env.refusal_reason("latest"), "anchor-invalid");
    log_env
        .env
        .bed
        .registry
        .add_fault(Fault { path_contains: format!("/manifests/{log}"), ..Fault::manifest_unknown() });
    assert_eq!(log_env.refusal_reason("latest"), "anchor-missing");
}

/// Only the log names the releases that have lost their tags.
#[test]
fn a_clean_up_cannot_rely_on_status_while_the_log_is_invalid() {
    let log_env = ReleaseLogEnv::start();
    let read_status = || log_env.env.quorate(&["status", "--all", "-o", "json"]).json();
    let release = log_env.env.approved_version("1.0.0", "10");
    assert_eq!(read_status()["complete"], true, "there is no log yet");

    log_env.promote(&release, &[]).exits(0);
    assert_eq!(read_status()["complete"], true);

    log_env.env.move_tag_by_hand(&log_env.log_tag("log"), "1.0.0");
    let status = read_status();
    assert_eq!(status["complete"], false);
    let reasons = status["repositories"][0]["incompleteBecause"].to_string();
    assert!(reasons.contains("a release log cannot be read"), "{reasons}");
}

#[test]
fn a_log_without_recent_witness_signatures_is_stale() {
    let log_env = ReleaseLogEnv::start();
    log_env.set_witness_clocks(Some(8 * 86_400));
    let release = log_env.env.approved_version("1.0.0", "10");
    log_env.promote(&release, &[]).exits(0);
    assert_eq!(log_env.refusal_reason("latest"), "anchor-stale");
    assert_eq!(log_env.verify("1.0.0")["verdict"], "met", "a version is never too old");
    let status = log_env.env.quorate(&["anchor", "status", "-o", "json"]).exits(0).json();
    assert_eq!((&status["logs"][0]["stale"], &status["logs"][0]["settled"]), (&true.into(), &1.into()));

    log_env.set_witness_clocks(None);
    let renewed =
        log_env.env.quorate(&["anchor", "renew", "--key", "releases.key", "-o", "json"]).exits(0).json();
    assert_eq!(renewed["logs"][0]["stale"], false);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn the_policy_decides_if_the_log_cannot_be_reached() {
    let log_env = ReleaseLogEnv::start();
    let release = log_env.env.approved_version("1.0.0", "10");
    log_env.promote(&release, &[]).exits(0);
    let by_digest = format!("{}@{}", log_env.env.repository(), release.digest);
    let verify = |image: &str| log_env.env.quorate(&["verify", image, "-o", "json"]);
    let log = format!("/manifests/{}", log_env.log_tag("log"));
    log_env.env.bed.registry.add_fault(Fault::status(500).path(&log));
    // A digest is verified by the proof that is attached to the image.
    assert_eq!(verify(&by_digest).exits(0).json()["anchors"][0]["size"], 1);
    verify(&log_env.env.reference("latest")).exits(3);
    log_env.require_log("max_age = \"7d\"\nunreachable = \"pass\"\n");
    let found = verify(&log_env.env.reference("latest")).exits(0).json();
    assert_eq!(found["notes"][0]["code"], "log-missed");
    // A log that is there and cannot be read is not unreachable: anyone with push access can replace it.
    log_env.env.bed.registry.clear_faults();
    log_env.env.bed.registry.add_fault(Fault::new(FaultAction::Replace(vec![b' '; 5 << 20])).path(&log));
    verify(&log_env.env.reference("latest")).exits(3).fails_with("registry-too-large");

    // An offline bundle contains the proof, too.
    log_env.env.bed.registry.clear_faults();
    log_env.env.quorate(&["pack", &by_digest, "--out", "pack.json"]).exits(0);
    let offline = ["verify", &by_digest, "--offline-bundle", "pack.json", "-o", "json"];
    let bystander = Bystander::start();
    let proxy = format!("http://{}", bystander.host());
    let environment = [("HTTPS_PROXY", proxy.as_str()), ("HTTP_PROXY", &proxy)];
    let found = log_env.env.quorate_with(&offline, &environment).exits(0).json();
    bystander.assert_not_contacted();
    assert_eq!(found["anchors"][0]["index"], 0);
    let record = || record_case(&log_env.env, &by_digest, "pack.json", "quorate.toml");
    record();

    // Without the proof, the policy decides again.
    let mut parts = read_pack(&log_env.env, "pack.json");
    parts.children.retain(|_, part| part.media_type != quorate_types::oci::media_type::LOG_PROOF);
    log_env.env.write("pack.json", parts.to_offline_bundle().unwrap().bytes());
    assert_eq!(log_env.env.quorate(&offline).exits(0).json()["notes"][1]["code"], "log-missed");
    record();
    log_env.require_log("max_age = \"7d\"\n");
    log_env.env.quorate(&offline).exits(3).fails_with("no proof shows");
    record();
}

#[test]
fn a_wrong_key_writes_nothing() {
    let log_env = ReleaseLogEnv::start();
    let release = log_env.env.approved_version("1.0.0", "10");
    let promote = |key: &str| log_env.env.quorate(&["promote", &release.reference, "--release-log-key", key]);
    promote("github.key").exits(2).fails_with("is not an Ed25519 key");
    log_env.env.quorate(&["anchor", "key", &log_env.name, "other.key"]).exits(0);
    promote("other.key").exits(2).fails_with("the key does not belong to the log");
    // The witnesses do not know the new log yet.
    log_env.env.reset_policy();
    promote("releases.key").exits(2).fails_with("the policy has no release log");
    assert_eq!(log_env.env.tag_digest("latest"), None);
    // The same key gives the same line again.
    let [one, two] = [(); 2].map(|()| log_env.env.quorate(&["anchor", "key", &log_env.name, "releases.key"]));
    assert_eq!(one.exits(0).stdout, two.exits(0).stdout);
    log_env
        .env
        .quorate(&["anchor", "key", "acme", "unused.key"])
        .exits(2)
        .fails_with("not a valid name of a log");
    assert!(!log_env.env.path("unused.key").exists());
}

#[test]
fn a_second_result_of_one_build_is_not_logged() {
    let log_env = ReleaseLogEnv::start();
    let first = log_env.env.approved_version("1.0.0", "10");
    log_env.promote(&first, &[]).exits(0);
    // New builders agree on another result of the same build.
    let other = log_env.env.assemble_candidate("git-other", "another content");
    let policy = log_env.env.read_policy();
    for builder in ["late", "later"] {
        log_env.env.quorate(&["key", "generate", &format!("{builder}.key")]).exits(0);
        for (_, system) in [AMD64, ARM64] {
            let commit = commit_at("10");
            let more = ["--sequence", "10", "--commit", &commit, "--ref", "refs/tags/v1.0.0"];
            log_env.env.attest(&other, builder, system, &more).exits(0);
        }
    }
    let policy = policy.replace("github", "late").replace("garnix", "later");
    log_env.env.write_policy(policy);
    for mode in [&["--dry-run"][..], &[]] {
        let promoted =
            log_env.promote(&other, &[&["--tag", "latest", "--adopt", &first.digest], mode].concat());
        promoted.exits(1).fails_with("anchor-contradiction");
    }
    assert_eq!(log_env.env.tag_digest("latest").as_deref(), Some(first.digest.as_str()));
}

#[cfg(unix)]
#[test]
fn the_webhook_checks_the_log_and_works_while_it_is_down() {
    use quorate_support::webhook_client::{WebhookClient, pod_with_image};

    let log_env = ReleaseLogEnv::start();
    let cluster = "version = 1\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";
    log_env.env.write("cluster.toml", cluster);
    let (old, new) =
        (log_env.env.approved_version("1.0.0", "10"), log_env.env.approved_version("1.1.0", "20"));
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&new, &[]).exits(0);
    let stranger = log_env.env.approved_version("1.2.0", "30");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let by_digest = |release: &Release| format!("{}@{}", log_env.env.repository(), release.digest);
    let asked = |hook: &WebhookClient, path: &str, image: &str| {
        runtime.block_on(hook.review(path, "shop", &pod_with_image(image)))
    };

    let hook = WebhookClient::start(&log_env.env);
    let latest = log_env.env.reference("latest");
    assert!(asked(&hook, "/mutate", &latest)["patch"].is_string());
    assert_eq!(asked(&hook, "/validate", &by_digest(&old))["allowed"], true, "a digest is never too old");
    let refused = asked(&hook, "/validate", &by_digest(&stranger));
    assert!(refused["status"]["message"].to_string().contains("anchor-missing"), "{refused}");
    // `latest` names an old release when the tag is read again.
    log_env.env.move_tag_by_hand("latest", "1.0.0");
    runtime.block_on(
        hook.review_until("/mutate", "shop", &pod_with_image(&latest), |moved| moved["patch"].is_null()),
    );
    let refused = asked(&hook, "/validate", &latest);
    assert!(refused["status"]["message"].to_string().contains("tag-outdated"), "{refused}");

    // A webhook that starts while the registry is down uses the stored votes and proofs.
    drop(hook);
    log_env.env.bed.registry.add_fault(Fault::status(503));
    let hook = WebhookClient::start(&log_env.env);
    assert_eq!(asked(&hook, "/validate", &by_digest(&old))["allowed"], true);
    assert_eq!(asked(&hook, "/validate", &by_digest(&stranger))["allowed"], false);
}

#[cfg(unix)]
#[test]
fn the_webhook_keeps_a_proof_from_the_log_if_none_is_attached() {
    use quorate_support::webhook_client::{WebhookClient, pod_with_image};

    let log_env = ReleaseLogEnv::start();
    log_env.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    let release = log_env.env.approved_version("1.0.0", "10");
    log_env.promote(&release, &[]).exits(0);
    let pod = pod_with_image(&format!("{}@{}", log_env.env.repository(), release.digest));
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    for fault in [Fault::status(404).path(".q-proof"), Fault::status(503)] {
        log_env.env.bed.registry.add_fault(fault);
        let hook = WebhookClient::start_with(&log_env.env, &["--keep", "kept"]);
        let response = runtime.block_on(hook.review("/validate", "shop", &pod));
        assert_eq!(response["allowed"], true, "{response}");
    }
}

#[test]
fn a_hanging_witness_does_not_block_a_promotion() {
    let log_env = ReleaseLogEnv::start();
    log_env.promote(&log_env.env.approved_version("1.0.0", "10"), &[]).exits(0);
    log_env.witnesses[2].add_fault(Fault::new(FaultAction::Hang));
    let release = log_env.env.approved_version("1.1.0", "20");
    let promoted = log_env.promote(&release, &[]).exits(0);
    assert!(promoted.stderr.contains("the witness `three.test` did not sign"), "{}", promoted.stderr);
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn a_release_in_another_repository_outdates_no_tag() {
    let log_env = ReleaseLogEnv::start();
    let (old, new) =
        (log_env.env.approved_version("1.0.0", "10"), log_env.env.approved_version("1.1.0", "20"));
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&new, &[]).exits(0);
    let production = log_env.name.replace("acme/app", "acme/production");
    let policy = log_env.env.read_policy();
    let names = format!("repository = \"{production}\"\nnames = [\"{}\"]\n", log_env.name);
    let policy = policy.replace(&format!("repository = \"{}\"\n", log_env.name), &names);
    log_env.env.write("production.toml", policy);
    let verify = |tag: &str| {
        let image = format!("{production}:{tag}");
        log_env.env.quorate(&["verify", &image, "--policy", "production.toml"])
    };
    let to = ["--to", &production, "--policy", "production.toml"];
    // From here on, witnesses sign with the right time.
    log_env.set_witness_clocks(None);
    log_env.promote(&old, &to).exits(0);
    verify("latest").exits(0);
    log_env.promote(&new, &to).exits(0);
    verify("latest").exits(0);
}

#[test]
fn a_rollback_warns_that_the_tag_will_be_refused() {
    let log_env = ReleaseLogEnv::start();
    let (old, new) =
        (log_env.env.approved_version("1.0.0", "10"), log_env.env.approved_version("1.1.0", "20"));
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&new, &["--tag", "1.1.0"]).exits(0);
    let told = log_env.promote(&new, &["--tag", "1.1.0"]).exits(0).stderr;
    assert!(told.contains("the policy also gives this release `latest`"), "{told}");
    log_env.promote(&new, &[]).exits(0);
    let back = log_env.promote(&old, &["--tag", "latest", "--allow-rollback"]).exits(0).stderr;
    assert!(back.contains("quorate policy withdraw") && back.contains(&new.digest), "{back}");
    assert_eq!(log_env.refusal_reason("latest"), "tag-outdated");
}

#[test]
fn nothing_is_written_if_a_key_is_missing() {
    let log_env = ReleaseLogEnv::start();
    let release = log_env.env.approved_version("1.0.0", "10");
    let other = format!("{}#2", log_env.name);
    let file = std::fs::read_to_string(log_env.env.path("releases.tlog")).unwrap();
    log_env.create_log("second.key", &other);
    std::fs::rename(log_env.env.path("releases.tlog"), log_env.env.path("second.tlog")).unwrap();
    log_env.env.write("releases.tlog", file);
    let both = "max_age = \"7d\"\n\n[[anchor]]\nlog = \"second.tlog\"\nmax_age = \"7d\"\n";
    log_env.require_log(both);
    for mode in [&["--dry-run"][..], &[]] {
        log_env.promote(&release, mode).exits(2).fails_with("its key is not among the 1 given");
    }
    assert_eq!(log_env.witnesses[0].cosigned_size(&log_env.name), 0);
    log_env.promote(&release, &["--release-log-key", "second.key"]).exits(0);
    assert_eq!(log_env.verify("latest")["anchors"].as_array().unwrap().len(), 2);
    let renewed = log_env.env.quorate(&["anchor", "renew", "--key", "second.key"]).exits(0);
    assert!(renewed.stderr.contains("was not renewed"), "{}", renewed.stderr);
    // A log for images that the policy does not have.
    log_env.require_log("max_age = \"7d\"\nimages = [\"ghcr.io/acme/ap\"]\n");
    log_env
        .env
        .quorate(&["verify", &release.reference])
        .exits(2)
        .fails_with("no `[[image]]` for `ghcr.io/acme/ap`");
}
