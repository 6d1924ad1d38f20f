//! `/metrics`: what the broker counts about itself, in Prometheus's text format.

mod forwarding;
mod second_copies;

use super::overview::count_by_freshness;
use crate::OperationServices;
use crate::health_service::BrokerMetrics;
use std::fmt::Write;
use std::sync::atomic::Ordering;
use strobe_broker_access::counts::AuthEvent;
use strobe_broker_alerting::coordinator::AlertCoordinator;
use strobe_broker_base::http::call::ServiceCall;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::http::response;
use strobe_broker_base::system::clock::wall_ms;
use strobe_broker_hosts::checks::LookoutCounts;
use strobe_broker_hosts::host_service::KnownHost;
use strobe_broker_logs::analysis::state::AnalysisCounts;
use strobe_broker_logs::ingest::counts::{LogIngestCounts, LogIngestEvent};
use strobe_broker_logs::mysql::service::MysqlArchiveCounts;
use strobe_broker_logs::redis::LogRedisService;
use strobe_broker_logs::redis::counts::LogRedisFigure;
use strobe_broker_metrics::remote_write::RefusalReason;
use strobe_broker_metrics::series_limits::SeriesLimit;
use strobe_broker_metrics::write_service::WriteService;
use strobe_log_store::LogStoreStats;
use strobe_store::StoreCounts;
use strobe_store::redis::{MirrorCounts, TROUBLES};
use strobe_wire::message::ApiResponse;

pub(crate) fn expose(
    call: &ServiceCall<'_, OperationServices>,
) -> Result<ApiResponse, ServiceError> {
    // Only this broker's hosts are counted, so a scrape never waits for another broker.
    let mut response =
        render(&call.services.health.metrics(), &call.services.hosts.local(), wall_ms());

    let mut out = MetricsText::default();
    out.remote_write(&call.services.writes);
    let health = &call.services.health;
    let help = "Pushed samples that were ignored, because another value for their time was still in memory.";
    out.counter("samples_conflicting_total", help, health.store.conflicting_samples());
    out.logs(&health.log_store.stats(), health.log_ingest.counts());
    if let Some(archive) = &health.log_archive {
        out.log_archive(&archive.counts());
    }
    if health.redis.is_attached() {
        out.log_redis(&health.log_redis);
    }
    out.log_analysis(
        &call.services.log_analysis.counts(),
        call.services.log_series.failed_writes(),
    );

    out.line_inputs(&call.services.writes.lines);
    out.forwarding(&health.forwarding);
    out.copies(&health.copies.status());
    health.bucket.iter().for_each(|bucket| out.archive(bucket));

    let audit = &call.services.audit;
    let help = "Audit entries that could not be written.";
    out.counter("audit_unwritten_total", help, audit.unwritten.load(Ordering::Relaxed));
    let help = "Audit entries removed because the log was full.";
    out.counter("audit_removed_total", help, audit.removed.load(Ordering::Relaxed));

    let help = "1 if this broker's rule files or alertmanager.yml were refused when last read.";
    out.gauge("alerting_reload_failed", help, call.services.documents.has_reload_failed().into());
    call.services.alerts.drive(|coordinator, _| out.alerting(coordinator));

    out.head("auth_events_total", "counter", "Sign-ins and refused requests.");
    for event in AuthEvent::ALL {
        let labels = format!("{{event=\"{}\"}}", event.name());
        out.line("auth_events_total", &labels, call.services.auth.counts.total(event));
    }
    response.body.extend(out.0.into_bytes());
    Ok(response)
}

