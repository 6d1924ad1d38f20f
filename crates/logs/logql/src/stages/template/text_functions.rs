//! Template functions on text. Lengths and positions count characters.

use super::budget::WorkBudget;
use super::values::text_value;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use gotmpl::Value;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use strobe_go_template::RenderError;

/// Returns `None` if no such function takes these arguments.
pub(super) fn call(
    name: &str,
    arguments: &[Value],
    budget: &mut WorkBudget,
) -> Result<Option<Value>, RenderError> {
    use Value::{Int, String as Text};
    let result = match (name, arguments) {
        (_, [Text(text)]) => convert(name, text)?,
        (_, [Text(first), Text(second)]) => return trim_or_test(name, [first, second], budget),
        (_, [Int(count), Text(text)]) => resize(name, *count, text, budget)?,
        ("substr", [Int(start), Int(end), Text(text)]) => {
            let end = usize::try_from(*end).unwrap_or(usize::MAX);
            Some(text.chars().take(end).skip(usize::try_from(*start).unwrap_or(0)).collect())
        }
        ("replace", [Text(old), Text(new), Text(text)]) => {
            budget.spend(text.matches(&**old).count().saturating_mul(new.len()))?;
            Some(text.replace(&**old, new))
        }
        ("Replace", [Text(text), Text(old), Text(new), Int(count)]) => {
            let count = usize::try_from(*count).unwrap_or(usize::MAX);
            budget.spend(text.matches(&**old).take(count).count().saturating_mul(new.len()))?;
            Some(text.replacen(&**old, new, count))
        }
        _ => None,
    };
    Ok(result.map(text_value))
}

/// Escapes text for the query of a URL.
pub(super) fn encode_query(text: &str) -> String {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b' ');
    utf8_percent_encode(text, ESCAPED).to_string().replace(' ', "+")
}

fn convert(name: &str, text: &str) -> Result<Option<String>, RenderError> {
    Ok(Some(match name {
        "lower" | "ToLower" => text.to_lowercase(),
        "upper" | "ToUpper" => text.to_uppercase(),
        "title" => title(text),
        "trim" | "TrimSpace" => text.trim().to_owned(),
        "urlencode" => encode_query(text),
        "urldecode" => {
            let is_escape =
                |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
            if !text.split('%').skip(1).all(is_escape) {
                return Err(RenderError::Invalid("invalid URL escape"));
            }
            percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
        }
        "b64enc" => STANDARD.encode(text),
        "b64dec" => String::from_utf8_lossy(
            &STANDARD_NO_PAD.decode(text.trim_end_matches('=')).or(Err("invalid base64"))?,
        )
        .into_owned(),
        _ => return Ok(None),
    }))
}

fn trim_or_test(
    name: &str,
    [first, second]: [&str; 2],
    budget: &mut WorkBudget,
) -> Result<Option<Value>, RenderError> {
    // The deprecated functions take the text first.
    let [part, text] = if name.starts_with('T') { [second, first] } else { [first, second] };
    if matches!(name, "trimAll" | "Trim" | "TrimLeft" | "TrimRight") {
        // Each character may be searched for in all of `part`.
        budget.spend(text.len().saturating_mul(part.len() / 64))?;
    }
    let is_listed = |letter: char| part.contains(letter);
    Ok(Some(match name {
        "contains" => Value::Bool(text.contains(part)),
        "hasPrefix" => Value::Bool(text.starts_with(part)),
        "hasSuffix" => Value::Bool(text.ends_with(part)),
        "trimAll" | "Trim" => text_value(text.trim_matches(is_listed)),
        "TrimLeft" => text_value(text.trim_start_matches(is_listed)),
        "TrimRight" => text_value(text.trim_end_matches(is_listed)),
        "trimPrefix" | "TrimPrefix" => text_value(text.strip_prefix(part).unwrap_or(text)),
        "trimSuffix" | "TrimSuffix" => text_value(text.strip_suffix(part).unwrap_or(text)),
        _ => return Ok(None),
    }))
}

fn resize(
    name: &str,
    signed_count: i64,
    text: &str,
    budget: &mut WorkBudget,
) -> Result<Option<String>, RenderError> {
    let count = usize::try_from(signed_count.unsigned_abs()).unwrap_or(usize::MAX);
    let length = text.chars().count();
    let head = || text.chars().take(count).collect::<String>();
    let tail = || text.chars().skip(length.saturating_sub(count)).collect::<String>();
    let mut repeat = |part: &str, times: usize| {
        budget.spend(part.len().saturating_mul(times)).map(|()| part.repeat(times))
    };

    Ok(Some(match name {
        "trunc" if signed_count < 0 => tail(),
        "trunc" => head(),
        "alignLeft" | "alignRight" if signed_count < 0 => text.to_owned(),
        "alignLeft" => head() + &repeat(" ", count.saturating_sub(length))?,
        "alignRight" => repeat(" ", count.saturating_sub(length))? + &tail(),
        "repeat" | "indent" | "nindent" if signed_count < 0 => {
            return Err(RenderError::Invalid("the count is negative"));
        }
        "repeat" => repeat(text, count)?,
        "indent" | "nindent" => {
            let mut lines = if name == "nindent" { vec![String::new()] } else { Vec::new() };
            for line in text.split('\n') {
                lines.push(repeat(" ", count)? + line);
            }
            lines.join("\n")
        }
        _ => return Ok(None),
    }))
}

fn title(text: &str) -> String {
    let mut result = String::new();
    let mut is_in_word = false;
    for letter in text.chars() {
        match is_in_word {
            true => result.push(letter),
            false => result.extend(letter.to_uppercase()),
        }
        is_in_word = letter.is_alphanumeric() || letter == '_';
    }
    result
}
