//! What each broker records about its local logs, so that all know which lines only the archive has.

use super::boundary::expired_before_ns;
use super::database::{MysqlError, RowInsert};
use super::values::LabelsHash;
use mysql::Conn;
use mysql::prelude::Queryable;
use strobe_wire::limits::TIME_AHEAD_MAX_MS;

/// A row of `strobe_log_writers`. It stands for one state directory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct WriterRecord {
    pub(super) writer_id: u64,
    pub(super) broker_id: u64,
    pub(super) began_ns: i64,
    pub(super) seen_ns: i64,
    /// It never goes back, so lines that are gone stay readable when a limit is raised.
    pub(super) removed_through_ns: i64,
    pub(super) shortest_retention_ms: i64,
    pub(super) retention_hash: LabelsHash,
    /// Whether another broker has taken over its logs.
    pub(super) is_drained: bool,
}

/// All records, as one broker sees them.
#[derive(Clone, Copy, Debug)]
pub(super) struct WriterView<'a> {
    /// This broker's, as it is now.
    pub(super) own: &'a WriterRecord,
    pub(super) records: &'a [WriterRecord],
    /// The ids of the other brokers.
    pub(super) members: &'a [u64],
}

impl WriterRecord {
    pub(super) fn save(&self, connection: &mut Conn) -> Result<(), MysqlError> {
        let row = vec![
            self.writer_id.into(),
            self.broker_id.into(),
            self.began_ns.into(),
            self.seen_ns.into(),
            self.removed_through_ns.into(),
            self.shortest_retention_ms.into(),
            self.retention_hash.value(),
            self.is_drained.into(),
        ];
        SAVE.execute(connection, vec![row])
    }

    pub(super) fn load_all(connection: &mut Conn) -> Result<Vec<Self>, MysqlError> {
        let rows = connection.exec_opt(
            "SELECT writer_id, broker_id, began_ns, seen_ns, removed_through_ns, \
             shortest_retention_ms, retention_hash, is_drained FROM strobe_log_writers",
            (),
        )?;
        let records = rows.into_iter().map(|row| {
            let (
                writer_id,
                broker_id,
                began_ns,
                seen_ns,
                removed_through_ns,
                shortest_ms,
                hash,
                is_drained,
            ) = row.map_err(|_| MysqlError::Malformed("strobe_log_writers"))?;
            Ok(Self {
                writer_id,
                broker_id,
                began_ns,
                seen_ns,
                removed_through_ns,
                shortest_retention_ms: shortest_ms,
                retention_hash: LabelsHash(hash),
                is_drained,
            })
        });
        records.collect()
    }
}

impl WriterView<'_> {
    /// Returns whether a record is that of this broker or of another present member.
    pub(super) fn is_present(&self, record: &WriterRecord) -> bool {
        let replaces = |other: &WriterRecord| {
            other.broker_id == record.broker_id && other.began_ns > record.began_ns
        };
        record.writer_id == self.own.writer_id
            || self.members.contains(&record.broker_id) && !self.records.iter().any(replaces)
    }

    /// Returns the time before which lines of any stream may be missing from the brokers.
    pub(super) fn incomplete_before_ns(&self) -> i64 {
        let of_record = |record: &WriterRecord| {
            let missing_ns = if record.writer_id == self.own.writer_id || record.is_drained {
                i64::MIN
            } else if !self.is_present(record) {
                // Its disk is lost, or it was removed from the cluster without a drain.
                record.seen_ns.saturating_add(TIME_AHEAD_MAX_MS * 1_000_000)
            } else if record.retention_hash != self.own.retention_hash {
                expired_before_ns(self.own.seen_ns, record.shortest_retention_ms)
            } else {
                i64::MIN
            };
            missing_ns.max(record.removed_through_ns)
        };
        self.records.iter().map(of_record).fold(self.own.removed_through_ns, i64::max)
    }
}

const SAVE: RowInsert = RowInsert {
    into: "strobe_log_writers (writer_id, broker_id, began_ns, seen_ns, removed_through_ns, \
        shortest_retention_ms, retention_hash, is_drained)",
    on_duplicate: "broker_id = VALUES(broker_id), seen_ns = GREATEST(seen_ns, VALUES(seen_ns)), \
        removed_through_ns = GREATEST(removed_through_ns, VALUES(removed_through_ns)), \
        shortest_retention_ms = VALUES(shortest_retention_ms), \
        retention_hash = VALUES(retention_hash), is_drained = VALUES(is_drained)",
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::values::DAY_NS;

    fn record(id: u64) -> WriterRecord {
        WriterRecord {
            writer_id: id,
            broker_id: id,
            began_ns: 0,
            seen_ns: 100 * DAY_NS,
            removed_through_ns: 70 * DAY_NS,
            shortest_retention_ms: 86_400_000,
            retention_hash: LabelsHash([0; 16]),
            is_drained: false,
        }
    }

    #[test]
    fn the_archive_answers_for_whatever_any_broker_may_lack() {
        let day = |other: WriterRecord| {
            let records = &[record(1), record(2), other];
            WriterView { own: &record(1), records, members: &[2, 3] }.incomplete_before_ns()
                / DAY_NS
        };
        assert_eq!(day(record(3)), 70);
        assert_eq!(day(WriterRecord { removed_through_ns: 80 * DAY_NS, ..record(3) }), 80);
        assert_eq!(day(WriterRecord { retention_hash: LabelsHash([1; 16]), ..record(3) }), 99);

        let gone = WriterRecord { seen_ns: 90 * DAY_NS, began_ns: -1, ..record(4) };
        assert_eq!(day(gone.clone()), 90);
        assert_eq!(day(WriterRecord { broker_id: 1, ..gone }), 90);
        assert_eq!(day(WriterRecord { broker_id: 2, ..gone }), 90);
        assert_eq!(day(WriterRecord { is_drained: true, ..gone }), 70);
    }
}
