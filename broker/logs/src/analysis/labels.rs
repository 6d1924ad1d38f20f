//! The labels of the series that describe streams and patterns.

use strobe_config::labels::STATISTIC_LABELS;
use strobe_log_patterns::PatternId;
use strobe_wire::logs::LogLabel;

/// Returns a stream's labels for a series. Those that clash with the series' own get the prefix `exported_`.
pub(super) fn exported<'a>(stream: impl Iterator<Item = &'a LogLabel> + 'a) -> Vec<LogLabel> {
    let export = |label: &LogLabel| match STATISTIC_LABELS.contains(&label.name.as_str()) {
        true => LogLabel::new(format!("exported_{}", label.name), label.value.as_str()),
        false => label.clone(),
    };
    stream.map(export).collect()
}

/// Returns the labels of a series that shows a pattern's text.
///
/// It has all labels of a stream that had the pattern, so only those who may read that stream can see the text.
pub(super) fn with_pattern(stream: &[LogLabel], id: PatternId, text: &str) -> Vec<LogLabel> {
    let mut labels = exported(stream.iter());
    labels.push(LogLabel::new("pattern_id", id.to_string()));
    labels.push(LogLabel::new("pattern", shortened(text)));
    labels
}

/// Cuts a long pattern so that it still matches its lines.
fn shortened(pattern: &str) -> String {
    if pattern.len() <= PATTERN_BYTES_MAX {
        return pattern.to_owned();
    }
    let mut start =
        pattern.split_at(pattern.floor_char_boundary(PATTERN_BYTES_MAX - WILDCARD.len())).0;

    // The cut may fall within a wildcard or just after one, and two in a row are invalid.
    while let Some(shorter) = [WILDCARD, "<_", "<"].iter().find_map(|end| start.strip_suffix(end)) {
        start = shorter;
    }
    format!("{start}{WILDCARD}")
}

const PATTERN_BYTES_MAX: usize = 512;
const WILDCARD: &str = "<_>";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_pattern_ends_with_one_whole_wildcard() {
        for length in 500..520 {
            let short = shortened(&format!("{}<_>{}", "a".repeat(length), "é".repeat(20)));
            assert!(short.len() <= PATTERN_BYTES_MAX);
            let literals = short.strip_suffix(WILDCARD).unwrap();
            assert!(!literals.ends_with(WILDCARD), "{short}");
            assert!(!literals.replace(WILDCARD, "").contains('<'), "{short}");
        }
    }
}
