//! Prometheus 3's durations and numbers, which promql-parser lacks: `[300]`, `[2 * step()]`, `offset (1h / 2)` and
//! `1_000`. They are computed here, and the parser is given plain ones.

use crate::tokens::{Token, TokenKind, first_token};
use strobe_wire::settings::prometheus_duration_ms;

/// What is wrong with a duration, and at which byte of the query.
pub(crate) struct DurationError {
    pub(crate) at: usize,
    pub(crate) what: String,
}

/// Reads one expression. Its methods return seconds, or `None` for a syntax error.
struct DurationReader<'a> {
    rest: &'a str,
    step_seconds: f64,
    operands_left: usize,
}

/// The start of a text, and what takes its place.
struct TextReplacement {
    length: usize,
    text: String,
}

/// Returns the query with only plain durations and numbers. What is no duration at all is left to the parser.
pub(crate) fn resolve_durations(text: &str, step_seconds: f64) -> Result<String, DurationError> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    let mut is_in_range = false;
    let mut follows_operand = false;

    while !rest.is_empty() {
        let Token { kind, length } = first_token(rest);
        // Elsewhere a colon may begin a metric's name.
        let (word, behind) =
            rest.split_at(if is_in_range && rest.starts_with(':') { 1 } else { length });
        is_in_range = word == "[" || is_in_range && word != "]";
        let reader = DurationReader { rest: behind, step_seconds, operands_left: OPERANDS_MAX };

        let replacement = match word {
            "[" | ":" if is_in_range => reader.range(word),
            _ if follows_operand && word.eq_ignore_ascii_case("offset") => reader.offset(),
            _ => Ok(None),
        };
        let at = text.len() - behind.len();
        rest = behind;
        match replacement.map_err(|what| DurationError { at, what })? {
            Some(replacement) => {
                out += &replacement.text;
                rest = behind.split_at(replacement.length).1;
            }
            None if kind == Some(TokenKind::Number) && number(word).is_some() => {
                out += &word.replace('_', "");
            }
            None => out += word,
        }
        if let Some(kind) = kind {
            follows_operand = kind != TokenKind::Symbol || matches!(word, "]" | "}" | ")");
        }
    }
    Ok(out)
}

impl<'a> DurationReader<'a> {
    fn range(self, opening: &str) -> Result<Option<TextReplacement>, String> {
        self.replace(Self::sum, |ms| (ms >= 1.0).then(|| format!("{opening}{} ", plain(ms))))
    }

    /// Without parentheses, only the first operand belongs to the offset.
    fn offset(self) -> Result<Option<TextReplacement>, String> {
        self.replace(
            |it| it.signed(Self::operand),
            |ms| {
                let sign = if ms < 0.0 { "-" } else { "" };
                // The parser takes zero only as a number.
                Some(if ms == 0.0 {
                    "offset 0 ".to_owned()
                } else {
                    format!("offset {sign}{} ", plain(ms.abs()))
                })
            },
        )
    }

    fn replace(
        mut self,
        read: fn(&mut Self) -> Option<f64>,
        write: impl FnOnce(f64) -> Option<String>,
    ) -> Result<Option<TextReplacement>, String> {
        let whole = self.rest;
        let seconds = read(&mut self);
        if self.operands_left == 0 {
            return Err(format!("a duration must have fewer than {OPERANDS_MAX} terms"));
        }
        let length = whole.len() - self.rest.len();
        let written = whole.split_at(length).0.trim();
        let Some(seconds) = seconds else {
            // promql-parser 0.11 panics at some numbers in this place.
            return if written.is_empty() || written == "-" {
                Ok(None)
            } else {
                Err(format!("expected a duration after {written:?}"))
            };
        };

        // A plain duration stays as it is, and so do the positions of errors behind it.
        if duration_seconds(written.strip_prefix('-').unwrap_or(written)).is_some_and(|it| it > 0.0)
        {
            return Ok(None);
        }
        if seconds.is_nan() || seconds.abs() > SECONDS_MAX {
            return Err(format!("{written:?} is not a duration: it is out of range"));
        }
        // 1.001 × 1000 is a little below 1001.
        let ms = ((seconds * 1e6).round() / 1e3).trunc();
        let text = write(ms).ok_or("duration must be greater than 0")?;
        Ok(Some(TextReplacement { length, text }))
    }

    fn sum(&mut self) -> Option<f64> {
        let mut value = self.product()?;
        while let Some(sign) = self.take_any(&["+", "-"]) {
            value += if sign == "+" { self.product()? } else { -self.product()? };
        }
        Some(value)
    }

    fn product(&mut self) -> Option<f64> {
        let mut value = self.signed(Self::power)?;
        while let Some(operator) = self.take_any(&["*", "/", "%"]) {
            let right = self.signed(Self::power)?;
            match operator {
                "*" => value *= right,
                "/" => value /= right,
                _ => value %= right,
            }
        }
        Some(value)
    }

