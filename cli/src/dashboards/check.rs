//! `strobe dashboards check`: lists the panels that the web app does not fully support, and why.

use super::data_sources::DataSourceKind;
use super::files::DashboardFileArgs;
use super::queries::QueryChecker;
use super::support::SupportList;
use crate::client::{cell, items};
use crate::output::print;
use serde_json::Value;
use std::process::ExitCode;
use strobe_wire::foreign;

/// What has been found out about one panel.
#[derive(PartialEq, Eq, Debug)]
struct PanelVerdict {
    name: String,
    /// Empty if the panel is supported.
    reasons: Vec<String>,
}

pub(super) fn run(args: &DashboardFileArgs) -> ExitCode {
    let support = SupportList::built_in();
    let mut verdicts = Vec::new();
    let failure_count = args.visit(|place, file| {
        let dashboard = serde_json::from_str(&file.json)?;
        for verdict in check_dashboard(&support, &dashboard) {
            if !verdict.reasons.is_empty() {
                let reasons = verdict.reasons.join("; ");
                print(&foreign::line(&format!(
                    "{}: {}: {reasons}",
                    place.path.display(),
                    verdict.name
                )));
            }
            verdicts.push(verdict);
        }
        Ok(())
    });

    let is_other_source = |reason: &String| reason.starts_with(OTHER_SOURCE);
    match verdicts.iter().filter(|verdict| verdict.reasons.iter().any(is_other_source)).count() {
        0 => {}
        1 => print("1 panel uses a data source other than Prometheus and Loki"),
        count => print(&format!("{count} panels use a data source other than Prometheus and Loki")),
    }
    let supported_count = verdicts.iter().filter(|verdict| verdict.reasons.is_empty()).count();
    print(&format!("{supported_count} of {} panels supported", verdicts.len()));
    if failure_count == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn check_dashboard(support: &SupportList, dashboard: &Value) -> Vec<PanelVerdict> {
    let queries = QueryChecker::of(dashboard);
    let check = |stored: &Value| {
        let panel = library_model(dashboard, stored).unwrap_or(stored);
        let mut verdict = PanelVerdict {
            name: panel_name(panel, &stored["id"]),
            reasons: support.unsupported_features(panel),
        };

        if cell(&panel["type"]).is_empty() {
            let is_library_panel = panel["libraryPanel"].is_object();
            let why = if is_library_panel {
                "library panel that is not in the file"
            } else {
                "no panel type"
            };
            verdict.reasons = vec![why.to_owned()];
        } else if !TYPES_WITHOUT_QUERIES.iter().any(|name| panel["type"] == *name) {
            check_targets(dashboard, panel, &queries, &mut verdict);
        }
        verdict
    };
    panels(dashboard).into_iter().map(check).collect()
}

fn check_targets(
    dashboard: &Value,
    panel: &Value,
    queries: &QueryChecker<'_>,
    verdict: &mut PanelVerdict,
) {
    for target in items(&panel["targets"]).iter().filter(|target| target["hide"] != true) {
        let source = DataSourceKind::of(dashboard, panel, target);
        let reason = if let DataSourceKind::Other(name) = &source {
            Some(format!("{OTHER_SOURCE}\"{name}\""))
        } else {
            let name = format!("query {}", cell(&target["refId"]));
            let why = queries.error(&cell(&target["expr"]), &source);
            why.map(|why| format!("{}: {why}", name.trim_end()))
        };

        if let Some(reason) = reason.filter(|reason| !verdict.reasons.contains(reason)) {
            verdict.reasons.push(reason);
        }
    }
}

/// Returns the panels that are drawn: no rows, and no saved copies of repeated panels.
fn panels(dashboard: &Value) -> Vec<&Value> {
    let current = items(&dashboard["panels"]);
    let old_rows = items(&dashboard["rows"]).iter();
    let old_rows = old_rows.filter(|row| current.is_empty() && row["repeatIteration"].is_null());

    // A collapsed row holds its panels.
    let top = current.iter().chain(old_rows.flat_map(|row| items(&row["panels"])));
    let all = top.flat_map(|panel| std::iter::once(panel).chain(items(&panel["panels"])));
    all.filter(|panel| {
        panel.is_object() && panel["type"] != "row" && panel["repeatPanelId"].is_null()
    })
    .collect()
}

/// An export for sharing has its library panels in `__elements`, as a list or by uid.
fn library_model<'a>(dashboard: &'a Value, panel: &Value) -> Option<&'a Value> {
    let uid = panel["libraryPanel"]["uid"].as_str().filter(|_| cell(&panel["type"]).is_empty())?;
    let elements = &dashboard["__elements"];
    let element =
        elements.get(uid).or_else(|| items(elements).iter().find(|it| it["uid"] == uid))?;
    element.get("model").filter(|model| model.is_object())
}

fn panel_name(panel: &Value, id: &Value) -> String {
    let title = cell(&panel["title"]);
    match id {
        Value::Number(id) => format!("panel {id} \"{title:.80}\""),
        _ => format!("panel \"{title:.80}\""),
    }
}

/// How a reason about a data source begins, here and in the support list.
const OTHER_SOURCE: &str = "data source ";
/// Grafana leaves a query in such panels too, but never runs it.
const TYPES_WITHOUT_QUERIES: [&str; 4] = ["text", "dashlist", "alertlist", "news"];

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn check(dashboard: &Value) -> Vec<String> {
        let verdicts = check_dashboard(&SupportList::built_in(), dashboard);
        verdicts.iter().map(|it| format!("{}: {}", it.name, it.reasons.join("; "))).collect()
    }

    #[test]
    fn panels_are_found_in_every_layout() {
        let old = json!({"rows": [
            {"panels": [{"type": "text", "title": "a"}, {"type": "text", "repeatPanelId": 1}]},
            {"repeatIteration": 1, "panels": [{"type": "text"}]},
        ]});
        assert_eq!(check(&old), [r#"panel "a": "#]);

        let current = json!({
            "__elements": {"u": {"model": {"type": "x", "title": "shared"}}},
            "panels": [
                {"type": "row", "collapsed": true, "panels": [{"id": 1, "libraryPanel": {"uid": "u"}}]},
                {"id": 2, "libraryPanel": {"uid": "missing"}},
                null,
            ],
        });
        let wanted = [
            r#"panel 1 "shared": panel type "x""#,
            r#"panel 2 "": library panel that is not in the file"#,
        ];
        assert_eq!(check(&current), wanted);
    }

    #[test]
    fn other_data_sources_and_invalid_queries_are_named() {
        let last_reason = |source: Value, target: Value| {
            let dashboard = json!({
                "__inputs": [{"name": "DS", "pluginId": "influxdb"}],
                "templating": {"list": [{"name": "logs", "type": "datasource", "query": "loki"}]},
                "panels": [{"type": "stat", "datasource": source, "targets": [target]}],
            });
            check_dashboard(&SupportList::built_in(), &dashboard)
                .remove(0)
                .reasons
                .pop()
                .unwrap_or_default()
        };
        let logql = || json!({"refId": "A", "expr": r#"rate({a="b"} |= "c" [$__auto])"#});

        assert_eq!(last_reason(json!("${DS}"), json!({})), r#"data source "influxdb""#);
        assert_eq!(last_reason(json!("db"), json!({"rawSql": "x"})), r#"data source "SQL""#);
        assert_eq!(last_reason(json!({"uid": "$logs"}), logql()), "");
        assert_eq!(last_reason(Value::Null, logql()), "");
        assert!(
            last_reason(Value::Null, json!({"refId": "A", "expr": "sum("}))
                .starts_with("query A: ")
        );
    }
}
