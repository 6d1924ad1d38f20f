//! Splits a query into tokens, for the passes that look at its text before or after the parser does.

use promql_parser::util::unquote_string;

/// The token at the start of a text.
pub(crate) struct Token {
    /// `None` for white space and comments.
    pub(crate) kind: Option<TokenKind>,
    /// Its length in bytes.
    pub(crate) length: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TokenKind {
    Word,
    /// A number or a duration.
    Number,
    /// A quoted string.
    Text,
    Symbol,
    End,
}

/// Returns the token at the start of `rest`.
pub(crate) fn first_token(rest: &str) -> Token {
    let run = |of: &dyn Fn(char) -> bool| rest.find(|letter| !of(letter)).unwrap_or(rest.len());
    let first = rest.chars().next().unwrap_or(' ');
    let second = rest.chars().nth(1).unwrap_or(' ');

    let (kind, length) = match first {
        _ if first.is_whitespace() => (None, run(&char::is_whitespace)),
        '#' => (None, run(&|letter| !is_line_end(letter))),
        '"' | '\'' | '`' => (Some(TokenKind::Text), string_length(rest, first)),
        '0'..='9' => (Some(TokenKind::Number), number_length(rest)),
        '.' if second.is_ascii_digit() => (Some(TokenKind::Number), number_length(rest)),
        // A colon is part of a metric name. In `[5m:1m]` a digit follows it, which makes it a symbol.
        'a'..='z' | 'A'..='Z' | '_' => {
            (Some(TokenKind::Word), run(&|l| l.is_ascii_alphanumeric() || l == '_' || l == ':'))
        }
        ':' if second.is_ascii_alphabetic() || second == '_' => {
            (Some(TokenKind::Word), run(&|l| l.is_ascii_alphanumeric() || l == '_' || l == ':'))
        }
        _ => {
            let double = ["==", "!=", ">=", "<=", "=~", "!~"].iter().any(|s| rest.starts_with(s));
            (Some(TokenKind::Symbol), if double { 2 } else { first.len_utf8() })
        }
    };
    Token { kind, length }
}

/// Returns the text of a quoted string, unless it is unclosed or has an invalid escape.
pub(crate) fn unquote(token: &str) -> Option<String> {
    // promql-parser 0.11 panics at a backslash before a letter of several bytes. A raw string has no escapes.
    let mut letters = token.chars();
    while !token.starts_with('`') && letters.any(|letter| letter == '\\') {
        letters.next().filter(char::is_ascii)?;
    }
    let text = unquote_string(token).ok()?;
    let has_escapes = !token.starts_with('`') && token.contains('\\');
    Some(has_escapes.then(|| unquote_bytes(token)).flatten().unwrap_or(text))
}

/// Returns whether a character ends a comment.
pub(crate) fn is_line_end(letter: char) -> bool {
    matches!(letter, '\n' | '\r')
}

/// Unquotes a valid string as Go does, where `\xc3` and `\303` are bytes. To promql-parser they are characters.
/// Returns `None` if the bytes are not UTF-8.
fn unquote_bytes(token: &str) -> Option<String> {
    let quote = token.get(..1)?;
    let mut rest = token.get(1..token.len() - 1)?;
    let mut bytes = Vec::new();

    while let Some((plain, escaped)) = rest.split_once('\\') {
        bytes.extend(plain.bytes());
        let kind = escaped.chars().next()?;
        let (escape, tail) = escaped.split_at_checked(match kind {
            'x' | '0'..='7' => 3,
            'u' => 5,
            'U' => 9,
            _ => 1,
        })?;
        match kind {
            'x' => bytes.push(u8::from_str_radix(escape.get(1..)?, 16).ok()?),
            '0'..='7' => bytes.push(u8::from_str_radix(escape, 8).ok()?),
            _ => bytes.extend(unquote_string(&format!("{quote}\\{escape}{quote}")).ok()?.bytes()),
        }
        rest = tail;
    }
    bytes.extend(rest.bytes());
    String::from_utf8(bytes).ok()
}

/// Measures a number: digits, the letters of units and of `0x`, and the sign of an exponent.
fn number_length(rest: &str) -> usize {
    let mut before = ' ';
    let hex = rest.starts_with("0x") || rest.starts_with("0X");
    for (at, letter) in rest.char_indices() {
        // In a hexadecimal number `e` is a digit, so `0x1e+2` is a sum.
        let exponent = !hex && (before == 'e' || before == 'E') && (letter == '+' || letter == '-');
        if !letter.is_ascii_alphanumeric() && letter != '.' && letter != '_' && !exponent {
            return at;
        }
        before = letter;
    }
    rest.len()
}

/// Measures a string with its quotes. An unclosed one runs to the end.
fn string_length(rest: &str, quote: char) -> usize {
    let mut letters = rest.char_indices().skip(1);
    while let Some((at, letter)) = letters.next() {
        if letter == quote {
            return at + 1;
        }
        if letter == '\\' && quote != '`' {
            letters.next();
        }
    }
    rest.len()
}
