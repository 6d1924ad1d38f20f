//! The series that the default rules read of a healthy bare-metal server. The values are made up.
//!
//! No large fleet is spotless, so one host in fifty has file systems with 7 % free. That raises no alert, but makes
//! the rules look closer.

use strobe_wire::schema::{Column, ColumnKind, Labels, Schema};

pub(super) struct ServerModel {
    series: Vec<ModelSeries>,
}

struct ModelSeries {
    column: Column,
    /// Of a counter, its increase in a second.
    value: f64,
    is_counter: bool,
}

impl ServerModel {
    pub(super) fn new() -> Self {
        let mut series = Vec::new();
        for (parts, metrics) in PARTS {
            for part in parts.split(';') {
                let pairs = Vec::from_iter(part.split(',').filter_map(|pair| pair.split_once('=')));
                series.extend(metrics.iter().map(|(name, value)| ModelSeries {
                    column: Column {
                        name: (*name).into(),
                        labels: Labels::of(&pairs),
                        kind: ColumnKind::Float,
                    },
                    value: *value,
                    is_counter: name.ends_with("_total") || name.starts_with("node_vmstat"),
                }));
            }
        }
        Self { series }
    }

    pub(super) fn schema(&self) -> Schema {
        let columns = self.series.iter().map(|series| series.column.clone()).collect();
        Schema { section: "server".into(), columns }
    }

    pub(super) fn row(&self, host: usize, uptime_ms: i64) -> Vec<u64> {
        let value_of = |series: &ModelSeries| match &*series.column.name {
            "node_filesystem_avail_bytes" | "node_filesystem_free_bytes"
                if host.is_multiple_of(50) =>
            {
                7e9
            }
            _ if series.is_counter => series.value * (uptime_ms / 1000) as f64,
            _ => series.value,
        };
        self.series.iter().map(|series| value_of(series).to_bits()).collect()
    }
}

/// The labels of each part, and the metrics that every one of them has.
const PARTS: [(&str, &[(&str, f64)]); 16] = [
    (
        "",
        &[
            ("node_load1", 2.0),
            ("node_procs_blocked", 0.0),
            ("node_memory_MemTotal_bytes", 64e9),
            ("node_memory_MemAvailable_bytes", 30e9),
            ("node_pressure_memory_stalled_seconds_total", 0.001),
            ("node_pressure_memory_waiting_seconds_total", 0.002),
            ("node_vmstat_oom_kill", 0.0),
            ("node_vmstat_pswpin", 0.0),
            ("node_vmstat_pswpout", 0.0),
            ("node_nf_conntrack_entries", 900.0),
            ("node_nf_conntrack_entries_limit", 262_144.0),
            ("node_filefd_allocated", 4000.0),
            ("node_filefd_maximum", 1e6),
            ("strobe_hardware_up", 1.0),
        ],
    ),
    (
        "device=/dev/md0,fstype=ext4,mountpoint=/;device=/dev/sda1,fstype=ext4,mountpoint=/boot;\
         device=/dev/nvme0n1,fstype=xfs,mountpoint=/srv;device=tmpfs,fstype=tmpfs,mountpoint=/run",
        &[
            ("node_filesystem_device_error", 0.0),
            ("node_filesystem_readonly", 0.0),
            ("node_filesystem_size_bytes", 100e9),
            ("node_filesystem_free_bytes", 60e9),
            ("node_filesystem_avail_bytes", 60e9),
            ("node_filesystem_files", 6e6),
            ("node_filesystem_files_free", 5e6),
        ],
    ),
    ("mountpoint=/boot;mountpoint=/srv", &[("strobe_fstab_mounted", 1.0)]),
    (
        "device=sda;device=sdb;device=nvme0n1",
        &[
            ("node_disk_io_now", 0.0),
            ("node_disk_io_time_seconds_total", 0.1),
            ("node_disk_reads_completed_total", 50.0),
            ("node_disk_writes_completed_total", 80.0),
            ("node_disk_discards_completed_total", 0.0),
            ("node_disk_read_bytes_total", 1e6),
            ("node_disk_read_time_seconds_total", 0.05),
            ("node_disk_write_time_seconds_total", 0.05),
        ],
    ),
    (
        "device=eth0;device=eth1",
        &[
            ("node_network_carrier", 1.0),
            ("node_network_iface_id", 2.0),
            ("node_network_iface_link", 2.0),
            ("node_network_receive_bytes_total", 1e6),
            ("node_network_receive_packets_total", 1000.0),
            ("node_network_receive_errs_total", 0.0),
            ("node_network_transmit_packets_total", 1000.0),
            ("node_network_transmit_errs_total", 0.0),
        ],
    ),
    ("master=bond0", &[("node_bonding_slaves", 2.0), ("node_bonding_active", 2.0)]),
    (
        "device=md0",
        &[
            ("node_md_disks_required", 2.0),
            ("strobe_md_mirror", 1.0),
            ("strobe_md_broken", 0.0),
            ("strobe_md_inactive", 0.0),
            ("strobe_md_disks_missing", 0.0),
        ],
    ),
    ("device=md0,state=active", &[("node_md_disks", 2.0)]),
    (
        "device=sda;device=sdb;device=nvme0",
        &[("smartctl_device", 1.0), ("smartctl_device_smart_status", 1.0)],
    ),
    (
        "attribute_id=5,attribute_value_type=raw,device=sda;attribute_id=197,attribute_value_type=raw,device=sda;\
         attribute_id=5,attribute_value_type=raw,device=sdb;attribute_id=197,attribute_value_type=raw,device=sdb",
        &[("smartctl_device_attribute", 0.0)],
    ),
    (
        "device=nvme0",
        &[
            ("smartctl_device_critical_warning", 0.0),
            ("smartctl_device_percentage_used", 4.0),
            ("smartctl_device_media_errors", 0.0),
            ("smartctl_device_available_spare", 100.0),
            ("smartctl_device_available_spare_threshold", 10.0),
        ],
    ),
    (
        "chip=platform_coretemp_0,sensor=temp1;chip=platform_coretemp_0,sensor=temp2;chip=nvme_nvme0,sensor=temp1",
        &[("node_hwmon_temp_celsius", 50.0), ("node_hwmon_temp_crit_celsius", 100.0)],
    ),
    (
        "chip=platform_coretemp_0,chip_name=coretemp;chip=nvme_nvme0,chip_name=nvme",
        &[("node_hwmon_chip_names", 1.0)],
    ),
    (
        "id=1,name=FAN1;id=2,name=FAN2;id=3,name=FAN3;id=4,name=FAN4",
        &[("ipmi_fan_speed_state", 0.0)],
    ),
    (
        "id=5,name=PS1 Status,type=Power Supply;id=6,name=PS2 Status,type=Power Supply;id=7,name=Drive 0,type=Drive Slot",
        &[("ipmi_sensor_state", 0.0), ("strobe_ipmi_present", 1.0)],
    ),
    (
        "controller=0",
        &[
            ("node_edac_correctable_errors_total", 0.0),
            ("node_edac_uncorrectable_errors_total", 0.0),
        ],
    ),
];
