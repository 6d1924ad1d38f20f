//! Enrolment tokens: who may still use which secret.
//!
//! The broker keeps only a secret's SHA-256, until when it is good, and whether it was used. A used
//! token stays on the list until it would have expired, so that a replay is told apart from a
//! guess. The list is bounded: over the bound no token is made until others expire.

pub use crate::system::state_errors::TokenError;

use crate::system::state_errors::TOKENS_MAX;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use strobe_cluster::kinds::tokens::TokenClaimant;

/// The SHA-256 of a token's secret, which is all that is stored of it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TokenHash(pub [u8; 32]);

/// What is known of a token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TokenEntry {
    /// When it expires, in ms since the epoch.
    pub expires_ms: i64,
    /// When it was used; 0 if it was not. A negative number identifies the request that used it.
    pub used_ms: i64,
}

/// All tokens of this broker, by their hashes.
#[derive(Clone, Debug, Default)]
pub(crate) struct TokenTable {
    entries: BTreeMap<TokenHash, TokenEntry>,
}

impl TokenHash {
    /// Hashes a token's secret.
    pub fn of(secret: &[u8]) -> Self {
        Self(Sha256::digest(secret).into())
    }
}

impl TokenTable {
    /// Adds an entry that was read from disk.
    pub(crate) fn load(&mut self, hash: TokenHash, entry: TokenEntry) {
        self.entries.insert(hash, entry);
    }

    /// Adds a new token that is valid for `lifetime_ms`.
    ///
    /// # Errors
    /// [`TokenError::Full`] or [`TokenError::Lifetime`].
    pub(crate) fn issue(
        &mut self,
        hash: TokenHash,
        lifetime_ms: u64,
        now_ms: i64,
    ) -> Result<TokenEntry, TokenError> {
        let lifetime_ms = i64::try_from(lifetime_ms).map_err(|_| TokenError::Lifetime)?;
        if !(1_000..=LIFETIME_MAX_MS).contains(&lifetime_ms) {
            return Err(TokenError::Lifetime);
        }
        if TOKENS_MAX <= self.entries.len() {
            return Err(TokenError::Full);
        }

        let entry = TokenEntry { expires_ms: now_ms.saturating_add(lifetime_ms), used_ms: 0 };
        self.entries.insert(hash, entry);
        Ok(entry)
    }

    /// Whether it is on the list.
    pub(crate) fn knows(&self, hash: TokenHash) -> bool {
        self.entries.contains_key(&hash)
    }

    /// Whether it could be used now.
    pub(crate) fn is_usable(&self, hash: TokenHash, now_ms: i64) -> bool {
        self.entries.get(&hash).is_some_and(|entry| entry.used_ms == 0 && now_ms < entry.expires_ms)
    }

    /// Uses a token up, though the same claimant may repeat that until the token expires. What it returns must be
    /// on disk before anything is given for it.
    pub(crate) fn claim(
        &mut self,
        hash: TokenHash,
        claimant: Option<TokenClaimant>,
        now_ms: i64,
    ) -> Result<TokenEntry, TokenError> {
        let mark = claimant.map(TokenClaimant::mark);
        let entry = self.entries.get_mut(&hash).ok_or(TokenError::Unknown)?;
        if entry.used_ms != 0 && Some(entry.used_ms) != mark {
            return Err(TokenError::Used);
        }
        if entry.expires_ms <= now_ms {
            return Err(TokenError::Expired);
        }

        // Zero means unused, so it must not be stored even if the clock says so.
        entry.used_ms = mark.unwrap_or_else(|| now_ms.max(1));
        Ok(*entry)
    }

    /// Removes the tokens that expired more than a day ago, and returns them.
    pub(crate) fn expire(&mut self, now_ms: i64) -> Vec<TokenHash> {
        // For that day, a late client is told that its token has expired rather than that it is unknown.
        let old = |entry: &TokenEntry| entry.expires_ms.saturating_add(DAY_MS) < now_ms;
        let gone = self.entries.iter().filter(|(_, e)| old(e)).map(|(h, _)| *h).collect();
        self.entries.retain(|_, entry| !old(entry));
        gone
    }
}

const DAY_MS: i64 = 86_400_000;
const LIFETIME_MAX_MS: i64 = 7 * DAY_MS;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_good_once_and_for_its_time() {
        let (mut tokens, one, two) =
            (TokenTable::default(), TokenHash::of(b"1"), TokenHash::of(b"2"));
        assert_eq!(tokens.claim(one, None, 0), Err(TokenError::Unknown));
        tokens.issue(one, 5_000, 1_000).unwrap();
        tokens.issue(two, 5_000, 1_000).unwrap();
        assert!(tokens.is_usable(one, 5_999) && !tokens.is_usable(one, 6_000));
        assert!(tokens.claim(one, None, 5_999).is_ok());
        assert!(!tokens.is_usable(one, 5_999));
        assert_eq!(tokens.claim(one, None, 5_999), Err(TokenError::Used), "a replay");
        assert_eq!(tokens.claim(two, None, 6_000), Err(TokenError::Expired));
        assert_eq!(tokens.expire(DAY_MS + 6_001).len(), 2);
        assert_eq!(tokens.claim(one, None, 6_001), Err(TokenError::Unknown));
    }

    #[test]
    fn lifetimes_are_bounded() {
        let mut tokens = TokenTable::default();
        for (lifetime_ms, good) in [(0, false), (999, false), (1_000, true), (u64::MAX, false)] {
            let made = tokens.issue(TokenHash::of(&lifetime_ms.to_le_bytes()), lifetime_ms, 0);
            assert_eq!(made.is_ok(), good, "{lifetime_ms}");
        }
    }
}
