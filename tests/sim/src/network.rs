//! A network that loses, duplicates, delays, reorders and damages datagrams, and whose links can be cut,
//! flap or congest. Times are the world's, in microseconds.

use crate::random::random_stream;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use strobe_wire::random::SeededRandom;

/// The datagrams in flight, and the faults of the links.
pub(crate) struct SimNetwork {
    /// Keyed by arrival time and a serial number.
    in_flight: BTreeMap<(u64, u64), InFlightDatagram>,
    seed: u64,
    /// One stream per sender, so that an extra datagram of one does not change the fate of another's.
    rngs: BTreeMap<u64, SeededRandom>,
    pub(crate) loss_percent: u64,
    pub(crate) delay_ms: u64,
    pub(crate) damage_percent: u64,
    cuts: BTreeMap<(u64, u64), NetworkCut>,
    clogs: BTreeMap<(u64, u64), Congestion>,
    pub(crate) datagrams: u64,
    pub(crate) lost: u64,
    /// A hash of the time, the ends and the length of every datagram.
    pub(crate) digest: u64,
}

/// A datagram on its way.
#[derive(Clone)]
pub(crate) struct InFlightDatagram {
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    pub(crate) ecn: u8,
    pub(crate) bytes: Vec<u8>,
}

struct NetworkCut {
    until_us: u64,
    flapping: bool,
}

/// A link that carries one datagram every `each_us`, and whose queue is empty again at `free_us`.
struct Congestion {
    until_us: u64,
    each_us: u64,
    free_us: u64,
}

impl SimNetwork {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            in_flight: BTreeMap::new(),
            seed,
            rngs: BTreeMap::new(),
            loss_percent: 0,
            delay_ms: 5,
            damage_percent: 0,
            cuts: BTreeMap::new(),
            clogs: BTreeMap::new(),
            datagrams: 0,
            lost: 0,
            digest: 0xcbf2_9ce4_8422_2325,
        }
    }

    /// Cuts one direction of a link until `until_us`. A flapping link works every other 100 ms.
    pub(crate) fn cut(&mut self, from: u64, to: u64, until_us: u64, flapping: bool) {
        self.cuts.insert((from, to), NetworkCut { until_us, flapping });
    }

    pub(crate) fn clog(&mut self, from: u64, to: u64, until_us: u64, each_us: u64) {
        self.clogs.insert((from, to), Congestion { until_us, each_us, free_us: 0 });
    }

    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
        self.clogs.clear();
        (self.loss_percent, self.delay_ms, self.damage_percent) = (0, 5, 0);
    }

    pub(crate) fn send(&mut self, now_us: u64, datagram: &InFlightDatagram) {
        self.datagrams += 1;
        self.add_to_digest(now_us, datagram);
        let ends = (machine(datagram.from), machine(datagram.to));
        let seed = self.seed;
        let rng = self.rngs.entry(ends.0).or_insert_with(|| random_stream(seed, 64 + ends.0));

        // Half as many datagrams are duplicated as are lost. The number is drawn on a cut link too.
        let loss = self.loss_percent;
        let cut = self.cuts.get(&ends).is_some_and(|cut| {
            now_us < cut.until_us && (!cut.flapping || (now_us / 100_000).is_multiple_of(2))
        });
        let mut copies = match rng.below(100) {
            _ if cut => 0,
            n if n < loss => 0,
            n if n < loss * 3 / 2 => 2,
            _ => 1,
        };

        let mut at = now_us + 500;
        if let Some(clog) = self.clogs.get_mut(&ends).filter(|clog| now_us < clog.until_us) {
            clog.free_us = clog.free_us.max(now_us) + clog.each_us;
            at = clog.free_us;
            if now_us + CLOGGED_US_MAX < at {
                // The queue is full. A dropped datagram takes up none of the link's time.
                (clog.free_us, copies) = (at - clog.each_us, 0);
            }
        }

        self.lost += u64::from(copies == 0);
        for copy in 0..copies {
            // Each copy has its own delay, which is what reorders datagrams.
            let mut in_flight = datagram.clone();
            let mut at = at + rng.below(1_000 * self.delay_ms);
            if 0 < loss && rng.one_in(60) {
                // A straggler that took another route, and arrives seconds late.
                at += rng.below(5_000_000);
            }
            if rng.below(100) < self.damage_percent {
                let byte = rng.index(in_flight.bytes.len());
                in_flight.bytes[byte] ^= 1 << rng.below(8);
            }
            self.in_flight.insert((at, 2 * self.datagrams + copy), in_flight);
        }
    }

    /// Holds a datagram until `until_us`, as the socket buffer of a frozen process does.
    pub(crate) fn hold_until(&mut self, until_us: u64, datagram: InFlightDatagram) {
        self.datagrams += 1;
        self.in_flight.insert((until_us, 2 * self.datagrams), datagram);
    }

    pub(crate) fn pop_due(&mut self, now_us: u64) -> Option<InFlightDatagram> {
        let first = self.in_flight.first_entry().filter(|first| first.key().0 <= now_us)?;
        Some(first.remove())
    }

    pub(crate) fn timeout(&self) -> Option<u64> {
        self.in_flight.first_key_value().map(|((at, _), _)| *at)
    }

    /// Adds a datagram to the digest, by FNV-1a.
    fn add_to_digest(&mut self, now_us: u64, datagram: &InFlightDatagram) {
        // The content is left out: it is encrypted with keys that differ in every run.
        let ports = machine(datagram.from) << 32 | machine(datagram.to);
        for word in [now_us, ports, datagram.bytes.len() as u64] {
            self.digest = (self.digest ^ word).wrapping_mul(0x0100_0000_01b3);
        }
    }
}

/// The address of broker `id`.
pub(crate) fn broker_address(id: u64) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, u8::try_from(id).expect("few brokers")], 7801))
}

/// The address of the agent of host `number`. Each life has another port.
pub(crate) fn agent_address(number: u64, life: u64) -> SocketAddr {
    let port = u16::try_from(10_000 + life % 50_000).expect("a port");
    SocketAddr::from(([10, 0, 1, u8::try_from(number).expect("few hosts")], port))
}

/// The address of the log socket of the agent at `agent`.
pub(crate) fn log_address(agent: SocketAddr) -> SocketAddr {
    SocketAddr::new(agent.ip(), 1 + agent.port() % 9_999)
}

/// The number of the machine at an address: a broker's id, or [`AGENTS`] plus a host's number.
pub(crate) fn machine(address: SocketAddr) -> u64 {
    match address.ip() {
        IpAddr::V4(ip) => u64::from(ip.to_bits() & 0xffff),
        IpAddr::V6(_) => 0,
    }
}

/// Added to a host's number to give its machine's.
pub(crate) const AGENTS: u64 = 256;
/// A congested link drops a datagram that would have to wait longer than this.
const CLOGGED_US_MAX: u64 = 2_000_000;
