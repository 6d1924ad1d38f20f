//! Reusable tokens, and the *grant* of each host that has enrolled with one: the terms that stay with that host.

use crate::records::{AgreedKind, ClusterFeature, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;
use strobe_wire::ids::HostId;

/// A token with which many agents enrol.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ReusableToken {
    /// Of its secret.
    #[prost(bytes = "vec", tag = "1")]
    pub hash: Vec<u8>,
    /// When it was created.
    #[prost(int64, tag = "2")]
    pub created_ms: i64,
    /// When it expires.
    #[prost(int64, optional, tag = "3")]
    pub expires_ms: Option<i64>,
    /// How many hosts may enrol.
    #[prost(uint64, optional, tag = "4")]
    pub hosts_max: Option<u64>,
    /// How many have enrolled.
    #[prost(uint64, tag = "5")]
    pub hosts: u64,
    /// Whether it was revoked.
    #[prost(bool, tag = "6")]
    pub is_revoked: bool,
    /// What its hosts get.
    #[prost(message, required, tag = "7")]
    pub terms: HostTerms,
}

/// What a token imposes on its hosts.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HostTerms {
    /// They replace the host's own.
    #[prost(btree_map = "string, string", tag = "1")]
    pub labels: BTreeMap<String, String>,
    /// The host retires after this much silence.
    #[prost(int64, optional, tag = "2")]
    pub ephemeral_ms: Option<i64>,
}

/// One host's enrolment with a reusable token.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HostGrant {
    /// The token's hash.
    #[prost(bytes = "vec", tag = "1")]
    pub token: Vec<u8>,
    /// Identifies the request, which may be repeated.
    #[prost(sfixed64, tag = "2")]
    pub claimant: i64,
    /// When it enrolled.
    #[prost(int64, tag = "3")]
    pub enrolled_ms: i64,
    /// A copy of the token's, which may be gone.
    #[prost(message, required, tag = "4")]
    pub terms: HostTerms,
    /// Set while it is retired.
    #[prost(message, optional, tag = "5")]
    pub retirement: Option<HostRetirement>,
    /// The name that it was given because its own was taken.
    #[prost(string, tag = "6")]
    pub unique_name: String,
}

/// The end of an ephemeral host.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct HostRetirement {
    /// Its last name.
    #[prost(string, tag = "1")]
    pub instance: String,
    /// It is in use again if it sends after this.
    #[prost(int64, tag = "2")]
    pub at_ms: i64,
}

/// A change of a token or a grant.
#[derive(Clone, PartialEq, Eq, prost::Oneof)]
pub enum GrantChange {
    /// Adds a token.
    #[prost(message, tag = "2")]
    Issue(ReusableToken),
    /// Revokes the token with this hash.
    #[prost(bytes, tag = "3")]
    Revoke(Vec<u8>),
    /// Enrols the host. The terms are filled in from the token.
    #[prost(message, tag = "4")]
    Enrol(HostGrant),
    /// Retires the host, or with the time 0 returns it to use.
    #[prost(message, tag = "5")]
    Retire(HostRetirement),
    /// Forgets the hosts that were retired before this time.
    #[prost(int64, tag = "6")]
    Forget(i64),
    /// Gives the host a unique name.
    #[prost(string, tag = "7")]
    Rename(String),
}

#[derive(Clone, PartialEq, Message)]
struct GrantCommand {
    #[prost(bytes = "vec", tag = "1")]
    host: Vec<u8>,
    #[prost(oneof = "GrantChange", tags = "2, 3, 4, 5, 6, 7")]
    change: Option<GrantChange>,
}

impl GrantChange {
    /// Returns its command. Only `Enrol`, `Retire` and `Rename` have a host.
    #[must_use]
    pub fn command(self, host: Option<HostId>) -> EncodedCommand {
        let host = host.map_or_else(Vec::new, |id| id.0.to_be_bytes().to_vec());
        EncodedCommand::encode(KIND, &GrantCommand { host, change: Some(self) })
    }
}

impl ReusableToken {
    /// Returns why a host cannot enrol with it. One that has enrolled before does not count again.
    #[must_use]
    pub fn obstacle(&self, now_ms: i64, is_new_host: bool) -> Option<&'static str> {
        if self.is_revoked {
            Some("revoked")
        } else if self.expires_ms.is_some_and(|ms| ms <= now_ms) {
            Some("expired")
        } else {
            (is_new_host && self.hosts_max.is_some_and(|max| self.hosts >= max))
                .then_some("used up")
        }
    }
}

/// Returns all tokens.
#[must_use]
pub fn tokens(state: &AgreedState) -> Vec<ReusableToken> {
    state.scan(&TOKENS).filter_map(|(_, value)| ReusableToken::decode(value).ok()).collect()
}

/// Returns all grants.
#[must_use]
pub fn grants(state: &AgreedState) -> BTreeMap<HostId, HostGrant> {
    let all = state.scan(&HOSTS).filter_map(|(key, value)| {
        Some((HostId(u128::from_be_bytes(*key.last_chunk()?)), HostGrant::decode(value).ok()?))
    });
    all.collect()
}

