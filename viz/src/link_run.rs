//! The thread that keeps the link to a broker: it enrols once, connects, subscribes and carries calls.
//!
//! Each call has a bidirectional stream, and so has the subscription. When the connection ends, pending
//! calls are answered with 502 and the thread reconnects, after a pause that doubles up to 5 s and of which
//! half is random.

use mio::{Events, Interest, Poll, Token, Waker};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use strobe_wire::back_off::BackOff;
use strobe_wire::enrol::{EnrolError, EnrolmentClient};
use strobe_wire::ids::HostId;
use strobe_wire::link::{
    CloseReason, DistrustReason, LinkConfig, LinkError, LinkSide, LinkSocket, OffloadMode,
    QuicLink, SocketConfig, SocketProgress,
};
use strobe_wire::lookup::AddressTurns;
use strobe_wire::pki::{
    self, CertificateRequest, CertificateRole, CertificateSubject, PkiError, TlsIdentity,
};

use crate::brokers::BrokerRotation;
use crate::clock::{clock, wall_s};
use crate::port_probe::{PortProbe, REFUSED};
use crate::remote::{RemoteBroker, RemoteEnd, pair};
use crate::session::{BrokerSession, SessionParts};

/// The settings of the link to a broker.
#[derive(Clone, Debug)]
pub struct LinkSettings {
    /// `host:port` of the broker, or of several brokers of one cluster, separated by commas.
    pub broker: String,
    /// Enrolment token; needed while there is no identity in `dir`, or one that is refused.
    pub token: Option<pki::EnrolmentToken>,
    /// Where the identity is kept.
    pub dir: PathBuf,
}

/// The running link. Dropping it ends it.
#[derive(Debug)]
pub struct BrokerLink {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    /// Delivers the outcome of the enrolment. `None` if there was an identity already.
    enrolment: Option<Receiver<EnrolmentState>>,
}

/// The state of this dashboard's enrolment with the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EnrolmentState {
    /// It has its certificate.
    Done,
    /// The broker has not answered yet.
    Pending,
    /// The broker refused, for a reason that is logged. It is not asked again.
    Refused,
}

/// Why there can be no link.
#[derive(Debug, thiserror::Error)]
pub enum BrokerLinkError {
    /// There is no identity, and no token to get one with.
    #[error(
        "this dashboard is not enrolled yet: pass --token with a token from `strobe token create`"
    )]
    NoToken,
    /// A key or certificate cannot be loaded, used or saved.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// The QUIC link failed.
    #[error(transparent)]
    Link(#[from] LinkError),
    /// A system call failed.
    #[error("broker connection: {0}")]
    Io(#[from] io::Error),
    /// The enrolment failed.
    #[error(transparent)]
    Enrol(#[from] EnrolError),
}

impl BrokerLink {
    /// Starts the link's thread, which connects in the background. Returns the link and the backend it
    /// serves.
    ///
    /// # Errors
    /// There is neither a usable identity nor a token, or the thread cannot be set up.
    pub fn start(settings: LinkSettings) -> Result<(Self, RemoteBroker), BrokerLinkError> {
        let identity = TlsIdentity::load(&settings.dir, CertificateRole::Viz)?;
        if identity.is_none() && settings.token.is_none() {
            return Err(BrokerLinkError::NoToken);
        }

        let (remote, end) = pair();
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let poll = Poll::new()?;
        end.wake_by(Waker::new(poll.registry(), WAKER)?);
        let (enrolment_sender, enrolment) = sync_channel(1);
        let enrolment = identity.is_none().then_some(enrolment);

        let brokers = BrokerRotation::new(&settings.broker, &settings.dir);
        let addresses = AddressTurns::default();
        let link_loop = LinkLoop {
            settings,
            brokers,
            addresses,
            identity,
            poll,
            end,
            enrolment_sender,
            stop: stopped,
        };
        let thread = std::thread::Builder::new()
            .name("viz-link".to_owned())
            .spawn(move || link_loop.run())?;
        Ok((Self { stop, thread: Some(thread), enrolment }, remote))
    }

    /// Waits at most `wait` for the outcome of the enrolment.
    #[must_use]
    pub fn enrolment(&self, wait: Duration) -> EnrolmentState {
        let Some(enrolment) = &self.enrolment else { return EnrolmentState::Done };
        enrolment.recv_timeout(wait).unwrap_or(EnrolmentState::Pending)
    }
}

impl Drop for BrokerLink {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            // The thread may be parked in its pause between two connections.
            thread.thread().unpark();
            if thread.join().is_err() {
                log::error!("the broker connection thread panicked");
            }
        }
    }
}

