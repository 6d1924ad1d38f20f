//! Notices when this store has missed a part of what a host has sent.
//!
//! [Stale markers](super::stale_markers) follow from comparing a row with the one before it. That fails across an
//! *interruption*: frames that went to another broker or were lost, or a restart. The store only notes those, and
//! [`crate::read::ended_series`] finds out what has ended meanwhile.

use super::head::SourceState;
use crate::Store;
use crate::continuity::HostInterruption;
use crate::state::StoreState;
use strobe_wire::frame::{FrameHeader, FrameKind};
use strobe_wire::ids::HostId;
use strobe_wire::sync::lock;

impl Store {
    /// Takes the last interruption of each host since the previous call. Those in the WAL recur after a restart.
    #[must_use]
    pub fn take_interruptions(&self) -> Vec<HostInterruption> {
        std::mem::take(&mut *lock(&self.shared.interruptions)).into_values().collect()
    }
}

impl SourceState {
    /// Records that a frame is stored.
    pub(super) fn note_frame(&mut self, header: &FrameHeader) {
        self.coverage.note(header);

        let continuity = self.continuity.get_or_insert_default();
        let position = Some((header.boot, header.seq.0));
        if continuity.newest < position {
            let is_next = continuity.newest == Some((header.boot, header.seq.0.saturating_sub(1)));
            continuity.is_interrupted |= !is_next || header.kind == FrameKind::Loss;
            continuity.newest = position;
        }
    }

    /// Returns whether the host is known to be down.
    pub(crate) fn is_down(&self) -> bool {
        self.continuity.as_ref().is_some_and(|continuity| continuity.is_down)
    }
}

impl StoreState {
    /// Notes an interruption if this row ends one. Call it after [`SourceState::note_frame`].
    pub(super) fn follow_row(&self, state: &mut SourceState, header: &FrameHeader, time_ms: i64) {
        let Some(continuity) = &mut state.continuity else { return };
        if continuity.newest != Some((header.boot, header.seq.0)) {
            continuity.spooled_ms = time_ms;
            return;
        }

        continuity.is_down = false;
        if std::mem::take(&mut continuity.is_interrupted) {
            continuity.resumed_ms = time_ms;
            self.add_interruption(HostInterruption {
                host: header.host,
                at_ms: time_ms,
                is_down: false,
            });
        }
    }

    /// Follows a host's `up`. `down_ms` is the sample's time if it says that the host is down.
    pub(super) fn follow_up(&self, state: &mut SourceState, host: HostId, down_ms: Option<i64>) {
        if state.is_down() == down_ms.is_some() {
            return;
        }
        state.continuity.get_or_insert_default().is_down = down_ms.is_some();
        if let Some(at_ms) = down_ms {
            self.add_interruption(HostInterruption { host, at_ms, is_down: true });
        }
    }

    fn add_interruption(&self, interruption: HostInterruption) {
        // A search covers all earlier interruptions too, so one for each source bounds the map and loses nothing.
        lock(&self.interruptions).insert(interruption.host, interruption);
    }
}
