//! The `pressure` collector, which reads the files in /proc/pressure (accounting/psi.rst).

use super::common::{Collector, ColumnValues, CounterRepair, FileFormat, ListedFile, column};
use crate::kernel::open_file::FileShape;
use crate::kernel::text::{lines, number, words};
use strobe_wire::schema::{Column, ColumnKind};

pub(super) const COLLECTOR: Collector = Collector::listed("pressure", FILES)
    .read_order(5)
    .help("time that tasks waited for a resource");

const FILES: &[ListedFile] = &[
    ListedFile::new("pressure/cpu", FileShape::Whole, CPU_FORMAT),
    ListedFile::new("pressure/io", FileShape::Whole, IO_FORMAT),
    ListedFile::new("pressure/memory", FileShape::Whole, MEMORY_FORMAT),
    ListedFile::new("pressure/irq", FileShape::Whole, IRQ_FORMAT).optional(),
];

pub(super) const CPU_FORMAT: FileFormat = FileFormat::new(
    |bytes, out| parse(bytes, PressureResource::Cpu, out),
    |_| columns(PressureResource::Cpu),
);

pub(super) const IO_FORMAT: FileFormat = FileFormat::new(
    |bytes, out| parse(bytes, PressureResource::Io, out),
    |_| columns(PressureResource::Io),
);

pub(super) const MEMORY_FORMAT: FileFormat = FileFormat::new(
    |bytes, out| parse(bytes, PressureResource::Memory, out),
    |_| columns(PressureResource::Memory),
);

pub(super) const IRQ_FORMAT: FileFormat = FileFormat::new(
    |bytes, out| parse(bytes, PressureResource::Irq, out),
    |_| columns(PressureResource::Irq),
);

/// What a pressure file is about.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PressureResource {
    /// /proc/pressure/cpu: only waiting; `full` is not defined for a whole machine.
    Cpu,
    /// /proc/pressure/io.
    Io,
    /// /proc/pressure/memory.
    Memory,
    /// /proc/pressure/irq (since 6.1, if interrupt time is accounted): only `full`.
    Irq,
}

/// Parses `some avg10=0.00 avg60=0.00 avg300=0.00 total=25454453`; the total is in µs.
fn parse(bytes: &[u8], resource: PressureResource, out: &mut ColumnValues) {
    let (mut some, mut full) = (None, None);
    for line in lines(bytes) {
        let mut words = words(line);
        let first = words.next();
        let total = words.find_map(|word| word.strip_prefix(b"total=")).and_then(number);
        match first {
            Some(b"some") => some = total,
            Some(b"full") => full = total,
            _ => {}
        }
    }

    match resource {
        PressureResource::Cpu => out.put(0, b"", &[some], CounterRepair::None),
        PressureResource::Io | PressureResource::Memory => {
            out.put(0, b"", &[some, full], CounterRepair::None);
        }
        PressureResource::Irq => out.put(0, b"", &[full], CounterRepair::None),
    }
}

fn columns(resource: PressureResource) -> Vec<Column> {
    let names: &[&str] = match resource {
        PressureResource::Cpu => &["node_pressure_cpu_waiting_seconds_total"],
        PressureResource::Io => {
            &["node_pressure_io_waiting_seconds_total", "node_pressure_io_stalled_seconds_total"]
        }
        PressureResource::Memory => &[
            "node_pressure_memory_waiting_seconds_total",
            "node_pressure_memory_stalled_seconds_total",
        ],
        PressureResource::Irq => &["node_pressure_irq_stalled_seconds_total"],
    };

    names.iter().map(|name| column(name, &[], ColumnKind::Counter { scale: 6 })).collect()
}
