//! The series of each kind of subject. Each is the sum of a range of the subject's counters.

use crate::collectors::common::{COUNTER, GAUGE, NANOSECONDS, column};
use std::ops::RangeInclusive;
use strobe_wire::schema::{Column, ColumnKind};

/// What a set of series is about.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum SubjectKind {
    Connection,
    Status,
    Program,
    Host,
    Disk,
    Workload,
    Pair,
    Culprit,
    /// Has no series, and only keeps the indexes of the others until the next reading.
    Ended,
}

/// One label of a subject or a series.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SubjectLabel {
    name: &'static str,
    value: String,
}

/// How one series comes of a subject.
#[derive(Debug)]
pub(super) struct SeriesRule {
    name: &'static str,
    label: Option<SubjectLabel>,
    kind: ColumnKind,
    counters: RangeInclusive<usize>,
}

#[derive(Default)]
struct RuleList(Vec<SeriesRule>);

impl SubjectKind {
    pub(super) const ALL: [Self; 9] = [
        Self::Connection,
        Self::Status,
        Self::Program,
        Self::Host,
        Self::Disk,
        Self::Workload,
        Self::Pair,
        Self::Culprit,
        Self::Ended,
    ];

    pub(super) fn counter_count(self) -> usize {
        match self {
            Self::Connection | Self::Pair | Self::Culprit => 1,
            Self::Ended => 0,
            Self::Status => 3,
            Self::Program => 10,
            Self::Workload => 15,
            Self::Host | Self::Disk => 26,
        }
    }

    pub(super) fn rules(self) -> Vec<SeriesRule> {
        let mut rules = RuleList::default();
        match self {
            Self::Connection => rules.add("strobe_kernel_up", GAUGE, 0..=0),
            Self::Status => {
                rules.add("strobe_kernel_attached", GAUGE, 0..=0);
                rules.add("strobe_kernel_cpus", GAUGE, 1..=1);
                rules.add_each("strobe_kernel_overflows_total", COUNTER, 2, "reason", &["series"]);
            }
            Self::Program => {
                let reasons =
                    ["tasks", "cgroups", "pairs", "disks", "untimed", "paths", "recursion"];
                rules.add_each("strobe_kernel_overflows_total", COUNTER, 0, "reason", &reasons);
                rules.add_each(
                    "strobe_kernel_cost_seconds_total",
                    NANOSECONDS,
                    7,
                    "part",
                    &["probes", "process"],
                );
                rules.add("strobe_kernel_detaches_total", COUNTER, 9..=9);
            }
            Self::Host => {
                rules.add_buckets("strobe_cpu_wait_seconds_bucket", 0..=24, |bucket| 1 << bucket);
                rules.add("strobe_cpu_wait_seconds_count", COUNTER, 0..=24);
                rules.add("strobe_cpu_wait_seconds_sum", NANOSECONDS, 25..=25);
            }
            Self::Disk => {
                rules.add_buckets("strobe_disk_request_seconds_bucket", 4..=24, |bucket| {
                    1 << bucket
                });
                rules.add("strobe_disk_request_seconds_count", COUNTER, 0..=24);
                rules.add("strobe_disk_request_seconds_sum", NANOSECONDS, 25..=25);
            }
            Self::Workload => {
                rules.add_buckets("strobe_workload_cpu_wait_seconds_bucket", 0..=7, |bucket| {
                    64 << (2 * bucket)
                });
                rules.add("strobe_workload_cpu_wait_seconds_count", COUNTER, 0..=7);
                rules.add("strobe_workload_cpu_wait_seconds_sum", NANOSECONDS, 8..=11);
                let causes = ["throttled", "own", "neighbour", "idle"];
                rules.add_each(
                    "strobe_workload_cpu_wait_by_cause_seconds_total",
                    NANOSECONDS,
                    8,
                    "cause",
                    &causes,
                );
                rules.add(
                    "strobe_culprit_cpu_wait_seconds_total",
                    NANOSECONDS,
                    CAUSED_NS..=CAUSED_NS,
                );
                rules.add("strobe_workload_disk_requests_total", COUNTER, 13..=13);
                rules.add(
                    "strobe_workload_disk_request_seconds_total",
                    NANOSECONDS,
                    REQUESTS_NS..=REQUESTS_NS,
                );
            }
            Self::Pair => {
                rules.add("strobe_workload_cpu_wait_behind_seconds_total", NANOSECONDS, 0..=0);
            }
            Self::Culprit => rules.add("strobe_culprit_info", GAUGE, 0..=0),
            Self::Ended => {}
        }
        rules.0
    }
}

impl SubjectLabel {
    pub(super) fn new(name: &'static str, value: &str) -> Self {
        Self { name, value: value.to_owned() }
    }
}

impl SeriesRule {
    pub(super) fn column(&self, labels: &[SubjectLabel]) -> Column {
        let labels: Vec<_> =
            labels.iter().chain(&self.label).map(|label| (label.name, &*label.value)).collect();
        column(self.name, &labels, self.kind)
    }

    pub(super) fn is_counter(&self) -> bool {
        self.kind != GAUGE
    }

    pub(super) fn value(&self, counters: &[u64]) -> Option<u64> {
        Some(
            counters
                .get(self.counters.clone())?
                .iter()
                .fold(0, |sum: u64, counter| sum.wrapping_add(*counter)),
        )
    }
}

impl RuleList {
    fn add(&mut self, name: &'static str, kind: ColumnKind, counters: RangeInclusive<usize>) {
        self.0.push(SeriesRule { name, label: None, kind, counters });
    }

    /// Adds a series for each value of a label, whose counters follow each other.
    fn add_each(
        &mut self,
        name: &'static str,
        kind: ColumnKind,
        first: usize,
        label: &'static str,
        values: &[&str],
    ) {
        for (index, value) in (first..).zip(values) {
            self.0.push(SeriesRule {
                name,
                label: Some(SubjectLabel::new(label, value)),
                kind,
                counters: index..=index,
            });
        }
    }

    fn add_buckets(
        &mut self,
        name: &'static str,
        buckets: RangeInclusive<usize>,
        bound_us: fn(usize) -> u32,
    ) {
        for bucket in buckets.clone() {
            let is_last = bucket == *buckets.end();
            let bound = if is_last { "+Inf".to_owned() } else { format_seconds(bound_us(bucket)) };
            self.0.push(SeriesRule {
                name,
                label: Some(SubjectLabel::new("le", &bound)),
                kind: COUNTER,
                counters: 0..=bucket,
            });
        }
    }
}

/// Writes a power of two as Prometheus does. None ends in a zero.
fn format_seconds(micros: u32) -> String {
    match micros {
        ..10 => format!("{micros}e-06"),
        10..100 => format!("{}.{}e-05", micros / 10, micros % 10),
        _ => format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000),
    }
}

/// Among a workload's counters: its waits behind itself.
pub(super) const OWN_NS: usize = 9;
/// Its waits behind others.
pub(super) const NEIGHBOUR_NS: usize = 10;
/// The waits of others behind it.
pub(super) const CAUSED_NS: usize = 12;
/// The latency of its disk requests.
pub(super) const REQUESTS_NS: usize = 14;