#[expect(clippy::too_many_lines, reason = "one flat list: every number once")]
fn render(metrics: &BrokerMetrics, hosts: &[KnownHost], now_ms: i64) -> ApiResponse {
    let BrokerMetrics {
        net,
        store,
        mirror,
        queries_abandoned,
        rule_cache_bytes,
        result_cache_bytes,
        query_memory,
        members_silent,
        checks,
    } = metrics;
    let mut out = MetricsText::default();

    out.counter("frames_stored_total", "Frames that passed every check.", net.ingest.accepted);
    out.counter(
        "frames_duplicate_total",
        "Duplicate frames that were already stored.",
        net.ingest.duplicate,
    );
    out.head("refused_total", "counter", "Frames, schemas and hellos refused, by reason.");
    for (reason, count) in &net.ingest.refused {
        out.line("refused_total", &format!("{{reason=\"{reason}\"}}"), *count);
    }
    out.head("frames_lost_total", "counter", "Frames recorded in the loss ledger, by reason.");
    for (reason, count) in &net.ingest.lost {
        out.line("frames_lost_total", &format!("{{reason=\"{reason}\"}}"), *count);
    }
    out.counter("acks_total", "Acknowledgements sent.", net.acks);
    let waiting = "Agents' streams of class wal+redis whose acknowledgements wait for Redis.";
    out.gauge("acks_waiting", waiting, count(net.acks_waiting));

    out.counter(
        "enrolled_total",
        "Certificates issued for an enrolment token.",
        net.certificates.enrolled,
    );
    out.counter(
        "enrolments_refused_total",
        "Enrolments refused.",
        net.certificates.enrolments_refused,
    );
    out.counter("certificates_renewed_total", "Certificates renewed.", net.certificates.renewed);
    out.counter(
        "certificates_expired_total",
        "Sessions closed because their certificate expired.",
        net.certificates.expired,
    );
    out.counter(
        "certificates_revoked_total",
        "Connections closed because their certificate was revoked.",
        net.certificates.revoked,
    );
    let help = "When this broker's certificate expires, in Unix seconds.";
    out.gauge("certificate_expiry_seconds", help, net.certificates.own_expires_s);
    let connected = hosts.iter().filter(|host| host.info.connected);
    // Without hosts the gauge is left out, since 0 would read as a certificate that has expired.
    if let Some(first) = connected.map(|host| host.certificates.expires_s).min() {
        let help = "When the first certificate of a connected host expires, in Unix seconds.";
        out.gauge("hosts_certificate_expiry_seconds", help, first);
    }

    out.counter("handshakes_failed_total", "TLS handshakes that failed.", net.handshakes_failed);
    out.counter("connections_refused_total", "Connections refused.", net.connections_refused);
    let help = "Queries whose client disconnected before the response.";
    out.counter("queries_abandoned_total", help, *queries_abandoned);
    let help = "Memory cached between rule evaluations; at most twice broker.query_memory.";
    out.gauge("rule_cache_bytes", help, count(*rule_cache_bytes));
    let help = "Memory of cached range query results; at most an eighth of broker.query_memory.";
    out.gauge("result_cache_bytes", help, count(*result_cache_bytes));
    out.gauge(
        "query_memory_bytes",
        "Memory that running queries hold.",
        count(query_memory.used_bytes),
    );
    out.gauge(
        "query_memory_max_bytes",
        "The value of broker.query_memory_total.",
        count(query_memory.budget_bytes),
    );
    out.counter(
        "query_memory_refusals_total",
        "Queries stopped for their measured memory.",
        query_memory.refusals,
    );
    out.gauge("sessions", "Agents connected.", count(net.sessions));
    out.gauge("connections", "QUIC connections.", count(net.connections));
    out.gauge("subscribers", "Dashboards subscribed over QUIC.", count(net.subscribers));
    out.gauge("frames_in_flight", "Frames not on disk yet.", count(net.frames_in_flight));

    if let Some(cluster) = &net.cluster {
        let help = "Other brokers of the cluster that this one is connected to.";
        out.gauge("cluster_peers_connected", help, count(cluster.connected));
        let help = "Control plane messages dropped because a queue was full.";
        out.counter("cluster_messages_dropped_total", help, cluster.dropped);
        let help = "Agents redirected to the owner of their shard.";
        out.counter("cluster_redirects_total", help, cluster.redirects);
        let help = "Queries that another broker did not answer.";
        out.counter("cluster_members_silent_total", help, *members_silent);
    }

    out.gauge(
        "storing",
        "1 while frames are accepted, 0 while the store refuses writes.",
        net.storing.into(),
    );
    out.counter("samples_total", "Samples made visible.", store.samples);
    let help = "Remote-write samples that were not stored.";
    out.counter("samples_refused_total", help, store.samples_refused);
    out.writes_refused(store);

    out.counter("commits_total", "Group commits (fdatasync).", store.commits);
    out.counter("blocks_sealed_total", "Blocks sealed.", store.blocks_sealed);
    out.counter("segments_expired_total", "Segments removed by age.", store.segments_expired);
    out.counter("segments_capped_total", "Segments removed by size.", store.segments_capped);
    out.counter("blocks_corrupt_total", "Blocks with a wrong checksum.", store.blocks_corrupt);
    out.gauge("segment_bytes", "Bytes of all segments.", store.segment_bytes);
    out.gauge("wal_bytes", "Bytes of the write-ahead log.", store.wal_bytes);
    let help = "Column groups that queries found decompressed in memory.";
    out.counter("column_groups_found_total", help, store.groups_found);
    let help = "Column groups that queries had to read and decompress.";
    out.counter("column_groups_read_total", help, store.groups_read);
    out.gauge("head_bytes", "Bytes of unsealed rows in memory.", store.head_bytes);

    if let Some(mirror) = mirror {
        out.redis(mirror);
    }
    out.checks(checks);
    out.head("hosts", "gauge", "Hosts known, by state.");
    for (state, count) in count_by_freshness(hosts, now_ms) {
        out.line("hosts", &format!("{{state=\"{state}\"}}"), count);
    }

    response::new(200, "text/plain; version=0.0.4; charset=utf-8", out.0)
}

