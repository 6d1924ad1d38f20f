//! The threads that write to Redis and watch the key file.

pub(crate) mod key_watch;
pub mod redis_loops;

use super::StorageServices;
use crate::system::error::BrokerError;
use crate::system::threads::BrokerThreads;

/// Starts this feature's background threads.
pub fn start(threads: &BrokerThreads, services: &StorageServices) -> Result<(), BrokerError> {
    key_watch::start(threads, services)
}
