//! Secrets in arguments and variables. No option takes a private key, and no output may repeat one.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::url_login::{contains_login, remove_logins_from_text};
use quorate_verify::attestation::pem::contains_private_key;

/// A shorter invalid value can be a part of a key by chance.
const MIN_KEY_PART_LENGTH: usize = 16;

/// Fails if the arguments contain a private key, or the parser has read one from a variable.
///
/// A variable that no option reads may have a key, for example for `--key env:QUORATE_KEY`.
pub(super) fn refuse_private_keys(
    arguments: &[OsString],
    command: &Command,
    parsed: Result<&ArgMatches, &clap::Error>,
) -> Result<(), Error> {
    if is_private_key(arguments.iter().map(OsString::as_os_str)) {
        return Err(Error::invalid_request("an argument contains a private key").hint(
            "other users can read arguments. For a key that signs, give the name of its file, or `env:NAME` without a `$`",
        ));
    }

    for (name, value) in std::env::vars_os() {
        if !name.as_encoded_bytes().starts_with(b"QUORATE_") || !is_private_key([value.as_os_str()]) {
            continue;
        }

        let is_read = match parsed {
            Ok(matches) => is_read_as_option(&name, command, matches),
            Err(error) => repeats_part_of(error, &value.to_string_lossy()),
        };
        if is_read {
            let name = name.display();
            return Err(Error::invalid_request(format!("the variable {name} contains a private key")).hint(
                "that variable sets an option. Put a key that signs into another variable, and name it: `--key env:NAME`",
            ));
        }
    }
    Ok(())
}

/// The words are joined, because the shell splits a key without quotes.
fn is_private_key<'a>(words: impl IntoIterator<Item = &'a OsStr>) -> bool {
    let words = words.into_iter().filter(|word| !Path::new(word).exists());
    contains_private_key(&words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" "))
}

fn is_read_as_option(variable: &OsStr, command: &Command, matches: &ArgMatches) -> bool {
    let mut options = command.get_arguments().filter(|arg| arg.get_env() == Some(variable));
    if options.any(|arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::EnvVariable)) {
        return true;
    }

    let Some((name, matches)) = matches.subcommand() else { return false };
    command.find_subcommand(name).is_some_and(|command| is_read_as_option(variable, command, matches))
}

fn repeats_part_of(error: &clap::Error, key: &str) -> bool {
    let Some(ContextValue::String(invalid)) = error.get(ContextKind::InvalidValue) else { return false };
    invalid.len() >= MIN_KEY_PART_LENGTH && key.contains(invalid)
}

/// Keeps the help from printing the value of any variable. It may be a key, or a URL into which a CI service has put a token.
pub(super) fn hide_variable_values(command: Command) -> Command {
    let hide = |arg: Arg| {
        let has_value = arg.get_env().and_then(std::env::var_os).is_some_and(|value| !value.is_empty());
        if has_value { arg.hide_env_values(true) } else { arg }
    };
    command.mut_args(hide).mut_subcommands(hide_variable_values)
}

/// Whether a whole repository and a colon precede the first `@`, as in `ghcr.io/acme/app:git-@acme/app@1.0.0`.
fn has_at_sign_in_tag(typed: &str) -> bool {
    let name = typed.split_once('@').and_then(|(before, _)| before.rsplit_once(':'));
    name.is_some_and(|(name, _)| name.contains('/') && name.parse::<Repository>().is_ok())
}

/// Replaces an error that would repeat a login: in an address, or in `--creds`, where other tools take `user:password`.
pub(super) fn hide_login(error: clap::Error) -> clap::Error {
    let is_about_value = error.kind() == clap::error::ErrorKind::ValueValidation;
    let has_login = |typed: &str| contains_login(typed) || remove_logins_from_text(typed) != typed;
    let has_value = |is_match: &dyn Fn(&str) -> bool| {
        error.context().any(|(_, value)| matches!(value, ContextValue::String(typed) if is_match(typed)))
    };
    if has_value(&has_login) {
        // For other kinds of errors, this field has what the user typed.
        let option = error.get(ContextKind::InvalidArg).filter(|_| is_about_value);
        let place = option.map_or_default(|name| format!(": `{name}`"));
        let text = if has_value(&has_at_sign_in_tag) {
            format!(
                "the tag of an image cannot contain `@`{place}\n\n\
                 hint: replace it with `-`. `quorate release` derives the candidate's tag from any git tag\n"
            )
        } else {
            format!(
                "an invalid argument contains a login{place}\n\n\
                 hint: remove `user:password@`. For a registry, use `docker login` or `--creds-env VAR`\n"
            )
        };
        return clap::Error::raw(error.kind(), text);
    }

    let is_about_creds =
        error.get(ContextKind::InvalidArg).is_some_and(|name| name.to_string().starts_with("--creds <"));
    if !is_about_value || !is_about_creds {
        return error;
    }

    clap::Error::raw(
        error.kind(),
        "invalid value for `--creds`: it is `gcp`, `op://VAULT/ITEM`, or `op://USER,op://PASSWORD`, with an optional `HOST=` \
         before it\n\n\
         hint: other users can read arguments. Put `user:password` into a variable, and name it: `--creds-env VAR`\n",
    )
}
