//! Normal form of source repository URLs, so that different spellings of one repository are equal.

use std::borrow::Cow;

use url::Url;

/// Short forms in Nix flake references.
const FLAKE_PREFIXES: [(&str, &str); 2] =
    [("github:", "https://github.com/"), ("gitlab:", "https://gitlab.com/")];

/// The `sourceUri` of a git URL: `git+https://HOST/PATH`, without user, password and `.git`. The result is
/// the same for `ssh` and `https` URLs. `None` if the result could name another repository.
pub fn to_source_uri(url: &str) -> Option<String> {
    let url = url.trim();
    let url = url.strip_prefix("git+").unwrap_or(url);
    let expand = |(short, long): &(&str, &str)| Some(format!("{long}{}", url.strip_prefix(short)?));
    let expanded = FLAKE_PREFIXES.iter().find_map(expand);
    let url = expanded.as_deref().unwrap_or(url);

    let url = if url.contains("://") { Url::parse(url).ok()? } else { Url::parse(&scp_to_url(url)?).ok()? };

    let scheme = match (url.scheme(), url.port()) {
        ("https", _) | ("ssh", None | Some(22)) => "https",
        ("http", _) => "http",
        _ => return None,
    };
    let host = url.host_str().filter(|host| !host.is_empty())?.to_ascii_lowercase();
    let port = match url.port() {
        Some(port) if url.scheme() != "ssh" => format!(":{port}"),
        _ => String::new(),
    };

    let path = url.path().trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path);
    let is_plain =
        url.query().is_none() && url.fragment().is_none() && !path.is_empty() && !path.contains("//");
    is_plain.then(|| format!("git+{scheme}://{host}{port}/{path}"))
}

/// Converts `user@host:path`, as `git` and `scp` accept it, to an `ssh://` URL.
fn scp_to_url(url: &str) -> Option<String> {
    let (host, path) = url.split_once(':')?;
    (!host.contains('/') && !path.starts_with('/')).then(|| format!("ssh://{host}/{path}"))
}

/// The normal form of a source in a policy or a statement, for comparison. A text without a normal form stays
/// unchanged, so that equal texts are always equal sources.
pub(crate) fn normalize_source(text: &str) -> Cow<'_, str> {
    // `github.com/acme/app`. `to_source_uri` does not accept this form, because git reads it as a local path.
    let host = text.split_once('/').map_or("", |(host, _)| host);
    let is_host = host.contains('.') && !host.starts_with('.') && !host.contains(['@', ':']);

    let with_scheme = || if is_host { to_source_uri(&format!("https://{text}")) } else { None };
    to_source_uri(text).or_else(with_scheme).map_or(Cow::Borrowed(text), Cow::Owned)
}

/// Whether two texts name one git repository. GitHub ignores the letter case of owners and repositories, and its variables
/// have the case that the owner chose last.
pub fn is_same_source(one: &str, other: &str) -> bool {
    let (one, other) = (normalize_source(one), normalize_source(other));
    one == other || one.starts_with("git+https://github.com/") && one.eq_ignore_ascii_case(&other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_repository_have_one_source_uri() {
        for url in [
            "git+https://github.com/acme/app",
            "https://github.com/acme/app",
            "https://github.com/acme/app.git",
            "https://x-access-token:secret@GitHub.com/acme/app.git/",
            "git@github.com:acme/app.git",
            "ssh://git@github.com/acme/app",
            "git+ssh://git@github.com/acme/app",
            "ssh://git@github.com:22/acme/app.git",
            "github:acme/app",
        ] {
            assert_eq!(to_source_uri(url).as_deref(), Some("git+https://github.com/acme/app"), "{url}");
        }
        assert_eq!(normalize_source("github.com/acme/app.git"), "git+https://github.com/acme/app");
        let with_port = to_source_uri("http://forge.example:3000/acme/app");
        assert_eq!(with_port.as_deref(), Some("git+http://forge.example:3000/acme/app"));
        for url in [
            "",
            "/srv/git/app.git",
            "../app",
            "file:///srv/git/app.git",
            "git@host:/srv/git/app.git",
            "ssh://git@forge.example:2222/acme/app",
            "https://github.com/",
            "https://forge.example/?p=app.git",
        ] {
            assert_eq!(to_source_uri(url), None, "{url}");
            assert_eq!(normalize_source(url), url);
        }
    }

    #[test]
    fn different_repositories_stay_different() {
        let app = normalize_source("https://forge.example/acme/app");
        for other in [
            "http://forge.example/acme/app",
            "https://forge.example:8443/acme/app",
            "https://forge.example/Acme/app",
            "https://forge.example/acme/app2",
            "https://forge.example/acme/app?ref=x",
            "https://forge.example.evil.example/acme/app",
        ] {
            assert_ne!(normalize_source(other), app, "{other}");
        }
    }
}
