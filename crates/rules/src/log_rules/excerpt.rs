//! Finds the newest lines behind one alert. They are read when they are shown, and never stored with the alert, so
//! that deletions and label rights apply to them.

use super::owners::{lines_outside, may_have_gap_outside};
use super::{LATE_MS_MAX, to_ms, to_ns};
use crate::alert::RuleOrigin;
use crate::rule_file::RuleDefinition;
use serde::Serialize;
use strobe_logql::syntax::ast::LogExpr;
use strobe_logql::{Direction, LogEngine, LogQueryError, PageQuery, ResultLine};
use strobe_promql::{SeriesLabels, SeriesOwners};
use strobe_store::Note;
use strobe_wire::{foreign, utc};

/// The lines behind an alert, and how to find all of them.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, schemars::JsonSchema)]
pub struct LogExcerpt {
    /// The LogQL query that selects them.
    pub query: String,
    /// A time range that has them.
    pub from_ms: i64,
    pub to_ms: i64,
    /// The newest, oldest first. For an alert about missing lines, the last ones before the silence.
    pub lines: Vec<ExcerptLine>,
    /// Why lines may be missing.
    pub warnings: Vec<String>,
}

/// One line of a [`LogExcerpt`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, schemars::JsonSchema)]
pub struct ExcerptLine {
    pub time_ms: i64,
    /// Its beginning, without colours, and with line breaks and other control characters escaped.
    pub text: String,
}

impl LogExcerpt {
    /// Reads at most `lines_max` lines of an alert of `rule`. Returns `None` if the rule is not about logs.
    #[must_use]
    pub fn of(
        rule: &RuleDefinition,
        origin: &RuleOrigin,
        engine: &LogEngine<'_>,
        lines_max: usize,
    ) -> Option<Self> {
        Self::of_owned(rule, origin, engine, lines_max, &SeriesOwners::default())
    }

    /// Like [`Self::of`], without the lines of the limited writers who cannot have caused the alert.
    #[must_use]
    pub fn of_owned(
        rule: &RuleDefinition,
        origin: &RuleOrigin,
        engine: &LogEngine<'_>,
        lines_max: usize,
        owners: &SeriesOwners,
    ) -> Option<Self> {
        let queries = rule.lines.as_ref()?.queries_for(&origin.series);
        let series = SeriesLabels::from_pairs(origin.series.0.clone());
        let now_ms = to_ms(engine.now_ns);
        let window_ms = rule.facts.window_ms.max(MARGIN_MS);
        let from_ms = origin.active_ms.max(now_ms - LATE_MS_MAX).saturating_sub(window_ms);
        let query = queries.first()?.to_string();
        let mut excerpt = Self { query, from_ms, to_ms: now_ms + MARGIN_MS, ..Self::default() };
        if lines_max == 0 {
            return Some(excerpt);
        }

        let foreign_scopes = Vec::from_iter(owners.scopes_without(&series).cloned());

        // The second range has lines that arrived late, and those from before a silence.
        for start_ms in [from_ms, from_ms.saturating_sub(window_ms.max(LATE_MS_MAX))] {
            for query in &queries {
                let own_lines = lines_outside(&foreign_scopes, query);
                let outcome =
                    excerpt.read(&own_lines, start_ms, engine, lines_max).map(|mut notes| {
                        // Streams that only a filter leaves out were read, and their gaps are in the warning.
                        if own_lines.stages != query.stages {
                            let time_ns = to_ns(start_ms)..i64::MAX;
                            notes.retain(|note| {
                                *note != Note::LinesLost
                                    || may_have_gap_outside(
                                        &foreign_scopes,
                                        query,
                                        time_ns.clone(),
                                        engine,
                                    )
                            });
                        }
                        excerpt.warnings = notes.iter().map(Note::to_string).collect();
                    });

                match outcome {
                    Ok(()) if excerpt.lines.is_empty() => continue,
                    // The link lacks the filters, which would name every other team.
                    Ok(()) => excerpt.query = query.to_string(),
                    Err(LogQueryError::Timeout { .. }) => {
                        excerpt.warnings = vec!["the search for lines took too long".to_owned()];
                    }
                    Err(why) => excerpt.warnings = vec![format!("cannot read the lines: {why}")],
                }
                return Some(excerpt);
            }
        }
        Some(excerpt)
    }

