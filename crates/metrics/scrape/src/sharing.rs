//! When a target is scraped, and by which broker.
//!
//! Brokers tell each other which targets they know, and each computes the same choice among those that know one. So
//! their files may differ, as they do during a rollout, and no quorum is needed. Brokers of different versions must
//! agree on the hashes here.

use std::collections::BTreeMap;
use std::sync::Arc;
use strobe_wire::schema::Labels;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Stands for a target's labels, so a target that changes its URL or its interval keeps its series.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TargetId(pub u64);

/// What one broker knows of who can scrape.
#[derive(Clone, Debug, Default)]
pub struct ScraperRoster {
    pub me: u64,
    /// Whether this broker is being drained, or has not yet heard from the others.
    pub is_passive: bool,
    pub others: BTreeMap<u64, PeerTargets>,
}

#[derive(Clone, Debug, Default)]
pub struct PeerTargets {
    /// Sorted. `None` if it has not answered since this broker started.
    pub ids: Option<Arc<[TargetId]>>,
    pub is_silent: bool,
}

impl TargetId {
    #[must_use]
    pub fn of(labels: &Labels) -> Self {
        labels
            .0
            .iter()
            .flat_map(|(name, value)| [name, value])
            .fold(Self(0), |id, text| id.with(text))
    }

    /// Returns another id, which also stands for `text`.
    #[must_use]
    pub fn with(self, text: &str) -> Self {
        Self(xxh3_64_with_seed(text.as_bytes(), self.0))
    }

    /// Returns the first scrape after `after_ms`. Samples get this time, whichever broker takes them.
    #[must_use]
    pub fn next_scrape_ms(self, interval_ms: i64, after_ms: i64) -> i64 {
        let offset_ms = self.0.cast_signed().rem_euclid(interval_ms);
        after_ms + interval_ms - (after_ms - offset_ms).rem_euclid(interval_ms)
    }

    fn weight_of(self, broker: u64) -> u64 {
        xxh3_64_with_seed(&broker.to_le_bytes(), self.0)
    }
}

impl ScraperRoster {
    /// Chooses the broker for a target that this one knows.
    #[must_use]
    pub fn scraper(&self, id: TargetId, is_local: bool) -> Option<u64> {
        let me = Some(self.me).filter(|_| !self.is_passive);
        if is_local {
            // Another broker would store its own machine's metrics under the same labels, so none stands in.
            let others = self.others.iter().filter(|(_, peer)| peer.knows(id).unwrap_or(true));
            return others.map(|(broker, _)| *broker).chain(me).min();
        }

        // Rendezvous hashing: when a broker comes or goes, only its own share moves.
        self.candidates(id).chain(me).max_by_key(|broker| id.weight_of(*broker))
    }

    /// Returns whether this broker would scrape a target that all know, now or after the failure of up to two others.
    #[must_use]
    pub fn is_scraper_or_successor(&self, id: TargetId) -> bool {
        let responding = self.others.iter().filter(|(_, peer)| !peer.is_silent);
        let ahead = responding.filter(|(broker, _)| id.weight_of(**broker) > id.weight_of(self.me));
        !self.is_passive && ahead.count() <= 2
    }

    /// Returns the other brokers that could scrape a target now.
    pub fn candidates(&self, id: TargetId) -> impl Iterator<Item = u64> {
        self.others
            .iter()
            .filter(move |(_, peer)| !peer.is_silent && peer.knows(id) == Some(true))
            .map(|(broker, _)| *broker)
    }
}

impl PeerTargets {
    fn knows(&self, id: TargetId) -> Option<bool> {
        self.ids.as_ref().map(|ids| ids.binary_search(&id).is_ok())
    }
}
