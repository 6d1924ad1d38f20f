//! Ends the series of a target that no scrape has seen go, so that they have no stale marker.
//!
//! A target may lose series between its last scrape at another broker, or before a restart, and its first here. It may
//! also be removed in that time. Such series are told from other writers' by time: their last sample is dated exactly
//! like an earlier `up` of the target.
//!
//! The broker that has those samples may be away, so a search is repeated until all answers are whole. It is given up
//! after a query's look-back, when the series have ended anyway.

use serde_json::Value;
use std::collections::HashSet;
use strobe_broker_metrics::query_service::QueryService;
use strobe_broker_metrics::write_service::WriteService;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{CallerHandle, NAME, QueryError, QueryOutput, RawSeries, SeriesLabels};
use strobe_scrape::sharing::ScraperRoster;
use strobe_store::{LOOKBACK_MS, RemoteSeries};
use strobe_wire::schema::{Labels, STALE};

/// The search for one target.
#[derive(Debug)]
pub(super) struct LeftOverSearch {
    cause: SearchCause,
    /// The labels of the target's `up`.
    up: Labels,
    /// The time of its cause, which the stale markers get.
    since_ms: i64,
    due_ms: i64,
    was_partial: bool,
    has_failed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SearchCause {
    FirstScrape,
    Removal,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SearchProgress {
    Done,
    Unfinished,
}

/// The parts of the broker that a search works with.
pub(super) struct SearchContext<'a> {
    pub(super) queries: &'a QueryService,
    pub(super) writes: &'a WriteService,
    pub(super) roster: &'a ScraperRoster,
}

/// The queries of one try.
struct SearchAttempt<'a> {
    search: &'a LeftOverSearch,
    context: &'a SearchContext<'a>,
    at_ms: i64,
    is_partial: bool,
}

impl LeftOverSearch {
    /// The first try comes at the target's next time.
    pub(super) fn new(cause: SearchCause, up: Labels, since_ms: i64) -> Self {
        Self { cause, up, since_ms, due_ms: since_ms + 1, was_partial: false, has_failed: false }
    }

    pub(super) fn has_expired(&self, now_ms: i64) -> bool {
        now_ms - self.since_ms >= LOOKBACK_MS
    }

    /// Ends the series that can be found, if a try is due at `at_ms`.
    pub(super) fn advance(&mut self, context: &SearchContext<'_>, at_ms: i64) -> SearchProgress {
        if self.has_expired(at_ms) {
            return SearchProgress::Done;
        }

        // A survivor may have thousands of searches, and none finds more until the failed broker returns.
        let lacks_broker = context.roster.others.values().any(|peer| peer.is_silent);
        if at_ms < self.due_ms || self.was_partial && lacks_broker {
            return SearchProgress::Unfinished;
        }

        let mut attempt = SearchAttempt { search: self, context, at_ms, is_partial: false };
        let outcome = attempt.end_series();
        self.was_partial = attempt.is_partial && outcome == Ok(SearchProgress::Done);
        match outcome {
            Ok(progress) if !self.was_partial => return progress,
            Err(why) if !self.has_failed => {
                let instance = self.up.value("instance").unwrap_or_default();
                log::warn!("cannot end the series that {instance} has lost; trying again: {why}");
                self.has_failed = true;
            }
            Ok(_) | Err(_) => {}
        }
        self.due_ms = at_ms + RETRY_MS;
        SearchProgress::Unfinished
    }

    /// Selects all series that have the target's labels.
    fn selector(&self) -> String {
        let labels = self.up.0.iter().filter(|(name, _)| name != NAME);
        let matchers = labels.map(|(name, value)| format!("{name}={}", Value::from(&**value)));
        format!("{{{}}}", Vec::from_iter(matchers).join(","))
    }
}

impl SearchAttempt<'_> {
    fn end_series(&mut self) -> Result<SearchProgress, String> {
        let search = self.search;
        let own_up = SeriesLabels::from_pairs(search.up.0.clone());
        let ups = self.recent_samples(&format!("up{}", search.selector()));
        let ups = ups.map_err(|why| why.to_string())?;
        let times = ups.into_iter().find(|up| up.labels == own_up).map(|up| up.times);
        let (earlier, later): (HashSet<i64>, HashSet<i64>) =
            times.into_iter().flatten().partition(|at_ms| *at_ms < search.since_ms);

        // Until a scrape of this broker has been stored, the live series look ended too.
        if search.cause == SearchCause::FirstScrape && later.is_empty() {
            return Ok(SearchProgress::Unfinished);
        }

        if !earlier.is_empty() {
            let markers = self.stale_markers(&earlier).map_err(|why| why.to_string())?;
            if !markers.is_empty() {
                self.context.writes.store_recorded(markers).map_err(|why| why.to_string())?;
            }
        }
        Ok(SearchProgress::Done)
    }

    /// Returns a marker for each live series whose last sample has one of the times in `earlier`.
    fn stale_markers(&mut self, earlier: &HashSet<i64>) -> Result<Vec<RemoteSeries>, QueryError> {
        // A range does not show stale markers, so this tells which series still need one.
        let selector = self.search.selector();
        let QueryOutput::Vector(current) = self.query(&selector)? else { return Ok(Vec::new()) };
        if current.is_empty() {
            return Ok(Vec::new());
        }
        let current: HashSet<_> = current.into_iter().map(|(labels, _)| labels).collect();

        // The bucket of a native histogram has no sample while it is empty.
        let is_left_over = |series: &RawSeries| {
            series.times.last().is_some_and(|at_ms| earlier.contains(at_ms))
                && series.labels.value(PART_LABEL).is_empty()
                && current.contains(&series.labels)
        };
        let since_ms = self.search.since_ms;
        let left_over = self.recent_samples(&selector)?.into_iter().filter(is_left_over);
        let markers = left_over.map(|series| {
            let pairs = series.labels.iter().map(|(name, value)| (name.into(), value.into()));
            let samples = vec![(since_ms, f64::from_bits(STALE))];
            RemoteSeries { labels: Labels::new(pairs.collect()), samples }
        });
        Ok(markers.collect())
    }

    fn recent_samples(&mut self, selector: &str) -> Result<Vec<RawSeries>, QueryError> {
        match self.query(&format!("{selector}[{LOOKBACK_MS}ms]"))? {
            QueryOutput::Matrix(series) => Ok(series),
            _ => Ok(Vec::new()),
        }
    }

    fn query(&mut self, expression: &str) -> Result<QueryOutput, QueryError> {
        self.context.queries.run(&CallerHandle::default(), |query| {
            let deadline = query.deadline.within(QUERY_MS_MAX);
            let output = query.engine.instant(expression, self.at_ms, query.limits, deadline)?;
            self.is_partial |= !query.engine.store().warnings().is_empty();
            Ok(output)
        })
    }
}

const RETRY_MS: i64 = 10_000;
/// A worker that waits for a failed broker scrapes nothing meanwhile.
const QUERY_MS_MAX: u64 = 2_000;
