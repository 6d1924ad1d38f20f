//! A Redis that loses data: one server or a Cluster of three, each with a lagging replica.
//!
//! It intercepts this thread's connections ([`strobe_store::redis::transport`]) and speaks RESP on them. A
//! failover promotes the replica, without the last writes. A restart leaves nothing. A hung server does not
//! answer, but may still execute what it was sent. A full one refuses commands that need memory. A
//! connection may be cut between any two commands of a pipeline. A script is executed and replicated as a
//! whole or not at all.
//!
//! Every command is checked against two invariants. A shard's data is written only by a script that names
//! no other shard's keys. And no script of an older epoch writes after one of a newer epoch, as long as the
//! newer write has not been lost.

mod keyspace;
mod resp;

use keyspace::{Keyspace, name, number, text, wants_memory, writes};
use resp::{RespReply, commands};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{Error, ErrorKind};
use std::rc::Rc;
use std::time::Duration;
use strobe_store::redis::RedisConfig;
use strobe_store::redis::transport::{RedisCall, watch};
use strobe_wire::ids::HostId;
use strobe_wire::random::SeededRandom;
use strobe_wire::shard::Shard;

/// A handle to all servers. Clones share them.
#[derive(Clone)]
pub(crate) struct SimRedis(Rc<RefCell<RedisDeployment>>);

struct RedisDeployment {
    servers: Vec<RedisServer>,
    sessions: BTreeMap<u64, RedisSession>,
    now_us: u64,
    /// The wall time on the servers' clock.
    now_ms: i64,
    /// How long callers would have been blocked since this was last taken.
    waited_ms: u64,
    rng: SeededRandom,
    /// The shards written since the last turn, with the epochs that the writes carried.
    written: BTreeSet<FencedWrite>,
    events: Vec<String>,
    commands: u64,
    /// How often something that was written has gone.
    losses: u64,
    /// Whether a broker has left its history here, and no disk has it any more.
    is_only_copy: bool,
}

/// A script's write to a shard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FencedWrite {
    pub(crate) shard: u32,
    pub(crate) epoch: u64,
}

#[derive(Default)]
struct RedisServer {
    primary: Keyspace,
    replica: Keyspace,
    /// The writes that the replica lacks, oldest first.
    unreplicated: VecDeque<WriteGroup>,
    /// Rises with each failure. Connections of an earlier life are broken.
    life: u64,
    fails_in: Option<(u64, ServerFailure)>,
    down_until: u64,
    hung_until: u64,
    full_until: u64,
}

/// Writes that are replicated together or not at all.
struct WriteGroup {
    now_ms: i64,
    commands: Vec<Vec<Vec<u8>>>,
    /// The fence of a script, and its epoch.
    fence: Option<(Vec<u8>, u64)>,
}

/// One client's connection to a server.
struct RedisSession {
    server: usize,
    life: u64,
    answers: VecDeque<Vec<u8>>,
    /// Whether something was sent that is not going to be answered.
    silent: bool,
}

/// How a server fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ServerFailure {
    /// The replica is promoted.
    Failover,
    /// The server restarts without any data.
    Empty,
    /// The server closes its connections and keeps its data.
    Cut,
}

impl SimRedis {
    pub(crate) fn new(rng: SeededRandom, servers: usize) -> Self {
        let servers = (0..servers).map(|_| RedisServer::default()).collect();
        let inner = RedisDeployment {
            servers,
            sessions: BTreeMap::new(),
            now_us: 0,
            now_ms: 0,
            waited_ms: 0,
            rng,
            written: BTreeSet::new(),
            events: Vec::new(),
            commands: 0,
            losses: 0,
            is_only_copy: false,
        };
        Self(Rc::new(RefCell::new(inner)))
    }

    /// The configuration with which brokers reach it.
    pub(crate) fn config(&self) -> RedisConfig {
        let count = self.0.borrow().servers.len();
        let url = match count {
            1 => format!("redis://{}", address(0)),
            _ => {
                format!("redis+cluster://{}", (0..count).map(address).collect::<Vec<_>>().join(","))
            }
        };
        RedisConfig::at(url)
    }

    /// Routes this thread's Redis connections here.
    pub(crate) fn install(&self) {
        let redis = self.clone();
        watch(move |call| redis.0.borrow_mut().call(call));
    }

    /// Sets the world's time, and the wall time of the broker that is about to call.
    pub(crate) fn set_time(&self, now_us: u64, now_ms: i64) {
        let mut inner = self.0.borrow_mut();
        (inner.now_us, inner.now_ms) = (now_us, now_ms - BEHIND_MS);
    }

