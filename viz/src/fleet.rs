//! Computes a host's row of the fleet table from the rows of its sections.
//!
//! [`SummaryPlan::of`] finds the relevant columns, once per schema. [`SummaryPlan::summarize`] turns a row
//! and its predecessor into [`SummaryTotals`], which add up over a host's sections (`cpu`, `cpu.1`, …).

#![deny(clippy::indexing_slicing)]

use strobe_broker::dashboard::devices::{DISKS_SHOWN, FILESYSTEMS_SHOWN, LINKS};
use strobe_wire::frame::RowView;
use strobe_wire::schema::{Column, Schema};

use crate::traffic::{HostTraffic, MarkedLinks, marked_link};
use crate::zfs_cache::ZfsCache;

/// The columns of one schema that the fleet table needs.
#[derive(Debug, Default)]
pub(crate) struct SummaryPlan {
    columns: Vec<(usize, ColumnRole)>,
}

/// The values of the planned columns in one row, in the plan's order, kept to compute rates.
#[derive(Debug, Default, Clone)]
pub(crate) struct PreviousValues(Vec<Option<f64>>);

/// The predecessor of a row, against which rates are computed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PreviousRow<'a> {
    /// Its values, from [`RowSummary::values`].
    pub values: &'a PreviousValues,
    /// The time between the two rows.
    pub elapsed_ns: u64,
}

/// What the fleet table takes from one row.
#[derive(Debug, Clone)]
pub(crate) struct RowSummary {
    /// The values to keep for the next row's rates.
    pub values: PreviousValues,
    /// The row's figures.
    pub totals: SummaryTotals,
}

/// The figures of one section or, added up, of one host.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub(crate) struct SummaryTotals {
    /// Seconds per second, over all cores, in which the CPU was idle or waited for a disk.
    pub cpu_idle: Option<f64>,
    /// Seconds per second of all modes.
    pub cpu_all: Option<f64>,
    /// CPUs counted by their idle column.
    pub cpus: u32,
    /// Busy share of the busiest disk.
    pub disk_busy: Option<f64>,
    /// Bytes a second received, over the links that count by their names.
    pub rx: Option<f64>,
    /// Bytes a second sent, over the same links.
    pub tx: Option<f64>,
    /// Share of time in which something waited for a CPU.
    pub pressure_cpu: Option<f64>,
    /// Share of time in which something waited for memory.
    pub pressure_memory: Option<f64>,
    /// Share of time in which something waited for a disk.
    pub pressure_io: Option<f64>,
    /// The one-minute load average.
    pub load1: Option<f64>,
    /// Total memory in bytes.
    pub memory_total: Option<f64>,
    /// Available memory in bytes.
    pub memory_available: Option<f64>,
    /// Total swap space in bytes.
    pub swap_total: Option<f64>,
    /// Free swap space in bytes.
    pub swap_free: Option<f64>,
    /// Share used of the fullest filesystem.
    pub filesystem: Option<f64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ColumnRole {
    CpuIdle,
    /// `iowait`: idle time too, but not used to count the cores.
    CpuWait,
    CpuBusy,
    DiskBusy,
    /// These two hold the rank of the link's name.
    Rx(usize),
    Tx(usize),
    LinkMark,
    PressureCpu,
    PressureMemory,
    PressureIo,
    Load1,
    MemoryTotal,
    MemoryAvailable,
    ZfsCacheSize,
    ZfsCacheMin,
    SwapTotal,
    SwapFree,
    /// Holds the column indices of the same file system's free bytes and of those available to ordinary
    /// users.
    FilesystemSize {
        free: usize,
        avail: usize,
    },
}

impl SummaryPlan {
    /// Finds the columns that matter.
    pub(crate) fn of(schema: &Schema) -> Self {
        let uses = schema
            .columns
            .iter()
            .enumerate()
            .filter_map(|(column_index, column)| Some((column_index, column_role(column, schema)?)))
            .collect();
        Self { columns: uses }
    }

