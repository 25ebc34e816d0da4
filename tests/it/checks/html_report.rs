//! `--report`: one HTML file without scripts, in which untrusted text is escaped.

use std::fs;

use quorate_support::{AMD64, ARM64, TestEnv};

/// The text of a page without its tags. The tags must be known and balanced.
fn text_of(page: &str) -> String {
    const KNOWN_TAGS: [&str; 36] = [
        "!doctype", "html", "head", "meta", "title", "style", "body", "main", "footer", "section", "h1",
        "h2", "h3", "p", "br", "ul", "li", "code", "pre", "strong", "span", "div", "table", "thead", "tbody",
        "tr", "th", "td", "details", "summary", "del", "ins", "dl", "dt", "dd", "small",
    ];
    let (mut text, mut open) = (String::new(), Vec::new());
    let mut rest = page;
    while let Some((before, after)) = rest.split_once('<') {
        text.push_str(before);
        let (tag, after) = after.split_once('>').unwrap();
        let name = tag.trim_start_matches('/').split([' ', '\n']).next().unwrap();
        assert!(KNOWN_TAGS.contains(&name), "<{tag}>");
        if tag.starts_with('/') {
            assert_eq!(open.pop(), Some(name), "</{name}>");
        } else if !["!doctype", "meta", "br"].contains(&name) {
            open.push(name);
        }
        // A tag may have no handler, address or style.
        for attribute in ["on", "src", "href", "style="] {
            assert!(!tag.split(' ').skip(1).any(|word| word.starts_with(attribute)), "<{tag}>");
        }
        rest = after;
    }
    assert!(open.is_empty(), "{open:?}");
    text.push_str(rest);
    text
}

#[test]
fn the_page_shows_missing_and_disagreeing_builders() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let run = |code: i32| {
        env.quorate(&["verify", &release.reference, "--report", "report.html"]).exits(code);
        text_of(&fs::read_to_string(env.path("report.html")).unwrap())
    };
    let short = run(1);
    for output in [
        "✗ refused: votes are missing",
        "1 vote is missing on each platform: garnix or basement",
        "--votes-from",
    ] {
        assert!(short.contains(output), "{output}: {short}");
    }
    env.attest_all(&release, &["garnix"]);
    let met = run(0);
    assert!(met.contains("✓ approved") && met.contains("(tag git-1)") && !met.contains("Next:"), "{met}");

    let other = quorate_support::build_image("amd64", "something else");
    env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, &["--record-dissent"])
        .exits(0);
    let dissent = run(1);
    for output in [
        "✗ refused: a builder dissents",
        "signed-dissent",
        "basement dissents",
        "configuration ≠ differs",
        &other.config_digest,
        &release.images[0].config_digest,
    ] {
        assert!(dissent.contains(output), "{output}: {dissent}");
    }
}

/// Asserts that the JSON, the Markdown and the page show both results in full, and the text their first digits.
#[track_caller]
fn assert_all_formats_show(env: &TestEnv, arguments: &[&str], output: &[&str]) -> String {
    let summary = env.path("summary.md");
    let _ = fs::remove_file(&summary);
    let job = [("GITHUB_ACTIONS", "true"), ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap())];
    let verify = [&["verify"], arguments, &["--report", "report.html"]].concat();
    let text = env.quorate_with(&verify, &job).exits(1).stdout;
    let json = env.quorate(&[&verify[..], &["-o", "json"]].concat()).exits(1).json().to_string();
    let page = text_of(&fs::read_to_string(env.path("report.html")).unwrap());
    let markdown = fs::read_to_string(summary).unwrap();
    for form in [&json, &page, &markdown] {
        for content in output {
            assert!(form.contains(content), "{content}: {form}");
            assert!(text.contains(&format!("{content:.19}…")), "{content}: {text}");
        }
    }
    assert!(text.contains('≠') && page.contains('≠') && markdown.contains('≠'), "{text}{page}{markdown}");
    assert!(markdown.contains("Next: ") && page.contains("Next: "), "{markdown}{page}");
    text
}

