//! Tells apart hosts that have the same name and labels. Their series would merge, so all but one get an
//! `instance` of their own.
//!
//! ```text
//!  web (a) is connected ── web (b) says hello ──▶ (a) is doubted ── heard of again ──▶ there are two:
//!                                                    └ gone: (b) is the same machine,     (b) is web~b
//!                                                            set up anew, and goes on as web
//! ```
//!
//! In a cluster the two may be at different brokers. Each broker regularly compares its hosts with the
//! others', and also adopts the names of hosts that have moved away, so that a renamed host has one name
//! everywhere.
//!
//! The host that has been known longest keeps the name. The other's is derived from the name and its id, so
//! it is the same on every broker, and lasts as long as the host reports that name.

use super::{HostRegistry, RegistryCache};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use strobe_wire::ids::HostId;
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::message::{Hello, HostInfo};

/// Finds namesakes among the connected hosts.
#[derive(Debug, Default)]
pub(super) struct NamesakeTracker {
    /// When each host connected, by `instance` and id.
    connected: BTreeMap<(String, HostId), i64>,
    /// Hosts whose name a newcomer also uses. If they send another frame, there really are two.
    doubted: BTreeSet<HostId>,
    /// Renames found by [`HostRegistry::learn_names`] that the network loop has not taken yet.
    renamed: Vec<HostRename>,
}

/// A host whose series have a new `instance` from now on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HostRename {
    /// It is connected here, and has a namesake.
    Parted(HostInfo),
    /// It has moved to another broker, and has this name there.
    Elsewhere(HostInfo),
}

impl HostRegistry {
    /// Takes the hosts that have just sent frames, and renames the namesakes that this confirms. Returns
    /// all renames since the last call.
    pub fn renamed(&self, heard: impl Iterator<Item = HostId>) -> Vec<HostRename> {
        let mut memory = self.lock();
        let mut renamed = std::mem::take(&mut memory.namesakes.renamed);

        // This runs in every turn, so `heard` is only walked while a host is in doubt.
        if !memory.namesakes.doubted.is_empty() {
            let real: Vec<_> = heard.filter(|id| memory.namesakes.doubted.remove(id)).collect();
            let parted = real.into_iter().flat_map(|id| memory.separate_namesakes(id));
            renamed.extend(parted.map(HostRename::Parted));
        }
        renamed
    }

    /// Compares the local hosts with `fleet`, the records of all brokers. `differing` lists the hosts whose
    /// series are stored here under another name.
    pub fn learn_names(&self, fleet: &[HostInfo], differing: Vec<HostInfo>) {
        let mut memory = self.lock();

        // For a host that is connected here, the local record is the current one. All others follow the
        // fleet.
        let mut elsewhere: HashMap<&str, Vec<&HostInfo>> = HashMap::new();
        for info in fleet {
            let id = HostId(info.hello.host);
            match memory.hosts.get_mut(&id) {
                Some(known) if known.connected => continue,
                Some(known) if known.hello != info.hello => {
                    known.hello = info.hello.clone();
                    memory.mark_dirty(id);
                }
                Some(_) | None => {}
            }
            if info.connected {
                elsewhere.entry(&info.hello.instance).or_default().push(info);
            }
        }

        let to_rename = memory.junior_namesakes(&elsewhere);
        let parted =
            to_rename.into_iter().filter_map(|id| memory.rename(id)).map(HostRename::Parted);
        let parted: Vec<HostRename> = parted.collect();

        // `differing` was collected without the lock, and a host may have connected here since.
        let is_gone = |info: &HostInfo| {
            memory.hosts.get(&HostId(info.hello.host)).is_none_or(|known| !known.connected)
        };
        let gone = differing.into_iter().filter(is_gone).map(HostRename::Elsewhere).collect();
        memory.namesakes.renamed.extend([parted, gone].concat());
    }
}

