//! A UDP socket for a [`QuicLink`]: batches in and out, with the kernel's segmentation offload (GSO,
//! GRO) where it has it. Measured on Linux 6.18: 3.6 → 1.1 µs a datagram sent, 0.96 → 0.28
//! received.
//!
//! Datagrams that the kernel rejects (an oversized MTU probe, no route) are dropped and counted, and QUIC
//! retransmits their content. Those it has no buffer space for are kept and sent first next time.

mod parallel;

use super::{IncomingDatagram, OutgoingDatagrams, QuicLink};
use bytes::BytesMut;
use mio::net::UdpSocket;
use nix::errno::Errno;
use nix::sys::socket::{
    ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt,
};
use quinn_udp::{BATCH_SIZE, EcnCodepoint, RecvMeta, UdpSockRef, UdpSocketState};
use std::fmt;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The configuration of a link's socket.
#[derive(Clone, Copy, Debug)]
pub struct SocketConfig {
    /// Where to listen; port 0 is any.
    pub bind: SocketAddr,
    /// Whether many datagrams may go in one call.
    pub offload: OffloadMode,
    /// The number of buffers each way: 1 for an agent, 32 for a broker. With offload, one receives 64 KiB.
    pub batch: usize,
    /// Size asked for the kernel's buffers, each way; 0 leaves them as they are.
    pub kernel_bytes: usize,
}

/// Whether to use GSO and GRO.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffloadMode {
    /// Where the kernel has them.
    Auto,
    /// Never: one datagram a call, for network drivers that get it wrong.
    Off,
}

/// How far [`LinkSocket::receive`] or [`LinkSocket::transmit`] got.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SocketProgress {
    /// Nothing is left to do: wait for the socket or the link's timeout.
    Idle,
    /// The kernel's send buffer is full: wait until the socket is writable.
    Blocked,
    /// The budget of one turn is used up: run the rest of the loop, then call again without waiting.
    More,
}

/// The clock readings needed to work out when waiting datagrams arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReceiveTime {
    /// The current monotonic time.
    pub now: Instant,
    /// When the socket was last read. No waiting datagram arrived before that.
    pub since: Instant,
    /// The current wall time since 1970, which is the clock of the kernel's timestamps.
    pub wall: Duration,
}

/// The UDP socket below a link, with its offloads.
pub struct LinkSocket {
    io: UdpSocket,
    /// A duplicate of `io`, made when helper threads first send.
    shared_io: Option<Arc<OwnedFd>>,
    state: Arc<UdpSocketState>,
    offload: OffloadMode,
    receive: Vec<Vec<u8>>,
    send: Vec<SendBuffer>,
    received: u64,
    dropped: u64,
    errors: ErrorQueue,
}

/// What one call to the kernel sends.
#[derive(Default)]
struct SendBuffer {
    bytes: Vec<u8>,
    /// Set until the kernel has taken or refused them.
    unsent: Option<OutgoingDatagrams>,
}

/// The state of the kernel's queue of ICMP errors: `IP_RECVERR` in ip(7).
#[derive(Clone, Copy, PartialEq, Eq)]
enum ErrorQueue {
    Off,
    Empty,
    /// Each error also fails the socket's next call, whomever that is for, and this has happened.
    Filled,
}

impl LinkSocket {
    /// Binds a UDP socket and sets up its offloads and buffers.
    ///
    /// # Errors
    /// The socket could not be bound or configured.
    pub fn bind(config: &SocketConfig) -> io::Result<Self> {
        let io = UdpSocket::bind(config.bind)?;
        let state = Arc::new(UdpSocketState::new(UdpSockRef::from(&io))?);

        if config.offload == OffloadMode::Off {
            // This fails on a kernel without GRO, where it is off anyway.
            let _ = setsockopt(&io, sockopt::UdpGroSegment, &false);
        }
        if config.kernel_bytes != 0 {
            // This is only a request: the kernel clamps it to its own limit.
            let _ = state.set_recv_buffer_size(UdpSockRef::from(&io), config.kernel_bytes);
            let _ = state.set_send_buffer_size(UdpSockRef::from(&io), config.kernel_bytes);
        }

        // With GRO, one buffer receives many datagrams joined together.
        let buffer_bytes = match config.offload {
            OffloadMode::Auto if 1 < state.gro_segments() => GRO_BYTES,
            OffloadMode::Auto | OffloadMode::Off => DATAGRAM_BYTES,
        };
        // Zeroed pages cost memory only once they are touched, and most of these never are.
        let buffers = 0..config.batch.clamp(1, BATCH_SIZE);
        let receive = buffers.clone().map(|_| vec![0; buffer_bytes]).collect();
        let send = buffers.map(|_| SendBuffer::default()).collect();
        let offload = config.offload;
        let errors = ErrorQueue::Off;
        Ok(Self {
            io,
            shared_io: None,
            state,
            offload,
            receive,
            send,
            received: 0,
            dropped: 0,
            errors,
        })
    }

