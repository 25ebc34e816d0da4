//! Expands image names in manifests to full references, as the kubelet does.

use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::reference::add_default_registry;
use quorate_types::oci::{Digest, Reference, Tag, TagOrDigest};

const MAX_SCHEME_BYTES: usize = 32;
/// The hash algorithms that the ID of an image can have.
const ID_ALGORITHMS: [&str; 3] = ["sha256", "sha384", "sha512"];
/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 200;

/// Why an image name in a manifest is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImageNameError {
    /// The name is missing or empty.
    #[error("it names no image")]
    Missing,
    /// The name contains a template expression.
    #[error("`{0}` is a template that was not rendered")]
    Template(String),
    /// The name starts with a URL scheme.
    #[error("the name of an image has no `{0}://`: delete it")]
    Address(String),
    /// Not the name of an image.
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    /// A container runtime reads the name as the ID of any image on its node.
    #[error("a node can read `{0}` as the ID of any image that it has: write the name with its registry")]
    ImageId(String),
}

/// The reference that the kubelet pulls for `image`. The default registry is Docker Hub, and the default tag
/// is `latest`.
///
/// # Errors
/// When `image` is not a valid image name.
pub fn expand_image_name(image: &str) -> Result<Reference, ImageNameError> {
    // OpenShift writes a space where a trigger fills in the image.
    if image.trim().is_empty() {
        return Err(ImageNameError::Missing);
    }
    if ["{{", "${", "$("].iter().any(|sign| image.contains(sign)) {
        return Err(ImageNameError::Template(image.chars().take(MAX_QUOTED_CHARS).collect()));
    }
    if let Some((scheme, _)) = image.split_once("://").filter(|(scheme, _)| is_url_scheme(scheme)) {
        return Err(ImageNameError::Address(scheme.to_owned()));
    }
    if is_image_id(image) {
        return Err(ImageNameError::ImageId(image.chars().take(MAX_QUOTED_CHARS).collect()));
    }

    let name = image.split_once('@').map_or(image, |(name, _)| name);
    let tag = if name.len() < image.len() || has_tag(name) { "" } else { ":latest" };
    Ok(format!("{}{tag}", add_default_registry(image)).parse()?)
}

/// Whether a container runtime can take `image` for the ID of an image, or for its beginning.
///
/// containerd accepts any number of digits, with or without the algorithm (`LocalResolve`, `digestset.Lookup`). CRI-O accepts
/// three or more digits (`HeuristicallyTryResolvingStringAsIDPrefix`).
fn is_image_id(image: &str) -> bool {
    match image.split_once(':') {
        // With a path, the text before the colon is a host.
        Some((algorithm, rest)) => ID_ALGORITHMS.contains(&algorithm) && !rest.contains('/'),
        None => image.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')),
    }
}

/// Whether `text` is a URL scheme, such as `https` or `docker-pullable`.
fn is_url_scheme(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.len() <= MAX_SCHEME_BYTES
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.'))
}

/// Whether a name without a digest has a tag.
fn has_tag(name: &str) -> bool {
    name.rsplit('/').next().is_some_and(|last| last.contains(':'))
}

/// An image that a node has resolved and is about to pull.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImagePull {
    /// The image, by its digest.
    pub image: Reference,
    /// The requested tag, if the name had one.
    pub tag: Option<Tag>,
}

impl ImagePull {
    /// Combines `name` with the digest that the node resolved. A digest in `name` is ignored.
    ///
    /// # Errors
    /// When `name` is not a valid image name.
    pub fn parse(name: &str, digest: Digest) -> Result<Self, ImageNameError> {
        let name = name.split('@').next().unwrap_or_default();
        let Reference { repository, target } = expand_image_name(name)?;
        let tag = match target {
            TagOrDigest::Tag(tag) if has_tag(name) => Some(tag),
            _ => None,
        };
        Ok(Self { image: repository.at_digest(digest), tag })
    }

