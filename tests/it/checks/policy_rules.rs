//! Policy rules with real votes: waivers, revocation, time limits and tags.

use std::fs;
use std::process::Stdio;

use quorate_bed::{Fault, image};
use quorate_support::waiting::wait_for_message;
use quorate_support::{AMD64, ARM64, NAR_HASH, OTHER_NAR_HASH, TestEnv, describe_cell};
use serde_json::{Value, json};

const LINUX_AMD64: &str = "linux/amd64";

fn verify(env: &TestEnv, image: &str, code: i32) -> Value {
    env.quorate(&["verify", image, "-o", "json"]).exits(code).json()
}

#[test]
fn a_dissent_is_waived_by_the_digest_that_verify_prints() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let other = format!("sha256:{}", "1".repeat(64));
    env.attest_as(&release.reference, "basement", AMD64.1, &other, &["--record-dissent"]).exits(0);
    let promote = ["promote", &release.reference, "--tag", "latest", "-o", "json"];

    let writes = env.bed.registry.writes().len();
    let refused = env.quorate(&promote).exits(1).json();
    assert_eq!(describe_cell(&refused, LINUX_AMD64, "basement"), "dissent signed-dissent");
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    let row =
        refused["platforms"].as_array().unwrap().iter().find(|row| row["platform"] == LINUX_AMD64).unwrap();
    let statement = row["cells"][2]["statements"][0].as_str().unwrap();
    let text = env.quorate(&["verify", &release.reference]).exits(1);
    assert!(text.stdout.contains(&format!("\n  {statement}\n")), "{}", text.stdout);

    let waiver = |statement: &str, until: &str| {
        format!("[[waive]]\nstatement = \"{statement}\"\nreason = \"a broken disk\"\nuntil = {until}\n")
    };
    env.reset_policy();
    env.append_to_policy(&waiver(&other, "2100-01-01T00:00:00Z"));
    assert_eq!(verify(&env, &release.reference, 1)["verdict"], "dissent", "of another statement");
    env.reset_policy();
    env.append_to_policy(&waiver(statement, "2020-01-01T00:00:00Z"));
    assert_eq!(verify(&env, &release.reference, 1)["verdict"], "dissent", "the waiver is over");
    let list_rules = || env.quorate(&["policy", "check"]).exits(0).stdout;
    assert!(list_rules().contains("\nwaiver expired on 2020"));

    env.reset_policy();
    env.append_to_policy(&waiver(statement, "2100-01-01T00:00:00Z"));
    assert!(list_rules().contains("\nwaived until 2100"));
    let moved = env.quorate(&promote).exits(0).json();
    assert_eq!(describe_cell(&moved, LINUX_AMD64, "basement"), "waived waived");
    assert_eq!(moved["waived"][0]["statement"], statement);
    assert_eq!(env.tag_digest("latest"), Some(release.digest.clone()));
    let text = env.quorate(&["verify", &release.reference]).exits(0);
    assert!(
        text.stdout.contains(&format!("waived {}… of basement: until 2100", &statement[..19])),
        "{}",
        text.stdout
    );
    assert!(text.stdout.contains("a broken disk"), "{}", text.stdout);
}

#[test]
fn revocation_and_rules_on_time_hold_against_real_timestamps() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let (past, future) = ("2020-01-01T00:00:00Z", "2100-01-01T00:00:00Z");
    let from = |moment: &str| format!("revoked = {{ from = {moment} }}");
    for (rule, lines, told) in [
        ("", String::new(), "counted"),
        ("", from(past), "rejected key-revoked"),
        ("", from(future), "counted"),
        ("", "revoked = \"compromised\"".to_owned(), "rejected key-compromised"),
        ("", "systems = [\"x86_64-linux\", \"aarch64-linux\"]".to_owned(), "counted"),
        (&format!("epoch = {past}"), String::new(), "counted"),
        (&format!("epoch = {future}"), String::new(), "rejected before-epoch"),
        ("min_sequence = 1763700000", String::new(), "counted"),
        ("min_sequence = 1763700001", String::new(), "rejected sequence-too-low"),
        ("max_age = \"1h\"\nverify_max_age = \"1h\"", String::new(), "counted"),
        ("refs = [\"refs/heads/main\"]", String::new(), "rejected ref-not-allowed"),
        ("required_fields = [\"builtAt\"]", String::new(), "rejected field-missing"),
    ] {
        env.set_rules(rule);
        env.add_builder_fields("garnix", &lines);
        let met = told == "counted";
        let document = verify(&env, &release.reference, i32::from(!met));
        assert_eq!(document["verdict"], if met { "met" } else { "short" }, "{rule} {lines}");
        assert_eq!(describe_cell(&document, LINUX_AMD64, "garnix"), told, "{rule} {lines}");
        let writes = env.bed.registry.writes().len();
        env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(i32::from(!met));
        assert!(met || env.bed.registry.writes().len() == writes, "{rule} {lines}: nothing is written");
    }
}

