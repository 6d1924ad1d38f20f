//! The figures of hosts. They come from the route that the dashboard's charts use, so that both agree.

use super::model::{FigureUnit, FleetRow, HostListing, HostTrend, NamedValue, current};
use crate::query_answer::{QueryResult, ResultSeries};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use strobe_broker::dashboard::devices::FILESYSTEMS_SHOWN;

/// For each term of the request, its values by instance.
#[derive(Deserialize)]
pub(super) struct HistoryTerms {
    terms: Vec<BTreeMap<String, Vec<Option<f64>>>>,
}

/// The terms of a request, in its order.
#[derive(Clone, Copy)]
enum HistoryTerm {
    CpuBusy,
    CpuAll,
    MemoryAvailable,
    MemoryAll,
    ZfsCacheSize,
    ZfsCacheMin,
    Load,
    Received,
    Sent,
    DiskRead,
    DiskWritten,
}

/// Asks for the last few samples of all hosts.
pub(super) fn fleet_request(hosts: &[HostListing]) -> Value {
    let interval_ms = hosts.iter().map(|host| host.interval_ms).max().unwrap_or(0);
    let terms = &terms()[..HistoryTerm::DiskRead as usize];

    // The route returns at least 10 points, so this makes a step as long as the slowest host's interval.
    json!({ "range_ms": 10 * interval_ms.clamp(1000, 60_000), "pixels": 1, "terms": terms })
}

pub(super) fn host_request(host: &HostListing) -> Value {
    let range_ms = TREND_POINTS * host.interval_ms.clamp(1000, 60_000);
    json!({ "host": host.id, "range_ms": range_ms, "pixels": TREND_POINTS / 2, "terms": terms() })
}

/// Returns PromQL for the used share of file systems, as `df` computes it.
pub(super) fn file_system_query(matcher: &str, by: &str) -> String {
    let [size, free, available] =
        ["size", "free", "avail"].map(|name| format!("node_filesystem_{name}_bytes{{{matcher}}}"));
    format!("max by ({by}, fstype) (({size} - {free}) / ({size} - {free} + {available}))")
}

fn terms() -> [Value; 11] {
    let term =
        |metric, how| json!({ "metric": metric, "how": how, "agg": "sum", "by": "instance" });
    let mut busy = term("node_cpu_seconds_total", "rate");
    busy["where"] = json!({ "label": "mode", "not": true, "pattern": "idle|iowait" });
    [
        busy,
        term("node_cpu_seconds_total", "rate"),
        term("node_memory_MemAvailable_bytes", "value"),
        term("node_memory_MemTotal_bytes", "value"),
        term("node_zfs_arc_size", "value"),
        term("node_zfs_arc_c_min", "value"),
        term("node_load1", "value"),
        term("total:node_network_receive_bytes_total", "rate"),
        term("total:node_network_transmit_bytes_total", "rate"),
        term("total:node_disk_read_bytes_total", "rate"),
        term("total:node_disk_written_bytes_total", "rate"),
    ]
}

impl HistoryTerms {
    pub(super) fn fleet_row(&self, host: &HostListing) -> FleetRow {
        let now = |term| current(self.values(term, host));
        FleetRow {
            host: host.clone(),
            cpu: current(&self.cpu(host)),
            memory: current(&self.memory(host)),
            load: now(HistoryTerm::Load),
            received: now(HistoryTerm::Received),
            sent: now(HistoryTerm::Sent),
            ..FleetRow::default()
        }
    }

    pub(super) fn trends(&self, host: &HostListing) -> Vec<HostTrend> {
        let trend =
            |name, unit, term| HostTrend { name, unit, values: self.values(term, host).to_vec() };
        vec![
            HostTrend { name: "CPU", unit: FigureUnit::Share, values: self.cpu(host) },
            HostTrend { name: "Memory", unit: FigureUnit::Share, values: self.memory(host) },
            trend("Load", FigureUnit::Number, HistoryTerm::Load),
            trend("Net in", FigureUnit::BytesPerSecond, HistoryTerm::Received),
            trend("Net out", FigureUnit::BytesPerSecond, HistoryTerm::Sent),
            trend("Disk read", FigureUnit::BytesPerSecond, HistoryTerm::DiskRead),
            trend("Disk write", FigureUnit::BytesPerSecond, HistoryTerm::DiskWritten),
        ]
    }

    fn cpu(&self, host: &HostListing) -> Vec<Option<f64>> {
        self.shares([HistoryTerm::CpuBusy, HistoryTerm::CpuAll], host).collect()
    }

    fn memory(&self, host: &HostListing) -> Vec<Option<f64>> {
        let available = self.values(HistoryTerm::MemoryAvailable, host);
        let totals = self.values(HistoryTerm::MemoryAll, host);
        let used = |index: usize| {
            let available = (*available.get(index)?)? + self.reclaimable_cache(host, index);
            let share = 1.0 - available / (*totals.get(index)?)?;
            share.is_finite().then_some(share.max(0.0))
        };
        (0..available.len()).map(used).collect()
    }

    /// Returns the bytes that ZFS would give back on demand. Linux counts them as used.
    fn reclaimable_cache(&self, host: &HostListing, index: usize) -> f64 {
        let bytes = |term| *self.values(term, host).get(index)?;
        let both = bytes(HistoryTerm::ZfsCacheSize).zip(bytes(HistoryTerm::ZfsCacheMin));
        both.map_or(0.0, |(size, min)| (size - min).max(0.0))
    }

    fn shares(
        &self,
        terms: [HistoryTerm; 2],
        host: &HostListing,
    ) -> impl Iterator<Item = Option<f64>> {
        let [parts, wholes] = terms.map(|term| self.values(term, host));
        let shares = parts.iter().zip(wholes).map(|(part, whole)| Some((*part)? / (*whole)?));
        shares.map(|share| share.filter(|share| share.is_finite()))
    }

    fn values(&self, term: HistoryTerm, host: &HostListing) -> &[Option<f64>] {
        let by_instance = self.terms.get(term as usize);
        by_instance.and_then(|all| all.get(&host.instance)).map_or(&[], Vec::as_slice)
    }
}

/// Names each value by `labels`, and returns the largest first. File systems in memory are left out.
pub(super) fn ranked(result: &QueryResult, labels: &[&str]) -> Vec<NamedValue> {
    let is_shown = |sample: &&ResultSeries| {
        sample.labels.get("fstype").is_none_or(|fstype| FILESYSTEMS_SHOWN.takes(fstype))
    };
    let values = result.series().iter().filter(is_shown).filter_map(|sample| {
        let value = sample.value_text().parse().ok().filter(|it: &f64| it.is_finite())?;
        let words = labels.iter().filter_map(|label| Some(sample.labels.get(*label)?.as_str()));
        Some(NamedValue { name: Vec::from_iter(words).join(" "), value })
    });

    let mut values = Vec::from_iter(values);
    values.sort_by(|a, b| b.value.total_cmp(&a.value).then_with(|| a.name.cmp(&b.name)));
    values
}

const TREND_POINTS: i64 = 120;
