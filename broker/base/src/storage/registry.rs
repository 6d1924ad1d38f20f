//! The registry of hosts: their hellos and when they were seen, the sequence windows of their stored
//! frames, enrolment tokens, and revocations. It is held in memory and saved in one redb file.
//!
//! A token is on disk before it is handed out, and its use before it is honoured; so is a revocation before
//! it is confirmed. Hosts and windows are saved together, periodically and before the log that they cover
//! is deleted. So after a restart, the registry and the log together know every stored (host, boot, seq).

mod granted;
mod namesakes;

pub use namesakes::HostRename;
pub use namesakes::{instance_of, unique_instance};

pub use crate::system::state_errors::RegistryError;

use super::grants::GrantTable;
use super::host_events::HostEvents;
use super::remote_config::ManagedHosts;
use super::seq_window::SeqWindow;
use super::tokens::{TokenEntry, TokenHash, TokenTable};
use super::trust::{CertificateStanding, TrustTable};
use crate::system::database;
use foldhash::{HashMap, HashSet};
use namesakes::NamesakeTracker;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use rkyv::rancor::Failure;
use rkyv::{Archive, Deserialize, Serialize};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use strobe_cluster::kinds::tokens::TokenClaimant;
use strobe_wire::ids::{BootId, HostId};
use strobe_wire::message::{Hello, HostInfo};

/// The registry; clones share it.
#[derive(Clone, Debug)]
pub struct HostRegistry {
    shared: Arc<RegistryShared>,
}

/// A registry that has just been opened, with the windows that were saved in it.
#[derive(Debug)]
pub struct LoadedRegistry {
    /// The registry, ready for use.
    pub registry: HostRegistry,
    /// The windows to pass to `Ingest::restore`.
    pub windows: Vec<SavedWindow>,
}

/// The sequence window of one boot, as of the last checkpoint.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SavedWindow {
    /// The host that sent the frames.
    pub host: HostId,
    /// The boot that they belong to.
    pub boot: BootId,
    /// The sequence numbers that are taken.
    pub window: SeqWindow,
}

/// A host whose agent has come back with another name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NameChange {
    pub old: String,
    pub new: String,
}

/// The stored form of one boot's sequence window.
#[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct BootRecord {
    boot: u128,
    through: u64,
    beyond: Vec<(u64, u64)>,
}

#[derive(Debug)]
struct RegistryShared {
    path: PathBuf,
    /// `None` after a failure, until it is reopened: redb refuses all calls after one has failed.
    database: Mutex<Option<Database>>,
    memory: Mutex<RegistryCache>,
    /// Incremented with `Release` after the trust table has changed, and read with `Acquire` before a look
    /// at it.
    revocations: AtomicU64,
    managed: ManagedHosts,
    events: HostEvents,
}

#[derive(Debug, Default)]
struct RegistryCache {
    /// Every frame looks its host up here, and a tree of ten thousand costs several cache misses more.
    hosts: HashMap<HostId, HostInfo>,
    namesakes: NamesakeTracker,
    /// The hosts whose agents were found between two brokers since [`HostRegistry::take_searching`].
    searching: HashSet<HostId>,
    /// The renames since [`HostRegistry::take_renames`]. A host has one, so the hosts bound them.
    renames: HashMap<HostId, NameChange>,
    tokens: TokenTable,
    trust: TrustTable,
    grants: Arc<GrantTable>,
    /// Hosts whose record on disk is out of date.
    dirty: HashSet<HostId>,
    /// The same hosts, in the order in which they became so.
    behind: VecDeque<HostId>,
}

impl strobe_store::redis::HostDirectory for HostRegistry {
    fn host(&self, host: HostId) -> Option<HostInfo> {
        self.host(host)
    }

    fn restore(&self, info: HostInfo) {
        self.restore(info);
    }
}

