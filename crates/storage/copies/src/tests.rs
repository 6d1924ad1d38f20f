//! A small store of numbers, with a real journal, is mirrored over a link that fails.

use crate::*;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use strobe_journal::Journal;
use strobe_test_support::TestDir;

struct Pair {
    dir: TestDir,
    root: PathBuf,
    journal: Option<Journal>,
    runs: RunHistory,
    follower: WalMirror,
    copy: Arc<HeldCopy>,
    /// The link loses the reply to the last of these calls, and all later requests.
    calls_left: Arc<Mutex<usize>>,
    next: u64,
    unsealed: Vec<u8>,
    written: Vec<(u64, WalPosition)>,
}

impl Pair {
    fn new(name: &str) -> Self {
        let dir = TestDir::in_memory(name);
        let root = dir.join("origin");
        let mut pair = Self {
            runs: RunHistory::begin(&root, 0, &StartReport::default()).unwrap(),
            copy: Arc::new(HeldCopy::new(dir.join("copy"))),
            follower: WalMirror::new(StoreKind::Samples),
            calls_left: Arc::default(),
            journal: None,
            next: 0,
            unsealed: Vec::new(),
            written: Vec::new(),
            root,
            dir,
        };
        pair.restart();
        pair
    }

    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    fn restart(&mut self) {
        self.journal = None;
        fs::create_dir_all(self.root.join("store/segments")).unwrap();
        let found = Journal::recover(
            &self.root.join("store/wal"),
            strobe_journal::ScanBounds::WIDE,
            &mut |_, _| (),
        )
        .unwrap();
        self.journal = Some(found.journal);
        let damaged = found.damage.iter().map(|_| StoreKind::Samples).collect();
        let run = self.number();
        self.runs = RunHistory::begin(
            &self.root,
            run,
            &StartReport { starts: self.ends(), damaged, has_lost_files: false },
        )
        .unwrap();
        self.follower = WalMirror::new(StoreKind::Samples);
    }

    fn ends(&self) -> WalEnds {
        WalEnds([self.journal.as_ref().unwrap().synced().into(), WalPosition::default()])
    }

    fn write(&mut self) {
        let number = self.number();
        let journal = self.journal.as_mut().unwrap();
        journal.append(&[&number.to_le_bytes()]).unwrap();
        journal.commit().unwrap();
        self.unsealed.extend(number.to_le_bytes());
        self.written.push((number, journal.synced().into()));
    }

    fn seal(&mut self) -> PathBuf {
        self.write();
        let path = self.root.join(format!("store/segments/{}.seg", self.next));
        fs::write(&path, std::mem::take(&mut self.unsealed)).unwrap();
        let journal = self.journal.as_mut().unwrap();
        (0..=journal.rotate().unwrap()).for_each(|number| journal.remove(number).unwrap());
        path
    }

    fn compact(&mut self) {
        let old = segments(&self.root);
        let merged: Vec<u8> = old.iter().flat_map(|path| fs::read(path).unwrap()).collect();
        let number = self.number();
        fs::write(self.root.join(format!("store/segments/{number}.seg")), merged).unwrap();
        old.iter().for_each(|path| fs::remove_file(path).unwrap());
    }

    fn inspect(&mut self) -> MirrorSession {
        *self.calls_left.lock().unwrap() = usize::MAX;
        let (copy, left, id) = (self.copy.clone(), self.calls_left.clone(), self.number());
        let transport = move |body: Vec<u8>| {
            let mut left = left.lock().unwrap();
            *left = left.checked_sub(1).ok_or("cut")?;
            let reply =
                copy.answer(CopyRequest::decode(&body).unwrap()).map_err(|why| why.to_string());
            if *left == 0 { Err("cut".to_owned()) } else { reply }
        };
        MirrorSession::begin(&self.root, 1, id, transport).unwrap()
    }

    fn connect(&mut self) -> MirrorSession {
        let session = self.inspect();
        assert!(!session.is_ahead_of(&self.runs, self.ends()));
        session.claim(&mut self.runs).unwrap();
        session
    }

