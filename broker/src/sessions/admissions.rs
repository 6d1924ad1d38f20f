//! The network loop's end of the queues to [`strobe_broker_hosts::admission`].

use super::stream::StreamAddress;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, SyncSender};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_hosts::admission::{AdmissionOrder, AdmissionRequest};

#[derive(Debug)]
pub(crate) struct AdmissionQueues {
    /// When it is full, the newcomer's connection is closed, and it dials again.
    pub(super) requests: SyncSender<(StreamAddress, AdmissionRequest)>,
    /// The same for hellos, which must not wait behind requests that need a quorum.
    pub(super) hellos: SyncSender<(StreamAddress, AdmissionRequest)>,
    /// One for each request. The lock keeps the session server `Sync`.
    pub(super) answers: Mutex<Receiver<AdmissionAnswer>>,
}

type AdmissionAnswer = (StreamAddress, Result<AdmissionOrder, ServiceError>);
