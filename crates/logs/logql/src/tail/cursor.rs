//! Everything that a tail has to remember between two polls.

use crate::cluster::coverage::CoverageMap;
use crate::cluster::encoding::{Encode, encode_fields, take_whole};
use crate::error::LogQueryError;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::ops::Range;
use strobe_log_store::ArrivalCursor;
use strobe_wire::logs::{EntryKey, LogSourceId};

#[derive(Clone, Debug)]
pub(super) struct TailCursor {
    pub(super) brokers: Vec<BrokerPosition>,
    /// The history ended at this key.
    pub(super) floor: EntryKey,
    /// The positions that were shown last, oldest first.
    pub(super) recent: Vec<ShownRange>,
}

/// How far a tail has read one broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct BrokerPosition {
    pub(super) broker: u64,
    /// `None` until the broker has answered.
    pub(super) arrival: Option<ArrivalCursor>,
    /// Whether the broker joined after the tail began, so that all its arrivals are new.
    pub(super) has_joined: bool,
    /// No entry with a greater key has been read from it.
    pub(super) newest: EntryKey,
    /// When it last had nothing more.
    pub(super) read_ns: i64,
    /// Whether it failed the last poll. Only the first failure causes a warning.
    pub(super) is_silent: bool,
}

#[derive(Clone, Debug)]
pub(super) struct ShownRange {
    pub(super) source: LogSourceId,
    pub(super) positions: Range<u64>,
}

encode_fields!(TailCursor: brokers, floor, recent);
encode_fields!(BrokerPosition: broker, arrival, has_joined, newest, read_ns, is_silent);
encode_fields!(ShownRange: source, positions);

impl TailCursor {
    pub(super) fn parse(text: &str) -> Result<Self, LogQueryError> {
        let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
        let cursor = bytes.strip_prefix(&[VERSION]).and_then(take_whole::<Self>);
        cursor
            .filter(|it| it.brokers.len() <= BROKERS_MAX && it.recent.len() <= RECENT_RANGES_MAX)
            .ok_or_else(|| LogQueryError::invalid("malformed tail cursor; start the tail again"))
    }

    pub(super) fn to_text(&self) -> String {
        let mut bytes = vec![VERSION];
        self.put(&mut bytes);
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Adds the brokers that have joined.
    pub(super) fn admit(&mut self, members: &[u64], now_ns: i64) {
        // A broker's list of members can be incomplete for a moment, so absent ones stay while there is room.
        if self.brokers.len() + members.len() > BROKERS_MAX {
            self.brokers.retain(|position| members.contains(&position.broker));
        }
        for &broker in members {
            if self.brokers.iter().all(|position| position.broker != broker) {
                self.brokers
                    .push(BrokerPosition { has_joined: true, ..self.unread(broker, now_ns) });
            }
        }
    }

    /// Returns the position of a broker from which nothing has been read.
    pub(super) fn unread(&self, broker: u64, read_ns: i64) -> BrokerPosition {
        let newest = self.floor;
        BrokerPosition {
            broker,
            arrival: None,
            has_joined: false,
            newest,
            read_ns,
            is_silent: false,
        }
    }

    /// Records positions that were shown, and forgets those of the sources that have been quiet for longest.
    pub(super) fn remember(&mut self, mut shown: CoverageMap) {
        let known: Vec<_> =
            self.recent.extract_if(.., |it| shown.0.contains_key(&it.source)).collect();
        known.into_iter().for_each(|range| shown.insert(range.source, range.positions));

        for (source, set) in shown.0 {
            // One busy source must not push out all others.
            let ranges =
                set.ranges().iter().skip(set.ranges().len().saturating_sub(SOURCE_RANGES_MAX));
            self.recent.extend(ranges.map(|range| ShownRange { source, positions: range.clone() }));
        }
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_RANGES_MAX));
    }
}

const VERSION: u8 = 1;
const BROKERS_MAX: usize = 512;
const RECENT_RANGES_MAX: usize = 512;
const SOURCE_RANGES_MAX: usize = RECENT_RANGES_MAX / 2;
