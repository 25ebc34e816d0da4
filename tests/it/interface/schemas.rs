//! The published schemas: every document that a command prints is valid, and the policy schema accepts
//! the same policies as the program.
//!
//! `Run::json` validates all documents that other tests read.

use std::fs;
use std::path::Path;

use quorate_bed::Fault;
use quorate_support::schema::{SCHEMA_ID_PREFIX, read_schemas, schema_file_for, validate_document};
use quorate_support::source_tree::list_folder;
use quorate_support::{AMD64, TestEnv};
use quorate_verify::policy::Policy;
use serde_json::Value;

#[test]
fn schemas_are_valid_and_named_after_their_files() {
    let all = read_schemas();
    assert!(all.len() > 10, "{} schemas", all.len());
    for (name, schema) in &all {
        assert_eq!(schema["$id"], format!("{SCHEMA_ID_PREFIX}{name}"));
        assert_eq!(schema["$schema"], "https://json-schema.org/draft/2020-12/schema");
        // No schema accepts `true`, and a malformed schema has another error.
        if name != "common.v1.json" {
            let why = validate_document(name, &Value::Bool(true)).unwrap_err();
            assert!(why.contains("jsonschema validation failed"), "{name}: {why}");
        }
    }
}

/// Each kind of document, with the command that prints it. `Run::json` validates them.
#[test]
fn every_command_prints_a_valid_document() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let of = |arguments: &[&str], code: i32, schema: &str| {
        let mut arguments = arguments.to_vec();
        arguments.extend(["-o", "json"]);
        let document = env.quorate(&arguments).exits(code).json();
        assert_eq!(schema_file_for(&document), schema, "{arguments:?}");
        // The schemas are closed, so an additional key is an error.
        let mut more = document.clone();
        more["another"] = Value::Null;
        assert!(validate_document(schema, &more).is_err(), "{arguments:?}");
        document
    };
    let absent = env.reference("absent");
    let image = &release.reference;

    of(&["verify", image], 1, "verify.v1.json");
    assert_eq!(of(&["promote", image, "--tag", "latest"], 1, "promote.v1.json")["outcome"], "refused");
    env.attest_all(&release, &["github", "garnix"]);
    let again = env.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(0).json();
    assert_eq!(again["outcome"], "already");
    env.attest(&release, "basement", "x86_64-linux", &["--config-digest", &release.digest, "-o", "json"]);
    of(&["verify", image], 0, "verify.v1.json");
    of(&["compare", image, image], 0, "compare.v1.json");
    assert!(of(&["verify", &absent], 2, "verify.v1.json")["verdict"].is_null());
    assert_eq!(of(&["promote", image, "--tag", "latest"], 0, "promote.v1.json")["outcome"], "moved");
    assert!(of(&["promote", &absent, "--tag", "latest"], 2, "promote.v1.json")["verdict"].is_null());
    of(&["verify", image, &absent], 2, "verify-list.v1.json");
    of(&["verify", image, image, "--policy", "absent.toml"], 2, "verify-list.v1.json");
    env.write(
        "pod.yaml",
        format!("kind: Pod\nspec: {{containers: [{{image: '{image}'}}, {{image: nginx}}]}}"),
    );
    env.write(
        "cluster.toml",
        "version = 1\nmode = 'warn'\n[[exempt]]\nrepository = \"docker.io/*\"\nreason = \"all\"",
    );
    assert_eq!(of(&["audit", "pod.yaml"], 1, "audit.v1.json")["answer"], "uncovered");
    assert_eq!(of(&["audit", "pod.yaml", "--cluster", "cluster.toml"], 0, "audit.v1.json")["answer"], "met");
    assert!(of(&["audit", "absent.yaml"], 2, "audit.v1.json")["answer"].is_null());
    of(&["audit", "pod.yaml", "--exempt"], 0, "exempt.v1.json");
    of(&["webhook", "certificate", "hook"], 0, "webhook-certificate.v1.json");
    of(&["webhook", "check", "--cluster", "cluster.toml"], 3, "webhook-check.v1.json");
    let whole = format!("{image}@{}", release.digest);
    assert_eq!(of(&["node", "verify", &whole, "--keep", "node"], 0, "node.v1.json")["answer"], "met");
    assert_eq!(of(&["node", "verify", image, "--keep", "node"], 0, "node.v1.json")["answer"], "undecided");
    let checked =
        of(&["policy", "check", "quorate.toml", "--cluster", "cluster.toml"], 0, "policy-check.v1.json");
    assert_eq!(checked["cluster"]["weak"][0]["code"], "exempt-host");
    of(&["pack", image, "--out", "pack.json"], 0, "packed.v1.json");
    of(&["pack", &absent, "--out", "pack.json"], 2, "packed.v1.json");
    of(&["inspect", image], 0, "inspect.v1.json");
    of(&["inspect", &absent], 2, "inspect.v1.json");
    of(&["resolve", image], 0, "resolve.v1.json");
    of(&["resolve", &absent], 2, "error.v1.json");
    of(&["policy", "check", "quorate.toml"], 0, "policy-check.v1.json");
    let witnessed = concat!(env!("CARGO_MANIFEST_DIR"), "/policies/witnessed.toml");
    of(&["policy", "check", witnessed], 0, "policy-check.v1.json");
    of(&["policy", "check", "absent.toml"], 2, "policy-check.v1.json");
    of(&["policy", "withdraw", image], 0, "withdraw.v1.json");
    of(&["policy", "withdraw", &absent], 2, "error.v1.json");
    let taken = ["policy", "add-builder", "next", "--operator", "Next", "--public-key", "garnix.key.pub"];
    of(&taken, 2, "error.v1.json");
    let gitlab = [
        "--issuer",
        "https://gitlab.com",
        "--san",
        "https://gitlab.com/acme/app//.gitlab-ci.yml@refs/tags/v*",
        "--claims",
        "workflow",
    ];
    of(&[&taken[..5], &gitlab].concat(), 0, "builder.v1.json");
    // The folder is not a checkout. `tests/it/builders/init.rs` covers the other form.
    of(&["init"], 2, "init.v1.json");
    of(&["key", "public", "github.key"], 0, "key.v1.json");
    of(&["key", "generate", "github.key"], 2, "error.v1.json");
    of(&["nar-hash", "github.key"], 0, "nar-hash.v1.json");
    assert_eq!(of(&["explain", "log-missing"], 0, "explain.v1.json")["codes"][0]["code"], "log-missing");
    assert!(of(&["explain"], 0, "explain.v1.json")["codes"].as_array().unwrap().len() > 150);
    of(&["explain", "no-such-code"], 2, "error.v1.json");
    assert_eq!(of(&["completions", "fish"], 0, "completions.v1.json")["shell"], "fish");
    let installer = ["rebuild", "r.example/app", "--policy", "/etc/quorate.toml", "--print-installer"];
    assert_eq!(of(&installer, 0, "installer.v1.json")["service"], "quorate-builder@app");
    assert_eq!(of(&["man"], 0, "man.v1.json")["pages"][0]["file"], "quorate.1");
    assert!(of(&["man", "pages"], 0, "man.v1.json")["pages"].as_array().unwrap().len() > 14);
    of(&["nar-hash", "absent"], 2, "error.v1.json");
    let [amd64, arm64] = ["amd64", "arm64"].map(|name| env.reference(&format!("git-1-{name}")));
    of(&["assemble", image, &amd64, &arm64], 0, "assemble.v1.json");
    of(&["assemble", image, &amd64, &absent], 2, "assemble.v1.json");
    let asked = ["assemble", image, &amd64, "--platform", "linux/arm64"];
    assert_eq!(of(&asked, 1, "assemble.v1.json")["outcome"], "refused");
    let built = [
        "predicate",
        "--builder",
        "github",
        "--platform",
        AMD64.1,
        "--commit",
        quorate_support::COMMIT,
        "--sequence",
        "1",
        "--nar-hash",
        quorate_support::NAR_HASH,
        "--config-digest",
        &release.digest,
        "--no-infer",
    ];
    of(&built, 0, "build-predicate.v1.json");

    env.bed.registry.add_fault(Fault::status(503));
    assert!(of(&["verify", image, "--timeout", "1s"], 3, "verify.v1.json")["verdict"].is_null());
}

