//! Decides whether a sender's label scope allows what it pushes.

use crate::logs::ingest::demotion::{DEMOTED_LABEL, value_of};
use strobe_promql::LabelScope;
use strobe_wire::logs::{EntryBuffer, LogLabel};

/// Returns why a stream is outside the scope.
pub(super) fn stream_violation(scope: &LabelScope, labels: &[LogLabel]) -> Option<String> {
    // Other teams' queries would warn of labels that were never demoted.
    if scope.is_limited() && value_of(labels, DEMOTED_LABEL).is_some() {
        return Some(format!("only brokers set the label {DEMOTED_LABEL}"));
    }
    let is_allowed = scope.allows(|name| value_of(labels, name));
    (!is_allowed).then(|| format!("the stream's labels do not match {scope}"))
}

/// Returns why a stream, or the metadata of one of its entries, is outside the scope.
///
/// Queries take metadata for a label that the stream lacks. So with `team!="bank"`, it must not say `team="bank"`.
pub(super) fn violation(
    scope: &LabelScope,
    labels: &[LogLabel],
    entries: &EntryBuffer,
) -> Option<String> {
    if let Some(why) = stream_violation(scope, labels) {
        return Some(why);
    }

    let tested_names = scope.matchers().iter().map(|matcher| matcher.name.as_str());
    let open_names: Vec<&str> =
        tested_names.filter(|name| value_of(labels, name).is_none()).collect();
    if open_names.is_empty() {
        return None;
    }

    let fields = entries.iter().flat_map(|entry| entry.metadata.fields());
    let forbidden = fields.filter(|field| open_names.contains(&field.name)).find(|field| {
        !scope.allows(|name| {
            value_of(labels, name).or_else(|| (name == field.name).then_some(field.value))
        })
    })?;
    Some(format!("the metadata `{}` of an entry does not match {scope}", forbidden.name))
}
