//! Runs the commands of each page, from the situation with which the page begins.

use std::collections::BTreeSet;
use std::fs;

use quorate_bed::Witness;
use quorate_support::{clean_command, insert_rules, quorate_program};

use super::pages::{
    CHANGE_POLICY, DISSENT, FIRST_RELEASE, POLICY, README, ROLLBACK, blocks, chapter, list_pages, read,
    split_before,
};
use super::reader::{COMMIT, Reader};
use crate::images::nix2container::nix2container_image;

/// Defines a test for each page, and `TESTED_PAGES`. A story gets its page, and returns how many of its commands it has run.
macro_rules! stories {
    ($($name:ident: $page:expr => $story:expr,)+) => {
        const TESTED_PAGES: &[&str] = &[$($page),+];

        $(#[test]
        fn $name() {
            assert_eq!($story($page), count_commands($page), "the story must run each command of {}", $page);
        })+
    };
}

stories! {
    readme: README => |page| release_nix_images(page, false),
    readme_in_a_job: README => |page| release_nix_images(page, true),
    attest: "docs/guides/attest.md" => vote_in_job,
    branches: "docs/guides/branches.md" => release_backport,
    kubernetes: "docs/guides/kubernetes.md" => continue_trial,
    nodes: "docs/guides/nodes.md" => continue_trial,
    other_tools: "docs/guides/other-tools.md" => continue_trial,
    promote: "docs/guides/promote.md" => release_version,
    promote_to: "docs/guides/promote-to.md" => release_to_staging_and_production,
    release_log: "docs/guides/release-log.md" => start_release_log,
    reproducible: "docs/guides/reproducible.md" => continue_trial,
    verify: "docs/guides/verify.md" => continue_trial_in_checkout,
    troubleshoot: "docs/runbooks/README.md" => restore_moved_tag,
    change_policy: CHANGE_POLICY => make_each_policy_change,
    clean_up: "docs/runbooks/clean-up.md" => |page| Reader::after_releases(&["1.4.2"]).follow(&read(page)),
    dissent: DISSENT => sign_and_waive_dissent,
    roll_back: ROLLBACK => roll_back_and_release_fix,
    actions: "docs/reference/actions.md" => continue_trial_in_job,
    images: "docs/reference/images.md" => continue_trial,
    policy: POLICY => continue_trial,
    promotion: "docs/reference/promotion.md" => continue_trial,
    signing: "docs/reference/signing.md" => vote_in_job,
}

/// Also counts the commands of indented blocks, so that a story cannot skip them.
fn count_commands(page: &str) -> usize {
    let text = read(page);
    let lines = text.split("```").filter(|block| block.starts_with("console\n")).flat_map(str::lines);
    lines.filter(|line| line.trim_start().starts_with("$ ")).count()
}

#[test]
fn each_page_with_commands_has_a_story() {
    let pages = list_pages();
    let with_commands: BTreeSet<&str> =
        pages.iter().map(String::as_str).filter(|page| count_commands(page) > 0).collect();
    // The trial is the beginning of several stories.
    assert_eq!(with_commands, TESTED_PAGES.iter().copied().chain([FIRST_RELEASE]).collect());

    let commands: usize = with_commands.into_iter().map(count_commands).sum();
    assert!(commands >= 70, "the pages have only {commands} commands");
}

fn continue_trial(page: &str) -> usize {
    Reader::after_trial().follow(&read(page))
}

fn continue_trial_in_checkout(page: &str) -> usize {
    let mut reader = Reader::after_trial();
    reader.create_forge();
    reader.prepare("git init; git remote add origin https://github.com/acme/app; git add quorate.toml *.pub");
    reader.tag_commit("1.4.2");
    reader.follow(&read(page))
}

fn continue_trial_in_job(page: &str) -> usize {
    let mut reader = Reader::after_trial();
    reader.enter_github_job(COMMIT, "refs/heads/main");
    reader.follow(&read(page))
}

/// Splits a page at a text, before which something else happens.
fn split_page(page: &str, text: &str) -> (String, String) {
    let whole = read(page);
    let (before, after) = split_before(&whole, text);
    (before.to_owned(), after.to_owned())
}

