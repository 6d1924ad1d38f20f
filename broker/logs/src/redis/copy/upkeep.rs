//! Looks after one copy: retention, deletions, encryption, and the recovery of what the local store lacks.
//!
//! A step handles at most one page, so that its thread can do its other work in between.

use super::index::CopyIndex;
use super::page::{self, PageHeader};
use super::session::CopySession;
use crate::ingest::queue::{LogPayload, LogReply};
use crate::redis::counts::LogRedisFigure;
use crate::redis::eraser::LineEraser;
use crate::redis::error::LogRedisError;
use crate::redis::positions::SourcePositions;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use strobe_wire::logs::{LogBatch, LogRun};

/// A copy for which this broker is responsible.
#[derive(Debug)]
pub(super) struct TendedCopy {
    pub(super) index: CopyIndex,
    /// The pages with lines that the store lacks, oldest first.
    to_recover: Vec<i64>,
    purge: Option<PagePurge>,
}

/// Deletions that are being applied.
#[derive(Debug)]
struct PagePurge {
    ids: BTreeSet<String>,
    eraser: LineEraser,
    pages: Vec<i64>,
    has_erased: bool,
}

impl TendedCopy {
    pub(super) fn load(session: &mut CopySession, store: u64) -> Result<Self, LogRedisError> {
        let mut index = CopyIndex::load(session, store)?;

        // Until this broker learns of a deletion, it may copy the deleted lines again.
        let known = deletion_ids(session);
        index.deletions.retain(|id| known.contains(id));
        Ok(Self { index, to_recover: Vec::new(), purge: None })
    }

    /// Finds the pages with lines that the local store lacks.
    pub(super) fn plan_recovery(&mut self, session: &mut CopySession) -> Result<(), LogRedisError> {
        let Some(first_ns) = self.index.pages.values().map(|header| header.first_ns).min() else {
            return Ok(());
        };
        session.client.exchange_keys()?;
        let coverage = session.store.snapshot().coverage(&[], first_ns..i64::MAX)?;
        let local = SourcePositions::from_coverage(coverage);

        self.to_recover.clear();
        self.index.read_positions(session, &mut |number, contents| {
            if !contents.is_whole || !contents.runs.iter().all(|run| local.has_run(run)) {
                self.to_recover.push(number);
            }
        })
    }

    pub(super) fn pages_to_recover(&self) -> usize {
        self.to_recover.len()
    }

    /// Returns the newest timestamp in the pages that are still to be recovered.
    pub(super) fn unrecovered_through_ns(&self) -> Option<i64> {
        let headers = self.to_recover.iter().filter_map(|number| self.index.pages.get(number));
        headers.map(|header| header.last_ns).max()
    }

    /// Returns whether a purge has yet to rewrite this page.
    pub(super) fn is_to_purge(&self, number: i64) -> bool {
        self.purge.as_ref().is_some_and(|purge| purge.pages.contains(&number))
    }

    fn needs_purge(&self, session: &CopySession) -> bool {
        !self.index.pages.is_empty() && !deletion_ids(session).is_subset(&self.index.deletions)
    }

    /// Does one piece of work, and returns false if there was none. Older pages than `since_ms` are not recovered.
    pub(super) fn step(
        &mut self,
        session: &mut CopySession,
        since_ms: i64,
        now_ms: i64,
    ) -> Result<bool, LogRedisError> {
        self.expire(session, now_ms)?;

        // Deletions come before recovery, which would bring their lines back.
        if self.purge.is_none() && self.needs_purge(session) {
            self.purge = Some(self.plan_purge(session)?);
            return Ok(true);
        }
        if self.purge.is_some() {
            return self.purge_page(session, now_ms).map(|()| true);
        }

        // The newest lines are the ones that people look for after a failure.
        if let Some(&number) = self.to_recover.last().filter(|&&number| number >= since_ms) {
            self.recover_page(session, number, now_ms)?;
            self.to_recover.pop();
            return Ok(true);
        }

        let mut plain = self.index.pages.iter().filter(|(_, header)| !header.is_encrypted);
        let Some((&number, _)) = plain.next().filter(|_| session.client.is_encrypting()) else {
            return Ok(false);
        };
        let runs = self.read(session, number)?;
        self.index.seal(session, number, &page::merge(&runs, |_, _| true), now_ms).map(|()| true)
    }