    /// Has the kernel keep ICMP errors. From then on, call [`Self::report_closed_ports`] after each receive.
    pub fn collect_errors(&mut self) {
        // Without them a dead peer is only noticed later.
        let _ = self.state.enable_transport_errors(UdpSockRef::from(&self.io));
        self.errors = ErrorQueue::Filled;
    }

    /// Tells `link` of the peers whose port was found closed. It makes no system call unless there are errors.
    pub fn report_closed_ports(&mut self, now: Instant, link: &mut QuicLink) {
        if self.errors != ErrorQueue::Filled {
            return;
        }

        // quinn-udp reads this queue too, but does not say to whom the datagram was sent.
        let mut control = [0; ERROR_CONTROL_BYTES];
        let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
        for _ in 0..TURN_CALLS * BATCH_SIZE {
            // The datagram is not wanted, but without a buffer qemu-user reports an empty message instead of EAGAIN.
            let mut first_byte = [0];
            let mut buffers = [IoSliceMut::new(&mut first_byte)];
            let fd = self.io.as_raw_fd();
            let error = recvmsg::<SockaddrStorage>(fd, &mut buffers, Some(&mut control), flags);
            let Ok(error) = error else {
                self.errors = ErrorQueue::Empty;
                return;
            };

            let is_refusal = error.cmsgs().into_iter().flatten().any(|message| match message {
                ControlMessageOwned::Ipv4RecvErr(error, _)
                | ControlMessageOwned::Ipv6RecvErr(error, _) => {
                    error.ee_errno == Errno::ECONNREFUSED as u32
                }
                _ => false,
            });
            if let Some(remote) = error.address.filter(|_| is_refusal).and_then(socket_address) {
                link.on_port_unreachable(now, remote);
            }
        }
    }

    /// Returns the socket, to be registered with a `mio::Poll` as readable and writable.
    pub fn source(&mut self) -> &mut UdpSocket {
        &mut self.io
    }