/// The state of the link's thread that outlives a connection.
struct LinkLoop {
    settings: LinkSettings,
    brokers: BrokerRotation,
    addresses: AddressTurns,
    identity: Option<TlsIdentity>,
    poll: Poll,
    end: RemoteEnd,
    enrolment_sender: SyncSender<EnrolmentState>,
    stop: Arc<AtomicBool>,
}

impl LinkLoop {
    fn run(mut self) {
        // The standard library's hash keys are random enough for jitter.
        let seed = RandomState::new().hash_one(std::process::id());
        let mut back_off = BackOff::new(PAUSE_MIN, PAUSE_MAX, seed);
        while !self.is_stopping() {
            let began = clock();
            let ended = self.run_session();
            self.end.connected(false);
            let broker = self.brokers.advance();

            match ended {
                Ok(_) if self.is_stopping() => return,
                // Enrol again. The token pins its broker, so trying it at another one reveals nothing.
                Ok(
                    why @ CloseReason::Distrust(
                        DistrustReason::Expired
                        | DistrustReason::Foreign
                        | DistrustReason::BrokerForeign,
                    ),
                ) if self.settings.token.is_some() => {
                    log::warn!("the connection to {broker} closed: {why}; trying the token");
                    self.identity = None;
                }
                Ok(why) => {
                    log::warn!("the connection to {broker} closed: {why}");
                    self.end.trouble(&format!("the connection to {broker} closed: {why}"));
                }
                Err(BrokerLinkError::Enrol(
                    error @ (EnrolError::Refused(_) | EnrolError::Foreign(_)),
                )) => {
                    // The token is of no more use: it is valid once, and only at its own broker. A
                    // certificate on disk may be accepted again one day, so go on with that.
                    log::error!("{error}");
                    self.end.trouble(&error.to_string());
                    self.settings.token = None;
                    self.identity =
                        TlsIdentity::load(&self.settings.dir, CertificateRole::Viz).ok().flatten();
                    if self.identity.is_none() {
                        self.report_enrolment(EnrolmentState::Refused);
                        return;
                    }
                }
                Err(error) => {
                    log::warn!("the broker at {broker}: {error}");
                    self.end.trouble(&format!("the broker at {broker}: {error}"));
                }
            }

            // Only a session that lasted resets the back-off, so that a broker that accepts and closes at
            // once is not redialled at full speed.
            if began.elapsed() > PAUSE_MAX {
                back_off.succeeded();
            }

            self.end.refuse_calls();

            // Parked instead of asleep, so that dropping the link ends the pause.
            std::thread::park_timeout(back_off.failed());
        }
    }

    /// Reports the outcome of the enrolment. It is dropped if nobody listens or an earlier one is unread.
    fn report_enrolment(&self, enrolment: EnrolmentState) {
        let _ = self.enrolment_sender.try_send(enrolment);
    }

    fn is_stopping(&self) -> bool {
        self.stop.load(Ordering::Acquire)
    }

    /// Runs one session with the next broker until it ends, enrolling first if there is no identity.
    fn run_session(&mut self) -> Result<CloseReason, BrokerLinkError> {
        let broker = self.addresses.next(self.brokers.target())?;

        // Each session binds its own socket, since the next broker may be of the other address family.
        let any: SocketAddr = match broker {
            SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
            SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
        };
        let config =
            SocketConfig { bind: any, offload: OffloadMode::Auto, batch: 8, kernel_bytes: 1 << 20 };
        let mut socket = LinkSocket::bind(&config)?;
        let both = Interest::READABLE | Interest::WRITABLE;
        self.poll.registry().register(socket.source(), SOCKET, both)?;

        let mut link = QuicLink::new(&LinkConfig {
            identity: self.identity.clone(),
            side: LinkSide::Viz,
            connections_max: 4,
            whole_datagrams: socket.keeps_datagrams_whole(),
            wall_s: wall_s(),
            seed: None,
            accept: None,
        })?;

        if self.identity.is_none() {
            let identity = self.enrol(&mut socket, &mut link, broker)?;

            // Save it before anything else can fail: the token is spent.
            identity.save(&self.settings.dir)?;
            CertificateRequest::remove(&self.settings.dir);
            log::info!("enrolled with {broker}");
            link.set_identity(identity.clone())?;
            self.identity = Some(identity);
            self.settings.token = None;
            self.addresses.worked();
            self.report_enrolment(EnrolmentState::Done);
        }

        let identity = self.identity.clone().ok_or(BrokerLinkError::NoToken)?;
        let (dir, end, brokers) = (&self.settings.dir, &self.end, &mut self.brokers);
        let parts = SessionParts { link, broker, identity, dir, end, brokers };
        let mut session = BrokerSession::dial(clock(), parts)?;
        let ended = drive_session(&mut self.poll, &self.stop, &mut socket, &mut session);
        if session.was_connected() {
            self.addresses.worked();
        }

        // Whoever learns of the end from a failed call must not find the link up.
        if let Ok(why) = &ended {
            self.end.trouble(&format!("the connection to {broker} closed: {why}"));
        }
        self.end.connected(false);

        // The session may have renewed the certificate.
        self.identity = Some(session.finish());
        Ok(ended?)
    }

