//! Changes the limits of an open store, and previews what a change would remove.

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
    #[doc(hidden)]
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
        let before = self.shared.config();
        let mut after = (*before).clone();
        change(&mut after);

        // What the present limits are about to remove anyway is not the change's doing.
        let (now, then) = (self.removal_under(&before, now_ms), self.removal_under(&after, now_ms));
        RemovalEstimate {
            segments: then.segments.saturating_sub(now.segments),
            bytes: then.bytes.saturating_sub(now.bytes),
        }
    }

    fn removal_under(&self, config: &StoreConfig, now_ms: i64) -> RemovalEstimate {
        let segments = self.shared.segments();
        let mut bytes: u64 = segments.iter().map(|segment| segment.bytes).sum();
        let mut removal = RemovalEstimate::default();

        // Segments are sorted by time, which is the order in which retention removes them.
        for segment in segments.iter() {
            let oldest_ms = now_ms.saturating_sub(config.retention_ms(segment.step_ms));
            if segment.last_ms < oldest_ms || config.bytes_max < bytes {
                bytes = bytes.saturating_sub(segment.bytes);
                removal.segments += 1;
                removal.bytes += segment.bytes;
            }
        }
        removal
    }
}
