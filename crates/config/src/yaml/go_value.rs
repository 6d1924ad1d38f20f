//! Reads the output of a template as Alertmanager does in a webhook's `payload` and in PagerDuty's `details`.
//!
//! Its YAML library follows version 1.1, in which `no` is false and `010` is 8.

use super::node::{NodeContent, YamlNode};
use super::tree_builder::parse;
use serde_json::{Map, Number, Value};

/// Returns the list, map, number, truth value or null that `text` spells, and otherwise `text` as it is.
#[must_use]
pub fn structure_of(text: &str) -> Value {
    // JSON is YAML too, and its parser is faster.
    let json = text.starts_with(['[', '{']).then(|| serde_json::from_str(text).ok()).flatten();

    // The text may come from a label, whose aliases must not multiply its size.
    let mut bytes_left = GROWTH_FACTOR_MAX * (text.len() + 1);
    let value = json.or_else(|| convert(&parse("", text.as_bytes()).ok()?, &mut bytes_left));
    value.filter(|value| !value.is_string()).unwrap_or_else(|| text.into())
}

fn convert(node: &YamlNode, bytes_left: &mut usize) -> Option<Value> {
    *bytes_left = bytes_left.checked_sub(1 + node.text().map_or(0, str::len))?;
    Some(match &node.content {
        NodeContent::Null => Value::Null,
        NodeContent::Scalar { text, is_plain } => {
            is_plain.then(|| typed_scalar(text)).flatten().unwrap_or_else(|| Value::from(&**text))
        }
        NodeContent::List(items) => {
            items.iter().map(|item| convert(item, bytes_left)).collect::<Option<_>>()?
        }
        NodeContent::Map(entries) => {
            let mut map = Map::new();
            for entry in entries.iter() {
                // Alertmanager drops an entry whose key is no string.
                if let Value::String(key) = convert(&entry.key, bytes_left)? {
                    map.insert(key, convert(&entry.value, bytes_left)?);
                }
            }
            map.into()
        }
    })
}

fn typed_scalar(text: &str) -> Option<Value> {
    let is_among = |words: &str| words.split(' ').any(|word| word == text);
    if is_among("y Y yes Yes YES true True TRUE on On ON") {
        return Some(true.into());
    }
    if is_among("n N no No NO false False FALSE off Off OFF") {
        return Some(false.into());
    }

    let starts_number = |first: char| first.is_ascii_digit() || "+-.".contains(first);
    let digits = text.starts_with(starts_number).then(|| text.replace('_', ""))?;
    integer(&digits).or_else(|| float(&digits)).map(Value::Number)
}

fn integer(text: &str) -> Option<Number> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).to_ascii_lowercase();
    let prefixes = [("0x", 16), ("0b", 2), ("0o", 8), ("0", 8), ("", 10)];
    let (digits, radix) = prefixes.into_iter().find_map(|(prefix, radix)| {
        let digits = unsigned.strip_prefix(prefix)?;
        digits.starts_with(char::is_alphanumeric).then_some((digits, radix))
    })?;
    let size = i128::from_str_radix(digits, radix).ok()?;
    Number::from_i128(if text.starts_with('-') { -size } else { size })
}

fn float(text: &str) -> Option<Number> {
    // Go writes a whole float without a fraction. JSON has no infinities, so those stay text.
    let number: f64 = text.parse().ok()?;
    number.to_string().parse::<i64>().ok().map(Number::from).or_else(|| Number::from_f64(number))
}

const GROWTH_FACTOR_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The expected values are those of `gopkg.in/yaml.v2` 2.4.0.
    #[test]
    fn output_is_read_as_alertmanager_reads_it() {
        #[rustfmt::skip]
        let cases = json!([
            ["", null], ["~", null], ["#ops", null], [" 3\n", 3], ["0", 0], ["-7", -7], ["+7", 7], ["1.50", 1.5],
            ["1.0", 1], ["1e3", 1000], ["010", 8], ["089", 89], ["0x1F", 31], ["1_000", 1000], ["no", false],
            ["On", true], ["disk: full", {"disk": "full"}], ["value1:", {"value1": null}], ["1: a\nb: c", {"b": "c"}],
            ["[a, 1, 'no', no]", ["a", 1, "no", false]], ["- a\n- b: 2", ["a", {"b": 2}]],
            ["{\"a\":\"b:\",\"c\":\"1\"}", {"a": "b:", "c": "1"}],
        ]);
        for case in cases.as_array().unwrap() {
            assert_eq!(structure_of(case[0].as_str().unwrap()), case[1], "{case}");
        }

        #[rustfmt::skip]
        let texts = [
            "db-1", "\"quoted\"", "2024-01-02", "12:30", "1.2.3", "a: b: c", "{{ x }}", "*all", "@here", "93% full",
            "1234e5678901abcd", "! x", "|", "x: [1",
        ];
        for text in texts {
            assert_eq!(structure_of(text), text);
        }
    }

    #[test]
    fn text_that_would_be_cut_or_multiplied_stays_text() {
        let aliases = format!("[&a {}{}]", "x".repeat(1000), ", *a".repeat(100));
        for text in ["[FIRING:1] DiskFull", "a: 1\na: 2", "a: b\n---\nc: d", "-.inf", &aliases] {
            assert_eq!(structure_of(text), text);
        }
    }
}
