//! Ends the series of checks that were written before this broker took over, and that it does not continue.
//!
//! The schedules end only what they have written themselves. They know nothing of a former leader or process, whose
//! check may since have been removed, or have got other labels or another reason. This module does no I/O.

use super::check_labels::CheckKey;
use super::checks::DOWN;
use super::own_checks::{ORIGIN, ORIGIN_LABEL, OwnChecks};
use super::probes::STRIKES;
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
    /// The checks whose origin has been this installation. Their other series may come within reach after it has ended.
    own_keys: BTreeSet<CheckKey>,
}

/// The series of one check that are written together, so that a new batch replaces all of the one before.
#[derive(Hash)]
enum SeriesGroup {
    Origin,
    Info,
    /// It stands until the new leader has counted its own strikes.
    Verdict,
    Result,
}

impl InheritedSeries {
    /// Takes the present value of every series of checks.
    pub(super) fn set_found(&mut self, mut all: SeriesValues, own: &OwnChecks) {
        self.keep_own(&mut all, own);

        let passing: BTreeSet<_> = all
            .iter()
            .filter(|(labels, value)| labels.value(NAME) == Some(STRIKES) && **value == 0.0)
            .map(|(labels, _)| key_of(labels))
            .collect();
        let ends = all.iter().filter(|(labels, _)| !self.continues(labels, own));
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

    pub(super) fn has_checks(&self) -> bool {
        !self.own_keys.is_empty()
    }

    pub(super) fn note_written(&mut self, batch: &[RemoteSeries]) {
        for RemoteSeries { labels, samples } in batch {
            if labels.value(NAME) == Some(ORIGIN) {
                self.own_keys.insert(owned_key_of(labels));
            }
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
    pub(super) fn take_ends(&mut self, own: &OwnChecks, wall_ms: i64) -> Vec<RemoteSeries> {
        let mut found = std::mem::take(&mut self.found);
        found.retain(|labels, _| !self.continues(labels, own));
        let ended = found.extract_if(.., |labels, _| {
            self.written.contains(&self.group_hash(labels))
                || !own.is_running(&owned_key_of(labels))
        });
        let ends = ended
            .map(|(labels, last)| RemoteSeries { labels, samples: vec![(wall_ms, last)] })
            .collect();
        self.found = found;
        ends
    }

    /// Drops the series that another installation may have forwarded.
    fn keep_own(&mut self, all: &mut SeriesValues, own: &OwnChecks) {
        // Without an external label, the series of a sender's check are the same as those of a local one.
        let mut shared_keys = BTreeSet::new();
        let is_own_origin = |labels: &Labels| *labels == own.origin_series(&owned_key_of(labels));
        for origin in all.keys().filter(|labels| labels.value(NAME) == Some(ORIGIN)) {
            if is_own_origin(origin) {
                self.own_keys.insert(owned_key_of(origin));
            } else if added_labels(origin).0.is_empty() {
                shared_keys.insert(owned_key_of(origin));
            }
        }

        drop_labelled_by_senders(all);
        all.retain(|labels, _| {
            if labels.value(NAME) == Some(ORIGIN) {
                return is_own_origin(labels);
            }
            let key = owned_key_of(labels);
            (own.is_running(&key) || self.own_keys.contains(&key)) && !shared_keys.contains(&key)
        });
    }

    fn continues(&self, labels: &Labels, own: &OwnChecks) -> bool {
        self.written.contains(&self.hasher.hash_one(labels))
            && own.is_running(&owned_key_of(labels))
    }

    fn group_hash(&self, labels: &Labels) -> u64 {
        let group = match labels.value(NAME) {
            Some(ORIGIN) => SeriesGroup::Origin,
            Some(INFO) => SeriesGroup::Info,
            Some(DOWN) => SeriesGroup::Verdict,
            _ => SeriesGroup::Result,
        };
        self.hasher.hash_one((group, key_of(labels)))
    }
}

/// Drops the series that have the external labels of another installation.
fn drop_labelled_by_senders(all: &mut SeriesValues) {
    // A sender of 0.1.2 writes no origin, but `strobe_check_strikes` has no labels of a check or host either.
    let mut senders_by_check: BTreeMap<CheckKey, BTreeSet<Labels>> = BTreeMap::new();
    for labels in all.keys() {
        let is_telling = match labels.value(NAME) {
            Some(ORIGIN) => !added_labels(labels).0.is_empty(),
            name => name == Some(STRIKES),
        };
        if is_telling {
            senders_by_check.entry(owned_key_of(labels)).or_default().insert(added_labels(labels));
        }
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

/// Returns the labels beyond those that a broker gives `strobe_check_strikes` or `strobe_check_origin`.
fn added_labels(labels: &Labels) -> Labels {
    let is_origin = labels.value(NAME) == Some(ORIGIN);
    let is_own = |name: &str| {
        [NAME, "check", "instance", "job"].contains(&name) || is_origin && name == ORIGIN_LABEL
    };
    Labels(labels.0.iter().filter(|(name, _)| !is_own(name)).cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::REASON;
    use crate::checks::labels;
    use strobe_broker_base::settings::check_spec::AnyCheck;
    use strobe_cluster::kinds::targets::TargetRecord;

    const CHECK: &str = "tcp:22";
    const HERE: &str = "01010101";
    const ALL_ENDS: &str = "down=0 info=0 origin=NaN reason=NaN strikes=NaN";

    fn series(metric: &str, more: &[(&str, &str)]) -> Labels {
        labels(metric, &[&[("instance", "db"), ("check", CHECK)], more].concat())
    }

    fn machine(checks: &[&str]) -> TargetRecord {
        let checks = checks.iter().map(ToString::to_string).collect();
        TargetRecord { name: "db".into(), checks, ..TargetRecord::default() }
    }

    fn own(targets: &[TargetRecord]) -> OwnChecks {
        let mut own = OwnChecks::default();
        own.set_targets(targets, &[], [1; 32]);
        own
    }

    fn origin(id: &str) -> Labels {
        series(ORIGIN, &[(ORIGIN_LABEL, id)])
    }

    fn failing() -> SeriesValues {
        SeriesValues::from([
            (origin(HERE), 1.0),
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

    fn ends(inherited: &mut InheritedSeries, own: &OwnChecks) -> String {
        let ends = inherited.take_ends(own, 2).into_iter().map(|end| {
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
            inherited.set_found(failing(), &own(&running));
            assert_eq!(ends(&mut inherited, &own(&running)), "");

            let own = own(&after);
            assert_eq!(ends(&mut inherited, &own), ALL_ENDS);
            assert_eq!(ends(&mut inherited, &own), "");
        }
    }

    #[test]
    fn a_new_batch_replaces_its_group_whether_it_comes_before_or_after_the_search() {
        let own = own(&[machine(&[CHECK])]);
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
                        inherited.set_found(failing(), &own);
                    } else {
                        inherited.note_written(&batch(&written));
                    }
                }
                assert_eq!(ends(&mut inherited, &own), wanted, "{written:?}");
            }
        }
    }

    #[test]
    fn a_series_that_a_former_leader_writes_after_its_end_is_ended_again() {
        let running = [machine(&[CHECK])];
        let old = [series(INFO, &[("team", "shop")]), series(REASON, &[("reason", "refused")])];
        for (after, wanted) in [(&running, "info=0 reason=NaN"), (&[machine(&[])], ALL_ENDS)] {
            let own = own(after);
            let mut inherited = InheritedSeries::default();
            inherited.note_written(&batch(&Vec::from_iter(failing().into_keys())));
            inherited.note_written(&old.clone().map(|labels| {
                let samples = vec![(2, last_value(&labels))];
                RemoteSeries { labels, samples }
            }));

            inherited.set_found(failing(), &own);
            assert_eq!(ends(&mut inherited, &own), wanted);
        }
    }

    #[test]
    fn a_last_zero_stays_unless_it_is_the_verdict_of_a_passing_check() {
        let own = own(&[machine(&[])]);
        for (strikes, wanted) in
            [(None, ""), (Some(1.0), "strikes=NaN"), (Some(0.0), "down=NaN strikes=NaN")]
        {
            let mut found = vec![(series(DOWN, &[]), 0.0), (series(INFO, &[]), 0.0)];
            found.extend(strikes.map(|value| (series(STRIKES, &[]), value)));
            let mut inherited = InheritedSeries::default();
            inherited.note_written(&batch(&[origin(HERE)]));
            inherited.set_found(found.into_iter().collect(), &own);
            assert_eq!(ends(&mut inherited, &own), wanted);
        }
    }

    #[test]
    fn the_checks_of_another_installation_are_left_alone() {
        let mut found = vec![(labels(DOWN, &[("instance", "theirs"), ("check", CHECK)]), 1.0)];
        found.extend([DOWN, INFO, STRIKES].map(|name| (series(name, &[("site", "east")]), 1.0)));
        found.extend([(series(STRIKES, &[]), 1.0), (origin(HERE), 1.0)]);

        let own = own(&[machine(&[])]);
        let mut inherited = InheritedSeries::default();
        inherited.set_found(found.into_iter().collect(), &own);
        let ended = inherited.take_ends(&own, 2).into_iter().map(|end| end.labels);
        assert_eq!(Vec::from_iter(ended), [origin(HERE), series(STRIKES, &[])]);
    }

    #[test]
    fn a_local_check_ends_although_a_sender_adds_the_same_label_to_its_own() {
        let own = own(&[machine(&[])]);
        for theirs in
            [[("instance", "db"), ("check", "icmp")], [("instance", "x"), ("check", CHECK)]]
        {
            let mut found = failing();
            for name in [INFO, STRIKES] {
                found.insert(labels(name, &[&theirs[..], &[("team", "shop")]].concat()), 1.0);
            }
            let mut inherited = InheritedSeries::default();
            inherited.set_found(found, &own);
            assert_eq!(ends(&mut inherited, &own), ALL_ENDS);
        }
    }

    /// The name `db` is in use here, but not this check.
    #[test]
    fn a_check_ends_only_if_this_installation_alone_is_its_origin() {
        let labelled = series(ORIGIN, &[(ORIGIN_LABEL, "theirs"), ("site", "east")]);
        for (origins, wanted) in [
            (vec![], ""),
            (vec![origin("theirs")], ""),
            (vec![origin(HERE)], ALL_ENDS),
            (vec![origin(HERE), origin("theirs")], "origin=NaN"),
            (vec![origin(HERE), labelled], ALL_ENDS),
        ] {
            let mut found = failing();
            found.remove(&origin(HERE));
            found.extend(origins.iter().map(|origin| (origin.clone(), 1.0)));

            let own = own(&[machine(&["icmp"])]);
            let mut inherited = InheritedSeries::default();
            inherited.set_found(found, &own);
            assert_eq!(ends(&mut inherited, &own), wanted, "{origins:?}");
        }
    }

    #[test]
    fn series_that_come_within_reach_after_their_origin_has_ended_end_too() {
        let own = own(&[]);
        let mut inherited = InheritedSeries::default();
        inherited.set_found(SeriesValues::from([(origin(HERE), 1.0)]), &own);
        assert_eq!(ends(&mut inherited, &own), "origin=NaN");

        inherited.set_found(SeriesValues::from([(series(DOWN, &[]), 1.0)]), &own);
        assert_eq!(ends(&mut inherited, &own), "down=0");
    }

    #[test]
    fn a_machine_that_a_sender_has_too_keeps_the_series_with_its_external_label() {
        let theirs = [("instance", "db"), ("site", "east")];
        let origin = labels(ORIGIN, &[&theirs[..], &[(ORIGIN_LABEL, "theirs")]].concat());
        let info = labels("strobe_target_info", &theirs);

        let own = own(&[machine(&[])]);
        let mut inherited = InheritedSeries::default();
        inherited.note_written(&batch(&[labels("strobe_target_info", &theirs[..1])]));
        inherited.set_found(SeriesValues::from([(origin, 1.0), (info, 1.0)]), &own);
        assert_eq!(ends(&mut inherited, &own), "");
    }
}
