//! The keys under `broker.alerts`.

use strobe_wire::settings::SettingKey;

/// The settings of rules and notifications.
pub const ALERTING_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.alerts.rules",
        flag: "rules",
        env: "STROBE_RULES",
        default: "",
        help: "Comma-separated Prometheus rule files: paths, directories or glob patterns such as \
             /etc/strobe/rules/*.yml.",
    },
    SettingKey {
        name: "broker.alerts.loki_rules",
        flag: "loki-rules",
        env: "STROBE_LOKI_RULES",
        default: "",
        help: "Comma-separated Loki rule files: paths, glob patterns, or directories with a folder for each tenant.",
    },
    SettingKey {
        name: "broker.alerts.rules_text",
        flag: "rules-text",
        env: "STROBE_RULES_TEXT",
        default: "",
        help: "Contents of an additional rule file, for rules that are versioned with the fleet configuration.",
    },
    SettingKey {
        name: "broker.alerts.alertmanager_config",
        flag: "alertmanager-config",
        env: "STROBE_ALERTMANAGER_CONFIG",
        default: "",
        help: "Path to an alertmanager.yml with notification routes and receivers. Without one, alerts are \
             only displayed.",
    },
    SettingKey {
        name: "broker.alerts.external_url",
        flag: "external-url",
        env: "STROBE_EXTERNAL_URL",
        default: "http://127.0.0.1:7800",
        help: "External URL of the dashboard, for links in notifications. In `strobe up` it defaults to the \
             dashboard's address.",
    },
    SettingKey {
        name: "broker.alerts.external_labels",
        flag: "external-labels",
        env: "STROBE_EXTERNAL_LABELS",
        default: "",
        help: "Labels added to the alerts of all rules, such as site=berlin,env=prod.",
    },
    SettingKey {
        name: "broker.alerts.default_rules",
        flag: "default-rules",
        env: "STROBE_DEFAULT_RULES",
        default: "true",
        help: "Evaluate the default rules.",
    },
    SettingKey {
        name: "broker.alerts.disabled_rules",
        flag: "disabled-rules",
        env: "STROBE_DISABLED_RULES",
        default: "",
        help: "Comma-separated default rules to disable.",
    },
    SettingKey {
        name: "broker.alerts.heartbeat",
        flag: "heartbeat",
        env: "STROBE_HEARTBEAT",
        default: "false",
        help: "Keep the Heartbeat alert firing, for a dead man's switch.",
    },
    SettingKey {
        name: "broker.alerts.evaluation_interval",
        flag: "evaluation-interval",
        env: "STROBE_EVALUATION_INTERVAL",
        default: "15s",
        help: "Evaluation interval of rule groups that do not set one (100ms to 1h).",
    },
    SettingKey {
        name: "broker.alerts.log_lines",
        flag: "alerts-log-lines",
        env: "STROBE_ALERTS_LOG_LINES",
        default: "5",
        help: "Log lines that a notification shows of each alert about logs (0 to 20). With 0 it has only a link, \
             whatever a rule says.",
    },
    SettingKey {
        name: "broker.alerts.http_changes",
        flag: "alerts-http-changes",
        env: "STROBE_ALERTS_HTTP_CHANGES",
        default: "true",
        help: "Allow posting, silencing and acknowledging alerts, and editing and reloading rules and dashboards, over HTTP.",
    },
    SettingKey {
        name: "broker.alerts.send",
        flag: "alerts-send",
        env: "STROBE_ALERTS_SEND",
        default: "true",
        help: "Send notifications. If false, alerts are only displayed.",
    },
];
