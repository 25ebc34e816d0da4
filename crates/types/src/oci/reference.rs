//! Image references (distribution-spec, "Pulling manifests").
//!
//! Unlike in Docker's tools, the host and the tag are required: there is no default registry, and no default
//! `latest`.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::fmt;
use std::str::FromStr;

use super::Digest;
use crate::url_login::contains_login;

const MAX_PATH_BYTES: usize = 255;
const MAX_DNS_NAME_BYTES: usize = 253;
const MAX_DNS_LABEL_BYTES: usize = 63;
const MAX_TAG_BYTES: usize = 128;

/// A repository on a registry, such as `ghcr.io/acme/app`.
///
/// The host is normalised to lower case, without the default port. All names of Docker Hub become
/// `docker.io`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Repository {
    host: String,
    path: String,
}

/// A tag: `[A-Za-z0-9_][A-Za-z0-9._-]{0,127}`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(String);

/// The tag or digest in a reference.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TagOrDigest {
    /// A tag, which can move to another image.
    Tag(Tag),
    /// The digest of the content.
    Digest(Digest),
}

/// A repository with a tag or digest. `repo:tag@digest` is read as `repo@digest`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    /// The repository of the image.
    pub repository: Repository,
    /// The tag or digest of the image.
    pub target: TagOrDigest,
}

/// Why a text is not a reference.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReferenceError {
    /// The reference has no registry host.
    #[error("`{0}` names no registry host: begin the name with the host, as in `ghcr.io/acme/app`")]
    NoHost(String),
    /// The host has invalid characters, or an invalid port.
    #[error("`{0}` is not a registry host")]
    Host(String),
    /// The path is not a valid repository name.
    #[error(
        "`{0}` is not a repository name: lower-case letters, digits and single separators (`.`, `_`, `__`, `-`), parts divided by `/`, 255 characters at most"
    )]
    Path(String),
    /// The reference has neither a tag nor a digest.
    #[error("`{0}` has no tag or digest: write it out, for example `{0}:1.4.2`; `latest` is never assumed")]
    NoTarget(String),
    /// The tag has invalid characters, or is too long.
    #[error("`{0}` is not a tag: it must match [A-Za-z0-9_][A-Za-z0-9._-]{{0,127}}")]
    Tag(String),
    /// The digest is invalid.
    #[error(transparent)]
    Digest(#[from] super::digest::DigestError),
    /// The reference begins with `user:password@`.
    #[error("the name contains a login: remove `user:password@`, and use `docker login`")]
    Login,
}

/// Cuts long input for an error message.
fn truncate_input(text: &str) -> String {
    text.chars().take(200).collect()
}

impl Repository {
    /// The registry's host, with a port if it is not the default one.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The name of the repository on the registry.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// A reference to `tag` in this repository.
    pub fn at_tag(&self, tag: Tag) -> Reference {
        Reference { repository: self.clone(), target: TagOrDigest::Tag(tag) }
    }

    /// A reference to `digest` in this repository.
    pub fn at_digest(&self, digest: Digest) -> Reference {
        Reference { repository: self.clone(), target: TagOrDigest::Digest(digest) }
    }
}

impl FromStr for Repository {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        if contains_login(text) {
            return Err(ReferenceError::Login);
        }

        let (host, path) =
            text.split_once('/').ok_or_else(|| ReferenceError::NoHost(truncate_input(text)))?;
        let host = normalize_host(host).ok_or_else(|| {
            if host.contains(['.', ':']) {
                ReferenceError::Host(truncate_input(host))
            } else {
                ReferenceError::NoHost(truncate_input(text))
            }
        })?;

        let path = if host == "docker.io" && !path.contains('/') {
            format!("library/{path}")
        } else {
            path.to_owned()
        };
        if path.len() > MAX_PATH_BYTES || !path.split('/').all(is_path_component) {
            return Err(ReferenceError::Path(truncate_input(&path)));
        }

        Ok(Self { host, path })
    }
}

/// An image name with the defaults of docker for its registry: `acme/app` is `docker.io/acme/app`, and `nginx` is
/// `docker.io/library/nginx`.
pub fn add_default_registry(name: &str) -> String {
    match name.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first.eq_ignore_ascii_case("localhost") => {
            name.to_owned()
        }
        Some(_) => format!("docker.io/{name}"),
        None => format!("docker.io/library/{name}"),
    }
}

