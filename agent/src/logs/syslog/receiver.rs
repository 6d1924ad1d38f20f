//! Reads all syslog sockets in turn.
//!
//! Readiness is edge-triggered, so a socket stays in a queue until it has nothing more. A connection that is left
//! unread fills its window, which slows its sender. At the limit of connections, new ones wait in the kernel's backlog
//! until one closes or has been idle.

use super::config::{SyslogAddress, SyslogConfig};
use super::connection::SyslogConnection;
use super::listener::SyslogListener;
use super::streams::{MessageArrival, MessageTransport, RoundTime, SyslogStreams};
use super::tls::SyslogTlsFiles;
use crate::logs::counters::LogCounters;
use mio::{Interest, Registry, Token};
use nix::sys::socket::{setsockopt, sockopt};
use rustls::ServerConnection;
use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use strobe_formats::syslog::SyslogFramer;

#[derive(Debug)]
pub(super) struct SyslogReceiver {
    /// A listener's token is its index.
    listeners: Vec<ListenerSlot>,
    tls_files: SyslogTlsFiles,
    connections: HashMap<Token, SyslogConnection>,
    readable: VecDeque<Token>,
    next_token: usize,
    connections_max: usize,
    /// The memory of all unfinished messages.
    held_bytes: usize,
    next_warning_ns: u64,
    buffer: Vec<u8>,
    counters: Arc<LogCounters>,
}

#[derive(Debug)]
struct ListenerSlot {
    address: SyslogAddress,
    listener: Option<SyslogListener>,
    is_readable: bool,
    /// A connection may be waiting that could not be accepted.
    has_waiting: bool,
    last_error: String,
}

impl SyslogReceiver {
    pub(super) fn new(config: &SyslogConfig, counters: Arc<LogCounters>) -> Self {
        let slot = |address: &SyslogAddress| ListenerSlot {
            address: address.clone(),
            listener: None,
            is_readable: false,
            has_waiting: false,
            last_error: String::new(),
        };
        Self {
            listeners: config.addresses.iter().map(slot).collect(),
            tls_files: config.tls.clone(),
            connections: HashMap::new(),
            readable: VecDeque::new(),
            next_token: config.addresses.len(),
            held_bytes: 0,
            connections_max: hugepage_config::available::connections().min(CONNECTIONS_MAX),
            next_warning_ns: 0,
            buffer: vec![0; MESSAGE_BYTES_MAX + 1],
            counters,
        }
    }

    /// Binds the listeners that are not bound, and tries again to accept what is waiting.
    pub(super) fn retry(&mut self, registry: &Registry) {
        for (index, slot) in self.listeners.iter_mut().enumerate() {
            slot.is_readable |= std::mem::take(&mut slot.has_waiting);
            if slot.listener.is_some() {
                continue;
            }
            match SyslogListener::bind(&slot.address, &self.tls_files, registry, Token(index)) {
                Ok(listener) => {
                    log::info!("receiving syslog on {}", slot.address);
                    slot.listener = Some(listener);
                }
                Err(error) => slot.report(&error, &self.counters),
            }
        }
        let unbound = self.listeners.iter().filter(|slot| slot.listener.is_none());
        self.counters.skipped_sources.set(unbound.count() as u64);
    }

    pub(super) fn needs_retry(&self) -> bool {
        self.listeners.iter().any(|slot| slot.listener.is_none() || slot.has_waiting)
    }

    pub(super) fn on_ready(&mut self, token: Token) {
        if let Some(slot) = self.listeners.get_mut(token.0) {
            slot.is_readable = true;
        } else if let Some(connection) = self.connections.get_mut(&token)
            && !std::mem::replace(&mut connection.is_queued, true)
        {
            self.readable.push_back(token);
        }
    }

    /// Returns whether [`Self::read`] has something to do.
    pub(super) fn has_work(&self, streams: &SyslogStreams) -> bool {
        self.listeners.iter().any(|slot| slot.is_readable)
            || !(streams.is_dropping || self.readable.is_empty())
    }

