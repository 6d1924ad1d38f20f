//! The /proc, /sys and runtime files of a Kubernetes node with many processors, disks, interfaces and containers.
//!
//! An agent keeps some of them open, so they are written in place, with numbers of a fixed width. Every counter
//! that a busy host moves grows at random.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use strobe_wire::random::SeededRandom;

/// How much a host has of everything.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct HostSize {
    /// Processors.
    #[arg(long, default_value_t = 256)]
    pub(super) cpus: usize,
    /// Disks.
    #[arg(long, default_value_t = 200)]
    pub(super) disks: usize,
    /// Containers, each with an interface on the host.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(1..=4000))]
    pub(super) containers: u16,
}

/// A host whose files change with each [`Self::advance`].
#[derive(Debug)]
pub(super) struct DenseHost {
    root: PathBuf,
    random: SeededRandom,
    seconds: usize,
    cpus: Vec<[u64; 3]>,
    disks: Vec<[u64; 4]>,
    containers: Vec<FakeContainer>,
    last_number: u64,
}

#[derive(Clone, Copy, Debug)]
struct FakeContainer {
    number: u64,
    traffic: [u64; 4],
    usage: [u64; 8],
}

impl DenseHost {
    pub(super) fn new(root: &Path, size: HostSize) -> io::Result<Self> {
        let mut host = Self {
            root: root.to_owned(),
            random: SeededRandom::new(1),
            seconds: 0,
            cpus: vec![[0; 3]; size.cpus],
            disks: vec![[0; 4]; size.disks],
            containers: Vec::new(),
            last_number: 0,
        };
        host.write("sys/fs/cgroup/cgroup.controllers", "cpu io memory pids\n")?;
        host.write("sys/class/block/nvme0n1/dev", "259:0\n")?;
        host.write("sys/class/net/eth0/device/vendor", "0x8086\n")?;
        host.add_link("eth0", 2, 2)?;
        host.write("proc/meminfo", "MemTotal: 1073741824 kB\nMemAvailable: 536870912 kB\n")?;

        for _ in 0..size.containers {
            let container = host.start()?;
            host.containers.push(container);
        }
        host.advance()?;
        Ok(host)
    }

    /// Replaces a container and its interface.
    pub(super) fn replace_one(&mut self) -> io::Result<()> {
        let at = usize::try_from(self.random.below(self.containers.len() as u64)).unwrap_or(0);
        let new = self.start()?;
        let old = std::mem::replace(&mut self.containers[at], new);
        let link = format!("sys/class/net/{}", old.link());
        for directory in [old.cgroup(), old.bundle(), format!("proc/{}", old.pid()), link] {
            fs::remove_dir_all(self.root.join(directory))?;
        }
        Ok(())
    }

    /// Lets a second pass. Containers are read every 5 s, so a fifth of them is written.
    pub(super) fn advance(&mut self) -> io::Result<()> {
        self.seconds += 1;
        self.write_processors()?;
        self.write_disks()?;

        let mut links = link_line("eth0", [self.seconds as u64 * 1_000_000; 4]);
        for at in 0..self.containers.len() {
            let mut container = self.containers[at];
            self.grow(&mut container.traffic, [200_000, 200, 200_000, 200]);
            if (at + self.seconds).is_multiple_of(5) {
                let most = [400_000, 100_000, 2_000, 500, 900_000, 50, 20_000, 3_000];
                self.grow(&mut container.usage, most);
                self.write_usage(&container)?;
            }
            links += &link_line(&container.link(), container.traffic);
            self.containers[at] = container;
        }
        self.write("proc/net/dev", &links)
    }

    fn start(&mut self) -> io::Result<FakeContainer> {
        self.last_number += 1;
        let container = FakeContainer { number: self.last_number, traffic: [0; 4], usage: [0; 8] };
        let number = container.number;
        let annotations = serde_json::json!({ "annotations": {
            "io.kubernetes.cri.container-name": "server",
            "io.kubernetes.cri.image-name": format!("registry.example.org/shop/service-{}:v1.2.3", number % 50),
            "io.kubernetes.cri.sandbox-name": format!("service-{}-7d4b9c8f6d-{number:05x}", number % 50),
            "io.kubernetes.cri.sandbox-namespace": "production",
        }});
        self.write(&format!("{}/config.json", container.bundle()), &annotations.to_string())?;
        self.add_link(&container.link(), 100 + number, 3)?;

        self.write_usage(&container)?;
        let pid = container.pid().to_string();
        for (file, text) in [("cgroup.procs", &*pid)].into_iter().chain(CGROUP_SETTINGS) {
            self.write(&format!("{}/{file}", container.cgroup()), text)?;
        }
        Ok(container)
    }

    fn add_link(&self, name: &str, index: u64, peer: u64) -> io::Result<()> {
        let (index, peer) = (index.to_string(), peer.to_string());
        let own = [("operstate", "up"), ("ifindex", &*index), ("iflink", &*peer)];
        for (file, text) in own.into_iter().chain(LINK_ATTRIBUTES.map(|file| (file, "1"))) {
            self.write(&format!("sys/class/net/{name}/{file}"), text)?;
        }
        Ok(())
    }

