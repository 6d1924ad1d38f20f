//! Deletions, and the file that lists them.
//!
//! Deletions are numbered from 1. Every chunk of a head and every segment has an *epoch*: the number of the last
//! deletion that it need not heed, because its entries arrived later or because that deletion was applied to it.
//! Scans hide what the deletions after the epoch select. A deletion is processed when no file has a lower epoch.
//!
//! A deletion concerns only the data of the cluster in which it was made. So a join makes the store's own deletions
//! private, and those that the cluster made earlier are listed here without selecting anything.
//!
//! ```text
//! file: (number | request) … and after a join: 0 | time of the join | is it pending | each deletion's reach
//! ```

#![deny(clippy::indexing_slicing)]

use crate::chunk::ChunkInfo;
use crate::directory::{DELETIONS_FILE, StoreDirectory};
use crate::error::{LogStoreError, damaged};
use crate::filter::{LineCondition, LineFilter, LineTest};
use crate::stream::StreamSelector;
use std::ops::Range;
use std::sync::Arc;
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::varint;

/// A request to delete entries. It applies to those that were committed before it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogDeletion {
    /// A second deletion with the same id is ignored.
    pub id: String,
    /// The query as the user wrote it, for display.
    pub query: String,
    /// Selects the streams.
    pub matchers: Vec<LabelMatcher>,
    /// Selects the lines.
    pub conditions: Vec<LineCondition>,
    /// Selects the timestamps.
    pub time_ns: Range<i64>,
    /// When it was requested.
    pub created_ns: i64,
}

/// A deletion and its progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletionStatus {
    /// The request.
    pub deletion: LogDeletion,
    /// Whether its entries are gone from the disk. They are hidden from the start.
    pub is_processed: bool,
}

/// A deletion with its number, compiled.
#[derive(Debug)]
pub(crate) struct NumberedDeletion {
    pub(crate) number: u64,
    pub(crate) request: LogDeletion,
    pub(crate) selector: StreamSelector,
    pub(crate) filter: LineFilter,
    pub(crate) reach: DeletionReach,
}

/// Whose entries a deletion selects. The numbers are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DeletionReach {
    /// Those of every broker in the cluster.
    Cluster = 0,
    /// This store's alone: it was made before the broker joined.
    Private = 1,
    /// The other brokers' alone: they made it before this one joined.
    Inherited = 2,
}

/// The join of a cluster whose earlier deletions do not concern this store.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterJoin {
    pub(crate) joined_ns: i64,
    /// Whether the cluster's deletions have yet to be fetched for the first time.
    pub(crate) is_pending: bool,
}

/// The deletions, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeletionList {
    pub(crate) deletions: Vec<Arc<NumberedDeletion>>,
    /// The epoch of what is committed now.
    pub(crate) last_number: u64,
    pub(crate) join: Option<ClusterJoin>,
}

/// The file of deletions as it was found.
#[derive(Debug, Default)]
pub(crate) struct StoredDeletions {
    pub(crate) list: DeletionList,
    /// Whether the file exists and is not encrypted.
    pub(crate) is_plain: bool,
}

impl NumberedDeletion {
    fn new(
        number: u64,
        request: LogDeletion,
        reach: DeletionReach,
    ) -> Result<Arc<Self>, LogStoreError> {
        let selector = StreamSelector::new(&request.matchers)?;
        let filter = LineFilter::new(&request.conditions)?;
        Ok(Arc::new(Self { number, request, selector, filter, reach }))
    }

    pub(crate) fn with_reach(&self, reach: DeletionReach) -> Arc<Self> {
        Self::new(self.number, self.request.clone(), reach).expect("it was compiled before")
    }

    pub(crate) fn may_affect(&self, chunk: &ChunkInfo) -> bool {
        self.reach != DeletionReach::Inherited
            && chunk.times.overlaps(&self.request.time_ns)
            && self.selector.may_select(&chunk.origin.stream.labels)
    }
}

impl DeletionList {
    /// Returns the deletions that data of this epoch must heed.
    pub(crate) fn after(&self, epoch: u64) -> &[Arc<NumberedDeletion>] {
        let first = self.deletions.partition_point(|deletion| deletion.number <= epoch);
        self.deletions.get(first..).unwrap_or_default()
    }

    /// Returns the deletions of the cluster that the broker is in.
    pub(crate) fn shared(&self) -> impl Iterator<Item = &Arc<NumberedDeletion>> {
        self.deletions.iter().filter(|deletion| deletion.reach != DeletionReach::Private)
    }

    /// Adds a deletion, and returns whether that changed the list. If the list is full, the oldest makes room,
    /// provided that it is processed.
    pub(crate) fn add(
        &mut self,
        request: LogDeletion,
        reach: DeletionReach,
        processed_through: u64,
    ) -> Result<bool, LogStoreError> {
        if let Some(known) = self.deletions.iter_mut().find(|known| known.request.id == request.id)
        {
            match (known.reach, reach) {
                // A restored broker has rejoined. Applying it again would take the entries that came after it.
                (DeletionReach::Private, _) => {
                    *known = known.with_reach(DeletionReach::Cluster);
                    return Ok(true);
                }
                // It was made just after the join, and the first fetch overtook the request.
                (DeletionReach::Inherited, DeletionReach::Cluster) => {
                    self.deletions.retain(|known| known.request.id != request.id);
                }
                _ => return Ok(false),
            }
        }

        if self.deletions.len() >= DELETIONS_MAX {
            if self.deletions.first().is_some_and(|oldest| oldest.number > processed_through) {
                return Err(LogStoreError::TooManyDeletions(DELETIONS_MAX));
            }
            self.deletions.remove(0);
        }
        self.push(self.last_number.saturating_add(1), request, reach).map(|()| true)
    }

