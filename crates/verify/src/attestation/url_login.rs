//! Removes logins from URLs. Everyone who can pull an image can read its statements, and CI services put tokens into URLs.

use url::Url;

/// The text without the user and password of each URL in it. All other characters stay, because verifiers compare them.
///
/// An SSH address keeps its user, as in `ssh://git@HOST:2222/PATH`. That is no secret, and policies list such sources.
pub fn remove_url_logins(text: &str) -> String {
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

/// A warning if the URL in a field of a new statement has a query. A query can hold a token, but cannot be removed, because it
/// can also be a part of the address. The warning does not repeat it.
pub(super) fn warn_about_query(field: &str, url: &str) -> Option<String> {
    let without_fragment = url.split('#').next()?;
    let (_, query) = without_fragment.split_once('?')?;
    (!query.is_empty()).then(|| {
        format!(
            "{field} has a query (`?…`), which is signed and published: remove it if it contains a secret"
        )
    })
}

/// Splits the text after `SCHEME://` at the `@` that ends its login.
fn split_login(text: &str) -> Option<(&str, &str)> {
    // A password with an unescaped `/` makes the URL invalid, but is still a secret.
    let is_valid = Url::parse(&format!("scheme://{text}")).is_ok();
    let authority = if is_valid { text.split(['/', '?', '#']).next()? } else { text };

    let (login, _) = authority.rsplit_once('@')?;
    Some((login, text.strip_prefix(login)?.strip_prefix('@')?))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::attestation::VerifierId;
    use crate::policy::tests::samples::SampleImage;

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
        ] {
            assert_eq!(remove_url_logins(text), text);
        }
    }

    #[test]
    fn a_new_predicate_and_a_new_summary_have_no_login() {
        let with_urls = |url: &str| {
            let mut build =
                SampleImage::new("app", &["a main"]).evidence.attestations[0].statement().build.clone();
            build.source_uri = Some(url.to_owned());
            build.remarks.invocation = Some(url.to_owned());
            build.remarks.substituters = Some(vec![url.to_owned(); 2]);
            (build, url.parse::<VerifierId>().unwrap())
        };

        let (build, verifier) = with_urls("https://user:secret@a.example");
        assert_eq!((build.without_logins(), verifier.without_login()), with_urls("https://a.example"));
    }

    #[test]
    fn only_a_query_gets_a_warning() {
        for url in [
            "https://cache.example/?token=secret",
            "s3://bucket?secret",
            "git+https://a.example/app?x=secret#main",
        ] {
            assert!(!warn_about_query("the URL", url).unwrap().contains("=secret"), "{url}");
        }
        for url in
            ["", "run 7", "https://cache.example/", "https://cache.example/?", "https://ci.example/#/run?7"]
        {
            assert_eq!(warn_about_query("the URL", url), None, "{url}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_part_of_a_password_stays(user in "[a-z.@-]{0,8}", password in "[a-z][a-z0-9+=:@%._-]{0,20}") {
            let url = format!("https://{user}:{password}@git.example/acme/app");
            prop_assert_eq!(remove_url_logins(&url), "https://git.example/acme/app");
        }
    }
}
