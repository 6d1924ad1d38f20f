//! What starts a burst: the reasons, the trigger that any thread can fire, and the limit on their rate.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

/// Why a burst was sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum BurstReason {
    /// A broker asked.
    Request,
    /// SIGUSR2.
    Signal,
    /// Many columns were anomalous at once.
    Anomaly,
    /// The kernel killed a process for want of memory.
    OutOfMemory,
    /// Tasks waited for a CPU.
    CpuPressure,
    /// Tasks waited for a disk.
    IoPressure,
    /// Tasks waited for memory.
    MemoryPressure,
}

/// Lets any thread ask the recorder's thread for a burst.
#[derive(Clone, Debug, Default)]
pub(crate) struct BurstTrigger(Arc<AtomicU32>);

/// Limits the rate of automatic bursts.
#[derive(Debug, Default)]
pub(super) struct TriggerPolicy {
    /// When each reason began a burst last.
    last_ns: [Option<u64>; BurstReason::ALL.len()],
}

impl BurstReason {
    /// Every reason, in the order of declaration.
    pub(crate) const ALL: [Self; 7] = [
        Self::Request,
        Self::Signal,
        Self::Anomaly,
        Self::OutOfMemory,
        Self::CpuPressure,
        Self::IoPressure,
        Self::MemoryPressure,
    ];

    /// Returns the reason as a label value.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Signal => "signal",
            Self::Anomaly => "anomaly",
            Self::OutOfMemory => "out_of_memory",
            Self::CpuPressure => "cpu_pressure",
            Self::IoPressure => "io_pressure",
            Self::MemoryPressure => "memory_pressure",
        }
    }

    pub(super) fn bit(self) -> u32 {
        1 << self as u8
    }
}

impl BurstTrigger {
    /// Asks for a burst. The recorder notices it with its next sample.
    pub(crate) fn fire(&self, reason: BurstReason) {
        // `Relaxed` is enough, because the bit publishes no other data.
        self.0.fetch_or(reason.bit(), Relaxed);
    }

    pub(super) fn take_fired(&self) -> u32 {
        // Usually nothing has fired, and a load is cheaper than a swap.
        if self.0.load(Relaxed) == 0 { 0 } else { self.0.swap(0, Relaxed) }
    }
}

impl TriggerPolicy {
    pub(super) fn admit(&mut self, reason: BurstReason, now_ns: u64) -> bool {
        let always = matches!(reason, BurstReason::Request | BurstReason::Signal);
        let Some(last_ns) = self.last_ns.get_mut(usize::from(reason as u8)) else { return false };
        if !always && last_ns.is_some_and(|last_ns| now_ns < last_ns.saturating_add(COOL_NS)) {
            return false;
        }
        *last_ns = Some(now_ns);
        true
    }
}

/// The least time between two automatic bursts for the same reason.
const COOL_NS: u64 = 300_000_000_000;
