//! The `tcpstat` collector, which counts all TCP sockets by sock_diag(7).

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE, StatefulSource,
    column,
};
use crate::kernel::netlink::{for_each_message, u32_at};
use crate::kernel::sock_diag::{STATES_ALL, SockDiagSocket};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("tcpstat", discover)
    .fails_if_absent()
    .off_by_default()
    .help("TCP sockets by state");

struct TcpStateCounts {
    socket: SockDiagSocket,
    /// The sockets in each state, then the bytes in all receive queues and in all send queues.
    sums: [u64; STATES.len() + 2],
    is_answered: bool,
}

fn discover(_roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_stateful(|| Box::new(TcpStateCounts::new()), |_, _| columns());
}

impl TcpStateCounts {
    fn new() -> Self {
        Self { socket: SockDiagSocket::new(), sums: [0; STATES.len() + 2], is_answered: false }
    }
}

impl StatefulSource for TcpStateCounts {
    fn read(&mut self, _now_ns: u64) {
        self.sums.fill(0);
        self.is_answered = self.socket.dump(STATES_ALL, &mut |answer| {
            for_each_message(answer, |_, socket| count(socket, &mut self.sums))
        });
    }

    fn put(&mut self, out: &mut ColumnValues) {
        if self.is_answered {
            out.put(0, b"", &self.sums.map(Some), CounterRepair::None);
        }
    }
}

fn columns() -> Vec<Column> {
    let states = STATES.iter().chain(&["rx_queued_bytes", "tx_queued_bytes"]);
    let state = |state: &&str| column("node_tcp_connection_states", &[("state", state)], GAUGE);
    states.map(state).collect()
}

/// Counts one `inet_diag_msg`: family, state, timer, retransmissions, 48 bytes of addresses, expiry, both
/// queues.
fn count(socket: &[u8], sums: &mut [u64; STATES.len() + 2]) {
    let state = socket.get(1).map_or(0, |state| usize::from(*state));
    let queues = [u32_at(socket, 56), u32_at(socket, 60)].map(|queue| queue.unwrap_or(0));

    // The kernel numbers states from 1.
    if let Some(sum) =
        state.checked_sub(1).filter(|at| *at < STATES.len()).and_then(|at| sums.get_mut(at))
    {
        *sum += 1;
    }

    // As in node_exporter, the bytes in the queues are reported as two more states.
    for (sum, queue) in sums.iter_mut().skip(STATES.len()).zip(queues) {
        *sum = sum.saturating_add(u64::from(queue));
    }
}

/// Parses one answer of the kernel, for the fuzz target.
#[cfg(any(fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(answer: &[u8]) {
    let mut sums = [0; STATES.len() + 2];
    for_each_message(answer, |_, socket| count(socket, &mut sums));
}

/// In the order of the kernel's numbers, from 1.
const STATES: [&str; 11] = [
    "established",
    "syn_sent",
    "syn_recv",
    "fin_wait1",
    "fin_wait2",
    "time_wait",
    "close",
    "close_wait",
    "last_ack",
    "listen",
    "closing",
];

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
#[expect(clippy::host_endian_bytes, reason = "netlink speaks the host's own order")]
mod tests {
    use super::*;
    use crate::collectors::common::ParseOutcome;
    use crate::collectors::common::VanishPolicy;
    use crate::collectors::tcp_listen::parse_listener;
    use crate::kernel::netlink::DumpProgress;

    #[test]
    fn states_are_counted_and_answers_that_are_torn_end() {
        let mut sockets = TcpStateCounts::new();
        let mut out = ColumnValues::new(VanishPolicy::RemoveColumns);
        sockets.read(0);
        sockets.put(&mut out);
        assert_eq!(out.end(), ParseOutcome::Changed);
        assert_eq!(columns().len(), STATES.len() + 2);
        let mut sums = [0; STATES.len() + 2];
        for length in 0..80 {
            let mut message = vec![0xff; length];
            assert_ne!(
                for_each_message(&message, |_, socket| count(socket, &mut sums)),
                DumpProgress::Done
            );
            if 16 <= length {
                message[..4].copy_from_slice(&u32::try_from(length).unwrap().to_ne_bytes());
                for_each_message(&message, |_, socket| count(socket, &mut sums));
                let mut found = Vec::new();
                for_each_message(&message, |_, socket| found.extend(parse_listener(socket)));
            }
        }
        assert_eq!(sums[..STATES.len()], [0; STATES.len()]);
        // A length of nothing would go on for ever.
        assert_eq!(for_each_message(&[0; 64], |_, _| ()), DumpProgress::Refused);
    }
}
