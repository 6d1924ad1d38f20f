//! Drives the agent's UDP socket and QUIC link, first to enrol and then to send frames.
//!
//! ```text
//!          token                          frames, renewals
//! Enrol -----------> identity.pem -----> Send
//!   ^------------ the broker does not trust the certificate, and there is a token
//! ```
//!
//! A renewed certificate is used at once and saved. If saving fails, the next start finds the old one,
//! which is still valid for some time.

use super::endpoint::{bind, link};
use super::error::{AgentError, io_error};
use super::question_workers::{FinishedAnswer, QuestionWorkers};
use super::reload::Reloader;
use crate::clock;
use crate::config::AgentConfig;
use crate::delivery::DeliveryProgress;
#[cfg(feature = "logs")]
use crate::logs::{LogCollector, LogRoute};
use crate::recorder::BurstTrigger;
#[cfg(feature = "logs")]
use crate::remote_config::PushedVersion;
use crate::remote_config::{ConfigAction, RemoteConfig};
use crate::ring::RingReader;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use crate::spool::{ClockReading, Spool, SpoolConfig, SpoolCounters, UnsavedFrames};
use crate::state::{StateDirectory, StateError};
use crate::uplink::{BrokerQuestion, RenewedCertificate, Uplink, UplinkConfig, UplinkStatus};
use mio::{Interest, Registry, Waker};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use strobe_wire::back_off::BackOff;
use strobe_wire::enrol::{EnrolError, EnrolmentClient};
use strobe_wire::ids::Seq;
use strobe_wire::link::{
    DistrustReason, LinkError, LinkEvent, LinkSocket, QuicLink, SocketProgress,
};
use strobe_wire::lookup::AddressTurns;
#[cfg(feature = "logs")]
use strobe_wire::message::ControlMessage;
use strobe_wire::message::Hello;
use strobe_wire::pki::{
    CertificateRequest, CertificateRole, CertificateSubject, EnrolmentToken, TlsIdentity,
    fingerprint,
};

/// Connects the uplink's state machine to the socket, the spool and the state directory.
pub(super) struct NetworkDriver {
    pub(super) parts: NetworkParts,
    uplink: UplinkConfig,
    pub(super) registry: Registry,
    pub(super) socket: LinkSocket,
    pub(super) link: QuicLink,
    /// Opened before the first turn, if a spool is configured.
    pub(super) spool: Option<Spool>,
    /// An event that the sampler's thread left to the network's.
    pub(super) deferred_event: Option<LinkEvent>,
    /// Whether the socket is full. Only then is it polled for writability.
    pub(super) blocked: bool,
    questions: QuestionWorkers,
    addresses: AddressTurns,
    kernel_boot: Option<u128>,
}

/// What a [`NetworkDriver`] is given.
pub(super) struct NetworkParts {
    /// It comes first, so that the inputs save their positions before the state directory is unlocked.
    #[cfg(feature = "logs")]
    pub(super) logs: Option<LogCollector>,
    pub(super) broker: String,
    pub(super) state: StateDirectory,
    pub(super) identity: Option<TlsIdentity>,
    /// The token for the first enrolment, or for enrolling again.
    pub(super) token: Option<EnrolmentToken>,
    pub(super) hello: Hello,
    pub(super) ring: RingReader,
    pub(super) table: Arc<SchemaTableState>,
    pub(super) spool: Option<SpoolConfig>,
    pub(super) spool_counters: Arc<SpoolCounters>,
    pub(super) delivery: Arc<DeliveryProgress>,
    pub(super) status: Arc<Mutex<UplinkStatus>>,
    /// Fired when the broker asks for a burst.
    pub(super) trigger: BurstTrigger,
    /// The configuration in force.
    pub(super) config: AgentConfig,
    pub(super) remote_config: RemoteConfig,
    pub(super) reloader: Reloader,
}

