//! The history snapshot that a watcher gets before its live rows: when to request it, and what waits for
//! it.
//!
//! ```text
//!           room         answer          read by the client
//!   Due ─────────▶ Asked ───────▶ Sent ─────────────────────▶ Shown
//!    ▲               rows are held ┘                            │
//!    └────────────── rows were missed: too slow, or lagged ─────┘
//! ```
//!
//! A browser that falls behind gets one new snapshot, however long it was away. What is buffered for it is
//! bounded: a snapshot, and [`HELD_MAX`] messages that arrived since it was requested.

#![deny(clippy::indexing_slicing)]

use serde_json::{Map, Value};
use strobe_wire::ids::HostId;
use tungstenite::Utf8Bytes;

/// The state of one watcher's history snapshot.
#[derive(Debug)]
pub(super) struct WatchedHistory {
    /// The number that the browser gave its request, which the snapshots echo.
    ask: u64,
    /// The JSON body of the request to the broker.
    request_body: String,
    state: HistoryState,
    held: Vec<Utf8Bytes>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HistoryState {
    /// A snapshot has to be requested.
    Due,
    /// It was requested under this number.
    Asked(u64),
    /// It is in the browser's write buffer. Rows are held until there is room again.
    Sent,
    /// Rows are sent as they arrive.
    Shown,
}

/// What is to be done with a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RowDisposition {
    /// It goes to the browser.
    Send,
    /// It waits ([`WatchedHistory::hold`]).
    Hold,
    /// It is not sent. If the watcher wants history, the next snapshot has it.
    Drop,
}

impl WatchedHistory {
    /// Prepares the request for `host`, or for all hosts. The browser's `parameters` are left to the broker
    /// to check.
    pub(super) fn new(ask: u64, mut parameters: Map<String, Value>, host: Option<HostId>) -> Self {
        if let Some(host) = host {
            parameters.insert("host".to_owned(), host.to_string().into());
        }
        let request_body = Value::Object(parameters).to_string();
        Self { ask, request_body, state: HistoryState::Due, held: Vec::new() }
    }

    /// Whether a snapshot has to be requested.
    pub(super) fn is_due(&self) -> bool {
        self.state == HistoryState::Due
    }

    /// Returns the body of the request to send, if one is due. Its response is expected under `number`.
    pub(super) fn poll_request(&mut self, number: u64) -> Option<String> {
        if !self.is_due() {
            return None;
        }
        self.state = HistoryState::Asked(number);
        Some(self.request_body.clone())
    }

    /// Returns the snapshot message and the messages held for it, unless request `number` is out of date.
    pub(super) fn on_response(&mut self, number: u64, body: &[u8]) -> Option<Vec<Utf8Bytes>> {
        if self.state != HistoryState::Asked(number) {
            return None;
        }
        self.state = HistoryState::Sent;

        // JSON is embedded without being parsed. Anything else is an error in plain words.
        let body = str::from_utf8(body).unwrap_or_default().trim();
        let answer = match body.starts_with('{') {
            true => body.to_owned(),
            false => serde_json::json!({ "status": "error", "error": body }).to_string(),
        };

        let text = format!("{{\"type\":\"snapshot\",\"ask\":{},\"answer\":{answer}}}", self.ask);
        let mut texts = vec![text.into()];
        texts.append(&mut self.held);
        Some(texts)
    }

    /// Decides what to do with a row, given whether the browser's write buffer has room.
    pub(super) fn route_row(&mut self, has_room: bool) -> RowDisposition {
        match (self.state, has_room) {
            (HistoryState::Due, _) => RowDisposition::Drop,
            (HistoryState::Asked(_), _) | (HistoryState::Sent, false) => RowDisposition::Hold,
            (HistoryState::Sent | HistoryState::Shown, true) => {
                self.state = HistoryState::Shown;
                RowDisposition::Send
            }
            (HistoryState::Shown, false) => {
                // The dropped row leaves a gap, which only a new snapshot can fill.
                self.invalidate();
                RowDisposition::Drop
            }
        }
    }

    /// Holds a message for later. Returns false if there were too many, and all of them were dropped.
    pub(super) fn hold(&mut self, text: Utf8Bytes) -> bool {
        if self.held.len() < HELD_MAX {
            self.held.push(text);
            return true;
        }

        self.held.clear();

        // If the browser is the slow one, it gets a new snapshot. If the broker is, a snapshot followed by
        // a gap is better than asking again for ever.
        if self.state == HistoryState::Sent {
            self.state = HistoryState::Due;
        }
        false
    }

    /// Returns the messages held behind a snapshot. Call it when the write buffer has room again.
    pub(super) fn release(&mut self) -> Vec<Utf8Bytes> {
        if self.state == HistoryState::Sent {
            self.state = HistoryState::Shown;
            return std::mem::take(&mut self.held);
        }
        Vec::new()
    }

    /// Records that rows were missed, which makes a new snapshot due.
    pub(super) fn invalidate(&mut self) {
        self.held.clear();
        self.state = HistoryState::Due;
    }

    /// Goes on to live rows without a snapshot.
    pub(super) fn skip_snapshot(&mut self) {
        self.state = HistoryState::Shown;
    }
}

/// The most messages held for a snapshot: at 1 Hz and ten sections, enough for a quarter of a minute.
const HELD_MAX: usize = 256;