/// Normalises a host: lower case, one form for IPv6 addresses (RFC 5952), no default port, and one name for
/// Docker Hub. `None` if it is invalid.
fn normalize_host(host: &str) -> Option<String> {
    let host = host.to_ascii_lowercase();
    let (name, port) = match host.strip_prefix('[') {
        Some(rest) => {
            let (address, after) = rest.split_once(']')?;
            let address = address.parse::<Ipv6Addr>().ok()?;
            let port = match after {
                "" => None,
                _ => Some(after.strip_prefix(':')?),
            };
            (format!("[{address}]"), port)
        }
        None => match host.split_once(':') {
            Some((name, port)) => (name.to_owned(), Some(port)),
            None => (host.clone(), None),
        },
    };

    if !port.is_none_or(is_valid_port) {
        return None;
    }
    if !name.starts_with('[') {
        if !is_dns_name_or_ipv4(&name) {
            return None;
        }
        // Without a dot or port, the first part belongs to the path: `acme/app`.
        if !name.contains('.') && port.is_none() && name != "localhost" {
            return None;
        }
    }

    let name = match name.as_str() {
        "index.docker.io" | "registry-1.docker.io" => "docker.io".to_owned(),
        _ => name,
    };

    // Loopback hosts use plain http, where 443 is not the default port.
    let is_default = |port: &str| port == "443" && !is_loopback_host(&name);
    Some(match port.filter(|port| !is_default(port)) {
        None => name,
        Some(port) => format!("{name}:{port}"),
    })
}

fn is_valid_port(port: &str) -> bool {
    port.bytes().all(|b| b.is_ascii_digit()) && !port.starts_with('0') && port.parse::<u16>().is_ok()
}

fn is_dns_name_or_ipv4(name: &str) -> bool {
    if !name.split('.').all(is_dns_label) || name.len() > MAX_DNS_NAME_BYTES {
        return false;
    }

    // URL parsers read a host that ends in a number as an IPv4 address, in many notations. Only the usual
    // one is accepted.
    let last_label = name.rsplit('.').next().unwrap_or_default();
    let ends_in_number = last_label.strip_prefix("0x").map_or_else(
        || last_label.bytes().all(|b| b.is_ascii_digit()),
        |hex| hex.bytes().all(|b| b.is_ascii_hexdigit()),
    );
    !ends_in_number || name.parse::<Ipv4Addr>().is_ok()
}

fn is_dns_label(label: &str) -> bool {
    !label.is_empty()
        && label.len() <= MAX_DNS_LABEL_BYTES
        && !label.starts_with('-')
        && !label.ends_with('-')
        && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
}

/// Whether a host is this machine, by a loopback address or `localhost`. The host can have a port: `name`,
/// `name:port` or `[v6]:port`.
pub fn is_loopback_host(host: &str) -> bool {
    let name = match host.strip_prefix('[').and_then(|host| host.split_once(']')) {
        Some((v6, _)) => v6,
        // Several colons: an IPv6 address without brackets.
        None => host.split_once(':').filter(|(_, port)| !port.contains(':')).map_or(host, |(name, _)| name),
    };

    let address = name.parse::<IpAddr>();
    name == "localhost" || name.ends_with(".localhost") || address.is_ok_and(|address| address.is_loopback())
}

/// `[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*` of the distribution specification.
fn is_path_component(text: &str) -> bool {
    let is_alphanumeric = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
    let bytes = text.as_bytes();
    if !bytes.first().copied().is_some_and(is_alphanumeric)
        || !bytes.last().copied().is_some_and(is_alphanumeric)
    {
        return false;
    }

    bytes
        .split(|b| is_alphanumeric(*b))
        .filter(|separator| !separator.is_empty())
        .all(|separator| matches!(separator, b"." | b"_" | b"__") || separator.iter().all(|b| *b == b'-'))
}

impl Tag {
    /// The tag as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Tag {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let is_valid_first = |b: u8| b.is_ascii_alphanumeric() || b == b'_';
        let is_valid_rest = |b: u8| is_valid_first(b) || b == b'.' || b == b'-';

        let bytes = text.as_bytes();
        if bytes.len() <= MAX_TAG_BYTES
            && bytes.first().copied().is_some_and(is_valid_first)
            && bytes.iter().copied().all(is_valid_rest)
        {
            Ok(Self(text.to_owned()))
        } else {
            Err(ReferenceError::Tag(truncate_input(text)))
        }
    }
}

impl FromStr for Reference {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        if contains_login(text) {
            return Err(ReferenceError::Login);
        }

        let (name, digest) = match text.split_once('@') {
            Some((name, digest)) => (name, Some(digest.parse::<Digest>()?)),
            None => (text, None),
        };

        // A colon after the last slash begins a tag. An earlier one begins a port.
        let (repository, tag) = match name.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') && repository.contains('/') => {
                (repository, Some(tag.parse::<Tag>()?))
            }
            _ => (name, None),
        };

        let repository: Repository = repository.parse()?;
        let target = match (digest, tag) {
            (Some(digest), _) => TagOrDigest::Digest(digest),
            (None, Some(tag)) => TagOrDigest::Tag(tag),
            (None, None) => return Err(ReferenceError::NoTarget(truncate_input(text))),
        };

        Ok(Self { repository, target })
    }
}

crate::json_text!(Repository);
crate::json_text!(Tag);
crate::json_text!(Reference);

impl fmt::Display for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host, self.path)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for TagOrDigest {
    /// Formats the target as in `/v2/<name>/manifests/<target>`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => tag.fmt(f),
            Self::Digest(digest) => digest.fmt(f),
        }
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.target {
            TagOrDigest::Tag(tag) => write!(f, "{}:{tag}", self.repository),
            TagOrDigest::Digest(digest) => write!(f, "{}@{digest}", self.repository),
        }
    }
}

