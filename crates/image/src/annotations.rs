//! Annotations for an index and its descriptors, in the syntax of buildx.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::Platform;
use quorate_types::oci::platform::PlatformError;
use quorate_types::url_login::remove_certain_logins;

/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 100;

/// The annotations of a new index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Annotations {
    index: BTreeMap<String, String>,
    /// The keys of the index whose values have lost a login.
    edited_index_keys: BTreeSet<String>,
    /// By platform and key. Without a platform, an annotation is for every descriptor.
    descriptors: BTreeMap<(Option<Platform>, String), String>,
    /// The keys of the descriptors whose values have lost a login.
    edited_descriptor_keys: BTreeSet<(Option<Platform>, String)>,
}

/// Why a text is not an annotation for an index.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AnnotationError {
    /// The text has no `=`, or no key.
    #[error("write KEY=VALUE, `index:KEY=VALUE`, or `manifest-descriptor[os/architecture]:KEY=VALUE`")]
    Form,
    /// The text before the colon is not an annotation level.
    #[error("`{0}` is not an annotation level; for a key that contains a colon, write `index:KEY=VALUE`")]
    Level(String),
    /// The annotation level exists, but `assemble` does not support it.
    #[error("annotations of the level `{0}` are not supported: use `index` or `manifest-descriptor`")]
    OutOfReach(String),
    /// The level `index` has a platform.
    #[error("an index has no platform: write `index:KEY=VALUE`")]
    IndexPlatform,
    /// The platform is invalid.
    #[error(transparent)]
    Platform(#[from] PlatformError),
    /// The annotation is given twice.
    #[error("the annotation `{0}` is given twice")]
    Twice(String),
}

impl Annotations {
    /// Adds `KEY=VALUE` to the index, or `LEVEL[,LEVEL…]:KEY=VALUE` to the given levels. URLs in the value lose their login.
    ///
    /// # Errors
    /// See [`AnnotationError`]. Levels before the invalid one are still added.
    pub fn add(&mut self, text: &str) -> Result<(), AnnotationError> {
        let (name, value) = text.split_once('=').ok_or(AnnotationError::Form)?;
        let (levels, key) = name.split_once(':').unwrap_or(("index", name));
        if key.is_empty() {
            return Err(AnnotationError::Form);
        }

        for level in levels.split(',') {
            let (level, platform) = match level.strip_suffix(']').and_then(|level| level.split_once('[')) {
                Some((level, platform)) => (level, Some(platform.parse::<Platform>()?)),
                None => (level, None),
            };

            match (level, platform) {
                ("index", None) => self.add_to_index(key, value.to_owned())?,
                ("index", Some(_)) => return Err(AnnotationError::IndexPlatform),
                ("manifest-descriptor", platform) => self.add_to_descriptors(platform, key, value)?,
                ("manifest" | "index-descriptor", _) => {
                    return Err(AnnotationError::OutOfReach(level.to_owned()));
                }
                _ => return Err(AnnotationError::Level(level.chars().take(MAX_QUOTED_CHARS).collect())),
            }
        }

        Ok(())
    }

    /// Adds an annotation of the index. URLs in the value lose their login.
    ///
    /// # Errors
    /// [`AnnotationError::Twice`].
    #[allow(clippy::needless_pass_by_value, reason = "the signature is released")]
    pub fn add_to_index(&mut self, key: &str, value: String) -> Result<(), AnnotationError> {
        let published = remove_certain_logins(&value);
        if published != value {
            self.edited_index_keys.insert(key.to_owned());
        }
        self.index
            .insert(key.to_owned(), published)
            .map_or(Ok(()), |_| Err(AnnotationError::Twice(key.to_owned())))
    }

    fn add_to_descriptors(
        &mut self,
        platform: Option<Platform>,
        key: &str,
        value: &str,
    ) -> Result<(), AnnotationError> {
        let place = (platform, key.to_owned());
        let published = remove_certain_logins(value);
        if published != value {
            self.edited_descriptor_keys.insert(place.clone());
        }
        self.descriptors
            .insert(place, published)
            .map_or(Ok(()), |_| Err(AnnotationError::Twice(key.to_owned())))
    }

    /// Adds the annotations of `other` that are missing here.
    pub fn add_missing(&mut self, other: Self) {
        let edited = other.edited_index_keys.into_iter();
        self.edited_index_keys.extend(edited.filter(|key| !self.index.contains_key(key)));
        let edited = other.edited_descriptor_keys.into_iter();
        self.edited_descriptor_keys.extend(edited.filter(|key| !self.descriptors.contains_key(key)));

        for (key, value) in other.index {
            self.index.entry(key).or_insert(value);
        }
        for (key, value) in other.descriptors {
            self.descriptors.entry(key).or_insert(value);
        }
    }

