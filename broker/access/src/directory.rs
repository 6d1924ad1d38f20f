//! One revision of all accounts, indexed for requests, and the writes that make the next.
//!
//! ```text
//!   u NAME   a user        r NAME   when a user of this name was removed
//!   k NAME   a key         s        the last revision that had an administrator written
//! ```
//!
//! Names in keys are folded, and values are JSON.

use super::credentials::key_hash;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;
use strobe_broker_base::http::account::{AccountGrant, AccountRecord, AccountRole, fold_name};
use strobe_broker_base::system::clock::{elapsed_ms, monotonic};
use strobe_cluster::AgreedState;
use strobe_cluster::kinds::{RecordWrite, accounts};
use strobe_promql::LabelScope;

/// A copy of the agreed records. Parsing them is left for later, so the control plane is not held up.
pub struct StoredAccounts {
    revision: u64,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// All users and keys.
#[derive(Default)]
pub struct AccountDirectory {
    pub(crate) revision: u64,
    /// The link for the first administrator names this, so it is spent once there has been one.
    pub setup_round: u64,
    pub(crate) administrator_count: usize,
    accounts: BTreeMap<Vec<u8>, Arc<AccountGrant>>,
    keys_by_hash: HashMap<String, Arc<AccountGrant>>,
    removed_ms: BTreeMap<Vec<u8>, i64>,
    /// What a writer has sent outlives its key.
    former_writers: Vec<FormerWriter>,
}

/// A scope that no writer has any more.
#[derive(Clone)]
struct FormerWriter {
    scope: LabelScope,
    ended_at: Instant,
}

/// Users and keys each have their own names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccountKind {
    User,
    Key,
}

/// One account before and after a change; `None` where it does not exist.
#[derive(Debug)]
pub struct AccountChange {
    pub(crate) before: Option<AccountRecord>,
    pub(crate) after: Option<AccountRecord>,
}

impl StoredAccounts {
    /// Copies the accounts out of the replicated state.
    pub fn of(state: &AgreedState) -> Self {
        let records = accounts::records(state).into_iter();
        Self {
            revision: accounts::revision(state),
            records: records.map(|record| (record.key.to_vec(), record.value.to_vec())).collect(),
        }
    }

    /// Counts the users and keys.
    pub fn account_count(&self) -> usize {
        self.records.iter().filter(|(key, _)| matches!(key.first(), Some(&(USER | KEY)))).count()
    }
}

impl FormerWriter {
    fn is_recent(&self) -> bool {
        elapsed_ms(self.ended_at) < FORMER_WRITER_MS
    }
}

impl AccountDirectory {
    /// Makes the directory that follows this one.
    pub(crate) fn updated(&self, stored: StoredAccounts) -> Self {
        let mut next = Self { revision: stored.revision, ..Self::default() };
        for (key, value) in stored.records {
            // An account that this version cannot read lets nobody in.
            if let Err(why) = next.insert(&key, &value, self) {
                let name = String::from_utf8_lossy(key.get(1..).unwrap_or_default());
                log::warn!("skipped the account {name:?} ({why}); upgrade this broker");
            }
        }

        let users = next.all(AccountKind::User);
        next.administrator_count = users.filter(|user| user.record.is_administrator()).count();
        next.remember_writers_of(self);
        next
    }

    pub(crate) fn find(&self, kind: AccountKind, name: &str) -> Option<&Arc<AccountGrant>> {
        self.accounts.get(&record_key(kind.tag(), name))
    }

    /// Returns the user, unless disabled.
    pub(crate) fn active_user(&self, name: &str) -> Option<&Arc<AccountGrant>> {
        self.find(AccountKind::User, name).filter(|user| !user.record.is_disabled)
    }

    pub(crate) fn key_with_secret(&self, secret: &str) -> Option<&Arc<AccountGrant>> {
        // Only hashes are compared, so the time that this takes says nothing about any key.
        self.keys_by_hash.get(&key_hash(secret))
    }

    /// Returns the users or the keys, ordered by name.
    pub fn all(&self, kind: AccountKind) -> impl Iterator<Item = &Arc<AccountGrant>> {
        self.accounts.range(vec![kind.tag()]..vec![kind.tag() + 1]).map(|(_, account)| account)
    }

    /// Returns the distinct scopes of the users and keys that are limited by labels.
    pub fn limited_scopes(&self) -> Vec<LabelScope> {
        self.limited_scopes_of(|_| true)
    }

