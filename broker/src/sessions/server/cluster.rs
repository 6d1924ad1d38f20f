//! Dispatches what concerns the cluster: the control plane's events, traffic with other brokers, and agents
//! that belong to one of them.

use super::SessionServer;
use crate::sessions::cluster_link::ClusterLink;
use crate::sessions::error::SessionError;
use crate::sessions::fallback::{
    LiveHost, REPORT_PATH, REPORTED_HOSTS_MAX, encode_report, searching_hosts,
};
use crate::sessions::host_router::{AgentDismissal, HelloRoute, HostRouter};
use crate::sessions::peer_questions::PeerAnswer;
use crate::sessions::stream::{StreamAddress, StreamRole, StreamState};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Instant;
use strobe_broker_base::cluster::run::ClusterLinkParts;
use strobe_broker_base::cluster::{PeerMessage, PlaneCommand, PlaneEvent, ShardMap};
use strobe_wire::ids::HostId;
use strobe_wire::message::{ApiRequest, ControlMessage, Hello};

impl SessionServer {
    /// Makes this broker a member of a cluster. Its next certificate carries its id there.
    pub fn enter_cluster(&mut self, parts: ClusterLinkParts, now: Instant) {
        self.enrolment.issuer.enter_cluster(Arc::clone(&parts.authority), HostId(parts.me.into()));
        self.rollout.set_plane(parts.orders.clone());

        // No owner is known until the control plane sends its first map.
        self.cluster = Some(ClusterLink::new(parts, now));
        self.router = HostRouter::default();
    }

    /// Sets where verdicts on configuration trials go. In a cluster, [`Self::enter_cluster`] does this.
    pub(crate) fn set_agreed(&mut self, plane: SyncSender<PlaneCommand>) {
        self.rollout.set_plane(plane);
    }

    /// Handles an event of the control plane.
    pub fn on_plane_event(&mut self, event: PlaneEvent, now: Instant, now_ms: i64) {
        match event {
            PlaneEvent::Outcome(ticket, outcome) => {
                let Some(cluster) = &mut self.cluster else { return };
                let step = self.agreements.on_outcome(
                    cluster,
                    &mut self.enrolment,
                    ticket,
                    outcome,
                    now_ms,
                );

                let sent = step.and_then(|answer| {
                    answer.map_or(Ok(()), |answer| self.send_last(answer.address, &answer.message))
                });
                if let Err(why) = sent {
                    log::debug!("cannot answer an enrolment: {why}");
                }
            }
            PlaneEvent::Revoked(revocations) => {
                // The next `advance` closes the connections that this affects.
                if let Err(why) = self.registry.refuse(&revocations) {
                    log::error!(
                        "cannot save revocations, so they last only until a restart: {why}"
                    );
                }
            }
            PlaneEvent::Desired(desired) => self.rollout.on_desired(desired),
            PlaneEvent::Map(map) => self.on_map(map, now, now_ms),
        }
    }

    /// Sends a message of the control plane to another broker, or tells the plane that it cannot.
    pub fn send_peer_message(&mut self, message: PeerMessage, now: Instant) {
        let Some(cluster) = &mut self.cluster else { return };
        if let Some(address) = cluster.queue_for_peer(&mut self.connections, message, now) {
            self.flush(address);
        }
    }

    /// Sends a request to another broker. [`Self::poll_peer_answer`] returns the result under `ticket`.
    pub(crate) fn question(&mut self, to: u64, ticket: u64, request: ApiRequest) {
        let opened =
            self.cluster.as_ref().and_then(|cluster| cluster.open_stream(&mut self.link, to));
        let Some(address) = opened else { return self.questions.fail(ticket) };

        self.questions.ask(&mut self.connections, address, ticket, request);
        self.flush(address);
    }

    /// Cancels a request whose answer nobody waits for any more.
    pub(crate) fn forget_question(&mut self, ticket: u64) {
        if let Some(address) = self.questions.cancel(ticket) {
            self.reset_stream(address);
        }
    }

    /// Returns the next result of a [`Self::question`].
    pub(crate) fn poll_peer_answer(&mut self) -> Option<PeerAnswer> {
        self.questions.poll()
    }

    /// Welcomes an agent, redirects it, or lets it wait.
    pub(super) fn route_hello(
        &mut self,
        address: StreamAddress,
        hello: Hello,
        now: Instant,
        now_ms: i64,
    ) -> Result<(), SessionError> {
        let silent_broker = &self.connections.stream(address)?.resume.silent_broker;
        let Some(cluster) = &mut self.cluster else {
            let Some(hello) = self.vetted(address, hello, now_ms)? else { return Ok(()) };
            return self.welcome(address, &hello, now, now_ms);
        };

        // The hello is unchecked so far, and an agent must not make another host seem alive.
        let host = HostId(hello.host);
        let is_own_id =
            self.connections.subject(address.conn).is_some_and(|subject| subject.host == host);
        if is_own_id && !silent_broker.is_empty() {
            self.router.fallbacks.note_search(host, now);
        }

        let may_replace =
            |owner| self.pipeline.is_storing() && cluster.connected().any(|id| id == owner);
        let reply = match self.router.route(address, hello, silent_broker, may_replace, now) {
            HelloRoute::Accept(hello) => {
                let Some(hello) = self.vetted(address, hello, now_ms)? else { return Ok(()) };

                // What the agent claims is acted on only after `welcome` has checked who it is.
                self.welcome(address, &hello, now, now_ms)?;
                if let Ok(stream) = self.connections.stream(address) {
                    self.agents.skip_acknowledged_elsewhere(&hello, &stream.resume);
                    self.router.note_welcome(host, stream.session()?, now);
                }
                if let Some(cluster) = &mut self.cluster {
                    // A namesake has another name in its series than it reports.
                    let known = self.registry.host(host);
                    cluster.register_host(known.as_ref().map_or(&hello, |it| &it.hello), now_ms);
                }

                // With this list the agent can find another broker if this one fails.
                self.router.brokers_message()
            }
            HelloRoute::Redirect(owner) => self.router.redirect(owner),
            HelloRoute::Wait { suspect } => {
                if let Some(owner) = suspect {
                    cluster.ping(&mut self.link, owner, now);
                }
                return Ok(());
            }
        };
        self.send(address, &reply)
    }

