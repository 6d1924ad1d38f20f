//! Finds the log patterns that are new in the range, or much more frequent than before it.

use super::grid::ComparisonGrid;
use super::metrics::quoted;
use super::score::{LevelShift, begin_counts_at, lead_count, level_shift};
use std::collections::BTreeMap;
use strobe_logql::{
    Direction, ExactPatternFilter, LogEngine, PageQuery, PatternQuery, PatternSummary, Selection,
};
use strobe_wire::logs::LogLevel;

#[derive(Debug)]
pub(super) struct RankedPattern {
    pub(super) summary: PatternSummary,
    /// LogQL for its lines.
    pub(super) query: String,
    /// Lines per second at each point.
    pub(super) values: Vec<f64>,
    pub(super) shift: LevelShift,
    pub(super) is_new: bool,
}

/// Reads patterns for one request, and notes what it had to leave out.
pub(super) struct PatternReader<'a> {
    engine: LogEngine<'a>,
    grid: ComparisonGrid,
    pub(super) omissions: Vec<String>,
}

impl<'a> PatternReader<'a> {
    pub(super) fn new(engine: &LogEngine<'a>, grid: ComparisonGrid) -> Self {
        let engine = LogEngine { deadline: engine.deadline.within(TIME_MS_MAX), ..*engine };
        Self { engine, grid, omissions: Vec::new() }
    }

    /// Returns the changes among the streams that `matcher` selects, best first. `subject` names them in an omission.
    pub(super) fn rank(&mut self, matcher: &str, subject: &str) -> Vec<RankedPattern> {
        let query = format!(r#"{{service_name=~".+"{matcher}}}"#);
        let start_ns = self.start_ns();
        let selection =
            Selection { query: Some(&query), start_ns, end_ns: self.grid.end_ms() * MS_NS + 1 };
        let request =
            PatternQuery { selection, origin_ns: start_ns, step_ns: self.grid.step_ms * MS_NS };
        let list = match self.engine.patterns(&request) {
            Ok(list) => list,
            Err(why) => {
                self.omissions
                    .push(format!("The log patterns of {subject} were not compared: {why}"));
                return Vec::new();
            }
        };
        self.omissions.extend(list.warnings);

        let mut ranked = rank_patterns(&list.patterns, matcher, self.grid);
        ranked.retain_mut(|pattern| self.check_history(pattern));
        ranked.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));
        ranked
    }

    /// A point stands for the step that ends at its time.
    fn start_ns(&self) -> i64 {
        (self.grid.start_ms - self.grid.step_ms) * MS_NS + 1
    }

    /// A daily job's lines are absent from a short baseline, but not new. Returns whether the pattern still stands out.
    fn check_history(&mut self, pattern: &mut RankedPattern) -> bool {
        if !pattern.is_new {
            return true;
        }
        let earlier = self.engine.page(&PageQuery {
            query: &pattern.query,
            start_ns: self.start_ns() - HISTORY_NS,
            end_ns: self.start_ns(),
            limit: 1,
            direction: Direction::Backward,
            after: None,
        });
        match earlier {
            Ok(page) if page.lines.is_empty() => {}
            Ok(_) => {
                pattern.is_new = false;
                pattern.shift.score *= RECURRING_WEIGHT;
            }
            Err(_) => self
                .omissions
                .push("Not all new log patterns could be checked for earlier lines.".to_owned()),
        }
        pattern.is_new || pattern.summary.lines >= lines_min(pattern.summary.level)
    }
}

fn rank_patterns(
    all: &[PatternSummary],
    matcher: &str,
    grid: ComparisonGrid,
) -> Vec<RankedPattern> {
    let first_step =
        |pattern: &PatternSummary| pattern.steps.first().map_or(0, |step| step.index as usize);
    let mut service_starts = BTreeMap::<String, usize>::new();
    for pattern in all {
        let start = service_starts.entry(pattern.service.clone()).or_insert(usize::MAX);
        *start = first_step(pattern).min(*start);
    }

    let earliest = grid.baseline_count - lead_count(grid);
    let start = service_starts.values().copied().min().unwrap_or(0);
    let changed = all.iter().filter_map(|summary| {
        let mut values = vec![0.0; grid.count()];
        for step in &summary.steps {
            *values.get_mut(step.index as usize)? = step.lines as f64 / grid.step_s();
        }
        begin_counts_at(start, &mut values, grid);
        let is_new = first_step(summary) >= earliest;
        let mut shift = score(&values, summary.level, is_new, grid)?;

        // When a quiet service starts to log, all that it says is new, and its errors matter most.
        if service_starts[&summary.service] >= earliest && summary.level < LogLevel::Warn {
            shift.score *= RECURRING_WEIGHT;
        }
        Some(RankedPattern {
            summary: summary.clone(),
            query: String::new(),
            values,
            shift,
            is_new,
        })
    });
    let mut ranked = Vec::from_iter(changed);
    ranked.sort_by(|a, b| b.shift.score.total_cmp(&a.shift.score));

    // One event makes a service print many patterns, which must not hide those of the others.
    let mut listed = BTreeMap::<String, usize>::new();
    ranked.retain(|pattern| {
        let count = listed.entry(pattern.summary.service.clone()).or_default();
        *count += 1;
        *count <= PATTERNS_PER_SERVICE_MAX
    });

    ranked.truncate(CHECKED_MAX);
    for pattern in &mut ranked {
        let stages = ExactPatternFilter::of(&pattern.summary, all).stages;
        let service = quoted(&pattern.summary.service);
        pattern.query = format!("{{service_name={service}{matcher}}} {stages}");
    }
    ranked
}

