//! Finds the position of the error in a query that does not parse.
//!
//! promql-parser says what is wrong, but not where. So a refused query is read again here, by a grammar
//! that only knows which token may follow which. The first token that does not fit is the position. If all
//! fit, the error is one of meaning (an unknown function, a wrong type). Then the position is that of the
//! smallest expression that does not parse by itself, and the parser's message for it is the reason.

use crate::patterns::parse_with_patterns;
use crate::tokens::{Token, TokenKind, first_token};

/// An error message, and the byte offset that it refers to.
#[derive(Debug)]
pub(crate) struct SyntaxFault {
    pub(crate) at: usize,
    pub(crate) what: String,
}

/// The byte range of an expression, and those of its subexpressions.
#[derive(Debug)]
struct ExpressionSpan {
    start: usize,
    end: usize,
    parts: Vec<Self>,
}

#[derive(Clone, Copy, Debug)]
struct PositionedToken<'a> {
    kind: TokenKind,
    text: &'a str,
    at: usize,
}

/// A recursive-descent parser that records only where expressions begin and end.
struct SpanParser<'a> {
    tokens: Vec<PositionedToken<'a>>,
    next: usize,
    /// Stands in for every token past the last one.
    end: PositionedToken<'a>,
}

/// Locates the error in `text`, which the parser refused with the message `why`.
pub(crate) fn locate(text: &str, why: &str) -> SyntaxFault {
    let mut parser = SpanParser::new(text);
    if parser.tokens.is_empty() {
        return SyntaxFault { at: 0, what: "no expression found in input".to_owned() };
    }

    let root = parser.expression().and_then(|node| match parser.peek() {
        token if token.kind == TokenKind::End => Ok(node),
        token => Err(unexpected(token, "an operator or the end")),
    });
    match root {
        // Every token fits the grammar, so the error is one of meaning.
        Ok(node) => blame(text, &node, why.to_owned()),
        Err(fault) => fault,
    }
}

/// Descends to the innermost expression that does not parse.
fn blame(text: &str, node: &ExpressionSpan, why: String) -> SyntaxFault {
    for part in &node.parts {
        if let Err(why) = parse_with_patterns(text.get(part.start..part.end).unwrap_or("")) {
            return blame(text, part, why);
        }
    }
    SyntaxFault { at: node.start, what: why }
}

impl<'a> SpanParser<'a> {
    fn new(text: &'a str) -> Self {
        let mut tokens = Vec::new();
        let mut at = 0;
        while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
            let Token { kind, length } = first_token(rest);
            if let (Some(kind), Some(text)) = (kind, rest.get(..length)) {
                tokens.push(PositionedToken { kind, text, at });
            }
            at += length;
        }

