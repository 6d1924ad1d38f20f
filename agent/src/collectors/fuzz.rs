//! What the fuzz targets call of the collectors' parsers.

use super::common::{ColumnValues, FileFormat, VanishPolicy};
use super::*;
use strobe_wire::limits::SECTION_COLUMNS_MAX;
use strobe_wire::schema::Schema;

/// Feeds `bytes` to one of the parsers that have no [`FileFormat`]: of processes, control groups, NFS
/// mounts, netlink and D-Bus.
///
/// # Panics
/// If what was parsed does not belong together.
pub(crate) fn answer(which: u8, bytes: &[u8]) {
    match which % 7 {
        0 => process::fuzz(bytes),
        1 => crate::kernel::taskstats::fuzz(bytes),
        2 => {
            #[cfg(not(feature = "small"))]
            netdev::link_stats::fuzz(bytes);
        }
        3 => {
            tcpstat::fuzz(bytes);
            tcp_listen::fuzz(bytes);
        }
        4 => systemd::fuzz(bytes),
        5 => mountstats::fuzz(bytes),
        _ => {
            cgroup::fuzz(which / 7, bytes);
            container::fuzz(bytes);
            kernel_latency::fuzz(bytes);
        }
    }
}

/// Parses one file over several ticks, as the sampler does.
///
/// # Panics
/// If a parser's columns, values and schema do not belong together.
pub fn proc_file<'a, T: Iterator<Item = &'a [u8]>>(format: u8, ticks: T) {
    let Some(&(format, vanish)) = FORMATS.get(usize::from(format) % (FORMATS.len() + 1)) else {
        ticks.for_each(mounts);
        return;
    };

    let mut out = ColumnValues::new(vanish);
    for bytes in ticks {
        format.fill(bytes, &mut out);

        let mut columns = Vec::new();
        for entry in out.entries() {
            let own = format.columns(entry, "zfs_arc");
            assert_eq!(own.len(), entry.count, "{entry:?} {own:?}");
            columns.extend(own);
        }

        // There must be no more values than columns.
        assert_eq!(out.value(columns.len()), None);
        for columns in columns.chunks(SECTION_COLUMNS_MAX) {
            let schema = Schema { section: "x".to_owned(), columns: columns.to_vec() };
            assert_eq!(schema.check(), Ok(()), "{columns:?}");
        }
    }
}

fn mounts(bytes: &[u8]) {
    for mut mount in filesystem::parse_mounts(bytes) {
        mount.rebase(std::path::Path::new("/rootfs"));
        let schema = Schema { section: "x".to_owned(), columns: mount.columns() };
        assert_eq!(schema.check(), Ok(()), "{mount:?}");
        assert!(!mount.key().is_empty());
    }
}

/// The fuzz seeds select a format by its index, so the order stays.
const FORMATS: [(FileFormat, VanishPolicy); 36] = [
    (cpu::FORMAT, VanishPolicy::RemoveColumns),
    (stat::FORMAT, VanishPolicy::KeepColumns),
    (loadavg::FORMAT, VanishPolicy::KeepColumns),
    (meminfo::FORMAT, VanishPolicy::KeepColumns),
    (vmstat::FORMAT, VanishPolicy::KeepColumns),
    (pressure::CPU_FORMAT, VanishPolicy::KeepColumns),
    (pressure::IO_FORMAT, VanishPolicy::KeepColumns),
    (pressure::IRQ_FORMAT, VanishPolicy::KeepColumns),
    (filefd::FORMAT, VanishPolicy::KeepColumns),
    (sockstat::FORMAT, VanishPolicy::KeepColumns),
    (netstat::FORMAT, VanishPolicy::KeepColumns),
    (netstat::FORMAT, VanishPolicy::RemoveColumns),
    (netstat6::FORMAT, VanishPolicy::KeepColumns),
    (diskstats::FORMAT, VanishPolicy::RemoveColumns),
    (netdev::FORMAT, VanishPolicy::RemoveColumns),
    (softnet::FORMAT, VanishPolicy::RemoveColumns),
    (schedstat::FORMAT, VanishPolicy::RemoveColumns),
    (conntrack::FORMAT, VanishPolicy::RemoveColumns),
    (arp::FORMAT, VanishPolicy::RemoveColumns),
    (udp_queues::FORMAT, VanishPolicy::RemoveColumns),
    (xfs::FORMAT, VanishPolicy::RemoveColumns),
    (interrupts::FORMAT, VanishPolicy::RemoveColumns),
    (buddyinfo::FORMAT, VanishPolicy::RemoveColumns),
    (zoneinfo::FORMAT, VanishPolicy::RemoveColumns),
    (slabinfo::FORMAT, VanishPolicy::RemoveColumns),
    (cgroups::FORMAT, VanishPolicy::RemoveColumns),
    (mdadm::FORMAT, VanishPolicy::RemoveColumns),
    (ipvs::TOTALS_FORMAT, VanishPolicy::RemoveColumns),
    (ipvs::BACKENDS_FORMAT, VanishPolicy::RemoveColumns),
    (nfs::FORMAT, VanishPolicy::RemoveColumns),
    (nfsd::FORMAT, VanishPolicy::RemoveColumns),
    (meminfo_numa::MEMINFO_FORMAT, VanishPolicy::RemoveColumns),
    (meminfo_numa::NUMASTAT_FORMAT, VanishPolicy::RemoveColumns),
    (zfs::KSTAT_FORMAT, VanishPolicy::RemoveColumns),
    (zfs::POOL_FORMAT, VanishPolicy::RemoveColumns),
    (bcache::WRITEBACK_FORMAT, VanishPolicy::RemoveColumns),
];
