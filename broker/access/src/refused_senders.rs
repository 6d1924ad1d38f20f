//! The local users whose writes were lately refused, because they came without a key.

use std::collections::BTreeMap;
use std::sync::Mutex;
use strobe_broker_base::system::threads::lock;

/// When each was last refused. Beyond [`USERS_MAX`], further users are refused without being named.
#[derive(Debug, Default)]
pub struct RefusedSenders(Mutex<BTreeMap<String, i64>>);

impl RefusedSenders {
    /// Records that a local user's write was refused.
    pub fn note(&self, user: &str, now_ms: i64) {
        let mut users = lock(&self.0);
        if users.len() < USERS_MAX || users.contains_key(user) {
            users.insert(user.to_owned(), now_ms);
        }
    }

    /// Returns the users whose writes were refused lately.
    pub fn recent(&self, now_ms: i64) -> Vec<String> {
        let mut users = lock(&self.0);
        users.retain(|_, refused_ms| now_ms.abs_diff(*refused_ms) < HELD_MS);
        users.keys().cloned().collect()
    }
}

const USERS_MAX: usize = 16;
/// Twice the longest wait between two attempts of Promtail and Alloy.
const HELD_MS: u64 = 600_000;
