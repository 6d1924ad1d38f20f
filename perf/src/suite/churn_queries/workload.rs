//! A generated Kubernetes cluster, whose pods live for minutes.
//!
//! A pod has series in three targets: its node's kubelet, the one exporter of pod states, and its own.

use crate::suite::remote_write::workload::random;
use std::ops::Range;
use strobe_store::RemoteSeries;
use strobe_wire::schema::{Labels, STALE};

/// All series, in the order in which they begin.
pub(super) struct ChurnCluster {
    series: Vec<ClusterSeries>,
    /// CronJobs run for all of this time, and the other pods at its end.
    pub(super) time_ms: Range<i64>,
    pub(super) pods_from_ms: i64,
}

struct ClusterSeries {
    labels: Labels,
    /// From the first sample to the stale marker.
    life_ms: Range<i64>,
    shape: ValueShape,
    seed: u64,
}

#[derive(Clone, Copy)]
enum ValueShape {
    Counter,
    Gauge,
    One,
    /// 1, with an outage of 2 minutes now and then.
    Up,
}

#[derive(Clone, Copy)]
struct ScrapeTarget<'a> {
    job: &'a str,
    instance: &'a str,
}

impl ChurnCluster {
    pub(super) fn new(time_ms: Range<i64>, pods_from_ms: i64) -> Self {
        let end_ms = time_ms.end;
        let mut cluster = Self { series: Vec::new(), time_ms: time_ms.clone(), pods_from_ms };

        for node in 0..NODES {
            let target = ScrapeTarget { job: "kubelet", instance: &format!("node-{node}") };
            cluster.add(target, "up", &[], ValueShape::Up, pods_from_ms..end_ms + HOUR_MS);
        }
        for number in 0..(end_ms - pods_from_ms) / POD_EVERY_MS {
            cluster.add_pod(number.cast_unsigned(), pods_from_ms + number * POD_EVERY_MS);
        }
        for (name, hours) in CRON_JOBS {
            for run in 0..(end_ms - time_ms.start) / (hours * HOUR_MS) {
                let start_ms = time_ms.start + run * hours * HOUR_MS + MINUTE_MS;
                let pod = format!("{name}-{run}");
                let labels = [("cronjob", name), ("namespace", "batch"), ("pod", &pod)];
                let life_ms = start_ms..start_ms + 5 * MINUTE_MS;
                cluster.add(STATES, "kube_job_status_active", &labels, ValueShape::One, life_ms);
            }
        }
        cluster.series.sort_by_key(|series| series.life_ms.start);
        cluster
    }

    /// Returns each series' samples within a time.
    pub(super) fn samples(&self, time_ms: Range<i64>) -> impl Iterator<Item = RemoteSeries> {
        let begun = self.series.partition_point(|series| series.life_ms.start < time_ms.end);
        let start_ms = time_ms.start;
        let alive =
            self.series[..begun].iter().filter(move |series| series.life_ms.end >= start_ms);
        alive.map(move |series| series.within(&time_ms))
    }

    fn add_pod(&mut self, number: u64, start_ms: i64) {
        let life_ms = start_ms..start_ms + (2 + i64::from(random(number) % 27)) * MINUTE_MS;
        let node = format!("node-{}", random(number | 1 << 40) % NODES);
        let service = format!("service-{}", number % 20);
        let pod = format!("{service}-{number}");
        let namespace = format!("team-{}", number % 5);
        let address = format!("10.1.{}.{}:8080", number / 250, number % 250);
        let mut add = |target, metric, label, shape| {
            let labels = [("namespace", namespace.as_str()), ("pod", &pod), label];
            self.add(target, metric, &labels, shape, life_ms.clone());
        };

        let kubelet = ScrapeTarget { job: "kubelet", instance: &node };
        add(
            kubelet,
            "container_cpu_usage_seconds_total",
            ("container", "app"),
            ValueShape::Counter,
        );
        add(kubelet, "container_memory_working_set_bytes", ("container", "app"), ValueShape::Gauge);
        add(STATES, "kube_pod_info", ("created_by_name", &service), ValueShape::One);

        let own = ScrapeTarget { job: "pods", instance: &address };
        add(own, "up", ("service", &service), ValueShape::One);
        add(own, "http_requests_total", ("code", "200"), ValueShape::Counter);
        add(own, "http_requests_total", ("code", "500"), ValueShape::Counter);
    }

    fn add(
        &mut self,
        target: ScrapeTarget<'_>,
        metric: &str,
        labels: &[(&str, &str)],
        shape: ValueShape,
        life_ms: Range<i64>,
    ) {
        // The series of one target share their times.
        let offset_ms =
            i64::from(random(target.instance.bytes().map(u64::from).sum())) % INTERVAL_MS;
        let scrape_near = |ms: i64| ms / INTERVAL_MS * INTERVAL_MS + offset_ms;

        let identity = [("__name__", metric), ("job", target.job), ("instance", target.instance)];
        self.series.push(ClusterSeries {
            labels: Labels::of(&[&identity, labels].concat()),
            life_ms: scrape_near(life_ms.start)..scrape_near(life_ms.end),
            shape,
            seed: (self.series.len() as u64) << 32,
        });
    }
}

impl ClusterSeries {
    fn within(&self, time_ms: &Range<i64>) -> RemoteSeries {
        let Range { start: first_ms, end: stale_ms } = self.life_ms;
        let scrapes_before = |ms: i64| ((ms - first_ms).max(0) + INTERVAL_MS - 1) / INTERVAL_MS;
        let scrapes = scrapes_before(time_ms.start)..scrapes_before(time_ms.end.min(stale_ms + 1));
        let samples = scrapes.map(|scrape| match first_ms + scrape * INTERVAL_MS {
            at_ms if at_ms == stale_ms => (at_ms, f64::from_bits(STALE)),
            at_ms => (at_ms, self.value(scrape.cast_unsigned())),
        });
        RemoteSeries { labels: self.labels.clone(), samples: samples.collect() }
    }

    fn value(&self, scrape: u64) -> f64 {
        let noise = random(self.seed | scrape);
        match self.shape {
            ValueShape::Counter => (scrape * 1000 + u64::from(noise % 1000)) as f64 / 100.0,
            ValueShape::Gauge => f64::from(noise),
            ValueShape::One => 1.0,
            ValueShape::Up => f64::from(!random(self.seed | (scrape / 4)).is_multiple_of(500)),
        }
    }
}

pub(super) const MINUTE_MS: i64 = 60_000;
pub(super) const HOUR_MS: i64 = 60 * MINUTE_MS;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;
const INTERVAL_MS: i64 = 30_000;
const NODES: u32 = 40;
const POD_EVERY_MS: i64 = HOUR_MS / 160;
/// Each with the hours between its runs.
const CRON_JOBS: [(&str, i64); 3] = [("sync", 1), ("report", 6), ("backup", 24)];
const STATES: ScrapeTarget<'static> =
    ScrapeTarget { job: "kube-state-metrics", instance: "states" };
