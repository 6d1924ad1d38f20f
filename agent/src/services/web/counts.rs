//! The requests of one access log: their numbers by status and duration, and their median duration now and as usual.
//!
//! A median ignores a slow download. The usual one is the median of the last day's medians, so that a rule needs no past.

use super::line::LoggedRequest;
use crate::services::readings::ServiceReadings;
use std::collections::VecDeque;

#[derive(Debug)]
pub(super) struct RequestCounts {
    statuses: Vec<StatusCount>,
    /// `None` until a line has had a duration.
    durations: Option<Box<DurationCounts>>,
}

#[derive(Debug)]
struct StatusCount {
    status: u16,
    requests: u64,
    /// A new series is reported as 0 first, or a rate would miss its first requests.
    is_reported: bool,
}

#[derive(Debug)]
struct DurationCounts {
    /// The requests up to each of [`BOUNDS_S`], and all of them.
    buckets: [u64; BOUNDS_S.len() + 1],
    sum_s: f64,
    /// The recent requests in steps of a quarter of a doubling. They fade with each round.
    recent: [f64; STEPS],
    /// The step of the median, once a minute.
    history: VecDeque<u8>,
    rounds: u64,
}

impl RequestCounts {
    pub(super) fn new() -> Self {
        let zero = |status| StatusCount { status, requests: 0, is_reported: false };
        Self { statuses: USUAL_STATUSES.map(zero).into(), durations: None }
    }

    pub(super) fn add(&mut self, request: &LoggedRequest) {
        let status = request.status;
        match self.statuses.iter_mut().find(|count| count.status == status) {
            Some(count) => count.requests += 1,
            None => self.statuses.push(StatusCount { status, requests: 1, is_reported: false }),
        }

        // A WebSocket is logged when it ends, with its whole lifetime.
        if let Some(duration_s) = request.duration_s.filter(|_| status != SWITCHING_PROTOCOLS) {
            self.durations.get_or_insert_with(|| Box::new(DurationCounts::new())).add(duration_s);
        }
    }

    /// Ends a round.
    pub(super) fn report(&mut self, log: &str, out: &mut ServiceReadings<'_>) {
        for count in &mut self.statuses {
            let requests = if count.is_reported { count.requests } else { 0 };
            count.is_reported = true;
            let labels = [("log", log), ("status", &count.status.to_string())];
            out.put_with("strobe_http_requests_total", &labels, requests as f64);
        }
        self.durations.iter_mut().for_each(|durations| durations.report(log, out));
    }
}

impl DurationCounts {
    fn new() -> Self {
        let history = VecDeque::new();
        Self { buckets: Default::default(), sum_s: 0.0, recent: [0.0; STEPS], history, rounds: 0 }
    }

    fn add(&mut self, duration_s: f64) {
        let first = BOUNDS_S.partition_point(|bound| *bound < duration_s);
        self.buckets.iter_mut().skip(first).for_each(|count| *count += 1);
        self.sum_s += duration_s;

        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
        let step = (libm::log2(duration_s / SHORTEST_S) * STEPS_PER_DOUBLING + 0.5) as usize;
        self.recent.get_mut(step.min(STEPS - 1)).into_iter().for_each(|weight| *weight += 1.0);
    }

    fn report(&mut self, log: &str, out: &mut ServiceReadings<'_>) {
        let is_first = self.rounds == 0;
        let shown = |value: f64| if is_first { 0.0 } else { value };
        let bounds = BOUNDS_S.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
        for (bound, count) in bounds.zip(self.buckets) {
            let labels = [("log", log), ("le", &bound)];
            out.put_with(
                "strobe_http_request_duration_seconds_bucket",
                &labels,
                shown(count as f64),
            );
        }
        let mut put = |name, value| out.put_with(name, &[("log", log)], value);
        let [.., all] = self.buckets;
        put("strobe_http_request_duration_seconds_count", shown(all as f64));
        put("strobe_http_request_duration_seconds_sum", shown(self.sum_s));

        let median = self.median();
        let usual = self.usual();
        median.inspect(|step| put("strobe_http_median_duration_seconds", seconds_of(*step)));
        usual.inspect(|step| put("strobe_http_usual_duration_seconds", seconds_of(*step)));
        self.end_round(median, usual);
    }

    fn end_round(&mut self, median: Option<u8>, usual: Option<u8>) {
        self.rounds += 1;
        self.recent.iter_mut().for_each(|weight| *weight *= FADING);

        // A slowdown must not become usual within minutes, and a lasting change has to in the end.
        let Some(median) = median else { return };
        let is_unusual = usual.is_some_and(|usual| median >= usual + UNUSUAL_STEPS);
        if self.rounds.is_multiple_of(if is_unusual { UNUSUAL_ROUNDS } else { MINUTE_ROUNDS }) {
            if self.history.len() == HISTORY_MAX {
                self.history.pop_front();
            }
            self.history.push_back(median);
        }
    }

    fn median(&self) -> Option<u8> {
        let total: f64 = self.recent.iter().sum();
        let mut below = 0.0;
        let step = self.recent.iter().position(|weight| {
            below += weight;
            below >= total / 2.0
        });
        u8::try_from(step?).ok().filter(|_| total >= REQUESTS_MIN)
    }

    fn usual(&self) -> Option<u8> {
        let mut steps = Vec::from(self.history.clone());
        steps.sort_unstable();
        steps.get(steps.len() / 2).copied().filter(|_| steps.len() >= HISTORY_MIN)
    }
}

fn seconds_of(step: u8) -> f64 {
    (SHORTEST_S * libm::pow(2.0, f64::from(step) / STEPS_PER_DOUBLING) * 1e4).round() / 1e4
}

const USUAL_STATUSES: [u16; 5] = [200, 500, 502, 503, 504];
const SWITCHING_PROTOCOLS: u16 = 101;
const BOUNDS_S: [f64; 11] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// Servers log milliseconds.
const SHORTEST_S: f64 = 0.001;
const STEPS_PER_DOUBLING: f64 = 4.0;
/// Up to about 4 minutes.
const STEPS: usize = 73;
/// A request counts half after 30 s.
const FADING: f64 = 0.7;
const REQUESTS_MIN: f64 = 5.0;
/// Four times as long.
const UNUSUAL_STEPS: u8 = 8;
const MINUTE_ROUNDS: u64 = 4;
const UNUSUAL_ROUNDS: u64 = 16;
const HISTORY_MIN: usize = 3;
const HISTORY_MAX: usize = 1440;
