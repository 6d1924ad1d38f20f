//! Reads MySQL and MariaDB, under the names of mysqld_exporter.

use super::connection::{AskError, ReadOutcome};
use super::mysql_session::{MysqlSession, ResultSet};
use super::postgres_session::TextRow;
use crate::services::readings::ServiceReadings;
use crate::services::target::DatabaseTarget;

pub(super) struct MysqlReader {
    session: MysqlSession,
    lacks_privilege: bool,
}

impl MysqlReader {
    pub(super) fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        MysqlSession::open(target).map(|session| Self { session, lacks_privilege: false })
    }

    pub(super) fn read(
        &mut self,
        target: &DatabaseTarget,
        out: &mut ServiceReadings<'_>,
    ) -> Result<ReadOutcome, AskError> {
        // A grant counts only for new sessions. If none can be had, the old one goes on.
        if self.lacks_privilege
            && let Ok(renewed) = Self::open(target)
        {
            *self = renewed;
        }

        self.session.begin_exchange();
        self.read_named("status", &STATUS, out)?;
        self.read_named("variables", &VARIABLES, out)?;
        let sees_replication = self.read_replication(out)?;
        let sees_locks = self.read_locks(out)?;
        self.lacks_privilege = !(sees_replication && sees_locks);
        Ok(ReadOutcome {
            lacks_privilege: self.lacks_privilege,
            is_mariadb: self.session.is_mariadb,
            is_full: false,
        })
    }

    /// `list` is `status` or `variables`.
    fn read_named(
        &mut self,
        list: &str,
        names: &[&str],
        out: &mut ServiceReadings<'_>,
    ) -> Result<(), AskError> {
        let statement =
            format!("show global {list} where variable_name in ('{}')", names.join("','"));
        for TextRow(cells) in self.session.query(&statement)?.ok_or(AskError::Unavailable)?.rows {
            let [name, text] = cells.as_slice() else { continue };
            let name = names.iter().find(|known| known.eq_ignore_ascii_case(name));
            let Some((name, value)) = name.zip(parse_value(text)) else { continue };

            if let Some(command) = name.strip_prefix("com_") {
                out.put_with("mysql_global_status_commands_total", &[("command", command)], value);
            } else if let Some(error) = name.strip_prefix("connection_errors_") {
                out.put_with(
                    "mysql_global_status_connection_errors_total",
                    &[("error", error)],
                    value,
                );
            } else {
                out.put(&format!("mysql_global_{list}_{name}"), value);
            }
        }
        Ok(())
    }

    /// Returns whether it may be read. MySQL 8.0.22 has renamed the statement and its columns, and 8.4 has only those.
    fn read_replication(&mut self, out: &mut ServiceReadings<'_>) -> Result<bool, AskError> {
        let statement =
            if self.session.is_mariadb { "show all slaves status" } else { "show replica status" };
        let mut result = self.session.query(statement)?;
        if result.is_none() && !self.session.is_mariadb {
            result = self.session.query("show slave status")?;
        }
        let Some(ResultSet { columns, rows }) = result else { return Ok(false) };

        let old_name =
            |name: &String| name.replace("replica_", "slave_").replace("source", "master");
        let columns: Vec<_> = columns.iter().map(old_name).collect();
        for TextRow(cells) in rows.iter().take(CHANNELS_MAX) {
            let cell = |name: &str| {
                let at = columns.iter().position(|column| column == name);
                at.and_then(|at| cells.get(at)).map_or("", String::as_str)
            };
            let labels = CHANNEL_LABELS.map(|name| (name, cell(name)));
            for name in CHANNEL_COLUMNS {
                let metric = format!("mysql_slave_status_{name}");
                parse_value(cell(name)).inspect(|value| out.put_with(&metric, &labels, *value));
            }
        }
        Ok(true)
    }

    /// Returns whether they may be read.
    fn read_locks(&mut self, out: &mut ServiceReadings<'_>) -> Result<bool, AskError> {
        let Some(waiters) = self.first_cell(WAITERS)? else { return Ok(false) };
        parse_value(&waiters).inspect(|count| out.put("strobe_service_lock_waiters", *count));
        if waiters == "0" {
            return Ok(true);
        }

        let mut user = None;
        if self.session.is_mariadb {
            user = self.first_cell(ROW_BLOCKER)?;
        }
        if user.is_none() {
            user = self.first_cell(OLDEST_TRANSACTION)?;
        }
        user.inspect(|user| out.put_with("strobe_service_lock_blocker", &[("user", user)], 1.0));
        Ok(true)
    }

    fn first_cell(&mut self, statement: &str) -> Result<Option<String>, AskError> {
        let rows = self.session.query(statement)?.unwrap_or_default().rows;
        Ok(rows.into_iter().next().and_then(|row| row.0.into_iter().next()))
    }
}

