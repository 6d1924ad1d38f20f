//! The `systemd_failed` collector, which asks systemd over the system bus for its failed units only.
//!
//! A healthy host has one series, their number. While the bus does not answer, that series ends, and the units of
//! the last answer stay, so that their alerts do not resolve.

use super::common::{
    Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE, SECOND_MS,
    StatefulSource, column,
};
use super::systemd::{BUS_SOCKET, MANAGER_CALL, unit_names};
use crate::kernel::dbus::{DbusCall, DbusConnection};
use std::io;
use std::path::PathBuf;
use strobe_wire::schema::Column;
use strobe_wire::shared_sort::SharedSort;

/// The bus may hang.
pub(super) const COLLECTOR: Collector = Collector::discovered("systemd_failed", discover)
    .every(30 * SECOND_MS)
    .off_by_default()
    .unscored()
    .large_build_only()
    .expensive()
    .help("each failed unit; on in a new installation");

/// The connection to systemd and its last answer.
#[derive(Debug)]
struct FailedUnits {
    socket: PathBuf,
    bus: Option<DbusConnection>,
    names: Vec<String>,
    is_failing: bool,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    // This is the test of sd_booted(3).
    if roots.rootfs.join("run/systemd/system").is_dir() {
        let socket = roots.rootfs.join(BUS_SOCKET);
        let units = FailedUnits { socket, bus: None, names: Vec::new(), is_failing: false };
        found.add_stateful(|| Box::new(units), columns);
    }
}

impl StatefulSource for FailedUnits {
    fn read(&mut self, _now_ns: u64) {
        let listed = self.list();
        let was_failing = std::mem::replace(&mut self.is_failing, listed.is_err());
        match listed {
            Ok(names) => self.names = names,
            Err(why) if !was_failing => {
                log::warn!("cannot list failed units over {}: {why}", self.socket.display());
            }
            Err(_) => {}
        }
    }

    fn put(&mut self, out: &mut ColumnValues) {
        if !self.is_failing {
            out.put(SHAPE_COUNT, b"", &[Some(self.names.len() as u64)], CounterRepair::None);
        }
        for name in self.names.iter().take(UNITS_MAX) {
            out.put(SHAPE_UNIT, name.as_bytes(), &[Some(1)], CounterRepair::None);
        }
    }
}

impl FailedUnits {
    fn list(&mut self) -> io::Result<Vec<String>> {
        // After an error, late replies may still arrive on the connection, so only a success puts it back.
        let mut bus = self.bus.take().map_or_else(|| DbusConnection::connect(&self.socket), Ok)?;
        let call = DbusCall {
            member: "ListUnitsFiltered",
            strings: &["failed"],
            is_array: true,
            ..MANAGER_CALL
        };
        let reply = bus.call_all(&[call])?.pop().flatten();
        let reply = reply.ok_or_else(|| io::Error::other("systemd refused the call"))?;
        let mut names = unit_names(reply).ok_or(io::ErrorKind::InvalidData)?;
        self.bus = Some(bus);

        // Sessions and instances for each connection can fail by the hundred, and must not push a service out.
        let is_numerous =
            |name: &str| name.contains('@') || name.starts_with("run-") || name.ends_with(".scope");
        names.shared_sort_by(|a, b| is_numerous(a).cmp(&is_numerous(b)).then_with(|| a.cmp(b)));
        Ok(names)
    }
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    vec![match shape {
        SHAPE_COUNT => column("strobe_systemd_units_failed", &[], GAUGE),
        _ => {
            column("strobe_systemd_unit_failed", &[("name", &String::from_utf8_lossy(key))], GAUGE)
        }
    }]
}

const UNITS_MAX: usize = 64;
const SHAPE_COUNT: u8 = 0;
const SHAPE_UNIT: u8 = 1;
