//! Which Redis a store uses, and how long things are kept there.

use std::fmt;
use std::path::PathBuf;
use strobe_wire::secret_url::SecretUrl;

/// Which Redis, and how it is used.
#[derive(Clone, PartialEq, Eq)]
pub struct RedisConfig {
    /// `redis://…`, `rediss://…`, `redis+sentinel://…/NAME`, `redis+cluster://…` or `unix://PATH`.
    pub url: String,
    /// The authorities (PEM) that may sign a server's certificate; `None` for the system's.
    pub ca: Option<PathBuf>,
    /// Our own certificate and key (PEM), for servers that want one.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// Whether history may be read from replicas, which may lack the newest of it.
    pub read_replicas: bool,
    /// What every key begins with.
    pub prefix: String,
    /// How long raw blocks are kept there.
    pub raw_ms: i64,
    /// How long hosts, schemas and marks are kept after they were last written.
    pub metadata_ms: i64,
    /// How long a shard's stream is kept after its last row.
    pub queue_ms: i64,
    /// The approximate length of a shard's stream in rows; 0 turns the streams off.
    pub queue_max: u64,
}

/// Hides the secrets in the URL.
impl fmt::Debug for RedisConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisConfig")
            .field("url", &SecretUrl::new(&*self.url))
            .field("prefix", &self.prefix)
            .finish_non_exhaustive()
    }
}

impl RedisConfig {
    /// Returns a configuration with the default prefix and times to live.
    #[must_use]
    pub fn at(url: String) -> Self {
        const DAY_MS: i64 = 86_400_000;
        Self {
            url,
            ca: None,
            identity: None,
            read_replicas: false,
            prefix: "monitor:".to_owned(),
            raw_ms: 7 * DAY_MS,
            metadata_ms: 30 * DAY_MS,
            queue_ms: 3_600_000,
            queue_max: 2_000,
        }
    }
}
