//! Enrolment tokens. A token can be redeemed once, until it expires or is revoked. Only its hash is stored.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// The status of a token.
#[derive(Clone, PartialEq, Message)]
pub struct TokenRecord {
    /// When it expires.
    #[prost(int64, tag = "1")]
    pub expires_ms: i64,
    /// When it was redeemed, or 0. A negative number is the `TokenClaimant` that redeemed it.
    #[prost(int64, tag = "2")]
    pub used_ms: i64,
    /// Whether it was revoked.
    #[prost(bool, tag = "3")]
    pub revoked: bool,
}

/// Identifies the request that redeems a token, so that the same request can be repeated.
///
/// It is stored where the time of use would be. It is negative, and every version takes it for a use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TokenClaimant(i64);

/// A change of one token.
#[derive(Clone, PartialEq, Message)]
pub struct TokenChange {
    #[prost(bytes = "vec", tag = "1")]
    hash: Vec<u8>,
    #[prost(enumeration = "TokenVerb", tag = "2")]
    verb: i32,
    #[prost(int64, tag = "3")]
    expires_ms: i64,
    /// The proposer's clock. Nodes must not read their own, or they could disagree on an expiry.
    #[prost(int64, tag = "4")]
    now_ms: i64,
    /// A [`TokenClaimant`], or 0.
    #[prost(sfixed64, tag = "5")]
    claimant: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
#[repr(i32)]
enum TokenVerb {
    Nothing = 0,
    Issue = 1,
    Redeem = 2,
    Revoke = 3,
}

impl TokenClaimant {
    /// Takes 63 bits of a request's hash. They can only be guessed by asking a broker.
    #[must_use]
    pub fn new(hash: [u8; 32]) -> Self {
        Self(i64::from_le_bytes(*hash.first_chunk().expect("32 bytes include 8")) | i64::MIN)
    }

    /// Returns the number that is stored.
    #[must_use]
    pub fn mark(self) -> i64 {
        self.0
    }
}

impl TokenChange {
    /// Issues a new token.
    #[must_use]
    pub fn issue(hash: [u8; 32], expires_ms: i64, now_ms: i64) -> EncodedCommand {
        Self { expires_ms, ..Self::new(hash, TokenVerb::Issue, now_ms) }.command()
    }

    /// Redeems a token. Of two who present the same one, the second is refused.
    #[must_use]
    pub fn redeem(hash: [u8; 32], now_ms: i64) -> EncodedCommand {
        Self::new(hash, TokenVerb::Redeem, now_ms).command()
    }

    /// Like [`Self::redeem`], but the same claimant may repeat it until the token expires or is revoked.
    #[must_use]
    pub fn claim(hash: [u8; 32], claimant: TokenClaimant, now_ms: i64) -> EncodedCommand {
        Self { claimant: claimant.0, ..Self::new(hash, TokenVerb::Redeem, now_ms) }.command()
    }

    /// Revokes a token, so that it cannot be redeemed.
    #[must_use]
    pub fn revoke(hash: [u8; 32], now_ms: i64) -> EncodedCommand {
        Self::new(hash, TokenVerb::Revoke, now_ms).command()
    }

    fn new(hash: [u8; 32], verb: TokenVerb, now_ms: i64) -> Self {
        Self { hash: hash.to_vec(), verb: verb.into(), expires_ms: 0, now_ms, claimant: 0 }
    }

