//! A node of a YAML document, and its conversions to typed values.

use super::problem::{FileProblem, suggestion};
use crate::duration;
use crate::labels::LabelSet;
use serde_json::Value;
use std::fmt;
use std::sync::Arc;

/// A value and its place. Clones share their content, so an alias costs no memory.
#[derive(Clone)]
pub struct YamlNode {
    pub(super) file: Arc<str>,
    pub(super) line: usize,
    pub(super) column: usize,
    pub(super) content: NodeContent,
}

#[derive(Clone)]
pub(super) enum NodeContent {
    Null,
    /// Only a plain scalar, one without quotes, can be a number or a truth value in JSON.
    Scalar {
        text: Arc<str>,
        is_plain: bool,
    },
    List(Arc<[YamlNode]>),
    Map(Arc<[YamlEntry]>),
}

/// One `key: value` of a map.
#[derive(Clone, Debug)]
pub struct YamlEntry {
    pub key: YamlNode,
    pub value: YamlNode,
}

impl YamlEntry {
    pub fn name(&self) -> &str {
        self.key.text().unwrap_or_default()
    }
}

impl YamlNode {
    pub fn line(&self) -> usize {
        self.line
    }

    pub fn column(&self) -> usize {
        self.column
    }

    /// Returns an error or a warning that points at this node.
    pub fn problem(&self, message: impl Into<String>) -> FileProblem {
        FileProblem {
            line: self.line(),
            column: self.column(),
            ..FileProblem::new(&self.file, message)
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self.content, NodeContent::Null)
    }

    pub fn is_list(&self) -> bool {
        matches!(self.content, NodeContent::List(_))
    }

    pub fn is_map(&self) -> bool {
        matches!(self.content, NodeContent::Map(_))
    }

    /// Returns any scalar as it is written. Null is the empty text.
    pub fn text(&self) -> Result<&str, FileProblem> {
        match &self.content {
            NodeContent::Null => Ok(""),
            NodeContent::Scalar { text, .. } => Ok(text),
            NodeContent::List(_) => Err(self.problem("expected a single value, found a list")),
            NodeContent::Map(_) => Err(self.problem(
                "expected text, found a map; put quotes around text that begins with `{` or contains `: `",
            )),
        }
    }

    pub fn string(&self) -> Result<String, FileProblem> {
        self.text().map(str::to_owned)
    }

    pub fn boolean(&self) -> Result<bool, FileProblem> {
        // Alertmanager reads YAML 1.1, which has all these spellings.
        match self.text()?.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(self.problem("expected true or false")),
        }
    }

    pub fn integer(&self) -> Result<i64, FileProblem> {
        // YAML 1.1 allows underscores between digits, and Rust's parser does not.
        self.text()?.replace('_', "").parse().map_err(|_| self.problem("expected an integer"))
    }

    pub fn number(&self) -> Result<f64, FileProblem> {
        // YAML writes infinity as `.inf`.
        let text = self.text()?.to_ascii_lowercase().replace('_', "");
        let text = text.replace(".inf", "inf").replace(".nan", "nan");
        text.parse().map_err(|_| self.problem("expected a number such as 90 or 0.5"))
    }

    pub fn duration_ms(&self) -> Result<i64, FileProblem> {
        duration::parse_ms(self.text()?).map_err(|why| self.problem(why))
    }

    pub fn texts(&self) -> Result<Vec<String>, FileProblem> {
        self.items()?.iter().map(Self::string).collect()
    }

    /// Reads a map of texts. Empty values are kept.
    pub fn labels(&self) -> Result<LabelSet, FileProblem> {
        self.entries()?.iter().map(|entry| Ok((entry.name(), entry.value.text()?))).collect()
    }

    /// Returns the items of a list. Null is the empty list.
    pub fn items(&self) -> Result<&[Self], FileProblem> {
        match &self.content {
            NodeContent::Null => Ok(&[]),
            NodeContent::List(items) => Ok(items),
            _ => Err(self.problem("expected a list; write [a, b], or begin each item with `- `")),
        }
    }

    /// Returns the entries of a map. Null is the empty map.
    pub fn entries(&self) -> Result<&[YamlEntry], FileProblem> {
        match &self.content {
            NodeContent::Null => Ok(&[]),
            NodeContent::Map(entries) => Ok(entries),
            _ if self.is_list() => Err(self.problem("expected `key: value` lines, found a list")),
            _ => Err(self.problem("expected `key: value` lines, found text")),
        }
    }

    /// Returns the value of a key, unless it is absent or null.
    pub fn field(&self, key: &str) -> Option<&Self> {
        let entry = self.entries().ok()?.iter().find(|entry| entry.name() == key)?;
        Some(&entry.value).filter(|value| !value.is_null())
    }

    pub fn required(&self, key: &str) -> Result<&Self, FileProblem> {
        // A node that is not a map is reported as such, rather than as lacking the key.
        self.entries()?;
        self.field(key).ok_or_else(|| self.problem(format!("`{key}` is missing")))
    }

    pub fn optional<'a, T>(
        &'a self,
        key: &str,
        read: impl FnOnce(&'a Self) -> Result<T, FileProblem>,
    ) -> Result<Option<T>, FileProblem> {
        self.field(key).map(read).transpose()
    }

    /// Returns the items under a key, or none if the key is absent.
    pub fn list(&self, key: &str) -> Result<&[Self], FileProblem> {
        self.field(key).map_or(Ok(&[]), Self::items)
    }

    /// Refuses a key that is not in `known`. `what` names this map, as in "a route".
    pub fn check_keys(&self, what: &str, known: &[&str]) -> Result<(), FileProblem> {
        let Some(entry) = self.entries()?.iter().find(|entry| !known.contains(&entry.name()))
        else {
            return Ok(());
        };

        // In `{password:secret}` the missing space makes the secret a part of the key.
        if let Some((name, _)) = entry.name().split_once(':') {
            return Err(entry.key.problem(format!("put a space after `{name:.100}:`")));
        }

        let mut advice = suggestion(entry.name(), known.iter().copied());
        if advice.is_empty() {
            advice = format!("; valid keys are {}", known.join(", "));
        }
        Err(entry.key.problem(format!("unknown key `{:.100}` in {what}{advice}", entry.name())))
    }

    /// Returns a copy of a map without its other keys.
    pub(crate) fn with_only(&self, keys: &[&str]) -> Result<Self, FileProblem> {
        let entries = self.entries()?.iter().filter(|entry| keys.contains(&entry.name()));
        Ok(Self { content: NodeContent::Map(entries.cloned().collect()), ..self.clone() })
    }

    pub fn to_json(&self) -> Value {
        match &self.content {
            NodeContent::Null => Value::Null,
            NodeContent::Scalar { text, is_plain } => {
                let typed = is_plain.then(|| serde_json::from_str::<Value>(text).ok()).flatten();
                typed.unwrap_or_else(|| Value::from(&**text))
            }
            NodeContent::List(items) => items.iter().map(Self::to_json).collect(),
            NodeContent::Map(entries) => {
                entries.iter().map(|entry| (entry.name(), entry.value.to_json())).collect()
            }
        }
    }
}

impl fmt::Debug for YamlNode {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The content may be a secret.
        write!(out, "YamlNode({}:{}:{})", self.file, self.line, self.column)
    }
}
