//! The advice of checks for the user of someone else's image, who has no key and cannot vote.

use std::fs;

use quorate_support::{AMD64, NAR_HASH, ProgramOutput, TestEnv};

/// Runs lines in a folder that has none of the project's files.
fn run_as_user(env: &TestEnv, lines: &str) -> ProgramOutput {
    fs::create_dir_all(env.path("user")).unwrap();
    let mut shell = env.example_command(lines);
    ProgramOutput::from_command(
        shell.current_dir(env.path("user")).env("QUORATE_TRUSTED_ROOT", env.path("root.json")),
    )
}

/// The text, the HTML report and the job summary of a refusal.
fn verify_in_all_formats(env: &TestEnv, images: &[&str]) -> [String; 3] {
    let summary = env.path("summary.md");
    let _ = fs::remove_file(&summary);
    let job = [("GITHUB_ACTIONS", "true"), ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap())];
    let run = env.quorate_with(&[&["verify", "--report", "report.html"], images].concat(), &job).exits(1);

    let read = |file| fs::read_to_string(env.path(file)).unwrap();
    [run.stdout + &run.stderr, read("report.html"), read("summary.md").replace('\\', "")]
}

/// The lines of the guide from the one that begins with `start` to the end of its block.
fn read_guide_lines(start: &str) -> String {
    let read = |page| fs::read_to_string(format!("{}/docs/{page}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let guide = read("guides/verify.md") + &read("guides/rebuilder.md");
    let lines = guide.lines().map(str::trim).skip_while(|line| !line.starts_with(start));
    let lines: Vec<&str> = lines.take_while(|line| *line != "```").collect();
    assert!(!lines.is_empty(), "{start}");
    lines.join("\n")
}

/// Runs lines of the guide. The tests do not need `curl`, so a function copies the published policy.
fn follow_guide(env: &TestEnv, lines: &str) -> ProgramOutput {
    let lines = lines.replace("ghcr.io/", &format!("{}/", env.host()));
    run_as_user(env, &format!("curl() {{ cp ../quorate.toml \"$3\"; }}\n{lines}"))
}

#[test]
fn the_lines_of_the_guide_approve_a_release_until_a_new_copy_withdraws_it() {
    let env = TestEnv::start();
    let keys = "github.key.pub,basement.key.pub";
    env.write_policy(
        env.quorate(&["policy", "new", &env.repository(), "--public-key", keys]).exits(0).stdout,
    );
    let release = env.assemble_candidate("git-1", "hello");
    let elsewhere = format!("{}/home/votes", env.host());
    env.attest_platforms(&release, "github", &["--ref", "refs/tags/v1.4.2"]).exits(0);
    env.attest_platforms(&release, "basement", &["--ref", "refs/tags/v1.4.2", "--votes-to", &elsewhere])
        .exits(0);
    env.quorate(&["promote", &release.reference, "--votes-from", &elsewhere]).exits(0);

    let for_readme = read_guide_lines("# Verify a release");
    assert_eq!(for_readme.lines().count(), 3);
    follow_guide(&env, &for_readme).exits(1).notes("--votes-from");
    let with_votes = "quorate verify ghcr.io/acme/app:latest --policy app-policy.toml --votes-from";
    follow_guide(&env, &read_guide_lines(with_votes)).exits(0);

    env.attest_platforms(&release, "basement", &["--ref", "refs/tags/v1.4.2"]).exits(0);
    let for_users = read_guide_lines("curl");
    let approved = follow_guide(&env, &for_users).exits(0).stdout;
    for shown in read_guide_lines("version 1.4.2").lines().filter(|line| !line.contains('…')) {
        assert!(approved.contains(shown), "{shown}: {approved}");
    }

    let withdrawal =
        env.quorate(&["policy", "withdraw", &release.reference, "--reason", "broken"]).exits(0).stdout;
    env.append_to_policy(&withdrawal);
    follow_guide(&env, for_users.lines().last().unwrap()).exits(0);
    follow_guide(&env, &for_users).exits(1).notes("withdrawn").notes("use another release");
}

#[test]
fn a_check_without_a_policy_first_advises_the_policy_of_the_project() {
    let env = TestEnv::start();
    let image = env.reference("1.4.2");
    for line in
        [format!("verify {image}"), "audit pod.yaml".to_owned(), format!("rebuild {image} --state state")]
    {
        run_as_user(&env, &format!("quorate {line}")).exits(2).notes("hint: get the project's policy");
    }

    let promote = run_as_user(&env, &format!("quorate promote {image}")).exits(2).notes("quorate policy new");
    assert!(!promote.stderr.contains("get the project's policy"), "{}", promote.stderr);
}

#[test]
fn a_policy_without_its_key_files_leads_to_them() {
    let env = TestEnv::start();
    let image = env.approved_candidate("git-1", "1").reference;
    let verify = format!("quorate verify {image} --policy quorate.toml");

    run_as_user(&env, &format!("cp ../quorate.toml .; {verify}")).exits(2).notes("Get them from the project");
    run_as_user(&env, &format!("cp ../*.pub .; {verify}")).exits(0);
}

#[test]
fn a_url_as_policy_leads_to_a_download_that_overwrites_nothing() {
    let env = TestEnv::start();
    let image = env.approved_candidate("git-1", "1").reference;
    let url = format!("http://{}/acme/app/quorate.toml", env.host());
    let requests = env.bed.registry.requests().len();
    let verify = |url: &str| run_as_user(&env, &format!("quorate verify {image} --policy {url}")).exits(2);

    let stop = verify(&url).notes(&format!("\ncurl -fsSL -o quorate.toml {url}\n")).stderr;
    assert_eq!(env.bed.registry.requests().len(), requests);
    run_as_user(&env, &format!("cp ../quorate.toml ../*.pub .; {}", stop.lines().last().unwrap())).exits(0);

    verify(&url).notes("-o quorate-2.toml ").notes("--policy quorate-2.toml");
    let with_login = verify(&url.replace("://", "://me:s3cret@")).notes(&url).stderr;
    assert!(!with_login.contains("s3cret"), "{with_login}");

    let with_token = verify(&format!("'{url}?private_token=s3cret'")).notes("add it again").stderr;
    assert!(with_token.contains(&format!("{url}\n")) && !with_token.contains("s3cret"), "{with_token}");
}

#[test]
fn a_download_that_is_not_the_policy_is_named_in_a_few_lines() {
    let env = TestEnv::start();
    let long_line = "word ".repeat(40_000);
    let page = format!("\n<!DOCTYPE html><html>{long_line}</html>");
    for (content, name, advice) in [
        (page.as_str(), "a web page", "the raw file"),
        ("version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 9\n", "git-lfs", "git lfs pull"),
        ("404: Not Found", "the error of a server", "the raw file"),
        (r#"{"message":"404 Project Not Found"}"#, "JSON", "the raw file"),
        ("", "is empty", "the raw file"),
        (&long_line, "line 1", "correct the policy"),
    ] {
        env.write("download.toml", content);
        let run = env.quorate(&["verify", &env.reference("1.4.2"), "--policy", "download.toml"]);
        let error = run.exits(2).fails_with(name).notes(advice).stderr;
        assert!(error.len() < 500 && !error.contains("key generate"), "{error}");
    }
}

#[test]
fn a_builder_without_votes_leads_to_its_repository() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let elsewhere = format!("{}/home/votes", env.host());
    let assert_advice = |images: &[&str]| {
        for output in verify_in_all_formats(&env, images) {
            assert!(output.contains("--votes-from") && !output.contains("quorate attest"), "{output}");
        }
    };

    assert_advice(&[&release.reference]);
    env.attest_all(&release, &["github"]);
    env.attest_platforms(&release, "garnix", &["--votes-to", &elsewhere]).exits(0);
    assert_advice(&[&release.reference]);
    assert_advice(&[&release.reference, &env.approved_candidate("git-2", "2").reference]);
    env.quorate(&["verify", &release.reference, "--votes-from", &elsewhere]).exits(0);

    assert!(env.quorate(&["verify", "-h"]).exits(0).stdout.contains("--votes-from"));
    let promote =
        env.quorate(&["promote", &release.reference]).exits(1).notes("repeat the job of a missing builder");
    assert!(!promote.stdout.contains("quorate attest"), "{}", promote.stdout);
}

#[test]
fn another_repository_is_not_advised_if_each_builder_has_a_vote_here() {
    let env = TestEnv::start();
    env.edit_policy("quorum = 2", "quorum = 3");
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    env.attest(&release, "basement", AMD64.1, &[]).exits(0);

    for output in verify_in_all_formats(&env, &[&release.reference]) {
        assert!(output.contains("do not use this image"), "{output}");
        assert!(!output.contains("--votes-from") && !output.contains("quorate attest"), "{output}");
    }
}

#[test]
fn a_dissent_leads_to_the_maintainers() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let other = quorate_support::build_image("amd64", "other").config_digest;
    let dissent = ["--sequence", "1", "--nar-hash", NAR_HASH, "--record-dissent"];
    env.attest_as(&release.reference, "basement", AMD64.1, &other, &dissent);

    for output in verify_in_all_formats(&env, &[&release.reference]) {
        assert!(output.contains("do not use this image until"), "{output}");
    }
}

#[test]
fn inspect_shows_the_git_repository_of_a_vote() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_platforms(&release, "github", &["--source-uri", quorate_support::SOURCE]).exits(0);

    let tree = env.quorate(&["inspect", &release.reference]).exits(0).stdout;
    assert_eq!(tree.matches(quorate_support::SOURCE).count(), 2, "{tree}");
}
