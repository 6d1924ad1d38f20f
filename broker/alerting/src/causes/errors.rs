//! Finds the error patterns that have risen just before an alert.
//!
//! A pattern's lines form *episodes*, which are separated by a pause. It has risen if an episode began around the alert's
//! onset and is much larger than its earlier ones, or if a long episode has become much denser then.

use super::subject::{AlertSubject, LEAD_MS};
use std::cmp::Reverse;
use strobe_logql::{LogEngine, PatternQuery, PatternStep, PatternSummary, Selection};
use strobe_rules::log_rules::printable;
use strobe_wire::logs::LogLevel;

#[derive(Debug)]
struct RisenPattern {
    summary: PatternSummary,
    rise: PatternRise,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct PatternRise {
    /// The step in which it began.
    index: u32,
    lines: u64,
}

/// Returns a sentence for each of the patterns that are most likely to tell the cause.
///
/// `suspect` is a service that stands out for another reason.
pub(super) fn find(
    subject: &AlertSubject<'_>,
    suspect: Option<&str>,
    engine: &LogEngine<'_>,
) -> Vec<String> {
    let Some(lines) = subject.lines() else { return Vec::new() };
    let query =
        format!(r#"{lines} | detected_level=~"error|critical|fatal" | service_name!="strobe-job""#);
    let start_ns = (subject.onset_ms - i64::from(ONSET) * STEP_MS) * MS_NS;
    let selection = Selection { query: Some(&query), start_ns, end_ns: subject.end_ms() * MS_NS };
    let request = PatternQuery { selection, origin_ns: start_ns, step_ns: STEP_MS * MS_NS };
    let patterns = match engine.patterns(&request) {
        Ok(list) => list.patterns,
        Err(why) => {
            log::debug!("cannot search the errors of {}: {why}", subject.host);
            return Vec::new();
        }
    };

    let named = ["service", "service_name", "container"].map(|name| subject.labels.value(name));
    let suspects = Vec::from_iter(named.into_iter().chain(suspect).filter(|it| !it.is_empty()));
    choose(patterns, &suspects).iter().map(RisenPattern::sentence).collect()
}

fn choose(patterns: Vec<PatternSummary>, suspects: &[&str]) -> Vec<RisenPattern> {
    let risen = patterns.into_iter().filter_map(|summary| {
        let rise = rise_of(&summary.steps)?;

        // Any host logs a stray error now and then.
        let is_telling = rise.lines >= LINES_MIN
            || rise.index >= ONSET - LAST_LINE_STEPS
                && (summary.level >= LogLevel::Critical || suspects.contains(&&*summary.service));
        let has_words = summary.text.contains(char::is_alphabetic);
        (is_telling && has_words).then_some(RisenPattern { summary, rise })
    });

    // Effects follow their cause, but within seconds. Among those that began together, the gravest comes first.
    let mut risen = Vec::from_iter(risen);
    let first = risen.iter().map(|pattern| pattern.rise.index).min().unwrap_or(0);
    risen.sort_by_key(|RisenPattern { summary, rise }| {
        (rise.index > first + TOGETHER_STEPS, Reverse(summary.level), Reverse(rise.lines))
    });

    // Another service's view of the fault says more than a second pattern of the same one.
    let service = risen.first().map(|best| best.summary.service.clone());
    if let Some(others) = risen.get_mut(1..) {
        others.sort_by_key(|pattern| Some(&pattern.summary.service) == service.as_ref());
    }
    risen.truncate(PATTERNS_MAX);
    risen
}

fn rise_of(steps: &[PatternStep]) -> Option<PatternRise> {
    let episodes = steps.chunk_by(|before, after| after.index - before.index <= PAUSE_STEPS);
    let mut episodes = Vec::from_iter(episodes.filter(|episode| episode[0].index <= LATEST_START));
    let current = episodes.pop()?;
    if current.last()?.index < ONSET - LAST_LINE_STEPS {
        return None;
    }
    if current[0].index < EARLIEST_START {
        return surge_of(current);
    }

    // One earlier flood was an incident too, and must not hide this one. Several are a habit.
    let lines = line_count(current);
    let mut earlier = Vec::from_iter(episodes.into_iter().map(line_count));
    earlier.sort_unstable();
    earlier.pop_if(|_| lines >= FLOOD_LINES_MIN);
    let usual = earlier.last().copied().unwrap_or(0);
    (lines >= RISE_FACTOR * usual).then_some(PatternRise { index: current[0].index, lines })
}

/// Compares the part of a long episode that may belong to the fault with the part before it.
fn surge_of(episode: &[PatternStep]) -> Option<PatternRise> {
    let (before, during) =
        episode.split_at(episode.partition_point(|it| it.index < EARLIEST_START));
    let usual = line_count(before) as f64 / f64::from(EARLIEST_START - before.first()?.index);
    let threshold = RISE_FACTOR as f64 * usual;

    let start = during.iter().position(|step| step.lines as f64 >= threshold)?;
    let surge = &during[start..];
    let index = surge[0].index;
    let lines = line_count(surge);
    let is_lasting = lines as f64 >= threshold * f64::from(surge.last()?.index - index + 1);
    (is_lasting && lines >= FLOOD_LINES_MIN && index <= LATEST_START)
        .then_some(PatternRise { index, lines })
}

fn line_count(steps: &[PatternStep]) -> u64 {
    steps.iter().map(|step| step.lines).sum()
}

impl RisenPattern {
    fn sentence(&self) -> String {
        // The first wildcard stands for the line's time and other header fields.
        let text = printable(self.summary.text.trim_start_matches("<_>"));
        let times = match self.rise.lines {
            1 => "once".to_owned(),
            count => format!("{count} times"),
        };
        format!("{} logged {times}: {text}", printable(&self.summary.service))
    }
}

const MS_NS: i64 = 1_000_000;
const STEP_MS: i64 = 10_000;
/// The step that begins at the alert's onset. The 3 hours before it show what an hourly job logs.
const ONSET: u32 = 3 * 360;
const EARLIEST_START: u32 = ONSET - 18;
const _: () = assert!((ONSET - EARLIEST_START) as i64 * STEP_MS == LEAD_MS);
/// Lines may be stamped a little later than the sample that shows the fault.
const LATEST_START: u32 = ONSET + 3;
/// Errors that have ceased for longer before the onset belong to something else.
const LAST_LINE_STEPS: u32 = 9;
const PAUSE_STEPS: u32 = 12;
const TOGETHER_STEPS: u32 = 2;
const RISE_FACTOR: u64 = 5;
const LINES_MIN: u64 = 3;
const FLOOD_LINES_MIN: u64 = 10;
const PATTERNS_MAX: usize = 2;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_log_patterns::PatternId;

    /// `lines_at` takes the seconds after the onset.
    fn pattern(text: &str, level: LogLevel, lines_at: impl Fn(i64) -> u64) -> PatternSummary {
        let seconds = |index: u32| (i64::from(index) - i64::from(ONSET)) * 10;
        let steps =
            (0..ONSET + 12).map(|index| PatternStep { index, lines: lines_at(seconds(index)) });
        let steps = Vec::from_iter(steps.filter(|step| step.lines > 0));
        PatternSummary {
            id: PatternId::of(text),
            text: text.to_owned(),
            service: text.split(' ').next().unwrap().to_owned(),
            lines: line_count(&steps),
            level,
            steps,
            samples: Vec::new(),
            shapes: Vec::new(),
        }
    }

    fn is_named(lines_at: impl Fn(i64) -> u64) -> bool {
        !choose(vec![pattern("app fails", LogLevel::Error, lines_at)], &[]).is_empty()
    }

    #[test]
    fn errors_that_begin_or_surge_with_the_fault_are_named() {
        assert!(is_named(|at| u64::from(at >= -30)));
        assert!(is_named(|at| if at >= -60 { 40 } else { 1 }));
        assert!(is_named(|at| 20 * u64::from(at >= -30 || (-900..-600).contains(&at))));
    }

    #[test]
    fn usual_past_late_and_stray_errors_are_not() {
        assert!(!is_named(|_| 7));
        assert!(!is_named(|at| u64::from(at >= -600 && at % 30 == 0)), "since the installation");
        assert!(!is_named(|at| 50 * u64::from(at % 3600 == 0)), "an hourly job");
        assert!(!is_named(|at| u64::from([-450, -400, -60, -10, 40].contains(&at))));
        assert!(!is_named(|at| 50 * u64::from(at == -150)));
        assert!(!is_named(|at| 50 * u64::from(at >= 60)));
        assert!(!is_named(|at| u64::from(at == -10)));
    }

    #[test]
    fn a_single_line_counts_if_its_service_is_suspected() {
        let crash = || vec![pattern("app panics", LogLevel::Error, |at| u64::from(at == -30))];
        assert_eq!(choose(crash(), &["app"])[0].sentence(), "app logged once: app panics");
        assert!(choose(crash(), &["db"]).is_empty());
    }

    #[test]
    fn the_gravest_of_the_first_errors_leads_and_another_service_follows() {
        let all = vec![
            pattern("proxy late", LogLevel::Fatal, |at| 90 * u64::from(at >= 20)),
            pattern("app timeout", LogLevel::Error, |at| 50 * u64::from(at >= -60)),
            pattern("db hint", LogLevel::Error, |at| 80 * u64::from(at >= -50)),
            pattern("db full", LogLevel::Fatal, |at| 5 * u64::from(at >= -50)),
        ];
        let chosen = choose(all, &[]);
        let texts = Vec::from_iter(chosen.iter().map(|pattern| &pattern.summary.text));
        assert_eq!(texts, ["db full", "app timeout"]);
    }
}
