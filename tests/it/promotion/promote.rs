//! Options of `promote`, and promotions while another client moves the same tags.

use std::collections::BTreeMap;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use quorate_bed::image::INDEX;
use quorate_bed::{Fault, FaultAction, Gate, RegistryOptions, client};
use quorate_support::waiting::{wait_for_message, wait_until, with_rising_timeout};
use quorate_support::{AMD64, ARM64, COMMIT, OTHER_COMMIT, ProgramOutput, Release, TestEnv};
use serde_json::Value;

use super::steps::{list_writes, promote_traced, tag_result};

/// Starts a promotion and does not wait for it.
fn start_promote(env: &TestEnv, release: &Release, more: &[&str]) -> Child {
    let mut arguments = vec!["promote", &release.reference, "-o", "json"];
    arguments.extend(more);
    let mut command = env.command(&arguments);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Waits until the registry has answered this request.
#[track_caller]
fn wait_for_answer(env: &TestEnv, method: &str, path: &str) {
    let is_answered =
        |r: &quorate_bed::RecordedRequest| r.method == method && r.path.ends_with(path) && r.ended.is_some();
    wait_until(&format!("{method} {path}"), || env.bed.registry.requests().iter().any(is_answered));
}

#[test]
fn a_tag_moves_only_from_the_expected_image() {
    let env = TestEnv::start();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    let expecting = |release: &Release, old: &str| {
        promote_traced(&env, release, &["--tag", "latest", "--expect-old", &format!("latest={old}")])
    };
    let refused = expecting(&first, &second.digest).exits(1).fails_with("tag-unexpected").json();
    assert_eq!(tag_result(&refused, "latest")["reason"], "tag-unexpected");
    assert!(list_writes(&env).is_empty());
    expecting(&first, "absent").exits(0);

    expecting(&second, "absent").exits(1).fails_with("tag-unexpected");
    assert!(list_writes(&env).is_empty());
    expecting(&second, &first.digest).exits(0);
    assert_eq!(env.tag_digest("latest").as_deref(), Some(second.digest.as_str()));
    // A correct tag is not moved, so the command can be repeated.
    let again = expecting(&second, &first.digest).exits(0).json();
    assert_eq!(again["outcome"], "unchanged");
    assert!(list_writes(&env).is_empty());

    for (expectation, says) in [
        ("stable=absent", "which is not to be moved"),
        ("latest=absent,latest=sha256:0", "sha256"),
        ("latest", "TAG=absent"),
    ] {
        let run = promote_traced(&env, &second, &["--tag", "latest", "--expect-old", expectation]).exits(2);
        assert!(run.stderr.contains(says), "{}", run.stderr);
    }
    let twice = format!("latest=absent,latest={}", first.digest);
    promote_traced(&env, &second, &["--tag", "latest", "--expect-old", &twice])
        .exits(2)
        .fails_with("two values");
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");
}

#[test]
fn a_tag_without_a_rule_is_not_moved() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let refused = promote_traced(&env, &release, &["--tag", "latest", "--tag", "lates"]).exits(2);
    // The first `[[image.tag]]` replaces the default rules, so the hint mentions `latest`.
    refused.fails_with("no rule for the tag `lates`").fails_with("replaces the default rules for `latest`");
    assert!(env.bed.registry.requests().is_empty(), "no request was sent");
    promote_traced(&env, &release, &["--tag", "latest"]).exits(0);
}

#[test]
fn tags_for_votes_are_not_release_tags() {
    let env = TestEnv::start();
    let tags = "quorum = 2\n[[image.tag]]\nname = \"*\"\nrule = \"forward\"\n";
    env.write_policy(env.policy_text(2).replacen("quorum = 2\n", tags, 1));
    let release = env.assemble_untagged("git-1");
    env.attest_all(&release, &["github", "garnix"]);
    let image = release.images[0].manifest_digest.replace(':', "-");
    for tag in [image.clone(), format!("{image}.q-basement.0"), format!("{image}.q-pack")] {
        promote_traced(&env, &release, &["--tag", &tag])
            .exits(2)
            .fails_with("votes are stored under such tags");
        assert!(env.bed.registry.writes().is_empty());
    }
    promote_traced(&env, &release, &["--tag", "edge"]).exits(0);
}