#[test]
fn old_votes_still_approve_running_images_and_let_tags_move() {
    let env = TestEnv::start();
    let old = env.assemble_candidate("git-1", "one");
    env.bed.tsa.set_time(Some(std::time::SystemTime::now() - std::time::Duration::from_secs(60)));
    env.attest_all(&old, &["github", "garnix"]);
    env.bed.tsa.set_time(None);
    env.quorate(&["promote", &old.reference, "--tag", "latest"]).exits(0);
    let new = env.assemble_candidate("git-2", "two");
    let later = ["--commit", quorate_support::OTHER_COMMIT, "--sequence", "1763700001"];
    for builder in ["github", "garnix"] {
        for system in [quorate_support::AMD64.1, quorate_support::ARM64.1] {
            env.attest(&new, builder, system, &later).exits(0);
        }
    }
    env.set_rules("max_age = \"5s\"");
    let refused = env.quorate(&["promote", &old.reference, "--tag", "1.0.0", "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&refused, LINUX_AMD64, "garnix"), "rejected too-old");
    assert_eq!(env.tag_digest("1.0.0"), None);
    assert_eq!(verify(&env, &old.reference, 0)["verdict"], "met");

    env.set_rules("max_age = \"10m\"\nmin_sequence = 1763700001");
    env.quorate(&["promote", &new.reference, "--tag", "latest"]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(new.digest));
}

#[test]
fn staging_needs_fewer_votes_and_no_option_lowers_a_quorum() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let rule = |tag: &str, environment: &str| {
        format!("\n[[image.tag]]\nname = \"{tag}\"\nrule = \"forward\"\nenvironment = \"{environment}\"\n")
    };
    let rules = [rule("staging", "staging"), rule("latest", "production")].concat();
    env.edit_policy("quorum = 2\n", "environments = { staging = 1, production = 2 }\n");
    env.add_rules(&rules);

    let promote =
        |more: &[&str]| env.quorate(&[&["promote", &release.reference, "-o", "json"], more].concat());
    let writes = env.bed.registry.writes().len();
    let both = promote(&["--tag", "staging", "--tag", "latest"]).exits(1).json();
    assert_eq!((&both["verdict"], &both["environment"]), (&"short".into(), &"production".into()));
    promote(&["--tag", "latest", "--environment", "staging"]).exits(2).fails_with("never lower it");
    promote(&["--tag", "latest", "--quorum", "1"]).exits(2).fails_with("lower than the policy's 2");
    let raised = promote(&["--tag", "staging", "--environment", "production"]).exits(1).json();
    assert_eq!((&raised["verdict"], &raised["environment"]), (&"short".into(), &"production".into()));
    promote(&["--tag", "staging", "--environment", "moon"])
        .exits(2)
        .fails_with("use one of: production, staging");
    env.quorate(&["verify", &release.reference, "--environment", "staging"])
        .exits(2)
        .fails_with("never lower it");
    assert_eq!(verify(&env, &release.reference, 1)["environment"], "production");
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");

    let staged = promote(&["--tag", "staging"]).exits(0).json();
    assert_eq!(staged["environment"], "staging");
    assert_eq!((env.tag_digest("staging"), env.tag_digest("latest")), (Some(release.digest.clone()), None));
    env.attest_all(&release, &["garnix"]);
    promote(&["--tag", "staging", "--tag", "latest"]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest.clone()));
    assert_eq!(verify(&env, &release.reference, 0)["verdict"], "met");

    // If both environments need the same quorum, a tag still reports its own environment.
    let alike = env.read_policy().replace("staging = 1", "staging = 2");
    env.write_policy(alike);
    let same = promote(&["--tag", "latest", "--environment", "staging"]).exits(0).json();
    assert_eq!(same["environment"], "production");
}

