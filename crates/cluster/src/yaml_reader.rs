//! Reads YAML documents, and refuses those that `kubectl` would read as other objects.
//!
//! The parser follows YAML 1.2. `kubectl` follows YAML 1.1, with rules of its own for documents and merges.

use std::collections::HashMap;
use std::iter::Peekable;
use std::rc::Rc;
use std::str::MatchIndices;

use granit_parser::{Event, Options, Parser, ScalarStyle, Span, StructureStyle, Tag, options};
use quorate_types::limits::{MAX_KUBECONFIG_NODES, MAX_YAML_KEYS};

use crate::document::{
    DocumentError, DocumentNode, KubernetesObjectError, MapEntries, ScalarNode, contains_key,
    has_too_many_objects,
};
use crate::kubectl_syntax::{
    blank_separator_comments, can_word_hide_text, continues_word_with_colon, find_rest_of_tag,
};
use crate::object_fields::is_kept_in_files;

/// The deepest nesting that is read.
const MAX_DEPTH: usize = 100;

/// Characters that end a line in YAML 1.1 only.
const YAML_1_1_LINE_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];
/// The parser's anchor ID for a node without an anchor.
const NO_ANCHOR: usize = 0;

/// Passes each document of a text to `visit`, with the place of each scalar. Only one document is stored at a time.
///
/// # Errors
/// When the text cannot be read, is nested deeper than 100 levels, or `kubectl` would read other objects.
pub(super) fn visit_yaml_documents(
    text: &str,
    visit: impl FnMut(Rc<DocumentNode>) -> Result<(), KubernetesObjectError>,
) -> Result<(), KubernetesObjectError> {
    visit_yaml_with_keys(&blank_separator_comments(text), is_kept_in_files, usize::MAX, visit)
}

/// The documents of a kubeconfig, with the values of all keys.
pub(super) fn parse_kubeconfig_yaml(text: &str) -> Result<Vec<Rc<DocumentNode>>, DocumentError> {
    let mut documents = Vec::new();
    let store = |document| {
        documents.push(document);
        Ok(())
    };

    visit_yaml_with_keys(text, |_| true, MAX_KUBECONFIG_NODES, store)
        .map_err(|error| DocumentError(error.to_string()))?;
    Ok(documents)
}

fn visit_yaml_with_keys(
    text: &str,
    keeps_key: fn(&str) -> bool,
    max_nodes: usize,
    mut visit: impl FnMut(Rc<DocumentNode>) -> Result<(), KubernetesObjectError>,
) -> Result<(), KubernetesObjectError> {
    let without_bom = text.trim_start_matches('\u{feff}');
    let content = without_bom.trim_start();
    if content.starts_with('{') && !without_bom.trim_end_matches(content).is_ascii() {
        let why = "line 1: `kubectl` skips the invisible characters before `{`, but other tools do not: delete them";
        return Err(DocumentError(why.to_owned()).into());
    }

    let mut reader = YamlDocumentReader {
        text,
        keeps_key,
        max_nodes,
        nodes: 0,
        yaml_1_1_breaks: text.match_indices(YAML_1_1_LINE_BREAKS).peekable(),
        line: 0,
        open_collections: Vec::new(),
        anchors: HashMap::new(),
        ambiguity: None,
        is_first_document: true,
        finished_document: None,
    };

    let options: Options = options! { emit_comments: false, emit_anchor_events: true };
    for event in Parser::new_from_str_with_options(text, options) {
        let (event, span) = event.map_err(|error| {
            // An old line break explains the error better than what the parser found behind it.
            let line_break_check =
                reader.check_line_breaks(error.marker().byte_offset().map_or(0, |at| at + 1));
            line_break_check.err().unwrap_or_else(|| DocumentError(error.to_string()))
        })?;
        reader.handle_event(event, &span)?;
        reader.check_size()?;

        if reader.has_too_many_objects() {
            return Err(KubernetesObjectError::TooMany);
        }
        if let Some(document) = reader.finished_document.take() {
            visit(document)?;
        }
    }

    Ok(reader.check_line_breaks(text.len())?)
}

