//! Moves a connection out of its link for a moment, so that another thread can work on it.

use super::endpoint::QuicLink;
use super::event::{ReceiveProgress, StreamError};
use super::slot::{ConnId, ConnectionSlot};
use crate::message::MessageReader;
use quinn_proto::StreamId;
use std::fmt;

/// A connection that is missing from its link. Give it back before the link receives, transmits or times out.
#[must_use]
pub struct LentConnection {
    pub(super) index: u32,
    pub(super) slot: Box<ConnectionSlot>,
    /// Whether reading has freed flow-control credit, which the peer may be waiting for.
    has_credit: bool,
}

impl QuicLink {
    /// Returns `None` if the connection is over, or lent already.
    pub fn lend(&mut self, conn: ConnId) -> Option<LentConnection> {
        self.slot(conn)?;
        LentConnection::take(self, conn.index)
    }

    /// Ends a [`Self::lend`].
    pub fn take_back(&mut self, lent: LentConnection) {
        self.slots[lent.index as usize] = Some(lent.slot);
        if lent.has_credit {
            self.enqueue(lent.index);
        }
    }
}

impl LentConnection {
    pub(super) fn take(link: &mut QuicLink, index: u32) -> Option<Self> {
        let slot = link.slots.get_mut(index as usize)?.take()?;
        Some(Self { index, slot, has_credit: false })
    }

    /// Moves a stream's received data into `reader`, as [`QuicLink::recv`] does.
    ///
    /// # Errors
    /// The stream was reset.
    pub fn recv(
        &mut self,
        stream: StreamId,
        reader: &mut MessageReader,
    ) -> Result<ReceiveProgress, StreamError> {
        self.slot.recv(stream, reader, &mut self.has_credit)
    }
}

impl fmt::Debug for LentConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LentConnection").field("index", &self.index).finish_non_exhaustive()
    }
}
