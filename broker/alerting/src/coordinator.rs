//! Decides whether this broker does the alerting, and joins its dispatcher to the agreed state.
//!
//! ```text
//!  standing by ── leads: claim, restore ──► active ◄── leads, or not ──► paused
//!       ▲                                     │ a newer epoch              │ outcomes written: release
//!       └─────────────────────────────────────┴────────────────────────────┘
//! ```
//!
//! A paused holder takes no input and decides on no message, but still records what came of those under way.
//! Its successor waits a moment for that, so an orderly change of leader repeats nothing.
//!
//! A notification is handed out only after its attempt is agreed. The exception is a broker that cannot write
//! and is sure to have no rival: it sends regardless, since a full disk must not hide the alert about itself.
//!
//! A turn is `on_view`, then `poll` and the task that it returns, then `take_sendable`. Inputs may come at any
//! time, but `on_view` and `poll` wait until the task is answered.

use super::record_writer::{RecordSnapshot, RecordWriter, WriteProgress};
use super::send_queue::SendQueue;
use super::view::PlaneView;
use std::sync::Arc;
use strobe_broker_base::cluster::feature_support::ProposalGate;
use strobe_cluster::ProposalOutcome;
use strobe_cluster::kinds::EncodedCommand;
use strobe_cluster::kinds::alerts::AlertingFence;
use strobe_rules::dispatch::AlertDispatcher;
use strobe_rules::notification::{DeliveryOutcome, Notification, NotificationContext};
use strobe_rules::routing::RoutingConfig;

/// One broker's part in alerting.
#[derive(Default)]
pub struct AlertCoordinator {
    view: PlaneView,
    gate: ProposalGate,
    config: Arc<RoutingConfig>,
    stage: CoordinatorStage,
    /// Counts the times that this broker became active.
    tenure: u64,
    is_stopping: bool,
    /// Since when this broker has led, on the monotonic clock.
    leading_ms: Option<i64>,
    /// When the leader was last seen to change, on the monotonic clock.
    leader_changed_ms: i64,
    /// After a failure, no task is given before this time on the monotonic clock.
    retry_ms: i64,
}

/// One moment, on both clocks.
#[derive(Clone, Copy, Debug)]
pub struct AlertTime {
    pub(crate) wall_ms: i64,
    /// From any origin that is not in the future.
    pub(crate) monotonic_ms: i64,
}

/// What the coordinator needs from the control plane.
pub(crate) enum CoordinatorTask {
    /// Answered by [`AlertCoordinator::on_proposal`].
    Propose(EncodedCommand),
    /// Answered by [`AlertCoordinator::restore`], if the state can be read.
    Load,
}

/// Identifies an input, to ask whether its effects are agreed.
#[derive(Clone, Copy)]
pub(crate) struct InputTicket {
    holding: u64,
    input: u64,
}

/// What has become of an input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InputFate {
    Waiting,
    Agreed,
    /// It is in force, but cannot be written for now.
    Unrecorded,
    /// The epoch has ended, with or without it.
    Unknown,
}

/// A notification to send. It comes back with its outcome.
pub(crate) struct SendOrder {
    holding: u64,
    pub(crate) notification: Notification,
    pub(crate) context: NotificationContext,
    pub(crate) config: Arc<RoutingConfig>,
}

#[derive(Default)]
enum CoordinatorStage {
    #[default]
    StandingBy,
    Claimed(AlertingFence),
    Holding(Box<EpochHolding>),
    Releasing,
}

/// What a broker has from its restore until its epoch ends.
struct EpochHolding {
    /// The tenure that it began with, which tells its tickets and orders from those of earlier ones.
    id: u64,
    dispatcher: AlertDispatcher,
    writer: RecordWriter,
    sends: SendQueue,
    last_input: u64,
    /// The wall clock minus the monotonic one, when they were last read.
    clock_offset_ms: i64,
    /// Whether notifications go out although their records cannot be written.
    is_unrecorded: bool,
}

impl AlertCoordinator {
    pub(crate) fn on_view(&mut self, view: PlaneView, gate: ProposalGate, now: AlertTime) {
        let was_active = self.tenure().is_some();
        // Writes under an old fence are refused, so there is no use in holding on.
        let is_superseded = self.holding().is_some_and(|held| held.writer.fence != view.fence);
        if is_superseded || view.me != self.view.me || view.has_left {
            self.stage = CoordinatorStage::StandingBy;
        }

        if view.leader != self.view.leader {
            self.leader_changed_ms = now.monotonic_ms;
        }
        self.leading_ms = view.leads().then(|| self.leading_ms.unwrap_or(now.monotonic_ms));
        (self.view, self.gate) = (view, gate);

        // What the rules reported during a pause was dropped, so they have to start afresh.
        self.tenure += u64::from(!was_active && self.tenure().is_some());
    }

    pub(crate) fn set_config(&mut self, config: Arc<RoutingConfig>, now: AlertTime) {
        if Arc::ptr_eq(&self.config, &config) {
            return;
        }
        if let CoordinatorStage::Holding(held) = &mut self.stage {
            held.dispatcher_at(now).set_config(Arc::clone(&config), now.wall_ms);
        }
        self.config = config;
    }