    fn with_history<T>(
        &self,
        session: &MirrorSession,
        paths: &[PathBuf],
        work: impl FnOnce(HistoryMirror<'_>) -> T,
    ) -> T {
        let source = MirrorSource {
            files: &|| Ok(paths.to_vec()),
            wal_ends: &|| self.ends(),
            pace: &|_| (),
            report_missing: &|_| (),
        };
        work(HistoryMirror::new(session, source))
    }

    fn mirror(&mut self) {
        let session = self.connect();
        self.with_history(
            &session,
            &segments(&self.root),
            |mut history| while !history.round().unwrap() {},
        );
        self.follow(&session).unwrap();
    }

    fn follow(&mut self, session: &MirrorSession) -> Result<(), CopyError> {
        self.follower.send(session, self.ends()[StoreKind::Samples])
    }

    fn scrub(&mut self) -> ScrubOutcome {
        let session = self.connect();
        self.with_history(&session, &[], |history| {
            history.scrub_next(&mut String::new()).unwrap().unwrap()
        })
    }

    /// Returns what would survive the loss of the origin, and checks that nothing is there twice.
    fn survivors(&mut self) -> BTreeSet<u64> {
        let name = format!("clone-{}", self.number());
        let clone = self.dir.join(name);
        self.copy.link_to(&clone).unwrap();
        let mut bytes: Vec<u8> =
            segments(&clone).iter().flat_map(|path| fs::read(path).unwrap()).collect();
        assert_eq!(
            Journal::recover(
                &clone.join("store/wal"),
                strobe_journal::ScanBounds::WIDE,
                &mut |_, record| bytes.extend(record)
            )
            .unwrap()
            .damage,
            []
        );
        let numbers: BTreeSet<_> =
            bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        assert_eq!(numbers.len() * 8, bytes.len());
        numbers
    }

    fn only_file(&self, folder: &str) -> PathBuf {
        fs::read_dir(self.copy.dir().join(folder)).unwrap().next().unwrap().unwrap().path()
    }
}

fn segments(root: &Path) -> Vec<PathBuf> {
    fs::read_dir(root.join("store/segments"))
        .into_iter()
        .flatten()
        .map(|it| it.unwrap().path())
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, rng_seed: proptest::test_runner::RngSeed::Fixed(49), ..ProptestConfig::default() })]

    #[test]
    fn a_copy_has_each_confirmed_record_once(steps in prop::collection::vec((0..9, 0..7_usize), 25)) {
        let mut pair = Pair::new("copies-model");
        let mut confirmed = None;
        for (step, calls) in steps {
            match step {
                0 | 1 => pair.write(),
                2 => drop(pair.seal()),
                3 => pair.compact(),
                4 => pair.restart(),
                _ => {
                    let session = pair.connect();
                    *pair.calls_left.lock().unwrap() = calls;
                    let outcome = match step {
                        5 | 6 => pair.follow(&session),
                        _ => pair.with_history(&session, &segments(&pair.root), |mut history| history.round().map(drop)),
                    };
                    prop_assert!(outcome.err().is_none_or(|why| why.to_string() == "cut"));

                    confirmed = confirmed.max(pair.follower.confirmed());
                    let survivors = pair.survivors();
                    prop_assert!(pair.written.iter().all(|(number, at)| Some(*at) > confirmed || survivors.contains(number)));
                }
            }
        }
        pair.mirror();
        prop_assert_eq!(pair.survivors().len(), pair.written.len());
        prop_assert_eq!(pair.follower.confirmed(), Some(pair.ends()[StoreKind::Samples]));
    }

    #[test]
    fn no_name_leaves_its_directory(
        plain in "[a-z]{1,3}(/[a-z]{1,3}){0,2}[.]seg",
        others in prop::collection::vec("[a./+@]{0,6}", 100),
    ) {
        let plain = manifest::FileName::try_from(plain).expect("an ordinary name is accepted");
        for name in others.into_iter().flat_map(manifest::FileName::try_from).chain([plain]) {
            prop_assert!(Path::new(name.as_str()).components().all(|it| matches!(it, std::path::Component::Normal(_))));
            let version = manifest::FileVersion { name, inode: 1, time_ns: 2 };
            let object = manifest::StoredObject { version, bytes: 3, checksum: 4 };
            let path = object.path(Path::new(""));
            prop_assert_eq!(manifest::StoredObject::parse(path.file_name().unwrap().to_str().unwrap()), Some(object));
        }
    }
}

