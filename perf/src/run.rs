//! The loop that drives the fleet: the only place of this crate that reads the clock.

#![expect(clippy::disallowed_methods, reason = "the load generator's loop: it reads the clock")]

mod steering;

use crate::gaps::AckGaps;
use crate::load::{LoadPlan, LoadStats, SimulatedAgent};
use crate::process;
use crate::process::ProcessMeter;
use crate::rows::{HostModel, SectionLayout};
use mio::{Events, Interest, Poll, Token};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::link::{
    LinkConfig, LinkError, LinkSide, LinkSocket, OffloadMode, QuicLink, SocketConfig,
    SocketProgress,
};
use strobe_wire::pki::{
    CertificateAuthority, CertificateRole, CertificateSubject, PkiError, TlsIdentity,
};
use strobe_wire::schema::Schema;

/// The size and the duration of a load run.
#[derive(Clone, Debug)]
pub struct FleetLoad {
    /// The addresses that agents dial.
    pub brokers: Vec<SocketAddr>,
    /// How many hosts.
    pub agents: usize,
    /// How a host's series are divided into sections.
    pub shape: SectionLayout,
    /// Series per host.
    pub series: usize,
    /// How long rows are made, after all are connected.
    pub lasting: Duration,
    /// Time between two ticks of a host.
    pub interval: Duration,
    /// How long the last acknowledgements are waited for.
    pub drain: Duration,
    /// The broker's process, to be measured.
    pub broker_pid: Option<u32>,
}

/// What a run found.
#[derive(Debug)]
pub struct LoadOutcome {
    /// Counts and latencies.
    pub tally: LoadStats,
    /// Frames that were never acknowledged.
    pub lost: u64,
    /// Seconds in which rows were made.
    pub seconds: f64,
    /// Seconds until all were welcomed.
    pub connect_seconds: f64,
    /// CPU of this process in those seconds, ns.
    pub generator_cpu_ns: u64,
    /// The broker's CPU time while the agents connected.
    pub connect_cpu_ns: Option<u64>,
    /// The broker's CPU and memory while rows were made.
    pub broker: Option<ProcessMeter>,
    /// For each host: the frames it made, and the gaps between its acknowledgements.
    pub hosts: Vec<(u64, AckGaps)>,
}