impl HostRegistry {
    /// Opens or creates `registry.redb` in `dir`, and reads all of it.
    ///
    /// # Errors
    /// The file cannot be opened or read.
    pub fn load(dir: &Path) -> Result<LoadedRegistry, RegistryError> {
        let path = dir.join("registry.redb");
        let fail = |doing, why: String| RegistryError::Database { doing, path: path.clone(), why };
        let database =
            database::open(&path, CACHE_BYTES).map_err(|e| fail("open", e.to_string()))?;
        let mut memory = RegistryCache::default();
        let windows = load(&database, &mut memory).map_err(|e| fail("read", e.to_string()))?;

        let (memory, revocations) = (Mutex::new(memory), AtomicU64::new(0));
        let database = Mutex::new(Some(database));
        let (managed, events) = (ManagedHosts::default(), HostEvents::default());
        let shared = RegistryShared { path, database, memory, revocations, managed, events };
        let shared = Arc::new(shared);
        Ok(LoadedRegistry { registry: Self { shared }, windows })
    }

    /// Copies what has been saved into a new database, for a backup.
    ///
    /// # Errors
    /// One of the two cannot be read or written.
    pub fn copy_to(&self, path: &Path) -> Result<(), RegistryError> {
        let fail = |why: String| RegistryError::Database {
            doing: "copy the registry to",
            path: path.to_owned(),
            why,
        };
        self.with_database(|database| copy(database, path)).map_err(|why| fail(why.to_string()))
    }

    /// Records a host's hello. The returned record has another `instance` if the host was renamed.
    pub fn hello(&self, hello: &Hello, now_ms: i64) -> HostInfo {
        let id = HostId(hello.host);
        let mut memory = self.lock();
        memory.mark_dirty(id);
        let info = memory.hosts.entry(id).or_insert_with(|| HostInfo {
            first_seen_ms: now_ms,
            last_seen_ms: now_ms,
            ..HostInfo::default()
        });

        let before = info.clone();
        let instance = instance_of(hello, &before.hello.instance);
        info.hello = Hello { instance, ..hello.clone() };
        info.connected = true;
        let info = info.clone();

        if !before.hello.instance.is_empty() && before.hello.instance != info.hello.instance {
            let first = NameChange { old: before.hello.instance.clone(), new: String::new() };
            memory.renames.entry(id).or_insert(first).new.clone_from(&info.hello.instance);
        }

        // The host may have changed its name, so its old entry is removed before the new one is compared.
        memory.forget_namesake(&before);
        memory.doubt_namesakes(&info, now_ms);
        info
    }

    /// Returns the renames since the last call.
    pub fn take_renames(&self) -> HashMap<HostId, NameChange> {
        std::mem::take(&mut self.lock().renames)
    }

    /// Restores a host that this broker knew earlier. If it is registered already, only its times are
    /// merged.
    pub fn restore(&self, info: HostInfo) {
        let id = HostId(info.hello.host);
        let mut memory = self.lock();
        memory.mark_dirty(id);
        match memory.hosts.get_mut(&id) {
            Some(known) => {
                known.first_seen_ms = known.first_seen_ms.min(info.first_seen_ms);
                known.last_seen_ms = known.last_seen_ms.max(info.last_seen_ms);
            }
            None => drop(memory.hosts.insert(id, info)),
        }
    }

    /// Records that a frame of the host has arrived.
    pub fn seen(&self, host: HostId, now_ms: i64) {
        self.all_seen(std::iter::once(host), now_ms);
    }

    /// Like [`Self::seen`] for several hosts, under one lock.
    pub fn all_seen(&self, hosts: impl Iterator<Item = HostId>, now_ms: i64) {
        let mut memory = self.lock();
        for host in hosts {
            if let Some(info) = memory.hosts.get_mut(&host) {
                // This is not a maximum, because the clock may have been set back.
                info.last_seen_ms = now_ms;
                memory.mark_dirty(host);
            }
        }
    }

