//! The `netdev` collector, which reads /proc/net/dev, or the same numbers by netlink on a host with many
//! links.

#[cfg(not(feature = "small"))]
pub(crate) mod link_stats;

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, FileFormat, ListedFile, TABLE_LINE_BYTES_MAX,
    column,
};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, next_number, words};
use strobe_wire::schema::Column;

pub(super) const COLLECTOR: Collector = Collector::listed("netdev", &[FILE])
    .read_order(12)
    .help("bytes, packets and errors per network interface");

const FILE: ListedFile = ListedFile {
    tick_section: "net",
    #[cfg(not(feature = "small"))]
    has_link_stats: true,
    #[cfg(feature = "inputs")]
    filter: Some(|roots| {
        super::common::DeviceFilter::new(&roots.filters.netdev, roots.sysfs.join("class/net"))
    }),
    doctor_note: "; RTM_GETSTATS for 64 interfaces or more, if cheaper",
    ..ListedFile::new("net/dev", FileShape::Records(TABLE_LINE_BYTES_MAX), FORMAT)
};

pub(super) const FORMAT: FileFormat = FileFormat::new(parse, |entry| columns(entry.key));

/// Parses `eth0: 313369549 9452 …`: eight fields for receiving and eight for sending.
fn parse(bytes: &[u8], out: &mut ColumnValues) {
    for line in lines(bytes) {
        // An alias has a colon in its name (`eth0:1:`), so the last colon counts. The headings have none.
        let Some(colon) = line.iter().rposition(|byte| *byte == b':') else { continue };
        let Some((name, rest)) = line.split_at_checked(colon) else { continue };
        if !out.admits(name.trim_ascii(), true) {
            continue;
        }
        let mut words = words(rest.get(1..).unwrap_or(&[]));
        let values: [Option<u64>; METRICS.len()] = std::array::from_fn(|_| next_number(&mut words));
        if values.iter().any(Option::is_some) {
            out.put(0, name.trim_ascii(), &values, CounterRepair::None);
        }
    }
}

fn columns(device: &str) -> Vec<Column> {
    METRICS.iter().map(|name| column(name, &[("device", device)], COUNTER)).collect()
}

const METRICS: [&str; 16] = [
    "node_network_receive_bytes_total",
    "node_network_receive_packets_total",
    "node_network_receive_errs_total",
    "node_network_receive_drop_total",
    "node_network_receive_fifo_total",
    "node_network_receive_frame_total",
    "node_network_receive_compressed_total",
    "node_network_receive_multicast_total",
    "node_network_transmit_bytes_total",
    "node_network_transmit_packets_total",
    "node_network_transmit_errs_total",
    "node_network_transmit_drop_total",
    "node_network_transmit_fifo_total",
    "node_network_transmit_colls_total",
    "node_network_transmit_carrier_total",
    "node_network_transmit_compressed_total",
];
