//! Generated pods with the metrics of a web service, and the panels of its dashboard.

use crate::suite::remote_write::workload::random;
use std::ops::Range;
use strobe_formats::remote_write::builder::{ExpansionError, MessageBuilder};
use strobe_formats::remote_write::{WrittenLabel, WrittenSample};

/// One query of the dashboard.
pub(super) struct Panel {
    pub(super) name: &'static str,
    pub(super) query: &'static str,
}

/// A pod, whose series are scraped together.
pub(super) struct AppPod {
    id: u64,
    series: Vec<AppSeries>,
}

struct AppSeries {
    labels: Vec<(String, String)>,
    behaviour: Behaviour,
    value: f64,
}

/// How a series moves from one scrape to the next.
#[derive(Clone, Copy)]
enum Behaviour {
    /// It counts a share of the events of a `source`, which has up to `events_max` in a scrape.
    Counter {
        source: u64,
        events_max: u32,
        share: f64,
    },
    /// It adds up seconds, in steps of `1 / per_second`.
    Seconds {
        per_second: f64,
    },
    /// It wanders around a level, in multiples of `unit`.
    Gauge {
        level: u32,
        unit: f64,
    },
    Constant,
}

impl AppPod {
    pub(super) fn new(id: u64) -> Self {
        let mut pod = Self { id, series: Vec::new() };
        let counter = |source, events_max| Behaviour::Counter { source, events_max, share: 1.0 };

        for (handler, source) in HANDLERS.into_iter().zip((0..).step_by(3)) {
            for ((code, events_max), offset) in
                [("200", 600), ("404", 12), ("500", 2)].into_iter().zip(0..)
            {
                let labels = [("handler", handler), ("code", code)];
                pod.add("http_requests_total", &labels, counter(source + offset, events_max));
            }
        }

        for (handler, source) in HANDLERS.into_iter().take(3).zip(100..) {
            let handler = ("handler", handler);
            for (bound, share) in BUCKETS {
                let behaviour = Behaviour::Counter { source, events_max: 600, share };
                pod.add(
                    "http_request_duration_seconds_bucket",
                    &[handler, ("le", bound)],
                    behaviour,
                );
            }
            pod.add("http_request_duration_seconds_count", &[handler], counter(source, 600));
            pod.add(
                "http_request_duration_seconds_sum",
                &[handler],
                Behaviour::Seconds { per_second: 1e9 },
            );
        }

        pod.add("process_cpu_seconds_total", &[], Behaviour::Seconds { per_second: 100.0 });
        pod.add(
            "process_resident_memory_bytes",
            &[],
            Behaviour::Gauge { level: 50_000, unit: 4096.0 },
        );
        pod.add(
            "app_build_info",
            &[("version", ["1.4.0", "1.4.1", "1.5.0"][(id % 3) as usize])],
            Behaviour::Constant,
        );
        for number in 0..20_u32 {
            let gauge = Behaviour::Gauge { level: 10 << number, unit: 1.0 };
            let behaviour = if number.is_multiple_of(2) { gauge } else { Behaviour::Constant };
            pod.add(&format!("runtime_stat{number}"), &[], behaviour);

            let operation = format!("op{}", number / 4);
            let name = format!(
                "db_{}_total",
                ["queries", "rows", "retries", "waits"][number as usize % 4]
            );
            pod.add(&name, &[("operation", &operation)], counter(200 + u64::from(number), 100));
        }
        pod
    }

    /// Appends these scrapes to remote-write messages. Scrape 0 is in the interval that begins at `start_ms`.
    pub(super) fn scrape(
        &mut self,
        start_ms: i64,
        scrapes: Range<i64>,
        messages: &mut MessageBuilder,
    ) -> Result<(), ExpansionError> {
        let offset_ms = i64::from(random(self.id)) % INTERVAL_MS;

        for (series, index) in self.series.iter_mut().zip(0_u64..) {
            let mut samples = Vec::new();
            for scrape in scrapes.clone() {
                let seed = (self.id << 24 | scrape.cast_unsigned()) << 16;
                series.advance(
                    seed,
                    index,
                    random(seed | 0xffff).is_multiple_of(SCRAPES_PER_RESTART),
                );
                samples.push(WrittenSample {
                    at_ms: start_ms + scrape * INTERVAL_MS + offset_ms,
                    value: series.value,
                });
            }
            let labels = series.labels.iter().map(|(name, value)| WrittenLabel { name, value });
            messages.add(&Vec::from_iter(labels), &samples)?;
        }
        Ok(())
    }

