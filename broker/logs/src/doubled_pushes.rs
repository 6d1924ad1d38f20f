//! Finds pushes that two brokers have stored, so that queries of their time warn.
//!
//! A stream's owner may store a push and fail before it replies. The sender repeats the push, and another broker has to
//! take it without knowing that. It notes what it took, and asks the owner once that is back. Until then it
//! asks the owner's copy, since the owner may never return.
//!
//! The times of doubled lines are in the file `doubled-pushes`, a line for each span. The notes are only in memory, so the file
//! also has the times that are still in doubt. After a restart, those count as doubled.

use super::forwarded_push::{decode_keys, encode_keys};
use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use strobe_broker_base::http::time::moment;
use strobe_broker_base::system::threads::lock;
use strobe_formats::log_push::PushedStream;
use strobe_journal::disk;

/// What this broker has taken in the place of others, and what of it they had too.
#[derive(Debug)]
pub(crate) struct DoubledPushes {
    path: PathBuf,
    absences: Mutex<BTreeMap<u64, BrokerAbsence>>,
    /// The timestamps between which lines may be stored twice.
    spans_ns: Mutex<Vec<Range<i64>>>,
}

/// One stream of one push.
#[derive(Clone, Debug)]
pub(super) struct PushedPart {
    /// Those of its first and last entries, since a resend may be batched differently.
    keys: [u64; 2],
    time_ns: Range<i64>,
}

#[derive(Debug)]
struct BrokerAbsence {
    since_ns: i64,
    /// Resends come first, so later parts are left out once it is full.
    parts: Vec<PushedPart>,
    /// How many of them its copy has been asked for.
    asked_of_copy: usize,
    /// Covers the parts that begin before `since_ns`, which the broker may have stored too.
    doubt_ns: Option<Range<i64>>,
}

impl DoubledPushes {
    pub(super) fn load(state_dir: &Path) -> Self {
        let parse = |line: &str| {
            let (start_ns, end_ns) = line.split_once(' ')?;
            Some(start_ns.parse().ok()?..end_ns.parse().ok()?)
        };
        let path = state_dir.join("doubled-pushes");
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let spans_ns = Mutex::new(text.lines().filter_map(parse).collect());
        Self { path, absences: Mutex::default(), spans_ns }
    }

    /// Notes parts that were stored although `broker` could not be asked for them.
    pub(super) fn note(&self, broker: u64, parts: &[PushedPart], now_ns: i64) {
        let mut absences = lock(&self.absences);
        let absence = absences.entry(broker).or_insert_with(|| BrokerAbsence::since(now_ns));
        let room = PARTS_MAX - absence.parts.len();
        absence.parts.extend(parts.iter().take(room).cloned());

        // The doubt reaches up to the absence at once, so that a backlog of old lines does not write the file for each push.
        let since_ns = absence.since_ns;
        let earlier = parts.iter().filter(|part| part.time_ns.start < since_ns);
        let spans = earlier.map(|part| part.time_ns.start..part.time_ns.end.max(since_ns));
        let doubt_ns = cover(spans.chain(absence.doubt_ns.clone()));
        if doubt_ns != absence.doubt_ns {
            absence.doubt_ns = doubt_ns;
            self.save(&absences);
        }
    }

    /// Settles the notes about the brokers that are back. `ask` gets a broker and keys, and returns those that the broker
    /// has, or `None` if it is still away.
    pub(super) fn settle(&self, now_ns: i64, ask: impl Fn(u64, Vec<u8>) -> Option<Vec<u8>>) {
        let brokers: Vec<u64> = lock(&self.absences).keys().copied().collect();
        for broker in brokers {
            if ask(broker, Vec::new()).is_none() {
                continue;
            }
            let Some(absence) = lock(&self.absences).remove(&broker) else { continue };

            let keys: Vec<u64> = absence.parts.iter().flat_map(|part| part.keys).collect();
            match ask(broker, encode_keys(&keys)) {
                Some(known) => self.add_span(absence.doubled_span(&decode_keys(&known), now_ns)),
                None => self.note(broker, &absence.parts, absence.since_ns),
            }
            self.save(&lock(&self.absences));
        }
    }

