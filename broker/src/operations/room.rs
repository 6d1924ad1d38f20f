//! Decides when this broker asks its cluster to take its shards, and when it wants them back.
//!
//! ```text
//!  Ample ◄── free space ──► Tight ── refuses for 20 s ──► Full ── stores, with room, for a minute ──► Ample
//! ```

use strobe_cluster::StorageRoom;

/// The history from which a broker's room follows.
#[derive(Debug, Default)]
pub(super) struct RoomWatch {
    /// Time in which writes were refused. It runs out slowly, so a disk that hovers at its limit adds up too.
    refused_ms: u64,
    is_full: bool,
    /// For how long it has been storing with room to spare.
    sound_ms: u64,
    /// How often it has become full since it was last sound for long. A failing disk looks sound while it is idle.
    relapses: u32,
}

/// One look at the disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct DiskObservation {
    pub(super) elapsed_ms: u64,
    pub(super) is_storing: bool,
    pub(super) free_bytes: u64,
    pub(super) free_bytes_min: u64,
}

impl RoomWatch {
    pub(super) fn observe(&mut self, disk: DiskObservation) -> StorageRoom {
        let margin_bytes = (disk.free_bytes_min / 2).min(MARGIN_BYTES_MAX);
        let has_room = disk.free_bytes >= disk.free_bytes_min.saturating_add(margin_bytes);
        let is_sound = disk.is_storing && has_room;
        self.sound_ms = if is_sound { self.sound_ms + disk.elapsed_ms } else { 0 };
        self.refused_ms = match disk.is_storing {
            true => self.refused_ms.saturating_sub(disk.elapsed_ms / FORGIVING_SLOWDOWN),
            false => self.refused_ms + disk.elapsed_ms,
        };

        if self.is_full && self.sound_ms >= RECOVERY_MS << self.relapses.min(RELAPSES_MAX) {
            (self.is_full, self.refused_ms) = (false, 0);
            self.relapses += 1;
        }
        self.is_full |= self.refused_ms >= REFUSAL_MS_MAX;
        if self.sound_ms >= FORGETTING_MS {
            self.relapses = 0;
        }

        match (self.is_full, is_sound) {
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
        let is_storing = free_bytes >= 100;
        let disk =
            DiskObservation { elapsed_ms: 1000, is_storing, free_bytes, free_bytes_min: 100 };
        (0..seconds).map(|_| watch.observe(disk)).last().unwrap()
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
