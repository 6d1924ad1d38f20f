//! Builds the tree from the events of the YAML parser, resolving aliases and `<<`.
//!
//! Size and depth are counted as if each alias were written out, since that is what readers walk.

use super::node::{NodeContent, YamlEntry, YamlNode};
use super::problem::FileProblem;
use serde_saphyr::granit_parser::{Event, Marker, Options, Parser, ScalarKind};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use strobe_wire::text_file;

#[derive(Default)]
struct TreeBuilder {
    open: Vec<OpenCollection>,
    anchors: BTreeMap<usize, MeasuredNode>,
    expanded_bytes: usize,
    root: Option<YamlNode>,
}

/// A list or a map whose end has not come yet. A map's children are keys and values in turn.
struct OpenCollection {
    start: MeasuredNode,
    anchor_id: usize,
    children: Vec<YamlNode>,
}

#[derive(Clone)]
struct MeasuredNode {
    node: YamlNode,
    bytes: usize,
    depth: usize,
}

/// Parses a file of one document, in any encoding that editors save. An empty file is null.
pub fn parse(file: &str, bytes: &[u8]) -> Result<YamlNode, FileProblem> {
    if FILE_BYTES_MAX < bytes.len() {
        let message = format!("the file is larger than {} MiB; split it", FILE_BYTES_MAX >> 20);
        return Err(FileProblem::new(file, message));
    }
    let text = text_file::decode(bytes).map_err(|why| FileProblem::new(file, why.to_string()))?;

    let empty = YamlNode { file: file.into(), line: 1, column: 1, content: NodeContent::Null };
    // The parser counts columns from 0, and editors from 1.
    let place = |at: &Marker| YamlNode { line: at.line(), column: at.col() + 1, ..empty.clone() };

    // Go's parser is a port of libyaml, and a template must end in the same bytes here and there.
    let mut options = Options::default();
    options.block_scalar_eof_without_line_feed = true;
    options.emit_comments = false;

    let mut builder = TreeBuilder::default();
    for event in Parser::new_from_str_with_options(&text, options) {
        let (event, span) = event.map_err(|error| {
            place(error.marker()).problem(format!("invalid YAML: {}", error.info()))
        })?;
        builder.on_event(&event, place(&span.start))?;
    }
    Ok(builder.root.unwrap_or(empty))
}

impl TreeBuilder {
    fn on_event(&mut self, event: &Event<'_>, mut node: YamlNode) -> Result<(), FileProblem> {
        match event {
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                // A tag, as in `!!str null`, has the effect of quotes.
                let is_plain = style.kind() == ScalarKind::Plain && tag.is_none();
                if !(is_plain && matches!(&**value, "" | "~" | "null" | "Null" | "NULL")) {
                    node.content = NodeContent::Scalar { text: Arc::from(&**value), is_plain };
                }

                let scalar = MeasuredNode { node, bytes: NODE_BYTES + value.len(), depth: 0 };
                self.charge(&scalar, &scalar.node)?;
                self.attach(scalar, *anchor_id)
            }
            Event::Alias { anchor_id, .. } => {
                // An anchor is noted only at the end of its node, so one that is missing is still open.
                let target = self.anchors.get(anchor_id).cloned();
                let target = target
                    .ok_or_else(|| node.problem("an alias cannot be used inside its own anchor"))?;
                // Aliases of aliases can make a small file huge, so each counts with its full size.
                self.charge(&target, &node)?;
                self.attach(target, NO_ANCHOR)
            }
            Event::SequenceStart { anchor_id, .. } | Event::MappingStart { anchor_id, .. } => {
                let start = MeasuredNode { node, bytes: NODE_BYTES, depth: 1 };
                self.charge(&start, &start.node)?;
                self.open.push(OpenCollection {
                    start,
                    anchor_id: *anchor_id,
                    children: Vec::new(),
                });
                Ok(())
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let Some(OpenCollection { mut start, anchor_id, children }) = self.open.pop()
                else {
                    return Ok(());
                };
                start.node.content = match event {
                    Event::SequenceEnd { .. } => NodeContent::List(children.into()),
                    _ => NodeContent::Map(map_entries(&children)?.into()),
                };
                self.attach(start, anchor_id)
            }
            _ => Ok(()),
        }
    }

    fn charge(&mut self, added: &MeasuredNode, place: &YamlNode) -> Result<(), FileProblem> {
        self.expanded_bytes += added.bytes;
        if EXPANDED_BYTES_MAX < self.expanded_bytes {
            return Err(
                place.problem("the file has too many values after expanding aliases; split it")
            );
        }
        if DEPTH_MAX < self.open.len() + added.depth {
            return Err(
                place.problem(format!("lists and maps are nested more than {DEPTH_MAX} deep"))
            );
        }
        Ok(())
    }

    fn attach(&mut self, child: MeasuredNode, anchor_id: usize) -> Result<(), FileProblem> {
        if anchor_id != NO_ANCHOR {
            self.anchors.insert(anchor_id, child.clone());
        }

        match self.open.last_mut() {
            Some(parent) => {
                // An alias of the parent has to be charged for everything inside it.
                parent.start.bytes += child.bytes;
                parent.start.depth = parent.start.depth.max(child.depth + 1);
                parent.children.push(child.node);
            }
            // Generated files often have a `---` with nothing behind it.
            None if child.node.is_null() => {}
            None if self.root.is_none() => self.root = Some(child.node),
            None => {
                return Err(child
                    .node
                    .problem("a second YAML document begins here; move it to a separate file"));
            }
        }
        Ok(())
    }
}

fn map_entries(children: &[YamlNode]) -> Result<Vec<YamlEntry>, FileProblem> {
    let mut entries = Vec::with_capacity(children.len() / 2);
    let mut lines = BTreeMap::new();
    let mut merged = Vec::new();
    for [key, value] in children.as_chunks::<2>().0 {
        // YAML reads an unquoted `{{ $value }}` as a map whose key is a map.
        let name =
            key.text().map_err(|_| key.problem("put quotes around text that begins with `{{`"))?;
        if name == "<<" {
            merged.extend(if value.is_map() {
                std::slice::from_ref(value)
            } else {
                value.items()?
            });
        } else if let Some(line) = lines.insert(name, key.line) {
            return Err(key.problem(format!("`{name:.100}` is already set on line {line}")));
        } else {
            entries.push(YamlEntry { key: key.clone(), value: value.clone() });
        }
    }

    // The map's own keys win over merged ones, and an earlier merged map wins over a later one.
    for source in merged {
        for entry in source.entries()? {
            if let Entry::Vacant(line) = lines.entry(entry.name()) {
                line.insert(entry.key.line);
                entries.push(entry.clone());
            }
        }
    }
    Ok(entries)
}

const NO_ANCHOR: usize = 0;
const FILE_BYTES_MAX: usize = 32 << 20;
/// About what a node takes in memory, without its text.
const NODE_BYTES: usize = 64;
const EXPANDED_BYTES_MAX: usize = 256 << 20;
/// Readers recurse. A level of routes takes two levels of YAML.
const DEPTH_MAX: usize = 100;