    /// Gives every listener a turn, and connections until the batch is full.
    pub(super) fn read(
        &mut self,
        registry: &Registry,
        streams: &mut SyslogStreams,
        time: RoundTime,
    ) {
        for index in 0..self.listeners.len() {
            if !self.listeners[index].is_readable {
                continue;
            }
            match self.listeners[index].listener {
                Some(SyslogListener::Stream { .. }) => self.accept(index, registry, streams, time),
                _ => self.listeners[index].receive(&mut self.buffer, streams, time),
            }
        }

        for _ in 0..CONNECTION_TURNS_MAX {
            let Some(token) = self.readable.pop_front_if(|_| !streams.is_dropping) else { break };
            self.read_connection(token, streams, time);
            if streams.batch.is_full() {
                break;
            }
        }
        self.counters.sources.set(self.connections.len() as u64);
    }

    /// Closes connections and passes on their unfinished messages, until the batch is full. Returns whether all are closed.
    pub(super) fn close_all(&mut self, streams: &mut SyslogStreams, time: RoundTime) -> bool {
        while let Some(&token) = self.connections.keys().next().filter(|_| !streams.batch.is_full())
        {
            self.close(token, streams, time);
        }
        self.listeners.clear();
        self.connections.is_empty()
    }

    fn accept(
        &mut self,
        index: usize,
        registry: &Registry,
        streams: &mut SyslogStreams,
        time: RoundTime,
    ) {
        let result =
            self.make_room(streams, time).and_then(|()| self.accept_one(index, registry, time));
        let slot = &mut self.listeners[index];
        match result {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => slot.is_readable = false,
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => {}
            Err(error) => {
                slot.is_readable = false;
                slot.has_waiting = true;
                slot.report(&error, &self.counters);
            }
        }
    }

    /// One connection more than the limit is accepted, since only that shows that somebody needs the room.
    fn make_room(&mut self, streams: &mut SyslogStreams, time: RoundTime) -> io::Result<()> {
        if self.connections.len() <= self.connections_max {
            return Ok(());
        }
        let idle =
            self.connections.iter().filter(|(_, connection)| connection.is_idle(time.monotonic_ns));
        let oldest = idle
            .min_by_key(|(_, connection)| connection.active_ns)
            .filter(|_| !streams.is_dropping);
        let token = *oldest
            .ok_or_else(|| {
                io::Error::other(format!(
                    "more than {} senders are connected; further ones wait",
                    self.connections_max
                ))
            })?
            .0;
        self.close(token, streams, time);
        Ok(())
    }

    fn accept_one(&mut self, index: usize, registry: &Registry, time: RoundTime) -> io::Result<()> {
        let Some(SyslogListener::Stream { socket, tls }) = &self.listeners[index].listener else {
            return Ok(());
        };
        let (mut socket, peer) = socket.accept()?;
        setsockopt(&socket, sockopt::KeepAlive, &true)?;
        let tls = tls
            .clone()
            .map(ServerConnection::new)
            .transpose()
            .map_err(io::Error::other)?
            .map(Box::new);

        let token = Token(self.next_token);
        self.next_token += 1;
        let interest = if tls.is_some() {
            Interest::READABLE | Interest::WRITABLE
        } else {
            Interest::READABLE
        };
        registry.register(&mut socket, token, interest)?;
        let connection = SyslogConnection {
            socket,
            peer: peer.ip(),
            tls,
            framer: SyslogFramer::default(),
            active_ns: time.monotonic_ns,
            has_sent: false,
            is_queued: false,
        };
        self.connections.insert(token, connection);
        self.on_ready(token);
        Ok(())
    }

