//! Removes logins from URLs. CI services put tokens into URLs, and statements, annotations and logs are often public.

use url::Url;

/// It separates the name of an image from its digest, and ends no login.
const DIGEST_SEPARATOR: &str = "@sha256:";
/// The attribute of a PKCS#11 URI that has the PIN (RFC 7512).
const PIN_ATTRIBUTE: &str = "pin-value=";

/// A value without the user and password of each URL in it. All other characters stay, because verifiers compare them.
///
/// An SSH address keeps its user, as in `ssh://git@HOST:2222/PATH`. That is no secret, and policies list such sources.
pub fn remove_url_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let mut result = remove_login_without_scheme(parts.next().unwrap_or_default()).to_owned();

    for part in parts {
        let is_ssh = result.ends_with("ssh") || result.ends_with("ssh-ng");
        result.push_str("://");

        let Some((login, address)) = split_login(part) else {
            result.push_str(part);
            continue;
        };
        if is_ssh {
            result.extend([login.split(':').next().unwrap_or_default(), "@"]);
        }
        result.push_str(address);
    }
    result
}

/// A text for people without the login of each URL in it, and without the PIN of a PKCS#11 URI. Digests of images stay.
pub fn remove_logins_from_text(text: &str) -> String {
    let ends_word = |c: char| c.is_whitespace() || c == '`';

    let mut result = String::with_capacity(text.len());
    for piece in text.split_inclusive(ends_word) {
        let (word, separator) = piece.split_at(piece.trim_end_matches(ends_word).len());
        let (kept, hidden) = match word.split_once(PIN_ATTRIBUTE) {
            Some((before, _)) => (before, &[PIN_ATTRIBUTE, "…"][..]),
            None => (word, &[][..]),
        };

        let parts: Vec<String> = kept.split(DIGEST_SEPARATOR).map(remove_url_logins).collect();
        // A value that was taken for a relative path follows the name of a folder.
        result.extend(parts.join(DIGEST_SEPARATOR).split_inclusive('/').map(remove_login_without_scheme));
        result.extend(hidden.iter().copied().chain([separator]));
    }
    result
}

/// Splits the text after `SCHEME://` at the `@` that ends its login.
fn split_login(text: &str) -> Option<(&str, &str)> {
    // A password with an unescaped `/` makes the URL invalid, but is still a secret.
    let is_valid = Url::parse(&format!("scheme://{text}")).is_ok();
    let authority = if is_valid { text.split(['/', '?', '#']).next()? } else { text };

    let (login, _) = authority.rsplit_once('@')?;
    Some((login, text.strip_prefix(login)?.strip_prefix('@')?))
}

/// Removes the login of `user:password@host/path`.
fn remove_login_without_scheme(text: &str) -> &str {
    let authority = text.split_once('/').map_or("", |(authority, _)| authority);
    let Some((login, host)) = authority.rsplit_once('@') else { return text };

    let is_host = (host.contains(['.', ':']) || host == "localhost") && !host.starts_with("sha256:");
    let is_login = login.contains(':') && is_host && !authority.contains(char::is_whitespace);
    if is_login { text.split_at(login.len() + 1).1 } else { text }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn only_the_login_is_removed() {
        for (text, expected) in [
            ("https://gitlab-ci-token:secret@Git.example/app.git", "https://Git.example/app.git"),
            ("git+https://secret@git.example:8443", "git+https://git.example:8443"),
            (
                "https://me@acme.example:se@cret@cache.example/?priority=30",
                "https://cache.example/?priority=30",
            ),
            ("https://user:se/cret@cache.example/a", "https://cache.example/a"),
            ("https://u:secret@one.example,s3://u:secret@two", "https://one.example,s3://two"),
            ("git+ssh://git:secret@forge.example:2222/app", "git+ssh://git@forge.example:2222/app"),
            ("user:secret@git.example/acme/app", "git.example/acme/app"),
            ("user:secret@localhost:5000/app:1", "localhost:5000/app:1"),
        ] {
            assert_eq!(remove_url_logins(text), expected);
        }

        for text in [
            "",
            "run 7",
            "git@github.com:acme/app.git",
            "ssh://git@forge.example:2222/acme/app",
            "ssh-ng://nix@builder.example",
            "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main",
            "https://ci.example?by=me@acme.example",
            "file:///srv/cache@2",
            "mailto:me@acme.example",
            "github:acme/app@v1.4/dir",
            "repo:acme@65/app@74:ref:refs/heads/main",
        ] {
            assert_eq!(remove_url_logins(text), text);
        }
    }

    #[test]
    fn a_message_only_loses_its_secrets() {
        for (text, expected) in [
            (
                "cannot read `https://secret@a.example`: ask me@a.example",
                "cannot read `https://a.example`: ask me@a.example",
            ),
            ("`docker://ci:se/cret@r.example/app:1@sha256:5f`\n", "`docker://r.example/app:1@sha256:5f`\n"),
            ("/work/ci:secret@r.example/app", "/work/r.example/app"),
            ("no file ci:secret@r.example/app:1 here", "no file r.example/app:1 here"),
            ("`pkcs11:token=a?pin-value=1234` is missing", "`pkcs11:token=a?pin-value=…` is missing"),
        ] {
            assert_eq!(remove_logins_from_text(text), expected);
        }

        for text in [
            "docker://app:1.4@sha256:5f",
            "`app:1.4@sha256:5f/a` and r.example:5000/app@sha256:5f",
            "no answer from http://r.example:5000: ask me@a.example",
            "ssh://git@forge.example:2222/app is\u{a0}down\n\n",
        ] {
            assert_eq!(remove_logins_from_text(text), text);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_part_of_a_password_stays(user in "[a-z.@-]{0,8}", password in "[a-z][a-z0-9+=:@%._-]{0,20}") {
            let url = format!("https://{user}:{password}@git.example/acme/app");
            prop_assert_eq!(remove_url_logins(&url), "https://git.example/acme/app");
            prop_assert_eq!(remove_logins_from_text(&format!("`{url}`: a@b")), "`https://git.example/acme/app`: a@b");
        }

        #[test]
        fn a_text_without_a_login_stays(text in "(://|@sha256:|[a-z:/.` \né])*") {
            prop_assert_eq!(remove_logins_from_text(&text), text);
        }
    }
}
