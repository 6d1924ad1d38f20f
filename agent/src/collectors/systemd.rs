//! The `systemd` collector, which asks systemd over the system bus (org.freedesktop.systemd1(5)) for the
//! state of each loaded unit, the connections of sockets and the last triggers of timers.
//!
//! ```text
//! ListUnits ─▶ units by name ─ of sockets and timers what they count, of new services their type ─▶ rows
//! ```
//!
//! As in node_exporter, units of kinds that come by the hundred (automount, device, mount, scope, slice)
//! are only counted. If the bus does not answer, nothing is reported, and the next reading connects
//! again.

use super::common::{
    COUNTER, Collector, ColumnValues, CounterRepair, DiscoveredFiles, FileRoots, GAUGE,
    StatefulSource, column,
};
use crate::kernel::dbus::{DbusBody, DbusCall, DbusConnection};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use strobe_wire::schema::{Column, ColumnKind};
use strobe_wire::shared_sort::SharedSort;

/// The bus may hang.
pub(super) const COLLECTOR: Collector = Collector::discovered("systemd", discover)
    .fails_if_absent()
    .off_by_default()
    .expensive()
    .large_build_only()
    .help("state of each unit");

/// The connection to systemd and its last answer.
#[derive(Debug)]
struct SystemdUnits {
    socket: PathBuf,
    bus: Option<DbusConnection>,
    /// The type of each service, fetched once while it stays loaded. A change by `daemon-reload` is not
    /// seen until then.
    types: BTreeMap<String, String>,
    snapshot: Option<SystemdSnapshot>,
}

#[derive(Debug, Default)]
struct SystemdSnapshot {
    units: Vec<SystemdUnit>,
    /// How many there are in each state, of all kinds.
    states: BTreeMap<String, u64>,
    running: Option<bool>,
    version: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct SystemdUnit {
    name: String,
    loaded: bool,
    state: String,
    path: String,
    /// For a socket its accepted, current and refused connections; for a timer its last trigger.
    counts: [Option<u64>; 3],
}

/// A property that is fetched for every unit of one kind.
struct UnitProperty {
    /// The suffix of the units' names.
    kind: &'static str,
    /// The arguments of `Get`: interface and property.
    arguments: [&'static str; 2],
    /// The index in [`SystemdUnit::counts`] that takes the answer, or [`SLOT_TYPE`].
    slot: usize,
}

fn discover(roots: &FileRoots, found: &mut DiscoveredFiles) {
    found.add_stateful(|| Box::new(SystemdUnits::new(&roots.rootfs)), columns);
}

impl StatefulSource for SystemdUnits {
    fn read(&mut self, _now_ns: u64) {
        self.snapshot = self.take_snapshot().ok();
        if self.snapshot.is_none() {
            // Late replies may still arrive on this connection, so it is not used again.
            self.bus = None;
        }
    }

    fn put(&mut self, out: &mut ColumnValues) {
        let Some(snapshot) = &self.snapshot else { return };
        let has_counts = |unit: &&SystemdUnit| unit.counts.iter().any(Option::is_some);
        for unit in &snapshot.units {
            // The type is a label, so it has to be part of the key.
            let kind = self.types.get(&unit.name).map_or("", |kind| kind);
            let key = format!("{}\0{kind}", unit.name);
            let flags = STATES.map(|state| Some(u64::from(unit.state == state)));
            out.put(SHAPE_STATE, key.as_bytes(), &flags, CounterRepair::None);
        }

        for unit in snapshot.units.iter().filter(has_counts) {
            let (shape, counts) = if unit.is_kind(".timer") {
                (SHAPE_TIMER, 0..1)
            } else {
                (SHAPE_SOCKET, 0..unit.counts.len())
            };
            let counts = unit.counts.get(counts).unwrap_or(&[]);
            out.put(shape, unit.name.as_bytes(), counts, CounterRepair::None);
        }

        for (state, count) in &snapshot.states {
            out.put(SHAPE_SUMMARY, state.as_bytes(), &[Some(*count)], CounterRepair::None);
        }
        if let Some(running) = snapshot.running {
            out.put(SHAPE_RUNNING, b"", &[Some(u64::from(running))], CounterRepair::None);
        }
        if let Some(version) = &snapshot.version {
            let number = version_number(version).to_bits();
            out.put(SHAPE_VERSION, version.as_bytes(), &[Some(number)], CounterRepair::None);
        }
    }
}

impl SystemdUnits {
    /// Prepares to ask the systemd of the host whose root is `rootfs`.
    fn new(rootfs: &Path) -> Self {
        let socket = rootfs.join(BUS_SOCKET);
        Self { socket, bus: None, types: BTreeMap::new(), snapshot: None }
    }

