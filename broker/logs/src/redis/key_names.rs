//! The names of the Redis keys for logs. docs/reference/redis-keys.md describes their contents.
//!
//! Braces are hash tags: they keep the keys of one script, or of one `ZUNION`, in one slot of a Redis Cluster.

/// Names of keys, all below one prefix.
#[derive(Clone, Debug)]
pub(super) struct LogKeyNames {
    prefix: String,
}

/// What is kept for each minute.
#[derive(Clone, Copy, Debug)]
pub(super) enum MinuteKey {
    Counts,
    Services,
    Levels,
    Patterns,
}

impl LogKeyNames {
    pub(super) fn new(prefix: &str) -> Self {
        Self { prefix: format!("{prefix}lines:") }
    }

    pub(super) fn recent(&self, service: &str) -> String {
        format!("{}recent:{service}", self.prefix)
    }

    /// The services that have a stream of recent lines.
    pub(super) fn services(&self) -> String {
        format!("{}services", self.prefix)
    }

    pub(super) fn minute(&self, kind: MinuteKey, start_ms: i64) -> String {
        let kind = match kind {
            MinuteKey::Counts => "counts",
            MinuteKey::Services => "services",
            MinuteKey::Levels => "levels",
            MinuteKey::Patterns => "patterns",
        };
        format!("{}{{top}}:{kind}:{start_ms}", self.prefix)
    }

    /// The mark of a store's last addition to the counters.
    pub(super) fn counted(&self, store: u64) -> String {
        format!("{}{{top}}:mark:{store:016x}", self.prefix)
    }

    /// The stores that have a copy, or look after one.
    pub(super) fn copies(&self) -> String {
        format!("{}copies", self.prefix)
    }

    pub(super) fn copy_index(&self, store: u64) -> String {
        format!("{}copy:{{{store:016x}}}", self.prefix)
    }

    pub(super) fn copy_page(&self, store: u64, page: i64) -> String {
        format!("{}:{page}", self.copy_index(store))
    }
}

impl MinuteKey {
    pub(super) const ALL: [Self; 4] = [Self::Counts, Self::Services, Self::Levels, Self::Patterns];
}
