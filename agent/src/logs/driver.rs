//! Joins the log uplink to its socket, its QUIC link and the queue.
//!
//! A wake-up costs more than the work for a small batch. So while batches trickle, the driver is *lazy*: its socket is
//! not polled and the transport's timers rest. The input that queues the next batch takes a turn on its own thread,
//! reads the reply to the previous batch, and sends one datagram. If that reply is missing, or no batch follows within
//! [`LAZY_MAX`], the uplink's thread takes over.

use super::backlog::ResolvedBatch;
use super::metrics::LogReport;
use super::pipelines::PipelineStage;
use super::queue::{BatchReceipt, LogQueue, QueuedBatch};
use super::uplink::{LogRoute, LogUplink};
use crate::clock;
use crate::kernel::epoll::watch_errors_only;
use mio::{Interest, Registry, Token};
use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strobe_wire::link::{
    LinkConfig, LinkSide, LinkSocket, OffloadMode, QuicLink, ReceiveTime, SocketConfig,
    SocketProgress,
};
use strobe_wire::message::AGENT_STOPS;
use strobe_wire::pki::TlsIdentity;

#[derive(Debug)]
pub(super) struct LogDriver {
    uplink: LogUplink,
    /// Opened with the first route, which gives the address family and the identity.
    transport: Option<LogTransport>,
    registry: Registry,
    queue: Arc<LogQueue>,
    /// Of the batches that the uplink holds, in its order.
    receipts: VecDeque<HeldBatch>,
    pub(super) pipelines: PipelineStage,
    was_stalled: bool,
    report: Arc<LogReport>,
    last_turn: Instant,
    is_lazy: bool,
    has_more_work: bool,
}

/// What the log uplink needs to follow the metric uplink.
#[derive(Clone, Debug)]
pub(super) struct LogDestination {
    pub(super) route: LogRoute,
    pub(super) identity: TlsIdentity,
}

/// A batch in the uplink. Pipelines may divide an input's batch into several.
#[derive(Clone, Copy, Debug)]
struct HeldBatch {
    receipt: BatchReceipt,
    is_last_part: bool,
}

#[derive(Debug)]
struct LogTransport {
    socket: LinkSocket,
    link: QuicLink,
    is_ipv4: bool,
    /// `None` while only errors wake the thread.
    interest: Option<Interest>,
}

impl LogDriver {
    pub(super) fn new(
        registry: Registry,
        queue: Arc<LogQueue>,
        report: Arc<LogReport>,
        pipelines: PipelineStage,
        now: Instant,
    ) -> Self {
        let mut uplink = LogUplink::new(getrandom::u64().unwrap_or(1));
        if pipelines.runs_fleet() {
            uplink.mark_as_processed();
        }
        Self {
            uplink,
            pipelines,
            was_stalled: false,
            transport: None,
            registry,
            queue,
            receipts: VecDeque::new(),
            report,
            last_turn: now,
            is_lazy: false,
            has_more_work: false,
        }
    }

    /// Connects to a new destination with the next turn.
    pub(super) fn follow(&mut self, now: Instant, destination: &LogDestination) -> io::Result<()> {
        let LogDestination { route, identity } = destination;
        self.pipelines.on_session(now, route.session);

        let is_ipv4 = route.remote.is_ipv4();
        let transport = match &mut self.transport {
            Some(transport) => transport,
            none => none.insert(LogTransport::open(&self.registry, is_ipv4)?),
        };
        if transport.is_ipv4 != is_ipv4 {
            transport.socket = bind(&self.registry, is_ipv4)?;
            transport.is_ipv4 = is_ipv4;
            transport.interest = Some(Interest::READABLE);
        }

        transport.link.set_identity(identity.clone()).map_err(io::Error::other)?;
        self.uplink.set_route(now, &mut transport.link, *route);
        Ok(())
    }

    /// Reads replies, takes batches from the queue and sends.
    pub(super) fn turn(&mut self, now: Instant) -> io::Result<()> {
        let since = std::mem::replace(&mut self.last_turn, now).min(now);
        let mut received = SocketProgress::Idle;
        if let Some(LogTransport { socket, link, .. }) = &mut self.transport {
            let wall = Duration::from_nanos(u64::try_from(clock::wall_ns()).unwrap_or(0));
            link.set_wall_s(wall.as_secs());
            received = socket.receive_late(ReceiveTime { now, since, wall }, link)?;
            link.on_timeout(now);
            while let Some(event) = link.poll() {
                self.uplink.handle_event(now, &event, link);
            }
        }

        self.acknowledge();
        let taken_bytes = self.take_batches();

        if let Some(transport) = &mut self.transport {
            self.uplink.advance(now, &mut transport.link);
            let sent = transport.socket.transmit(now, &mut transport.link);
            self.has_more_work =
                [received, sent].contains(&SocketProgress::More) || taken_bytes >= TURN_BYTES;

            // A timer that is due very soon may be the pacer's, which holds the batch back.
            let is_sent = sent == SocketProgress::Idle
                && transport.link.timeout().is_none_or(|at| at > now + PACING_MAX);
            self.is_lazy = taken_bytes > 0
                && is_sent
                && !self.has_more_work
                && self.uplink.is_trickling()
                && !self.queue.is_awaited()
                && !self.queue.is_stopping();
            transport.watch(&self.registry, sent, self.is_lazy)?;
        }

        if let Some(why) = self.uplink.take_warning() {
            log::warn!("logs: {why}");
        }
        self.report_status();
        Ok(())
    }

