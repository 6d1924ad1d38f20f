//! From when raw samples and minutes are complete in all the stores that a query reads.

use super::peer_parts::PeerParts;
use crate::compact::horizon::RetentionHorizon;
use crate::compact::level::{HOURS, MINUTES};
use crate::{Store, TimeRange, WholeFrom};
use std::sync::Arc;

/// The level that answers a query's windows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Resolution {
    /// Raw samples reach back far enough, or nothing reaches further back than they.
    Raw,
    /// Rollups of this step.
    Rolled {
        /// Their step, ms.
        step_ms: i64,
    },
    /// Rollups reach further back, but their steps do not divide the window: raw samples, which are
    /// whole from this time on.
    RawFrom {
        /// The start of complete raw samples.
        from_ms: i64,
    },
}

impl Store {
    /// Returns from when each level is complete for a query of `range`, here and in Redis.
    ///
    /// Once the `peers` have answered, it also considers what they have said of their levels, and the stores in Redis
    /// that none of them has answered for.
    #[must_use]
    pub fn levels_from(&self, range: TimeRange, peers: Option<&PeerParts>) -> WholeFrom {
        let readers = match peers {
            Some(peers) => self.other_readers(Arc::new(peers.answered())),
            None => self.expected_readers(),
        };
        let stated = peers.map_or(RetentionHorizon::NONE, PeerParts::horizon);
        let RetentionHorizon { raw_ms, minutes_ms } = self
            .held_horizon(&readers)
            .latest(self.foreign_horizon(&readers, range))
            .latest(stated);
        WholeFrom { raw_ms, minutes_ms }
    }

    /// Returns the finest level that is complete from `start_ms` on and whose rows divide windows of `range_ms`.
    /// If none is complete, it returns the usable one that reaches furthest back.
    #[must_use]
    pub fn resolution(&self, start_ms: i64, range_ms: i64) -> Resolution {
        self.resolution_for(TimeRange::new(start_ms, i64::MAX), range_ms)
    }

    /// Like [`Self::resolution`], for a query whose end is known. Brokers of earlier versions plan by it.
    pub(super) fn resolution_for(&self, range: TimeRange, window_ms: i64) -> Resolution {
        let WholeFrom { raw_ms, minutes_ms } = self.levels_from(range, None);
        if raw_ms <= range.start_ms {
            return Resolution::Raw;
        }

        let minute = i64::from(MINUTES.step_ms);
        let hour = i64::from(HOURS.step_ms);
        let divides = |step: i64| step <= window_ms && window_ms % step == 0;
        let foreign = self.foreign_horizon(&self.expected_readers(), range);
        let rolled = |level| self.rolled_ms(level) != i64::MIN || foreign.raw_ms != i64::MIN;

        // Minutes are of no use if they expire before the raw samples.
        let minutes =
            rolled(MINUTES) && divides(minute) && minutes_ms <= raw_ms.saturating_add(hour);
        let hours = rolled(HOURS) && divides(hour) && minutes_ms != i64::MIN;

        // Incomplete minutes are still the best choice if hours cannot answer.
        if minutes && (minutes_ms <= range.start_ms || !hours) {
            return Resolution::Rolled { step_ms: minute };
        }
        if hours {
            return Resolution::Rolled { step_ms: hour };
        }
        Resolution::RawFrom { from_ms: raw_ms }
    }
}
