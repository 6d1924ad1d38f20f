//! The uplink's part in managing a fleet: configuration versions, questions and answers.

use super::fleet::BrokerQuestion;
use super::{Uplink, UplinkState};
use crate::remote_config::PushedVersion;
use crate::ring::RingReader;
use std::time::{Duration, Instant};
use strobe_wire::link::QuicLink;
use strobe_wire::message::{ControlMessage, Hello, encode};

impl Uplink {
    /// Takes the version that the broker has offered, if any.
    pub fn pushed(&mut self) -> Option<PushedVersion> {
        self.fleet.pushed.take()
    }

    /// Takes the broker's next question, if any.
    pub(crate) fn next_question(&mut self) -> Option<BrokerQuestion> {
        for id in std::mem::take(&mut self.fleet.refused) {
            self.answer(
                id,
                Err("too many commands are pending on this host; retry later".to_owned()),
            );
        }
        self.fleet.questions.pop_front()
    }

    /// Sets the configuration status that this broker and all later ones are sent.
    pub fn set_config_status(&mut self, status: ControlMessage) {
        if self.fleet.is_supported {
            self.chunks.push_back(encode(&status));
        }
        self.fleet.config_status = Some(status);
    }

    /// Has every session begin with a request for the current version, including its log pipelines.
    #[cfg(feature = "logs")]
    pub(crate) fn request_pipelines(&mut self) {
        self.fleet.wants_pipelines = true;
    }

    /// Sends an answer. It is dropped if no broker is connected.
    pub fn answer(&mut self, id: u64, answer: Result<String, String>) {
        if self.fleet.is_supported && id != 0 {
            let good = answer.is_ok();
            let text = answer.unwrap_or_else(|why| why);
            self.chunks.push_back(encode(&ControlMessage::Answer { id, good, text }));
        }
    }

    /// Replaces the greeting. If it has changed, reconnects soon so that the broker gets it.
    pub fn set_hello(
        &mut self,
        now: Instant,
        hello: Hello,
        link: &mut QuicLink,
        ring: &mut RingReader,
    ) {
        if self.hello == hello {
            return;
        }

        self.hello = hello;
        if let Some(conn) = self.conn() {
            link.close(now, conn, "configuration changed; reconnecting");
            self.forget_connection(ring);
            // A whole fleet gets a new version at once, and should not reconnect at once.
            self.state = UplinkState::Waiting { until: now + self.back_off.spread(SPREAD) };
        }
    }
}

const SPREAD: Duration = Duration::from_millis(500);
