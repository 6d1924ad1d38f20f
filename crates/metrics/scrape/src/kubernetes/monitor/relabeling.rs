//! The relabeling rules of an endpoint: those that select its targets, those that name them, and its own.

use super::{Monitor, MonitorError, MonitorKind, check_fields, copy_fields, names};
use crate::kubernetes::json_fields::{items, text};
use crate::kubernetes::labels::label_name;
use serde_json::{Map, Value, json};

pub(super) fn target_rules(
    monitor: &Monitor<'_>,
    endpoint: &Value,
) -> Result<Vec<Value>, MonitorError> {
    // The operator leaves the job's name here for the object's own rules.
    let mut rules = vec![copy("job", "__tmp_prometheus_job_name")];
    // A pod that has ended keeps its address in its status, while a pod of another namespace may have it by now.
    if endpoint["filterRunning"] != false || !monitor.is_trusted {
        rules.push(filter("drop", &[meta("pod_phase")], "Failed|Succeeded"));
    }

    let selected = if monitor.kind == MonitorKind::Pod { "pod" } else { "service" };
    rules.extend(selector_rules(selected, &monitor.spec["selector"])?);
    rules.extend(port_rule(monitor, endpoint));
    rules.extend(label_rules(monitor, selected));

    let port = [&endpoint["port"], &endpoint["targetPort"]]
        .map(text)
        .into_iter()
        .find(|port| !port.is_empty());
    rules.extend(port.map(|port| json!({"target_label": "endpoint", "replacement": port})));
    rules.extend(own_rules(&endpoint["relabelings"])?);
    Ok(rules)
}

/// Returns rules that copy a series' `namespace` to `exported_namespace` unless it is `own`. Series that differ only in
/// that label would otherwise become one when it is replaced.
pub(super) fn export_other_namespace(own: &str) -> [Value; 5] {
    const OTHER: &str = "__tmp_other_namespace";
    let both = ["exported_namespace", OTHER];
    [
        json!({"source_labels": ["namespace"], "target_label": OTHER}),
        // A namespace's name has no character that a pattern would take for an operator.
        json!({"source_labels": ["namespace"], "regex": own, "target_label": OTHER, "replacement": ""}),
        // As in Prometheus, a name that is taken gets the prefix once more.
        json!({"source_labels": both, "regex": ".+;(.+)", "target_label": "exported_exported_namespace"}),
        json!({"source_labels": both, "regex": ";(.+)", "target_label": "exported_namespace"}),
        json!({"target_label": OTHER, "replacement": ""}),
    ]
}

/// Translates `relabelings` or `metricRelabelings`.
pub(super) fn own_rules(list: &Value) -> Result<Vec<Value>, MonitorError> {
    if items(list).len() > RULES_MAX {
        return Err(MonitorError::Invalid(format!(
            "an endpoint has more than {RULES_MAX} relabelings"
        )));
    }
    let translate = |rule: &Value| {
        check_fields(rule, &[&names(RULE_FIELDS)])?;
        let mut keys = Map::new();
        copy_fields(rule, RULE_FIELDS, &mut keys);

        // For these two, the empty text differs from the default.
        for field in ["separator", "replacement"].into_iter().filter(|field| rule[field] == "") {
            keys.insert(field.to_owned(), "".into());
        }
        Ok(keys.into())
    };
    items(list).iter().map(translate).collect()
}

