//! The thread that applies changes of the pipelines and settings while no request does.

use crate::live_settings::LiveLogSettings;
use crate::pipelines::LogPipelines;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::system::error::BrokerError;

pub(super) fn start(
    parts: &BrokerParts,
    settings: Arc<LiveLogSettings>,
    pipelines: Arc<LogPipelines>,
) -> Result<(), BrokerError> {
    let stopping = parts.threads.stop_flag();
    parts.threads.spawn("strobe-log-conf", move || {
        while !stopping.is_set() {
            settings.refresh();
            pipelines.reload();
            std::thread::park_timeout(POLL_INTERVAL);
        }
    })
}

const POLL_INTERVAL: Duration = Duration::from_secs(1);
