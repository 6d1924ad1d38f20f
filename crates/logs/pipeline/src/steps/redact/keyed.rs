//! Finds the values of certain keys in any text: JSON at any depth, logfmt, headers, query strings, and what is left
//! of those in a line that was cut or is malformed.

use super::json_strings::JsonStrings;
use crate::steps::limits::FIELD_NAME_BYTES_MAX;
use std::ops::Range;

/// What a key's surroundings say about where its value ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum KeyStyle {
    /// `"key": value`
    Quoted,
    /// `?key=value&`
    Query,
    /// `key=value` or `Key: value`
    Bare,
    /// `Authorization: Scheme value`
    Authorization,
    /// `Cookie: a=1; b=2`
    Cookie,
}

pub(super) fn find_keyed_values(
    text: &[u8],
    is_secret_key: &dyn Fn(&[u8]) -> bool,
    hits: &mut Vec<Range<usize>>,
) {
    let strings = JsonStrings::new(text);
    let mut scan = |separators: &mut dyn Iterator<Item = usize>, find: ValueFinder| {
        let mut done = 0;
        for at in separators {
            if at >= done
                && let Some(value) = strings.find_within(at, |text| find(text, at, is_secret_key))
            {
                done = value.end;
                hits.push(value);
            }
        }
    };
    scan(&mut memchr::memchr2_iter(b':', b'=', text), assigned_value);
    scan(&mut memchr::memchr3_iter(b'>', b'-', b',', text), value_after_other_separator);
}

/// Returns the value after the separator at an offset, if its key is secret.
type ValueFinder = fn(&[u8], usize, &dyn Fn(&[u8]) -> bool) -> Option<Range<usize>>;

fn assigned_value(
    text: &[u8],
    at: usize,
    is_secret_key: &dyn Fn(&[u8]) -> bool,
) -> Option<Range<usize>> {
    let (before, after) = text.split_at(at);
    // The value has a key of its own in `<add key="password" value="x"/>` and Go's `{Name:PASSWORD,Value:x}`.
    let named = || before.strip_suffix(b" value").or_else(|| before.strip_suffix(b",Value"));
    let style = secret_key_style(before, is_secret_key)
        .or_else(|| secret_key_style(named()?, is_secret_key))?;
    let rest = skip_separator(after, matches!(before, [.., b' ' | b'\t']))
        .filter(|rest| style == KeyStyle::Quoted || !is_end_of_string(before, rest))?;
    let start = text.len() - rest.len();
    let mut value = value_range(rest, style);
    while style == KeyStyle::Cookie
        && let Some(next) = next_cookie(rest, value.end)
    {
        value.end = next + bare_length(rest.get(next..)?, style);
    }
    Some(start + value.start..start + value.end)
}

/// Returns where a further cookie begins, after one whose quotes have ended it too early, such as one with JSON.
fn next_cookie(header: &[u8], end: usize) -> Option<usize> {
    let (before, after) = header.split_at_checked(end)?;
    let after = after.get(..CONTAINER_BYTES_MAX).unwrap_or(after);
    let next = if before.ends_with(b"\",") {
        after
    } else {
        let is_remnant = |byte: &&u8| !byte.is_ascii_whitespace() && **byte != b';';
        let separator = after.get(after.iter().take_while(is_remnant).count()..)?;
        separator.strip_prefix(b" ").unwrap_or(separator).strip_prefix(b";")?
    };
    let next = next.strip_prefix(b" ").unwrap_or(next);
    let name_bytes = next.iter().take_while(|byte| is_key_byte(**byte)).count();
    (name_bytes > 0 && next.get(name_bytes) == Some(&b'=')).then(|| end + after.len() - next.len())
}

