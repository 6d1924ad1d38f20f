//! Writes that Redis applies together, and at most once.
//!
//! They run as one script, which ends by setting the field `mark` of a hash to a value of their own. A repetition
//! finds that mark and does nothing. A transaction may also require the previous mark, and so notices when Redis has
//! lost a write, or somebody else has made one.
//!
//! A full Redis refuses a script only at its first write. So one that begins by removing something always runs.

use redis::{Arg, Cmd};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use strobe_store::redis::client::{RedisCallError, RedisClient, RedisPipeline};

/// Commands whose keys are all in the slot of the hash.
#[derive(Debug)]
pub(super) struct MarkedTransaction {
    hash: String,
    pub(super) mark: String,
    commands: Vec<Cmd>,
}

impl MarkedTransaction {
    pub(super) fn new(hash: String) -> Self {
        let mark = format!("{:016x}", RandomState::new().hash_one(&hash));
        Self { hash, mark, commands: Vec::new() }
    }

    pub(super) fn cmd(&mut self, name: &str, key: &str) -> &mut Cmd {
        let mut command = redis::cmd(name);
        command.arg(key);
        self.commands.push_mut(command)
    }

    /// Runs it, and gives the hash a time to live. Returns false, with nothing changed, if `required` is not the
    /// hash's mark. A hash that does not exist has the empty mark.
    pub(super) fn run(
        &self,
        client: &mut RedisClient,
        required: Option<&str>,
        ttl_s: i64,
    ) -> Result<bool, RedisCallError> {
        // A Redis Cluster requires a script to declare its keys.
        let keys: BTreeSet<&[u8]> =
            self.commands.iter().filter_map(|command| arguments(command).nth(1)).collect();
        let mut script = redis::cmd("EVAL");
        script.arg(SCRIPT).arg(1 + keys.len()).arg(&self.hash);
        for key in keys {
            script.arg(key);
        }

        script.arg(required.unwrap_or("*")).arg(&self.mark).arg(ttl_s);
        for command in &self.commands {
            script.arg(arguments(command).count());
            for argument in arguments(command) {
                script.arg(argument);
            }
        }

        let mut pipeline = RedisPipeline::default();
        pipeline.push(&self.hash, script);
        Ok(client.run::<i64>(&pipeline)? == [1])
    }
}

fn arguments(command: &Cmd) -> impl Iterator<Item = &[u8]> {
    command.args_iter().filter_map(|argument| match argument {
        Arg::Simple(bytes) => Some(bytes),
        _ => None,
    })
}

pub(super) const MARK_FIELD: &str = "mark";
/// The commands follow the first three arguments, each preceded by its length.
const SCRIPT: &str = "local mark = redis.call('HMGET', KEYS[1], 'mark')[1] or ''
if mark == ARGV[2] then return 1 end
if ARGV[1] ~= '*' and ARGV[1] ~= mark then return 0 end
local at = 4
while ARGV[at] do
  local count = tonumber(ARGV[at])
  redis.call(unpack(ARGV, at + 1, at + count))
  at = at + 1 + count
end
redis.call('HSET', KEYS[1], 'mark', ARGV[2])
redis.call('EXPIRE', KEYS[1], ARGV[3])
return 1";
