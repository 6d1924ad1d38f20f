//! What happens to the simulated servers in a week: ordinary work, and the faults that are planted on top.

use super::server::ServerMinute;

/// Something that happens to a server. Times are in minutes since Monday 0:00.
pub(super) struct ServerEvent {
    /// `*` is every server.
    pub(super) server: &'static str,
    pub(super) start: u32,
    pub(super) length: u32,
    /// How often it comes again.
    pub(super) period: u32,
    /// Changes a minute, given how much of the event has passed, from 0 to 1.
    pub(super) effect: fn(&mut ServerMinute, f64),
}

/// An event that has to raise exactly one alert.
pub(super) struct PlantedFault {
    pub(super) what: &'static str,
    pub(super) alert: &'static str,
    pub(super) event: ServerEvent,
}

pub(super) const SERVERS: [&str; 5] = ["web", "db", "build", "storage", "containers"];
pub(super) const DAY: u32 = 24 * HOUR;
pub(super) const WEEK: u32 = 7 * DAY;
const HOUR: u32 = 60;

pub(super) fn ordinary_work() -> Vec<ServerEvent> {
    let every = |period, server, start, length, effect: fn(&mut ServerMinute, f64)| ServerEvent {
        server,
        start,
        length,
        period,
        effect,
    };
    vec![
        // A database keeps nearly all memory as its cache. An archive is nearly full, and grows slowly.
        every(WEEK, "db", 0, WEEK, |it, _| it.memory_available /= 8.0),
        every(WEEK, "storage", 0, WEEK, |it, done| it.space_free = 0.07 - 0.02 * done),
        // The nightly dump fills the disk to 92 % and pushes idle pages out. It is uploaded, then deleted.
        every(DAY, "db", 2 * HOUR, 90, |it, done| {
            (it.space_free, it.disk_busy, it.disk_requests) = (0.5 - 0.42 * done, 1.0, 900.0);
            (it.swap_out, it.swap_in, it.memory_stalled) = (800.0, 20.0, 0.08);
        }),
        every(DAY, "db", 2 * HOUR + 90, HOUR, |it, _| {
            (it.space_free, it.packets, it.packet_errors) = (0.08, 80_000.0, 3.0);
        }),
        // Builds take all CPUs and scratch space. Linking takes the memory, and swaps for a few minutes.
        every(97, "build", 0, 35, |it, done| {
            (it.cpu_busy, it.space_free) = (1.0, 0.3 - 0.24 * done);
        }),
        every(97, "build", 30, 5, |it, _| {
            (it.memory_available, it.memory_stalled, it.swap_in, it.swap_out) =
                (0.04, 0.12, 2e3, 3e3);
        }),
        // A scrub, and fstrim.
        every(WEEK, "storage", 6 * DAY, 9 * HOUR, |it, _| {
            (it.disk_busy, it.disk_requests) = (1.0, 150.0);
        }),
        every(WEEK, "*", 20, 12, |it, _| {
            (it.disk_busy, it.disk_requests, it.disk_discards) = (1.0, 0.2, 40.0);
        }),
        // Updates open /boot and restart a service. One of them ends in a reboot, with a wrong clock at first.
        every(DAY, "*", 6 * HOUR, 8, |it, _| (it.boot_read_only, it.cpu_busy) = (0.0, 0.95)),
        every(DAY, "*", 6 * HOUR + 5, 3, |it, _| it.plugin_status = 2.0),
        every(WEEK, "*", 2 * DAY + 6 * HOUR + 8, 2, |it, _| it.is_down = true),
        every(WEEK, "*", 2 * DAY + 6 * HOUR + 10, 3, |it, _| it.clock_ahead_s = -3_600.0),
        // A container is killed at its own limit, on a host that swaps to compressed memory.
        every(5 * HOUR, "containers", HOUR, 4, |it, _| (it.kills, it.memory_stalled) = (1.0, 0.3)),
        every(DAY, "containers", 9 * HOUR, 8 * HOUR, |it, _| {
            (it.swap_in, it.swap_out) = (900.0, 900.0);
        }),
        // The evening's rush.
        every(DAY, "web", 19 * HOUR, 2 * HOUR, |it, _| {
            (it.cpu_busy, it.plugin_status) = (0.97, 1.0);
        }),
    ]
}

pub(super) fn planted_faults() -> Vec<PlantedFault> {
    let fault = |what, alert, server, hour: u32, length, effect: fn(&mut ServerMinute, f64)| {
        let event = ServerEvent { server, start: hour * HOUR, length, period: WEEK, effect };
        PlantedFault { what, alert, event }
    };
    vec![
        fault("the power fails", "HostLost", "web", 10, 3 * HOUR, |it, _| it.is_down = true),
        fault("a service dies", "CheckFailing", "web", 33, 40, |it, _| it.check_down = 1.0),
        fault("a plugin is critical", "CommandFailing", "db", 12, 40, |it, _| {
            it.plugin_status = 2.0;
        }),
        fault(
            "a log would fill the disk in 500 min",
            "DiskFullSoon",
            "web",
            80,
            8 * HOUR,
            |it, done| it.space_free = 0.5 - 0.48 * done,
        ),
        fault("a core dump fills the disk", "DiskFull", "containers", 40, HOUR, |it, _| {
            it.space_free = 0.0;
        }),
        fault("inodes run out", "DiskFull", "build", 60, HOUR, |it, _| it.inodes_free = 0.0),
        fault("ext4 finds an error", "FilesystemReadOnly", "db", 82, 9 * HOUR, |it, _| {
            it.data_read_only = 1.0;
        }),
        fault("the database is killed", "MemoryExhausted", "db", 110, 1, |it, _| it.kills = 1.0),
        fault("a leak stalls everything", "MemoryExhausted", "web", 120, HOUR, |it, _| {
            (it.memory_available, it.memory_stalled) = (0.01, 0.5);
        }),
        fault("the working set exceeds memory", "SwapStorm", "storage", 36, 2 * HOUR, |it, _| {
            (it.swap_in, it.swap_out, it.memory_stalled) = (600.0, 700.0, 0.15);
        }),
        // This one lasts through the reboot, and has to stay one alert.
        fault("a mirror loses a disk", "RaidDegraded", "storage", 50, DAY, |it, _| {
            it.raid_missing = 1.0;
        }),
        fault("a ZFS pool degrades", "RaidDegraded", "db", 130, 5 * HOUR, |it, _| {
            it.pool_degraded = 1.0;
        }),
        fault("a disk hangs in a scrub", "DiskFailing", "storage", 146, HOUR, |it, _| {
            it.disk_requests = 0.1;
        }),
        fault("SMART reports failure", "DiskFailing", "build", 100, DAY, |it, _| {
            it.smart_failed = 1.0;
        }),
        fault(
            "a cable damages 3 % of packets",
            "LinkErrors",
            "containers",
            105,
            5 * HOUR,
            |it, _| it.packet_errors = 0.03 * it.packets,
        ),
        fault("a clock jumps by 5 min", "ClockOff", "build", 140, 2 * HOUR, |it, _| {
            it.clock_ahead_s = 300.0;
        }),
    ]
}

impl ServerEvent {
    pub(super) fn apply(&self, server: &str, minute: u32, state: &mut ServerMinute) {
        let passed = minute.checked_sub(self.start).map(|since| since % self.period);
        if let Some(passed) =
            passed.filter(|passed| *passed < self.length && ["*", server].contains(&self.server))
        {
            (self.effect)(state, f64::from(passed) / f64::from(self.length));
        }
    }
}
