//! Decodes the text files that people write: UTF-8, or UTF-16 with a byte order mark, as Notepad and PowerShell save it.
//!
//! No other encoding is guessed, because a wrong guess would silently change labels and passwords.

mod watched;

pub use watched::WatchedText;

use std::path::Path;

/// Why a file has no text. The caller adds the file's name.
#[derive(Debug, thiserror::Error)]
pub enum TextFileError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// It is in a legacy encoding such as Windows-1252, or damaged.
    #[error("line {line} is not {encoding}: save the file as UTF-8")]
    Encoding {
        /// The first line that cannot be decoded, from 1.
        line: usize,
        /// What the file was read as.
        encoding: &'static str,
    },
    /// It is UTF-16 without a byte order mark, or no text at all.
    #[error("line {line} has a zero byte: save the file as UTF-8")]
    ZeroByte {
        /// The line, from 1.
        line: usize,
    },
}

/// Reads and decodes a text file.
///
/// # Errors
/// The file cannot be read, or a line cannot be decoded.
pub fn read(path: &Path) -> Result<String, TextFileError> {
    decode(&std::fs::read(path)?)
}

/// Decodes `bytes`, and drops a byte order mark.
///
/// # Errors
/// Names the first line that cannot be decoded.
pub fn decode(bytes: &[u8]) -> Result<String, TextFileError> {
    match bytes {
        [0xff, 0xfe, units @ ..] => utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => utf16(units, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => utf8(text),
    }
}

fn utf8(bytes: &[u8]) -> Result<String, TextFileError> {
    let Some(first) = bytes.utf8_chunks().next() else { return Ok(String::new()) };
    if let Some((before, _)) = first.valid().split_once('\0') {
        return Err(TextFileError::ZeroByte { line: line_after(before) });
    }
    if !first.invalid().is_empty() {
        return Err(TextFileError::Encoding { line: line_after(first.valid()), encoding: "UTF-8" });
    }
    Ok(first.valid().to_owned())
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, TextFileError> {
    let invalid =
        |before: &str| TextFileError::Encoding { line: line_after(before), encoding: "UTF-16" };
    let (pairs, odd_byte) = bytes.as_chunks();

    let mut text = String::new();
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(character.map_err(|_| invalid(&text))?);
    }
    if odd_byte.is_empty() { Ok(text) } else { Err(invalid(&text)) }
}

fn line_after(text: &str) -> usize {
    1 + text.matches('\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a = \"Größe\"\r\nb = 1\n";

    fn in_utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn a_byte_order_mark_decides_the_encoding_and_is_dropped() {
        let marked = format!("\u{feff}{TEXT}");
        for (saved_as, bytes) in [
            ("UTF-8", TEXT.as_bytes().to_vec()),
            ("UTF-8 with a mark", marked.as_bytes().to_vec()),
            ("UTF-16LE", in_utf16(&marked, u16::to_le_bytes)),
            ("UTF-16BE", in_utf16(&marked, u16::to_be_bytes)),
        ] {
            assert_eq!(decode(&bytes).unwrap(), TEXT, "{saved_as}");
        }
        assert_eq!(decode(b"").unwrap(), "");
    }

    #[test]
    fn any_other_encoding_is_refused_with_its_line() {
        for (bytes, wanted) in [
            (b"a = 1\nb = \"Gr\xf6\xdfe\"\n".to_vec(), "line 2 is not UTF-8"),
            (b"a\nb = \"\x93\xfa\x96\x7b\"".to_vec(), "line 2 is not UTF-8"),
            (b"\xff\xfea\0\n\0b".to_vec(), "line 2 is not UTF-16"),
            (b"\xff\xfe\x00\xd8a\0".to_vec(), "line 1 is not UTF-16"),
            (in_utf16(TEXT, u16::to_le_bytes), "line 1 has a zero byte"),
            (in_utf16(TEXT, u16::to_be_bytes), "line 1 has a zero byte"),
        ] {
            assert_eq!(
                decode(&bytes).unwrap_err().to_string(),
                format!("{wanted}: save the file as UTF-8")
            );
        }
    }
}
