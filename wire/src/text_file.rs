//! Decodes text files in the encodings that people save them in: UTF-8 with or without a byte order mark,
//! UTF-16 as written by Notepad and spreadsheets, and Windows-1252 ("ANSI" on Windows).

mod watched;

#[doc(hidden)]
pub use watched::WatchedText;

use crate::utf16::Utf16Decoder;
use std::path::Path;

/// Reads a text file, detecting its encoding.
///
/// # Errors
/// The file cannot be read, or a line cannot be decoded.
pub fn read(path: &Path) -> Result<String, String> {
    decode(std::fs::read(path).map_err(|why| why.to_string())?)
}

/// Decodes `bytes`, detecting the encoding and dropping a byte order mark.
///
/// # Errors
/// Names the first line that cannot be decoded.
pub fn decode(bytes: Vec<u8>) -> Result<String, String> {
    match bytes.as_slice() {
        [0xef, 0xbb, 0xbf, text @ ..] => return decode(text.to_vec()),
        [0xff, 0xfe, units @ ..] => return utf16(units, Utf16Decoder::new(false)),
        [0xfe, 0xff, units @ ..] => return utf16(units, Utf16Decoder::new(true)),
        // Without a mark, a zero among the first two bytes gives UTF-16 away: 8-bit text has none.
        [0, second, ..] if *second != 0 => return utf16(&bytes, Utf16Decoder::new(true)),
        [first, 0, ..] if *first != 0 => return utf16(&bytes, Utf16Decoder::new(false)),
        _ => {}
    }

    // Almost any bytes are valid Windows-1252, so it is tried last.
    String::from_utf8(bytes).or_else(|error| windows_1252(error.as_bytes()))
}

fn utf16(bytes: &[u8], mut decoder: Utf16Decoder) -> Result<String, String> {
    let mut text = String::with_capacity(bytes.len() / 2);
    for read in bytes.iter().flat_map(|&byte| decoder.push(byte)) {
        text.push(read.ok_or_else(|| unreadable(text.as_bytes(), "UTF-16"))?);
    }
    if decoder.is_within_character() {
        Err(unreadable(text.as_bytes(), "UTF-16"))
    } else {
        Ok(text)
    }
}

/// Decodes bytes that are not valid UTF-8 as Windows-1252.
fn windows_1252(bytes: &[u8]) -> Result<String, String> {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        // A valid multi-byte sequence suggests damaged UTF-8, which guessing would garble.
        if !chunk.valid().is_ascii() {
            let valid = bytes.utf8_chunks().next().map_or("", |first| first.valid());
            return Err(unreadable(valid.as_bytes(), "UTF-8"));
        }

        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            // Outside 0x80 to 0x9f, each byte is the code point of the same number.
            let letter = match byte {
                0x80..=0x9f => WINDOWS_1252.get(usize::from(byte - 0x80)).copied(),
                other => Some(char::from(*other)),
            };
            let known = letter.filter(|letter| *letter != '\0');
            text.push(known.ok_or_else(|| unreadable(text.as_bytes(), "UTF-8"))?);
        }
    }
    Ok(text)
}

fn unreadable(before: &[u8], encoding: &str) -> String {
    let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
    format!("line {line} is not {encoding}: save the file as UTF-8")
}

/// The characters from 0x80 on, with 0 for unassigned bytes
/// (<https://encoding.spec.whatwg.org/index-windows-1252.txt>).
const WINDOWS_1252: [char; 32] = [
    '€', '\0', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\0', 'Ž', '\0', '\0', '‘',
    '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\0', 'ž', 'Ÿ',
];

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a = \"Größe\"\r\nb = 1\n";

    #[test]
    fn a_text_is_the_same_however_it_was_saved() {
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| TEXT.encode_utf16().flat_map(unit).collect::<Vec<_>>();
        let marked = |mark: &[u8], text: Vec<u8>| [mark.to_vec(), text].concat();
        for (saved_as, bytes) in [
            ("UTF-8", TEXT.as_bytes().to_vec()),
            ("UTF-8 with a mark", marked(b"\xef\xbb\xbf", TEXT.as_bytes().to_vec())),
            ("UTF-16LE", marked(b"\xff\xfe", utf16(u16::to_le_bytes))),
            ("UTF-16BE", marked(b"\xfe\xff", utf16(u16::to_be_bytes))),
            ("UTF-16LE without a mark", utf16(u16::to_le_bytes)),
            ("UTF-16BE without a mark", utf16(u16::to_be_bytes)),
            ("Windows-1252", b"a = \"Gr\xf6\xdfe\"\r\nb = 1\n".to_vec()),
        ] {
            assert_eq!(decode(bytes).as_deref(), Ok(TEXT), "{saved_as}");
        }
        assert_eq!(decode(b"10 \x80".to_vec()).as_deref(), Ok("10 €"));
        assert_eq!(decode(Vec::new()).as_deref(), Ok(""));
    }

    #[test]
    fn what_is_in_no_encoding_is_named_by_its_line() {
        for bytes in [&b"a\nb\x81"[..], "ü\nü\u{fc}".as_bytes().split_last().unwrap().1] {
            let why = decode(bytes.to_vec()).unwrap_err();
            assert!(why.starts_with("line 2 is not UTF-8"), "{why}");
        }
        let torn = decode(b"\xff\xfea\0\n\0b".to_vec()).unwrap_err();
        assert!(torn.starts_with("line 2 is not UTF-16"), "{torn}");
    }
}
