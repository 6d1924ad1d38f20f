//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_root {
    pub use crate::FeedUpdate as Update;
    #[deprecated = "use `BrokerConfig`"]
    pub type Config = crate::BrokerConfig;

    #[deprecated = "use `strobe_broker::durability`"]
    pub mod class {
        pub use crate::durability::*;
        #[deprecated = "use `DurabilityClasses`"]
        pub type Classes = DurabilityClasses;
    }

    #[deprecated = "use `strobe_broker::live_feed`"]
    pub mod hub {
        pub use crate::live_feed::FeedUpdate as Update;
        pub use crate::live_feed::*;
        #[deprecated = "use `LiveFeed`"]
        pub type Hub = LiveFeed;
    }

    #[deprecated = "use `strobe_broker::host_checks`"]
    pub mod lookout {
        pub use crate::host_checks::CheckAction as Act;
        pub use crate::host_checks::*;
        #[deprecated = "use `HostChecksConfig`"]
        pub type LookoutConfig = HostChecksConfig;
        #[deprecated = "use `CheckJob`"]
        pub type Job = CheckJob;
        #[deprecated = "use `HostChecks`"]
        pub type Lookout = HostChecks;
        #[deprecated = "use `CheckOutcome`"]
        pub type Outcome = CheckOutcome;
    }

    #[deprecated = "use `strobe_broker::remote_config`"]
    pub mod managed {
        pub use crate::remote_config::*;
        #[deprecated = "use `HostQuestion`"]
        pub type Asking = HostQuestion;
        #[deprecated = "use `ManagedHosts`"]
        pub type Managed = ManagedHosts;
        #[deprecated = "use `RunningConfig`"]
        pub type Running = RunningConfig;
    }

    #[deprecated = "use `strobe_broker::sessions`"]
    pub mod net {
        pub use crate::sessions::IncomingRequest as Ask;
        pub use crate::sessions::*;
        #[deprecated = "use `SessionCounts`"]
        pub type NetCounts = SessionCounts;
        #[deprecated = "use `SessionServer`"]
        pub type Net = SessionServer;
        #[deprecated = "use `SessionParts`"]
        pub type Parts = SessionParts;
        #[deprecated = "use `StreamAddress`"]
        pub type Place = StreamAddress;
        #[deprecated = "use `ClusterLinkParts`"]
        pub type Seating = ClusterLinkParts;
    }

    #[deprecated = "use `strobe_promql`"]
    pub mod query {
        pub use strobe_promql::*;
        pub use strobe_promql::{ClockReading as Pulse, QueryOutput as Output};
        #[deprecated = "use `CallerHandle`"]
        pub type Caller = CallerHandle;
        #[deprecated = "use `CivilDate`"]
        pub type Date = CivilDate;
        #[deprecated = "use `QueryEngine`"]
        pub type Engine = QueryEngine;
        #[deprecated = "use `SeriesLabels`"]
        pub type Labels = SeriesLabels;
        #[deprecated = "use `QueryLimits`"]
        pub type Limits = QueryLimits;
        #[deprecated = "use `RawSeries`"]
        pub type Raw = RawSeries;
    }

    #[deprecated = "use `strobe_store`"]
    pub mod store {
        pub use strobe_store::PageDepth as Depth;
        pub use strobe_store::*;
        #[deprecated = "use `PeerParts`"]
        pub type Elsewhere = PeerParts;
        #[deprecated = "use `ScanLimits`"]
        pub type Limits = ScanLimits;
        #[deprecated = "use `LabelMatcher`"]
        pub type Matcher = LabelMatcher;
        #[deprecated = "use `PageCursor`"]
        pub type Next = PageCursor;
        #[deprecated = "use `SelectedPart`"]
        pub type Part = SelectedPart;
        #[deprecated = "use `RecoveryReport`"]
        pub type Recovery = RecoveryReport;
        #[deprecated = "use `RemovalEstimate`"]
        pub type Removal = RemovalEstimate;
        #[deprecated = "use `RollupSeries`"]
        pub type Rolled = RollupSeries;
        #[deprecated = "use `PageSummary`"]
        pub type Said = PageSummary;
        #[deprecated = "use `ScanBuffers`"]
        pub type Scratch = ScanBuffers;
        #[deprecated = "use `DurableFrames`"]
        pub type Seen = DurableFrames;
        #[deprecated = "use `PageRequest`"]
        pub type Wanted = PageRequest;
        #[deprecated = "use `StoreWriter`"]
        pub type Writer = StoreWriter;

        #[deprecated = "use `strobe_store::redis`"]
        pub mod redis {
            pub use strobe_store::redis::*;
            pub use strobe_store::redis::{
                ArchiveVisibility as Reading, PlantedBug as Plant, RedisFailure as Trouble,
                WriteActivity as Activity,
            };
            #[deprecated = "use `AttachedRedis`"]
            pub type Attached = AttachedRedis;
            #[deprecated = "use `ConfirmedPosition`"]
            pub type Confirmed = ConfirmedPosition;
            #[deprecated = "use `ShardEpochs`"]
            pub type Epochs = ShardEpochs;
            #[deprecated = "use `SegmentImport`"]
            pub type Import = SegmentImport;
            #[deprecated = "use `AckLog`"]
            pub type Log = AckLog;
            #[deprecated = "use `RedisMirror`"]
            pub type Mirror = RedisMirror;
            pub use crate::deprecated::mirror_parts::Parts;
            #[deprecated = "use `RecoveredRecords`"]
            pub type Taken = RecoveredRecords;

            #[deprecated = "use `strobe_store::redis::transport`"]
            pub mod door {
                pub use strobe_store::redis::transport::RedisCall as Call;
                pub use strobe_store::redis::transport::*;
            }
        }
    }

    #[deprecated = "use `strobe_broker::live_settings`"]
    pub mod tune {
        pub use crate::live_settings::*;
        #[deprecated = "use `LiveSettings`"]
        pub type Tuned = LiveSettings;
        #[deprecated = "use `SettingsApplier`"]
        pub type Tuner = SettingsApplier;
    }

    #[deprecated = "use `strobe_broker::ingest::seq_window`"]
    pub mod window {
        pub use crate::ingest::seq_window::SeqAdmission as Admitted;
        pub use crate::ingest::seq_window::*;
        #[deprecated = "use `SeqWindow`"]
        pub type Window = SeqWindow;
    }
}