/// The text being written. Every name gets the prefix `strobe_broker_`.
#[derive(Default)]
struct MetricsText(String);

impl MetricsText {
    fn writes_refused(&mut self, store: &StoreCounts) {
        let name = "remote_write_refused_total";
        self.head(name, "counter", "Remote-write samples that were not stored, by reason.");
        // The store keeps its counts in the order of `ALL`.
        for (reason, count) in RefusalReason::ALL.iter().zip(store.writes_refused) {
            self.line(name, &format!("{{reason=\"{}\"}}", reason.word()), count);
        }
    }

    fn remote_write(&mut self, writes: &WriteService) {
        let counts = writes.series_counts();
        let help = "Writes to a series that two senders write in turns.";
        self.counter("remote_write_conflicts_total", help, counts.conflicts);
        let rejected = writes.otlp_rejected.load(Ordering::Relaxed);
        self.counter(
            "otlp_points_rejected_total",
            "OpenTelemetry data points that were rejected.",
            rejected,
        );
        let help = "Parts of writes stored here because their owner could not be reached.";
        self.counter(
            "remote_write_unforwarded_total",
            help,
            writes.owners.kept_parts.load(Ordering::Relaxed),
        );
        let dropped =
            writes.pairs.as_ref().map_or(0, |it| it.dropped_samples.load(Ordering::Relaxed));
        self.counter(
            "remote_write_deduplicated_total",
            "Samples dropped in favour of another replica of an HA pair.",
            dropped,
        );

        let scraped = &writes.scraped;
        self.counter(
            "scrape_dropped_samples_total",
            "Scraped samples that were not stored.",
            scraped.dropped_samples.load(Ordering::Relaxed),
        );
        self.counter(
            "scrapes_skipped_total",
            "Scrapes that could not start in time.",
            scraped.skipped_scrapes.load(Ordering::Relaxed),
        );

        let values = SeriesLimit::ALL.map(|limit| counts.limits.value(limit));
        let limits = values.map(|value| if value == u64::MAX { 0 } else { value });
        let used = "Usage of each series limit; for API keys, that of the highest one.";
        let refused = "Samples of new series that were refused, by limit.";
        for (name, kind, help, numbers) in [
            ("series_limit", "gauge", "The series limits; 0 for no limit.", limits),
            ("series_used", "gauge", used, counts.used),
            ("series_refused_samples_total", "counter", refused, counts.refused_samples),
        ] {
            self.head(name, kind, help);
            for (limit, number) in SeriesLimit::ALL.into_iter().zip(numbers) {
                self.line(name, &format!("{{limit=\"{}\"}}", limit.setting()), number);
            }
        }
    }

