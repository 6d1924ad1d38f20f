//! Anomaly scores on the wire: one byte per column, in the row that they describe.
//!
//! ```text
//! agent   row of section `host`: values | valid | scores (a byte a column, or none at all)
//! broker  the same time in section `score.host`: strobe_anomaly_score{metric="node_load1"} 0.447
//! ```
//!
//! A score is `255 × −log10(p) / 9`, rounded: 85 is one in a thousand, 113 one in ten thousand. Anything as
//! common as one sample in ten scores 0, so a quiet host's scores are all zeros and cost almost nothing to
//! store.
//!
//! Scores need no new protocol version. A row without them, from an older agent or one that has them
//! switched off, is an ordinary row, and a reader may ignore them. No schema of scores is ever sent: which
//! columns get a score series follows from the row's schema alone ([`ScoreSection::of`]). Every reader
//! therefore derives the same series, from the wire or from an old log.
//!
//! The metrics in [`HOT`] get a series, up to [`COLUMNS_MAX`] per section. The agent scores these with all
//! its evidence and the others more cheaply. The others' scores are sent too and count towards
//! `strobe_agent_anomaly_rate`, but have no series.

use crate::ids::SchemaId;
use crate::schema::{Column, ColumnKind, Labels, Schema};
use std::sync::Arc;

/// The derived section that holds the score series of a schema.
#[derive(Debug)]
pub struct ScoreSection {
    /// The columns of the score series.
    pub schema: Arc<Schema>,
    /// The id of that schema.
    pub id: SchemaId,
    /// For each score column, the index of the scored column in the original schema.
    pub places: Vec<usize>,
}

impl ScoreSection {
    /// Derives the score section of `schema`. Returns `None` if no column gets a score series.
    #[must_use]
    pub fn of(schema: &Schema) -> Option<Self> {
        let hot = schema.columns.iter().enumerate().filter(|(_, column)| is_hot(column));
        let (places, columns): (Vec<_>, Vec<_>) = hot
            .take(COLUMNS_MAX)
            .map(|(place, column)| {
                // All scores share one metric name, so the scored metric's name becomes a label.
                let mut labels = column.labels.0.clone();
                labels.push(("metric".to_owned(), column.name.clone()));
                let kind = ColumnKind::Gauge { scale: 3 };
                (place, Column { name: NAME.to_owned(), labels: Labels::new(labels), kind })
            })
            .unzip();

        let schema = Arc::new(Schema { section: format!("score.{}", schema.section), columns });
        // This fails without columns, or if the prefix made the name too long for any peer to accept.
        schema.check().ok()?;
        Some(Self { id: schema.id(), schema, places })
    }
}

/// Whether a column is scored with all evidence and has a series of its scores.
#[must_use]
pub fn is_hot(column: &Column) -> bool {
    HOT.contains(&column.name.as_str())
}

/// Converts a score byte to the series' value, in thousandths, rounded to the nearest.
#[must_use]
pub fn thousandths(bits: u8) -> u64 {
    (u64::from(bits) * 1000 + 127) / 255
}

/// The name of the scores' series.
pub(crate) const NAME: &str = "strobe_anomaly_score";
/// The score from which a column counts as anomalous: one in ten thousand.
pub const ODD: u8 = 113;
/// The maximum number of score series per section.
pub const COLUMNS_MAX: usize = 64;
/// The metrics that get a score series. Per-CPU metrics are left out.
pub(crate) const HOT: [&str; 31] = [
    "node_load1",
    "node_procs_running",
    "node_procs_blocked",
    "node_context_switches_total",
    "node_intr_total",
    "node_forks_total",
    "node_memory_MemAvailable_bytes",
    "node_memory_Dirty_bytes",
    "node_memory_SwapFree_bytes",
    "node_vmstat_pgmajfault",
    "node_vmstat_pswpin",
    "node_vmstat_pswpout",
    "node_pressure_cpu_waiting_seconds_total",
    "node_pressure_io_waiting_seconds_total",
    "node_pressure_io_stalled_seconds_total",
    "node_pressure_memory_waiting_seconds_total",
    "node_pressure_memory_stalled_seconds_total",
    "node_filefd_allocated",
    "node_sockstat_TCP_inuse",
    "node_netstat_Tcp_CurrEstab",
    "node_netstat_Tcp_RetransSegs",
    "node_netstat_TcpExt_ListenDrops",
    "node_disk_reads_completed_total",
    "node_disk_writes_completed_total",
    "node_disk_read_bytes_total",
    "node_disk_written_bytes_total",
    "node_disk_io_time_seconds_total",
    "node_network_receive_bytes_total",
    "node_network_transmit_bytes_total",
    "node_network_receive_drop_total",
    "node_filesystem_avail_bytes",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn column(name: &str, labels: &[(&str, &str)]) -> Column {
        Column { name: name.to_owned(), labels: Labels::of(labels), kind: ColumnKind::Float }
    }

    #[test]
    fn a_schema_says_which_of_its_columns_have_scores() {
        let columns = vec![
            column("node_time_seconds", &[]),
            column("node_load1", &[]),
            column("node_disk_read_bytes_total", &[("device", "vda")]),
        ];
        let schema = Schema { section: "host".to_owned(), columns };
        let scores = ScoreSection::of(&schema).unwrap();
        assert_eq!((&*scores.schema.section, &*scores.places), ("score.host", &[1, 2][..]));
        assert_eq!(scores.schema.check(), Ok(()));
        let wanted = [("device", "vda"), ("metric", "node_disk_read_bytes_total")];
        assert_eq!(scores.schema.columns[1].labels, Labels::of(&wanted));
        let cold = Schema { columns: schema.columns[..1].to_vec(), ..schema };
        assert!(ScoreSection::of(&cold).is_none());
    }

    #[test]
    fn thousandths_are_the_nearest() {
        assert_eq!([0, 1, 85, 113, 255].map(thousandths), [0, 4, 333, 443, 1000]);
    }
}
