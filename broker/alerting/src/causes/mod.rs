//! Looks for the likely cause of the alerts that a message introduces.
//!
//! ```text
//! alert ─► subject (its host, its time, who may see it) ─┬► consumers: the process that uses its resource, or has ended
//!                                                        ├► errors: log patterns that have just risen
//!                                                        └► job_output: what a failed job has reported
//! ```
//!
//! A wrong cause costs more than none, so each search names only what stands out clearly. A search that fails or is too
//! slow names nothing. Only one runs at a time, so that a storm of alerts is no storm of queries.

mod consumers;
mod errors;
mod job_output;
mod subject;

pub(super) use subject::CauseRequest;

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_broker_base::system::threads::lock;
use strobe_broker_logs::query_service::LogQueryService;
use strobe_broker_metrics::query_service::QueryService;
use strobe_logql::LogEngine;
use strobe_promql::CallerHandle;
use strobe_rules::labels::LabelFingerprint;
use strobe_rules::message_template::reading_order;
use strobe_rules::notification::AlertCause;
use subject::AlertSubject;

/// Runs the searches, and keeps their results for the other channels that send the same alert.
#[derive(Debug)]
pub(super) struct CauseFinder {
    queries: Arc<QueryService>,
    log_queries: LogQueryService,
    state: Mutex<SearchState>,
    search_ended: Condvar,
}

#[derive(Debug, Default)]
struct SearchState {
    is_running: bool,
    /// As only one search runs at a time, their lifetime bounds their number.
    results: Vec<SearchResult>,
}

#[derive(Debug)]
struct SearchResult {
    alert: LabelFingerprint,
    onset_ms: i64,
    cause: AlertCause,
    found_at: Instant,
}

impl CauseFinder {
    pub(super) fn new(queries: Arc<QueryService>, log_queries: LogQueryService) -> Self {
        Self { queries, log_queries, state: Mutex::default(), search_ended: Condvar::new() }
    }

    /// Returns the causes of the first few alerts that have just begun. It returns within 3 s of `began_at`.
    pub(super) fn find(
        &self,
        request: &CauseRequest<'_>,
    ) -> BTreeMap<LabelFingerprint, AlertCause> {
        let decided_ms = request.notification.decided_ms;
        let alerts = reading_order(request.notification).into_iter().filter(|alert| {
            !alert.is_resolved(decided_ms) && decided_ms - alert.starts_ms < NEW_ALERT_MS
        });
        let subjects = alerts.take(ALERTS_MAX).filter_map(|alert| AlertSubject::of(alert, request));

        let mut causes = BTreeMap::new();
        for subject in subjects {
            let Some(cause) = self.search_in_turn(&subject, request.began_at) else { break };

            // Several alerts of one host often have one cause.
            if cause != AlertCause::default() && causes.values().all(|known| *known != cause) {
                causes.insert(subject.labels.fingerprint(), cause);
            }
        }
        causes
    }

    /// Returns `None` if the time is up before its turn has come.
    fn search_in_turn(&self, subject: &AlertSubject<'_>, began_at: Instant) -> Option<AlertCause> {
        let alert = subject.labels.fingerprint();
        let mut state = lock(&self.state);
        loop {
            state.results.retain(|result| elapsed_ms(result.found_at) < KEPT_MS);
            let is_its = |it: &&SearchResult| it.alert == alert && it.onset_ms == subject.onset_ms;
            if let Some(result) = state.results.iter().find(is_its) {
                return Some(result.cause.clone());
            }
            let left = Duration::from_millis(time_left_ms(began_at));
            if left.is_zero() {
                return None;
            }
            if !state.is_running {
                break;
            }
            let waited = self.search_ended.wait_timeout(state, left);
            state = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        state.is_running = true;
        drop(state);

        let cause = self.search(subject, began_at);

        // A search that was cut short must not stand in for those of the other channels.
        let mut state = lock(&self.state);
        state.is_running = false;
        if time_left_ms(began_at) > 0 {
            let onset_ms = subject.onset_ms;
            let found_at = monotonic();
            state.results.push(SearchResult { alert, onset_ms, cause: cause.clone(), found_at });
        }
        self.search_ended.notify_all();
        Some(cause)
    }

    fn search(&self, subject: &AlertSubject<'_>, began_at: Instant) -> AlertCause {
        let mut subject = subject.clone();
        let process = self.queries.run(&CallerHandle::default(), |query| {
            let scope = subject.scope.clone();
            let mut query = query.within(&scope);
            query.deadline = query.deadline.within(time_left_ms(began_at) / 2);
            subject.find_host(&query);
            consumers::find(&subject, &query)
        });

        let mut cause = AlertCause::default();
        cause.findings.extend(process.as_ref().map(|process| process.sentence.clone()));
        self.log_queries.run_internal(|engine| {
            let deadline = engine.deadline.within(time_left_ms(began_at));
            let engine = &LogEngine { deadline, scope: &subject.scope, ..*engine };
            if subject.is_job() {
                cause.job_output = job_output::read(&subject, engine);
                cause.job_url = subject.job_url();
            }
            let suspect = process.as_ref().map(|process| process.service.as_str());
            cause.findings.extend(errors::find(&subject, suspect, engine));
        });
        if !cause.findings.is_empty() {
            cause.changes_url = subject.changes_url();
        }
        cause
    }
}

fn time_left_ms(began_at: Instant) -> u64 {
    SEARCH_MS_MAX.saturating_sub(elapsed_ms(began_at))
}

/// A query notices its deadline a little late, and the message may wait for 3 s.
const SEARCH_MS_MAX: u64 = 2_500;
const ALERTS_MAX: usize = 3;
/// An alert that joins a group waits for its `group_interval`, which is 5 minutes by default.
const NEW_ALERT_MS: i64 = 10 * 60_000;
const KEPT_MS: u64 = 10_000;
