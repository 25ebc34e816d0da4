//! `image-<name>.env`: `KEY=VALUE` lines that a build job passes to a later job. No shell evaluates them.

use quorate_types::oci::{Digest, NixSystem, Repository};

use super::{HandoverFileError, ImageSource, StatedImageProperties};

/// The contents of an `image-<name>.env` file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageEnvFile {
    /// The last part of the image's repository name.
    pub image_name: String,
    run_attr: Option<String>,
    digest: Option<Digest>,
}

/// Parses a file with the keys `IMAGE_NAME`, `RUN_ATTR` (the flake attribute that pushes the image) and
/// `IMAGE_DIGEST`. Accepts quotes, `export` and comments.
///
/// # Errors
/// When a line is not `KEY=VALUE` with a plain value, a key is unknown or is there twice, or
/// `IMAGE_NAME` is missing.
pub fn parse_env_file(bytes: &[u8]) -> Result<ImageEnvFile, HandoverFileError> {
    let text = std::str::from_utf8(bytes).map_err(HandoverFileError::new)?;

    let mut name = None;
    let mut run_attr = None;
    let mut digest = None;
    for (number, line) in text.lines().map(str::trim).enumerate() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        let line_error = |why: &str| HandoverFileError::new(format!("line {}: {why}", number + 1));
        let line = line.strip_prefix("export ").unwrap_or(line);
        let (key, value) = line.split_once('=').ok_or_else(|| line_error("not KEY=VALUE"))?;
        let key = key.trim();
        let value = value.split_once(" #").map_or(value, |(value, _)| value).trim();
        let unquoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
        let value = unquoted('"').or_else(|| unquoted('\'')).unwrap_or(value);

        let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"._-/#:@+".contains(&b);
        if key == "IMAGE_DIGEST" && value.is_empty() {
            return Err(line_error("IMAGE_DIGEST is empty: did the build push the image?"));
        }
        if value.is_empty() || !value.bytes().all(is_plain) {
            return Err(line_error(
                "a value must consist of letters, digits and ._-/#:@+; no shell reads it",
            ));
        }

        let variable = match key {
            "IMAGE_NAME" => &mut name,
            "RUN_ATTR" => &mut run_attr,
            "IMAGE_DIGEST" => &mut digest,
            _ => return Err(line_error("unknown key; the keys are IMAGE_NAME, RUN_ATTR and IMAGE_DIGEST")),
        };
        if variable.replace(value.to_owned()).is_some() {
            return Err(line_error("the key appears twice"));
        }
    }

    Ok(ImageEnvFile {
        image_name: name.ok_or_else(|| HandoverFileError::new("IMAGE_NAME is missing"))?,
        run_attr,
        digest: digest.map(|digest| digest.parse()).transpose().map_err(HandoverFileError::new)?,
    })
}

impl ImageEnvFile {
    /// Whether the file is about an image of this repository.
    pub fn is_for(&self, repository: &Repository) -> bool {
        repository.path().rsplit('/').next() == Some(&self.image_name)
    }

    /// The image that the file names. A system in `RUN_ATTR` sets the expected platform.
    ///
    /// # Errors
    /// When the file has no `IMAGE_DIGEST`.
    pub fn to_image_source(&self, repository: &Repository) -> Result<ImageSource, HandoverFileError> {
        let digest = self.digest.ok_or_else(|| {
            HandoverFileError::new("IMAGE_DIGEST is missing: let the job that pushes the image write it")
        })?;

        let platform = self
            .run_attr
            .as_deref()
            .and_then(|attribute| attribute.split(['.', '#']).find_map(|part| part.parse::<NixSystem>().ok()))
            .map(|system| system.platform());

        Ok(ImageSource::in_repository(
            repository,
            digest,
            StatedImageProperties { platform, ..StatedImageProperties::default() },
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEX: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    #[test]
    fn usual_forms_are_equivalent() {
        let plain = parse_env_file(b"IMAGE_NAME=web\nRUN_ATTR=#web\n").unwrap();
        for text in [
            "IMAGE_NAME=\"web\"\nRUN_ATTR='#web'",
            "export IMAGE_NAME=web\r\nexport RUN_ATTR=#web\r\n",
            "  \n# by CI\nIMAGE_NAME = web \nRUN_ATTR=#web # of the flake\n",
        ] {
            assert_eq!(parse_env_file(text.as_bytes()).as_ref(), Ok(&plain), "{text:?}");
        }
    }

    #[test]
    fn the_lines_are_data() {
        let repository: Repository = "r.example/acme/web".parse().unwrap();
        let file = format!(
            "# by the build job\nRUN_ATTR=#packages.aarch64-linux.web-image.passthru.copyTo\nIMAGE_NAME=web\n\nIMAGE_DIGEST=sha256:{HEX}\n"
        );
        let env_file = parse_env_file(file.as_bytes()).unwrap();
        assert!(env_file.is_for(&repository) && !env_file.is_for(&"r.example/web/agent".parse().unwrap()));
        let source = env_file.to_image_source(&repository).unwrap();
        assert_eq!(source.place.to_string(), format!("r.example/acme/web@sha256:{HEX}"));
        assert_eq!(source.stated.platform, Some("linux/arm64".parse().unwrap()));

        let bare = parse_env_file(b"RUN_ATTR=#web-image.passthru.copyTo\nIMAGE_NAME=web\n").unwrap();
        assert!(
            bare.to_image_source(&repository).unwrap_err().to_string().contains("IMAGE_DIGEST is missing")
        );
        for bad in [
            "",
            "RUN_ATTR=#web",
            "IMAGE_NAME",
            "IMAGE_NAME=",
            "IMAGE_NAME=web\nIMAGE_NAME=web",
            "IMAGE_NAME=\"web",
            "IMAGE_NAME=\"\"",
            "IMAGE_NAME='web\"",
            "IMAGE_NAME=$(id)",
            "IMAGE_NAME=`id`",
            "IMAGE_NAME=web; id",
            "export IMAGE_NAME",
            "IMAGE_NAME=web web",
            "IMAGE_NAME=web\nPATH=/tmp",
            "IMAGE_NAME=web\nIMAGE_DIGEST=sha256:aa",
        ] {
            assert!(parse_env_file(bad.as_bytes()).is_err(), "{bad:?} was accepted");
        }
    }
}