/// What the link is currently used for.
pub(super) enum NetworkTask {
    /// Obtaining an identity: the attempt in progress, or the time of the next.
    Enrol {
        token: EnrolmentToken,
        attempt: Option<Box<EnrolmentClient>>,
        next: Instant,
        back_off: BackOff,
    },
    /// Sending frames.
    Send(Box<Uplink>),
}

impl NetworkDriver {
    pub(super) fn new(
        parts: NetworkParts,
        registry: Registry,
        waker: Arc<Waker>,
    ) -> Result<Self, AgentError> {
        // The broker's address is not known yet. The socket is replaced if it turns out to be IPv6.
        let mut socket = bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)))?;
        registry
            .register(socket.source(), SOCKET, Interest::READABLE)
            .map_err(io_error("register with the poller"))?;
        let link = link(&socket, parts.identity.clone())?;

        // The brokers learned in an earlier run let the agent connect while the configured one is down.
        let mut uplink = uplink_config(&parts.broker, &parts.hello);
        let known = parts.state.brokers().into_iter().filter(|known| *known != parts.broker);
        uplink.brokers.extend(known);

        let questions = QuestionWorkers::new(waker, parts.trigger.clone());
        let (spool, deferred_event, blocked) = (None, None, false);
        let addresses = AddressTurns::default();
        Ok(Self {
            kernel_boot: clock::kernel_boot(&parts.config.procfs),
            parts,
            uplink,
            registry,
            socket,
            link,
            spool,
            deferred_event,
            blocked,
            questions,
            addresses,
        })
    }

    /// Opens the spool, which reads everything that the last run left in it.
    pub(super) fn open_spool(&mut self) {
        let StateDirectory { host, boot, .. } = self.parts.state;
        let counters = Arc::clone(&self.parts.spool_counters);
        self.spool = self
            .parts
            .spool
            .clone()
            .map(|config| Spool::open_for_boot(config, host, boot, counters));
    }

    /// Returns the first task: enrolling if there is no identity, and otherwise sending.
    pub(super) fn first_task(&self, now: Instant) -> NetworkTask {
        match self.parts.token {
            Some(token) if self.parts.identity.is_none() => enrolment_task(token, now),
            _ => self.sending_task(now),
        }
    }

    /// Returns when the next turn is due at the latest.
    pub(super) fn timeout(&self, task: &NetworkTask) -> Option<Instant> {
        let of_task = match task {
            NetworkTask::Enrol { attempt: Some(enrol), .. } => Some(enrol.timeout()),
            NetworkTask::Enrol { next, .. } => Some(*next),
            NetworkTask::Send(uplink) => uplink.timeout(),
        };
        let remote_config = self.parts.remote_config.timeout();
        [of_task, self.link.timeout(), remote_config].into_iter().flatten().min()
    }

    /// Sends pending datagrams. Writability is polled only while the socket is full, because the poll would
    /// otherwise wake up for every datagram sent.
    pub(super) fn transmit(&mut self, now: Instant) -> Result<SocketProgress, AgentError> {
        let progress = self.socket.transmit(now, &mut self.link);
        let blocked = progress == SocketProgress::Blocked;
        if blocked != self.blocked {
            let interest = if blocked { WRITABLE } else { Interest::READABLE };
            self.registry
                .reregister(self.socket.source(), SOCKET, interest)
                .map_err(io_error("register with the poller"))?;
            self.blocked = blocked;
        }
        Ok(progress)
    }

    /// Handles events and timers, dials and queues frames. Returns a new task if the task has to change.
    pub(super) fn drive(
        &mut self,
        now: Instant,
        task: &mut NetworkTask,
    ) -> Result<Option<NetworkTask>, AgentError> {
        if let NetworkTask::Send(uplink) = task {
            uplink.set_awaited(self.parts.delivery.is_awaited());
        }

        // This comes first because the sampler fills the ring during enrolment too.
        self.spill(now, task);
        self.note_clocks();
        let NetworkTask::Send(uplink) = task else { return self.enrol(now, task) };

        // An event that the sampler's thread has deferred is older than those still in the link.
        while let Some(event) = self.deferred_event.take().or_else(|| self.link.poll()) {
            if matches!(event, LinkEvent::Connected { .. }) {
                self.addresses.worked();
                let (wall_ns, boottime_ns) = (clock::wall_ns(), clock::boottime_ns());
                uplink.set_clocks(TickTime { wall_ns, boottime_ns });
            }
            uplink.handle_event(now, &event, &mut self.link, &mut self.parts.ring);
        }

        if let Some(renewed) = uplink.renewed() {
            match self.renew(renewed) {
                Ok(()) => uplink.reconnect(now, &mut self.link, &mut self.parts.ring),
                Err(why) => log::warn!("cannot renew the certificate: {why}"),
            }
        }

        if let Some(brokers) = uplink.brokers() {
            if let Err(why) = self.parts.state.keep_brokers(&brokers) {
                log::warn!("cannot save the list of brokers: {why}");
            }

            // An uplink that is created after another enrolment starts from this list.
            self.uplink.brokers = brokers;
        }

        if let (Some(why), Some(token)) = (uplink.distrust(), self.parts.token)
            && would_enrolling_help(why, &token, self.parts.identity.as_ref())
        {
            log::warn!("enrolling again with the token: {}", uplink.status().last_error);
            self.spool.iter_mut().for_each(|spool| uplink.spool_held(spool));
            return Ok(Some(enrolment_task(token, now)));
        }

        uplink.on_timeout(now, &mut self.link, &mut self.parts.ring);
        if let Some(why) = uplink.take_warning() {
            log::warn!("uplink: {why}");
        }
        if let Some(broker) = uplink.wants(now) {
            let remote = self.resolve(&broker).and_then(|remote| self.match_family(remote));
            uplink.dial(now, &mut self.link, remote);
        }

        self.handle_fleet(now, uplink);
        #[cfg(feature = "logs")]
        self.route_logs(uplink);

        // Live frames go before spooled ones.
        uplink.pump(now, &mut self.link, &mut self.parts.ring, &self.parts.table);
        if let Some(spool) = &mut self.spool {
            uplink.replay(now, &mut self.link, spool, &self.parts.table);
            if let Some(why) = spool.take_warning() {
                log::warn!("{why}");
            }
        }
        self.note_delivery(now, uplink);
        Ok(None)
    }

    /// Publishes which frames are safe. During an outage, it also notes the others for the next run.
    fn note_delivery(&mut self, now: Instant, uplink: &Uplink) {
        let delivery = &self.parts.delivery;

        // The spool has the oldest frames, so no later one counts while some of them are only in its memory.
        if self.spool.as_ref().is_none_or(Spool::is_synced) {
            let spooled = self.spool.as_ref().and_then(Spool::boot_range);
            delivery.note_safe(Seq(spooled.map_or(0, |range| *range.end())));
            delivery.note_safe(uplink.acknowledged());
        }

        let Some(spool) = &mut self.spool else { return };
        spool.note_unsaved(uplink.outage(now).map(|waited| {
            let now = TickTime { wall_ns: clock::wall_ns(), boottime_ns: clock::boottime_ns() };
            let since_ns = now.wall_ns.saturating_sub(clock::ns(waited));
            UnsavedFrames { safe: delivery.safe(), sealed: delivery.sealed(), since_ns, now }
        }));
    }

    /// Has logs follow the metric session.
    #[cfg(feature = "logs")]
    fn route_logs(&mut self, uplink: &Uplink) {
        if let Some(logs) = &mut self.parts.logs
            && let Some(session) = uplink.session()
            && let Some(remote) = self.link.remote(session)
            && let Some(identity) = &self.parts.identity
        {
            logs.follow(LogRoute { remote, session }, identity);
        }
    }

    /// Runs a version's log pipelines. Returns the version, unless it is rejected because of them.
    #[cfg(feature = "logs")]
    fn accept_pipelines(&mut self, mut pushed: PushedVersion) -> Option<PushedVersion> {
        if let Some(logs) = &mut self.parts.logs
            && let Err(why) = logs.accept_pipelines(&mut pushed)
        {
            self.parts.remote_config.reject(pushed.version, why);
            return None;
        }
        Some(pushed)
    }

    /// Has a status cover the pipelines that run, so that the broker replaces them if they are not the right ones.
    #[cfg(feature = "logs")]
    fn with_pipelines_digest(&self, mut status: ControlMessage) -> ControlMessage {
        if let ControlMessage::Configured { digest, .. } = &mut status
            && let Some(logs) = &self.parts.logs
        {
            *digest = logs.pipelines().digest(self.parts.remote_config.running());
        }
        status
    }

    /// Moves the oldest frames to the spool if the ring is filling up.
    fn spill(&mut self, now: Instant, task: &mut NetworkTask) {
        let (Some(spool), ring) = (&mut self.spool, &mut self.parts.ring) else { return };
        match task {
            NetworkTask::Send(uplink) => {
                uplink.spill(now, &mut self.link, ring, spool, &self.parts.table);
            }
            NetworkTask::Enrol { .. } => spool.spill(now, ring, &self.parts.table),
        }
    }

    /// Saves all unacknowledged frames for the next run. Called when the agent stops.
    pub(super) fn spool_remaining(&mut self, now: Instant, task: &mut NetworkTask) {
        if let Some(spool) = &mut self.spool {
            if let NetworkTask::Send(uplink) = task {
                uplink.spool_held(spool);
            }
            spool.keep(&mut self.parts.ring, &self.parts.table, u64::MAX);
            spool.close(now);
        }
        self.note_clocks();
    }

    fn note_clocks(&mut self) {
        if let (Some(spool), Some(kernel_boot)) = (&mut self.spool, self.kernel_boot) {
            spool.note_clocks(ClockReading::now(kernel_boot));
        }
    }

    fn enrol(
        &mut self,
        now: Instant,
        task: &mut NetworkTask,
    ) -> Result<Option<NetworkTask>, AgentError> {
        let NetworkTask::Enrol { token, attempt, next, back_off } = task else { return Ok(None) };
        let outcome = match attempt {
            Some(enrol) => poll_enrolment(now, enrol, &mut self.link),
            None if now < *next => return Ok(None),
            None => self
                .resolve(&self.parts.broker.clone())
                .and_then(|remote| self.match_family(remote))
                .map_err(EnrolError::Lost)
                .and_then(|remote| {
                    let subject = CertificateSubject {
                        role: CertificateRole::Agent,
                        host: self.parts.state.host,
                    };
                    let request = CertificateRequest::load_or_create(&self.parts.state.dir)?;
                    EnrolmentClient::begin(now, &mut self.link, remote, *token, subject, request)
                })
                .map(|enrol| {
                    *attempt = Some(Box::new(enrol));
                    None
                }),
        };

        match outcome {
            Ok(None) => Ok(None),
            Ok(Some(identity)) => {
                // The token is spent, so an identity that cannot be saved is an error, unlike a
                // renewal.
                identity.save(&self.parts.state.dir).map_err(StateError::from)?;
                CertificateRequest::remove(&self.parts.state.dir);
                log::info!("enrolled as host {}", self.parts.state.host);
                self.addresses.worked();
                self.link.set_identity(identity.clone())?;
                self.parts.identity = Some(identity);
                self.parts.remote_config.on_enrolled();
                // A token can be used only once.
                self.parts.token = None;
                Ok(Some(self.sending_task(now)))
            }
            Err(error @ EnrolError::Refused(_)) if self.parts.identity.is_none() => {
                // With a refused token and no certificate there is nothing left to try.
                Err(error.into())
            }
            Err(error @ EnrolError::Refused(_)) => {
                // The certificate may become acceptable again, for example when the broker's clock is
                // corrected.
                log::error!("{error}; continuing with the existing certificate");
                self.link.close_all(now, "enrolment failed");
                self.parts.token = None;
                Ok(Some(self.sending_task(now)))
            }
            Err(error) => {
                // Anything but a refusal may be temporary, so retry with a growing delay.
                let wait = back_off.failed_evenly();
                log::warn!("{error}; retrying in {wait:.1?}");
                self.link.close_all(now, "enrolment failed");
                (*attempt, *next) = (None, now + wait);
                let mut status = self.parts.status.lock().unwrap_or_else(PoisonError::into_inner);
                status.last_error = error.to_string();
                Ok(None)
            }
        }
    }

    fn sending_task(&self, now: Instant) -> NetworkTask {
        let mut uplink = Uplink::new(self.uplink.clone(), now);
        uplink.set_config_status(self.parts.remote_config.standing());
        uplink.set_send_interval(
            self.parts.config.send_interval().filter(|_| self.parts.spool.is_some()),
        );
        #[cfg(feature = "logs")]
        if self.parts.logs.as_ref().is_some_and(|logs| logs.pipelines().runs_fleet()) {
            uplink.request_pipelines();
        }
        NetworkTask::Send(Box::new(uplink))
    }

    /// Handles configuration versions and questions from the broker.
    fn handle_fleet(&mut self, now: Instant, uplink: &mut Uplink) {
        let pushed = uplink.pushed();
        #[cfg(feature = "logs")]
        let offered_in = pushed.as_ref().and_then(|_| uplink.session());
        #[cfg(feature = "logs")]
        let pushed = pushed.and_then(|pushed| self.accept_pipelines(pushed));

        // Gathering the vitals copies the status, so it is done only when something needs them.
        if pushed.is_some() || self.parts.remote_config.is_on_trial() {
            let vitals = self.parts.reloader.reload_slot().vitals(&uplink.status());
            if let Some(pushed) = pushed {
                self.parts.remote_config.offered(now, pushed, vitals);
            }
            self.parts.remote_config.on_timeout(now, vitals);
        }

        while let Some(action) = self.parts.remote_config.poll() {
            match action {
                ConfigAction::Run(config) => {
                    if let Err(why) = self.reconfigure(now, &config, uplink) {
                        log::error!("cannot change the configuration: {why}");

                        // If the rollback itself has failed, rolling back again would loop.
                        if self.parts.remote_config.is_on_trial() {
                            self.parts.remote_config.failed(&why.to_string());
                        }
                    }
                }
                ConfigAction::Keep(pushed) => {
                    if let Err(why) = self.parts.state.keep_configuration(&pushed) {
                        log::warn!("cannot save the configuration for the next start: {why}");
                    }
                }
                ConfigAction::Tell(standing) => {
                    #[cfg(feature = "logs")]
                    let standing = self.with_pipelines_digest(standing);
                    uplink.set_config_status(standing);
                }
            }
        }

        // The version may set the labels by which its pipelines select this host, so lines wait until now.
        #[cfg(feature = "logs")]
        if let (Some(logs), Some(session)) = (&self.parts.logs, offered_in) {
            logs.confirm_pipelines(session);
        }

        while let Some(BrokerQuestion { id, kind }) = uplink.next_question() {
            if let Some(answer) = self.questions.ask(id, kind, &self.parts.config) {
                uplink.answer(id, answer);
            }
        }
        while let Some(FinishedAnswer { id, answer }) = self.questions.poll() {
            uplink.answer(id, answer);
        }
    }

    /// Puts a new configuration into force.
    fn reconfigure(
        &mut self,
        now: Instant,
        config: &AgentConfig,
        uplink: &mut Uplink,
    ) -> Result<(), AgentError> {
        self.parts.reloader.reload(config)?;
        self.parts.config = config.clone();

        let hello = &mut self.parts.hello;
        (hello.labels, hello.interval_ms) = (config.labels.0.clone(), config.interval_ms);
        self.uplink.hello = hello.clone();
        #[cfg(feature = "logs")]
        self.parts.logs.iter().for_each(|logs| logs.set_host(hello));

        // Labels and interval are part of `Hello`, so a change of either takes a new connection.
        uplink.set_hello(now, hello.clone(), &mut self.link, &mut self.parts.ring);

        if let Some(spool) = &mut self.spool {
            spool.resize(config.spool_bytes);
        }
        Ok(())
    }

    /// Uses a renewed certificate for future connections, and saves it.
    fn renew(&mut self, new: RenewedCertificate) -> Result<(), LinkError> {
        let old = self.parts.identity.as_ref().ok_or(LinkError::NoIdentity("a renewal"))?;
        let identity = old.renewed(new.key_der, new.certificate_der, &new.ca_der)?;
        self.link.set_identity(identity.clone())?;

        match identity.save(&self.parts.state.dir) {
            Ok(()) => log::info!("renewed the certificate"),
            Err(why) => log::warn!("the renewed certificate is in use, but cannot be saved: {why}"),
        }
        self.parts.identity = Some(identity);
        Ok(())
    }

    /// Resolves a broker's name. This blocks, but the sampler does not wait for it.
    fn resolve(&mut self, broker: &str) -> Result<SocketAddr, String> {
        self.addresses.next(broker).map_err(|why| format!("resolving {why}"))
    }

    /// Replaces the socket if its address family is not that of `remote`.
    fn match_family(&mut self, remote: SocketAddr) -> Result<SocketAddr, String> {
        let bound = self.socket.local_addr().map_err(|error| error.to_string())?;
        if bound.is_ipv4() != remote.is_ipv4() {
            let any = match remote {
                SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
                SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
            };
            let mut socket = bind(any).map_err(|error| error.to_string())?;
            self.registry
                .register(socket.source(), SOCKET, Interest::READABLE)
                .map_err(|error| error.to_string())?;

            // The new socket is registered for reading only. Dropping the old one removes it from the poll.
            self.blocked = false;
            self.socket = socket;
        }
        Ok(remote)
    }

    /// Publishes the uplink's status. Returns whether no acknowledgement is to be expected.
    pub(super) fn publish_status(&self, task: &NetworkTask) -> bool {
        let NetworkTask::Send(uplink) = task else { return true };
        let mut status = self.parts.status.lock().unwrap_or_else(PoisonError::into_inner);
        uplink.show(&mut status);
        !status.streaming || status.unacknowledged == 0
    }
}

