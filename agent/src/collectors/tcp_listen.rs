//! The `tcp_listen` collector, which asks sock_diag(7) for the listening TCP sockets. The
//! [`LISTENERS_MAX`] fullest are reported by address and port, and all others together.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE,
    StatefulSource, column,
};
use crate::kernel::netlink::{for_each_message, u16_at, u32_at};
use crate::kernel::sock_diag::{MEMORY_INFO, STATES_LISTENING, SockDiagSocket};
use std::cmp::Ordering;
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("tcp_listen", discover)
    .fails_if_absent()
    .help("accept queues of listening sockets");

struct ListenQueues {
    socket: SockDiagSocket,
    /// Sorted, the fullest first.
    listeners: Vec<ListeningSocket>,
    is_answered: bool,
}

/// A listening socket, or several that share an address and a port.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListeningSocket {
    family: u8,
    address: [u8; 16],
    port: u16,
    queued: u64,
    limit: u64,
    /// Connections dropped since it began to listen; `None` where the kernel does not say.
    drops: Option<u64>,
}

fn discover(_roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_stateful(|| Box::new(ListenQueues::new()), columns);
}

impl StatefulSource for ListenQueues {
    fn read(&mut self, _now_ns: u64) {
        self.listeners.clear();
        self.is_answered = self.socket.dump(STATES_LISTENING, &mut |answer| {
            for_each_message(answer, |_, socket| self.listeners.extend(parse_listener(socket)))
        });

        self.merge_shared_ports();

        // Ties go by address, so that the same sockets are named at each reading.
        self.sort(|a, b| b.queued.cmp(&a.queued).then(by_address(a, b)));
    }

    fn put(&mut self, out: &mut ColumnValues) {
        if !self.is_answered {
            return;
        }

        let (mut other_queued, mut other_limit) = (0_u64, 0_u64);
        for (place, listener) in self.listeners.iter().enumerate() {
            if LISTENERS_MAX <= place {
                other_queued = other_queued.saturating_add(listener.queued);
                other_limit = other_limit.saturating_add(listener.limit);
                continue;
            }

            // The key is binary; it becomes text only when the columns are named.
            let mut key = [0; 19];
            key[0] = listener.family;
            key[1..17].copy_from_slice(&listener.address);
            key[17..19].copy_from_slice(&listener.port.to_be_bytes());
            let values = [Some(listener.queued), Some(listener.limit), listener.drops];
            out.put(SHAPE_LISTENER, &key, &values, CounterRepair::None);
        }

        out.put(SHAPE_OTHER, b"", &[Some(other_queued), Some(other_limit)], CounterRepair::None);
    }
}

impl ListenQueues {
    fn new() -> Self {
        Self { socket: SockDiagSocket::new(), listeners: Vec::new(), is_answered: false }
    }

    /// With a function pointer the code of the sort exists once, which saves the agent 3 KiB.
    fn sort(&mut self, order: fn(&ListeningSocket, &ListeningSocket) -> Ordering) {
        self.listeners.sort_unstable_by(order);
    }

    /// Sums the sockets that share a port (`SO_REUSEPORT`), which have a queue each.
    fn merge_shared_ports(&mut self) {
        self.sort(by_address);
        self.listeners.dedup_by(|later, first| {
            let same = by_address(later, first).is_eq();
            if same {
                first.queued = first.queued.saturating_add(later.queued);
                first.limit = first.limit.saturating_add(later.limit);
                let drops = first.drops.zip(later.drops);
                first.drops = drops.map(|(first, later)| first.saturating_add(later));
            }
            same
        });
    }
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    let queue = |labels: &[(&str, &str)]| {
        let names = ["strobe_tcp_listen_queued", "strobe_tcp_listen_queue_limit"];
        names.map(|name| column(name, labels, GAUGE)).to_vec()
    };

    if shape == SHAPE_OTHER {
        return queue(&[("address", "other")]);
    }

    let (Some(family), Some(address), Some(port)) = (key.first(), key.get(1..17), key.get(17..19))
    else {
        return Vec::new();
    };

    // An IPv4 address takes the first four of the sixteen bytes.
    let mut bytes = [0; 16];
    bytes.copy_from_slice(address);
    let address = if i32::from(*family) == libc::AF_INET {
        let [a, b, c, d, ..] = bytes;
        std::net::Ipv4Addr::new(a, b, c, d).to_string()
    } else {
        std::net::Ipv6Addr::from(bytes).to_string()
    };

    let port = port.iter().fold(0_u16, |port, byte| port << 8 | u16::from(*byte));
    let port = port.to_string();
    let labels = [("address", &*address), ("port", &*port)];
    let mut columns = queue(&labels);
    columns.push(column("strobe_tcp_listen_drops_total", &labels, COUNTER));
    columns
}

