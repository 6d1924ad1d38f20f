//! Encodes the JSON messages that browsers get.

#![deny(clippy::indexing_slicing)]

use std::fmt::Write as _;
use strobe_wire::frame::{self, RowView};
use strobe_wire::schema::{ColumnKind, Schema};
use tungstenite::Utf8Bytes;

/// Encodes rows of the fleet table: all of them, or those that changed. `hosts` is JSON already.
pub(super) fn fleet(kind: &str, now_ms: i64, hosts: &str, trouble: Option<&str>) -> Utf8Bytes {
    let trouble = trouble
        .map(|why| format!(",\"trouble\":{}", serde_json::Value::from(why)))
        .unwrap_or_default();
    format!("{{\"type\":\"{kind}\",\"now_ms\":{now_ms},\"hosts\":[{hosts}]{trouble}}}").into()
}

/// Encodes the description of the columns at `indices`.
pub(super) fn columns(
    header: &frame::FrameHeader,
    schema: &Schema,
    indices: &[usize],
) -> Utf8Bytes {
    let columns: Vec<serde_json::Value> = indices
        .iter()
        .filter_map(|column_index| schema.columns.get(*column_index))
        .map(|column| {
            let labels: serde_json::Map<String, serde_json::Value> =
                column.labels.0.iter().map(|(k, v)| (k.clone(), v.clone().into())).collect();
            let kind = match column.kind {
                ColumnKind::Counter { .. } => "counter",
                ColumnKind::Gauge { .. } => "gauge",
                ColumnKind::Float => "float",
            };
            serde_json::json!({ "name": column.name, "labels": labels, "kind": kind })
        })
        .collect();

    serde_json::json!({
        "type": "columns",
        "id": header.host.to_string(),
        "section": schema.section,
        "schema": header.schema.to_string(),
        "columns": columns,
    })
    .to_string()
    .into()
}

/// Encodes the values of the columns at `indices`.
pub(super) fn row(
    header: &frame::FrameHeader,
    schema: &Schema,
    indices: &[usize],
    values: RowView<'_>,
) -> Utf8Bytes {
    let mut text = String::with_capacity(160 + indices.len() * 12);
    // A section's name is [a-z0-9_.] (Schema::check), so nothing here needs escaping.
    let _ = write!(
        text,
        "{{\"type\":\"row\",\"id\":\"{}\",\"section\":\"{}\",\"schema\":\"{}\",\"t\":{},\"v\":[",
        header.host,
        schema.section,
        header.schema,
        header.wall_ns.div_euclid(1_000_000)
    );

    for (index, column_index) in indices.iter().enumerate() {
        if 0 < index {
            text.push(',');
        }

        // JSON has no NaN or infinity, so they become null like a missing value.
        let value = values
            .value(*column_index)
            .zip(schema.columns.get(*column_index))
            .map(|(raw, column)| column.kind.value(raw))
            .filter(|value| value.is_finite());
        match value {
            Some(value) => {
                let _ = write!(text, "{value}");
            }
            None => text.push_str("null"),
        }
    }

    text.push_str("]}");
    text.into()
}

/// Appends a comma, unless the list is empty.
pub(super) fn separate(list: &mut String) {
    if !list.is_empty() {
        list.push(',');
    }
}