    fn command(&self) -> EncodedCommand {
        EncodedCommand::encode(KIND, self)
    }
}

/// The token with this hash, if there is one.
#[must_use]
pub fn token(state: &AgreedState, hash: [u8; 32]) -> Option<TokenRecord> {
    load(state, &key(KIND, &hash))
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let change: TokenChange = decode_command(body)?;
    let hash: &[u8; 32] =
        change.hash.as_slice().try_into().map_err(|_| CommandRefusal::Malformed)?;
    let record_key = key(KIND, hash);
    let known: Option<TokenRecord> = load(state, &record_key);

    let token = match (change.verb(), known) {
        (TokenVerb::Nothing, _) => return Err(CommandRefusal::Malformed),
        (TokenVerb::Issue, Some(_)) => return Err(CommandRefusal::Exists),
        (TokenVerb::Issue, None) => {
            // The state changes only through commands, so expired tokens are cleared away here.
            remove_expired(state, change.now_ms);
            if TOKENS_MAX <= state.scan(&[KIND]).count() {
                return Err(CommandRefusal::TooMuch);
            }
            TokenRecord { expires_ms: change.expires_ms, used_ms: 0, revoked: false }
        }
        (_, None) => return Err(CommandRefusal::Missing),

        // The record stays until the token expires, so the same hash cannot be issued again meanwhile.
        (TokenVerb::Revoke, Some(token)) => TokenRecord { revoked: true, ..token },
        (TokenVerb::Redeem, Some(token)) => {
            let has_expired = token.expires_ms <= change.now_ms;
            let is_taken = token.used_ms != 0 && token.used_ms != change.claimant;
            if token.revoked || is_taken || has_expired {
                return Err(CommandRefusal::Spent);
            }

            // A time of 0 would mean that the token is still unused.
            let used_ms = if change.claimant < 0 { change.claimant } else { change.now_ms.max(1) };
            TokenRecord { used_ms, ..token }
        }
    };

    save(state, record_key, &token);
    Ok(0)
}

fn remove_expired(state: &mut AgreedState, now_ms: i64) {
    let has_expired =
        |value: &[u8]| TokenRecord::decode(value).is_ok_and(|token| token.expires_ms <= now_ms);
    let expired_keys: Vec<Vec<u8>> = state
        .scan(&[KIND])
        .filter(|(_, value)| has_expired(value))
        .map(|(key, _)| key.to_vec())
        .collect();
    expired_keys.iter().for_each(|key| state.remove(key));
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::TOKENS;
const TOKENS_MAX: usize = 10_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_good_once_until_its_end() {
        let mut state = AgreedState::default();
        let mut run = |command: EncodedCommand| apply(&mut state, &command.body);
        let [a, b, c] = [[1; 32], [2; 32], [3; 32]];
        for hash in [a, b, c] {
            assert_eq!(run(TokenChange::issue(hash, 100, 1)), Ok(0));
        }
        assert_eq!(run(TokenChange::issue(a, 100, 1)), Err(CommandRefusal::Exists));
        assert_eq!(run(TokenChange::redeem(a, 50)), Ok(0));
        assert_eq!(run(TokenChange::redeem(a, 51)), Err(CommandRefusal::Spent));
        assert_eq!(run(TokenChange::revoke(b, 52)), Ok(0));
        assert_eq!(run(TokenChange::redeem(b, 53)), Err(CommandRefusal::Spent));
        assert_eq!(run(TokenChange::redeem(c, 100)), Err(CommandRefusal::Spent), "it ended");
        assert_eq!(run(TokenChange::redeem([9; 32], 53)), Err(CommandRefusal::Missing));
        assert_eq!(run(TokenChange::issue([4; 32], 300, 200)), Ok(0));
        assert_eq!(token(&state, a), None, "what ended is forgotten");
    }

    #[test]
    fn only_its_claimant_repeats_a_token_and_only_while_it_is_valid() {
        let mut state = AgreedState::default();
        let mut run = |command| state.run(&command);
        let hash = [1; 32];
        let [first, second] = [[0; 32], [3; 32]].map(TokenClaimant::new);
        run(TokenChange::issue(hash, 100, 1)).unwrap();

        assert_eq!(run(TokenChange::claim(hash, first, 2)), Ok(0));
        assert_eq!(run(TokenChange::claim(hash, second, 3)), Err(CommandRefusal::Spent));
        assert_eq!(run(TokenChange::redeem(hash, 3)), Err(CommandRefusal::Spent));
        assert_eq!(run(TokenChange::claim(hash, first, 4)), Ok(0));
        assert_eq!(run(TokenChange::claim(hash, first, 100)), Err(CommandRefusal::Spent));
        run(TokenChange::revoke(hash, 5)).unwrap();
        assert_eq!(run(TokenChange::claim(hash, first, 6)), Err(CommandRefusal::Spent));
    }
}
