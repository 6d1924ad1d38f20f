//! Prepares entries for the store: the host's labels, a source id of the host's own, a plausible time, a level.

use std::ops::RangeInclusive;
use strobe_formats::log_push::SERVICE_NAME;
use strobe_formats::log_push::otlp::level_of_severity;
use strobe_log_pipeline::{detect_level, parse_level};
use strobe_store::ExpiryLimit;
use strobe_wire::ids::HostId;
use strobe_wire::limits::{LABELS_MAX, TIME_AHEAD_MAX_MS};
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel, LogLevel, LogRun, LogSourceId};

/// Makes a run the host's. The host's labels win, because rights by label rest on them.
pub(crate) fn attribute_to_host(run: &mut LogRun, host: HostId, host_labels: &[LogLabel]) {
    toggle_host_source(&mut run.source, host);

    let own = std::mem::take(&mut run.labels);
    let service = own.iter().find(|label| label.name == SERVICE_NAME && !label.value.is_empty());
    let service =
        service.cloned().unwrap_or_else(|| LogLabel::new(SERVICE_NAME, "unknown_service"));

    for mut label in std::iter::once(service).chain(host_labels.iter().cloned()).chain(own) {
        match run.labels.iter().find(|known| known.name == label.name) {
            Some(known) if known.value == label.value => continue,
            // Prometheus keeps a label that clashes with the target's in the same way.
            Some(_) => label.name.insert_str(0, "exported_"),
            None => {}
        }
        let is_new = run.labels.iter().all(|known| known.name != label.name);
        if is_new && !label.value.is_empty() && run.labels.len() < LABELS_MAX {
            run.labels.push(label);
        }
    }
    run.labels.sort();
}

/// Turns an agent's source id into one of its host's own, or back.
///
/// Cloned machines derive the same ids from their journals, and must not drop each other's entries.
pub(crate) fn toggle_host_source(source: &mut LogSourceId, host: HostId) {
    source.0 ^= (host.0 ^ host.0 >> 64) & u128::from(u64::MAX);
}

/// Returns the timestamps that a stream's entries may have. After a jump of the clock, either time may be right.
pub(crate) fn accepted_ns(
    now_ns: i64,
    retention_ns: i64,
    limit: &ExpiryLimit,
) -> RangeInclusive<i64> {
    let trusted_ns = limit.trusted_ms().map_or(now_ns, |ms| ms.saturating_mul(1_000_000));
    now_ns.min(trusted_ns).saturating_sub(retention_ns)
        ..=now_ns.max(trusted_ns).saturating_add(TIME_AHEAD_MAX_MS * 1_000_000)
}

/// Returns the parts of a run that are not a backlog from before `oldest_ns`.
pub(super) fn without_old_backlog(run: LogRun, oldest_ns: i64) -> Vec<LogRun> {
    // Syslog has no backlog. There, as before the year 2000, an old time means a clock that is not set.
    let is_syslog = run.labels.iter().any(|label| label.name == "input" && label.value == "syslog");
    let is_old = |entry: &LogEntry<'_>| {
        (YEAR_2000_NS..oldest_ns).contains(&entry.time_ns) && !entry.marks.is_gap
    };
    if is_syslog || !run.entries.iter().any(|entry| is_old(&entry)) {
        return vec![run];
    }

    let mut parts: Vec<LogRun> = Vec::new();
    for placed in run.placed_entries().filter(|placed| !is_old(&placed.entry)) {
        if parts.last().is_none_or(|part| part.end() != placed.start) {
            parts.push(LogRun {
                labels: run.labels.clone(),
                start: placed.start,
                entries: EntryBuffer::default(),
                ..run
            });
        }
        parts.last_mut().expect("one was just added").entries.push(&placed.entry);
    }
    parts
}

/// Gives entries outside `accepted_ns` the time `now_ns`, and returns their number.
///
/// Rejecting them would lose the lines of a device whose clock is unset. Their text still has the original time.
pub(super) fn restamp(
    entries: &mut EntryBuffer,
    accepted_ns: &RangeInclusive<i64>,
    now_ns: i64,
) -> usize {
    let is_implausible = |entry: &LogEntry<'_>| !accepted_ns.contains(&entry.time_ns);
    let count = entries.iter().filter(is_implausible).count();
    if count > 0 {
        *entries = rewrite(entries, |entry| {
            if is_implausible(entry) {
                entry.time_ns = now_ns;
                entry.marks.is_restamped = true;
            }
        });
    }
    count
}

/// Sets the level of pushed entries from their metadata, their stream's labels, or else their text.
pub(crate) fn fill_levels(labels: &[LogLabel], entries: &mut EntryBuffer) {
    let named_level = |name: &str, value: &str| {
        let is_level = LEVEL_NAMES.iter().any(|known| known.eq_ignore_ascii_case(name));
        is_level.then(|| parse_level(value)).filter(|&level| level != LogLevel::Unknown)
    };
    let stream_level = labels.iter().find_map(|label| named_level(&label.name, &label.value));

    entries.fill_levels(|entry| {
        let given = entry.metadata.fields().find_map(|it| named_level(it.name, it.value));
        let numbered = || {
            let number = entry
                .metadata
                .fields()
                .find(|it| it.name == "severity_number")?
                .value
                .parse()
                .ok()?;
            Some(level_of_severity(number)).filter(|&level| level != LogLevel::Unknown)
        };
        given.or(stream_level).or_else(numbered).unwrap_or_else(|| detect_level(entry.text))
    });
}

fn rewrite(entries: &EntryBuffer, mut change: impl FnMut(&mut LogEntry<'_>)) -> EntryBuffer {
    let mut changed = EntryBuffer::default();
    for mut entry in entries.iter() {
        change(&mut entry);
        changed.push(&entry);
    }
    changed
}

pub(super) const YEAR_2000_NS: i64 = 946_684_800_000_000_000;
const LEVEL_NAMES: [&str; 6] =
    ["detected_level", "level", "lvl", "severity", "severity_text", "log_level"];