    /// Records that the agents of these hosts are alive, but are looking for a broker.
    pub fn note_searching(&self, hosts: impl Iterator<Item = HostId>) {
        // The network loop calls this in every turn, nearly always without a host.
        for host in hosts {
            let mut memory = self.lock();
            if memory.hosts.contains_key(&host) {
                memory.searching.insert(host);
            }
        }
    }

    /// Returns the hosts that were [noted](Self::note_searching) since the last call.
    pub fn take_searching(&self) -> HashSet<HostId> {
        std::mem::take(&mut self.lock().searching)
    }

    /// Marks a host as disconnected, and returns its record.
    pub fn gone(&self, host: HostId) -> Option<HostInfo> {
        let mut memory = self.lock();
        let info = memory.hosts.get_mut(&host)?;
        info.connected = false;
        let info = info.clone();
        memory.forget_namesake(&info);
        Some(info)
    }

    /// What is known of one host.
    #[must_use]
    pub fn host(&self, host: HostId) -> Option<HostInfo> {
        self.lock().hosts.get(&host).cloned()
    }

    /// Returns the `instance` on a registered host's series, which may differ from the name that it
    /// reports.
    #[must_use]
    pub fn instance(&self, host: HostId) -> Option<String> {
        self.lock().hosts.get(&host).map(|info| info.hello.instance.clone())
    }

    /// Returns when this broker last heard from a host.
    pub fn last_seen_ms(&self, host: HostId) -> Option<i64> {
        self.lock().hosts.get(&host).map(|info| info.last_seen_ms)
    }

    /// Every host, by id.
    #[must_use]
    pub fn hosts(&self) -> Vec<HostInfo> {
        self.lock().hosts_by_id().into_iter().cloned().collect()
    }

    /// Calls `visit` with each host and the standing of its certificates, by id. The registry is locked
    /// meanwhile.
    pub fn each_host(&self, visit: &mut dyn FnMut(&HostInfo, CertificateStanding)) {
        let memory = self.lock();
        for info in memory.hosts_by_id() {
            visit(info, memory.trust.of(HostId(info.hello.host)));
        }
    }

    /// Returns the hosts that have an unrevoked certificate but have never said hello.
    pub fn enrolled(&self) -> Vec<HostId> {
        let memory = self.lock();
        let good = memory.trust.standings().filter(|(_, standing)| !standing.is_revoked());

        // Host 0 stands for all dashboards.
        let ids = good.map(|(id, _)| id).filter(|id| id.0 != 0);
        ids.filter(|id| {
            !memory.hosts.contains_key(id)
                && memory.grants.hosts.get(id).is_none_or(|it| it.terms.ephemeral_ms.is_none())
        })
        .collect()
    }

    /// Records that the host has a certificate that is valid until `expires_s`.
    pub fn certificate(&self, host: HostId, expires_s: u64) {
        let mut memory = self.lock();
        if memory.trust.note(host, expires_s) {
            memory.mark_dirty(host);
        }
    }

    /// Returns the expiry and revocation of the host's certificates.
    pub fn standing(&self, host: HostId) -> CertificateStanding {
        self.lock().trust.of(host)
    }

    /// Returns whether the host's certificate with this expiry has been revoked.
    pub fn is_refused(&self, host: HostId, expires_s: u64) -> bool {
        self.lock().trust.is_refused(host, expires_s)
    }

    /// Refuses every certificate that the host has; that is on disk when this returns.
    ///
    /// # Errors
    /// It could not be written; until the next start it holds all the same.
    pub fn revoke(&self, host: HostId, now_s: u64, life_s: u64) -> Result<(), RegistryError> {
        // Memory comes first, so that the host is shut out even if the disk refuses the write.
        let standing = self.lock().trust.revoke(host, now_s, life_s);
        self.shared.revocations.fetch_add(1, Ordering::Release);
        self.write(|tables| {
            tables.certificates.insert(host.0, (standing.expires_s, standing.refused_s))?;
            Ok(())
        })
    }