#[test]
fn the_release_must_be_of_the_expected_commit() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let of = |commit: &str| promote_traced(&env, &release, &["--tag", "latest", "--expect-commit", commit]);
    let refused = of(OTHER_COMMIT).exits(1);
    assert!(refused.stderr.contains("github") && !refused.stderr.contains("rejected:"), "{}", refused.stderr);
    let other = refused.json();
    assert_eq!((&other["verdict"], &other["outcome"]), (&"short".into(), &"refused".into()));
    assert_eq!(quorate_support::describe_cell(&other, "linux/amd64", "github"), "rejected commit-unexpected");
    assert!(list_writes(&env).is_empty());
    of(COMMIT).exits(0);
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
}

#[test]
fn missing_votes_are_waited_for() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let mut waiting = start_promote(&env, &release, &["--tag", "latest", "--wait", "1m"]);
    wait_for_message(&mut waiting, "waiting: 1 vote is missing on each platform: garnix");
    env.attest_all(&release, &["garnix"]);
    let run = ProgramOutput::wait_for(waiting).exits(0);
    assert_eq!(run.json()["outcome"], "moved");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
}

#[test]
fn the_wait_ends_at_its_limit_and_on_errors() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let wait = |time: &str| promote_traced(&env, &release, &["--tag", "latest", "--wait", time]);
    env.bed.registry.clear_requests();
    let run = wait("2s").exits(1);
    assert!(run.stderr.lines().any(|line| line.starts_with("error: 1 vote is missing")), "{}", run.stderr);
    let short = run.json();
    assert_eq!((&short["verdict"], &short["outcome"]), (&"short".into(), &"refused".into()));
    let evidence = format!("/referrers/{}", release.images[0].manifest_digest);
    let looks = env.bed.registry.requests().iter().filter(|r| r.path.ends_with(&evidence)).count();
    assert!(looks <= 4, "{looks} looks in two seconds");
    assert!(list_writes(&env).is_empty());
    for time in ["0s", "-1m", "30", "25h", "soon"] {
        let option = format!("--wait={time}");
        promote_traced(&env, &release, &["--tag", "latest", &option]).exits(2).fails_with("30m");
    }
    // An error is not a missing vote.
    env.bed.registry.add_fault(Fault::status(403).path("/referrers/"));
    let begin = Instant::now();
    wait("10m").exits(3).fails_with("registry-denied");
    env.bed.registry.clear_faults();
    // A dissent ends the wait, even if votes are missing, too.
    let other = quorate_support::build_image("amd64", "something else");
    let more = ["--record-dissent"];
    env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, &more).exits(0);
    let dissent = wait("10m").exits(1).fails_with("a builder dissents").json();
    assert_eq!(dissent["verdict"], "dissent");
    assert!(list_writes(&env).is_empty());
    assert!(begin.elapsed() < Duration::from_secs(300), "neither was waited for");
}

#[test]
fn promote_does_not_wait_for_votes_that_cannot_come() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let revoked = |builder: &str| {
        let key = format!("key = \"{builder}.key.pub\"\n");
        move |policy: String| {
            policy.replace(&key, &format!("{key}revoked = {{ from = 2020-01-01T00:00:00Z }}\n"))
        }
    };
    // First two of three operators can still vote, then one.
    env.write_policy(revoked("github")(env.policy_text(2)));
    let mut waiting = start_promote(&env, &release, &["--tag", "latest", "--wait", "10m"]);
    wait_for_message(&mut waiting, "waiting: 1 vote is missing on each platform: basement");
    waiting.kill().unwrap();
    waiting.wait().unwrap();
    env.write_policy(revoked("garnix")(revoked("github")(env.policy_text(2))));
    let begin = Instant::now();
    let run = promote_traced(&env, &release, &["--tag", "latest", "--wait", "10m"]).exits(1);
    assert!(begin.elapsed() < Duration::from_secs(300), "{}", run.stderr);
    assert!(!run.stderr.contains("waiting"), "{}", run.stderr);
    assert_eq!(quorate_support::describe_cell(&run.json(), "linux/amd64", "github"), "rejected key-revoked");
}

