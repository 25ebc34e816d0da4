//! Policies and lists in the forms that people type.

use quorate_support::{ProgramOutput, SOURCE, TestEnv};

/// Releases an image with the votes of one builder, and verifies it.
fn attest_and_verify(env: &TestEnv, name: &str, builder: &str, git_ref: &str) -> ProgramOutput {
    let release = env.assemble_candidate(name, name);
    env.attest_platforms(&release, builder, &["--ref", git_ref, "--source-uri", SOURCE]).exits(0);
    env.quorate(&["verify", &release.reference])
}

#[test]
fn short_forms_of_refs_and_sources_match() {
    let env = TestEnv::start().with_quorum(1);
    let source = SOURCE.trim_start_matches("git+https://");
    let long = format!("https://git.example/{}app", "group/".repeat(30));
    env.set_rules(&format!("sources = [\"{source}\", \"{long}\"]\nrefs = [\"main\", \"v*\"]"));
    attest_and_verify(&env, "git-1", "github", "refs/tags/v1.0.0").exits(0);
    attest_and_verify(&env, "git-2", "github", "refs/heads/main").exits(0);
    // A project may protect only its tags `v*` and its branch `main`.
    for (name, git_ref) in [("git-3", "refs/heads/v1"), ("git-4", "refs/tags/main")] {
        let refused = attest_and_verify(&env, name, "github", git_ref).exits(1);
        assert!(refused.stdout.contains("ref-not-allowed"), "{}", refused.stdout);
    }
}

#[test]
fn values_that_never_match_are_weak_spots() {
    let env = TestEnv::start().with_quorum(1);
    for (line, never_matches) in [
        ("sources = [\"acme/app\"]", true),
        ("sources = [\"https://github.com/acme/*\"]", true),
        ("sources = [\"git+https://github.com/acme/app?ref=main\"]", true),
        ("targets = [\"*-image\"]", true),
        ("refs = [\"v[0-9]*\"]", true),
        ("refs = [\"refs/tag/v*\"]", true),
        ("refs = [\"origin/main\"]", true),
        ("refs = [\"v*\", \"!v1.9*\"]", true),
        ("refs = [\"refs/tags/*\", \"!refs/tags/old\"]", true),
        ("refs = [\"refs/heads/!urgent\"]", false),
        ("sources = [\"git@github.com:acme/app.git\"]\nrefs = [\"refs/*\", \"release/*\"]", false),
    ] {
        env.set_rules(line);
        let checked = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
        let spots = checked["images"][0]["weak"].as_array().unwrap();
        let found = spots.iter().filter(|spot| spot["code"] == "never-matches").count();
        assert_eq!(found, usize::from(never_matches), "{line}: {checked}");
    }
}

#[test]
fn platforms_and_builder_names_have_several_spellings() {
    let env = TestEnv::start();
    let policy = env
        .policy_text(1)
        .replace("linux/amd64", "x86_64\", \"amd64")
        .replace("linux/arm64", "linux/aarch64");
    env.write_policy(
        policy.replace("name = \"github\"", "name = \"Git_Hub\"\nsystems = [\"amd64\", \"linux/arm64\"]"),
    );
    std::fs::copy(env.path("github.key"), env.path("Git_Hub.key")).unwrap();
    attest_and_verify(&env, "git-1", "Git_Hub", "refs/heads/main").exits(0);

    // The lines that `add-builder` checks are not in the file.
    env.quorate(&["key", "generate", "home.key"]).exits(0);
    let add = |name: &str| {
        env.quorate(&["policy", "add-builder", name, "--operator", "Home", "--public-key", "home.key.pub"])
    };
    add("HomeLab").exits(0);
    let refused = add("Büro").exits(2).fails_with("name: ");
    assert!(!refused.stderr.contains("caused by: line"), "{}", refused.stderr);
}

#[test]
fn a_list_can_have_spaces_and_line_ends() {
    let env = TestEnv::start();
    let image = env.assemble_candidate("git-1", "one").reference;
    let resolve = |hosts: &str| env.quorate(&["resolve", &image, "--timeout=300s", "--tls", hosts]);
    resolve("a.example, b.example").exits(0);
    // The registry has no TLS.
    for separator in [", ", "\n"] {
        resolve(&format!("a.example{separator}{},", env.host())).exits(3);
    }
}

#[test]
fn policy_check_names_the_setting_for_certificates_that_lack_a_claim() {
    const WORKFLOW: &str = "claims = \"workflow\"";
    const OWNER: &str = "require = { source_repository_owner_identifier = \"1\" }";
    const BUILDKITE: [&str; 2] = ["https://agent.buildkite.com", "https://buildkite.com/acme/app"];
    const CIRCLECI: [&str; 2] = ["https://oidc.circleci.com/org/1", "https://circleci.com/api/v2/projects/1"];
    const GITHUB: [&str; 2] = [
        "https://token.actions.githubusercontent.com",
        "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main",
    ];
    let never_counts = |claims: &str, remedy: &str| {
        vec![format!(
            "never-matches: ci: none of its votes or dissents counts, because its certificates have no {claims}; {remedy}"
        )]
    };
    let set_workflow = format!("set `{WORKFLOW}`");
    let no_id = || {
        let advice = "if the repository's owner is renamed, the next owner of the name can sign; add an id to `require`";
        vec![format!("no-owner-id: ci: {advice}")]
    };

    let env = TestEnv::start();
    for ([issuer, san], lines, expected) in [
        (BUILDKITE, "", never_counts("`source_repository_uri` or `source_repository_ref`", &set_workflow)),
        (CIRCLECI, "", never_counts("`source_repository_digest`", &set_workflow)),
        (
            BUILDKITE,
            &format!("{WORKFLOW}\n{OWNER}"),
            never_counts("`source_repository_owner_identifier`", "remove that from `require`"),
        ),
        (BUILDKITE, WORKFLOW, vec![]),
        (CIRCLECI, WORKFLOW, vec![]),
        (["https://accounts.google.com", "joe@acme.example"], WORKFLOW, vec![]),
        (GITHUB, OWNER, vec![]),
        (GITHUB, "", no_id()),
        (["https://agent.buildkite.com.example", GITHUB[1]], "", no_id()),
    ] {
        env.reset_policy();
        env.append_to_policy(&format!(
            "[[builder]]\nname = \"ci\"\noperator = \"CI\"\nissuer = \"{issuer}\"\nsan = \"{san}\"\n{lines}\n"
        ));
        let checked = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
        let spots = checked["images"][0]["weak"].as_array().unwrap().iter();
        let found: Vec<_> = spots
            .filter(|spot| spot["code"] == "never-matches" || spot["code"] == "no-owner-id")
            .map(|spot| format!("{}: {}", spot["code"].as_str().unwrap(), spot["detail"].as_str().unwrap()))
            .collect();
        assert_eq!(found, expected, "{issuer} with {lines}");
    }
}
