//! The collectors: one file each, named as node_exporter names it, and the [`CATALOG`] that lists them.
//!
//! To add one, copy the file that is most like it, and name the copy below: as a `mod`, and at the end of the
//! catalog. Leave out any `read_order`. A test then asks for its row in docs/reference/collectors.md.
//!
//! | it reads | its entry begins with | example |
//! |---|---|---|
//! | a file of /proc that every host has | [`Collector::listed`] | `loadavg.rs` |
//! | a file that only some hosts have | [`Collector::discovered`] | `slabinfo.rs` |
//! | attributes of devices in sysfs | [`Collector::discovered`] | `tapestats.rs` |
//! | a system call or a socket, or it keeps a state | [`Collector::discovered`] | `timex.rs` |
//!
//! Parsers accept any bytes: a line that is truncated, unknown or malformed is skipped or gives columns without
//! values. They do not allocate; columns are named apart from parsing, and only when their set changes.
#![deny(clippy::indexing_slicing)]

pub(crate) mod common;
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(crate) mod fuzz;

mod arp;
mod bcache;
mod bonding;
mod btrfs;
mod buddyinfo;
pub(crate) mod cgroup;
mod cgroups;
mod clocksource;
mod conntrack;
pub(crate) mod container;
mod cpu;
mod cpu_isolated;
mod cpu_vulnerabilities;
mod cpufreq;
mod device_mapper;
mod disk_latency;
pub(crate) mod diskstats;
mod dmi;
mod edac;
mod entropy;
mod fibrechannel;
mod filefd;
mod filesystem;
mod hardware;
mod hwmon;
mod infiniband;
mod interrupts;
mod ipvs;
pub(crate) mod kernel_latency;
mod ksmd;
mod loadavg;
mod mdadm;
mod meminfo;
mod meminfo_numa;
mod mmc;
mod mountstats;
mod netclass;
pub(crate) mod netdev;
mod netstat;
mod netstat6;
mod nfs;
mod nfsd;
mod nvme;
mod os;
mod powersupplyclass;
mod pressure;
mod process;
mod process_exits;
mod processes;
mod rapl;
mod schedstat;
mod selinux;
mod slabinfo;
mod sockstat;
mod softirqs;
mod softnet;
mod stat;
mod systemd;
mod systemd_failed;
mod tapestats;
mod tcp_listen;
mod tcpstat;
mod textfile;
mod thermal_throttle;
mod thermal_zone;
mod time;
mod timex;
mod udp_queues;
mod uname;
mod vmstat;
mod xfs;
mod zfs;
mod zfs_dataset;
mod zoneinfo;

pub(crate) use crate::kernel::process_files::page_bytes;
use common::Collector;
pub(crate) use common::{COUNTER, GAUGE, column};
pub(crate) use systemd::is_systemd_stopping;
#[cfg(feature = "services")]
pub(crate) use systemd::unit_state;

/// Every collector that the agent knows.
///
/// The order decides the order of columns in shared sections, and so their schema ids: new ones go last.
pub const CATALOG: &[Collector] = &[
    cpu::COLLECTOR,
    diskstats::COLLECTOR,
    filefd::COLLECTOR,
    filesystem::COLLECTOR,
    loadavg::COLLECTOR,
    meminfo::COLLECTOR,
    netdev::COLLECTOR,
    netstat::COLLECTOR,
    pressure::COLLECTOR,
    sockstat::COLLECTOR,
    softnet::COLLECTOR,
    stat::COLLECTOR,
    time::COLLECTOR,
    uname::COLLECTOR,
    vmstat::COLLECTOR,
    netstat6::COLLECTOR,
    schedstat::COLLECTOR,
    arp::COLLECTOR,
    conntrack::COLLECTOR,
    entropy::COLLECTOR,
    selinux::COLLECTOR,
    timex::COLLECTOR,
    udp_queues::COLLECTOR,
    netclass::COLLECTOR,
    bonding::COLLECTOR,
    clocksource::COLLECTOR,
    dmi::COLLECTOR,
    os::COLLECTOR,
    bcache::COLLECTOR,
    btrfs::COLLECTOR,
    cpufreq::COLLECTOR,
    device_mapper::COLLECTOR,
    edac::COLLECTOR,
    fibrechannel::COLLECTOR,
    hwmon::COLLECTOR,
    infiniband::COLLECTOR,
    nvme::COLLECTOR,
    powersupplyclass::COLLECTOR,
    rapl::COLLECTOR,
    tapestats::COLLECTOR,
    thermal_throttle::COLLECTOR,
    thermal_zone::COLLECTOR,
    xfs::COLLECTOR,
    ipvs::COLLECTOR,
    mdadm::COLLECTOR,
    nfs::COLLECTOR,
    nfsd::COLLECTOR,
    zfs::COLLECTOR,
    cpu_isolated::COLLECTOR,
    buddyinfo::COLLECTOR,
    cgroups::COLLECTOR,
    interrupts::COLLECTOR,
    meminfo_numa::COLLECTOR,
    mountstats::COLLECTOR,
    textfile::COLLECTOR,
    processes::COLLECTOR,
    cgroup::COLLECTOR,
    disk_latency::COLLECTOR,
    process_exits::COLLECTOR,
    process::COLLECTOR,
    systemd::COLLECTOR,
    tcpstat::COLLECTOR,
    tcp_listen::COLLECTOR,
    slabinfo::COLLECTOR,
    softirqs::COLLECTOR,
    zoneinfo::COLLECTOR,
    cpu_vulnerabilities::COLLECTOR,
    ksmd::COLLECTOR,
    container::COLLECTOR,
    mmc::COLLECTOR,
    kernel_latency::COLLECTOR,
    zfs_dataset::COLLECTOR,
    hardware::COLLECTOR,
    systemd_failed::COLLECTOR,
];

/// Returns the catalog sorted by [`Collector::read_order`].
pub(crate) fn in_read_order() -> Vec<&'static Collector> {
    // Inserting keeps equal entries in order, without the code of one more stable sort in the binary.
    let mut sorted: Vec<&Collector> = Vec::new();
    for collector in CATALOG {
        let at = sorted.partition_point(|other| other.read_order <= collector.read_order);
        sorted.insert(at, collector);
    }
    sorted
}

#[cfg(test)]
mod catalog_tests;
#[cfg(test)]
mod tests;
