//! Finds the service that uses the resource an alert is about, or whose end makes requests fail.
//!
//! The largest user is often innocent, as a busy database is. So a service is named only if its use has grown by about
//! as much as that of the whole host. Otherwise the cause is a process that the agent has not caught, or there are several.

use super::subject::{AlertSubject, LEAD_MS};
use serde_json::Value;
use std::collections::BTreeMap;
use strobe_broker_metrics::query_service::QueryContext;
use strobe_promql::QueryOutput;
use strobe_rules::log_rules::printable;

pub(super) struct SuspectService {
    pub(super) service: String,
    pub(super) sentence: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AlertedResource {
    Cpu,
    Memory,
    DiskSpace,
    DiskWrites,
    DiskReads,
    DiskTime,
    /// Not a resource: something does not answer.
    Requests,
}

/// Reads the series of one host.
struct HostReader<'a> {
    subject: &'a AlertSubject<'a>,
    query: &'a QueryContext<'a>,
    /// The matcher of its `instance`.
    host: String,
}

/// An amount for each service.
#[derive(Debug, Default)]
struct ServiceAmounts(BTreeMap<String, f64>);

/// A service, and by how much its use has grown.
#[derive(PartialEq, Debug)]
struct ServiceGrowth {
    service: String,
    amount: f64,
}

pub(super) fn find(subject: &AlertSubject<'_>, query: &QueryContext<'_>) -> Option<SuspectService> {
    if subject.host.is_empty() {
        return None;
    }
    let host = format!("instance={}", Value::from(subject.host.as_str()));
    let reader = HostReader { subject, query, host };
    match AlertedResource::of(subject.expression)? {
        AlertedResource::Cpu => reader.cpu_user(),
        AlertedResource::Memory => reader.memory_user(),
        AlertedResource::DiskSpace => reader.space_user(),
        AlertedResource::DiskWrites => reader.disk_user("written", "writes"),
        AlertedResource::DiskReads => reader.disk_user("read", "reads"),
        AlertedResource::DiskTime => {
            reader.disk_user("written", "writes").or_else(|| reader.disk_user("read", "reads"))
        }
        AlertedResource::Requests => reader.ended_listener(),
    }
}

impl AlertedResource {
    /// Goes by the first metric of a rule's expression that tells.
    fn of(expression: &str) -> Option<Self> {
        let positions = RESOURCE_METRICS.iter().filter_map(|(prefixes, resource)| {
            let position =
                prefixes.split(' ').filter_map(|prefix| expression.find(prefix)).min()?;
            Some((position, *resource))
        });
        positions.min_by_key(|(position, _)| *position).map(|(_, resource)| resource)
    }
}

