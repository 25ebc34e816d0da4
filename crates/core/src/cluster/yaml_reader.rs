//! Reads YAML documents, and refuses those that `kubectl` would read as other objects.
//!
//! The parser follows YAML 1.2. `kubectl` follows YAML 1.1, with rules of its own for documents and merges.

use std::collections::HashMap;
use std::iter::Peekable;
use std::rc::Rc;
use std::str::MatchIndices;

use granit_parser::{Event, Options, Parser, ScalarStyle, Span, StructureStyle, Tag, options};

use super::document::{DocumentError, Entries, Node, Text, has, is_kept};

/// The deepest nesting that is read.
const MAX_DEPTH: usize = 100;

/// Characters that end a line in YAML 1.1 only.
const OLD_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// The documents in a text, with the place of each scalar.
///
/// # Errors
/// When the text cannot be read, is nested deeper than 100 levels, or `kubectl` would read other objects.
pub(super) fn documents(text: &str) -> Result<Vec<Rc<Node>>, DocumentError> {
    read_keys(text, is_kept)
}

/// Like [`documents`], with the values of the keys that `is_kept` selects.
pub(super) fn read_keys(text: &str, is_kept: fn(&str) -> bool) -> Result<Vec<Rc<Node>>, DocumentError> {
    let start = text.trim_start_matches('\u{feff}');
    let object = start.trim_start();
    if object.starts_with('{') && !start.trim_end_matches(object).is_ascii() {
        let why = "line 1: `kubectl` skips the invisible characters before `{`, but other tools do not: delete them";
        return Err(DocumentError(why.to_owned()));
    }
    let mut reader = Reader {
        text,
        is_kept,
        old_line_breaks: text.match_indices(OLD_LINE_BREAKS).peekable(),
        line: 0,
        open: Vec::new(),
        anchors: HashMap::new(),
        doubt: None,
        documents: Vec::new(),
    };
    let options: Options = options! { emit_comments: false, emit_anchor_events: true };
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = event.map_err(|error| {
            // An old line break explains the error better than what the parser found behind it.
            let before = reader.check_line_breaks(error.marker().byte_offset().map_or(0, |at| at + 1));
            before.err().unwrap_or_else(|| DocumentError(error.to_string()))
        })?;
        reader.take(event, &span)?;
    }
    reader.check_line_breaks(text.len())?;
    Ok(reader.documents)
}

/// A list or an object that is being read.
struct Open {
    anchor: usize,
    /// Whether it is written in brackets.
    is_flow: bool,
    /// Whether it is read, or only passed.
    is_needed: bool,
    of: Of,
}

enum Of {
    List(Vec<Rc<Node>>),
    Map { entries: Entries, merged: Entries, next: Next },
}

/// What comes next in an object.
enum Next {
    Key,
    /// The value of a key that is needed.
    Value(String),
    /// The value of a key that is not.
    Other,
    /// The objects that `<<` merges.
    Merge,
}

struct Reader<'a> {
    text: &'a str,
    is_kept: fn(&str) -> bool,
    old_line_breaks: Peekable<MatchIndices<'a, [char; 3]>>,
    line: usize,
    open: Vec<Open>,
    anchors: HashMap<usize, Rc<Node>>,
    /// Why this document is refused if it is an object of Kubernetes.
    doubt: Option<DocumentError>,
    documents: Vec<Rc<Node>>,
}

