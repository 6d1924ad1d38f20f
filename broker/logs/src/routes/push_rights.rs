//! Decides whether a sender's label scope allows what it pushes.

use crate::ingest::demotion::value_of;
use std::rc::Rc;
use strobe_formats::log_push::PushedStream;
use strobe_log_store::DEMOTED_LABEL;
use strobe_promql::LabelScope;
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel};

/// Returns why a stream is outside the scope.
pub(super) fn stream_violation(scope: &LabelScope, labels: &[LogLabel]) -> Option<String> {
    // It would turn metadata, which the scope does not test, into labels.
    if scope.is_limited() && value_of(labels, DEMOTED_LABEL).is_some() {
        return Some(format!("only brokers set the label {DEMOTED_LABEL}"));
    }
    let is_allowed = scope.allows(|name| value_of(labels, name));
    (!is_allowed).then(|| format!("the stream's labels do not match {scope}"))
}

/// Returns why a stream, or the metadata of one of its entries, is outside the scope.
pub(super) fn violation(
    scope: &LabelScope,
    labels: &[LogLabel],
    entries: &EntryBuffer,
) -> Option<String> {
    stream_violation(scope, labels).or_else(|| {
        let mut entries = scope.is_limited().then(|| entries.iter())?;
        entries.find_map(|entry| metadata_violation(scope, labels, &entry))
    })
}

/// Takes out the entries that are outside the scope after the pipelines, and tells the key and the reason of each.
pub(super) fn remove_forbidden(
    scope: &LabelScope,
    stream: &mut PushedStream,
    on_removed: &mut dyn FnMut(u64, Rc<str>),
) {
    if violation(scope, &stream.labels, &stream.entries).is_none() {
        return;
    }

    // Its labels were within the scope when they were sent.
    let of_stream = stream_violation(scope, &stream.labels);
    let of_stream: Option<Rc<str>> =
        of_stream.map(|why| format!("after the log pipelines, {why}").into());
    let entries = std::mem::take(&mut stream.entries);
    for (entry, key) in entries.iter().zip(std::mem::take(&mut stream.keys)) {
        let of_entry = || metadata_violation(scope, &stream.labels, &entry).map(Rc::from);
        if let Some(why) = of_stream.clone().or_else(of_entry) {
            on_removed(key, why);
        } else {
            stream.entries.push(&entry);
            stream.keys.push(key);
        }
    }
}

/// Queries take metadata for a label that the stream lacks. So with `team!="bank"`, it must not say `team="bank"`.
fn metadata_violation(
    scope: &LabelScope,
    labels: &[LogLabel],
    entry: &LogEntry<'_>,
) -> Option<String> {
    let is_tested = |name: &str| scope.matchers().iter().any(|matcher| matcher.name == name);
    let forbidden =
        entry.metadata.fields().filter(|field| is_tested(field.name)).find(|field| {
            !scope.allows(|name| {
                value_of(labels, name).or_else(|| (name == field.name).then_some(field.value))
            })
        })?;
    Some(format!("the metadata `{}` of an entry does not match {scope}", forbidden.name))
}