impl HostReader<'_> {
    fn cpu_user(&self) -> Option<SuspectService> {
        let busy = format!(r#"node_cpu_seconds_total{{{},mode!~"idle|iowait|steal"}}"#, self.host);
        let growth = self.grown_rate("strobe_service_cpu_seconds_total", &busy, CPU_GROWTH_MIN)?;
        Some(growth.described(|cpus| format!("uses {cpus:.1} CPUs more than before")))
    }

    fn disk_user(&self, direction: &str, verb: &str) -> Option<SuspectService> {
        // A device mapper's bytes pass through its disks too, so the busiest device stands for the host.
        let disks = format!("node_disk_{direction}_bytes_total{{{}}}", self.host);
        let metric = format!("strobe_service_{direction}_bytes_total");
        let growth = self.grown_rate(&metric, &disks, DISK_GROWTH_MIN)?;
        Some(growth.described(|bytes| format!("{verb} {}/s more than before", size(bytes))))
    }

    /// Compares the time since the onset with as much time before the fault.
    fn grown_rate(&self, metric: &str, total: &str, growth_min: f64) -> Option<ServiceGrowth> {
        let end_ms = self.subject.end_ms();
        let span_ms = (end_ms - self.subject.onset_ms).max(SPAN_MS_MIN);
        let earlier_end_ms = (self.subject.onset_ms - LEAD_MS).min(end_ms - span_ms);

        let host_rate = format!("max(sum by (device) (rate({total}[{span_ms}ms])))");
        let host_growth = self.number(&host_rate, end_ms)?
            - self.number(&host_rate, earlier_end_ms).unwrap_or(0.0);
        let during = self.increase(metric, end_ms - span_ms..end_ms)?;
        let before = self.increase(metric, earlier_end_ms - span_ms..earlier_end_ms)?;

        let span_s = span_ms as f64 / 1000.0;
        let growth = during.minus(&before).explaining(host_growth * span_s)?;
        (host_growth >= growth_min)
            .then(|| ServiceGrowth { amount: growth.amount / span_s, ..growth })
    }

    fn space_user(&self) -> Option<SuspectService> {
        let point = Value::from(self.subject.labels.value("mountpoint"));
        let free = format!(
            r#"node_filesystem_avail_bytes{{{},mountpoint={point},fstype!~"tmpfs|ramfs"}}"#,
            self.host
        );
        let end_ms = self.subject.end_ms().min(self.subject.onset_ms + SPAN_MS_MIN / 2);
        let lost_within = |span_ms: i64| {
            self.number(&format!("max(max_over_time({free}[{span_ms}ms]) - {free})"), end_ms)
        };

        // The shortest time in which most of the space went shows the writer best.
        let all_lost = lost_within(GROWTH_MS).filter(|bytes| *bytes >= SPACE_GROWTH_MIN)?;
        let (span_ms, lost_bytes) = FILL_SPANS_MS.into_iter().find_map(|span_ms| {
            Some((span_ms, lost_within(span_ms).filter(|bytes| *bytes >= all_lost / 2.0)?))
        })?;

        let metric = "strobe_service_written_bytes_total";
        let start_ms = end_ms - span_ms;
        let mut written = self.increase(metric, start_ms..end_ms)?;
        written = written.minus(&self.increase(metric, start_ms - span_ms..start_ms)?);

        // Whoever writes much more than the file system has lost writes elsewhere, or over its own files.
        written.0.retain(|_, bytes| *bytes <= 2.0 * lost_bytes);
        let minutes = span_ms / 60_000;
        let growth = written.explaining(lost_bytes)?;
        Some(growth.described(|bytes| format!("has written {} within {minutes} min", size(bytes))))
    }

    fn memory_user(&self) -> Option<SuspectService> {
        let host = &self.host;
        let end_ms = self.subject.end_ms();
        let total = format!("node_memory_MemTotal_bytes{{{host}}}");
        let used = format!("max({total} - node_memory_MemAvailable_bytes{{{host}}})");
        let resident = format!("max by (service) (strobe_service_resident_bytes{{{host}}})");
        let used_bytes = self.number(&used, end_ms)?;

        // Shared memory counts once for each process, which can add up to more than is used.
        let mut sizes = self.by_service(&resident, end_ms)?;
        sizes.0.retain(|_, bytes| *bytes <= 1.2 * used_bytes);

        // A sudden growth says more than a slow one, and that more than mere size.
        let grown = [LEAD_MS, GROWTH_MS].into_iter().find_map(|before_ms| {
            let start_ms = self.subject.onset_ms - before_ms;
            let host_growth = used_bytes - self.number(&used, start_ms)?;
            let growth =
                sizes.minus(&self.by_service(&resident, start_ms)?).explaining(host_growth);
            growth.filter(|_| host_growth >= used_bytes * MEMORY_GROWTH_SHARE_MIN)
        });
        if let Some(growth) = grown {
            return Some(
                growth.described(|bytes| format!("uses {} more memory than before", size(bytes))),
            );
        }
        let largest = sizes.explaining(used_bytes)?;
        Some(largest.described(|bytes| format!("uses {} of memory", size(bytes))))
    }

    fn ended_listener(&self) -> Option<SuspectService> {
        let host = &self.host;
        let running = format!("max by (service) (strobe_service_processes{{{host}}})");
        let running = self.by_service(&running, self.subject.end_ms())?;
        let listeners =
            format!(r#"group by (service) (strobe_service_listener{{{host},service!=""}})"#);
        let listeners = self.by_service(&listeners, self.subject.onset_ms - LEAD_MS)?;

        // If several have ended, the host or its agent has probably stopped.
        let mut ended = listeners.0.into_keys().filter(|name| !running.0.contains_key(name));
        let service = ended.next().filter(|_| !running.0.is_empty() && ended.next().is_none())?;
        let sentence = format!("{} is no longer running", printable(&service));
        Some(SuspectService { service, sentence })
    }

    /// Unlike PromQL's `increase`, this counts the first sample of a service that has just started.
    fn increase(&self, metric: &str, range_ms: std::ops::Range<i64>) -> Option<ServiceAmounts> {
        let last = format!("max by (service) (last_over_time({metric}{{{}}}[1d]))", self.host);
        let mut increase =
            self.by_service(&last, range_ms.end)?.minus(&self.by_service(&last, range_ms.start)?);
        increase.0.retain(|_, amount| *amount > 0.0);
        Some(increase)
    }

    fn number(&self, promql: &str, at_ms: i64) -> Option<f64> {
        self.by_service(promql, at_ms)?.0.into_values().next()
    }

    fn by_service(&self, promql: &str, at_ms: i64) -> Option<ServiceAmounts> {
        let QueryContext { engine, limits, deadline, .. } = self.query;
        match engine.instant(promql, at_ms, limits, *deadline) {
            Ok(QueryOutput::Vector(series)) => {
                let amounts = series
                    .iter()
                    .map(|(labels, sample)| (labels.value("service").to_owned(), sample.value));
                Some(ServiceAmounts(amounts.collect()))
            }
            Ok(_) => None,
            Err(why) => {
                log::debug!("cannot compare the services of {}: {why}", self.subject.host);
                None
            }
        }
    }
}

impl ServiceAmounts {
    /// A service that `other` lacks counts as 0 there.
    fn minus(&self, other: &Self) -> Self {
        let less = |name: &String| other.0.get(name).copied().unwrap_or(0.0);
        Self(self.0.iter().map(|(name, amount)| (name.clone(), amount - less(name))).collect())
    }

    /// Returns the service that accounts for at least half of `total`, unless another has half as much.
    fn explaining(self, total: f64) -> Option<ServiceGrowth> {
        let mut all = Vec::from_iter(self.0);
        all.sort_by(|a, b| a.1.total_cmp(&b.1));
        let (service, amount) = all.pop()?;
        let second = all.last().map_or(0.0, |(_, amount)| *amount);
        (total > 0.0 && amount >= total / 2.0 && second < amount / 2.0)
            .then_some(ServiceGrowth { service, amount })
    }
}

impl ServiceGrowth {
    fn described(self, predicate: impl FnOnce(f64) -> String) -> SuspectService {
        let sentence = format!("{} {}", printable(&self.service), predicate(self.amount));
        SuspectService { service: self.service, sentence }
    }
}

fn size(bytes: f64) -> String {
    if bytes < 1024.0 * MIB {
        format!("{:.0} MiB", bytes / MIB)
    } else {
        format!("{:.1} GiB", bytes / MIB / 1024.0)
    }
}

/// The beginnings of the metrics that measure each resource.
const RESOURCE_METRICS: [(&str, AlertedResource); 7] = [
    ("node_cpu_seconds node_load node_pressure_cpu strobe_cpu_", AlertedResource::Cpu),
    ("node_memory_ node_pressure_memory node_vmstat_pswp node_vmstat_oom", AlertedResource::Memory),
    ("node_filesystem_avail_bytes node_filesystem_free_bytes", AlertedResource::DiskSpace),
    ("node_disk_writ", AlertedResource::DiskWrites),
    ("node_disk_read", AlertedResource::DiskReads),
    ("node_disk_io_ node_pressure_io", AlertedResource::DiskTime),
    (
        "strobe_check_info strobe_check_down probe_success strobe_http_request",
        AlertedResource::Requests,
    ),
];
const MIB: f64 = 1024.0 * 1024.0;
/// Services are read every 30 s, so a shorter time would give a rough rate.
const SPAN_MS_MIN: i64 = 90_000;
/// How long before an alert memory and disk space are compared.
const GROWTH_MS: i64 = 30 * 60_000;
const FILL_SPANS_MS: [i64; 4] = [2 * 60_000, 4 * 60_000, 10 * 60_000, GROWTH_MS];
const CPU_GROWTH_MIN: f64 = 0.2;
const DISK_GROWTH_MIN: f64 = MIB;
const SPACE_GROWTH_MIN: f64 = 10.0 * MIB;
const MEMORY_GROWTH_SHARE_MIN: f64 = 0.05;

#[cfg(test)]
mod tests {
    use super::*;

    fn amounts<const N: usize>(all: [(&str, f64); N]) -> ServiceAmounts {
        ServiceAmounts(all.map(|(name, amount)| (name.to_owned(), amount)).into())
    }

    #[test]
    fn the_service_that_has_grown_is_named_and_not_the_largest() {
        let growth =
            amounts([("mysqld", 62.0), ("backup", 35.0)]).minus(&amounts([("mysqld", 60.0)]));
        assert_eq!(growth.explaining(40.0).unwrap().service, "backup");
    }

    #[test]
    fn nobody_is_named_for_a_growth_that_is_shared_or_unexplained() {
        assert_eq!(amounts([("a", 22.0), ("b", 18.0)]).explaining(40.0), None);
        assert_eq!(amounts([("a", 5.0)]).explaining(40.0), None);
        assert_eq!(amounts([("a", 5.0)]).explaining(-3.0), None);
    }

    #[test]
    fn the_first_metric_of_a_rule_tells_its_resource() {
        let of = AlertedResource::of;
        assert_eq!(
            of("node_memory_MemAvailable_bytes < 9 and node_load1 > 2"),
            Some(AlertedResource::Memory)
        );
        assert_eq!(
            of("node_load1 > 2 and node_memory_MemAvailable_bytes < 9"),
            Some(AlertedResource::Cpu)
        );
        assert_eq!(of("queue_length > 5"), None);
    }
}
