//! How much more the copy may grow.
//!
//! At a limit, lines are no longer acknowledged. Acknowledged ones are never removed to make room.

use super::registry;
use super::session::CopySession;
use crate::redis::error::LogRedisError;
use crate::redis::memory::RedisMemory;

/// The room that was left at the last measurement, less what has been written since.
#[derive(Debug, Default)]
pub(super) struct CopyBudget {
    room_bytes: u64,
}

impl CopyBudget {
    /// Has the next [`Self::check`] measure again, because others write to Redis too.
    pub(super) fn expire(&mut self) {
        self.room_bytes = 0;
    }

    pub(super) fn spend(&mut self, bytes: u64) {
        self.room_bytes = self.room_bytes.saturating_sub(bytes);
    }

    /// Fails if there is no room. `own_bytes` is asked only for a new measurement.
    pub(super) fn check(
        &mut self,
        session: &mut CopySession,
        own_bytes: impl FnOnce() -> u64,
    ) -> Result<(), LogRedisError> {
        if self.room_bytes > 0 {
            return Ok(());
        }
        let others = registry::read_others(session)?;
        let used_bytes = others.values().fold(own_bytes(), |sum, it| sum.saturating_add(it.bytes));
        let memory = RedisMemory::read(&mut session.client)?;

        let in_setting = session.service.settings.copy_bytes_max.saturating_sub(used_bytes);
        let in_share = (memory.smallest_limit_bytes() / 4).saturating_sub(used_bytes);
        let in_memory = memory.room_bytes(MEMORY_PERCENT_MAX);
        if in_setting == 0 {
            return Err(LogRedisError::CopyFull { limit: "broker.logs.redis_size_max" });
        }
        if in_share == 0 {
            return Err(LogRedisError::CopyFull { limit: "a quarter of its maxmemory" });
        }
        if in_memory == 0 {
            return Err(LogRedisError::MemoryReserved { percent: MEMORY_PERCENT_MAX });
        }

        // Other brokers see the same room, so each takes only a part before it looks again.
        self.room_bytes = in_setting.min(in_share).min(in_memory) / 8;
        Ok(())
    }
}

const MEMORY_PERCENT_MAX: u64 = 80;
