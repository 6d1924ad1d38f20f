//! What both line protocols produce.

use crate::remote_write::builder::MessageBuilder;
use strobe_wire::logs::LogLabel;

/// The samples of some lines, and what was left out.
#[derive(Debug)]
pub struct DecodedLines {
    pub messages: MessageBuilder,
    pub malformed_lines: u64,
    /// Each names one of the first malformed lines.
    pub mistakes: Vec<String>,
    /// Those of the samples whose times may have other values already.
    pub doubtful: MessageBuilder,
    /// The Influx points that have a string, for which a series has no place.
    pub texts: Vec<TextPoint>,
}

/// A point that has a string.
#[derive(Debug)]
pub struct TextPoint {
    pub measurement: String,
    pub tags: Vec<LogLabel>,
    pub time_ns: i64,
    /// All its fields, as logfmt.
    pub fields: String,
}

impl DecodedLines {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            messages: MessageBuilder::new(bytes_max),
            malformed_lines: 0,
            mistakes: Vec::new(),
            doubtful: MessageBuilder::new(bytes_max),
            texts: Vec::new(),
        }
    }

    pub(super) fn refuse(&mut self, line: &[u8], why: std::fmt::Arguments<'_>) {
        self.malformed_lines += 1;
        if self.mistakes.len() < MISTAKES_MAX {
            let shown =
                String::from_utf8_lossy(line.get(..SHOWN_BYTES_MAX).unwrap_or(line).trim_ascii());
            self.mistakes
                .push(format!("unable to parse '{}': {why}", shown.replace(char::is_control, "?")));
        }
    }
}

pub(super) fn without_byte_order_mark(text: &[u8]) -> &[u8] {
    text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text)
}

const MISTAKES_MAX: usize = 10;
const SHOWN_BYTES_MAX: usize = 120;
