//! Documents of Kubernetes, YAML or JSON: the parts that decide which images run.

use std::ops::Range;
use std::rc::Rc;

use serde::Deserialize;
use serde::de::{self, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// The most objects in one text, and the most image references, including repetitions.
pub(super) const MAX_OBJECTS_OR_IMAGES: usize = 300_000;
/// The error with which the JSON parser stops in a list that [`has_too_many_objects`].
pub(super) const TOO_MANY_OBJECTS: &str = "a list with too many objects";

/// The keys that are parsed. Skipping all other keys saves memory for large lists of Pods.
const PARSED_KEYS: [&str; 33] = [
    "apiVersion",
    "containers",
    "containerStatuses",
    "controller",
    "deletionTimestamp",
    "effect",
    "ephemeralContainers",
    "ephemeralContainerStatuses",
    "generateName",
    "hostNetwork",
    "image",
    "imageID",
    "initContainers",
    "initContainerStatuses",
    "items",
    "jobTemplate",
    "key",
    "kind",
    "labels",
    "metadata",
    "name",
    "namespace",
    "operator",
    "ownerReferences",
    "pod-template-hash",
    "reference",
    "resourceVersion",
    "spec",
    "status",
    "template",
    "tolerations",
    "uid",
    "volumes",
];

/// A part of a document.
#[derive(Debug, Clone, Default)]
pub(super) enum DocumentNode {
    /// A value that is `null`, absent or skipped.
    #[default]
    Null,
    Scalar(ScalarNode),
    List(Vec<Rc<DocumentNode>>),
    Map(MapEntries),
}

/// A scalar. Numbers and booleans are stored as text.
#[derive(Debug, Clone)]
pub(super) struct ScalarNode {
    pub(super) text: String,
    /// The byte range of the scalar, including quotes. `None` if it is unknown, or if aliases can refer to
    /// the scalar.
    pub(super) span: Option<Range<usize>>,
}

/// Why the documents in a text cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DocumentError(pub(super) String);

/// Why the objects in a text cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KubernetesObjectError {
    /// Not YAML or JSON.
    #[error(transparent)]
    Document(#[from] DocumentError),
    /// The document with this number has an object without a `kind`.
    #[error("document {0} contains an object that has no `kind`")]
    NoKind(usize),
    /// The text has too many objects or images.
    #[error("it has more than {MAX_OBJECTS_OR_IMAGES} objects or images")]
    TooMany,
}

/// The keys and values of an object.
pub(super) type MapEntries = Vec<(String, Rc<DocumentNode>)>;

impl DocumentNode {
    /// The value of `key`, or nothing.
    pub(super) fn get(&self, key: &str) -> &Self {
        match self {
            Self::Map(entries) => {
                entries.iter().find(|(known, _)| known == key).map_or(&Self::Null, |(_, node)| node)
            }
            _ => &Self::Null,
        }
    }

    /// Whether the map contains `key`, even with the value `null`.
    pub(super) fn has_key(&self, key: &str) -> bool {
        matches!(self, Self::Map(entries) if contains_key(entries, key))
    }

    /// The value below a path of keys, or nothing.
    pub(super) fn get_path(&self, path: &[&str]) -> &Self {
        path.iter().fold(self, |node, key| node.get(key))
    }

    pub(super) fn as_text(&self) -> Option<&str> {
        match self {
            Self::Scalar(text) => Some(&text.text),
            _ => None,
        }
    }

    pub(super) fn as_list(&self) -> Option<&[Rc<Self>]> {
        match self {
            Self::List(list) => Some(list),
            _ => None,
        }
    }
}

/// Whether the value of `key` is read.
pub(super) fn is_parsed_key(key: &str) -> bool {
    PARSED_KEYS.contains(&key)
}

/// Whether a list that is still being read has just exceeded the limit. A long list of other data has no limit.
pub(super) fn has_too_many_objects(list: &[Rc<DocumentNode>]) -> bool {
    list.len() > MAX_OBJECTS_OR_IMAGES
        && list.last().is_some_and(|last| last.has_key("kind") || last.has_key("spec"))
}

pub(super) fn contains_key(entries: &MapEntries, key: &str) -> bool {
    entries.iter().any(|(known, _)| known == key)
}

impl<'de> Deserialize<'de> for DocumentNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct DocumentNodeVisitor;

        impl<'de> Visitor<'de> for DocumentNodeVisitor {
            type Value = DocumentNode;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("JSON")
            }

            fn visit_unit<E>(self) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Null)
            }

            fn visit_bool<E>(self, value: bool) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Scalar(ScalarNode { text: value.to_string(), span: None }))
            }

            fn visit_i64<E>(self, value: i64) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Scalar(ScalarNode { text: value.to_string(), span: None }))
            }

            fn visit_u64<E>(self, value: u64) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Scalar(ScalarNode { text: value.to_string(), span: None }))
            }

            fn visit_f64<E>(self, value: f64) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Scalar(ScalarNode { text: value.to_string(), span: None }))
            }

            fn visit_str<E>(self, value: &str) -> Result<DocumentNode, E> {
                Ok(DocumentNode::Scalar(ScalarNode { text: value.to_owned(), span: None }))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut members: A) -> Result<DocumentNode, A::Error> {
                let mut list = Vec::new();
                while let Some(node) = members.next_element()? {
                    list.push(Rc::new(node));
                    if has_too_many_objects(&list) {
                        return Err(de::Error::custom(TOO_MANY_OBJECTS));
                    }
                }
                Ok(DocumentNode::List(list))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<DocumentNode, A::Error> {
                let mut entries = Vec::new();
                while let Some(key) = members.next_key::<String>()? {
                    if is_parsed_key(&key) {
                        if contains_key(&entries, &key) {
                            return Err(de::Error::custom("a key that appears twice"));
                        }
                        entries.push((key, Rc::new(members.next_value()?)));
                    } else {
                        members.next_value::<IgnoredAny>()?;
                    }
                }
                Ok(DocumentNode::Map(entries))
            }
        }

        deserializer.deserialize_any(DocumentNodeVisitor)
    }
}
