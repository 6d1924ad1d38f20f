//! Removes secrets from a line's text, its fields and its stream's labels.
//!
//! A pattern may need context that only the text has (`password=x`), or text that only a field has (after escapes
//! are decoded). So what is found in one is also removed from the other: by the field's origin where it has one,
//! and else by searching for the secret itself.

mod cut;
mod escapes;
mod json_strings;
mod keyed;
mod rules;

use super::expression::RegexCompiler;
use super::limits::{ITEMS_MAX, REPLACEMENT_BYTES_MAX};
use super::line::{LineField, OUTPUTS, PARSE_ERROR, WorkingLine, append_name};
use super::table::{PipelineSetError, TomlTable, TomlValue};
use memchr::memmem;
use rules::{SecretRule, merge};
use std::ops::Range;
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::logs::{ENTRY_TEXT_BYTES_MAX, LogLabel};
use strobe_wire::shared_sort::SharedSort;

#[derive(Debug)]
pub(super) struct Redactor {
    rules: Vec<SecretRule>,
    replacement: Option<String>,
    covers_labels: bool,
}

/// One rule's work on one line. Nothing is allocated unless there is a secret.
#[derive(Debug)]
struct RedactionPass<'a> {
    rule: &'a SecretRule,
    replacement: &'a str,
    /// In the text.
    hits: Vec<Range<usize>>,
    secrets: Vec<Vec<u8>>,
}

impl Redactor {
    /// Reads a step whose kind is `redact`, `redact_fields` or `redact_regex`.
    pub(super) fn read(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let items = main.list(ITEMS_MAX)?;
        if items.is_empty() {
            return Err(main.error("the list is empty, so nothing would be redacted"));
        }
        let mut rules = match main.key {
            "redact_fields" => vec![SecretRule::Fields(main.field_names()?)],
            _ => items.iter().map(|it| SecretRule::read(it, regexes)).collect::<Result<_, _>>()?,
        };
        // The end of a password in a URL looks like a mail address, and without that the rest is not found.
        rules.shared_sort_by_key(|rule| !matches!(rule, SecretRule::Tokens(_)));

        let replacement = step.optional("with", |with| match with.string()? {
            text if text.len() <= REPLACEMENT_BYTES_MAX => Ok(text.to_owned()),
            _ => Err(with.error(format!("it can have at most {REPLACEMENT_BYTES_MAX} bytes"))),
        })?;
        let covers_labels = step.optional("labels", TomlValue::boolean)?.unwrap_or(true);
        Ok(Self { rules, replacement, covers_labels })
    }

    /// Returns whether the line had a secret.
    pub(super) fn apply(&self, line: &mut WorkingLine) -> bool {
        let mut has_secret = false;
        for rule in &self.rules {
            let replacement = self.replacement_for(rule);
            let mut pass =
                RedactionPass { rule, replacement, hits: Vec::new(), secrets: Vec::new() };
            pass.find_secrets(line);
            if !pass.secrets.is_empty() {
                pass.redact_fields(line);
                pass.redact_text(line);
                has_secret = true;
            }
        }
        has_secret
    }

    pub(super) fn apply_to_labels(&self, labels: &mut [LogLabel]) {
        for label in labels.iter_mut().filter(|_| self.covers_labels) {
            for rule in &self.rules {
                let hits = rule.find_in_value(&label.name, &label.value);
                replace_in_value(&mut label.value, &hits, self.replacement_for(rule));
                label.value.truncate(label.value.floor_char_boundary(LABEL_VALUE_BYTES_MAX));
            }
        }
    }

    fn replacement_for<'a>(&'a self, rule: &SecretRule) -> &'a str {
        self.replacement.as_deref().unwrap_or_else(|| rule.default_replacement())
    }
}