    fn take_snapshot(&mut self) -> io::Result<SystemdSnapshot> {
        let bus = match &mut self.bus {
            Some(bus) => bus,
            none => none.insert(DbusConnection::connect(&self.socket)?),
        };

        let property = |name| ["org.freedesktop.systemd1.Manager", name];
        let [version, state] = [property("Version"), property("SystemState")];
        let get =
            |strings| DbusCall { interface: PROPERTIES, member: "Get", strings, ..MANAGER_CALL };
        let replies = bus.call_all(&[MANAGER_CALL, get(&version), get(&state)])?;

        // The list is needed; the version and the system's state may be missing.
        let mut replies = replies.into_iter();
        let list = replies.next().flatten().ok_or(io::ErrorKind::NotFound)?;
        let mut text = || replies.next().flatten().and_then(|mut body| body.variant_text());
        let (version, state) = (text(), text());
        let mut units = parse(list).ok_or(io::ErrorKind::InvalidData)?;

        // The summary counts all units, so it is made before any are filtered out.
        let mut states: BTreeMap<String, u64> = STATES.map(|state| (state.into(), 0)).into();
        for unit in &units {
            *states.entry(unit.state.clone()).or_default() += 1;
        }

        units.retain(|unit| unit.loaded && !COUNTED_ONLY.iter().any(|kind| unit.is_kind(kind)));
        units.shared_sort_by(|a, b| a.name.cmp(&b.name));
        units.truncate(UNITS_MAX);

        // Forgetting the types of unloaded services bounds the map.
        self.types.retain(|name, _| units.binary_search_by(|unit| unit.name.cmp(name)).is_ok());

        fetch_properties(bus, &mut units, &mut self.types)?;

        let running = state.map(|state| state == "running");
        Ok(SystemdSnapshot { units, states, running, version })
    }
}

/// Fetches the counts of sockets and timers, and the type of each service that is not in `types` yet.
fn fetch_properties(
    bus: &mut DbusConnection,
    units: &mut [SystemdUnit],
    types: &mut BTreeMap<String, String>,
) -> io::Result<()> {
    let (mut calls, mut targets) = (Vec::new(), Vec::new());
    for (at, unit) in units.iter().enumerate() {
        for property in UNIT_PROPERTIES.iter().filter(|property| unit.is_kind(property.kind)) {
            if property.slot == SLOT_TYPE && types.contains_key(&unit.name) {
                continue;
            }
            calls.push(DbusCall {
                path: &unit.path,
                interface: PROPERTIES,
                member: "Get",
                strings: &property.arguments,
                ..MANAGER_CALL
            });
            targets.push((at, property.slot));
        }
    }

    let replies = bus.call_all(&calls)?;
    for ((at, slot), reply) in targets.into_iter().zip(replies) {
        // A unit that has gone since it was listed has no reply.
        let (Some(unit), Some(mut body)) = (units.get_mut(at), reply) else { continue };
        if slot == SLOT_TYPE {
            types.insert(unit.name.clone(), body.variant_text().unwrap_or_default());
        } else if let Some(count) = unit.counts.get_mut(slot) {
            *count = body.variant_number();
        }
    }
    Ok(())
}

fn columns(shape: u8, key: &[u8]) -> Vec<Column> {
    let text = String::from_utf8_lossy(key);
    let one = |name: &str, label: &str, kind| vec![column(name, &[(label, &text)], kind)];

    match shape {
        SHAPE_STATE => {
            let (name, kind) = text.split_once('\0').unwrap_or((&text, ""));
            let state_column = |state| {
                let mut labels = vec![("name", name), ("state", state), ("type", kind)];

                // Only services have a type.
                labels.retain(|(_, value)| !value.is_empty());
                column("node_systemd_unit_state", &labels, GAUGE)
            };
            STATES.map(state_column).into()
        }
        SHAPE_SOCKET => [
            ("node_systemd_socket_accepted_connections_total", COUNTER),
            ("node_systemd_socket_current_connections", GAUGE),
            ("node_systemd_socket_refused_connections_total", GAUGE),
        ]
        .map(|(name, kind)| column(name, &[("name", &text)], kind))
        .into(),
        SHAPE_TIMER => {
            one("node_systemd_timer_last_trigger_seconds", "name", ColumnKind::Gauge { scale: 6 })
        }
        SHAPE_SUMMARY => one("node_systemd_units", "state", GAUGE),
        SHAPE_RUNNING => vec![column("node_systemd_system_running", &[], GAUGE)],
        _ => one("node_systemd_version", "version", ColumnKind::Float),
    }
}

impl SystemdUnit {
    fn is_kind(&self, kind: &str) -> bool {
        self.name.ends_with(kind)
    }
}

/// Returns a unit's state, such as `failed`, unless systemd cannot be asked.
#[cfg(feature = "services")]
pub(crate) fn unit_state(rootfs: &Path, unit: &str) -> Option<String> {
    let mut bus = DbusConnection::connect(&rootfs.join(BUS_SOCKET)).ok()?;
    let call =
        DbusCall { member: "ListUnitsByNames", strings: &[unit], is_array: true, ..MANAGER_CALL };
    parse(bus.call_all(&[call]).ok()?.pop()??)?.pop().map(|unit| unit.state)
}

/// Returns the names in a list of units.
pub(super) fn unit_names(list: DbusBody) -> Option<Vec<String>> {
    Some(parse(list)?.into_iter().map(|unit| unit.name).collect())
}

/// Parses the reply to `ListUnits`, whose signature is `a(ssssssouso)`.
fn parse(mut list: DbusBody) -> Option<Vec<SystemdUnit>> {
    let (end, mut units) = (list.array()?, Vec::new());
    while list.at() < end {
        // D-Bus aligns each structure to eight bytes.
        list.align(8);
        let (name, _description) = (list.text()?, list.text()?);
        let (load, state, _sub, _following) =
            (list.text()?, list.text()?, list.text()?, list.text()?);
        let path = list.text()?;
        let (_job, _job_type, _job_path) = (list.number()?, list.text()?, list.text()?);
        units.push(SystemdUnit { name, loaded: load == "loaded", state, path, counts: [None; 3] });
    }
    Some(units)
}

/// Returns the first number of three or more digits, with its fraction: `252.38` for `252.38-1~deb12u1`.
/// Returns 0 if there is none.
fn version_number(version: &str) -> f64 {
    let mut rest = version;
    while let Some(at) = rest.find(|c: char| c.is_ascii_digit()) {
        rest = rest.get(at..).unwrap_or("");
        let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
        let whole = digits(rest);
        if 3 <= whole {
            let fraction = rest
                .get(whole + 1..)
                .filter(|_| rest.get(whole..).is_some_and(|r| r.starts_with('.')));
            let fraction = fraction.map_or(0, digits);
            let length = if fraction == 0 { whole } else { whole + 1 + fraction };
            return rest.get(..length).and_then(|number| number.parse().ok()).unwrap_or(0.0);
        }

        rest = rest.get(whole..).unwrap_or("");
    }
    0.0
}

/// For the fuzz target: parses any message as the list of units.
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(super) fn fuzz(bytes: &[u8]) {
    let Some(body) = crate::kernel::dbus::fuzz(bytes) else { return };
    for unit in parse(body).unwrap_or_default() {
        columns(SHAPE_STATE, unit.name.as_bytes());
        version_number(&unit.name);
    }
}

const fn property(
    kind: &'static str,
    interface: &'static str,
    name: &'static str,
    slot: usize,
) -> UnitProperty {
    UnitProperty { kind, arguments: [interface, name], slot }
}

/// Returns whether systemd says that the system is shutting down. Without systemd or its bus, that is not known.
pub(crate) fn is_systemd_stopping(rootfs: &Path) -> bool {
    let ask = || {
        let mut bus = DbusConnection::connect(&rootfs.join(BUS_SOCKET)).ok()?;
        let strings = &[MANAGER_CALL.interface, "SystemState"];
        let call = DbusCall { interface: PROPERTIES, member: "Get", strings, ..MANAGER_CALL };
        bus.call_all(&[call]).ok()?.pop()??.variant_text()
    };
    rootfs.join("run/systemd/system").is_dir() && ask().is_some_and(|state| state == "stopping")
}

pub(super) const BUS_SOCKET: &str = "run/dbus/system_bus_socket";
/// Lists all units. The other calls differ from it in a few fields.
pub(super) const MANAGER_CALL: DbusCall<'_> = DbusCall {
    destination: "org.freedesktop.systemd1",
    path: "/org/freedesktop/systemd1",
    interface: "org.freedesktop.systemd1.Manager",
    member: "ListUnits",
    strings: &[],
    is_array: false,
};
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
const STATES: [&str; 5] = ["active", "activating", "deactivating", "inactive", "failed"];
const COUNTED_ONLY: [&str; 5] = [".automount", ".device", ".mount", ".scope", ".slice"];
const UNIT_PROPERTIES: &[UnitProperty] = &[
    property(".service", "org.freedesktop.systemd1.Service", "Type", SLOT_TYPE),
    property(".socket", "org.freedesktop.systemd1.Socket", "NAccepted", 0),
    property(".socket", "org.freedesktop.systemd1.Socket", "NConnections", 1),
    property(".socket", "org.freedesktop.systemd1.Socket", "NRefused", 2),
    property(".timer", "org.freedesktop.systemd1.Timer", "LastTriggerUSec", 0),
];
const SLOT_TYPE: usize = usize::MAX;
const UNITS_MAX: usize = 1024;
const SHAPE_STATE: u8 = 0;
const SHAPE_SOCKET: u8 = 1;
const SHAPE_TIMER: u8 = 2;
const SHAPE_SUMMARY: u8 = 3;
const SHAPE_RUNNING: u8 = 4;
const SHAPE_VERSION: u8 = 5;

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use super::*;

