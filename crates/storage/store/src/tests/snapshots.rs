//! A query finds each sample once, whatever maintenance does between its steps.

use super::totals::{
    ClockedStore, DAY_MS, HOUR_MS, PlannedQuery, SampleTotal, metric_matcher, scrapes,
};
use super::{LIMITS, Place, T0, dump};
use crate::*;
use std::collections::BTreeSet;

/// A selection notes that a series is in no section yet, and a seal moves its samples into one before the scan.
#[test]
fn a_seal_between_selection_and_scan_hides_nothing() {
    // With a neighbour at other times the samples keep their own times, and otherwise become rows.
    for neighbour_ms in [T0 + 1, T0 + 2] {
        let place = Place::new("snapshot-seal");
        let mut open = ClockedStore::open(&place, T0);

        // From the second round on the section exists, but has no samples in the range of the selection.
        for round in 0..4 {
            let offset_ms = round * HOUR_MS / 2;
            open.write(&["m"], &[T0 + 1 + offset_ms]);
            open.write(&["n"], &[neighbour_ms + offset_ms]);
            let query = PlannedQuery::new(&open.store.for_query(), T0 + offset_ms);
            (0..3).for_each(|_| open.pass(HOUR_MS / 6));
            assert_eq!(query.run(), SampleTotal::ones(1), "{round}");
        }
    }
}

#[test]
fn a_fold_between_selection_and_scan_hides_nothing() {
    let place = Place::new("snapshot-fold");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m", "n"], &scrapes(T0, 8));

    let query = PlannedQuery::new(&open.store, T0);
    open.write(&["n"], &[T0 + HOUR_MS]);

    assert_eq!(query.run(), SampleTotal::ones(8));
}

#[test]
fn a_seal_in_the_middle_of_a_rules_round_hides_nothing() {
    let place = Place::new("snapshot-follow");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m", "n"], &scrapes(T0, 3));
    let mut selection = FollowedSelection::<()>::new(&[metric_matcher()]).unwrap();
    selection.refresh(&open.store, T0, &LIMITS).unwrap();

    open.pass(HOUR_MS / 2);

    let mut found = Vec::new();
    let read = selection.try_for_each(|part, ()| {
        part.advance(TimeRange::new(T0, T0 + HOUR_MS));
        let buffers = &mut ScanBuffers::new(&LIMITS);
        part.scan_unread(&open.store, buffers, |_, times, _| found.extend_from_slice(times))
    });
    read.unwrap();
    assert_eq!(found, scrapes(T0, 3));
}

/// A query chooses raw samples, and these expire before its scan. It must not count one sample a minute.
#[test]
fn expiry_between_plan_and_scan_changes_nothing() {
    // The samples are in the head, in a raw segment, or in minutes when the query begins.
    for (before_ms, during_ms) in [(None, 8), (Some(DAY_MS), 8), (Some(8 * DAY_MS), 90)] {
        let place = Place::new("snapshot-expiry");
        let mut open = ClockedStore::open(&place, T0);
        open.write(&["m"], &scrapes(T0 + 1, 200));
        before_ms.into_iter().for_each(|ms| open.pass(ms));
        open.store.shared.segments().iter().for_each(|segment| segment.unload());

        let store = open.store.for_query();
        let query = PlannedQuery::new(&store, T0);
        open.pass(during_ms * DAY_MS);

        assert_eq!(query.run(), SampleTotal::ones(200), "{before_ms:?}");
        assert_eq!(store.warning_texts(), [""; 0]);
    }
}

/// A sample older than the raw retention must be found from its acknowledgement on, not only after the next rollup.
#[test]
fn late_samples_count_once_at_every_stage() {
    for first_ms in [T0 - 20 * DAY_MS + 1, T0 - 100 * DAY_MS + 1] {
        let place = Place::new("snapshot-late");
        let mut open = ClockedStore::open(&place, T0);
        open.write(&["m"], &scrapes(first_ms, 100));
        open.pass(0);

        for round in 1..=2 {
            // Half of them are repeats.
            open.write(&["m"], &scrapes(first_ms + round - 1, 100));
            open.write(&["m"], &scrapes(first_ms + round, 100));
            let expected = SampleTotal::ones(100 + 100 * u32::try_from(round).unwrap());

            assert_eq!(open.total(first_ms - DAY_MS), expected, "in the head");
            for ms in [HOUR_MS / 5, HOUR_MS, DAY_MS] {
                open.pass(ms);
                assert_eq!(open.total(first_ms - DAY_MS), expected, "after {ms} ms");
            }
        }
    }
}