    /// Asks the copies of the brokers that are still away about the notes that are new. `ask` is as for [`Self::settle`].
    pub(super) fn ask_copies(&self, now_ns: i64, ask: impl Fn(u64, Vec<u8>) -> Option<Vec<u8>>) {
        let unasked = |(broker, absence): (&u64, &BrokerAbsence)| {
            let parts = absence.parts[absence.asked_of_copy..].to_vec();
            (*broker, BrokerAbsence { parts, ..BrokerAbsence::since(now_ns) })
        };
        let absences = Vec::from_iter(lock(&self.absences).iter().map(unasked));
        for (broker, new) in absences.into_iter().filter(|(_, new)| !new.parts.is_empty()) {
            let keys: Vec<u64> = new.parts.iter().flat_map(|part| part.keys).collect();
            let Some(known) = ask(broker, encode_keys(&keys)) else { continue };

            // The notes stay, because a copy may lack what its broker stored last.
            let doubled = new.doubled_span(&decode_keys(&known), now_ns);
            let mut absences = lock(&self.absences);
            absences.entry(broker).and_modify(|absence| absence.asked_of_copy += new.parts.len());
            if doubled.is_some() {
                self.add_span(doubled);
                self.save(&absences);
            }
        }
    }

    /// Ends the doubt about removed brokers whose copies have been asked, since what a copy lacked is gone.
    pub(super) fn forget_removed(&self, is_member: impl Fn(u64) -> bool) {
        let mut absences = lock(&self.absences);
        let is_settled = |broker: &u64, absence: &mut BrokerAbsence| {
            absence.asked_of_copy == absence.parts.len() && !is_member(*broker)
        };
        if absences.extract_if(.., is_settled).count() > 0 {
            self.save(&absences);
        }
    }

    /// Returns since when pushes have found a broker absent, which is now if this is the first.
    pub(super) fn absent_since_ns(&self, broker: u64, now_ns: i64) -> i64 {
        lock(&self.absences).entry(broker).or_insert_with(|| BrokerAbsence::since(now_ns)).since_ns
    }

    /// Forgets the spans that end before `oldest_ns`.
    pub(super) fn expire(&self, oldest_ns: i64) {
        lock(&self.spans_ns).retain(|span| span.end > oldest_ns);
    }

    /// Returns the warning for a query of this time, if it needs one.
    pub(super) fn warning(&self, time_ns: &Range<i64>) -> Option<String> {
        let spans = lock(&self.spans_ns);
        let overlaps = |span: &&Range<i64>| span.start < time_ns.end && time_ns.start < span.end;
        spans.iter().find(overlaps).map(describe)
    }

    fn add_span(&self, span: Option<Range<i64>>) {
        let Some(span) = span else { return };
        log::warn!("{}", describe(&span));

        let mut spans = lock(&self.spans_ns);
        spans.push(span);
        while spans.len() > SPANS_MAX {
            let oldest = cover(spans.drain(..2));
            spans.splice(..0, oldest);
        }
    }

    fn save(&self, absences: &BTreeMap<u64, BrokerAbsence>) {
        let mut spans = lock(&self.spans_ns).clone();
        spans.extend(absences.values().filter_map(|absence| absence.doubt_ns.clone()));

        let lines: Vec<_> =
            spans.iter().map(|span| format!("{} {}\n", span.start, span.end)).collect();
        let draft = self.path.with_extension("part");
        if let Err(why) = disk::replace(&self.path, &draft, lines.concat().as_bytes()) {
            log::warn!("cannot write {}: {why}", self.path.display());
        }
    }
}

impl PushedPart {
    pub(super) fn has_any(&self, keys: &HashSet<u64>) -> bool {
        self.keys.iter().any(|key| keys.contains(key))
    }

    /// Returns `None` for a stream without entries.
    pub(super) fn of(stream: &PushedStream) -> Option<Self> {
        let times =
            stream.entries.iter().map(|entry| entry.time_ns..entry.time_ns.saturating_add(1));
        Some(Self { keys: [*stream.keys.first()?, *stream.keys.last()?], time_ns: cover(times)? })
    }
}

impl BrokerAbsence {
    fn since(since_ns: i64) -> Self {
        Self { since_ns, parts: Vec::new(), asked_of_copy: 0, doubt_ns: None }
    }

