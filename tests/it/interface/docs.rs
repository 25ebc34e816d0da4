//! Checks the documentation: policies load, tables are complete, examples parse, and command lines print the
//! output that is shown below them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use quorate::attestation::Statement;
use quorate::oci::handover::AssemblyPlan;
use quorate::policy::{Glob, Policy};
use quorate_bed::image::{self, Image};
use quorate_bed::issuer::github_job;
use quorate_bed::{Bed, Fulcio, Issuer, RegistryOptions, Witness, keyless_root};
use quorate_support::source_tree::{list_folder, list_names};
use quorate_support::{clean_command, run_git};
use serde_json::Value;

use crate::votes::attest::nix2container_image;

const README: &str = "README.md";
/// The page whose command lines run first. Those of the other pages continue from there.
const FIRST_RELEASE: &str = "docs/first-release.md";
const INDEX: &str = "docs/README.md";
const MONITOR: &str = "docs/monitor.md";

const POLICY: &str = "docs/policy.md";
const PREDICATES: &str = "docs/predicates.md";
const CONTRACT: &str = "docs/contract.md";

/// These two pages are about several releases, with their own policy.
const VERSIONS: &str = "docs/versions.md";
const WITHDRAWAL: &str = "docs/roll-back.md";
/// This page changes the policy.
const RELEASE_LOG: &str = "docs/release-log.md";
/// This page blocks the release, so its command lines run last.
const DISSENT: &str = "docs/dissent.md";
/// The command lines of these pages belong into CI jobs.
const JOB_PAGES: [&str; 4] = ["docs/actions.md", "docs/promote.md", "docs/promote-to.md", "docs/signing.md"];
const BENCHMARKS: &str = "benches/README.md";

/// Pages outside of the manual, to which it links.
const OTHER_PAGES: &[&str] = &[
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "INVARIANTS.md",
    "SECURITY.md",
    BENCHMARKS,
    "tests/threats.md",
    "crates/page/README.md",
    "tests/peers/README.md",
];

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The README, the index, and the pages in the order of the index.
fn list_pages() -> Vec<String> {
    let index = read(INDEX);
    let (_, lists) = index.split_once("\n## ").unwrap();
    let links = lists.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(')'));
    let pages = links.map(|link| format!("docs/{link}"));
    [README, INDEX].map(str::to_owned).into_iter().chain(pages).collect()
}

/// A policy with the tables of a fragment. They replace its `[[image]]`, and a builder of the same name.
fn complete_policy(whole: &str, fragment: &str) -> String {
    if fragment.starts_with("version = 1") {
        return fragment.to_owned();
    }

    let identify = |table: &str| {
        table.split("\nrepository").next().unwrap().split("\noperator").next().unwrap().to_owned()
    };
    let replaced: Vec<String> = fragment.split("\n\n").map(identify).collect();
    let kept = whole.split("\n\n").filter(|table| !replaced.contains(&identify(table)));
    kept.chain([fragment]).collect::<Vec<_>>().join("\n\n")
}

/// A chapter of a page, and the rest of this page.
fn chapter(page: &str, heading: &str) -> (String, String) {
    let text = read(page);
    let (before, rest) = text.split_once(&format!("\n## {heading}\n")).unwrap_or_else(|| panic!("{heading}"));
    let (chapter, after) = rest.split_once("\n## ").unwrap_or((rest, ""));
    (chapter.to_owned(), format!("{before}\n## {after}"))
}

/// The fenced blocks of a text that are marked with `language`.
fn blocks(text: &str, language: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if let Some(marked) = line.strip_prefix("```") {
            let block: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
            if marked == language {
                blocks.push(block.join("\n"));
            }
        }
    }
    blocks
}

/// The rows of the tables in `text` whose first cell is a code, as cells without code marks.
fn rows(text: &str) -> impl Iterator<Item = Vec<String>> {
    text.lines().filter(|line| line.starts_with("| `")).map(|line| {
        line.trim_matches('|').split(" | ").map(|cell| cell.trim().to_owned()).collect::<Vec<_>>()
    })
}

fn code(cell: &str) -> &str {
    cell.trim_matches('`')
}

