//! What is kept of one source's series between rounds, and how new samples get into it.

use super::panes::{PaneLayout, SlidingWindows};
use crate::step_values::ABSENT;
use crate::value::Sample;
use strobe_store::{FollowedPart, ScanBuffers, Store, StoreError, TimeRange};

#[derive(Debug)]
pub(super) struct TrackedPart {
    /// The newest sample of each series, which may be a stale marker.
    pub(super) newest: Vec<Sample>,
    pub(super) windows: Option<Box<dyn SlidingWindows>>,
}

/// What the parts of one round are read with.
pub(super) struct PartScan {
    pub(super) store: Store,
    pub(super) buffers: ScanBuffers,
    pub(super) range: TimeRange,
    /// `None` if only the newest samples are needed.
    pub(super) layout: Option<PaneLayout>,
}

impl PartScan {
    /// Brings what was `kept` up to date, or reads the whole range if that is not possible.
    pub(super) fn update(
        &mut self,
        part: &mut FollowedPart,
        kept: Option<TrackedPart>,
    ) -> Result<TrackedPart, StoreError> {
        let is_continued = part.advance(self.range);
        if let Some(mut tracked) = kept.filter(|_| is_continued)
            && (part.has_unread() && self.add_recent(part, &mut tracked)?
                || self.add_unread(part, &mut tracked)?)
        {
            return Ok(tracked);
        }

        let (series_count, range) = (part.selected().len(), self.range);
        let mut tracked = TrackedPart {
            newest: vec![Sample { at_ms: i64::MIN, value: ABSENT }; series_count],
            windows: self.layout.map(|layout| layout.windows(series_count, range)),
        };
        if !self.add_recent(part, &mut tracked)? {
            self.store.scan_numbered(
                part.selected(),
                range,
                &mut self.buffers,
                &mut |series, times, values| {
                    tracked.append(series, times, values);
                    Ok(())
                },
            )?;
        }
        Ok(tracked)
    }

    /// Looks for the newest samples in the last moments alone. Returns whether nothing else has to be read.
    fn add_recent(
        &mut self,
        part: &FollowedPart,
        tracked: &mut TrackedPart,
    ) -> Result<bool, StoreError> {
        // A window needs every sample, not only the newest.
        if self.layout.is_some() {
            return Ok(false);
        }

        let mut found = 0;
        part.scan_from(
            self.range.end_ms - RECENT_MS,
            &self.store,
            &mut self.buffers,
            |series, times, values| {
                tracked.append(series, times, values);
                found += 1;
            },
        )?;
        Ok(found == tracked.newest.len())
    }

    /// Returns `false` if the samples did not come in order, which leaves the windows useless.
    fn add_unread(
        &mut self,
        part: &FollowedPart,
        tracked: &mut TrackedPart,
    ) -> Result<bool, StoreError> {
        let Self { store, buffers, range, .. } = self;
        if let Some(windows) = &mut tracked.windows
            && let Some(split) = windows.slide(*range)
        {
            store.scan_numbered(
                part.selected(),
                split,
                buffers,
                &mut |series, times, values| {
                    // Later samples are among the unread ones, and must not count twice.
                    let newest_ms = tracked.newest[series].at_ms;
                    let seen = times.partition_point(|time| *time <= newest_ms);
                    windows.add(series, &times[..seen], &values[..seen]);
                    Ok(())
                },
            )?;
        }

        let mut is_in_order = true;
        part.scan_unread(store, buffers, |series, times, values| {
            is_in_order &= Some(&tracked.newest[series].at_ms) < times.first();
            tracked.append(series, times, values);
        })?;
        Ok(is_in_order || tracked.windows.is_none())
    }
}

impl TrackedPart {
    fn append(&mut self, series: usize, times: &[i64], values: &[f64]) {
        let (&[.., at_ms], &[.., value]) = (times, values) else { return };
        // A sample that arrives late must not replace a newer one.
        if self.newest[series].at_ms < at_ms {
            self.newest[series] = Sample { at_ms, value };
        }
        if let Some(windows) = &mut self.windows {
            windows.add(series, times, values);
        }
    }
}

/// An agent's usual interval, and some time for its row to arrive. Such rows are seldom compressed yet.
const RECENT_MS: i64 = 1500;
