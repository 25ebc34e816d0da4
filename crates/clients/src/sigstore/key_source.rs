//! Reads keys, passphrases and tokens from files and environment variables.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_system::process::describe_program;
use quorate_types::encoding::decode_text;
use quorate_verify::attestation::pem;

use crate::credentials::describe_unset_variable;

/// The prefix of a signing program in `--key`.
const PROGRAM_PREFIX: &str = "program:";
/// The prefixes with which cosign and other tools name keys in external stores.
const KEY_STORE_PREFIXES: [&str; 11] = [
    "awskms://",
    "gcpkms://",
    "azurekms://",
    "hashivault://",
    "openbao://",
    "k8s://",
    "gitlab://",
    "github://",
    "pkcs11:",
    "tpm2:",
    "yubikey:",
];

/// Where a private key, or another secret, is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySource {
    /// In a file.
    File(PathBuf),
    /// In the environment variable of this name.
    Environment(String),
    /// Behind this signing program, which does not reveal the key.
    Program(PathBuf),
}

impl KeySource {
    /// Whether the user passed a JSON web token instead of the name of a file or variable.
    pub fn is_inline_token(&self) -> bool {
        self.missing_name().is_some_and(|text| looks_like_token(&extract_token(text)))
    }

    /// Whether the user passed a private key instead of the name of a file or variable.
    pub fn is_inline_key(&self) -> bool {
        self.missing_name().is_some_and(|text| pem::normalize_pem_block(text, "KEY").contains("-----BEGIN"))
    }

    /// The name of the file or variable, if it does not exist.
    fn missing_name(&self) -> Option<&str> {
        match self {
            Self::File(path) if !path.is_file() => path.to_str(),
            Self::Environment(name) if std::env::var_os(name).is_none() => Some(name.as_str()),
            _ => None,
        }
    }

    /// Whether the file name is empty, for example because a shell variable was not set.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::File(path) if path.as_os_str().is_empty())
    }

    /// The prefix, if the name refers to an external key store, such as `awskms://`.
    pub(super) fn key_store_prefix(&self) -> Option<&'static str> {
        let Self::File(path) = self else { return None };
        let text = path.to_str()?;
        KEY_STORE_PREFIXES.into_iter().find(|scheme| text.starts_with(scheme))
    }

    /// Reads the secret. Errors never contain a part of it.
    pub(super) fn read_secret(&self) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        let read_text_file = |path: &Path| {
            Ok(pem::decode_key_file(&files::read_file(path)?)
                .map_err(|why| format!("it is not text: {why}"))?)
        };

        match self {
            Self::File(path) => read_text_file(path),
            Self::Environment(name) => {
                let value = decode_text(read_secret_variable(name)?.as_bytes()).into_lossy();
                // A GitLab variable of the type "file" contains the path of the secret.
                let path_in_value = Path::new(value.trim());
                if path_in_value.is_absolute() && path_in_value.is_file() {
                    read_text_file(path_in_value)
                } else {
                    Ok(value)
                }
            }
            Self::Program(_) => Err("`program:` can only be used for signing".into()),
        }
    }
}

/// Reads an environment variable. Empty and unset variables have different errors.
pub(super) fn read_secret_variable(name: &str) -> Result<String, String> {
    match std::env::var(name) {
        Ok(value) if value.trim().is_empty() => Err(format!(
            "the variable `{name}` is empty: CI jobs get an empty value if a secret is not available to this \
             branch, fork or environment"
        )),
        Ok(value) => Ok(value),
        Err(std::env::VarError::NotPresent) => Err(describe_unset_variable(name)),
        Err(std::env::VarError::NotUnicode(_)) => Err(format!("the variable `{name}` is not text")),
    }
}

/// Extracts an identity token from plain text, base64, or the `value` of a runner's JSON response. Removes
/// surrounding quotes and whitespace.
pub(super) fn extract_token(text: &str) -> String {
    let unquote =
        |text: &str| text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\'')).to_owned();

    let text = unquote(&decode_text(text.as_bytes()).into_lossy());
    if let Ok(serde_json::Value::Object(answer)) = serde_json::from_str(&text) {
        return answer.get("value").and_then(|value| value.as_str()).map_or(text, unquote);
    }

    let decoded = if text.contains('.') { None } else { pem::decode_lenient_base64(&text) };
    let decoded =
        decoded.and_then(|bytes| decode_text(&bytes).into_intact().ok()).map(|token| unquote(&token));
    decoded.filter(|token| looks_like_token(token)).unwrap_or(text)
}

/// Whether `text` has the three parts of a JSON web token, of which the first is a JSON object.
fn looks_like_token(text: &str) -> bool {
    text.starts_with("eyJ") && text.matches('.').count() == 2
}

impl From<OsString> for KeySource {
    /// Parses `env:NAME`, `program:PATH` or a file name.
    fn from(text: OsString) -> Self {
        let argument = text.to_str().unwrap_or_default();
        if let Some(name) = argument.strip_prefix("env://").or_else(|| argument.strip_prefix("env:")) {
            Self::Environment(name.to_owned())
        } else if let Some(program) = argument.strip_prefix(PROGRAM_PREFIX) {
            Self::Program(program.into())
        } else {
            Self::File(text.into())
        }
    }
}

impl fmt::Display for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Environment(name) => write!(f, "env:{name}"),
            Self::Program(path) => write!(f, "{PROGRAM_PREFIX}{}", describe_program(path)),
        }
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn a_source_is_a_file_a_variable_or_a_program() {
        let source = |text: &str| KeySource::from(OsString::from(text));
        assert_eq!(source("env:KEY"), KeySource::Environment("KEY".to_owned()));
        assert_eq!(source("env://KEY"), KeySource::Environment("KEY".to_owned()));
        assert_eq!(source("program:./sign"), KeySource::Program("./sign".into()));
        assert_eq!(source("a/key"), KeySource::File("a/key".into()));
        assert_eq!(source("awskms:///alias/app").key_store_prefix(), Some("awskms://"));
        assert_eq!(source("./awskms").key_store_prefix(), None);
        assert!(source("").is_empty() && !source("a").is_empty());
    }

    #[test]
    fn a_secret_instead_of_a_file_name_is_detected_in_every_form() {
        let source = |text: &str| KeySource::from(OsString::from(text));
        let pem = pem::encode_pem_block("PRIVATE KEY", &[&[0x30][..], &[7; 99]].concat());
        let body = pem.lines().nth(1).unwrap();
        for key in [pem.clone(), STANDARD.encode(&pem), body.to_owned()] {
            assert!(source(&key).is_inline_key(), "{key}");
        }
        for token in ["eyJh.eyJi.c2ln".to_owned(), STANDARD.encode("eyJh.eyJi.c2ln")] {
            assert!(source(&token).is_inline_token(), "{token}");
        }
        for path in ["builder.key", "/run/secrets/builder", "keys/github.pem", "token.jwt", "eyJ"] {
            assert!(!source(path).is_inline_key() && !source(path).is_inline_token(), "{path}");
        }
    }

    #[test]
    fn a_token_is_extracted_from_the_usual_encodings() {
        let token = "eyJh.eyJi.c2ln";
        for form in [
            token.to_owned(),
            format!("{token}\n"),
            format!("\"{token}\""),
            format!("{{\"count\": 1, \"value\": \"{token}\"}}"),
            STANDARD.encode(token),
            STANDARD.encode(format!("{token}\n")),
        ] {
            assert_eq!(extract_token(&form), token, "{form}");
        }
        for other in ["", "hunter2", "{}", "aGVsbG8="] {
            assert_eq!(extract_token(other), other);
        }
    }
}
