//! Aggregates StatsD values between two flushes.
//!
//! | type | series |
//! |---|---|
//! | `c` | a counter, the sum since the start, each value divided by its rate |
//! | `g` | a gauge; `+1` and `-1` change it |
//! | `ms`, `h`, `d` | a summary: `_count`, `_sum` since the start, quantiles of this interval; `ms` in seconds |
//! | `s` | a gauge: how many different values this interval had |
//!
//! A series that gets no value for [`IDLE_NS`] ends. Series beyond `agent.inputs.series` are refused and
//! counted.

use super::line::{StatsdKind, StatsdLine, parse_line};
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_table::{AbsentSeriesPolicy, PutOutcome, SeriesBudget, SeriesTable};
use crate::kernel::text::lines;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::schema::Labels;

/// The current aggregate of every StatsD series.
#[derive(Debug)]
pub(crate) struct StatsdAggregator {
    series: HashMap<(String, Labels), StatsdSeries>,
    series_max: usize,
    series_table: SeriesTable,
    hasher: RandomState,
    /// The state of the random generator for reservoir sampling.
    rng: u64,
    pub(crate) counts: StatsdCounts,
}

/// Counts of accepted values, malformed ones, and rows that found the outbox full.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct StatsdCounts {
    pub(crate) accepted: u64,
    pub(crate) malformed: u64,
    /// Refused because of the series limit.
    pub(crate) refused: u64,
    pub(crate) dropped: u64,
}

#[derive(Debug)]
struct StatsdSeries {
    last_ns: u64,
    state: StatsdValue,
}

#[derive(Debug)]
enum StatsdValue {
    Counter(f64),
    Gauge(f64),
    Set(HashSet<u64>),
    Timer(Box<StatsdTimer>),
}

#[derive(Debug, Default)]
struct StatsdTimer {
    count: f64,
    sum: f64,
    /// The values of this interval, or a uniform sample of [`VALUES_MAX`] of them.
    values: Vec<f64>,
    seen: u64,
}

impl StatsdAggregator {
    pub(crate) fn new(
        series_max: usize,
        budget: SeriesBudget,
        schemas: Arc<SchemaTableState>,
    ) -> Self {
        Self {
            series: HashMap::new(),
            series_max,
            // The table has to apply the limit again, because a timer expands to five series.
            series_table: SeriesTable::new("statsd".to_owned(), series_max, budget, schemas),
            hasher: RandomState::new(),
            rng: 0x9e37_79b9_7f4a_7c15,
            counts: StatsdCounts::default(),
        }
    }

    /// Aggregates every line of a datagram.
    pub(crate) fn receive(&mut self, now_ns: u64, datagram: &[u8]) {
        for line in lines(datagram).filter(|line| !line.trim_ascii().is_empty()) {
            match parse_line(line) {
                // DogStatsD's events and service checks are counted here too.
                None => self.counts.malformed += 1,
                Some(metric) => self.aggregate(now_ns, metric),
            }
        }
    }

    /// Puts the current aggregates into `outbox` and starts a new interval.
    pub(crate) fn flush(&mut self, at: TickTime, outbox: &RowOutbox) {
        // A series that is removed here is absent from the reading, and so gets its stale marker.
        let idle = |series: &StatsdSeries| IDLE_NS <= at.boottime_ns.saturating_sub(series.last_ns);
        self.series.retain(|_, series| !idle(series));

        self.series_table.begin();
        let Self { series, series_table, counts, .. } = self;
        for ((name, labels), aggregate) in series {
            let mut put = |name: &str, quantile, value| match put_series(
                series_table,
                name,
                labels,
                quantile,
                value,
            ) {
                PutOutcome::Accepted | PutOutcome::Duplicate => {}
                PutOutcome::Malformed | PutOutcome::Oversized => counts.malformed += 1,
                PutOutcome::OverLimit => counts.refused += 1,
            };
            aggregate.state.flush(name, labels, &mut put);
        }

        self.counts.dropped += self.series_table.finish(at, AbsentSeriesPolicy::Stale, outbox);
    }

