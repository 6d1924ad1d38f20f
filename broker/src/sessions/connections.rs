//! The table of open connections and their streams, and the order in which streams are read.

use super::stream::{StreamAddress, StreamEnd, StreamState};
use foldhash::HashMap;
use std::collections::VecDeque;
use std::net::IpAddr;
use strobe_broker_base::http::response;
use strobe_wire::limits::{API_ANSWER_BYTES_MAX, MESSAGE_BYTES_MAX};
use strobe_wire::link::{Alpn, ConnId, QuicLink, StreamId};
use strobe_wire::message::ApiResponse;
use strobe_wire::pki::CertificateSubject;

#[derive(Debug, Default)]
pub(super) struct ConnectionTable {
    connections: HashMap<ConnId, ConnectionState>,
    streams: HashMap<StreamAddress, StreamState>,
    /// Streams with bytes to read, served round robin. They may have closed since they were queued.
    readable: VecDeque<StreamAddress>,
    /// Readable streams of agents that are held back by backpressure.
    parked: Vec<StreamAddress>,
}

#[derive(Debug)]
pub(super) struct ConnectionState {
    pub(super) alpn: Alpn,
    /// Whom the peer's certificate names. A client that enrols has none.
    pub(super) subject: Option<CertificateSubject>,
    /// The last second in which the peer's certificate is valid.
    pub(super) expires_s: u64,
    /// The address from which an accepted connection made its handshake. Later ones may be unproven.
    pub(super) source: Option<IpAddr>,
    pub(super) streams: Vec<StreamId>,
}

/// Whether a stream is still of use after a flush.
#[must_use]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FlushOutcome {
    Keep,
    /// It is finished or broken, and every part has to forget it.
    Forget,
}

impl ConnectionTable {
    pub(super) fn add(
        &mut self,
        conn: ConnId,
        alpn: Alpn,
        subject: Option<CertificateSubject>,
        expires_s: Option<u64>,
    ) {
        let expires_s = expires_s.unwrap_or(u64::MAX);
        self.connections.insert(
            conn,
            ConnectionState { alpn, subject, expires_s, source: None, streams: Vec::new() },
        );
    }

    /// Removes a connection. Returns its streams, each of which still has to be removed.
    pub(super) fn remove(&mut self, conn: ConnId) -> Vec<StreamId> {
        self.connections.remove(&conn).map(|connection| connection.streams).unwrap_or_default()
    }

    pub(super) fn connection(&self, conn: ConnId) -> Result<&ConnectionState, &'static str> {
        self.connections.get(&conn).ok_or("the connection is closed")
    }

    pub(super) fn subject(&self, conn: ConnId) -> Option<CertificateSubject> {
        self.connections.get(&conn)?.subject
    }

    pub(super) fn ids(&self) -> Vec<ConnId> {
        self.connections.keys().copied().collect()
    }

    pub(super) fn len(&self) -> usize {
        self.connections.len()
    }

    pub(super) fn set_source(&mut self, conn: ConnId, source: IpAddr) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.source = Some(source);
        }
    }

    pub(super) fn add_stream(&mut self, address: StreamAddress, stream: StreamState) {
        if let Some(connection) = self.connections.get_mut(&address.conn) {
            connection.streams.push(address.stream);
        }
        self.streams.insert(address, stream);
    }

    /// Removes a stream and releases it in the transport.
    pub(super) fn remove_stream(
        &mut self,
        link: &mut QuicLink,
        address: StreamAddress,
    ) -> Option<StreamState> {
        if let Some(connection) = self.connections.get_mut(&address.conn) {
            connection.streams.retain(|stream| *stream != address.stream);
        }
        link.release(address.conn, address.stream);
        self.streams.remove(&address)
    }

    pub(super) fn stream(&self, address: StreamAddress) -> Result<&StreamState, &'static str> {
        self.streams.get(&address).ok_or(STREAM_GONE)
    }

    pub(super) fn stream_mut(
        &mut self,
        address: StreamAddress,
    ) -> Result<&mut StreamState, &'static str> {
        self.streams.get_mut(&address).ok_or(STREAM_GONE)
    }

    pub(super) fn streams_of(&self, conn: ConnId) -> impl Iterator<Item = &StreamState> {
        let ids =
            self.connections.get(&conn).into_iter().flat_map(|connection| &connection.streams);
        ids.filter_map(move |&stream| self.streams.get(&StreamAddress { conn, stream }))
    }

    /// Hands the transport as much of a stream's send queue as it takes.
    pub(super) fn flush(&mut self, link: &mut QuicLink, address: StreamAddress) -> FlushOutcome {
        let Some(stream) = self.streams.get_mut(&address) else { return FlushOutcome::Keep };
        stream.send_queue.extend(stream.ack.take());

        // The transport empties the chunks that it takes. The rest waits for `LinkEvent::Writable`.
        let sent = link.send(address.conn, address.stream, stream.send_queue.make_contiguous());
        stream.send_queue.retain(|chunk| !chunk.is_empty());
        if sent.is_err() {
            return FlushOutcome::Forget;
        }

        if stream.send_queue.is_empty() && stream.end != StreamEnd::KeepOpen {
            link.finish(address.conn, address.stream);

            // A half-closed stream stays in the table, and is not to be finished a second time.
            if std::mem::replace(&mut stream.end, StreamEnd::KeepOpen) == StreamEnd::Close {
                return FlushOutcome::Forget;
            }
        }
        FlushOutcome::Keep
    }

    /// Replaces a response by an error if it is longer than the other end accepts.
    pub(super) fn limit_response(&self, conn: ConnId, response: ApiResponse) -> ApiResponse {
        let is_peer = self.connection(conn).is_ok_and(|connection| connection.alpn == Alpn::Peer);
        let bytes_max = if is_peer { MESSAGE_BYTES_MAX } else { API_ANSWER_BYTES_MAX };
        let bytes = response.body.len();
        if bytes <= bytes_max - ENVELOPE_BYTES_MAX {
            return response;
        }

        // The receiver would reject so long a message, and the user would not learn why.
        let why = format!(
            "the response is {} MiB, but at most {} can be sent to another process: use fewer series, a \
             shorter range or a larger step",
            bytes >> 20,
            bytes_max >> 20
        );
        response::error(422, "execution", &why)
    }

    pub(super) fn mark_readable(&mut self, address: StreamAddress) {
        self.readable.push_back(address);
    }

    pub(super) fn next_readable(&mut self) -> Option<StreamAddress> {
        self.readable.pop_front()
    }

    pub(super) fn readable_count(&self) -> usize {
        self.readable.len()
    }

    /// Sets a readable stream aside until [`Self::unpark_all`].
    pub(super) fn park(&mut self, address: StreamAddress) {
        self.parked.push(address);
    }

    pub(super) fn unpark_all(&mut self) {
        self.readable.extend(self.parked.drain(..));
    }
}

const STREAM_GONE: &str = "the stream is closed";
/// Room for what a message holds besides a response's body: status, content type and framing.
const ENVELOPE_BYTES_MAX: usize = 4096;