/// A policy as an editor sees it: JSON, with dates as strings.
fn as_json(text: &str) -> Value {
    fn toml_to_json(value: toml::Value) -> Value {
        match value {
            toml::Value::Datetime(moment) => moment.to_string().into(),
            toml::Value::Table(table) => {
                table.into_iter().map(|(key, value)| (key, toml_to_json(value))).collect()
            }
            toml::Value::Array(list) => list.into_iter().map(toml_to_json).collect(),
            other => serde_json::to_value(other).unwrap(),
        }
    }
    toml_to_json(toml::Value::Table(text.parse().unwrap()))
}

fn validate_policy(text: &str) -> Result<(), String> {
    validate_document("policy.v1.json", &as_json(text))
}

/// The TOML files below a folder.
fn read_policies(folder: &Path) -> Vec<String> {
    let below = list_folder(folder).into_iter().flat_map(|path| {
        if path.is_dir() {
            read_policies(&path)
        } else if path.extension().is_some_and(|extension| extension == "toml")
            && !path.ends_with("Cargo.toml")
        {
            vec![fs::read_to_string(path).unwrap()]
        } else {
            Vec::new()
        }
    });
    below.filter(|text| text.lines().any(|line| line.starts_with("version ="))).collect()
}

#[test]
fn policies_that_load_are_accepted() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut all = read_policies(&root.join("policies"));
    assert!(all.len() >= 6);
    all.extend(read_policies(&root.join("tests/vectors")));
    for page in ["docs/first-release.md", "docs/reference/policy.md"] {
        let text = fs::read_to_string(root.join(page)).unwrap();
        let blocks = text.split("\n```toml\n").skip(1).filter_map(|rest| rest.split("\n```").next());
        all.extend(blocks.filter(|block| block.starts_with("version")).map(str::to_owned));
    }
    for text in all {
        // The test vectors have placeholders for the digests of statements and configurations.
        let digest = format!("\"sha256:{}\"", "0".repeat(64));
        let text = text.replace("\"sha256:config-app-amd64\"", &digest);
        let text = (0..9).fold(text, |text, n| text.replace(&format!("\"sha256:statement-{n}\""), &digest));
        validate_policy(&text).unwrap_or_else(|why| panic!("{why}\n{text}"));
    }
}

