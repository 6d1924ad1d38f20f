//! Writes the minimum, maximum, sum, count and last value of each hour of the chosen metrics.

use mysql::prelude::Queryable;
use mysql::{Conn, Value};
use std::collections::BTreeMap;
use strobe_broker_logs::mysql::database::{MysqlError, RowInsert};
use strobe_broker_logs::mysql::partitions::PartitionedTable;
use strobe_broker_logs::mysql::service::MysqlArchive;
use strobe_broker_logs::mysql::values::{HOUR_NS, LabelsHash, UtcDay, datetime, fields_json};
use strobe_broker_metrics::query_service::QueryService;
use strobe_formats::native_histogram::PART_LABEL;
use strobe_promql::{CallerHandle, MemoryShortage, NAME, PromQlVersion, QueryError, QueryOutput};
use strobe_store::{LabelMatcher, LabelQuestion, MatchOp, TimeRange};
use strobe_wire::logs::MetadataField;

/// Rolls up the metrics whose names match a pattern.
#[derive(Clone, Copy, Debug)]
pub(super) struct RollupWriter<'a> {
    pub(super) archive: &'a MysqlArchive,
    pub(super) queries: &'a QueryService,
    pub(super) pattern: &'a str,
}

impl RollupWriter<'_> {
    /// Writes the hours that are due. `should_stop` is asked between metrics.
    pub(super) fn catch_up(
        self,
        connection: &mut Conn,
        now_ns: i64,
        should_stop: &dyn Fn() -> bool,
    ) -> Result<(), MysqlError> {
        let due_ns = due_through_ns(now_ns);
        let cutoff_ns = self.archive.cutoff_ns(now_ns);
        let sql = "SELECT value FROM strobe_state WHERE name = 'rollups_through_ns'";
        let done_ns: Option<i64> = connection.query_first(sql)?;

        // The last hour is written again, with the samples that have arrived late.
        let from_ns = done_ns.map_or(due_ns - FIRST_HOURS * HOUR_NS, |done_ns| done_ns - HOUR_NS);
        let from_ns = from_ns.max(cutoff_ns - cutoff_ns % HOUR_NS).min(due_ns - HOUR_NS);
        ROLLUPS.create(connection, UtcDay::of(from_ns)..=UtcDay::of(now_ns))?;

        for hour_ns in (from_ns / HOUR_NS..due_ns / HOUR_NS).map(|hour| hour * HOUR_NS) {
            let names = self.names(hour_ns).map_err(|why| MysqlError::Refused(why.to_string()))?;
            for name in names {
                if should_stop() {
                    return Ok(());
                }
                match self.rows(&name, hour_ns) {
                    Ok(rows) => SAVE_ROLLUPS.execute(connection, rows)?,
                    Err(QueryError::Abandoned) => return Ok(()),
                    // The hour is not marked as done, so it is tried again.
                    Err(why @ QueryError::Memory { shortage: MemoryShortage::Contended, .. }) => {
                        return Err(MysqlError::Refused(why.to_string()));
                    }
                    // A metric that is over a query's limit must not hold up all others.
                    Err(why) => {
                        log::warn!(
                            "an hourly rollup of {name} is missing from the database: {why}"
                        );
                        self.archive.count_failed_report();
                    }
                }
            }
            let row = vec!["rollups_through_ns".into(), (hour_ns + HOUR_NS).into()];
            SAVE_STATE.execute(connection, vec![row])?;
        }
        ROLLUPS.maintain(connection, UtcDay::of(cutoff_ns)..=UtcDay::of(now_ns))
    }

    fn names(self, hour_ns: i64) -> Result<Vec<String>, QueryError> {
        let question =
            LabelQuestion { values_of: Some(NAME.to_owned()), bytes_max: NAME_BYTES_MAX };
        let value = self.pattern.to_owned();
        let matchers = [LabelMatcher { name: NAME.to_owned(), op: MatchOp::Regex, value }];
        self.queries.run(&CallerHandle::default(), |query| {
            let hour = milliseconds(hour_ns);
            query.engine.label_names_or_values(
                &question,
                &matchers,
                hour,
                query.limits,
                query.deadline,
            )
        })
    }

    fn rows(self, name: &str, hour_ns: i64) -> Result<Vec<Vec<Value>>, QueryError> {
        // A range includes both its ends, and a sample on the hour belongs to only one hour.
        let TimeRange { start_ms, end_ms } = milliseconds(hour_ns);
        let range = format!(
            "{{{NAME}={},{PART_LABEL}=\"\"}}[{}ms]",
            serde_json::Value::from(name),
            end_ms - start_ms
        );

        let mut series = BTreeMap::<String, [Option<f64>; FUNCTIONS.len()]>::new();
        let mut is_complete = true;
        for (column, function) in FUNCTIONS.iter().enumerate() {
            let output = self.queries.run(&CallerHandle::default(), |query| {
                let text = format!("{function}_over_time({range})");
                let output = query.engine.clone().with_version(PromQlVersion::V2).instant(
                    &text,
                    end_ms,
                    query.limits,
                    query.deadline,
                );
                is_complete &= query.engine.store().warnings().is_empty();
                output
            })?;
            let QueryOutput::Vector(samples) = output else { continue };
            for (labels, sample) in samples {
                let fields = labels.iter().map(|(name, value)| MetadataField { name, value });
                let labels = fields_json(&mut fields.filter(|field| field.name != NAME));
                // SQL has no NaN and no infinity.
                series.entry(labels).or_default()[column] =
                    Some(sample.value).filter(|value| value.is_finite());
            }
        }

        let rows = series.into_iter().map(|(labels, values)| {
            let id = LabelsHash::of(&format!("{name}{labels}"));
            let key = [hour_ns.into(), id.value(), datetime(hour_ns), name.into(), labels.into()];
            key.into_iter().chain(values.map(Value::from)).chain([is_complete.into()]).collect()
        });
        Ok(rows.collect())
    }
}

