//! Renders the `labels` of a route. They are templates, and may read each other with `routeLabels`.

use super::data::MessageInput;
use super::functions::FunctionContext;
use super::library::{OutputKind, TemplateLibrary};
use super::markup::TextLimit;
use super::values::text;
use crate::go_template::parser::TemplateSource;
use crate::labels::LabelSet;
use gotmpl::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The labels whose templates work, and a sentence on each of the others.
pub(super) struct RenderedLabels {
    pub values: Value,
    pub problems: Vec<String>,
}

/// `data` is the dot, whose `RouteLabels` are the templates themselves.
pub(super) fn render_route_labels(
    library: &TemplateLibrary,
    templates: &LabelSet,
    data: &Value,
    input: &MessageInput<'_>,
) -> RenderedLabels {
    // A label is nil until it is rendered, and reading it then fails. Each pass renders those that are ready.
    let mut values: BTreeMap<Arc<str>, Value> =
        templates.0.keys().map(|name| (name.as_str().into(), Value::Nil)).collect();
    let mut pending = Vec::from_iter(&templates.0);
    let mut problems = Vec::new();
    loop {
        let count_before = pending.len();
        problems.clear();
        pending.retain(|(name, template)| {
            let context = FunctionContext::new(input.now_ms, input.zone.clone())
                .with_route_labels(Value::Map(Arc::new(values.clone())));
            let source = TemplateSource { name, text: template };
            let result = library.render(source, data, OutputKind::Text, context);
            match &result {
                Ok(value) => _ = values.insert(name.as_str().into(), text(VALUE_LIMIT.cut(value))),
                Err(why) => problems.push(format!("The route label `{name}` failed: {why}")),
            }
            result.is_err()
        });
        if pending.len() == count_before {
            break;
        }
    }

    values.retain(|_, value| value.as_str().is_some());
    RenderedLabels { values: Value::Map(Arc::new(values)), problems }
}

/// Labels that each print the one before twice must not fill the memory.
const VALUE_LIMIT: TextLimit = TextLimit::Bytes(64 << 10);
