//! `strobe dashboards list`: the dashboards of a broker as a table.

use crate::client::{BrokerRequest, ListingArgs, time_cell};
use crate::error::CliError;
use crate::output::{complain, table};
use strobe_broker::answers::{DashboardList, DashboardSummary};
use strobe_wire::foreign;

pub(super) fn run(listing: &ListingArgs, words: &[String]) -> Result<String, CliError> {
    BrokerRequest::to("dashboards").with("query", [words.join(" ")]).list(
        listing,
        |answer: &DashboardList| {
            for why in &answer.errors {
                complain(&format!("warning: {}", foreign::line(why)));
            }

            let rows: Vec<_> = answer.dashboards.iter().map(row).collect();
            if !rows.is_empty() {
                table(&["UID", "FOLDER", "TITLE", "VERSION", "UPDATED", "BY"], &rows)
            } else if words.is_empty() {
                "No dashboards. Add some with `strobe dashboards import FILE`.".to_owned()
            } else {
                "No dashboard matches.".to_owned()
            }
        },
    )
}

fn row(dashboard: &DashboardSummary) -> Vec<String> {
    let (version, updated) = (dashboard.version.to_string(), time_cell(dashboard.updated_ms));
    [&dashboard.uid, &dashboard.folder, &dashboard.title, &version, &updated, &dashboard.updated_by]
        .map(String::clone)
        .to_vec()
}