#[test]
fn tags_of_single_images_are_removed_after_the_promotion() {
    let env = TestEnv::new(RegistryOptions { tag_deletion: true, ..Default::default() });
    let release = env.assemble_candidate("git-1", "hello");
    let names = ["git-1-amd64", "git-1-arm64"];
    env.push("git-0", "amd64", "another image");
    let with = ["--tag", "latest", "--untag", "git-1-amd64,git-1-arm64,git-0,gone"];
    env.attest_all(&release, &["github"]);
    promote_traced(&env, &release, &with).exits(1);
    assert!(list_writes(&env).is_empty(), "nothing is removed for a release that is refused");

    env.attest_all(&release, &["garnix"]);
    let untagged = |report: &Value| -> Vec<String> {
        let untagged = report["untagged"].as_array().unwrap().iter();
        untagged
            .map(|u| format!("{} {}", u["tag"].as_str().unwrap(), u["action"].as_str().unwrap()))
            .collect()
    };
    let planned = promote_traced(&env, &release, &[&with[..], &["--dry-run"]].concat()).exits(0).json();
    let only = "only tags of this release are removed";
    let expected = ["git-0 kept", "git-1-amd64 planned", "git-1-arm64 planned", "gone absent"];
    assert_eq!(untagged(&planned), expected, "{only}");
    assert!(list_writes(&env).is_empty());

    // A later error is reported, and the release stays promoted.
    env.bed.registry.add_fault(Fault::status(500).method("DELETE").path("git-1-arm64"));
    let report = promote_traced(&env, &release, &with).exits(3).fails_with("registry-server-error").json();
    assert_eq!(untagged(&report), ["git-0 kept", "git-1-amd64 removed"]);
    assert_eq!(tag_result(&report, "latest")["action"], "created");
    env.bed.registry.clear_faults();

    let report = promote_traced(&env, &release, &with).exits(0).json();
    let expected = ["git-0 kept", "git-1-amd64 absent", "git-1-arm64 removed", "gone absent"];
    assert_eq!(untagged(&report), expected, "{only}");
    for (name, image) in names.iter().zip(&release.images) {
        assert_eq!(env.tag_digest(name), None);
        assert_eq!(env.tag_digest(&image.manifest_digest).as_ref(), Some(&image.manifest_digest));
    }
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    env.quorate(&["verify", &env.reference("git-1")]).exits(0);
    promote_traced(&env, &release, &["--tag", "latest", "--untag", "latest"]).exits(2).fails_with("--untag");
}

#[test]
fn a_tag_stays_if_the_registry_cannot_remove_only_the_tag() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let run =
        promote_traced(&env, &release, &["--tag", "latest", "--untag", "git-1-amd64,git-1-arm64"]).exits(0);
    assert_eq!(run.json()["untagged"][0]["action"], "kept");
    assert_eq!(run.stderr.matches("cannot remove only a tag").count(), 1, "{}", run.stderr);
    assert_eq!(env.tag_digest("git-1-amd64").as_ref(), Some(&release.images[0].manifest_digest));
}

