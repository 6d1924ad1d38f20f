//! Watches one database: keeps a connection to it, reads it, and judges whether it has failed.
//!
//! ```text
//! Unknown ──answers──▶ Well ◀──▶ Full ──no answer, or its process ends unclean──▶ Failing ──answers──▶ Well
//!    └──refuses the login──▶ Unreadable, asked ever more seldom       a clean stop ──▶ forgotten
//! ```
//!
//! The connection is kept, because a server that is out of connections takes no new one. A found server can fail only
//! once it has been read and has run for [`ESTABLISHED_NS`].

mod advice;
mod connection;
mod ending;
mod mysql;
mod mysql_session;
mod postgres;
mod postgres_session;
mod redis;

use super::finding::{FoundServer, KnownServer};
use super::groups::TICK_NS;
use super::kind::DatabaseKind;
use super::naming::ServiceOwner;
use super::readings::{AccessProblem, Readings, ServiceReadings, ServiceSummary};
use super::target::DatabaseTarget;
use crate::collectors::common::FileRoots;
use crate::sampler::TickTime;
use connection::{AskError, ReadOutcome};
use ending::{ProcessCondition, ServerProcess};
use std::sync::Arc;
use std::thread;

pub(super) struct DatabaseWatch {
    pub(super) name: String,
    kind: DatabaseKind,
    /// `None` if it has no address that the agent can reach.
    target: Option<DatabaseTarget>,
    is_configured: bool,
    process: Option<ServerProcess>,
    owner: Arc<ServiceOwner>,
    session: Option<DatabaseSession>,
    health: DatabaseHealth,
    is_established: bool,
    /// A refused login is a line in the server's log, so the pause doubles.
    retry_pause_ns: u64,
    retry_ns: u64,
    /// When its process was last seen.
    alive_ns: u64,
    is_forgotten: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum DatabaseHealth {
    /// It is starting or stopping, or is too young to fail.
    Unknown,
    /// With the problem that hides a part of it.
    Well(Option<AccessProblem>),
    /// It takes no more connections.
    Full(Option<AccessProblem>),
    Unreadable(AccessProblem),
    /// With a phrase that follows its name.
    Failing(&'static str),
}

enum DatabaseSession {
    Postgres(postgres::PostgresReader),
    Mysql(mysql::MysqlReader),
    Redis(redis::RedisReader),
}

/// Reads all databases at once, so that one that hangs delays no other.
pub(super) fn read_all(all: &mut [DatabaseWatch], roots: &FileRoots, now: TickTime) -> Readings {
    let mut readings = Readings::default();
    let Some((last, others)) = all.split_last_mut() else { return readings };

    thread::scope(|scope| {
        let threads = Vec::from_iter(others.iter_mut().flat_map(|database| {
            let builder = thread::Builder::new().stack_size(STACK_BYTES);
            let started = builder.spawn_scoped(scope, move || database.read(roots, now));
            started.inspect_err(|why| log::warn!("cannot start a thread for a database: {why}"))
        }));
        readings.append(last.read(roots, now));
        threads.into_iter().flat_map(|thread| thread.join()).for_each(|it| readings.append(it));
    });
    readings
}

impl DatabaseWatch {
    pub(super) fn configured(name: &str, target: DatabaseTarget) -> Self {
        let kind = target.kind;
        Self {
            target: Some(target),
            is_configured: true,
            is_established: true,
            ..Self::new(name, kind)
        }
    }

    pub(super) fn found(server: &FoundServer, kind: DatabaseKind, roots: &FileRoots) -> Self {
        let mut watch = Self::new(&server.name, kind);
        watch.follow(server, roots);
        watch
    }

    /// Takes a new process of its name.
    pub(super) fn follow(&mut self, server: &FoundServer, roots: &FileRoots) {
        self.process = Some(ServerProcess::new(server.clone(), roots));
        self.owner = Arc::clone(&server.owner);
        self.retry_ns = 0;
        if !self.is_configured {
            let kind = self.kind;
            self.session = None;
            self.target = server.address.clone().map(|address| DatabaseTarget {
                kind,
                address,
                user: None,
                database: None,
                password: None,
            });
        }
    }

    pub(super) fn known_server(&self) -> Option<KnownServer<'_>> {
        self.server().map(|it| KnownServer { name: &self.name, pid: it.pid, started: it.started })
    }

    pub(super) fn is_forgotten(&self) -> bool {
        self.is_forgotten
    }

    pub(super) fn summary(&self) -> ServiceSummary {
        let state = match &self.health {
            DatabaseHealth::Unknown => "does not answer yet",
            DatabaseHealth::Well(_) => "is read",
            DatabaseHealth::Full(_) => "is out of connections",
            DatabaseHealth::Unreadable(_) => "cannot be read",
            DatabaseHealth::Failing(reason) => reason,
        };
        let place =
            self.target.as_ref().map(|it| format!(" at {}", it.address)).unwrap_or_default();
        ServiceSummary {
            name: self.name.clone(),
            state: format!("{}{place} {state}", self.kind.label()),
            is_well: matches!(self.health, DatabaseHealth::Well(_)),
            problem: self.health.problem().cloned(),
        }
    }

    fn new(name: &str, kind: DatabaseKind) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            target: None,
            is_configured: false,
            process: None,
            owner: Arc::default(),
            session: None,
            health: DatabaseHealth::Unknown,
            is_established: false,
            retry_pause_ns: 0,
            retry_ns: 0,
            alive_ns: 0,
            is_forgotten: false,
        }
    }

    fn server(&self) -> Option<&FoundServer> {
        self.process.as_ref().map(|process| &process.server)
    }

    fn read(&mut self, roots: &FileRoots, now: TickTime) -> Readings {
        let mut readings = Readings::default();
        let name = self.name.clone();

        let condition = self.process.as_ref().map(|process| process.condition(roots));
        let health = match condition {
            None | Some(ProcessCondition::Running) => {
                self.alive_ns = now.boottime_ns;
                self.ask(roots, now, &mut readings)
            }
            Some(ProcessCondition::Suspended) => self.failure("is suspended"),
            Some(ProcessCondition::Ended) => self.judge_end(roots, now, &mut readings),
        };
        self.log_change(&health);
        self.health = health;

        if !self.is_forgotten {
            self.report(&mut readings.of(&name));
        }
        readings
    }

    fn ask(&mut self, roots: &FileRoots, now: TickTime, readings: &mut Readings) -> DatabaseHealth {
        if now.boottime_ns < self.retry_ns {
            return self.health.clone();
        }
        let Some(target) = &self.target else {
            return DatabaseHealth::Unreadable(advice::unreachable(&self.name, self.kind));
        };

        // An idle connection may have been closed meanwhile, which says nothing about the server.
        let mut read = |session: &mut Option<DatabaseSession>| {
            let mut samples = Readings::default();
            let mut open = session.take().map_or_else(|| DatabaseSession::open(target), Ok)?;
            let outcome = open.read(target, now, &mut samples.of(&self.name))?;
            *session = Some(open);
            readings.append(samples);
            Ok(outcome)
        };
        let was_open = self.session.is_some();
        let outcome = match read(&mut self.session) {
            Err(AskError::Closed | AskError::Unavailable) if was_open => read(&mut self.session),
            outcome => outcome,
        };

        match outcome {
            Ok(ReadOutcome { lacks_privilege, is_mariadb, is_full }) => {
                let problem =
                    lacks_privilege.then(|| advice::grant(target, self.server(), is_mariadb));
                let age_ns =
                    |it: &FoundServer| now.boottime_ns.saturating_sub(it.started * TICK_NS);
                self.is_established |=
                    self.is_configured || self.server().map(age_ns) >= Some(ESTABLISHED_NS);
                self.retry_pause_ns = 0;
                self.process.iter_mut().for_each(ServerProcess::note_answer);
                if is_full { DatabaseHealth::Full(problem) } else { DatabaseHealth::Well(problem) }
            }
            Err(AskError::Full) => DatabaseHealth::Full(None),
            Err(AskError::Denied(denial)) => {
                let problem = advice::login(&self.name, target, self.server(), &denial);
                self.is_established = self.is_configured;
                self.retry_ns = now.boottime_ns + self.retry_pause_ns;
                self.retry_pause_ns = (2 * self.retry_pause_ns).clamp(RETRY_NS_MIN, RETRY_NS_MAX);
                DatabaseHealth::Unreadable(problem)
            }
            Err(error) => self.judge_error(&error, roots),
        }
    }

    fn judge_error(&mut self, error: &AskError, roots: &FileRoots) -> DatabaseHealth {
        // A server that has failed stays so while it recovers.
        let is_stopping = self.process.as_mut().is_some_and(|it| it.is_stopping(error, roots))
            || matches!(error, AskError::Stopping);
        if is_stopping && !matches!(self.health, DatabaseHealth::Failing(_)) {
            return DatabaseHealth::Unknown;
        }
        self.failure(match error {
            AskError::TimedOut => "does not respond",
            AskError::Unavailable | AskError::Stopping => "is not ready for connections",
            AskError::Malformed => "sends invalid replies",
            AskError::Unresolved => "has a name that does not resolve",
            _ => "refuses connections",
        })
    }

    fn judge_end(
        &mut self,
        roots: &FileRoots,
        now: TickTime,
        out: &mut Readings,
    ) -> DatabaseHealth {
        self.session = None;
        let failure = self.process.as_ref().and_then(|process| process.failure(roots));
        let is_recent = now.boottime_ns.saturating_sub(self.alive_ns) < REMEMBER_NS;

        // Its successor may have another name, as a container has that is known only by its id.
        if self.is_configured {
            self.is_established &= failure.is_some();
            self.process = None;
            return self.ask(roots, now, out);
        }
        match failure.filter(|_| self.is_established && is_recent) {
            Some(reason) => DatabaseHealth::Failing(reason),
            None => {
                self.is_forgotten = true;
                DatabaseHealth::Unknown
            }
        }
    }

    fn failure(&self, reason: &'static str) -> DatabaseHealth {
        if self.is_established { DatabaseHealth::Failing(reason) } else { DatabaseHealth::Unknown }
    }

    fn report(&self, out: &mut ServiceReadings<'_>) {
        let kind = self.kind.label();
        out.put_info(kind, &self.owner);
        self.health.problem().inspect(|problem| out.put_problem(kind, problem));

        let reason = match self.health {
            DatabaseHealth::Unknown | DatabaseHealth::Unreadable(_) => return,
            DatabaseHealth::Well(_) | DatabaseHealth::Full(_) => None,
            DatabaseHealth::Failing(reason) => Some(reason),
        };

        // With its unit as `name`, one alert can stand for the unit's too.
        let unit = self.owner.unit.as_deref().unwrap_or_default();
        let labels = [("kind", kind), ("name", unit), ("reason", reason.unwrap_or_default())];
        let is_full = matches!(self.health, DatabaseHealth::Full(_));
        out.put_with("strobe_service_down", &labels, f64::from(reason.is_some()));
        out.put(self.kind.up_metric(), f64::from(reason.is_none()));
        if reason.is_none() {
            out.put("strobe_service_out_of_connections", f64::from(is_full));
        }
    }

    fn log_change(&self, health: &DatabaseHealth) {
        let name = &self.name;
        match health {
            _ if *health == self.health => {}
            DatabaseHealth::Failing(reason) => log::warn!("the service {name} {reason}"),
            _ if let Some(AccessProblem { reason, command }) = health.problem() => {
                log::warn!("the service {name} {reason}: {command}");
            }
            DatabaseHealth::Well(_) => log::info!("reading the service {name}"),
            _ => {}
        }
    }
}

