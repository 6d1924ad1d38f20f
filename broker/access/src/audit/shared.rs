//! The audit log as threads share it. A reader holds the lock only to find its place, and so delays no writer.

use super::chain::{AuditAnchor, AuditHead, ChainVerifier, TRIM, trimmed_to};
use super::file::AuditFile;
use super::record::AuditRecord;
use super::search::{AuditPage, AuditSearch, PAGE_BYTES_MAX};
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The audit log of one broker.
#[derive(Debug)]
pub struct AuditLog {
    file: Mutex<AuditFile>,
}

impl AuditLog {
    /// Opens the log in `dir`, creating it if there is none.
    ///
    /// # Errors
    /// It cannot be made, read or repaired.
    pub fn open(dir: &Path) -> io::Result<Self> {
        Ok(Self { file: Mutex::new(AuditFile::open(dir)?) })
    }

    pub(crate) fn append(&self, record: AuditRecord) -> io::Result<AuditHead> {
        let mut file = self.lock();
        file.append(record)?;
        Ok(file.index.end.head)
    }

    /// Returns the current end of the chain.
    pub(crate) fn end(&self) -> AuditHead {
        self.lock().index.end.head
    }

    /// The last `count` lines, oldest first.
    ///
    /// # Errors
    /// It cannot be read.
    pub(crate) fn last(&self, count: usize) -> io::Result<String> {
        let page = self.search(&AuditSearch { limit: count, ..AuditSearch::default() })?;
        let lines = page.records.iter().rev().map(serde_json::to_string);
        Ok(lines.collect::<Result<Vec<_>, _>>()?.join("\n"))
    }

    /// Returns the newest entries that match.
    pub(crate) fn search(&self, search: &AuditSearch) -> io::Result<AuditPage> {
        let mut number = self.end().entries.min(search.number_max.unwrap_or(u64::MAX));
        let (mut page, mut bytes) = (AuditPage::default(), 0);

        while let Some(chunk) = self.chunk_up_to(number)? {
            for line in chunk.iter().rev() {
                match serde_json::from_slice::<AuditRecord>(line) {
                    Ok(mut record) => {
                        // Paging goes by position, so that a line that was cut out hides none after it.
                        page.damaged += u64::from(record.n != number);
                        record.n = number;

                        // Entries of earlier versions may contain passwords, which a search must not confirm.
                        record.hide_secrets();
                        if search.matches(&record) {
                            if page.records.len() == search.limit || PAGE_BYTES_MAX < bytes {
                                return Ok(AuditPage { rest: number, ..page });
                            }
                            bytes += line.len();
                            page.records.push(record);
                        }
                    }
                    Err(_) => page.damaged += 1,
                }
                number -= 1;
            }
        }
        Ok(AuditPage { removed: number, ..page })
    }

    /// If the file is over `bytes_max`, removes the oldest entries until a quarter of that is free.
    /// Returns how many those were.
    pub(crate) fn trim(&self, bytes_max: u64, now_ms: i64) -> io::Result<u64> {
        let mut file = self.lock();
        let Some(excess) = file.index.end.offset.checked_sub(bytes_max) else { return Ok(0) };
        let start = file.index.chunk_from(excess + bytes_max / 4);
        let count = start.head.entries - file.index.chunk_from(0).head.entries;

        // The entry comes first, or a crash in between would leave a log that looks tampered with.
        file.append(AuditRecord {
            at_ms: now_ms,
            who: "broker".to_owned(),
            what: TRIM.to_owned(),
            on: trimmed_to(start.head.entries),
            outcome: "done: the log has reached broker.audit_size".to_owned(),
            ..AuditRecord::default()
        })?;
        file.rewrite(start).map(|()| count)
    }

    /// Verifies the chain, and that it passes through the `agreed` point. Returns a sentence for each
    /// problem.
    ///
    /// # Errors
    /// It cannot be read.
    pub(crate) fn check(&self, agreed: Option<AuditAnchor<'_>>) -> io::Result<Vec<String>> {
        // The end is taken first, so that an entry written during the scan does not count as missing.
        let written = self.end();
        let mut lines = self.lock().read_from(0)?;
        let (mut chain, mut reached) = (ChainVerifier::default(), None);
        while let Some(line) = lines.next_line()? {
            chain.take(&line);
            if agreed.is_some_and(|anchor| anchor.entries == chain.end.entries) {
                reached = Some(chain.end.hash);
            }
        }

        let (end, removed) = (chain.end, chain.removed);
        let mut problems = chain.into_problems();
        if let Some(AuditAnchor { entries, hash }) = agreed {
            match reached {
                _ if 0 < removed && entries <= removed => problems.push(format!(
                    "it begins after entry {entries}, the last one recorded in the replicated state"
                )),
                Some(found) if found == hash => {}
                Some(_) => problems.push(format!(
                    "entry {entries} does not match the replicated state: the log was replaced"
                )),
                None => problems.push(format!(
                    "it ends at entry {}, but the replicated state records {entries}: the log was truncated",
                    end.entries
                )),
            }
        }

        // The head in memory also exposes a file that was swapped or cut after the last agreement.
        if written.log != end.log || end.entries < written.entries {
            problems.push("it is not the file that this broker wrote".to_owned());
        }
        Ok(problems)
    }

    /// Returns the lines from the start of a chunk to the entry `number`. One that is missing is empty.
    fn chunk_up_to(&self, number: u64) -> io::Result<Option<Vec<Vec<u8>>>> {
        let file = self.lock();
        let Some(start) = file.index.chunk_of(number) else { return Ok(None) };
        let mut lines = file.read_from(start.offset)?;
        drop(file);

        let read = |_| Ok(lines.next_line()?.unwrap_or_default());
        (start.head.entries..number).map(read).collect::<io::Result<_>>().map(Some)
    }

    fn lock(&self) -> MutexGuard<'_, AuditFile> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
