//! Parses a query into a syntax tree, within limits that keep every later recursion shallow.

use crate::durations::{duration_seconds, resolve_durations};
use crate::error::QueryError;
use crate::error_position::locate;
use crate::functions::{FUNCTIONS, FunctionSignature};
use crate::patterns::parse_with_patterns;
use crate::range_functions::RANGE_FUNCTIONS;
use crate::syntax::matchers;
use crate::tokens::is_line_end;
use crate::value::seconds;
use promql_parser::parser::value::ValueType;
use promql_parser::parser::{Expr, Function, register_extra_functions};
use std::sync::Once;
use strobe_store::LabelMatcher;

/// Bytes of a query.
const QUERY_BYTES_MAX: usize = 64 << 10;
/// Brackets and operators of a query: each may nest the tree by one.
const OPERATORS_MAX: usize = 250;
/// Levels of a query's tree: an evaluation takes some 10 KB of stack a level in a debug build.
const DEPTH_MAX: usize = 100;
static REGISTER_FUNCTIONS: Once = Once::new();

/// Parses a query.
///
/// # Errors
/// The query is malformed or too large. The message has the position, where there is one.
pub fn parse(text: &str) -> Result<Expr, QueryError> {
    parse_for_step(text, 0)
}

/// Formats a query. One with a duration expression stays as it is, since the tree has only its value.
///
/// # Errors
/// As [`parse`].
pub fn prettify(text: &str) -> Result<String, QueryError> {
    let expr = parse_for_step(text, 60_000)?;
    let is_plain = resolve_durations(text, 60.0).is_ok_and(|resolved| resolved == text);
    Ok(if is_plain { expr.prettify() } else { text.to_owned() })
}

/// Parses a query in whose durations `step()` is `step_ms`.
pub(crate) fn parse_for_step(text: &str, step_ms: i64) -> Result<Expr, QueryError> {
    if QUERY_BYTES_MAX < text.len() {
        let found = text.len();
        return Err(QueryError::Parse(format!(
            "the query has {found} bytes; at most {QUERY_BYTES_MAX} are allowed"
        )));
    }

    let text =
        &resolve_durations(text, seconds(step_ms)).map_err(|it| error_at(text, it.at, &it.what))?;

    if let Some(why) = crate::patterns::query_pattern_excess(text) {
        return Err(QueryError::Parse(why));
    }

    // This refuses what would make the parser panic or recurse too deeply.
    check_brackets(text)?;

    // The parser keeps its functions in one table for the whole process.
    REGISTER_FUNCTIONS.call_once(register_functions);

    // The parser's errors have no position. Finding one parses parts of the query again, so it is done only
    // after a failure.
    let expr = parse_with_patterns(text).map_err(|why| {
        let fault = locate(text, &why);
        error_at(text, fault.at, &fault.what)
    })?;

    // The evaluator recurses over the tree, and relies on this limit for its stack.
    if DEPTH_MAX < depth(&expr) {
        return Err(QueryError::Parse(format!("the query nests deeper than {DEPTH_MAX} levels")));
    }
    Ok(expr)
}

/// Parses a series selector, such as the API's `match[]` takes, into its matchers.
///
/// # Errors
/// The text is not a plain selector.
pub fn selector(text: &str) -> Result<Vec<LabelMatcher>, QueryError> {
    match parse(text)? {
        Expr::VectorSelector(selector) if selector.offset.is_none() && selector.at.is_none() => {
            matchers(&selector)
        }
        _ => Err(QueryError::Parse(format!("{text:?} is not a series selector"))),
    }
}

/// Teaches the parser the functions whose entries declare a signature.
fn register_functions() {
    let register = |name, FunctionSignature { arguments, result }| {
        // This fails only if the parser has learnt the name itself, and then nothing is missing.
        let function = Function::new(name, arguments.to_vec(), 0, result, false);
        let _ = register_extra_functions(vec![function]);
    };

    for function in FUNCTIONS {
        if let Some(signature) = function.signature {
            register(function.name, signature);
        }
    }
    for function in RANGE_FUNCTIONS {
        if let Some(arguments) = function.signature {
            register(function.name, FunctionSignature { arguments, result: ValueType::Vector });
        }
    }
}

fn depth(expr: &Expr) -> usize {
    let deepest = match expr {
        Expr::Aggregate(it) => depth(&it.expr).max(it.param.as_deref().map_or(0, depth)),
        Expr::Unary(it) => depth(&it.expr),
        Expr::Binary(it) => depth(&it.lhs).max(depth(&it.rhs)),
        Expr::Paren(it) => depth(&it.expr),
        Expr::Subquery(it) => depth(&it.expr),
        Expr::Call(it) => it.args.args.iter().map(|arg| depth(arg)).max().unwrap_or(0),
        _ => 0,
    };
    deepest + 1
}

