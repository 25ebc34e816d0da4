//! The only tests that search Rust source text: architecture rules, and lists that must name the tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use quorate_support::source_tree::{list_files_below, list_names};

use crate::module_tree::ModuleTree;
use crate::source_code::{is_rust, is_test_module, root};

/// The layers inside a crate, which the compiler does not know: a folder, and the modules that it must not name.
const FORBIDDEN_IMPORTS: &[(&str, &[&str])] = &[
    ("src/ops", &["crate::cli"]),
    ("src/cli/help.rs", &["super::policy_args", "super::signing", "super::trust"]),
    ("src/cli/policy_loader/source.rs", &["cli::session"]),
    ("crates/admission/src/vote_cache", &["crate::log_source"]),
    ("crates/verify/src/attestation", &["crate::policy"]),
    ("crates/verify/src/tlog", &["crate::policy", "crate::release_log", "crate::monitor"]),
    ("crates/verify/src/policy", &["crate::release_log", "crate::monitor"]),
    ("crates/verify/src/policy/decision", &["policy::plan", "policy::parser"]),
    ("crates/verify/src/release_log", &["crate::monitor"]),
    ("crates/verify/src/monitor", &["crate::release_log"]),
    ("crates/cluster", &["quorate_verify::attestation"]),
    ("crates/diagnosis/src/history.rs", &["crate::applied_fixes"]),
    ("crates/report/src/verdict.rs", &["crate::check_advice"]),
    ("crates/clients/src/http", &["crate::registry", "crate::sigstore"]),
    ("crates/clients/src/registry", &["crate::sigstore"]),
    ("crates/clients/src/registry/transport/host.rs", &["distribution::presence"]),
    ("crates/clients/src/sigstore", &["crate::registry"]),
    ("crates/clients/src/notify.rs", &["crate::registry", "crate::sigstore"]),
    ("crates/clients/src/ethereum.rs", &["crate::registry", "crate::sigstore"]),
];

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Code lines with their numbers, without comments and test items. An item ends with a line that starts with
/// its brace, or that ends with a semicolon and is not indented.
fn code_lines(text: &str) -> Vec<(usize, &str)> {
    let mut of_tests = false;
    let mut code = Vec::new();
    for (number, line) in text.lines().enumerate() {
        of_tests |= line.starts_with("#[cfg(test)]");
        if !of_tests && !line.trim_start().starts_with("//") {
            code.push((number + 1, line));
        }
        let outermost = !line.starts_with(char::is_whitespace);
        of_tests &= !(line.starts_with('}') || outermost && line.ends_with(';'));
    }
    code
}

fn find_violations(folder: &str, forbidden: &[&str]) -> Vec<String> {
    let mut found = list_files_below(&root().join(folder));
    found.retain(|file| is_rust(file));
    assert!(!found.is_empty(), "{folder} has no files");
    let mut violations = Vec::new();
    for file in found {
        // Separate test modules may read files.
        if is_test_module(&file) {
            continue;
        }
        for (number, line) in code_lines(&fs::read_to_string(&file).unwrap()) {
            for name in forbidden {
                if line.contains(name) {
                    violations
                        .push(format!("{}:{number}: {name}", file.strip_prefix(root()).unwrap().display()));
                }
            }
        }
    }
    violations
}

#[test]
fn data_flows_one_way() {
    let all: Vec<String> =
        FORBIDDEN_IMPORTS.iter().flat_map(|(folder, names)| find_violations(folder, names)).collect();
    assert!(all.is_empty(), "{}", all.join("\n"));
}

/// Whether `name` is a module for the code at `place`. A name such as `policy::plan` is the end of a path.
fn is_module(place: &str, name: &str) -> bool {
    let (own_crate, inner_path) = place.split_once("src/").unwrap_or((place, ""));
    let (first, rest) = name.split_once("::").unwrap();

    let (folder, ending) = match first.strip_prefix("quorate_") {
        Some(other_crate) => (format!("crates/{other_crate}"), format!("::crate::{rest}")),
        None if first == "super" => {
            let sibling = Path::new("crate").join(inner_path).with_file_name(rest);
            (own_crate.to_owned(), format!("::{}", sibling.to_str().unwrap().replace('/', "::")))
        }
        None => (own_crate.to_owned(), format!("::{name}")),
    };
    let modules = ModuleTree::read(&root().join(folder).join("src")).list_modules();
    modules.iter().any(|module| format!("::{module}").ends_with(&ending))
}

/// After a module is renamed, a rule with its old name would always hold.
#[test]
fn each_forbidden_module_exists() {
    for (place, names) in FORBIDDEN_IMPORTS {
        for name in *names {
            assert!(is_module(place, name), "{place}: {name}");
        }
    }

    for name in ["crate::gone", "crate::plan", "super::plan", "policy::gone", "quorate_types::policy"] {
        assert!(!is_module("crates/verify/src/tlog", name), "{name}");
    }
}

