//! One store's copy: its index, and the reading and writing of its pages.
//!
//! ```text
//! index, a hash:        mark | deletions: the ids that were applied | <page>: PageHeader …
//! open page, a hash:    0 | 1 | …   one part for each write
//! sealed page, a hash:  lines | positions
//! ```
//!
//! A page is numbered by the millisecond at which it was opened. Sealing saves the labels that each part repeats,
//! and compresses better. Its `positions` tell what a page has without reading it.

use super::page::{self, PageHeader};
use super::session::CopySession;
use crate::redis::error::LogRedisError;
use crate::redis::transaction::{MARK_FIELD, MarkedTransaction};
use std::collections::{BTreeMap, BTreeSet};
use strobe_store::redis::client::RedisPipeline;
use strobe_wire::logs::{LogBatch, LogRun};

/// A copy's index, as it was after the last read or write.
#[derive(Debug)]
pub(super) struct CopyIndex {
    pub(super) store: u64,
    mark: String,
    pub(super) pages: BTreeMap<i64, PageHeader>,
    /// The ids of the deletions that no page needs any more.
    pub(super) deletions: BTreeSet<String>,
}

/// Lines to add to the open page.
#[derive(Debug)]
pub(super) struct PagePart<'a> {
    pub(super) page: i64,
    pub(super) number: usize,
    pub(super) batch: &'a LogBatch,
    pub(super) kept_from_ms: i64,
}

/// What could be read of a page.
#[derive(Debug)]
pub(super) struct PageContents {
    pub(super) runs: Vec<LogRun>,
    /// False if it is absent, or a part is damaged.
    pub(super) is_whole: bool,
}

impl CopyIndex {
    pub(super) fn load(session: &mut CopySession, store: u64) -> Result<Self, LogRedisError> {
        let mut pipeline = RedisPipeline::default();
        pipeline.cmd("HGETALL", &session.keys.copy_index(store));
        let fields: BTreeMap<String, String> =
            session.client.run(&pipeline)?.pop().unwrap_or_default();

        let pages = fields.iter().filter_map(|(name, header)| {
            Some((name.parse().ok()?, serde_json::from_str(header).ok()?))
        });
        let ids = fields.get(DELETIONS_FIELD).into_iter().flat_map(|ids| ids.split_whitespace());
        Ok(Self {
            store,
            mark: fields.get(MARK_FIELD).cloned().unwrap_or_default(),
            pages: pages.collect(),
            deletions: ids.map(str::to_owned).collect(),
        })
    }

    pub(super) fn bytes(&self) -> u64 {
        self.pages.values().map(|header| header.bytes).sum()
    }

    /// Fails unless Redis has the copy as it is known here.
    pub(super) fn check(&self, session: &mut CopySession) -> Result<(), LogRedisError> {
        let mut pipeline = RedisPipeline::default();
        pipeline.cmd("HMGET", &session.keys.copy_index(self.store)).arg(MARK_FIELD);
        let marks: Vec<Vec<Option<String>>> = session.client.run(&pipeline)?;
        let mark = marks.into_iter().flatten().flatten().next().unwrap_or_default();
        if mark == self.mark { Ok(()) } else { Err(LogRedisError::Changed) }
    }

    /// Writes a part, and returns how much the copy has grown.
    pub(super) fn append(
        &mut self,
        session: &mut CopySession,
        part: &PagePart<'_>,
        now_ms: i64,
    ) -> Result<u64, LogRedisError> {
        let key = session.keys.copy_page(self.store, part.page);
        let value = session.client.encrypt(&key, &page::pack(part.batch))?;
        let mut header = self.pages.get(&part.page).copied().unwrap_or_else(|| PageHeader {
            bytes: 0,
            first_ns: i64::MAX,
            last_ns: i64::MIN,
            kept_from_ms: i64::MIN,
            expires_ms: 0,
            is_encrypted: session.client.is_encrypting(),
        });
        for entry in part.batch.runs.iter().flat_map(|run| run.entries.iter()) {
            header.first_ns = header.first_ns.min(entry.time_ns);
            header.last_ns = header.last_ns.max(entry.time_ns);
        }
        let bytes = value.len() as u64 + FIELD_OVERHEAD_BYTES;
        header.bytes += bytes;
        header.kept_from_ms = header.kept_from_ms.max(part.kept_from_ms);
        header.expires_ms = header.kept_from_ms.saturating_add(session.retention_ms);

        let mut transaction = self.transaction(session);
        transaction.cmd("HSET", &key).arg(part.number).arg(value);
        if part.number == 0 {
            self.add_deletions(session, &mut transaction);
        }
        self.commit_page(session, transaction, part.page, header, now_ms)?;
        Ok(bytes)
    }

    /// Replaces a page by a sealed one with these lines, or removes it if there are none.
    pub(super) fn seal(
        &mut self,
        session: &mut CopySession,
        number: i64,
        batch: &LogBatch,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        let Some(&header) = self.pages.get(&number).filter(|_| !batch.runs.is_empty()) else {
            return self.remove(session, &[number]);
        };
        let key = session.keys.copy_page(self.store, number);
        let lines = session.client.encrypt(&key, &page::pack(batch))?;
        let positions = session.client.encrypt(&key, &page::pack(&page::outline(batch)))?;
        let bytes = (lines.len() + positions.len()) as u64 + 4 * FIELD_OVERHEAD_BYTES;
        let header = PageHeader { bytes, is_encrypted: session.client.is_encrypting(), ..header };

        let mut transaction = self.transaction(session);
        transaction.cmd("DEL", &key);
        transaction.cmd("HSET", &key).arg("lines").arg(lines).arg(POSITIONS_FIELD).arg(positions);
        self.commit_page(session, transaction, number, header, now_ms)
    }

