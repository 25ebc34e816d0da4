//! `quorate rebuild --print-installer`: the options of this command as the settings of a service.

use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, CommandFactory as _};
use quorate_clients::sigstore::signer::KeySource;
use quorate_report::installer::InstallerScript;
use quorate_types::error::Error;
use quorate_types::text::is_hidden_char;
use quorate_types::url_login::remove_certain_logins;
use quorate_verify::attestation::pem::contains_private_key;
use quorate_verify::policy::model::names::to_tag_characters;

use super::RebuildArgs;
use crate::cli::command::CommandOutput;
use crate::cli::option_files::read_option_text;
use crate::cli::session::CommandSession;
use crate::cli::typed_command::may_be_secret;
use crate::cli::value_parsers::{SeparatedList, flatten_lists};
use crate::cli::{Cli, timeouts};
use crate::ops::rebuild::Installer;

/// The options that only concern this run, and those that the script handles itself.
const NOT_PASSED: [&str; 7] = ["print-installer", "output", "quiet", "color", "ci", "key", "since"];
/// The options that have a secret, or name its place in the owner's session.
const WITH_SECRET: [&str; 4] = ["creds", "creds-env", "identity-token", "notify-url"];
/// The options whose public files the script contains, each with the name of its copy.
const COPIED_FILES: [(&str, &str); 5] = [
    ("signed-by", "allowed_signers"),
    ("trusted-root", "trusted_root.json"),
    ("tuf-root", "tuf_root.json"),
    ("signing-config", "signing_config.json"),
    // skopeo finds an authority by this extension.
    ("ca-file", "ca.crt"),
];
/// `ProtectHome` and `PrivateTmp` hide these folders from the service.
const HIDDEN_FOLDERS: [&str; 5] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp"];

impl RebuildArgs {
    /// Reads no policy and no key, and contacts no host.
    pub(super) fn print_installer(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let images = if self.scope.has_images() { self.scope.list_images(None)? } else { Vec::new() };
        let ([(image, None)], true) =
            (&images[..], self.scope.source.is_some() || self.rules.policy.is_some())
        else {
            return Err(Error::invalid_request("a service builds one repository from its source")
                .hint("name both, without a tag: `quorate rebuild IMAGE --source URL`"));
        };
        self.check_options_for_fetched_policy()?;
        self.source_checks.parse_branches()?;

        let last_part = image.path().rsplit('/').next().unwrap_or_default();
        let name = match self.scope.find_variant() {
            None => last_part.to_owned(),
            Some(variant) if variant.starts_with(last_part) => variant.to_owned(),
            Some(variant) => format!("{last_part}-{variant}"),
        };
        let registry = self.votes_to.as_ref().unwrap_or(image).host();
        let mut installer = Installer {
            name: to_tag_characters(&name),
            image: image.clone(),
            commit_prefix: self.scope.commit_prefix.clone(),
            takes_any_branch: self.source_checks.takes_any_branch(),
            registry: registry.to_owned(),
            uses_tls: !session.http_client(timeouts::TRANSFER_SECONDS)?.is_plain_http_registry(registry),
            builder: self.builder.clone().unwrap_or_else(|| "basement".to_owned()),
            key: self.locate_key()?,
            arguments: vec![vec![image.to_string()]],
            since: None,
            files: Vec::new(),
            programs: vec![
                ("quorate", "quorate"),
                ("git", "git"),
                ("bwrap", "bubblewrap"),
                ("skopeo", "skopeo"),
            ],
        };
        add_given_options(&mut installer, session)?;
        self.add_programs(&mut installer);

        let script = installer.to_script();
        if script.chars().any(|c| is_hidden_char(c) && !matches!(c, '\n' | '\t')) {
            return Err(Error::invalid_request(
                "an option or its file has an invisible character, which could hide a part of the script",
            )
            .hint("remove that character"));
        }
        Ok(CommandOutput::success(InstallerScript {
            service: format!("quorate-builder@{}", installer.name),
            script,
        }))
    }

    fn locate_key(&self) -> Result<Option<String>, Error> {
        match &self.key {
            None => Ok(None),
            // A mistyped key would be a secret in the script.
            Some(KeySource::File(path)) if path.exists() => to_absolute_text(path).map(Some),
            Some(_) => {
                Err(Error::invalid_request("`--key` names no file, and the service reads its key from one")
                    .hint("leave out `--key`: the script then generates a key on the builder's machine"))
            }
        }
    }

    fn add_programs(&self, installer: &mut Installer) {
        let is_flake = self.machine.binary_caches().is_some();
        installer.programs.push(if is_flake { ("nix", "nix") } else { ("newuidmap", "uidmap") });

        if let Some((_, signers)) = installer.files.iter().find(|(name, _)| name == "allowed_signers") {
            let needs = [("BEGIN PGP", ("gpg", "gnupg")), (" AAAA", ("ssh-keygen", "openssh-client"))];
            let needed = needs.into_iter().filter(|(start_of_key, _)| signers.contains(start_of_key));
            installer.programs.extend(needed.map(|(_, program)| program));
        }
    }
}