#[test]
fn a_new_holder_confirms_records_before_it_has_the_history() {
    let mut pair = Pair::new("copies-switch");
    pair.seal();
    pair.mirror();
    pair.copy = Arc::new(HeldCopy::new(pair.dir.join("second")));
    pair.write();

    let session = pair.connect();
    pair.follow(&session).unwrap();
    assert_eq!(pair.follower.confirmed(), Some(pair.written[1].1));
    assert_eq!(pair.survivors(), [pair.written[1].0].into());
}

#[test]
fn an_emptied_or_outdated_disk_is_recognised_however_often_it_has_run_since() {
    for fault in ["emptied", "outdated", "outdated before a seal", "damaged", "torn"] {
        let mut pair = Pair::new("copies-outdated");
        pair.write();
        let wal = pair.root.join("store/wal/0000000000000001.log");
        let snapshot = fs::read(&wal).unwrap();
        pair.write();
        let whole = fs::read(&wal).unwrap();
        if fault == "outdated before a seal" {
            pair.seal();
        }
        pair.mirror();

        drop(fs::remove_file(wal.with_file_name("0000000000000002.log")));
        let done = match fault {
            "emptied" => fs::remove_dir_all(&pair.root),
            "damaged" => fs::write(wal, [&whole[..14], b"?", &whole[15..]].concat()),
            "torn" => fs::write(wal, [&whole[..], &[0; 50]].concat()),
            _ => fs::write(wal, snapshot),
        };
        done.unwrap();
        for _ in 0..3 {
            pair.restart();
            assert_eq!(
                pair.inspect().is_ahead_of(&pair.runs, pair.ends()),
                fault != "torn",
                "{fault}"
            );
            pair.seal();
        }
    }
}

#[test]
fn a_disk_that_is_emptied_while_running_leaves_the_copy_alone() {
    let mut pair = Pair::new("copies-emptied");
    pair.seal();
    pair.mirror();
    fs::remove_dir_all(&pair.root).unwrap();

    let session = pair.connect();
    pair.with_history(&session, &[], |mut history| history.round()).unwrap_err();
    assert_eq!(pair.survivors().len(), 1);
}

#[test]
fn a_damaged_file_is_repaired_from_the_other_side() {
    let mut pair = Pair::new("copies-scrub");
    pair.unsealed = vec![7; 2 << 20];
    let original = pair.seal();
    let intact = fs::read(&original).unwrap();
    pair.mirror();
    assert_eq!(pair.scrub(), ScrubOutcome::Intact);

    // As on a failing disk, the time of modification stays.
    let damage = |path: &Path, bytes: usize| {
        let time = path.metadata().unwrap().modified().unwrap();
        fs::write(path, vec![7; bytes]).unwrap();
        fs::File::open(path).unwrap().set_modified(time).unwrap();
    };
    let both = [original, pair.only_file("files")];
    for path in &both {
        for bytes in [0, intact.len(), intact.len() + 1] {
            damage(path, bytes);
            assert_eq!(pair.scrub(), ScrubOutcome::Repaired);
            assert!(fs::read(path).unwrap() == intact);
        }
    }
    both.iter().for_each(|path| damage(path, intact.len()));
    assert_eq!(pair.scrub(), ScrubOutcome::Damaged);
}

#[test]
fn a_segment_that_the_store_still_needs_is_restored() {
    let mut pair = Pair::new("copies-restore");
    let needed = [pair.seal()];
    pair.mirror();
    fs::remove_file(&needed[0]).unwrap();

    let session = pair.connect();
    pair.with_history(&session, &needed, |mut history| while !history.round().unwrap() {});
    assert_eq!(fs::read(&needed[0]).unwrap(), pair.written[0].0.to_le_bytes());
    assert_eq!(pair.survivors().len(), 1);
}

#[test]
fn a_new_session_repairs_the_wal_and_ends_the_old_one() {
    let mut pair = Pair::new("copies-session");
    (0..130).for_each(|_| drop(pair.seal()));
    pair.write();
    pair.mirror();
    let old = pair.connect();
    fs::write(pair.only_file("store/wal"), b"SJL1 and some noise.").unwrap();
    fs::write(pair.copy.dir().join("manifest"), b"noise").unwrap();
    assert!(pair.inspect().was_whole());
    fs::remove_file(pair.only_file("files")).unwrap();
    assert!(!pair.inspect().was_whole());

    pair.mirror();
    assert_eq!(pair.survivors().len(), 131);
    old.heartbeat(None).unwrap_err();
}
