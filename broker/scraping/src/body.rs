//! Reads response bodies within a limit for each, and a memory budget for all that are held at once.
//!
//! The counter is `Relaxed`: it guards no other data.

use std::io::Read;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use strobe_broker_base::http::client::RequestError;
use strobe_broker_base::system::clock::monotonic;

/// Decompressed bytes. They count against the budget until this is dropped.
pub(crate) struct ResponseBody {
    pub(crate) bytes: Vec<u8>,
    charged: u64,
}

/// How large a response may be.
#[derive(Clone, Copy)]
pub struct BodyLimit {
    pub(super) bytes: usize,
    /// The size of the target's last good response. Only up to about this may it use the second half of the budget,
    /// so endless responses of other targets cannot fail it.
    pub(super) usual_bytes: usize,
}

impl BodyLimit {
    /// Returns the limit for a target of which no response is known.
    pub fn of(bytes: usize) -> Self {
        Self { bytes, usual_bytes: 0 }
    }
}

impl ResponseBody {
    pub(super) fn of_text(text: String) -> Self {
        Self { bytes: text.into_bytes(), charged: 0 }
    }

    pub(super) fn read(
        mut from: impl Read,
        limit: BodyLimit,
        deadline: Instant,
    ) -> Result<Self, RequestError> {
        let mut body = Self {
            bytes: Vec::with_capacity(limit.usual_bytes + limit.usual_bytes / 8),
            charged: 0,
        };
        loop {
            let count = from.by_ref().take(STEP_BYTES).read_to_end(&mut body.bytes)? as u64;
            if body.bytes.len() >= limit.bytes {
                return Err(RequestError::BodyTooLarge);
            }
            if count < STEP_BYTES {
                return Ok(body);
            }

            body.charged += count;
            let allowed = if body.bytes.len() <= 2 * limit.usual_bytes {
                *BUDGET_BYTES
            } else {
                *BUDGET_BYTES / 2
            };
            if HELD_BYTES.fetch_add(count, Ordering::Relaxed) > allowed {
                return Err(RequestError::NoMemory);
            }
            if monotonic() >= deadline {
                return Err(RequestError::TimedOut);
            }
        }
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        HELD_BYTES.fetch_sub(self.charged, Ordering::Relaxed);
    }
}

/// A smaller body is never refused for want of memory.
const STEP_BYTES: u64 = 128 << 10;
static HELD_BYTES: AtomicU64 = AtomicU64::new(0);
static BUDGET_BYTES: LazyLock<u64> =
    LazyLock::new(|| (hugepage_config::available::memory_bytes() / 8).min(2 << 30));
