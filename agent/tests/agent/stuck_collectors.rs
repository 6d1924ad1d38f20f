//! A read that hangs must cost only its own collector, which says so. For example, a read of
//! `/sys/class/net/eth0/speed` waits for as long as the kernel holds the RTNL lock.
//!
//! These tests need root and /dev/fuse.

use crate::fuse::StalledMount;
use crate::tree::Tree;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use strobe_agent::exposition::{ExpositionWriter, sample};
use strobe_agent::sampler::{CollectorChoice, Sampler, SamplerConfig, TickTime};
use strobe_agent::schemas::SchemaTableState;
use strobe_test_support::WAIT_LIMIT;

/// A collector, a file or directory that it reads, and one of its metrics.
const SOURCES: [[&str; 3]; 14] = [
    ["netclass", "sys/class/net/ens3f0/speed", "node_network_speed_bytes"],
    ["bonding", "sys/class/net/bond0/bonding/slaves", "node_bonding_slaves"],
    ["zfs", "proc/spl/kstat/zfs/pool1/state", "node_zfs_zpool_state"],
    ["zfs_dataset", "proc/spl/kstat/zfs/pool1/objset-1", "node_zfs_zpool_dataset_writes"],
    ["mdadm", "proc/mdstat", "node_md_state"],
    ["infiniband", "sys/class/infiniband/mlx5_0/ports/1/state", "node_infiniband_state_id"],
    [
        "fibrechannel",
        "sys/class/fc_host/host0/statistics/tx_frames",
        "node_fibrechannel_tx_frames_total",
    ],
    ["edac", "sys/devices/system/edac/mc/mc0/ce_count", "node_edac_correctable_errors_total"],
    ["rapl", "sys/class/powercap/intel-rapl:0/energy_uj", "node_rapl_package_joules_total"],
    ["nvme", "sys/class/nvme/nvme0/state", "node_nvme_info"],
    ["hwmon", "sys/class/hwmon", "node_hwmon_temp_celsius"],
    ["btrfs", "sys/fs/btrfs", "node_btrfs_info"],
    ["os", "etc/os-release", "node_os_info"],
    ["textfile", "texts", "node_textfile_scrape_error"],
];

/// A sampler on a thread of its own, so that a tick that hangs fails the test.
struct TickingHost {
    ticks: mpsc::Receiver<String>,
}

impl TickingHost {
    fn start(tree: &Tree) -> Self {
        let config = config(tree);
        let (sender, ticks) = mpsc::sync_channel(0);
        std::thread::spawn(move || {
            let mut sampler = Sampler::new(&config, || 0, Arc::new(SchemaTableState::new()));
            for second in 1.. {
                let mut rows = ExpositionWriter::default();
                let now = TickTime { wall_ns: 0, boottime_ns: second * 1_000_000_000 };
                sampler.tick(now, |row| rows.add(row));
                if sender.send(rows.text()).is_err() {
                    return;
                }

                // A simulated second passes in this time, in which other threads can read.
                std::thread::park_timeout(Duration::from_millis(2));
            }
        });
        Self { ticks }
    }

    /// Ticks until `is_done` accepts the latest value of every series since this call.
    fn tick_until(&self, what: &str, is_done: impl Fn(&BTreeMap<String, String>) -> bool) {
        let mut series = BTreeMap::new();
        for _ in 0..5000 {
            let text = self.ticks.recv_timeout(WAIT_LIMIT);
            let text = text.unwrap_or_else(|_| panic!("{what}: a tick hangs"));
            let samples = text.lines().filter_map(|line| line.rsplit_once(' '));
            series.extend(samples.map(|(name, value)| (name.to_owned(), value.to_owned())));
            if is_done(&series) {
                return;
            }
        }
        panic!("{what}: {series:#?}");
    }
}

fn config(tree: &Tree) -> SamplerConfig {
    SamplerConfig {
        procfs: tree.path("proc").into(),
        sysfs: tree.path("sys").into(),
        rootfs: tree.path("").into(),
        filesystem_interval_ms: 5000,
        choice: CollectorChoice {
            textfiles: Some(tree.path("texts").into()),
            ..CollectorChoice::default()
        },
    }
}

fn server(name: &str) -> Tree {
    let mut tree = Tree::unpack(name, include_str!("../../../tests/fixtures/trees/server.tree"));
    tree.overlay("texts/a.prom\tjobs 1\\n\netc/os-release\tID=debian\\n");
    tree
}

fn has_metric(series: &BTreeMap<String, String>, metric: &str) -> bool {
    series.keys().any(|name| name.split('{').next() == Some(metric))
}

fn status<'s>(
    series: &'s BTreeMap<String, String>,
    metric: &str,
    collector: &str,
) -> Option<&'s str> {
    series.get(&format!("{metric}{{collector=\"{collector}\"}}")).map(String::as_str)
}

