//! The commands that the writer takes, and the events that it reports.

use crate::write_error::WriteError;
use bytes::Bytes;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use strobe_broker_base::settings::durability::Durability;
use strobe_broker_base::storage::registry::BootRecord;
use strobe_journal::JournalPosition;
use strobe_store::{
    DurableFrames, EndedSeries, HostSample, RemoteSeries, SampleBatch, StoreError, WholeFrom,
};
use strobe_wire::frame::SharedFrame;
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::message::Hello;
use strobe_wire::schema::Schema;

/// A piece of work for the writer.
#[derive(Debug)]
pub enum WriteCommand {
    /// Store what one turn of the network loop accepted.
    Batch(WriteBatch),
    /// Store the samples of one remote-write request, and reply once they are as durable as the class
    /// demands.
    Samples(Vec<RemoteSeries>, Durability, SyncSender<Result<(), StoreError>>),
    /// Store samples that this broker adds to hosts' series, and reply once they are on disk.
    HostSamples(Vec<HostSample>, SyncSender<Result<(), StoreError>>),
    /// Save the sequence windows of the batches that were submitted before this.
    Windows(WindowCheckpoint),
    /// Hard-link the store's files into this folder and copy the registry there, for a backup.
    Link(PathBuf, SyncSender<Result<(), WriteError>>),
    /// Do this broker's part in moving stored data from one broker to another.
    Handover(HandoverCommand, SyncSender<Result<(), WriteError>>),
    /// Write everything that is pending, then finish.
    Stop,
}

/// What the writer's thread receives. [`WriteCommand`] is public, and so cannot gain a variant.
#[derive(Debug)]
pub enum WriterInput {
    Command(WriteCommand),
    /// Like [`WriteCommand::Samples`], for series from the table.
    Samples(SampleBatch, Durability, SyncSender<Result<(), StoreError>>),
    /// Store a stale marker for each of these series, and reply once they are on disk.
    Ends(Vec<EndedSeries>, SyncSender<Result<(), StoreError>>),
}

impl From<WriteCommand> for WriterInput {
    fn from(command: WriteCommand) -> Self {
        Self::Command(command)
    }
}

/// A broker's part in moving stored data from a broker that leaves to one that stays.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HandoverCommand {
    /// This broker leaves: it accepts no more samples, and seals and rolls up all that it has.
    Complete,
    /// This broker stays: from now on its queries read what the given broker has sent.
    Adopt(u64, WholeFrom),
}

/// What one turn of the network loop accepted.
#[derive(Debug, Default)]
pub struct WriteBatch {
    /// The turn's number, by which the batch is reported.
    pub turn: u64,
    /// The count of failed commits that the network loop knew when it made the batch.
    pub failures: u64,
    /// The items, in the order of their arrival.
    pub items: Vec<WriteItem>,
}

/// The sequence windows of the hosts that have changed, to be saved once the frames in them are on disk.
#[derive(Debug)]
pub struct WindowCheckpoint {
    /// The count of failed commits that the network loop knew when it made the checkpoint.
    pub failures: u64,
    /// The count of [`WriteEvent::Unkept`] that it knew. If the writer's is higher, hosts may be missing
    /// here.
    pub unkept: u64,
    /// Every boot of every host that changed.
    pub hosts: Vec<(HostId, Vec<BootRecord>)>,
}

/// One thing to store.
#[derive(Clone, Debug)]
pub enum WriteItem {
    /// A host and its labels.
    Host(Box<Hello>),
    /// The columns of rows that follow.
    Schema(Arc<Schema>),
    /// A frame that is still to be opened, such as a loss entry that this broker has sealed.
    Frame(Bytes, Durability),
    /// A frame that ingest has opened and accepted, and the durability class of its host.
    Opened(SharedFrame, Durability),
}

impl WriteItem {
    /// Returns the bytes of the frame, if this is one.
    #[must_use]
    pub fn frame_bytes(&self) -> Option<&Bytes> {
        match self {
            Self::Frame(bytes, _) => Some(bytes),
            Self::Opened(frame, _) => Some(frame.bytes()),
            Self::Host(_) | Self::Schema(_) => None,
        }
    }
}

/// What the writer reports to the network loop.
#[derive(Debug)]
pub enum WriteEvent {
    /// Every batch up to this turn is on disk.
    Stored {
        /// The last turn that is stored.
        turn: u64,
        /// The log's end after the commit.
        at: JournalPosition,
    },
    /// Redis has caught up with more of the log.
    Copied {
        /// Redis has all that it needs of the log before this position.
        through: JournalPosition,
    },
    /// These frames were recovered from a lost broker's log, and are on disk.
    Known(Vec<DurableFrames>),
    /// A batch could not be stored.
    Failed {
        /// The batch's turn.
        turn: u64,
        /// Failed commits so far. Every batch that carries a lower count fails too.
        failures: u64,
        /// The sequence numbers that the batch contained.
        frames: Vec<UnstoredFrames>,
        /// The reason, which the agents are told.
        why: String,
    },
    /// A checkpoint was not saved, so its hosts have to be in the next one.
    Unkept {
        /// Checkpoints not saved so far.
        unkept: u64,
        /// The hosts whose windows were not saved.
        hosts: Vec<HostId>,
    },
    /// The store refuses writes. Until `Resumed`, further batches may fail too.
    Stopped,
    /// The store takes frames again.
    Resumed,
}

/// A range of sequence numbers that ingest accepted but the writer did not store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnstoredFrames {
    /// The host that sent them.
    pub host: HostId,
    /// The boot that they belong to.
    pub boot: BootId,
    /// The first sequence number.
    pub first: u64,
    /// The last sequence number, inclusive.
    pub last: u64,
}