/// Finds `<key>value<`, `key -> value`, `--key value`, `('key', 'value')` and `"name": "key", "value": "…"`.
fn value_after_other_separator(
    text: &[u8],
    at: usize,
    is_secret_key: &dyn Fn(&[u8]) -> bool,
) -> Option<Range<usize>> {
    let (before, after) = text.split_at(at);
    let rest = match (before, after) {
        (_, [b'>', rest @ ..]) => {
            let window = before.get(before.len().saturating_sub(TAG_BYTES_MAX)..)?;
            let tag = window.get(memchr::memrchr2(b'<', b'>', window)?..)?.strip_prefix(b"<")?;
            let name = tag.split(|&byte| byte == b' ').next().filter(|name| {
                !name.starts_with(b"/") && !tag.ends_with(b"/") && is_secret_key(name)
            })?;
            return Some(at + 1..at + 1 + element_length(name, rest)?);
        }
        ([.., b' '], [b'-', b'>', b' ', rest @ ..]) => {
            secret_key_style(before, is_secret_key).map(|_| rest)?
        }
        ([] | [.., b' '], [b'-', b'-' | b'a'..=b'z', ..]) => {
            let (flag, rest) = after.split_at(
                after
                    .iter()
                    .take(FIELD_NAME_BYTES_MAX)
                    .take_while(|byte| is_key_byte(**byte))
                    .count(),
            );
            rest.strip_prefix(b" ").filter(|rest| !rest.starts_with(b"-") && is_secret_key(flag))?
        }
        ([.., b'"' | b'\''], [b',', rest @ ..]) => {
            let is_quoted_key = |byte: &&u8| is_key_byte(**byte) || b"\"'\\".contains(byte);
            let (outside, key) = before.split_at(
                before.len()
                    - before
                        .iter()
                        .rev()
                        .take(FIELD_NAME_BYTES_MAX)
                        .take_while(is_quoted_key)
                        .count(),
            );
            let rest = rest.trim_ascii_start();
            // Node lists the names and values of headers in turn.
            let is_header =
                key.get(1..14).is_some_and(|it| it.eq_ignore_ascii_case(b"authorization"))
                    && rest.iter().skip(1).find(|it| !it.is_ascii_alphabetic()) == Some(&b' ')
                    && !outside.trim_ascii_end().ends_with(b":");
            let is_pair = is_header
                || matches!(outside, [.., b'('] | [.., b'[' | b',', b'['] | [.., b',', b' ', b'['])
                || key.get(1..3) == Some(b"--");
            let value = VALUE_KEYS
                .iter()
                .find_map(|it| rest.strip_prefix(*it))
                .or_else(|| is_pair.then_some(rest))?;
            secret_key_style(before, is_secret_key).map(|_| value.trim_ascii_start())?
        }
        _ => return None,
    };
    let start = text.len() - rest.len();
    let value =
        value_range(rest, if after.starts_with(b",") { KeyStyle::Quoted } else { KeyStyle::Bare });
    Some(start + value.start..start + value.end)
}

/// Without a closing tag, the line was cut, or `<token>` is a placeholder that nothing follows directly.
fn element_length(name: &[u8], rest: &[u8]) -> Option<usize> {
    let window = rest.get(..CONTAINER_BYTES_MAX).unwrap_or(rest);
    memchr::memmem::find(window, &[b"</", name].concat()).or_else(|| {
        rest.first().filter(|byte| byte.is_ascii_alphanumeric())?;
        Some(memchr::memchr(b'<', rest).unwrap_or(rest.len()))
    })
}

fn is_key_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"_.-".contains(&byte)
}

