//! Connections to one Redis: a single server, the primary that Sentinels name, or a Cluster. Every wait is
//! bounded.
//!
//! ```text
//! Batch ──by slot──▶ a pipeline a node ──▶ answers in order
//!                        ▲      └─ MOVED, ASK: those commands again, where they were sent
//! ```
//!
//! After an error, drop the whole link, as answers may still be in flight. The next link asks the
//! Sentinels, or a node of the Cluster, again.

use super::batch::CommandBatch;
use super::config::RedisConfig;
use super::error::RedisError;
use super::failure::RedisFailure;
use super::keys::RedisKeys;
use super::slots::{SlotMap, SlotRedirect};
use super::target::{RedisTarget, TargetKind};
use super::transport::RedisConnection;
use redis::{ErrorKind, RedisResult, Value};
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The connections to a target's servers, opened as they are needed.
pub(super) struct RedisLink {
    target: Arc<RedisTarget>,
    timeout: Duration,
    reads: ReadPreference,
    topology: LinkTopology,
    nodes: HashMap<String, RedisConnection>,
}

/// Which servers a link talks to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ReadPreference {
    /// The servers that take writes.
    Primary,
    /// A replica, where there is one.
    Replica,
}

/// An answer to `ROLE`. Only a replica has a state.
struct ServerRole {
    name: String,
    state: String,
}

enum LinkTopology {
    /// Everything is at this node.
    One(String),
    Cluster(SlotMap),
}

/// One server's answer to `INFO memory`.
pub(super) struct MemoryReport {
    pub(super) node: String,
    pub(super) info: String,
}

/// A command that still has to be sent. Sorts in the order of its batch.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PendingCommand {
    /// Its index in the batch.
    at: usize,
    /// The node that an `ASK` redirection named. Without one, the slot's owner gets the command.
    ask: Option<String>,
}

impl RedisLink {
    /// Tries the target's seeds in turn until one reveals the topology.
    pub(super) fn open(
        target: &Arc<RedisTarget>,
        reads: ReadPreference,
        timeout: Duration,
    ) -> RedisResult<Self> {
        let (target, nodes) = (Arc::clone(target), HashMap::new());
        let mut link =
            Self { target, timeout, reads, topology: LinkTopology::One(String::new()), nodes };

        let mut found = Err(no_server("no server is specified"));
        for seed in link.target.seeds() {
            found = link.discover(&seed);
            match &found {
                Ok(()) => break,
                Err(error) => {
                    link.nodes.clear();
                    link.target.demote_seed(&seed);
                    // A seed that hangs has used up the time. The next attempt starts with another.
                    if error.is_timeout() {
                        break;
                    }
                }
            }
        }
        found.map(|()| link)
    }

    /// Learns the topology from one seed.
    fn discover(&mut self, seed: &str) -> RedisResult<()> {
        match self.target.kind.clone() {
            TargetKind::Unix(_) => self.use_single(seed),
            TargetKind::Sentinel(name) => self.resolve(seed, &name),
            TargetKind::Cluster => self.load_slots(seed),
            TargetKind::Probe => self.probe(seed),
        }
    }

    fn use_single(&mut self, node: &str) -> RedisResult<()> {
        self.topology = LinkTopology::One(node.to_owned());
        self.node(node).map(drop)
    }

    /// Asks a Cluster's node which nodes own which slots.
    fn load_slots(&mut self, seed: &str) -> RedisResult<()> {
        let answer = self.node(seed)?.ask(::redis::cmd("CLUSTER").arg("SLOTS"))?;
        let slots = SlotMap::of(answer, seed)?;
        let primaries = slots.primaries();
        if primaries.is_empty() {
            return Err(no_server("no Redis Cluster node has slots"));
        }

        self.target.add_seeds(primaries.into_iter());
        self.topology = LinkTopology::Cluster(slots);
        if self.reads == ReadPreference::Replica {
            // The connection to the seed was opened without `READONLY`.
            self.nodes.clear();
        }
        Ok(())
    }

