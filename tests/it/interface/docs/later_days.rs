//! The days after the first release of a guide: backports, cancellations, copies, and votes in another repository.

use std::fs;

use quorate_support::insert_rules;

use super::pages::{blocks, chapter, complete_policy, path, read};
use super::reader::Reader;

const PROMOTE_TO: &str = "docs/guides/promote-to.md";
const COPY: &str = "--environment production --to ghcr.io/acme/app-production";

/// A checkout whose policy has the environments and the production repository of the guide.
fn start_with_production() -> Reader {
    let reader = Reader::in_checkout();
    let [environments, tag_rule, production]: [String; 3] =
        blocks(&read(PROMOTE_TO), "toml").try_into().unwrap();
    let policy = insert_rules(&reader.read("quorate.toml").replace("quorum = 2", &environments), &tag_rule);
    reader
        .write("quorate.toml", &complete_policy(&policy, production.trim_start_matches("# quorate.toml\n")));
    reader
}

fn resolve(reader: &Reader, image: &str) -> String {
    reader.prepare(&format!("quorate resolve ghcr.io/acme/{image}"))
}

#[test]
fn production_gets_no_image_with_one_vote() {
    let mut reader = start_with_production();
    reader.add_candidate("1.4.2", &["github"]);
    reader.prepare("quorate promote ghcr.io/acme/app:git-v1.4.2 --tag staging");

    let copy = format!("quorate promote ghcr.io/acme/app:git-v1.4.2 {COPY}");
    reader.run_in_shell(&copy).exits(1);
    assert!(reader.bed.registry.writes().iter().all(|write| !write.path.contains("app-production")));

    reader.vote("1.4.2", "garnix");
    reader.prepare(&copy);
    assert_eq!(resolve(&reader, "app-production:latest"), resolve(&reader, "app:staging"));
}

#[test]
fn production_gets_no_build_of_a_branch_or_a_fork() {
    for (options, reason) in [
        ("--ref refs/heads/main --source-uri https://github.com/acme/app", "ref-not-allowed"),
        ("--ref refs/tags/v1.4.2 --source-uri https://github.com/stranger/app", "source-not-allowed"),
    ] {
        let mut reader = start_with_production();
        reader.add_candidate("1.4.2", &[]);
        reader.prepare(&format!(
            "for builder in github garnix; do
                (cd .. && quorate attest ghcr.io/acme/app:git-v1.4.2 --builder $builder --key $builder.key --target app \\
                    --trusted-root app/trusted_root.json --commit $(git -C app rev-parse HEAD) --sequence 1 \\
                    --result app/result-x86_64-linux --result app/result-aarch64-linux {options})
            done"
        ));

        let copy =
            reader.run_in_shell(&format!("quorate promote ghcr.io/acme/app:git-v1.4.2 {COPY}")).exits(1);
        assert!(copy.stdout.contains(reason), "{}", copy.stdout);
    }
}

#[test]
fn a_check_for_staging_is_led_to_its_own_policy() {
    let mut reader = start_with_production();
    reader.add_candidate("1.4.2", &["github"]);
    reader.prepare("quorate promote ghcr.io/acme/app:git-v1.4.2 --tag staging");

    let plain = "quorate verify ghcr.io/acme/app:staging --policy quorate.toml";
    reader.run_in_shell(plain).exits(1).notes("`verify = \"staging\"` in its `[[image]]`");
    let candidate = reader.run_in_shell(&plain.replace(":staging", ":git-v1.4.2")).exits(1);
    assert!(!candidate.stderr.contains("staging"), "{}", candidate.stderr);

    let verify = &format!("{plain} --environment staging");
    reader.run_in_shell(verify).exits(2).notes("`verify = \"staging\"` in its `[[image]]`");
    reader.write(
        "quorate.toml",
        &reader.read("quorate.toml").replacen("environments =", "verify = \"staging\"\nenvironments =", 1),
    );
    reader.prepare(verify);
}

#[test]
fn a_release_is_copied_and_rolled_back_in_the_copy() {
    let mut reader = start_with_production();
    for version in ["1.4.2", "1.5.0"] {
        reader.add_candidate(version, &["github", "garnix"]);
        reader.prepare(&format!("quorate promote ghcr.io/acme/app:git-v{version}"));

        let verify = format!("quorate verify ghcr.io/acme/app-production:{version} --policy quorate.toml");
        reader
            .run_in_shell(&verify)
            .exits(2)
            .notes("/acme/app` must first be copied here, with `promote --to`");
        reader.prepare(&format!("quorate promote ghcr.io/acme/app:{version} {COPY}\n{verify}"));
    }

    reader.prepare(&blocks(&chapter(PROMOTE_TO, "Withdraw a copied release"), "sh")[0]);
    assert_eq!(resolve(&reader, "app-production:latest"), resolve(&reader, "app:1.4.2"));
}