/// A list or an object that is being read.
struct OpenCollection {
    anchor: usize,
    /// Whether it is written in brackets.
    is_flow: bool,
    /// Whether it is read, or only passed.
    is_needed: bool,
    content: CollectionContent,
}

enum CollectionContent {
    List(Vec<Rc<DocumentNode>>),
    Map { entries: MapEntries, merged: MapEntries, expected: ExpectedMapItem },
}

/// What comes next in an object.
enum ExpectedMapItem {
    Key,
    /// The value of a key that is needed.
    Value(String),
    /// The value of a key that is not.
    SkippedValue,
    /// The objects that `<<` merges.
    MergeValue,
}

struct YamlDocumentReader<'a> {
    text: &'a str,
    keeps_key: fn(&str) -> bool,
    max_nodes: usize,
    /// The nodes so far. A merged object counts as the largest object.
    nodes: usize,
    yaml_1_1_breaks: Peekable<MatchIndices<'a, [char; 3]>>,
    line: usize,
    open_collections: Vec<OpenCollection>,
    anchors: HashMap<usize, Rc<DocumentNode>>,
    /// Why this document is refused if it is an object of Kubernetes.
    ambiguity: Option<DocumentError>,
    is_first_document: bool,
    finished_document: Option<Rc<DocumentNode>>,
}

