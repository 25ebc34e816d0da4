//! Checks that no login of a build can push.

use quorate_types::error::Error;
use quorate_types::oci::Repository;

use crate::cli::session::CommandSession;
use crate::cli::value_parsers::flatten_lists;
use crate::credentials::pull_login::{PullLogin, contains_secret};
use crate::rebuild::machine::BuildMachine;
use crate::registry::Registry;

const READ_ONLY_HINT: &str = "give the build a token of its own that can only read";

/// Fails if `--pull-login` or `--pass-env` contains the login with which this builder pushes to `vote_stores`.
pub(super) async fn refuse_own_login(
    machine: &BuildMachine,
    registry: &Registry,
    vote_stores: &[&Repository],
) -> Result<(), Error> {
    let names = machine.sandbox.iter().flat_map(|sandbox| &sandbox.variables);
    let variables = names.filter_map(|name| Some((format!("--pass-env {name}"), std::env::var(name).ok()?)));
    let login = machine
        .pull_login
        .iter()
        .map(|login| ("--pull-login".to_owned(), login.config().expose().to_owned()));
    let given: Vec<(String, String)> = login.chain(variables).collect();
    if given.is_empty() {
        return Ok(());
    }
    for store in vote_stores {
        let Some(secret) = registry.find_secret(store).await else { continue };
        if let Some((option, _)) = given.iter().find(|(_, text)| contains_secret(text, &secret)) {
            return Err(Error::invalid_request(format!(
                "`{option}` would give the build the login that pushes to `{store}`"
            ))
            .hint(READ_ONLY_HINT));
        }
    }
    Ok(())
}

/// Fails if a registry lets `--pull-login` push to one of the repositories.
pub(super) async fn refuse_push_rights(
    login: &PullLogin,
    repositories: &[&Repository],
    registry: &Registry,
    session: &CommandSession,
) -> Result<(), Error> {
    let realms = flatten_lists(&session.options.token_realm);
    let as_build = Registry::with_client(registry.http().clone(), login.credentials(), realms);
    for repository in repositories {
        if as_build.find_secret(repository).await.is_some() && as_build.login_can_push(repository).await? {
            let file = login.path().display();
            return Err(Error::invalid_request(format!("`--pull-login {file}` can push to `{repository}`"))
                .hint(READ_ONLY_HINT));
        }
    }
    Ok(())
}