fn score(
    values: &[f64],
    level: LogLevel,
    is_new: bool,
    grid: ComparisonGrid,
) -> Option<LevelShift> {
    let range = values.get(grid.baseline_count..)?;
    let lines = range.iter().sum::<f64>() * grid.step_s();
    let weight = match level {
        _ if level >= LogLevel::Error => 1.0,
        LogLevel::Warn => 0.85,
        _ => 0.7,
    };

    // One line of a new kind is news, and more of them count for more.
    if is_new {
        let during = range.iter().copied().fold(0.0, f64::max);
        return (lines > 0.0).then_some(LevelShift {
            score: weight * (1.0 - 0.2 / lines.sqrt()),
            before: 0.0,
            during,
            is_repeated: false,
        });
    }
    if lines.round() < lines_min(level) as f64 {
        return None;
    }
    let shift = level_shift(values, grid, NEGLIGIBLE_LINES / grid.step_s())
        .filter(|it| it.during > it.before)?;
    Some(LevelShift { score: shift.score * weight * 0.9, ..shift })
}

/// Fewer lines of a known pattern are no surge.
fn lines_min(level: LogLevel) -> u64 {
    if level >= LogLevel::Warn { 3 } else { 10 }
}

const MS_NS: i64 = 1_000_000;
/// From the start of the request's log queries, so it includes the time for streams.
const TIME_MS_MAX: u64 = 10_000;
const HISTORY_NS: i64 = 25 * 3_600_000 * MS_NS;
const CHECKED_MAX: usize = 20;
const PATTERNS_PER_SERVICE_MAX: usize = 4;
const RECURRING_WEIGHT: f64 = 0.6;
const NEGLIGIBLE_LINES: f64 = 0.5;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_log_patterns::PatternId;
    use strobe_logql::PatternStep;

    const GRID: ComparisonGrid =
        ComparisonGrid { start_ms: 0, step_ms: 5000, baseline_count: 150, range_count: 24 };

    fn pattern(text: &str, level: LogLevel, lines_at: impl Fn(u32) -> u64) -> PatternSummary {
        let steps = (0..174).map(|index| PatternStep { index, lines: lines_at(index) });
        let steps = Vec::from_iter(steps.filter(|step| step.lines > 0));
        PatternSummary {
            id: PatternId::of(text),
            text: text.to_owned(),
            service: "shop".to_owned(),
            lines: steps.iter().map(|step| step.lines).sum(),
            level,
            steps,
            samples: Vec::new(),
            shapes: Vec::new(),
        }
    }

    #[test]
    fn an_error_that_is_as_old_as_its_host_has_not_risen() {
        let steady = pattern("steady", LogLevel::Error, |step| 3 * u64::from(step >= 135));
        assert!(rank_patterns(&[steady], "", GRID).is_empty());
    }

    #[test]
    fn new_and_surging_patterns_stand_out_from_steady_periodic_and_fading_ones() {
        let all = vec![
            pattern("steady", LogLevel::Info, |step| 100 + u64::from(step * 7 % 13)),
            pattern("periodic", LogLevel::Error, |step| if step % 40 == 0 { 50 } else { 0 }),
            pattern("fading", LogLevel::Info, |step| if step < 150 { 50 } else { 1 }),
            pattern("surging", LogLevel::Info, |step| if step < 155 { 2 } else { 40 }),
            pattern("one new error", LogLevel::Error, |step| u64::from(step == 160)),
        ];
        let ranked = rank_patterns(&all, "", GRID);
        let found = Vec::from_iter(ranked.iter().map(|it| (it.summary.text.as_str(), it.is_new)));
        assert_eq!(found, [("one new error", true), ("surging", false)]);
    }
}