fn by_address(a: &ListeningSocket, b: &ListeningSocket) -> Ordering {
    (a.family, a.address, a.port).cmp(&(b.family, b.address, b.port))
}

/// Parses an `inet_diag_msg`. A listener's two queue fields say how many connections wait to be accepted,
/// and how many may.
pub(super) fn parse_listener(socket: &[u8]) -> Option<ListeningSocket> {
    let mut address = [0; 16];
    address.copy_from_slice(socket.get(8..24)?);

    // Unlike the other numbers, the port is in network byte order.
    let port = socket.get(4..6)?.iter().fold(0, |port, byte| port << 8 | u16::from(*byte));

    Some(ListeningSocket {
        family: *socket.first()?,
        address,
        port,
        queued: u64::from(u32_at(socket, 56)?),
        limit: u64::from(u32_at(socket, 60)?),
        drops: drops(socket.get(MESSAGE_BYTES..)?),
    })
}

/// Finds `SK_MEMINFO_DROPS`, the ninth number of the memory attribute.
fn drops(mut attributes: &[u8]) -> Option<u64> {
    loop {
        let (length, kind) = (usize::from(u16_at(attributes, 0)?), u16_at(attributes, 2)?);
        let body = attributes.get(4..length)?;
        if kind == MEMORY_INFO {
            return u32_at(body, 8 * 4).map(u64::from);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

/// For the fuzz target.
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(answer: &[u8]) {
    use crate::collectors::common::VanishPolicy;

    let mut sockets = ListenQueues::new();
    for_each_message(answer, |_, socket| sockets.listeners.extend(parse_listener(socket)));
    sockets.is_answered = true;
    sockets.merge_shared_ports();

    let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
    out.begin_learning();
    sockets.put(&mut out);
    for entry in out.entries() {
        assert_eq!(columns(entry.shape, &entry.key).len(), entry.count);
    }
}

const SHAPE_LISTENER: u8 = 1;
const SHAPE_OTHER: u8 = 2;
/// `inet_diag_msg`; attributes follow.
const MESSAGE_BYTES: usize = 72;
/// The most queues that are reported by name.
const LISTENERS_MAX: usize = 50;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use super::*;
    use crate::collectors::common::VanishPolicy;

    #[test]
    fn a_port_that_listens_is_told_with_its_queue() {
        let first = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = first.local_addr().unwrap().port();
        let _waiting = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
        let mut sockets = ListenQueues::new();
        let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
        out.begin_learning();
        sockets.read(0);
        sockets.put(&mut out);
        out.end_learning();
        let mut first = 0;
        let mut found = None;
        for entry in out.entries() {
            let columns = columns(entry.shape, &entry.key);
            assert_eq!(columns.len(), entry.count);
            if columns[0].labels.value("port") == Some(&*port.to_string()) {
                found = Some((columns[0].labels.value("address").unwrap().to_owned(), first));
            }
            first += entry.count;
        }
        let (address, first) = found.expect("our port");
        assert_eq!((&*address, out.value(first)), ("127.0.0.1", Some(1)));
        assert!(Some(1) < out.value(first + 1));
        assert_eq!(out.value(first + 2), Some(0), "nobody was turned away");
    }

    /// A port whose queue is full turns away whoever comes, and says how many.
    #[test]
    fn what_a_full_queue_turns_away_is_counted() {
        let listener = narrow_listener();
        let port = listener.local_addr().unwrap().port();
        let address = listener.local_addr().unwrap();
        let timeout = std::time::Duration::from_millis(30);
        // One more than its backlog is let in; the others are not answered.
        let waiting: Vec<_> = (0..4)
            .filter_map(|_| std::net::TcpStream::connect_timeout(&address, timeout).ok())
            .collect();
        assert!(waiting.len() < 4);
        let mut sockets = ListenQueues::new();
        sockets.read(0);
        let found = sockets.listeners.iter().find(|listener| listener.port == port).unwrap();
        assert!(Some(0) < found.drops, "{found:?}");
    }

    /// With a backlog of one.
    fn narrow_listener() -> std::net::TcpListener {
        use nix::sys::socket::{
            AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, bind, listen, socket,
        };
        use std::os::fd::AsRawFd;
        let (flags, kind) = (SockFlag::SOCK_CLOEXEC, SockType::Stream);
        let link = socket(AddressFamily::Inet, kind, flags, None).unwrap();
        bind(link.as_raw_fd(), &SockaddrIn::new(127, 0, 0, 1, 0)).unwrap();
        listen(&link, Backlog::new(1).unwrap()).unwrap();
        link.into()
    }
}
