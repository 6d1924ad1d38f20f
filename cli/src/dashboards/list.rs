//! `strobe dashboards list`: the dashboards of a broker as a table.

use crate::client::{BrokerRequest, ListingArgs, cell, items, time_cell};
use crate::error::CliError;
use crate::output::{complain, table};
use serde_json::Value;
use strobe_wire::foreign;

pub(super) fn run(listing: &ListingArgs, words: &[String]) -> Result<String, CliError> {
    BrokerRequest::to("dashboards").with("query", [words.join(" ")]).list(listing, |answer| {
        for why in items(&answer["errors"]) {
            complain(&format!("warning: {}", foreign::line(&cell(why))));
        }

        let rows: Vec<_> = items(&answer["dashboards"]).iter().map(row).collect();
        if !rows.is_empty() {
            table(&["UID", "FOLDER", "TITLE", "VERSION", "UPDATED", "BY"], &rows)
        } else if words.is_empty() {
            "No dashboards. Add some with `strobe dashboards import FILE`.".to_owned()
        } else {
            "No dashboard matches.".to_owned()
        }
    })
}

fn row(dashboard: &Value) -> Vec<String> {
    let mut row = Vec::from(["uid", "folder", "title", "version"].map(|key| cell(&dashboard[key])));
    row.extend([time_cell(&dashboard["updated_ms"]), cell(&dashboard["updated_by"])]);
    row
}
