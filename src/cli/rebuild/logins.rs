//! Checks that no login of a build can push. Each [`BuildMachine`] passes this check when it is created.
//!
//! A login without a host is never tested if the checked repositories have several registries, including those of
//! copies. If the build would get that login, `rebuild` exits with 2 (invariant 26).

use std::collections::BTreeSet;

use quorate_clients::credentials::pull_login::contains_secret;
use quorate_clients::credentials::{Credentials, Login};
use quorate_clients::registry::{Registry, RegistryError};
use quorate_rebuild::machine::BuildMachine;
use quorate_types::error::Error;
use quorate_types::oci::Repository;

use crate::cli::session::CommandSession;
use crate::cli::value_parsers::flatten_lists;

const READ_ONLY_HINT: &str = "give the build a token of its own that can only read";

/// The repositories to which a build must not be able to push.
pub(super) struct LoginCheck<'a> {
    pub(super) images: Vec<&'a Repository>,
    /// The repositories to which this builder pushes its votes.
    pub(super) vote_stores: Vec<&'a Repository>,
    /// Whether the run works without these registries. Then a registry that does not answer is only a warning.
    pub(super) may_be_offline: bool,
    pub(super) registry: &'a Registry,
    pub(super) session: &'a CommandSession,
}

impl LoginCheck<'_> {
    pub(super) async fn check(&self, machine: &BuildMachine) -> Result<(), Error> {
        let passed = list_passed_texts(machine);
        if self.images.is_empty() && !passed.is_empty() {
            self.session.warn(
                "cannot check whether the logins of the build can push: add `--policy FILE` with the image",
            );
        }

        for repository in self.images.iter().chain(&self.vote_stores).collect::<BTreeSet<_>>() {
            self.refuse_own_login(&passed, repository).await?;
            if let Some(login) = &machine.pull_login
                && self.can_push(&self.client_with(login.credentials()), repository).await?
            {
                let message = format!("`--pull-login {}` can push to `{repository}`", login.path().display());
                return Err(Error::invalid_request(message).hint(READ_ONLY_HINT));
            }
            if machine.sandbox.is_none() {
                self.refuse_logins_of_job(repository).await?;
            }
        }
        Ok(())
    }

    /// Fails if an option passes the login with which this user pushes to the repository.
    async fn refuse_own_login(
        &self,
        passed: &[(String, String)],
        repository: &Repository,
    ) -> Result<(), Error> {
        if passed.is_empty() {
            return Ok(());
        }
        let Some(secret) = self.registry.find_secret(repository).await else { return Ok(()) };
        let Some((option, _)) = passed.iter().find(|(_, text)| contains_secret(text, &secret)) else {
            return Ok(());
        };

        // A test of this login could send it to the wrong registry (invariant 26).
        if self.has_several_registries() && self.registry.uses_login_without_host(repository) {
            let message = format!(
                "`{option}` would give the build a login without a host, and this run checks several registries"
            );
            return Err(Error::invalid_request(message).hint(format!(
                "name the registry of the login: write `HOST=` before the value of `--creds-env` or `--creds`. If that login can \
                 push, {READ_ONLY_HINT}"
            )));
        }

        if self.vote_stores.contains(&repository)
            || self.can_push(&self.registry.for_new_run(), repository).await?
        {
            let message = format!("`{option}` would give the build the login that pushes to `{repository}`");
            return Err(Error::invalid_request(message).hint(READ_ONLY_HINT));
        }
        Ok(())
    }

    fn has_several_registries(&self) -> bool {
        let hosts = self.images.iter().chain(&self.vote_stores).map(|repository| repository.host());
        hosts.collect::<BTreeSet<_>>().len() > 1
    }

    /// Without a sandbox, a build can read every login of its container or job.
    async fn refuse_logins_of_job(&self, repository: &Repository) -> Result<(), Error> {
        let is_only_registry = true;
        let found = Credentials::from_environment().find_login(repository, is_only_registry).await;
        let has_login = !matches!(found.login, Login::Anonymous);
        if has_login
            && (self.images.contains(&repository)
                || self.can_push(&self.registry.for_new_run(), repository).await?)
        {
            return Err(readable_secret_error(&found.key).hint(
                "build without logins: on GitHub's runners, run `docker logout` first. For a private registry, see `--work`",
            ));
        }

        let own_registry = std::env::var("CI_REGISTRY_IMAGE").unwrap_or_default();
        if std::env::var_os("CI_JOB_TOKEN").is_some()
            && format!("{repository}/").starts_with(&format!("{own_registry}/"))
        {
            let message = format!(
                "with `--build-only`, the build could push to `{repository}` with GitLab's job token"
            );
            return Err(Error::invalid_request(message)
                .hint("run the builder in another project than the images and votes"));
        }
        Ok(())
    }

    fn client_with(&self, credentials: Credentials) -> Registry {
        let realms = flatten_lists(&self.session.options.token_realm);
        Registry::with_client(self.registry.http().clone(), credentials, realms)
    }

    async fn can_push(&self, client: &Registry, repository: &Repository) -> Result<bool, Error> {
        if client.find_secret(repository).await.is_none() {
            return Ok(false);
        }

        // A registry that is read-only refuses the uploads of every login.
        let is_unknown = |error: &RegistryError| {
            matches!(error, RegistryError::Refused { .. }) || self.may_be_offline && error.is_outage()
        };
        match client.login_can_push(repository).await {
            Err(error) if is_unknown(&error) => {
                self.session.warn(&format!(
                    "cannot check whether the build's login can push to `{repository}`: {error}"
                ));
                Ok(false)
            }
            result => Ok(result?),
        }
    }
}

/// Each option that passes a text to the build, with this text.
fn list_passed_texts(machine: &BuildMachine) -> Vec<(String, String)> {
    let names = machine.sandbox.iter().flat_map(|sandbox| &sandbox.variables);
    let variables = names.filter_map(|name| {
        let value = std::env::var_os(name)?;
        Some((format!("--pass-env {name}"), value.to_string_lossy().into_owned()))
    });
    let login = machine
        .pull_login
        .iter()
        .map(|login| ("--pull-login".to_owned(), login.config().expose().to_owned()));
    login.chain(variables).collect()
}

pub(super) fn readable_secret_error(secret: &str) -> Error {
    Error::invalid_request(format!("with `--build-only`, the build could read {secret}"))
        .hint("build in a container or job without secrets; for a private registry, see `--work`")
}
