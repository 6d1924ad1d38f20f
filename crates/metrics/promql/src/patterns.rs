//! Strings and regular expressions in a query. They are written for Go, but promql-parser looks for escapes in
//! backticks too, and compiles patterns as Rust's.

use crate::syntax::operands;
use crate::tokens::{Token, TokenKind, first_token, unquote};
use promql_parser::label::MatchOp;
use promql_parser::parser::Expr;
use promql_parser::util::escape_string;
use regex::Regex;
use std::collections::HashMap;
use std::sync::LazyLock;
use strobe_formats::go_regex;
use strobe_formats::regex_budget::{describe_excess, estimated_bytes};

/// Parses a query. The parser is given every string in double quotes, and translated patterns. The original
/// patterns are then put back into the tree, because the store does its own translation.
pub(crate) fn parse_with_patterns(text: &str) -> Result<Expr, String> {
    let (mut translated, mut copied_through, mut originals) = (String::new(), 0, HashMap::new());
    let (mut at, mut is_pattern) = (0, false);

    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let Token { kind, length } = first_token(rest);
        let word = rest.get(..length).unwrap_or_default();

        // A string that cannot be unquoted, and a pattern that cannot be translated, are left to the parser.
        if kind == Some(TokenKind::Text)
            && let Some(mut value) = unquote(word)
        {
            if is_pattern
                && let Ok(rust_pattern) = go_regex::translate(&value)
                && rust_pattern != value
            {
                originals.insert(rust_pattern.clone(), std::mem::replace(&mut value, rust_pattern));
            }
            translated += text.get(copied_through..at).unwrap_or_default();
            translated += &format!("\"{}\"", escape_string(&value));
            copied_through = at + length;
        }

        // White space and comments may stand between the operator and its pattern.
        is_pattern = matches!(word, "=~" | "!~") || is_pattern && kind.is_none();
        at += length;
    }

    translated += text.get(copied_through..).unwrap_or_default();
    let mut expr = promql_parser::parser::parse(&translated)?;
    restore_patterns(&mut expr, &originals);
    Ok(expr)
}

/// Frees the programs that the parser has compiled. The evaluator reads only the patterns' texts.
pub(crate) fn drop_compiled_patterns(expr: &mut Expr) {
    static PLACEHOLDER: LazyLock<Regex> = LazyLock::new(|| Regex::new("").expect("it is valid"));
    let selector = match expr {
        Expr::VectorSelector(selector) => selector,
        Expr::MatrixSelector(matrix) => &mut matrix.vs,
        other => return operands(other).into_iter().for_each(drop_compiled_patterns),
    };
    for matcher in &mut selector.matchers.matchers {
        if let MatchOp::Re(regex) | MatchOp::NotRe(regex) = &mut matcher.op {
            regex.clone_from(&PLACEHOLDER);
        }
    }
}

/// Returns a sentence for the user if compiling the patterns of a PromQL or LogQL query would take too much memory.
#[must_use]
pub fn query_pattern_excess(text: &str) -> Option<String> {
    // A few patterns have limits of their own, so most queries need no estimate.
    let marks = ["~", "regexp", "or"].map(|mark| text.matches(mark).count());
    if marks[0] + marks[1] == 0 || marks.iter().sum::<usize>() <= UNCOUNTED_PATTERNS_MAX {
        return None;
    }
    let costs = query_patterns(text).into_iter().map(|pattern| estimated_bytes(&pattern));
    describe_excess("this query", costs.fold(0, usize::saturating_add), QUERY_PATTERN_BYTES_MAX)
}

