//! Documents of Kubernetes, YAML or JSON: the parts that decide which images run.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;

use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use crate::json_shape::JsonShape;
use crate::object_fields::{Field, FieldValue, is_kept_in_files};

/// The most objects in one text, and the most image references, including repetitions.
pub(super) const MAX_OBJECTS_OR_IMAGES: usize = 300_000;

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
    /// The value of `key`, if this is a map that contains it. For Kubernetes objects, use [`Field`].
    pub(super) fn find(&self, key: &str) -> Option<&Self> {
        let Self::Map(entries) = self else { return None };
        entries.iter().find(|(known, _)| known == key).map(|(_, node)| &**node)
    }

    /// Like [`Self::find`], with null for an absent key.
    pub(super) fn get(&self, key: &str) -> &Self {
        self.find(key).unwrap_or(&Self::Null)
    }

    /// Whether this is a map with the key `kind`, even with the value `null`.
    pub(super) fn has_kind(&self) -> bool {
        Field::of_object(self).has_key("kind")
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

/// Whether a list that is still being read has just exceeded the limit. A long list of other data has no limit.
pub(super) fn has_too_many_objects(list: &[Rc<DocumentNode>]) -> bool {
    list.len() > MAX_OBJECTS_OR_IMAGES
        && list.last().is_some_and(|last| last.has_kind() || Field::of_object(&**last).has_key("spec"))
}

pub(super) fn contains_key(entries: &MapEntries, key: &str) -> bool {
    entries.iter().any(|(known, _)| known == key)
}

/// A JSON document, or the place where its reader has stopped at a list that [`has_too_many_objects`].
pub(super) enum JsonDocument {
    Complete(DocumentNode),
    TooManyObjects,
}

impl<'de> Deserialize<'de> for JsonDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let is_over_limit = &Cell::new(false);
        let reader = NodeReader { is_over_limit };
        match reader.deserialize(deserializer) {
            Err(_) if is_over_limit.get() => Ok(Self::TooManyObjects),
            result => result.map(Self::Complete),
        }
    }
}

impl<'de> Deserialize<'de> for DocumentNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        NodeReader { is_over_limit: &Cell::new(false) }.deserialize(deserializer)
    }
}

#[derive(Clone, Copy)]
struct NodeReader<'a> {
    /// Whether a list has stopped the reader. An error of `serde` only has a text.
    is_over_limit: &'a Cell<bool>,
}

impl<'de> DeserializeSeed<'de> for NodeReader<'_> {
    type Value = DocumentNode;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<DocumentNode, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for NodeReader<'_> {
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
        while let Some(node) = members.next_element_seed(self)? {
            list.push(Rc::new(node));
            if has_too_many_objects(&list) {
                self.is_over_limit.set(true);
                return Err(de::Error::custom("a list with too many objects"));
            }
        }
        Ok(DocumentNode::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<DocumentNode, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = members.next_key::<String>()? {
            if is_kept_in_files(&key) {
                if contains_key(&entries, &key) {
                    return Err(de::Error::custom("a key that appears twice"));
                }
                entries.push((key, Rc::new(members.next_value_seed(self)?)));
            } else {
                members.next_value::<IgnoredAny>()?;
            }
        }
        Ok(DocumentNode::Map(entries))
    }
}

impl FieldValue for DocumentNode {
    fn select_shape(shape: JsonShape) -> Option<JsonShape> {
        shape.for_files()
    }

    fn find_child(&self, key: &str) -> Option<&Self> {
        self.find(key)
    }

    fn list_entries(&self) -> Option<impl Iterator<Item = &Self>> {
        self.as_list().map(|list| list.iter().map(AsRef::as_ref))
    }

    fn to_text(&self) -> Option<&str> {
        self.as_text()
    }
}
