//! Generated pods, scraped every 15 s, in requests as Prometheus shards them.

use strobe_formats::remote_write::{compress, put_labels};
use strobe_wire::logs::varint;

/// What one comparison sends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    pub(super) series: u32,
    /// 4 or 12, `__name__` included.
    pub(super) labels: u32,
    /// The share of the pods that is replaced at each scrape.
    pub(super) churn_percent: u32,
}

/// The pods that are running.
pub(super) struct PodFleet {
    scenario: Scenario,
    pods: Vec<Pod>,
    started_count: u32,
}

struct Pod {
    id: u32,
    series: Vec<PodSeries>,
}

struct PodSeries {
    labels: Box<[u8]>,
    value: f64,
}

impl PodFleet {
    pub(super) fn new(scenario: Scenario) -> Self {
        let started_count = scenario.series / SERIES_PER_POD;
        Self {
            scenario,
            pods: (0..started_count).map(|id| Pod::new(id, scenario.labels)).collect(),
            started_count,
        }
    }

    /// Replaces the oldest pods.
    pub(super) fn churn(&mut self) {
        let count =
            (self.scenario.series / SERIES_PER_POD * self.scenario.churn_percent).div_ceil(100);
        self.pods.drain(..count as usize);
        let ids = self.started_count..self.started_count + count;
        self.started_count = ids.end;
        self.pods.extend(ids.map(|id| Pod::new(id, self.scenario.labels)));
    }

    /// Scrapes every pod once within the interval that begins at `start_ms`. Returns each shard's bodies.
    pub(super) fn scrape(&mut self, start_ms: u64) -> [Vec<Vec<u8>>; SHARDS] {
        let mut bodies: [Vec<Vec<u8>>; SHARDS] = Default::default();
        let mut messages: [Vec<u8>; SHARDS] = Default::default();
        let mut counts = [0_usize; SHARDS];
        let mut sample = Vec::new();
        for pod in &mut self.pods {
            let time_ms = start_ms + u64::from(random(pod.id.into())) % INTERVAL_MS;
            for (series, index) in pod.series.iter_mut().zip(0..) {
                let id = u64::from(pod.id) << 8 | u64::from(index);
                series.advance(index, random(id ^ start_ms << 24));
                series.encode_sample(time_ms, &mut sample);

                let shard = random(id) as usize % SHARDS;
                put_series(&mut messages[shard], &series.labels, &sample);
                counts[shard] += 1;
                if counts[shard].is_multiple_of(SAMPLES_PER_REQUEST) {
                    bodies[shard].push(compress(&messages[shard]));
                    messages[shard].clear();
                }
            }
        }
        for (bodies, rest) in bodies.iter_mut().zip(messages).filter(|(_, rest)| !rest.is_empty()) {
            bodies.push(compress(&rest));
        }
        bodies
    }

    /// Returns the samples of so many scrapes as one body.
    pub(super) fn backlog(&mut self, start_ms: u64, scrapes: u64) -> Vec<u8> {
        let (mut message, mut sample) = (Vec::new(), Vec::new());
        for pod in &mut self.pods {
            let offset_ms = u64::from(random(pod.id.into())) % INTERVAL_MS;
            for (series, index) in pod.series.iter_mut().zip(0..) {
                let mut fields = series.labels.to_vec();
                for time_ms in (0..scrapes).map(|scrape| start_ms + scrape * INTERVAL_MS) {
                    series.advance(index, random(u64::from(pod.id << 8 | index) ^ time_ms << 24));
                    series.encode_sample(time_ms + offset_ms, &mut sample);
                    fields.push(0x12);
                    varint::put_bytes(&mut fields, &sample);
                }
                message.push(0x0a);
                varint::put_bytes(&mut message, &fields);
            }
        }
        compress(&message)
    }

