//! Finds out which kind of data source a panel's query is for.

use crate::client::items;
use serde_json::Value;

/// The kind of a query's data source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum DataSourceKind {
    Prometheus,
    Loki,
    /// The default data source, or one that is only named. It may be either of the two.
    Unspecified,
    /// The results of another panel.
    Panel,
    Other(String),
}

impl DataSourceKind {
    pub(super) fn of(dashboard: &Value, panel: &Value, target: &Value) -> Self {
        // As in `viz/web/src/dashboards/queries/data-sources.ts`, the first reference that says something decides.
        let sources = [&target["datasource"], &panel["datasource"]];
        if let Some(kind) = sources.into_iter().find_map(|source| Self::named_by(dashboard, source))
        {
            return kind;
        }

        let known = QUERY_FIELDS
            .iter()
            .find(|[field, _]| target["expr"].is_null() && !target[field].is_null());
        known.map_or(Self::Unspecified, |[_, name]| Self::Other((*name).to_owned()))
    }

    fn named_by(dashboard: &Value, source: &Value) -> Option<Self> {
        if reference(source) == "-- Dashboard --" {
            return Some(Self::Panel);
        }
        match plugin(dashboard, source)? {
            "datasource" => None,
            "victoriametrics-datasource" | "victoriametrics-metrics-datasource" => {
                Some(Self::Prometheus)
            }
            name if name.contains("prometheus") => Some(Self::Prometheus),
            name if name.contains("loki") => Some(Self::Loki),
            name => Some(Self::Other(name.to_owned())),
        }
    }
}

/// Returns the uid or, in old dashboards, the name.
fn reference(source: &Value) -> &str {
    source.as_str().or_else(|| source["uid"].as_str()).unwrap_or_default()
}

/// Returns the plugin's id, from the reference itself or from the input or variable that it names.
fn plugin<'a>(dashboard: &'a Value, source: &'a Value) -> Option<&'a str> {
    let named = reference(source).strip_prefix('$').and_then(|name| {
        let name = name.trim_matches(['{', '}']);
        let input = items(&dashboard["__inputs"]).iter().find(|input| input["name"] == name);
        let mut variables = items(&dashboard["templating"]["list"]).iter();
        let variable = variables.find(|it| it["name"] == name && it["type"] == "datasource");
        input.and_then(|input| input["pluginId"].as_str()).or_else(|| variable?["query"].as_str())
    });
    named.or_else(|| source["type"].as_str()).filter(|name| !name.is_empty() && !name.contains('$'))
}

/// Fields that give away the data source of a query without `expr`.
const QUERY_FIELDS: [[&str; 2]; 6] = [
    ["rawSql", "SQL"],
    ["expression", "__expr__"],
    ["bucketAggs", "elasticsearch"],
    ["measurement", "influxdb"],
    ["metricName", "cloudwatch"],
    ["target", "graphite"],
];
