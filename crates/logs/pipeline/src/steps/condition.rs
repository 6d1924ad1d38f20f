//! Conditions on a line, and the stream selectors that choose pipelines. They have the grammar of
//! [`strobe_log_syntax::filter`], and a few more predicates than LogQL.
//!
//! ```text
//! predicate: "not" operand | name operator value | ("|=" | "!=" | "|~" | "!~") value
//! selector:  "{" name ("=" | "!=" | "=~" | "!~") string, … "}"
//! ```

use super::expression::RegexCompiler;
use super::limits::CONDITION_DEPTH_MAX;
use super::line::{DETECTED_LEVEL, LEVEL, LINE, VisibleLabels, WorkingLine};
use super::table::check_name;
use crate::level::parse_level;
use memchr::memmem::Finder;
use regex_ascii::bytes::Regex;
use std::cmp::Ordering;
use strobe_log_syntax::Strictness;
use strobe_log_syntax::filter::{self, Connective, FilterParser};
use strobe_log_syntax::lexer::{Token, TokenKind, tokenize};
use strobe_log_syntax::quantity::{parse_bytes, parse_seconds};
use strobe_wire::logs::LogLevel;

#[derive(Debug)]
pub(super) enum LineCondition {
    Any(Vec<Self>),
    All(Vec<Self>),
    Not(Box<Self>),
    Value { name: String, test: ValueTest },
}