/// Reports unbalanced brackets, unclosed strings and bad durations with their position, and limits the
/// number of things that can nest.
///
/// Durations are checked here because promql-parser 0.11 panics on a number in their place
/// (`up[1e999]`) and takes a part above 2^32 (`1d5000000000s`) for nothing.
fn check_brackets(text: &str) -> Result<(), QueryError> {
    let mut open: Vec<(char, usize)> = Vec::new();
    let mut operators = 0;
    let mut letters = text.char_indices();
    let mut word = ScannedWord::default();

    while let Some((at, letter)) = letters.next() {
        // A colon is part of a metric name, except in `[range:step]`, where it separates two durations.
        let in_range = open.last().is_some_and(|(bracket, _)| *bracket == '[');
        if letter.is_alphanumeric() || letter == '_' || letter == ':' && !in_range {
            word.push(at, letter);
            continue;
        }
        operators += word.end(text)?;

        match letter {
            // Brackets and operators in comments and strings do not count.
            '#' => drop(letters.by_ref().find(|(_, letter)| is_line_end(*letter))),
            '"' | '\'' | '`' => skip_string(&mut letters, letter, text, at)?,
            '(' | '[' | '{' => open.push((letter, at)),
            ')' | ']' | '}' => {
                let wanted = match letter {
                    ')' => '(',
                    ']' => '[',
                    _ => '{',
                };
                if open.pop().is_none_or(|(opened, _)| opened != wanted) {
                    return Err(error_at(text, at, &format!("unexpected {letter:?}")));
                }
            }
            _ => {}
        }

        // A sign, white space or a comment may stand between `offset` or `[` and the duration.
        word.expects_duration = match letter {
            '[' => true,
            ':' => in_range,
            '+' | '-' | '#' => word.expects_duration,
            other => other.is_whitespace() && word.expects_duration,
        };

        // Counting characters overestimates (`>=` counts twice), which is safe for a limit.
        operators += usize::from("([+-*/%^<>=!@".contains(letter));
    }

    operators += word.end(text)?;
    if let Some(&(bracket, at)) = open.last() {
        return Err(error_at(text, at, &format!("unclosed {bracket:?}")));
    }
    if OPERATORS_MAX < operators {
        return Err(QueryError::Parse(format!(
            "the query has {operators} brackets and operators; at most {OPERATORS_MAX} are allowed"
        )));
    }
    Ok(())
}

/// The word under the scanner, and whether the next one must be a duration.
#[derive(Default)]
struct ScannedWord {
    text: String,
    at: usize,
    expects_duration: bool,
}

impl ScannedWord {
    fn push(&mut self, at: usize, letter: char) {
        if self.text.is_empty() {
            self.at = at;
        }
        self.text.push(letter);
    }

    /// Ends the word. Returns 1 if it is an operator, and otherwise 0.
    fn end(&mut self, text: &str) -> Result<usize, QueryError> {
        if self.text.is_empty() {
            return Ok(0);
        }
        if self.expects_duration && self.text != "0" && duration_seconds(&self.text).is_none() {
            let what = format!("{:?} is not a duration such as 5m or 1h30m", self.text);
            return Err(error_at(text, self.at, &what));
        }

        self.expects_duration = self.text.eq_ignore_ascii_case("offset");
        let operator = ["and", "or", "unless", "atan2"]
            .iter()
            .any(|operator| self.text.eq_ignore_ascii_case(operator));
        self.text.clear();
        Ok(usize::from(operator))
    }
}

fn skip_string(
    letters: &mut std::str::CharIndices<'_>,
    quote: char,
    text: &str,
    at: usize,
) -> Result<(), QueryError> {
    while let Some((_, letter)) = letters.next() {
        if letter == quote {
            return Ok(());
        }

        // A string in backticks is raw: it has no escapes.
        if letter == '\\' && quote != '`' {
            letters.next();
        }
    }
    Err(error_at(text, at, "unterminated string"))
}

