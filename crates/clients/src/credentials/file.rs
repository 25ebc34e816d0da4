//! Configuration files of docker and podman (containers-auth.json(5)).

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use quorate_types::oci::Repository;
use serde::Deserialize;
use serde_json::Value;

use super::program::HelperResults;
use super::secret::{Login, Secret};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RawDockerConfig {
    #[serde(default)]
    auths: Option<BTreeMap<String, Value>>,
    #[serde(default)]
    cred_helpers: Option<BTreeMap<String, Option<String>>>,
    #[serde(default)]
    creds_store: Option<String>,
}

/// An entry of `auths`. Each field may be missing or empty.
#[derive(Deserialize)]
struct RawAuthEntry {
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
    identitytoken: Option<String>,
}

/// The login for `repository`, and the key of its entry. Entries without a usable login are skipped; the
/// error lists them if no other entry matches.
pub(super) async fn find_login_in_config(
    text: &str,
    repository: &Repository,
    helper_results: &mut HelperResults,
) -> Result<Option<(String, Login)>, String> {
    if text.trim_ascii().is_empty() {
        return Ok(None);
    }

    // The parser's message could contain a secret from the file.
    let config: RawDockerConfig = serde_json::from_str(text).map_err(|error| {
        let line = error.line();
        let column = error.column();
        format!("it is not a docker or podman configuration file (line {line}, column {column})")
    })?;

    let helpers: Vec<(String, String)> = config
        .cred_helpers
        .into_iter()
        .flatten()
        .filter_map(|(key, helper)| Some((key, helper.filter(|helper| !helper.is_empty())?)))
        .collect();
    let auths = config.auths.unwrap_or_default();

    let mut problems = Vec::new();
    // A credential store knows a login by the key of its empty entry.
    let mut store_key = None;
    for name in key_candidates(&repository.to_string()) {
        for (key, helper) in helpers.iter().filter(|(key, _)| normalize_auth_key(key) == name) {
            match helper_results.get_or_run(helper, key).await {
                Ok(login) => return Ok(Some((key.clone(), login))),
                Err(why) => problems.push(why),
            }
        }

        for (key, entry) in auths.iter().filter(|(key, _)| normalize_auth_key(key) == name) {
            match parse_auth_entry(entry) {
                Ok(Some(login)) => return Ok(Some((key.clone(), login))),
                Ok(None) => {
                    store_key = store_key.or(Some(key.clone()));
                    problems.extend(
                        find_missing_field(entry).map(|field| format!("the entry `{key}` lacks `{field}`")),
                    );
                }
                Err(()) => problems.push(format!("the entry `{key}` cannot be read")),
            }
        }
    }

    if let Some(store) = config.creds_store.filter(|store| !store.is_empty()) {
        let key = store_key.unwrap_or_else(|| match repository.host() {
            "docker.io" => "https://index.docker.io/v1/".to_owned(),
            host => host.to_owned(),
        });
        match helper_results.get_or_run(&store, &key).await {
            Ok(login) => return Ok(Some((key, login))),
            Err(why) => problems.push(why),
        }
    }

    if let Some(key) = find_key_outside_auths(text, repository) {
        problems
            .push(format!("the entry `{key}` has the old form of `.dockercfg`, and must be inside `auths`"));
    }
    if problems.is_empty() { Ok(None) } else { Err(problems.join("; ")) }
}

/// The other half of an entry that has only a user or only a password.
fn find_missing_field(entry: &Value) -> Option<&'static str> {
    let has = |field| entry.get(field).and_then(Value::as_str).is_some_and(|text| !text.trim().is_empty());
    match (has("username"), has("password")) {
        (true, false) => Some("password"),
        (false, true) => Some("username"),
        _ => None,
    }
}

fn find_key_outside_auths(text: &str, repository: &Repository) -> Option<String> {
    let top_level: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    top_level.into_keys().find(|key| normalize_auth_key(key) == repository.host())
}

/// The entries of `auths`. Empty if the text is not a configuration.
fn parse_entries(text: &str) -> BTreeMap<String, Value> {
    let config = serde_json::from_str::<RawDockerConfig>(text);
    config.ok().and_then(|config| config.auths).unwrap_or_default()
}

/// A configuration with only the entries that contain a login. `None` if there is no such entry.
pub(super) fn extract_logins(text: &str) -> Option<Secret> {
    let mut entries = parse_entries(text);
    entries.retain(|_, entry| matches!(parse_auth_entry(entry), Ok(Some(_))));
    if entries.is_empty() {
        return None;
    }

    Some(Secret::new(serde_json::json!({ "auths": entries }).to_string()))
}

/// The passwords and tokens of a configuration.
pub(super) fn list_secrets(text: &str) -> Vec<Secret> {
    let logins =
        parse_entries(text).into_values().filter_map(|entry| parse_auth_entry(&entry).ok().flatten());
    logins.filter_map(Login::into_secret).collect()
}