    fn doubled_span(&self, known_keys: &[u64], now_ns: i64) -> Option<Range<i64>> {
        // A broker that was away for long has forgotten its keys, so any line from before it went may be one of its own.
        let has_forgotten = now_ns - self.since_ns > KEY_MEMORY_NS;
        let known: HashSet<u64> = known_keys.iter().copied().collect();
        let is_doubled = |part: &&PushedPart| {
            part.has_any(&known) || has_forgotten && part.time_ns.start < self.since_ns
        };
        cover(self.parts.iter().filter(is_doubled).map(|part| part.time_ns.clone()))
    }
}

/// Returns the least span that contains all of these.
fn cover(spans: impl Iterator<Item = Range<i64>>) -> Option<Range<i64>> {
    spans.reduce(|all, span| all.start.min(span.start)..all.end.max(span.end))
}

fn describe(span_ns: &Range<i64>) -> String {
    format!(
        "pushed lines from {} to {} may be stored twice: they were resent while their broker was down",
        moment(span_ns.start / 1_000_000),
        moment(span_ns.end / 1_000_000 + 999)
    )
}

/// They take 2 MiB for each absent broker, and their keys fit one message.
const PARTS_MAX: usize = 1 << 16;
const SPANS_MAX: usize = 64;
/// A little less than the hour for which the log store remembers a key.
const KEY_MEMORY_NS: i64 = 55 * 60 * 1_000_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_test_support::TestDir;

    #[test]
    fn after_a_long_absence_only_lines_from_before_it_are_in_doubt() {
        let part = |key, time_ns| PushedPart { keys: [key; 2], time_ns };
        let parts = vec![part(1, 80..90), part(2, 110..120)];
        let absence = BrokerAbsence { parts, ..BrokerAbsence::since(100) };

        assert_eq!(absence.doubled_span(&[], 200), None);
        assert_eq!(absence.doubled_span(&[2], 200), Some(110..120));
        assert_eq!(absence.doubled_span(&[], 2 * KEY_MEMORY_NS), Some(80..90));
    }

    /// If an owner never returns, only its copy can show which resent lines are stored twice and need a warning.
    #[test]
    fn the_copy_of_an_owner_that_stays_away_decides() {
        let dir = TestDir::new("doubled-copy");
        let pushes = DoubledPushes::load(&dir);
        let part = |key, time_ns| PushedPart { keys: [key; 2], time_ns };
        pushes.note(2, &[part(1, 80..90), part(2, 110..120)], 100);

        pushes.ask_copies(200, |_, _| None);
        assert_eq!(pushes.warning(&(0..200)), None);
        pushes.ask_copies(200, |_, _| Some(encode_keys(&[1])));
        assert_eq!([80..90, 110..120].map(|it| pushes.warning(&it).is_some()), [true, false]);
        pushes.ask_copies(200, |_, _| panic!("it has been asked"));
    }

    #[test]
    fn the_doubt_about_a_removed_owner_ends_once_its_copy_has_answered() {
        let dir = TestDir::new("doubled-removed");
        let warns_after_restart = || DoubledPushes::load(&dir).warning(&(0..200)).is_some();
        let pushes = DoubledPushes::load(&dir);
        pushes.note(2, &[PushedPart { keys: [1; 2], time_ns: 80..90 }], 100);

        pushes.forget_removed(|_| false);
        assert!(warns_after_restart(), "its copy has not been asked");
        pushes.ask_copies(200, |_, _| Some(Vec::new()));
        pushes.forget_removed(|_| true);
        assert!(warns_after_restart(), "it may return with more");
        pushes.forget_removed(|_| false);
        assert!(!warns_after_restart());
    }

    #[test]
    fn a_restart_warns_of_what_the_owner_was_not_yet_asked() {
        let dir = TestDir::new("doubled-pushes");
        let warns_after_restart = |time_ns| DoubledPushes::load(&dir).warning(&time_ns).is_some();
        let pushes = DoubledPushes::load(&dir);
        let parts = [80..90, 110..120].map(|time_ns| PushedPart { keys: [1; 2], time_ns });

        pushes.note(2, &parts, 100);
        pushes.settle(200, |_, _| None);
        assert_eq!([0..80, 85..86, 110..120].map(warns_after_restart), [false, true, false]);

        pushes.settle(200, |_, _| Some(Vec::new()));
        assert!(!warns_after_restart(0..200));

        pushes.note(2, &parts[1..], 100);
        pushes.settle(200, |_, keys| Some(keys));
        assert!(warns_after_restart(110..120));
    }
}
