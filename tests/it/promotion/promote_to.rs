//! `promote --to`: copies a release and its votes to another repository, and judges
//! it there again before tags move.

use std::time::{Duration, SystemTime};

use quorate_bed::{Auth, Fault, FaultAction, Registry, RegistryOptions, client, image};
use quorate_support::waiting::with_rising_latency;
use quorate_support::{AMD64, ProgramOutput, Release, TestEnv};

use crate::votes::other_tool::attach_statement;

const SLSA: &str = "https://slsa.dev/provenance/v1";
const SOURCE: &str = "git+https://git.example/app";

/// Writes a policy with a rule for `to`, which accepts votes on the repository of the test environment.
fn write_policy_for(env: &TestEnv, to: &str) {
    let (ours, theirs) = (
        format!("repository = \"{}\"", env.repository()),
        format!("repository = \"{to}\"\nnames = [\"{}\"]", env.repository()),
    );
    env.write_policy(env.policy_text(2).replacen(&ours, &theirs, 1));
    // The votes of these tests state no git tag.
    env.add_rules("tag = [{ name = '*.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]");
}

fn promote(env: &TestEnv, release: &Release, to: &str, more: &[&str]) -> ProgramOutput {
    super::steps::promote_traced(env, release, &[&["--to", to, "--tag", "latest,1.0.0"], more].concat())
}

fn tag_digest(host: &str, repository: &str, tag: &str) -> Option<String> {
    let answer = client::get_manifest(host, repository, tag).unwrap();
    (answer.status == 200).then(|| image::digest(&answer.body))
}

/// The writes to a repository.
fn list_writes(registry: &Registry, repository: &str) -> Vec<String> {
    let path = format!("/v2/{repository}/");
    let writes = registry.writes().into_iter().filter(|r| r.path.starts_with(&path));
    writes.map(|r| format!("{} {}", r.method, &r.path[path.len()..])).collect()
}

#[test]
fn blobs_are_mounted_within_a_registry() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let to = format!("{}/acme/production", env.host());
    write_policy_for(&env, &to);
    let planned = promote(&env, &release, &to, &["--dry-run"]).exits(0).json();
    assert_eq!((&planned["outcome"], &planned["tags"][0]["action"]), (&"moved".into(), &"created".into()));
    assert_eq!(env.bed.registry.writes().len(), 0);

    let report = promote(&env, &release, &to, &[]).exits(0).json();
    assert_eq!((&report["outcome"], &report["verdict"]), (&"moved".into(), &"met".into()));
    assert_eq!(report["image"]["repository"], to.as_str());
    assert_eq!(report["copied"]["from"], env.repository());
    assert_eq!((&report["copied"]["images"], &report["copied"]["attestations"]), (&2.into(), &4.into()));
    let written = list_writes(&env.bed.registry, "acme/production");
    let uploads = env.bed.registry.requests().into_iter().filter(|r| r.path.contains("/blobs/uploads/"));
    let mounts = uploads.filter(|r| r.query.as_deref().is_some_and(|q| q.starts_with("mount="))).count();
    assert_eq!(mounts, 4, "two configurations, two layers");
    let put =
        |what: &str| written.iter().position(|write| write == &format!("PUT manifests/{what}")).unwrap();
    let first_tag = put("latest").min(put("1.0.0"));
    for digest in [&release.digest, &release.images[0].manifest_digest, &release.images[1].manifest_digest] {
        assert!(put(digest) < first_tag, "{written:?}");
    }
    // Votes in the target are read after their image was copied.
    let log = env.bed.registry.requests();
    let first = |method: &str, part: &str| {
        log.iter().position(|r| r.method == method && r.path.contains(part)).unwrap()
    };
    for image in &release.images {
        let digest = &image.manifest_digest;
        let lists_votes =
            |r: &quorate_bed::RecordedRequest| r.path == format!("/v2/acme/production/referrers/{digest}");
        assert!(log[first("PUT", &format!("manifests/{digest}"))..].iter().any(lists_votes));
    }
    for tag in ["latest", "1.0.0"] {
        assert_eq!(tag_digest(&env.host(), "acme/production", tag).as_ref(), Some(&release.digest));
    }
    assert_eq!(list_writes(&env.bed.registry, "acme/app"), Vec::<String>::new());
    assert_eq!(env.tag_digest("latest"), None, "no tag moves in the source");
    env.quorate(&["verify", &format!("{to}:1.0.0")]).exits(0);

    let again = promote(&env, &release, &to, &[]).exits(0).json();
    assert_eq!(again["outcome"], "unchanged");
    assert_eq!((&again["copied"]["images"], &again["copied"]["attestations"]), (&0.into(), &0.into()));
    assert_eq!(env.bed.registry.writes().len(), 0, "nothing is copied twice");
    // A new vote is copied, and no image with it.
    env.attest_all(&release, &["basement"]);
    let more = promote(&env, &release, &to, &[]).exits(0).json();
    assert_eq!((&more["copied"]["images"], &more["copied"]["attestations"]), (&0.into(), &2.into()));
    assert_eq!(quorate_support::describe_cell(&more, "linux/arm64", "basement"), "counted");
}