/// Returns the end of the last hour whose samples should have arrived.
pub(super) fn due_through_ns(now_ns: i64) -> i64 {
    (now_ns - SETTLING_NS) / HOUR_NS * HOUR_NS
}

fn milliseconds(hour_ns: i64) -> TimeRange {
    TimeRange { start_ms: hour_ns / 1_000_000, end_ms: (hour_ns + HOUR_NS) / 1_000_000 - 1 }
}

const ROLLUPS: PartitionedTable = PartitionedTable {
    name: "strobe_metric_rollups",
    definition: "
        time_ns BIGINT NOT NULL,
        series_id BINARY(16) NOT NULL,
        time DATETIME NOT NULL,
        name TEXT NOT NULL,
        labels MEDIUMTEXT NOT NULL,
        minimum DOUBLE,
        maximum DOUBLE,
        total DOUBLE,
        sample_count DOUBLE,
        last_sample DOUBLE,
        is_complete BOOLEAN NOT NULL,
        PRIMARY KEY (time_ns, series_id),
        KEY by_name (name(100), time_ns)",
};
/// In the order of the columns.
const FUNCTIONS: [&str; 5] = ["min", "max", "sum", "count", "last"];
/// A complete row is not replaced by one that lacks a broker's samples.
const SAVE_ROLLUPS: RowInsert = RowInsert {
    into: "strobe_metric_rollups (time_ns, series_id, time, name, labels, minimum, maximum, total, \
        sample_count, last_sample, is_complete)",
    on_duplicate: "minimum = IF(VALUES(is_complete) < is_complete, minimum, VALUES(minimum)), \
        maximum = IF(VALUES(is_complete) < is_complete, maximum, VALUES(maximum)), \
        total = IF(VALUES(is_complete) < is_complete, total, VALUES(total)), \
        sample_count = IF(VALUES(is_complete) < is_complete, sample_count, VALUES(sample_count)), \
        last_sample = IF(VALUES(is_complete) < is_complete, last_sample, VALUES(last_sample)), \
        is_complete = GREATEST(is_complete, VALUES(is_complete))",
};
const SAVE_STATE: RowInsert =
    RowInsert { into: "strobe_state (name, value)", on_duplicate: "value = VALUES(value)" };
/// How far back the rollups begin.
const FIRST_HOURS: i64 = 24;
const SETTLING_NS: i64 = HOUR_NS / 12;
const NAME_BYTES_MAX: usize = 1 << 20;
