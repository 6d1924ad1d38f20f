//! Ends the series of checks that were written before this broker took over, and that it does not continue.
//!
//! The schedules end only what they have written themselves. They know nothing of a former leader or process, whose
//! check may since have been removed, or have got other labels or another reason. This module does no I/O.

use super::check_labels::CheckKey;
use super::checks::JOB;
use super::known_checks::KnownChecks;
use super::probes::{DOWN, STRIKES};
use super::standing_series::{INFO, last_value};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher, Hash, RandomState};
use strobe_promql::NAME;
use strobe_store::RemoteSeries;
use strobe_wire::schema::{Labels, STALE};

pub(super) type SeriesValues = BTreeMap<Labels, f64>;

/// A broker begins with a new one whenever it takes over.
#[derive(Debug, Default)]
pub(super) struct InheritedSeries {
    /// The series that queries still return, each with the value that would end it.
    found: SeriesValues,
    /// Hashes of the series that this broker has stored and not ended, and of their groups. There can be 200,000.
    written: HashSet<u64>,
    hasher: RandomState,
}

/// The series of one check that are written together, so that a new batch replaces all of the one before.
#[derive(Hash)]
enum SeriesGroup {
    Info,
    /// It stands until the new leader has counted its own strikes.
    Verdict,
    Result,
}

impl InheritedSeries {
    /// Takes the present value of every series of checks, and the answer to [`times_query`].
    pub(super) fn set_found(
        &mut self,
        mut all: SeriesValues,
        times: &SeriesValues,
        known: &KnownChecks,
    ) {
        // Another installation may forward its checks here. They have other names, have gone on after the removal of
        // their name here, or have labels that it adds to all.
        let newest_ms = newest_results_ms(times);
        all.retain(|labels, _| {
            let key = owned_key_of(labels);
            known.may_be_own(&key[0], newest_ms.get(&key).copied())
        });
        drop_forwarded(&mut all);

        let passing: BTreeSet<_> = all
            .iter()
            .filter(|(labels, value)| labels.value(NAME) == Some(STRIKES) && **value == 0.0)
            .map(|(labels, _)| key_of(labels))
            .collect();
        let ends = all.iter().filter(|(labels, _)| !self.continues(labels, known));
        let ends = ends.filter_map(|(labels, value)| {
            let last = last_value(labels);
            let is_verdict = labels.value(NAME) == Some(DOWN);
            if value.to_bits() != last.to_bits() {
                Some((labels.clone(), last))
            } else {
                // No alert waits for the verdict of a passing check. Any other such 0 is an end already.
                (is_verdict && passing.contains(&key_of(labels)))
                    .then(|| (labels.clone(), f64::from_bits(STALE)))
            }
        });
        self.found = ends.collect();
    }

    pub(super) fn note_written(&mut self, batch: &[RemoteSeries]) {
        for RemoteSeries { labels, samples } in batch {
            self.written.insert(self.group_hash(labels));

            // A former leader may still write a series that has ended here. A verdict of 0 is usually no end.
            let last = last_value(labels);
            let is_end = labels.value(NAME) != Some(DOWN)
                && samples.last().is_some_and(|(_, value)| value.to_bits() == last.to_bits());
            let hash = self.hasher.hash_one(labels);
            if is_end {
                self.written.remove(&hash);
            } else {
                self.written.insert(hash);
            }
        }
    }

    /// Returns the ends of the series whose check no longer runs, or has been stored without them.
    pub(super) fn take_ends(&mut self, known: &KnownChecks, wall_ms: i64) -> Vec<RemoteSeries> {
        let mut found = std::mem::take(&mut self.found);
        found.retain(|labels, _| !self.continues(labels, known));
        let ended = found.extract_if(.., |labels, _| {
            self.written.contains(&self.group_hash(labels))
                || !known.is_running(&owned_key_of(labels))
        });
        let ends = ended
            .map(|(labels, last)| RemoteSeries { labels, samples: vec![(wall_ms, last)] })
            .collect();
        self.found = found;
        ends
    }

    fn continues(&self, labels: &Labels, known: &KnownChecks) -> bool {
        self.written.contains(&self.hasher.hash_one(labels))
            && known.is_running(&owned_key_of(labels))
    }

    fn group_hash(&self, labels: &Labels) -> u64 {
        let group = match labels.value(NAME) {
            Some(INFO) => SeriesGroup::Info,
            Some(DOWN) => SeriesGroup::Verdict,
            _ => SeriesGroup::Result,
        };
        self.hasher.hash_one((group, key_of(labels)))
    }
}

/// Asks for the time of the newest result of each check and machine.
pub(super) fn times_query() -> String {
    format!(
        r#"timestamp({STRIKES}{{job="{JOB}"}}) or timestamp(strobe_target_info{{job="{JOB}"}})"#
    )
}

