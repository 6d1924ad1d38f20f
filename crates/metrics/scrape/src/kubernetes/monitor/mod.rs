//! Translates a ServiceMonitor or a PodMonitor into scrape jobs, with the names and labels that the Prometheus
//! Operator gives them.
//!
//! Whoever may create such an object writes a part of the broker's configuration. So a job is built only from fields
//! that are listed here, and an object with any other is refused. None of them names a file. Outside a trusted
//! namespace, a job is also *confined*: it finds only its own namespace's pods, and its series keep that namespace.

mod credentials;
mod relabeling;
#[cfg(test)]
mod tests;

pub use credentials::{KeyLookup, KeyReference};

use super::json_fields::items;
use serde_json::{Map, Value, json};
use std::path::Path;
use strobe_config::duration::parse_ms;

/// One object.
#[derive(Clone, Copy, Debug)]
pub struct Monitor<'a> {
    pub kind: MonitorKind,
    pub namespace: &'a str,
    pub name: &'a str,
    pub spec: &'a Value,
    pub is_trusted: bool,
    /// That of a broker which is not in a pod.
    pub kubeconfig: Option<&'a Path>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MonitorKind {
    Service,
    Pod,
}

/// Why an object gives no jobs.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MonitorError {
    #[error("`{0:.100}` is not supported")]
    Unsupported(String),
    #[error(
        "`{0}` is not allowed, because it would read the broker's own files or environment; name a Secret"
    )]
    ReadsBroker(&'static str),
    #[error("{0} needs a trusted namespace")]
    NeedsTrust(&'static str),
    #[error("{0}")]
    Invalid(String),
    /// The API server has not said what a Secret holds, so the object's previous jobs may go on.
    #[error("{0}")]
    Unavailable(String),
}

impl Monitor<'_> {
    /// Returns an item of `scrape_configs` for each endpoint. They hold secrets.
    pub fn jobs(&self, lookup: &mut KeyLookup<'_>) -> Result<Vec<Value>, MonitorError> {
        let list = match self.kind {
            MonitorKind::Service => "endpoints",
            MonitorKind::Pod => "podMetricsEndpoints",
        };
        check_fields(self.spec, &[&names(SPEC_FIELDS), OTHER_SPEC_FIELDS, &[list]])?;

        let endpoints = items(&self.spec[list]);
        if !(1..=ENDPOINTS_MAX).contains(&endpoints.len()) {
            return Err(MonitorError::Invalid(format!(
                "`{list}` must have 1 to {ENDPOINTS_MAX} items"
            )));
        }
        let job = |(index, endpoint)| self.job(index, endpoint, lookup).map(Value::Object);
        endpoints.iter().enumerate().map(job).collect()
    }

    fn job(
        &self,
        index: usize,
        endpoint: &Value,
        lookup: &mut KeyLookup<'_>,
    ) -> Result<Map<String, Value>, MonitorError> {
        let mut job = credentials::http_settings(endpoint, lookup)?;
        check_fields(
            endpoint,
            &[&names(ENDPOINT_FIELDS), OTHER_ENDPOINT_FIELDS, credentials::FIELDS],
        )?;
        copy_fields(self.spec, SPEC_FIELDS, &mut job);
        copy_fields(endpoint, ENDPOINT_FIELDS, &mut job);
        if let Some(Value::String(scheme)) = job.get_mut("scheme") {
            scheme.make_ascii_lowercase();
        }

        let mut relabeling = relabeling::target_rules(self, endpoint)?;
        let mut metric_relabeling = relabeling::own_rules(&endpoint["metricRelabelings"])?;
        if !self.is_trusted {
            confine(&mut job)?;

            // These come last, so that no rule of the object can undo them.
            let own_namespace = json!({"target_label": "namespace", "replacement": self.namespace});
            relabeling.push(own_namespace.clone());
            if endpoint["honorLabels"] == true || !metric_relabeling.is_empty() {
                metric_relabeling.extend(relabeling::export_other_namespace(self.namespace));
            }
            metric_relabeling.push(own_namespace);
            metric_relabeling.push(
                json!({"action": "drop", "source_labels": ["__name__"], "regex": RESERVED_METRICS}),
            );
            metric_relabeling
                .push(json!({"action": "drop", "source_labels": ["job"], "regex": "strobe-check"}));
        }

        let prefix = if self.kind == MonitorKind::Pod { "podMonitor" } else { "serviceMonitor" };
        let name = format!("{prefix}/{}/{}/{index}", self.namespace, self.name);
        job.insert("job_name".into(), name.into());
        job.insert("kubernetes_sd_configs".into(), json!([self.discovery()?]));
        job.insert("relabel_configs".into(), relabeling.into());
        job.insert("metric_relabel_configs".into(), metric_relabeling.into());
        Ok(job)
    }

    fn role(&self) -> &'static str {
        match self.kind {
            MonitorKind::Pod => "pod",
            MonitorKind::Service if self.spec["serviceDiscoveryRole"] == "EndpointSlice" => {
                "endpointslice"
            }
            MonitorKind::Service => "endpoints",
        }
    }

    fn discovery(&self) -> Result<Value, MonitorError> {
        let selector = &self.spec["namespaceSelector"];
        let own = [Value::from(self.namespace)];
        let named = Some(items(&selector["matchNames"])).filter(|names| !names.is_empty());
        let is_any = selector["any"] == true;

        // Many charts say `any` and mean their own release. Only an object that asks for others by name is refused.
        if !self.is_trusted && !is_any && named.is_some_and(|names| names != own) {
            return Err(MonitorError::NeedsTrust("selecting another namespace"));
        }
        let mut discovery = json!({"role": self.role()});
        if !self.is_trusted || !is_any {
            discovery["namespaces"] =
                json!({"names": named.filter(|_| self.is_trusted).unwrap_or(&own)});
        }

        if self.spec["attachMetadata"]["node"] == true {
            if !self.is_trusted {
                return Err(MonitorError::NeedsTrust("`attachMetadata`"));
            }
            discovery["attach_metadata"] = json!({"node": true});
        }
        if let Some(path) = self.kubeconfig {
            discovery["kubeconfig_file"] = path.to_string_lossy().into();
        }
        Ok(discovery)
    }
}

