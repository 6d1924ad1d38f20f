//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    pub use crate::{
        CommandRefusal as Refusal, NodeEvent as Event, NodeOutput as Output, NodeRole as Role,
        PlantedBug as Plant, ProposalOutcome as Outcome, ReadTicket as Ticket,
    };
    #[deprecated = "use `NodeConfig`"]
    pub type Config = crate::NodeConfig;
    #[deprecated = "use `NodeIdentity`"]
    pub type Identity = crate::NodeIdentity;
    #[deprecated = "use `ClusterNode`"]
    pub type Node = crate::ClusterNode;
    #[deprecated = "use `RaftTiming`"]
    pub type Pace = crate::RaftTiming;
    #[deprecated = "use `AgreedState`"]
    pub type State = crate::AgreedState;
    #[deprecated = "use `NodeStatus`"]
    pub type Status = crate::NodeStatus;
    #[deprecated = "use `RaftStore`"]
    pub type Store = crate::RaftStore;
}

pub(crate) mod in_codec {
    #[deprecated = "use `ConfChangeRecord`"]
    pub type Change = crate::codec::ConfChangeRecord;
    #[deprecated = "use `ConfStateRecord`"]
    pub type Conf = crate::codec::ConfStateRecord;
    #[deprecated = "use `EntryRecord`"]
    pub type Entry = crate::codec::EntryRecord;
    #[deprecated = "use `HardStateRecord`"]
    pub type Hard = crate::codec::HardStateRecord;
    #[deprecated = "use `MessageRecord`"]
    pub type Message = crate::codec::MessageRecord;
    #[deprecated = "use `SnapshotMetaRecord`"]
    pub type Meta = crate::codec::SnapshotMetaRecord;
    #[deprecated = "use `NodeChangeRecord`"]
    pub type Single = crate::codec::NodeChangeRecord;
}

pub(crate) mod in_kinds {
    #[deprecated = "use `EncodedCommand`"]
    pub type Command = crate::kinds::EncodedCommand;
}

pub(crate) mod in_kinds_audit {
    #[deprecated = "use `AuditChange`"]
    pub type Change = crate::kinds::audit::AuditChange;
    #[deprecated = "use `AuditHead`"]
    pub type Head = crate::kinds::audit::AuditHead;
}

pub(crate) mod in_kinds_hosts {
    #[deprecated = "use `HostChange`"]
    pub type Change = crate::kinds::hosts::HostChange;
    #[deprecated = "use `HostRecord`"]
    pub type Host = crate::kinds::hosts::HostRecord;
}

pub(crate) mod in_kinds_members {
    pub use crate::kinds::members::MemberStage as Stage;
    #[deprecated = "use `MemberChange`"]
    pub type Change = crate::kinds::members::MemberChange;
}

pub(crate) mod in_kinds_revocations {
    #[deprecated = "use `RevocationChange`"]
    pub type Change = crate::kinds::revocations::RevocationChange;
}

pub(crate) mod in_kinds_rollouts {
    #[deprecated = "use `RolloutChange`"]
    pub type Change = crate::kinds::rollouts::RolloutChange;
}

pub(crate) mod in_kinds_shards {
    #[deprecated = "use `ShardChange`"]
    pub type Change = crate::kinds::shards::ShardChange;
    #[deprecated = "use `ShardOwnership`"]
    pub type Owned = crate::kinds::shards::ShardOwnership;
}

pub(crate) mod in_kinds_targets {
    #[deprecated = "use `TargetChange`"]
    pub type Change = crate::kinds::targets::TargetChange;
    #[deprecated = "use `TargetRecord`"]
    pub type Target = crate::kinds::targets::TargetRecord;
}

pub(crate) mod in_kinds_tokens {
    #[deprecated = "use `TokenChange`"]
    pub type Change = crate::kinds::tokens::TokenChange;
    #[deprecated = "use `TokenRecord`"]
    pub type Token = crate::kinds::tokens::TokenRecord;
}

pub(crate) mod in_kinds_versions {
    pub use crate::kinds::versions::VersionStage as Stage;
    #[deprecated = "use `VersionChange`"]
    pub type Change = crate::kinds::versions::VersionChange;
    #[deprecated = "use `ConfigVersion`"]
    pub type Version = crate::kinds::versions::ConfigVersion;
}