    /// The keys of the annotations whose values have lost a login.
    pub fn list_edited_keys(&self) -> BTreeSet<&str> {
        let of_descriptors = self.edited_descriptor_keys.iter().map(|(_, key)| key);
        self.edited_index_keys.iter().chain(of_descriptors).map(String::as_str).collect()
    }

    /// The annotations of the index.
    pub fn index(&self) -> &BTreeMap<String, String> {
        &self.index
    }

    /// The annotations for the descriptor of `platform`. An annotation for this platform takes precedence
    /// over one for all platforms.
    pub fn for_descriptor(&self, platform: &Platform) -> BTreeMap<String, String> {
        let annotations_for = |wanted: Option<&Platform>| {
            self.descriptors
                .iter()
                .filter(move |((platform, _), _)| platform.as_ref() == wanted)
                .map(|((_, key), value)| (key.clone(), value.clone()))
                .collect::<Vec<_>>()
        };

        annotations_for(None).into_iter().chain(annotations_for(Some(platform))).collect()
    }

    /// The platforms that annotations name.
    pub fn platforms(&self) -> impl Iterator<Item = &Platform> {
        self.descriptors.keys().filter_map(|(platform, _)| platform.as_ref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_annotations(texts: &[&str]) -> Result<Annotations, AnnotationError> {
        let mut annotations = Annotations::default();
        texts.iter().try_for_each(|text| annotations.add(text))?;
        Ok(annotations)
    }

    fn to_map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn an_annotation_has_no_login() {
        let annotations = parse_annotations(&["source=https://ci:secret@git.example/app"]).unwrap();
        assert_eq!(annotations.index()["source"], "https://git.example/app");
    }

    #[test]
    fn only_a_published_annotation_counts_as_edited() {
        let mut mine = parse_annotations(&["a=mine", "manifest-descriptor:b=mine"]).unwrap();
        let theirs = ["a", "manifest-descriptor:b", "c", "manifest-descriptor:d"]
            .map(|name| format!("{name}=https://ci:secret@git.example"));
        mine.add_missing(parse_annotations(&theirs.each_ref().map(String::as_str)).unwrap());
        mine.add_to_index("e", "ci:secret@git.example/app".to_owned()).unwrap();

        assert_eq!(mine.list_edited_keys(), BTreeSet::from(["c", "d", "e"]));
        assert_eq!(mine.index()["e"], "git.example/app");
    }

    #[test]
    fn annotation_levels_have_the_syntax_of_buildx() {
        let annotations = parse_annotations(&[
            "a=1=1",
            "index:b:c=",
            "manifest-descriptor:d=all",
            "manifest-descriptor[linux/arm64/v8]:d=arm",
            "index,manifest-descriptor:e=both",
        ])
        .unwrap();
        assert_eq!(*annotations.index(), to_map(&[("a", "1=1"), ("b:c", ""), ("e", "both")]));
        let for_platform = |platform: &str| annotations.for_descriptor(&platform.parse().unwrap());
        assert_eq!(for_platform("linux/amd64"), to_map(&[("d", "all"), ("e", "both")]));
        assert_eq!(for_platform("linux/arm64"), to_map(&[("d", "arm"), ("e", "both")]));
        assert_eq!(annotations.platforms().count(), 1);
    }

    #[test]
    fn invalid_annotations_are_refused() {
        let error = |texts: &[&str]| parse_annotations(texts).unwrap_err();
        for text in ["", "a", "=a", "index:=a"] {
            assert_eq!(error(&[text]), AnnotationError::Form, "{text}");
        }
        assert_eq!(error(&["com:key=a"]), AnnotationError::Level("com".to_owned()));
        assert_eq!(error(&["manifest:a=b"]), AnnotationError::OutOfReach("manifest".to_owned()));
        assert_eq!(error(&["index[linux/amd64]:a=b"]), AnnotationError::IndexPlatform);
        assert!(matches!(error(&["manifest-descriptor[amd64]:a=b"]), AnnotationError::Platform(_)));
        assert_eq!(error(&["a=1", "index:a=2"]), AnnotationError::Twice("a".to_owned()));
        let twice = ["manifest-descriptor[linux/arm64]:a=1", "manifest-descriptor[linux/arm64/v8]:a=2"];
        assert_eq!(error(&twice), AnnotationError::Twice("a".to_owned()));
    }

    #[test]
    fn existing_annotations_are_kept() {
        let mut mine = parse_annotations(&["a=mine"]).unwrap();
        mine.add_missing(
            parse_annotations(&["a=theirs", "b=theirs", "manifest-descriptor:c=theirs"]).unwrap(),
        );
        assert_eq!(*mine.index(), to_map(&[("a", "mine"), ("b", "theirs")]));
        assert_eq!(mine.for_descriptor(&"linux/amd64".parse().unwrap()), to_map(&[("c", "theirs")]));
    }
}
