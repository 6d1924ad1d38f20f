//! Chooses what the size cap removes: history is thinned from its old end, and from fine to coarse.
//!
//! Each stage takes its oldest data first, and only as much as the earlier stages have left to take:
//!
//! 1. raw samples before the newest day
//! 2. minutes before the newest day
//! 3. hours, down to half of the cap
//! 4. raw samples before the present hour, and then minutes before the present day
//! 5. the other hours
//!
//! Minutes that are hardly smaller than their raw samples go before all of that ([`super::spare`]). Most files go
//! whole. One that has a long time or much of the cap, as after a backfill, is *trimmed*: written again without its
//! older part.

use super::horizon::RetentionHorizon;
use super::level::{HOURS, MINUTES, STEPS_MS, step_end};
use crate::segment::{OpenSegment, Segment};
use std::sync::Arc;

/// The files of a store that is over its cap.
pub(super) struct CapPlanner<'a> {
    pub(super) segments: &'a [Arc<Segment>],
    pub(super) horizon: RetentionHorizon,
    pub(super) bytes_max: u64,
    pub(super) now_ms: i64,
    pub(super) are_minutes_wasteful: bool,
    pub(super) can_rewrite: &'a dyn Fn(&Segment) -> bool,
}

/// A file, and the time before which its samples go.
#[derive(Debug)]
pub(super) struct FileCut {
    pub(super) segment: Arc<Segment>,
    pub(super) before_ms: i64,
    /// An estimate, unless the whole file goes.
    pub(super) bytes: u64,
    pub(super) can_trim: bool,
}

/// The cuts that one level could make, and how many of them are chosen.
struct LevelCuts {
    /// By time. A file's later cut includes its earlier ones, and has only the additional bytes.
    cuts: Vec<FileCut>,
    chosen: usize,
    chosen_bytes: u64,
}

impl CapPlanner<'_> {
    /// Returns one cut for each file that loses samples, finest level first. Together they free `excess_bytes`, unless
    /// the newest samples alone are over the cap.
    pub(super) fn plan(&self, excess_bytes: u64) -> Vec<FileCut> {
        let mut levels = STEPS_MS.map(|step_ms| self.cuts_of(step_ms));
        let [raw, minutes, hours] = [0, 1, 2];

        // No query reads what lies before the horizon, so that goes in any case.
        levels[raw].choose(self.horizon.raw_ms, u64::MAX);
        levels[minutes].choose(self.horizon.minutes_ms, u64::MAX);

        let newest_ms = self.segments.iter().map(|it| it.last_ms).max().unwrap_or(i64::MIN);
        let newest_day_ms = newest_ms.min(self.now_ms).saturating_sub(HOURS.window_ms);
        let sealed_ms = self.now_ms.saturating_sub(ROLLUP_DELAY_MS);
        let [this_hour_ms, today_ms] = [MINUTES, HOURS].map(|it| it.window_start(sealed_ms) + 1);
        if self.are_minutes_wasteful {
            levels[minutes].choose(today_ms, u64::MAX);
        }

        let hour_bytes: u64 = levels[hours].cuts.iter().map(|cut| cut.bytes).sum();
        for (level, until_ms, bytes_max) in [
            (raw, newest_day_ms, u64::MAX),
            (minutes, newest_day_ms, u64::MAX),
            (hours, newest_day_ms, hour_bytes.saturating_sub(self.bytes_max / 2)),
            (raw, this_hour_ms, u64::MAX),
            (minutes, today_ms, u64::MAX),
            (hours, today_ms, u64::MAX),
        ] {
            let freed_bytes = levels.iter().map(|level| level.chosen_bytes).sum();
            levels[level].choose(until_ms, excess_bytes.saturating_sub(freed_bytes).min(bytes_max));
        }
        levels.into_iter().flat_map(LevelCuts::into_chosen).collect()
    }

    fn cuts_of(&self, step_ms: u32) -> LevelCuts {
        let mut cuts = Vec::new();
        for segment in self.segments.iter().filter(|it| it.step_ms == step_ms) {
            let part_ends_ms = self.part_ends_ms(segment);
            let mut counted_bytes = 0;

            // A trim copies the rest of the file, so it has to free a fair share.
            let parts = (1..).zip(part_ends_ms).skip(TRIMMED_PARTS_MIN - 1);
            let shares = parts.map(|(count, end_ms)| (*end_ms, segment.bytes / PARTS * count));
            for (last_ms, bytes) in shares.chain([(segment.last_ms, segment.bytes)]) {
                cuts.push(FileCut {
                    segment: Arc::clone(segment),
                    before_ms: boundary_after(last_ms, step_ms),
                    bytes: bytes - std::mem::replace(&mut counted_bytes, bytes),
                    can_trim: !part_ends_ms.is_empty(),
                });
            }
        }
        cuts.sort_by_key(|cut| cut.before_ms);
        LevelCuts { cuts, chosen: 0, chosen_bytes: 0 }
    }

    /// Returns the times that divide a file's bytes into [`PARTS`], or none if it can only go whole.
    fn part_ends_ms<'s>(&self, segment: &'s Segment) -> &'s [i64] {
        let is_long = segment.last_ms.saturating_sub(segment.first_ms) > WHOLE_SPAN_MS_MAX;
        let is_large = segment.bytes > self.bytes_max / WHOLE_CAP_SHARE;
        if !(is_long || is_large) || !(self.can_rewrite)(segment) {
            return &[];
        }
        if let Some(known) = segment.part_ends_ms.get() {
            return known;
        }

        // Queries report a file that cannot be read.
        let Ok(loaded) = segment.loaded() else { return &[] };
        segment.part_ends_ms.get_or_init(|| divide(segment, &loaded))
    }
}