/// Returns the style of the key at the end of `before`, if it is a secret one.
fn secret_key_style(before: &[u8], is_secret_key: &dyn Fn(&[u8]) -> bool) -> Option<KeyStyle> {
    // A dump of settings aligns its values. No other separator is in the padding, so it is read only once.
    let padding_bytes = before.iter().rev().take_while(|byte| b" \t.".contains(byte)).count();
    let (unpadded, padding) = before.split_at(before.len() - padding_bytes);
    let ends_sentence = padding.starts_with(b".") && !padding.starts_with(b"..");
    let before = if ends_sentence { before } else { unpadded };

    let is_closing = |byte: &&u8| b" \"'\\]".contains(byte);
    let closing_bytes = before.iter().rev().take(CLOSING_BYTES_MAX).take_while(is_closing).count();
    let (before, closing) = before.split_at(before.len() - closing_bytes);

    let is_key = |byte: &&u8| is_key_byte(**byte);
    let key_bytes = before.iter().rev().take(FIELD_NAME_BYTES_MAX).take_while(is_key).count();
    let (before, key) = before.split_at(before.len() - key_bytes);

    // Go's JSON writes `&` as `\u0026`, and any JSON a newline as `\n`.
    let unescaped = key.strip_prefix(b"u0026").or_else(|| key.strip_prefix(b"n"));
    let unescaped = unescaped.filter(|_| before.ends_with(b"\\"));
    if key.is_empty() || !is_secret_key(unescaped.unwrap_or(key)) {
        return None;
    }
    Some(match before.last() {
        _ if closing.iter().any(|byte| b"\"'".contains(byte)) => KeyStyle::Quoted,
        Some(b'?' | b'&') => KeyStyle::Query,
        _ if key.last_chunk::<13>().is_some_and(|it| it.eq_ignore_ascii_case(b"authorization")) => {
            KeyStyle::Authorization
        }
        _ if key.last_chunk::<6>().is_some_and(|it| it.eq_ignore_ascii_case(b"cookie")) => {
            KeyStyle::Cookie
        }
        _ => KeyStyle::Bare,
    })
}

/// Returns what follows `:`, `=` or `=>`.
fn skip_separator(after: &[u8], is_spaced: bool) -> Option<&[u8]> {
    let rest = match after {
        // A path in Rust or C++.
        [b':', b':', ..] => return None,
        // PHP's `var_dump` has the value on the next line.
        [b'=', b'>', rest @ ..] => rest.trim_ascii_start(),
        [b':', b'=', b' ', rest @ ..] | [b':', rest @ ..] => rest,
        // In `password= user=x` the value is empty.
        [_, rest @ ..] if !is_spaced => return Some(rest),
        [_, rest @ ..] => rest,
        [] => return None,
    };
    rest.get(rest.iter().take_while(|byte| b" \t".contains(byte)).count()..)
}

/// Returns whether a quote after a key closes a string such as `"msg":"enter password:"`, and so opens no value.
fn is_end_of_string(before: &[u8], rest: &[u8]) -> bool {
    matches!(rest, [b'"'] | [b'"', b',' | b'}' | b']' | b' ' | b'\n', ..])
        && memchr::memrchr(b'"', before)
            .and_then(|opening| before.get(..opening)?.trim_ascii_end().last())
            .is_some_and(|byte| b":=[,".contains(byte))
}

/// Returns the value at the start of `rest`, without its quotes. One that is not closed reaches to the end.
fn value_range(rest: &[u8], style: KeyStyle) -> Range<usize> {
    let start = if style == KeyStyle::Query { 0 } else { wrapper_length(rest) };
    let value = unwrapped_range(rest.get(start..).unwrap_or_default(), style);
    start + value.start..start + value.end
}

/// Returns the length of what a language prints before a string: `Some(`, `Secret::new(`, `b`, `string(6) `, `<<`.
fn wrapper_length(rest: &[u8]) -> usize {
    let is_wrapper = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_.:()<=@&*~ ".contains(byte);
    let (wrapper, after) =
        rest.split_at(rest.iter().take(WRAPPER_BYTES_MAX).take_while(is_wrapper).count());
    let is_known = match wrapper {
        [b'b' | b'u' | b'r' | b'@'] | b"<<" | b"~c" => true,
        [.., b'('] | [.., b'(', b'b'] => !wrapper.contains(&b' '),
        [.., b')', b' '] => wrapper.starts_with(b"string(") || wrapper.starts_with(b"(string)"),
        _ => false,
    };
    // A quote before a comma or a brace ends the string that the key is in.
    match after.iter().position(|&byte| byte != b'\\').and_then(|at| after.get(at..)) {
        Some([b'"' | b'\'', next, ..]) if is_known && !b",} ".contains(next) => wrapper.len(),
        _ => 0,
    }
}