/// Loads a policy whose key files lie below `policies/`.
fn load(name: &str, text: &str) -> Policy {
    Policy::parse(text, |key| fs::read(path("policies").join(key)).map_err(|error| error.to_string()))
        .unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// The sections of a page, each with its heading. Lines in code blocks are no headings.
fn sections(text: &str) -> Vec<String> {
    let mut sections = vec![String::new()];
    let mut fenced = false;
    for line in text.lines() {
        fenced ^= line.trim_start().starts_with("```");
        if !fenced && line.starts_with('#') {
            sections.push(String::new());
        }
        let section = sections.last_mut().unwrap();
        section.push_str(line.strip_prefix("> ").unwrap_or(line));
        section.push('\n');
    }
    sections
}

#[test]
fn every_section_that_creates_a_key_links_to_the_warning() {
    let creates_key = |section: &String| section.contains("quorate key generate");
    // These pages repeat the help and `explain`, whose texts have no links.
    let is_generated = |page: &str| page.starts_with("docs/cli/") || page == "docs/reasons.md";
    for page in list_pages().iter().filter(|page| !is_generated(page)) {
        for section in sections(&read(page)).iter().filter(|section| creates_key(section)) {
            let heading = section.lines().next().unwrap_or_default();
            assert!(section.contains("threat-model.md#keys-that-vote)"), "{page}: {heading}");
        }
    }
}

/// `git add .` would commit a key in the current folder.
#[test]
fn no_page_has_a_private_key_in_the_checkout() {
    // The folder of the trial is no checkout, and the webhook's folder has a `.gitignore`.
    let is_outside =
        |key: &str| ["../", "/", "secrets/", "webhook/"].iter().any(|start| key.starts_with(start));
    let is_private_key = |word: &&str| Path::new(word).extension().is_some_and(|end| end == "key");

    let mut found = Vec::new();
    for page in list_pages().iter().filter(|page| *page != FIRST_RELEASE && !page.starts_with("docs/cli/")) {
        let text = read(page).replace("\\\n", " ");
        for line in text.lines().filter(|line| line.trim_start_matches(['$', ' ']).starts_with("quorate ")) {
            let keys = line.split_whitespace().filter(is_private_key);
            found.extend(keys.filter(|key| !is_outside(key)).map(|key| format!("{page}: {key}")));
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

/// The anchor that Markdown hosts make of a heading.
fn anchor(heading: &str) -> String {
    let kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
    heading
        .trim_start_matches('#')
        .trim()
        .chars()
        .filter(kept)
        .collect::<String>()
        .to_lowercase()
        .replace(' ', "-")
}

/// Whether a heading or an HTML element of a page has this anchor.
fn has_anchor(page: &str, name: &str) -> bool {
    page.contains(&format!("<a id=\"{name}\">"))
        || page.lines().any(|line| line.starts_with('#') && anchor(line) == name)
}

#[test]
fn links_are_valid() {
    let moved = moved_pages();
    for page in list_pages().iter().chain(&moved).map(String::as_str).chain(OTHER_PAGES.iter().copied()) {
        let text = read(page);
        let forms = [("](", ')'), (" href=\"", '"'), (" src=\"", '"')];
        let links = forms.iter().flat_map(|&(start, end)| {
            text.split(start).skip(1).filter_map(move |rest| rest.split(end).next())
        });
        for link in links {
            if link.starts_with("https://") {
                continue;
            }
            let (file, place) = link.split_once('#').unwrap_or((link, ""));
            let there = if file.is_empty() { path(page) } else { path(page).parent().unwrap().join(file) };
            assert!(there.exists(), "{page}: {link}");
            let has_place = || has_anchor(&fs::read_to_string(&there).unwrap(), place);
            assert!(place.is_empty() || has_place(), "{page}: {link}");
        }
    }
}

#[test]
fn the_links_of_released_programs_keep_working() {
    for link in [
        "anchor.md",
        "attest.md#what-attest-compares",
        "commands.md",
        "concepts.md#one-image-for-several-commits",
        "dissent.md",
        "dissent.md#if-rebuild-reports-a-difference",
        "github-actions.md",
        "gitlab.md",
        "images.md#push-an-image",
        "kubernetes.md",
        "monitor.md",
        "nix.md",
        "operations.md#a-builder-disagrees",
        "operations.md#if-a-builder-is-down",
        "operations.md#log-in-to-registries",
        "other-ci.md",
        "policy.md#anchor",
        "policy.md#other-types",
        "policy.md#platforms",
        "policy.md#rules-on-time",
        "policy.md#tags",
        "policy.md#trust",
        "policy.md#versions",
        "policy.md#withdrawn-releases",
        "predicates.md#dissent",
        "predicates.md#vote",
        "promote.md#sign-a-record-for-other-tools",
        "promotion-rules.md#a-tag-names-an-unapproved-image",
        "rebuilder.md",
        "registries.md#logins",
        "registries.md#missing-objects",
        "reproducible.md",
        "status.md",
        "trust.md",
        "verify.md#publish-a-release-page",
    ] {
        let (page, place) = link.split_once('#').unwrap_or((link, ""));
        let text = read(&format!("docs/{page}"));
        assert!(place.is_empty() || has_anchor(&text, place), "{link}");
    }
}

/// Pages that only name the new place of their content.
fn moved_pages() -> Vec<String> {
    let mut pages = Vec::new();
    for folder in ["docs", "docs/cli", "docs/predicates"] {
        for name in list_names(path(folder)) {
            let page = format!("{folder}/{name}");
            if Path::new(&page).extension().is_some_and(|end| end == "md") && !list_pages().contains(&page) {
                pages.push(page);
            }
        }
    }
    pages
}

#[test]
fn every_page_is_listed_or_has_moved() {
    for page in moved_pages() {
        let text = read(&page);
        assert!(
            text.starts_with("Moved to [") && text.lines().count() == 1,
            "{page} is not in the list of pages"
        );
    }
}

/// The README compares `quorate` with the fastest other tool of each table.
#[test]
fn the_figures_in_the_readme_are_measured() {
    let (readme, benchmarks) = (read(README), read(BENCHMARKS));
    let nix_image = "push releases of 120 MB in 100 layers";
    // Each figure with its table, and a part of the names of its rows.
    for (what, table, work) in [
        ("push a Nix-built image, 120 MB in 100 layers", nix_image, ", first push |"),
        (
            "push its next release, with the [layer cache](docs/images.md#the-layer-cache)",
            nix_image,
            ", one layer changed |",
        ),
        ("assemble 2 platforms", "assemble, 2 platforms", ""),
        ("assemble 8 platforms", "assemble, 8 platforms", ""),
        ("verify 2 platforms with 2 votes each", "verify, 2 platforms × 2 votes, by digest", ""),
        ("promote to 3 tags", "3 absent tags on a release, 2 platforms × 2 votes", ""),
    ] {
        let (_, table) =
            benchmarks.split_once(&format!("\n| {table} |")).unwrap_or_else(|| panic!("{table}"));
        let rows = table.lines().skip(2).take_while(|line| line.starts_with("| "));
        let times = rows.filter(|row| row.contains(work)).map(|row| {
            let cells: Vec<&str> = row.trim_start_matches("| ").split(" | ").collect();
            (cells[2].split(' ').next().unwrap().parse::<u32>().unwrap(), cells[0].split(',').next().unwrap())
        });
        let (ours, others): (Vec<_>, Vec<_>) = times.partition(|(_, client)| client.starts_with("quorate"));
        let (fastest, client) = others.iter().min().unwrap();
        let row = format!("| {what} | {} ms | {client}, {fastest} ms", ours[0].0);
        assert!(readme.contains(&row), "the README lacks: {row}");
    }
}

/// The names of all fields below a part of a schema.
fn fields(schema: &Value, found: &mut BTreeSet<String>) {
    if let Some(properties) = schema["properties"].as_object() {
        found.extend(properties.iter().filter(|(_, field)| field.is_object()).map(|(name, _)| name.clone()));
    }
    match schema {
        Value::Object(parts) => parts.values().for_each(|part| fields(part, found)),
        Value::Array(parts) => parts.iter().for_each(|part| fields(part, found)),
        _ => {}
    }
}

#[test]
fn every_policy_field_is_described() {
    let mut known = BTreeSet::new();
    fields(&serde_json::from_str(&read("schemas/policy.v1.json")).unwrap(), &mut known);
    assert!(known.len() > 60, "{known:?}");
    let pages = read(POLICY) + &read(CONTRACT);
    for field in known {
        let forms = [format!("`{field}`"), format!("[[{field}]]"), format!("\n{field} = ")];
        assert!(forms.iter().any(|form| pages.contains(form)), "{field} is described");
    }
}

#[test]
fn every_policy_loads() {
    let mut loaded = 0;
    for file in list_folder(path("policies")) {
        if file.extension().is_some_and(|extension| extension == "toml") {
            let name = file.display().to_string();
            let policy = load(&name, &fs::read_to_string(&file).unwrap());
            assert!(!policy.builders().is_empty(), "{name} has builders");
            assert!(read(POLICY).contains(file.file_name().unwrap().to_str().unwrap()), "{name} is listed");
            loaded += 1;
        }
    }
    assert!(loaded >= 3, "there are examples");
    let examples = blocks(&read(POLICY), "toml");
    for example in &examples {
        // The example of a rotation needs any second key.
        let example = example.replace("garnix-july.pub", "basement.pub");
        load(POLICY, &complete_policy(&examples[0], &example));
    }
}

#[test]
fn the_example_of_a_plan_is_valid() {
    let (repository, tag) = ("ghcr.io/acme/app".parse().unwrap(), CANDIDATE.parse().unwrap());
    let help = read("docs/cli/assemble.md");
    let example = &help[help.find("{\"version\"").unwrap()..help.find("}}").unwrap() + 2];
    let plan = AssemblyPlan::parse(example.replace('…', &"0".repeat(64)).as_bytes(), &repository, Some(&tag));
    assert_eq!(plan.unwrap().sources.len(), 2);
}

#[test]
fn examples_of_predicates_parse_and_tables_name_required_fields() {
    for heading in ["Vote", "Dissent"] {
        let (text, _) = chapter(PREDICATES, heading);
        let examples = blocks(&text, "json");
        assert_eq!(examples.len(), 1, "{heading} has one example");
        let statement =
            Statement::parse(examples[0].as_bytes()).unwrap_or_else(|error| panic!("{heading}: {error:?}"));
        assert!(
            read(PREDICATES).contains(&format!("`{}`", statement.predicate_type())),
            "{heading} has its type"
        );
        let whole: Value = serde_json::from_str(&examples[0]).unwrap();
        let mut fields = Vec::new();
        for row in rows(&text) {
            // `builder.id` is a field of `builder`.
            let field = code(&row[0]).split('.').next().unwrap().to_owned();
            let mut without = whole.clone();
            let predicate = without["predicate"].as_object_mut().unwrap();
            assert!(predicate.remove(&field).is_some(), "{heading}: the example has {field}");
            let read = Statement::parse(without.to_string().as_bytes());
            assert_eq!(read.is_err(), row[2] == "yes", "{heading}: {field} is required: {}", row[2]);
            fields.push(field);
        }
        for field in whole["predicate"].as_object().unwrap().keys() {
            assert!(fields.contains(field), "{heading}: {field} is described");
        }
    }
}

/// The registry, the signing services and the folder that the pages require.
struct Walk {
    bed: Bed,
    fulcio: Fulcio,
    /// The folder of the project.
    folder: PathBuf,
    /// The parent of `folder`, in which the pages keep private keys.
    outside: tempfile::TempDir,
    environment: BTreeMap<String, String>,
}

const CANDIDATE: &str = "git-5f1c2d9";
const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
/// The quickstart prints these for the trial, whose folder is no checkout.
const TRIAL_VARIABLES: [(&str, &str); 3] = [
    ("QUORATE_COMMIT", COMMIT),
    ("QUORATE_SEQUENCE", "1763700000"),
    ("QUORATE_SOURCE_URI", "git+https://github.com/acme/app"),
];

impl Walk {
    fn start() -> Self {
        let issuer = Issuer::start("https://token.actions.githubusercontent.com");
        let outside = tempfile::tempdir().unwrap();
        let folder = outside.path().join("app");
        fs::create_dir(&folder).unwrap();
        let mut walk = Self {
            bed: Bed::start(RegistryOptions::default()),
            fulcio: Fulcio::start(&[&issuer]),
            folder,
            outside,
            environment: BTreeMap::new(),
        };
        // These services stand in for the public Sigstore. The pages must name all other settings.
        let variables = [
            ("QUORATE_TRUSTED_ROOT", "trusted_root.json".to_owned()),
            ("QUORATE_REKOR_URL", walk.bed.log.url()),
            ("QUORATE_TSA_URL", walk.bed.tsa.url()),
        ];
        walk.environment.extend(variables.map(|(name, value)| (name.to_owned(), value)));
        for (architecture, system) in [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")] {
            let pushed = walk.build("result", architecture, system, b"hello");
            pushed
                .push(&walk.bed.registry.host(), "acme/app", &format!("{CANDIDATE}-{architecture}"))
                .unwrap();
            // The rebuild of one builder, pushed as its page describes. No release tag names it.
            let rebuilt = walk.build("rebuild", architecture, system, b"hullo");
            let tag = format!("rebuild-5f1c2d9-{architecture}");
            rebuilt.push(&walk.bed.registry.host(), "acme/app", &tag).unwrap();
        }
        // The image that `latest` named before quorate was used.
        let old = walk.build("old", "amd64", "x86_64-linux", b"from before");
        old.push(&walk.bed.registry.host(), "acme/app", "latest").unwrap();
        let policy = blocks(&read(FIRST_RELEASE), "toml").remove(0);
        fs::write(walk.folder.join("quorate.toml"), walk.real(&policy)).unwrap();
        // The first line of each of these files is its name.
        for page in ["promote-to", "change-policy", "kubernetes", "nodes"] {
            let text = read(&format!("docs/{page}.md"));
            for file in [blocks(&text, "toml"), blocks(&text, "yaml")].concat() {
                let (name, content) =
                    file.strip_prefix("# ").and_then(|named| named.split_once('\n')).unwrap();
                let content =
                    if content.starts_with("[[") { complete_policy(&policy, content) } else { file.clone() };
                fs::write(walk.folder.join(name), walk.real(&content)).unwrap();
            }
        }
        let root = keyless_root(&[&walk.bed.log], &[], &[&walk.bed.tsa], &[&walk.fulcio]);
        fs::write(walk.folder.join("trusted_root.json"), root.to_string()).unwrap();
        let job = github_job("acme/app", "build.yml", "refs/heads/main", COMMIT);
        fs::write(walk.folder.join("job.token"), issuer.token(&job)).unwrap();
        walk
    }

    /// Writes the output of `nix build`, and returns its image.
    fn build(&self, name: &str, architecture: &str, system: &str, message: &[u8]) -> Image {
        let program = image::minimal_elf(architecture);
        let image = Image::build(
            "linux",
            architecture,
            None,
            &[("bin/app", &program, 0o755), ("message", message, 0o644)],
        );
        fs::write(self.folder.join(format!("{name}-{system}")), image.docker_archive()).unwrap();
        image
    }

    /// Copies a new key to the places at which later pages need it: the public key next to the policy, and the private key
    /// of the trial out of the folder.
    fn place_key(&self, key: &str) {
        let (from, to) = match key.strip_prefix("../") {
            Some(name) => (format!("{key}.pub"), self.folder.join(format!("{name}.pub"))),
            None => (key.to_owned(), self.outside.path().join(key)),
        };
        fs::copy(self.folder.join(from), to).unwrap();
    }

    /// Sets the variables of a job of GitHub in `acme/app`.
    fn enter_github_job(&mut self, commit: &str, git_ref: &str) {
        let variables = [
            ("CI", "true"),
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_SHA", commit),
            ("GITHUB_REF", git_ref),
            ("GITHUB_REPOSITORY", "acme/app"),
            ("GITHUB_SERVER_URL", "https://github.com"),
        ];
        self.environment.extend(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }

    /// Replaces the placeholders by the addresses of the servers.
    fn real(&self, text: &str) -> String {
        text.replace("${IMAGE}", "ghcr.io/acme/app")
            .replace("ghcr.io/acme/", &format!("{}/acme/", self.bed.registry.host()))
            .replace("registry.example/acme/", &format!("{}/moved/", self.bed.registry.host()))
            .replace("https://rekor.example", &self.bed.log.url())
            .replace("https://tsa.example/api/v1/timestamp", &self.bed.tsa.url())
            .replace("https://fulcio.example", &self.fulcio.url())
    }

    /// Runs the commands after `$` in a block. Below each command is its output, in which `…` matches any
    /// text, and its exit code if that is not 0.
    fn run(&mut self, page: &str, block: &str) -> usize {
        let block = self.real(block).replace(" \\\n", " ");
        let mut run = 0;
        for step in format!("\n{block}").split("\n$ ").skip(1) {
            let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
            let (codes, shown): (Vec<&str>, Vec<&str>) =
                shown.lines().partition(|line| line.starts_with("# exit code "));
            let code = codes.first().map_or(0, |line| line["# exit code ".len()..].parse().unwrap());
            let mut words = command.split_whitespace();
            match words.next() {
                Some("export") => {
                    let (name, value) = words.next().unwrap().split_once('=').unwrap();
                    self.environment.insert(name.to_owned(), value.to_owned());
                }
                Some("quorate") => {
                    let output = clean_command(env!("CARGO_BIN_EXE_quorate"))
                        .args(words)
                        .env("HOME", &self.folder)
                        .envs(&self.environment)
                        .envs(TRIAL_VARIABLES.into_iter().filter(|_| page == FIRST_RELEASE))
                        .current_dir(&self.folder)
                        .output()
                        .unwrap();
                    let printed =
                        [output.stdout, output.stderr].map(|b| String::from_utf8(b).unwrap()).concat();
                    assert_eq!(output.status.code(), Some(code), "{page}: {command}\n{printed}");
                    let pattern = shown.join("\n").replace('…', "*");
                    let fits = pattern.trim().is_empty() || Glob::new(pattern.trim()).matches(printed.trim());
                    assert!(fits, "{page}: {command}\nprints\n{printed}\nand not\n{pattern}");
                    if let Some(key) = command.strip_prefix("quorate key generate ") {
                        self.place_key(key);
                    }
                    run += 1;
                }
                other => panic!("{page}: `{other:?}` is not a command that can be run"),
            }
        }
        run
    }
}

#[test]
fn command_lines_print_what_the_pages_show() {
    let mut walk = Walk::start();
    let mut run = BTreeMap::new();
    // These pages have tests of their own.
    let mut pages = list_pages();
    pages.retain(|page| ![README, VERSIONS, WITHDRAWAL, RELEASE_LOG].contains(&page.as_str()));
    pages.sort_by_key(|page| page == DISSENT);
    let services = walk.environment.clone();
    for page in &pages {
        // A variable that one page exports does not reach the next page.
        walk.environment.clone_from(&services);
        if JOB_PAGES.contains(&page.as_str()) {
            walk.enter_github_job(COMMIT, "refs/heads/main");
        }
        for block in blocks(&read(page), "console") {
            *run.entry(page.as_str()).or_insert(0) += walk.run(page, &block);
        }
    }

    let first = run.remove(FIRST_RELEASE).unwrap_or(0);
    assert!(first >= 10, "only {first} command lines of the first release were run");
    let others: usize = run.values().sum();
    assert!(others >= 40, "only {others} command lines of other pages were run");
}

#[test]
fn the_release_commands_of_the_readme_give_the_shown_result() {
    run_release_commands_of_readme(false);
}

#[test]
fn the_release_commands_of_the_readme_work_in_a_job_of_github() {
    run_release_commands_of_readme(true);
}

/// The commands run in a checkout, in a repository without `latest`, and with no options for the commit.
fn run_release_commands_of_readme(is_github_job: bool) {
    let mut walk = Walk::start();
    walk.run(FIRST_RELEASE, &blocks(&read(FIRST_RELEASE), "console")[0]);
    walk.environment.insert("PATH".to_owned(), std::env::var("PATH").unwrap());
    let folder = walk.folder.clone();
    let section = chapter(README, "Release an image").0.replace("acme/app", "acme/new");
    let whole_policy = blocks(&read(FIRST_RELEASE), "toml").remove(0);
    let other_builders = &whole_policy[whole_policy.find("[[builder]]\nname = \"garnix\"").unwrap()..];
    let policy = format!("{}\n{other_builders}", blocks(&section, "toml")[0]);
    fs::write(folder.join("quorate.toml"), walk.real(&policy)).unwrap();
    run_git(&folder, &["init", "--quiet"]);
    run_git(&folder, &["add", "quorate.toml"]);
    run_git(&folder, &["commit", "--quiet", "--message", "Add the policy"]);
    run_git(&folder, &["tag", "v1.4.2"]);
    run_git(&folder, &["checkout", "--quiet", "v1.4.2"]);
    let commit = run_git(&folder, &["rev-parse", "HEAD"]);
    if is_github_job {
        walk.enter_github_job(&commit, "refs/tags/v1.4.2");
    }
    let candidate = format!("git-{}", &commit[..7]);
    for architecture in ["amd64", "arm64"] {
        let (result, image) = nix2container_image(architecture);
        fs::write(folder.join(format!("result-{architecture}")), result).unwrap();
        image.push(&walk.bed.registry.host(), "acme/new", &format!("{candidate}-{architecture}")).unwrap();
    }

    let commands = blocks(&section, "console").join("\n").replace(&COMMIT[..7], &commit[..7]);
    assert_eq!(walk.run(README, &commands), 6);
}

#[test]
fn the_manual_names_the_fields_of_a_notification() {
    let example: Value = serde_json::from_str(&blocks(&read(MONITOR), "json")[0]).unwrap();
    let schema: Value = serde_json::from_str(&read("schemas/monitor.v1.json")).unwrap();
    for (object, described) in
        [(&example, &schema["oneOf"][0]), (&example["findings"][0], &schema["$defs"]["signature"])]
    {
        for (name, value) in object.as_object().unwrap() {
            let field = &described["properties"][name];
            assert!(field.is_object(), "{name}");
            assert!(field["enum"].as_array().is_none_or(|values| values.contains(value)), "{name}");
        }
    }
}

/// The loop is the job of each git tag. The page shows its last step.
#[test]
fn the_chapter_about_several_versions_is_correct() {
    let mut walk = Walk::start();
    let versions = read(VERSIONS) + &read(WITHDRAWAL);
    let policy = walk.real(&blocks(&versions, "toml").remove(0));
    fs::write(walk.folder.join("quorate.toml"), &policy).unwrap();
    walk.run(FIRST_RELEASE, &blocks(&read(FIRST_RELEASE), "console")[0]);
    let consoles = blocks(&versions, "console");
    let promotions: Vec<&str> = consoles[0].split("$ ").skip(1).collect();
    let services = walk.environment.clone();
    let mut run = 0;
    for ((name, candidate, git_tag, sequence), promotion) in [
        ("web", "git-3f6a", "web-v1.5.0", 1_763_700_000),
        ("web", "git-91bc", "web-v1.4.3", 1_764_300_000),
        ("api", "git-91bc", "api-v2.0.0", 1_764_300_000),
    ]
    .into_iter()
    .zip(promotions)
    {
        let pushed = walk.build("built", "amd64", "x86_64-linux", git_tag.as_bytes());
        pushed
            .push(&walk.bed.registry.host(), &format!("acme/{name}"), &format!("{candidate}-amd64"))
            .unwrap();
        let image = format!("ghcr.io/acme/{name}:{candidate}");
        walk.enter_github_job(&candidate[4..].repeat(10), &format!("refs/tags/{git_tag}"));
        let jobs = format!(
            "$ quorate assemble {image} {image}-amd64\n$ quorate attest {image} --builder github --key github.key \
             --result x86_64-linux=built-x86_64-linux --sequence {sequence}\n"
        );
        walk.run(VERSIONS, &jobs);
        run += walk.run(VERSIONS, &format!("$ {promotion}"));
    }

    walk.environment = services;
    for block in &consoles[1..] {
        run += walk.run(WITHDRAWAL, block);
        // The printed lines go into the rule of the first image.
        if let Some((_, lines)) = block.split_once("[[image.withdrawn]]") {
            let (lines, _) = lines.split_once("warning:").unwrap();
            let (before, after) = policy.rsplit_once("[[image]]").unwrap();
            let withdrawn = format!("{before}[[image.withdrawn]]{lines}\n[[image]]{after}");
            fs::write(walk.folder.join("withdrawn.toml"), withdrawn).unwrap();
        }
    }
    assert_eq!(run, 7);
}

/// The chapter requires a candidate that two builders approve.
#[test]
fn the_chapter_about_release_logs_is_correct() {
    let mut walk = Walk::start();
    let release_log = read(RELEASE_LOG);
    for block in blocks(&read(FIRST_RELEASE), "console") {
        walk.run(FIRST_RELEASE, &block);
    }
    let folder = walk.folder.clone();
    let file = |name: &str| folder.join(name);
    let witnesses = ["one", "two", "three"].map(|name| Witness::start(&format!("witness-{name}.example")));
    let mut run = 0;
    for (number, block) in blocks(&release_log, "console").into_iter().enumerate() {
        run += walk.run(RELEASE_LOG, &block);
        if number > 0 {
            continue;
        }
        let name = format!("{}/acme/app", walk.bed.registry.host());
        let line = clean_command(env!("CARGO_BIN_EXE_quorate"))
            .args(["anchor", "key", &name, "../releases.key"])
            .current_dir(&folder)
            .output()
            .unwrap();
        let line = String::from_utf8(line.stdout).unwrap();
        let mut log = blocks(&release_log, "text").remove(0).replace("log ghcr.io/acme/app+…", line.trim());
        for (name, witness) in ["one", "two", "three"].iter().zip(&witnesses) {
            witness.add_log(line.trim().strip_prefix("log ").unwrap());
            log = log
                .replace(&format!("witness-{name}.example+…"), &witness.key())
                .replace(&format!("https://witness-{name}.example/"), &witness.url());
        }
        fs::write(file("releases.tlog"), log).unwrap();
        let policy = fs::read_to_string(file("quorate.toml")).unwrap();
        let anchor = blocks(&release_log, "toml").remove(0);
        fs::write(file("quorate.toml"), format!("{policy}\n{anchor}")).unwrap();
    }
    assert_eq!(run, 5);
}

/// cert-manager keeps the certificate where the printed objects look for it.
#[test]
fn the_certificate_is_that_of_the_webhook() {
    let file = read("examples/kubernetes/certificate.yaml");
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let policy = path("policies/strict.toml");
    let output = clean_command(env!("CARGO_BIN_EXE_quorate"))
        .args(["webhook", "manifests", "--image", &image, "--policy", policy.to_str().unwrap()])
        .output()
        .unwrap();
    let objects = String::from_utf8(output.stdout).unwrap();
    assert!(objects.contains("cert-manager.io/inject-ca-from: quorate/quorate-webhook\n"), "{objects}");
    assert!(objects.contains("secretName: quorate-webhook\n"), "{objects}");
    let certificate = file.split_once("\n---\n").unwrap().1;
    for line in [
        "kind: Certificate",
        "  name: quorate-webhook",
        "  namespace: quorate",
        "  secretName: quorate-webhook",
        "    - quorate.quorate.svc",
    ] {
        assert!(certificate.lines().any(|other| other == line), "{line}");
    }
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

    let mut walk = Walk::start();
    for block in blocks(&read(FIRST_RELEASE), "console") {
        walk.run(FIRST_RELEASE, &block);
    }
    let folder = walk.folder.clone();
    let script =
        blocks(&read("docs/verify.md"), "sh").into_iter().find(|block| block.contains("kubectl")).unwrap();
    fs::write(folder.join("deploy"), walk.real(&script)).unwrap();
    fs::create_dir(folder.join("bin")).unwrap();
    symlink(env!("CARGO_BIN_EXE_quorate"), folder.join("bin/quorate")).unwrap();
    for (name, program) in [("kubectl", "echo \"$*\" >> \"$STARTED\""), ("jq", JQ)] {
        let file = folder.join("bin").join(name);
        fs::write(&file, format!("#!/bin/sh\n{program}\n")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let deploy = |walk: &Walk| {
        let started = folder.join("started");
        let _ = fs::remove_file(&started);
        let output = clean_command("/bin/sh")
            .arg("deploy")
            .envs(&walk.environment)
            .env("PATH", folder.join("bin"))
            .env("STARTED", &started)
            .current_dir(&folder)
            .output()
            .unwrap();
        (output.status.code(), fs::read_to_string(started).ok())
    };
    let repository = walk.real("ghcr.io/acme/app");
    let (code, started) = deploy(&walk);
    assert_eq!(code, Some(0));
    let started = started.unwrap();
    let image = format!("set image deployment/app app={repository}@sha256:ebe18d87");
    assert!(started.starts_with(&image) && started.lines().count() == 1, "{started}");

    for block in blocks(&read(DISSENT), "console") {
        walk.run(DISSENT, &block);
    }
    assert_eq!(deploy(&walk), (Some(1), None));
}