#[test]
fn everything_is_copied_to_another_registry() {
    // With the referrers API and without it, in either direction.
    for (here, there) in [(true, true), (true, false), (false, true)] {
        let env = TestEnv::new(RegistryOptions { referrers: here, ..Default::default() });
        let other = Registry::start(RegistryOptions { referrers: there, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let to = format!("{}/acme/production", other.host());
        write_policy_for(&env, &to);
        let report = promote(&env, &release, &to, &[]).exits(0).json();
        assert_eq!((&report["copied"]["images"], &report["copied"]["attestations"]), (&2.into(), &4.into()));
        assert_eq!(tag_digest(&other.host(), "acme/production", "latest").as_ref(), Some(&release.digest));
        for image in &release.images {
            let blobs = [&image.config_digest];
            for digest in blobs {
                let path = format!("/v2/acme/production/blobs/{digest}");
                assert_eq!(client::get(&other.host(), &path, None).unwrap().status, 200);
            }
        }
        assert_eq!(env.bed.registry.writes().len(), 0);
        // The target does not need the source.
        env.bed.registry.add_fault(Fault::status(503));
        env.quorate(&["verify", &format!("{to}:latest")]).exits(0);
        env.bed.registry.clear_faults();
        other.clear_requests();
        promote(&env, &release, &to, &[]).exits(0);
        assert_eq!(other.writes().len(), 0, "nothing is copied twice");
    }
}

/// On olareg, a slow push of one vote can remove another vote from the list, so an earlier check proves nothing.
#[test]
fn the_list_of_copied_votes_is_checked_after_the_last_push() {
    let env = TestEnv::start();
    let other = Registry::start(RegistryOptions::default());
    let release = env.approved_candidate("git-1", "1");
    let to = format!("{}/acme/production", other.host());
    write_policy_for(&env, &to);

    let list_path = format!("/referrers/{}", release.images[0].manifest_digest);
    let list = client::get(&env.host(), &format!("/v2/acme/app{list_path}"), None).unwrap().body;
    let list: serde_json::Value = serde_json::from_slice(&list).unwrap();
    let slow_vote = list["manifests"][0]["digest"].as_str().unwrap();
    other.add_fault(Fault::new(FaultAction::Delay(Duration::from_millis(500))).method("PUT").path(slow_vote));
    promote(&env, &release, &to, &[]).exits(0);

    let requests = other.requests();
    let push =
        requests.iter().find(|request| request.is_write() && request.path.ends_with(slow_vote)).unwrap();
    let lists = requests.iter().filter(|request| request.path.ends_with(&list_path));
    let checks: Vec<_> = lists.map(|list| list.started).filter(|started| *started > push.started).collect();
    assert!(!checks.is_empty());
    assert!(checks.iter().all(|started| *started >= push.ended.unwrap()));
}

#[test]
fn a_refused_release_is_not_copied() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let to = format!("{}/acme/production", env.host());
    write_policy_for(&env, &to);
    let report = promote(&env, &release, &to, &[]).exits(1).json();
    assert_eq!((&report["verdict"], &report["copied"]), (&"short".into(), &serde_json::Value::Null));
    assert_eq!(env.bed.registry.writes().len(), 0);
    env.attest_all(&release, &["garnix"]);
    // Votes count only if the policy declares their repository as a name of the target.
    let undeclared = env.policy_text(2).replace(&env.repository(), &to);
    env.write_policy(undeclared);
    let report = promote(&env, &release, &to, &[]).exits(1).json();
    assert_eq!(quorate_support::describe_cell(&report, "linux/amd64", "github"), "rejected name-mismatch");
    env.reset_policy();
    promote(&env, &release, &to, &[]).exits(1);
    assert_eq!(env.bed.registry.writes().len(), 0);
    write_policy_for(&env, &to);
    promote(&env, &release, &to, &["--untag", "git-1-amd64"]).exits(2);
    promote(&env, &release, &to, &[]).exits(0);
}

#[test]
fn the_release_is_judged_again_in_the_target() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let other = Registry::start(RegistryOptions::default());
    let to = format!("{}/acme/production", other.host());
    write_policy_for(&env, &to);
    // The target accepts the votes, but does not return them when it is asked again.
    let none = r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
    promote(&env, &release, &to, &[]).exits(0);
    let list = format!("/referrers/{}", release.images[0].manifest_digest);
    let looks = other.requests().iter().filter(|r| r.path.ends_with(&list)).count();
    let second = env.assemble_candidate("git-2", "second");
    env.attest_all(&second, &["github", "garnix"]);
    promote(&env, &second, &to, &["--tag", "2.0.0", "--dry-run"]).exits(1).fails_with("tag-immutable");
    let arguments = ["promote", &second.reference, "--to", &to, "--tag", "2.0.0", "-o", "json"];
    // The last read of a run is for the verdict.
    other.add_fault(
        Fault::new(quorate_bed::FaultAction::Replace(none.into()))
            .path(&format!("referrers/{}", second.images[0].manifest_digest))
            .skip(looks - 1),
    );
    let report = env.quorate(&arguments).exits(1).json();
    assert_eq!((&report["verdict"], &report["outcome"]), (&"short".into(), &"refused".into()));
    assert_eq!(tag_digest(&other.host(), "acme/production", "2.0.0"), None);
    other.clear_faults();
    env.quorate(&arguments).exits(0);
    assert_eq!(tag_digest(&other.host(), "acme/production", "2.0.0"), Some(second.digest));
}