    /// Adopts the cluster's revocations, each a host and the last expiry refused. New ones are on disk on
    /// return.
    ///
    /// # Errors
    /// They could not be written; until the next start they hold all the same.
    pub fn refuse(&self, all: &[(HostId, u64)]) -> Result<(), RegistryError> {
        // The cluster always sends its whole list, most of which is known already.
        let mut memory = self.lock();
        let news: Vec<(HostId, CertificateStanding)> = all
            .iter()
            .filter_map(|&(host, refused_s)| Some((host, memory.trust.refuse(host, refused_s)?)))
            .collect();
        drop(memory);
        if news.is_empty() {
            return Ok(());
        }

        self.shared.revocations.fetch_add(1, Ordering::Release);
        self.write(|tables| {
            for (host, standing) in &news {
                tables.certificates.insert(host.0, (standing.expires_s, standing.refused_s))?;
            }
            Ok(())
        })
    }

    /// Returns a counter of revocations since start. When it changes, open connections have to be checked
    /// again.
    pub fn revocations(&self) -> u64 {
        self.shared.revocations.load(Ordering::Acquire)
    }

    /// What its hosts run, and what they are asked.
    pub fn managed(&self) -> &ManagedHosts {
        &self.shared.managed
    }

    /// What happened to its hosts that a person should know.
    pub fn events(&self) -> &HostEvents {
        &self.shared.events
    }

    /// How many hosts changed since they were written.
    #[must_use]
    pub fn behind(&self) -> usize {
        self.lock().behind.len()
    }

    /// Saves these windows and up to `hosts_max` changed hosts, longest waiting first, in one transaction.
    ///
    /// # Errors
    /// Nothing of it was written.
    pub fn save(
        &self,
        windows: &[(HostId, Vec<BootRecord>)],
        hosts_max: usize,
    ) -> Result<(), RegistryError> {
        let mut memory = self.lock();
        let count = hosts_max.min(memory.behind.len());
        let taken: Vec<HostId> = memory.behind.drain(..count).collect();
        let mut hosts: Vec<(HostId, HostInfo)> = Vec::with_capacity(count);
        let mut standings: Vec<(HostId, CertificateStanding)> = Vec::with_capacity(count);
        for id in &taken {
            memory.dirty.remove(id);

            // A host that has enrolled but never said hello has a standing and no record.
            hosts.extend(memory.hosts.get(id).map(|info| (*id, info.clone())));
            standings.push((*id, memory.trust.of(*id)));
        }

        // The network loop takes this lock in every turn, and must not wait for the disk.
        drop(memory);
        let written = self.write(|tables| {
            for (id, info) in &hosts {
                tables.hosts.insert(id.0, encode_host(info).as_slice())?;
            }
            for (id, standing) in
                standings.iter().filter(|(_, of)| *of != CertificateStanding::default())
            {
                tables.certificates.insert(id.0, (standing.expires_s, standing.refused_s))?;
            }
            for (id, boots) in windows {
                let bytes = rkyv::to_bytes::<Failure>(boots).unwrap_or_default();
                tables.windows.insert(id.0, bytes.as_slice())?;
            }
            Ok(())
        });

        // The hosts were marked clean above, so after a failure they have to be queued again.
        if written.is_err() {
            let mut memory = self.lock();
            taken.into_iter().for_each(|id| memory.mark_dirty(id));
        }
        written
    }

    /// Keeps a token's hash until it expires.
    ///
    /// # Errors
    /// The list is full, the lifetime out of bounds, or it cannot be written.
    pub fn issue_token(
        &self,
        secret: &[u8],
        lifetime_ms: u64,
        now_ms: i64,
    ) -> Result<(), RegistryError> {
        let hash = TokenHash::of(secret);
        let mut memory = self.lock();

        // The table only grows here, so this is also where old tokens are removed to make room.
        let gone = memory.tokens.expire(now_ms);
        let entry = memory.tokens.issue(hash, lifetime_ms, now_ms)?;
        drop(memory);

        self.write(|tables| {
            for old in &gone {
                tables.tokens.remove(old.0)?;
            }
            tables.tokens.insert(hash.0, (entry.expires_ms, entry.used_ms))?;
            Ok(())
        })
    }

