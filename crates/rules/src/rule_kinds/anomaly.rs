//! `anomaly`: fires when several metrics of a host, or a share of a group's hosts, are unusual at the same time.
//!
//! One sample in ten thousand of a healthy series reaches the threshold, which is several a day. So this asks for
//! a coincidence. A score also falls again within seconds as the agent learns, so `for` would never be met:
//! the peak is held by a window instead.

use super::condition::{CompiledCondition, finite_number, label_list, parse_expression, quote};
use super::metric::narrow;
use crate::duration::format_ms;
use crate::yaml::{FileProblem, YamlNode};

pub(super) fn compile(node: &YamlNode) -> Result<CompiledCondition, FileProblem> {
    node.check_keys("an anomaly", &["metric", "where", "held_for", "series", "by", "share"])?;
    let metric = node.optional("metric", YamlNode::text)?;
    if metric.is_some_and(|name| name.is_empty() || name.contains(['{', '(', ' '])) {
        return Err(node.problem(
            "the `metric` of an anomaly must be a bare metric name; select labels with `where`",
        ));
    }
    let matcher = metric.map(|name| format!("metric={}", quote(name))).unwrap_or_default();
    let scores =
        narrow(parse_expression(&format!("strobe_anomaly_score{{{matcher}}}"), node)?, node)?;

    // A host may have only one series of a named metric.
    let usual_count = if metric.is_some() { 1 } else { USUAL_SERIES_COUNT };
    let count = node.optional("series", YamlNode::integer)?.unwrap_or(usual_count);
    let held_ms = node.optional("held_for", YamlNode::duration_ms)?.unwrap_or(USUAL_HELD_MS);
    if count < 1 || held_ms < STEP_MS {
        return Err(node.problem("`series` must be at least 1, and `held_for` at least 15s"));
    }

    // The windows overlap, so that peaks on both sides of a step still count as one event.
    let [held, step, window] = [held_ms, STEP_MS, 2 * STEP_MS].map(format_ms);
    let unusual = format!("max_over_time({scores}[{window}]) >= bool {SCORE_THRESHOLD}");
    let by = node.optional("by", label_list)?;

    // One burst shows on each layer of a bond, an array or a volume, and is no coincidence.
    let unusual = match (metric, &by) {
        (Some(_), _) => unusual,
        (None, None) => format!("max by (instance, metric) ({unusual})"),
        (None, Some(by)) => format!("max by (instance, metric, {by}) ({unusual})"),
    };
    let (measure, threshold) = match (by, node.optional("share", finite_number)?) {
        (None, None) => (format!("sum by (instance) ({unusual})"), count as f64),
        (None, Some(_)) => {
            return Err(node.problem("`share` needs `by`, the label that groups the hosts"));
        }
        (Some(_), Some(share)) if share <= 0.0 || 1.0 < share => {
            return Err(node.problem("`share` must be greater than 0 and at most 1; half is 0.5"));
        }
        (Some(by), share) => {
            let hosts = format!("sum by (instance, {by}) ({unusual}) >= bool {count}");
            (format!("avg by ({by}) ({hosts})"), share.unwrap_or(USUAL_SHARE))
        }
    };
    Ok(CompiledCondition::new(format!("max_over_time({measure}[{held}:{step}]) >= {threshold}")))
}

/// The score of one sample in ten thousand.
const SCORE_THRESHOLD: f64 = 0.44;
const USUAL_SERIES_COUNT: i64 = 5;
const USUAL_SHARE: f64 = 0.5;
const USUAL_HELD_MS: i64 = 300_000;
const STEP_MS: i64 = 15_000;

#[cfg(test)]
mod tests {
    use crate::rehearsal::test_store::{DAY_MS, HOUR_MS, START_MS, TestStore, file_of};
    use crate::rehearsal::{RehearsalRequest, rehearse};
    use strobe_store::TimeRange;

    /// One download shows on each of five stacked links, and must not fire the rule by itself.
    #[test]
    fn a_burst_counts_once_however_many_devices_it_passes() {
        let mut store = TestStore::new("stacked-anomaly", DAY_MS);
        for name in ["eth0", "eth1", "bond0", "bond0.5", "br0"] {
            for labels in [
                format!("instance='bond',metric='received',device='{name}'"),
                format!("instance='odd',metric='{name}'"),
            ] {
                let scores = (0..240).map(|step| Some(if step == 100 { 0.9 } else { 0.0 }));
                store.put(&format!("strobe_anomaly_score{{{labels}}}"), 15_000, scores);
            }
        }

        let file = file_of(&["alert: Odd, anomaly: {}"]);
        let range = TimeRange { start_ms: START_MS, end_ms: START_MS + HOUR_MS };
        let report = rehearse(&RehearsalRequest::new(&file, &store.engine, range)).unwrap();
        let hosts = report.rules[0].firings.iter().map(|it| it.labels.value("instance"));
        assert_eq!(Vec::from_iter(hosts), ["odd"]);
    }
}