    fn aggregate(&mut self, now_ns: u64, metric: StatsdLine<'_>) {
        let StatsdLine { name, labels, kind, values, rate } = metric;
        let key = (name, labels);

        // At the limit, known series still take values.
        if !self.series.contains_key(&key) && self.series_max <= self.series.len() {
            self.counts.refused += 1;
            return;
        }

        // The first line of a series decides its type.
        let series = self
            .series
            .entry(key)
            .or_insert_with(|| StatsdSeries { last_ns: now_ns, state: StatsdValue::new(kind) });
        if !series.state.has_kind(kind) {
            self.counts.malformed += 1;
            return;
        }
        series.last_ns = now_ns;

        // The member of a set may contain colons, as addresses and times do.
        let texts: Vec<&str> = match kind {
            StatsdKind::Set => vec![values],
            _ => values.split(':').collect(),
        };
        for text in texts {
            // One NaN or infinity would spoil a sum for good.
            let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
            let taken = match (&mut series.state, number) {
                (StatsdValue::Set(known), _) => {
                    // Only the count is reported, so a hash is enough and bounds the memory per member.
                    if known.len() < SET_MAX {
                        known.insert(self.hasher.hash_one(text));
                    }
                    true
                }
                (_, None) => false,
                (StatsdValue::Counter(sum), Some(value)) => {
                    // The client sent only the fraction `rate` of its increments.
                    *sum += value / rate;
                    true
                }
                (StatsdValue::Gauge(now), Some(value)) => {
                    // In StatsD a sign always means a change, never a negative value.
                    let relative = text.starts_with(['+', '-']);
                    *now = if relative { *now + value } else { value };
                    true
                }
                (StatsdValue::Timer(timer), Some(value)) => {
                    // Timers arrive in ms, and Prometheus's unit is the second. Histograms have no
                    // known unit.
                    let value = if kind == StatsdKind::Timer { value / 1000.0 } else { value };
                    timer.observe(value, rate, &mut self.rng);
                    true
                }
            };
            let count = if taken { &mut self.counts.accepted } else { &mut self.counts.malformed };
            *count += 1;
        }
    }
}

impl StatsdValue {
    fn new(kind: StatsdKind) -> Self {
        match kind {
            StatsdKind::Counter => Self::Counter(0.0),
            StatsdKind::Gauge => Self::Gauge(0.0),
            StatsdKind::Set => Self::Set(HashSet::new()),
            StatsdKind::Timer | StatsdKind::Histogram => Self::Timer(Box::default()),
        }
    }

    fn has_kind(&self, kind: StatsdKind) -> bool {
        match self {
            Self::Counter(_) => kind == StatsdKind::Counter,
            Self::Gauge(_) => kind == StatsdKind::Gauge,
            Self::Set(_) => kind == StatsdKind::Set,
            Self::Timer(_) => matches!(kind, StatsdKind::Timer | StatsdKind::Histogram),
        }
    }

    /// Calls `each` with name, quantile and value of every series, and resets what is per interval.
    fn flush(
        &mut self,
        name: &str,
        labels: &Labels,
        each: &mut dyn FnMut(&str, Option<&'static str>, f64),
    ) {
        debug_assert!(labels.value("quantile").is_none(), "parse leaves it out");
        match self {
            Self::Counter(value) | Self::Gauge(value) => each(name, None, *value),
            Self::Set(known) => {
                each(name, None, f64::from(u32::try_from(known.len()).unwrap_or(u32::MAX)));
                known.clear();
            }
            Self::Timer(timer) => {
                timer.values.sort_by(f64::total_cmp);
                for (quantile, parts) in QUANTILES {
                    // Nearest rank. An interval without values has no quantiles.
                    let rank = (timer.values.len() * parts).div_ceil(100).saturating_sub(1);
                    if let Some(value) = timer.values.get(rank) {
                        each(name, Some(quantile), *value);
                    }
                }

                // Count and sum are cumulative, as in a Prometheus summary.
                each(&format!("{name}_count"), None, timer.count);
                each(&format!("{name}_sum"), None, timer.sum);
                timer.values.clear();
                timer.seen = 0;
            }
        }
    }
}

impl StatsdTimer {
    fn observe(&mut self, value: f64, rate: f64, rng: &mut u64) {
        self.count += 1.0 / rate;
        self.sum += value / rate;
        self.seen += 1;
        if self.values.len() < VALUES_MAX {
            self.values.push(value);
            return;
        }

        // Reservoir sampling with xorshift: every value so far has the same chance of being kept.
        *rng ^= *rng << 13;
        *rng ^= *rng >> 7;
        *rng ^= *rng << 17;
        let place = usize::try_from(*rng % self.seen).unwrap_or(usize::MAX);
        if let Some(kept) = self.values.get_mut(place) {
            *kept = value;
        }
    }
}

fn put_series(
    series_table: &mut SeriesTable,
    name: &str,
    labels: &Labels,
    quantile: Option<&'static str>,
    value: f64,
) -> PutOutcome {
    // The table looks series up by a text. With this key, labels are cloned only for a new series.
    let mut key = format!("{name} {}", quantile.unwrap_or(""));
    for (label, value) in &labels.0 {
        key.push('\0');
        key.push_str(label);
        key.push('\0');
        key.push_str(value);
    }

    series_table.put(&key, value, |_| {
        let mut pairs = labels.0.clone();
        pairs.extend(quantile.map(|value| ("quantile".to_owned(), value.to_owned())));
        Some(SeriesName { name: name.to_owned(), labels: Labels::new(pairs) })
    })
}

const QUANTILES: [(&str, usize); 3] = [("0.5", 50), ("0.9", 90), ("0.99", 99)];
/// Values kept per timer and interval. The 99th percentile is then right to within one percent of rank.
const VALUES_MAX: usize = 1_024;
const SET_MAX: usize = 4_096;
const IDLE_NS: u64 = 300_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::test_support::drain_samples;

