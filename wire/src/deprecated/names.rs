//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {

    #[deprecated = "use `strobe_wire::fleet_config`"]
    pub mod fleet {
        pub use crate::fleet_config::*;
        pub use crate::fleet_config::{SectionScope as Scope, ValueForm as Form};
        #[deprecated = "use `FleetConfig`"]
        pub type Document = FleetConfig;
        #[deprecated = "use `ConfigSection`"]
        pub type Section = ConfigSection;
        #[deprecated = "use `FleetKey`"]
        pub type Setting = FleetKey;
    }
}

pub(crate) mod in_burst {
    pub use crate::burst::BlockFull as Full;
    #[deprecated = "use `BurstPacker`"]
    pub type Packer = crate::burst::BurstPacker;
}

pub(crate) mod in_enrol {
    #[deprecated = "use `EnrolmentClient`"]
    pub type Enrol = crate::enrol::EnrolmentClient;
}

pub(crate) mod in_frame {
    pub use crate::frame::FramePayload as Payload;
    pub use crate::frame::{
        ArchivedBurstPayload as ArchivedBurst, ArchivedEventPayload as ArchivedEvent,
        ArchivedLossPayload as ArchivedLoss, ArchivedRowPayload as ArchivedRow,
        BurstPayloadResolver as BurstResolver, EventPayloadResolver as EventResolver,
        LossPayloadResolver as LossResolver, RowPayloadResolver as RowResolver,
    };
    #[deprecated = "use `BurstPayload`"]
    pub type Burst<'a> = crate::frame::BurstPayload<'a>;
    #[deprecated = "use `EventPayload`"]
    pub type Event = crate::frame::EventPayload;
    #[deprecated = "use `OpenedFrame`"]
    pub type Frame<'a> = crate::frame::OpenedFrame<'a>;
    #[deprecated = "use `FrameHeader`"]
    pub type Header = crate::frame::FrameHeader;
    #[deprecated = "use `LossPayload`"]
    pub type Loss = crate::frame::LossPayload;
    #[deprecated = "use `RowPayload`"]
    pub type Row<'a> = crate::frame::RowPayload<'a>;
}

pub(crate) mod in_health {
    pub use crate::health::HostFreshness as Health;
}

pub(crate) mod in_link {
    pub use crate::link::{
        CloseReason as Why, DialMode as Dial, DistrustReason as Distrust, LinkEvent as Event,
        LinkSide as Side, OffloadMode as Offload, ReceiveProgress as Received,
        SocketProgress as Progress,
    };
    #[deprecated = "use `AcceptConfig`"]
    pub type Accept = crate::link::AcceptConfig;
    #[deprecated = "use `LinkCounters`"]
    pub type Counters = crate::link::LinkCounters;
    #[deprecated = "use `IncomingDatagram`"]
    pub type Datagram = crate::link::IncomingDatagram;
    #[deprecated = "use `ReceiveTime`"]
    pub type Late = crate::link::ReceiveTime;
    #[deprecated = "use `QuicLink`"]
    pub type Link = crate::link::QuicLink;
    #[deprecated = "use `LinkSocket`"]
    pub type Socket = crate::link::LinkSocket;
    #[deprecated = "use `TrafficCounts`"]
    pub type Traffic = crate::link::TrafficCounts;
    #[deprecated = "use `OutgoingDatagrams`"]
    pub type Transmit = crate::link::OutgoingDatagrams;
}

pub(crate) mod in_message {
    pub use crate::message::{
        ArchivedControlMessage as ArchivedMessage, ArchivedHostQuestionKind as ArchivedQuestion,
        ControlMessageResolver as MessageResolver, HostQuestionKindResolver as QuestionResolver,
    };
    pub use crate::message::{
        ControlMessage as Message, HostQuestionKind as Question, IncomingMessage as Incoming,
    };
    #[deprecated = "use `MessageReader`"]
    pub type Reader = crate::message::MessageReader;
}

pub(crate) mod in_pki {
    pub use crate::pki::CertificateRole as Role;
    #[deprecated = "use `CertificateAuthority`"]
    pub type Authority = crate::pki::CertificateAuthority;
    #[deprecated = "use `TlsIdentity`"]
    pub type Identity = crate::pki::TlsIdentity;
    #[deprecated = "use `CertificateSubject`"]
    pub type Subject = crate::pki::CertificateSubject;
    #[deprecated = "use `EnrolmentToken`"]
    pub type Token = crate::pki::EnrolmentToken;
}

pub(crate) mod in_schema {
    pub use crate::schema::ColumnKind as Kind;
    pub use crate::schema::{
        ArchivedColumnKind as ArchivedKind, ColumnKindResolver as KindResolver,
    };
}

pub(crate) mod in_score {
    #[deprecated = "use `ScoreSection`"]
    pub type Scores = crate::score::ScoreSection;
}

pub(crate) mod in_settings {
    pub use crate::settings::SettingSource as Source;
    #[deprecated = "use `SettingKey`"]
    pub type Key = crate::settings::SettingKey;
}

pub(crate) mod in_shard {
    #[deprecated = "use `ShardOwners`"]
    pub type Owners = crate::shard::ShardOwners;
    #[deprecated = "use `HashRing`"]
    pub type Ring = crate::shard::HashRing;
}