    /// Returns the value of [`LINES_ANNOTATION`]: the warnings in brackets, then a line with its time for each line.
    #[must_use]
    pub fn to_text(&self) -> String {
        let warning = self.warnings.first().map(|why| format!("[{}]", printable(why)));
        let lines = self.lines.iter().map(|it| format!("{} {}", utc::rfc3339(it.time_ms), it.text));
        warning.into_iter().chain(lines).collect::<Vec<_>>().join("\n")
    }

    /// Returns the address of the Logs page with these lines.
    #[must_use]
    pub fn page_url(&self, external_url: &str) -> String {
        let Self { query, from_ms, to_ms, .. } = self;
        let query =
            percent_encoding::utf8_percent_encode(query, percent_encoding::NON_ALPHANUMERIC);
        format!("{external_url}/#/logs?q={query}&from={}&to={to_ms}", from_ms.max(&0))
    }

    /// Takes the newest lines from `start_ms` on. Returns the warnings of the query.
    fn read(
        &mut self,
        log: &LogExpr,
        start_ms: i64,
        engine: &LogEngine<'_>,
        limit: usize,
    ) -> Result<Vec<Note>, LogQueryError> {
        // The sender's clock may be ahead, so the range has no end.
        let start_ns = to_ns(start_ms);
        let query = &log.to_string();
        let direction = Direction::Backward;
        let page = PageQuery { query, start_ns, end_ns: i64::MAX, limit, direction, after: None };
        let page = engine.page(&page)?;

        let lines = page.lines.iter().rev().filter(|line| !line.marks.is_gap);
        self.lines = lines.map(ExcerptLine::of).collect();
        if let (Some(oldest), Some(newest)) = (self.lines.first(), self.lines.last()) {
            self.from_ms = self.from_ms.min(oldest.time_ms - MARGIN_MS);
            self.to_ms = self.to_ms.max(newest.time_ms + MARGIN_MS);
        }
        Ok(page.warnings)
    }
}

impl ExcerptLine {
    fn of(line: &ResultLine) -> Self {
        let text = printable(&String::from_utf8_lossy(&line.text));
        Self { time_ms: to_ms(line.key.time_ns), text }
    }
}

/// Returns the beginning of a text as one line, without colours and control characters.
#[must_use]
pub fn printable(text: &str) -> String {
    let mut pieces = text.trim().split("\u{1b}[");
    let first = pieces.next().unwrap_or_default();
    let after_colour = |piece| {
        let rest = str::trim_start_matches(piece, |it: char| it.is_ascii_digit() || it == ';');
        rest.strip_prefix('m').unwrap_or(piece)
    };
    let letters = [first].into_iter().chain(pieces.map(after_colour)).flat_map(str::chars);
    let plain: String = letters.take(2 * LINE_CHARS_MAX).collect();
    let plain = plain.replace("\r\n", "\n").replace('\n', "\\n").replace('\t', " ");

    // Escapes make the text longer, so it is cut after them.
    let escaped = foreign::line(&plain);
    match escaped.char_indices().nth(LINE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", escaped.split_at(end).0),
        None => escaped.into_owned(),
    }
}

/// The annotation in which a notification has an alert's lines.
pub const LINES_ANNOTATION: &str = "log_lines";
/// The annotation in which a notification has the link to them.
pub const LINK_ANNOTATION: &str = "logs_url";
const LINE_CHARS_MAX: usize = 500;
/// What the Logs page shows around the lines.
const MARGIN_MS: i64 = 60_000;
