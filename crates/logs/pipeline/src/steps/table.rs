//! Reads typed values from TOML, and gives every error its line and key.

use super::limits::{FIELD_NAME_BYTES_MAX, ITEMS_MAX, SOURCE_BYTES_MAX};
use std::fmt::{Display, Write};
use strobe_wire::settings::nearest;
use strobe_wire::shared_sort::SharedSort;
use toml::Spanned;
use toml::de::DeValue;

/// Why a text does not define valid pipelines.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}: {key}: {why}")]
pub struct PipelineSetError {
    /// The line of the text, from 1.
    pub line: usize,
    /// The setting, such as `pipeline "web", step 2, regex`.
    pub key: String,
    /// What is wrong with it.
    pub why: String,
}

/// A value, and where it was written.
#[derive(Clone, Debug)]
pub(super) struct TomlValue<'a> {
    pub(super) text: &'a str,
    /// For messages.
    pub(super) path: String,
    /// Its key in its table.
    pub(super) key: &'a str,
    pub(super) value: &'a Spanned<DeValue<'a>>,
}

/// A table's values, in the order in which they were written.
#[derive(Debug)]
pub(super) struct TomlTable<'a> {
    pub(super) whole: TomlValue<'a>,
    pub(super) entries: Vec<TomlValue<'a>>,
}

impl<'a> TomlValue<'a> {
    pub(super) fn error(&self, why: impl Display) -> PipelineSetError {
        let line = line_at(self.text, self.value.span().start);
        PipelineSetError { line, key: self.path.clone(), why: why.to_string() }
    }

    pub(super) fn string(&self) -> Result<&'a str, PipelineSetError> {
        let text = self.value.get_ref().as_str().ok_or_else(|| self.expected("a string"))?;
        if text.len() > SOURCE_BYTES_MAX {
            let length = text.len();
            return Err(
                self.error(format!("{length} bytes are over the limit of {SOURCE_BYTES_MAX}"))
            );
        }
        Ok(text)
    }

    pub(super) fn boolean(&self) -> Result<bool, PipelineSetError> {
        self.value.get_ref().as_bool().ok_or_else(|| self.expected("true or false"))
    }

    pub(super) fn number(&self) -> Result<f64, PipelineSetError> {
        let number = match self.value.get_ref() {
            DeValue::Integer(number) if number.radix() == 10 => number.as_str().parse().ok(),
            DeValue::Float(number) => number.as_str().parse().ok(),
            _ => None,
        };
        number.filter(|number: &f64| number.is_finite()).ok_or_else(|| self.expected("a number"))
    }

    /// Returns an integer from 1 to `max`.
    pub(super) fn count(&self, max: u32) -> Result<u32, PipelineSetError> {
        let integer = self.value.get_ref().as_integer();
        let count = integer.and_then(|it| u32::from_str_radix(it.as_str(), it.radix()).ok());
        count
            .filter(|count| (1..=max).contains(count))
            .ok_or_else(|| self.error(format!("expected an integer from 1 to {max}")))
    }

    /// Returns a string, or a number or boolean as it was written.
    pub(super) fn scalar(&self) -> Result<&'a str, PipelineSetError> {
        match self.value.get_ref() {
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) => {
                Ok(self.text.get(self.value.span()).unwrap_or_default())
            }
            _ => self.string(),
        }
    }

    pub(super) fn field_name(&self) -> Result<String, PipelineSetError> {
        check_name(self.string()?).map_err(|why| self.error(why))
    }

    pub(super) fn field_names(&self) -> Result<Vec<String>, PipelineSetError> {
        self.list(ITEMS_MAX)?.iter().map(Self::field_name).collect()
    }

    /// Returns a list's items. A single value is a list of one.
    pub(super) fn list(&self, items_max: usize) -> Result<Vec<Self>, PipelineSetError> {
        let Some(items) = self.value.get_ref().as_array() else { return Ok(vec![self.clone()]) };
        if items.len() > items_max {
            let count = items.len();
            return Err(self.error(format!("{count} items are over the limit of {items_max}")));
        }
        Ok(items.iter().map(|value| Self { value, ..self.clone() }).collect())
    }

    /// Returns a table, which messages call `path`.
    pub(super) fn table(&self, path: String) -> Result<TomlTable<'a>, PipelineSetError> {
        let whole = Self { path, ..self.clone() };
        let table = self.value.get_ref().as_table().ok_or_else(|| whole.expected("a table"))?;
        if table.len() > ITEMS_MAX {
            return Err(whole.error(format!("a table can have at most {ITEMS_MAX} keys")));
        }

        let mut entries = Vec::new();
        for (key, value) in table {
            let key: &str = key.get_ref();
            let path = format!("{}, {}", whole.path, shortened(key));
            entries.push(Self { text: self.text, path, key, value });
        }
        entries.shared_sort_by_key(|entry| entry.value.span().start);
        Ok(TomlTable { whole, entries })
    }

    /// Returns the one of `words` that the value is.
    pub(super) fn word(&self, words: &[&'static str]) -> Result<&'static str, PipelineSetError> {
        let text = self.string()?;
        let word = words.iter().copied().find(|&word| word == text);
        word.ok_or_else(|| self.error(unknown("value", text, words)))
    }

    fn expected(&self, wanted: &str) -> PipelineSetError {
        let found = self.value.get_ref().type_str();
        self.error(format!("expected {wanted}, but found the type {found}"))
    }
}

impl<'a> TomlTable<'a> {
    pub(super) fn find(&self, key: &str) -> Option<&TomlValue<'a>> {
        self.entries.iter().find(|entry| entry.key == key)
    }

    pub(super) fn required(&self, key: &str) -> Result<&TomlValue<'a>, PipelineSetError> {
        self.find(key).ok_or_else(|| self.whole.error(format!("`{key}` is missing")))
    }

    pub(super) fn optional<T>(
        &self,
        key: &str,
        read: impl FnOnce(&TomlValue<'a>) -> Result<T, PipelineSetError>,
    ) -> Result<Option<T>, PipelineSetError> {
        self.find(key).map(read).transpose()
    }

    pub(super) fn check_keys(&self, known: &[&str]) -> Result<(), PipelineSetError> {
        match self.entries.iter().find(|entry| !known.contains(&entry.key)) {
            Some(entry) => Err(entry.error(unknown("key", entry.key, known))),
            None => Ok(()),
        }
    }

    /// Returns a text that is equal for tables that differ only in layout and comments.
    pub(super) fn canonical(&self) -> String {
        let mut out = String::new();
        write_canonical(self.whole.value.get_ref(), &mut out);
        out
    }
}