#[test]
fn forbidden_names_are_found() {
    assert!(!find_violations("crates/clients/src/registry", &["tokio"]).is_empty());
    let text = "use a;\n// std::fs\n#[cfg(test)]\nimpl A {\n    std::fs;\n}\n\nstd::env\n#[cfg(test)]\nmod b;\n\
                std::net\n\n#[cfg(test)]\nmod tests {\n    std::fs;\n}\n";
    let output: Vec<_> = code_lines(text).into_iter().filter(|(_, line)| line.contains("std::")).collect();
    assert_eq!(output, [(8, "std::env"), (11, "std::net")], "lines after a test item are checked");
}

/// A file that is not declared is not compiled, so its tests do not run.
#[test]
fn every_test_file_is_declared() {
    let files = ["tests/it", "tests/peers"].iter().flat_map(|folder| list_files_below(&root().join(folder)));
    for file in files.filter(|file| is_rust(file) && !file.ends_with("main.rs")) {
        let module = if file.ends_with("mod.rs") { file.parent().unwrap() } else { &file };
        let declaration = format!("mod {};", module.file_stem().unwrap().display());

        let folder = module.parent().unwrap();
        let parents = [folder.join("main.rs"), folder.join("mod.rs"), folder.with_extension("rs")];
        let parent = parents.iter().find_map(|parent| fs::read_to_string(parent).ok()).unwrap();
        assert!(parent.contains(&declaration), "{} is not declared", file.display());
    }
}

fn has_tests(code: &str) -> bool {
    code.lines().any(|line| ["#[test]", "#[tokio::test"].iter().any(|mark| line.trim().starts_with(mark)))
}

/// The lines that make an item other than a module visible to other files.
fn list_exports(code: &str) -> Vec<&str> {
    let is_public = |line: &&str| line.starts_with("pub ") || line.starts_with("pub(");
    code.lines().map(str::trim).filter(is_public).filter(|line| !line.contains(" mod ")).collect()
}

/// The names that directly follow a path such as `super::`, alone or in braces.
fn list_names_after<'a>(code: &'a str, path: &str) -> Vec<&'a str> {
    let is_in_name = |c: char| c.is_alphanumeric() || "_*".contains(c);
    let starts = code.match_indices(path).filter(|(at, _)| !code[..*at].ends_with("::"));
    let entries =
        starts.map(|(at, _)| &code[at + path.len()..]).flat_map(|rest| match rest.strip_prefix('{') {
            Some(list) => list.split("};").next().unwrap().split(',').collect(),
            None => vec![rest],
        });
    let names = entries.map(|entry| entry.trim().split(|c| !is_in_name(c)).next().unwrap());
    names.filter(|name| !["", "super"].contains(name)).collect()
}

/// The module of a file in `tests/it`, such as `["checks", "status"]`.
fn to_module_path(file: &Path) -> Vec<&str> {
    let path = file.strip_prefix(root().join("tests/it")).unwrap().to_str().unwrap();
    path.trim_end_matches(".rs").split('/').filter(|name| !["mod", "main"].contains(name)).collect()
}

/// A file can import the public items of any module, and also the private items of the modules above it.
#[test]
fn no_file_imports_from_a_file_with_tests() {
    let files = list_files_below(&root().join("tests/it"));
    let modules: Vec<_> = files
        .iter()
        .filter(|file| is_rust(file))
        .map(|file| (to_module_path(file), fs::read_to_string(file).unwrap()))
        .collect();

    let mut shared = Vec::new();
    for (module, code) in modules.iter().filter(|(_, code)| has_tests(code)) {
        let mut items = list_exports(code);
        let name = module.join("::");
        for (child, child_code) in
            modules.iter().filter(|(path, _)| path != module && path.starts_with(module))
        {
            for path in ["super::".repeat(child.len() - module.len()), format!("crate::{name}::")] {
                let imported = list_names_after(child_code, &path).into_iter();
                items.extend(imported.filter(|item| !code.contains(&format!("mod {item};"))));
            }
        }
        shared.extend(items.iter().map(|item| format!("{name}: {item}")));
    }
    assert!(shared.is_empty(), "move these to `TestEnv` or to a file without tests:\n{}", shared.join("\n"));
}

#[test]
fn shared_items_are_found() {
    assert!(has_tests("#[test]\nfn a() {}") && has_tests("#[tokio::test]") && !has_tests("fn a() {}"));
    assert_eq!(list_exports("pub(crate) mod a;\nfn b() {}\npub(super) fn c() {}"), ["pub(super) fn c() {}"]);
    let code = "use super::{\n    A, b::c,\n};\nuse super::super::d;\nuse super::*;\nsuper::e(f, g);";
    assert_eq!(list_names_after(code, "super::"), ["A", "b", "*", "e"]);
}