    /// Sends away the agents that have waited long enough, and those that are ready to follow their shard.
    pub(super) fn dismiss_agents(&mut self, now: Instant) {
        let Some(cluster) = &mut self.cluster else { return };
        let waited = self.router.dismiss_waiting(&mut self.link, cluster, now);
        let settled =
            self.router.dismiss_settled(&self.agents, &self.pipeline, &self.pending_acks, now);

        for AgentDismissal { address, owner } in waited.into_iter().chain(settled) {
            let redirect =
                owner.map(|owner| self.router.redirect(owner)).map_err(SessionError::from);
            if let Err(why) = redirect.and_then(|redirect| self.send(address, &redirect)) {
                self.disconnect(address.conn, &why.to_string(), now);
            }
        }
    }

    /// Keeps up the connections to other brokers, and the subscriptions to their live feeds.
    pub(super) fn check_peers(&mut self, now: Instant) {
        let Some(cluster) = self.cluster.as_mut().filter(|cluster| cluster.timeout() <= now) else {
            return;
        };

        for conn in cluster.check_peers(&mut self.link, now) {
            self.link.close(now, conn, "no reply");
            self.forget_connection(conn);
            if let Some(cluster) = &mut self.cluster {
                cluster.on_closed(conn, now);
            }
        }

        if let Some(cluster) = &self.cluster {
            self.router.review_sessions(&self.agents, &cluster.cut_off_from(now), now);
        }
        self.report_live_hosts(now);

        // A subscription brings every live row of a peer, so there is none while no dashboard is watching.
        if !self.feeds.needs_peers() {
            self.feeds.peer_streams().into_iter().for_each(|address| self.reset_stream(address));
            return;
        }

        let connected: Vec<u64> = self.cluster.iter().flat_map(ClusterLink::connected).collect();
        for broker in connected {
            if let Some(cluster) = &self.cluster
                && let Some(address) =
                    self.feeds.subscribe_at(&mut self.link, &mut self.connections, cluster, broker)
            {
                self.flush(address);
            }
        }
    }

    /// Tells other brokers which of their hosts are alive, but do not reach them.
    fn report_live_hosts(&mut self, now: Instant) {
        let report =
            self.router.fallbacks.take_report(|host| self.registry.last_seen_ms(host), now);
        // The last rows of such a host may be here, and not at its owner.
        self.registry.note_searching(searching_hosts(&report));

        let mut by_owner: BTreeMap<u64, Vec<LiveHost>> = BTreeMap::new();
        for live in report {
            if let Some(owner) = self.router.other_owner(live.host) {
                by_owner.entry(owner).or_default().push(live);
            }
        }

        for (owner, hosts) in &by_owner {
            for hosts in hosts.chunks(REPORTED_HOSTS_MAX) {
                let cluster = self.cluster.as_ref();
                let Some(address) =
                    cluster.and_then(|cluster| cluster.open_stream(&mut self.link, *owner))
                else {
                    break;
                };
                let request = ApiRequest {
                    method: "POST".to_owned(),
                    path: REPORT_PATH.to_owned(),
                    body: encode_report(hosts),
                    ..ApiRequest::default()
                };
                self.connections.add_stream(address, StreamState::new(StreamRole::Unassigned));

                // The next report takes the place of one that is lost.
                drop(self.send_last(address, &ControlMessage::ApiRequest(request)));
            }
        }
    }

    /// Applies a change of the cluster's members or of the shards' owners.
    fn on_map(&mut self, map: Arc<ShardMap>, now: Instant, now_ms: i64) {
        let Some(cluster) = &mut self.cluster else { return };
        cluster.set_members(&map, now);
        let brokers_changed = self.router.set_map(map, &self.agents, &mut self.connections, now);
        self.dismiss_log_streams(now);

        for (address, waiting) in self.router.take_waiting() {
            match self.route_hello(address, waiting.hello, now, now_ms) {
                // A hello that still waits keeps its deadline, or a series of maps could hold it for ever.
                Ok(()) => self.router.set_deadline(address, waiting.deadline),
                Err(why) => self.disconnect(address.conn, &why.to_string(), now),
            }
        }

        if brokers_changed {
            let brokers = self.router.brokers_message();
            for address in self.agents.live().values().copied().collect::<Vec<_>>() {
                if let Err(why) = self.send(address, &brokers) {
                    log::debug!("cannot send the list of brokers to an agent: {why}");
                }
            }
        }
    }
}