    /// Returns whether a token was issued here, valid or not.
    pub fn knows_token(&self, secret: &[u8]) -> bool {
        self.lock().tokens.knows(TokenHash::of(secret))
    }

    /// Whether a token that was made here could be used now.
    pub fn is_token_usable(&self, secret: &[u8], now_ms: i64) -> bool {
        self.lock().tokens.is_usable(TokenHash::of(secret), now_ms)
    }

    /// Uses a token up; that is on disk when this returns.
    ///
    /// # Errors
    /// The token is not valid, or its use could not be saved (it is used up all the same).
    pub fn redeem_token(&self, secret: &[u8], now_ms: i64) -> Result<(), RegistryError> {
        self.claim_token(secret, None, now_ms)
    }

    /// Like [`Self::redeem_token`], but the same claimant may repeat it.
    pub fn claim_token(
        &self,
        secret: &[u8],
        claimant: Option<TokenClaimant>,
        now_ms: i64,
    ) -> Result<(), RegistryError> {
        let hash = TokenHash::of(secret);

        // Checking and marking happen under one lock, so two clients cannot both redeem the token.
        let entry = self.lock().tokens.claim(hash, claimant, now_ms)?;
        self.write(|tables| {
            tables.tokens.insert(hash.0, (entry.expires_ms, entry.used_ms))?;
            Ok(())
        })
    }

