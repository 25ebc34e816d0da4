//! The number of requests that each command sends, and how many of them wait for one another.
//!
//! The registry requires a bearer token, which is not cached. It has latency, so
//! that independent requests overlap.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use quorate_bed::{Auth, CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::waiting::with_rising_latency;
use quorate_support::{ProgramOutput, TestEnv};
use quorate_types::oci::media_type;

use crate::promotion::tagged_project::TaggedProject;

/// Measures commands on a registry with this latency.
struct RequestMeter {
    latency: Duration,
    too_deep: RefCell<Vec<String>>,
}

fn with_meter(test: impl Fn(&RequestMeter)) {
    with_rising_latency(|latency| {
        let meter = RequestMeter { latency, too_deep: RefCell::default() };
        test(&meter);
        meter.too_deep.take()
    });
}

/// A registry that requires a token, and a login for it in the scratch folder.
fn start_bearer_env(referrers: bool) -> TestEnv {
    let env = TestEnv::new(RegistryOptions {
        referrers,
        auth: Auth::Bearer {
            user: "ci".to_owned(),
            password: "secret".to_owned(),
            lifetime: Duration::from_secs(300),
            anonymous_pull: false,
        },
        ..Default::default()
    });
    // "ci:secret" in base64.
    let login = format!(r#"{{"auths":{{"{}":{{"auth":"Y2k6c2VjcmV0"}}}}}}"#, env.host());
    env.write("config.json", login);
    env
}

impl RequestMeter {
    /// Runs a command. Fails if it sends too many requests, and notes if too many wait for one another.
    #[track_caller]
    fn assert_cost(&self, env: &TestEnv, arguments: &[&str], requests: usize, depth: usize) {
        self.assert_cost_of(env, env.command(arguments), requests, depth);
    }

    #[track_caller]
    fn assert_cost_of(&self, env: &TestEnv, mut command: Command, requests: usize, depth: usize) {
        env.bed.registry.clear_requests();
        env.bed.registry.set_latency(self.latency);
        ProgramOutput::from_command(&mut command).exits(0);
        env.bed.registry.set_latency(Duration::ZERO);
        let log = env.bed.registry.requests();
        let shown: Vec<String> =
            log.iter().map(|r| format!("{} {} {:?}", r.method, r.path, r.status)).collect();
        assert!(log.len() <= requests, "{} requests, not {requests}:\n{}", log.len(), shown.join("\n"));
        let deep = env.bed.registry.depth();
        if deep > depth {
            let (arguments, shown) = (Vec::from_iter(command.get_args()), shown.join("\n"));
            self.too_deep.borrow_mut().push(format!("{arguments:?}: depth {deep}, not {depth}:\n{shown}"));
        }
    }
}

#[test]
fn assemble() {
    with_meter(|meter| {
        let env = start_bearer_env(true);
        let images = ["amd64", "arm64", "386", "riscv64", "ppc64le", "s390x", "loong64", "arm"];
        let mut sources: Vec<String> = Vec::new();
        for architecture in images {
            // `-arm` is not a system name; a configuration without variant is read as v7.
            env.push(&format!("git-1-{architecture}"), architecture, "hello");
            sources.push(env.reference(&format!("git-1-{architecture}")));
        }
        let target = env.reference("git-1");
        let platforms: Vec<String> = (0..=images.len())
            .map(|n| images[..n].iter().map(|a| format!("linux/{a}")).collect::<Vec<_>>().join(","))
            .collect();
        let assemble = |n: usize| {
            let mut arguments = vec!["assemble", &target, "--platform", &platforms[n]];
            arguments.extend(sources[..n].iter().map(String::as_str));
            arguments
        };
        // Each image is stored by digest before the index is written.
        meter.assert_cost(&env, &assemble(2), 7 + 2, 6);
        meter.assert_cost(&env, &assemble(8), 19 + 8, 6);
        // An index among the sources adds one step, however many images it has.
        let again = env.reference("again");
        meter.assert_cost(&env, &["assemble", &again, &target, "--platform", &platforms[8]], 20 + 8, 7);
    });
}

#[test]
fn verify_and_promote() {
    with_meter(|meter| {
        let env = start_bearer_env(true).with_any_version();
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let by_digest = format!("{}@{}", env.repository(), release.digest);
        // 6 vote tags may have an unlisted dissent.
        meter.assert_cost(&env, &["verify", &by_digest], 14 + 6, 5);
        // 2 platforms × 2 votes, and 3 absent tags. For `latest`, the list of tags is read at the same time.
        // 2 images are stored by digest, while 2 version tags are read again. 1 mark of a rollback is looked up.
        meter.assert_cost(
            &env,
            &["promote", &by_digest, "--tag", "latest,1.0.0,1.0"],
            23 + 1 + 6 + 2 + 2 + 1,
            9,
        );
        // Without a mutable tag, all tags are written at once.
        meter.assert_cost(&env, &["promote", &by_digest, "--tag", "2.0.0,2.0.1,2.0.2"], 22 + 6 + 2 + 3, 8);
        // Repeated, the command writes nothing and reads the tags.
        meter.assert_cost(&env, &["promote", &by_digest, "--tag", "latest,1.0.0,1.0"], 16 + 1 + 6, 5);
    });
}

#[test]
fn a_usual_promotion() {
    with_meter(|meter| {
        let env = start_bearer_env(true);
        let rules = [
            ("{version}", "immutable"),
            ("{major}.{minor}", "newest"),
            ("{major}", "newest"),
            ("latest", "newest"),
        ]
        .map(|(name, rule)| format!("[[image.tag]]\nname = {name:?}\nrule = {rule:?}\n"));
        env.set_rules(&rules.concat());

        let [first, second, third] = ["1", "2", "3"].map(|patch| {
            let release = env.assemble_candidate(&format!("git-v1.4.{patch}"), patch);
            let (commit, git_ref) = (patch.repeat(40), format!("refs/tags/v1.4.{patch}"));
            for builder in ["github", "garnix"] {
                let build = ["--commit", &commit, "--ref", &git_ref, "--sequence", patch];
                env.attest_platforms(&release, builder, &build).exits(0);
            }
            release.reference
        });
        env.quorate(&["promote", &first]).exits(0);

        // The release under the three moving tags is judged too.
        meter.assert_cost(&env, &["promote", &second, "--tag", "1.4.2,1.4,1,latest"], 100, 10);
        // Only the votes show which tags must be read. The check that no scan blocks the release joins the read-back.
        meter.assert_cost(&env, &["promote", &third, "--wait", "1m"], 100, 12);
    });
}

#[test]
fn verify_with_votes_that_were_listed_late() {
    with_meter(|meter| {
        let env = start_bearer_env(true);
        let release = env.assemble_candidate("git-1", "hello");
        let empty =
            CannedResponse::status(200).body(media_type::INDEX, r#"{"schemaVersion":2,"manifests":[]}"#);
        env.bed.registry.add_fault(Fault::new(FaultAction::Status(empty)).path("/referrers/"));
        env.attest_all(&release, &["github", "garnix"]);
        env.bed.registry.clear_faults();

        // Each of the 4 votes is only read by its tag, and the next tag of its slot is absent.
        let by_digest = format!("{}@{}", env.repository(), release.digest);
        meter.assert_cost(&env, &["verify", &by_digest], 14 + 6, 5);
    });
}

#[test]
fn verify_from_an_attached_pack() {
    with_meter(|meter| {
        for referrers in [true, false] {
            let env = start_bearer_env(referrers);
            let release = env.assemble_candidate("git-1", "hello");
            env.attest_all(&release, &["github", "garnix"]);
            let by_digest = format!("{}@{}", env.repository(), release.digest);
            env.quorate(&["pack", &by_digest, "--attach"]).exits(0);
            // The offline bundle is refused without a token. A token is fetched, and then the offline bundle.
            meter.assert_cost(&env, &["verify", &by_digest, "--votes-in", "offline-bundle"], 3, 3);
        }
    });
}

#[test]
fn promote_onto_another_release() {
    with_meter(|meter| {
        let env = start_bearer_env(true);
        env.set_rules(
            "[[image.tag]]\nname = \"f*\"\nrule = \"forward\"\n\n\
             [[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\n",
        );
        let release = |name: &str, sequence: &str| {
            let release = env.assemble_candidate(name, name);
            for builder in ["github", "garnix"] {
                for system in ["x86_64-linux", "aarch64-linux"] {
                    env.attest(&release, builder, system, &["--sequence", sequence]).exits(0);
                }
            }
            format!("{}@{}", env.repository(), release.digest)
        };
        let (first, second, third) = (release("git-1", "1"), release("git-2", "2"), release("git-3", "3"));
        env.quorate(&["promote", &first, "--tag", "f1,f2"]).exits(0);
        // The old release is judged once, although two tags name it. Each tag is read
        // once more before it is written.
        meter.assert_cost(&env, &["promote", &second, "--tag", "f1,v2"], 46, 10);
        env.quorate(&["promote", &second, "--tag", "f2"]).exits(0);
        meter.assert_cost(&env, &["promote", &third, "--tag", "f1,f2,v3"], 50, 10);
    });
}

#[test]
fn promote_without_the_referrers_api() {
    with_meter(|meter| {
        let env = start_bearer_env(false).with_any_version();
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let by_digest = format!("{}@{}", env.repository(), release.digest);
        // The referrers list is missing, so the tags of each builder and the shared tag are read, too.
        meter.assert_cost(&env, &["promote", &by_digest, "--tag", "latest,1.0.0,1.0"], 33 + 1 + 2 + 2, 10);
    });
}

#[test]
fn attest_and_inspect() {
    with_meter(|meter| {
        // The builder's own tags and older signatures are searched for at the same time as the referrers.
        // `inspect` also reads cosign's three tags, the referrers tag, and the tags of three builders.
        for (referrers, attest, list) in [(true, (12, 7), (6 + 4 + 3, 4)), (false, (20, 12), (12 + 3, 4))] {
            let env = start_bearer_env(referrers);
            let release = env.assemble_candidate("git-1", "hello");
            let image = &release.images[0];
            let by_digest = format!("{}@{}", env.repository(), image.manifest_digest);
            let arguments = [
                "attest",
                &by_digest,
                "--builder",
                "github",
                "--key",
                "github.key",
                "--platform",
                quorate_support::AMD64.1,
                "--config-digest",
                &image.config_digest,
                "--nar-hash",
                quorate_support::NAR_HASH,
                "--commit",
                quorate_support::COMMIT,
                "--sequence",
                "1",
                "--no-infer",
            ];
            meter.assert_cost(&env, &arguments, attest.0, attest.1);
            meter.assert_cost(&env, &["inspect", &by_digest], list.0, list.1);
        }
    });
}

#[test]
fn attest_in_a_merge_job() {
    with_meter(|meter| {
        for (referrers, requests, depth) in [(true, 25, 8), (false, 39, 13)] {
            let env = start_bearer_env(referrers);
            env.add_rules("agree = \"image\"");
            let release = env.assemble_candidate("git-1", "hello");
            std::fs::create_dir(env.path("digests")).unwrap();
            for (number, image) in release.images.iter().enumerate() {
                env.write(&format!("digests/{number}"), &image.manifest_digest);
            }

            let attest = ["attest", &release.reference, "--digests=digests", "--key=github.key"];
            let origin = ["--commit", quorate_support::COMMIT, "--sequence=1", "--no-infer"];
            meter.assert_cost(&env, &[&attest[..], &origin].concat(), requests, depth);

            let sent = env.bed.registry.requests();
            for digest in release.images.iter().flat_map(|one| [&one.manifest_digest, &one.config_digest]) {
                let downloads = sent.iter().filter(|request| {
                    request.status == Some(200)
                        && request.path.ends_with(digest)
                        && !request.path.contains("/referrers/")
                });
                assert_eq!(downloads.count(), 1, "{digest}");
            }
        }
    });
}

#[test]
fn release() {
    with_meter(|meter| {
        for (referrers, requests, depth) in [(true, 60, 14), (false, 78, 15)] {
            let env = start_bearer_env(referrers);
            if !referrers {
                // As on GHCR. A bare 404 would need confirmations.
                env.bed.registry.add_fault(Fault::manifest_unknown().path("/referrers/"));
            }
            let project = TaggedProject::in_env(env);

            // The second release also judges the one that `latest` leaves.
            for (git_tag, requests, depth) in
                [("v1.4.2", requests, depth), ("v1.4.3", requests + 18, depth + 1)]
            {
                let candidate = format!("git-{git_tag}");
                let build = project.build(git_tag, &candidate);
                project.env.quorate(&["assemble", &project.env.reference(&candidate)]).exits(0);
                project.vote(&build, "garnix", &candidate);

                let line = "quorate release --digests ../digests --key ../github.key --wait 1m";
                let job = project.job_command(&format!("refs/tags/{git_tag}"), line);
                meter.assert_cost_of(&project.env, job, requests, depth);
                assert_no_repeated_download(&project.env);
            }
        }
    });
}

#[track_caller]
fn assert_no_repeated_download(env: &TestEnv) {
    let mut paths = BTreeSet::new();
    for request in
        env.bed.registry.requests().iter().filter(|one| one.method == "GET" && one.status == Some(200))
    {
        let is_content = ["/manifests/sha256:", "/blobs/"].iter().any(|part| request.path.contains(part));
        assert!(!is_content || paths.insert(request.path.clone()), "{}", request.path);
    }
}