#[derive(Debug)]
pub(super) enum ValueTest {
    Equals(String),
    Contains(Box<Finder<'static>>),
    Matches(Regex),
    Number { accepted: &'static [Ordering], number: f64 },
    Size { accepted: &'static [Ordering], bytes: u64 },
    Level { accepted: &'static [Ordering], level: LogLevel },
}

#[derive(Debug)]
struct ConditionParser<'a> {
    whole: &'a str,
    tokens: Vec<Token<'a>>,
    next: usize,
    depth: usize,
    regexes: &'a mut RegexCompiler,
}

#[derive(Debug)]
struct Operand {
    text: String,
    is_quoted: bool,
}

impl LineCondition {
    pub(super) fn parse(text: &str, regexes: &mut RegexCompiler) -> Result<Self, String> {
        let mut parser = ConditionParser::new(text, regexes)?;
        let condition = filter::filter(&mut parser)?;
        parser.end("`and`, `or` or the end")?;
        Ok(condition)
    }

    pub(super) fn parse_selector(text: &str, regexes: &mut RegexCompiler) -> Result<Self, String> {
        let mut parser = ConditionParser::new(text, regexes)?;
        if !parser.accept("{") {
            return Err(parser.expected("a stream selector such as {service_name=\"nginx\"}"));
        }

        let mut matchers = Vec::new();
        while !parser.accept("}") {
            matchers.push(parser.matcher()?);
            if !parser.accept(",") && parser.peek(0) != "}" {
                return Err(parser.expected("`,` or `}`"));
            }
        }
        parser.end("the end; to choose lines, give the steps a `when`")?;
        Ok(Self::All(matchers))
    }

    pub(super) fn holds_for(&self, line: &WorkingLine, labels: VisibleLabels<'_>) -> bool {
        self.evaluate(&|name| line.value(name, labels), line.level)
    }

    pub(super) fn selects(&self, labels: VisibleLabels<'_>) -> bool {
        self.evaluate(&|name| labels.value(name).as_bytes(), LogLevel::Unknown)
    }

    fn evaluate<'a>(&self, value_of: &dyn Fn(&str) -> &'a [u8], own: LogLevel) -> bool {
        match self {
            Self::Any(all) => all.iter().any(|one| one.evaluate(value_of, own)),
            Self::All(all) => all.iter().all(|one| one.evaluate(value_of, own)),
            Self::Not(inner) => !inner.evaluate(value_of, own),
            Self::Value { name, test } => test.accepts(value_of(name), own),
        }
    }

    fn negated_if(self, is_negated: bool) -> Self {
        if is_negated { Self::Not(Box::new(self)) } else { self }
    }
}

impl ValueTest {
    fn accepts(&self, value: &[u8], own: LogLevel) -> bool {
        match self {
            Self::Equals(text) => value == text.as_bytes(),
            Self::Contains(finder) => finder.find(value).is_some(),
            Self::Matches(regex) => regex.is_match(value),
            Self::Number { accepted, number } => parse_number(value)
                .and_then(|value| value.partial_cmp(number))
                .is_some_and(|order| accepted.contains(&order)),
            Self::Size { accepted, bytes } => str::from_utf8(value)
                .ok()
                .and_then(parse_bytes)
                .is_some_and(|value| accepted.contains(&value.cmp(bytes))),
            // `level < info` must not drop the lines of a program that prints no levels.
            Self::Level { accepted, level } => {
                let own = if own == LogLevel::Unknown { LogLevel::Info } else { own };
                accepted.contains(&own.cmp(level))
            }
        }
    }
}

impl FilterParser for ConditionParser<'_> {
    type Filter = LineCondition;
    type Error = String;

    fn accept(&mut self, text: &str) -> bool {
        let is_next = self.peek(0) == text;
        self.next += usize::from(is_next);
        is_next
    }

    fn is_at_operand(&self) -> bool {
        // `or != "x"` has a line filter, and no field named `or`.
        self.peek(0) == "("
            || COMPARISONS.contains(&self.peek(1))
                && !["and", "or", ",", ")"].contains(&self.peek(0))
    }

    fn group(&mut self) -> Result<LineCondition, String> {
        let inner = self.nested(filter::filter)?;
        if self.accept(")") { Ok(inner) } else { Err(self.expected("`)`")) }
    }

    fn join(
        &self,
        connective: Connective,
        [mut left, right]: [LineCondition; 2],
    ) -> Result<LineCondition, String> {
        // A long list must not become a deep tree.
        Ok(match (connective, &mut left) {
            (Connective::And, LineCondition::All(list))
            | (Connective::Or, LineCondition::Any(list)) => {
                list.push(right);
                left
            }
            (Connective::And, _) => LineCondition::All(vec![left, right]),
            (Connective::Or, _) => LineCondition::Any(vec![left, right]),
        })
    }

    fn predicate(&mut self) -> Result<LineCondition, String> {
        if self.accept("not") {
            return Ok(self.nested(filter::operand)?.negated_if(true));
        }
        let Some(operator) = self.take_any(&["|=", "!=", "|~", "!~"]) else {
            return self.comparison();
        };
        let text = self.operand()?.text;
        let test = match operator.ends_with('~') {
            true => ValueTest::Matches(self.regexes.compile(&text)?),
            false => ValueTest::Contains(Box::new(Finder::new(&text).into_owned())),
        };
        let found = LineCondition::Value { name: LINE.to_owned(), test };
        Ok(found.negated_if(operator.starts_with('!')))
    }
}

impl<'a> ConditionParser<'a> {
    fn new(whole: &'a str, regexes: &'a mut RegexCompiler) -> Result<Self, String> {
        let tokens = tokenize(whole, Strictness::Lenient)
            .map_err(|it| error_at(whole, it.offset, &it.why))?;
        Ok(Self { whole, tokens, next: 0, depth: 0, regexes })
    }

    fn nested(
        &mut self,
        rule: fn(&mut Self) -> Result<LineCondition, String>,
    ) -> Result<LineCondition, String> {
        if self.depth >= CONDITION_DEPTH_MAX {
            return Err(self.error(&format!("it is nested over {CONDITION_DEPTH_MAX} deep")));
        }
        self.depth += 1;
        rule(self).inspect(|_| self.depth -= 1)
    }

