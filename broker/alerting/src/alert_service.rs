//! How request handlers and rule threads reach the dispatcher.
//!
//! They call it in their own thread, under one lock, and then wake the alerting thread (`run/dispatch.rs`), which
//! has the changes agreed. Nobody waits for a disk or the network while holding that lock.

use super::delivery_service::{DeliveryService, LinkChoice};
use super::document_service::DocumentService;
use super::notify;
use super::peer_service::AlertPeerService;
use crate::coordinator::{AlertCoordinator, AlertTime, InputFate};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::Thread;
use std::time::Duration;
use strobe_broker_base::http::error::{ServiceError, UNCONFIRMED};
use strobe_broker_base::system::threads::{WakeSignal, lock};
use strobe_rules::alert::ReportedAlert;
use strobe_rules::dispatch::AlertDispatcher;
use strobe_rules::labels::LabelSet;
use strobe_rules::notification::{ChannelId, DeliveryOutcome};

/// Alerts, silences and notifications, if this broker does the alerting.
#[derive(Debug)]
pub struct AlertService {
    pub(super) peers: Arc<AlertPeerService>,
    pub(super) documents: Arc<DocumentService>,
    pub(super) delivery: Arc<DeliveryService>,
    pub(super) coordinator: Mutex<AlertCoordinator>,
    /// Signalled whenever the coordinator may have advanced.
    pub(super) progress: Condvar,
    /// Wakes the alerting thread.
    pub work: WakeSignal,
    pub(super) observers: Mutex<Vec<Thread>>,
    pub(super) forwarding: Mutex<ForwardingStatus>,
    /// Present while this broker reports that nobody does the alerting.
    pub(super) outage_alerts: Mutex<Option<OutageAlerts>>,
}

/// What the Alertmanagers of `prometheus.yml` have to hear while no rule is evaluated.
#[derive(Clone, Debug)]
pub(super) struct OutageAlerts {
    /// The alert about the outage.
    pub(super) cause: Arc<ReportedAlert>,
    /// The alerts that fired when it began. `None` if the agreed state cannot be read.
    pub(super) firing: Option<Vec<Arc<ReportedAlert>>>,
}

/// The Alertmanagers of `prometheus.yml`, by their URLs.
#[derive(Debug, Default)]
pub(super) struct ForwardingStatus {
    pub(super) active: Vec<String>,
    pub(super) dropped: Vec<String>,
    pub(super) problems: Vec<String>,
}

/// Which broker does the alerting, or is about to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AlertingPlace {
    Here,
    Broker(u64),
    /// With a sentence on why.
    Nowhere(String),
}

impl AlertService {
    /// Returns where the alerting runs, as far as this broker knows.
    pub fn place(&self) -> AlertingPlace {
        place_of(&lock(&self.coordinator))
    }

    /// Like [`Self::place`], but just after a failover it waits a few seconds for a place that `is_usable`.
    pub fn await_place(&self, is_usable: impl Fn(&AlertingPlace) -> bool) -> AlertingPlace {
        let is_unsettled = |coordinator: &AlertCoordinator| {
            let since_ms = self.peers.now().monotonic_ms - coordinator.leader_changed_ms();
            since_ms < FAILOVER_MS_MAX && !is_usable(&place_of(coordinator))
        };
        place_of(&self.wait_while(lock(&self.coordinator), FAILOVER_TIMEOUT, is_unsettled))
    }

    /// Waits a few seconds for alerting to leave a broker that cannot be reached. Returns whether it has.
    pub fn await_move_from(&self, broker: u64) -> bool {
        let stays = |it: &AlertCoordinator| place_of(it) == AlertingPlace::Broker(broker);
        !stays(&self.wait_while(lock(&self.coordinator), FAILOVER_TIMEOUT, stays))
    }

    /// Returns a number while this broker does the alerting, and another one each time that it begins to.
    pub fn tenure(&self) -> Option<u64> {
        lock(&self.coordinator).tenure()
    }

