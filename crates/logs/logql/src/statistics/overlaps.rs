//! The filter that keeps the lines of one pattern, and of no other.
//!
//! A wildcard stands for any text, so `job <_> done` alone would also keep the lines of `job <_> failed but is done`.

use super::patterns::{PatternSummary, pattern_filter};
use crate::stages::LinePattern;
use strobe_log_syntax::quoting::quoted;

/// How to tell the lines of a pattern from those of the others.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExactPatternFilter {
    /// LogQL stages that keep the pattern's lines, and exclude those of `narrower`.
    pub stages: String,
    /// The other patterns of its service whose lines it matches too.
    pub narrower: Vec<String>,
    /// Whether it also matches lines of another service.
    pub matches_other_services: bool,
    /// Whether the stages still keep lines of another pattern of its service.
    pub is_ambiguous: bool,
}

impl ExactPatternFilter {
    /// Compares a pattern with the most frequent of `all`, which come first.
    #[must_use]
    pub fn of(pattern: &PatternSummary, all: &[PatternSummary]) -> Self {
        let mut filter = Self { stages: pattern_filter(&pattern.text), ..Self::default() };
        let Ok(own) = LinePattern::for_filter(&pattern.text) else { return filter };

        let mut excluded: Vec<LinePattern> = Vec::new();
        for other in all.iter().take(COMPARED_MAX).filter(|other| reaches(&own, other)) {
            if other.service != pattern.service {
                filter.matches_other_services = true;
                continue;
            }
            let is_excluded = excluded.iter().any(|wider| wider.fits(other.text.as_bytes()));
            if is_excluded || other.text == pattern.text {
                continue;
            }

            // Excluding a pattern that matches this one's lines would lose them.
            match LinePattern::for_filter(&other.text) {
                Ok(narrower) if !reaches(&narrower, pattern) && excluded.len() < EXCLUDED_MAX => {
                    excluded.push(narrower);
                    filter.stages += &format!(" !> {}", quoted(&other.text));
                    filter.narrower.push(other.text.clone());
                }
                _ => filter.is_ambiguous = true,
            }
        }
        filter
    }
}

/// Returns whether a pattern matches all lines of another, or one of its samples.
fn reaches(pattern: &LinePattern, other: &PatternSummary) -> bool {
    let mut texts = std::iter::once(&other.text).chain(&other.samples);
    texts.any(|text| pattern.fits(text.as_bytes()))
}

const COMPARED_MAX: usize = 2000;
const EXCLUDED_MAX: usize = 40;
