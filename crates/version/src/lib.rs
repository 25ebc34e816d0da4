//! The text of `quorate --version`, found at compile time.
//!
//! This is a macro, because a build script would recompile the library after each commit. With the macro, cargo
//! recompiles only `src/main.rs`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use proc_macro::TokenStream;

/// Sets the commit for a source tree that does not contain it, such as the source of a flake.
const COMMIT_VARIABLE: &str = "QUORATE_VERSION_COMMIT";
/// The number of digits of the commit that the version shows.
const SHOWN_DIGITS: usize = 12;

/// The version of the calling crate as a `&'static str`: `0.2.0 (5f1c2d9e8b7a)`, or `0.2.0` if the commit is unknown.
#[proc_macro]
pub fn version_with_commit(_: TokenStream) -> TokenStream {
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let commit = find_commit(&root, env::var(COMMIT_VARIABLE).ok().as_deref());
    let suffix = commit.as_ref().map_or_default(|commit| format!(" ({})", commit.short_id));
    // Cargo compiles a crate again if a variable or a file changes that the compiler has read.
    let watched: Vec<String> = commit
        .iter()
        .flat_map(|commit| &commit.watched_files)
        .filter_map(|file| file.to_str())
        .map(|file| format!("const _: &[u8] = include_bytes!({file:?});"))
        .collect();
    let code = format!(
        "{{ const _: Option<&str> = option_env!({COMMIT_VARIABLE:?}); {} concat!(env!(\"CARGO_PKG_VERSION\"), {suffix:?}) }}",
        watched.concat()
    );
    code.parse().unwrap_or_default()
}

/// The commit of a source tree.
struct SourceCommit {
    short_id: String,
    /// One of these files changes if the source tree gets another commit.
    watched_files: Vec<PathBuf>,
}

impl SourceCommit {
    fn parse(id: &str) -> Option<Self> {
        let short_id = id.get(..SHOWN_DIGITS).filter(|_| id.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        Some(Self { short_id: short_id.to_owned(), watched_files: Vec::new() })
    }
}

fn find_commit(root: &Path, stated_id: Option<&str>) -> Option<SourceCommit> {
    stated_id
        .and_then(SourceCommit::parse)
        .or_else(|| read_commit_of_packaged_crate(root))
        .or_else(|| read_checkout_commit(root))
}

/// Reads the commit that `cargo package` writes into a crate.
fn read_commit_of_packaged_crate(root: &Path) -> Option<SourceCommit> {
    let json = fs::read_to_string(root.join(".cargo_vcs_info.json")).ok()?;
    let (_, after_key) = json.split_once("\"sha1\"")?;
    SourceCommit::parse(after_key.split('"').nth(1)?)
}

/// Reads the commit of a git checkout. A repository in a parent folder belongs to another project, and is not read.
fn read_checkout_commit(root: &Path) -> Option<SourceCommit> {
    let commit = SourceCommit::parse(&run_rev_parse(root, &["--verify", "HEAD"])?)?;
    let branch = run_rev_parse(root, &["--symbolic-full-name", "HEAD"])?;
    let watched_files = ["HEAD", "logs/HEAD", &branch, "reftable/tables.list"]
        .into_iter()
        .filter_map(|name| Some(root.join(run_rev_parse(root, &["--git-path", name])?)))
        .filter(|file| file.is_file())
        .collect();
    Some(SourceCommit { watched_files, ..commit })
}

fn run_rev_parse(root: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .current_dir(root)
        .args(["--git-dir=.git", "rev-parse"])
        .args(arguments)
        .output()
        .ok()?;
    let line = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| line.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMIT: &str = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";

    fn run_git(folder: &Path, arguments: &str) -> String {
        let output = Command::new("git")
            .current_dir(folder)
            .env_clear()
            .env("PATH", env::var_os("PATH").unwrap())
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .args(["-c", "user.name=test", "-c", "user.email=test@example.com"])
            .args(arguments.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn create_checkout() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        run_git(folder.path(), "init");
        run_git(folder.path(), "commit --allow-empty -m first");
        folder
    }

    fn find_short_id(root: &Path, stated_id: Option<&str>) -> Option<String> {
        find_commit(root, stated_id).map(|commit| commit.short_id)
    }

    #[test]
    fn each_new_commit_of_a_checkout_changes_a_watched_file() {
        let checkout = create_checkout();
        run_git(checkout.path(), "worktree add linked");
        for root in [checkout.path(), &checkout.path().join("linked")] {
            for step in ["status", "pack-refs --all", "checkout --detach"] {
                run_git(root, step);
                let commit = find_commit(root, None).unwrap();
                assert_eq!(commit.short_id, run_git(root, "rev-parse HEAD")[..SHOWN_DIGITS]);
                let read_files =
                    || commit.watched_files.iter().map(|file| fs::read(file).ok()).collect::<Vec<_>>();
                let before = read_files();
                run_git(root, "status");
                assert_eq!(read_files(), before, "after {step}");
                run_git(root, "commit --allow-empty -m next");
                assert_ne!(read_files(), before, "after {step}");
            }
        }
    }

    #[test]
    fn a_crate_inside_another_repository_has_its_own_commit_or_none() {
        let checkout = create_checkout();
        let root = checkout.path().join("vendored");
        fs::create_dir(&root).unwrap();
        assert_eq!(find_short_id(&root, None), None);
        let json =
            format!("{{\n  \"git\": {{\n    \"sha1\": \"{COMMIT}\"\n  }},\n  \"path_in_vcs\": \"\"\n}}");
        fs::write(root.join(".cargo_vcs_info.json"), json).unwrap();
        assert_eq!(find_short_id(&root, None).as_deref(), Some("5f1c2d9e8b7a"));
    }

    #[test]
    fn the_variable_sets_the_commit_if_it_contains_one() {
        assert_eq!(find_short_id(create_checkout().path(), Some(COMMIT)).as_deref(), Some("5f1c2d9e8b7a"));
        let empty = tempfile::tempdir().unwrap();
        for value in ["", "5f1c2d9", &format!("{COMMIT}-dirty")] {
            assert_eq!(find_short_id(empty.path(), Some(value)), None, "{value}");
        }
    }
}
