//! Receives Graphite plaintext over TCP and UDP.
//!
//! Nothing is read while the store refuses. TCP senders then wait, and the kernel drops datagrams, which is counted.

use crate::keys::MetricSettings;
use crate::write_origin::WriteOrigin;
use crate::write_service::WriteService;
use mio::net::{TcpListener, TcpStream, UdpSocket};
use mio::{Events, Interest, Poll, Token};
use nix::sys::socket::{setsockopt, sockopt};
use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind, Read};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::line_buffer::LineBuffer;
use strobe_formats::line_metrics::graphite;

struct GraphiteServer {
    poll: Poll,
    events: Events,
    listener: TcpListener,
    datagrams: UdpSocket,
    senders: HashMap<Token, GraphiteSender>,
    /// The senders that may have more to read, each once.
    ready: VecDeque<Token>,
    last_token: Token,
    buffer: Vec<u8>,
    complaint: Option<String>,
}

struct GraphiteSender {
    stream: TcpStream,
    lines: LineBuffer,
    is_ready: bool,
}

/// Starts listening for Graphite, if that is configured.
pub fn start(parts: &BrokerParts, writes: &Arc<WriteService>) -> Result<(), BrokerError> {
    let settings =
        MetricSettings::of(&parts.config.settings).expect("`config::parse` has checked them");
    let Some(address) = settings.graphite else { return Ok(()) };
    let mut server = GraphiteServer::bind(address)
        .map_err(BrokerError::io("listen on the address in broker.graphite"))?;
    let origin = WriteOrigin::local("graphite".to_owned(), settings.graphite_scope);
    let writes = Arc::clone(writes);
    let stopping = parts.threads.stop_flag();

    let mut reported_ms = 0;
    let mut wait = POLL_WAIT;
    parts.threads.repeat("strobe-graphite", move || {
        let text = server.receive(wait);
        wait = if text.is_empty() && server.ready.is_empty() { POLL_WAIT } else { Duration::ZERO };
        let mistake =
            writes.route_lines_with_retries(graphite::decode(&text, wall_ms()), &origin, &stopping);
        server.complaint = server.complaint.take().or(mistake);

        if wall_ms().abs_diff(reported_ms) >= REPORT_EVERY_MS {
            reported_ms = wall_ms();
            server.complaint.take().inspect(|why| log::warn!("Graphite: {why}"));
            writes
                .lines
                .dropped_datagrams
                .fetch_max(server.dropped_datagrams().unwrap_or(0), Ordering::Relaxed);
        }
        Duration::ZERO
    })
}

impl GraphiteServer {
    fn bind(address: SocketAddr) -> io::Result<Self> {
        let poll = Poll::new()?;
        let mut listener = TcpListener::bind(address)?;
        let mut datagrams = UdpSocket::bind(address)?;
        setsockopt(&datagrams, sockopt::RcvBuf, &(8 << 20))?;
        // Connections inherit it, and so those of vanished hosts end.
        setsockopt(&listener, sockopt::KeepAlive, &true)?;
        poll.registry().register(&mut listener, Token(0), Interest::READABLE)?;
        poll.registry().register(&mut datagrams, Token(0), Interest::READABLE)?;
        Ok(Self {
            poll,
            events: Events::with_capacity(1024),
            listener,
            datagrams,
            senders: HashMap::new(),
            ready: VecDeque::new(),
            last_token: Token(0),
            buffer: vec![0; 64 << 10],
            complaint: None,
        })
    }

    /// Returns whole lines.
    fn receive(&mut self, wait: Duration) -> Vec<u8> {
        // Only a signal makes it fail.
        drop(self.poll.poll(&mut self.events, Some(wait)));
        for token in self.events.iter().map(mio::event::Event::token) {
            if self
                .senders
                .get_mut(&token)
                .is_some_and(|it| !std::mem::replace(&mut it.is_ready, true))
            {
                self.ready.push_back(token);
            }
        }
        if let Some(why) = self.accept().err().filter(|why| why.kind() != ErrorKind::WouldBlock) {
            self.complaint = Some(format!("cannot accept a connection: {why}"));
        }

        let mut text = Vec::new();
        while text.len() < BATCH_BYTES / 2
            && let Ok(length) = self.datagrams.recv(&mut self.buffer)
        {
            text.extend_from_slice(&self.buffer[..length]);
            text.push(b'\n');
        }
        let mut read_bytes = text.len();
        while read_bytes < BATCH_BYTES
            && let Some(token) = self.ready.pop_front()
        {
            let Some(mut sender) = self.senders.remove(&token) else { continue };
            match sender.stream.read(&mut self.buffer) {
                Ok(length @ 1..) => {
                    read_bytes += length;
                    sender.lines.push(&self.buffer[..length], &mut text);
                    self.ready.push_back(token);
                }
                Err(why) if why.kind() == ErrorKind::WouldBlock => sender.is_ready = false,
                _ => {
                    sender.lines.finish(&mut text);
                    continue;
                }
            }
            self.senders.insert(token, sender);
        }
        text
    }

    fn accept(&mut self) -> io::Result<()> {
        while self.senders.len() < SENDERS_MAX {
            let (mut stream, _) = self.listener.accept()?;
            self.last_token.0 += 1;
            self.poll.registry().register(&mut stream, self.last_token, Interest::READABLE)?;
            self.senders.insert(
                self.last_token,
                GraphiteSender { stream, lines: LineBuffer::default(), is_ready: false },
            );
        }
        Err(io::Error::other(format!("{SENDERS_MAX} are open")))
    }

    /// A socket's line has its inode in the tenth column, and its drops in the last.
    fn dropped_datagrams(&self) -> Option<u64> {
        let inode = nix::sys::stat::fstat(&self.datagrams).ok()?.st_ino.to_string();
        let path = if self.datagrams.local_addr().ok()?.is_ipv4() {
            "/proc/net/udp"
        } else {
            "/proc/net/udp6"
        };
        let table = std::fs::read_to_string(path).ok()?;
        let line = table.lines().find(|line| line.split_whitespace().nth(9) == Some(&inode))?;
        line.split_whitespace().last()?.parse().ok()
    }
}

const SENDERS_MAX: usize = 4096;
const BATCH_BYTES: usize = 1 << 20;
const POLL_WAIT: Duration = Duration::from_millis(200);
const REPORT_EVERY_MS: u64 = 5_000;
