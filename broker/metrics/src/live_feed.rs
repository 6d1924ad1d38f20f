//! Hands accepted frames to subscribers, each of which has a bounded queue.
//!
//! A subscriber first gets every known host and schema, then everything new. When its queue is full, new
//! updates are dropped and counted, and it gets [`FeedUpdate::Lagged`] once the queue has drained.

mod schema_list;

use bytes::Bytes;
use schema_list::SchemaList;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use strobe_broker_base::peers::newest;
use strobe_broker_base::system::clock::wall_ms;
use strobe_store::Store;
use strobe_wire::ids::SchemaId;
use strobe_wire::message::HostInfo;
use strobe_wire::schema::Schema;

/// What a subscriber gets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeedUpdate {
    /// What is known of a host, at first and when it changes.
    Host(HostInfo),
    /// Columns, before the first frame that uses them.
    Schema(Arc<Schema>),
    /// An accepted frame. It is not on disk yet; if storing it fails, it will appear again.
    Frame(Bytes),
    /// This many updates were dropped because the queue was full.
    Lagged(u64),
}

/// A subscriber's end. Dropping it ends the subscription.
#[derive(Debug)]
pub struct Subscription {
    queue: Arc<SubscriberQueue>,
}

/// The publisher's end; clones share it.
#[derive(Clone, Debug, Default)]
pub struct LiveFeed {
    shared: Arc<Mutex<FeedState>>,
}

#[derive(Debug, Default)]
struct FeedState {
    schemas: SchemaList,
    /// Hosts that other brokers have reported.
    elsewhere: BTreeMap<u128, HostInfo>,
    queues: Vec<Weak<SubscriberQueue>>,
    /// The dashboard that has subscribed last, and when.
    newest_dashboard: Weak<SubscriberQueue>,
    dashboard_subscribed_ms: i64,
}

struct SubscriberQueue {
    scope: FeedScope,
    inner: Mutex<QueuedUpdates>,
    ready: Condvar,
    wake: Option<Box<dyn Fn() + Send + Sync>>,
}

/// Which updates a subscriber gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum FeedScope {
    /// Those of all brokers, for a dashboard.
    Fleet,
    /// Only what agents deliver to this broker, for another broker.
    Own,
}

#[derive(Default)]
struct QueuedUpdates {
    /// The hosts and schemas known at subscription. They do not count against the bound.
    snapshot: VecDeque<FeedUpdate>,
    updates: VecDeque<FeedUpdate>,
    /// The newest record of each host that came while `updates` was full.
    waiting_hosts: BTreeMap<u128, HostInfo>,
    lagged: u64,
    closed: bool,
}

impl LiveFeed {
    /// Subscribes to the whole fleet, beginning with `hosts` and every known schema. `wake` is called
    /// whenever the queue stops being empty.
    pub fn subscribe(
        &self,
        hosts: Vec<HostInfo>,
        wake: Option<Box<dyn Fn() + Send + Sync>>,
    ) -> Subscription {
        let subscription = self.subscribe_to(FeedScope::Fleet, hosts, wake);
        let mut state = self.lock();
        state.newest_dashboard = Arc::downgrade(&subscription.queue);
        state.dashboard_subscribed_ms = wall_ms();
        subscription
    }

    /// Subscribes to what agents deliver to this broker, beginning with its own `hosts`.
    pub fn subscribe_own(&self, hosts: Vec<HostInfo>) -> Subscription {
        self.subscribe_to(FeedScope::Own, hosts, None)
    }

    fn subscribe_to(
        &self,
        scope: FeedScope,
        hosts: Vec<HostInfo>,
        wake: Option<Box<dyn Fn() + Send + Sync>>,
    ) -> Subscription {
        // One lock covers the snapshot and the registration, so that no schema can fall between them.
        let mut state = self.lock();
        let elsewhere = state.elsewhere.values().filter(|_| scope == FeedScope::Fleet).cloned();

        // A host that has moved between brokers has several records, and the subscriber gets the current
        // one.
        let hosts = newest(hosts.into_iter().chain(elsewhere));
        let mut snapshot: VecDeque<_> = hosts.into_iter().map(FeedUpdate::Host).collect();
        snapshot.extend(state.schemas.by_id().map(FeedUpdate::Schema));

        let inner = Mutex::new(QueuedUpdates { snapshot, ..QueuedUpdates::default() });
        let queue = Arc::new(SubscriberQueue { scope, inner, ready: Condvar::new(), wake });
        state.queues.push(Arc::downgrade(&queue));
        Subscription { queue }
    }

