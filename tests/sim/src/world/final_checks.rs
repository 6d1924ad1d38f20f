//! The end of a run: the system must converge once the faults stop, and then its stores are checked.

use super::run::count_life;
use super::state::{RETENTION_MS, World};
use crate::ledger::{ExpiredSamples, StoreEvidence, StoredFrames, visible_samples};
use crate::network::broker_address;
use std::collections::BTreeSet;
use strobe_cluster::kinds::members::{self, MemberStage};
use strobe_cluster::kinds::{shards, versions};
use strobe_journal::CommitMethod;
use strobe_store::{OpenedStore, StoreConfig};
use strobe_wire::limits::SHARDS;
use strobe_wire::shard::{Shard, capacity};

impl World<'_> {
    /// Runs until the system has converged, and panics if that takes too long.
    pub(super) fn settle(&mut self) {
        let (earliest, deadline) = (self.now + SETTLE_US_MIN, self.now + SETTLE_US_MAX);
        loop {
            self.run_until(self.now + 1_000_000);
            self.retry_join();
            let open = self.unsettled();
            if let Some(why) = open.filter(|_| deadline <= self.now) {
                self.trace_state();
                panic!("{} s without faults, and {why}", SETTLE_US_MAX / 1_000_000);
            }
            if earliest <= self.now && self.unsettled().is_none() {
                break;
            }
        }

        if let Some(state) = self.newest_state() {
            self.agreement.check_final_state(state);
        }
        self.stats.count("trials that ended well", self.agreement.trials[0]);
        self.stats.count("trials that did not", self.agreement.trials[1]);
    }

    /// Writes the state of the control plane and the agents to the trace.
    fn trace_state(&mut self) {
        let mut lines = Vec::new();
        for node in self.nodes() {
            lines.push(format!("broker {}: {:?}", node.id(), node.status()));
        }
        let known = self.newest_state().map_or_else(Vec::new, members::members);
        lines.extend(known.iter().map(|member| format!("{member:?}")));
        let hosts = self.hosts.iter().map(|host| &host.agent);
        lines.extend(hosts.map(|agent| format!("host {}: {}", agent.host.0, agent.describe())));
        lines.into_iter().for_each(|line| self.trace.log(self.now, || line));
    }

    /// Describes something that has not converged yet, if there is anything.
    fn unsettled(&self) -> Option<String> {
        for host in &self.hosts {
            let agent = &host.agent;
            if agent.acknowledged() < agent.seq() {
                return Some(format!("host {} has frames that nobody took", agent.host.0));
            }
        }

        for (id, machine) in &self.machines {
            if machine.lives != 0 && machine.broker.is_none() {
                return Some(format!("broker {id} is down"));
            }
        }
        self.unsettled_logs().or_else(|| if 1 < self.plan.brokers { self.unagreed() } else { None })
    }

    /// Describes something that the cluster has not agreed on or does not follow yet, if there is anything.
    pub(super) fn unagreed(&self) -> Option<String> {
        let Some(leader) = self.leader() else { return Some("nobody leads".to_owned()) };
        let state = self.newest_state()?;
        let known = members::members(state);

        for member in &known {
            let id = member.id;
            match member.stage() {
                MemberStage::Left => continue,
                MemberStage::Voter if !member.down => {}
                stage => return Some(format!("broker {id} is {stage:?}, down: {}", member.down)),
            }
            let Some(node) = self.nodes().find(|node| node.id() == id) else {
                return Some(format!("broker {id} has no control plane"));
            };
            if node.state().hash() != state.hash() || node.status().leader != Some(leader) {
                return Some(format!("broker {id} lags behind broker {leader}"));
            }
        }

        // The members agree. Every shard must now be with a voter, and the shares must be even.
        let serving = known.iter().filter(|member| member.stage() == MemberStage::Voter);
        let serving: Vec<u64> = serving.map(|member| member.id).collect();
        let owned: usize = serving.iter().map(|&id| shards::owned_by(state, id)).sum();
        if owned != usize::from(SHARDS) {
            return Some(format!("{owned} shards have an owner that serves"));
        }
        let full =
            serving.iter().find(|&&id| capacity(serving.len()) < shards::owned_by(state, id));
        if let Some(id) = full {
            return Some(format!("broker {id} has more shards than its share"));
        }

        // Every trial must have ended, and everybody must run the version in force.
        if let Some(version) = versions::on_trial(state) {
            return Some(format!("version {} is on trial", version.number));
        }
        let wanted = versions::in_force(state).map_or(0, |version| version.number);
        let controls = self
            .machines
            .iter()
            .filter_map(|(id, m)| Some((id, m.broker.as_ref()?.control.as_ref()?)));
        for (id, control) in controls.filter(|(id, _)| serving.contains(id)) {
            let runs = control.settings.running().version;
            if runs != wanted {
                return Some(format!("broker {id} runs version {runs} instead of {wanted}"));
            }
        }
        for host in &self.hosts {
            let (number, runs) = (host.agent.host.0, host.agent.running().version);
            if runs != wanted || host.agent.is_on_trial() {
                return Some(format!("host {number} runs version {runs} instead of {wanted}"));
            }
        }

        // Redirects must have led every agent to the owner of its shard.
        for host in &self.hosts {
            let owner = shards::owned(state, Shard::of(host.agent.host)).owner;
            if host.agent.broker() != broker_address(owner).to_string() {
                let (number, at) = (host.agent.host.0, host.agent.broker());
                return Some(format!("host {number} of broker {owner} is at {at}"));
            }
        }
        None
    }

    /// Checks each store on its own, and then that together they have everything that was acknowledged.
    pub(super) fn check_stores(&mut self) {
        self.trace.log(self.now, || "what is stored is looked at".to_owned());
        let (mut found, mut found_after_restart) =
            (StoredFrames::default(), StoredFrames::default());
        let lived = self.machines.iter().filter(|(_, machine)| machine.lives != 0);
        let ids: Vec<u64> = lived.map(|(&id, _)| id).collect();

        for id in ids {
            let Some(machine) = self.machines.get_mut(&id) else { continue };
            let Some(broker) = machine.broker.take() else { continue };
            count_life(&broker, &mut self.stats);
            let bytes = broker.store.counts().segment_bytes;
            assert!(bytes <= machine.config.bytes_max, "{bytes} bytes of segments");

            let (removed, config) = (machine.disk.removed_logs(), machine.config.clone());
            let now_ms = machine.clock.wall_ms(self.now, self.base_ns);
            let expired =
                expired_samples(&config, StoreConfig::at(machine.disk.removed_segments()), now_ms);

            self.stats.count("logs released", removed.len() as u64);
            self.stats.count("control syncs", machine.control_disk.syncs());
            let what = match machine.disk.commit_method() {
                CommitMethod::Plain => "writes cut short",
                CommitMethod::Uring => "writes of io_uring cut short",
            };
            self.stats.count(what, machine.disk.short_writes());
            self.stats.count("rollups", rollups(&config));

            let evidence = StoreEvidence {
                dir: &config.dir,
                removed_logs: &removed,
                expired: &expired,
                adopted: &machine.adopted,
                offered: &machine.offered,
            };
            self.ledger.check_store(&broker.store, &evidence, &mut found);
            drop(broker);

            // One more restart must not change what queries return. Crashes may have torn the WAL, but
            // never a segment.
            let opened = OpenedStore::open(config.clone(), now_ms);
            let OpenedStore { store, writer, recovery } = opened.expect("the store opens");
            let is_only_wal_damaged =
                recovery.damage.iter().all(|place| place.to_lowercase().contains("wal"));
            assert!(is_only_wal_damaged, "{recovery:?}");
            self.ledger.check_store(&store, &evidence, &mut found_after_restart);
            drop((store, writer));
        }

        self.ledger.check_acknowledged(&found);
        self.ledger.check_acknowledged(&found_after_restart);
    }
}

