//! The live view: turns the broker's updates into JSON messages for each watcher. It has no socket and no
//! clock.
//!
//! ```text
//! Update ──▶ Host rows (latest values and rates) ── once a second ──▶ fleet, fleet_delta
//!        └─▶ rows of watched hosts, encoded once for all who chose the same columns
//! watch ──▶ HistoryRequest ──▶ the broker ──▶ snapshot, then the rows
//! ```
//!
//! A watcher is a browser's WebSocket. It says what it watches: the fleet or a host, which columns, and
//! (`history`) which time window on how many pixels. It first gets a snapshot of that, with at most two
//! points a pixel, and then the rows as they arrive. A window in the past is requested in the same way,
//! without rows, so that a page has only one way to get its data.
//!
//! A watcher whose write buffer is full gets nothing. When there is room again it gets a new snapshot, and
//! the whole table if it watches the fleet. One that wanted no history is told how many rows it missed
//! (`skipped`). Hosts, schemas, watchers and held messages are bounded; what is over a bound is counted.
//!
//! A watcher with a label scope gets only the hosts in it, and of these only the series in it. The broker limits
//! the snapshots.
//!
//! After [`LiveView::request`], [`LiveView::set_scope`], [`LiveView::room`] or [`LiveView::tick`], drain
//! [`LiveView::poll_ask`] and pass each of the broker's responses to [`LiveView::answer`].

#![deny(clippy::indexing_slicing)]

mod history;
mod host;
mod schemas;
mod table;
mod text;
mod watcher;

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use strobe_promql::LabelScope;
use strobe_wire::frame::{self, FramePayload, RowView};
use strobe_wire::ids::{HostId, SchemaId};
use strobe_wire::message::HostInfo;
use strobe_wire::schema::Schema;
use tungstenite::Utf8Bytes;

use crate::backend::FeedUpdate;
use history::RowDisposition;
use host::{KnownSchema, LiveHost, RowOutcome};
use schemas::{SCHEMA_IDLE_MS, SchemaTable};
use watcher::{LiveWatcher, RowSource, WatchCommand, WatchTarget};

/// Identifies a browser's WebSocket.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct WatcherId(pub usize);

/// The bounds of a live view.
#[derive(Clone, Copy, Debug)]
pub struct LiveLimits {
    /// Hosts of the fleet table.
    pub hosts_max: usize,
    /// Schemas known at once.
    pub schemas_max: usize,
    /// Sections of one host.
    pub sections_max: usize,
}

/// Counts of what the live view has sent and dropped.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LiveCounts {
    /// Rows seen.
    pub rows: u64,
    /// Row messages handed to watchers.
    pub sent: u64,
    /// Row messages a slow watcher did not get.
    pub skipped: u64,
    /// Frames that did not open.
    pub malformed: u64,
    /// Rows whose schema is not known.
    pub schema_unknown: u64,
    /// Hosts, schemas or sections over the bound.
    pub over_bound: u64,
    /// Updates the backend dropped because we were too slow.
    pub lagged: u64,
}

/// A message to be sent to a watcher.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OutgoingText {
    /// The recipient.
    pub to: WatcherId,
    /// The JSON text, shared between all recipients of the same message.
    pub text: Utf8Bytes,
}

/// The live view of the fleet.
#[derive(Debug)]
pub struct LiveView {
    limits: LiveLimits,
    hosts: BTreeMap<HostId, LiveHost>,
    schemas: SchemaTable,
    watchers: BTreeMap<WatcherId, LiveWatcher>,
    counts: LiveCounts,
    history_requests: Vec<HistoryRequest>,
    /// The number of the latest history request.
    last_request_number: u64,
    /// Why the broker is unreachable, if it is.
    trouble: Option<String>,
}

/// A request to the broker, whose response goes to [`LiveView::answer`]. It supersedes any earlier request
/// of the same watcher.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HistoryRequest {
    /// The watcher that it is made for.
    pub watcher: WatcherId,
    /// Tells its response from those of superseded requests.
    pub number: u64,
    /// The body of a request for history.
    pub body: String,
}

/// Whether a watcher's outgoing buffer takes more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BufferSpace {
    /// There is room for more messages.
    Free,
    /// It is full until the client reads.
    Full,
}

impl LiveView {
    /// Creates an empty view.
    #[must_use]
    pub fn new(limits: LiveLimits) -> Self {
        Self {
            limits,
            hosts: BTreeMap::new(),
            schemas: SchemaTable::default(),
            watchers: BTreeMap::new(),
            counts: LiveCounts::default(),
            history_requests: Vec::new(),
            last_request_number: 0,
            trouble: None,
        }
    }

