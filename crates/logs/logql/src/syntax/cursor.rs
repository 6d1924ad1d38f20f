//! The parser's place among the tokens, its limits, and the pieces that all parts of a query share.

use super::error::ParseError;
use strobe_log_syntax::Strictness;
use strobe_log_syntax::lexer::{Token, TokenKind, tokenize};
use strobe_store::{CompiledMatcher, LabelMatcher, MatchOp, StoreError};

#[derive(Debug)]
pub(super) struct TokenCursor<'a> {
    query: &'a str,
    tokens: Vec<Token<'a>>,
    next: usize,
    depth: usize,
    regex_count: usize,
}

impl<'a> TokenCursor<'a> {
    pub(super) fn new(query: &'a str) -> Result<Self, ParseError> {
        if query.len() > QUERY_BYTES_MAX {
            let message =
                format!("the query has {} bytes; the limit is {QUERY_BYTES_MAX}", query.len());
            return Err(ParseError::new(query, 0, &message));
        }
        let tokens = tokenize(query, Strictness::Loki)
            .map_err(|it| ParseError::new(query, it.offset, &it.why))?;
        Ok(Self { query, tokens, next: 0, depth: 0, regex_count: 0 })
    }

    /// Returns a token as written, or an empty text after the last. A string keeps its quotes.
    pub(super) fn peek(&self, ahead: usize) -> &'a str {
        self.tokens.get(self.next + ahead).map_or("", |token| token.text)
    }

    pub(super) fn kind(&self, ahead: usize) -> Option<&TokenKind> {
        self.tokens.get(self.next + ahead).map(|token| &token.kind)
    }

    pub(super) fn is_word(&self, ahead: usize) -> bool {
        self.kind(ahead) == Some(&TokenKind::Word)
    }

    /// Returns whether a symbol or a keyword comes next. Keywords are case-insensitive.
    pub(super) fn is_at(&self, text: &str) -> bool {
        self.peek(0).eq_ignore_ascii_case(text)
    }

    pub(super) fn advance(&mut self) {
        self.next += 1;
    }

    pub(super) fn accept(&mut self, text: &str) -> bool {
        let is_next = self.is_at(text);
        self.next += usize::from(is_next);
        is_next
    }

    pub(super) fn expect(&mut self, text: &str) -> Result<(), ParseError> {
        if self.accept(text) { Ok(()) } else { Err(self.unexpected(text)) }
    }

    pub(super) fn expect_end(&self, expected: &str) -> Result<(), ParseError> {
        self.kind(0).map_or(Ok(()), |_| Err(self.unexpected(expected)))
    }

    pub(super) fn offset(&self) -> usize {
        self.tokens.get(self.next).map_or_else(|| self.query.trim_end().len(), |token| token.offset)
    }

    pub(super) fn error_at(&self, offset: usize, message: &str) -> ParseError {
        ParseError::new(self.query, offset, message)
    }

    pub(super) fn error(&self, message: &str) -> ParseError {
        self.error_at(self.offset(), message)
    }

    pub(super) fn unexpected(&self, expected: &str) -> ParseError {
        let found = if self.kind(0).is_some() { self.peek(0) } else { "end of query" };
        self.error(&format!("syntax error: unexpected {found:.40}, expecting {expected}"))
    }

    /// Runs a rule that may recurse.
    pub(super) fn nested<T>(
        &mut self,
        rule: impl FnOnce(&mut Self) -> Result<T, ParseError>,
    ) -> Result<T, ParseError> {
        if self.depth >= RECURSION_MAX {
            return Err(self.too_deep());
        }
        self.depth += 1;
        let result = rule(self);
        self.depth -= 1;
        result
    }

    pub(super) fn too_deep(&self) -> ParseError {
        self.error(&format!("the query is nested too deeply; the limit is {HEIGHT_MAX} levels"))
    }

    /// Counts a regular expression before it is compiled, because each may take a megabyte.
    pub(super) fn count_regex(&mut self) -> Result<(), ParseError> {
        self.regex_count += 1;
        if self.regex_count > REGEXES_MAX {
            return Err(self.error(&format!(
                "the query has more than {REGEXES_MAX} regular expressions and patterns"
            )));
        }
        Ok(())
    }

    pub(super) fn label_name(&mut self) -> Result<String, ParseError> {
        if !self.is_word(0) {
            return Err(self.unexpected("a label name"));
        }
        let name = self.peek(0).to_owned();
        self.advance();
        Ok(name)
    }

    pub(super) fn bytes(&mut self) -> Result<Vec<u8>, ParseError> {
        let Some(TokenKind::Text(bytes)) = self.kind(0) else {
            return Err(self.unexpected("a quoted string"));
        };
        let bytes = bytes.clone();
        self.advance();
        Ok(bytes)
    }

    pub(super) fn string(&mut self) -> Result<String, ParseError> {
        let offset = self.offset();
        String::from_utf8(self.bytes()?)
            .map_err(|_| self.error_at(offset, "this string must be valid UTF-8"))
    }

    /// Reads a string that is a regular expression for a whole label value.
    pub(super) fn anchored_regex(&mut self) -> Result<String, ParseError> {
        self.count_regex()?;
        let offset = self.offset();
        let matcher =
            LabelMatcher { name: String::new(), op: MatchOp::Regex, value: self.string()? };
        match CompiledMatcher::new(&matcher) {
            Err(StoreError::Pattern { why, .. }) => {
                Err(self.error_at(offset, &crate::stages::regexes::describe(&why)))
            }
            _ => Ok(matcher.value),
        }
    }

    /// Reads a number with its sign and unit.
    pub(super) fn literal<T>(
        &mut self,
        expected: &str,
        convert: impl FnOnce(&str) -> Option<T>,
    ) -> Result<T, ParseError> {
        let sign = if !self.accept("+") && self.accept("-") { "-" } else { "" };
        let is_number = self.kind(0) == Some(&TokenKind::Number);
        let value = is_number.then(|| convert(&format!("{sign}{}", self.peek(0)))).flatten();
        let value = value.ok_or_else(|| self.unexpected(expected))?;
        self.advance();
        Ok(value)
    }

    pub(super) fn number(&mut self) -> Result<f64, ParseError> {
        self.literal("a number", finite_number)
    }

    /// Reads comma-separated items, at least one.
    pub(super) fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, ParseError>,
    ) -> Result<Vec<T>, ParseError> {
        let mut items = vec![item(self)?];
        while self.accept(",") {
            self.check_length(items.len())?;
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads comma-separated items up to and including `close`. There may be none.
    pub(super) fn list_until<T>(
        &mut self,
        close: &str,
        mut item: impl FnMut(&mut Self) -> Result<T, ParseError>,
    ) -> Result<Vec<T>, ParseError> {
        let mut items = Vec::new();
        while !self.accept(close) {
            self.check_length(items.len())?;
            items.push(item(self)?);
            if !self.accept(",") && !self.is_at(close) {
                return Err(self.unexpected(&format!("{close} or ,")));
            }
        }
        Ok(items)
    }

    /// Refuses one more item in a list that has `count`.
    pub(super) fn check_length(&self, count: usize) -> Result<(), ParseError> {
        if count >= LIST_ITEMS_MAX {
            return Err(self
                .error(&format!("a list or a pipeline may have at most {LIST_ITEMS_MAX} items")));
        }
        Ok(())
    }

    pub(super) fn match_operator(&self, ahead: usize) -> Option<MatchOp> {
        match self.peek(ahead) {
            "=" => Some(MatchOp::Equal),
            "!=" => Some(MatchOp::NotEqual),
            "=~" => Some(MatchOp::Regex),
            "!~" => Some(MatchOp::NotRegex),
            _ => None,
        }
    }

    pub(super) fn matcher(&mut self) -> Result<LabelMatcher, ParseError> {
        let name = self.label_name()?;
        let op = self.match_operator(0).ok_or_else(|| self.unexpected("=, !=, =~ or !~"))?;
        self.advance();
        let value = match op {
            MatchOp::Equal | MatchOp::NotEqual => self.string()?,
            MatchOp::Regex | MatchOp::NotRegex => self.anchored_regex()?,
        };
        Ok(LabelMatcher { name, op, value })
    }

    pub(super) fn matchers(&mut self) -> Result<Vec<LabelMatcher>, ParseError> {
        self.expect("{")?;
        self.list_until("}", Self::matcher)
    }

    /// Reads matchers that do not select streams by the absence of labels alone.
    pub(super) fn selector(&mut self) -> Result<Vec<LabelMatcher>, ParseError> {
        let offset = self.offset();
        let matchers = self.matchers()?;
        let needs_value = |it| CompiledMatcher::new(it).is_ok_and(|it| !it.matches(""));
        if !matchers.iter().any(needs_value) {
            return Err(self.error_at(
                offset,
                "a selector needs at least one matcher that does not match the empty string: \
                 for example, write app=~\".+\" instead of app=~\".*\"",
            ));
        }
        Ok(matchers)
    }
}

pub(super) fn finite_number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

const QUERY_BYTES_MAX: usize = 128 << 10;
/// The height of a metric expression, and of a label filter.
pub(super) const HEIGHT_MAX: usize = 100;
/// A level of a metric expression is printed as an operand in parentheses, which takes two rules.
/// A label filter below it takes one for each level.
const RECURSION_MAX: usize = 3 * HEIGHT_MAX + 2;
const REGEXES_MAX: usize = 100;
const LIST_ITEMS_MAX: usize = 256;
