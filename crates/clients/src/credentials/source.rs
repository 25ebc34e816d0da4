//! Credentials that the user names for a run.

use std::str::FromStr;

use quorate_types::oci::Repository;

use super::program;
use super::secret::{Login, Secret, trim_secret};

/// A source of credentials for one registry.
#[derive(Debug, Clone)]
pub struct CredentialSource {
    /// The host as in image references. `None` means the only registry of the run, or Google's registries for
    /// gcloud.
    pub(crate) host: Option<String>,
    pub(crate) kind: CredentialSourceKind,
}

#[derive(Debug, Clone)]
pub(crate) enum CredentialSourceKind {
    Given(Login),
    /// The current access token of gcloud.
    Gcloud,
    /// Two secret references of 1Password.
    OnePassword {
        user: String,
        password: String,
    },
}

/// How a source applies to a registry. The greater match has precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HostMatch {
    /// The source names no host.
    Implied,
    /// The source names the host.
    Named,
}

impl CredentialSource {
    /// Reads credentials from an environment variable, `[HOST=]VAR`.
    ///
    /// Its value is `user:password`, or `:TOKEN` for an identity (refresh) token.
    ///
    /// # Errors
    /// The reason as text, without the value.
    pub fn from_variable(text: &str) -> Result<Self, String> {
        let (host, name) = split_host_prefix(text)?;
        if name.contains('=') {
            return Err("only a host can stand before `=`; `skopeo login HOST/PROJECT` stores a login for one project".to_owned());
        }

        let value = std::env::var(name).map_err(|_| describe_unset_variable(name))?;
        let login = match trim_secret(&value).split_once(':') {
            Some((_, "")) | None => {
                return Err(format!("the variable `{name}` contains neither `user:password` nor `:TOKEN`"));
            }
            Some(("", token)) => Login::identity(Secret::new(token)),
            Some((user, password)) => Login::password(user, Secret::new(password)),
        };
        Ok(Self { host, kind: CredentialSourceKind::Given(login) })
    }

    /// The login of a user at one registry, for callers that have it in memory.
    pub fn from_login(host: &str, user: &str, password: Secret) -> Self {
        Self {
            host: Some(host.to_owned()),
            kind: CredentialSourceKind::Given(Login::password(user, password)),
        }
    }

    /// `None` if the source is not for this registry.
    pub(super) fn match_host(&self, host: &str) -> Option<HostMatch> {
        match (&self.host, &self.kind) {
            (Some(named), _) => (named == host).then_some(HostMatch::Named),
            // A Google token is valid for all Google registries, and no other registry may see it.
            (None, CredentialSourceKind::Gcloud) => is_google_registry(host).then_some(HostMatch::Implied),
            (None, _) => Some(HostMatch::Implied),
        }
    }

    /// Whether neither the user nor the kind of the source names its registry.
    pub(super) fn lacks_host(&self) -> bool {
        self.host.is_none() && !matches!(self.kind, CredentialSourceKind::Gcloud)
    }

    /// Gets the login, and runs a program for it if necessary. `is_only_registry`: the run uses no other
    /// registry.
    pub(super) async fn obtain_login(&self, is_only_registry: bool) -> Result<Login, String> {
        if self.lacks_host() && !is_only_registry {
            return Err(
                "this run uses several registries: write HOST= before the source of credentials, to \
                        name its registry"
                    .to_owned(),
            );
        }

        Ok(match &self.kind {
            CredentialSourceKind::Given(login) => login.clone(),
            CredentialSourceKind::Gcloud => Login::Password {
                user: "oauth2accesstoken".to_owned(),
                password: program::read_secret_from_program("gcloud", &["auth", "print-access-token"])
                    .await?,
            },
            CredentialSourceKind::OnePassword { user, password } => Login::Password {
                user: program::read_secret_from_program("op", &["read", user]).await?.expose().to_owned(),
                password: program::read_secret_from_program("op", &["read", password]).await?,
            },
        })
    }
}

