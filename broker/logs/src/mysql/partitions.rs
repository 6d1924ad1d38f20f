//! Keeps a table's daily partitions: adds those of the coming days, and drops the expired ones.
//!
//! The first partition also takes older rows, and `pmax` takes later ones. So writing never depends on this.

use super::database::MysqlError;
use super::values::UtcDay;
use mysql::Conn;
use mysql::prelude::Queryable;
use std::ops::RangeInclusive;

/// A table that is partitioned by its column `time_ns`.
#[derive(Clone, Copy, Debug)]
pub struct PartitionedTable {
    pub name: &'static str,
    /// The columns and keys.
    pub definition: &'static str,
}

impl PartitionedTable {
    /// Creates it if it is missing. `days` are those of the rows that are expected now.
    pub fn create(
        self,
        connection: &mut Conn,
        days: RangeInclusive<UtcDay>,
    ) -> Result<(), MysqlError> {
        let Self { name, definition } = self;
        let partitions = partition_list(&days_to_add(*days.start(), *days.end()));
        Ok(connection.query_drop(format!(
            "CREATE TABLE IF NOT EXISTS {name} ({definition}) {TABLE_OPTIONS} \
             PARTITION BY RANGE (time_ns) ({partitions})"
        ))?)
    }

    /// Makes it hold the `kept` days. If two brokers do this at once, one gets an error and no harm is done.
    pub fn maintain(
        self,
        connection: &mut Conn,
        kept: RangeInclusive<UtcDay>,
    ) -> Result<(), MysqlError> {
        let name = self.name;
        let existing = self.days(connection)?;

        let expired = existing.iter().filter(|&day| day < kept.start());
        let expired: Vec<_> = expired.map(|day| day.partition_name()).collect();
        if !expired.is_empty() {
            connection
                .query_drop(format!("ALTER TABLE {name} DROP PARTITION {}", expired.join(",")))?;
        }

        let next = existing.iter().max().map_or_else(|| *kept.end(), |last| UtcDay(last.0 + 1));
        let added = days_to_add(next.max(*kept.start()), *kept.end());
        if !added.is_empty() {
            let partitions = partition_list(&added);
            connection.query_drop(format!(
                "ALTER TABLE {name} REORGANIZE PARTITION pmax INTO ({partitions})"
            ))?;
        }

        // Rows from before the first partition's day expire before it does.
        let sql = format!("DELETE FROM {name} WHERE time_ns < ? LIMIT {DELETED_ROWS_MAX}");
        Ok(connection.exec_drop(sql, (kept.start().time_ns().start,))?)
    }

    /// Returns the days that have a partition. Partitions that somebody else has named are left alone.
    fn days(self, connection: &mut Conn) -> Result<Vec<UtcDay>, MysqlError> {
        let rows: Vec<(Option<String>, Option<String>)> = connection.exec(
            "SELECT PARTITION_NAME, PARTITION_DESCRIPTION FROM information_schema.PARTITIONS \
             WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = ?",
            (self.name,),
        )?;
        let days = rows.into_iter().filter_map(|(name, bound)| {
            let day = UtcDay::of(bound?.parse::<i64>().ok()?.saturating_sub(1));
            (name? == day.partition_name()).then_some(day)
        });
        Ok(days.collect())
    }
}

fn days_to_add(first: UtcDay, today: UtcDay) -> Vec<UtcDay> {
    (first.0.max(today.0 - PAST_DAYS_MAX)..=today.0 + DAYS_AHEAD).map(UtcDay).collect()
}

fn partition_list(days: &[UtcDay]) -> String {
    let define = |day: &UtcDay| {
        format!("PARTITION {} VALUES LESS THAN ({}),", day.partition_name(), day.time_ns().end)
    };
    days.iter().map(define).chain(["PARTITION pmax VALUES LESS THAN MAXVALUE".to_owned()]).collect()
}

/// For every table.
pub const TABLE_OPTIONS: &str =
    "ENGINE = InnoDB ROW_FORMAT = DYNAMIC DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin";
/// An empty `pmax` is split at no cost, so partitions are made well before they are needed.
const DAYS_AHEAD: i64 = 3;
/// The partitions that one statement adds for the past.
const PAST_DAYS_MAX: i64 = 366;
const DELETED_ROWS_MAX: usize = 100_000;