impl LevelCuts {
    /// Chooses further cuts up to a time, until they free `wanted_bytes`.
    fn choose(&mut self, until_ms: i64, wanted_bytes: u64) {
        let target_bytes = self.chosen_bytes.saturating_add(wanted_bytes);
        let mut reached_ms = i64::MIN;
        for cut in &self.cuts[self.chosen..] {
            // The horizon is one time for all files, so the other cuts of that time cost no sample.
            let is_enough = self.chosen_bytes >= target_bytes && cut.before_ms > reached_ms;
            if cut.before_ms > until_ms || is_enough {
                return;
            }
            reached_ms = cut.before_ms;
            self.chosen += 1;
            self.chosen_bytes += cut.bytes;
        }
    }

    fn into_chosen(mut self) -> Vec<FileCut> {
        self.cuts.truncate(self.chosen);
        self.cuts.sort_by_key(|cut| (cut.segment.cache_id, cut.before_ms));
        self.cuts.dedup_by(|later, earlier| {
            let is_same_file = Arc::ptr_eq(&later.segment, &earlier.segment);
            if is_same_file {
                earlier.before_ms = later.before_ms;
                earlier.bytes += later.bytes;
            }
            is_same_file
        });
        self.cuts.sort_by_key(|cut| cut.before_ms);
        self.cuts
    }
}

/// Returns the first time after `time_ms` at which a level can be cut: the start of a minute for raw samples, and of
/// a block for rollups.
pub(super) fn boundary_after(time_ms: i64, step_ms: u32) -> i64 {
    step_end(time_ms, boundary_interval_ms(step_ms)) + 1
}

/// Returns the last such time that leaves some of a file.
pub(super) fn last_boundary_within(segment: &Segment) -> i64 {
    boundary_after(segment.last_ms, segment.step_ms) - boundary_interval_ms(segment.step_ms)
}

fn boundary_interval_ms(step_ms: u32) -> i64 {
    match step_ms {
        0 => MINUTES.step_ms.into(),
        step if step == MINUTES.step_ms => MINUTES.window_ms,
        _ => HOURS.window_ms,
    }
}

/// Takes each block's bytes as evenly spread over its time. The result is right to about a thousandth of the file's.
fn divide(segment: &Segment, loaded: &OpenSegment) -> Vec<i64> {
    let slot_ms = segment.last_ms.saturating_sub(segment.first_ms) / SLOTS + 1;
    let slot_of = |time_ms: i64| {
        usize::try_from(time_ms.saturating_sub(segment.first_ms) / slot_ms).unwrap_or(0)
    };

    // Each block adds its density where it begins, and takes it back where it ends.
    let mut changes = vec![0.0; slot_of(segment.last_ms) + 2];
    let mut total_bytes = 0.0;
    for entry in loaded.entries() {
        let (first, end) = (slot_of(entry.first_ms), slot_of(entry.last_ms) + 1);
        let density = f64::from(entry.length) / end.saturating_sub(first).max(1) as f64;
        changes.get_mut(first).into_iter().for_each(|change| *change += density);
        changes.get_mut(end).into_iter().for_each(|change| *change -= density);
        total_bytes += f64::from(entry.length);
    }

    let mut ends_ms = Vec::new();
    let (mut density, mut bytes_before) = (0.0, 0.0);
    for (slot, change) in (1..).zip(changes) {
        density += change;
        bytes_before += density;
        let end_ms = segment.first_ms.saturating_add(slot * slot_ms - 1).min(segment.last_ms);
        while ends_ms.len() as u64 + 1 < PARTS
            && bytes_before * PARTS as f64 >= total_bytes * (ends_ms.len() + 1) as f64
        {
            ends_ms.push(end_ms);
        }
    }
    ends_ms
}

const PARTS: u64 = 32;
const TRIMMED_PARTS_MIN: usize = 4;
const SLOTS: i64 = 1024;
/// A merged day is no longer than this, and no larger than the next part of the cap.
const WHOLE_SPAN_MS_MAX: i64 = HOURS.window_ms + MINUTES.window_ms;
const WHOLE_CAP_SHARE: u64 = 10;
/// A window is rolled up after the next seal.
const ROLLUP_DELAY_MS: i64 = 660_000;