#[test]
fn a_failed_copy_moves_no_tag_and_the_next_run_continues() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let other = Registry::start(RegistryOptions::default());
    let to = format!("{}/acme/production", other.host());
    write_policy_for(&env, &to);
    for path in ["/blobs/uploads/", &release.images[1].manifest_digest, &release.digest] {
        other.add_fault(Fault::status(403).path(path));
        let run = promote(&env, &release, &to, &[]).exits(3).fails_with("registry-denied");
        assert_eq!(run.json()["verdict"], serde_json::Value::Null);
        for tag in ["latest", "1.0.0"] {
            assert_eq!(tag_digest(&other.host(), "acme/production", tag), None);
        }
        other.clear_faults();
    }
    promote(&env, &release, &to, &[]).exits(0);
    assert_eq!(tag_digest(&other.host(), "acme/production", "latest"), Some(release.digest));
}

#[test]
fn a_dry_run_counts_a_dissent_that_only_the_destination_has() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let to = format!("{}/acme/production", env.host());
    write_policy_for(&env, &to);
    env.quorate(&["promote", &release.reference, "--to", &to, "--tag", "1.0.0"]).exits(0);
    promote(&env, &release, &to, &["--dry-run"]).exits(0);

    let other = quorate_support::build_image("amd64", "something else").config_digest;
    let dissent = ["--record-dissent", "--sequence", "1"];
    env.attest_as(&format!("{to}:1.0.0"), "basement", AMD64.1, &other, &dissent).exits(0);
    for options in [&["--dry-run"][..], &[]] {
        assert_eq!(promote(&env, &release, &to, options).exits(1).json()["verdict"], "dissent");
    }
    assert_eq!(tag_digest(&env.host(), "acme/production", "latest"), None);
}