    fn signed(&mut self, read: fn(&mut Self) -> Option<f64>) -> Option<f64> {
        // Every recursion comes through here.
        self.operands_left = self.operands_left.checked_sub(1)?;
        match self.take_any(&["+", "-"]) {
            Some("-") => Some(-self.signed(read)?),
            Some(_) => self.signed(read),
            None => read(self),
        }
    }

    fn power(&mut self) -> Option<f64> {
        let base = self.operand()?;
        Some(if self.take_any(&["^"]).is_some() {
            base.powf(self.signed(Self::power)?)
        } else {
            base
        })
    }

    fn operand(&mut self) -> Option<f64> {
        let Some(opening) = self.take_any(&["(", "step", "min", "max"]) else {
            return self.take(|word| duration_seconds(word).or_else(|| number(word)));
        };
        if opening != "(" {
            self.take_any(&["("])?;
        }

        let mut value = if opening == "step" { self.step_seconds } else { self.sum()? };
        if matches!(opening, "min" | "max") {
            self.take_any(&[","])?;
            value = if opening == "min" { value.min(self.sum()?) } else { value.max(self.sum()?) };
        }
        self.take_any(&[")"]).map(|_| value)
    }

    fn take_any(&mut self, words: &[&'static str]) -> Option<&'static str> {
        self.take(|word| words.iter().copied().find(|it| it.eq_ignore_ascii_case(word)))
    }

    /// Moves past the next token if `read` accepts it.
    fn take<T>(&mut self, read: impl FnOnce(&'a str) -> Option<T>) -> Option<T> {
        let mut rest = self.rest;
        while !rest.is_empty() {
            let Token { kind, length } = first_token(rest);
            let (word, behind) = rest.split_at(length);
            if kind.is_some() {
                return read(word).inspect(|_| self.rest = behind);
            }
            rest = behind;
        }
        None
    }
}

/// Reads a duration whose numbers fit 32 bits, as `promql-parser` requires.
#[expect(clippy::cast_precision_loss, reason = "exact up to 285,000 years")]
pub(crate) fn duration_seconds(text: &str) -> Option<f64> {
    let total_ms = prometheus_duration_ms(text)?;
    let mut numbers = text.split(char::is_alphabetic).filter(|digits| !digits.is_empty());
    numbers.all(|digits| digits.parse::<u32>().is_ok()).then(|| total_ms as f64 / 1000.0)
}

/// Reads a number, in which an underscore may stand between two digits.
fn number(word: &str) -> Option<f64> {
    let hexadecimal = word.strip_prefix("0x").or_else(|| word.strip_prefix("0X"));
    let is_digit = |byte: u8| byte.is_ascii_digit() || hexadecimal.is_some() && byte != b'_';
    let is_misplaced =
        |&[before, byte, after]: &[u8; 3]| byte == b'_' && !(is_digit(before) && is_digit(after));
    if first_token(word).kind != Some(TokenKind::Number)
        || word.ends_with('_')
        || word.as_bytes().array_windows().any(is_misplaced)
    {
        return None;
    }
    match hexadecimal {
        Some(digits) => {
            usize::from_str_radix(&digits.replace('_', ""), 16).ok().map(crate::value::count)
        }
        None => word.replace('_', "").parse().ok(),
    }
}

/// Each part of a duration has to fit 32 bits.
fn plain(ms: f64) -> String {
    format!("{}h{}ms", (ms / HOUR_MS).floor(), ms % HOUR_MS)
}

const HOUR_MS: f64 = 3_600_000.0;
/// What Go's nanoseconds can hold.
const SECONDS_MAX: f64 = 9.2e9;
const OPERANDS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use crate::parse::{parse, parse_for_step};
    use proptest::prelude::*;

    #[test]
    fn expressions_equal_the_plain_durations() {
        for (text, plain) in [
            ("a[300]", "a[5m]"),
            ("a[1.001]", "a[1s1ms]"),
            ("a[(5+2) * 1m - 2^3^0]", "a[418s]"),
            ("a[4h % 3h # why\n / 2]", "a[30m]"),
            ("a[max(step(), 5s):step()/3]", "a[15s:5s]"),
            ("a offset -(1h / 2)", "a offset -30m"),
            ("a offset 60 * 2", "a offset 1m * 2"),
            ("rate(a[100d + 0x10]) > 1_000", "rate(a[100d16s]) > 1000"),
        ] {
            assert_eq!(parse_for_step(text, 15_000).unwrap(), parse(plain).unwrap(), "{text}");
        }
    }

    #[test]
    fn invalid_expressions_are_refused() {
        let deep = format!("a[{}1]", "(".repeat(30_000));
        for text in [
            "a[0]",
            "a[1m-2m]",
            "a[1/0]",
            "a[.5e999]",
            "a[.5e999+]",
            "a[step()]",
            "a[1m+]",
            "1__0",
            "1_",
            &deep,
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn no_expression_panics(inner in r"(\[|\]|:|\(|\)|-|\^|/|,| |\.5|0|1e999|5m|_|é|min|step| offset ){0,9}") {
            drop(parse(&format!("a[{inner}]")));
            drop(parse(&format!("a offset {inner}")));
        }
    }
}