#[test]
fn a_read_that_hangs_from_the_start_costs_only_its_collector() {
    let tree = server("stuck-each");
    for [collector, file, _] in SOURCES {
        let mount = StalledMount::cover(tree.path(file).as_ref());
        mount.stall();
        TickingHost::start(&tree).tick_until(collector, |series| {
            let mut others = SOURCES.iter().filter(|[other, ..]| *other != collector);
            status(series, SUCCESS, collector) == Some("0")
                && status(series, STUCK, collector).is_some()
                && others.all(|[other, _, metric]| {
                    has_metric(series, metric) && status(series, SUCCESS, other) == Some("1")
                })
        });
    }
}

#[test]
fn collectors_that_hang_together_fail_and_recover() {
    let tree = server("stuck-together");
    let (stuck, others) = SOURCES.split_at(10);
    let cover = |[_, file, _]: &[&str; 3]| StalledMount::cover(tree.path(file).as_ref());
    let mounts: Vec<_> = stuck.iter().map(cover).collect();
    let host = TickingHost::start(&tree);
    let is_well = |series: &BTreeMap<String, String>| {
        SOURCES.iter().all(|[collector, _, metric]| {
            has_metric(series, metric) && status(series, SUCCESS, collector) == Some("1")
        })
    };
    host.tick_until("at first", is_well);

    mounts.iter().for_each(StalledMount::stall);
    host.tick_until("stalled", |series| {
        stuck.iter().all(|[collector, ..]| status(series, SUCCESS, collector) == Some("0"))
    });
    host.tick_until("the others", |series| {
        others.iter().all(|[.., metric]| has_metric(series, metric))
    });

    mounts.iter().for_each(StalledMount::resume);
    host.tick_until("resumed", |series| {
        is_well(series)
            && stuck.iter().all(|[collector, ..]| status(series, STUCK, collector) == Some("0"))
    });
}

#[test]
fn a_scrape_has_no_old_values_of_a_collector_that_has_not_answered() {
    let tree = server("stuck-scrape");
    let speed = tree.path("sys/class/net/ens3f0/speed");
    let mount = StalledMount::cover(speed.as_ref());
    let mut sampler = Sampler::new(&config(&tree), || 0, Arc::new(SchemaTableState::new()));
    sampler.emit_all_rows();
    let mut scrape = |second: u64, wait: Duration| {
        let now = TickTime { wall_ns: 0, boottime_ns: second * 1_000_000_000 };
        let text = sample(&mut sampler, now, wait);
        let samples = text.lines().filter_map(|line| line.rsplit_once(' '));
        let series: BTreeMap<_, _> =
            samples.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let success = status(&series, SUCCESS, "netclass") == Some("1");
        (has_metric(&series, "node_network_speed_bytes"), success)
    };
    let (short, long) = (Duration::from_millis(500), Duration::from_secs(30));
    assert_eq!(scrape(15, long), (true, true));

    mount.stall();
    assert_eq!(scrape(30, short), (false, false));
    assert_eq!(scrape(31, short), (false, false));
    assert_eq!(scrape(45, short), (false, false));

    // What has returned between two scrapes is too old for the second.
    mount.resume();
    std::thread::park_timeout(short);
    mount.stall();
    assert_eq!(scrape(3600, short), (false, false));

    mount.resume();
    assert!((3601..3700).any(|second| scrape(second, long) == (true, true)));
}

#[test]
fn doctor_names_the_collectors_that_hang() {
    let tree = server("stuck-doctor");
    let files = ["sys/class/net/ens3f0/speed", "sys/class/powercap/intel-rapl:0/energy_uj"];
    let mounts = files.map(|file| StalledMount::cover(tree.path(file).as_ref()));
    mounts.iter().for_each(StalledMount::stall);

    let mut doctor = Command::new(env!("CARGO_BIN_EXE_strobe-agent"))
        .args(["doctor", "--procfs", &tree.path("proc"), "--sysfs", &tree.path("sys")])
        .args(["--dir", &tree.path("state")])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();

    // The kernel does not let it exit while a FUSE server holds one of its requests.
    let (sender, report) = mpsc::channel();
    let lines = BufReader::new(doctor.stdout.take().unwrap()).lines().map(Result::unwrap);
    std::thread::spawn(move || {
        sender.send(lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>())
    });
    let report = report.recv_timeout(WAIT_LIMIT);
    drop(mounts);
    doctor.wait().unwrap();

    let report = report.expect("doctor hangs");
    let stuck = report.iter().filter(|line| line.starts_with("less") && line.contains("stuck: "));
    let named: BTreeSet<_> = stuck.filter_map(|line| line.split_whitespace().nth(2)).collect();
    assert_eq!(named, ["netclass", "rapl"].into(), "{report:#?}");
}

const SUCCESS: &str = "node_scrape_collector_success";
const STUCK: &str = "strobe_collector_stuck_seconds";