impl DatabaseHealth {
    fn problem(&self) -> Option<&AccessProblem> {
        match self {
            Self::Well(problem) | Self::Full(problem) => problem.as_ref(),
            Self::Unreadable(problem) => Some(problem),
            Self::Unknown | Self::Failing(_) => None,
        }
    }
}

impl DatabaseSession {
    fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        match target.kind {
            DatabaseKind::Postgres => postgres::PostgresReader::open(target).map(Self::Postgres),
            DatabaseKind::Mysql => mysql::MysqlReader::open(target).map(Self::Mysql),
            DatabaseKind::Redis => redis::RedisReader::open(target).map(Self::Redis),
        }
    }

    fn read(
        &mut self,
        target: &DatabaseTarget,
        now: TickTime,
        out: &mut ServiceReadings<'_>,
    ) -> Result<ReadOutcome, AskError> {
        match self {
            Self::Postgres(reader) => reader.read(target, now, out),
            Self::Mysql(reader) => reader.read(target, out),
            Self::Redis(reader) => reader.read(out),
        }
    }
}

/// For the fuzz target: every parser of replies.
#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(super) fn parse_replies(bytes: &[u8]) {
    let _ = postgres_session::parse_row(bytes);
    let _ = postgres_session::parse_error(bytes);
    let _ = mysql_session::parse_greeting(bytes);
    let _ = mysql_session::parse_row(bytes);
    redis::put_info(&String::from_utf8_lossy(bytes), &mut Readings::default().of("fuzz"));
}

/// A test's server is gone sooner.
const ESTABLISHED_NS: u64 = 600 * SECOND_NS;
/// For so long a server that has failed is reported after its process has ended.
const REMEMBER_NS: u64 = 86_400 * SECOND_NS;
const RETRY_NS_MIN: u64 = 20 * SECOND_NS;
const RETRY_NS_MAX: u64 = 290 * SECOND_NS;
const SECOND_NS: u64 = 1_000_000_000;
const STACK_BYTES: usize = 512 << 10;
