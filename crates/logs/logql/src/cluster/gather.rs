//! Hands a query's tasks to the brokers, and collects their answers and warnings.

use super::archive::{ArchiveScan, LogArchive};
use super::coverage::{BrokerShares, CoverageTask};
use super::encoding::Encode;
use super::message::{RequestHeader, TaskError, TaskReply, decode_reply, encode_request};
use super::task::{BrokerTask, LocalScan, ScanNotes};
use super::transport::{LogPeers, PeerMessage, PeerReply};
use crate::engine::LogEngine;
use crate::error::LogQueryError;
use std::collections::BTreeMap;
use std::ops::Range;
use strobe_log_store::{LogSnapshot, SourceCoverage};
use strobe_store::{NamedBroker, Note};

/// One query on its way through the cluster. A broker that has failed is not asked again.
pub(crate) struct QueryRun<'a> {
    pub(crate) engine: LogEngine<'a>,
    pub(crate) snapshot: LogSnapshot,
    /// The other brokers.
    pub(crate) members: Vec<NamedBroker>,
    /// The brokers that failed, by id, each with a sentence that says how.
    pub(crate) failures: BTreeMap<u64, String>,
    pub(crate) notes: ScanNotes,
}

/// A task for one broker.
struct TaskAssignment<'a, T> {
    broker: u64,
    task: &'a T,
    excluded: Vec<SourceCoverage>,
}

/// How long a task may take.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TaskCost {
    /// It reads the index or recent entries.
    Lookup,
    /// It may read any number of blocks.
    Scan,
}

impl<'a> QueryRun<'a> {
    pub(crate) fn new(engine: &LogEngine<'a>) -> Self {
        engine.deadline.begin_attempt();

        // The members come first, so that one which is removed in between is warned of.
        let members = engine.peers.map(LogPeers::members).unwrap_or_default();
        let warnings = engine.peers.map(LogPeers::warnings).unwrap_or_default();
        Self {
            engine: *engine,
            snapshot: engine.store.snapshot(),
            members,
            failures: BTreeMap::new(),
            notes: ScanNotes { warnings, ..ScanNotes::default() },
        }
    }

    /// Returns the ids of this broker and of all others.
    pub(crate) fn brokers(&self) -> Vec<u64> {
        self.members.iter().map(|member| member.id).chain([self.engine.broker]).collect()
    }

    /// Runs a task on every broker, over all that each holds.
    pub(crate) fn ask_all<T: BrokerTask>(
        &mut self,
        task: &T,
        cost: TaskCost,
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        let assign = |broker| TaskAssignment { broker, task, excluded: Vec::new() };
        self.ask(self.brokers().into_iter().map(assign).collect(), cost)
    }

    /// Like [`Self::ask_all`], with one more answer from the archive if `time_ns` reaches back into it.
    pub(crate) fn ask_all_and_archive<T: BrokerTask>(
        &mut self,
        task: &T,
        cost: TaskCost,
        time_ns: &Range<i64>,
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        let mut answers = self.ask_all(task, cost)?;
        if let Some(archive) = self.archive_for(time_ns) {
            let archived = self.ask_archive(task, &ArchiveScan::new(archive, &[]))?;
            answers.extend(archived.map(|answer| (ARCHIVE, answer)));
        }
        Ok(answers)
    }

