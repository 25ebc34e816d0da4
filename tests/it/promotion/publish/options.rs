//! The options, the variables and the git addresses of a run.

use std::fs;

use quorate_bed::Witness;

use super::project::{MAIN, Project, VERSION_RULES, find_remedy, list_offers};

#[test]
fn an_invalid_request_reads_nothing() {
    let project = Project::start(VERSION_RULES);
    let (build, public) = (&project.env.repository(), &project.public);
    let other = &format!("{build}-other");

    for (arguments, cause) in [
        (&[build, "--to", public][..], "has no `sources`"),
        (&[other, "--to", public, "--source", "source"], "is not in the `names`"),
        (&[other, "--to", public, "--source", "source"], &format!("\"{build}\", ")),
        (&[build, "--to", other, "--source", "source"], "has no rule"),
        (&[public, "--to", public, "--source", "source"], "the build repository itself"),
        (&[build, "--to", public, "--source", "source", "--quorum", "1"], "is lower than"),
    ] {
        project.operate(&[&["publish"], arguments].concat()).exits(2).fails_with(cause);
    }
    assert!(project.registry.requests().is_empty());
}

#[test]
fn all_sources_must_be_read_and_agree() {
    let project = Project::start(VERSION_RULES);
    let sources = ["https://git.example/acme/app", "https://git.example/acme/former"];
    let release = project.build("refs/tags/v1.0.0");
    for builder in ["github", "garnix"] {
        let options =
            [&release.list_options()[..], &["--source-uri", "git+https://git.example/acme/app"]].concat();
        project.env.attest_platforms(&release.release, builder, &options).exits(0);
    }
    project.promote_in_ci(&release);
    project
        .write_policies(&format!("sources = {:?}\n{VERSION_RULES}", sources.map(|url| format!("git+{url}"))));

    // Git's own setting leads both addresses to folders.
    let redirect = |url: &str, folder: &str| {
        format!("[url \"{}\"]\ninsteadOf = {url}\n", project.env.path(folder).display())
    };
    project.env.write("gitconfig", redirect(sources[0], "source") + &redirect(sources[1], "former"));
    let settings = project.env.path("gitconfig");
    let variables = [("QUORATE_POLICY", "public.toml"), ("GIT_CONFIG_GLOBAL", settings.to_str().unwrap())];
    let publish = || {
        project.env.quorate_with(&["publish", &project.env.repository(), "--to", &project.public], &variables)
    };

    publish().exits(3).fails_with("cannot read the git tags of `git+https://git.example/acme/former`");
    project.git(&["clone", "--quiet", "--bare", "--no-tags", ".", "../former"]);
    publish().exits(3).fails_with("differ in `refs/tags/v1.0.0`");
    project.assert_public(&[("1.0.0", None)]);

    project.git(&["push", "--quiet", "../former", "v1.0.0"]);
    publish().exits(0);
    project.assert_public(&[("1.0.0", Some(&release))]);
}

#[test]
fn a_login_in_the_source_is_not_printed() {
    let project = Project::start(VERSION_RULES);
    let source = format!("http://user:s3cret@{}/acme/app.git", project.env.host());
    let publish =
        ["publish", &project.env.repository(), "--to", &project.public, "--source", &source, "--verbose"];
    let output = project.operate(&publish).exits(3).notes("cannot read the git tags");
    assert!(!output.stderr.contains("s3cret"), "{}", output.stderr);
}