    /// Returns how long callers would have been blocked since the last call.
    pub(crate) fn take_blocked_time(&self) -> Duration {
        Duration::from_millis(std::mem::take(&mut self.0.borrow_mut().waited_ms))
    }

    /// Returns the writes to shards since the last call.
    pub(crate) fn take_writes(&self) -> BTreeSet<FencedWrite> {
        std::mem::take(&mut self.0.borrow_mut().written)
    }

    /// Returns the descriptions of the servers' failures since the last call.
    pub(crate) fn take_events(&self) -> Vec<String> {
        std::mem::take(&mut self.0.borrow_mut().events)
    }

    /// Whether a frame of time `ms` is in its shard's log or in a block. Always true once Redis has lost
    /// data.
    pub(crate) fn has_or_lost(&self, host: HostId, frame: &[u8], ms: i64) -> bool {
        let inner = self.0.borrow();
        let (key, host) = (log_key(host), host.to_string());
        let record = [&[FRAME], frame].concat();
        let has = |keys: &Keyspace| keys.has(key.as_bytes(), &record) || keys.covers(&host, ms);
        0 < inner.losses || inner.servers.iter().any(|server| has(&server.primary))
    }

    /// Notes that Redis has the only copy of some data. From now on its failures lose nothing.
    pub(crate) fn mark_only_copy(&self) {
        self.0.borrow_mut().is_only_copy = true;
    }

    pub(crate) fn losses(&self) -> u64 {
        self.0.borrow().losses
    }

    pub(crate) fn commands(&self) -> u64 {
        self.0.borrow().commands
    }

    pub(crate) fn fail_in(&self, which: u64, commands: u64, how: ServerFailure) {
        self.with(which, |server| server.fails_in = Some((commands, how)));
    }

    pub(crate) fn hang(&self, which: u64, until: u64) {
        self.with(which, |server| server.hung_until = until);
    }

    pub(crate) fn fill(&self, which: u64, until: u64) {
        self.with(which, |server| server.full_until = until);
    }

    /// Ends all faults.
    pub(crate) fn heal(&self) {
        for server in &mut self.0.borrow_mut().servers {
            server.fails_in = None;
            (server.down_until, server.hung_until, server.full_until) = (0, 0, 0);
        }
    }

    fn with(&self, which: u64, act: impl FnOnce(&mut RedisServer)) {
        let servers = &mut self.0.borrow_mut().servers;
        let which = usize::try_from(which).expect("small") % servers.len();
        act(&mut servers[which]);
    }
}

impl RedisDeployment {
    fn call(&mut self, call: RedisCall<'_>) -> Result<Vec<u8>, Error> {
        match call {
            RedisCall::Connect(number, to) => {
                let server = (0..self.servers.len()).find(|at| address(*at) == to);
                let server = server.expect("one of them");
                let RedisServer { life, down_until, hung_until, .. } = self.servers[server];
                if self.now_us < down_until {
                    return Err(ErrorKind::ConnectionRefused.into());
                }
                if self.now_us < hung_until {
                    self.waited_ms += WAIT_MS;
                    return Err(ErrorKind::TimedOut.into());
                }

                let session =
                    RedisSession { server, life, answers: VecDeque::new(), silent: false };
                self.sessions.insert(number, session);
                Ok(Vec::new())
            }
            RedisCall::Send(number, bytes) => self.send(number, bytes).map(|()| Vec::new()),
            RedisCall::Hear(number) => {
                let session = self.sessions.get_mut(&number).ok_or(ErrorKind::NotConnected)?;
                let answer = session.answers.pop_front();
                if answer.is_none() && session.silent {
                    self.waited_ms += WAIT_MS;
                    return Err(ErrorKind::TimedOut.into());
                }

                // No reply from a server that does not hang: it failed in the middle of the pipeline.
                answer.ok_or_else(|| ErrorKind::ConnectionReset.into())
            }
        }
    }

    fn send(&mut self, number: u64, bytes: &[u8]) -> Result<(), Error> {
        let session = self.sessions.get_mut(&number).ok_or(ErrorKind::NotConnected)?;
        let at = session.server;
        if session.life != self.servers[at].life {
            return Err(ErrorKind::BrokenPipe.into());
        }

        let hangs = self.now_us < self.servers[at].hung_until;
        session.silent |= hangs;
        // A hung server executes its buffered commands when it recovers, unless it is killed first. The
        // client cannot tell which.
        if hangs && self.rng.one_in(2) {
            return Ok(());
        }

        for args in commands(bytes) {
            self.commands += 1;
            match &mut self.servers[at].fails_in {
                Some((0, how)) => {
                    let how = *how;
                    self.fail(at, how);
                    break;
                }
                Some((commands, _)) => *commands -= 1,
                None => {}
            }

            let reply = self.run(at, &args);
            let mut packed = Vec::new();
            reply.encode(&mut packed);
            if let Some(session) = self.sessions.get_mut(&number).filter(|_| !hangs) {
                session.answers.push_back(packed);
            }
        }
        Ok(())
    }