impl RegistryCache {
    /// Returns the connected hosts that have a longer-known namesake among those connected `elsewhere`.
    fn junior_namesakes(&self, elsewhere: &HashMap<&str, Vec<&HostInfo>>) -> Vec<HostId> {
        let rank = |info: &HostInfo| (info.first_seen_ms, info.hello.host);

        let mut juniors = Vec::new();
        for ((name, id), connected_ms) in &self.namesakes.connected {
            let Some(local) = self.hosts.get(id) else { continue };

            // Unless the other has sent since this one connected, they may be one machine, set up anew.
            let has_senior = elsewhere.get(name.as_str()).into_iter().flatten().any(|other| {
                is_alike(&other.hello, &local.hello)
                    && connected_ms + CLOCKS_APART_MS < other.last_seen_ms
                    && rank(other) < rank(local)
            });
            if has_senior {
                juniors.push(*id);
            }
        }
        juniors
    }

    /// Records a host that has just connected, and puts the others of its name in doubt.
    pub(super) fn doubt_namesakes(&mut self, info: &HostInfo, now_ms: i64) {
        let id = HostId(info.hello.host);
        let others = self.alike(&info.hello).into_iter().map(|(_, other)| other);
        let others: Vec<HostId> = others.filter(|other| *other != id).collect();
        self.namesakes.doubted.extend(others);
        self.namesakes.connected.insert((info.hello.instance.clone(), id), now_ms);
    }

    pub(super) fn forget_namesake(&mut self, info: &HostInfo) {
        let id = HostId(info.hello.host);
        self.namesakes.connected.remove(&(info.hello.instance.clone(), id));
        self.namesakes.doubted.remove(&id);
    }

    /// Renames all connected hosts of this one's name, except the one that has been known longest.
    fn separate_namesakes(&mut self, host: HostId) -> Vec<HostInfo> {
        let Some(info) = self.hosts.get(&host) else { return Vec::new() };
        let alike = self.alike(&info.hello);
        let first = alike.first().copied();
        let others = alike.into_iter().filter(|one| Some(*one) != first);
        others.filter_map(|(_, id)| self.rename(id)).collect()
    }

    fn rename(&mut self, id: HostId) -> Option<HostInfo> {
        let info = self.hosts.get_mut(&id)?;
        let own = unique_instance(&info.hello);
        let before = std::mem::replace(&mut info.hello.instance, own.clone());
        let info = info.clone();

        // The index is keyed by name, so the entry has to move.
        let since_ms = self.namesakes.connected.remove(&(before, id)).unwrap_or(i64::MAX);
        self.namesakes.connected.insert((own, id), since_ms);
        self.mark_dirty(id);
        Some(info)
    }

    /// The connected hosts whose series would have these labels, the one known for longest first.
    fn alike(&self, hello: &Hello) -> BTreeSet<(i64, HostId)> {
        let name = |id| (hello.instance.clone(), HostId(id));
        let called = self.namesakes.connected.range(name(0)..=name(u128::MAX));
        let infos = called.filter_map(|((_, id), _)| Some((*id, self.hosts.get(id)?)));
        let same = infos.filter(|(_, info)| is_alike(&info.hello, hello));
        same.map(|(id, info)| (info.first_seen_ms, id)).collect()
    }
}

/// Whether the series of the two would have the same labels.
fn is_alike(a: &Hello, b: &Hello) -> bool {
    (&a.instance, &a.job, &a.labels) == (&b.instance, &b.job, &b.labels)
}

/// Returns the `instance` for a hello: the one that it reports, unless the host was renamed `before`.
pub fn instance_of(hello: &Hello, before: &str) -> String {
    let own = unique_instance(hello);
    if before == own { own } else { hello.instance.clone() }
}

/// Returns a host's name with the end of its id, which sets it apart from its namesakes.
pub fn unique_instance(hello: &Hello) -> String {
    let id = HostId(hello.host).to_string();
    let digits = id.get(id.len() - SUFFIX_DIGITS..).unwrap_or(&id);
    let own = format!("{}~{digits}", hello.instance);

    // If the suffix makes the name too long for a label, the id alone is unique too.
    if own.len() <= LABEL_VALUE_BYTES_MAX { own } else { id }
}

/// The last of an id's 32 digits, which are random. Twelve still tell 100,000 hosts of one name apart.
const SUFFIX_DIGITS: usize = 12;
/// The difference allowed for between two brokers' clocks.
const CLOCKS_APART_MS: i64 = 2_000;