fn unwrapped_range(rest: &[u8], style: KeyStyle) -> Range<usize> {
    // JSON in a field of CSV.
    if let [b'"', b'"', inside @ ..] = rest
        && inside.first().is_some_and(u8::is_ascii_alphanumeric)
    {
        return 2..2 + quoted_length(inside, b'"', 0);
    }
    let backslashes = rest.iter().take_while(|&&byte| byte == b'\\').count();
    match rest.get(backslashes) {
        Some(&quote @ (b'"' | b'\'' | b'`')) if style != KeyStyle::Query => {
            let start = backslashes + 1;
            let inside = rest.get(start..).unwrap_or_default();
            let mut length = quoted_length(inside, quote, backslashes);
            // SQL, YAML and CSV escape a quote by doubling it.
            while let Some(more) = inside
                .get(length..)
                .and_then(|it| it.strip_prefix(&[quote; 2]))
                .filter(|it| it.first().is_some_and(u8::is_ascii_alphanumeric))
            {
                length += 2 + quoted_length(more, quote, backslashes);
            }
            start..start + length
        }
        Some(b'{' | b'[') if backslashes == 0 && style == KeyStyle::Quoted => {
            0..bracketed_length(rest).max(container_length(rest).unwrap_or(0))
        }
        _ if style == KeyStyle::Query => 0..bare_length(rest, style),
        _ => 0..bare_length(rest, style).max(container_length(rest).unwrap_or(0)),
    }
}

/// Returns the length of a value such as `[Bearer x]`, `Optional[a b]`, `[]string{"x"}` or `Secret { inner: "x" }`.
fn container_length(rest: &[u8]) -> Option<usize> {
    let window = rest.get(..CONTAINER_BYTES_MAX).unwrap_or(rest);
    let named = window.strip_prefix(b"[]").unwrap_or(window);
    let after = named.get(named.iter().take_while(|byte| is_key_byte(**byte)).count()..)?;
    let after = after.strip_prefix(b" ").filter(|it| it.starts_with(b"{ ")).unwrap_or(after);
    let closing = match after.first()? {
        b'[' => b']',
        b'(' => b')',
        b'{' => b'}',
        _ => return None,
    };
    // A password may have a bracket that never closes.
    let end =
        memchr::memchr2(closing, b'\n', after).filter(|&at| after.get(at) == Some(&closing))?;
    let has_whole_strings = memchr::memchr_iter(b'"', after.get(..end)?).count().is_multiple_of(2);
    has_whole_strings.then_some(window.len() - after.len() + end + 1)
}

/// Returns the length of the `a="b", c=d` with which Digest, OAuth 1 and AWS follow their schemes.
fn parameters_length(rest: &[u8]) -> Option<usize> {
    let mut length = None;
    let mut at = 0;
    loop {
        let after = rest.get(at..)?;
        let name_bytes = after.iter().take_while(|byte| is_key_byte(**byte)).count();
        let Some([b'=', value @ ..]) = after.get(name_bytes..) else { return length };
        let backslashes = value.iter().take_while(|&&byte| byte == b'\\').count();
        let value_bytes = match value.get(backslashes..)? {
            [b'"', inside @ ..] if inside.first().is_some_and(|it| !b",} ".contains(it)) => {
                quoted_length(inside, b'"', backslashes) + 2 * (backslashes + 1)
            }
            _ => value
                .iter()
                .take_while(|byte| !byte.is_ascii_whitespace() && !b",\"\\".contains(byte))
                .count(),
        };
        at += name_bytes + 1 + value_bytes.min(value.len());
        length = Some(at);
        let Some(next) = rest.get(at..)?.strip_prefix(b",") else { return length };
        at = rest.len() - next.trim_ascii_start().len();
    }
}