impl Drop for MysqlReader {
    fn drop(&mut self) {
        self.session.quit();
    }
}

fn parse_value(text: &str) -> Option<f64> {
    match text {
        "Yes" | "ON" => Some(1.0),
        "No" | "OFF" | "Connecting" => Some(0.0),
        digits => digits.parse().ok(),
    }
}

const STATUS: [&str; 26] = [
    "aborted_clients",
    "aborted_connects",
    "bytes_received",
    "bytes_sent",
    "com_commit",
    "com_delete",
    "com_insert",
    "com_rollback",
    "com_select",
    "com_update",
    "connection_errors_max_connections",
    "connections",
    "created_tmp_disk_tables",
    "innodb_buffer_pool_read_requests",
    "innodb_buffer_pool_reads",
    "innodb_row_lock_current_waits",
    "innodb_row_lock_time",
    "innodb_row_lock_waits",
    "max_used_connections",
    "queries",
    "questions",
    "slow_queries",
    "table_locks_waited",
    "threads_connected",
    "threads_running",
    "uptime",
];
const VARIABLES: [&str; 3] = ["innodb_buffer_pool_size", "max_connections", "read_only"];
const CHANNEL_LABELS: [&str; 4] = ["channel_name", "connection_name", "master_host", "master_uuid"];
const CHANNEL_COLUMNS: [&str; 4] =
    ["seconds_behind_master", "slave_io_running", "slave_sql_running", "sql_delay"];
const CHANNELS_MAX: usize = 8;

/// Short waits are ordinary. `GET_LOCK` has the state "User lock", and programs wait for it on purpose.
const WAITERS: &str = "select count(*) from information_schema.processlist where time >= 10 \
    and (state like 'Waiting for%lock' or id in \
      (select trx_mysql_thread_id from information_schema.innodb_trx where trx_state = 'LOCK WAIT'))";
const ROW_BLOCKER: &str = "select concat(p.user, '@', substring_index(p.host, ':', 1)) \
    from information_schema.innodb_lock_waits w \
    join information_schema.innodb_trx t on t.trx_id = w.blocking_trx_id and t.trx_state <> 'LOCK WAIT' \
    join information_schema.processlist p on p.id = t.trx_mysql_thread_id order by t.trx_started limit 1";
/// The holders of other locks are listed only by the performance schema, which needs more grants or is off. Rows and
/// changes of a table wait for a transaction. If neither waits, the cause is one like `LOCK TABLES`, and nobody is named.
const OLDEST_TRANSACTION: &str = "select concat(p.user, '@', substring_index(p.host, ':', 1)) \
    from information_schema.innodb_trx t join information_schema.processlist p on p.id = t.trx_mysql_thread_id \
    where t.trx_state <> 'LOCK WAIT' and coalesce(p.state, '') not like 'Waiting for%lock' \
      and t.trx_started <= now() - interval 10 second \
      and (exists (select 1 from information_schema.innodb_trx where trx_state = 'LOCK WAIT') \
        or exists (select 1 from information_schema.processlist where state like 'Waiting for%lock' \
          and lower(left(info, 200)) rlike '^[[:space:]]*(alter|create|drop|lock|optimize|rename|truncate)')) \
    order by t.trx_rows_locked = 0, t.trx_started limit 1";
