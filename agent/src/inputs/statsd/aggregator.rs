//! Aggregates StatsD values between two flushes.
//!
//! As in statsd_exporter, spellings that differ only in their punctuation are one metric. A line with another type
//! for the same series is refused and counted. So is one that differs in letters which a series' name cannot have.
//!
//! As in statsd_exporter, a metric is reported however long it gets no value, so that a rare counter keeps
//! counting and a gauge keeps its level. After [`SILENCE_NS`] it is idle: it gives up its place in
//! `agent.inputs.series`, and ends only if other series need that place.
//!
//! A new sum gets a sample of 0 just after the previous flush. Without it, `increase` and `rate` would miss
//! its first values, and could miss a restart of the agent.

use super::line::{StatsdKind, StatsdLine, parse_line};
use super::value::{StatsdOutput, StatsdRandom, StatsdValue};
use crate::inputs::outbox::RowOutbox;
use crate::inputs::series_budget::SeriesBudget;
use crate::inputs::series_table::{AbsentSeriesPolicy, SILENCE_NS, SeriesTable, sample_time};
use crate::kernel::text::lines;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::Arc;
use strobe_formats::prometheus_text::SeriesName;
use strobe_wire::schema::{Column, ColumnKind};
use strobe_wire::shared_sort::SharedSort;

/// The current aggregate of every StatsD metric.
#[derive(Debug)]
pub(crate) struct StatsdAggregator {
    /// By [`StatsdLine::spelling`].
    metrics: HashMap<String, StatsdMetric>,
    /// The hashes of all series that belong to a metric, and that metric's key.
    claimed: HashMap<u64, String>,
    budget: SeriesBudget,
    schemas: Arc<SchemaTableState>,
    series_table: SeriesTable,
    random: StatsdRandom,
    flushed_ns: u64,
    pub(crate) counts: StatsdCounts,
}

/// Counts of accepted values, refused lines, and rows that found the outbox full.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct StatsdCounts {
    pub(crate) accepted: u64,
    pub(crate) malformed: u64,
    /// Refused because of the series limit.
    pub(crate) refused: u64,
    /// Refused because their series belongs to another spelling or type.
    pub(crate) conflicts: u64,
    pub(crate) dropped: u64,
}

#[derive(Debug)]
struct StatsdMetric {
    name: SeriesName,
    kind: StatsdKind,
    value: StatsdValue,
    /// Its entries in `claimed`. The first identifies it.
    claims: Vec<u64>,
    last_ns: u64,
    /// Whether its series have places in the budget.
    is_reserved: bool,
    /// Whether it has not been flushed yet.
    is_new: bool,
    has_ascii_names: bool,
}

/// Why a line is refused.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum StatsdLineError {
    #[error("{0}")]
    Malformed(&'static str),
    #[error("another name, tag or type already maps to the same series; rename one of them")]
    Conflict,
    #[error("the series limit agent.inputs.series is reached")]
    OverLimit,
}

impl StatsdAggregator {
    pub(crate) fn new(budget: SeriesBudget, schemas: Arc<SchemaTableState>, now_ns: u64) -> Self {
        let section = "statsd".to_owned();
        Self {
            metrics: HashMap::new(),
            claimed: HashMap::new(),
            series_table: SeriesTable::new(section, budget.clone(), Arc::clone(&schemas)),
            budget,
            schemas,
            random: StatsdRandom::new(),
            flushed_ns: now_ns,
            counts: StatsdCounts::default(),
        }
    }

    /// Aggregates every line of a datagram.
    pub(crate) fn receive(&mut self, now_ns: u64, datagram: &[u8]) {
        for line in lines(datagram).filter(|line| !line.trim_ascii().is_empty()) {
            // DogStatsD's events and service checks count as malformed.
            let parsed = parse_line(line).map_err(StatsdLineError::Malformed);
            if let Err(why) = parsed.and_then(|parsed| self.aggregate(now_ns, &parsed)) {
                self.count_refusal(line, why);
            }
        }
    }

