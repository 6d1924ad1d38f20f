//! The Redis of a run: its faults, and the checks of what it must hold at the end.

use super::state::World;
use crate::ledger::visible_samples;
use crate::mirror::{RedisSetup, RedisWriters, open_fresh_store};
use crate::plan::{FaultKind, PlannedFault, RedisMode};
use crate::random::random_stream;
use crate::redis::{FencedWrite, LEFT, ServerFailure, SimRedis};
use strobe_cluster::kinds::members::{self, MemberStage};

/// Creates and installs the Redis that a plan asks for.
pub(super) fn install_redis(seed: u64, shared: RedisMode) -> Option<RedisSetup> {
    let servers = match shared {
        RedisMode::Nothing => return None,
        RedisMode::Server | RedisMode::Log => 1,
        RedisMode::Cluster => 3,
    };
    let redis = SimRedis::new(random_stream(seed, 4), servers);
    redis.install();
    Some(RedisSetup { redis, log: shared == RedisMode::Log })
}

impl World<'_> {
    /// Injects a fault into Redis. Returns false if the fault is of another kind.
    pub(super) fn inject_into_redis(&mut self, fault: &PlannedFault) -> bool {
        let Some(RedisSetup { redis, .. }) = &self.redis_setup else { return false };
        let (who, until) = (fault.who, self.now + 1_000 * fault.for_ms);

        // Failures are scheduled by a count of commands, not by time, so that they can fall inside a
        // pipeline.
        let soon = fault.much % 1_500;
        let (count, what) = match fault.what {
            FaultKind::LagRedis => {
                redis.fail_in(who, soon, ServerFailure::Failover);
                ("Redis failovers planned", "will fail over")
            }
            FaultKind::EmptyRedis => {
                redis.fail_in(who, soon, ServerFailure::Empty);
                ("Redis restarts planned", "will start again, empty")
            }
            FaultKind::CutRedis => {
                redis.fail_in(who, soon, ServerFailure::Cut);
                ("Redis connections cut", "will cut its connections")
            }
            FaultKind::HangRedis => {
                redis.hang(who, until);
                ("hung Redis", "hangs")
            }
            FaultKind::FullRedis => {
                redis.fill(who, until);
                ("full Redis", "is out of memory")
            }
            _ => return false,
        };

        self.stats.count(count, 1);
        let ms = fault.for_ms;
        self.trace.log(self.now, || format!("Redis {what} ({who}, {soon} commands, {ms} ms)"));
        true
    }

    /// Checks after a broker's turn that its writes carried only epochs that were agreed on.
    pub(super) fn check_redis_writes(&mut self, id: u64) {
        let Some(RedisSetup { redis, .. }) = &self.redis_setup else { return };
        for what in redis.take_events() {
            if let Some(count) = COUNTED_EVENTS.iter().find(|count| what.contains(**count)) {
                self.stats.count(count, 1);
            }
            self.trace.log(self.now, || what);
        }

        for FencedWrite { shard, epoch } in redis.take_writes() {
            if epoch == LEFT {
                assert!(self.has_left(id), "broker {id} writes as if it had left");
                continue;
            }
            assert!(
                epoch == 0 || self.agreement.is_epoch(shard, epoch),
                "broker {id} wrote by an epoch of nobody"
            );
        }

        let Some(broker) = self.machines.get(&id).and_then(|machine| machine.broker.as_ref())
        else {
            return;
        };
        let counts = broker.redis_writers.as_ref().map(RedisWriters::counts).unwrap_or_default();
        // A mirror that has lost its connection must show a failure in its counts.
        let shown = counts.connected || counts.failures.iter().any(|&times| 0 < times);
        assert!(shown || counts.segments == 0, "broker {id} does not say that Redis is away");
    }

    fn has_left(&self, id: u64) -> bool {
        let known = self.newest_state().map(members::members).unwrap_or_default();
        known.iter().any(|member| member.id == id && member.stage() == MemberStage::Left)
    }

    /// Describes a broker whose mirror is disconnected, lagging or fenced off, if there is one.
    pub(super) fn unmirrored(&self) -> Option<String> {
        let brokers = self.machines.iter().filter_map(|(id, m)| Some((id, m.broker.as_ref()?)));
        let mut redis_writers =
            brokers.filter_map(|(id, b)| Some((id, b.redis_writers.as_ref()?.counts())));
        let lags =
            redis_writers.find(|(_, c)| !c.connected || 0 < c.lag_segments + c.fenced_shards)?;
        Some(format!("Redis lacks segments of broker {}: {:?}", lags.0, lags.1))
    }

    /// Checks, after healing, that a store with nothing but Redis finds every acknowledged row exactly
    /// once.
    pub(super) fn check_redis(&mut self) {
        let Some(setup) = self.redis_setup.clone() else { return };

        // With `wal+redis` that must hold already, before the last rows are sealed.
        if setup.log {
            self.check_fresh_store(&setup, "restored");
        }

        // Let the clocks jump until every row is sealed into a block, and wait until every block is
        // mirrored.
        let until = self.now + MIRRORED_US_MAX;
        for _ in 0..2 {
            self.jump_clocks();
            self.run_until(self.now + SEALED_US);
        }
        while let Some(why) = self.unmirrored() {
            assert!(
                self.now < until,
                "{} s without faults, and {why}",
                MIRRORED_US_MAX / 1_000_000
            );
            self.run_until(self.now + 1_000_000);
        }

        // Now the blocks alone must be enough, without the log.
        self.check_fresh_store(&RedisSetup { log: false, ..setup.clone() }, "read");

        for machine in self.machines.values() {
            let Some(broker) = &machine.broker else { continue };
            let counts =
                broker.redis_writers.as_ref().map(RedisWriters::counts).unwrap_or_default();
            self.stats.count("blocks in Redis", counts.blocks);
            self.stats.count("shards fenced off", counts.fenced_shards);
            self.stats.count("Redis failures seen", counts.failures.iter().sum());
        }
        self.stats.count("Redis commands", setup.redis.commands());
    }

    fn check_fresh_store(&mut self, setup: &RedisSetup, how: &str) {
        self.trace.log(self.now, || format!("what Redis has is {how} by somebody new"));
        let now_ms =
            self.base_ns.div_euclid(1_000_000) + i64::try_from(self.now / 1_000).expect("small");
        // The logs of living brokers are not taken over. So move the time, also Redis's, until they look
        // dead.
        let now_ms = if self.ledger.recovers_from_redis() { now_ms + QUIET_MS } else { now_ms };
        setup.redis.set_time(self.now, now_ms);

        let dir = self.root.join(how);
        let now = self.machines[&1].clock.at(self.now);
        let fresh = open_fresh_store(setup, &dir, now, now_ms);
        let store = fresh.store.for_query();
        let seen = visible_samples(&store);
        assert_eq!(store.warning_texts(), Vec::<String>::new(), "Redis is well");

        for (id, samples) in self.ledger.acknowledged_rows() {
            for sample in samples {
                assert!(
                    seen.contains(&sample),
                    "{id:?} was acknowledged, and {sample:?} is not {how} from Redis"
                );
            }
        }

        // Redis may have rows that were never acknowledged, but none that were never sent.
        let sent = self.ledger.sent_samples();
        let extra = seen.iter().find(|sample| !sent.contains(*sample));
        assert_eq!(extra, None, "Redis has what nobody said");
        self.stats.count("samples found in Redis", seen.len() as u64);
    }
}

/// The events of Redis servers that are counted in the run's stats.
const COUNTED_EVENTS: &[&str] =
    &["fails over", "starts again and is empty", "cuts its connections"];
/// What is due is sealed by then, and the mirror has seen it.
const SEALED_US: u64 = 10_000_000;
const MIRRORED_US_MAX: u64 = 300_000_000;
/// Longer than a living broker ever leaves its log without a sign of life.
const QUIET_MS: i64 = 31_000;
