//! The filter that keeps the lines of one pattern, and of no other.
//!
//! A wildcard stands for any text, so `job <_> done` alone would also keep the lines of `job <_> failed but is done`.

use super::patterns::{PatternShape, PatternSummary, pattern_filter};
use crate::stages::LinePattern;
use strobe_log_syntax::quoting::quoted;

/// How to tell the lines of a pattern from those of the others.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExactPatternFilter {
    /// LogQL stages that keep the pattern's lines, and exclude those of `narrower`.
    pub stages: String,
    /// The other patterns of its service, or single shapes of them, whose lines it matches too.
    pub narrower: Vec<String>,
    /// Whether it also matches lines of another service.
    pub matches_other_services: bool,
    /// Whether the stages still keep lines of another pattern of its service.
    pub is_ambiguous: bool,
}

/// The patterns that a filter excludes.
struct Exclusions<'a> {
    pattern: &'a PatternSummary,
    compiled: Vec<LinePattern>,
    filter: ExactPatternFilter,
}

impl ExactPatternFilter {
    /// Compares a pattern with `all`, of which the most frequent come first.
    #[must_use]
    pub fn of(pattern: &PatternSummary, all: &[PatternSummary]) -> Self {
        let filter = Self { stages: pattern_filter(&pattern.text), ..Self::default() };
        let Ok(own) = LinePattern::for_filter(&pattern.text) else { return filter };

        let mut exclusions = Exclusions { pattern, compiled: Vec::new(), filter };
        for other in all {
            let is_same_service = other.service == pattern.service;
            let mut reached = other.shapes.iter().filter(|shape| reaches(&own, shape)).peekable();
            if is_same_service && other.text == pattern.text || reached.peek().is_none() {
                continue;
            }

            if !is_same_service {
                exclusions.filter.matches_other_services = true;
            } else if !exclusions.add(&other.text) {
                // The two patterns cross, but each line has only one shape.
                for shape in reached {
                    exclusions.filter.is_ambiguous |= !exclusions.add(&shape.text);
                }
            }
        }
        exclusions.filter
    }
}

impl Exclusions<'_> {
    /// Excludes the lines of `text`. Returns false if that would lose some of the pattern's own, or make it too long.
    fn add(&mut self, text: &str) -> bool {
        if self.compiled.iter().any(|wider| wider.fits(text.as_bytes())) {
            return true;
        }
        if self.filter.stages.len() + text.len() > STAGES_BYTES_MAX {
            return false;
        }
        let Ok(narrower) = LinePattern::for_filter(text) else { return false };
        if self.pattern.shapes.iter().any(|shape| reaches(&narrower, shape)) {
            return false;
        }

        self.compiled.push(narrower);
        self.filter.stages += &format!(" !> {}", quoted(text));
        self.filter.narrower.push(text.to_owned());
        true
    }
}

/// Returns whether a pattern matches all lines of a shape, or one of its samples.
fn reaches(pattern: &LinePattern, shape: &PatternShape) -> bool {
    let mut texts = std::iter::once(&shape.text).chain(&shape.samples);
    texts.any(|text| pattern.fits(text.as_bytes()))
}

/// A filter has to fit into a URL.
const STAGES_BYTES_MAX: usize = 8 << 10;
