//! Documents of Kubernetes, YAML or JSON: the parts that decide which images run.

use std::ops::Range;
use std::rc::Rc;

use serde::Deserialize;
use serde::de::{self, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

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
pub(super) enum Node {
    /// A value that is `null`, absent or skipped.
    #[default]
    Nothing,
    Text(Text),
    List(Vec<Rc<Node>>),
    Map(Entries),
}

/// A scalar. Numbers and booleans are stored as text.
#[derive(Debug, Clone)]
pub(super) struct Text {
    pub(super) text: String,
    /// The byte range of the scalar, including quotes. `None` if it is unknown, or if aliases can refer to
    /// the scalar.
    pub(super) at: Option<Range<usize>>,
}

/// Why the documents in a text cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DocumentError(pub(super) String);

/// The keys and values of an object.
pub(super) type Entries = Vec<(String, Rc<Node>)>;

impl Node {
    /// The value of `key`, or nothing.
    pub(super) fn get(&self, key: &str) -> &Self {
        match self {
            Self::Map(entries) => {
                entries.iter().find(|(known, _)| known == key).map_or(&Self::Nothing, |(_, node)| node)
            }
            _ => &Self::Nothing,
        }
    }

    /// Whether the map contains `key`, even with the value `null`.
    pub(super) fn has(&self, key: &str) -> bool {
        matches!(self, Self::Map(entries) if has(entries, key))
    }

    /// The value below a path of keys, or nothing.
    pub(super) fn below(&self, path: &[&str]) -> &Self {
        path.iter().fold(self, |node, key| node.get(key))
    }

    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(&text.text),
            _ => None,
        }
    }

    pub(super) fn list(&self) -> Option<&[Rc<Self>]> {
        match self {
            Self::List(list) => Some(list),
            _ => None,
        }
    }
}

/// Whether the value of `key` is read.
pub(super) fn is_kept(key: &str) -> bool {
    PARSED_KEYS.contains(&key)
}

pub(super) fn has(entries: &Entries, key: &str) -> bool {
    entries.iter().any(|(known, _)| known == key)
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Any;
        impl<'de> Visitor<'de> for Any {
            type Value = Node;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("JSON")
            }

            fn visit_unit<E>(self) -> Result<Node, E> {
                Ok(Node::Nothing)
            }

            fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
                Ok(Node::Text(Text { text: value.to_string(), at: None }))
            }

            fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
                Ok(Node::Text(Text { text: value.to_string(), at: None }))
            }

            fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
                Ok(Node::Text(Text { text: value.to_string(), at: None }))
            }

            fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
                Ok(Node::Text(Text { text: value.to_string(), at: None }))
            }

            fn visit_str<E>(self, value: &str) -> Result<Node, E> {
                Ok(Node::Text(Text { text: value.to_owned(), at: None }))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut members: A) -> Result<Node, A::Error> {
                let mut list = Vec::new();
                while let Some(node) = members.next_element()? {
                    list.push(Rc::new(node));
                }
                Ok(Node::List(list))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Node, A::Error> {
                let mut entries = Vec::new();
                while let Some(key) = members.next_key::<String>()? {
                    if is_kept(&key) {
                        if has(&entries, &key) {
                            return Err(de::Error::custom("a key that appears twice"));
                        }
                        entries.push((key, Rc::new(members.next_value()?)));
                    } else {
                        members.next_value::<IgnoredAny>()?;
                    }
                }
                Ok(Node::Map(entries))
            }
        }
        deserializer.deserialize_any(Any)
    }
}