#[test]
fn both_sides_of_a_contradiction_are_shown_in_every_form() {
    const OTHER_NAR_HASH: &str = "sha256-47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=";
    let env = TestEnv::start();
    // One builder against the others, two builders against each other, and one builder against itself.
    let against = env.assemble_candidate("git-1", "one");
    env.attest_all(&against, &["github", "garnix"]);
    env.attest(&against, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    let text =
        assert_all_formats_show(&env, &[&against.reference], &[OTHER_NAR_HASH, quorate_support::NAR_HASH]);
    assert!(text.contains("≠ narHash: basement sha256-47DEQpj8HBSa…, the others sha256-pQp"), "{text}");
    assert!(!text.contains("config"), "the configuration is the same: {text}");

    let tie = env.assemble_candidate("git-2", "two");
    env.attest(&tie, "github", AMD64.1, &[]).exits(0);
    env.attest(&tie, "garnix", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    let text = assert_all_formats_show(&env, &[&tie.reference], &[OTHER_NAR_HASH, quorate_support::NAR_HASH]);
    assert!(text.contains("≠ narHash: github sha256-pQpattmS9VmO…, garnix sha256-47D"), "{text}");

    let itself = env.assemble_candidate("git-3", "three");
    let apart = ["--nar-hash", OTHER_NAR_HASH, "--no-attach", "--vote-out", "bundle.json"];
    env.attest(&itself, "garnix", AMD64.1, &apart).exits(0);
    env.attest_all(&itself, &["github", "garnix"]);
    env.quorate(&["verify", &itself.reference]).exits(0);
    let text = assert_all_formats_show(
        &env,
        &[&itself.reference, "--votes", "bundle.json"],
        &[OTHER_NAR_HASH, quorate_support::NAR_HASH],
    );
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for side in [
        "≠ narHash: statement 1 sha256-",
        ", statement 2 sha256-",
        "the others sha256-pQp",
        "waiver of statement 2 sha256:",
    ] {
        assert!(text.contains(side), "{side}: {text}");
    }
}

#[test]
fn the_next_step_names_only_builders_that_can_help() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let whole = env.read_policy();
    let promote = |policy: &str| {
        env.write_policy(policy);
        let run = env.quorate(&["promote", &release.reference, "--tag", "1.0.0"]).exits(1);
        run.stdout + &run.stderr
    };
    let output = promote(&whole);
    assert!(output.contains("2 votes are missing on each platform: github, garnix or basement"), "{output}");
    assert!(output.contains("no builder of the policy has voted for this image"), "{output}");
    env.attest_all(&release, &["github"]);
    let with = |builder: &str, line: &str| {
        let name = format!("name = \"{builder}\"\n");
        whole.replace(&name, &format!("{name}{line}\n"))
    };
    // A builder that is not for a platform, or is revoked, is not asked for a vote.
    let output = promote(&with("garnix", "systems = [\"x86_64-linux\"]"));
    assert!(output.contains("1 vote is missing on linux/amd64: garnix or basement"), "{output}");
    assert!(output.contains("1 vote is missing on linux/arm64: basement"), "{output}");
    for revoked in ["\"compromised\"", "{ from = 2020-01-01T00:00:00Z }"] {
        let output = promote(&with("github", &format!("revoked = {revoked}")));
        assert!(output.contains("2 votes are missing on each platform: garnix and basement"), "{output}");
        assert!(output.contains("fix the rejected votes"), "{output}");
    }
    // If no vote can help, the message asks for none.
    let output = promote(&whole.replace("\"linux/arm64\"", "\"linux/386\""));
    assert!(
        output.contains("assemble again with the images of all platforms") && !output.contains("missing on"),
        "{output}"
    );
    let output = promote(&whole.replace("acme/app", "acme/other"));
    assert!(
        output.contains("no-rule") && output.contains("add an `[[image]]` for the repository"),
        "{output}"
    );
}

#[test]
fn a_page_never_shows_an_earlier_result() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let page = || text_of(&fs::read_to_string(env.path("report.html")).unwrap());
    env.quorate(&["verify", &release.reference, "--report", "report.html"]).exits(0);
    assert!(page().contains("✓ approved"));
    env.quorate(&["verify", &env.reference("absent"), "--report", "report.html"]).exits(2);
    assert!(page().contains("✗ undecided") && page().contains("there is no image") && !page().contains("✓"));
    // A page that cannot be written is an error before any request.
    env.bed.registry.clear_requests();
    for verb in [&["verify", &release.reference][..], &["promote", &release.reference, "--tag", "latest"]] {
        let run = env.quorate(&[verb, &["--report", "absent/report.html"]].concat()).exits(3);
        assert!(run.stdout.is_empty() && env.bed.registry.requests().is_empty(), "{}", run.stdout);
        run.fails_with("cannot write the report");
    }
}

#[test]
fn a_promotion_and_several_images_are_one_page() {
    let env = TestEnv::start().with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let page = || text_of(&fs::read_to_string(env.path("report.html")).unwrap());
    let promote = ["promote", &release.reference, "--tag", "latest,1.0.0", "--report", "report.html"];
    env.quorate(&promote).exits(0);
    for output in ["Tags: moved", "latest", "1.0.0", "created", &release.digest] {
        assert!(page().contains(output), "{output}");
    }
    env.quorate(&["verify", &env.reference("latest"), &env.reference("absent"), "--report", "report.html"])
        .exits(2);
    assert!(page().contains("✓ approved") && page().contains("✗ undecided"));
}

#[test]
fn untrusted_text_is_escaped() {
    let env = TestEnv::start();
    let evil = "<img src=x onerror=alert(1)>&\\\"'";
    let policy = env.policy_text(2).replace("operator = \"Acme\"", &format!("operator = \"{evil}\""));
    let policy = policy.replace("name = \"basement\"", &format!("name = \"{evil}\"\nslots = [\"evil\"]"));
    env.write_policy(policy);
    let release = env.assemble_candidate("git-1", "hello");
    for (_, system) in [AMD64, ARM64] {
        for builder in ["github", "garnix"] {
            let target = "</code><script>alert(2)</script>";
            env.attest(&release, builder, system, &["--target", target]).exits(0);
        }
    }
    env.quorate(&["verify", &release.reference, "--report", "report.html"]).exits(0);
    let page = fs::read_to_string(env.path("report.html")).unwrap();
    let text = text_of(&page);
    assert!(text.contains("&lt;img src=x onerror=alert(1)&gt;&amp;&quot;&#39;"), "{text}");
    assert!(text.contains("&lt;/code&gt;&lt;script&gt;alert(2)"), "{text}");
    assert!(page.contains("default-src 'none'"));
}