    /// Puts the current aggregates into `outbox` and starts a new interval.
    pub(crate) fn flush(&mut self, at: TickTime, outbox: &RowOutbox) {
        self.put_zeros(at, outbox);

        // A metric that is removed here is absent from the reading, and so gets its stale marker.
        self.make_room(at.boottime_ns);

        self.series_table.begin();
        for StatsdMetric { name, value, claims, .. } in self.metrics.values_mut() {
            value.flush(|output, value| {
                let key = format!("{:x} {output:?}", claims[0]);
                self.series_table.put_exempt(&key, value, |_| Some(output.of(name)));
            });
        }
        self.counts.dropped += self.series_table.finish(at, AbsentSeriesPolicy::Stale, outbox);
        self.flushed_ns = at.boottime_ns;
    }

    fn aggregate(&mut self, now_ns: u64, line: &StatsdLine<'_>) -> Result<(), StatsdLineError> {
        let mut spelling = line.spelling();
        if !self.metrics.contains_key(&spelling) {
            spelling = self.other_spelling(line).unwrap_or(spelling);
        }
        match self.metrics.get(&spelling) {
            Some(metric) if metric.kind == line.kind => {}
            Some(metric) if !metric.is_idle(now_ns) => return Err(StatsdLineError::Conflict),
            // It is new, or its program now sends it with another type.
            _ => {
                self.remove(&spelling);
                let metric = self.admit(line)?;
                self.claimed.extend(metric.claims.iter().map(|claim| (*claim, spelling.clone())));
                self.metrics.insert(spelling.clone(), metric);
            }
        }

        // At the limit, known metrics still take values, even those that were idle.
        let metric = self.metrics.get_mut(&spelling).expect("it was found or inserted above");
        metric.is_reserved = metric.is_reserved || self.budget.try_reserve(metric.series());
        metric.last_ns = now_ns;
        self.counts.accepted += metric.value.add(line, &mut self.random);
        Ok(())
    }

    /// Returns the key of the metric that differs from a line only in its punctuation.
    fn other_spelling(&self, line: &StatsdLine<'_>) -> Option<String> {
        let SeriesName { name, labels } = line.series_name().ok()?;
        let claim = self.random.hasher.hash_one(Column { name, labels, kind: ColumnKind::Float });
        let key = self.claimed.get(&claim)?;
        let metric = self.metrics.get(key)?;
        let is_same = metric.claims[0] == claim && metric.has_ascii_names && line.has_ascii_names();
        is_same.then(|| key.clone())
    }

    /// Creates a metric, and reserves all of its series.
    fn admit(&mut self, line: &StatsdLine<'_>) -> Result<StatsdMetric, StatsdLineError> {
        let name = line.series_name().map_err(StatsdLineError::Malformed)?;
        let value = StatsdValue::new(line.kind);

        // A summary has no series of its plain name, but is known by it.
        let mut claims = Vec::new();
        for output in [StatsdOutput::Plain].iter().chain(value.outputs()) {
            let SeriesName { name, labels } = output.of(&name);
            let column = Column { name, labels, kind: ColumnKind::Float };
            column.check().map_err(StatsdLineError::Malformed)?;
            claims.push(self.random.hasher.hash_one(&column));
        }

        if claims.iter().any(|claim| self.claimed.contains_key(claim)) {
            return Err(StatsdLineError::Conflict);
        }
        if !self.budget.try_reserve(value.outputs().len()) {
            return Err(StatsdLineError::OverLimit);
        }
        Ok(StatsdMetric {
            name,
            kind: line.kind,
            value,
            claims,
            last_ns: 0,
            is_reserved: true,
            is_new: true,
            has_ascii_names: line.has_ascii_names(),
        })
    }

    fn remove(&mut self, spelling: &str) {
        let Some(mut metric) = self.metrics.remove(spelling) else { return };
        metric.release(&self.budget);
        for claim in &metric.claims {
            self.claimed.remove(claim);
        }
    }