#[test]
fn a_tag_that_another_client_moves_before_the_write_is_not_written() {
    let env = TestEnv::start().with_any_version();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    let hand = env.assemble_candidate("git-3", "by hand");
    promote_traced(&env, &first, &["--tag", "latest"]).exits(0);
    env.bed.registry.clear_requests();
    // The release is still being judged when the tag moves.
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().path("/blobs/"));
    let running = start_promote(&env, &second, &["--tag", "latest,2.0.0"]);
    wait_for_answer(&env, "GET", "/manifests/latest");
    env.move_tag_by_hand("latest", &hand.digest);
    gate.open();
    let report = ProgramOutput::wait_for(running).exits(3).fails_with("tag-raced").json();
    let latest = tag_result(&report, "latest");
    assert_eq!((&latest["action"], &latest["reason"]), (&"elsewhere".into(), &"tag-raced".into()));
    assert_eq!(latest["before"], first.digest.as_str());
    assert_eq!(latest["after"], hand.digest.as_str());
    assert_eq!(tag_result(&report, "2.0.0")["action"], "created", "what was written meanwhile is named");
    let written = list_writes(&env).iter().filter(|write| write.ends_with("/manifests/latest")).count();
    assert_eq!(written, 1, "only by the other client");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(hand.digest.as_str()));
    // The other image is not a release, so it is only overwritten with `--adopt`.
    env.bed.registry.clear_faults();
    promote_traced(&env, &second, &["--tag", "latest,2.0.0"]).exits(1).fails_with("tag-unverified");
    let adopt = ["--tag", "latest,2.0.0", "--adopt", &hand.digest];
    assert_eq!(promote_traced(&env, &second, &adopt).exits(0).json()["outcome"], "moved");
}

#[test]
fn a_tag_that_another_client_moves_after_the_write_is_reported() {
    let env = TestEnv::start();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    let hand = env.assemble_candidate("git-3", "by hand");
    promote_traced(&env, &first, &["--tag", "latest"]).exits(0);
    env.bed.registry.clear_requests();
    // The tag is read twice and written. The third read waits.
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().method("GET").path("/manifests/latest").skip(2).times(1));
    let running = start_promote(&env, &second, &["--tag", "latest"]);
    wait_for_answer(&env, "PUT", "/manifests/latest");
    env.move_tag_by_hand("latest", &hand.digest);
    gate.open();
    let report = ProgramOutput::wait_for(running).exits(3).fails_with("tag-raced").json();
    assert_eq!(tag_result(&report, "latest")["action"], "elsewhere");
    assert_eq!(tag_result(&report, "latest")["after"], hand.digest.as_str());
    assert_eq!(env.tag_digest("latest").as_deref(), Some(hand.digest.as_str()), "it is not restored");
}

#[test]
fn a_failed_write_is_not_repeated_over_the_write_of_another_client() {
    let env = TestEnv::start();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    let hand = env.assemble_candidate("git-3", "by hand");
    promote_traced(&env, &first, &["--tag", "latest"]).exits(0);
    // Without another client, the write is repeated.
    let fail = || Fault::status(503).method("PUT").path("/manifests/latest").times(1);
    env.bed.registry.add_fault(fail());
    promote_traced(&env, &second, &["--tag", "latest"]).exits(0);
    env.move_tag_by_hand("latest", &first.digest);

    env.bed.registry.clear_requests();
    env.bed.registry.add_fault(fail());
    // The read after the failure waits, so another client can move the tag before it.
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().method("GET").path("/manifests/latest").skip(2).times(1));
    let running = start_promote(&env, &second, &["--tag", "latest"]);
    wait_for_answer(&env, "PUT", "/manifests/latest");
    env.move_tag_by_hand("latest", &hand.digest);
    gate.open();
    let report = ProgramOutput::wait_for(running).exits(3).json();
    assert_eq!(tag_result(&report, "latest")["reason"], "tag-raced");
    assert_eq!(tag_result(&report, "latest")["after"], hand.digest.as_str());
    assert_eq!(env.tag_digest("latest").as_deref(), Some(hand.digest.as_str()));
}

