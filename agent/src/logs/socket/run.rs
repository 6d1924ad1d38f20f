//! The socket input's thread: wait, accept, read, queue, reply.
//!
//! A request over a limit is answered with "send again", so nothing is lost here. One that is complete is delivered
//! even if its program has ended.

use super::config::LogSocketConfig;
use super::connection::{ClientConnection, ClientReply, RequestProgress, RequestStage};
use super::listener;
use super::quotas::UserQuotas;
use crate::clock;
use crate::logs::context::{self, LogContext};
use crate::logs::queue::{BATCH_TARGET_BYTES, BatchNumber};
use mio::net::UnixListener;
use mio::{Events, Interest, Token};
use nix::sys::socket::{getsockopt, sockopt};
use std::collections::{HashMap, VecDeque};
use std::io::{self, ErrorKind};
use std::thread::JoinHandle;
use std::time::Duration;
use strobe_log_pipeline::{ClientBatchError, decode_client_batch};
use strobe_wire::logs::{LogBatch, LogLabel, LogRun};

struct LogSocketInput {
    config: LogSocketConfig,
    context: LogContext,
    listener: Option<UnixListener>,
    /// Connections may be waiting to be accepted.
    has_arrivals: bool,
    connections: HashMap<Token, ClientConnection>,
    next_token: usize,
    quotas: UserQuotas,
    unsent: VecDeque<UnsentRun>,
    unacknowledged: VecDeque<AwaitedBatch>,
    retry_at_ns: u64,
    warn_at_ns: u64,
}

/// A run for which the queue has had no room.
struct UnsentRun {
    run: LogRun,
    uid: u32,
    /// The connection to answer, if this is the last run of its request.
    token: Option<Token>,
}

struct AwaitedBatch {
    number: BatchNumber,
    token: Token,
}

/// Starts the input. If the socket can be created, it exists when this returns.
pub(in crate::logs) fn start(
    config: &LogSocketConfig,
    context: LogContext,
) -> io::Result<JoinHandle<()>> {
    context.sender.want_prompt_acknowledgements();
    let mut input = LogSocketInput {
        config: config.clone(),
        context,
        listener: None,
        has_arrivals: false,
        connections: HashMap::new(),
        next_token: LISTENER.0 + 1,
        quotas: UserQuotas::new(config.streams_max),
        unsent: VecDeque::new(),
        unacknowledged: VecDeque::new(),
        retry_at_ns: 0,
        warn_at_ns: 0,
    };
    input.listen(clock::monotonic_ns());
    context::spawn("strobe-log-sock", move || input.run())
}

impl LogSocketInput {
    fn run(mut self) {
        let mut events = Events::with_capacity(256);
        while !self.context.sender.is_stopping() {
            let now_ns = clock::monotonic_ns();
            self.listen(now_ns);
            for event in &events {
                match event.token() {
                    LISTENER => self.has_arrivals = true,
                    token => self.read(token, now_ns),
                }
            }
            self.close_stalled(now_ns);
            self.forward();
            self.acknowledge();
            self.accept(now_ns);

            self.context.counters.sources.set(self.connections.len() as u64);
            let is_reading =
                self.connections.values().any(|it| it.stage != RequestStage::Acknowledgement);
            let needs_timer = is_reading || self.has_arrivals || self.listener.is_none();
            self.wait(&mut events, needs_timer.then_some(CHECK_INTERVAL));
        }

        if self.listener.take().is_some() {
            // The next start removes a socket that stays.
            let _ = std::fs::remove_file(&self.config.path);
        }
        self.forward();
        while !self.context.sender.is_settled() {
            self.wait(&mut events, None);
            self.forward();
        }
        self.acknowledge();
    }