/// Adds each option that was typed or set by a variable. A dropped variable could be a check of the source.
fn add_given_options(installer: &mut Installer, session: &CommandSession) -> Result<(), Error> {
    let mut program = Cli::command();
    program.build();
    let matches = program.try_get_matches_from_mut(session.typed.list_arguments()).ok();
    let matches = matches.as_ref().and_then(|matches| matches.subcommand_matches("rebuild"));
    let (command, matches) = program.find_subcommand("rebuild").zip(matches).ok_or_else(not_text_error)?;

    for option in command.get_arguments() {
        let id = option.get_id().as_str();
        let is_given =
            matches!(matches.value_source(id), Some(ValueSource::CommandLine | ValueSource::EnvVariable));
        let Some(name) = option.get_long().filter(|_| is_given) else { continue };
        let raw = matches.get_raw(id).into_iter().flatten();
        let values: Vec<String> = raw
            .map(|value| value.to_str().map(str::to_owned))
            .collect::<Option<_>>()
            .ok_or_else(not_text_error)?;

        if name == "since" {
            installer.since = values.last().cloned();
        }
        if NOT_PASSED.contains(&name) {
            continue;
        }
        if WITH_SECRET.contains(&name) || values.iter().any(|value| has_secret(value)) {
            return Err(secret_error(option, &installer.name));
        }

        if option.get_action().takes_values() {
            let paths = list_paths(matches, id);
            let values = if paths.is_empty() { values } else { place_files(installer, name, &paths)? };
            installer.arguments.extend(values.into_iter().map(|value| format_option(name, value)));
        } else if matches.get_flag(id) {
            installer.arguments.push(vec![format!("--{name}")]);
        }
    }
    Ok(())
}

fn format_option(name: &str, value: String) -> Vec<String> {
    if value.starts_with('-') { vec![format!("--{name}={value}")] } else { vec![format!("--{name}"), value] }
}

/// The values of an option that takes files or folders.
fn list_paths(matches: &ArgMatches, id: &str) -> Vec<PathBuf> {
    if let Ok(Some(paths)) = matches.try_get_many::<PathBuf>(id) {
        return paths.cloned().collect();
    }
    let lists = matches.try_get_many::<SeparatedList<PathBuf>>(id).ok().flatten().into_iter().flatten();
    flatten_lists(&lists.cloned().collect::<Vec<_>>())
}

/// The paths under which the service finds the files of an option.
fn place_files(installer: &mut Installer, option: &str, paths: &[PathBuf]) -> Result<Vec<String>, Error> {
    if let Some((_, copy)) = COPIED_FILES.into_iter().find(|(copied, _)| *copied == option) {
        let mut text = String::new();
        for path in paths {
            let file = read_option_text(path).map_err(|error| match option {
                "signed-by" => error.hint("name a text file, such as the output of `gpg --export --armor`"),
                _ => error,
            })?;
            text.extend(file.lines().flat_map(|line| [line, "\n"]));
        }
        if contains_private_key(&text) || text.contains("PRIVATE KEY") {
            return Err(Error::invalid_request(format!("a file of `--{option}` has a private key"))
                .hint("name a file with only public keys"));
        }
        installer.files.push((copy.to_owned(), text));
        return Ok(vec![copy.to_owned()]);
    }

    let place = |path: &PathBuf| {
        // The service finds a program on its `PATH`.
        if option == "notify-program" && path.components().count() == 1 {
            return path.to_str().map(str::to_owned).ok_or_else(not_text_error);
        }
        let path = to_absolute_text(path)?;
        match HIDDEN_FOLDERS.into_iter().find(|folder| Path::new(&path).starts_with(folder)) {
            None => Ok(path),
            Some(folder) => Err(Error::invalid_request(format!(
                "the service cannot see `--{option} {path}`, because it is in `{folder}`"
            ))
            .hint("move it to a folder such as `/etc/quorate-builder` or `/opt`")),
        }
    };
    paths.iter().map(place).collect()
}

fn to_absolute_text(path: &Path) -> Result<String, Error> {
    let absolute = std::path::absolute(path).ok().and_then(|path| path.into_os_string().into_string().ok());
    absolute.ok_or_else(not_text_error)
}

/// A command of `--build` can have the login of a URL in any of its words.
fn has_secret(value: &str) -> bool {
    let mut words = value.split(|c: char| c.is_whitespace() || ['"', '\'', ','].contains(&c));
    words.any(|word| {
        let url =
            word.split_once('=').filter(|(name, _)| !name.contains(':')).map_or(word, |(_, value)| value);
        may_be_secret("", url) || !url.contains("://") && remove_certain_logins(url) != url
    })
}

fn secret_error(option: &Arg, service: &str) -> Error {
    let name = option.get_long().unwrap_or_default();
    let variable = option.get_env().unwrap_or_default().display();
    let hint = match name {
        "creds" | "creds-env" => "leave it out: the script asks for the login".to_owned(),
        "identity-token" => "leave it out: the service signs with a key".to_owned(),
        "source" => {
            "remove the login, and save it in `/var/lib/quorate-builder/.netrc` after the installation"
                .to_owned()
        }
        _ => format!(
            "leave it out. After the installation, export {variable} in `/etc/quorate-builder/{service}/run`, from a file that \
             only the builder's account can read. A new script keeps the lines before `exec`"
        ),
    };
    Error::invalid_request(format!("`--{name}` may have a secret, and the script must contain none"))
        .hint(hint)
}

fn not_text_error() -> Error {
    Error::invalid_request("an option is empty or not UTF-8, so the script cannot contain it")
}