#[test]
fn the_variables_for_one_promotion_are_ignored() {
    let project = Project::start(VERSION_RULES);
    let [older, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    let variables = [
        ("QUORATE_PROMOTE_TAG", "edge"),
        ("QUORATE_PROMOTE_REF", "v1.0.0"),
        ("QUORATE_ALLOW_ROLLBACK", "true"),
        ("QUORATE_EXPECT_COMMIT", older.commit.as_str()),
        ("QUORATE_EXPECT_OLD", "latest=absent"),
        ("QUORATE_UNTAG", "git-1"),
        ("QUORATE_WAIT", "no duration"),
    ];
    project.run_with(&[], &variables).exits(0);
    project.assert_public(&[("1.0.0", Some(&older)), ("latest", Some(&newest)), ("edge", None)]);
}

#[test]
fn each_promotion_gets_the_options_of_the_run() {
    let project = Project::start(VERSION_RULES);
    let old = project.build(MAIN);
    project.force_public_tag(&old, "latest");
    let release = project.release("1.0.0");

    let report = project.publish_nothing(1, &[]);
    assert_eq!(list_offers(&report), ["1.0.0 refused tag-unverified"]);
    assert!(
        report["offers"][0]["error"]["hint"]
            .as_str()
            .unwrap()
            .ends_with(&format!("--adopt {}", old.release.digest))
    );

    let planning = format!("{}:CANDIDATE --to {}", project.env.repository(), project.public);
    find_remedy(&report, &planning);

    let options = ["--adopt", &old.release.digest, "--quorum", "3"];
    assert_eq!(project.publish_nothing(1, &options)["offers"][0]["verdict"], "short");

    let votes = format!("{}/home/votes", project.env.host());
    let to_own_repository = [&release.list_options()[..], &["--votes-to", &votes]].concat();
    project.env.attest_platforms(&release.release, "basement", &to_own_repository).exits(0);
    project.env.quorate(&["key", "generate", "record.key"]).exits(0);
    let more = ["--votes-from", &votes, "--record", "--key", "record.key"];
    assert!(project.run(&[&options[..], &more].concat()).exits(0).stdout.contains("✓ record"));
    project.operate(&["verify", &project.public_image("latest"), "--quorum", "3"]).exits(0);
}

#[test]
fn an_environment_raises_the_quorum() {
    let project = Project::start(
        r#"environments = { usual = 2, audited = 3 }
verify = "usual"
tag = [{ name = "{version}", rule = "immutable", environment = "usual" }]"#,
    );
    let release = project.release("1.0.0");

    assert_eq!(project.publish_nothing(1, &["--environment", "audited"])["offers"][0]["verdict"], "short");
    project.vote(&release, "basement");
    assert_eq!(list_offers(&project.publish(0, &["--environment", "audited"])), ["1.0.0 published"]);
}

#[test]
fn a_run_can_leave_out_attachments() {
    let project = Project::start(VERSION_RULES);
    for (version, options, looks_for_signatures) in
        [("1.0.0", &["--no-attachments"][..], false), ("1.1.0", &[], true)]
    {
        project.release(version);
        assert_eq!(list_offers(&project.publish(0, options)), [format!("{version} published")]);
        let requests = project.env.bed.registry.requests();
        assert_eq!(requests.iter().any(|request| request.path.contains(".sig")), looks_for_signatures);
    }
}

/// Adds a log with the key `releases.key` to the public policy, and returns its witness.
fn require_release_log(project: &Project) -> Witness {
    let witness = Witness::start("witness.test");
    let line = project.env.quorate(&["anchor", "key", &project.public, "releases.key"]).exits(0).stdout;
    witness.add_log(line.strip_prefix("log ").unwrap().trim());
    fs::write(
        project.env.path("releases.tlog"),
        format!("{line}witness one {} {}\nquorum one\n", witness.key(), witness.url()),
    )
    .unwrap();
    project.extend_public_policy("[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"7d\"");
    witness
}

#[test]
fn a_release_that_a_new_log_lacks_is_submitted_and_keeps_latest() {
    let project = Project::start(VERSION_RULES);
    let [_, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &[]);
    let _witness = require_release_log(&project);
    project.operate(&["anchor", "submit", &project.public_image("1.0.0"), "--key", "releases.key"]).exits(0);

    let report = project.publish_nothing(1, &[]);
    assert!(!report.to_string().contains("--adopt"), "{report:#}");
    let command = find_remedy(&report, "anchor submit")["command"]
        .as_str()
        .unwrap()
        .replace("KEY_FILE", "releases.key");
    project.follow(&serde_json::json!({ "command": command }));
    project.publish_nothing(0, &[]);
    project.assert_public(&[("latest", Some(&newest))]);
}

#[test]
fn a_new_log_needs_no_version_from_before_the_first_vote() {
    let project = Project::start(VERSION_RULES);
    project.force_public_tag(&project.build("refs/tags/v0.9.0"), "0.9.0");
    project.release("1.0.0");
    project.publish(0, &[]);
    let _witness = require_release_log(&project);

    let submit = |version| {
        project.operate(&["anchor", "submit", &project.public_image(version), "--key", "releases.key"])
    };
    submit("0.9.0").exits(1);
    submit("1.0.0").exits(0);
    project.publish_nothing(0, &["--all", "--release-log-key", "releases.key"]);
    project.operate(&["status", &project.public]).exits(0);
}

#[test]
fn ci_is_led_to_a_policy_that_needs_no_key_of_the_publishers_log() {
    let project = Project::start(VERSION_RULES);
    let _witness = require_release_log(&project);
    let build = project.build("refs/tags/v1.0.0");
    for builder in ["github", "garnix"] {
        project.vote(&build, builder);
    }
    let policy = fs::read_to_string(project.env.path("quorate.toml")).unwrap();
    let (public, names) = (&project.public, [&project.public, &project.env.repository()]);
    let rule = format!("repository = '{public}'\nnames = {names:?}\nplatforms = ['linux/amd64']\nquorum = 2");
    let policy =
        format!("{policy}\n[[image]]\n{rule}\n[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"7d\"\n");
    project.env.write("quorate.toml", &policy);

    project
        .env
        .quorate(&["promote", &build.release.reference])
        .exits(2)
        .notes("only your public repositories in `images`");
    project.env.write("quorate.toml", format!("{policy}images = ['{public}']"));
    project.promote_in_ci(&build);
}

#[test]
fn a_copy_of_a_published_project_keeps_its_names() {
    let project = Project::start(VERSION_RULES);
    project.release("1.0.0");
    project.publish(0, &[]);

    let own = format!("{}/mine/app", project.registry.host());
    let policy = fs::read_to_string(project.env.path("public.toml")).unwrap();
    let policy =
        policy.replace(&format!("repository = \"{}\"", project.public), &format!("repository = \"{own}\""));
    project.env.write("public.toml", policy);
    project.operate(&["publish", &project.public, "--to", &own, "--source", "source", "--all"]).exits(0);
    project.operate(&["verify", &format!("{own}:latest")]).exits(0);
}

#[test]
fn a_release_log_needs_its_key() {
    let project = Project::start(VERSION_RULES);
    let _witness = require_release_log(&project);
    let [older, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));

    let output = project.run(&[]);
    assert!(output.code != 0 && output.stdout.contains("--release-log-key"), "{}", output.stdout);
    assert!(!output.stdout.contains("`images`"), "{}", output.stdout);
    project.assert_public(&[("1.1.0", None)]);

    // The older version rightly gets no `latest`.
    let output = project.run(&["--release-log-key", "releases.key"]).exits(0);
    assert!(!output.stderr.contains("--tag"), "{}", output.stderr);
    project.assert_public(&[("1.0.0", Some(&older)), ("latest", Some(&newest))]);
    project.publish_nothing(0, &["--all", "--release-log-key", "releases.key"]);
}
