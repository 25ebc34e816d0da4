//! Reads a CI file as a tree of YAML nodes, each with its line.

use std::collections::HashMap;
use std::rc::Rc;

use granit_parser::{Event, Parser, ScalarStyle};

/// The deepest nesting that is read, with aliases replaced.
const MAX_DEPTH: usize = 50;
/// The largest document that is read, with aliases replaced.
const MAX_EXPANDED_BYTES: usize = 2 << 20;
/// The parser's anchor ID for a node without an anchor.
const NO_ANCHOR: usize = 0;

/// A YAML node. A missing node is an empty text, so a path of keys needs no checks.
#[derive(Debug, Clone, Default)]
pub(super) struct YamlNode {
    /// The line on which the content begins. The first line is 1.
    pub(super) line: usize,
    content: YamlContent,
    depth: usize,
    expanded_bytes: usize,
}

#[derive(Debug, Clone, Default)]
enum YamlContent {
    #[default]
    Missing,
    Text(Rc<str>),
    List(Rc<[YamlNode]>),
    /// Keys and values in turn.
    Map(Rc<[YamlNode]>),
}

impl YamlNode {
    /// Parses the last document of a file. GitLab puts the inputs of a file into a document before it.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut anchors: HashMap<usize, Self> = HashMap::new();
        // The anchor, the line and the children of each list or map that is not complete yet.
        let mut open: Vec<(usize, usize, Vec<Self>)> = Vec::new();
        let mut document = Self::default();

        for event in Parser::new_from_str(text) {
            let (event, span) = event.map_err(|error| error.to_string())?;
            let line = span.start.line();
            let (anchor, node) = match event {
                Event::Scalar { value, style, anchor_id, .. } => {
                    // The span of a block begins at its first line with text.
                    let is_block = matches!(style, ScalarStyle::Literal { .. } | ScalarStyle::Folded { .. });
                    let value = if is_block { value.trim_start_matches('\n') } else { &*value };
                    let content = YamlContent::Text(value.into());
                    (anchor_id, Self { line, content, depth: 0, expanded_bytes: value.len() + 1 })
                }
                Event::Alias { anchor_id, .. } => {
                    (NO_ANCHOR, anchors.get(&anchor_id).cloned().unwrap_or_default())
                }
                Event::SequenceStart { anchor_id, .. } | Event::MappingStart { anchor_id, .. } => {
                    open.push((anchor_id, line, Vec::new()));
                    continue;
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    let (anchor, line, children) = open.pop().unwrap_or_default();
                    let wrap = if matches!(event, Event::MappingEnd { .. }) {
                        YamlContent::Map
                    } else {
                        YamlContent::List
                    };
                    (anchor, Self::from_children(line, children, wrap)?)
                }
                _ => continue,
            };

            if anchor != NO_ANCHOR {
                anchors.insert(anchor, node.clone());
            }
            match open.last_mut() {
                Some((_, _, siblings)) => siblings.push(node),
                None if node.depth > 0 => document = node,
                None => {}
            }
        }

        Ok(document)
    }

    fn from_children(
        line: usize,
        children: Vec<Self>,
        wrap: fn(Rc<[Self]>) -> YamlContent,
    ) -> Result<Self, String> {
        let depth = children.iter().map(|child| child.depth).max().unwrap_or(0) + 1;
        let expanded_bytes =
            children.iter().fold(1, |sum: usize, child| sum.saturating_add(child.expanded_bytes));
        if depth > MAX_DEPTH || expanded_bytes > MAX_EXPANDED_BYTES {
            return Err(format!("line {line}: the content is too large or too deeply nested"));
        }

        Ok(Self { line, content: wrap(children.into()), depth, expanded_bytes })
    }

    pub(super) fn exists(&self) -> bool {
        !matches!(self.content, YamlContent::Missing)
    }

    /// The size of the node, with aliases replaced.
    pub(super) fn expanded_bytes(&self) -> usize {
        self.expanded_bytes
    }

    /// The text of a scalar. Empty for other nodes.
    pub(super) fn text(&self) -> &str {
        if let YamlContent::Text(text) = &self.content { text } else { "" }
    }

    /// The items of a list. Any other node is a list of itself.
    pub(super) fn items(&self) -> &[Self] {
        match &self.content {
            YamlContent::Missing => &[],
            YamlContent::List(items) => items,
            YamlContent::Text(_) | YamlContent::Map(_) => std::slice::from_ref(self),
        }
    }

    /// The keys and values of a map. The entries that `<<` merges come first, so a later entry has priority.
    pub(super) fn entries(&self) -> Vec<(&Self, &Self)> {
        let YamlContent::Map(children) = &self.content else { return Vec::new() };
        let pairs = children.iter().step_by(2).zip(children.iter().skip(1).step_by(2));
        let (merges, own): (Vec<_>, Vec<_>) = pairs.partition(|(key, _)| key.text() == "<<");
        let merged =
            merges.into_iter().flat_map(|(_, maps)| maps.items().iter().rev()).flat_map(Self::entries);
        merged.chain(own).collect()
    }

    /// The value of a key in a map. Of several entries with the key, the last one wins.
    pub(super) fn get(&self, key: &str) -> Self {
        let found = self.entries().into_iter().rfind(|(name, _)| name.text() == key);
        found.map_or_default(|(_, value)| value.clone())
    }

    /// All scalars in the node, including keys.
    pub(super) fn scalars(&self) -> Vec<&Self> {
        match &self.content {
            YamlContent::Missing => Vec::new(),
            YamlContent::Text(_) => vec![self],
            YamlContent::List(children) | YamlContent::Map(children) => {
                children.iter().flat_map(Self::scalars).collect()
            }
        }
    }

    /// The lines of a scalar, or of a list of scalars, with their numbers.
    pub(super) fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines =
            self.items().iter().flat_map(|item| (item.line..).zip(item.text().lines().map(str::trim)));
        lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
    }

    /// Whether a scalar in the node contains one of the parts, in any case.
    pub(super) fn mentions_any(&self, parts: &[&str]) -> bool {
        self.scalars().iter().any(|scalar| contains_any_ignoring_case(scalar.text(), parts))
    }
}

/// Whether a text contains one of the parts, which are in lower case.
pub(super) fn contains_any_ignoring_case(text: &str, parts: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    parts.iter().any(|part| text.contains(&part.to_ascii_lowercase()))
}