    const SECOND: u64 = 1_000_000_000;

    fn tick(second: u64) -> TickTime {
        TickTime { wall_ns: 1, boottime_ns: second * SECOND }
    }

    fn statsd(series_max: usize) -> (StatsdAggregator, RowOutbox) {
        (
            StatsdAggregator::new(
                series_max,
                SeriesBudget::new(1000),
                Arc::new(SchemaTableState::new()),
            ),
            RowOutbox::default(),
        )
    }

    #[test]
    fn every_type_is_what_it_says() {
        let (mut statsd, outbox) = statsd(100);
        let flush = |statsd: &mut StatsdAggregator, second| {
            statsd.flush(tick(second), &outbox);
            drain_samples(&outbox)
        };
        statsd.receive(0, b"web.hits:2|c\nweb.hits:3|c|@0.1\n9a:1|c|#env:prod,cold,quantile:x\n");
        statsd.receive(0, b"q:5|g\nq:+3|g\nq:-1|g\nu:fe80::1|s\nu:fe80::2|s\nu:fe80::1|s");
        statsd.receive(0, b"t:100:200:300|ms|#a:b\nh:4|h|@0.5\nd:7|d|T1656581400|c:id");
        let rows = flush(&mut statsd, 0);
        let wanted = [
            ("web_hits{}", "32"),
            ("_9a{cold=true,env=prod}", "1"),
            ("q{}", "7"),
            ("u{}", "2"),
            ("t{a=b,quantile=0.5}", "0.2"),
            ("t{a=b,quantile=0.99}", "0.3"),
            ("t_count{a=b}", "3"),
            ("t_sum{a=b}", "0.6000000000000001"),
            ("h_count{}", "2"),
            ("h_sum{}", "8"),
            ("d{quantile=0.9}", "7"),
        ];
        for (series, value) in wanted {
            assert_eq!(rows.get(series).map(String::as_str), Some(value), "{series} in {rows:?}");
        }
        assert_eq!(statsd.counts.malformed, 0);
        // Counters go on, a set begins anew, quantiles of nothing end.
        statsd.receive(9 * SECOND, b"web.hits:1|c");
        let rows = flush(&mut statsd, 10);
        assert_eq!((&*rows["web_hits{}"], &*rows["u{}"], &*rows["q{}"]), ("33", "0", "7"));
        assert_eq!((&*rows["t_count{a=b}"], &*rows["t{a=b,quantile=0.5}"]), ("3", "stale"));
        // What nobody writes any more ends.
        let rows = flush(&mut statsd, 301);
        assert_eq!((&*rows["q{}"], &*rows["web_hits{}"]), ("stale", "33"));
    }

    #[test]
    fn what_is_wrong_or_too_much_is_counted() {
        let (mut statsd, outbox) = statsd(2);
        for bad in [
            "",
            "a",
            "a:1",
            "a:|c",
            "a:x|c",
            "a:1|z",
            "a:1|c|@0",
            "a:1|c|@2",
            "_sc|x|0",
            "\u{0}:1|c",
        ] {
            statsd.receive(0, bad.as_bytes());
        }
        statsd.receive(0, b"\xff:1|c");
        assert_eq!(
            (statsd.counts.malformed, statsd.counts.accepted),
            (9, 1),
            "NUL is an underscore"
        );
        statsd.receive(0, b"a:1|c\nb:1|c\nc:1|c\na:1|g\na:nan|c");
        // `a:x|c` made the series, without a value.
        assert_eq!((statsd.counts.malformed, statsd.counts.refused), (11, 2));
        statsd.flush(tick(0), &outbox);
        assert_eq!(drain_samples(&outbox).len(), 2);
    }

    #[test]
    fn a_timer_keeps_a_fair_choice() {
        let (mut timer, mut rng) = (StatsdTimer::default(), 88_172_645_463_325_252);
        for value in 0..100_000_u32 {
            timer.observe(f64::from(value), 1.0, &mut rng);
        }
        let mean = timer.values.iter().sum::<f64>() / f64::from(1024_u32);
        assert_eq!(
            (timer.values.len(), timer.count.to_bits()),
            (VALUES_MAX, 100_000_f64.to_bits())
        );
        assert!((45_000.0..55_000.0).contains(&mean), "{mean}");
    }
}