    /// Returns the columns from which the figures are computed.
    pub(crate) fn inputs<'a>(&'a self, schema: &'a Schema) -> impl Iterator<Item = &'a Column> {
        let indices = self.columns.iter().flat_map(|(column_index, role)| match role {
            ColumnRole::FilesystemSize { free, avail } => [column_index, free, avail].map(Some),
            _ => [Some(column_index), None, None],
        });
        indices.flatten().filter_map(|column_index| schema.columns.get(*column_index))
    }

    /// Returns the links that the schema marks as counted.
    pub(crate) fn marked_links(&self, schema: &Schema) -> MarkedLinks {
        MarkedLinks(self.inputs(schema).filter_map(marked_link).map(str::to_owned).collect())
    }

    /// Returns what a row says of ZFS' cache.
    pub(crate) fn zfs_cache(&self, values: &PreviousValues) -> ZfsCache {
        let mut cache = ZfsCache::default();
        for ((_, role), value) in self.columns.iter().zip(&values.0) {
            match role {
                ColumnRole::ZfsCacheSize => cache.size_bytes = *value,
                ColumnRole::ZfsCacheMin => cache.min_bytes = *value,
                _ => {}
            }
        }
        cache
    }

    /// Computes the figures of `row`. Without the row `before` it there are no rates.
    pub(crate) fn summarize(
        &self,
        row: RowView<'_>,
        schema: &Schema,
        before: Option<PreviousRow<'_>>,
    ) -> RowSummary {
        let mut traffic = HostTraffic::default();
        self.summarize_with_traffic(row, schema, before, &MarkedLinks::default(), &mut traffic)
    }

    /// Does [`Self::summarize`], and adds the row's traffic to `traffic`.
    pub(crate) fn summarize_with_traffic(
        &self,
        row: RowView<'_>,
        schema: &Schema,
        before: Option<PreviousRow<'_>>,
        marked: &MarkedLinks,
        traffic: &mut HostTraffic,
    ) -> RowSummary {
        let value = |column_index: usize| {
            let raw = row.value(column_index)?;
            let value = schema.columns.get(column_index)?.kind.value(raw);
            value.is_finite().then_some(value)
        };

        let mut totals = SummaryTotals::default();
        let mut values = Vec::with_capacity(self.columns.len());
        for (index, (column_index, role)) in self.columns.iter().enumerate() {
            let current = value(*column_index);
            values.push(current);

            let rate = before.and_then(|PreviousRow { values: previous, elapsed_ns }| {
                let last = previous.0.get(index).copied().flatten()?;
                // A counter that went down was reset (or is the idle time, which may step back): it has no
                // rate for this row.
                rate(current? - last, elapsed_ns)
            });

            if let ColumnRole::FilesystemSize { free, avail } = role {
                keep_max(
                    &mut totals.filesystem,
                    filesystem_usage(current, value(*free), value(*avail)),
                );
            }
            totals.record(*role, current, rate);

            let Some((column, rate)) = schema.columns.get(*column_index).zip(rate) else {
                continue;
            };
            if let ColumnRole::Rx(rank) = role {
                traffic.received.record(column, *rank, rate, marked);
            } else if let ColumnRole::Tx(rank) = role {
                traffic.sent.record(column, *rank, rate, marked);
            }
        }

        totals.rx = traffic.received.total();
        totals.tx = traffic.sent.total();
        RowSummary { values: PreviousValues(values), totals }
    }
}