    fn comparison(&mut self) -> Result<LineCondition, String> {
        let name = self.name()?;
        let operator = self
            .take_any(&COMPARISONS)
            .ok_or_else(|| self.expected("one of ==, !=, =~, !~, <, <=, >, >="))?;
        let Operand { text, is_quoted } = self.operand()?;

        let accepted: &[Ordering] = match operator {
            "<" => &[Ordering::Less],
            "<=" => &[Ordering::Less, Ordering::Equal],
            ">" => &[Ordering::Greater],
            ">=" => &[Ordering::Greater, Ordering::Equal],
            _ => &[Ordering::Equal],
        };
        let is_ordered = accepted != [Ordering::Equal];
        let number = parse_number(text.as_bytes()).filter(|_| is_ordered || !is_quoted);

        let test = if operator.ends_with('~') {
            ValueTest::Matches(self.regexes.compile_anchored(&text)?)
        } else if name == LEVEL || name == DETECTED_LEVEL {
            match parse_level(&text) {
                LogLevel::Unknown if is_ordered || text != "unknown" => {
                    return Err(format!("{text:?} is not a level; use {LEVELS}"));
                }
                level if is_ordered => ValueTest::Level { accepted, level },
                level => ValueTest::Equals(level.name().to_owned()),
            }
        } else if let Some(number) = number.filter(|_| operator == "!=") {
            // As in LogQL, a line without a number fails every comparison with one.
            let test = ValueTest::Number { accepted: &[Ordering::Less, Ordering::Greater], number };
            return Ok(LineCondition::Value { name, test });
        } else if let Some(number) = number {
            ValueTest::Number { accepted, number }
        } else if let Some(bytes) = parse_bytes(&text).filter(|_| is_ordered) {
            ValueTest::Size { accepted, bytes }
        } else if is_ordered {
            return Err(format!("`{operator}` needs a number or a duration, but found {text:?}"));
        } else {
            ValueTest::Equals(text)
        };
        Ok(LineCondition::Value { name, test }.negated_if(operator.starts_with('!')))
    }

    fn matcher(&mut self) -> Result<LineCondition, String> {
        let name = self.name()?;
        let operator = self
            .take_any(&["=~", "!~", "!=", "="])
            .ok_or_else(|| self.expected("one of =, !=, =~, !~"))?;
        let text = self.quoted().ok_or_else(|| self.expected("a value in quotes"))?;

        let test = match operator.ends_with('~') {
            true => ValueTest::Matches(self.regexes.compile_anchored(&text)?),
            false => ValueTest::Equals(text),
        };
        Ok(LineCondition::Value { name, test }.negated_if(operator.starts_with('!')))
    }

    fn name(&mut self) -> Result<String, String> {
        check_name(self.word().ok_or_else(|| self.expected("a name"))?)
    }

    fn operand(&mut self) -> Result<Operand, String> {
        if let Some(text) = self.quoted() {
            return Ok(Operand { text, is_quoted: true });
        }
        let word =
            self.word().ok_or_else(|| self.expected("a number, a word or a value in quotes"))?;
        Ok(Operand { text: word.to_owned(), is_quoted: false })
    }

    fn quoted(&mut self) -> Option<String> {
        let TokenKind::Text(bytes) = &self.tokens.get(self.next)?.kind else { return None };
        self.next += 1;
        Some(String::from_utf8_lossy(bytes).into_owned())
    }

    fn word(&mut self) -> Option<&'a str> {
        let token = self.tokens.get(self.next).filter(|token| token.kind == TokenKind::Word)?;
        self.next += 1;
        Some(token.text)
    }

    fn peek(&self, ahead: usize) -> &'a str {
        self.tokens.get(self.next + ahead).map_or("", |token| token.text)
    }

    fn take_any(&mut self, symbols: &[&'static str]) -> Option<&'static str> {
        symbols.iter().copied().find(|symbol| self.accept(symbol))
    }

    fn end(&self, wanted: &str) -> Result<(), String> {
        if self.peek(0).is_empty() { Ok(()) } else { Err(self.expected(wanted)) }
    }

    fn expected(&self, wanted: &str) -> String {
        self.error(&format!("expected {wanted}"))
    }

    fn error(&self, why: &str) -> String {
        error_at(
            self.whole,
            self.tokens.get(self.next).map_or(self.whole.len(), |token| token.offset),
            why,
        )
    }
}

fn error_at(text: &str, offset: usize, why: &str) -> String {
    format!("at character {}: {why}", text.get(..offset).unwrap_or(text).chars().count() + 1)
}

/// Parses a number, or a duration such as `250ms` or `1m30.5s` as seconds.
pub(super) fn parse_number(value: &[u8]) -> Option<f64> {
    let text = str::from_utf8(value).ok()?.trim();
    match text.parse::<f64>() {
        Ok(number) => number.is_finite().then_some(number),
        // Unlike Go, some programs put a space before the unit.
        Err(_) if text.contains(' ') => parse_seconds(&text.replace(' ', "")),
        Err(_) => parse_seconds(text),
    }
}

const COMPARISONS: [&str; 9] = ["==", "=~", "!~", "!=", "<=", ">=", "=", "<", ">"];
const LEVELS: &str = "trace, debug, info, warn, error, critical or fatal";