    /// The counts of what was sent and dropped so far.
    #[must_use]
    pub fn counts(&self) -> LiveCounts {
        self.counts
    }

    /// Hosts in the view.
    #[must_use]
    pub fn hosts(&self) -> usize {
        self.hosts.len()
    }

    /// Adds a watcher, which watches nothing yet.
    pub fn open(&mut self, id: WatcherId) {
        self.watchers.insert(id, LiveWatcher::new());
    }

    /// Sets what a watcher may see from now on. If that is a change, it gets its table or snapshot anew.
    pub(crate) fn set_scope(
        &mut self,
        now_ms: i64,
        id: WatcherId,
        scope: LabelScope,
        out: &mut Vec<OutgoingText>,
    ) {
        let Some(watcher) = self.watchers.get_mut(&id).filter(|it| it.scope != scope) else {
            return;
        };
        watcher.scope = scope;
        watcher.start_over();

        // What has not been sent yet was chosen under the old rights.
        out.retain(|text| text.to != id);
        self.catch_up(now_ms, id, out);
    }

    /// Removes a watcher.
    pub(crate) fn close(&mut self, id: WatcherId) {
        self.watchers.remove(&id);

        // The id will be reused, and the request must not be made in the name of its next owner.
        self.history_requests.retain(|ask| ask.watcher != id);
    }

    /// Handles a browser's message, which says what it watches from now on.
    pub fn request(&mut self, now_ms: i64, id: WatcherId, text: &str, out: &mut Vec<OutgoingText>) {
        match WatchCommand::parse(text) {
            Ok(command) => {
                let Some(watcher) = self.watchers.get_mut(&id) else { return };
                watcher.set_watch(command);
                self.catch_up(now_ms, id, out);
            }
            Err(why) => {
                let text = serde_json::json!({ "type": "error", "error": why }).to_string();
                out.push(OutgoingText { to: id, text: text.into() });
            }
        }
    }

    /// Records whether a watcher's write buffer has room. When it has again, the watcher gets what it
    /// missed.
    pub fn room(
        &mut self,
        now_ms: i64,
        id: WatcherId,
        room: BufferSpace,
        out: &mut Vec<OutgoingText>,
    ) {
        let Some(watcher) = self.watchers.get_mut(&id) else { return };
        if std::mem::replace(&mut watcher.room, room) != room && room == BufferSpace::Free {
            self.catch_up(now_ms, id, out);
        }
    }

    /// Sets why the broker is unreachable, or that it is not. Watchers of the fleet are told with the next
    /// tick.
    pub(crate) fn trouble(&mut self, trouble: Option<String>) {
        self.trouble = trouble;
    }

    /// Returns the next history request to send to the broker, if any.
    pub(crate) fn poll_ask(&mut self) -> Option<HistoryRequest> {
        self.history_requests.pop()
    }

    /// Handles the response to a history request. `body` is JSON, or an error in plain words.
    pub fn answer(&mut self, id: WatcherId, number: u64, body: &[u8], out: &mut Vec<OutgoingText>) {
        let history = self.watchers.get_mut(&id).and_then(|watcher| watcher.history.as_mut());
        let texts = history.and_then(|history| history.on_response(number, body));
        out.extend(texts.into_iter().flatten().map(|text| OutgoingText { to: id, text }));
    }

    /// Applies an update from the backend.
    pub(crate) fn update(&mut self, now_ms: i64, update: FeedUpdate, out: &mut Vec<OutgoingText>) {
        match update {
            FeedUpdate::Host(info) => self.on_host(info),
            FeedUpdate::Schema(schema) => self.on_schema(now_ms, schema),
            FeedUpdate::Frame(bytes) => self.on_frame(now_ms, &bytes, out),
            FeedUpdate::Lagged(count) => {
                self.counts.lagged += count;

                // The lost updates may be of any host. The fleet table shows only the latest values, so its
                // watchers need nothing.
                for (id, watcher) in &mut self.watchers {
                    if !matches!(watcher.watch, WatchTarget::Host { .. }) {
                        continue;
                    }
                    match &mut watcher.history {
                        // The snapshot is requested with the next tick. We are too slow already, and asking
                        // more than once a second would not help.
                        Some(history) => history.invalidate(),
                        None => {
                            watcher.skipped += count;
                            watcher.report_skipped(*id, out);
                        }
                    }
                }
            }
        }
    }

