// The charts of each kind of service, and those of its processes.

import type { Unit } from "../../../ui/format";
import type { CardSpec } from "../../host/chart-card";

export interface ServiceChart extends CardSpec {
  /** The PromQL of each line, by its name. A query that is grouped by a label has a line for each value. */
  lines: Record<string, string>;
}

/** Writes PromQL over the series of one service. `more` is a further label matcher, and `by` a label to keep. */
export interface QueryWriter {
  gauge(metric: string, options?: { more?: string; by?: string; aggregation?: "max" }): string;
  rate(metric: string, options?: { more?: string; by?: string }): string;
}

/** `matchers` select the service. A rate is taken over `rateSeconds`. */
export function queryWriter(matchers: string, rateSeconds: number): QueryWriter {
  return {
    gauge: (metric, { more = "", by = "", aggregation = "sum" } = {}) =>
      `${aggregation} by (${by}) (${metric}{${matchers},${more}})`,
    rate: (metric, { more = "", by = "" } = {}) =>
      `sum by (${by}) (rate(${metric}{${matchers},${more}}[${rateSeconds}s]))`,
  };
}

export function serverCharts(kind: string, writer: QueryWriter): ServiceChart[] {
  if (kind === "postgresql") return postgresCharts(writer);
  if (kind === "mysql") return mysqlCharts(writer);
  if (kind === "redis") return redisCharts(writer);
  return kind ? webCharts(writer) : [];
}

export function processCharts({ gauge, rate }: QueryWriter): ServiceChart[] {
  return [
    chart("CPU", "percent", "100 % is one core.", { Used: rate("strobe_service_cpu_seconds_total") }),
    chart("Memory", "bytes", "The resident memory of its processes.", {
      Resident: gauge("strobe_service_resident_bytes"),
    }),
    chart("Disk I/O", "bytes/s", "What its processes read from and write to storage.", {
      Read: rate("strobe_service_read_bytes_total"),
      Written: rate("strobe_service_written_bytes_total"),
    }),
    chart("File descriptors", "percent", "The share of its limit that the process nearest to it has open.", {
      Open: `${gauge("strobe_service_open_fds")} / ${gauge("strobe_service_max_fds")}`,
    }),
    chart("Process count", "number", "Threads are not counted.", { Processes: gauge("strobe_service_processes") }),
  ];
}

function postgresCharts({ gauge, rate }: QueryWriter): ServiceChart[] {
  const stat = (name: string) => rate(`pg_stat_database_${name}`);
  return [
    chart("Connections", "number", "The last few below the limit are reserved for superusers.", {
      Open: gauge("pg_stat_database_numbackends"),
      Limit: gauge("pg_settings_max_connections"),
      Active: gauge("pg_stat_activity_count", { more: 'state="active"' }),
      "Idle in transaction": gauge("pg_stat_activity_count", { more: 'state=~"idle in transaction.*"' }),
    }),
    chart("Transactions", "per second", "In all databases.", {
      Committed: stat("xact_commit"),
      "Rolled back": stat("xact_rollback"),
    }),
    lockChart(gauge("strobe_service_lock_waiters")),
    chart("Longest transaction", "seconds", "An old transaction holds its locks, and delays vacuuming.", {
      Age: gauge("pg_stat_activity_max_tx_duration", { more: 'state!="idle"', aggregation: "max" }),
    }),
    chart("Rows", "per second", "Rows that queries fetched or changed.", {
      Fetched: stat("tup_fetched"),
      Inserted: stat("tup_inserted"),
      Updated: stat("tup_updated"),
      Deleted: stat("tup_deleted"),
    }),
    chart("Cache hits", "percent", "The share of blocks that were found in shared buffers.", {
      Hits: `${stat("blks_hit")} / (${stat("blks_hit")} + ${stat("blks_read")})`,
    }),
    chart("Cancelled queries", "per second", "By a deadlock, or by a conflict with recovery on a replica.", {
      Deadlocks: stat("deadlocks"),
      Conflicts: stat("conflicts"),
    }),
    chart("Temporary files", "bytes/s", "Sorts and joins that exceed work_mem.", { Written: stat("temp_bytes") }),
    chart("Database size", "bytes", "On disk.", { "": gauge("pg_database_size_bytes", { by: "datname" }) }),
    lagChart(`${gauge("pg_replication_lag_seconds")} and ${gauge("pg_replication_is_replica")} > 0`),
  ];
}

