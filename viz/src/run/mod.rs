//! The event loop: it waits, moves bytes and keeps time. The protocols are in [`crate::http_connection`] and
//! [`crate::live`], which have neither clock nor socket.
//!
//! ```text
//! browser ⇄ ClientConnection ⇄ RequestQueue ⇄ workers
//! backend's feed ── bounded channel ──▶ LiveView ──▶ WebSockets
//! ```
//!
//! At the limits: connections over the maximum get 503; over the memory budget, responses wait and workers
//! get no new requests; a client that does not read for 30 s is closed; a slow WebSocket skips rows.

mod admission;
mod capacity;
mod clients;
mod requests;
mod strangers;
mod tails;

use crate::access::local_users::LocalUsers;
use crate::client::HeldBytes;
use mio::net::TcpListener;
use mio::{Events, Interest, Poll, Token, Waker};
use nix::sys::socket::{Backlog, listen};
use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::access::config::AccessConfig;
use crate::access::grants::{GrantQueue, KnownCredentials};
use crate::backend::{BrokerBackend, FeedUpdate, FeedWait, UpdateFeed};
use crate::client::ClientConnection;
use crate::clock::{clock, wall_ms, wall_s};
use crate::config::{ConfigError, VizConfig};
use crate::counters::VizCounters;
use crate::http_connection::HostPolicy;
use crate::live::{LiveView, OutgoingText};
use crate::log_tail::LogTail;
use crate::refusals::{RefusalLog, RefusedAttempts};
use crate::routes::Router;
use crate::tls::{CertificateKeeper, SharedTls, machine_name};
use crate::workers::{HttpWorkers, RequestQueue};

/// A running viz. Dropping it stops it.
pub struct VizServer {
    addr: SocketAddr,
    url: String,
    router: Router,
    stop: Arc<AtomicBool>,
    waker: Arc<Waker>,
    event_loop: Option<JoinHandle<()>>,
    threads: Vec<JoinHandle<()>>,
    /// Stopped when dropped, which is after `threads` have been joined.
    _workers: HttpWorkers,
}

impl std::fmt::Debug for VizServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("VizServer").field("addr", &self.addr).finish_non_exhaustive()
    }
}

/// Why viz did not start.
#[derive(Debug, thiserror::Error)]
pub enum VizError {
    /// The configuration is not safe or wrong.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The address cannot be bound.
    #[error(
        "cannot listen on {addr}: {source}; choose another address with --listen or viz.listen"
    )]
    Listen {
        /// The address.
        addr: SocketAddr,
        /// The system's reason.
        source: io::Error,
    },
    /// Certificate or key cannot be used.
    #[error("TLS: {0}")]
    Tls(String),
    /// A system call failed.
    #[error("cannot start the dashboard: {0}")]
    Io(#[from] io::Error),
}

fn bind(addr: SocketAddr) -> Result<TcpListener, VizError> {
    let listener = TcpListener::bind(addr).map_err(|source| VizError::Listen { addr, source })?;

    // After a restart, all senders connect at once.
    listen(&listener, Backlog::MAXALLOWABLE).map_err(io::Error::from)?;
    Ok(listener)
}

impl VizServer {
    /// Binds the address, and starts the workers, the event loop and the threads that serve it.
    ///
    /// # Errors
    /// The configuration is unsafe, or the address, the TLS files or a system resource cannot be had.
    pub fn start(
        mut config: VizConfig,
        access: AccessConfig,
        backend: BrokerBackend,
    ) -> Result<Self, VizError> {
        // The fields are public, so the configuration need not have come through `from_settings`.
        if !access.uses_fleet_certificate {
            config.check()?;
        }
        let mut listener = bind(config.listen)?;
        config.connections_max = capacity::possible_connections(config.connections_max);
        let addr = listener.local_addr()?;
        let url = config.url(&access, addr);

        if !addr.ip().to_canonical().is_loopback() {
            // The URL that is printed, and the links in notifications, may have this name.
            config.names.extend(machine_name());
            if !access.asks_sign_in {
                log::warn!("viz.sign_in is never: anyone who can reach {addr} {OPEN_RIGHTS}");
            }
        }
        let keeper = CertificateKeeper::start(&config, &access, &backend, wall_s())
            .map_err(VizError::Tls)?;
        let tls = keeper.as_ref().map(|keeper| keeper.shared.clone());

        let poll = Poll::new()?;
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);