/// Returns the patterns of the matchers and filters in a PromQL or LogQL query, without parsing or compiling it.
#[must_use]
pub fn query_patterns(mut text: &str) -> Vec<String> {
    let mut patterns = Vec::new();
    let mut is_pattern = false;
    let mut follows_pattern = false;
    while !text.is_empty() {
        let Token { kind, length } = first_token(text);
        let Some((word, rest)) = text.split_at_checked(length.max(1)) else { break };
        text = rest;
        if kind.is_none() {
            continue;
        }

        // LogQL has `|~ "a" or "b"`, and the stage `regexp`.
        let is_taken = is_pattern && kind == Some(TokenKind::Text);
        patterns.extend(unquote(word).filter(|_| is_taken));
        is_pattern = word.ends_with('~') || word == "regexp" || word == "or" && follows_pattern;
        follows_pattern = is_taken;
    }
    patterns
}

fn restore_patterns(expr: &mut Expr, originals: &HashMap<String, String>) {
    let selector = match expr {
        Expr::VectorSelector(selector) => selector,
        Expr::MatrixSelector(matrix) => &mut matrix.vs,
        Expr::Aggregate(it) => {
            it.param.iter_mut().for_each(|param| restore_patterns(param, originals));
            return restore_patterns(&mut it.expr, originals);
        }
        Expr::Unary(it) => return restore_patterns(&mut it.expr, originals),
        Expr::Paren(it) => return restore_patterns(&mut it.expr, originals),
        Expr::Subquery(it) => return restore_patterns(&mut it.expr, originals),
        Expr::Binary(it) => {
            restore_patterns(&mut it.lhs, originals);
            return restore_patterns(&mut it.rhs, originals);
        }
        Expr::Call(it) => {
            return it.args.args.iter_mut().for_each(|arg| restore_patterns(arg, originals));
        }
        _ => return,
    };

    for matcher in &mut selector.matchers.matchers {
        // An `=` matcher may happen to have the text of a translated pattern, and has to keep it.
        let is_pattern = matches!(matcher.op, MatchOp::Re(_) | MatchOp::NotRe(_));
        if let Some(pattern) = originals.get(&matcher.value).filter(|_| is_pattern) {
            matcher.value.clone_from(pattern);
        }
    }
}

const UNCOUNTED_PATTERNS_MAX: usize = 4;
const QUERY_PATTERN_BYTES_MAX: usize = 64 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patterns_of_a_query_have_a_budget() {
        let query = |pattern: &str| format!("x{{{}}}", format!("a=~`{pattern}`,").repeat(200));
        assert!(crate::parse(&query(r"\pL{30}")).unwrap_err().to_string().contains("64.0 MiB"));
        assert!(crate::parse(&query("web-.*|db-[0-9]+")).is_ok());
    }

    #[test]
    fn patterns_are_found_in_both_languages() {
        let query = r#"rate({a=~"1", b="no", c !~ # x
            `2`} |= "no" or "no" |~ "3" or "4" | regexp "5é" | größe =~ '6' [5m])"#;
        assert_eq!(query_patterns(query), ["1", "2", "3", "4", "5é", "6"]);
    }

    /// As Go reads them; a tree has each as it was written.
    #[test]
    fn patterns_are_gos() {
        for (text, wanted) in [
            (r#"up{path=~"/api/{id}"}"#, "/api/{id}"),
            (r"up{path=~`/api/{id}`}", "/api/{id}"),
            (
                r"sum(rate(up{path !~ # why not
                 `a\_b`}[5m]))",
                r"a\_b",
            ),
            (r#"up{path=~"(?i)web\\d"}"#, r"(?i)web\d"),
        ] {
            let printed =
                parse_with_patterns(text).unwrap_or_else(|why| panic!("{text}: {why}")).to_string();
            assert!(printed.contains(&escape_string(wanted)), "{printed}");
        }
        assert!(parse_with_patterns(r#"up{a=~"\\q"}"#).is_err());
    }

    /// Cutting the pattern inside such a letter would panic.
    #[test]
    fn a_backslash_before_a_letter_of_several_bytes_is_an_error() {
        assert!(parse_with_patterns(r#"up{a=~"\é"}"#).unwrap_err().contains("escape"));
        assert!(parse_with_patterns(r#"up{a=~"\\\\é"}"#).is_ok());
    }
}
