//! The model: every acknowledged sample, in a map.

use crate::model::clock::MINUTE_MS;
use crate::model::random::Random;
use std::collections::BTreeMap;
use strobe_store::RemoteSeries;
use strobe_wire::schema::Labels;

/// Values by series and time. Values are small whole numbers, so sums do not depend on their order.
#[derive(Clone, Default)]
pub(crate) struct SampleMap(pub(crate) BTreeMap<SeriesKey, BTreeMap<i64, u8>>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SeriesKey {
    pub(crate) metric: &'static str,
    pub(crate) instance: String,
    pub(crate) number: usize,
}

/// The series and times of a request.
pub(crate) struct BatchShape {
    pub(crate) metric: &'static str,
    pub(crate) instances: Vec<String>,
    pub(crate) series_per_instance: usize,
    pub(crate) last_ms: i64,
    pub(crate) interval_ms: i64,
    pub(crate) count: i64,
}

impl SampleMap {
    /// Makes up samples that this map does not have yet.
    pub(crate) fn new_batch(&self, shape: &BatchShape, random: &mut Random) -> Self {
        // A window of samples includes its start and a window of rollups does not, so no sample lies there.
        let times = (0..shape.count).map(|back| shape.last_ms - back * shape.interval_ms);
        let times: Vec<i64> = times.filter(|time| time % MINUTE_MS != 0).collect();

        let mut batch = Self::default();
        for instance in &shape.instances {
            for number in 0..shape.series_per_instance {
                let key = SeriesKey { metric: shape.metric, instance: instance.clone(), number };
                let known = self.0.get(&key);
                let new = times.iter().filter(|time| known.is_none_or(|it| !it.contains_key(time)));
                let samples = new.map(|time| (*time, random.below(100).try_into().unwrap()));
                batch.0.insert(key, samples.collect());
            }
        }
        batch
    }

    pub(crate) fn add(&mut self, batch: &Self) {
        for (key, samples) in &batch.0 {
            self.0.entry(key.clone()).or_default().extend(samples);
        }
    }

    pub(crate) fn to_remote_write(&self) -> Vec<u8> {
        let series = self.0.iter().map(|(key, samples)| {
            let number = key.number.to_string();
            let pairs = [
                ("__name__", key.metric),
                ("instance", &key.instance),
                ("job", "model"),
                ("number", &number),
            ];
            let samples = samples.iter().map(|(time, value)| (*time, f64::from(*value)));
            RemoteSeries { labels: Labels::of(&pairs), samples: samples.collect() }
        });
        strobe_broker::remote_write::encode(&series.collect::<Vec<_>>())
    }
}