#[test]
fn weak_spots_are_shown_and_refused_only_with_strict() {
    let env = TestEnv::start();
    let weak = |code: i32, more: &[&str]| -> Vec<String> {
        let arguments = [&["policy", "check", "quorate.toml", "-o", "json"], more].concat();
        let document = env.quorate(&arguments).exits(code).json();
        let spots = document["images"][0]["weak"].as_array().unwrap().clone();
        spots.iter().map(|spot| spot["code"].as_str().unwrap().to_owned()).collect()
    };
    let sources = "sources = [\"git+https://github.com/acme/app\"]";
    assert_eq!(weak(0, &[]), ["no-sources"]);
    assert_eq!(weak(1, &["--strict"]), ["no-sources"]);
    env.set_rules(sources);
    assert_eq!(weak(0, &["--strict"]), Vec::<String>::new());
    let shows_any_ref = || env.quorate(&["policy", "check", "quorate.toml"]).stdout.contains("set `refs`");
    assert!(shows_any_ref());
    let refs = "refs = [\"refs/tags/v*\"]";
    let latest = format!("{sources}\ntag = [{{ name = \"latest\", rule = \"newest\", {refs} }}]");
    env.set_rules(&latest);
    assert_eq!(weak(1, &["--strict"]), ["any-branch"]);
    env.set_rules(&format!("{latest}\n{refs}"));
    assert_eq!(weak(0, &["--strict"]), Vec::<String>::new());
    assert!(!shows_any_ref());

    let one = env.policy_text(1).replace("operator = ", "jurisdiction = \"CH\"\noperator = ");
    env.write_policy(one);
    assert_eq!(weak(0, &[]), ["quorum-below-two", "no-sources", "one-domain"]);
    let alone = env.policy_text(1).replace("\"Garnix\"", "\"Acme\"").replace("\"GitHub\"", "\"Acme\"");
    env.write_policy(alone);
    assert_eq!(weak(0, &[]), ["quorum-below-two", "one-voice", "no-sources"]);
    env.write_policy(env.policy_text(2).replace("\"Garnix\"", "\"Github\""));
    assert_eq!(weak(0, &[]), ["no-sources", "alike"]);
    let staged = "environments = { staging = 2, production = 3 }\nverify = \"staging\"\n";
    env.write_policy(env.policy_text(2).replace("quorum = 2\n", staged));
    assert_eq!(weak(0, &[]), ["verify-below-strictest", "no-sources"]);

    // One operator with two spellings of its name.
    let spelled = env.policy_text(2).replace("\"Garnix\"", "\"git-hub\"");
    env.write_policy(&spelled);
    assert_eq!(weak(0, &[]), ["no-sources", "alike"]);
    for same in ["GitНub", "ＧitHub"] {
        env.write_policy(env.policy_text(2).replace("\"Garnix\"", &format!("\"{same}\"")));
        assert_eq!(weak(0, &[]), ["no-sources", "alike"], "{same} is written with a letter of another kind");
    }
    env.write_policy(&spelled);
    let says = "! alike: \"GitHub\" and \"git-hub\" count as two operators; check that they are not the same";
    let shown = env.quorate(&["policy", "check", "quorate.toml"]).stdout;
    assert!(shown.replace("\n    ", " ").contains(says), "{shown}");
    let laws = |one: &str, other: &str| {
        let text = env.policy_text(2).replace("operator = ", "jurisdiction = \"CH\"\noperator = ");
        text.replacen("\"CH\"", one, 1).replacen("\"CH\"", other, 1)
    };
    env.write_policy(laws("\"US\"", "\"us\""));
    assert_eq!(weak(0, &[]), ["no-sources"], "nothing is counted by it");
    let by_law = |text: String| text.replace("quorum = 2\n", "quorum = 2\ndistinct_by = \"jurisdiction\"\n");
    env.write_policy(by_law(laws("\"US\"", "\"us\"")));
    assert_eq!(weak(0, &[]), ["no-sources", "alike"]);
    env.write_policy(by_law(laws("\"US\"", "\"DE\"")));
    assert_eq!(weak(0, &[]), ["no-sources"]);

    // Two workflows of one repository.
    let workflows = |repository: &str, operator: &str| {
        let job = |repository: &str, workflow: &str| {
            format!(
                "issuer = \"https://token.actions.githubusercontent.com\"\n\
                 san = \"https://github.com/{repository}/.github/workflows/{workflow}.yml@refs/heads/main\"\n\
                 require = {{ source_repository_owner_identifier = \"200200\" }}\n"
            )
        };
        let text = env.policy_text(2).replace("\"Garnix\"", operator);
        text.replace("key = \"github.key.pub\"\n", &job("acme/app", "build"))
            .replace("key = \"garnix.key.pub\"\n", &job(repository, "again"))
    };
    env.write_policy(workflows("acme/app", "\"Garnix\""));
    assert_eq!(weak(0, &[]), ["no-sources", "one-repository"]);
    for (repository, operator) in [("acme/rebuilds", "\"Garnix\""), ("acme/app", "\"GitHub\"")] {
        env.write_policy(workflows(repository, operator));
        assert_eq!(weak(0, &[]), ["no-sources"], "{repository} {operator}");
    }

    env.write_policy(env.policy_text(4));
    let refused = env.quorate(&["policy", "check", "quorate.toml"]).exits(2);
    let line = env.policy_text(4).lines().position(|line| line == "quorum = 4").unwrap() + 1;
    refused.fails_with(&format!("line {line}: [[image]]"));
    env.reset_policy();
    let (ours, other) = (env.repository(), format!("{}/acme/other", env.host()));
    env.quorate(&["policy", "check", "quorate.toml", "--image", &ours]).exits(0);
    env.quorate(&["policy", "check", "quorate.toml", "--image", &other]).exits(1).fails_with("no-rule");
}