fn enrolment_task(token: EnrolmentToken, now: Instant) -> NetworkTask {
    NetworkTask::Enrol {
        token,
        attempt: None,
        next: now,
        back_off: BackOff::even(RETRY_MIN, RETRY_MAX),
    }
}

fn poll_enrolment(
    now: Instant,
    enrol: &mut EnrolmentClient,
    link: &mut QuicLink,
) -> Result<Option<TlsIdentity>, EnrolError> {
    while let Some(event) = link.poll() {
        if let Some(identity) = enrol.on_event(now, &event, link)? {
            return Ok(Some(identity));
        }
    }
    enrol.on_timeout(now)?;
    Ok(None)
}

fn uplink_config(broker: &str, hello: &Hello) -> UplinkConfig {
    // The boot id differs from agent to agent, which is all that the back-off's jitter needs.
    let [low, high] = [hello.boot, hello.boot >> 64]
        .map(|half| u64::try_from(half & u128::from(u64::MAX)).unwrap_or(1));
    UplinkConfig { brokers: vec![broker.to_owned()], hello: hello.clone(), seed: low ^ high }
}

/// Returns whether enrolling again could restore trust: either the broker rejects this agent's certificate,
/// or the operator has given a token of another authority than the one trusted so far.
fn would_enrolling_help(
    why: DistrustReason,
    token: &EnrolmentToken,
    identity: Option<&TlsIdentity>,
) -> bool {
    match why {
        DistrustReason::Expired | DistrustReason::Foreign => true,
        DistrustReason::BrokerForeign => {
            identity.is_some_and(|own| fingerprint(&own.ca_der) != token.fingerprint)
        }
        DistrustReason::BrokerExpired | DistrustReason::NotBroker => false,
    }
}

pub(super) const SOCKET: mio::Token = mio::Token(0);
const WRITABLE: Interest = Interest::READABLE.add(Interest::WRITABLE);
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
