//! Answers one request's scans from the database, for the times that the brokers may lack.

use super::boundary::{RetentionCutoffs, expired_before_ns};
use super::database::{MysqlError, connect, limit_statements};
use super::select::{ArchivedStream, LineSelection, PageEnd, StreamSelection, occupied};
use super::service::MysqlArchive;
use super::values::{LabelsHash, SECOND_NS, UtcDay};
use super::writers::WriterView;
use mysql::Conn;
use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::{ControlFlow, Range};
use std::time::Duration;
use strobe_broker_base::system::threads::lock;
use strobe_log_store::{
    EntryContent, LineFilter, ScanOrder, ScanRequest, ScannedEntry, StreamMatch, StreamVolume,
};
use strobe_logql::{LogArchive, LogQueryError};
use strobe_promql::Deadline;
use strobe_store::LabelMatcher;

/// The archive for one request. It connects only if the request reaches back far enough.
#[derive(Debug)]
pub(crate) struct MysqlArchiveReader<'a> {
    archive: &'a MysqlArchive,
    time_ns: Range<i64>,
    /// Before this time, it answers for every stream. Later, only for those with a shorter retention.
    incomplete_before_ns: i64,
    session: RefCell<Option<ReadSession>>,
}

#[derive(Debug)]
struct ReadSession {
    connection: Conn,
    cutoffs: RetentionCutoffs,
    incomplete_before_ns: i64,
    past_expiries: Vec<PastExpiry>,
    deletions: Vec<PendingDeletion>,
    /// The streams that were read last. A volume query asks for the same day at each of its steps.
    recent: Option<DayStreams>,
}

/// What a retention rule has removed, even if it keeps more now.
#[derive(Debug)]
struct PastExpiry {
    streams: StreamSelection,
    before_ns: i64,
}

/// A deletion whose lines the database may still have.
#[derive(Debug)]
struct PendingDeletion {
    streams: StreamSelection,
    filter: LineFilter,
    time_ns: Range<i64>,
}

#[derive(Debug)]
struct DayStreams {
    matchers: Vec<LabelMatcher>,
    day: UtcDay,
    streams: HashMap<LabelsHash, ArchivedStream>,
}