fn release_nix_images(page: &str, is_github_job: bool) -> usize {
    let mut reader = Reader::in_checkout();
    reader.write("quorate.toml", &blocks(&read(page), "toml")[0]);

    let commit = reader.tag_commit("1.4.2");
    if is_github_job {
        reader.enter_github_job(&commit, "refs/tags/v1.4.2");
    }
    reader.prepare("git checkout v1.4.2");
    for architecture in ["amd64", "arm64"] {
        let (result, image) = nix2container_image(architecture);
        fs::write(reader.folder.join(format!("result-{architecture}")), result).unwrap();
        let tag = format!("git-v1.4.2-{architecture}");
        image.push(&reader.bed.registry.host(), "acme/app", &tag).unwrap();
    }
    reader.save_digests("../digests", "git-v1.4.2");

    // This vote would arrive while `release` waits. The page's `rebuild` needs Nix, so `nix_matrix` of `tests/peers` runs it.
    reader.prepare("quorate assemble ghcr.io/acme/app:git-v1.4.2 --digests ../digests");
    reader.prepare(
        "quorate attest ghcr.io/acme/app:git-v1.4.2 --builder basement --key ../basement.key \
         --result result-amd64 --result result-arm64",
    );
    reader.follow(&read(page))
}

#[test]
fn the_commands_of_the_readme_for_a_bad_day_work() {
    let reader = Reader::after_releases(&["1.4.2", "1.5.0"]);
    let table = chapter(README, "On a bad day");
    let commands: Vec<&str> = table.split('`').filter(|code| code.starts_with("quorate ")).collect();
    assert!(commands.len() >= 5, "{commands:?}");

    for command in commands {
        // The policy of this project calls its second builder `garnix`.
        reader.prepare(&command.replace("basement", "garnix"));
        reader.prepare("git checkout quorate.toml");
    }
}

/// The trial only adds a third builder.
#[test]
fn the_first_pages_teach_one_policy_without_a_warning() {
    let [readme, trial] = [README, FIRST_RELEASE].map(|page| blocks(&read(page), "toml").remove(0));
    let common_tables: Vec<&str> = trial.split("\n\n").filter(|table| !table.contains("garnix")).collect();
    assert_eq!(readme, common_tables.join("\n\n"));
    assert_eq!(trial, read("examples/quickstart/policy.toml").trim_end());

    let reader = Reader::in_checkout();
    for policy in [readme, trial] {
        reader.write("quorate.toml", &policy);
        assert_eq!(reader.run_in_shell("quorate policy check --strict").exits(0).stderr, "");
    }
}

fn vote_in_job(page: &str) -> usize {
    let mut reader = Reader::in_checkout();
    let name = "name = \"github\"\n";
    let certificate = "issuer = 'https://token.actions.githubusercontent.com'\n\
        san = 'https://github.com/acme/app/.github/workflows/build.yml@refs/tags/v1.4.2'\n";
    reader.write("quorate.toml", &reader.read("quorate.toml").replace(name, &format!("{name}{certificate}")));

    let commit = reader.add_candidate("1.4.2", &[]);
    reader.enter_github_job(&commit, "refs/tags/v1.4.2");
    reader.follow(&read(page))
}

fn release_version(page: &str) -> usize {
    let mut reader = Reader::after_releases(&["1.4.2"]);
    reader.add_candidate("1.5.0", &["github", "garnix"]);
    let commands = reader.follow(&split_page(page, "\n## ").0);

    reader.add_candidate("1.5.1", &["github"]);
    commands + reader.follow(&chapter(page, "See what is released"))
}

fn release_backport(page: &str) -> usize {
    let mut reader = Reader::after_releases(&["1.4.2", "1.5.0"]);
    reader.add_candidate("1.4.3", &["github", "garnix"]);
    reader.follow(&chapter(page, "Release a backport"))
}

