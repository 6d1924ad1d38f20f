//! cAdvisor's metrics, by the numbers under which a reading keeps their values.

use crate::collectors::common::{COUNTER, GAUGE, NANOSECONDS};
use strobe_wire::schema::ColumnKind;

/// One metric of a container.
#[derive(Clone, Copy, Debug)]
pub(super) struct ContainerMetric {
    /// What follows `container_`.
    pub(super) name: &'static str,
    pub(super) kind: ColumnKind,
}

/// Defines a constant for each metric, with its index in [`METRICS`].
macro_rules! metrics {
    ($($constant:ident $name:literal $kind:expr,)*) => {
        #[expect(non_camel_case_types, clippy::upper_case_acronyms, reason = "they only number the constants")]
        enum Index { $($constant,)* }
        $(pub(super) const $constant: usize = Index::$constant as usize;)*
        pub(super) const METRICS: &[ContainerMetric] = &[$(ContainerMetric { name: $name, kind: $kind },)*];
    };
}

metrics! {
    CPU_USAGE "cpu_usage_seconds_total" NANOSECONDS,
    CPU_USER "cpu_user_seconds_total" NANOSECONDS,
    CPU_SYSTEM "cpu_system_seconds_total" NANOSECONDS,
    PERIODS "cpu_cfs_periods_total" COUNTER,
    THROTTLED_PERIODS "cpu_cfs_throttled_periods_total" COUNTER,
    THROTTLED_TIME "cpu_cfs_throttled_seconds_total" NANOSECONDS,
    MEMORY_USAGE "memory_usage_bytes" GAUGE,
    WORKING_SET "memory_working_set_bytes" GAUGE,
    INACTIVE_FILE "memory_total_inactive_file_bytes" GAUGE,
    RSS "memory_rss" GAUGE,
    CACHE "memory_cache" GAUGE,
    MAPPED_FILE "memory_mapped_file" GAUGE,
    SWAP "memory_swap" GAUGE,
    MEMORY_PEAK "memory_max_usage_bytes" GAUGE,
    LIMIT_HITS "memory_failcnt" COUNTER,
    OOM_KILLS "oom_events_total" COUNTER,
    PROCESSES "processes" GAUGE,
    THREADS "threads" GAUGE,
    THREADS_MAX "threads_max" GAUGE,
    CPU_WAITING "pressure_cpu_waiting_seconds_total" NANOSECONDS,
    CPU_STALLED "pressure_cpu_stalled_seconds_total" NANOSECONDS,
    MEMORY_WAITING "pressure_memory_waiting_seconds_total" NANOSECONDS,
    MEMORY_STALLED "pressure_memory_stalled_seconds_total" NANOSECONDS,
    IO_WAITING "pressure_io_waiting_seconds_total" NANOSECONDS,
    IO_STALLED "pressure_io_stalled_seconds_total" NANOSECONDS,
    CPU_PERIOD "spec_cpu_period" GAUGE,
    CPU_QUOTA "spec_cpu_quota" GAUGE,
    CPU_SHARES "spec_cpu_shares" GAUGE,
    MEMORY_LIMIT "spec_memory_limit_bytes" GAUGE,
    SWAP_LIMIT "spec_memory_swap_limit_bytes" GAUGE,
    RESERVATION "spec_memory_reservation_limit_bytes" GAUGE,
    START_TIME "start_time_seconds" GAUGE,
    LAST_SEEN "last_seen" GAUGE,
    READ_BYTES "fs_reads_bytes_total" COUNTER,
    WRITTEN_BYTES "fs_writes_bytes_total" COUNTER,
    READS "fs_reads_total" COUNTER,
    WRITES "fs_writes_total" COUNTER,
    RECEIVED_BYTES "network_receive_bytes_total" COUNTER,
    RECEIVED_PACKETS "network_receive_packets_total" COUNTER,
    RECEIVE_ERRORS "network_receive_errors_total" COUNTER,
    RECEIVE_DROPS "network_receive_packets_dropped_total" COUNTER,
    SENT_BYTES "network_transmit_bytes_total" COUNTER,
    SENT_PACKETS "network_transmit_packets_total" COUNTER,
    SEND_ERRORS "network_transmit_errors_total" COUNTER,
    SEND_DROPS "network_transmit_packets_dropped_total" COUNTER,
}

/// The values of the metrics that a container has once. The others come for each disk or interface.
pub(super) type ScalarValues = [Option<u64>; READ_BYTES];