macro_rules! debug_as_display {
    ($($type:ty),*) => {$(
        impl fmt::Debug for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    )*};
}
debug_as_display!(Repository, Tag, TagOrDigest, Reference);

#[cfg(test)]
mod tests {
    use super::*;

    fn normalize_reference(text: &str) -> String {
        text.parse::<Reference>().map_or_else(|e| format!("error: {e}"), |r| r.to_string())
    }

    #[test]
    fn loopback_hosts_are_recognised() {
        for host in
            ["localhost", "localhost:5000", "a.localhost", "127.0.0.1:5000", "127.9.9.9", "[::1]:5000", "::1"]
        {
            assert!(is_loopback_host(host), "{host}");
        }
        for host in ["localhost.example", "127.0.0.1.example", "10.0.0.1", "ghcr.io", "[2001:db8::1]:80", ""]
        {
            assert!(!is_loopback_host(host), "{host}");
        }
    }

    #[test]
    fn a_name_without_a_host_is_on_docker_hub() {
        assert_eq!(add_default_registry("nginx:1.27"), "docker.io/library/nginx:1.27");
        assert_eq!(add_default_registry("localhost:5000"), "docker.io/library/localhost:5000");
        assert_eq!(add_default_registry("acme/app"), "docker.io/acme/app");
        for whole in ["ghcr.io/acme/app", "localhost/app", "registry:5000/app", "[::1]/app"] {
            assert_eq!(add_default_registry(whole), whole);
        }
    }

    #[test]
    fn references_are_normalised() {
        for (written, read) in [
            ("ghcr.io/acme/app:1.4.2", "ghcr.io/acme/app:1.4.2"),
            ("GHCR.IO/acme/app:1.4.2", "ghcr.io/acme/app:1.4.2"),
            ("ghcr.io:443/acme/app:V1", "ghcr.io/acme/app:V1"),
            ("localhost/app:1", "localhost/app:1"),
            ("localhost:5000/app:1", "localhost:5000/app:1"),
            ("[::1]:5000/app:1", "[::1]:5000/app:1"),
            ("[0:0::0001]:5000/app:1", "[::1]:5000/app:1"),
            ("[2001:DB8:0:0::5]:443/app:1", "[2001:db8::5]/app:1"),
            // With plain http, 443 is not the default port.
            ("localhost:443/app:1", "localhost:443/app:1"),
            ("127.0.0.1:443/app:1", "127.0.0.1:443/app:1"),
            ("[::1]:443/app:1", "[::1]:443/app:1"),
            ("docker.io/nginx:1", "docker.io/library/nginx:1"),
            ("index.docker.io/acme/app:1", "docker.io/acme/app:1"),
            ("r.example/a__b/c-d.e/f--g:1", "r.example/a__b/c-d.e/f--g:1"),
        ] {
            assert_eq!(normalize_reference(written), read);
        }
    }

    #[test]
    fn a_digest_takes_precedence_over_a_tag() {
        let digest = Digest::of(b"x");
        assert_eq!(
            normalize_reference(&format!("r.example/app:1@{digest}")),
            format!("r.example/app@{digest}")
        );
    }

    #[test]
    fn host_and_tag_have_no_defaults() {
        assert_eq!("nginx:1".parse::<Reference>(), Err(ReferenceError::NoHost("nginx:1".into())));
        assert_eq!("acme/app:1".parse::<Reference>(), Err(ReferenceError::NoHost("acme/app".into())));
        assert_eq!(
            "r.example/app".parse::<Reference>(),
            Err(ReferenceError::NoTarget("r.example/app".into()))
        );
    }

    #[test]
    fn malformed_references_are_refused() {
        for bad in [
            "",
            "/",
            "r.example/:1",
            "r.example/App:1",
            "r.example/a//b:1",
            "r.example/a..b:1",
            "r.example/../b:1",
            "r.example/a___b:1",
            "r.example/-a:1",
            "r.example/a-:1",
            "r.example/app:",
            "r.example/app:-x",
            "r.example/app:a b",
            "r.example/app:latest\n",
            "r.example/app@md5:aa",
            "r.example/app@sha256:aa",
            "user@r.example/app:1",
            "r.example?x/app:1",
            "r.example:0/app:1",
            "r.example:99999/app:1",
            "r_x.example/app:1",
            "127.1/app:1",
            "0x7f.0.0.1/app:1",
            "127.0.0.0x1:443/app:1",
            "127.0.0.01/app:1",
            "2130706433:5000/app:1",
            "[::1/app:1",
            "[::1]x/app:1",
            "http://r.example/app:1",
        ] {
            assert!(bad.parse::<Reference>().is_err(), "{bad:?} was read as {}", normalize_reference(bad));
        }
        let long = "a".repeat(129);
        assert!(long.parse::<Tag>().is_err());
        assert!(long[..128].parse::<Tag>().is_ok());
        assert!(format!("r.example/{}:1", "a".repeat(256)).parse::<Reference>().is_err());
    }
}
