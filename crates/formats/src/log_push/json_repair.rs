//! Reads JSON as logging libraries write it, so that one odd value does not cost a whole request.
//!
//! JavaScript cuts strings within surrogate pairs, Python writes `NaN`, shell scripts leave control characters
//! unescaped, and any of them may nest an application's data deeper than `serde_json` reads.

use super::{after_json_string, without_byte_order_mark};
use serde::de::DeserializeOwned;
use serde_json::Value;
use strobe_log_syntax::json::{JsonReader, unescape};

/// Parses JSON. If it is invalid even without its odd values, the error is that of the original.
pub(super) fn parse_leniently<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    let json = without_byte_order_mark(json);
    serde_json::from_slice(json)
        .or_else(|error| repair(json).and_then(|it| serde_json::from_slice(&it).ok()).ok_or(error))
}

fn repair(mut json: &[u8]) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(json.len());
    let mut buffer = Vec::new();
    let mut depth = 0_usize;
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    while let Some((&first, after)) = json.split_first() {
        let text = match first {
            b'"' => {
                json = after_json_string(after)?;
                unescape(after.get(..after.len() - json.len() - 1)?, &mut buffer)
            }
            b'{' | b'[' if depth >= DEPTH_MAX => {
                json.split_off(..JsonReader::new(json).skip_container().ok()?.len())?
            }
            _ if is_word(&first) => {
                let word =
                    json.split_off(..json.iter().take_while(|byte| is_word(byte)).count())?;
                let is_unbounded =
                    str::from_utf8(word).ok()?.parse().is_ok_and(|it: f64| !it.is_finite());
                if !is_unbounded {
                    out.extend_from_slice(word);
                    continue;
                }
                word
            }
            _ => {
                depth = (depth + usize::from(b"{[".contains(&first)))
                    .checked_sub(b"}]".contains(&first).into())?;
                out.push(first);
                json = after;
                continue;
            }
        };
        serde_json::to_writer(&mut out, &Value::from(String::from_utf8_lossy(text))).ok()?;
    }
    Some(out)
}

/// `serde_json` stops at 128. What is deeper is kept as text.
const DEPTH_MAX: usize = 120;
