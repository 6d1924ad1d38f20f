//! The store's connection to Redis, for a broker's other data: the same topologies, TLS, encryption and advice.
//!
//! The client connects when it is first used, and again after every failure.

use super::batch::CommandBatch;
use super::cipher::ValueCipher;
use super::config::RedisConfig;
use super::error::RedisError;
use super::failure::{RedisFailure, is_forbidden};
use super::keys::RedisKeys;
use super::link::{ANSWER_MAX, ReadPreference, RedisLink};
use super::slots::slot;
use super::target::RedisTarget;
use crate::encryption::KeyId;
use redis::{Cmd, FromRedisValue, RedisResult, Value};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Talks to the primaries of one Redis. One thread owns it.
#[derive(Debug)]
pub struct RedisClient {
    target: Arc<RedisTarget>,
    link: Option<RedisLink>,
    cipher: ValueCipher,
    /// The data key that was current when keys were last exchanged.
    published: Option<KeyId>,
}

/// Commands that are sent without waiting for each other's replies.
#[derive(Default)]
pub struct RedisPipeline(CommandBatch);

/// Redis did not do what it was asked. Some commands may have been applied.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{why}")]
pub struct RedisCallError {
    /// The class of the failure.
    pub failure: RedisFailure,
    /// What is wrong, and what to do.
    pub why: String,
}

impl RedisPipeline {
    /// Adds a command whose first argument is its key.
    pub fn cmd(&mut self, name: &str, key: &str) -> &mut Cmd {
        self.0.cmd(name, key)
    }

    /// Adds a complete command, for the node that has `key`.
    pub fn push(&mut self, key: &str, command: Cmd) {
        self.0.push(slot(key.as_bytes()), command);
    }
}

impl RedisClient {
    /// Returns a client that encrypts with the keys of the state directory `dir`, if it has any.
    ///
    /// # Errors
    /// The URL is invalid, or a certificate cannot be read.
    pub fn new(config: &RedisConfig, dir: &Path) -> Result<Self, RedisError> {
        let cipher = ValueCipher::new(dir, &RedisKeys::new(&config.prefix));
        Ok(Self { target: Arc::new(RedisTarget::of(config)?), link: None, cipher, published: None })
    }

    /// Runs commands, and returns their replies in order.
    ///
    /// # Errors
    /// Any of them fails, or a reply has another type.
    pub fn run<T: FromRedisValue>(
        &mut self,
        pipeline: &RedisPipeline,
    ) -> Result<Vec<T>, RedisCallError> {
        self.with_link(|link| {
            let replies = link.query(&pipeline.0)?.into_iter();
            replies.map(|reply| Ok(::redis::from_redis_value(reply)?)).collect()
        })
    }

    /// Runs commands only to see whether they are allowed. Their other errors are ignored.
    ///
    /// # Errors
    /// One is disabled, renamed or denied, or Redis does not respond.
    pub fn check_allowed(&mut self, pipeline: &RedisPipeline) -> Result<(), RedisCallError> {
        self.with_link(|link| {
            let mut errors =
                link.answers(&pipeline.0)?.into_iter().filter_map(|reply| match reply {
                    Value::ServerError(error) => Some(::redis::RedisError::from(error)),
                    _ => None,
                });
            errors.find(is_forbidden).map_or(Ok(()), Err)
        })
    }

    /// Returns `INFO memory` of each primary that allows it.
    ///
    /// # Errors
    /// One does not respond.
    pub fn memory_reports(&mut self) -> Result<Vec<String>, RedisCallError> {
        self.with_link(RedisLink::allowed_memory_reports)
    }

    /// Returns the time by which Redis numbers a stream's entries, unless it does not allow reading it.
    ///
    /// # Errors
    /// Redis does not respond.
    pub fn clock_ms(&mut self) -> Result<Option<i64>, RedisCallError> {
        self.with_link(RedisLink::clock_ms)
    }

    /// Returns whether values are encrypted.
    #[must_use]
    pub fn is_encrypting(&self) -> bool {
        self.cipher.is_on()
    }

    /// Gives Redis the data keys that it lacks, and takes those of other brokers.
    ///
    /// # Errors
    /// Redis fails.
    pub fn exchange_keys(&mut self) -> Result<(), RedisCallError> {
        let Some(current) = self.cipher.current() else { return Ok(()) };
        let cipher = self.cipher.clone();
        self.with_link(|link| cipher.exchange_keys(link))?;
        self.published = Some(current);
        Ok(())
    }

    /// Returns a value as it is to be stored under `key`. Its data key is in Redis by then.
    ///
    /// # Errors
    /// The data key cannot be published.
    pub fn encrypt(&mut self, key: &str, value: &[u8]) -> Result<Vec<u8>, RedisCallError> {
        // The keys may be rotated at any moment, so the check comes second.
        let stored = self.cipher.encrypt(key, value).into_owned();
        if self.cipher.current() != self.published {
            self.exchange_keys()?;
        }
        Ok(stored)
    }

    /// Returns the contents of a value of `key`, or `None` if it is damaged.
    ///
    /// # Errors
    /// Its data key is missing.
    pub fn decrypt(&self, key: &str, value: Vec<u8>) -> Result<Option<Vec<u8>>, RedisCallError> {
        self.cipher.decrypt(key, value).map_err(|error| self.describe(&error))
    }

    fn with_link<T>(
        &mut self,
        mut act: impl FnMut(&mut RedisLink) -> RedisResult<T>,
    ) -> Result<T, RedisCallError> {
        if let Some(mut link) = self.link.take() {
            match act(&mut link) {
                Ok(result) => {
                    self.link = Some(link);
                    return Ok(result);
                }
                // Servers and firewalls close idle connections, which is worth one more attempt.
                Err(error) if error.is_io_error() && !error.is_timeout() => {}
                Err(error) => return Err(self.describe(&error)),
            }
        }

        // A new link may lead to another server, which may lack the data keys.
        self.published = None;
        let opened = RedisLink::open(&self.target, ReadPreference::Primary, ANSWER_MAX);
        let mut link = opened.map_err(|error| self.describe(&error))?;
        let result = act(&mut link).map_err(|error| self.describe(&error))?;
        self.link = Some(link);
        Ok(result)
    }

    fn describe(&self, error: &::redis::RedisError) -> RedisCallError {
        let failure = RedisFailure::of(error);
        RedisCallError { failure, why: failure.describe(&self.target.address, error) }
    }
}

impl fmt::Debug for RedisPipeline {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RedisPipeline").finish_non_exhaustive()
    }
}