    /// Remembers a schema, and publishes it if it is new or has long had no rows. Returns whether it did.
    pub fn schema(&self, schema: &Arc<Schema>) -> bool {
        let mut state = self.lock();
        if !state.schemas.insert(schema) {
            return false;
        }

        // Publishing takes the same lock.
        drop(state);
        self.publish(&[FeedUpdate::Schema(Arc::clone(schema))]);
        true
    }

    /// Notes that rows of these schemas have arrived, so that the schemas are kept for later subscribers.
    pub fn note_rows(&self, schemas: impl Iterator<Item = SchemaId>, now_ms: i64) {
        let woken = self.lock().schemas.note_rows(schemas, now_ms);
        for schema in woken {
            self.publish(&[FeedUpdate::Schema(schema)]);
        }
    }

    /// Takes from the store the schemas that were forgotten and have had rows since. This may read the disk.
    pub(crate) fn recall_schemas(&self, store: &Store) {
        let missing = self.lock().schemas.take_missing();
        for schema in missing.into_iter().filter_map(|id| store.schema(id)) {
            self.schema(&schema);
        }
    }

    /// Hands `updates` to everyone.
    pub fn publish(&self, updates: &[FeedUpdate]) {
        self.lock().push(updates, |_| true);
    }

    /// Publishes updates from another broker to dashboards only, so that they do not circulate.
    pub fn publish_elsewhere(&self, updates: &[FeedUpdate]) {
        self.lock().push(updates, |scope| scope == FeedScope::Fleet);
    }

    /// Remembers and publishes the record of a host that is, or was, at another broker.
    pub fn host_elsewhere(&self, info: HostInfo) {
        let mut state = self.lock();
        let host = info.hello.host;
        if HOSTS_MAX <= state.elsewhere.len() && !state.elsewhere.contains_key(&host) {
            return;
        }
        state.elsewhere.insert(host, info.clone());
        state.push(&[FeedUpdate::Host(info)], |scope| scope == FeedScope::Fleet);
    }

    /// Whether anyone listens to the whole fleet.
    pub fn is_watched(&self) -> bool {
        self.dashboard_count() > 0
    }