impl YamlDocumentReader<'_> {
    fn handle_event(&mut self, event: Event<'_>, span: &Span) -> Result<(), DocumentError> {
        self.line = span.start.line();

        match event {
            Event::DocumentStart { .. } => {
                self.anchors.clear();
                self.check_document_start(span)?;
            }
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                let is_needed = self.is_next_node_needed(anchor_id);
                self.check_scalar(&value, style, span, is_needed)?;
                self.check_end_of_tag(span, is_needed)?;
                if is_needed {
                    self.check_tag(tag.as_deref())?;
                }

                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let is_word_in_brackets = is_plain && self.is_in_brackets() && !value.is_empty();
                // For `kubectl`, `{image:}` has the key `image:`.
                let value = if is_word_in_brackets && continues_word_with_colon(self.text_after(span)) {
                    format!("{value}:").into()
                } else {
                    value
                };
                if is_needed && is_plain && tag.is_none() && value == "<<" && self.try_begin_merge() {
                    return Ok(());
                }

                let is_null = is_plain && matches!(&*value, "" | "~" | "null" | "Null" | "NULL");
                let node = if is_null || !is_needed {
                    DocumentNode::Null
                } else {
                    let byte_range = if anchor_id == NO_ANCHOR { span.byte_range() } else { None };
                    DocumentNode::Scalar(ScalarNode { text: value.into_owned(), span: byte_range })
                };
                self.add_node(Rc::new(node), anchor_id)?;
            }
            Event::Anchor { name, .. } => self.check_anchor_name(&name)?,
            Event::Alias { anchor_id, .. } => {
                self.check_anchor_name(span.slice(self.text).unwrap_or_default().trim_start_matches('*'))?;
                let Some(node) = self.anchors.get(&anchor_id).cloned() else {
                    return Err(self.error_at_line("an alias names an object that it is a part of"));
                };
                self.add_node(node, NO_ANCHOR)?;
            }
            Event::SequenceStart { anchor_id, style, .. } => {
                self.begin_collection(anchor_id, style, CollectionContent::List(Vec::new()))?;
            }
            Event::MappingStart { anchor_id, style, .. } => {
                let map = CollectionContent::Map {
                    entries: Vec::new(),
                    merged: Vec::new(),
                    expected: ExpectedMapItem::Key,
                };
                self.begin_collection(anchor_id, style, map)?;
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.end_collection()?,
            _ => {}
        }

        Ok(())
    }

    fn check_size(&self) -> Result<(), DocumentError> {
        if self.nodes > self.max_nodes {
            return Err(self.error_at_line(&format!("it has more than {} keys and values", self.max_nodes)));
        }

        if let Some(OpenCollection { content: CollectionContent::Map { entries, merged, .. }, .. }) =
            self.open_collections.last()
            && entries.len() + merged.len() > MAX_YAML_KEYS
        {
            return Err(self.error_at_line(&format!("an object has more than {MAX_YAML_KEYS} keys")));
        }

        Ok(())
    }

    fn has_too_many_objects(&self) -> bool {
        let content = self.open_collections.last().map(|open| &open.content);
        matches!(content, Some(CollectionContent::List(list)) if has_too_many_objects(list))
    }

    fn is_in_brackets(&self) -> bool {
        self.open_collections.last().is_some_and(|open| open.is_flow)
    }

    fn text_after(&self, span: &Span) -> &str {
        span.end.byte_offset().and_then(|end| self.text.get(end..)).unwrap_or_default()
    }

    fn error_at_line(&self, reason: &str) -> DocumentError {
        DocumentError(format!("line {}: {reason}", self.line))
    }

    /// Notes a reason to refuse this document. Files that are not for Kubernetes may have it.
    fn record_ambiguity(&mut self, reason: &str) {
        let error = self.error_at_line(reason);
        self.ambiguity.get_or_insert(error);
    }

    /// Refuses an old line break before the byte `end`.
    fn check_line_breaks(&mut self, end: usize) -> Result<(), DocumentError> {
        let Some((at, found)) = self.yaml_1_1_breaks.next_if(|(at, _)| *at < end) else { return Ok(()) };

        let line = self.text.get(..at).unwrap_or_default().matches('\n').count() + 1;
        let code = found.chars().next().map_or(0, u32::from);
        Err(DocumentError(format!(
            "line {line}: `kubectl` begins a new line at the invisible character U+{code:04X}: delete it, or \
             write it as `\\u{code:04x}` in double quotes"
        )))
    }

    /// `kubectl` splits a text at lines that begin with `---`, and reads one document of each part.
    fn check_document_start(&self, span: &Span) -> Result<(), DocumentError> {
        let (before, after) = self.text.split_at(span.start.byte_offset().unwrap_or_default());
        if self.is_first_document || (before.ends_with('\n') && after.starts_with("---")) {
            return Ok(());
        }
        Err(self.error_at_line("`kubectl` ignores this document: write a line `---` above it"))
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
            while self.yaml_1_1_breaks.next_if(|(found, _)| *found < at.end).is_some() {}
        }

        let is_word_in_brackets = self.is_in_brackets() && matches!(style, ScalarStyle::Plain { .. });
        let is_key = value.starts_with('?');
        if is_word_in_brackets && ((is_needed && is_key) || can_word_hide_text(value)) {
            let mark = if is_key { "`?` as the mark of a key" } else { "`:` as the mark of a value" };
            return Err(self.error_at_line(&format!("`kubectl` reads {mark}: write the text in quotes")));
        }
        Ok(())
    }

    /// For `kubectl`, `,` and `]` do not end a tag. A lost comma only joins two entries, which matters if they are read.
    fn check_end_of_tag(&self, span: &Span, is_needed: bool) -> Result<(), DocumentError> {
        let Some(rest) = span.tag_span().and_then(|tag| find_rest_of_tag(self.text_after(&tag))) else {
            return Ok(());
        };

        let is_read = is_needed || self.open_collections.last().is_some_and(|open| open.is_needed);
        if rest == "," && !is_read {
            return Ok(());
        }
        Err(self.error_at_line(
            "`kubectl` reads `,` and `]` as a part of the tag (`!`): write a space after the tag",
        ))
    }

    /// For `kubectl`, a name ends at any other character, and text begins.
    fn check_anchor_name(&self, name: &str) -> Result<(), DocumentError> {
        if name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')) {
            return Ok(());
        }
        Err(self.error_at_line(
            "`kubectl` takes only letters, digits, `-` and `_` in the name of an anchor: rename it",
        ))
    }

    /// `kubectl` decodes text with the tag `!!binary`, and `! "<<"` is a merge for it.
    fn check_tag(&mut self, tag: Option<&Tag>) -> Result<(), DocumentError> {
        if tag.is_none_or(|tag| tag.is_yaml_core_schema_tag("str")) {
            return Ok(());
        }

        let why = "`kubectl` may read other text because of the tag (`!`): write the text without a tag";
        if self.expects_key() {
            return Err(self.error_at_line(why));
        }
        self.record_ambiguity(why);
        Ok(())
    }

    fn expects_key(&self) -> bool {
        matches!(
            self.open_collections.last(),
            Some(OpenCollection {
                content: CollectionContent::Map { expected: ExpectedMapItem::Key, .. },
                ..
            })
        )
    }

    /// Whether the next node is read. An alias can put one with an anchor anywhere.
    fn is_next_node_needed(&self, anchor: usize) -> bool {
        anchor != NO_ANCHOR
            || self.open_collections.last().is_none_or(|open| {
                open.is_needed
                    && !matches!(
                        open.content,
                        CollectionContent::Map { expected: ExpectedMapItem::SkippedValue, .. }
                    )
            })
    }

    /// Whether a plain `<<` is a key.
    fn try_begin_merge(&mut self) -> bool {
        match self.open_collections.last_mut() {
            Some(OpenCollection {
                content: CollectionContent::Map { expected: next @ ExpectedMapItem::Key, .. },
                ..
            }) => {
                *next = ExpectedMapItem::MergeValue;
                true
            }
            _ => false,
        }
    }

    fn begin_collection(
        &mut self,
        anchor: usize,
        style: StructureStyle,
        content: CollectionContent,
    ) -> Result<(), DocumentError> {
        if self.open_collections.len() >= MAX_DEPTH {
            return Err(self.error_at_line(&format!("it is nested deeper than {MAX_DEPTH} levels")));
        }

        let is_flow = matches!(style, StructureStyle::Flow);
        self.open_collections.push(OpenCollection {
            anchor,
            is_flow,
            is_needed: self.is_next_node_needed(anchor),
            content,
        });
        Ok(())
    }

    fn end_collection(&mut self) -> Result<(), DocumentError> {
        let Some(OpenCollection { anchor, content, .. }) = self.open_collections.pop() else { return Ok(()) };

        let node = match content {
            CollectionContent::List(list) => DocumentNode::List(list),
            CollectionContent::Map { entries, merged, .. } => {
                DocumentNode::Map(add_missing_entries(entries, &merged))
            }
        };
        self.add_node(Rc::new(node), anchor)
    }

    /// Puts a complete node where it belongs.
    fn add_node(&mut self, node: Rc<DocumentNode>, anchor: usize) -> Result<(), DocumentError> {
        self.nodes += 1;
        if anchor != NO_ANCHOR {
            self.anchors.insert(anchor, node.clone());
        }

        let Some(open) = self.open_collections.last_mut() else { return self.end_document(node) };
        let ambiguity = match &mut open.content {
            CollectionContent::List(list) => {
                if open.is_needed {
                    list.push(node);
                }
                None
            }
            CollectionContent::Map { entries, merged, expected } => {
                match std::mem::replace(expected, ExpectedMapItem::Key) {
                    // `kubectl` reads a JSON object, and nothing behind it.
                    ExpectedMapItem::Key
                        if open.is_needed
                            && matches!(*node, DocumentNode::Map(_) | DocumentNode::List(_)) =>
                    {
                        return Err(self
                            .error_at_line("an object or a list cannot be a key: delete the `:` behind it"));
                    }
                    ExpectedMapItem::Key => {
                        let key = node.as_text().filter(|key| open.is_needed && (self.keeps_key)(key));
                        *expected = key.map_or(ExpectedMapItem::SkippedValue, |key| {
                            ExpectedMapItem::Value(key.to_owned())
                        });
                        key.filter(|key| contains_key(entries, key))
                            .map(|key| format!("the key `{key}` appears twice in one object: delete one"))
                    }
                    ExpectedMapItem::Value(key) => {
                        entries.push((key, node));
                        None
                    }
                    ExpectedMapItem::MergeValue => {
                        let merged_maps = node.as_list().map_or(1, <[_]>::len);
                        self.nodes = self.nodes.saturating_add(merged_maps * MAX_YAML_KEYS);
                        if self.nodes > self.max_nodes {
                            return self.check_size();
                        }

                        let inherited = entries_to_merge(&node);
                        let replaced = inherited
                            .iter()
                            .find(|(key, _)| contains_key(entries, key) || contains_key(merged, key));
                        let ambiguity = replaced.map(|(key, _)| {
                            format!(
                                "for `kubectl`, but not for other tools, `<<` replaces the `{key}` above \
                                 it: write `<<` first in its object"
                            )
                        });

                        merged.extend(inherited);
                        ambiguity
                    }
                    ExpectedMapItem::SkippedValue => None,
                }
            }
        };

        if let Some(why) = ambiguity {
            self.record_ambiguity(&why);
        }
        Ok(())
    }

    /// Ends a document. Only objects of Kubernetes have to be without doubt.
    fn end_document(&mut self, document: Rc<DocumentNode>) -> Result<(), DocumentError> {
        let is_for_kubernetes = document.has_kind()
            || document.as_list().is_some_and(|items| items.iter().any(|node| node.has_kind()));
        if let Some(doubt) = self.ambiguity.take()
            && is_for_kubernetes
        {
            return Err(doubt);
        }

        self.is_first_document = false;
        self.finished_document = Some(document);
        Ok(())
    }
}