    /// Returns a selector of [`SERIES_PER_METRIC`] series of one pod, another for each `turn`.
    pub(super) fn selector(&self, turn: usize) -> String {
        let id = self.pods[turn % self.pods.len()].id;
        match self.scenario.labels {
            4 => format!("{}{{instance={:?}}}", metric(id, 0), instance(id)),
            _ => format!("{}{{pod={:?}}}", metric(id, 0), pod_name(id)),
        }
    }
}

impl Pod {
    fn new(id: u32, label_count: u32) -> Self {
        let service = format!("service-{}", id % SERVICES);
        let series = |index: u32| {
            let mut labels = vec![
                ("__name__", metric(id, index / SERIES_PER_METRIC)),
                ("handler", format!("/api/v1/resource{}", index % SERIES_PER_METRIC)),
                ("instance", instance(id)),
                ("job", service.clone()),
                ("cluster", "prod-eu-west-1".to_owned()),
                ("code", ["200", "404", "500"][index as usize % 3].to_owned()),
                ("container", service.clone()),
                ("endpoint", "http-metrics".to_owned()),
                ("namespace", format!("team-{}", id % 10)),
                ("node", format!("ip-10-1-{}-7.compute.internal", random(id.into()) % 200)),
                ("pod", pod_name(id)),
                ("service", service.clone()),
            ];
            labels.truncate(label_count as usize);
            labels.sort_unstable();
            let mut bytes = Vec::new();
            put_labels(&mut bytes, labels.iter().map(|(name, value)| (*name, &**value)));
            let value = random(u64::from(id) << 32 | u64::from(index)) % 10_u32.pow(index % 7);
            PodSeries { labels: bytes.into(), value: value.into() }
        };
        Self { id, series: (0..SERIES_PER_POD).map(series).collect() }
    }
}

impl PodSeries {
    fn encode_sample(&self, time_ms: u64, sample: &mut Vec<u8>) {
        sample.clear();
        sample.push(0x09);
        sample.extend(self.value.to_le_bytes());
        sample.push(0x10);
        varint::put(sample, time_ms);
    }

    /// Of ten metrics, four count, one sums seconds, one is a gauge of bytes, and four stand still.
    fn advance(&mut self, index: u32, random: u32) {
        match index / SERIES_PER_METRIC % 10 {
            0..4 => self.value += f64::from(random % 100),
            4 => self.value += f64::from(random) / 1e9,
            5 => self.value = f64::from(50_000 + random % 1000) * 4096.0,
            _ => {}
        }
    }
}

/// Half of the metrics are the same in all services.
pub(super) fn metric(pod: u32, number: u32) -> String {
    match number.is_multiple_of(2) {
        true => format!("http_server_measure{number}_total"),
        false => format!("service{}_operation{number}_total", pod % SERVICES),
    }
}

fn instance(pod: u32) -> String {
    let [_, a, b, c] = pod.to_be_bytes();
    format!("10.{a}.{b}.{c}:8080")
}

fn pod_name(pod: u32) -> String {
    format!("service-{}-{:08x}-{pod:05x}", pod % SERVICES, random((pod % SERVICES).into()))
}

fn put_series(message: &mut Vec<u8>, labels: &[u8], sample: &[u8]) {
    message.push(0x0a);
    varint::put(message, (labels.len() + 2 + sample.len()) as u64);
    message.extend_from_slice(labels);
    message.push(0x12);
    varint::put(message, sample.len() as u64);
    message.extend_from_slice(sample);
}

pub(in crate::suite) fn random(seed: u64) -> u32 {
    let mixed = (0..3).fold(seed, |it, _| (it ^ it >> 29).wrapping_mul(0x9E37_79B9_7F4A_7C15));
    (mixed >> 32) as u32
}

pub(super) const INTERVAL_MS: u64 = 15_000;
pub(super) const SERIES_PER_POD: u32 = 200;
pub(super) const SERIES_PER_METRIC: u32 = 5;
const SERVICES: u32 = 50;
pub(super) const SHARDS: usize = 8;
/// Prometheus' default `max_samples_per_send`.
const SAMPLES_PER_REQUEST: usize = 2000;