    /// Returns how many dashboards listen to the whole fleet.
    pub fn dashboard_count(&self) -> usize {
        let queues = &self.lock().queues;
        queues
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|queue| queue.scope == FeedScope::Fleet)
            .count()
    }

    /// Returns when a dashboard last subscribed, if that one is still there.
    pub fn dashboard_subscribed_ms(&self) -> Option<i64> {
        let state = self.lock();
        (state.newest_dashboard.strong_count() > 0).then_some(state.dashboard_subscribed_ms)
    }

    /// Whether anyone listens.
    pub fn is_heard(&self) -> bool {
        self.lock().queues.iter().any(|queue| queue.strong_count() != 0)
    }

    /// Tells all subscribers that no more updates will come.
    pub fn close(&self) {
        for queue in self.lock().queues.iter().filter_map(Weak::upgrade) {
            queue.lock().closed = true;
            queue.ready.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, FeedState> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FeedState {
    fn push(&mut self, updates: &[FeedUpdate], wanted: impl Fn(FeedScope) -> bool) {
        // Queues whose subscription has been dropped are removed along the way.
        self.queues.retain(|weak| {
            let Some(queue) = weak.upgrade() else { return false };
            if wanted(queue.scope) {
                queue.push(updates);
            }
            true
        });
    }
}

impl Subscription {
    /// The next update; `None` when none came in `wait` or the broker stopped.
    #[must_use]
    pub fn recv_timeout(&self, wait: Duration) -> Option<FeedUpdate> {
        let inner = self.queue.lock();
        let empty = |inner: &mut QueuedUpdates| inner.is_empty() && !inner.closed;
        let waited = self.queue.ready.wait_timeout_while(inner, wait, empty);
        waited.unwrap_or_else(PoisonError::into_inner).0.pop()
    }

    /// The next update, if there is one.
    pub fn try_recv(&self) -> Option<FeedUpdate> {
        self.queue.lock().pop()
    }

    /// Whether the broker stopped and everything was taken.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        let inner = self.queue.lock();
        inner.closed && inner.is_empty()
    }
}

impl SubscriberQueue {
    fn push(&self, updates: &[FeedUpdate]) {
        let mut inner = self.lock();
        let was_empty = inner.is_empty();
        for update in updates {
            // The publisher is the network loop, which must never wait for a subscriber.
            if inner.updates.len() < UPDATES_MAX {
                inner.updates.push_back(update.clone());
            } else if let FeedUpdate::Host(info) = update {
                // A host's labels decide who may see its rows, and they are not sent again.
                inner.waiting_hosts.insert(info.hello.host, info.clone());
            } else {
                inner.lagged += 1;
            }
        }
        drop(inner);

        // A subscriber only sleeps on an empty queue, so otherwise it needs no wake-up.
        if was_empty {
            self.ready.notify_one();
            if let Some(wake) = &self.wake {
                wake();
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, QueuedUpdates> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl QueuedUpdates {
    fn is_empty(&self) -> bool {
        self.snapshot.is_empty() && self.updates.is_empty()
    }

    fn pop(&mut self) -> Option<FeedUpdate> {
        if let Some(update) = self.snapshot.pop_front() {
            return Some(update);
        }

        // The dropped updates came after the queued ones, so they are reported when the queue has drained.
        if self.updates.is_empty() && self.lagged != 0 {
            return Some(FeedUpdate::Lagged(std::mem::take(&mut self.lagged)));
        }

        // Waiting hosts take each place that becomes free, so no later row gets ahead of them.
        let update = self.updates.pop_front();
        self.updates.extend(self.waiting_hosts.pop_first().map(|(_, info)| FeedUpdate::Host(info)));
        update
    }
}

impl fmt::Debug for SubscriberQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Queue").finish_non_exhaustive()
    }
}

/// Updates waiting for one subscriber: a second of a thousand hosts with eight sections.
const UPDATES_MAX: usize = 8_192;
/// Hosts of other brokers that are remembered. Further ones are ignored.
const HOSTS_MAX: usize = 100_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_store::{OpenedStore, StoreConfig};
    use strobe_wire::schema::{Column, ColumnKind, Labels};

    /// An agent does not announce a schema again when it returns to it, so the feed has to.
    #[test]
    fn a_schema_whose_rows_return_is_announced_again() {
        let dir = std::env::temp_dir().join(format!("strobe-recall-{}", std::process::id()));
        let config = StoreConfig { free_bytes_min: 0, ..StoreConfig::at(dir.clone()) };
        let OpenedStore { store, mut writer, .. } = OpenedStore::open(config, 0).unwrap();
        let column =
            Column { name: "cpu".into(), labels: Labels::default(), kind: ColumnKind::Float };
        let schema = Arc::new(Schema { section: "process".into(), columns: vec![column] });
        writer.shared_schema(&schema).unwrap();

        let feed = LiveFeed::default();
        let subscriber = feed.subscribe(Vec::new(), None);
        let announced_at = |minute: i64| {
            feed.note_rows([schema.id()].into_iter(), minute * 60_000);
            feed.recall_schemas(&store);
            subscriber.try_recv() == Some(FeedUpdate::Schema(Arc::clone(&schema)))
        };

        // At first the feed does not have it, as if it had forgotten it.
        assert_eq!([1, 2, 16, 31, 32].map(announced_at), [true, false, false, true, false]);
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn a_slow_subscriber_gets_a_hosts_record_before_its_later_rows() {
        let feed = LiveFeed::default();
        let slow = feed.subscribe(Vec::new(), None);
        let frame = FeedUpdate::Frame(Bytes::from_static(b"x"));
        let host =
            |last_seen_ms| FeedUpdate::Host(HostInfo { last_seen_ms, ..HostInfo::default() });
        feed.publish(&vec![frame.clone(); UPDATES_MAX]);
        feed.publish(&[host(1), host(2)]);

        assert!(slow.try_recv().is_some() && slow.try_recv().is_some());
        feed.publish(std::slice::from_ref(&frame));
        let last: Vec<_> = std::iter::from_fn(|| slow.try_recv()).skip(UPDATES_MAX - 2).collect();
        assert_eq!(last, [host(2), frame]);
    }

    #[test]
    fn a_slow_subscriber_is_told_what_it_missed() {
        let feed = LiveFeed::default();
        let slow = feed.subscribe(vec![HostInfo::default()], None);
        let frame = FeedUpdate::Frame(Bytes::from_static(b"x"));
        for _ in 0..UPDATES_MAX + 5 {
            feed.publish(std::slice::from_ref(&frame));
        }
        assert_eq!(slow.try_recv(), Some(FeedUpdate::Host(HostInfo::default())));
        for _ in 0..UPDATES_MAX {
            assert_eq!(slow.try_recv().as_ref(), Some(&frame));
        }
        assert_eq!(slow.try_recv(), Some(FeedUpdate::Lagged(5)));
        assert_eq!(slow.try_recv(), None);
        drop(slow);
        feed.publish(&[frame]);
        assert!(!feed.is_heard());
    }
}
