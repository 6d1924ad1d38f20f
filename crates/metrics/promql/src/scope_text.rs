//! Reads and writes the text of a label scope.
//!
//! It is the inside of a PromQL selector, but is not left to that parser: a scope may consist of negations alone,
//! and must not have comments, which could swallow a condition.

use crate::tokens::{Token, TokenKind, first_token, unquote};
use strobe_store::{LabelMatcher, MatchOp};

/// A position in the text.
struct ScopeReader<'a> {
    text: &'a str,
    /// What has not been read. It never starts with white space.
    rest: &'a str,
}

/// Parses at least one matcher.
pub(crate) fn read_matchers(text: &str) -> Result<Vec<LabelMatcher>, String> {
    check_length(text)?;

    // A text that was read from a file may begin with a byte order mark.
    let text = text.trim_start_matches('\u{feff}');
    let mut reader = ScopeReader { text, rest: text.trim_start() };
    let has_braces = reader.skip("{");

    // As in PromQL, a comma may follow the last matcher.
    let mut matchers = vec![reader.matcher()?];
    while reader.skip(",") && !reader.rest.is_empty() && !reader.rest.starts_with('}') {
        matchers.push(reader.matcher()?);
    }

    if has_braces && !reader.skip("}") {
        return Err(reader.expected("a comma or }"));
    }
    if !reader.rest.is_empty() {
        return Err(reader.expected(if has_braces { "the end" } else { "a comma or the end" }));
    }
    if MATCHERS_MAX < matchers.len() {
        return Err(format!("at most {MATCHERS_MAX} matchers are allowed"));
    }
    Ok(matchers)
}

/// Writes matchers so that [`read_matchers`] returns them again.
pub(crate) fn write_matchers(matchers: &[LabelMatcher]) -> Result<String, String> {
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let write = |LabelMatcher { name, op, value }: &LabelMatcher| {
        let Token { kind, length } = first_token(name);
        let is_plain = kind == Some(TokenKind::Word) && length == name.len();
        let sign = OPERATORS.iter().find(|(_, known)| known == op).map_or("", |(sign, _)| sign);
        format!("{}{sign}{}", if is_plain { name.clone() } else { quoted(name) }, quoted(value))
    };

    // Escapes can make this longer than what was typed, and what is stored must be readable again.
    let text = matchers.iter().map(write).collect::<Vec<_>>().join(",");
    check_length(&text)?;
    Ok(text)
}

impl ScopeReader<'_> {
    fn matcher(&mut self) -> Result<LabelMatcher, String> {
        // A name such as `service.name` is quoted, as in Prometheus 3.
        let name = match self.peek(TokenKind::Word) {
            Some(word) if self.skip(&word) => word,
            _ => self.string("a label name")?,
        };
        if name.is_empty() {
            return Err("a label name is empty".to_owned());
        }

        let operator = OPERATORS.iter().find(|(sign, _)| self.skip(sign));
        let (_, op) = operator.ok_or_else(|| self.expected("=, !=, =~ or !~"))?;
        let value = self.string("a value in quotes (a shell removes them, except inside '…')")?;
        Ok(LabelMatcher { name, op: *op, value })
    }

    fn string(&mut self, what: &str) -> Result<String, String> {
        let token = self.peek(TokenKind::Text).ok_or_else(|| self.expected(what))?;
        let text = unquote(&token)
            .ok_or_else(|| self.expected("a terminated string with valid escapes"))?;

        // A scope is shown in terminals, logs and headers.
        if text.chars().any(char::is_control) {
            return Err(self.expected("a string without control characters"));
        }
        self.skip(&token);
        Ok(text)
    }

    fn peek(&self, wanted: TokenKind) -> Option<String> {
        let Token { kind, length } = first_token(self.rest);
        self.rest.get(..length).filter(|_| kind == Some(wanted)).map(str::to_owned)
    }

    /// Moves past `token` if it comes next.
    fn skip(&mut self, token: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(token) else { return false };
        self.rest = rest.trim_start();
        true
    }

    fn expected(&self, what: &str) -> String {
        let position = self.text.chars().count() - self.rest.chars().count() + 1;
        format!("expected {what} at character {position}")
    }
}

fn check_length(text: &str) -> Result<(), String> {
    if TEXT_BYTES_MAX < text.len() {
        return Err(format!("the matchers are longer than {TEXT_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// `=` is last, because `=~` begins with it.
const OPERATORS: [(&str, MatchOp); 4] = [
    ("=~", MatchOp::Regex),
    ("!~", MatchOp::NotRegex),
    ("!=", MatchOp::NotEqual),
    ("=", MatchOp::Equal),
];
const TEXT_BYTES_MAX: usize = 4096;
const MATCHERS_MAX: usize = 32;
