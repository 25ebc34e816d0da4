//! The steps that `policy new` and `init --only policy` share.

use std::path::PathBuf;

use quorate_init::first_policy::FirstPolicy;
use quorate_types::error::Error;
use quorate_types::oci::NixSystem;
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::Policy;

use super::new_policy_hint::format_public_key_commands;
use super::option_files::{format_path, read_public_key};

/// The key in each file, with the name of that file as the name of its builder.
pub(super) fn read_builders(key_files: &[PathBuf]) -> Result<Vec<(String, PublicKey)>, Error> {
    refuse_missing_key_files(key_files)?;

    let mut builders = Vec::new();
    for file in key_files {
        let file_name = file.file_name().unwrap_or_default().to_string_lossy();
        let name = file_name.split('.').next().unwrap_or_default().to_owned();
        builders.push((name, read_public_key(file)?));
    }
    Ok(builders)
}

/// The text of the policy, if it is valid.
pub(super) fn render_valid_policy(policy: &FirstPolicy<'_>) -> Result<String, Error> {
    let text = policy.to_string();
    let Err(error) = Policy::parse(&text, |file| Err(format!("`{file}` is not expected"))) else {
        return Ok(text);
    };

    let hint = if policy.platforms.iter().any(|platform| NixSystem::for_platform(platform).is_none()) {
        "give `--platform` only supported platforms, such as `linux/amd64,linux/arm64`"
    } else if policy.quorum > policy.list_builder_names().len() {
        "give at least as many keys as `--quorum`"
    } else {
        "give each builder its own key, in a file that is named after that builder"
    };
    Err(Error::invalid_request("these options do not make a valid policy").caused_by(error).hint(hint))
}

/// Fails with the commands that create the missing files.
fn refuse_missing_key_files(files: &[PathBuf]) -> Result<(), Error> {
    let missing = files.iter().filter_map(|file| Some((file, format_public_key_commands(file)?)));
    let (names, commands): (Vec<String>, Vec<String>) =
        missing.map(|(file, command)| (format!("`{}`", format_path(file)), command)).unzip();
    if names.is_empty() {
        return Ok(());
    }

    Err(Error::invalid_request(format!("there is no file {}", names.join(" or "))).hint(format!(
        "each builder creates its own key, and keeps the private file out of git:\n{}",
        commands.join("\n")
    )))
}
