//! The settings of the archive in MySQL or MariaDB.

use strobe_wire::settings::SettingKey;

/// The settings of the MySQL archive.
pub const MYSQL_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.mysql.url",
        flag: "mysql-url",
        env: "STROBE_MYSQL_URL",
        default: "",
        help: "MySQL or MariaDB database in which logs are archived: mysql://USER@HOST:PORT/DATABASE, \
             optionally with ?socket=PATH.",
    },
    SettingKey {
        name: "broker.mysql.password_file",
        flag: "mysql-password-file",
        env: "STROBE_MYSQL_PASSWORD_FILE",
        default: "",
        help: "File with the database user's password, or env:NAME or credential:NAME. It is read for each \
             connection.",
    },
    SettingKey {
        name: "broker.mysql.tls",
        flag: "mysql-tls",
        env: "STROBE_MYSQL_TLS",
        default: "auto",
        help: "Whether the database connection requires TLS: on, off, or auto (on, except for a socket or a \
             loopback address without broker.mysql.ca).",
    },
    SettingKey {
        name: "broker.mysql.ca",
        flag: "mysql-ca",
        env: "STROBE_MYSQL_CA",
        default: "",
        help: "PEM file with the CA of the database's certificate, in addition to the public CAs.",
    },
    SettingKey {
        name: "broker.mysql.retention",
        flag: "mysql-retention",
        env: "STROBE_MYSQL_RETENTION",
        default: "365d",
        help: "Retention of logs, rollups and alerts in the database (1d to 7300d).",
    },
    SettingKey {
        name: "broker.mysql.reports",
        flag: "mysql-reports",
        env: "STROBE_MYSQL_REPORTS",
        default: "",
        help: "What else is kept in the database for reporting: a list of alerts, rules and settings.",
    },
    SettingKey {
        name: "broker.mysql.rollups",
        flag: "mysql-rollups",
        env: "STROBE_MYSQL_ROLLUPS",
        default: "",
        help: "Metrics whose hourly rollups are kept in the database: a list of names or regular \
             expressions, such as node_load1,node_memory_.*.",
    },
];
