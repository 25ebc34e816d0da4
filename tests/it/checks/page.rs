//! The release page, without WebAssembly or a browser. For `.ci/page test`, these tests also record pages and verdicts.

use std::fs;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use quorate_bed::Tuf;
use quorate_support::{AMD64, COMMIT, ProgramOutput, Release, SOURCE, TestEnv, describe_cell};
use quorate_types::oci::Digest;
use quorate_types::oci::pack::ImageParts;
use serde_json::{Value, json};

use super::page_cases::{page_data_for, save_case};
use crate::stored::clock::divide_by_clock;
use crate::stored::folders::release_folders;

const DATA_TAG: &str = r#"<script type="application/json" id="release-v1">"#;

/// Version 1.4.2 with the votes of two builders, and an empty page.
fn publish_release(env: &TestEnv) -> Release {
    let release = env.assemble_candidate("git-1", "hello");
    for builder in ["github", "garnix"] {
        env.attest_platforms(&release, builder, &["--ref", "refs/tags/v1.4.2", "--source-uri", SOURCE])
            .exits(0);
    }
    let built = std::env::var_os("EMPTY_PAGE").map(|file| fs::read_to_string(file).unwrap());
    env.write("empty.html", built.unwrap_or_else(|| format!("{DATA_TAG}null</script>")));
    release
}

fn pack(env: &TestEnv, more: &[&str]) -> ProgramOutput {
    env.quorate(
        &[&["pack", &env.reference("git-1"), "--page", "empty.html", "--out", "page.html"], more].concat(),
    )
}

/// The page that `pack` wrote, and its data.
fn read_written_page(env: &TestEnv) -> (String, Value) {
    let page = fs::read_to_string(env.path("page.html")).unwrap();
    let data = page.split_once(DATA_TAG).unwrap().1.split_once('<').unwrap().0;
    (page.clone(), serde_json::from_str(data).unwrap())
}

fn compute_view(data: &Value, now: Timestamp) -> Value {
    serde_json::from_str(&quorate_report::page::render_view_json(data.to_string().as_bytes(), now)).unwrap()
}

#[track_caller]
fn assert_shows(view: &Value, texts: &[&str]) {
    let html = view["html"].as_str().unwrap();
    for text in texts {
        assert!(html.contains(text), "{text}: {html}");
    }
}

#[test]
fn a_page_approves_only_the_unchanged_release() {
    let env = TestEnv::start();
    let release = publish_release(&env);
    let run = pack(&env, &["--current-url", "https://acme.example/release.html"]).exits(0);
    let (page, data) = read_written_page(&env);
    save_case("approved.html", &page);
    assert!(run.stderr.contains(&Digest::of(page.as_bytes()).to_string()), "{}", run.stderr);
    let approved = compute_view(&data, Timestamp::now());
    assert_shows(
        &approved,
        &["acme/app 1.4.2", "✓ Approved: 2 independent", COMMIT, SOURCE, "href=\"https://acme.example/"],
    );
    assert_shows(
        &compute_view(&data, Timestamp::now() - SignedDuration::from_hours(1)),
        &["✗ Not approved", "Check the clock"],
    );

    // An image ID does not identify the layers, so the page keeps it apart from the digests.
    let (digests, configs) =
        (approved["digests"].as_array().unwrap(), approved["configs"].as_array().unwrap());
    assert!(digests.contains(&json!(release.digest)));
    for image in &release.images {
        let id = json!(image.config_digest);
        assert!(configs.contains(&id) && !digests.contains(&id), "{id}");
    }
    assert_shows(&approved, &["{{.RepoDigests}}"]);

    let bundle = data["bundle"].as_str().unwrap();
    let whole = ImageParts::from_offline_bundle(STANDARD.decode(bundle).unwrap()).unwrap();
    let mut removed = whole.clone();
    let mut vote: Value = serde_json::from_slice(&removed.bundles.pop_first().unwrap().1).unwrap();
    let other: Value = serde_json::from_slice(removed.bundles.values().next().unwrap()).unwrap();
    vote["dsseEnvelope"]["signatures"][0]["sig"] = other["dsseEnvelope"]["signatures"][0]["sig"].clone();
    let mut damaged = removed.clone();
    damaged.add_bundle(vote.to_string().into_bytes());
    for verb in ["promote", "verify"] {
        env.quorate(&[verb, &release.reference, "--report", "report.html"]).exits(0);
        save_case(&format!("report-{verb}.html"), fs::read(env.path("report.html")).unwrap());
    }
    let built = quorate_support::build_image("amd64", "something else").config_digest;
    let options = ["--record-dissent", "--vote-out", "dissent.json", "--source-uri", SOURCE];
    env.attest_as(&release.reference, "basement", AMD64.1, &built, &options).exits(0);
    let mut dissent = whole.clone();
    dissent.add_bundle(fs::read(env.path("dissent.json")).unwrap());
    for (name, parts, verdict) in
        [("removed", removed, "short"), ("damaged", damaged, "short"), ("dissent", dissent, "dissent")]
    {
        let changed = parts.to_offline_bundle().unwrap();
        env.write("changed.json", changed.bytes());
        let image = format!("{}@{}", env.repository(), release.digest);
        let case = page_data_for(&env, &image, "changed.json", "quorate.toml").unwrap();
        let refused = compute_view(&case["data"], Timestamp::now());
        assert_eq!((&refused["result"], &refused["result"]["verdict"]), (&case["result"], &json!(verdict)));
        assert_eq!(refused["title"], "acme/app", "only a quorum states a version");
        save_case(&format!("{name}.html"), page.replace(bundle, &STANDARD.encode(changed.bytes())));
        save_case(&format!("{name}.json"), changed.bytes());
    }
    env.write(
        "pod.yaml",
        format!(
            "kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{{image: '{}'}}]}}",
            release.reference
        ),
    );
    env.quorate(&["audit", "pod.yaml", "--report", "report.html"]).exits(1);
    save_case("report-audit.html", fs::read(env.path("report.html")).unwrap());

    fs::remove_file(env.path("page.html")).unwrap();
    pack(&env, &[]).exits(1);
    assert!(!env.path("page.html").exists(), "a refused release gets no page");
}

