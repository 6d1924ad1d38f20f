//! What a file itself tells of when its lines were written, and in which zone.

use super::generation::{Generation, GenerationKey, UNKNOWN_END};
use super::state::{TailClock, TailState};
use std::io;
use strobe_log_pipeline::{PipelineConfig, ReadTimes, TimeHints, UnwatchedWrites, WriterZone};

impl Generation {
    /// Returns the times for the next bytes.
    pub(super) fn advance_times(&mut self, now: TailClock) -> ReadTimes {
        let run = &mut self.run;
        let is_live =
            run.behind_since_ms.is_none_or(|since_ms| now.monotonic_ms < since_ms + LIVE_MS)
                && now.wall_ns.saturating_sub(self.stamp.modified_ns) < LIVE_NS;

        // Lines without a timestamp must not go back in time, also when they are in the next generation.
        let modified_ns = self.stamp.modified_ns.max(run.written_ns);
        run.written_ns = if is_live { now.wall_ns } else { modified_ns.min(now.wall_ns) };
        ReadTimes { now_ns: now.wall_ns, modified_ns, is_live }
    }

    pub(super) fn time_hints(&self, now: TailClock) -> TimeHints {
        let since_ns = self.run.unread_since_ns;
        let is_unwatched = now.wall_ns.saturating_sub(since_ns) >= LIVE_NS;
        let end_offset = if self.end == UNKNOWN_END { self.run.inflated_end } else { self.end };
        let unwatched = is_unwatched.then_some(UnwatchedWrites { since_ns, end_offset });
        TimeHints {
            zone_offset_s: self.run.zone_offset_s,
            unwatched,
            appended_bytes: self.run.appended_from.map(|from| self.end.saturating_sub(from)),
        }
    }
}

impl TailState {
    /// Compares the last timestamp of a file that has grown with its modification time. `piece` is at `offset`.
    pub(super) fn detect_zone(
        &mut self,
        key: GenerationKey,
        config: &PipelineConfig,
        offset: u64,
        piece: &[u8],
    ) -> io::Result<()> {
        let Generation { end, stamp, .. } = self.table[key];
        if std::mem::replace(&mut self.table[key].run.zone_checked_end, end) == end {
            return Ok(());
        }
        let last = match offset + piece.len() as u64 == end {
            true => piece,
            false => &self.open(key)?.read(end.saturating_sub(END_BYTES as u64), END_BYTES)?,
        };

        // A new file may be a copy, made just an hour after its last line. Then its first lines are older still, and
        // only UTC is likely enough to be believed.
        let Some(zone) = WriterZone::of_file_end(config, last, stamp.modified_ns) else {
            return Ok(());
        };
        let first = || {
            piece
                .split(|&byte| byte == b'\n')
                .find_map(|line| WriterZone::of_file_end(config, line, stamp.modified_ns))
        };
        let is_written_here =
            || offset > 0 || stamp.modified_ns > self.started_ns && first() == Some(zone);
        let generation = &mut self.table[key];
        match generation.run.zone_evidence.confirm(zone, stamp.modified_ns) {
            Some(offset_s) if offset_s == 0 || is_written_here() => {
                let before = generation.run.zone_offset_s.replace(offset_s);
                if before.is_none() {
                    let sign = if offset_s < 0 { '-' } else { '+' };
                    let zone = format!(
                        "{sign}{:02}:{:02}",
                        offset_s.abs() / 3600,
                        offset_s.abs() / 60 % 60
                    );
                    let path = generation.place.path.display();
                    log::info!(
                        "log file {path} has timestamps in UTC{zone}, judging by its newest; `timezone` overrides this"
                    );
                }
            }
            None if zone == WriterZone::Host
                && generation.time_hints(self.now).unwatched.is_some() =>
            {
                generation.run.zone_offset_s = None;
            }
            _ => {}
        }
        Ok(())
    }
}

/// Bytes count as new for this long after they were written.
const LIVE_MS: u64 = 2000;
const LIVE_NS: i64 = 2_000_000_000;
const END_BYTES: usize = 4096;