fn expired_samples(
    config: &StoreConfig,
    removed_segments: StoreConfig,
    now_ms: i64,
) -> ExpiredSamples {
    // The removed segments are read by opening them as a store. Rollups are deleted first, so that it
    // returns raw samples only.
    let mut any = false;
    for segment in
        std::fs::read_dir(removed_segments.dir.join("segments")).expect("a folder").flatten()
    {
        if segment.file_name().to_string_lossy().starts_with("raw") {
            any = true;
        } else {
            std::fs::remove_file(segment.path()).expect("a file of the simulation");
        }
    }

    let by_age = config.raw_retention_ms == RETENTION_MS;
    // A broker whose clock was ahead for a while has expired a little more.
    let before_ms = by_age.then(|| now_ms - RETENTION_MS + AHEAD_MS_MAX);
    if !any {
        return ExpiredSamples { samples: BTreeSet::new(), before_ms };
    }
    let OpenedStore { store, .. } =
        OpenedStore::open(removed_segments, now_ms).expect("they are whole");
    ExpiredSamples { samples: visible_samples(&store), before_ms }
}

fn rollups(config: &StoreConfig) -> u64 {
    let Ok(segments) = std::fs::read_dir(config.dir.join("segments")) else { return 0 };
    let names = segments.flatten().map(|entry| entry.file_name());
    let rolled = |name: &str| name.starts_with("min") || name.starts_with("hour-");
    names.filter(|name| name.to_str().is_some_and(rolled)).count() as u64
}

/// Long enough for what is due at the end of a day or of a minute to be done.
const SETTLE_US_MIN: u64 = 15_000_000;
/// A back-off, an idle timeout and a stall fit many times over.
const SETTLE_US_MAX: u64 = 300_000_000;
/// A broker's clock is never set further ahead than this.
const AHEAD_MS_MAX: i64 = 21_000;