/// `kind` is what the selector's labels belong to.
fn selector_rules(kind: &str, selector: &Value) -> Result<Vec<Value>, MonitorError> {
    check_fields(selector, &[&["matchLabels", "matchExpressions"]])?;
    let value_rule = |action: &str, key: &str, values: &[Value]| {
        let labels = ["label", "labelpresent"]
            .map(|word| meta(&format!("{kind}_{word}_{}", label_name(key))));
        let values: Vec<_> = values.iter().map(|value| regex::escape(&text(value))).collect();
        filter(action, &labels, &format!("({});true", values.join("|")))
    };
    let presence_rule = |action: &str, key: &str| {
        filter(action, &[meta(&format!("{kind}_labelpresent_{}", label_name(key)))], "true")
    };

    let mut rules = Vec::new();
    for (key, value) in selector["matchLabels"].as_object().into_iter().flatten() {
        rules.push(value_rule("keep", key, std::slice::from_ref(value)));
    }
    for expression in items(&selector["matchExpressions"]) {
        let key = text(&expression["key"]);
        rules.push(match &*text(&expression["operator"]) {
            "In" => value_rule("keep", &key, items(&expression["values"])),
            "NotIn" => value_rule("drop", &key, items(&expression["values"])),
            "Exists" => presence_rule("keep", &key),
            "DoesNotExist" => presence_rule("drop", &key),
            other => {
                return Err(MonitorError::Invalid(format!(
                    "{other:.40?} is no operator of a selector"
                )));
            }
        });
    }
    Ok(rules)
}

/// Without any port, all are scraped.
fn port_rule(monitor: &Monitor<'_>, endpoint: &Value) -> Option<Value> {
    let port_name = match monitor.role() {
        "pod" => "pod_container_port_name",
        "endpointslice" => "endpointslice_port_name",
        _ => "endpoint_port_name",
    };
    let target_port = &endpoint["targetPort"];
    let choices = [
        (port_name, &endpoint["port"]),
        ("pod_container_port_number", &endpoint["portNumber"]),
        (
            if target_port.is_number() {
                "pod_container_port_number"
            } else {
                "pod_container_port_name"
            },
            target_port,
        ),
    ];
    let (label, port) = choices.into_iter().find(|(_, port)| !matches!(&*text(port), "" | "0"))?;
    Some(filter("keep", &[meta(label)], &text(port)))
}

/// Sets `namespace`, `job` and the other labels of a target.
fn label_rules(monitor: &Monitor<'_>, selected: &str) -> Vec<Value> {
    let mut rules = vec![
        copy(&meta("namespace"), "namespace"),
        copy(&meta("pod_name"), "pod"),
        copy(&meta("pod_container_name"), "container"),
    ];
    if monitor.kind == MonitorKind::Service {
        let prefix = monitor.role().trim_end_matches('s');
        let behind =
            ["kind", "name"].map(|field| meta(&format!("{prefix}_address_target_{field}")));
        rules.push(json!({"source_labels": behind, "regex": "Node;(.*)", "target_label": "node"}));
        rules.push(copy(&meta("service_name"), "service"));
    }

    let label_of =
        |kind: &str, key: &Value| meta(&format!("{kind}_label_{}", label_name(&text(key))));
    for (kind, list) in [("service", "targetLabels"), ("pod", "podTargetLabels")] {
        for key in items(&monitor.spec[list]) {
            rules.push(copy_if_set(&label_of(kind, key), &label_name(&text(key))));
        }
    }

    rules.push(match monitor.kind {
        MonitorKind::Service => copy(&meta("service_name"), "job"),
        MonitorKind::Pod => {
            json!({"target_label": "job", "replacement": format!("{}/{}", monitor.namespace, monitor.name)})
        }
    });
    if !text(&monitor.spec["jobLabel"]).is_empty() {
        rules.push(copy_if_set(&label_of(selected, &monitor.spec["jobLabel"]), "job"));
    }
    rules
}

fn filter(action: &str, labels: &[String], pattern: &str) -> Value {
    json!({"action": action, "source_labels": labels, "regex": pattern})
}

fn copy(from: &str, to: &str) -> Value {
    json!({"source_labels": [from], "target_label": to})
}

fn copy_if_set(from: &str, to: &str) -> Value {
    json!({"source_labels": [from], "regex": "(.+)", "target_label": to})
}

fn meta(name: &str) -> String {
    format!("__meta_kubernetes_{name}")
}

const RULES_MAX: usize = 256;
const RULE_FIELDS: &[[&str; 2]] = &[
    ["sourceLabels", "source_labels"],
    ["separator", "separator"],
    ["targetLabel", "target_label"],
    ["regex", "regex"],
    ["modulus", "modulus"],
    ["replacement", "replacement"],
    ["action", "action"],
];
