//! Which file of a control group has which of cAdvisor's metrics, in version 1 and in version 2.

use super::metrics::{
    CACHE, CPU_PERIOD, CPU_QUOTA, CPU_SHARES, CPU_STALLED, CPU_SYSTEM, CPU_USAGE, CPU_USER,
    CPU_WAITING, INACTIVE_FILE, IO_STALLED, IO_WAITING, LIMIT_HITS, MAPPED_FILE, MEMORY_LIMIT,
    MEMORY_PEAK, MEMORY_STALLED, MEMORY_USAGE, MEMORY_WAITING, OOM_KILLS, PERIODS, READ_BYTES,
    READS, RECEIVE_DROPS, RECEIVE_ERRORS, RECEIVED_BYTES, RECEIVED_PACKETS, RESERVATION, RSS,
    SEND_DROPS, SEND_ERRORS, SENT_BYTES, SENT_PACKETS, SWAP, SWAP_LIMIT, ScalarValues, THREADS,
    THREADS_MAX, THROTTLED_PERIODS, THROTTLED_TIME, WRITES, WRITTEN_BYTES,
};
use crate::kernel::text::{lines, next_number, number, words};
use Controller::{Blocks, Cpu, CpuTime, Memory, Pids, Unified};
use FileContent::{Bandwidth, Disks, DisksV1, Limit, Number, Pairs, Pressure, Quota, Weight};
use FilePace::{Always, Seldom, WithQuota};
use std::ffi::CStr;

/// A hierarchy of version 1, or the single one of version 2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Controller {
    CpuTime,
    Cpu,
    Memory,
    Blocks,
    Pids,
    Unified,
}

/// A file of a container's control group.
#[derive(Clone, Copy, Debug)]
pub(super) struct ContainerFile {
    pub(super) controller: Controller,
    pub(super) name: &'static CStr,
    content: FileContent,
    pub(super) pace: FilePace,
}

/// When a file is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FilePace {
    Always,
    /// Only people change it.
    Seldom,
    /// It says nothing about a group without a limit on its CPU time.
    WithQuota,
}

#[derive(Clone, Copy, Debug)]
enum FileContent {
    Number(usize),
    /// As cAdvisor has it, 0 stands for no limit.
    Limit(usize),
    /// Lines of a key and a number: the key, its metric and a factor.
    Pairs(&'static [(&'static [u8], usize, u64)]),
    /// The metrics of the lines `some` and `full`.
    Pressure(usize, usize),
    /// `cpu.cfs_quota_us`, which is -1 without a limit.
    Quota,
    /// `cpu.max`: the quota or `max`, and the period.
    Bandwidth,
    Weight,
    /// `8:0 rbytes=1 wbytes=2 rios=3 wios=4`
    Disks,
    /// `8:0 Read 1` and `8:0 Write 2`, for these two metrics.
    DisksV1(usize, usize),
}

/// Takes the name of a disk or an interface, a metric and its value.
pub(super) type PutSample<'a> = &'a mut dyn FnMut(&[u8], usize, u64);

impl ContainerFile {
    /// Sets the metrics that the file has. Those of a disk go to `put`, under the disk's number.
    pub(super) fn parse(&self, bytes: &[u8], values: &mut ScalarValues, put: PutSample<'_>) {
        let mut set = |metric: usize, value: Option<u64>| {
            if let Some(place) = values.get_mut(metric) {
                *place = value;
            }
        };
        let only = || number(bytes.trim_ascii());
        match self.content {
            Number(metric) => set(metric, only()),
            Limit(metric) => set(metric, only().filter(|limit| *limit < UNLIMITED).or(Some(0))),
            Quota => set(CPU_QUOTA, only()),
            Weight => set(CPU_SHARES, only().and_then(shares_of_weight)),
            Bandwidth => {
                let mut words = words(bytes.trim_ascii());
                set(CPU_QUOTA, next_number(&mut words));
                set(CPU_PERIOD, next_number(&mut words));
            }
            Pairs(keys) => {
                let found = lines(bytes).filter_map(|line| {
                    let mut words = words(line);
                    let key = words.next()?;
                    let (_, metric, factor) = keys.iter().find(|(known, ..)| *known == key)?;
                    Some((*metric, next_number(&mut words)?.checked_mul(*factor)))
                });
                found.take(keys.len()).for_each(|(metric, value)| set(metric, value));
            }
            Pressure(some, full) => {
                for line in lines(bytes) {
                    let total = words(line).last().and_then(|word| word.strip_prefix(b"total="));
                    let total_ns =
                        total.and_then(number).and_then(|us| us.checked_mul(MICROSECOND_NS));
                    set(if line.starts_with(b"some ") { some } else { full }, total_ns);
                }
            }
            Disks => parse_disks(bytes, put),
            DisksV1(reads, writes) => {
                for mut words in lines(bytes).map(words) {
                    match (words.next(), words.next(), next_number(&mut words)) {
                        (Some(disk), Some(b"Read"), Some(value)) => put(disk, reads, value),
                        (Some(disk), Some(b"Write"), Some(value)) => put(disk, writes, value),
                        _ => {}
                    }
                }
            }
        }
    }
}