#[test]
fn stored_bundles_with_certificates_have_the_verdict_of_verify() {
    let env = TestEnv::start();
    let releases = divide_by_clock(release_folders(), "the page and `verify` agree on `time-in-future`");
    let view_and_verify = |folder: &PathBuf| {
        let file = |name| folder.join(name).display().to_string();
        env.write("root.json", fs::read(file("trusted_root.json")).unwrap());
        let case =
            page_data_for(&env, "registry.example/acme/app@", &file("pack.json"), &file("quorate.toml"))
                .unwrap();
        (compute_view(&case["data"], Timestamp::now()), case["result"].clone())
    };

    for (view, result) in releases.past.iter().map(view_and_verify) {
        assert_eq!(view["result"], result);
        assert_shows(&view, &["✓ Approved", "Certificate"]);
    }

    // The details of these results differ, because they have the time of each check.
    for (view, result) in releases.future.iter().map(view_and_verify) {
        for document in [&view["result"], &result] {
            assert_eq!(describe_cell(document, "linux/amd64", "github"), "rejected time-in-future");
        }
        assert_shows(&view, &["✗ Not approved", "Check the clock"]);
    }
}

#[test]
fn a_trusted_root_from_tuf_is_in_the_page() {
    let env = TestEnv::start();
    publish_release(&env);
    let tuf = Tuf::start(&env.bed.trusted_root());
    env.write("tuf-root.json", tuf.first_root());
    let trust = format!("\n[trust.default]\ntuf = \"{}\"\ntuf_root = \"tuf-root.json\"\n", tuf.url());
    env.write_policy(env.policy_text(2) + &trust);
    fs::remove_file(env.path("root.json")).unwrap();
    pack(&env, &[]).exits(0);
    let (_, mut data) = read_written_page(&env);
    assert_shows(&compute_view(&data, Timestamp::now()), &["✓ Approved"]);
    data["trustedRoots"] = json!({});
    assert_shows(&compute_view(&data, Timestamp::now()), &["✗ undecided", "trusted root"]);
}

#[test]
fn text_in_policies_and_links_stays_text() {
    let env = TestEnv::start();
    let markup = "</script><!--<img src=x>";
    env.write_policy(env.policy_text(2).replace("Garnix", markup));
    publish_release(&env);
    pack(&env, &[]).exits(0);
    let (page, mut data) = read_written_page(&env);
    save_case("markup.html", &page);
    data["currentUrl"] = "javascript:alert(1)".into();
    let view = compute_view(&data, Timestamp::now());
    assert_shows(&view, &["&lt;/script&gt;&lt;!--&lt;img src=x&gt;"]);
    let html = view["html"].as_str().unwrap();
    assert!(!page.contains("<img") && !html.contains("<img") && !html.contains("href"), "{html}");
}

#[test]
fn wrong_pages_and_addresses_are_refused_before_any_request() {
    let env = TestEnv::start();
    pack(&env, &[]).exits(2).fails_with("cannot read the empty page");
    env.write("empty.html", format!("{DATA_TAG}{{}}</script>"));
    pack(&env, &[]).exits(2).fails_with("is not an empty release page");
    for address in ["javascript:alert(1)", "acme.example", "https://user@acme.example/"] {
        pack(&env, &["--current-url", address]).exits(2).fails_with("--current-url");
    }
    assert!(env.bed.registry.requests().is_empty());
}

#[test]
fn promote_prints_the_address_only_for_a_release() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let prints = |more: &[&str], code| {
        let arguments = [&["promote", &release.reference, "--tag", "latest"], more].concat();
        let run = env.quorate_with(&arguments, &[("QUORATE_PAGE_URL", "https://acme.example/app.html")]);
        run.exits(code).stdout.contains("release page: https://acme.example/app.html")
    };
    assert!(!prints(&[], 1));
    env.attest_all(&release, &["github", "garnix"]);
    assert!(!prints(&["--dry-run"], 0));
    assert!(prints(&[], 0));
}
