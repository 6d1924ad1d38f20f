//! What a connection still has to send: bytes of its own, and frames shared with other connections.
//!
//! A text for a hundred dashboards is framed once and queued a hundred times without a copy.

use bytes::Bytes;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};

/// A connection's unsent bytes, in order.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    /// Sent first.
    queue: VecDeque<Bytes>,
    /// The total length of the pieces in `queue`.
    queued: usize,
    /// The connection's own bytes, sent after the queue.
    tail: Vec<u8>,
    /// How much of the first piece is sent.
    sent: usize,
}

impl WriteBuffer {
    /// The buffer to append the connection's own bytes to.
    pub(crate) fn tail(&mut self) -> &mut Vec<u8> {
        &mut self.tail
    }

    /// Appends bytes. A few are copied, to go out in one write with those before them; many are not.
    pub(crate) fn append(&mut self, mut bytes: Vec<u8>) {
        if bytes.len() <= KEPT_BYTES {
            self.tail.append(&mut bytes);
        } else {
            self.share(bytes.into());
        }
    }

    /// Appends bytes without copying them.
    pub(crate) fn share(&mut self, bytes: Bytes) {
        // The tail is older than these bytes, so it has to enter the queue first.
        if !self.tail.is_empty() {
            let own = Bytes::from(std::mem::take(&mut self.tail));
            self.queued += own.len();
            self.queue.push_back(own);
        }
        self.queued += bytes.len();
        self.queue.push_back(bytes);
    }

    /// Bytes that are not sent yet.
    pub(crate) fn unsent(&self) -> usize {
        self.queued + self.tail.len() - self.sent
    }

    /// Passes the unsent bytes to `write` until it would block. Returns whether it took any.
    pub(crate) fn flush(
        &mut self,
        mut write: impl FnMut(&[u8]) -> io::Result<usize>,
    ) -> io::Result<bool> {
        let before = self.unsent();
        while 0 < self.unsent() {
            match write(self.next()) {
                Ok(sent) => self.advance(sent),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(self.unsent() < before)
    }

    /// The next bytes to send; empty if there are none.
    fn next(&self) -> &[u8] {
        let first = self.queue.front().map_or(&self.tail[..], |bytes| &bytes[..]);
        &first[self.sent..]
    }

    /// Records that `count` bytes of [`Self::next`] were sent.
    fn advance(&mut self, count: usize) {
        self.sent += count;

        if let Some(first) = self.queue.front() {
            if first.len() == self.sent {
                self.queued -= self.sent;
                self.sent = 0;
                self.queue.pop_front();
            }
        } else if self.sent == self.tail.len() {
            self.tail.clear();
            self.tail.shrink_to(KEPT_BYTES);
            self.sent = 0;
        } else if KEPT_BYTES < self.sent {
            // Draining moves the rest of the tail, so it is not done after every small write.
            self.tail.drain(..self.sent);
            self.sent = 0;
        }
    }
}

/// Memory a quiet connection keeps for its output.
const KEPT_BYTES: usize = 16 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_go_out_in_order_whatever_the_socket_takes() {
        for step in 1..40 {
            let mut out = WriteBuffer::default();
            out.tail().extend_from_slice(b"own ");
            out.share(Bytes::from_static(b"shared "));
            out.share(Bytes::from_static(b"twice "));
            out.tail().extend_from_slice(b"last");
            assert_eq!(out.unsent(), 21);
            let mut sent = Vec::new();
            while !out.next().is_empty() {
                let taken = out.next().len().min(step);
                sent.extend_from_slice(&out.next()[..taken]);
                out.advance(taken);
                assert_eq!(out.unsent(), 21 - sent.len());
            }
            assert_eq!(sent, b"own shared twice last");
        }
    }
}
