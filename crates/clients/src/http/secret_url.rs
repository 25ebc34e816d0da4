//! URLs whose path, query or login is a secret, such as the webhook of a chat, or an RPC address with an API key.

use std::fmt;

use url::{Position, Url, form_urlencoded};

/// A shorter word of a secret is only hidden where it stands alone. Otherwise `/v1` would hide most words with a digit.
const MIN_PARTIAL_MATCH: usize = 4;

/// A URL that only prints its host.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretUrl(Url);

impl SecretUrl {
    /// The whole URL, for the request.
    pub(super) fn expose(&self) -> &Url {
        &self.0
    }

    /// The answer of the server, without the words of the secret. Error pages repeat the path, often with another escaping or
    /// only in part, so this compares runs of letters and digits.
    pub(crate) fn hide_in(&self, answer: &str) -> String {
        let url = &self.0;
        let encoded = format!(
            "{} {}",
            &url[Position::BeforeUsername..Position::AfterPassword],
            &url[Position::BeforePath..]
        );
        let decoded = form_urlencoded::parse(encoded.as_bytes()).map(|(key, value)| format!("{key} {value}"));
        let spellings = decoded.chain([encoded.clone()]).collect::<Vec<_>>().join(" ").to_lowercase();
        let secrets: Vec<&str> = spellings.split(is_separator).filter(|word| !word.is_empty()).collect();

        let contains = |whole: &str, part: &str| part.len() >= MIN_PARTIAL_MATCH && whole.contains(part);
        let is_secret = |word: &str| {
            let word = word.to_lowercase();
            secrets.iter().any(|secret| word == *secret || contains(&word, secret) || contains(secret, &word))
        };

        let mut hidden = String::new();
        for piece in answer.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            hidden.push_str(if is_secret(word) { "***" } else { word });
            hidden.push_str(piece.strip_prefix(word).unwrap_or_default());
        }
        hidden
    }
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric()
}

impl From<Url> for SecretUrl {
    fn from(url: Url) -> Self {
        Self(url)
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.host_str().unwrap_or_default())
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretUrl({self})")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn parse(text: &str) -> SecretUrl {
        Url::parse(text).unwrap().into()
    }

    #[test]
    fn only_the_host_is_printed() {
        let url = parse("https://me:hunter2@chat.example:8443/hooks/s3cret?key=s3cret#s3cret");
        assert_eq!(format!("{url} {url:?}"), "chat.example SecretUrl(chat.example)");
    }

    #[test]
    fn an_answer_keeps_its_cause_and_loses_the_secret() {
        let url = parse("https://me:hunter2@chat.example/v1/S3cretWord/gr%C3%BCn?key=0a1b2c3d");
        for (answer, expected) in [
            ("channel_not_found", "channel_not_found"),
            ("Cannot POST /v1/S3cretWord", "Cannot POST /***/***"),
            (r#"{"path":"\/v1\/s3cretword\/grün"}"#, r#"{"path":"\/***\/***\/***"}"#),
            ("no route to %2FS3cretWord%2F", "no route to %***%2F"),
            ("the token 0a1b2… has expired", "the token ***… has expired"),
            ("wrong password hunter2 at chat.example", "wrong password *** at chat.example"),
        ] {
            assert_eq!(url.hide_in(answer), expected);
        }
        assert_eq!(parse("https://rpc.example").hide_in("method not found"), "method not found");
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_answer_shows_the_secret(secret in "[A-Za-z0-9]{8,40}", before in ".{0,20}", after in ".{0,20}") {
            let url = parse(&format!("https://chat.example/hooks/{secret}"));
            let hidden = url.hide_in(&[before, secret.clone(), after].concat());
            prop_assert!(!hidden.contains(&secret));
        }
    }
}
