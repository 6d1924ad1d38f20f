//! Logs in the runs that have them: starting their parts, their turns, and their final check.

use super::run::send_all;
use super::setup::link;
use super::state::World;
use crate::ledger::instance;
use crate::logs::{PlantedLogBug, SimLogAgent, SimLogFile, check_logs, open_log_store};
use crate::machine::HostLogs;
use crate::network::log_address;
use crate::random::random_stream;
use std::path::PathBuf;
use strobe_wire::link::LinkSide;

impl World<'_> {
    /// Lets the hosts write logs, in two seeds of seven. Call it before the run.
    pub(crate) fn with_logs(mut self, planted_bug: Option<PlantedLogBug>) -> Self {
        self.has_logs = matches!(self.plan.seed % 7, 0 | 5);
        self.planted_log_bug = planted_bug;
        (0..self.hosts.len()).for_each(|index| self.start_log_agent(index));
        self
    }

    /// Starts the log uplink of a host's agent. The file is as the previous one left it.
    pub(super) fn start_log_agent(&mut self, index: usize) {
        if !self.has_logs {
            return;
        }
        let host = &mut self.hosts[index];
        let mut file = match host.logs.take() {
            Some(logs) => logs.file,
            None => SimLogFile::new(random_stream(self.plan.seed, 1_000 + index as u64)),
        };
        let link = link(
            &self.keys.agents[index],
            LinkSide::Agent,
            host.agent.host.0 << 64,
            host.agent.boot.0,
        );
        let address = log_address(host.agent.address);
        let agent = SimLogAgent::new(address, link, &mut file, self.planted_log_bug);
        host.logs = Some(HostLogs { file, agent });
    }

    /// Returns the directory of a broker's logs, if this run has any. It stays when a drained machine is removed.
    pub(super) fn log_dir(&self, id: u64) -> Option<PathBuf> {
        self.has_logs.then(|| self.root.join(format!("{id}/logs")))
    }

    /// Appends to each host's file, until the faults are healed.
    pub(super) fn write_logs(&mut self) {
        let wall_ns = self.base_ns + 1_000 * i64::try_from(self.now).expect("a bounded run");
        for logs in self.hosts.iter_mut().filter_map(|host| host.logs.as_mut()) {
            if self.injects_faults {
                logs.file.append(wall_ns);
            }
        }
    }

    /// Runs a turn of a host's log uplink.
    pub(super) fn turn_log_agent(&mut self, index: usize) {
        let host = &mut self.hosts[index];
        let Some(HostLogs { file, agent }) = &mut host.logs else { return };
        let now = host.clock.at(self.now);
        let retries = agent.retries();
        agent.drive(now, host.agent.log_route(), file);
        self.stats.count("log batches deferred", agent.retries() - retries);
        send_all(&mut agent.link, agent.address, now, self.now, &mut self.network);
    }

    /// Describes a host whose lines are not all acknowledged, if there is one.
    pub(super) fn unsettled_logs(&self) -> Option<String> {
        self.hosts.iter().find_map(|host| {
            let HostLogs { file, agent } = host.logs.as_ref()?;
            let number = host.agent.host.0;
            let why =
                || format!("host {number} has log lines that nobody took: {}", agent.last_error());
            (agent.acknowledged() < file.len()).then(why)
        })
    }

    /// Cuts the power of all machines, whose brokers have ended, and checks what their log stores then hold.
    pub(super) fn check_log_stores(&mut self) {
        let mut stores = Vec::new();
        for (&id, machine) in &self.machines {
            let Some(dir) = self.log_dir(id) else { return };
            machine.disk.crash();
            let now_ms = machine.clock.wall_ms(self.now, self.base_ns);
            stores.push(open_log_store(&dir, now_ms).expect("the log store opens").store);
        }

        for host in &self.hosts {
            let Some(logs) = &host.logs else { continue };
            let shared = check_logs(&stores, &instance(host.agent.host), &logs.file);
            self.stats.count("log lines", logs.file.len() as u64);
            self.stats.count("log entries at two brokers", shared);
        }
    }
}
