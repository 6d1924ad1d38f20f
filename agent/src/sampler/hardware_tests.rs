//! The sampler on hosts whose hardware fails while it runs.

use super::tests::tree::Tree;
use super::tests::{WAIT, rows};
use super::*;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

/// A sampler that reads a minute later each time.
struct SampledHost {
    sampler: Sampler,
    second: u64,
}

impl SampledHost {
    fn new(root: &Path) -> Self {
        let choice =
            CollectorChoice { enable: vec!["systemd_failed".into()], ..Default::default() };
        let config = SamplerConfig {
            procfs: root.join("proc"),
            sysfs: root.join("sys"),
            rootfs: root.into(),
            filesystem_interval_ms: 1000,
            choice,
        };
        let mut sampler = Sampler::new(&config, || 0, Arc::new(SchemaTableState::new()));
        sampler.wait_in_ticks(WAIT);
        Self { sampler, second: 0 }
    }

    /// Reads twice, since a reading that finds a change has the next one discover the files again.
    fn read(&mut self) -> BTreeMap<String, f64> {
        rows(&mut self.sampler, self.second + 60);
        self.second += 120;
        rows(&mut self.sampler, self.second).into_values().flatten().collect()
    }
}

/// Each directory was captured from a real kernel, after the failure in its name.
#[test]
fn captured_arrays_are_healthy_or_say_what_they_have_lost() {
    let arrays = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures/hardware/arrays");
    for (name, wanted) in [
        ("raid1-healthy", &[][..]),
        ("raid0-healthy", &[]),
        ("imsm", &[]),
        ("ddf", &[]),
        ("btrfs-healthy", &[]),
        ("btrfs-single", &[]),
        ("raid1-pulled", &["strobe_md_disks_missing"]),
        ("raid1-faulty", &["node_md_degraded"]),
        ("raid1-degraded", &["node_md_degraded"]),
        ("raid0-pulled", &["strobe_md_disks_missing"]),
        ("raid0-broken", &["strobe_md_broken", "strobe_md_disks_missing"]),
        ("raid5-inactive", &["strobe_md_inactive"]),
        ("btrfs-pulled", &["strobe_btrfs_devices_missing"]),
        (
            "btrfs-pulled-written",
            &["node_btrfs_device_errors_total", "strobe_btrfs_devices_missing"],
        ),
        ("btrfs-degraded", &["node_btrfs_device_errors_total", "strobe_btrfs_devices_missing"]),
    ] {
        let values = SampledHost::new(&arrays.join(name)).read();
        let is_sign = |series: &str| {
            SIGNS.iter().any(|prefix| series.starts_with(prefix))
                && !series.starts_with("strobe_md_mirror")
        };
        assert!(values.keys().any(|series| is_sign(series)), "{name}");

        let raised = values.iter().filter(|(series, value)| is_sign(series) && **value > 0.0);
        let mut raised: Vec<_> =
            raised.map(|(series, _)| series.split('{').next().unwrap()).collect();
        raised.dedup();
        assert_eq!(raised, wanted, "{name}");
    }
}

const SIGNS: [&str; 4] =
    ["strobe_md_", "strobe_btrfs_", "node_md_degraded", "node_btrfs_device_errors"];
const MIRROR: &str = "\
proc/mdstat\tmd0 : active raid1 sdb[1] sda[0]\\n      64512 blocks super 1.2 [2/2] [UU]\\n
sys/block/md0/md/array_state\tclean\\n
sys/block/md0/md/degraded\t0\\n
sys/block/md0/md/raid_disks\t2\\n
sys/block/md0/md/dev-sda/state\tin_sync\\n
sys/block/md0/md/dev-sda/block\t-> ../../../sda
sys/block/sda/size\t1\\n";

#[test]
fn a_disk_that_is_pulled_from_an_idle_mirror_is_missing_until_the_kernel_fails_it() {
    let mut tree = Tree::unpack("pulled", MIRROR);
    let mut host = SampledHost::new(&tree.0);
    assert_eq!(host.read().get("strobe_md_disks_missing{md0}"), Some(&0.0));

    fs::remove_dir_all(tree.path("sys/block/sda")).unwrap();
    assert_eq!(host.read().get("strobe_md_disks_missing{md0}"), Some(&1.0));

    tree.overlay(
        "sys/block/md0/md/dev-sda/state\tfaulty,write_error\nsys/block/md0/md/degraded\t1",
    );
    fs::create_dir(tree.path("sys/block/sdc")).unwrap();
    let values = host.read();
    assert_eq!(values.get("strobe_md_disks_missing{md0}"), Some(&0.0));
    assert_eq!(values.get("node_md_degraded{md0}"), Some(&1.0));
}

