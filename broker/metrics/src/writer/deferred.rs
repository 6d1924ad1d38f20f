//! Holds agents' frames back for seconds, so that a flash card gets fewer and fuller writes.
//!
//! An agent keeps what is not acknowledged, so only one that crashes together with its broker loses them. The frames are not
//! appended yet, because the store's maintenance commits whatever is.

use super::messages::{WriteCommand, WriteItem};
use crate::ingest::HostBoot;
use foldhash::{HashMap, HashSet};
use std::time::{Duration, Instant};
use strobe_wire::frame::{FrameHeader, FrameKind};
use strobe_wire::ids::{BootId, HostId};

/// The commands that wait, in their order.
#[derive(Debug, Default)]
pub(super) struct DeferredWrites {
    /// Zero if nothing is deferred.
    pub(super) wait: Duration,
    commands: Vec<WriteCommand>,
    frame_counts: HashMap<HostBoot, usize>,
    /// The hosts that have shown that they cannot keep [`FRAMES_MAX`].
    small_rings: HashSet<HostId>,
    is_full: bool,
}

impl DeferredWrites {
    /// Keeps a command that no sender of samples waits for. Returns any other.
    pub(super) fn defer(&mut self, command: WriteCommand) -> Option<WriteCommand> {
        match &command {
            _ if self.wait.is_zero() => return Some(command),
            WriteCommand::Batch(batch) => batch.items.iter().for_each(|item| self.count(item)),
            WriteCommand::HostSamples(..) => {}
            _ => return Some(command),
        }
        self.commands.push(command);
        self.is_full |= self.commands.len() >= COMMANDS_MAX;
        None
    }

    /// Returns when the commands have to be taken, if there are any.
    pub(super) fn timeout(&self, committed_at: Instant) -> Option<Instant> {
        let wait = if self.is_full { Duration::ZERO } else { self.wait };
        (!self.commands.is_empty()).then(|| committed_at + wait)
    }

    pub(super) fn take(&mut self) -> Vec<WriteCommand> {
        self.frame_counts.clear();
        self.is_full = false;
        std::mem::take(&mut self.commands)
    }

    fn count(&mut self, item: &WriteItem) {
        match item {
            WriteItem::Opened(frame, _) => {
                let FrameHeader { host, boot, kind, .. } = frame.header();
                if kind == FrameKind::Loss {
                    self.note_small_ring(host);
                }
                let frames_max =
                    if self.small_rings.contains(&host) { SMALL_FRAMES_MAX } else { FRAMES_MAX };
                let count = self.frame_counts.entry(HostBoot { host, boot }).or_default();
                *count += 1;
                self.is_full |= *count >= frames_max || self.frame_counts.len() > HOSTS_MAX;
            }
            // An agent whose ring fills up connects again.
            WriteItem::Host(hello) => {
                let sender = HostBoot { host: HostId(hello.host), boot: BootId(hello.boot) };
                if self.frame_counts.get(&sender).is_some_and(|count| *count > SMALL_FRAMES_MAX) {
                    self.note_small_ring(sender.host);
                }
                self.is_full = true;
            }
            WriteItem::Schema(_) | WriteItem::Frame(..) => {}
        }
    }

    fn note_small_ring(&mut self, host: HostId) {
        if self.small_rings.len() >= HOSTS_MAX {
            self.small_rings.clear();
        }
        self.small_rings.insert(host);
    }
}

/// An agent gives its broker up when three quarters of its ring are unacknowledged. That has 256 slots by default, and 128 in
/// the small agent.
const FRAMES_MAX: usize = 160;
const SMALL_FRAMES_MAX: usize = 80;
/// These keep it well below what makes the network loop stop reading.
const COMMANDS_MAX: usize = 512;
const HOSTS_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::writer::WriteBatch;
    use strobe_wire::frame::{EventPayload, SharedFrame, seal_event};
    use strobe_wire::ids::{SchemaId, Seq};
    use strobe_wire::message::Hello;

    fn defer(deferred: &mut DeferredWrites, item: WriteItem) {
        let batch = WriteBatch { turn: 0, failures: 0, items: vec![item] };
        assert!(deferred.defer(WriteCommand::Batch(batch)).is_none());
    }

    /// Defers up to so many frames of host 1. Returns how many it took until they were due at once.
    fn fill(deferred: &mut DeferredWrites, count: usize) -> Option<usize> {
        let header = FrameHeader {
            kind: FrameKind::Event,
            host: HostId(1),
            boot: BootId(1),
            seq: Seq(1),
            wall_ns: 0,
            boottime_ns: 0,
            schema: SchemaId(0),
        };
        let bytes =
            seal_event(&header, &EventPayload { name: "start".into(), text: String::new() });
        let frame = SharedFrame::open(bytes.unwrap().into()).unwrap();
        (1..=count).find(|_| {
            defer(
                deferred,
                WriteItem::Opened(
                    frame.clone(),
                    strobe_broker_base::settings::durability::Durability::Wal,
                ),
            );
            deferred.is_full
        })
    }

    #[test]
    fn a_host_that_had_to_reconnect_waits_for_fewer_frames() {
        let mut deferred =
            DeferredWrites { wait: Duration::from_secs(15), ..DeferredWrites::default() };
        for (boot, frames_max) in [(2, FRAMES_MAX), (1, SMALL_FRAMES_MAX)] {
            assert_eq!(fill(&mut deferred, 96), None);
            defer(
                &mut deferred,
                WriteItem::Host(Box::new(Hello { host: 1, boot, ..Hello::default() })),
            );
            assert_eq!(deferred.take().len(), 97);

            assert_eq!(fill(&mut deferred, 1000), Some(frames_max));
            deferred.take();
        }
    }
}
