//! Receives and transmits with helper threads, which do QUIC's work and the sending for some connections each.
//!
//! A connection is moved out of the link for the length of one call. So it belongs to no thread, there is still one
//! socket, and a peer that changes its address needs nothing special.

use super::{ErrorQueue, LinkSocket, SendBuffer, SocketProgress, udp_transmit};
use crate::helper_threads::HelperThreads;
use crate::link::QuicLink;
use crate::link::endpoint::{RoutedDatagram, to_outgoing};
use crate::link::lending::LentConnection;
use quinn_udp::{UdpSockRef, UdpSocketState};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::time::Instant;

#[derive(Default)]
struct ReceivePart {
    connections: Vec<LentConnection>,
    /// In the order of `connections`.
    datagrams: Vec<RoutedDatagram>,
}

struct TransmitPart {
    connections: Vec<LentConnection>,
    io: Arc<OwnedFd>,
    state: Arc<UdpSocketState>,
    now: Instant,
    segments: usize,
    buffer: SendBuffer,
}

impl LinkSocket {
    /// Hands what has come in to `link`, like [`Self::receive`], but lets helpers process it.
    ///
    /// # Errors
    /// The socket is broken.
    pub fn receive_with(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        helpers: &HelperThreads,
    ) -> io::Result<SocketProgress> {
        link.routed = (!helpers.is_empty()).then(Vec::new);
        let progress = self.receive(now, link);
        let mut datagrams = link.routed.take().unwrap_or_default();

        let part_count = helpers.part_count(datagrams.len(), PART_DATAGRAMS_MIN);
        if part_count == 1 || datagrams.chunk_by(|a, b| a.index == b.index).nth(1).is_none() {
            for datagram in datagrams {
                link.handle_routed(now, datagram);
            }
            return progress;
        }

        // The sort is stable, so each connection gets its datagrams in their order.
        datagrams.sort_by_key(|datagram| datagram.index);
        let mut parts = Vec::from_iter((0..part_count).map(|_| ReceivePart::default()));
        for datagram in datagrams {
            let part = &mut parts[datagram.index as usize % part_count];
            part.connections.extend(LentConnection::take(link, datagram.index));
            if part.connections.last().is_some_and(|lent| lent.index == datagram.index) {
                part.datagrams.push(datagram);
            }
        }

        for lent in
            helpers.run(parts, ReceivePart::handle).into_iter().flat_map(|part| part.connections)
        {
            link.slots[lent.index as usize] = Some(lent.slot);
            link.settle(now, lent.index);
        }
        progress
    }

    /// Like [`Self::transmit`], which gets whatever the helpers leave.
    pub fn transmit_with(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        helpers: &HelperThreads,
    ) -> SocketProgress {
        let parts = self.divide_transmits(now, link, helpers);
        for part in parts.into_iter().flat_map(|parts| helpers.run(parts, TransmitPart::send)) {
            if let Some(unsent) = part.buffer.unsent {
                link.responses.push_back((unsent, part.buffer.bytes));
                if self.errors != ErrorQueue::Off {
                    self.errors = ErrorQueue::Filled;
                }
            }

            for LentConnection { index, slot, .. } in part.connections {
                if link.slots[index as usize].insert(slot).queued {
                    link.transmit_queue.push_back(index);
                } else {
                    link.drain_events(now, index);
                }
            }
        }
        self.transmit(now, link)
    }

    fn divide_transmits(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        helpers: &HelperThreads,
    ) -> Option<Vec<TransmitPart>> {
        let count = link.transmit_queue.len().min(TURN_CONNECTIONS_MAX);
        let part_count = helpers.part_count(count, PART_DATAGRAMS_MIN);
        if part_count == 1
            || !link.responses.is_empty()
            || self.send.iter().any(|buffer| buffer.unsent.is_some())
        {
            return None;
        }

        // While no descriptor is free, this thread sends alone.
        if self.shared_io.is_none() {
            self.shared_io = self.io.as_fd().try_clone_to_owned().ok().map(Arc::new);
        }
        let io = self.shared_io.as_ref()?;
        let mut parts = Vec::from_iter((0..part_count).map(|_| TransmitPart {
            connections: Vec::with_capacity(count),
            io: Arc::clone(io),
            state: Arc::clone(&self.state),
            now,
            segments: self.segments(),
            buffer: SendBuffer::default(),
        }));

        // Those with an acknowledgement are adjacent in the queue, so they are dealt out in turn.
        for place in 0..count {
            let lent =
                link.transmit_queue.pop_front().and_then(|index| LentConnection::take(link, index));
            parts[place % part_count].connections.extend(lent);
        }
        Some(parts)
    }
}

impl ReceivePart {
    fn handle(&mut self) {
        let mut datagrams = self.datagrams.drain(..).peekable();
        for LentConnection { index, slot, .. } in &mut self.connections {
            while let Some(datagram) = datagrams.next_if(|datagram| datagram.index == *index) {
                slot.quic.handle_event(datagram.event);
            }
        }
    }
}

impl TransmitPart {
    /// Stops at the first error. The socket's owner sends those datagrams again, and knows what each error means.
    fn send(&mut self) {
        let SendBuffer { bytes, unsent } = &mut self.buffer;
        for LentConnection { slot, .. } in &mut self.connections {
            for _ in 0..CONNECTION_SENDS_MAX {
                bytes.clear();
                let Some(transmit) = slot.quic.poll_transmit(self.now, self.segments.max(1), bytes)
                else {
                    slot.queued = false;
                    break;
                };
                slot.on_transmitted(self.now);

                let outgoing = to_outgoing(&transmit);
                if self
                    .state
                    .try_send(UdpSockRef::from(&self.io), &udp_transmit(&outgoing, bytes))
                    .is_err()
                {
                    *unsent = Some(outgoing);
                    return;
                }
            }
        }
    }
}

/// Waking a helper costs as much as a few datagrams.
const PART_DATAGRAMS_MIN: usize = 6;
/// These keep a turn short.
const TURN_CONNECTIONS_MAX: usize = 1024;
const CONNECTION_SENDS_MAX: usize = 2;