/// Parses `[HOST=]gcp`, `[HOST=]op://VAULT/ITEM` (fields `username` and `password`) and
/// `[HOST=]op://USER,op://PASSWORD`.
impl FromStr for CredentialSource {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (host, mode) = split_host_prefix(text)?;

        let kind = match mode.split_once(',') {
            None if mode == "gcp" => CredentialSourceKind::Gcloud,
            None if is_op_reference(mode, &[2]) => CredentialSourceKind::OnePassword {
                user: format!("{mode}/username"),
                password: format!("{mode}/password"),
            },
            Some((user, password)) if [user, password].iter().all(|one| is_op_reference(one, &[3, 4])) => {
                CredentialSourceKind::OnePassword { user: user.to_owned(), password: password.to_owned() }
            }
            _ => return Err("it is `gcp`, `op://VAULT/ITEM`, or `op://USER,op://PASSWORD`".to_owned()),
        };
        Ok(Self { host, kind })
    }
}

/// The error for a secret's variable that is not set. After one `$` too many, the name is the secret itself, so only a usual name
/// is repeated.
pub(crate) fn describe_unset_variable(name: &str) -> String {
    let is_usual = name.starts_with(|c: char| c.is_ascii_uppercase())
        && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_');
    if is_usual {
        format!("the variable `{name}` is not set")
    } else {
        "the named variable is not set; give its name, without `$`".to_owned()
    }
}

/// Whether `text` is a secret reference of 1Password with one of these numbers of path segments.
fn is_op_reference(text: &str, segment_counts: &[usize]) -> bool {
    let Some(path) = text.strip_prefix("op://") else { return false };
    let names: Vec<&str> = path.split('/').collect();
    segment_counts.contains(&names.len()) && names.iter().all(|name| !name.is_empty())
}

/// Splits at the `=`, and normalises the host before it.
fn split_host_prefix(text: &str) -> Result<(Option<String>, &str), String> {
    match text.split_once('=') {
        Some((host, rest)) if !host.contains('/') => {
            let repository: Repository = format!("{host}/any")
                .parse()
                .map_err(|_| "the text before `=` is not a registry host".to_owned())?;
            Ok((Some(repository.host().to_owned()), rest))
        }
        _ => Ok((None, text)),
    }
}

fn is_google_registry(host: &str) -> bool {
    host == "gcr.io" || host.ends_with(".gcr.io") || host.ends_with(".pkg.dev")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_only_used_for_its_registry() {
        for (source, host, fits) in [
            ("gcp", "gcr.io", Some(HostMatch::Implied)),
            ("gcp", "eu.gcr.io", Some(HostMatch::Implied)),
            ("gcp", "europe-docker.pkg.dev", Some(HostMatch::Implied)),
            ("gcp", "notgcr.io", None),
            ("gcp", "ghcr.io", None),
            ("r.example:5000=gcp", "r.example:5000", Some(HostMatch::Named)),
            ("r.example:5000=gcp", "r.example", None),
            ("r.example:5000=gcp", "gcr.io", None),
            ("op://vault/item", "ghcr.io", Some(HostMatch::Implied)),
            ("ghcr.io=op://vault/item", "quay.io", None),
        ] {
            assert_eq!(source.parse::<CredentialSource>().unwrap().match_host(host), fits, "{source} {host}");
        }
    }

    #[test]
    fn malformed_sources_are_refused() {
        for good in ["op://v/i/user,op://v/i/section/pass", "op://My vault/item", "ghcr.io=gcp"] {
            assert!(good.parse::<CredentialSource>().is_ok(), "{good}");
        }
        for bad in ["", "GCP", "op", "op://v", "op://v/", "op://v/i/f", "op://v/i/u,p", "ghcr.io=", "a b=gcp"]
        {
            assert!(bad.parse::<CredentialSource>().is_err(), "{bad}");
        }
        assert!(
            CredentialSource::from_variable("QUORATE_TEST_NO_SUCH_VARIABLE").unwrap_err().contains("not set")
        );
        assert!(CredentialSource::from_variable("r.example/team=PATH").unwrap_err().contains("only a host"));
    }
}