#[test]
fn written_tags_are_read_back_despite_the_timeout() {
    with_rising_timeout(|seconds| {
        let (env, _, second) = TestEnv::with_forward_tags(&[]);
        env.bed.registry.clear_requests();
        // The slow read comes after the write. A run that waits for a file would end 6 s after its timeout.
        let slow = Fault::new(FaultAction::Delay(Duration::from_secs(seconds + 7)));
        env.bed.registry.add_fault(slow.path("/manifests/f1").skip(3).times(1));
        let run = promote_traced(&env, &second, &["--tag", "f1", "--timeout", &format!("{seconds}s")]);
        if list_writes(&env).is_empty() {
            return false;
        }
        assert_eq!(tag_result(&run.exits(0).json(), "f1")["action"], "moved");
        true
    });
}

#[test]
fn an_index_that_is_replaced_under_its_tag_is_not_what_is_written() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let other = env.assemble_candidate("git-2", "another");
    env.bed.registry.clear_requests();
    let gate = Gate::default();
    env.bed.registry.add_fault(gate.fault().path("/blobs/"));
    let running = start_promote(&env, &release, &["--tag", "latest"]);
    wait_for_answer(&env, "GET", "/manifests/git-1");
    env.move_tag_by_hand("git-1", &other.digest);
    gate.open();
    let report = ProgramOutput::wait_for(running).exits(0).json();
    assert_eq!(report["image"]["digest"], release.digest.as_str());
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()), "what was judged");
    env.bed.registry.clear_faults();
    promote_traced(&env, &release, &["--tag", "latest"]).exits(1).fails_with("votes are missing");
}

#[test]
fn tags_name_one_of_two_concurrent_promotions() {
    let env = TestEnv::new(RegistryOptions { latency: Duration::from_millis(20), ..Default::default() })
        .with_any_version();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    for round in 0..6 {
        let version = format!("1.{round}");
        let tags = ["--tag", "latest", "--tag", &version];
        let releases = if round % 2 == 0 { [&first, &second] } else { [&second, &first] };
        let running = releases.map(|release| start_promote(&env, release, &tags));
        for (run, release) in running.map(ProgramOutput::wait_for).into_iter().zip(releases) {
            assert!([0, 1, 3].contains(&run.code), "{}", run.stderr);
            let report = run.json();
            for tag in report["tags"].as_array().unwrap() {
                let reasons = ["tag-raced", "tag-not-newest", "tag-immutable"];
                let named = tag["reason"].as_str().is_none_or(|reason| reasons.contains(&reason));
                assert!(named, "{report}");
                if run.code == 0 && tag["reason"] != "tag-not-newest" {
                    assert_eq!(tag["after"], release.digest.as_str(), "{report}");
                }
            }
        }
        for tag in ["latest", &version] {
            let now = env.tag_digest(tag);
            assert!(now.as_ref() == Some(&first.digest) || now.as_ref() == Some(&second.digest), "{now:?}");
        }
    }
    promote_traced(&env, &second, &["--tag", "latest"]).exits(0);
    assert_eq!(env.tag_digest("latest").as_deref(), Some(second.digest.as_str()));
    let older = promote_traced(&env, &first, &["--tag", "latest"]).exits(1).json();
    assert_eq!(tag_result(&older, "latest")["reason"], "tag-not-newest");
}

#[test]
fn a_version_tag_that_is_taken_during_the_run_is_not_overwritten() {
    let env = TestEnv::start().with_any_version();
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let release = env.approved_candidate("git-1", "1");
    for taken in [true, false] {
        let version = format!("1.{}", u8::from(taken));
        let gate = Gate::default();
        env.bed.log.add_fault(gate.fault());
        let identity = format!("https://acme.example/gates/{version}");
        let record = ["--tag", &version, "--record", "--key", "gate.key", "--verifier-id", &identity];
        let running = start_promote(&env, &release, &record);
        wait_until("the log is asked", || gate.is_reached());
        let theirs = taken.then(|| env.push(&version, "amd64", "theirs").manifest_digest);
        gate.open();
        let run = ProgramOutput::wait_for(running);
        env.bed.log.clear_faults();
        if let Some(theirs) = theirs {
            run.exits(3).fails_with("tag-raced");
            assert_eq!(env.tag_digest(&version), Some(theirs));
        } else {
            run.exits(0);
            assert_eq!(env.tag_digest(&version).as_ref(), Some(&release.digest));
        }
    }
}