    /// Returns the address that the socket is bound to.
    ///
    /// # Errors
    /// The system call failed.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.local_addr()
    }

    /// Returns whether the kernel never fragments datagrams ([`super::LinkConfig::whole_datagrams`]).
    #[must_use]
    pub fn keeps_datagrams_whole(&self) -> bool {
        !self.state.may_fragment()
    }

    /// Returns the maximum number of datagrams per send call, which is 1 without offload.
    #[must_use]
    pub fn segments(&self) -> usize {
        match self.offload {
            OffloadMode::Auto => self.state.max_gso_segments().min(SEGMENTS_MAX),
            OffloadMode::Off => 1,
        }
    }

    /// Returns how many datagrams have come since the last call.
    pub fn take_received_count(&mut self) -> u64 {
        std::mem::take(&mut self.received)
    }

    /// Hands what has come in to `link`, at most `TURN_CALLS` batches.
    ///
    /// # Errors
    /// The socket is broken.
    pub fn receive(&mut self, now: Instant, link: &mut QuicLink) -> io::Result<SocketProgress> {
        self.receive_late(ReceiveTime { now, since: now, wall: Duration::ZERO }, link)
    }

    /// Like [`Self::receive`], for a caller that reads the socket rarely. Each datagram is passed on with
    /// the time at which the kernel received it, so that round-trip estimates stay accurate.
    ///
    /// # Errors
    /// The socket is broken.
    pub fn receive_late(
        &mut self,
        late: ReceiveTime,
        link: &mut QuicLink,
    ) -> io::Result<SocketProgress> {
        let progress = self.receive_batches(late, link)?;
        link.accept_queue.is_socket_behind = progress == SocketProgress::More;
        Ok(progress)
    }

    fn receive_batches(
        &mut self,
        mut late: ReceiveTime,
        link: &mut QuicLink,
    ) -> io::Result<SocketProgress> {
        let mut meta = [RecvMeta::default(); BATCH_SIZE];
        for _ in 0..TURN_CALLS {
            // The slices live in a fixed array, so that no list is allocated for each call.
            let buffers = self.receive.len();
            let mut slices: [IoSliceMut<'_>; BATCH_SIZE] =
                std::array::from_fn(|_| IoSliceMut::new(&mut []));
            for (slice, buffer) in slices.iter_mut().zip(&mut self.receive) {
                *slice = IoSliceMut::new(buffer);
            }

            let batch = slices.get_mut(..buffers).unwrap_or_default();
            let count = match self.state.recv(UdpSockRef::from(&self.io), batch, &mut meta) {
                Ok(count) => count,
                Err(error) => match error.kind() {
                    io::ErrorKind::WouldBlock => return Ok(SocketProgress::Idle),
                    _ if self.errors != ErrorQueue::Off => {
                        self.errors = ErrorQueue::Filled;
                        continue;
                    }
                    // `ConnectionRefused` is the ICMP reply to an earlier datagram; the socket is fine.
                    io::ErrorKind::Interrupted | io::ErrorKind::ConnectionRefused => continue,
                    _ => return Err(error),
                },
            };

            for (meta, buffer) in meta.iter().zip(&self.receive).take(count) {
                // Advancing `since` keeps the times that the link sees from going backwards.
                late.since = late.arrival(meta.timestamp);
                deliver(late.since, link, meta, buffer);
                self.received += meta.len.div_ceil(meta.stride.max(1)) as u64;
            }

            if count < buffers {
                // A short batch means that the queue is empty, which saves the call that would say so.
                return Ok(SocketProgress::Idle);
            }
        }

        // mio is edge-triggered: datagrams left in the queue raise no new event, so the caller must not
        // wait.
        Ok(SocketProgress::More)
    }

    /// Sends what `link` has to send, in at most `TURN_CALLS` times `BATCH_SIZE` calls.
    pub fn transmit(&mut self, now: Instant, link: &mut QuicLink) -> SocketProgress {
        let mut buffers = std::mem::take(&mut self.send);
        let progress = self.transmit_batches(now, link, &mut buffers);
        self.send = buffers;
        progress
    }

    fn transmit_batches(
        &mut self,
        now: Instant,
        link: &mut QuicLink,
        buffers: &mut [SendBuffer],
    ) -> SocketProgress {
        let segments = self.segments();
        for _ in 0..TURN_CALLS * BATCH_SIZE / buffers.len() {
            // The link already counts blocked datagrams as sent, so they go out before it is asked for more.
            let is_blocked = buffers.iter().any(|buffer| buffer.unsent.is_some());
            let has_more = is_blocked || fill_send_buffers(buffers, now, link, segments);

            for buffer in buffers.iter_mut() {
                if buffer.unsent.is_some_and(|transmit| !self.send(&transmit, &buffer.bytes)) {
                    return SocketProgress::Blocked;
                }
                buffer.unsent = None;
            }
            if !has_more {
                return SocketProgress::Idle;
            }
        }
        SocketProgress::More
    }

    /// Returns whether the datagrams were sent or dropped. If not, they have to be tried again.
    fn send(&mut self, transmit: &OutgoingDatagrams, bytes: &[u8]) -> bool {
        let outgoing = udp_transmit(transmit, bytes);

        let mut may_repeat = self.errors != ErrorQueue::Off;
        loop {
            match self.state.try_send(UdpSockRef::from(&self.io), &outgoing) {
                Ok(()) => return true,
                Err(error) => match error.kind() {
                    io::ErrorKind::Interrupted => {}
                    io::ErrorKind::WouldBlock => return false,
                    // The error may be about an earlier datagram, and then this one has not been tried.
                    _ if std::mem::take(&mut may_repeat) => self.errors = ErrorQueue::Filled,
                    _ => {
                        // The socket serves all connections, so one unreachable peer must not hold it up.
                        self.dropped += 1;
                        return true;
                    }
                },
            }
        }
    }
}

impl ReceiveTime {
    /// Converts a kernel timestamp to an arrival time. The result stays between `since` and `now` even if
    /// the wall clock was stepped.
    fn arrival(self, stamp: Option<Duration>) -> Instant {
        let waited = stamp.map_or(Duration::ZERO, |stamp| self.wall.saturating_sub(stamp));
        self.now.checked_sub(waited).map_or(self.since, |came| came.max(self.since))
    }
}

impl fmt::Debug for LinkSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket")
            .field("io", &self.io)
            .field("segments", &self.segments())
            .field("dropped", &self.dropped)
            .finish_non_exhaustive()
    }
}

/// Takes datagrams from `link` until it has no more or all buffers are full. Returns whether they are.
///
/// Making a whole batch before sending any of it keeps QUIC's code, and then the kernel's, in the cache.
fn fill_send_buffers(
    buffers: &mut [SendBuffer],
    now: Instant,
    link: &mut QuicLink,
    segments: usize,
) -> bool {
    for buffer in buffers {
        buffer.bytes.clear();
        buffer.unsent = link.transmit(now, segments, &mut buffer.bytes);
        if buffer.unsent.is_none() {
            return false;
        }
    }
    true
}