    pub(super) fn remove(
        &mut self,
        session: &mut CopySession,
        numbers: &[i64],
    ) -> Result<(), LogRedisError> {
        for numbers in numbers.chunks(PAGES_PER_CALL) {
            let mut transaction = self.transaction(session);
            transaction.cmd("HDEL", &session.keys.copy_index(self.store)).arg(numbers);
            for &number in numbers {
                transaction.cmd("DEL", &session.keys.copy_page(self.store, number));
            }
            self.commit(session, transaction)?;
            numbers.iter().for_each(|number| _ = self.pages.remove(number));
        }
        Ok(())
    }

    pub(super) fn save_deletions(
        &mut self,
        session: &mut CopySession,
    ) -> Result<(), LogRedisError> {
        let mut transaction = self.transaction(session);
        transaction.cmd("HDEL", &session.keys.copy_index(self.store)).arg(DELETIONS_FIELD);
        self.add_deletions(session, &mut transaction);
        self.commit(session, transaction)
    }

    pub(super) fn read(
        &self,
        session: &mut CopySession,
        number: i64,
    ) -> Result<PageContents, LogRedisError> {
        let key = session.keys.copy_page(self.store, number);
        let mut pipeline = RedisPipeline::default();
        pipeline.cmd("HGETALL", &key);
        let mut fields: BTreeMap<String, Vec<u8>> =
            session.client.run(&pipeline)?.pop().unwrap_or_default();
        fields.remove(POSITIONS_FIELD);

        let mut contents = PageContents { runs: Vec::new(), is_whole: !fields.is_empty() };
        for value in fields.into_values() {
            match session.client.decrypt(&key, value)?.as_deref().and_then(page::unpack) {
                Some(batch) => contents.runs.extend(batch.runs),
                None => contents.is_whole = false,
            }
        }
        Ok(contents)
    }

    /// Calls `visit` with each page's number and contents, of which only the positions count.
    pub(super) fn read_positions(
        &self,
        session: &mut CopySession,
        visit: &mut dyn FnMut(i64, &PageContents),
    ) -> Result<(), LogRedisError> {
        let all: Vec<i64> = self.pages.keys().copied().collect();
        for numbers in all.chunks(PAGES_PER_CALL) {
            let mut pipeline = RedisPipeline::default();
            for &number in numbers {
                let key = session.keys.copy_page(self.store, number);
                pipeline.cmd("HMGET", &key).arg(POSITIONS_FIELD);
            }

            let replies: Vec<Vec<Option<Vec<u8>>>> = session.client.run(&pipeline)?;
            for (&number, mut reply) in numbers.iter().zip(replies) {
                let key = session.keys.copy_page(self.store, number);
                let value = reply.pop().flatten().map(|value| session.client.decrypt(&key, value));
                let contents = match value.transpose()?.flatten().as_deref().and_then(page::unpack)
                {
                    Some(LogBatch { runs }) => PageContents { runs, is_whole: true },
                    None => self.read(session, number)?,
                };
                visit(number, &contents);
            }
        }
        Ok(())
    }

    fn transaction(&self, session: &CopySession) -> MarkedTransaction {
        MarkedTransaction::new(session.keys.copy_index(self.store))
    }

    fn add_deletions(&self, session: &CopySession, transaction: &mut MarkedTransaction) {
        let ids: Vec<&str> = self.deletions.iter().map(String::as_str).collect();
        let key = session.keys.copy_index(self.store);
        transaction.cmd("HSET", &key).arg(DELETIONS_FIELD).arg(ids.join(" "));
    }

    fn commit_page(
        &mut self,
        session: &mut CopySession,
        mut transaction: MarkedTransaction,
        number: i64,
        header: PageHeader,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        let now_ms = session.store.expiry_limit().clamp_ms(now_ms);

        // The margin lets the owner remove a page before it could be taken for a lost one.
        let ttl_s = header.expires_ms.saturating_sub(now_ms).max(0) / 1000 + EXPIRY_MARGIN_S;
        transaction.cmd("EXPIRE", &session.keys.copy_page(self.store, number)).arg(ttl_s);
        let json = serde_json::to_string(&header).expect("numbers are valid JSON");
        transaction.cmd("HSET", &session.keys.copy_index(self.store)).arg(number).arg(json);

        self.commit(session, transaction)?;
        self.pages.insert(number, header);
        Ok(())
    }

    fn commit(
        &mut self,
        session: &mut CopySession,
        transaction: MarkedTransaction,
    ) -> Result<(), LogRedisError> {
        let ttl_s = session.listing_ttl_s();
        if !transaction.run(&mut session.client, Some(&self.mark), ttl_s)? {
            return Err(LogRedisError::Changed);
        }
        self.mark = transaction.mark;
        Ok(())
    }
}

const DELETIONS_FIELD: &str = "deletions";
const POSITIONS_FIELD: &str = "positions";
/// What Redis needs for a field of a hash besides its value.
const FIELD_OVERHEAD_BYTES: u64 = 100;
const PAGES_PER_CALL: usize = 128;
const EXPIRY_MARGIN_S: i64 = 600;
