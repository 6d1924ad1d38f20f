//! The settings that turn scraping on.

use std::path::PathBuf;
use strobe_broker_metrics::keys::MetricSettings;
use strobe_promql::PromQlVersion;
use strobe_scrape::dialect::ScrapeDialect;
use strobe_wire::settings::{SettingKey, SettingSource, Settings};

/// Returns the absolute path of `prometheus.yml`, if one is set.
pub fn config_path(settings: &Settings) -> Option<PathBuf> {
    std::path::absolute(settings.text("broker.prometheus_config")).ok()
}

/// Returns which version of Prometheus scraping follows.
pub fn dialect(settings: &Settings) -> ScrapeDialect {
    let is_third = MetricSettings::of(settings).is_ok_and(|it| it.prometheus == PromQlVersion::V3);
    if is_third { ScrapeDialect::Third } else { ScrapeDialect::Second }
}

/// Returns what to say if queries are those of Prometheus 3, and nobody has chosen the version of scrapes.
pub(super) fn version_warning(settings: &Settings) -> Option<&'static str> {
    let is_unchosen = *settings.source("broker.prometheus_version") == SettingSource::Default;
    let is_mixed =
        is_unchosen && MetricSettings::of(settings).is_ok_and(|it| it.promql == PromQlVersion::V3);
    is_mixed.then_some(
        "with --promql 3 alone, scraping follows Prometheus 2: le=\"1\" is not stored as \"1.0\", names are ASCII, \
         `instance` always has a port, and native histograms are not scraped. Pass --prometheus-version 3, or 2 to keep this",
    )
}

/// The settings of scraping and of Kubernetes.
pub const SCRAPE_KEYS: &[SettingKey] = &[
    SettingKey {
        name: "broker.prometheus_config",
        flag: "prometheus-config",
        env: "STROBE_PROMETHEUS_CONFIG",
        default: "",
        help: "Path to a prometheus.yml with targets to scrape, rule files and Alertmanagers.",
    },
    SettingKey {
        name: "broker.kubernetes.pod_states",
        flag: "kubernetes-pod-states",
        env: "STROBE_KUBERNETES_POD_STATES",
        default: "false",
        help: "Publish the states of Kubernetes' pods and jobs under the names of kube-state-metrics, where that is not collected.",
    },
    SettingKey {
        name: "broker.kubernetes.nodes",
        flag: "kubernetes-nodes",
        env: "STROBE_KUBERNETES_NODES",
        default: "false",
        help: "Retire an ephemeral host that is a Kubernetes node when its Node object is deleted, and not before.",
    },
    SettingKey {
        name: "broker.kubernetes.monitor_namespaces",
        flag: "kubernetes-monitor-namespaces",
        env: "STROBE_KUBERNETES_MONITOR_NAMESPACES",
        default: "",
        help: "Comma-separated namespaces whose ServiceMonitors, PodMonitors and PrometheusRules are read. Each is confined to its own namespace.",
    },
    SettingKey {
        name: "broker.kubernetes.trusted_namespaces",
        flag: "kubernetes-trusted-namespaces",
        env: "STROBE_KUBERNETES_TRUSTED_NAMESPACES",
        default: "",
        help: "Comma-separated namespaces whose ServiceMonitors, PodMonitors and PrometheusRules are read, and may reach all others.",
    },
    SettingKey {
        name: "broker.kubernetes.kubeconfig",
        flag: "kubernetes-kubeconfig",
        env: "STROBE_KUBERNETES_KUBECONFIG",
        default: "",
        help: "The kubeconfig file for these settings and for logs.pod_labels, if the broker does not run in a pod.",
    },
];