    /// Reads the file. The list is empty if there is none.
    pub(crate) fn load(dir: &StoreDirectory) -> Result<StoredDeletions, LogStoreError> {
        let Some(file) = dir.load(DELETIONS_FILE)? else { return Ok(StoredDeletions::default()) };
        let list = Self::decode(&file.bytes);
        let list = list.ok_or_else(|| damaged(&dir.root.join(DELETIONS_FILE), "malformed list"))?;
        Ok(StoredDeletions { list, is_plain: !file.was_encrypted })
    }

    pub(crate) fn save(&self, dir: &StoreDirectory) -> Result<(), LogStoreError> {
        let mut out = Vec::new();
        for deletion in &self.deletions {
            varint::put(&mut out, deletion.number);
            encode_request(&deletion.request, &mut out);
        }
        if self.join.is_some() || self.deletions.iter().any(|it| it.reach != DeletionReach::Cluster)
        {
            out.push(0);
            varint::put_signed(&mut out, self.join.map_or(i64::MIN, |join| join.joined_ns));
            out.push(u8::from(self.join.is_some_and(|join| join.is_pending)));
            out.extend(self.deletions.iter().map(|deletion| deletion.reach as u8));
        }
        dir.save(DELETIONS_FILE, &out)
    }

    fn decode(mut input: &[u8]) -> Option<Self> {
        let mut list = Self::default();
        while input.first().is_some_and(|&byte| byte != 0) && list.deletions.len() < DELETIONS_MAX {
            let number = varint::take(&mut input).filter(|&number| number > list.last_number)?;
            list.push(number, take_request(&mut input)?, DeletionReach::Cluster).ok()?;
        }

        if let Some(rest) = input.strip_prefix(&[0]) {
            input = rest;
            let joined_ns = varint::take_signed(&mut input)?;
            list.join = Some(ClusterJoin { joined_ns, is_pending: *input.split_off_first()? != 0 });
            for deletion in &mut list.deletions {
                let reaches =
                    [DeletionReach::Cluster, DeletionReach::Private, DeletionReach::Inherited];
                Arc::get_mut(deletion)?.reach =
                    *reaches.get(usize::from(*input.split_off_first()?))?;
            }
        }
        input.is_empty().then_some(list)
    }

    fn push(
        &mut self,
        number: u64,
        request: LogDeletion,
        reach: DeletionReach,
    ) -> Result<(), LogStoreError> {
        self.deletions.push(NumberedDeletion::new(number, request, reach)?);
        self.last_number = number;
        Ok(())
    }
}

fn encode_request(request: &LogDeletion, out: &mut Vec<u8>) {
    varint::put_bytes(out, request.id.as_bytes());
    varint::put_bytes(out, request.query.as_bytes());

    varint::put(out, request.matchers.len() as u64);
    for matcher in &request.matchers {
        varint::put_bytes(out, matcher.name.as_bytes());
        out.push(match matcher.op {
            MatchOp::Equal => 0,
            MatchOp::NotEqual => 1,
            MatchOp::Regex => 2,
            MatchOp::NotRegex => 3,
        });
        varint::put_bytes(out, matcher.value.as_bytes());
    }

    varint::put(out, request.conditions.len() as u64);
    for condition in &request.conditions {
        out.push(u8::from(condition.is_negated));
        varint::put(out, condition.any_of.len() as u64);
        for test in &condition.any_of {
            out.push(u8::from(matches!(test, LineTest::Regex(_))));
            match test {
                LineTest::Contains(bytes) => varint::put_bytes(out, bytes),
                LineTest::Regex(pattern) => varint::put_bytes(out, pattern.as_bytes()),
            }
        }
    }

    for time_ns in [request.time_ns.start, request.time_ns.end, request.created_ns] {
        varint::put_signed(out, time_ns);
    }
}

fn take_request(input: &mut &[u8]) -> Option<LogDeletion> {
    Some(LogDeletion {
        id: varint::take_text(input)?.to_owned(),
        query: varint::take_text(input)?.to_owned(),
        matchers: (0..varint::take(input)?).map(|_| take_matcher(input)).collect::<Option<_>>()?,
        conditions: (0..varint::take(input)?)
            .map(|_| take_condition(input))
            .collect::<Option<_>>()?,
        time_ns: varint::take_signed(input)?..varint::take_signed(input)?,
        created_ns: varint::take_signed(input)?,
    })
}

fn take_matcher(input: &mut &[u8]) -> Option<LabelMatcher> {
    let ops = [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex];
    Some(LabelMatcher {
        name: varint::take_text(input)?.to_owned(),
        op: *ops.get(usize::from(*input.split_off_first()?))?,
        value: varint::take_text(input)?.to_owned(),
    })
}

fn take_condition(input: &mut &[u8]) -> Option<LineCondition> {
    let is_negated = *input.split_off_first()? != 0;
    let tests = (0..varint::take(input)?).map(|_| match input.split_off_first()? {
        0 => Some(LineTest::Contains(varint::take_bytes(input)?.to_vec())),
        1 => Some(LineTest::Regex(varint::take_text(input)?.to_owned())),
        _ => None,
    });
    Some(LineCondition { any_of: tests.collect::<Option<_>>()?, is_negated })
}

const DELETIONS_MAX: usize = 1000;