pub(super) fn line_at(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|&byte| byte == b'\n').count()
}

/// Returns the name if LogQL and PromQL can refer to it.
pub(super) fn check_name(name: &str) -> Result<String, String> {
    let is_valid = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        && name.bytes().next().is_some_and(|first| !first.is_ascii_digit())
        && name.len() <= FIELD_NAME_BYTES_MAX;
    if !is_valid {
        return Err(format!(
            "{:?} is not a valid name; use up to {FIELD_NAME_BYTES_MAX} letters, digits and underscores, as in \
             user_id for a parsed user.id",
            shortened(name)
        ));
    }
    Ok(name.to_owned())
}

pub(super) fn unknown(what: &str, found: &str, known: &[&str]) -> String {
    let found = shortened(found);
    match nearest(known.iter().copied(), &found) {
        Some(meant) => format!("unknown {what} {found:?}; did you mean {meant:?}?"),
        None => format!("unknown {what} {found:?}; expected one of {}", known.join(", ")),
    }
}

pub(super) fn shortened(text: &str) -> String {
    text.chars().take(SHOWN_CHARS_MAX).collect()
}

/// The parser limits how deep values are nested.
fn write_canonical(value: &DeValue<'_>, out: &mut String) {
    match value {
        DeValue::Array(items) => {
            out.push('[');
            items.iter().for_each(|item| write_canonical(item.get_ref(), out));
            out.push(']');
        }
        DeValue::Table(table) => {
            let mut entries: Vec<_> = table.iter().collect();
            entries.shared_sort_by_key(|(_, value)| value.span().start);
            out.push('{');
            for (key, value) in entries {
                let _ = write!(out, "{:?}=", key.get_ref());
                write_canonical(value.get_ref(), out);
            }
            out.push('}');
        }
        scalar => {
            let _ = write!(out, "{scalar:?},");
        }
    }
}

const SHOWN_CHARS_MAX: usize = 64;