    fn logs(&mut self, store: &LogStoreStats, ingest: &LogIngestCounts) {
        use LogIngestEvent::{Deferred, Demoted, Malformed, Rejected, Restamped, TooOld};

        let counters = [
            ("entries_stored", "Log entries committed.", store.committed + store.adopted),
            ("text_bytes", "The size of their text.", store.committed_bytes),
            ("entries_duplicate", "Log entries that were already stored.", store.duplicates),
            ("entries_rejected", "Pushed log entries that were rejected.", ingest.total(Rejected)),
            ("entries_restamped", "Log entries given their arrival time.", ingest.total(Restamped)),
            (
                "entries_too_old",
                "Agents' log entries skipped as older than the retention.",
                ingest.total(TooOld),
            ),
            (
                "entries_demoted",
                "Log entries with a label demoted to metadata.",
                ingest.total(Demoted),
            ),
            ("entries_expired", "Log entries removed for their age.", store.expired),
            ("entries_evicted", "Log entries removed for broker.logs.size_max.", store.evicted),
            ("batches_malformed", "Log batches and pushes refused whole.", ingest.total(Malformed)),
            (
                "batches_deferred",
                "Log batches and pushes to be sent again.",
                ingest.total(Deferred),
            ),
        ];
        for (name, help, count) in counters {
            self.counter(&format!("log_{name}_total"), help, count);
        }

        self.gauge("log_store_bytes", "The size of the stored logs.", store.bytes);
        self.gauge("log_streams", "Log streams written in the last hour.", store.streams);
        self.gauge("log_damaged_files", "Log files that are known to be damaged.", store.damaged);
        self.gauge(
            "log_store_full",
            "1 if logs are refused for lack of space.",
            store.is_full.into(),
        );
    }

    fn log_redis(&mut self, redis: &LogRedisService) {
        use LogRedisFigure as Figure;

        let counters = [
            ("hot_lines", "Log lines counted and streamed in Redis.", Figure::HotLines),
            ("hot_dropped", "Log lines missing from its streams and counters.", Figure::HotDropped),
            ("copied_lines", "Log lines written to Redis for wal+redis.", Figure::CopiedLines),
            ("recovered_lines", "Log lines read back from Redis.", Figure::RecoveredLines),
            ("missing_pages", "Pages of logs that were missing or damaged.", Figure::MissingPages),
            ("failures", "Failed attempts to write or read logs in Redis.", Figure::Failures),
        ];
        for (name, help, figure) in counters {
            self.counter(&format!("redis_log_{name}_total"), help, redis.counts.value(figure));
        }

        let help = "The size of this broker's wal+redis logs in Redis.";
        self.gauge("redis_log_bytes", help, redis.counts.value(Figure::CopyBytes));
        let help = "Pages of lost brokers' logs that are still to be recovered.";
        self.gauge("redis_log_pages_to_recover", help, redis.counts.value(Figure::PagesToRecover));
        let help = "Log batches and pushes whose acknowledgements wait for Redis.";
        self.gauge("redis_log_acks_waiting", help, count(redis.replies_waiting()));
        let help = "How long log lines have been waiting for Redis.";
        self.gauge("redis_log_lag_milliseconds", help, redis.counts.lag_ms(wall_ms()));
    }