        let router = Router {
            backend: backend.clone(),
            counters: Arc::default(),
            refused_attempts: Arc::default(),
            tls: tls.clone().unwrap_or_default(),
        };
        let mut workers = HttpWorkers::bind(&config, &access)?;
        let requests = workers.start(config.workers, &router, poll.registry(), WORKERS, &waker)?;

        let (sender, updates) = sync_channel(UPDATES_MAX);
        let event_loop = EventLoop {
            policy: HostPolicy { names: config.names.clone() },
            access: Arc::new(access),
            known: KnownCredentials::default(),
            local_users: LocalUsers::new(),
            head_checks: GrantQueue::new(backend.clone(), Arc::clone(&waker)),
            stream_checks: GrantQueue::new(backend.clone(), Arc::clone(&waker)),
            tls,
            listener,
            accept_at_ms: None,
            closing_until_ms: None,
            poll,
            requests,
            clients: Vec::new(),
            free_slots: Vec::new(),
            held: HeldBytes::default(),
            updates,
            live: LiveView::new(config.live),
            tails: BTreeMap::new(),
            backend,
            outgoing: Vec::new(),
            counters: Arc::clone(&router.counters),
            refused_attempts: Arc::clone(&router.refused_attempts),
            refusal_log: RefusalLog::default(),
            start: clock(),
            buffer: vec![0; READ_BYTES],
            waker: Arc::clone(&waker),
            config,
        };

        // From here on a failure drops the server, which ends the threads that have started.
        let (stop, threads) = (Arc::default(), Vec::new());
        let mut server =
            Self { addr, url, router, stop, waker, event_loop: None, threads, _workers: workers };
        server.spawn("viz", move |stop| event_loop.run(stop))?;
        server.event_loop = server.threads.pop();

        // mio cannot poll the feed, so a thread waits on it and wakes the loop.
        if let Some(feed) = server.router.backend.subscribe() {
            let waker = Arc::clone(&server.waker);
            server.spawn("viz-feed", move |stop| forward_feed(feed, &sender, &waker, stop))?;
        }
        if let Some(keeper) = keeper {
            server.spawn("viz-tls", move |stop| keep_certificate(keeper, stop))?;
        }
        Ok(server)
    }

    fn spawn(
        &mut self,
        name: &str,
        run: impl FnOnce(&AtomicBool) + Send + 'static,
    ) -> io::Result<()> {
        let stop = Arc::clone(&self.stop);
        self.threads
            .push(std::thread::Builder::new().name(name.to_owned()).spawn(move || run(&stop))?);
        Ok(())
    }

    /// The URL by which people most likely reach it.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the lines that tell the person who has started it how to get in.
    #[must_use]
    pub fn first_steps(&self, access: &AccessConfig) -> Vec<String> {
        let url = &self.url;
        let mut lines = Vec::new();
        match access.asks_sign_in.then(|| self.router.backend.setup_token()) {
            // Others may read a log, so the link goes only to a terminal.
Some(Ok(Some(_))) if !io::stdout().is_terminal() => lines.push(format!(
                "To make the first administrator, run this on the broker's machine: strobe user link {url}"
)),
// A fragment is sent to no server, so the token gets into no proxy's log.
Some(Ok(Some(token))) => {
                lines.push(format!("Make the first administrator: {url}/#/setup?token={token}"));
            }
            Some(Err(_)) => lines.push(NO_SETUP_LINK.to_owned()),
            Some(Ok(None)) | None => {}
        }

        // A page that is not trusted yet cannot vouch for itself, so the fingerprint is printed here.
        if let Some(hash) = self.router.tls.current().and_then(|tls| tls.authority_fingerprint()) {
            lines.push(format!(
                "Browsers show a warning until they trust this fleet's CA: {url}/#/trust"
            ));
            lines.push(format!("Its SHA-256 fingerprint is {hash}"));
        }
        lines
    }

    /// Returns whether it listens on loopback, and needs no sign-in.
    #[must_use]
    pub fn is_open_on_loopback(&self, access: &AccessConfig) -> bool {
        !access.asks_sign_in && self.addr.ip().is_loopback()
    }

    /// Returns whether its certificate is from the fleet's CA, which clients do not trust by themselves.
    #[must_use]
    pub fn has_fleet_certificate(&self) -> bool {
        self.router.tls.current().is_some_and(|tls| tls.authority_fingerprint().is_some())
    }

    /// The address that it listens on.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Answers the writes that the broker is storing, and closes all connections. The broker must still be reachable.
    pub fn close(&mut self) {
        self.stop.store(true, Ordering::Release);
        if let Err(error) = self.waker.wake() {
            log::error!("cannot wake the dashboard's event loop: {error}");
        }
        if self.event_loop.take().is_some_and(|thread| thread.join().is_err()) {
            log::error!("the dashboard's event loop panicked");
        }
    }

    /// Ends all threads and closes all connections.
    pub fn stop(self) {
        drop(self);
    }
}

