//! Reads PostgreSQL 10 or newer, under the names of postgres_exporter.

use super::connection::{AskError, ReadOutcome};
use super::postgres_session::{PostgresSession, TextRow};
use crate::sampler::TickTime;
use crate::services::readings::ServiceReadings;
use crate::services::target::DatabaseTarget;

pub(super) struct PostgresReader {
    session: PostgresSession,
    /// How many readings this session has served.
    readings: u32,
    is_full: bool,
    sizes: Vec<TextRow>,
    sizes_due_ns: u64,
}

/// A statement whose columns are the labels, and then the values of the metrics.
struct MetricQuery {
    statement: &'static str,
    labels: &'static [&'static str],
    metrics: &'static [&'static str],
}

impl PostgresReader {
    pub(super) fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        let session = PostgresSession::open(target)?;
        Ok(Self { session, readings: 0, is_full: false, sizes: Vec::new(), sizes_due_ns: 0 })
    }

    pub(super) fn read(
        &mut self,
        target: &DatabaseTarget,
        now: TickTime,
        out: &mut ServiceReadings<'_>,
    ) -> Result<ReadOutcome, AskError> {
        self.renew_session(target)?;
        self.session.begin_exchange();

        let server = self.session.query(SERVER.statement)?;
        let Some([.., waiters, may_see_all]) = server.first().map(|row| row.0.as_slice()) else {
            return Err(AskError::TimedOut);
        };
        SERVER.put(&server, out);
        let mut queries = vec![&ACTIVITY, &DATABASES, &REPLICAS];
        queries.extend((waiters != "0").then_some(&BLOCKER));
        for query in queries {
            query.put(&self.session.query(query.statement)?, out);
        }

        if self.sizes_due_ns <= now.boottime_ns {
            self.sizes_due_ns = now.boottime_ns + SIZES_EVERY_NS;
            self.sizes = self.session.query(SIZES.statement)?;
        }
        SIZES.put(&self.sizes, out);
        Ok(ReadOutcome {
            lacks_privilege: may_see_all != "1",
            is_mariadb: false,
            is_full: self.is_full,
        })
    }

    /// An open session works on while the server takes no new ones, and a smart shutdown would wait for it for ever.
    /// So it is replaced regularly, and kept only if the server is full.
    fn renew_session(&mut self, target: &DatabaseTarget) -> Result<(), AskError> {
        self.readings += 1;
        if self.readings <= READINGS_PER_SESSION {
            return Ok(());
        }
        self.readings = 1;

        let opened = PostgresSession::open(target);
        self.is_full = matches!(opened, Err(AskError::Full));
        if !self.is_full {
            self.session = opened?;
        }
        Ok(())
    }
}

impl MetricQuery {
    fn put(&self, rows: &[TextRow], out: &mut ServiceReadings<'_>) {
        for TextRow(cells) in rows {
            let mut cells = cells.iter().map(String::as_str);
            let labels: Vec<_> = self.labels.iter().copied().zip(&mut cells).collect();
            for (name, cell) in self.metrics.iter().zip(cells) {
                cell.parse().into_iter().for_each(|value| out.put_with(name, &labels, value));
            }
        }
    }
}

/// An idle primary sends nothing, so a replica that has replayed all that it has does not lag. Programs wait for
/// advisory locks on purpose, and short waits are ordinary. The last column is no metric.
const SERVER: MetricQuery = MetricQuery {
    statement: "select current_setting('max_connections'), current_setting('superuser_reserved_connections'), \
        extract(epoch from pg_postmaster_start_time()), pg_is_in_recovery()::int, \
        case when not pg_is_in_recovery() or pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn() then 0 \
          when pg_last_wal_receive_lsn() is not null \
          then greatest(0, extract(epoch from now() - pg_last_xact_replay_timestamp())) end, \
        extract(epoch from current_setting('recovery_min_apply_delay', true)::interval), \
        case when pg_is_in_recovery() then ((select setting <> '' from pg_settings where name = 'primary_conninfo') \
          and not exists (select from pg_stat_wal_receiver where status = 'streaming'))::int else 0 end, \
        (select count(*) from pg_stat_activity \
          where wait_event_type = 'Lock' and wait_event <> 'advisory' and query_start < now() - interval '10 s'), \
        pg_has_role('pg_monitor', 'usage')::int",
    labels: &[],
    metrics: &[
        "pg_settings_max_connections",
        "pg_settings_superuser_reserved_connections",
        "pg_postmaster_start_time_seconds",
        "pg_replication_is_replica",
        "pg_replication_lag_seconds",
        "pg_settings_recovery_min_apply_delay_seconds",
        "strobe_service_replication_stopped",
        "strobe_service_lock_waiters",
    ],
};