    fn write_processors(&mut self) -> io::Result<()> {
        let mut text = String::new();
        for cpu in 0..self.cpus.len() {
            let mut times = self.cpus[cpu];
            self.grow(&mut times, [60, 20, 100]);
            let [user, system, idle] = times;
            text += &format!("cpu{cpu} {user:12} 0 {system:12} {idle:12} 0 0 0 0 0 0\n");
            self.cpus[cpu] = times;
        }
        self.write("proc/stat", &format!("cpu  1 0 1 1 0 0 0 0 0 0\n{text}btime 1700000000\n"))
    }

    fn write_disks(&mut self) -> io::Result<()> {
        let mut text = String::new();
        for disk in 0..self.disks.len() {
            let mut counters = self.disks[disk];
            self.grow(&mut counters, [500, 20_000, 300, 1000]);
            let [requests, sectors, ms, busy] = counters;
            let each_way = format!("{requests:14} 0 {sectors:14} {ms:14}");
            text += &format!(
                "259 {disk} nvme{disk}n1 {each_way} {each_way} 0 {busy:14} {busy:14} 0 0 0 0 0 0\n"
            );
            self.disks[disk] = counters;
        }
        self.write("proc/diskstats", &text)
    }

    fn write_usage(&self, container: &FakeContainer) -> io::Result<()> {
        let [user, system, anon, file, written, writes, waited, stalled] = container.usage;
        let [anon, file] = [anon, file].map(|pages| pages % 100_000 * 4096);
        let (used, periods) = (user + system, self.seconds * 10);
        let pressure =
            |some: u64, full: u64| format!("some total={some:014}\nfull total={full:014}\n");
        for (name, text) in [
            (
                "cpu.stat",
                format!(
                    "usage_usec {used:14}\nuser_usec {user:14}\nsystem_usec {system:14}\nnr_periods {periods:14}\nnr_throttled 0\nthrottled_usec 0\n"
                ),
            ),
            ("memory.current", format!("{:14}\n", anon + file)),
            (
                "memory.stat",
                format!(
                    "anon {anon:14}\nfile {file:14}\nfile_mapped 40960\ninactive_file {:14}\n",
                    file / 2
                ),
            ),
            (
                "io.stat",
                format!("259:0 rbytes=4096 wbytes={written:014} rios=1 wios={writes:014}\n"),
            ),
            ("cpu.pressure", pressure(waited, stalled)),
            ("io.pressure", pressure(stalled, stalled)),
        ] {
            self.write(&format!("{}/{name}", container.cgroup()), &text)?;
        }
        self.write(
            &format!("proc/{}/net/dev", container.pid()),
            &link_line("eth0", container.traffic),
        )
    }

    fn write(&self, path: &str, text: &str) -> io::Result<()> {
        let path = self.root.join(path);
        let open = || File::options().write(true).create(true).truncate(false).open(&path);
        let file = open().or_else(|_| {
            fs::create_dir_all(path.parent().unwrap_or(&self.root))?;
            open()
        })?;
        file.write_all_at(text.as_bytes(), 0)
    }

    fn grow<const N: usize>(&mut self, counters: &mut [u64; N], most: [u64; N]) {
        for (counter, most) in counters.iter_mut().zip(most) {
            *counter += self.random.below(most);
        }
    }
}

impl FakeContainer {
    fn id(&self) -> String {
        format!("{:016x}", self.number.wrapping_mul(0x9e37_79b9_7f4a_7c15)).repeat(4)
    }

    fn pid(&self) -> u64 {
        1000 + self.number
    }

    fn link(&self) -> String {
        format!("cali{:.11}", self.id())
    }

    /// The pod's own group is not recognisable as one, so that each container counts once.
    fn cgroup(&self) -> String {
        let pod = format!("kubepods-burstable-{:032x}.slice", self.number % 50);
        format!(
            "sys/fs/cgroup/kubepods.slice/kubepods-burstable.slice/{pod}/cri-containerd-{}.scope",
            self.id()
        )
    }

    fn bundle(&self) -> String {
        format!("run/containerd/io.containerd.runtime.v2.task/k8s.io/{}", self.id())
    }
}

fn link_line(name: &str, [received, packets_in, sent, packets_out]: [u64; 4]) -> String {
    format!(
        "{name}: {received:16} {packets_in:12} 0 0 0 0 0 0 {sent:16} {packets_out:12} 0 0 0 0 0 0\n"
    )
}

const CGROUP_SETTINGS: [(&str, &str); 10] = [
    ("cpu.max", "200000 100000"),
    ("cpu.weight", "39"),
    ("memory.max", "1073741824"),
    ("memory.min", "0"),
    ("memory.peak", "819200000"),
    ("memory.swap.current", "0"),
    ("memory.events", "oom_kill 0"),
    ("memory.pressure", "some total=0\nfull total=0"),
    ("pids.current", "12"),
    ("pids.max", "max"),
];
const LINK_ATTRIBUTES: [&str; 16] = [
    "addr_assign_type",
    "carrier",
    "carrier_changes",
    "carrier_down_count",
    "carrier_up_count",
    "dev_id",
    "dormant",
    "flags",
    "link_mode",
    "mtu",
    "name_assign_type",
    "netdev_group",
    "speed",
    "statistics/rx_nohandler",
    "tx_queue_len",
    "type",
];
