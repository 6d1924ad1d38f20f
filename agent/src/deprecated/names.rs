//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {

    #[deprecated = "use `strobe_agent::inputs`"]
    pub mod input {
        #[cfg(feature = "inputs")]
        pub use crate::inputs::RowOutbox as Outbox;
        #[cfg(feature = "inputs")]
        pub use crate::inputs::*;
        #[cfg(feature = "inputs")]
        #[deprecated = "use `InputsConfig`"]
        pub type Inputs = InputsConfig;

        #[cfg(feature = "inputs")]
        #[deprecated = "use `strobe_agent::inputs::config`"]
        pub mod config {
            pub use crate::inputs::config::StatsdAddress as Door;
            pub use crate::inputs::config::*;
            #[deprecated = "use `InputsConfig`"]
            pub type Inputs = InputsConfig;
        }

        #[cfg(feature = "inputs")]
        #[deprecated = "use `strobe_agent::inputs::outbox`"]
        pub mod outbox {
            pub use crate::inputs::outbox::RowOutbox as Outbox;
            pub use crate::inputs::outbox::*;
        }
    }

    #[deprecated = "use `strobe_agent::remote_config`"]
    pub mod managed {
        pub use crate::remote_config::ConfigAction as Act;
        pub use crate::remote_config::*;
        #[deprecated = "use `RemoteConfig`"]
        pub type Managed = RemoteConfig;
        #[deprecated = "use `AgentVitals`"]
        pub type Pulse = AgentVitals;
        #[deprecated = "use `PushedVersion`"]
        pub type Pushed = PushedVersion;
    }
}

pub(crate) mod in_config {
    #[deprecated = "use `AgentConfig`"]
    pub type Config = crate::config::AgentConfig;
    #[deprecated = "use `RecorderConfig`"]
    pub type Pace = crate::config::RecorderConfig;
}

pub(crate) mod in_costs {
    #[deprecated = "use `CollectorCost`"]
    pub type Cost = crate::costs::CollectorCost;
}

pub(crate) mod in_doctor {
    pub use crate::doctor::FindingSeverity as Health;
    #[deprecated = "use `DoctorFinding`"]
    pub type Finding = crate::doctor::DoctorFinding;
    #[deprecated = "use `DoctorReport`"]
    pub type Report = crate::doctor::DoctorReport;
}

pub(crate) mod in_exposition {
    #[deprecated = "use `ExpositionWriter`"]
    pub type Exposition = crate::exposition::ExpositionWriter;
}

pub(crate) mod in_machine {
    pub use crate::machine::HardwarePart as Part;
    #[deprecated = "use `HardwareFact`"]
    pub type Fact = crate::machine::HardwareFact;
    #[deprecated = "use `MachineIdentity`"]
    pub type Machine = crate::machine::MachineIdentity;
}

pub(crate) mod in_recorder {
    pub use crate::recorder::{BurstReason as Reason, BurstTrigger as Bell};
    #[deprecated = "use `FlightRecorder`"]
    pub type Recorder = crate::recorder::FlightRecorder;
    #[deprecated = "use `BurstShipper`"]
    pub type Shipper = crate::recorder::BurstShipper;
}

pub(crate) mod in_recorder_pressure {
    pub use crate::recorder::pressure::PressureWatches as Watches;
}

pub(crate) mod in_recorder_throttle {
    #[deprecated = "use `RecorderThrottle`"]
    pub type Throttle = crate::recorder::throttle::RecorderThrottle;
}

pub(crate) mod in_ring {
    pub use crate::ring::{RingMarks as Marks, SlotTicket as Ticket};
    #[deprecated = "use `SlotClaim`"]
    pub type Claim<'a> = crate::ring::SlotClaim<'a>;
    #[deprecated = "use `RingReader`"]
    pub type Reader = crate::ring::RingReader;
    #[deprecated = "use `FrameRing`"]
    pub type Ring = crate::ring::FrameRing;
    #[deprecated = "use `PublishedSlot`"]
    pub type Slot<'a> = crate::ring::PublishedSlot<'a>;
    #[deprecated = "use `RingWriter`"]
    pub type Writer = crate::ring::RingWriter;
}

pub(crate) mod in_run {
    pub use crate::run::StopHandle as Stop;
}

pub(crate) mod in_sampler {
    pub use crate::sampler::ScoringMode as Scoring;
    #[deprecated = "use `CollectorChoice`"]
    pub type Choice = crate::sampler::CollectorChoice;
    #[deprecated = "use `TickTime`"]
    pub type Tick = crate::sampler::TickTime;
    #[deprecated = "use `SamplerConfig`"]
    pub type Trees = crate::sampler::SamplerConfig;
}

pub(crate) mod in_schemas {
    #[deprecated = "use `SchemaTableState`"]
    pub type Table = crate::schemas::SchemaTableState;
}

pub(crate) mod in_score {
    #[deprecated = "use `AnomalyScorer`"]
    pub type Scorer = crate::score::AnomalyScorer;
}

pub(crate) mod in_sealer {
    #[deprecated = "use `FrameSealer`"]
    pub type Sealer = crate::sealer::FrameSealer;
}

pub(crate) mod in_spool {
    pub use crate::spool::SpooledItem as Spooled;
    #[deprecated = "use `SpoolMark`"]
    pub type Mark = crate::spool::SpoolMark;
    #[deprecated = "use `SpoolCounters`"]
    pub type Numbers = crate::spool::SpoolCounters;
    #[deprecated = "use `SpoolStats`"]
    pub type Snapshot = crate::spool::SpoolStats;
}

pub(crate) mod in_state {
    #[deprecated = "use `StateDirectory`"]
    pub type State = crate::state::StateDirectory;
}

pub(crate) mod in_uplink {
    #[deprecated = "use `RenewedCertificate`"]
    pub type Renewed = crate::uplink::RenewedCertificate;
    #[deprecated = "use `UplinkStatus`"]
    pub type Status = crate::uplink::UplinkStatus;
}
