//! The addresses of git repositories, and the hosts from which a second builder fetches submodules and LFS files.
//!
//! The commit that is built names these addresses. Only forms that git, curl and ssh read in the same way are accepted.

use std::fmt;
use std::str::FromStr;

/// Why a text is not an address or a host. The message does not repeat the text, which may contain a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum GitAddressError {
    /// Another transport, such as `ext::`.
    #[error("it is not an https, http, ssh, git or file address")]
    GitScheme,
    /// A malformed host, port or user.
    #[error("its host is not valid; write `git.example.org` or `git.example.org:8443`")]
    Host,
    /// A path that a program could read as a host, an option or another path.
    #[error("its path is not valid")]
    Path,
}

/// The name of a git server, and its port if it is not the default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitHost {
    name: String,
    port: Option<u16>,
}

impl GitHost {
    /// Whether permission for this host includes `other`: it has this name, and this port or a default port.
    pub fn covers(&self, other: &Self) -> bool {
        self.name == other.name && (other.port.is_none() || other.port == self.port)
    }

    fn parse(text: &str) -> Result<Self, GitAddressError> {
        let (name, port) = match text.rsplit_once(':') {
            Some((name, port)) if !text.ends_with(']') => {
                (name, Some(port.parse().map_err(|_| GitAddressError::Host)?))
            }
            _ => (text, None),
        };

        let is_valid = match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
            Some(address) => address.parse::<core::net::Ipv6Addr>().is_ok(),
            None => is_alphanumeric_or_allowed(name, "._-"),
        };
        if is_valid { Ok(Self { name: name.to_ascii_lowercase(), port }) } else { Err(GitAddressError::Host) }
    }
}

impl FromStr for GitHost {
    type Err = GitAddressError;

    /// Reads a host, or the host of an address.
    fn from_str(text: &str) -> Result<Self, GitAddressError> {
        let of_address = || text.parse::<GitAddress>().ok()?.host().cloned();
        let before_path = if text.contains("://") { text } else { text.split('/').next().unwrap_or(text) };
        Self::parse(before_path).or_else(|error| of_address().ok_or(error))
    }
}

impl fmt::Display for GitHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum GitScheme {
    Https,
    Http,
    Git,
    Ssh,
    /// `user@host:path`.
    Scp,
}

impl GitScheme {
    /// The schemes of URLs, with their prefixes and default ports.
    const OF_URLS: [(Self, &str, u16); 6] = [
        (Self::Https, "https://", 443),
        (Self::Http, "http://", 80),
        (Self::Git, "git://", 9418),
        (Self::Ssh, "ssh://", 22),
        (Self::Ssh, "git+ssh://", 22),
        (Self::Ssh, "ssh+git://", 22),
    ];

    fn is_web(self) -> bool {
        matches!(self, Self::Https | Self::Http)
    }
}

#[derive(Clone, PartialEq, Eq)]
struct GitServer {
    scheme: GitScheme,
    /// A user, or `user:password`.
    login: Option<String>,
    host: GitHost,
}

impl GitServer {
    fn parse(scheme: GitScheme, authority: &str) -> Result<Self, GitAddressError> {
        let (login, host) =
            authority.split_once('@').map_or((None, authority), |(login, host)| (Some(login), host));

        // For ssh, git decodes `%` before it looks for the host.
        let allowed_signs = if scheme.is_web() { "._-~+=!*$&,;:%" } else { "._-+" };
        if login.is_some_and(|login| !is_alphanumeric_or_allowed(login, allowed_signs)) {
            return Err(GitAddressError::Host);
        }

        Ok(Self { scheme, login: login.map(str::to_owned), host: GitHost::parse(host)? })
    }
}

/// A repository on a server or on this machine. `{}` and `{:?}` do not show its login.
#[derive(Clone, PartialEq, Eq)]
pub struct GitAddress {
    server: Option<GitServer>,
    path: String,
}

impl GitAddress {
    fn new(server: Option<GitServer>, path: &str) -> Result<Self, GitAddressError> {
        // Git takes a name in brackets for the host, wherever it is in an ssh address.
        let hides_host = path.contains('[') || path.to_ascii_lowercase().contains("%5b");
        let climbs = path.to_ascii_lowercase().replace("%2e", ".").split('/').any(|part| part == "..");
        let is_odd = path.starts_with(['-', ':']) || path.contains(['?', '#', '\\']) || path.contains("//");
        if path.contains(char::is_control) || server.is_some() && (hides_host || climbs || is_odd) {
            return Err(GitAddressError::Path);
        }

        Ok(Self { server, path: path.to_owned() })
    }

