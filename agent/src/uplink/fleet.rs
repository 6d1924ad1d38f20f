//! Holds the configuration versions and questions that a broker has sent, until the uplink's caller takes
//! them.
//!
//! Only the newest version is kept. Questions beyond [`ASKED_MAX`] are answered with a refusal.

use crate::remote_config::PushedVersion;
use bytes::Bytes;
use std::collections::VecDeque;
use strobe_wire::fleet_config::DIGEST_WANTS_PIPELINES;
use strobe_wire::message::{ControlMessage, HostQuestionKind, encode};

/// A question that a broker asks about this host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BrokerQuestion {
    /// The id to answer with, or 0 if no answer is expected.
    pub id: u64,
    /// What is being asked.
    pub kind: HostQuestionKind,
}

#[derive(Debug, Default)]
pub(super) struct FleetMessages {
    /// Whether the current broker understands answers and the configuration status.
    pub(super) is_supported: bool,
    /// The configuration status, which is repeated on every new connection.
    pub(super) config_status: Option<ControlMessage>,
    /// Whether each session begins with a request for the fleet's pipelines.
    pub(super) wants_pipelines: bool,
    pub(super) pushed: Option<PushedVersion>,
    pub(super) questions: VecDeque<BrokerQuestion>,
    pub(super) refused: Vec<u64>,
}

impl FleetMessages {
    /// Notes a session with a broker that understands these messages. Returns the status to send first.
    pub(super) fn welcomed(&mut self) -> Option<Bytes> {
        self.is_supported = true;
        let mut status = self.config_status.clone()?;
        if let ControlMessage::Configured { digest, .. } = &mut status
            && self.wants_pipelines
        {
            *digest = DIGEST_WANTS_PIPELINES;
        }
        Some(encode(&status))
    }

    pub(super) fn push_question(&mut self, id: u64, what: HostQuestionKind) {
        if self.questions.len() < ASKED_MAX {
            self.questions.push_back(BrokerQuestion { id, kind: what });
        } else if self.refused.len() < ASKED_MAX {
            self.refused.push(id);
        }
    }

    pub(super) fn disconnected(&mut self) {
        // Questions and offers belong to the connection. Only this host's status outlives it.
        let config_status = self.config_status.take();
        *self = Self { config_status, wants_pipelines: self.wants_pipelines, ..Self::default() };
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.pushed.is_none() && self.questions.is_empty() && self.refused.is_empty()
    }
}

const ASKED_MAX: usize = 4;