pub(crate) mod in_api {
    pub use crate::api::ApiOutcome as Answer;
    #[deprecated = "use `FormParams`"]
    pub type Form = crate::api::FormParams;
}

pub(crate) mod in_audit {
    #[deprecated = "use `AuditLog`"]
    pub type Audit = crate::audit::AuditLog;
    #[deprecated = "use `AuditHead`"]
    pub type End = crate::audit::AuditHead;
    #[deprecated = "use `AuditEntry`"]
    pub type Entry = crate::audit::AuditEntry;
}

pub(crate) mod in_backup {
    #[deprecated = "use `BackupFile`"]
    pub type Item = crate::backup::BackupFile;
    #[deprecated = "use `BackupManifest`"]
    pub type Manifest = crate::backup::BackupManifest;
    #[deprecated = "use `BackupOrigin`"]
    pub type Seat = crate::backup::BackupOrigin;
}

pub(crate) mod in_certificates {
    pub use crate::certificates::RenewalAction as Due;
    #[deprecated = "use `CertificateIssuer`"]
    pub type Certificates<P> = crate::certificates::CertificateIssuer<P>;
    #[deprecated = "use `EnrolmentRequest`"]
    pub type Enrolment = crate::certificates::EnrolmentRequest;
}

pub(crate) mod in_cluster {
    pub use crate::cluster::{
        PlaneCommand as Order, PlaneEvent as Post, PlaneRequest as Asked, PlaneResponse as Answer,
        StateVisitor as Look,
    };
    #[deprecated = "use `SingleNode`"]
    pub type Alone = crate::cluster::SingleNode;
    #[deprecated = "use `DesiredConfig`"]
    pub type Desired = crate::cluster::DesiredConfig;
    #[deprecated = "use `MemberReport`"]
    pub type Known = crate::cluster::MemberReport;
    #[deprecated = "use `PeerMessage`"]
    pub type Mail = crate::cluster::PeerMessage;
    #[deprecated = "use `ShardMap`"]
    pub type Map = crate::cluster::ShardMap;
    #[deprecated = "use `ShardOwner`"]
    pub type Owner = crate::cluster::ShardOwner;
    #[deprecated = "use `ControlPlane`"]
    pub type Plane = crate::cluster::ControlPlane;
    #[deprecated = "use `ClusterReport`"]
    pub type Report = crate::cluster::ClusterReport;
    #[deprecated = "use `VersionText`"]
    pub type Text = crate::cluster::VersionText;
    #[deprecated = "use `ConfigVersions`"]
    pub type Versions = crate::cluster::ConfigVersions;
}