    fn log_analysis(&mut self, counts: &AnalysisCounts, failed_writes: u64) {
        let counters = [
            ("lines", "Log lines counted in the log statistics.", counts.lines),
            ("skipped_lines", "Log lines stored too fast to be counted.", counts.skipped_lines),
            ("unmined_lines", "Log lines counted without a pattern.", counts.unmined_lines),
            (
                "overflowed_lines",
                "Log lines counted in a coarser series, for lack of room.",
                counts.overflowed_lines,
            ),
            (
                "dropped_patterns",
                "New log patterns that came too fast to be reported.",
                counts.dropped_news,
            ),
            (
                "evicted_services",
                "Services whose log patterns were forgotten to make room.",
                counts.evicted_miners,
            ),
            (
                "failed_writes",
                "Failures to store the series that are derived from logs.",
                failed_writes,
            ),
        ];
        for (name, help, count) in counters {
            self.counter(&format!("log_analysis_{name}_total"), help, count);
        }
        self.gauge(
            "log_analysis_pattern_bytes",
            "The memory of the known log patterns.",
            counts.miner_bytes,
        );
    }

    fn redis(&mut self, mirror: &MirrorCounts) {
        self.counter("redis_blocks_written_total", "Blocks written to Redis.", mirror.blocks);
        self.counter("redis_bytes_written_total", "Their bytes.", mirror.bytes);
        self.counter("redis_rows_written_total", "Rows written to Redis streams.", mirror.rows);
        self.head(
            "redis_failures_total",
            "counter",
            "Failed attempts to mirror to Redis, by reason.",
        );
        for (trouble, count) in TROUBLES.iter().zip(mirror.failures) {
            let reason = format!("{{reason=\"{}\"}}", trouble.word());
            self.line("redis_failures_total", &reason, count);
        }

        self.gauge(
            "redis_lag_segments",
            "Segments not yet fully written to Redis.",
            mirror.lag_segments,
        );
        self.gauge(
            "redis_lag_milliseconds",
            "Age of the oldest segment not yet in Redis.",
            mirror.lag_ms,
        );
        self.gauge(
            "redis_fenced_shards",
            "Shards that a newer owner writes to.",
            mirror.fenced_shards,
        );
        self.head(
            "redis_import_segments",
            "gauge",
            "Segments from before Redis was attached, by import state.",
        );
        self.line("redis_import_segments", "{state=\"left\"}", mirror.import_left);
        self.line("redis_import_segments", "{state=\"moved\"}", mirror.import_done);
        self.gauge(
            "redis_connected",
            "1 if the last attempt to mirror to Redis succeeded.",
            mirror.connected.into(),
        );
    }

    fn log_archive(&mut self, counts: &MysqlArchiveCounts) {
        let help = "1 if the last attempt to write to the MySQL archive succeeded.";
        self.gauge("mysql_up", help, counts.is_up.into());
        let help = "How long the oldest log line that the archive lacks has waited.";
        self.gauge("mysql_lag_seconds", help, counts.lag_s);

        for (name, help, count) in [
            ("lines_written", "Log lines inserted into the archive.", counts.written_lines),
            ("lines_deleted", "Archived log lines deleted on request.", counts.deleted_lines),
            ("lines_lost", "Log lines removed before they were archived.", counts.lost_lines),
            ("write_failures", "Failed attempts to write to the archive.", counts.failed_writes),
            ("read_failures", "Queries that could not read the archive.", counts.failed_reads),
            ("report_failures", "Failed updates of reporting tables.", counts.failed_reports),
        ] {
            self.counter(&format!("mysql_{name}_total"), help, count);
        }
    }