#[test]
fn a_dissent_is_copied_with_the_release() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let to = format!("{}/acme/production", env.host());
    write_policy_for(&env, &to);
    promote(&env, &release, &to, &[]).exits(0);
    let other = quorate_support::build_image("amd64", "something else");
    let more = ["--record-dissent"];
    env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, &more).exits(0);
    // The dissent blocks the release in the source, so nothing is copied.
    let report = promote(&env, &release, &to, &["--tag", "1.0.1"]).exits(1).json();
    assert_eq!(report["verdict"], "dissent");
    assert_eq!(env.bed.registry.writes().len(), 0);
    // A waived dissent blocks nothing, but is copied.
    let cells = report["platforms"][0]["cells"].as_array().unwrap();
    let statement = cells.iter().find(|cell| cell["builder"] == "basement").unwrap()["statements"][0].clone();
    let policy = env.read_policy();
    let waiver = format!(
        "\n[[waive]]\nstatement = {statement}\nreason = \"a broken disk\"\nuntil = 2999-01-01T00:00:00Z\n"
    );
    env.write_policy(policy + &waiver);
    let report = promote(&env, &release, &to, &["--tag", "1.0.1"]).exits(0).json();
    assert_eq!(report["copied"]["attestations"], 1);
    assert_eq!(quorate_support::describe_cell(&report, "linux/amd64", "basement"), "waived waived");
}