    fn fail(&mut self, at: usize, how: ServerFailure) {
        // No broker could make up for the loss of the only copy, so such a loss would reveal no bug.
        let how = if self.is_only_copy { ServerFailure::Cut } else { how };
        let server = &mut self.servers[at];
        (server.life, server.fails_in) = (server.life + 1, None);

        match how {
            ServerFailure::Cut => self.events.push(format!("Redis {at} cuts its connections")),
            ServerFailure::Empty => {
                (server.primary, server.replica) = Default::default();
                server.unreplicated.clear();
                self.events.push(format!("Redis {at} starts again and is empty"));
            }
            ServerFailure::Failover => {
                // Replication is in order: the replica has received some prefix of the writes.
                let kept = self.rng.index(server.unreplicated.len() + 1);
                let lost = server.unreplicated.len() - kept;
                server.unreplicated.truncate(kept);
                server.catch_up(0);
                server.primary = server.replica.clone();
                self.events.push(format!("Redis {at} fails over and loses its last {lost} writes"));
            }
        }

        if how != ServerFailure::Cut {
            self.losses += 1;
            server.down_until = self.now_us + 1_000 * self.rng.below(3_000);
        }
    }

    fn run(&mut self, at: usize, args: &[&[u8]]) -> RespReply {
        let full = self.now_us < self.servers[at].full_until;
        let server = &mut self.servers[at];
        match name(args) {
            "ROLE" => RespReply::List(vec![
                RespReply::text("master"),
                RespReply::Number(0),
                RespReply::List(Vec::new()),
            ]),
            "INFO" => RespReply::text("maxmemory:1\r\nmaxmemory_policy:noeviction\r\n"),
            "TIME" => {
                let (seconds, millis) =
                    (self.now_ms.div_euclid(1000), self.now_ms.rem_euclid(1000));
                RespReply::List(
                    [seconds, 1000 * millis].map(|n| RespReply::text(n.to_string())).into(),
                )
            }
            "CLUSTER" => self.slots(),
            "EVAL" => match server.run_script(self.now_ms, full, args) {
                Ok(write) => {
                    self.written.insert(write);
                    RespReply::Number(1)
                }
                Err(why) => RespReply::Error(why),
            },
            name => {
                let key = text(args[1]);
                let only_extends = matches!(args, [b"EXPIRE", _, _, b"GT"]);
                let needs_fence = shard(key).is_some() && writes(name) && !only_extends;
                assert!(!needs_fence, "{name} {key} without a fence");
                self.servers[at].run_command(self.now_ms, full, args)
            }
        }
    }

    /// Answers `CLUSTER SLOTS`, with an equal range for each server.
    fn slots(&self) -> RespReply {
        let count = self.servers.len();
        if count == 1 {
            return RespReply::Error("ERR This instance has cluster support disabled".to_owned());
        }

        let each = SLOTS.div_ceil(count);
        let range = |at: usize| {
            let (first, last) = (at * each, (at * each + each).min(SLOTS) - 1);
            let number = |slot: usize| RespReply::Number(i64::try_from(slot).expect("small"));
            let node =
                vec![RespReply::text(host(at)), RespReply::Number(PORT), RespReply::text("id")];
            RespReply::List(vec![number(first), number(last), RespReply::List(node)])
        };
        RespReply::List((0..count).map(range).collect())
    }
}

impl RedisServer {
    fn run_command(&mut self, now_ms: i64, full: bool, args: &[&[u8]]) -> RespReply {
        if full && wants_memory(name(args)) {
            return RespReply::Error(OOM.to_owned());
        }

        let reply = self.primary.run(now_ms, args);
        if writes(name(args)) {
            self.replicate(WriteGroup { now_ms, commands: vec![owned(args)], fence: None });
        }
        reply
    }

