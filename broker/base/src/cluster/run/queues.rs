//! The queues to and from the control plane's thread.
//!
//! Two lead to the network loop. Mail for other brokers is bounded, and dropped when the queue is full. The few
//! messages that must not be lost have a queue of their own.

use crate::cluster::{MAIL_MAX, PeerMessage, PlaneCommand, PlaneEvent};
use crate::system::broker_health::BrokerHealth;
use crate::system::threads::{join, wake};
use mio::Waker;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread::JoinHandle;
use strobe_wire::pki::CertificateAuthority;

/// What the network side needs to act as a member of a cluster.
#[derive(Debug)]
pub struct ClusterLinkParts {
    /// The cluster's certificate authority.
    pub authority: Arc<CertificateAuthority>,
    /// The cluster's id.
    pub cluster: u128,
    /// This broker's id in the cluster.
    pub me: u64,
    /// The queue to the control plane.
    pub orders: SyncSender<PlaneCommand>,
}

/// A message to the network loop that must not be lost.
#[derive(Debug)]
pub enum PlaneMessage {
    /// The broker belongs to a cluster from now on.
    InCluster(ClusterLinkParts),
    /// The broker belongs to no cluster, and its commands go to this queue.
    Alone(SyncSender<PlaneCommand>),
    Event(PlaneEvent),
}

/// The control plane's ends of the queues to the network loop.
#[derive(Clone, Debug)]
pub struct PlaneSenders {
    messages: Sender<PlaneMessage>,
    pub(super) peer_mail: SyncSender<PeerMessage>,
    pub(super) waker: Arc<Waker>,
    pub(super) health: BrokerHealth,
}

/// The network loop's ends of those queues.
#[derive(Debug)]
pub struct PlaneReceivers {
    pub messages: Receiver<PlaneMessage>,
    pub peer_mail: Receiver<PeerMessage>,
}

/// A running control plane thread, and the queue to it.
#[derive(Debug)]
pub(super) struct PlaneThread {
    pub(super) commands: SyncSender<PlaneCommand>,
    pub(super) thread: JoinHandle<()>,
}

/// Makes both ends of the queues to the network loop, which `waker` wakes.
pub fn queues(waker: Arc<Waker>, health: BrokerHealth) -> (PlaneSenders, PlaneReceivers) {
    let (message_sender, messages) = channel();
    let (mail_sender, peer_mail) = sync_channel(MAIL_MAX);
    let senders = PlaneSenders { messages: message_sender, peer_mail: mail_sender, waker, health };
    (senders, PlaneReceivers { messages, peer_mail })
}

impl PlaneSenders {
    /// Queues a message for the network loop's next turn.
    pub(super) fn send(&self, message: PlaneMessage) {
        // This fails only after the network loop has ended, when the whole broker is stopping.
        drop(self.messages.send(message));
    }

    /// Queues an event, and wakes the network loop for it.
    pub(super) fn publish(&self, event: PlaneEvent) {
        self.send(PlaneMessage::Event(event));
        wake(&self.waker);
    }
}

/// Ends the thread, if there is one, and waits for it.
pub(super) fn stop_thread(running: Option<PlaneThread>) {
    if let Some(PlaneThread { commands, thread }) = running {
        // A full queue means that the thread is stuck. It also ends once all senders are dropped.
        drop(commands.try_send(PlaneCommand::Stop));
        drop(commands);
        join(Some(thread));
    }
}
