//! The keys of each section, up to Prometheus 3, and what Strobe says about those that it does not act on.

use crate::dialect::ScrapeDialect;
use strobe_config::http_settings::HttpSettings;
use strobe_config::yaml::{FileProblem, YamlNode};

pub(super) struct SectionKeys {
    name: &'static str,
    /// Each is a list with spaces.
    keys: &'static [&'static str],
    has_http: bool,
}

impl SectionKeys {
    pub(super) fn check(
        &self,
        node: &YamlNode,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<(), FileProblem> {
        let http = if self.has_http { HttpSettings::keys() } else { Vec::new() };
        let mut known: Vec<&str> =
            self.keys.iter().flat_map(|list| list.split_whitespace()).chain(http).collect();
        if self.keys.contains(&DISCOVERY) {
            known.extend(
                node.entries()?
                    .iter()
                    .map(|entry| entry.name())
                    .filter(|key| is_other_discovery(key)),
            );
        }
        node.check_keys(self.name, &known)?;

        for entry in node.entries()? {
            // Generated files spell out their defaults.
            let is_off = entry.value.items().is_ok_and(<[_]>::is_empty)
                || matches!(entry.value.text(), Ok("" | "0" | "0s" | "false"))
                || entry.value.field("send").is_some_and(|it| it.boolean() == Ok(false));
            let is_supported = self.keys.contains(&SERVICES) && is_service_discovery(entry.name());
            if let Some(effect) = unsupported(entry.name()).filter(|_| !is_off && !is_supported) {
                warnings.push(
                    entry.key.problem(format!("`{}` is not supported: {effect}", entry.name())),
                );
            }
        }
        Ok(())
    }
}

/// Warns of a job's relabeling rules that set a label with which Prometheus chooses a target's form of histograms.
pub(super) fn check_target_labels(
    job: &YamlNode,
    warnings: &mut Vec<FileProblem>,
) -> Result<(), FileProblem> {
    for label in job.list("relabel_configs")?.iter().filter_map(|rule| rule.field("target_label")) {
        if let Ok(name) = label.text()
            && HISTOGRAM_LABELS.contains(&name)
        {
            warnings.push(label.problem(format!(
                "`{name}` is not supported: the job's setting applies to all its targets"
            )));
        }
    }
    Ok(())
}

/// Warns of the keys in `global` or a job that take effect only in the dialect of Prometheus 3.
pub(super) fn check_version(
    node: &YamlNode,
    dialect: ScrapeDialect,
    warnings: &mut Vec<FileProblem>,
) {
    for key in
        ["metric_name_validation_scheme", "metric_name_escaping_scheme", "scrape_native_histograms"]
    {
        let value = node
            .field(key)
            .filter(|it| !dialect.is_third() && !matches!(it.text(), Ok("" | "false")));
        warnings.extend(value.map(|it| {
            it.problem(format!(
                "`{key}` is not supported unless the broker runs with --prometheus-version 3"
            ))
        }));
    }
}

/// Returns what happens instead, if Strobe ignores the key.
fn unsupported(key: &str) -> Option<&'static str> {
    Some(match key {
        "send_exemplars" => "exemplars are not stored",
        "round_robin_dns" => "the first address that answers is used",
        "remote_read" => "queries read only Strobe's samples",
        "storage" => "set retention with broker.retention",
        "runtime" | "tracing" | "capacity" | "min_shards" | "retry_on_http_429" => {
            "it has no effect"
        }
        "metadata_config" => "no metadata is sent",
        "enable_http2" => "HTTP/1.1 is used",
        "query_log_file" | "scrape_failure_log_file" => "the file is not written",
        "rule_query_offset" => "set `query_offset` in each rule group",
        "sigv4" | "azuread" | "google_iam" => "requests are not signed",
        "convert_classic_histograms_to_nhcb" | "convert_histograms_to_nhcb" => {
            "classic histograms stay as they are"
        }
        "native_histogram_bucket_limit" | "native_histogram_min_bucket_factor" => {
            "a native histogram has up to 8 buckets for each power of two"
        }
        _ if is_other_discovery(key) => {
            "its targets are missing; use static, file, DNS, HTTP or Kubernetes discovery, or in a job Docker, Consul or EC2"
        }
        _ => return None,
    })
}

pub(super) fn is_other_discovery(key: &str) -> bool {
    key.ends_with("_sd_configs") && !DISCOVERY.split(' ').any(|known| known == key)
}

/// These use the broker's sockets and credentials, so only a job of its own file may have them.
pub(super) fn is_service_discovery(key: &str) -> bool {
    SERVICES.split(' ').any(|known| known == key)
}