function mysqlCharts({ gauge, rate }: QueryWriter): ServiceChart[] {
  const status = (name: string) => rate(`mysql_global_status_${name}`);
  const rowLockWaiters = gauge("mysql_global_status_innodb_row_lock_current_waits");
  return [
    chart("Connections", "number", "At the limit, the server refuses new ones.", {
      Open: gauge("mysql_global_status_threads_connected"),
      Limit: gauge("mysql_global_variables_max_connections"),
      Running: gauge("mysql_global_status_threads_running"),
    }),
    chart("Queries", "per second", "A slow query takes longer than long_query_time.", {
      All: status("questions"),
      Slow: status("slow_queries"),
    }),
    lockChart(`${gauge("strobe_service_lock_waiters")} or ${rowLockWaiters}`),
    chart("Commands", "per second", "The most frequent kinds of statements.", {
      "": `${rate("mysql_global_status_commands_total", { by: "command" })} > 0`,
    }),
    chart("Cache hits", "percent", "The share of reads that InnoDB's buffer pool served.", {
      Hits: `1 - ${status("innodb_buffer_pool_reads")} / ${status("innodb_buffer_pool_read_requests")}`,
    }),
    chart("New connections", "per second", "A failed one was refused. An aborted one was not closed properly.", {
      All: status("connections"),
      Failed: status("aborted_connects"),
      Aborted: status("aborted_clients"),
    }),
    networkChart(status("bytes_received"), status("bytes_sent")),
    lagChart(gauge("mysql_slave_status_seconds_behind_master", { aggregation: "max" })),
  ];
}

function redisCharts({ gauge, rate }: QueryWriter): ServiceChart[] {
  const total = (name: string) => rate(`redis_${name}_total`);
  return [
    chart("Memory used", "bytes", "At maxmemory, the server evicts keys or refuses writes.", {
      Used: gauge("redis_memory_used_bytes"),
      Limit: `${gauge("redis_memory_max_bytes")} > 0`,
    }),
    chart("Commands", "per second", "From all clients.", { Processed: total("commands_processed") }),
    chart("Clients", "number", "A blocked client waits in a command such as BLPOP.", {
      Connected: gauge("redis_connected_clients"),
      Blocked: gauge("redis_blocked_clients"),
    }),
    chart("Cache hits", "percent", "The share of lookups that found their key.", {
      Hits: `${total("keyspace_hits")} / (${total("keyspace_hits")} + ${total("keyspace_misses")})`,
    }),
    chart("Keys", "number", "In each database.", { "": gauge("redis_db_keys", { by: "db" }) }),
    chart("Removed keys", "per second", "Keys are evicted to stay below maxmemory.", {
      Expired: total("expired_keys"),
      Evicted: total("evicted_keys"),
    }),
    chart("Errors", "per second", "Error replies by their prefix, and connections above maxclients.", {
      "": rate("redis_errors_total", { by: "err" }),
      "Rejected connections": total("rejected_connections"),
    }),
    networkChart(total("net_input_bytes"), total("net_output_bytes")),
  ];
}

function webCharts({ gauge, rate }: QueryWriter): ServiceChart[] {
  const requests = (status: string, by = "") => rate("strobe_http_requests_total", { more: `status=~"${status}"`, by });
  const classes = [1, 2, 3, 4, 5].map((digit) => [`${digit}xx`, requests(`${digit}..`)]);
  const quantile = (share: number) =>
    `histogram_quantile(${share}, ${rate("strobe_http_request_duration_seconds_bucket", { by: "le" })})`;
  return [
    {
      ...chart("Requests", "per second", "By status, in all its access logs.", Object.fromEntries(classes)),
      mode: "stacked",
    },
    chart("Server errors", "percent", "The share of requests that got a 5xx status.", {
      "5xx": `(${requests("5..")} or 0 * ${requests(".*")}) / ${requests(".*")}`,
    }),
    chart("Request duration", "seconds", "The usual duration is what a slowdown is measured against.", {
      Median: quantile(0.5),
      "95th percentile": quantile(0.95),
      Usual: gauge("strobe_http_usual_duration_seconds", { aggregation: "max" }),
    }),
    chart("Failed requests", "per second", "Each 4xx and 5xx status.", { "": requests("[45]..", "status") }),
  ];
}

function lockChart(waiters: string): ServiceChart {
  return chart("Lock waits", "number", "Sessions that wait for a lock.", { Waiting: waiters });
}

function lagChart(lag: string): ServiceChart {
  return chart("Replication lag", "seconds", "How far this replica is behind its primary.", { Lag: lag });
}

function networkChart(received: string, sent: string): ServiceChart {
  return chart("Network", "bytes/s", "Traffic with its clients.", { In: received, Out: sent });
}

/** The least top of a scale, so that a line at zero has a sensible axis. */
const SCALE_MIN: Partial<Record<Unit, number>> = {
  percent: 0.1,
  number: 4,
  "per second": 1,
  "bytes/s": 1024,
  seconds: 0.01,
};

function chart(title: string, unit: Unit, description: string, lines: Record<string, string>): ServiceChart {
  return { id: title.toLowerCase().replace(/\W+/g, "-"), title, unit, description, lines, atLeast: SCALE_MIN[unit] };
}
