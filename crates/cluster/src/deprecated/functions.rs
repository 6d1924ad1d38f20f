//! Released functions, each in terms of the one that is to be used instead.

use crate::AgreedState;
use crate::kinds::EncodedCommand;
use crate::kinds::revocations::revoked_hosts;
use crate::kinds::shards::{ShardChange, ShardMove};

impl ShardChange {
    /// Like [`Self::reassign`], with each move as (shard, its epoch now, its next owner).
    #[deprecated = "use `reassign`"]
    #[must_use]
    pub fn moves(moves: &[(u16, u64, u64)]) -> EncodedCommand {
        Self::reassign(moves.iter().map(|&(shard, epoch, to)| ShardMove {
            shard: shard.into(),
            epoch,
            to,
        }))
    }
}

/// Like [`revoked_hosts`], with each as (host, `refused_s`).
#[deprecated = "use `revoked_hosts`"]
#[must_use]
pub fn revocations(state: &AgreedState) -> Vec<(u128, u64)> {
    revoked_hosts(state).iter().map(|revoked| (revoked.host.0, revoked.refused_s)).collect()
}