    /// The name with the requested tag, if there is one, and the digest.
    pub fn to_full_name(&self) -> String {
        match (&self.tag, &self.image.target) {
            (Some(tag), TagOrDigest::Digest(digest)) => format!("{}:{tag}@{digest}", self.image.repository),
            _ => self.image.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pulled_image_keeps_the_requested_tag() {
        let (digest, other) = (Digest::of(b""), Digest::of(b"other"));
        for (name, repository, tag) in [
            ("ghcr.io/acme/app:1.4.2".to_owned(), "ghcr.io/acme/app", Some("1.4.2")),
            (format!("ghcr.io/acme/app:1.4.2@{digest}"), "ghcr.io/acme/app", Some("1.4.2")),
            (format!("localhost:5000/app@{other}"), "localhost:5000/app", None),
            ("localhost:5000/app".to_owned(), "localhost:5000/app", None),
            ("nginx:1.27".to_owned(), "docker.io/library/nginx", Some("1.27")),
        ] {
            let pulled = ImagePull::parse(&name, digest).unwrap();
            let tag = tag.map(|tag| tag.parse().unwrap());
            assert_eq!(pulled.image.to_string(), format!("{repository}@{digest}"), "{name}");
            assert_eq!(pulled.tag, tag, "{name}");
        }
        assert!(ImagePull::parse("", digest).is_err());
    }

    /// The expected values follow distribution/reference v0.6.
    #[test]
    fn names_are_written_out_as_the_kubelet_does() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (image, expanded) in [
            ("nginx", "docker.io/library/nginx:latest"),
            ("nginx:1.27", "docker.io/library/nginx:1.27"),
            ("acme/app", "docker.io/acme/app:latest"),
            ("docker.io/nginx", "docker.io/library/nginx:latest"),
            ("index.docker.io/acme/app:1", "docker.io/acme/app:1"),
            ("localhost/app", "localhost/app:latest"),
            ("localhost:5000", "docker.io/library/localhost:5000"),
            ("localhost:5000/app", "localhost:5000/app:latest"),
            ("GHCR.io/acme/app:V1", "ghcr.io/acme/app:V1"),
            ("[::1]:5000/app", "[::1]:5000/app:latest"),
            (&format!("nginx@{digest}"), &format!("docker.io/library/nginx@{digest}")),
            (&format!("ghcr.io/acme/app:1@{digest}"), &format!("ghcr.io/acme/app@{digest}")),
        ] {
            assert_eq!(
                expand_image_name(image).map(|image| image.to_string()).as_deref(),
                Ok(expanded),
                "{image}"
            );
        }
    }

    #[test]
    fn an_image_id_is_no_name() {
        let digits = "5f1c2d9a".repeat(8);
        for length in [1, 3, 12, 64] {
            for algorithm in ["", "sha256:", "sha384:", "sha512:"] {
                let id = format!("{algorithm}{}", &digits[..length]);
                assert_eq!(expand_image_name(&id), Err(ImageNameError::ImageId(id.clone())));
                assert!(ImagePull::parse(&id, Digest::of(b"")).is_err(), "{id}");
            }
        }

        let pinned = format!("cafe@sha256:{digits}");
        for name in
            ["redis", "cafe:1", "cafe:beef", "acme/cafe", "docker.io/cafe", "sha256:5000/app", &pinned]
        {
            assert!(expand_image_name(name).is_ok(), "{name}");
        }
    }

    #[test]
    fn invalid_names_are_errors() {
        for bad in [
            " nginx",
            "nginx ",
            "Nginx",
            "ghcr.io/Acme/app",
            "ghcr.io/",
            "a:b:c",
            "nginx@sha256:0",
            "ACME/app",
        ] {
            assert!(matches!(expand_image_name(bad), Err(ImageNameError::Reference(_))), "{bad:?}");
        }
        for scheme in ["https", "docker", "docker-pullable"] {
            let address = format!("{scheme}://ghcr.io/acme/app:1");
            assert_eq!(expand_image_name(&address), Err(ImageNameError::Address(scheme.to_owned())));
        }
        assert_eq!(expand_image_name(""), Err(ImageNameError::Missing));
        for template in ["{{ .Values.image }}", "ghcr.io/acme/app:${TAG}", "app:$(TAG)"] {
            assert_eq!(expand_image_name(template), Err(ImageNameError::Template(template.to_owned())));
        }
    }
}
