//! Tells operators and queries of the [cuts](super::size_cuts) that the size cap has made into a retention.

use super::level::STEPS_MS;
use crate::notices::RetentionCut;
use crate::state::StoreState;
use crate::{Note, Store, TimeRange};
use strobe_wire::sync::lock;
use strobe_wire::utc::rfc3339;

/// Saves the cuts if they have changed, and keeps the names of the largest metrics up to date.
pub(super) fn refresh(shared: &StoreState, now_ms: i64) {
    let cuts = lock(&shared.size_cuts).clone();
    if cuts.is_unsaved {
        match cuts.save(&shared.config().dir) {
            Ok(()) => lock(&shared.size_cuts).is_unsaved = false,
            Err(why) => log::debug!("cannot save what the size cap has removed yet: {why}"),
        }
    }

    let is_fresh =
        |(at_ms, _): &(i64, _)| now_ms.abs_diff(*at_ms) < ESTIMATE_EVERY_MS || *at_ms >= cuts.at_ms;
    if cuts.removed.iter().any(Option::is_some) && !cuts.largest.as_ref().is_some_and(is_fresh) {
        let metrics = crate::read::space::metric_bytes(shared);
        let total_bytes = metrics.iter().map(|metric| metric.bytes).sum::<u64>().max(1);
        let shares = metrics.into_iter().map(|it| (it.name, it.bytes * 100 / total_bytes));
        lock(&shared.size_cuts).largest = Some((now_ms, shares.take(NAMED_MAX).collect()));
    }
}

impl Store {
    /// Returns what the size cap has removed within `range`, of what the retention would still keep.
    #[must_use]
    pub fn retention_cut(&self, range: TimeRange) -> Option<RetentionCut> {
        let cuts = lock(&self.shared.size_cuts);
        cuts.removed.iter().flatten().find(|it| range.overlaps(it.start_ms, it.end_ms))?;
        let config = self.shared.config();
        let now_ms = self.shared.expiry.trusted_ms().unwrap_or(cuts.at_ms);

        let mut losses = Vec::new();
        for ((step_ms, name), span) in STEPS_MS.into_iter().zip(LEVEL_NAMES).zip(cuts.removed) {
            let Some(span) = span else { continue };
            let promised_ms = now_ms.saturating_sub(config.retention_ms(step_ms));
            let start_ms = span.start_ms.max(promised_ms);
            if start_ms <= span.end_ms && range.overlaps(start_ms, span.end_ms) {
                losses.push(format!("{name} up to {}", rfc3339(span.end_ms)));
            }
        }
        if losses.is_empty() {
            return None;
        }

        let largest = cuts.largest.as_ref().map_or(&[][..], |(_, largest)| largest);
        let named =
            Vec::from_iter(largest.iter().map(|(name, share)| format!("{name} ({share} %)")));

        // One cut may leave room for days, and the operator must not get an all-clear meanwhile.
        let is_nearly_full = self.shared.counts().segment_bytes > config.bytes_max / 4 * 3;
        let is_recent = now_ms.abs_diff(cuts.at_ms) < RECENT_MS;
        Some(RetentionCut {
            note: Note::RetentionCut { removed: losses.join(" and "), largest: named.join(", ") },
            largest: largest.first().map(|(name, _)| name.clone()).unwrap_or_default(),
            is_ongoing: config.bytes_max <= cuts.bytes_max && (is_nearly_full || is_recent),
        })
    }
}

const LEVEL_NAMES: [&str; 3] = ["raw samples", "1-minute rollups", "1-hour rollups"];
const NAMED_MAX: usize = 3;
const ESTIMATE_EVERY_MS: u64 = 600_000;
const RECENT_MS: u64 = 86_400_000;
