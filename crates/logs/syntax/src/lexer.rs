//! Splits a query or a condition into tokens, and decodes its strings.

use crate::Strictness;
use crate::quoting::{unquote, unquote_leniently};

#[derive(Debug)]
pub struct Token<'a> {
    pub kind: TokenKind,
    /// As written.
    pub text: &'a str,
    pub offset: usize,
}

#[derive(PartialEq, Eq, Debug)]
pub enum TokenKind {
    /// A label name or a keyword. No word is reserved.
    Word,
    /// A number with any unit. Its place in the query decides how it is read.
    Number,
    /// A string, with its escapes decoded.
    Text(Vec<u8>),
    Symbol,
}

#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct TokenError {
    pub offset: usize,
    pub why: String,
}

/// If lenient, a value needs no quotes, so `web-1` and `-1.5` are words.
pub fn tokenize(query: &str, strictness: Strictness) -> Result<Vec<Token<'_>>, TokenError> {
    let mut tokens = Vec::new();
    let mut rest = query;
    loop {
        rest = rest.trim_start();
        if rest.is_empty() {
            return Ok(tokens);
        }
        if rest.starts_with('#') && strictness == Strictness::Loki {
            rest = rest.split_once('\n').map_or("", |(_, after)| after);
            continue;
        }

        let offset = query.len() - rest.len();
        let start = rest;
        let kind = match strictness {
            Strictness::Loki => take_token(&mut rest),
            Strictness::Lenient => take_lenient_token(&mut rest),
        };
        let kind = kind.map_err(|why| TokenError { offset, why })?;
        tokens.push(Token { kind, text: start.split_at(start.len() - rest.len()).0, offset });
    }
}

fn take_lenient_token(rest: &mut &str) -> Result<TokenKind, String> {
    let is_word = |letter: char| letter.is_alphanumeric() || "_.+-".contains(letter);
    if rest.starts_with(is_word) {
        *rest = rest.trim_start_matches(is_word);
        return Ok(TokenKind::Word);
    }
    if rest.starts_with(['"', '\'', '`']) {
        unquote_leniently(rest).map(TokenKind::Text)
    } else {
        take_token(rest)
    }
}

fn take_token(rest: &mut &str) -> Result<TokenKind, String> {
    match rest.as_bytes() {
        [b'"' | b'`', ..] => return unquote(rest).map(TokenKind::Text),
        [b'\'', ..] => return Err("strings are quoted with \" or `".to_owned()),
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => {
            skip_number(rest);
            return Ok(TokenKind::Number);
        }
        [b'a'..=b'z' | b'A'..=b'Z' | b'_', ..] => {
            *rest = rest.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
            return Ok(TokenKind::Word);
        }
        _ => {}
    }
    let after = SYMBOLS.iter().find_map(|symbol| rest.strip_prefix(symbol));
    let first = rest.chars().next().unwrap_or_default();
    *rest = after.ok_or_else(|| format!("unexpected character {first:?}"))?;
    Ok(TokenKind::Symbol)
}

fn skip_number(rest: &mut &str) {
    *rest = rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
    if let [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] = rest.as_bytes() {
        *rest = rest.split_at(2).1;
    }
    *rest = rest.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '.');
}

/// A symbol stands before those that it begins with.
#[rustfmt::skip]
const SYMBOLS: [&str; 29] = [
    "--keep-empty", "--strict", "|=", "|~", "|>", "!=", "!~", "!>", "=~", "==", ">=", "<=", "|", "=", ">", "<",
    "{", "}", "(", ")", "[", "]", ",", "+", "-", "*", "/", "%", "^",
];
