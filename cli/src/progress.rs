//! A progress bar, which is drawn only on a terminal.

use std::io::{IsTerminal, Write};

pub(crate) fn bar(share_done: f64) -> String {
    let cells = (1..=WIDTH)
        .map(|cell| if f64::from(cell) <= share_done * f64::from(WIDTH) { '#' } else { ' ' });
    format!("[{}]", String::from_iter(cells))
}

/// Replaces the line that was drawn before.
pub(crate) fn draw(line: &str) {
    let mut out = std::io::stderr();
    if out.is_terminal() {
        drop(write!(out, "\r\x1b[K{line}"));
    }
}

const WIDTH: u8 = 30;
