//! Removes logins from URLs. CI services put tokens into URLs, and statements, annotations and logs are often public.
//!
//! Votes and messages must have no secret, so they also lose doubtful logins. Annotations are the user's data, so they keep
//! all text that is not clearly a login.
//!
//! | function | input | result |
//! |---|---|---|
//! | [`remove_url_logins`] | one value, such as the source in a vote | the value without certain and doubtful logins |
//! | [`remove_logins_from_text`] | a message | the first rule for each word; digests stay, and a PIN is hidden |
//! | [`contains_login`] | an address that a user typed | whether the first rule finds a password, even without a path |
//! | [`remove_certain_logins`] | an annotation | the text without certain logins |
//!
//! For example, `https://ci:secret@git.example/app` has a certain login, and both rules give `https://git.example/app`.
//! `https://acme.example,ops@acme.example` is doubtful: it can be a list, or a URL with the user `acme.example,ops`. A vote
//! gets `https://acme.example`, while an annotation stays as it is.

use core::net::Ipv4Addr;

use url::Url;

/// It separates the name of an image from its digest, and ends no login.
const DIGEST_SEPARATOR: &str = "@sha256:";
/// The attribute of a PKCS#11 URI that has the PIN (RFC 7512).
const PIN_ATTRIBUTE: &str = "pin-value=";

/// A value without the user and password of each URL in it. All other characters stay, because verifiers compare them.
///
/// An SSH address keeps its user, as in `ssh://git@HOST:2222/PATH`. That is no secret, and policies list such sources.
pub fn remove_url_logins(text: &str) -> String {
    let start = text.split("://").next().unwrap_or_default();
    let removed_bytes = start.len() - remove_login_without_scheme(start).len();
    remove_logins_after_schemes(text.split_at(removed_bytes).1, split_login)
}

/// Removes each login that `split_login` finds after a `SCHEME://`.
fn remove_logins_after_schemes(text: &str, split_login: fn(&str) -> Option<(&str, &str)>) -> String {
    let mut parts = text.split("://");
    let mut result = parts.next().unwrap_or_default().to_owned();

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

/// Whether [`remove_url_logins`] finds a password in a value that should be an address. No error may repeat such a value.
pub fn contains_login(value: &str) -> bool {
    let address = value.split_once("://").map_or(value, |(_, address)| address);
    // A digest follows the last `@`, and may be mistyped.
    let before_digest = address.rsplit_once('@').filter(|(_, rest)| !rest.contains(['/', '.']));
    let name = before_digest.map_or(address, |(name, _)| name);

    // The whole name counts as the authority, because it may lack a path, and its password may have any character.
    let url = name.replace(|c: char| c == '/' || c.is_whitespace(), ".") + "/";
    remove_url_logins(&url) != url
}

/// A user's text without the login of each URL with `SCHEME://`, and without the login of a text that is only
/// `user:password@host/path`. Such a login has no comma, quote or space, so JSON and lists stay unchanged.
///
/// An SSH address keeps its user, as in [`remove_url_logins`].
pub fn remove_certain_logins(text: &str) -> String {
    let is_one_address = |(login, address): &(&str, &str)| {
        let has_password = login.split_once(':').is_some_and(|(_, password)| !password.is_empty());
        has_password && !login.contains('/') && address.contains('/') && !text.contains(ends_certain_url)
    };
    let rest = split_certain_login(text).filter(is_one_address).map_or(text, |(_, address)| address);
    remove_logins_after_schemes(rest, split_certain_login)
}

/// Splits the text after `SCHEME://` at the `@` that ends its login, if a user precedes that `@`, and a host follows it.
fn split_certain_login(text: &str) -> Option<(&str, &str)> {
    let url = text.split(ends_certain_url).next()?.split(DIGEST_SEPARATOR).next()?;
    let authority = url.split(['/', '?', '#']).next()?;

    // If no port follows the colon, it begins a password with an unescaped `/`. But `/@` begins the scope of a package.
    let has_password = authority.split_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err());
    let login = match authority.rsplit_once('@') {
        Some((login, _)) => login,
        None if has_password && !url.contains("/@") => url.split_once('@')?.0,
        None => return None,
    };
    let address = text.strip_prefix(login)?.strip_prefix('@')?;

    let user = login.split(':').next()?;
    let is_user = user.chars().all(|c| c.is_alphanumeric() || "-._~%+=@$!*&".contains(c));
    (!login.is_empty() && is_user && starts_with_host(address)).then_some((login, address))
}

fn ends_certain_url(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | '"' | '\'' | '`')
}