    /// Returns when the next turn is due at the latest.
    pub(super) fn timeout(&self) -> Option<Instant> {
        if self.is_lazy {
            return Some(self.last_turn + LAZY_MAX);
        }
        if self.has_more_work {
            return Some(self.last_turn);
        }
        let of_link = self.transport.as_ref().and_then(|transport| transport.link.timeout());
        of_link.into_iter().chain(self.uplink.timeout()).min()
    }

    pub(super) fn is_lazy(&self) -> bool {
        self.is_lazy
    }

    /// Returns whether acknowledgements can be expected soon.
    pub(super) fn is_delivering(&self) -> bool {
        self.uplink.is_delivering()
    }

    /// Closes the connection.
    pub(super) fn close(&mut self, now: Instant) {
        if let Some(LogTransport { mut socket, mut link, .. }) = self.transport.take() {
            link.close_all(now, AGENT_STOPS);
            socket.transmit(now, &mut link);
        }
        self.is_lazy = false;
        self.report.uplink().is_streaming = false;
    }

    fn report_status(&mut self) {
        let mut status = self.uplink.status();
        let is_stalled = status.last_error.is_empty() && self.pipelines.is_stalled();
        if is_stalled {
            status.last_error = NO_PIPELINES.to_owned();
        }
        if !std::mem::replace(&mut self.was_stalled, is_stalled) && is_stalled {
            log::warn!("logs: {NO_PIPELINES}");
        }
        *self.report.uplink() = status;
    }

    fn acknowledge(&mut self) {
        while let Some(resolved) = self.uplink.poll_resolved() {
            let HeldBatch { receipt, is_last_part } =
                self.receipts.pop_front().expect("each batch has a receipt");
            if let ResolvedBatch::Refused { entries, why } = resolved {
                log::error!(
                    "logs: {entries} entries are lost, because the broker refused them: {why}"
                );
                self.queue.counters(receipt).refused.add(entries);
            }
            if is_last_part {
                self.queue.acknowledge(receipt);
            }
        }
    }

    /// Moves batches from the queue to the uplink. Returns their size.
    fn take_batches(&mut self) -> usize {
        let mut bytes = 0;
        while bytes < TURN_BYTES
            && self.pipelines.is_open()
            && self.uplink.has_room()
            && let Some(batch) = self.queue.take()
        {
            bytes += batch.encoded.len();
            self.push(&batch);
        }
        bytes
    }

    fn push(&mut self, batch: &QueuedBatch) {
        let receipt = batch.receipt;
        if self.pipelines.is_empty() {
            self.uplink.push(&batch.encoded, receipt.entries);
            return self.receipts.push_back(HeldBatch { receipt, is_last_part: true });
        }

        // A batch of which nothing is left is sent all the same, so that acknowledgements stay in order.
        let parts = self.pipelines.process(&batch.encoded, clock::wall_ns());
        let mut encoded = Vec::with_capacity(batch.encoded.len());
        for (number, part) in (1..).zip(&parts) {
            encoded.clear();
            part.encode(&mut encoded);
            let entries = part.runs.iter().map(|run| run.entries.len() as u64).sum();
            self.uplink.push(&encoded, entries);
            self.receipts.push_back(HeldBatch { receipt, is_last_part: number == parts.len() });
        }
    }
}

impl LogTransport {
    fn open(registry: &Registry, is_ipv4: bool) -> io::Result<Self> {
        let socket = bind(registry, is_ipv4)?;
        let link = QuicLink::new(&LinkConfig {
            identity: None,
            side: LinkSide::Agent,
            connections_max: CONNECTIONS_MAX,
            whole_datagrams: socket.keeps_datagrams_whole(),
            // Each turn sets the time before it dials.
            wall_s: 0,
            seed: None,
            accept: None,
        });
        Ok(Self {
            socket,
            link: link.map_err(io::Error::other)?,
            is_ipv4,
            interest: Some(Interest::READABLE),
        })
    }

    /// Chooses the socket's events that wake the uplink's thread.
    fn watch(
        &mut self,
        registry: &Registry,
        sent: SocketProgress,
        is_lazy: bool,
    ) -> io::Result<()> {
        let interest = match sent {
            SocketProgress::Blocked => Some(Interest::READABLE | Interest::WRITABLE),
            _ if is_lazy => None,
            _ => Some(Interest::READABLE),
        };
        if std::mem::replace(&mut self.interest, interest) == interest {
            return Ok(());
        }
        match interest {
            Some(interest) => registry.reregister(self.socket.source(), SOCKET, interest),
            None => watch_errors_only(registry, self.socket.source(), SOCKET),
        }
    }
}

fn bind(registry: &Registry, is_ipv4: bool) -> io::Result<LinkSocket> {
    let bind = match is_ipv4 {
        true => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        false => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    // A buffer that stays empty shows that nothing else waits, which saves a system call.
    let config = SocketConfig { bind, offload: OffloadMode::Auto, batch: 3, kernel_bytes: 0 };
    let mut socket = LinkSocket::bind(&config)?;
    registry.register(socket.source(), SOCKET, Interest::READABLE)?;
    Ok(socket)
}

const SOCKET: Token = Token(0);
/// What one turn takes from the queue. Without a bound, a pipeline that drops all lines would keep replies unread.
const TURN_BYTES: usize = 512 << 10;
const NO_PIPELINES: &str = "lines wait on this host, because it has not received usable pipelines from \
                            the fleet configuration; see `strobe config status`";
/// The connection in use, plus those that are still closing.
const CONNECTIONS_MAX: usize = 8;
/// The broker allows for this delay of QUIC's acknowledgements.
const LAZY_MAX: Duration = Duration::from_millis(500);
/// Less than the earliest retransmission, which allows for the peer's 25 ms of acknowledgement delay.
const PACING_MAX: Duration = Duration::from_millis(20);
