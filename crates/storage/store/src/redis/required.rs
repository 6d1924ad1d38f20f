//! Checks that Redis allows the commands without which a store cannot use it.
//!
//! Operators and hosted services disable, rename or deny commands. Each one is tried in a form that changes
//! nothing. A script is subject to the same rules as a client, so this covers fenced writes too.

use super::batch::CommandBatch;
use super::config::RedisConfig;
use super::error::RedisError;
use super::failure::is_forbidden;
use super::keys::{RedisKeys, SHARDS};
use super::link::{ANSWER_MAX, ReadPreference, RedisLink};
use super::slots::slot;
use super::target::RedisTarget;
use crate::Durability;
use redis::{RedisResult, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Fails if Redis answers and does not allow a command that this configuration needs. A Redis that is down
/// or refuses the login passes, since the mirror keeps trying and reports that.
///
/// # Errors
/// The URL is invalid, or a command is not allowed.
pub fn check_commands(config: &RedisConfig, durability: Durability) -> Result<(), RedisError> {
    let target = Arc::new(RedisTarget::of(config)?);
    let mut probes = ALWAYS.to_vec();
    if 0 < config.queue_max || durability.is_copied() {
        probes.push(APPEND_TO_STREAM);
    }
    if durability.is_copied() {
        probes.push(READ_STREAM);
    }

    let forbidden = find_forbidden(&target, &RedisKeys::new(&config.prefix), &probes);
    let forbidden = forbidden.unwrap_or_default();
    let Some(reply) = forbidden.values().next() else { return Ok(()) };
    let names: Vec<&str> = forbidden.keys().copied().collect();
    Err(RedisError::Unreachable {
        why: format!(
            "Redis at {} does not allow {} ({reply}), which Strobe requires: remove rename-command from \
             its configuration or grant the permissions listed in docs/operate/redis.md",
            target.address,
            names.join(", ")
        ),
    })
}

/// Returns Redis' reply to each command that it does not allow.
fn find_forbidden(
    target: &Arc<RedisTarget>,
    keys: &RedisKeys,
    probes: &[&'static str],
) -> RedisResult<BTreeMap<&'static str, String>> {
    let mut link = RedisLink::open(target, ReadPreference::Primary, ANSWER_MAX)?;

    // Each node of a Cluster has a configuration of its own.
    let shards = if link.is_cluster() { SHARDS } else { 1 };
    let (mut batch, mut names) = (CommandBatch::default(), Vec::new());
    for key in (0..shards).map(|shard| keys.probe(shard)) {
        for probe in probes {
            let mut words = probe.split(' ');
            let name = words.next().unwrap_or_default();
            let command = batch.push(slot(key.as_bytes()), ::redis::cmd(name));
            command.arg(
                words.map(|word| if word == "KEY" { &*key } else { word }).collect::<Vec<_>>(),
            );
            names.push(name);
        }
    }

    let mut forbidden = BTreeMap::new();
    for (name, answer) in names.into_iter().zip(link.answers(&batch)?) {
        let Value::ServerError(reply) = answer else { continue };

        // Redis repeats the arguments of an unknown command, which would only distract.
        let details = reply.details().unwrap_or_default().split(", with args").next();
        let text = format!("{} {}", reply.code(), details.unwrap_or_default());
        if is_forbidden(&reply.into()) {
            forbidden.insert(name, text);
        }
    }
    Ok(forbidden)
}

/// The key never exists. `HSET` lacks a value, which Redis notices only after it has checked the rights.
const ALWAYS: [&str; 15] = [
    "EVAL return 1 KEY",
    "EXISTS KEY",
    "DEL KEY",
    "EXPIRE KEY 1",
    "GET KEY",
    "SET KEY v XX",
    "HGET KEY f",
    "HMGET KEY f",
    "HGETALL KEY",
    "HSET KEY f v f",
    "HDEL KEY f",
    "ZADD KEY XX 0 m",
    "ZRANGE KEY 0 0",
    "ZRANGEBYSCORE KEY 0 0",
    "ZREMRANGEBYSCORE KEY 0 0",
];
const APPEND_TO_STREAM: &str = "XADD KEY NOMKSTREAM * f v";
const READ_STREAM: &str = "XRANGE KEY - +";
