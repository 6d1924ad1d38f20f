//! Knows the jobs of which several OpenTelemetry processes have written to the same series, and warns queries of that time.
//!
//! Senders that say nothing about themselves cannot be told apart, but their start times show that there are several
//! ([`super::point_claims`]). The period is then put into the agreed state, so that every broker knows it, also after a
//! restart. While there is none, a query pays for one look at an empty list.
//!
//! From then on the job is *split*: each process gets series of its own. That is recorded as a period without an end.

use super::query_service::QueryContext;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use strobe_broker_base::cluster::feature_gate::FeatureGate;
use strobe_broker_base::cluster::run::PlaneHandle;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_cluster::kinds::mixed_series::{self, MixedPeriod};
use strobe_promql::{LabelScope, QueryError, QuerySelection};
use strobe_store::{LabelMatcher, LabelQuestion, MatchOp, TimeRange};

#[derive(Debug)]
pub(crate) struct MixedSeries {
    plane: Arc<PlaneHandle>,
    gate: Arc<FeatureGate>,
    known: Mutex<Arc<MixedPeriods>>,
    /// Held for a whole refresh, so that an older list never replaces a newer one.
    refreshing: Mutex<()>,
    /// When a period could last not be stored.
    failed_at: Mutex<Option<Instant>>,
}

/// A copy of the periods in the agreed state.
#[derive(Debug, Default)]
pub(crate) struct MixedPeriods {
    mark: u128,
    periods: Vec<MixedPeriod>,
    splits: Vec<MixedPeriod>,
}

impl MixedSeries {
    pub(super) fn new(parts: &BrokerParts) -> Self {
        Self {
            plane: Arc::clone(&parts.plane),
            gate: Arc::clone(&parts.gate),
            known: Mutex::default(),
            refreshing: Mutex::default(),
            failed_at: Mutex::default(),
        }
    }

    pub(super) fn periods(&self) -> Arc<MixedPeriods> {
        Arc::clone(&lock(&self.known))
    }

    /// Catches up with this broker's copy of the agreed state. If that cannot be read, the last list stays in use.
    pub(super) fn refresh(&self) {
        let _refreshing = lock(&self.refreshing);
        let known_mark = self.periods().mark;
        let changed = self.plane.read(move |state| {
            let mark = mixed_series::mark(state);
            (mark != known_mark).then(|| {
                let all = mixed_series::all(state).into_iter();
                let (splits, periods) = all.partition(|period| period.to_ms == ENDLESS_MS);
                MixedPeriods { mark, periods, splits }
            })
        });
        if let Ok(Some(periods)) = changed {
            *lock(&self.known) = Arc::new(periods);
        }
    }

    /// Like [`Self::refresh`], with what another broker has recorded a moment ago, if the leader answers quickly.
    pub(super) fn catch_up(&self) {
        if self.plane.try_to_catch_up(CATCH_UP_WAIT) {
            self.refresh();
        }
    }

    /// Records series that are still mixed. The periods reach ahead, so that they are extended only now and then.
    pub(super) fn record_ongoing(&self, seen: Vec<MixedPeriod>) {
        self.record(seen, AHEAD_MS);
    }

    /// Records series that were mixed until their processes were told apart.
    pub(super) fn record_ended(&self, seen: Vec<MixedPeriod>) {
        self.record(seen, 0);
    }

    /// Splits the jobs of series that have just been mixed.
    pub(super) fn split(&self, seen: Vec<MixedPeriod>) {
        let split = |period: &MixedPeriod| MixedPeriod {
            instance: ALL_INSTANCES.to_owned(),
            from_ms: period.to_ms,
            to_ms: ENDLESS_MS,
            ..period.clone()
        };
        self.record(seen.iter().map(split).collect(), 0);
        self.record_ended(seen);
    }

    /// Stores the periods that are not known. If that fails, it is left to a later export.
    fn record(&self, seen: Vec<MixedPeriod>, ahead_ms: i64) {
        let known = self.periods();
        let is_new = |period: &MixedPeriod| {
            !known.periods.iter().chain(&known.splits).any(|other| {
                other.has_source_of(period)
                    && other.from_ms <= period.to_ms
                    && period.to_ms <= other.to_ms
            })
        };
        for period in seen.into_iter().filter(is_new).take(PROPOSALS_PER_REQUEST_MAX) {
            // Without a quorum a proposal takes seconds, which not every sender should wait.
            if lock(&self.failed_at).is_some_and(|at| elapsed_ms(at) < RETRY_MS) {
                return;
            }
            let is_split = period.to_ms == ENDLESS_MS;
            if !is_split && !known.periods.iter().any(|other| other.has_source_of(&period)) {
                log::warn!("{}", warning(&period.job));
            }

            let command = MixedPeriod { to_ms: period.to_ms + ahead_ms, ..period }.command();
            match self.gate.propose(command) {
                Ok(strobe_cluster::ProposalOutcome::Applied(_)) => self.refresh(),
                _ => *lock(&self.failed_at) = Some(monotonic()),
            }
        }
    }
}

