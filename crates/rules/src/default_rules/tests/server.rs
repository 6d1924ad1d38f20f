//! A simulated server: its state in one minute, and the series that an agent and a broker would make of it.

use crate::rehearsal::test_store::{MINUTE_MS, TestStore, noise};
use std::collections::BTreeMap;
use strobe_wire::schema::STALE;

/// A server during one minute. Shares are from 0 to 1, and rates are per second.
#[derive(Clone, Copy, Default)]
pub(super) struct ServerMinute {
    pub(super) is_down: bool,
    pub(super) cpu_busy: f64,
    /// Of `/data`, which has 200 GB and is mounted twice.
    pub(super) space_free: f64,
    pub(super) inodes_free: f64,
    pub(super) data_read_only: f64,
    pub(super) boot_read_only: f64,
    pub(super) memory_available: f64,
    pub(super) memory_stalled: f64,
    pub(super) kills: f64,
    pub(super) swap_in: f64,
    pub(super) swap_out: f64,
    pub(super) disk_busy: f64,
    pub(super) disk_requests: f64,
    pub(super) disk_discards: f64,
    pub(super) smart_failed: f64,
    pub(super) raid_missing: f64,
    pub(super) pool_degraded: f64,
    pub(super) packets: f64,
    pub(super) packet_errors: f64,
    pub(super) clock_ahead_s: f64,
    pub(super) check_down: f64,
    pub(super) plugin_status: f64,
}

impl ServerMinute {
    /// Returns a minute of light work that follows the time of day.
    pub(super) fn quiet(seed: u32, minute: u32) -> Self {
        let daylight = (f64::from(minute % 1440) / 1440.0 * std::f64::consts::PI).sin();
        let load = daylight * (0.5 + 0.5 * noise(seed, minute));
        Self {
            cpu_busy: 0.05 + 0.5 * load,
            // Logs grow through the day, and are rotated at midnight.
            space_free: 0.5 - f64::from(minute % 1440) * 1e-5,
            inodes_free: 0.8,
            boot_read_only: 1.0,
            memory_available: 0.6 - 0.2 * load,
            memory_stalled: 0.002 * load,
            disk_busy: 0.2 * load,
            disk_requests: 200.0 * load,
            packets: 2.0 + 5_000.0 * load,
            packet_errors: if noise(seed + 50, minute) < 0.01 { 0.5 } else { 0.0 },
            ..Self::default()
        }
    }

    fn gauges(&self, minute: u32) -> Vec<(String, f64)> {
        let of_host = [
            ("node_memory_MemAvailable_bytes{", self.memory_available * 32e9),
            ("node_memory_MemTotal_bytes{", 32e9),
            ("node_md_disks_required{device='md0',", 2.0),
            ("node_md_disks{device='md0',state='active',", 2.0 - self.raid_missing),
            ("node_zfs_zpool_state{zpool='tank',state='degraded',", self.pool_degraded),
            ("smartmon_device_smart_healthy{disk='/dev/sda',", 1.0 - self.smart_failed),
            ("node_time_seconds{", 1_704_067_200.0 + f64::from(minute) * 60.0 + self.clock_ahead_s),
            ("strobe_exec_status{command='queue',", self.plugin_status),
        ];
        let mut all: Vec<_> = of_host.map(|(series, value)| (series.to_owned(), value)).into();

        // An image is full and read-only by design.
        for (device, point, read_only, free) in [
            ("md0", "/data", self.data_read_only, self.space_free),
            ("md0", "/srv/bound", self.data_read_only, self.space_free),
            ("sda1", "/boot", self.boot_read_only, 0.4),
            ("loop0", "/opt/image", 1.0, 0.0),
        ] {
            let inodes = if device == "md0" { self.inodes_free } else { free };
            let labels = format!("device='{device}',fstype='ext4',mountpoint='{point}',");
            let values = [
                ("readonly", read_only),
                ("avail_bytes", (free * 200e9).round()),
                ("size_bytes", 200e9),
                ("files_free", (inodes * 1e7).round()),
                ("files", 1e7),
            ];
            all.extend(
                values.map(|(name, value)| (format!("node_filesystem_{name}{{{labels}"), value)),
            );
        }
        all
    }

    fn rates(&self) -> Vec<(&'static str, f64)> {
        vec![
            ("node_cpu_seconds_total{mode='idle',", 1.0 - self.cpu_busy),
            ("node_pressure_memory_stalled_seconds_total{", self.memory_stalled),
            ("node_pressure_memory_waiting_seconds_total{", 1.5 * self.memory_stalled),
            ("node_vmstat_oom_kill{", self.kills / 60.0),
            ("node_vmstat_pswpin{", self.swap_in),
            ("node_vmstat_pswpout{", self.swap_out),
            ("node_disk_io_time_seconds_total{device='sda',", self.disk_busy),
            ("node_disk_reads_completed_total{device='sda',", self.disk_requests / 2.0),
            ("node_disk_writes_completed_total{device='sda',", self.disk_requests / 2.0),
            ("node_disk_discards_completed_total{device='sda',", self.disk_discards),
            ("node_network_receive_packets_total{device='eth0',", self.packets),
            ("node_network_receive_errs_total{device='eth0',", self.packet_errors),
        ]
    }
}

/// Stores the series of a server, one sample a minute.
pub(super) fn store_server(
    store: &mut TestStore,
    name: &str,
    minutes: impl Iterator<Item = ServerMinute>,
) {
    let mut columns: BTreeMap<String, Vec<f64>> = BTreeMap::new();
    for (minute, state) in (0..).zip(minutes) {
        let unless_down = |value| if state.is_down { f64::from_bits(STALE) } else { value };
        for (series, value) in state.gauges(minute) {
            columns.entry(series).or_default().push(unless_down(value));
        }

        // Counters begin at 0 after a boot.
        for (series, rate) in state.rates() {
            let column = columns.entry(series.to_owned()).or_default();
            let before = column.last().copied().filter(|count| !count.is_nan()).unwrap_or(0.0);
            column.push(unless_down(before + 60.0 * rate));
        }

        let check_down = if state.is_down { 1.0 } else { state.check_down };
        columns.entry("up{".to_owned()).or_default().push((!state.is_down).into());
        columns.entry("strobe_check_down{check='tcp:22',".to_owned()).or_default().push(check_down);
    }

    for (series, values) in columns {
        let job = if series.starts_with("strobe_check") { "strobe-check" } else { "node" };
        store.put(
            &format!("{series}instance='{name}',job='{job}'}}"),
            MINUTE_MS,
            values.into_iter().map(Some),
        );
    }
}