    /// A reply's message with a list of one unit, little-endian.
    fn list(texts: [&str; 9]) -> Vec<u8> {
        let mut body = Vec::new();
        for (at, text) in texts.iter().enumerate() {
            body.resize(usize::next_multiple_of(body.len(), 4), 0_u8);
            if at == 7 {
                body.extend(7_u32.to_le_bytes());
            }
            body.extend(u32::try_from(text.len()).unwrap().to_le_bytes());
            body.extend(text.bytes().chain([0]));
        }
        let mut out = b"l\x02\0\x01".to_vec();
        out.extend(u32::try_from(body.len() + 8).unwrap().to_le_bytes());
        out.extend([1, 0, 0, 0, 8, 0, 0, 0, 5, 1, b'u', 0, 1, 0, 0, 0]);
        out.extend(u32::try_from(body.len()).unwrap().to_le_bytes());
        out.extend([0; 4]);
        out.extend(body);
        out
    }

    #[test]
    fn a_list_is_its_units_and_a_torn_one_is_nothing() {
        let bytes = list(["a.service", "A", "loaded", "failed", "failed", "", "/a", "", "/"]);
        let unit = SystemdUnit {
            name: "a.service".into(),
            loaded: true,
            state: "failed".into(),
            path: "/a".into(),
            counts: [None; 3],
        };
        let parsed = |bytes: &[u8]| crate::kernel::dbus::fuzz(bytes).and_then(parse);
        assert_eq!(parsed(&bytes), Some(vec![unit]));
        for cut in 0..bytes.len() {
            assert_eq!(parsed(&bytes[..cut]), None);
        }
        for (at, bit) in (0..bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            let mut bytes = bytes.clone();
            bytes[at] ^= 1 << bit;
            fuzz(&bytes);
        }
    }

    #[test]
    fn versions_are_the_first_number_of_three_digits() {
        for (version, number) in [
            ("252.38-1~deb12u1", 252.38),
            ("249.11-0ubuntu3.12", 249.11),
            ("systemd 219", 219.0),
            ("v255-rc1", 255.0),
            ("256.", 256.0),
            ("1.22.333", 333.0),
            ("", 0.0),
            ("12", 0.0),
        ] {
            assert_eq!(version_number(version).to_bits(), f64::to_bits(number), "{version:?}");
        }
    }
}