/// The count must follow at once, and not wait minutes for the next discovery.
#[test]
fn a_btrfs_device_is_missing_from_when_it_is_pulled_until_it_is_replaced() {
    let files = "sys/fs/btrfs/u/metadata_uuid\tu\n\
                 sys/fs/btrfs/u/allocation/global_rsv_size\t1\n\
                 sys/fs/btrfs/u/devinfo/1/missing\t0\n\
                 sys/fs/btrfs/u/devices/sda\t-> ../../../../devices/sda\n\
                 sys/devices/sda/ro\t0\n\
                 sys/devices/sdb/ro\t0";
    let mut tree = Tree::unpack("btrfs", files);
    let mut host = SampledHost::new(&tree.0);
    let mut missing = || host.read().get("strobe_btrfs_devices_missing{u}").copied();
    assert_eq!(missing(), Some(0.0));

    fs::remove_dir_all(tree.path("sys/devices/sda")).unwrap();
    assert_eq!(missing(), Some(1.0));

    tree.overlay(
        "sys/fs/btrfs/u/devices/sda\t!\nsys/fs/btrfs/u/devices/sdb\t-> ../../../../devices/sdb",
    );
    assert_eq!(missing(), Some(0.0));
}

/// An array without members has no second line, so the next array must not be taken for its progress.
#[test]
fn only_an_inactive_array_with_members_has_failed_to_assemble() {
    let mdstat = [
        "md1 : inactive\n",
        "md2 : inactive sdc[0](S)\n      64512 blocks super 1.2\n       \n",
        "md127 : inactive sdd[1](S) sde[0](S)\n      2210 blocks super external:imsm\n",
        "md126 : inactive sdd[1]\n      64512 blocks super external:/md127/0\n",
        "md125 : inactive sdf[0](S)\n      32768 blocks super external:ddf\n",
    ];
    let tree = Tree::unpack("inactive", MIRROR);
    fs::write(tree.path("proc/mdstat"), mdstat.join("\n")).unwrap();

    let values = SampledHost::new(&tree.0).read();
    let inactive = ["md1", "md2", "md127", "md126", "md125"]
        .map(|array| values.get(&format!("strobe_md_inactive{{{array}}}")).copied());
    assert_eq!(inactive, [0.0, 1.0, 0.0, 1.0, 0.0].map(Some));
}

#[test]
fn a_suspended_pool_has_a_state() {
    let files = "proc/spl/kstat/zfs/tank/state\tSUSPENDED\\n\n\
                 proc/spl/kstat/zfs/dbufstats\tname type data\\nhash_hits 4 7\\n";
    let tree = Tree::unpack("suspended", files);
    let values = SampledHost::new(&tree.0).read();
    assert_eq!(values.get("node_zfs_zpool_state{suspended,tank}"), Some(&1.0));
    assert_eq!(values.get("node_zfs_dbuf_hash_hits{}"), Some(&7.0));
}

#[test]
fn an_interface_that_joins_a_bond_is_active() {
    let files = "sys/class/net/bonding_masters\tbond0\\n\n\
                 sys/class/net/bond0/bonding/slaves\teth0\\n\n\
                 sys/class/net/bond0/lower_eth0/bonding_slave/mii_status\tup\\n";
    let mut tree = Tree::unpack("bond", files);
    let mut host = SampledHost::new(&tree.0);
    assert_eq!(host.read().get("node_bonding_active{bond0}"), Some(&1.0));

    tree.overlay("sys/class/net/bond0/lower_eth1/bonding_slave/mii_status\tup\\n");
    fs::write(tree.path("sys/class/net/bond0/bonding/slaves"), "eth0 eth1\n").unwrap();
    assert_eq!(host.read().get("node_bonding_active{bond0}"), Some(&2.0));
}

#[test]
fn a_dead_helper_keeps_its_verdicts_and_a_stopped_one_has_no_series() {
    let text = "smartctl_device_smart_status{device=\"sda\"} 0\nipmi_fan_speed_rpm{id=\"1\"} 900\n";
    let tree = Tree::unpack("report", "run/strobe-hardware/other\t");
    let path = tree.path("run/strobe-hardware/report");
    let mut host = SampledHost::new(&tree.0);
    let mut read = || {
        let values = host.read();
        assert_eq!(values.get("node_scrape_collector_success{hardware}"), Some(&1.0));
        ["strobe_hardware_up{}", "smartctl_device_smart_status{sda}", "ipmi_fan_speed_rpm{1}"]
            .map(|series| values.get(series).copied())
    };
    let current = [Some(1.0), Some(0.0), Some(900.0)];
    let stale = [Some(0.0), Some(0.0), None];
    assert_eq!(read(), [None; 3]);

    fs::write(&path, text).unwrap();
    assert_eq!(read(), current);

    let written = fs::metadata(&path).unwrap().modified().unwrap();
    File::open(&path).unwrap().set_modified(written - Duration::from_mins(4)).unwrap();
    assert_eq!(read(), stale);

    fs::write(&path, "smartctl_device{").unwrap();
    assert_eq!(read(), stale);

    fs::write(&path, text).unwrap();
    assert_eq!(read(), current);

    fs::remove_file(&path).unwrap();
    assert_eq!(read(), [None; 3]);
}

#[test]
fn a_bus_that_does_not_answer_is_a_failure_and_not_a_count_of_zero() {
    let tree = Tree::unpack("no-bus", "run/systemd/system/any\t");
    let values = SampledHost::new(&tree.0).read();
    assert_eq!(values.get("strobe_systemd_units_failed{}"), None);
    assert_eq!(values.get("node_scrape_collector_success{systemd_failed}"), Some(&0.0));
}
