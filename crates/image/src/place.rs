//! The location of an image: a repository of a registry, or an OCI layout on disk.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use quorate_types::oci::{Digest, Reference, Repository, Tag};

/// The prefix of references to OCI layouts, as in skopeo.
pub const LAYOUT_SCHEME: &str = "oci:";
/// The prefixes that skopeo, the kubelet and Helm put before the name of an image.
pub const IMAGE_NAME_PREFIXES: [&str; 3] = ["docker://", "docker-pullable://", "oci://"];

/// The name of an image without a prefix, and with a repository in lower case: `ghcr.io/Acme/app` is the name of an owner on
/// GitHub, but registries only accept lower case.
pub fn normalize_image_name(text: &str) -> String {
    let text = text.trim();
    // `oci://tmp/app` is a layout.
    let is_host = |name: &&str| {
        let host = name.split('/').next().unwrap_or_default();
        host.contains(['.', ':']) || host == "localhost"
    };
    let name = IMAGE_NAME_PREFIXES.iter().find_map(|scheme| text.strip_prefix(scheme));
    let text = name.filter(|name| !text.starts_with(LAYOUT_SCHEME) || is_host(name)).unwrap_or(text);

    if text.starts_with(LAYOUT_SCHEME) || ArchiveFormat::from_scheme_prefix(text).is_some() {
        return text.to_owned();
    }

    let find_tag_start = || text.rfind(':').filter(|at| text.rfind('/').is_none_or(|slash| slash < *at));
    let (repository, target) = text.split_at(text.find('@').or_else(find_tag_start).unwrap_or(text.len()));
    format!("{}{target}", repository.to_ascii_lowercase())
}

/// A collection of images.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImageStore {
    /// A repository of a registry.
    Repository(Repository),
    /// The folder of an OCI image layout (image-spec, `image-layout.md`).
    Layout(PathBuf),
}

impl From<&Repository> for ImageStore {
    fn from(repository: &Repository) -> Self {
        Self::Repository(repository.clone())
    }
}

impl From<&Self> for ImageStore {
    fn from(store: &Self) -> Self {
        store.clone()
    }
}

/// The location of one image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImageLocation {
    /// An image in a registry.
    Registry(Reference),
    /// An image in an OCI layout.
    Layout(LayoutReference),
}

impl ImageLocation {
    /// The repository or layout that contains the image.
    pub fn store(&self) -> ImageStore {
        match self {
            Self::Registry(reference) => ImageStore::Repository(reference.repository.clone()),
            Self::Layout(reference) => ImageStore::Layout(reference.path.clone()),
        }
    }

    /// Another image in the same store.
    pub fn at_digest(&self, digest: Digest) -> Self {
        match self {
            Self::Registry(reference) => Self::Registry(reference.repository.at_digest(digest)),
            Self::Layout(reference) => Self::Layout(LayoutReference {
                path: reference.path.clone(),
                entry: ImageSelector::Digest(digest),
            }),
        }
    }
}

impl FromStr for ImageLocation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.starts_with(LAYOUT_SCHEME) {
            return Ok(Self::Layout(text.parse()?));
        }

        let reference = text.parse::<Reference>();
        let is_named_like_archive = [".tar", ".tar.gz", ".tgz"].iter().any(|ending| text.ends_with(ending));
        if ArchiveFormat::from_scheme_prefix(text).is_some() || is_named_like_archive && reference.is_err() {
            return Err("an image in an archive must be pushed first, with `quorate push`; if the archive has several \
                        platforms, push each with `--platform`".to_owned());
        }
        reference.map(Self::Registry).map_err(|error| error.to_string())
    }
}

impl fmt::Display for ImageLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Registry(reference) => reference.fmt(f),
            Self::Layout(reference) => reference.fmt(f),
        }
    }
}

impl fmt::Display for ImageStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Repository(repository) => repository.fmt(f),
            Self::Layout(path) => write!(f, "{LAYOUT_SCHEME}{}", path.display()),
        }
    }
}

/// An image in a layout, written `oci:PATH`, `oci:PATH:NAME` or `oci:PATH@DIGEST`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayoutReference {
    /// The folder of the layout.
    pub path: PathBuf,
    /// The image in the layout.
    pub entry: ImageSelector,
}

/// An image in an archive, written as in skopeo: `docker-archive:PATH` or `oci-archive:PATH`. If the archive
/// has several images, a colon and a name follow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveReference {
    /// The format to read, because an archive can have both.
    pub kind: ArchiveFormat,
    /// The path of the archive.
    pub path: PathBuf,
    /// The image in the archive.
    pub entry: ImageSelector,
}

/// The formats of image archives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArchiveFormat {
    /// The format of `docker load`, with a `manifest.json`.
    Docker,
    /// An OCI image layout (image-spec, `image-layout.md`) in a tar archive.
    Layout,
}

impl ArchiveFormat {
    const ALL: [Self; 2] = [Self::Docker, Self::Layout];