#[test]
fn tags_are_restored_after_a_timeout() {
    let env = TestEnv::start();
    let rule = "[[image.tag]]\nname = \"s-*\"\nrule = \"forward\"\n";
    env.set_rules(rule);
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    promote_traced(&env, &first, &["--tag", "s-one,s-two"]).exits(0);
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang).method("PUT").path("/manifests/s-two"));
    let tags = ["--tag", "s-one,s-two"];
    with_rising_timeout(|seconds| {
        env.bed.registry.clear_requests();
        let run =
            promote_traced(&env, &second, &[&tags[..], &["--timeout", &format!("{seconds}s")]].concat());
        let report = run.exits(3).fails_with("registry-timeout").json();
        if !list_writes(&env).iter().any(|write| write.ends_with("/manifests/s-one")) {
            return false;
        }
        assert_eq!(tag_result(&report, "s-one")["action"], "restored");
        assert_eq!(tag_result(&report, "s-two")["action"], "skipped");
        true
    });
    for name in ["s-one", "s-two"] {
        assert_eq!(env.tag_digest(name).as_deref(), Some(first.digest.as_str()), "{name}");
    }
    env.bed.registry.clear_faults();
    assert_eq!(promote_traced(&env, &second, &tags).exits(0).json()["outcome"], "moved");
}

#[test]
fn an_image_whose_tags_are_refused_is_not_an_output() {
    let env = TestEnv::start().with_any_version();
    let (first, second) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    promote_traced(&env, &first, &["--tag", "1.0.0"]).exits(0);
    let outputs = |release: &Release, version: &str, code: i32| {
        env.write("outputs", "");
        let (file, summary) = (env.path("outputs"), env.path("summary"));
        let environment = [
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_OUTPUT", file.to_str().unwrap()),
            ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap()),
        ];
        env.quorate_with(&["promote", &release.reference, "--tag", version], &environment).exits(code);
        std::fs::read_to_string(file).unwrap()
    };
    let refused = outputs(&second, "1.0.0", 1);
    assert!(std::fs::read_to_string(env.path("summary")).unwrap().contains("Next: "));
    assert!(refused.contains("outcome") && refused.contains("verdict"), "{refused}");
    let names = |text: &str, name: &str| {
        text.lines().any(|l| l.starts_with(&format!("{name}=")) || l.starts_with(&format!("{name}<<")))
    };
    assert!(!names(&refused, "image") && !names(&refused, "digest"), "{refused}");
    let moved = outputs(&second, "2.0.0", 0);
    assert!(names(&moved, "image") && names(&moved, "digest"), "{moved}");
}

/// The outputs of a step, by name.
fn promote_as_step(env: &TestEnv, release: &Release, more: &[&str], code: i32) -> BTreeMap<String, String> {
    env.write("outputs", "");
    let file = env.path("outputs");
    let job = [("GITHUB_ACTIONS", "true"), ("GITHUB_OUTPUT", file.to_str().unwrap())];
    env.quorate_with(&[&["promote", &release.reference], more].concat(), &job).exits(code);
    let text = std::fs::read_to_string(file).unwrap();
    let mut lines = text.lines();
    let mut outputs = BTreeMap::new();
    while let Some((name, end)) = lines.next().and_then(|line| line.split_once("<<")) {
        let value: Vec<&str> = lines.by_ref().take_while(|line| *line != end).collect();
        outputs.insert(name.to_owned(), value.join(","));
    }
    outputs
}

