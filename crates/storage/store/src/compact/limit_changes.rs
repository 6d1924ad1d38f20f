//! Changes the limits of an open store, and previews what a change would remove.

use super::cap_plan::CapPlanner;
use super::spare::RetentionLimits;
use crate::expiry_limit::ExpiryLimit;
use crate::{Store, StoreConfig};
use std::sync::{Arc, PoisonError};

/// What other limits would remove at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RemovalEstimate {
    /// The number of segment files.
    pub segments: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl Store {
    /// Returns what restrains its retention, here and in Redis.
    #[must_use]
    pub fn expiry_limit(&self) -> &ExpiryLimit {
        &self.shared.expiry
    }

    /// Changes the limits. The writer applies them at its next retention check.
    pub fn retune(&self, change: impl FnOnce(&mut StoreConfig)) {
        let mut config = self.shared.config.write().unwrap_or_else(PoisonError::into_inner);
        let mut next = (**config).clone();
        change(&mut next);
        *config = Arc::new(next);
    }

    /// Estimates, by age and size alone, what the changed limits would remove and the present ones keep.
    #[must_use]
    pub fn would_remove(
        &self,
        now_ms: i64,
        change: impl FnOnce(&mut StoreConfig),
    ) -> RemovalEstimate {
        let before = RetentionLimits::as_set(&self.shared);
        let mut config = (*before.config).clone();
        change(&mut config);
        let after = RetentionLimits {
            keeps_spare: config.is_raw_retention_minimum && !self.has_redis(),
            config: Arc::new(config),
        };

        // What the present limits are about to remove anyway is not the change's doing.
        let (now, then) = (self.removal_under(&before, now_ms), self.removal_under(&after, now_ms));
        RemovalEstimate {
            segments: then.segments.saturating_sub(now.segments),
            bytes: then.bytes.saturating_sub(now.bytes),
        }
    }

    /// Returns the size of the raw files that stay only while there is room.
    pub(crate) fn spare_bytes(&self) -> u64 {
        // This has no clock. The newest sample is no later than the present, unless its sender's clock is wrong.
        let now_ms = self.shared.expiry.clamp_ms(self.newest_sealed_ms().unwrap_or(i64::MIN));
        let (limits, segments) = (RetentionLimits::of(&self.shared), self.shared.segments());
        segments
            .iter()
            .filter(|segment| limits.is_spare(segment, now_ms))
            .map(|segment| segment.bytes)
            .sum()
    }

    fn removal_under(&self, limits: &RetentionLimits, now_ms: i64) -> RemovalEstimate {
        let mut segments = self.shared.segments().to_vec();
        let mut bytes: u64 = segments.iter().map(|segment| segment.bytes).sum();
        let mut removal = RemovalEstimate::default();

        // Raw files that stand in for minutes stay as those would.
        let newest_spare = segments.iter().rfind(|segment| limits.is_spare(segment, now_ms));
        let replace_minutes = limits.may_lack_minutes(&self.shared)
            && newest_spare.is_some_and(|newest| newest.last_ms < self.shared.horizon().minutes_ms);

        // Retention removes spare files first, and then goes by time, in which order the segments are.
        segments.sort_by_key(|segment| !limits.is_spare(segment, now_ms));
        segments.retain(|segment| {
            let oldest_ms = now_ms.saturating_sub(limits.kept_ms(segment.step_ms));
            let is_spare = limits.is_spare(segment, now_ms) && !replace_minutes;
            let goes =
                segment.last_ms < oldest_ms || is_spare && bytes > limits.config.bytes_max / 2;
            if goes {
                bytes = bytes.saturating_sub(segment.bytes);
                removal.segments += 1;
                removal.bytes += segment.bytes;
            }
            !goes
        });

        let bytes_max = limits.config.bytes_max;
        if bytes > bytes_max {
            let planner = CapPlanner {
                segments: &segments,
                horizon: self.shared.horizon(),
                bytes_max,
                now_ms,
                are_minutes_wasteful: false,
                can_rewrite: &|_| true,
            };
            let cuts = planner.plan(bytes - bytes_max);
            removal.segments += (cuts.len() as u64).max(1);
            removal.bytes += cuts.iter().map(|cut| cut.bytes).sum::<u64>().max(bytes - bytes_max);
        }
        removal
    }
}
