//! The thread that notices a changed key file.

use crate::storage::StorageServices;
use crate::system::error::BrokerError;
use crate::system::threads::BrokerThreads;
use std::time::Duration;

/// Starts the thread, if encryption is on.
pub(crate) fn start(
    threads: &BrokerThreads,
    services: &StorageServices,
) -> Result<(), BrokerError> {
    let Some(encryption) = services.encryption.clone() else { return Ok(()) };
    let stopping = threads.stop_flag();

    // Polling also sees a mounted secret, which changes by a symbolic link further up its path.
    threads.spawn("strobe-keys", move || {
        while !stopping.is_set() {
            encryption.reload();
            std::thread::park_timeout(READ_EVERY);
        }
    })
}

const READ_EVERY: Duration = Duration::from_secs(2);
