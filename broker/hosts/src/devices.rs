//! Which devices go into a host's figures. The fleet table and the history of charts both take them from here.
//!
//! The kernel counts a byte on every device that it passes, so a total must take one layer of each stack. It is
//! the sum over the first of these choices in which the host has a device:
//!
//! 1. the devices that the agent has marked, from what the kernel says of them;
//! 2. each of the name filters in turn, for node_exporter and for agents that mark nothing.
//!
//! The pages and the rule form have the same in `viz/web/src/api/quantities.ts`.
//! `viz/web/test/quantity-pages.mjs`
//! checks that all agree.

use regex::Regex;
use std::sync::LazyLock;

/// How the devices of one kind are chosen for a total.
#[derive(Debug)]
pub struct DeviceChoice {
    /// The metric that has a series for each device that counts.
    pub marker: &'static str,
    metric_prefix: &'static str,
    /// From the most certain to the least.
    filters: &'static [&'static NameFilter],
}

/// A regular expression that a label's whole value must match, or must not.
#[derive(Debug)]
pub struct NameFilter {
    pattern: &'static str,
    is_negated: bool,
    regex: LazyLock<Regex>,
}

impl DeviceChoice {
    /// Returns the choice for a metric of links or of disks.
    pub(crate) fn of_metric(metric: &str) -> Option<&'static Self> {
        [&LINKS, &DISKS].into_iter().find(|choice| metric.starts_with(choice.metric_prefix))
    }

    /// Returns the position of the first name filter that takes `device`. A total has only the lowest.
    #[must_use]
    pub fn name_rank(&self, device: &str) -> Option<usize> {
        self.filters.iter().position(|filter| filter.takes(device))
    }

    /// Returns each host's total in PromQL. `series` writes the summed expression with further matchers, and
    /// `marked` selects the marker.
    pub(crate) fn promql(&self, series: impl Fn(&[String]) -> String, marked: &str) -> String {
        let by_name = self.filters.iter().map(|filter| series(&[filter.matcher("device")]));
        let choices = std::iter::once(format!("{} and {marked}", series(&[]))).chain(by_name);
        let sums: Vec<_> = choices.map(|it| format!("sum without (device) ({it})")).collect();
        sums.join(" or ")
    }
}

impl NameFilter {
    /// Whether `value` passes.
    #[must_use]
    pub fn takes(&self, value: &str) -> bool {
        self.regex.is_match(value) != self.is_negated
    }

    fn matcher(&self, label: &str) -> String {
        format!("{label}{}~\"{}\"", if self.is_negated { '!' } else { '=' }, self.pattern)
    }
}

/// A closure that captures nothing is needed for each filter's `LazyLock`, which a function cannot make.
macro_rules! name_filter {
    (is_negated: $is_negated:expr, $pattern:expr) => {
        NameFilter {
            pattern: $pattern,
            is_negated: $is_negated,
            regex: LazyLock::new(|| {
                Regex::new(&format!("^(?s:{})$", $pattern)).expect("the pattern is a constant")
            }),
        }
    };
}

/// The links of a host's traffic.
pub static LINKS: DeviceChoice = DeviceChoice {
    marker: "strobe_network_counted",
    metric_prefix: "node_network_",
    filters: &[&CARD_NAMES, &NOT_VIRTUAL_LINKS, &NOT_LOOPBACK],
};
static DISKS: DeviceChoice = DeviceChoice {
    marker: "strobe_disk_counted",
    metric_prefix: "node_disk_",
    filters: &[&NOT_STACKED_DISKS, &DISKS_SHOWN],
};

/// What the kernel, systemd and biosdevname call network cards, and container runtimes a container's link.
static CARD_NAMES: NameFilter = name_filter!(
    is_negated: false,
    "(eth|em|ib|usb|host|venet)[0-9_]+|p[0-9]+p[0-9_]+|(en|ib|wl|ww)[abcdopPsuvxX][0-9a-zA-Z]+"
);
static NOT_VIRTUAL_LINKS: NameFilter = name_filter!(
    is_negated: true,
    "lo|.*[.:].*|(bond|team|br|virbr|vmbr|lxdbr|fw|ovs|docker|podman|cni|cali|cilium|lxc|kube|veth|vnet|\
     vlan|macv|ipvl|vxlan|genev|gre|erspan|sit|ip6|ip_vti|tun|tap|wg|tailscale|zt|ppp|ifb|dummy).*"
);
static NOT_LOOPBACK: NameFilter = name_filter!(is_negated: true, "lo");
static NOT_STACKED_DISKS: NameFilter = name_filter!(
    is_negated: true,
    "(dm-|md|bcache|drbd|zd|loop|z?ram|fd).*|([hsv]|xv)d[a-z]+[0-9]+|.*[0-9]p[0-9]+|nvme[0-9]+c.*"
);
/// The block devices among which the busiest is found.
pub static DISKS_SHOWN: NameFilter = name_filter!(is_negated: true, "(z?ram|loop|fd|sr)[0-9].*");
/// The types of file system among which the fullest is found. The others are in memory, or always full.
pub static FILESYSTEMS_SHOWN: NameFilter = name_filter!(
    is_negated: true,
    "tmpfs|devtmpfs|ramfs|overlay|squashfs|erofs|iso9660|udf"
);

/// The most name filters of a [`DeviceChoice`].
pub const NAME_RANKS: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_ranked_by_how_surely_they_are_hardware() {
        let cases = [
            (
                &LINKS,
                Some(0),
                "eth0 eno1 enp3s0f1np1 enP1s1 enX0 enx0a1b em1 p2p1 ib0 ibp5s0 wlan0 wlp2s0 host0",
            ),
            (&LINKS, Some(1), "lan0 uplink eni3a2b"),
            (
                &LINKS,
                Some(2),
                "bond0 team0 br-1a eth0.5 eth0:1 vlan7 veth1 flannel.1 tun0 wg0 docker0",
            ),
            (&LINKS, None, "lo"),
            (&DISKS, Some(0), "sda sdaa vda xvda nvme0n1 mmcblk0 nbd0 rbd0 dasda"),
            (
                &DISKS,
                Some(1),
                "dm-0 md0 md127p1 bcache0 drbd1 zd0 sdaa1 nvme0n1p1 mmcblk0p1 nvme0c1n1",
            ),
            (&DISKS, None, "loop0 ram1 zram0"),
        ];
        for (choice, wanted, names) in cases {
            assert!(choice.filters.len() <= NAME_RANKS);
            for name in names.split(' ') {
                assert_eq!(choice.name_rank(name), wanted, "{name}");
            }
        }
    }
}
