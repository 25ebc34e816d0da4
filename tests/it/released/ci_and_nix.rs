//! The interface for CI jobs and for flakes. The files are read as text, by their indentation.
//!
//! - Actions, workflows and the GitLab component have inputs, secrets and outputs.
//! - The flake has options, outputs and recipes.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_support::source_tree::list_names;

use super::facts::{Facts, add_facts};

/// The path of a key, and its value.
type Entry = (Vec<String>, String);

/// The keys of YAML (`key: value`) or Nix (`key = value`). A value with several lines is joined into one line.
fn parse_outline(text: &str, separator: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut above: Vec<(usize, String)> = Vec::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let indent = line.len() - line.trim_start().len();
        let trimmed = line.trim();
        let named = format!("{trimmed} ").split_once(&format!("{separator} ")).and_then(|(key, value)| {
            let plain = |c: char| c.is_ascii_alphanumeric() || "-_.:".contains(c);
            (!key.is_empty() && key.chars().all(plain)).then(|| (key.to_owned(), value.trim().to_owned()))
        });
        // The lines of a block scalar can look like keys.
        let in_text = entries.last().is_some_and(|(path, value)| {
            value.starts_with(['>', '|']) && above.get(path.len() - 1).is_some_and(|(at, _)| indent > *at)
        });
        match named.filter(|_| !in_text) {
            Some((key, value)) => {
                above.retain(|(at, _)| *at < indent);
                above.push((indent, key));
                entries.push((above.iter().map(|(_, key)| key.clone()).collect(), value));
            }
            None => {
                if let Some((_, value)) = entries.last_mut().filter(|_| !trimmed.is_empty()) {
                    value.push(' ');
                    value.push_str(trimmed);
                }
            }
        }
    }
    entries
}

fn repository_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

fn read(name: &str) -> String {
    fs::read_to_string(repository_path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// The files that match `folder/*`, followed by `file`.
fn list_ci_files(folder: &str, file: &str) -> Vec<String> {
    let entries = list_names(repository_path(folder)).into_iter();
    let mut files: Vec<String> = entries.map(|entry| format!("{folder}/{entry}{file}")).collect();
    files.retain(|file| repository_path(file).is_file());
    files
}

/// The current interface of the actions, the workflows and the GitLab component.
pub(crate) fn ci_facts() -> Facts {
    let mut facts = Facts::new();
    let actions =
        [".github/actions", ".forgejo/actions"].map(|folder| list_ci_files(folder, "/action.yml")).concat();
    for file in &actions {
        add_interface_facts(&mut facts, file, &read(file), &[], &["inputs", "outputs"]);
    }
    for file in list_ci_files(".github/workflows", "") {
        add_interface_facts(
            &mut facts,
            &file,
            &read(&file),
            &["on", "workflow_call"],
            &["inputs", "outputs", "secrets"],
        );
    }
    for file in list_ci_files("templates", "/template.yml") {
        let text = read(&file);
        let (spec, jobs) = text.split_once("\n---\n").unwrap();
        add_interface_facts(&mut facts, &file, spec, &["spec"], &["inputs"]);
        for (path, _) in parse_outline(jobs, ":").iter().filter(|(path, _)| path.len() == 1) {
            add_facts(&mut facts, format!("{file} job {}", path[0]), [""; 0]);
        }
    }
    facts
}

fn add_interface_facts(facts: &mut Facts, file: &str, text: &str, above: &[&str], sections: &[&str]) {
    let entries = parse_outline(text, ":");
    for section in sections {
        let inside: Vec<&str> = [above, &[section]].concat();
        let below =
            |path: &[String]| path.len() > inside.len() && path.iter().zip(&inside).all(|(a, b)| a == b);
        let kind = section.trim_end_matches('s');
        let mut at = String::new();
        for (path, value) in entries.iter().filter(|(path, _)| below(path)) {
            match &path[inside.len()..] {
                [name] => {
                    at = format!("{file} {kind} {name}");
                    add_facts(facts, at.clone(), [""; 0]);
                }
                [_, key] if key == "default" => {
                    let value = value.trim_start_matches(">- ").trim_matches('"');
                    add_facts(
                        facts,
                        at.clone(),
                        ["may be left out".to_owned(), format!("is `{value}` by default")],
                    );
                }
                [_, key] if key == "required" && value == "false" => {
                    add_facts(facts, at.clone(), ["may be left out"]);
                }
                [_, key] if key == "type" => add_facts(facts, at.clone(), [format!("of type {value}")]),
                _ => {}
            }
        }
    }
}

/// The current interface of the flake, its module and its library.
pub(crate) fn nix_facts() -> Facts {
    let mut facts = Facts::new();
    let flake = read("flake.nix");
    let (_, outputs) = flake.split_once("\n    in\n").unwrap();
    for (path, _) in parse_outline(outputs, " =") {
        if path[0] != "checks" && (path.len() == 1 || path.len() == 2 && !path[0].contains('.')) {
            add_facts(&mut facts, format!("flake.nix output {}", path.join(".")), [""; 0]);
        }
    }
    for (path, value) in parse_outline(&read("nix/flake-module.nix"), " =") {
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let what = match &path[..] {
            ["config", "flake", name] => format!("output {name}"),
            ["options.perSystem", "config", "packages", name] => format!("package {name}"),
            _ if value.trim_start().starts_with("option ") => format!("option {}", path.join(".")),
            _ => continue,
        };
        add_facts(&mut facts, format!("nix/flake-module.nix {what}"), [""; 0]);
    }
    let lib = read("nix/lib.nix");
    for recipe in lib.split('"').filter(|text| text.starts_with("image-")) {
        add_facts(&mut facts, format!("nix/lib.nix recipe {}", recipe.split(' ').next().unwrap()), [""; 0]);
    }
    facts
}