#[test]
fn an_image_of_an_index_is_judged_by_its_digest_if_the_policy_allows_it() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let alone = format!("{}@{}", env.repository(), release.images[0].manifest_digest);

    env.bed.registry.clear_requests();
    let run = env.quorate(&["verify", &alone, "-o", "json"]).exits(1).fails_with("not-an-index");
    let refused = run.json();
    assert_eq!(
        (&refused["verdict"], &refused["refusals"][0]["reason"]),
        (&"refused".into(), &"not-an-index".into())
    );
    let asked = env.bed.registry.requests();
    assert!(
        asked.iter().all(|request| !request.path.contains("referrers")),
        "no evidence was fetched: {asked:?}"
    );

    env.set_rules("single = true");
    let met = verify(&env, &alone, 0);
    assert_eq!((&met["verdict"], &met["notes"][0]["code"]), (&"met".into(), &"single".into()));
    let rows = met["platforms"].as_array().unwrap();
    assert_eq!((rows.len(), &rows[0]["platform"]), (1, &LINUX_AMD64.into()));
    assert_eq!(
        (
            describe_cell(&met, LINUX_AMD64, "github").as_str(),
            describe_cell(&met, LINUX_AMD64, "basement").as_str()
        ),
        ("counted", "missing")
    );
    // The index still needs both platforms.
    assert_eq!(verify(&env, &release.reference, 0)["platforms"].as_array().unwrap().len(), 2);
    let absent = env.quorate(&["verify", &alone, "--platform", "linux/arm64", "-o", "json"]).exits(1).json();
    assert_eq!(absent["refusals"][0]["reason"], "platform-missing");

    // An offline bundle of the image has the same verdict.
    env.quorate(&["pack", &alone, "--out", "alone.json"]).exits(0);
    let packed =
        env.quorate(&["verify", &alone, "--offline-bundle", "alone.json", "-o", "json"]).exits(0).json();
    assert_eq!(packed["platforms"], met["platforms"]);
    let tree = env.quorate(&["inspect", &alone]).exits(0).stdout;
    assert!(tree.contains("signed vote of github, "), "{tree}");

    // One of two platforms is not a release.
    let writes = env.bed.registry.writes().len();
    let refused = env.quorate(&["promote", &alone, "--tag", "latest", "-o", "json"]).exits(1).json();
    assert_eq!(refused["refusals"][0]["reason"], "platform-missing");
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");

    let other = quorate_support::build_image("amd64", "something else").config_digest;
    env.attest_as(&alone, "basement", AMD64.1, &other, &["--record-dissent"]).exits(0);
    assert_eq!(describe_cell(&verify(&env, &alone, 1), LINUX_AMD64, "basement"), "dissent signed-dissent");
}

