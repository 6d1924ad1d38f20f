//! The durability class of each host: where its frames have to be before they are acknowledged.
//!
//! `broker.durability` can be set in four places, of which the last wins: this broker's own settings, the
//! fleet's configuration, a section there for one of the host's labels, and one for the host itself.
//! Remote-write always has the broker's class, since one request carries many hosts and is answered as a
//! whole.

pub use strobe_store::Durability;

use strobe_wire::fleet_config::SectionScope;
use strobe_wire::message::Hello;

/// The rules that give every host its durability class.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DurabilityClasses {
    /// The broker's class, for hosts that no rule matches.
    pub usual: Durability,
    /// Rules for particular hosts. The last one that matches wins.
    pub some: Vec<(SectionScope, Durability)>,
}

impl DurabilityClasses {
    /// Gives all hosts the same class.
    #[must_use]
    pub fn all(usual: Durability) -> Self {
        Self { usual, some: Vec::new() }
    }

    /// The durability that a host was promised.
    #[must_use]
    pub fn of(&self, hello: &Hello) -> Durability {
        let mine = self.some.iter().rev().find(|(scope, _)| scope.is_of(hello));
        mine.map_or(self.usual, |(_, class)| *class)
    }

    /// Returns whether every row is acknowledged only once Redis has it.
    pub fn all_are_copied(&self) -> bool {
        self.usual.is_copied() && self.some.iter().all(|(_, class)| class.is_copied())
    }

    /// Returns whether any host's rows may have to be copied to Redis.
    pub fn any_is_copied(&self) -> bool {
        self.usual.is_copied() || self.some.iter().any(|(_, class)| class.is_copied())
    }
}

/// Parses a broker's own class. `wal+peer` is `wal` to the stores, since it holds for all that a broker acknowledges.
pub fn broker_class(text: &str) -> Result<Durability, String> {
    match text {
        AUTO | WAL_PEER => Ok(Durability::Wal),
        _ => text.parse().map_err(|_| "expected auto, wal, wal+peer or wal+redis".to_owned()),
    }
}

/// `wal+peer` while a partner keeps up, and otherwise `wal`.
pub const AUTO: &str = "auto";
/// The value of `broker.durability` for acknowledging from two disks.
pub const WAL_PEER: &str = "wal+peer";
/// The error for `wal+redis` on a broker without a Redis.
pub(crate) const NO_REDIS: &str = "broker.durability is \"wal+redis\", but this broker has no Redis: set broker.store to a Redis URL, \
     or attach one with `strobe cluster share`";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_said_of_fewer_hosts_counts() {
        let label = SectionScope::Label("class".into(), "gold".into());
        let (gold, wal) = (Durability::WalRedis, Durability::Wal);
        let some = vec![(label, gold), (SectionScope::Host("b".into()), wal)];
        let classes = DurabilityClasses { usual: wal, some };
        let host = |instance: &str, labels: &[(&str, &str)]| {
            let labels = labels.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
            classes.of(&Hello { instance: instance.into(), labels, ..Hello::default() })
        };
        assert_eq!(host("a", &[]), wal);
        assert_eq!(host("a", &[("class", "gold")]), gold);
        assert_eq!(host("b", &[("class", "gold")]), wal);
        assert!(classes.any_is_copied() && !DurabilityClasses::all(wal).any_is_copied());
    }
}