    /// See [`AlertDispatcher::is_silenced_alone`]. It does not wait for a takeover, in which no rule runs.
    pub(crate) fn is_silenced_alone(&self, labels: &LabelSet) -> bool {
        let coordinator = lock(&self.coordinator);
        coordinator.dispatcher().is_some_and(|dispatcher| dispatcher.is_silenced_alone(labels))
    }

    /// Calls `read` with the dispatcher and the time. All of alerting waits meanwhile.
    pub fn read<T>(
        &self,
        read: impl FnOnce(&AlertDispatcher, i64) -> T,
    ) -> Result<T, ServiceError> {
        let coordinator = self.after_takeover();
        let dispatcher =
            coordinator.dispatcher().ok_or_else(|| ServiceError::unavailable(NOT_HERE))?;
        Ok(read(dispatcher, self.peers.now().wall_ms))
    }

    /// Calls `change` with the dispatcher and the time, and returns once its effects are agreed. On a full disk they are in
    /// force but unsaved, which is no failure: a caller would repeat the change. See [`Self::unsaved_warning`].
    pub(crate) fn change<T>(
        &self,
        change: impl FnOnce(&mut AlertDispatcher, i64) -> T,
    ) -> Result<T, ServiceError> {
        let mut coordinator = self.after_takeover();
        let now = self.peers.now();
        let result = coordinator.begin_input(now).map(|dispatcher| change(dispatcher, now.wall_ms));
        let (Some(result), Some(ticket)) = (result, coordinator.last_input()) else {
            return Err(ServiceError::unavailable(NOT_HERE));
        };
        self.work.raise();

        let is_waiting =
            |coordinator: &AlertCoordinator| coordinator.fate(ticket) == InputFate::Waiting;
        match self.wait_while(coordinator, AGREEMENT_TIMEOUT, is_waiting).fate(ticket) {
            InputFate::Agreed | InputFate::Unrecorded => Ok(result),
            InputFate::Waiting | InputFate::Unknown => Err(ServiceError::unavailable(UNCONFIRMED)),
        }
    }

    /// Returns a warning if a restart would lose the latest changes.
    pub(crate) fn unsaved_warning(&self) -> Option<String> {
        lock(&self.coordinator).is_unrecorded().then(|| UNRECORDED.to_owned())
    }

    /// Like [`Self::change`] without the wait, for rules, which say it all again in the next tenure.
    /// Returns `None` if `tenure` is over.
    pub(crate) fn report<T>(
        &self,
        tenure: u64,
        report: impl FnOnce(&mut AlertDispatcher, i64) -> T,
    ) -> Option<T> {
        let mut coordinator = lock(&self.coordinator);
        coordinator.tenure().filter(|current| *current == tenure)?;

        let now = self.peers.now();
        let result = report(coordinator.begin_input(now)?, now.wall_ms);
        self.work.raise();
        Some(result)
    }

    /// Sends a test message through a channel, without retries, and logs it.
    pub(crate) fn send_test(&self, channel: &ChannelId) -> Result<DeliveryOutcome, ServiceError> {
        let config = self.documents.current().sending_config();
        if config.channels.channel(channel).is_none() {
            return Err(ServiceError::not_found(format!(
                "unknown channel {:?}",
                channel.to_string()
            )));
        }

        let id = format!("test-{:016x}", self.new_seed());
        let notification = notify::test_notification(channel, id, self.peers.now().wall_ms);
        let outcome = self.delivery.send(&config, &notification, LinkChoice::Without);

        // The message has gone out, so its outcome is returned even if it cannot be logged.
        drop(self.change(|dispatcher, now_ms| {
            dispatcher.log_test(&notification, outcome.clone(), now_ms);
        }));
        Ok(outcome)
    }

    /// Returns sentences about whatever keeps alerting from working as configured.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = self.documents.problems();
        problems.extend_from_slice(&lock(&self.forwarding).problems);
        let coordinator = lock(&self.coordinator);
        problems.extend(coordinator.gate().obstacle("alerting"));
        problems.extend(coordinator.is_unrecorded().then(|| UNRECORDED.to_owned()));

