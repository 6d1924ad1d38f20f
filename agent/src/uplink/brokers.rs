//! Chooses the broker to dial next.
//!
//! The list has the configured brokers, followed by the cluster members that a broker has reported. A
//! broker that does not own this host's shard redirects to the owner. After a failure the next in the list
//! is tried, and none twice before all have been. A broker that went silent is named to the next one, so that it does not redirect straight
//! back.

/// The known brokers and the position among them.
#[derive(Debug)]
pub(super) struct BrokerRotation {
    /// As configured; never empty.
    configured: Vec<String>,
    list: Vec<String>,
    /// Index into `list` of the next dial.
    turn: usize,
    /// The target of the last redirect. A failure clears it.
    redirect: Option<String>,
    redirects: u32,
    silent: Option<String>,
    /// Those that have failed since the last session, or since all had.
    tried: Vec<String>,
    changed_list: Option<Vec<String>>,
}

impl BrokerRotation {
    pub(super) fn new(configured: Vec<String>) -> Self {
        assert!(!configured.is_empty(), "the configuration was checked for a broker");
        let list = configured.clone();
        Self {
            configured,
            list,
            turn: 0,
            redirect: None,
            redirects: 0,
            silent: None,
            tried: Vec::new(),
            changed_list: None,
        }
    }

    /// Returns the address to dial.
    pub(super) fn target(&self) -> &str {
        match &self.redirect {
            Some(broker) => broker,
            None => self.list.get(self.turn % self.list.len()).map_or("", String::as_str),
        }
    }

    /// Returns whether more than one broker is known.
    pub(super) fn has_choice(&self) -> bool {
        1 < self.list.len()
    }

    /// Returns the number of known brokers.
    pub(super) fn count(&self) -> usize {
        self.list.len()
    }

    /// Returns the broker that was left for its silence, or an empty string.
    pub(super) fn silent(&self) -> &str {
        self.silent.as_deref().unwrap_or_default()
    }

    /// Moves on after a failed connection. `silent` says whether the broker had stopped responding.
    pub(super) fn failed(&mut self, silent: bool) {
        let left = self.target().to_owned();
        let was_redirect = self.redirect.take().is_some();

        // After a failed redirect, return to the broker that sent it, unless that knew of the silence already.
        if was_redirect && self.silent() == left {
            self.tried.push(self.target().to_owned());
        }
        self.tried.push(left.clone());
        if self.list.iter().all(|broker| self.tried.contains(broker))
            || self.tried.len() > BROKERS_MAX
        {
            self.tried.clear();
            self.turn = self.turn.wrapping_add(usize::from(!was_redirect || self.target() == left));
        }
        while self.tried.iter().any(|broker| broker == self.target()) {
            self.turn = self.turn.wrapping_add(1);
        }

        // The next broker has to hear of the owner, or it would redirect there. A second silent one is no owner.
        if silent && (was_redirect || self.silent.is_none()) {
            self.silent = Some(left);
        }
    }

    /// Notes that a broker has accepted the session.
    pub(super) fn welcomed(&mut self) {
        (self.redirects, self.silent) = (0, None);
        self.tried.clear();
    }

    /// Follows a redirect. Returns false after too many in a row, or for an overlong address.
    pub(super) fn redirected(&mut self, broker: String) -> bool {
        self.redirects += 1;
        if REDIRECTS_MAX < self.redirects || ADDRESS_BYTES_MAX < broker.len() {
            self.redirects = 0;
            return false;
        }
        self.redirect = Some(broker);
        true
    }

    /// Replaces the learned brokers with those that a broker has reported.
    pub(super) fn set_members(&mut self, members: Vec<String>) {
        let current = self.target().to_owned();

        // The configured brokers always stay, whatever the cluster reports.
        let mut list = self.configured.clone();
        for broker in members.into_iter().take(BROKERS_MAX) {
            if broker.len() <= ADDRESS_BYTES_MAX && !list.contains(&broker) {
                list.push(broker);
            }
        }
        if list == self.list {
            return;
        }

        // Keep pointing at the current broker, whose index may have changed.
        self.turn = list.iter().position(|broker| *broker == current).unwrap_or(0);
        self.changed_list = Some(list.clone());
        self.list = list;
    }

    /// Takes the list, if it has changed since the last call.
    pub(super) fn changed_list(&mut self) -> Option<Vec<String>> {
        self.changed_list.take()
    }
}

const REDIRECTS_MAX: u32 = 4;
/// The longest DNS name, a colon and a port.
const ADDRESS_BYTES_MAX: usize = 253 + 6;
/// Members of a cluster.
const BROKERS_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_two_of_three_brokers_hidden_the_third_is_next_and_hears_of_the_owner() {
        let all = ["a:1", "b:1", "c:1"];
        for (first, owner, reachable) in (0..27).map(|n| (n % 3, all[n / 3 % 3], all[n / 9])) {
            let mut brokers = BrokerRotation::new(all.map(String::from).into());
            brokers.turn = first;
            brokers.redirected(owner.to_owned());
            brokers.welcomed();

            let mut failures = 0;
            while brokers.target() != reachable {
                brokers.failed(true);
                failures += 1;
            }
            assert!(failures <= 2, "{first} {owner} {reachable}");
            assert_eq!(brokers.silent(), if owner == reachable { "" } else { owner });
        }
    }

    #[test]
    fn a_silent_owner_is_left_for_the_others() {
        let mut brokers = BrokerRotation::new(vec!["a:1".to_owned()]);
        assert!(!brokers.has_choice());
        brokers.set_members(vec!["a:1".to_owned(), "b:1".to_owned(), "c:1".to_owned()]);
        assert_eq!(brokers.changed_list().unwrap(), ["a:1", "b:1", "c:1"]);
        assert_eq!((brokers.changed_list(), brokers.target()), (None, "a:1"));
        assert!(brokers.redirected("b:1".to_owned()));
        assert_eq!(brokers.target(), "b:1");
        brokers.failed(true);
        assert_eq!((brokers.target(), brokers.silent()), ("a:1", "b:1"));
        brokers.failed(false);
        assert_eq!((brokers.target(), brokers.silent()), ("c:1", "b:1"));
        brokers.welcomed();
        assert_eq!(brokers.silent(), "");
        // Sent there, and told of all while there.
        assert!(brokers.redirected("c:1".to_owned()));
        brokers.set_members(vec!["c:1".to_owned(), "b:1".to_owned()]);
        assert_eq!(brokers.target(), "c:1");
        brokers.failed(true);
        assert_eq!(brokers.target(), "b:1", "not the silent one again");
        brokers.welcomed();
        let circles = (0..5).take_while(|_| brokers.redirected("c:1".to_owned())).count();
        assert_eq!(circles, 4);
    }
}
