//! The local users whose writes were lately refused, because they came without a key.

use crate::system::threads::lock;
use std::collections::BTreeMap;
use std::sync::Mutex;

/// When each was last refused. Beyond [`USERS_MAX`], further users are refused without being named.
#[derive(Debug, Default)]
pub(crate) struct RefusedSenders(Mutex<BTreeMap<String, i64>>);

impl RefusedSenders {
    pub(crate) fn note(&self, user: &str, now_ms: i64) {
        let mut users = lock(&self.0);
        if users.len() < USERS_MAX || users.contains_key(user) {
            users.insert(user.to_owned(), now_ms);
        }
    }

    pub(crate) fn recent(&self, now_ms: i64) -> Vec<String> {
        let mut users = lock(&self.0);
        users.retain(|_, refused_ms| now_ms.abs_diff(*refused_ms) < HELD_MS);
        users.keys().cloned().collect()
    }
}

const USERS_MAX: usize = 16;
/// Twice the longest wait between two attempts of Promtail and Alloy.
const HELD_MS: u64 = 600_000;