/// Why a reading ended early.
#[derive(Debug, thiserror::Error)]
enum MysqlArchiveReadError {
    #[error(transparent)]
    Database(#[from] MysqlError),
    #[error(transparent)]
    Deadline(#[from] strobe_promql::QueryError),
}

impl<'a> MysqlArchiveReader<'a> {
    pub(crate) fn new(archive: &'a MysqlArchive, now_ns: i64) -> Self {
        let own = &archive.own_record(&archive.store.snapshot(), now_ns);
        let members = &archive.members();
        let incomplete_ns = match &lock(&archive.state).writers {
            Some(records) => WriterView { own, records, members }.incomplete_before_ns(),
            // Only the database knows what was removed before this broker started.
            None => own.removed_through_ns.max(archive.started_ns - OVERLAP_NS),
        };

        let by_rules = lock(&archive.state).progress.expired.iter().map(|it| it.before_ns).max();
        let end_ns = expired_before_ns(now_ns, own.shortest_retention_ms);
        let end_ns = end_ns.max(incomplete_ns).max(by_rules.unwrap_or_default());
        Self {
            archive,
            time_ns: archive.cutoff_ns(now_ns)..end_ns.saturating_add(OVERLAP_NS),
            incomplete_before_ns: incomplete_ns,
            session: RefCell::default(),
        }
    }

    /// Calls `read` with the connection, and with the part of `time_ns` that the archive answers for.
    fn with_session<T: Default>(
        &self,
        time_ns: &Range<i64>,
        deadline: Deadline<'_>,
        read: impl FnOnce(&mut ReadSession, Range<i64>) -> Result<T, MysqlArchiveReadError>,
    ) -> Result<T, LogQueryError> {
        let time_ns = intersection(time_ns, &self.time_ns);
        if time_ns.is_empty() {
            return Ok(T::default());
        }
        if lock(&self.archive.state).is_unreachable {
            lock(&self.archive.state).counts.failed_reads += 1;
            return Err(LogQueryError::Archive("its database is unreachable".to_owned()));
        }

        let session = self.session.take().map_or_else(|| self.open(deadline), Ok);
        let outcome = session.and_then(|mut session| {
            let result = read(&mut session, time_ns)?;
            self.session.replace(Some(session));
            Ok(result)
        });
        outcome.map_err(|why| self.explain(why, deadline))
    }

    fn open(&self, deadline: Deadline<'_>) -> Result<ReadSession, MysqlArchiveReadError> {
        let archive = self.archive;
        let finished = lock(&archive.state).finished_deletions.clone();
        let mut deletions = Vec::new();
        for status in archive.store.deletions() {
            if !finished.contains(&status.deletion.id) {
                let filter = LineFilter::new(&status.deletion.conditions);
                deletions.push(PendingDeletion {
                    streams: StreamSelection::new(&status.deletion.matchers)?,
                    filter: filter.map_err(|why| MysqlError::Refused(why.to_string()))?,
                    time_ns: status.deletion.time_ns,
                });
            }
        }

        let expired = lock(&archive.state).progress.expired.clone();
        let mut past_expiries = Vec::new();
        for lines in expired {
            let streams = StreamSelection::new(&lines.matchers)?;
            past_expiries.push(PastExpiry { streams, before_ns: lines.before_ns });
        }

        let timeout_ms = remaining_ms(deadline)?;
        let connected = connect(&archive.settings, Duration::from_millis(timeout_ms));

        // The writer takes minutes to give up on a database that hangs, and each query would wait meanwhile.
        if let Err(MysqlError::Connect { is_refused_by_server: false, .. }) = connected
            && timeout_ms >= CONCLUSIVE_TIMEOUT_MS
        {
            lock(&archive.state).is_unreachable = true;
        }
        let mut connection = connected?;
        limit_statements(&mut connection, timeout_ms)?;
        Ok(ReadSession {
            connection,
            cutoffs: RetentionCutoffs::of(&archive.store.snapshot()),
            incomplete_before_ns: self.incomplete_before_ns,
            past_expiries,
            deletions,
            recent: None,
        })
    }

    /// The database's own words name its users and tables, so they go to the log and not to the requester.
    fn explain(&self, error: MysqlArchiveReadError, deadline: Deadline<'_>) -> LogQueryError {
        let mut state = lock(&self.archive.state);
        state.counts.failed_reads += 1;
        match error {
            MysqlArchiveReadError::Deadline(why) => why.into(),
            MysqlArchiveReadError::Database(MysqlError::Refused(why)) => {
                LogQueryError::Archive(why)
            }
            MysqlArchiveReadError::Database(why)
                if why.is_timeout() || deadline.elapsed_ms().is_err() =>
            {
                LogQueryError::Timeout { ms_max: deadline.ms_max() }
            }
            MysqlArchiveReadError::Database(why) => {
                if state.read_error != why.to_string() {
                    state.read_error = why.to_string();
                    log::warn!("cannot read the MySQL archive: {why}");
                }
                LogQueryError::Archive("the broker's log says why".to_owned())
            }
        }
    }
}

impl LogArchive for MysqlArchiveReader<'_> {
    fn time_ns(&self) -> Range<i64> {
        self.time_ns.clone()
    }

    fn streams(
        &self,
        matchers: &[LabelMatcher],
        time_ns: Range<i64>,
        deadline: Deadline<'_>,
    ) -> Result<Vec<StreamVolume>, LogQueryError> {
        self.with_session(&time_ns, deadline, |session, time_ns| {
            session.volumes(matchers, &time_ns, deadline)
        })
    }

    fn scan(
        &self,
        request: &ScanRequest<'_>,
        deadline: Deadline<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<(), LogQueryError> {
        let mut wanted = request.time_ns.clone();
        match (request.after, request.order) {
            (Some(key), ScanOrder::Backward) => {
                wanted.end = wanted.end.min(key.time_ns.saturating_add(1));
            }
            (Some(key), _) => wanted.start = wanted.start.max(key.time_ns),
            (None, _) => {}
        }

        self.with_session(&wanted, deadline, |session, time_ns| {
            let selection = StreamSelection::new(request.matchers)?;
            let mut days = selection.days(&mut session.connection, &time_ns)?;
            if request.order == ScanOrder::Backward {
                days.reverse();
            }
            let mut visit = |scanned: &ScannedEntry<'_>| {
                if selection.selects(scanned) { visit(scanned) } else { ControlFlow::Continue(()) }
            };
            for day in days {
                deadline.elapsed_ms()?;
                let streams = &session.streams_of(&selection, day)?;
                let request =
                    ScanRequest { time_ns: occupied(streams, &time_ns), ..request.clone() };
                if session.scan_day(streams, &request, deadline, &mut visit)?.is_break() {
                    break;
                }
            }
            Ok(())
        })
    }

    fn is_deleting(&self, id: &str) -> bool {
        !lock(&self.archive.state).finished_deletions.contains(id)
    }
}

impl ReadSession {
    /// Returns a day's streams, each with the times for which the archive answers.
    fn streams_of(
        &mut self,
        selection: &StreamSelection,
        day: UtcDay,
    ) -> Result<HashMap<LabelsHash, ArchivedStream>, MysqlError> {
        let mut streams = selection.streams(&mut self.connection, day)?;
        streams.retain(|_, archived| {
            let local_ns = self.cutoffs.cutoff_ns(&archived.stream).max(self.incomplete_before_ns);
            let past = self
                .past_expiries
                .iter()
                .filter(|it| it.streams.selector.may_select(&archived.stream.labels));
            let local_ns = past.map(|it| it.before_ns).fold(local_ns, i64::max);

            let volume = share(archived, &(i64::MIN..local_ns.saturating_add(OVERLAP_NS)));
            archived.time_ns.end = archived.time_ns.end.min(local_ns.saturating_add(OVERLAP_NS));
            archived.lines = volume.entries;
            archived.bytes = volume.bytes;
            !archived.time_ns.is_empty() && !self.deletions.iter().any(|it| it.covers(archived))
        });
        Ok(streams)
    }

