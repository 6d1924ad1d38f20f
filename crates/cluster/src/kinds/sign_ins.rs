//! The sessions of people who have signed in, as one list for each user.
//!
//! A session is valid without being listed, so that a broker without a quorum can begin one. The list is for
//! showing sessions and for ending them. Brokers report what they have seen in any order, and the reports are merged.
//! A session that has ended never comes back: not by a late report, and not by being dropped from a full list.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, load_all, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;

/// What the brokers know of one session. No token can be made of it.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SignInRecord {
    /// A random number.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// When the person signed in.
    #[prost(int64, tag = "2")]
    pub started_ms: i64,
    /// When its newest token was made.
    #[prost(int64, tag = "3")]
    pub seen_ms: i64,
    /// From when on no token of it is valid, however often it was renewed.
    #[prost(int64, tag = "4")]
    pub ends_ms: i64,
    /// Whether it was ended before that.
    #[prost(bool, tag = "5")]
    pub is_ended: bool,
    /// Where it was last renewed from.
    #[prost(string, tag = "6")]
    pub address: String,
    /// What the browser called itself.
    #[prost(string, tag = "7")]
    pub user_agent: String,
}

/// The sessions of one user.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SignInList {
    /// The number by which the user's tokens are bound to the account.
    #[prost(fixed64, tag = "1")]
    stamp: u64,
    #[prost(message, repeated, tag = "2")]
    sessions: Vec<SignInRecord>,
    /// A session that is not listed has ended if it started at or before this.
    #[prost(int64, tag = "3")]
    dropped_through_ms: i64,
    /// The latest end of any session that was ever listed.
    #[prost(int64, tag = "4")]
    ends_ms: i64,
}

#[derive(Clone, PartialEq, Message)]
struct SignInChange {
    #[prost(message, optional, tag = "1")]
    report: Option<SignInList>,
    /// Removes the lists whose sessions were all over at this time.
    #[prost(int64, optional, tag = "2")]
    sweep_ms: Option<i64>,
}

impl SignInList {
    /// Makes a list of one session.
    #[must_use]
    pub fn of(stamp: u64, session: SignInRecord) -> Self {
        Self { stamp, ends_ms: session.ends_ms, sessions: vec![session], dropped_through_ms: 0 }
    }

    /// Returns the number that says whose list it is.
    #[must_use]
    pub fn stamp(&self) -> u64 {
        self.stamp
    }

    /// Returns the sessions, including those that are over.
    #[must_use]
    pub fn sessions(&self) -> &[SignInRecord] {
        &self.sessions
    }

    /// Whether the session was ended, or has had to make room.
    #[must_use]
    pub fn has_ended(&self, id: u64, started_ms: i64) -> bool {
        let listed = self.sessions.iter().find(|session| session.id == id);
        listed.map_or(started_ms <= self.dropped_through_ms, |session| session.is_ended)
    }

    /// Adds what another list of the same user says.
    pub fn merge(&mut self, other: &Self) {
        let mut all = [self.sessions.as_slice(), &other.sessions].concat();
        for session in &mut all {
            let (id, started_ms) = (session.id, session.started_ms);
            session.is_ended = self.has_ended(id, started_ms) || other.has_ended(id, started_ms);
        }

        // Of two reports about one session, the later has the current address.
        all.sort_by_key(|session| (session.id, std::cmp::Reverse(session.seen_ms)));
        all.dedup_by_key(|session| session.id);

        // Ended sessions make room first, so signing in and out in a loop leaves the user's others alone.
        all.sort_by_key(|session| (session.is_ended, std::cmp::Reverse(session.seen_ms)));
        let dropped = all.split_off(all.len().min(SESSIONS_MAX));
        let before = self.dropped_through_ms.max(other.dropped_through_ms);

        self.dropped_through_ms = dropped.iter().map(|s| s.started_ms).fold(before, i64::max);
        self.ends_ms = self.ends_ms.max(other.ends_ms);
        self.sessions = all;
    }

    /// Returns the command that merges this list into the agreed one.
    #[must_use]
    pub fn report(self) -> EncodedCommand {
        EncodedCommand::encode(KIND, &SignInChange { report: Some(self), sweep_ms: None })
    }
}

