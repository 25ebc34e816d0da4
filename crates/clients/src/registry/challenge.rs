//! `WWW-Authenticate` (RFC 9110 §11.6.1; the distribution token specification).

use reqwest::header::{HeaderMap, WWW_AUTHENTICATE};

/// The authentication scheme that a registry requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AuthChallenge {
    /// User and password in every request.
    Basic,
    /// A bearer token from the token service at `realm`.
    Bearer {
        /// The URL of the token service, unchanged.
        realm: String,
        /// The name of the registry for the token service.
        service: Option<String>,
    },
}

impl AuthChallenge {
    /// The challenge to use if the registry sends several: Bearer before Basic.
    pub(super) fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let challenges: Vec<Self> = headers
            .get_all(WWW_AUTHENTICATE)
            .iter()
            .filter_map(|value| value.to_str().ok())
            .flat_map(parse_challenges)
            .collect();

        challenges
            .iter()
            .find(|challenge| matches!(challenge, Self::Bearer { .. }))
            .or_else(|| challenges.first())
            .cloned()
    }
}

/// The supported challenges in a header value.
fn parse_challenges(value: &str) -> Vec<AuthChallenge> {
    let mut schemes: Vec<(String, Vec<(String, String)>)> = Vec::new();
    let mut rest = value;
    loop {
        rest = rest.trim_start_matches([' ', '\t', ',']);
        let end = rest.find([' ', '\t', ',', '=']).unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        if word.is_empty() {
            break;
        }

        let spaced = after.trim_start_matches([' ', '\t']);
        if let Some(value) = spaced.strip_prefix('=') {
            let (text, after) = split_parameter_value(value.trim_start_matches([' ', '\t']));
            if let Some((_, parameters)) = schemes.last_mut() {
                parameters.push((word.to_ascii_lowercase(), text));
            }
            rest = after;
        } else {
            schemes.push((word.to_ascii_lowercase(), Vec::new()));
            rest = after;
        }
    }

    schemes.iter().filter_map(|(scheme, parameters)| to_challenge(scheme, parameters)).collect()
}

/// The challenge of a scheme; `None` if the scheme is not supported, or a required parameter is missing.
fn to_challenge(scheme: &str, parameters: &[(String, String)]) -> Option<AuthChallenge> {
    let get = |name: &str| parameters.iter().find(|(n, _)| n == name).map(|(_, v)| v.clone());
    match scheme {
        "basic" => Some(AuthChallenge::Basic),
        "bearer" => Some(AuthChallenge::Bearer { realm: get("realm")?, service: get("service") }),
        _ => None,
    }
}

/// Splits off a token or quoted string.
fn split_parameter_value(text: &str) -> (String, &str) {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find([' ', '\t', ',']).unwrap_or(text.len());
        return (text[..end].to_owned(), &text[end..]);
    };

    let mut value = String::new();
    let mut escaped = false;
    for (at, c) in quoted.char_indices() {
        match c {
            _ if escaped => {
                value.push(c);
                escaped = false;
            }
            '\\' => escaped = true,
            '"' => return (value, &quoted[at + 1..]),
            _ => value.push(c),
        }
    }
    (value, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose_challenge(values: &[&str]) -> Option<AuthChallenge> {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(WWW_AUTHENTICATE, value.parse().unwrap());
        }
        AuthChallenge::from_headers(&headers)
    }

    #[allow(clippy::unnecessary_wraps, reason = "it is compared with an Option")]
    fn bearer_challenge(realm: &str, service: Option<&str>) -> Option<AuthChallenge> {
        Some(AuthChallenge::Bearer { realm: realm.to_owned(), service: service.map(str::to_owned) })
    }

    #[test]
    fn bearer_is_found_at_every_position() {
        let line =
            r#"Bearer realm="https://a.example/token",service="s, \"t\"",scope="repository:x:pull,push""#;
        let expected = bearer_challenge("https://a.example/token", Some("s, \"t\""));
        assert_eq!(choose_challenge(&[line]), expected);
        assert_eq!(choose_challenge(&[r#"Basic realm="x""#, line]), expected);
        assert_eq!(choose_challenge(&[&format!(r#"Basic realm="x", {line}"#)]), expected);
        assert_eq!(choose_challenge(&[&format!(r#"{line}, Basic realm="x""#)]), expected);
        assert_eq!(
            choose_challenge(&["bearer Realm = https://b.example/t , service=r"]),
            bearer_challenge("https://b.example/t", Some("r"))
        );
    }

    #[test]
    fn unknown_schemes_are_ignored() {
        assert_eq!(choose_challenge(&[r#"Basic realm="x""#]), Some(AuthChallenge::Basic));
        for bad in ["", "Bearer", "Bearer service=x", "Negotiate abc==", "\"", "=", ",,,"] {
            assert_eq!(choose_challenge(&[bad]), None, "{bad:?}");
        }
        assert_eq!(choose_challenge(&[r#"Bearer realm="unclosed"#]), bearer_challenge("unclosed", None));
    }
}
