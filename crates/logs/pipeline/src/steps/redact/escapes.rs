//! Shows a text without the colours and escapes that can stand between a key and its value.

use std::ops::Range;
use strobe_log_syntax::decolorize::skip_sequence;

/// A text as a reader would see it.
#[derive(Debug, Default)]
pub(super) struct PlainText {
    pub(super) bytes: Vec<u8>,
    /// In their order.
    escapes: Vec<EscapePlace>,
}

#[derive(Debug)]
struct EscapePlace {
    /// Empty for a colour.
    plain: Range<usize>,
    original_end: usize,
}

impl PlainText {
    /// Returns `None` if the text has nothing to decode.
    pub(super) fn of(text: &[u8]) -> Option<Self> {
        let mut plain = Self::default();
        let mut done = 0;
        let first = memchr::memchr3(0x1b, b'\\', b'#', text)
            .into_iter()
            .chain(memchr::memchr2(b'%', b'&', text))
            .min()?;
        for (at, _) in text
            .iter()
            .enumerate()
            .skip(first)
            .filter(|(_, byte)| matches!(byte, 0x1b | b'\\' | b'#' | b'%' | b'&'))
        {
            let Some(before) = text.get(done..at) else { continue };
            let mut rest = text.get(at..)?;
            let Some(meaning) = take_escape(&mut rest) else { continue };

            plain.bytes.extend_from_slice(before);
            let start = plain.bytes.len();
            plain.bytes.extend_from_slice(meaning);
            done = text.len() - rest.len();
            plain.escapes.push(EscapePlace { plain: start..plain.bytes.len(), original_end: done });
        }
        plain.escapes.first()?;
        plain.bytes.extend_from_slice(text.get(done..)?);
        Some(plain)
    }

    /// Returns where a part is in the original text, without the colours around it.
    pub(super) fn original(&self, part: &Range<usize>) -> Range<usize> {
        let moved = |offset: usize, passed: usize| {
            let last = passed.checked_sub(1).and_then(|index| self.escapes.get(index));
            last.map_or(offset, |escape| escape.original_end + offset - escape.plain.end)
        };
        let start =
            moved(part.start, self.escapes.partition_point(|it| it.plain.end <= part.start));
        start..moved(part.end, self.escapes.partition_point(|it| it.plain.start < part.end))
    }
}

/// Takes an escape, and returns what it stands for.
fn take_escape(rest: &mut &[u8]) -> Option<&'static [u8]> {
    let text = *rest;
    let after = |prefix: &[u8]| {
        text.get(prefix.len()..)
            .filter(|_| text.iter().zip(prefix).all(|(a, b)| a.eq_ignore_ascii_case(b)))
    };
    if let Some(sequence) =
        ESCAPE_CHARACTERS.iter().find_map(|it| after(it)).filter(|it| it.starts_with(b"["))
    {
        *rest = skip_sequence(sequence)?;
        return Some(b"");
    }
    PUNCTUATION
        .iter()
        .find_map(|[escape, meaning]| after(escape).map(|after| *rest = after).map(|()| *meaning))
}

/// As a terminal gets it, and as JSON, Python, Ruby, C and rsyslog write it.
const ESCAPE_CHARACTERS: [&[u8]; 6] = [b"\x1b", br"\u001b", br"\x1b", br"\e", br"\033", b"#033"];
/// In a URL within a URL, in nginx's log, in HTML, and in the JSON of Gson and .NET.
#[rustfmt::skip]
const PUNCTUATION: [[&[u8]; 2]; 15] = [
    [b"%3d", b"="], [b"%3a", b":"], [b"%3f", b"?"], [b"%26", b"&"], [b"%22", b"\""], [b"%5b", b"["], [b"%5d", b"]"],
    [br"\x22", b"\""], [b"&quot;", b"\""], [b"&#34;", b"\""],
    [br"\u003d", b"="], [br"\u0022", b"\""], [br"\u0027", b"'"], [br"\u003c", b"<"], [br"\u003e", b">"],
];