/// Returns the command that removes the lists whose sessions were all over at `before_ms`.
#[must_use]
pub fn sweep(before_ms: i64) -> EncodedCommand {
    EncodedCommand::encode(KIND, &SignInChange { report: None, sweep_ms: Some(before_ms) })
}

/// Returns the lists of all users.
#[must_use]
pub fn lists(state: &AgreedState) -> Vec<SignInList> {
    load_all(state, KIND)
}

/// Returns a fingerprint that changes whenever a list does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let SignInChange { report, sweep_ms } = decode_command(body)?;
    let Some(report) = report else {
        let before_ms = sweep_ms.ok_or(CommandRefusal::Malformed)?;
        for list in lists(state).iter().filter(|list| list.ends_ms <= before_ms) {
            state.remove(&key(KIND, &list.stamp.to_be_bytes()));
        }
        return Ok(0);
    };

    let record_key = key(KIND, &report.stamp.to_be_bytes());
    let mut list = load(state, &record_key)
        .unwrap_or_else(|| SignInList { stamp: report.stamp, ..SignInList::default() });
    list.merge(&report);

    // A sign-out must still be recorded when the table is large, so the descriptions give way first.
    let bytes: usize = state.scan(&[KIND]).map(|(_, value)| value.len()).sum();
    if BYTES_MAX / 2 < bytes {
        list.sessions.iter_mut().for_each(|session| session.user_agent.clear());
    }
    if BYTES_MAX < bytes && state.get(&record_key).map_or(0, <[u8]>::len) < list.encoded_len() {
        return Err(CommandRefusal::TooMuch);
    }

    save(state, record_key, &list);
    Ok(0)
}

pub(super) const ENTRY: AgreedKind = AgreedKind {
    number: KIND,
    feature: Some(super::accounts::FEATURE),
    apply,
    is_kept_from_standalone: true,
};
const KIND: u8 = super::numbers::SIGN_INS;
/// Sessions of one user. One more ends the one that was used least recently.
const SESSIONS_MAX: usize = 50;
const BYTES_MAX: usize = 16 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn report(state: &mut AgreedState, at_ms: i64, is_ended: bool) {
        let (id, empty) = (at_ms.cast_unsigned(), SignInRecord::default());
        let session =
            SignInRecord { id, started_ms: at_ms, seen_ms: at_ms, ends_ms: 999, is_ended, ..empty };
        assert_eq!(state.run(&SignInList::of(7, session).report()), Ok(0));
    }

    #[test]
    fn an_ended_session_never_comes_back() {
        let mut state = AgreedState::default();
        report(&mut state, 1, false);
        for at_ms in 2..200 {
            report(&mut state, at_ms, true);
            report(&mut state, at_ms, false);
        }
        report(&mut state, 2, false);

        let list = &lists(&state)[0];
        assert_eq!(list.sessions.len(), SESSIONS_MAX);
        assert!((2..200_i64).all(|at_ms| list.has_ended(at_ms.cast_unsigned(), at_ms)));
        assert!(!list.has_ended(1, 1), "the oldest is still in use");
        assert!(!list.has_ended(200, 200), "a new one needs no record");

        state.run(&sweep(998)).unwrap();
        assert_eq!(lists(&state).len(), 1);
        state.run(&sweep(999)).unwrap();
        assert_eq!(lists(&state), []);
    }

    #[test]
    fn the_encoding_stays() {
        let (address, user_agent) = ("a".to_owned(), "b".to_owned());
        let session = SignInRecord {
            id: 1,
            started_ms: 2,
            seen_ms: 3,
            ends_ms: 4,
            is_ended: true,
            address,
            user_agent,
        };
        let expected = b"\x19\x0a\x24\x09\x07\0\0\0\0\0\0\0\x12\x17\x09\x01\0\0\0\0\0\0\0\
            \x10\x02\x18\x03\x20\x04\x28\x01\x32\x01a\x3a\x01b\x20\x04";
        assert_eq!(SignInList::of(7, session).report().to_bytes(), expected);
    }
}
