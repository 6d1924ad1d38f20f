//! Carries out a [plan](super::cap_plan) of the size cap.
//!
//! A file loses its samples only once the next level has them. Until then it counts as removed, and late rows are
//! rolled up ahead of time. So a backfill takes the store over its cap for a while, if the disk has room for that.

use super::cap_plan::{CapPlanner, FileCut, last_boundary_within};
use super::horizon::RetentionHorizon;
use super::level::{HOURS, MINUTES};
use super::retention::{RetentionSweep, is_base_of_late_rows, is_last_record, oldest_sample_ms};
use super::rewrite::room_to_copy_bytes;
use super::spare::are_minutes_wasteful;
use crate::segment::Segment;
use crate::{StoreError, TimeRange};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use strobe_wire::sync::lock;

impl RetentionSweep<'_> {
    /// Removes files, and asks for trims and rollups, until the store is on its way under the cap.
    pub(super) fn apply_size_cap(&mut self) -> Result<(), StoreError> {
        let shared = self.shared;
        shared.awaits_rollups.store(false, Ordering::Relaxed);
        if !self.is_over_cap() {
            return Ok(());
        }

        let mut has_pending = false;
        for cut in self.plan_cuts()? {
            has_pending |= !self.make_cut(&cut)?;
        }
        if has_pending {
            return Ok(());
        }

        // Only the newest samples are left, and they have no rollups yet.
        let mut newest = shared.segments().to_vec();
        newest.sort_by_key(|segment| (segment.step_ms == HOURS.step_ms, segment.last_ms));
        for segment in newest {
            if self.is_over_cap() && !self.is_base(&segment) {
                self.remove_for_cap(&segment)?;
            }
        }
        Ok(())
    }

    fn plan_cuts(&self) -> Result<Vec<FileCut>, StoreError> {
        let (shared, segments) = (self.shared, self.shared.segments());
        let minutes = Vec::from_iter(segments.iter().filter(|it| it.step_ms == MINUTES.step_ms));
        let are_minutes_wasteful = self.limits.may_lack_minutes(shared)
            && !minutes.is_empty()
            && are_minutes_wasteful(&minutes, &segments, shared.horizon());

        // Without room for a copy a file goes whole, so an error must not count as a full disk.
        let room_bytes = room_to_copy_bytes(shared)?;

        // Redis knows blocks by the numbers of their segments.
        let can_rewrite = |segment: &Segment| {
            shared.redis_history.get().is_none()
                && segment.is_rewritable(self.pass.now_ms)
                && room_bytes.is_some_and(|room| segment.bytes <= room)
        };
        let planner = CapPlanner {
            segments: &segments,
            horizon: shared.horizon(),
            bytes_max: self.limits.config.bytes_max,
            now_ms: self.pass.now_ms,
            are_minutes_wasteful,
            can_rewrite: &can_rewrite,
        };
        Ok(planner.plan(self.bytes - self.limits.config.bytes_max))
    }

    /// Returns whether the space is free now.
    fn make_cut(&mut self, cut: &FileCut) -> Result<bool, StoreError> {
        let FileCut { segment, .. } = cut;
        let is_whole = segment.last_ms < cut.before_ms;
        let is_ready = self.pass.rollup_oldest_ms.is_none() && self.is_rolled_up_until(cut);
        let is_needed = is_last_record(segment, &self.shared.segments());
        let may_force = !self.may_wait && !self.is_base(segment);
        if is_whole && (is_ready && !is_needed || may_force) {
            return self.remove_for_cap(segment).map(|()| true);
        }

        let before_ms = cut.before_ms.min(last_boundary_within(segment));
        if !is_ready {
            self.shared.awaits_rollups.store(true, Ordering::Relaxed);
        } else if cut.can_trim && before_ms > segment.first_ms.max(segment.trim_before_ms()) {
            self.trim(segment, before_ms)?;
        }

        // Without a coming rollup or trim, nothing is gained by waiting.
        Ok(!self.may_wait && !segment.awaits_trim())
    }

    /// Returns whether the next level has all that a cut takes, and no rollup will need it again.
    fn is_rolled_up_until(&self, cut: &FileCut) -> bool {
        let segment = &cut.segment;
        if segment.step_ms == HOURS.step_ms || segment.origin != 0 {
            return true;
        }
        let next = if segment.step_ms == 0 { MINUTES } else { HOURS };
        let span = TimeRange::new(segment.first_ms, segment.last_ms.min(cut.before_ms - 1));
        let segments = self.shared.segments();
        span.end_ms <= self.shared.rolled_ms(next)
            && !segment.is_newer_than(next.through(&segments))
            && !is_base_of_late_rows(segment, cut.before_ms, &segments)
    }

    /// Even without room for rollups, such minutes go only after the late rows that build on them.
    fn is_base(&self, segment: &Segment) -> bool {
        is_base_of_late_rows(segment, i64::MAX, &self.shared.segments())
    }

    fn remove_for_cap(&mut self, segment: &Segment) -> Result<(), StoreError> {
        let before = self.shared.horizon();
        self.remove(segment, false)?;
        self.note_cut(segment, segment.last_ms, before);
        Ok(())
    }

    /// Has queries read the next level at once, and leaves the file to [`super::rewrite`].
    fn trim(&mut self, segment: &Arc<Segment>, before_ms: i64) -> Result<(), StoreError> {
        let before = self.shared.horizon();
        let mut horizon = before;
        if segment.step_ms == 0 {
            horizon.raw_ms = horizon.raw_ms.max(before_ms);
        } else if segment.step_ms == MINUTES.step_ms {
            horizon.minutes_ms = horizon.minutes_ms.max(before_ms);
        }
        self.shared.raise_horizon(horizon)?;

        segment.request_trim(before_ms);
        self.note_cut(segment, before_ms - 1, before);
        self.removed += 1;
        self.shared.update_counts(|counts| counts.segments_capped += 1);
        Ok(())
    }

    /// Records that a file has lost its samples up to `last_ms`, unless something else stands in for them.
    fn note_cut(&self, segment: &Segment, last_ms: i64, before: RetentionHorizon) {
        if self.shared.redis_history.get().is_some() {
            return;
        }
        let span = TimeRange::new(oldest_sample_ms(segment), last_ms);
        let RetentionHorizon { raw_ms, minutes_ms } = self.shared.horizon();
        let mut cuts = lock(&self.shared.size_cuts);
        let mut add = |step_ms: u32, end_ms: i64| {
            let lost = TimeRange::new(span.start_ms, span.end_ms.min(end_ms));
            if !lost.is_empty() {
                cuts.add(step_ms, lost, self.now_ms, self.limits.config.bytes_max);
            }
        };

        // Raw samples stand in for minutes, which are thus lost with whichever of the two goes last.
        if segment.step_ms == HOURS.step_ms {
            add(HOURS.step_ms, i64::MAX);
        } else if segment.step_ms == MINUTES.step_ms {
            add(MINUTES.step_ms, raw_ms.saturating_sub(1));
        } else {
            add(0, i64::MAX);
            if before.raw_ms < before.minutes_ms {
                add(MINUTES.step_ms, minutes_ms.saturating_sub(1));
            }
        }
    }
}