    /// Sends the hosts that have changed to all watchers of the fleet, in one message. Call it once a
    /// second. A message without hosts still carries the time, from which the browser measures a host's
    /// silence.
    pub fn tick(&mut self, now_ms: i64, out: &mut Vec<OutgoingText>) {
        let ids: Vec<WatcherId> = self.watchers.keys().copied().collect();
        for id in ids {
            self.request_history(id);
            self.send_table_if_due(now_ms, id, out);
        }

        // Without a watcher no summaries are computed. One that comes later starts with the whole table.
        let watched = self.watchers.values().any(|watcher| watcher.watch == WatchTarget::Fleet);
        if !watched {
            return;
        }

        let changed: BTreeMap<HostId, String> = self
            .hosts
            .iter_mut()
            .filter_map(|(id, host)| Some((*id, host.take_changed_row(now_ms, *id)?)))
            .collect();

        // Watchers with the same scope share one message.
        let mut deltas: HashMap<String, Utf8Bytes> = HashMap::new();
        for (id, watcher) in &mut self.watchers {
            if watcher.watch != WatchTarget::Fleet || watcher.needs_full_table {
                continue;
            }
            match watcher.room {
                BufferSpace::Free => {
                    let delta = deltas.entry(watcher.scope.to_string()).or_insert_with(|| {
                        let rows =
                            table::changed_rows(&self.hosts, &changed, &watcher.scope, now_ms);
                        text::fleet("fleet_delta", now_ms, &rows, self.trouble.as_deref())
                    });
                    out.push(OutgoingText { to: *id, text: delta.clone() });
                }
                BufferSpace::Full => {
                    // Later deltas would not repeat this one's changes.
                    watcher.needs_full_table = true;
                    watcher.skipped += 1;
                    self.counts.skipped += 1;
                }
            }
        }
    }

    /// Sends a watcher what it lacks, if it has room: the skip count, held rows, a snapshot, the whole
    /// table.
    fn catch_up(&mut self, now_ms: i64, id: WatcherId, out: &mut Vec<OutgoingText>) {
        let Some(watcher) = self.watchers.get_mut(&id) else { return };
        watcher.report_skipped(id, out);
        if watcher.room == BufferSpace::Free
            && let Some(history) = &mut watcher.history
        {
            out.extend(history.release().into_iter().map(|text| OutgoingText { to: id, text }));
        }
        self.request_history(id);
        self.send_table_if_due(now_ms, id, out);
    }

    fn send_table_if_due(&mut self, now_ms: i64, id: WatcherId, out: &mut Vec<OutgoingText>) {
        let Some(watcher) = self.watchers.get_mut(&id) else { return };
        if watcher.watch != WatchTarget::Fleet
            || !watcher.needs_full_table
            || watcher.room == BufferSpace::Full
        {
            return;
        }

        watcher.needs_full_table = false;
        let all = table::all_rows(&self.hosts, &watcher.scope, now_ms);
        let text = text::fleet("fleet", now_ms, &all, self.trouble.as_deref());
        out.push(OutgoingText { to: id, text });
    }

    /// Asks for the watcher's history, if that is due and it has room for it.
    fn request_history(&mut self, id: WatcherId) {
        let Some(watcher) = self.watchers.get_mut(&id) else { return };
        let Some(history) = &mut watcher.history else { return };
        if watcher.room == BufferSpace::Full || !history.is_due() {
            return;
        }

        // A small team has its sparklines, however large the rest of the fleet is.
        let visible = self.hosts.values().filter(|host| host.is_in(&watcher.scope));
        if watcher.watch == WatchTarget::Fleet && FLEET_HISTORY_HOSTS_MAX < visible.count() {
            return history.skip_snapshot();
        }

        if let Some(body) = history.poll_request(self.last_request_number + 1) {
            self.last_request_number += 1;
            // Describe the columns again after the snapshot, since the page starts afresh with it.
            watcher.described_columns.clear();
            self.history_requests.retain(|ask| ask.watcher != id);
            self.history_requests.push(HistoryRequest {
                watcher: id,
                number: self.last_request_number,
                body,
            });
        }
    }

    fn on_host(&mut self, info: HostInfo) {
        let id = HostId(info.hello.host);
        let full = self.limits.hosts_max <= self.hosts.len();
        if full && !self.hosts.contains_key(&id) {
            self.counts.over_bound += 1;
            return;
        }

        // New labels may take the host out of a watcher's scope.
        let host = self.hosts.entry(id).or_default();
        if host.info.hello != info.hello {
            for watcher in self.watchers.values_mut() {
                watcher.on_new_hello(&host.info.hello, &info.hello);
            }
        }
        host.set_info(info);
    }

