//! Connects to whichever of a server's addresses answers first (RFC 8305), so that a silent one costs a moment.

use crate::system::clock::monotonic;
use mio::{Events, Interest, Poll, Token};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, LazyBuffers, NextTimeout, Transport,
};

/// ureq's own transport cannot be made from a socket.
#[derive(Debug)]
pub(super) struct RacedTransport {
    stream: TcpStream,
    buffers: LazyBuffers,
}

/// Returns a blocking connection, or the error of the attempt that failed last.
pub fn connect_to_first(addresses: &[SocketAddr], deadline: Instant) -> io::Result<TcpStream> {
    let mut poll = Poll::new()?;
    let mut events = Events::with_capacity(addresses.len().max(1));
    let mut untried = alternate_families(addresses).into_iter();
    let mut attempts: Vec<mio::net::TcpStream> = Vec::new();
    let mut failure = io::Error::from(ErrorKind::AddrNotAvailable);
    loop {
        match untried.next().map(mio::net::TcpStream::connect) {
            Some(Ok(mut attempt)) => {
                poll.registry().register(&mut attempt, Token(0), Interest::WRITABLE)?;
                attempts.push(attempt);
            }
            // A machine without IPv6 fails here, which says less than what the server has answered.
            Some(Err(_)) if failure.kind() == ErrorKind::ConnectionRefused => continue,
            Some(Err(why)) => {
                failure = why;
                continue;
            }
            None if attempts.is_empty() => return Err(failure),
            None => {}
        }

        let time_left = deadline.checked_duration_since(monotonic()).ok_or(ErrorKind::TimedOut)?;
        match poll.poll(&mut events, Some(time_left.min(HEAD_START))) {
            Err(why) if why.kind() != ErrorKind::Interrupted => return Err(why),
            _ => {}
        }
        for attempt in std::mem::take(&mut attempts) {
            match attempt.take_error()? {
                Some(why) => failure = why,
                None if attempt.peer_addr().is_err() => attempts.push(attempt),
                None => {
                    let stream = TcpStream::from(attempt);
                    return stream.set_nonblocking(false).map(|()| stream);
                }
            }
        }
    }
}

/// Where one family is broken, all of its addresses are.
fn alternate_families(addresses: &[SocketAddr]) -> Vec<SocketAddr> {
    let mut counts = [0_usize; 2];
    let mut ranked = Vec::from_iter(addresses.iter().map(|address| {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        (*count, *address)
    }));
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| address).collect()
}

impl RacedTransport {
    pub(super) fn open(details: &ConnectionDetails<'_>) -> Result<Self, Error> {
        let ConnectionDetails { addrs, config, timeout, .. } = details;
        let deadline = monotonic() + CONNECT_TIME_MAX.min(*timeout.after);
        let stream =
            connect_to_first(addrs, deadline).map_err(|why| client_error(why, *timeout))?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            buffers: LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size()),
        })
    }
}

impl Transport for RacedTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.set_write_timeout(socket_timeout(timeout)?)?;
        self.stream
            .write_all(&self.buffers.output()[..amount])
            .map_err(|why| client_error(why, timeout))
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.set_read_timeout(socket_timeout(timeout)?)?;
        let len = loop {
            match self.stream.read(self.buffers.input_append_buf()) {
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                read => break read.map_err(|why| client_error(why, timeout))?,
            }
        };
        self.buffers.input_appended(len);
        Ok(len > 0)
    }

    /// An idle connection has nothing to read, not even its end.
    fn is_open(&mut self) -> bool {
        self.stream.set_nonblocking(true).is_ok()
            && self.stream.peek(&mut [0]).is_err_and(|why| why.kind() == ErrorKind::WouldBlock)
            && self.stream.set_nonblocking(false).is_ok()
    }
}

pub(super) fn socket_timeout(timeout: NextTimeout) -> Result<Option<Duration>, Error> {
    match *timeout.after {
        Duration::ZERO => Err(Error::Timeout(timeout.reason)),
        left => Ok((!timeout.after.is_not_happening()).then_some(left)),
    }
}

pub(super) fn client_error(error: io::Error, timeout: NextTimeout) -> Error {
    match error.kind() {
        ErrorKind::TimedOut | ErrorKind::WouldBlock => Error::Timeout(timeout.reason),
        _ => Error::Io(error),
    }
}

/// As RFC 8305 recommends.
const HEAD_START: Duration = Duration::from_millis(250);
/// The kernel gives up before this.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(600);
