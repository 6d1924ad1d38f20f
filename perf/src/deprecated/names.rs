//! Released names of types and modules. The module `x` re-exports what stands in `in_x`.
//!
//! Enums and tuple structs are renamed by `use`, which cannot warn: through a type alias, their variants
//! could not be imported, nor their constructors called.

pub(crate) mod in_agents {
    #[deprecated = "use `AgentComparison`"]
    pub type Comparison = crate::agents::AgentComparison;
}

pub(crate) mod in_broker {
    #[deprecated = "use `BrokerProcess`"]
    pub type Broker = crate::broker::BrokerProcess;
    #[deprecated = "use `DiskUsage`"]
    pub type Stored = crate::broker::DiskUsage;
}

pub(crate) mod in_churn {
    #[deprecated = "use `ChurnOptions`"]
    pub type Wanted = crate::churn::ChurnOptions;
}

pub(crate) mod in_families {
    #[deprecated = "use `LargeHostOptions`"]
    pub type Wanted = crate::families::LargeHostOptions;
}

pub(crate) mod in_gaps {
    #[deprecated = "use `AckGaps`"]
    pub type Gaps = crate::gaps::AckGaps;
}

pub(crate) mod in_http {
    #[deprecated = "use `HttpResponse`"]
    pub type Answer = crate::http::HttpResponse;
    #[deprecated = "use `HttpRequest`"]
    pub type Ask<'a> = crate::http::HttpRequest<'a>;
    #[deprecated = "use `HttpClient`"]
    pub type Http = crate::http::HttpClient;
}

pub(crate) mod in_load {
    #[deprecated = "use `SimulatedAgent`"]
    pub type Agent = crate::load::SimulatedAgent;
    #[deprecated = "use `LoadPlan`"]
    pub type Plan = crate::load::LoadPlan;
    #[deprecated = "use `LoadStats`"]
    pub type Tally = crate::load::LoadStats;
}

pub(crate) mod in_peers {
    pub use crate::peers::PeerKind as Kind;
    #[deprecated = "use `PeerProcess`"]
    pub type Peer = crate::peers::PeerProcess;
}

pub(crate) mod in_process {
    #[deprecated = "use `ProcessMeter`"]
    pub type Watch = crate::process::ProcessMeter;
}

pub(crate) mod in_report {
    #[deprecated = "use `MarkdownTable`"]
    pub type Table = crate::report::MarkdownTable;
}

pub(crate) mod in_rows {
    pub use crate::rows::SectionLayout as Shape;
    #[deprecated = "use `HostModel`"]
    pub type Model = crate::rows::HostModel;
    #[deprecated = "use `HostValues`"]
    pub type Values = crate::rows::HostValues;
}

pub(crate) mod in_run {
    #[deprecated = "use `HostIdentity`"]
    pub type Host = crate::run::HostIdentity;
    #[deprecated = "use `FleetLoad`"]
    pub type Load = crate::run::FleetLoad;
    #[deprecated = "use `LoadOutcome`"]
    pub type Outcome = crate::run::LoadOutcome;
    #[deprecated = "use `HostHistory`"]
    pub type Past = crate::run::HostHistory;
}

pub(crate) mod in_suite {
    #[deprecated = "use `BenchPaths`"]
    pub type Bench = crate::suite::BenchPaths;
    #[deprecated = "use `Measurement`"]
    pub type Found = crate::suite::Measurement;
}

pub(crate) mod in_suite_bytes {
    #[deprecated = "use `BytesOptions`"]
    pub type Wanted = crate::suite::bytes::BytesOptions;
}

pub(crate) mod in_suite_cluster {
    pub use crate::suite::cluster::FaultPlan as Harm;
    #[deprecated = "use `ClusterOptions`"]
    pub type Wanted = crate::suite::cluster::ClusterOptions;
}

pub(crate) mod in_suite_cluster_proposals {
    #[deprecated = "use `ProposalOptions`"]
    pub type Wanted = crate::suite::cluster::proposals::ProposalOptions;
}

pub(crate) mod in_suite_live {
    #[deprecated = "use `LiveOptions`"]
    pub type Wanted = crate::suite::live::LiveOptions;
}

pub(crate) mod in_suite_load {
    pub use crate::suite::load::SealTiming as Seal;
    #[deprecated = "use `LoadOptions`"]
    pub type Wanted = crate::suite::load::LoadOptions;
}

pub(crate) mod in_suite_peers {
    #[deprecated = "use `PeerCost`"]
    pub type Fed = crate::suite::peers::PeerCost;
}

pub(crate) mod in_suite_queries {
    pub use crate::suite::queries::FeedMethod as By;
    #[deprecated = "use `QueryOptions`"]
    pub type Wanted = crate::suite::queries::QueryOptions;
}

pub(crate) mod in_suite_queries_fleet {
    #[deprecated = "use `QueriedFleet`"]
    pub type Fleet = crate::suite::queries::fleet::QueriedFleet;
    #[deprecated = "use `SampleSpan`"]
    pub type Span = crate::suite::queries::fleet::SampleSpan;
}
