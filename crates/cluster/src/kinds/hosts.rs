//! The hosts of the fleet: what brokers agree on about a host, apart from its samples.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use strobe_wire::ids::HostId;

/// A host that all brokers have to know.
#[derive(Clone, PartialEq, Message)]
pub struct HostRecord {
    /// Its `instance` label.
    #[prost(string, tag = "1")]
    pub instance: String,
    /// Its other labels, in a form that the brokers choose.
    #[prost(string, tag = "2")]
    pub tags: String,
    /// When it was first recorded.
    #[prost(int64, tag = "3")]
    pub first_ms: i64,
}

/// A change of one host.
#[derive(Clone, PartialEq, Message)]
pub struct HostChange {
    #[prost(bytes = "vec", tag = "1")]
    host: Vec<u8>,
    /// `None` removes the host.
    #[prost(message, optional, tag = "2")]
    put: Option<HostRecord>,
}

impl HostChange {
    /// Adds or updates a host.
    #[must_use]
    pub fn put(host: u128, instance: &str, tags: &str, now_ms: i64) -> EncodedCommand {
        let (instance, tags) = (instance.to_owned(), tags.to_owned());
        let put = Some(HostRecord { instance, tags, first_ms: now_ms });
        EncodedCommand::encode(KIND, &Self { host: host.to_be_bytes().to_vec(), put })
    }

    /// Removes a retired host.
    #[must_use]
    pub fn forget(host: u128) -> EncodedCommand {
        EncodedCommand::encode(KIND, &Self { host: host.to_be_bytes().to_vec(), put: None })
    }
}

/// Returns the host with this id, if it is known.
#[must_use]
pub fn host(state: &AgreedState, host: HostId) -> Option<HostRecord> {
    load(state, &key(KIND, &host.0.to_be_bytes()))
}

/// Returns every host with its id.
pub fn all(state: &AgreedState) -> impl Iterator<Item = (HostId, HostRecord)> {
    state.scan(&[KIND]).filter_map(|(key, value)| {
        let id = u128::from_be_bytes(*key.last_chunk()?);
        Some((HostId(id), HostRecord::decode(value).ok()?))
    })
}

/// Returns the number of hosts.
#[must_use]
pub fn hosts(state: &AgreedState) -> usize {
    state.scan(&[KIND]).count()
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let HostChange { host, put } = decode_command(body)?;
    let id: [u8; 16] = host.try_into().map_err(|_| CommandRefusal::Malformed)?;
    let record_key = key(KIND, &id);
    let before: Option<HostRecord> = load(state, &record_key);

    let Some(mut host) = put else {
        state.remove(&record_key);
        return before.map(|_| 0).ok_or(CommandRefusal::Missing);
    };
    if TEXT_BYTES_MAX < host.instance.len() || TEXT_BYTES_MAX < host.tags.len() {
        return Err(CommandRefusal::TooMuch);
    }

    // The limit stops only new hosts, so that a full cluster can still update those it has.
    match before {
        Some(before) => host.first_ms = before.first_ms,
        None if HOSTS_MAX <= hosts(state) => return Err(CommandRefusal::TooMuch),
        None => {}
    }
    save(state, record_key, &host);
    Ok(0)
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::HOSTS;
const HOSTS_MAX: usize = 100_000;
const TEXT_BYTES_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_keeps_when_it_came() {
        let mut state = AgreedState::default();
        let mut run = |command: EncodedCommand| apply(&mut state, &command.body);
        assert_eq!(run(HostChange::put(5, "a", "", 10)), Ok(0));
        assert_eq!(run(HostChange::put(5, "b", "x", 20)), Ok(0));
        assert_eq!(run(HostChange::forget(6)), Err(CommandRefusal::Missing));
        let known = HostRecord { instance: "b".into(), tags: "x".into(), first_ms: 10 };
        assert_eq!(host(&state, HostId(5)), Some(known));
    }
}