impl MixedPeriods {
    pub(super) fn is_empty(&self) -> bool {
        self.periods.is_empty()
    }

    /// Returns since when a job's processes have had series of their own.
    pub(super) fn split_ms(&self, scope: &LabelScope, job: &str) -> Option<i64> {
        let is_its = |split: &&MixedPeriod| split.job == job && split.scope == scope.as_str();
        self.splits.iter().find(is_its).map(|split| split.from_ms)
    }

    /// Returns a warning for each job of which `selections` include mixed series that the requester may see.
    pub(super) fn warnings(
        &self,
        selections: &[QuerySelection],
        query: &QueryContext<'_>,
    ) -> Result<Vec<String>, QueryError> {
        let mut jobs = BTreeSet::new();
        for selection in selections {
            let TimeRange { start_ms, end_ms } = selection.range;
            let mut by_scope: BTreeMap<&str, Vec<&MixedPeriod>> = BTreeMap::new();
            for period in &self.periods {
                if period.from_ms <= end_ms
                    && start_ms <= period.to_ms
                    && !jobs.contains(&period.job)
                {
                    by_scope.entry(&period.scope).or_default().push(period);
                }
            }
            for periods in by_scope.values_mut() {
                for group in lookup_groups(periods) {
                    jobs.extend(selected_jobs(selection, group, query)?);
                }
            }
        }
        Ok(jobs.iter().take(WARNINGS_MAX).map(|job| warning(job)).collect())
    }
}

/// Divides the periods of one scope by instance. Every query pays a lookup for each group, so many instances stay together.
fn lookup_groups<'a, 'p>(periods: &'a mut [&'p MixedPeriod]) -> Vec<&'a [&'p MixedPeriod]> {
    periods.sort_by(|left, right| left.instance.cmp(&right.instance));
    let groups: Vec<_> = periods.chunk_by(|left, right| left.instance == right.instance).collect();
    if groups.len() <= LOOKUPS_PER_SCOPE_MAX { groups } else { vec![periods] }
}

/// Returns the jobs of `periods`, which have one scope, that `selection` has series of.
fn selected_jobs(
    selection: &QuerySelection,
    periods: &[&MixedPeriod],
    query: &QueryContext<'_>,
) -> Result<Vec<String>, QueryError> {
    let Some(first) = periods.first() else { return Ok(Vec::new()) };
    let mut range = TimeRange { start_ms: first.from_ms, end_ms: first.to_ms };
    for period in periods {
        range.start_ms = range.start_ms.min(period.from_ms);
        range.end_ms = range.end_ms.max(period.to_ms);
    }

    let mut matchers =
        LabelScope::from_stored(&first.scope)?.narrow(&selection.matchers).into_owned();
    if periods.iter().all(|period| period.instance == first.instance) {
        let value = first.instance.clone();
        matchers.push(LabelMatcher { name: "instance".to_owned(), op: MatchOp::Equal, value });
    }

    let question = LabelQuestion {
        values_of: Some("job".to_owned()),
        bytes_max: query.limits.output_bytes_max,
    };
    let mut jobs = query.engine.label_names_or_values(
        &question,
        &matchers,
        range,
        query.limits,
        query.deadline,
    )?;
    jobs.retain(|job| periods.iter().any(|period| period.job == *job));
    Ok(jobs)
}

fn warning(job: &str) -> String {
    format!(
        "several OpenTelemetry processes of job {job:?} have written to the same series, so values and rates may be wrong; \
         give each process its own service.instance.id"
    )
}

const ENDLESS_MS: i64 = i64::MAX;
/// It keeps a split from being merged with the periods of its job.
const ALL_INSTANCES: &str = "*";
const AHEAD_MS: i64 = 5 * 60_000;
const CATCH_UP_WAIT: Duration = Duration::from_millis(250);
const RETRY_MS: u64 = 60_000;
const PROPOSALS_PER_REQUEST_MAX: usize = 10;
const WARNINGS_MAX: usize = 10;
const LOOKUPS_PER_SCOPE_MAX: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writer_with_many_instances_costs_a_query_one_lookup() {
        for (instance_count, sizes) in [(1, vec![12]), (4, vec![3; 4]), (6, vec![12])] {
            let period = |number: usize| MixedPeriod {
                instance: (number % instance_count).to_string(),
                ..MixedPeriod::default()
            };
            let all = Vec::from_iter((0..12).map(period));
            let mut periods = Vec::from_iter(&all);
            let groups = lookup_groups(&mut periods);
            assert_eq!(Vec::from_iter(groups.iter().map(|group| group.len())), sizes);
        }
    }
}