    fn volumes(
        &mut self,
        matchers: &[LabelMatcher],
        time_ns: &Range<i64>,
        deadline: Deadline<'_>,
    ) -> Result<Vec<StreamVolume>, MysqlArchiveReadError> {
        let selection = StreamSelection::new(matchers)?;
        let days = match UtcDay::of(time_ns.start) {
            day if time_ns.end <= day.time_ns().end => vec![day],
            _ => selection.days(&mut self.connection, time_ns)?,
        };

        let mut volumes = HashMap::<LabelsHash, StreamVolume>::new();
        for day in days {
            deadline.elapsed_ms()?;
            let streams = match self.recent.take() {
                Some(recent) if recent.day == day && recent.matchers == matchers => recent.streams,
                _ => self.streams_of(&selection, day)?,
            };
            for (id, archived) in &streams {
                if intersection(&archived.time_ns, time_ns).is_empty() {
                    continue;
                }
                let part = share(archived, time_ns);
                let add = |sum: &mut StreamVolume| {
                    sum.chunks += 1;
                    sum.entries += part.entries;
                    sum.bytes += part.bytes;
                };
                volumes.entry(*id).and_modify(add).or_insert(part);
            }
            if volumes.len() > STREAMS_MAX {
                let why = "too many streams match; use a narrower selector or a shorter range";
                return Err(MysqlError::Refused(why.to_owned()).into());
            }
            self.recent = Some(DayStreams { matchers: matchers.to_vec(), day, streams });
        }
        Ok(volumes.into_values().collect())
    }

