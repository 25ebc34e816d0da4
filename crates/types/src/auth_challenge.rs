//! The values of the header `WWW-Authenticate` (RFC 9110 §11.6.1; the distribution token specification).
//!
//! The crate `http-auth` refuses a realm without quotes, such as `realm=https://r.example/token`, so this parser is our own.

use std::collections::BTreeSet;

/// The longest name of an action that is taken from a challenge.
const MAX_ACTION_BYTES: usize = 64;

/// The name of a scheme, and the names and values of its parameters.
type RawChallenge = (String, Vec<(String, String)>);

/// The authentication scheme that a registry requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuthChallenge {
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
    pub fn from_headers(headers: &[&str]) -> Option<Self> {
        let challenges: Vec<Self> = list_challenges(headers)
            .filter_map(|(scheme, parameters)| to_challenge(&scheme, &parameters))
            .collect();

        challenges
            .iter()
            .find(|challenge| matches!(challenge, Self::Bearer { .. }))
            .or_else(|| challenges.first())
            .cloned()
    }
}

/// The actions ending in `_read` that the challenges name for the repository at `path`. A registry cannot make the client
/// request any other right.
///
/// Azure's registry only lists tags with `metadata_read` (<https://github.com/renovatebot/renovate/issues/14708>).
pub fn find_read_actions(headers: &[&str], path: &str) -> BTreeSet<String> {
    let prefix = format!("repository:{path}:");
    let parameters = list_challenges(headers).flat_map(|(_, parameters)| parameters);

    let mut found = BTreeSet::new();
    for (_, scopes) in parameters.filter(|(name, _)| name == "scope") {
        let actions = scopes
            .split(' ')
            .filter_map(|scope| scope.strip_prefix(&prefix))
            .flat_map(|list| list.split(','));
        found.extend(actions.filter(|action| is_read_action(action)).map(str::to_owned));
    }
    found
}

fn is_read_action(action: &str) -> bool {
    let is_word = action.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_word && action.ends_with("_read") && action.len() <= MAX_ACTION_BYTES
}

fn list_challenges(headers: &[&str]) -> impl Iterator<Item = RawChallenge> {
    headers.iter().copied().flat_map(parse_challenges)
}

/// The challenges in a header value.
fn parse_challenges(value: &str) -> Vec<RawChallenge> {
    let mut schemes: Vec<RawChallenge> = Vec::new();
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

    schemes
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

    #[allow(clippy::unnecessary_wraps, reason = "it is compared with an Option")]
    fn bearer_challenge(realm: &str, service: Option<&str>) -> Option<AuthChallenge> {
        Some(AuthChallenge::Bearer { realm: realm.to_owned(), service: service.map(str::to_owned) })
    }

    #[test]
    fn bearer_is_found_at_every_position() {
        let line =
            r#"Bearer realm="https://a.example/token",service="s, \"t\"",scope="repository:x:pull,push""#;
        let expected = bearer_challenge("https://a.example/token", Some("s, \"t\""));
        assert_eq!(AuthChallenge::from_headers(&[line]), expected);
        assert_eq!(AuthChallenge::from_headers(&[r#"Basic realm="x""#, line]), expected);
        assert_eq!(AuthChallenge::from_headers(&[&format!(r#"Basic realm="x", {line}"#)]), expected);
        assert_eq!(AuthChallenge::from_headers(&[&format!(r#"{line}, Basic realm="x""#)]), expected);
        assert_eq!(
            AuthChallenge::from_headers(&["bearer Realm = https://b.example/t , service=r"]),
            bearer_challenge("https://b.example/t", Some("r"))
        );
    }

    fn join_read_actions(scope: &str) -> String {
        let challenge = format!(r#"Bearer realm="r",scope="{scope}""#);
        Vec::from_iter(find_read_actions(&[&challenge], "app")).join(",")
    }

    #[test]
    fn only_read_actions_of_the_repository_are_taken() {
        for (scope, expected) in [
            ("repository:app:metadata_read", "metadata_read"),
            ("repository:other:a_read repository:app:pull,c_read,b_read", "b_read,c_read"),
            ("repository:app:push,delete,*,metadata_write", ""),
            ("repository:app/other:a_read repository:app:other:a_read registry:app:a_read", ""),
            (&format!("repository:app:{}_read", "a".repeat(MAX_ACTION_BYTES)), ""),
        ] {
            assert_eq!(join_read_actions(scope), expected, "{scope}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_challenge_adds_another_scope_or_right(scope in "(repository:app:|_read|push|,|[ -~\t]){0,12}") {
            let actions = join_read_actions(&scope);
            assert!(!actions.contains([' ', '\t', ':', '*']));
            assert!(actions.split_terminator(',').all(|action| action.ends_with("_read")));
        }
    }

    #[test]
    fn unknown_schemes_are_ignored() {
        assert_eq!(AuthChallenge::from_headers(&[r#"Basic realm="x""#]), Some(AuthChallenge::Basic));
        for bad in ["", "Bearer", "Bearer service=x", "Negotiate abc==", "\"", "=", ",,,"] {
            assert_eq!(AuthChallenge::from_headers(&[bad]), None, "{bad:?}");
        }
        assert_eq!(
            AuthChallenge::from_headers(&[r#"Bearer realm="unclosed"#]),
            bearer_challenge("unclosed", None)
        );
    }
}
