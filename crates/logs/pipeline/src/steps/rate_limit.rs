//! Sliding-window rate limits in which a line competes only with lines that are at least as severe.
//!
//! A line passes if fewer than the limit of such lines passed within the window. So debug lines get what the others
//! leave, and no flood of them can keep an error out.
//!
//! A window is ten slots, the present one included. Its clock follows the lines' own times, so a backlog is limited by
//! the rate at which it was written, not read. While those do not advance, it follows the wall clock.

use super::limits::WINDOWS_MAX;
use super::table::{PipelineSetError, TomlTable, TomlValue};
use std::collections::HashMap;
use strobe_wire::logs::LogLevel;
use strobe_wire::settings::duration_within;

#[derive(Debug)]
pub(super) struct RateLimit {
    lines_max: u32,
    slot_ns: i64,
    /// Each combination of these fields' values has a window of its own.
    pub(super) by: Vec<String>,
}

/// The windows of all rate limits.
#[derive(Debug, Default)]
pub(super) struct WindowTable {
    windows: HashMap<u64, SlidingWindow>,
    swept_ns: i64,
}

/// A line that asks to pass.
#[derive(Clone, Copy, Debug)]
pub(super) struct LimitedLine {
    pub(super) level: LogLevel,
    pub(super) time_ns: i64,
    pub(super) now_ns: i64,
}

#[derive(Debug)]
struct SlidingWindow {
    /// For each priority, the lines of at least that priority that passed. The present slot is the last.
    slots: [[u32; PRIORITIES]; SLOTS],
    clock_ns: i64,
    /// The latest time of a line.
    newest_ns: i64,
    /// How far the wall clock has moved `clock_ns` since then.
    lead_ns: i64,
    used_ns: i64,
    expires_ns: i64,
    /// The lines that were dropped since the last one passed.
    dropped: u64,
}

impl RateLimit {
    pub(super) fn read(
        main: &TomlValue<'_>,
        step: &TomlTable<'_>,
    ) -> Result<Self, PipelineSetError> {
        let window_ms = step.optional("window", |window| {
            duration_within(window.string()?, 100, 86_400_000).map_err(|why| window.error(why))
        })?;
        Ok(Self {
            lines_max: main.count(1_000_000_000)?,
            slot_ns: (window_ms.unwrap_or(1000) * 1_000_000 / SLOTS as u64).cast_signed(),
            by: step.optional("by", TomlValue::field_names)?.unwrap_or_default(),
        })
    }
}

impl WindowTable {
    /// Returns whether `key` has a window or can get one.
    pub(super) fn has_room_for(&mut self, key: u64, now_ns: i64) -> bool {
        let is_full = self.windows.len() >= WINDOWS_MAX;
        let interval_ns = if is_full { FULL_SWEEP_INTERVAL_NS } else { SWEEP_INTERVAL_NS };
        if now_ns.abs_diff(self.swept_ns) >= interval_ns {
            self.windows.retain(|_, window| window.expires_ns > now_ns);
            self.swept_ns = now_ns;
        }
        self.windows.len() < WINDOWS_MAX || self.windows.contains_key(&key)
    }

    /// Returns how many lines were dropped before this one, or `None` if it is dropped itself.
    pub(super) fn admit(&mut self, key: u64, limit: &RateLimit, line: LimitedLine) -> Option<u64> {
        let written_ns = line.time_ns.min(line.now_ns).max(0);
        let window = self.windows.entry(key).or_insert_with(|| SlidingWindow {
            slots: Default::default(),
            clock_ns: written_ns,
            newest_ns: written_ns,
            lead_ns: 0,
            used_ns: line.now_ns,
            expires_ns: 0,
            dropped: 0,
        });

        let waited_ns = line.now_ns.saturating_sub(window.used_ns).max(0);
        let elapsed_ns = window.elapsed_ns(written_ns, waited_ns);
        window.advance(window.clock_ns.saturating_add(elapsed_ns), limit.slot_ns);
        window.used_ns = line.now_ns;
        window.expires_ns =
            line.now_ns.saturating_add(limit.slot_ns * (SLOTS as u64 + 1).cast_signed());

        let priority = priority_of(line.level);
        if window.count_from(priority) >= u64::from(limit.lines_max) {
            window.dropped += 1;
            return None;
        }
        let [.., present] = &mut window.slots;
        present.iter_mut().take(priority + 1).for_each(|count| *count = count.saturating_add(1));
        Some(std::mem::take(&mut window.dropped))
    }
}

impl SlidingWindow {
    /// Returns how far the clock moves for a line that comes `waited_ns` after the last.
    fn elapsed_ns(&mut self, written_ns: i64, waited_ns: i64) -> i64 {
        if written_ns <= self.newest_ns {
            self.lead_ns = self.lead_ns.saturating_add(waited_ns);
            return waited_ns;
        }
        let progress_ns = written_ns - std::mem::replace(&mut self.newest_ns, written_ns);
        (progress_ns - std::mem::take(&mut self.lead_ns)).max(0)
    }

    fn advance(&mut self, clock_ns: i64, slot_ns: i64) {
        let passed = usize::try_from(clock_ns / slot_ns - self.clock_ns / slot_ns).unwrap_or(0);
        let passed = passed.min(self.slots.len());
        self.slots.iter_mut().take(passed).for_each(|slot| *slot = [0; PRIORITIES]);
        self.slots.rotate_left(passed);
        self.clock_ns = clock_ns;
    }

    /// Returns the lines of at least this priority within the window.
    fn count_from(&self, priority: usize) -> u64 {
        self.slots.iter().filter_map(|slot| slot.get(priority)).map(|&count| u64::from(count)).sum()
    }
}

fn priority_of(level: LogLevel) -> usize {
    match level {
        LogLevel::Trace | LogLevel::Debug => 0,
        LogLevel::Unknown | LogLevel::Info => 1,
        LogLevel::Warn => 2,
        LogLevel::Error => 3,
        LogLevel::Critical | LogLevel::Fatal => 4,
    }
}

const SLOTS: usize = 10;
const PRIORITIES: usize = 5;
const SWEEP_INTERVAL_NS: u64 = 600_000_000_000;
const FULL_SWEEP_INTERVAL_NS: u64 = 1_000_000_000;