impl Reader<'_> {
    fn take(&mut self, event: Event<'_>, span: &Span) -> Result<(), DocumentError> {
        self.line = span.start.line();
        match event {
            Event::DocumentStart { .. } => {
                self.anchors.clear();
                self.check_start(span)?;
            }
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                let is_needed = self.is_needed(anchor_id);
                self.check_scalar(&value, style, span, is_needed)?;
                if is_needed {
                    self.check_tag(tag.as_deref())?;
                }
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                if is_needed && is_plain && tag.is_none() && value == "<<" && self.begins_merge() {
                    return Ok(());
                }
                let is_null = is_plain && matches!(&*value, "" | "~" | "null" | "Null" | "NULL");
                let node = if is_null || !is_needed {
                    Node::Nothing
                } else {
                    let at = span.byte_range().filter(|_| anchor_id == 0);
                    Node::Text(Text { text: value.into_owned(), at })
                };
                self.add(Rc::new(node), anchor_id)?;
            }
            Event::Anchor { name, .. } => self.check_anchor(&name)?,
            Event::Alias { anchor_id, .. } => {
                self.check_anchor(span.slice(self.text).unwrap_or_default().trim_start_matches('*'))?;
                let Some(node) = self.anchors.get(&anchor_id).cloned() else {
                    return Err(self.error("an alias names an object that it is a part of"));
                };
                self.add(node, 0)?;
            }
            Event::SequenceStart { anchor_id, style, .. } => {
                self.begin(anchor_id, style, Of::List(Vec::new()))?;
            }
            Event::MappingStart { anchor_id, style, .. } => {
                let map = Of::Map { entries: Vec::new(), merged: Vec::new(), next: Next::Key };
                self.begin(anchor_id, style, map)?;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                if let Some(Open { anchor, of, .. }) = self.open.pop() {
                    let node = match of {
                        Of::List(list) => Node::List(list),
                        Of::Map { entries, merged, .. } => Node::Map(with(entries, &merged)),
                    };
                    self.add(Rc::new(node), anchor)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn error(&self, why: &str) -> DocumentError {
        DocumentError(format!("line {}: {why}", self.line))
    }

    /// Notes a reason to refuse this document. Files that are not for Kubernetes may have it.
    fn doubt(&mut self, why: &str) {
        let error = self.error(why);
        self.doubt.get_or_insert(error);
    }

    /// Refuses an old line break before the byte `end`.
    fn check_line_breaks(&mut self, end: usize) -> Result<(), DocumentError> {
        let Some((at, found)) = self.old_line_breaks.next_if(|(at, _)| *at < end) else { return Ok(()) };
        let line = self.text.get(..at).unwrap_or_default().matches('\n').count() + 1;
        let code = found.chars().next().map_or(0, u32::from);
        Err(DocumentError(format!(
            "line {line}: `kubectl` begins a new line at the invisible character U+{code:04X}: delete it, or \
             write it as `\\u{code:04x}` in double quotes"
        )))
    }

    /// `kubectl` splits a text at lines that begin with `---`, and reads one document of each part.
    fn check_start(&self, span: &Span) -> Result<(), DocumentError> {
        let (before, after) = self.text.split_at(span.start.byte_offset().unwrap_or_default());
        if self.documents.is_empty() || (before.ends_with('\n') && after.starts_with("---")) {
            return Ok(());
        }
        Err(self.error("`kubectl` ignores this document: write a line `---` above it"))
    }

    fn check_scalar(
        &mut self,
        value: &str,
        style: ScalarStyle,
        span: &Span,
        is_needed: bool,
    ) -> Result<(), DocumentError> {
        if matches!(style, ScalarStyle::SingleQuoted { .. } | ScalarStyle::DoubleQuoted { .. }) {
            let at = span.byte_range().unwrap_or_default();
            self.check_line_breaks(if is_needed { at.end } else { at.start })?;
            while self.old_line_breaks.next_if(|(found, _)| *found < at.end).is_some() {}
        }
        let is_flow = self.open.last().is_some_and(|open| open.is_flow);
        if is_needed && is_flow && value.starts_with('?') && matches!(style, ScalarStyle::Plain { .. }) {
            return Err(self.error("`kubectl` reads `?` as the mark of a key: write the text in quotes"));
        }
        Ok(())
    }

    /// For `kubectl`, a name ends at any other character, and text begins.
    fn check_anchor(&self, name: &str) -> Result<(), DocumentError> {
        if name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')) {
            return Ok(());
        }
        Err(self
            .error("`kubectl` takes only letters, digits, `-` and `_` in the name of an anchor: rename it"))
    }

    /// `kubectl` decodes text with the tag `!!binary`, and `! "<<"` is a merge for it.
    fn check_tag(&mut self, tag: Option<&Tag>) -> Result<(), DocumentError> {
        if tag.is_none_or(|tag| tag.is_yaml_core_schema_tag("str")) {
            return Ok(());
        }
        let why = "`kubectl` may read other text because of the tag (`!`): write the text without a tag";
        if self.is_key() {
            return Err(self.error(why));
        }
        self.doubt(why);
        Ok(())
    }

    fn is_key(&self) -> bool {
        matches!(self.open.last(), Some(Open { of: Of::Map { next: Next::Key, .. }, .. }))
    }

    /// Whether the next node is read. An alias can put one with an anchor anywhere.
    fn is_needed(&self, anchor: usize) -> bool {
        anchor != 0
            || self
                .open
                .last()
                .is_none_or(|open| open.is_needed && !matches!(open.of, Of::Map { next: Next::Other, .. }))
    }

    /// Whether a plain `<<` is a key.
    fn begins_merge(&mut self) -> bool {
        match self.open.last_mut() {
            Some(Open { of: Of::Map { next: next @ Next::Key, .. }, .. }) => {
                *next = Next::Merge;
                true
            }
            _ => false,
        }
    }

    fn begin(&mut self, anchor: usize, style: StructureStyle, of: Of) -> Result<(), DocumentError> {
        if self.open.len() >= MAX_DEPTH {
            return Err(self.error(&format!("it is nested deeper than {MAX_DEPTH} levels")));
        }
        let is_flow = matches!(style, StructureStyle::Flow);
        self.open.push(Open { anchor, is_flow, is_needed: self.is_needed(anchor), of });
        Ok(())
    }

    /// Puts a complete node where it belongs.
    fn add(&mut self, node: Rc<Node>, anchor: usize) -> Result<(), DocumentError> {
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        let Some(open) = self.open.last_mut() else { return self.end(node) };
        let doubt = match &mut open.of {
            Of::List(list) => {
                list.push(node);
                None
            }
            Of::Map { entries, merged, next } => match std::mem::replace(next, Next::Key) {
                // `kubectl` reads a JSON object, and nothing behind it.
                Next::Key if open.is_needed && matches!(*node, Node::Map(_) | Node::List(_)) => {
                    return Err(self.error("an object or a list cannot be a key: delete the `:` behind it"));
                }
                Next::Key => {
                    let key = node.text().filter(|key| open.is_needed && (self.is_kept)(key));
                    *next = key.map_or(Next::Other, |key| Next::Value(key.to_owned()));
                    key.filter(|key| has(entries, key))
                        .map(|key| format!("the key `{key}` appears twice in one object: delete one"))
                }
                Next::Value(key) => {
                    entries.push((key, node));
                    None
                }
                Next::Merge => {
                    let more = merge(&node);
                    let replaced = more.iter().find(|(key, _)| has(entries, key) || has(merged, key));
                    let doubt = replaced.map(|(key, _)| {
                        format!(
                            "for `kubectl`, but not for other tools, `<<` replaces the `{key}` above it: write `<<` \
                             first in its object"
                        )
                    });
                    merged.extend(more);
                    doubt
                }
                Next::Other => None,
            },
        };
        if let Some(why) = doubt {
            self.doubt(&why);
        }
        Ok(())
    }

    /// Ends a document. Only objects of Kubernetes have to be without doubt.
    fn end(&mut self, document: Rc<Node>) -> Result<(), DocumentError> {
        let is_object = |node: &Node| node.has("kind");
        let is_doubted =
            is_object(&document) || document.list().is_some_and(|all| all.iter().any(|node| is_object(node)));
        if let Some(doubt) = self.doubt.take().filter(|_| is_doubted) {
            return Err(doubt);
        }
        self.documents.push(document);
        Ok(())
    }
}

/// The entries of an object, or of several, of which the first with a key counts.
fn merge(node: &Node) -> Entries {
    match node {
        Node::Map(entries) => entries.clone(),
        Node::List(all) => all.iter().fold(Vec::new(), |merged, node| match &**node {
            Node::Map(entries) => with(merged, entries),
            _ => merged,
        }),
        _ => Vec::new(),
    }
}

/// The entries, and those of `more` whose keys are not among them.
fn with(mut entries: Entries, more: &Entries) -> Entries {
    for (key, value) in more {
        if !has(&entries, key) {
            entries.push((key.clone(), value.clone()));
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The images of the first container, or why the text is refused.
    fn images(container: &str) -> Result<Vec<String>, String> {
        let text =
            format!("next: &next {{image: other}}\nkind: Pod\nspec:\n  containers:\n  - {container}\n");
        let documents = documents(&text).map_err(|error| error.to_string())?;
        let containers = documents[0].below(&["spec", "containers"]);
        let images = containers.list().unwrap().iter().map(|one| one.get("image").text().unwrap_or_default());
        Ok(images.map(str::to_owned).collect())
    }

    #[test]
    fn text_that_kubectl_reads_as_another_object_is_refused() {
        for (container, why) in [
            (
                "image: app # shop\u{2028}  - image: other",
                "line 5: `kubectl` begins a new line at the invisible character U+2028",
            ),
            ("image: app # shop\u{85}  - image: other", "U+0085"),
            ("image: app\u{2029}    name: a", "U+2029"),
            ("image: \"app\u{2028}\"", "U+2028"),
            (
                "image: app\n    <<: *next",
                "line 6: for `kubectl`, but not for other tools, `<<` replaces the `image`",
            ),
            (
                "<<: {image: app}\n    <<: *next",
                "line 6: for `kubectl`, but not for other tools, `<<` replaces the `image`",
            ),
            ("image: app\n    ! \"<<\": *next", "because of the tag"),
            (
                "image: app\n    !!binary aW1hZ2U=: other",
                "line 6: `kubectl` may read other text because of the tag",
            ),
            ("image: !!binary b3RoZXI=", "because of the tag"),
            ("{image: app, ?\"image\": other}", "the mark of a key"),
            ("image: &a:b app", "the name of an anchor"),
            ("{image: app, image: other}", "the key `image` appears twice"),
            ("{image: app, {image: other}: }", "cannot be a key"),
            ("image: app\n...\nkind: Pod", "line 7: `kubectl` ignores this document"),
        ] {
            let error = images(container).unwrap_err();
            assert!(error.contains(why), "{container:?}: {error}");
        }
    }

    #[test]
    fn json_with_text_around_it_is_refused() {
        let pod = r#"{"kind":"Pod"}"#;
        assert_eq!(documents(&format!("\u{feff} \n{pod}\n")).unwrap().len(), 1);
        for text in
            [format!("\u{a0}{pod}"), format!("\u{3000}\n{pod}"), format!("{pod}:"), format!("{pod}\n: a")]
        {
            assert!(documents(&text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn text_that_kubectl_reads_as_well_is_accepted() {
        for (container, all) in [
            ("<<: *next\n    image: app", &["app"][..]),
            ("name: a\n    <<: *next", &["other"]),
            ("<<: [{image: app}, *next]", &["app"]),
            ("<<: {name: a}\n    <<: *next", &["other"]),
            // No merge for `kubectl` either.
            ("image: app\n    \"<<\": *next", &["app"]),
            ("image: app\n    args: [\"a\u{2028}b\", \"?\"]", &["app"]),
            ("image: !!str app\n    data: !!binary YQ==", &["app"]),
            ("image: &a-b_1 app\n  - image: *a-b_1", &["app", "app"]),
            ("image: app\n...\n---\nkind: Pod\n...\n", &["app"]),
        ] {
            assert_eq!(
                images(container).as_deref(),
                Ok(&all.iter().map(|one| (*one).to_owned()).collect::<Vec<_>>()[..]),
                "{container:?}"
            );
        }
    }

    #[test]
    fn files_of_other_tools_may_differ() {
        for text in ["spec: {image: a, <<: {image: b}}", "name: !Ref a", "spec: {name: b, name: c}"] {
            assert!(documents(text).is_ok(), "{text}");
            assert!(documents(&format!("kind: Job\n{text}")).is_err(), "{text}");
        }
    }
}
