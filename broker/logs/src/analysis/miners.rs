//! One pattern miner for each service, within a limit on their number and their memory.

use super::seen_labels::SeenLabels;
use foldhash::HashMap;
use strobe_log_patterns::{LineShape, MinerConfig, PatternMiner};

#[derive(Debug)]
pub(super) struct ServiceMiners {
    pub(super) config: MinerConfig,
    pub(super) by_service: HashMap<String, ServiceMiner>,
    /// The miners that were dropped to make room. Their services start to learn again.
    pub(super) evicted: u64,
}

#[derive(Debug)]
pub(super) struct ServiceMiner {
    pub(super) miner: PatternMiner,
    /// When any broker first had a line of the service.
    pub(super) started_ms: i64,
    pub(super) active_ms: i64,
    /// Of the streams that the patterns came from, here or on another broker.
    pub(super) labels: SeenLabels,
}

impl ServiceMiners {
    pub(super) fn new(learning_ms: u64) -> Self {
        let config = MinerConfig { learning_ms, ..MinerConfig::STANDARD };
        Self { config, by_service: HashMap::default(), evicted: 0 }
    }

    /// Returns the service's miner, unless it has none and there is no room for one.
    pub(super) fn activate(&mut self, service: &str, now_ms: i64) -> Option<&mut ServiceMiner> {
        if self.by_service.len() < SERVICES_MAX && !self.by_service.contains_key(service) {
            let miner = ServiceMiner {
                miner: PatternMiner::new(self.config),
                started_ms: now_ms,
                active_ms: now_ms,
                labels: SeenLabels::default(),
            };
            self.by_service.insert(service.to_owned(), miner);
        }
        let miner = self.by_service.get_mut(service)?;
        miner.active_ms = now_ms;
        Some(miner)
    }

    pub(super) fn labels_of(&self, service: &str) -> SeenLabels {
        self.by_service.get(service).map_or(SeenLabels::UNKNOWN, |it| it.labels.clone())
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.by_service.values().map(|it| it.miner.memory_bytes()).sum()
    }

    /// Drops the miners of services that are gone, and as many of the largest as the memory limit demands.
    pub(super) fn expire(&mut self, now_ms: i64) {
        self.by_service.retain(|_, it| now_ms - it.active_ms < IDLE_MS_MAX);
        let before = self.by_service.len();
        if before >= SERVICES_MAX {
            self.by_service.retain(|_, it| now_ms - it.active_ms < IDLE_MS_MAX_WHEN_FULL);
        }

        // The largest miner belongs to a service whose lines have no patterns, so it has the least to lose.
        while self.memory_bytes() > MEMORY_BYTES_MAX {
            let largest = self.by_service.iter().max_by_key(|(_, it)| it.miner.memory_bytes());
            let Some(service) = largest.map(|(service, _)| service.clone()) else { break };
            self.by_service.remove(&service);
        }
        self.evicted += (before - self.by_service.len()) as u64;
    }

    /// Rebuilds the miners of some services from the patterns that are to stay.
    ///
    /// A miner also remembers single lines' words, so one whose patterns all stay is rebuilt too.
    pub(super) fn forget(
        &mut self,
        is_affected: impl Fn(&str, &SeenLabels) -> bool,
        is_deleted: impl Fn(&str) -> bool,
    ) {
        self.by_service.retain(|service, known| {
            if !is_affected(service, &known.labels) {
                return true;
            }
            let old = std::mem::replace(&mut known.miner, PatternMiner::new(self.config));
            for text in old.patterns().filter(|text| !is_deleted(text)) {
                known
                    .miner
                    .learn_shape(&LineShape::from_text(text), known.started_ms.cast_unsigned());
            }
            known.miner.patterns().next().is_some()
        });
    }
}

pub(super) const SERVICES_MAX: usize = 2000;
const MEMORY_BYTES_MAX: usize = 64 << 20;
const IDLE_MS_MAX: i64 = 35 * 86_400_000;
const IDLE_MS_MAX_WHEN_FULL: i64 = 3_600_000;
