//! What every feature is built from.

use crate::cluster::feature_gate::FeatureGate;
use crate::cluster::run::PlaneHandle;
use crate::peers::PeerClient;
use crate::settings::config::BrokerConfig;
use crate::settings::live::LiveSettings;
use crate::storage::bucket::BucketService;
use crate::storage::copy_gate::CopyGate;
use crate::storage::registry::HostRegistry;
use crate::system::broker_health::BrokerHealth;
use crate::system::query_memory::QueryMemoryPool;
use crate::system::threads::BrokerThreads;
use mio::Waker;
use std::sync::Arc;
use strobe_log_store::LogStore;
use strobe_store::Store;

/// Shared handles to the parts of a broker, from which services and threads take what they need at the start.
#[derive(Clone, Debug)]
pub struct BrokerParts {
    pub query_memory: Arc<QueryMemoryPool>,
    pub config: Arc<BrokerConfig>,
    pub settings: LiveSettings,
    pub store: Store,
    pub logs: LogStore,
    pub registry: HostRegistry,
    pub plane: Arc<PlaneHandle>,
    pub peers: PeerClient,
    pub gate: Arc<FeatureGate>,
    pub copy_gate: Arc<CopyGate>,
    pub health: BrokerHealth,
    pub bucket: Option<Arc<BucketService>>,
    /// Wakes the network loop.
    pub waker: Arc<Waker>,
    pub threads: Arc<BrokerThreads>,
}
