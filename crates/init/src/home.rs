//! The URL of a project's source repository.

use std::str::FromStr;

use quorate_types::text::is_hidden_char;
use quorate_verify::attestation::{remove_url_logins, to_source_uri};
use url::Url;

/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 200;
const DEFAULT_SSH_PORT: u16 = 22;

/// A repository on a forge, such as `https://github.com/Acme/app`. It has no characters that need escaping in
/// TOML, YAML or a shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForgeRepository {
    url: String,
    host: String,
    path: String,
}

/// Why a repository URL cannot be used in generated files.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ForgeRepositoryError {
    /// The text is not the URL of a remote repository.
    #[error("`{0}` is not the URL of a repository, as in `https://github.com/acme/app`")]
    Url(String),
    /// The host or the path has unsupported characters.
    #[error("`{0}` has characters that are not allowed in a repository name")]
    Name(String),
    /// An SSH URL has its own port, so the web address is unknown. The value is the most likely address.
    #[error("an SSH URL with a port does not show the web address of the repository, which may be `{0}`")]
    SshPort(String),
}

impl ForgeRepository {
    /// The URL, without user, password and `.git`.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The source URI for policies and statements, with the prefix `git+`.
    pub fn source_uri(&self) -> String {
        format!("git+{}", self.url)
    }

    /// The host of the forge, with the port if the URL has one.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The owner and the name, in their original case.
    pub fn path(&self) -> &str {
        &self.path
    }
}

impl FromStr for ForgeRepository {
    type Err = ForgeRepositoryError;

    fn from_str(given: &str) -> Result<Self, ForgeRepositoryError> {
        let given = given.trim();
        // The cut could remove the `@` by which an error recognises a login.
        let truncated = || remove_url_logins(given).chars().take(MAX_QUOTED_CHARS).collect();

        // A URL parser silently drops line breaks, so refuse hidden characters.
        let source = if given.contains(is_hidden_char) { None } else { to_source_uri(given) };
        if let (None, Some(likely)) = (&source, guess_from_ssh_url(given)) {
            return Err(ForgeRepositoryError::SshPort(likely.url));
        }

        let url = source.as_deref().and_then(|source| source.strip_prefix("git+"));
        let parts = url.and_then(|url| Some((url, url.split_once("://")?.1.split_once('/')?)));
        let (url, (host, path)) = parts.ok_or_else(|| ForgeRepositoryError::Url(truncated()))?;
        if !host.split(':').all(is_valid_part) || !path.split('/').all(is_valid_part) {
            return Err(ForgeRepositoryError::Name(truncated()));
        }
        if !path.contains('/') {
            return Err(ForgeRepositoryError::Url(truncated()));
        }

        Ok(Self { url: url.to_owned(), host: host.to_owned(), path: path.to_owned() })
    }
}

fn is_valid_part(part: &str) -> bool {
    !part.is_empty() && part.bytes().all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
}

/// The repository of an SSH URL with a port, if the web server has the default port.
fn guess_from_ssh_url(given: &str) -> Option<ForgeRepository> {
    if given.contains(is_hidden_char) {
        return None;
    }

    let url = Url::parse(given).ok()?;
    if url.scheme() != "ssh" || url.port()? == DEFAULT_SSH_PORT {
        return None;
    }

    format!("https://{}{}", url.host_str()?, url.path()).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_remote_urls_are_accepted() {
        for remote in ["git@github.com:Acme/my.app.git", "https://user:secret@GitHub.com/Acme/my.app"] {
            let home: ForgeRepository = remote.parse().unwrap();
            assert_eq!(home.source_uri(), "git+https://github.com/Acme/my.app");
            assert_eq!((home.host(), home.path()), ("github.com", "Acme/my.app"));
        }
        for hostile in [
            "",
            "/srv/git/app.git",
            "https://github.com/app",
            "https://github.com/acme/app\n[[builder]]",
            "https://github.com/ac\nme/app",
            "https://github.com/acme/a\"b",
            "https://github.com/acme/$(id)",
            "https://github.com/acme/'x'",
            "https://github.com/acme/${{github.token}}",
            "https://github.com/acme/a: b",
            "https://github.com/acme/a#b",
            "https://github.com/acme/`id`",
            "https://github.com/acme/%0a",
            "https://git$(id)hub.com/acme/app",
            "https://github.com/acme/ä",
            "https://github.com/acme/a\u{202e}b",
        ] {
            assert!(hostile.parse::<ForgeRepository>().is_err(), "{hostile:?}");
        }
    }
}