fn release_to_staging_and_production(page: &str) -> usize {
    let (staging, production) = split_page(page, "In the release job");
    let mut reader = Reader::in_checkout();
    let [environments, tag_rule]: [String; 2] = blocks(&staging, "toml").try_into().unwrap();
    let policy = reader.read("quorate.toml").replace("quorum = 2", &environments);
    reader.write("quorate.toml", &insert_rules(&policy, &tag_rule));
    reader.add_candidate("1.4.2", &["github"]);
    let commands = reader.follow(&staging);

    reader.vote("1.4.2", "garnix");
    commands + reader.follow(&production)
}

fn start_release_log(page: &str) -> usize {
    let (new_key, rest) = split_page(page, "```text");
    let mut reader = Reader::after_trial();
    let commands = reader.follow(&new_key);

    let line = reader.last_output.lines().next().unwrap().to_owned();
    let _witnesses = ["one", "two", "three"].map(|name| {
        let witness = Witness::start(&format!("witness-{name}.example"));
        witness.add_log(line.strip_prefix("log ").unwrap());
        reader.add_placeholder(&format!("witness-{name}.example+…"), &witness.key());
        reader.add_placeholder(&format!("https://witness-{name}.example/"), &witness.url());
        witness
    });
    reader.write("releases.tlog", &blocks(&rest, "text")[0].replace("log ghcr.io/acme/app+…", &line));
    reader.write("quorate.toml", &(reader.read("quorate.toml") + &blocks(&rest, "toml")[0]));
    let commands = commands + reader.follow(&rest);

    // The publisher's step has only the variables that the page and the example workflow give it.
    let step = blocks(&chapter(page, "Use the log"), "yaml").pop().unwrap();
    let value_of = |key: &str| step.lines().find_map(|line| line.split_once(key)).unwrap().1;
    let key = reader.read("../releases.key");
    reader.export(&[
        ("QUORATE_POLICY", "quorate.toml"),
        ("RELEASE_LOG_KEY", &key),
        ("QUORATE_RELEASE_LOG_KEY", value_of("QUORATE_RELEASE_LOG_KEY: ")),
    ]);
    assert!(reader.prepare(value_of("run: ./")).contains("witnessed"));
    commands
}

fn restore_moved_tag(page: &str) -> usize {
    let (diagnosis, rest) = split_page(page, "Run the command under `Next:`");
    let mut reader = Reader::after_releases(&["1.4.2"]);
    reader.push_unvoted_latest();
    let commands = reader.follow(&diagnosis);

    let status = reader.prepare("quorate status");
    reader.prepare(status.split_once("Next:\n").unwrap().1);
    assert_latest(&reader, "1.4.2");
    commands + reader.follow(&rest)
}

/// Each chapter is a task of its own, after which the preview of the introduction must pass.
fn make_each_policy_change(page: &str) -> usize {
    let preview = blocks(&read(page), "sh").remove(0);

    let changes = [
        ("Revoke a stolen key", ""),
        ("Replace a key", "quorate key generate ../garnix-2.key"),
        ("Add a platform", ""),
        ("Move to another registry", ""),
    ];
    let make_change = |(heading, steps_before_edit)| {
        let mut reader = Reader::after_releases(&["1.4.2"]);
        reader.prepare(steps_before_edit);
        let steps = chapter(page, heading);
        let (edit, votes) = steps.split_once("### Vote again").unwrap_or((&steps, ""));
        let mut commands = reader.follow(edit);
        if !votes.is_empty() {
            reader.merge_policy();
            commands += reader.follow(votes);
        }

        // `main` may have the change by now, but the git tag has the policy from before.
        reader.prepare(&format!(
            "git switch main\n{}",
            preview.replace("--new-policy", "--policy-ref refs/tags/v1.4.2 --new-policy")
        ));
        // The policy must work without further files.
        reader.prepare("rm *.pub");
        assert_latest(&reader, "1.4.2");
        commands
    };
    changes.into_iter().map(make_change).sum()
}

fn sign_and_waive_dissent(page: &str) -> usize {
    let mut reader = Reader::after_releases(&["1.4.2"]);
    let mut commands = reader.follow(&chapter(page, "Sign a dissent"));
    reader.prepare("git switch main");
    commands += reader.follow(&chapter(page, "Show the difference"));

    let waiver = reader.copy_printed_waiver(&chapter(page, "Waive a mistaken dissent"));
    commands + reader.follow(&waiver)
}