#[test]
fn the_verifier_needs_only_the_shared_types() {
    for (name, expected) in [("types", vec![]), ("verify", vec!["quorate-types"])] {
        let manifest: toml::Table = read(&format!("crates/{name}/Cargo.toml")).parse().unwrap();
        let dependencies = manifest["dependencies"].as_table().unwrap().keys();
        assert_eq!(dependencies.filter(|name| name.starts_with("quorate")).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn every_example_policy_is_tested() {
    let tests = read("tests/it/checks/example_policies.rs");
    for name in list_names(root().join("policies")) {
        assert!(name == "keys" || tests.contains(&format!("Example::new(\"{name}\")")), "{name}");
    }
}

#[test]
fn the_functions_that_the_invariants_and_threats_name_exist() {
    for (folder, page) in [(".", "INVARIANTS.md"), ("tests", "threats.md")] {
        let mut named = 0;
        for link in read(&format!("{folder}/{page}")).split("[`").skip(1) {
            let Some((name, rest)) = link.split_once("`](") else { continue };
            let code = read(&format!("{folder}/{}", rest.split(')').next().unwrap()));
            assert!(
                ['(', '<'].iter().any(|next| code.contains(&format!("fn {name}{next}"))),
                "{page}: {name}"
            );
            named += 1;
        }
        assert!(named >= 20, "{page}: only {named}");
    }
}

#[test]
fn the_threats_name_a_test_for_each_role_and_each_step() {
    let mut promises = read_table("docs/concepts/security.md", "| role |");
    promises.extend(read_table("README.md", "| step |"));
    let tested = read_table("tests/threats.md", "| role or step |");

    // A role that can do everything has no promise. The name of a step is the text of its first link.
    let names = promises.iter().filter(|(_, promise)| !promise.is_empty());
    let expected: BTreeSet<_> =
        names.map(|(name, _)| name.split("](").next().unwrap().replace('[', "")).collect();
    let found: BTreeSet<_> =
        tested.into_iter().filter(|(_, tests)| tests.contains("`](")).map(|(name, _)| name).collect();
    assert_eq!(found, expected);
}

/// The first and the last cell of each row, in the table that begins with `header`.
fn read_table(page: &str, header: &str) -> Vec<(String, String)> {
    let text = read(page);
    let lines = text.lines().skip_while(|line| !line.starts_with(header)).skip(2);
    let mut rows = Vec::new();
    for line in lines.map_while(|line| line.trim_end().strip_prefix('|')) {
        let cells: Vec<_> = line.split_terminator('|').map(str::trim).collect();
        rows.push((cells[0].to_owned(), cells[cells.len() - 1].to_owned()));
    }
    assert!(!rows.is_empty(), "{page} has no table `{header}`");
    rows
}

/// Messages, templates and comments name a page by its whole path.
#[test]
fn each_page_that_the_program_names_exists() {
    const PAGES_OF_OTHER_PROJECTS: [&str; 2] = ["docs/cri/config.md", "docs/oid-info.md"];
    let places = [".ci", ".github", "crates", "nix", "schemas", "src", "templates"];

    let mut named = BTreeSet::new();
    let files = places.iter().flat_map(|place| list_files_below(&root().join(place)));
    for file in files.filter(|file| !file.starts_with(root().join("crates/page/node_modules"))) {
        let text = String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned();
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-".contains(c));
        let paths = words.filter(|word| word.starts_with("docs/") && word.contains(".md"));
        named.extend(paths.map(|path| path.trim_end_matches('.').to_owned()));
    }

    assert!(named.len() >= 10, "{named:?}");
    for page in named.iter().filter(|page| !PAGES_OF_OTHER_PROJECTS.contains(&page.as_str())) {
        assert!(root().join(page).is_file(), "{page}");
    }
}

#[test]
fn tests_start_no_program_with_the_variables_of_the_developer() {
    let inheriting = ["Command", "::new"].concat();
    let places = ["benches", "tests/contract.rs", "tests/it", "tests/peers", "tests/support/src"];
    let files = places.iter().flat_map(|place| list_files_below(&root().join(place)));
    // `clean_command` itself is in `run.rs`.
    for file in files.filter(|file| is_rust(file) && !file.ends_with("support/src/run.rs")) {
        let code = fs::read_to_string(&file).unwrap();
        let mut uses = code.match_indices(&inheriting);
        let is_part_of_name = |(at, _): (usize, _)| code[..at].ends_with(char::is_alphanumeric);
        assert!(uses.all(is_part_of_name), "{}: use `clean_command`", file.display());
    }
}

/// Otherwise, a run with `QUORATE_BED_PROGRAM` would test two programs.
#[test]
fn only_quorate_program_finds_the_program_under_test() {
    let variable_of_cargo = ["CARGO_BIN", "_EXE_"].concat();
    let files = ["benches", "tests"].iter().flat_map(|place| list_files_below(&root().join(place)));
    let users: Vec<_> = files
        .filter(|file| is_rust(file) && fs::read_to_string(file).unwrap().contains(&variable_of_cargo))
        .collect();
    assert_eq!(users, [root().join("tests/support/src/run.rs")], "use `quorate_program`");
}

#[test]
fn a_walk_ignores_the_files_of_editors_and_file_managers() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["a.rs", ".a.rs.swp", "a.rs~", "#a.rs#", "a.rs.orig", ".DS_Store", "._a.rs", "Thumbs.db"] {
        fs::write(folder.path().join(name), [0xff]).unwrap();
    }
    // The lock of Emacs is a link to nowhere.
    std::os::unix::fs::symlink("user@host.1", folder.path().join(".#a.rs")).unwrap();

    assert_eq!(list_files_below(folder.path()), [folder.path().join("a.rs")]);
}
