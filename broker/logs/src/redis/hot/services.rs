//! The services that have keys of their own, and their patterns. Both are bounded.

use foldhash::HashMap;
use std::sync::Arc;
use strobe_log_patterns::{MinerConfig, PatternMiner};

#[derive(Debug, Default)]
pub(super) struct HotServices(HashMap<Arc<str>, HotService>);

#[derive(Debug)]
pub(super) struct HotService {
    pub(super) name: Arc<str>,
    pub(super) miner: PatternMiner,
    seen_ms: i64,
}

impl HotServices {
    /// Returns the service with this name, or the one that stands for all beyond the limit.
    pub(super) fn admit(&mut self, name: &str, now_ms: i64) -> &mut HotService {
        let has_place = self.0.len() < SERVICES_MAX || self.0.contains_key(name);
        let name = if has_place { name } else { OTHER };
        if !self.0.contains_key(name) {
            let name = Arc::<str>::from(name);
            self.0.insert(Arc::clone(&name), HotService { name, miner: new_miner(), seen_ms: 0 });
        }

        let service = self.0.get_mut(name).expect("it was just added");
        service.seen_ms = now_ms;
        service
    }

    /// Frees the places of services that are silent since `idle_ms`, and the memory of the largest miners.
    pub(super) fn trim(&mut self, idle_ms: i64) {
        self.0.retain(|_, service| service.seen_ms >= idle_ms);

        let shapes = |service: &HotService| service.miner.stats().shape_count;
        while self.0.values().map(shapes).sum::<usize>() > SHAPES_MAX
            && let Some(largest) = self.0.values_mut().max_by_key(|service| shapes(service))
        {
            largest.miner = new_miner();
        }
    }

    /// Forgets all text, some of which may have been deleted.
    pub(super) fn forget_patterns(&mut self) {
        self.0.values_mut().for_each(|service| service.miner = new_miner());
    }
}

fn new_miner() -> PatternMiner {
    // A miner that never ends its learning does not spend time on telling what is new.
    PatternMiner::new(MinerConfig { shapes_max: SERVICE_SHAPES_MAX, learning_ms: u64::MAX })
}

const OTHER: &str = "_other";
const SERVICES_MAX: usize = 256;
const SERVICE_SHAPES_MAX: usize = 2000;
const SHAPES_MAX: usize = 20_000;
