//! The filter that keeps the lines of one pattern, and of no other.
//!
//! A wildcard stands for any text, so `job <_> done` alone would also keep the lines of `job <_> failed but is done`.

use super::pattern_shape::ShapeTest;
use super::patterns::{PatternSummary, pattern_filter};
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
    bytes: usize,
    filter: ExactPatternFilter,
}

impl ExactPatternFilter {
    /// Compares a pattern with `all`, of which the most frequent come first.
    #[must_use]
    pub fn of(pattern: &PatternSummary, all: &[PatternSummary]) -> Self {
        let filter = Self { stages: pattern_filter(&pattern.text), ..Self::default() };
        let Some(own) = ShapeTest::of(&pattern.text) else { return filter };

        let mut exclusions = Exclusions { pattern, compiled: Vec::new(), bytes: 0, filter };
        for other in all {
            let mut reached = other.shapes.iter().filter(|shape| own.reaches(shape)).peekable();
            if reached.peek().is_none() {
                continue;
            }

            if other.service != pattern.service {
                exclusions.filter.matches_other_services = true;
            } else if other.text != pattern.text && !exclusions.add(&other.text) {
                // The two patterns cross, but each line has only one shape.
                for shape in reached {
                    exclusions.filter.is_ambiguous |= !exclusions.add(&shape.text);
                }
            }
        }
        let mut filter = exclusions.filter;
        filter.stages += &excluding_stages(&filter.narrower);
        filter
    }
}

impl Exclusions<'_> {
    /// Excludes the lines of `text`. Returns false if that would lose some of the pattern's own, or make it too long.
    fn add(&mut self, text: &str) -> bool {
        if self.compiled.iter().any(|wider| wider.fits(text.as_bytes())) {
            return true;
        }
        if self.bytes + text.len() > EXCLUDED_BYTES_MAX {
            return false;
        }
        let Some(narrower) = ShapeTest::of(text) else { return false };
        if self.pattern.shapes.iter().any(|shape| narrower.reaches(shape)) {
            return false;
        }

        self.compiled.push(narrower.pattern);
        self.bytes += text.len();
        self.filter.narrower.push(text.to_owned());
        true
    }
}

/// A query may have only 100 patterns and regular expressions, so many patterns become one expression.
fn excluding_stages(patterns: &[String]) -> String {
    if patterns.len() <= STAGES_MAX {
        return patterns.iter().map(|text| format!(" !> {}", quoted(text))).collect();
    }
    let to_regex = |text: &String| regex::escape(text).replace("<_>", ".*");
    let alternatives: Vec<String> = patterns.iter().map(to_regex).collect();
    format!(" !~ {}", quoted(&format!("(?s)^(?:{})$", alternatives.join("|"))))
}

const STAGES_MAX: usize = 20;
/// A filter has to fit into a URL.
const EXCLUDED_BYTES_MAX: usize = 8 << 10;