    /// Like [`Self::limited_scopes`], for the accounts that may send samples, or lately could.
    pub fn limited_writer_scopes(&self) -> Vec<LabelScope> {
        let former = self.former_writers.iter().filter(|it| it.is_recent());
        self.present_writer_scopes().into_iter().chain(former.map(|it| it.scope.clone())).collect()
    }

    fn present_writer_scopes(&self) -> Vec<LabelScope> {
        self.limited_scopes_of(|role| role != AccountRole::Viewer)
    }

    fn remember_writers_of(&mut self, before: &Self) {
        let ended_at = monotonic();
        let scopes = before.present_writer_scopes().into_iter();
        let all = scopes
            .map(|scope| FormerWriter { scope, ended_at })
            .chain(before.former_writers.clone());
        let present = self.present_writer_scopes();
        let present = BTreeSet::from_iter(present.iter().map(LabelScope::as_str));
        let former = all.filter(|it| it.is_recent() && !present.contains(it.scope.as_str()));
        self.former_writers = former.take(FORMER_WRITERS_MAX).collect();
    }

    fn limited_scopes_of(&self, is_wanted: impl Fn(AccountRole) -> bool) -> Vec<LabelScope> {
        let accounts = self.accounts.values().filter(|account| is_wanted(account.record.role));
        let scopes = accounts.map(|account| &account.scope);
        let distinct: BTreeMap<_, _> = scopes
            .filter(|scope| scope.is_limited())
            .map(|scope| (scope.as_str(), scope))
            .collect();
        distinct.into_values().cloned().collect()
    }

    /// Returns when a user of this name was last removed, or 0.
    pub(crate) fn removed_ms(&self, name: &str) -> i64 {
        self.removed_ms.get(&record_key(REMOVED, name)).copied().unwrap_or(0)
    }

    /// Returns the writes that carry out a change.
    pub(crate) fn writes(
        &self,
        kind: AccountKind,
        change: &AccountChange,
        now_ms: i64,
    ) -> Vec<RecordWrite> {
        let (mut values, is_user) = (BTreeMap::new(), kind == AccountKind::User);

        // The old record is removed first, which also covers a change of name.
        if let Some(before) = &change.before {
            values.insert(record_key(kind.tag(), &before.name), None);
            if is_user {
                values.insert(record_key(REMOVED, &before.name), Some(encode(&now_ms)));
            }
        }

        if let Some(after) = &change.after {
            values.insert(record_key(kind.tag(), &after.name), Some(encode(after)));
            if is_user {
                values.insert(record_key(REMOVED, &after.name), None);
            }
            if is_user && after.is_administrator() {
                values.insert(vec![SETUP], Some(encode(&(self.revision + 1))));
            }
        }
        values.into_iter().map(|(key, value)| RecordWrite { key, value }).collect()
    }

    fn insert(&mut self, key: &[u8], value: &[u8], before: &Self) -> Result<(), String> {
        // serde's error could quote a hash.
        let unreadable = |_| "its record cannot be read".to_owned();
        match key.first().copied() {
            Some(SETUP) => self.setup_round = serde_json::from_slice(value).map_err(unreadable)?,
            Some(REMOVED) => {
                let removed_ms = serde_json::from_slice(value).map_err(unreadable)?;
                self.removed_ms.insert(key.to_vec(), removed_ms);
            }
            tag => {
                // An unchanged account keeps its compiled patterns and its time of last use.
                let record: AccountRecord = serde_json::from_slice(value).map_err(unreadable)?;
                let account = match before.accounts.get(key) {
                    Some(known) if known.record == record => Arc::clone(known),
                    _ => Arc::new(AccountGrant::new(record)?),
                };

                if let (Some(KEY), Some(hash)) = (tag, &account.record.hash) {
                    self.keys_by_hash.insert(hash.clone(), Arc::clone(&account));
                }
                self.accounts.insert(key.to_vec(), account);
            }
        }
        Ok(())
    }
}

impl std::fmt::Debug for AccountDirectory {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "AccountDirectory(revision {})", self.revision)
    }
}

impl AccountKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Key => "key",
        }
    }

    fn tag(self) -> u8 {
        match self {
            Self::User => USER,
            Self::Key => KEY,
        }
    }
}

fn record_key(tag: u8, name: &str) -> Vec<u8> {
    [&[tag], fold_name(name).as_bytes()].concat()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("records hold only numbers and texts")
}

/// As far as the default rules look back.
const FORMER_WRITER_MS: u64 = 24 * 3_600_000;
const FORMER_WRITERS_MAX: usize = 1000;
const USER: u8 = b'u';
const KEY: u8 = b'k';
const REMOVED: u8 = b'r';
const SETUP: u8 = b's';