    fn expire(&mut self, session: &mut CopySession, now_ms: i64) -> Result<(), LogRedisError> {
        let now_ms = session.store.expiry_limit().clamp_ms(now_ms);

        // The retention may have been lowered since a page was written.
        let has_expired = |header: &PageHeader, now_ms: i64| {
            header.expires_ms.min(header.kept_from_ms.saturating_add(session.retention_ms)) < now_ms
        };
        // A new broker has no way to doubt its own clock, and may look after the pages of another.
        let is_due = self.index.pages.values().any(|header| has_expired(header, now_ms));
        let server_ms = if is_due { session.client.clock_ms()? } else { None };
        let now_ms = server_ms.map_or(now_ms, |it| it.min(now_ms));
        let pages = self.index.pages.iter().filter(|(_, header)| has_expired(header, now_ms));
        let expired: Vec<i64> = pages.map(|(&number, _)| number).collect();
        self.index.remove(session, &expired)?;
        self.to_recover.retain(|number| self.index.pages.contains_key(number));
        Ok(())
    }

    fn plan_purge(&self, session: &CopySession) -> Result<PagePurge, LogRedisError> {
        let statuses = session.store.deletions();
        let all = statuses.iter().map(|status| &status.deletion);
        let ids = all.clone().map(|deletion| deletion.id.clone()).collect();
        let new = all.filter(|each| !self.index.deletions.contains(&each.id));
        let new: Vec<_> =
            new.filter(|each| !session.store.is_inherited_deletion(&each.id)).collect();
        let eraser = LineEraser::new(&new)?;

        let pages = self.index.pages.iter();
        let pages = pages.filter(|(_, header)| eraser.overlaps(header.first_ns, header.last_ns));
        let pages = pages.map(|(&number, _)| number).collect();
        Ok(PagePurge { ids, eraser, pages, has_erased: false })
    }

    fn purge_page(&mut self, session: &mut CopySession, now_ms: i64) -> Result<(), LogRedisError> {
        // After a failure the purge is planned again, which repeats some reading but no writing.
        let Some(mut purge) = self.purge.take() else { return Ok(()) };
        let Some(number) = purge.pages.pop() else {
            let before = std::mem::replace(&mut self.index.deletions, purge.ids);

            // The store keeps matching lines that arrived after the deletion, and the copier restores those.
            session.service.wants_reload.fetch_or(purge.has_erased, Relaxed);
            return self
                .index
                .save_deletions(session)
                .inspect_err(|_| self.index.deletions = before);
        };

        let runs = self.read(session, number)?;
        let kept = page::merge(&runs, |run, entry| !purge.eraser.erases(&run.labels, entry));
        if page::line_count(&kept.runs) < page::line_count(&runs) {
            self.index.seal(session, number, &kept, now_ms)?;
            purge.has_erased = true;
        }
        self.purge = Some(purge);
        Ok(())
    }

    fn recover_page(
        &mut self,
        session: &mut CopySession,
        number: i64,
        now_ms: i64,
    ) -> Result<(), LogRedisError> {
        let contents = self.index.read(session, number)?;
        let merged = page::merge(&contents.runs, |_, _| true);

        // The writer takes batches of a limited size.
        let mut encoded = Vec::new();
        for run in &merged.runs {
            if encoded.is_empty() {
                LogBatch::default().encode(&mut encoded);
            }
            run.encode(&mut encoded);
            if encoded.len() >= IMPORT_BYTES {
                import(session, &std::mem::take(&mut encoded))?;
            }
        }
        if !encoded.is_empty() {
            import(session, &encoded)?;
        }
        session.service.counts.add(LogRedisFigure::RecoveredLines, page::line_count(&merged.runs));

        if !contents.is_whole {
            // If Redis has just lost the whole copy, this fails, and no page is reported.
            self.index.seal(session, number, &merged, now_ms)?;
            session.service.counts.add(LogRedisFigure::MissingPages, 1);
            log::error!(
                "{} is missing or damaged in Redis, so its log lines cannot be recovered; check that \
                 maxmemory-policy is noeviction",
                session.keys.copy_page(self.index.store, number)
            );
        }
        Ok(())
    }

    fn read(&self, session: &mut CopySession, number: i64) -> Result<Vec<LogRun>, LogRedisError> {
        session.client.exchange_keys()?;
        Ok(self.index.read(session, number)?.runs)
    }
}

fn import(session: &CopySession, encoded: &[u8]) -> Result<(), LogRedisError> {
    match session.ingest.write(LogPayload::Handover(page::compress(encoded).into())) {
        LogReply::Stored => Ok(()),
        LogReply::Retry(why) | LogReply::Uncopied(why) | LogReply::Refused(why) => {
            Err(LogRedisError::Import(why))
        }
    }
}

fn deletion_ids(session: &CopySession) -> BTreeSet<String> {
    session.store.deletions().into_iter().map(|status| status.deletion.id).collect()
}

/// With one more run, which is at most a page, this stays within `BATCH_BYTES_MAX`.
const IMPORT_BYTES: usize = 3 << 19;
