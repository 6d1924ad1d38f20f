//! Flattens a TOML configuration file into keys, texts and line numbers.

use super::SettingsError;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// One key of a file.
#[derive(Debug)]
pub(super) struct FileEntry {
    /// The dotted name, such as `agent.interval`.
    pub(super) name: String,
    pub(super) value: String,
    /// Counted from 1.
    pub(super) line: usize,
}

/// Parses TOML into entries. A table whose name satisfies `is_key` becomes one entry, `name=value,…`.
pub(super) fn read_entries(
    path: &str,
    text: &str,
    is_key: &dyn Fn(&str) -> bool,
) -> Result<Vec<FileEntry>, SettingsError> {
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

/// Formats a table as one text, such as `site=berlin,rack=7`.
pub(crate) fn pairs_of(table: &DeTable<'_>) -> String {
    let pair = |(name, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
        let name: &std::borrow::Cow<'_, str> = name.get_ref();
        format!("{name}={}", value_text(value.get_ref()))
    };
    table.iter().map(pair).collect::<Vec<_>>().join(",")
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

            let value = match value.get_ref() {
                DeValue::Table(inner) if (self.is_key)(&name) => pairs_of(inner),
                DeValue::Table(inner) => {
                    self.read(&name, inner);
                    continue;
                }
                value => value_text(value),
            };

            let line = (self.line_of)(key.span().start);
            self.entries.push(FileEntry { name, value, line });
        }
    }
}

/// Converts a value to the text that it would have on a command line.
fn value_text(value: &DeValue<'_>) -> String {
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
