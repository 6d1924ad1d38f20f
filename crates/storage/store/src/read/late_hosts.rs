//! Tells a query that it lacks samples which their hosts still have.
//!
//! After an outage of a broker, `up` keeps its last value until each agent has had time to return, and an agent that has
//! returned sends its spool last. Meanwhile an answer about such a host has a notice. Unlike a warning, it holds up a rule only briefly.

use super::finder::SeriesFinder;
use super::matching::CompiledMatcher;
use crate::continuity::{AwaitedHost, AwaitedHostsClock, LateHosts};
use crate::write::head::{SeriesSource, SourceState};
use crate::write::stale_markers::LOOKBACK_MS;
use crate::{LabelMatcher, Note, Store, StoreError, TimeRange};
use std::sync::Arc;
use strobe_wire::ids::HostId;
use strobe_wire::sync::lock;

impl Store {
    /// Replaces the hosts whose newest samples may still come.
    pub fn set_awaited_hosts(&self, hosts: impl Iterator<Item = AwaitedHost>) {
        let by_source = hosts.map(|awaited| (awaited.host.0, awaited)).collect();
        *lock(&self.shared.late_hosts.awaited) = Arc::new(by_source);
    }

    /// Sets the wall time after which all hosts count as awaited. After a pause of the broker, a query may run before
    /// the thread that keeps the list.
    pub fn set_awaited_hosts_expiry(&self, expiry_ms: i64) {
        lock(&self.shared.late_hosts.clock).expiry_ms = Some(expiry_ms);
    }

    /// Records when a host began to send its spool, or that it has finished.
    pub fn set_replay(&self, host: HostId, began_ms: Option<i64>) {
        let mut replays = lock(&self.shared.late_hosts.replays_began_ms);
        match began_ms {
            Some(began_ms) => Arc::make_mut(&mut replays).insert(host.0, began_ms),
            None => Arc::make_mut(&mut replays).remove(&host.0),
        };
    }

    /// Returns whether this handle's query has the notice, from this broker or another.
    #[must_use]
    pub fn has_late_notice(&self) -> bool {
        self.notices().iter().any(|note| *note.cause() == Note::LateSamples)
    }

    /// Adds the notice to this handle's query.
    pub fn note_lateness(&self) {
        self.note(Note::LateSamples);
    }

    /// Returns whether [`Self::select`] would add the notice, for a reader that keeps its selection.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn has_late_hosts(
        &self,
        matchers: &[LabelMatcher],
        range: TimeRange,
    ) -> Result<bool, StoreError> {
        let LateHosts { awaited, replays_began_ms, .. } = &self.shared.late_hosts;
        if self.wait_after_expiry().is_none()
            && lock(awaited).is_empty()
            && lock(replays_began_ms).is_empty()
        {
            return Ok(false);
        }

        let compiled = matchers.iter().map(CompiledMatcher::new).collect::<Result<Vec<_>, _>>()?;
        Ok(self.is_any_late(&self.places_for(&compiled, range).sources, &compiled, range))
    }

    /// Returns whether one of these sources has matching series, whose samples within `range` are still to come.
    pub(super) fn is_any_late(
        &self,
        sources: &[Arc<SeriesSource>],
        matchers: &[CompiledMatcher],
        range: TimeRange,
    ) -> bool {
        // This comes first, because the list is renewed before its expiry is.
        let any_host = self.wait_after_expiry();
        let awaited = Arc::clone(&lock(&self.shared.late_hosts.awaited));
        let replays = Arc::clone(&lock(&self.shared.late_hosts.replays_began_ms));
        if any_host.is_none() && awaited.is_empty() && replays.is_empty() {
            return false;
        }

        for source in sources {
            let awaited = any_host.as_ref().or_else(|| awaited.get(&source.id));
            let is_replaying = replays.get(&source.id).is_some_and(|began_ms| {
                range.start_ms < *began_ms && spooled_ms(&source.read()) <= range.end_ms
            });
            if awaited.is_none() && !is_replaying {
                continue;
            }
            let Some(last_ms) = last_row_ms(&source.read()) else { continue };
            let is_late = awaited.is_some_and(|host| {
                last_ms < host.due_ms && last_ms.saturating_add(host.silence_ms) < range.end_ms
            });

            // The range may lie wholly within the gap, so the series are those of the host's last rows.
            let recent = TimeRange::new(last_ms.saturating_sub(LOOKBACK_MS), i64::MAX);
            let has_matches = || {
                let mut finder =
                    SeriesFinder::new(&self.shared.schemas, matchers, recent, usize::MAX);
                // The only error is that of the limit.
                finder.find_in(source, None).is_ok_and(|found| found.is_some())
            };
            if (is_late || is_replaying) && has_matches() {
                return true;
            }
        }
        false
    }

    /// Returns the wait that applies to every host, if the list of awaited hosts has expired.
    fn wait_after_expiry(&self) -> Option<AwaitedHost> {
        let AwaitedHostsClock { expiry_ms, now_ms } = *lock(&self.shared.late_hosts.clock);
        (now_ms > expiry_ms?).then_some(AwaitedHost {
            host: HostId(0),
            due_ms: now_ms.saturating_sub(USUAL_SILENCE_MS),
            silence_ms: USUAL_SILENCE_MS,
        })
    }
}

/// Returns the time up to which an agent has delivered its spool.
fn spooled_ms(state: &SourceState) -> i64 {
    state.continuity.as_ref().map_or(0, |continuity| continuity.spooled_ms)
}

/// Returns the time of an agent's last row, unless it has none here or is known to be down.
fn last_row_ms(state: &SourceState) -> Option<i64> {
    if state.is_down() {
        return None;
    }
    let active = state.sections.values().filter(|section| !section.is_remote());
    let idle = state.idle.values().filter(|section| !section.is_remote);
    let spans = active.map(|section| section.span).chain(idle.map(|section| section.span));
    spans.map(|span| span.end_ms).max()
}

/// That of an agent with the default interval.
const USUAL_SILENCE_MS: i64 = 4_000;
