//! Counts what the line protocols leave out. The counters are `Relaxed`.

use std::sync::atomic::{AtomicU64, Ordering};
use strobe_formats::line_metrics::DecodedLines;

/// Counts what was not stored as samples, of the protocols that send lines of text.
#[derive(Debug, Default)]
pub struct LineCounts {
    pub malformed: AtomicU64,
    pub strings: AtomicU64,
    pub dropped_datagrams: AtomicU64,
}

impl LineCounts {
    /// Returns a text that names the malformed lines, if there are any.
    pub(super) fn count(&self, lines: &DecodedLines) -> Option<String> {
        self.malformed.fetch_add(lines.malformed_lines, Ordering::Relaxed);
        self.strings.fetch_add(lines.texts.len() as u64, Ordering::Relaxed);
        (lines.malformed_lines > 0)
            .then(|| format!("{} dropped={}", lines.mistakes.join("; "), lines.malformed_lines))
    }
}