/// The version of a package, as in `left-pad@1.3.0`, is no host.
fn starts_with_host(address: &str) -> bool {
    let host = address.split(|c: char| !c.is_alphanumeric() && !"-._".contains(c)).next().unwrap_or_default();
    let host = host.trim_end_matches('.');
    let last_label = host.rsplit('.').next().unwrap_or_default();
    last_label.starts_with(char::is_alphabetic)
        || host.parse::<Ipv4Addr>().is_ok()
        || address.starts_with('[')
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
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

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
    fn the_rules_differ_for_a_doubtful_login() {
        let text = "https://acme.example,ops@acme.example";
        assert_eq!(remove_url_logins(text), "https://acme.example");
        assert_eq!(remove_certain_logins(text), text);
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

    #[test]
    fn an_address_has_a_login_also_without_a_path() {
        for value in [
            "ci:secret@r.example",
            "ci:secret@registry/app",
            "ci:12/se cret@r.example/app@sha256:5f",
            "docker://ci:se@cret@r.example:5000/app:1",
        ] {
            assert!(contains_login(value), "{value}");
        }
        for value in
            ["r.example:5000/app:1@sha256:5f", "r.example/app:1@sha512:5f", "app:1@5f", "git@git.example:a/b"]
        {
            assert!(!contains_login(value), "{value}");
        }
    }

    #[test]
    fn data_only_loses_a_certain_login() {
        for (text, expected) in [
            ("https://ci:secret@git.example/app", "https://git.example/app"),
            ("git+https://secret@git.example:8443", "git+https://git.example:8443"),
            ("https://me@acme.example:se@cret@git.example/a@v1", "https://git.example/a@v1"),
            ("https://ci:se/cret@git.example/a@v1", "https://git.example/a@v1"),
            ("https://u:secret@one.example,s3://:secret@two", "https://one.example,s3://two"),
            (
                r#"{"to":"a@b.example","url":"http://ci:secret@[::1]/a"}"#,
                r#"{"to":"a@b.example","url":"http://[::1]/a"}"#,
            ),
            ("See https://ci:secret@192.0.2.1.", "See https://192.0.2.1."),
            ("docker://ci:secret@r.example/app:1@sha256:5f", "docker://r.example/app:1@sha256:5f"),
            ("ssh://git:secret@git.example:2222/app", "ssh://git@git.example:2222/app"),
            ("ci:secret@git.example/a?to=https://b.example", "git.example/a?to=https://b.example"),
            ("ci:secret@localhost:5000/app:1", "localhost:5000/app:1"),
        ] {
            assert_eq!(remove_certain_logins(text), expected);
        }

        for text in [
            r#"[{"name":"Ops","email":"ops@acme.example","url":"https://acme.example"}]"#,
            r#"{"base":"alpine@3.20","repo":"acme/app"}"#,
            r#""https://acme.example\nops@acme.example""#,
            "https://acme.example,ops@acme.example",
            "https://acme.example;ops@acme.example",
            "https://npm.example:8443/@acme/app",
            "http://localhost:$PORT/@acme/app",
            "owner:ops@acme.example/a,b",
            "ask owner:ops@acme.example/a",
            "mailto:ops@acme.example",
            "npm:@acme/app",
            "npm:left-pad@1.3.0/index.js",
            "docker://app:1.4@sha256:5f",
            "ssh://git@git.example/app",
            "pkcs11:token=a?pin-value=1",
        ] {
            assert_eq!(remove_certain_logins(text), text);
        }
    }

    /// E-mail addresses, packages, images and URLs, all without a login.
    fn any_ordinary_word() -> impl Strategy<Value = String> {
        prop_oneof![
            "(mailto:)?[a-z.+]{1,8}@[a-z]{1,5}\\.example",
            "(npm:|pkg:npm/)?(@[a-z]{1,5}/)?[a-z-]{1,8}@(latest|[0-9]\\.[0-9]{1,2}(\\.0)?(/index\\.js)?)",
            "(docker://)?(r\\.example(:5000)?/)?[a-z]{1,5}(:3\\.20)?@sha256:[0-9a-f]{8}",
            "https://[a-z]{1,5}\\.example(:8443)?(/@?[a-z]{1,5}(@v1|@main)?){0,2}(\\?to=ops@acme\\.example)?",
            "[a-z]{1,5}/[a-z]{1,5}(@v1)?",
            "git@git\\.example:acme/app",
        ]
    }

    /// The words as each kind of list, and as JSON.
    fn join_in_each_form(words: &[String]) -> Vec<String> {
        let object: BTreeMap<_, _> = words.iter().enumerate().collect();
        let json = [json!(words), json!(object), json!([object])].map(|value| value.to_string());
        let lists = [",", ", ", " ", "\n", "','"].map(|separator| words.join(separator));
        json.into_iter().chain(lists).collect()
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
        fn data_without_a_login_stays_byte_for_byte(words in vec(any_ordinary_word(), 1..6)) {
            for text in join_in_each_form(&words) {
                prop_assert_eq!(remove_certain_logins(&text), text);
            }
        }

        #[test]
        fn data_loses_the_login_of_a_url_in_any_place(
            before in vec(any_ordinary_word(), 0..3),
            login in "[a-z.@-]{0,8}:[a-z][a-z0-9+=:@%._;-]{0,20}",
            after in vec(any_ordinary_word(), 0..3),
        ) {
            let around = |url: String| join_in_each_form(&[&before[..], &[url], &after].concat());
            let given = around(format!("https://{login}@git.example/app"));
            let published: Vec<_> = given.iter().map(|text| remove_certain_logins(text)).collect();
            prop_assert_eq!(published, around("https://git.example/app".to_owned()));
        }

        #[test]
        fn a_text_without_a_login_stays(text in "(://|@sha256:|[a-z:/.` \né])*") {
            prop_assert_eq!(remove_logins_from_text(&text), text);
        }
    }
}