    /// Runs the dispatcher's timers, and returns what has to be asked of the control plane.
    pub(crate) fn poll(&mut self, now: AlertTime) -> Option<CoordinatorTask> {
        let is_wanted = self.is_wanted();
        if let CoordinatorStage::Holding(held) = &mut self.stage {
            // Timers decide on messages, which a paused holder must leave to its successor.
            if is_wanted {
                held.dispatcher_at(now).on_timeout(now.wall_ms);
            }
            held.writer.push(held.dispatcher.take_step(), held.last_input);
            // With no other member, nobody else can send these, so they need not wait for the disk.
            if held.is_unrecorded && self.view.others.is_empty() {
                held.sends.extend(held.writer.take_unrecorded());
            }
        }
        if self.gate != ProposalGate::Open || now.monotonic_ms < self.retry_ms {
            return None;
        }

        match &mut self.stage {
            CoordinatorStage::StandingBy if is_wanted => self.take_over(now),
            CoordinatorStage::StandingBy | CoordinatorStage::Releasing => None,
            CoordinatorStage::Claimed(_) => Some(CoordinatorTask::Load),
            CoordinatorStage::Holding(held) => {
                // The release lets the successor start at once, so every outcome has to be written before it.
                let has_successor = self.view.leader.is_some_and(|id| id != self.view.me);
                if has_successor && held.is_settled() {
                    let release = held.writer.fence.release();
                    self.stage = CoordinatorStage::Releasing;
                    return Some(CoordinatorTask::Propose(release));
                }
                held.writer.next_command().map(CoordinatorTask::Propose)
            }
        }
    }

    pub(crate) fn on_proposal(&mut self, outcome: ProposalOutcome, now: AlertTime) {
        if !matches!(outcome, ProposalOutcome::Applied(_)) {
            self.retry_ms = now.monotonic_ms + RETRY_MS;
        }

        match (&mut self.stage, outcome) {
            (CoordinatorStage::StandingBy, ProposalOutcome::Applied(epoch)) => {
                self.view.fence = AlertingFence { epoch, holder: self.view.me };
                self.stage = CoordinatorStage::Claimed(self.view.fence);
            }
            (CoordinatorStage::Holding(held), _) => match held.writer.on_outcome(outcome) {
                WriteProgress::Applied(notifications) => {
                    held.is_unrecorded = false;
                    held.sends.extend(notifications);
                }
                WriteProgress::Failed => held.is_unrecorded = self.view.others.is_empty(),
                // The refusal came through the log, which proves the epoch as well as a write would.
                WriteProgress::Full => {
                    held.is_unrecorded = true;
                    held.sends.extend(held.writer.take_unrecorded());
                }
                WriteProgress::Fenced => self.stage = CoordinatorStage::StandingBy,
            },
            // A failed claim is made again, and a successor gets by without the release.
            _ => self.stage = CoordinatorStage::StandingBy,
        }
    }

    /// Goes on where the last holder stopped. `seed` must be new each time: ids are made from it.
    pub(crate) fn restore(&mut self, snapshot: &RecordSnapshot, seed: u64, now: AlertTime) {
        // The writer takes its fence from the snapshot, and must not take over that of a later claim.
        if !matches!(self.stage, CoordinatorStage::Claimed(fence) if fence == snapshot.fence) {
            (self.stage, self.retry_ms) =
                (CoordinatorStage::StandingBy, now.monotonic_ms + RETRY_MS);
            return;
        }

        let mut dispatcher = snapshot.restore(Arc::clone(&self.config), seed, now.wall_ms);
        dispatcher.begin_epoch(snapshot.fence.epoch);

        self.tenure += 1;
        self.stage = CoordinatorStage::Holding(Box::new(EpochHolding {
            id: self.tenure,
            dispatcher,
            writer: RecordWriter::new(snapshot),
            sends: SendQueue::default(),
            last_input: 0,
            clock_offset_ms: now.wall_ms - now.monotonic_ms,
            is_unrecorded: false,
        }));
    }

    pub(crate) fn take_sendable(&mut self) -> Vec<SendOrder> {
        let CoordinatorStage::Holding(held) = &mut self.stage else { return Vec::new() };
        let started = held.sends.start();
        let order = |notification: Notification| SendOrder {
            holding: held.id,
            context: held.dispatcher.notification_context(&notification.id),
            notification,
            config: self.config.clone(),
        };
        started.into_iter().map(order).collect()
    }

    /// Whether the epoch in which an order was given is not known to be over.
    pub(crate) fn may_send(&self, order: &SendOrder) -> bool {
        self.holding().is_some_and(|held| held.id == order.holding)
    }

    pub(crate) fn on_delivery(
        &mut self,
        order: &SendOrder,
        outcome: DeliveryOutcome,
        now: AlertTime,
    ) {
        // In a later epoch the same id names a new attempt, which gets an outcome of its own.
        if let CoordinatorStage::Holding(held) = &mut self.stage
            && held.id == order.holding
        {
            // Counting the outcome as an input keeps the epoch from being released before it is written.
            held.last_input += 1;
            held.sends.finish(&order.notification.channel);
            held.dispatcher_at(now).on_outcome(&order.notification.id, outcome, now.wall_ms);
        }
    }

