//! Encrypts values for Redis, and shares the data keys through it.
//!
//! Other brokers, and the successor of a lost disk, have only the key file. So the hash `Pkeyring` has:
//!
//! | field | value |
//! |---|---|
//! | `<data key>:<master key>` | a wrapped data key, as in the directory's keyring |
//! | `holder:<store>` | when that store's broker was last here, and its master keys |
//! | `converted:<store>` | set once that store has encrypted the older values |
//!
//! Every broker keeps all data keys that it can unwrap, and puts back what Redis has lost. Redis' own keys
//! hold ids and times but no names, and stay as they are. Each is the context of its values.

use super::batch::CommandBatch;
use super::failure::undecryptable;
use super::keys::RedisKeys;
use super::link::RedisLink;
use crate::encryption::{DirectoryKeys, KeyId, is_missing_key};
use redis::RedisResult;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use strobe_wire::at_rest::is_encrypted;

/// Encrypts and decrypts values. Without keys it leaves them as they are.
#[derive(Clone, Debug)]
pub(super) struct ValueCipher {
    pub(super) keys: Option<Arc<DirectoryKeys>>,
    keyring: String,
}

impl ValueCipher {
    pub(super) fn new(dir: &Path, names: &RedisKeys) -> Self {
        Self { keys: DirectoryKeys::of(dir), keyring: names.keyring() }
    }

    pub(super) fn is_on(&self) -> bool {
        self.keys.is_some()
    }

    /// Returns the field for a record in a log's entry. Older versions skip entries without `r`.
    pub(super) fn record_field(&self) -> &'static str {
        if self.is_on() { ENCRYPTED_FIELD } else { "r" }
    }

    /// Returns the data key that new values get.
    pub(super) fn current(&self) -> Option<KeyId> {
        self.keys.as_ref().map(|keys| keys.status().current)
    }

    pub(super) fn encrypt<'a>(&self, key: &str, value: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(keys) = &self.keys else { return Cow::Borrowed(value) };
        let mut encryptor =
            keys.encryptor().expect("getrandom(2) does not fail once it has worked");
        Cow::Owned(encryptor.encrypt(key.as_bytes(), value))
    }

    /// Returns a value's contents, or `None` if it is damaged. Only a missing key is an error: the caller
    /// must not pass over a value that it could read later.
    pub(super) fn decrypt(&self, key: &str, value: Vec<u8>) -> RedisResult<Option<Vec<u8>>> {
        if !is_encrypted(&value) {
            return Ok(Some(value));
        }

        let mut decryptor = self.keys.as_ref().map(|keys| keys.decryptor()).unwrap_or_default();
        match decryptor.decrypt(key.as_bytes(), value) {
            Ok(plain) => Ok(Some(plain)),
            Err(why) if is_missing_key(&why) => Err(undecryptable(&why)),
            Err(why) => {
                log::warn!("skipped a value of {key} in Redis: {why}");
                Ok(None)
            }
        }
    }

    /// Gives Redis the data keys that it lacks, and takes those of others. Returns the fields that it had.
    pub(super) fn exchange_keys(
        &self,
        link: &mut RedisLink,
    ) -> RedisResult<BTreeMap<String, String>> {
        let Some(keys) = &self.keys else { return Ok(BTreeMap::new()) };
        let mut batch = CommandBatch::default();
        batch.cmd("HGETALL", &self.keyring);
        let answer = link.query(&batch)?.pop().unwrap_or(::redis::Value::Nil);
        let fields = ::redis::from_redis_value(answer)?;
        let changes = keys.exchange(&fields)?;

        // Two round trips, because a full Redis would refuse the new wrappings and still delete the old.
        if !changes.add.is_empty() {
            self.change(link, "HSET", &changes.add)?;
        }
        if !changes.remove.is_empty() {
            self.change(link, "HDEL", &changes.remove)?;
        }
        Ok(fields)
    }

    /// Exchanges keys, and tells which master keys this broker has. Returns whether older values still
    /// have to be converted.
    pub(super) fn check_in(
        &self,
        link: &mut RedisLink,
        store: u64,
        now_ms: i64,
    ) -> RedisResult<bool> {
        let Some(keys) = &self.keys else { return Ok(false) };

        // Taken first, so that keys which change meanwhile do not count as published.
        let status = keys.status();
        let fields = self.exchange_keys(link)?;
        let masters: Vec<String> = status.masters.iter().map(KeyId::to_string).collect();
        let own = format!("{HOLDER}{store:016x}");
        self.change(link, "HSET", &(&own, format!("{now_ms} {}", masters.join(" "))))?;

        let is_behind = |holder: &&String| {
            let mut words = holder.split(' ');
            let seen_ms: i64 = words.next().and_then(|ms| ms.parse().ok()).unwrap_or(0);
            let has_newest = words.any(|id| masters.last().is_some_and(|newest| newest == id));
            now_ms.saturating_sub(seen_ms) < HOLDER_GONE_MS && !has_newest
        };
        let others = fields.iter().filter(|(name, _)| name.starts_with(HOLDER) && **name != own);
        let brokers_behind = others.map(|(_, holder)| holder).filter(is_behind).count();

        let is_converted = fields.contains_key(&converted_field(store));
        keys.note_redis(|redis| {
            (redis.published, redis.brokers_behind) = (status.current, brokers_behind);
            redis.is_converted = is_converted;
        });
        Ok(!is_converted)
    }

    pub(super) fn mark_converted(&self, link: &mut RedisLink, store: u64) -> RedisResult<()> {
        self.change(link, "HSET", &(converted_field(store), 1))
    }

    fn change(
        &self,
        link: &mut RedisLink,
        command: &str,
        arguments: &impl ::redis::ToRedisArgs,
    ) -> RedisResult<()> {
        // The hash gets no time to live: without it, nothing else in Redis can be read.
        let mut batch = CommandBatch::default();
        batch.cmd(command, &self.keyring).arg(arguments);
        link.query(&batch).map(drop)
    }
}

/// Each store converts for itself, because others may have finished while it still wrote plain values.
fn converted_field(store: u64) -> String {
    format!("converted:{store:016x}")
}

/// The field of a host's hash, or of a log's entry, that replaces the plain ones.
pub(super) const ENCRYPTED_FIELD: &str = "e";
const HOLDER: &str = "holder:";
/// A broker that has been away for this long no longer holds up the retirement of a key.
const HOLDER_GONE_MS: i64 = 600_000;