pub(super) const ROOT: SectionKeys = SectionKeys {
    name: "prometheus.yml",
    keys: &[
        "global alerting rule_files scrape_configs scrape_config_files",
        "remote_write remote_read storage runtime tracing otlp",
    ],
    has_http: false,
};
pub(super) const GLOBAL: SectionKeys = SectionKeys {
    name: "`global`",
    keys: &[INHERITED, "evaluation_interval external_labels rule_query_offset query_log_file"],
    has_http: false,
};
pub(super) const ALERTING: SectionKeys = SectionKeys {
    name: "`alerting`",
    keys: &["alertmanagers alert_relabel_configs"],
    has_http: false,
};
pub(super) const JOB: SectionKeys = SectionKeys {
    name: "a job",
    keys: &[
        "job_name metrics_path scheme params honor_labels honor_timestamps relabel_configs",
        "metric_relabel_configs track_timestamps_staleness enable_compression fallback_scrape_protocol",
        "scrape_classic_histograms native_histogram_bucket_limit native_histogram_min_bucket_factor",
        DISCOVERY,
        SERVICES,
        INHERITED,
    ],
    has_http: true,
};
pub(super) const ALERTMANAGER: SectionKeys = SectionKeys {
    name: "`alertmanagers`",
    keys: &[
        "scheme path_prefix timeout api_version relabel_configs alert_relabel_configs sigv4",
        DISCOVERY,
    ],
    has_http: true,
};
pub(super) const HTTP_DISCOVERY: SectionKeys =
    SectionKeys { name: "`http_sd_configs`", keys: &["url refresh_interval"], has_http: true };

pub(super) const RECEIVER: SectionKeys = SectionKeys {
    name: "an output",
    keys: &[
        "url name remote_timeout headers write_relabel_configs queue_config metadata_config protobuf_message",
        "send_exemplars send_native_histograms round_robin_dns sigv4 azuread google_iam",
    ],
    has_http: true,
};
pub(super) const QUEUE: SectionKeys = SectionKeys {
    name: "`queue_config`",
    keys: &[
        "capacity max_shards min_shards max_samples_per_send batch_send_deadline",
        "min_backoff max_backoff retry_on_http_429 sample_age_limit",
    ],
    has_http: false,
};

pub(super) const KUBERNETES: SectionKeys = SectionKeys {
    name: "`kubernetes_sd_configs`",
    keys: &["role api_server kubeconfig_file namespaces selectors attach_metadata"],
    has_http: true,
};

pub(super) const DOCKER: SectionKeys = SectionKeys {
    name: "`docker_sd_configs`",
    keys: &["host port host_networking_host match_first_network filters refresh_interval"],
    has_http: true,
};
pub(super) const CONSUL: SectionKeys = SectionKeys {
    name: "`consul_sd_configs`",
    keys: &[
        "server scheme path_prefix token username password datacenter namespace partition services",
        "tags node_meta filter health_filter tag_separator allow_stale refresh_interval",
    ],
    has_http: true,
};
pub(super) const EC2: SectionKeys = SectionKeys {
    name: "`ec2_sd_configs`",
    keys: &[
        "region endpoint access_key secret_key profile role_arn external_id port filters refresh_interval",
    ],
    has_http: true,
};
pub(super) const OTLP: SectionKeys = SectionKeys {
    name: "`otlp`",
    keys: &[
        "promote_resource_attributes promote_all_resource_attributes ignore_resource_attributes",
        "translation_strategy keep_identifying_resource_attributes convert_histograms_to_nhcb",
        "promote_scope_metadata label_name_underscore_sanitization label_name_preserve_multiple_underscores",
    ],
    has_http: false,
};

const SERVICES: &str = "docker_sd_configs consul_sd_configs ec2_sd_configs";
const DISCOVERY: &str =
    "static_configs file_sd_configs dns_sd_configs http_sd_configs kubernetes_sd_configs";
const INHERITED: &str = "scrape_interval scrape_timeout scrape_protocols body_size_limit sample_limit target_limit
    label_limit label_name_length_limit label_value_length_limit keep_dropped_targets extra_scrape_metrics
    scrape_failure_log_file metric_name_validation_scheme metric_name_escaping_scheme scrape_native_histograms
    convert_classic_histograms_to_nhcb always_scrape_classic_histograms";
const HISTOGRAM_LABELS: [&str; 3] = [
    "__scrape_native_histograms__",
    "__always_scrape_classic_histograms__",
    "__convert_classic_histograms_to_nhcb__",
];