impl SummaryTotals {
    fn record(&mut self, role: ColumnRole, value: Option<f64>, rate: Option<f64>) {
        match role {
            ColumnRole::CpuIdle => {
                self.cpus += u32::from(value.is_some());
                sum(&mut self.cpu_idle, rate);
                sum(&mut self.cpu_all, rate);
            }
            ColumnRole::CpuWait => {
                sum(&mut self.cpu_idle, rate);
                sum(&mut self.cpu_all, rate);
            }
            ColumnRole::CpuBusy => sum(&mut self.cpu_all, rate),
            ColumnRole::DiskBusy => keep_max(&mut self.disk_busy, rate.map(clamp_share)),
            ColumnRole::PressureCpu => self.pressure_cpu = rate.map(clamp_share),
            ColumnRole::PressureMemory => self.pressure_memory = rate.map(clamp_share),
            ColumnRole::PressureIo => self.pressure_io = rate.map(clamp_share),
            ColumnRole::Load1 => self.load1 = value,
            ColumnRole::MemoryTotal => self.memory_total = value,
            ColumnRole::MemoryAvailable => self.memory_available = value,
            ColumnRole::SwapTotal => self.swap_total = value,
            ColumnRole::SwapFree => self.swap_free = value,

            // These depend on other columns, so `summarize` handles them.
            ColumnRole::FilesystemSize { .. }
            | ColumnRole::Rx(_)
            | ColumnRole::Tx(_)
            | ColumnRole::LinkMark => {}
            // `SummaryPlan::zfs_cache` has these.
            ColumnRole::ZfsCacheSize | ColumnRole::ZfsCacheMin => {}
        }
    }

    /// Adds the figures of another section of the same host.
    pub(crate) fn add(&mut self, other: &Self) {
        self.cpus = self.cpus.saturating_add(other.cpus);
        sum(&mut self.cpu_idle, other.cpu_idle);
        sum(&mut self.cpu_all, other.cpu_all);
        sum(&mut self.rx, other.rx);
        sum(&mut self.tx, other.tx);

        // Shares do not add up: the table shows the worst disk and the worst file system.
        keep_max(&mut self.disk_busy, other.disk_busy);
        keep_max(&mut self.filesystem, other.filesystem);
        self.fill_missing(other);
    }

    /// Fills in missing figures from `before`.
    pub(crate) fn or(mut self, before: &Self) -> Self {
        self.cpu_idle = self.cpu_idle.or(before.cpu_idle);
        self.cpu_all = self.cpu_all.or(before.cpu_all);
        self.rx = self.rx.or(before.rx);
        self.tx = self.tx.or(before.tx);
        self.disk_busy = self.disk_busy.or(before.disk_busy);
        self.filesystem = self.filesystem.or(before.filesystem);
        self.fill_missing(before);
        self
    }

    /// Takes from `other` the missing figures of which a host has only one.
    fn fill_missing(&mut self, other: &Self) {
        self.pressure_cpu = self.pressure_cpu.or(other.pressure_cpu);
        self.pressure_memory = self.pressure_memory.or(other.pressure_memory);
        self.pressure_io = self.pressure_io.or(other.pressure_io);
        self.load1 = self.load1.or(other.load1);
        self.memory_total = self.memory_total.or(other.memory_total);
        self.memory_available = self.memory_available.or(other.memory_available);
        self.swap_total = self.swap_total.or(other.swap_total);
        self.swap_free = self.swap_free.or(other.swap_free);
    }

    /// Busy share of all CPUs.
    pub(crate) fn cpu(&self) -> Option<f64> {
        let (idle, all) = (self.cpu_idle?, self.cpu_all?);
        (0.0 < all).then(|| clamp_share(1.0 - idle / all))
    }

    /// CPUs, if any was counted.
    pub(crate) fn cores(&self) -> Option<u32> {
        (0 < self.cpus).then_some(self.cpus)
    }

    /// The share of `total` that is not `free`. `None` if the total is zero.
    pub(crate) fn used(total: Option<f64>, free: Option<f64>) -> Option<f64> {
        let (total, free) = (total?, free?);
        (0.0 < total).then(|| clamp_share(1.0 - free / total))
    }
}

