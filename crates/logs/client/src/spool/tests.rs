//! The spool across the ends of processes, and with damaged files.

use super::*;
use crate::encoder::RunExtent;
use proptest::prelude::*;
use std::path::PathBuf;

fn open(root: &Path, unique: u64) -> RunSpool {
    let mut spool = RunSpool::open(root, SourceId { created_ns: unique, unique }, 1 << 30).unwrap();
    spool.adopt();
    spool
}

/// Appends a run of one record, which consists of its position.
fn append(spool: &mut RunSpool, position: u8, bytes: usize) {
    let start = u64::from(position);
    let extent = RunExtent { source: spool.source.unique, start, end: start + 1, ring_end: 0 };
    spool.append(&EncodedRun { extent, bytes: vec![position; bytes] }).unwrap();
}

/// Acknowledges one request, and returns the positions in its bytes.
fn deliver_one(spool: &mut RunSpool) -> Option<Vec<u8>> {
    let mut request = PendingRequest::new();
    let bytes = spool.peek(&mut request).unwrap();
    request.extent?;
    spool.pop(bytes);
    let mut positions = request.body.split_off(1);
    positions.dedup();
    Some(positions)
}

fn deliver_all(spool: &mut RunSpool) -> Vec<u8> {
    std::iter::from_fn(|| deliver_one(spool)).flatten().collect()
}

fn first_segment(spool: &RunSpool) -> PathBuf {
    spool.segments[0].path.clone()
}

#[test]
fn a_later_process_resumes_after_the_last_acknowledgement_and_leaves_nothing() {
    let root = tempfile::tempdir().unwrap();
    let mut first = open(root.path(), 1);
    (0..12).for_each(|position| append(&mut first, position, 200_000));
    assert_eq!(deliver_one(&mut first).unwrap(), [0, 1]);
    drop(first);

    let mut second = open(root.path(), 2);
    append(&mut second, 100, 10);
    assert_eq!(deliver_all(&mut second), Vec::from_iter((2..12).chain([100])));
    assert_eq!(second.new_damage, 0);
    drop(second);
    assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 0);
}

#[test]
fn the_runs_of_a_running_process_are_adopted_only_when_it_has_ended() {
    let root = tempfile::tempdir().unwrap();
    let mut first = open(root.path(), 1);
    append(&mut first, 1, 10);
    let mut second = open(root.path(), 2);
    append(&mut second, 2, 10);
    assert_eq!(deliver_all(&mut second), [2]);

    drop(first);
    second.adopt();
    append(&mut second, 3, 10);
    assert_eq!(deliver_all(&mut second), [1, 3]);
}

#[test]
fn a_removed_spool_is_reported_and_created_again() {
    let root = tempfile::tempdir().unwrap();
    let mut spool = open(&root.path().join("spool"), 1);
    append(&mut spool, 1, 10);
    std::fs::remove_dir_all(root.path().join("spool")).unwrap();
    assert_eq!(deliver_all(&mut spool), []);
    assert_eq!(spool.new_damage, 1);

    append(&mut spool, 2, 10);
    assert_eq!(deliver_all(&mut spool), [2]);
}

#[test]
fn a_segment_of_another_version_is_left_alone() {
    let root = tempfile::tempdir().unwrap();
    let mut first = open(root.path(), 1);
    append(&mut first, 1, 10);
    let newer = first_segment(&first).with_extension("v2");
    std::fs::rename(first_segment(&first), &newer).unwrap();
    drop(first);

    assert_eq!(deliver_all(&mut open(root.path(), 2)), []);
    assert!(newer.exists());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn damage_costs_only_the_frames_that_it_touches(at in 0_usize..816, flip in 1_u8.., is_torn: bool) {
        const FRAME_BYTES: usize = 100;
        let root = tempfile::tempdir().unwrap();
        let mut first = open(root.path(), 1);
        (0..8).for_each(|position| append(&mut first, position, FRAME_BYTES - 56));
        let path = first_segment(&first);
        drop(first);

        let mut bytes = std::fs::read(&path).unwrap();
        if is_torn { bytes.truncate(at) } else { bytes[at] ^= flip }
        std::fs::write(&path, bytes).unwrap();

        let touched = at.checked_sub(16).map(|offset| offset / FRAME_BYTES);
        let is_kept = |position: &u8| match is_torn {
            true => Some(usize::from(*position)) < touched,
            false => Some(usize::from(*position)) != touched,
        };
        let is_noticeable = touched.is_some() && !(is_torn && (at - 16) % FRAME_BYTES == 0);
        let mut second = open(root.path(), 2);
        prop_assert_eq!(deliver_all(&mut second), Vec::from_iter((0..8).filter(is_kept)));
        prop_assert_eq!(second.new_damage, u64::from(is_noticeable));
        prop_assert!(second.segments.is_empty());
    }
}