    /// Models the broker's script: `EVAL script count fence key… epoch life (count argument…)…`. The error
    /// is the text of the refusal.
    fn run_script(
        &mut self,
        now_ms: i64,
        full: bool,
        args: &[&[u8]],
    ) -> Result<FencedWrite, String> {
        // There is no Lua here. The one script that brokers send is recognised by its beginning.
        let script = text(args[1]);
        assert!(script.starts_with("local held = tonumber(redis.call('GET', KEYS[1])"), "{script}");
        let keys = usize::try_from(number(args[2])).expect("a count");
        let (keys, argv) = args[3..].split_at(keys);
        let fence = keys[0];
        let shard = shard(text(fence)).expect("a fence is a shard's");

        // A broker that has left sends a negative epoch.
        let epoch = u64::try_from(number(argv[0])).unwrap_or(LEFT);
        let held = self.primary.run(now_ms, &[b"GET", fence]);
        let held = if let RespReply::Text(held) = held { number(&held) } else { 0 };

        // The fence holds only if the script really has the comparison, so that a script without it is
        // caught by the assertion below.
        let fenced = script.contains("0 <= mine and mine < held");
        if fenced && (0..held).contains(&number(argv[0])) {
            return Err(format!("FENCED by epoch {held}, this is of epoch {epoch}"));
        }
        let before = self.primary.written.get(fence).copied().unwrap_or(0);
        assert!(before <= epoch, "epoch {epoch} wrote to shard {shard} after epoch {before}");

        // An owner raises the fence to its epoch before it writes.
        let set: [&[u8]; 5] = [b"SET", fence, argv[0], b"EX", argv[1]];
        let mut commands: Vec<&[&[u8]]> =
            if (1..LEFT).contains(&epoch) { vec![&set] } else { Vec::new() };
        let mut rest = &argv[2..];
        while let [count, more @ ..] = rest {
            let count = usize::try_from(number(count)).expect("a count");
            commands.push(&more[..count]);
            rest = &more[count..];
        }

        let mut done = Vec::new();
        for command in commands {
            let key = text(command[1]);
            assert!(keys.contains(&command[1]), "{key} is not named");
            assert_eq!(self::shard(key), Some(shard), "{key} is another shard's");
            // As in Redis 7, a script that has written once is not stopped for lack of memory.
            if full && wants_memory(name(command)) && done.is_empty() {
                return Err(format!("{OOM} script: x, on @user_script:10."));
            }
            self.primary.run(now_ms, command);
            done.push(owned(command));
        }

        let by = (epoch < LEFT).then(|| (fence.to_vec(), epoch));
        self.primary.written.extend(by.clone());
        self.replicate(WriteGroup { now_ms, commands: done, fence: by });
        Ok(FencedWrite { shard, epoch })
    }

    fn replicate(&mut self, effect: WriteGroup) {
        self.unreplicated.push_back(effect);
        self.catch_up(BEHIND_MAX);
    }

    /// Replicates writes until the replica lacks no more than `most`.
    fn catch_up(&mut self, most: usize) {
        while most < self.unreplicated.len() {
            let Some(WriteGroup { now_ms, commands, fence: by }) = self.unreplicated.pop_front()
            else {
                return;
            };
            for command in &commands {
                let args: Vec<&[u8]> = command.iter().map(Vec::as_slice).collect();
                self.replica.run(now_ms, &args);
            }
            self.replica.written.extend(by);
        }
    }
}

fn log_key(host: HostId) -> String {
    format!("monitor:log:{{s{:03}}}", Shard::of(host).0)
}

fn owned(args: &[&[u8]]) -> Vec<Vec<u8>> {
    args.iter().map(|arg| arg.to_vec()).collect()
}

/// The shard in a key's hash tag: `{s017}` is shard 17.
fn shard(key: &str) -> Option<u32> {
    let (_, tag) = key.split_once("{s")?;
    tag.split_once('}')?.0.parse().ok()
}

fn host(at: usize) -> String {
    format!("redis-{at}")
}

fn address(at: usize) -> String {
    format!("{}:{PORT}", host(at))
}

/// A record of the log that is a frame of class `wal+redis`.
const FRAME: u8 = 0x83;
/// Stands for the epoch of a broker that has left.
pub(crate) const LEFT: u64 = u64::MAX;
const PORT: i64 = 6379;
const SLOTS: usize = 16_384;
/// How long brokers wait for a reply.
const WAIT_MS: u64 = 3_000;
/// How far the servers' clock is behind the brokers': longer than anything stays in the log.
const BEHIND_MS: i64 = 40 * 60_000;
/// The most writes that a replica lags behind.
const BEHIND_MAX: usize = 300;
const OOM: &str = "OOM command not allowed when used memory > 'maxmemory'.";
