//! What the columns of a section are.
//!
//! A [`Schema`] is the ordered list of one section's columns. It is identified by a hash of its content
//! ([`SchemaId`]) and sent once per connection, before the first row that uses it. It never changes: a
//! different set of columns is a different schema.

mod hasher;

pub use hasher::SchemaHasher;

use crate::ids::SchemaId;
use crate::limits::{
    LABEL_NAME_BYTES_MAX, LABEL_VALUE_BYTES_MAX, LABELS_MAX, SECTION_COLUMNS_MAX, SERIES_LABELS_MAX,
};
use rkyv::{Archive, Deserialize, Serialize};

/// Label pairs, sorted by name, no name twice, no empty value.
#[derive(
    Archive, Serialize, Deserialize, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default,
)]
pub struct Labels(pub Vec<(String, String)>);

/// How a column's 64 bits are read.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ColumnKind {
    /// u64 that only grows; the value is `raw × 10^-scale`.
    Counter {
        /// Digits after the decimal point, 0 to 9.
        scale: u8,
    },
    /// i64; the value is `raw × 10^-scale`.
    Gauge {
        /// Digits after the decimal point, 0 to 9.
        scale: u8,
    },
    /// The bits of an f64, kept exactly.
    Float,
}

/// One series of a section. The broker adds the host's `job` and `instance` labels unless the column has
/// its own, as scraped series do.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Hash, Debug)]
pub struct Column {
    /// The metric name; node_exporter's, if that has the same metric.
    pub name: String,
    /// Its labels.
    pub labels: Labels,
    /// How its bits are read.
    pub kind: ColumnKind,
}

/// The ordered columns of one section.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Schema {
    /// The section: `host`, `cpu`, `disk`, `net`, `filesystem`, …, and `cpu.1` where one is not enough.
    pub section: String,
    /// Its columns, in the order of a row's values.
    pub columns: Vec<Column>,
}

/// Why a schema from a peer is refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum SchemaError {
    /// Too many or no columns.
    #[error("a section has {found} columns; 1 to {SECTION_COLUMNS_MAX} are allowed")]
    Columns {
        /// How many it had.
        found: usize,
    },
    /// A section name that is empty, long or not `[a-z0-9_.]`.
    #[error(
        "invalid section name {section:?}: expected 1 to 64 characters from a-z, 0-9, '_' and '.'"
    )]
    Section {
        /// The name.
        section: String,
    },
    /// A column that breaks the data model.
    #[error("column {index}: {why}")]
    Column {
        /// Its index in the schema.
        index: usize,
        /// What is wrong.
        why: &'static str,
    },
}

impl Labels {
    /// Sorts and deduplicates label pairs. Empty values are dropped: Prometheus treats them as no label.
    #[must_use]
    pub fn new(mut pairs: Vec<(String, String)>) -> Self {
        pairs.retain(|(_, value)| !value.is_empty());
        pairs.sort();
        pairs.dedup_by(|a, b| a.0 == b.0);
        Self(pairs)
    }