fn column_role(column: &Column, schema: &Schema) -> Option<ColumnRole> {
    let label = |name| column.labels.value(name).unwrap_or_default();
    Some(match column.name.as_str() {
        "node_cpu_seconds_total" => match column.labels.value("mode")? {
            "idle" => ColumnRole::CpuIdle,
            "iowait" => ColumnRole::CpuWait,
            _ => ColumnRole::CpuBusy,
        },
        "node_disk_io_time_seconds_total" if DISKS_SHOWN.takes(label("device")) => {
            ColumnRole::DiskBusy
        }
        "node_network_receive_bytes_total" => ColumnRole::Rx(LINKS.name_rank(label("device"))?),
        "node_network_transmit_bytes_total" => ColumnRole::Tx(LINKS.name_rank(label("device"))?),
        name if name == LINKS.marker => ColumnRole::LinkMark,
        "node_pressure_cpu_waiting_seconds_total" => ColumnRole::PressureCpu,
        "node_pressure_memory_waiting_seconds_total" => ColumnRole::PressureMemory,
        "node_pressure_io_waiting_seconds_total" => ColumnRole::PressureIo,
        "node_load1" => ColumnRole::Load1,
        "node_memory_MemTotal_bytes" => ColumnRole::MemoryTotal,
        "node_memory_MemAvailable_bytes" => ColumnRole::MemoryAvailable,
        "node_zfs_arc_size" => ColumnRole::ZfsCacheSize,
        "node_zfs_arc_c_min" => ColumnRole::ZfsCacheMin,
        "node_memory_SwapTotal_bytes" => ColumnRole::SwapTotal,
        "node_memory_SwapFree_bytes" => ColumnRole::SwapFree,
        "node_filesystem_size_bytes" if FILESYSTEMS_SHOWN.takes(label("fstype")) => {
            let same = |name: &str| {
                let is = |other: &Column| other.name == name && other.labels == column.labels;
                schema.columns.iter().position(is)
            };

            // Without a column of free bytes, the blocks reserved for root count as used.
            let avail = same("node_filesystem_avail_bytes")?;
            ColumnRole::FilesystemSize {
                free: same("node_filesystem_free_bytes").unwrap_or(avail),
                avail,
            }
        }
        _ => return None,
    })
}

/// The change per second. `None` if no time has passed or the counter went down.
fn rate(difference: f64, elapsed_ns: u64) -> Option<f64> {
    let elapsed_s = std::time::Duration::from_nanos(elapsed_ns).as_secs_f64();
    (0.0 < elapsed_s && 0.0 <= difference).then(|| difference / elapsed_s)
}

/// How full a file system is, as df computes it: used / (used + available). The blocks reserved for root
/// count as neither.
fn filesystem_usage(size: Option<f64>, free: Option<f64>, avail: Option<f64>) -> Option<f64> {
    let (used, avail) = (size? - free?, avail?);
    (0.0 < used + avail).then(|| clamp_share(used / (used + avail)))
}

fn clamp_share(value: f64) -> f64 {
    value.clamp(0.0, 1.0)
}

fn sum(total: &mut Option<f64>, more: Option<f64>) {
    if let Some(more) = more {
        *total = Some(total.unwrap_or(0.0) + more);
    }
}

fn keep_max(largest: &mut Option<f64>, other: Option<f64>) {
    if let Some(other) = other {
        *largest = Some(largest.map_or(other, |largest| largest.max(other)));
    }
}

#[cfg(test)]
mod tests {
    use super::filesystem_usage;

    /// Blocks as statfs told them of an ext4 of which df said 61 % (it rounds up).
    #[test]
    fn a_file_system_is_as_full_as_df_says() {
        let of = |free| filesystem_usage(Some(66_053_021.0), free, Some(9_501_914.0));
        let share = of(Some(51_733_463.0)).unwrap();
        assert!((share - 0.6011).abs() < 1e-4, "{share}");
        // Without free bytes: what may not be used is used.
        let share = of(Some(9_501_914.0)).unwrap();
        assert!((share - 0.8561).abs() < 1e-4, "{share}");
        assert_eq!(of(None), None);
        assert_eq!(filesystem_usage(Some(0.0), Some(0.0), Some(0.0)), None);
    }
}