    /// The prefix of references, as in skopeo.
    pub fn scheme(self) -> &'static str {
        match self {
            Self::Docker => "docker-archive:",
            Self::Layout => "oci-archive:",
        }
    }

    /// The format whose prefix `text` begins with.
    pub fn from_scheme_prefix(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| text.starts_with(kind.scheme()))
    }
}

impl FromStr for ArchiveReference {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let kind = ArchiveFormat::from_scheme_prefix(text)
            .ok_or_else(|| format!("`{text}` must begin with `docker-archive:` or `oci-archive:`"))?;
        let (path, entry) =
            split_path_and_selector(text, text.get(kind.scheme().len()..).unwrap_or_default())?;
        Ok(Self { kind, path, entry })
    }
}

impl fmt::Display for ArchiveReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.kind.scheme(), self.path.display(), self.entry)
    }
}

/// Selects an image of a layout or archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImageSelector {
    /// The only image.
    Only,
    /// The image with this tag.
    Named(Tag),
    /// The image with this digest. `index.json` need not list it.
    Digest(Digest),
    /// The image with this full name, such as `ghcr.io/acme/app:1.0`.
    Called(String),
}

impl ImageSelector {
    /// The tag in the name of the image, if it has one.
    pub fn tag(&self) -> Option<Tag> {
        match self {
            Self::Named(tag) => Some(tag.clone()),
            Self::Called(name) => name.rsplit_once(':').and_then(|(_, tag)| tag.parse().ok()),
            Self::Only | Self::Digest(_) => None,
        }
    }
}

/// Splits `rest`, the part of `text` after the prefix, into path and image. As in skopeo, the path ends at
/// the first colon, or where a digest begins.
fn split_path_and_selector(text: &str, rest: &str) -> Result<(PathBuf, ImageSelector), String> {
    let digest = rest.rsplit_once('@').filter(|(_, end)| end.starts_with("sha"));
    let (path, entry) = if let Some((path, digest)) = digest {
        let digest = digest.parse::<Digest>().map_err(|error| error.to_string())?;
        (path, ImageSelector::Digest(digest))
    } else if let Some((path, name)) = rest.split_once(':') {
        let entry = match name.parse() {
            Ok(tag) => ImageSelector::Named(tag),
            Err(_) if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic()) => {
                ImageSelector::Called(name.to_owned())
            }
            Err(error) => return Err(quorate_types::oci::reference::ReferenceError::to_string(&error)),
        };
        (path, entry)
    } else {
        (rest, ImageSelector::Only)
    };

    if path.is_empty() {
        return Err(format!("`{text}` has no path after the first colon"));
    }
    Ok((path.into(), entry))
}

impl FromStr for LayoutReference {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let rest =
            text.strip_prefix(LAYOUT_SCHEME).ok_or_else(|| format!("`{text}` must begin with `oci:`"))?;
        let (path, entry) = split_path_and_selector(text, rest)?;
        Ok(Self { path, entry })
    }
}

impl fmt::Display for ImageSelector {
    /// Formats the part after the path.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Only => Ok(()),
            Self::Named(name) => write!(f, ":{name}"),
            Self::Called(name) => write!(f, ":{name}"),
            Self::Digest(digest) => write!(f, "@{digest}"),
        }
    }
}

impl fmt::Display for LayoutReference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{LAYOUT_SCHEME}{}{}", self.path.display(), self.entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_have_the_syntax_of_skopeo() {
        let parse = |text: &str| text.parse::<LayoutReference>();
        let named = parse("oci:/tmp/a:1.0").unwrap();
        assert_eq!(
            (named.path, named.entry),
            ("/tmp/a".into(), ImageSelector::Named("1.0".parse().unwrap()))
        );
        assert_eq!(parse("oci:a").unwrap().entry, ImageSelector::Only);
        for text in ["oci:a", "oci:a:b", "oci:a:r.example/b:c", &format!("oci:a@{}", Digest::of(b""))] {
            assert_eq!(parse(text).unwrap().to_string(), text);
        }
        let called = parse("oci:job@2/out:ghcr.io/acme/app:1.0-arm64").unwrap();
        assert_eq!(called.path, PathBuf::from("job@2/out"));
        assert_eq!(called.entry, ImageSelector::Called("ghcr.io/acme/app:1.0-arm64".to_owned()));
        assert_eq!(called.entry.tag(), Some("1.0-arm64".parse().unwrap()));
        let archive: ArchiveReference = "docker-archive:out/app.tar:app:1.0".parse().unwrap();
        assert_eq!((archive.kind, archive.path.to_str()), (ArchiveFormat::Docker, Some("out/app.tar")));
        assert_eq!(archive.entry, ImageSelector::Called("app:1.0".to_owned()));
        for text in ["oci-archive:a", "docker-archive:a:b"] {
            assert_eq!(text.parse::<ArchiveReference>().unwrap().to_string(), text);
        }
        assert!("oci-archive:a".parse::<ImageLocation>().unwrap_err().contains("quorate push"));
        for bad in ["oci:", "a", "oci::b", "oci:a:", "oci:a:b c", "oci:a:b\n", "oci:a@sha256:1"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
