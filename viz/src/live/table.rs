//! The rows of the fleet table, as watchers with one label scope see them.

#![deny(clippy::indexing_slicing)]

use std::collections::BTreeMap;
use strobe_promql::LabelScope;
use strobe_wire::ids::HostId;

use super::host::LiveHost;
use super::text;

/// Returns the rows of all hosts in `scope`, separated by commas.
pub(super) fn all_rows(
    hosts: &BTreeMap<HostId, LiveHost>,
    scope: &LabelScope,
    now_ms: i64,
) -> String {
    let mut rows = String::new();
    for (id, host) in hosts.iter().filter(|(_, host)| host.is_in(scope)) {
        text::separate(&mut rows);
        // This must not mark the row as sent, or the other watchers would miss the change.
        rows.push_str(&host.table_row(now_ms, *id, scope));
    }
    rows
}

/// Returns the rows of a delta. `changed` has those that watchers without a limit get.
pub(super) fn changed_rows(
    hosts: &BTreeMap<HostId, LiveHost>,
    changed: &BTreeMap<HostId, String>,
    scope: &LabelScope,
    now_ms: i64,
) -> String {
    let mut rows = String::new();
    for (id, host) in hosts.iter().filter(|(_, host)| host.is_in(scope)) {
        if !host.has_all_figures_in(scope) {
            // Changes are tracked only for the whole row, and their times would tell of the hidden figures.
            text::separate(&mut rows);
            rows.push_str(&host.table_row(now_ms, *id, scope));
        } else if let Some(row) = changed.get(id) {
            text::separate(&mut rows);
            rows.push_str(row);
        }
    }
    rows
}
