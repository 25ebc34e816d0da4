//! The stops of a new user. Each prints a command or a line that works.

use quorate_support::{AMD64, ARM64, OTHER_NAR_HASH, ProgramOutput, TestEnv, build_image, run_git};

fn run_line(env: &TestEnv, line: &str) -> ProgramOutput {
    ProgramOutput::from_command(&mut env.example_command(line))
}

fn last_line(output: &ProgramOutput) -> &str {
    output.stderr.lines().last().unwrap()
}

#[test]
fn the_hints_lead_from_tags_with_a_version_to_a_candidate() {
    let env = TestEnv::start();
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    for architecture in ["amd64", "arm64"] {
        env.push(&format!("1.4.2-{architecture}"), architecture, "hello");
    }

    let assemble = format!("quorate assemble {}", env.reference("1.4.2"));
    let without_policy = run_line(&env, &assemble).exits(2).notes("`1.4.2-amd64`, `1.4.2-arm64`");
    run_line(&env, last_line(&without_policy)).exits(0);

    let promote = format!("quorate promote {} --quorum 2", env.reference("git-v1.4.2"));
    let new_policy = last_line(&run_line(&env, &promote).exits(2)).replace("REPOSITORY", &env.repository());
    run_line(&env, &format!("quorate key generate ci.key && quorate key generate home.key && {new_policy}"))
        .exits(0);
    run_line(&env, &promote).exits(1).notes("2 votes are missing on each platform: ci and home");

    let with_policy = run_line(&env, &assemble).exits(2);
    run_line(&env, last_line(&with_policy)).exits(0);
    assert_eq!(env.tag_digest("1.4.2"), None);
}

#[test]
fn a_new_policy_is_only_printed_if_it_is_valid() {
    let env = TestEnv::start();
    let create = ["policy", "new", "registry.example/app", "--public-key", "github.key.pub"];
    assert_eq!(env.quorate(&[&create[..], &["--quorum", "2"]].concat()).exits(2).stdout, "");

    let created = env.quorate(&[&create[..], &["-o", "json"]].concat()).exits(0).json();
    let help = env.quorate(&["policy", "--help"]).stdout;
    for policy in [created["text"].as_str().unwrap(), help.split_once("quorate.toml:\n").unwrap().1] {
        env.write("new.toml", policy);
        env.quorate(&["policy", "check", "new.toml"]).exits(0);
    }
}

#[test]
fn attest_names_all_missing_values_at_once() {
    let env = TestEnv::start();
    let failed = env.quorate(&["attest", &env.reference("git-1"), "--key", "github.key"]).exits(2);
    failed.notes("`--result`").notes("`--commit`").notes("`--sequence`");
}

#[test]
fn a_detached_head_has_the_ref_of_its_only_version_tag() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    for command in [
        "init -q",
        "commit -q --allow-empty -m first",
        "tag -m one v1.4.2",
        "tag stable",
        "checkout -q v1.4.2",
    ] {
        run_git(env.folder(), &command.split(' ').collect::<Vec<_>>());
    }
    let predicate = "quorate predicate --builder github --result image.tar";
    assert!(run_line(&env, predicate).exits(0).stdout.contains("refs/tags/v1.4.2"));

    run_git(env.folder(), &["tag", "v1.5.0"]);
    assert!(!run_line(&env, predicate).exits(0).notes("`--ref`").stdout.contains("refs/"));
}

#[test]
fn a_checkout_on_a_branch_votes_for_the_version_of_the_candidate() {
    let env = TestEnv::start();
    for command in ["init -q -b main", "commit -q --allow-empty -m first", "tag v2.0.0-rc.1", "tag v2.0.0"] {
        run_git(env.folder(), &command.split(' ').collect::<Vec<_>>());
    }
    let commit = run_git(env.folder(), &["rev-parse", "HEAD"]);
    let vote = |release: &quorate_support::Release, more: &[&str]| {
        let more = [&["--commit", commit.trim()], more].concat();
        let mut votes = ["github", "garnix"].map(|builder| {
            [AMD64, ARM64].map(|(_, system)| env.attest(release, builder, system, &more).exits(0))
        });
        std::mem::take(&mut votes[0][0].stderr)
    };

    let of_branch = env.assemble_candidate("git-1", "branch");
    assert!(vote(&of_branch, &[]).contains("the vote names refs/heads/main, and no version"));

    let of_version = env.assemble_candidate("git-v2.0.0", "version");
    assert!(vote(&of_version, &[]).contains("note: using ref refs/tags/v2.0.0"));
    env.quorate(&["promote", &of_version.reference]).exits(0);
    assert_eq!(env.tag_digest("2.0.0"), Some(of_version.digest));
}

#[test]
fn a_ref_that_names_another_commit_in_the_checkout_is_refused() {
    let env = TestEnv::start();
    env.write("image.tar", build_image("amd64", "hello").docker_archive());
    for command in ["init -q", "commit -q --allow-empty -m first", "tag -m one v1.1.0"] {
        run_git(env.folder(), &command.split(' ').collect::<Vec<_>>());
    }
    let predicate = "quorate predicate --builder github --result image.tar --ref v1.1.0";
    assert!(!run_line(&env, predicate).exits(0).stderr.contains("warning"));

    run_git(env.folder(), &["commit", "-q", "--allow-empty", "-m", "second"]);
    run_line(&env, predicate).exits(2).notes("error: in the checkout, refs/tags/v1.1.0 names the commit");
}

#[test]
fn assemble_with_sources_follows_the_policy_of_the_folder() {
    let env = TestEnv::start();
    env.push("1.4.2-amd64", "amd64", "hello");
    env.push("1.4.2-arm64", "arm64", "hello");
    let assemble = |target: &str, sources: &[&str]| {
        let mut command = env.command(&["assemble", &env.reference(target)]);
        command.args(sources.iter().map(|tag| env.reference(tag))).env_remove("QUORATE_POLICY");
        quorate_support::ProgramOutput::from_command(&mut command)
    };

    for sources in [&[][..], &["1.4.2-amd64"], &["1.4.2-amd64", "1.4.2-arm64"]] {
        assemble("1.4.2", sources).exits(2).notes("git-v1.4.2");
    }
    assert_eq!(env.tag_digest("1.4.2"), None);
    assemble("git-v1.4.2", &["1.4.2-amd64", "1.4.2-arm64"]).exits(0);
}

#[test]
fn equal_images_with_different_nar_hashes_get_the_line_for_the_policy() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    for (_, system) in [AMD64, ARM64] {
        env.attest(&release, "garnix", system, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    }

    let refused = env.quorate(&["promote", &release.reference]).exits(1).notes("the images are equal");
    env.edit_policy("quorum", &format!("{}\nquorum", last_line(&refused)));
    env.quorate(&["promote", &release.reference]).exits(0);
}

#[test]
fn the_hint_for_an_invalid_first_policy_names_the_wrong_option() {
    let env = TestEnv::start();
    let create =
        |option| env.quorate(&["policy", "new", "r.example/app", "--public-key=github.key.pub", option]);

    create("--platform=linux/amd64").exits(0);
    create("--platform=windows/amd64").exits(2).notes("hint: give `--platform`");
    create("--quorum=2").exits(2).notes("as many keys as `--quorum`");
}