/// Only the schema is tested, with the examples of two pages: a build without `anchor-evm` refuses contracts.
#[test]
fn a_release_log_and_a_contract_have_different_fields() {
    let pages = ["docs/guides/release-log.md", "docs/guides/contract.md"]
        .map(|page| fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(page)).unwrap())
        .concat();
    let blocks = pages.split("\n```toml\n").skip(1).filter_map(|rest| rest.split("\n```").next());
    let anchors: Vec<&str> = blocks.filter(|block| block.starts_with("[[anchor]]")).collect();
    let with = |anchor: &str| format!("version = 1\n{anchor}\n");
    let [log, contract] = anchors[..] else { panic!("{anchors:?}") };
    for anchor in [log, contract] {
        validate_policy(&with(anchor)).unwrap_or_else(|why| panic!("{why}\n{anchor}"));
    }
    for bad in [
        format!("{contract}\ncode = \"{}\"", "0".repeat(64)),
        format!("{contract}\nlog = \"releases.tlog\""),
        contract.replace("kind = \"contract\"\n", ""),
        format!("{log}\nkind = \"contract\""),
        format!("{log}\nquorum = 2"),
    ] {
        assert!(validate_policy(&with(&bad)).is_err(), "{bad}");
    }
}

#[test]
fn policies_of_a_wrong_shape_are_refused() {
    let good = "version = 1\n[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\n\
                quorum = 2\n[[builder]]\nname = \"a\"\noperator = \"A\"\nkey = \"a.pub\"\n";
    validate_policy(good).unwrap();
    let image = |line: &str| good.replace("quorum = 2", &format!("quorum = 2\n{line}"));
    let builder = |line: &str| good.replace("name = \"a\"", &format!("name = \"a\"\n{line}"));
    validate_policy(&image("distinct_by = \"issuer\"\nsince = { \"linux/arm64\" = 1 }\nsingle = true"))
        .unwrap();
    validate_policy(&image("distinct_by = [\"jurisdiction\", \"infrastructure\"]")).unwrap();
    validate_policy(&image("epoch = 2026-01-01T00:00:00Z\nmax_age = \"7d\"")).unwrap();
    validate_policy(&builder("revoked = { from = 2025-06-01T02:00:00+02:00 }")).unwrap();
    // The schema and the program must agree.
    let loads = |text: &str| {
        let key = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("policies/keys/github.pub")).unwrap();
        Policy::parse(&text.replace("quorum = 2", "quorum = 1"), |_| Ok(key.clone())).is_ok()
    };
    let job = "issuer = \"https://ci.example\"\nsan = \"https://ci.example/app/job\"";
    let platforms = |list: &str| good.replace("\"linux/amd64\"", list);
    for text in [
        good.to_owned(),
        platforms("\"linux/amd64/v1\", \"linux/arm64/v8\", \"linux/arm\", \"linux/arm/v6\", \"linux/386\""),
        platforms(
            "\"linux/riscv64\", \"linux/ppc64le\", \"linux/s390x\", \"linux/loong64\", \"linux/arm/7\"",
        ),
        good.replace("quorum = 2", "environments = { staging = 1 }\nverify = \"staging\""),
        good.replace("name = \"a\"", "name = \"GitHub Actions\"\nslots = [\"github\"]"),
        builder("systems = [\"x86_64-linux\"]"),
        builder(&format!("{job}\nrequire = {{ build_trigger = \"push\" }}")),
        good.replace("name = \"a\"", "name = \"a\"\ntrust = \"t\"")
            + "[trust.t]\ntransparency = \"timestamp\"\n",
        format!("{good}[trust.default]\nlogs = 2\n"),
        image("since = { arm64 = 1 }"),
        good.replace("name = \"a\"", "name = \"GitHub Actions\""),
        image("optional = [\"linux/aarch64\"]"),
        platforms("\"linux/x86_64\""),
    ] {
        validate_policy(&text).unwrap_or_else(|why| panic!("{why}\n{text}"));
        assert!(loads(&text), "{text}");
    }
    for bad in [
        platforms("\"linux/amd64/v2\""),
        platforms("\"linux/arm/v5\""),
        platforms("\"darwin/arm64\""),
        platforms("\"Linux/amd64\""),
        image("verify = \"production\""),
        good.replace("name = \"a\"", "name = \"Büro\""),
        builder("systems = [\"aarch64-darwin\"]"),
        builder(&format!(
            "{job}\nidentities = [{{ issuer = \"https://a.example\", san = \"https://a.example/b\" }}]"
        )),
        builder(&job.replace("https://ci.example\"\n", "https://*.example\"\n")),
        builder(&format!("{job}\nrequire = {{ build_trigger = \"*\" }}")),
        format!("{good}[trust.default]\ntransparency = \"timestamp\"\nlogs = 2\n"),
        good.replace("version = 1", "version = 2"),
        good.replace("version = 1\n", ""),
        good.replace("quorum = 2", "quorum = 0"),
        good.replace("quorum = 2", "quorum = 1.5"),
        good.replace("quorum = 2", "quorum = \"2\""),
        good.replace("quorum = 2\n", ""),
        good.replace("quorum = 2", "quorom = 2"),
        good.replace("[\"linux/amd64\"]", "[]"),
        good.replace("linux/amd64", "linux"),
        good.replace("operator = \"A\"\n", ""),
        good.replace("name = \"a\"", "name = \"\""),
        good.replace("key = \"a.pub\"\n", ""),
        image("environments = { staging = 1 }"),
        image("distinct_by = \"moon\""),
        image("distinct_by = []"),
        image("distinct_by = [\"issuer\", \"issuer\"]"),
        image("epoch = 2026-01-01"),
        image("epoch = 2026-01-01T00:00:00"),
        image("max_age = \"7\""),
        image("max_age = \"0d\""),
        image("max_age = 7"),
        image("min_sequence = -1"),
        image("required_fields = [\"flake\"]"),
        image("since = [\"linux/arm64\"]"),
        image("since = { \"linux/arm64\" = -1 }"),
        image("single = \"yes\""),
        image("types = [\"https://slsa.dev/provenance/v1\"]"),
        image("types = [\"https://spdx.dev/Document\"]\nunbound = true"),
        image("[[image.tag]]\nname = \"v1\"\nrule = \"forward\"\nversions = 1"),
        image("[[image.tag]]\nname = \"v1\"\nrule = \"forward\"\nrefs = \"refs/tags/v1\""),
        image("[[image.tag]]\nname = \"v*\""),
        image("[[image.tag]]\nname = \"v 1\"\nrule = \"forward\""),
        image("[[image.tag]]\nname = \"-rc*\"\nrule = \"forward\""),
        builder("systems = []"),
        builder("revoked = \"yes\""),
        builder("revoked = { from = 2026-01-01 }"),
        builder("keys = [{ key = \"c.pub\" }]"),
        builder("slots = [\"A\"]"),
        format!("{good}[[waive]]\nreason = \"r\"\nuntil = 2026-01-01T00:00:00Z\n"),
    ] {
        assert!(validate_policy(&bad).is_err(), "{bad}");
        assert!(!loads(&bad), "{bad}");
    }
}