fn parse_disks(bytes: &[u8], put: PutSample<'_>) {
    const KEYS: [(&[u8], usize); 4] = [
        (b"rbytes=", READ_BYTES),
        (b"wbytes=", WRITTEN_BYTES),
        (b"rios=", READS),
        (b"wios=", WRITES),
    ];
    for line in lines(bytes) {
        // Some kernels write a disk without statistics and the next one on the same line.
        let Some(disk) = words(line).take_while(|word| word.contains(&b':')).last() else {
            continue;
        };
        for (key, metric) in KEYS {
            if let Some(value) = words(line).find_map(|word| number(word.strip_prefix(key)?)) {
                put(disk, metric, value);
            }
        }
    }
}

/// Parses /proc/PID/net/dev, without the interfaces that cAdvisor leaves out.
pub(super) fn parse_interfaces(bytes: &[u8], put: PutSample<'_>) {
    const RECEIVED: [usize; 4] = [RECEIVED_BYTES, RECEIVED_PACKETS, RECEIVE_ERRORS, RECEIVE_DROPS];
    const SENT: [usize; 4] = [SENT_BYTES, SENT_PACKETS, SEND_ERRORS, SEND_DROPS];
    const FIELDS_EACH_WAY: usize = 8;
    const IGNORED: [&[u8]; 4] = [b"lo", b"veth", b"docker", b"nerdctl"];

    for line in lines(bytes) {
        let mut halves = line.rsplitn(2, |byte| *byte == b':');
        let (Some(fields), Some(name)) = (halves.next(), halves.next().map(<[u8]>::trim_ascii))
        else {
            continue;
        };
        let starts_with = |start: &&[u8]| {
            name.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start))
        };
        if IGNORED.iter().any(starts_with) {
            continue;
        }

        let received = RECEIVED.into_iter().zip(words(fields));
        for (metric, field) in
            received.chain(SENT.into_iter().zip(words(fields).skip(FIELDS_EACH_WAY)))
        {
            if let Some(value) = number(field) {
                put(name, metric, value);
            }
        }
    }
}

/// Maps the weights 1 to 10,000 onto the shares 2 to 262,144, as cAdvisor does.
fn shares_of_weight(weight: u64) -> Option<u64> {
    Some(2 + weight.checked_sub(1)?.checked_mul(262_142)? / 9_999)
}

const fn file(
    controller: Controller,
    name: &'static CStr,
    content: FileContent,
    pace: FilePace,
) -> ContainerFile {
    ContainerFile { controller, name, content, pace }
}

