//! Looks for machines in the given ranges by opening TCP connections at a limited rate.
//!
//! An accepted connection is closed at once, without sending a byte. A refused or unanswered one finds
//! nothing. Only the ranges and ports of the plan are scanned.

use crate::range::AddressRange;
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, io};

/// What is scanned, and how fast.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScanPlan {
    ranges: Vec<AddressRange>,
    ports: Vec<u16>,
    rate_per_s: u32,
    timeout: Duration,
}

/// Why a scan plan is refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PlanError {
    /// Together the ranges are too large.
    #[error("{addresses} addresses exceed the limit of 65,536 per scan")]
    TooLarge {
        /// The total number of addresses.
        addresses: u32,
    },
    /// A number is out of bounds.
    #[error("{0}")]
    Bounds(&'static str),
}

/// The counts of a finished scan.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ScanReport {
    /// Connections that were tried.
    pub tried: u64,
    /// Tried connections that were accepted.
    pub open: u64,
    /// Tried connections that the machine refused.
    pub refused: u64,
    /// Connections that this machine could not try.
    pub failed: u64,
}

/// A connection attempt that has not been answered yet.
struct PendingConnect {
    stream: TcpStream,
    to: SocketAddr,
    deadline: Instant,
}

impl ScanPlan {
    /// Creates a plan of at most 8 ports and 1,000 connections a second. `timeout` applies to each connection.
    ///
    /// # Errors
    /// The plan is empty or exceeds a limit.
    pub fn new(
        ranges: Vec<AddressRange>,
        ports: Vec<u16>,
        rate_per_s: u32,
        timeout: Duration,
    ) -> Result<Self, PlanError> {
        let addresses = ranges.iter().map(|range| range.count()).fold(0, u32::saturating_add);
        if ADDRESSES_MAX < addresses {
            return Err(PlanError::TooLarge { addresses });
        }

        let require = |holds: bool, why| if holds { Ok(()) } else { Err(PlanError::Bounds(why)) };
        require(0 < addresses, "no range is specified")?;
        require((1..=PORTS_MAX).contains(&ports.len()), "expected 1 to 8 ports")?;
        require(!ports.contains(&0), "0 is not a valid port")?;
        require(
            (1..=RATE_MAX).contains(&rate_per_s),
            "expected 1 to 1,000 connections per second",
        )?;
        require(
            (1..=TIMEOUT_MAX_MS).contains(&timeout.as_millis()),
            "expected a timeout of 1ms to 5s",
        )?;
        Ok(Self { ranges, ports, rate_per_s, timeout })
    }

    /// Returns the number of connections that the scan will try.
    #[must_use]
    pub fn count(&self) -> u64 {
        let addresses: u64 = self.ranges.iter().map(|range| u64::from(range.count())).sum();
        addresses * u64::try_from(self.ports.len()).unwrap_or(u64::MAX)
    }

    fn connections(&self) -> impl Iterator<Item = SocketAddr> {
        let each = self.ranges.iter().flat_map(|range| range.addresses());
        each.flat_map(|address| self.ports.iter().map(move |port| (address, *port).into()))
    }
}

impl fmt::Display for ScanPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ranges: Vec<String> = self.ranges.iter().map(AddressRange::to_string).collect();
        let ports: Vec<String> = self.ports.iter().map(u16::to_string).collect();
        let (count, rate) = (self.count(), u64::from(self.rate_per_s));
        write!(
            f,
            "{} on TCP port {}: {count} connections, at most {rate} per second, about {} s",
            ranges.join(", "),
            ports.join(", "),
            count.div_ceil(rate)
        )
    }
}