#[test]
fn a_late_sample_stays_visible_when_it_is_sealed() {
    let place = Place::new("snapshot-late-instant");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m"], &[T0 - 20 * DAY_MS]);
    open.pass(HOUR_MS / 5);
    open.write(&["m"], &[T0 - 100 * DAY_MS]);

    for ms in [0, HOUR_MS / 5, HOUR_MS, DAY_MS] {
        open.pass(ms);
        assert_eq!(dump(&open.store)[0].1.len(), 2, "after {ms} ms");
    }
}

/// Adopted minutes that are newer than all of the store's own must not pass for raw samples.
#[test]
fn adopted_rollups_are_read_as_such_right_after_a_restart() {
    let (there, here) = (Place::new("snapshot-leaving"), Place::new("snapshot-staying"));
    let (mut leaving, mut staying) =
        (ClockedStore::open(&there, T0), ClockedStore::open(&here, T0));
    leaving.write(&["m"], &scrapes(T0 - 20 * DAY_MS + 1, 200));
    staying.write(&["other"], &[T0 - 30 * DAY_MS]);
    leaving.pass(0);
    staying.pass(0);
    leaving.hand_over_to(&mut staying);
    drop(staying);

    assert_eq!(ClockedStore::open(&here, T0).total(T0 - 40 * DAY_MS), SampleTotal::ones(200));
}

#[test]
fn a_query_of_old_samples_warns_if_history_is_adopted_meanwhile() {
    let (there, here) = (Place::new("snapshot-giving"), Place::new("snapshot-taking"));
    let (mut leaving, mut staying) =
        (ClockedStore::open(&there, T0), ClockedStore::open(&here, T0));
    leaving.write(&["m"], &scrapes(T0 - 20 * DAY_MS + 1, 200));
    leaving.pass(0);
    leaving.write(&["m"], &[T0 + 1]);
    let (old, recent) = (staying.store.for_query(), staying.store.for_query());

    leaving.hand_over_to(&mut staying);

    PlannedQuery::new(&old, T0 - 40 * DAY_MS).run();
    assert_eq!(old.warning_texts().len(), 1);
    assert_eq!(PlannedQuery::new(&recent, T0).run(), SampleTotal::ones(1));
    assert_eq!(recent.warning_texts(), [""; 0]);
}

#[test]
fn a_leaving_broker_still_answers_with_raw_samples_and_warns_of_rollups() {
    let place = Place::new("snapshot-hidden");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["m"], &[T0 - 20 * DAY_MS]);
    open.pass(0);
    open.write(&["m"], &[T0 + 1]);
    open.writer.complete(open.now_ms).unwrap();

    open.store.announce_handover();
    let hidden = open.store.hide_segments();

    assert_eq!(open.total(T0), SampleTotal::ones(1));
    let query = open.store.for_query();
    assert_eq!(PlannedQuery::new(&query, T0 - 40 * DAY_MS).run(), SampleTotal::ones(0));
    assert_eq!(query.warning_texts().len(), 1);

    open.store.show_segments(hidden);
    assert_eq!(open.total(T0 - 40 * DAY_MS), SampleTotal::ones(2));
}

/// A page's cursor is an index into the source's series, so their order must hold through a fold.
#[test]
fn a_fold_between_two_pages_leaves_out_no_series() {
    let place = Place::new("snapshot-pages");
    let mut open = ClockedStore::open(&place, T0);
    open.write(&["a", "b"], &scrapes(T0, 8));
    open.write(&["y", "z"], &[T0 + DAY_MS]);

    let range = TimeRange::new(T0, T0 + 2 * DAY_MS);
    let mut request = PageRequest {
        matchers: Vec::new(),
        range,
        depth: PageDepth::Samples(None),
        limits: LIMITS,
        next: None,
        version: PAGE_VERSION,
        shares: false,
    };
    let received = PeerParts::new(range, false);
    loop {
        let page = open.store.page_within(&request, 1, &|| false).unwrap();
        let PageSummary { next, notes, .. } = received.take(&page).unwrap();
        assert_eq!(notes, []);
        request.next = next;
        if request.next.is_none() {
            break;
        }
        open.write(&["a"], &[T0 + HOUR_MS]);
    }

    let found = dump(&Store::empty().with(received));
    let names: BTreeSet<_> = found.iter().filter_map(|it| it.0.value("__name__")).collect();
    assert_eq!(names, BTreeSet::from(["a", "b", "y", "z"]));
}
