//! Go's string literals, which LogQL uses.

use std::fmt::{Display, Write, from_fn};

/// Decodes the literal in double quotes or backticks that `rest` begins with, and moves past it.
pub fn unquote(rest: &mut &str) -> Result<Vec<u8>, String> {
    if let Some(raw) = rest.strip_prefix('`') {
        let (text, after) = raw.split_once('`').ok_or("the string has no closing `")?;
        *rest = after;
        return Ok(text.as_bytes().to_vec());
    }

    let mut input = rest.strip_prefix('"').ok_or("expected a string")?.as_bytes();
    let mut bytes = Vec::new();
    loop {
        match input.split_off_first() {
            None | Some(b'\n') => return Err("the string has no closing \"".to_owned()),
            Some(b'"') => break,
            Some(b'\\') => unescape(&mut input, &mut bytes).ok_or(
                "invalid escape in a string; double the backslash, or quote with backticks",
            )?,
            Some(byte) => bytes.push(*byte),
        }
    }
    *rest = rest.split_at(rest.len() - input.len()).1;
    Ok(bytes)
}

/// Like [`unquote`], but also for single quotes. A backslash before anything but a quote, a backslash, `n`, `r` or `t`
/// stays, for regular expressions.
pub(crate) fn unquote_leniently(rest: &mut &str) -> Result<Vec<u8>, String> {
    let mut letters = rest.chars();
    let quote = letters.next();
    let mut text = String::new();
    while let Some(letter) = letters.next() {
        if Some(letter) == quote {
            *rest = letters.as_str();
            return Ok(text.into_bytes());
        }
        if letter != '\\' || quote == Some('`') {
            text.push(letter);
            continue;
        }
        match letters.next() {
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('t') => text.push('\t'),
            Some(plain @ ('\\' | '"' | '\'')) => text.push(plain),
            other => text.extend(['\\'].into_iter().chain(other)),
        }
    }
    Err("the quote is not closed".to_owned())
}

/// Prints bytes as a literal that [`unquote`] reads back.
pub fn quoted<T: AsRef<[u8]> + ?Sized>(text: &T) -> impl Display {
    from_fn(move |f| {
        f.write_char('"')?;
        for chunk in text.as_ref().utf8_chunks() {
            for letter in chunk.valid().chars() {
                match letter {
                    '"' | '\\' | '\n' | '\r' | '\t' => write!(f, "{}", letter.escape_default()),
                    _ if letter.is_control() => write!(f, "\\u{:04x}", u32::from(letter)),
                    _ => f.write_char(letter),
                }?;
            }
            chunk.invalid().iter().try_for_each(|byte| write!(f, "\\x{byte:02x}"))?;
        }
        f.write_char('"')
    })
}

/// Decodes what follows a backslash.
fn unescape(input: &mut &[u8], bytes: &mut Vec<u8>) -> Option<()> {
    if input.first()?.is_ascii_digit() {
        bytes.push(u8::try_from(take_digits(input, 3, 8)?).ok()?);
        return Some(());
    }
    let byte = match *input.split_off_first()? {
        b'a' => 7,
        b'b' => 8,
        b't' => 9,
        b'n' => 10,
        b'v' => 11,
        b'f' => 12,
        b'r' => 13,
        byte @ (b'\\' | b'"') => byte,
        b'x' => u8::try_from(take_digits(input, 2, 16)?).ok()?,
        letter @ (b'u' | b'U') => {
            let code = take_digits(input, if letter == b'u' { 4 } else { 8 }, 16)?;
            bytes.extend(char::from_u32(code)?.encode_utf8(&mut [0; 4]).bytes());
            return Some(());
        }
        _ => return None,
    };
    bytes.push(byte);
    Some(())
}

/// Reads a number of exactly `count` digits, at most 8.
pub(crate) fn take_digits(input: &mut &[u8], count: usize, radix: u32) -> Option<u32> {
    let mut digits = input.split_off(..count)?.iter().map(|byte| char::from(*byte).to_digit(radix));
    digits.try_fold(0, |number, digit| Some(number * radix + digit?))
}
