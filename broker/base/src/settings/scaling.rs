//! The settings for scaling the cluster.

use std::fmt;
use std::path::PathBuf;
use strobe_wire::secret_url::SecretUrl;

/// The thresholds for scaling the cluster, and who is notified.
#[derive(Clone, PartialEq, Eq)]
pub struct ScalingConfig {
    /// The average number of agents per broker above which another broker is proposed.
    pub agents_max: u64,
    /// The same for the average CPU use, in percent of a core.
    pub cpu_percent_max: u64,
    /// The same for the p99 latency of acknowledgements, if more than half of the brokers exceed it.
    pub ack_ms_max: u64,
    /// The same for the average resident memory.
    pub memory_bytes_max: u64,
    /// The same for the bytes of log not yet in a segment, if more than half of the brokers exceed it.
    pub wal_bytes_max: u64,
    /// How long a condition has to last before anything is proposed.
    pub hold_ms: u64,
    /// How long nothing is proposed after a proposal or a change of the members.
    pub cool_down_ms: u64,
    /// The fewest brokers that a proposal may leave.
    pub brokers_min: usize,
    /// The most brokers that a proposal may lead to.
    pub brokers_max: usize,
    /// A program that makes and removes machines.
    pub command: Option<PathBuf>,
    /// An `http://` or `https://` URL to which proposals are posted, or the [`SecretSource`](strobe_wire::secret_source::SecretSource) of one.
    pub webhook: Option<String>,
}

/// Leaves out the secret parts of the webhook's URL.
impl fmt::Debug for ScalingConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let webhook = self.webhook.as_deref().map(|url| SecretUrl::new(url).place());
        f.debug_struct("ScalingConfig")
            .field("brokers", &(self.brokers_min..=self.brokers_max))
            .field("command", &self.command)
            .field("webhook", &webhook)
            .finish_non_exhaustive()
    }
}