    /// `None` for a repository on this machine.
    pub fn host(&self) -> Option<&GitHost> {
        self.server.as_ref().map(|server| &server.host)
    }

    /// The address for git, with its login.
    pub fn to_url_with_login(&self) -> String {
        self.to_text(self.server.as_ref().and_then(|server| server.login.as_deref()))
    }

    /// The address for git, without a login for the web. The login for ssh is only the name of a user.
    pub fn to_url_without_secret(&self) -> String {
        let server = self.server.as_ref().filter(|server| !server.scheme.is_web());
        self.to_text(server.and_then(|server| server.login.as_deref()))
    }

    /// The address that `reference`, a URL in a file of this repository, names.
    ///
    /// `./` and `../` are relative to this repository. If this repository is fetched over the web, so are others on its
    /// host, as in CI jobs.
    pub fn resolve(&self, reference: &str) -> Result<Self, GitAddressError> {
        if reference.starts_with("./") || reference.starts_with("../") {
            return self.resolve_relative(reference);
        }

        let other: Self = reference.parse()?;
        let Some((own, named)) = self.server.as_ref().zip(other.server.as_ref()) else { return Ok(other) };

        let is_ssh_on_own_host =
            matches!(named.scheme, GitScheme::Ssh | GitScheme::Scp) && named.host.name == own.host.name;
        let lacks_own_login = (named.scheme, &named.host, &named.login) == (own.scheme, &own.host, &None);
        if own.scheme.is_web() && (is_ssh_on_own_host || lacks_own_login) {
            return Self::new(self.server.clone(), &format!("/{}", other.path.trim_start_matches('/')));
        }

        Ok(other)
    }

    fn resolve_relative(&self, reference: &str) -> Result<Self, GitAddressError> {
        let mut parts: Vec<&str> = self.path.split('/').filter(|part| !part.is_empty()).collect();
        for part in reference.split('/') {
            match part {
                "" | "." => {}
                ".." => drop(parts.pop().ok_or(GitAddressError::Path)?),
                name => parts.push(name),
            }
        }

        let is_url = self.server.as_ref().is_some_and(|server| server.scheme != GitScheme::Scp);
        let root = if is_url || self.path.starts_with('/') { "/" } else { "" };
        Self::new(self.server.clone(), &format!("{root}{}", parts.join("/")))
    }

    fn to_text(&self, login: Option<&str>) -> String {
        let path = &self.path;
        let Some(GitServer { scheme, host, .. }) = &self.server else { return path.clone() };

        let login = login.map_or_default(|login| format!("{login}@"));
        match GitScheme::OF_URLS.iter().find(|(known, ..)| known == scheme) {
            Some((_, prefix, _)) => format!("{prefix}{login}{host}{path}"),
            None => format!("{login}{host}:{path}"),
        }
    }
}

impl FromStr for GitAddress {
    type Err = GitAddressError;

    fn from_str(text: &str) -> Result<Self, GitAddressError> {
        let local = text.strip_prefix("file://").unwrap_or(text);
        if local.starts_with('/') {
            return Self::new(None, local);
        }

        for (scheme, prefix, default_port) in GitScheme::OF_URLS {
            if let Some(rest) = text.strip_prefix(prefix) {
                let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
                let mut server = GitServer::parse(scheme, authority)?;
                server.host.port.take_if(|port| *port == default_port);
                return Self::new(Some(server), path);
            }
        }

        if text.contains("://") || text.contains("::") {
            return Err(GitAddressError::GitScheme);
        }
        let (authority, path) = text.split_once(':').ok_or(GitAddressError::GitScheme)?;
        Self::new(Some(GitServer::parse(GitScheme::Scp, authority)?), path)
    }
}

impl fmt::Display for GitAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_text(None))
    }
}