#[test]
fn a_repeated_copy_brings_a_later_vote_to_production() {
    let mut reader = start_with_production();
    reader.add_candidate("1.4.2", &["github", "garnix"]);
    let copy = format!("quorate promote ghcr.io/acme/app:git-v1.4.2 {COPY}");
    reader.prepare(&copy);
    reader.vote("1.4.2", "basement");

    let has_vote = || {
        let inspect = "quorate inspect ghcr.io/acme/app-production:1.4.2";
        reader.prepare(inspect).contains("vote of basement")
    };
    assert!(!has_vote());
    reader.prepare(&copy);
    assert!(has_vote());
}

#[test]
fn a_backport_leaves_staging_to_the_highest_version() {
    let mut reader = start_with_production();
    let promote = |version| format!("quorate promote ghcr.io/acme/app:git-v{version}");
    for version in ["1.5.0-rc.1", "1.5.0"] {
        reader.add_candidate(version, &["github"]);
        reader.prepare(&format!("{} --tag staging", promote(version)));
    }
    reader.vote("1.5.0", "garnix");

    reader.add_candidate("1.4.3", &["github", "garnix"]);
    for version in ["1.4.3", "1.5.0"] {
        reader.prepare(&format!("{} --environment production", promote(version)));
        assert_eq!(resolve(&reader, "app:staging"), resolve(&reader, "app:git-v1.5.0"));
    }
    assert_eq!(resolve(&reader, "app:latest"), resolve(&reader, "app:1.5.0"));
}

/// The commands of the staging job, or of the release job, for a version.
fn read_job(index: usize, version: &str) -> String {
    let steps = blocks(&chapter(PROMOTE_TO, "Use environments"), "console").remove(index);
    let job: Vec<_> = steps.lines().filter_map(|line| line.strip_prefix("$ ")).collect();
    job.join("\n").replace("1.4.2", version)
}

#[test]
fn the_jobs_of_a_git_tag_use_the_policy_of_main() {
    let mut reader = start_with_production();
    let with_environments = reader.read("quorate.toml");
    reader.add_candidate("1.5.0", &["github"]);
    reader.prepare(&read_job(0, "1.5.0"));

    // The commit of the backport has a policy from before the environments.
    let without_rule = with_environments.replace("environment = \"staging\"", "");
    reader.write(
        "quorate.toml",
        &without_rule.replace("environments = { staging = 1, production = 2 }", "quorum = 2"),
    );
    reader.add_candidate("1.4.3", &["github", "garnix"]);
    reader.write("quorate.toml", &with_environments);
    reader.add_candidate("1.6.0", &["github"]);
    reader.prepare(
        "quorate policy withdraw ghcr.io/acme/app:git-v1.6.0 --reason broken >> quorate.toml
        git commit --message withdraw quorate.toml; git push",
    );

    let run_job = |index, version| {
        reader.run_in_shell(&format!("git checkout v{version}\n{}", read_job(index, version)))
    };
    run_job(0, "1.6.0").exits(1).notes("withdrawn");
    run_job(0, "1.4.3").exits(1).notes("tag-not-newest");
    run_job(1, "1.4.3").exits(0);
    assert_eq!(resolve(&reader, "app:staging"), resolve(&reader, "app:git-v1.5.0"));
    assert_eq!(resolve(&reader, "app:latest"), resolve(&reader, "app:git-v1.4.3"));
}

#[test]
fn a_job_copies_no_release_that_was_withdrawn_meanwhile() {
    let mut reader = start_with_production();
    reader.add_candidate("1.4.2", &["github", "garnix"]);
    reader.prepare(
        "git clone --depth 1 --branch v1.4.2 https://github.com/acme/app ../job; cp trusted_root.json ../job
        quorate policy withdraw ghcr.io/acme/app:git-v1.4.2 --reason broken >> quorate.toml
        git commit --message withdraw quorate.toml; git push",
    );

    let steps = blocks(&chapter(PROMOTE_TO, "Use another repository"), "console").remove(0);
    let commands = steps.lines().filter_map(|line| line.strip_prefix("$ "));
    let job: Vec<_> = commands.filter(|line| line.contains("--to")).collect();
    reader.run_in_shell(&format!("cd ../job\n{}", job.join("\n"))).exits(1).notes("withdrawn");
    assert!(reader.bed.registry.writes().iter().all(|write| !write.path.contains("app-production")));
}