fn newest_results_ms(times: &SeriesValues) -> BTreeMap<CheckKey, i64> {
    let mut newest_ms = BTreeMap::new();
    for (labels, seconds) in times {
        // A result with external labels says nothing about a local check. A machine always has further labels.
        if labels.value("check").is_none() || added_labels(labels).0.is_empty() {
            #[expect(clippy::cast_possible_truncation, reason = "a sample's time was an i64")]
            let at_ms = (seconds * 1000.0) as i64;
            let newest = newest_ms.entry(owned_key_of(labels)).or_insert(at_ms);
            *newest = at_ms.max(*newest);
        }
    }
    newest_ms
}

/// Drops the series that have the external labels of another installation, which its `strobe_check_strikes` show.
fn drop_forwarded(all: &mut SeriesValues) {
    let mut senders_by_check: BTreeMap<CheckKey, BTreeSet<Labels>> = BTreeMap::new();
    for strikes in all.keys().filter(|labels| labels.value(NAME) == Some(STRIKES)) {
        let senders = senders_by_check.entry(owned_key_of(strikes)).or_default();
        senders.insert(added_labels(strikes));
    }
    let all_senders: BTreeSet<Labels> = senders_by_check.values().flatten().cloned().collect();

    let local = Labels::default();
    all.retain(|labels, _| {
        // A local check may have a label that a sender adds too. That is in doubt only if both have this check.
        let senders = match senders_by_check.get(&owned_key_of(labels)) {
            Some(senders) if senders.contains(&local) => senders,
            _ => &all_senders,
        };
        let is_from = |sender: &Labels| sender.0.iter().all(|label| labels.0.contains(label));
        !senders.iter().any(|sender| *sender != local && is_from(sender))
    });
}

fn key_of(labels: &Labels) -> [&str; 2] {
    ["instance", "check"].map(|name| labels.value(name).unwrap_or_default())
}

fn owned_key_of(labels: &Labels) -> CheckKey {
    key_of(labels).map(str::to_owned)
}

