//! The dialects of CSV that programs and spreadsheets save: delimiter and number format.

use crate::error::CliError;
use crate::text_stream::{self, DecodedStream};
use std::io::{self, BufRead, BufReader, Chain, Cursor, Read};

/// A table's bytes from its first line on, and its delimiter.
pub(super) struct TableText<R> {
    pub(super) rest: Chain<Cursor<Vec<u8>>, BufReader<DecodedStream<R>>>,
    pub(super) delimiter: u8,
}

/// Detects the delimiter from the first line, without waiting for more of a pipe.
///
/// # Errors
/// Reading fails.
pub(super) fn open<R: Read>(input: R) -> io::Result<TableText<R>> {
    let mut input = BufReader::new(text_stream::decode(input));
    let mut first = Vec::new();
    input.read_until(b'\n', &mut first)?;

    // Excel names the delimiter in a line `sep=;`, which is not part of the table.
    if let [b's', b'e', b'p', b'=', delimiter, b'\r' | b'\n', ..] = first[..] {
        let end = first.iter().position(|byte| *byte == b'\n').map_or(first.len(), |at| at + 1);
        first.drain(..end);
        return Ok(TableText { rest: Cursor::new(first).chain(input), delimiter });
    }

    // The comma is tried last: beside another delimiter it is a decimal mark.
    let line = first.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let delimiter = *b";\t,".iter().find(|sign| line.contains(sign)).unwrap_or(&b',');
    Ok(TableText { rest: Cursor::new(first).chain(input), delimiter })
}

/// Parses a number with a decimal point or comma, and with any thousands separators.
///
/// # Errors
/// It is not a number, or it is ambiguous.
pub(super) fn number(text: &str, delimiter: u8) -> Result<f64, CliError> {
    let text = text.trim();
    if let Ok(number) = text.parse() {
        return Ok(number);
    }

    // Spaces, also non-breaking ones, and apostrophes only ever separate thousands.
    let wrong = || format!("{text:?} is not a number");
    let plain: String =
        text.chars().filter(|letter| !" \u{a0}\u{202f}'".contains(*letter)).collect();
    let marks: Vec<char> = plain.chars().filter(|letter| ".,".contains(*letter)).collect();
    let last = *marks.last().ok_or_else(|| CliError::usage(wrong()))?;
    let count_of_last = marks.iter().filter(|mark| **mark == last).count();

    // If both kinds of mark occur, the last is the decimal mark, and it may occur only once.
    if 1 < count_of_last && count_of_last < marks.len() {
        return Err(CliError::usage(wrong()));
    }

    // In a comma-separated file, `1,234` can be read in both ways. That is not guessed.
    let digits_behind = plain.rsplit(last).next().map_or(0, str::len);
    let is_one = marks.len() == 1;
    if is_one && last == ',' && delimiter == b',' && digits_behind == 3 {
        return Err(CliError::usage(format!(
            "the comma in {text:?} could be a thousands or a decimal separator; write the number without it"
        )));
    }

    // A mark that occurs several times separates thousands.
    let has_fraction = count_of_last == 1;
    let mut number = String::with_capacity(plain.len());
    for (at, letter) in plain.char_indices() {
        let is_last = plain.rfind(last) == Some(at) && has_fraction;
        match letter {
            '.' | ',' if is_last => number.push('.'),
            '.' | ',' => {}
            other => number.push(other),
        }
    }
    number.parse().map_err(|_| CliError::usage(wrong()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        for (text, delimiter, wanted) in [
            ("19.5", b',', 19.5),
            ("-1e3", b',', -1000.0),
            ("19,5", b';', 19.5),
            ("1,234", b';', 1.234),
            ("1.234,5", b';', 1234.5),
            ("1,234.5", b',', 1234.5),
            ("1,234,567", b',', 1_234_567.0),
            ("1 234,5", b';', 1234.5),
            ("1'234.5", b';', 1234.5),
            ("19,5", b',', 19.5),
        ] {
            assert_eq!(
                number(text, delimiter).map_err(|why| why.to_string()),
                Ok(wanted),
                "{text}"
            );
        }
        assert!(
            number("1,234", b',')
                .unwrap_err()
                .to_string()
                .contains("a thousands or a decimal separator")
        );
        for text in ["many", "1.2.3,4,5", "", "12 %", "1-2"] {
            assert!(number(text, b';').is_err(), "{text}");
        }
    }
}
