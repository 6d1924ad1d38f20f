//! The table of the agent's keys. Those of the inputs are in the inputs' folders.

use strobe_wire::settings::SettingKey;

pub(super) const HOST_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "agent.interval",
        flag: "interval",
        env: "STROBE_INTERVAL",
        default: "1s",
        help: "Sampling interval, 100ms to 5m.",
    },
    SettingKey {
        name: "agent.send_interval",
        flag: "send-interval",
        env: "STROBE_SEND_INTERVAL",
        default: "0s",
        help: "For metered links: collect samples for this long, 1s to 1m, and send them compressed. 0s sends at once.",
    },
    SettingKey {
        name: "agent.filesystem_interval",
        flag: "filesystem-interval",
        env: "STROBE_FILESYSTEM_INTERVAL",
        default: "5s",
        help: "Sampling interval for file system usage, 100ms to 1h.",
    },
    // These have node_exporter's flags, so they must come before `collector.*`, which would match them.
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.filesystem.mount_points_exclude",
        flag: "collector.filesystem.mount-points-exclude",
        env: "STROBE_FILESYSTEM_MOUNT_POINTS_EXCLUDE",
        default: "default",
        help: "Regular expression of mount points to exclude; default selects node_exporter's (docs/reference/collectors.md).",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.filesystem.fs_types_exclude",
        flag: "collector.filesystem.fs-types-exclude",
        env: "STROBE_FILESYSTEM_FS_TYPES_EXCLUDE",
        default: "default",
        help: "Regular expression of file system types to exclude; default selects node_exporter's.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.netdev.device_include",
        flag: "collector.netdev.device-include",
        env: "STROBE_NETDEV_DEVICE_INCLUDE",
        default: "",
        help: "Regular expression of the only network interfaces whose traffic is reported.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.netdev.device_exclude",
        flag: "collector.netdev.device-exclude",
        env: "STROBE_NETDEV_DEVICE_EXCLUDE",
        default: "",
        help: "Regular expression of network interfaces whose traffic is not reported.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.netclass.ignored_devices",
        flag: "collector.netclass.ignored-devices",
        env: "STROBE_NETCLASS_IGNORED_DEVICES",
        default: "",
        help: "Regular expression of network interfaces whose state is not reported.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.diskstats.device_include",
        flag: "collector.diskstats.device-include",
        env: "STROBE_DISKSTATS_DEVICE_INCLUDE",
        default: "",
        help: "Regular expression of the only block devices to report.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.diskstats.device_exclude",
        flag: "collector.diskstats.device-exclude",
        env: "STROBE_DISKSTATS_DEVICE_EXCLUDE",
        default: "default",
        help: "Regular expression of block devices to exclude; default selects node_exporter's, which excludes partitions and loop devices.",
    },
    #[cfg(feature = "inputs")]
    SettingKey {
        name: "agent.diskstats.ignored_devices",
        flag: "collector.diskstats.ignored-devices",
        env: "STROBE_DISKSTATS_IGNORED_DEVICES",
        default: "",
        help: "node_exporter's older name for agent.diskstats.device_exclude, which takes precedence.",
    },
    SettingKey {
        name: "agent.dir",
        flag: "dir",
        env: "STROBE_DIR",
        default: "",
        help: "State directory; by default /var/lib/strobe for root, ~/.local/share/strobe otherwise.",
    },
    SettingKey {
        name: "agent.broker",
        flag: "broker",
        env: "STROBE_BROKER",
        default: "",
        help: "Broker to send to, as host:port.",
    },
    SettingKey {
        name: "agent.token",
        flag: "token",
        env: "STROBE_TOKEN",
        default: "",
        help: "Enrolment token (`strobe token create`), needed only on the first start.",
    },
    SettingKey {
        name: "agent.token_file",
        flag: "token-file",
        env: "STROBE_TOKEN_FILE",
        default: "",
        help: "File with the enrolment token, if --token is not given. It may be removed after the first start.",
    },
    SettingKey {
        name: "agent.listen",
        flag: "listen",
        env: "STROBE_AGENT_LISTEN",
        default: "",
        help: "Address to serve /metrics on, such as 127.0.0.1:7802; off by default.",
    },
    SettingKey {
        name: "agent.announce",
        flag: "announce",
        env: "STROBE_ANNOUNCE",
        default: "",
        help: "Address of the interface on which to announce this host over multicast DNS as \
             _strobe-agent._tcp.local; 0.0.0.0 selects the interface with the default route; empty \
             disables it.",
    },
    SettingKey {
        name: "agent.procfs",
        flag: "procfs",
        env: "STROBE_PROCFS",
        default: "/proc",
        help: "procfs mount point to read instead of /proc.",
    },
    SettingKey {
        name: "agent.sysfs",
        flag: "sysfs",
        env: "STROBE_SYSFS",
        default: "/sys",
        help: "sysfs mount point to read instead of /sys.",
    },
    SettingKey {
        name: "agent.rootfs",
        flag: "rootfs",
        env: "STROBE_ROOTFS",
        default: "/",
        help: "Mount point of the host's root file system, for file system usage.",
    },
    SettingKey {
        name: "agent.collectors.enable",
        flag: "collector.*",
        env: "STROBE_COLLECTORS_ENABLE",
        default: "",
        help: "Collectors to enable in addition to the defaults (docs/reference/collectors.md).",
    },
    SettingKey {
        name: "agent.collectors.disable",
        flag: "no-collector.*",
        env: "STROBE_COLLECTORS_DISABLE",
        default: "",
        help: "Collectors to disable.",
    },
    SettingKey {
        name: "agent.intervals.*",
        flag: "interval.*",
        env: "STROBE_INTERVALS",
        default: "",
        help: "Sampling interval of one collector, 100ms to 24h: --interval.netclass 1m.",
    },
    SettingKey {
        name: "agent.textfiles",
        flag: "textfiles",
        env: "STROBE_TEXTFILES",
        default: "",
        help: "Directory of *.prom files in the Prometheus text format, written by other programs.",
    },
    SettingKey {
        name: "agent.scores",
        flag: "scores",
        env: "STROBE_SCORES",
        default: defaults::SCORES,
        help: "Compute an anomaly score for each series, and report the host's anomaly rate.",
    },
    #[cfg(not(feature = "small"))]
    SettingKey {
        name: "agent.containers",
        flag: "containers",
        env: "STROBE_CONTAINERS",
        default: "auto",
        help: "Whether the container collector is on where no list of collectors names it: true, false, or auto, which is true in a new installation.",
    },
    #[cfg(feature = "logs")]
    SettingKey {
        name: "agent.kubelet",
        flag: "kubelet",
        env: "STROBE_KUBELET",
        default: "",
        help: "IP:PORT of this node's kubelet. The container collector then reports only while kubelet_ca has not signed its certificate.",
    },
    #[cfg(feature = "logs")]
    SettingKey {
        name: "agent.kubelet_ca",
        flag: "kubelet-ca",
        env: "STROBE_KUBELET_CA",
        default: "",
        help: "The PEM file of the cluster's certificate authority.",
    },
    #[cfg(feature = "logs")]
    SettingKey {
        name: "agent.kubelet_scraped",
        flag: "kubelet-scraped",
        env: "STROBE_KUBELET_SCRAPED",
        default: "true",
        help: "Whether brokers scrape containers from that kubelet. With false, the container collector always reports.",
    },
    SettingKey {
        name: "agent.recorder.on",
        flag: "recorder",
        env: "STROBE_RECORDER",
        default: "false",
        help: "Enable the flight recorder: keep the last minute at 100 Hz in memory, send it when an event \
             triggers it, and report sub-second activity.",
    },
    SettingKey {
        name: "agent.recorder.interval",
        flag: "recorder-interval",
        env: "STROBE_RECORDER_INTERVAL",
        default: "10ms",
        help: "Sampling interval of the flight recorder, 10ms to 1s.",
    },
    SettingKey {
        name: "agent.recorder.window",
        flag: "recorder-window",
        env: "STROBE_RECORDER_WINDOW",
        default: defaults::RECORDER_WINDOW,
        help: "History kept by the flight recorder, 1s to 60s; uses 6 KiB of memory per second.",
    },
    SettingKey {
        name: "agent.instance",
        flag: "instance",
        env: "STROBE_INSTANCE",
        default: "",
        help: "The `instance` label of this host's series; by default the host name.",
    },
    SettingKey {
        name: "agent.job",
        flag: "job",
        env: "STROBE_JOB",
        default: "node",
        help: "The `job` label of this host's series.",
    },
    SettingKey {
        name: "agent.labels",
        flag: "labels",
        env: "STROBE_LABELS",
        default: "",
        help: "Labels added to every series of this host, such as site=berlin,rack=7; at most 32.",
    },
    SettingKey {
        name: "agent.ring_slots",
        flag: "ring-slots",
        env: "STROBE_RING_SLOTS",
        default: defaults::RING_SLOTS,
        help: "Number of 4 KiB slots for frames that the broker has not yet stored; a power of 2 from 16 to 65536. A ring of 256 grows to 2048 on a host that needs it.",
    },
    SettingKey {
        name: "agent.spool.size",
        flag: "spool-size",
        env: "STROBE_SPOOL_SIZE",
        default: defaults::SPOOL_SIZE,
        help: "Disk space in the state directory for unsent frames that do not fit in the ring, 1MiB to \
             64GiB; 0 disables the spool.",
    },
    SettingKey {
        name: "agent.spool.memory",
        flag: "spool-memory",
        env: "STROBE_SPOOL_MEMORY",
        default: defaults::SPOOL_MEMORY,
        help: "Memory for spooled frames while the spool's disk is full, read-only or unavailable, 64KiB to 1GiB.",
    },
    SettingKey {
        name: "agent.commands",
        flag: "commands",
        env: "STROBE_COMMANDS",
        default: "burst",
        help: "Commands that the broker's operators may run on this host: top, ss, mounts, doctor, burst; \
             empty allows none. burst requires the flight recorder.",
    },
    SettingKey {
        name: "agent.locked",
        flag: "locked",
        env: "STROBE_LOCKED",
        default: "",
        help: "Settings that the fleet configuration (`strobe config apply`) cannot override on this host, \
             such as agent.interval,agent.labels; * locks all.",
    },
    SettingKey {
        name: "agent.cost_max",
        flag: "cost-max",
        env: "STROBE_COST_MAX",
        default: "2",
        help: "CPU limit for sampling under a new fleet configuration version, in percent of a core, 0.01 \
             to 100; a version that exceeds it is rolled back.",
    },
    SettingKey {
        name: "agent.once",
        flag: "once",
        env: "STROBE_AGENT_ONCE",
        default: "false",
        help: "Print one sample in the Prometheus text format and exit.",
    },
    SettingKey {
        name: "agent.costs",
        flag: "costs",
        env: "STROBE_AGENT_COSTS",
        default: "false",
        help: "Measure and print the cost of each collector on this host, then exit.",
    },
];

/// The defaults that differ between the builds.
#[cfg(not(feature = "small"))]
mod defaults {
    pub(super) const SCORES: &str = "true";
    pub(super) const RECORDER_WINDOW: &str = "60s";
    pub(super) const RING_SLOTS: &str = "256";
    pub(super) const SPOOL_SIZE: &str = "64MiB";
    pub(super) const SPOOL_MEMORY: &str = "4MiB";
}

/// The same for small machines.
#[cfg(feature = "small")]
mod defaults {
    pub(super) const SCORES: &str = "false";
    pub(super) const RECORDER_WINDOW: &str = "10s";
    pub(super) const RING_SLOTS: &str = "128";
    pub(super) const SPOOL_SIZE: &str = "8MiB";
    pub(super) const SPOOL_MEMORY: &str = "1MiB";
}
