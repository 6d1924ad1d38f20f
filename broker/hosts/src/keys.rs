//! The keys for discovery and health checks.

use strobe_wire::settings::SettingKey;

/// The settings of discovery and checks.
pub const HOST_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.discover_static",
        flag: "discover-static",
        env: "STROBE_DISCOVER_STATIC",
        default: "",
        help: "Comma-separated static list of machines: NAME or NAME=ADDRESS.",
    },
    SettingKey {
        name: "broker.discover_srv",
        flag: "discover-srv",
        env: "STROBE_DISCOVER_SRV",
        default: "",
        help: "DNS names whose SRV records list machines, such as _node._tcp.example.com.",
    },
    SettingKey {
        name: "broker.discover_mdns",
        flag: "discover-mdns",
        env: "STROBE_DISCOVER_MDNS",
        default: "",
        help: "Multicast DNS services to browse for machines on the local network, such as _workstation._tcp.local.",
    },
    SettingKey {
        name: "broker.discover_mdns_interface",
        flag: "discover-mdns-interface",
        env: "STROBE_DISCOVER_MDNS_INTERFACE",
        default: "0.0.0.0",
        help: "Address of the interface for multicast DNS queries; 0.0.0.0 selects the interface with the \
             default route.",
    },
    SettingKey {
        name: "broker.discover_scan",
        flag: "discover-scan",
        env: "STROBE_DISCOVER_SCAN",
        default: "",
        help: "Address ranges to scan for open TCP ports, such as 10.0.0.0/24; at most a /16 in total. Scan \
             only networks that you own.",
    },
    SettingKey {
        name: "broker.discover_scan_ports",
        flag: "discover-scan-ports",
        env: "STROBE_DISCOVER_SCAN_PORTS",
        default: "22",
        help: "TCP ports to scan, up to 8.",
    },
    SettingKey {
        name: "broker.discover_scan_rate",
        flag: "discover-scan-rate",
        env: "STROBE_DISCOVER_SCAN_RATE",
        default: "50",
        help: "Scan rate in connections per second, 1 to 1000.",
    },
    SettingKey {
        name: "broker.discover_interval",
        flag: "discover-interval",
        env: "STROBE_DISCOVER_INTERVAL",
        default: "5m",
        help: "Interval between discovery runs.",
    },
    SettingKey {
        name: "broker.checks",
        flag: "checks",
        env: "STROBE_CHECKS",
        default: "",
        help: "Comma-separated health checks for every known machine: tcp:PORT, http:PORT/PATH, \
             https:PORT/PATH, tls:PORT, icmp, dns:PORT/NAME, quic:PORT, script:NAME.",
    },
    SettingKey {
        name: "broker.check_interval",
        flag: "check-interval",
        env: "STROBE_CHECK_INTERVAL",
        default: "30s",
        help: "Interval between health checks.",
    },
    SettingKey {
        name: "broker.check_timeout",
        flag: "check-timeout",
        env: "STROBE_CHECK_TIMEOUT",
        default: "5s",
        help: "Timeout of a health check (10ms to 60s).",
    },
    SettingKey {
        name: "broker.check_strikes",
        flag: "check-strikes",
        env: "STROBE_CHECK_STRIKES",
        default: "3",
        help: "Consecutive failures after which a machine is considered down.",
    },
    SettingKey {
        name: "broker.check_scripts",
        flag: "check-scripts",
        env: "STROBE_CHECK_SCRIPTS",
        default: "",
        help: "Directory of the programs that script:NAME may run; empty disables script checks.",
    },
    SettingKey {
        name: "broker.check_credentials",
        flag: "check-credentials",
        env: "STROBE_CHECK_CREDENTIALS",
        default: "",
        help: "YAML file with the logins, CAs and proxies that checks use, each bound to hosts.",
    },
];
