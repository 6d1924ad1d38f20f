//! Finds the services of the host, and reads those that it knows: databases, and the access logs of web servers.
//!
//! ```text
//! /proc ──▶ processes ──▶ naming ──▶ groups ───────────────────────────────▶ strobe_service_…
//!               └──▶ finding, listeners ──┬──▶ database: a connection each ─▶ pg_…, mysql_…, redis_…
//!                     agent.service.* ────┴──▶ web: the end of each log ────▶ strobe_http_…
//! ```
//!
//! One thread calls [`ServiceMonitor::round`], so nothing here delays a tick. Any local user can give a process the
//! name of a server. So every reply is bounded, only a process's own listener is dialled, and a password goes only to
//! a server that the configuration names.
#![deny(clippy::indexing_slicing)]

pub(crate) mod config;
mod database;
mod finding;
mod groups;
mod kind;
mod listeners;
mod naming;
mod processes;
mod readings;
mod target;
mod web;

#[cfg(any(test, fuzzing, feature = "fuzz"))]
pub(crate) mod fuzz;
#[cfg(test)]
mod tests;

pub(crate) use readings::AccessProblem;

use crate::collectors::common::{FileRoots, NameFilters};
use crate::config::AgentConfig;
use crate::inputs::RowOutbox;
use crate::sampler::TickTime;
use crate::schemas::SchemaTableState;
use config::{ServiceSource, ServicesConfig};
use database::DatabaseWatch;
use finding::{FoundServer, find_servers, find_web_servers};
use groups::GroupTable;
use kind::ServiceKind;
use processes::HostProcesses;
use readings::{ReadingSection, Readings, ServiceSummary};
use std::sync::Arc;
use std::time::Duration;
use web::WebWatch;

/// All that is known of the host's services.
pub(crate) struct ServiceMonitor {
    config: ServicesConfig,
    roots: FileRoots,
    processes: HostProcesses,
    groups: GroupTable,
    databases: Vec<DatabaseWatch>,
    sites: Vec<WebWatch>,
    rounds: u64,
    group_section: ReadingSection,
    site_section: ReadingSection,
    database_section: ReadingSection,
}

impl ServiceMonitor {
    /// Returns `None` if the configuration leaves nothing to do.
    pub(crate) fn of(agent: &AgentConfig, schemas: &Arc<SchemaTableState>) -> Option<Self> {
        // The settings were checked when `agent` was made of them.
        let config =
            ServicesConfig::new(&agent.settings).ok().filter(|config| !config.is_empty())?;
        Some(Self::new(config, agent.sampler_config().roots(NameFilters::default()), schemas))
    }

    fn new(config: ServicesConfig, roots: FileRoots, schemas: &Arc<SchemaTableState>) -> Self {
        let mut databases = Vec::new();
        let mut sites = Vec::new();
        for service in &config.named {
            match &service.source {
                ServiceSource::Off => {}
                ServiceSource::Database(target) => {
                    databases.push(DatabaseWatch::configured(&service.name, target.clone()));
                }
                ServiceSource::AccessLogs(pattern) => {
                    sites.push(WebWatch::configured(&service.name, pattern));
                }
            }
        }

        Self {
            config,
            processes: HostProcesses::new(&roots),
            groups: GroupTable::new(&roots),
            roots,
            databases,
            sites,
            rounds: 0,
            group_section: ReadingSection::new("services", schemas),
            site_section: ReadingSection::new("services.web", schemas),
            database_section: ReadingSection::new("services.databases", schemas),
        }
    }

    /// Reads everything that is due, and queues its rows. It waits for the databases for a bounded time.
    pub(crate) fn round(&mut self, now: TickTime, outbox: &RowOutbox) {
        if self.config.finds && self.rounds.is_multiple_of(ROUNDS_PER_SCAN) {
            self.scan(now);
            self.group_section.publish(now, self.group_readings(), outbox);
        }
        self.rounds += 1;

        let mut of_sites = Readings::default();
        self.sites.iter_mut().for_each(|site| site.read(now, &mut of_sites));
        self.site_section.publish(now, of_sites, outbox);

        let of_databases = database::read_all(&mut self.databases, &self.roots, now);
        self.databases.retain(|database| !database.is_forgotten());
        self.database_section.publish(now, of_databases, outbox);
    }

    /// Describes each database and web server, as of the last round.
    pub(crate) fn summaries(&self) -> impl Iterator<Item = ServiceSummary> {
        let databases = self.databases.iter().map(DatabaseWatch::summary);
        databases.chain(self.sites.iter().map(WebWatch::summary))
    }

    /// Looks only for web servers, and returns their logs.
    pub(crate) fn find_access_logs(mut self) -> Vec<String> {
        if self.config.finds {
            self.processes.scan(&self.roots);
        }
        for server in find_web_servers(&self.processes, &self.roots) {
            if !self.config.is_off(&server.name) {
                self.adopt(&server);
            }
        }
        self.sites.iter().flat_map(WebWatch::log_names).map(str::to_owned).collect()
    }

    fn scan(&mut self, now: TickTime) {
        let growth = self.processes.scan(&self.roots);
        let watched = Vec::from_iter(self.databases.iter().filter_map(DatabaseWatch::known_server));
        let mut servers = find_servers(&self.processes, &self.roots, &watched);
        servers.iter().for_each(|server| self.processes.rename(server.pid, &server.name));
        self.groups.update(&self.processes, growth, now);

        servers.retain(|server| !self.config.is_off(&server.name));
        self.sites.retain_mut(|site| site.is_kept(&servers, now));
        servers.iter().for_each(|server| self.adopt(server));
    }

    fn adopt(&mut self, server: &FoundServer) {
        let is_full = self.databases.len() + self.sites.len() >= SERVERS_MAX;
        match server.kind {
            ServiceKind::Database(kind) => {
                match self.databases.iter_mut().find(|known| known.name == server.name) {
                    Some(known) => known.follow(server, &self.roots),
                    None if is_full => {}
                    None => self.databases.push(DatabaseWatch::found(server, kind, &self.roots)),
                }
            }
            ServiceKind::Web(kind) => {
                match self.sites.iter_mut().find(|known| known.name == server.name) {
                    Some(known) => known.follow(server, kind, &self.roots),
                    None if is_full => {}
                    None => self.sites.push(WebWatch::found(server, kind, &self.roots)),
                }
            }
        }
    }

    fn group_readings(&self) -> Readings {
        // A server describes itself, also while it has no process.
        let is_server = |name: &str| {
            self.databases.iter().any(|database| database.name == name)
                || self.sites.iter().any(|site| site.name == name)
        };
        let mut readings = Readings::default();
        self.groups.report(&self.config, &is_server, &mut readings);
        readings
    }
}

/// The time between two rounds.
pub(crate) const ROUND_INTERVAL: Duration = Duration::from_secs(15);
/// Reading 200 processes costs as much as several seconds of the agent's other work.
const ROUNDS_PER_SCAN: u64 = 2;
const SERVERS_MAX: usize = 24;
