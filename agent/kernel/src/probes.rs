//! Loads and attaches the programs of `probes/`, and knows the layout of their maps.
//!
//! Nothing is pinned, so the kernel removes it all when this process ends, however it does.

use crate::error::{KernelError, failed_to};
use crate::system::WordMap;
use aya::maps::{Array, Map, MapData, PerCpuArray};
use aya::programs::BtfTracePoint;
use aya::programs::tp_btf::BtfTracePointLink;
use aya::{Btf, Ebpf, EbpfLoader, Endianness};
use std::os::fd::{AsFd, AsRawFd};
use std::{fs, io};

/// The loaded programs and their maps.
pub(crate) struct Probes {
    programs: Ebpf,
    /// Dropping a link detaches its program.
    links: Vec<BtfTracePointLink>,
    epoch: u64,
    flush_sequence_flag: u64,
    /// False before Linux 6.6; see `throttled_ns` in the probes.
    pub(crate) has_exact_throttling: bool,
    settings: Array<MapData, [u64; 2]>,
    totals: PerCpuArray<MapData, [u64; TOTALS_WORDS]>,
    pub(crate) cgroups: WordMap<1, CGROUP_WORDS>,
    pub(crate) new_paths: WordMap<1, 64>,
    pub(crate) pairs: WordMap<2, 1>,
    pub(crate) disks: WordMap<DISK_KEY_WORDS, HISTOGRAM_WORDS>,
}

/// The sum of `struct cpu_totals` over all CPUs.
#[derive(Debug)]
pub(crate) struct HostTotals {
    pub(crate) waits: [u64; HISTOGRAM_WORDS],
    pub(crate) overflows: [u64; OVERFLOWS],
    pub(crate) cost_ns: u64,
}

impl Probes {
    pub(crate) fn load() -> Result<Self, KernelError> {
        check_capabilities()?;
        let cpus = aya::util::nr_cpus().map_err(|(_, why)| failed_to("count the CPUs")(why))?;

        // A new loader parses the BTF for itself. Dropping that first halves the peak of memory.
        let mut loader = EbpfLoader::new();
        loader.btf(None);
        let bytes =
            fs::read("/sys/kernel/btf/vmlinux").map_err(|why| KernelError::Btf(why.to_string()))?;
        let btf = Btf::parse(&bytes, Endianness::default())
            .map_err(|why| KernelError::Btf(why.to_string()))?;

        // Linux 6.11 renumbered the flags when it gave them an enum. Distributions backport that, so the version cannot tell.
        let has_enum = memchr::memmem::find(&bytes, b"__RQF_FLUSH_SEQ").is_some();
        let has_exact_throttling = memchr::memmem::find(&bytes, b"throttled_clock_self").is_some();
        drop(bytes);

        loader
            .btf(Some(&btf))
            .map_max_entries("histories", u32::try_from(cpus).unwrap_or(u32::MAX));
        let object = aya::include_bytes_aligned!(concat!(env!("OUT_DIR"), "/probes.o"));
        let mut programs = loader.load(object).map_err(KernelError::of_loader)?;
        for (tracepoint, program) in programs.programs_mut() {
            let program = <&mut BtfTracePoint>::try_from(program);
            program
                .and_then(|program| program.load(tracepoint, &btf))
                .map_err(KernelError::of_loader)?;
        }

        let mut map =
            |name: &str| -> Map { programs.take_map(name).expect("the probes define it") };
        Ok(Self {
            links: Vec::new(),
            epoch: 0,
            has_exact_throttling,
            flush_sequence_flag: if has_enum { 1 << 1 } else { 1 << 4 },
            settings: map("settings").try_into().map_err(KernelError::of_loader)?,
            totals: map("totals").try_into().map_err(KernelError::of_loader)?,
            cgroups: WordMap::new(map("cgroups")).map_err(KernelError::of_loader)?,
            new_paths: WordMap::new(map("new_paths")).map_err(KernelError::of_loader)?,
            pairs: WordMap::new(map("pairs")).map_err(KernelError::of_loader)?,
            disks: WordMap::new(map("disks")).map_err(KernelError::of_loader)?,
            programs,
        })
    }

    pub(crate) fn attach(&mut self) -> Result<(), KernelError> {
        for (_, program) in self.programs.programs_mut() {
            let program =
                <&mut BtfTracePoint>::try_from(program).map_err(KernelError::of_loader)?;
            let link = program.attach().and_then(|link| program.take_link(link));
            self.links.push(link.map_err(KernelError::of_loader)?);
        }
        self.epoch += 1;
        self.set_epoch(self.epoch)
    }

    pub(crate) fn detach(&mut self) -> Result<(), KernelError> {
        self.set_epoch(0)?;
        self.links.clear();
        Ok(())
    }

    pub(crate) fn is_attached(&self) -> bool {
        !self.links.is_empty()
    }

    pub(crate) fn totals(&self) -> io::Result<HostTotals> {
        let cpus = self.totals.get(&0, 0).map_err(io::Error::other)?;
        let sum = |word: usize| cpus.iter().fold(0_u64, |sum, cpu| sum.wrapping_add(cpu[word]));
        Ok(HostTotals {
            waits: std::array::from_fn(sum),
            overflows: std::array::from_fn(|index| sum(HISTOGRAM_WORDS + index)),
            cost_ns: sum(HISTOGRAM_WORDS + OVERFLOWS),
        })
    }

    /// Counts the requests that the kernel skipped, because they completed in an interrupt of the disks' probe.
    /// The scheduler's probes run with interrupts off.
    pub(crate) fn recursion_misses(&self) -> Option<u64> {
        let descriptor = self.programs.program("block_rq_complete")?.fd().ok()?.as_fd().as_raw_fd();
        let info = fs::read_to_string(format!("/proc/self/fdinfo/{descriptor}")).ok()?;
        field(&info, "recursion_misses:")?.parse().ok()
    }

    fn set_epoch(&mut self, epoch: u64) -> Result<(), KernelError> {
        self.settings.set(0, [epoch, self.flush_sequence_flag], 0).map_err(KernelError::of_loader)
    }
}

fn check_capabilities() -> Result<(), KernelError> {
    let status =
        fs::read_to_string("/proc/self/status").map_err(failed_to("read /proc/self/status"))?;
    let held =
        field(&status, "CapEff:").and_then(|mask| u64::from_str_radix(mask, 16).ok()).unwrap_or(0);

    // CAP_SYS_ADMIN includes both.
    let needed = [("CAP_BPF", CAP_BPF), ("CAP_PERFMON", CAP_PERFMON)].into_iter();
    let missing: Vec<_> =
        needed.filter(|(_, bit)| held & (bit | CAP_SYS_ADMIN) == 0).map(|(name, _)| name).collect();
    if missing.is_empty() { Ok(()) } else { Err(KernelError::Capabilities(missing.join(" and "))) }
}

fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

/// The size of `struct histogram`.
pub(crate) const HISTOGRAM_WORDS: usize = 26;
/// The size of `struct cgroup_counters`.
pub(crate) const CGROUP_WORDS: usize = 16;
/// The size of `struct disk_key`.
pub(crate) const DISK_KEY_WORDS: usize = 5;
const OVERFLOWS: usize = 5;
const TOTALS_WORDS: usize = HISTOGRAM_WORDS + OVERFLOWS + 3;
const CAP_SYS_ADMIN: u64 = 1 << 21;
const CAP_PERFMON: u64 = 1 << 38;
const CAP_BPF: u64 = 1 << 39;