#[cfg(test)]
mod tests {
    use super::*;
    use strobe_test_support::TestDir;

    fn registry(name: &str) -> (TestDir, HostRegistry) {
        let dir = TestDir::new(name);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        (dir, registry)
    }

    fn hello(host: u128, instance: &str) -> Hello {
        let (instance, job) = (instance.to_owned(), "node".to_owned());
        Hello { host, instance, job, interval_ms: 1000, ..Hello::default() }
    }

    fn heard(registry: &HostRegistry, hosts: &[u128]) -> Vec<(u128, String)> {
        let renamed = registry.renamed(hosts.iter().map(|id| HostId(*id)));
        let told = renamed.into_iter().map(|one| match one {
            HostRename::Parted(info) | HostRename::Elsewhere(info) => info.hello,
        });
        told.map(|hello| (hello.host, hello.instance)).collect()
    }

    #[test]
    fn the_second_of_two_that_live_gets_a_name_of_its_own_and_keeps_it() {
        let (dir, registry) = registry("two");
        let own = "web~000000000002";
        registry.hello(&hello(1, "web"), 1_000);
        assert_eq!(registry.hello(&hello(2, "web"), 2_000).hello.instance, "web");
        assert_eq!(heard(&registry, &[2]), [], "the first may be gone");
        assert_eq!(heard(&registry, &[1, 2]), [(2, own.to_owned())]);
        assert_eq!(heard(&registry, &[1, 2]), []);

        // Either of them comes back first, to this life of the broker or to the next.
        registry.save(&[], 9).unwrap();
        drop(registry);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        for (host, wanted) in [(2, own), (1, "web"), (2, own)] {
            assert_eq!(registry.hello(&hello(host, "web"), 9_000).hello.instance, wanted);
        }
        assert_eq!(heard(&registry, &[1, 2]), []);
        assert_eq!(registry.hello(&hello(2, "db"), 9_000).hello.instance, "db");
        std::fs::remove_dir_all(dir).unwrap();
    }

    /// The agent's state was lost with the machine's disk: another id, and the same name.
    #[test]
    fn a_machine_that_is_set_up_anew_keeps_its_name() {
        let (dir, registry) = registry("anew");
        registry.hello(&hello(1, "web"), 1_000);
        registry.hello(&hello(2, "web"), 2_000);
        assert_eq!(heard(&registry, &[2]), []);
        registry.gone(HostId(1));
        assert_eq!(heard(&registry, &[2]), []);
        assert_eq!(registry.instance(HostId(2)).as_deref(), Some("web"));
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn brokers_tell_hosts_apart_that_are_with_two_of_them() {
        let (dir, registry) = registry("fleet");
        registry.hello(&hello(2, "web"), 2_000);
        registry.hello(&hello(3, "old"), 2_000);
        registry.gone(HostId(3));
        let there = |host, name: &str, last_seen_ms| HostInfo {
            hello: hello(host, name),
            first_seen_ms: 1_000,
            last_seen_ms,
            connected: true,
        };
        // The connection of a machine that is set up anew may outlive it.
        registry.learn_names(&[there(1, "web", 1_900)], Vec::new());
        assert_eq!(heard(&registry, &[]), []);
        let new = there(3, "new", 9_000);
        registry.learn_names(&[there(1, "web", 9_000), new.clone()], vec![new]);
        let wanted = [(2, "web~000000000002".to_owned()), (3, "new".to_owned())];
        assert_eq!(heard(&registry, &[]), wanted);
        assert_eq!(heard(&registry, &[]), []);
        assert_eq!(registry.instance(HostId(3)).as_deref(), Some("new"));
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn other_labels_make_other_series() {
        let (dir, registry) = registry("labels");
        let site = |host, site: &str| Hello {
            labels: vec![("site".to_owned(), site.to_owned())],
            ..hello(host, "web")
        };
        registry.hello(&site(1, "a"), 1_000);
        registry.hello(&site(2, "b"), 2_000);
        registry.hello(&Hello { job: "other".into(), ..site(3, "b") }, 3_000);
        assert_eq!(heard(&registry, &[1, 2, 3]), []);
        std::fs::remove_dir_all(dir).unwrap();
    }
}