        Self {
            tokens,
            next: 0,
            end: PositionedToken { kind: TokenKind::End, text: "", at: text.len() },
        }
    }

    fn peek(&self) -> PositionedToken<'a> {
        self.tokens.get(self.next).copied().unwrap_or(self.end)
    }

    fn take(&mut self) -> PositionedToken<'a> {
        let token = self.peek();
        self.next += 1;
        token
    }

    fn next_is(&self, text: &str) -> bool {
        let token = self.peek();
        token.kind != TokenKind::Text && token.text.eq_ignore_ascii_case(text)
    }

    /// Consumes the next token if it is `text`, and returns whether it was.
    fn accept(&mut self, text: &str) -> bool {
        let found = self.next_is(text);
        self.next += usize::from(found);
        found
    }

    fn require(&mut self, text: &str, expected: &str) -> Result<(), SyntaxFault> {
        if self.accept(text) { Ok(()) } else { Err(unexpected(self.peek(), expected)) }
    }

    /// Returns the offset just past the last consumed token.
    fn consumed_end(&self) -> usize {
        let last = self.next.checked_sub(1).and_then(|at| self.tokens.get(at));
        last.map_or(0, |token| token.at + token.text.len())
    }

    /// Reads operands and operators as a flat list, since precedence changes no position.
    fn expression(&mut self) -> Result<ExpressionSpan, SyntaxFault> {
        let start = self.peek().at;
        let mut parts = vec![self.operand()?];
        while OPERATORS.iter().any(|operator| self.next_is(operator)) {
            self.next += 1;
            self.accept("bool");
            if self.accept("on") || self.accept("ignoring") {
                self.label_names()?;

                // The list of labels is optional after a group modifier, but not after `on` or `ignoring`.
                if (self.accept("group_left") || self.accept("group_right")) && self.next_is("(") {
                    self.label_names()?;
                }
            }
            parts.push(self.operand()?);
        }

        if parts.len() == 1
            && let Some(only) = parts.pop()
        {
            return Ok(only);
        }
        Ok(ExpressionSpan { start, end: self.consumed_end(), parts })
    }

    fn operand(&mut self) -> Result<ExpressionSpan, SyntaxFault> {
        let start = self.peek().at;
        if self.accept("+") || self.accept("-") {
            let part = self.operand()?;
            return Ok(ExpressionSpan { start, end: part.end, parts: vec![part] });
        }

        // Each suffix wraps what precedes it in a new span, so that the two can be blamed separately.
        let mut node = self.primary()?;
        loop {
            if self.accept("[") {
                self.duration()?;
                if self.accept(":") && !self.next_is("]") {
                    self.duration()?;
                }
                self.require("]", "']'")?;
            } else if self.accept("offset") {
                let _ = self.accept("-") || self.accept("+");
                self.duration()?;
            } else if self.accept("@") {
                self.at_modifier()?;
            } else {
                return Ok(node);
            }
            node = ExpressionSpan { start, end: self.consumed_end(), parts: vec![node] };
        }
    }

    fn primary(&mut self) -> Result<ExpressionSpan, SyntaxFault> {
        let token = self.peek();
        let start = token.at;
        let mut parts = Vec::new();

        match token.kind {
            TokenKind::Number | TokenKind::Text => self.next += 1,
            TokenKind::Symbol if self.accept("(") => {
                parts.push(self.expression()?);
                self.require(")", "an operator or ')'")?;
            }
            TokenKind::Symbol if self.next_is("{") => self.matchers()?,
            TokenKind::Word if !RESERVED.iter().any(|word| self.next_is(word)) => {
                self.next += 1;

                // `sum` by itself is a valid metric name; what follows makes it an aggregation.
                let known = |word: &&str| token.text.eq_ignore_ascii_case(word);
                let is_aggregation = AGGREGATIONS.iter().any(known)
                    && (self.next_is("(") || self.next_is("by") || self.next_is("without"));
                if is_aggregation {
                    self.grouping()?;
                }
                if is_aggregation && !self.next_is("(") {
                    return Err(unexpected(self.peek(), "'('"));
                }
                if self.next_is("(") {
                    self.arguments(&mut parts)?;
                    if is_aggregation {
                        // `by` and `without` may stand before or after the arguments.
                        self.grouping()?;
                    }
                } else if self.next_is("{") {
                    self.matchers()?;
                }
            }
            _ => return Err(unexpected(token, "an expression")),
        }
        Ok(ExpressionSpan { start, end: self.consumed_end(), parts })
    }

    fn arguments(&mut self, parts: &mut Vec<ExpressionSpan>) -> Result<(), SyntaxFault> {
        self.require("(", "'('")?;
        if self.accept(")") {
            return Ok(());
        }

        loop {
            parts.push(self.expression()?);
            if self.accept(")") {
                return Ok(());
            }
            self.require(",", "an operator, ',' or ')'")?;
        }
    }

    fn grouping(&mut self) -> Result<(), SyntaxFault> {
        if self.accept("by") || self.accept("without") { self.label_names() } else { Ok(()) }
    }

    fn label_names(&mut self) -> Result<(), SyntaxFault> {
        self.require("(", "'('")?;
        while !self.accept(")") {
            let token = self.take();

            // A colon is allowed in a metric name, but not in a label name.
            let is_bare_name = token.kind == TokenKind::Word && !token.text.contains(':');
            if !is_bare_name && token.kind != TokenKind::Text {
                return Err(unexpected(token, "a label name or ')'"));
            }
            if !self.next_is(")") {
                self.require(",", "',' or ')'")?;
            }
        }
        Ok(())
    }

    fn matchers(&mut self) -> Result<(), SyntaxFault> {
        self.require("{", "'{'")?;
        while !self.accept("}") {
            let name = self.take();
            let is_bare_name = name.kind == TokenKind::Word && !name.text.contains(':');
            if !is_bare_name && name.kind != TokenKind::Text {
                return Err(unexpected(name, "a label name or '}'"));
            }

            // A string by itself, as in `{"up"}`, is a quoted metric name and takes no operator.
            let is_metric_name =
                name.kind == TokenKind::Text && (self.next_is(",") || self.next_is("}"));
            if !is_metric_name {
                let operator = self.take();
                if !["=", "!=", "=~", "!~"].contains(&operator.text) {
                    return Err(unexpected(operator, "'=', '!=', '=~' or '!~'"));
                }
                let value = self.take();
                if value.kind != TokenKind::Text {
                    return Err(unexpected(value, "a string"));
                }
            }

            if !self.next_is("}") {
                self.require(",", "',' or '}'")?;
            }
        }
        Ok(())
    }

    fn duration(&mut self) -> Result<(), SyntaxFault> {
        let token = self.take();
        // `check_brackets` has made sure that a number in this position is a duration.
        if token.kind == TokenKind::Number {
            return Ok(());
        }
        Err(unexpected(token, "a duration"))
    }

    fn at_modifier(&mut self) -> Result<(), SyntaxFault> {
        let _ = self.accept("-") || self.accept("+");
        let token = self.take();
        let name = |name: &str| token.text.eq_ignore_ascii_case(name);
        if token.kind == TokenKind::Word && (name("start") || name("end")) {
            self.require("(", "'('")?;
            return self.require(")", "')'");
        }

        // These two are numbers in PromQL, although they look like words.
        if token.kind == TokenKind::Number || name("inf") || name("nan") {
            return Ok(());
        }
        Err(unexpected(token, "a time, start() or end()"))
    }
}

fn unexpected(token: PositionedToken<'_>, expected: &str) -> SyntaxFault {
    let what = match token.kind {
        TokenKind::End => format!("unexpected end of input, expected {expected}"),
        _ => {
            let text: String = token.text.chars().take(SHOWN_CHARS_MAX).collect();
            format!("unexpected {text:?}, expected {expected}")
        }
    };
    SyntaxFault { at: token.at, what }
}

const OPERATORS: [&str; 16] = [
    "+", "-", "*", "/", "%", "^", "==", "!=", "<=", "<", ">=", ">", "and", "or", "unless", "atan2",
];
const RESERVED: [&str; 9] =
    ["and", "or", "unless", "atan2", "bool", "on", "ignoring", "group_left", "group_right"];
const AGGREGATIONS: [&str; 14] = [
    "sum",
    "avg",
    "count",
    "min",
    "max",
    "group",
    "stddev",
    "stdvar",
    "topk",
    "bottomk",
    "count_values",
    "quantile",
    "limitk",
    "limit_ratio",
];
/// Characters of a token that an error shows.
const SHOWN_CHARS_MAX: usize = 40;