/// Splits a buffer that GRO has coalesced, and passes each datagram to `link`.
fn deliver(now: Instant, link: &mut QuicLink, meta: &RecvMeta, buffer: &[u8]) {
    let mut bytes = buffer.get(..meta.len).unwrap_or(buffer);

    // An empty datagram has a stride of 0, with which the loop would never advance.
    while !bytes.is_empty() && meta.stride != 0 {
        let (one, rest) = bytes.split_at_checked(meta.stride).unwrap_or((bytes, &[]));
        bytes = rest;

        // quinn-proto decrypts in place and keeps the bytes, so it gets a copy and the buffer is reused.
        link.handle(
            now,
            IncomingDatagram {
                from: meta.addr,
                to: meta.dst_ip,
                ecn: meta.ecn.map_or(0, |ecn| ecn as u8),
                bytes: BytesMut::from(one),
            },
        );
    }
}

fn udp_transmit<'b>(transmit: &OutgoingDatagrams, bytes: &'b [u8]) -> quinn_udp::Transmit<'b> {
    quinn_udp::Transmit {
        destination: transmit.to,
        ecn: EcnCodepoint::from_bits(transmit.ecn),
        contents: bytes.get(..transmit.bytes).unwrap_or_default(),
        segment_size: transmit.segment_bytes,
        src_ip: transmit.from,
    }
}

fn socket_address(address: SockaddrStorage) -> Option<SocketAddr> {
    let v4 = address.as_sockaddr_in().map(|v4| SocketAddr::from(*v4));
    v4.or_else(|| address.as_sockaddr_in6().map(|v6| SocketAddr::from(*v6)))
}

/// An error with its sender, and what every datagram carries: time, destination and type of service.
const ERROR_CONTROL_BYTES: usize = 256;
/// Batches or sends in one turn of the loop, so that one flood does not starve the rest.
const TURN_CALLS: usize = 8;
/// The kernel joins datagrams up to the largest IP packet.
const GRO_BYTES: usize = 64 << 10;
/// quinn-proto announces at most 1,472 + IPv6's difference; anything longer is not ours.
const DATAGRAM_BYTES: usize = 2048;
/// 10 datagrams of 1,452 bytes: a transmit of one connection stays under 16 KiB (quinn's choice).
const SEGMENTS_MAX: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::{DialMode, LinkConfig, LinkSide};
    use nix::sys::socket::{AddressFamily, SockFlag, SockType, send, socketpair};

    /// Returns a socket on which every send would block, and its other end. UDP never blocks on loopback, so
    /// this is a Unix socket of a type that ignores destinations.
    fn full_socket() -> (UdpSocket, OwnedFd) {
        let (ours, theirs) =
            socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_NONBLOCK)
                .unwrap();
        while send(ours.as_raw_fd(), &[0], MsgFlags::empty()).is_ok() {}
        (UdpSocket::from(ours), theirs)
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "real sockets run on the real clock")]
    fn a_batch_that_finds_no_room_is_sent_later_and_once() {
        let (bind, now) = ("127.0.0.1:0".parse().unwrap(), Instant::now());
        let config = SocketConfig { bind, offload: OffloadMode::Off, batch: 3, kernel_bytes: 0 };
        let mut socket = LinkSocket::bind(&config).unwrap();
        let mut link = QuicLink::new(&LinkConfig {
            identity: None,
            side: LinkSide::Agent,
            connections_max: 8,
            whole_datagrams: false,
            wall_s: 0,
            seed: None,
            accept: None,
        })
        .unwrap();

        // Each peer is owed one datagram, and there are more of them than a batch holds.
        let peers = [(); 8].map(|()| std::net::UdpSocket::bind(bind).unwrap());
        for peer in &peers {
            let dial = DialMode::Enrol { fingerprint: [0; 32] };
            link.connect(now, peer.local_addr().unwrap(), &dial).unwrap();
        }

        let (full, _other_end) = full_socket();
        let real = std::mem::replace(&mut socket.io, full);
        for _ in 0..2 {
            assert_eq!(socket.transmit(now, &mut link), SocketProgress::Blocked);
        }
        socket.io = real;
        assert_eq!(socket.transmit(now, &mut link), SocketProgress::Idle);

        for peer in &peers {
            peer.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
            assert_eq!(peer.recv(&mut [0; DATAGRAM_BYTES]).unwrap(), 1200);
            peer.set_nonblocking(true).unwrap();
            assert!(peer.recv(&mut [0; DATAGRAM_BYTES]).is_err());
        }
    }
}
