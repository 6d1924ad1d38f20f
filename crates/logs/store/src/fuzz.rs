//! The entry point of the fuzz target for the store's files.
//!
//! Random bytes never get past a checksum. So the input is a list of changes to a small store's files, which are made
//! below their checksums and their compression.

use crate::chunk::ALL_TIME;
use crate::config::{LogStoreConfig, RetentionRule, StoreSizes};
use crate::deletion::LogDeletion;
use crate::directory::{DELETIONS_FILE, MANIFEST_FILE, SEGMENT_EXTENSION, StoreDirectory};
use crate::filter::{LineCondition, LineFilter, LineTest};
use crate::open::{OpenedLogStore, open_with_sizes};
use crate::scan::request::{ScanOrder, ScanRequest};
use std::error::Error;
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;
use strobe_journal::Journal;
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::{EntryBuffer, LogEntry, LogLabel};

/// Makes a store in `dir`, changes it as `data` says, and then checks, reads and compacts it. `dir` is removed again.
///
/// The first byte chooses the file. Each 3 bytes after it overwrite, insert or remove one byte, or cut the file.
///
/// # Panics
/// Using the store panics, or `dir` cannot be written.
pub fn fuzz_files(dir: &Path, data: &[u8]) {
    let Some((&file, changes)) = data.split_first() else { return };
    write_store(dir).expect("the directory is writable");
    change_file(&StoreDirectory::new(dir), file, changes).expect("the new store is intact");

    // Any result will do, but not a panic or an endless loop.
    let _ = crate::check::check(dir);
    let _ = use_store(dir);
    fs::remove_dir_all(dir).expect("the directory is ours");
}

fn write_store(dir: &Path) -> Result<(), Box<dyn Error>> {
    let OpenedLogStore { store, mut writer, mut maintenance } = open(dir)?;
    for time_ns in 0..4 {
        let mut entries = EntryBuffer::default();
        (0..4).for_each(|late| entries.push(&LogEntry::new(time_ns - late, b"a line")));
        let service = if time_ns % 2 == 0 { "a" } else { "b" };
        writer.append_pushed(&[LogLabel::new("service_name", service)], &entries, &[])?;
        writer.commit()?;
        if time_ns == 2 {
            writer.seal_now()?;
            maintenance.work(0)?;
        }
    }

    let any_of = vec![LineTest::Regex("l.ne".to_owned()), LineTest::Contains(b"x".to_vec())];
    Ok(store.delete(LogDeletion {
        id: "1".to_owned(),
        query: String::new(),
        matchers: matchers(),
        conditions: vec![LineCondition { any_of, is_negated: false }],
        time_ns: 0..1,
        created_ns: 0,
    })?)
}

fn change_file(dir: &StoreDirectory, file: u8, changes: &[u8]) -> Result<(), Box<dyn Error>> {
    if let Some(name) = [MANIFEST_FILE, DELETIONS_FILE].get(usize::from(file % 5)) {
        let bytes = dir.load(name)?.ok_or("a file is missing")?.bytes;
        return Ok(dir.save(name, &changed(bytes, changes))?);
    }

    if file % 5 == 2 {
        let mut journal =
            Journal::recover(&dir.wal(), strobe_journal::ScanBounds::WIDE, &mut |_, _| ())?.journal;
        let last = dir.wal_numbers()?.pop().ok_or("the WAL is missing")?;
        return Ok(journal.rewrite(last, &mut |record, copy| {
            record.inspect(|record| copy.put(&[&changed(record.to_vec(), changes)]));
        })?);
    }

    let path = dir.segment_file(1, SEGMENT_EXTENSION);
    let mut bytes = fs::read(&path)?;
    let length = bytes.split_off(bytes.len() - 4);
    let length = u32::from_le_bytes(length.as_slice().try_into()?) as usize;
    let index = dir.cipher.unpack(&[], &mut bytes.split_off(bytes.len() - length))?.bytes;
    let packed = dir.cipher.pack(&[], &changed(index, changes))?;
    fs::write(path, [&bytes, &packed, &u32::try_from(packed.len())?.to_le_bytes()[..]].concat())?;

    // Without a manifest, the index's summary is used too.
    if file % 5 == 4 {
        fs::remove_file(dir.root.join(MANIFEST_FILE))?;
    }
    Ok(())
}

/// Leaves at least one byte.
fn changed(mut bytes: Vec<u8>, changes: &[u8]) -> Vec<u8> {
    for &[kind, place, value] in changes.as_chunks().0 {
        let place = (usize::from(kind / 16) << 8 | usize::from(place)) % bytes.len();
        match kind % 16 {
            0 => bytes.truncate(place + 1),
            1 if place > 0 => drop(bytes.drain(place..=place)),
            2 => bytes.insert(place, value),
            // This makes a variable-length integer large.
            3..6 => drop(bytes.splice(place..place, vec![0xff; usize::from(value % 10)])),
            _ => bytes[place] = value,
        }
    }
    bytes
}

fn use_store(dir: &Path) -> Result<(), Box<dyn Error>> {
    let OpenedLogStore { store, mut writer, mut maintenance } = open(dir)?;
    let snapshot = store.snapshot();
    let filter = LineFilter::default();
    for order in [ScanOrder::Forward, ScanOrder::Backward] {
        let request = ScanRequest { order, ..ScanRequest::all(&filter) };
        snapshot.scan(&request, &mut |_| ControlFlow::Continue(()))?;
    }
    snapshot.streams(&[], 0..2)?;
    snapshot.coverage(&[], ALL_TIME)?;
    snapshot.export(&mut |_| ControlFlow::Continue(()))?;
    let _ = store.stats();

    let mut entries = EntryBuffer::default();
    entries.push(&LogEntry::new(0, b"another line"));
    writer.append_pushed(&[LogLabel::new("service_name", "a")], &entries, &[])?;
    writer.commit()?;
    writer.seal_now()?;
    maintenance.compact_all(0)?;
    Ok(maintenance.compact_all(i64::MAX)?)
}

fn open(dir: &Path) -> Result<OpenedLogStore, Box<dyn Error>> {
    let config = LogStoreConfig {
        retention_ms: 1000,
        bytes_max: 0,
        free_bytes_min: 0,
        retention_rules: vec![RetentionRule { matchers: matchers(), retention_ms: 0 }],
        streams_max: 10,
    };
    let sizes = StoreSizes { plain_block_bytes: 120, merge_bytes: 500, ..StoreSizes::DEFAULT };
    Ok(open_with_sizes(dir, config, 0, sizes)?)
}

fn matchers() -> Vec<LabelMatcher> {
    let name = "service_name".to_owned();
    vec![LabelMatcher { name, op: MatchOp::Regex, value: "a|c".to_owned() }]
}