fn roll_back_and_release_fix(page: &str) -> usize {
    let mut reader = Reader::after_releases(&["1.4.3", "1.5.0"]);
    let commands = reader.follow(&read(page));
    reader.merge_policy();

    reader.run_step("quorate promote ghcr.io/acme/app:git-v1.5.0\n…(withdrawn)…\n# exit code 1");
    assert_latest(&reader, "1.4.3");

    reader.add_candidate("1.4.4", &["github", "garnix"]);
    reader.prepare("quorate promote ghcr.io/acme/app:git-v1.4.4");
    assert_latest(&reader, "1.4.4");
    commands
}

/// The jobs of `init` rely on this.
#[test]
fn a_promotion_after_the_withdrawal_replaces_the_rollback() {
    let mut reader = Reader::after_releases(&["1.4.3", "1.5.0"]);
    reader.follow(&chapter(ROLLBACK, "Withdraw a release"));
    reader.merge_policy();

    reader.run_step("quorate promote ghcr.io/acme/app:1.4.3\n…the withdrawn release…`1.5`,…`1.5.0`…");
    assert_latest(&reader, "1.4.3");
}

#[track_caller]
fn assert_latest(reader: &Reader, version: &str) {
    let report = reader.prepare("quorate verify ghcr.io/acme/app:latest --policy quorate.toml");
    assert!(report.contains(&format!("version {version}")), "{report}");
}

/// Prints what `jq -r .image.digest FILE` prints, so that the tests do not need `jq`.
#[cfg(unix)]
const JQ: &str = r#"while read -r key value; do
    case $key in
    '"image":') image=yes ;;
    '"digest":') if [ -n "${image-}" ]; then value=${value#\"}; echo "${value%%\"*}"; exit; fi ;;
    esac
done < "$3""#;

/// Runs the deployment script with a fake `kubectl` that records its arguments.
#[cfg(unix)]
#[test]
fn the_deployment_script_starts_only_the_judged_image() {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    let mut reader = Reader::after_releases(&["1.4.2"]);
    let folder = reader.folder.clone();
    // As several steps of a job, the lines would lose their variables.
    let [script]: [String; 1] =
        blocks(&chapter("docs/guides/verify.md", "Deploy an image"), "sh").try_into().unwrap();
    reader.write("deploy", &script);
    fs::create_dir(folder.join("bin")).unwrap();
    symlink(quorate_program(), folder.join("bin/quorate")).unwrap();
    for (name, program) in [("kubectl", "echo \"$*\" >> \"$STARTED\""), ("jq", JQ)] {
        let file = folder.join("bin").join(name);
        fs::write(&file, format!("#!/bin/sh\n{program}\n")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let deploy = |reader: &Reader| {
        let started = folder.join("started");
        let _ = fs::remove_file(&started);
        let output = clean_command("/bin/sh")
            .arg("deploy")
            .envs(&reader.environment)
            .env("PATH", format!("{}:{}", folder.join("bin").display(), reader.environment["PATH"]))
            .env("STARTED", &started)
            .current_dir(&folder)
            .output()
            .unwrap();
        (output.status.code(), fs::read_to_string(started).ok())
    };
    let repository = reader.fill_placeholders("ghcr.io/acme/app");
    let digest = reader.prepare("quorate resolve ghcr.io/acme/app:1.4.2");
    assert_eq!(
        deploy(&reader),
        (Some(0), Some(format!("set image deployment/app app={repository}@{digest}")))
    );

    // The job has the checkout of the git tag, and the withdrawal is on `main`.
    reader.prepare(
        "quorate policy withdraw ghcr.io/acme/app:1.4.2 --reason broken >> quorate.toml
        git commit --message withdraw quorate.toml; git push; git checkout v1.4.2",
    );
    assert_eq!(deploy(&reader), (Some(1), None));
    reader.prepare("git switch main; git revert --no-edit HEAD; git push");
    assert_eq!(deploy(&reader).0, Some(0));

    reader.follow(&chapter(DISSENT, "Sign a dissent"));
    assert_eq!(deploy(&reader), (Some(1), None));
}
