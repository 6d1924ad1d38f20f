//! Released functions, each in terms of the one that is to be used instead.

use crate::agents::{self, AgentComparison};
use crate::report::MarkdownTable;
use crate::rows::row_message;
use crate::run::{HostHistory, HostIdentity, ReplayedHost, RunError, replay_histories};
use bytes::Bytes;
use serde_json::Value;
use std::io;
use std::net::SocketAddr;
use strobe_wire::ids::{BootId, HostId, SchemaId};
use strobe_wire::schema::Schema;

/// See [`agents::measure`].
#[deprecated = "use `measure`"]
pub fn compare(comparison: &AgentComparison) -> io::Result<(Value, MarkdownTable)> {
    agents::measure(comparison).map(|found| (found.value, found.table))
}

/// See [`row_message`].
#[deprecated = "use `row_message`"]
#[must_use]
pub fn message(
    host: HostId,
    boot: BootId,
    seq: u64,
    wall_ns: i64,
    (schema, values): (SchemaId, &[u64]),
) -> Bytes {
    row_message(host, boot, seq, wall_ns, schema, values)
}

/// See [`replay_histories`].
#[deprecated = "use `replay_histories`"]
pub fn replay(
    broker: SocketAddr,
    schemas: Vec<Schema>,
    hosts: Vec<(HostIdentity, HostHistory)>,
) -> Result<(), RunError> {
    let hosts = hosts.into_iter().map(|(identity, history)| ReplayedHost { identity, history });
    replay_histories(broker, schemas, hosts.collect())
}

pub(crate) mod churn {
    use super::{MarkdownTable, Value, io};
    use crate::churn::{ChurnOptions, measure_growth};

    /// See [`measure_growth`].
    #[deprecated = "use `measure_growth`"]
    pub fn measure(options: &ChurnOptions) -> io::Result<(Value, MarkdownTable, Option<String>)> {
        measure_growth(options).map(|found| (found.value, found.table, found.failed))
    }
}

pub(crate) mod families {
    use super::{MarkdownTable, Value, io};
    use crate::families::{LargeHostOptions, measure_cost};

    /// See [`measure_cost`].
    #[deprecated = "use `measure_cost`"]
    pub fn measure(options: &LargeHostOptions) -> io::Result<(Value, MarkdownTable)> {
        measure_cost(options).map(|found| (found.value, found.table))
    }
}
