//! Checks the documentation: links work, policies load, tables are complete, and examples parse. [`stories`] runs its commands.

mod guides;
mod later_days;
mod own_copy;
mod pages;
mod project_life;
mod reader;
mod stories;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use pages::{
    FIRST_RELEASE, INDEX, MONITOR, POLICY, README, blocks, chapter, complete_policy, list_pages, path, read,
};
use quorate_image::handover::AssemblyPlan;
use quorate_support::source_tree::{list_files_below, list_folder, list_manual_pages};
use quorate_support::{clean_command, quorate_program};
use quorate_verify::attestation::Statement;
use quorate_verify::policy::Policy;
use serde_json::Value;

const PREDICATES: &str = "docs/reference/predicates.md";
const CONTRACT: &str = "docs/guides/contract.md";
const BENCHMARKS: &str = "benches/results.md";

/// Pages outside of the manual, to which it links.
const OTHER_PAGES: &[&str] = &[
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "RELEASING.md",
    "INVARIANTS.md",
    "SECURITY.md",
    "benches/README.md",
    BENCHMARKS,
    "tests/gate.md",
    "tests/threats.md",
    "crates/page/README.md",
    "tests/peers/README.md",
];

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
    let is_generated =
        |page: &str| page.starts_with("docs/reference/cli/") || page == "docs/reference/reasons.md";
    for page in list_pages().iter().filter(|page| !is_generated(page)) {
        for section in sections(&read(page)).iter().filter(|section| creates_key(section)) {
            let heading = section.lines().next().unwrap_or_default();
            assert!(section.contains("security.md#keys-that-vote)"), "{page}: {heading}");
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
    for page in
        list_pages().iter().filter(|page| *page != FIRST_RELEASE && !page.starts_with("docs/reference/cli/"))
    {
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
    let examples = list_files_below(&path("examples")).into_iter().filter(|file| file.ends_with("README.md"));
    let pages: Vec<String> = examples.map(|file| file.display().to_string()).chain(list_pages()).collect();

    for page in pages.iter().map(String::as_str).chain(OTHER_PAGES.iter().copied()) {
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
fn the_front_page_lists_each_page_once() {
    let index = read(INDEX);
    let (_, lists) = index.split_once("\n## ").unwrap();
    let links = lists.lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(')'));

    let mut listed: Vec<&str> = links.chain(["README.md"]).collect();
    listed.sort_unstable();
    assert_eq!(listed, list_manual_pages());
}

/// The README compares `quorate` with the fastest other tool of each table.
#[test]
fn the_figures_in_the_readme_are_measured() {
    let (readme, benchmarks) = (read(README), read(BENCHMARKS));
    let layered_image = "push releases of 120 MB in 100 layers";
    let release = "a merge job and verify, with the referrers API";
    let promotion = "a usual promotion: 1 new tag and 3 that move, 2 platforms × 2 votes";
    // Each figure with its table, and a part of the name of its row. Other tools compete with the same work, if they have it.
    for (what, table, work) in [
        ("`release`, then `verify`, after the second builder has voted", release, ""),
        ("that job, with the policy fetched from git", release, ", fetching the policy |"),
        ("push an image of 120 MB in 100 layers", layered_image, ", first push |"),
        (
            "push its next release, with the [layer cache](docs/reference/images.md#the-layer-cache)",
            layered_image,
            ", one layer changed |",
        ),
        ("assemble 2 platforms", "assemble, 2 platforms", ""),
        ("assemble 8 platforms", "assemble, 8 platforms", ""),
        ("verify 2 platforms with 2 votes each", "verify, 2 platforms × 2 votes, by digest", ""),
        ("promote: create 1 tag, and move 3", promotion, ""),
    ] {
        let (_, table) =
            benchmarks.split_once(&format!("\n| {table} |")).unwrap_or_else(|| panic!("{table}"));
        let rows = table.lines().skip(2).take_while(|line| line.starts_with("| "));
        let (ours, others): (Vec<_>, Vec<_>) = rows.partition(|row| row.starts_with("| quorate"));
        let has_same_work = others.iter().any(|row| row.contains(work));
        let others = others.into_iter().filter(|row| !has_same_work || row.contains(work));

        let (time, _) = read_time_and_client(ours.iter().find(|row| row.contains(work)).unwrap());
        let (fastest, client) = others.map(read_time_and_client).min().unwrap();
        let row = format!("| {what} | {time} ms | {client}, {fastest} ms");
        assert!(readme.contains(&row), "the README lacks: {row}");
    }
}

/// The milliseconds with latency, and the tool, of a row of the measured tables.
fn read_time_and_client(row: &str) -> (u32, &str) {
    let cells: Vec<&str> = row.trim_start_matches("| ").split(" | ").collect();
    (cells[2].split(' ').next().unwrap().parse().unwrap(), cells[0].split(',').next().unwrap())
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
    let (repository, tag) = ("ghcr.io/acme/app".parse().unwrap(), "git-5f1c2d9".parse().unwrap());
    let help = read("docs/reference/cli/assemble.md");
    let example = &help[help.find("{\"version\"").unwrap()..help.find("}}").unwrap() + 2];
    let plan = AssemblyPlan::parse(example.replace('…', &"0".repeat(64)).as_bytes(), &repository, Some(&tag));
    assert_eq!(plan.unwrap().sources.len(), 2);
}

#[test]
fn examples_of_predicates_parse_and_tables_name_required_fields() {
    for heading in ["Vote", "Dissent"] {
        let text = chapter(PREDICATES, heading);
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

/// cert-manager keeps the certificate where the printed objects look for it.
#[test]
fn the_certificate_is_that_of_the_webhook() {
    let file = read("examples/kubernetes/certificate.yaml");
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let policy = path("policies/strict.toml");
    let output = clean_command(quorate_program())
        .args(["webhook", "manifests", "--image", &image, "--policy", policy.to_str().unwrap()])
        .env("QUORATE_REFUSE_LOSS", "false")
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