    fn enrol(
        &mut self,
        socket: &mut LinkSocket,
        link: &mut QuicLink,
        broker: SocketAddr,
    ) -> Result<TlsIdentity, BrokerLinkError> {
        let token = self.settings.token.ok_or(BrokerLinkError::NoToken)?;
        let subject = CertificateSubject { role: CertificateRole::Viz, host: HostId(0) };
        let request = CertificateRequest::load_or_create(&self.settings.dir)?;
        let mut enrol = EnrolmentClient::begin(clock(), link, broker, token, subject, request)?;
        let port_probe = PortProbe::send(broker);
        let mut events = Events::with_capacity(16);

        loop {
            let now = clock();
            let received = receive(socket, link, now)?;
            while let Some(event) = link.poll() {
                if let Some(identity) = enrol.on_event(now, &event, link)? {
                    socket.transmit(now, link);
                    return Ok(identity);
                }
            }

            enrol.on_timeout(now)?;
            if port_probe.is_refused() {
                return Err(io::Error::new(io::ErrorKind::ConnectionRefused, REFUSED).into());
            }
            if self.is_stopping() {
                return Err(EnrolError::Lost("stopped".to_owned()).into());
            }

            let sent = socket.transmit(now, link);
            wait(&mut self.poll, &mut events, link, now, [received, sent])?;
        }
    }
}

/// Moves a session's datagrams until it ends or viz stops.
fn drive_session(
    poll: &mut Poll,
    stop: &AtomicBool,
    socket: &mut LinkSocket,
    session: &mut BrokerSession<'_>,
) -> io::Result<CloseReason> {
    let mut events = Events::with_capacity(16);
    loop {
        let now = clock();
        let received = receive(socket, &mut session.link, now)?;
        session.turn(now);

        let stopping = stop.load(Ordering::Acquire);
        let over = session
            .close_reason()
            .or_else(|| stopping.then(|| CloseReason::Failed("stopped".to_owned())));
        if let Some(why) = over {
            // Tell the broker, so that it need not wait for a timeout.
            session.link.close_all(now, "the dashboard is shutting down");
            socket.transmit(now, &mut session.link);
            return Ok(why);
        }

        let sent = socket.transmit(now, &mut session.link);
        wait(poll, &mut events, &session.link, now, [received, sent])?;
    }
}

fn receive(
    socket: &mut LinkSocket,
    link: &mut QuicLink,
    now: Instant,
) -> io::Result<SocketProgress> {
    link.set_wall_s(wall_s());
    let received = socket.receive(now, link)?;
    link.on_timeout(now);
    Ok(received)
}

fn wait(
    poll: &mut Poll,
    events: &mut Events,
    link: &QuicLink,
    now: Instant,
    progress: [SocketProgress; 2],
) -> io::Result<()> {
    // Readiness is edge-triggered: with work left on the socket, no event would end the wait. The cap lets
    // the stop flag and the session's timers be checked.
    let until = link.timeout().map(|at| at.saturating_duration_since(now));
    let wait = match progress.contains(&SocketProgress::More) {
        true => Duration::ZERO,
        false => until.unwrap_or(WAIT_MAX).min(WAIT_MAX),
    };

    match poll.poll(events, Some(wait)) {
        Err(error) if error.kind() != io::ErrorKind::Interrupted => Err(error),
        _ => Ok(()),
    }
}

const SOCKET: Token = Token(0);
const WAKER: Token = Token(1);
const WAIT_MAX: Duration = Duration::from_millis(250);
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