#[test]
fn tags_can_name_a_single_image_without_an_index() {
    let env = TestEnv::start().with_any_version();
    let image = env.push("git-1", "amd64", "hello");
    let (reference, digest) = (env.reference("git-1"), image.manifest_digest.clone());
    env.write_policy(
        env.policy_text(2)
            .replace(", \"linux/arm64\"]", "]")
            .replace("quorum = 2\n", "quorum = 2\nsingle = true\n"),
    );
    let promote = ["promote", &reference, "--tag", "latest", "--tag", "1.0.0", "-o", "json"];
    let attest =
        |builder: &str| env.attest_as(&reference, builder, AMD64.1, &image.config_digest, &[]).exits(0);
    attest("github");
    let writes = env.bed.registry.writes().len();
    assert_eq!(env.quorate(&promote).exits(1).json()["verdict"], "short");
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    attest("garnix");
    let moved = env.quorate(&promote).exits(0).json();
    assert_eq!((&moved["outcome"], &moved["image"]["digest"]), (&"moved".into(), &digest.clone().into()));
    for tag in ["latest", "1.0.0"] {
        assert_eq!(env.tag_digest(tag), Some(digest.clone()));
    }
    assert_eq!(env.quorate(&promote).exits(0).json()["outcome"], "unchanged");
    assert_eq!(verify(&env, &env.reference("latest"), 0)["tag"], "latest");
}

#[test]
fn missing_builders_that_must_vote_are_named() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    env.set_rules("hear_all = true");
    let says = "the policy requires a vote from every builder on each platform: basement";
    env.quorate(&["verify", &release.reference]).exits(1).fails_with(says);
    let writes = env.bed.registry.writes().len();
    let promote = ["promote", &release.reference, "--tag", "latest", "--wait", "10m"];
    let waits_with = |message: &str| {
        let mut waiting = env.command(&promote).stderr(Stdio::piped()).spawn().unwrap();
        wait_for_message(&mut waiting, &format!("waiting: {message}"));
        waiting.kill().unwrap();
        waiting.wait().unwrap();
    };
    waits_with(says);
    env.quorate(&promote[..4]).exits(1).fails_with(says);
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    // A vote on another build does not count here.
    for (_, system) in [AMD64, quorate_support::ARM64] {
        env.attest(&release, "basement", system, &["--commit", quorate_support::OTHER_COMMIT]).exits(0);
    }
    waits_with("the policy requires a vote from every builder");
    env.quorate(&promote[..4]).exits(1);
    env.attest_all(&release, &["basement"]);
    let run = env.quorate(&promote).exits(0);
    assert!(!run.stderr.contains("waiting"), "{}", run.stdout);
}

#[test]
fn a_withheld_dissent_is_reported() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let other = &quorate_support::build_image("amd64", "something else").config_digest;
    let more = ["--record-dissent", "-o", "json"];
    let dissent = env.attest_as(&release.reference, "basement", AMD64.1, other, &more).exits(0).json();
    let carrier = dissent["attached"]["manifest"].as_str().unwrap();
    env.quorate(&["verify", &release.reference]).exits(1).fails_with("a builder dissents (basement)");

    env.bed.registry.add_fault(Fault::status(404).path(&format!("/manifests/{carrier}")));
    let hidden = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    let ignored = &hidden["ignored"][0];
    assert_eq!((&ignored["bundle"], &ignored["reason"]), (&carrier.into(), &"bundle-withheld".into()));
    assert_eq!(ignored["detail"], "the registry lists a dissent, but does not return it");
    // With `hear_all`, it is unknown whether every builder was heard.
    env.set_rules("hear_all = true");
    env.quorate(&["verify", &release.reference]).exits(3).fails_with("bundle-withheld");
    let pack = env.path("pack.json");
    let packed = env.quorate(&["pack", &release.reference, "--out", pack.to_str().unwrap()]);
    packed.exits(3).fails_with("bundle-withheld");
    assert!(!pack.exists());
}

