//! The read-only registry login that a build gets.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;

use super::config_location::AuthConfigLocation;
use super::{Credentials, Secret, file};

/// The logins of a configuration file of docker or podman, without its other settings.
#[derive(Debug, Clone)]
pub struct PullLogin {
    path: PathBuf,
    config: Secret,
}

impl PullLogin {
    pub async fn read(path: &Path) -> Result<Self, Error> {
        let unusable = |why: String| {
            // The option may have a login instead of a path.
            let file =
                if path.exists() { format!("`{}` as", path.display()) } else { "the file of".to_owned() };
            Error::invalid_request(format!("cannot use {file} `--pull-login`")).caused_by(why).hint(
                "write it with a read-only token, and without a credential helper: `docker --config DIR login HOST` \
                 writes DIR/config.json",
            )
        };

        let file = if path.is_dir() { path.join("config.json") } else { path.to_owned() };
        let text = AuthConfigLocation::NamedFile(file.clone()).read().await.map_err(unusable)?;
        let config = file::extract_logins(&text.unwrap_or_default());
        Ok(Self { path: file, config: config.ok_or_else(|| unusable("it contains no login".to_owned()))? })
    }

    /// The content of `config.json` for a build.
    pub fn config(&self) -> &Secret {
        &self.config
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Only these logins.
    pub fn credentials(&self) -> Credentials {
        Credentials {
            config_locations: vec![AuthConfigLocation::Variable(self.config.clone())],
            ..Credentials::none()
        }
    }
}

/// A shorter password could be a part of any text by chance.
const MIN_SEARCHED_LENGTH: usize = 8;

/// Whether a text contains a password or token, also in base64, as an `.npmrc` or a Kubernetes Secret has it.
pub fn contains_secret(text: &str, secret: &Secret) -> bool {
    let unwrapped = text.replace(['\r', '\n'], "");
    let words = [text, &unwrapped]
        .into_iter()
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '+' && c != '/'));
    let mut decoded = words.filter_map(|word| STANDARD_NO_PAD.decode(word).ok());

    contains_login(text, secret)
        || decoded.any(|bytes| contains_login(&String::from_utf8_lossy(&bytes), secret))
}

/// Whether a text contains a password or token: as it is, or as a login of a docker configuration.
fn contains_login(text: &str, secret: &Secret) -> bool {
    let word = secret.expose();
    let is_plain = match word.len() {
        0 => return false,
        1..MIN_SEARCHED_LENGTH => text.split([':', '@', '=', ' ', '\n']).any(|part| part == word),
        _ => text.contains(word),
    };
    is_plain || file::list_secrets(&decode_text(text.as_bytes()).into_lossy()).contains(secret)
}
