//! The lists in `keep`, and the promise of `complete`.

use quorate_bed::image::{INDEX, MANIFEST};
use quorate_bed::{Fault, FaultAction, RegistryOptions, client};
use quorate_support::{AMD64, ARM64, TestEnv};
use serde_json::{Value, json};

use super::steps::{dissent, list_rows, list_votes, push_index_without_votes, put_json, run_status};

/// The entry of a repository, by the end of its name.
fn find_repository<'a>(report: &'a Value, path: &str) -> &'a Value {
    let mut repositories = report["repositories"].as_array().unwrap().iter();
    repositories.find(|status| status["repository"].as_str().unwrap().ends_with(path)).unwrap()
}

fn is_kept(repository: &Value, digest: &Value) -> bool {
    let mut rows = repository["releases"].as_array().unwrap().iter();
    rows.any(|row| row["keep"]["digests"].as_array().unwrap().contains(digest))
}

#[track_caller]
fn assert_incomplete(repository: &Value, reason: &str) {
    assert_eq!(repository["complete"], false);
    assert!(
        repository["incompleteBecause"].to_string().contains(reason),
        "{}",
        repository["incompleteBecause"]
    );
}

/// Lets the policy release to `acme/prod` too.
fn add_production(env: &TestEnv) -> String {
    let production = format!("{}/acme/prod", env.host());
    let rule = format!(
        "[[image]]\nrepository = \"{production}\"\nnames = [\"{}\"]\nplatforms = [\"linux/amd64\"]\nquorum = 1\n",
        env.repository()
    );
    env.add_rules(&rule);
    production
}

#[test]
fn the_kept_objects_cover_everything_that_a_release_wrote() {
    for referrers in [true, false] {
        let env =
            TestEnv::new(RegistryOptions { referrers, ..RegistryOptions::default() }).with_any_version();
        let release = env.approved_candidate("git-1", "1");
        env.promote(&release, &["--tag", "1.0.0"]).exits(0);
        env.quorate(&["pack", &release.reference, "--attach"]).exits(0);

        let report = run_status(&env, 0, &[]);
        let keep = &list_rows(&report)[0]["keep"];
        let has = |list: &str, name: &str| keep[list].as_array().unwrap().contains(&json!(name));
        let writes = env.bed.registry.writes();
        let names: Vec<_> =
            writes.iter().filter_map(|write| Some(write.path.split_once("/manifests/")?.1)).collect();
        assert!(names.len() > 8);
        for name in names {
            assert!(has("digests", &env.tag_digest(name).unwrap()), "{name}: {keep}");
            assert!(name.starts_with("sha256:") || has("tags", name), "{name}: {keep}");
        }
    }
}

#[test]
fn attachments_of_attachments_and_the_images_of_other_tools_are_kept() {
    let env = TestEnv::start().with_one_platform();
    let release = env.release_version("1.0.0", "10");
    let image: Value = serde_json::from_slice(&release.images[0].manifest).unwrap();
    let attach = |kind: &str, subject: &Value| {
        let mut artifact = image.clone();
        (artifact["artifactType"], artifact["subject"]) = (kind.into(), subject.clone());
        put_json(&env, "", &artifact)
    };
    let size = release.images[0].manifest.len();
    let subject = json!({"mediaType": MANIFEST, "digest": release.images[0].manifest_digest, "size": size});
    let sbom = attach("application/spdx+json", &subject);
    let signature = attach("application/vnd.cncf.notary.signature", &sbom);

    let wrap = |tag, child: &Value| {
        put_json(
            &env,
            tag,
            &json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": [child], "annotations": null}),
        )
    };
    let mut old = image.clone();
    old["annotations"] = json!({"org.acme.old": "yes"});
    let old = put_json(&env, "", &old);
    let inner = wrap("", &old);
    wrap("0.9.0", &inner);
    let unassembled = json!({"digest": env.push("git-20-amd64", "amd64", "next").manifest_digest});

    let report = run_status(&env, 0, &["--all"]);
    assert_eq!(report["complete"], true);
    for kept in [sbom, signature, old, inner, unassembled] {
        assert!(is_kept(&report["repositories"][0], &kept["digest"]), "{kept}");
    }
}