impl RedactionPass<'_> {
    /// Finds the text's secrets, and adds the places in it of those that only a field shows.
    fn find_secrets(&mut self, line: &WorkingLine) {
        let mut own_hits = self.rule.find(&line.text);
        if line.is_cut {
            own_hits.extend(cut::find_cut_secret(self.rule, &line.text));
            merge(&mut own_hits);
        }
        remember(&mut self.secrets, &line.text, &own_hits);

        let mut without_origin = Vec::new();
        for field in line.fields.iter().chain(&line.series_values).filter(|it| !is_own(it)) {
            let found = self.rule.find_in_field(field);
            if found.is_empty() {
                continue;
            }
            remember(&mut self.secrets, field.value.as_bytes(), &found);

            if let Some(Range { start, .. }) = field.verbatim_origin(&line.text) {
                self.hits.extend(found.iter().map(|hit| start + hit.start..start + hit.end));
            } else if let Some(origin) = &field.origin {
                let is_hidden_by_escapes = overlapping(&own_hits, origin).len() < found.len();
                if is_hidden_by_escapes || self.rule.covers_name(field.name.as_bytes()) {
                    self.hits.push(origin.clone());
                }
            } else {
                remember(&mut without_origin, field.value.as_bytes(), &found);
            }
        }

        find_copies(&without_origin, &line.text, &mut self.hits);
        self.hits.extend(own_hits);
        merge(&mut self.hits);
    }

    fn redact_fields(&self, line: &mut WorkingLine) {
        let fields = line.fields.iter_mut().chain(&mut line.series_values);
        for field in fields.filter(|field| !is_own(field)) {
            let in_text = field.origin.as_ref().map_or(&[][..], |it| overlapping(&self.hits, it));
            let mut hits = self.rule.find_in_field(field);
            match field.verbatim_origin(&line.text) {
                Some(Range { start, end }) => hits.extend(
                    in_text.iter().map(|it| it.start.max(start) - start..it.end.min(end) - start),
                ),
                None => find_copies(&self.secrets, field.value.as_bytes(), &mut hits),
            }
            merge(&mut hits);

            // Where a secret cannot be located, all of the value goes.
            let is_unsearched = field.origin.is_none() && self.secrets.len() >= SECRETS_MAX;
            if hits.len() < in_text.len() || is_unsearched {
                hits = std::iter::once(0..field.value.len()).collect();
            }
            line.has_changed_fields |= !hits.is_empty();
            replace_in_value(&mut field.value, &hits, self.replacement);
        }

        // A JSON object may have addresses as its keys.
        for secret in self.secrets.iter().filter(|secret| secret.len() >= NAME_SECRET_BYTES_MIN) {
            let mut as_name = String::new();
            append_name(secret, &mut as_name);
            let is_secret = |name: &str| name.contains(as_name.trim_start_matches('_'));
            if as_name.bytes().filter(u8::is_ascii_alphanumeric).count() > secret.len() / 2 {
                line.remove_where(is_secret);
            }
        }
    }

    fn redact_text(&self, line: &mut WorkingLine) {
        let mut text = Vec::with_capacity(line.text.len());
        let mut replaced = Vec::with_capacity(self.hits.len());
        let mut done = 0;
        for hit in &self.hits {
            text.extend_from_slice(line.text.get(done..hit.start).unwrap_or_default());
            let start = text.len();
            let secret = line.text.get(hit.clone()).unwrap_or_default();
            if line.keeps_length {
                text.extend(secret.iter().map(|&byte| if byte == b'\n' { byte } else { b'*' }));
            } else if text.len() <= ENTRY_TEXT_BYTES_MAX {
                let quote = if is_bare_json_value(&line.text, hit) { "\"" } else { "" };
                text.extend([quote, self.replacement, quote].into_iter().flat_map(str::bytes));
            }
            replaced.push(start..text.len());
            done = hit.end;
        }
        text.extend_from_slice(line.text.get(done..).unwrap_or_default());
        line.swap_text(&mut text);

        let length = line.text.len();
        for field in line.fields.iter_mut().chain(&mut line.series_values) {
            let moved = field.origin.take().map(|origin| self.move_origin(&origin, &replaced));
            field.origin = moved.filter(|origin| !origin.is_empty() && origin.end <= length);
        }
    }

    /// Returns where a part of the old text is in the new one, in which the hits became `replaced`.
    fn move_origin(&self, origin: &Range<usize>, replaced: &[Range<usize>]) -> Range<usize> {
        let after = |count: usize, offset: usize| {
            let last = count.checked_sub(1);
            let pair = last.and_then(|last| self.hits.get(last).zip(replaced.get(last)));
            pair.map_or(offset, |(old, new)| new.end + offset.saturating_sub(old.end))
        };
        let before_start = self.hits.partition_point(|hit| hit.end <= origin.start);
        let start =
            self.hits.get(before_start).map_or(origin.start, |it| it.start.min(origin.start));
        let before_end = self.hits.partition_point(|hit| hit.start < origin.end);
        after(before_start, start)..after(before_end, origin.end)
    }
}