#[test]
fn the_exit_code_and_the_outputs_tell_which_tags_name_the_release() {
    let env = TestEnv::start();
    let [fix, new] = [("git-1", "1", "v1.4.3"), ("git-2", "2", "v1.5.0")].map(|(name, sequence, version)| {
        let release = env.assemble_candidate(name, name);
        for (builder, (_, system)) in
            [("github", AMD64), ("github", ARM64), ("garnix", AMD64), ("garnix", ARM64)]
        {
            let git_ref = format!("refs/tags/{version}");
            env.attest(&release, builder, system, &["--sequence", sequence, "--ref", &git_ref]).exits(0);
        }
        release
    });
    // The options, the exit code, whether the image is an output, and the tags.
    for (release, more, code, image, tags) in [
        (&new, &[][..], 0, true, Some("1.5.0,latest")),
        (&fix, &["--tag", "latest"], 1, false, None),
        (&fix, &["--tag", "latest", "--dry-run"], 1, false, None),
        (&fix, &["--tag", "1.4.3,latest", "--dry-run"], 0, false, None),
        (&fix, &["--tag", "1.4.3,latest"], 0, false, Some("1.4.3")),
        (&fix, &["--tag", "1.4.3"], 0, true, Some("1.4.3")),
        (&fix, &[], 0, true, Some("1.4.3")),
        (&fix, &["--tag", "1.5.0"], 1, false, None),
    ] {
        let outputs = promote_as_step(&env, release, more, code);
        let digest = outputs.get("digest").cloned();
        assert_eq!(digest, image.then(|| release.digest.clone()), "{more:?}");
        assert_eq!(
            (outputs.contains_key("image"), outputs.get("tags").map(String::as_str)),
            (image, tags),
            "{more:?}"
        );
    }
    assert_eq!(env.tag_digest("latest"), Some(new.digest));

    // The only tag stays on a newer release. No tag was requested, so this is no error.
    let latest = "[[image.tag]]\nname = \"latest\"\nrule = \"newest\"\n";
    env.set_rules(latest);
    let outputs = promote_as_step(&env, &fix, &[], 0);
    assert_eq!((outputs.get("image"), outputs["tags"].as_str()), (None, ""));
}

/// Both builders vote for the branch, then one of them for the git tag on the same commit.
fn release_with_one_tag_vote(env: &TestEnv) -> Release {
    let release = env.assemble_candidate("git-1", "hello");
    let main = ["--ref", "refs/heads/main"];
    for (builder, (_, system)) in [("github", AMD64), ("github", ARM64), ("garnix", AMD64), ("garnix", ARM64)]
    {
        env.attest(&release, builder, system, &main).exits(0);
    }
    promote_traced(env, &release, &["--dry-run"]).exits(0);
    vote_for_ref(env, &release, "github", "refs/tags/v1.7.0");
    release
}

fn vote_for_ref(env: &TestEnv, release: &Release, builder: &str, git_ref: &str) {
    env.attest_platforms(release, builder, &["--ref", git_ref]).exits(0);
}