    fn on_schema(&mut self, now_ms: i64, schema: Arc<Schema>) {
        let id = schema.id();

        // `text::row` writes the section's name without escaping, and relies on this check.
        if schema.check().is_err() {
            self.counts.malformed += 1;
            return;
        }

        if self.schemas.touch(id, now_ms).is_some() {
            return;
        }

        if self.limits.schemas_max <= self.schemas.len() {
            self.evict_schemas(now_ms, 0);
        } else if self.schemas.has_grown() {
            self.evict_schemas(now_ms, SCHEMA_IDLE_MS);
        }
        if self.limits.schemas_max <= self.schemas.len() {
            self.counts.over_bound += 1;
            return;
        }

        self.schemas.insert(id, schema, now_ms);
    }

    /// Evicts the schemas that no host's section uses now, and that have had no rows for `idle_ms`.
    fn evict_schemas(&mut self, now_ms: i64, idle_ms: u64) {
        let current: BTreeSet<SchemaId> = self.hosts.values().flat_map(LiveHost::schemas).collect();
        self.schemas.evict(&current, now_ms, idle_ms);
    }

    fn on_frame(&mut self, now_ms: i64, bytes: &Bytes, out: &mut Vec<OutgoingText>) {
        let Ok(frame) = frame::open(bytes) else {
            self.counts.malformed += 1;
            return;
        };
        let FramePayload::Row(row) = frame.payload else { return };
        let header = frame.header;
        self.counts.rows += 1;

        let Some(known) = self.schemas.touch(header.schema, now_ms).cloned() else {
            self.counts.schema_unknown += 1;
            return;
        };
        if row.len() != known.schema.columns.len() {
            self.counts.malformed += 1;
            return;
        }

        if self.limits.hosts_max <= self.hosts.len() && !self.hosts.contains_key(&header.host) {
            self.counts.over_bound += 1;
            return;
        }

        // Even a row that is too old to be shown proves that its host is alive.
        let host = self.hosts.entry(header.host).or_default();
        host.info.last_seen_ms = host.info.last_seen_ms.max(now_ms);
        match host.apply_row(&header, &known, row, self.limits.sections_max) {
            RowOutcome::Newer => {}
            // A replayed or late row is in the history. The live view does not go back in time.
            RowOutcome::Older => return,
            RowOutcome::OverBound => {
                self.counts.over_bound += 1;
                return;
            }
        }

        self.send_row(&header, &known, row, out);
    }

    fn send_row(
        &mut self,
        header: &frame::FrameHeader,
        known: &KnownSchema,
        row: RowView<'_>,
        out: &mut Vec<OutgoingText>,
    ) {
        // The row is encoded once per choice of columns. There is nearly always only one, so a list will
        // do.
        let mut texts: Vec<(Arc<[usize]>, Utf8Bytes)> = Vec::new();
        for (id, watcher) in &mut self.watchers {
            if !watcher.wants(header.host) {
                continue;
            }

            // A row of a hidden host is not counted as skipped either, since the count is sent.
            let host = self.hosts.get(&header.host).filter(|host| host.is_in(&watcher.scope));
            let Some(host) = host.map(|host| &host.info.hello) else { continue };

            let disposition = watcher.route_row();
            if disposition == RowDisposition::Drop {
                // A watcher with history gets a new snapshot instead of a count.
                watcher.skipped += u64::from(watcher.history.is_none());
                self.counts.skipped += 1;
                continue;
            }

            let source = RowSource { header, host, schema: &known.schema };
            let indices = watcher.columns(*id, disposition, source, out);
            let Some(indices) = indices else { continue };
            let text = match texts.iter().find(|(encoded, _)| *encoded == indices) {
                Some((_, text)) => text.clone(),
                None => {
                    let text = text::row(header, &known.schema, &indices, row);
                    texts.push((indices, text.clone()));
                    text
                }
            };

            self.counts.sent += 1;
            watcher.send_or_hold(*id, disposition, text, out);
        }
    }
}

/// With more hosts than this the table's sparklines start empty: their history would be megabytes.
const FLEET_HISTORY_HOSTS_MAX: usize = 500;

/// The largest message that a browser may send, in bytes.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 << 10;

#[cfg(test)]
mod tests;
