//! Reads logfmt in place: pairs such as `a=1 b="two words" flag`.

use crate::Strictness;
use crate::json::take_quoted;

#[derive(Clone, Copy, Debug)]
pub struct LogfmtPair<'a> {
    pub key: &'a [u8],
    /// Without its quotes, but with its escapes. `None` for a key without `=`.
    pub value: Option<&'a [u8]>,
    pub is_quoted: bool,
}

/// Takes the pair that `rest` begins with. If lenient, a value without quotes reaches to the next space, as in
/// `url=/a?b=c`. On an error, `rest` begins at the byte that is wrong.
#[inline]
pub fn take_pair<'a>(
    rest: &mut &'a [u8],
    strictness: Strictness,
) -> Result<LogfmtPair<'a>, &'static str> {
    match strictness {
        Strictness::Loki => take_pair_of(rest, is_plain),
        Strictness::Lenient => take_pair_of(rest, |byte| !byte.is_ascii_whitespace()),
    }
}

/// Like [`take_pair`], for a query. Unless it is strict, it keeps a value such as `/a?b=c`, which Loki drops.
#[inline]
pub fn take_queried_pair<'a>(
    rest: &mut &'a [u8],
    is_strict: bool,
) -> Result<LogfmtPair<'a>, &'static str> {
    if is_strict { take_pair_of(rest, is_plain) } else { take_pair_of(rest, |byte| byte > b' ') }
}

#[inline]
fn take_pair_of<'a>(
    rest: &mut &'a [u8],
    is_in_value: impl Fn(u8) -> bool,
) -> Result<LogfmtPair<'a>, &'static str> {
    let key = take_while(rest, is_plain);
    let mut value = None;
    if let Some(after) = rest.strip_prefix(b"=").filter(|_| !key.is_empty()) {
        *rest = after;
        if let Some(after) = rest.strip_prefix(b"\"") {
            *rest = after;
            let value = take_quoted(rest).ok_or_else(|| {
                *rest = b"";
                "unterminated quoted value"
            })?;
            return Ok(LogfmtPair { key, value: Some(value), is_quoted: true });
        }
        value = Some(take_while(rest, is_in_value));
    }

    match rest.first() {
        Some(b'=') => Err("unexpected '='"),
        Some(b'"') => Err("unexpected '\"'"),
        _ => Ok(LogfmtPair { key, value, is_quoted: false }),
    }
}

fn is_plain(byte: u8) -> bool {
    byte > b' ' && byte != b'=' && byte != b'"'
}

pub fn take_while<'a>(rest: &mut &'a [u8], belongs: impl Fn(u8) -> bool) -> &'a [u8] {
    let length = rest.iter().position(|byte| !belongs(*byte)).unwrap_or(rest.len());
    rest.split_off(..length).unwrap_or_default()
}
