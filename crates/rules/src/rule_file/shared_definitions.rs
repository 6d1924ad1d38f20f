//! The key `definitions` of a group: pieces of PromQL that its rules use as `$name`.
//!
//! A definition is text, so it can be a selector, a list of matchers or a list of labels. One that is a calculation
//! gets parentheses, and so stays one operand wherever it is used.

use crate::yaml::{FileProblem, YamlNode};
use promql_parser::parser::Expr;
use std::collections::BTreeMap;

/// The definitions of one group, each with the earlier ones filled in.
#[derive(Debug, Default)]
pub(super) struct SharedDefinitions {
    texts: BTreeMap<String, String>,
}

impl SharedDefinitions {
    pub(super) fn read(group: &YamlNode) -> Result<Self, FileProblem> {
        let mut definitions = Self::default();
        let Some(node) = group.field(DEFINITIONS_KEY) else { return Ok(definitions) };
        if node.entries()?.len() > DEFINITIONS_MAX {
            return Err(node.problem(format!("a group can have {DEFINITIONS_MAX} definitions")));
        }

        for entry in node.entries()? {
            let name = entry.name();
            if name.is_empty() || !name.chars().all(is_name_character) {
                return Err(entry.key.problem("a name can have only letters, digits and `_`"));
            }
            let text = definitions.fill_in(entry.value.text()?.trim(), &entry.value)?;
            let is_calculation = match strobe_promql::parse(&text) {
                Ok(Expr::NumberLiteral(number)) => number.val < 0.0,
                other => matches!(other, Ok(Expr::Binary(_) | Expr::Unary(_))),
            };
            let text = if is_calculation { format!("({text})") } else { text };
            definitions.texts.insert(name.to_owned(), text);
        }
        Ok(definitions)
    }

    pub(super) fn text_bytes(&self) -> usize {
        self.texts.values().map(String::len).sum()
    }

    /// Returns `text` with the definitions filled in. An error points at `place`.
    pub(super) fn expand(&self, text: &str, place: &YamlNode) -> Result<String, FileProblem> {
        // Other groups keep their comments, and the parser's own error for a `$`.
        if self.texts.is_empty() { Ok(text.to_owned()) } else { self.fill_in(text, place) }
    }

    fn fill_in(&self, text: &str, place: &YamlNode) -> Result<String, FileProblem> {
        let mut result = String::new();
        let mut rest = text;
        while let Some(start) = rest.find(['$', '#', '"', '\'', '`']) {
            let (plain, special) = rest.split_at(start);
            let (token, after) = special.split_at(token_length(special));
            result.push_str(plain);
            rest = after;

            // A comment is left out, since it would swallow what follows its definition.
            if let Some(name) = token.strip_prefix('$') {
                let unknown = || place.problem(format!("`${name:.100}` is not defined above"));
                result.push_str(self.texts.get(name).ok_or_else(unknown)?);
            } else if !token.starts_with('#') {
                result.push_str(token);
            }

            // Definitions that use each other twice double in size with each line.
            if result.len() > EXPANDED_BYTES_MAX {
                let kibibytes = EXPANDED_BYTES_MAX >> 10;
                return Err(
                    place.problem(format!("with its definitions, this exceeds {kibibytes} KiB"))
                );
            }
        }
        result.push_str(rest);
        Ok(result.trim().to_owned())
    }
}

/// Returns the bytes of the name, comment or string with which `text` begins.
fn token_length(text: &str) -> usize {
    let mut characters = text.char_indices();
    let first = characters.next().map(|(_, first)| first);
    while let Some((index, character)) = characters.next() {
        match first {
            Some('$') if !is_name_character(character) => return index,
            Some('#') if character == '\n' => return index,
            Some('"' | '\'') if character == '\\' => _ = characters.next(),
            Some('"' | '\'' | '`') if Some(character) == first => return index + 1,
            _ => {}
        }
    }
    text.len()
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

pub(super) const DEFINITIONS_KEY: &str = "definitions";
const DEFINITIONS_MAX: usize = 100;
const EXPANDED_BYTES_MAX: usize = 64 << 10;

#[cfg(test)]
mod tests {
    use crate::rule_file::RuleFile;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    fn expand(definitions: &str, expression: &str) -> Result<String, String> {
        let rule = json!({"alert": "A", "expr": expression});
        let text =
            format!("groups: [{{name: g, definitions: {{{definitions}}}, rules: [{rule}]}}]");
        let file = RuleFile::parse("f", text.as_bytes()).map_err(|why| why.to_string())?;
        Ok(file.groups[0].rules[0].expression.clone())
    }

    #[test]
    fn a_definition_stays_one_operand_and_strings_stay_text() {
        for (definitions, expression, wanted) in [
            ("used: size - free", "$used / size", "(size - free) / size"),
            (
                r#"ssd: 'kind="ssd"', io: 'io{$ssd}'"#,
                "rate($io[1m])",
                r#"rate(io{kind="ssd"}[1m])"#,
            ),
            (r#"other: 'kind!="ssd"'"#, "io{$other}", r#"io{kind!="ssd"}"#),
            ("low: '-2'", "x > $low ^ 2", "x > (-2) ^ 2"),
            ("by: 'a, b', by_all: c", "sum by ($by, $by_all) (x)", "sum by (a, b, c) (x)"),
            ("a: 'x + y # why'", "$a > 1 # costs $5, isn't it", "(x + y) > 1"),
            ("a: x", r#"$a{b="\"$a#", c='$a', d=`\`} > $a"#, r#"x{b="\"$a#", c='$a', d=`\`} > x"#),
        ] {
            assert_eq!(expand(definitions, expression).as_deref(), Ok(wanted));
        }
    }

    #[test]
    fn unknown_names_cycles_and_explosions_are_refused() {
        let doubling = (1..40).map(|level| format!("d{level}: '$d{0} + $d{0}'", level - 1));
        let doubling = format!("d0: x, {}", doubling.collect::<Vec<_>>().join(", "));
        for (definitions, expression, wanted) in [
            ("a: x", "$b", "`$b` is not defined"),
            ("a: $b, b: $a", "$a", "`$b` is not defined"),
            ("a-b: x", "x", "only letters"),
            (&doubling, "x", "exceeds 64 KiB"),
        ] {
            let error = expand(definitions, expression).unwrap_err();
            assert!(error.contains(wanted), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_string_is_never_changed(text in "[$a#'`\"\\\\ é]{0,12}") {
            let selector = format!("{{b={}}}", json!(text));
            prop_assert_eq!(expand("a: x", &format!("$a{selector}")), Ok(format!("x{selector}")));
        }
    }
}