/// The login of an entry, if it has one. As in docker, `auth` has precedence over `username` and `password`.
fn parse_auth_entry(entry: &Value) -> Result<Option<Login>, ()> {
    let Some(entry) = Option::<RawAuthEntry>::deserialize(entry).map_err(drop)? else {
        return Ok(None);
    };

    let non_empty = |text: Option<String>| text.filter(|text| !text.trim().is_empty());
    if let Some(token) = non_empty(entry.identitytoken) {
        return Ok(Some(Login::identity(Secret::new(token))));
    }

    if let Some(auth) = non_empty(entry.auth) {
        let (user, password) = decode_auth_field(&auth).ok_or(())?;
        if !user.is_empty() || !password.is_empty() {
            return Ok(Some(Login::password(&user, Secret::new(password))));
        }
    }

    let both = non_empty(entry.username).zip(non_empty(entry.password));
    Ok(both.map(|(user, password)| Login::password(&user, Secret::new(password))))
}

/// The user and password of an `auth` field. `base64` wraps long lines, and some tools omit the padding.
fn decode_auth_field(auth: &str) -> Option<(String, String)> {
    let text: String = auth.split_whitespace().collect();
    let padding = GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let text = String::from_utf8(GeneralPurpose::new(&STANDARD, padding).decode(text).ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

/// The repository, its parent paths, and its host.
fn key_candidates(repository: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(repository), |name| name.rsplit_once('/').map(|(above, _)| above))
}

/// A key without scheme and API version. All names of Docker Hub become `docker.io`.
fn normalize_auth_key(key: &str) -> String {
    let key = key.strip_prefix("https://").or_else(|| key.strip_prefix("http://")).unwrap_or(key);
    let key = key.trim_end_matches('/');
    let key = key.strip_suffix("/v1").or_else(|| key.strip_suffix("/v2")).unwrap_or(key);

    let (host, path) = key.split_once('/').unwrap_or((key, ""));
    let host = host.to_ascii_lowercase();
    let host = match host.as_str() {
        "index.docker.io" | "registry-1.docker.io" => "docker.io",
        other => other.strip_suffix(":443").unwrap_or(other),
    };
    if path.is_empty() { host.to_owned() } else { format!("{host}/{path}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse_user_and_password(entry: &Value) -> Result<Option<(String, String)>, ()> {
        parse_auth_entry(entry).map(|login| {
            login.map(|login| match login {
                Login::Password { user, password } => (user, password.expose().to_owned()),
                Login::Identity(token) => ("<token>".to_owned(), token.expose().to_owned()),
                Login::Anonymous => unreachable!("an entry without a login is none"),
            })
        })
    }

    #[test]
    fn entries_of_all_common_forms_are_read() {
        let encode = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
        let (plain, both) = (json!({"auth": encode("u:p")}), json!({"username": "u", "password": "p"}));
        let broken = encode(&format!("u:{}", "p".repeat(90)));
        for (written, user, password) in [
            (plain, "u", "p"),
            (both, "u", "p"),
            (json!({"auth": encode("u:p").trim_end_matches('=')}), "u", "p"),
            (json!({"auth": encode("u:p:q")}), "u", "p:q"),
            // `echo u:p | base64`
            (json!({"auth": encode("u:p\n")}), "u", "p"),
            (json!({"auth": encode("u:p\r\n")}), "u", "p"),
            (json!({"auth": encode("u:p\0\0")}), "u", "p"),
            (json!({"auth": format!("{}\n{}\n", &broken[..76], &broken[76..])}), "u", &*"p".repeat(90)),
            (json!({"auth": "", "username": "u", "password": "p"}), "u", "p"),
            (json!({"auth": encode("u:p"), "identitytoken": ""}), "u", "p"),
            (json!({"auth": encode("u:p"), "identitytoken": null, "email": "u@acme.example"}), "u", "p"),
            (json!({"auth": encode("u:p"), "username": "old", "password": "old"}), "u", "p"),
            (json!({"auth": encode("u:"), "identitytoken": "t\n"}), "<token>", "t"),
        ] {
            assert_eq!(
                parse_user_and_password(&written),
                Ok(Some((user.to_owned(), password.to_owned()))),
                "{written}"
            );
        }
        for nothing in [json!({}), json!(null), json!({"auth": ""}), json!({"auth": encode(":")})] {
            assert_eq!(parse_user_and_password(&nothing), Ok(None), "{nothing}");
        }
        for bad in [json!({"auth": "!!!"}), json!({"auth": encode("u")}), json!({"auth": 1}), json!("u:p")] {
            assert_eq!(parse_user_and_password(&bad), Err(()), "{bad}");
        }
    }
}