    /// Frees the places of idle metrics, and removes those for which there is no free place.
    fn make_room(&mut self, now_ns: u64) {
        let mut unreserved = 0;
        for metric in self.metrics.values_mut() {
            // A new metric can be idle if the interval is long, and is reported at least once.
            if metric.is_idle(now_ns) && !metric.is_new {
                metric.release(&self.budget);
            }
            metric.is_new = false;
            unreserved += if metric.is_reserved { 0 } else { metric.series() };
        }
        if unreserved <= self.budget.left() {
            return;
        }

        // Gauges go last: a sum that starts again from 0 still has the right increase, a gauge is wrong.
        let mut idle: Vec<_> = (self.metrics.iter())
            .filter(|(_, metric)| !metric.is_reserved && metric.is_idle(now_ns))
            .map(|(key, metric)| (metric.kind == StatsdKind::Gauge, metric.last_ns, key.clone()))
            .collect();
        idle.shared_sort_by(Ord::cmp);
        for (_, _, spelling) in idle {
            if unreserved <= self.budget.left() {
                break;
            }
            unreserved -= self.metrics[&spelling].series();
            self.remove(&spelling);
        }
    }

    /// Reports the 0 from which each new sum has started.
    fn put_zeros(&mut self, now: TickTime, outbox: &RowOutbox) {
        // The store ends no series when a section named `write.…` gets a new schema, so these rows can have
        // a table that is used once.
        let section = "write.statsd".to_owned();
        let mut zeros = SeriesTable::new(section, SeriesBudget::new(0), Arc::clone(&self.schemas));
        for metric in self.metrics.values().filter(|metric| metric.is_new) {
            for output in metric.value.outputs() {
                if metric.value.is_cumulative(*output) {
                    let key = zeros.len().to_string();
                    zeros.put_exempt(&key, 0.0, |_| Some(output.of(&metric.name)));
                }
            }
        }

        let elapsed_ms = now.boottime_ns.saturating_sub(self.flushed_ns) / 1_000_000;
        let age_ms = i64::try_from(elapsed_ms).unwrap_or(0) - ZERO_DELAY_MS;
        let at = sample_time(now, now.wall_ns / 1_000_000 - age_ms.max(1));
        self.counts.dropped += zeros.finish(at, AbsentSeriesPolicy::Silent, outbox);
    }

    fn count_refusal(&mut self, line: &[u8], why: StatsdLineError) {
        let count = match why {
            StatsdLineError::Malformed(_) => &mut self.counts.malformed,
            StatsdLineError::Conflict => &mut self.counts.conflicts,
            StatsdLineError::OverLimit => &mut self.counts.refused,
        };
        *count += 1;

        // Logging only when the count has doubled keeps the log short.
        if count.is_power_of_two() {
            let line = String::from_utf8_lossy(line.get(..LOGGED_BYTES_MAX).unwrap_or(line));
            log::warn!("statsd: rejected {line:?} ({count} so far): {why}");
        }
    }
}

impl StatsdMetric {
    fn series(&self) -> usize {
        self.value.outputs().len()
    }

    fn is_idle(&self, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.last_ns) >= SILENCE_NS
    }

    fn release(&mut self, budget: &SeriesBudget) {
        if std::mem::take(&mut self.is_reserved) {
            budget.release(self.series());
        }
    }
}

