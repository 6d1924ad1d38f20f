//! Decides when this broker asks its cluster to take its shards, and when it wants them back.
//!
//! ```text
//!  Ample ◄── free space ──► Tight ── refuses for 20 s ──► Full ── stores, with room, for a minute ──► Ample
//! ```
//!
//! Logs need more free space than samples. Their floor counts from the first refused line on, so a cluster without logs
//! is judged by that of samples alone.

use strobe_broker_logs::settings::FREE_MIN_FACTOR;
use strobe_cluster::StorageRoom;

/// The history from which a broker's room follows.
#[derive(Debug, Default)]
pub(super) struct RoomWatch {
    /// Time in which writes were refused. It runs out slowly, so a disk that hovers at its limit adds up too.
    refused_ms: u64,
    is_full: bool,
    needs_room_for_logs: bool,
    /// For how long it has been storing with room to spare.
    healthy_ms: u64,
    /// How often it has become full since it was last healthy for long. A failing disk looks healthy while it is idle.
    relapses: u32,
}

/// One look at the disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct DiskObservation {
    pub(super) elapsed_ms: u64,
    pub(super) is_storing: bool,
    pub(super) has_refused_logs: bool,
    pub(super) free_bytes: u64,
    pub(super) free_bytes_min: u64,
}

impl RoomWatch {
    pub(super) fn observe(&mut self, disk: DiskObservation) -> StorageRoom {
        self.needs_room_for_logs |= disk.has_refused_logs;
        let factor = if self.needs_room_for_logs { FREE_MIN_FACTOR } else { 1 };
        let floor_bytes = disk.free_bytes_min.saturating_mul(factor);

        // Senders pause between their attempts, and the next line would be refused all the same.
        let refuses_logs =
            disk.has_refused_logs || self.needs_room_for_logs && disk.free_bytes <= floor_bytes;
        let is_storing = disk.is_storing && !refuses_logs;

        let margin_bytes = (floor_bytes / 2).min(MARGIN_BYTES_MAX);
        let is_healthy = is_storing && disk.free_bytes >= floor_bytes.saturating_add(margin_bytes);
        self.healthy_ms = if is_healthy { self.healthy_ms + disk.elapsed_ms } else { 0 };
        self.refused_ms = match is_storing {
            true => self.refused_ms.saturating_sub(disk.elapsed_ms / FORGIVING_SLOWDOWN),
            false => self.refused_ms + disk.elapsed_ms,
        };

        if self.is_full && self.healthy_ms >= RECOVERY_MS << self.relapses.min(RELAPSES_MAX) {
            (self.is_full, self.refused_ms) = (false, 0);
            self.relapses += 1;
        }
        self.is_full |= self.refused_ms >= REFUSAL_MS_MAX;
        if self.healthy_ms >= FORGETTING_MS {
            (self.relapses, self.needs_room_for_logs) = (0, false);
        }

        match (self.is_full, is_healthy) {
            (true, _) => StorageRoom::Full,
            (false, false) => StorageRoom::Tight,
            (false, true) => StorageRoom::Ample,
        }
    }
}

/// Retention frees space within seconds, if it can.
const REFUSAL_MS_MAX: u64 = 20_000;
const FORGIVING_SLOWDOWN: u64 = 10;
const RECOVERY_MS: u64 = 60_000;
const RELAPSES_MAX: u32 = 4;
const FORGETTING_MS: u64 = 3_600_000;
const MARGIN_BYTES_MAX: u64 = 2 << 30;

#[cfg(test)]
mod tests {
    use super::StorageRoom::{Ample, Full, Tight};
    use super::*;

    fn run(watch: &mut RoomWatch, seconds: u64, free_bytes: u64) -> StorageRoom {
        (0..seconds).map(|_| watch.observe(second_with(free_bytes))).last().unwrap()
    }

    fn second_with(free_bytes: u64) -> DiskObservation {
        DiskObservation {
            elapsed_ms: 1000,
            is_storing: free_bytes >= 100,
            has_refused_logs: false,
            free_bytes,
            free_bytes_min: 100,
        }
    }

    #[test]
    fn the_floor_of_logs_counts_once_a_line_was_refused() {
        let watch = &mut RoomWatch::default();
        assert_eq!(run(watch, 900, 160), Ample);
        watch.observe(DiskObservation { has_refused_logs: true, ..second_with(160) });
        for (seconds, free_bytes, wanted) in
            [(18, 160, Tight), (1, 160, Full), (900, 299, Full), (59, 300, Full), (1, 300, Ample)]
        {
            assert_eq!(run(watch, seconds, free_bytes), wanted);
        }
    }

    #[test]
    fn a_broker_is_full_after_a_lasting_refusal_until_it_is_well_above_its_floor() {
        let watch = &mut RoomWatch::default();
        for (seconds, free_bytes, wanted) in
            [(9, 150, Ample), (19, 99, Tight), (1, 99, Full), (900, 149, Full), (59, 150, Full)]
        {
            assert_eq!(run(watch, seconds, free_bytes), wanted);
        }
        assert_eq!(run(watch, 1, 150), Ample);
    }

    #[test]
    fn a_disk_that_hovers_is_full_and_rare_refusals_are_not() {
        for (storing_s, wanted) in [(5, Full), (600, Tight)] {
            let watch = &mut RoomWatch::default();
            for _ in 0..10 {
                run(watch, 5, 99);
                run(watch, storing_s, 101);
            }
            assert_eq!(run(watch, 1, 101), wanted);
        }
    }

    #[test]
    fn each_relapse_doubles_the_wait() {
        let watch = &mut RoomWatch::default();
        for wait_s in [60, 120, 240] {
            run(watch, 20, 0);
            assert_eq!([run(watch, wait_s - 1, 200), run(watch, 1, 200)], [Full, Ample]);
        }
    }
}