    fn add(&mut self, name: &str, own: &[(&str, &str)], behaviour: Behaviour) {
        let id = self.id;
        let service = format!("service-{}", id % SERVICES);
        let instance = format!("10.0.{}.{}:8080", id / 250, id % 250);
        let pod = format!("{service}-{id}");
        let namespace = format!("team-{}", id % SERVICES % 4);
        let node = format!("node-{}", id % 23);

        let mut pairs = vec![
            ("__name__", name),
            ("job", "pods"),
            ("instance", &instance),
            ("service", &service),
            ("pod", &pod),
            ("namespace", &namespace),
            ("node", &node),
        ];
        pairs.extend(own);
        pairs.sort_unstable();

        let labels =
            pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        self.series.push(AppSeries { labels, behaviour, value: 0.0 });
    }
}

impl AppSeries {
    /// `seed` is the same for all series of one scrape, so that the buckets of a histogram agree.
    fn advance(&mut self, seed: u64, index: u64, has_restarted: bool) {
        let before = if has_restarted { 0.0 } else { self.value };
        let noise = random(seed | 0x1000 | index);

        self.value = match self.behaviour {
            Behaviour::Counter { source, events_max, share } => {
                let events = f64::from(random(seed | source) % events_max);

                // The share varies a little, but equally for all buckets.
                let skew = 1.0 + f64::from(random(seed | 0x2000 | source) % 100) / 200.0;
                before + (events * share.powf(skew)).floor()
            }
            Behaviour::Seconds { per_second } => {
                let steps = (f64::from(noise) / f64::from(u32::MAX) * 10.0 * per_second).floor();
                before + steps / per_second
            }
            Behaviour::Gauge { level, unit } => f64::from(level + noise % (level / 10 + 1)) * unit,
            Behaviour::Constant => 1.0,
        };
    }
}

pub(super) const PANELS: [Panel; 12] = [
    Panel { name: "rates by service", query: "sum by (service) (rate(http_requests_total[5m]))" },
    Panel {
        name: "p99 by service",
        query: "histogram_quantile(0.99, sum by (service, le) (rate(http_request_duration_seconds_bucket[5m])))",
    },
    Panel {
        name: "error ratio",
        query: "sum by (service) (rate(http_requests_total{code=~\"5..\"}[5m])) \
                / sum by (service) (rate(http_requests_total[5m]))",
    },
    Panel {
        name: "mean latency",
        query: "sum by (handler) (rate(http_request_duration_seconds_sum[5m])) \
                / sum by (handler) (rate(http_request_duration_seconds_count[5m]))",
    },
    Panel {
        name: "topk",
        query: "topk(10, sum by (pod) (rate(http_request_duration_seconds_sum[5m])))",
    },
    Panel {
        name: "group_left join",
        query: "sum by (version) (rate(http_requests_total[5m]) * on (pod) group_left (version) app_build_info)",
    },
    Panel {
        name: "hourly increase",
        query: "sum by (service) (increase(http_requests_total[1h]))",
    },
    Panel {
        name: "hourly mean",
        query: "max by (service) (avg_over_time(process_resident_memory_bytes[1h]))",
    },
    Panel {
        name: "subquery",
        query: "max_over_time(sum by (service) (rate(http_requests_total[5m]))[30m:1m])",
    },
    Panel { name: "every pod", query: "rate(process_cpu_seconds_total[5m])" },
    Panel {
        name: "one pod",
        query: "sum by (handler, code) (rate(http_requests_total{pod=\"service-1-1\"}[5m]))",
    },
    Panel { name: "names by regex", query: "sum by (__name__) ({__name__=~\"runtime_stat1.*\"})" },
];

pub(super) const INTERVAL_MS: i64 = 15_000;
const SERVICES: u64 = 10;
/// A pod restarts about twice a day.
const SCRAPES_PER_RESTART: u32 = 2880;
const HANDLERS: [&str; 5] = ["/cart", "/checkout", "/search", "/items", "/login"];
/// Each upper bound, with the share of the requests that are within it.
const BUCKETS: [(&str, f64); 12] = [
    ("0.005", 0.05),
    ("0.01", 0.15),
    ("0.025", 0.35),
    ("0.05", 0.6),
    ("0.1", 0.8),
    ("0.25", 0.92),
    ("0.5", 0.97),
    ("1.0", 0.99),
    ("2.5", 0.998),
    ("5.0", 1.0),
    ("10.0", 1.0),
    ("+Inf", 1.0),
];