/// How long after the previous flush a new sum is 0. That flush may have had an earlier use of the series.
const ZERO_DELAY_MS: i64 = 10;
const LOGGED_BYTES_MAX: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::test_support::drain_samples;

    const SECOND: u64 = 1_000_000_000;

    fn tick(second: u64) -> TickTime {
        TickTime { wall_ns: 1, boottime_ns: second * SECOND }
    }

    fn statsd(series_max: usize) -> (StatsdAggregator, RowOutbox) {
        let budget = SeriesBudget::new(series_max);
        (StatsdAggregator::new(budget, Arc::default(), 0), RowOutbox::default())
    }

    /// Returns `series=value` of all that one datagram gives but quantiles, and the counts.
    fn read(datagram: &str) -> (Vec<String>, StatsdCounts) {
        let (mut statsd, outbox) = statsd(100);
        statsd.receive(0, datagram.as_bytes());
        statsd.flush(tick(10), &outbox);
        let rows = drain_samples(&outbox).into_iter();
        let rows = rows.filter(|(series, _)| !series.contains("quantile=0."));
        (rows.map(|(series, value)| format!("{series}={value}")).collect(), statsd.counts)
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
            ("_9a{cold=true,env=prod,quantile=x}", "1"),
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
        let StatsdCounts { malformed, refused, conflicts, .. } = statsd.counts;
        assert_eq!((malformed, refused, conflicts), (10, 2, 1));
        statsd.flush(tick(0), &outbox);
        assert_eq!(drain_samples(&outbox).len(), 2);
    }

    /// Cutting `jobs.Mail::Send` and `jobs.Mail::Bounce` to `jobs.Mail` would merge their series. So
    /// would dropping or cutting tags.
    #[test]
    fn different_names_and_tags_give_different_series() {
        let many = (0..40).map(|number| format!("t{number}:x,")).collect::<String>();
        for (first, second) in [
            ("jobs.Mail::Send:1|c", "jobs.Mail::Bounce:1|c"),
            ("Mail::Send:1|g", "Mail::Bounce:1|g"),
            ("Mail::Send:x|s", "Mail::Bounce:::1|s"),
            ("a:1|c|#role:x,role:y", "a:1|c|#role:x,role:z"),
            ("a:1|c|#quantile:x", "a:1|c|#quantile:y"),
            ("a:1|c|#__x:1", "a:1|c|#__x:2"),
            ("a:1|c|#x:1|#y:1", "a:1|c|#x:2|#y:1"),
            ("a:1|c|#x:1\0y\x001", "a:1|c|#x:1,y:1"),
            (&format!("a:1|c|#{many}z:1"), &format!("a:1|c|#{many}z:2")),
        ] {
            let (rows, _) = read(&format!("{first}\n{second}"));
            assert_eq!(rows.len(), 2, "{rows:?}");
            assert!(rows.iter().all(|row| row.ends_with("}=1")), "{rows:?}");
        }

        let (rows, _) = read("jobs.Mail::Send:2:4|h|#quantile:x");
        let labels = "{exported_quantile=x}";
        assert_eq!(
            rows,
            [format!("jobs_Mail::Send_count{labels}=2"), format!("jobs_Mail::Send_sum{labels}=6")]
        );
    }

    #[test]
    fn a_line_that_cannot_be_read_whole_is_refused() {
        let many = (0..65).map(|number| format!("t{number}:x,")).collect::<String>();
        for line in [
            "jobs:send:1|c",
            "status:404:1|c",
            "status:404:1|g",
            "jobs:send:1|ms",
            "a::1|c",
            ":1|c",
            "a:1|c|#path:x|y",
            "a:1|c|#x.y:1,x_y:2",
            "a:1|c|#__name__:b",
            "a:1|c|#:x",
            &format!("a:1|c|#{many}"),
            &format!("a:1|c|#x:{}", "x".repeat(4097)),
            &format!("{}:1|ms", "a".repeat(255)),
        ] {
            let wanted = StatsdCounts { malformed: 1, ..StatsdCounts::default() };
            assert_eq!(read(line), (vec![], wanted), "{line}");
        }
    }

    #[test]
    fn spellings_that_differ_in_punctuation_add_up() {
        for (lines, wanted) in [
            ("api.get-user:1|c\napi.get_user:5|c", "api_get_user{}=6"),
            ("a.b:1|g\na-b:+5|g", "a_b{}=6"),
            ("a:1|c|#x.y:1\na:5|c|#x_y:1", "a{x_y=1}=6"),
            ("a:1|c|#cold\na:5|c|#cold:true", "a{cold=true}=6"),
        ] {
            assert_eq!(read(lines).0, [wanted]);
        }
    }

    /// To PromQL, a counter that falls has restarted, and all of its new value is an increase.
    #[test]
    fn a_counter_never_falls() {
        let (rows, _) = read("jobs.open:10000|c\njobs.open:-1|c\njobs.open:-1|c|@0.5");
        assert_eq!(rows, ["jobs_open_decrements{}=3", "jobs_open{}=10000"]);
    }

    /// Different words and types must neither be added up nor overwrite each other.
    #[test]
    fn a_series_belongs_to_the_first_metric() {
        for (first, second) in [
            ("a.b:1|c", "a_b:5|g"),
            ("订单:1|c", "用户:5|c"),
            ("t:1|ms", "t.count:5|c"),
            ("t_sum:1|g", "t:5|ms"),
            ("t:1|ms", "t:5|g|#quantile:0.5"),
            ("t:1|ms", "t:5|h"),
        ] {
            let (rows, counts) = read(&format!("{first}\n{second}"));
            assert_eq!(rows, read(first).0, "{second}");
            assert_eq!(counts.conflicts, 1, "{second}");
        }
        assert_eq!(read("a:1|c|#x:1,y:2\na:1|c|#y:2,x:1,x:1,z:").0, ["a{x=1,y=2}=2"]);
    }

    /// Counters and gauges keep their values through more than 5 minutes of silence. Otherwise increments 330 s apart
    /// would read 1, 1, 1: an increase of 0.
    #[test]
    fn rare_values_add_up() {
        for apart_s in [330, 86_400] {
            let (mut statsd, outbox) = statsd(100);
            for second in [0, apart_s, 2 * apart_s] {
                statsd.receive(second * SECOND, b"c:1|c\ng:+2|g\nt:500|ms\ns:x|s");
                statsd.flush(tick(second + 10), &outbox);
                statsd.flush(tick(second + apart_s - 10), &outbox);
            }

            let rows = drain_samples(&outbox);
            let found = ["c{}", "g{}", "t_count{}", "t_sum{}", "s{}"].map(|series| &rows[series]);
            assert_eq!(found, ["3", "6", "3", "1.5", "0"]);
        }
    }

    /// If the first sample of a counter were 1, `increase` would miss the first increment.
    #[test]
    fn a_new_sum_starts_from_zero() {
        let (mut statsd, outbox) = statsd(100);
        let mut samples = Vec::new();
        for second in [10, 20] {
            statsd.receive(second * SECOND, b"c:1|c\ng:5|g\nt:2|h");
            let wall_ns = (second * SECOND).cast_signed();
            statsd.flush(TickTime { wall_ns, ..tick(second) }, &outbox);
        }
        outbox.drain(|at, row| {
            for (column, raw) in row.schema.columns.iter().zip(row.values) {
                if *raw == 0 {
                    samples.push(format!("{}@{}", column.name, at.wall_ns / 1_000_000));
                }
            }
        });
        samples.sort();
        assert_eq!(samples, ["c@10", "t_count@10", "t_sum@10"]);
    }

    #[test]
    fn idle_metrics_end_only_when_their_places_are_needed() {
        let (mut statsd, outbox) = statsd(3);
        statsd.receive(0, b"gauge:1|g\noldest:1|c");
        statsd.receive(SECOND, b"old:1|c");
        statsd.flush(tick(10), &outbox);
        statsd.flush(tick(400), &outbox);
        assert_eq!(statsd.budget.left(), 3);

        statsd.receive(401 * SECOND, b"new:1|c");
        statsd.flush(tick(410), &outbox);
        let rows = drain_samples(&outbox);
        let found = ["gauge{}", "oldest{}", "old{}", "new{}"].map(|series| &rows[series]);
        assert_eq!(found, ["1", "stale", "1", "1"]);
    }

    #[test]
    fn an_idle_metric_may_change_its_type() {
        let (mut statsd, outbox) = statsd(1);
        statsd.receive(0, b"a:1|c");
        statsd.receive(300 * SECOND, b"a:7|g");
        statsd.flush(tick(310), &outbox);
        assert_eq!(drain_samples(&outbox)["a{}"], "7");
    }

    /// A set goes on counting beyond 4,096 members.
    #[test]
    fn a_large_set_is_estimated() {
        let size = |members: u32| {
            let lines: String = (0..members).map(|member| format!("s:{member}|s\n")).collect();
            read(&lines).0[0].strip_prefix("s{}=").unwrap().parse::<u32>().unwrap()
        };
        assert_eq!(size(4_096), 4_096);
        // That is 12 standard errors.
        assert!((40_000..60_000).contains(&size(50_000)));
    }
}
