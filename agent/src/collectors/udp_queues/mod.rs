//! The `udp_queues` collector, which sums the sockets of /proc/net/udp and udp6, or asks for them by netlink.

#[cfg(not(feature = "small"))]
mod by_netlink;

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileFormat, FileRoots, GAUGE,
    TABLE_LINE_BYTES_MAX, column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{hex_word, lines, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::discovered("udp_queues", discover)
    .in_section("slow")
    .fails_if_absent()
    .help("bytes queued in UDP sockets");

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.subject));

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    #[cfg(not(feature = "small"))]
    if by_netlink::discover(roots, found) {
        return;
    }

    for (file, version) in [("net/udp", "v4"), ("net/udp6", "v6")] {
        let shape = FileShape::Records(TABLE_LINE_BYTES_MAX);
        found.add_table(roots.procfs.join(file), shape, FORMAT, version);
    }
}

/// Sums the queues of lines such as `6: 00000000:B2DE 00000000:0000 07 00000000:00000340 …`, in bytes.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    let (mut sent, mut received) = (0_u64, 0_u64);
    for line in lines(bytes).skip(1) {
        // The fifth word is `tx_queue:rx_queue`.
        let Some(queues) = words(line).nth(4) else { continue };
        let Some((tx, rx)) = queues.split_at_checked(8) else { continue };
        let rx = rx.strip_prefix(b":").and_then(hex_word);
        let (Some(tx), Some(rx)) = (hex_word(tx), rx) else { continue };
        sent = sent.saturating_add(tx);
        received = received.saturating_add(rx);
    }

    out.put(0, b"", &[Some(sent), Some(received)], CounterRepair::None);
}

fn columns(version: &str) -> Vec<Column> {
    let queue = |queue| column("node_udp_queues", &[("queue", queue), ("ip", version)], GAUGE);
    vec![queue("tx"), queue("rx")]
}
