//! Texts in which `${name}` stands for a field, a label, the level or the line. `$${` is a literal `${`.

use super::line::{PARSE_ERROR, VisibleLabels, WorkingLine};
use super::table::check_name;
use strobe_wire::logs::ENTRY_TEXT_BYTES_MAX;

#[derive(Debug)]
pub(super) struct FieldTemplate(Vec<TemplatePart>);

#[derive(Debug)]
enum TemplatePart {
    Text(String),
    Name(String),
}

impl FieldTemplate {
    pub(super) fn parse(mut rest: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        while let Some((before, after)) = rest.split_once("${") {
            if let Some(before) = before.strip_suffix('$') {
                parts.push(TemplatePart::Text(format!("{before}${{")));
                rest = after;
                continue;
            }
            let (name, after) = after.split_once('}').ok_or("a `${` has no closing `}`")?;
            parts.push(TemplatePart::Text(before.to_owned()));
            parts.push(TemplatePart::Name(check_name(name.trim())?));
            rest = after;
        }
        parts.push(TemplatePart::Text(rest.to_owned()));
        Ok(Self(parts))
    }

    /// Fills `out`, up to one byte more than a line can have.
    pub(super) fn render(&self, line: &WorkingLine, labels: VisibleLabels<'_>, out: &mut Vec<u8>) {
        out.clear();
        for part in &self.0 {
            let bytes = match part {
                TemplatePart::Text(text) => text.as_bytes(),
                TemplatePart::Name(name) => line.value(name, labels),
            };
            let room = ENTRY_TEXT_BYTES_MAX + 1 - out.len();
            out.extend_from_slice(bytes.get(..room).unwrap_or(bytes));
        }
    }

    /// Returns whether too much is absent to replace the line: all values, or any if a step has failed.
    pub(super) fn lacks_values(&self, line: &WorkingLine, labels: VisibleLabels<'_>) -> bool {
        let mut names = self.0.iter().filter_map(|part| match part {
            TemplatePart::Name(name) => Some(name),
            TemplatePart::Text(_) => None,
        });
        let is_absent = |name: &String| line.value(name, labels).is_empty();
        names.clone().any(is_absent) && (line.field(PARSE_ERROR).is_some() || names.all(is_absent))
    }
}