/// Returns whether a step wrote the field for Strobe's own use.
fn is_own(field: &LineField) -> bool {
    field.name == OUTPUTS || field.name == PARSE_ERROR
}

fn remember(secrets: &mut Vec<Vec<u8>>, text: &[u8], hits: &[Range<usize>]) {
    for secret in hits.iter().filter_map(|hit| text.get(hit.clone())) {
        if secrets.len() < SECRETS_MAX && !secrets.iter().any(|known| known == secret) {
            secrets.push(secret.to_vec());
        }
    }
}

/// Adds the places of secrets in `text`. A short one would be found by chance, so it must be all of the text.
fn find_copies(secrets: &[Vec<u8>], text: &[u8], hits: &mut Vec<Range<usize>>) {
    for secret in secrets.iter().filter(|it| it.len() >= COPY_BYTES_MIN || it.as_slice() == text) {
        hits.extend(memmem::find_iter(text, secret).map(|start| start..start + secret.len()));
        // Copies of different secrets may overlap, and there must not be more hits than bytes.
        if hits.len() > text.len() {
            merge(hits);
        }
    }
}

fn replace_in_value(value: &mut String, hits: &[Range<usize>], replacement: &str) {
    if hits.is_empty() {
        return;
    }
    let mut out = Vec::new();
    let mut done = 0;
    for hit in hits {
        out.extend_from_slice(value.as_bytes().get(done..hit.start).unwrap_or_default());
        if out.len() <= ENTRY_TEXT_BYTES_MAX {
            out.extend_from_slice(replacement.as_bytes());
        }
        done = hit.end;
    }
    out.extend_from_slice(value.as_bytes().get(done..).unwrap_or_default());
    *value = String::from_utf8_lossy(&out).into_owned();
}

/// Returns whether a replacement needs quotes for the line to stay JSON.
fn is_bare_json_value(text: &[u8], hit: &Range<usize>) -> bool {
    let before = text.get(..hit.start).unwrap_or_default().trim_ascii_end();
    let after = text.get(hit.end..).unwrap_or_default().trim_ascii_start();
    text.starts_with(b"{")
        && before.ends_with(b"\":")
        && !before.ends_with(b"\\\":")
        && matches!(after.first(), Some(b',' | b'}'))
}

fn overlapping<'a>(hits: &'a [Range<usize>], wanted: &Range<usize>) -> &'a [Range<usize>] {
    let first = hits.partition_point(|hit| hit.end <= wanted.start);
    let last = hits.partition_point(|hit| hit.start < wanted.end);
    hits.get(first..last).unwrap_or_default()
}

/// The distinct secrets of one line that are searched for in fields without an origin.
const SECRETS_MAX: usize = 256;
const COPY_BYTES_MIN: usize = 4;
/// A shorter secret may be an ordinary word in a field's name.
const NAME_SECRET_BYTES_MIN: usize = 9;