#[test]
fn a_platform_is_required_from_a_sequence_on() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let since = |sequence: u64| {
        let rule = format!("since = {{ \"linux/riscv64\" = {sequence} }}");
        env.set_rules(&rule);
    };
    since(1_763_700_001);
    assert_eq!(verify(&env, &release.reference, 0)["verdict"], "met");
    since(1_763_700_000);
    let refused = verify(&env, &release.reference, 1);
    assert_eq!(refused["refusals"][0]["reason"], "platform-missing");
    let detail = refused["refusals"][0]["detail"].as_str().unwrap();
    assert!(detail.contains("from the sequence 1763700000 on"), "{detail}");

    // One vote does not determine the release. The missing platform is reported anyway.
    let young = env.assemble_candidate("git-2", "other");
    env.attest_all(&young, &["github"]);
    assert_eq!(verify(&env, &young.reference, 1)["verdict"], "short");
    let shown = env.quorate(&["verify", &young.reference]).exits(1);
    shown
        .fails_with("lacks a platform that this release must have: linux/riscv64")
        .fails_with("more votes do not help");
}

#[test]
fn a_tag_moves_only_to_releases_of_its_refs() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let tags = "[[image.tag]]\nname = \"latest\"\nrule = \"forward\"\nrefs = [\"refs/tags/v*\"]\n\
                [[image.tag]]\nname = \"v1\"\nrule = \"forward\"\nversions = \"^1\"\n\
                [[image.tag]]\nname = \"edge\"\nrule = \"forward\"\n";
    env.set_rules(tags);
    let attest = |git_ref: &str| {
        for builder in ["github", "garnix"] {
            for (_, system) in [AMD64, quorate_support::ARM64] {
                env.attest(&release, builder, system, &["--ref", git_ref]).exits(0);
            }
        }
    };
    let promote = |tag: &str, code: i32| {
        let run =
            env.quorate(&["promote", &release.reference, "--tag", tag, "--allow-rollback", "-o", "json"]);
        let run = run.exits(code);
        assert_eq!(
            code == 1,
            run.stderr.contains("hint: use a release that the tag accepts"),
            "{}",
            run.stderr
        );
        run.json()
    };
    attest("refs/heads/main");
    let writes = env.bed.registry.writes().len();
    for tag in ["latest", "v1"] {
        let refused = promote(tag, 1);
        assert_eq!((&refused["verdict"], &refused["outcome"]), (&"met".into(), &"refused".into()));
        assert_eq!(refused["tags"][0]["reason"], "tag-feed");
    }
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    assert_eq!(promote("edge", 0)["outcome"], "moved");
    attest("refs/tags/v2.0.0");
    assert_eq!(promote("latest", 0)["outcome"], "moved");
    assert_eq!(promote("v1", 1)["tags"][0]["reason"], "tag-feed");
    attest("refs/tags/v1.0.0");
    assert_eq!(promote("v1", 0)["outcome"], "moved");

    let check = env.quorate(&["policy", "check", "quorate.toml"]).exits(0).stdout;
    let words = check.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("latest: forward from refs/tags/v*; v1: forward from git tags of"), "{check}");
    let check = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let rules = check["images"][0]["tags"].as_array().unwrap();
    let rule = |tags: &str| rules.iter().find(|rule| rule["tags"] == tags).unwrap();
    assert_eq!(
        (&rule("latest")["refs"], &rule("latest")["versions"]),
        (&json!(["refs/tags/v*"]), &Value::Null)
    );
    assert_eq!((&rule("v1")["refs"], &rule("v1")["versions"]), (&json!([]), &json!("^1")));
}

#[test]
fn a_table_instead_of_a_list_is_explained() {
    let env = TestEnv::start();
    let policy = env.read_policy();
    for (right, wrong, hint) in [
        ("[[image]]", "[image]", "two brackets: `[[image]]`"),
        ("quorum = 2", "quorum = \"2\"", "without quotes"),
        ("key = \"github.key.pub\"", "keys = [\"github.key.pub\"]", "`keys = [{ key = "),
    ] {
        env.write("wrong.toml", policy.replace(right, wrong));
        env.quorate(&["policy", "check", "wrong.toml"]).exits(2).fails_with(hint);
    }
}

#[test]
fn policy_check_shows_the_requirements_of_a_rule() {
    let env = TestEnv::start();
    let image = || {
        env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json()["images"][0].clone()
    };
    let plain = image();
    assert_eq!((&plain["since"], &plain["single"]), (&json!({}), &json!(false)));
    assert_eq!((&plain["types"], &plain["requiredFields"]), (&json!([]), &json!([])));
    let slsa = "https://slsa.dev/provenance/v1";
    let rule =
        format!("single = true\ntypes = [\"{slsa}\"]\nunbound = true\nrequired_fields = [\"invocation\"]");
    env.set_rules(&rule);
    let image_of_types = image();
    assert_eq!(image_of_types["types"], json!([{ "type": slsa, "unbound": true }]));
    assert_eq!(image_of_types["requiredFields"], json!(["invocation"]));
    assert_eq!(image_of_types["single"], true);
    env.set_rules("since = { \"linux/riscv64\" = 7 }");
    assert_eq!(image()["since"], json!({ "linux/riscv64": 7 }));
}