#[test]
fn too_few_votes_for_a_git_tag_are_missing_votes() {
    let rules = "[[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n";
    for (policy, more) in [("", &[][..]), (rules, &[]), (rules, &["--tag", "1.7.0"])] {
        let env = TestEnv::start().with_rules(policy);
        let release = release_with_one_tag_vote(&env);
        let short = promote_traced(&env, &release, more).exits(1).json();
        assert_eq!((&short["verdict"], &short["platforms"][0]["have"]), (&"short".into(), &1.into()));
        assert_eq!(
            quorate_support::describe_cell(&short, "linux/amd64", "garnix"),
            "rejected version-missing"
        );
        assert!(list_writes(&env).is_empty());
        let text = env.quorate(&[&["promote", &release.reference], more].concat()).exits(1).stdout;
        assert!(text.contains("votes are needed for git ref refs/tags/v1.7.0, "), "{text}");

        let mut waiting = start_promote(&env, &release, &[more, &["--wait", "1m"]].concat());
        wait_for_message(&mut waiting, "garnix (version-missing)");
        vote_for_ref(&env, &release, "garnix", "refs/tags/v1.7.0");
        ProgramOutput::wait_for(waiting).exits(0);
        assert_eq!(env.tag_digest("1.7.0"), Some(release.digest.clone()));
        // One builder built the release candidate as well, and the other did not.
        vote_for_ref(&env, &release, "github", "refs/tags/v1.7.0-rc.1");
        promote_traced(&env, &release, more).exits(0);
    }
}

#[test]
fn tags_of_a_large_index_are_read_back() {
    const TAGS: [&str; 2] = ["--tag", "s-1,s-2,s-3,s-4,s-5"];
    // Five such manifests exceed the memory limit of a run.
    let large = "x".repeat(3_500_000);
    let env = TestEnv::start();
    let rule = "[[image.tag]]\nname = \"s-*\"\nrule = \"forward\"\n";
    env.set_rules(rule);
    for (name, sequence) in [("git-1", "1"), ("git-2", "2")] {
        let small = env.approved_candidate(name, sequence);
        let index = client::get_manifest(&env.host(), "acme/app", &small.digest).unwrap().body;
        let mut index: Value = serde_json::from_slice(&index).unwrap();
        index["annotations"]["org.acme.notes"] = large.clone().into();
        let status = client::put_manifest(&env.host(), "acme/app", name, INDEX, index.to_string().as_bytes());
        assert_eq!(status.unwrap(), 201);
        let digest = env.tag_digest(name).unwrap();
        // The tags are absent at first, then name the first release, and finally are correct.
        for outcome in ["moved", "unchanged"] {
            let report = promote_traced(&env, &small, &TAGS).exits(0).json();
            assert_eq!(
                (&report["outcome"], &report["image"]["digest"]),
                (&outcome.into(), &digest.clone().into())
            );
            assert_eq!(env.tag_digest("s-5").as_ref(), Some(&digest));
        }
    }
}

#[test]
fn each_command_has_its_own_variables() {
    let env = TestEnv::start();
    let job = [
        ("QUORATE_PROMOTE_TAG", "latest"),
        ("QUORATE_ASSEMBLE_TAG", "git-2"),
        ("QUORATE_COMMIT", COMMIT),
        ("QUORATE_VOTES", "bundles"),
    ];
    let release = env.assemble_candidate("git-1", "hello");
    let (repository, images) =
        (env.repository(), ["git-1-amd64", "git-1-arm64"].map(|tag| env.reference(tag)));
    // The images state no commit, and `assemble` must not write `latest`.
    env.quorate_with(&["assemble", &repository, &images[0], &images[1]], &job).exits(0);
    assert_eq!((env.tag_digest("git-2").as_ref(), env.tag_digest("latest")), (Some(&release.digest), None));
    let refused = [("QUORATE_ASSEMBLE_TAG", "latest")];
    let assemble = ["assemble", &repository, &images[0], &images[1]];
    env.quorate_with(&assemble, &refused).exits(2).fails_with("does not write the tag `latest`");
    for (builder, key) in [("github", "github.key"), ("garnix", "garnix.key")] {
        for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
            let arguments = ["attest", &release.reference, "--builder", builder, "--key", key];
            let build = ["--platform", system, "--config-digest", &image.config_digest];
            let more = ["--sequence", "1", "--nar-hash", quorate_support::NAR_HASH, "--no-infer"];
            env.quorate_with(&[&arguments[..], &build, &more].concat(), &job).exits(0);
        }
    }
    env.quorate_with(&["promote", &release.reference], &job).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}