impl Drop for VizServer {
    fn drop(&mut self) {
        self.close();

        // The loop's end drops the receiver of the updates, which frees a feed thread that is blocked on
        // sending.
        for thread in self.threads.drain(..) {
            thread.thread().unpark();
            if thread.join().is_err() {
                log::error!("a dashboard thread panicked");
            }
        }
    }
}

/// Forwards the feed to the event loop. A full channel blocks this thread, so that updates are dropped in
/// the backend's own bounded queue, which counts them.
fn forward_feed(
    mut feed: UpdateFeed,
    to: &SyncSender<FeedUpdate>,
    waker: &Waker,
    stop: &AtomicBool,
) {
    while !stop.load(Ordering::Acquire) {
        match feed.next(FEED_WAIT) {
            FeedWait::Update(update) => {
                if to.send(update).is_err() {
                    return;
                }
                if let Err(error) = waker.wake() {
                    log::error!("cannot wake the dashboard's event loop: {error}");
                }
            }
            FeedWait::TimedOut => {}
            FeedWait::Ended => return,
        }
    }
}

fn keep_certificate(mut keeper: CertificateKeeper, stop: &AtomicBool) {
    while !stop.load(Ordering::Acquire) {
        keeper.refresh(wall_s());

        // Parked instead of asleep, so that dropping the server ends the pause.
        std::thread::park_timeout(CERTIFICATE_CHECK);
    }
}

struct EventLoop {
    config: VizConfig,
    policy: HostPolicy,
    access: Arc<AccessConfig>,
    known: KnownCredentials,
    local_users: LocalUsers,
    head_checks: GrantQueue,
    stream_checks: GrantQueue,
    /// `None` if the listener speaks plain HTTP.
    tls: Option<SharedTls>,
    listener: TcpListener,
    /// When to try again after a failed accept.
    accept_at_ms: Option<u64>,
    /// Set once it is to stop: until when it waits for the answers to writes.
    closing_until_ms: Option<u64>,
    poll: Poll,
    requests: RequestQueue,
    /// The connections by slot. A slot also gives a connection its token and its watcher's id.
    clients: Vec<Option<ClientConnection>>,
    free_slots: Vec<usize>,
    held: HeldBytes,
    updates: Receiver<FeedUpdate>,
    live: LiveView,
    /// The open log tails, by slot.
    tails: BTreeMap<usize, LogTail>,
    backend: BrokerBackend,
    outgoing: Vec<OutgoingText>,
    counters: Arc<VizCounters>,
    refused_attempts: Arc<RefusedAttempts>,
    refusal_log: RefusalLog,
    start: Instant,
    buffer: Vec<u8>,
    waker: Arc<Waker>,
}