        let unsaved_count =
            coordinator.dispatcher().map_or(0, AlertDispatcher::unsaved_timer_count);
        if unsaved_count > 0 {
            problems.push(format!(
                "there is no room to save the timers of {unsaved_count} alerts: after a restart or a \
                 failover, alerts may fire early or late, or resolve late"
            ));
        }
        problems
    }

    /// Returns the secret with which links in messages are signed.
    pub(crate) fn link_key(&self) -> [u8; 32] {
        self.delivery.link_key()
    }

    /// Has `thread` unparked whenever the tenure or the documents change.
    pub(crate) fn unpark_on_change(&self, thread: Thread) {
        lock(&self.observers).push(thread);
    }

    pub(crate) fn unpark_observers(&self) {
        lock(&self.observers).iter().for_each(Thread::unpark);
    }

    /// Calls `step` with the coordinator, for the threads that drive it.
    pub fn drive<T>(&self, step: impl FnOnce(&mut AlertCoordinator, AlertTime) -> T) -> T {
        // The clocks are read under the lock, so the coordinator never sees time go back for that reason.
        let mut coordinator = lock(&self.coordinator);
        let result = step(&mut coordinator, self.peers.now());
        self.progress.notify_all();
        result
    }

    /// Gives the dispatcher the routing of the current documents.
    pub(crate) fn update_routing(&self) {
        // It is fetched under the lock, or a slower thread could bring back the one before.
        self.drive(|coordinator, now| {
            coordinator.set_config(self.documents.current().sending_config(), now);
        });
    }

    /// Begins no more messages, and gives those under way a moment, so that a restart need not repeat them.
    pub fn finish_sending(&self) {
        let mut coordinator = lock(&self.coordinator);
        coordinator.stop();
        self.work.raise();

        let is_busy = |coordinator: &AlertCoordinator| !coordinator.is_settled();
        self.wait_while(coordinator, FINISH_TIMEOUT, is_busy).abandon();
        self.progress.notify_all();
    }

    /// Returns a number from which new ids are made.
    pub(crate) fn new_seed(&self) -> u64 {
        getrandom::u64().unwrap_or_else(|_| self.peers.now().wall_ms.unsigned_abs())
    }

    /// Takes the lock. A request that comes while this broker takes over waits for that instead of failing.
    fn after_takeover(&self) -> MutexGuard<'_, AlertCoordinator> {
        self.wait_while(lock(&self.coordinator), TAKEOVER_TIMEOUT, AlertCoordinator::is_taking_over)
    }

    fn wait_while<'a>(
        &self,
        coordinator: MutexGuard<'a, AlertCoordinator>,
        timeout: Duration,
        condition: impl Fn(&AlertCoordinator) -> bool,
    ) -> MutexGuard<'a, AlertCoordinator> {
        let waited = self.progress.wait_timeout_while(coordinator, timeout, |held| condition(held));
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

fn place_of(coordinator: &AlertCoordinator) -> AlertingPlace {
    let view = coordinator.view();
    match (coordinator.gate().obstacle("alerting"), view.leader) {
        _ if coordinator.tenure().is_some() => AlertingPlace::Here,
        _ if view.has_left => AlertingPlace::Nowhere(HAS_LEFT.to_owned()),
        (_, None) => AlertingPlace::Nowhere(NO_LEADER.to_owned()),
        (Some(obstacle), _) => AlertingPlace::Nowhere(obstacle),
        (None, Some(leader)) if leader == view.me => AlertingPlace::Here,
        (None, Some(leader)) => AlertingPlace::Broker(leader),
    }
}

/// As long as the control plane tries to have a command agreed.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// A new leader may wait 3 s for its predecessor.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(4);
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// Later, every open page would keep a thread waiting for a leader that is not coming.
const FAILOVER_MS_MAX: i64 = 8_000;
const FINISH_TIMEOUT: Duration = Duration::from_secs(2);
const NOT_HERE: &str = "alerting is moving to another broker; try again in a moment";
const HAS_LEFT: &str = "this broker has left its cluster; query another broker for alerts";
const NO_LEADER: &str =
    "no rules are evaluated while the cluster has no leader; see `strobe cluster doctor`";
const UNRECORDED: &str = "alerts and silences are active but cannot be saved (the disk is full, or there are too many): a \
     restart would lose the latest changes and repeat their notifications";