    fn write(
        &self,
        change: impl FnOnce(&mut RegistryTables<'_>) -> Result<(), redb::StorageError>,
    ) -> Result<(), RegistryError> {
        let run = |database: &Database| -> Result<(), redb::Error> {
            let transaction = database.begin_write()?;
            change(&mut RegistryTables {
                hosts: transaction.open_table(HOSTS)?,
                windows: transaction.open_table(WINDOWS)?,
                tokens: transaction.open_table(TOKENS)?,
                certificates: transaction.open_table(CERTIFICATES)?,
            })?;
            transaction.commit()?;
            Ok(())
        };

        self.with_database(run).map_err(|why| RegistryError::Database {
            doing: "write",
            path: self.shared.path.clone(),
            why: why.to_string(),
        })
    }

    /// Runs `act` on the database. One that has failed before is first copied anew and reopened.
    fn with_database(
        &self,
        act: impl FnOnce(&Database) -> Result<(), redb::Error>,
    ) -> Result<(), redb::Error> {
        let path = &self.shared.path;
        let mut kept = self.shared.database.lock().unwrap_or_else(PoisonError::into_inner);
        let database = match kept.take() {
            Some(database) => database,
            None => {
                database::renew(path)?;
                let database = database::open(path, CACHE_BYTES)?;
                log::info!("{}: writable again after a failure", path.display());
                database
            }
        };

        // On an error the database is not put back, which closes it and makes the next call renew it.
        act(&database)?;
        *kept = Some(database);
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, RegistryCache> {
        self.shared.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What one transaction may change.
struct RegistryTables<'a> {
    hosts: redb::Table<'a, u128, &'static [u8]>,
    windows: redb::Table<'a, u128, &'static [u8]>,
    tokens: redb::Table<'a, [u8; 32], (i64, i64)>,
    /// Each host's [`CertificateStanding`], as `expires_s` and `refused_s`.
    certificates: redb::Table<'a, u128, (u64, u64)>,
}

impl RegistryCache {
    fn hosts_by_id(&self) -> Vec<&HostInfo> {
        let mut hosts: Vec<&HostInfo> = self.hosts.values().collect();
        hosts.sort_by_cached_key(|info| info.hello.host);
        hosts
    }

    fn mark_dirty(&mut self, id: HostId) {
        // A host keeps its place in the queue however often it changes, so that busy hosts get saved too.
        if self.dirty.insert(id) {
            self.behind.push_back(id);
        }
    }
}

impl BootRecord {
    /// Converts a window to its stored form.
    #[must_use]
    pub fn of(boot: BootId, window: &SeqWindow) -> Self {
        let beyond = window.ranges_beyond().map(RangeInclusive::into_inner).collect();
        Self { boot: boot.0, through: window.through(), beyond }
    }
}

fn load(database: &Database, memory: &mut RegistryCache) -> Result<Vec<SavedWindow>, redb::Error> {
    // Only a write transaction creates missing tables, and a read would fail on them.
    let transaction = database.begin_write()?;
    transaction.open_table(HOSTS)?;
    transaction.open_table(WINDOWS)?;
    transaction.open_table(TOKENS)?;
    transaction.open_table(CERTIFICATES)?;
    transaction.commit()?;

    let transaction = database.begin_read()?;
    for entry in transaction.open_table(HOSTS)?.iter()? {
        let (id, bytes) = entry?;

        // A record that cannot be decoded is skipped. The host's next hello writes it anew.
        if let Ok(info) = rkyv::from_bytes::<HostInfo, Failure>(bytes.value()) {
            // No connection survives a restart, whatever the record says.
            memory.hosts.insert(HostId(id.value()), HostInfo { connected: false, ..info });
        }
    }

    for entry in transaction.open_table(TOKENS)?.iter()? {
        let (hash, entry) = entry?;
        let (expires_ms, used_ms) = entry.value();
        memory.tokens.load(TokenHash(hash.value()), TokenEntry { expires_ms, used_ms });
    }

    for entry in transaction.open_table(CERTIFICATES)?.iter()? {
        let (id, standing) = entry?;
        let (expires_s, refused_s) = standing.value();
        memory.trust.load(HostId(id.value()), CertificateStanding { expires_s, refused_s });
    }

    let mut windows = Vec::new();
    for entry in transaction.open_table(WINDOWS)?.iter()? {
        let (id, bytes) = entry?;
        let boots = rkyv::from_bytes::<Vec<BootRecord>, Failure>(bytes.value());
        for record in boots.unwrap_or_default() {
            let window = SeqWindow::from_parts(record.through, &record.beyond);
            windows.push(SavedWindow {
                host: HostId(id.value()),
                boot: BootId(record.boot),
                window,
            });
        }
    }
    Ok(windows)
}

fn encode_host(info: &HostInfo) -> Vec<u8> {
    rkyv::to_bytes::<Failure>(info).map(|b| b.to_vec()).unwrap_or_default()
}

fn copy(from: &Database, path: &Path) -> Result<(), redb::Error> {
    let to = database::create(path)?;

    // One read transaction gives a consistent view of all four tables.
    let (from, to) = (from.begin_read()?, to.begin_write()?);
    for table in [HOSTS, WINDOWS] {
        let mut copied = to.open_table(table)?;
        for row in from.open_table(table)?.iter()? {
            let (key, value) = row?;
            copied.insert(key.value(), value.value())?;
        }
    }

    let mut tokens = to.open_table(TOKENS)?;
    for row in from.open_table(TOKENS)?.iter()? {
        let (key, value) = row?;
        tokens.insert(key.value(), value.value())?;
    }

    let mut certificates = to.open_table(CERTIFICATES)?;
    for row in from.open_table(CERTIFICATES)?.iter()? {
        let (key, value) = row?;
        certificates.insert(key.value(), value.value())?;
    }

    // The tables borrow the transaction, which the commit consumes.
    drop((tokens, certificates));
    to.commit()?;
    Ok(())
}

/// The size of redb's page cache. It can be small, since frequent reads are served from memory.
const CACHE_BYTES: usize = 16 << 20;
const HOSTS: TableDefinition<'_, u128, &[u8]> = TableDefinition::new("hosts");
const WINDOWS: TableDefinition<'_, u128, &[u8]> = TableDefinition::new("windows");
const TOKENS: TableDefinition<'_, [u8; 32], (i64, i64)> = TableDefinition::new("tokens");
const CERTIFICATES: TableDefinition<'_, u128, (u64, u64)> = TableDefinition::new("certificates");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::tokens::TokenError;
    use strobe_test_support::TestDir;

    fn dir(name: &str) -> TestDir {
        TestDir::new(name)
    }

    #[test]
    fn a_replayed_token_is_refused_after_a_restart_too() {
        let dir = dir("token");
        let registry = HostRegistry::load(&dir).unwrap().registry;
        registry.issue_token(b"one", 60_000, 1_000).unwrap();
        registry.issue_token(b"two", 60_000, 1_000).unwrap();
        registry.redeem_token(b"one", 2_000).unwrap();
        drop(registry);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        let said = |secret: &[u8], now_ms| registry.redeem_token(secret, now_ms).unwrap_err();
        assert!(matches!(said(b"one", 3_000), RegistryError::Token(TokenError::Used)));
        assert!(matches!(said(b"two", 61_000), RegistryError::Token(TokenError::Expired)));
        assert!(matches!(said(b"three", 3_000), RegistryError::Token(TokenError::Unknown)));
        assert!(registry.redeem_token(b"two", 3_000).is_ok());
    }

    #[test]
    fn hosts_and_windows_come_back() {
        let dir = dir("hosts");
        let registry = HostRegistry::load(&dir).unwrap().registry;
        let hello = Hello { host: 7, instance: "a".into(), interval_ms: 1000, ..Hello::default() };
        registry.hello(&hello, 5_000);
        registry.seen(HostId(7), 9_000);
        let mut window = SeqWindow::default();
        window.admit(1);
        window.admit(3);
        registry.save(&[(HostId(7), vec![BootRecord::of(BootId(2), &window)])], 1).unwrap();
        drop(registry);
        let LoadedRegistry { registry, windows } = HostRegistry::load(&dir).unwrap();
        assert_eq!(windows, [SavedWindow { host: HostId(7), boot: BootId(2), window }]);
        let info = registry.host(HostId(7)).unwrap();
        assert_eq!((info.first_seen_ms, info.last_seen_ms, info.connected), (5_000, 9_000, false));
    }

    #[test]
    fn a_revocation_is_kept() {
        let dir = dir("revoked");
        let registry = HostRegistry::load(&dir).unwrap().registry;
        registry.certificate(HostId(7), 500);
        registry.certificate(HostId(8), 500);
        registry.revoke(HostId(7), 100, 50).unwrap();
        registry.save(&[], 9).unwrap();
        drop(registry);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        assert!(registry.is_refused(HostId(7), 500) && !registry.is_refused(HostId(7), 501));
        assert_eq!(
            registry.standing(HostId(8)),
            CertificateStanding { expires_s: 500, refused_s: 0 }
        );
    }

    /// A slice at a time, whoever changes again goes to the end: nobody waits for ever.
    #[test]
    fn hosts_are_written_in_the_order_in_which_they_fell_behind() {
        let dir = dir("slices");
        let registry = HostRegistry::load(&dir).unwrap().registry;
        for host in [3, 1, 2] {
            registry.hello(&Hello { host, ..Hello::default() }, 5_000);
        }
        for _ in 0..3 {
            registry.save(&[], 1).unwrap();
            // These two are behind again at once.
            registry.seen(HostId(2), 9_000);
            registry.seen(HostId(3), 9_000);
        }
        assert_eq!(registry.behind(), 2);
        drop(registry);
        let registry = HostRegistry::load(&dir).unwrap().registry;
        let known: Vec<HostId> = registry.hosts().iter().map(|i| HostId(i.hello.host)).collect();
        assert_eq!(known, [HostId(1), HostId(2), HostId(3)]);
    }
}