    fn read_connection(&mut self, token: Token, streams: &mut SyslogStreams, time: RoundTime) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        match connection.read(&mut self.buffer[..READ_BYTES]) {
            Ok(0) => self.close(token, streams, time),
            Ok(length) => {
                connection.active_ns = time.monotonic_ns;
                connection.has_sent = true;
                let bytes_max = if self.held_bytes < HELD_BYTES_MAX {
                    MESSAGE_BYTES_MAX
                } else {
                    MESSAGE_BYTES_MIN
                };
                let arrival =
                    MessageArrival { transport: MessageTransport::Stream(connection.peer), time };
                self.held_bytes -= connection.framer.held_bytes();
                connection.framer.push(&self.buffer[..length], bytes_max, &mut |frame| {
                    streams.push(frame.bytes, frame.is_truncated, &arrival);
                });
                self.held_bytes += connection.framer.held_bytes();
                self.readable.push_back(token);
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => connection.is_queued = false,
            Err(error) if error.kind() == ErrorKind::Interrupted => self.readable.push_back(token),
            Err(error) => {
                self.counters.add_error(format_args!("{}: {error}", connection.peer));
                if time.monotonic_ns >= self.next_warning_ns {
                    self.next_warning_ns = time.monotonic_ns + WARNING_INTERVAL_NS;
                    log::warn!("the syslog connection from {} failed: {error}", connection.peer);
                }
                self.close(token, streams, time);
            }
        }
    }

    fn close(&mut self, token: Token, streams: &mut SyslogStreams, time: RoundTime) {
        let Some(mut connection) = self.connections.remove(&token) else { return };
        self.held_bytes -= connection.framer.held_bytes();
        let arrival = MessageArrival { transport: MessageTransport::Stream(connection.peer), time };
        connection
            .framer
            .finish(&mut |frame| streams.push(frame.bytes, frame.is_truncated, &arrival));
        for slot in &mut self.listeners {
            slot.is_readable |= std::mem::take(&mut slot.has_waiting);
        }
    }
}

impl ListenerSlot {
    fn receive(&mut self, buffer: &mut [u8], streams: &mut SyslogStreams, time: RoundTime) {
        for _ in 0..DATAGRAMS_PER_TURN {
            let received = match &self.listener {
                Some(SyslogListener::Udp { socket, .. }) => socket
                    .recv_from(buffer)
                    .map(|(length, peer)| (length, MessageTransport::Udp(peer.ip()))),
                Some(SyslogListener::Unix(socket)) => {
                    socket.recv(buffer).map(|length| (length, MessageTransport::Unix))
                }
                _ => Err(ErrorKind::WouldBlock.into()),
            };
            let Ok((length, transport)) = received else {
                self.is_readable = false;
                break;
            };
            let bytes = &buffer[..length.min(MESSAGE_BYTES_MAX)];
            streams.push(bytes, length > MESSAGE_BYTES_MAX, &MessageArrival { transport, time });
            if streams.batch.is_full() && !streams.is_dropping {
                break;
            }
        }
        streams.add_overflow(self.listener.as_mut().map_or(0, SyslogListener::take_drops).into());
    }

    fn report(&mut self, error: &io::Error, counters: &LogCounters) {
        let advice = match (error.kind(), &self.address) {
            (ErrorKind::PermissionDenied, SyslogAddress::Unix(_)) => {
                "; choose a directory that the agent can write"
            }
            (ErrorKind::PermissionDenied, _) => "; a port below 1024 needs CAP_NET_BIND_SERVICE",
            (ErrorKind::AddrInUse, _) => {
                "; stop the other syslog daemon, or choose another address"
            }
            _ => "",
        };
        let text = format!("{error}{advice}");
        counters.add_error(format_args!("{}: {text}", self.address));
        if text != self.last_error {
            log::warn!("cannot receive syslog on {}: {text}", self.address);
            self.last_error = text;
        }
    }
}

pub(super) const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// The limit while unfinished messages take too much memory. RFC 5425 recommends at least this.
const MESSAGE_BYTES_MIN: usize = 8 << 10;
const HELD_BYTES_MAX: usize = 4 << 20;
pub(super) const CONNECTIONS_MAX: usize =
    if cfg!(any(test, feature = "small")) { 512 } else { 16_384 };
const READ_BYTES: usize = 16 << 10;
const DATAGRAMS_PER_TURN: usize = 256;
const CONNECTION_TURNS_MAX: usize = 64;
const WARNING_INTERVAL_NS: u64 = 60_000_000_000;