/// Why a run could not be made.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A socket or the poll failed.
    #[error("{what}: {why}; is the limit of open files (ulimit -n) above the number of agents?")]
    Io {
        /// What was being done.
        what: &'static str,
        /// The system's reason.
        why: io::Error,
    },
    /// A certificate could not be issued.
    #[error("making the agents' certificates: {0}")]
    Pki(#[from] PkiError),
    /// An agent's QUIC link could not be created.
    #[error("making an agent's link: {0}")]
    Link(#[from] LinkError),
    /// The system gave no random numbers.
    #[error("the system gives no randomness: {0}")]
    Random(getrandom::Error),
    /// Not everything was acknowledged.
    #[error("{lost} frames were not acknowledged in {seconds} s: {reasons:?}")]
    Replay {
        /// The number of unacknowledged frames.
        lost: u64,
        /// How long the run waited.
        seconds: u64,
        /// Why connections ended.
        reasons: Vec<String>,
    },
    /// Not all agents were welcomed.
    #[error("{welcomed} of {agents} agents were welcomed in {seconds} s: {reasons:?}")]
    Connect {
        /// The number of agents that were welcomed.
        welcomed: u64,
        /// The number of all agents.
        agents: usize,
        /// How long the run waited.
        seconds: u64,
        /// Why connections ended.
        reasons: Vec<String>,
    },
}

/// The hosts of a fleet with their sockets, on one thread.
pub(crate) struct FleetDriver {
    plan: Arc<LoadPlan>,
    poll: Poll,
    events: Events,
    members: Vec<FleetMember>,
    /// When to step which member. Each has at most one timer.
    timers: BTreeSet<(Instant, usize)>,
    stats: LoadStats,
    epoch: (Instant, SystemTime),
}

struct FleetMember {
    agent: SimulatedAgent,
    link: QuicLink,
    socket: LinkSocket,
    wake: Option<Instant>,
}

/// A host's past rows, as its spool would hold them.
#[derive(Clone, Debug)]
pub(crate) struct HostHistory {
    /// The host's instance name.
    pub instance: String,
    /// Times in ms, and the values of all sections at each.
    pub rows: Vec<(i64, Vec<u64>)>,
}

/// A host whose past rows are to be sent.
#[derive(Debug)]
pub(crate) struct ReplayedHost {
    /// Who the host connects as.
    pub identity: HostIdentity,
    /// The rows that it sends.
    pub history: HostHistory,
}

/// Who a simulated host is: its certificate and its ids.
#[derive(Debug)]
pub struct HostIdentity {
    /// Signed by the broker's authority.
    pub identity: TlsIdentity,
    /// The id that the certificate names.
    pub host: HostId,
    /// The id of this run of the agent.
    pub boot: BootId,
}

/// Certificates for `count` new hosts, signed here: a token is good for one enrolment only.
///
/// # Errors
/// No randomness, or the authority cannot sign.
pub fn hosts(
    authority: &CertificateAuthority,
    count: usize,
) -> Result<Vec<HostIdentity>, RunError> {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let mut hosts = Vec::with_capacity(count);
    for _ in 0..count {
        let (host, boot) = (HostId(random()?), BootId(random()?));
        let subject = CertificateSubject { role: CertificateRole::Agent, host };
        let identity = authority.issue(&subject, now_s, CERTIFICATE_S)?;
        hosts.push(HostIdentity { identity, host, boot });
    }
    Ok(hosts)
}

/// Connects all, makes rows, and waits until everything is acknowledged (or [`FleetLoad::drain`] is over).
///
/// # Errors
/// See [`RunError`]; frames that are not acknowledged are no error but [`LoadOutcome::lost`].
pub fn load(load: &FleetLoad, hosts: Vec<HostIdentity>) -> Result<LoadOutcome, RunError> {
    load_with(load, hosts, &mut || ControlFlow::Continue(()))
}

/// Like [`load`], but calls `meanwhile` after every turn of the loop while rows are made; it may end the
/// run.
///
/// # Errors
/// As [`load`].
pub(crate) fn load_with(
    load: &FleetLoad,
    hosts: Vec<HostIdentity>,
    meanwhile: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<LoadOutcome, RunError> {
    let model = HostModel::new(load.shape, load.series);
    let mut fleet =
        FleetDriver::new(LoadPlan::new(load.brokers.clone(), model, load.interval), hosts)?;
    let before = load.broker_pid.and_then(process::cpu_ns);
    let connect_seconds = fleet.connect()?;

    let mut broker = load.broker_pid.and_then(ProcessMeter::begin);
    let own_cpu_ns = || process::cpu_ns(std::process::id()).unwrap_or(0);
    let own_before = own_cpu_ns();
    let began = Instant::now();
    fleet.start(began, load.interval);
    let mut next_reading = began + READING_INTERVAL;
    while began.elapsed() < load.lasting {
        fleet.turn(next_reading.min(began + load.lasting))?;
        if next_reading <= Instant::now() {
            next_reading += READING_INTERVAL;
            broker.iter_mut().for_each(ProcessMeter::look);
        }
        if meanwhile().is_break() {
            break;
        }
    }

    let seconds = began.elapsed().as_secs_f64();
    broker.iter_mut().for_each(ProcessMeter::look);
    let generator_cpu_ns = own_cpu_ns().saturating_sub(own_before);

    fleet.stop();
    let drained_by = Instant::now() + load.drain;
    while fleet.unacked() != 0 && Instant::now() < drained_by {
        fleet.turn(drained_by)?;
    }
    let lost = fleet.unacked();
    fleet.close();

    let connect_cpu_ns = broker.as_ref().zip(before).map(|(meter, before)| meter.begun_ns - before);
    let hosts = fleet
        .members
        .iter()
        .map(|member| (member.agent.made(), member.agent.gaps().clone()))
        .collect();
    let tally = fleet.stats;
    Ok(LoadOutcome {
        tally,
        lost,
        seconds,
        connect_seconds,
        generator_cpu_ns,
        connect_cpu_ns,
        broker,
        hosts,
    })
}

/// Sends what each host has, and waits until all of it is acknowledged.
///
/// # Errors
/// See [`RunError`].
pub(crate) fn replay_histories(
    broker: SocketAddr,
    schemas: Vec<Schema>,
    hosts: Vec<ReplayedHost>,
) -> Result<(), RunError> {
    let plan = LoadPlan::new(vec![broker], HostModel::given(schemas), Duration::from_secs(15));
    let (hosts, past): (Vec<_>, Vec<_>) =
        hosts.into_iter().map(|host| (host.identity, host.history)).unzip();
    let mut fleet = FleetDriver::new(plan, hosts)?;
    let mut unsent = Vec::with_capacity(past.len());
    for (member, past) in fleet.members.iter_mut().zip(past) {
        member.agent.name(past.instance);
        unsent.push(past.rows.into_iter());
    }
    fleet.connect()?;

    let deadline = Instant::now() + REPLAY_TIMEOUT;
    let mut all_sent = false;
    while !all_sent || fleet.unacked() != 0 {
        all_sent = true;
        for (index, rows) in unsent.iter_mut().enumerate() {
            let now = Instant::now();
            let agent = &mut fleet.members[index].agent;
            let before = rows.len();
            while agent.has_room()
                && let Some((at_ms, values)) = rows.next()
            {
                agent.push(now, at_ms * 1_000_000, &values, &mut fleet.stats);
            }
            all_sent &= rows.len() == 0;
            if rows.len() != before {
                fleet.schedule(index, Some(now));
            }
        }

        if deadline < Instant::now() {
            let (lost, reasons) = (fleet.unacked(), std::mem::take(&mut fleet.stats.reasons));
            return Err(RunError::Replay { lost, seconds: REPLAY_TIMEOUT.as_secs(), reasons });
        }
        fleet.turn(Instant::now() + Duration::from_millis(20))?;
    }
    fleet.close();
    Ok(())
}

/// Connects all hosts, and lets `push_due` give each its rows every few milliseconds, until it ends the run.
pub(crate) fn feed(
    plan: LoadPlan,
    hosts: Vec<HostIdentity>,
    instance: fn(usize) -> String,
    mut push_due: impl FnMut(usize, &mut SimulatedAgent, &mut LoadStats) -> ControlFlow<()>,
) -> Result<(), RunError> {
    let mut fleet = FleetDriver::new(plan, hosts)?;
    for (index, member) in fleet.members.iter_mut().enumerate() {
        member.agent.name(instance(index));
    }
    fleet.connect()?;

    loop {
        let now = Instant::now();
        for index in 0..fleet.members.len() {
            let made_before = fleet.stats.made;
            if push_due(index, &mut fleet.members[index].agent, &mut fleet.stats).is_break() {
                fleet.close();
                return Ok(());
            }
            if made_before < fleet.stats.made {
                fleet.schedule(index, Some(now));
            }
        }

        let until = Instant::now() + Duration::from_millis(5);
        while Instant::now() < until {
            fleet.turn(until)?;
        }
    }
}

impl FleetDriver {
    pub(crate) fn new(plan: LoadPlan, hosts: Vec<HostIdentity>) -> Result<Self, RunError> {
        let mut fleet = Self {
            plan: Arc::new(plan),
            poll: Poll::new().map_err(io("making a poll"))?,
            events: Events::with_capacity(1024),
            members: Vec::with_capacity(hosts.len()),
            timers: BTreeSet::new(),
            stats: LoadStats::default(),
            epoch: (Instant::now(), SystemTime::now()),
        };

        for (index, host) in hosts.into_iter().enumerate() {
            let member = fleet.new_member(index, host)?;
            fleet.members.push(member);
        }
        Ok(fleet)
    }

    fn new_member(&self, index: usize, host: HostIdentity) -> Result<FleetMember, RunError> {
        let mut socket = LinkSocket::bind(&SocketConfig {
            bind: wildcard_address(self.plan.brokers[0]),
            offload: OffloadMode::Off,
            batch: 1,
            kernel_bytes: 0,
        })
        .map_err(io("binding an agent's socket"))?;
        socket.collect_errors();
        let interest = Interest::READABLE | Interest::WRITABLE;
        let registry = self.poll.registry();
        registry
            .register(socket.source(), Token(index), interest)
            .map_err(io("polling an agent's socket"))?;

        let link = QuicLink::new(&LinkConfig {
            identity: Some(host.identity),
            side: LinkSide::Agent,
            // A connection that was left lingers for three round trips.
            connections_max: 16,
            whole_datagrams: socket.keeps_datagrams_whole(),
            wall_s: self.epoch.1.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()),
            seed: None,
            accept: None,
        })?;
        let agent = SimulatedAgent::new(Arc::clone(&self.plan), host.host, host.boot);
        Ok(FleetMember { agent, link, socket, wake: None })
    }

    /// Connects all agents, and returns the seconds until the last one was welcomed.
    pub(crate) fn connect(&mut self) -> Result<f64, RunError> {
        let began = Instant::now();
        let agents = self.members.len();
        let timeout =
            CONNECT_TIMEOUT + Duration::from_millis(5) * u32::try_from(agents).unwrap_or(0);

        let mut dialled = 0;
        while self.stats.welcomed < agents as u64 {
            let under_way = dialled - usize::try_from(self.stats.welcomed).unwrap_or(0);
            let first = dialled;
            dialled = agents.min(dialled + HANDSHAKES_MAX.saturating_sub(under_way));
            for index in first..dialled {
                self.members[index].agent.dial(Instant::now());
                self.schedule(index, Some(Instant::now()));
            }

            if timeout < began.elapsed() {
                return Err(RunError::Connect {
                    welcomed: self.stats.welcomed,
                    agents,
                    seconds: timeout.as_secs(),
                    reasons: std::mem::take(&mut self.stats.reasons),
                });
            }
            self.turn(began + timeout)?;
        }
        Ok(began.elapsed().as_secs_f64())
    }

    /// Waits until something is due, at most until `until`, and does it.
    fn turn(&mut self, until: Instant) -> Result<(), RunError> {
        let now = Instant::now();
        let next = self.timers.first().map_or(until, |(at, _)| (*at).min(until));
        let wait = next.saturating_duration_since(now);
        match self.poll.poll(&mut self.events, Some(wait)) {
            Err(why) if why.kind() != io::ErrorKind::Interrupted => {
                return Err(RunError::Io { what: "polling", why });
            }
            _ => {}
        }

        let ready: Vec<usize> = self.events.iter().map(|event| event.token().0).collect();
        for index in ready {
            self.step(index)?;
        }

        // The due members are collected first, since a step may set another timer that is due at once.
        let now = Instant::now();
        let due: Vec<usize> =
            self.timers.range(..=(now, usize::MAX)).map(|(_, index)| *index).collect();
        for index in due {
            self.step(index)?;
        }
        Ok(())
    }

    fn step(&mut self, index: usize) -> Result<(), RunError> {
        let now = Instant::now();
        let wall_ns = self.wall_ns(now);
        let Some(FleetMember { agent, link, socket, .. }) = self.members.get_mut(index) else {
            return Ok(());
        };

        let received = socket.receive(now, link).map_err(io("receiving"))?;
        socket.report_closed_ports(now, link);
        link.on_timeout(now);
        agent.act(now, wall_ns, link, &mut self.stats);
        let sent = if agent.is_quiet() { SocketProgress::Idle } else { socket.transmit(now, link) };

        // Room that sending has freed is reported as an event, which the next step handles.
        let has_more = received == SocketProgress::More || sent == SocketProgress::More;
        let next = if has_more {
            Some(now)
        } else {
            [agent.timeout(), link.timeout()].into_iter().flatten().min()
        };
        self.schedule(index, next);
        Ok(())
    }

    fn schedule(&mut self, index: usize, at: Option<Instant>) {
        let Some(member) = self.members.get_mut(index) else { return };
        if let Some(before) = member.wake.take() {
            self.timers.remove(&(before, index));
        }
        if let Some(at) = at {
            member.wake = Some(at);
            self.timers.insert((at, index));
        }
    }

    /// Spreads the hosts' ticks evenly over the interval.
    pub(crate) fn start(&mut self, now: Instant, interval: Duration) {
        let count = u32::try_from(self.members.len()).unwrap_or(u32::MAX).max(1);
        for index in 0..self.members.len() {
            let offset =
                interval.mul_f64(f64::from(u32::try_from(index).unwrap_or(0)) / f64::from(count));
            self.members[index].agent.start(now + offset);
            self.schedule(index, Some(now));
        }
    }

    pub(crate) fn stop(&mut self) {
        for member in &mut self.members {
            member.agent.stop();
        }
    }

    pub(crate) fn unacked(&self) -> u64 {
        self.members.iter().map(|member| member.agent.unacked() as u64).sum()
    }

    pub(crate) fn close(&mut self) {
        let now = Instant::now();
        for FleetMember { link, socket, .. } in &mut self.members {
            link.close_all(now, "the run is over");
            socket.transmit(now, link);
        }
    }

    fn wall_ns(&self, now: Instant) -> i64 {
        let (then, wall) = self.epoch;
        let since = wall.duration_since(UNIX_EPOCH).unwrap_or_default() + (now - then);
        i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
    }
}

/// Milliseconds since the epoch, for names of results.
pub(crate) fn wall_ms() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis())
}