/// The quota comes before the file that is read only with one.
pub(super) const VERSION_1: &[ContainerFile] = &[
    file(CpuTime, c"cpuacct.usage", Number(CPU_USAGE), Always),
    file(CpuTime, c"cpuacct.stat", Pairs(TICKS), Always),
    file(Cpu, c"cpu.cfs_period_us", Number(CPU_PERIOD), Seldom),
    file(Cpu, c"cpu.cfs_quota_us", Quota, Seldom),
    file(Cpu, c"cpu.shares", Number(CPU_SHARES), Seldom),
    file(Cpu, c"cpu.stat", Pairs(THROTTLING), WithQuota),
    file(Memory, c"memory.usage_in_bytes", Number(MEMORY_USAGE), Always),
    file(Memory, c"memory.stat", Pairs(MEMORY_V1), Always),
    file(Memory, c"memory.max_usage_in_bytes", Number(MEMORY_PEAK), Always),
    file(Memory, c"memory.failcnt", Number(LIMIT_HITS), Always),
    file(Memory, c"memory.oom_control", Pairs(OOM), Always),
    file(Memory, c"memory.limit_in_bytes", Limit(MEMORY_LIMIT), Seldom),
    file(Memory, c"memory.memsw.limit_in_bytes", Limit(SWAP_LIMIT), Seldom),
    file(Memory, c"memory.soft_limit_in_bytes", Limit(RESERVATION), Seldom),
    file(
        Blocks,
        c"blkio.throttle.io_service_bytes_recursive",
        DisksV1(READ_BYTES, WRITTEN_BYTES),
        Always,
    ),
    file(Blocks, c"blkio.throttle.io_serviced_recursive", DisksV1(READS, WRITES), Always),
    file(Pids, c"pids.current", Number(THREADS), Always),
    file(Pids, c"pids.max", Limit(THREADS_MAX), Seldom),
    file(Unified, c"cpu.pressure", Pressure(CPU_WAITING, CPU_STALLED), Always),
    file(Unified, c"memory.pressure", Pressure(MEMORY_WAITING, MEMORY_STALLED), Always),
    file(Unified, c"io.pressure", Pressure(IO_WAITING, IO_STALLED), Always),
];
pub(super) const VERSION_2: &[ContainerFile] = &[
    file(Unified, c"cpu.stat", Pairs(CPU), Always),
    file(Unified, c"cpu.max", Bandwidth, Seldom),
    file(Unified, c"cpu.weight", Weight, Seldom),
    file(Unified, c"memory.current", Number(MEMORY_USAGE), Always),
    file(Unified, c"memory.stat", Pairs(MEMORY), Always),
    file(Unified, c"memory.swap.current", Number(SWAP), Always),
    file(Unified, c"memory.peak", Number(MEMORY_PEAK), Always),
    file(Unified, c"memory.events", Pairs(OOM), Always),
    file(Unified, c"memory.max", Limit(MEMORY_LIMIT), Seldom),
    file(Unified, c"memory.swap.max", Limit(SWAP_LIMIT), Seldom),
    file(Unified, c"memory.min", Limit(RESERVATION), Seldom),
    file(Unified, c"io.stat", Disks, Always),
    file(Unified, c"pids.current", Number(THREADS), Always),
    file(Unified, c"pids.max", Limit(THREADS_MAX), Seldom),
    file(Unified, c"cpu.pressure", Pressure(CPU_WAITING, CPU_STALLED), Always),
    file(Unified, c"memory.pressure", Pressure(MEMORY_WAITING, MEMORY_STALLED), Always),
    file(Unified, c"io.pressure", Pressure(IO_WAITING, IO_STALLED), Always),
];

const CPU: &[(&[u8], usize, u64)] = &[
    (b"usage_usec", CPU_USAGE, MICROSECOND_NS),
    (b"user_usec", CPU_USER, MICROSECOND_NS),
    (b"system_usec", CPU_SYSTEM, MICROSECOND_NS),
    (b"nr_periods", PERIODS, 1),
    (b"nr_throttled", THROTTLED_PERIODS, 1),
    (b"throttled_usec", THROTTLED_TIME, MICROSECOND_NS),
];
const TICKS: &[(&[u8], usize, u64)] =
    &[(b"user", CPU_USER, TICK_NS), (b"system", CPU_SYSTEM, TICK_NS)];
const THROTTLING: &[(&[u8], usize, u64)] = &[
    (b"nr_periods", PERIODS, 1),
    (b"nr_throttled", THROTTLED_PERIODS, 1),
    (b"throttled_time", THROTTLED_TIME, 1),
];
const MEMORY: &[(&[u8], usize, u64)] = &[
    (b"anon", RSS, 1),
    (b"file", CACHE, 1),
    (b"file_mapped", MAPPED_FILE, 1),
    (b"inactive_file", INACTIVE_FILE, 1),
];
const MEMORY_V1: &[(&[u8], usize, u64)] = &[
    (b"total_cache", CACHE, 1),
    (b"total_rss", RSS, 1),
    (b"total_mapped_file", MAPPED_FILE, 1),
    (b"total_swap", SWAP, 1),
    (b"total_inactive_file", INACTIVE_FILE, 1),
];
const OOM: &[(&[u8], usize, u64)] = &[(b"oom_kill", OOM_KILLS, 1)];
const MICROSECOND_NS: u64 = 1000;
/// USER_HZ is 100.
pub(super) const TICK_NS: u64 = 10_000_000;
/// Version 1 says "no limit" with a number near this.
const UNLIMITED: u64 = 1 << 62;