/// Returns the labels beyond those that a broker gives `strobe_check_strikes`.
fn added_labels(labels: &Labels) -> Labels {
    let is_own = |name: &str| [NAME, "check", "instance", "job"].contains(&name);
    Labels(labels.0.iter().filter(|(name, _)| !is_own(name)).cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::checks::labels;
    use crate::hosts::probes::REASON;
    use crate::settings::check_spec::AnyCheck;
    use strobe_cluster::kinds::targets::TargetRecord;

    const CHECK: &str = "tcp:22";
    const NO_TIMES: &SeriesValues = &SeriesValues::new();

    fn series(metric: &str, more: &[(&str, &str)]) -> Labels {
        labels(metric, &[&[("instance", "db"), ("check", CHECK)], more].concat())
    }

    fn machine(checks: &[&str]) -> TargetRecord {
        let checks = checks.iter().map(ToString::to_string).collect();
        TargetRecord { name: "db".into(), checks, ..TargetRecord::default() }
    }

    fn known(states: &[&[TargetRecord]]) -> KnownChecks {
        let mut known = KnownChecks::default();
        states.iter().for_each(|targets| known.set_records(targets, &[], 0));
        known
    }

    fn failing() -> SeriesValues {
        SeriesValues::from([
            (series(DOWN, &[]), 1.0),
            (series(INFO, &[("team", "shop")]), 1.0),
            (series(REASON, &[("reason", "refused")]), 1.0),
            (series(STRIKES, &[]), 3.0),
        ])
    }

    fn batch(all: &[Labels]) -> Vec<RemoteSeries> {
        let one =
            |labels: &Labels| RemoteSeries { labels: labels.clone(), samples: vec![(1, 1.0)] };
        all.iter().map(one).collect()
    }

    fn ends(inherited: &mut InheritedSeries, known: &KnownChecks) -> String {
        let ends = inherited.take_ends(known, 2).into_iter().map(|end| {
            let name = end.labels.value(NAME).unwrap().trim_start_matches("strobe_check_");
            format!("{name}={}", end.samples[0].1)
        });
        Vec::from_iter(ends).join(" ")
    }

    #[test]
    fn all_series_of_a_check_end_once_it_no_longer_runs() {
        let running = [machine(&[CHECK])];
        let paused = AnyCheck { is_paused: true, ..CHECK.parse().unwrap() }.to_string();
        let retired = TargetRecord { retired_ms: 1, ..machine(&[CHECK]) };
        for after in [vec![], vec![machine(&[])], vec![machine(&[&paused])], vec![retired]] {
            let mut inherited = InheritedSeries::default();
            inherited.set_found(failing(), NO_TIMES, &known(&[&running]));
            assert_eq!(ends(&mut inherited, &known(&[&running])), "");

            let known = known(&[&running, &after]);
            assert_eq!(ends(&mut inherited, &known), "down=0 info=0 reason=NaN strikes=NaN");
            assert_eq!(ends(&mut inherited, &known), "");
        }
    }

    #[test]
    fn a_new_batch_replaces_its_group_whether_it_comes_before_or_after_the_search() {
        let known = known(&[&[machine(&[CHECK])]]);
        for (written, wanted) in [
            (vec![series(STRIKES, &[]), series(REASON, &[("reason", "refused")])], ""),
            (vec![series(STRIKES, &[]), series(REASON, &[("reason", "timeout")])], "reason=NaN"),
            (vec![series(STRIKES, &[]), series(DOWN, &[])], "reason=NaN"),
            (vec![series(INFO, &[("team", "shop")])], ""),
            (vec![series(INFO, &[("team", "pay")])], "info=0"),
        ] {
            for is_search_first in [true, false] {
                let mut inherited = InheritedSeries::default();
                for is_search in [is_search_first, !is_search_first] {
                    if is_search {
                        inherited.set_found(failing(), NO_TIMES, &known);
                    } else {
                        inherited.note_written(&batch(&written));
                    }
                }
                assert_eq!(ends(&mut inherited, &known), wanted, "{written:?}");
            }
        }
    }

    #[test]
    fn a_series_that_a_former_leader_writes_after_its_end_is_ended_again() {
        let running = [machine(&[CHECK])];
        let old = [series(INFO, &[("team", "shop")]), series(REASON, &[("reason", "refused")])];
        for (after, wanted) in [
            (&running, "info=0 reason=NaN"),
            (&[machine(&[])], "down=0 info=0 reason=NaN strikes=NaN"),
        ] {
            let known = known(&[&running, after]);
            let mut inherited = InheritedSeries::default();
            inherited.note_written(&batch(&Vec::from_iter(failing().into_keys())));
            inherited.note_written(&old.clone().map(|labels| {
                let samples = vec![(2, last_value(&labels))];
                RemoteSeries { labels, samples }
            }));

            inherited.set_found(failing(), NO_TIMES, &known);
            assert_eq!(ends(&mut inherited, &known), wanted);
        }
    }

    #[test]
    fn a_last_zero_stays_unless_it_is_the_verdict_of_a_passing_check() {
        let known = known(&[&[machine(&[])]]);
        for (strikes, wanted) in
            [(None, ""), (Some(1.0), "strikes=NaN"), (Some(0.0), "down=NaN strikes=NaN")]
        {
            let mut found = vec![(series(DOWN, &[]), 0.0), (series(INFO, &[]), 0.0)];
            found.extend(strikes.map(|value| (series(STRIKES, &[]), value)));
            let mut inherited = InheritedSeries::default();
            inherited.set_found(found.into_iter().collect(), NO_TIMES, &known);
            assert_eq!(ends(&mut inherited, &known), wanted);
        }
    }

    #[test]
    fn the_checks_of_another_installation_are_left_alone() {
        let mut found = vec![(labels(DOWN, &[("instance", "theirs"), ("check", CHECK)]), 1.0)];
        found.extend([DOWN, INFO, STRIKES].map(|name| (series(name, &[("site", "east")]), 1.0)));
        found.push((series(STRIKES, &[]), 1.0));

        let known = known(&[&[machine(&[])]]);
        let mut inherited = InheritedSeries::default();
        inherited.set_found(found.into_iter().collect(), NO_TIMES, &known);
        let ended = inherited.take_ends(&known, 2).into_iter().map(|end| end.labels);
        assert_eq!(Vec::from_iter(ended), [series(STRIKES, &[])]);
    }

    #[test]
    fn a_local_check_ends_although_a_sender_adds_the_same_label_to_its_own() {
        let known = known(&[&[machine(&[])]]);
        for theirs in
            [[("instance", "db"), ("check", "icmp")], [("instance", "x"), ("check", CHECK)]]
        {
            let mut found = failing();
            for name in [INFO, STRIKES] {
                found.insert(labels(name, &[&theirs[..], &[("team", "shop")]].concat()), 1.0);
            }
            let mut inherited = InheritedSeries::default();
            inherited.set_found(found, NO_TIMES, &known);
            assert_eq!(ends(&mut inherited, &known), "down=0 info=0 reason=NaN strikes=NaN");
        }
    }

    #[test]
    fn a_removed_check_is_left_alone_once_another_installation_has_continued_it() {
        let known = known(&[&[TargetRecord::placeholder("db", 100_000)]]);
        let all = "down=0 info=0 reason=NaN strikes=NaN";
        for (more, at_s, wanted) in
            [(&[][..], 99.0, all), (&[], 160.0, ""), (&[("site", "east")], 160.0, all)]
        {
            let times = SeriesValues::from([(series(STRIKES, more), at_s)]);
            let mut inherited = InheritedSeries::default();
            inherited.set_found(failing(), &times, &known);
            assert_eq!(ends(&mut inherited, &known), wanted);
        }
    }
}