#[test]
fn the_origin_keeps_the_dissent_about_a_copy() {
    let env = TestEnv::start().with_one_platform();
    let production = add_production(&env);
    let copied = env.approved_version("1.0.0", "10");
    env.promote(&copied, &["--to", &production]).exits(0);
    dissent(&env, &copied, "1.0.0", "10");
    env.move_tag_by_hand("git-10", &env.approved_version("1.1.0", "20").digest);
    env.push("git-10-amd64", "amd64", "git-20");

    let report = run_status(&env, 0, &["--all"]);
    assert_eq!(report["complete"], true);
    let votes = list_votes(&env, &copied);
    assert_eq!(votes.len(), 3);
    assert!(votes.iter().all(|vote| is_kept(find_repository(&report, "acme/app"), &json!(vote))));

    let only_origin = run_status(&env, 0, &["--all", &env.repository()]);
    assert_incomplete(&only_origin["repositories"][0], &production);
}

#[test]
fn the_origin_keeps_the_dissent_about_the_copy_of_one_platform() {
    let env = TestEnv::start().with_one_platform();
    add_production(&env);
    let copied = env.approved_version("1.0.0", "10");
    copied.images[0].push(&env.host(), "acme/prod", "git-10-amd64").unwrap();
    dissent(&env, &copied, "1.0.0", "10");
    env.move_tag_by_hand("git-10", &env.approved_version("1.1.0", "20").digest);
    env.push("git-10-amd64", "amd64", "git-20");

    let report = run_status(&env, 0, &["--all"]);
    assert_eq!(report["complete"], true);
    let votes = list_votes(&env, &copied);
    assert_eq!(votes.len(), 3);
    assert!(votes.iter().all(|vote| is_kept(find_repository(&report, "acme/app"), &json!(vote))));
}

#[test]
fn an_origin_that_is_too_slow_for_a_verdict_leaves_no_gap() {
    let env = TestEnv::start().with_one_platform();
    let production = add_production(&env);
    let copied = env.approved_version("1.0.0", "10");
    env.promote(&copied, &["--to", &production]).exits(0);
    dissent(&env, &copied, "1.0.0", "10");
    let votes = list_votes(&env, &copied);

    let referrers = format!("acme/app/referrers/{}", copied.images[0].manifest_digest);
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path(&referrers).times(1));
    let report = run_status(&env, 0, &["--all", &production]);

    assert_eq!(report["complete"], true, "{report:#}");
    assert_eq!(votes.len(), 3);
    assert!(votes.iter().all(|vote| is_kept(&report["repositories"][0], &json!(vote))));
}

#[test]
fn votes_in_another_repository_are_kept_or_named_as_a_gap() {
    let env = TestEnv::start();
    let votes = format!("{}/acme/votes", env.host());
    let release = env.assemble_candidate("git-1", "hello");
    for builder in ["github", "garnix"] {
        env.attest_platforms(&release, builder, &["--votes-to", &votes]).exits(0);
    }

    let path = format!("/v2/acme/votes/referrers/{}", release.images[0].manifest_digest);
    let list: Value = serde_json::from_slice(&client::get(&env.host(), &path, None).unwrap().body).unwrap();
    let report = run_status(&env, 0, &["--all", "--votes-from", &votes]);
    assert_eq!(report["complete"], true);
    assert!(is_kept(&report["repositories"][0], &list["manifests"][1]["digest"]));

    env.bed.registry.add_fault(Fault::status(403).path("acme/votes/tags/list"));
    assert_incomplete(&run_status(&env, 0, &["--all", "--votes-from", &votes])["repositories"][0], &votes);
}

#[test]
fn earlier_releases_without_a_tag_make_the_list_incomplete() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let production = add_production(&env);
    for sequence in ["10", "20"] {
        let build = env.candidate_with_one_vote("refs/heads/main", sequence);
        env.promote(&build, &[]).exits(0);
        env.promote(&build, &["--to", &production]).exits(0);
    }

    let report = run_status(&env, 0, &["--all", &production]);
    assert_incomplete(&report["repositories"][0], "the earlier releases under `latest`");
}

#[test]
fn the_tags_of_votes_show_an_index_that_has_lost_its_tag() {
    let env = TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() });
    let first = env.approved_candidate("git-1", "1");
    assert_eq!(run_status(&env, 0, &["--all"])["complete"], true);

    push_index_without_votes(&env, "next");
    env.move_tag_by_hand("git-1", "next");
    for (architecture, _) in [AMD64, ARM64] {
        env.push(&format!("git-1-{architecture}"), architecture, "another build");
    }
    let lowest = first.images.iter().map(|image| &image.manifest_digest).min().unwrap();
    assert_incomplete(&run_status(&env, 0, &["--all"])["repositories"][0], lowest);
}
