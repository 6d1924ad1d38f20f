//! Ends the series that a target lost between its last scrape at another broker, or before a restart, and its first here.
//!
//! No scrape has seen them go, so they have no stale marker. They are told from other writers' series by time: their last
//! sample is dated exactly like an earlier `up` of the target.

use crate::metrics::query_service::QueryService;
use crate::metrics::write_service::WriteService;
use serde_json::Value;
use std::collections::HashSet;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{CallerHandle, NAME, QueryError, QueryOutput, RawSeries, SeriesLabels};
use strobe_store::RemoteSeries;
use strobe_wire::schema::{Labels, STALE};

/// One search, after a later scrape than the first.
pub(super) struct LeftOverSearch<'a> {
    pub(super) queries: &'a QueryService,
    pub(super) writes: &'a WriteService,
    /// The labels of the target's `up`.
    pub(super) up: Labels,
    /// The time of the first scrape here.
    pub(super) first_ms: i64,
    pub(super) at_ms: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SearchProgress {
    Done,
    /// No scrape of this broker has been stored yet.
    TooEarly,
}

impl LeftOverSearch<'_> {
    pub(super) fn end_series(&self) -> SearchProgress {
        // After the look-back the series have ended anyway, also if the search has failed.
        if self.at_ms - self.first_ms >= LOOKBACK_MS {
            return SearchProgress::Done;
        }
        self.try_to_end_series().unwrap_or_else(|why| {
            let instance = self.up.value("instance").unwrap_or_default();
            log::warn!("series that {instance} has lost may be counted for 5 minutes: {why}");
            SearchProgress::Done
        })
    }

    fn try_to_end_series(&self) -> Result<SearchProgress, String> {
        let own_up = SeriesLabels::from_pairs(self.up.0.clone());
        let ups = self
            .recent_samples(&format!("up{}", self.selector()))
            .map_err(|why| why.to_string())?;
        let times = ups.into_iter().find(|up| up.labels == own_up).map(|up| up.times);
        let (earlier, later): (HashSet<i64>, HashSet<i64>) =
            times.into_iter().flatten().partition(|at_ms| *at_ms < self.first_ms);
        if later.is_empty() {
            return Ok(SearchProgress::TooEarly);
        }

        // Scrapes that are out of reach are left to their broker, which searches when it takes the target back.
        if !earlier.is_empty() {
            let markers = self.stale_markers(&earlier).map_err(|why| why.to_string())?;
            if !markers.is_empty() {
                self.writes.store_recorded(markers)?;
            }
        }
        Ok(SearchProgress::Done)
    }

    /// Returns a marker for each live series whose last sample has one of the times in `earlier`.
    fn stale_markers(&self, earlier: &HashSet<i64>) -> Result<Vec<RemoteSeries>, QueryError> {
        // The bucket of a native histogram has no sample while it is empty.
        let is_part = |labels: &SeriesLabels| !labels.value(PART_LABEL).is_empty();
        let mut ended = self.recent_samples(&self.selector())?;
        ended.retain(|it| it.times.last().is_some_and(|at_ms| earlier.contains(at_ms)));
        ended.retain(|it| !is_part(&it.labels));
        if ended.is_empty() {
            return Ok(Vec::new());
        }

        // A range does not show stale markers, so most of these may have one already.
        let ended: HashSet<_> = ended.into_iter().map(|series| series.labels).collect();
        let QueryOutput::Vector(current) = self.query(&self.selector())? else {
            return Ok(Vec::new());
        };
        let unmarked = current.into_iter().filter(|(labels, _)| ended.contains(labels));
        let markers = unmarked.map(|(labels, _)| RemoteSeries {
            labels: Labels::new(labels.iter().map(|(name, it)| (name.into(), it.into())).collect()),
            samples: vec![(self.first_ms, f64::from_bits(STALE))],
        });
        Ok(markers.collect())
    }

    /// Selects all series that have the target's labels.
    fn selector(&self) -> String {
        let labels = self.up.0.iter().filter(|(name, _)| name != NAME);
        let matchers = labels.map(|(name, value)| format!("{name}={}", Value::from(&**value)));
        format!("{{{}}}", Vec::from_iter(matchers).join(","))
    }

    fn recent_samples(&self, selector: &str) -> Result<Vec<RawSeries>, QueryError> {
        match self.query(&format!("{selector}[{LOOKBACK_MS}ms]"))? {
            QueryOutput::Matrix(series) => Ok(series),
            _ => Ok(Vec::new()),
        }
    }

    fn query(&self, expression: &str) -> Result<QueryOutput, QueryError> {
        self.queries.run(&CallerHandle::default(), |query| {
            let deadline = query.deadline.within(QUERY_MS_MAX);
            query.engine.instant(expression, self.at_ms, query.limits, deadline)
        })
    }
}

const LOOKBACK_MS: i64 = 300_000;
/// A worker that waits for a failed broker scrapes nothing meanwhile.
const QUERY_MS_MAX: u64 = 2_000;