    /// Finds out whether a server is a Sentinel, a Cluster's node, or a single server.
    fn probe(&mut self, seed: &str) -> RedisResult<()> {
        let role = self.node(seed)?.ask(&::redis::cmd("ROLE"));
        // If this user may not ask for the role, the server is taken not to be a Sentinel.
        let watched = role.ok().and_then(|answer| {
            let (role, names): (String, Vec<String>) = ::redis::from_redis_value(answer).ok()?;
            (role == "sentinel").then_some(names)
        });

        match watched.as_deref() {
            Some([name]) => return self.resolve(seed, name),
            Some(names) => {
                let names = names.join(", ");
                let why = format!("expected redis+sentinel://HOST:PORT/NAME; it monitors: {names}");
                return Err((ErrorKind::InvalidClientConfig, "this is a Sentinel", why).into());
            }
            None => {}
        }

        // A single server answers `CLUSTER SLOTS` with an error.
        match self.load_slots(seed) {
            Err(error) if error.is_io_error() => Err(error),
            Err(_) => self.use_single(seed),
            Ok(()) => Ok(()),
        }
    }

    /// Connects to the primary that a Sentinel names, or to a replica if that is preferred.
    fn resolve(&mut self, sentinel: &str, name: &str) -> RedisResult<()> {
        let client = self.target.sentinel(sentinel)?;
        let mut asked = RedisConnection::open(&client, self.target.private_tls(), self.timeout)?;

        // A replica that is cut off from its primary may be far behind. Then the primary is read instead.
        if self.reads == ReadPreference::Replica
            && let Some(copy) = replica(&mut asked, name)
            && self.use_single(&copy).is_ok()
            && self.role(&copy).is_none_or(|role| role.is_connected_replica())
        {
            return Ok(());
        }

        let ask = ::redis::cmd("SENTINEL").arg("GET-MASTER-ADDR-BY-NAME").arg(name).to_owned();
        let found: Option<(String, u16)> = ::redis::from_redis_value(asked.ask(&ask)?)?;
        let (host, port) = found.ok_or_else(|| {
            let why = format!("the Sentinel at {sentinel} does not monitor {name:?}");
            ::redis::RedisError::from((ErrorKind::InvalidClientConfig, "unknown name", why))
        })?;
        let primary = match host.contains(':') {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        };
        self.use_single(&primary)?;

        // During a failover the server may disagree. If this user may not ask it, the Sentinel is trusted.
        match self.role(&primary).is_none_or(|role| role.name == "master") {
            true => Ok(()),
            false => Err(no_server(
                "the primary reported by the Sentinels has not assumed that role yet",
            )),
        }
    }

    /// Asks a server for its role. Returns `None` if it does not tell.
    fn role(&mut self, node: &str) -> Option<ServerRole> {
        let answer = self.node(node).ok()?.ask(&::redis::cmd("ROLE")).ok()?;
        let Value::Array(fields) = answer else { return None };
        let text = |at: usize| ::redis::from_redis_value(fields.get(at)?.clone()).ok();
        Some(ServerRole { name: text(0)?, state: text(3).unwrap_or_default() })
    }

    /// Returns the connection to a node, opening it if necessary.
    fn node(&mut self, node: &str) -> RedisResult<&mut RedisConnection> {
        if !self.nodes.contains_key(node) {
            let client = self.target.server(node)?;
            let mut connection =
                RedisConnection::open(&client, self.target.private_tls(), self.timeout)?;

            // Without this, a Cluster's replica redirects every read to its primary.
            if self.reads == ReadPreference::Replica
                && matches!(self.topology, LinkTopology::Cluster(_))
            {
                connection.ask(&::redis::cmd("READONLY"))?;
            }
            self.nodes.insert(node.to_owned(), connection);
        }
        self.nodes.get_mut(node).ok_or_else(|| no_server("no connection"))
    }

    /// Returns whether there are several servers, which can fail independently.
    pub(super) fn is_cluster(&self) -> bool {
        matches!(self.topology, LinkTopology::Cluster(_))
    }

    /// Returns `INFO memory` of each primary that answers it.
    pub(super) fn memory(&mut self) -> Vec<MemoryReport> {
        let ask = ::redis::cmd("INFO").arg("memory").to_owned();
        let asked = self.primaries().into_iter().filter_map(|node| {
            let answer = self.node(&node).ok()?.ask(&ask).ok()?;
            Some(MemoryReport { node, info: ::redis::from_redis_value(answer).ok()? })
        });
        asked.collect()
    }

