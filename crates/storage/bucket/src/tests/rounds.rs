//! Uploads, evictions and restores under faults.

use super::*;
use std::fs;
use strobe_journal::cold::{self, ColdRange, ColdSource, SegmentOutline, StoredFile};
use strobe_test_support::TestDir;

struct Site {
    dir: TestDir,
    writer: FolderWriter,
    reader: Arc<dyn ColdSource>,
}

fn noise(seed: u8, bytes: u32) -> Vec<u8> {
    (0..bytes).map(|at| at.wrapping_mul(2_654_435_761).to_le_bytes()[3] ^ seed).collect()
}

impl Site {
    fn new(mock: &MockS3) -> Self {
        let dir = TestDir::in_memory("site");
        let reader: Arc<dyn ColdSource> =
            Arc::new(PageReader::new(mock.target(), &dir, 1 << 20).unwrap());
        cold::attach(&dir, &reader);
        Self { writer: FolderWriter::new(mock.target(), dir.join("claim")).unwrap(), dir, reader }
    }

    fn restart(&mut self) {
        self.writer =
            FolderWriter::new(self.writer.target.clone(), self.dir.join("claim")).unwrap();
    }

    fn add(&self, number: u8) {
        fs::write(self.dir.join(format!("{number}.seg")), noise(number, 1000)).unwrap();
    }

    fn paths(&self) -> Vec<String> {
        let names = fs::read_dir(&*self.dir)
            .unwrap()
            .map(|it| it.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.ends_with("seg")).collect()
    }

    fn round(&mut self, bytes_max: Option<u64>) -> Result<Vec<String>, BucketError> {
        self.writer.begin(2)?;
        let lost = self.writer.upload(StagedFiles {
            root: self.dir.clone(),
            paths: self.paths(),
            missing: vec!["8.seg".into()],
            made_ms: self.writer.made_ms().unwrap_or(0) + 1,
            origin: 0.into(),
            outline: |path| {
                Some(SegmentOutline {
                    resident: vec![0..4, 8..9],
                    last_ms: path.file_stem()?.to_str()?.parse().ok()?,
                })
            },
        })?;
        self.writer
            .balance_disk(&DiskPolicy {
                dir: &self.dir,
                bytes_max,
                free_bytes_min: 0,
                pinned: &[],
                on_swap: &|_| true,
            })
            .map(|_| lost)
    }

    fn open(&self, number: u8) -> StoredFile {
        StoredFile::open(&self.dir.join(format!("{number}.seg"))).unwrap()
    }

    /// Returns the numbers of its segments, after checking their bytes.
    fn verified(&self) -> Vec<u8> {
        let numbers = (0..9).filter(|number| self.paths().contains(&format!("{number}.seg")));
        let verify = |number: &u8| {
            let mut bytes = vec![0; 1000];
            self.open(*number).read_exact_at(&mut bytes, 0).unwrap();
            assert_eq!(bytes, noise(*number, 1000));
        };
        numbers.inspect(verify).collect()
    }

    fn restored(&self, mock: &MockS3, is_on_demand: bool) -> Self {
        let (new, target, folder) = (Self::new(mock), &mock.target(), self.writer.folder());
        let snapshot = &target.snapshot_at(folder, i64::MAX).unwrap().unwrap();
        let report = Download { target, folder, snapshot, to: &new.dir, is_on_demand }
            .run(&|_| true, &|_| {});
        assert_eq!(report.unwrap().damage, [""; 0]);
        new
    }
}

fn damage_segments(mock: &MockS3) {
    mock.state()
        .objects
        .values_mut()
        .filter(|body| body.len() == 1000)
        .for_each(|body| body[500] ^= 1);
}

#[test]
fn a_crash_at_any_request_leaves_a_whole_snapshot_and_no_garbage() {
    for requests in 0.. {
        let mock = MockS3::start();
        let mut site = Site::new(&mock);
        site.add(1);
        site.round(None).unwrap();
        site.add(2);
        fs::remove_file(site.dir.join("1.seg")).unwrap();

        let mut left = 0..requests;
        mock.set_fault(move |_| left.next().is_none().then(|| error(403, "Down")));
        let is_done = (0..3).all(|_| site.round(Some(0)).is_ok());
        mock.set_fault(|_| None);
        let folder = site.writer.folder();
        site.restart();
        assert_eq!(site.restored(&mock, false).verified().len(), 1);

        (0..3).for_each(|_| assert_eq!(site.round(Some(0)).unwrap(), [""; 0]));
        assert_eq!((site.verified(), site.writer.folder()), (vec![2], folder));
        assert_eq!(mock.state().objects.len(), 3 + 2, "three snapshots, a segment and its stub");
        if is_done {
            return;
        }
    }
}

#[test]
fn the_oldest_are_evicted_and_return_without_a_limit() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    (1..4).for_each(|number| site.add(number));
    site.round(Some(1500)).unwrap();
    assert_eq!([1, 2, 3].map(|number| site.open(number).stub().is_some()), [true, true, false]);
    assert_eq!(site.verified(), [1, 2, 3]);

    site.restart();
    site.round(None).unwrap();
    assert_eq!(site.writer.evicted_bytes(&site.dir), 0);
    assert_eq!(site.writer.target.counts().failures.load(std::sync::atomic::Ordering::Relaxed), 0);
    assert_eq!(
        mock.state()
            .requests
            .iter()
            .filter(|it| it.starts_with("PUT") && it.contains("/data/"))
            .count(),
        6
    );
}

