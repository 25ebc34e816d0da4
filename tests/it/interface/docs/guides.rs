//! The safeguards that the printed policies and jobs must keep: protected refs, a hidden key, and a current policy after a wait.

use std::collections::BTreeSet;
use std::fs;

use quorate_support::source_tree::list_files_below;

use super::pages::{README, blocks, list_blocks, list_pages, path, read, split_before};
use super::reader::Reader;

const DOCKER_GUIDE: &str = "docs/guides/merge-job.md";
const NIX_GUIDE: &str = "docs/guides/nix2container.md";
const DEFAULT_REFS: &str = "refs = [\"refs/tags/v*\"]";

fn list_code_spans(text: &str) -> BTreeSet<&str> {
    text.split('`').skip(1).step_by(2).collect()
}

/// The patterns of git tags in the first paragraph that has `words`.
fn list_protected_patterns<'a>(text: &'a str, words: &str) -> BTreeSet<&'a str> {
    let (_, rest) = split_before(text, words);
    let spans = list_code_spans(rest.split("\n\n").next().unwrap());
    spans.into_iter().filter(|span| span.contains("v*")).collect()
}

#[test]
fn each_guide_protects_all_refs_that_its_policy_accepts() {
    let reader = Reader::in_checkout();
    let generated = reader.read("quorate.toml");

    for (page, start, protection) in [
        (README, "## Release an image", "[protect the git tags]"),
        (NIX_GUIDE, "## Before you begin", "**Protect the git tags"),
        (DOCKER_GUIDE, "## Before you begin", "**Protect the git tags"),
        ("docs/guides/init.md", "## Before the first release", "**Protect the git tags"),
        ("docs/guides/forge.md", "## GitHub", "Include by pattern"),
        ("docs/guides/branches.md", "## Git tags with a prefix", "**Protect each pattern"),
    ] {
        let text = read(page);
        let (_, text) = split_before(&text, start);
        // A page without a policy is about the git tags that `init` proposes.
        let lines = blocks(text, "toml")
            .into_iter()
            .find(|block| block.contains("refs = "))
            .unwrap_or_else(|| DEFAULT_REFS.to_owned());
        let policy = if lines.starts_with("version = ") {
            lines
        } else {
            generated.replacen(DEFAULT_REFS, &lines, 1).replace(&format!("\n{DEFAULT_REFS}\n"), "\n")
        };
        reader.write("quorate.toml", &policy);

        let report = reader.prepare("quorate policy check");
        let required = report.lines().find(|line| line.trim_start().starts_with("protect ")).unwrap();
        assert_eq!(list_protected_patterns(text, protection), list_code_spans(required), "{page}: {start}");
    }
}

#[test]
fn only_the_protected_git_tags_can_use_the_key_of_a_merge_job() {
    let text = read("docs/guides/forge.md");
    let (_, setting) = split_before(&text, "create the environment `release`");
    let allowed = list_protected_patterns(setting, "allow only");
    assert!(!allowed.is_empty());
    assert!(allowed.is_subset(&list_protected_patterns(&text, "Include by pattern")));
    assert!(setting.contains("with `environment: release`"));
}

/// A certificate names the workflow, so each job with an identity token could vote.
#[test]
fn only_the_merge_job_of_a_printed_workflow_can_sign() {
    for page in [NIX_GUIDE, DOCKER_GUIDE] {
        let text = read(page);
        assert!(text.contains("require = { source_repository_owner_identifier = "), "{page}");

        let mut merge_jobs = 0;
        for block in blocks(&text, "yaml") {
            let (others, merge_job) = block.split_once("  merge:\n").unwrap_or((&block, ""));
            assert!(!others.contains("id-token") && !block.contains("secrets."), "{page}: {block}");
            assert_eq!(
                merge_job.contains("id-token: write"),
                block.contains("quorate release"),
                "{page}: {block}"
            );
            assert!(merge_job.lines().all(|line| line.starts_with("    ")), "{page}: a job follows `merge`");
            merge_jobs += usize::from(block.contains("quorate release"));
        }
        assert_eq!(merge_jobs, 1, "{page}");
    }
}

/// The scripts and jobs of the manual and the examples, each with its file. The generated pages only show the options.
fn list_printed_jobs() -> Vec<(String, String)> {
    let mut jobs = Vec::new();
    for page in list_pages().into_iter().filter(|page| !page.starts_with("docs/reference/cli/")) {
        // A block in a list is indented.
        let text = read(&page).lines().map(str::trim_start).collect::<Vec<_>>().join("\n");
        for (language, block) in list_blocks(&text) {
            let commands: Vec<&str> =
                block.lines().filter(|line| language != "console" || line.starts_with("$ ")).collect();
            jobs.push((page.clone(), commands.join("\n")));
        }
    }

    let examples = list_files_below(&path("examples")).into_iter();
    jobs.extend(examples.map(|file| (file.display().to_string(), fs::read_to_string(file).unwrap())));
    jobs
}

#[test]
fn each_printed_job_that_waits_follows_the_policy() {
    let mut waits = 0;
    for (file, job) in list_printed_jobs() {
        let job = job.replace("\\\n", " ");
        // The check of a pull request also needs `main` for its diff and for the cluster file.
        let fetches_policy = job.contains("+refs/heads/") && file != "docs/guides/gitops.md";
        assert!(!fetches_policy && !job.contains("--policy-ref origin/main"), "{file} fetches by hand");

        for wait in job.lines().filter(|line| {
            (line.contains("quorate promote ") || line.contains("quorate release "))
                && line.contains(" --wait ")
        }) {
            assert!(
                (wait.contains(" --fetch-policy") || !wait.contains(" --policy"))
                    && !wait.contains("|| true"),
                "{file}: {wait}"
            );
            // This job must send its transaction between the wait and the promotion.
            assert_eq!(wait.contains(" --dry-run"), file == "docs/guides/contract.md", "{file}: {wait}");
            waits += 1;
        }
    }
    assert!(waits >= 8, "only {waits} jobs wait");
}

/// An option for the policy or the commit would replace the safe default.
#[test]
fn the_commands_of_a_merge_job_rely_on_their_defaults() {
    for page in [NIX_GUIDE, DOCKER_GUIDE] {
        let workflow =
            blocks(&read(page), "yaml").into_iter().find(|block| block.contains("quorate release"));
        let workflow = workflow.unwrap();
        let (_, job) = split_before(&workflow, "  merge:\n");
        assert_eq!(job.matches("actions/checkout@").count(), 1, "{page}");
        assert!(!job.contains("sha256:") && !job.contains("persist-credentials"), "{page}");

        let steps = job.lines().filter_map(|line| line.trim().strip_prefix("- run: quorate "));
        let commands = steps.map(|step| {
            let mut words = step.split(' ');
            let command = words.next().into_iter();
            command.chain(words.filter(|word| word.starts_with("--"))).collect::<Vec<_>>().join(" ")
        });
        assert_eq!(commands.collect::<Vec<_>>(), ["release --digests --adopt --wait"], "{page}");
    }
}

/// With `--policy quorate.toml`, the checkout of a git tag would approve that release after its withdrawal.
#[test]
fn the_first_pages_verify_with_the_current_policy() {
    for page in [README, NIX_GUIDE, DOCKER_GUIDE] {
        let text = read(page);
        let lines = text.lines().map(|line| line.trim_start_matches("$ "));
        let commands: Vec<&str> = lines.filter(|line| line.starts_with("quorate verify ")).collect();
        assert!(
            matches!(commands[..], [command] if command.ends_with(" --fetch-policy")),
            "{page}: {commands:?}"
        );
    }
}
