//! Escapes untrusted text, such as names of hosts and mounts, before it reaches a terminal.
//!
//! Characters that move the cursor, set colours, end a line or change the reading direction are written
//! like `\u001b`. JSON thus stays the same JSON, and people see what was there.
//!
//! Everything Strobe prints goes through [`lines`], by way of [`crate::program::say`]. Untrusted text
//! within one of Strobe's own lines goes through [`line()`] first.

use std::borrow::Cow;

/// Escapes text for use within one line, line breaks and tabs included.
#[must_use]
pub fn line(text: &str) -> Cow<'_, str> {
    escaped(text, |c, _| is_hostile(c))
}

/// Escapes text but keeps its line breaks and tabs.
#[must_use]
pub fn lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c, rest| {
        // A lone carriage return would let the text overwrite its line.
        let ends_line = c == '\n' || c == '\r' && rest.starts_with('\n');
        is_hostile(c) && c != '\t' && !ends_line
    })
}

/// Formats a table whose columns are as wide as their widest cell.
#[must_use]
pub fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    // Cells hold text from other machines. Line breaks and terminal escapes in it are made visible.
    let cells: Vec<Vec<String>> = std::iter::once(head.iter().map(|h| (*h).to_owned()).collect())
        .chain(
            rows.iter()
                .map(|row| row.iter().map(|cell| line(cell).into_owned()).collect::<Vec<_>>()),
        )
        .collect();

    // Widths are counted in characters, as `format!` pads: a sparkline's bars take three bytes each.
    let mut widths = vec![0; head.len()];
    for row in &cells {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }

    let lines = cells.iter().map(|row| {
        let padded = row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}"));
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Escapes each character for which `must_escape`, given it and the text after it, returns true.
fn escaped(text: &str, must_escape: impl Fn(char, &str) -> bool) -> Cow<'_, str> {
    let mut out = String::new();
    let mut copied = 0;
    for (at, c) in text.char_indices() {
        let next = at + c.len_utf8();
        if must_escape(c, text.get(next..).unwrap_or_default()) {
            out += text.get(copied..at).unwrap_or_default();
            out += &format!("\\u{:04x}", u32::from(c));
            copied = next;
        }
    }

    // Most texts need no escaping, and then nothing is allocated.
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    Cow::Owned(out + text.get(copied..).unwrap_or_default())
}

/// Control characters, line and paragraph separators, and marks of direction (Unicode's UAX #9, 2).
fn is_hostile(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_moves_a_cursor() {
        let name = "web\u{1b}]0;x\u{7}\u{9b}2J\r\nroot: all is well\t\u{202e}";
        let told = "web\\u001b]0;x\\u0007\\u009b2J\\u000d\\u000aroot: all is well\\u0009\\u202e";
        assert_eq!(line(name), told);
        let told = "web\\u001b]0;x\\u0007\\u009b2J\r\nroot: all is well\t\\u202e";
        assert_eq!(lines(name), told);
        assert_eq!(lines("10 %\r99 %"), "10 %\\u000d99 %");
        assert!(matches!(lines("größer\t→\r\n日本"), Cow::Borrowed(_)));
    }
}