    /// Returns a number while this broker is active, and another one each time that it becomes so.
    pub(crate) fn tenure(&self) -> Option<u64> {
        self.dispatcher().map(|_| self.tenure)
    }

    /// Returns the dispatcher, if this broker does the alerting.
    pub fn dispatcher(&self) -> Option<&AlertDispatcher> {
        self.holding().filter(|_| self.is_wanted()).map(|held| &held.dispatcher)
    }

    /// Returns the dispatcher for one input, if this broker is active.
    pub(crate) fn begin_input(&mut self, now: AlertTime) -> Option<&mut AlertDispatcher> {
        self.tenure()?;
        let CoordinatorStage::Holding(held) = &mut self.stage else { return None };
        held.last_input += 1;
        Some(held.dispatcher_at(now))
    }

    pub(crate) fn last_input(&self) -> Option<InputTicket> {
        self.holding().map(|held| InputTicket { holding: held.id, input: held.last_input })
    }

    pub(crate) fn fate(&self, ticket: InputTicket) -> InputFate {
        match self.holding().filter(|held| held.id == ticket.holding) {
            None => InputFate::Unknown,
            Some(held) if ticket.input <= held.writer.agreed_input => InputFate::Agreed,
            Some(held) if held.is_unrecorded => InputFate::Unrecorded,
            Some(_) => InputFate::Waiting,
        }
    }

    /// Pauses for good, because the broker stops.
    pub(crate) fn stop(&mut self) {
        self.is_stopping = true;
    }

    /// Gives up whatever is still unsettled after [`Self::stop`].
    pub(crate) fn abandon(&mut self) {
        (self.stage, self.retry_ms) = (CoordinatorStage::Releasing, i64::MAX);
    }

    pub(crate) fn is_taking_over(&self) -> bool {
        self.is_wanted() && self.holding().is_none()
    }

    /// Whether nothing is being sent, and everything is written.
    pub(crate) fn is_settled(&self) -> bool {
        self.holding().is_none_or(EpochHolding::is_settled)
    }

    /// Returns whether this broker does the alerting without recording its steps.
    pub fn is_unrecorded(&self) -> bool {
        self.holding().is_some_and(|held| held.is_unrecorded)
    }

    pub(crate) fn leader_changed_ms(&self) -> i64 {
        self.leader_changed_ms
    }

    /// Returns what it last saw of the control plane.
    pub fn view(&self) -> &PlaneView {
        &self.view
    }

    pub(crate) fn gate(&self) -> &ProposalGate {
        &self.gate
    }

    fn take_over(&mut self, now: AlertTime) -> Option<CoordinatorTask> {
        // Without a claim, an idle standalone broker writes nothing, and one with a full disk still starts.
        if self.view.is_standalone() {
            self.stage = CoordinatorStage::Claimed(AlertingFence::default());
            return Some(CoordinatorTask::Load);
        }

        // A living predecessor may still record what it has sent, which then is not sent twice.
        let is_early = now.monotonic_ms < self.leading_ms? + HANDOVER_MS;
        if is_early && self.view.is_other_holder_up {
            return None;
        }
        Some(CoordinatorTask::Propose(self.view.fence.claim(self.view.me)))
    }

    fn is_wanted(&self) -> bool {
        // The only member of a cluster loses its lead when its disk is full, but nobody can take its place.
        let is_unrivalled = self.view.others.is_empty() && self.holding().is_some();
        let is_allowed = matches!(self.gate, ProposalGate::Open | ProposalGate::Held);
        (self.view.leads() || is_unrivalled) && is_allowed && !self.is_stopping
    }

    fn holding(&self) -> Option<&EpochHolding> {
        let CoordinatorStage::Holding(held) = &self.stage else { return None };
        Some(held)
    }
}

impl EpochHolding {
    /// Returns the dispatcher, having told it of any step of the wall clock.
    fn dispatcher_at(&mut self, now: AlertTime) -> &mut AlertDispatcher {
        // Both clocks run at the same pace, so their distance jumps when the wall clock is set.
        let offset_ms = now.wall_ms - now.monotonic_ms;
        let step_ms = offset_ms - std::mem::replace(&mut self.clock_offset_ms, offset_ms);
        if CLOCK_STEP_MS_MIN < step_ms.abs() {
            self.dispatcher.on_clock_step(step_ms);
        }
        &mut self.dispatcher
    }

    fn is_settled(&self) -> bool {
        self.sends.is_empty()
            && self.writer.is_idle()
            && self.writer.agreed_input == self.last_input
    }
}

impl std::fmt::Debug for AlertCoordinator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AlertCoordinator").field("view", &self.view).finish_non_exhaustive()
    }
}

/// How long a new leader waits for a living predecessor to record its last outcomes.
const HANDOVER_MS: i64 = 3_000;
const RETRY_MS: i64 = 500;
/// Smaller differences come from reading the two clocks one after the other.
const CLOCK_STEP_MS_MIN: i64 = 1_000;