    fn checks(&mut self, checks: &LookoutCounts) {
        self.gauge("targets", "Machines that are known by name.", checks.targets);
        self.gauge(
            "checks_down",
            "Health checks that are down after consecutive failures.",
            checks.down,
        );
        self.counter("checks_total", "Health checks run.", checks.checked);
        self.counter("checks_failed_total", "Health checks that failed.", checks.failed);
        let help = "Times that a health check was due while it was still running.";
        self.counter("checks_passed_over_total", help, checks.passed_over);
        self.gauge(
            "checks_refused",
            "Health checks skipped because of the limit on checks.",
            checks.refused,
        );
        let help = "Health check samples that could not be stored.";
        self.counter("check_samples_lost_total", help, checks.samples_lost);
    }

    fn alerting(&mut self, coordinator: &AlertCoordinator) {
        let dispatcher = coordinator.dispatcher();
        self.gauge(
            "alerting_active",
            "1 while this broker runs alerting.",
            dispatcher.is_some().into(),
        );
        let help = "How often a broker has taken over alerting.";
        self.gauge("alerting_epoch", help, coordinator.view().fence.epoch);
        let help = "1 while alerts and silences cannot be saved.";
        self.gauge("alerting_unsaved", help, coordinator.is_unrecorded().into());

        // The other brokers leave these out, so that a sum over the cluster is right.
        let Some(dispatcher) = dispatcher else { return };
        let channels = dispatcher.config().channels.channels();
        let queued = channels.map(|channel| dispatcher.channel_status(&channel.id).queued).sum();
        self.gauge("alerts", "Firing alerts.", count(dispatcher.alerts().count()));
        self.gauge("notifications_queued", "Notifications not yet delivered.", count(queued));

        let counts = dispatcher.counters();
        self.counter("alerts_refused_total", "Alerts that were refused.", counts.alerts_refused);
        self.counter("notifications_delivered_total", "Notifications delivered.", counts.delivered);
        self.counter(
            "notification_attempts_failed_total",
            "Failed attempts.",
            counts.attempts_failed,
        );
        self.counter("notifications_given_up_total", "Notifications abandoned.", counts.given_up);
        self.counter(
            "notifications_summed_up_total",
            "Notifications merged into others.",
            counts.summed_up,
        );
        let help = "Stored alert records that could not be read.";
        self.gauge("alerting_unreadable_records", help, counts.unreadable_records);
    }

    fn head(&mut self, name: &str, kind: &str, help: &str) {
        let written = writeln!(
            self.0,
            "# HELP strobe_broker_{name} {help}\n# TYPE strobe_broker_{name} {kind}"
        );
        debug_assert!(written.is_ok(), "writing to a String does not fail");
    }

    fn line(&mut self, name: &str, labels: &str, value: u64) {
        let written = writeln!(self.0, "strobe_broker_{name}{labels} {value}");
        debug_assert!(written.is_ok(), "writing to a String does not fail");
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.head(name, "counter", help);
        self.line(name, "", value);
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) {
        self.head(name, "gauge", help);
        self.line(name, "", value);
    }
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_have_help_type_and_reasons() {
        let mut numbers =
            BrokerMetrics { mirror: Some(MirrorCounts::default()), ..BrokerMetrics::default() };
        numbers.net.ingest.refused.insert("crc", 3);
        let answer = render(&numbers, &[], 0);
        let body = String::from_utf8(answer.body).unwrap();
        assert!(body.contains("strobe_broker_refused_total{reason=\"crc\"} 3\n"), "{body}");
        assert!(body.contains("strobe_broker_redis_failures_total{reason=\"auth\"} 0\n"), "{body}");
        assert!(body.contains("# TYPE strobe_broker_hosts gauge\n"), "{body}");
        assert!(body.contains("strobe_broker_wal_bytes 0\n"), "{body}");
        let refused = "strobe_broker_remote_write_refused_total{reason=\"too_old\"} 0\n";
        assert!(body.contains(refused), "{body}");
    }
}