#[test]
fn attest_can_state_every_field_that_a_policy_may_require() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix", "basement"]);
    env.write("flake.lock", "{}");
    env.write("closure.json", "[]");
    let besides = [
        ("builtAt", "--built-at", "2026-01-02T03:04:05Z"),
        ("flakeLockHash", "--flake-lock", "flake.lock"),
        ("closureManifest", "--closure-manifest", "x86_64-linux=closure.json"),
        ("substituters", "--substituters", "https://cache.nixos.org https://acme.cachix.org"),
        ("invocation", "--invocation", "https://ci.example/4711"),
    ];
    let platform = ["--platform", LINUX_AMD64];
    let told = |code: i32| {
        let run = env.quorate(&[&["verify", &release.reference, "-o", "json"], &platform[..]].concat());
        describe_cell(&run.exits(code).json(), LINUX_AMD64, "garnix")
    };
    for (field, _, _) in besides {
        env.set_rules(&format!("required_fields = [\"{field}\"]"));
        assert_eq!(told(1), "rejected field-missing", "{field}");
    }

    let all: Vec<&str> = besides.iter().flat_map(|(_, option, value)| [*option, *value]).collect();
    let attest = |more: &[&str]| env.attest(&release, "garnix", AMD64.1, &[&all[..], more].concat()).exits(0);
    attest(&["--vote-out", "bundle.json"]);
    env.attest(&release, "github", AMD64.1, &all).exits(0);
    let names: Vec<_> = besides.iter().map(|(field, _, _)| format!("\"{field}\"")).collect();
    env.set_rules(&format!("required_fields = [{}]", names.join(", ")));
    assert_eq!(told(0), "counted");

    let bundle =
        quorate_verify::attestation::Bundle::parse(&fs::read(env.path("bundle.json")).unwrap()).unwrap();
    let output = bundle.statement().build.to_predicate().unwrap();
    assert_eq!(output["builtAt"], "2026-01-02T03:04:05Z");
    assert_eq!(output["flakeLockHash"], image::digest(b"{}"));
    assert_eq!(output["closureManifest"], image::digest(b"[]"));
    assert_eq!(output["substituters"], json!(["https://cache.nixos.org", "https://acme.cachix.org"]));
    assert_eq!(output["invocation"], "https://ci.example/4711");

    // The next run has an equal statement and signs nothing. With another lock file, the statement differs.
    let outcome = |all: &[&str]| {
        let run = env.attest(&release, "garnix", AMD64.1, &[all, &["-o", "json"]].concat());
        run.exits(0).json()["outcome"].clone()
    };
    let mut next = all.clone();
    (next[1], next[9]) = ("2026-01-03T00:00:00Z", "https://ci.example/4712");
    let writes = env.bed.registry.writes().len();
    assert_eq!(outcome(&next), "already");
    assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    env.write("flake.lock", "{ }");
    assert_eq!(outcome(&next), "attested");
    assert_eq!(told(0), "counted", "no equivocation: the content is the same");

    let bad =
        |option: &str, value: &str| env.attest(&release, "basement", AMD64.1, &[option, value]).exits(2);
    bad("--invocation", "").fails_with("`invocation` is empty");
    bad("--flake-lock", "absent.lock").fails_with("absent.lock");
    bad("--built-at", "yesterday").fails_with("--built-at");
}

#[test]
fn one_command_adds_a_builder() {
    let env = TestEnv::start();
    env.quorate(&["key", "generate", "attic.key"]).exits(0);
    let add =
        ["policy", "add-builder", "attic", "--operator", "Next \"door\"", "--public-key", "attic.key.pub"];
    let run = env.quorate(&add).exits(0);
    assert!(run.stderr.contains("4 operators can vote"), "{}", run.stderr);
    assert!(!run.stderr.contains("hear_all"), "{}", run.stderr);
    env.set_rules("hear_all = true");
    assert_eq!(env.quorate(&add).exits(0).notes("warning: the policy has `hear_all`").stdout, run.stdout);

    env.write_policy(env.policy_text(4) + &run.stdout);
    let policy = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    assert_eq!(policy["builders"][3]["operator"], "Next \"door\"");
    // A builder that the policy would refuse is not printed.
    let again = env.quorate(&add.map(|word| if word == "attic" { "loft" } else { word })).exits(2);
    assert_eq!(again.fails_with("nothing was changed").stdout, "");
}

