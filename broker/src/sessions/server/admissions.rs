//! Dispatches to and from the thread that decides on admissions.

use super::SessionServer;
use crate::sessions::admissions::AdmissionQueues;
use crate::sessions::error::SessionError;
use crate::sessions::stream::StreamAddress;
use std::time::Instant;
use strobe_broker_base::cluster::released_join;
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::storage::registry::instance_of;
use strobe_broker_base::system::threads::lock;
use strobe_broker_hosts::admission::{AdmissionOrder, AdmissionRequest, is_live};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ControlMessage, Hello};

impl SessionServer {
    pub(crate) fn set_admissions(&mut self, queues: AdmissionQueues) {
        self.admissions = Some(queues);
    }

    pub(super) fn request_admission(
        &self,
        address: StreamAddress,
        request: AdmissionRequest,
    ) -> Result<(), SessionError> {
        let is_hello = matches!(request, AdmissionRequest::Hello(_));
        let queue =
            self.admissions.as_ref().map(|it| if is_hello { &it.hellos } else { &it.requests });
        let sent = queue.and_then(|it| it.try_send((address, request)).ok());
        sent.ok_or(SessionError::EnrolmentsPending)
    }

    /// Returns the hello as its host's grant has it, or `None` if it has to be vetted first. It is then routed again.
    pub(super) fn vetted(
        &mut self,
        address: StreamAddress,
        mut hello: Hello,
        now_ms: i64,
    ) -> Result<Option<Hello>, SessionError> {
        let grants = self.registry.grants();
        let is_vetted =
            self.connections.stream(address)?.vetted_instance.as_deref() == Some(&hello.instance);
        grants.impose_labels(&mut hello);

        // A new host may have enrolled at another broker a moment ago, so it is vetted even without a known grant.
        let is_known = || {
            self.registry.host(HostId(hello.host)).is_some_and(|known| {
                instance_of(&hello, &known.hello.instance) == known.hello.instance
                    && (is_live(&known, now_ms) || !grants.hosts.contains_key(&HostId(hello.host)))
            })
        };
        if grants.tokens.is_empty() || is_vetted || is_known() {
            return Ok(Some(hello));
        }
        self.request_admission(address, AdmissionRequest::Hello(hello)).map(|()| None)
    }

    pub(super) fn poll_admissions(&mut self, now: Instant, now_ms: i64) {
        self.follow_grants(now);
        while let Some((address, answer)) =
            self.admissions.as_ref().and_then(|it| lock(&it.answers).try_recv().ok())
        {
            if self.connections.stream(address).is_ok()
                && let Err(why) = self.on_admission(address, answer, now, now_ms)
            {
                self.on_bad_message(address, &why.to_string(), now);
            }
        }
    }

    /// Ends the sessions that began before this broker knew their hosts' grants. Their agents dial again.
    fn follow_grants(&mut self, now: Instant) {
        let grants = self.registry.grants();
        if std::mem::replace(&mut self.grants_mark, grants.mark) == grants.mark {
            return;
        }
        let lacks_labels = |session| {
            let host = self
                .agents
                .host(session)
                .filter(|id| grants.hosts.get(id).is_some_and(|it| !it.terms.labels.is_empty()));
            host.and_then(|id| self.registry.host(id)).is_some_and(|info| {
                let mut hello = info.hello.clone();
                grants.impose_labels(&mut hello);
                hello != info.hello
            })
        };
        for conn in Vec::from_iter(
            self.agents.live().iter().filter(|it| lacks_labels(*it.0)).map(|it| it.1.conn),
        ) {
            self.disconnect(conn, "the host lacks the labels of its token", now);
        }
    }

    fn on_admission(
        &mut self,
        address: StreamAddress,
        answer: Result<AdmissionOrder, ServiceError>,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let message = match answer {
            Ok(AdmissionOrder::Welcome(hello)) => {
                self.connections.stream_mut(address)?.vetted_instance =
                    Some(hello.instance.as_str().into());
                return self.route_hello(address, hello, now, now_ms);
            }
            Ok(AdmissionOrder::Sign(request)) => self.enrolment.grant(&request, now_ms),
            Ok(AdmissionOrder::Redeem { secret, broker }) => {
                let cluster = self.cluster.as_mut().ok_or(SessionError::NotClustered)?;
                return self.agreements.join(cluster, address, &secret, broker, now_ms);
            }
            Ok(AdmissionOrder::Joined(id)) => {
                self.cluster.as_ref().ok_or(SessionError::NotClustered)?.joined_message(id)
            }
            Ok(AdmissionOrder::Terms(terms)) => {
                let answer = terms.to_message();
                if self.link.knows_join(address.conn) {
                    answer
                } else {
                    released_join::write_answer(answer)
                }
            }
            Err(why) if why.is_temporary() => return Err(why.into()),
            Err(why) => {
                log::warn!(
                    "enrolment from {} rejected: {why}",
                    self.link.remote_text(address.conn)
                );
                self.enrolment.issuer.count_refused();
                ControlMessage::Refused { why: why.message }
            }
        };
        self.send_last(address, &message)
    }
}
