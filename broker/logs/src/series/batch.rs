//! The current values of a source's series, and the samples that follow from them.

use foldhash::{HashMap, HashSet};
use strobe_store::RemoteSeries;
use strobe_wire::logs::{LogLabel, varint};
use strobe_wire::schema::{Labels, STALE};

/// All series of one source, at one time.
#[derive(Debug, Default)]
pub(crate) struct LogSeriesBatch {
    values: HashMap<SeriesKey, SeriesValue>,
}

/// Sorted names and values, each after its length. As [`Labels`] they take 5 times the memory.
#[derive(PartialEq, Eq, Hash, Debug)]
struct SeriesKey(Box<[u8]>);

#[derive(Clone, Copy, Debug)]
enum SeriesValue {
    Counter(f64),
    Gauge(f64),
}

/// What was last stored of one source.
#[derive(Debug)]
pub(crate) struct SeriesHistory {
    series: HashSet<SeriesKey>,
    stored_ms: i64,
    /// The broker's id at that time, or 0 outside a cluster.
    broker: u64,
}

impl LogSeriesBatch {
    /// Adds a counter, or a histogram's bucket, sum or count. Values with equal labels are summed.
    ///
    /// A counter that was not in the previous batch is taken to have been 0 then, so `increase` misses nothing.
    pub(crate) fn counter(&mut self, name: &str, labels: &[LogLabel], value: f64) {
        let entry = self.values.entry(series_labels(name, labels));
        let (SeriesValue::Counter(sum) | SeriesValue::Gauge(sum)) =
            entry.or_insert(SeriesValue::Counter(0.0));
        *sum += value;
    }

    /// Adds a gauge.
    pub(crate) fn gauge(&mut self, name: &str, labels: &[LogLabel], value: f64) {
        self.values.insert(series_labels(name, labels), SeriesValue::Gauge(value));
    }
}

impl SeriesHistory {
    pub(crate) fn new(now_ms: i64) -> Self {
        Self { series: HashSet::default(), stored_ms: now_ms - 1, broker: 0 }
    }

    /// Returns the samples to store for a batch. Series that have ended get a stale marker.
    pub(crate) fn samples(
        &self,
        batch: &LogSeriesBatch,
        broker: u64,
        now_ms: i64,
    ) -> impl Iterator<Item = RemoteSeries> {
        let current = batch.values.iter().map(move |(labels, &value)| {
            let samples = match value {
                SeriesValue::Counter(count) if !self.series.contains(labels) => {
                    vec![((self.stored_ms + 1).min(now_ms - 1), 0.0), (now_ms, count)]
                }
                SeriesValue::Counter(value) | SeriesValue::Gauge(value) => vec![(now_ms, value)],
            };
            RemoteSeries { labels: with_broker(labels, broker), samples }
        });

        let has_ended =
            move |labels: &&SeriesKey| broker != self.broker || !batch.values.contains_key(labels);
        current.chain(self.series.iter().filter(has_ended).map(move |labels| RemoteSeries {
            labels: with_broker(labels, self.broker),
            samples: vec![(now_ms, f64::from_bits(STALE))],
        }))
    }

    /// Records that only the first of [`Self::samples`] were stored. They need no second zero, but a stale marker in the end.
    pub(crate) fn note_first(&mut self, batch: LogSeriesBatch, count: usize) {
        self.series.extend(batch.values.into_keys().take(count));
    }

    /// Records that the samples of a batch were stored.
    pub(crate) fn advance(&mut self, batch: LogSeriesBatch, broker: u64, now_ms: i64) {
        *self = Self { series: batch.values.into_keys().collect(), stored_ms: now_ms, broker };
    }
}

/// Sorts the labels, and renames those that clash with ours as Prometheus does for a target's.
fn series_labels(name: &str, labels: &[LogLabel]) -> SeriesKey {
    let mut pairs = Vec::with_capacity(labels.len() + 2);
    pairs.push((NAME.to_owned(), name.to_owned()));
    for label in labels.iter().filter(|label| !label.value.is_empty()) {
        let prefix = if label.name == NAME || label.name == BROKER { "exported_" } else { "" };
        pairs.push((format!("{prefix}{}", label.name), label.value.clone()));
    }
    pairs.sort_by(|a, b| a.0.cmp(&b.0));
    pairs.dedup_by(|a, b| a.0 == b.0);

    let mut key = Vec::new();
    for text in pairs.iter().flat_map(|(name, value)| [name, value]) {
        varint::put_bytes(&mut key, text.as_bytes());
    }
    SeriesKey(key.as_slice().into())
}

fn with_broker(key: &SeriesKey, broker: u64) -> Labels {
    let mut rest = &*key.0;
    let mut take = || varint::take_text(&mut rest).map(str::to_owned);
    let mut pairs = Vec::from_iter(std::iter::from_fn(|| take().zip(take())));
    if broker != 0 {
        let at = pairs.partition_point(|(name, _)| name.as_str() < BROKER);
        pairs.insert(at, (BROKER.to_owned(), broker.to_string()));
    }
    Labels(pairs)
}

const NAME: &str = "__name__";
const BROKER: &str = "broker";

#[cfg(test)]
impl LogSeriesBatch {
    /// Returns the series of a metric as sorted lines of labels and a value.
    pub(crate) fn lines(&self, metric: &str) -> Vec<String> {
        let series = self
            .values
            .iter()
            .map(|(key, value)| (with_broker(key, 0), value))
            .filter(|(labels, _)| labels.value(NAME) == Some(metric));
        let mut lines = Vec::from_iter(series.map(|(labels, value)| {
            let (SeriesValue::Counter(value) | SeriesValue::Gauge(value)) = value;
            let labels = labels.0.iter().filter(|(name, _)| name != NAME);
            format!(
                "{}{value}",
                String::from_iter(labels.map(|(name, value)| format!("{name}={value} ")))
            )
        }));
        lines.sort();
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counter(value: f64) -> LogSeriesBatch {
        let mut batch = LogSeriesBatch::default();
        batch.counter("lines_total", &[LogLabel::new("broker", "kafka-1")], value);
        batch
    }

    #[test]
    fn a_counter_starts_at_zero_and_ends_with_a_stale_marker() {
        let mut history = SeriesHistory::new(1_000);
        assert_eq!(
            Vec::from_iter(history.samples(&counter(5.0), 0, 2_000))[0].samples,
            [(1_000, 0.0), (2_000, 5.0)]
        );

        history.advance(counter(5.0), 0, 2_000);
        assert_eq!(
            Vec::from_iter(history.samples(&counter(7.0), 0, 3_000))[0].samples,
            [(3_000, 7.0)]
        );

        let ended = Vec::from_iter(history.samples(&LogSeriesBatch::default(), 0, 3_000));
        assert_eq!(ended[0].samples[0].1.to_bits(), STALE);
    }

    #[test]
    fn joining_a_cluster_does_not_count_the_past_again() {
        let mut history = SeriesHistory::new(1_000);
        history.advance(counter(5.0), 0, 2_000);

        let [new, old] = &Vec::from_iter(history.samples(&counter(7.0), 3, 3_000))[..] else {
            panic!()
        };
        assert_eq!(new.samples, [(3_000, 7.0)]);
        assert_eq!(new.labels.value("broker"), Some("3"));
        assert_eq!(new.labels.value("exported_broker"), Some("kafka-1"));
        assert_eq!(old.labels.value("broker"), None);
    }
}