    /// Returns `INFO memory` of each primary that allows it. Fails if one does not respond.
    pub(super) fn allowed_memory_reports(&mut self) -> RedisResult<Vec<String>> {
        let mut reports = Vec::new();
        for node in self.primaries() {
            match self.node(&node)?.ask(::redis::cmd("INFO").arg("memory")) {
                Ok(answer) => reports.push(::redis::from_redis_value(answer)?),
                Err(error) if error.is_io_error() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(reports)
    }

    /// Returns the earliest clock among the primaries, or `None` if one of them does not tell.
    pub(super) fn clock_ms(&mut self) -> RedisResult<Option<i64>> {
        // Streams are trimmed by this time, and the slowest clock errs on the side of keeping entries.
        let mut earliest_ms: Option<i64> = None;
        for node in self.primaries() {
            let Some(time_ms) = server_time_ms(self.node(&node)?)? else { return Ok(None) };
            earliest_ms = Some(earliest_ms.map_or(time_ms, |least| least.min(time_ms)));
        }
        Ok(earliest_ms)
    }

    fn primaries(&self) -> Vec<String> {
        match &self.topology {
            LinkTopology::One(node) => vec![node.clone()],
            LinkTopology::Cluster(slots) => slots.primaries(),
        }
    }

    /// Runs a batch, and fails if any command does.
    pub(super) fn query(&mut self, batch: &CommandBatch) -> RedisResult<Vec<Value>> {
        let answers = self.answers(batch)?.into_iter().map(|answer| match answer {
            Value::ServerError(refused) => Err(refused.into()),
            answer => Ok(answer),
        });
        answers.collect()
    }

    /// Runs a batch, following redirections. A command's error is returned as its answer.
    pub(super) fn answers(&mut self, batch: &CommandBatch) -> RedisResult<Vec<Value>> {
        let mut answers = vec![Value::Nil; batch.commands.len()];
        let mut pending: Vec<PendingCommand> =
            (0..answers.len()).map(|at| PendingCommand { at, ask: None }).collect();

        // During a migration, nodes can send a command back and forth, so the redirections are bounded.
        for _ in 0..HOPS_MAX {
            pending = self.hop(batch, pending, &mut answers)?;
            if pending.is_empty() {
                return Ok(answers);
            }
        }

        // Commands that are still being redirected keep the redirection as their error.
        Ok(answers)
    }

    /// Sends each command to its node, and returns those that were redirected.
    fn hop(
        &mut self,
        batch: &CommandBatch,
        pending: Vec<PendingCommand>,
        answers: &mut [Value],
    ) -> RedisResult<Vec<PendingCommand>> {
        let mut by_node: BTreeMap<String, Vec<(usize, bool)>> = BTreeMap::new();
        for PendingCommand { at, ask } in pending {
            let slot = batch.commands.get(at).map_or(0, |(slot, _)| *slot);
            let owner = match (&ask, &self.topology) {
                (Some(node), _) | (None, LinkTopology::One(node)) => Some(node.as_str()),
                (None, LinkTopology::Cluster(slots)) => {
                    slots.owner(slot, self.reads == ReadPreference::Replica)
                }
            };
            let owner = owner.ok_or_else(|| no_server("a Redis Cluster slot has no node"))?;
            by_node.entry(owner.to_owned()).or_default().push((at, ask.is_some()));
        }

        // All nodes get their commands before any answer is read, so they work in parallel.
        for (node, list) in &by_node {
            let mut packed = Vec::new();
            for (at, asking) in list {
                if *asking {
                    packed.extend(::redis::cmd("ASKING").get_packed_command());
                }
                if let Some((_, command)) = batch.commands.get(*at) {
                    packed.extend(command.get_packed_command());
                }
            }
            self.node(node)?.send(&packed)?;
        }

        let mut again = Vec::new();
        for (node, list) in by_node {
            for (at, asking) in list {
                let connection = self.node(&node)?;
                // `ASKING` has an answer of its own.
                if asking {
                    connection.receive()?;
                }
                let answer = connection.receive()?;

                // `MOVED` is permanent and changes the map; `ASK` holds for this command only.
                match SlotRedirect::of(&answer, &node) {
                    Some(SlotRedirect::Moved(to)) => {
                        if let (LinkTopology::Cluster(slots), Some((slot, _))) =
                            (&mut self.topology, batch.commands.get(at))
                        {
                            slots.set(*slot, to);
                        }
                        again.push(PendingCommand { at, ask: None });
                    }
                    Some(SlotRedirect::Ask(to)) => again.push(PendingCommand { at, ask: Some(to) }),
                    None => {}
                }
                if let Some(slot) = answers.get_mut(at) {
                    *slot = answer;
                }
            }
        }

        // The batch's order is restored, whichever nodes had the commands.
        again.sort();
        Ok(again)
    }
}

impl ServerRole {
    fn is_connected_replica(&self) -> bool {
        self.name == "slave" && self.state == "connected"
    }
}

impl std::fmt::Debug for RedisLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Link")
    }
}

