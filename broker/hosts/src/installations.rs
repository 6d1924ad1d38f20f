//! Recognizes a host that a reinstallation has replaced. The new one has the same name, and another id.

use super::host_service::KnownHost;
use std::collections::HashMap;

/// When the newest host of each name was first seen.
pub(super) struct Installations<'a> {
    newest_ms: HashMap<&'a str, i64>,
}

impl<'a> Installations<'a> {
    pub(super) fn of(hosts: &'a [KnownHost]) -> Self {
        let mut newest_ms = HashMap::new();
        for host in hosts {
            let newest = newest_ms.entry(host.instance()).or_insert(i64::MIN);
            *newest = host.info.first_seen_ms.max(*newest);
        }
        Self { newest_ms }
    }

    /// Returns whether a host is gone, and another of its name has appeared since.
    pub(super) fn is_replaced(&self, host: &KnownHost) -> bool {
        let last_ms = host.info.last_seen_ms.max(host.info.first_seen_ms);
        let newest_ms = self.newest_ms.get(host.instance());
        !host.info.connected && newest_ms.is_some_and(|newest_ms| *newest_ms > last_ms)
    }
}
