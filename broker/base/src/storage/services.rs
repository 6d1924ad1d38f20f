//! Builds this feature's services, and gives each the parts that it needs.

use super::encryption_service::EncryptionService;
use super::redis_service::RedisService;
use super::registry::HostRegistry;
use crate::cluster::run::PlaneHandle;
use crate::settings::config::BrokerConfig;
use crate::system::threads::BrokerThreads;
use std::sync::{Arc, OnceLock};
use strobe_log_store::LogStore;
use strobe_store::Store;
use strobe_store::redis::{ConfirmedPosition, ShardEpochs};

/// What this feature's routes and threads work with.
#[derive(Debug)]
pub struct StorageServices {
    pub redis: Arc<RedisService>,
    pub encryption: Option<Arc<EncryptionService>>,
}

impl StorageServices {
    /// Builds the services. No thread is started.
    pub fn new(
        config: &Arc<BrokerConfig>,
        store: &Store,
        logs: &LogStore,
        registry: &HostRegistry,
        plane: &Arc<PlaneHandle>,
        threads: &Arc<BrokerThreads>,
    ) -> Self {
        let redis = Arc::new(RedisService {
            config: config.clone(),
            store: store.clone(),
            registry: registry.clone(),
            plane: plane.clone(),
            threads: threads.clone(),
            mirror_counts: OnceLock::new(),
            epochs: Arc::new(ShardEpochs::none()),
            confirmed: ConfirmedPosition::default(),
        });
        let encryption = EncryptionService::new(config, store, logs).map(Arc::new);
        Self { redis, encryption }
    }
}