/// Reads a server's clock by `TIME`, or by `INFO` where that is disabled.
fn server_time_ms(server: &mut RedisConnection) -> RedisResult<Option<i64>> {
    // Proxies and hosted services refuse commands in their own words, so any refusal counts.
    let mut ask = |command: &::redis::Cmd| match server.ask(command) {
        Err(error)
            if matches!(RedisFailure::of(&error), RedisFailure::Auth | RedisFailure::Refused) =>
        {
            Ok(None)
        }
        answer => answer.map(Some),
    };

    if let Some(answer) = ask(&::redis::cmd("TIME"))? {
        let (seconds, micros): (i64, i64) = ::redis::from_redis_value(answer)?;
        return Ok(Some(seconds.saturating_mul(1000).saturating_add(micros / 1000)));
    }

    let Some(answer) = ask(::redis::cmd("INFO").arg("server"))? else { return Ok(None) };
    let info: String = ::redis::from_redis_value(answer)?;
    let micros = info.lines().find_map(|line| line.strip_prefix("server_time_usec:"));
    Ok(micros.and_then(|micros| micros.trim().parse::<i64>().ok()).map(|micros| micros / 1000))
}

/// Returns the address of a replica that the Sentinel considers healthy.
fn replica(sentinel: &mut RedisConnection, name: &str) -> Option<String> {
    let ask = ::redis::cmd("SENTINEL").arg("REPLICAS").arg(name).to_owned();
    let found: Vec<HashMap<String, String>> =
        ::redis::from_redis_value(sentinel.ask(&ask).ok()?).ok()?;
    let good =
        found.into_iter().find(|copy| copy.get("flags").is_some_and(|flags| flags == "slave"))?;
    let (host, port) = (good.get("ip")?, good.get("port")?);
    let bare = !host.contains(':');
    Some(if bare { format!("{host}:{port}") } else { format!("[{host}]:{port}") })
}

fn no_server(why: &'static str) -> ::redis::RedisError {
    io::Error::new(io::ErrorKind::NotFound, why).into()
}

/// Runs `act` on a link of its own, and describes any failure for the operator.
pub(super) fn with_link<T>(
    config: &RedisConfig,
    act: impl FnOnce(&mut RedisLink, &RedisKeys) -> RedisResult<T>,
) -> Result<T, RedisError> {
    let target = Arc::new(RedisTarget::of(config)?);
    let linked = RedisLink::open(&target, ReadPreference::Primary, ANSWER_MAX);
    let done = linked.and_then(|mut link| act(&mut link, &RedisKeys::new(&config.prefix)));
    done.map_err(|why| RedisError::Unreachable {
        why: RedisFailure::of(&why).describe(&target.address, &why),
    })
}

/// Checks that Redis answers and grants access.
///
/// # Errors
/// Redis is unreachable or refuses.
pub fn reach(config: &RedisConfig) -> Result<(), RedisError> {
    with_link(config, |link, keys| {
        let mut batch = CommandBatch::default();
        batch.cmd("EXISTS", &keys.stores());
        link.query(&batch).map(drop)
    })
}

/// Redirections that one command follows.
const HOPS_MAX: usize = 5;
/// Longest wait for Redis: to connect, to write, to answer.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(3);