/// Two registries that require tokens, and the logins for both.
fn start_with_logins(referrers: bool) -> (TestEnv, Registry) {
    let auth = Auth::Bearer {
        user: "ci".to_owned(),
        password: "secret".to_owned(),
        lifetime: Duration::from_secs(300),
        anonymous_pull: false,
    };
    let options = RegistryOptions { auth, referrers, ..Default::default() };
    let (env, other) = (TestEnv::new(options.clone()), Registry::start(options));

    // "ci:secret" in base64.
    let login = |host: &str| format!(r#""{host}":{{"auth":"Y2k6c2VjcmV0"}}"#);
    env.write("config.json", format!(r#"{{"auths":{{{},{}}}}}"#, login(&env.host()), login(&other.host())));
    (env, other)
}

/// A usual release: the target has an earlier release under `latest`.
#[test]
fn more_builders_add_no_round_trips_without_the_referrers_api() {
    with_rising_latency(|latency| {
        let mut too_deep = Vec::new();
        for builders in [&["github", "garnix"][..], &["github", "garnix", "basement"]] {
            let (env, other) = start_with_logins(false);
            let to = format!("{}/acme/production", other.host());
            let [first, second] = ["1", "2"].map(|sequence| {
                let release = env.assemble_candidate(&format!("git-{sequence}"), sequence);
                for builder in builders {
                    env.attest_platforms(&release, builder, &["--sequence", sequence]).exits(0);
                }
                release
            });
            write_policy_for(&env, &to);
            promote(&env, &first, &to, &[]).exits(0);

            for registry in [&env.bed.registry, &other] {
                registry.clear_requests();
                registry.set_latency(latency);
            }
            env.quorate(&["promote", &second.reference, "--to", &to, "--tag", "latest,1.1.0"]).exits(0);

            let depth =
                quorate_bed::round_trip_depth(&[env.bed.registry.requests(), other.requests()].concat());
            if depth > 25 {
                too_deep.push(format!("{} builders: depth {depth}, not 25", builders.len()));
            }
        }
        too_deep
    });
}

/// The repeated run skips the votes that have their tags, so the first run must list them for other tools.
#[test]
fn the_referrers_tag_lists_all_votes_after_one_of_them_has_failed() {
    let env = TestEnv::start();
    let other = Registry::start(RegistryOptions { referrers: false, ..Default::default() });
    let release = env.approved_candidate("git-1", "1");
    let to = format!("{}/acme/production", other.host());
    write_policy_for(&env, &to);
    let tags = release.images.iter().map(|image| image.manifest_digest.replace(':', "-")).collect::<Vec<_>>();
    let count_listed = |tag: &str| {
        let index = client::get_manifest(&other.host(), "acme/production", tag).unwrap().body;
        serde_json::from_slice::<serde_json::Value>(&index).unwrap()["manifests"].as_array().map(Vec::len)
    };

    other.add_fault(Fault::status(400).method("PUT").path(&format!("{}.q-garnix", tags[0])));
    promote(&env, &release, &to, &[]).exits(3);
    assert_eq!(count_listed(&tags[0]), Some(1));
    assert_eq!(tag_digest(&other.host(), "acme/production", "1.0.0"), None);

    other.clear_faults();
    promote(&env, &release, &to, &[]).exits(0);
    assert_eq!(count_listed(&tags[0]), Some(2));
}

#[test]
fn both_registries_may_require_credentials() {
    with_rising_latency(|latency| {
        let (env, other) = start_with_logins(true);
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let (near, far) = (format!("{}/acme/near", env.host()), format!("{}/acme/far", other.host()));
        let by_digest = Release { reference: format!("{}@{}", env.repository(), release.digest), ..release };
        let mut too_deep = Vec::new();
        // The release is judged, copied and judged again, and two tags are written. A
        // second run finds everything there.
        for (to, first, again) in [(&near, (94, 19), (63, 12)), (&far, (108, 20), (66, 12))] {
            write_policy_for(&env, to);
            for (requests, depth) in [first, again] {
                other.clear_requests();
                let answer_after = |latency: Duration| {
                    env.bed.registry.set_latency(latency);
                    other.set_latency(latency);
                };
                answer_after(latency);
                promote(&env, &by_digest, to, &[]).exits(0);
                answer_after(Duration::ZERO);
                let all = [env.bed.registry.requests(), other.requests()].concat();
                let deep = quorate_bed::round_trip_depth(&all);
                assert!(all.len() <= requests, "{to}: {} requests, not {requests}", all.len());
                if deep > depth {
                    too_deep.push(format!("{to}: depth {deep}, not {depth}"));
                }
            }
        }
        too_deep
    });
}

#[test]
fn a_vote_that_was_signed_again_is_copied_too() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let to = format!("{}/acme/production", env.host());
    write_policy_for(&env, &to);
    let policy = env.read_policy();
    let fresh = policy.replacen("quorum = 2", "quorum = 2\nmax_age = \"1h\"", 1);
    env.bed.tsa.set_time(Some(SystemTime::now() - Duration::from_secs(7200)));
    env.attest_all(&release, &["github", "garnix"]);
    env.bed.tsa.set_time(None);
    promote(&env, &release, &to, &[]).exits(0);
    env.write_policy(&fresh);
    let refused = promote(&env, &release, &to, &[]).exits(1).json();
    assert_eq!(quorate_support::describe_cell(&refused, "linux/amd64", "github"), "rejected too-old");

    for builder in ["github", "garnix"] {
        for system in [AMD64.1, quorate_support::ARM64.1] {
            env.attest(&release, builder, system, &["--again"]).exits(0);
        }
    }
    let report = promote(&env, &release, &to, &[]).exits(0).json();
    assert_eq!((&report["outcome"], &report["verdict"]), (&"unchanged".into(), &"met".into()));
    assert_eq!(report["copied"]["attestations"], 4);
    let report = promote(&env, &release, &to, &[]).exits(0).json();
    assert_eq!(report["copied"]["attestations"], 0, "nothing twice");
}

/// Attaches provenance to an image, as GitHub's action does.
fn attach_provenance(env: &TestEnv, image: &image::Image, builder: &str, by_api: bool) {
    let predicate = serde_json::json!({
        "buildDefinition": {
            "buildType": "https://actions.github.io/buildtypes/workflow/v1",
            "externalParameters": { "workflow": { "ref": "refs/heads/main", "repository": "https://git.example/app" } },
            "resolvedDependencies": [{
                "uri": "git+https://git.example/app@refs/heads/main",
                "digest": { "gitCommit": quorate_support::COMMIT },
            }],
        },
        "runDetails": { "builder": { "id": builder } },
    });
    attach_statement(env, image, builder, (SLSA, &predicate), by_api);
}

#[test]
fn provenance_that_counts_is_copied_with_the_release() {
    quorate::init().unwrap();
    for (here, there) in [(true, true), (true, false), (false, true)] {
        let env = TestEnv::new(RegistryOptions { referrers: here, ..Default::default() });
        let other = Registry::start(RegistryOptions { referrers: there, ..Default::default() });
        let to = format!("{}/acme/production", other.host());
        write_policy_for(&env, &to);
        let policy = env.read_policy();
        let types = format!("quorum = 2\ntypes = [\"{SLSA}\"]\nunbound = true\nsources = [\"{SOURCE}\"]\n");
        env.write_policy(policy.replacen("quorum = 2\n", &types, 1));
        let release = env.assemble_candidate("git-1", "hello");
        for system in [AMD64.1, quorate_support::ARM64.1] {
            env.attest(&release, "github", system, &["--source-uri", SOURCE]).exits(0);
        }
        promote(&env, &release, &to, &[]).exits(1).fails_with("missing on");
        assert_eq!(other.writes().len(), 0, "nothing is written");
        for image in &release.images {
            attach_provenance(&env, image, "garnix", here);
        }
        let report = promote(&env, &release, &to, &[]).exits(0).json();
        assert_eq!((&report["outcome"], &report["copied"]["attestations"]), (&"moved".into(), &4.into()));
        assert_eq!(quorate_support::describe_cell(&report, "linux/arm64", "garnix"), "counted");
        assert_eq!(tag_digest(&other.host(), "acme/production", "latest").as_ref(), Some(&release.digest));
        // The target does not need the source, and nothing is copied twice.
        env.bed.registry.add_fault(Fault::status(503));
        env.quorate(&["verify", &format!("{to}:latest")]).exits(0);
        let tree = env.quorate(&["inspect", &format!("{to}:latest")]).exits(0).stdout;
        assert_eq!(tree.matches("signed provenance of garnix, ").count(), 2, "{tree}");
        env.bed.registry.clear_faults();
        let again = promote(&env, &release, &to, &[]).exits(0).json();
        assert_eq!((&again["outcome"], &again["copied"]["attestations"]), (&"unchanged".into(), &0.into()));

        // Provenance has no sequence, so it is unknown which of the two releases is newer.
        let next = env.assemble_candidate("git-2", "next");
        for builder in ["github", "garnix"] {
            for system in [AMD64.1, quorate_support::ARM64.1] {
                let newer = [
                    "--source-uri",
                    SOURCE,
                    "--commit",
                    quorate_support::OTHER_COMMIT,
                    "--sequence",
                    "1763700001",
                ];
                env.attest(&next, builder, system, &newer).exits(0);
            }
        }
        let arguments = ["promote", &next.reference, "--to", &to, "--tag", "latest", "-o", "json"];
        let refused = env.quorate(&arguments).exits(1).json();
        assert_eq!(refused["tags"][0]["reason"], "tag-unverified");
        assert_eq!(tag_digest(&other.host(), "acme/production", "latest").as_ref(), Some(&release.digest));
        env.quorate(&[&arguments[..], &["--adopt", &release.digest]].concat()).exits(0);
        assert_eq!(tag_digest(&other.host(), "acme/production", "latest"), Some(next.digest));
    }
}