#[test]
fn wrong_bytes_prevent_an_eviction_and_never_reach_a_reader() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    site.add(1);
    site.round(None).unwrap();
    damage_segments(&mock);
    assert!(matches!(site.round(Some(0)), Err(BucketError::Damaged(_))));
    assert!(site.open(1).stub().is_none());

    site.round(Some(0)).unwrap();
    damage_segments(&mock);
    assert!(
        site.open(1)
            .read_exact_at(&mut [0; 9], 500)
            .unwrap_err()
            .to_string()
            .contains("wrong bytes")
    );
    damage_segments(&mock);
    assert_eq!(site.verified(), [1]);
}

#[test]
fn an_emptied_bucket_is_filled_again_and_what_is_lost_is_named() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    (1..3).for_each(|number| site.add(number));
    site.round(Some(1500)).unwrap();
    mock.state().objects.clear();
    assert_eq!(site.round(Some(1500)).unwrap(), ["1.seg"]);
    assert!(mock.state().objects.values().any(|body| *body == noise(2, 1000)));
}

#[test]
fn local_damage_does_not_replace_what_the_archive_has() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    site.add(1);
    site.round(Some(0)).unwrap();
    let mut stub = fs::read(site.dir.join("1.seg")).unwrap();
    for at in [0, 30] {
        stub[at] ^= 1;
        fs::write(site.dir.join("1.seg"), &stub).unwrap();
        stub[at] ^= 1;
        (0..4).for_each(|_| drop(site.round(Some(0)).unwrap()));
        assert_eq!(site.verified(), [1]);
    }
}

#[test]
fn a_cloned_directory_moves_to_a_folder_of_its_own() {
    let mock = MockS3::start();
    let (mut site, mut clone) = (Site::new(&mock), Site::new(&mock));
    site.add(1);
    site.round(Some(0)).unwrap();
    for name in ["claim", "1.seg"] {
        fs::copy(site.dir.join(name), clone.dir.join(name)).unwrap();
    }
    clone.restart();
    site.add(2);
    clone.add(3);
    (0..4).for_each(|_| drop([site.round(Some(0)).unwrap(), clone.round(Some(0)).unwrap()]));

    assert_eq!(site.restored(&mock, false).verified(), [1, 2]);
    mock.target().remove_folder(site.writer.folder()).unwrap();
    assert_eq!(clone.restored(&mock, true).verified(), [1, 3]);
    assert_eq!(mock.target().folders().unwrap().len(), 1);
}

#[test]
fn reads_fetch_only_their_pages_also_across_pieces() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    let whole = noise(1, 9 << 20 | 77);
    fs::write(site.dir.join("1.seg"), &whole).unwrap();
    site.round(Some(0)).unwrap();
    let file = site.open(1);
    let requests_of = |at: usize, bytes: usize| {
        mock.state().requests.clear();
        let mut out = vec![0; bytes];
        file.read_exact_at(&mut out, at as u64).unwrap();
        assert!(out == whole[at..at + bytes]);
        mock.state().requests.len()
    };
    assert_eq!([requests_of((8 << 20) - 5, 10), requests_of(8 << 20, 999)], [2, 0]);
    site.reader.prefetch(&[ColdRange { stub: file.stub().unwrap().clone(), range: 100..200_000 }]);
    assert_eq!(requests_of(100, 199_900), 0);
    assert_eq!(requests_of(0, whole.len()), 10);
}

#[test]
fn a_segment_that_vanishes_from_the_disk_stays_in_the_archive() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    site.add(8);
    site.round(None).unwrap();
    fs::remove_file(site.dir.join("8.seg")).unwrap();
    (0..4).for_each(|_| drop(site.round(None).unwrap()));
    assert_eq!(site.restored(&mock, false).verified(), [8]);
}

#[test]
fn a_period_reads_each_object_once_and_damage_is_repaired_or_named() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    (1..3).for_each(|number| site.add(number));
    site.round(Some(1500)).unwrap();
    let is_intact = |site: &mut Site| {
        let failures = (13..23).filter_map(|at| {
            site.writer.scrub(at * 99..at * 99 + 99, 990.try_into().unwrap()).err()
        });
        failures.count() == 0
    };
    mock.state().requests.clear();
    assert!(is_intact(&mut site));
    assert_eq!(mock.state().requests.len(), 4, "two segments and their stubs");

    damage_segments(&mock);
    assert!(!is_intact(&mut site));
    assert_eq!(site.round(Some(1500)).unwrap(), ["1.seg"]);
    assert!(mock.state().objects.values().any(|body| *body == noise(2, 1000)));
}

#[test]
fn damage_that_was_found_before_a_restart_is_repaired_or_named() {
    let mock = MockS3::start();
    let mut site = Site::new(&mock);
    (1..3).for_each(|number| site.add(number));
    site.round(Some(1500)).unwrap();
    damage_segments(&mock);
    assert!(site.writer.scrub(0..990, 990.try_into().unwrap()).is_err());

    for _ in 0..2 {
        site.restart();
        assert_eq!(site.round(Some(1500)).unwrap(), ["1.seg"]);
        assert!(mock.state().objects.values().any(|body| *body == noise(2, 1000)));
    }
}
