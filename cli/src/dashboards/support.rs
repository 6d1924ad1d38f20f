//! Names the options of a panel that the web app does not implement.
//!
//! This is the twin of `viz/web/src/dashboards/support.ts`. Both read the same rules, and are tested with the same
//! cases. `docs/reference/grafana.md` describes the format.

use crate::client::cell;
use serde::Deserialize;
use serde_json::Value;

/// The merged rules of all parts of the web app.
pub(super) struct SupportList {
    rules: Vec<SupportRule>,
}

#[derive(Deserialize)]
struct SupportRule {
    /// The option's name in a message.
    what: String,
    /// The panel types that the rule applies to. `None` stands for all.
    panels: Option<Vec<String>>,
    path: String,
    /// The supported values. A final `*` matches any text.
    values: Vec<Value>,
}

impl SupportList {
    pub(super) fn built_in() -> Self {
        let parse =
            |json| serde_json::from_str::<Vec<SupportRule>>(json).expect("a test reads them");
        Self::merge(RULE_FILES.into_iter().flat_map(parse))
    }

    /// Returns messages such as `draw style "x"`.
    pub(super) fn unsupported_features(&self, panel: &Value) -> Vec<String> {
        let mut messages = Vec::new();
        for rule in self.rules.iter().filter(|rule| rule.applies_to(panel)) {
            let segments = rule.segments();
            for value in scalars_at(panel, &segments).iter().filter(|value| !rule.supports(value)) {
                let message = format!("{} \"{}\"", rule.what, scalar_text(value));
                if messages.len() < MESSAGES_MAX && !messages.contains(&message) {
                    messages.push(message);
                }
            }
        }
        messages
    }

    /// Adds up the values of rules that differ in nothing else.
    fn merge(all: impl IntoIterator<Item = SupportRule>) -> Self {
        let mut rules: Vec<SupportRule> = Vec::new();
        for rule in all {
            let is_twin = |other: &&mut SupportRule| {
                other.what == rule.what && other.panels == rule.panels && other.path == rule.path
            };
            match rules.iter_mut().find(is_twin) {
                Some(twin) => twin.values.extend(rule.values),
                None => rules.push(rule),
            }
        }
        Self { rules }
    }
}

impl SupportRule {
    fn applies_to(&self, panel: &Value) -> bool {
        self.panels.as_ref().is_none_or(|types| types.iter().any(|name| panel["type"] == *name))
    }

    /// Splits the path at its dots, but not within a filter such as `*[id=custom.drawStyle]`.
    fn segments(&self) -> Vec<&str> {
        let mut is_in_filter = false;
        let segments = self.path.split(|letter| {
            is_in_filter = letter == '[' || is_in_filter && letter != ']';
            letter == '.' && !is_in_filter
        });
        segments.collect()
    }

    fn supports(&self, value: &Value) -> bool {
        if *value == "" || *value == false && self.values.is_empty() {
            return true;
        }

        // Dashboards write the same option as 1 or as "1".
        let text = scalar_text(value);
        self.values.iter().map(scalar_text).any(|known| {
            known == text || known.strip_suffix('*').is_some_and(|prefix| text.starts_with(prefix))
        })
    }
}

fn scalars_at(node: &Value, segments: &[&str]) -> Vec<Value> {
    let [segment, rest @ ..] = segments else {
        return Vec::from_iter(is_scalar(node).then(|| node.clone()));
    };
    if *segment == "@keys" {
        let keys = node.as_object().into_iter().flat_map(|object| object.keys());
        return keys.map(|key| key.as_str().into()).collect();
    }

    let in_object = node.as_object().into_iter().flat_map(|object| object.values());
    let elements = node.as_array().into_iter().flatten().chain(in_object);
    let filter = segment.strip_prefix("*[").and_then(|it| it.strip_suffix(']')?.split_once('='));
    let children: Vec<&Value> = match filter {
        Some((name, wanted)) => {
            elements.filter(|it| is_scalar(&it[name]) && scalar_text(&it[name]) == wanted).collect()
        }
        None if *segment == "*" => elements.collect(),
        None => {
            Vec::from_iter(node.get(segment).or_else(|| node.get(segment.parse::<usize>().ok()?)))
        }
    };
    children.into_iter().flat_map(|child| scalars_at(child, rest)).collect()
}

fn is_scalar(value: &Value) -> bool {
    matches!(value, Value::String(_) | Value::Number(_) | Value::Bool(_))
}

/// Writes `1.0` as `1`, as JavaScript does.
fn scalar_text(value: &Value) -> String {
    value.as_f64().map_or_else(|| cell(value), |number| number.to_string())
}

const RULE_FILES: [&str; 5] = [
    include_str!("../../../viz/web/src/dashboards/support/data.json"),
    include_str!("../../../viz/web/src/dashboards/support/fields.json"),
    include_str!("../../../viz/web/src/dashboards/support/charts.json"),
    include_str!("../../../viz/web/src/dashboards/support/layout.json"),
    include_str!("../../../viz/web/src/dashboards/support/logs.json"),
];
const MESSAGES_MAX: usize = 50;

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_shared_cases_give_the_same_messages_as_in_the_web_app() {
        let shared: Value =
            serde_json::from_str(include_str!("../../../viz/web/test/support-cases.json")).unwrap();
        let list = SupportList::merge(Vec::<SupportRule>::deserialize(&shared["rules"]).unwrap());

        for case in shared["cases"].as_array().unwrap() {
            assert_eq!(
                json!(list.unsupported_features(&case["panel"])),
                case["messages"],
                "{case}"
            );
        }
    }

    #[test]
    fn the_built_in_rules_name_an_unknown_panel_type() {
        let list = SupportList::built_in();
        assert_eq!(list.unsupported_features(&json!({"type": "x"})), [r#"panel type "x""#]);
        assert_eq!(list.unsupported_features(&json!({"type": "text"})), [""; 0]);
    }
}
