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
pub(crate) struct BrokerParts {
    pub(crate) query_memory: Arc<QueryMemoryPool>,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) settings: LiveSettings,
    pub(crate) store: Store,
    pub(crate) logs: LogStore,
    pub(crate) registry: HostRegistry,
    pub(crate) plane: Arc<PlaneHandle>,
    pub(crate) peers: PeerClient,
    pub(crate) gate: Arc<FeatureGate>,
    pub(crate) copy_gate: Arc<CopyGate>,
    pub(crate) health: BrokerHealth,
    pub(crate) bucket: Option<Arc<BucketService>>,
    /// Wakes the network loop.
    pub(crate) waker: Arc<Waker>,
    pub(crate) threads: Arc<BrokerThreads>,
}
