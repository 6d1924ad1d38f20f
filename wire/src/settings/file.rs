//! Flattens a TOML configuration file into keys, texts and line numbers.

use super::SettingsError;
use super::lists::pair;
use super::pasted::as_typed;
use toml::de::{DeTable, DeValue};

/// One key of a file, or one item of its list or table.
#[derive(Debug)]
pub(super) struct FileEntry {
    /// The dotted name, such as `agent.interval`.
    pub(super) name: String,
    pub(super) value: String,
    /// Counted from 1.
    pub(super) line: usize,
    /// Whether the value extends the key's list. An entry that empties the list comes before its items.
    pub(super) is_item: bool,
}

/// Parses TOML into entries. A list or table whose name satisfies `is_key` gets an entry for each item.
pub(super) fn read_entries(
    path: &str,
    text: &str,
    is_key: &dyn Fn(&str) -> bool,
) -> Result<Vec<FileEntry>, SettingsError> {
    let text = &*as_typed(text);

    // The parser reports byte offsets, but messages name lines.
    let line_starts: Vec<usize> = text.match_indices('\n').map(|(at, _)| at + 1).collect();
    let line_of = |at: usize| 1 + line_starts.partition_point(|start| *start <= at);
    let table = DeTable::parse(text).map_err(|error| SettingsError::Toml {
        path: location(path, line_of(error.span().map_or(0, |span| span.start))),
        why: error.message().to_owned(),
    })?;

    let mut entries = Vec::new();
    let mut reader = TableReader { is_key, line_of: &line_of, entries: &mut entries };
    reader.read("", table.get_ref());
    Ok(entries)
}

/// Formats a location, such as `strobe.toml, line 3`.
pub(super) fn location(path: &str, line: usize) -> String {
    format!("{path}, line {line}")
}

struct TableReader<'a> {
    is_key: &'a dyn Fn(&str) -> bool,
    line_of: &'a dyn Fn(usize) -> usize,
    entries: &'a mut Vec<FileEntry>,
}

impl TableReader<'_> {
    fn read(&mut self, prefix: &str, table: &DeTable<'_>) {
        for (key, value) in table {
            let name = match prefix {
                "" => key.get_ref().to_string(),
                prefix => format!("{prefix}.{}", key.get_ref()),
            };

            let at = key.span().start;
            match value.get_ref() {
                DeValue::Table(inner) if !(self.is_key)(&name) => self.read(&name, inner),
                DeValue::Table(inner) => {
                    self.add(&name, String::new(), at, false);
                    for (key, value) in inner {
                        let item = pair(key.get_ref(), &value_text(value.get_ref()));
                        self.add(&name, item, key.span().start, true);
                    }
                }
                DeValue::Array(items) if (self.is_key)(&name) => {
                    self.add(&name, String::new(), at, false);
                    for item in items.iter() {
                        self.add(&name, value_text(item.get_ref()), item.span().start, true);
                    }
                }
                // Under a key with a star, a list holds the words of a command or a target.
                DeValue::Array(words) if words.len() > 1 => {
                    let mut text = String::new();
                    for word in words.iter() {
                        text.push_str(if text.is_empty() { "'" } else { " '" });
                        text.push_str(&value_text(word.get_ref()).replace('\'', "'\"'\"'"));
                        text.push('\'');
                    }
                    self.add(&name, text, at, false);
                }
                value => self.add(&name, value_text(value), at, false),
            }
        }
    }

    fn add(&mut self, name: &str, value: String, at: usize, is_item: bool) {
        let line = (self.line_of)(at);
        self.entries.push(FileEntry { name: name.to_owned(), value, line, is_item });
    }
}

/// Converts a value to the text that it would have on a command line.
pub(crate) fn value_text(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => text.to_string(),
        // TOML allows other bases, but settings are parsed as decimal: `0x10` becomes 16.
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map_or_else(|_| number.to_string(), |number| number.to_string()),
        DeValue::Float(number) => number.to_string(),
        DeValue::Boolean(truth) => truth.to_string(),
        DeValue::Datetime(time) => time.to_string(),
        DeValue::Array(items) => {
            items.iter().map(|item| value_text(item.get_ref())).collect::<Vec<_>>().join(",")
        }
        DeValue::Table(_) => String::new(),
    }
}