/// Words an error as Prometheus does: `1:5: parse error: …`. Lines and columns count from 1.
fn error_at(text: &str, at: usize, what: &str) -> QueryError {
    let before = text.get(..at).unwrap_or(text);
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
    QueryError::Parse(format!("{line}:{column}: parse error: {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_place() {
        let check = |text: &str, wanted: &str| {
            let got = parse(text).expect_err(text).to_string();
            assert!(got.contains(wanted), "{text}: {got}");
        };
        check("sum(up", "1:4: parse error: unclosed '('");
        check("up)\n", "1:3: parse error: unexpected ')'");
        check("1 +\n up{a=\"b}", "2:7: parse error: unterminated string");
        check("", "1:1: parse error: no expression found in input");
        check(&"(".repeat(70_000), "bytes");
        check(&format!("{}1{}", "(".repeat(2000), ")".repeat(2000)), "brackets and operators");
        check("up{", "unclosed '{'");
        check("up[1e999]", "1:4: parse error: \"1e999\" is not a duration");
        check("up offset -NaN", "1:12: parse error: \"NaN\" is not a duration");
        check("up[1d5000000000s]", "is not a duration");
        check("max_over_time(up[5m:1x])", "is not a duration");
    }

    /// `(query, place, what)`: the place is line and column from 1, as Prometheus has them.
    const MALFORMED: &[(&str, &str, &str)] = &[
        ("   ", "1:1", "no expression"),
        ("# nothing", "1:1", "no expression"),
        ("up up", "1:4", "unexpected \"up\", expected an operator or the end"),
        ("up 5", "1:4", "unexpected \"5\""),
        ("1 + ", "1:5", "unexpected end of input, expected an expression"),
        ("1 + * 2", "1:5", "unexpected \"*\", expected an expression"),
        ("up +\n  / up", "2:3", "unexpected \"/\""),
        ("and up", "1:1", "unexpected \"and\""),
        ("up and and up", "1:8", "unexpected \"and\""),
        ("up = up", "1:4", "unexpected \"=\""),
        ("up =~ \"x\"", "1:4", "unexpected \"=~\""),
        ("up ! up", "1:4", "unexpected \"!\""),
        ("up & up", "1:4", "unexpected \"&\""),
        ("é + up", "1:1", "unexpected \"é\""),
        ("\"é\" + $x", "1:7", "unexpected \"$\""),
        ("up{a}", "1:5", "unexpected \"}\", expected '='"),
        ("up{a=}", "1:6", "unexpected \"}\", expected a string"),
        ("up{a=b}", "1:6", "unexpected \"b\", expected a string"),
        ("up{a==\"b\"}", "1:5", "unexpected \"==\""),
        ("up{a!\"b\"}", "1:5", "unexpected \"!\""),
        ("up{a=\"b\" c=\"d\"}", "1:10", "unexpected \"c\", expected ',' or '}'"),
        ("up{,}", "1:4", "unexpected \",\", expected a label name"),
        ("up{5=\"x\"}", "1:4", "unexpected \"5\", expected a label name"),
        ("up{a=~\"(\"}", "1:1", "regex"),
        ("{}", "1:1", "non-empty matcher"),
        ("1 + {a=\"\"}", "1:5", "non-empty matcher"),
        ("sum by up", "1:8", "unexpected \"up\", expected '('"),
        ("sum by (a b) (up)", "1:11", "unexpected \"b\", expected ',' or ')'"),
        ("sum by (1) (up)", "1:9", "unexpected \"1\", expected a label name"),
        ("sum(up) by", "1:11", "unexpected end of input"),
        ("sum(up]", "1:7", "unexpected ']'"),
        ("sum()", "1:1", "argument"),
        ("sum(nope(up))", "1:5", "unknown function with name 'nope'"),
        ("1 + rate(up)", "1:5", "type matrix"),
        ("sum(rate(up[5m]) + abs(\"x\"))", "1:20", "type vector"),
        ("abs(up, up)", "1:1", "argument"),
        ("rate(up[5m],)", "1:13", "unexpected \")\", expected an expression"),
        ("max(up,, up)", "1:8", "unexpected \",\""),
        ("topk(up)", "1:1", "argument"),
        ("up + 1 == 1 + (2 > 1)", "1:16", "BOOL"),
        ("1 == 1", "1:1", "BOOL"),
        ("up and 1", "1:1", "set operator"),
        ("up + bool up", "1:1", "bool modifier"),
        ("up + on up", "1:9", "unexpected \"up\", expected '('"),
        ("up[5m][5m]", "1:1", "ranges only allowed"),
        ("rate(up[5m] offset)", "1:19", "unexpected \")\", expected a duration"),
        ("up offset 5m offset 5m", "1:1", "offset"),
        ("up @ up", "1:6", "unexpected \"up\", expected a time"),
        ("up @ start", "1:11", "expected '('"),
        ("sum(up) + -\"x\"", "1:11", "unary expression"),
        ("up[]", "1:4", "unexpected \"]\", expected a duration"),
        ("up[5m:1m:1m]", "1:9", "unexpected"),
    ];

    #[test]
    fn every_malformed_query_has_a_place() {
        let mut wrong = String::new();
        for (text, place, what) in MALFORMED {
            let got = parse(text).expect_err(text).to_string();
            if !got.starts_with(&format!("{place}: parse error: ")) || !got.contains(what) {
                wrong += &format!("{text:?}: {got}, not {place} {what}\n");
            }
        }
        assert!(wrong.is_empty(), "{wrong}");
    }

    #[test]
    fn every_function_has_one_entry_and_is_known_to_the_parser() {
        let mut seen = std::collections::HashSet::new();
        let instant = FUNCTIONS.iter().map(|function| function.name);

        for name in instant.chain(RANGE_FUNCTIONS.iter().map(|function| function.name)) {
            assert!(seen.insert(name), "{name} has two entries");
            let error = parse(&format!("{name}()")).err().map(|why| why.to_string());
            let is_unknown = error.is_some_and(|why| why.contains("unknown function"));
            assert!(!is_unknown, "the parser does not know {name}: give its entry a signature");
        }
    }

    #[test]
    fn a_string_in_backticks_has_no_escapes_wherever_it_stands() {
        for raw in [r"C:\Data", r"ends\", r"\n\\\é", "\"'#){", "two\r\nlines", ""] {
            for place in [
                "$",
                "label_replace(up, $, $, $, $)",
                "count_values($, up)",
                "up{a=$, b!=$}",
                "up{$=$}",
                "{$, a='b'}",
                "sum by ($) (up) / ignoring (a) group_left ($) up",
                "up{a=$} # `\\\n or up{a=$} # '\r or up{a=$}",
            ] {
                let text = place.replace('$', &format!("`{raw}`"));
                let expr = parse(&text).unwrap_or_else(|why| panic!("{text}: {why}"));
                assert_eq!(expr, parse(&place.replace('$', &format!("{raw:?}"))).unwrap());
                // Rules print parts of their trees, and ask them as queries.
                assert_eq!(expr, parse(&expr.to_string()).unwrap());
            }
        }

        let error = parse(r"up{a=`\q\`} + nope(up)").unwrap_err().to_string();
        assert!(error.starts_with("1:15: parse error: unknown function"), "{error}");
    }

    #[test]
    fn escaped_bytes_are_read_as_utf_8() {
        for text in [r#"up{a="\xc3\xa9"}"#, r"up{a='\303\251'}", r#"up{a="\u00e9"}"#] {
            assert_eq!(selector(text).unwrap()[1].value, "é", "{text}");
        }
    }

    #[test]
    fn selectors_become_matchers() {
        let got = selector(r#"up{a="1",b!~"x.*"}"#).unwrap();
        let names: Vec<&str> = got.iter().map(|matcher| matcher.name.as_str()).collect();
        assert_eq!(names, ["__name__", "a", "b"]);
        assert!(selector("rate(up[5m])").is_err());
        assert!(selector("up offset 5m").is_err());
        for fine in
            ["sum by (offset) (a:b) + 1", "up[ 1h30m : 5s ] offset - 1d", "a[5m:] OFFSET 3m"]
        {
            assert!(parse(fine).is_ok(), "{fine}");
        }
    }

    const SOUP: &[&str] = &[
        "up",
        "{",
        "}",
        "a=\"b\"",
        "=~",
        "\"(\"",
        "(",
        ")",
        "[",
        "]",
        "5m",
        ":",
        "99999999999999y",
        "1e999",
        "0x",
        "NaN",
        "-",
        "+",
        "^",
        "and",
        "or",
        "on",
        "(a)",
        "group_left",
        "bool",
        "by",
        "sum",
        "topk",
        "rate",
        "offset",
        "@",
        "start()",
        "end()",
        ",",
        "'",
        "`x`",
        "\\",
        "é",
        "#",
        "\n",
        " ",
        "1",
        "0.5",
        "==",
        "!~",
        "fill",
        "count_values",
        "\"\\x\"",
        "\"\\u12\"",
        "1y2w",
        "18446744073709551616ms",
        "-1e300",
        "9223372036854775807",
        "__name__",
        "label_replace",
    ];

    proptest::proptest! {
        #[test]
        fn no_text_panics(
            words in proptest::collection::vec(proptest::sample::select(SOUP), 0..12),
            text in "\\PC{0,40}",
        ) {
            for text in [&words.concat(), &words.join(" "), &text] {
                if let Err(QueryError::Parse(why)) = parse(text) {
                    let placed = why.contains(": parse error: ") || why.starts_with("the query ");
                    proptest::prop_assert!(placed, "{text:?}: {why}");
                }
            }
        }
    }
}
