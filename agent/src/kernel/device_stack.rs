//! Finds where a link or a block device is in its stack, from sysfs.
//!
//! The kernel counts a byte again on every device that it passes: a VLAN, its bond and a network card, or a
//! logical volume, its array and a disk. A host's total must take only one layer, and takes the lowest.

use super::sysfs::{list_names, read_text};
use std::path::Path;

/// Returns the links over which traffic enters and leaves the host; none if the kernel does not make that clear.
/// `names` lists `base`, which is /sys/class/net.
pub(crate) fn counted_links<'n>(base: &Path, names: &'n [String]) -> Vec<&'n String> {
    let cards: Vec<_> = names.iter().filter(|name| is_network_card(&base.join(name))).collect();
    if cards.is_empty() {
        // A container's own veth looks like those that lead to containers inside it, so only a single one is certain.
        let ends: Vec<_> =
            names.iter().filter(|name| leads_out(&base.join(name))).take(2).collect();
        return if ends.len() == 1 { ends } else { Vec::new() };
    }

    // Hyper-V's and virtio's failover links include their virtual function, and a switch's ports their conduit.
    let is_below_card = |name: &String| {
        let entries = list_names(&base.join(name));
        let mut uppers = entries.iter().filter_map(|entry| entry.strip_prefix("upper_"));
        uppers.any(|upper| cards.iter().any(|card| *card == upper))
    };
    cards.iter().copied().filter(|name| !is_below_card(name)).collect()
}

/// What a link is, in the order in which people miss it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LinkRank {
    Card,
    /// A bond, a bridge, a VLAN, a tunnel or the loopback.
    Own,
    /// The host's end of a container's or a virtual machine's link.
    Guest,
}

/// `dir` is in /sys/class/net.
pub(crate) fn link_rank(dir: &Path) -> LinkRank {
    if is_network_card(dir) {
        LinkRank::Card
    } else if dir.join("tun_flags").exists() || leads_out(dir) {
        LinkRank::Guest
    } else {
        LinkRank::Own
    }
}

/// Whether a directory of /sys/class/block is that of a whole disk with no other block device below it.
pub(crate) fn is_counted_disk(dir: &Path) -> bool {
    // A multipath NVMe namespace has no `slaves`. Its paths are disks of their own, such as `nvme0c1n1`.
    let is_nvme_multipath = link_contains(dir, "/nvme-subsystem/");

    // Partitions, and devices in memory or in a file, have no `device`. Neither has a network block device.
    let is_disk = dir.join("device").exists() || has_prefix(dir, &["nbd"]);
    is_disk && !is_nvme_multipath && !is_stacked(dir) && !dir.join("partition").exists()
}

/// Whether a block device passes its requests on to others.
pub(crate) fn is_stacked(dir: &Path) -> bool {
    !list_names(&dir.join("slaves")).is_empty()
}

/// Whether another block device is built on this one, or on one of its partitions.
pub(crate) fn is_held(dir: &Path) -> bool {
    let has_holder = |dir: &Path| !list_names(&dir.join("holders")).is_empty();
    let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let mut partitions = list_names(dir).into_iter().filter(|entry| entry.starts_with(name));
    has_holder(dir) || partitions.any(|partition| has_holder(&dir.join(partition)))
}

/// Whether a block device keeps its data in memory, or in a file on another device.
pub(crate) fn is_in_memory_or_file(dir: &Path) -> bool {
    has_prefix(dir, &["loop", "ram", "zram"])
}

fn is_network_card(dir: &Path) -> bool {
    // A Xen guest's link has a device in dom0, but is a port of a bridge like any tap.
    dir.join("device").exists() && !link_contains(&dir.join("device/subsystem"), "xen-backend")
}

/// Whether it is an Ethernet link whose peer or parent may be in another network namespace.
fn leads_out(dir: &Path) -> bool {
    let read = |file| read_text(&dir.join(file)).unwrap_or_default();

    // Bridges, bonds and taps are their own `iflink`. That of an unbound tunnel is 0.
    let peer = read("iflink");
    let has_peer = peer != "0" && peer != read("ifindex");
    has_peer
        && read("type") == ARPHRD_ETHER
        && !list_names(dir).iter().any(|entry| entry.starts_with("lower_"))
}

fn link_contains(path: &Path, part: &str) -> bool {
    path.read_link().is_ok_and(|target| target.to_string_lossy().contains(part))
}

fn has_prefix(dir: &Path, prefixes: &[&str]) -> bool {
    let name = dir.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

const ARPHRD_ETHER: &str = "1";

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::PathBuf;
    use strobe_test_support::TestDir;

    /// A class directory of sysfs, from words such as `eth0/device`, `eth0/type=1` and `sda>../elsewhere`.
    struct ClassDirectory(TestDir);

    impl ClassDirectory {
        fn new(name: &str, entries: &str) -> Self {
            let root = Self(TestDir::new(name));
            for entry in entries.split_whitespace() {
                let (path, text) = entry.split_once(['=', '>']).unwrap_or((entry, ""));
                let path = root.base().join(path);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                match entry.contains('>') {
                    true => std::os::unix::fs::symlink(text, path).unwrap(),
                    false => fs::write(path, text).unwrap(),
                }
            }
            root
        }

        fn base(&self) -> PathBuf {
            self.0.join("class")
        }
    }

    #[test]
    fn one_layer_of_links_is_counted_whatever_their_names() {
        let veth = |name| format!("{name}/type=1 {name}/ifindex=2 {name}/iflink=9 ");
        let inside = "lo/type=772 lo/ifindex=1 lo/iflink=1 br/type=1 br/ifindex=3 br/iflink=3 \
                      gretap0/type=1 gretap0/ifindex=4 gretap0/iflink=0 wg/type=65534 wg/iflink=2 ";
        let cases = [
            (
                "left/device left/upper_eth0 right/device right/upper_eth0 eth0/lower_left \
                 eth0/upper_eth1 eth1/lower_eth0 "
                    .to_owned()
                    + &veth("eth2"),
                "left right",
            ),
            ("eth0/device eth0/lower_enP1s1 enP1s1/device enP1s1/upper_eth0".to_owned(), "eth0"),
            ("eth0/device vif1.0/device/subsystem>../../bus/xen-backend".to_owned(), "eth0"),
            (veth("veth7") + inside, "veth7"),
            (veth("a") + &veth("a.5") + "a.5/lower_a", "a"),
            (veth("eth0") + &veth("veth1"), ""),
            (inside.to_owned(), ""),
        ];
        for (entries, wanted) in cases {
            let class = ClassDirectory::new("net", &entries);
            let names = list_names(&class.base());
            let counted = counted_links(&class.base(), &names);
            let counted: Vec<_> = counted.into_iter().map(String::as_str).collect();
            assert_eq!(counted.join(" "), wanted, "{entries}");
        }
    }

    #[test]
    fn only_whole_disks_at_the_bottom_are_counted() {
        let class = ClassDirectory::new(
            "block",
            "sda/device sdaa/device sdaa1/partition mmcblk0/device mmcblk0p1/partition \
             md0/slaves/sda dm-0/slaves/md0 bcache0/slaves/sdaa loop0/size zram0/size zd0/size nbd0/size \
             nbd0p1/partition nvme0c1n1/device ../nvme-subsystem/nvme0n1/device \
             nvme0n1>../nvme-subsystem/nvme0n1",
        );
        let mut names = list_names(&class.base());
        names.retain(|name| is_counted_disk(&class.base().join(name)));
        assert_eq!(names, ["mmcblk0", "nbd0", "nvme0c1n1", "sda", "sdaa"]);
    }
}