/// Runs the scan, and calls `found` for each connection that is accepted.
///
/// # Errors
/// The kernel's poller could not be created or polled.
pub fn scan(
    plan: &ScanPlan,
    clock: fn() -> Instant,
    stopping: &AtomicBool,
    mut found: impl FnMut(IpAddr, u16),
) -> io::Result<ScanReport> {
    let mut poll = Poll::new()?;
    let mut events = Events::with_capacity(256);
    let mut report = ScanReport::default();
    let mut connecting: BTreeMap<usize, PendingConnect> = BTreeMap::new();
    let mut targets = plan.connections().enumerate().peekable();
    let begun = clock();

    while (targets.peek().is_some() || !connecting.is_empty()) && !stopping.load(Ordering::Relaxed)
    {
        // The budget counts from the start, so the average rate holds however long a poll takes.
        let now = clock();
        let allowed =
            now.saturating_duration_since(begun).as_millis() * u128::from(plan.rate_per_s) / 1000;
        while u128::from(report.tried + report.failed) <= allowed
            && let Some((token, to)) = targets.next()
        {
            let attempt = TcpStream::connect(to).and_then(|mut stream| {
                poll.registry().register(&mut stream, Token(token), Interest::WRITABLE)?;
                Ok(stream)
            });
            match attempt {
                Ok(stream) => {
                    report.tried += 1;
                    connecting
                        .insert(token, PendingConnect { stream, to, deadline: now + plan.timeout });
                }
                Err(why) => {
                    report.failed += 1;
                    log::debug!("cannot probe {to}: {why}");
                }
            }
        }

        // The wait is short, because the budget grows and timeouts pass without any event.
        match poll.poll(&mut events, Some(POLL_INTERVAL)) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
            _ => {}
        }

        // A socket also becomes ready when connecting has failed. Only a connected one has a peer address.
        for event in &events {
            let Some(PendingConnect { stream, to, .. }) = connecting.remove(&event.token().0)
            else {
                continue;
            };
            match stream.take_error() {
                Ok(None) if stream.peer_addr().is_ok() => {
                    report.open += 1;
                    found(to.ip(), to.port());
                }
                Ok(Some(why)) if why.kind() == io::ErrorKind::ConnectionRefused => {
                    report.refused += 1;
                }
                _ => {}
            }
        }

        // Dropping a stream abandons its connection attempt.
        let now = clock();
        connecting.retain(|_, pending| now < pending.deadline);
    }
    Ok(report)
}

/// A /16 of IPv4.
const ADDRESSES_MAX: u32 = 65_536;
const PORTS_MAX: usize = 8;
/// With the longest timeout, 5,000 connections are open at once.
const RATE_MAX: u32 = 1_000;
const TIMEOUT_MAX_MS: u128 = 5_000;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[expect(clippy::disallowed_methods, reason = "a test of what runs in real time")]
    fn clock() -> Instant {
        Instant::now()
    }

    fn plan(ranges: &[&str], ports: &[u16], rate_per_s: u32) -> Result<ScanPlan, PlanError> {
        let ranges = ranges.iter().map(|range| range.parse().unwrap()).collect();
        ScanPlan::new(ranges, ports.to_vec(), rate_per_s, Duration::from_secs(1))
    }

    #[test]
    fn open_ports_are_found_at_the_given_rate() {
        let listener = TcpListener::bind("127.0.0.3:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let plan = plan(&["127.0.0.0/28"], &[port], 20).unwrap();
        let mut found = Vec::new();
        let begun = clock();
        let scanned =
            scan(&plan, clock, &AtomicBool::new(false), |ip, port| found.push((ip, port)));
        let took = begun.elapsed();
        assert_eq!(found, [("127.0.0.3".parse().unwrap(), port)]);
        let told = ScanReport { tried: 14, open: 1, refused: 13, failed: 0 };
        assert_eq!(scanned.unwrap(), told);
        // The first goes at once, the fourteenth 650 ms later.
        assert!(Duration::from_millis(640) <= took, "{took:?}");
    }

    #[test]
    fn a_scan_that_is_told_to_stop_stops() {
        let plan = plan(&["127.0.0.0/24"], &[1], 1).unwrap();
        let scanned = scan(&plan, clock, &AtomicBool::new(true), |_, _| {}).unwrap();
        assert_eq!(scanned, ScanReport::default());
    }

    #[test]
    fn a_plan_says_what_it_will_do_and_refuses_too_much() {
        let told = plan(&["10.0.0.0/24", "10.0.2.1"], &[22, 9100], 50).unwrap().to_string();
        let wanted = "10.0.0.0/24, 10.0.2.1/32 on TCP port 22, 9100: 510 connections, at most 50 per second, about 11 s";
        assert_eq!(told, wanted);
        let why = plan(&["10.0.0.0/16", "10.1.0.0/24"], &[22], 50).unwrap_err().to_string();
        assert_eq!(why, "65788 addresses exceed the limit of 65,536 per scan");
        for (ports, rate) in [(vec![], 1), (vec![0], 1), (vec![1; 9], 1), (vec![1], 0)] {
            assert!(plan(&["10.0.0.1"], &ports, rate).is_err(), "{ports:?} {rate}");
        }
        assert!(plan(&["10.0.0.1"], &[1], 1_001).is_err() && plan(&[], &[1], 1).is_err());
    }
}
