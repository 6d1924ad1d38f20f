//! The keys that say when a host may be down without an alert: `reboot_grace` and `not_always_on`.
//!
//! The alert of such a host stays pending and is not dropped. Other alerts of a lost host wait only while it has one.

use crate::duration::format_ms;
use crate::yaml::{FileProblem, YamlNode};
use std::collections::BTreeSet;
use strobe_promql::SeriesLabels;

/// The hosts whose alerts stay pending.
#[derive(Clone, Debug)]
pub(crate) struct ExpectedAbsence {
    /// Returns the announcement of each host that is within its grace.
    pub(crate) reboot_query: Option<String>,
    not_always_on: BTreeSet<String>,
}

impl ExpectedAbsence {
    pub(super) fn read(rule: &YamlNode, for_ms: i64) -> Result<Option<Self>, FileProblem> {
        let reboot_query = rule.optional(GRACE_KEY, |node| {
            let grace_ms = node.duration_ms()?;
            if grace_ms <= for_ms || grace_ms > GRACE_MS_MAX {
                let longest = format_ms(GRACE_MS_MAX);
                return Err(
                    node.problem(format!("expected more than `for`, and at most {longest}"))
                );
            }
            Ok(reboot_query(grace_ms, for_ms))
        })?;
        let hosts = rule.optional(NOT_ALWAYS_ON_KEY, YamlNode::texts)?;
        let not_always_on: BTreeSet<_> = hosts.into_iter().flatten().collect();

        let is_used = reboot_query.is_some() || !not_always_on.is_empty();
        Ok(is_used.then_some(Self { reboot_query, not_always_on }))
    }

    /// Returns the host of a series, or of the target that it is from, if that host is not always on.
    pub(crate) fn not_always_on_host<'a>(&self, series: &'a SeriesLabels) -> Option<&'a str> {
        host_names(series).find(|host| self.not_always_on.contains(*host))
    }
}

/// Returns the names that the host of a series may have. A target's `instance` has a port after it.
pub(crate) fn host_names(series: &SeriesLabels) -> impl Iterator<Item = &str> {
    let without_port = series.value("instance").rsplit_once(':').map(|(host, _)| host);
    let labelled = HOST_LABELS.iter().map(|name| series.value(name));
    labelled.chain(without_port).filter(|name| !name.is_empty())
}

/// An agent stores a 1 when its system shuts down, and a 0 when it is back. `for` begins when the grace has
/// passed, so it is taken off.
fn reboot_query(grace_ms: i64, for_ms: i64) -> String {
    let window = format_ms(grace_ms - for_ms);
    let loop_window = format_ms(grace_ms * GRACES_PER_LOOP_WINDOW);
    format!(
        "last_over_time({ANNOUNCEMENT}[{window}]) == 1 and sum_over_time({ANNOUNCEMENT}[{loop_window}]) < {LOOP_REBOOTS}"
    )
}

pub(super) const GRACE_KEY: &str = "reboot_grace";
pub(crate) const NOT_ALWAYS_ON_KEY: &str = "not_always_on";
pub(super) const HOST_LABELS: [&str; 4] = ["instance", "agent_host", "node", "host"];
const ANNOUNCEMENT: &str = "strobe_host_shutting_down";
/// So many shutdowns within the loop window are a reboot loop.
const LOOP_REBOOTS: u32 = 3;
const GRACES_PER_LOOP_WINDOW: i64 = 4;
const GRACE_MS_MAX: i64 = 86_400_000;
