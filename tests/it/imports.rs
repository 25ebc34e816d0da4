//! No files of a crate import each other, directly or through further files.

use std::fs;
use std::path::Path;

use quorate_support::source_tree::list_folder;

use crate::module_tree::{Imports, ModuleTree, find_circles};
use crate::source_code::root;

/// The one file that may import the files of its folder although they import it. A `Registry` can hold a snapshot, and a
/// snapshot reads through a `Registry`. The other files of the folder still must not import each other.
const REGISTRY_CLIENT: &str = "crates/clients/src/registry/mod.rs";

/// Each circle as a line, with paths from `folder`.
fn describe_circles(imports: &Imports, folder: &Path) -> Vec<String> {
    let describe = |file: &Path| file.strip_prefix(folder).unwrap().display().to_string();
    let circles = find_circles(imports).into_iter();
    circles.map(|circle| Vec::from_iter(circle.into_iter().map(describe)).join(" -> ")).collect()
}

#[test]
fn no_files_import_each_other() {
    let crates = list_folder(root().join("crates")).into_iter().chain([root().to_owned()]);
    let sources = crates.map(|folder| folder.join("src")).filter(|source| source.is_dir());
    let mut imports: Imports = sources.flat_map(|source| ModuleTree::read(&source).list_imports()).collect();
    assert!(imports.len() >= 300, "only {} files", imports.len());

    let client = root().join(REGISTRY_CLIENT);
    let needs_exception = find_circles(&imports).iter().any(|circle| circle.contains(&client.as_path()));
    assert!(needs_exception, "delete the exception for {REGISTRY_CLIENT}");
    imports.get_mut(&client).unwrap().retain(|file| !file.starts_with(client.parent().unwrap()));

    let circles = describe_circles(&imports, root());
    assert!(circles.is_empty(), "move the shared items to a file that both import:\n{}", circles.join("\n"));
}

/// The circles of a crate with these files.
fn find_circles_in(files: &[(&str, &str)]) -> Vec<String> {
    let source = tempfile::tempdir().unwrap();
    for (name, code) in files {
        let file = source.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, code).unwrap();
    }
    describe_circles(&ModuleTree::read(source.path()).list_imports(), source.path())
}

/// The circles of a crate in which `a.rs` has this code, and `b/c.rs` imports `a.rs`.
fn find_circles_with(code: &str) -> Vec<String> {
    find_circles_in(&[
        ("lib.rs", "mod a; pub mod b; pub use b::C as Renamed;"),
        ("a.rs", &format!("{code}\npub struct A;")),
        ("b/mod.rs", "mod c; mod d; pub use self::c::*; pub(crate) use d::D;"),
        ("b/c.rs", "use crate::a::A; pub struct C(A); pub const fn run() {} pub use other_crate::Foreign;"),
        ("b/d.rs", "pub struct D;"),
    ])
}

#[test]
fn each_form_of_a_path_is_an_import() {
    for code in [
        "use crate::b::c::C;",
        "use super::b::C;",
        "use crate::{b::{D, c::{self as other}}};",
        "use crate::Renamed;",
        "use crate::b; fn f() { b::run() }",
        "use crate::b::*; fn f(_: &'static C) {}",
        "fn f() { let _ = ('\"', '\\'', r#\"\"\"#, \"\\\\\"); self::super::b::run() }",
        "mod inner { use super::super::b::C; }",
        "pub use crate::b::C; fn f(_: C) {}",
        "#[cfg(test)] mod tests {} use crate::b::C;",
    ] {
        assert_eq!(find_circles_with(code), ["a.rs -> b/c.rs"], "{code}");
    }
}

#[test]
fn tests_texts_and_reexports_are_no_imports() {
    for code in [
        "use crate::b::D;",
        "use other_crate::b::C;",
        "use crate::b::c::Foreign;",
        "pub use crate::b::C;",
        "/// [`crate::b::C`]\n/* crate::b::C */",
        "const TEXT: [&str; 2] = [\"\\\" crate::b::C\", r#\"\" crate::b::C\"#];",
        "#[cfg(test)] mod tests { fn f() {} use crate::b::C; }",
        "pub(in crate::b::c) fn f() {}",
    ] {
        assert!(find_circles_with(code).is_empty(), "{code}");
    }
}

#[test]
fn a_long_circle_through_a_parent_is_found() {
    let find_with = |parent| {
        find_circles_in(&[
            ("lib.rs", parent),
            ("a.rs", "pub fn run() { crate::b::run() }"),
            ("b.rs", "pub fn run() { crate::finish() }"),
        ])
    };
    assert_eq!(find_with("mod a; mod b; fn finish() { a::run() }"), ["a.rs -> b.rs -> lib.rs"]);
    assert!(find_with("mod a; mod b; pub use a::run; fn finish(a: u8) {}").is_empty());
}
