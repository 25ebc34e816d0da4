//! Secrets in the URLs of a new statement. Everyone who can pull an image can read its statements, and CI services put
//! tokens into URLs.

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attestation::VerifierId;
    use crate::policy::tests::samples::SampleImage;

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
}