    fn scan_day(
        &mut self,
        streams: &HashMap<LabelsHash, ArchivedStream>,
        request: &ScanRequest<'_>,
        deadline: Deadline<'_>,
        visit: &mut dyn FnMut(&ScannedEntry<'_>) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, MysqlArchiveReadError> {
        let has_filter = !request.filter.is_empty() || !self.deletions.is_empty();
        let mut lines = LineSelection {
            streams,
            time_ns: request.time_ns.clone(),
            conditions: request.filter.conditions(),
            needs_text: has_filter || request.content != EntryContent::NoText,
            order: request.order,
            after: request.after,
            rows_max: FIRST_PAGE_ROWS,
        };
        loop {
            limit_statements(&mut self.connection, remaining_ms(deadline)?)?;
            let end = lines.read(&mut self.connection, &mut |id, scanned| {
                let entry = &scanned.placed.entry;
                let is_wanted = streams.get(&id).is_some_and(|it| entry.time_ns < it.time_ns.end)
                    && (entry.marks.is_gap || request.filter.matches(entry.text))
                    && !self.deletions.iter().any(|it| it.hides(scanned));
                if is_wanted { visit(scanned) } else { ControlFlow::Continue(()) }
            })?;
            match end {
                PageEnd::Complete => return Ok(ControlFlow::Continue(())),
                PageEnd::Stopped => return Ok(ControlFlow::Break(())),
                PageEnd::Full(last) => lines.after = Some(last),
            }

            // The rest of a page has to be received even if the query has enough, so pages begin small.
            lines.rows_max = (lines.rows_max * 4).min(PAGE_ROWS_MAX);
        }
    }
}

impl PendingDeletion {
    fn hides(&self, scanned: &ScannedEntry<'_>) -> bool {
        let entry = &scanned.placed.entry;
        self.time_ns.contains(&entry.time_ns)
            && self.streams.selects(scanned)
            && self.filter.matches(entry.text)
    }

    fn covers(&self, archived: &ArchivedStream) -> bool {
        self.filter.is_empty()
            && intersection(&self.time_ns, &archived.time_ns) == archived.time_ns
            && self.streams.selector.test(&archived.stream.labels) == StreamMatch::Everything
    }
}

/// Estimates what a stream has in a time range. As differences, the shares of adjacent ranges add up to the whole.
fn share(archived: &ArchivedStream, time_ns: &Range<i64>) -> StreamVolume {
    let whole = &archived.time_ns;
    let before = |total: u64, at_ns: i64| {
        let part = u128::from(at_ns.min(whole.end).max(whole.start).abs_diff(whole.start));
        let length = u128::from(whole.end.abs_diff(whole.start).max(1));
        u64::try_from(u128::from(total) * part / length).unwrap_or(total)
    };
    let within = |total| before(total, time_ns.end).saturating_sub(before(total, time_ns.start));
    let stream = archived.stream.clone();
    StreamVolume {
        stream,
        chunks: 1,
        entries: within(archived.lines),
        bytes: within(archived.bytes),
    }
}

fn intersection(a: &Range<i64>, b: &Range<i64>) -> Range<i64> {
    a.start.max(b.start)..a.end.min(b.end)
}

fn remaining_ms(deadline: Deadline<'_>) -> Result<u64, MysqlArchiveReadError> {
    Ok(deadline.ms_max().saturating_sub(deadline.elapsed_ms()?).max(1))
}

/// How far the archive is read into the local logs. It covers the longest query, and clocks that differ.
const OVERLAP_NS: i64 = 11 * 60 * SECOND_NS;
/// A query that has less time left may fail to connect to a healthy database.
const CONCLUSIVE_TIMEOUT_MS: u64 = 1_000;
const FIRST_PAGE_ROWS: usize = 256;
const PAGE_ROWS_MAX: usize = 16_384;
const STREAMS_MAX: usize = 200_000;