#[test]
fn a_copy_without_the_new_platform_names_the_edit() {
    let mut reader = start_with_production();
    let with_one_platform =
        |policy: &str| policy.replace(r#"["linux/amd64", "linux/arm64"]"#, r#"["linux/amd64"]"#);
    let since = r#"["linux/amd64"]
since = { "linux/arm64" = 1 }"#;
    reader.add_candidate("1.4.2", &["github", "garnix"]);
    let policy = with_one_platform(&reader.read("quorate.toml"));

    let copy = format!("quorate promote ghcr.io/acme/app:git-v1.4.2 {COPY} --policy quorate.toml");
    reader.write("quorate.toml", &policy.replacen(r#"["linux/amd64"]"#, since, 1));
    reader.run_in_shell(&copy).exits(1).notes("repeat that change (`since`) in this `[[image]]`");
    reader.write("quorate.toml", &policy.replace(r#"["linux/amd64"]"#, since));
    reader.prepare(&copy);
}

#[test]
fn status_offers_no_cancelled_version() {
    let mut reader = Reader::after_releases(&["1.4.2"]);
    reader.add_candidate("1.5.0", &["github", "garnix"]);
    assert!(reader.prepare("quorate status").contains("quorate promote"));

    reader.prepare(&blocks(&chapter("docs/guides/promote.md", "Cancel a version"), "sh")[0]);
    reader.merge_policy();
    let status = reader.prepare("quorate status");
    assert!(!status.contains("quorate promote"), "{status}");
    reader.run_in_shell("quorate promote ghcr.io/acme/app:git-v1.5.0").exits(1);
}

#[test]
fn the_first_backport_costs_no_earlier_release() {
    let mut reader = Reader::after_releases(&["1.4.2"]);
    let [old, _] = reader.build("old", "from before");
    for tag in ["1.3.0", "1.3"] {
        old.push(&reader.bed.registry.host(), "acme/app", tag).unwrap();
    }
    reader.add_candidate("1.3.1", &["github", "garnix"]);

    let status = reader.prepare("quorate status");
    assert!(!status.contains("tag delete"), "{status}");
    let next = status.split_once("Next:\n").unwrap().1;
    assert!(next.contains(&format!("--adopt {}", old.manifest_digest)), "{status}");

    reader.prepare(next);
    assert_eq!(resolve(&reader, "app:1.3"), resolve(&reader, "app:1.3.1"));
    let status = reader.prepare("quorate status");
    assert!(!status.contains("unapproved"), "{status}");
}

#[test]
fn each_refusal_for_a_vote_in_another_repository_names_the_option() {
    const ADVICE: &str = "add `--votes-from REPOSITORY`";

    let mut reader = Reader::in_checkout();
    reader.add_candidate("1.4.2", &["github"]);
    reader.export(&[("QUORATE_VOTES_TO", &reader.fill_placeholders("ghcr.io/acme/votes"))]);
    reader.vote("1.4.2", "garnix");
    reader.prepare("quorate promote ghcr.io/acme/app:git-v1.4.2 --votes-from ghcr.io/acme/votes");
    reader.write("one.toml", &reader.read("quorate.toml").replace("quorum = 2", "quorum = 1"));

    let commands = [
        "quorate status",
        "quorate status --policy one.toml --new-policy quorate.toml",
        "quorate promote ghcr.io/acme/app:1.4.2 --allow-rollback --dry-run",
    ];
    let has_advice = |reader: &Reader, command: &str| {
        let output = reader.run_in_shell(command);
        (output.stdout + &output.stderr).split_whitespace().collect::<Vec<_>>().join(" ").contains(ADVICE)
    };
    assert_eq!(commands.map(|command| has_advice(&reader, command)), [true; 3]);

    reader.export(&[("QUORATE_VOTES_FROM", &reader.fill_placeholders("ghcr.io/acme/votes"))]);
    assert_eq!(commands.map(|command| reader.run_in_shell(command).code), [0; 3]);
    assert_eq!(commands.map(|command| has_advice(&reader, command)), [false; 3]);
}

#[test]
fn the_guide_names_each_variable_with_the_registry_of_a_builder_in_ci() {
    let steps = chapter("docs/guides/ci-builder.md", "2. Set up the forge");
    for (file, host) in
        [("gitea.yml", "git.example"), ("gitlab-ci.yml", "registry.gitlab.com"), ("github.yml", "ghcr.io")]
    {
        let job = fs::read_to_string(path(&format!("examples/rebuilder/{file}"))).unwrap();
        for line in job.lines().map(str::trim).filter(|line| line.contains(host) && !line.starts_with('#')) {
            let (variable, _) = line.split_once(':').unwrap();
            assert!(steps.contains(&format!("`{variable}`")), "{file}: {line}");
        }
    }
}