#[test]
fn if_only_the_image_counts_its_packaging_is_no_dissent() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let attest = |builder, hash: &str, system| env.attest(&release, builder, system, &["--nar-hash", hash]);
    for (_, system) in [AMD64, ARM64] {
        attest("github", NAR_HASH, system).exits(0);
        env.attest(&release, "garnix", system, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    }
    assert_eq!(verify(&env, &release.reference, 1)["verdict"], "dissent");
    // A second packaging is a contradiction or, if only the image counts, an equal vote.
    attest("github", OTHER_NAR_HASH, AMD64.1).exits(1).fails_with("equivocation");
    env.set_rules("agree = \"image\"");
    assert_eq!(verify(&env, &release.reference, 0)["verdict"], "met");
    let again = env.attest(&release, "github", AMD64.1, &["--nar-hash", OTHER_NAR_HASH, "-o", "json"]);
    assert_eq!(again.exits(0).json()["outcome"], "already");
    // A different image is still a dissent.
    let other = quorate_support::build_image("amd64", "something else").config_digest;
    env.attest_as(&release.reference, "basement", AMD64.1, &other, &["--record-dissent"]).exits(0);
    assert_eq!(verify(&env, &release.reference, 1)["verdict"], "dissent");
}

/// If a repository has several images, the votes tell which one a release is.
#[test]
fn a_quorum_below_that_of_the_image_is_refused() {
    let env = TestEnv::start();
    let policy =
        env.policy_text(2).replacen(", \"linux/arm64\"]", "]\nsingle = true\ntargets = [\"app\"]", 1);
    let (image, builders) = policy.split_at(policy.find("[[builder]]").unwrap());
    let debug = image
        .replace("version = 1\n", "")
        .replace("quorum = 2", "quorum = 1")
        .replace("\"app\"", "\"debug\"");
    env.write_policy(format!("{image}{debug}{builders}"));
    for (target, code) in [("app", 2), ("debug", 0)] {
        let (pushed, image) = (env.push(target, AMD64.0, target), env.reference(target));
        for builder in ["github", "garnix"] {
            let more = ["--target", target];
            env.attest_as(&image, builder, AMD64.1, &pushed.config_digest, &more).exits(0);
        }
        for command in
            [&["verify", &image][..], &["promote", &image, "--dry-run"], &["pack", &image, "--out", "pack"]]
        {
            let run = env.quorate(&[command, &["--quorum", "1"]].concat()).exits(code);
            assert_eq!(
                run.stderr.contains("`--quorum 1` is lower than the policy's 2"),
                code == 2,
                "{command:?}"
            );
            env.quorate(&[command, &["--quorum", "2"]].concat()).exits(0);
        }
    }
}

#[test]
fn policy_check_prints_ages_and_tag_rules_in_the_words_of_a_policy() {
    let env = TestEnv::start();
    let ages = "quorum = 2\nmax_age = \"5200w\"\nverify_max_age = \"36h\"\n";
    env.write_policy(env.policy_text(2).replacen("quorum = 2\n", ages, 1));
    let check = env.quorate(&["policy", "check", "quorate.toml"]).exits(0).stdout;
    let words = check.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in ["max age 5200w", "to verify 36h", "latest: newest", ": immutable"] {
        assert!(words.contains(part), "{part}: {check}");
    }
}

#[test]
fn an_invalid_revocation_gets_the_valid_forms() {
    let env = TestEnv::start();
    env.add_builder_fields("basement", "revoked = true");
    env.quorate(&["policy", "check"]).exits(2).shows(snapbox::str![[r#"
--- stderr
error: the policy `quorate.toml` is refused
  caused by: TOML parse error at line 20, column 11
   |
20 | revoked = true
   |           ^^^^
wanted string or table; use `revoked = "compromised"` or `revoked = { from = 0000-00-00T00:00:00Z }`

hint: correct the policy, then check it with `quorate policy check quorate.toml`
--- exit code 2

"#]]);
}