impl EventLoop {
    fn now_ms(&self) -> u64 {
        u64::try_from(clock().duration_since(self.start).as_millis()).unwrap_or(u64::MAX)
    }

    fn run(mut self, stop: &AtomicBool) {
        let mut events = Events::with_capacity(1024);
        let mut expired_ms = 0;
        let mut ticked_ms = 0;

        while !(stop.load(Ordering::Acquire) && self.has_closed()) {
            let wait_ms =
                self.next_tail_ms().map_or(CADENCE_MS, |due| due.saturating_sub(self.now_ms()));
            match self.poll.poll(&mut events, Some(Duration::from_millis(wait_ms.min(CADENCE_MS))))
            {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => {
                    return log::error!("the dashboard's event loop cannot poll: {error}");
                }
            }

            for event in &events {
                match event.token() {
                    LISTENER => self.accept(),
                    // Updates and workers are looked at in every turn anyway.
                    WAKER | WORKERS => {}
                    Token(token) => self.drive_client(token - FIRST_CLIENT),
                }
            }
            self.take_updates();

            // There is no timer queue: all connections are scanned at a fixed cadence, however often the
            // loop wakes.
            let now = self.now_ms();
            if CADENCE_MS <= now - expired_ms {
                expired_ms = now;
                self.on_timers(now);
            }

            if TICK_MS <= now - ticked_ms {
                ticked_ms = now;
                self.live.trouble(self.backend.trouble());
                self.live.tick(wall_ms(), &mut self.outgoing);
                self.deliver_live();
                self.request_histories();
                self.counters.set_live(self.live.counts());
            }

            // These come last, because every step above may have queued a request or freed memory.
            self.poll_tails(now, wall_ms());
            self.drive_checks();
            self.drive_workers();

            // A response lets its client's next request be parsed, for which no socket event will come.
            if self.head_checks.has_work() {
                self.wake();
            }
        }
    }

    /// Begins to close. A sender whose stored write gets no answer repeats it, and not every write can be recognised.
    fn has_closed(&mut self) -> bool {
        let now = self.now_ms();
        let awaits_answer = |client: &ClientConnection| {
            client.is_sender && (client.response_due_ms.is_some() || client.out.unsent() > 0)
        };
        now >= *self.closing_until_ms.get_or_insert(now + CLOSING_MS_MAX)
            || !self.clients.iter().flatten().any(awaits_answer)
    }

    fn take_updates(&mut self) {
        for _ in 0..UPDATES_PER_TURN_MAX {
            let Ok(update) = self.updates.try_recv() else { return };
            VizCounters::increment(&self.counters.updates);
            self.live.update(wall_ms(), update, &mut self.outgoing);

            // Deliver after each update, so that the live view knows of a full watcher before the next row.
            if !self.outgoing.is_empty() {
                self.deliver_live();
            }
        }

        // More updates may be waiting. Come back at once, after serving the sockets that are ready.
        self.wake();
    }

    fn wake(&self) {
        if let Err(error) = self.waker.wake() {
            log::error!("cannot wake the dashboard's event loop: {error}");
        }
    }
}

const LISTENER: Token = Token(0);
const WAKER: Token = Token(1);
const WORKERS: Token = Token(2);
/// The token of the client in slot 0.
const FIRST_CLIENT: usize = 3;
/// How often time-outs are checked.
const CADENCE_MS: u64 = 250;
const TICK_MS: u64 = 1_000;
/// Longer than a write waits for a change of partner.
const CLOSING_MS_MAX: u64 = 5_000;
const CERTIFICATE_CHECK: Duration = Duration::from_secs(2);
const OPEN_RIGHTS: &str = "can read everything and write samples";
const NO_SETUP_LINK: &str =
    "If there is no administrator yet, run `strobe user link` on a broker's machine.";
const FEED_WAIT: Duration = Duration::from_millis(200);
const READ_BYTES: usize = 64 << 10;
const UPDATES_MAX: usize = 4096;
const UPDATES_PER_TURN_MAX: usize = 1024;

#[cfg(test)]
mod tests;