    fn listen(&mut self, now_ns: u64) {
        if self.listener.is_some() || now_ns < self.retry_at_ns {
            return;
        }
        self.retry_at_ns = now_ns + RETRY_NS;
        let bound = listener::bind(&self.config).and_then(|mut socket| {
            self.context.poll.registry().register(&mut socket, LISTENER, Interest::READABLE)?;
            Ok(socket)
        });
        match bound {
            Ok(socket) => {
                log::info!("receiving logs on {}", self.config.path.display());
                self.listener = Some(socket);
            }
            Err(error) => {
                self.report(&format!("cannot listen: {error}{}", listener::advice(&error)), now_ns);
            }
        }
        self.context.counters.skipped_sources.set(self.listener.is_none().into());
    }

    fn accept(&mut self, now_ns: u64) {
        for _ in 0..CONNECTIONS_MAX {
            let Some(listener) = self.listener.as_ref().filter(|_| self.has_arrivals) else {
                return;
            };
            let accepted = listener.accept().and_then(|(mut socket, _)| {
                let uid = getsockopt(&socket, sockopt::PeerCredentials)?.uid();
                self.context.poll.registry().register(
                    &mut socket,
                    Token(self.next_token),
                    Interest::READABLE,
                )?;
                Ok(ClientConnection::new(socket, uid, now_ns))
            });
            let connection = match accepted {
                Ok(connection) => connection,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    return self.has_arrivals = false;
                }
                Err(error) => {
                    return self.report(&format!("cannot accept a connection: {error}"), now_ns);
                }
            };

            let of_user =
                self.connections.values().filter(|other| other.uid == connection.uid).count();
            if self.connections.len() >= CONNECTIONS_MAX || of_user >= CONNECTIONS_MAX / 2 {
                connection.finish(&ClientReply::Retry(BUSY.to_owned()));
            } else {
                self.connections.insert(Token(self.next_token), connection);
            }
            self.next_token =
                self.next_token.checked_add(1).filter(|&next| next < context::WAKER.0).unwrap_or(1);
        }
    }

    fn read(&mut self, token: Token, now_ns: u64) {
        while let Some(connection) = self.connections.get_mut(&token) {
            let uid = connection.uid;
            let next_stage = match connection.read() {
                RequestProgress::Waiting => return,
                RequestProgress::Closed => return drop(self.connections.remove(&token)),
                RequestProgress::Announced(bytes) if self.has_room(uid, bytes) => {
                    Ok(RequestStage::Batch { bytes })
                }
                RequestProgress::Announced(_) => {
                    return self.finish(token, &ClientReply::Retry(BUSY.to_owned()));
                }
                RequestProgress::Complete(body) => {
                    self.admit(&body, token, uid, now_ns).map(|()| RequestStage::Acknowledgement)
                }
                RequestProgress::Rejected(reply) => Err(reply),
            };
            match next_stage {
                Ok(stage) => _ = self.connections.entry(token).and_modify(|it| it.stage = stage),
                Err(reply) => {
                    if let ClientReply::Retry(why) | ClientReply::Refused(why) = &reply {
                        self.report(
                            &format!("a request of user {uid} was not taken: {why}"),
                            now_ns,
                        );
                    }
                    self.finish(token, &reply);
                }
            }
        }
    }

    /// Returns whether a batch of this size may be received.
    fn has_room(&self, uid: u32, bytes: usize) -> bool {
        let receiving = self.connections.values().filter_map(|connection| match connection.stage {
            RequestStage::Batch { bytes } => Some((connection.uid, bytes)),
            _ => None,
        });
        let unsent = self.unsent.iter().map(|unsent| (unsent.uid, held_bytes(&unsent.run)));

        let mut total = bytes;
        let mut of_user = bytes;
        for (holder, held) in receiving.chain(unsent) {
            total += held;
            of_user += if holder == uid { held } else { 0 };
        }
        total <= HELD_BYTES_MAX && of_user <= HELD_BYTES_MAX / 2
    }

    fn admit(
        &mut self,
        body: &[u8],
        token: Token,
        uid: u32,
        now_ns: u64,
    ) -> Result<(), ClientReply> {
        let imposed = [LogLabel::new("input", "socket"), LogLabel::new("uid", uid.to_string())];
        let runs = decode_client_batch(body, &imposed).map_err(|error| match error {
            ClientBatchError::Invalid(why) => ClientReply::Refused(why),
            ClientBatchError::Version(_) => ClientReply::Retry(error.to_string()),
        })?;
        self.quotas.admit(uid, &runs[0], now_ns).map_err(ClientReply::Retry)?;

        let last = runs.len() - 1;
        for (index, run) in runs.into_iter().enumerate() {
            self.context.counters.lost_records.add(reported_losses(&run));
            self.unsent.push_back(UnsentRun { run, uid, token: (index == last).then_some(token) });
        }
        Ok(())
    }

    fn close_stalled(&mut self, now_ns: u64) {
        self.connections.retain(|_, connection| {
            connection.stage == RequestStage::Acknowledgement
                || now_ns - connection.accepted_ns < REQUEST_NS_MAX
        });
    }

    fn forward(&mut self) {
        while !self.unsent.is_empty() && self.context.sender.has_room() {
            let mut batch = LogBatch::default();
            let mut tokens = Vec::new();
            let mut bytes = 0;
            while let Some(UnsentRun { run, token, .. }) =
                self.unsent.pop_front_if(|_| bytes < BATCH_TARGET_BYTES)
            {
                bytes += held_bytes(&run);
                batch.runs.push(run);
                tokens.extend(token);
            }
            let number =
                self.context.sender.try_send(&batch).expect("only this thread fills the lane");
            self.unacknowledged
                .extend(tokens.into_iter().map(|token| AwaitedBatch { number, token }));
        }
        self.context
            .counters
            .unread_bytes
            .set(self.unsent.iter().map(|it| held_bytes(&it.run) as u64).sum());
    }

    fn acknowledge(&mut self) {
        let acknowledged = self.context.sender.acknowledged();
        while let Some(awaited) =
            self.unacknowledged.pop_front_if(|awaited| awaited.number <= acknowledged)
        {
            self.finish(awaited.token, &ClientReply::Stored);
        }
        if let Some(next) = self.unacknowledged.front() {
            self.context.sender.wake_when_acknowledged(next.number);
        }
    }

    fn finish(&mut self, token: Token, reply: &ClientReply) {
        if let Some(connection) = self.connections.remove(&token) {
            connection.finish(reply);
        }
    }

    fn wait(&mut self, events: &mut Events, timeout: Option<Duration>) {
        if let Err(error) = self.context.poll.poll(events, timeout)
            && error.kind() != ErrorKind::Interrupted
        {
            log::error!("cannot wait for the log socket: {error}");
        }
    }

    fn report(&mut self, text: &str, now_ns: u64) {
        self.context.counters.add_error(text);
        if now_ns >= self.warn_at_ns {
            self.warn_at_ns = now_ns + WARNING_INTERVAL_NS;
            log::warn!("log socket {}: {text}", self.config.path.display());
        }
    }
}

fn held_bytes(run: &LogRun) -> usize {
    let labels =
        run.labels.iter().map(|label| size_of::<LogLabel>() + label.name.len() + label.value.len());
    RUN_OVERHEAD_BYTES + labels.sum::<usize>() + run.entries.as_bytes().len()
}

/// Adds up what the program's gap markers say that it has dropped.
fn reported_losses(run: &LogRun) -> u64 {
    let fields = run
        .entries
        .iter()
        .filter(|entry| entry.marks.is_gap)
        .flat_map(|entry| entry.metadata.fields());
    let counts = fields
        .filter(|field| field.name == "lost_records")
        .filter_map(|field| field.value.parse::<u32>().ok());
    counts.map(u64::from).sum()
}

const LISTENER: Token = Token(0);
/// One user gets half of each of these two.
const CONNECTIONS_MAX: usize = 256;
const HELD_BYTES_MAX: usize = 4 << 20;
const RUN_OVERHEAD_BYTES: usize = 512;
const BUSY: &str = "it is busy, or waiting for a broker";
/// How long a request may take to arrive.
const REQUEST_NS_MAX: u64 = 10_000_000_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const RETRY_NS: u64 = 5_000_000_000;
const WARNING_INTERVAL_NS: u64 = 60_000_000_000;