/// Returns microseconds since the epoch, for comparing with timestamps of other processes on this machine.
pub(crate) fn wall_us() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}

/// Reads the monotonic clock for the rest of this crate.
#[must_use]
pub fn now() -> Instant {
    Instant::now()
}

/// Sleeps until the given moment.
pub(crate) fn sleep_until(at: Instant) {
    std::thread::sleep(at.saturating_duration_since(Instant::now()));
}

fn wildcard_address(broker: SocketAddr) -> SocketAddr {
    match broker {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    }
}

fn random() -> Result<u128, RunError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(RunError::Random)?;
    Ok(u128::from_le_bytes(bytes))
}

fn io(what: &'static str) -> impl FnOnce(io::Error) -> RunError {
    move |why| RunError::Io { what, why }
}

/// The time allowed for [`replay_histories`].
const REPLAY_TIMEOUT: Duration = Duration::from_secs(180);
/// Handshakes at once: both ends' work for one is about a millisecond.
const HANDSHAKES_MAX: usize = 64;
/// The time allowed for connecting, plus 5 ms for each agent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// How often memory is read. A reading walks the broker's pages, which is costly.
const READING_INTERVAL: Duration = Duration::from_secs(5);
/// A simulated host's certificate lives a day.
const CERTIFICATE_S: u64 = 24 * 3600;
