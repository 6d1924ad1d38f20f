//! Bounds the memory of series' names and labels.
//!
//! A sample in the head takes a few bytes and a name some hundreds, so a sender of ever new series fills memory
//! with names long before `head_bytes_max` is reached. Three things hold names, and each has a share of the
//! available memory:
//!
//! | what | over its share |
//! |---|---|
//! | staged remote-write series | the broker refuses new ones; the replay, which cannot refuse, seals |
//! | schemas of sections that receive no more rows | they are sealed early and go to the disk ([`release_if_short`]) |
//! | sources, which stay until their last sample expires | new ones share one ([`super::source_placement`]) |

use super::head::SourceState;
use super::section::{HeadSection, SectionPhase};
use crate::state::StoreState;
use foldhash::{HashSet, HashSetExt};

/// The memory of names in the head.
#[derive(Debug, Default)]
pub(crate) struct NameUsage {
    /// Staged series, as by [`super::name_sizes::staged_series_bytes`].
    pub(crate) staged_bytes: usize,
    /// The schemas of finished sections.
    pub(crate) finished_bytes: usize,
    /// Those of them that are an agent's and wait for a seal.
    unsealed_bytes: usize,
}

/// Marks finished sections as idle if they exceed their share. Call it after the head was measured: schemas that
/// wait for a seal are added to `head_bytes`, which brings it forward.
pub(crate) fn release_if_short(shared: &StoreState, now_ms: i64) {
    let usage = measure(shared, now_ms);
    if usage.finished_bytes <= shared.memory.finished_bytes {
        return;
    }

    release_finished(shared, now_ms);
    shared.update_counts(|counts| counts.head_bytes += usage.unsealed_bytes as u64);
}

/// Moves the schemas of finished, sealed sections to the disk.
pub(crate) fn release_finished(shared: &StoreState, now_ms: i64) {
    for source in shared.sources() {
        let mut state = source.write();
        let is_finished = finished_test(&state, now_ms);
        state.mark_sections_idle(is_finished, &shared.schemas);
    }
    shared.forget_scores();
    shared.names().sweep();
    shared.schemas.evict_unreferenced();
}

pub(crate) fn measure(shared: &StoreState, now_ms: i64) -> NameUsage {
    let mut usage = NameUsage::default();
    let mut counted = HashSet::new();
    for source in shared.sources() {
        let state = source.read();
        usage.staged_bytes += state.remote.series_bytes();

        // Hosts share their schemas.
        let is_finished = finished_test(&state, now_ms);
        for section in state.sections.values().filter(|section| is_finished(section)) {
            if counted.insert(section.schema.address()) {
                let bytes = section.schema_bytes + size_of::<HeadSection>();
                usage.finished_bytes += bytes;
                if !section.is_remote() && section.has_unsealed() {
                    usage.unsealed_bytes += bytes;
                }
            }
        }
    }
    usage
}

/// Returns the test of whether a section of this source is unlikely to get more rows.
fn finished_test(state: &SourceState, now_ms: i64) -> impl Fn(&HeadSection) -> bool + use<> {
    // An agent may be sending its spool, so its sections are compared with its own newest row.
    let newest_ms = state.sections.values().map(|section| section.span.end_ms).max();
    let agent_ms = newest_ms.unwrap_or(now_ms).min(now_ms);
    move |section| {
        let present_ms = if section.is_remote() { now_ms } else { agent_ms };
        section.phase == SectionPhase::Ended
            || section.span.end_ms < present_ms.saturating_sub(FINISHED_AFTER_MS)
    }
}

/// Longer than the usual scrape intervals.
const FINISHED_AFTER_MS: i64 = 90_000;
