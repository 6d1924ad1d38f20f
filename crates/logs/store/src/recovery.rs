//! Brings a directory back to a consistent state after any stop: reads the manifest, removes what it does not need,
//! and replays the WAL. That needs no free space.

use crate::chunk::TimeBounds;
use crate::config::StoreSizes;
use crate::deletion::DeletionList;
use crate::directory::{
    DELETIONS_FILE, GONE_EXTENSION, MANIFEST_FILE, SEGMENT_EXTENSION, StoreDirectory,
    remove_if_present, sync_dir,
};
use crate::error::{LogStoreError, io_error};
use crate::head::Head;
use crate::maintenance::catalog::PendingRepairs;
use crate::manifest::{DataLoss, Manifest, WalCheckpoint};
use crate::segment::index::SegmentSummary;
use crate::segment::reader::SegmentFile;
use crate::state::FrozenHead;
use crate::write::Coverage;
use crate::write::extents::WalExtents;
use crate::write::intake::Intake;
use crate::write::wal::{ValidBytes, Wal, WalRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::sync::Arc;
use strobe_journal::{
    Journal, JournalDamage, JournalError, JournalPosition, RecoveredJournal, VisitFlow,
};
use strobe_wire::at_rest::is_encrypted;

/// What a directory held.
#[derive(Debug)]
pub(crate) struct RecoveredStore {
    pub(crate) manifest: Manifest,
    pub(crate) deletions: DeletionList,
    pub(crate) wal: Wal,
    pub(crate) intake: Intake,
    /// The contents of the WAL, if it has any files.
    pub(crate) replayed: Option<FrozenHead>,
    pub(crate) repairs: PendingRepairs,
}

/// What replay has found so far.
#[derive(Debug, Default)]
struct WalReplay {
    intake: Intake,
    head: Head,
    valid_bytes: BTreeMap<u64, ValidBytes>,
    plain_files: BTreeSet<u64>,
    /// The first error of each file.
    errors: BTreeMap<u64, LogStoreError>,
}

pub(crate) fn recover(
    dir: &StoreDirectory,
    now_ns: i64,
    sizes: &StoreSizes,
) -> Result<RecoveredStore, LogStoreError> {
    let has_version = dir.check_version()?;
    if !has_version && !dir.has_data()? {
        return Ok(RecoveredStore::empty(dir));
    }
    dir.create_folders()?;
    let RecoveredJournal { mut journal, damage } =
        Journal::recover(&dir.wal(), strobe_journal::ScanBounds::WIDE, &mut |_, _| ())?;
    if !has_version {
        dir.write_version()?;
    }

    let mut repairs = PendingRepairs::default();
    let mut manifest = load_manifest(dir, now_ns, &mut repairs)?;
    let mut deletions = load_deletions(dir, now_ns, &mut manifest, &mut repairs)?;
    remove_leftovers(dir, &mut manifest, &mut repairs)?;

    let sealed_through = manifest.checkpoint.wal_through;
    let extents = WalExtents::load(dir, sealed_through);
    let present = journal.closed().iter().map(|&(number, _)| number);
    let unsealed: BTreeSet<u64> =
        present.chain(extents.numbers()).filter(|&number| number > sealed_through).collect();
    let last = unsealed.last().copied();
    journal.skip_numbers_through(last.unwrap_or(sealed_through));

    let mut replay = WalReplay::run(dir, &journal, &manifest.checkpoint, sizes)?;
    let losses = replay.losses(dir, &unsealed, &damage, &extents, now_ns)?;
    for &number in replay.valid_bytes.keys() {
        make_durable(dir, &mut journal, number, &losses)?;
    }
    for DataLoss { times, warning } in losses {
        add_loss(&mut manifest, times, warning);
    }
    let WalReplay { intake, head, plain_files, .. } = replay;
    if dir.cipher.has_keys() {
        repairs.plain_files += plain_files.len() as u64;
    }

    // The list may have been lost, and no number that an epoch refers to may be given again.
    let epochs = manifest.segments.iter().map(|summary| summary.epoch);
    let epochs = epochs.chain(head.chunks().map(|chunk| chunk.epoch));
    deletions.last_number = epochs.fold(deletions.last_number, u64::max);

    repairs.wal_through = last.unwrap_or_default();
    let replayed = last.map(|wal_through| {
        let checkpoint = WalCheckpoint { wal_through, coverage: intake.coverage.encode() };
        FrozenHead { head, checkpoint: Arc::new(checkpoint), adoption: None }
    });

    let mut wal = Wal::new(dir.clone(), Some(journal));
    wal.extents = extents;
    wal.remove_through(sealed_through)?;
    Ok(RecoveredStore { manifest, deletions, wal, intake, replayed, repairs })
}

impl RecoveredStore {
    fn empty(dir: &StoreDirectory) -> Self {
        Self {
            manifest: Manifest::default(),
            deletions: DeletionList::default(),
            wal: Wal::new(dir.clone(), None),
            intake: Intake::default(),
            replayed: None,
            repairs: PendingRepairs::default(),
        }
    }
}

impl WalReplay {
    fn run(
        dir: &StoreDirectory,
        journal: &Journal,
        checkpoint: &WalCheckpoint,
        sizes: &StoreSizes,
    ) -> Result<Self, LogStoreError> {
        let mut replay = Self::default();
        replay.intake.coverage = Coverage::decode(&checkpoint.coverage).unwrap_or_default();
        replay.intake.streams_max = usize::MAX;

        let mut decryptor = dir.cipher.decryptor();
        let from = JournalPosition { file: checkpoint.wal_through.saturating_add(1), offset: 0 };
        journal.read(from, &mut |position, stored| {
            replay.valid_bytes.entry(position.file).or_default().add(stored);
            if !is_encrypted(stored) {
                replay.plain_files.insert(position.file);
            }
            let added = WalRecord::decode(stored, &mut decryptor)
                .map_err(|why| io_error("read", &dir.wal_file(position.file))(why))
                .and_then(|record| replay.add(&record, sizes));
            if let Err(error) = added {
                replay.errors.entry(position.file).or_insert(error);
            }
            VisitFlow::More
        })?;
        Ok(replay)
    }

    fn add(&mut self, record: &WalRecord, sizes: &StoreSizes) -> Result<(), LogStoreError> {
        self.intake.now_ns = record.arrival_ns;
        self.intake.add_replayed(&record.run, &record.push_keys)?;
        for mut chunk in self.intake.accept() {
            chunk.epoch = record.epoch;
            chunk.arrival_ns = record.arrival_ns;
            self.head.push(Arc::new(chunk), sizes.page_chunks);
        }
        Ok(())
    }

    /// Describes the places where committed records may be missing. A missing key is no damage, but an error.
    fn losses(
        &mut self,
        dir: &StoreDirectory,
        numbers: &BTreeSet<u64>,
        damage: &[JournalDamage],
        extents: &WalExtents,
        now_ns: i64,
    ) -> Result<Vec<DataLoss>, LogStoreError> {
        let mut losses = Vec::new();
        for &number in numbers {
            let valid = self.valid_bytes.get(&number).copied().unwrap_or_default();
            match self
                .errors
                .remove(&number)
                .or_else(|| valid.check(dir, number, damage, extents).err())
            {
                Some(error @ LogStoreError::Io { .. }) => return Err(error),
                Some(error) => {
                    // The surviving entries say nothing of the lost ones' times, and the extents may be behind.
                    let times = extents.times(number).unwrap_or_else(|| TimeBounds::at(i64::MIN));
                    let warning = format!("log lines may be missing from this result: {error}");
                    losses.push(DataLoss { times: times.union(TimeBounds::at(now_ns)), warning });
                }
                None => {
                    for JournalDamage { path, offset, why } in
                        damage.iter().filter(|it| it.path == dir.wal_file(number))
                    {
                        log::warn!(
                            "{}: skipped an unfinished commit at byte {offset}: {why}",
                            path.display()
                        );
                    }
                }
            }
        }
        Ok(losses)
    }
}

/// A WAL file may have records whose sync failed or never began, and from now on they count as stored.
///
/// After a failed sync the kernel treats the pages as clean, so only a copy is sure to reach the disk. But a copy needs
/// space, and would lose the evidence of damage before the manifest has it.
fn make_durable(
    dir: &StoreDirectory,
    journal: &mut Journal,
    number: u64,
    losses: &[DataLoss],
) -> Result<(), LogStoreError> {
    if losses.is_empty() {
        let copied = journal.rewrite(number, &mut |record, copy| {
            record.inspect(|record| copy.put(&[record]));
        });
        if !matches!(copied, Err(JournalError::Full { .. })) {
            return Ok(copied?);
        }
    }
    let path = dir.wal_file(number);
    File::open(&path).and_then(|file| file.sync_data()).map_err(io_error("sync", &path))
}

fn load_manifest(
    dir: &StoreDirectory,
    now_ns: i64,
    repairs: &mut PendingRepairs,
) -> Result<Manifest, LogStoreError> {
    match Manifest::load(dir) {
        Ok(manifest) => {
            let awaits_encryption = manifest.is_plain && dir.cipher.has_keys();
            repairs.is_manifest_stale |= awaits_encryption;
            repairs.plain_files += u64::from(awaits_encryption);
            Ok(manifest)
        }
        Err(error @ LogStoreError::Damaged { .. }) => {
            log::error!("{error}; rebuilding it from the segments");
            repairs.is_manifest_stale = true;
            rebuild_manifest(dir, now_ns)
        }
        Err(error) => Err(error),
    }
}

/// Lists the segments by their own indexes. The coverage lacks what retention and deletions have removed.
fn rebuild_manifest(dir: &StoreDirectory, now_ns: i64) -> Result<Manifest, LogStoreError> {
    let mut manifest = Manifest::default();
    let mut coverage = Coverage::default();
    let mut replaced = BTreeSet::new();
    for number in dir.segment_numbers(SEGMENT_EXTENSION)?.into_iter().rev() {
        let file = SegmentFile::new(dir, number);
        let summary = match file.read_index() {
            Ok(index) => {
                replaced.extend(index.replaced.iter().copied());
                // Scans warn about chunks that cannot be listed.
                _ = index.visit_chunks(|chunk| {
                    let source = chunk.origin.source;
                    let mut positions = coverage.positions(source).cloned().unwrap_or_default();
                    positions.insert(chunk.positions.clone());
                    coverage.set_positions(source, positions, now_ns);
                });
                index.summary
            }
            // Nothing is known of it, so every scan of the past warns until retention removes it.
            Err(LogStoreError::Damaged { .. }) => SegmentSummary {
                times: TimeBounds { min_ns: i64::MIN, max_ns: now_ns },
                file_bytes: fs::metadata(&file.path).map_or(0, |metadata| metadata.len()),
                ..SegmentSummary::new(number, now_ns)
            },
            Err(error) => return Err(error),
        };
        manifest.segments.push(summary);
    }

    manifest.segments.retain(|summary| !replaced.contains(&summary.number));
    manifest.segments.reverse();
    manifest.checkpoint = Arc::new(WalCheckpoint { wal_through: 0, coverage: coverage.encode() });
    Ok(manifest)
}

fn load_deletions(
    dir: &StoreDirectory,
    now_ns: i64,
    manifest: &mut Manifest,
    repairs: &mut PendingRepairs,
) -> Result<DeletionList, LogStoreError> {
    match DeletionList::load(dir) {
        Ok(stored) => {
            repairs.are_deletions_stale = stored.is_plain && dir.cipher.has_keys();
            repairs.plain_files += u64::from(repairs.are_deletions_stale);
            Ok(stored.list)
        }
        Err(error @ LogStoreError::Damaged { .. }) => {
            let warning = format!("deleted log lines may be in this result: {error}");
            add_loss(manifest, TimeBounds { min_ns: i64::MIN, max_ns: now_ns }, warning);
            repairs.is_manifest_stale = true;
            repairs.are_deletions_stale = true;
            Ok(DeletionList::default())
        }
        Err(error) => Err(error),
    }
}

/// Removes the files that the manifest does not list, and the entries of segments that are marked as gone.
fn remove_leftovers(
    dir: &StoreDirectory,
    manifest: &mut Manifest,
    repairs: &mut PendingRepairs,
) -> Result<(), LogStoreError> {
    // A killed process may have renamed the manifest without syncing, and the previous one needs these files.
    sync_dir(&dir.root)?;

    let files = dir.segment_numbers(SEGMENT_EXTENSION)?;
    repairs.markers = dir.segment_numbers(GONE_EXTENSION)?;
    repairs.is_manifest_stale |= !repairs.markers.is_empty();
    manifest.segments.retain(|summary| !repairs.markers.contains(&summary.number));

    let listed: BTreeSet<_> = manifest.segments.iter().map(|summary| summary.number).collect();
    let used = listed.iter().chain(&files).chain(&repairs.markers);
    repairs.last_number = used.max().copied().unwrap_or_default();
    for number in files.into_iter().filter(|number| !listed.contains(number)) {
        remove_if_present(&dir.segment_file(number, SEGMENT_EXTENSION))?;
    }
    for name in [MANIFEST_FILE, DELETIONS_FILE] {
        remove_if_present(&dir.root.join(name).with_extension("new"))?;
    }
    sync_dir(&dir.segments())
}

fn add_loss(manifest: &mut Manifest, times: TimeBounds, warning: String) {
    log::error!("{warning}");
    DataLoss { times, warning }.add_to(&mut manifest.losses);
}
