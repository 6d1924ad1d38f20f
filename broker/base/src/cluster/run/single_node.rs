//! The control plane's thread outside a cluster. It exists because the network loop must not wait for the state's
//! file to be written.

use super::queues::{PlaneMessage, PlaneSenders, PlaneThread};
use crate::cluster::{ALONE_FILE, ORDERS_MAX, PlaneCommand, SingleNode};
use crate::system::clock::monotonic;
use crate::system::error::BrokerError;
use crate::system::threads::spawn;
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};

/// Starts the thread on the file in `dir`, and tells the network loop of it.
pub(super) fn start(dir: &Path, network: &PlaneSenders) -> Result<PlaneThread, BrokerError> {
    let node = SingleNode::open(dir, monotonic()).map_err(BrokerError::Agreed)?;
    let (commands, queue) = sync_channel(ORDERS_MAX);
    let senders = network.clone();
    let thread = spawn("strobe-agreed", move || run(node, &queue, &senders))?;

    network.send(PlaneMessage::Alone(commands.clone()));
    Ok(PlaneThread { commands, thread })
}

/// Sets the file aside once a cluster has the state. It is kept, but never read again.
pub(super) fn retire_file(dir: &Path) {
    let path = dir.join(ALONE_FILE);
    let aside = dir.join(format!("{ALONE_FILE}.before-cluster"));
    // A failure does no harm: with the cluster's store there, this file is not opened again.
    match std::fs::rename(&path, aside) {
        Err(why) if why.kind() != std::io::ErrorKind::NotFound => {
            log::warn!("cannot rename the unused {}: {why}", path.display());
        }
        _ => {}
    }
}

fn run(mut node: SingleNode, commands: &Receiver<PlaneCommand>, network: &PlaneSenders) {
    loop {
        // Events come before the wait, so that the state read from the file is published at once.
        while let Some(event) = node.poll() {
            network.publish(event);
        }

        let stall = &network.health.disk().plane;
        stall.end_step();
        let received = commands.recv_timeout(node.timeout().saturating_duration_since(monotonic()));
        if !matches!(received, Ok(PlaneCommand::Stop) | Err(RecvTimeoutError::Disconnected)) {
            stall.begin_step();
        }
        match received {
            Ok(PlaneCommand::Stop) | Err(RecvTimeoutError::Disconnected) => return node.compact(),
            Ok(command) => node.take(command),
            Err(RecvTimeoutError::Timeout) => {}
        }
        node.on_timeout(monotonic());
    }
}