/// Returns a fingerprint that changes whenever a token or a grant does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let GrantCommand { host, change } = decode_command(body)?;
    let host_key = [&HOSTS[..], &host].concat();
    match change.ok_or(CommandRefusal::Malformed)? {
        GrantChange::Issue(token) => issue(state, &token)?,
        GrantChange::Revoke(hash) => {
            let token = load(state, &token_key(&hash)).ok_or(CommandRefusal::Missing)?;
            save(state, token_key(&hash), &ReusableToken { is_revoked: true, ..token });
        }
        GrantChange::Enrol(grant) => enrol(state, host_key, grant)?,
        GrantChange::Retire(retirement) => {
            let grant = load(state, &host_key).ok_or(CommandRefusal::Missing)?;
            save(
                state,
                host_key,
                &HostGrant { retirement: Some(retirement).filter(|it| it.at_ms != 0), ..grant },
            );
        }
        GrantChange::Rename(unique_name) => {
            let grant = load(state, &host_key).ok_or(CommandRefusal::Missing)?;
            save(state, host_key, &HostGrant { unique_name, ..grant });
        }
        GrantChange::Forget(before_ms) => {
            for (id, grant) in grants(state) {
                if grant.retirement.is_some_and(|it| it.at_ms < before_ms) {
                    state.remove(&[&HOSTS[..], &id.0.to_be_bytes()].concat());
                    state.remove(&key(super::numbers::HOSTS, &id.0.to_be_bytes()));
                }
            }
        }
    }
    Ok(0)
}

fn issue(state: &mut AgreedState, token: &ReusableToken) -> Result<(), CommandRefusal> {
    // A revoked token stays until it expires, so that a broker's settings cannot bring it back.
    if state.get(&token_key(&token.hash)).is_some() {
        return Err(CommandRefusal::Exists);
    }
    let (expired, kept): (Vec<_>, Vec<_>) = tokens(state)
        .into_iter()
        .partition(|it| it.expires_ms.is_some_and(|ms| ms <= token.created_ms));
    if kept.len() >= TOKENS_MAX || token.terms.encoded_len() > TERMS_BYTES_MAX {
        return Err(CommandRefusal::TooMuch);
    }

    expired.iter().for_each(|it| state.remove(&token_key(&it.hash)));
    save(state, token_key(&token.hash), token);
    Ok(())
}

fn enrol(
    state: &mut AgreedState,
    host_key: Vec<u8>,
    grant: HostGrant,
) -> Result<(), CommandRefusal> {
    let mut token: ReusableToken =
        load(state, &token_key(&grant.token)).ok_or(CommandRefusal::Missing)?;
    let before: Option<HostGrant> = load(state, &host_key);
    if token.obstacle(grant.enrolled_ms, before.is_none()).is_some() {
        return Err(CommandRefusal::Spent);
    }
    match before {
        Some(before) if before.token != grant.token => return Err(CommandRefusal::Exists),
        Some(_) => {}
        None if state.scan(&HOSTS).count() >= GRANTS_MAX => return Err(CommandRefusal::TooMuch),
        None => token.hosts += 1,
    }

    save(state, token_key(&token.hash), &token);
    save(state, host_key, &HostGrant { terms: token.terms, ..grant });
    Ok(())
}

fn token_key(hash: &[u8]) -> Vec<u8> {
    [&TOKENS[..], hash].concat()
}

const FEATURE: ClusterFeature = ClusterFeature {
    name: "reusable-tokens",
    is_in_use: |state| state.scan(&[KIND]).next().is_some(),
};
pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: Some(FEATURE), apply, is_kept_from_standalone: true };
const KIND: u8 = super::numbers::GRANTS;
const TOKENS: [u8; 2] = [KIND, 0];
const HOSTS: [u8; 2] = [KIND, 1];
const TOKENS_MAX: usize = 1000;
const GRANTS_MAX: usize = 100_000;
const TERMS_BYTES_MAX: usize = 512;

#[cfg(test)]
mod tests {
    use super::*;

    fn enrol(
        state: &mut AgreedState,
        token: u8,
        host: u128,
        enrolled_ms: i64,
    ) -> Result<u64, CommandRefusal> {
        let grant = HostGrant { token: vec![token], enrolled_ms, ..HostGrant::default() };
        state.run(&GrantChange::Enrol(grant).command(Some(HostId(host))))
    }

    fn issue(hash: u8) -> EncodedCommand {
        let token = ReusableToken {
            hash: vec![hash],
            hosts_max: Some(2),
            expires_ms: Some(9),
            ..ReusableToken::default()
        };
        GrantChange::Issue(token).command(None)
    }

    #[test]
    fn a_token_ends_by_count_time_and_revocation() {
        let state = &mut AgreedState::default();
        (1..3).for_each(|hash| _ = state.run(&issue(hash)).unwrap());
        assert_eq!(
            [1, 1, 2, 3, 2].map(|host| enrol(state, 1, host, 0).is_ok()),
            [true, true, true, false, true]
        );
        assert_eq!(enrol(state, 2, 1, 0), Err(CommandRefusal::Exists));
        assert_eq!(enrol(state, 2, 4, 9), Err(CommandRefusal::Spent));

        state.run(&GrantChange::Revoke(vec![2]).command(None)).unwrap();
        assert_eq!(state.run(&issue(2)), Err(CommandRefusal::Exists));
        assert_eq!(enrol(state, 2, 4, 0), Err(CommandRefusal::Spent));
    }

    #[test]
    fn only_hosts_that_stay_retired_are_forgotten() {
        let state = &mut AgreedState::default();
        state.run(&issue(1)).unwrap();
        (1..3).for_each(|host| _ = enrol(state, 1, host, 0).unwrap());
        for (host, at_ms) in [(1, 5), (2, 5), (2, 0)] {
            let change = GrantChange::Retire(HostRetirement { instance: "a".into(), at_ms });
            state.run(&change.command(Some(HostId(host)))).unwrap();
        }
        state.run(&GrantChange::Forget(6).command(None)).unwrap();
        assert_eq!(Vec::from_iter(grants(state).into_keys()), [HostId(2)]);
    }
}
