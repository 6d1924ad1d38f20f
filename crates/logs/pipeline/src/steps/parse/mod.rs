//! The steps that turn a line, or one of its fields, into fields.

mod grok;
mod presets;
mod structured;

use super::expression::RegexCompiler;
use super::limits::{FIELDS_MAX, ITEMS_MAX};
use super::line::{LINE, WorkingLine, append_name, is_reserved};
use super::table::{PipelineSetError, TomlTable, TomlValue};
use crate::fields::RawField;
use crate::level::field_level;
use grok::GrokLibrary;
use regex_ascii::bytes::Regex;
use std::ops::Range;
use strobe_log_syntax::json::unescape;
use strobe_wire::logs::LogLevel;
use structured::{FoundField, FoundFields};

#[derive(Debug)]
pub(super) struct LineParser {
    /// The first that fits applies.
    formats: Vec<LineFormat>,
    /// The field to parse instead of the text.
    from: Option<String>,
    prefix: String,
}

#[derive(Debug)]
enum LineFormat {
    Json,
    Logfmt,
    /// The first that matches applies.
    Patterns(Vec<FieldPattern>),
}

#[derive(Debug)]
struct FieldPattern {
    regex: Regex,
    /// The field of each group, or nothing.
    names: Vec<String>,
    /// The format writes `-` for what is absent.
    omits_dashes: bool,
}

/// What parsers reuse from line to line.
#[derive(Debug, Default)]
pub(super) struct ParseBuffers {
    input: Vec<u8>,
    found: FoundFields,
    name: String,
    unescaped: Vec<u8>,
}

impl LineParser {
    /// Reads a step whose kind is `parse`, `regex` or `grok`.
    pub(super) fn read(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let formats = match main.key {
            "parse" => {
                let items = main.list(presets::FORMATS.len())?;
                items
                    .iter()
                    .map(|it| LineFormat::read_named(it, regexes))
                    .collect::<Result<_, _>>()?
            }
            _ => vec![LineFormat::read_patterns(main, step, regexes)?],
        };
        if formats.is_empty() {
            return Err(main.error("the list is empty; name a format such as \"json\""));
        }

        let from = step.optional("from", TomlValue::field_name)?.filter(|name| name != LINE);
        let prefix = step.optional("prefix", TomlValue::field_name)?.unwrap_or_default();
        Ok(Self { formats, from, prefix })
    }

    /// Adds the fields. Returns false if the input does not have the format, or has too many fields.
    pub(super) fn apply(&self, line: &mut WorkingLine, buffers: &mut ParseBuffers) -> bool {
        let ParseBuffers { input, found, name, unescaped } = buffers;
        input.clear();
        let offset = match self.from.as_deref().map(|name| line.field(name)) {
            Some(None) => return false,
            Some(Some(field)) => {
                input.extend_from_slice(field.value.as_bytes());
                field.verbatim_origin(&line.text).map(|origin| origin.start)
            }
            None => {
                input.extend_from_slice(&line.text);
                Some(0)
            }
        };
        if !self.formats.iter().any(|format| format.find_fields(input, found)) {
            return false;
        }

        let mut has_room = found.fields.len() <= FIELDS_MAX;
        let mut has_named_level = false;
        for field in &found.fields {
            let own_name = found.name_of(field);
            name.clone_from(&self.prefix);
            name.push_str(own_name);
            if is_reserved(name) {
                name.insert_str(0, "parsed_");
            }

            let mut value = input.get(field.value.clone()).unwrap_or_default();
            if field.is_quoted {
                value = unescape(value, unescaped);
            }
            let level = field_level(&RawField { name: name.as_bytes(), value, is_quoted: true });
            // A name outranks a number, which loggers count differently.
            let is_name = !value.first().is_some_and(u8::is_ascii_digit);
            if level != LogLevel::Unknown && name != "s" && (is_name || !has_named_level) {
                line.level = level;
                has_named_level = is_name;
            }

            let origin = offset.map(|offset| offset + field.value.start..offset + field.value.end);
            has_room &= line.set(name, &String::from_utf8_lossy(value), origin);
        }
        has_room
    }
}

impl LineFormat {
    fn read_named(
        main: &TomlValue<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let preset = match main.word(presets::FORMATS)? {
            "json" => return Ok(Self::Json),
            "logfmt" => return Ok(Self::Logfmt),
            preset => preset,
        };

        let compile = |source: &&str| {
            let pattern = FieldPattern::of_grok(source, &GrokLibrary::default(), regexes);
            pattern
                .map(|it| FieldPattern { omits_dashes: true, ..it })
                .map_err(|why| main.error(why))
        };
        presets::patterns(preset).iter().map(compile).collect::<Result<_, _>>().map(Self::Patterns)
    }

    fn read_patterns(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let library = step.optional("patterns", GrokLibrary::read)?.unwrap_or_default();
        let mut patterns = Vec::new();
        for item in main.list(ITEMS_MAX)? {
            let source = item.string()?;
            let pattern = match main.key {
                "grok" => FieldPattern::of_grok(source, &library, regexes),
                _ => regexes.compile(source).map(|regex| FieldPattern::new(regex, &[])),
            };
            patterns.push(pattern.map_err(|why| item.error(why))?);
        }

        if patterns.iter().flat_map(|pattern| &pattern.names).all(String::is_empty) {
            let example = if main.key == "grok" { "%{WORD:user}" } else { r"(?<user>\w+)" };
            return Err(main.error(format!("the pattern names no field; name one as in {example}")));
        }
        Ok(Self::Patterns(patterns))
    }

    fn find_fields(&self, input: &[u8], found: &mut FoundFields) -> bool {
        found.clear();
        match self {
            Self::Json => structured::find_json(input, found).is_some(),
            Self::Logfmt => structured::find_logfmt(input, found).is_some(),
            Self::Patterns(patterns) => patterns.iter().any(|it| it.find_fields(input, found)),
        }
    }
}

impl FieldPattern {
    fn of_grok(
        source: &str,
        library: &GrokLibrary<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, String> {
        let expanded = library.expand(source)?;
        let regex =
            regexes.compile(&expanded.regex).map_err(|why| format!("once expanded, {why}"))?;
        Ok(Self::new(regex, &expanded.fields))
    }

    /// The group `__N` stands for `numbered[N]`, since a grok pattern may name a field twice and a regex may not.
    fn new(regex: Regex, numbered: &[String]) -> Self {
        let field_of = |group: &str| {
            let listed =
                group.strip_prefix("__").and_then(|it| numbered.get(it.parse::<usize>().ok()?));
            let mut name = String::new();
            append_name(listed.map_or(group, String::as_str).as_bytes(), &mut name);
            name
        };
        let names = regex.capture_names().map(|it| it.map(field_of).unwrap_or_default()).collect();
        Self { regex, names, omits_dashes: false }
    }

    fn find_fields(&self, input: &[u8], found: &mut FoundFields) -> bool {
        let Some(groups) = self.regex.captures(input) else { return false };
        for (name, group) in self.names.iter().zip(groups.iter()) {
            let is_wanted = |value: &Range<usize>| {
                !(name.is_empty()
                    || value.is_empty()
                    || self.omits_dashes && input.get(value.clone()) == Some(b"-"))
            };
            if let Some(value) = group.map(|group| group.range()).filter(is_wanted) {
                let name = found.add_name(name);
                found.fields.push(FoundField { name, value, is_quoted: false });
            }
        }
        true
    }
}
