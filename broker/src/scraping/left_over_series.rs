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

impl LeftOverSearch<'_> {
    /// Returns `false` if it has to be repeated, because no scrape of this broker has been stored yet.
    pub(super) fn end_series(&self) -> bool {
        // After a failure they still end, when a query no longer looks back to them.
        let outcome = match self.find() {
            Ok(None) => return self.at_ms - self.first_ms >= LOOKBACK_MS,
            Ok(Some(ended)) if ended.is_empty() => Ok(()),
            Ok(Some(ended)) => self.writes.store_recorded(ended),
            Err(why) => Err(why.to_string()),
        };
        if let Err(why) = outcome {
            let instance = self.up.value("instance").unwrap_or_default();
            log::warn!("series that {instance} has lost may be counted for 5 minutes: {why}");
        }
        true
    }

    /// Returns the stale markers.
    fn find(&self) -> Result<Option<Vec<RemoteSeries>>, QueryError> {
        let own_up = SeriesLabels::from_pairs(self.up.0.clone());
        let ups = self.recent_samples(&format!("up{}", self.selector()))?;
        let times = ups.into_iter().find(|up| up.labels == own_up).map(|up| up.times);
        let (earlier, later): (HashSet<i64>, HashSet<i64>) =
            times.into_iter().flatten().partition(|at_ms| *at_ms < self.first_ms);
        if later.is_empty() {
            return Ok(None);
        }
        if earlier.is_empty() {
            return Ok(Some(Vec::new()));
        }

        // The bucket of a native histogram has no sample while it is empty.
        let is_part = |labels: &SeriesLabels| !labels.value(PART_LABEL).is_empty();
        let mut ended = self.recent_samples(&self.selector())?;
        ended.retain(|it| it.times.last().is_some_and(|at_ms| earlier.contains(at_ms)));
        ended.retain(|it| !is_part(&it.labels));
        if ended.is_empty() {
            return Ok(Some(Vec::new()));
        }

        // A range does not show stale markers, so most of these may have one already.
        let ended: HashSet<_> = ended.into_iter().map(|series| series.labels).collect();
        let QueryOutput::Vector(current) = self.query(&self.selector())? else { return Ok(None) };
        let unmarked = current.into_iter().filter(|(labels, _)| ended.contains(labels));
        let markers = unmarked.map(|(labels, _)| RemoteSeries {
            labels: Labels::new(labels.iter().map(|(name, it)| (name.into(), it.into())).collect()),
            samples: vec![(self.first_ms, f64::from_bits(STALE))],
        });
        Ok(Some(markers.collect()))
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
