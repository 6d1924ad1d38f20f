//! Expands `%{NAME}` and `%{NAME:field}` into a regular expression.
//!
//! Logstash's own definitions need look-around and atomic groups, which no linear-time engine has. So
//! `grok_patterns.txt` defines the same names without them, and with few states, since finding groups takes time in
//! proportion to those.

use crate::steps::expression;
use crate::steps::limits::{GROK_BYTES_MAX, GROK_DEPTH_MAX};
use crate::steps::table::{PipelineSetError, TomlValue, shortened};
use std::fmt::Write;
use strobe_wire::settings::nearest;

/// The definitions of one step, which hide the built-in ones.
#[derive(Debug, Default)]
pub(super) struct GrokLibrary<'a> {
    own: Vec<GrokDefinition<'a>>,
}

#[derive(Debug, Default)]
pub(super) struct ExpandedGrok {
    pub(super) regex: String,
    /// The field of the group `__N`.
    pub(super) fields: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
struct GrokDefinition<'a> {
    name: &'a str,
    pattern: &'a str,
}

impl<'a> GrokLibrary<'a> {
    pub(super) fn read(value: &TomlValue<'a>) -> Result<Self, PipelineSetError> {
        let mut own = Vec::new();
        for entry in value.table(value.path.clone())?.entries {
            let pattern = entry.string()?;
            check_syntax(pattern).map_err(|why| entry.error(why))?;
            own.push(GrokDefinition { name: entry.key, pattern });
        }
        Ok(Self { own })
    }

    pub(super) fn expand(&self, pattern: &str) -> Result<ExpandedGrok, String> {
        check_syntax(pattern)?;
        let mut expanded = ExpandedGrok::default();
        self.append(pattern, 0, &mut expanded)?;
        Ok(expanded)
    }

    fn append(&self, mut rest: &str, depth: usize, out: &mut ExpandedGrok) -> Result<(), String> {
        while let Some((before, after)) = rest.split_once("%{") {
            let (reference, after) = after.split_once('}').unwrap_or((after, ""));
            rest = after;

            // A third part is Logstash's type, which text values have no use for.
            let mut parts = reference.split(':');
            let name = parts.next().unwrap_or_default();
            let definition = self.definition(name)?;
            if depth >= GROK_DEPTH_MAX {
                return Err(format!(
                    "%{{{name}}} refers to itself, or is over {GROK_DEPTH_MAX} deep"
                ));
            }

            out.regex.push_str(before);
            match parts.next().filter(|field| !field.is_empty()) {
                Some(field) => {
                    let _ = write!(out.regex, "(?<__{}>", out.fields.len());
                    out.fields.push(field.replace("][", "_").replace(['[', ']'], ""));
                }
                None => out.regex.push_str("(?:"),
            }
            self.append(definition, depth + 1, out)?;
            out.regex.push(')');
        }

        out.regex.push_str(rest);
        if out.regex.len() > GROK_BYTES_MAX {
            return Err(format!("the pattern expands to more than {} KiB", GROK_BYTES_MAX >> 10));
        }
        Ok(())
    }

    fn definition(&self, name: &str) -> Result<&'a str, String> {
        if let Some(found) = self.definitions().find(|definition| definition.name == name) {
            return Ok(found.pattern);
        }
        let name = shortened(name);
        Err(match nearest(self.definitions().map(|definition| definition.name), &name) {
            Some(meant) => format!("unknown grok pattern %{{{name}}}; did you mean %{{{meant}}}?"),
            None => format!("unknown grok pattern %{{{name}}}; define it in the step's `patterns`"),
        })
    }

    fn definitions(&self) -> impl Iterator<Item = GrokDefinition<'a>> {
        let lines = BUILT_IN.lines().filter(|line| !line.starts_with('#'));
        let built_in = lines.filter_map(|line| line.split_once(' '));
        self.own
            .iter()
            .copied()
            .chain(built_in.map(|(name, pattern)| GrokDefinition { name, pattern }))
    }
}

/// Checks a pattern with letters in place of its references, so that an error has its place in what was written.
fn check_syntax(mut rest: &str) -> Result<(), String> {
    let mut plain = String::new();
    while let Some((before, after)) = rest.split_once("%{") {
        plain.push_str(before);
        let Some((reference, after)) = after.split_once('}') else {
            let place = plain.chars().count() + 1;
            return Err(format!("invalid pattern at character {place}: `%{{` has no closing `}}`"));
        };
        let _ = write!(plain, "({})", "x".repeat(reference.chars().count() + 1));
        rest = after;
    }
    plain.push_str(rest);
    expression::build(&plain).map(drop)
}

const BUILT_IN: &str = include_str!("grok_patterns.txt");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_in_pattern_compiles() {
        let library = GrokLibrary::default();
        for definition in library.definitions() {
            let expanded = library.expand(definition.pattern);
            let compiled = expanded.and_then(|it| expression::build(&it.regex).map(drop));
            assert_eq!(compiled, Ok(()), "{}", definition.name);
        }
    }
}
