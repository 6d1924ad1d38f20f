//! Which alerts lie within a label scope.

use strobe_promql::LabelScope;
use strobe_rules::labels::LabelSet;
use strobe_rules::labels::{HOST_LABELS, STATISTIC_LABELS};

/// Whether an alert with these labels is in the scope.
pub(super) fn is_in(scope: &LabelScope, labels: &LabelSet) -> bool {
    scope.allows(|name| Some(labels.value(name))) && may_read_pattern(scope, labels)
}

/// An alert about a log pattern quotes text of a stream, whose labels it does not have as they were.
fn may_read_pattern(scope: &LabelScope, labels: &LabelSet) -> bool {
    if !scope.is_limited()
        || labels.value("pattern").is_empty()
        || labels.value("pattern_id").is_empty()
    {
        return true;
    }

    // Only a new pattern has a `kind`, and the host of its first line. The counters are sums over all hosts.
    let is_dropped = |name: &str| HOST_LABELS.contains(&name) && labels.value(name).is_empty();
    if labels.value("kind").is_empty() && scope.matchers().iter().any(|it| is_dropped(&it.name)) {
        return false;
    }
    scope.allows(|name| match STATISTIC_LABELS.contains(&name) {
        true => Some(labels.value(&format!("exported_{name}"))),
        false => Some(labels.value(name)),
    })
}
