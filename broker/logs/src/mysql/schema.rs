//! The archive's tables, and their retention.

use super::database::MysqlError;
use super::partitions::{PartitionedTable, TABLE_OPTIONS};
use super::values::UtcDay;
use mysql::Conn;
use mysql::prelude::Queryable;
use std::ops::RangeInclusive;

/// Creates the tables that are missing. `days` are those of the local logs.
pub(super) fn create(
    connection: &mut Conn,
    days: RangeInclusive<UtcDay>,
) -> Result<(), MysqlError> {
    check_version(connection)?;
    for table in TABLES {
        connection.query_drop(format!("CREATE TABLE IF NOT EXISTS {table} {TABLE_OPTIONS}"))?;
    }
    LINES.create(connection, days)
}

/// Creates the table `strobe_state` if it is missing, and refuses a database in a newer format.
pub fn check_version(connection: &mut Conn) -> Result<(), MysqlError> {
    connection.query_drop(format!("CREATE TABLE IF NOT EXISTS {STATE} {TABLE_OPTIONS}"))?;
    connection.exec_drop("INSERT IGNORE INTO strobe_state VALUES ('version', ?)", (VERSION,))?;
    match connection.query_first("SELECT value FROM strobe_state WHERE name = 'version'")? {
        Some(version) if version > VERSION => Err(MysqlError::Version(version)),
        _ => Ok(()),
    }
}

/// Removes all that is from before the `kept` days.
pub(super) fn expire(
    connection: &mut Conn,
    kept: RangeInclusive<UtcDay>,
) -> Result<(), MysqlError> {
    let first = *kept.start();
    LINES.maintain(connection, kept)?;

    let cutoff_ns = first.time_ns().start;
    connection.exec_drop("DELETE FROM strobe_log_streams WHERE day < ?", (first.value(),))?;
    connection.exec_drop("DELETE FROM strobe_log_sources WHERE last_ns < ?", (cutoff_ns,))?;
    connection.exec_drop("DELETE FROM strobe_log_writers WHERE seen_ns < ?", (cutoff_ns,))?;
    Ok(connection.exec_drop("DELETE FROM strobe_log_deletions WHERE done_ns < ?", (cutoff_ns,))?)
}

const VERSION: i64 = 1;
const STATE: &str = "strobe_state (name VARCHAR(64) NOT NULL PRIMARY KEY, value BIGINT NOT NULL)";

/// Its primary key is the order of a query's result. InnoDB appends it to every index, but on a partitioned table
/// MariaDB sorts all of a stream's rows unless `by_stream` names those columns.
const LINES: PartitionedTable = PartitionedTable {
    name: "strobe_log_lines",
    definition: "
        time_ns BIGINT NOT NULL,
        source BINARY(16) NOT NULL,
        end_position BIGINT UNSIGNED NOT NULL,
        span BIGINT UNSIGNED NOT NULL,
        flags TINYINT UNSIGNED NOT NULL,
        day DATE NOT NULL,
        stream_id BINARY(16) NOT NULL,
        time DATETIME(6) NOT NULL,
        level VARCHAR(8) NOT NULL,
        metadata MEDIUMTEXT,
        line MEDIUMBLOB NOT NULL,
        PRIMARY KEY (time_ns, source, end_position),
        KEY by_stream (stream_id, time_ns, source, end_position)",
};

const TABLES: [&str; 4] = [
    "strobe_log_streams (
        day DATE NOT NULL,
        stream_id BINARY(16) NOT NULL,
        service_name TEXT NOT NULL,
        labels MEDIUMTEXT NOT NULL,
        first_ns BIGINT NOT NULL,
        last_ns BIGINT NOT NULL,
        line_count BIGINT NOT NULL,
        byte_count BIGINT NOT NULL,
        PRIMARY KEY (day, stream_id))",
    "strobe_log_sources (
        source BINARY(16) NOT NULL PRIMARY KEY,
        last_ns BIGINT NOT NULL,
        positions MEDIUMBLOB NOT NULL)",
    "strobe_log_writers (
        writer_id BIGINT UNSIGNED NOT NULL PRIMARY KEY,
        broker_id BIGINT UNSIGNED NOT NULL,
        began_ns BIGINT NOT NULL,
        seen_ns BIGINT NOT NULL,
        removed_through_ns BIGINT NOT NULL,
        shortest_retention_ms BIGINT NOT NULL,
        retention_hash BINARY(16) NOT NULL,
        is_drained BOOLEAN NOT NULL)",
    "strobe_log_deletions (
        deletion_id VARBINARY(255) NOT NULL,
        writer_id BIGINT UNSIGNED NOT NULL,
        done_ns BIGINT NOT NULL,
        PRIMARY KEY (deletion_id, writer_id))",
];
