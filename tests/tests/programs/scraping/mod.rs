//! `--prometheus-config`, beside Prometheus, real exporters, Alertmanager and dnsmasq.

mod support;

mod alerts;
mod bad_targets;
mod cluster;
mod compared;
mod connections;
mod discovery;