/// Keeps a job from reaching anything but its targets, and from crowding out other jobs.
fn confine(job: &mut Map<String, Value>) -> Result<(), MonitorError> {
    if job.contains_key("proxy_url") {
        return Err(MonitorError::NeedsTrust("`proxyUrl`"));
    }
    if job.contains_key("oauth2") {
        return Err(MonitorError::NeedsTrust("`oauth2`"));
    }
    job.insert("follow_redirects".into(), false.into());

    let interval = job.get("scrape_interval").and_then(Value::as_str);
    if interval.and_then(|text| parse_ms(text).ok()).is_some_and(|ms| ms < CONFINED_INTERVAL_MS_MIN)
    {
        return Err(MonitorError::NeedsTrust("an interval below 5s"));
    }
    Ok(())
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(list) => !list.is_empty(),
        Value::Object(fields) => fields.values().any(is_set),
        Value::Bool(_) | Value::Number(_) => true,
    }
}

/// Refuses a field that is set, and is in none of the lists.
fn check_fields(object: &Value, known: &[&[&str]]) -> Result<(), MonitorError> {
    let is_known = |name: &str| known.iter().any(|list| list.contains(&name));
    let mut fields = object.as_object().into_iter().flatten();
    match fields.find(|(name, value)| is_set(value) && !is_known(name)) {
        Some((name, _)) => Err(MonitorError::Unsupported(name.clone())),
        None => Ok(()),
    }
}

/// Copies the fields that are set, each under its second name.
fn copy_fields(from: &Value, fields: &[[&str; 2]], to: &mut Map<String, Value>) {
    for [field, key] in fields.iter().filter(|[field, _]| is_set(&from[field])) {
        to.insert((*key).to_owned(), from[field].clone());
    }
}

fn names<'a>(fields: &[[&'a str; 2]]) -> Vec<&'a str> {
    fields.iter().map(|[field, _]| *field).collect()
}

/// A confined job or group of rules runs at most this often.
pub const CONFINED_INTERVAL_MS_MIN: i64 = 5_000;
/// What only brokers write, and the agent's measurements of workloads, which rules add up over namespaces.
const RESERVED_METRICS: &str = "strobe_(check_.*|finding|heartbeat_timestamp_seconds|kubernetes_object_refused|\
    log_(new_pattern|output_lag_seconds|pattern_info|pattern_lines_total|stream_lines_total)|target_info|\
    (culprit|kernel|workload)_.*)";
const ENDPOINTS_MAX: usize = 64;
const SPEC_FIELDS: &[[&str; 2]] = &[
    ["sampleLimit", "sample_limit"],
    ["targetLimit", "target_limit"],
    ["labelLimit", "label_limit"],
    ["labelNameLengthLimit", "label_name_length_limit"],
    ["labelValueLengthLimit", "label_value_length_limit"],
    ["keepDroppedTargets", "keep_dropped_targets"],
    ["bodySizeLimit", "body_size_limit"],
    ["scrapeProtocols", "scrape_protocols"],
    ["fallbackScrapeProtocol", "fallback_scrape_protocol"],
    ["scrapeNativeHistograms", "scrape_native_histograms"],
    ["scrapeClassicHistograms", "scrape_classic_histograms"],
    ["nativeHistogramBucketLimit", "native_histogram_bucket_limit"],
    ["nativeHistogramMinBucketFactor", "native_histogram_min_bucket_factor"],
    ["convertClassicHistogramsToNHCB", "convert_classic_histograms_to_nhcb"],
];
/// `selectorMechanism` changes only who does the selecting, and not what is selected.
const OTHER_SPEC_FIELDS: &[&str] = &[
    "selector",
    "selectorMechanism",
    "namespaceSelector",
    "jobLabel",
    "targetLabels",
    "podTargetLabels",
    "attachMetadata",
    "serviceDiscoveryRole",
];
const ENDPOINT_FIELDS: &[[&str; 2]] = &[
    ["interval", "scrape_interval"],
    ["scrapeTimeout", "scrape_timeout"],
    ["path", "metrics_path"],
    ["scheme", "scheme"],
    ["params", "params"],
    ["honorLabels", "honor_labels"],
    ["honorTimestamps", "honor_timestamps"],
    ["trackTimestampsStaleness", "track_timestamps_staleness"],
    ["followRedirects", "follow_redirects"],
    ["enableHttp2", "enable_http2"],
];
const OTHER_ENDPOINT_FIELDS: &[&str] =
    &["port", "portNumber", "targetPort", "filterRunning", "relabelings", "metricRelabelings"];