impl fmt::Debug for GitAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Whether a text has only letters, digits and `allowed_signs`, and is not an option.
fn is_alphanumeric_or_allowed(text: &str, allowed_signs: &str) -> bool {
    !text.is_empty()
        && !text.starts_with('-')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || allowed_signs.contains(c))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const WEB: &str = "https://ci:secret@git.example/acme/app.git";

    fn resolve(base: &str, reference: &str) -> Result<GitAddress, GitAddressError> {
        base.parse::<GitAddress>().unwrap().resolve(reference)
    }

    #[test]
    fn references_are_resolved_as_in_a_ci_job() {
        for (base, reference, expected) in [
            (WEB, "../theme.git", "https://ci:secret@git.example/acme/theme.git"),
            (WEB, "../../other/theme/", "https://ci:secret@git.example/other/theme"),
            (WEB, "./theme", "https://ci:secret@git.example/acme/app.git/theme"),
            (WEB, "git@git.example:acme/theme", "https://ci:secret@git.example/acme/theme"),
            (WEB, "ssh://git@git.example:2222/acme/theme", "https://ci:secret@git.example/acme/theme"),
            (WEB, "https://GIT.example:443/acme/theme", "https://ci:secret@git.example/acme/theme"),
            (WEB, "http://git.example/acme/theme", "http://git.example/acme/theme"),
            (WEB, "https://git.example:8443/theme", "https://git.example:8443/theme"),
            (WEB, "git@other.example:theme", "git@other.example:theme"),
            (WEB, "http://[::1]:3000/theme", "http://[::1]:3000/theme"),
            ("git@git.example:acme/app", "../theme", "git@git.example:acme/theme"),
            ("file:///srv/git/app", "../theme", "/srv/git/theme"),
        ] {
            let address = resolve(base, reference).unwrap();
            assert_eq!(address.to_url_with_login(), expected);
            assert!(!format!("{address} {address:?}").contains("secret"));
        }
    }

    #[test]
    fn only_the_user_for_ssh_is_no_secret() {
        for (address, expected) in [
            ("https://token@git.example/app", "https://git.example/app"),
            ("git@git.example:app", "git@git.example:app"),
        ] {
            assert_eq!(address.parse::<GitAddress>().unwrap().to_url_without_secret(), expected);
        }
    }

    #[test]
    fn forms_that_could_name_another_host_are_refused() {
        for reference in [
            "../../../other.example/theme",
            "https://git.example\\@other.example/theme",
            "https://git.example#@other.example/theme",
            "https://git.example@a@other.example/theme",
            "https://git.example/acme/../../theme",
            "ssh://other.example%2f@git.example/theme",
            "ssh://third.example/x@[other.example]/theme",
            "ssh://third.example/x%40%5Bother.example%5D/theme",
            "ssh://-oProxyCommand=x/theme",
            "third.example:-theme",
            "ext::sh -c true",
            "ftp://git.example/theme",
            "file://other.example/theme",
            "https://git.example/a\nb",
            "theme",
            "",
        ] {
            assert!(resolve(WEB, reference).is_err(), "{reference}");
        }
    }

    #[test]
    fn a_host_covers_its_own_port_and_the_default_ports() {
        let host = |text: &str| text.parse::<GitHost>().unwrap();
        for text in ["Git.example", "git.example/acme", "https://git.example/", "git@git.example:acme/app"] {
            assert_eq!(host(text).to_string(), "git.example");
        }
        assert!(host("git.example:3000").covers(&host("http://git.example:3000")));
        assert!(host("git.example:3000").covers(&host("git.example")));
        for other in ["git.example:3000", "a.git.example", "git.example.org"] {
            assert!(!host("git.example").covers(&host(other)), "{other}");
        }
        assert!(["", "*", "/srv/git"].iter().all(|text| text.parse::<GitHost>().is_err()));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn another_parser_finds_the_same_host(
            reference in r"(https://|http://|\.\./)(git\.example|other\.example|[@:/\\#?%.\[\]]|80|\.\./){1,6}"
        ) {
            if let Ok(address) = resolve(WEB, &reference) {
                prop_assert_eq!(&address.to_url_with_login().parse::<GitAddress>().unwrap(), &address);
                // `url` rewrites names that are numbers.
                if let Ok(url) = url::Url::parse(&address.to_url_with_login()) && let Some(domain) = url.domain() {
                    prop_assert_eq!(domain, &address.host().unwrap().name);
                }
            }
        }
    }
}
