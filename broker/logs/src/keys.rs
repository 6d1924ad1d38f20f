//! The settings of logs.

use strobe_wire::settings::SettingKey;

/// The settings of logs.
pub const LOG_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.logs.retention",
        flag: "logs-retention",
        env: "STROBE_LOGS_RETENTION",
        default: "30d",
        help: "Retention of logs (1h or more).",
    },
    SettingKey {
        name: "broker.logs.retention_rules",
        flag: "logs-retention-rules",
        env: "STROBE_LOGS_RETENTION_RULES",
        default: "",
        help: "Retention of particular streams or levels, as a list of SELECTOR=DURATION, such as \
             {service_name=\"nginx\"}=7d or {detected_level=\"debug\"}=3d. The first rule that matches applies.",
    },
    SettingKey {
        name: "broker.logs.size_max",
        flag: "logs-size-max",
        env: "STROBE_LOGS_SIZE_MAX",
        default: "10GiB",
        help: "Limit on stored logs, in addition to broker.size_max; the largest services lose their oldest \
             lines first (16MiB or more). On a large disk, the default is 15 % of it.",
    },
    SettingKey {
        name: "broker.logs.label_values_max",
        flag: "logs-label-values-max",
        env: "STROBE_LOGS_LABEL_VALUES_MAX",
        default: "5000",
        help: "Maximum values per hour of one label of pushed logs; further values are stored as structured \
             metadata.",
    },
    SettingKey {
        name: "broker.logs.streams_max",
        flag: "logs-streams-max",
        env: "STROBE_LOGS_STREAMS_MAX",
        default: "200000",
        help: "Maximum log streams written per hour on this broker. The default is at most 65536 per GiB of \
             available memory.",
    },
    SettingKey {
        name: "broker.logs.pipelines",
        flag: "logs-pipelines",
        env: "STROBE_LOGS_PIPELINES",
        default: "",
        help: "Files with pipelines for the logs that are pushed to this broker, which run before the fleet's. \
             Changes to the files apply within seconds.",
    },
    SettingKey {
        name: "broker.logs.redis_lines",
        flag: "logs-redis-lines",
        env: "STROBE_LOGS_REDIS_LINES",
        default: "1000",
        help: "Approximate length of each service's Redis stream of recent lines; 0 disables these streams, \
             the counters and the leaderboards.",
    },
    SettingKey {
        name: "broker.logs.redis_retention",
        flag: "logs-redis-retention",
        env: "STROBE_LOGS_REDIS_RETENTION",
        default: "7d",
        help: "Retention in Redis of logs with durability wal+redis (1h or more); 0 gives all logs the \
             durability wal.",
    },
    SettingKey {
        name: "broker.logs.redis_size_max",
        flag: "logs-redis-size-max",
        env: "STROBE_LOGS_REDIS_SIZE_MAX",
        default: "4GiB",
        help: "Limit on all brokers' wal+redis logs in Redis; further lines are not acknowledged (1MiB or \
             more).",
    },
    SettingKey {
        name: "broker.logs.statistics_series_max",
        flag: "logs-statistics-series-max",
        env: "STROBE_LOGS_STATISTICS_SERIES_MAX",
        default: "10000",
        help: "Maximum series that count log lines by stream, and as many by pattern. 0 turns off these series \
             and the detection of new patterns.",
    },
    SettingKey {
        name: "broker.logs.pattern_learning",
        flag: "logs-pattern-learning",
        env: "STROBE_LOGS_PATTERN_LEARNING",
        default: "10m",
        help: "Time after a service's first log line during which none of its patterns is reported as new.",
    },
    SettingKey {
        name: "broker.logs.query_time",
        flag: "logs-query-time",
        env: "STROBE_LOGS_QUERY_TIME",
        default: "30s",
        help: "Timeout of a log query (100ms to 10m).",
    },
    SettingKey {
        name: "broker.logs.query_lines_max",
        flag: "logs-query-lines-max",
        env: "STROBE_LOGS_QUERY_LINES_MAX",
        default: "5000",
        help: "Maximum lines in one response to a log query.",
    },
    SettingKey {
        name: "broker.logs.query_series_max",
        flag: "logs-query-series-max",
        env: "STROBE_LOGS_QUERY_SERIES_MAX",
        default: "5000",
        help: "Maximum series in the result of a LogQL metric query.",
    },
    SettingKey {
        name: "broker.logs.query_memory_max",
        flag: "logs-query-memory-max",
        env: "STROBE_LOGS_QUERY_MEMORY_MAX",
        default: "256MiB",
        help: "Maximum memory per log query on one broker (16MiB or more).",
    },
    SettingKey {
        name: "broker.logs.pod_labels",
        flag: "logs-pod-labels",
        env: "STROBE_LOGS_POD_LABELS",
        default: "",
        help: "Comma-separated Kubernetes labels that pods' logs get, such as app.kubernetes.io/name.",
    },
    SettingKey {
        name: "broker.logs.kubeconfig",
        flag: "logs-kubeconfig",
        env: "STROBE_LOGS_KUBECONFIG",
        default: "",
        help: "The kubeconfig file for pod_labels, if the broker does not run in a pod.",
    },
];