    /// Returns the archive if it may have lines in the time range that the brokers lack.
    pub(crate) fn archive_for(&self, time_ns: &Range<i64>) -> Option<&'a dyn LogArchive> {
        self.engine.archive.filter(|archive| {
            let archived = archive.time_ns();
            archived.start.max(time_ns.start) < archived.end.min(time_ns.end)
        })
    }

    /// Runs a short task of its own on each of some brokers.
    pub(crate) fn ask_each<T: BrokerTask>(
        &mut self,
        tasks: &BTreeMap<u64, T>,
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        let assign = |(&broker, task)| TaskAssignment { broker, task, excluded: Vec::new() };
        self.ask(tasks.iter().map(assign).collect(), TaskCost::Lookup)
    }

    /// Runs a task on every broker and on the archive, so that each position of the selected streams is read once.
    pub(crate) fn scan_once<T: BrokerTask>(
        &mut self,
        task: &T,
        selected: &CoverageTask,
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        let Some(archive) = self.archive_for(&selected.time_ns).filter(|_| T::READS_ARCHIVE) else {
            return self.scan_brokers(task, selected, &[]);
        };
        let time_ns = selected.time_ns.start..selected.time_ns.end.min(archive.time_ns().end);
        let held = self.ask_all(&CoverageTask { time_ns, ..selected.clone() }, TaskCost::Lookup)?;
        let scan = ArchiveScan::new(archive, &Vec::from_iter(held.into_values().flatten()));

        let Some(archived) = self.ask_archive(task, &scan)? else {
            return self.scan_brokers(task, selected, &[]);
        };
        let mut answers = self.scan_brokers(task, selected, &scan.take_copies())?;
        answers.insert(ARCHIVE, archived);
        Ok(answers)
    }

    /// Returns `None` if the archive fails, and then does not ask it again.
    fn ask_archive<T: BrokerTask>(
        &mut self,
        task: &T,
        scan: &ArchiveScan<'_>,
    ) -> Result<Option<T::Answer>, LogQueryError> {
        // An archive that hangs must leave time for the brokers.
        let ms_max = self.engine.deadline.ms_max();
        let reserved_ms = ms_max.saturating_sub(self.engine.elapsed_ms()?) / 3;
        let deadline = self.engine.deadline.within(ms_max - reserved_ms);
        let mut local = LocalScan {
            cluster: None,
            engine: LogEngine { deadline, ..self.engine },
            snapshot: &self.snapshot,
            archive: Some(scan),
            excluded: Vec::new(),
            notes: ScanNotes::default(),
        };

        let why = match task.run(&mut local) {
            Ok(answer) => {
                self.notes.add(local.notes);
                return Ok(Some(answer));
            }
            Err(LogQueryError::Archive(why)) => format!("cannot be read ({why})"),
            Err(LogQueryError::Timeout { .. }) => {
                "did not answer in time (narrow the query, or raise broker.logs.query_time)".into()
            }
            Err(other) => return Err(other),
        };
        self.engine.archive = None;
        let warning = format!("the MySQL archive {why}: lines that only it has are missing");
        self.notes.warnings.push(warning.into());
        Ok(None)
    }

    /// Scans the brokers, each for its share of what is not `archived`.
    fn scan_brokers<T: BrokerTask>(
        &mut self,
        task: &T,
        selected: &CoverageTask,
        archived: &[SourceCoverage],
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        if self.members.iter().all(|member| self.failures.contains_key(&member.id)) {
            let excluded = archived.to_vec();
            let own = TaskAssignment { broker: self.engine.broker, task, excluded };
            return self.ask(vec![own], TaskCost::Scan);
        }

        let mut held = self.ask_all(selected, TaskCost::Lookup)?;
        let mut answers = BTreeMap::new();
        let mut shares = BrokerShares::divide(&held);
        loop {
            let due = held.keys().filter(|broker| !answers.contains_key(*broker));
            let assign = |&broker| {
                let mut excluded = shares.excluded_at(broker);
                excluded.extend_from_slice(archived);
                TaskAssignment { broker, task, excluded }
            };
            let assignments = due.map(assign).collect();
            answers.extend(self.ask(assignments, TaskCost::Scan)?);
            if answers.len() == held.len() {
                return Ok(answers);
            }

            // Every round that comes here has lost a broker, so the loop ends.
            held.retain(|broker, _| answers.contains_key(broker));
            let before = std::mem::replace(&mut shares, BrokerShares::divide(&held));
            answers.retain(|broker, _| shares.0.get(broker) == before.0.get(broker));
        }
    }

    /// Runs tasks, here and elsewhere at the same time. Brokers that fail are missing from the result.
    fn ask<T: BrokerTask>(
        &mut self,
        mut assignments: Vec<TaskAssignment<'_, T>>,
        cost: TaskCost,
    ) -> Result<BTreeMap<u64, T::Answer>, LogQueryError> {
        let engine = self.engine;
        assignments.retain(|it| !self.failures.contains_key(&it.broker));
        let mut own = assignments.extract_if(.., |it| it.broker == engine.broker).last();

        let header = self.header(cost)?;
        let mut requests = Vec::new();
        for TaskAssignment { broker, task, excluded } in assignments {
            let body = encode_request(&header, &excluded, task);
            engine.limits.check_output(body.len())?;
            requests.push(PeerMessage { broker, body });
        }

        let mut own_reply = None;
        let mut run_own = || {
            let Some(TaskAssignment { task, excluded, .. }) = own.take() else { return };
            let notes = ScanNotes::default();
            let mut local = LocalScan {
                engine,
                snapshot: &self.snapshot,
                archive: None,
                cluster: engine.peers,
                excluded,
                notes,
            };
            own_reply =
                Some(task.run(&mut local).map(|answer| TaskReply { notes: local.notes, answer }));
        };
        let mut unanswered: Vec<u64> = requests.iter().map(|request| request.broker).collect();
        let replies = match engine.peers.filter(|_| !requests.is_empty()) {
            Some(peers) => {
                peers.exchange(requests, header.timeout_ms, engine.deadline, &mut run_own)
            }
            None => Vec::new(),
        };
        run_own();
        // A lack of memory ends the exchange too, and no other broker is to blame for it.
        engine.deadline.check_memory()?;

        let mut answers = BTreeMap::new();
        if let Some(TaskReply { notes, answer }) = own_reply.transpose()? {
            self.notes.add(notes);
            answers.insert(engine.broker, answer);
        }
        for reply in replies {
            let broker = reply.broker;
            unanswered.retain(|&id| id != broker);
            answers.extend(self.accept(reply)?.map(|answer| (broker, answer)));
        }
        unanswered.into_iter().for_each(|broker| self.fail(broker, "did not respond"));
        Ok(answers)
    }

    /// Returns what the answer may lack.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let failures = self.failures.iter().map(|(id, why)| Note::BrokerMissing {
            broker: self.member(*id),
            why: format!("{why}: logs stored only there are missing"),
        });
        let gap = self.notes.has_gap.then_some(Note::LinesLost);
        failures.chain(gap).chain(self.notes.warnings.iter().cloned()).collect()
    }

    /// Returns the same as texts, for a response.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.notes().iter().map(Note::to_string).collect()
    }

    fn member(&self, id: u64) -> NamedBroker {
        let member = self.members.iter().find(|member| member.id == id);
        member.cloned().unwrap_or_else(|| NamedBroker { id, address: String::new() })
    }

    /// Returns how warnings refer to a broker.
    pub(crate) fn name_of(&self, broker: u64) -> String {
        match self.members.iter().find(|member| member.id == broker) {
            Some(member) => member.to_string(),
            None if self.members.is_empty() => "the broker".to_owned(),
            None => format!("broker {broker}"),
        }
    }

    fn header(&self, cost: TaskCost) -> Result<RequestHeader, LogQueryError> {
        // A broker that hangs must leave time to go on without it.
        let remaining_ms = self.engine.deadline.ms_max() - self.engine.elapsed_ms()?;
        let timeout_ms = match cost {
            TaskCost::Lookup => (remaining_ms / 2).min(LOOKUP_MS_MAX),
            TaskCost::Scan => remaining_ms - remaining_ms / 4,
        };
        let LogEngine { scope, limits, now_ns, .. } = self.engine;
        Ok(RequestHeader { scope: scope.as_str().to_owned(), limits, timeout_ms, now_ns })
    }

    fn accept<A: Encode>(
        &mut self,
        PeerReply { broker, body }: PeerReply,
    ) -> Result<Option<A>, LogQueryError> {
        match body.map_err(TaskError::Broker).and_then(|body| decode_reply(&body)) {
            Ok(TaskReply { mut notes, answer }) => {
                for warning in &mut notes.warnings {
                    *warning = Note::FromBroker {
                        broker: self.member(broker),
                        note: Box::new(warning.clone()),
                    };
                }
                self.notes.add(notes);
                Ok(Some(answer))
            }
            Err(TaskError::Query(why)) => Err(super::message::decode_query_error(why)),
            Err(TaskError::Broker(why)) => {
                self.fail(broker, &why);
                Ok(None)
            }
        }
    }

    fn fail(&mut self, broker: u64, why: &str) {
        self.failures.insert(broker, why.to_owned());
    }
}

/// Stands for the archive among the ids of brokers.
const ARCHIVE: u64 = u64::MAX;
const LOOKUP_MS_MAX: u64 = 3_000;
