//! The commands that create a first policy and its keys.

use std::path::{Path, PathBuf};

use quorate_report::printed_command::PrintedCommand;
use quorate_report::style::quote_for_shell;
use quorate_types::oci::Repository;

use super::option_files::format_path;

const FIRST_BUILDERS: [&str; 2] = ["ci", "home"];

/// The lines that write a policy for two builders to `file`, by default `quorate.toml`. The file must be missing or empty.
pub(super) fn format_new_policy_commands(file: Option<&Path>, repository: Option<&Repository>) -> String {
    let public_keys = FIRST_BUILDERS.map(|builder| find_key_file(builder).with_extension("key.pub"));
    let repository = repository.map_or("REPOSITORY".to_owned(), Repository::to_string);
    let create = PrintedCommand::new("policy new", repository)
        .with_option("--public-key", public_keys.each_ref().map(|key| format_path(key)).join(","));

    let mut lines: Vec<String> =
        public_keys.iter().filter_map(|key| format_public_key_commands(key)).collect();
    lines.push(format_redirected(&create, file.unwrap_or(Path::new("quorate.toml"))));
    lines.join("\n")
}

/// The lines that create the file `NAME.pub`, if it does not exist.
pub(super) fn format_public_key_commands(file: &Path) -> Option<String> {
    if file.exists() || file.extension()? != "pub" {
        return None;
    }

    let beside = file.with_extension("");
    let private = if beside.exists() { beside.clone() } else { move_out_of_checkout(&beside) };
    let generate = PrintedCommand::new("key generate", format_path(&private));
    let print = format_redirected(&PrintedCommand::new("key public", format_path(&private)), file);

    Some(match (private.exists(), private == beside) {
        (true, _) => print,
        (false, true) => generate.to_string(),
        (false, false) => format!("{generate}\n{print}"),
    })
}

/// The private key of a builder: `NAME.key` if the current folder has this key, or else that name outside of the checkout.
pub(super) fn find_key_file(builder: &str) -> PathBuf {
    let here = PathBuf::from(format!("{builder}.key"));
    if here.exists() || here.with_extension("key.pub").exists() { here } else { move_out_of_checkout(&here) }
}

/// The file of this name beside the checkout, if `file` is in the current checkout. There, `git add .` would stage a key.
pub(super) fn move_out_of_checkout(file: &Path) -> PathBuf {
    let find_outside = || {
        let current = std::env::current_dir().ok()?;
        let (depth, checkout) =
            current.ancestors().enumerate().find(|(_, folder)| folder.join(".git").exists())?;

        let path = current.join(file);
        let folder = path.parent()?.canonicalize().ok()?;
        let name = file.file_name()?;
        folder.starts_with(checkout).then(|| Path::new(&"../".repeat(depth + 1)).join(name))
    };
    find_outside().unwrap_or_else(|| file.to_owned())
}

fn format_redirected(command: &PrintedCommand, file: &Path) -> String {
    format!("{command} > {}", quote_for_shell(&format_path(file)))
}
