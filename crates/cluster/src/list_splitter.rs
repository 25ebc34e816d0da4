//! Divides a page of a list into its items while it arrives. Tenants choose the size of their objects, so a page can be
//! much larger than the memory of the webhook.

use std::mem::take;

use serde::Deserialize;
use serde::de::Error as _;

/// An item begins inside the page and its list `items`.
const ITEM_DEPTH: usize = 2;

/// The `metadata` of a page.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "the `metadata` of a list")]
pub struct ListMetadata {
    /// The version of the whole list, from which a watch can start.
    pub resource_version: String,
    /// The token for the next page, unless this page is the last.
    #[serde(rename = "continue")]
    pub continue_token: Option<String>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `metadata` and `items`")]
struct PageWithoutItems {
    metadata: ListMetadata,
    items: Option<Vec<()>>,
}

#[derive(Default, Clone, Copy)]
enum TextPosition {
    #[default]
    OutsideString,
    InString,
    AfterBackslash,
}

/// Finds the ends of the items. It leaves all other syntax to the parsers of the items and of the remaining page.
#[derive(Default)]
pub struct ListSplitter {
    /// The page so far, with `null` for each item.
    page: Vec<u8>,
    /// The beginning of the current item. Empty between items.
    item: Vec<u8>,
    item_count: usize,
    depth: usize,
    /// Whether the current field of the page is a list.
    is_in_list: bool,
    position: TextPosition,
}

impl ListSplitter {
    /// Adds the next bytes of the page, and returns the items that end in them.
    pub fn push(&mut self, bytes: &[u8]) -> Vec<Vec<u8>> {
        let mut items = Vec::new();
        for &byte in bytes {
            let is_syntax = self.advance_position(byte);
            let begins_item = is_syntax && byte == b'{' && self.depth == ITEM_DEPTH && self.is_in_list;
            if begins_item || !self.item.is_empty() {
                self.item.push(byte);
            } else {
                self.page.push(byte);
            }

            match byte {
                b'{' | b'[' if is_syntax => {
                    self.depth += 1;
                    if self.depth == ITEM_DEPTH {
                        self.is_in_list = byte == b'[';
                    }
                }
                b'}' | b']' if is_syntax => {
                    self.depth = self.depth.saturating_sub(1);
                    if self.depth == ITEM_DEPTH && !self.item.is_empty() {
                        items.push(take(&mut self.item));
                        self.page.extend_from_slice(b"null");
                    }
                }
                _ => {}
            }
        }

        self.item_count += items.len();
        items
    }

    /// Returns whether `byte` is outside of a string.
    fn advance_position(&mut self, byte: u8) -> bool {
        use TextPosition::{AfterBackslash, InString, OutsideString};

        self.position = match (self.position, byte) {
            (InString, b'\\') => AfterBackslash,
            (OutsideString, b'"') | (AfterBackslash, _) => InString,
            (InString, b'"') => OutsideString,
            (position, _) => position,
        };
        matches!(self.position, OutsideString)
    }

    pub fn held_bytes(&self) -> usize {
        self.page.len() + self.item.len()
    }

    /// Ends the page.
    ///
    /// # Errors
    /// If the page is incomplete, or if its `items` are not the returned items.
    pub fn finish(self) -> Result<ListMetadata, serde_json::Error> {
        let PageWithoutItems { metadata, items } = serde_json::from_slice(&self.page)?;
        if items.unwrap_or_default().len() != self.item_count {
            return Err(serde_json::Error::custom("`items` is not the only list of objects"));
        }

        let continue_token = metadata.continue_token.filter(|token| !token.is_empty());
        Ok(ListMetadata { continue_token, ..metadata })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;
    use crate::json_shape::tests::any_json;

    fn split(page: &[u8], chunk_bytes: usize) -> Option<(Vec<Value>, Option<String>)> {
        let mut splitter = ListSplitter::default();
        let items: Vec<_> = page.chunks(chunk_bytes).flat_map(|chunk| splitter.push(chunk)).collect();
        let items = items.iter().map(|item| serde_json::from_slice(item).ok()).collect::<Option<_>>()?;
        Some((items, splitter.finish().ok()?.continue_token))
    }

    #[test]
    fn only_a_list_of_objects_is_a_page() {
        let split_with = |rest: &str| {
            split(format!(r#"{{"metadata":{{"resourceVersion":"1","continue":""}}{rest}}}"#).as_bytes(), 1)
        };
        for empty in ["", r#","items":null"#, r#","items":[]"#] {
            assert_eq!(split_with(empty), Some((Vec::new(), None)), "{empty}");
        }
        for wrong in ["[null]", "[1]", "[[{}]]", "[{}{}]", "{}", r#"[],"other":[{}]"#] {
            assert_eq!(split_with(&format!(r#","items":{wrong}"#)), None, "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn a_page_has_the_same_items_in_any_chunks_and_none_if_it_is_cut(
            values in proptest::collection::vec(any_json(), 0..4),
            chunk_bytes in 1..40_usize,
            cut in any::<prop::sample::Index>(),
        ) {
            let items: Vec<Value> = values.iter().map(|value| json!({ "spec": value })).collect();
            let metadata = json!({ "resourceVersion": "1", "continue": "[{", "other": { "a": values } });
            let page = json!({ "metadata": metadata, "items": items });

            for text in [page.to_string(), format!("{page:#}")] {
                let expected = Some((items.clone(), Some("[{".to_owned())));
                prop_assert_eq!(split(text.as_bytes(), chunk_bytes), expected);
                prop_assert_eq!(split(&text.as_bytes()[..cut.index(text.len())], chunk_bytes), None);
            }
        }
    }
}