    /// Like [`Self::new`], from borrowed names and values.
    #[must_use]
    pub fn of(pairs: &[(&str, &str)]) -> Self {
        Self::new(pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
    }

    /// The value of label `name`; `None` if it has none.
    #[must_use]
    pub fn value(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

impl ColumnKind {
    /// The number that `raw` stands for, or a stale marker.
    #[must_use]
    #[inline]
    pub fn value(self, raw: u64) -> f64 {
        match self {
            _ if raw == STALE => f64::from_bits(raw),
            // Division keeps 12.34 the nearest f64 to 12.34, which multiplying by 0.01 does not.
            Self::Counter { scale } => as_f64(raw) / POWERS[usize::from(scale.min(9))],
            Self::Gauge { scale } => {
                signed_f64(raw.cast_signed()) / POWERS[usize::from(scale.min(9))]
            }
            Self::Float => f64::from_bits(raw),
        }
    }
}

impl Schema {
    /// Returns the schema's id: a hash of its content that does not depend on rkyv's layout.
    #[must_use]
    pub fn id(&self) -> SchemaId {
        let mut hasher = SchemaHasher::new(&self.section);
        for column in &self.columns {
            hasher.add_column(&column.name, column.labels.0.iter(), column.kind);
        }
        hasher.finish()
    }

    /// Checks a schema that came from a peer.
    ///
    /// # Errors
    /// What is wrong with it, and where.
    pub fn check(&self) -> Result<(), SchemaError> {
        if self.columns.is_empty() || SECTION_COLUMNS_MAX < self.columns.len() {
            return Err(SchemaError::Columns { found: self.columns.len() });
        }

        let is_allowed =
            |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_' || b == b'.';
        if self.section.is_empty()
            || 64 < self.section.len()
            || !self.section.bytes().all(is_allowed)
        {
            // The name comes from a peer and may be huge, so the error quotes only its start.
            return Err(SchemaError::Section { section: self.section.chars().take(80).collect() });
        }

        for (index, column) in self.columns.iter().enumerate() {
            column.check_stored().map_err(|why| SchemaError::Column { index, why })?;
        }
        Ok(())
    }
}

impl Column {
    /// Checks the column against the data model. Names may be any text, as in Prometheus 3.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check(&self) -> Result<(), &'static str> {
        if LABELS_MAX < self.labels.0.len() {
            return Err("it has more than 64 labels");
        }
        self.check_stored()
    }

    /// Allows as many labels as a broker stores, which is more than an agent may send.
    fn check_stored(&self) -> Result<(), &'static str> {
        let is_name = |name: &str| !name.is_empty() && name.len() <= LABEL_NAME_BYTES_MAX;
        if !is_name(&self.name) {
            return Err("its name is empty or longer than 256 bytes");
        }

        if SERIES_LABELS_MAX < self.labels.0.len() {
            return Err("it has more than 256 labels");
        }
        if !self.labels.0.iter().all(|(name, _)| is_name(name)) {
            return Err("a label name is empty or longer than 256 bytes");
        }
        if self.labels.0.iter().any(|(_, v)| v.is_empty() || LABEL_VALUE_BYTES_MAX < v.len()) {
            return Err("a label value is empty or longer than 4096 bytes");
        }

        // A strict order also rules out duplicate names.
        if !self.labels.0.is_sorted_by(|a, b| a.0 < b.0) {
            return Err("its labels are unsorted or contain a duplicate");
        }

        if let ColumnKind::Counter { scale } | ColumnKind::Gauge { scale } = self.kind
            && 9 < scale
        {
            return Err("its scale is greater than 9");
        }
        Ok(())
    }
}

/// Returns whether `name` matches `[a-zA-Z_:][a-zA-Z0-9_:]*` and has at most 256 bytes.
#[must_use]
pub fn is_metric_name(name: &str) -> bool {
    let inner = |b: u8| b.is_ascii_alphanumeric() || b == b'_' || b == b':';
    name.len() <= LABEL_NAME_BYTES_MAX
        && name.bytes().all(inner)
        && name.bytes().next().is_some_and(|first| !first.is_ascii_digit())
}

/// Returns whether `name` matches `[a-zA-Z_][a-zA-Z0-9_]*` and has at most 256 bytes.
#[must_use]
pub fn is_label_name(name: &str) -> bool {
    is_metric_name(name) && !name.contains(':')
}

#[expect(clippy::cast_precision_loss, reason = "PromQL's numbers are f64; above 2^53 they round")]
fn as_f64(raw: u64) -> f64 {
    raw as f64
}

#[expect(clippy::cast_precision_loss, reason = "PromQL's numbers are f64; above 2^53 they round")]
fn signed_f64(raw: i64) -> f64 {
    raw as f64
}

/// Prometheus' stale marker, a particular NaN that ends a series. It applies to columns of every kind.
pub const STALE: u64 = 0x7ff0_0000_0000_0002;
const POWERS: [f64; 10] = [1.0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];

#[cfg(test)]
mod tests {
    use super::*;

    fn schema() -> Schema {
        Schema {
            section: "cpu".into(),
            columns: vec![Column {
                name: "node_cpu_seconds_total".into(),
                labels: Labels::of(&[("mode", "idle"), ("cpu", "0")]),
                kind: ColumnKind::Counter { scale: 2 },
            }],
        }
    }

    #[test]
    fn the_id_depends_on_every_part() {
        let base = schema().id();
        let mut other = schema();
        other.columns[0].kind = ColumnKind::Counter { scale: 3 };
        assert_ne!(base, other.id());
        let mut other = schema();
        other.columns[0].labels = Labels::of(&[("mode", "user"), ("cpu", "0")]);
        assert_ne!(base, other.id());
        assert_eq!(base, schema().id());
    }

    #[test]
    fn values_are_scaled_to_the_nearest_f64() {
        assert_eq!(ColumnKind::Counter { scale: 2 }.value(1234).to_bits(), 12.34_f64.to_bits());
        assert_eq!(
            ColumnKind::Gauge { scale: 0 }.value((-5_i64).cast_unsigned()).to_bits(),
            (-5.0_f64).to_bits()
        );
    }

    #[test]
    fn hostile_schemas_are_named() {
        let mut bad = schema();
        bad.columns[0].name = "x".repeat(257);
        assert!(matches!(bad.check(), Err(SchemaError::Column { index: 0, .. })));
        bad.columns.clear();
        assert_eq!(bad.check(), Err(SchemaError::Columns { found: 0 }));
        let mut bad = schema();
        bad.section = "../x".into();
        assert!(matches!(bad.check(), Err(SchemaError::Section { .. })));
        assert_eq!(schema().check(), Ok(()));
    }
}