/// The opening quote had `backslashes` before it: 1 in JSON within a JSON string, 3 at the next depth.
fn quoted_length(inside: &[u8], quote: u8, backslashes: usize) -> usize {
    let is_closing = |&at: &usize| {
        let before = inside.get(..at).unwrap_or_default();
        let found = before.iter().rev().take_while(|&&byte| byte == b'\\').count();
        found % (2 * backslashes + 2) == backslashes
    };
    memchr::memchr_iter(quote, inside).find(is_closing).map_or(inside.len(), |at| at - backslashes)
}

fn bracketed_length(value: &[u8]) -> usize {
    let mut depth = 0_usize;
    let mut at = 0;
    while let Some(&byte) = value.get(at) {
        at += 1;
        match byte {
            b'"' => at += quoted_length(value.get(at..).unwrap_or_default(), byte, 0) + 1,
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth <= 1 => return at,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
    }
    value.len()
}

fn bare_length(rest: &[u8], style: KeyStyle) -> usize {
    let ends: &[u8] = match style {
        KeyStyle::Quoted => b"\",}])",
        KeyStyle::Query => b"\"&",
        KeyStyle::Bare | KeyStyle::Authorization | KeyStyle::Cookie => b"\"",
    };

    let mut length = 0;
    let mut has_cookie = false;
    loop {
        let after = rest.get(length..).unwrap_or_default();
        let (word, after) = after.split_at(word_length(after, ends));
        if length == 0 && matches!(word, b"null" | b"true" | b"false") {
            return 0;
        }
        length += word.len();

        // An authorization header has a scheme before its token, and a cookie header has several cookies.
        let may_be_scheme = style == KeyStyle::Authorization
            && length == word.len()
            && (1..=SCHEME_BYTES_MAX).contains(&length)
            && word.iter().all(|byte| is_key_byte(*byte));
        let is_scheme = may_be_scheme
            || SCHEMES.iter().any(|scheme| word.eq_ignore_ascii_case(scheme.as_bytes()));
        has_cookie |= word.contains(&b'=');
        let continues = is_scheme || (word.ends_with(b";") && has_cookie);
        if !continues || !after.starts_with(b" ") {
            let escapes = word.iter().rev().take_while(|&&byte| byte == b'\\').count();
            return length - if after.starts_with(b"\"") { escapes } else { 0 };
        }
        length += 1;
        if is_scheme && let Some(more) = rest.get(length..).and_then(parameters_length) {
            return length + more;
        }
    }
}

/// Returns the length up to a space or one of `ends`, which do not count within the quoted value of a cookie.
fn word_length(text: &[u8], ends: &[u8]) -> usize {
    let is_end = |byte: &u8| byte.is_ascii_whitespace() || ends.contains(byte);
    let mut length = 0;
    loop {
        length += text.iter().skip(length).take_while(|byte| !is_end(byte)).count();
        let (word, after) = text.split_at(length);
        let backslashes = word.iter().rev().take_while(|&&byte| byte == b'\\').count();

        // After the padding of Base64, a quote ends the string that the value is in.
        let has_name = word.get(..length - backslashes).is_some_and(|it| it.ends_with(b"="));
        let inside = after
            .strip_prefix(b"\"")
            .filter(|it| has_name && it.first().is_some_and(|next| !b",} ]\r\n".contains(next)));
        let Some(inside) = inside else { return length };
        length =
            text.len().min(length + 1 + quoted_length(inside, b'"', backslashes) + backslashes + 1);
    }
}

/// Quotes, their escapes and spaces between a key and its separator.
const CLOSING_BYTES_MAX: usize = 16;
const SCHEMES: [&str; 6] = ["bearer", "basic", "token", "apikey", "negotiate", "ntlm"];
const SCHEME_BYTES_MAX: usize = 24;
const WRAPPER_BYTES_MAX: usize = 64;
const TAG_BYTES_MAX: usize = 256;
const CONTAINER_BYTES_MAX: usize = 4096;
/// What follows the name of a variable or a header in lists such as those of Kubernetes.
const VALUE_KEYS: [&[u8]; 5] =
    [br#""value":"#, br#"\"value\":"#, b"'value':", b"value:", b"Value:"];