/// The usual states of the first databases are there even without a session, so that their series last.
const ACTIVITY: MetricQuery = MetricQuery {
    statement: "select datname, state, count(pid), coalesce(max(extract(epoch from now() - xact_start)), 0) from ( \
          select datname, state, pid, xact_start from pg_stat_activity where datname is not null and state is not null \
          union all select datname, unnest(array['active', 'idle', 'idle in transaction']), null, null \
          from (select datname from pg_database where not datistemplate order by oid limit 20) d \
        ) a group by 1, 2 order by 3 desc limit 200",
    labels: &["datname", "state"],
    metrics: &["pg_stat_activity_count", "pg_stat_activity_max_tx_duration"],
};

const DATABASES: MetricQuery = MetricQuery {
    statement: "select datid, datname, numbackends, xact_commit, xact_rollback, blks_read, blks_hit, tup_returned, \
          tup_fetched, tup_inserted, tup_updated, tup_deleted, conflicts, temp_bytes, deadlocks \
        from pg_stat_database where datname not in ('template0', 'template1') order by xact_commit desc limit 20",
    labels: &["datid", "datname"],
    metrics: &[
        "pg_stat_database_numbackends",
        "pg_stat_database_xact_commit",
        "pg_stat_database_xact_rollback",
        "pg_stat_database_blks_read",
        "pg_stat_database_blks_hit",
        "pg_stat_database_tup_returned",
        "pg_stat_database_tup_fetched",
        "pg_stat_database_tup_inserted",
        "pg_stat_database_tup_updated",
        "pg_stat_database_tup_deleted",
        "pg_stat_database_conflicts",
        "pg_stat_database_temp_bytes",
        "pg_stat_database_deadlocks",
    ],
};

const REPLICAS: MetricQuery = MetricQuery {
    statement: "select application_name, client_addr, state, pg_wal_lsn_diff(pg_current_wal_lsn(), replay_lsn) \
        from pg_stat_replication where not pg_is_in_recovery() limit 20",
    labels: &["application_name", "client_addr", "state"],
    metrics: &["pg_stat_replication_pg_wal_lsn_diff"],
};

/// Of those that block the oldest waiters, it prefers one that does not wait itself. Its query may hold secrets.
const BLOCKER: MetricQuery = MetricQuery {
    statement: "select coalesce(usename, backend_type), application_name, 1 from pg_stat_activity where pid in ( \
          select unnest(pg_blocking_pids(pid)) from (select pid from pg_stat_activity \
            where wait_event_type = 'Lock' and wait_event <> 'advisory' order by query_start limit 5) w \
        ) order by wait_event_type is not distinct from 'Lock', xact_start limit 1",
    labels: &["user", "application"],
    metrics: &["strobe_service_lock_blocker"],
};

const SIZES: MetricQuery = MetricQuery {
    statement: "select datname, pg_database_size(datid) from (select datid, datname from pg_stat_database \
          where datname not in ('template0', 'template1') order by xact_commit desc limit 20) d \
        where has_database_privilege(datid, 'connect') or pg_has_role('pg_read_all_stats', 'usage')",
    labels: &["datname"],
    metrics: &["pg_database_size_bytes"],
};

/// `pg_ctl stop` waits for a minute.
const READINGS_PER_SESSION: u32 = 2;
/// The server looks at every file for them.
const SIZES_EVERY_NS: u64 = 300_000_000_000;
