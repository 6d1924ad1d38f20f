//! Revoked host certificates. A revocation names a host and a time, and every broker refuses that host's
//! certificates that expire at or before it.

use crate::records::{AgreedKind, EncodedCommand, decode_command, key, load, save};
use crate::refusal::CommandRefusal;
use crate::state::AgreedState;
use bytes::Bytes;
use prost::Message;
use strobe_wire::ids::HostId;

/// The stored revocation of one host.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Revocation {
    /// Certificates that expire up to this second since 1970 are refused.
    #[prost(uint64, tag = "1")]
    pub refused_s: u64,
}

/// A host together with its revocation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RevokedHost {
    /// The host whose certificates are refused.
    pub host: HostId,
    /// See [`Revocation::refused_s`].
    pub refused_s: u64,
}

/// The command that revokes a host's certificates. It cannot be undone.
#[derive(Clone, PartialEq, Message)]
pub struct RevocationChange {
    #[prost(bytes = "vec", tag = "1")]
    host: Vec<u8>,
    #[prost(uint64, tag = "2")]
    refused_s: u64,
}

impl RevocationChange {
    /// Revokes the certificates of `host` that expire up to `refused_s`.
    #[must_use]
    pub fn refuse(host: u128, refused_s: u64) -> EncodedCommand {
        EncodedCommand::encode(KIND, &Self { host: host.to_be_bytes().to_vec(), refused_s })
    }
}

/// Returns every host that has revoked certificates.
#[must_use]
pub fn revoked_hosts(state: &AgreedState) -> Vec<RevokedHost> {
    let decode = |(key, value): (&[u8], &[u8])| {
        // The host's id is only in the key, after the kind's number.
        let host = HostId(u128::from_be_bytes(key.get(1..)?.try_into().ok()?));
        Some(RevokedHost { host, refused_s: Revocation::decode(value).ok()?.refused_s })
    };
    state.scan(&[KIND]).filter_map(decode).collect()
}

/// Returns a fingerprint that changes whenever a revocation does.
#[must_use]
pub fn mark(state: &AgreedState) -> u128 {
    state.hash_of(KIND)
}

fn apply(state: &mut AgreedState, body: &Bytes) -> Result<u64, CommandRefusal> {
    let RevocationChange { host, refused_s } = decode_command(body)?;
    let id: [u8; 16] = host.try_into().map_err(|_| CommandRefusal::Malformed)?;
    let record_key = key(KIND, &id);
    let before: Option<Revocation> = load(state, &record_key);
    if before.is_none() && REVOCATIONS_MAX <= state.scan(&[KIND]).count() {
        return Err(CommandRefusal::TooMuch);
    }

    // Commands may be applied out of order, and an older one must not make a certificate valid again.
    let refused_s = before.map_or(0, |before| before.refused_s).max(refused_s);
    save(state, record_key, &Revocation { refused_s });
    Ok(refused_s)
}

pub(super) const ENTRY: AgreedKind =
    AgreedKind { number: KIND, feature: None, apply, is_kept_from_standalone: false };
const KIND: u8 = super::numbers::REVOCATIONS;
const REVOCATIONS_MAX: usize = 100_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revocation_never_goes_back() {
        let mut state = AgreedState::default();
        let empty = mark(&state);
        let mut run = |command: EncodedCommand| apply(&mut state, &command.body);
        assert_eq!(run(RevocationChange::refuse(5, 100)), Ok(100));
        assert_eq!(run(RevocationChange::refuse(5, 50)), Ok(100));
        assert_eq!(run(RevocationChange::refuse(6, 7)), Ok(7));
        let revoked = |id, refused_s| RevokedHost { host: HostId(id), refused_s };
        assert_eq!(revoked_hosts(&state), [revoked(5, 100), revoked(6, 7)]);
        assert_ne!(mark(&state), empty);
    }
}