/// The entries of an object, or of several, of which the first with a key counts.
fn entries_to_merge(node: &DocumentNode) -> MapEntries {
    match node {
        DocumentNode::Map(entries) => entries.clone(),
        DocumentNode::List(items) => items.iter().fold(Vec::new(), |merged, node| match &**node {
            // More keys are refused.
            DocumentNode::Map(entries) if merged.len() <= MAX_YAML_KEYS => {
                add_missing_entries(merged, entries)
            }
            _ => merged,
        }),
        _ => Vec::new(),
    }
}

/// The entries, and those of `defaults` whose keys are not among them.
fn add_missing_entries(mut entries: MapEntries, defaults: &MapEntries) -> MapEntries {
    for (key, value) in defaults {
        if !contains_key(&entries, key) {
            entries.push((key.clone(), value.clone()));
        }
    }
    entries
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_yaml_documents(text: &str) -> Result<Vec<Rc<DocumentNode>>, KubernetesObjectError> {
        let mut documents = Vec::new();
        visit_yaml_documents(text, |document| {
            documents.push(document);
            Ok(())
        })?;
        Ok(documents)
    }

    /// The images of the first container, or why the text is refused.
    fn parse_images(container: &str) -> Result<Vec<String>, String> {
        let text =
            format!("next: &next {{image: other}}\nkind: Pod\nspec:\n  containers:\n  - {container}\n");
        let documents = parse_yaml_documents(&text).map_err(|error| error.to_string())?;
        let containers = documents[0].get("spec").get("containers");
        let images =
            containers.as_list().unwrap().iter().map(|one| one.get("image").as_text().unwrap_or_default());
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
            ("env: {?\"}\n    args: \"}\n    image: other # \"", "line 5: `kubectl` reads `?` as the mark"),
            ("env: {&a :'}", "`:` as the mark of a value"),
            ("env: {?#}", "the mark of a key"),
            ("env: {?&next a}", "the mark of a key"),
            ("env: [!a]", "a part of the tag"),
            ("env: [!a,'b, c']", "a part of the tag"),
            ("env: [&a !!str, b]", "a part of the tag"),
            ("{<<: *next, env: !a, image}", "a part of the tag"),
            ("image: &a:b app", "the name of an anchor"),
            ("{image: app, image: other}", "the key `image` appears twice"),
            ("{image: app, {image: other}: }", "cannot be a key"),
            ("image: app\n...\nkind: Pod", "line 7: `kubectl` ignores this document"),
        ] {
            let error = parse_images(container).unwrap_err();
            assert!(error.contains(why), "{container:?}: {error}");
        }
    }

    #[test]
    fn json_with_text_around_it_is_refused() {
        let pod = r#"{"kind":"Pod"}"#;
        assert_eq!(parse_yaml_documents(&format!("\u{feff} \n{pod}\n")).unwrap().len(), 1);
        for text in
            [format!("\u{a0}{pod}"), format!("\u{3000}\n{pod}"), format!("{pod}:"), format!("{pod}\n: a")]
        {
            assert!(parse_yaml_documents(&text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn text_that_kubectl_reads_as_well_is_accepted() {
        for (container, expected) in [
            ("<<: *next\n    image: app", &["app"][..]),
            ("name: a\n    <<: *next", &["other"]),
            ("<<: [{image: app}, *next]", &["app"]),
            ("<<: {name: a}\n    <<: *next", &["other"]),
            // No merge for `kubectl` either.
            ("image: app\n    \"<<\": *next", &["app"]),
            ("image: app\n    args: [\"a\u{2028}b\", \"?\"]", &["app"]),
            ("image: app\n    env: [?a, {?b: c}, {?\"d\": e}, :80, f:, !!str, g, !!str ]", &["app"]),
            ("image: app\n    command: ?\"", &["app"]),
            ("{<<: *next, image:}", &["other"]),
            ("{<<: *next, image: }", &[""]),
            ("image: !!str app\n    data: !!binary YQ==", &["app"]),
            ("image: &a-b_1 app\n  - image: *a-b_1", &["app", "app"]),
            ("image: app\n...\n---\nkind: Pod\n...\n", &["app"]),
        ] {
            assert_eq!(
                parse_images(container).as_deref(),
                Ok(&expected.iter().map(|one| (*one).to_owned()).collect::<Vec<_>>()[..]),
                "{container:?}"
            );
        }
    }

    #[test]
    fn documents_end_where_kubectl_ends_them() {
        for separator in ["---", "--- # a", "---#: a", "---\u{a0}", "--- #\rnote: |", "---\r"] {
            let text = format!("<<: {{kind: Pod}}\n{separator}\nkind: Job\n");
            let documents = parse_yaml_documents(&text).unwrap();
            let kinds: Vec<_> = documents.iter().map(|document| document.get("kind").as_text()).collect();
            assert_eq!(kinds, [Some("Pod"), Some("Job")], "{separator:?}");

            let DocumentNode::Scalar(kind) = documents[1].get("kind") else { panic!("it is text") };
            assert_eq!(&text[kind.span.clone().unwrap()], "Job");
        }

        // `kubectl` parses the first line of a document.
        let documents = parse_yaml_documents("---#: &a Pod\nkind: *a").unwrap();
        assert_eq!(documents[0].get("kind").as_text(), Some("Pod"));
    }

    #[test]
    fn files_of_other_tools_may_differ() {
        for text in ["spec: {image: a, <<: {image: b}}", "name: !Ref a", "spec: {name: b, name: c}"] {
            assert!(parse_yaml_documents(text).is_ok(), "{text}");
            assert!(parse_yaml_documents(&format!("kind: Job\n{text}")).is_err(), "{text}");
        }
    }
}