pub(crate) mod in_cluster_findings {
    pub use crate::cluster::findings::FindingSeverity as Kind;
    #[deprecated = "use `ClusterFinding`"]
    pub type Finding = crate::cluster::findings::ClusterFinding;
}

pub(crate) mod in_config {
    #[deprecated = "use `BrokerConfig`"]
    pub type Config = crate::config::BrokerConfig;
    #[deprecated = "use `HotSettings`"]
    pub type Hot = crate::config::HotSettings;
}

pub(crate) mod in_ingest {
    pub use crate::ingest::{FrameVerdict as Verdict, SessionRefusal as Refusal};
    #[deprecated = "use `IngestCounts`"]
    pub type Counts = crate::ingest::IngestCounts;
    #[deprecated = "use `PeerCredentials`"]
    pub type Proof = crate::ingest::PeerCredentials;
    #[deprecated = "use `AcceptedSession`"]
    pub type Welcomed = crate::ingest::AcceptedSession;
}

pub(crate) mod in_peers {
    pub use crate::peers::PeerRequest as Letter;
    #[deprecated = "use `PeerClient`"]
    pub type Peers = crate::peers::PeerClient;
    #[deprecated = "use `PeerQuery`"]
    pub type Reach = crate::peers::PeerQuery;
}

pub(crate) mod in_registry {
    pub use crate::registry::HostRename as Renamed;
    #[deprecated = "use `HostRegistry`"]
    pub type Registry = crate::registry::HostRegistry;
}

pub(crate) mod in_scaling {
    pub use crate::scaling::ScalingProposal as Proposal;
    #[deprecated = "use `ScalingAdvisor`"]
    pub type Scaling = crate::scaling::ScalingAdvisor;
}

pub(crate) mod in_tokens {
    #[deprecated = "use `TokenEntry`"]
    pub type Entry = crate::tokens::TokenEntry;
    #[deprecated = "use `TokenTable`"]
    pub type Tokens = crate::tokens::TokenTable;
}

pub(crate) mod in_trust {
    #[deprecated = "use `CertificateStanding`"]
    pub type Standing = crate::trust::CertificateStanding;
    #[deprecated = "use `TrustTable`"]
    pub type Trust = crate::trust::TrustTable;
}

pub(crate) mod in_vitals {
    #[deprecated = "use `RedisVitals`"]
    pub type Redis = crate::vitals::RedisVitals;
    #[deprecated = "use `BrokerVitals`"]
    pub type Vitals = crate::vitals::BrokerVitals;
}

pub(crate) mod in_writer {
    pub use crate::writer::{
        HandoverCommand as Handover, WriteCommand as Order, WriteEvent as Report, WriteItem as Item,
    };
    #[deprecated = "use `WriteBatch`"]
    pub type Batch = crate::writer::WriteBatch;
    #[deprecated = "use `WriteLoop`"]
    pub type Scribe = crate::writer::WriteLoop;
    #[deprecated = "use `UnstoredFrames`"]
    pub type Unstored = crate::writer::UnstoredFrames;
    #[deprecated = "use `WindowCheckpoint`"]
    pub type Windows = crate::writer::WindowCheckpoint;
}
